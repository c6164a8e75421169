//! Implements the reference of a bank's checks: small trees that score each row without having seen it.

use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Schema, Workload};

use super::later_rows::FOLDS;
use crate::error::LearnError;
use crate::learn::model_file::leanings;
use crate::learn::plaintext_reference::alone;
use crate::rows::data::Dataset;

/// Returns a training that reads the columns of `schema`.
pub(crate) fn make_reader(schema: &Schema) -> Workload {
    Workload::Boost(BoostSpec::default_for(schema.clone()))
}

/// Returns the scores of `rows`, which `workload` has read. Trees on the other `folds` score each fold.
pub(crate) fn score_unseen(
    workload: &Workload,
    rows: &Dataset,
    folds: &[usize],
) -> Result<Vec<Vec<f64>>, LearnError> {
    let reference = Workload::Boost(BoostSpec {
        real: workload.real_target().copied(),
        trees: 25,
        depth: 3,
        learning_rate: 0.2,
        l2: 5.0,
        ..BoostSpec::default_for(workload.schema().ok_or(LearnError::State)?.clone())
    });
    let mut scores = vec![Vec::new(); rows.rows];
    for fold in 0..FOLDS {
        let (unseen, seen): (Vec<usize>, Vec<usize>) =
            (0..rows.rows).partition(|row| folds[*row] == fold);
        let state = alone(&reference, &DEFAULT_CODE, &rows.select(&seen))?;
        let found = leanings(&reference, &DEFAULT_CODE, &state, &rows.select(&unseen))?;
        unseen.into_iter().zip(found).for_each(|(row, found)| scores[row] = found);
    }
    Ok(scores)
}
