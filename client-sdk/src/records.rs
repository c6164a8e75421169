//! What a party stores of a job: the kinds of its records, and its vectors. Changing a kind changes a stored format.

use std::collections::BTreeSet;

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::ACCEPTED_RESULT;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::{Signed, decode};

use crate::api::Hex32;
use crate::blob::{Blob, BlobReader};
use crate::error::PartyError;
use crate::host::Host;
use crate::store::{Batch, Store, StoreError};

/// Kind of the empty records of jobs that ended early because their model came back, by job.
pub(crate) const CONVERGED: &str = "job-converged";

pub(crate) const MACHINE: &str = "party";
/// Leaf lists of stored vectors, by namespace and root.
pub(crate) const BULK: &str = "bulk";
/// Accepted result records, by job and round.
pub(crate) const RESULT: &str = ACCEPTED_RESULT;
/// The jobs that trained sealed models with this party, by the name of the model.
pub(crate) const SEALED_MODEL: &str = "sealed-model";
/// Namespaces to erase, written in the commit that makes them garbage.
pub(crate) const GARBAGE: &str = "garbage";

/// Kind of the records of jobs whose model this party took from the aggregator, by job.
pub(crate) const SIGNED_MODEL: &str = "signed-model";
/// Kind of the empty records of the jobs in which this party has verified every total that it used, by job.
pub(crate) const VERIFIED: &str = "totals-verified";
/// Kind of the records of the authorities' shares of a key for tags, by job, until the party has the job's results.
pub(crate) const TAG_SHARES: &str = "tag-shares";
/// What the last post to a threshold key left, by job and number of the call; erased once the share
/// is known.
pub(crate) const KEY_SECRET: &str = "key-secret";
/// This party's share of a job's key, by job; erased with the end of the job.
pub(crate) const KEY_SHARE: &str = "key-share";
/// Kind of the records with the parties behind a data set's exact counts, by its name and the job. There is one as long as
/// such counts were opened, or may be.
pub(crate) const COUNTED: &str = "counted-with";
/// Kind of the record with the number of jobs at the last change of the column of dates. It is empty once a restore has shown
/// that lost jobs may have paid by the column before.
pub(crate) const DATED_ANEW: &str = "dated-anew";

// Vertical jobs.

/// Kind of the records that hold a vertical machine.
pub(crate) const VERTICAL_MACHINE: &str = "vertical-party";
/// Kind of the records of a party's aligned rows, written once with the first state of its machine.
pub(crate) const ROWS: &str = "vertical-rows";
/// Kind of the records with a party's own weights.
pub(crate) const WEIGHTS: &str = "vertical-weights";
/// Kind of the records with the leaf list of the ciphertext under way.
pub(crate) const CIPHERTEXT: &str = "vertical-ciphertext";
/// Kind of the record of the features sent once.
pub(crate) const STORED: &str = "vertical-features";
/// Kind of the records with opened scores, by job and batch.
pub(crate) const SCORES: &str = "vertical-scores";
/// Kind of the records with the seeds of orders, by job and epoch: of replayable jobs only.
pub(crate) const ORDERS: &str = "vertical-orders";
/// Kind of the records that hold the machine of vertical trees.
pub(crate) const TREE_MACHINE: &str = "vertical-trees-party";
/// Kind of the records of the others' summed scores, by job and step.
pub(crate) const OTHERS: &str = "vertical-tree-scores";
/// Kind of the records with the uploads that a party has answered, by job.
pub(crate) const ANSWERS: &str = "vertical-answers";

// Payments jobs.

/// Kind of the network's stored machine, by job.
pub(crate) const NETWORK: &str = "payments-network";
/// Kind of the records with what is still to be sent, by job and number.
pub(crate) const OUT: &str = "payments-out";
/// Kind of the records with the pieces of a role's machine, by job and name.
pub(crate) const PIECE: &str = "payments-piece";

/// The machines of a party's jobs: of rounds, of vertical linear models, and of vertical trees.
pub(crate) const JOB_MACHINES: [&str; 3] = [MACHINE, VERTICAL_MACHINE, TREE_MACHINE];

/// The opened sum of a round.
pub(crate) fn sum_space(job: &str, round: u32) -> String {
    format!("{job}/sum-{round}")
}

/// The vector whose leaf list is stored under `key`.
pub(crate) async fn kept(store: &Store, space: &str, key: &str) -> Result<BlobReader, PartyError> {
    let blob = Blob::from_record(&store.require_record(BULK, key).await?)?;
    Ok(BlobReader::new(store.blobs(), space, blob))
}

/// The write that keeps a vector's leaf list.
pub(crate) fn keep(space: &str, blob: &Blob) -> Batch {
    Batch::new().put_record(BULK, &format!("{space}/{}", blob.info().root), blob.to_record())
}

/// The accepted result records of a job, oldest first.
pub(crate) async fn list_results(
    store: &Store,
    job: &Hex32,
) -> Result<Vec<Signed<ResultRecord>>, PartyError> {
    let records = store.list_records(RESULT, &format!("{job}/")).await?;
    records.iter().map(|(_, bytes)| Ok(decode(bytes)?)).collect()
}

pub(crate) fn result_key(job: &impl std::fmt::Display, round: u32) -> String {
    format!("{job}/{round:010}")
}

/// Returns the ids of all jobs that a party has joined.
///
/// # Errors
/// Failures of the store.
pub async fn list_job_ids(store: &Store) -> Result<BTreeSet<String>, StoreError> {
    let mut jobs = BTreeSet::new();
    for kind in JOB_MACHINES {
        jobs.extend(store.list_machines(kind).await?);
    }
    Ok(jobs)
}

/// Returns the stored machine of a job of rounds.
pub(crate) async fn load_job(store: &Store, job: &str) -> Result<Option<PartyJob>, PartyError> {
    let stored = store.load_machine(MACHINE, job).await?;
    Ok(stored.map(|(_, state)| PartyJob::from_state(&state)).transpose()?)
}

/// Returns the stored manifest of a job of rounds or payments that this party has joined.
pub(crate) async fn find_joined(store: &Store, job: Hash) -> Result<Option<Manifest>, PartyError> {
    let machine = Host::<PartyJob>::load(store, MACHINE, &job.to_string()).await?;
    Ok(machine.map(|machine| machine.manifest().clone()))
}

/// Returns whether this party has stored a job's last result.
pub(crate) async fn has_completed(
    store: &Store,
    job: &Hex32,
    manifest: &Manifest,
) -> Result<bool, PartyError> {
    let job = job.to_string();
    let last = result_key(&job, manifest.workload.rounds().saturating_sub(1));
    Ok(store.get_record(RESULT, &last).await?.is_some()
        || store.get_record(CONVERGED, &job).await?.is_some())
}

/// Returns whether the store holds the end of a job.
pub(crate) async fn has_finished(store: &Store, job: &str) -> Result<bool, PartyError> {
    let marks = store.get_records(&[(CONVERGED, job), (SIGNED_MODEL, job)]).await?;
    let host = Host::<PartyJob>::load(store, MACHINE, job).await?;
    // A payments job has no rounds of sums.
    let has_all = |own: &PartyJob| own.next_round() >= own.manifest().workload.rounds().max(1);
    Ok(marks.iter().any(Option::is_some) || host.as_deref().is_some_and(has_all))
}

/// Stores the name of a finished job's model if it is sealed, so that a later job may continue from it.
pub(crate) async fn remember_sealed_model(
    store: &Store,
    manifest: &Manifest,
    model: &ModelState,
) -> Result<(), PartyError> {
    if let Some(name) = model.name_sealed_model(&manifest.workload) {
        let job = manifest.hash().0.to_vec();
        store.commit(Batch::new().put_record(SEALED_MODEL, &name.to_string(), job)).await?;
    }
    Ok(())
}
