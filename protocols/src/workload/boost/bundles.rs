//! Implements bundles: staggered trees that begin in the same round, so that a training takes a quarter of the rounds.
//!
//! The trees of a bundle have the same gradients. Three rules keep them from correcting the same error four times:
//! - After every second level, the gradients are [renewed](BoostSpec::renews_slopes_at), so deep splits see what other trees have
//!   corrected since their tree began.
//! - Each upper node discounts the gain of each column at random, so the trees split different columns. Random forests decorrelate their
//!   trees in a similar way (Breiman, "Random Forests", 2001, section 4).
//! - Deep splits count less, because later trees see them only after several rounds. This is a form of hierarchical shrinkage
//!   (Agarwal et al., ICML 2022, arXiv 2202.00858).
//!
//! The last two rules weaken in [stages](STAGES). The first trees agree on a few large errors, while later trees face many small ones.

use rand_chacha::ChaCha20Rng;
use rand_core::Rng as _;

use super::BoostSpec;
use super::rules::{BOOST_EDITION, Growth, STAGGERED_EDITION, TreeRules};
use super::trees::seeded;

/// Number of trees of each output in a bundle.
const BUNDLE_TREES: u32 = 4;
/// Largest `learning_rate` of bundled trees. With larger steps, even their first levels would overshoot.
const MOST_LEARNING_RATE: f64 = 0.1;

/// Largest factor on the steps of later trees, if a table has many cases.
const MOST_PACE: f64 = 1.5;

/// Number of levels of a bundled tree that share their gradients.
const LEVELS_PER_SLOPES: u32 = 2;

/// How strongly the trees of a bundle are kept from correcting the same error.
#[derive(Clone, Copy)]
struct Stage {
    /// A discount is a uniform number to this power, or to a lower one in [deep levels](FIRST_EXACT_LEVEL).
    power: u32,
    /// Largest sum of the steps that all trees take on a split before the gradients show it. A full Newton step is 1.
    overlap: f64,
}

/// The stages of a training. They do not depend on the number of trees, so continuing after a whole bundle equals a longer training.
const STAGES: [Stage; 3] = [
    Stage { power: 3, overlap: 2.0 },
    Stage { power: 2, overlap: 2.5 },
    Stage { power: 1, overlap: 2.5 },
];
/// Number of trees of each output in every stage but the last.
const STAGE_TREES: u32 = 32;
/// First level whose splits are chosen without discounts. Towards this level, the power of the discounts falls by one per level.
///
/// Deep nodes of a bundle hold different rows anyway, so discounts would only make their splits worse. With discounts in all
/// levels, 100 trees underfit tables on which many columns interact.
const FIRST_EXACT_LEVEL: u32 = 5;

impl Stage {
    fn of_tree(tree: u32) -> Self {
        let [.., last] = STAGES;
        STAGES.get((tree / STAGE_TREES) as usize).copied().unwrap_or(last)
    }
}

/// Fewest trees that are bundled by default. Shorter trainings would consist of too few bundles.
const DEFAULT_LEAST_TREES: u32 = 100;
/// Fewest columns that are bundled by default. With fewer, the trees of a bundle are nearly the same.
const DEFAULT_LEAST_COLUMNS: usize = 5;
/// Most words of a round that is bundled by default. Longer rounds spend their time on the transfer and not on the line's delay.
const DEFAULT_MOST_WORDS: u64 = 3 << 20;

impl BoostSpec {
    /// Returns whether several trees of each output begin in the same round.
    #[must_use]
    pub const fn is_bundled(&self) -> bool {
        matches!(TreeRules::of(self).growth, Growth::Bundled)
            && self.is_staggered()
            && self.learning_rate <= MOST_LEARNING_RATE
    }

    /// Returns the number of trees of each output that begin in the same round.
    #[must_use]
    pub const fn bundle_size(&self) -> u32 {
        if self.is_bundled() { BUNDLE_TREES } else { 1 }
    }

    /// Returns the first tree of the bundle that tree number `tree` of each output belongs to.
    #[must_use]
    pub const fn bundle_start(&self, tree: u32) -> u32 {
        tree - tree % self.bundle_size()
    }

    /// Returns whether the nodes of `level` (from 0) use newer gradients than their parents.
    ///
    /// The sums of such a node do not follow from those of its parent and its sibling, so a round opens both siblings.
    pub(super) const fn renews_slopes_at(&self, level: u32) -> bool {
        self.is_bundled() && level > 0 && level.is_multiple_of(LEVELS_PER_SLOPES)
    }

    /// Returns the round whose scores give the gradients that tree number `tree` of each output uses in `round`.
    ///
    /// These scores include the tree's own bundle and all earlier bundles, as far as they had grown before that round.
    #[must_use]
    pub const fn slopes_round(&self, tree: u32, round: u32) -> u32 {
        let first = self.first_round(tree);
        let level = if self.is_bundled() { round.saturating_sub(first) } else { 0 };
        first + level - level % LEVELS_PER_SLOPES
    }

    /// Returns the edition for a new job that names none.
    ///
    /// Trees are bundled only for two classes, where their quality was compared with that of edition 3 on many tables.
    #[must_use]
    pub fn choose_edition(&self) -> u8 {
        let bundled = Self { edition: BOOST_EDITION, ..self.clone() };
        let is_suitable = bundled.is_bundled()
            && self.schema.classes.len() == 2
            && self.trees >= DEFAULT_LEAST_TREES
            && self.features().count() >= DEFAULT_LEAST_COLUMNS
            && Self { pair_bits: 0, ..bundled }.has_rounds_within(DEFAULT_MOST_WORDS);
        if is_suitable { BOOST_EDITION } else { STAGGERED_EDITION }
    }

    /// Returns the factor by which tree number `tree` may lengthen its steps without overshooting.
    pub(super) fn allow_pace(&self, tree: u32) -> f64 {
        let steps = self.learning_rate * f64::from(BUNDLE_TREES) * f64::from(self.depth);
        let pace = (Stage::of_tree(tree).overlap / steps).clamp(1.0, MOST_PACE);
        if self.is_bundled() && tree >= STAGE_TREES { pace } else { 1.0 }
    }

    /// Returns the share of a split's effect that tree number `tree` keeps, for the split that makes `level` (from 1).
    ///
    /// New trees see such a split `level` rounds after its tree began. Until then, every further bundle can make the same split.
    pub(super) fn share_of_level(&self, tree: u32, level: u32) -> f64 {
        if !self.is_bundled() {
            return 1.0;
        }
        let steps = self.learning_rate * f64::from(BUNDLE_TREES) * f64::from(level);
        (Stage::of_tree(tree).overlap / steps).min(1.0)
    }
}

/// The factors by which the nodes of one level of a tree discount the gains of their columns.
pub(super) struct GainDiscounts {
    rng: Option<ChaCha20Rng>,
    power: u32,
}

impl GainDiscounts {
    /// Returns the discounts for `level` of tree number `tree` of each output. All roles draw the same ones from the job's seed.
    pub(super) fn new(spec: &BoostSpec, tree: u32, level: u32) -> Self {
        let numbers = [tree.to_le_bytes(), level.to_le_bytes()].concat();
        let power = Stage::of_tree(tree).power.min(FIRST_EXACT_LEVEL.saturating_sub(level));
        let has_discounts = spec.is_bundled() && power > 0;
        let rng = has_discounts.then(|| seeded("quorate/boost-discounts/1", spec, &numbers));
        Self { rng, power }
    }

    /// Returns the next factor, which is above 0 and at most 1. Returns `None` if the level has no discounts.
    pub(super) fn draw(&mut self) -> Option<f64> {
        let uniform = (f64::from(self.rng.as_mut()?.next_u32()) + 1.0) / (1u64 << 32) as f64;
        // `powi` can round differently on another platform.
        Some((0..self.power).map(|_| uniform).product())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Column, ColumnKind, Schema};

    #[test]
    fn discounts_weaken_with_depth_and_end_in_the_fifth_level() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let schema = Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] };
        let spec = BoostSpec { edition: BOOST_EDITION, ..BoostSpec::default_for(schema) };
        for (tree, powers) in
            [(0, [3.0, 3.0, 2.0, 1.0]), (32, [2.0, 2.0, 2.0, 1.0]), (99, [1.0; 4])]
        {
            for (level, power) in (1..).zip(powers) {
                let mut discounts = GainDiscounts::new(&spec, tree, level);
                let mean = (0..10_000).map(|_| discounts.draw().unwrap()).sum::<f64>() / 1e4;
                assert!((mean - 1.0 / (power + 1.0)).abs() < 0.02, "tree {tree}, level {level}");
            }
            assert!((5..=12).all(|level| GainDiscounts::new(&spec, tree, level).draw().is_none()));
        }
    }
}
