//! Implements `quorate job create --monthly`, the analyst's side of `quorate month`.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::{JobOutcome, JobStatus};
use quorate_protocols::rejection::Code;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::ThrottledMessage;
use quorate_runtime::service::Service;
use quorate_runtime::transport::CallError;
use quorate_service::commands::client::say_waits;
use quorate_service::warning;
use tokio::time::{Instant, sleep, timeout};

use super::create::{CreateArgs, create_and_announce};
use super::{outcome_text, watch};
use crate::job_ids::short;
use crate::party::month::{ATTEMPTS, name_last_month, parse_deadline};

const LOOK_EVERY: Duration = Duration::from_secs(1);
const REPLACEMENT: Duration = Duration::from_secs(5);
const DEADLINE: Duration = Duration::from_secs(3 * 3600);

/// The flags of a monthly job.
#[derive(Debug, Default, Args)]
pub(super) struct MonthlyFlags {
    /// Monthly run, for cron: the command creates the job unless it exists, outlasts outages, and follows the job to its end.
    /// The default --title is the last month, such as 2026-06.
    #[arg(long, requires = "parties")]
    pub(super) monthly: bool,
    /// Fewest parties of a monthly job. If some are still missing after a third of --deadline, a job for the others replaces
    /// it. The default is --parties.
    #[arg(long, value_name = "N", requires = "monthly", conflicts_with = "quorum")]
    min_parties: Option<u32>,
    /// Number of months that each job counts, as in `quorate party decide --window`. Each row is in so many jobs, which
    /// share the epsilon. The default is 1.
    #[arg(long, value_name = "MONTHS", requires = "monthly", value_parser = clap::value_parser!(u8).range(1..=60))]
    pub(super) window: Option<u8>,
    /// Longest time for a monthly run, such as 90m. The default is 3h, and 0 sets no limit.
    #[arg(long, value_name = "TIME", requires = "monthly", value_parser = parse_deadline)]
    deadline: Option<Duration>,
}

/// What the newest job with the month's title calls for.
#[derive(Debug, PartialEq, Eq)]
enum NextStep {
    Wait,
    /// Follow the job to its end, and report that.
    Follow,
    /// Cancel it, and create one for so many parties.
    Replace(u32),
}

/// Decides about a job of this run. `is_overdue` says whether missing parties have had their time.
fn choose_step(job: &JobStatus, least: u32, is_overdue: bool) -> NextStep {
    let count = |names: usize| u32::try_from(names).unwrap_or(u32::MAX);
    let wanted = job.needed.max(job.floor);
    let present = BTreeSet::from_iter(job.joined.iter().chain(&job.ready));
    let present = count(present.into_iter().filter(|name| !job.missing.contains(name)).count());
    let is_enough = (least..wanted).contains(&present);
    match &job.outcome {
        // Another job would charge the same rows again, or differ from this one by a bank.
        _ if job.opened > 0 => NextStep::Follow,
        Some(JobOutcome::Failed { code, .. }) => {
            let has_code = |own: Code| own.as_str() == code;
            let remaining = wanted.saturating_sub(count(job.left.len()));
            let may_pass =
                [Code::KeysRetired, Code::BelowFloor, Code::Expired].into_iter().any(has_code);
            if has_code(Code::BelowFloor) && is_enough {
                NextStep::Replace(present)
            } else if remaining >= least && (may_pass || remaining < wanted) {
                NextStep::Replace(remaining)
            } else {
                NextStep::Follow
            }
        }
        Some(_) => NextStep::Follow,
        None if is_overdue && is_enough => NextStep::Replace(present),
        None => NextStep::Wait,
    }
}

pub(super) async fn run(client: &Service, json: bool, mut args: CreateArgs) -> anyhow::Result<()> {
    let title = args.settings.title.get_or_insert_with(name_last_month).clone();
    let deadline = args.month.deadline.unwrap_or(DEADLINE);
    let most = args.settings.parties.context("--monthly requires --parties")?;
    let least = args.month.min_parties.unwrap_or(most);
    ensure!(least <= most, "--min-parties is {least}, but --parties is only {most}");
    let mut month = MonthlyRun {
        client,
        json,
        args,
        least,
        created: 0,
        since: Instant::now(),
        told: ThrottledMessage::default(),
    };
    let work = async {
        let tell = say_waits();
        loop {
            match month.look(deadline / ATTEMPTS).await {
                Ok(Some(job)) => return watch::watch(client, job, json).await,
                Ok(None) => {}
                Err(error) => {
                    let cause = error.chain().find_map(|cause| cause.downcast_ref::<CallError>());
                    let Some(outage) = cause.filter(|own| own.is_transient()) else {
                        return Err(error);
                    };
                    tell(outage);
                    month.since = Instant::now();
                }
            }
            sleep(LOOK_EVERY).await;
        }
    };
    timeout(deadline, work).await.ok().with_context(|| {
        format!(
            "the deadline has passed, but the job {title:?} may go on; `quorate job list` shows it, and this command follows \
             it again"
        )
    })?
}

struct MonthlyRun<'a> {
    client: &'a Service,
    json: bool,
    args: CreateArgs,
    least: u32,
    /// Jobs that this run has created.
    created: u32,
    /// Since when parties have been able to join the newest job.
    since: Instant,
    told: ThrottledMessage,
}

impl MonthlyRun<'_> {
    /// Takes the next step, and returns the job once nothing can replace it.
    async fn look(&mut self, patience: Duration) -> anyhow::Result<Option<JobStatus>> {
        let mut jobs = self.list_jobs().await?;
        // A second run may be between its cancellation and its new job.
        if jobs.last().is_some_and(|job| job.outcome == Some(JobOutcome::Cancelled)) {
            sleep(REPLACEMENT).await;
            jobs = self.list_jobs().await?;
        }
        let Some(newest) = jobs.pop() else { return self.create().await };
        // Banks choose the newest job, so an older one of a second run would split them.
        for older in jobs.iter().filter(|job| job.outcome.is_none() && job.opened == 0) {
            self.cancel(older).await?;
        }
        if let Some(end) = newest.outcome.as_ref().filter(|end| **end != JobOutcome::Done)
            && self.created == 0
        {
            if newest.opened == 0 {
                return self.create().await;
            }
            bail!(
                "job {} {}, after it had opened sums; a new job costs the banks again, so create it without --monthly",
                short(&newest.job),
                outcome_text(end)
            );
        }
        // No party can join while an authority is away.
        if !newest.unanswered.is_empty() {
            self.since = Instant::now();
        }
        match choose_step(&newest, self.least, self.since.elapsed() >= patience) {
            NextStep::Replace(parties) if self.created < ATTEMPTS => {
                let why = newest.outcome.as_ref().map(outcome_text).or_else(|| newest.waits_for());
                let (job, why) = (short(&newest.job), why.unwrap_or_default());
                warning!("a job for {parties} parties replaces job {job}: {why}");
                self.cancel(&newest).await?;
                self.args.settings.parties = Some(parties);
                self.create().await
            }
            NextStep::Wait => {
                if let Some(why) = newest.waits_for().filter(|why| self.told.tells(why, now_ms())) {
                    eprintln!("waiting: {why}");
                }
                Ok(None)
            }
            _ => Ok(Some(newest)),
        }
    }

    async fn list_jobs(&self) -> anyhow::Result<Vec<JobStatus>> {
        let title = self.args.settings.title("");
        let jobs: Vec<JobStatus> = self.client.json("/v1/jobs").await?;
        Ok(jobs.into_iter().filter(|job| job.title == title).collect())
    }

    async fn create(&mut self) -> anyhow::Result<Option<JobStatus>> {
        create_and_announce(self.client, self.json, &self.args).await?;
        (self.created, self.since) = (self.created + 1, Instant::now());
        Ok(None)
    }

    async fn cancel(&self, job: &JobStatus) -> Result<(), CallError> {
        match job.outcome {
            None => self.client.delete_only(&format!("/v1/jobs/{}", job.job)).await,
            Some(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{NextStep, choose_step};

    #[test]
    fn only_a_job_that_has_opened_nothing_is_replaced() {
        let failed = |code: &str| json!({ "status": "failed", "code": code, "detail": "" });
        for (changes, is_overdue, expected) in [
            (json!({}), false, NextStep::Wait),
            (json!({}), true, NextStep::Replace(3)),
            (json!({ "ready": [] }), true, NextStep::Wait),
            (json!({ "opened": 1 }), true, NextStep::Follow),
            (json!({ "outcome": failed("BELOW_FLOOR") }), false, NextStep::Replace(3)),
            (json!({ "outcome": failed("KEYS_RETIRED") }), false, NextStep::Replace(5)),
            (json!({ "outcome": failed("KEYS_RETIRED"), "opened": 1 }), false, NextStep::Follow),
            (json!({ "outcome": failed("BUDGET_SPENT") }), true, NextStep::Follow),
        ] {
            let mut job = json!({
                "job": "00".repeat(32), "title": "", "workload": "boost", "scheme": "", "phase": "Gathering", "round": 0, "attempt": 0,
                "opened": 0, "rounds": 9, "floor": 2, "needed": 5, "joined": ["a"], "ready": ["b", "c"], "submitted": [],
            });
            let Value::Object(changes) = changes else { unreachable!() };
            job.as_object_mut().unwrap().extend(changes.clone());
            let job = serde_json::from_value(job).unwrap();
            assert_eq!(choose_step(&job, 3, is_overdue), expected, "{changes:?}");
        }
    }
}
