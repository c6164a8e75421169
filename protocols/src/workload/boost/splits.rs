//! Implements the search for the best split of a node in its histogram, as in XGBoost (Chen and Guestrin, KDD 2016, algorithm 3).
//!
//! The search uses only +, -, x and /, in an order that the sums fix, so every role finds the same split.

use super::{BoostNode, BoostSpec, BoostSplit, HistogramLayout, SCORE_BITS};
use crate::payload::{SLOPE_BITS, unpair};

/// Rows that stand behind a leaf for sure.
const LEAST_ROWS: f64 = 4.0;

/// 2^[`SLOPE_BITS`]: the unit of the sums.
const UNIT: f64 = (1u64 << SLOPE_BITS) as f64;

/// A factor that lowers a bound by far more than the rounding errors of a gain.
const BELOW_ROUNDING: f64 = 1.0 - 1e-9;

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
    /// Least sum of second derivatives that so many rows stand behind for sure.
    least: i64,
    layout: HistogramLayout,
}

impl<'a> SplitRule<'a> {
    pub(super) fn new(spec: &'a BoostSpec, cuts: &[Vec<u32>], tree: u32) -> Self {
        let least = match spec.edition {
            1 => f64::from(spec.min_rows) * spec.most_curvature(),
            // Fewer rows would drown in noise.
            _ if !spec.sketch => f64::from(spec.min_rows) * spec.most_curvature(),
            // As XGBoost's `min_child_weight`: of a rare class few rows weigh little, and are told from the rest all the
            // same.
            _ => LEAST_ROWS * spec.most_curvature(),
        };
        #[expect(clippy::cast_possible_truncation, reason = "bounded by `check`")]
        let least = (least * UNIT) as i64;
        Self { spec, least, layout: HistogramLayout::new(spec, cuts, tree) }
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
            bound if bound > 0.0 && self.spec.edition > 1 => free.clamp(-bound, bound),
            _ => free,
        }
    }

    /// By how much twice the loss falls with the step of a leaf: G^2 / (H + l2), if it is not bounded.
    fn worth(&self, GradientSums(g, h): GradientSums) -> f64 {
        let (g, h) = (g as f64 / UNIT, h as f64 / UNIT);
        let all = self.curvature(h);
        if self.spec.edition == 1 || self.spec.max_step == 0.0 {
            return g * g / all;
        }
        let step = self.step(g, h);
        -(2.0 * g * step + all * step * step)
    }

    /// Returns whether two leaves with unbounded steps would be worth `bar`. This test needs no division and rules out nearly
    /// all splits.
    #[inline]
    fn can_reach(&self, sides: [GradientSums; 2], bar: f64) -> bool {
        let real = |GradientSums(g, h)| (g as f64 / UNIT, self.curvature(h as f64 / UNIT));
        let ((left, left_all), (right, right_all)) = (real(sides[0]), real(sides[1]));
        left * left * right_all + right * right * left_all >= bar * left_all * right_all
    }

    pub(super) fn node(&self, GradientSums(g, h): GradientSums) -> BoostNode {
        let (first, second) = (g as f64 / UNIT, h as f64 / UNIT);
        // As XGBoost: few rows have no weight. Noise can leave less than none.
        let weight = if h < self.least || h <= 0 {
            0.0
        } else {
            self.step(first, second) * self.spec.learning_rate
        };
        // XGBoost keeps leaves in single precision.
        #[expect(
            clippy::cast_possible_truncation,
            reason = "meant to be rounded, and a float cast saturates"
        )]
        let leaf = (f64::from(weight as f32) * 2f64.powi(SCORE_BITS.cast_signed())) as i64;
        BoostNode { leaf, hessian: h, split: None }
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
        all: GradientSums,
    ) -> Option<(BoostSplit, [GradientSums; 2])> {
        if all.1 < self.least.saturating_mul(2) {
            return None;
        }
        match self.spec.pair_words() {
            1 => self.best_of::<1>(histogram.as_chunks().0, all),
            _ => self.best_of::<2>(histogram.as_chunks().0, all),
        }
    }

    fn best_of<const W: usize>(
        &self,
        cells: &[[i64; W]],
        all: GradientSums,
    ) -> Option<(BoostSplit, [GradientSums; 2])> {
        let read = |cell: &[i64; W]| GradientSums::read(self.spec, cell);
        let mut search = SplitSearch::new(self, all);
        for cells_of in &self.layout.columns {
            let (column, own) =
                (cells_of.column, cells.get(cells_of.start..cells_of.start + cells_of.width)?);
            let Some(bins) = cells_of.bins else {
                for (value, cell) in own.iter().enumerate() {
                    search.consider((column, value), false, all.less(read(cell)));
                }
                continue;
            };
            let missing = read(own.last()?);
            // Where no value was missing so far, a later one goes the way of most rows.
            let is_full = self.spec.edition > 1 && missing.1 == 0;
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

/// The best split of a node so far.
struct SplitSearch<'a> {
    rule: &'a SplitRule<'a>,
    all: GradientSums,
    /// The worth of the node as a leaf.
    before: f64,
    /// The gain that a split must exceed.
    gain: f64,
    /// A lower bound on the worth of two leaves with that gain.
    bar: f64,
    best: Option<(BoostSplit, [GradientSums; 2])>,
}

impl<'a> SplitSearch<'a> {
    fn new(rule: &'a SplitRule<'a>, all: GradientSums) -> Self {
        let (before, gain) = (rule.worth(all), rule.spec.gamma / rule.spec.score_unit().powi(2));
        Self { rule, all, before, gain, bar: (before + gain) * BELOW_ROUNDING, best: None }
    }

    #[inline(always)]
    fn consider(&mut self, place: (usize, usize), missing_left: bool, left: GradientSums) {
        let sides = [left, self.all.less(left)];
        if self.rule.can_reach(sides, self.bar) {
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
        let gain = self.rule.worth(sides[0]) + self.rule.worth(sides[1]) - self.before;
        if gain > self.gain && sides.iter().all(|side| side.1 >= self.rule.least) {
            let number = |place: usize| u32::try_from(place).unwrap_or(u32::MAX);
            let split =
                BoostSplit { column: number(column), value: number(value), missing_left, first: 0 };
            (self.best, self.gain) = (Some((split, sides)), gain);
            self.bar = (self.before + gain) * BELOW_ROUNDING;
        }
    }
}
