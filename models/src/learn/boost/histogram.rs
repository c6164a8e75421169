//! Implements the counting of a block's rows in the histograms of some nodes of a tree.

use core::cell::Cell;
use core::ops::Range;

/// Cells that must follow the last histogram. Every byte is then an index within the bounds, and needs no check.
pub(super) const SPARE_CELLS: usize = 256;

/// Parts of a block whose rows are sorted in turn, so that a run of rows in one node does not wait for one counter.
const LANES: usize = 4;

/// Rows with their words, sorted by node. The cells of one node and four columns fit the first cache of a processor.
pub(super) struct SortedRows<const W: usize> {
    rows: Vec<u32>,
    words: Vec<[i64; W]>,
    /// The rows of each node.
    nodes: Vec<Range<usize>>,
}

impl<const W: usize> SortedRows<W> {
    /// Sorts the rows by their `places` among so many `nodes`. Rows with the place `nodes` are left out.
    #[expect(clippy::cast_possible_truncation, reason = "a block has few rows")]
    pub(super) fn new(places: &[u32], nodes: usize, words: &[[i64; W]]) -> Self {
        let mut next = vec![[0; LANES]; nodes + 1];
        visit_lanes(places, |_, place, lane| next[place][lane] += 1);
        let mut end = 0;
        for count in next.as_flattened_mut() {
            (*count, end) = (end, end + *count);
        }
        let ranges = next.windows(2).map(|pair| pair[0][0] as usize..pair[1][0] as usize).collect();
        let (mut order, kept) = (vec![0; places.len()], next[nodes][0] as usize);
        visit_lanes(places, |row, place, lane| {
            let at: &mut u32 = &mut next[place][lane];
            order[*at as usize] = row as u32;
            *at += 1;
        });
        order.truncate(kept);
        let words = order.iter().map(|row| words[*row as usize]).collect();
        Self { rows: order, words, nodes: ranges }
    }

    /// Returns the rows of each node, and their words.
    fn list_nodes(&self) -> impl Iterator<Item = (&[u32], &[[i64; W]])> {
        self.nodes.iter().map(|own| (&self.rows[own.clone()], &self.words[own.clone()]))
    }

    /// Adds the rows to the cells that `find_cell` gives them, in histograms of so many `cells`.
    pub(super) fn count(
        &self,
        find_cell: impl Fn(usize) -> usize,
        (sums, cells): (&mut [[i64; W]], usize),
    ) {
        for ((rows, words), sums) in self.list_nodes().zip(sums.chunks_mut(cells)) {
            for (row, words) in rows.iter().zip(words) {
                let sum = &mut sums[find_cell(*row as usize)];
                *sum = add(*sum, *words);
            }
        }
    }

    /// As [`Self::count`], for columns of bytes. Each comes with the start of its cells in a histogram.
    pub(super) fn count_bytes(
        &self,
        columns: &[(&[u8], usize)],
        (sums, cells): (&mut [[i64; W]], usize),
    ) {
        let sums = (Cell::from_mut(sums).as_slice_of_cells(), cells);
        for group in columns.chunks(4) {
            match *group {
                [a, b, c, d] => self.count_group([a, b, c, d], sums),
                [a, b, c] => self.count_group([a, b, c], sums),
                [a, b] => self.count_group([a, b], sums),
                _ => self.count_group([group[0]], sums),
            }
        }
    }

    /// The columns of a group share the loading of a row.
    #[inline(never)]
    fn count_group<const N: usize>(
        &self,
        group: [(&[u8], usize); N],
        (sums, cells): (&[Cell<[i64; W]>], usize),
    ) {
        // With equal lengths, one bounds check serves all columns.
        let len = group[0].0.len();
        let columns: [&[u8]; N] = core::array::from_fn(|at| &group[at].0[..len]);
        for (node, (rows, words)) in self.list_nodes().enumerate() {
            let sums: [&[_]; N] =
                core::array::from_fn(|at| &sums[node * cells + group[at].1..][..SPARE_CELLS]);
            for (&row, &words) in rows.iter().zip(words) {
                // Without an iterator, because builds for tests would call one for every cell.
                let mut at = 0;
                while at < N {
                    let sum = &sums[at][columns[at][row as usize] as usize];
                    sum.set(add(sum.get(), words));
                    at += 1;
                }
            }
        }
    }
}

/// Visits each row with its place and its lane.
#[inline(always)]
fn visit_lanes(places: &[u32], mut visit: impl FnMut(usize, usize, usize)) {
    let len = places.len().div_ceil(LANES);
    for first in 0..len {
        for lane in 0..LANES {
            let row = lane * len + first;
            if let Some(place) = places.get(row) {
                visit(row, *place as usize, lane);
            }
        }
    }
}

#[inline(always)]
pub(super) const fn add<const W: usize>(mut sum: [i64; W], words: [i64; W]) -> [i64; W] {
    let mut word = 0;
    while word < W {
        sum[word] = sum[word].wrapping_add(words[word]);
        word += 1;
    }
    sum
}
