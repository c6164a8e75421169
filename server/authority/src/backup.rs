//! `POST /v1/backup`: what outlives this authority's jobs and keys, encrypted to `age` recipients.
//!
//! A backup holds the signature key. Who can read one therefore stands in the settings of the authority: a
//! request names other keys only from its own machine, with the token in the store and an approval in its folder.
//! The aggregator applies the same rule to its backups.

use std::io::{self, ErrorKind, Write};

use anyhow::Context as _;
use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{Extensions, HeaderMap, StatusCode};
use quorate_protocols::json::from_json;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::api::NewBackup;
use quorate_runtime::clock::now_ms;
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::access::{AccessGuard, Principal, act};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use serde_json::json;

use super::{SharedAuthority, recovery};
use crate::encrypted;
use crate::records::LAST_BACKUP;

/// As much of a recipient as tells it from others; some have 2000 letters.
const SHOWN: usize = 24;

/// Who can read backups, by the settings.
#[derive(Debug)]
pub struct BackupReaders(Vec<String>);

impl BackupReaders {
    /// # Errors
    /// A text that is no recipient: found at the start, not when the backup is needed.
    pub fn new(settings: Vec<String>) -> anyhow::Result<Self> {
        for text in &settings {
            encrypted::check_recipient(text).map_err(anyhow::Error::msg).context("--backup-to")?;
        }
        Ok(Self(settings))
    }

    /// Returns the recipients that a request names, or else all of these. Only a caller at the store may name others.
    pub async fn choose(
        &self,
        guard: &AccessGuard,
        request: &Extensions,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Vec<String>, Problem> {
        let NewBackup { recipients: asked } = from_json(body)?;
        let at_store = guard.is_at_store(request, headers, &asked).await;
        let service = &guard.service().name;
        // Letters of either case make the same key.
        let same = |one: &str, other: &str| one.trim().eq_ignore_ascii_case(other.trim());
        let is_known = |one: &String| self.0.iter().any(|known| same(known, one));
        let why = match asked.iter().find(|one| !is_known(one)) {
            None if asked.is_empty() && self.0.is_empty() => {
                format!("the settings of {service} list no backup recipient")
            }
            None if asked.is_empty() => return Ok(self.0.clone()),
            Some(other) if !at_store => {
                let shown: String = other.chars().take(SHOWN).collect();
                format!("{shown}… is not a backup recipient of {service}")
            }
            _ => return Ok(asked),
        };
        let why = format!(
            "{why}; on its machine, add backup-to = [\"age1…\"] to its --config file (or pass --backup-to) and restart it, or \
             run `quorate backup --store DIR --to age1…` there"
        );
        Err(Problem::new(StatusCode::FORBIDDEN, "BACKUP_READER_UNKNOWN", why))
    }
}

pub(super) async fn backup(
    State(authority): State<SharedAuthority>,
    Extension(principal): Extension<Principal>,
    request: Extensions,
    headers: HeaderMap,
    body: Bytes,
) -> Answer {
    let recipients = authority.readers.choose(&authority.guard, &request, &headers, &body).await?;
    let store = authority.guard.store();
    let plain = recovery::backup(store).await.map_err(|error| Problem::internal(&error))?;
    let sealed = seal(&recipients, &|out| out.write_all(&plain))?;
    let about = json!({ "recipients": recipients });
    let now = now_ms().to_le_bytes().to_vec();
    let batch = Batch::new().put_record(LAST_BACKUP, "", now);
    store.commit(batch.fact(act(&authority.guard, &principal, "backup.made", about))).await?;
    Ok(routes::octets(sealed))
}

/// Encrypts what `write` writes.
pub fn seal(
    recipients: &[String],
    write: &dyn Fn(&mut dyn Write) -> io::Result<()>,
) -> Result<Vec<u8>, Problem> {
    encrypted::seal(recipients, write).map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => Rejection::new(Code::Malformed, error.to_string()).into(),
        _ => Problem::internal(&error),
    })
}

/// When the last backup was made, in milliseconds since 1970.
pub(super) async fn last_ms(store: &Store) -> Result<Option<u64>, StoreError> {
    let record = store.get_record(LAST_BACKUP, "").await?;
    Ok(record.and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes))
}
