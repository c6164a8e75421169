//! Dates jobs by the audit log, and corrects the dates that a slow clock has written.
//!
//! The order of the log does not depend on the clock. If an event is dated before an earlier event, the clock was behind, and
//! the real time is unknown. The event then counts from the moment at which the clock has caught up, which is never too early.

use std::collections::{BTreeMap, BTreeSet};

use quorate_runtime::store::{AuditRecord, Store, StoreError};

/// How far an event may be dated before an earlier one, because processes commit out of order and their clocks differ.
pub(super) const SLACK_MS: u64 = 60_000;
/// The date of an event while the clock has not caught up.
const UNDATED: u64 = u64::MAX;
/// Number of events that are read at a time.
const PAGE: u32 = 1000;

/// The dates of one job, in milliseconds since 1970.
#[derive(Default)]
pub(super) struct DatedJob {
    pub(super) title: String,
    pub(super) last_step_ms: u64,
    pub(super) ended_ms: Option<u64>,
}

/// The dates of all jobs, as far as the audit log was read.
#[derive(Default)]
pub(super) struct JobDates {
    pub(super) jobs: BTreeMap<String, DatedJob>,
    /// The latest time that the clock has shown since an operator last confirmed it.
    pub(super) latest_ms: u64,
    undated: BTreeSet<String>,
    last_seq: u64,
}

impl JobDates {
    /// Reads the events that were logged since the last call.
    pub(super) async fn read(&mut self, store: &Store) -> Result<(), StoreError> {
        loop {
            let page = store.facts_since(self.last_seq, PAGE).await?;
            let Some(last) = page.last() else { return Ok(()) };
            self.last_seq = last.seq;
            for entry in &page {
                self.follow(&entry.fact);
            }
        }
    }

    /// Notes a reading of the clock, and returns whether the clock has caught up.
    pub(super) fn advance(&mut self, at_ms: u64) -> bool {
        if at_ms.saturating_add(SLACK_MS) < self.latest_ms {
            return false;
        }
        self.latest_ms = self.latest_ms.max(at_ms);
        for id in std::mem::take(&mut self.undated) {
            let Some(job) = self.jobs.get_mut(&id) else { continue };
            job.last_step_ms = self.latest_ms;
            if job.ended_ms == Some(UNDATED) {
                job.ended_ms = Some(self.latest_ms);
            }
        }
        true
    }

    /// Accepts the operator's word that `at_ms` is the right time.
    pub(super) fn confirm(&mut self, at_ms: u64, keeps_jobs: bool) {
        self.latest_ms = at_ms;
        self.advance(at_ms);
        if keeps_jobs {
            for job in self.jobs.values_mut() {
                (job.last_step_ms, job.ended_ms) = (at_ms, job.ended_ms.map(|_| at_ms));
            }
        }
    }

    fn follow(&mut self, event: &AuditRecord) {
        let predicate = event.predicate.as_str();
        // An authority can have the name `operator`, but its own events lack this key.
        if let ("retention.resumed", Some(keeps_jobs)) =
            (predicate, event.body["keep_jobs"].as_bool())
        {
            self.confirm(event.at_ms, keeps_jobs);
            return;
        }
        let at_ms = if self.advance(event.at_ms) { event.at_ms } else { UNDATED };
        // Anybody can cause a rejection, even for a job that does not exist.
        if event.job.is_empty() || predicate.starts_with("refused") {
            return;
        }
        if at_ms == UNDATED {
            self.undated.insert(event.job.clone());
        }
        let job = self.jobs.entry(event.job.clone()).or_default();
        job.last_step_ms = at_ms;
        match predicate {
            "job.created" | "job.approved" if job.title.is_empty() => {
                event.body["note"].as_str().unwrap_or_default().clone_into(&mut job.title);
            }
            "job.done" | "job.failed" | "job.cancelled" | "job.finished" => {
                job.ended_ms = job.ended_ms.or(Some(at_ms));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// Follows events with a day, a job and an action.
    fn follow(events: &[(u64, &str, &str)]) -> JobDates {
        let mut dates = JobDates::default();
        for (day, job, predicate) in events {
            dates.follow(&AuditRecord {
                at_ms: day * DAY_MS,
                job: (*job).to_owned(),
                actor: "aggregator".to_owned(),
                predicate: (*predicate).to_owned(),
                body: json!({}),
            });
        }
        dates
    }

    #[test]
    fn a_job_under_a_slow_clock_counts_from_the_correction() {
        let mut dates = follow(&[
            (300, "old", "job.done"),
            (100, "new", "job.done"),
            (101, "old", "job.cancel-asked"),
        ]);
        assert!(!dates.advance(299 * DAY_MS));
        assert_eq!(dates.jobs["new"].ended_ms, Some(UNDATED));
        // The clock may have been wrong for 80 days, so day 300 would be too early.
        assert!(dates.advance(380 * DAY_MS));
        assert_eq!(dates.jobs["new"].ended_ms, Some(380 * DAY_MS));
        assert_eq!(dates.jobs["new"].last_step_ms, 380 * DAY_MS);
        assert_eq!(dates.jobs["old"].ended_ms, Some(300 * DAY_MS));
    }

    #[test]
    fn only_the_operator_declares_that_an_earlier_time_is_right() {
        let mut dates = follow(&[
            (1, "a", "job.done"),
            (900, "", "retention.paused"),
            (2, "", "retention.resumed"),
            (3, "b", "job.done"),
        ]);
        assert_eq!(dates.jobs["b"].ended_ms, Some(UNDATED));
        let ends =
            |dates: &JobDates| ["a", "b"].map(|job| dates.jobs[job].ended_ms.unwrap() / DAY_MS);
        dates.confirm(4 * DAY_MS, false);
        assert_eq!(ends(&dates), [1, 4]);
        dates.confirm(5 * DAY_MS, true);
        assert_eq!(ends(&dates), [5, 5]);
    }
}
