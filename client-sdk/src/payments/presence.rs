//! Shows that a party is alive while it works or waits: to its owner, and a network also to the aggregator.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::mailbox::Mailbox;
use crate::event::PartyEvent;
use crate::horizontal::job::JoinedJob;
use crate::peers::Peers;

/// The time between two reports of work that has no other progress.
const REPORT_EVERY: Duration = Duration::from_secs(20);

/// Runs `work`, and reports regularly that the party is still `doing` it.
pub(super) async fn report_while<T>(
    peers: &Peers,
    doing: &str,
    work: impl Future<Output = T>,
) -> T {
    let (start, mut work) = (Instant::now(), Box::pin(work));
    loop {
        tokio::select! {
            biased;
            done = &mut work => return done,
            () = sleep(REPORT_EVERY) => {
                let detail = format!("still {doing}, after {} s", start.elapsed().as_secs());
                peers.report(&PartyEvent::Progress { round: 0, rounds: 1, seconds_left: 0, detail });
            }
        }
    }
}

/// Runs the network's `work`, and meanwhile keeps the aggregator from ending the job as abandoned.
pub(super) async fn keep_alive<T>(job: &JoinedJob<'_>, work: impl Future<Output = T>) -> T {
    let mailbox = Mailbox { peers: job.peers, job: job.hash.into() };
    let pause = Duration::from_millis((job.manifest.deadlines.collect_ms / 4).max(5000));
    let beat = async {
        loop {
            sleep(pause).await;
            // This confirms no letter. If it fails, so will the work's own requests.
            let _ = mailbox.collect(0, Duration::ZERO).await;
        }
    };
    tokio::select! {
        biased;
        done = Box::pin(work) => done,
        never = beat => never,
    }
}
