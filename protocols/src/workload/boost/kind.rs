//! Defines the kinds of boosted trees, and what each kind says about its own protection.
//!
//! Code that describes a model matches every kind, so that a new kind cannot inherit the claims of
//! an old one.

use super::rules::TreeRules;
use super::{BoostSpec, Workload};

/// What a training of boosted trees opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TreeKind {
    /// Histograms.
    Exact,
    /// Exact splits and rounded values, from servers that do not check each other.
    SealedExactValues,
    /// Exact splits, and values with noise.
    SealedExactSplits,
    /// Splits and values from sums with fixed noise.
    Sealed,
    /// Splits and values with differential privacy.
    Private,
}

impl TreeKind {
    /// Returns whether the servers choose the splits on secret shares.
    #[must_use]
    pub const fn is_sealed(self) -> bool {
        match self {
            Self::Exact => false,
            Self::SealedExactValues | Self::SealedExactSplits | Self::Sealed | Self::Private => {
                true
            }
        }
    }

    /// Returns whether values carry fixed noise, a numeric target's gradients are clipped to match
    /// it, and candidates follow the earlier splits.
    #[must_use]
    pub const fn is_blurred(self) -> bool {
        match self {
            Self::Exact | Self::SealedExactValues | Self::Private => false,
            Self::SealedExactSplits | Self::Sealed => true,
        }
    }

    /// Returns whether every sum gets fixed noise before a comparison depends on it.
    #[must_use]
    pub const fn has_noisy_sums(self) -> bool {
        match self {
            Self::Exact | Self::SealedExactValues | Self::SealedExactSplits | Self::Private => {
                false
            }
            Self::Sealed => true,
        }
    }

    /// Describes what a replaced kind of sealed trees gives away.
    #[must_use]
    pub const fn describe_replaced(self) -> Option<&'static str> {
        match self {
            Self::Exact | Self::Sealed | Self::Private => None,
            Self::SealedExactValues => Some(crate::sealed::EXACT_VALUES_REVEAL),
            Self::SealedExactSplits => Some(
                "these sealed trees have edition 6, whose splits carry no noise, so a party that \
                 invents rows can rebuild the others' rows of a rare class, such as frauds",
            ),
        }
    }

    /// Describes the noise of a job without `[privacy]`.
    #[must_use]
    pub const fn describe_noise(self) -> &'static str {
        match self {
            Self::Exact => "none: the sums are exact",
            Self::SealedExactValues => {
                "none on the trees; the opened counts carry fixed noise that draws on no privacy budget"
            }
            Self::SealedExactSplits => {
                "fixed noise on the values and the counts, but none on the splits; it draws on no privacy budget"
            }
            Self::Sealed => {
                "fixed noise on every sum, before a split or a value depends on it; it draws on no privacy budget"
            }
            Self::Private => {
                "noise on every split, value and count, which follows from the epsilon"
            }
        }
    }

    /// Describes what a cheating role can do, unless the trees are exact.
    #[must_use]
    pub const fn describe_cheating(self) -> Option<&'static str> {
        Some(match self {
            Self::Exact => return None,
            Self::SealedExactValues => {
                "This assumes honest roles: a cheating server or party can steer the opened bits."
            }
            Self::SealedExactSplits => {
                "The servers check each other, so one that cheats can only stop the job or bias its own noise. \
                 A party that invents its rows can steer the splits, and rebuild the cases of the others from them."
            }
            Self::Sealed => {
                "The servers check each other, so one that cheats can only stop the job or bias its own noise. \
                 A party that invents its rows can steer the splits, test a known case of the others in one \
                 training, and rebuild their repeated cases."
            }
            Self::Private => {
                "The servers check each other, so one that cheats can only stop the job or bias its own noise."
            }
        })
    }
}

impl BoostSpec {
    /// Returns the kind of these trees.
    #[doc(hidden)]
    #[must_use]
    pub const fn tree_kind(&self) -> TreeKind {
        TreeRules::of(self).kind
    }
}

impl Workload {
    /// Returns the kind of the boosted trees that this workload trains on the parties' rows.
    #[doc(hidden)]
    #[must_use]
    pub const fn tree_kind(&self) -> Option<TreeKind> {
        match self.whole() {
            Self::Boost(trees) => Some(trees.tree_kind()),
            _ => None,
        }
    }
}
