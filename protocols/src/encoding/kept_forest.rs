//! Implements the kinds of payments jobs within the frozen [`PaymentsJobSpec`].
//!
//! `versions = 0`, which earlier versions reject, marks a job of a kept forest. A scoring job also has
//! `trees = 0`. Its `max_rows` and `rows_per_account` hold the [`ForestId`], and its `depth` the key
//! holder's position in `banks`, from 1. A training by accounts has `rows_per_account = 0`, which earlier
//! versions reject too, and its `trees` and `depth` are those of the network's own forest.

use core::fmt;

use quorate_crypto::merkle::Hash;

use crate::pv4fad::PaymentsParams;
use crate::wire::Name;
use crate::workload::PaymentsJobSpec;

/// The first 96 bits of the id of a forest's training. A role keeps only one forest under each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForestId(u64, u32);

impl From<Hash> for ForestId {
    fn from(training: Hash) -> Self {
        let [a, b, c, d, e, f, g, h, i, j, k, l, ..] = training.0;
        Self(u64::from_be_bytes([a, b, c, d, e, f, g, h]), u32::from_be_bytes([i, j, k, l]))
    }
}

impl fmt::Display for ForestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:08x}", self.0, self.1)
    }
}

/// What a payments job does with its forest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaymentsKind {
    /// It trains on the first days of a file, scores the later ones, and keeps nothing.
    Once,
    /// It trains on the labelled payments, scores the others, and keeps the forest.
    Training,
    /// It scores payments with a kept forest.
    Scoring(ForestId),
}

#[doc(hidden)]
impl PaymentsJobSpec {
    #[must_use]
    pub const fn kind(&self) -> PaymentsKind {
        match (self.versions, self.trees) {
            (0, 0) => PaymentsKind::Scoring(ForestId(self.max_rows, self.rows_per_account)),
            (0, _) => PaymentsKind::Training,
            _ => PaymentsKind::Once,
        }
    }

    #[must_use]
    pub const fn only_scores(&self) -> bool {
        matches!(self.kind(), PaymentsKind::Scoring(_))
    }

    /// Returns whether the job trains a forest that it keeps, or scores with one.
    #[must_use]
    pub const fn has_kept_forest(&self) -> bool {
        !matches!(self.kind(), PaymentsKind::Once)
    }

    /// Returns whether the job trains by accounts, instead of the paper's forest.
    #[must_use]
    pub const fn is_by_accounts(&self) -> bool {
        matches!(self.kind(), PaymentsKind::Training) && self.rows_per_account == 0
    }

    /// Returns the same training by accounts.
    #[must_use]
    pub fn count_by_accounts(self) -> Self {
        Self { rows_per_account: 0, ..self.keep_forest() }
    }

    pub(crate) const fn count_versions(&self) -> u32 {
        if self.has_kept_forest() { 1 } else { self.versions }
    }

    /// Returns the party that decrypts labels, in a scoring job for `quorate-tfhe`.
    #[must_use]
    pub fn find_key_holder(&self) -> Option<&Name> {
        self.banks.get(usize::from(self.depth).checked_sub(1)?).filter(|_| self.only_scores())
    }

    /// Returns the same training, which keeps its forest.
    #[must_use]
    pub fn keep_forest(self) -> Self {
        Self { versions: 0, ..self }
    }

    /// Returns the job that scores payments with the `forest` of this job. It names its own threshold.
    #[must_use]
    pub fn to_scoring(&self, forest: ForestId) -> Self {
        let ForestId(max_rows, rows_per_account) = forest;
        Self { trees: 0, depth: 0, max_rows, rows_per_account, alert_at: None, ..self.clone() }
    }

    /// Returns this scoring job with a key holder, who decrypts at most `labels` labels.
    #[must_use]
    pub fn add_key_holder(mut self, key_holder: Name, labels: u64) -> Self {
        let position = self.banks.partition_point(|bank| *bank < key_holder);
        self.banks.insert(position, key_holder);
        self.depth = u16::try_from(position.saturating_add(1)).unwrap_or(u16::MAX);
        self.queries.total = labels;
        self
    }
}

#[doc(hidden)]
impl PaymentsParams {
    /// As [`PaymentsJobSpec::is_by_accounts`].
    #[must_use]
    pub const fn is_by_accounts(&self) -> bool {
        self.rows_per_account == 0
    }
}
