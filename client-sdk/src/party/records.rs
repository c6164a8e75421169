//! What a party stores of a job: the kinds of its records, and its vectors. Changing a kind changes a stored format.

use quorate_protocols::internal::ACCEPTED_RESULT;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::wire::{Signed, decode};

use super::{PartyCore, PartyError};
use crate::api::Hex32;
use crate::blob::{Blob, BlobReader};
use crate::store::Batch;

/// Kind of the empty records of jobs that ended early because their model came back, by job.
pub(super) const CONVERGED: &str = "job-converged";

pub(crate) const MACHINE: &str = "party";
/// Leaf lists of stored vectors, by namespace and root.
pub(super) const BULK: &str = "bulk";
/// Accepted result records, by job and round.
pub(super) const RESULT: &str = ACCEPTED_RESULT;
/// The jobs that trained sealed models with this party, by the name of the model.
pub(super) const SEALED_MODEL: &str = "sealed-model";
/// Namespaces to erase, written in the commit that makes them garbage.
pub(super) const GARBAGE: &str = "garbage";

/// The opened sum of a round.
pub(super) fn sum_space(job: &str, round: u32) -> String {
    format!("{job}/sum-{round}")
}

/// The vector whose leaf list is stored under `key`.
pub(super) async fn kept(
    party: &PartyCore,
    space: &str,
    key: &str,
) -> Result<BlobReader, PartyError> {
    let blob = Blob::from_record(&party.store.require_record(BULK, key).await?)?;
    Ok(BlobReader::new(party.store.blobs(), space, blob))
}

/// The write that keeps a vector's leaf list.
pub(super) fn keep(space: &str, blob: &Blob) -> Batch {
    Batch::new().put_record(BULK, &format!("{space}/{}", blob.info().root), blob.to_record())
}

/// The accepted result records of a job, oldest first.
pub(super) async fn records(
    party: &PartyCore,
    job: &Hex32,
) -> Result<Vec<Signed<ResultRecord>>, PartyError> {
    let records = party.store.list_records(RESULT, &format!("{job}/")).await?;
    records.iter().map(|(_, bytes)| Ok(decode(bytes)?)).collect()
}

pub(super) fn result_key(job: &impl std::fmt::Display, round: u32) -> String {
    format!("{job}/{round:010}")
}
