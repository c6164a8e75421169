//! Erases what a party has stored of its rows, and its key shares, once a job has ended.
//!
//! A run erases them when it sees the end. A party that was down or had left learns of the end at its next start, or after
//! its next job.

use std::collections::BTreeSet;

use quorate_runtime::internal::FOREST_DATA;
use quorate_runtime::kept::JobBlobs;
use serde::{Deserialize, Serialize};

use crate::api::{Hex32, JobOutcome};
use crate::error::PartyError;
use crate::records::{
    ANSWERS, BULK, CIPHERTEXT, KEY_SECRET, KEY_SHARE, ORDERS, OTHERS, OUT, PIECE, ROWS, SCORES,
    STORED, TAG_SHARES, TREE_MACHINE, VERTICAL_MACHINE, WEIGHTS,
};
use crate::store::{Batch, Store, StoreError};
use crate::work::Compiled;

/// Kind of the records of [`EndedJob`], by job.
const ENDED: &str = "job-ended";
/// How the namespaces of a round's inputs and partial decryptions begin, after the job.
const ROUND_SPACES: [&str; 2] = ["round-", "share-"];

#[derive(Serialize, Deserialize)]
struct EndedJob {
    outcome: JobOutcome,
    /// Whether the store still has the aligned rows and scores from which a run returns the result.
    has_results: bool,
}

/// Returns the jobs that have rows, inputs or key shares here, and whose end is not recorded.
pub(crate) async fn list_unerased(store: &Store) -> Result<BTreeSet<Hex32>, PartyError> {
    let kinds = [ENDED, BULK, KEY_SECRET, KEY_SHARE, ROWS, PIECE];
    let (mut jobs, mut ended) = (BTreeSet::new(), BTreeSet::new());
    for (kind, key) in store.list_keys_of_kinds(&kinds, "").await? {
        let (job, rest) = key.split_once('/').unwrap_or((&key, ""));
        match kind.as_str() {
            ENDED => ended.extend(job.parse::<Hex32>()),
            BULK if !ROUND_SPACES.iter().any(|space| rest.starts_with(space)) => {}
            _ => jobs.extend(job.parse::<Hex32>()),
        }
    }
    // An alignment writes files before any record.
    for job in store.blobs().list_namespaces("").await? {
        if let Ok(job) = job.parse::<Hex32>()
            && store.blobs().has_namespace(&format!("{job}/vertical"))?
        {
            jobs.insert(job);
        }
    }
    Ok(&jobs - &ended)
}

/// Records the end of a job and erases its key shares. Erases its inputs too, unless it `has_results` that need them.
pub(crate) fn erase_job(
    store: &Store,
    job: Hex32,
    outcome: JobOutcome,
    has_results: bool,
) -> Compiled<'_, ()> {
    Box::pin(async move {
        let id = job.to_string();
        let is_done = outcome == JobOutcome::Done;
        let ended = serde_json::to_vec(&EndedJob { outcome, has_results });
        let mut batch = Batch::new()
            .put_record(ENDED, &id, ended.map_err(|_| StoreError::BadNumber)?)
            .del_records(KEY_SECRET, &format!("{id}/"))
            .del_record(KEY_SHARE, &id);
        // A party that was down at the end has yet to verify the last totals.
        if !is_done {
            batch = batch.del_record(TAG_SHARES, &id);
        }
        if !has_results {
            for space in store.blobs().list_namespaces(&id).await? {
                if space == "vertical" || ROUND_SPACES.iter().any(|own| space.starts_with(own)) {
                    store.blobs().delete_namespace(&format!("{id}/{space}")).await?;
                }
            }
            for space in ROUND_SPACES {
                batch = batch.del_records(BULK, &format!("{id}/{space}"));
            }
            batch = erase_vertical(store, &id, erase_payments(store, &id, batch)).await?;
        }
        store.commit(batch).await?;
        Ok(store.compact().await?)
    })
}

/// Rejects a job whose rows are erased. Joining it anew would forget what this party has sent and opened in it.
pub(crate) async fn check_not_erased(store: &Store, job: &Hex32) -> Result<(), PartyError> {
    let Some(ended) = store.get_record(ENDED, &job.to_string()).await? else {
        return Ok(());
    };
    match serde_json::from_slice(&ended).map_err(|_| StoreError::BadNumber)? {
        EndedJob { has_results: true, .. } => Ok(()),
        EndedJob { outcome: JobOutcome::Done, .. } => Err(PartyError::Config(format!(
            "job {job} is done, and this party erased its rows and scores after it had delivered them; use the result \
             of that run, or create a new job"
        ))),
        EndedJob { outcome, .. } => Err(PartyError::Ended(outcome)),
    }
}

/// Adds the writes that erase a job's aligned rows, answers, ciphertexts, weights and scores.
async fn erase_vertical(store: &Store, job: &str, mut batch: Batch) -> Result<Batch, StoreError> {
    for kind in [ROWS, WEIGHTS, CIPHERTEXT, STORED, SCORES, ORDERS, OTHERS, ANSWERS] {
        batch = batch.del_records(kind, job);
    }
    // A machine holds a bit for each row. Its empty state still shows that the party has joined the job.
    for kind in [VERTICAL_MACHINE, TREE_MACHINE] {
        let version = store.machine_version(kind, job).await?;
        if version > 0 {
            batch = batch.put_machine(kind, job, version, Vec::new());
        }
    }
    Ok(batch)
}

/// Adds the writes that erase a role's machine, lists and letters.
fn erase_payments(store: &Store, job: &str, batch: Batch) -> Batch {
    let (batch, prefix) = (JobBlobs::new(store, job).erase(batch), format!("{job}/"));
    let batch = batch.del_records(FOREST_DATA, &prefix);
    batch.del_records(OUT, &prefix).del_records(PIECE, &prefix)
}
