//! Implements the noise of private trees, which follows from the job's multiplier alone.
//!
//! Every round is charged the same rho, 1 / (2 multiplier^2), which a round of rules spends. In edition 7, a level of splits spends less, and
//! the round of the leaves spends what the levels of its tree have left. A job has one set of
//! parties, so each of them has been charged at least what it has spent, after any round.

use quorate_crypto::search::private::{GumbelRule, ROW_BITS, SCORE_RANGE};

use super::BoostSpec;
use super::private::PrivateStep;
use crate::policy::NoiseSpec;
use crate::rejection::{Code, Rejection};

/// The share of a round's rho that a level of splits spends in edition 7.
const SPLIT_SHARE: f64 = 0.75;
/// The factor on all noise. It lowers delta by more than the samplers' truncation adds.
const MARGIN: f64 = 1.001;

/// The noise that each of the three shares adds in a round of private trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrivateNoise {
    /// What is added to a score.
    pub choice: GumbelRule,
    /// The variance of the discrete Gaussian that is added to an open word.
    pub variance: u64,
}

impl PrivateNoise {
    /// Returns the noise of a `round` of the whole training, in a job that begins with round `first`.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if there is no noise, or too much to draw.
    pub fn of(
        trees: &BoostSpec,
        noise: Option<&NoiseSpec>,
        first: u32,
        round: u32,
    ) -> Result<Self, Rejection> {
        let multiplier = noise.map_or(0.0, |noise| MARGIN * noise.multiplier);
        let split_share = if trees.has_rules() { 1.0 } else { SPLIT_SHARE };
        // A choice costs (range / scale)^2 / 8 (Cesar and Rogers, ALT 2021, lemma 3.2).
        let scale = f64::from(SCORE_RANGE) * multiplier / (4.0 * split_share).sqrt();
        let choice = GumbelRule::with_scale(scale).ok_or_else(|| {
            let why = "noise of this size cannot be drawn; raise epsilon or train fewer trees";
            Rejection::new(Code::BadManifest, why)
        })?;
        let (squares, rounds) = match trees.find_private_step(round) {
            PrivateStep::Counts => (trees.square_counts(round).max(1), 1.0),
            // The rounds of a starting model were charged to other rows, or to none.
            PrivateStep::Validation => {
                (1 << (2 * ROW_BITS), round.saturating_sub(first).max(1).into())
            }
            _ => (1 << (2 * ROW_BITS), 1.0 + f64::from(trees.depth) * (1.0 - split_share)),
        };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "below 2^50")]
        let variance = (squares as f64 * multiplier * multiplier / rounds).ceil() as u64;
        Ok(Self { choice, variance })
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::dp::account::{delta_zcdp, rho_of_sigma, sigma_for_zcdp};

    use super::*;

    /// A share has fewer than 2^36 draws, and each is cut off with a probability below 2^-99.
    #[test]
    fn the_margin_pays_for_the_truncation_of_the_noise() {
        for epsilon in [0.01, 0.1, 1.0, 4.0, 10.0] {
            for delta in [1e-12, 1e-6, 1e-3] {
                let rho = rho_of_sigma(MARGIN * sigma_for_zcdp(epsilon, 1, delta));
                let truncation = libm::exp2(36.0 - 99.0) * (1.0 + libm::exp(epsilon));
                assert!(delta_zcdp(rho, epsilon) + truncation < delta, "{epsilon} {delta}");
            }
        }
    }
}
