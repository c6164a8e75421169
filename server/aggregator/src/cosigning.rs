//! Implements the routes with which a party cosigns the logs of all services, and `GET /v1/jobs/{job}/entries`.

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use futures_util::future::join_all;
use quorate_client::api::from_json;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::find_cosigned_job;
use quorate_protocols::job::{MAX_AUTHORITIES, Outcome};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::tlog::entry::StepKind;
use quorate_protocols::tlog::exchange::{
    AGGREGATOR_LOG, CheckpointQuery, LogUpdate, PartyCosignatures, RelayedQuery,
};
use quorate_protocols::tlog::note::{CheckpointNote, NoteKey, origin_prefix, parse_origin};
use quorate_protocols::wire::{Name, decode_own};
use quorate_runtime::connections::Requests as _;
use quorate_runtime::store::{Batch, StoreError};
use quorate_service::access::Principal;
use quorate_service::audit_log::log_routes::{COSIGNATURE, StoredCosignature, put_cosignature};
use quorate_service::http::limits::bounded;
use quorate_service::http::problem::Answer;
use quorate_service::routes::{self, MESSAGE_BYTES};
use reqwest::Method;

use super::authorities::PinnedEndpoint;
use super::{Aggregator, ResultEntry, SharedAggregator};

/// How long the aggregator waits for an authority's checkpoint.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum size of a party's cosigned checkpoint, in bytes. It leaves room for post-quantum signatures.
const MAX_COSIGNED_BYTES: usize = 16 << 10;

/// Returns the checkpoints of a service that the parties of a job cosigned last, if the query asks for them.
async fn list_cosigned(
    aggregator: &Aggregator,
    (job, query): (&Hash, &CheckpointQuery),
    service: &str,
) -> Answer<Vec<String>> {
    let (prefix, mut notes) = (format!("{service}/"), Vec::new());
    if !query.wants_cosignatures {
        return Ok(notes);
    }
    let machine = aggregator.of(job).await?;
    for (key, record) in aggregator.store().list_records(COSIGNATURE, &prefix).await? {
        let party = Name::new(key.strip_prefix(&prefix).unwrap_or_default())?;
        // A cosignature shows when a party was active, which parties of other jobs must not learn.
        if machine.has_joined(aggregator, job, &party).await? {
            notes.push(decode_own::<StoredCosignature>(&record)?.1);
        }
    }
    Ok(notes)
}

/// Posts to an authority's route under `/v1`. Returns the status if the authority rejects that.
pub(super) async fn post(
    aggregator: &Aggregator,
    (authority, route): (&PinnedEndpoint, &str),
    body: Vec<u8>,
) -> Result<Result<Vec<u8>, StatusCode>, Rejection> {
    let away = || {
        let why = format!(
            "authority {} does not answer, so its log cannot be cosigned",
            authority.info.name
        );
        Rejection::new(Code::Unavailable, why)
    };
    let (http, url) = (aggregator.authorities.http(), format!("{}/v1/{route}", authority.url));
    let request = http.request(Method::POST, &url).timeout(TIMEOUT).body(body);
    let answer = quorate_runtime::ports::send(request).await.map_err(|_| away())?;
    http.heard(&url, answer.headers());
    match answer.status() {
        status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
            Err(away())
        }
        status if status.is_success() => {
            bounded(answer, MESSAGE_BYTES).await.map(Ok).map_err(|_| away())
        }
        status => Ok(Err(status)),
    }
}

/// Fetches an authority's update.
async fn relay(
    aggregator: &Aggregator,
    (job, query): (&Hash, &CheckpointQuery),
    authority: &PinnedEndpoint,
) -> Answer<Option<LogUpdate>> {
    let name = &authority.info.name;
    let prefix = origin_prefix(&aggregator.tenant, name);
    let relayed = RelayedQuery {
        job: (*job).into(),
        known: query.known.iter().filter(|note| note.starts_with(&prefix)).cloned().collect(),
        round: query.round,
        cosigned: list_cosigned(aggregator, (job, query), name.as_str()).await?,
    };
    let body = serde_json::to_vec(&relayed).unwrap_or_default();
    let answer = post(aggregator, (authority, "log/updates"), body).await?;
    Ok(answer.ok().and_then(|body| from_json(&body).ok()))
}

/// Returns the newest checkpoint of the aggregator if it keeps a log, and of each authority that answers.
///
/// With `?complete=true`, the request about a job that is done fails while an authority is away, so that the party retries.
pub(super) async fn checkpoints(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
    RawQuery(options): RawQuery,
    body: Bytes,
) -> Answer<Json<Vec<LogUpdate>>> {
    let (job, query): (Hash, CheckpointQuery) = (routes::job_id(&job)?, from_json(&body)?);
    let mut updates = Vec::new();
    if aggregator.store().has_log() {
        let cosigned = list_cosigned(&aggregator, (&job, &query), AGGREGATOR_LOG).await?;
        let approval = aggregator.log.find_approval(&job.to_string(), query.round).await?;
        updates.push(aggregator.log.update((&query.known, &cosigned), approval, None).await?.0);
    }
    let mut needs_all = options.as_deref() == Some("complete=true");
    if needs_all {
        let (_, outcome) = aggregator.of(&job).await?.package(&aggregator, &job).await?;
        needs_all = outcome == Some(Outcome::Done);
    }
    let (authorities, mut relays) = (aggregator.authorities.all()?, Vec::new());
    for authority in &authorities {
        relays.push(relay(&aggregator, (&job, &query), authority));
    }
    for relayed in join_all(relays).await {
        updates.extend(if needs_all { relayed? } else { relayed.ok().flatten() });
    }
    Ok(Json(updates))
}

/// Stores a party's cosignatures, and gives each authority those of its log, for its receipts and exports.
pub(super) async fn cosignatures(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer<StatusCode> {
    let job = routes::job_id(&job)?;
    let PartyCosignatures { party, epoch, verify, notes } = from_json(&body)?;
    principal.speaks_for(&party)?;
    if notes.len() > MAX_AUTHORITIES + 1 || notes.iter().any(|note| note.len() > MAX_COSIGNED_BYTES)
    {
        let why =
            format!("expected one note of at most {MAX_COSIGNED_BYTES} bytes for each service");
        return Err(Rejection::new(Code::TooLarge, why).into());
    }
    // An auditor takes the key from a policy, so a party gains nothing by naming another key here.
    let key = NoteKey::of_party(&aggregator.tenant, &party, epoch, &verify.into());
    let is_service =
        |name: &Name| name.as_str() == AGGREGATOR_LOG || aggregator.authorities.key(name).is_some();
    let (mut batch, mut forwarded) = (Batch::new(), Vec::new());
    for text in notes {
        let note: CheckpointNote = text.parse()?;
        let service = parse_origin(&note.checkpoint().origin).map(|(_, service)| service);
        let is_valid =
            note.check(&key) == Some(true) && find_cosigned_job(&note).is_none_or(|own| own == job);
        let Some(service) = service.filter(is_service).filter(|_| is_valid) else {
            let why =
                "the note is not a checkpoint of this deployment with the party's cosignature";
            return Err(Rejection::new(Code::BadSignature, why).into());
        };
        // After a rotation, a thief of the old key could otherwise plant a false history in the exports.
        let own = [aggregator.log.keys().verify_key()];
        if service.as_str() == AGGREGATOR_LOG && note.find_signer(&own).is_none() {
            let why = "the aggregator's current key did not sign the checkpoint";
            return Err(Rejection::new(Code::BadSignature, why).into());
        }
        batch = put_cosignature(batch, (&service, &party), &key, &note);
        let copy = PartyCosignatures { party: party.clone(), epoch, verify, notes: vec![text] };
        forwarded.push((service, serde_json::to_vec(&copy).unwrap_or_default()));
    }
    let stored = aggregator.store().commit_soon(batch);
    let (authorities, mut posts) = (aggregator.authorities.all()?, Vec::new());
    for (service, body) in forwarded {
        let authority = authorities.iter().find(|known| known.info.name == service);
        posts.extend(
            authority.map(|authority| post(&aggregator, (authority, "log/cosignatures"), body)),
        );
    }
    // The aggregator's export makes up for a copy that does not arrive.
    join_all(posts).await;
    // No later cosignature may follow the last one of a job.
    stored.await.map_err(|_| StoreError::Interrupted)??;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the entries of a job's newest results, oldest first. There are none for results from before the log.
pub(super) async fn list_entries(
    aggregator: &Aggregator,
    job: &Hash,
    limit: u32,
) -> Answer<Vec<ResultEntry>> {
    aggregator.log.require()?;
    let (job, action) = (job.to_string(), StepKind::Result.action());
    let found = aggregator.store().find_entries(&job, action, limit).await?.into_iter().rev();
    Ok(found
        .filter_map(|(event, entry)| Some(ResultEntry { round: entry.step()?.round, event }))
        .collect())
}

pub(super) async fn entries(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
) -> Answer<Json<Vec<ResultEntry>>> {
    /// The number of entries that fit into one JSON answer.
    const MOST: u32 = 50_000;
    Ok(Json(list_entries(&aggregator, &routes::job_id(&job)?, MOST).await?))
}
