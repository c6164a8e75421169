//! Schedules the erasure of ended jobs, and pauses it while the clock cannot be trusted.

use std::time::Duration;

use quorate_client::api::Finding;
use quorate_client::clock::now_ms;
use quorate_client::payments::civil::format_time;
use quorate_client::store::{AuditRecord, Batch, Store, StoreError};
use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use crate::http::Problem;

/// How often old jobs are looked for.
const LOOK: Duration = Duration::from_secs(3600);
/// The shortest step of the clock that counts as a jump, in milliseconds.
const LEAST_JUMP_MS: u64 = 86_400_000;
/// Kind of the record with a [`TrustedTime`].
const CLOCK: &str = "retention-clock";
const REMEDY: &str = "correct the clock; if it is right, stop the service and run `quorate store confirm-clock --store DIR`";

/// The latest time that a service has no reason to doubt.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct TrustedTime {
    at_ms: u64,
    is_paused: bool,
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
pub(crate) struct RetentionClock {
    store: Store,
    service: Name,
    retain: Option<Duration>,
    /// A trusted time in milliseconds since 1970, and the moment at which it was current.
    trusted: (u64, Instant),
    is_first: bool,
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

impl RetentionClock {
    /// Reads the last trusted time. The caller must not have written an audit event yet, because the newest event stands in
    /// for a missing record.
    pub(crate) async fn open(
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
            (stored, None) => {
                if stored.is_some() {
                    store.commit(Batch::new().del_record(CLOCK, "")).await?;
                }
                0
            }
        };
        let (store, service) = (store.clone(), service.clone());
        Ok(Self { store, service, retain, trusted: (at_ms, Instant::now()), is_first: true })
    }

    /// Waits until it is time, and returns before when things are old, in milliseconds since 1970.
    pub(crate) async fn next(&mut self) -> u64 {
        let Some(retain) = self.retain.map(millis) else { return std::future::pending().await };
        loop {
            if !std::mem::take(&mut self.is_first) {
                tokio::time::sleep(LOOK).await;
            }
            match self.check(LEAST_JUMP_MS.max(retain / 10)).await {
                Ok(TrustedTime { at_ms, is_paused: false }) => return at_ms.saturating_sub(retain),
                Ok(_) => {
                    tracing::warn!("the clock has jumped ahead, so no old job is erased; {REMEDY}")
                }
                Err(error) => tracing::warn!(%error, "old jobs are not erased"),
            }
        }
    }

    /// Compares the clock with the time that has passed in this process, and stores the result.
    async fn check(&mut self, tolerance_ms: u64) -> Result<TrustedTime, StoreError> {
        // Another process on a shared store, or the operator, may have confirmed a later time.
        let stored = TrustedTime::load(&self.store).await?;
        let expected = self.trusted.0.saturating_add(millis(self.trusted.1.elapsed()));
        let (expected, now) = (expected.max(stored.map_or(0, |stored| stored.at_ms)), now_ms());
        let is_paused = now > expected.saturating_add(tolerance_ms);
        let time = TrustedTime { at_ms: if is_paused { expected } else { now }, is_paused };
        self.trusted = (time.at_ms, Instant::now());
        let mut batch = time.put();
        if stored.is_some_and(|stored| stored.is_paused) != is_paused {
            batch = batch.fact(time.event(self.service.as_str()));
        }
        self.store.commit(batch).await?;
        Ok(time)
    }
}

/// Stores the current time as trusted, and returns it in milliseconds since 1970.
pub(crate) async fn confirm_clock(store: &Store) -> Result<u64, StoreError> {
    let time = TrustedTime { at_ms: now_ms(), is_paused: false };
    store.commit(time.put().fact(time.event("operator"))).await?;
    Ok(time.at_ms)
}

/// Returns a finding if the erasure is paused.
pub(crate) async fn find_pause(store: &Store) -> Result<Option<Finding>, StoreError> {
    Ok(TrustedTime::load(store).await?.filter(|time| time.is_paused).map(|time| {
        let what = format!(
            "the clock shows {}, but the service expected {}, so --retain erases nothing",
            format_time(now_ms() / 1000),
            format_time(time.at_ms / 1000)
        );
        Finding::problem("RETENTION_PAUSED", &what, REMEDY)
    }))
}

/// Logs of how many jobs something was erased.
pub(crate) fn told(erased: Result<usize, Problem>) {
    match erased {
        Ok(0) => {}
        Ok(jobs) => tracing::info!(jobs, "what is older than --retain is erased"),
        Err(error) => tracing::warn!(error = error.detail(), "old jobs are not erased"),
    }
}
