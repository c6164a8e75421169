//! Implements the counting of a block's rows in the histograms of some nodes of a tree.

use core::cell::Cell;
use core::hint::select_unpredictable;
use core::ops::Range;

/// Cells that must follow the last histogram. Every byte is then an index within the bounds, and needs no check.
pub(super) const SPARE_CELLS: usize = 256;

/// Parts of a block whose rows are sorted in turn, so that a run of rows in one node does not wait for one counter.
const LANES: usize = 4;

/// The cell of each row in one column, and where that column's cells lie in a histogram.
pub(super) type ByteColumn<'a> = (&'a [u8], Range<usize>);

/// Rows with their words, sorted by node. The cells of one node and four columns fit the first cache of a processor.
pub(super) struct SortedRows<const W: usize> {
    rows: Vec<u16>,
    words: Vec<[i64; W]>,
    /// The rows of each node.
    nodes: Vec<Range<usize>>,
}

impl<const W: usize> SortedRows<W> {
    /// Sorts the rows that both `masks` keep, given their `leaves` and each leaf's place among so many `nodes`. Rows with the place
    /// `nodes` are left out.
    #[expect(clippy::cast_possible_truncation, reason = "a block has few rows")]
    pub(super) fn new<L: Copy + Default + Into<usize> + TryFrom<usize>>(
        mut leaves: Vec<L>,
        masks: [&[bool]; 2],
        (places, nodes): (&[u32], usize),
        words: &[[i64; W]],
    ) -> Self {
        let spare = L::try_from(places.len()).unwrap_or_default();
        for (leaf, (one, other)) in leaves.iter_mut().zip(masks[0].iter().zip(masks[1])) {
            *leaf = select_unpredictable(one & other, *leaf, spare);
        }
        let mut next = vec![[0u32; LANES]; places.len() + 1];
        visit_lanes(&leaves, |_, leaf, lane| next[leaf][lane] += 1);
        let mut by_place: Vec<(usize, usize)> =
            places.iter().map(|place| *place as usize).chain([nodes]).zip(0..).collect();
        by_place.sort_unstable();
        let (mut end, mut ranges) = (0, vec![0..0; nodes + 1]);
        for own in by_place.chunk_by(|a, b| a.0 == b.0) {
            let start = end;
            for (_, leaf) in own {
                next[*leaf].iter_mut().for_each(|count| (*count, end) = (end, end + *count));
            }
            ranges[own[0].0] = start as usize..end as usize;
        }
        let mut order = vec![0u16; leaves.len()];
        visit_lanes(&leaves, |row, leaf, lane| {
            let at = &mut next[leaf][lane];
            order[*at as usize] = row as u16;
            *at += 1;
        });
        order.truncate(ranges.pop().map_or(0, |left_out| left_out.start));
        let words = order.iter().map(|row| words[usize::from(*row)]).collect();
        Self { rows: order, words, nodes: ranges }
    }

    /// Returns the rows of each node, and their words.
    fn list_nodes(&self) -> impl Iterator<Item = (&[u16], &[[i64; W]])> {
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

    /// As [`Self::count`], for columns of bytes.
    pub(super) fn count_bytes(
        &self,
        columns: &[ByteColumn<'_>],
        (sums, cells): (&mut [[i64; W]], usize),
    ) {
        let sums = (Cell::from_mut(sums).as_slice_of_cells(), cells);
        for group in columns.chunks(4) {
            match group {
                [a, b, c, d] => self.count_group([a, b, c, d], sums),
                [a, b, c] => self.count_group([a, b, c], sums),
                [a, b] => self.count_group([a, b], sums),
                _ => self.count_group([&group[0]], sums),
            }
        }
    }

    /// The columns of a group share the loading of a row.
    #[inline(never)]
    fn count_group<const N: usize>(
        &self,
        group: [&ByteColumn<'_>; N],
        (sums, cells): (&[Cell<[i64; W]>], usize),
    ) {
        // With equal lengths, one bounds check serves all columns.
        let len = group[0].0.len();
        let columns: [&[u8]; N] = core::array::from_fn(|at| &group[at].0[..len]);
        for (node, (rows, words)) in self.list_nodes().enumerate() {
            let sums: [&[_]; N] =
                core::array::from_fn(|at| &sums[node * cells + group[at].1.start..][..SPARE_CELLS]);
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

/// Visits each row with its leaf and its lane.
#[inline(always)]
fn visit_lanes<L: Copy + Into<usize>>(leaves: &[L], mut visit: impl FnMut(usize, usize, usize)) {
    let len = leaves.len() / LANES;
    let [a, b, c, d]: [&[L]; LANES] = core::array::from_fn(|lane| &leaves[lane * len..][..len]);
    for first in 0..len {
        visit(first, a[first].into(), 0);
        visit(len + first, b[first].into(), 1);
        visit(2 * len + first, c[first].into(), 2);
        visit(3 * len + first, d[first].into(), 3);
    }
    (LANES * len..leaves.len()).for_each(|row| visit(row, leaves[row].into(), LANES - 1));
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
