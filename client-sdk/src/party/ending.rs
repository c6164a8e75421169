//! Erases what a party has stored of its rows, and its key shares, once a job has ended.
//!
//! A run erases them when it sees the end. A party that was down or had left learns of the end at its next start, or after
//! its next job.

use std::collections::BTreeSet;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use serde::{Deserialize, Serialize};

use super::holder::{KEY_SECRET, KEY_SHARE};
use super::records::BULK;
use super::totals::TAG_SHARES;
use super::{Compiled, Party, PartyCore, PartyError, payments, vertical};
use crate::api::{Hex32, JobOutcome};
use crate::store::{Batch, StoreError};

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

impl Party {
    /// Erases the aligned rows and the scores of a vertical or payments job that has ended with `outcome`.
    ///
    /// Call it once you have saved the result. Until then the store keeps them, so that a run after a crash returns the
    /// result again; afterwards such a run fails. Trees stay available to scoring jobs.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn erase_rows(&self, job: Hash, outcome: &Outcome) -> Result<(), PartyError> {
        self.inner.erase_job(job.into(), outcome.into(), false).await
    }
}

impl PartyCore {
    /// Erases the remains of all ended jobs that this process does not run. The next call retries what fails.
    pub(super) async fn erase_ended_jobs(&self) {
        if let Err(error) = self.find_and_erase().await {
            tracing::warn!(%error, "cannot erase the data of ended jobs yet");
        }
    }

    fn find_and_erase(&self) -> Compiled<'_, ()> {
        Box::pin(async move {
            for job in self.list_unerased().await? {
                if self.running.lock().contains(&job) {
                    continue;
                }
                let outcome = match self.status(&job).await {
                    Ok(status) => status.outcome,
                    // Only an ended job can be deleted.
                    Err(PartyError::Call(error)) if error.is(Code::UnknownJob) => {
                        Some(JobOutcome::Cancelled)
                    }
                    Err(PartyError::Call(error)) if !error.is_transient() => None,
                    Err(error) => return Err(error),
                };
                let Some(outcome) = outcome else { continue };
                let (store, id) = (&self.store, job.to_string());
                let has_results = outcome == JobOutcome::Done
                    && (store.get_record(vertical::ROWS, &id).await?.is_some()
                        || store.machine_version(payments::NETWORK, &id).await? > 0);
                self.erase_job(job, outcome, has_results).await?;
            }
            Ok(())
        })
    }

    /// Returns the jobs that have rows, inputs or key shares here, and whose end is not recorded.
    async fn list_unerased(&self) -> Result<BTreeSet<Hex32>, PartyError> {
        let kinds = [ENDED, BULK, KEY_SECRET, KEY_SHARE, vertical::ROWS, payments::PIECE];
        let (mut jobs, mut ended) = (BTreeSet::new(), BTreeSet::new());
        for (kind, key) in self.store.list_keys_of_kinds(&kinds, "").await? {
            let (job, rest) = key.split_once('/').unwrap_or((&key, ""));
            match kind.as_str() {
                ENDED => ended.extend(job.parse::<Hex32>()),
                BULK if !ROUND_SPACES.iter().any(|space| rest.starts_with(space)) => {}
                _ => jobs.extend(job.parse::<Hex32>()),
            }
        }
        // An alignment writes files before any record.
        for job in self.store.blobs().list_namespaces("").await? {
            if let Ok(job) = job.parse::<Hex32>()
                && self.store.blobs().has_namespace(&format!("{job}/vertical"))?
            {
                jobs.insert(job);
            }
        }
        Ok(&jobs - &ended)
    }

    /// Records the end of a job and erases its key shares. Erases its inputs too, unless it `has_results` that need them.
    pub(super) fn erase_job(
        &self,
        job: Hex32,
        outcome: JobOutcome,
        has_results: bool,
    ) -> Compiled<'_, ()> {
        Box::pin(async move {
            let (store, id) = (&self.store, job.to_string());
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
                    if space == "vertical" || ROUND_SPACES.iter().any(|own| space.starts_with(own))
                    {
                        store.blobs().delete_namespace(&format!("{id}/{space}")).await?;
                    }
                }
                for space in ROUND_SPACES {
                    batch = batch.del_records(BULK, &format!("{id}/{space}"));
                }
                batch = vertical::erase(store, &id, payments::erase(store, &id, batch)).await?;
            }
            store.commit(batch).await?;
            Ok(store.compact().await?)
        })
    }

    /// Rejects a job whose rows are erased. Joining it anew would forget what this party has sent and opened in it.
    pub(super) async fn check_not_erased(&self, job: &Hex32) -> Result<(), PartyError> {
        let Some(ended) = self.store.get_record(ENDED, &job.to_string()).await? else {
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
}
