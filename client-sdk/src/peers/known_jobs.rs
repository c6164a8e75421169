//! Checks that a party's authorities still know its earlier jobs, after one was recovered, retired or left out.
//!
//! # Security
//! A forgotten job has a fresh budget, and a new sum minus its sum can reveal one party. An authority lists a job if it took part,
//! or has it from a backup or from another authority. `forgetting.rs` has the rules.

use quorate_protocols::job::AuthorityKey;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::wire::{decode, encode};
use quorate_runtime::internal::LossReport;
use quorate_runtime::internal::joining::PIN;
use serde::de::DeserializeOwned;

use super::forgetting::{AuthorityMemory, Excuses, Forgotten, PastJob};
use super::keys::{self, PinnedAuthority};
use super::retiring::{ask_inheritance, check_times, has_predecessor, list_inherited_jobs};
use crate::api::{JobStatus, MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::host::Host;
use crate::records::{MACHINE, list_job_ids};
use crate::store::{AuditEntry, Batch, Store};
use crate::transport::{Ask, CallError, Transport};

/// The pin with the authorities' keys at the last check that passed, and its [`Excuses`].
const CHECKED: &str = "checked";
/// Audit events read at a time.
const PAGE: u32 = 10_000;
/// The longest list of an authority's jobs, in bytes: about a million.
const MAX_JOBS_BYTES: usize = 40 << 20;
/// Events that follow every authority's part in an epoch of a vertical job, or in a version of a payments model.
const ANSWERED: [&str; 4] =
    ["batch.applied", "batch.answered", "version.trained", "version.frozen"];
pub(crate) const REMEDY: &str = "ask its operator to run `quorate authority succeed` now, with --as-at at an authority that knows these jobs";

/// Whether an authority passes while its operator has yet to decide about missing sums.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClosedHistory {
    /// It rejects jobs over tables itself.
    Passes,
    /// It has approved a job over tables before its history closed.
    Fails,
}

/// Returns the party's jobs that cost something, oldest first.
pub(crate) async fn list_past_jobs(store: &Store) -> Result<Vec<PastJob>, PartyError> {
    let mut jobs = Vec::new();
    for (id, joined_ms) in list_joins(store).await? {
        let machine = Host::<PartyJob>::load(store, MACHINE, &id).await?;
        // A vertical job's machine is erased with its rows.
        let manifest = machine.as_ref().map(|machine| machine.manifest());
        if manifest.is_some_and(|manifest| manifest.scores_payments()) {
            continue;
        }
        let authorities = manifest.map(|manifest| manifest.authorities.clone()).unwrap_or_default();
        let has_one = authorities.len() == 1;
        let receipts = store.count_rounds(&id, &["receipt.held"]).await?;
        let results = store.count_rounds(&id, &["result.accepted"]).await?;
        // A crash can lose the last receipt, but not the entry into its round.
        let entered = store.count_rounds(&id, &["round.entered"]).await?;
        let uploads = if entered > results { entered } else { receipts };
        let opened = receipts.min(results);
        let mut rounds = opened.max(store.count_rounds(&id, &ANSWERED).await?);
        if has_one {
            // The first authority answers before a bank adds its noise, and the others after it.
            rounds = rounds.max(store.count_rounds(&id, &["noise.added"]).await?);
        }
        let is_lone =
            has_one && manifest.is_some_and(|job| job.is_threshold() || job.is_payments());
        jobs.push(PastJob { id, joined_ms, rounds, uploads, authorities, is_lone });
    }
    Ok(jobs)
}

/// Returns each job with the time of its first audit event, oldest first.
async fn list_joins(store: &Store) -> Result<Vec<(String, u64)>, PartyError> {
    let mut unseen = list_job_ids(store).await?;
    let mut joins = Vec::new();
    let mut after = 0;
    while let page @ [.., newest] = store.facts_since(after, PAGE).await?.as_slice() {
        after = newest.seq;
        for AuditEntry { fact, .. } in page {
            joins.extend(unseen.take(&fact.job).map(|job| (job, fact.at_ms)));
            let retired =
                fact.body["note"].as_str().and_then(|note| note.strip_prefix("authority "));
            if let Some(name) = retired.filter(|_| fact.predicate == "service.retired")
                && !has_predecessor(store, name).await?
            {
                // Version 0.7.0 has kept the times of these jobs, and their successor has no ids.
                joins.clear();
            }
        }
    }
    Ok(joins)
}

/// Rejects `authorities` that have forgotten one of the party's jobs, unless an operator has accepted that very loss.
pub(crate) async fn check_known_jobs(
    store: &Store,
    http: &Transport,
    aggregator_url: &str,
    authorities: &[PinnedAuthority],
    closed: ClosedHistory,
) -> Result<(), PartyError> {
    check_times(store, http, authorities).await?;
    let mut current = Vec::from_iter(authorities.iter().map(|authority| authority.key.clone()));
    current.sort_by(|a, b| a.name.cmp(&b.name));
    let record = store.get_record(PIN, CHECKED).await?;
    let (checked, mut excuses): (Vec<AuthorityKey>, Excuses) =
        record.map(|record| decode(&record)).transpose()?.unwrap_or_default();
    if checked == current {
        return Ok(());
    }
    let inherited = list_inherited_jobs(store).await?;
    let is_any_omitted = keys::list_pinned(store).await?.len() > current.len();
    let mut recovered = Vec::new();
    for authority in authorities.iter().filter(|authority| authority.key.epoch > 0) {
        if ask_inheritance(http, authority).await?.recovered {
            recovered.push(&authority.key);
        }
    }
    if inherited.is_none() && !is_any_omitted && recovered.is_empty() {
        return Ok(());
    }
    let mut memories = Vec::new();
    let mut is_final = true;
    for authority in authorities {
        let recovered_epoch = recovered.contains(&&authority.key).then_some(authority.key.epoch);
        let report: LossReport = fetch(http, authority, "losses").await?;
        is_final &= !report.is_closed;
        let report = report.to_clock(now_ms());
        memories.push(AuthorityMemory {
            name: authority.key.name.clone(),
            recovered_epoch,
            jobs: fetch(http, authority, "jobs").await?,
            is_undecided: report.is_closed && closed == ClosedHistory::Passes,
            accepted: report.accepted,
            unlisted_before_ms: report.unlisted_before_ms,
        });
    }
    let mut jobs = list_past_jobs(store).await?;
    for job in jobs.iter_mut().filter(|job| job.uploads > job.rounds) {
        let opened = count_opened(http, aggregator_url, &job.id).await?;
        job.rounds = job.rounds.max(job.uploads.min(opened));
    }
    let inherited = inherited.unwrap_or_default();
    excuses.apply(&jobs, &inherited, &memories).map_err(describe)?;
    // Otherwise the next job checks again, because an operator has yet to decide.
    if is_final {
        store.commit(Batch::new().put_record(PIN, CHECKED, encode(&(current, excuses)))).await?;
    }
    Ok(())
}

/// Returns how many rounds of a job the aggregator has opened, or 0 if it has deleted the job. No authority of the job may be left
/// to say so.
async fn count_opened(http: &Transport, aggregator_url: &str, job: &str) -> Result<u64, CallError> {
    let peer = "the aggregator";
    let ask = Ask::get(format!("{aggregator_url}/v1/jobs/{job}"));
    let status: JobStatus = match http.insist(peer, &ask, MAX_JSON_BYTES).await {
        Err(CallError::Refused { .. }) => return Ok(0),
        answer => from_json(&answer?).map_err(|why| CallError::bad_answer(peer, &why))?,
    };
    Ok(status.opened.into())
}

fn describe(forgotten: Forgotten) -> PartyError {
    let Forgotten { authority, job } = forgotten;
    PartyError::Config(format!(
        "authority {authority} does not know the budgets and sums of this party's earlier jobs, such as {job:.12}; {REMEDY}. If \
         there is none, the operator omits --as-at, and accepts the loss with `quorate authority review \
         --accept-forgotten-sums` and `quorate authority accounts --in-full`"
    ))
}

/// Returns the answer of `GET /v1/authority/{route}`.
async fn fetch<T: DeserializeOwned>(
    http: &Transport,
    authority: &PinnedAuthority,
    route: &str,
) -> Result<T, CallError> {
    let peer = format!("authority {}", authority.key.name);
    let ask = Ask::get(format!("{}/v1/authority/{route}", authority.url));
    let answer = http.insist(&peer, &ask, MAX_JOBS_BYTES).await?;
    decode(&answer).map_err(|why| CallError::bad_answer(&peer, &why))
}
