//! Lets a linear vertical model end in the label holder's [`LastModel`].
//!
//! The label holder's weights are linear and learn from noisy residuals, although it has the true labels. So it keeps only
//! the other parties' summed score, and trains trees on that score and its own columns.

use std::collections::BTreeSet;

use quorate_protocols::workload::{TargetKind, VerticalModel, VerticalSpec};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::joined::hide_people;
use super::linear_part::{LinearPart, OthersScores};
use super::rows::list_labelled;
use super::trees::LastModel;
use crate::learn::LearnError;
use crate::rows::fit::readable_rows;
use crate::table::Table;

/// The unit of a linear score.
pub(super) const SCORE_ONE: f64 = (1u64 << 36) as f64;
/// The deviations of the others' score that the last model's range holds on each side.
const DEVIATIONS: f64 = 5.0;

/// The label holder's models beside its linear weights.
#[derive(Clone, Serialize, Deserialize)]
pub struct LinearEnding {
    last: LastModel,
    /// The middle of the others' score, and half the width of its range.
    range: (f64, f64),
    /// Trees on the label holder's own columns, if it has any.
    pub(super) alone: Option<LastModel>,
}

/// Estimates how far one unit of a row's own target moves the others' final score of that row.
///
/// Each epoch moves it by the step times the row's squared length, which is about the number of columns. A converged
/// model has the leverage of least squares, divided by the curvature of its loss.
fn estimate_leverage(spec: &VerticalSpec, labelled: usize) -> f64 {
    let columns: usize = spec.passive().map(|block| block.columns.len()).sum();
    let steps =
        f64::from(spec.epochs) * spec.learning_rate / (1.0 - spec.momentum) / f64::from(spec.batch);
    let (per_target, curvature) = match (&spec.target_kind, spec.model.loss()) {
        (TargetKind::Real { scale, .. }, _) => (1.0 / scale, 1.0),
        (_, VerticalModel::Logistic { .. }) => (1.0, 0.25),
        // The classes are -1 and 1.
        _ => (2.0, 1.0),
    };
    per_target * columns as f64 * steps.min(1.0 / (curvature * labelled as f64))
}

impl LinearEnding {
    /// Trains on the `labelled` rows that all parties have, which are in a pseudorandom order.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table does not fit the job.
    pub fn train(
        part: &LinearPart,
        table: &Table,
        labelled: &OthersScores,
    ) -> Result<Self, LearnError> {
        let (spec, count) = (&part.spec, labelled.len() as f64);
        let scores = || labelled.iter().map(|(_, others)| others[0] as f64 / SCORE_ONE);
        let mean = scores().sum::<f64>() / count;
        let deviation =
            libm::sqrt(scores().map(|score| (score - mean).powi(2)).sum::<f64>() / count);
        let range = (mean, DEVIATIONS * deviation.max(1e-9));
        let (rows, others) = rescale(labelled, range);
        let last = LastModel::train_with(
            table,
            spec,
            (&rows, &others),
            estimate_leverage(spec, rows.len()) / range.1,
        )?;
        let [all, _] = hide_people(table, &spec.identifiers, &spec.target, 0.0)?;
        Ok(Self { last, range, alone: LastModel::train_alone(table, spec, &all)? })
    }

    /// Returns the label holder's model file with the last model, which scores known customers without a job.
    ///
    /// # Errors
    /// [`LearnError::State`] if the file is damaged.
    pub fn add_to_document(&self, document: &str) -> Result<String, LearnError> {
        let mut keys: Map<String, Value> =
            serde_json::from_str(document).map_err(|_| LearnError::State)?;
        keys.insert("last_model".to_owned(), self.last.to_xgboost()?);
        Ok(Value::Object(keys).to_string())
    }

    pub(super) fn score(
        &self,
        part: &LinearPart,
        table: &Table,
        rows: &OthersScores,
    ) -> Result<Vec<f64>, LearnError> {
        let (rows, others) = rescale(rows, self.range);
        self.last.score(table, &part.block()?.columns, (&rows, &others))
    }
}

fn rescale(rows: &OthersScores, (middle, half): (f64, f64)) -> (Vec<usize>, Vec<f64>) {
    rows.iter().map(|(row, others)| (*row, (others[0] as f64 / SCORE_ONE - middle) / half)).unzip()
}

/// The label holder's results of a linear job, for its rows without a label. Each list is in the order of the table.
#[derive(Clone, Default, Serialize)]
pub struct RowScores {
    /// The rows that all parties have, with a value for each output.
    pub joint: Vec<(usize, Vec<f64>)>,
    /// With a last model, the plain score of each of these rows.
    pub linear: Option<Vec<f64>>,
    /// With a last model, the other parties' summed score of each of these rows, as that model takes it.
    pub others: Option<Vec<f64>>,
    /// With a last model, the other readable rows, with the score of the label holder's own trees.
    pub alone: Vec<(usize, f64)>,
}

impl RowScores {
    /// Scores the `new` rows of a `job`, with the last model if its training has one.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn new(
        part: &LinearPart,
        ending: Option<&LinearEnding>,
        (table, job): (&Table, &VerticalSpec),
        mut new: OthersScores,
    ) -> Result<Self, LearnError> {
        new.sort_by_key(|(row, _)| *row);
        let (plain, rows) = (part.add_own(table, &new, 0)?, || new.iter().map(|(row, _)| *row));
        let Some(ending) = ending else {
            return Ok(Self { joint: rows().zip(plain).collect(), ..Self::default() });
        };
        let joint = rows()
            .zip(ending.score(part, table, &new)?)
            .map(|(row, score)| (row, vec![score]))
            .collect();
        let (columns, labelled, scored) =
            (&part.block()?.columns, list_labelled(table, job)?, BTreeSet::from_iter(rows()));
        let mut lone = readable_rows(table, columns)?;
        lone.retain(|row| !labelled[*row] && !scored.contains(row));
        let scores = ending
            .alone
            .as_ref()
            .map(|alone| alone.score_alone(table, columns, &lone))
            .transpose()?;
        let alone = lone.into_iter().zip(scores.unwrap_or_default()).collect();
        let (_, others) = rescale(&new, ending.range);
        Ok(Self { joint, linear: Some(plain.concat()), others: Some(others), alone })
    }
}
