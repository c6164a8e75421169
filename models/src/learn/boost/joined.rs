//! Implements the counting of several columns as one. A sealed tree needs only the sums between its few candidates, so one byte
//! can tell where a row lies in two or more columns.

use core::ops::Range;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::histogram::add_in_turn;
use quorate_kernels::nibbles::{RangeTable, try_sum_ranges};
use quorate_protocols::sealed::Candidate;
use quorate_protocols::workload::{ColumnCells, HistogramLayout};

/// Columns whose ranges of cells have at most 256 combinations.
#[derive(Default)]
pub(super) struct JoinedColumns {
    /// The position of the first combination in a histogram.
    start: usize,
    /// Each column, with the first cell of each of its ranges.
    parts: Vec<(ColumnCells, Vec<u16>)>,
    /// What each cell of each column adds to the number of a combination, and the same for vector instructions.
    tables: Vec<(Vec<u8>, Option<RangeTable>)>,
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
            let firsts = firsts[column.column].clone();
            match all
                .iter_mut()
                .rev()
                .take(4)
                .find(|other| other.count_cells() * firsts.len() <= 256)
            {
                Some(other) => other.parts.push((column, firsts)),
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

    fn fill_tables(&mut self) {
        // Only the last column can have more than 16 ranges.
        self.parts.sort_by_key(|(_, firsts)| firsts.len());
        let mut step = self.count_cells();
        for (column, firsts) in &self.parts {
            let mut table = vec![0; column.width.max(256)];
            step /= firsts.len();
            for (digit, first) in firsts.iter().enumerate() {
                table[usize::from(*first)..].fill(u8::try_from(digit * step).unwrap_or(0));
            }
            self.tables.push((table, RangeTable::new(firsts, column.width, step)));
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
        let parts = self.parts.iter().map(|(own, _)| &columns[own.column]).zip(&self.tables);
        let ranges = parts.clone().map(|(cells, (_, table))| Some((cells, table.as_ref()?)));
        let found = ranges.collect::<Option<Vec<_>>>().and_then(|all| try_sum_ranges(&all, rows));
        found.unwrap_or_else(|| sum_entries(parts.map(|(cells, own)| (cells, &*own.0)), rows))
    }

    /// Adds the sums of the combinations in a `histogram` to the first cell of each range, among the `cells` of all columns.
    pub(super) fn spread(&self, histogram: &[[i64; 3]], cells: &mut [[i64; 3]]) {
        let (joined, mut step) = (&histogram[self.locate()], 1);
        for (column, firsts) in self.parts.iter().rev() {
            add_in_turn(joined, step, firsts, &mut cells[column.start..]);
            step *= firsts.len();
        }
    }
}

/// Returns the sum of the entries that each of so many rows has in the tables of some columns.
fn sum_entries<'a>(
    columns: impl Iterator<Item = (&'a BinnedColumn, &'a [u8])>,
    rows: usize,
) -> Vec<u8> {
    fn add_entries<T: Copy + Into<usize>>(sums: &mut [u8], cells: &[T], table: &[u8]) {
        sums.iter_mut().zip(cells).for_each(|(sum, cell)| *sum += table[(*cell).into()]);
    }
    let mut sums = vec![0; rows];
    for (column, table) in columns {
        match column {
            BinnedColumn::Narrow(cells) => add_entries(&mut sums, cells, &table[..256]),
            BinnedColumn::Wide(cells) => add_entries(&mut sums, cells, table),
        }
    }
    sums
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, Schema};

    use super::*;

    #[test]
    fn vectors_and_tables_give_the_same_combinations() {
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
        let mut parts = HistogramLayout::new(&spec, &[vec![], vec![]], 0).columns;
        (parts[0].width, parts[1].width) = (251, 1004);
        let columns = [(7, 251), (11, 1004)].map(|(step, width)| {
            let cells = Vec::from_iter((0..width).cycle().step_by(step).take(999));
            BinnedColumn::new(&cells, width as usize)
        });
        let firsts = [Vec::from_iter((0..19).chain([127, 128, 250])), vec![0, 256, 800]];
        let expected = Vec::from_iter((0..999).map(|row| {
            let find = |at: usize| firsts[at].partition_point(|own| *own <= columns[at].get(row));
            u8::try_from(22 * (find(1) - 1) + find(0) - 1).unwrap()
        }));
        let parts = parts.into_iter().zip(firsts).collect();
        let mut joined = JoinedColumns { parts, ..JoinedColumns::default() };
        joined.fill_tables();
        assert_eq!(joined.find_cells(&columns, 999), expected);
        joined.tables[0].1 = None;
        assert_eq!(joined.find_cells(&columns, 999), expected);
    }
}
