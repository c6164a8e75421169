//! The model that the aggregator signs at the end of a job whose sums it erases.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Signed, decode_first, decode_own, encode};
use serde::{Deserialize, Serialize};

/// Most bytes of a signed model. If a model is longer, its sums stay.
pub const MAX_FINAL_MODEL_BYTES: usize = 64 << 20;

/// What the aggregator signs about the model after the last opened round.
///
/// # Security
/// Only the aggregator vouches that the model follows from the sums. A party that accepts the model must never contribute
/// to the job again, because a crafted model could single out its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalModel {
    /// Hash of the last result record, which names the job and all earlier records.
    pub result: Hash,
    /// Hash of the encoded model state.
    state: Hash,
    /// Rows behind the first sum.
    pub first_rows: u64,
    /// Rows behind the last sum.
    pub last_rows: u64,
}
quorate_protocols::postcard_body!(FinalModel, "quorate/final-model/1");

fn hash_state(bytes: &[u8]) -> Hash {
    hash_parts("quorate/final-state/1", &[bytes])
}

impl FinalModel {
    /// Returns the signed record, followed by the encoded state.
    #[must_use]
    pub fn sign(
        result: Hash,
        [first_rows, last_rows]: [u64; 2],
        state: &ModelState,
        identity: &Identity,
    ) -> Vec<u8> {
        let state = encode(state);
        let record = Self { result, state: hash_state(&state), first_rows, last_rows };
        [encode(Signed::sign(record, identity).signed()), state].concat()
    }

    /// Reads the output of [`FinalModel::sign`]. The caller compares [`FinalModel::result`] with its chain of results.
    ///
    /// # Errors
    /// A rejection if the aggregator of this job has not signed these bytes, or if they hold no model of the job.
    pub fn verify(bytes: &[u8], manifest: &Manifest) -> Result<(Self, ModelState), Rejection> {
        let (signed, state) = decode_first::<Signed<Self>>(bytes)?;
        let record = *signed.verify(&manifest.aggregator)?;
        if hash_state(state) != record.state {
            return Err(Rejection::new(
                Code::Malformed,
                "the model does not match its signed hash",
            ));
        }
        let state: ModelState = decode_own(state)?;
        if !state.is_well_formed(&manifest.workload) {
            return Err(Rejection::new(
                Code::Malformed,
                "the signed model is not a model of this job",
            ));
        }
        Ok((record, state))
    }
}
