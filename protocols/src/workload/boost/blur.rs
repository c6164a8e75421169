//! Implements the size of the noise in sealed values, and the bound on a row that it relies on.
//!
//! A member who invents its rows can silence the others' common rows, so that each value counts
//! their rare ones. The noise hides these counts as long as no row moves G by more than its weight.
//! A class's gradient is at most 1 anyway. A number's residual is divided by a public *reach* and
//! clipped to 1, which is the gradient of Huber's loss (Annals of Mathematical Statistics, 1964).

use quorate_crypto::search::MOST_NOISE_BITS;

use super::kind::TreeKind;
use super::{Boost, BoostSpec, SCORE_BITS};
use crate::payload::SLOPE_BITS;
use crate::workload::Workload;

/// A uniform term of the noise spans 2^this rows, which gives a deviation of 6.5 rows.
/// `docs/leakage.md` has the measurements.
const TERM_BITS: u32 = 3;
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

    /// Returns the bits of a term of the noise, if parties drop so many bits from their sums.
    ///
    /// # Security
    /// The noise grows with the largest weight of a positive row, and no setting lowers it. It also
    /// covers the last bit of a sum, which one row can flip.
    pub(super) fn count_noise_bits(&self, dropped_bits: u8) -> u32 {
        if !self.is_blurred() {
            return 0;
        }
        let weight = self.schema.most_weight_of(1);
        let weight_bits = (0..u64::BITS).find(|bits| (1u64 << bits) as f64 >= weight);
        let row_bits = SLOPE_BITS + weight_bits.unwrap_or(u64::BITS);
        (TERM_BITS + row_bits.saturating_sub(dropped_bits.into())).min(MOST_NOISE_BITS)
    }
}

impl Boost {
    /// Returns the factor on the steps of tree number `tree`.
    pub(super) fn find_pace(&self, spec: &BoostSpec, tree: u32) -> f64 {
        let last = self.read_landmarks(spec).and_then(<[u32]>::last);
        let has_many_cases = spec.real.is_none() && last == Some(&1);
        if has_many_cases { spec.allow_pace(tree) } else { 1.0 }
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
    fn no_setting_lowers_the_noise_below_that_of_the_heaviest_positive_row() {
        let column = |name: &str, kind| Column { name: name.into(), kind };
        for (weight, max_rows) in [1.0, 1.5, 1000.0]
            .into_iter()
            .flat_map(|weight| [1, 1000, 1 << 20, 1 << 30].map(|max_rows| (weight, max_rows)))
        {
            let role = ColumnRole::Weight(WeightBounds::new(weight, None));
            let columns = vec![
                column("x", ColumnKind::Numeric { offset: 0.0, scale_log2: 0 }),
                column("w", ColumnKind::Role(role)),
            ];
            let classes = vec!["0".into(), "1".into()];
            let trees = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
            let trees = BoostSpec { max_rows, ..trees.into_sealed() }
                .with_room(&JobTerms { parties: 3, ..JobTerms::default() });
            for dropped in trees.allow_dropped_bits() {
                let bits = trees.split_rule(dropped).noise_bits + u32::from(dropped);
                let rows = libm::exp2(f64::from(bits) - f64::from(SLOPE_BITS));
                assert!(rows >= 8.0 * weight, "{rows} for {weight} and {max_rows}");
            }
        }
    }
}
