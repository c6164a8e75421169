//! The last model: plain boosted trees at the label holder, over its own columns and the other parties' summed score.
//!
//! The model never leaves the label holder, so its labels need no noise.

use quorate_protocols::fedv::linear::{RESIDUAL_BITS, TARGET_CLIP, Targets};
use quorate_protocols::workload::{
    Column, ColumnKind, RealTarget, Schema, TargetKind, VerticalSpec,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::TreeReasons;
use crate::learn::LearnError;
use crate::learn::data::{ColumnReader, Dataset, Table, real_value};
use crate::learn::local_trees::LocalTrees;
use crate::learn::metrics::average_precision;
use crate::vertical::block::targets;
use crate::vertical::fit::explained;

/// Name of the feature that holds the other parties' summed score.
pub const OTHERS: &str = "(others)";
/// Most labelled rows on which the last model is compared with the label holder's own.
const COMPARED_ROWS: usize = 50_000;

/// How the last model compares with a model of the label holder's own columns, on a fifth of some labelled rows.
///
/// The other parties' trees have seen these rows, so the gain is an upper estimate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastModelGain {
    /// `average precision`, or `R2` if the target is a number.
    pub metric: String,
    pub own: f64,
    pub joint: f64,
}

/// The model with which the label holder scores rows.
#[derive(Clone, Serialize, Deserialize)]
pub struct LastModel {
    trees: LocalTrees,
    /// Absent if the label holder has no columns, or too few rows to compare.
    pub gain: Option<LastModelGain>,
}

/// Reads rows without their labels. If there are scores of the others, they are the last number.
fn read_rows(
    table: &Table,
    columns: &[Column],
    rows: &[usize],
    others: Option<&[f64]>,
) -> Result<Dataset, LearnError> {
    let readers = columns.iter().map(|column| ColumnReader::new(table, column));
    let mut readers = readers.collect::<Result<Vec<_>, _>>()?;
    let mut data = Dataset { rows: rows.len(), labels: vec![0; rows.len()], ..Dataset::empty() };
    for (place, row) in rows.iter().enumerate() {
        for reader in &mut readers {
            let (number, level) = reader.read(*row)?;
            data.numeric.extend(number);
            data.levels.extend(level);
        }
        data.numeric.extend(others.map(|others| others[place].clamp(-1.0, 1.0)));
    }
    Ok(data)
}

/// Returns the labels of `rows` as a [`Dataset`] holds them, with the range of a target that is a number.
fn read_labels(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
) -> Result<(Vec<u32>, Option<RealTarget>), LearnError> {
    match (&targets(table, spec, rows)?.0, &spec.target_kind) {
        (Targets::Classes(classes), _) => Ok((classes.clone(), None)),
        (Targets::Real(values), TargetKind::Real { offset, scale }) => {
            #[expect(clippy::cast_possible_truncation, reason = "the scale is within 10^15")]
            let range = RealTarget {
                offset: *offset,
                scale_log2: libm::log2(TARGET_CLIP * scale).ceil() as i16,
            };
            let (unit, step) = (
                scale / range.scale() / f64::from(1u32 << RESIDUAL_BITS),
                real_value(1) - real_value(0),
            );
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "from 0 to 2^21"
            )]
            let label = |value: &i64| {
                (((*value as f64 * unit).clamp(-1.0, 1.0) + 1.0) / step).round() as u32
            };
            Ok((values.iter().map(label).collect(), Some(range)))
        }
        (Targets::Real(_), TargetKind::Classes(_)) => Err(LearnError::State),
    }
}

impl LastModel {
    /// Trains on the labelled `rows` of the label holder's table, and on the `others`' summed score of each.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table does not fit the job.
    pub fn train(
        table: &Table,
        spec: &VerticalSpec,
        (rows, others): (&[usize], &[f64]),
    ) -> Result<Self, LearnError> {
        let own = spec.block(&spec.holder).ok_or(LearnError::State)?.columns.as_slice();
        let (labels, real) = read_labels(table, spec, rows)?;
        let classes = match &spec.target_kind {
            TargetKind::Classes(classes) => classes.clone(),
            TargetKind::Real { .. } => Vec::new(),
        };
        let train = |count: usize, others: Option<&[f64]>| -> Result<LocalTrees, LearnError> {
            let score = Column {
                name: OTHERS.to_owned(),
                kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
            };
            let columns = own.iter().cloned().chain(others.map(|_| score)).collect();
            let schema = Schema { columns, target: spec.target.clone(), classes: classes.clone() };
            let data = Dataset {
                labels: labels[..count].to_vec(),
                ..read_rows(table, own, &rows[..count], others)?
            };
            LocalTrees::train(schema, real, &data)
        };
        // Aligned rows are in a pseudorandom order, so the first ones are a fair sample.
        let end = rows.len().min(COMPARED_ROWS);
        let seen = end - end / 5;
        let measure = |others: Option<&[f64]>| -> Result<f64, LearnError> {
            let data =
                read_rows(table, own, &rows[seen..end], others.map(|others| &others[seen..end]))?;
            let (scores, labels) = (train(seen, others)?.score(&data)?, labels[seen..end].iter());
            Ok(match real {
                None => {
                    average_precision(&scores, &labels.map(|label| *label == 1).collect::<Vec<_>>())
                }
                Some(range) => {
                    let truth: Vec<f64> = labels
                        .map(|label| range.offset + range.scale() * real_value(*label))
                        .collect();
                    explained(&scores, &truth)
                }
            })
        };
        let mut gain = None;
        if !own.is_empty() && end - seen >= 100 {
            let metric = if real.is_some() { "R2" } else { "average precision" }.to_owned();
            let found =
                LastModelGain { metric, own: measure(None)?, joint: measure(Some(others))? };
            gain = Some(found).filter(|found| found.own.is_finite() && found.joint.is_finite());
        }
        Ok(Self { trees: train(rows.len(), Some(others))?, gain })
    }

    /// Returns each row's probability of the positive class, or its number. `columns` are the label holder's.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn score(
        &self,
        table: &Table,
        columns: &[Column],
        (rows, others): (&[usize], &[f64]),
    ) -> Result<Vec<f64>, LearnError> {
        self.trees.score(&read_rows(table, columns, rows, Some(others))?)
    }

    pub(super) fn explain(
        &self,
        table: &Table,
        columns: &[Column],
        (rows, others): (&[usize], &[f64]),
    ) -> Result<TreeReasons, LearnError> {
        let rows = self.trees.explain(&read_rows(table, columns, rows, Some(others))?)?;
        Ok(TreeReasons { features: self.trees.features(), rows })
    }

    pub(super) fn to_xgboost(&self) -> Result<Value, LearnError> {
        self.trees.to_xgboost()
    }
}
