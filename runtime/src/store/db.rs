//! The database of a store: SQLite in its folder, or PostgreSQL for stores that several processes share. Both
//! read the same queries.

use sqlx::SqliteConnection;
#[cfg(feature = "shared")]
use sqlx::{PgConnection, Postgres, pool::PoolConnection};
use tokio::sync::{MappedMutexGuard, MutexGuard};

use super::{Store, StoreError};

/// Facts that one transaction of PostgreSQL can number.
pub(super) const FACTS: i64 = 4096;

/// Where a store has its rows.
pub(super) enum Db {
    /// One connection: writers queue here instead of failing on SQLite's lock, and a commit of one synchronous
    /// write is shorter than a round trip on any network. `None` once the store is closed.
    Embedded(tokio::sync::Mutex<Option<SqliteConnection>>),
    #[cfg(feature = "shared")]
    Shared(super::shared::SharedDatabase),
    #[cfg(feature = "shared")]
    Fenced(Box<super::fenced::FencedDatabase>),
}

/// A connection, for as long as it is this caller's turn.
pub(super) enum HeldConnection<'a> {
    Sqlite(MappedMutexGuard<'a, SqliteConnection>),
    #[cfg(feature = "shared")]
    Postgres(PoolConnection<Postgres>),
    #[cfg(feature = "shared")]
    Fenced(MappedMutexGuard<'a, super::fenced::FencedSession>),
}

/// A connection to either database.
pub(super) enum Conn<'a> {
    Sqlite(&'a mut SqliteConnection),
    #[cfg(feature = "shared")]
    Postgres(&'a mut PgConnection),
}

impl HeldConnection<'_> {
    pub(super) fn conn(&mut self) -> Conn<'_> {
        match self {
            Self::Sqlite(held) => Conn::Sqlite(held),
            #[cfg(feature = "shared")]
            Self::Postgres(held) => Conn::Postgres(held),
            #[cfg(feature = "shared")]
            Self::Fenced(held) => Conn::Postgres(&mut held.db),
        }
    }
}

impl Conn<'_> {
    /// The same connection for one more query.
    pub(super) fn again(&mut self) -> Conn<'_> {
        match self {
            Self::Sqlite(db) => Conn::Sqlite(db),
            #[cfg(feature = "shared")]
            Self::Postgres(db) => Conn::Postgres(db),
        }
    }
}

/// One query for both databases: `on!(connection, |db| query.fetch_one(db).await?)`.
macro_rules! on {
    ($connection:expr, |$db:ident| $query:expr) => {
        match $connection {
            $crate::store::db::Conn::Sqlite($db) => {
                let asked = async { Ok::<_, $crate::store::StoreError>($query) };
                $crate::ports::database(asked).await?
            }
            #[cfg(feature = "shared")]
            $crate::store::db::Conn::Postgres($db) => {
                let asked = async { Ok::<_, $crate::store::StoreError>($query) };
                $crate::store::shared::within(asked).await?
            }
        }
    };
}
pub(super) use on;

impl Store {
    /// The database, once it is this caller's turn.
    pub(super) async fn db(&self) -> Result<HeldConnection<'_>, StoreError> {
        match &self.inner.db {
            Db::Embedded(db) => {
                let db = MutexGuard::try_map(db.lock().await, Option::as_mut);
                db.map(HeldConnection::Sqlite).map_err(|_| sqlx::Error::PoolClosed.into())
            }
            #[cfg(feature = "shared")]
            Db::Shared(shared) => Ok(HeldConnection::Postgres(shared.acquire().await?)),
            #[cfg(feature = "shared")]
            Db::Fenced(db) => Ok(HeldConnection::Fenced(self.session(db).await?)),
        }
    }

    /// Returns why the database of a shared store takes no new connection, if it takes none.
    #[doc(hidden)]
    pub async fn find_database_outage(&self) -> Option<String> {
        match &self.inner.db {
            #[cfg(feature = "shared")]
            Db::Shared(shared) => shared.find_outage().await,
            _ => None,
        }
    }

    /// Whether other processes work on this store too.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        !self.is_embedded() && !self.is_fenced()
    }

    pub(super) fn is_embedded(&self) -> bool {
        matches!(self.inner.db, Db::Embedded(_))
    }

    /// Whether the rows are in PostgreSQL, where a standby can take them over. Even an empty commit then proves that none has.
    #[doc(hidden)]
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        match self.inner.db {
            #[cfg(feature = "shared")]
            Db::Fenced(_) => true,
            _ => false,
        }
    }
}

/// What lies behind all keys with a prefix, and before all others behind them: the index finds the keys between
/// them, however many others there are.
pub(super) fn end_of(prefix: &str) -> String {
    format!("{prefix}{}", char::MAX)
}
