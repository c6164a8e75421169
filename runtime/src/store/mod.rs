//! The durable store of every service: one SQLite file for small state, a folder of chunks for
//! vectors. Several aggregators may share one in PostgreSQL and S3: see [`Places`]. An authority with standbys has its rows in
//! PostgreSQL too, but only one process uses them at a time.
//!
//! A driver loads a machine's state, runs it, and commits the new state and the facts it established
//! as one [`Batch`]; only then does it send. What has to arrive follows from the stored state, which
//! repeats it until the peer has answered: there is no queue beside it. Vectors go to [`Blobs`] first, which returns when they are
//! on the disk, so a committed row never names a chunk that a power loss can take away.
//!
//! SQLite runs with a write-ahead log and `synchronous=FULL`. Writes that wait at the same time share one sync.
//!
//! # Security
//!
//! | data | erased |
//! |---|---|
//! | a party's plaintexts and ciphertexts | when their round has a result |
//! | ciphertexts and functional keys of an attempt | when the attempt is over; for exact boosted trees, the next attempt |
//! | remains of short plaintexts in SQLite's log | when the log is reused, at the latest when the job ends |
//! | a functional key at an authority | when the key of a later round is stored |
//!
//! While an authority has a job's long-term keys, it can compute the unstored keys of the last two rounds again, also with
//! `--retain`. A party keeps the results of `[sum]` jobs and its latest model.
//!
//! The folder has mode 0700 and its files 0600; every opening closes what a copy or a restore has
//! left open to other users. Deleted rows are overwritten inside the database (`secure_delete`); the
//! write-ahead log keeps old pages until [`Store::scrub`]. Neither reaches copies which the file
//! system or the device keeps: encrypt the volume.

#[cfg(feature = "shared")]
mod acknowledged;
#[cfg(feature = "shared")]
mod address_checks;
#[cfg(not(feature = "shared"))]
mod alone;
mod audit_log;
mod batch;
mod blobs;
mod commit;
#[cfg(feature = "shared")]
mod copying;
#[cfg(feature = "shared")]
mod database_tls;
mod db;
mod detectors;
#[cfg(feature = "shared")]
mod fenced;
pub mod folder;
mod inputs;
pub(crate) mod internal;
pub(crate) mod key_source;
mod leaves;
mod long;
mod machines;
mod modes;
pub(crate) mod owner;
#[cfg(feature = "shared")]
mod pairing;
mod records;
mod rollback_guard;
#[cfg(feature = "shared")]
mod s3_client;
mod script;
pub(crate) mod seal;
#[cfg(feature = "shared")]
mod shared;
pub(crate) mod snapshot;
#[cfg_attr(not(feature = "shared"), path = "no_standby.rs")]
pub(crate) mod standby;
mod states;
#[cfg(feature = "shared")]
mod term_mark;

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use rand_core::Rng;
use sqlx::SqlSafeStr as _;
use sqlx::migrate::{MigrateError, Migration, MigrationType, Migrator};
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePoolOptions, SqliteSynchronous};
use sqlx::{Connection as _, SqliteConnection};
use tokio::sync::watch;

use crate::clock::os_rng;

#[cfg(not(feature = "shared"))]
pub use alone::{Leases, Turn};
pub use audit_log::{AuditEntry, AuditRecord};
pub use batch::Batch;
pub use blobs::Blobs;
pub use commit::Soon;
#[cfg(feature = "shared")]
pub use copying::Copied;
pub use detectors::location::NewStoreLocation;
pub use leaves::EnteredEvent;
pub(crate) use long::LongFile;
pub use seal::StoreKey;
#[cfg(feature = "shared")]
pub use shared::{Leases, Places, Turn};

/// File name of the database inside the store's folder.
pub const DATABASE: &str = "store.sqlite";
/// Folder of the chunks inside the store's folder.
const BLOBS: &str = "blobs";
/// File that the process of a store locks.
const LOCK: &str = "lock";
/// File that says that the store's rows were moved into a shared one.
const MOVED: &str = "moved";
/// File of an authority whose rows are in PostgreSQL, with the last commit that it knows.
const TERM_FILE: &str = "term";
/// Memory for pages of the database, in KiB: the vectors of a round, which else are written before their commit and read
/// again to be erased.
const CACHE_SIZE: &str = "-8192";
/// Pages of the log after which they go into the database: most belong to a round, and are written again in the next.
const LOG_PAGES: &str = "4000";

/// How long a write waits for other programs that have the database open.
const BUSY: Duration = if cfg!(test) { Duration::from_millis(50) } else { Duration::from_secs(10) };

/// All changes of the schema, oldest first.
fn migrations() -> Migrator {
    let store = include_str!("../../migrations/0001_store.sql").into_sql_str();
    let store = Migration::new(1, "store".into(), MigrationType::Simple, store, false);
    Migrator::with_migrations(vec![store, bar_earlier_programs(2)])
}

/// Returns a migration that changes nothing. A program that lacks it refuses the store, whose jobs it could weaken.
fn bar_earlier_programs(version: i64) -> Migration {
    Migration::new(
        version,
        "one wire version".into(),
        MigrationType::Simple,
        "SELECT 1".into_sql_str(),
        false,
    )
}

/// Why the store refused or failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another process, or another handle of this one, has the folder open.
    #[error("{} is in use by another process; stop that process, or give another role its own --store. One party takes part in several jobs with --auto-join --jobs N", .0.display())]
    Locked(PathBuf),
    /// The store belongs to another role.
    #[error("{} belongs to {}; give each role its own --store", .0.display(), .1)]
    OtherRole(PathBuf, &'static str),
    /// Other users can read the store, and its modes cannot be changed.
    #[error(
        "other users can read {}: run `chmod go= {}` as its owner, or move the store to a file \
         system that keeps modes",
        .0.display(),
        .0.display()
    )]
    Exposed(PathBuf),
    /// Another program reads the database, so its log still holds what was erased.
    #[error("another program reads {}; stop that program and try again", .0.display())]
    Busy(PathBuf),
    /// A machine was written by someone else since it was loaded; nothing of the batch is stored.
    #[error("{kind} {id}: expected version {expected}, but found {found}")]
    Conflict {
        /// Kind of the machine.
        kind: String,
        /// Name of the machine.
        id: String,
        /// The version the batch was computed from; 0 for a machine that must be new.
        expected: u64,
        /// The stored version; 0 if there is none.
        found: u64,
    },
    /// A record that had to be new exists; nothing of the batch is stored.
    #[error("{kind} {key} exists already")]
    Exists {
        /// Kind of the record.
        kind: String,
        /// Key of the record.
        key: String,
    },
    /// The secrets in the store are sealed, and not under the given key.
    #[error(
        "the keys in {} are sealed; give the current key with --store-key or --key-command, which is the new key after \
         `quorate store rekey`",
        .0.display()
    )]
    Sealed(PathBuf),
    /// The command for a store's first key gives another key when it runs again.
    #[error(
        "--key-command returns a different key each time, so the store could never be opened again; save a key with \
         `openssl rand -hex 32 >store.key`, and let the command print it"
    )]
    ChangingKey,
    /// A service has run in the folder, but its database is gone.
    #[error(
        "a service has used {}, but store.sqlite is missing or empty; pass its --database or restore it from a backup. To start a \
         new service, empty the folder",
        .0.display()
    )]
    Lost(PathBuf),
    /// The store is older than its witness knows it.
    #[error(
        "STORE_ROLLED_BACK: {}: {}; put the latest store back, or see `quorate authority recover --help` for an authority \
         and `quorate store restored --help` for an aggregator. A party takes new keys when it starts",
        .0.display(),
        .1
    )]
    RolledBack(PathBuf, String),
    /// The store had a witness that is not given now, or is gone.
    #[error(
        "{}: the store's rollback guard is missing or damaged; pass the same --rollback-guard as before. If the guard is \
         lost, run `quorate key rotate` with that flag for a party, and see `quorate authority recover --help` for an authority \
         and `quorate store restored --help` for an aggregator",
        .0.display()
    )]
    NoWitness(PathBuf),
    /// Another process runs on a copy of this store.
    #[error("another process runs on a copy of this store, as {} shows; stop one of the two processes", .0.display())]
    TwoCopies(PathBuf),
    /// The process no longer holds the term of an authority's database.
    #[error("this process has lost its term in the database, so another process may be active")]
    Deposed,
    /// A process holds the term of an authority's database.
    #[error("an authority is active on this database; stop its standbys, and then the authority")]
    Active,
    /// The folder of an authority was used with another database.
    #[error("{} was used with another database; correct --database, or choose a new --store", .0.display())]
    OtherDatabase(PathBuf),
    /// The program was built without PostgreSQL.
    #[error("this program was built without PostgreSQL; build it with the feature `shared`")]
    NoPostgres,
    /// The database of a shared store cannot be used.
    #[error(
        "the database at {0} cannot be used: {1}; once it runs, check its address, user and password (--database)"
    )]
    NoDatabase(String, String),
    /// The bucket of a shared store cannot be used.
    #[error(
        "the bucket {0} cannot be used: {1}; check --vectors and the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, \
         AWS_REGION and AWS_ENDPOINT_URL"
    )]
    NoBucket(String, String),
    /// The bucket of a shared store does not delete objects.
    #[error(
        "the bucket {0} does not delete objects, so no job could be erased: {1}; grant s3:DeleteObject, and remove any \
         retention policy"
    )]
    Undeletable(String, String),
    /// The bucket of a shared store is not the one that its database was used with.
    #[error(
        "{given} does not hold the vectors of this database: it lacks the object {marker}, which was created in {first}; \
         correct --vectors and AWS_ENDPOINT_URL, or copy all objects to the new location"
    )]
    WrongBucket {
        /// The address that this process was given.
        given: String,
        /// The address at which the marker was created.
        first: String,
        /// The name of the marker object.
        marker: String,
    },
    /// A pooler in front of the database shares server connections between its clients.
    #[error(
        "the pooler at {0} shares database sessions between connections, but each connection needs its own; set \
         `pool_mode = session` in PgBouncer, or give --database the address of PostgreSQL itself"
    )]
    SharedSessions(String),
    /// A pooler in front of the database has too few free connections.
    #[error(
        "the pooler at {0} cannot provide {1} connections; raise PgBouncer's `default_pool_size` to at least {1} for each \
         aggregator, or run fewer aggregators"
    )]
    PoolerFull(String, u32),
    /// Another process is connected to a shared store whose key is to be changed.
    #[error(
        "another process uses the database, and would continue to use the old key; stop all aggregators first"
    )]
    StillShared,
    /// The new key of a store equals its current key.
    #[error("the new key equals the current key; create another one with `openssl rand -hex 32`")]
    SameKey,
    /// The address of a bucket cannot be read.
    #[error("{0:?} names no bucket: write s3://BUCKET or s3://BUCKET/FOLDER")]
    BadPlace(String),
    /// The rows of a store were copied into a shared one.
    #[error("the jobs of {} have moved to a shared store; pass its --database, and an aggregator's --vectors", .0.display())]
    Moved(PathBuf),
    /// The folder of a shared store has rows of its own.
    #[error(
        "{} has jobs of its own; move them with `quorate store copy`, or choose another --store",
        .0.display()
    )]
    NotMoved(PathBuf),
    /// A shared store into which another is to be copied has rows.
    #[error("the database is not empty: copy into a new one")]
    NotEmpty,
    /// A copy into this shared store was cut short.
    #[error("a copy into this database was cut short; repeat `quorate store copy`")]
    HalfCopied,
    /// A copy into a shared store stopped because the bucket or the database was slow or unavailable.
    #[error("{place} is slow or unavailable: {reason}; repeat `quorate store copy`")]
    CopyStalled {
        /// The bucket with its address, or the database.
        place: String,
        /// The error of the last request.
        reason: String,
    },
    /// A namespace is not made of `/`-separated parts of 1 to 128 letters, digits, `-`, `_`.
    #[error("bad namespace")]
    BadNamespace,
    /// The chunk is not stored.
    #[error("chunk {0} is not stored")]
    NoChunk(quorate_crypto::merkle::Hash),
    /// A stored chunk does not have the length or the hash of its name.
    #[error("chunk {0} is damaged on disk")]
    Damaged(quorate_crypto::merkle::Hash),
    /// A stored value does not fit its type: the file was edited or is damaged.
    #[error(
        "a stored record cannot be decoded, so the store is damaged or was edited; restore it from a backup"
    )]
    BadNumber,
    /// The store lacks a record that its other contents refer to.
    #[error(
        "the store lacks the record `{kind}` of {key:?}, so it is damaged or was edited; restore it from a backup"
    )]
    #[non_exhaustive]
    Missing {
        /// Kind of the record.
        kind: String,
        /// Key of the record.
        key: String,
    },
    /// The file system failed.
    #[error("{}: {error}", .path.display())]
    Io {
        /// What was touched.
        path: PathBuf,
        /// The system's answer.
        #[source]
        error: io::Error,
    },
    /// The database failed.
    #[error("database: {0}")]
    Database(#[from] sqlx::Error),
    /// The schema could not be brought up to date.
    #[error("migration: {0}")]
    Migration(#[from] MigrateError),
    /// The chunk store failed.
    #[error("chunk store: {0}")]
    Blob(#[from] object_store::Error),
    /// A background task ended early (the runtime is shutting down).
    #[error("interrupted")]
    Interrupted,
}

impl StoreError {
    #[doc(hidden)]
    pub fn missing(kind: &str, key: impl std::fmt::Display) -> Self {
        Self::Missing { kind: kind.to_owned(), key: key.to_string() }
    }

    fn io(path: &Path) -> impl FnOnce(io::Error) -> Self + '_ {
        move |error| Self::Io { path: path.to_owned(), error }
    }
}

/// How a store is kept.
#[derive(Clone, Default)]
pub struct StoreOptions {
    /// The key under which its secrets are sealed; without one they lie in the database as they are.
    pub key: Option<StoreKey>,
    /// A folder on another volume for its witness, which notices an older copy of the store. Once a store
    /// has one, it does not open without.
    pub witness: Option<PathBuf>,
    /// Takes an older copy up: for an owner who begins new keys.
    pub older: bool,
    /// Where rows and vectors lie that several processes share; the store's folder then has only what belongs to
    /// one of them.
    #[cfg(feature = "shared")]
    pub shared: Option<Places>,
}

/// Who opens a store.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StoreUse {
    Any,
    Of(owner::StoreOwner),
    Inspection,
}

/// An open store; clones share it.
#[derive(Clone)]
pub struct Store {
    inner: Arc<StoreState>,
}

struct StoreState {
    db: db::Db,
    /// Batches that wait for their turn at the database.
    waiting: Mutex<Vec<commit::QueuedBatch>>,
    blobs: Blobs,
    dir: PathBuf,
    key: Option<StoreKey>,
    /// Whether the store is not sealed, and its key may not seal it.
    ignores_key: AtomicBool,
    witness: OnceLock<rollback_guard::RollbackGuard>,
    superseded: watch::Sender<bool>,
    /// Whether audit events get entries in a verifiable log.
    has_log: AtomicBool,
    has_failed_write: AtomicBool,
    // Held for as long as any clone lives; the kernel frees it when the process dies.
    lock: File,
}

impl Store {
    /// Opens the store in `dir`, creating both if needed, and brings its schema up to date.
    ///
    /// # Errors
    ///
    /// [`StoreError::Locked`] if it is open elsewhere; [`StoreError::Exposed`] if other users can
    /// read it and that cannot be changed; [`StoreError::Busy`]; failures of the file system or
    /// database.
    pub async fn open(dir: &Path) -> Result<Self, StoreError> {
        Self::open_with(dir, &StoreOptions::default()).await
    }

    /// As [`Store::open`], with a key for its secrets and a witness.
    ///
    /// # Errors
    /// As [`Store::open`]; [`StoreError::Sealed`] without the right key; [`StoreError::NoWitness`],
    /// [`StoreError::RolledBack`].
    pub async fn open_with(dir: &Path, how: &StoreOptions) -> Result<Self, StoreError> {
        Self::open_for(StoreUse::Any, dir, how).await
    }

    async fn open_for(
        purpose: StoreUse,
        dir: &Path,
        how: &StoreOptions,
    ) -> Result<Self, StoreError> {
        let path = dir.to_owned();
        #[cfg(feature = "shared")]
        if let Some(places) = &how.shared {
            let (dir, lock) = blocking(move || prepare(&path, false)).await?;
            let rows = db::Db::Shared(shared::SharedDatabase::open(&places.database).await?);
            let blobs = Blobs::in_bucket(shared::bucket(places)?);
            let is_reachable = blobs.look(&places.vectors).await?;
            let store = Self::of(rows, blobs, dir, how.key.clone(), lock);
            if store.is_half_copied().await? {
                return Err(StoreError::HalfCopied);
            }
            store.pair_at_start(is_reachable).await?;
            store.seal_all().await?;
            return Ok(store);
        }
        let (dir, lock) = blocking(move || prepare(&path, true)).await?;
        let database = dir.join(DATABASE);
        let options = SqliteConnectOptions::new()
            .filename(&database)
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal)
            .synchronous(SqliteSynchronous::Full)
            .foreign_keys(true)
            .busy_timeout(BUSY)
            .pragma("secure_delete", "ON")
            .pragma("cache_size", CACHE_SIZE)
            .pragma("wal_autocheckpoint", LOG_PAGES);
        let db = connect(options, purpose).await?;
        let blobs = Blobs::open(dir.join(BLOBS)).await?;
        let db = db::Db::Embedded(tokio::sync::Mutex::new(Some(db)));
        let store = Self::of(db, blobs, dir, how.key.clone(), lock);
        // A process killed between the write and the sync of a commit leaves one that is visible
        // now and gone after a later loss of power: nothing may be done on the strength of it.
        store.scrub().await?;
        if let StoreUse::Of(owner) = purpose {
            owner.check(&store).await?;
        }
        store.detect_log().await?;
        store.seal_all().await?;
        store.attend(how.witness.as_deref(), how.older, purpose).await?;
        store.open_inputs().await?;
        Ok(store)
    }

    fn of(db: db::Db, blobs: Blobs, dir: PathBuf, key: Option<StoreKey>, lock: File) -> Self {
        let (rollback_guard, waiting) = (OnceLock::new(), Mutex::default());
        let superseded = watch::Sender::new(false);
        let inner = StoreState {
            db,
            waiting,
            blobs,
            dir,
            key,
            ignores_key: AtomicBool::new(false),
            witness: rollback_guard,
            superseded,
            has_log: AtomicBool::new(false),
            has_failed_write: AtomicBool::new(false),
            lock,
        };
        Self { inner: Arc::new(inner) }
    }

    /// The chunks stored beside the database.
    #[must_use]
    pub fn blobs(&self) -> &Blobs {
        &self.inner.blobs
    }

    /// The folder of this store.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.inner.dir
    }

    /// Moves the write-ahead log into the database and empties it, so that rows deleted before
    /// are no longer in either.
    ///
    /// # Errors
    ///
    /// [`StoreError::Busy`] when another program keeps the log from being emptied; failures of the
    /// database.
    pub async fn scrub(&self) -> Result<(), StoreError> {
        if !self.is_embedded() {
            // What PostgreSQL keeps of erased rows is its operator's.
            return Ok(());
        }
        self.write_waiting().await;
        let begun = Instant::now();
        loop {
            // A checkpoint that was blocked is a row that says so, not an error. SQLite waits for
            // readers by itself, and not for a checkpoint of another program.
            let checkpoint = "PRAGMA wal_checkpoint(TRUNCATE)";
            let blocked: i64 = db::on!(self.db().await?.conn(), |db| {
                sqlx::query_scalar(checkpoint).fetch_one(db).await?
            });
            if blocked == 0 {
                return Ok(());
            }
            if begun.elapsed() >= BUSY {
                return Err(StoreError::Busy(self.inner.dir.join(DATABASE)));
            }
            tokio::time::sleep(BUSY / 50).await;
        }
    }

    /// As [`Store::scrub`], and returns free pages to the file system if they are most of a small database. In a large database,
    /// copying the rows would hold up other jobs, so later rows reuse the pages instead.
    ///
    /// # Errors
    ///
    /// As [`Store::scrub`].
    pub async fn compact(&self) -> Result<(), StoreError> {
        /// Most bytes of rows that are copied.
        const COPIED_BYTES: i64 = 64 << 20;
        if !self.is_embedded() {
            return Ok(());
        }
        self.write_waiting().await;
        let sizes = "SELECT (page_count - freelist_count) * page_size, freelist_count * page_size \
                     FROM pragma_page_count(), pragma_freelist_count(), pragma_page_size()";
        let (used, free): (i64, i64) =
            db::on!(self.db().await?.conn(), |db| sqlx::query_as(sizes).fetch_one(db).await?);
        if used <= free.min(COPIED_BYTES) {
            // The copy holds keys, so it must not go to a temporary file.
            for sql in ["PRAGMA temp_store = MEMORY", "VACUUM", "PRAGMA temp_store = DEFAULT"] {
                db::on!(self.db().await?.conn(), |db| sqlx::query(sql)
                    .execute(db)
                    .await
                    .map(drop)?);
            }
        }
        self.scrub().await
    }

    /// Writes a few bytes, as every commit has to: fails while the disk is full or broken.
    ///
    /// # Errors
    ///
    /// As [`Store::commit`].
    pub async fn probe(&self) -> Result<(), StoreError> {
        if self.is_fenced() {
            return self.commit(Batch::new()).await;
        }
        // SQLite does not write a page whose content stays as it was.
        let mut value = [0; 16];
        os_rng().fill_bytes(&mut value);
        // Steps of machines need a turn as well.
        #[cfg(feature = "shared")]
        self.turn(&hex::encode(value)).await?.end().await;
        #[cfg(feature = "shared")]
        if self.is_shared() {
            self.pair().await?;
            self.blobs().probe().await?;
        }
        self.commit(Batch::new().put_record("health", "write", value.to_vec())).await
    }

    /// Closes the database after the running commit, and unlocks the folder; later calls on any clone fail.
    pub async fn close(self) {
        match &self.inner.db {
            db::Db::Embedded(db) => {
                self.write_waiting().await;
                if let Some(db) = db.lock().await.take() {
                    // The write-ahead log stays where it cannot be emptied, and the next start reads it.
                    let _ = crate::ports::database(db.close()).await;
                }
            }
            #[cfg(feature = "shared")]
            db::Db::Shared(shared) => shared.close().await,
            #[cfg(feature = "shared")]
            db::Db::Fenced(db) => self.end_term(db).await,
        }
        // Clones can no longer write rows, so they must not keep the folder from its next user. Closing the file unlocks it, too.
        let _ = self.inner.lock.unlock();
    }

    fn key(&self) -> Option<&StoreKey> {
        self.inner.key.as_ref().filter(|_| !self.inner.ignores_key.load(Ordering::Relaxed))
    }
}

async fn connect(
    options: SqliteConnectOptions,
    purpose: StoreUse,
) -> Result<SqliteConnection, StoreError> {
    #[cfg(feature = "simulation")]
    if crate::ports::world::is_running() {
        // A pool connects in a task of its own, and nothing else runs until the database answers.
        return crate::ports::world::block_on(async {
            let mut db = sqlx::ConnectOptions::connect(&options).await?;
            migrations().run(&mut db).await?;
            Ok(db)
        });
    }
    let pool = SqlitePoolOptions::new().max_connections(1).connect_with(options).await?;
    // A look at an earlier release's store, whose tables are the same, must not lock that release out.
    let newest = sqlx::query_scalar::<_, i64>("SELECT max(version) FROM _sqlx_migrations");
    let is_kept = purpose == StoreUse::Inspection
        && newest.fetch_one(&pool).await.is_ok_and(|version| version == 1);
    if !is_kept {
        migrations().run(&pool).await?;
    }
    // A pool asks the database's thread after each use whether the connection still lives.
    Ok(pool.acquire().await?.detach())
}

/// Creates and locks the folder, closes it to other users, and makes its name and that of the
/// database durable, where it is `embedded`.
fn prepare(dir: &Path, embedded: bool) -> Result<(PathBuf, File), StoreError> {
    make_dir(dir)?;
    let dir = dir.canonicalize().map_err(StoreError::io(dir))?;
    let path = dir.join(LOCK);
    let lock = open_private(&path)?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(StoreError::Locked(dir)),
        Err(TryLockError::Error(error)) => return Err(StoreError::Io { path, error }),
    }
    let moved = dir.join(MOVED).exists();
    if embedded {
        if moved || (dir.join(TERM_FILE).exists() && !dir.join(DATABASE).exists()) {
            return Err(StoreError::Moved(dir));
        }
        if internal::find_orphaned_token(&dir).is_some() {
            return Err(StoreError::Lost(dir));
        }
        // SQLite gives its companion files the mode of the database, so the mode is set before it.
        drop(open_private(&dir.join(DATABASE))?);
        make_dir(&dir.join(BLOBS))?;
        folder::clear(&dir)?;
    } else if !moved && dir.join(DATABASE).exists() {
        return Err(StoreError::NotMoved(dir));
    }
    modes::close(&dir)?;
    sync_dir(&dir)?;
    Ok((dir, lock))
}

/// Creates `dir` and its parents with mode 0700 and fsyncs every folder that got a new entry.
fn make_dir(dir: &Path) -> Result<(), StoreError> {
    let missing: Vec<&Path> =
        dir.ancestors().take_while(|d| !d.as_os_str().is_empty() && !d.exists()).collect();
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(dir).map_err(StoreError::io(dir))?;
    // Also the parent of a folder that exists: the process that made it may not have got this far.
    for new in missing.into_iter().chain([dir]) {
        match new.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => sync_dir(parent)?,
            Some(_) => sync_dir(Path::new("."))?,
            None => {}
        }
    }
    Ok(())
}

fn open_private(path: &Path) -> Result<File, StoreError> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path).map_err(StoreError::io(path))
}

/// Replaces the file `name` in `dir`, atomically and durably.
#[cfg(feature = "shared")]
fn replace_file(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    use quorate_files::{OWNER_ONLY, StagedFile};
    let path = dir.join(name);
    StagedFile::beside(&path, OWNER_ONLY)
        .and_then(|new| new.commit(bytes))
        .map_err(StoreError::io(&path))?;
    sync_dir(dir)
}

fn sync_dir(dir: &Path) -> Result<(), StoreError> {
    File::open(dir).and_then(|d| d.sync_all()).map_err(StoreError::io(dir))
}

/// Runs `work` on the blocking pool.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    crate::ports::compute(work).await.map_err(|_| StoreError::Interrupted)?
}

fn to_db(n: u64) -> Result<i64, StoreError> {
    i64::try_from(n).map_err(|_| StoreError::BadNumber)
}

/// Converts a bound of a query, which a caller may have chosen. No stored number is greater.
fn to_bound(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

fn from_db(n: i64) -> Result<u64, StoreError> {
    u64::try_from(n).map_err(|_| StoreError::BadNumber)
}

#[cfg(test)]
mod tests;
