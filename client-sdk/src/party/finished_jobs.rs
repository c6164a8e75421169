//! Lets a party fetch the results of a job that is done, although one of the job's authorities is lost.
//!
//! # Security
//! Only the aggregator says that the job is done. So the party sends nothing for such a job, and needs no check that protects
//! an upload.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_protocols::round::party::PartyJob;

use super::records::MACHINE;
use super::trusted::Contact;
use super::{Compiled, PartyCore};
use crate::api::{Hex32, JobOutcome};
use crate::host::Host;

/// The jobs of which this process only fetches results.
#[derive(Default)]
pub(super) struct FinishedJobs(Mutex<BTreeSet<Hex32>>);

impl FinishedJobs {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<Hex32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn contains(&self, job: &Hex32) -> bool {
        self.lock().contains(job)
    }
}

impl PartyCore {
    /// Returns whether the party has joined a job that is done, and lacks one of its authorities. The answer then stays.
    pub(super) fn only_fetches<'a>(&'a self, job: &'a Hex32) -> Compiled<'a, bool> {
        Box::pin(async move {
            if self.finished.contains(job) {
                return Ok(true);
            }
            let machine = Host::<PartyJob>::load(&self.store, MACHINE, &job.to_string()).await?;
            let manifest = machine.as_ref().map(|machine| machine.manifest());
            let Some(manifest) = manifest.filter(|manifest| !manifest.is_payments()) else {
                return Ok(false);
            };
            let trusted = self.trusted();
            let has_all = trusted.contact != Contact::Pending
                && manifest.authorities.iter().all(|key| trusted.knows(key));
            if has_all || self.status(job).await?.outcome != Some(JobOutcome::Done) {
                return Ok(false);
            }
            self.finished.lock().insert(*job);
            Ok(true)
        })
    }
}
