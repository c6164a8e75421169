//! Keeps a job's rows the same in all of its rounds, even if the party restarts with other flags.
//!
//! The stored copy fixes the table, but flags such as `--max-unusable-share` decide which of its rows count.
//!
//! # Security
//! If one party's rows changed between two exact rounds, the difference of the sums would reveal the changed rows.

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::wire::{decode_own, encode};
use serde::{Deserialize, Serialize};

use super::TableMemory;
use crate::learn::data::Dataset;
use crate::store::Batch;

/// Kind of the records with the rows that count in a running job, by the job's id.
pub(crate) const PINNED: &str = "table-pinned";

/// The party was started with flags that would change a running job's rows. It stays in the job, so that its owner can correct them.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChangedRows {
    #[error(
        "this job began with another data set than `{0}`, and two sums would reveal the difference; start the party with the same \
         --data-set as before, or create a new job"
    )]
    DataSet(String),
    #[error(
        "other rows count now than in this job's earlier rounds, and two sums would reveal the difference; start the party with the \
         same flags as before, such as --max-unusable-share, or create a new job"
    )]
    Counted,
}

/// The rows that a job has received.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct PinnedRows {
    /// Version of the table. Before its first sum, a job can ask for an earlier version.
    version: Option<u32>,
    hash: [u8; 16],
    /// Whether none of the rows counts, because too many values are unusable.
    are_lost: bool,
    /// Whether the owner has agreed that a change may show.
    has_consent: bool,
}

impl PinnedRows {
    /// Returns whether a later round may get these rows, if the earlier rounds got `before`.
    fn may_follow(self, before: Self) -> bool {
        // An owner who withdraws the consent also withdraws the changed table, whose rows the job has already shown.
        let has_same_table = self.hash == before.hash || before.has_consent;
        self.has_consent
            || self.version != before.version
            || (has_same_table && self.are_lost == before.are_lost)
    }
}

impl TableMemory {
    /// Records that `round` gets these rows, or none of them if they `are_lost`. Blocks, so it belongs on a thread that may.
    ///
    /// # Errors
    /// [`ChangedRows`] if an earlier round got other rows; failures of the store.
    pub(crate) fn pin_rows(
        &self,
        round: u32,
        rows: &Dataset,
        are_lost: bool,
    ) -> anyhow::Result<()> {
        let (hash, has_consent) = (hash_rows(rows).to_le_bytes(), self.seen_alone);
        self.runtime.block_on(async {
            let now =
                PinnedRows { version: self.given().await?.version, hash, are_lost, has_consent };
            let record = self.store.get_record(PINNED, &self.job).await?;
            let before: Option<PinnedRows> = record.map(|own| decode_own(&own)).transpose()?;
            if before == Some(now) {
                return Ok(());
            }
            // The party computes the first round again only if it has not stored that round's input.
            if round > 0 && before.is_some_and(|before| !now.may_follow(before)) {
                return Err(ChangedRows::Counted.into());
            }
            let batch = Batch::new().put_record(PINNED, &self.job, encode(&now));
            Ok(self.store.commit(batch).await?)
        })
    }
}

/// Returns a hash of the rows that count, in any order.
///
/// The hash detects the owner's mistakes. A sum of hashes does not resist somebody who searches for a collision.
fn hash_rows(rows: &Dataset) -> u128 {
    let (mut sum, mut content) = (0u128, Vec::new());
    for row in 0..rows.rows {
        let hash = hash_parts("quorate/pinned-row/1", &[rows.encode_row(row, &mut content)]).0;
        let hash = hash.first_chunk().map_or(0, |bytes| u128::from_le_bytes(*bytes));
        sum = sum.wrapping_add(hash * u128::from(rows.is_counted(row)));
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::PinnedRows;

    #[test]
    fn a_withdrawn_consent_allows_the_earlier_table_and_no_other_change() {
        let first =
            PinnedRows { version: Some(1), hash: [1; 16], are_lost: false, has_consent: false };
        let agreed = PinnedRows { has_consent: true, ..first };
        let (other, lost) =
            (PinnedRows { hash: [2; 16], ..first }, PinnedRows { are_lost: true, ..first });
        assert!(!other.may_follow(first) && !lost.may_follow(first));
        assert!(other.may_follow(agreed) && !lost.may_follow(agreed));
        assert!(PinnedRows { has_consent: true, ..lost }.may_follow(first));
        assert!(PinnedRows { version: Some(0), ..other }.may_follow(first));
    }
}
