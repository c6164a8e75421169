//! A temporary copy of a running service's store, from which it makes a backup.

use std::fs;
use std::path::{Path, PathBuf};

use rand_core::Rng as _;

use super::folder::{HELD, capture, lock_copies, walk};
use super::{BLOBS, StoreError};
use crate::clock::os_rng;

/// The database and the vectors of one moment, inside the store's folder. Dropping the value deletes them, and so does the
/// first start after a crash.
pub struct StoreSnapshot {
    dir: PathBuf,
    _turn: fs::File,
}

impl StoreSnapshot {
    /// Takes a snapshot of the embedded store in `store`. Vectors are linked, so only the database needs room.
    ///
    /// # Errors
    /// [`StoreError::Io`] of the kind `WouldBlock` during another copy; failures of the file system or database.
    pub async fn take(store: &Path) -> Result<Self, StoreError> {
        let dir = store.join(format!("{HELD}{:016x}", os_rng().next_u64()));
        let snapshot = Self { dir, _turn: lock_copies(store)? };
        capture(store, &snapshot.dir, &snapshot.dir.join(BLOBS)).await?;
        Ok(snapshot)
    }

    /// Returns the folder of the snapshot.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the relative path and the length of each file.
    ///
    /// # Errors
    /// Failures of the file system.
    pub fn list_files(&self) -> Result<Vec<(PathBuf, u64)>, StoreError> {
        let mut files = Vec::new();
        walk(&self.dir, &mut |path| {
            let length = fs::metadata(path).map_err(StoreError::io(path))?.len();
            files.push((path.strip_prefix(&self.dir).unwrap_or(path).to_owned(), length));
            Ok(())
        })?;
        // Without a working lock, another copy may have cleared this one.
        if self.dir.join(BLOBS).exists() { Ok(files) } else { Err(StoreError::Interrupted) }
    }
}

impl Drop for StoreSnapshot {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            tracing::warn!(%error, "cannot delete the temporary copy of the store; the next start deletes it");
        }
    }
}
