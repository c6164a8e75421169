//! Implements the counting of several columns as one. A sealed tree needs only the sums between its few candidates, so one byte
//! can tell where a row lies in two or more columns.

use core::ops::Range;

use quorate_protocols::sealed::Candidate;
use quorate_protocols::workload::{ColumnCells, HistogramLayout};

use super::descent::BinnedColumn;
use super::histogram::add;
use super::lookup::{ByteTable, try_sum_entries};
use super::nibbles::RangeTable;

/// Columns whose ranges of cells have at most 256 combinations.
#[derive(Default)]
pub(super) struct JoinedColumns {
    /// The position of the first combination in a histogram.
    start: usize,
    /// Each column, with the first cell of each of its ranges.
    parts: Vec<(ColumnCells, Vec<u16>)>,
    /// What each cell of each column adds to the number of a combination, if the columns are narrow.
    tables: Vec<(ByteTable, Option<RangeTable>)>,
    /// The same if they are wide.
    wide_tables: Vec<Vec<u8>>,
}

impl JoinedColumns {
    /// Takes the columns with few ranges out of `layout`, and puts the cells of their combinations after the other columns.
    pub(super) fn take(layout: &mut HistogramLayout, candidates: &[Candidate]) -> Vec<Self> {
        let mut firsts = vec![vec![0]; layout.columns.len()];
        for candidate in candidates {
            let (column, value) = (candidate.column as usize, candidate.value as usize);
            // The last cell of a number holds the missing values.
            let next =
                if candidate.is_level { value + 1 } else { layout.columns[column].width - 1 };
            firsts[column].extend([value, next].map(|cell| u16::try_from(cell).unwrap_or(0)));
        }
        for column in &layout.columns {
            let firsts = &mut firsts[column.column];
            firsts.retain(|cell| usize::from(*cell) < column.width);
            firsts.sort_unstable();
            firsts.dedup();
        }
        let mut all = Vec::<Self>::new();
        for column in layout.columns.extract_if(.., |own| firsts[own.column].len() <= 256) {
            let (firsts, is_narrow) =
                (firsts[column.column].clone(), BinnedColumn::is_narrow(column.width));
            let last = all.iter_mut().rfind(|last| last.is_narrow() == is_narrow);
            match last.filter(|last| last.count_cells() * firsts.len() <= 256) {
                Some(last) => last.parts.push((column, firsts)),
                None => all.push(Self { parts: vec![(column, firsts)], ..Self::default() }),
            }
        }
        layout.cells = 0;
        for wide in &mut layout.columns {
            wide.start = layout.cells;
            layout.cells += wide.width;
        }
        for joined in &mut all {
            joined.start = layout.cells;
            joined.fill_tables();
            layout.cells += joined.count_cells();
        }
        all
    }

    fn is_narrow(&self) -> bool {
        self.parts.iter().all(|(column, _)| BinnedColumn::is_narrow(column.width))
    }

    fn fill_tables(&mut self) {
        let (mut step, is_narrow) = (self.count_cells(), self.is_narrow());
        for (column, firsts) in &self.parts {
            let mut table = vec![0; column.width.max(256)];
            step /= firsts.len();
            for (digit, first) in firsts.iter().enumerate() {
                table[usize::from(*first)..].fill(u8::try_from(digit * step).unwrap_or(0));
            }
            match table.first_chunk().filter(|_| is_narrow) {
                Some(table) => self.tables.push((*table, RangeTable::new(&to_bytes(firsts), step))),
                None => self.wide_tables.push(table),
            }
        }
    }

    fn count_cells(&self) -> usize {
        self.parts.iter().map(|(_, firsts)| firsts.len()).product()
    }

    /// Returns where the combinations lie in a histogram.
    pub(super) fn locate(&self) -> Range<usize> {
        self.start..self.start + self.count_cells()
    }

    /// Returns the combination of each of so many rows.
    pub(super) fn find_cells(&self, columns: &[BinnedColumn], rows: usize) -> Vec<u8> {
        if !self.wide_tables.is_empty() {
            let mut joined = vec![0; rows];
            for ((own, _), table) in self.parts.iter().zip(&self.wide_tables) {
                if let BinnedColumn::Wide(cells) = &columns[own.column] {
                    add_entries(&mut joined, cells, table);
                }
            }
            return joined;
        }
        let narrow = self.parts.iter().filter_map(|(own, _)| match &columns[own.column] {
            BinnedColumn::Narrow(cells) => Some(cells.as_slice()),
            BinnedColumn::Wide(_) => None,
        });
        let by_bytes = narrow.clone().zip(self.tables.iter().map(|(table, _)| table));
        let by_nibbles = || {
            let mut joined = vec![0; rows];
            for (cells, (_, table)) in narrow.clone().zip(&self.tables) {
                table.as_ref()?.try_add(&mut joined, cells)?;
            }
            Some(joined)
        };
        try_sum_entries(&Vec::from_iter(by_bytes)).or_else(by_nibbles).unwrap_or_else(|| {
            let mut joined = vec![0; rows];
            for (cells, (_, firsts)) in narrow.zip(&self.parts) {
                append_digits(&mut joined, cells, &to_bytes(&firsts[1..]));
            }
            joined
        })
    }

    /// Adds the sums of the combinations in a `histogram` to the first cell of each range, among the `cells` of all columns.
    pub(super) fn spread(&self, histogram: &[[i64; 3]], cells: &mut [[i64; 3]]) {
        let (joined, mut step) = (&histogram[self.locate()], 1);
        for (column, firsts) in self.parts.iter().rev() {
            for (sums, first) in joined.chunks(step).zip(firsts.iter().cycle()) {
                let cell = &mut cells[column.start + usize::from(*first)];
                *cell = sums.iter().copied().fold(*cell, add);
            }
            step *= firsts.len();
        }
    }
}

fn to_bytes(cells: &[u16]) -> Vec<u8> {
    cells.iter().map(|cell| u8::try_from(*cell).unwrap_or(0)).collect()
}

/// Adds each cell's entry of a `table` to its number.
fn add_entries(numbers: &mut [u8], cells: &[u16], table: &[u8]) {
    let (cells, mut row) = (&cells[..numbers.len()], 0);
    while row < numbers.len() {
        numbers[row] = numbers[row].wrapping_add(table[usize::from(cells[row])]);
        row += 1;
    }
}

/// Appends one digit to each of the `numbers`: how many of the `cuts` its cell reaches. The base is one more than there are cuts.
#[pulp::with_simd(append_digits = pulp::Arch::new())]
#[inline(always)]
fn append_with_simd<'a, S: pulp::Simd>(
    simd: S,
    numbers: &'a mut [u8],
    cells: &'a [u8],
    cuts: &'a [u8],
) {
    // A cell that is clamped between a cut and the value below it exceeds that value by 1 or 0.
    let offset = cuts.iter().fold(0u8, |sum, cut| sum.wrapping_add(cut - 1));
    let bounds: Vec<_> =
        cuts.iter().map(|cut| (simd.splat_u8s(cut - 1), simd.splat_u8s(*cut))).collect();
    let (base, start) = (cuts.len() + 1, simd.splat_u8s(offset.wrapping_neg()));
    // Four vectors share the loading of a cut.
    let whole = numbers.len() - numbers.len() % (4 * S::U8_LANES);
    let ((numbers, last_numbers), (cells, last_cells)) =
        (numbers.split_at_mut(whole), cells.split_at(whole));
    let numbers = S::as_mut_simd_u8s(numbers).0.as_chunks_mut::<4>().0;
    for (numbers, cells) in numbers.iter_mut().zip(S::as_simd_u8s(cells).0.as_chunks::<4>().0) {
        let (mut sums, mut doubled) = ([start; 4], *numbers);
        for bit in 0..=base.ilog2() {
            for at in 0..4 {
                if base >> bit & 1 == 1 {
                    sums[at] = simd.add_u8s(sums[at], doubled[at]);
                }
                doubled[at] = simd.add_u8s(doubled[at], doubled[at]);
            }
        }
        for (below, cut) in &bounds {
            for at in 0..4 {
                sums[at] =
                    simd.add_u8s(sums[at], simd.min_u8s(simd.max_u8s(cells[at], *below), *cut));
            }
        }
        *numbers = sums;
    }
    for (number, cell) in last_numbers.iter_mut().zip(last_cells) {
        *number = cuts.iter().fold(*number, |sum, cut| sum + *number + u8::from(cell >= cut));
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, Schema};

    use super::*;

    #[test]
    fn digits_and_tables_give_the_same_combinations() {
        let column = |name: &str| Column {
            name: name.into(),
            kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
        };
        let schema = Schema {
            columns: ["a", "b"].map(column).into(),
            target: "t".into(),
            classes: vec!["0".into(), "1".into()],
        };
        let spec = BoostSpec::default_for(schema);
        let parts = HistogramLayout::new(&spec, &[vec![], vec![]], 0).columns.into_iter();
        let parts = parts.zip([vec![0, 1, 127, 128, 250], vec![0, 64, 200]]).collect();
        let mut joined = JoinedColumns { parts, ..JoinedColumns::default() };
        joined.fill_tables();
        let columns =
            [7, 11].map(|step| Vec::from_iter((0..=250u8).cycle().step_by(step).take(999)));
        let mut expected = vec![0; 999];
        for (cells, (_, firsts)) in columns.iter().zip(&joined.parts) {
            append_digits(&mut expected, cells, &to_bytes(&firsts[1..]));
        }
        assert_eq!(joined.find_cells(&columns.clone().map(BinnedColumn::Narrow), 999), expected);

        let widen = |(column, firsts): (ColumnCells, Vec<u16>)| {
            let mut column = column;
            column.width = 1004;
            (column, firsts.into_iter().map(|first| 4 * first).collect())
        };
        let mut wide = JoinedColumns {
            parts: joined.parts.into_iter().map(widen).collect(),
            ..JoinedColumns::default()
        };
        wide.fill_tables();
        let columns = columns.map(|cells| {
            BinnedColumn::Wide(cells.into_iter().map(|cell| 4 * u16::from(cell) + 3).collect())
        });
        assert_eq!(wide.find_cells(&columns, 999), expected);
    }
}
