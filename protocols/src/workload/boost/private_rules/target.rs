//! Implements what a target supplies to private rules: a row's score in a search, its two words in a leaf, and the leaf's value.
//!
//! # Security
//! All of it follows from opened values, which a job's creator can invent. No bound depends on them, because a party limits
//! every [`ScoreLine`] to ±1.

use super::super::monotone::to_value;
use super::super::splits::round_leaf;
use super::super::{Boost, BoostSpec, SCORE_BITS};
use super::{DEFAULT_RULES, SCORE_LENGTH};

/// The purity factor of the first rule's first condition.
const FIRST_PURITY: f64 = 1.35;
/// The factor on the purity for each further condition.
const PURITY_GROWTH: f64 = 2.3;
const LEAST_FULL_ODDS: f64 = 0.4;
/// The initial odds from which every fourth rule seeks low scores. With rarer cases, such rules do harm.
const COMMON_ODDS: f64 = 0.1;
/// The lean of the other leaves, as a share of the deepest one's.
const OTHER_LEAN: f64 = -0.25;
/// The deviations of the noise that are added to the sums of a numeric target's leaf, beside `l2`.
const NUMBER_SMOOTHING: f64 = 4.0;
/// The least deviation of a numeric target, as a share of its range.
const LEAST_DEVIATION: f64 = 1e-7;

/// The constants that differ between the editions.
struct RuleConstants {
    /// The odds at which two classes have their full weight, over the initial odds.
    odds_factor: f64,
    /// The deviations of the noise that are added to both sums of a leaf, beside `l2`.
    smoothing: f64,
    /// The log-odds towards which the first rule's deepest leaf leans.
    lean: f64,
    /// The factor on the learning rate if the first round has counted few cases.
    few_cases_pace: f64,
}

const SINGLE: RuleConstants =
    RuleConstants { odds_factor: 2.5, smoothing: 0.8, lean: 0.0, few_cases_pace: 0.625 };
const PAIRED: RuleConstants =
    RuleConstants { odds_factor: 10.0, smoothing: 1.5, lean: 1.0, few_cases_pace: 1.0 };

/// How a row's *residual*, from -1 to 1, follows from its label and its scores.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleTarget {
    /// The row's weight, with the sign of its class. Both classes weigh 1 at the score `balance`.
    TwoClasses { balance: i64 },
    /// The same for each class against the others. `starts` are the initial scores that no complete rule holds yet,
    /// less the shifts of the class weights.
    Classes { starts: Vec<i64> },
    /// The error over the target's `deviation`, in units of its range.
    Number { deviation: f64 },
}

/// The share of its portion that a row adds to a word, as a function of its residual.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ScoreLine {
    /// The slope for positive residuals.
    pub above: f64,
    /// The slope for negative ones.
    pub below: f64,
    pub offset: f64,
}

/// What the rounds of counts have found about the target.
enum TargetFacts {
    TwoClasses {
        initial_odds: f64,
        has_few_cases: bool,
    },
    /// The initial score of each class.
    Classes(Vec<f64>),
    /// The target's deviation.
    Number(f64),
}

/// The terms on which the rules of one model grow.
pub(super) struct RuleTerms<'a> {
    spec: &'a BoostSpec,
    constants: &'static RuleConstants,
    facts: TargetFacts,
}

impl<'a> RuleTerms<'a> {
    pub(super) fn new(spec: &'a BoostSpec, boost: &Boost) -> Self {
        let marks = boost.read_target_marks(spec);
        let facts = if spec.real.is_some() {
            let deviation = marks.first().map_or(1.0, |bits| f32::from_bits(*bits).into());
            TargetFacts::Number(f64::min(deviation, 1.0).max(LEAST_DEVIATION))
        } else if spec.outputs() > 1 {
            let rows = marks.iter().map(|rows| f64::from(*rows).max(1.0));
            let all: f64 = rows.clone().sum();
            TargetFacts::Classes(rows.map(|rows| libm::log(rows / all)).collect())
        } else {
            let initial_odds = libm::exp(to_value(boost.base) - spec.find_sampling_shift());
            TargetFacts::TwoClasses { initial_odds, has_few_cases: marks == [1] }
        };
        Self { spec, constants: if spec.has_paired_rules() { &PAIRED } else { &SINGLE }, facts }
    }

    const fn has_few_cases(&self) -> bool {
        matches!(self.facts, TargetFacts::TwoClasses { has_few_cases: true, .. })
    }

    /// Returns the distance between two rules that grow. With few cases, only the first track has any.
    const fn find_stride(&self) -> u32 {
        if self.has_few_cases() { self.spec.count_tracks() } else { 1 }
    }

    /// Returns whether a rule gets no conditions and the value 0.
    pub(super) const fn is_empty(&self, rule: u32) -> bool {
        !rule.is_multiple_of(self.find_stride())
    }

    /// Returns 1 for a rule that seeks high scores, and -1 for one that seeks low scores.
    pub(super) fn find_sign(&self, rule: u32) -> f64 {
        let number = rule / self.find_stride();
        let is_negative = match self.facts {
            _ if !self.spec.has_paired_rules() => false,
            _ if self.spec.is_monotone() => number % 2 == 1,
            TargetFacts::Number(_) => number % 2 == 1,
            TargetFacts::Classes(_) => false,
            TargetFacts::TwoClasses { initial_odds, has_few_cases } => {
                !has_few_cases && initial_odds >= COMMON_ODDS && number % 4 == 3
            }
        };
        if is_negative { -1.0 } else { 1.0 }
    }

    /// Returns the share of the training that lies ahead. Later rules correct smaller errors.
    fn find_fade(&self, rule: u32) -> f64 {
        let horizon = self.spec.count_rules().max(DEFAULT_RULES);
        1.0 - f64::from(rule / self.find_stride()) / f64::from(horizon)
    }

    /// Returns the odds below which a positive row has its full weight, and above which a negative row has.
    fn find_full_odds(&self) -> f64 {
        let TargetFacts::TwoClasses { initial_odds, .. } = self.facts else { return 1.0 };
        (self.constants.odds_factor * initial_odds).clamp(LEAST_FULL_ODDS, 1.0)
    }

    /// Returns the initial score that a rule's leaves hold. A model has one `base`, so each class's first rule takes its own.
    fn find_start(&self, rule: usize) -> f64 {
        let TargetFacts::Classes(starts) = &self.facts else { return 0.0 };
        starts.get(rule).map_or(0.0, |start| start + self.spec.shift(rule))
    }

    /// Returns the target of a round in which so many rules are `complete`.
    pub(super) fn describe_target(&self, complete: usize) -> RuleTarget {
        match self.facts {
            TargetFacts::TwoClasses { .. } => {
                let balance = libm::log(self.find_full_odds()) + self.spec.find_sampling_shift();
                #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
                let balance = (balance * (1u64 << SCORE_BITS) as f64) as i64;
                RuleTarget::TwoClasses { balance }
            }
            TargetFacts::Classes(_) => {
                let find_start = |class| {
                    let lacking = if class < complete { 0.0 } else { self.find_start(class) };
                    round_leaf(lacking - self.spec.shift(class))
                };
                RuleTarget::Classes { starts: (0..self.spec.outputs()).map(find_start).collect() }
            }
            TargetFacts::Number(deviation) => RuleTarget::Number { deviation },
        }
    }

    /// Returns what a row adds to the search of a rule that has `length` conditions.
    pub(super) fn find_search_line(&self, rule: u32, length: u32) -> ScoreLine {
        let first_purity = FIRST_PURITY * libm::pow(PURITY_GROWTH, length.into());
        let purity = libm::pow(first_purity, self.find_fade(rule));
        let sign = self.find_sign(rule);
        if let TargetFacts::Number(_) = self.facts {
            let margin = (purity - 1.0) / (4.0 * (purity + 1.0));
            let slope = sign / (1.0 + margin);
            return ScoreLine { above: slope, below: slope, offset: -margin / (1.0 + margin) };
        }
        let bar = self.find_full_odds() * if sign > 0.0 { purity } else { 1.0 / purity.sqrt() };
        ScoreLine { above: sign, below: sign * bar, offset: 0.0 }
    }

    /// Returns what a row adds to the negative and the positive word of its leaf.
    pub(super) const fn list_leaf_lines(&self) -> [ScoreLine; 2] {
        match self.facts {
            TargetFacts::Number(_) => [
                ScoreLine { above: -0.5, below: -0.5, offset: 0.5 },
                ScoreLine { above: 0.5, below: 0.5, offset: 0.5 },
            ],
            _ => [
                ScoreLine { above: 0.0, below: -1.0, offset: 0.0 },
                ScoreLine { above: 1.0, below: 0.0, offset: 0.0 },
            ],
        }
    }

    /// Returns the value of a leaf, given its two words and the `deviation` of their noise.
    pub(super) fn find_leaf_value(
        &self,
        rule: u32,
        leaf: usize,
        sums: [f64; 2],
        deviation: f64,
    ) -> f64 {
        let Self { spec, constants, .. } = self;
        let unit = f64::from(SCORE_LENGTH);
        let [negative, positive] = sums.map(|sum| sum.max(0.0) / unit);
        if let TargetFacts::Number(spread) = self.facts {
            let smoothing = spec.l2 + NUMBER_SMOOTHING * deviation / unit;
            let residual = (positive - negative) / (positive + negative + 2.0 * smoothing);
            // A score counts halves of the range.
            return spec.scale_step(residual) * spread / 2.0;
        }
        let smoothing = spec.l2 + constants.smoothing * deviation / unit;
        let share = if leaf == spec.depth as usize { 1.0 } else { OTHER_LEAN };
        let lean = constants.lean * share * self.find_sign(rule) * self.find_fade(rule);
        let positive = positive + smoothing * libm::exp(lean / 2.0);
        let negative = self.find_full_odds() * negative + smoothing * libm::exp(-lean / 2.0);
        let pace = if self.has_few_cases() { constants.few_cases_pace } else { 1.0 };
        pace * spec.scale_step(libm::log(positive / negative)) + self.find_start(rule as usize)
    }
}
