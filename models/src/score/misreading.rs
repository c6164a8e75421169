//! Finds the columns of a table that a model would misread: values out of range, of the wrong sign or size, or newly empty.

use quorate_protocols::internal::Sign;
use quorate_protocols::workload::{Column, ColumnKind, Quantity};

use super::scoring::OTHERWISE;
use crate::rows::data::UnusableValues;
use crate::rows::expected::{Expectations, ExpectedValues};
use crate::rows::units::{LEAST_ROWS, MOST_LOST};
use crate::schema_file::SchemaDocument;
use crate::table::{CellValue, Table};
use crate::words::{figure, key};

/// Ratio to the typical size from which a number suggests another unit. The banks of one training may differ thirtyfold.
const OTHER_UNIT: f64 = 40.0;

/// Share of the other sign that deserves a warning. A column with a usual sign had at most a fifth.
const DOUBTFUL_SIGNS: f64 = 1.0 / 3.0;

/// Where the expected values of a model come from.
pub(crate) const TRAINING: &str = "the training";

/// A column of which much contradicts the training.
#[derive(Clone, Debug, PartialEq)]
pub struct Misreading {
    pub column: String,
    /// The rows of the table.
    pub rows: usize,
    /// The share of the values that contradict it.
    pub share: f64,
    /// The finding and its remedy.
    pub text: String,
}

/// Returns the first of these columns whose signs or sizes would stop a scorer. `source` names who `expects` others.
pub(crate) fn find_other_numbers<'a>(
    table: &Table,
    columns: impl IntoIterator<Item = &'a Column>,
    (expects, source): (&Expectations, &str),
) -> Option<String> {
    let judge = |column: &Column| {
        let expected = *expects.get(&column.name)?;
        let apart = table.decode_apart(table.position(&column.name).ok()?);
        judge_numbers(apart.as_ref().unwrap_or(table), column, (expected, source))
    };
    let mut found = columns.into_iter().filter_map(judge);
    let first = found.find(|own| own.rows >= LEAST_ROWS && own.share > MOST_LOST)?;
    Some(format!("{}: {}", table.name(), first.text))
}

impl SchemaDocument {
    /// Returns the first column whose signs or sizes mostly contradict this file. `table` has the job's names.
    #[doc(hidden)]
    #[must_use]
    pub fn find_other_numbers(&self, table: &Table) -> Option<String> {
        let inputs = self.adapt_inputs();
        let columns = inputs.iter().map(|(column, _)| column);
        find_other_numbers(table, columns, (&self.list_expected(), "your schema file"))
    }
}

/// Returns how many of the `missing` values in so many `rows` exceed the share of the training.
pub(super) fn count_new_gaps(missing: usize, rows: usize, expected: ExpectedValues) -> usize {
    match expected.gaps {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of a count"
        )]
        Some(share) => missing.saturating_sub((share * rows as f64) as usize),
        // An input had some values.
        None if missing == rows && rows >= LEAST_ROWS => missing,
        None => 0,
    }
}

/// Dates pass the end of any range, and levels that a schema leaves out are usual.
const fn has_amounts(column: &Column) -> bool {
    matches!(
        column.kind,
        ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. }
    )
}

/// Returns the misreading of a column that has this `loss`, and so many new gaps or unreadable cells.
pub(super) fn judge_loss(
    column: &Column,
    loss: &UnusableValues,
    broken: usize,
) -> Option<Misreading> {
    let clipped = if has_amounts(column) { loss.clipped } else { 0 };
    let share = (clipped + broken) as f64 / loss.rows.max(1) as f64;
    let remedy = if broken > clipped { "Correct the export" } else { OTHERWISE };
    let text = format!("{loss}. {remedy}");
    (share > MOST_LOST).then(|| Misreading {
        column: loss.column.clone(),
        rows: loss.rows,
        share,
        text,
    })
}

/// Returns the misreading of a column whose numbers have another sign or size than `expected`.
pub(super) fn judge_numbers(
    table: &Table,
    column: &Column,
    (expected, source): (ExpectedValues, &str),
) -> Option<Misreading> {
    let (name, rows) = (&column.name, table.rows());
    let is_stated = expected.sign.is_some() || expected.typical.or(expected.bound).is_some();
    let position = table.position(name).ok().filter(|_| is_stated && has_amounts(column))?;
    let numbers = table.numbers(position).ok()?;
    let typical = expected.typical.unwrap_or(f64::NAN);
    let (mut nonzero, mut opposite, mut larger, mut smaller) = (0, 0, 0, 0);
    let mut beyond = 0;
    for row in 0..rows {
        let CellValue::Number(value) = numbers.get(row) else { continue };
        if value == 0.0 {
            continue;
        }
        let sign = if value > 0.0 { Sign::Positive } else { Sign::Negative };
        nonzero += 1;
        opposite += usize::from(expected.sign == Some(sign.reverse()));
        beyond += usize::from(expected.bound.is_some_and(|bound| value.abs() > bound));
        larger += usize::from(value.abs() >= OTHER_UNIT * typical);
        smaller += usize::from(value.abs() <= typical / OTHER_UNIT);
    }
    // Zeros have neither a sign nor a unit, so a sparse column is judged by its other values.
    let all = if nonzero >= LEAST_ROWS { nonzero } else { rows };
    let find = |count: usize, least: f64, what: String| {
        let share = count as f64 / all.max(1) as f64;
        let text = format!("column {name}: {count} of {rows} values are {what}");
        (share > least).then(|| Misreading { column: name.clone(), rows, share, text })
    };
    let of_sign = expected.sign.and_then(|sign| {
        let what = format!(
            "{}, unlike those of {source}. If your file uses the opposite sign, add `units.{} = -1` to your schema file",
            sign.reverse().name(),
            key(name)
        );
        find(opposite, DOUBTFUL_SIGNS, what)
    });
    let of_size = expected.typical.and_then(|typical| {
        let way = if larger > smaller { "larger" } else { "smaller" };
        let what = format!(
            "over {OTHER_UNIT} times {way} than {}, which is typical of {source}. {OTHERWISE}",
            figure(typical)
        );
        find(larger.max(smaller), MOST_LOST, what).filter(|_| rows >= LEAST_ROWS)
    });
    // As with the clipped values of other models, zeros count as rows within the range.
    let of_range =
        expected.bound.filter(|_| beyond as f64 > MOST_LOST * rows as f64).and_then(|bound| {
            let what = format!(
                "out of the range of {source}, which ends at {}. {OTHERWISE}",
                figure(bound)
            );
            find(beyond, MOST_LOST, what)
        });
    of_range
        .into_iter()
        .chain(of_size)
        .chain(of_sign)
        .max_by(|one, other| one.share.total_cmp(&other.share))
}
