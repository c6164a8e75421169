//! Implements what a manifest of private trees says of their noise, and their reference in the clear.

use quorate_crypto::keys::Identity;
use quorate_crypto::search::private::choose_vartime;
use quorate_crypto::sum::Label;

use super::authority::prepare_open_noise;
use super::round::SealedRound;
use crate::job::Manifest;
use crate::payload::OpenedSum;
use crate::policy::NoiseSpec;
use crate::rejection::{Code, Rejection};
use crate::workload::boost::private_bins::read_classes;

/// Cases times the root of rho / 2 below which no joint model has beaten a bank's own. At epsilon 4,
/// these are about 1,000 cases.
const LEAST_SIGNAL: f64 = 400.0;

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
