//! The manifests of frozen jobs, from every entrance. `tests/jobs/recorded.tsv` has their hashes.
//!
//! After a deliberate change of a default, `QUORATE_BLESS=1` rewrites that file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};

use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_client::api::{JobSpec, from_json};
use quorate_crypto::keys::Identity;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_runtime::services::wire_version::{WIRE_HEADER, WIRE_VERSION};
use quorate_tests::testbed::text;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::quorate;

fn locate(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/jobs").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(locate(name)).unwrap()
}

/// An aggregator that only lists its authorities, and passes each request on.
struct Recorder {
    url: String,
    requests: Receiver<String>,
}

impl Recorder {
    fn start(runtime: &Runtime, authorities: u8) -> Self {
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let key = "0".repeat(64);
        let list = |number| json!({ "url": url, "name": format!("a{number}"), "epoch": 0, "verify": key, "exchange": key });
        let listed = Vec::from_iter((1..=authorities).map(list));
        let about = Json(json!({ "tenant": "t", "verify": key, "authorities": listed }));
        let (sender, requests) = channel();
        let record = move |request: String| async move {
            sender.send(request).unwrap();
            Json(json!({ "job": key }))
        };
        let routes =
            Router::new().route("/v1/aggregator", get(about)).route("/v1/jobs", post(record));
        runtime.spawn(
            axum::serve(listener, routes.layer(axum::middleware::map_response(add_wire_version)))
                .into_future(),
        );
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

async fn add_wire_version(mut answer: Response) -> Response {
    answer.headers_mut().insert(WIRE_HEADER, WIRE_VERSION.into());
    answer
}

/// Returns the manifest that an aggregator with so many authorities makes of a request.
fn resolve(request: &str, authorities: u8) -> Result<Manifest, Rejection> {
    let name = |text: &str| Name::new(text).unwrap();
    let key = |number: u8| {
        AuthorityKey::of(&name(&format!("a{number}")), 0, &Identity::from_bytes(&[number; 64]))
    };
    let keys = (1..=authorities).map(key).collect();
    let verify = Identity::from_bytes(&[9; 64]).verify_key();
    from_json::<JobSpec>(request.as_bytes())?.into_manifest(name("t"), verify, keys, [7; 16])
}

/// Returns the request of each entrance and job, or `None` if the entrance rejects the job.
fn list_requests(authorities: u8) -> BTreeMap<(&'static str, String), Option<String>> {
    let runtime = Runtime::new().unwrap();
    let aggregator = Recorder::start(&runtime, authorities);
    let mut requests = BTreeMap::new();
    for entry in locate("files").read_dir().unwrap() {
        let name = format!("files/{}", entry.unwrap().file_name().display());
        let keys = toml::from_str::<Value>(&read(&name)).unwrap();
        requests.insert(("command", name.clone()), aggregator.create([name.as_str()]));
        requests.insert(("http", name), Some(keys.to_string()));
    }
    for flags in read("flags.txt").lines() {
        requests.insert(("command", flags.to_owned()), aggregator.create(flags.split(' ')));
    }
    for line in read("python.tsv").lines() {
        let (job, request) = line.split_once('\t').unwrap();
        requests.insert(("python", job.to_owned()), Some(request.to_owned()));
    }
    requests
}

#[test]
fn every_entrance_yields_the_recorded_manifests_and_the_same_for_the_same_job() {
    let mut lines = Vec::new();
    for authorities in [1, 2] {
        let requests = list_requests(authorities);
        let mut manifests = BTreeMap::new();
        for ((entrance, job), request) in &requests {
            let manifest = request.as_deref().map(|request| resolve(request, authorities));
            let shown = match &manifest {
                Some(Ok(manifest)) => manifest.hash().to_string(),
                Some(Err(rejection)) => rejection.code.to_string(),
                None => "rejected".to_owned(),
            };
            lines.push(format!("{entrance}\t{job}\t{authorities}\t{shown}"));
            let untitled = manifest
                .and_then(Result::ok)
                .map(|manifest| Manifest { title: String::new(), ..manifest });
            manifests.insert((*entrance, job.as_str()), untitled);
        }
        // Each line has one job as a file, a Python class and flags. A dash marks an entrance that cannot express it.
        for line in read("alike.tsv").lines().skip(1) {
            let [file, class, flags] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("{line}")
            };
            let file = format!("files/{file}");
            let expected = &manifests[&("command", file.as_str())];
            // Private trees need two authorities.
            assert!(expected.is_some() || authorities == 1, "{file}");
            for entrance in [("python", file.as_str()), ("python", class), ("command", flags)] {
                if entrance.1 != "-" {
                    assert_eq!(
                        &manifests[&entrance], expected,
                        "{entrance:?} with {authorities} authorities"
                    );
                }
            }
        }
    }
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(locate("recorded.tsv"), lines.join("\n") + "\n").unwrap();
    }
    let recorded = read("recorded.tsv");
    assert_eq!(lines.len(), recorded.lines().count());
    let changed = lines.iter().zip(recorded.lines()).filter(|(found, recorded)| found != recorded);
    let changed =
        Vec::from_iter(changed.map(|(found, recorded)| format!("- {recorded}\n+ {found}")));
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}
