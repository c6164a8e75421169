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
pub(super) struct JoinedColumns {
    /// The position of the first combination in a histogram.
    start: usize,
    /// Each column, with the first cell of each of its ranges.
    parts: Vec<(ColumnCells, Vec<u8>)>,
    /// What each cell of each column adds to the number of a combination.
    tables: Vec<(ByteTable, Option<RangeTable>)>,
}

impl JoinedColumns {
    /// Takes the narrow columns out of `layout`, and puts the cells of their combinations after the other columns.
    pub(super) fn take(layout: &mut HistogramLayout, candidates: &[Candidate]) -> Vec<Self> {
        let mut firsts = vec![vec![0]; layout.columns.len()];
        for candidate in candidates {
            let (column, value) = (candidate.column as usize, candidate.value as usize);
            // The last cell of a number holds the missing values.
            let next =
                if candidate.is_level { value + 1 } else { layout.columns[column].width - 1 };
            firsts[column].extend([value, next].map(|cell| u8::try_from(cell).unwrap_or(0)));
        }
        let mut all = Vec::<Self>::new();
        for column in layout.columns.extract_if(.., |own| BinnedColumn::is_narrow(own.width)) {
            let mut firsts = core::mem::take(&mut firsts[column.column]);
            firsts.retain(|cell| usize::from(*cell) < column.width);
            firsts.sort_unstable();
            firsts.dedup();
            match all.last_mut().filter(|last| last.count_cells() * firsts.len() <= 256) {
                Some(last) => last.parts.push((column, firsts)),
                None => {
                    all.push(Self { start: 0, parts: vec![(column, firsts)], tables: Vec::new() })
                }
            }
        }
        layout.cells = 0;
        for wide in &mut layout.columns {
            wide.start = layout.cells;
            layout.cells += wide.width;
        }
        for joined in &mut all {
            (joined.start, joined.tables) = (layout.cells, joined.list_tables());
            layout.cells += joined.count_cells();
        }
        all
    }

    fn list_tables(&self) -> Vec<(ByteTable, Option<RangeTable>)> {
        let mut step = self.count_cells();
        let of_column = |(_, firsts): &(_, Vec<u8>)| {
            let mut table = [0; 256];
            step /= firsts.len();
            for (digit, first) in firsts.iter().enumerate() {
                table[usize::from(*first)..].fill(u8::try_from(digit * step).unwrap_or(0));
            }
            (table, RangeTable::new(firsts, step))
        };
        self.parts.iter().map(of_column).collect()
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
                append_digits(&mut joined, cells, &firsts[1..]);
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
        let joined = JoinedColumns { start: 0, parts, tables: Vec::new() };
        let joined = JoinedColumns { tables: joined.list_tables(), ..joined };
        let columns =
            [7, 11].map(|step| Vec::from_iter((0..=250u8).cycle().step_by(step).take(999)));
        let mut expected = vec![0; 999];
        for (cells, (_, firsts)) in columns.iter().zip(&joined.parts) {
            append_digits(&mut expected, cells, &firsts[1..]);
        }
        assert_eq!(joined.find_cells(&columns.map(BinnedColumn::Narrow), 999), expected);
    }
}
