//! Nobody waits without a word: what a party waits for, told soon and then ever more rarely.

use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::Name;
pub use quorate_runtime::internal::ThrottledMessage;

use super::log_throttle::SILENCE_MS;
use super::{PartyCore, PartyError, PartyEvent};
use crate::api::{Hex32, JobStatus, MAX_JSON_BYTES, from_json};
use crate::transport::{Ask, CallError};

/// Longest time between two looks at a job that is waited for.
const LOOK_MS: u64 = 10_000;

impl PartyCore {
    /// Runs `work` on a job; while nothing else happens, says what the job waits for.
    pub(super) async fn telling<T>(&self, job: Hash, work: impl Future<Output = T>) -> T {
        let job = Hex32::from(job);
        let look = async {
            let mut pause_ms = SILENCE_MS;
            loop {
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                if self.events.is_lively() {
                    pause_ms = SILENCE_MS;
                    continue;
                }
                pause_ms = (pause_ms * 2).min(LOOK_MS);
                // What fails here fails in the work too, which says so.
                if let Ok(status) = self.status(&job).await
                    && let Some(why) = waits_for(&status, &self.name)
                {
                    self.report(&PartyEvent::Waiting { why });
                }
            }
        };
        tokio::select! {
            biased;
            done = work => done,
            never = look => never,
        }
    }

    /// Where a job stands, in one attempt.
    pub(super) async fn status(&self, job: &Hex32) -> Result<JobStatus, PartyError> {
        let peer = "the aggregator";
        let answer = self.http.once(peer, &Ask::get(self.job_url(job)), MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?)
    }
}

/// What a job waits for, unless that is this party's own work.
fn waits_for(status: &JobStatus, me: &Name) -> Option<String> {
    if !status.gathers() && status.missing.contains(me) {
        return None;
    }
    status.waits_for()
}
