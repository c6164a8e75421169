//! Tests services behind nginx and HAProxy.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use axum::Router;
use quorate_client::blob::{BlobWriter, Transfer, download};
use quorate_client::invitations::InvitationLine;
use quorate_client::store::Store;
use quorate_client::transport::{Ask, CallError, Transport};
use quorate_server::service::http::tls::Tls;
use quorate_server::service::http::{Access, Limits, PeerFilter, Readiness, Server, app};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::{ChildProcess, find_free_port, run, start_listener, start_service};

/// Starts nginx on port `front` with its default settings, apart from `more` in the only location.
fn start_nginx(dir: &Path, front: u16, back: u16, more: &str) -> ChildProcess {
    let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let folders = folders.map(|name| format!("{name}_temp_path {name};")).concat();
    let settings = format!(
        "daemon off; master_process off; pid nginx.pid; events {{}}
         http {{ access_log off; {folders} proxy_cache_path cache keys_zone=answers:1m;
           server {{ listen 127.0.0.1:{front}; location / {{ proxy_pass http://127.0.0.1:{back}; {more} }} }} }}"
    );
    fs::write(dir.join("nginx.conf"), settings).unwrap();
    let mut nginx = Command::new("/usr/sbin/nginx");
    start_listener(nginx.args(["-e", "nginx.log", "-c", "nginx.conf", "-p"]).arg(dir), front)
}

/// Starts HAProxy in TCP mode. Its PROXY header names a remote caller, because services reject loopback addresses there.
fn start_haproxy(dir: &Path, front: u16, back: u16, version: &str) -> ChildProcess {
    let settings = format!(
        "global\n maxconn 50\nlisten quorate\n mode tcp\n timeout connect 1m\n timeout client 1m\n timeout server 1m\n \
         bind 127.0.0.1:{front}\n tcp-request connection set-src ipv4(203.0.113.7)\n server one 127.0.0.1:{back} {version}\n"
    );
    fs::write(dir.join("haproxy.cfg"), settings).unwrap();
    let mut haproxy = Command::new("/usr/sbin/haproxy");
    start_listener(haproxy.args(["-db", "-f", "haproxy.cfg"]).current_dir(dir), front)
}

#[tokio::test]
async fn a_stolen_operator_token_gets_no_backup_through_a_local_proxy() {
    for flags in ["", " --behind-proxy 127.0.0.1 --public-url http://127.0.0.1:9"] {
        let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
        let dir = dir.path();
        let service = start_service(dir, &format!("authority --name a{flags}"));
        let _nginx = start_nginx(dir, front, service.address.port(), "");
        let key = run(dir, "backup --make-key own.key").unwrap();
        let key = key.trim();
        // The approval of this command must end with it.
        run(dir, &format!("backup --store store --to {key} --out own.age")).unwrap();
        let token = fs::read_to_string(dir.join("store/operator.token")).unwrap();
        let ask = reqwest::Client::new().post(format!("http://127.0.0.1:{front}/v1/backup"));
        let ask = ask.bearer_auth(token.trim()).json(&serde_json::json!({ "recipients": [key] }));
        let answer = ask.send().await.unwrap();
        assert_eq!(answer.status(), 403);
        assert!(answer.text().await.unwrap().contains("BACKUP_READER_UNKNOWN"));
    }
}

#[tokio::test]
async fn errors_of_nginx_name_the_proxy_and_do_not_end_a_party() {
    let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
    let service = start_service(dir.path(), "authority --name a");
    let _nginx = start_nginx(dir.path(), front, service.address.port(), "");
    let http = Transport::new(Duration::ZERO).unwrap();
    let url = format!("http://127.0.0.1:{front}/healthz");
    let error = http.once("it", &Ask::post(url.clone(), vec![0; 2 << 20]), 99).await.unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("client_max_body_size"), "{error}");
    drop(service);
    let error = http.once("it", &Ask::get(url), 99).await.unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("HTTP_502 a proxy"), "{error}");
}

#[tokio::test]
async fn a_caching_proxy_serves_no_answer_to_another_caller() {
    for role in ["authority --name a", "aggregator --authority http://127.0.0.1:1"] {
        let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
        let service = start_service(dir.path(), &format!("{role} --enrolment invited"));
        let cache = "proxy_cache answers; proxy_cache_valid any 1m;";
        let _nginx = start_nginx(dir.path(), front, service.address.port(), cache);
        let token = fs::read_to_string(dir.path().join("store/operator.token")).unwrap();
        let get = |path| reqwest::Client::new().get(format!("http://127.0.0.1:{front}{path}"));
        let own = get("/v1/tokens").bearer_auth(token.trim()).send().await.unwrap();
        assert_eq!(own.error_for_status().unwrap().text().await.unwrap(), "[]");
        for (path, status) in [("/v1/tokens", 401), ("/healthz", 200), ("/nothing", 404)] {
            let answer = get(path).send().await.unwrap();
            assert_eq!(answer.status(), status, "{role}: {path}");
            assert_eq!(answer.headers()["cache-control"], "no-store", "{role}: {path}");
        }
    }
}

#[tokio::test]
async fn a_404_of_nginx_is_an_outage_once_the_service_has_answered() {
    let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
    let service = start_service(dir.path(), "authority --name a");
    let down = dir.path().join("down");
    let rule = format!("if (-f {}) {{ return 404; }}", down.display());
    let _nginx = start_nginx(dir.path(), front, service.address.port(), &rule);
    let (http, base) =
        (Transport::new(Duration::ZERO).unwrap(), format!("http://127.0.0.1:{front}"));
    let get = async |path: &str| http.once("it", &Ask::get(format!("{base}{path}")), 1 << 20).await;
    let is_final = |error| matches!(error, CallError::Refused { status: 404, .. });
    fs::write(&down, "").unwrap();
    assert!(is_final(get("/v1/authority").await.unwrap_err()));
    fs::remove_file(&down).unwrap();
    get("/v1/authority").await.unwrap();
    assert!(is_final(get("/v1/route-of-a-later-version").await.unwrap_err()));
    fs::write(&down, "").unwrap();
    assert!(get("/v1/authority").await.unwrap_err().is_transient());
    assert!(is_final(get("/wrong/v1/authority").await.unwrap_err()));

    let store = Store::open(&dir.path().join("party")).await.unwrap();
    let mut writer = BlobWriter::new(store.blobs(), "job");
    writer.write(b"sum").await.unwrap();
    let (info, url) = (writer.finish().await.unwrap().info(), format!("{base}/v1/sum"));
    let how = Transfer { attempts: 2, ..Transfer::default() };
    let fetched = download(http.connections(), &url, &info, store.blobs(), "job", &how).await;
    assert!(CallError::of_bulk("it", fetched.err().unwrap()).unwrap().is_transient());
}

#[test]
fn tokens_work_through_a_balancer_that_passes_tls_through() {
    for is_declared in [false, true] {
        let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
        let dir = dir.path();
        let flags = format!("--behind-proxy 127.0.0.1 --public-url https://127.0.0.1:{front}");
        let flag = if is_declared { " --tls-passthrough" } else { "" };
        let service = start_service(dir, &format!("authority --name a {flags}{flag}"));
        let create = |name: &str| {
            let token = run(dir, &format!("token create {name} --role operator --store store"));
            token.unwrap().trim().to_owned()
        };
        let has_root =
            |line: &str| line.trim().parse::<InvitationLine>().unwrap().service().root.is_some();
        // Without evidence, the service assumes that the balancer has a certificate of its own.
        assert_eq!(has_root(&create("early")), is_declared);
        let _haproxy = start_haproxy(dir, front, service.address.port(), "send-proxy-v2");
        assert!(has_root(&run(dir, "invite bank --store store").unwrap()));
        let listed = run(dir, &format!("token list --token {}", create("ana"))).unwrap();
        assert!(listed.contains("early"), "{listed}");
    }
}

#[tokio::test]
async fn the_log_names_a_balancer_that_is_not_configured() {
    for version in [Some("send-proxy"), Some("send-proxy-v2"), None] {
        let (dir, front) = (tempfile::tempdir().unwrap(), find_free_port());
        let service = start_service(dir.path(), "authority --name a");
        let headers =
            "proxy_set_header Host a.example; proxy_set_header X-Forwarded-For $remote_addr;";
        let _balancer = match version {
            Some(version) => start_haproxy(dir.path(), front, service.address.port(), version),
            None => start_nginx(dir.path(), front, service.address.port(), headers),
        };
        let answer = reqwest::get(format!("http://127.0.0.1:{front}/healthz")).await;
        assert!(!answer.is_ok_and(|answer| answer.status().is_success()));
        service.wait_for_log("add `--behind-proxy 127.0.0.1`");
    }
}

/// Sends a request on an open connection, and returns the answer.
async fn ask_caller(stream: &mut TcpStream, forwarded: &[u8]) -> String {
    let head = b"GET /caller HTTP/1.1\r\nhost: localhost\r\nx-forwarded-for: ";
    stream.write_all(&[head, forwarded, b"\r\n\r\n"].concat()).await.unwrap();
    let mut answer = Vec::new();
    while !answer.ends_with(b"!") {
        answer.push(stream.read_u8().await.unwrap());
    }
    String::from_utf8(answer).unwrap()
}

#[tokio::test]
async fn a_balancer_names_callers_on_a_connection_that_outlives_idle_ones() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(&dir.path().join("store")).await.unwrap();
    let tls = Tls::open(&store, "a", vec!["localhost".to_owned()], None).await.unwrap();
    let limits = Limits { header_timeout: Duration::from_secs(2), ..Limits::default() };
    let filter = PeerFilter::new(Access::Loopback, &["127.0.0.2/32".parse().unwrap()]);
    let caller =
        async |caller: quorate_server::service::http::HttpCaller| format!("{}!", caller.addr.ip());
    let routes = Router::new().route("/caller", axum::routing::get(caller));
    let app = app(routes, &limits, filter.clone(), Readiness::always());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = Server::new(listener, app, limits).behind(filter, tls.config().unwrap());
    tokio::spawn(server.run(std::future::pending()));

    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut balancer = socket.connect(address).await.unwrap();
    assert!(ask_caller(&mut balancer, b"203.0.113.7").await.ends_with("203.0.113.7!"));
    let mut other = TcpStream::connect(address).await.unwrap();
    assert!(ask_caller(&mut other, b"203.0.113.7").await.ends_with("127.0.0.1!"));
    // The service closes this connection, although the balancer's has been idle for longer.
    other.read_to_end(&mut Vec::new()).await.unwrap();
    for (forwarded, caller) in [
        (&b"203.0.113.7:4711"[..], "203.0.113.7!"),
        (b"[2001:db8::7]:4711", "2001:db8::7!"),
        (b"\xe4, 203.0.113.7", "203.0.113.7!"),
    ] {
        assert!(ask_caller(&mut balancer, forwarded).await.ends_with(caller), "{caller}");
    }
}
