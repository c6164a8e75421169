//! Detects that a store was restored from a copy, by comparing where its rows are with where they were at the last start.
//!
//! # Security
//! A snapshot of a volume, a physical backup of PostgreSQL that starts no new timeline, and a file that is overwritten in place
//! keep the location. A shared store still detects them if they lack a commit that an aggregator remembers. Otherwise the
//! operator must [mark](Batch::mark_restored) the store.

use std::fs;
use std::time::UNIX_EPOCH;

#[cfg(feature = "shared")]
use super::marks::{DatabaseMark, MarkHistory};
#[cfg(feature = "shared")]
use crate::store::shared::{SharedDatabase, within};
use crate::store::{Batch, DATABASE, Store, StoreError};

/// Kind of the record with the location at the last start.
pub(in crate::store) const KIND: &str = "store-location";
/// Key of the record with the timeline of PostgreSQL. It is separate because a server can hide its cluster or its timeline.
#[cfg(feature = "shared")]
const TIMELINE: &str = "timeline";
/// A value of the location record that matches no location.
pub(in crate::store) const RESTORED: &[u8] = b"restored";
/// The start of 2025 in milliseconds since 1970, and the event numbers that a restore skips for each millisecond since then.
/// The rate covers 2,000 transactions per second, and keeps the numbers below 2^53 until 2059.
#[cfg(feature = "shared")]
const EVENT_EPOCH_MS: u64 = 1_735_689_600_000;
#[cfg(feature = "shared")]
const EVENTS_PER_MS: i64 = 2 * crate::store::db::FACTS;

/// A location of a store that is not recorded yet.
pub struct NewStoreLocation {
    /// Whether another location is recorded or a commit is lost, so that the store may be an older copy.
    pub is_restored: bool,
    /// The write that records the location. It fails with [`StoreError::Exists`] if another process was first.
    pub record: Batch,
}

impl Store {
    /// Returns `None` if the store is at its recorded location, and has every commit that an aggregator remembers.
    ///
    /// A service must call this until it returns `None`. Only then does a shared store start to guard against lost commits.
    ///
    /// # Errors
    /// Failures of the file system or database.
    pub async fn check_location(&self) -> Result<Option<NewStoreLocation>, StoreError> {
        let (recorded, actual) =
            (self.get_record(KIND, "").await?, self.locate().await?.into_bytes());
        let is_recorded = recorded.as_ref().is_some_and(|old| starts_with_parts(old, &actual));
        let moved = (!is_recorded).then(|| NewStoreLocation {
            is_restored: recorded.as_ref().is_some_and(|old| !starts_with_parts(&actual, old)),
            record: Batch::new().swap_record(KIND, "", recorded, actual),
        });
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            let changes = moved.into_iter().chain(self.check_timeline(shared).await?);
            let changed = changes.reduce(|one, other| NewStoreLocation {
                is_restored: one.is_restored || other.is_restored,
                record: one.record.and(other.record),
            });
            return self.check_history(shared, changed).await;
        }
        Ok(moved)
    }

    /// Compares the database with the mark in this process's folder, and adds the result to the other changes.
    #[cfg(feature = "shared")]
    async fn check_history(
        &self,
        shared: &SharedDatabase,
        changed: Option<NewStoreLocation>,
    ) -> Result<Option<NewStoreLocation>, StoreError> {
        let dir = self.dir().to_owned();
        let saved = crate::store::blocking(move || DatabaseMark::load(&dir)).await?;
        let mut db = shared.rows.acquire().await?;
        let history = within(MarkHistory::compare(&mut db, saved)).await?;
        if history.has_lost_commit() || changed.as_ref().is_some_and(|new| new.is_restored) {
            within(skip_event_numbers(&mut db)).await?;
            let record = changed.map(|new| new.record).unwrap_or_default();
            let record = record.and(history.record_restore());
            return Ok(Some(NewStoreLocation { is_restored: true, record }));
        }
        if changed.is_none() {
            if shared.timeline.is_synchronous {
                within(super::timeline::check_standbys(&mut db)).await?;
            }
            shared.timeline.require(&history, self.dir(), saved).await?;
        }
        Ok(changed)
    }

    /// Returns `None` if PostgreSQL is on its recorded timeline or hides its timeline.
    #[cfg(feature = "shared")]
    pub(in crate::store) async fn check_timeline(
        &self,
        shared: &SharedDatabase,
    ) -> Result<Option<NewStoreLocation>, StoreError> {
        let recorded = self.get_record(KIND, TIMELINE).await?;
        let mut db = shared.rows.acquire().await?;
        let actual = within(super::timeline::fetch_timeline(&mut db)).await?;
        let Some(actual) = actual.map(String::into_bytes) else {
            tracing::warn!(
                "a failover of PostgreSQL may go undetected; grant EXECUTE on pg_current_wal_lsn() and pg_walfile_name(), or \
                 run `quorate store restored` after every failover"
            );
            return Ok(None);
        };
        if recorded.as_ref() == Some(&actual) {
            return Ok(None);
        }
        Ok(Some(NewStoreLocation {
            is_restored: recorded.is_some() && !shared.timeline.is_synchronous,
            record: Batch::new().swap_record(KIND, TIMELINE, recorded, actual),
        }))
    }

    /// Waits until PostgreSQL is on another timeline, has lost a commit, or was restored by another process. The store rejects
    /// new connections to such a database, so the caller must open the store again and [check its location](Store::check_location).
    ///
    /// While it waits, this function remembers the commits of other processes. It never returns for an embedded store.
    pub async fn wait_for_failover(&self) {
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            return shared.timeline.wait_for_change(&shared.rows).await;
        }
        std::future::pending::<()>().await;
    }

    /// Returns an identifier of the database file or table, which a copy does not inherit. It does not depend on the path.
    pub(in crate::store) async fn locate(&self) -> Result<String, StoreError> {
        #[cfg(feature = "shared")]
        if let crate::store::db::Conn::Postgres(db) = self.db().await?.conn() {
            return within(locate_table(db)).await;
        }
        let path = self.dir().join(DATABASE);
        let file = fs::metadata(&path).map_err(StoreError::io(&path))?;
        // The time of creation is preferred, because file systems reuse the inode of a deleted file.
        let created = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Ok(match created.filter(|time| !time.is_zero()) {
            Some(time) => format!("created {}", time.as_nanos()),
            #[cfg(unix)]
            None => format!("inode {}", std::os::unix::fs::MetadataExt::ino(&file)),
            #[cfg(not(unix))]
            None => String::new(),
        })
    }
}

/// Makes later audit events get higher numbers than the lost events, which a reader of the audit log may have seen.
///
/// Only the clock is ahead of every copy. A fixed step would give two copies of one database the same numbers.
#[cfg(feature = "shared")]
async fn skip_event_numbers(db: &mut sqlx::PgConnection) -> Result<(), StoreError> {
    let elapsed_ms = crate::store::to_db(crate::clock::now_ms().saturating_sub(EVENT_EPOCH_MS))?;
    let raise = sqlx::query("UPDATE facts_base SET base = $1 WHERE base < $1");
    raise.bind(elapsed_ms.saturating_mul(EVENTS_PER_MS)).execute(db).await?;
    Ok(())
}

/// Returns the identifiers of the table, of its database and, if the server reveals it, of its cluster.
///
/// Every new cluster assigns the same OIDs, so only the last part distinguishes two restores into new clusters.
#[cfg(feature = "shared")]
async fn locate_table(db: &mut sqlx::PgConnection) -> Result<String, sqlx::Error> {
    let table = sqlx::query_scalar::<_, String>(
        "SELECT 'table ' || 'records'::regclass::oid || ',database ' || oid
         FROM pg_database WHERE datname = current_database()",
    );
    let table = table.fetch_one(&mut *db).await?;
    let cluster = sqlx::query_scalar::<_, i64>("SELECT system_identifier FROM pg_control_system()");
    // These classes of SQLSTATE cover a missing privilege, a missing function and an unsupported feature.
    let is_denied = |code: &str| code.starts_with("42") || code.starts_with("0A");
    match cluster.fetch_one(db).await {
        Ok(cluster) => Ok(format!("{table},cluster {cluster}")),
        Err(sqlx::Error::Database(error)) if error.code().is_some_and(|code| is_denied(&code)) => {
            tracing::warn!(
                %error,
                "a restore into a new PostgreSQL cluster may go undetected; grant EXECUTE on pg_control_system(), or run \
                 `quorate store restored` after every restore"
            );
            Ok(table)
        }
        Err(error) => Err(error),
    }
}

/// Returns whether `location` begins with all comma-separated parts of `start`.
///
/// A location lacks its last parts if an earlier version recorded it, or if the server hides them. That is not a restore.
fn starts_with_parts(location: &[u8], start: &[u8]) -> bool {
    location.strip_prefix(start).is_some_and(|rest| matches!(rest, [] | [b',', ..]))
}

impl Batch {
    /// Makes [`Store::check_location`] report a restore.
    pub fn mark_restored(self) -> Self {
        self.put_record(KIND, "", RESTORED.to_vec())
    }
}
