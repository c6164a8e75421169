//! Implements finished trees apart from their training, so that trees of different trainings can form one model.

use quorate_protocols::internal::{Binning, TreeRules};
use quorate_protocols::model::{Boost, BoostTree, ModelState};
use quorate_protocols::workload::{BoostSpec, Buckets, DEFAULT_CODE, NextSpec, Workload};

use super::super::LearnError;
use super::{BinnedRows, SCORE_UNIT, SLOPE_UNIT, leanings, trees};
use crate::learn::plaintext_reference::train_alone_until;
use crate::rows::data::Dataset;

/// Trees, with the [places](Buckets::place) at which the bins of each number begin.
#[derive(Clone)]
pub(crate) struct Ensemble {
    cuts: Vec<Vec<u32>>,
    base: i64,
    trees: Vec<BoostTree>,
}

/// Returns the position of each input among the numbers, or `None` for a category.
fn list_numbers(spec: &BoostSpec) -> Vec<Option<usize>> {
    let mut numbers = 0..;
    spec.features().map(|levels| levels.map_or_else(|| numbers.next(), |_| None)).collect()
}

impl Ensemble {
    /// Returns the trees that score rows.
    pub(crate) fn new(spec: &BoostSpec, boost: &Boost) -> Self {
        let to_place = |cut: &u32| match TreeRules::of(spec).binning {
            Binning::Coarse => Buckets::first_place(*cut as usize),
            _ => *cut,
        };
        // Sealed trees keep a further list, and may end their cuts with one that no number reaches.
        let end = Buckets::first_place(usize::try_from(Buckets::COUNT).unwrap_or(usize::MAX));
        let lists = boost.cuts.iter().take(list_numbers(spec).iter().flatten().count());
        let cuts = lists.map(|cuts| cuts.iter().map(to_place).filter(|cut| *cut < end).collect());
        Self { cuts: cuts.collect(), base: boost.base, trees: boost.chosen(spec).to_vec() }
    }

    /// Returns the bins and the initial score of a training on these rows, without trees.
    pub(crate) fn find_start(spec: &BoostSpec, rows: &Dataset) -> Result<Self, LearnError> {
        let has_bins = |state: &ModelState| Ok(trees(state)?.round == spec.first_round(0));
        let state = train_alone_until(&spec.clone().into(), &DEFAULT_CODE, rows, has_bins)?;
        Ok(Self::new(spec, trees(&state)?))
    }

    /// Returns the initial score.
    pub(crate) const fn read_base(&self) -> i64 {
        self.base
    }

    /// Returns each row's score, for trees with one output.
    pub(crate) fn score(&self, spec: &BoostSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
        let (spec, boost) = self.to_boost(spec);
        Ok(BinnedRows::new(&spec, &boost, data)?.scores(&spec, &boost).concat())
    }

    /// Returns the same function, on the cuts that its splits use and all those of `other`.
    ///
    /// `spec` has the columns of `other`, which begin with the columns of these trees.
    pub(crate) fn align(&self, spec: &BoostSpec, other: &Self) -> Self {
        let (numbers, mut cuts) = (list_numbers(spec), other.cuts.clone());
        for split in self.trees.iter().flat_map(|tree| &tree.nodes).filter_map(|node| node.split) {
            if let Some(Some(number)) = numbers.get(split.column as usize) {
                cuts[*number].extend(self.find_cut(*number, split.value));
            }
        }
        for cuts in &mut cuts {
            cuts.sort_unstable();
            cuts.dedup();
        }
        self.rebin(spec, cuts)
    }

    /// Returns where a bin of a number begins, unless it is the first one or holds no number.
    fn find_cut(&self, number: usize, bin: u32) -> Option<u32> {
        self.cuts.get(number)?.get(bin.checked_sub(1)? as usize).copied()
    }

    /// Returns the same function on other `cuts`, which include those that its splits use.
    fn rebin(&self, spec: &BoostSpec, cuts: Vec<Vec<u32>>) -> Self {
        let (numbers, mut trees) = (list_numbers(spec), self.trees.clone());
        let nodes = trees.iter_mut().flat_map(|tree| &mut tree.nodes);
        for split in nodes.filter_map(|node| node.split.as_mut()).filter(|split| split.value > 0) {
            if let Some(Some(number)) = numbers.get(split.column as usize) {
                let cut = self.find_cut(*number, split.value).unwrap_or(u32::MAX);
                let below = cuts[*number].partition_point(|other| *other < cut);
                split.value = u32::try_from(below + 1).unwrap_or(u32::MAX);
            }
        }
        Self { cuts, base: self.base, trees }
    }

    /// Returns the trees whose score is that of `other` times its `weight`, plus that of these trees times the rest.
    pub(crate) fn mix(&self, spec: &BoostSpec, other: &Self, weight: f64) -> Self {
        let both = self.clone().scale(1.0 - weight).stack(spec, &other.clone().scale(weight));
        let gap = (other.base - self.base) as f64 * SCORE_UNIT;
        both.shift(weight * gap)
    }

    /// Returns these trees followed by those of `other`, whose initial score is dropped.
    pub(crate) fn stack(&self, spec: &BoostSpec, other: &Self) -> Self {
        let mut both = self.align(spec, other);
        both.trees.extend(other.rebin(spec, both.cuts.clone()).trees);
        both
    }

    /// Returns these trees, with their values times a `factor`.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "exports hold values with single precision"
    )]
    fn scale(mut self, factor: f64) -> Self {
        for node in self.trees.iter_mut().flat_map(|tree| &mut tree.nodes) {
            node.leaf = (node.leaf as f64 * factor) as f32 as i64;
        }
        self
    }

    /// Returns these trees, with so many log-odds added to every score.
    #[expect(clippy::cast_possible_truncation, reason = "log-odds are small")]
    pub(crate) fn shift(self, log_odds: f64) -> Self {
        Self { base: self.base + (log_odds / SCORE_UNIT) as i64, ..self }
    }

    /// Gives each node the second derivatives of these rows, by which reasons and importance weigh it. Sealed trees have none, and
    /// those of other jobs are noisy or on another scale than one party's.
    pub(crate) fn cover(mut self, spec: &BoostSpec, data: &Dataset) -> Result<Self, LearnError> {
        let (spec, boost) = self.to_boost(spec);
        let rows = BinnedRows::new(&spec, &boost, data)?;
        let curvature = |(scores, weight): (Vec<i64>, f64)| {
            let squares: f64 = leanings(&spec, &scores).iter().map(|own| own * own).sum();
            let curvature = if spec.real.is_some() { 1.0 } else { (1.0 - squares) / 2.0 };
            #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
            ((weight * curvature / SLOPE_UNIT) as i64)
        };
        let weighted = rows.scores(&spec, &boost).into_iter().zip(data.list_weights(&spec.schema));
        let curvatures: Vec<i64> = weighted.map(curvature).collect();
        let covers = rows.weigh_leaves(&spec, &boost, &curvatures);
        for (tree, covers) in self.trees.iter_mut().zip(covers) {
            for (node, cover) in tree.nodes.iter_mut().zip(covers) {
                node.hessian = 1 + cover;
            }
            tree.add_up_hessians();
        }
        Ok(self)
    }

    /// Returns for each number the share of its bins that lie below the centre of its range.
    pub(crate) fn list_low_shares(&self) -> impl Iterator<Item = f64> {
        let share = |cuts: &Vec<u32>| {
            cuts.partition_point(|cut| *cut < Buckets::place(0.0)) as f64 / cuts.len() as f64
        };
        self.cuts.iter().map(share)
    }

    /// Returns the number of trees of each output.
    pub(crate) fn count_trees(&self, spec: &BoostSpec) -> u32 {
        u32::try_from(self.trees.len() / spec.outputs()).unwrap_or(u32::MAX)
    }

    /// Returns the number of trees that have a split.
    pub(crate) fn count_split_trees(&self) -> usize {
        self.trees.iter().filter(|tree| tree.nodes.len() > 1).count()
    }

    /// `spec` may have further columns after those of these trees.
    pub(super) fn to_boost(&self, spec: &BoostSpec) -> (BoostSpec, Boost) {
        let most_cuts = self.cuts.iter().map(Vec::len).max().unwrap_or(0);
        let bins = u32::try_from(most_cuts + 1).unwrap_or(u32::MAX).max(3);
        let spec = BoostSpec { trees: self.count_trees(spec).max(1), bins, ..spec.clone() };
        let Self { mut cuts, base, trees } = self.clone();
        cuts.resize(list_numbers(&spec).iter().flatten().count(), Vec::new());
        let boost = Boost { round: spec.growing_rounds(), cuts, base, trees, ..Boost::default() };
        (spec, boost)
    }

    /// Returns these trees as the result of a training with the other settings of `spec`.
    pub(crate) fn to_model(&self, spec: &BoostSpec) -> (Workload, ModelState) {
        let (spec, boost) = self.to_boost(spec);
        let state = ModelState::of_trees(&spec, boost).unnamed();
        (spec.into(), state)
    }

    /// Returns a training that adds `spec.trees` trees to these.
    pub(crate) fn to_continuation(&self, spec: &BoostSpec) -> Workload {
        let (grown, (own, boost)) = (self.count_trees(spec), self.to_boost(spec));
        let spec = BoostSpec { trees: grown + spec.trees, ..own };
        let state = ModelState::of_trees(&spec, boost.going_on(&spec, &boost.trees));
        let first = spec.first_round(grown);
        Workload::Next(Box::new(NextSpec { workload: spec.into(), first, state }))
    }
}
