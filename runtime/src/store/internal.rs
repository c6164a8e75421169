//! What our own commands need of a store and its folder.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sqlx::Connection as _;

use super::detectors::location;
use super::folder::connect;
use super::{BLOBS, DATABASE, LOCK, MOVED, Store, StoreError, StoreOptions, StoreUse, TERM_FILE};

/// The empty file that a standby touches after each poll.
pub(super) const STANDBY_FILE: &str = "standby";
/// A standby that has not polled for so long is stopped or cut off.
const STANDBY_SILENCE: Duration = Duration::from_secs(5);

/// Returns the operator's token of a service that has used `dir`, if the folder has no database.
#[must_use]
pub fn find_orphaned_token(dir: &Path) -> Option<PathBuf> {
    let has_rows = fs::metadata(dir.join(DATABASE)).is_ok_and(|own| own.len() > 0);
    Some(dir.join("operator.token")).filter(|token| !has_rows && token.exists())
}

/// Returns whether the service of `dir` keeps its rows in PostgreSQL. A folder that has lost its database still has its chunks.
#[must_use]
pub fn has_shared_rows(dir: &Path) -> bool {
    dir.join(MOVED).exists() || ![DATABASE, BLOBS].iter().any(|name| dir.join(name).exists())
}

/// Returns whether `dir` belongs to an authority whose rows are in PostgreSQL.
#[must_use]
pub fn has_terms(dir: &Path) -> bool {
    dir.join(TERM_FILE).exists()
}

/// Returns whether a standby in `dir` has heard from its database and from the active process just now.
#[must_use]
pub fn is_standing_by(dir: &Path) -> bool {
    let beat = fs::metadata(dir.join(STANDBY_FILE)).and_then(|file| file.modified());
    // The file system's clock may be slightly ahead.
    beat.is_ok_and(|at| at.elapsed().unwrap_or_else(|ahead| ahead.duration()) < STANDBY_SILENCE)
}

/// Reads every page of the database in `dir`, and returns the first damage.
pub async fn check_integrity(dir: &Path) -> Result<Option<String>, StoreError> {
    let mut db = connect(dir, true).await?;
    let found: String = sqlx::query_scalar("PRAGMA integrity_check(1)").fetch_one(&mut db).await?;
    db.close().await?;
    Ok(Some(found).filter(|found| found != "ok"))
}

/// As [`records`](super::folder::records), for the next few records behind the key `after`.
pub async fn read_page(
    dir: &Path,
    kind: &str,
    after: &str,
) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let sql = "SELECT key, value FROM records WHERE kind = $1 AND key > $2 ORDER BY key LIMIT 64";
    let mut db = connect(dir, true).await?;
    let rows = sqlx::query_as(sql).bind(kind).bind(after).fetch_all(&mut db).await?;
    db.close().await?;
    Ok(rows)
}

/// Records where a new PostgreSQL store is, so that a dump from before the first start counts as a copy, too.
pub async fn note_first_location(store: &Store) -> Result<(), StoreError> {
    if !store.is_embedded() {
        store.first_record(location::KIND, "", store.locate().await?.into_bytes()).await?;
    }
    #[cfg(feature = "shared")]
    if let Some(shared) = store.shared()
        && let Some(timeline) = store.check_timeline(shared).await?
        && !timeline.is_restored
    {
        store.commit(timeline.record).await?;
    }
    Ok(())
}

/// Returns whether a backup, an operator or a peer has declared the store an older copy.
pub async fn is_declared_restored(store: &Store) -> Result<bool, StoreError> {
    Ok(store.get_record(location::KIND, "").await?.as_deref() == Some(location::RESTORED))
}

/// Returns whether `dir` has an embedded store that has no rollback guard.
pub async fn lacks_guard(dir: &Path) -> bool {
    super::folder::records(dir, super::rollback_guard::KIND)
        .await
        .is_ok_and(|records| records.is_empty())
}

/// Notes that a process has started in `dir`, which is therefore no mere copy. The lock file then holds its own inode, which a
/// copy does not inherit. A command cannot test the lock instead, because that could fail a service that starts.
pub fn claim_folder(dir: &Path) -> std::io::Result<()> {
    let lock = dir.join(LOCK);
    fs::write(&lock, fs::metadata(&lock)?.ino().to_string())
}

/// Returns whether `dir` is a copy that no process has [claimed](claim_folder) yet.
#[must_use]
pub fn is_unclaimed_copy(dir: &Path) -> bool {
    is_claimed(dir) == Some(false)
}

/// Returns whether the claim in `dir` is its own. Earlier versions left none.
#[must_use]
pub fn is_claimed(dir: &Path) -> Option<bool> {
    let lock = dir.join(LOCK);
    let claimed = fs::read_to_string(&lock).ok().and_then(|text| text.parse::<u64>().ok());
    claimed.zip(fs::metadata(&lock).ok()).map(|(inode, file)| inode == file.ino())
}

/// Opens a store for reading, and leaves its rollback guard as it is. Opening a copy in any other way locks the original out.
pub async fn inspect_store(dir: &Path, how: &StoreOptions) -> Result<Store, StoreError> {
    Store::open_for(StoreUse::Inspection, dir, how).await
}
