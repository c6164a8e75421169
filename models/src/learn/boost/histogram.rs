//! Implements the counting of a block's rows in the histograms of some nodes of a tree.

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::histogram::{ByteColumn, RowOrder, add};

/// Rows with their words, sorted by node. The cells of one node and four columns fit the first cache of a processor.
pub(super) struct SortedRows<const W: usize> {
    order: RowOrder,
    words: Vec<[i64; W]>,
}

impl<const W: usize> SortedRows<W> {
    /// Sorts the rows as [`RowOrder::new`] does.
    pub(super) fn new(
        leaves: BinnedColumn,
        masks: [&[bool]; 2],
        (places, nodes): (&[u32], usize),
        words: &[[i64; W]],
    ) -> Self {
        let order = RowOrder::new(leaves, masks, places, nodes);
        let words = order.rows.iter().map(|row| words[usize::from(*row)]).collect();
        Self { order, words }
    }

    /// Adds the rows to the cells that `find_cell` gives them, in histograms of so many `cells`.
    pub(super) fn count(
        &self,
        find_cell: impl Fn(usize) -> usize,
        (sums, cells): (&mut [[i64; W]], usize),
    ) {
        for ((rows, words), sums) in self.order.list_nodes(&self.words).zip(sums.chunks_mut(cells))
        {
            for (row, words) in rows.iter().zip(words) {
                let sum = &mut sums[find_cell(*row as usize)];
                *sum = add(*sum, *words);
            }
        }
    }

    /// As [`Self::count`], for columns of bytes.
    pub(super) fn count_bytes(
        &self,
        columns: &[ByteColumn<'_>],
        (sums, cells): (&mut [[i64; W]], usize),
    ) {
        self.order.count_bytes(
            self.words.as_flattened(),
            W,
            columns,
            sums.as_flattened_mut(),
            cells,
        );
    }
}
