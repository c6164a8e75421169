//! Detects that a store was restored from a copy, by comparing where its rows are with where they were at the last start.
//!
//! # Security
//! A snapshot of a volume, a physical backup of PostgreSQL and a file that is overwritten in place keep the location. After
//! such a restore, the operator must [mark](Batch::mark_restored) the store.

use std::fs;
use std::time::UNIX_EPOCH;

use super::{Batch, DATABASE, Store, StoreError};

/// Kind of the record with the location at the last start.
pub(super) const KIND: &str = "store-location";
/// A value of that record that matches no location.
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
        Ok((recorded.as_ref() != Some(&actual)).then(|| NewStoreLocation {
            is_restored: recorded.is_some(),
            record: Batch::new().swap_record(KIND, "", recorded, actual),
        }))
    }

    /// Returns an identifier of the database file or table, which a copy does not inherit. It does not depend on the path.
    async fn locate(&self) -> Result<String, StoreError> {
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            let table = sqlx::query_scalar("SELECT 'table ' || 'records'::regclass::oid");
            return super::shared::within(table.fetch_one(&shared.rows)).await;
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

impl Batch {
    /// Makes [`Store::check_location`] report a restore.
    pub fn mark_restored(self) -> Self {
        self.put_record(KIND, "", RESTORED.to_vec())
    }
}
