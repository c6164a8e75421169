//! Implements the rule by which the forest's noisy counts become lifts: only the part of a count beyond its noise is a signal.
//!
//! Source: `docs/spec/payments.md`, "The paper's forest".

use super::{BITS, CLASSES, LABELS, ONE};

/// The deviations within which a count says nothing.
const DEVIATIONS: f64 = 3.0;
/// The least part of its expected share that a class keeps.
const LEAST_PART: f64 = 0.1;

/// The rows of one label, and their opened thermometer counts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LabelCounts {
    pub(super) rows: f64,
    pub(super) bits: [f64; BITS],
    /// Of the noise in each count.
    pub(super) variance: f64,
}

impl LabelCounts {
    /// Returns the count and the noise's variance of the soft and of the hard rows.
    fn list_flagged(&self) -> [(f64, f64); BITS] {
        let [flagged, hard] = self.bits;
        [(flagged - hard, 2.0 * self.variance), (hard, self.variance)]
    }

    /// Returns the classes' shares: the `expected` ones, except as far as a count is beyond its noise and chance.
    fn correct(&self, expected: [f64; CLASSES]) -> [f64; CLASSES] {
        if self.rows < 1.0 {
            return expected;
        }
        let ([clean, soft, hard], [of_soft, of_hard]) = (expected, self.list_flagged());
        let change = |share: f64, (count, variance): (f64, f64)| {
            let expected = share * self.rows;
            let room = DEVIATIONS * libm::sqrt(variance + expected);
            let excess = count.max(0.0).min(self.rows) - expected;
            (excess - excess.max(-room).min(room)).max((LEAST_PART - 1.0) * expected) / self.rows
        };
        let (more_soft, more_hard) = (change(soft, of_soft), change(hard, of_hard));
        let clean = (clean - more_soft - more_hard).max(LEAST_PART * clean);
        [clean, soft + more_soft, hard + more_hard]
    }
}

/// The share of each class among the normal rows, and among the anomalous ones. All are positive.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClassShares([[f64; CLASSES]; LABELS]);

impl ClassShares {
    /// Estimates the shares. Without a signal, the anomalous rows have those of the normal ones.
    pub(super) fn estimate([normal, anomalous]: [LabelCounts; LABELS]) -> Self {
        if normal.rows < 1.0 {
            return Self([[1.0; CLASSES]; LABELS]);
        }
        let share = |(count, variance): (f64, f64)| {
            count.max(libm::sqrt(variance)).max(1.0).min(normal.rows) / normal.rows
        };
        let [soft, hard] = normal.list_flagged().map(share);
        let shares = [share(((1.0 - soft - hard) * normal.rows, normal.variance)), soft, hard];
        Self([shares, anomalous.correct(shares)])
    }

    /// Returns the shares in a part of these rows.
    pub(super) fn refine(self, [normal, anomalous]: [LabelCounts; LABELS]) -> Self {
        let [of_normal, of_anomalous] = self.0;
        Self([normal.correct(of_normal), anomalous.correct(of_anomalous)])
    }

    /// Returns how much more frequent each class is among the anomalous rows.
    pub(super) fn list_lifts(self) -> [f64; CLASSES] {
        let [normal, mut lifts] = self.0;
        lifts.iter_mut().zip(normal).for_each(|(lift, share)| *lift /= share);
        lifts
    }
}

/// Returns the score whose odds are `lift` times those of `score`. A score of 1 is [`ONE`].
#[must_use]
pub fn lift_score(score: u64, lift: f64) -> u64 {
    let (anomalous, normal) = (score as f64 * lift, ONE.saturating_sub(score) as f64);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 2^32")]
    let lifted = libm::rint(ONE as f64 * anomalous / (anomalous + normal)) as u64;
    lifted.min(ONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the lifts at the root of a forest, from the opened `counts` of its normal and its anomalous `rows`.
    fn find_lifts(
        rows: [u64; LABELS],
        counts: [[i64; BITS]; LABELS],
        sigma: f64,
    ) -> [f64; CLASSES] {
        let count_label = |label: usize| LabelCounts {
            rows: rows[label] as f64,
            bits: counts[label].map(|count| count as f64),
            variance: sigma * sigma,
        };
        ClassShares::estimate([0, 1].map(count_label)).list_lifts()
    }

    #[test]
    fn a_lift_is_the_part_of_a_count_beyond_its_noise() {
        // Hard: n0 = 4 of 1,000, so e = 0.4 of 100, and 40 moves by 3 sqrt(4 + 0.4). Soft: e = 10, and 12 is within its noise.
        let hard = 40.0 - 3.0 * 4.4f64.sqrt();
        let expected = [(1.0 - 0.1 - hard / 100.0) / 0.896, 1.0, hard / 0.4];
        let found = find_lifts([1000, 100], [[104, 4], [52, 40]], 2.0);
        assert!(found.iter().zip(expected).all(|(a, b)| (a - b).abs() < 1e-12), "{found:?}");
        // A negative n0 is raised to the deviation.
        assert_eq!(
            find_lifts([1000, 100], [[91, -9], [52, 40]], 4.0)[2],
            (40.0 - 3.0 * 16.4f64.sqrt()) / 100.0 / 0.004
        );
        assert_eq!(lift_score(ONE / 2, 3.0), ONE / 4 * 3);
    }

    #[test]
    fn counts_within_their_noise_give_the_lift_one_and_no_count_gives_zero() {
        for counts in [[[20, -5], [9, 12]], [[-30, 8], [-11, -14]], [[900, 400], [90, 40]]] {
            assert_eq!(find_lifts([1000, 100], counts, 5.0), [1.0; CLASSES]);
        }
        let extremes = [i64::MIN, 0, i64::MAX];
        for rows in [[0, 0], [0, 9], [9, 0], [1, 1], [1 << 24, 3]] {
            for (a, b) in extremes.into_iter().flat_map(|a| extremes.map(|b| (a, b))) {
                for sigma in [0.0, 1e9] {
                    let lifts = find_lifts(rows, [[a, b], [b, a]], sigma);
                    assert!(lifts.iter().all(|lift| lift.is_normal() && *lift > 0.0), "{lifts:?}");
                }
            }
        }
    }
}
