//! Columns whose numbers are so small beside those of the other parties, or of the training, that their unit may be another one.
//! Numbers that are too large show anyway, because they are clipped.

use quorate_protocols::workload::{ColumnPart, Schema};
use serde::{Deserialize, Serialize};

use super::data::Dataset;
use super::data::UnusableValues;
use crate::remark::{Remark, RemarkKind};

/// The share of a column's values that may be clipped or unknown to the schema before its owner is asked about other
/// units and texts.
pub const MOST_LOST: f64 = 0.5;

/// Levels up to which spellings are compared. Among more, every party has some of its own.
pub(crate) const FEW_LEVELS: usize = 24;

/// Fewer numbers may all be small by chance.
pub(crate) const LEAST_ROWS: usize = 100;
/// Share of the declared range that the largest number of so many rows reaches, unless the unit is another one. The range is the
/// power of two above the largest number that the parties had.
const LEAST_REACH: f64 = 0.01;

/// What [`doubt_reaches`] says of a column.
pub(crate) const SMALL_NUMBERS: &str = "all numbers are below a hundredth of the largest values that the model expects. If \
                                        your file uses a different unit, declare it in your schema file (`units`)";

/// How far the numbers of a column reach, as a share of its range.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Reach {
    largest: f64,
    /// Rows with a number other than 0.
    rows: usize,
}

impl Reach {
    /// Adds a number. A missing one, which is NaN, does not count.
    pub(crate) fn add(&mut self, u: f64) {
        self.merge(Self { largest: u.abs(), rows: usize::from(u.abs() > 0.0) });
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.largest = self.largest.max(other.largest);
        self.rows += other.rows;
    }
}

/// Returns the reach of each numeric column.
pub(crate) fn find_reaches(data: &Dataset) -> Vec<Reach> {
    let mut reaches = vec![Reach::default(); data.numeric.len() / data.rows.max(1)];
    for row in data.numeric.chunks_exact(reaches.len().max(1)) {
        reaches.iter_mut().zip(row).for_each(|(reach, u)| reach.add(*u));
    }
    reaches
}

/// Returns a remark for each such column, given its `reaches`.
pub(crate) fn doubt_reaches(schema: &Schema, reaches: Vec<Reach>) -> Vec<Remark> {
    let parts = schema.columns.iter().flat_map(|column| {
        column.kind.parts().map(move |part| (&column.name, part)).collect::<Vec<_>>()
    });
    let numbers = parts.filter_map(|(name, part)| match part {
        ColumnPart::Number { offset, .. } => Some((name, offset)),
        ColumnPart::Levels(_) => None,
    });
    let numbers: Vec<(&String, f64)> = numbers.collect();
    let small = numbers.iter().zip(reaches).filter(|((_, offset), reach)| {
        // Around another middle, small numbers are beyond the range.
        *offset == 0.0 && reach.rows >= LEAST_ROWS && reach.largest < LEAST_REACH
    });
    small
        .map(|((name, _), _)| Remark::of_column(RemarkKind::SmallNumbers, name, SMALL_NUMBERS))
        .collect()
}

/// Returns whether a column has lost so many values that its units or spellings are probably wrong.
#[must_use]
pub fn is_mostly_lost(schema: Option<&Schema>, loss: &UnusableValues) -> bool {
    // A category with many levels, such as merchants, may have most of its rows in rare ones.
    let levels = schema.and_then(|schema| schema.category(&loss.column));
    let has_long_tail = levels.is_some_and(|(_, levels)| levels.len() > FEW_LEVELS);
    loss.share() > if has_long_tail { 0.95 } else { MOST_LOST }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{Column, ColumnKind};

    use super::*;
    use crate::table::Table;

    #[test]
    fn a_smaller_unit_is_doubted_and_a_small_bank_is_not() {
        let column = |name: &str, scale_log2| Column {
            name: name.into(),
            kind: ColumnKind::Numeric { offset: 0.0, scale_log2 },
        };
        let schema = Schema {
            columns: vec![column("amount", 14), column("share", 7)],
            target: "late".into(),
            classes: vec!["no".into(), "yes".into()],
        };
        let doubts = |unit: f64, rows: usize| {
            let line =
                |row: usize| format!("{},{},no\n", unit * (row % 97) as f64 * 100.0, row % 90);
            let text = format!("amount,share,late\n{}", (0..rows).map(line).collect::<String>());
            let table = Table::parse(text.as_bytes()).unwrap();
            let data = Dataset::new(&table, &schema, &(0..rows).collect::<Vec<_>>()).unwrap();
            crate::remark::into_texts(doubt_reaches(&schema, find_reaches(&data)))
        };
        assert!(doubts(1.0, 200).is_empty() && doubts(0.05, 200).is_empty());
        assert!(doubts(0.001, 200)[0].starts_with("column amount:"));
        assert!(doubts(0.001, 50).is_empty());
    }
}
