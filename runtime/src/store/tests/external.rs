//! What several processes on one store may rely on.

mod fenced;

use std::collections::BTreeSet;

use quorate_tests::{Bucket, Postgres};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;
use crate::blob::{BlobReader, BlobWriter, PartialUpload};

test_store!(place());

/// An empty shared store.
fn place() -> StoreFixture {
    let bucket = Bucket::start();
    let how = StoreOptions { shared: Some(places(&bucket)), ..StoreOptions::default() };
    StoreFixture { dir: tempfile::tempdir().unwrap(), how, _bucket: Some(bucket) }
}

fn places(bucket: &Bucket) -> Places {
    let settings = bucket.settings().map(|(name, value)| (name.to_owned(), value));
    Places {
        database: Postgres::common(),
        vectors: bucket.url() + "/a/folder",
        settings: settings.into(),
    }
}

/// Three processes on one store.
async fn replicas(place: &StoreFixture) -> Vec<Store> {
    let mut all = Vec::new();
    for name in ["1", "2", "3"] {
        all.push(Store::open_with(&place.dir.path().join(name), &place.how).await.unwrap());
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn every_race_for_a_state_has_one_winner() {
    let place = place();
    let replicas = replicas(&place).await;
    for version in 0..1000u64 {
        let write = |at: usize| {
            let (store, state) = (replicas[at % 3].clone(), vec![u8::try_from(at).unwrap()]);
            let batch = Batch::new().put_machine("m", "x", version, state).fact(fact("won"));
            tokio::spawn(async move { store.commit(batch).await })
        };
        let mut winners = Vec::new();
        for (at, race) in (0..6).map(write).collect::<Vec<_>>().into_iter().enumerate() {
            match race.await.unwrap() {
                Ok(()) => winners.push(at),
                Err(StoreError::Conflict { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
        let [winner] = winners[..] else { panic!("winners of race {version}: {winners:?}") };
        let stored = replicas[(winner + 1) % 3].load_machine("m", "x").await.unwrap().unwrap();
        assert_eq!(stored, (version + 1, vec![u8::try_from(winner).unwrap()]));
    }
    assert_eq!(facts(&replicas[0], 0, 1000).await.len(), 1000);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_follows_the_facts_misses_none() {
    let place = place();
    let replicas = replicas(&place).await;
    let write = |at: usize| {
        let store = replicas[at % 3].clone();
        tokio::spawn(async move {
            for round in 0..40 {
                let name = |what: &str| fact(&format!("{at}.{round}.{what}"));
                store.commit(Batch::new().fact(name("a")).fact(name("b"))).await.unwrap();
            }
        })
    };
    let writers: Vec<_> = (0..6).map(write).collect();
    let (mut after, mut seen) = (0, BTreeSet::new());
    let deadline = Instant::now() + Duration::from_secs(60);
    while seen.len() < 6 * 40 * 2 && Instant::now() < deadline {
        for logged in replicas[0].facts_since(after, 7).await.unwrap() {
            assert!(logged.seq > after);
            after = logged.seq;
            assert!(seen.insert(logged.fact.predicate));
        }
    }
    for writer in writers {
        writer.await.unwrap();
    }
    assert_eq!(seen.len(), 6 * 40 * 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn events_behind_an_open_transaction_are_counted() {
    use sqlx::Connection as _;

    // A server of its own, because the transaction hides the events of all its databases.
    let server = Postgres::start();
    let bucket = Bucket::start();
    let places = Places { database: server.database(), ..places(&bucket) };
    let mut other = sqlx::PgConnection::connect(&places.database).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let options = StoreOptions { shared: Some(places), ..StoreOptions::default() };
    let store = Store::open_with(folder.path(), &options).await.unwrap();
    sqlx::raw_sql("BEGIN; SELECT pg_current_xact_id()").execute(&mut other).await.unwrap();
    let event = AuditRecord {
        at_ms: 5,
        job: String::new(),
        actor: "operator".to_owned(),
        predicate: "token.revoked".to_owned(),
        body: serde_json::Value::Null,
    };
    store.commit(Batch::new().fact(event)).await.unwrap();
    assert_eq!(store.count_held_events(5).await.unwrap(), 0);
    assert_eq!(store.count_held_events(6).await.unwrap(), 1);
    sqlx::raw_sql("COMMIT").execute(&mut other).await.unwrap();
    assert_eq!(store.count_held_events(6).await.unwrap(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_is_one_process_s_alone() {
    let place = place();
    let replicas = replicas(&place).await;
    let add = |at: usize| {
        let store = replicas[at % 3].clone();
        tokio::spawn(async move {
            for _ in 0..20 {
                let turn = store.turn("sum").await.unwrap();
                let before = store.get_record("r", "sum").await.unwrap().map_or(0, |sum| sum[0]);
                let after = Batch::new().put_record("r", "sum", vec![before + 1]);
                store.commit(after).await.unwrap();
                if before % 2 == 0 {
                    turn.end().await;
                }
            }
        })
    };
    for adding in (0..9).map(add).collect::<Vec<_>>() {
        adding.await.unwrap();
    }
    assert_eq!(replicas[2].get_record("r", "sum").await.unwrap(), Some(vec![180]));
}

#[tokio::test]
async fn a_lease_passes_on_when_its_holder_stops() {
    let place = place();
    let [a, b, _] = replicas(&place).await.try_into().ok().unwrap();
    let jobs = ["j1", "j2", "j3"];
    let lease = jobs.iter().fold(Batch::new(), |batch, job| batch.lease(job, "a"));
    a.commit(lease).await.unwrap();
    assert!(b.leases("b", 9).await.unwrap().taken.is_empty());
    let mut kept = a.leases("a", 9).await.unwrap().kept;
    kept.sort();
    assert_eq!(kept, jobs);
    a.end_lease("a", Some("j2")).await.unwrap();
    a.end_lease("a", None).await.unwrap();
    assert_eq!(b.leases("b", 1).await.unwrap().taken.len(), 1);
    assert_eq!(b.leases("b", 9).await.unwrap().taken.len(), 1);
    assert!(a.leases("a", 9).await.unwrap().kept.is_empty());
    // An erased job has no runner.
    b.commit(jobs.iter().fold(Batch::new(), |batch, job| batch.del_job(job))).await.unwrap();
    assert!(b.leases("b", 9).await.unwrap().kept.is_empty());
}

#[tokio::test]
async fn chunks_that_came_to_several_processes_make_one_object() {
    let place = place();
    let [a, b, _] = replicas(&place).await.try_into().ok().unwrap();
    let bytes: Vec<u8> = (0..3_500_000u32).map(|at| (at / 7).to_le_bytes()[0]).collect();
    let mut writer = BlobWriter::new(a.blobs(), "job/from");
    writer.write(&bytes).await.unwrap();
    let blob = writer.finish().await.unwrap();
    let from = BlobReader::new(b.blobs(), "job/from", blob.clone());
    assert!(from.read_range(0..3_500_000).await.unwrap() == bytes);
    // As long as names get: not every server takes long keys.
    let to = format!("{}/up/{}/{}", "ab".repeat(32), "cd".repeat(16), "ef".repeat(12));
    for (index, store) in (0..4).zip([&a, &b, &b, &a]) {
        let whole = PartialUpload::open(a.blobs(), &to, blob.clone()).await.unwrap();
        assert!(whole.complete().is_none());
        assert_eq!(whole.missing(9), [(index, 4)]);
        let spool = PartialUpload::unseen(store.blobs(), &to, blob.clone());
        assert!(spool.put(index, bytes[..9].to_vec().into()).await.is_err());
        spool.put(index, from.chunk(index).await.unwrap()).await.unwrap();
    }
    let whole = PartialUpload::open(b.blobs(), &to, blob).await.unwrap().complete().unwrap();
    assert!(whole.read_range(0..3_500_000).await.unwrap() == bytes);
}

#[tokio::test]
async fn a_folder_with_jobs_of_its_own_is_not_hidden() {
    let place = place();
    Store::open(place.dir.path()).await.unwrap().close().await;
    let refused = Store::open_with(place.dir.path(), &place.how).await.err().unwrap();
    assert!(matches!(refused, StoreError::NotMoved(_)), "{refused}");
}

/// A database that is restored into another server has facts with larger numbers than its transactions.
#[tokio::test]
async fn later_facts_have_larger_numbers_after_a_restore() {
    let place = place();
    let [a, b, _] = replicas(&place).await.try_into().ok().unwrap();
    a.commit(Batch::new().fact(fact("before"))).await.unwrap();
    let raise = sqlx::query("UPDATE facts SET seq = seq + 1000000000");
    raise.execute(&a.shared().unwrap().rows).await.unwrap();
    let last = a.facts_before(u64::MAX, 1).await.unwrap();
    assert!(last.is_empty(), "nobody sees it before its number can be its own");
    // Every new connection looks.
    a.shared().unwrap().settle_facts().await.unwrap();
    b.commit(Batch::new().fact(fact("after"))).await.unwrap();
    let all = facts(&a, 0, 2).await;
    let names: Vec<&str> = all.iter().map(|logged| logged.fact.predicate.as_str()).collect();
    assert_eq!(names, ["before", "after"]);
    let newest = b.facts_before(all[1].seq, 9).await.unwrap();
    assert_eq!(newest, all[..1]);
}

#[tokio::test]
async fn a_copied_store_has_all_that_an_upload_under_way_had() {
    let place = place();
    let from = place.dir.path().join("embedded");
    let store = Store::open(&from).await.unwrap();
    let bytes: Vec<u8> = (0..3_500_000u32).map(|at| (at / 9).to_le_bytes()[0]).collect();
    let mut writer = BlobWriter::new(store.blobs(), "job/whole");
    writer.write(&bytes).await.unwrap();
    let blob = writer.finish().await.unwrap();
    let whole = BlobReader::new(store.blobs(), "job/whole", blob.clone());
    let spool = PartialUpload::open(store.blobs(), "job/part", blob.clone()).await.unwrap();
    for index in [0, 1, 3] {
        spool.put(index, whole.chunk(index).await.unwrap()).await.unwrap();
    }
    let rows = Batch::new().put_machine("m", "job", 0, vec![5]).put_record("r", "job/k", vec![6]);
    store.commit(rows.fact(fact("first")).fact(fact("second"))).await.unwrap();
    let places = place.how.shared.clone().unwrap();
    let mut told = (0, 0);
    let copied = store.copy_into(&places, |done, all| told = (done, all)).await.unwrap();
    assert_eq!((copied.machines, copied.records, copied.facts, copied.files), (1, 1, 2, 2));
    assert_eq!(told, (6, 6));
    assert!(matches!(Store::open(&from).await, Err(StoreError::Moved(_))));

    let store = Store::open_with(&from, &place.how).await.unwrap();
    assert_eq!(store.load_machine("m", "job").await.unwrap(), Some((1, vec![5])));
    assert_eq!(store.leases("me", 9).await.unwrap().taken, ["job"]);
    store.commit(Batch::new().fact(fact("third"))).await.unwrap();
    let facts = facts(&store, 0, 3).await;
    assert_eq!((facts.len(), facts[1].seq, &*facts[2].fact.predicate), (3, 2, "third"));
    let read = BlobReader::new(store.blobs(), "job/whole", blob.clone());
    assert!(read.read_range(0..3_500_000).await.unwrap() == bytes);
    let part = PartialUpload::open(store.blobs(), "job/part", blob).await.unwrap();
    assert_eq!(part.missing(9), [(2, 3)]);
    // Another store does not go on top of this one.
    let other = Store::open(&place.dir.path().join("other")).await.unwrap();
    let refused = other.copy_into(&places, |_, _| {}).await;
    assert!(matches!(refused, Err(StoreError::NotEmpty)), "{refused:?}");
}

#[tokio::test]
async fn a_pooler_of_sessions_may_stand_before_the_database() {
    let (mut place, server) = (place(), Postgres::start());
    let pooler = server.pooler();
    place.how.shared.as_mut().unwrap().database = pooler.address(&server.database());
    let store = Store::open_with(&place.dir.path().join("x"), &place.how).await.unwrap();
    store.commit(Batch::new().put_record("kind", "key", vec![7])).await.unwrap();
    let turn = store.turn("a thing").await.unwrap();
    assert_eq!(store.get_record("kind", "key").await.unwrap(), Some(vec![7]));
    turn.end().await;
}

#[tokio::test]
async fn what_cannot_be_used_is_named_with_what_to_look_at() {
    let place = place();
    let how = |change: fn(&mut Places)| {
        let mut how = place.how.clone();
        how.shared.as_mut().into_iter().for_each(change);
        how
    };
    let refused = async |how: StoreOptions| {
        // A process that another test starts can hold a copy of the previous attempt's lock.
        let folder = tempfile::tempdir().unwrap();
        Store::open_with(&folder.path().join("x"), &how).await.err().unwrap().to_string()
    };
    let nobody = how(|places| places.database = "postgres://me:secret@127.0.0.1:1/x".into());
    let said = refused(nobody).await;
    assert!(said.contains("127.0.0.1:1") && said.contains("--database"), "{said}");
    assert!(!said.contains("secret"), "{said}");
    let wrong = how(|places| {
        places.settings.push(("AWS_SECRET_ACCESS_KEY".to_owned(), "another".to_owned()));
    });
    let said = refused(wrong).await;
    assert!(said.contains("s3://vectors") && said.contains("AWS_SECRET_ACCESS_KEY"), "{said}");
    // What S3 says of another region, and a server that is none of S3's.
    for answer in ["301 Moved Permanently", "400 Bad Request", "405 Method Not Allowed", "200 OK"] {
        let said = refused(elsewhere(&place, answer).await).await;
        assert!(said.contains("AWS_REGION"), "{answer}: {said}");
    }
    let away = elsewhere(&place, "503 Service Unavailable").await;
    Store::open_with(&place.dir.path().join("x"), &away).await.unwrap();
    let said = refused(how(|places| places.vectors = "/a/folder".into())).await;
    assert!(said.contains("s3://BUCKET"), "{said}");
}

/// The settings of `place`, but for a bucket whose server has this answer for everything.
async fn elsewhere(place: &StoreFixture, answer: &'static str) -> StoreOptions {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut asked = [0; 4096];
            let _ = stream.read(&mut asked).await;
            let said =
                format!("HTTP/1.1 {answer}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
            let _ = stream.write_all(said.as_bytes()).await;
        }
    });
    let mut how = place.how.clone();
    let places = how.shared.as_mut().unwrap();
    // This variable comes before the common one.
    places.settings.push(("AWS_ENDPOINT_URL_S3".to_owned(), url));
    how
}
