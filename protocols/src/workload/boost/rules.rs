//! Implements the table of the editions of boosted trees. Running jobs and stored models keep their
//! edition, so a row of the table never changes, and new rules get a new row.

use super::BoostSpec;
use super::kind::TreeKind;

/// The rules of the first trees, which only stored jobs and models have.
pub(crate) const FIRST_EDITION: u8 = 1;
/// The latest rules under which trees grow one after another.
pub const SEQUENTIAL_EDITION: u8 = 2;
/// The latest rules under which one tree of each output begins in every round.
pub(super) const STAGGERED_EDITION: u8 = 3;
/// The latest rules of exact trees; see [`BoostSpec::edition`].
pub const BOOST_EDITION: u8 = 4;
/// The rules of sealed trees whose values are exact up to rounding.
pub const SEALED_EDITION: u8 = 5;
/// The rules of sealed trees whose values carry noise, but whose splits are exact.
pub const BLURRED_EDITION: u8 = 6;
/// The rules of complete private trees: sealed trees with differential privacy.
pub const PRIVATE_EDITION: u8 = 7;
/// The rules of sealed trees in which every sum gets noise before anything depends on it.
pub const NOISY_SUMS_EDITION: u8 = 8;
/// The rules of private trees that are chains of conditions, and grow side by side.
pub const RULES_EDITION: u8 = 9;
/// The rules of such trees for every target, of which two begin in a round.
pub const PAIRED_RULES_EDITION: u8 = 10;
/// The editions that no new job may have. Their stored jobs and models still open.
pub const RETIRED_EDITIONS: [u8; 4] =
    [FIRST_EDITION, SEALED_EDITION, BLURRED_EDITION, PRIVATE_EDITION];
/// The highest edition that this version knows.
pub const LAST_EDITION: u8 = PAIRED_RULES_EDITION;

/// The rules that an edition stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TreeRules {
    /// How numbers are cut into bins.
    pub binning: Binning,
    /// How splits and leaves follow from the sums.
    pub splitting: Splitting,
    /// When trees begin, if their settings allow them to overlap.
    pub growth: Growth,
    /// Whether the state names each finished tree, so that a later job can continue from them.
    pub names_trees: bool,
    /// What a training opens.
    pub kind: TreeKind,
}

/// How numbers are cut into bins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Binning {
    /// Between whole buckets, from one sketch over all classes.
    Coarse,
    /// Within buckets, from two sketches of each class.
    Fine,
    /// Within buckets, from counts with noise.
    Noisy,
}

/// How splits and leaves follow from the sums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Splitting {
    /// A leaf has `min_rows` rows and any value. A round opens the left child, and an unforeseen
    /// missing value goes right.
    Plain,
    /// `max_step` bounds a leaf. A round opens the lighter child, and an unforeseen missing value
    /// goes with most rows.
    Bounded,
}

/// When trees begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Growth {
    /// After the previous tree is complete.
    Sequential,
    /// One tree of each output in every round.
    Staggered,
    /// Several trees of each output in every round.
    Bundled,
    /// One chain of conditions in every round, whatever the learning rate is.
    Rules,
    /// Two such chains in every round.
    PairedRules,
}

impl TreeRules {
    /// Returns the rules of these trees. Checking a job rejects an unknown edition.
    #[inline]
    #[must_use]
    pub const fn of(trees: &BoostSpec) -> Self {
        use Binning::{Coarse, Fine, Noisy};
        use Growth::{Bundled, PairedRules, Rules, Sequential, Staggered};
        use Splitting::{Bounded, Plain};
        use TreeKind::{Exact, Private, Sealed, SealedExactSplits, SealedExactValues};
        let (binning, splitting, growth, names_trees, kind) = match trees.edition {
            SEQUENTIAL_EDITION => (Fine, Bounded, Sequential, true, Exact),
            STAGGERED_EDITION => (Fine, Bounded, Staggered, true, Exact),
            BOOST_EDITION => (Fine, Bounded, Bundled, true, Exact),
            SEALED_EDITION => (Noisy, Bounded, Bundled, true, SealedExactValues),
            BLURRED_EDITION => (Noisy, Bounded, Bundled, true, SealedExactSplits),
            PRIVATE_EDITION => (Noisy, Bounded, Sequential, true, Private),
            NOISY_SUMS_EDITION => (Noisy, Bounded, Bundled, true, Sealed),
            RULES_EDITION => (Noisy, Bounded, Rules, true, Private),
            PAIRED_RULES_EDITION => (Noisy, Bounded, PairedRules, true, Private),
            _ => (Coarse, Plain, Sequential, false, Exact),
        };
        Self { binning, splitting, growth, names_trees, kind }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Column, ColumnKind, JobTerms, Schema, Workload};

    /// Otherwise an aggregator would train exact trees for a client that asks for a safer kind.
    #[test]
    fn a_later_edition_is_rejected_instead_of_replaced() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let schema = Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] };
        for has_noise in [false, true] {
            let terms = JobTerms { parties: 3, has_noise, ..JobTerms::default() };
            let is_accepted = |edition| {
                let trees = BoostSpec { edition, ..BoostSpec::default_for(schema.clone()) };
                Workload::Boost(trees).settled(&terms).check().is_ok()
            };
            let editions = [FIRST_EDITION, BOOST_EDITION, LAST_EDITION + 1, u8::MAX];
            assert_eq!(editions.map(is_accepted), [true, true, false, false]);
        }
    }
}
