//! Boosted trees whose name and store grow by a tree at a time, so that a round costs the same however many there are.

use quorate_crypto::merkle::{Hash, hash_parts};
use serde::{Deserialize, Serialize};

use super::rules::TreeRules;
use super::{Boost, BoostSpec, BoostTree, ModelError, ModelState, Progress, Workload};
use crate::payload::OpenedSum;
use crate::wire::encode;

/// Rounds between two stored states of staggered trees. A role that restarts computes the later states again from their sums.
const CHECKPOINT_ROUNDS: u32 = 16;

/// Boosted trees, those that grow no more named by a chain of hashes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forest {
    /// The trees.
    pub boost: Boost,
    /// How many of them grow no more and are in the chain.
    pub sealed: u32,
    /// The chain: each link names the one before and a tree.
    pub chain: Hash,
}

impl Forest {
    /// Trees in the middle of a training.
    #[must_use]
    pub fn new(spec: &BoostSpec, boost: Boost) -> Self {
        let mut forest = Self { boost, sealed: 0, chain: Hash([0; 32]) };
        forest.seal(spec);
        forest
    }

    /// The next state; see [`Boost::grow`].
    pub(super) fn grow(&self, spec: &BoostSpec, sum: &OpenedSum) -> Result<Self, ModelError> {
        let boost = self.boost.grow(spec, sum)?;
        let mut next = Self { boost, ..*self };
        next.seal(spec);
        Ok(next)
    }

    fn seal(&mut self, spec: &BoostSpec) {
        let grown = self.boost.grown(spec).0;
        for tree in grown.get(self.sealed as usize..).unwrap_or_default() {
            self.chain = hash_parts("quorate/model/tree/1", &[&self.chain.0, &encode(tree)]);
            self.sealed += 1;
        }
    }

    /// Returns whether staggered trees are growing. Only they name an open node by a tree that follows the sealed trees.
    const fn is_staggered(&self) -> bool {
        self.sealed > 0
            && matches!(self.boost.open.as_slice(), [(tree, _), ..] if *tree >= self.sealed)
    }

    /// The trees that grow no more.
    fn sealed(&self) -> &[BoostTree] {
        self.boost.trees.get(..self.sealed as usize).unwrap_or_default()
    }

    /// All but the trees that grow no more, and the sums of a level.
    fn rest(&self) -> Self {
        let Boost { round, cuts, base, trees, open, parents: _, best } = &self.boost;
        let trees = trees.get(self.sealed as usize..).unwrap_or_default().to_vec();
        let (cuts, open, parents) = (cuts.clone(), open.clone(), Vec::new());
        let mut boost =
            Boost { round: *round, cuts, base: *base, trees, open, parents, best: *best };
        boost.set_unit(self.boost.find_unit());
        Self { boost, ..*self }
    }

    fn with(mut self, mut sealed: Vec<BoostTree>) -> Self {
        sealed.append(&mut self.boost.trees);
        self.boost.trees = sealed;
        self
    }

    /// What names this state among those of its job. The sums of a level follow from those that were opened, and the results
    /// that sign these are named beside the state.
    pub(in crate::workload) fn name(&self) -> Vec<u8> {
        encode(&self.rest())
    }
}

impl Workload {
    /// Returns whether this workload grows several boosted trees at the same time.
    #[must_use]
    pub const fn has_staggered_trees(&self) -> bool {
        matches!(self.whole(), Self::Boost(spec) if spec.is_staggered())
    }
}

impl ModelState {
    /// Returns the number of words that the histograms of the next round take, or `None` for any other model than boosted trees.
    pub(crate) fn count_open_words(&self, workload: &Workload) -> Option<u64> {
        let Workload::Boost(spec) = workload.whole() else { return None };
        Some(self.boost()?.count_open_words(spec))
    }

    /// Boosted trees in the middle of a training.
    #[must_use]
    pub fn of_trees(spec: &BoostSpec, boost: Boost) -> Self {
        Self::of(Progress::Forest(Forest::new(spec, boost)))
    }

    /// Boosted trees, if it has any.
    #[must_use]
    pub const fn boost(&self) -> Option<&Boost> {
        match &self.progress {
            Progress::Boost(boost) => Some(boost),
            Progress::Forest(forest) => Some(&forest.boost),
            _ => None,
        }
    }

    /// How many boosted trees score rows; `None` for any other model.
    #[must_use]
    pub fn count_scoring_trees(&self, workload: &Workload) -> Option<usize> {
        match workload.whole() {
            Workload::Boost(spec) => Some(self.boost()?.chosen(spec).len()),
            _ => None,
        }
    }

    /// Returns the number of complete boosted trees, including those that early stopping has discarded.
    #[must_use]
    pub fn count_complete_trees(&self, workload: &Workload) -> Option<usize> {
        let Workload::Boost(spec) = workload.whole() else { return None };
        Some(self.boost()?.grown(spec).0.len())
    }

    /// Returns whether a state from outside holds boosted trees of this workload, in which every row ends in a leaf.
    #[must_use]
    pub fn is_well_formed(&self, workload: &Workload) -> bool {
        let (Workload::Boost(spec), Some(boost)) = (workload.whole(), self.boost()) else {
            return false;
        };
        // Before the first tree, the cuts are not final.
        (boost.trees.is_empty() || boost.are_well_formed(spec, &boost.trees))
            && *self == Self::of_trees(spec, boost.clone())
    }

    /// Returns whether these boosted trees have the bins, the initial score and the complete trees of an earlier state.
    #[must_use]
    pub fn continues(&self, earlier: &Self) -> bool {
        let (Some(now), Some(then)) = (self.boost(), earlier.boost()) else { return false };
        (then.trees.is_empty() || (now.cuts == then.cuts && now.base == then.base))
            && self.sealed_trees().starts_with(earlier.sealed_trees())
    }

    /// The state without the names of single trees, as model files have it; [`Self::of_trees`] finds them again.
    #[must_use]
    pub fn unnamed(self) -> Self {
        match self.progress {
            Progress::Forest(forest) => Self::of(Progress::Boost(forest.boost)),
            _ => self,
        }
    }

    /// The hash of a state in a job of this workload, from the state that model files have.
    #[must_use]
    pub fn hash_in(&self, workload: &Workload) -> Hash {
        match (workload, self.boost()) {
            (Workload::Boost(spec), Some(boost)) if TreeRules::of(spec).names_trees => {
                Self::of_trees(spec, boost.clone()).hash()
            }
            _ => self.hash(),
        }
    }

    /// Whether it is in the middle of a tree: it then holds all sums of a level, and soon gives way to the next. It is computed
    /// again from the sums that were opened since the last state that is not. Staggered trees are always in the middle of some
    /// tree, so every 16th of their states does not count as passing.
    #[must_use]
    pub const fn is_passing(&self) -> bool {
        match &self.progress {
            Progress::Forest(forest) => {
                let is_checkpoint =
                    forest.is_staggered() && forest.boost.round.is_multiple_of(CHECKPOINT_ROUNDS);
                forest.boost.holds_histograms() && !is_checkpoint
            }
            _ => false,
        }
    }

    /// Whether it is to be stored, where `before` was the state until now: if it is not [passing](Self::is_passing), or if such a
    /// state lay between the two.
    #[must_use]
    pub fn is_due(&self, before: &Self) -> bool {
        let period = |state: &Self| state.boost().map(|boost| boost.round / CHECKPOINT_ROUNDS);
        let has_passed_one = match &self.progress {
            Progress::Forest(forest) if forest.is_staggered() => period(self) > period(before),
            _ => self.sealed_trees().len() > before.sealed_trees().len(),
        };
        !self.is_passing() || has_passed_one
    }

    /// The trees that grow no more and are named one by one, so that they need be stored once only.
    #[must_use]
    pub fn sealed_trees(&self) -> &[BoostTree] {
        match &self.progress {
            Progress::Forest(forest) => forest.sealed(),
            _ => &[],
        }
    }

    /// The state but for its [sealed trees](Self::sealed_trees).
    #[must_use]
    pub fn without_sealed(&self) -> Self {
        match &self.progress {
            Progress::Forest(forest) => {
                let mut rest = forest.rest();
                rest.boost.parents.clone_from(&forest.boost.parents);
                Self::of(Progress::Forest(rest))
            }
            _ => self.clone(),
        }
    }

    /// How many sealed trees a state from [`Self::without_sealed`] lacks; `None` if none.
    #[must_use]
    pub const fn lacks_sealed(&self) -> Option<usize> {
        match &self.progress {
            Progress::Forest(forest) if forest.sealed > 0 => Some(forest.sealed as usize),
            _ => None,
        }
    }

    /// The state with the sealed trees that it lacks.
    #[must_use]
    pub fn with_sealed(self, trees: Vec<BoostTree>) -> Self {
        match self.progress {
            Progress::Forest(forest) => Self::of(Progress::Forest(forest.with(trees))),
            _ => self,
        }
    }
}
