//! Computes the sketches of a table, or of its [shards](crate::table::shards).

use core::hint::select_unpredictable;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher as _;

use chrono::{Datelike as _, Timelike as _};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use super::super::cell_type::{is_missing, parse_truth};
use super::super::shards::{ShardRequest, Shards};
use super::super::{
    Cell, CellValue, LevelIndex, Table, TableColumn, TimePart, are_mostly_dates, name_key,
};
use super::{Cells, ColumnSketch, JointSketch, MANY_VALUES, RowSelection, TableSketch};
use crate::cores::on_all_cores;
use crate::error::LearnError;

/// Rows of a column that one core hashes at a time.
const HASHED_ROWS: usize = 1 << 15;
/// The bits of a hash that [`Cells`] read.
const CELL_BITS: u64 = 0xff_ffff;

/// A decision that depends on all rows of a table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Question {
    /// Whether the column at this position differs from the hour or weekday that its name derives.
    Differs(usize),
    HasDates(usize),
    /// Whether few rows have the target of the selection with this number.
    IsSparse(usize),
    Varies(String),
    HasFewValues(String),
}

/// What some rows show about a [`Question`].
#[derive(Serialize, Deserialize)]
enum Evidence {
    /// A balance that answers yes if it is above 0.
    Votes(i64),
    /// The least and the greatest hash.
    Range(u64, u64),
    Values(Cells),
    /// Dates, and other cells.
    Dates(usize, usize),
}

impl Evidence {
    const fn of_votes(yes: usize, no: usize) -> Self {
        Self::Votes(yes.cast_signed() as i64 - no.cast_signed() as i64)
    }

    fn answer(&self) -> bool {
        match self {
            Self::Votes(balance) => *balance > 0,
            Self::Range(least, greatest) => least < greatest,
            Self::Dates(dates, others) => are_mostly_dates(*dates, *others),
            Self::Values(cells) => cells.visibility() < MANY_VALUES,
        }
    }

    fn add(&mut self, other: &Self) {
        match (self, other) {
            (Self::Votes(sum), Self::Votes(own)) => *sum += own,
            (Self::Range(least, greatest), Self::Range(low, high)) => {
                (*least, *greatest) = ((*least).min(*low), (*greatest).max(*high));
            }
            (Self::Values(sum), Self::Values(own)) => sum.add(own),
            (Self::Dates(dates, others), Self::Dates(new_dates, new_others)) => {
                (*dates, *others) = (*dates + new_dates, *others + new_others);
            }
            _ => {}
        }
    }
}

/// A request for the sketch of each selection whose target a table has.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SketchRequest {
    key: [u8; 16],
    selections: Vec<RowSelection>,
    /// The answers of all shards together. A table answers other questions by its own rows.
    answers: BTreeMap<Question, bool>,
}

/// The sketches of some rows, and the answers on which they rest.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SketchedRows {
    sketches: Vec<(RowSelection, TableSketch)>,
    decisions: Vec<(Question, Evidence, bool)>,
}

/// Answers the questions of one table, and records them.
struct Judge<'a> {
    given: &'a BTreeMap<Question, bool>,
    decisions: Vec<(Question, Evidence, bool)>,
}

impl Judge<'_> {
    fn ask(&mut self, question: Question, evidence: Evidence) -> bool {
        let answer = self.given.get(&question).copied().unwrap_or_else(|| evidence.answer());
        self.decisions.push((question, evidence, answer));
        answer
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
    fn new(
        table: &Table,
        hasher: SipHasher13,
        (number, selection): (usize, &RowSelection),
        judge: &mut Judge<'_>,
    ) -> Option<Self> {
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
        let labelled = (0..table.rows).filter(|row| has_label(*row)).count();
        let votes = Evidence::of_votes(table.rows, 4 * labelled);
        let is_sparse = judge.ask(Question::IsSparse(number), votes);
        let mut labels = vec![0; table.rows];
        add_hashes((table, target), hasher, &mut labels, judge);
        for (row, label) in labels.iter_mut().enumerate() {
            *label = if is_sparse || has_label(row) { *label | 1 } else { 0 };
        }
        Some(Self { labels, is_counted, columns })
    }

    /// Returns the hash of each row's label, or 0 for a row that is left out.
    fn list_labels(&self) -> impl Iterator<Item = u64> {
        self.labels.iter().copied().chain(core::iter::repeat(1))
    }

    fn count(&self, hashes: impl Iterator<Item = u64>) -> Cells {
        Cells::of(hashes.zip(&self.is_counted).filter(|row| *row.1).map(|row| row.0))
    }

    fn add_column(&mut self, name: &str, hashes: &[u64]) {
        let pairs =
            hashes.iter().zip(self.list_labels()).map(|(hash, label)| hash.wrapping_mul(label));
        let mark = pairs.fold(0, u64::wrapping_add);
        let cells = self.count(hashes.iter().copied());
        self.columns.insert(name.to_owned(), ColumnSketch { mark, cells });
    }
}

/// Hashes the byte 3 and the bytes of `value`, lowest first. Fixed lengths leave the hasher no branch.
#[inline(always)]
fn hash_number((first, second): (u64, u64), value: f64) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(first, second);
    hasher.write_u8(3);
    hasher.write_u64((value + 0.0).to_bits().to_le());
    hasher.finish()
}

/// Adds the hash of each of the `values` in their `unit` to its sum.
#[pulp::with_simd(add_number_hashes = pulp::Arch::new())]
#[inline(always)]
fn add_with_simd<'a, S: pulp::Simd>(
    _: S,
    sums: &'a mut [u64],
    values: &'a [f64],
    unit: f64,
    hasher: SipHasher13,
) {
    let (keys, of_missing) = (hasher.keys(), hasher.finish());
    for (sum, value) in sums.iter_mut().zip(values) {
        let own = hash_number(keys, value * unit);
        *sum = sum.wrapping_add(select_unpredictable(value.is_nan(), of_missing, own));
    }
}

/// Adds to `sums` the hash of each value of a column as jobs parse it, so that the file's format does not matter and reading flags do.
///
/// Spellings of a missing value or a boolean agree in the [`CELL_BITS`]. Another spelling is thus a change, because a job's levels may
/// tell it apart, but never a large one.
fn add_hashes(
    (table, position): (&Table, usize),
    hasher: SipHasher13,
    sums: &mut [u64],
    judge: &mut Judge<'_>,
) {
    let apart = table.decode_apart(position);
    let (table, column) = apart.as_ref().map_or((table, position), |apart| (apart, 0));
    let (numbers, shown) = (table.numbers(column).ok(), table.date_evidence(column));
    let has_dates =
        judge.ask(Question::HasDates(position), Evidence::Dates(shown.dates, shown.others));
    let dates = has_dates.then(|| table.dates(column).ok()).flatten();
    let hash_number = |value: f64| hash_number(hasher.keys(), value);
    let hash_meaning = |text: &str| match parse_truth(text) {
        Some(truth) => Some(hash_number(truth.into())),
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
                return hash_number(value);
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
        let first = part * HASHED_ROWS;
        if let Some((values, unit)) =
            table.find_plain(column, first..first + sums.len()).filter(|_| !has_dates)
        {
            add_number_hashes(sums, values, unit, hasher);
        } else {
            (first..).zip(sums).for_each(|(row, sum)| *sum = sum.wrapping_add(hash(row)));
        }
    });
}

/// Returns the positions of the columns that a job can read under each name: all its spellings, and the hours and weekdays that
/// differ from those of the timestamp.
fn group_columns(table: &Table, judge: &mut Judge<'_>) -> BTreeMap<String, Vec<usize>> {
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
        let is_same = |own: TableColumn| {
            (0..table.rows).all(|row| own.store.get(row) == table.cell(row, column))
        };
        let votes = Evidence::Votes((!derived.is_some_and(is_same)).into());
        if judge.ask(Question::Differs(column), votes) {
            groups.entry(name_key(&table.header[source])).or_default().push(column);
        }
    }
    groups
}

impl SketchRequest {
    /// Sketches the rows that `table` holds itself.
    pub(crate) fn answer(&self, table: &Table) -> SketchedRows {
        let keyed = SipHasher13::new_with_key(&self.key);
        let mut judge = Judge { given: &self.answers, decisions: Vec::new() };
        let draft = |own: (usize, &RowSelection)| {
            Some((own.1.clone(), Draft::new(table, keyed, own, &mut judge)?))
        };
        let mut drafts: Vec<_> = self.selections.iter().enumerate().filter_map(draft).collect();
        let add = |sums: &mut [u64], hashes: &[u64]| {
            sums.iter_mut().zip(hashes).for_each(|(sum, hash)| *sum = sum.wrapping_add(*hash));
        };
        let [mut all, mut coarse, mut hashes] = [(); 3].map(|()| vec![0; table.rows]);
        let (mut constants, mut varying, mut few) = (0u64, 0u64, 0u64);
        for (name, columns) in group_columns(table, &mut judge) {
            let named = SipHasher13::new_with_keys(keyed.hash(name.as_bytes()), keyed.hash(&[]));
            hashes.fill(0);
            columns
                .iter()
                .for_each(|column| add_hashes((table, *column), named, &mut hashes, &mut judge));
            drafts.iter_mut().for_each(|(_, draft)| draft.add_column(&name, &hashes));
            add(&mut all, &hashes);
            let widen =
                |(least, greatest): (u64, u64), hash: &u64| (least.min(*hash), greatest.max(*hash));
            let (least, greatest) = hashes.iter().fold((u64::MAX, 0), widen);
            let values = Evidence::Values(Cells::of(hashes.iter().copied()));
            let has_few = judge.ask(Question::HasFewValues(name.clone()), values);
            if !judge.ask(Question::Varies(name), Evidence::Range(least, greatest)) {
                constants = constants.wrapping_add(least);
                continue;
            }
            varying ^= named.finish();
            if has_few {
                add(&mut coarse, &hashes);
                few ^= named.finish();
            }
        }
        // A sum of sums would not show which values stand in one row.
        let mix = |sum: u64| keyed.hash(&sum.to_le_bytes());
        let finish = |(selection, draft): (RowSelection, Draft)| {
            let (mut mark, mut order) = (0u64, keyed);
            for (sum, _) in all.iter().zip(draft.list_labels()).filter(|(_, label)| *label != 0) {
                let hash = mix(*sum);
                mark = mark.wrapping_add(hash);
                order.write(&hash.to_le_bytes());
            }
            let rows = draft.is_counted.iter().filter(|is_counted| **is_counted).count() as u64;
            let whole = draft.count(all.iter().map(|sum| mix(sum.wrapping_sub(constants))));
            let whole = JointSketch { names: varying, cells: whole };
            let coarse =
                JointSketch { names: few, cells: draft.count(coarse.iter().map(|sum| mix(*sum))) };
            let (table_rows, order, columns) = (table.rows as u64, order.finish(), draft.columns);
            (selection, TableSketch { rows, table_rows, mark, order, columns, whole, coarse })
        };
        SketchedRows {
            sketches: drafts.into_iter().map(finish).collect(),
            decisions: judge.decisions,
        }
    }

    /// Adds the sketches of all shards. They sketch again until each has used the answers that hold for all rows.
    fn ask_shards(
        mut self,
        shards: &Shards,
    ) -> Result<Vec<(RowSelection, TableSketch)>, LearnError> {
        loop {
            let (mut sum, mut used) = (Vec::<(RowSelection, TableSketch)>::new(), BTreeSet::new());
            let mut evidence = BTreeMap::<Question, Evidence>::new();
            shards.ask(&ShardRequest::<_, ()>::Sketch(self.clone()), |own: SketchedRows| {
                for (question, shown, answer) in own.decisions {
                    used.insert((question.clone(), answer));
                    evidence.entry(question).and_modify(|all| all.add(&shown)).or_insert(shown);
                }
                sum.iter_mut().zip(&own.sketches).for_each(|(sum, own)| sum.1.add(&own.1));
                if sum.is_empty() {
                    sum = own.sketches;
                }
            })?;
            self.answers =
                evidence.into_iter().map(|(question, all)| (question, all.answer())).collect();
            if used.iter().all(|(question, answer)| self.answers[question] == *answer) {
                return Ok(sum);
            }
        }
    }
}

impl TableSketch {
    /// Returns the sketch for each selection whose target the table has. The caller must then [check](Table::check_decoding) the table.
    #[must_use]
    pub fn of_table(
        table: &Table,
        key: &[u8; 16],
        selections: &[RowSelection],
    ) -> Vec<(RowSelection, Self)> {
        let request =
            SketchRequest { key: *key, selections: selections.to_vec(), answers: BTreeMap::new() };
        let Some(shards) = table.shards() else { return request.answer(table).sketches };
        request.clone().ask_shards(shards).unwrap_or_else(|error| {
            _ = table.decoding_fault.set(error.to_string());
            request.answer(table).sketches
        })
    }

    /// Adds the sketch of other rows. Shards have no order, and no job that reads them depends on one.
    fn add(&mut self, other: &Self) {
        (self.rows, self.table_rows) = (self.rows + other.rows, self.table_rows + other.table_rows);
        self.mark = self.mark.wrapping_add(other.mark);
        for (sum, own) in self.columns.values_mut().zip(other.columns.values()) {
            sum.mark = sum.mark.wrapping_add(own.mark);
            sum.cells.add(&own.cells);
        }
        self.whole.cells.add(&other.whole.cells);
        self.coarse.cells.add(&other.coarse.cells);
    }
}
