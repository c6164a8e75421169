//! Nobody waits without a word: what a party waits for, told soon and then ever more rarely.

use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::Name;

use super::Peers;
use crate::api::{Hex32, JobStatus};
use crate::event::PartyEvent;
use crate::log_throttle::SILENCE_MS;

/// Longest time between two looks at a job that is waited for.
const LOOK_MS: u64 = 10_000;

/// Runs `work` on a job; while nothing else happens, says what the job waits for.
pub(super) async fn report_waits<T>(peers: &Peers, job: Hash, work: impl Future<Output = T>) -> T {
    let job = Hex32::from(job);
    let look = async {
        let mut pause_ms = SILENCE_MS;
        loop {
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            if peers.events.is_lively() {
                pause_ms = SILENCE_MS;
                continue;
            }
            pause_ms = (pause_ms * 2).min(LOOK_MS);
            // What fails here fails in the work too, which says so.
            if let Ok(status) = peers.status(&job).await
                && let Some(why) = waits_for(&status, &peers.name)
            {
                peers.report(&PartyEvent::Waiting { why });
            }
        }
    };
    tokio::select! {
        biased;
        done = work => done,
        never = look => never,
    }
}

/// What a job waits for, unless that is this party's own work.
fn waits_for(status: &JobStatus, me: &Name) -> Option<String> {
    if !status.gathers() && status.missing.contains(me) {
        return None;
    }
    status.waits_for()
}
