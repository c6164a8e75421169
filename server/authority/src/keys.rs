//! `POST /v1/jobs/{job}/keys`: the functional key of a promised set, against all promises; and the
//! key's bytes under `/keys/{label}`. In a threshold job the functional key is the first authority's
//! partial decryption of the sum, and empty at the others.
//!
//! With `?chunks=true`, a key that follows from the shared keys alone is appended to the answer and is not stored. If that
//! transfer breaks, the aggregator repeats the request without the query, and downloads the stored key in chunks.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, SumContext};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::{Context, Output};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{
    AuthorityEvent, AuthorityJob, AuthorityWork, ComputeKey,
};
use quorate_protocols::round::messages::{KeyRequest, Message};
use quorate_protocols::round::totals::add_pads;
use quorate_protocols::sealed::make_key;
use quorate_runtime::blob::{Blob, BlobReader, BlobWriter, WithChunks};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::vectors::{bulk_ref, sum_context, write_key};
use quorate_runtime::machine::in_context;
use quorate_runtime::store::{Batch, Store};
use quorate_service::driver::{Done, Failure};
use quorate_service::http::Problem;
use quorate_service::http::blob::{chunk_response, download_response, message_with_blob};
use quorate_service::http::problem::Answer;
use quorate_service::retention::{LEAST_KEY_MS, RetentionClock, told};
use quorate_service::routes;

use super::companions::Decision;
use super::computation_lock::ComputationLock;
use super::{Authority, SharedAuthority, key_chunks, key_posts, partial};
use crate::records::{KEY_CHUNK, RELEASED_KEY};

pub(crate) async fn release(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    Query(with): Query<WithChunks>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let Message::KeyRequest(request) = routes::message(&body)? else {
        return Err(routes::wrong_message("key request").into());
    };
    if with.chunks
        && let Some((message, key)) = release_transient(&authority, job, &request).await?
    {
        return Ok(message_with_blob(message.to_wire(), &key));
    }
    // A long computation outlives the request that began it, and the next request for the same key
    // waits for it.
    routes::reply(&released(&authority, job, request).await?)
}

/// Releases a key and computes it without storing it. Returns `None` if the key must be stored instead.
///
/// Only the first request for a label takes this path, so replays cannot make the authority compute a key again and again.
async fn release_transient(
    authority: &SharedAuthority,
    job: Hash,
    request: &KeyRequest,
) -> Answer<Option<(Message, BlobReader)>> {
    let turn = ComputationLock::of(authority, Hash(request.label.0));
    let _only_one = turn.lock.lock().await;
    let look = |machine: &AuthorityJob| (machine.manifest().clone(), machine.released_round());
    let (manifest, released_round) = authority.driver.read(&job, look).await?;
    if manifest.makes_keys() {
        return Ok(None);
    }
    // The release is durable when `ask` returns.
    match ask(authority, job, request).await?.work.pop() {
        Some(AuthorityWork::Key(work)) if released_round < Some(work.round) => {
            let key = compute_transient(authority, &job, &manifest, &work).await?;
            Ok(Some((sign_transient(authority, &job, &work, key.bulk()).await?, key)))
        }
        _ => Ok(None),
    }
}

async fn released(
    authority: &SharedAuthority,
    job: Hash,
    request: KeyRequest,
) -> Result<Message, Problem> {
    let label = request.label;
    if let Some(answer) = ask(authority, job, &request).await?.sends.pop() {
        return Ok(answer.1);
    }
    let turn = ComputationLock::of(authority, Hash(label.0));
    let _only_one = turn.lock.lock().await;
    // Who waited for its turn finds the key computed.
    let mut asked = ask(authority, job, &request).await?;
    match (asked.sends.pop(), asked.work.pop()) {
        (Some((_, answer)), _) => Ok(answer),
        (None, Some(AuthorityWork::Key(work))) => compute(authority, job, work).await,
        (None, _) => Err(Problem::internal(&"the state machine returned no response")),
    }
}

async fn ask(
    authority: &SharedAuthority,
    job: Hash,
    request: &KeyRequest,
) -> Result<Done<AuthorityWork>, Failure> {
    let (state, request) = (SharedAuthority::clone(authority), request.clone());
    let release = move |decision: Decision| async move {
        let parties = state.parties();
        let step = move |machine: AuthorityJob, cx: &mut Context<'_>| {
            // The votes may be older than this release.
            machine.manifest().check_runnable()?;
            let before = machine.clone();
            let event = AuthorityEvent::Message(Message::KeyRequest(request).into());
            let (next, outputs) = machine.handle(cx, &*parties, event)?;
            let noted = decision.between(&before, &next);
            Ok((next, outputs, noted))
        };
        state.driver.step(job, step).await
    };
    authority.deciding(job, release).await
}

async fn compute(authority: &Authority, job: Hash, work: ComputeKey) -> Result<Message, Problem> {
    let look =
        |machine: &AuthorityJob| (Arc::new(machine.manifest().clone()), machine.job_key().cloned());
    let (manifest, threshold_key) = authority.driver.read(&job, look).await?;
    let store = authority.driver.store();
    let space = namespace(&job, &work.label);
    let output = (store.blobs(), space.as_str());
    let blob = match &threshold_key {
        Some(key) => partial::compute(authority, &job, (&manifest, key), &work, output).await?,
        None => functional(authority, &job, &manifest, &work).await?,
    };
    let (label, key) = (work.label, bulk_ref(&blob));
    if store.is_fenced() {
        let saved = key_chunks::save(store, (&job, &label), &blob).await;
        saved.map_err(|error| Problem::internal(&error))?;
    }
    let record = record_key(&job, &label);
    let old = old_keys(authority, &job, &label).await?;
    let mut batch = Batch::new().put_record(RELEASED_KEY, &record, blob.to_record());
    for old in &old {
        batch = batch.and(erase_key(&record_key(&job, old)));
    }
    // The bytes stored now answer every later request: a share of the key is not needed any more.
    let last = work.round.saturating_add(1) >= manifest.workload.rounds();
    if last {
        batch = key_posts::erase(authority, &job, batch).await?;
    }
    let parties = authority.parties();
    let done = authority
        .driver
        .step::<AuthorityWork>(job, move |machine, cx| {
            let (next, outputs) =
                machine.handle(cx, &*parties, AuthorityEvent::KeyReady { label, key })?;
            Ok((next, outputs, batch))
        })
        .await?;
    for old in old {
        store.blobs().delete_namespace(&namespace(&job, &old)).await?;
    }
    if threshold_key.is_some() {
        partial::forget(authority, &job).await?;
        if last {
            // The share lies in the log still.
            store.scrub().await?;
        }
    }
    Ok(done.answer()?.clone())
}

/// Computes the functional key of a released set. The key is erased with its reader.
pub(super) async fn compute_transient(
    authority: &Authority,
    job: &Hash,
    manifest: &Manifest,
    work: &ComputeKey,
) -> Result<BlobReader, Problem> {
    let space = namespace(job, &work.label);
    let writer = BlobWriter::transient(authority.driver.store().blobs(), &space);
    let writer = write_functional(authority, manifest, work, writer).await?;
    writer.into_reader().await.map_err(|error| Problem::internal(&error))
}

/// Signs a computed key. The authority stores neither the key nor the signature, because it can compute the same bytes again.
pub(super) async fn sign_transient(
    authority: &Authority,
    job: &Hash,
    work: &ComputeKey,
    key: &Blob,
) -> Result<Message, Problem> {
    let ready = AuthorityEvent::KeyReady { label: work.label, key: bulk_ref(key) };
    let parties = authority.parties();
    let sign = |machine: &AuthorityJob| {
        in_context(authority.driver.identity(), |cx| machine.clone().handle(cx, &*parties, ready))
    };
    let (_, outputs) = authority.driver.read(job, sign).await?.map_err(Failure::from)?;
    let answer = outputs.into_iter().find_map(|output| match output {
        Output::Send { message, .. } => Some(message),
        _ => None,
    });
    answer.ok_or_else(|| Problem::internal(&"the state machine signed no key"))
}

/// Computes and stores the functional key of a released set.
async fn functional(
    authority: &Authority,
    job: &Hash,
    manifest: &Manifest,
    work: &ComputeKey,
) -> Result<Blob, Problem> {
    let space = namespace(job, &work.label);
    let writer = BlobWriter::for_record(authority.driver.store().blobs(), &space);
    let writer = write_functional(authority, manifest, work, writer).await?;
    writer.finish().await.map_err(|error| Problem::internal(&error))
}

/// Computes the functional key of a released set, and writes it with the pads of its tags.
async fn write_functional(
    authority: &Authority,
    manifest: &Manifest,
    work: &ComputeKey,
    mut writer: BlobWriter,
) -> Result<BlobWriter, Problem> {
    if manifest.is_sealed() {
        return write_sealed(authority, manifest, work, writer).await;
    }
    if manifest.has_key_without(&authority.config.name) {
        return Ok(writer);
    }
    let me = (&authority.config.name, authority.driver.identity());
    let members = if manifest.is_masked() { Vec::new() } else { work.shared_keys(manifest, me)? };
    let pads = work.is_tagged(manifest).then(|| add_pads(&work.label, &members));
    let context = key_context(manifest, work)?;
    let written = write_key(manifest.sum_scheme()?, context, members, &mut writer).await;
    written.map_err(|error| Problem::internal(&error))?;
    if let Some(pads) = pads {
        writer.push(pads.to_bytes().to_vec()).await.map_err(|error| Problem::internal(&error))?;
    }
    Ok(writer)
}

/// Returns the context in which the functional key of a released set is computed.
fn key_context(manifest: &Manifest, work: &ComputeKey) -> Result<SumContext, Rejection> {
    let context = sum_context(manifest, None, work.round, work.label)?;
    Ok(SumContext { shape: work.shape(manifest)?, ..context })
}

/// The functional key of a label that is stored here.
pub(super) async fn stored(authority: &Authority, job: &Hash, label: &Label) -> Answer<Blob> {
    let store = authority.driver.store();
    let record = store.get_record(RELEASED_KEY, &record_key(job, label)).await?;
    let record = record.ok_or_else(|| {
        Rejection::new(Code::UnknownRound, "no functional key is stored for this label")
    })?;
    let key = Blob::from_record(&record).map_err(|error| Problem::internal(&error))?;
    if store.is_fenced() {
        let restored = key_chunks::restore(store, (job, label), &key).await;
        restored.map_err(|error| Problem::internal(&error))?;
    }
    Ok(key)
}

/// Computes the functional key of a released set of sealed trees, and writes it.
async fn write_sealed(
    authority: &Authority,
    manifest: &Manifest,
    work: &ComputeKey,
    mut writer: BlobWriter,
) -> Result<BlobWriter, Problem> {
    let (name, identity) = (authority.config.name.clone(), authority.driver.shared_identity());
    let (manifest, work) = (manifest.clone(), work.clone());
    let key =
        quorate_runtime::ports::compute(move || make_key(&manifest, &work, (&name, &identity)));
    let key = key.await.map_err(|_| Failure::Interrupted)??;
    writer.write(&key).await.map_err(|error| Problem::internal(&error))?;
    Ok(writer)
}

/// Labels of earlier rounds whose keys are still stored: a later round is only promised once they
/// were fetched and opened.
async fn old_keys(
    authority: &Authority,
    job: &Hash,
    current: &Label,
) -> Result<Vec<Label>, Problem> {
    let keys = authority.driver.store().list_keys(RELEASED_KEY, &format!("{job}/")).await?;
    let labels = keys.iter().filter_map(|key| key.split_once('/'));
    Ok(labels
        .filter_map(|(_, label)| routes::label_id(label).ok())
        .filter(|label| label != current)
        .collect())
}

/// Erases old functional keys, for as long as this future lives.
pub(super) async fn keep(store: &Store, mut clock: RetentionClock) {
    loop {
        let old_ms = clock.next().await;
        told(erase_old(store, &clock, old_ms).await);
    }
}

/// Erases the functional keys of jobs without a step since `old_ms`, and returns their number. What was promised stays, so
/// that no label gets a second key.
async fn erase_old(store: &Store, clock: &RetentionClock, old_ms: u64) -> Result<usize, Problem> {
    // The aggregator may ask again for a key until its label is over.
    let old_ms = old_ms.min(now_ms().saturating_sub(LEAST_KEY_MS));
    let mut erased = 0;
    for record in store.list_keys(RELEASED_KEY, "").await? {
        let Some((job, label)) = record.split_once('/') else { continue };
        let (job, label) = (routes::job_id(job)?, routes::label_id(label)?);
        let last = store.last_step_ms(&job.to_string()).await?;
        if last.is_some_and(|last| last < old_ms) && clock.is_idle_since(&job.to_string(), old_ms) {
            store.blobs().delete_namespace(&namespace(&job, &label)).await?;
            store.commit(erase_key(&record)).await?;
            erased += 1;
        }
    }
    Ok(erased)
}

fn erase_key(record: &str) -> Batch {
    Batch::new().del_record(RELEASED_KEY, record).del_records(KEY_CHUNK, record)
}

pub(super) fn record_key(job: &Hash, label: &Label) -> String {
    format!("{job}/{label:?}")
}

/// Chunks of the key of one label.
pub(super) fn namespace(job: &Hash, label: &Label) -> String {
    let label = format!("{label:?}");
    format!("{job}/{}", label.get(..32).unwrap_or(&label))
}

async fn reader(authority: &Authority, job: &str, label: &str) -> Answer<BlobReader> {
    let (job, label) = (routes::job_id(job)?, routes::label_id(label)?);
    let blob = stored(authority, &job, &label).await?;
    Ok(BlobReader::new(authority.driver.store().blobs(), &namespace(&job, &label), blob))
}

pub(crate) async fn leaves(
    State(authority): State<SharedAuthority>,
    Path((job, label)): Path<(String, String)>,
    Query(with): Query<WithChunks>,
) -> Answer {
    Ok(download_response(&reader(&authority, &job, &label).await?, with))
}

pub(crate) async fn chunk(
    State(authority): State<SharedAuthority>,
    Path((job, label, index)): Path<(String, String, u64)>,
) -> Answer {
    chunk_response(&reader(&authority, &job, &label).await?, index).await
}
