//! Implements the descent of a block of rows through a tree. Each split is one pass of vector instructions over a column, which
//! takes less time than remembering the node of every row.

use core::hint::select_unpredictable;

use crate::column::BinnedColumn;

/// A split in terms of cells.
#[derive(Clone, Copy)]
pub struct CellSplit {
    pub column: usize,
    /// The first cell that goes right, and the number of cells that do.
    pub first: u16,
    pub count: u16,
    pub left: u16,
}

impl CellSplit {
    fn find_child(&self, cell: u16) -> u16 {
        self.left + u16::from(cell.wrapping_sub(self.first) < self.count)
    }
}

/// Returns the leaf of each row, given the split of each node.
pub fn find_leaves(
    splits: &[Option<CellSplit>],
    columns: &[BinnedColumn],
    rows: usize,
) -> BinnedColumn {
    let mut upper = vec![0u8; rows];
    move_rows(splits, columns, &mut upper);
    if BinnedColumn::is_narrow(splits.len()) {
        return BinnedColumn::Narrow(upper);
    }
    let mut leaves: Vec<u16> = upper.into_iter().map(u16::from).collect();
    move_below(splits, columns, &mut leaves);
    BinnedColumn::Wide(leaves)
}

/// Moves the rows through the splits that [`move_rows`] leaves out.
///
/// # Security
/// Every row takes as many steps as the deepest leaf needs, or the time would show how many rows lie in deep nodes.
fn move_below(splits: &[Option<CellSplit>], columns: &[BinnedColumn], nodes: &mut [u16]) {
    let mut heights = vec![0; splits.len()];
    for (node, split) in splits.iter().enumerate().rev() {
        if let Some(split) = split.filter(|split| split.left >= u16::from(u8::MAX)) {
            let children = heights.iter().skip(split.left.into()).take(2);
            heights[node] = 1 + children.max().unwrap_or(&0);
        }
    }
    // A leaf is its own child.
    let stay = |left| CellSplit { column: 0, first: 0, count: 0, left };
    let splits: Vec<_> =
        (0..=u16::MAX).zip(splits).map(|(node, split)| split.unwrap_or(stay(node))).collect();
    for _ in 0..heights.into_iter().max().unwrap_or(0) {
        for (row, node) in nodes.iter_mut().enumerate() {
            let split = splits[usize::from(*node)];
            *node = split.find_child(columns[split.column].get(row));
        }
    }
}

/// Moves the rows through all splits whose children have a number of one byte. Children follow their parent.
#[pulp::with_simd(move_rows = pulp::Arch::new())]
#[inline(always)]
#[allow(clippy::cast_possible_truncation, reason = "children and narrow cells fit a byte")]
fn move_with_simd<'a, S: pulp::Simd>(
    simd: S,
    splits: &'a [Option<CellSplit>],
    columns: &'a [BinnedColumn],
    nodes: &'a mut [u8],
) {
    for (parent, split) in (0..u8::MAX).zip(splits) {
        let Some(split) = split.filter(|split| split.left < u16::from(u8::MAX)) else { continue };
        let step = |node: &mut u8, cell: u16| {
            *node = select_unpredictable(*node == parent, split.find_child(cell) as u8, *node);
        };
        let cells = match &columns[split.column] {
            BinnedColumn::Narrow(cells) => cells,
            BinnedColumn::Wide(cells) => {
                nodes.iter_mut().zip(cells).for_each(|(node, cell)| step(node, *cell));
                continue;
            }
        };
        let (one, own) = (simd.splat_u8s(1), simd.splat_u8s(parent));
        let (first, count) = (simd.splat_u8s(split.first as u8), simd.splat_u8s(split.count as u8));
        let to_left = simd.splat_u8s((split.left as u8).wrapping_sub(parent));
        let ((nodes, last_nodes), (cells, last_cells)) =
            (S::as_mut_simd_u8s(nodes), S::as_simd_u8s(cells));
        for (node, cell) in nodes.iter_mut().zip(cells) {
            let place = simd.sub_u8s(*cell, first);
            let is_right = simd.min_u8s(simd.sub_u8s(simd.max_u8s(count, place), place), one);
            let mask = simd.sub_u8s(simd.min_u8s(simd.xor_u8s(*node, own), one), one);
            *node = simd.add_u8s(*node, simd.and_u8s(mask, simd.add_u8s(to_left, is_right)));
        }
        last_nodes.iter_mut().zip(last_cells).for_each(|(node, cell)| step(node, (*cell).into()));
    }
}
