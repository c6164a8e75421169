//! `quorate job watch`: progress until the job ends.

use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::anyhow;
use indicatif::{ProgressBar, ProgressStyle};
use quorate_client::api::{JobOutcome, JobStatus, WorkloadKind};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::ThrottledMessage;
use quorate_runtime::pace::Pace;
use quorate_runtime::service::Service;
use quorate_service::say;

use super::opened::find_shortfall;
use super::{calibration_lines, fetch_standstill, opened_text, outcome_text, read_standstill};

/// Time between looks.
const EVERY: Duration = Duration::from_millis(500);

/// Looks for which a job may wait before that is worth a word: two seconds.
const BRIEF: u32 = 4;

/// The line for boosted trees that have run out of `patience`.
const STOPPED_EARLY: &str = "training stopped early, because the validation loss no longer fell. The model keeps only the trees up to \
    the lowest loss; `quorate card MODEL.json` shows their number and their quality";

/// Says what a job waits for, once that has lasted, and then ever more rarely.
#[derive(Default)]
struct WaitReporter {
    why: Option<String>,
    looks: u32,
    told: ThrottledMessage,
}

impl WaitReporter {
    /// The wait to tell of after another look.
    fn look(&mut self, why: Option<String>) -> Option<&str> {
        self.looks = if why == self.why { self.looks.saturating_add(1) } else { 0 };
        self.why = why;
        let Some(why) = &self.why else {
            self.told.over();
            return None;
        };
        (self.looks >= BRIEF && self.told.tells(why, now_ms())).then_some(why)
    }
}

/// Follows a job, and fails unless it ends with a result of the parties' rows.
pub(super) async fn watch(client: &Service, mut job: JobStatus, json: bool) -> anyhow::Result<()> {
    let bar = if json { ProgressBar::hidden() } else { ProgressBar::new(u64::from(job.rounds)) };
    // Without a terminal there is no bar: a line per opened round instead.
    let lines = !json && !std::io::stderr().is_terminal();
    let (mut pace, mut evaluated) = (Pace::default(), None);
    bar.set_style(ProgressStyle::with_template("{bar:30} {pos}/{len} rounds  {elapsed}  {msg}")?);
    let path = format!("/v1/jobs/{}", job.job);
    let (mut shown, mut rest) = (None, String::new());
    let (mut waits, mut away) = (WaitReporter::default(), None::<String>);
    if let Ok(standstill) = fetch_standstill(client, &job).await {
        away = standstill.map(|own| own.explain(&job));
    }
    loop {
        if json && shown.as_ref() != Some(&job) {
            say!("{}", serde_json::to_string(&job)?);
            shown = Some(job.clone());
        }
        let left = pace.look(now_ms(), job.opened, job.rounds).filter(|_| job.outcome.is_none());
        if let Some(left) = left.filter(|_| lines) {
            say!("{} opened, {left}", opened_text(&job));
        } else if lines && job.outcome.is_some() {
            say!("{} opened", opened_text(&job));
        }
        rest = left.map(|left| format!(", {left}")).unwrap_or(rest);
        let tell = |line: String| if lines { say!("{line}") } else { bar.println(line) };
        let told = evaluated;
        for evaluation in job.held_out.iter().filter(|new| Some(new.round) > told) {
            tell(evaluation.to_string());
            evaluated = Some(evaluation.round);
        }
        bar.set_length(u64::from(job.rounds));
        bar.set_position(u64::from(job.opened));
        bar.set_message(format!(
            "{} round {} attempt {}: {} of {} submitted, {} required{rest}",
            job.phase,
            job.round,
            job.attempt,
            job.submitted.len(),
            job.joined.len(),
            job.floor
        ));
        if let Some(why) = waits.look(away.take().or_else(|| job.waits_for())) {
            if lines {
                say!("{why}");
            } else if json {
                eprintln!("{why}");
            } else {
                bar.println(why);
            }
        }
        if let Some(outcome) = &job.outcome {
            calibration_lines(&job).for_each(|line| tell(format!("calibration: {line}")));
            if (&job.workload, outcome) == (&WorkloadKind::Train, &JobOutcome::Done)
                && job.opened == job.rounds
            {
                tell(format!(
                    "training stopped at the limit of {} rounds; more rounds (--rounds) may improve the model",
                    job.rounds
                ));
            }
            if (&job.workload, outcome) == (&WorkloadKind::Boost, &JobOutcome::Done)
                && job.opened < job.rounds
                && !job.held_out.is_empty()
            {
                tell(STOPPED_EARLY.to_owned());
            }
            bar.abandon_with_message(outcome_text(outcome));
            if lines {
                say!("{}", outcome_text(outcome));
            }
            return find_shortfall(client, &job).await.map_or(Ok(()), |why| Err(anyhow!(why)));
        }
        tokio::time::sleep(EVERY).await;
        match client.json::<serde_json::Value>(&path).await {
            Ok(next) => {
                away = read_standstill(&next).map(|own| own.explain(&job));
                job = serde_json::from_value(next)?;
            }
            // The aggregator may be restarting; its job goes on when it is back.
            Err(error) => away = Some(format!("waiting: {error:#}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::WaitReporter;

    #[test]
    fn a_short_wait_is_not_worth_a_word_and_a_long_one_is_told_once() {
        let mut waits = WaitReporter::default();
        let mut told = |why: Option<&str>, looks: usize| {
            (0..looks).filter(|_| waits.look(why.map(str::to_owned)).is_some()).count()
        };
        assert_eq!((told(Some("a"), 3), told(None, 1), told(Some("a"), 3)), (0, 0, 0));
        assert_eq!((told(Some("a"), 5), told(Some("b"), 5)), (1, 1));
    }
}
