//! What is kept of ended jobs is erased when its time is over.

use std::time::Duration;

use quorate_client::clock::now_ms;

use crate::http::Problem;

/// How often old jobs are looked for.
const LOOK: Duration = Duration::from_secs(3600);

/// When to look for old jobs.
pub(crate) struct Looks {
    retain: Option<Duration>,
    first: bool,
}

impl Looks {
    /// For what is kept so long; without a time there is nothing to do.
    pub(crate) const fn new(retain: Option<Duration>) -> Self {
        Self { retain, first: true }
    }

    /// Waits until it is time, and returns before when things are old, in milliseconds since 1970.
    pub(crate) async fn next(&mut self) -> u64 {
        let Some(retain) = self.retain else { return std::future::pending().await };
        if !std::mem::take(&mut self.first) {
            tokio::time::sleep(LOOK).await;
        }
        now_ms().saturating_sub(u64::try_from(retain.as_millis()).unwrap_or(u64::MAX))
    }
}

/// Logs of how many jobs something was erased.
pub(crate) fn told(erased: Result<usize, Problem>) {
    match erased {
        Ok(0) => {}
        Ok(jobs) => tracing::info!(jobs, "what is older than --retain is erased"),
        Err(error) => tracing::warn!(error = error.detail(), "old jobs are not erased"),
    }
}
