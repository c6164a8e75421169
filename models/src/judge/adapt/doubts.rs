//! Implements the checks against tables that would make an adapted model look better than it is.

use std::collections::HashMap;

use quorate_crypto::merkle::hash_parts;

use super::report::CandidateFigures;
use super::{AdaptReport, Candidate};
use crate::error::LearnError;
use crate::learn::model_file::ModelFile;
use crate::rows::data::Dataset;

/// Fails if most validation rows are training rows. Rows that repeat within the training table also repeat by chance.
pub(super) fn check_new_rows(training: &Dataset, validation: &Dataset) -> Result<(), LearnError> {
    let (mut content, mut counts) = (Vec::new(), HashMap::new());
    let mut hash = |rows: &Dataset, row| {
        hash_parts("quorate/adapt-row/1", &[rows.encode_row(row, &mut content)]).0
    };
    (0..training.rows).for_each(|row| *counts.entry(hash(training, row)).or_insert(0) += 1);
    let known =
        (0..validation.rows).filter(|row| counts.get(&hash(validation, *row)) == Some(&1)).count();
    if 2 * known <= validation.rows {
        return Ok(());
    }
    Err(LearnError::Data(format!(
        "{known} of the {} validation rows are also training rows; give later rows for the validation, or none",
        validation.rows
    )))
}

/// Returns a warning if the party's own columns make its trees nearly faultless.
pub(super) fn doubt_own_columns(model: &ModelFile, report: &AdaptReport) -> Option<String> {
    let errors = |figures: CandidateFigures| match figures {
        CandidateFigures::Classes(quality) => {
            [1.0 - quality.auc, 1.0 - quality.average_precision.unwrap_or(0.0)]
        }
        CandidateFigures::Number { rmse } => [rmse * rmse, 1.0],
    };
    let own = errors(report.find_figures(Candidate::Own)?);
    let joint = errors(report.find_figures(Candidate::Joint)?);
    if 50.0 * own[0] >= joint[0] && 10.0 * own[1] >= joint[1] {
        return None;
    }
    let mut columns = model.importance().ok()?.into_iter();
    let (column, _) = columns.find(|(name, _)| report.own_columns.contains(name))?;
    Some(format!(
        "your own trees make almost no errors, mostly by column {column}; if it is filled in only after the label is known, \
         ignore it"
    ))
}
