//! Tests restores and failovers of PostgreSQL, and the TLS settings of database addresses.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::store::{AuditRecord, Batch, Store, StoreError, StoreOptions};
use quorate_runtime::internal::Standby;
use quorate_tests::testbed::PATIENCE;
use quorate_tests::{Bucket, Postgres};
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::storage::{locate, open};
use super::{quorate, run_sql, text, try_start_service};

/// Opens a store and records its location as a service does. Also returns whether this call recorded a restore.
async fn start_node(dir: &Path, database: &str, bucket: &Bucket) -> (Store, bool) {
    let store = open(dir, locate(database.to_owned(), bucket)).await.unwrap();
    let mut is_restored = false;
    for _ in 0..3 {
        let Some(location) = store.check_location().await.unwrap() else {
            return (store, is_restored);
        };
        match store.commit(location.record).await {
            Ok(()) => is_restored |= location.is_restored,
            Err(error) => assert!(matches!(error, StoreError::Exists { .. }), "{error}"),
        }
    }
    panic!("the location keeps changing");
}

/// Returns whether a node with a new folder finds that the store was restored.
async fn detect_restore(database: &str, bucket: &Bucket) -> bool {
    let dir = tempfile::tempdir().unwrap();
    let (store, is_restored) = start_node(dir.path(), database, bucket).await;
    store.close().await;
    is_restored
}

#[tokio::test(flavor = "multi_thread")]
async fn every_restore_into_a_new_cluster_or_database_is_detected() {
    let (bucket, mut database) = (Bucket::start(), Postgres::common());
    assert!(!detect_restore(&database, &bucket).await);
    let clusters = [Postgres::start(), Postgres::start()];
    for cluster in &clusters {
        let dump = Command::new("pg_dump").args(["-d", &database]).output().unwrap();
        assert!(dump.status.success(), "{}", text(&dump.stderr));
        database = cluster.database();
        run_sql(&database, &text(&dump.stdout));
        assert!(detect_restore(&database, &bucket).await);
    }
    // A copy of a template keeps the OIDs of its tables.
    run_sql(&database, "CREATE DATABASE copied TEMPLATE test_0");
    assert!(detect_restore(&database.replace("/test_0?", "/copied?"), &bucket).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_an_upgrade_nor_a_hidden_cluster_identifier_is_a_restore() {
    let (dir, bucket, owner) = (tempfile::tempdir().unwrap(), Bucket::start(), Postgres::common());
    run_sql(&owner, "CREATE ROLE limited LOGIN; GRANT ALL ON SCHEMA public TO limited");
    let database = owner.replace("postgres@", "limited@");
    let store = open(dir.path(), locate(database.clone(), &bucket)).await.unwrap();
    let earlier = run_sql(&owner, "SELECT 'table ' || 'records'::regclass::oid");
    let earlier = Batch::new().put_record("store-location", "", earlier.trim().as_bytes().to_vec());
    store.commit(earlier).await.unwrap();
    store.close().await;
    let deny = "REVOKE EXECUTE ON FUNCTION pg_control_system() FROM PUBLIC";
    for statement in [deny, "GRANT EXECUTE ON FUNCTION pg_control_system() TO PUBLIC", deny] {
        run_sql(&owner, statement);
        assert!(!detect_restore(&database, &bucket).await, "{statement}");
    }
}

/// Restarts the server of `database` as a standby.
fn restart_as_standby(server: &Postgres, database: &str) {
    let (_, folder) = database.split_once("host=").unwrap();
    server.stop();
    std::fs::write(format!("{folder}/data/standby.signal"), "").unwrap();
    server.resume();
}

fn fail_over(server: &Postgres, database: &str) {
    restart_as_standby(server, database);
    assert_eq!(run_sql(database, "SELECT pg_promote()").trim(), "t");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failover_is_a_restore_and_stops_an_open_store() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let owner = server.database();
    run_sql(&owner, "CREATE ROLE limited LOGIN; GRANT ALL ON SCHEMA public TO limited");
    let database = owner.replace("postgres@", "limited@");
    assert!(!detect_restore(&database, &bucket).await);
    // Earlier versions recorded no timeline.
    run_sql(&owner, "DELETE FROM records WHERE key = 'timeline'");
    assert!(!detect_restore(&database, &bucket).await);
    let store = open(dir.path(), locate(database.clone(), &bucket)).await.unwrap();
    fail_over(&server, &owner);
    assert!(store.get_record("kind", "key").await.is_err());
    tokio::time::timeout(PATIENCE, store.wait_for_failover()).await.unwrap();
    assert!(detect_restore(&database, &bucket).await);
    run_sql(&owner, "REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn() FROM PUBLIC");
    assert!(!detect_restore(&database, &bucket).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronous_failover_is_not_a_restore() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let database = server.database();
    let synchronous = format!("{database}&synchronous_replication=true");
    assert!(!detect_restore(&synchronous, &bucket).await);
    let (store, _) = start_node(dir.path(), &synchronous, &bucket).await;
    log_event(&store, &database, "token.revoked").await;
    fail_over(&server, &database);
    assert_eq!(store.get_record("kind", "key").await.unwrap(), None);
    assert!(!detect_restore(&synchronous, &bucket).await);
    assert!(!detect_restore(&database, &bucket).await);
}

/// Stops the server of `database`, runs a script in its folder, and starts the server again.
fn change_files(server: &Postgres, database: &str, script: &str) {
    let (_, folder) = database.split_once("host=").unwrap();
    server.stop();
    let status = Command::new("sh").args(["-ec", script]).current_dir(folder).status();
    assert!(status.unwrap().success());
    server.resume();
}

const BACK_UP: &str = "cp -a data backup";
const REWIND: &str = "rm -r data; cp -a backup data";

/// Commits an audit event, and returns the highest event number in the database.
async fn log_event(store: &Store, database: &str, predicate: &str) -> u64 {
    let event = AuditRecord {
        at_ms: 1,
        job: String::new(),
        actor: "aggregator".to_owned(),
        predicate: predicate.to_owned(),
        body: serde_json::json!({}),
    };
    store.commit(Batch::new().fact(event)).await.unwrap();
    run_sql(database, "SELECT max(seq) FROM facts").trim().parse().unwrap()
}

async fn expect_stop(store: Store) {
    tokio::time::timeout(PATIENCE, store.wait_for_failover()).await.unwrap();
    store.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_promotion_and_a_returning_primary_are_restores() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let database = server.database();
    let start = async |name: &str| start_node(&dir.path().join(name), &database, &bucket).await;
    start("one").await.0.close().await;
    change_files(&server, &database, BACK_UP);
    fail_over(&server, &database);
    let (store, is_restored) = start("one").await;
    assert!(is_restored);
    run_sql(&database, &"SELECT pg_current_xact_id();".repeat(300));
    let seen = log_event(&store, &database, "token.revoked").await;

    // A standby that did not follow the first promotion gets the same timeline.
    change_files(&server, &database, &format!("{REWIND}; touch data/standby.signal"));
    assert_eq!(run_sql(&database, "SELECT pg_promote()").trim(), "t");
    expect_stop(store).await;
    let (store, is_restored) = start("one").await;
    assert!(is_restored);
    let next = log_event(&store, &database, "token.kept").await;
    assert!(seen < next && next < 1 << 53, "{seen}, {next}");
    store.close().await;
    let (store, is_restored) = start("two").await;
    assert!(!is_restored);
    store.close().await;

    // The old primary is on its recorded timeline, so only the folders know better.
    change_files(&server, &database, REWIND);
    let ((one, by_one), (two, by_two)) = tokio::join!(start("one"), start("two"));
    assert_ne!(by_one, by_two, "exactly one node records the restore");
    assert!(log_event(&one, &database, "token.kept").await > next);
    tokio::join!(one.close(), two.close());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_revocation_causes_one_restore_at_all_nodes() {
    let (dir, server, bucket) = (tempfile::tempdir().unwrap(), Postgres::start(), Bucket::start());
    let database = server.database();
    let synchronous = format!("{database}&synchronous_replication=true");
    let start = async |name: &str| start_node(&dir.path().join(name), &synchronous, &bucket).await;
    let read_mark = |name: &str| std::fs::read(dir.path().join(name).join("commit-mark")).unwrap();
    let ((writer, _), (reader, _)) = (start("writer").await, start("reader").await);
    change_files(&server, &database, BACK_UP);
    log_event(&writer, &database, "round.opened").await;
    assert_eq!(read_mark("writer"), read_mark("reader"), "a round adds no mark");
    log_event(&writer, &database, "token.revoked").await;
    assert_ne!(read_mark("writer"), read_mark("reader"));
    writer.close().await;
    let learn = async {
        while read_mark("writer") != read_mark("reader") {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        () = reader.wait_for_failover() => panic!("a restart of PostgreSQL is not a restore"),
        learnt = tokio::time::timeout(PATIENCE, learn) => learnt.unwrap(),
    }

    change_files(&server, &database, REWIND);
    let (unaware, is_restored) = start("unaware").await;
    assert!(!is_restored);
    // The reader records the loss in the database, so the other node stops too, and a new folder detects the loss.
    tokio::join!(expect_stop(reader), expect_stop(unaware));
    assert!(detect_restore(&synchronous, &bucket).await);
    for name in ["writer", "reader", "unaware"] {
        let (store, is_restored) = start(name).await;
        assert!(!is_restored, "{name}");
        store.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsuitable_database_is_rejected_with_the_reason() {
    let (server, bucket) = (Postgres::start(), Bucket::start());
    let database = server.database();
    let check = async |address: String, expected: &str| {
        let dir = tempfile::tempdir().unwrap();
        let error = open(dir.path(), locate(address, &bucket)).await.err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    };
    check("postgres://user@a.invalid:1,b.invalid:2/db".to_owned(), "must name one host").await;
    run_sql(&database, "CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0");
    check(database.replace("/test_0?", "/latin?"), "encoding is LATIN1").await;
    restart_as_standby(&server, &database);
    check(database, "read-only standby").await;
}

/// Starts a server that rejects every login after the TLS handshake. Returns its port and its certificate.
fn start_tls_database() -> (u16, String) {
    let key = KeyPair::generate().unwrap();
    let names = CertificateParams::new(["db.example".to_owned()]).unwrap();
    let certificate = names.self_signed(&key).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = Arc::new(config.with_single_cert(vec![certificate.der().clone()], key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let reject = move |mut socket: std::net::TcpStream| -> std::io::Result<()> {
        socket.read_exact(&mut [0; 8])?;
        socket.write_all(b"S")?;
        let session = ServerConnection::new(Arc::clone(&config)).unwrap();
        let mut stream = StreamOwned::new(session, socket);
        stream.read_exact(&mut [0; 8])?;
        let fields = b"SFATAL\0C28000\0Mlogin attempted\0\0";
        let length = u32::try_from(fields.len() + 4).unwrap().to_be_bytes();
        stream.write_all(&[&b"E"[..], &length, fields].concat())?;
        stream.flush()
    };
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|socket| drop(reject(socket)));
    });
    (port, certificate.pem())
}

#[test]
fn a_database_gets_no_login_without_the_requested_protection() {
    let dir = tempfile::tempdir().unwrap();
    let ((port, own), (_, other)) = (start_tls_database(), start_tls_database());
    std::fs::create_dir_all(dir.path().join("home/.postgresql")).unwrap();
    for (name, pem) in [("own", &own), ("other", &other), ("home/.postgresql/root.crt", &other)] {
        std::fs::write(dir.path().join(name), pem).unwrap();
    }
    for (query, variable, expected) in [
        ("sslmode=require", "", "login attempted"),
        ("sslmode=require&sslrootcert=own&channel_binding=prefer", "", "login attempted"),
        ("sslmode=verify-ca&sslrootcert=own", "", "any public certificate passes"),
        ("sslmode=require", "PGSSLMODE=verify_full", "login attempted"),
        ("sslmode=require&sslrootcert=other", "", "invalid peer certificate"),
        ("sslrootcert=other", "PGSSLMODE=require", "invalid peer certificate"),
        ("ssl=true", "PGSSLROOTCERT=other", "invalid peer certificate"),
        ("sslmode=require", "HOME=home", "invalid peer certificate"),
        ("sslmode=require&sslrootcert=system", "", "requires sslmode=verify-full"),
        ("", "PGSSLMODE=verify_full", "PGSSLMODE is \"verify_full\""),
        ("channel_binding=require", "", "is not supported"),
        ("", "PGCHANNELBINDING=require", "is not supported"),
        ("sslcrl=revoked.pem", "", "is not supported"),
        ("ssl_mode=verify-full", "", "is not a TLS parameter"),
    ] {
        let database = format!("postgres://quorate@127.0.0.1:{port}/quorate?{query}");
        let mut command = quorate();
        command.args(["aggregator", "--authority", "http://127.0.0.1:1", "--database", &database]);
        command.args(["--vectors", "s3://bucket"]).env("AWS_ENDPOINT_URL", "http://127.0.0.1:1");
        command.envs([("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
        command.env("HOME", dir.path()).envs(variable.split_once('='));
        let error = try_start_service(dir.path(), &mut command).err().unwrap();
        assert!(error.contains(expected), "{query} {variable}: {error}");
    }
}

#[tokio::test]
async fn an_authority_needs_the_timeline_or_synchronous_replication() {
    let owner = Postgres::common();
    run_sql(&owner, "CREATE ROLE blind LOGIN; GRANT ALL ON SCHEMA public TO blind");
    run_sql(&owner, "REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn() FROM PUBLIC");
    let connect = async |setting: &str| {
        let (dir, url) =
            (tempfile::tempdir().unwrap(), owner.replace("postgres@", "blind@") + setting);
        Standby::connect(dir.path(), &StoreOptions::default(), &url).await.map(drop)
    };
    let why = connect("").await.unwrap_err().to_string();
    assert!(why.contains("hides its timeline") && why.contains("grant EXECUTE"), "{why}");
    connect("&synchronous_replication=true").await.unwrap();
    run_sql(&owner, "GRANT EXECUTE ON FUNCTION pg_current_wal_lsn() TO blind");
    connect("").await.unwrap();
}
