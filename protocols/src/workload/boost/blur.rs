//! Implements the size of the noise in sealed sums and values, and the bound on a row that it relies on.
//!
//! A member who invents its rows can silence the others' common rows, so that each value counts
//! their rare ones. The noise blurs one row's part, as long as no row moves G by more than its weight.
//! A class's gradient is at most 1 anyway. A number's residual is divided by a public *reach* and
//! clipped to 1, which is the gradient of Huber's loss (Annals of Mathematical Statistics, 1964).
//!
//! A kept negative row can stand for many, and noise for that weight would drown the positive rows.
//! So trees with noisy sums train on the rows as sampled, and correct the odds afterwards (Prentice
//! and Pyke, Biometrika 1979).

use quorate_crypto::search::{MOST_NOISE_BITS, SumNoise};

use super::kind::TreeKind;
use super::{Boost, BoostSpec, SCORE_BITS};
use crate::payload::SLOPE_BITS;
use crate::workload::Workload;

/// A uniform term of a value's noise spans 2^this rows, which gives a deviation of 6.5 rows.
/// `docs/leakage.md` shows what a member learns despite it.
const TERM_BITS: u32 = 3;
/// The density of one share's noise in a sum halves over so many rows. That gives a deviation of 4.6
/// rows, and of 8 for all three shares.
const STEP_ROWS: f64 = 2.25;
/// The largest length of a row's second derivatives over several classes, which three reach.
const SEVERAL_CURVATURES: f64 = 0.77;
/// What the choice adds to `l2`, in rows. On a lighter side, the noise outweighs the rows.
const EXTRA_L2: f64 = 200.0;
/// Rows for which the unit of the sums always leaves room, so that the noise fits too.
pub(super) const NOISE_ROWS: u64 = 128;

/// Cells that count a numeric target's rows by their distance from the initial score. Cell k ends
/// at 2^-k.
pub(super) const REACH_CELLS: usize = 24;
/// What a row adds to its cell. These few cells must show the thin tail of a target.
pub const REACH_WEIGHT: u64 = 3;
/// The reach without a sketch is a quarter of the target's range.
pub(super) const BLIND_REACH: u32 = 2;

/// Rows of the rarer class from which shallow trees fit too little rather than too much.
const MANY_CASES: f64 = 4000.0;

/// Leaves for which a training counts once against a party's limit. The defaults have so many.
const COUNTED_LEAVES: u64 = 3200;
/// The same for the values that hold one row, which shallow trees have more of for their leaves.
const COUNTED_LEVELS: u64 = 1000;

/// Returns the cell of a row whose target has this `score`.
#[must_use]
pub fn find_reach_cell(boost: &Boost, score: f64) -> usize {
    #[expect(clippy::cast_possible_truncation, reason = "a score is below 1")]
    let distance = ((score * (1u64 << SCORE_BITS) as f64) as i64).abs_diff(boost.base);
    let octaves = distance.leading_zeros().saturating_sub(u64::BITS - SCORE_BITS);
    (octaves as usize).min(REACH_CELLS - 1)
}

/// Returns the octaves of the reach, which is the inner end of the outermost cell that clearly holds
/// rows. `deviation` is that of the counts.
///
/// A shorter reach would bias the trees of a skewed target, and a longer one adds noise.
pub(super) fn choose_reach(counts: &[i64], deviation: i64) -> u32 {
    (0..).zip(counts).find(|(_, count)| **count > 4 * deviation).map_or(0, |(cell, _)| cell + 1)
}

/// Returns whether the rarer of two classes has many of so many `rows`, by the initial score.
pub(super) fn has_many_cases(spec: &BoostSpec, base: i64, rows: i64) -> bool {
    let odds = libm::exp(base.unsigned_abs() as f64 / (1u64 << SCORE_BITS) as f64);
    spec.schema.classes.len() == 2 && rows as f64 >= MANY_CASES * (1.0 + odds)
}

impl Workload {
    /// Returns whether this workload trains sealed trees whose values carry no noise.
    #[doc(hidden)]
    #[must_use]
    pub fn opens_exact_values(&self) -> bool {
        self.tree_kind() == Some(TreeKind::SealedExactValues)
    }

    /// Returns how often this workload counts as a sealed training. Many values average the noise
    /// away, whether one job opens them or several. Private trees have a budget instead.
    #[doc(hidden)]
    #[must_use]
    pub fn count_sealed_trainings(&self) -> u64 {
        let counted = self.find_sealed(0).filter(|_| !self.has_private_trees());
        let Some((spec, _)) = counted else { return 0 };
        let known = self.find_starting_model().map_or(0, |model| model.sealed_trees().len());
        let trees = u64::from(spec.trees).saturating_sub((known / spec.outputs()) as u64);
        let leaves = trees.saturating_mul(2u64.saturating_pow(spec.depth));
        let levels = trees * (u64::from(spec.depth) + 1);
        leaves.div_ceil(COUNTED_LEAVES).max(levels.div_ceil(COUNTED_LEVELS))
    }
}

impl BoostSpec {
    /// Returns whether these are sealed trees whose values carry noise.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_blurred(&self) -> bool {
        self.tree_kind().is_blurred()
    }

    /// Returns whether the gradients are residuals in units of a reach.
    pub(super) const fn has_reach(&self) -> bool {
        self.is_blurred() && self.real.is_some()
    }

    /// Returns the factor by which a class counts less, so that none of its rows outweighs the
    /// heaviest positive row.
    pub(super) fn lighten(&self, class: usize) -> f64 {
        match self.tree_kind().has_noisy_sums() {
            true => self.schema.most_weight_of(1) / self.schema.most_weight_of(class),
            false => 1.0,
        }
    }

    /// Returns whether the classes count differently, so that scores need a [shift](Self::shift).
    #[doc(hidden)]
    #[must_use]
    pub fn weighs_classes(&self) -> bool {
        !self.class_weights.is_empty() || self.lighten(0) < 1.0
    }

    /// Returns the `class_weights` with which the scores of exact trees mean the same as these.
    #[doc(hidden)]
    #[must_use]
    pub fn list_class_weights(&self) -> Vec<f64> {
        let lightening = self.lighten(0);
        match *self.class_weights {
            [] if lightening < 1.0 => vec![1.0, 1.0 / lightening],
            [other, positive] => vec![other, positive / lightening],
            _ => self.class_weights.clone(),
        }
    }

    /// Returns the most that so many rows add to a sum.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
    pub(super) fn bound_sum(&self, rows: u64) -> u64 {
        match self.tree_kind().has_noisy_sums() {
            true => rows.saturating_mul(self.schema.most_weight_of(1).ceil() as u64),
            false => self.schema.weigh_rows(rows),
        }
    }

    /// Returns what the choice of a split adds to `l2`.
    pub(super) fn find_extra_l2(&self) -> f64 {
        match self.tree_kind().has_noisy_sums() {
            true => EXTRA_L2 * self.schema.most_weight_of(1),
            false => 0.0,
        }
    }

    /// Returns the length of the gradients that the noise hides. With several classes, a row can
    /// add its weight to one output, and take it from another.
    fn bound_row(&self) -> f64 {
        let has_several = self.outputs() > 1 && self.tree_kind().has_noisy_sums();
        self.schema.most_weight_of(1) * if has_several { core::f64::consts::SQRT_2 } else { 1.0 }
    }

    /// Returns the bits of a term of the values' noise, if parties drop so many bits from their sums.
    ///
    /// # Security
    /// The noise grows with the largest weight of a positive row, and no setting lowers it. It also
    /// covers the last bit of a sum, which one row can flip.
    pub(super) fn count_noise_bits(&self, dropped_bits: u8) -> u32 {
        if !self.is_blurred() {
            return 0;
        }
        let weight_bits = (0..u64::BITS).find(|bits| (1u64 << bits) as f64 >= self.bound_row());
        let row_bits = SLOPE_BITS + weight_bits.unwrap_or(u64::BITS);
        (TERM_BITS + row_bits.saturating_sub(dropped_bits.into())).min(MOST_NOISE_BITS)
    }

    /// Returns the noise in the sums that the choice compares, if a row of weight 1 has this `unit`.
    ///
    /// # Security
    /// One share's draw must suffice, because a server knows the other two. It also covers the last
    /// bit of a sum.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "below 2^31")]
    pub(super) fn find_sum_noise(&self, unit: f64) -> Option<SumNoise> {
        let step = |row: f64| ((row * unit).max(1.0) * STEP_ROWS).ceil() as u32;
        let curvature = if self.outputs() > 1 { SEVERAL_CURVATURES } else { self.most_curvature() };
        self.tree_kind().has_noisy_sums().then(|| SumNoise {
            gradient_step: step(self.bound_row()),
            curvature_step: step(curvature * self.schema.most_weight_of(1)),
            extra_l2: (self.find_extra_l2() * unit).round() as i64,
        })
    }
}

impl Boost {
    /// Returns the factor on the steps of tree number `tree`.
    pub(super) fn find_pace(&self, spec: &BoostSpec, tree: u32) -> f64 {
        if self.shows_many_cases(spec) { spec.allow_pace(tree) } else { 1.0 }
    }

    fn shows_many_cases(&self, spec: &BoostSpec) -> bool {
        spec.real.is_none() && self.read_landmarks(spec).and_then(<[u32]>::last) == Some(&1)
    }

    /// Returns whether parties may count a sample of their rows: the sums carry noise, all rows of both classes weigh 1, and
    /// the opened counts show many cases or very many rows.
    #[doc(hidden)]
    #[must_use]
    pub fn allows_sample(&self, spec: &BoostSpec) -> bool {
        let has_many_rows = self.count_dropped_bits(spec) > spec.count_least_dropped_bits();
        spec.tree_kind().has_noisy_sums()
            && spec.schema.classes.len() == 2
            && spec.schema.find_weight().is_none()
            && spec.class_weights.is_empty()
            && spec.row_share >= 1.0
            && spec.sketch
            && (self.shows_many_cases(spec) || has_many_rows)
    }

    /// Returns the residual that gives a gradient of 1, in units of a score.
    #[doc(hidden)]
    #[must_use]
    pub fn find_reach(&self, spec: &BoostSpec) -> f64 {
        if !spec.has_reach() {
            return 1.0;
        }
        let octaves = self.read_landmarks(spec).and_then(<[u32]>::last);
        libm::exp2(-f64::from(octaves.map_or(BLIND_REACH, |own| (*own).min(SCORE_BITS))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Column, ColumnKind, ColumnRole, JobTerms, Schema, WeightBounds};

    #[test]
    fn no_setting_lowers_the_noise_below_that_of_the_heaviest_row() {
        let column = |name: &str, kind| Column { name: name.into(), kind };
        let weights = [(1.0, None), (1.5, None), (1000.0, None), (1000.0, Some(2.0))];
        let tables = [1, 1000, 1 << 20, 1 << 30].map(|rows| [(rows, 0), (rows, 2), (rows, 3)]);
        for ((weight, positive), &(max_rows, classes)) in weights
            .into_iter()
            .flat_map(|own| tables.as_flattened().iter().map(move |table| (own, table)))
        {
            let role = ColumnRole::Weight(WeightBounds::new(weight, positive));
            let columns = vec![
                column("x", ColumnKind::Numeric { offset: 0.0, scale_log2: 0 }),
                column("w", ColumnKind::Role(role)),
            ];
            let (outputs, classes) =
                (classes, (0..classes).map(|own: u8| own.to_string()).collect());
            let trees = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
            let trees = BoostSpec { max_rows, ..trees.into_sealed() }
                .with_room(&JobTerms { parties: 3, ..JobTerms::default() });
            let of_class = |class| trees.weight(class) * trees.schema.most_weight_of(class);
            let heaviest = of_class(0).max(of_class(1));
            assert_eq!(heaviest, positive.filter(|_| outputs == 2).unwrap_or(weight));
            let (gradient, curvature) = match outputs {
                0 => (1.0, 1.0),
                2 => (1.0, 0.25),
                _ => (2.0f64.sqrt(), 3.0f64.sqrt() * 4.0 / 9.0),
            };
            for dropped in trees.allow_dropped_bits() {
                let rule = trees.split_rule(dropped);
                let SumNoise { gradient_step, curvature_step, .. } = rule.sum_noise.unwrap();
                let unit = libm::exp2(f64::from(SLOPE_BITS) - f64::from(dropped));
                for (size, rows, row, most) in [
                    (1 << rule.noise_bits, 8.0, gradient, 1 << 26),
                    (gradient_step, 2.25, gradient, 1 << 23),
                    (curvature_step, 2.25, curvature, 1 << 23),
                ] {
                    let least = rows * (heaviest * row * unit).max(1.0);
                    assert!(f64::from(size) >= least && size <= most, "{size} for {trees:?}");
                }
            }
        }
    }
}
