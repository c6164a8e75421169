//! Detects that a store was restored from a copy, by comparing where its rows are with where they were at the last start.
//!
//! # Security
//! A snapshot of a volume, a physical backup of PostgreSQL that starts no new timeline, and a file that is overwritten in place
//! keep the location. After such a restore, the operator must [mark](Batch::mark_restored) the store.

use std::fs;
use std::time::UNIX_EPOCH;

use super::{Batch, DATABASE, Store, StoreError};

/// Kind of the record with the location at the last start.
pub(super) const KIND: &str = "store-location";
/// Key of the record with the timeline of PostgreSQL. It is separate because a server can hide its cluster or its timeline.
#[cfg(feature = "shared")]
const TIMELINE: &str = "timeline";
/// A value of the location record that matches no location.
pub(super) const RESTORED: &[u8] = b"restored";

/// A location of a store that is not recorded yet.
pub struct NewStoreLocation {
    /// Whether another location is recorded, so that the store may be an older copy.
    pub is_restored: bool,
    /// The write that records the location. It fails with [`StoreError::Exists`] if another process was first.
    pub record: Batch,
}

impl Store {
    /// Returns `None` if the store is at its recorded location.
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
        if let Some(mut changed) = self.check_timeline().await? {
            if let Some(moved) = moved {
                changed.is_restored |= moved.is_restored;
                changed.record = moved.record.and(changed.record);
            }
            return Ok(Some(changed));
        }
        Ok(moved)
    }

    /// Returns `None` if PostgreSQL is on its recorded timeline or hides its timeline, or if the store is embedded.
    #[cfg(feature = "shared")]
    async fn check_timeline(&self) -> Result<Option<NewStoreLocation>, StoreError> {
        let Some(shared) = self.shared() else { return Ok(None) };
        let recorded = self.get_record(KIND, TIMELINE).await?;
        let mut db = shared.rows.acquire().await?;
        let actual = super::shared::within(super::timeline::fetch_timeline(&mut db)).await?;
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

    /// Waits until PostgreSQL is found on another timeline. The store rejects connections to that timeline, so the caller must
    /// open the store again and [check its location](Store::check_location). Never returns for an embedded store.
    pub async fn wait_for_failover(&self) {
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            return shared.timeline.wait_for_change().await;
        }
        std::future::pending::<()>().await;
    }

    /// Returns an identifier of the database file or table, which a copy does not inherit. It does not depend on the path.
    async fn locate(&self) -> Result<String, StoreError> {
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            return super::shared::within(locate_table(&shared.rows)).await;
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

/// Returns the identifiers of the table, of its database and, if the server reveals it, of its cluster.
///
/// Every new cluster assigns the same OIDs, so only the last part distinguishes two restores into new clusters.
#[cfg(feature = "shared")]
async fn locate_table(rows: &sqlx::PgPool) -> Result<String, sqlx::Error> {
    let table = sqlx::query_scalar::<_, String>(
        "SELECT 'table ' || 'records'::regclass::oid || ',database ' || oid
         FROM pg_database WHERE datname = current_database()",
    );
    let table = table.fetch_one(rows).await?;
    let cluster = sqlx::query_scalar::<_, i64>("SELECT system_identifier FROM pg_control_system()");
    // These classes of SQLSTATE cover a missing privilege, a missing function and an unsupported feature.
    let is_denied = |code: &str| code.starts_with("42") || code.starts_with("0A");
    match cluster.fetch_one(rows).await {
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
