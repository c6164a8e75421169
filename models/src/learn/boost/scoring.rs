//! Implements the scores of many rows. Blocks of rows descend a tree together and without branches, because a processor cannot
//! predict the way of a single row.

use quorate_protocols::model::BoostTree;

use super::BinnedRows;

/// Rows that descend together.
const BLOCK_ROWS: usize = 64;

/// A node as a step to the next one. A leaf leads to itself.
#[derive(Clone, Copy)]
struct ScoringStep {
    column: u32,
    /// The first value that goes right, and the number of values that do.
    right_values: (u32, u32),
    left: u32,
}

fn list_steps(rows: &BinnedRows, tree: &BoostTree) -> Vec<ScoringStep> {
    let steps = (0..).zip(&tree.nodes).map(|(node, own)| match own.split {
        Some(split) => ScoringStep {
            column: split.column,
            right_values: rows.right_values(&split),
            left: split.first,
        },
        None => ScoringStep { column: 0, right_values: (0, 0), left: node },
    });
    steps.collect()
}

/// Adds the values of `trees` to `scores`, which has `outputs` scores for each row. The trees of all outputs follow one another.
pub(super) fn add_trees(
    rows: &BinnedRows,
    trees: &[BoostTree],
    scores: &mut [i64],
    outputs: usize,
) {
    let steps: Vec<_> = trees.iter().map(|tree| list_steps(rows, tree)).collect();
    let columns = rows.columns.max(1);
    let blocks = rows.values.chunks(BLOCK_ROWS * columns);
    for (block, scores) in blocks.zip(scores.chunks_mut(BLOCK_ROWS * outputs)) {
        for (number, (tree, steps)) in trees.iter().zip(&steps).enumerate() {
            let leaves = find_leaves(steps, block, columns);
            for (score, leaf) in
                scores.iter_mut().skip(number % outputs).step_by(outputs).zip(leaves)
            {
                *score += tree.nodes.get(leaf as usize).map_or(0, |leaf| leaf.leaf);
            }
        }
    }
}

/// Returns the leaf of each row of a block.
fn find_leaves(steps: &[ScoringStep], block: &[u16], columns: usize) -> [u32; BLOCK_ROWS] {
    let (mut nodes, mut has_moved) = ([0; BLOCK_ROWS], true);
    while core::mem::take(&mut has_moved) {
        for (node, row) in nodes.iter_mut().zip(block.chunks_exact(columns)) {
            let Some(step) = steps.get(*node as usize) else { continue };
            let value = row.get(step.column as usize).map_or(0, |value| u32::from(*value));
            let (first, count) = step.right_values;
            let next = step.left + u32::from(value.wrapping_sub(first) < count);
            has_moved |= next != *node;
            *node = next;
        }
    }
    nodes
}
