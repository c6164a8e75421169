//! The requests and manifests of frozen jobs, which releases have recorded in `tests/jobs`.
//!
//! A job that yields other bytes may not run on released services, or compute something else. After
//! a deliberate change of a default, `QUORATE_BLESS=1` rewrites `recorded.tsv`.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};

use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_client::api::{JobFile, from_json};
use quorate_client::internal::{JobDraft, Services};
use quorate_crypto::keys::Identity;
use quorate_protocols::job::AuthorityKey;
use quorate_protocols::wire::Name;
use quorate_tests::testbed::text;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::quorate;

/// The services that a job meets.
#[derive(Clone, Copy)]
struct RecordedServices {
    name: &'static str,
    authorities: u8,
    /// The latest edition of sealed trees that they announce. Those of edition 5 announce none.
    edition: Option<u8>,
}

const SERVICES: [RecordedServices; 4] = [
    RecordedServices { name: "1", authorities: 1, edition: None },
    RecordedServices { name: "2", authorities: 2, edition: None },
    // Their sealed trees have edition 6, and their private ones edition 7.
    RecordedServices { name: "2 of 0.6.0", authorities: 2, edition: Some(7) },
    RecordedServices { name: "2 of 0.7.0", authorities: 2, edition: Some(8) },
];

fn locate(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/jobs").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(locate(name)).unwrap()
}

/// An aggregator that only says whether it can seal, and passes each request on.
struct Recorder {
    url: String,
    requests: Receiver<String>,
}

impl Recorder {
    fn start(runtime: &Runtime, services: RecordedServices) -> Self {
        let (sender, requests) = channel();
        let features = Json(
            json!({ "sealed_trees": services.authorities > 1, "sealed_edition": services.edition }),
        );
        let record = move |request: String| async move {
            sender.send(request).unwrap();
            Json(json!({ "job": "0".repeat(64) }))
        };
        let routes = Router::new().route("/v1/aggregator", get(features));
        let routes = routes.route("/v1/jobs", post(record));
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        runtime.spawn(axum::serve(listener, routes).into_future());
        Self { url, requests }
    }

    /// Returns what `quorate job create` sends, or `None` if it rejects the job.
    fn create<'a>(&self, arguments: impl IntoIterator<Item = &'a str>) -> Option<String> {
        let mut command = quorate();
        command.args(["job", "--aggregator", &self.url, "create"]).args(arguments);
        let done = command.current_dir(locate("")).output().unwrap();
        let request = self.requests.try_recv().ok();
        let expected = i32::from(request.is_none());
        assert_eq!(done.status.code(), Some(expected), "{}", text(&done.stderr));
        request
    }
}

/// Returns the hash of the manifest that an aggregator makes of a request, or the code of its
/// error.
fn hash_manifest(request: &str, services: RecordedServices) -> String {
    let RecordedServices { authorities, edition, .. } = services;
    let name = |text: &str| Name::new(text).unwrap();
    let key = |number: u8| {
        AuthorityKey::of(&name(&format!("a{number}")), 0, &Identity::from_bytes(&[number; 64]))
    };
    let keys = || (1..=authorities).map(key).collect();
    let (verify, salt) = (Identity::from_bytes(&[9; 64]).verify_key(), [7; 16]);
    let resolve = |services| {
        let job = from_json::<JobDraft>(request.as_bytes())?.resolve(services)?;
        job.into_manifest(name("t"), verify, keys(), salt)
    };
    let of_file = from_json::<JobFile>(request.as_bytes())
        .and_then(|job| job.into_manifest(name("t"), verify, keys(), salt));
    assert_eq!(resolve(Services::current(authorities > 1)), of_file, "{request}");
    let manifest =
        resolve(Services { sealed_edition: (authorities > 1).then_some(edition.unwrap_or(5)) });
    manifest.map_or_else(|rejection| rejection.code.to_string(), |job| job.hash().to_string())
}

/// Returns the name and the text of each frozen job file, in both formats.
fn list_files() -> Vec<(String, String)> {
    let mut files = Vec::new();
    for entry in locate("files").read_dir().unwrap() {
        let name = format!("files/{}", entry.unwrap().file_name().display());
        let keys = read(&name).replace("format = 2\n", "");
        files.push((format!("{name}, format 2"), format!("format = 2\n{keys}")));
        files.push((name, keys));
    }
    files.sort();
    files
}

/// Returns a line for each job: entrance, job, services, manifest, and the command's request.
fn record(chosen: &[RecordedServices]) -> Vec<String> {
    let (runtime, folder) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let (file, mut lines) = (folder.path().join("job.toml"), Vec::new());
    for &services in chosen {
        let aggregator = Recorder::start(&runtime, services);
        let mut add = |entrance: &str, job: &str, request: Option<String>| {
            let manifest = request.as_deref().map(|request| hash_manifest(request, services));
            let manifest = manifest.unwrap_or_else(|| "rejected".to_owned());
            // The other requests stand in their own files.
            let request = request.filter(|_| entrance == "command").unwrap_or_else(|| "-".into());
            lines.push(format!("{entrance}\t{job}\t{}\t{manifest}\t{request}", services.name));
        };
        for (name, keys) in list_files() {
            std::fs::write(&file, &keys).unwrap();
            add("command", &name, aggregator.create(file.to_str()));
            add("http", &name, Some(toml::from_str::<Value>(&keys).unwrap().to_string()));
        }
        for flags in read("flags.txt").lines() {
            add("command", flags, aggregator.create(flags.split(' ')));
        }
        for line in read("python.tsv").lines() {
            let [job, count, request] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("{line}");
            };
            if count == services.authorities.to_string() {
                add("python", job, (request != "rejected").then(|| request.to_owned()));
            }
        }
    }
    lines
}

#[test]
fn every_entrance_yields_the_records_of_the_newest_services() {
    let [.., newest] = SERVICES;
    let recorded = read("recorded.tsv");
    let lines = recorded.lines().filter(|line| line.split('\t').nth(2) == Some(newest.name));
    compare(&record(&[newest]), &Vec::from_iter(lines));
}

mod long {
    use super::*;

    #[test]
    fn every_entrance_yields_the_recorded_requests_and_manifests() {
        let found = record(&SERVICES);
        if std::env::var_os("QUORATE_BLESS").is_some() {
            std::fs::write(locate("recorded.tsv"), found.join("\n") + "\n").unwrap();
        }
        compare(&found, &Vec::from_iter(read("recorded.tsv").lines()));
    }
}

fn compare(found: &[String], recorded: &[&str]) {
    assert_eq!(found.len(), recorded.len());
    let changed = found.iter().zip(recorded).filter(|(found, recorded)| found != recorded);
    let changed: Vec<_> =
        changed.map(|(found, recorded)| format!("- {recorded}\n+ {found}")).collect();
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}
