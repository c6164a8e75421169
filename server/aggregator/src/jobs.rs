//! `POST /v1/jobs`, `GET /v1/jobs`, `GET` and `DELETE /v1/jobs/{job}`, `DELETE /v1/jobs/{job}/data`.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use quorate_client::api::JobSpec;
use quorate_client::api::{
    CreateQuery, EarlierModel, Hex32, JobCreated, JobOutcome, JobStatus, JobsQuery, TokenRole,
    from_json, listed,
};
use quorate_crypto::merkle::Hash;
use quorate_protocols::aggregator::JobEvent;
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::caller::Subject;
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::store::{AuditRecord, Batch, Store, StoreError};
use quorate_service::access::{Principal, PrincipalDirectory as _, act};
use quorate_service::driver::Failure;
use quorate_service::http::Problem;
use quorate_service::http::observe::{self, Asker};
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use rand_core::Rng;
use serde::Serialize;
use serde_json::json;

use super::PageQuery;
use super::kinds::{MachineKind, Standing};
use super::{Aggregator, SharedAggregator, accounts, directory, endings, evaluations, kept_models};
use crate::records::{EARLIER_MODEL, EXPECTED_VALUES};

pub(crate) async fn create(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Extension(asker): Extension<Asker>,
    Query(CreateQuery { earlier_job, earlier_model }): Query<CreateQuery>,
    body: Bytes,
) -> Answer<(StatusCode, Json<JobCreated>)> {
    let earlier = earlier_job.zip(earlier_model).map(|(job, model)| EarlierModel { job, model });
    let manifest = create_job(&aggregator, &principal, &asker, from_json(&body)?, earlier).await?;
    Ok((StatusCode::CREATED, Json(JobCreated { job: manifest.hash().into() })))
}

/// Makes a job and begins it. Its creator may name the `earlier` model that its training continues from.
pub(super) async fn create_job(
    aggregator: &Aggregator,
    principal: &Principal,
    asker: &Asker,
    draft: JobSpec,
    earlier: Option<EarlierModel>,
) -> Answer<Manifest> {
    let mut salt = [0; 16];
    os_rng().fill_bytes(&mut salt);
    aggregator.authorities.follow().await;
    let mut job = draft.resolve(aggregator.authorities.all()?.len())?;
    let expected = job.take_expected().filter(|expected| !expected.is_empty());
    let expected = expected.map(|expected| json!(expected).to_string().into_bytes());
    let authorities = kept_models::choose_authorities(aggregator, job.workload()).await?;
    let verify = aggregator.driver.identity().verify_key();
    let manifest = job.into_manifest(aggregator.tenant.clone(), verify, authorities, salt)?;
    let (job, kind) = (manifest.hash(), MachineKind::for_manifest(&manifest));
    aggregator.authorities.log_delays(&manifest);
    let mut lease = Batch::new().lease(&job.to_string(), &aggregator.lease_owner);
    if let Asker(Some(name)) = asker {
        let audit_event = act(&aggregator.guard, principal, "job.created-by", json!({}));
        let body = json!({ "by": name });
        lease = lease.fact(AuditRecord { job: job.to_string(), body, ..audit_event });
    }
    if let Some(earlier) = earlier.filter(|_| manifest.workload.continued().is_some()) {
        let record = serde_json::to_vec(&earlier).map_err(|error| Problem::internal(&error))?;
        lease = lease.put_record(EARLIER_MODEL, &job.to_string(), record);
    }
    if let Some(record) = expected.filter(|_| manifest.workload.schema().is_some()) {
        lease = lease.put_record(EXPECTED_VALUES, &job.to_string(), record);
    }
    kind.create(aggregator, manifest.clone(), directory::own(lease, &job, principal)).await?;
    aggregator.start(job, kind);
    Ok(manifest)
}

/// A selection of jobs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct JobSelection<'a> {
    /// One of [`STATES`].
    pub(super) state: Option<&'a str>,
    /// A part of the title, in any case, or the beginning of the id.
    pub(super) text: &'a str,
    pub(super) is_newest_first: bool,
    pub(super) page: PageQuery,
}

/// The states by which jobs are counted and selected.
pub(super) const STATES: [&str; 4] = ["running", "done", "failed", "cancelled"];

/// The status of a job, and whether the job is suspended.
#[derive(Debug, Serialize)]
pub(crate) struct ReportedJob {
    #[serde(flatten)]
    status: JobStatus,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    suspended: bool,
    /// Whether the job stands still because the aggregator cannot write.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    store_unavailable: bool,
    /// Why it cannot use its bucket.
    #[serde(skip_serializing_if = "Option::is_none")]
    bucket_outage: Option<String>,
}

async fn report(aggregator: &Aggregator, mut status: JobStatus) -> Result<ReportedJob, Failure> {
    let job = Hash::from(status.job);
    let suspended = status.outcome.is_none() && aggregator.is_suspended(&job).await?;
    if status.outcome.is_some() {
        return Ok(ReportedJob {
            status,
            suspended,
            store_unavailable: false,
            bucket_outage: None,
        });
    }
    let bucket_outage = aggregator.store().blobs().find_outage().await;
    if bucket_outage.is_some() {
        // Their uploads arrive, but cannot be stored.
        status.missing.clear();
    }
    let store_unavailable = bucket_outage.is_some() || aggregator.guard.is_store_failing();
    Ok(ReportedJob { status, suspended, store_unavailable, bucket_outage })
}

/// Returns the jobs, oldest first. A creator gets only its own.
pub(crate) async fn list(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Query(JobsQuery { running }): Query<JobsQuery>,
    Query(page): Query<PageQuery>,
) -> Answer<Json<Vec<ReportedJob>>> {
    let selection =
        JobSelection { state: running.then_some("running"), page, ..JobSelection::default() };
    let selected = select(&aggregator, &principal, selection).await?;
    let mut jobs = Vec::with_capacity(selected.len());
    for status in selected {
        jobs.push(report(&aggregator, status).await?);
    }
    Ok(Json(jobs))
}

/// Returns the selected jobs that the caller may see. Stops reading their states when the page is full.
pub(super) async fn select(
    aggregator: &Aggregator,
    principal: &Principal,
    selection: JobSelection<'_>,
) -> Answer<Vec<JobStatus>> {
    let JobSelection { state, text, is_newest_first, page } = selection;
    let mut jobs = Vec::new();
    if state == Some("running") {
        jobs = aggregator.unfinished().await?;
    } else {
        for kind in MachineKind::ALL {
            jobs.extend(kind.list(aggregator).await?);
        }
    }
    let store = aggregator.store();
    let mut ages = Vec::with_capacity(jobs.len());
    for job in jobs {
        ages.push((aggregator.times.of(store, &job, false).await?.created, Hex32::from(job)));
    }
    ages.sort_unstable();
    if is_newest_first {
        ages.reverse();
    }
    if let Some(job) = page.after {
        // The audit log has the time even if the job was erased meanwhile.
        let last = (store.fact_ms(&job.to_string(), "job.created").await?, job);
        ages.retain(|age| if is_newest_first { *age < last } else { *age > last });
    }
    let (text, mut selected) = (text.to_lowercase(), Vec::new());
    let is_wanted = |found: &str| state.is_none_or(|state| state == found);
    for job in ages.into_iter().map(|(_, job)| Hash::from(job)) {
        if page.limit.is_some_and(|limit| selected.len() >= limit) {
            break;
        }
        if !aggregator.times.state(&job).is_none_or(is_wanted) {
            continue;
        }
        if let Principal::Holder { name, role: TokenRole::Creator } = principal
            && aggregator.owner(&job.to_string()).await?.as_ref() != Some(name)
        {
            continue;
        }
        let Some(status) = readable(status(aggregator, &job).await)? else { continue };
        let found = ended(status.outcome.as_ref());
        aggregator.times.keep(job, found);
        let has_text =
            status.title.to_lowercase().contains(&text) || job.to_string().starts_with(&text);
        if is_wanted(found) && has_text {
            selected.push(status);
        }
    }
    Ok(selected)
}

/// What was read of a job; nothing of one that a later version stored, which must not hide the others.
fn readable<T>(read: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match read {
        Err(error @ Failure::Unreadable(_)) => {
            tracing::warn!(%error, "skipping an unreadable job");
            Ok(None)
        }
        // It was erased meanwhile.
        Err(error) if error.is_unknown_job() => Ok(None),
        read => read.map(Some),
    }
}

/// How a job ended, in a word.
const fn ended(outcome: Option<&JobOutcome>) -> &'static str {
    match outcome {
        None => "running",
        Some(JobOutcome::Done) => "done",
        Some(JobOutcome::Failed { .. }) => "failed",
        Some(JobOutcome::Cancelled) => "cancelled",
    }
}

/// Counts the jobs by state.
pub(super) async fn measure(aggregator: &Aggregator) -> Result<(), Failure> {
    let mut counts = STATES.map(|state| (state, 0));
    let mut idle_ms = 0;
    for kind in MachineKind::ALL {
        for job in kind.list(aggregator).await? {
            // How a job ended stays so, and there may be thousands.
            let state = match aggregator.times.state(&job) {
                Some(state) => state,
                None => {
                    let Some(standing) = readable(kind.standing(aggregator, &job).await)? else {
                        continue;
                    };
                    let status = standing.status;
                    let state = ended(status.outcome.as_ref());
                    aggregator.times.keep(job, state);
                    // A job may wait long for its first parties. The times of others may tell how many rows one has.
                    let has_begun = !status.gathers() || status.round > 0 || status.attempt > 0;
                    if status.outcome.is_none() && has_begun && !kind.tells_rows() {
                        let last = aggregator.store().last_step_ms(&job.to_string()).await?;
                        // A step that is dated in the future must not hide a stalled job.
                        idle_ms = idle_ms.max(last.map_or(0, |last| now_ms().abs_diff(last)));
                    }
                    state
                }
            };
            counts.iter_mut().filter(|(of, _)| *of == state).for_each(|(_, count)| *count += 1);
        }
    }
    for (state, count) in counts {
        metrics::gauge!("quorate_jobs", "state" => state).set(f64::from(count));
    }
    observe::gauge("quorate_job_idle_seconds", (idle_ms / 60_000 * 60) as f64);
    Ok(())
}

/// Sorts jobs by age.
pub(super) fn age(status: &JobStatus) -> (Option<u64>, Hex32) {
    (status.created_ms, status.job)
}

pub(crate) async fn show(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
) -> Answer<Json<ReportedJob>> {
    let status = whole(&aggregator, &routes::job_id(&job)?, &principal).await?;
    Ok(Json(report(&aggregator, status).await?))
}

/// The write that notes who changes a job, where that has a name.
fn noted(aggregator: &Aggregator, job: &Hash, principal: &Principal, predicate: &str) -> Batch {
    match principal {
        Principal::Anyone => Batch::new(),
        _ => {
            let audit_event = act(&aggregator.guard, principal, predicate, json!({}));
            Batch::new().fact(AuditRecord { job: job.to_string(), ..audit_event })
        }
    }
}

pub(crate) async fn cancel(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
) -> Answer<Json<JobStatus>> {
    let job = routes::job_id(&job)?;
    let rows = noted(&aggregator, &job, &principal, "job.cancel-asked");
    aggregator.of(&job).await?.handle(&aggregator, job, JobEvent::Cancel, rows).await?;
    Ok(Json(whole(&aggregator, &job, &principal).await?))
}

/// Erases an ended job: its machine, its sums, and whatever else lies under its id. The log stays.
pub(crate) async fn delete(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
) -> Answer<Json<JobStatus>> {
    let job = routes::job_id(&job)?;
    let rows = noted(&aggregator, &job, &principal, "job.erased");
    Ok(Json(erase(&aggregator, &job, rows).await?))
}

/// Erases an ended job with `rows`, and returns where it stood.
///
/// # Errors
/// [`Code::WrongState`] before its end, and until every authority has heard of that.
pub(super) async fn erase(aggregator: &Aggregator, job: &Hash, rows: Batch) -> Answer<JobStatus> {
    let last = status(aggregator, job).await?;
    if last.outcome.is_none() {
        let why = "the job has not ended; cancel it first, or wait until it ends";
        return Err(Rejection::new(Code::WrongState, why).into());
    }
    aggregator.check_own_files(job).await?;
    let mut unanswered = last.unanswered.clone();
    if unanswered.is_empty() && matches!(aggregator.of(job).await?, MachineKind::Rounds) {
        unanswered.extend(endings::tell(aggregator, job).await?);
    }
    if !unanswered.is_empty() {
        let names = listed(&unanswered);
        let why = format!(
            "authority {names} has not acknowledged the end of the job yet; try again once it has"
        );
        return Err(Rejection::new(Code::WrongState, why).into());
    }
    let rows = rows.and(accounts::keep_charges(aggregator, job).await?);
    let store = aggregator.store();
    let failed = |error: StoreError| Failure::from(error);
    // The rows go last: as long as they are there, the same request can be repeated.
    store.blobs().delete_namespace(&job.to_string()).await.map_err(failed)?;
    store.commit(rows.del_job(&job.to_string())).await.map_err(failed)?;
    aggregator.forget(job);
    Ok(last)
}

/// When a job ended, in milliseconds since 1970.
pub(super) async fn ended_ms(aggregator: &Aggregator, job: &Hash) -> Result<Option<u64>, Failure> {
    if aggregator.times.state(job).is_none() {
        let status = readable(status(aggregator, job).await)?;
        if status.is_none_or(|status| status.outcome.is_none()) {
            return Ok(None);
        }
    }
    Ok(aggregator.times.of(aggregator.store(), job, true).await?.ended)
}

async fn status(aggregator: &Aggregator, job: &Hash) -> Result<JobStatus, Failure> {
    Ok(standing(aggregator, job).await?.0)
}

/// Returns where a job stands, with the quality of its models if the caller may read its result.
pub(super) async fn whole(
    aggregator: &Aggregator,
    job: &Hash,
    principal: &Principal,
) -> Result<JobStatus, Failure> {
    let status = status(aggregator, job).await?;
    if !may_read_result(aggregator, job, principal).await? {
        return Ok(status);
    }
    Ok(JobStatus { held_out: evaluations::of(aggregator.store(), job).await?, ..status })
}

/// Returns whether a caller who may see a job may also read its result. Routes admit no creator to another creator's job.
pub(super) async fn may_read_result(
    aggregator: &Aggregator,
    job: &Hash,
    principal: &Principal,
) -> Result<bool, Failure> {
    Ok(match principal {
        Principal::Holder { role: TokenRole::Operator, .. } => {
            let unowned = aggregator.is_unowned(&job.to_string()).await;
            unowned.unwrap_or(false)
        }
        Principal::Holder { role, .. } => *role == TokenRole::Creator,
        Principal::Peer(Subject::Party(party)) => {
            aggregator.of(job).await?.has_joined(aggregator, job, party).await?
        }
        Principal::Peer(_) => false,
        Principal::Anyone => true,
    })
}

/// Where a job stands, and the most parties that it takes.
pub(super) async fn standing(
    aggregator: &Aggregator,
    job: &Hash,
) -> Result<(JobStatus, u32), Failure> {
    let Standing { mut status, most, asked } =
        aggregator.of(job).await?.standing(aggregator, job).await?;
    let ended = status.outcome.is_some();
    let span = aggregator.times.of(aggregator.store(), job, ended).await?;
    (status.created_ms, status.ended_ms) = (span.created, span.ended);
    status.unanswered = asked;
    if !ended {
        if status.unanswered.is_empty() {
            // No party can join without every authority.
            let absent = || aggregator.authorities.list_absent();
            status.unanswered = aggregator.awaited.find(job).map_or_else(absent, |name| vec![name]);
        }
        // Their answers and uploads arrive, but cannot be stored.
        if aggregator.guard.is_store_failing() {
            status.unanswered.clear();
            status.missing.clear();
        }
        status.ready = aggregator.offers.ready(aggregator.store(), job, &status.joined).await?;
    }
    Ok((status, most))
}

/// When jobs were created and ended: read off the log once, which jobs of every version have. And how they ended.
#[derive(Debug, Default)]
pub(super) struct JobTimes(Mutex<HashMap<Hash, Span>>, Mutex<HashMap<Hash, &'static str>>);

/// Milliseconds since 1970.
#[derive(Clone, Copy, Debug)]
struct Span {
    created: Option<u64>,
    ended: Option<u64>,
}

impl JobTimes {
    /// How a job ended, if that was kept.
    fn state(&self, job: &Hash) -> Option<&'static str> {
        self.1.lock().unwrap_or_else(PoisonError::into_inner).get(job).copied()
    }

    fn keep(&self, job: Hash, state: &'static str) {
        if state != "running" {
            self.1.lock().unwrap_or_else(PoisonError::into_inner).insert(job, state);
        }
    }

    async fn of(&self, store: &Store, job: &Hash, over: bool) -> Result<Span, StoreError> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner).get(job).copied();
        if let Some(known) = known.filter(|known| !over || known.ended.is_some()) {
            return Ok(known);
        }
        let id = job.to_string();
        let created = match known {
            Some(known) => known.created,
            None => store.fact_ms(&id, "job.created").await?,
        };
        let mut ended = None;
        for predicate in ["job.done", "job.failed", "job.cancelled", "job.finished"] {
            if over && ended.is_none() {
                ended = store.fact_ms(&id, predicate).await?;
            }
        }
        let times = Span { created, ended };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(*job, times);
        Ok(times)
    }
}
