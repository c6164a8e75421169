//! Implements private rules, edition 9 of boosted trees. `docs/spec/private.md` is the specification.
//!
//! A rule is a few conditions joined by "and". One rule begins in every round, gains a condition in
//! each of `depth` rounds, and then opens its leaves. A row divides its weight among the rules that
//! grow, and gives most to those whose conditions it meets.

mod draw;
#[cfg(test)]
mod tests;

use quorate_crypto::search::read_winner;

use self::draw::ConditionDraw;
use super::conditions::{Condition, MOST_CONDITIONS, count_met};
use super::rules::{Growth, RULES_EDITION, TreeRules};
use super::splits::round_leaf;
use super::trees::SCORE_BITS;
use super::{Boost, BoostSpec, ModelError};

/// The longest vector of a row's or a customer's scores, in units. Each place adds its own rounding.
pub const SCORE_LENGTH: u32 = 4000;

const DEFAULT_RULES: u32 = 90;
/// The purity factor of the first rule's first condition.
const FIRST_PURITY: f64 = 1.35;
/// The factor on the purity for each further condition.
const PURITY_GROWTH: f64 = 2.3;
/// The odds at which both classes have their full weight, over the initial odds.
const ODDS_FACTOR: f64 = 2.5;
const LEAST_FULL_ODDS: f64 = 0.4;
/// The deviations of the noise that are added to both sums of a leaf, beside `l2`.
const SMOOTHING: f64 = 0.8;
/// The factor on the learning rate if the first round has counted few cases.
const FEW_CASES_PACE: f64 = 0.625;
/// What a first search claims of a row. Each condition that the row meets doubles a claim.
const SEARCH_CLAIM: u64 = 10;
/// What the opening rule claims of a row that fails its first condition.
const LEAF_CLAIM: u64 = 6;

impl BoostSpec {
    /// Returns whether these private trees are rules.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_rules(&self) -> bool {
        matches!(TreeRules::of(self).growth, Growth::Rules)
    }

    /// Returns private rules with the defaults that `docs/performance.md` measures.
    #[doc(hidden)]
    #[must_use]
    pub fn with_rule_defaults(self) -> Self {
        Self {
            edition: RULES_EDITION,
            trees: DEFAULT_RULES,
            depth: 4,
            learning_rate: 0.4,
            bins: 128,
            ..self.with_private_defaults()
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

    /// Returns the rules that the schedule extends in a round, from the oldest.
    pub(super) fn list_searching(&self, round: u32) -> impl Iterator<Item = u32> {
        self.growing(round).filter(move |rule| round - self.first_round(*rule) < self.depth)
    }

    /// Returns the rule whose leaves the schedule opens in a round.
    pub(super) fn find_opening(&self, round: u32) -> Option<u32> {
        self.growing(round).find(|rule| round - self.first_round(*rule) == self.depth)
    }
}

/// The search for a rule's next condition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RuleSearch {
    /// The rule's number among the trees.
    pub tree: usize,
    /// The leaf whose rows meet all its conditions so far.
    node: u32,
    /// The number of these conditions.
    pub length: usize,
    /// What a negative row of weight 1 takes from a score, before the limit of 1.
    pub bar: f64,
    pub candidates: Vec<Condition>,
}

/// The work of one round after the bins.
///
/// The words of a round follow from the schedule alone. In a continued training, it lists complete
/// rules as growing at first. They are `None` here, claim nothing, and ignore their results.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RuleRound {
    /// In the order of their words.
    pub searches: Vec<Option<RuleSearch>>,
    /// The rule that opens its leaves.
    pub opening: Option<usize>,
    /// The odds below which a positive row has its full weight, and above which a negative row has.
    pub full_odds: f64,
}

/// The most that a row adds to each search and to its leaf.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Portions {
    pub searches: [u32; MOST_CONDITIONS],
    pub leaf: u32,
}

impl RuleRound {
    /// Returns the round that follows `boost`.
    #[must_use]
    pub fn new(spec: &BoostSpec, boost: &Boost) -> Self {
        let base = boost.base as f64 / (1u64 << SCORE_BITS) as f64;
        let initial_odds = libm::exp(base - spec.find_sampling_shift());
        let full_odds = (ODDS_FACTOR * initial_odds).clamp(LEAST_FULL_ODDS, 1.0);
        let find_open = |rule: u32| boost.open.iter().find(|(tree, _)| *tree == rule);
        let mut draw = ConditionDraw::new(spec, boost);
        let search = |rule: u32| {
            let (_, node) = *find_open(rule)?;
            let length = boost.round - spec.first_round(rule);
            // Later rules correct smaller errors, so their sides need be less pure.
            let fade = 1.0 - f64::from(rule) / f64::from(spec.trees.max(DEFAULT_RULES));
            let purity = FIRST_PURITY * libm::pow(PURITY_GROWTH, length.into());
            Some(RuleSearch {
                tree: rule as usize,
                node,
                length: length as usize,
                bar: full_odds * libm::pow(purity, fade),
                candidates: draw.draw_for(boost, rule as usize),
            })
        };
        let searches = spec.list_searching(boost.round).map(search).collect();
        let opening = spec.find_opening(boost.round).and_then(find_open);
        Self { searches, opening: opening.map(|(tree, _)| *tree as usize), full_odds }
    }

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
        Portions { searches: claims.map(scale), leaf: scale(leaf_claim) }
    }
}

impl Boost {
    /// Extends the rules that were growing `before` by their `winners`, and completes the oldest
    /// one from the `sums` of its leaves.
    pub(super) fn grow_rules(
        &mut self,
        spec: &BoostSpec,
        before: &Self,
        winners: &[i64],
        sums: &[i64],
        deviation: f64,
    ) -> Result<(), ModelError> {
        let RuleRound { searches, opening, full_odds } = RuleRound::new(spec, before);
        for (search, word) in searches.iter().zip(winners) {
            let Some(RuleSearch { tree, node, candidates, .. }) = search else { continue };
            let count = candidates.len();
            let winner = read_winner(count, word.cast_unsigned()).checked_rem(count);
            let winner = winner.and_then(|winner| candidates.get(winner));
            let rule = self.trees.get_mut(*tree).ok_or(ModelError::NotASum)?;
            let leaf = winner.and_then(|winner| winner.append_to(rule, *node));
            let number = u32::try_from(*tree).map_err(|_| ModelError::NotASum)?;
            self.open.push((number, leaf.ok_or(ModelError::NotASum)?));
        }
        let Some(opening) = opening else { return Ok(()) };
        let unit = f64::from(SCORE_LENGTH);
        let smoothing = spec.l2 + SMOOTHING * deviation / unit;
        let pace = if self.has_few_cases(spec) { FEW_CASES_PACE } else { 1.0 };
        let rule = self.trees.get_mut(opening).ok_or(ModelError::NotASum)?;
        for node in rule.nodes.iter_mut().filter(|node| node.split.is_none()) {
            let classes = sums.as_chunks().0.get(count_met(node)).ok_or(ModelError::NotASum)?;
            let [negative, positive] = classes.map(|sum: i64| sum.max(0) as f64 / unit);
            let step = libm::log((positive + smoothing) / (full_odds * negative + smoothing));
            node.leaf = round_leaf(pace * spec.scale_step(step));
        }
        Ok(())
    }

    /// The last landmark of rules says whether the first round has counted few cases.
    fn has_few_cases(&self, spec: &BoostSpec) -> bool {
        self.read_landmarks(spec).and_then(<[u32]>::last) == Some(&1)
    }
}
