//! Implements plaintexts that a party computes again instead of storing them: the histograms of exact boosted trees.
//!
//! Such a plaintext follows from the model and from the party's table, and writing it to the disk takes longer
//! than counting it. The party keeps it in memory, stores only its hash, and computes it again after a restart.
//!
//! # Security
//! The party encrypts a recomputed plaintext only if it has the stored hash. So every attempt of a round encrypts the same bytes,
//! and a label and nonce never encrypt two plaintexts.

use quorate_crypto::merkle::hash_long;
use quorate_protocols::machine::Output;
use quorate_protocols::round::messages::{BlobRef, Message};
use quorate_protocols::round::party::PartyOutput;
use zeroize::{Zeroize as _, Zeroizing};

use super::job::JoinedJob;
use crate::blob::{BlobReader, WipedBytes};
use crate::error::PartyError;
use crate::policy::table_memory::GivenTable;
use crate::vectors::bulk_ref;

/// The vectors of a round that a party holds in memory.
#[derive(Default)]
pub(super) struct HeldVectors {
    /// The plaintext of this round, if it is not stored, or if it is long and was not encrypted yet.
    pub(super) plaintext: Option<(BlobRef, WipedBytes)>,
    /// The ciphertext that waits for its receipt.
    pub(super) ciphertext: Option<BlobReader>,
}

impl JoinedJob<'_> {
    /// Returns whether this round's plaintext need not be stored.
    pub(super) fn can_recompute(&self) -> bool {
        self.manifest.trims_vectors()
            && self.has_compared_tables()
            && self.given.is_some_and(GivenTable::is_read)
            && self.machine.has_opened_sum()
            && self.manifest.privacy.noise().is_none()
    }
}

impl HeldVectors {
    /// Keeps a plaintext in memory until its round has a result, and returns its name.
    pub(super) fn hold(&mut self, mut bytes: Zeroizing<Vec<u8>>) -> BlobRef {
        bytes.spare_capacity_mut().zeroize();
        let root = hash_long("quorate/unstored-plaintext/1", &bytes);
        let name = BlobRef { len: bytes.len() as u64, root };
        self.plaintext = Some((name, WipedBytes(std::mem::take(&mut *bytes))));
        name
    }

    /// Returns whether the plaintext must be computed again before it is encrypted or submitted, as `request` asks.
    pub(super) async fn lacks_plaintext(
        &self,
        job: &JoinedJob<'_>,
        request: &PartyOutput,
    ) -> Result<bool, PartyError> {
        let Some(plaintext) = job.machine.plaintext().filter(|_| job.manifest.trims_vectors())
        else {
            return Ok(false);
        };
        let is_encrypted = match (request, &self.ciphertext) {
            (Output::Send { message: Message::Submit(header), .. }, Some(held)) => {
                header.peek()?.ciphertext == bulk_ref(held.bulk())
            }
            _ => false,
        };
        if is_encrypted || self.plaintext.as_ref().is_some_and(|(held, _)| *held == plaintext) {
            return Ok(false);
        }
        Ok(job.find(&job.round_space(job.machine.next_round()), &plaintext).await?.is_none())
    }

    /// Accepts a plaintext that the machine has not asked for, if the party lacks it. Ignores any other plaintext.
    ///
    /// # Errors
    /// [`PartyError::Config`] if the plaintext differs from the one that the party computed for this round before.
    pub(super) async fn take_recomputed(
        &mut self,
        job: &JoinedJob<'_>,
        round: u32,
        bytes: Zeroizing<Vec<u8>>,
    ) -> Result<(), PartyError> {
        let is_current = round == job.machine.next_round() && job.manifest.trims_vectors();
        let Some(before) = job.machine.plaintext().filter(|_| is_current) else { return Ok(()) };
        if job.find(&job.round_space(round), &before).await?.is_some() || self.hold(bytes) == before
        {
            return Ok(());
        }
        self.plaintext = None;
        Err(PartyError::Config(format!(
            "this party computed other values for round {round} than before, so it has not sent them; start it with the same \
             table, flags and version of Quorate as before"
        )))
    }
}
