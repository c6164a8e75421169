//! Implements the list of the jobs in which this process takes part.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::api::Hex32;

/// The jobs that this process runs now.
#[derive(Default)]
pub(super) struct RunningJobs(Mutex<Vec<Hex32>>);

/// Lists a job as running until it is dropped.
pub(super) struct RunningJob<'a>(&'a RunningJobs, Hex32);

impl RunningJobs {
    pub(super) fn lock(&self) -> MutexGuard<'_, Vec<Hex32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn add(&self, job: Hex32) -> RunningJob<'_> {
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
