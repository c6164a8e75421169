//! Implements the mark of a job that sets no total for its data set.

use crate::policy::NoiseSpec;

/// Released versions accept this epsilon, and it tightens no limit there.
const NO_TOTAL_EPSILON: f64 = 999_999.5;

/// What limits the epsilon of all jobs on a job's data set.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BudgetLimit {
    /// The owner of each ledger, or else the default.
    SetByOwner,
    /// This total, besides the owner's limit.
    SetByJob(f64),
}

impl BudgetLimit {
    /// Returns the limit of a job with this noise.
    #[must_use]
    pub fn of(noise: &NoiseSpec) -> Self {
        match noise.epsilon == NO_TOTAL_EPSILON {
            true => Self::SetByOwner,
            false => Self::SetByJob(noise.epsilon),
        }
    }

    /// Returns the value of [`NoiseSpec::epsilon`] that stands for this limit.
    #[must_use]
    pub const fn encode(self) -> f64 {
        match self {
            Self::SetByOwner => NO_TOTAL_EPSILON,
            Self::SetByJob(total) => total,
        }
    }
}
