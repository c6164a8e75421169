//! Implements the routes of a service's verifiable log: `/log/checkpoint`, `/log/tile/…` and `/v1/log/…`.
//!
//! # Security
//! An entry shows the time and the job of its audit event. So only callers who may read the audit log may read entries, unless
//! the operator publishes them. Parties receive checkpoints instead.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, Query, State};
use axum::http::header::CACHE_CONTROL;
use axum::response::IntoResponse as _;
use axum::routing::MethodFilter as M;
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_protocols::internal::find_cosigned_job;
use quorate_protocols::tlog::entry::{LogEntry, SaltedEvent};
use quorate_protocols::tlog::note::{CheckpointNote, NoteKey};
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::store::{AuditEntry, AuditRecord, Batch, EnteredEvent};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::redaction;
use super::service_log::ServiceLog;
use crate::access::AccessGuard;
use crate::access::rights::{Right, Routes};
use crate::http::problem::Answer;
use crate::routes::octets;

/// Kind of the records with each party's last [`StoredCosignature`], by service and party, and by job if it names one.
pub const COSIGNATURE: &str = "cosignature";
/// The number of audit events that one answer covers.
pub const EVENTS_PAGE: u32 = 1000;

/// A party's key, and the checkpoint that it cosigned.
pub type StoredCosignature = (String, String);

/// The proof that an audit event is in a service's log.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EventReceipt {
    /// Number of the audit event.
    pub event: u64,
    /// The log's key, as in a policy file.
    pub key: String,
    /// The same Ed25519 key, in hexadecimal.
    pub verify: String,
    /// The entry, in hexadecimal.
    pub entry: String,
    /// The proof as a C2SP `tlog-proof`.
    pub proof: String,
    /// The proof as a COSE receipt (RFC 9942), in base64.
    pub receipt: String,
}

/// Query of the route.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct SaltedQuery {
    /// Number of the audit event after which to start.
    #[serde(default)]
    after: u64,
}

pub fn routes(guard: &Arc<AccessGuard>, log: &Arc<ServiceLog>, is_public: bool) -> Router {
    let watching: &'static [Right] = &[Right::Operator, Right::Observer];
    let readers: &'static [Right] = if is_public { &[Right::Everyone] } else { watching };
    Routes::new(guard)
        .on(M::GET, "/log/checkpoint", readers, checkpoint)
        .on(M::GET, "/log/tile/{*path}", readers, tile)
        .on(M::GET, "/v1/log/cosignatures", watching, cosignatures)
        .on(M::GET, "/v1/log/events", watching, events)
        .on(M::GET, "/v1/log/receipts/{event}", watching, receipt)
        .done()
        .with_state(Arc::clone(log))
}

/// Adds the write that keeps a party's cosignature of a service's log, in place of its previous one.
pub fn put_cosignature(
    batch: Batch,
    (service, party): (&Name, &Name),
    key: &NoteKey,
    note: &CheckpointNote,
) -> Batch {
    let job = find_cosigned_job(note).map(|job| format!("job:{job}/")).unwrap_or_default();
    let record: StoredCosignature = (key.to_string(), note.to_string());
    batch.put_record(COSIGNATURE, &format!("{job}{service}/{party}"), encode(&record))
}

async fn list_cosignatures(log: &ServiceLog) -> Answer<Vec<StoredCosignature>> {
    let records = log.store().list_newest_records(COSIGNATURE).await?;
    Ok(records.iter().filter_map(|(_, record)| decode_own(record).ok()).collect())
}

/// Returns the cosigned checkpoints that this service's current key signed. The one with most cosigners comes first.
async fn list_cosigned(log: &ServiceLog) -> Answer<Vec<CheckpointNote>> {
    let own = [log.keys().verify_key()];
    let mut merged = BTreeMap::new();
    for (key, text) in list_cosignatures(log).await? {
        let (Ok(key), Ok(mut note)) = (key.parse::<NoteKey>(), text.parse::<CheckpointNote>())
        else {
            continue;
        };
        let Some(signer) = note.find_signer(&own) else { continue };
        // A party must not add lines in the name of another party.
        note.keep_signatures(&[&signer, &key]);
        let checkpoint = (note.checkpoint().size, note.checkpoint().origin.clone());
        let (count, known) = merged.entry(checkpoint).or_insert_with(|| (0, note.clone()));
        known.merge(&note);
        *count += 1;
    }
    let mut notes: Vec<(usize, CheckpointNote)> = merged.into_values().rev().collect();
    notes.sort_by_key(|(count, _)| Reverse(*count));
    Ok(notes.into_iter().map(|(_, note)| note).collect())
}

async fn checkpoint(State(log): State<Arc<ServiceLog>>) -> Answer {
    // This route can be public, and a cosignature names its party.
    let note = log.checkpoint().await?;
    Ok(([(CACHE_CONTROL, "no-store")], note.to_string()).into_response())
}

async fn tile(State(log): State<Arc<ServiceLog>>, Path(path): Path<String>) -> Answer {
    Ok(octets(log.read_tile(&format!("tile/{path}")).await?))
}

async fn cosignatures(State(log): State<Arc<ServiceLog>>) -> Answer<Json<Vec<String>>> {
    Ok(Json(list_cosignatures(&log).await?.into_iter().map(|(_, note)| note).collect()))
}

/// Returns the redacted event with its salt, or `None` if the entry commits to text that redaction hides.
///
/// # Security
/// With the salt of such an entry, a reader could test guesses of the hidden text.
fn disclose(EnteredEvent { event, salt, entry }: EnteredEvent) -> Option<SaltedEvent> {
    let AuditEntry { seq, fact } = redaction::logged(vec![event]).pop()?;
    let AuditRecord { at_ms, job, actor, predicate, body } = fact;
    let (salt, body) = (hex::encode(salt), body.to_string());
    let event = SaltedEvent { seq, salt, at_ms, job, actor, predicate, body };
    event.opens(&LogEntry::parse(&entry)?).then_some(event)
}

async fn events(
    State(log): State<Arc<ServiceLog>>,
    Query(SaltedQuery { after }): Query<SaltedQuery>,
) -> Answer<Json<Vec<SaltedEvent>>> {
    log.require()?;
    let events = log.store().read_entered(after, EVENTS_PAGE).await?;
    Ok(Json(events.into_iter().filter_map(disclose).collect()))
}

/// Proves an audit event under the checkpoint that most parties cosigned.
pub async fn make_receipt(log: &ServiceLog, event: u64) -> Answer<EventReceipt> {
    let proof = log.prove(event, list_cosigned(log).await?).await?;
    let verify = log.keys().verify_key();
    Ok(EventReceipt {
        event,
        key: NoteKey::of_log(&proof.note.checkpoint().origin, &verify).to_string(),
        verify: hex::encode(verify.0),
        entry: hex::encode(&proof.entry),
        proof: proof.to_string(),
        receipt: STANDARD.encode(proof.to_receipt(log.keys())),
    })
}

async fn receipt(
    State(log): State<Arc<ServiceLog>>,
    Path(event): Path<u64>,
) -> Answer<Json<EventReceipt>> {
    Ok(Json(make_receipt(&log, event).await?))
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;
    use quorate_runtime::store::Store;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn an_export_never_shows_why_a_party_left() {
        let dir = tempfile::tempdir().unwrap();
        let (store, name) = (Store::open(dir.path()).await.unwrap(), Name::new("agg").unwrap());
        let left = || {
            let body = json!({ "note": "a: DATA_UNFIT: its data does not fit the job" });
            let (job, actor, predicate) =
                (String::new(), "agg".to_owned(), "party.left".to_owned());
            Batch::new().fact(AuditRecord { at_ms: 1, job, actor, predicate, body })
        };
        store.commit(left()).await.unwrap();
        let keys = Arc::new(Identity::from_bytes(&[1; 64]));
        let log = ServiceLog::open(&store, (&name, &name), keys, Vec::new()).await.unwrap();
        store.commit(left()).await.unwrap();

        let Json(shown) = events(State(log), Query(SaltedQuery { after: 0 })).await.unwrap();
        // The old event entered the log in its redacted form. The other one keeps its salt.
        assert_eq!(shown.iter().map(|event| event.seq).collect::<Vec<_>>(), [1, 2]);
        let details: serde_json::Value = serde_json::from_str(&shown[0].body).unwrap();
        assert_eq!(details, json!({ "note": "a", "party": "a" }));
    }
}
