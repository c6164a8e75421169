//! Shows the rounds of a job as a bar on a terminal, in place of their lines.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::sync::{LazyLock, Mutex, PoisonError};

use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_client::party::PartyEvent;

use super::throttle;

const TEMPLATE: &str = "{prefix}{bar:30} {pos}/{len} rounds  {elapsed}  about {eta} left";

static BARS: LazyLock<MultiProgress> =
    LazyLock::new(|| MultiProgress::with_draw_target(ProgressDrawTarget::stdout()));

/// The bar of each running job.
static JOBS: Mutex<BTreeMap<String, RoundBar>> = Mutex::new(BTreeMap::new());

struct RoundBar {
    bar: ProgressBar,
    /// The latest figures of the validation rows, which are printed at the end.
    evaluation: Option<PartyEvent>,
}

/// Returns whether the standard output can show bars.
pub(super) fn is_shown() -> bool {
    std::io::stdout().is_terminal() && !BARS.is_hidden()
}

/// Hides the bars while a line is printed.
pub(super) fn suspend(print: impl FnOnce()) {
    BARS.suspend(print);
}

/// Moves the bar of a `job`, and returns the events that still need a line.
pub(super) fn select_events(job: &str, event: &PartyEvent) -> Vec<PartyEvent> {
    let mut jobs = JOBS.lock().unwrap_or_else(PoisonError::into_inner);
    if let PartyEvent::Joined { round, rounds: rounds @ 2.., .. } = event {
        let style = ProgressStyle::with_template(TEMPLATE);
        let bar = ProgressBar::new((*rounds).into())
            .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
            .with_prefix(job.to_owned())
            .with_position((*round).into());
        jobs.insert(job.to_owned(), RoundBar { bar: BARS.add(bar), evaluation: None });
    }
    let Some(shown) = jobs.get_mut(job) else { return throttle::select_events(job, event) };
    match event {
        PartyEvent::RoundEntered { attempt: 0, .. }
        | PartyEvent::Trained { .. }
        | PartyEvent::Sealed { .. }
        | PartyEvent::Receipt { .. }
        | PartyEvent::Shared { .. } => Vec::new(),
        PartyEvent::Result { round, included, .. } => {
            shown.bar.set_position(u64::from(*round) + 1);
            Vec::from_iter((!included).then(|| event.clone()))
        }
        PartyEvent::Evaluated(_) => {
            shown.evaluation = Some(event.clone());
            Vec::new()
        }
        PartyEvent::Compared(_) | PartyEvent::ComparedErrors(_) | PartyEvent::Finished { .. } => {
            shown.bar.finish_and_clear();
            let evaluation = jobs.remove(job).and_then(|ended| ended.evaluation);
            evaluation.into_iter().chain(throttle::select_events(job, event)).collect()
        }
        _ => throttle::select_events(job, event),
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::{Hex32, JobOutcome};

    use super::*;

    #[test]
    fn a_bar_replaces_the_rounds_but_no_warning() {
        let job = Hex32([0; 32]);
        let result = |round| PartyEvent::Result {
            round,
            attempt: 0,
            members: 3,
            included: round != 7,
            rows: None,
            loss: None,
            state: None,
        };
        let joined = PartyEvent::Joined { job, title: "t".to_owned(), round: 0, rounds: 97 };
        let warning = PartyEvent::DataNote { detail: "7 rows".to_owned() };
        let end = PartyEvent::Finished { outcome: JobOutcome::Done, rounds: 97, state: job };
        let mut events = vec![joined.clone()];
        events.extend(
            (0..97).flat_map(|round| [PartyEvent::Trained { round, ms: 1 }, result(round)]),
        );
        events.extend([warning.clone(), end.clone()]);
        let printed = Vec::from_iter(events.iter().flat_map(|event| select_events("bar", event)));
        assert_eq!(printed, [joined, result(7), warning, end]);
        assert!(JOBS.lock().unwrap().is_empty());
    }
}
