//! Implements the last round of private rules with validation rows, which counts them by their scores or errors.
//!
//! # Security
//! A validation row enters no other round. So this round has the noise with which it costs that row what all earlier
//! rounds of the job have charged, and it charges nothing.

use super::monotone::to_value;
use super::{Boost, Workload};

/// The cells of each class.
pub const VALIDATION_CELLS: usize = 20;
/// The first and the last cut, in log-odds above the initial score.
const CUTS: [f64; 2] = [-2.0, 7.5];

impl Boost {
    /// Returns the cell of a validation row's score.
    #[doc(hidden)]
    #[must_use]
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
    pub fn find_validation_cell(&self, score: i64) -> usize {
        let share = (to_value(score.saturating_sub(self.base)) - CUTS[0]) / (CUTS[1] - CUTS[0]);
        ((1.0 + share * (VALIDATION_CELLS - 2) as f64) as usize).min(VALIDATION_CELLS - 1)
    }
}

impl Workload {
    /// Returns the round of this job that counts the validation rows of private rules.
    #[doc(hidden)]
    #[must_use]
    pub const fn find_uncharged_round(&self) -> Option<u32> {
        match self.whole() {
            Self::Boost(spec) if spec.is_private() && spec.opens_validation() => {
                self.rounds().checked_sub(1)
            }
            _ => None,
        }
    }

    /// Returns whether a round costs anything, if the job has noise.
    pub(crate) fn is_charged(&self, round: u32) -> bool {
        self.find_uncharged_round() != Some(round)
    }
}
