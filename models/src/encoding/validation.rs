//! Implements the mark of a job that chooses its validation rows by their values.

use quorate_protocols::workload::{BoostSpec, TrainSpec};

/// The upper half of such a job's seed. Marked seeds stay below 2^53, for JSON.
const SEED_MARK: u64 = 0xC_07E7;

/// What decides whether a row is a validation row, unless the job names a column of dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValidationRule {
    /// The row's values alone.
    ByValues,
    /// The row's position: for trees among equal rows, and otherwise in its party's table.
    ByPosition,
}

impl ValidationRule {
    pub(crate) const fn of_weights(training: &TrainSpec) -> Self {
        Self::of_seed(training.seed)
    }

    pub(crate) const fn of_trees(trees: &BoostSpec) -> Self {
        if trees.is_sealed() { Self::ByValues } else { Self::of_seed(trees.seed) }
    }

    const fn of_seed(seed: u64) -> Self {
        if seed >> 32 == SEED_MARK { Self::ByValues } else { Self::ByPosition }
    }
}

/// Returns the seed with which a job follows [`ValidationRule::ByValues`].
pub(crate) const fn seed_validation_by_values(seed: u64) -> u64 {
    match ValidationRule::of_seed(seed) {
        ValidationRule::ByValues => seed,
        ValidationRule::ByPosition => (SEED_MARK << 32) | ((seed ^ (seed >> 32)) & 0xffff_ffff),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_marked_once() {
        for seed in [0, 7, u64::MAX - 1] {
            let marked = seed_validation_by_values(seed);
            assert_eq!(ValidationRule::of_seed(seed), ValidationRule::ByPosition);
            assert_eq!(ValidationRule::of_seed(marked), ValidationRule::ByValues);
            assert_eq!(seed_validation_by_values(marked), marked);
        }
    }
}
