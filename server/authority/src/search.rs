//! `POST /v1/jobs/{job}/search`: the searcher's and the dealer's part in [sealed trees](quorate_protocols::sealed).

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::sealed::checked::{DealtPart, FailedCheck, check_part, deal_part};
use quorate_protocols::sealed::{OpenRun, OpenedSearch, SearchRequest, SearcherRun};
use quorate_protocols::wire::{decode, decode_own, encode};
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::machine::log_line;
use quorate_runtime::ports::compute;
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::records::OPENED_SEARCH;
use super::{Authority, SharedAuthority};

/// Time without a request after which a run may be forgotten, in milliseconds.
const ABANDONED_MS: u64 = 600_000;

/// The searcher's run of a job, and the dealer's newest part. Their lock also guards the job's record of the opened run.
type RunSlot = Arc<tokio::sync::Mutex<(Option<SearcherRun>, Option<DealtPart>)>>;

/// The searcher's runs by job, each with the time of its last request.
#[derive(Default)]
pub(super) struct SearcherRuns(Mutex<HashMap<Hash, (u64, RunSlot)>>);

impl SearcherRuns {
    fn slot(&self, job: Hash) -> RunSlot {
        let (mut runs, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), now_ms());
        runs.retain(|_, (last, slot)| {
            now.saturating_sub(*last) < ABANDONED_MS || Arc::strong_count(slot) > 1
        });
        let (last, slot) = runs.entry(job).or_default();
        *last = now;
        Arc::clone(slot)
    }
}

pub(crate) async fn answer(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let (job, request) = (routes::job_id(&job)?, decode(&body)?);
    let authority = authority.of(&job).await;
    // Every POST runs to its end, so a caller who goes away cannot release the lock in the middle of a write.
    let answered = respond(&authority, job, request).await;
    if let Err(Failure::Refused(rejection)) = &answered {
        authority.driver.log_refusal(&job, rejection).await?;
    }
    Ok(routes::octets(answered?))
}

/// Returns a job that may run, and whose keys are still valid.
async fn load_job(authority: &Authority, job: &Hash) -> Result<AuthorityJob, Failure> {
    let machine = authority.driver.read(job, AuthorityJob::clone).await?;
    check_own_keys(authority.parties().first_epoch, machine.manifest(), &authority.config.name)?;
    machine.manifest().check_runnable()?;
    Ok(machine)
}

async fn load_opened(authority: &Authority, job: &Hash) -> Result<Option<OpenedSearch>, Failure> {
    let record = authority.driver.store().get_record(OPENED_SEARCH, &job.to_string()).await?;
    record.map(|record| decode_own(&record)).transpose().map_err(|_| Failure::Unreadable(*job))
}

fn take_run(slot: &mut Option<SearcherRun>, run: Hash) -> Result<SearcherRun, Rejection> {
    let why = "this authority has no such run of the search; begin a new one";
    slot.take_if(|known| known.name() == run).ok_or_else(|| Rejection::new(Code::UnknownRound, why))
}

/// Keeps a run for its next request, and returns its answer.
fn keep(slot: &mut Option<SearcherRun>, (run, answer): (SearcherRun, Vec<u8>)) -> Vec<u8> {
    *slot = Some(run);
    answer
}

async fn work<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Rejection> + Send + 'static,
) -> Result<T, Failure> {
    Ok(compute(work).await.map_err(|_| Failure::Interrupted)??)
}

async fn respond(
    authority: &Authority,
    job: Hash,
    request: SearchRequest,
) -> Result<Vec<u8>, Failure> {
    let identity = authority.driver.shared_identity();
    // A request for an unknown job must leave no slot behind.
    authority.driver.read(&job, |_| ()).await?;
    let slot = authority.searches.slot(job);
    let (slot, dealt) = &mut *slot.lock().await;
    match request {
        SearchRequest::Key => Ok(encode(&EncapsulationKey::sign(&identity))),
        SearchRequest::Failed(notice) => {
            let read = |machine: &AuthorityJob| FailedCheck::read(&notice, machine.manifest());
            Err(authority.driver.read(&job, read).await?.into())
        }
        SearchRequest::DealChecked(request) => {
            let machine = load_job(authority, &job).await?;
            *dealt = None;
            let (answer, part) = work(move || deal_part(&machine, &identity, &request)).await?;
            *dealt = Some(part);
            Ok(answer)
        }
        SearchRequest::Check(request) => {
            let machine = load_job(authority, &job).await?;
            let newest = dealt.take();
            work(move || check_part(&machine, &identity, &request, newest)).await
        }
        SearchRequest::BeginChecked(begin) => {
            let (machine, opened) =
                (load_job(authority, &job).await?, load_opened(authority, &job).await?);
            let begin = move || {
                SearcherRun::begin((&machine, opened.as_ref()), &identity, &begin, &mut os_rng())
            };
            Ok(keep(slot, work(begin).await?))
        }
        SearchRequest::Step { run, number, sealed } => {
            let run = take_run(slot, run)?;
            let stepped = match run.is_midway(sealed.len()) {
                true => run.step(number, sealed)?,
                false => work(move || run.step(number, sealed)).await?,
            };
            Ok(keep(slot, stepped))
        }
        SearchRequest::Open(signed) => {
            let run = OpenRun::check(&signed, load_job(authority, &job).await?.manifest())?;
            let opened = match load_opened(authority, &job).await? {
                Some(known) if known.run == run => return Ok(known.halves),
                earlier => take_run(slot, run)?.open(earlier.as_ref(), &identity)?,
            };
            let note = format!(
                "run {run}, opening {}",
                hash_parts("quorate/search-opening/1", &[&opened.halves])
            );
            let event =
                AuditEvent { round: Some(opened.round), ..AuditEvent::job("search.opened", note) };
            let (id, actor) = (job.to_string(), authority.config.name.as_str());
            let batch = Batch::new()
                .put_record(OPENED_SEARCH, &id, encode(&opened))
                .fact(log_line(&id, actor, &event));
            authority.driver.store().commit(batch).await?;
            Ok(opened.halves)
        }
    }
}
