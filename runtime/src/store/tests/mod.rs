use std::os::unix::fs::PermissionsExt;

use bytes::Bytes;
use quorate_crypto::merkle::{Hash, leaf_hash};
use serde_json::json;
use sqlx::{ConnectOptions, Connection};

use super::*;

/// Where a store lies, and how it opens: embedded, or shared by several processes.
struct StoreFixture {
    dir: tempfile::TempDir,
    how: StoreOptions,
    #[cfg(feature = "shared")]
    _bucket: Option<quorate_tests::Bucket>,
}

impl StoreFixture {
    fn embedded() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            how: StoreOptions::default(),
            #[cfg(feature = "shared")]
            _bucket: None,
        }
    }

    async fn open(&self) -> Store {
        Store::open_with(&self.dir.path().join("a/b"), &self.how).await.unwrap()
    }
}

/// The facts after `after`, once there are `count`. In a shared store they wait for older transactions, those of
/// other databases of the server among them.
async fn facts(store: &Store, after: u64, count: usize) -> Vec<AuditEntry> {
    let begun = Instant::now();
    loop {
        let found = store.facts_since(after, 2000).await.unwrap();
        if found.len() >= count || !store.is_shared() || begun.elapsed() > Duration::from_secs(60) {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

fn fact(predicate: &str) -> AuditRecord {
    AuditRecord {
        at_ms: 1_700_000_000_123,
        job: "job".into(),
        actor: "bank-1".into(),
        predicate: predicate.into(),
        body: json!({"round": 3, "reals": [0.1, -1e-9]}),
    }
}

async fn everything_is_there_after_a_restart(place: StoreFixture) {
    let store = place.open().await;
    store
        .commit(
            Batch::new()
                .put_machine("party", "job", 0, vec![0, 255, 0])
                .fact(fact("joined"))
                .fact(fact("submitted"))
                .put_record("peer", "bank-1", b"key".to_vec()),
        )
        .await
        .unwrap();
    store.close().await;

    let store = place.open().await;
    assert_eq!(store.load_machine("party", "job").await.unwrap(), Some((1, vec![0, 255, 0])));
    assert_eq!(store.load_machine("authority", "job").await.unwrap(), None);
    assert_eq!(store.list_machines("party").await.unwrap(), ["job"]);
    let facts = facts(&store, 0, 2).await;
    let later = store.facts_since(facts[0].seq, 10).await.unwrap();
    assert_eq!(later, [AuditEntry { seq: facts[0].seq + 1, fact: fact("submitted") }]);
    assert_eq!(store.last_fact().await.unwrap(), later[0].seq);
    assert_eq!(store.facts_since(0, 1).await.unwrap().len(), 1);
    assert_eq!(store.job_facts_since("job", 0, 9).await.unwrap().len(), 2);
    assert!(store.job_facts_since("another", 0, 9).await.unwrap().is_empty());
    assert_eq!(store.get_record("peer", "bank-1").await.unwrap().as_deref(), Some(&b"key"[..]));
}

async fn a_conflict_stores_nothing(place: StoreFixture) {
    let store = place.open().await;
    let put = |version| Batch::new().fact(fact("f")).put_machine("m", "x", version, vec![1]);
    store.commit(put(0)).await.unwrap();
    store.commit(put(1)).await.unwrap();
    for (stale, expected) in [(put(1), 1), (put(0), 0), (put(3), 3)] {
        match store.commit(stale).await {
            Err(StoreError::Conflict { expected: e, found: 2, .. }) => assert_eq!(e, expected),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(facts(&store, 0, 2).await.len(), 2);
}

async fn only_one_of_two_concurrent_writers_wins(place: StoreFixture) {
    let store = place.open().await;
    let tasks: Vec<_> = (0..8u8)
        .map(|i| {
            let store = store.clone();
            tokio::spawn(async move {
                store.commit(Batch::new().put_machine("m", "x", 0, vec![i])).await.is_ok()
            })
        })
        .collect();
    let mut wins = 0;
    for task in tasks {
        wins += usize::from(task.await.unwrap());
    }
    assert_eq!(wins, 1);
}

async fn a_new_record_is_not_replaced(place: StoreFixture) {
    let store = place.open().await;
    store.commit(Batch::new().insert_new_record("r", "a_1", vec![1])).await.unwrap();
    let again = Batch::new().put_record("r", "b", vec![9]).insert_new_record("r", "a_1", vec![2]);
    assert!(matches!(store.commit(again).await, Err(StoreError::Exists { .. })));
    store
        .commit(Batch::new().put_record("r", "a%1", vec![3]).put_record("r", "a_2", vec![4]))
        .await
        .unwrap();
    let keys = |rows: Vec<(String, Vec<u8>)>| rows.into_iter().map(|r| r.0).collect::<Vec<_>>();
    assert_eq!(keys(store.list_records("r", "").await.unwrap()), ["a%1", "a_1", "a_2"]);
    assert_eq!(keys(store.list_records("r", "a_").await.unwrap()), ["a_1", "a_2"]);
    store
        .commit(Batch::new().put_record("r", "a_1", vec![7]).del_record("r", "a_2"))
        .await
        .unwrap();
    assert_eq!(store.list_records("r", "a_").await.unwrap(), [("a_1".into(), vec![7])]);
}

#[tokio::test]
async fn a_second_opening_is_refused_and_modes_are_private() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s");
    let store = Store::open(&path).await.unwrap();
    assert!(matches!(Store::open(&path).await, Err(StoreError::Locked(_))));
    let mode = |p: &Path| p.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&path), 0o700);
    assert_eq!(mode(&path.join("blobs")), 0o700);
    store.commit(Batch::new().fact(fact("f"))).await.unwrap();
    for file in [DATABASE, "store.sqlite-wal"] {
        assert_eq!(mode(&path.join(file)), 0o600, "{file}");
    }
    store.close().await;
    Store::open(&path).await.unwrap();
}

#[tokio::test]
async fn a_restored_copy_is_closed_to_others_again() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("s");
    let open = async || Store::open(&path).await.unwrap();
    let set = |name: &str, mode: u32| {
        std::fs::set_permissions(path.join(name), PermissionsExt::from_mode(mode)).unwrap();
    };
    let mode = |name: &str| path.join(name).metadata().unwrap().permissions().mode() & 0o777;
    open().await.close().await;
    let files = ["lock", DATABASE, "store.sqlite-wal", "store.sqlite-shm"];
    for file in files {
        // A copy that was made while the store was in use has all of them.
        std::fs::File::options().append(true).create(true).open(path.join(file)).unwrap();
        set(file, 0o644);
    }
    set("blobs", 0o755);
    set("", 0o755);
    let store = open().await;
    store.commit(Batch::new().fact(fact("f"))).await.unwrap();
    for file in files {
        assert_eq!(mode(file), 0o600, "{file}");
    }
    assert_eq!((mode("blobs"), mode("")), (0o700, 0o700));
    store.close().await;

    // Who keeps other things there may share them.
    std::fs::write(path.join("notes.txt"), "for all").unwrap();
    set("notes.txt", 0o644);
    set(DATABASE, 0o644);
    set("", 0o755);
    open().await.close().await;
    assert_eq!((mode("notes.txt"), mode(""), mode(DATABASE)), (0o644, 0o755, 0o600));
}

fn sqlite<'a>(held: &'a mut db::HeldConnection<'_>) -> &'a mut sqlx::SqliteConnection {
    match held.conn() {
        db::Conn::Sqlite(db) => db,
        #[cfg(feature = "shared")]
        db::Conn::Postgres(_) => panic!("a shared store"),
    }
}

#[tokio::test]
async fn writes_go_on_once_a_full_disk_has_room() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).await.unwrap();
    let limit = async |pages: i64| {
        let limit = sqlx::AssertSqlSafe(format!("PRAGMA max_page_count = {pages}"));
        sqlx::query_scalar::<_, i64>(limit)
            .fetch_one(sqlite(&mut store.db().await.unwrap()))
            .await
            .unwrap()
    };
    let big = |key: &str| {
        let small = Batch::new().put_record("r", "small", vec![1]);
        small.put_record("r", key, vec![7; 1 << 16]).fact(fact("f"))
    };
    // SQLite takes no limit below what is used.
    limit(1).await;
    for _ in 0..3 {
        assert!(matches!(store.commit(big("a")).await, Err(StoreError::Database(_))));
        assert_eq!(store.get_record("r", "small").await.unwrap(), None);
    }
    limit(1 << 20).await;
    store.commit(big("a")).await.unwrap();
    store.commit(big("b")).await.unwrap();
    store.close().await;
    let store = Store::open(dir.path()).await.unwrap();
    assert_eq!(store.list_keys("r", "").await.unwrap(), ["a", "b", "small"]);
    assert_eq!(facts(&store, 0, 2).await.len(), 2);
}

#[tokio::test]
async fn a_probe_reaches_the_disk_each_time() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).await.unwrap();
    let log = || std::fs::metadata(dir.path().join("store.sqlite-wal")).unwrap().len();
    store.probe().await.unwrap();
    for _ in 0..3 {
        let before = log();
        store.probe().await.unwrap();
        assert!(log() > before, "nothing was written");
    }
}

async fn a_commit_outlives_its_caller(place: StoreFixture) {
    let store = place.open().await;
    {
        let mut commit = Box::pin(store.commit(Batch::new().put_record("r", "k", vec![1])));
        // Polled once, so that its task exists, then dropped.
        let waker = std::task::Waker::noop();
        let _ = commit.as_mut().poll(&mut std::task::Context::from_waker(waker));
    }
    let stored = async {
        while store.get_record("r", "k").await.unwrap().is_none() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), stored).await.expect("the commit was cancelled");
}

#[tokio::test]
async fn scrubbed_rows_leave_both_files() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).await.unwrap();
    let secret = b"a-very-recognisable-secret-value".repeat(400);
    store.commit(Batch::new().put_record("r", "k", secret.clone())).await.unwrap();
    let holds = || {
        [DATABASE, "store.sqlite-wal"].iter().any(|f| {
            let bytes = std::fs::read(dir.path().join(f)).unwrap();
            bytes.windows(32).any(|w| w == &secret[..32])
        })
    };
    assert!(holds());
    store.commit(Batch::new().del_record("r", "k")).await.unwrap();
    // Another program that reads an older state of the database needs the log.
    let reader = SqliteConnectOptions::new().filename(dir.path().join(DATABASE));
    let mut reader = reader.connect().await.unwrap();
    sqlx::query("BEGIN").execute(&mut reader).await.unwrap();
    sqlx::query("SELECT * FROM records").fetch_all(&mut reader).await.unwrap();
    assert!(matches!(store.scrub().await, Err(StoreError::Busy(_))));
    assert!(holds());
    reader.close().await.unwrap();
    store.scrub().await.unwrap();
    assert!(!holds());
}

async fn batches_that_wait_together_are_refused_alone(place: StoreFixture) {
    let store = place.open().await;
    store.commit(Batch::new().put_machine("m", "taken", 0, vec![0])).await.unwrap();
    let batch = |index: u32| {
        let audit_event = AuditRecord {
            at_ms: 1,
            job: String::new(),
            actor: index.to_string(),
            predicate: "p".to_owned(),
            body: serde_json::Value::Null,
        };
        let batch = Batch::new().fact(audit_event).put_record("r", &index.to_string(), vec![1]);
        // Every third one cannot be stored, and what it wrote before that must go with it.
        if index.is_multiple_of(3) { batch.put_machine("m", "taken", 7, vec![1]) } else { batch }
    };
    let commit = |index| {
        let (store, batch) = (store.clone(), batch(index));
        tokio::spawn(async move { store.commit(batch).await })
    };
    let running: Vec<_> = (0..60).map(commit).collect();
    for (index, done) in (0u32..).zip(running) {
        let done = done.await.unwrap();
        assert_eq!(done.is_err(), index.is_multiple_of(3), "{index}: {done:?}");
        assert!(done.is_ok() || matches!(done, Err(StoreError::Conflict { found: 1, .. })));
    }
    assert_eq!(store.list_keys("r", "").await.unwrap().len(), 40);
    let facts = facts(&store, 0, 40).await;
    assert_eq!(facts.len(), 40);
    assert!(
        store.is_shared() || facts.iter().zip(1..).all(|(audit_event, seq)| audit_event.seq == seq)
    );
}

async fn one_query_for_several_records_equals_one_query_for_each(place: StoreFixture) {
    let store = place.open().await;
    let stored = [("a", "j/1"), ("a", "j/2"), ("a", "k/1"), ("b", "j/1"), ("c", "j/1")];
    let put = |batch: Batch, (kind, key): &(&str, &str)| {
        batch.put_record(kind, key, format!("{kind} {key}").into_bytes())
    };
    store.commit(stored.iter().fold(Batch::new(), put)).await.unwrap();
    let names = [("b", "j/1"), ("b", "j/2"), ("a", "j/2"), ("b", "j/1"), ("d", "j/1")];
    let mut expected = Vec::new();
    for len in 0..=names.len() {
        assert_eq!(store.get_records(&names[..len]).await.unwrap(), expected);
        if let Some((kind, key)) = names.get(len) {
            expected.push(store.get_record(kind, key).await.unwrap());
        }
    }
    let listed = store.list_keys_of_kinds(&["b", "d", "a"], "j/").await.unwrap();
    let expected = [stored[0], stored[1], stored[3]];
    assert_eq!(listed, expected.map(|(kind, key)| (kind.to_owned(), key.to_owned())));
}

#[tokio::test]
async fn what_can_wait_is_written_before_the_next_batch() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).await.unwrap();
    let step = |version, state| Batch::new().put_machine("m", "x", version, vec![state]);
    let mut soon = store.commit_soon(step(0, 1));
    assert!(soon.try_recv().is_err(), "nothing is written yet");
    store.commit(step(1, 2)).await.unwrap();
    soon.try_recv().unwrap().unwrap();
    // A refused one takes nobody along, and says so.
    let mut refused = store.commit_soon(step(7, 3));
    store.commit(Batch::new().put_record("kind", "key", vec![1])).await.unwrap();
    assert!(matches!(refused.try_recv(), Ok(Err(StoreError::Conflict { found: 2, .. }))));
    // Without another batch it is written by itself, before its machine is read, and before the store closes.
    store.commit_soon(step(2, 3)).await.unwrap().unwrap();
    drop(store.commit_soon(step(3, 0)));
    assert_eq!(store.load_machine("m", "x").await.unwrap(), Some((4, vec![0])));
    drop(store.commit_soon(step(4, 4)));
    store.close().await;
    let store = Store::open(dir.path()).await.unwrap();
    assert_eq!(store.load_machine("m", "x").await.unwrap(), Some((5, vec![4])));
}

async fn chunks_come_back_or_are_refused(place: StoreFixture) {
    let store = place.open().await;
    let blobs = store.blobs();
    let bytes = Bytes::from(vec![7u8; 1000]);
    let hash = leaf_hash(&bytes);
    assert!(!blobs.has_chunk("job/a", &hash, 1000).await.unwrap());
    assert!(matches!(blobs.get_chunk("job/a", &hash).await, Err(StoreError::NoChunk(_))));
    for namespace in ["job/a", "job/b", "job2", "job"] {
        blobs.put_chunk(namespace, &hash, bytes.clone()).await.unwrap();
        blobs.put_chunk(namespace, &hash, bytes.clone()).await.unwrap();
        assert_eq!(blobs.get_chunk(namespace, &hash).await.unwrap(), bytes);
    }
    if !store.is_shared() {
        // A flipped bit on the disk is noticed.
        let file = store.dir().join(format!("blobs/job/b/{hash}.chunk"));
        let mut damaged = std::fs::read(&file).unwrap();
        damaged[5] ^= 1;
        std::fs::write(&file, damaged).unwrap();
        assert!(matches!(blobs.get_chunk("job/b", &hash).await, Err(StoreError::Damaged(_))));
    }
    blobs.delete_namespace("job").await.unwrap();
    blobs.delete_namespace("job").await.unwrap();
    assert!(!blobs.has_chunk("job/a", &hash, 1000).await.unwrap());
    assert!(blobs.has_chunk("job2", &hash, 1000).await.unwrap());
    assert!(!blobs.has_chunk("job2", &hash, 999).await.unwrap(), "another length is not it");
    blobs.put_chunk("job/a", &hash, bytes.clone()).await.unwrap();
    assert!(blobs.has_chunk("job/a", &hash, 1000).await.unwrap());
    let long = "x".repeat(129);
    for bad in ["", "/", "a//b", "../a", "a/..", "a b", "a.b", "/a", "a/", long.as_str()] {
        let refused = blobs.put_chunk(bad, &Hash([0; 32]), bytes.clone()).await;
        assert!(matches!(refused, Err(StoreError::BadNamespace)), "{bad}");
        assert!(matches!(blobs.delete_namespace(bad).await, Err(StoreError::BadNamespace)));
    }
}

async fn a_record_is_replaced_only_as_it_was_read(place: StoreFixture) {
    let store = place.open().await;
    let swap = |before: Option<u8>, value: u8| {
        let before = before.map(|before| vec![before]);
        let batch = Batch::new().put_record("r", "beside", vec![value]);
        store.commit(batch.swap_record("r", "k", before, vec![value]))
    };
    swap(None, 1).await.unwrap();
    swap(Some(1), 2).await.unwrap();
    for (before, value) in [(None, 7), (Some(1), 8)] {
        let refused = swap(before, value).await;
        assert!(matches!(refused, Err(StoreError::Exists { .. })), "{refused:?}");
    }
    assert_eq!(store.get_record("r", "beside").await.unwrap(), Some(vec![2]));
}

/// Defines the tests that every kind of store must pass, on the fixture that `$place` creates.
macro_rules! test_store {
    ($place:expr) => {
        test_store!($place;
            everything_is_there_after_a_restart
            a_conflict_stores_nothing
            only_one_of_two_concurrent_writers_wins
            a_new_record_is_not_replaced
            a_commit_outlives_its_caller
            batches_that_wait_together_are_refused_alone
            one_query_for_several_records_equals_one_query_for_each
            chunks_come_back_or_are_refused
            a_record_is_replaced_only_as_it_was_read
        );
    };
    ($place:expr; $($test:ident)+) => {$(
        #[tokio::test]
        async fn $test() {
            super::$test($place).await;
        }
    )+};
}

mod embedded {
    test_store!(super::StoreFixture::embedded());
}

#[cfg(feature = "shared")]
mod external;
