//! An embedded store becomes a shared or a fenced one: rows and vectors are copied, and the embedded one closes for good.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rand_core::Rng as _;
use sqlx::Connection as _;

use super::blobs::PROBED;
use super::db::{Conn, Db, on};
use super::shared::{SharedDatabase, bucket, is_outage};
use super::standby::Standby;
use super::{
    Batch, Blobs, LongFile, MOVED, Places, Store, StoreError, StoreOptions, TERM_FILE, blocking,
    prepare, replace_file, rollback_guard,
};
use crate::clock::os_rng;
use crate::leaf::leaf_hash;

/// Kind of the record that is there until a copy has ended.
const COPYING: &str = "copying";
/// What it says once all is there, and the old store is still to be closed.
const DONE: &[u8] = b"done";
/// Kind of the record that identifies a copy. In the folder it holds the folder's random id. In the database that id is
/// followed by the id of the attempt, and the file [`MOVED`] repeats both.
const COPY_ID: &str = "copy-id";
/// Rows in one transaction.
const ROWS: usize = 200;
/// Files on their way at once.
const FILES: usize = 8;

/// What was copied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copied {
    /// State machines, one for each role of a job.
    pub machines: u64,
    /// Records.
    pub records: u64,
    /// Facts of the log.
    pub facts: u64,
    /// Files with vectors.
    pub files: u64,
}

impl Store {
    /// Whether a copy into this shared store was cut short.
    pub(super) async fn is_half_copied(&self) -> Result<bool, StoreError> {
        Ok(self.get_record(COPYING, "").await?.is_some())
    }

    /// Copies all of this embedded store into an empty shared one, and closes it for good: its jobs go on there.
    /// A copy that was cut short begins anew. `told` hears how many files and rows are done, of how many.
    ///
    /// # Errors
    /// [`StoreError::NotEmpty`], [`StoreError::CopyStalled`]; failures of either store.
    pub async fn copy_into(
        self,
        places: &Places,
        told: impl FnMut(u64, u64),
    ) -> Result<Copied, StoreError> {
        self.copy_shared(places, told).await.map_err(|error| explain_stall(error, places))
    }

    async fn copy_shared(
        self,
        places: &Places,
        told: impl FnMut(u64, u64),
    ) -> Result<Copied, StoreError> {
        let lock = self.inner.lock.try_clone().map_err(StoreError::io(self.dir()))?;
        let (rows, blobs) = (
            Db::Shared(SharedDatabase::open(&places.database).await?),
            Blobs::in_bucket(bucket(places)?),
        );
        blobs.look(&places.vectors).await?;
        let to = Self::of(rows, blobs, self.dir().to_owned(), self.key().cloned(), lock);
        self.copy_all(to, Some(places), told).await
    }

    /// Copies the rows, and the vectors if `to` has the bucket in `places`.
    async fn copy_all(
        self,
        to: Self,
        places: Option<&Places>,
        mut told: impl FnMut(u64, u64),
    ) -> Result<Copied, StoreError> {
        let folder_id = self.first_record(COPY_ID, "", generate_id()).await?;
        let (earlier, mut keys) = (to.get_record(COPY_ID, "").await?, self.keys().await?);
        // This move is not a restore, but an earlier restore of the folder must still be noticed.
        if self.check_location().await?.is_none() {
            keys.1.retain(|(kind, _)| kind != super::detectors::location::KIND);
        }
        match to.get_record(COPYING, "").await?.as_deref() {
            // The other folder may be closed already, and then this database is its only successor.
            Some(DONE) if earlier.is_some_and(|id| !id.starts_with(&folder_id)) => {
                return Err(StoreError::NotEmpty);
            }
            // Even a complete copy may be stale, because this folder stayed open.
            Some(_) => to.clear(&keys.0).await?,
            None if !to.is_empty().await? => return Err(StoreError::NotEmpty),
            None => {}
        }
        let id = [folder_id, generate_id()].concat();
        let begin = Batch::new().put_record(COPYING, "", Vec::new());
        to.commit(begin.put_record(COPY_ID, "", id.clone())).await?;
        let facts = self.last_fact().await?;
        let root = self.blobs().root().unwrap_or(Path::new("")).to_owned();
        let files = match places {
            Some(places) => {
                to.pair_for_copy(places).await?;
                blocking(move || files(&root)).await?
            }
            None => Vec::new(),
        };
        let all = (keys.0.len() + keys.1.len() + files.len()) as u64 + facts;
        let (mut copied, mut done) = (Copied::default(), 0);
        let mut tell = |count: usize| {
            done += count as u64;
            told(done, all);
        };
        let mut sent = stream::iter(files).map(|file| to.send(file)).buffer_unordered(FILES);
        while sent.try_next().await?.is_some() {
            copied.files += 1;
            tell(1);
        }
        drop(sent);
        for keys in keys.0.chunks(ROWS) {
            self.copy_machines(&to, keys).await?;
            copied.machines += keys.len() as u64;
            tell(keys.len());
        }
        for keys in keys.1.chunks(ROWS) {
            let mut batch = Batch::new();
            for (kind, key) in keys {
                let value = self.get_record(kind, key).await?;
                batch = value.into_iter().fold(batch, |b, value| b.put_record(kind, key, value));
            }
            to.commit(batch).await?;
            copied.records += keys.len() as u64;
            tell(keys.len());
        }
        let mut after = 0;
        while after < facts {
            let page = self.facts_since(after, 1000).await?;
            let Some(last) = page.last() else { break };
            to.put_facts(&page).await?;
            self.copy_leaves(&to, after, last.seq).await?;
            after = last.seq;
            copied.facts += page.len() as u64;
            tell(page.len());
        }
        if let Some(shared) = to.shared() {
            shared.settle_facts().await?;
        }
        to.commit(Batch::new().put_record(COPYING, "", DONE.to_vec())).await?;
        self.leave(to, id).await?;
        Ok(copied)
    }

    /// Completes a copy that was interrupted after it had closed the folder `dir`. Does nothing if the copy is complete.
    ///
    /// # Errors
    /// [`StoreError::Moved`] if the folder was copied into another database; failures of either store.
    pub async fn finish_copy(dir: &Path, places: &Places) -> Result<(), StoreError> {
        let path = dir.to_owned();
        let (dir, lock) = blocking(move || prepare(&path, false)).await?;
        let rows = Db::Shared(SharedDatabase::open(&places.database).await?);
        let to = Self::of(rows, Blobs::in_bucket(bucket(places)?), dir, None, lock);
        to.check_copied().await?;
        to.pair_for_copy(places).await?;
        to.complete_copy().await.map_err(|error| explain_stall(error, places))
    }

    /// Fails unless this store has all rows of its closed folder.
    async fn check_copied(&self) -> Result<(), StoreError> {
        let mark = self.dir().join(MOVED);
        let id = blocking(move || fs::read(&mark).map_err(StoreError::io(&mark))).await?;
        // Earlier versions wrote no id on either side.
        let is_same = self.get_record(COPY_ID, "").await?.unwrap_or_default() == id;
        let is_complete = match self.get_record(COPYING, "").await? {
            Some(state) => state == DONE,
            None => !id.is_empty(),
        };
        if !is_same || !is_complete {
            return Err(StoreError::Moved(self.dir().to_owned()));
        }
        Ok(())
    }

    async fn complete_copy(self) -> Result<(), StoreError> {
        super::internal::note_first_location(&self).await?;
        self.commit(Batch::new().del_record(COPYING, "")).await?;
        self.close().await;
        Ok(())
    }

    /// Pairs the database with the bucket, and names the bucket if that takes too long.
    async fn pair_for_copy(&self, places: &Places) -> Result<(), StoreError> {
        self.pair().await.map_err(|error| match error {
            StoreError::Interrupted => StoreError::CopyStalled {
                place: format!("the bucket {}", places.vectors),
                reason: format!("it did not answer within {} s", PROBED.as_secs()),
            },
            error => explain_stall(error, places),
        })
    }

    /// Closes this store for good, and only then opens the one that took its place.
    async fn leave(self, to: Self, id: Vec<u8>) -> Result<(), StoreError> {
        let dir = self.dir().to_owned();
        // A mark without its id would match no database.
        blocking(move || replace_file(&dir, MOVED, &id)).await?;
        to.complete_copy().await?;
        self.close().await;
        Ok(())
    }

    /// Names of all machines and all records that go along.
    async fn keys(&self) -> Result<(Vec<(String, String)>, Vec<(String, String)>), StoreError> {
        let mut held = self.db().await?;
        let Conn::Sqlite(db) = held.conn() else { return Ok(Default::default()) };
        let machines = sqlx::query_as("SELECT kind, id FROM machines").fetch_all(&mut *db).await?;
        let records = sqlx::query_as("SELECT kind, key FROM records WHERE kind NOT IN ($1, $2)");
        Ok((machines, records.bind(rollback_guard::KIND).bind(COPY_ID).fetch_all(db).await?))
    }

    async fn copy_machines(&self, to: &Self, keys: &[(String, String)]) -> Result<(), StoreError> {
        let mut held = to.db().await?;
        let Conn::Postgres(db) = held.conn() else { return Ok(()) };
        let mut tx = db.begin().await?;
        for (kind, id) in keys {
            let Some((version, state)) = self.load_machine(kind, id).await? else { continue };
            let row = sqlx::query("INSERT INTO machines VALUES ($1, $2, $3, $4)").bind(kind);
            row.bind(id).bind(super::to_db(version)?).bind(state).execute(&mut *tx).await?;
            // Whoever comes first runs it.
            let lease = sqlx::query(
                "INSERT INTO leases VALUES ($1, '', '-infinity') ON CONFLICT (job) DO NOTHING",
            );
            lease.bind(id).execute(&mut *tx).await?;
        }
        Ok(tx.commit().await?)
    }

    async fn put_facts(&self, facts: &[super::AuditEntry]) -> Result<(), StoreError> {
        let mut held = self.db().await?;
        let Conn::Postgres(db) = held.conn() else { return Ok(()) };
        let mut tx = db.begin().await?;
        for super::AuditEntry { seq, fact: audit_event } in facts {
            let row = sqlx::query("INSERT INTO facts VALUES ($1, $2, $3, $4, $5, $6)");
            let row = row.bind(super::to_db(*seq)?).bind(super::to_db(audit_event.at_ms)?);
            let row =
                row.bind(&audit_event.job).bind(&audit_event.actor).bind(&audit_event.predicate);
            row.bind(audit_event.body.to_string()).execute(&mut *tx).await?;
        }
        Ok(tx.commit().await?)
    }

    /// Copies the log entries of the events after `after` and up to `last`, if both stores keep a log.
    async fn copy_leaves(&self, to: &Self, after: u64, last: u64) -> Result<(), StoreError> {
        if !self.has_log() || !to.has_log() {
            return Ok(());
        }
        let (mut from, mut to) = (self.db().await?, to.db().await?);
        let (Conn::Sqlite(from), Conn::Postgres(to)) = (from.conn(), to.conn()) else {
            return Ok(());
        };
        let read = sqlx::query_as("SELECT seq, leaf FROM facts WHERE seq > $1 AND seq <= $2");
        let read = read.bind(super::to_db(after)?).bind(super::to_db(last)?);
        let rows: Vec<(i64, Option<Vec<u8>>)> = read.fetch_all(from).await?;
        let (numbers, leaves): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
        let write = sqlx::query(
            "UPDATE facts SET leaf = copied.leaf FROM unnest($1, $2) AS copied (seq, leaf) WHERE facts.seq = copied.seq",
        );
        Ok(write.bind(numbers).bind(leaves).execute(to).await.map(drop)?)
    }

    async fn is_empty(&self) -> Result<bool, StoreError> {
        let count = "SELECT (SELECT count(*) FROM machines) + (SELECT count(*) FROM records)";
        let rows: i64 =
            on!(self.db().await?.conn(), |db| sqlx::query_scalar(count).fetch_one(db).await?);
        Ok(rows == 0)
    }

    /// Removes an earlier attempt. `machines` are the kinds and ids of the state machines that the folder has now.
    async fn clear(&self, machines: &[(String, String)]) -> Result<(), StoreError> {
        // Chunks of the other jobs have the names that they get again.
        let kept: HashSet<&String> = machines.iter().map(|(_, id)| id).collect();
        for job in self.list_shared_jobs().await? {
            if !kept.contains(&job) && super::blobs::check(&job).is_ok() {
                self.blobs().delete_namespace(&job).await?;
            }
        }
        let sql = "TRUNCATE machines, facts, records, leases";
        on!(self.db().await?.conn(), |db| sqlx::query(sql).execute(db).await.map(drop)?);
        Ok(())
    }

    /// Copies a file of an embedded store into the bucket, where every chunk is an object of its own.
    async fn send(&self, (namespace, path): (String, PathBuf)) -> Result<(), StoreError> {
        let blobs = self.blobs();
        if path.extension().is_some_and(|extension| extension == "chunk") {
            let from = path.clone();
            let bytes = blocking(move || fs::read(&from).map_err(StoreError::io(&from))).await?;
            return blobs.put_chunk(&namespace, &leaf_hash(&bytes), bytes.into()).await;
        }
        let file = LongFile::open(&path)?;
        for index in 0.. {
            let file = file.clone();
            let Some(chunk) = blocking(move || file.next(index)).await? else { break };
            // An upload that was under way has gaps, which its sender fills.
            if let Some(chunk) = chunk {
                blobs.put_chunk(&namespace, &leaf_hash(&chunk), chunk).await?;
            }
        }
        Ok(())
    }
}

/// As [`Store::copy_into`], for an authority's store and the database at `url`. Files are not copied.
///
/// # Errors
/// [`StoreError::NotEmpty`], [`StoreError::Active`]; failures of either store.
pub async fn copy_authority(
    store: Store,
    url: &str,
    told: impl FnMut(u64, u64),
) -> Result<Copied, StoreError> {
    let dir = store.dir().to_owned();
    let lock = store.inner.lock.try_clone().map_err(StoreError::io(&dir))?;
    // An earlier attempt may have gone to another database.
    drop(fs::remove_file(dir.join(TERM_FILE)));
    let how = StoreOptions { key: store.key().cloned(), ..StoreOptions::default() };
    let mut to = Standby::connect_in((dir, lock), &how, url).await?;
    to.begin_stopped().await?;
    store.copy_all(to.store().clone(), None, told).await
}

/// As [`Store::finish_copy`], for [`copy_authority`].
///
/// # Errors
/// [`StoreError::OtherDatabase`], [`StoreError::Active`]; failures of either store.
pub async fn finish_authority_copy(dir: &Path, url: &str) -> Result<(), StoreError> {
    let mut to = Standby::connect(dir, &StoreOptions::default(), url).await?;
    to.begin_stopped().await?;
    to.store().check_copied().await?;
    to.store().clone().complete_copy().await
}

/// Adds the place and the remedy to an error that a second attempt may not have.
fn explain_stall(error: StoreError, places: &Places) -> StoreError {
    let (place, reason) = match error {
        StoreError::Blob(error) if is_outage(&error) => {
            (format!("the bucket {}", places.vectors), error.to_string())
        }
        StoreError::Interrupted => ("the database".to_owned(), "a request timed out".to_owned()),
        error => return error,
    };
    StoreError::CopyStalled { place, reason }
}

fn generate_id() -> Vec<u8> {
    format!("{:016x}", os_rng().next_u64()).into_bytes()
}

/// All files of vectors under a folder, with the namespaces that they are in.
fn files(root: &Path) -> Result<Vec<(String, PathBuf)>, StoreError> {
    let mut all = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).map_err(StoreError::io(&folder))? {
            let path = entry.map_err(StoreError::io(&folder))?.path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            // Others were being written when the process ended.
            let whole =
                name.ends_with(".chunk") || (name.ends_with(".long") && !name.starts_with("part-"));
            let namespace = folder.strip_prefix(root).ok().and_then(Path::to_str);
            if let Some(namespace) = namespace.filter(|_| whole) {
                all.push((namespace.to_owned(), path));
            }
        }
    }
    Ok(all)
}
