//! The least that an authority or a party asks of a job.

use quorate_crypto::keys::VerifyKey;
use serde::{Deserialize, Serialize};

use super::manifest::Manifest;
use crate::checks::{Check, is_disabled};
use crate::policy::MOST_EPSILON;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// The least a party or authority accepts, pinned in its own configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptanceMinimums {
    /// Least k_min.
    pub k_min: u32,
    /// Least c.
    pub colluders: u32,
    /// Least number of authorities.
    pub authorities: u32,
    /// Signature keys of accepted authorities; empty accepts any (an authority checks only that it
    /// is itself in the list).
    pub accepted: Vec<VerifyKey>,
    /// Whether a job must add noise that [hides records](Manifest::hides_records): the sums of one that does not are exact,
    /// or nearly so, and no account bounds them.
    pub require_noise: bool,
    /// Data sets that jobs with noise may charge; empty accepts any.
    ///
    /// # Security
    /// Whoever creates a job chooses the name. Where accounts are kept under it, only a list keeps
    /// a new name from opening a fresh account for the same data.
    pub data_sets: Vec<Name>,
}

impl Default for AcceptanceMinimums {
    fn default() -> Self {
        Self {
            k_min: 2,
            colluders: 0,
            authorities: 1,
            accepted: Vec::new(),
            require_noise: false,
            data_sets: Vec::new(),
        }
    }
}

impl AcceptanceMinimums {
    /// Checks the manifest of a job that begins here.
    ///
    /// # Errors
    /// [`Code::BelowMinima`] with the minimum that is missed.
    pub fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        self.check_running(manifest)?;
        if !self.require_noise || manifest.has_enough_noise() || manifest.scores_payments() {
            return Ok(());
        }
        let (epsilon, delta) = manifest.epsilon_for_owner().unwrap_or((f64::INFINITY, 0.0));
        refused(format!(
            "the job has epsilon {epsilon:.1} at delta {delta:e}, and at most {MOST_EPSILON} is accepted here: let the job add \
             more noise, or ask the authority's operator to raise `--max-epsilon`"
        ))
    }

    /// Checks the manifest of a job that was accepted here before: the owner may have raised the minimums since. The limit on
    /// epsilon binds new jobs only.
    ///
    /// # Errors
    /// As [`AcceptanceMinimums::check`].
    pub fn check_running(&self, manifest: &Manifest) -> Result<(), Rejection> {
        let accepted = |key: &VerifyKey| self.accepted.is_empty() || self.accepted.contains(key);
        let charged = |name: &Name| self.data_sets.is_empty() || self.data_sets.contains(name);
        let authorities = u32::try_from(manifest.authorities.len()).unwrap_or(u32::MAX);
        let why = if manifest.k_min < self.k_min {
            format!("k_min is {}, at least {} is required here", manifest.k_min, self.k_min)
        } else if manifest.colluders < self.colluders {
            format!("c is {}, at least {} is required here", manifest.colluders, self.colluders)
        } else if authorities < self.authorities {
            format!("{authorities} authorities, at least {} are required here", self.authorities)
        } else if !manifest.authorities.iter().all(|a| accepted(&a.verify)) {
            "an authority of the manifest is not accepted here".to_owned()
        } else {
            match manifest.account() {
                None if self.require_noise && manifest.is_vertical() => {
                    "the job reveals labels without noise, but only jobs with noise are accepted here; give labels an epsilon"
                        .to_owned()
                }
                None if self.require_noise && !manifest.scores_payments() => {
                    "the job adds no noise, but only jobs with noise are accepted here; ask for a private job"
                        .to_owned()
                }
                Some(name) if !charged(&name) && manifest.is_vertical() => format!(
                    "the labels have no account here: it is called {name}, and is opened where the data \
                     sets are listed"
                ),
                Some(name) if !charged(&name) => {
                    let names: Vec<&str> = self.data_sets.iter().map(Name::as_str).collect();
                    format!(
                        "data set {name} has no account here: let privacy.data_set name one of {}",
                        names.join(", ")
                    )
                }
                _ => return Ok(()),
            }
        };
        refused(why)
    }
}

/// What a party or authority accepts: its minimums, and how much noise is enough.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptancePolicy {
    /// The minimums.
    pub minima: AcceptanceMinimums,
    /// Whether any noise is enough for [`AcceptanceMinimums::require_noise`], because the owner's own limit bounds epsilon.
    pub any_epsilon: bool,
}

impl From<AcceptanceMinimums> for AcceptancePolicy {
    fn from(minimums: AcceptanceMinimums) -> Self {
        Self { minima: minimums, any_epsilon: false }
    }
}

impl core::ops::Deref for AcceptancePolicy {
    type Target = AcceptanceMinimums;

    fn deref(&self) -> &AcceptanceMinimums {
        &self.minima
    }
}

impl AcceptancePolicy {
    /// Returns the policy of an owner who limits epsilon to `max_epsilon`. Such a limit requires noise, because no epsilon bounds
    /// exact sums.
    #[must_use]
    pub fn with_limit(mut minimums: AcceptanceMinimums, max_epsilon: Option<f64>) -> Self {
        minimums.require_noise |= max_epsilon.is_some();
        Self { minima: minimums, any_epsilon: max_epsilon.is_some() }
    }

    /// Checks the manifest of a job that begins here.
    ///
    /// # Errors
    /// As [`AcceptanceMinimums::check`].
    pub fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        match self.any_epsilon {
            true => self.minima.check_running(manifest),
            false => self.minima.check(manifest),
        }
    }
}

/// Refuses a job, unless a test looks at what happens without this check.
fn refused(why: String) -> Result<(), Rejection> {
    if is_disabled(Check::Minima) {
        return Ok(());
    }
    Err(Rejection::new(Code::BelowMinima, why))
}
