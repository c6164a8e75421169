//! Expresses the splits of a tree in cells, so that a block of rows can descend through it.

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::descent::{CellSplit, find_leaves};
use quorate_protocols::model::{BoostSplit, BoostTree};
use quorate_protocols::workload::ColumnCells;

fn convert_split(split: &BoostSplit, cells: &ColumnCells) -> Option<CellSplit> {
    let (value, last) = (split.value as usize, cells.width - 1);
    let end = match cells.bins {
        Some(_) => last + usize::from(!split.missing_left),
        None if value > last => last,
        None => value + 1,
    };
    let first = value.min(last);
    let [first, count, left] = [first, end - first, split.first as usize].map(u16::try_from);
    Some(CellSplit {
        column: cells.column,
        first: first.ok()?,
        count: count.ok()?,
        left: left.ok()?,
    })
}

/// The split of each node of a tree.
pub(super) struct Descent(Vec<Option<CellSplit>>);

impl Descent {
    /// `columns` are the cells of all columns.
    pub(super) fn new(tree: &BoostTree, columns: &[ColumnCells]) -> Self {
        // A model file can name any column and any children.
        let convert = |split: BoostSplit| {
            tree.nodes.get(split.first as usize + 1)?;
            convert_split(&split, columns.get(split.column as usize)?)
        };
        Self(tree.nodes.iter().map(|node| node.split.and_then(convert)).collect())
    }

    /// Returns the leaf of each row.
    pub(super) fn find_leaves(&self, columns: &[BinnedColumn], rows: usize) -> BinnedColumn {
        find_leaves(&self.0, columns, rows)
    }
}

/// Returns for each node its ancestor at `level`, or the node itself if it is not below that level.
pub(super) fn cut_at(tree: &BoostTree, level: u32) -> Vec<usize> {
    let mut found: Vec<(usize, u32)> = (0..tree.nodes.len()).map(|node| (node, 0)).collect();
    for (node, split) in
        tree.nodes.iter().enumerate().filter_map(|(at, own)| Some((at, own.split?)))
    {
        let (ancestor, depth) = found[node];
        for child in found.iter_mut().skip(split.first as usize).take(2) {
            *child = (if depth < level { child.0 } else { ancestor }, depth + 1);
        }
    }
    found.into_iter().map(|(ancestor, _)| ancestor).collect()
}
