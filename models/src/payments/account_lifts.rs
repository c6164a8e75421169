//! Implements the lifts of the method by accounts (`docs/spec/payments.md`, "From counts to lifts").

use quorate_protocols::pv4fad::forest::{BITS, CLASSES, LABELS};
use serde::{Deserialize, Serialize};

/// The prior weight of the candidate that flags have no effect.
const NO_EFFECT: f64 = 0.75;
/// The candidates' exponents, in quarters.
const SOFT_QUARTERS: std::ops::RangeInclusive<i32> = -12..=28;
const HARD_QUARTERS: std::ops::RangeInclusive<i32> = -12..=40;
/// An account keeps its whole lift up to this multiple of the mean number of payments.
const BUSY: f64 = 3.0;

/// The base-2 logarithms of the factors by which the soft and the hard share are higher among anomalous rows.
#[derive(Clone, Copy, Default)]
struct Effect {
    soft: f64,
    hard: f64,
}

impl Effect {
    /// Returns the candidates with their prior weights.
    fn list_candidates() -> Vec<(Self, f64)> {
        let mut candidates = Vec::new();
        for soft in SOFT_QUARTERS.map(|quarters| f64::from(quarters) / 4.0) {
            for hard in HARD_QUARTERS.map(|quarters| f64::from(quarters) / 4.0) {
                let soft_distance = (soft - 1.0) / 1.5;
                let hard_distance = (hard - soft - 1.0) / 2.0;
                let squares = soft_distance * soft_distance + hard_distance * hard_distance;
                candidates.push((Self { soft, hard }, libm::exp(-squares / 2.0)));
            }
        }
        let total: f64 = candidates.iter().map(|(_, weight)| weight).sum();
        candidates.iter_mut().for_each(|(_, weight)| *weight *= (1.0 - NO_EFFECT) / total);
        candidates.push((Self::default(), NO_EFFECT));
        candidates
    }

    /// Returns the lifts of the severities, whose mean over the normal rows' `shares` is 1.
    fn to_lifts(self, shares: [f64; CLASSES]) -> [f64; CLASSES] {
        let factors = [1.0, libm::exp2(self.soft), libm::exp2(self.hard)];
        let mean: f64 = factors.iter().zip(shares).map(|(factor, share)| factor * share).sum();
        factors.map(|factor| factor / mean)
    }
}

/// The two cells of one side, as the training has opened them.
#[derive(Clone, Copy)]
pub(super) struct SideCounts {
    /// The normal rows, and the anomalous ones.
    pub(super) rows: [u64; LABELS],
    /// For each label, the rows that are at least soft, and the hard ones.
    pub(super) counts: [[i64; BITS]; LABELS],
    /// The deviation of the noise in each count.
    pub(super) sigma: f64,
}

impl SideCounts {
    /// Returns the shares of the severities among the normal rows.
    fn estimate_shares(&self) -> [f64; CLASSES] {
        let rows = self.rows[0] as f64;
        let [flagged, hard] = self.counts[0].map(|count| count as f64);
        let hard = hard.max(0.0);
        let least = self.sigma.max(1.0).min(rows);
        let counts = [rows - flagged, flagged - hard, hard].map(|count| count.clamp(least, rows));
        let total: f64 = counts.iter().sum();
        counts.map(|count| count / total)
    }

    /// Returns the Gaussian log-likelihood of the anomalous cell's counts under an `effect`, up to a constant.
    fn rate_effect(&self, effect: Effect, shares: [f64; CLASSES]) -> f64 {
        let lifts = effect.to_lifts(shares);
        let hard_share = lifts[2] * shares[2];
        let flagged_share = lifts[1] * shares[1] + hard_share;

        // The shares are estimates too, so the normal cell's noise and chance add to those of the anomalous one.
        let rows = self.rows[1] as f64;
        let ratio = rows / self.rows[0] as f64;
        let noise = self.sigma * self.sigma * (1.0 + ratio * ratio) + 0.25;
        let chance = rows * (1.0 + ratio);
        let flagged_variance = noise + chance * flagged_share * (1.0 - flagged_share);
        let hard_variance = noise + chance * hard_share * (1.0 - hard_share);
        let covariance = chance * hard_share * (1.0 - flagged_share);
        let determinant = flagged_variance * hard_variance - covariance * covariance;

        let flagged_error = self.counts[1][0] as f64 - rows * flagged_share;
        let hard_error = self.counts[1][1] as f64 - rows * hard_share;
        let squares = flagged_error * flagged_error * hard_variance
            - 2.0 * flagged_error * hard_error * covariance
            + hard_error * hard_error * flagged_variance;
        -(squares / determinant + libm::log(determinant)) / 2.0
    }

    /// Returns the lift of each severity, at the posterior mean of the effect.
    pub(super) fn find_lifts(&self) -> [f64; CLASSES] {
        if self.rows.contains(&0) {
            return [1.0; CLASSES];
        }
        let shares = self.estimate_shares();
        let mut candidates = Effect::list_candidates();
        for (effect, weight) in &mut candidates {
            *weight = libm::log(*weight) + self.rate_effect(*effect, shares);
        }
        let highest = candidates.iter().map(|(_, log)| *log).fold(f64::NEG_INFINITY, f64::max);
        let mut sum = Effect::default();
        let mut total = 0.0;
        for (effect, log) in candidates {
            let weight = libm::exp(log - highest);
            sum.soft += weight * effect.soft;
            sum.hard += weight * effect.hard;
            total += weight;
        }
        Effect { soft: sum.soft / total, hard: sum.hard / total }.to_lifts(shares)
    }
}

/// The lifts of the payers, or of the payees.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct SideLifts {
    pub(super) lifts: [f64; CLASSES],
    /// The mean number of training payments in a row of this side.
    pub(super) mean_payments: f64,
}

impl SideLifts {
    /// Returns the lifts of an account with so many training `payments`. A flag says little about one of very many.
    pub(super) fn fade(&self, payments: f64) -> [f64; CLASSES] {
        let kept = (BUSY * self.mean_payments / payments.max(1.0)).min(1.0);
        self.lifts.map(|lift| 1.0 + (lift - 1.0) * kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected lifts come from an independent implementation in NumPy.
    #[test]
    fn lifts_are_those_of_the_posterior_mean() {
        let cases = [
            ([2000, 60], [[150, 14], [31, 17]], 4.5, [0.5798488, 3.286238, 34.31081]),
            ([2000, 60], [[150, 14], [5, -2]], 4.5, [0.9989434, 1.008846, 1.05368]),
            ([1000, 100], [[91, -9], [52, 40]], 4.0, [0.5318599, 1.68766, 91.74059]),
            ([27, 3], [[0, 0], [3, 3]], 0.0, [0.2986418, 1.438875, 19.4978]),
        ];
        for (rows, counts, sigma, expected) in cases {
            let found = SideCounts { rows, counts, sigma }.find_lifts();
            let is_close = found.iter().zip(expected).all(|(a, b)| (a / b - 1.0).abs() < 1e-6);
            assert!(is_close, "{found:?} for {counts:?}");
        }
    }

    #[test]
    fn any_counts_give_positive_lifts_and_an_empty_cell_gives_ones() {
        let extremes = [i64::MIN, 0, i64::MAX];
        for rows in [[0, 0], [0, 9], [9, 0], [1, 1], [1 << 24, 3], [3, 1 << 24]] {
            for (a, b) in extremes.into_iter().flat_map(|a| extremes.map(|b| (a, b))) {
                for sigma in [0.0, 1e9] {
                    let lifts = SideCounts { rows, counts: [[a, b], [b, a]], sigma }.find_lifts();
                    assert!(lifts.iter().all(|lift| lift.is_normal() && *lift > 0.0), "{lifts:?}");
                    assert!(!rows.contains(&0) || lifts == [1.0; CLASSES]);
                }
            }
        }
    }

    #[test]
    fn a_lift_fades_beyond_three_times_the_mean_number_of_payments() {
        let side = SideLifts { lifts: [0.5, 1.0, 9.0], mean_payments: 4.0 };
        assert_eq!([0.0, 12.0].map(|payments| side.fade(payments)), [side.lifts; 2]);
        assert_eq!(side.fade(48.0), [0.875, 1.0, 3.0]);
    }
}
