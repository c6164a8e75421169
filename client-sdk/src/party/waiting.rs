//! Nobody waits without a word: what a party waits for, told soon and then ever more rarely.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::Name;
pub use quorate_runtime::internal::ThrottledMessage;

use super::{Events, PartyCore, PartyError, PartyEvent};
use crate::api::{Hex32, JobStatus, MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::transport::{Ask, CallError};

/// How long a party may be silent before it says what it waits for.
const SILENCE_MS: u64 = 2_000;
/// Longest time between two looks at a job that is waited for.
const LOOK_MS: u64 = 10_000;

/// A party's reports, in which a wait that lasts is no flood.
pub(super) struct LogThrottle {
    events: Events,
    last: Mutex<Last>,
}

#[derive(Default)]
struct Last {
    /// When anything was said.
    at_ms: u64,
    wait: ThrottledMessage,
}

impl Last {
    /// Whether an event is to be told now.
    fn tells(&mut self, event: &PartyEvent, now_ms: u64) -> bool {
        match event {
            PartyEvent::Waiting { why } if !self.wait.tells(why, now_ms) => return false,
            PartyEvent::Waiting { .. } => {}
            _ => self.wait.over(),
        }
        self.at_ms = now_ms;
        true
    }
}

impl LogThrottle {
    pub(super) fn new(events: Events) -> Self {
        Self { events, last: Mutex::default() }
    }

    pub(super) fn say(&self, event: &PartyEvent) {
        let tells = self.last.lock().unwrap_or_else(PoisonError::into_inner).tells(event, now_ms());
        if tells {
            (self.events)(event);
        }
    }

    /// Whether something is under way, so that nobody wonders.
    fn is_lively(&self) -> bool {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        !last.wait.is_waiting() && now_ms() < last.at_ms.saturating_add(SILENCE_MS)
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_told_at_once_and_then_ever_more_rarely() {
        let mut last = Last::default();
        let wait = |why: &str| PartyEvent::Waiting { why: why.to_owned() };
        let told = |last: &mut Last, why: &str| -> Vec<u64> {
            (0..300).filter(|second| last.tells(&wait(why), second * 1000)).collect()
        };
        assert_eq!(told(&mut last, "a"), [0, 15, 45, 105, 225]);
        // Another wait, or the same after something happened, is news.
        assert!(last.tells(&wait("b"), 300_000) && !last.tells(&wait("b"), 301_000));
        assert!(last.tells(&PartyEvent::Trained { round: 0, ms: 1 }, 302_000));
        assert!(last.tells(&wait("b"), 303_000));
    }
}
