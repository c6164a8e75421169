//! Implements keyed sketches of a table, from which a party tells how much the table has changed without keeping a row.
//!
//! Each value is hashed into one of [`CELLS`] cells of its column. A cell adds up the number of its values and one byte of their
//! hashes, so sketches add up over blocks of rows. The cells in which two sketches differ give a lower bound on the values that were
//! added or removed.
//!
//! # Security
//! A change is large only if it shows in every column with many values. An export date, new row numbers or recomputed balances
//! change some columns in all rows, but a job can read just the others.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use chrono::{Datelike as _, Timelike as _};
use quorate_protocols::workload::{Column, ColumnRole, Workload};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use super::cell_type::{is_missing, parse_truth};
use super::words::find_truth;
use super::{Cell, CellValue, LevelIndex, Table, TimePart, meaning, name_key};
use crate::cores::on_all_cores;
use crate::learn::held_out::is_marked_seed;
use crate::schema_file::PartySchema;

/// Rows that a large change adds or removes.
pub const LARGE_CHANGE: u32 = 300;
/// Cells of a column.
const CELLS: usize = 2048;
/// The least [visibility](Cells::visibility) of a column with many values. About 160 equally frequent values reach it.
const MANY_VALUES: f64 = 0.5;
/// The same for about 20 values. With fewer, the rows of a large change can cancel out by chance.
const SOME_VALUES: f64 = 0.2;
/// Rows of a column that one core hashes at a time.
const HASHED_ROWS: usize = 1 << 15;
/// The bits of a hash that [`Cells`] read.
const CELL_BITS: u64 = 0xff_ffff;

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
    fn new(target: String, mut classes: Vec<String>, columns: &[Column]) -> Self {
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

    /// Returns the selection of a party's own schema file, if that names a target.
    #[must_use]
    pub fn of_own(schema: &PartySchema) -> Option<Self> {
        let PartySchema { target, classes, columns, .. } = schema.adapted();
        Some(Self::new(target?, classes, &columns))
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
    workload.holds_out() && workload.train().is_some_and(|train| !is_marked_seed(train.seed))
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

/// A sketch while the columns are added to it.
struct Draft {
    /// For each row an odd hash of its label, or 0 if the row is left out. Empty if rows need no label.
    labels: Vec<u64>,
    is_counted: Vec<bool>,
    columns: BTreeMap<String, ColumnSketch>,
}

impl Draft {
    fn new(table: &Table, hasher: SipHasher13, selection: &RowSelection) -> Option<Self> {
        let columns = BTreeMap::new();
        if !selection.has_target() {
            return Some(Self { labels: Vec::new(), is_counted: vec![true; table.rows], columns });
        }
        let target = table.position(&selection.target).ok()?;
        let (classes, numbers) = (LevelIndex::new(&selection.classes), table.numbers(target).ok());
        let counts = |row: usize| match selection.classes.is_empty() {
            true => {
                matches!(numbers.map(|own| own.get(row).or_truth()), Some(CellValue::Number(_)))
            }
            false => classes.find(table.cell(row, target)).is_some(),
        };
        let weights = selection
            .weight
            .as_ref()
            .and_then(|name| table.numbers(table.source_position(name).ok()?).ok());
        let has_weight = |row: usize| {
            weights
                .is_none_or(|own| matches!(own.get(row), CellValue::Number(weight) if weight > 0.0))
        };
        let is_counted: Vec<bool> =
            (0..table.rows).map(|row| counts(row) && has_weight(row)).collect();
        let has_label = |row: usize| is_counted[row] || !table.cell(row, target).is_missing();
        // A creator that chose a sparse target could watch the few rows that have it.
        let is_sparse = 4 * (0..table.rows).filter(|row| has_label(*row)).count() < table.rows;
        let mut labels = vec![0; table.rows];
        add_hashes(table, target, hasher, &mut labels);
        for (row, label) in labels.iter_mut().enumerate() {
            *label = if is_sparse || has_label(row) { *label | 1 } else { 0 };
        }
        Some(Self { labels, is_counted, columns })
    }

    /// Returns the hash of each row's label, or 0 for a row that is left out.
    fn list_labels(&self) -> impl Iterator<Item = u64> {
        self.labels.iter().copied().chain(core::iter::repeat(1))
    }

    fn count(&self, hashes: &[u64]) -> Cells {
        Cells::of(hashes.iter().zip(&self.is_counted).filter(|row| *row.1).map(|row| *row.0))
    }

    fn add_column(&mut self, name: &str, hashes: &[u64]) {
        let pairs =
            hashes.iter().zip(self.list_labels()).map(|(hash, label)| hash.wrapping_mul(label));
        let mark = pairs.fold(0, u64::wrapping_add);
        self.columns.insert(name.to_owned(), ColumnSketch { mark, cells: self.count(hashes) });
    }
}

/// Adds to `sums` the hash of each value of a column as jobs parse it, so that the file's format does not matter and reading flags do.
///
/// Spellings of a missing value or a boolean agree in the [`CELL_BITS`]. Another spelling is thus a change, because a job's levels may
/// tell it apart, but never a large one.
fn add_hashes(table: &Table, column: usize, hasher: SipHasher13, sums: &mut [u64]) {
    if let Some(apart) = table.decode_apart(column) {
        return add_hashes(&apart, 0, hasher, sums);
    }
    let numbers = table.numbers(column).ok();
    let dates = table.has_dates(column).then(|| table.dates(column).ok()).flatten();
    let hash_meaning = |text: &str| match parse_truth(text) {
        Some(truth) => {
            Some(hasher.hash(&[[3].as_slice(), &f64::from(truth).to_le_bytes()].concat()))
        }
        None => is_missing(text).then(|| hasher.finish()),
    };
    let hash = |row: usize| {
        let mut hasher = hasher;
        let mut write = |kind: u8, bytes: &[u8]| {
            hasher.write_u8(kind);
            hasher.write(bytes);
        };
        let stamp = dates.and_then(|dates| dates.get(row).ok().flatten());
        match (stamp, numbers.map(|numbers| numbers.get(row)), table.cell(row, column)) {
            (Some(stamp), ..) => {
                write(1, &stamp.date.num_days_from_ce().to_le_bytes());
                if let Some(time) = stamp.time {
                    write(2, &time.num_seconds_from_midnight().to_le_bytes());
                }
            }
            (_, Some(CellValue::Number(value)), _) | (.., Cell::Number(value)) => {
                let mut bytes = [3; 9];
                bytes[1..].copy_from_slice(&(value + 0.0).to_le_bytes());
                return hasher.hash(&bytes);
            }
            (.., Cell::Text(text)) if !text.trim().is_empty() => {
                write(4, text.trim().as_bytes());
                if let Some(meaning) = hash_meaning(text.trim()) {
                    return hasher.finish() & !CELL_BITS | meaning & CELL_BITS;
                }
            }
            _ => {}
        }
        hasher.finish()
    };
    on_all_cores(sums.chunks_mut(HASHED_ROWS).enumerate(), |(part, sums)| {
        let rows = (part * HASHED_ROWS..).zip(sums);
        rows.for_each(|(row, sum)| *sum = sum.wrapping_add(hash(row)));
    });
}

/// Returns the positions of the columns that a job can read under each name: all its spellings, and the hours and weekdays that
/// differ from those of the timestamp.
fn group_columns(table: &Table) -> BTreeMap<String, Vec<usize>> {
    let mut groups = BTreeMap::<String, Vec<usize>>::new();
    for (column, name) in table.header.iter().enumerate() {
        let key = name_key(name);
        let part = TimePart::split(&key)
            .and_then(|(source, part)| Some((table.position(source).ok()?, part)));
        let Some((source, part)) = part else {
            groups.entry(key).or_default().push(column);
            continue;
        };
        let derived = table.derive_column(source, part);
        let is_same = |own: super::TableColumn| {
            (0..table.rows).all(|row| own.store.get(row) == table.cell(row, column))
        };
        if !derived.is_some_and(is_same) {
            groups.entry(name_key(&table.header[source])).or_default().push(column);
        }
    }
    groups
}

impl TableSketch {
    /// Returns the sketch for each selection whose target the table has.
    #[must_use]
    pub fn of_table(
        table: &Table,
        key: &[u8; 16],
        selections: &[RowSelection],
    ) -> Vec<(RowSelection, Self)> {
        let keyed = SipHasher13::new_with_key(key);
        let draft = |own: &RowSelection| Some((own.clone(), Draft::new(table, keyed, own)?));
        let mut drafts: Vec<(RowSelection, Draft)> = selections.iter().filter_map(draft).collect();
        let add = |sums: &mut [u64], hashes: &[u64]| {
            sums.iter_mut().zip(hashes).for_each(|(sum, hash)| *sum = sum.wrapping_add(*hash));
        };
        let [mut all, mut whole, mut coarse] = [(); 3].map(|()| vec![0; table.rows]);
        let (mut varying, mut few) = (0u64, 0u64);
        for (name, columns) in group_columns(table) {
            let named = SipHasher13::new_with_keys(keyed.hash(name.as_bytes()), keyed.hash(&[]));
            let mut hashes = vec![0; table.rows];
            columns.iter().for_each(|column| add_hashes(table, *column, named, &mut hashes));
            drafts.iter_mut().for_each(|(_, draft)| draft.add_column(&name, &hashes));
            add(&mut all, &hashes);
            if hashes.iter().any(|hash| *hash != hashes[0]) {
                add(&mut whole, &hashes);
                varying ^= named.finish();
                if Cells::of(hashes.iter().copied()).visibility() < MANY_VALUES {
                    add(&mut coarse, &hashes);
                    few ^= named.finish();
                }
            }
        }
        // A sum of sums would not show which values stand in one row.
        let sums = all.iter_mut().chain(&mut whole).chain(&mut coarse);
        sums.for_each(|sum| *sum = keyed.hash(&sum.to_le_bytes()));
        let finish = |(selection, draft): (RowSelection, Draft)| {
            let (mut mark, mut order) = (0u64, keyed);
            for (hash, _) in all.iter().zip(draft.list_labels()).filter(|(_, label)| *label != 0) {
                mark = mark.wrapping_add(*hash);
                order.write(&hash.to_le_bytes());
            }
            let rows = draft.is_counted.iter().filter(|is_counted| **is_counted).count() as u64;
            let whole = JointSketch { names: varying, cells: draft.count(&whole) };
            let coarse = JointSketch { names: few, cells: draft.count(&coarse) };
            let (table_rows, order, columns) = (table.rows as u64, order.finish(), draft.columns);
            (selection, Self { rows, table_rows, mark, order, columns, whole, coarse })
        };
        drafts.into_iter().map(finish).collect()
    }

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
