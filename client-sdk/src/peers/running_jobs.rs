//! Accompanies the jobs in which this process takes part: it lists them, cosigns the logs, and cleans up after them.

use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_protocols::rejection::Code;

use super::Peers;
use super::cosigning::cosign_during;
use super::leaving::or_leave;
use crate::api::{Hex32, JobOutcome};
use crate::erasure::{erase_job, list_unerased};
use crate::error::PartyError;
use crate::records::{NETWORK, ROWS};
use crate::work::Compiled;

/// The jobs that this process runs now.
#[derive(Default)]
pub(crate) struct RunningJobs {
    jobs: Mutex<Vec<Hex32>>,
    /// Held from the creation of a scorer's job until it is listed, so that nothing cancels it as a leftover.
    pub(crate) creation: tokio::sync::Mutex<()>,
}

/// Lists a job as running until it is dropped.
pub(crate) struct RunningJob<'a>(&'a RunningJobs, Hex32);

impl RunningJobs {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Vec<Hex32>> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, job: Hex32) -> RunningJob<'_> {
        self.lock().push(job);
        RunningJob(self, job)
    }
}

impl Drop for RunningJob<'_> {
    fn drop(&mut self) {
        let mut jobs = self.0.lock();
        if let Some(place) = jobs.iter().position(|job| *job == self.1) {
            jobs.swap_remove(place);
        }
    }
}

/// Cosigns the services' logs while `run` takes part in a job, and leaves the job if it fails for good. A party that
/// `requires_cosigned` logs also leaves if their proofs stay missing.
pub(crate) fn take_part<'a, T: Send + 'a>(
    peers: &'a Peers,
    job: Hash,
    requires_cosigned: bool,
    run: impl Future<Output = Result<T, PartyError>> + Send + 'a,
) -> Compiled<'a, T> {
    let run: Compiled<'a, T> = Box::pin(run);
    Box::pin(async move {
        let running = peers.running.add(job.into());
        let done =
            or_leave(peers, job, cosign_during(peers, job, requires_cosigned, run).await).await;
        drop(running);
        peers.tag_keys.forget(&job);
        if !matches!(&done, Err(PartyError::Call(error)) if error.is_transient()) {
            erase_ended_jobs(peers).await;
        }
        done
    })
}

/// Erases the remains of all ended jobs that this process does not run. The next call retries what fails.
pub(crate) async fn erase_ended_jobs(peers: &Peers) {
    if let Err(error) = find_and_erase(peers).await {
        tracing::warn!(%error, "cannot erase the data of ended jobs yet");
    }
}

fn find_and_erase(peers: &Peers) -> Compiled<'_, ()> {
    Box::pin(async move {
        for job in list_unerased(&peers.store).await? {
            if peers.running.lock().contains(&job) {
                continue;
            }
            let outcome = match peers.status(&job).await {
                Ok(status) => status.outcome,
                // Only an ended job can be deleted.
                Err(PartyError::Call(error)) if error.is(Code::UnknownJob) => {
                    Some(JobOutcome::Cancelled)
                }
                Err(PartyError::Call(error)) if !error.is_transient() => None,
                Err(error) => return Err(error),
            };
            let Some(outcome) = outcome else { continue };
            let (store, id) = (&peers.store, job.to_string());
            let has_results = outcome == JobOutcome::Done
                && (store.get_record(ROWS, &id).await?.is_some()
                    || store.machine_version(NETWORK, &id).await? > 0);
            erase_job(&peers.store, job, outcome, has_results).await?;
        }
        Ok(())
    })
}
