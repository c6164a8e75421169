//! The keys of a schema file, and the check of a table's labels against its owner's file.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_protocols::workload::Column;
use serde::Deserialize;

use super::PartySchema;
use crate::learn::LearnError;
use crate::learn::positive::choose_positive;
use crate::learn::words::swap_line;
use crate::table::{LevelIndex, Table};

/// Share of positive labels above which a party stops.
const MOST_POSITIVE: f64 = 0.8;
/// Fewer labels can be nearly all positive by chance.
const LEAST_LABELS: usize = 20;

/// A schema file. [`PartySchema`] is released, so new keys belong here.
#[derive(Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields, expecting = "a schema")]
pub(crate) struct SchemaKeys {
    /// Name of the column to predict, if the party has it.
    #[serde(default)]
    target: Option<String>,
    /// Values of the target. Default: `[]`.
    #[serde(default)]
    classes: Vec<String>,
    /// The positive class, such as `"fraud"`. Limits: one of two classes.
    #[serde(default)]
    positive: Option<String>,
    /// Confirms that over 80 % of your labels may be positive. Otherwise such a table stops your party. Default: `false`.
    #[serde(default)]
    mostly_positive: bool,
    /// Columns that identify a row, in vertical jobs. Default: `[]`.
    #[serde(default)]
    identifiers: Vec<String>,
    /// Feature columns.
    columns: Vec<Column>,
    /// Feature columns to leave out of the job, for example `ignore.branch = true`.
    #[serde(default)]
    ignore: BTreeMap<String, bool>,
    /// The job's name for each column that your table names differently, for example `rename.Betrag = "amount"`.
    #[serde(default)]
    rename: BTreeMap<String, String>,
    /// The job's text for each of your texts, by the job's column name, for example `values.sex = { M = "male" }`.
    #[serde(default)]
    values: BTreeMap<String, BTreeMap<String, String>>,
    /// The value of one of your units in the job's unit, by the job's column name, for example `units.amount = 0.01`.
    /// Limits: not 0.
    #[serde(default)]
    units: BTreeMap<String, f64>,
}

impl From<SchemaKeys> for PartySchema {
    fn from(keys: SchemaKeys) -> Self {
        Self {
            target: keys.target,
            classes: keys.classes,
            positive: keys.positive,
            identifiers: keys.identifiers,
            columns: keys.columns,
            ignore: keys.ignore,
            rename: keys.rename,
            values: keys.values,
            units: keys.units,
        }
    }
}

/// Finds a table whose export has reversed the labels.
///
/// # Security
/// Others see that a party stops, so only its owner's schema file decides, and nothing of a job.
#[derive(Debug)]
pub struct LabelCheck {
    target: String,
    /// The other class, and the positive one.
    classes: [String; 2],
}

impl LabelCheck {
    /// Returns the check that a schema file asks for, or `None` if it has no two classes or sets `mostly_positive`.
    ///
    /// # Errors
    /// As [`PartySchema::read`].
    pub fn read(path: &Path) -> Result<Option<Self>, LearnError> {
        Ok(Self::of_keys(SchemaKeys::read(path)?))
    }

    fn of_keys(keys: SchemaKeys) -> Option<Self> {
        if keys.mostly_positive {
            return None;
        }
        let file = PartySchema::from(keys);
        let PartySchema { target, mut classes, .. } = file.adapted();
        let target = target?;
        // `positive` is the owner's text, so it follows a line that swaps the classes. The job's texts keep their meaning.
        if file.has_values(&target) {
            choose_positive(&mut classes, None, &[]).ok()?;
        }
        Some(Self { target, classes: classes.try_into().ok()? })
    }

    /// Returns the job's name of the target.
    #[must_use]
    pub fn target(&self) -> &str {
        &self.target
    }

    /// Returns why the party stops, if it does. `table` has the job's names and texts.
    #[must_use]
    pub fn find_fault(&self, table: &Table) -> Option<String> {
        let Self { target, classes: [other, class] } = self;
        let (column, index) = (table.position(target).ok()?, LevelIndex::new(&self.classes));
        let labels = (0..table.rows()).filter_map(|row| index.find(table.cell(row, column)));
        let (all, positive) = labels
            .fold((0, 0), |(all, positive), label| (all + 1, positive + usize::from(label == 1)));
        (all >= LEAST_LABELS && positive as f64 > MOST_POSITIVE * all as f64).then(|| {
            format!(
                "column {target}: {positive} of {all} labels are {class:?}, the positive class of your schema file, so they may \
                 be reversed. Nothing was sent. Correct the table, or add to your schema file either `{}` to swap the \
                 classes, or `mostly_positive = true` if the labels are right",
                swap_line(target, class, other)
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_file_decides_whether_labels_are_nearly_all_positive() {
        let stops = |lines: &str, [zeros, ones]: [usize; 2]| {
            let text = format!("target = 't'\nclasses = ['0', '1']\ncolumns = []\n{lines}");
            let rows = format!("x,t\n5,\n{}{}", "5,0\n".repeat(zeros), "5,1\n".repeat(ones));
            let mut table = Table::parse(rows.as_bytes()).unwrap();
            table.adapt(&toml::from_str::<PartySchema>(&text).unwrap().own()).unwrap();
            let check = LabelCheck::of_keys(toml::from_str(&text).unwrap());
            check.and_then(|check| check.find_fault(&table)).is_some()
        };
        let swap = "values.t = { 1 = '0', 0 = '1' }";
        for (lines, rows, expected) in [
            ("", [19, 81], true),
            ("", [20, 80], false),
            ("", [0, 19], false),
            ("mostly_positive = true", [4, 96], false),
            ("positive = '0'", [4, 96], false),
            ("positive = '0'", [96, 4], true),
            (&format!("positive = '1'\n{swap}"), [4, 96], false),
            (&format!("positive = '0'\n{swap}"), [4, 96], false),
            (&format!("positive = '1'\n{swap}"), [96, 4], true),
        ] {
            assert_eq!(stops(lines, rows), expected, "{lines} {rows:?}");
        }
    }
}
