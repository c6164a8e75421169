//! Only the process of the open term can write an authority's database, and a database that has lost a commit does not open.

use sqlx::{AssertSqlSafe, PgConnection};

use super::*;
use crate::store::standby::{Standby, count_standbys};

struct FencedFixture {
    dir: tempfile::TempDir,
    url: String,
}

impl FencedFixture {
    fn new() -> Self {
        Self { dir: tempfile::tempdir().unwrap(), url: Postgres::common() }
    }

    async fn connect(&self, folder: &str, older: bool) -> Result<Standby, StoreError> {
        let (dir, how) =
            (self.dir.path().join(folder), StoreOptions { older, ..Default::default() });
        quorate_tests::testbed::wait_for_unlock(&dir);
        Standby::connect(&dir, &how, &self.url).await
    }

    async fn open(&self, folder: &str) -> Result<Store, StoreError> {
        self.connect(folder, false).await?.take_over().await
    }

    async fn run_sql(&self, sql: &str) {
        let mut db = PgConnection::connect(&self.url).await.unwrap();
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut db).await.unwrap();
    }
}

async fn write(store: &Store, key: &str) -> Result<(), StoreError> {
    store.commit(Batch::new().insert_new_record("r", key, Vec::new()).fact(fact(key))).await
}

#[tokio::test]
async fn a_deposed_process_can_neither_write_nor_prove_its_term() {
    let place = FencedFixture::new();
    // The first fault leaves the session and its lock alive, so that only the row of the term stops the process.
    let faults = [
        "UPDATE terms SET is_open = FALSE",
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
         WHERE datname = current_database() AND pid <> pg_backend_pid()",
    ];
    for (fault, key) in faults.into_iter().zip(["a", "b"]) {
        let old = place.open("old").await.unwrap();
        write(&old, key).await.unwrap();
        assert!(matches!(write(&old, key).await, Err(StoreError::Exists { .. })));
        old.commit(Batch::new()).await.unwrap();
        place.run_sql(fault).await;
        assert!(write(&old, "late").await.is_err());
        assert!(old.commit(Batch::new()).await.is_err());
        assert!(matches!(old.get_record("r", key).await, Err(StoreError::Deposed)));
        old.superseded().await;
        old.close().await;
    }
    let new = place.open("new").await.unwrap();
    assert_eq!(new.list_keys("r", "").await.unwrap(), ["a", "b"]);
    assert_eq!(new.read_entries(0..9).await.unwrap().len(), 2);
    let standby = place.connect("old", false).await.unwrap();
    assert!(matches!(write(standby.store(), "early").await, Err(StoreError::Deposed)));
}

#[tokio::test]
async fn a_lost_commit_stops_every_process_until_a_recovery() {
    let place = FencedFixture::new();
    let first = place.open("first").await.unwrap();
    write(&first, "lost").await.unwrap();
    first.close().await;
    place.run_sql("DELETE FROM records; UPDATE terms SET commits = commits - 1").await;
    // This process has never seen the commit, and its own commits must not hide the loss.
    let second = place.open("second").await.unwrap();
    write(&second, "a").await.unwrap();
    assert!(matches!(place.open("first").await, Err(StoreError::RolledBack(..))));
    assert!(write(&second, "b").await.is_err());
    second.close().await;
    assert!(matches!(place.open("second").await, Err(StoreError::RolledBack(..))));
    let older = place.connect("second", true).await.unwrap().take_over().await.unwrap();
    older.commit(Batch::new().del_all().renewed()).await.unwrap();
    older.close().await;
    write(&place.open("first").await.unwrap(), "a").await.unwrap();
}

#[tokio::test]
async fn a_promoted_database_opens_only_if_it_replicates_synchronously() {
    let mut place = FencedFixture::new();
    place.open("a").await.unwrap().close().await;
    place.run_sql("UPDATE terms SET timeline = '00000000'").await;
    assert!(matches!(place.open("a").await, Err(StoreError::RolledBack(..))));
    place.url += "&synchronous_replication=true";
    place.open("a").await.unwrap();
}

#[tokio::test]
async fn a_folder_and_a_database_belong_together() {
    let mut fenced = FencedFixture::new();
    fenced.open("a").await.unwrap().close().await;
    let dir = fenced.dir.path().join("a");
    quorate_tests::testbed::wait_for_unlock(&dir);
    assert!(matches!(Store::open(&dir).await, Err(StoreError::Moved(_))));
    fenced.url = Postgres::common();
    assert!(matches!(fenced.open("a").await, Err(StoreError::OtherDatabase(_))));

    let aggregators = place();
    aggregators.open().await.close().await;
    fenced.url.clone_from(&aggregators.how.shared.as_ref().unwrap().database);
    assert!(fenced.open("b").await.err().unwrap().to_string().contains("another role"));
}

#[tokio::test]
async fn a_copy_of_the_database_needs_a_folder_that_knows_it_or_a_recovery() {
    let place = FencedFixture::new();
    let first = place.open("first").await.unwrap();
    crate::internal::note_first_location(&first).await.unwrap();
    first.close().await;
    let active = place.open("active").await.unwrap();
    let standby = place.connect("standby", false).await.unwrap();
    assert!(matches!(standby.take_stopped().await, Err(StoreError::Active)));
    active.close().await;
    place.run_sql("UPDATE records SET value = 'table 1' WHERE kind = 'store-location'").await;
    for folder in ["new", "new", "first", "standby"] {
        assert!(matches!(place.open(folder).await, Err(StoreError::RolledBack(..))));
    }
    place.open("active").await.unwrap().close().await;
    // An interrupted recovery must not make the folder a witness of the copy.
    place.connect("new", true).await.unwrap().take_over().await.unwrap().close().await;
    assert!(matches!(place.open("new").await, Err(StoreError::RolledBack(..))));
}

#[tokio::test]
async fn a_commit_whose_wait_for_the_replica_is_cancelled_ends_the_term() {
    let server = Postgres::start();
    let place = FencedFixture { url: server.database(), ..FencedFixture::new() };
    let store = place.open("a").await.unwrap();
    place.run_sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'").await;
    place.run_sql("SELECT pg_reload_conf()").await;
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let cancel_all = async {
        loop {
            place.run_sql(cancel).await;
        }
    };
    // The server may acknowledge a few commits before it has read its settings.
    let commit_all = async { while store.commit(Batch::new()).await.is_ok() {} };
    tokio::select! {
        () = cancel_all => {}
        () = commit_all => {}
    }
    assert!(matches!(write(&store, "late").await, Err(StoreError::Deposed)));
}

#[tokio::test]
async fn a_standby_is_counted_and_keeps_only_a_commit_that_was_acknowledged() {
    let place = FencedFixture::new();
    let active = place.open("active").await.unwrap();
    write(&active, "a").await.unwrap();
    assert_eq!(count_standbys(&active).await.unwrap(), Some(0));
    let mark = place.dir.path().join("standby").join(crate::store::TERM_FILE);
    let watch = async {
        while !mark.exists() {
            active.commit(Batch::new()).await.unwrap();
        }
        assert_eq!(count_standbys(&active).await.unwrap(), Some(1));
    };
    let mut standby = Box::pin(place.open("standby"));
    tokio::select! {
        _ = &mut standby => panic!("the active process was displaced"),
        () = watch => {}
    }
    // Nothing polls the standby any more.
    tokio::time::sleep(std::time::Duration::from_secs(7)).await;
    assert_eq!(count_standbys(&active).await.unwrap(), Some(0));
    drop(standby);
    active.close().await;

    // The lock stays with a session that never learns the outcome of its last commit.
    let mut stalled = PgConnection::connect(&place.url).await.unwrap();
    let commit = "SELECT pg_advisory_lock(1952805485, 0); UPDATE terms SET commits = commits + 1, beats = beats + 1";
    sqlx::raw_sql(commit).execute(&mut stalled).await.unwrap();
    let standby = place.connect("standby", false).await.unwrap();
    assert!(matches!(standby.take_stopped().await, Err(StoreError::Active)));
    drop(stalled);
    place.run_sql("UPDATE terms SET commits = commits - 1").await;
    let store = place.open("standby").await.unwrap();
    assert_eq!(count_standbys(&store).await.unwrap(), Some(0));
}
