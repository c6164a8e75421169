//! The doubts of an evaluation that concern single values of a column, and not all rows.

use super::{EvaluationCounts, drift};
use crate::learn::LearnError;
use crate::learn::model_file::ModelFile;

/// Returns what the rows of each value are too few to tell.
///
/// # Errors
/// [`LearnError::State`] when the file is not that of an evaluation.
pub fn list_slice_doubts(file: &ModelFile) -> Result<Vec<String>, LearnError> {
    let (opened, mut doubts) = (EvaluationCounts::new(file)?, Vec::new());
    for column in &opened.spec.by {
        doubts.extend(drift::doubts_among(&opened.sides(column)?));
    }
    Ok(doubts)
}
