//! `POST /v1/jobs/{job}/releases`: a frozen set is promised, and its functional key released, in one answer. Only where this
//! is the job's only authority, so that nobody else has to be bound before. `releases/long` is the same route for keys of
//! more than one chunk.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::{Context, Output};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{
    AuthorityEvent, AuthorityJob, AuthorityWork, ComputeKey,
};
use quorate_protocols::round::messages::{KeyRequest, Message, PrepareRequest};
use quorate_protocols::wire::encode;
use quorate_runtime::blob::{BlobReader, UploadStart};
use quorate_runtime::machine::rejected;
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;
use quorate_service::http::Problem;
use quorate_service::http::blob::stream_response;
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use tokio::sync::oneshot;

use super::companions::{EnrolledMembers, SetStage};
use super::{SharedAuthority, keys, prepare_votes};

pub(crate) async fn release(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let Message::PromiseRequest(request) = routes::message(&body)? else {
        return Err(routes::wrong_message("prepare request").into());
    };
    let (computing, members) = oneshot::channel();
    // The key is computed while its release is stored, and leaves after.
    let (bound, key) = tokio::join!(bind(&authority, job, request, computing), async {
        match members.await {
            Ok((manifest, work)) => {
                Some((keys::compute_transient(&authority, &job, &manifest, &work).await, work))
            }
            Err(_) => None,
        }
    });
    let mut answers = bound?.into_iter();
    let promise = answers.next();
    let (answer, key) = match (key, answers.next()) {
        (Some((key, work)), _) => {
            let key = key?;
            (keys::sign_transient(&authority, &job, &work, key.bulk()).await?, key)
        }
        // It was asked for step by step before, and is stored.
        (None, Some(Message::FuncKey(known))) => {
            let label = known.peek()?.label;
            let key = keys::stored(&authority, &job, &label).await?;
            let blobs = authority.driver.store().blobs();
            let key = BlobReader::new(blobs, &keys::namespace(&job, &label), key);
            (Message::FuncKey(known), key)
        }
        _ => return Err(Problem::internal(&"the state machine returned no response")),
    };
    let promise =
        promise.ok_or_else(|| Problem::internal(&"the state machine returned no prepare vote"))?;
    let header = encode(&(promise.to_wire(), answer.to_wire()));
    let mut start = UploadStart { header, leaves: Vec::new() }.encode()?;
    let Some(whole) = key.bulk().whole() else { return Ok(stream_response(start, &key)) };
    start.extend_from_slice(whole);
    Ok(routes::octets(start))
}

/// Promises and releases in one step: what the machine says, and to `computing` of what the key is computed.
async fn bind(
    authority: &SharedAuthority,
    job: Hash,
    request: PrepareRequest,
    computing: oneshot::Sender<(Manifest, ComputeKey)>,
) -> Result<Vec<Message>, Failure> {
    let (state, records) = (SharedAuthority::clone(authority), prepare_votes::records(&request));
    let freeze = request.freeze.clone();
    let bind = move |enrolled: EnrolledMembers, noted: Batch| async move {
        let minimums = state.config.minima.clone();
        let step = move |machine: AuthorityJob, cx: &mut Context<'_>| {
            let manifest = machine.manifest();
            minimums.check_running(manifest)?;
            if !manifest.has_one_key() {
                let why = "this job requires separate requests for the prepare vote and the key";
                return Err(Rejection::new(Code::WrongState, why).into());
            }
            let (before, manifest) = (machine.clone(), manifest.clone());
            let rows = prepare_votes::row(&request.freeze).and(noted);
            let asked = AuthorityEvent::Message(Message::PromiseRequest(request).into());
            let (next, mut outputs) = machine.handle(cx, &enrolled, asked)?;
            let promise = outputs.iter().find_map(|output| match output {
                Output::Send { message: Message::Promise(promise), .. } => Some(promise.clone()),
                _ => None,
            });
            let Some(promise) = promise else { return Ok((next, outputs, rows)) };
            let (label, promises) = (promise.peek()?.label, vec![promise]);
            let asked = KeyRequest { manifest: manifest.hash(), label, promises };
            let asked = Message::KeyRequest(asked);
            let (next, more) = next.handle(cx, &enrolled, AuthorityEvent::Message(asked.into()))?;
            if rejected(&more).is_some() {
                return Ok((before, more, rows));
            }
            if let Some(Output::Work(AuthorityWork::Key(work))) = more.last() {
                // Whoever computes waits for it, or has gone with the request.
                let _ = computing.send((manifest, work.clone()));
            }
            outputs.extend(more);
            Ok((next, outputs, rows))
        };
        state.driver.step_about::<AuthorityWork>(job, records, step).await
    };
    let done = authority.guarded(job, &freeze, SetStage::Released, bind).await?;
    Ok(done.sends.into_iter().map(|(_, message)| message).collect())
}
