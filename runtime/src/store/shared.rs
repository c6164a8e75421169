//! Stores that several processes share: their rows lie in PostgreSQL, their vectors in an S3 bucket.
//!
//! What the processes say to each other goes through the database alone. Versions keep a machine whole whoever
//! writes it; [turns](Store::turn) spare them from working in vain, and [leases](Store::leases) say who runs a
//! job. A lease lasts 5 s, and each process reads the versions of watched jobs every 50 ms. Audit events are numbered by their
//! transaction, and a reader sees one only when no earlier one can still appear.

use std::collections::HashMap;
use std::error::Error;
use std::str::FromStr as _;
use std::sync::Arc;
use std::time::Duration;

use object_store::ObjectStore;
use object_store::aws::AmazonS3Builder;
use object_store::client::HttpError;
use object_store::path::Path as ObjectPath;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, RetryConfig};
use quorate_crypto::merkle::hash_parts;
use rand_core::Rng as _;
use sqlx::migrate::{MigrateError, Migration, MigrationType, Migrator};
use sqlx::pool::PoolConnection;
use sqlx::postgres::{PgConnectOptions, PgPool, PgPoolOptions};
use sqlx::{Connection as _, PgConnection, PgTransaction, Postgres, Row as _, SqlSafeStr as _};

use super::address_checks::{
    check_database_address, find_endpoint, find_settings_fault, split_bucket_address,
};
use super::blobs::BucketClients;
use super::database_tls::{apply_tls_settings, forget_certificates, keep_driver_parameters};
use super::db::{Conn, Db, FACTS};
use super::detectors::timeline::{TimelineGuard, split_replication_setting};
use super::s3_client::NoRedirectConnector;
use super::{Batch, Store, StoreError};
use crate::clock::os_rng;

/// Longest time for what the database does at once: a connection may be dead without a word.
const LONGEST: Duration = Duration::from_secs(20);
/// Longest wait for a connection.
const CONNECTS: Duration = Duration::from_secs(5);
/// Longest time for a sign of life.
const PING: Duration = Duration::from_secs(3);
/// Connections for queries and commits, and those that hold turns: PostgreSQL has 100 by default, for all processes.
const CONNECTIONS: u32 = 20;
/// The same behind PgBouncer, whose default pool of 20 must serve three aggregators.
const POOLED_CONNECTIONS: u32 = 6;
/// First key of the advisory lock that every connection holds. The second key identifies the process.
const PRESENCE_LOCK: i32 = 0x7175_6f72;
/// The parameter of a database address that replaces [`CONNECTIONS`], and its minimum.
const CONNECTIONS_KEY: &str = "max_connections";
const MIN_CONNECTIONS: u32 = 5;
/// Time after which a new connection that has not run its first statement is probably queued in a pooler.
const QUEUED: Duration = Duration::from_secs(2);
/// How often a commit is tried that another one was in the way of.
const TRIES: u32 = 5;
/// Frees the locks of a process that died, whatever became of its machine.
pub(super) const KEEP_ALIVE: &str = "SET tcp_keepalives_idle = 3; SET tcp_keepalives_interval = 1; \
     SET tcp_keepalives_count = 3; SET idle_in_transaction_session_timeout = '60s'";
/// Makes a session wait for the disk at each commit. Every value but `off` does that already, and is set again so that a
/// reload of the server's settings cannot lower it.
const COMMIT_SYNCHRONOUSLY: &str = "SELECT set_config('synchronous_commit', \
     COALESCE(NULLIF(current_setting('synchronous_commit'), 'off'), 'on'), false)";

/// Where a shared store lies.
#[derive(Clone)]
pub struct Places {
    /// `postgres://USER@HOST/DATABASE`.
    pub database: String,
    /// `s3://BUCKET/PREFIX`.
    pub vectors: String,
    /// Settings of the bucket that stand in no variable of the environment, by the names of those.
    pub settings: Vec<(String, String)>,
}

/// The database of a shared store.
pub(super) struct SharedDatabase {
    pub(super) rows: PgPool,
    /// Who holds a turn needs `rows` as well: with one pool, all who wait could be in each other's way.
    turns: PgPool,
    /// The second key of this process's [`PRESENCE_LOCK`].
    process: i32,
    pub(super) timeline: Arc<TimelineGuard>,
    /// Held while a caller asks why the pool has failed, so that an overload opens only one further connection.
    inquiry: tokio::sync::Mutex<()>,
}

fn migrations() -> Migrator {
    let store = include_str!("../../migrations-postgres/0001_store.sql").into_sql_str();
    let store = Migration::new(1, "store".into(), MigrationType::Simple, store, false);
    Migrator::with_migrations(vec![store, super::bar_earlier_programs(2)])
}

/// The parts of `--database`.
pub(super) struct DatabaseAddress {
    pub(super) options: PgConnectOptions,
    /// Host and port, for messages.
    pub(super) place: String,
    limit: Option<u32>,
    pub(super) is_synchronous: bool,
}

impl DatabaseAddress {
    pub(super) fn parse(url: &str) -> Result<Self, StoreError> {
        check_database_address(url)?;
        check_single_host(url)?;
        let (url, limit) = split_connection_limit(url);
        let (url, is_synchronous) = split_replication_setting(&url);
        // Floats are stored nowhere, and PgBouncer refuses whoever says how they are to be written.
        let options = PgConnectOptions::from_str(&keep_driver_parameters(&url))?
            .application_name("quorate")
            .extra_float_digits(None::<i8>);
        let place = format!("{}:{}", options.get_host(), options.get_port());
        let limit = limit.map_err(|why| StoreError::NoDatabase(place.clone(), why))?;
        let is_synchronous =
            is_synchronous.map_err(|why| StoreError::NoDatabase(place.clone(), why))?;
        let options = apply_tls_settings(options, &url)
            .map_err(|why| StoreError::NoDatabase(place.clone(), why))?;
        Ok(Self { options, place, limit, is_synchronous })
    }
}

/// Names the likely cause of an unknown migration.
pub(super) fn explain_migration(error: StoreError, place: &str) -> StoreError {
    let StoreError::Migration(MigrateError::VersionMissing(_)) = error else { return error };
    let why = "it belongs to another role or to a newer version, and each authority needs a database of its own";
    StoreError::NoDatabase(place.to_owned(), why.to_owned())
}

impl SharedDatabase {
    pub(super) async fn open(url: &str) -> Result<Self, StoreError> {
        let DatabaseAddress { options, place, limit, is_synchronous } =
            DatabaseAddress::parse(url)?;
        let is_pooled = detect_pgbouncer(&options).await;
        let limit = limit.unwrap_or(if is_pooled { POOLED_CONNECTIONS } else { CONNECTIONS });
        check_sessions(&options, &place, limit).await?;
        let process = (os_rng().next_u32() >> 1).cast_signed();
        let timeline = Arc::new(TimelineGuard::new(is_synchronous));
        let pool = |connections| {
            let timeline = Arc::clone(&timeline);
            PgPoolOptions::new()
                .max_connections(connections)
                // A pooler would give a closed connection's place to another process.
                .min_connections(if is_pooled { connections } else { 0 })
                .acquire_timeout(CONNECTS)
                // One that has died without a word would keep its place for as long as the system waits.
                .after_release(|db, _| {
                    Box::pin(async move {
                        let answered = tokio::time::timeout(PING, db.ping()).await;
                        answered.map_err(|_| sqlx::Error::PoolTimedOut)?.map(|()| true)
                    })
                })
                .after_connect(move |db, _| {
                    let timeline = Arc::clone(&timeline);
                    Box::pin(async move {
                        warn_if_queued(limit, sqlx::raw_sql(KEEP_ALIVE).execute(&mut *db)).await?;
                        sqlx::raw_sql("SET statement_timeout = '60s'").execute(&mut *db).await?;
                        sqlx::raw_sql(COMMIT_SYNCHRONOUSLY).execute(&mut *db).await?;
                        let present = sqlx::query("SELECT pg_advisory_lock_shared($1, $2)");
                        present.bind(PRESENCE_LOCK).bind(process).execute(&mut *db).await?;
                        // The server may be another one than before, restored from a backup.
                        let settled = settle_facts(&mut *db).await;
                        let is_new = |error: &sqlx::Error| {
                            let code = error.as_database_error().and_then(|error| error.code());
                            code.as_deref() == Some("42P01")
                        };
                        settled
                            .or_else(|error| if is_new(&error) { Ok(()) } else { Err(error) })?;
                        // A standby hides its timeline, so this check must follow the write that a standby rejects.
                        timeline.check(&mut *db).await
                    })
                })
        };
        let turns = limit / 5 * 2;
        let rows = pool(limit - turns).connect_lazy_with(options.clone());
        let turns = pool(turns).connect_lazy_with(options);
        let shared = Self { rows, turns, process, timeline, inquiry: tokio::sync::Mutex::new(()) };
        if is_pooled {
            shared.open_all_connections().await.map_err(|error| match error {
                sqlx::Error::PoolTimedOut => StoreError::PoolerFull(place.clone(), limit),
                error => error.into(),
            })?;
        }
        let migrated = migrations().run(&shared.rows).await;
        migrated.map_err(|error| explain_migration(error.into(), &place))?;
        Ok(shared)
    }

    /// Returns a connection. After a failure, later connections read the certificate files again.
    pub(super) async fn acquire(&self) -> Result<PoolConnection<Postgres>, sqlx::Error> {
        let error = match self.rows.acquire().await {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };
        let options = forget_certificates(&self.rows.connect_options());
        self.turns.set_connect_options(options.clone());
        self.rows.set_connect_options(options);
        // A pool that is refused says only that it has waited in vain.
        if matches!(error, sqlx::Error::PoolTimedOut)
            && let Ok(_inquiry) = self.inquiry.try_lock()
            && let Some(cause) = self.find_outage().await
        {
            tracing::error!(cause, "the database cannot be reached");
        }
        Err(error)
    }

    /// Returns why a new connection or its first write fails, if it does.
    pub(super) async fn find_outage(&self) -> Option<String> {
        let options = self.rows.connect_options();
        let connect_and_write = async {
            let mut connection = PgConnection::connect_with(&options).await?;
            settle_facts(&mut connection).await.map(|()| connection)
        };
        match tokio::time::timeout(PING, connect_and_write).await {
            Ok(Ok(connection)) => {
                drop(tokio::time::timeout(PING, connection.close()).await);
                None
            }
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some(format!("it does not answer within {} s", PING.as_secs())),
        }
    }

    /// Fills both pools, so that a pooler without room fails the start instead of stalling jobs later.
    async fn open_all_connections(&self) -> Result<(), sqlx::Error> {
        let mut held = Vec::new();
        for pool in [&self.rows, &self.turns] {
            for _ in 0..pool.options().get_max_connections() {
                held.push(pool.acquire().await?);
            }
        }
        drop(held);
        Ok(())
    }

    /// Fails if another process is connected to this store.
    pub(super) async fn check_alone(&self) -> Result<(), StoreError> {
        // The sessions of a process that has just stopped take a moment to end.
        for _ in 0..TRIES {
            let others = sqlx::query_scalar(
                "SELECT count(*) FROM pg_locks
                 WHERE locktype = 'advisory' AND objsubid = 2 AND classid::bigint = $1 AND objid::bigint <> $2
                   AND database = (SELECT oid FROM pg_database WHERE datname = current_database())",
            );
            let others = others.bind(PRESENCE_LOCK).bind(self.process);
            let others: i64 = within(others.fetch_one(&self.rows)).await?;
            if others == 0 {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        Err(StoreError::StillShared)
    }

    /// Sees to it that later facts have larger numbers than all that are there. Those of another server or store
    /// have others than this one's transactions would give.
    pub(super) async fn settle_facts(&self) -> Result<(), StoreError> {
        Ok(settle_facts(&mut *self.rows.acquire().await?).await?)
    }

    pub(super) async fn close(&self) {
        self.turns.close().await;
        self.rows.close().await;
    }
}

/// Rejects an address with a list of hosts, which the driver does not support.
fn check_single_host(url: &str) -> Result<(), StoreError> {
    let (base, query) = url.split_once('?').unwrap_or((url, ""));
    let rest = base.split_once("://").map_or(base, |(_, rest)| rest);
    let hosts = rest.rsplit('@').next().and_then(|rest| rest.split('/').next());
    let parameters = query.split('&').filter_map(|pair| pair.strip_prefix("host="));
    if hosts.into_iter().chain(parameters).any(|hosts| hosts.contains(',')) {
        let why =
            "the address must name one host, such as a proxy or DNS name that leads to the primary";
        // The list is not printed, because a malformed address could put a password there.
        return Err(StoreError::NoDatabase("several hosts".to_owned(), why.to_owned()));
    }
    Ok(())
}

/// Removes the connection limit from a database address, because the driver does not know that parameter.
fn split_connection_limit(url: &str) -> (String, Result<Option<u32>, String>) {
    let Some((base, query)) = url.split_once('?') else { return (url.to_owned(), Ok(None)) };
    let (mut limit, mut others) = (Ok(None), Vec::new());
    for pair in query.split('&') {
        match pair.split_once('=') {
            Some((CONNECTIONS_KEY, value)) => {
                limit = value
                    .parse()
                    .ok()
                    .filter(|limit| *limit >= MIN_CONNECTIONS)
                    .map(Some)
                    .ok_or_else(|| {
                        format!(
                            "{CONNECTIONS_KEY} is {value:?}, but must be at least {MIN_CONNECTIONS}"
                        )
                    });
            }
            _ => others.push(pair),
        }
    }
    (format!("{base}?{}", others.join("&")), limit)
}

/// Returns whether the address leads to PgBouncer, which rejects startup parameters that PostgreSQL accepts.
async fn detect_pgbouncer(options: &PgConnectOptions) -> bool {
    let probe = options.clone().options([("quorate.probe", "on")]);
    match tokio::time::timeout(CONNECTS, PgConnection::connect_with(&probe)).await {
        Ok(Ok(connection)) => {
            drop(connection.close().await);
            false
        }
        Ok(Err(error)) => error.to_string().contains("unsupported startup parameter"),
        Err(_) => false,
    }
}

/// Checks that the database answers, and that each connection keeps a session of its own.
///
/// Prepared statements, timeouts and the lock of a migration belong to a session. A pooler of transactions hands one
/// session to several connections, which then see the same server process, or different ones in turn.
pub(super) async fn check_sessions(
    options: &PgConnectOptions,
    place: &str,
    limit: u32,
) -> Result<(), StoreError> {
    let failed = |why: String| StoreError::NoDatabase(place.to_owned(), why);
    // A pool would only say that it has waited in vain.
    let connect = async || {
        let connected = tokio::time::timeout(CONNECTS, PgConnection::connect_with(options)).await;
        let connected = connected.map_err(|_| failed("it does not answer".to_owned()))?;
        // With an encoded colon, the password is part of the user's name, which the server quotes.
        let user = options.get_username();
        let shown_user = user.split(':').next().unwrap_or_default();
        connected.map_err(|error| failed(error.to_string().replace(user, shown_user)))
    };
    let (mut one, mut other) = (connect().await?, connect().await?);
    let ask = async {
        let (first, second) =
            (fetch_process_id(&mut one).await?, fetch_process_id(&mut one).await?);
        let others = fetch_process_id(&mut other).await?;
        let third = fetch_process_id(&mut one).await?;
        Ok::<_, sqlx::Error>(first == second && first == third && first != others)
    };
    let answer = tokio::time::timeout(CONNECTS, ask).await;
    let answer = answer.map_err(|_| failed(explain_queue(limit)))?;
    let are_separate = answer.map_err(|error| failed(error.to_string()))?;
    let obstacle = within(find_obstacle(&mut one)).await?;
    drop((one.close().await, other.close().await));
    if let Some(why) = obstacle {
        return Err(failed(why));
    }
    if are_separate { Ok(()) } else { Err(StoreError::SharedSessions(place.to_owned())) }
}

/// Returns why the database cannot hold a store, if it is a standby or has an unsuitable encoding.
async fn find_obstacle(db: &mut PgConnection) -> Result<Option<String>, sqlx::Error> {
    let query = "SELECT pg_is_in_recovery(), current_setting('server_encoding')";
    let rows = sqlx::raw_sql(query).fetch_all(db).await?;
    let row = rows.first().ok_or(sqlx::Error::RowNotFound)?;
    let (is_standby, encoding): (bool, String) = (row.try_get(0)?, row.try_get(1)?);
    if is_standby {
        return Ok(Some("it is a read-only standby, but the store needs the primary".to_owned()));
    }
    // SQL_ASCII stores bytes without converting them, so it works too.
    Ok((!matches!(encoding.as_str(), "UTF8" | "SQL_ASCII")).then(|| {
        format!(
            "its encoding is {encoding}, but must be UTF8; create a database with `createdb -E UTF8 -T template0`"
        )
    }))
}

/// Returns the id of the server process behind a connection, without preparing a statement.
async fn fetch_process_id(db: &mut PgConnection) -> Result<i32, sqlx::Error> {
    let rows = sqlx::raw_sql("SELECT pg_backend_pid()").fetch_all(db).await?;
    rows.first().ok_or(sqlx::Error::RowNotFound)?.try_get(0)
}

/// Awaits the first statement of a connection. A pooler accepts connections beyond its pool size, and queues them here.
async fn warn_if_queued<T>(limit: u32, statement: impl Future<Output = T>) -> T {
    let mut statement = std::pin::pin!(statement);
    if let Ok(done) = tokio::time::timeout(QUEUED, &mut statement).await {
        return done;
    }
    tracing::warn!("the database is slow: {}", explain_queue(limit));
    statement.await
}

fn explain_queue(limit: u32) -> String {
    format!(
        "it accepted a connection but runs no statement, as a pooler does when its pool is full; raise PgBouncer's \
         `default_pool_size` to {limit} for each aggregator, or lower `?{CONNECTIONS_KEY}={limit}` in the database address"
    )
}

async fn settle_facts(db: &mut PgConnection) -> Result<(), sqlx::Error> {
    let raise = sqlx::query(
        "UPDATE facts_base SET base = (SELECT max(seq) + 1 FROM facts)
         WHERE (SELECT max(seq) FROM facts) >= base + $1 * pg_current_xact_id()::text::bigint",
    );
    raise.bind(FACTS).execute(db).await.map(drop)
}

/// The bucket of a shared store's vectors; credentials and region come from the variables that all tools read
/// (`AWS_ACCESS_KEY_ID` and others).
pub(super) fn bucket(places: &Places) -> Result<BucketClients, StoreError> {
    let (name, prefix) = split_bucket_address(&places.vectors)?;
    // Whoever waits here asks again.
    let retry =
        RetryConfig { backoff: BackoffConfig::default(), max_retries: 4, retry_timeout: LONGEST };
    let mut builder = AmazonS3Builder::from_env().with_bucket_name(name).with_retry(retry);
    builder = builder.with_http_connector(NoRedirectConnector);
    for (key, value) in &places.settings {
        builder = builder.with_config(key.to_ascii_lowercase().parse()?, value);
    }
    if let Some(fault) = find_settings_fault(&builder) {
        return Err(StoreError::NoBucket(places.vectors.clone(), fault));
    }
    if find_endpoint(&builder).is_some_and(|url| url.starts_with("http://")) {
        // Whoever names such an address has a network of their own for it.
        builder = builder.with_allow_http(true);
    }
    let prefix = ObjectPath::parse(prefix).map_err(|error| StoreError::Blob(error.into()))?;
    let client = |builder: AmazonS3Builder| -> Result<Box<dyn ObjectStore>, StoreError> {
        Ok(Box::new(PrefixStore::new(builder.build()?, prefix.clone())))
    };
    let one_by_one = client(builder.clone().with_disable_bulk_delete(true))?;
    Ok(BucketClients { files: client(builder)?, one_by_one, url: places.vectors.clone() })
}

/// Whether a bucket may do later what it did not do now: its server failed, was slow, or could not be reached. All else is
/// a matter of settings, such as another region.
pub(super) fn is_outage(error: &object_store::Error) -> bool {
    let (mut was_sent, mut said) = (true, error.to_string());
    let mut next = error.source();
    while let Some(cause) = next {
        was_sent &= !cause.is::<HttpError>();
        said = cause.to_string();
        next = cause.source();
    }
    if !was_sent {
        return !["Name or service not known", "invalid peer certificate"]
            .iter()
            .any(|own| said.contains(own));
    }
    let codes =
        ["status code: 5", "status code: 408", "status code: 429", "SlowDown", "InternalError"];
    // A proxy without a route answers 404, but without the error code that an S3 server would add.
    let is_unrouted = said.contains("status code: 404") && !said.contains("<Code>");
    is_unrouted || codes.iter().any(|code| said.contains(code))
}

/// A turn at something that only one may do at a time, in all processes; it ends with [`Turn::end`], or a little
/// after this value is gone.
#[must_use = "the turn ends with this value"]
pub struct Turn(Option<PgTransaction<'static>>);

impl Turn {
    /// The turn of an embedded store, which has one process.
    pub(super) const fn alone() -> Self {
        Self(None)
    }

    /// Lets the next one have its turn.
    pub async fn end(self) {
        if let Some(turn) = self.0 {
            // Where this fails the connection is gone, and the turn with it.
            let _ = tokio::time::timeout(PING, turn.rollback()).await;
        }
    }
}

/// The jobs that a process runs.
#[derive(Debug, Default)]
pub struct Leases {
    /// Those that it ran before, and still does.
    pub kept: Vec<String>,
    /// Those that nobody ran.
    pub taken: Vec<String>,
}

impl Store {
    pub(super) fn shared(&self) -> Option<&SharedDatabase> {
        match &self.inner.db {
            Db::Embedded(_) | Db::Fenced(_) => None,
            Db::Shared(shared) => Some(shared),
        }
    }

    /// Waits until nobody else is at `what`.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn turn(&self, what: &str) -> Result<Turn, StoreError> {
        let Some(shared) = self.shared() else { return Ok(Turn::alone()) };
        let [a, b, c, d, e, f, g, h, ..] = hash_parts("turn", &[what.as_bytes()]).0;
        within(async {
            let mut turn = shared.turns.begin().await?;
            let lock = sqlx::query("SELECT pg_advisory_xact_lock($1)");
            lock.bind(i64::from_le_bytes([a, b, c, d, e, f, g, h])).execute(&mut *turn).await?;
            Ok::<_, sqlx::Error>(Turn(Some(turn)))
        })
        .await
    }

    /// Renews the leases of `holder`, and takes over at most `most` that are over.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn leases(&self, owner: &str, most: u32) -> Result<Leases, StoreError> {
        let Some(shared) = self.shared() else { return Ok(Leases::default()) };
        let kept = sqlx::query_scalar(
            "UPDATE leases SET until = clock_timestamp() + interval '5 seconds' WHERE holder = $1 RETURNING job",
        );
        let kept = within(kept.bind(owner).fetch_all(&shared.rows)).await?;
        let taken = sqlx::query_scalar(
            "UPDATE leases SET until = clock_timestamp() + interval '5 seconds', holder = $1
             WHERE job IN (SELECT job FROM leases WHERE until < clock_timestamp()
                           ORDER BY until LIMIT $2 FOR UPDATE SKIP LOCKED)
             RETURNING job",
        );
        let taken = taken.bind(owner).bind(i64::from(most));
        let taken = within(taken.fetch_all(&shared.rows)).await?;
        Ok(Leases { kept, taken })
    }

    /// The jobs that somebody runs, or is to run.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn leased(&self) -> Result<Vec<String>, StoreError> {
        let Some(shared) = self.shared() else { return Ok(Vec::new()) };
        within(sqlx::query_scalar("SELECT job FROM leases").fetch_all(&shared.rows)).await
    }

    /// Ends the lease of a job that has nothing left to run, or all of a holder that stops: then others take
    /// them over at once.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn end_lease(&self, owner: &str, job: Option<&str>) -> Result<(), StoreError> {
        let Some(shared) = self.shared() else { return Ok(()) };
        let end = match job {
            Some(job) => sqlx::query("DELETE FROM leases WHERE holder = $1 AND job = $2")
                .bind(owner)
                .bind(job),
            None => {
                sqlx::query("UPDATE leases SET until = '-infinity' WHERE holder = $1").bind(owner)
            }
        };
        within(end.execute(&shared.rows)).await.map(drop)
    }

    /// Versions of machines that may have been written by other processes.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn machine_versions(
        &self,
        kind: &str,
        ids: &[String],
    ) -> Result<HashMap<String, u64>, StoreError> {
        let Some(shared) = self.shared() else { return Ok(HashMap::new()) };
        let rows =
            sqlx::query_as("SELECT id, version FROM machines WHERE kind = $1 AND id = ANY($2)");
        let rows = rows.bind(kind).bind(ids).fetch_all(&shared.rows);
        let rows: Vec<(String, i64)> = within(rows).await?;
        rows.into_iter().map(|(id, version)| Ok((id, super::from_db(version)?))).collect()
    }

    /// One transaction; what others are in the way of is tried again.
    pub(super) async fn commit_shared(&self, batch: &Batch) -> Result<(), StoreError> {
        let mut tries = 1;
        loop {
            match within(self.try_commit(batch)).await {
                Err(StoreError::Database(error)) if is_in_the_way(&error) && tries < TRIES => {
                    tries += 1
                }
                done => return done,
            }
        }
    }

    async fn try_commit(&self, batch: &Batch) -> Result<(), StoreError> {
        let Some(shared) = self.shared() else { return Err(StoreError::Interrupted) };
        let mut tx = shared.rows.begin().await?;
        let Err(refused) = batch.apply(&mut Conn::Postgres(&mut tx), self).await? else {
            return shared.timeline.commit(tx, batch).await;
        };
        tx.rollback().await?;
        if is_in_the_way(&refused.error) {
            return Err(refused.error.into());
        }
        Err(refused.why(&mut self.db().await?.conn()).await)
    }
}

/// What the database does in time: its connection may be dead without a word.
pub(super) async fn within<T, E: Into<StoreError>>(
    asked: impl Future<Output = Result<T, E>>,
) -> Result<T, StoreError> {
    let answer = tokio::time::timeout(LONGEST, asked).await;
    answer.map_err(|_| StoreError::Interrupted)?.map_err(Into::into)
}

/// Whether two transactions waited for each other, or saw each other half done.
fn is_in_the_way(error: &sqlx::Error) -> bool {
    let code = error.as_database_error().and_then(|error| error.code());
    code.is_some_and(|code| code == "40P01" || code == "40001")
}
