//! Implements the order in which boosted trees grow: which levels of which trees each round opens.
//!
//! In the staggered order a tree begins in every round, and uses gradients that know the earlier trees only as far as they have
//! grown. Asynch-SGBDT (Cheng et al., arXiv 1804.04659) also grows trees on such late gradients. Several trees can also begin in the
//! same round, as a [bundle](super::bundles). In all other orders, a bundle is one tree of each output.

use core::ops::Range;

use super::rules::{Binning, Growth, TreeRules};
use super::{BoostSpec, MAX_BOOST_DEPTH, Splits, noisy_bins};

/// Largest `learning_rate` x `depth` of staggered trees. Up to `depth` trees correct the same error before the first correction
/// shows in the gradients, so larger steps overshoot.
const MOST_OVERLAP: f64 = 1.25;

/// What a round of boosting opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BoostStep {
    /// Rows by bucket of each number, and by class or bucket of the target.
    Sketch,
    /// Rows by the cells into which the sketch has cut each number.
    Cells,
    /// Sums for one level of each growing tree. The number is the level of the oldest tree, from 0.
    Level(u32),
    /// Held-out rows alone.
    Last,
}

impl BoostSpec {
    /// Returns whether several trees can grow at the same time, one level apart. Sealed trees always keep their state in this way.
    #[must_use]
    pub const fn is_staggered(&self) -> bool {
        self.is_sealed() || self.overlaps()
    }

    /// Returns whether a tree begins before the previous one is complete.
    const fn overlaps(&self) -> bool {
        !matches!(TreeRules::of(self).growth, Growth::Sequential)
            && matches!(self.splits, Splits::Best)
            && (self.has_rules() || self.learning_rate * self.depth as f64 <= MOST_OVERLAP)
    }

    /// Returns the number of rounds that one tree takes.
    pub(super) const fn tree_rounds(&self) -> u32 {
        match self.splits {
            Splits::Best if self.is_private() => self.depth.saturating_add(1),
            Splits::Best if self.depth > 0 => self.depth,
            _ => 1,
        }
    }

    /// Returns the maximum number of trees of each output that grow at the same time.
    #[must_use]
    pub const fn trees_at_a_time(&self) -> u32 {
        self.bundles_at_a_time().saturating_mul(self.bundle_size())
    }

    /// Returns the maximum number of bundles that grow at the same time.
    pub(super) const fn bundles_at_a_time(&self) -> u32 {
        if self.overlaps() { self.tree_rounds() } else { 1 }
    }

    /// Returns the number of rounds from the beginning of one bundle to the beginning of the next.
    const fn stride(&self) -> u32 {
        self.tree_rounds() / self.bundles_at_a_time()
    }

    /// Returns the number of rounds before the first tree.
    const fn sketches(&self) -> u32 {
        match (self.sketch, TreeRules::of(self).binning) {
            (false, _) => 0,
            (true, Binning::Coarse) => 1,
            (true, Binning::Fine) => 2,
            (true, Binning::Noisy) => noisy_bins::ROUNDS,
        }
    }

    /// The first round of a tree of each output.
    #[must_use]
    pub const fn first_round(&self, tree: u32) -> u32 {
        if self.has_rules() {
            return self.find_rule_round(tree.saturating_mul(self.count_outputs()));
        }
        (tree / self.bundle_size()).saturating_mul(self.stride()).saturating_add(self.sketches())
    }

    /// Rounds until all trees are grown.
    #[must_use]
    pub const fn growing_rounds(&self) -> u32 {
        if self.has_rules() {
            let last = self.find_rule_round(self.count_rules().saturating_sub(1));
            return last.saturating_add(self.tree_rounds());
        }
        let after_last = self.first_round(self.trees.saturating_add(self.bundle_size() - 1));
        after_last.saturating_add(self.bundles_at_a_time() - 1)
    }

    /// Rounds: the sketches, those of the trees, and one for held-out rows. Sealed trees with early stopping compare the last trees
    /// in a round of its own.
    #[must_use]
    pub const fn rounds(&self) -> u32 {
        let last = self.opens_validation() as u32 + (self.is_sealed() && self.patience > 0) as u32;
        self.growing_rounds().saturating_add(last)
    }

    /// Returns the trees of each output that grow in a round. All earlier trees are complete.
    #[must_use]
    pub const fn growing(&self, round: u32) -> Range<u32> {
        if self.has_rules() {
            let rules = self.list_growing_rules(round);
            return rules.start / self.count_outputs()..rules.end.div_ceil(self.count_outputs());
        }
        let Some(time) = round.checked_sub(self.sketches()) else { return 0..0 };
        let begun = (time / self.stride()).saturating_add(1).saturating_mul(self.bundle_size());
        let complete = begun.saturating_sub(self.trees_at_a_time());
        let trees = self.trees;
        (if complete < trees { complete } else { trees })..(if begun < trees {
            begun
        } else {
            trees
        })
    }

    /// What a round opens, and how many trees of each output were grown before it.
    #[must_use]
    pub const fn step(&self, round: u32) -> (BoostStep, u32) {
        if round < self.sketches() {
            return (if round == 0 { BoostStep::Sketch } else { BoostStep::Cells }, 0);
        }
        if round >= self.growing_rounds() {
            return (BoostStep::Last, self.trees);
        }
        let oldest = self.growing(round).start;
        (BoostStep::Level(round - self.first_round(oldest)), oldest)
    }

    /// Returns whether a job counts its validation rows. Private trees do that only from edition 10 on.
    #[doc(hidden)]
    #[must_use]
    pub const fn opens_validation(&self) -> bool {
        self.held_out_permille > 0 && (self.has_paired_rules() || !self.is_private())
    }

    /// Returns whether a round counts the validation rows: before the first tree, and whenever another tree is complete.
    #[must_use]
    pub const fn validates_in(&self, round: u32) -> bool {
        let has_new_tree = self.growing(round).start > self.growing(round.saturating_sub(1)).start;
        self.opens_validation() && (round == self.sketches() || has_new_tree)
    }

    /// Returns the number of words that the histograms of a round can take.
    #[must_use]
    pub fn count_histogram_words(&self, round: u32) -> u64 {
        if self.is_sealed() {
            return self.count_searched_nodes(round).saturating_mul(self.count_searched_words());
        }
        let nodes =
            self.growing(round).map(|tree| self.opened_nodes(round - self.first_round(tree)));
        let words = self.count_node_cells().saturating_mul(self.pair_words() as u64);
        nodes.sum::<u64>().saturating_mul(words)
    }

    /// Returns the number of words of the longest round after the sketches.
    pub(super) fn count_widest_round(&self) -> u64 {
        let levels = self.tree_rounds() - u32::from(self.is_private());
        let deepest = self.first_round(0).saturating_add(levels.saturating_sub(1));
        self.count_histogram_words(deepest).saturating_add(self.held_out_cells())
    }

    /// Returns whether no round after the sketches is longer than `words`. The settings need not have been checked.
    pub(super) fn has_rounds_within(&self, words: u64) -> bool {
        self.depth <= MAX_BOOST_DEPTH && self.count_widest_round() <= words
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::summed::Summed as _;
    use crate::workload::{Column, ColumnKind, Schema};

    fn all_shapes() -> Vec<BoostSpec> {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let classes = vec!["0".into(), "1".into()];
        let plain = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
        let mut shapes = Vec::new();
        for (edition, splits) in [
            (1, Splits::Best),
            (2, Splits::Best),
            (3, Splits::Best),
            (3, Splits::Random),
            (4, Splits::Best),
            (4, Splits::Random),
        ] {
            for (trees, depth) in [
                (1, 1),
                (1, 6),
                (3, 6),
                (6, 6),
                (7, 6),
                (20, 1),
                (21, 1),
                (45, 2),
                (100, 6),
                (101, 6),
            ] {
                shapes.push(BoostSpec {
                    edition,
                    splits,
                    trees,
                    depth,
                    held_out_permille: 100,
                    ..plain.clone()
                });
            }
        }
        shapes
    }

    #[test]
    fn every_level_and_every_validation_is_opened_once() {
        for spec in all_shapes() {
            let (mut levels, mut validated) = (Vec::new(), Vec::new());
            for round in 0..spec.rounds() {
                levels
                    .extend(spec.growing(round).map(|tree| (tree, round - spec.first_round(tree))));
                validated.extend(spec.validates_in(round).then(|| spec.step(round).1));
            }
            levels.sort_unstable();
            let all = (0..spec.trees)
                .flat_map(|tree| (0..spec.tree_rounds()).map(move |level| (tree, level)));
            assert!(levels.into_iter().eq(all), "{spec:?}");
            let bundles = (0..spec.trees).step_by(spec.bundle_size() as usize);
            assert!(validated.into_iter().eq(bundles.chain([spec.trees])), "{spec:?}");
            if (spec.trees, spec.splits) == (100, Splits::Best) {
                let expected = [601, 602, 107, 32][usize::from(spec.edition - 1)];
                assert_eq!(spec.growing_rounds(), expected);
            }
        }
    }

    #[test]
    fn the_rounds_that_are_checked_have_every_payload() {
        for spec in all_shapes() {
            let checked: Vec<_> =
                spec.distinct_rounds().into_iter().map(|round| spec.payload(round)).collect();
            for round in 0..spec.rounds() {
                assert!(checked.contains(&spec.payload(round)), "{round} of {spec:?}");
                assert!(spec.count_histogram_words(round) <= spec.count_widest_round());
            }
        }
    }
}
