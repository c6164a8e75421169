//! Forward proxies of a bank.

use std::io::{BufRead, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection};

use super::{quorate, text};

/// What a proxy that lets nothing through is asked for by a command.
fn asked(configure: impl FnOnce(&mut std::process::Command, &str)) -> Option<String> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let mut command = quorate();
    configure(command.args(["job", "list"]), &url);
    let thread = std::thread::spawn(move || command.output().unwrap());
    listener.set_nonblocking(true).unwrap();
    let mut first = None;
    while !thread.is_finished() {
        if let Ok((mut stream, _)) = listener.accept() {
            stream.set_nonblocking(false).unwrap();
            let mut line = String::new();
            BufReader::new(&stream).read_line(&mut line).unwrap();
            first.get_or_insert(line.trim().to_owned());
            let _ = stream.write_all(b"HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n");
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let output = thread.join().unwrap();
    assert!(!output.status.success(), "{}", text(&output.stdout));
    first
}

#[test]
fn what_leaves_the_machine_goes_through_the_proxy_and_nothing_else() {
    let there = Some("CONNECT agg.example:7100 HTTP/1.1".to_owned());
    let far = "https://agg.example:7100";
    let flag = |command: &mut std::process::Command, proxy: &str| {
        command.args(["--aggregator", far, "--proxy", proxy]);
    };
    assert_eq!(asked(flag), there);
    let variable = |command: &mut std::process::Command, proxy: &str| {
        command.args(["--aggregator", far]).env("HTTPS_PROXY", proxy);
    };
    assert_eq!(asked(variable), there);
    for near in ["https://127.0.0.1:1", "https://localhost:1", "http://127.0.0.1:1"] {
        let local = |command: &mut std::process::Command, proxy: &str| {
            command.args(["--aggregator", near, "--proxy", proxy]);
        };
        assert_eq!(asked(local), None, "{near}");
    }
}

/// Starts a server with a certificate of an unknown issuer, and returns its address. With a `status`, it first answers a
/// `CONNECT`, as a proxy that inspects TLS does.
pub(crate) fn serve_untrusted(status: Option<u16>) -> String {
    let own = rcgen::generate_simple_self_signed(["agg.example".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(own.signing_key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config =
        ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.unwrap().with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![own.cert.der().clone()], key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            if let Some(status) = status {
                BufReader::new(&stream).lines().map(Result::unwrap).find(String::is_empty).unwrap();
                stream.write_all(format!("HTTP/1.1 {status} X\r\n\r\n").as_bytes()).unwrap();
            }
            drop(ServerConnection::new(Arc::clone(&config)).unwrap().complete_io(&mut stream));
        }
    });
    address
}

#[test]
fn an_error_names_the_proxy_that_caused_it_but_not_its_password() {
    let fail = |service: &str, proxy: &str| {
        let mut command = quorate();
        command.args(["job", "list", "--aggregator", &format!("https://{service}")]);
        command.args(["--proxy", &format!("http://anna:top@secret@{proxy}")]);
        let said = text(&command.output().unwrap().stderr);
        assert!(!said.contains("secret"), "{said}");
        said
    };
    for (proxy, cause) in [
        ("127.0.0.1:1".to_owned(), "is unreachable"),
        (serve_untrusted(Some(407)), "requires a valid login"),
        (serve_untrusted(Some(403)), "opened no tunnel"),
        (serve_untrusted(Some(200)), "probably inspects TLS"),
    ] {
        let said = fail("agg.example:7100", &proxy);
        assert!(said.contains(&format!("reached: the forward proxy {proxy} {cause}")), "{said}");
        assert!(!said.contains("is the service running there?"), "{said}");
    }
    let bypassed = fail(&serve_untrusted(None), "127.0.0.1:1");
    assert!(
        bypassed.contains("UnknownIssuer") && !bypassed.contains("the forward proxy"),
        "{bypassed}"
    );
    assert!(fail("127.0.0.1:1", "host:port").contains("the proxy \"host:port\""));
}
