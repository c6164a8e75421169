//! Detects a promotion or a point-in-time recovery of PostgreSQL, each of which starts a new
//! [timeline](https://www.postgresql.org/docs/current/continuous-archiving.html#BACKUP-TIMELINES) that may lack recent commits.

use std::sync::OnceLock;

use sqlx::PgConnection;
use tokio::sync::watch;

/// The parameter of a database address with which the operator declares that a failover loses no commit.
const SYNCHRONOUS_KEY: &str = "synchronous_replication";

/// A guard that keeps a process on the timeline on which it started.
pub(super) struct TimelineGuard {
    /// Whether the operator declared that a failover loses no commit.
    pub(super) is_synchronous: bool,
    first: OnceLock<String>,
    has_changed: watch::Sender<bool>,
}

impl TimelineGuard {
    pub(super) fn new(is_synchronous: bool) -> Self {
        Self { is_synchronous, first: OnceLock::new(), has_changed: watch::Sender::new(false) }
    }

    /// Rejects a new connection on another timeline, so that no request or job uses rows that may be outdated.
    pub(super) async fn check(&self, db: &mut PgConnection) -> Result<(), sqlx::Error> {
        if self.is_synchronous {
            return Ok(());
        }
        let Some(actual) = fetch_timeline(db).await? else { return Ok(()) };
        let first = self.first.get_or_init(|| actual.clone());
        if *first == actual {
            return Ok(());
        }
        self.has_changed.send_replace(true);
        let why = format!("the timeline of PostgreSQL changed from {first} to {actual}");
        Err(sqlx::Error::Configuration(why.into()))
    }

    /// Waits until a connection was rejected.
    pub(super) async fn wait_for_change(&self) {
        let mut has_changed = self.has_changed.subscribe();
        // This cannot fail, because `self` owns the sender.
        drop(has_changed.wait_for(|has_changed| *has_changed).await);
    }
}

/// Returns the current timeline, or `None` if the server does not reveal it.
pub(super) async fn fetch_timeline(db: &mut PgConnection) -> Result<Option<String>, sqlx::Error> {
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
pub(super) fn split_replication_setting(url: &str) -> (String, Result<bool, String>) {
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
