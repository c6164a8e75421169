//! Lets a party fetch the results of a job that is done, although one of the job's authorities is lost.
//!
//! # Security
//! Only the aggregator says that the job is done. So the party sends nothing for such a job, and needs no check that protects
//! an upload.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_protocols::round::party::PartyJob;

use super::Peers;
use super::trusted::Contact;
use crate::api::{Hex32, JobOutcome};
use crate::host::Host;
use crate::records::MACHINE;
use crate::work::Compiled;

/// The jobs of which this process only fetches results.
#[derive(Default)]
pub(crate) struct FinishedJobs(Mutex<BTreeSet<Hex32>>);

impl FinishedJobs {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<Hex32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn contains(&self, job: &Hex32) -> bool {
        self.lock().contains(job)
    }
}

/// Returns whether the party has joined a job that is done, and lacks one of its authorities. The answer then stays.
pub(crate) fn only_fetches<'a>(peers: &'a Peers, job: &'a Hex32) -> Compiled<'a, bool> {
    Box::pin(async move {
        if peers.finished.contains(job) {
            return Ok(true);
        }
        let machine = Host::<PartyJob>::load(&peers.store, MACHINE, &job.to_string()).await?;
        let manifest = machine.as_ref().map(|machine| machine.manifest());
        let Some(manifest) = manifest.filter(|manifest| !manifest.is_payments()) else {
            return Ok(false);
        };
        let trusted = peers.trusted();
        let has_all = trusted.contact != Contact::Pending
            && manifest.authorities.iter().all(|key| trusted.knows(key));
        if has_all || peers.status(job).await?.outcome != Some(JobOutcome::Done) {
            return Ok(false);
        }
        peers.finished.lock().insert(*job);
        Ok(true)
    })
}
