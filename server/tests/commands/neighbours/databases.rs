//! Tests restores from `pg_dump`, and the TLS settings of database addresses.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::store::Batch;
use quorate_tests::{Bucket, Postgres};
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::storage::{locate, open};
use super::{quorate, run_sql, text, try_start_service};

/// Opens a store, records its location as a service does, and returns whether the store was restored.
async fn detect_restore(database: &str, bucket: &Bucket) -> bool {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), locate(database.to_owned(), bucket)).await.unwrap();
    let mut is_restored = false;
    if let Some(location) = store.check_location().await.unwrap() {
        is_restored = location.is_restored;
        store.commit(location.record).await.unwrap();
    }
    assert!(store.check_location().await.unwrap().is_none());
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
    tokio::time::timeout(Duration::from_secs(30), store.wait_for_failover()).await.unwrap();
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
    let store = open(dir.path(), locate(synchronous.clone(), &bucket)).await.unwrap();
    fail_over(&server, &database);
    assert_eq!(store.get_record("kind", "key").await.unwrap(), None);
    assert!(!detect_restore(&synchronous, &bucket).await);
    assert!(!detect_restore(&database, &bucket).await);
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
