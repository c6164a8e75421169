//! States the size of the noise in the counts of sealed trees, for the servers that add it and for
//! all code that reads such a count.

use super::blur::REACH_WEIGHT;
use super::noisy_bins::{ROUNDS, count_numbers};
use super::{BoostSpec, Workload};

/// The variances of the noise in the counts of sealed trees.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CountNoise {
    /// In a cell of a sketch, and in the total of the rows.
    pub sketch: u64,
    /// In a cell of the validation table.
    pub validation: u64,
}

impl CountNoise {
    /// Returns the noise in the opened counts of a workload. It is zero unless the trees are sealed,
    /// and also for private trees, whose noise follows from their budget.
    #[must_use]
    pub fn of(workload: &Workload) -> Self {
        match workload.find_sealed(0) {
            Some((spec, _)) if !spec.is_private() => Self::of_draws(spec, count_draws(spec)),
            _ => Self::default(),
        }
    }

    /// Returns the noise of so many draws.
    pub(super) fn of_draws(spec: &BoostSpec, draws: u64) -> Self {
        // A row adds 1 to a count of each numeric column in each round, so all these counts
        // together move by at most the deviation of one draw.
        let of_target = if spec.has_reach() { REACH_WEIGHT.pow(2) } else { 0 };
        let sketch = (u64::from(ROUNDS) * count_numbers(spec) + of_target).max(36);
        // A validation row counts once for each output.
        Self { sketch: draws * sketch, validation: draws * 4 * spec.outputs() as u64 }
    }
}

/// Returns the draws in an opened count. Checked trees have three shares, of which one draws twice.
/// In edition 5, each authority draws once.
pub(super) const fn count_draws(spec: &BoostSpec) -> u64 {
    if spec.is_blurred() { 4 } else { 2 }
}
