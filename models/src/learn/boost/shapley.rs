//! How much each feature moved a score: exact Shapley values, as XGBoost's `pred_contribs`.
//!
//! Lundberg, Erion and Lee (2018), "Consistent Individualized Feature Attribution for Tree Ensembles", Algorithm 2. What a
//! feature is not known of goes both ways, by the second derivatives behind each child, or in sealed trees by its
//! [cover](super::covers).

use quorate_protocols::model::{Boost, BoostTree};
use quorate_protocols::workload::BoostSpec;

use super::super::LearnError;
use super::super::data::Dataset;
use super::covers::{OwnCovers, add_covers};
use super::{BinnedRows, SCORE_UNIT, unweighted};

/// A feature on the way to a node.
#[derive(Clone, Copy)]
struct PathFeature {
    feature: usize,
    /// Share of the rows that go this way if the feature is not known.
    zero: f64,
    /// 1 if the row goes this way, else 0.
    one: f64,
    /// Weight of the sets of so many known features.
    weight: f64,
}

/// The features on the way from the root, each once.
#[derive(Clone, Default)]
struct Path(Vec<PathFeature>);

impl Path {
    fn extend(&mut self, feature: usize, zero: f64, one: f64) {
        let depth = self.0.len();
        let weight = if depth == 0 { 1.0 } else { 0.0 };
        self.0.push(PathFeature { feature, zero, one, weight });
        let all = (depth + 1) as f64;
        for place in (0..depth).rev() {
            let before = self.0[place].weight;
            self.0[place + 1].weight += one * before * (place + 1) as f64 / all;
            self.0[place].weight = zero * before * (depth - place) as f64 / all;
        }
    }

    /// The weights without the feature at `index`, from the last on.
    fn without(&self, index: usize) -> impl Iterator<Item = f64> + '_ {
        let PathFeature { zero, one, .. } = self.0[index];
        let depth = self.0.len() - 1;
        let (all, mut next) = ((depth + 1) as f64, self.0[depth].weight);
        (0..depth).rev().map(move |place| {
            let (weight, rest) = (self.0[place].weight, (depth - place) as f64);
            if one == 0.0 {
                return weight * all / (zero * rest);
            }
            let own = next * all / ((place + 1) as f64 * one);
            next = weight - own * zero * rest / all;
            own
        })
    }

    fn remove(&mut self, index: usize) {
        let weights: Vec<f64> = self.without(index).collect();
        self.0.remove(index);
        self.0.iter_mut().rev().zip(weights).for_each(|(step, weight)| step.weight = weight);
    }
}

/// A tree, and a row in it.
struct Walk<'a> {
    tree: &'a BoostTree,
    row: &'a [u16],
    bins: &'a [Option<u32>],
    /// The first feature of each column.
    firsts: &'a [usize],
    /// What each feature moved so far.
    moved: &'a mut [f64],
}

impl Walk<'_> {
    fn cover(&self, node: u32) -> f64 {
        self.tree.nodes.get(node as usize).map_or(0.0, |node| node.hessian as f64)
    }

    fn visit(&mut self, node: u32, mut path: Path, (feature, zero, one): (usize, f64, f64)) {
        path.extend(feature, zero, one);
        let Some(found) = self.tree.nodes.get(node as usize) else { return };
        let Some(split) = found.split else {
            for (index, step) in path.0.iter().enumerate().skip(1) {
                let sets: f64 = path.without(index).sum();
                self.moved[step.feature] +=
                    sets * (step.one - step.zero) * found.leaf as f64 * SCORE_UNIT;
            }
            return;
        };
        let column = split.column as usize;
        let is_number = self.bins[column].is_some();
        let feature = self.firsts[column] + if is_number { 0 } else { split.value as usize };
        let hot = split.child(u32::from(self.row[column]), self.bins[column]);
        let cold = if hot == split.first { split.first + 1 } else { split.first };
        // A feature that was split before counts once, with both shares.
        let known = path.0.iter().skip(1).position(|step| step.feature == feature);
        let (mut zero, mut one) = (1.0, 1.0);
        if let Some(index) = known {
            (zero, one) = (path.0[index + 1].zero, path.0[index + 1].one);
            path.remove(index + 1);
        }
        let all = self.cover(node).max(1.0);
        let share = |child: f64| zero * child.max(0.5) / all;
        let shares = (share(self.cover(hot)), share(self.cover(cold)));
        self.visit(hot, path.clone(), (feature, shares.0, one));
        self.visit(cold, path, (feature, shares.1, 0.0));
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
    let binned = BinnedRows::new(spec, boost, data)?;
    let mut count = 0;
    let firsts: Vec<usize> = spec
        .features()
        .map(|levels| {
            let first = count;
            count += usize::try_from(levels.unwrap_or(1)).unwrap_or(1);
            first
        })
        .collect();
    let (trees, outputs) = (add_covers(spec, boost, own), spec.outputs());
    let start = unweighted(spec, &vec![boost.base; outputs]);
    let begins = (0..outputs).map(|output| {
        let trees = trees.iter().skip(output).step_by(outputs);
        start[output] as f64 * SCORE_UNIT + trees.map(|tree| mean(tree, 0)).sum::<f64>()
    });
    let (begins, unit) = (begins.collect::<Vec<_>>(), spec.score_unit());
    let of_row = |row: &[u16]| {
        let of_output = |(output, begin): (usize, &f64)| {
            let mut moved = vec![0.0; count + 1];
            for tree in trees.iter().skip(output).step_by(outputs) {
                let (bins, firsts) = (&binned.bins, &firsts);
                let mut walk = Walk { tree, row, bins, firsts, moved: &mut moved };
                walk.visit(0, Path::default(), (count, 1.0, 1.0));
            }
            moved[count] = *begin;
            moved.iter_mut().for_each(|value| *value *= unit);
            if let Some(target) = spec.real {
                moved[count] += target.offset;
            }
            moved
        };
        begins.iter().enumerate().map(of_output).collect()
    };
    Ok(binned.rows().map(of_row).collect())
}
