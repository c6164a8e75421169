//! How much each feature moved a score: exact Shapley values, as XGBoost's `pred_contribs`.
//!
//! Lundberg, Erion and Lee (2018), "Consistent Individualized Feature Attribution for Tree Ensembles", Algorithm 2. What a
//! feature is not known of goes both ways, by the second derivatives behind each child, or in sealed trees by its
//! [cover](super::covers).
//!
//! A leaf's share of the values depends only on the features at which a row leaves the leaf's path. So all rows with the same
//! such features share one computation, as in Yang (2021), "Fast TreeSHAP", version 2.

use quorate_protocols::model::{Boost, BoostTree};
use quorate_protocols::workload::BoostSpec;

use super::super::LearnError;
use super::covers::{OwnCovers, add_covers};
use super::xgboost::locate_features;
use super::{BinnedRows, SCORE_UNIT, unweighted};
use crate::rows::data::Dataset;

/// Rows that visit a tree together.
const BLOCK_ROWS: usize = 1024;
/// The most features on a path, which is more than the deepest tree has.
const MOST_FEATURES: usize = 16;

/// A value for each feature of a path.
type PathValues = [f64; MOST_FEATURES];

/// A feature on the way to a node.
#[derive(Clone, Copy)]
struct PathFeature {
    feature: usize,
    /// Share of the rows that go this way if the feature is not known.
    share: f64,
}

/// Returns what a `leaf` adds to each feature of its `path`, for a row that leaves the path at the features in the bits `misses`.
fn attribute(path: &[PathFeature], misses: u16, leaf: f64) -> PathValues {
    let (depth, follows) = (path.len(), |at: usize| misses >> at & 1 == 0);
    // The probability of reaching the leaf, summed over the sets of so many known features.
    let mut sets = [0.0; MOST_FEATURES + 1];
    sets[0] = 1.0;
    for (at, own) in path.iter().enumerate() {
        for size in (0..=at).rev() {
            sets[size + 1] += if follows(at) { sets[size] } else { 0.0 };
            sets[size] *= own.share;
        }
    }
    let mut values = [0.0; MOST_FEATURES];
    for (at, own) in path.iter().enumerate() {
        // Takes this feature out of the sets again, and weighs each size by its share of the orders.
        let (mut sum, mut without, mut orders) = (0.0, 0.0, 1.0 / depth as f64);
        for size in (0..depth).rev() {
            without = if follows(at) {
                sets[size + 1] - own.share * without
            } else {
                sets[size] / own.share
            };
            sum += orders * without;
            orders *= (depth - size) as f64 / size.max(1) as f64;
        }
        values[at] = sum * (f64::from(follows(at)) - own.share) * leaf;
    }
    values
}

/// A block of rows on its way through the trees of one output.
struct Walk<'a> {
    rows: &'a [&'a [u16]],
    bins: &'a [Option<u32>],
    /// The first feature of each column.
    firsts: &'a [usize],
    /// What each feature has moved in each row so far.
    moved: Vec<Vec<f64>>,
    /// The features from the root to the present node, each once.
    path: Vec<PathFeature>,
    /// The present leaf's values for each set of misses.
    table: Vec<PathValues>,
}

impl Walk<'_> {
    /// Adds the leaves below a node, given where each row has left the way to it.
    fn visit(&mut self, tree: &BoostTree, node: u32, misses: &[u16]) -> Result<(), LearnError> {
        let Some(found) = tree.nodes.get(node as usize) else { return Ok(()) };
        let Some(split) = found.split else {
            self.add_leaf(found.leaf as f64 * SCORE_UNIT, misses);
            return Ok(());
        };
        let (column, depth) = (split.column as usize, self.path.len());
        let bins = self.bins[column];
        let feature = self.firsts[column] + if bins.is_some() { 0 } else { split.value as usize };
        // A feature that was split before counts once, with both shares.
        let at = self.path.iter().position(|own| own.feature == feature).unwrap_or(depth);
        if at == MOST_FEATURES {
            return Err(LearnError::State);
        } else if at == depth {
            self.path.push(PathFeature { feature, share: 1.0 });
        }
        let cover =
            |node: u32| tree.nodes.get(node as usize).map_or(0.0, |node| node.hessian as f64);
        let (share, mut next) = (self.path[at].share, misses.to_vec());
        for child in [split.first, split.first + 1] {
            self.path[at].share = share * cover(child).max(0.5) / cover(node).max(1.0);
            for ((next, misses), row) in next.iter_mut().zip(misses).zip(self.rows) {
                *next = misses | u16::from(split.child(row[column].into(), bins) != child) << at;
            }
            self.visit(tree, child, &next)?;
        }
        self.path[at].share = share;
        self.path.truncate(depth);
        Ok(())
    }

    fn add_leaf(&mut self, leaf: f64, misses: &[u16]) {
        let Self { path, table, moved, .. } = self;
        let is_tabled = 1 << path.len() <= misses.len();
        table.clear();
        match is_tabled {
            true => table
                .extend((0..=u16::MAX).take(1 << path.len()).map(|own| attribute(path, own, leaf))),
            false => table.extend(misses.iter().map(|own| attribute(path, *own, leaf))),
        }
        for (row, moved) in moved.iter_mut().enumerate() {
            let (values, mut at) = (&table[if is_tabled { misses[row].into() } else { row }], 0);
            while at < path.len() {
                moved[path[at].feature] += values[at];
                at += 1;
            }
        }
    }
}

/// The mean of a node's leaves, by the second derivatives behind them.
fn mean(tree: &BoostTree, node: u32) -> f64 {
    let Some(found) = tree.nodes.get(node as usize) else { return 0.0 };
    let Some(split) = found.split else { return found.leaf as f64 * SCORE_UNIT };
    let cover = |node: u32| tree.nodes.get(node as usize).map_or(0.0, |node| node.hessian as f64);
    let (left, right) = (cover(split.first), cover(split.first + 1));
    let all = (left + right).max(1.0);
    (left * mean(tree, split.first) + right * mean(tree, split.first + 1)) / all
}

/// Of each row and output how much each feature of [`to_xgboost`](super::to_xgboost) moved the score, in log-odds or in
/// units of the target, and last what every score begins with.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn contributions(
    spec: &BoostSpec,
    boost: &Boost,
    data: &Dataset,
) -> Result<Vec<Vec<Vec<f64>>>, LearnError> {
    compute_contributions(spec, boost, None, data)
}

/// As [`contributions`], with a party's own covers if it has any.
pub(super) fn compute_contributions(
    spec: &BoostSpec,
    boost: &Boost,
    own: Option<&OwnCovers>,
    data: &Dataset,
) -> Result<Vec<Vec<Vec<f64>>>, LearnError> {
    // With equal covers, the average row would be a likely case, and an alert's cause would count against it.
    if spec.is_sealed() && own.is_none() {
        return Err(LearnError::Data(OwnCovers::NO_REASONS.to_owned()));
    }
    let binned = BinnedRows::new(spec, boost, data)?;
    let (firsts, count) = locate_features(spec);
    let (trees, outputs) = (add_covers(spec, boost, own), spec.outputs());
    let start = unweighted(spec, &vec![boost.base; outputs]);
    let begins = (0..outputs).map(|output| {
        let trees = trees.iter().skip(output).step_by(outputs);
        start[output] as f64 * SCORE_UNIT + trees.map(|tree| mean(tree, 0)).sum::<f64>()
    });
    let (begins, unit) = (begins.collect::<Vec<_>>(), spec.score_unit());
    let (rows, mut all) = (Vec::from_iter(binned.rows()), vec![Vec::new(); data.rows]);
    for (rows, found) in rows.chunks(BLOCK_ROWS).zip(all.chunks_mut(BLOCK_ROWS)) {
        for (output, begin) in begins.iter().enumerate() {
            let (moved, (path, table)) =
                (vec![vec![0.0; count + 1]; rows.len()], Default::default());
            let mut walk = Walk { rows, bins: &binned.bins, firsts: &firsts, moved, path, table };
            for tree in trees.iter().skip(output).step_by(outputs) {
                walk.visit(tree, 0, &vec![0; rows.len()])?;
            }
            for (found, mut moved) in found.iter_mut().zip(walk.moved) {
                moved[count] = *begin;
                moved.iter_mut().for_each(|value| *value *= unit);
                moved[count] += spec.real.map_or(0.0, |target| target.offset);
                found.push(moved);
            }
        }
    }
    Ok(all)
}
