//! `POST /v1/jobs/{job}/key-posts`: this authority's post to a threshold key, and the share of the
//! key that it leaves here.
//!
//! # Security
//! The secret a post leaves is stored in the commit that makes the post known, and erased in the one
//! that stores the last round's partial decryption, or when the job [ends](super::endings) earlier.
//! What is erased or replaced leaves the write-ahead log as well.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::merkle::Hash;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::SchemeError;
use quorate_crypto::threshold::{AUTHORITY, KeySecret};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Output;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityJob, AuthorityWork};
use quorate_protocols::round::keying::{JobKey, PostWork};
use quorate_protocols::round::messages::{KeyTranscript, Message};
use quorate_runtime::internal::vectors::{self, EngineError};
use quorate_runtime::store::Batch;
use quorate_service::driver::{Done, Failure};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::computation_lock::ComputationLock;
use super::{Authority, SharedAuthority, endings};
use crate::records::KEY_SECRET;

/// How often a long computation says that it goes on.
const PROGRESS: Duration = Duration::from_secs(10);

pub(crate) async fn post(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let Message::KeyAsk(transcript) = routes::message(&body)? else {
        return Err(routes::wrong_message("key ask").into());
    };
    // A dealer's search for primes outlives the request that began it.
    routes::reply(&posted(&authority, job, *transcript).await?)
}

async fn posted(
    authority: &Authority,
    job: Hash,
    transcript: KeyTranscript,
) -> Result<Message, Problem> {
    if let Some(answer) = ask(authority, job, &transcript).await?.sends.pop() {
        return Ok(answer.1);
    }
    let turn = ComputationLock::of(authority, transcript.call.hash());
    let _only_one = turn.lock.lock().await;
    // Who waited for its turn finds the post made.
    let mut asked = ask(authority, job, &transcript).await?;
    match (asked.sends.pop(), asked.work.pop()) {
        (Some((_, answer)), _) => Ok(answer),
        (None, Some(AuthorityWork::Post(work))) => make(authority, job, work).await,
        (None, _) => Err(Problem::internal(&"the state machine returned no response")),
    }
}

async fn ask(
    authority: &Authority,
    job: Hash,
    transcript: &KeyTranscript,
) -> Result<Done<AuthorityWork>, Failure> {
    let (parties, transcript) = (authority.parties(), transcript.clone());
    authority
        .driver
        .step(job, move |machine, cx| {
            let event = AuthorityEvent::Message(Message::KeyAsk(Box::new(transcript)).into());
            let (next, outputs) = machine.handle(cx, &*parties, event)?;
            Ok((next, outputs, Batch::new()))
        })
        .await
}

async fn make(authority: &Authority, job: Hash, work: PostWork) -> Result<Message, Problem> {
    let manifest = |machine: &AuthorityJob| Arc::new(machine.manifest().clone());
    let manifest = authority.driver.read(&job, manifest).await?;
    let call = work.transcript.call.peek()?;
    let (number, call, step) = (call.number, work.transcript.call.hash(), work.step);
    let name = secret_key(&job, number);
    let store = authority.driver.store();
    let before = Secret::new(store.get_record(KEY_SECRET, &name).await?.unwrap_or_default());
    let identity = authority.driver.shared_identity();
    tracing::info!(%job, call = number, step, "computing this authority's contribution to the threshold key");
    let making = vectors::key_post(&manifest, work, &identity, before);
    let (bytes, secret) = match with_progress(job, making).await {
        Ok(made) => made,
        Err(EngineError::Scheme(error @ SchemeError::Key(_))) => {
            let rejection = Rejection::new(Code::BadKey, error.to_string());
            authority.driver.log_refusal(&job, &rejection).await?;
            return Err(rejection.into());
        }
        Err(error) => return Err(Problem::internal(&error)),
    };
    tracing::info!(%job, call = number, step, "computed the contribution to the threshold key");
    let earlier = store.list_records(KEY_SECRET, &format!("{job}/")).await?;
    let replaces = !earlier.is_empty();
    let parties = authority.parties();
    let done = authority
        .driver
        .step::<AuthorityWork>(job, move |machine, cx| {
            let event = AuthorityEvent::Posted { call, step, bytes: bytes.clone() };
            let (next, outputs) = machine.handle(cx, &*parties, event)?;
            let ours = outputs.iter().any(|output| match output {
                Output::Send { message: Message::KeyPost(posted), .. } => {
                    posted.peek().is_ok_and(|posted| posted.post.bytes == bytes)
                }
                _ => false,
            });
            let mut batch = Batch::new();
            // The consent to masks leaves no secret.
            if ours && !secret.expose().is_empty() {
                // A key of an earlier call will never be used.
                for (other, _) in earlier.iter().filter(|(other, _)| *other != name) {
                    batch = batch.del_record(KEY_SECRET, other);
                }
                batch = batch.put_record(KEY_SECRET, &name, secret.expose().clone());
            }
            Ok((next, outputs, batch))
        })
        .await?;
    if replaces {
        store.scrub().await?;
    }
    endings::erase_if_ended(authority, &job).await?;
    match done.answer() {
        Ok(answer) => Ok(answer.clone()),
        Err(_) => Err(Rejection::new(
            Code::OutOfOrder,
            "this authority has already answered a later key generation request",
        )
        .into()),
    }
}

/// Waits for a long computation and says now and then that it goes on.
async fn with_progress<T>(job: Hash, work: impl Future<Output = T>) -> T {
    let begun = tokio::time::Instant::now();
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            done = &mut work => return done,
            () = tokio::time::sleep(PROGRESS) => {
                let seconds = begun.elapsed().as_secs();
                tracing::info!(%job, seconds, "still computing the contribution to the threshold key");
            }
        }
    }
}

/// This authority's share of a complete key.
pub(super) async fn share(
    authority: &Authority,
    job: &Hash,
    manifest: &Arc<Manifest>,
    key: &JobKey,
) -> Result<KeySecret, Problem> {
    let name = secret_key(job, key.keying().call().number);
    let record = authority.driver.store().get_record(KEY_SECRET, &name).await?;
    let secret =
        Secret::new(record.ok_or_else(|| Problem::internal(&"the key's secret is not stored"))?);
    let identity = authority.driver.shared_identity();
    vectors::key_share(manifest, key, AUTHORITY, &identity, secret)
        .await
        .map_err(|error| Problem::internal(&error))
}

/// Writes that erase what the keys of a job left secret, once its last answer is stored.
pub(super) async fn erase(
    authority: &Authority,
    job: &Hash,
    mut batch: Batch,
) -> Result<Batch, Failure> {
    for (name, _) in authority.driver.store().list_records(KEY_SECRET, &format!("{job}/")).await? {
        batch = batch.del_record(KEY_SECRET, &name);
    }
    Ok(batch)
}

fn secret_key(job: &Hash, call: u16) -> String {
    format!("{job}/{call:05}")
}
