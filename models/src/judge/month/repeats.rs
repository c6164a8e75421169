//! Finds rows that an export has repeated.

use std::collections::{HashMap, HashSet};
use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;

use crate::remark::{Remark, RemarkKind, RemarkLevel};
use crate::table::{Cell, Table};

/// Share of repeated rows that a sound export can have.
const MOST_REPEATED: f64 = 0.01;

/// Hashes some cells of a row, alike in every version.
pub(super) fn hash_cells(
    table: &Table,
    row: usize,
    columns: impl IntoIterator<Item = usize>,
) -> u64 {
    let mut hasher = SipHasher13::new();
    for column in columns {
        match table.cell(row, column) {
            Cell::Number(value) => hasher.write(&value.to_le_bytes()),
            Cell::Text(text) => hasher.write(text.as_bytes()),
            Cell::Empty => {}
        }
        hasher.write_u8(0xff);
    }
    hasher.finish()
}

/// Finds more equal rows than chance explains. `cases` are the positive rows.
pub(super) fn find_repeated_rows(table: &Table, cases: &[usize]) -> Option<Remark> {
    let (rows, columns, mut seen) = (table.rows(), 0..table.header().len(), HashSet::new());
    let (distinct, repeated): (Vec<usize>, Vec<usize>) =
        (0..rows).partition(|row| seen.insert(hash_cells(table, *row, columns.clone())));
    // A join with chargebacks can repeat only the cases, which are few among all rows.
    let repeated_cases = cases.iter().filter(|row| repeated.binary_search(row).is_ok()).count();
    if repeated.len() as f64 <= MOST_REPEATED * rows as f64
        && repeated_cases <= (cases.len() / 10).max(2)
    {
        return None;
    }
    // Rows are often equal by chance, unless some column, such as an id or a time, tells nearly all of them apart.
    let (mut has_key, mut by_chance) = (false, (rows as f64).powi(2) / 2.0);
    for column in columns {
        let mut counts = HashMap::<u64, f64>::new();
        for row in &distinct {
            *counts.entry(hash_cells(table, *row, [column])).or_default() += 1.0;
        }
        has_key |= 10 * counts.len() >= 9 * distinct.len();
        by_chance *= counts.values().map(|own| (own / distinct.len() as f64).powi(2)).sum::<f64>();
    }
    (has_key && repeated.len() as f64 > 10.0 * by_chance).then(|| {
        let (count, line) = (repeated.len(), table.name_line(repeated[0]));
        let text = format!("{count} of {rows} rows repeat an earlier row, the first in {line}");
        Remark::new(RemarkLevel::Doubt, RemarkKind::RepeatedRows, text)
            .of_size(count as f64 / rows as f64)
    })
}

/// Finds an export that has each of these `rows` twice in these `columns`, even under two ids.
pub(super) fn find_doubled_rows(
    table: &Table,
    rows: &[usize],
    columns: &[usize],
) -> Option<Remark> {
    let mut counts = HashMap::<u64, usize>::new();
    for row in rows {
        *counts.entry(hash_cells(table, *row, columns.iter().copied())).or_default() += 1;
    }
    // By chance, at most half of the counts are even.
    let even = counts.values().filter(|count| count.is_multiple_of(2)).count();
    (counts.len() >= 30 && 20 * even >= 19 * counts.len()).then(|| {
        let text = format!("rows repeat: nearly each of {} rows has a twin", rows.len());
        Remark::new(RemarkLevel::Doubt, RemarkKind::RepeatedRows, text).of_size(0.5)
    })
}
