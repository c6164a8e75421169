//! Stores the entries of a service's [log](quorate_protocols::tlog), each in the row of its audit event.
//!
//! The column `leaf` of the table `facts` holds the salt and the entry. So an entry needs no statement and no sync of its own,
//! and the entry with index i belongs to event i + 1. The column is added when a log is first opened,
//! and is empty in the rows from before.

use std::ops::Range;
use std::sync::atomic::Ordering;

use quorate_protocols::tlog::entry::{EntryBody, EventText, LogEntry, SALT_BYTES};
use rand_core::Rng as _;

use super::audit_log::{AuditRow, logged};
use super::db::on;
use super::{AuditEntry, AuditRecord, Store, StoreError, from_db, to_db};
use crate::clock::os_rng;

/// An audit event with its salt and its entry.
#[derive(Clone, Debug)]
pub struct EnteredEvent {
    pub event: AuditEntry,
    pub salt: Vec<u8>,
    pub entry: Vec<u8>,
}

/// Returns a fresh salt followed by the entry of an event. `details` is the event's body as it is stored.
pub(super) fn make_leaf(event: &AuditRecord, details: &str, body: EntryBody) -> Vec<u8> {
    let mut salt = [0; SALT_BYTES];
    os_rng().fill_bytes(&mut salt);
    let AuditRecord { at_ms, job, actor, predicate, .. } = event;
    let text = EventText { at_ms: *at_ms, job, actor, predicate, body: details };
    [salt.as_slice(), &LogEntry::new(&salt, text, body).to_bytes()].concat()
}

fn split_leaf(leaf: &[u8]) -> Result<(&[u8], &[u8]), StoreError> {
    leaf.split_at_checked(SALT_BYTES).ok_or(StoreError::BadNumber)
}

impl Store {
    /// Returns whether every new audit event gets an entry.
    #[must_use]
    pub fn has_log(&self) -> bool {
        self.inner.has_log.load(Ordering::Relaxed)
    }

    /// Continues the log of an embedded store, if it has one.
    pub(super) async fn detect_log(&self) -> Result<(), StoreError> {
        let sql = "SELECT count(*) FROM pragma_table_info('facts') WHERE name = 'leaf'";
        let columns: i64 =
            on!(self.db().await?.conn(), |db| sqlx::query_scalar(sql).fetch_one(db).await?);
        self.inner.has_log.store(columns > 0, Ordering::Relaxed);
        Ok(())
    }

    /// Gives an entry to every audit event from now on. A shared store keeps no log, because its events have gaps, and a fenced
    /// store always keeps one.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn enable_log(&self) -> Result<(), StoreError> {
        if !self.is_embedded() {
            return Ok(());
        }
        let column = (!self.has_log()).then_some("ALTER TABLE facts ADD COLUMN leaf BYTEA");
        let index =
            "CREATE INDEX IF NOT EXISTS facts_without_leaf ON facts (seq) WHERE leaf IS NULL";
        for sql in column.into_iter().chain([index]) {
            on!(self.db().await?.conn(), |db| sqlx::query(sql).execute(db).await.map(drop)?);
        }
        self.inner.has_log.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the oldest audit events that have no entry yet, at most `limit`.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn list_unentered(&self, limit: u32) -> Result<Vec<AuditEntry>, StoreError> {
        let sql = "SELECT seq, at_ms, job, actor, predicate, body FROM facts WHERE leaf IS NULL ORDER BY seq LIMIT $1";
        let rows: Vec<AuditRow> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(i64::from(limit)).fetch_all(db).await?
        });
        rows.into_iter().map(logged).collect()
    }

    /// Returns the durable entries with these indexes. There are fewer if the log ends earlier.
    ///
    /// # Errors
    /// [`StoreError::Missing`] if a row is missing or has no entry; failures of the database.
    pub async fn read_entries(&self, indexes: Range<u64>) -> Result<Vec<Vec<u8>>, StoreError> {
        let sql = "SELECT seq, leaf FROM facts WHERE seq > $1 AND seq <= $2 ORDER BY seq";
        let (start, end) = (to_db(indexes.start)?, to_db(indexes.end)?);
        let rows: Vec<(i64, Option<Vec<u8>>)> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(start).bind(end).fetch_all(db).await?
        });
        let mut entries = Vec::with_capacity(rows.len());
        for ((seq, leaf), index) in rows.into_iter().zip(start..) {
            let leaf = leaf.filter(|_| seq == index + 1);
            let leaf = leaf.ok_or_else(|| StoreError::missing("log entry", index + 1))?;
            entries.push(split_leaf(&leaf)?.1.to_vec());
        }
        Ok(entries)
    }

    /// Returns at most `limit` audit events with numbers above `seq`, oldest first.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn read_entered(
        &self,
        seq: u64,
        limit: u32,
    ) -> Result<Vec<EnteredEvent>, StoreError> {
        type EnteredRow = (i64, i64, String, String, String, String, Vec<u8>);
        let sql = "SELECT seq, at_ms, job, actor, predicate, body, leaf FROM facts
                   WHERE seq > $1 AND leaf IS NOT NULL ORDER BY seq LIMIT $2";
        let (seq, limit) = (super::to_bound(seq), i64::from(limit));
        let rows: Vec<EnteredRow> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(seq).bind(limit).fetch_all(db).await?
        });
        let mut events = Vec::with_capacity(rows.len());
        for (seq, at_ms, job, actor, predicate, body, leaf) in rows {
            let event = logged((seq, at_ms, job, actor, predicate, body))?;
            let (salt, entry) = split_leaf(&leaf)?;
            events.push(EnteredEvent { event, salt: salt.to_vec(), entry: entry.to_vec() });
        }
        Ok(events)
    }

    /// Returns the entries of a job's newest `limit` events with this action, newest first. Each comes with its event's number.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn find_entries(
        &self,
        job: &str,
        action: &str,
        limit: u32,
    ) -> Result<Vec<(u64, LogEntry)>, StoreError> {
        let sql =
            "SELECT seq, leaf FROM facts WHERE job = $1 AND predicate = $2 AND leaf IS NOT NULL
                   ORDER BY seq DESC LIMIT $3";
        let rows: Vec<(i64, Vec<u8>)> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(job).bind(action).bind(i64::from(limit)).fetch_all(db).await?
        });
        let mut entries = Vec::with_capacity(rows.len());
        for (seq, leaf) in rows {
            let entry = LogEntry::parse(split_leaf(&leaf)?.1).ok_or(StoreError::BadNumber)?;
            entries.push((from_db(seq)?, entry));
        }
        Ok(entries)
    }

    /// As [`Store::list_records`], but first writes the batches that [wait](Store::commit_soon).
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn list_newest_records(
        &self,
        kind: &str,
    ) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
        self.write_waiting().await;
        self.list_records(kind, "").await
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::tlog::entry::{LoggedStep, StepKind};
    use serde_json::json;

    use super::super::{Batch, folder};
    use super::*;

    fn event(predicate: &str) -> AuditRecord {
        let (job, actor) = ("ab".repeat(32), "auth".to_owned());
        let body = json!({ "round": 3, "attempt": 1 });
        AuditRecord { at_ms: 5, job, actor, predicate: predicate.to_owned(), body }
    }

    async fn read_bodies(store: &Store) -> Vec<EntryBody> {
        let entries = store.read_entries(0..100).await.unwrap();
        entries.iter().map(|entry| LogEntry::parse(entry).unwrap().body).collect()
    }

    #[tokio::test]
    async fn an_entry_is_stored_with_its_event_or_not_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(&dir.path().join("store")).await.unwrap();
        store.enable_log().await.unwrap();
        let step = LoggedStep::new(StepKind::Release, 3, 1);
        let batch = || {
            let batch = Batch::new().with_steps([step]).insert_new_record("once", "", Vec::new());
            batch.fact(event("key.promised")).fact(event("key.released"))
        };
        store.commit(batch()).await.unwrap();
        assert!(matches!(store.commit(batch()).await, Err(StoreError::Exists { .. })));
        assert_eq!(read_bodies(&store).await, [EntryBody::Event, EntryBody::Step(step)]);
        let events = store.read_entered(0, 10).await.unwrap();
        assert_ne!(events[0].salt, events[1].salt);

        // A backup, and a command that opens the store without starting the service, continue the same entries.
        folder::copy(store.dir(), &dir.path().join("copy")).await.unwrap();
        let copy = Store::open(&dir.path().join("copy")).await.unwrap();
        copy.commit(Batch::new().fact(event("store.rekeyed"))).await.unwrap();
        let entries = copy.read_entries(0..100).await.unwrap();
        assert_eq!(entries.len(), 3);
        assert_eq!(entries[..2], store.read_entries(0..100).await.unwrap());
    }

    #[tokio::test]
    async fn an_earlier_version_can_write_in_between_and_its_events_are_stated() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        store.commit(Batch::new().fact(event("before"))).await.unwrap();
        store.enable_log().await.unwrap();
        store.commit(Batch::new().fact(event("with"))).await.unwrap();
        // Without the flag, the store runs the statement of earlier versions.
        store.inner.has_log.store(false, Ordering::Relaxed);
        store.commit(Batch::new().fact(event("between"))).await.unwrap();
        store.close().await;

        let store = Store::open(dir.path()).await.unwrap();
        assert!(matches!(store.read_entries(0..100).await, Err(StoreError::Missing { .. })));
        let unentered = store.list_unentered(10).await.unwrap();
        store.commit(unentered.into_iter().fold(Batch::new(), Batch::enter_stated)).await.unwrap();
        let expected = [EntryBody::Stated, EntryBody::Event, EntryBody::Stated];
        assert_eq!(read_bodies(&store).await, expected);
    }
}
