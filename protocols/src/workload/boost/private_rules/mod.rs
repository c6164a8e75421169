//! Implements private rules, the editions 9 and 10 of boosted trees. `docs/spec/private.md` is the specification.
//!
//! A rule is a few conditions joined by "and". It gains a condition in each of `depth` rounds, and
//! then opens its leaves. The rules take turns on *tracks*, and one begins on each track in every
//! round. A row divides its weight among the rules that grow, and gives most to those whose
//! conditions it meets.

mod draw;
mod pooling;
mod schedule;
mod target;
#[cfg(test)]
mod tests;

use quorate_crypto::search::read_winner;

use self::draw::ConditionDraw;
use self::pooling::pool_leaves;
use self::target::RuleTerms;
pub use self::target::{RuleTarget, ScoreLine};
use super::conditions::{Condition, MOST_CONDITIONS, count_met, list_conditions};
use super::monotone::Constraints;
use super::rules::{Growth, PAIRED_RULES_EDITION, RULES_EDITION, TreeRules};
use super::splits::round_leaf;
use super::{Boost, BoostSpec, ModelError};

/// The longest vector of a row's or a customer's scores, in units. Each place adds its own rounding.
pub const SCORE_LENGTH: u32 = 4000;

/// The rules of all classes together.
const DEFAULT_RULES: u32 = 90;
/// The claim of a first search on a row. Each condition that the row meets doubles a claim.
const SEARCH_CLAIM: u64 = 10;
/// The claim of an opening rule on a row that fails its first condition.
const LEAF_CLAIM: u64 = 6;

impl BoostSpec {
    /// Returns whether these private trees are rules.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_rules(&self) -> bool {
        matches!(TreeRules::of(self).growth, Growth::Rules | Growth::PairedRules)
    }

    /// Returns whether these are rules of which two begin in a round, and which accept every target.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_paired_rules(&self) -> bool {
        matches!(TreeRules::of(self).growth, Growth::PairedRules)
    }

    /// Returns private rules with the defaults that `docs/performance.md` measures. Rules keep their edition.
    #[doc(hidden)]
    #[must_use]
    pub fn with_rule_defaults(self) -> Self {
        let edition = if self.has_rules() { self.edition } else { PAIRED_RULES_EDITION };
        let learning_rate = match (self.real, self.outputs()) {
            (Some(_), _) => 0.5,
            (None, 1) if edition != RULES_EDITION => 0.3,
            (None, _) => 0.4,
        };
        Self {
            edition,
            trees: (DEFAULT_RULES / self.count_outputs()).max(1),
            depth: 4,
            learning_rate,
            l2: 1.0,
            gamma: 0.0,
            column_share: 1.0,
            bins: 128,
            pair_bits: 0,
            ..self
        }
    }

    /// Returns the most splits between a root and a leaf. An interval of a rule takes two.
    #[doc(hidden)]
    #[must_use]
    pub const fn count_split_levels(&self) -> u32 {
        if self.has_rules() { self.depth.saturating_mul(2) } else { self.depth }
    }

    /// Returns for each column whether it is a category.
    pub(super) fn list_are_levels(&self) -> Vec<bool> {
        self.features().map(|levels| levels.is_some()).collect()
    }
}

/// The search for a rule's next condition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RuleSearch {
    /// The rule's number among the trees.
    pub tree: usize,
    /// The number of its conditions so far.
    pub length: usize,
    /// What a row adds to each candidate that it meets.
    pub line: ScoreLine,
    pub candidates: Vec<Condition>,
}

/// The work of one track in a round.
///
/// The words of a round follow from the schedule alone. It also lists rules that are complete, as in
/// a continued training, or that stay empty. They are `None` here, claim nothing, and ignore their
/// results.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RuleTrack {
    /// From the oldest rule.
    pub searches: Vec<Option<RuleSearch>>,
    /// The rule that opens its leaves.
    pub opening: Option<usize>,
    /// The open words, two for each leaf.
    pub leaf_words: usize,
}

/// The work of one round after the bins. An upload has the searches of all tracks, and then their leaves.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RuleRound {
    pub tracks: Vec<RuleTrack>,
    /// The number of complete rules.
    pub complete: usize,
    /// How a row's residual follows from its score under these.
    pub target: RuleTarget,
    /// What a row adds to the two words of its leaf.
    pub leaf_lines: [ScoreLine; 2],
}

/// The most that a row adds to each search and to its leaf, if it had only one track.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Portions {
    pub searches: [u32; MOST_CONDITIONS],
    pub leaf: u32,
    /// The sum of the squares of the claims, by which the tracks share a row.
    pub squares: u64,
}

impl RuleRound {
    /// Returns the round that follows `boost`.
    #[must_use]
    pub fn new(spec: &BoostSpec, boost: &Boost) -> Self {
        let terms = RuleTerms::new(spec, boost);
        let grows = |rule: &u32| boost.find_open(*rule).is_some() && !terms.is_empty(*rule);
        let mut draw = ConditionDraw::new(spec, boost);
        let plan_track = |track: u32| {
            let plan_search = |rule: u32| {
                let length = boost.round - spec.find_rule_round(rule);
                grows(&rule).then(|| RuleSearch {
                    tree: rule as usize,
                    length: length as usize,
                    line: terms.find_search_line(rule, length),
                    candidates: draw.draw_for(boost, rule as usize, terms.find_sign(rule)),
                })
            };
            let searches = spec.list_searching(boost.round, track).map(plan_search).collect();
            let opening = spec.find_opening(boost.round, track);
            RuleTrack {
                searches,
                opening: opening.filter(grows).map(|rule| rule as usize),
                leaf_words: opening.map_or(0, |_| 2 * (spec.depth as usize + 1)),
            }
        };
        let complete = boost.open.first().map_or(boost.trees.len(), |(tree, _)| *tree as usize);
        Self {
            tracks: (0..spec.count_tracks()).map(plan_track).collect(),
            complete,
            target: terms.describe_target(complete),
            leaf_lines: terms.list_leaf_lines(),
        }
    }
}

impl RuleTrack {
    /// Divides `length` among the places of a row. Bit i of `searched` says whether the row meets
    /// the rule of search i so far, and it meets the first `leaf` conditions of the opening rule.
    ///
    /// # Security
    /// The portions have a Euclidean length of at most `length`. A row without claims gets zeros.
    #[must_use]
    pub fn divide(&self, length: u32, searched: usize, leaf: usize) -> Portions {
        let mut claims = [0; MOST_CONDITIONS];
        for (number, (claim, search)) in claims.iter_mut().zip(&self.searches).enumerate() {
            let search = search.as_ref().filter(|_| searched >> number & 1 == 1);
            *claim = search.map_or(0, |search| SEARCH_CLAIM << search.length);
        }
        let leaf_claim = self.opening.map_or(0, |_| LEAF_CLAIM << leaf.min(MOST_CONDITIONS));
        let squares = claims.iter().map(|claim| claim * claim).sum::<u64>() + leaf_claim.pow(2);
        // The norm has 16 fractional bits, and is rounded up.
        let norm = (squares << 32).isqrt() + 1;
        let scale =
            |claim: u64| u32::try_from((claim << 16) * u64::from(length) / norm).unwrap_or(0);
        Portions { searches: claims.map(scale), leaf: scale(leaf_claim), squares }
    }
}

impl Boost {
    /// Returns the place of a growing rule in [`Boost::open`].
    fn find_open(&self, rule: u32) -> Option<usize> {
        self.open.iter().position(|(tree, _)| *tree == rule)
    }

    /// Extends the rules that were growing `before` by their `winners`, and completes the oldest
    /// ones from the `sums` of their leaves.
    pub(super) fn grow_rules(
        &mut self,
        spec: &BoostSpec,
        before: &Self,
        winners: &[i64],
        mut sums: &[i64],
        deviation: f64,
    ) -> Result<(), ModelError> {
        let tracks = RuleRound::new(spec, before).tracks;
        self.open.clone_from(&before.open);
        for (search, word) in tracks.iter().flat_map(|track| &track.searches).zip(winners) {
            let Some(search) = search else { continue };
            self.append_winner(search, *word).ok_or(ModelError::NotASum)?;
        }
        for track in &tracks {
            let leaves = sums.split_off(..track.leaf_words).ok_or(ModelError::NotASum)?;
            let Some(rule) = track.opening else { continue };
            self.fill_rule(spec, rule, leaves, deviation).ok_or(ModelError::NotASum)?;
        }
        let oldest = spec.list_growing_rules(self.round).start;
        self.open.retain(|(tree, _)| *tree >= oldest);
        Ok(())
    }

    fn append_winner(&mut self, search: &RuleSearch, word: i64) -> Option<()> {
        let count = search.candidates.len();
        let winner = read_winner(count, word.cast_unsigned()).checked_rem(count)?;
        let place = self.find_open(search.tree.try_into().ok()?)?;
        let (_, node) = self.open.get_mut(place)?;
        *node =
            search.candidates.get(winner)?.append_to(self.trees.get_mut(search.tree)?, *node)?;
        Some(())
    }

    /// Gives the leaves of a rule their values.
    fn fill_rule(
        &mut self,
        spec: &BoostSpec,
        tree: usize,
        sums: &[i64],
        deviation: f64,
    ) -> Option<()> {
        let constraints = Constraints::new(spec, &self.cuts);
        let find_order = |Condition { side, .. }: Condition| {
            let direction = constraints.find_direction(side.split.column, side.split.value);
            if side.is_right { direction } else { -direction }
        };
        let conditions = list_conditions(self.trees.get(tree)?, &spec.list_are_levels());
        let orders = Vec::from_iter(conditions.into_iter().map(find_order));
        let terms = RuleTerms::new(spec, self);
        let rule = u32::try_from(tree).ok()?;
        let find_value = |leaf, sums| terms.find_leaf_value(rule, leaf, sums, deviation);
        let values = pool_leaves(sums.as_chunks().0, &orders, find_value);
        for node in self.trees.get_mut(tree)?.nodes.iter_mut().filter(|node| node.split.is_none()) {
            node.leaf = round_leaf(*values.get(count_met(node))?);
        }
        Some(())
    }
}
