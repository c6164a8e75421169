//! Draws the conditions among which a round of private rules chooses.
//!
//! A noisy search finds one good condition among thousands only by luck. So nearly half of the
//! candidates are near the conditions of complete rules, which are public.

use rand_chacha::ChaCha20Rng;

use super::super::candidates::{Candidate, Side, SideDraw, draw_sides};
use super::super::conditions::{Condition, list_conditions};
use super::super::noisy_bins::MISSING_CUT;
use super::super::trees::{below, seeded};
use super::super::{Boost, BoostSpec};
use crate::wire::encode;

/// The percentage of numeric candidates that become intervals.
const INTERVALS: u64 = 20;
/// The percentage of candidates that copy any complete rule.
const COPIES: usize = 20;
/// The percentage that copy a rule with the columns of the growing one.
const RELATED_COPIES: usize = 25;
/// The least half-width of an interval, as a share of the bins. The largest is ten times that.
const NARROWEST: f64 = 1.0 / 64.0;
/// A copy's end moves by up to the column's bins over this number.
const SHIFT_DIVISOR: u32 = 20;

/// The bins of a numeric column.
#[derive(Clone, Copy)]
struct ColumnBins {
    /// The highest value of a split. It can separate the missing values from all others.
    cuts: u32,
    /// The bins that can hold numbers.
    bins: u32,
}

/// The candidates of one round, which all roles draw alike.
pub(super) struct ConditionDraw {
    rng: ChaCha20Rng,
    /// `None` for a category.
    columns: Vec<Option<ColumnBins>>,
    are_levels: Vec<bool>,
    /// The monotone constraint of each column.
    directions: Vec<i8>,
    sides: SideDraw,
    /// The candidates that all searches of edition 9 start from.
    shared: Option<Vec<Condition>>,
    complete: Vec<Vec<Condition>>,
}

impl ConditionDraw {
    pub(super) fn new(spec: &BoostSpec, boost: &Boost) -> Self {
        let mut all_cuts = boost.cuts.iter();
        let mut read_bins = || {
            let cuts = all_cuts.next()?;
            let count = u32::try_from(cuts.len()).ok()?;
            let has_missing = cuts.last() == Some(&MISSING_CUT);
            Some(ColumnBins { cuts: count, bins: count + 1 - u32::from(has_missing) })
        };
        let are_levels = spec.list_are_levels();
        let columns = are_levels.iter().map(|is_level| if *is_level { None } else { read_bins() });
        let complete = boost.grown(spec).0.iter().map(|tree| list_conditions(tree, &are_levels));
        let complete = complete.filter(|rule| !rule.is_empty() || !spec.has_paired_rules());
        let mut draw = Self {
            rng: seeded("quorate/boost-conditions/1", spec, &encode(&(boost.round, boost.base))),
            columns: columns.collect(),
            directions: spec.list_directions(),
            sides: SideDraw::new(spec, boost),
            shared: None,
            complete: complete.collect(),
            are_levels,
        };
        draw.shared =
            (!spec.has_paired_rules()).then(|| draw.add_intervals(draw_sides(spec, boost)));
        draw
    }

    fn add_intervals(&mut self, sides: Vec<Side>) -> Vec<Condition> {
        sides.into_iter().map(|side| self.widen(side.split).unwrap_or(side.into())).collect()
    }

    /// Returns the candidates of the search that extends tree number `tree`, which seeks scores of this `sign`.
    pub(super) fn draw_for(&mut self, boost: &Boost, tree: usize, sign: f64) -> Vec<Condition> {
        let growing = boost.trees.get(tree).map(|tree| list_conditions(tree, &self.are_levels));
        let growing = growing.unwrap_or_default();
        let weigh_relation = |rule: &Vec<Condition>| {
            let uses = |column| rule.iter().any(|other| other.side.split.column == column);
            let shared = growing.iter().filter(|condition| uses(condition.side.split.column));
            shared.count().pow(2)
        };
        // Each rule stands in this list as often as its weight says.
        let weights = self.complete.iter().map(weigh_relation).enumerate();
        let related = weights.flat_map(|(rule, weight)| core::iter::repeat_n(rule, weight));
        let related = Vec::from_iter(related);
        let all = Vec::from_iter(0..self.complete.len());

        let mut candidates = self.shared.clone().unwrap_or_else(|| {
            let sides = self.sides.draw(&mut self.rng);
            self.add_intervals(sides)
        });
        let mut places = Vec::from_iter(0..candidates.len());
        for (rules, percent) in [(all, COPIES), (related, RELATED_COPIES)] {
            for _ in 0..candidates.len() * percent / 100 {
                let Some(copy) = self.draw_copy(&rules) else { continue };
                let place = places.swap_remove(self.draw_below(places.len()));
                candidates.get_mut(place).into_iter().for_each(|candidate| *candidate = copy);
            }
        }
        for candidate in &mut candidates {
            let split = candidate.side.split;
            let order = sign * f64::from(self.find_direction(split.column));
            if order != 0.0 {
                *candidate = Side { split, is_right: order > 0.0 }.into();
            }
        }
        candidates
    }

    fn find_direction(&self, column: u32) -> i8 {
        self.directions.get(column as usize).copied().unwrap_or(0)
    }

    fn draw_below(&mut self, end: usize) -> usize {
        usize::try_from(below(&mut self.rng, end as u64)).unwrap_or(0)
    }

    fn find_bins(&self, column: u32) -> Option<ColumnBins> {
        *self.columns.get(column as usize)?
    }

    /// Returns an interval around a share of the numeric splits.
    fn widen(&mut self, split: Candidate) -> Option<Condition> {
        let bins = self.find_bins(split.column)?.bins;
        if self.find_direction(split.column) != 0 || below(&mut self.rng, 100) >= INTERVALS {
            return None;
        }
        let exponent = below(&mut self.rng, 1 << 16) as f64 / f64::from(1 << 16);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "below bins")]
        let half = (f64::from(bins) * NARROWEST * libm::exp10(exponent)).ceil() as u32;
        Condition::between(split.column, split.value.saturating_sub(half), split.value + half, bins)
    }

    /// Returns a condition of one of these complete `rules`, with shifted ends.
    ///
    /// # Security
    /// A job's creator can invent the complete rules. The copy's ends always lie within its column.
    fn draw_copy(&mut self, rules: &[usize]) -> Option<Condition> {
        let rule = *rules.get(self.draw_below(rules.len()))?;
        let position = self.draw_below(self.complete.get(rule)?.len());
        let Condition { side, end } = *self.complete.get(rule)?.get(position)?;
        let Some(ColumnBins { cuts, bins }) = self.find_bins(side.split.column) else {
            return Some(side.into());
        };
        let most = bins / SHIFT_DIVISOR;
        let mut shift = |value: u32| {
            let step = u32::try_from(below(&mut self.rng, (2 * most + 1).into())).unwrap_or(0);
            value.saturating_add(step).saturating_sub(most)
        };
        let value = shift(side.split.value);
        if let Some(end) = end {
            let end = shift(end).max(value.saturating_add(1));
            return Condition::between(side.split.column, value, end, bins);
        }
        let split = Candidate { value: value.min(cuts).max(1), ..side.split };
        Some(Side { split, ..side }.into())
    }
}
