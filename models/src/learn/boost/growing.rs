//! Implements a party's view of a growing tree: the node of each row, and the histogram of a node.

use quorate_protocols::model::{BoostSplit, BoostTree};
use quorate_protocols::payload::pair;
use quorate_protocols::workload::{BoostSpec, ColumnCells, HistogramLayout};

use super::BinnedRows;
use super::slopes::RowSlopes;

/// Rows whose values are fetched together.
const AT_A_TIME: usize = 64;
/// Cells that are counted together. They fit the first cache of a processor, so wide tables are counted group by group.
const GROUP_CELLS: usize = 3072;
/// As many cells as a `u16` can name, so that counting needs no bounds check.
const SCRATCH_CELLS: usize = 1 << 16;

/// A party's rows in their bins, stored twice: histograms read whole rows, and splits read one column.
#[derive(Default)]
pub(super) struct TrainingRows {
    pub(super) binned: BinnedRows,
    by_column: Vec<u16>,
    rows: usize,
}

impl TrainingRows {
    pub(super) fn new(binned: BinnedRows) -> Self {
        let rows = binned.rows().count();
        let mut by_column = vec![0; binned.values.len()];
        for (row, values) in binned.rows().enumerate() {
            let places = by_column[row..].iter_mut().step_by(rows);
            places.zip(values).for_each(|(place, value)| *place = *value);
        }
        Self { binned, by_column, rows }
    }

    fn column(&self, column: usize) -> &[u16] {
        &self.by_column[column * self.rows..][..self.rows]
    }

    /// Returns the first value that goes right, and the number of values that do.
    fn right_values(&self, split: &BoostSplit) -> (u32, u32) {
        let count = match self.binned.bins[split.column as usize] {
            Some(bins) => (bins + u32::from(!split.missing_left)).saturating_sub(split.value),
            None => 1,
        };
        (split.value, count)
    }
}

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
    slopes: Vec<RowSlopes>,
    /// Rows that enter the histograms.
    counted: NodeRowOrder,
    /// Rows whose slopes are 0, as most rows of a common class are after rounding.
    skipped: NodeRowOrder,
    /// Number of levels that the rows have descended.
    level: u32,
}

impl GrowingTree {
    pub(super) fn new(slopes: Vec<RowSlopes>, counted: Vec<u32>, skipped: Vec<u32>) -> Self {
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
    fn words<const W: usize>(&self, row: u32) -> [i64; W] {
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

#[inline(always)]
fn add<const W: usize>(sum: &mut [i64; W], words: [i64; W]) {
    sum.iter_mut().zip(words).for_each(|(sum, word)| *sum = sum.wrapping_add(word));
}

/// Columns that are counted together.
struct ColumnGroup {
    columns: Vec<ColumnCells>,
    /// Position of each column's first cell in the scratch histogram, which has a cell for every value of the column.
    starts: Vec<u16>,
    /// Position of each column in a row.
    places: Vec<usize>,
    cells: usize,
}

/// Counts the histograms of one tree.
pub(super) struct HistogramCounter {
    groups: Vec<ColumnGroup>,
    /// The value of a missing number.
    missing: usize,
    /// Number of cells of a histogram.
    pub(super) cells: usize,
}

impl HistogramCounter {
    pub(super) fn new(spec: &BoostSpec, layout: &HistogramLayout) -> Self {
        let (mut groups, missing) = (Vec::<ColumnGroup>::new(), spec.bins as usize);
        for column in &layout.columns {
            let width = if column.bins.is_some() { missing + 1 } else { column.width };
            if groups.last().is_none_or(|group| group.cells + width > GROUP_CELLS) {
                groups.push(ColumnGroup {
                    columns: Vec::new(),
                    starts: Vec::new(),
                    places: Vec::new(),
                    cells: 0,
                });
            }
            if let Some(group) = groups.last_mut() {
                group.columns.push(*column);
                group.starts.push(u16::try_from(group.cells).unwrap_or(u16::MAX));
                group.places.push(column.column);
                group.cells = (group.cells + width).min(SCRATCH_CELLS);
            }
        }
        Self { groups, missing, cells: layout.cells }
    }

    /// Writes the histogram of some rows to `histogram`. `scratch` holds only zeros before and after the call.
    pub(super) fn count<const W: usize>(
        &self,
        (tree, table): (&GrowingTree, &TrainingRows),
        rows: &[u32],
        scratch: &mut Vec<i64>,
        histogram: &mut [[i64; W]],
    ) {
        if scratch.len() != W * SCRATCH_CELLS {
            *scratch = vec![0; W * SCRATCH_CELLS];
        }
        let Some(scratch) = scratch.as_chunks_mut::<W>().0.first_chunk_mut() else { return };
        for group in &self.groups {
            group.count(tree, &table.binned, rows, scratch);
            for (column, start) in group.columns.iter().zip(&group.starts) {
                let (from, to) = (
                    &scratch[usize::from(*start)..],
                    &mut histogram[column.start..][..column.width],
                );
                let values = column.bins.unwrap_or(column.width).min(from.len());
                to[..values].copy_from_slice(&from[..values]);
                if column.bins.is_some() {
                    to[column.width - 1] = from[self.missing];
                }
            }
            scratch[..group.cells].fill([0; W]);
        }
    }
}

impl ColumnGroup {
    fn count<const W: usize>(
        &self,
        tree: &GrowingTree,
        binned: &BinnedRows,
        rows: &[u32],
        sums: &mut [[i64; W]; SCRATCH_CELLS],
    ) {
        let (Some(&first), Some(&last)) = (self.places.first(), self.places.last()) else { return };
        let has_gaps = last - first >= self.places.len();
        let mut slopes = [[0; W]; AT_A_TIME];
        for rows in rows.chunks(AT_A_TIME) {
            // The values of many rows arrive from memory in hardly more time than those of one row.
            let mut touched = 0;
            for (row, slopes) in rows.iter().zip(&mut slopes) {
                let values = binned.row(*row);
                touched ^= values[first] ^ values[last];
                *slopes = tree.words(*row);
            }
            core::hint::black_box(touched);
            for (row, slopes) in rows.iter().zip(slopes) {
                let values = binned.row(*row);
                let mut count = |start: &u16, value: u16| {
                    add(&mut sums[usize::from(start.wrapping_add(value))], slopes)
                };
                if has_gaps {
                    self.starts
                        .iter()
                        .zip(&self.places)
                        .for_each(|(start, place)| count(start, values[*place]));
                } else {
                    self.starts
                        .iter()
                        .zip(&values[first..=last])
                        .for_each(|(start, value)| count(start, *value));
                }
            }
        }
    }
}
