//! Checks that the services reveal nothing about one party's table, and that a caller who hangs up harms no job.

use std::time::Duration;

use quorate_client::api::Hex32;
use quorate_client::clock::{now_ms, os_rng};
use quorate_crypto::keys::Identity;
use quorate_protocols::enrol::{Enroll, EnrollRequest};
use quorate_protocols::job::RosterEntry;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::Leave;
use quorate_protocols::wire::{decode, encode};
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::harness::{Deployment, HTTP, PATIENCE, get, name};

impl Deployment {
    fn url(&self, path: &str) -> String {
        self.aggregator.url() + path
    }

    async fn get(&self, path: &str) -> Value {
        let answer = get(self.url(path)).await.unwrap();
        answer.error_for_status().unwrap().json().await.unwrap()
    }

    /// Waits until every authority has signed a job off.
    async fn approved(&self, job: &str) {
        let facts = format!("/v1/facts?job={job}");
        let approved = |audit_event: &Value| audit_event["predicate"] == "job.approved";
        while !self.get(&facts).await.as_array().unwrap().iter().any(approved) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn post(&self, url: &str, body: Vec<u8>) -> Vec<u8> {
        let answer = HTTP.post(url).body(body).send().await.unwrap();
        answer.error_for_status().unwrap().bytes().await.unwrap().to_vec()
    }
}

/// A job that is created by a caller who hangs up before the answer runs like any other.
#[tokio::test]
async fn a_job_whose_creator_hangs_up_is_run() {
    let world = Deployment::one_alone().await.unwrap();
    let work = async {
        let job = r#"{"title":"t","max_parties":3,"quorum":2,"sum":{"dim":3,"max_abs":9}}"#;
        let head = format!(
            "POST /v1/jobs HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n",
            job.len()
        );
        // Some hang up before the server has looked at their request, and get no job.
        let mut patience = Duration::ZERO;
        let jobs = loop {
            let mut caller = TcpStream::connect(world.aggregator.addr()).await.unwrap();
            caller.write_all(format!("{head}{job}").as_bytes()).await.unwrap();
            tokio::time::sleep(patience).await;
            drop(caller);
            patience += Duration::from_micros(200);
            let jobs = world.get("/v1/jobs").await;
            if jobs.as_array().unwrap().len() >= 5 {
                break jobs;
            }
        };
        for job in jobs.as_array().unwrap() {
            world.approved(job["job"].as_str().unwrap()).await;
        }
    };
    tokio::time::timeout(PATIENCE, work).await.expect("a job is never begun");
}

/// A party of an earlier version says why it leaves, which may follow from its table: the others learn that it left.
#[tokio::test]
async fn nobody_is_told_why_a_party_left() {
    let world = Deployment::one_alone().await.unwrap();
    let job = r#"{"title":"t","max_parties":3,"quorum":3,"sum":{"dim":3,"max_abs":9}}"#;
    let created = world.post(&world.url("/v1/jobs"), job.into()).await;
    let created: Value = serde_json::from_slice(&created).unwrap();
    let job = created["job"].as_str().unwrap();
    world.approved(job).await;

    let keys = Identity::generate(&mut os_rng());
    let entry = RosterEntry::of(&name("bank-2"), 1, &keys);
    let enroll = Enroll { tenant: name("t"), entry: entry.clone() };
    let request = encode(&EnrollRequest::new(enroll, &keys, None));
    let certificate =
        world.post(&format!("{}/v1/enrollments", world.authorities[0].url()), request).await;
    let leave = Leave {
        manifest: job.parse::<Hex32>().unwrap().into(),
        entry,
        certificates: vec![decode(&certificate).unwrap()],
        code: Code::DataUnfit,
        at_ms: now_ms(),
    };
    let parties = world.url(&format!("/v1/jobs/{job}/parties"));
    world.post(&parties, leave.signed(&keys).to_wire()).await;

    let shown = world.get(&format!("/v1/jobs/{job}")).await;
    assert_eq!(shown["left"][0]["party"], "bank-2");
    assert_eq!(shown["left"][0]["code"], "PARTY_LEFT");
    assert_eq!(shown["outcome"]["code"], "PARTY_LEFT");
    for path in [
        "/v1/jobs",
        "/v1/jobs/JOB",
        "/v1/jobs/JOB/package",
        "/v1/jobs/JOB/view?results=0&wait_ms=0",
        "/v1/facts",
        "/metrics",
        "/console",
        "/console/jobs/JOB",
        "/console/events",
    ] {
        let answer = get(world.url(&path.replace("JOB", job))).await.unwrap();
        assert!(answer.status().is_success(), "{path}: {}", answer.status());
        let text = String::from_utf8_lossy(&answer.bytes().await.unwrap()).into_owned();
        for reason in [Code::DataUnfit.as_str(), Code::DataUnfit.reason()] {
            assert!(!text.contains(reason), "{path}: {text}");
        }
    }
}
