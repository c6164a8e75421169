//! Schedules the erasure of ended jobs, and pauses it while the clock cannot be trusted.

mod dates;

use std::time::Duration;

use quorate_protocols::wire::Name;
use quorate_runtime::api::Finding;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::format_time;
use quorate_runtime::store::{AuditRecord, Batch, Store, StoreError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use crate::http::Problem;
use crate::records::RELEASED_KEY;
use dates::{JobDates, SLACK_MS};

/// How often old jobs are looked for.
const LOOK: Duration = Duration::from_secs(3600);
/// The shortest step of the clock that counts as a jump, in milliseconds.
const LEAST_JUMP_MS: u64 = 86_400_000;
/// An authority keeps a functional key for at least two months, which is longer than any label lives.
pub const LEAST_KEY_MS: u64 = 61 * 86_400_000;
/// Kind of the record with a [`TrustedTime`].
const CLOCK: &str = "retention-clock";
const REMEDY: &str = "correct the clock; if it is right, stop the service and run `quorate store confirm-clock --store DIR`";

/// The latest time that a service has no reason to doubt.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct TrustedTime {
    at_ms: u64,
    is_paused: bool,
    /// The value of `--retain`. Earlier versions did not store it.
    #[serde(default)]
    retain_ms: Option<u64>,
    /// The latest time in the audit log, if the clock was behind that time at the last check.
    #[serde(default)]
    behind_ms: Option<u64>,
}

impl TrustedTime {
    async fn load(store: &Store) -> Result<Option<Self>, StoreError> {
        let record = store.get_record(CLOCK, "").await?;
        let parse =
            |bytes: Vec<u8>| serde_json::from_slice(&bytes).map_err(|_| StoreError::BadNumber);
        record.map(parse).transpose()
    }

    fn put(self) -> Batch {
        Batch::new().put_record(CLOCK, "", serde_json::to_vec(&self).unwrap_or_default())
    }

    fn find_slow_clock(self) -> Option<Finding> {
        let latest_ms =
            self.behind_ms.filter(|latest| now_ms().saturating_add(SLACK_MS) < *latest)?;
        let what = format!(
            "the clock shows {}, but has shown {} before, so --retain does not count the age of new jobs yet",
            format_time(now_ms() / 1000),
            format_time(latest_ms / 1000)
        );
        Some(Finding::advice("RETENTION_CLOCK_BEHIND", &what, REMEDY))
    }

    fn event(self, actor: &str) -> AuditRecord {
        let predicate = if self.is_paused { "retention.paused" } else { "retention.resumed" };
        AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor: actor.to_owned(),
            predicate: predicate.to_owned(),
            body: json!({ "trusted_time": format_time(self.at_ms / 1000) }),
        }
    }
}

/// The schedule on which a service looks for old jobs.
pub struct RetentionClock {
    store: Store,
    service: Name,
    retain: Option<Duration>,
    /// A trusted time in milliseconds since 1970, and the moment at which it was current.
    trusted: (u64, Instant),
    is_first: bool,
    dates: JobDates,
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

impl RetentionClock {
    /// Reads the last trusted time. The caller must not have written an audit event yet, because the newest event stands in
    /// for a missing record.
    pub async fn open(
        store: &Store,
        service: &Name,
        retain: Option<Duration>,
    ) -> Result<Self, StoreError> {
        let at_ms = match (TrustedTime::load(store).await?, retain) {
            (Some(stored), Some(_)) => stored.at_ms,
            (None, Some(_)) => {
                let newest = store.facts_before(u64::MAX, 1).await?;
                newest.first().map_or_else(now_ms, |event| event.fact.at_ms)
            }
            // The record stays, because the clock may jump while nothing checks it.
            (_, None) => 0,
        };
        let (store, service) = (store.clone(), service.clone());
        let (trusted, dates) = ((at_ms, Instant::now()), JobDates::default());
        Ok(Self { store, service, retain, trusted, is_first: true, dates })
    }

    /// Waits until it is time, and returns before when things are old, in milliseconds since 1970.
    pub async fn next(&mut self) -> u64 {
        let Some(retain) = self.retain.map(millis) else { return std::future::pending().await };
        loop {
            if !std::mem::take(&mut self.is_first) {
                tokio::time::sleep(LOOK).await;
            }
            match self.check(LEAST_JUMP_MS.max(retain / 10)).await {
                Ok(TrustedTime { at_ms, is_paused: false, .. }) => {
                    return at_ms.saturating_sub(retain);
                }
                Ok(_) => {
                    tracing::warn!("the clock has jumped ahead, so no old job is erased; {REMEDY}")
                }
                Err(error) => tracing::warn!(%error, "cannot erase expired jobs"),
            }
        }
    }

    /// Returns whether a job has ended before `old_ms`, even if the clock was behind at its end.
    pub fn has_ended_before(&self, job: &str, old_ms: u64) -> bool {
        self.dates.jobs.get(job).and_then(|job| job.ended_ms).is_some_and(|ended| ended < old_ms)
    }

    /// Returns whether the last step of a job was before `old_ms`, even if the clock was behind at that step.
    pub fn is_idle_since(&self, job: &str, old_ms: u64) -> bool {
        self.dates.jobs.get(job).is_some_and(|job| job.last_step_ms < old_ms)
    }

    /// Compares the clock with the time that has passed in this process, and stores the result.
    async fn check(&mut self, tolerance_ms: u64) -> Result<TrustedTime, StoreError> {
        self.dates.read(&self.store).await?;
        // Another process on a shared store, or the operator, may have confirmed a later time.
        let stored = TrustedTime::load(&self.store).await?;
        let expected = self.trusted.0.saturating_add(millis(self.trusted.1.elapsed()));
        let (expected, now) = (expected.max(stored.map_or(0, |stored| stored.at_ms)), now_ms());
        let is_paused = now > expected.saturating_add(tolerance_ms);
        let is_behind = !is_paused && !self.dates.advance(now);
        let time = TrustedTime {
            at_ms: if is_paused { expected } else { now },
            is_paused,
            retain_ms: self.retain.map(millis),
            behind_ms: is_behind.then_some(self.dates.latest_ms),
        };
        if let Some(Finding { what, remedy, .. }) = time.find_slow_clock() {
            tracing::warn!("{what}; {remedy}");
        }
        self.trusted = (time.at_ms, Instant::now());
        let mut batch = time.put();
        if stored.is_some_and(|stored| stored.is_paused) != is_paused {
            batch = batch.fact(time.event(self.service.as_str()));
        }
        self.store.commit(batch).await?;
        Ok(time)
    }
}

/// A job whose data the next start erases.
#[derive(Serialize)]
pub struct ExpiredJob {
    pub job: String,
    pub title: String,
    /// The end of the job, or its last step at an authority.
    pub ended_ms: u64,
}

/// The consequences of a confirmation of the clock.
pub struct ErasurePreview {
    /// The service's latest `--retain`. If it is unknown, `jobs` has every job that some period would erase.
    pub retain: Option<Duration>,
    pub jobs: Vec<ExpiredJob>,
}

/// Returns what the next start erases after [`confirm_clock`] with the same arguments, oldest job first.
pub async fn preview_erasure(
    store: &Store,
    at_ms: u64,
    keeps_jobs: bool,
) -> Result<ErasurePreview, StoreError> {
    let retain_ms = TrustedTime::load(store).await?.and_then(|time| time.retain_ms);
    let old_ms = at_ms.saturating_sub(retain_ms.unwrap_or(0));
    let mut dates = JobDates::default();
    dates.read(store).await?;
    dates.confirm(at_ms, keeps_jobs);
    let is_aggregator =
        store.list_keys("identity", "").await?.iter().any(|name| name == "aggregator");
    let mut jobs = Vec::new();
    for (job, dated) in dates.jobs {
        let ended_ms = match is_aggregator {
            true => dated.ended_ms,
            false => {
                Some(dated.last_step_ms).filter(|last| last.saturating_add(LEAST_KEY_MS) < at_ms)
            }
        };
        let Some(ended_ms) = ended_ms.filter(|ended| *ended < old_ms) else { continue };
        let has_data = match is_aggregator {
            true => store.has_machine(&job).await?,
            false => !store.list_keys(RELEASED_KEY, &format!("{job}/")).await?.is_empty(),
        };
        if has_data {
            jobs.push(ExpiredJob { job, title: dated.title, ended_ms });
        }
    }
    jobs.sort_by_key(|job| job.ended_ms);
    Ok(ErasurePreview { retain: retain_ms.map(Duration::from_millis), jobs })
}

/// Stores `at_ms` as the trusted time. If the operator `keeps_jobs`, all ended jobs count as if they had ended at that time.
pub async fn confirm_clock(store: &Store, at_ms: u64, keeps_jobs: bool) -> Result<(), StoreError> {
    let retain_ms = TrustedTime::load(store).await?.and_then(|time| time.retain_ms);
    let time = TrustedTime { at_ms, is_paused: false, retain_ms, behind_ms: None };
    let mut event = AuditRecord { at_ms, ..time.event("operator") };
    event.body["keep_jobs"] = keeps_jobs.into();
    store.commit(time.put().fact(event)).await
}

/// Returns a finding if the erasure is paused, or if the clock is behind.
pub(crate) async fn find_pause(store: &Store) -> Result<Option<Finding>, StoreError> {
    Ok(TrustedTime::load(store).await?.and_then(|time| {
        if !time.is_paused {
            return time.find_slow_clock();
        }
        let what = format!(
            "the clock shows {}, but the service expected {}, so --retain erases nothing",
            format_time(now_ms() / 1000),
            format_time(time.at_ms / 1000)
        );
        Some(Finding::problem("RETENTION_PAUSED", &what, REMEDY))
    }))
}

/// Logs of how many jobs something was erased.
pub fn told(erased: Result<usize, Problem>) {
    match erased {
        Ok(0) => {}
        Ok(jobs) => tracing::info!(jobs, "erased data older than --retain"),
        Err(error) => tracing::warn!(error = error.detail(), "cannot erase expired jobs"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_start_without_retain_keeps_the_trusted_time() {
        let dir = tempfile::tempdir().unwrap();
        let (store, name) = (Store::open(dir.path()).await.unwrap(), Name::new("a").unwrap());
        let time = TrustedTime { at_ms: 1, is_paused: false, retain_ms: None, behind_ms: None };
        store.commit(time.put().fact(time.event("a"))).await.unwrap();
        RetentionClock::open(&store, &name, None).await.unwrap();
        let mut clock = RetentionClock::open(&store, &name, Some(LOOK)).await.unwrap();
        assert!(clock.check(LEAST_JUMP_MS).await.unwrap().is_paused);
    }
}
