//! Implements the one check of the rows that any model scores: their ranges, their signs, and the rows without a score.

use std::collections::BTreeMap;

use quorate_protocols::workload::{Column, ColumnKind, ColumnPart, Quantity, Schema};

use super::misreading::{Misreading, TRAINING, count_new_gaps, judge_loss, judge_numbers};
use super::scoring::OTHERWISE;
use crate::error::LearnError;
use crate::remark::Remark;
use crate::rows::data::{ColumnReader, UnusableValues};
use crate::rows::expected::Expectations;
use crate::rows::units::{LEAST_ROWS, MOST_LOST, Reach, doubt_reaches, is_mostly_lost};
use crate::schema_file::SchemaDocument;
use crate::table::Table;
use crate::table::words::find_merged_levels;

/// Rows among which a column is constant by chance in under 5 % of the files, if 1 % of its values differ from the rest.
const CONSTANT_ROWS: usize = 300;

/// What a scorer has found in one table.
#[derive(Clone, Debug, Default)]
pub struct InputCheck {
    /// The values that the model has no place for, column by column.
    pub losses: Vec<UnusableValues>,
    /// For each column, its unreadable cells, or its gaps beyond those of the training.
    pub broken_cells: BTreeMap<String, usize>,
    /// The columns that stop a scorer by default.
    pub misreadings: Vec<Misreading>,
    /// All findings in words, except the unusable rows.
    pub warnings: Vec<String>,
    /// The columns whose unit may be another one.
    pub doubts: Vec<Remark>,
    /// The share of the rows that cannot be scored, and a sentence about them. Rows that only a partner lacks do not count.
    pub unusable_rows: Option<(f64, String)>,
    /// The rows among which those were counted.
    pub(crate) rows: usize,
}

impl InputCheck {
    /// Judges the `losses` of a table, and the reach of each of its numeric columns.
    pub(crate) fn new(
        table: &Table,
        schema: &Schema,
        losses: Vec<UnusableValues>,
        reaches: Vec<Reach>,
    ) -> Self {
        let mut warnings = Vec::from_iter(losses.iter().map(ToString::to_string));
        let lost = losses.iter().filter(|loss| is_mostly_lost(Some(schema), loss) && loss.rows > 1);
        warnings.extend(lost.map(|loss| format!("column {}: {OTHERWISE}", loss.column)));
        let doubts = doubt_reaches(schema, reaches);
        warnings.extend(doubts.iter().map(|doubt| doubt.text.clone()));
        let merged = schema.columns.iter().filter_map(|Column { name, kind }| {
            find_merged_levels(name, kind.levels(), matches!(kind, ColumnKind::Codes { .. }))
        });
        warnings.extend(merged.map(|remark| remark.text));
        warnings.extend(warn_of_constants(table, &schema.columns));
        Self { losses, warnings, doubts, ..Self::default() }
    }

    /// Checks the `columns` of a party of a vertical model, which scores no row with an unreadable cell.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn of_columns(table: &Table, columns: &[Column]) -> Result<Self, LearnError> {
        let (mut losses, mut reaches, mut is_unusable) =
            (Vec::new(), Vec::new(), vec![false; table.rows()]);
        let mut first = None;
        for column in columns {
            let (mut reader, mut reach) = (ColumnReader::new(table, column)?, Reach::default());
            for (row, is_unusable) in is_unusable.iter_mut().enumerate() {
                match reader.read(row) {
                    Ok((Some(number), _)) => reach.add(number),
                    Ok(_) => {}
                    Err(why) => {
                        (*is_unusable, first) = (true, first.or_else(|| Some(why.to_string())))
                    }
                }
            }
            let is_number = |part| matches!(part, ColumnPart::Number { .. });
            reaches.extend(column.kind.parts().any(is_number).then_some(reach));
            losses.extend(reader.loss());
        }
        let schema =
            Schema { columns: columns.to_vec(), target: String::new(), classes: Vec::new() };
        let mut check = Self::new(table, &schema, losses, reaches);
        check.count_unusable(is_unusable.iter().filter(|own| **own).count(), table.rows(), first);
        Ok(check)
    }

    /// Starts the check of rows that a job has read with these `losses`.
    #[must_use]
    pub fn of_losses(losses: Vec<UnusableValues>) -> Self {
        Self { losses, ..Self::default() }
    }

    /// Compares a model's `columns` with what it `expects`, and where it stores nothing, with the owner's `schema`.
    pub fn compare(
        &mut self,
        table: &Table,
        columns: &[Column],
        expects: &Expectations,
        schema: &SchemaDocument,
    ) {
        let declared = schema.list_expected();
        // All numbers are small beside a widened range, so only `typical` can show another unit.
        let is_widened = |doubt: &mut Remark| {
            let expected = doubt.column.as_ref().and_then(|name| expects.get(name));
            expected.is_some_and(|own| own.bound.is_some())
        };
        for doubt in self.doubts.extract_if(.., is_widened) {
            self.warnings.retain(|warning| *warning != doubt.text);
        }
        let losses = BTreeMap::from_iter(self.losses.iter().map(|loss| (&loss.column, loss)));
        for column in columns.iter().filter(|column| column.role().is_none()) {
            let find = |all: &Expectations| all.get(&column.name).copied().unwrap_or_default();
            let mut expected = find(expects).or(find(&declared));
            if matches!(column.kind, ColumnKind::Numeric { .. }) {
                expected.gaps.get_or_insert(0.0);
            }
            let of_numbers = judge_numbers(table, column, (expected, TRAINING));
            self.warnings.extend(of_numbers.as_ref().map(|found| found.text.clone()));
            self.misreadings.extend(of_numbers);
            let Some(loss) = losses.get(&column.name) else { continue };
            let broken = self.broken_cells.entry(column.name.clone()).or_default();
            // A column's gaps include its unreadable cells.
            *broken = count_new_gaps(loss.missing, loss.rows, expected).max(*broken);
            self.misreadings.extend(judge_loss(column, loss, *broken));
        }
        self.losses.extend(schema.count_negative(table));
    }

    /// Fails if the table is beyond a limit. `find_limit` returns the owner's limit of a column, or with `None` that of the rows
    /// without a score. Where there is none, only a [`Misreading`] of many rows fails.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the first finding, its remedy, and the limit that would allow it.
    pub fn enforce(
        &self,
        find_limit: impl Fn(Option<&str>) -> Option<f64>,
    ) -> Result<(), LearnError> {
        let find_default = |rows: usize| if rows >= LEAST_ROWS { MOST_LOST } else { 1.0 };
        let refuse = |column: &str, share: f64, what: &str| {
            let allowed = format!("{column}={:.2}", round_up(share));
            Err(LearnError::Data(format!(
                "{what}, or continue anyway (--max-unusable-share {allowed:?})"
            )))
        };
        for Misreading { column, rows, share, text } in &self.misreadings {
            if *share > find_limit(Some(column)).unwrap_or_else(|| find_default(*rows)) {
                return refuse(column, *share, text);
            }
        }
        for loss in &self.losses {
            let broken = self.broken_cells.get(&loss.column).copied().unwrap_or(0);
            let gaps = broken as f64 / loss.rows.max(1) as f64;
            let share = loss.share() + gaps;
            if find_limit(Some(&loss.column)).is_some_and(|most| share > most) {
                let remedy = if gaps > loss.share() { "Correct the export" } else { OTHERWISE };
                return refuse(&loss.column, share, &format!("{loss}. {remedy}"));
            }
        }
        self.limit_unusable_rows(find_limit(None).unwrap_or_else(|| find_default(self.rows)))
    }

    /// Notes that `count` of so many `rows` cannot be scored, and why the `first` cannot.
    pub(crate) fn count_unusable(&mut self, count: usize, rows: usize, first: Option<String>) {
        let describe = |why| {
            format!("{count} of {rows} rows cannot be read, and get no score. The first: {why}")
        };
        self.rows = rows;
        self.unusable_rows = first.map(|why| (count as f64 / rows as f64, describe(why)));
    }

    /// Fails if more than this share of the rows is unusable.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the first fault, and the remedy.
    pub fn limit_unusable_rows(&self, most: f64) -> Result<(), LearnError> {
        match self.unusable_rows.as_ref().filter(|(share, _)| *share > most) {
            None => Ok(()),
            Some((share, what)) => Err(LearnError::Data(format!(
                "{what}. Correct the export, or continue anyway (--max-unusable-share {:.2})",
                round_up(*share)
            ))),
        }
    }
}

fn round_up(share: f64) -> f64 {
    (share * 100.0).ceil() / 100.0
}

/// Returns a warning about the numeric columns that have one value in all rows.
fn warn_of_constants(table: &Table, columns: &[Column]) -> Option<String> {
    let rows = table.rows();
    if rows < CONSTANT_ROWS {
        return None;
    }
    let constant = columns.iter().filter(|column| is_constant(table, column).unwrap_or(false));
    let names = Vec::from_iter(constant.map(|column| column.name.as_str()));
    let subject = match names.len() {
        0 => return None,
        1 => "it",
        _ => "these",
    };
    Some(format!(
        "all {rows} rows have the same number in {}. If {subject} varied in the training, the scores are wrong; correct the export",
        names.join(", ")
    ))
}

/// Dates and their parts never count as constant, because a file may hold a single day.
fn is_constant(table: &Table, column: &Column) -> Option<bool> {
    let is_number = matches!(
        column.kind,
        ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. }
    );
    let (_, time_part) = table.locate(&column.name).ok()?;
    if !is_number || time_part.is_some() {
        return Some(false);
    }
    let mut reader = ColumnReader::new(table, column).ok()?;
    let first = reader.read(0).ok()?;
    let are_equal = (1..table.rows()).all(|row| reader.read(row).is_ok_and(|value| value == first));
    // Empty and clipped cells read alike too, but have their own warning.
    Some(are_equal && reader.loss().is_none())
}
