//! Implements a party's view of a growing tree: the slopes of each row, and the node that it has reached.

use std::sync::Arc;

use quorate_protocols::model::BoostTree;
use quorate_protocols::payload::pair;

use super::histogram::{TrainingRows, add};
use super::slopes::RowSlopes;

/// Rows in the order of their nodes, so that the rows of one node lie together.
struct NodeRowOrder {
    rows: Vec<u32>,
    /// Each node and where its rows end. They begin where those of the node before end.
    nodes: Vec<(u32, usize)>,
}

impl NodeRowOrder {
    fn at_root(mut rows: Vec<u32>) -> Self {
        rows.shrink_to_fit();
        Self { nodes: vec![(0, rows.len())], rows }
    }

    /// Moves all rows down by one level. The rows of a node keep their order.
    fn descend(&mut self, tree: &BoostTree, table: &TrainingRows, spare: &mut Vec<u32>) {
        let mut start = 0;
        for (node, end) in core::mem::take(&mut self.nodes) {
            match tree.nodes.get(node as usize).and_then(|node| node.split) {
                Some(split) => {
                    let column = table.column(split.column as usize);
                    let left = partition(
                        &mut self.rows[start..end],
                        column,
                        table.right_values(&split),
                        spare,
                    );
                    self.nodes.extend([(split.first, start + left), (split.first + 1, end)]);
                }
                None => self.nodes.push((node, end)),
            }
            start = end;
        }
    }

    /// Each node with its rows.
    fn nodes(&self) -> impl Iterator<Item = (u32, &[u32])> {
        let starts = core::iter::once(0).chain(self.nodes.iter().map(|(_, end)| *end));
        let nodes = self.nodes.iter().zip(starts);
        nodes.map(|((node, end), start)| (*node, self.rows.get(start..*end).unwrap_or_default()))
    }
}

/// Puts the rows that go left before the others, and returns their number.
fn partition(
    rows: &mut [u32],
    column: &[u16],
    (first, count): (u32, u32),
    spare: &mut Vec<u32>,
) -> usize {
    spare.resize(rows.len().max(spare.len()), 0);
    let (spare, mut right) = (&mut spare[..rows.len()], 0);
    for at in 0..rows.len() {
        let row = rows[at];
        // Both places are written and one is kept, because a processor cannot predict which way a row goes.
        rows[at - right] = row;
        spare[right] = row;
        right += usize::from(u32::from(column[row as usize]).wrapping_sub(first) < count);
    }
    let left = rows.len() - right;
    rows[left..].copy_from_slice(&spare[..right]);
    left
}

/// The slopes of the training rows for one tree, and the nodes that the rows have reached.
pub(super) struct GrowingTree {
    /// The trees of a bundle share them.
    slopes: Arc<[RowSlopes]>,
    /// Rows that enter the histograms.
    counted: NodeRowOrder,
    /// Rows whose slopes are 0, as most rows of a common class are after rounding.
    skipped: NodeRowOrder,
    /// Number of levels that the rows have descended.
    level: u32,
}

impl GrowingTree {
    pub(super) fn new(slopes: Arc<[RowSlopes]>, counted: Vec<u32>, skipped: Vec<u32>) -> Self {
        let (counted, skipped) = (NodeRowOrder::at_root(counted), NodeRowOrder::at_root(skipped));
        Self { slopes, counted, skipped, level: 0 }
    }

    /// Moves the rows down until they have passed `level` splits or reached a leaf.
    pub(super) fn descend_to(
        &mut self,
        level: u32,
        tree: &BoostTree,
        table: &TrainingRows,
        spare: &mut Vec<u32>,
    ) {
        while self.level < level {
            self.counted.descend(tree, table, spare);
            self.skipped.descend(tree, table, spare);
            self.level += 1;
        }
    }

    /// Adds the value of each row's node to the row's score, which is at `row * outputs`.
    pub(super) fn add_scores(&self, tree: &BoostTree, scores: &mut [i64], outputs: usize) {
        for (node, rows) in self.counted.nodes().chain(self.skipped.nodes()) {
            let leaf = tree.nodes.get(node as usize).map_or(0, |node| node.leaf);
            rows.iter().for_each(|row| scores[*row as usize * outputs] += leaf);
        }
    }

    /// Returns the counted rows of each node, indexed by node.
    pub(super) fn rows_by_node(&self, tree: &BoostTree) -> Vec<&[u32]> {
        let mut found = vec![&[][..]; tree.nodes.len()];
        self.counted.nodes().for_each(|(node, rows)| found[node as usize] = rows);
        found
    }

    /// Returns the words of a row's slopes.
    #[inline]
    pub(super) fn words<const W: usize>(&self, row: u32) -> [i64; W] {
        let slopes = self.slopes[row as usize].map(i64::from);
        core::array::from_fn(|word| if W == 1 { pair(slopes) } else { slopes[word] })
    }

    /// Returns the sum of the slopes of some rows.
    pub(super) fn sum<const W: usize>(&self, rows: &[u32]) -> [i64; W] {
        let mut sum = [0; W];
        rows.iter().for_each(|row| add(&mut sum, self.words(*row)));
        sum
    }
}
