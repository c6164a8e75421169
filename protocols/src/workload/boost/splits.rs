//! Implements the search for the best split of a node in its histogram, as in XGBoost (Chen and Guestrin, KDD 2016, algorithm 3).
//!
//! The search uses only +, -, x and /, in an order that the sums fix, so every role finds the same split.

use super::bundles::GainDiscounts;
use super::monotone::{Constraints, ValueRange, to_value};
use super::rules::{Splitting, TreeRules};
use super::{BoostNode, BoostSpec, BoostSplit, HistogramLayout, SCORE_BITS};
use crate::payload::{SLOPE_BITS, unpair};

/// Rows that stand behind a leaf for sure.
pub(super) const LEAST_ROWS: f64 = 4.0;

/// 2^[`SLOPE_BITS`]: the unit of the sums.
const UNIT: f64 = (1u64 << SLOPE_BITS) as f64;

/// 2^[`SCORE_BITS`]: a score of 1.
const SCORE_ONE: f64 = (1u64 << SCORE_BITS) as f64;

/// A factor that lowers a bound by far more than the rounding errors of a gain.
const BELOW_ROUNDING: f64 = 1.0 - 1e-9;

/// Returns a leaf's value in the units of scores. XGBoost keeps leaves in single precision, so an exported model scores the same.
#[expect(
    clippy::cast_possible_truncation,
    reason = "meant to be rounded, and a float cast saturates"
)]
pub(super) fn round_leaf(weight: f64) -> i64 {
    (f64::from(weight as f32) * SCORE_ONE) as i64
}

/// Sums of gradients and second derivatives.
#[derive(Clone, Copy, Default)]
pub(super) struct GradientSums(pub(super) i64, pub(super) i64);

impl GradientSums {
    /// Reads the words of one cell, in the units of [`SLOPE_BITS`] whatever those of the words are.
    pub(super) fn read(spec: &BoostSpec, cell: &[i64]) -> Self {
        match *cell {
            [word] => {
                let shift = SLOPE_BITS - u32::from(spec.pair_bits);
                let [g, h] = unpair(word);
                Self(g << shift, h << shift)
            }
            [g, h] => Self(g, h),
            _ => Self::default(),
        }
    }

    const fn less(self, other: Self) -> Self {
        Self(self.0.wrapping_sub(other.0), self.1.wrapping_sub(other.1))
    }

    pub(super) const fn and(self, other: Self) -> Self {
        Self(self.0.wrapping_add(other.0), self.1.wrapping_add(other.1))
    }
}

/// The rules by which the nodes of one tree are judged.
pub(super) struct SplitRule<'a> {
    spec: &'a BoostSpec,
    splitting: Splitting,
    /// Least sum of second derivatives that so many rows stand behind for sure.
    least: i64,
    layout: HistogramLayout,
    pub(super) constraints: Constraints,
}

impl<'a> SplitRule<'a> {
    pub(super) fn new(spec: &'a BoostSpec, cuts: &[Vec<u32>], tree: u32) -> Self {
        let splitting = TreeRules::of(spec).splitting;
        let least = match splitting {
            Splitting::Plain => f64::from(spec.min_rows) * spec.most_curvature(),
            // Fewer rows would drown in noise.
            _ if !spec.sketch => {
                f64::from(spec.min_rows) * spec.most_curvature() * spec.schema.most_weight()
            }
            // As XGBoost's `min_child_weight`: of a rare class few rows weigh little, and are told from the rest all the
            // same.
            _ => LEAST_ROWS * spec.most_curvature(),
        };
        #[expect(clippy::cast_possible_truncation, reason = "bounded by `check`")]
        let least = (least * UNIT) as i64;
        let layout = HistogramLayout::new(spec, cuts, tree);
        Self { spec, splitting, least, layout, constraints: Constraints::new(spec, cuts) }
    }

    /// Returns the number of words of a node's histogram.
    pub(super) const fn words(&self) -> usize {
        self.layout.cells * self.spec.pair_words()
    }

    /// Returns H + l2, the curvature of the loss in a leaf.
    fn curvature(&self, h: f64) -> f64 {
        (h + self.spec.l2).max(1e-9)
    }

    /// The step of a leaf before the learning rate, in sums as they are: -G / (H + l2), within its bound.
    fn step(&self, g: f64, h: f64) -> f64 {
        let free = -g / self.curvature(h);
        match self.spec.max_step {
            bound if bound > 0.0 && self.splitting == Splitting::Bounded => {
                free.clamp(-bound, bound)
            }
            _ => free,
        }
    }

    /// By how much twice the loss falls with the step of a leaf: G^2 / (H + l2), if it is not bounded.
    fn worth(&self, GradientSums(g, h): GradientSums) -> f64 {
        let (g, h) = (g as f64 / UNIT, h as f64 / UNIT);
        let all = self.curvature(h);
        if self.splitting == Splitting::Plain || self.spec.max_step == 0.0 {
            return g * g / all;
        }
        let step = self.step(g, h);
        -(2.0 * g * step + all * step * step)
    }

    /// Returns the step of a leaf that must lie in `steps`, and its [worth](Self::worth).
    fn weigh_within(&self, sums: GradientSums, [low, high]: ValueRange) -> (f64, f64) {
        let (g, h) = (sums.0 as f64 / UNIT, sums.1 as f64 / UNIT);
        let free = self.step(g, h);
        if (low..=high).contains(&free) {
            return (free, self.worth(sums));
        }
        let step = free.max(low).min(high);
        (step, -(2.0 * g * step + self.curvature(h) * step * step))
    }

    pub(super) fn node(&self, GradientSums(g, h): GradientSums) -> BoostNode {
        let (first, second) = (g as f64 / UNIT, h as f64 / UNIT);
        // As XGBoost: few rows have no weight. Noise can leave less than none.
        let weight = if h < self.least || h <= 0 {
            0.0
        } else {
            self.step(first, second) * self.spec.learning_rate
        };
        BoostNode { leaf: round_leaf(weight), hessian: h, split: None }
    }

    /// Returns a node with the sums `side`, whose parent has the value `parent` and the sums `all`.
    ///
    /// In a bundle, the node adds the part `share` of the split's effect to its parent's value, which can come from older gradients.
    pub(super) fn make_child(
        &self,
        share: f64,
        (parent, all): (i64, GradientSums),
        side: GradientSums,
    ) -> BoostNode {
        let whole = self.node(side);
        if !self.spec.is_bundled() {
            return whole;
        }
        let effect = whole.leaf as f64 - self.node(all).leaf as f64;
        BoostNode { leaf: round_leaf((parent as f64 + share * effect) / SCORE_ONE), ..whole }
    }

    /// Returns the steps for which [`Self::make_child`] gives a value in `range`.
    pub(super) fn limit_steps(
        &self,
        share: f64,
        (parent, all): (i64, GradientSums),
        range: ValueRange,
    ) -> ValueRange {
        let whole = |value: f64| match self.spec.is_bundled() {
            true => to_value(self.node(all).leaf) + (value - to_value(parent)) / share,
            false => value,
        };
        range.map(|value| whole(value) / self.spec.learning_rate)
    }

    /// Returns the sums of a node, given its histogram of [`Self::words`] words.
    pub(super) fn all(&self, histogram: &[i64]) -> GradientSums {
        match self.spec.pair_words() {
            1 => self.all_of::<1>(histogram.as_chunks().0),
            _ => self.all_of::<2>(histogram.as_chunks().0),
        }
    }

    /// Every column has all rows of the node once. The mean over the columns has less noise than one column.
    fn all_of<const W: usize>(&self, cells: &[[i64; W]]) -> GradientSums {
        let mut sums = GradientSums::default();
        for column in &self.layout.columns {
            let own = cells.get(column.start..column.start + column.width).unwrap_or_default();
            sums =
                own.iter().fold(sums, |sums, cell| sums.and(GradientSums::read(self.spec, cell)));
        }
        let columns = i64::try_from(self.layout.columns.len()).unwrap_or(i64::MAX).max(1);
        GradientSums(sums.0 / columns, sums.1 / columns)
    }

    /// The best split of a node, with the sums of both sides; of equal ones the first.
    pub(super) fn best(
        &self,
        histogram: &[i64],
        (all, steps): (GradientSums, ValueRange),
        discounts: &mut GainDiscounts,
    ) -> Option<(BoostSplit, [GradientSums; 2])> {
        if all.1 < self.least.saturating_mul(2) {
            return None;
        }
        match self.spec.pair_words() {
            1 => self.best_of::<1>(histogram.as_chunks().0, (all, steps), discounts),
            _ => self.best_of::<2>(histogram.as_chunks().0, (all, steps), discounts),
        }
    }

    fn best_of<const W: usize>(
        &self,
        cells: &[[i64; W]],
        (all, steps): (GradientSums, ValueRange),
        discounts: &mut GainDiscounts,
    ) -> Option<(BoostSplit, [GradientSums; 2])> {
        let read = |cell: &[i64; W]| GradientSums::read(self.spec, cell);
        let mut search = SplitSearch::new(self, all, steps);
        for cells_of in &self.layout.columns {
            let (column, own) =
                (cells_of.column, cells.get(cells_of.start..cells_of.start + cells_of.width)?);
            let Some(bins) = cells_of.bins else {
                for (value, cell) in own.iter().enumerate() {
                    // Each level of a category competes like a column of its own.
                    search.draw_discount(discounts);
                    search.consider((column, value), false, all.less(read(cell)));
                }
                continue;
            };
            search.draw_discount(discounts);
            let missing = read(own.last()?);
            // Where no value was missing so far, a later one goes the way of most rows.
            let is_full = self.splitting == Splitting::Bounded && missing.1 == 0;
            // The last split tells missing values from all others.
            let splits = bins.min(self.spec.bins as usize - 1);
            let mut left = GradientSums::default();
            for (value, cell) in (1..).zip(own.get(..splits)?) {
                left = left.and(read(cell));
                search.consider((column, value), is_full && left.1 > all.1 / 2, left);
                if missing.1 != 0 {
                    search.consider((column, value), true, left.and(missing));
                }
            }
        }
        search.best
    }
}

/// A test without division that rules out nearly all splits, but none whose leaves are worth a given amount.
///
/// Let a and b be the curvatures of two leaves, and T = a + b. With unbounded steps, the leaves are worth G^2 / T + D^2 / (T a b),
/// where D = G_left T - G a. Bounded steps are worth less. All numbers are in the units of the sums.
struct SplitBar {
    gradient: f64,
    l2: f64,
    /// T.
    curvature: f64,
    /// The least D^2 / (a b).
    least: f64,
}

impl SplitBar {
    fn new(rule: &SplitRule<'_>, all: GradientSums, worth: f64) -> Self {
        let (gradient, l2) = (all.0 as f64, rule.spec.l2 * UNIT);
        let curvature = all.1 as f64 + 2.0 * l2;
        let least = worth * BELOW_ROUNDING * UNIT * curvature - gradient * gradient;
        Self { gradient, l2, curvature, least }
    }

    #[inline(always)]
    fn can_be_reached(&self, [left, right]: [GradientSums; 2]) -> bool {
        let (a, b) = (left.1 as f64 + self.l2, right.1 as f64 + self.l2);
        let apart = left.0 as f64 * self.curvature - self.gradient * a;
        apart * apart >= self.least * a * b
    }
}

/// The best split of a node so far.
struct SplitSearch<'a> {
    rule: &'a SplitRule<'a>,
    all: GradientSums,
    /// The steps that monotone constraints leave to the node and its children.
    steps: ValueRange,
    /// The worth of the node as a leaf.
    before: f64,
    /// The gain that a split of the current column must exceed.
    gain: f64,
    /// `gamma`, in the units of a gain.
    least_gain: f64,
    /// The factor on the gains of the current column.
    discount: f64,
    /// The gain of the best split, after its discount.
    discounted_gain: f64,
    bar: SplitBar,
    best: Option<(BoostSplit, [GradientSums; 2])>,
}

impl<'a> SplitSearch<'a> {
    fn new(rule: &'a SplitRule<'a>, all: GradientSums, steps: ValueRange) -> Self {
        let before = rule.weigh_within(all, steps).1;
        let gain = rule.spec.gamma / rule.spec.score_unit().powi(2);
        let bar = SplitBar::new(rule, all, before + gain);
        Self {
            rule,
            all,
            steps,
            before,
            gain,
            least_gain: gain,
            discount: 1.0,
            discounted_gain: 0.0,
            bar,
            best: None,
        }
    }

    /// Draws the discount for the splits that follow.
    fn draw_discount(&mut self, discounts: &mut GainDiscounts) {
        let Some(discount) = discounts.draw() else { return };
        self.discount = discount;
        self.gain = self.least_gain.max(self.discounted_gain / discount);
        self.bar = SplitBar::new(self.rule, self.all, self.before + self.gain);
    }

    #[inline(always)]
    fn consider(&mut self, place: (usize, usize), missing_left: bool, left: GradientSums) {
        let sides = [left, self.all.less(left)];
        if self.bar.can_be_reached(sides) {
            self.judge(place, missing_left, sides);
        }
    }

    #[cold]
    fn judge(
        &mut self,
        (column, value): (usize, usize),
        missing_left: bool,
        sides: [GradientSums; 2],
    ) {
        let [left, right] = sides.map(|side| self.rule.weigh_within(side, self.steps));
        let gain = left.1 + right.1 - self.before;
        if gain > self.gain && sides.iter().all(|side| side.1 >= self.rule.least) {
            let number = |place: usize| u32::try_from(place).unwrap_or(u32::MAX);
            let split =
                BoostSplit { column: number(column), value: number(value), missing_left, first: 0 };
            let direction = self.rule.constraints.find_direction(split.column, split.value);
            if (right.0 - left.0) * f64::from(direction) < 0.0 {
                return;
            }
            (self.best, self.gain) = (Some((split, sides)), gain);
            self.discounted_gain = gain * self.discount;
            self.bar = SplitBar::new(self.rule, self.all, self.before + gain);
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::workload::{Column, ColumnKind, Schema};

    #[test]
    fn the_bar_rules_out_no_split_that_reaches_it() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let plain = BoostSpec::default_for(Schema {
            columns,
            target: "t".into(),
            classes: vec!["0".into(), "1".into()],
        });
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let mut ruled_out = 0;
        for (l2, max_step) in [(0.0, 0.0), (5.0, 4.0), (1e6, 0.1)] {
            let spec = BoostSpec { l2, max_step, ..plain.clone() };
            let rule = SplitRule::new(&spec, &[], 0);
            for _ in 0..20_000 {
                // Sums of one row to 2^30 rows.
                let mut draw = || rng.next_u64().cast_signed() >> (13 + rng.next_u32() % 31);
                let sides = [(); 2].map(|()| GradientSums(draw(), rule.least + draw().abs()));
                let worth = rule.worth(sides[0]) + rule.worth(sides[1]);
                let reaches = |worth| {
                    SplitBar::new(&rule, sides[0].and(sides[1]), worth).can_be_reached(sides)
                };
                assert!(
                    reaches(worth),
                    "{} {} {} {}",
                    sides[0].0,
                    sides[0].1,
                    sides[1].0,
                    sides[1].1
                );
                ruled_out += usize::from(!reaches(worth * 1.001));
            }
        }
        assert!(ruled_out >= 20_000, "{ruled_out}");
    }
}
