//! A store's folder while a service may have it open: what takes its room, and a copy of it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use rand_core::Rng;
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{Connection as _, SqliteConnection};

use super::audit_log::{AuditEntry, AuditRow, logged};
use super::detectors::location;
use super::{
    BLOBS, BUSY, DATABASE, MOVED, StoreError, blocking, from_db, make_dir, open_private, sync_dir,
};
use crate::clock::os_rng;

/// What the folder begins with in which a copy holds the vectors until it has them.
pub(super) const HELD: &str = "copying-";
/// Letters of a job's id, with which the names of what belongs to it begin.
const ID: usize = 64;

/// What a store holds of one kind, or of one job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Room {
    /// Rows and files.
    pub count: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl Room {
    fn add(&mut self, count: u64, bytes: u64) {
        self.count += count;
        self.bytes += bytes;
    }
}

/// What takes the room of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// By kind of row; `vectors` are files.
    pub kinds: BTreeMap<String, Room>,
    /// By job.
    pub jobs: BTreeMap<String, Room>,
}

/// Whether the store in `dir` has the keys of an aggregator.
///
/// # Errors
/// Failures of the database.
pub async fn is_of_aggregator(dir: &Path) -> Result<bool, StoreError> {
    let sql = "SELECT count(*) FROM records WHERE kind = 'identity' AND key = 'aggregator'";
    let mut db = connect(dir, true).await?;
    let found: i64 = sqlx::query_scalar(sql).fetch_one(&mut db).await?;
    db.close().await?;
    Ok(found > 0)
}

/// Returns whether `dir` holds the rows of a store. The folder of a shared store does not.
#[must_use]
pub fn is_embedded(dir: &Path) -> bool {
    dir.join(DATABASE).is_file() && !dir.join(MOVED).exists()
}

/// Returns at most `limit` audit events with numbers above `seq`, oldest first. The store needs no key for this.
///
/// # Errors
/// Failures of the database.
pub async fn audit_events(dir: &Path, seq: u64, limit: u32) -> Result<Vec<AuditEntry>, StoreError> {
    let sql = "SELECT seq, at_ms, job, actor, predicate, body FROM facts WHERE seq > $1 ORDER BY seq LIMIT $2";
    let mut db = connect(dir, true).await?;
    let query = sqlx::query_as(sql).bind(super::to_bound(seq)).bind(i64::from(limit));
    let rows: Vec<AuditRow> = query.fetch_all(&mut db).await?;
    db.close().await?;
    rows.into_iter().map(logged).collect()
}

/// Returns the keys and values of all records of a kind, sorted by key. Secrets stay sealed.
///
/// # Errors
/// Failures of the database.
pub async fn records(dir: &Path, kind: &str) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let sql = "SELECT key, value FROM records WHERE kind = $1 ORDER BY key";
    let mut db = connect(dir, true).await?;
    let rows = sqlx::query_as(sql).bind(kind).fetch_all(&mut db).await?;
    db.close().await?;
    Ok(rows)
}

/// Returns the stored states of all machines of a kind.
///
/// # Errors
/// Failures of the database.
pub async fn machine_states(dir: &Path, kind: &str) -> Result<Vec<Vec<u8>>, StoreError> {
    let sql = "SELECT state FROM machines WHERE kind = $1 ORDER BY id";
    let mut db = connect(dir, true).await?;
    let states = sqlx::query_scalar(sql).bind(kind).fetch_all(&mut db).await?;
    db.close().await?;
    Ok(states)
}

/// What takes the room of the store in `dir`.
///
/// # Errors
/// Failures of the file system or database.
pub async fn contents(dir: &Path) -> Result<Contents, StoreError> {
    let mut db = connect(dir, true).await?;
    let mut all = Contents::default();
    // A record's key can be any hash, such as that of a frozen set, so a record alone does not identify a job.
    let mut known_jobs = BTreeSet::new();
    for (rows, kind, job, bytes) in [
        ("machines", "kind", "id", "length(state)"),
        ("records", "kind", "key", "length(value)"),
        ("facts", "'facts'", "job", "length(body) + length(predicate) + length(job)"),
    ] {
        let sql = format!(
            "SELECT {kind}, substr({job}, 1, {ID}), count(*), sum({bytes}) FROM {rows} GROUP BY 1, 2"
        );
        let found: Vec<(String, String, i64, i64)> =
            sqlx::query_as(sqlx::AssertSqlSafe(sql)).fetch_all(&mut db).await?;
        for (kind, job, count, bytes) in found {
            all.add(kind, &job, from_db(count)?, from_db(bytes)?);
            if rows != "records" {
                known_jobs.insert(job);
            }
        }
    }
    db.close().await?;
    let blobs = dir.join(BLOBS);
    let files = blocking(move || {
        let mut files = Vec::new();
        walk(&blobs, &mut |path| {
            let job = path.strip_prefix(&blobs).ok().and_then(|path| path.iter().next());
            let job = job.map_or(String::new(), |job| job.to_string_lossy().into_owned());
            files.push((job, fs::metadata(path).map_or(0, |file| file.len())));
            Ok(())
        })?;
        Ok(files)
    });
    for (job, bytes) in files.await? {
        all.add("vectors".to_owned(), &job, 1, bytes);
        known_jobs.insert(job);
    }
    all.jobs.retain(|job, _| known_jobs.contains(job));
    Ok(all)
}

impl Contents {
    fn add(&mut self, kind: String, job: &str, count: u64, bytes: u64) {
        self.kinds.entry(kind).or_default().add(count, bytes);
        if job.len() == ID && job.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            self.jobs.entry(job.to_owned()).or_default().add(count, bytes);
        }
    }
}

/// Copies the store in `dir` into the new folder `to`, as it is at one moment. A service that has it open goes on.
///
/// # Errors
/// [`StoreError::Io`] if `to` exists or another copy is running; failures of the file system or database.
pub async fn copy(dir: &Path, to: &Path) -> Result<(), StoreError> {
    let (from, to) = (dir.to_owned(), to.to_owned());
    if to.exists() {
        let error = std::io::Error::from(std::io::ErrorKind::AlreadyExists);
        return Err(StoreError::Io { path: to, error });
    }
    let _turn = lock_copies(dir)?;
    let mut name = [0; 8];
    os_rng().fill_bytes(&mut name);
    let held = dir.join(format!("{HELD}{}", hex::encode(name)));
    // A copy that is killed must not look like a complete one.
    let mut partial = to.file_name().unwrap_or_default().to_owned();
    partial.push(format!(".partial-{}", hex::encode(name)));
    let partial = to.with_file_name(partial);
    let mut copied = copy_by(&from, &partial, &held).await;
    if copied.is_ok() {
        let partial = partial.clone();
        let publish = move || {
            fs::rename(&partial, &to).map_err(StoreError::io(&to))?;
            sync_dir(&to.join(".."))
        };
        copied = blocking(publish).await;
    }
    let half = copied.is_err().then_some(partial);
    blocking(move || {
        clear(&from)?;
        half.filter(|half| half.exists())
            .map_or(Ok(()), |half| fs::remove_dir_all(&half).map_err(StoreError::io(&half)))
    })
    .await?;
    copied
}

/// Admits one copy at a time, because each [clears](clear) what the others hold.
pub(super) fn lock_copies(dir: &Path) -> Result<fs::File, StoreError> {
    let folder = fs::File::open(dir).map_err(StoreError::io(dir))?;
    // A file system that cannot lock a folder must still allow backups.
    if matches!(folder.try_lock(), Err(fs::TryLockError::WouldBlock)) {
        let why = "another backup is running; try again when it has ended";
        return Err(StoreError::io(dir)(std::io::Error::new(std::io::ErrorKind::WouldBlock, why)));
    }
    Ok(folder)
}

/// Lets go of what copies hold, also one that was killed: what is erased would stay there.
pub(super) fn clear(dir: &Path) -> Result<(), StoreError> {
    for entry in fs::read_dir(dir).map_err(StoreError::io(dir))?.flatten() {
        // The user names the store's folder, and may keep a `copying-notes` in it.
        let name = entry.file_name();
        let id = name.to_str().and_then(|name| name.strip_prefix(HELD));
        if id.is_some_and(|id| id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit())) {
            fs::remove_dir_all(entry.path()).map_err(StoreError::io(&entry.path()))?;
        }
    }
    Ok(())
}

/// Copies the database into the folder `to`, and links the vectors of the same moment into `held`.
pub(super) async fn capture(from: &Path, to: &Path, held: &Path) -> Result<(), StoreError> {
    let (store, target) = (from.to_owned(), to.to_owned());
    blocking(move || {
        clear(&store)?;
        make_dir(&target)?;
        open_private(&target.join(DATABASE)).map(drop)
    })
    .await?;
    let mut reader = connect(from, false).await?;
    let database = to.join(DATABASE).to_string_lossy().into_owned();
    sqlx::query("ATTACH $1 AS copy").bind(database).execute(&mut reader).await?;
    // Who writes waits while the vectors get a second name, under which they stay when they are erased. No row can come to
    // name one that has none, and the rows are read as they are at this moment.
    let mut turn = connect(from, false).await?;
    sqlx::query("BEGIN IMMEDIATE").execute(&mut turn).await?;
    let (blobs, second) = (from.join(BLOBS), held.to_owned());
    blocking(move || {
        each_into(&blobs, &second, |from, to| match fs::hard_link(from, to) {
            // It was erased since the folder was read.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            done => done.map_err(StoreError::io(to)),
        })
    })
    .await?;
    sqlx::query("BEGIN").execute(&mut reader).await?;
    let parts: Vec<(String, String, String)> =
        sqlx::query_as("SELECT type, name, sql FROM main.sqlite_schema WHERE sql IS NOT NULL")
            .fetch_all(&mut reader)
            .await?;
    sqlx::query("ROLLBACK").execute(&mut turn).await?;
    turn.close().await?;
    for (kind, name, sql) in parts {
        let begins = format!("CREATE {} ", kind.to_uppercase());
        let made = sql.replacen(&begins, &format!("{begins}copy."), 1);
        sqlx::query(sqlx::AssertSqlSafe(made)).execute(&mut reader).await?;
        if kind == "table" {
            let rows = format!("INSERT INTO copy.\"{name}\" SELECT * FROM main.\"{name}\"");
            sqlx::query(sqlx::AssertSqlSafe(rows)).execute(&mut reader).await?;
        }
    }
    // The witness goes on with the original: a copy gets one of its own.
    let rollback_guard = "DELETE FROM copy.records WHERE kind = $1";
    sqlx::query(rollback_guard).bind(super::rollback_guard::KIND).execute(&mut reader).await?;
    let mark =
        sqlx::query("INSERT OR REPLACE INTO copy.records (kind, key, value) VALUES ($1, '', $2)");
    mark.bind(location::KIND).bind(location::RESTORED).execute(&mut reader).await?;
    sqlx::query("COMMIT").execute(&mut reader).await?;
    Ok(reader.close().await?)
}

async fn copy_by(from: &Path, to: &Path, held: &Path) -> Result<(), StoreError> {
    capture(from, to, held).await?;
    let (from, to, held) = (from.to_owned(), to.to_owned(), held.to_owned());
    blocking(move || {
        let copied = |from: &Path, to: &Path| {
            fs::copy(from, to).map_err(StoreError::io(to))?;
            fs::File::open(to).and_then(|file| file.sync_all()).map_err(StoreError::io(to))
        };
        each_into(&held, &to.join(BLOBS), copied)?;
        // Another copy, or a service that started, may have let go of them: then some are missing.
        if !held.exists() {
            return Err(StoreError::Interrupted);
        }
        for entry in fs::read_dir(&from).map_err(StoreError::io(&from))?.flatten() {
            let name = entry.file_name();
            let is_database = name.to_string_lossy().starts_with(DATABASE);
            // The operator's token would let every reader of the copy into the running service.
            let is_of_process = name == "lock"
                || name == "operator.token"
                || name == "operator.new"
                || quorate_files::is_staged(&name);
            if entry.path().is_file() && !is_database && !is_of_process {
                copied(&entry.path(), &to.join(name))?;
            }
        }
        super::modes::close(&to)?;
        sync_dir(&to)
    })
    .await
}

pub(super) async fn connect(dir: &Path, read_only: bool) -> Result<SqliteConnection, StoreError> {
    let options = SqliteConnectOptions::new().filename(dir.join(DATABASE)).read_only(read_only);
    Ok(SqliteConnection::connect_with(&options.busy_timeout(BUSY)).await?)
}

/// Hands over each file under `from` with its place under `to`, whose folders are made.
fn each_into(
    from: &Path,
    to: &Path,
    mut take: impl FnMut(&Path, &Path) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    fs::create_dir_all(to).map_err(StoreError::io(to))?;
    walk(from, &mut |path| {
        let place = to.join(path.strip_prefix(from).unwrap_or(path));
        let parent = place.parent().unwrap_or(to);
        fs::create_dir_all(parent).map_err(StoreError::io(parent))?;
        take(path, &place)
    })
}

pub(super) fn walk(
    dir: &Path,
    take: &mut impl FnMut(&Path) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let entries: Vec<PathBuf> = match fs::read_dir(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(StoreError::io(dir))?.flatten().map(|e| e.path()).collect(),
    };
    for path in entries {
        if path.is_dir() { walk(&path, take)? } else { take(&path)? }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_crypto::merkle::leaf_hash;

    use super::super::{Batch, Store};
    use super::*;

    #[tokio::test]
    async fn a_start_keeps_folders_that_only_begin_like_those_of_a_copy() {
        let folder = tempfile::tempdir().unwrap();
        let foreign = ["copying-2026", "copying-notes-of-january"].map(|n| folder.path().join(n));
        for dir in &foreign {
            fs::create_dir(dir).unwrap();
        }
        drop(Store::open(folder.path()).await.unwrap());
        assert!(foreign.iter().all(|dir| dir.is_dir()));
    }

    #[tokio::test]
    async fn an_open_store_is_measured_and_copied_as_it_is_at_one_moment() {
        let (folder, job) = (tempfile::tempdir().unwrap(), "ab".repeat(32));
        let dir = folder.path().join("store");
        let store = Store::open(&dir).await.unwrap();
        let chunk = Bytes::from(vec![7; 5000]);
        let hash = leaf_hash(&chunk);
        store.blobs().put_chunk(&job, &hash, chunk.clone()).await.unwrap();
        let row = |value: u8| Batch::new().put_record("sum", &format!("{job}/1"), vec![value; 100]);
        store.commit(row(1).put_record("freeze", &"cd".repeat(32), vec![0; 10])).await.unwrap();

        let all = contents(&dir).await.unwrap();
        assert_eq!(all.kinds["sum"], Room { count: 1, bytes: 100 });
        assert_eq!(all.kinds["vectors"], Room { count: 1, bytes: 5000 });
        assert_eq!(all.jobs[&job], Room { count: 2, bytes: 5100 });
        assert_eq!(all.kinds["freeze"], Room { count: 1, bytes: 10 });
        assert_eq!(all.jobs.len(), 1);

        let to = folder.path().join("copy");
        copy(&dir, &to).await.unwrap();
        store.blobs().delete_namespace(&job).await.unwrap();
        store.commit(row(2)).await.unwrap();
        assert!(copy(&dir, &to).await.is_err());
        let names = fs::read_dir(&dir).unwrap().flatten().map(|entry| entry.file_name());
        assert!(names.into_iter().all(|name| !name.to_string_lossy().starts_with("copying")));

        // What a copy held that was killed goes with the next start.
        drop(store);
        let held = dir.join("copying-0123456789abcdef");
        fs::create_dir(&held).unwrap();
        drop(Store::open(&dir).await.unwrap());
        assert!(!held.exists());

        let copied = Store::open(&to).await.unwrap();
        assert_eq!(copied.blobs().get_chunk(&job, &hash).await.unwrap(), chunk);
        let value = copied.get_record("sum", &format!("{job}/1")).await.unwrap();
        assert_eq!(value, Some(vec![1; 100]));
    }
}
