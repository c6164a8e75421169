//! Implements the counting of all rows of a block in their own order. With few nodes, the cells of all of them fit the first
//! cache of a processor, and sorting would cost more than it saves.

use core::ops::Range;
use std::borrow::Cow;

use quorate_kernels::histogram::add;
use quorate_kernels::unsorted::{TABLE_WORDS, add_group, locate_cells};

/// The fewest and the most columns that share the loading of a row.
const GROUPS: [usize; 2] = [3, 5];
/// Words that stay in the first cache of a processor.
const CACHED_WORDS: usize = 4096;

/// The histograms of one request while its blocks are counted. The cells of a group of columns in all nodes lie together.
#[derive(Default)]
pub(super) struct NodeTable {
    words: Vec<i64>,
    nodes: usize,
    /// The columns of a group.
    group: usize,
    /// Where the cells of each column lie in a histogram.
    columns: Vec<Range<usize>>,
}

/// The first word of each row's cell, for each column of a group.
pub(super) type CellPositions = [Vec<u16>; GROUPS[1]];

impl NodeTable {
    /// Returns whether the table has room for so many nodes, with cells of `W` words.
    pub(super) const fn holds<const W: usize>(nodes: usize) -> bool {
        GROUPS[0] * nodes * 256 * W <= 1 << 16
    }

    /// Adds each row's words to its node, given the place of that node among so many `nodes`. Rows with the place `nodes` are left
    /// out. All calls must have the same nodes and cells.
    pub(super) fn count<'a, const W: usize>(
        &mut self,
        (places, nodes): (&[u8], usize),
        (mut cells, columns): (impl Iterator<Item = Cow<'a, [u8]>>, Vec<Range<usize>>),
        words: &[[i64; W]],
        positions: &mut CellPositions,
    ) {
        if self.words.is_empty() {
            let cells: usize = columns.iter().map(Range::len).sum();
            let widest = columns.iter().map(Range::len).max().unwrap_or(0);
            let group = (CACHED_WORDS / (nodes * widest * W).max(1)).clamp(GROUPS[0], GROUPS[1]);
            let words = vec![0; (nodes + 1) * cells * W + TABLE_WORDS];
            *self = Self { words, nodes, group, columns };
        }
        let mut start = 0;
        for group in self.columns.chunks(self.group) {
            let (width, mut first) = (group.iter().map(Range::len).sum::<usize>(), 0);
            for ((positions, own), column) in positions.iter_mut().zip(group).zip(&mut cells) {
                positions.resize(words.len(), 0);
                let layout = [width, first, W].map(|own| u16::try_from(own).unwrap_or(0));
                locate_cells(positions, (places, &column), layout);
                first += own.len();
            }
            let Some(table) = self.words[start..].first_chunk_mut() else { return };
            add_group(&positions[..group.len()], words.as_flattened(), W, table);
            start += (nodes + 1) * width * W;
        }
    }

    /// Adds what was counted to `sums`, which has a histogram of so many `cells` for each node, and a spare one.
    pub(super) fn add_to<const W: usize>(&self, sums: &mut [[i64; W]], cells: usize) {
        let mut counted = self.words.as_chunks().0.iter();
        for group in self.columns.chunks(self.group.max(1)) {
            for histogram in sums.chunks_mut(cells).take(self.nodes + 1) {
                for own in group {
                    let pairs = histogram[own.clone()].iter_mut().zip(&mut counted);
                    pairs.for_each(|(sum, own)| *sum = add(*sum, *own));
                }
            }
        }
    }
}
