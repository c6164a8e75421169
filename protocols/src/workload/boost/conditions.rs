//! Implements the conditions of private rules, and how a rule is stored as an ordinary tree.
//!
//! The `hessian` of a node counts the conditions that its rows meet. An interval takes two splits,
//! and only the second one raises that count.

use super::candidates::{Candidate, Side};
use super::{BoostNode, BoostSplit, BoostTree};

/// Most conditions of a rule. A round then has at most 40 places, for which the proof has room.
pub const MOST_CONDITIONS: usize = 6;

/// A set of rows that a rule can require.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Condition {
    pub side: Side,
    /// For an interval, the first bin above it. The `side` then lies to the right, without missing values.
    pub end: Option<u32>,
}

impl From<Side> for Condition {
    fn from(side: Side) -> Self {
        Self { side, end: None }
    }
}

/// Returns the number of its rule's conditions that the rows of a node meet.
#[must_use]
pub fn count_met(node: &BoostNode) -> usize {
    usize::try_from(node.hessian).unwrap_or(0).min(MOST_CONDITIONS)
}

impl Condition {
    /// Returns the bins from `start` to below `end` of a numeric column, without missing values.
    /// Returns `None` if these are none or all of its `bins`.
    pub(super) fn between(column: u32, start: u32, end: u32, bins: u32) -> Option<Self> {
        let make_side = |value: u32, is_right: bool| {
            let split = Candidate { column, value, missing_left: is_right, is_level: false };
            Side { split, is_right }
        };
        if start >= end.min(bins) {
            return None;
        }
        match (start > 0, end < bins) {
            (true, true) => Some(Self { side: make_side(start, true), end: Some(end) }),
            (true, false) => Some(make_side(start, true).into()),
            (false, true) => Some(make_side(end, false).into()),
            (false, false) => None,
        }
    }

    /// Splits the leaf `node`, and returns the new leaf whose rows meet this condition.
    pub(super) fn append_to(&self, tree: &mut BoostTree, node: u32) -> Option<u32> {
        let Candidate { column, value, missing_left, .. } = self.side.split;
        let first = u32::try_from(tree.nodes.len()).ok()?;
        let parent = tree.nodes.get_mut(node as usize)?;
        parent.split = Some(BoostSplit { column, value, missing_left, first });
        let child = BoostNode { hessian: parent.hessian, ..BoostNode::default() };
        tree.nodes.extend([child; 2]);
        let winner = first + u32::from(self.side.is_right);
        if let Some(end) = self.end {
            let split = Candidate { value: end, missing_left: false, ..self.side.split };
            return Self::from(Side { split, is_right: false }).append_to(tree, winner);
        }
        tree.nodes.get_mut(winner as usize)?.hessian += 1;
        Some(winner)
    }

    /// Returns the condition that begins at a `node`, and the node whose rows meet it.
    fn read(tree: &BoostTree, node: u32, are_levels: &[bool]) -> Option<(Self, u32)> {
        let parent = tree.nodes.get(node as usize)?;
        let BoostSplit { column, value, missing_left, first } = parent.split?;
        let [left, right] = tree.nodes.get(first as usize..)?.first_chunk()?;
        let is_level = *are_levels.get(column as usize)?;
        let split = Candidate { column, value, missing_left, is_level };
        if left.hessian != right.hessian {
            let is_right = right.hessian > parent.hessian;
            return Some((Side { split, is_right }.into(), first + u32::from(is_right)));
        }
        let upper = right.split?;
        let is_interval = !is_level && missing_left && value < upper.value;
        let interval = Self { side: Side { split, is_right: true }, end: Some(upper.value) };
        is_interval.then_some((interval, upper.first))
    }
}

/// Returns the conditions of a rule. `are_levels` says of each column whether it is a category.
pub(super) fn list_conditions(tree: &BoostTree, are_levels: &[bool]) -> Vec<Condition> {
    let mut conditions = Vec::new();
    let mut node = 0;
    while conditions.len() < MOST_CONDITIONS
        && let Some((condition, winner)) = Condition::read(tree, node, are_levels)
    {
        conditions.push(condition);
        node = winner;
    }
    conditions
}

/// Returns whether a tree is a rule of at most `depth` conditions, whatever its values are.
pub(super) fn is_rule(tree: &BoostTree, are_levels: &[bool], depth: u32) -> bool {
    let conditions = list_conditions(tree, are_levels);
    let mut rebuilt = BoostTree { nodes: vec![BoostNode::default()] };
    conditions.iter().try_fold(0, |node, condition| condition.append_to(&mut rebuilt, node));
    let shapes = tree.nodes.iter().map(|node| BoostNode { leaf: 0, ..*node });
    conditions.len() <= depth as usize && shapes.eq(rebuilt.nodes)
}
