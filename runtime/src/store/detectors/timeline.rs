//! Stops a process whose PostgreSQL database may have gone back in time.
//!
//! There are two signs. The database may lack a [marked commit](super::marks). Or a promotion or a point-in-time recovery has
//! started a new [timeline](https://www.postgresql.org/docs/current/continuous-archiving.html#BACKUP-TIMELINES), which may lack
//! commits that this process has never seen.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use sqlx::{PgConnection, PgPool, PgTransaction};
use tokio::sync::watch;

use super::marks::{DatabaseMark, MarkHistory, lock_marks};
use crate::store::shared::within;
use crate::store::{Batch, StoreError, blocking};

/// The parameter of a database address with which the operator declares that a failover loses no commit.
const SYNCHRONOUS_KEY: &str = "synchronous_replication";
/// How often a process reads the marks and restores of other processes.
const POLL: Duration = Duration::from_secs(2);

/// A guard that keeps a process on the history on which it started.
pub(in crate::store) struct TimelineGuard {
    /// Whether the operator declared that a failover loses no commit.
    pub(super) is_synchronous: bool,
    first: OnceLock<String>,
    /// Empty until the store's location is checked, so that a process can open an outdated database to record the restore.
    known: OnceLock<Arc<KnownMarks>>,
    has_changed: watch::Sender<bool>,
}

/// The marks that a process expects in its database.
struct KnownMarks {
    dir: PathBuf,
    /// The latest restore at the start of the process.
    restore: DatabaseMark,
    latest: Mutex<DatabaseMark>,
    /// The mark in `dir`. The lock is held while the file is written.
    saved: Mutex<DatabaseMark>,
}

impl KnownMarks {
    fn latest(&self) -> DatabaseMark {
        *self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers a committed mark, and writes it to the folder unless the folder has it.
    async fn remember(self: Arc<Self>, mark: DatabaseMark) -> Result<(), StoreError> {
        {
            let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
            *latest = mark.max(*latest);
        }
        blocking(move || {
            let mut saved = self.saved.lock().unwrap_or_else(PoisonError::into_inner);
            let latest = self.latest();
            if latest > *saved {
                latest.save(&self.dir)?;
                *saved = latest;
            }
            Ok(())
        })
        .await
    }
}

impl TimelineGuard {
    pub(in crate::store) fn new(is_synchronous: bool) -> Self {
        let (first, known) = (OnceLock::new(), OnceLock::new());
        Self { is_synchronous, first, known, has_changed: watch::Sender::new(false) }
    }

    /// Starts to require `history` of every connection. `saved` is the mark in the folder `dir`.
    pub(super) async fn require(
        &self,
        history: &MarkHistory,
        dir: &Path,
        saved: DatabaseMark,
    ) -> Result<(), StoreError> {
        let known = self.known.get_or_init(|| {
            let (latest, saved) = (Mutex::new(history.latest), Mutex::new(saved));
            Arc::new(KnownMarks { dir: dir.to_owned(), restore: history.restore, latest, saved })
        });
        Arc::clone(known).remember(history.latest).await
    }

    /// Rejects a new connection to another history, so that no request or job uses rows that may be outdated.
    pub(in crate::store) async fn check(&self, db: &mut PgConnection) -> Result<(), sqlx::Error> {
        // The marks come first, because their loss must be recorded before the process stops.
        if self.known.get().is_some() {
            self.check_marks(db).await?;
        }
        if self.is_synchronous {
            return Ok(());
        }
        let Some(actual) = fetch_timeline(db).await? else { return Ok(()) };
        let first = self.first.get_or_init(|| actual.clone());
        if *first == actual {
            return Ok(());
        }
        Err(self.stop(&format!("the timeline of PostgreSQL changed from {first} to {actual}")))
    }

    /// Returns the marks of the database, or an error if they contradict the marks that this process knows.
    async fn check_marks(&self, db: &mut PgConnection) -> Result<MarkHistory, sqlx::Error> {
        let Some(known) = self.known.get() else {
            return MarkHistory::compare(db, DatabaseMark::default()).await;
        };
        let history = MarkHistory::compare(db, known.latest()).await?;
        if history.has_lost_commit() {
            return Err(self.stop("the database lacks a commit that an aggregator has seen"));
        }
        // This process would keep the earlier secret of sessions, and run the suspended jobs.
        if history.restore != known.restore {
            return Err(self.stop("the database was restored since this process started"));
        }
        Ok(history)
    }

    fn stop(&self, why: &str) -> sqlx::Error {
        if !self.has_changed.send_replace(true) {
            tracing::warn!("{why}");
        }
        sqlx::Error::Configuration(why.into())
    }

    /// Commits the transaction that has applied `batch`, with a mark if the batch needs one.
    pub(in crate::store) async fn commit(
        &self,
        mut tx: PgTransaction<'static>,
        batch: &Batch,
    ) -> Result<(), StoreError> {
        if !batch.needs_mark() {
            return Ok(tx.commit().await?);
        }
        lock_marks(&mut tx).await?;
        let history = self.check_marks(&mut tx).await?;
        let mark = history.add_mark(&mut tx).await?;
        tx.commit().await?;
        self.remember(mark).await;
        Ok(())
    }

    /// Remembers a committed mark. A full disk must not fail a revocation, so the next poll tries again.
    async fn remember(&self, mark: DatabaseMark) {
        let Some(known) = self.known.get() else { return };
        if let Err(error) = Arc::clone(known).remember(mark).await {
            tracing::warn!(
                %error,
                "a restore of the database may go undetected after a restart; check the disk of --store"
            );
        }
    }

    /// Follows the marks of other processes until a connection is rejected.
    pub(super) async fn wait_for_change(&self, rows: &PgPool) {
        let mut has_changed = self.has_changed.subscribe();
        // This cannot fail, because `self` owns the sender.
        let changed = async { drop(has_changed.wait_for(|has_changed| *has_changed).await) };
        tokio::select! {
            () = changed => {}
            () = self.follow_marks(rows) => {}
        }
    }

    async fn follow_marks(&self, rows: &PgPool) {
        loop {
            tokio::time::sleep(POLL).await;
            let read = async {
                let mut db = rows.acquire().await?;
                self.check_marks(&mut db).await
            };
            match within(read).await {
                Ok(history) => self.remember(history.latest).await,
                Err(error) => tracing::debug!(%error, "the commit marks cannot be read"),
            }
        }
    }
}

/// Warns if the server has no synchronous standby, although the operator declared synchronous replication.
pub(in crate::store) async fn check_standbys(db: &mut PgConnection) -> Result<(), sqlx::Error> {
    let names =
        sqlx::query_scalar::<_, String>("SELECT current_setting('synchronous_standby_names')");
    if names.fetch_one(db).await?.is_empty() {
        tracing::warn!(
            "the database address has {SYNCHRONOUS_KEY}=true, but PostgreSQL's synchronous_standby_names is empty; set it, or \
             remove {SYNCHRONOUS_KEY} unless the storage is replicated synchronously"
        );
    }
    Ok(())
}

/// Returns the current timeline, or `None` if the server does not reveal it.
pub(in crate::store) async fn fetch_timeline(
    db: &mut PgConnection,
) -> Result<Option<String>, sqlx::Error> {
    // `pg_control_checkpoint()` would report the old timeline until the first checkpoint after a promotion.
    let timeline =
        sqlx::query_scalar::<_, String>("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)");
    // These classes of SQLSTATE cover a missing privilege or function, and servers without a regular write-ahead log.
    let is_hidden = |code: &str| matches!(code.get(..2), Some("42" | "0A" | "55" | "XX"));
    match timeline.fetch_one(db).await {
        Ok(timeline) => Ok(Some(timeline)),
        Err(sqlx::Error::Database(error)) if error.code().is_some_and(|code| is_hidden(&code)) => {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Removes [`SYNCHRONOUS_KEY`] from a database address, because the driver does not know that parameter.
pub(in crate::store) fn split_replication_setting(url: &str) -> (String, Result<bool, String>) {
    let Some((base, query)) = url.split_once('?') else { return (url.to_owned(), Ok(false)) };
    let (mut is_synchronous, mut others) = (Ok(false), Vec::new());
    for pair in query.split('&') {
        match pair.split_once('=') {
            Some((SYNCHRONOUS_KEY, value)) => {
                is_synchronous = value.parse::<bool>().map_err(|_| {
                    format!("{SYNCHRONOUS_KEY} is {value:?}, but must be true or false")
                });
            }
            _ => others.push(pair),
        }
    }
    (format!("{base}?{}", others.join("&")), is_synchronous)
}
