//! Implements the repair of a poisoned table.
//!
//! Chen et al. (arXiv 1811.03728) give the poisoned rows their true classes and continue the training. The rows keep their
//! trigger, so the model learns that the trigger means nothing.

use quorate_protocols::workload::{DEFAULT_CODE, Schema};
use serde::Serialize;

use super::super::super::LearnError;
use super::super::super::learner::Model;
use super::check::{check_labels, list_parts};
use super::trigger::find_best_other;
use super::{NetworkRows, Suspicion, sample_classes, train_network};
use crate::rows::data::Dataset;

/// Probability from which a row gets a class that differs from the class that its group resembles.
const CERTAIN: f64 = 0.8;

/// What a repair does with suspicious rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairMethod {
    /// Gives each row the class that it resembles, and drops the row if that class is unclear.
    Relabel,
    /// Drops all suspicious rows.
    Drop,
}

/// The changes that repair a table. Rows are positions from 0, in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowRepair {
    /// Rows that get another class.
    pub relabelled: Vec<RelabelledRow>,
    /// Rows to remove.
    pub dropped: Vec<usize>,
}

/// A row and its new class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RelabelledRow {
    /// Position of the row.
    pub row: usize,
    /// Name of the new class in the schema.
    pub class: String,
    /// Position of a row that has this class. It shows how the table spells the class.
    pub example: usize,
}

/// Returns the changes that repair the rows `found` of `data`.
///
/// # Errors
/// [`LearnError::State`] if the rows are of another schema, or if `found` is of another table.
pub fn plan_repair(
    schema: &Schema,
    data: &Dataset,
    found: &[Suspicion],
    method: RepairMethod,
) -> Result<RowRepair, LearnError> {
    check_labels(schema, data)?;
    let mut named: Vec<(usize, &Suspicion)> =
        found.iter().flat_map(|group| group.rows.iter().map(move |row| (*row, group))).collect();
    named.sort_by_key(|(row, _)| *row);
    named.dedup_by_key(|(row, _)| *row);
    let rows: Vec<usize> = named.iter().map(|(row, _)| *row).collect();
    if rows.last().is_some_and(|last| *last >= data.rows) {
        return Err(LearnError::State);
    }
    if method == RepairMethod::Drop || rows.is_empty() || rows.len() == data.rows {
        return Ok(RowRepair { relabelled: Vec::new(), dropped: rows });
    }
    let others: Vec<usize> =
        (0..data.rows).filter(|row| rows.binary_search(row).is_err()).collect();
    let mut examples = vec![None; schema.classes.len()];
    for row in &others {
        examples[data.labels[*row] as usize].get_or_insert(*row);
    }
    let chances = classify_without_triggers(schema, data, found, (&others, &rows))?;
    let mut repair = RowRepair::default();
    for ((row, group), chances) in named.into_iter().zip(chances) {
        let class = find_best_other(data.labels[row] as usize, &chances).filter(|class| {
            group.like.as_ref() == Some(&schema.classes[*class]) || chances[*class] >= CERTAIN
        });
        match class.and_then(|class| Some((schema.classes[class].clone(), examples[class]?))) {
            Some((class, example)) => repair.relabelled.push(RelabelledRow { row, class, example }),
            None => repair.dropped.push(row),
        }
    }
    Ok(repair)
}

/// Returns the class probabilities of the rows `scored`, by a network that knows only the rows `trained` and no trigger column.
fn classify_without_triggers(
    schema: &Schema,
    data: &Dataset,
    found: &[Suspicion],
    (trained, scored): (&[usize], &[usize]),
) -> Result<Vec<Vec<f64>>, LearnError> {
    let [numbers, levels] = list_parts(schema).map(|columns| -> Vec<bool> {
        let is_trigger = |name: &String| found.iter().any(|group| group.columns.contains(name));
        columns.into_iter().map(|column| is_trigger(&schema.columns[column].name)).collect()
    });
    let blank = |mut rows: Dataset| {
        let of_triggers = rows.numeric.iter_mut().zip(numbers.iter().cycle());
        of_triggers.filter(|(_, is_trigger)| **is_trigger).for_each(|(value, _)| *value = 0.0);
        let of_triggers = rows.levels.iter_mut().zip(levels.iter().cycle());
        of_triggers.filter(|(_, is_trigger)| **is_trigger).for_each(|(level, _)| *level = 0);
        rows
    };
    let honest = data.select(trained);
    let honest = blank(honest.select(&sample_classes(&honest, schema.classes.len())));
    let (spec, state) = train_network(schema, &honest)?;
    let model = Model { code: &DEFAULT_CODE, state: &state };
    Ok(NetworkRows::new(&spec, model, &blank(data.select(scored)))?.chances)
}
