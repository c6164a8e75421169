//! Limits the progress lines of a long job to one report every few seconds. `--json` prints every event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use quorate_client::party::PartyEvent;
use quorate_runtime::clock::now_ms;

/// Minimum time between two progress reports, in milliseconds.
const INTERVAL_MS: u64 = 3000;
/// Number of rounds whose results are always printed, so that a short job is shown in full.
const FIRST_ROUNDS: u32 = 25;

/// The throttle of each running job.
static THROTTLES: Mutex<BTreeMap<String, ProgressThrottle>> = Mutex::new(BTreeMap::new());

/// Returns the events to print when `event` happens in `job`.
pub(super) fn select_events(job: &str, event: &PartyEvent) -> Vec<PartyEvent> {
    let mut all = THROTTLES.lock().unwrap_or_else(PoisonError::into_inner);
    let selected = all.entry(job.to_owned()).or_default().select(event, now_ms());
    if matches!(event, PartyEvent::Joined { .. } | PartyEvent::Finished { .. }) {
        all.remove(job);
    }
    selected
}

/// Returns what a bank does with a kind of message in a payments job, if that is news.
pub(super) fn describe_work(message: &str) -> Option<&'static str> {
    Some(match message {
        "JoinEnd" => "received the list of this bank's accounts in the training's payments",
        "FlagAsk" => "encrypting the flags of these accounts",
        "NoiseAsk" => "added this bank's share of the noise",
        "QueryAsk" => "answering the network's queries",
        "OpenAsk" => "helping to decrypt what the authority has released",
        _ => return None,
    })
}

/// The progress of one job that is not printed yet.
#[derive(Default)]
struct ProgressThrottle {
    printed_ms: u64,
    result: Option<PartyEvent>,
    evaluation: Option<PartyEvent>,
    /// The kinds of work in a payments job that are printed already.
    work: BTreeSet<&'static str>,
}

impl ProgressThrottle {
    fn select(&mut self, event: &PartyEvent, now_ms: u64) -> Vec<PartyEvent> {
        match event {
            PartyEvent::RoundEntered { round: 1.., attempt: 0 }
            | PartyEvent::Trained { round: 1.., .. }
            | PartyEvent::Sealed { round: 1.., .. }
            | PartyEvent::Receipt { round: 1.., .. }
            | PartyEvent::Shared { round: 1.., .. }
            | PartyEvent::Scored { .. }
            | PartyEvent::AccountsMatched(_) => Vec::new(),
            PartyEvent::Handled { message, .. } => {
                let is_new = describe_work(message).is_some_and(|work| self.work.insert(work));
                Vec::from_iter(is_new.then(|| event.clone()))
            }
            PartyEvent::Result { round, included, .. } => {
                self.result = Some(event.clone());
                let is_due = now_ms.abs_diff(self.printed_ms) >= INTERVAL_MS;
                if is_due || !included || *round < FIRST_ROUNDS {
                    self.flush(now_ms)
                } else {
                    Vec::new()
                }
            }
            // An evaluation is printed if the result before it was printed.
            PartyEvent::Evaluated(_) if self.result.is_some() => {
                self.evaluation = Some(event.clone());
                Vec::new()
            }
            PartyEvent::Compared(_)
            | PartyEvent::ComparedErrors(_)
            | PartyEvent::Finished { .. } => [self.flush(now_ms), vec![event.clone()]].concat(),
            _ => vec![event.clone()],
        }
    }

    fn flush(&mut self, now_ms: u64) -> Vec<PartyEvent> {
        self.printed_ms = now_ms;
        self.evaluation.take().into_iter().chain(self.result.take()).collect()
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::{Hex32, JobOutcome};

    use super::*;

    #[test]
    fn a_long_job_prints_warnings_and_some_results_including_the_last() {
        let result = |round| PartyEvent::Result {
            round,
            attempt: 0,
            members: 3,
            included: round != 450,
            rows: None,
            loss: None,
            state: None,
        };
        let warning = PartyEvent::DataNote { detail: "7 rows".to_owned() };
        let end =
            PartyEvent::Finished { outcome: JobOutcome::Done, rounds: 600, state: Hex32([0; 32]) };
        let (mut throttle, mut printed) = (ProgressThrottle::default(), Vec::new());
        for round in 0..600 {
            let events = [PartyEvent::Trained { round, ms: 1 }, result(round)];
            for event in events.iter().chain((round == 300).then_some(&warning)) {
                printed.extend(throttle.select(event, u64::from(round) * 30));
            }
        }
        printed.extend(throttle.select(&end, 18_000));
        let mut expected = vec![PartyEvent::Trained { round: 0, ms: 1 }];
        expected.extend((0..25).chain([124, 224]).map(result));
        expected.push(warning);
        expected.extend([324, 424, 450, 550, 599].map(result));
        expected.push(end);
        assert_eq!(printed, expected);
    }
}
