//! A deployment with a past: this version reads what 0.5.0 stored about finished jobs, members, keys
//! and lost stores, and finishes the jobs that were interrupted.
//!
//! `server/tests/released/make_history.py` tells that past, and writes the fixtures. Their analyst's
//! token expires in 2037.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::Command;

use quorate_tests::testbed::{Testbed, reserve_ports, text};
use serde_json::{Value, json};

use super::{FIXTURES, tar};

pub(super) const BANKS: [&str; 3] = ["bank-1", "bank-2", "bank-3"];
pub(super) const HOLDERS: [&str; 3] = ["lender", "registry", "shop"];
pub(super) const CONSENT: &str = "--seen-alone";

/// An unpacked fixture of `make_history.py`.
pub(super) struct StoredDeployment {
    pub(super) testbed: Testbed,
    /// The ids of the jobs by their titles.
    pub(super) jobs: BTreeMap<String, String>,
    // Declared last, so that the services end before it is released.
    _ports: File,
}

impl StoredDeployment {
    pub(super) fn unpack(fixture: &str) -> Self {
        Self::unpack_with_ports(fixture, "history")
    }

    /// The stores have pinned the addresses of their services. Fixtures with the same addresses share the name `ports`.
    pub(super) fn unpack_with_ports(fixture: &str, ports: &str) -> Self {
        let ports = reserve_ports(ports);
        let testbed = Testbed::new(crate::test_program());
        tar(&["-xzf", &format!("{FIXTURES}/{fixture}.tar.gz")], testbed.folder()).unwrap();
        let jobs = serde_json::from_slice(&std::fs::read(testbed.path("jobs.json")).unwrap());
        Self { testbed, jobs: jobs.unwrap(), _ports: ports }
    }

    /// Starts the services of the fixture `history`.
    fn start() -> Self {
        let mut world = Self::unpack("history");
        world.testbed.is_open = |_| false;
        for (name, address) in [("auth-1", "127.0.0.1:24721"), ("auth-2", "127.0.0.1:24722")] {
            let store = world.name_store(name);
            world.testbed.authority(name).at(address).with(&store).with("--any-data-set").serve();
        }
        let store = world.name_store("aggregator");
        let login = "--oidc-issuer http://127.0.0.1:1 --oidc-client quorate \
                     --oidc-role creator=modellers";
        let aggregator = world.testbed.aggregator("aggregator", &[]).at("127.0.0.1:24720");
        aggregator.with(&store).with(login).with("--retain 36500days").serve();
        world
    }

    /// Returns the flags that open a store.
    fn name_store(&self, name: &str) -> String {
        if self.testbed.path(&format!("{name}.guard")).exists() {
            format!("--store {name} --store-key {name}.key --rollback-guard {name}.guard")
        } else {
            format!("--store {name}")
        }
    }

    /// Ends the suspension of tokens and jobs, which every copy of a store starts with.
    pub(super) fn accept_copy(&self) {
        self.testbed.run("token keep --all --store aggregator");
        self.testbed.run("store resume --all --store aggregator");
    }

    pub(super) fn ask(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.testbed.run(arguments)).unwrap()
    }

    pub(super) fn read(&self, file: &str) -> Value {
        serde_json::from_slice(&std::fs::read(self.testbed.path(file)).unwrap()).unwrap()
    }

    pub(super) fn fetch_result(&self, title: &str) -> Value {
        self.ask(&format!("job --json result {} --token analyst.token", self.jobs[title]))
    }

    pub(super) fn fetch_status(&self, title: &str) -> Value {
        self.ask(&format!("job --json show {} --store aggregator", self.jobs[title]))
    }

    /// Asserts that `actual` has every value that the release printed into `expected/NAME.json`.
    pub(super) fn assert_as_released(&self, name: &str, actual: &Value) {
        assert_includes(actual, &self.read(&format!("expected/{name}.json")), name);
    }

    /// Returns the command with which a party takes part in a job.
    pub(super) fn join(&self, title: &str, party: &str, data: &str) -> String {
        format!("party {} --job {} --data {data}", self.name_store(party), self.jobs[title])
    }

    /// Runs the parties of a job to its end, each with its file `TABLE-N.csv`.
    pub(super) fn finish(&mut self, title: &str, parties: [&str; 3], table: &str, flags: &str) {
        for (index, party) in parties.into_iter().enumerate() {
            let arguments = self.join(title, party, &format!("{table}-{index}.csv {flags}"));
            self.testbed.start(party, &arguments);
        }
        for party in parties {
            self.testbed.ends(party);
        }
        assert_eq!(self.fetch_status(title)["outcome"], json!({ "status": "done" }), "{title}");
    }
}

/// Asserts equality, except that objects may have gained keys.
fn assert_includes(actual: &Value, expected: &Value, place: &str) {
    match (actual, expected) {
        (Value::Object(_), Value::Object(expected)) => {
            for (key, value) in expected {
                assert_includes(&actual[key], value, &format!("{place}.{key}"));
            }
        }
        (Value::Array(actual), Value::Array(expected)) if actual.len() == expected.len() => {
            for (index, (actual, expected)) in actual.iter().zip(expected).enumerate() {
                assert_includes(actual, expected, &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(actual, expected, "{place}"),
    }
}

#[test]
fn every_kind_of_record_has_a_fixture() {
    let script = format!("{FIXTURES}/kinds.py");
    let done = Command::new("python3").arg(script).output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));
}

#[test]
fn a_stored_job_keeps_the_expected_values_of_its_model() {
    let mut world = StoredDeployment::unpack_with_ports("expected-values", "expected-values");
    world.testbed.is_open = |_| false;
    world.testbed.authority("auth-1").at("127.0.0.1:24791").serve();
    world.testbed.aggregator("aggregator", &[]).at("127.0.0.1:24790").serve();
    world.accept_copy();
    let job = &world.jobs["codes"];
    world.testbed.run(&format!("job result {job} --token analyst.token --out model.json"));
    let model = world.read("model.json");
    assert_eq!(model["expected"]["amount"]["sign"], "positive");
    world.assert_as_released("model", &model);
    let scores = std::fs::read_to_string(world.testbed.path("expected/scores.csv")).unwrap();
    for file in ["model.json", "expected/model.json"] {
        assert_eq!(world.testbed.run(&format!("predict {file} codes-0.csv")), scores);
    }
}

/// These take a minute, one after another. Other tests open a fixture of each format.
mod long {
    use super::*;

    #[test]
    fn stored_positions_stop_only_the_older_copies() {
        let mut world = StoredDeployment::unpack("positions");
        world.testbed.is_open = |_| false;
        world.testbed.authority("auth-1").at("127.0.0.1:24751").serve();
        world.testbed.aggregator("aggregator", &[]).at("127.0.0.1:24750").serve();
        world.accept_copy();
        let job = world.testbed.run("job create job.toml --token analyst.token");
        world.jobs.insert("new".to_owned(), job.trim().to_owned());
        for copy in ["older", "behind"] {
            let refused = world.testbed.fail(&world.join("new", copy, "vectors-0.csv"));
            assert!(refused.contains("STORE_ROLLED_BACK"), "{refused}");
        }
        world.finish("new", BANKS, "vectors", "--allow-reuse");
    }

    #[test]
    fn finished_jobs_keep_their_results_at_the_aggregator_and_at_the_parties() {
        let world = StoredDeployment::start();
        world.accept_copy();
        for title in ["noised", "sealed", "continued", "converged", "erased", "erasable"] {
            world.assert_as_released(title, &world.fetch_result(title));
            world.assert_as_released(&format!("{title}-status"), &world.fetch_status(title));
        }
        for (title, party, data) in [
            ("sealed", "bank-1", "rows-0.csv"),
            ("continued", "bank-1", "rows-0.csv"),
            ("converged", "bank-2", "rows-1.csv"),
            // This copy of bank-3 took the signed model, because the sums were erased.
            ("erased", "late", "wide-2.csv --data-set wide"),
            // The sums of this job wait for bank-3, which lacks the last result.
            ("erasable", "bank-3", "wide-2.csv --data-set wide"),
        ] {
            world.testbed.run(&format!("{} --model {title}.out", world.join(title, party, data)));
            let model = world.read(&format!("{title}.out"));
            let expected = world.read(&format!("expected/{title}.json"));
            for key in ["model_hash", "state", "held_out", "history", "origin"] {
                assert_includes(&model[key], &expected[key], &format!("{title}.{key}"));
            }
        }
        let lender = world.join("vertical-trees", "lender", "columns-0.csv");
        world.testbed.run(&format!("{lender} {CONSENT} --model lender.out"));
        world.assert_as_released("lender", &world.read("lender.out"));
    }

    #[test]
    fn removals_budgets_and_lost_stores_are_remembered() {
        let world = StoredDeployment::start();
        let testbed = &world.testbed;
        let result = format!("job result {} --token analyst.token", world.jobs["noised"]);
        assert!(testbed.fail(&result).contains("TOKEN_SUSPENDED"));
        world.accept_copy();
        world.assert_as_released("parties", &world.ask("party list --json --store auth-1"));
        let removed = world.join("paused-proof", "former", "rows-2.csv");
        assert!(testbed.fail(&removed).contains("CALLER_UNKNOWN"));
        world.assert_as_released("budget", &world.ask("party budget --json --store bank-2"));

        let budget = world.ask(&format!("party budget --json {}", world.name_store("restored")));
        assert_eq!(budget["limits"], json!({ "default": 0.0 }));
        let old_copy = "authority --name auth-2 --listen 127.0.0.1:0 --store rolled-back";
        assert!(testbed.fail(old_copy).contains("STORE_ROLLED_BACK"));
        // Budgets can be imported only while the accounts of a recovered store are closed.
        testbed
            .write("peer.token", &testbed.run("token create peer --role observer --store auth-1"));
        testbed.run("authority review --store recovered --as-at peer.token");
        let import = "authority accounts --store recovered --as-at peer.token";
        testbed.run(import);
        testbed.fail(import);
    }

    #[test]
    fn interrupted_jobs_end_and_the_logs_still_prove_an_earlier_job() {
        let mut world = StoredDeployment::start();
        world.accept_copy();
        world.finish("paused-trees", HOLDERS, "columns", CONSENT);
        world.finish("paused-scoring", HOLDERS, "columns", CONSENT);
        world.finish("paused-proof", BANKS, "rows", "--data-set second");
        for (title, rounds) in [("paused-trees", 7), ("paused-scoring", 15), ("paused-proof", 1)] {
            assert_eq!(world.fetch_status(title)["opened"], rounds, "{title}");
        }
        // The hash is the one that 0.5.0 arrives at.
        let hash = "5d9e8e7477bae148411cd4066fa92cfed81c00f2e6f2c05d34a1d86e763a38de";
        let expected = json!({ "bound_proved": true, "model_hash": hash });
        assert_includes(&world.fetch_result("paused-proof"), &expected, "statistics");

        let (testbed, job) = (&world.testbed, &world.jobs["sealed"]);
        testbed.write("policy", &testbed.run(&format!("log policy --store bank-2 --job {job}")));
        for store in ["aggregator", "auth-1 --with-sets", "auth-2 --with-sets"] {
            testbed.run(&format!("log export --out logs --store {store}"));
        }
        let report = world.ask(&format!("verify --policy policy --job {job} --json logs"));
        assert_eq!(report["findings"], json!([]));
    }
}
