//! Implements keyed sketches of a table, from which a party tells how much the table has changed without keeping a row.
//!
//! Each value is hashed into one of [`CELLS`] cells of its column. A cell adds up the number of its values and one byte of their
//! hashes, so sketches add up over blocks of rows. The cells in which two sketches differ give a lower bound on the values that were
//! added or removed.
//!
//! A large change makes each column with many values differ from all its earlier versions in 300 rows, or in all rows of a
//! smaller table. A sketch takes a few kB per column and version. It holds no row, but whoever can open the store can test a
//! guessed value against the sketch of a small table.
//!
//! # Security
//! A change is large only if it shows in every column with many values. An export date, new row numbers or recomputed balances
//! change some columns in all rows, but a job can read just the others.

mod draft;

use std::collections::BTreeMap;

use quorate_protocols::workload::{Column, ColumnRole, Workload};
use serde::{Deserialize, Serialize};

use super::words::find_truth;
use super::{meaning, name_key};
use crate::encoding::validation::ValidationRule;
pub(crate) use draft::SketchRequest;

/// Rows that a large change adds or removes.
pub const LARGE_CHANGE: u32 = 300;
/// Cells of a column.
const CELLS: usize = 2048;
/// The least [visibility](Cells::visibility) of a column with many values. About 160 equally frequent values reach it.
const MANY_VALUES: f64 = 0.5;
/// The same for about 20 values. With fewer, the rows of a large change can cancel out by chance.
const SOME_VALUES: f64 = 0.2;

/// The rows of a table that a job counts: those with one of its classes, those with a numeric target, or all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowSelection {
    /// Empty if all rows count.
    target: String,
    /// Sorted. Empty if the target is a number.
    classes: Vec<String>,
    /// The column in which a row needs a number above 0.
    weight: Option<String>,
}

impl RowSelection {
    pub(crate) fn new(target: String, mut classes: Vec<String>, columns: &[Column]) -> Self {
        classes.sort_unstable();
        let is_weight = |column: &&Column| matches!(column.role(), Some(ColumnRole::Weight(_)));
        let weight = columns.iter().rfind(is_weight).map(|column| column.name.clone());
        Self { target, classes, weight }
    }

    /// Returns the selection of a job.
    #[must_use]
    pub fn of(workload: &Workload) -> Self {
        let Some(schema) = workload.schema().filter(|schema| schema.has_target()) else {
            return Self::default();
        };
        let classes = match workload.real_target() {
            Some(_) => Vec::new(),
            None => schema.classes.clone(),
        };
        Self::new(schema.target.clone(), classes, &schema.columns)
    }

    /// Returns whether this selection has the target of the `other` one, and each of its classes once.
    ///
    /// # Security
    /// Two spellings of a class would make a third ambiguous and drop its rows, or give the one party that uses it a class of its own.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        let has = |class: &String| {
            let count = |classes: &[String]| {
                let same = classes.iter().filter(|own| meaning(own) == meaning(class));
                // Unlike the meaning, this knows `t` and `f`.
                let truth = |own: &String| find_truth(&meaning(own));
                (
                    same.count(),
                    classes
                        .iter()
                        .filter(|own| truth(own).is_some() && truth(own) == truth(class))
                        .count(),
                )
            };
            count(&self.classes) == count(&other.classes)
        };
        self.has_target_of(other)
            && self.classes.is_empty() == other.classes.is_empty()
            && other.classes.iter().all(has)
    }

    /// Returns whether rows need a label.
    #[must_use]
    pub const fn has_target(&self) -> bool {
        !self.target.is_empty()
    }

    /// Returns whether both selections need the same column.
    #[must_use]
    pub fn has_target_of(&self, other: &Self) -> bool {
        name_key(&self.target) == name_key(&other.target)
    }
}

impl std::fmt::Display for RowSelection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.has_target(), self.classes.as_slice()) {
            (false, _) => write!(f, "all rows"),
            (true, []) => write!(f, "the rows with a number in {:?}", self.target),
            (true, classes) => write!(f, "the rows whose {:?} is one of {classes:?}", self.target),
        }
    }
}

/// Returns whether a job chooses its validation rows by their positions, so that the order of the rows changes its sums.
#[must_use]
pub fn depends_on_order(workload: &Workload) -> bool {
    workload.holds_out()
        && workload.train().map(ValidationRule::of_weights) == Some(ValidationRule::ByPosition)
}

/// How a table differs from an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableChange {
    /// The tables have the same rows, in any order.
    None,
    /// The tables have other columns, and agree in those that both have.
    Columns,
    /// Any other change that is not large.
    Small,
    /// At least [`LARGE_CHANGE`] rows were added or removed, or all rows of smaller tables.
    Large,
}

/// The sketch of the rows that a [`RowSelection`] selects.
#[derive(Clone, Serialize, Deserialize)]
pub struct TableSketch {
    /// Rows that count, and all rows of the table.
    rows: u64,
    table_rows: u64,
    /// Hashes of the rows with any label, without and with their order. They ignore the classes, because a job's creator could
    /// choose classes that fit one row, and then watch whose table changes.
    mark: u64,
    order: u64,
    columns: BTreeMap<String, ColumnSketch>,
    /// Whole rows, without the columns that have one value.
    whole: JointSketch,
    /// The same without the columns that have many values.
    coarse: JointSketch,
}

/// The sketch of several columns together.
#[derive(Clone, Serialize, Deserialize)]
struct JointSketch {
    /// Hash of the columns' names.
    names: u64,
    cells: Cells,
}

impl JointSketch {
    /// Returns the cells of both, if they have the same columns.
    fn pair<'a>(&'a self, other: &'a Self) -> Option<(&'a Cells, &'a Cells)> {
        (self.names == other.names).then_some((&self.cells, &other.cells))
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct ColumnSketch {
    /// Hash of the pairs of value and label.
    mark: u64,
    cells: Cells,
}

#[derive(Clone, Serialize, Deserialize)]
struct Cells {
    /// Number of values in each cell, and the sum of one byte of their hashes.
    sums: Vec<(u32, u8)>,
}

impl Cells {
    fn of(hashes: impl Iterator<Item = u64>) -> Self {
        let mut sums = vec![(0u32, 0u8); CELLS];
        for hash in hashes {
            let [low, high, check, ..] = hash.to_le_bytes();
            let cell = &mut sums[usize::from(u16::from_le_bytes([low, high])) % CELLS];
            *cell = (cell.0.wrapping_add(1), cell.1.wrapping_add(check));
        }
        Self { sums }
    }

    fn add(&mut self, other: &Self) {
        for (sum, own) in self.sums.iter_mut().zip(&other.sums) {
            *sum = (sum.0.wrapping_add(own.0), sum.1.wrapping_add(own.1));
        }
    }

    /// Returns a lower bound on the number of values that only one of the two has.
    fn count_differences(&self, other: &Self) -> f64 {
        let count = |(one, other): (&(u32, u8), &(u32, u8))| match one.0.abs_diff(other.0) {
            0 if one.1 != other.1 => 2.0,
            values => f64::from(values),
        };
        self.sums.iter().zip(&other.sums).map(count).sum()
    }

    /// Returns the share of a large change that is expected to show if new rows replace old ones. Equal values cancel out.
    fn visibility(&self) -> f64 {
        let all = self.sums.iter().map(|cell| f64::from(cell.0)).sum::<f64>().max(1.0);
        let show = |cell: &(u32, u8)| {
            let share = f64::from(cell.0) / all;
            // Two Poisson counts with mean m differ by about 2m / sqrt(1 + pi m). A value that occurs once will not recur.
            let mean = if cell.0 > 1 { share * f64::from(LARGE_CHANGE / 2) } else { 0.0 };
            share / (1.0 + std::f64::consts::PI * mean).sqrt()
        };
        self.sums.iter().map(show).sum()
    }

    /// Returns whether fewer than one in 10,000 large changes cancel out up to so few `differences`.
    fn is_beyond_chance(&self, differences: f64) -> bool {
        let counts: Vec<f64> =
            self.sums.iter().filter(|cell| cell.0 > 0).map(|cell| cell.0.into()).collect();
        let (all, most) = (counts.iter().sum::<f64>(), counts.iter().copied().fold(0.0, f64::max));
        // Two Poisson counts with mean m have any one difference with a chance of at most about 1 / sqrt(1 + 4 pi m). In a window of
        // fixed size, one cell follows from the others.
        let surprise = |count: &f64| {
            (std::f64::consts::TAU * f64::from(LARGE_CHANGE) * count / all).ln_1p() / 2.0
        };
        let ways = differences * (2.0 * counts.len() as f64 + 1.0).ln();
        counts.iter().map(surprise).sum::<f64>() - surprise(&most) - ways > 1e4f64.ln()
    }
}

impl TableSketch {
    /// Returns the number of rows that count.
    #[must_use]
    pub const fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns a hash of the rows, in any order.
    #[must_use]
    pub const fn mark(&self) -> u64 {
        self.mark
    }

    /// Returns a hash of the rows in their order.
    #[must_use]
    pub const fn order(&self) -> u64 {
        self.order
    }

    fn pair_columns<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (&'a ColumnSketch, &'a ColumnSketch)> {
        self.columns.iter().filter_map(|(name, own)| Some((own, other.columns.get(name)?)))
    }

    /// Returns whether this table has every column that the other two share.
    #[must_use]
    pub fn has_common_columns(&self, one: &Self, other: &Self) -> bool {
        let mut common = one.columns.keys().filter(|name| other.columns.contains_key(*name));
        common.all(|name| self.columns.contains_key(name))
    }

    /// Returns how a `later` table differs from this one.
    #[must_use]
    pub fn compare(&self, later: &Self) -> TableChange {
        let common = self.pair_columns(later).count();
        let has_same_columns = common == self.columns.len().max(later.columns.len());
        let is_equal = self.pair_columns(later).all(|(one, other)| one.mark == other.mark);
        if has_same_columns && self.mark == later.mark {
            return TableChange::None;
        }
        if !has_same_columns && common > 0 && is_equal {
            return TableChange::Columns;
        }
        let grown = self.rows.abs_diff(later.rows) as f64;
        let estimate = |(one, other): (&Cells, &Cells)| {
            let replaced = (one.count_differences(other) - grown).max(0.0);
            grown + replaced / other.visibility().max(f64::MIN_POSITIVE)
        };
        // New rows cancel out by chance, so few values need a wide margin.
        let count_few = |(one, other): (&Cells, &Cells)| {
            let (shown, visibility) = (one.count_differences(other), other.visibility());
            let least = f64::from(LARGE_CHANGE) * visibility * visibility.min(0.5);
            (shown < least.min(self.rows as f64 / 4.0)).then_some(shown)
        };
        let judge = |pair: (&Cells, &Cells)| match pair.0.visibility().min(pair.1.visibility()) {
            MANY_VALUES.. => Some(estimate(pair)),
            SOME_VALUES.. => count_few(pair),
            _ => count_few(pair).filter(|shown| *shown > 0.0 && pair.1.is_beyond_chance(*shown)),
        };
        let cells = self.pair_columns(later).map(|(one, other)| (&one.cells, &other.cells));
        let mut rows: Vec<f64> = cells.filter_map(judge).collect();
        if let Some((one, other)) = self.whole.pair(&later.whole) {
            rows.push(match other.visibility() >= MANY_VALUES {
                true => one.count_differences(other),
                false => estimate((one, other)),
            });
        }
        // Without an id, one recomputed column may be the only one with many values. The others must then not differ in a few rows.
        rows.extend(
            self.coarse.pair(&later.coarse).and_then(count_few).filter(|shown| *shown > 0.0),
        );
        let is_other_table = 2 * common <= self.columns.len().min(later.columns.len());
        let rows = rows.into_iter().reduce(f64::min);
        let rows = rows.unwrap_or(if is_other_table { f64::INFINITY } else { grown });
        // The difference of two small tables that share no row shows no more than each of them.
        let least =
            (0.9 * (self.table_rows + later.table_rows) as f64).clamp(1.0, f64::from(LARGE_CHANGE));
        if rows >= least { TableChange::Large } else { TableChange::Small }
    }

    /// Estimates the number of rows that both tables have. Returns 0 below a tenth of the `later` table, or if rows recur by chance.
    #[must_use]
    pub fn count_shared(&self, later: &Self) -> u64 {
        if self.compare(later) <= TableChange::Columns {
            return later.rows;
        }
        let pair = self.whole.pair(&later.whole).filter(|(_, own)| own.visibility() >= MANY_VALUES);
        let Some((one, other)) = pair else { return 0 };
        let (grown, all) = (later.rows as f64 - self.rows as f64, (self.rows + later.rows) as f64);
        // The variance of the cells' differences counts the rows that only one table has (Alon, Matias and Szegedy, 1996).
        let pairs = one.sums.iter().zip(&other.sums);
        let differences = pairs.map(|(one, other)| f64::from(other.0) - f64::from(one.0));
        let variance: f64 = differences.map(|own| (own - grown / CELLS as f64).powi(2)).sum();
        let apart = match one.count_differences(other) {
            bound if bound < (CELLS / 4) as f64 || bound <= grown.abs() => bound,
            _ => variance.max(grown.abs()),
        };
        let shared = (all - apart) / 2.0;
        if shared < 0.1 * (later.rows as f64).max(apart) {
            return 0;
        }
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a count of rows"
        )]
        (shared as u64).min(later.rows)
    }
}

#[cfg(test)]
mod tests;
