//! What the noise of a job guarantees.

use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma, sigma_for_zcdp};

use super::manifest::Manifest;
use crate::policy::{MOST_EPSILON, NoiseSpec, OWNER_DELTA};
use crate::workload::{LabelPrivacy, Workload};

impl Manifest {
    /// Returns epsilon and delta of the whole job, or `None` if it adds no noise.
    ///
    /// They protect a label in a vertical job, an account in a payments job, and a record or a party in all other jobs.
    #[must_use]
    pub fn epsilon(&self) -> Option<(f64, f64)> {
        if let Workload::Vertical(spec) = &self.workload {
            return match spec.labels {
                LabelPrivacy::Noise { epsilon, delta } => Some((epsilon, delta)),
                LabelPrivacy::Visible => None,
            };
        }
        let noise = self.privacy.noise()?;
        Some((noise.epsilon_of(self.workload.charges()), noise.delta))
    }

    /// Returns [`Manifest::epsilon`] at a delta of at most [`OWNER_DELTA`], because a larger delta makes any epsilon look small.
    pub(crate) fn epsilon_for_owner(&self) -> Option<(f64, f64)> {
        let (epsilon, delta) = self.epsilon()?;
        if delta <= OWNER_DELTA {
            return Some((epsilon, delta));
        }
        let epsilon = match self.privacy.noise() {
            Some(noise) => NoiseSpec { delta: OWNER_DELTA, ..noise.clone() }
                .epsilon_of(self.workload.charges()),
            None => epsilon_zcdp(rho_of_sigma(sigma_for_zcdp(epsilon, 1, delta)), OWNER_DELTA),
        };
        Some((epsilon, OWNER_DELTA))
    }

    /// Returns whether the noise is enough for an owner who requires noise.
    pub(crate) fn has_enough_noise(&self) -> bool {
        self.epsilon_for_owner().is_some_and(|(epsilon, _)| epsilon <= MOST_EPSILON)
    }

    /// Returns whether the job adds noise that hides a record: epsilon of the whole job is at most [`MOST_EPSILON`].
    ///
    /// # Security
    /// Only such noise replaces the rules for exact sums. The creator of a job chooses epsilon, so a table `[privacy]` alone
    /// promises nothing.
    #[must_use]
    pub fn hides_records(&self) -> bool {
        if let Workload::Vertical(_) = self.workload {
            return self.epsilon().is_some_and(|(epsilon, _)| epsilon <= MOST_EPSILON);
        }
        self.privacy.noise().is_some_and(|noise| noise.hides_records(self.workload.charges()))
    }
}
