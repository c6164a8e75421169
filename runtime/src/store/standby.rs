//! Takes over an authority's [fenced store](super::fenced), by a session-level
//! [advisory lock](https://www.postgresql.org/docs/current/explicit-locking.html#ADVISORY-LOCKS) of PostgreSQL.
//!
//! The lock is free as soon as its holder's connection ends. If the holder stops writing instead, a standby ends its session. That
//! timeout only decides when a takeover happens, so a wrong guess costs time but no safety.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use quorate_protocols::checks::LaterCheck;
use rand_core::Rng as _;
use sqlx::migrate::{Migration, MigrationType, Migrator};
use sqlx::{Connection as _, PgConnection, SqlSafeStr as _};

use super::acknowledged::CommitListener;
pub use super::copying::{copy_authority, finish_authority_copy};
use super::db::Db;
use super::detectors::timeline::{check_standbys, fetch_timeline};
use super::fenced::FencedSession;
use super::rollback_guard::{KIND, OLDER};
use super::shared::{DatabaseAddress, KEEP_ALIVE, check_sessions, explain_migration, within};
use super::term_mark::{LatestTerm, TermMark};
use super::{BLOBS, Blobs, Store, StoreError, StoreOptions, blocking, prepare};
use crate::clock::os_rng;

/// First key of the advisory lock of the active process.
const TERM_LOCK: i32 = 0x7465_726d;
/// First key of the advisory lock that standbys share, so that the active process can count them.
const STANDBY_LOCK: i32 = 0x7374_6279;
/// How often a standby looks at the database.
const POLL: Duration = Duration::from_millis(250);
/// The number of polls without a write after which a standby ends the active session. A standby that was paused itself counts none.
const SILENT_POLLS: u32 = 20;
/// The number of polls for which a command waits, because the session of a process that has just stopped takes a moment to end.
const COMMAND_POLLS: u32 = 8;

/// The version differs from the aggregators', so that neither role opens the database of the other.
fn migrations() -> Migrator {
    let sql = concat!(
        include_str!("../../migrations-postgres/0001_store.sql"),
        include_str!("../../migrations-postgres/authority_terms.sql")
    );
    let store =
        Migration::new(1001, "authority".into(), MigrationType::Simple, sql.into_sql_str(), false);
    Migrator::with_migrations(vec![store, super::bar_earlier_programs(1002)])
}

/// A connection to an authority's database that can read but not yet write.
pub struct Standby {
    store: Store,
    /// The mark in the folder.
    known: Option<TermMark>,
    /// The last commit that was read, and the beats of its term then.
    seen: Option<(TermMark, i64)>,
    timeline: Option<String>,
    /// Whether the operator declared that a failover loses no commit.
    is_synchronous: bool,
    /// Whether a database that has lost commits may be opened, for a recovery.
    accepts_older: bool,
    /// Whether the database is a copy on which no authority has started.
    is_copy: bool,
}

impl Standby {
    /// Connects to the database at `url`. The folder `dir` holds what belongs to this process alone.
    ///
    /// # Errors
    /// [`StoreError::NoDatabase`]; [`StoreError::NotMoved`] if the folder has an embedded store; as [`Store::open`].
    pub async fn connect(dir: &Path, how: &StoreOptions, url: &str) -> Result<Self, StoreError> {
        let path = dir.to_owned();
        let folder = blocking(move || prepare(&path, false)).await?;
        let mut standby = Box::pin(Self::connect_in(folder, how, url)).await?;
        standby.is_copy = standby.store.check_location().await?.is_some_and(|new| new.is_restored);
        Ok(standby)
    }

    pub(super) async fn connect_in(
        (dir, lock): (PathBuf, File),
        how: &StoreOptions,
        url: &str,
    ) -> Result<Self, StoreError> {
        let DatabaseAddress { options, place, is_synchronous, .. } = DatabaseAddress::parse(url)?;
        check_sessions(&options, &place, 2).await?;
        let mut db = within(PgConnection::connect_with(&options)).await?;
        let settings = "SET synchronous_commit = on; SET default_transaction_isolation = 'read committed'; \
             SET client_min_messages = warning";
        for sql in [KEEP_ALIVE, settings] {
            within(sqlx::raw_sql(sql).execute(&mut db)).await?;
        }
        // `run` is not `Send` for a plain connection.
        within(migrations().run_direct(None, &mut db, false))
            .await
            .map_err(|error| explain_migration(error, &place))?;
        if is_synchronous {
            within(check_standbys(&mut db)).await?;
        }
        let timeline = within(fetch_timeline(&mut db)).await?;
        if timeline.is_none() && !is_synchronous {
            let why = "it hides its timeline, so a failover that loses commits would go undetected; grant EXECUTE on \
                 pg_current_wal_lsn() and pg_walfile_name(), or replicate synchronously and add synchronous_replication=true";
            return Err(StoreError::NoDatabase(place, why.to_owned()));
        }
        let (blobs, known) = (Blobs::open(dir.join(BLOBS)).await?, TermMark::load(&dir).await?);
        let db = Db::Fenced(Box::new(
            Some(FencedSession { db, listener: CommitListener::new(), term: None }).into(),
        ));
        let store = Store::of(db, blobs, dir, how.key.clone(), lock);
        store.inner.has_log.store(true, Ordering::Relaxed);
        Ok(Self {
            store,
            known,
            seen: None,
            timeline,
            is_synchronous,
            accepts_older: how.older,
            is_copy: false,
        })
    }

    /// Returns the store, for reading.
    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Waits until the active process is gone or silent, and returns the store for writing.
    ///
    /// # Errors
    /// [`StoreError::RolledBack`], [`StoreError::OtherDatabase`], [`StoreError::HalfCopied`], [`StoreError::Sealed`]; failures
    /// of the database, after which the caller may connect again.
    pub async fn take_over(mut self) -> Result<Store, StoreError> {
        let (mut seen, mut silent_polls) = (None, 0);
        let beat = self.store.dir().join(super::internal::STANDBY_FILE);
        while let Some(activity) = self.try_begin_term().await? {
            if seen.is_none() {
                self.announce("SELECT pg_advisory_lock_shared($1, 0)").await?;
                tracing::info!("standing by, because another process is active on this database");
            }
            silent_polls =
                if seen.replace(activity) == Some(activity) { silent_polls + 1 } else { 0 };
            if silent_polls == SILENT_POLLS {
                tracing::warn!(
                    "the active process is silent, so this one ends its database session"
                );
                self.end_session(activity.session).await?;
                silent_polls = 0;
            }
            // Only `quorate doctor` reads this file.
            _ = File::create(&beat).and_then(|file| file.set_modified(SystemTime::now()));
            tokio::time::sleep(POLL).await;
        }
        _ = std::fs::remove_file(beat);
        if seen.is_some() {
            self.announce("SELECT pg_advisory_unlock_shared($1, 0)").await?;
        }
        self.finish().await
    }

    /// Takes or releases the lock of the standbys.
    async fn announce(&self, sql: &'static str) -> Result<(), StoreError> {
        let Db::Fenced(db) = &self.store.inner.db else { return Err(StoreError::Deposed) };
        let query = sqlx::query(sql).bind(STANDBY_LOCK);
        within(query.execute(&mut self.store.session(db).await?.db)).await.map(drop)
    }

    /// Returns the store for a command, which must not displace a running authority.
    ///
    /// # Errors
    /// [`StoreError::Active`]; as [`Standby::take_over`].
    pub async fn take_stopped(mut self) -> Result<Store, StoreError> {
        self.begin_stopped().await?;
        self.finish().await
    }

    pub(super) async fn begin_stopped(&mut self) -> Result<(), StoreError> {
        for _ in 0..COMMAND_POLLS {
            if self.try_begin_term().await?.is_none() {
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
        Err(StoreError::Active)
    }

    async fn finish(self) -> Result<Store, StoreError> {
        if self.store.is_half_copied().await? {
            return Err(StoreError::HalfCopied);
        }
        self.store.seal_all().await?;
        Ok(self.store)
    }

    /// Begins a term if the lock is free. Otherwise returns the activity of its holder.
    async fn try_begin_term(&mut self) -> Result<Option<HolderActivity>, StoreError> {
        let store = self.store.clone();
        let Db::Fenced(db) = &store.inner.db else { return Err(StoreError::Deposed) };
        let activity = within(self.poll(&mut *store.session(db).await?)).await?;
        // This follows the new term, because a process that finds a loss closes only the terms that it sees.
        if !self.accepts_older && store.was_rolled_back().await? {
            return Err(self.reject_older("its database has lost commits of the authority"));
        }
        if activity.is_none() {
            store.start_beating();
        }
        Ok(activity)
    }

    async fn poll(
        &mut self,
        session: &mut FencedSession,
    ) -> Result<Option<HolderActivity>, StoreError> {
        let db = &mut session.db;
        let lock = sqlx::query_scalar("SELECT pg_try_advisory_lock($1, 0)").bind(TERM_LOCK);
        let has_lock: bool = lock.fetch_one(&mut *db).await?;
        let latest = self.check_history(db).await?;
        if !has_lock {
            let beats = latest.map(|latest| latest.beats);
            return Ok(Some(HolderActivity {
                session: list_holders(db, TERM_LOCK).await?.pop(),
                beats,
            }));
        }
        let id = os_rng().next_u64().cast_signed();
        let (first_id, recovered_ms) =
            latest.map_or((id, 0), |latest| (latest.mark.first_id, latest.mark.recovered_ms));
        let mut tx = db.begin().await?;
        close_terms(&mut tx).await?;
        let begin = sqlx::query(
            "INSERT INTO terms (number, id, recovered_ms, timeline)
             SELECT COALESCE(max(number), 0) + 1, $1, $2, $3 FROM terms",
        );
        begin.bind(id).bind(recovered_ms).bind(&self.timeline).execute(&mut *tx).await?;
        session.listener.commit(tx).await?;
        let term = TermMark { first_id, id, recovered_ms, commits: 0, is_own: true };
        term.save(self.store.dir()).await?;
        session.term = Some(term);
        Ok(None)
    }

    /// Compares the database with the mark in the folder, and then advances the mark.
    async fn check_history(
        &mut self,
        db: &mut PgConnection,
    ) -> Result<Option<LatestTerm>, StoreError> {
        let latest = LatestTerm::read(db, self.known).await?;
        let first_id = latest.as_ref().map(|latest| latest.mark.first_id);
        if self.known.is_some_and(|known| Some(known.first_id) != first_id) {
            return Err(StoreError::OtherDatabase(self.store.dir().to_owned()));
        }
        let Some(latest) = latest else { return Ok(None) };
        let timelines = latest.timeline.as_ref().zip(self.timeline.as_ref());
        let may_have_lost = !self.is_synchronous && timelines.is_some_and(|(old, new)| old != new);
        // Only one folder may vouch for a copy, or the copy could start twice.
        let is_writer = self.known == Some(TermMark { is_own: true, ..latest.mark });
        let is_unchecked_copy = self.is_copy && !is_writer;
        if latest.has_lost_commit || ((may_have_lost || is_unchecked_copy) && self.accepts_older) {
            // The other processes may not know of the loss, and one of them may be active.
            let record =
                sqlx::query("INSERT INTO records VALUES ($1, $2, '') ON CONFLICT DO NOTHING");
            record.bind(KIND).bind(OLDER).execute(&mut *db).await?;
            close_terms(db).await?;
            if !self.accepts_older {
                return Err(
                    self.reject_older("its database lacks a commit that this process has seen")
                );
            }
        } else if is_unchecked_copy {
            return Err(self.reject_older(
                "its database is a copy, which may lack commits; after a move, first start the process that was last active, \
                 with its --store folder",
            ));
        } else if may_have_lost {
            return Err(self.reject_older(
                "PostgreSQL was promoted or restored, and may have lost commits; if it replicates synchronously, add \
                 synchronous_replication=true to --database",
            ));
        }
        // Ending a session reveals a commit that no replica has. The active process begins a transaction only after the
        // one before it was acknowledged, so only a commit with a later beat can have been acted on for certain.
        let before = self.seen.replace((latest.mark, latest.beats));
        let proved = before.filter(|(mark, beats)| {
            mark.id == latest.mark.id && LaterCheck::AcknowledgedCommit.holds(*beats < latest.beats)
        });
        if let Some((mark, _)) = proved.filter(|(mark, _)| !is_writer && self.known != Some(*mark))
        {
            mark.save(self.store.dir()).await?;
            self.known = Some(mark);
        }
        Ok(Some(latest))
    }

    fn reject_older(&self, why: &str) -> StoreError {
        StoreError::RolledBack(self.store.dir().to_owned(), why.to_owned())
    }

    async fn end_session(&self, holder: Option<i32>) -> Result<(), StoreError> {
        let Db::Fenced(db) = &self.store.inner.db else { return Err(StoreError::Deposed) };
        let end = sqlx::query("SELECT pg_terminate_backend($1)").bind(holder);
        within(end.execute(&mut self.store.session(db).await?.db)).await.map(drop)
    }
}

/// What changes for as long as the holder of the lock is alive.
#[derive(Clone, Copy, PartialEq, Eq)]
struct HolderActivity {
    session: Option<i32>,
    beats: Option<i64>,
}

/// Returns how many processes stand by for the authority of `store`, or `None` if it has no database.
///
/// # Errors
/// Failures of the database.
pub async fn count_standbys(store: &Store) -> Result<Option<usize>, StoreError> {
    let Db::Fenced(db) = &store.inner.db else { return Ok(None) };
    let mut session = store.session(db).await?;
    let holders = within(list_holders(&mut session.db, STANDBY_LOCK)).await?;
    // A frozen process keeps its lock, but stops polling.
    let silent = sqlx::query_scalar(
        "SELECT pid FROM pg_stat_activity WHERE state_change < now() - interval '5 seconds'",
    );
    let silent: Vec<i32> = within(silent.fetch_all(&mut session.db)).await?;
    Ok(Some(holders.iter().filter(|pid| !silent.contains(pid)).count()))
}

/// Returns the ids of the server processes that hold a lock.
async fn list_holders(db: &mut PgConnection, lock: i32) -> Result<Vec<i32>, sqlx::Error> {
    let holder = sqlx::query_scalar(
        "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2 AND classid::bigint = $1 AND granted
           AND database = (SELECT oid FROM pg_database WHERE datname = current_database())",
    );
    holder.bind(lock).fetch_all(db).await
}

async fn close_terms(db: &mut PgConnection) -> Result<(), sqlx::Error> {
    sqlx::query("UPDATE terms SET is_open = FALSE WHERE is_open").execute(db).await.map(drop)
}
