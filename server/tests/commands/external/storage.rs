//! Tests shared stores behind PgBouncer, and on buckets that delete differently from Amazon's.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse as _, Redirect, Response};
use futures_util::future::join_all;
use quorate_client::store::{Batch, Places, Store, StoreError, StoreOptions};
use quorate_crypto::merkle::leaf_hash;
use quorate_tests::testbed::wait_for_unlock;
use quorate_tests::{Bucket, Postgres};

use super::{LoggedService, quorate, run_sql, text, try_start_service};

/// The way in which a bucket deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deletion {
    /// `DeleteObjects` answers 200 with an error for each key, as S3 does without `s3:DeleteObject`.
    Denied,
    /// `DeleteObjects` answers with this status, and only `DeleteObject` works. Google's status is 400.
    SingleOnly(u16),
    /// Both report success, and the object stays.
    Ignored,
    /// Both work, but each upload gets a version.
    Versioned,
}

/// An S3 bucket named `bucket`, in memory.
struct BucketDouble {
    deletion: Deletion,
    objects: Mutex<BTreeMap<String, Bytes>>,
    /// The methods for which a proxy in front of the bucket has no route.
    unrouted: Mutex<Vec<Method>>,
}

fn make_error(status: u16, code: &str) -> Response {
    let body = format!("<Error><Code>{code}</Code><Message>{code}</Message></Error>");
    (StatusCode::from_u16(status).unwrap(), body).into_response()
}

async fn answer(
    State(bucket): State<Arc<BucketDouble>>,
    Query(query): Query<BTreeMap<String, String>>,
    method: Method,
    uri: Uri,
    body: Bytes,
) -> Response {
    if bucket.unrouted.lock().unwrap().contains(&method) {
        return (StatusCode::NOT_FOUND, "404 page not found").into_response();
    }
    let key = uri.path().strip_prefix("/bucket").unwrap().trim_start_matches('/');
    let mut objects = bucket.objects.lock().unwrap();
    let headers = [("etag", "\"1\""), ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")];
    match (method.as_str(), bucket.deletion) {
        ("PUT", deletion) => {
            objects.insert(key.to_owned(), body);
            let version = (deletion == Deletion::Versioned).then_some([("x-amz-version-id", "3")]);
            (version, headers).into_response()
        }
        ("POST", Deletion::SingleOnly(status)) => make_error(status, "NotImplemented"),
        ("POST", deletion) => {
            let keys = std::str::from_utf8(&body).unwrap().split("<Key>").skip(1);
            let results = keys.map(|rest| rest.split_once("</Key>").unwrap().0).map(|key| {
                objects.retain(|other, _| deletion != Deletion::Versioned || other != key);
                if deletion == Deletion::Denied {
                    format!("<Error><Key>{key}</Key><Code>AccessDenied</Code><Message>no</Message></Error>")
                } else {
                    format!("<Deleted><Key>{key}</Key></Deleted>")
                }
            });
            format!("<DeleteResult>{}</DeleteResult>", results.collect::<String>()).into_response()
        }
        ("DELETE", Deletion::Denied) => make_error(403, "AccessDenied"),
        ("DELETE", deletion) => {
            objects.retain(|other, _| deletion == Deletion::Ignored || other != key);
            StatusCode::NO_CONTENT.into_response()
        }
        _ if query.contains_key("list-type") => {
            let found = objects.iter().filter(|(key, _)| key.starts_with(&query["prefix"]));
            let found: Vec<String> = found
                .map(|(key, bytes)| {
                    let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
                    format!(
                        "<Contents><Key>{key}</Key>{time}<Size>{}</Size></Contents>",
                        bytes.len()
                    )
                })
                .collect();
            format!("<ListBucketResult>{}</ListBucketResult>", found.concat()).into_response()
        }
        _ => match objects.get(key) {
            Some(bytes) => (headers, bytes.clone()).into_response(),
            None => make_error(404, "NoSuchKey"),
        },
    }
}

/// Starts a bucket, and returns it with the places of a store in it.
async fn start_bucket(deletion: Deletion) -> (Arc<BucketDouble>, Places) {
    let (objects, unrouted) = Default::default();
    let bucket = Arc::new(BucketDouble { deletion, objects, unrouted });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let app = Router::new().fallback(answer).with_state(Arc::clone(&bucket));
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    let settings = [
        ("AWS_ENDPOINT_URL", endpoint.as_str()),
        ("AWS_ACCESS_KEY_ID", "a"),
        ("AWS_SECRET_ACCESS_KEY", "b"),
    ];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    (bucket, Places { database: Postgres::common(), vectors: "s3://bucket/main".into(), settings })
}

pub(super) fn locate(database: String, bucket: &Bucket) -> Places {
    let settings = bucket.settings().map(|(name, value)| (name.to_owned(), value)).into();
    Places { database, vectors: bucket.url(), settings }
}

pub(super) async fn open(dir: &Path, places: Places) -> Result<Store, StoreError> {
    wait_for_unlock(dir);
    Store::open_with(dir, &StoreOptions { shared: Some(places), ..StoreOptions::default() }).await
}

fn start_aggregator(dir: &Path, places: &Places) -> Result<LoggedService, String> {
    let mut command = quorate();
    command.args(["aggregator", "--authority", "http://127.0.0.1:1"]).envs(places.settings.clone());
    command.args(["--database", &places.database, "--vectors", &places.vectors]);
    try_start_service(dir, &mut command)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_aggregator_does_not_start_on_a_bucket_that_cannot_erase() {
    for deletion in [Deletion::Denied, Deletion::Ignored] {
        let (dir, (_, places)) = (tempfile::tempdir().unwrap(), start_bucket(deletion).await);
        let error = start_aggregator(dir.path(), &places).err().unwrap();
        assert!(error.contains("grant s3:DeleteObject"), "{deletion:?}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redirect_of_the_bucket_is_not_followed() {
    let dir = tempfile::tempdir().unwrap();
    let (other, mut places) = start_bucket(Deletion::Versioned).await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let target = std::mem::replace(&mut places.settings[0].1, endpoint);
    let redirect =
        move |uri: Uri| std::future::ready(Redirect::temporary(&format!("{target}{uri}")));
    tokio::spawn(
        async move { axum::serve(listener, Router::new().fallback(redirect)).await.unwrap() },
    );
    let error = open(dir.path(), places).await.err().unwrap().to_string();
    assert!(error.contains("redirects are not followed"), "{error}");
    assert!(other.objects.lock().unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_untrusted_certificate_of_the_bucket_is_named_with_its_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let (_, mut places) = start_bucket(Deletion::Versioned).await;
    places.settings[0].1 = format!("https://{}", crate::proxy::serve_untrusted(None));
    let error = open(dir.path(), places).await.err().unwrap().to_string();
    assert!(error.contains("UnknownIssuer") && error.contains("in SSL_CERT_FILE"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_aggregator_warns_of_a_bucket_with_versions() {
    let (dir, (_, places)) =
        (tempfile::tempdir().unwrap(), start_bucket(Deletion::Versioned).await);
    start_aggregator(dir.path(), &places).unwrap().wait_for_log("keeps old versions");
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_are_erased_on_a_bucket_without_batch_deletion() {
    for status in [400, 404] {
        let dir = tempfile::tempdir().unwrap();
        let (bucket, places) = start_bucket(Deletion::SingleOnly(status)).await;
        let store = open(&dir.path().join("store"), places).await.unwrap();
        for (job, byte) in [("old", 1), ("old", 2), ("new", 3)] {
            let bytes = Bytes::from(vec![byte]);
            store.blobs().put_chunk(job, &leaf_hash(&bytes), bytes).await.unwrap();
        }
        store.blobs().delete_namespace("old").await.unwrap();
        let mut left = bucket.objects.lock().unwrap().clone();
        left.retain(|key, _| !key.starts_with("main/stores/"));
        let left: Vec<Bytes> = left.into_values().collect();
        assert_eq!(left, [vec![3]], "{status}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pooler_of_transactions_is_rejected_with_the_setting_to_change() {
    let bucket = Bucket::start();
    for settings in ["pool_mode = transaction", "pool_mode = statement\nserver_round_robin = 1"] {
        let (dir, server) = (tempfile::tempdir().unwrap(), Postgres::start());
        let pooler = server.start_pooler(settings);
        let places = locate(pooler.address(&server.database()), &bucket);
        let error = start_aggregator(dir.path(), &places).err().unwrap();
        assert!(error.contains("pool_mode = session"), "{settings}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_stores_fit_the_default_pool_of_pgbouncer_and_a_fourth_is_rejected() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let pooler = server.pooler();
    let address = pooler.address(&server.database());
    let limit = |limit| locate(format!("{address}&max_connections={limit}"), &bucket);
    let error = open(&dir.path().join("few"), limit(4)).await.err().unwrap().to_string();
    assert!(error.contains("at least 5"), "{error}");
    let mut stores = Vec::new();
    for name in ["a", "b", "c"] {
        stores.push(open(&dir.path().join(name), locate(address.clone(), &bucket)).await.unwrap());
    }
    let error = open(&dir.path().join("d"), limit(6)).await.err().unwrap().to_string();
    assert!(error.contains("default_pool_size"), "{error}");
    // With the limit for direct connections, these tasks would ask for 60 connections, and the pooler serves 20.
    let write = async |(number, store): (u8, &Store)| {
        let key = number.to_string();
        let turn = store.turn(&key).await.unwrap();
        store.commit(Batch::new().put_record("kind", &key, vec![number])).await.unwrap();
        turn.end().await;
        assert_eq!(store.get_record("kind", &key).await.unwrap(), Some(vec![number]));
    };
    join_all((0..90).zip(stores.iter().cycle()).map(write)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_pool_is_reported_with_the_setting_to_change() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let pooler = server.start_pooler("pool_mode = session\ndefault_pool_size = 1");
    let places = locate(pooler.address(&server.database()), &bucket);
    let error = start_aggregator(dir.path(), &places).err().unwrap();
    assert!(error.contains("default_pool_size"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_are_synchronous_and_a_stronger_setting_stays() {
    let bucket = Bucket::start();
    for (setting, expected) in [("off", "on"), ("remote_apply", "remote_apply")] {
        let (dir, database) = (tempfile::tempdir().unwrap(), Postgres::common());
        let name = run_sql(&database, "SELECT current_database()");
        run_sql(&database, &format!("ALTER DATABASE {name} SET synchronous_commit = {setting}"));
        let store = open(dir.path(), locate(database.clone(), &bucket)).await.unwrap();
        // The trigger runs in the store's own session.
        run_sql(
            &database,
            "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
               NEW.value = convert_to(current_setting('synchronous_commit'), 'UTF8'); RETURN NEW; END $$;
             CREATE TRIGGER note BEFORE INSERT ON records FOR EACH ROW EXECUTE FUNCTION note();",
        );
        store.commit(Batch::new().put_record("kind", "key", Vec::new())).await.unwrap();
        assert_eq!(store.get_record("kind", "key").await.unwrap().unwrap(), expected.as_bytes());
    }
}

/// Stores a job with one chunk.
async fn add_job(store: &Store, job: &str) {
    let bytes = Bytes::from_static(b"sum");
    store.blobs().put_chunk(job, &leaf_hash(&bytes), bytes).await.unwrap();
    store.commit(Batch::new().put_machine("m", job, 0, vec![1])).await.unwrap();
}

async fn has_vectors(store: &Store, job: &str) -> bool {
    store.blobs().has_chunk(job, &leaf_hash(b"sum"), 3).await.unwrap()
}

/// Runs `quorate store copy`, and returns its error.
fn copy(dir: &Path, places: &Places) -> Result<(), String> {
    wait_for_unlock(dir);
    let mut command = quorate();
    command.args(["store", "copy", "--store"]).arg(dir).envs(places.settings.clone());
    command.args(["--database", &places.database, "--vectors", &places.vectors]);
    let done = command.output().unwrap();
    if done.status.success() { Ok(()) } else { Err(text(&done.stderr)) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_copy_includes_later_changes_and_finishes_only_its_own_database() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), Bucket::start());
    let [folder, other, node] = ["folder", "other", "node"].map(|name| dir.path().join(name));
    let [stale, places] = [(); 2].map(|()| locate(Postgres::common(), &bucket));
    let store = Store::open(&folder).await.unwrap();
    add_job(&store, "erased").await;
    store.close().await;
    // These attempts copy everything, and then fail to close the folder.
    let mark = folder.join("moved");
    for places in [&stale, &places] {
        wait_for_unlock(&folder);
        let store = Store::open(&folder).await.unwrap();
        let block_mark = |_, _| std::fs::create_dir_all(&mark).unwrap();
        let error = store.copy_into(places, block_mark).await.unwrap_err().to_string();
        assert!(error.contains(mark.to_str().unwrap()), "{error}");
        std::fs::remove_dir(&mark).unwrap();
    }
    wait_for_unlock(&folder);
    Store::open(&other).await.unwrap().close().await;
    assert!(copy(&other, &places).unwrap_err().contains("not empty"));
    let store = Store::open(&folder).await.unwrap();
    store.commit(Batch::new().del_job("erased")).await.unwrap();
    store.blobs().delete_namespace("erased").await.unwrap();
    add_job(&store, "later").await;
    store.close().await;

    // This attempt closes the folder, and then fails at its last statement.
    run_sql(
        &places.database,
        "CREATE FUNCTION cut() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'cut off'; END $$;
         CREATE TRIGGER cut BEFORE DELETE ON records FOR EACH ROW EXECUTE FUNCTION cut();",
    );
    copy(&folder, &places).unwrap_err();
    run_sql(&places.database, "DROP TRIGGER cut ON records");
    assert!(matches!(Store::open(&folder).await, Err(StoreError::Moved(_))));
    assert!(matches!(open(&node, places.clone()).await, Err(StoreError::HalfCopied)));
    copy(&folder, &stale).unwrap_err();
    assert!(matches!(open(&node, stale).await, Err(StoreError::HalfCopied)));

    copy(&folder, &places).unwrap();
    copy(&folder, &places).unwrap();
    let store = open(&node, places).await.unwrap();
    for (job, is_kept) in [("later", true), ("erased", false)] {
        assert_eq!(store.load_machine("m", job).await.unwrap().is_some(), is_kept, "{job}");
        assert_eq!(has_vectors(&store, job).await, is_kept, "{job}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_works_only_with_its_own_vectors() {
    let (dir, mut bucket) = (tempfile::tempdir().unwrap(), Bucket::start());
    let base = locate(Postgres::common(), &bucket);
    let at =
        |prefix: &str| Places { vectors: format!("{}/{prefix}", base.vectors), ..base.clone() };
    let start = async |name: &str, prefix: &str| open(&dir.path().join(name), at(prefix)).await;
    let is_wrong = |error| matches!(error, Some(StoreError::WrongBucket { .. }));
    let job = "ab".repeat(32);
    add_job(&start("first", "main").await.unwrap(), &job).await;
    let error = start_aggregator(dir.path(), &at("mian")).err().unwrap();
    assert!(error.contains("/mian does not hold") && error.contains("/main;"), "{error}");

    bucket.stop();
    let unchecked = start("unchecked", "mian").await.unwrap();
    bucket.resume();
    assert!(is_wrong(unchecked.blobs().delete_namespace(&job).await.err()));
    assert!(is_wrong(unchecked.probe().await.err()));

    // A store of an earlier version has no marker, and a wrong first start must not claim it.
    run_sql(&base.database, "DELETE FROM records WHERE kind = 'bucket-marker'");
    let early = start("early", "mian").await.unwrap();
    let right = start("right", "main").await.unwrap();
    right.probe().await.unwrap();
    assert!(has_vectors(&right, &job).await);
    assert!(is_wrong(early.probe().await.err()));
    assert!(is_wrong(start("late", "mian").await.err()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_404_of_a_proxy_is_an_outage_and_not_a_missing_object() {
    let dir = tempfile::tempdir().unwrap();
    let (bucket, places) = start_bucket(Deletion::SingleOnly(400)).await;
    let store = open(&dir.path().join("first"), places.clone()).await.unwrap();
    add_job(&store, "job").await;
    let (blobs, hash) = (store.blobs(), leaf_hash(b"sum"));
    let is_outage = |error| matches!(error, Some(StoreError::Blob(_)));

    *bucket.unrouted.lock().unwrap() = vec![Method::DELETE];
    assert!(is_outage(blobs.delete_namespace("job").await.err()));
    *bucket.unrouted.lock().unwrap() = vec![Method::GET, Method::HEAD, Method::PUT];
    assert!(is_outage(blobs.get_chunk("job", &hash).await.err()));
    assert!(is_outage(blobs.has_chunk("job", &hash, 3).await.err()));
    let second = open(&dir.path().join("second"), places).await.unwrap();
    assert!(is_outage(second.probe().await.err()));

    bucket.unrouted.lock().unwrap().clear();
    second.probe().await.unwrap();
    assert!(has_vectors(&store, "job").await && !has_vectors(&store, "other").await);
    assert!(matches!(blobs.get_chunk("other", &hash).await, Err(StoreError::NoChunk(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_names_a_slow_or_unavailable_bucket_and_can_be_repeated() {
    let dir = tempfile::tempdir().unwrap();
    Store::open(dir.path()).await.unwrap().close().await;
    let (bucket, places) = start_bucket(Deletion::Versioned).await;
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut slow = places.clone();
    slow.settings[0].1 = format!("http://{}", silent.local_addr().unwrap());
    *bucket.unrouted.lock().unwrap() = vec![Method::PUT];
    for places in [&slow, &places] {
        let error = copy(dir.path(), places).unwrap_err();
        assert!(error.contains("the bucket s3://bucket/main is slow or unavailable"), "{error}");
        assert!(error.contains("repeat `quorate store copy`"), "{error}");
    }
    bucket.unrouted.lock().unwrap().clear();
    copy(dir.path(), &places).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_recommends_no_rollback_guard_for_a_shared_store() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), Bucket::start());
    let _aggregator = start_aggregator(dir.path(), &locate(Postgres::common(), &bucket)).unwrap();
    let done = quorate().args(["doctor", "--store", "store"]).current_dir(&dir).output().unwrap();
    let report = format!("{}{}", text(&done.stdout), text(&done.stderr));
    assert!(report.contains("STORE_NOT_SEALED") && !report.contains("NO_WITNESS"), "{report}");
}
