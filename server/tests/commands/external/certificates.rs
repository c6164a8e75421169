//! Tests certificates that OpenSSL makes.

use std::process::Command;

use super::{find_free_port, run, start_service, text};

#[test]
fn the_service_and_its_callers_name_the_defect_of_a_certificate() {
    let (leaf, names) = ("basicConstraints=critical,CA:FALSE", "subjectAltName=IP:127.0.0.1");
    for (extensions, defect) in [
        (&[names][..], Some("CA:TRUE")),
        (&[leaf], Some("subjectAltName")),
        (&[leaf, "subjectAltName=DNS:localhost"], Some("subjectAltName")),
        (&[leaf, names, "extendedKeyUsage=clientAuth"], Some("serverAuth")),
        (&[leaf, names], None),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let mut openssl = Command::new("openssl");
        let make = "req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=a";
        openssl.args(make.split(' ')).args(extensions.iter().flat_map(|one| ["-addext", one]));
        let made = openssl.current_dir(&dir).output().unwrap();
        assert!(made.status.success(), "{}", text(&made.stderr));
        let address = format!("127.0.0.1:{}", find_free_port());
        let flags = format!("--listen {address} --public-url https://{address}");
        let flags = format!("authority --name a --tls-cert cert.pem --tls-key key.pem {flags}");
        let service = start_service(dir.path(), &flags);
        let token = run(dir.path(), "token create ana --role operator --store store").unwrap();
        let listed = run(dir.path(), &format!("token list --token {}", token.trim()));
        let Some(defect) = defect else {
            assert!(listed.unwrap().contains("ana"));
            assert!(!service.log().contains("will reject"));
            continue;
        };
        service.wait_for_log(defect);
        let error = listed.unwrap_err();
        assert!(error.contains(defect), "{error}");
    }
}
