//! Sorts the rows of a block by node, and adds them to the histograms of these nodes.

use core::cell::Cell;
use core::hint::select_unpredictable;
use core::ops::Range;

use crate::column::BinnedColumn;

/// Cells that must follow the last histogram. Every byte is then an index within the bounds, and needs no check.
pub const SPARE_CELLS: usize = 256;

/// Parts of a block whose rows are sorted in turn, so that a run of rows in one node does not wait for one counter.
const LANES: usize = 4;

/// The cell of each row in one column, and where that column's cells lie in a histogram.
pub type ByteColumn<'a> = (&'a [u8], Range<usize>);

/// Rows sorted by node.
pub struct RowOrder {
    pub rows: Vec<u16>,
    /// The rows of each node.
    nodes: Vec<Range<usize>>,
}

impl RowOrder {
    /// Sorts the rows that both `masks` keep, given their `leaves` and each leaf's place among so many `nodes`. Rows with the place
    /// `nodes` are left out.
    pub fn new(leaves: BinnedColumn, masks: [&[bool]; 2], places: &[u32], nodes: usize) -> Self {
        match leaves {
            BinnedColumn::Narrow(leaves) => Self::sort(leaves, masks, places, nodes),
            BinnedColumn::Wide(leaves) => Self::sort(leaves, masks, places, nodes),
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a block has few rows")]
    fn sort<L: Copy + Default + Into<usize> + TryFrom<usize>>(
        mut leaves: Vec<L>,
        masks: [&[bool]; 2],
        places: &[u32],
        nodes: usize,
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
        Self { rows: order, nodes: ranges }
    }

    /// Returns the rows of each node, and their part of the sorted `words`.
    pub fn list_nodes<'a, T>(
        &'a self,
        words: &'a [T],
    ) -> impl Iterator<Item = (&'a [u16], &'a [T])> {
        self.nodes.iter().map(|node| (&self.rows[node.clone()], &words[node.clone()]))
    }

    /// Adds the sorted `words` of each row to its cell of each column, in histograms of so many `cells`.
    pub fn count_bytes(
        &self,
        words: &[i64],
        width: usize,
        columns: &[ByteColumn<'_>],
        sums: &mut [i64],
        cells: usize,
    ) {
        match width {
            1 => self.count_groups::<1>(words, columns, sums, cells),
            2 => self.count_groups::<2>(words, columns, sums, cells),
            3 => self.count_groups::<3>(words, columns, sums, cells),
            _ => unreachable!("a row has up to three words"),
        }
    }

    fn count_groups<const W: usize>(
        &self,
        words: &[i64],
        columns: &[ByteColumn<'_>],
        sums: &mut [i64],
        cells: usize,
    ) {
        let sums = (Cell::from_mut(sums.as_chunks_mut::<W>().0).as_slice_of_cells(), cells);
        let words = words.as_chunks().0;
        for group in columns.chunks(4) {
            match group {
                [a, b, c, d] => self.count_group([a, b, c, d], words, sums),
                [a, b, c] => self.count_group([a, b, c], words, sums),
                [a, b] => self.count_group([a, b], words, sums),
                _ => self.count_group([&group[0]], words, sums),
            }
        }
    }

    /// The columns of a group share the loading of a row.
    #[inline(never)]
    fn count_group<const W: usize, const N: usize>(
        &self,
        group: [&ByteColumn<'_>; N],
        words: &[[i64; W]],
        (sums, cells): (&[Cell<[i64; W]>], usize),
    ) {
        // With equal lengths, one bounds check serves all columns.
        let len = group[0].0.len();
        let columns: [&[u8]; N] = core::array::from_fn(|at| &group[at].0[..len]);
        for (node, (rows, words)) in self.list_nodes(words).enumerate() {
            let sums: [&[_]; N] =
                core::array::from_fn(|at| &sums[node * cells + group[at].1.start..][..SPARE_CELLS]);
            for (&row, &words) in rows.iter().zip(words) {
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
pub const fn add<const W: usize>(mut sum: [i64; W], words: [i64; W]) -> [i64; W] {
    let mut word = 0;
    while word < W {
        sum[word] = sum[word].wrapping_add(words[word]);
        word += 1;
    }
    sum
}

/// Adds each run of `step` sums to one of the `cells`. The runs take the positions `firsts` in turn.
pub fn add_in_turn(sums: &[[i64; 3]], step: usize, firsts: &[u16], cells: &mut [[i64; 3]]) {
    for (run, first) in sums.chunks(step).zip(firsts.iter().cycle()) {
        let cell = &mut cells[usize::from(*first)];
        *cell = run.iter().copied().fold(*cell, add);
    }
}
