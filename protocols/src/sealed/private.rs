//! Implements the noise of private trees, which follows from the job's multiplier alone.
//!
//! Every round is charged the same rho, 1 / (2 multiplier^2). A level of splits spends less, and
//! the round of the leaves spends what the levels of its tree have left. A job has one set of
//! parties, so each of them has been charged at least what it has spent, after any round.

use quorate_crypto::keys::Identity;
use quorate_crypto::search::private::{GumbelRule, ROW_BITS, SCORE_RANGE, choose_vartime};
use quorate_crypto::sum::Label;

use super::authority::prepare_open_noise;
use super::round::SealedRound;
use crate::job::Manifest;
use crate::payload::OpenedSum;
use crate::policy::NoiseSpec;
use crate::rejection::{Code, Rejection};
use crate::workload::BoostSpec;
use crate::workload::boost::private::PrivateStep;
use crate::workload::boost::private_bins::read_classes;

/// The share of a round's rho that a level of splits spends.
const SPLIT_SHARE: f64 = 0.75;
/// The factor on all noise. It lowers delta by more than the samplers' truncation adds.
const MARGIN: f64 = 1.001;
/// Cases times the root of rho / 2 below which no joint model has beaten a bank's own. At epsilon 4,
/// these are about 1,000 cases.
const LEAST_SIGNAL: f64 = 400.0;

/// The noise that each of two servers adds in a round of private trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrivateNoise {
    /// What the aggregator and the searcher add to a score.
    pub choice: GumbelRule,
    /// The variance of the discrete Gaussian that the searcher and the dealer add to an open word.
    pub variance: u64,
}

impl PrivateNoise {
    /// Returns the noise of a `round` of the whole training.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if there is no noise, or too much to draw.
    pub fn of(trees: &BoostSpec, noise: Option<&NoiseSpec>, round: u32) -> Result<Self, Rejection> {
        let multiplier = noise.map_or(0.0, |noise| MARGIN * noise.multiplier);
        // A choice costs (range / scale)^2 / 8 (Cesar and Rogers, ALT 2021, lemma 3.2).
        let scale = f64::from(SCORE_RANGE) * multiplier / (4.0 * SPLIT_SHARE).sqrt();
        let choice = GumbelRule::with_scale(scale).ok_or_else(|| {
            let why = "noise of this size cannot be drawn; raise epsilon or train fewer trees";
            Rejection::new(Code::BadManifest, why)
        })?;
        let (squares, rounds) = match trees.find_private_step(round) {
            PrivateStep::Counts => (trees.square_counts(round).max(1), 1.0),
            _ => (1 << (2 * ROW_BITS), 1.0 + f64::from(trees.depth) * (1.0 - SPLIT_SHARE)),
        };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "below 2^50")]
        let variance = (squares as f64 * multiplier * multiplier / rounds).ceil() as u64;
        Ok(Self { choice, variance })
    }
}

impl Manifest {
    /// Returns the noise that the parties add. The servers add that of private trees.
    #[doc(hidden)]
    #[must_use]
    pub fn noise_of_parties(&self) -> Option<&NoiseSpec> {
        self.privacy.noise().filter(|_| !self.workload.has_private_trees())
    }

    /// Returns a warning if the `first` result of new private trees counts too few cases for the
    /// job's epsilon.
    #[doc(hidden)]
    #[must_use]
    pub fn warn_of_few_cases(&self, first: &OpenedSum) -> Option<String> {
        let is_new = self.workload.has_private_trees() && self.workload.continued().is_none();
        let (noise, rounds) = (self.privacy.noise().filter(|_| is_new)?, self.workload.rounds());
        let [negative, positive] = read_classes(first.body.split_last()?.1);
        let (cases, epsilon) = (negative.min(positive), noise.epsilon_of(rounds));
        let needed = LEAST_SIGNAL * 2.0 * noise.multiplier / f64::from(rounds).sqrt();
        (cases < needed).then(|| {
            format!(
                "all parties together have about {cases:.0} rows of the rarer class, but epsilon \
                 {epsilon:.2} needs about {needed:.0}, so this model alone will probably be worse \
                 than your own. To save the rest of the budget, cancel the job (quorate job cancel); \
                 then use more months or parties, or sealed trees"
            )
        })
    }
}

/// Returns the result that the servers open for the `sum` of a round of private trees, given the
/// secret keys of the aggregator, the searcher and the dealer. Only a reference has these.
///
/// # Errors
/// As [`SealedRound::of`], and [`Code::WrongLength`] for another sum.
pub fn open_in_clear(
    manifest: &Manifest,
    (round, label): (u32, Label),
    sum: &[i64],
    [aggregator, searcher, dealer]: [&Identity; 3],
) -> Result<OpenedSum, Rejection> {
    let layout = SealedRound::of(manifest, round, 0)?;
    let parts = sum.split_at_checked(layout.sealed.len()).filter(|own| own.1.len() == layout.open);
    let (scores, open) =
        parts.ok_or_else(|| Rejection::new(Code::WrongLength, "the sum is of another round"))?;
    let [own, peer] = [aggregator, searcher].map(|keys| layout.derive_lots(keys, label));
    let (gumbels, width) = (own.add_gumbels(&peer), layout.shape.candidates);
    let nodes = scores.chunks(width).zip(gumbels.chunks(width));
    let mut body = Vec::from_iter(nodes.map(|own| choose_vartime(own.0, own.1).cast_signed()));
    // The aggregator subtracts the keys, and so their noise.
    let mut noise = vec![0; open.len()];
    for authority in [searcher, dealer] {
        noise.iter_mut().for_each(prepare_open_noise(&layout, (authority, label))?);
    }
    body.extend(open.iter().zip(noise).map(|(sum, noise)| sum.wrapping_sub_unsigned(noise)));
    body.push(layout.find_deviation());
    Ok(OpenedSum { rows: 0, body })
}

#[cfg(test)]
mod tests {
    use quorate_crypto::dp::account::{delta_zcdp, rho_of_sigma, sigma_for_zcdp};

    use super::*;

    /// A job has fewer than 2^33 draws, and each is cut off with a probability below 2^-99.
    #[test]
    fn the_margin_pays_for_the_truncation_of_the_noise() {
        for epsilon in [0.01, 0.1, 1.0, 4.0, 10.0] {
            for delta in [1e-12, 1e-6, 1e-3] {
                let rho = rho_of_sigma(MARGIN * sigma_for_zcdp(epsilon, 1, delta));
                let truncation = libm::exp2(33.0 - 99.0) * (1.0 + libm::exp(epsilon));
                assert!(delta_zcdp(rho, epsilon) + truncation < delta, "{epsilon} {delta}");
            }
        }
    }
}
