//! Implements a party's table in the forms that training reads, and the counting of a node's histogram.

use core::ops::Range;

use quorate_protocols::model::{BoostSplit, BoostTree};
use quorate_protocols::workload::{BoostSpec, ColumnCells, HistogramLayout};

use super::BinnedRows;

/// Rows whose values are fetched together.
const AT_A_TIME: usize = 64;
/// Cells that are counted together. They fit the first cache of a processor, so wide tables are counted group by group.
const GROUP_CELLS: usize = 3072;
/// As many cells as a `u16` can name, so that counting needs no bounds check.
const SCRATCH_CELLS: usize = 1 << 16;

/// Neighbouring columns that are counted together.
struct ColumnGroup {
    columns: Range<usize>,
    /// Number of cells: one for every value of each column.
    cells: usize,
}

/// A party's rows in their bins, stored twice: histograms read whole rows, and splits read one column.
#[derive(Default)]
pub(super) struct TrainingRows {
    /// The rows, with `starts` added to their values. So each value is the cell that it counts in.
    cells: BinnedRows,
    /// Position of each column's first cell among the cells of its group.
    starts: Vec<u16>,
    groups: Vec<ColumnGroup>,
    by_column: Vec<u16>,
    rows: usize,
}

impl TrainingRows {
    pub(super) fn new(spec: &BoostSpec, mut cells: BinnedRows) -> Self {
        let (mut groups, mut starts) = (Vec::new(), Vec::new());
        let mut group = ColumnGroup { columns: 0..0, cells: 0 };
        for (column, width) in spec.widths().enumerate() {
            let width = usize::try_from(width).unwrap_or(usize::MAX).min(SCRATCH_CELLS);
            if group.cells > 0 && group.cells + width > GROUP_CELLS {
                groups.push(core::mem::replace(
                    &mut group,
                    ColumnGroup { columns: column..column, cells: 0 },
                ));
            }
            starts.push(u16::try_from(group.cells).unwrap_or(u16::MAX));
            (group.columns.end, group.cells) = (column + 1, group.cells + width);
        }
        groups.push(group);
        let (rows, mut by_column) = (cells.rows().count(), vec![0; cells.values.len()]);
        for (row, values) in cells.values.chunks_exact_mut(cells.columns.max(1)).enumerate() {
            let copies = by_column[row..].iter_mut().step_by(rows);
            for ((value, copy), start) in values.iter_mut().zip(copies).zip(&starts) {
                (*copy, *value) = (*value, value.wrapping_add(*start));
            }
        }
        Self { cells, starts, groups, by_column, rows }
    }

    pub(super) fn column(&self, column: usize) -> &[u16] {
        &self.by_column[column * self.rows..][..self.rows]
    }

    /// Returns the values of a row, which it writes to `values`.
    pub(super) fn read_row<'a>(&self, row: u32, values: &'a mut Vec<u16>) -> &'a [u16] {
        values.clear();
        values.extend(
            self.cells
                .row(row)
                .iter()
                .zip(&self.starts)
                .map(|(cell, start)| cell.wrapping_sub(*start)),
        );
        values
    }

    /// Adds what trees say of a row with these values to its scores.
    pub(super) fn add_trees(&self, trees: &[BoostTree], values: &[u16], scores: &mut [i64]) {
        self.cells.add(trees, values, scores);
    }

    /// Returns the first value that goes right, and the number of values that do.
    pub(super) fn right_values(&self, split: &BoostSplit) -> (u32, u32) {
        self.cells.right_values(split)
    }

    /// Writes the histogram of some rows to `histogram`, given the `words` of each row. `scratch` holds only zeros before and after the call.
    pub(super) fn count<const W: usize>(
        &self,
        (words, layout): (impl Fn(u32) -> [i64; W], &HistogramLayout),
        rows: &[u32],
        scratch: &mut Vec<i64>,
        histogram: &mut [[i64; W]],
    ) {
        if scratch.len() != W * SCRATCH_CELLS {
            *scratch = vec![0; W * SCRATCH_CELLS];
        }
        let Some(scratch) = scratch.as_chunks_mut::<W>().0.first_chunk_mut() else { return };
        let mut later = layout.columns.as_slice();
        for group in &self.groups {
            let wanted;
            (wanted, later) =
                later.split_at(later.partition_point(|own| own.column < group.columns.end));
            self.count_columns(&words, wanted, rows, scratch);
            for own in wanted {
                let from = &scratch[usize::from(self.starts[own.column])..];
                let to = &mut histogram[own.start..][..own.width];
                let values = own.bins.unwrap_or(own.width).min(from.len());
                to[..values].copy_from_slice(&from[..values]);
                if let Some(missing) = self.cells.bins[own.column] {
                    to[own.width - 1] = from[missing as usize];
                }
            }
            scratch[..group.cells].fill([0; W]);
        }
    }

    /// Adds the slopes of some rows to the cells of the wanted columns of one group, and possibly of other columns of the group.
    fn count_columns<const W: usize>(
        &self,
        words: &impl Fn(u32) -> [i64; W],
        wanted: &[ColumnCells],
        rows: &[u32],
        sums: &mut [[i64; W]; SCRATCH_CELLS],
    ) {
        let Some((first, last)) = wanted.first().zip(wanted.last()) else { return };
        let (first, last) = (first.column, last.column);
        // Counting a few needless columns takes less time than skipping them.
        let is_dense = 3 * wanted.len() > 2 * (last - first);
        let mut slopes = [[0; W]; AT_A_TIME];
        for rows in rows.chunks(AT_A_TIME) {
            // The values of many rows arrive from memory in hardly more time than those of one row.
            let mut touched = 0;
            for (row, slopes) in rows.iter().zip(&mut slopes) {
                let cells = self.cells.row(*row);
                touched ^= cells[first] ^ cells[last];
                *slopes = words(*row);
            }
            core::hint::black_box(touched);
            for (row, slopes) in rows.iter().zip(slopes) {
                let cells = self.cells.row(*row);
                let mut count = |cell: &u16| add(&mut sums[usize::from(*cell)], slopes);
                if is_dense {
                    // Blocks of a fixed length make the compiler unroll the loop.
                    let (blocks, rest) = cells[first..=last].as_chunks::<8>();
                    blocks.iter().for_each(|block| block.iter().for_each(&mut count));
                    rest.iter().for_each(count);
                } else {
                    wanted.iter().for_each(|own| count(&cells[own.column]));
                }
            }
        }
    }
}

#[inline(always)]
pub(super) fn add<const W: usize>(sum: &mut [i64; W], words: [i64; W]) {
    // Without an iterator, because builds for tests would call one for every cell.
    let mut word = 0;
    while word < W {
        sum[word] = sum[word].wrapping_add(words[word]);
        word += 1;
    }
}
