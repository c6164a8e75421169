//! Alerts from the fault to its repair, with real services and a real Prometheus.
//!
//! `alerts.test.yaml` covers the waiting times, and the faults that take days to arise.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::{ChildProcess, ProcessDeployment, fetch, quorate, text};

const RULES: &str = include_str!("../../../helm/quorate/alerts.yaml");

struct Prometheus {
    url: String,
    _process: ChildProcess,
}

impl Prometheus {
    /// Starts Prometheus with the shipped rules, whose waiting times and windows are cut to seconds.
    fn start(world: &ProcessDeployment, targets: &Value) -> Option<Self> {
        let rules = RULES.lines().filter(|line| !line.trim_start().starts_with("for:"));
        let rules = rules.collect::<Vec<_>>().join("\n").replace("[1h]", "[15s]");
        let global = json!({ "scrape_interval": "2s", "evaluation_interval": "1s" });
        let settings = json!({ "global": global, "rule_files": [world.write("rules.yaml", &rules)], "scrape_configs": targets });
        // JSON is YAML.
        world.write("prometheus.yml", &settings.to_string());
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=series"]);
        command.arg(format!("--web.listen-address={address}"));
        let Ok(child) = command.current_dir(world.folder()).stderr(Stdio::null()).spawn() else {
            quorate_tests::unchecked("alerts", "prometheus is not installed");
            return None;
        };
        Some(Self { url: format!("http://{address}"), _process: ChildProcess(child) })
    }

    /// Waits until exactly these alerts fire. Free disk space depends on the machine, so that alert is ignored.
    fn expect(&self, world: &ProcessDeployment, expected: &[&str]) {
        let mut last = None;
        world.until(|| {
            let answer = fetch(&self.url, "GET", "/api/v1/alerts", "").unwrap_or_default();
            let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
            let alerts = answer["data"]["alerts"].as_array().into_iter().flatten();
            let names = alerts
                .filter_map(|alert| alert["labels"]["alertname"].as_str()?.strip_prefix("Quorate"));
            let firing: BTreeSet<_> =
                names.filter(|name| *name != "DiskFull").map(str::to_owned).collect();
            if last.replace(firing.clone()).as_ref() != Some(&firing) {
                println!("expected {expected:?}, firing {firing:?}");
            }
            firing.iter().eq(expected)
        });
    }
}

fn target(name: &str, url: &str, authorization: &Value) -> Value {
    let targets = [url.trim_start_matches("http://")];
    json!({ "job_name": name, "authorization": authorization, "static_configs": [{ "targets": targets }] })
}

#[test]
fn alerts_about_tokens_backups_and_a_stopped_service_fire_and_end() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    let renew = |world: &ProcessDeployment, days: u32| {
        let create = format!("token create prometheus --role metrics --days {days} --store auth-1");
        world.write("token", &world.run(&create));
    };
    renew(&world, 1);
    // A token that is meant to be temporary needs no renewal.
    world.run("token create visitor --role observer --days 1 --store auth-1");
    let targets = json!([target("any", &world.authority, &json!({ "credentials_file": "token" }))]);
    let Some(prometheus) = Prometheus::start(&world, &targets) else { return };
    prometheus.expect(&world, &["BackupMissing", "TokenExpires"]);
    let reader = world.run("backup --make-key reader.key");
    world.run(&format!("backup --store auth-1 --out b.age --to {}", reader.trim()));
    prometheus.expect(&world, &["TokenExpires"]);
    world.run("token revoke prometheus --store auth-1");
    prometheus.expect(&world, &["Down"]);
    renew(&world, 90);
    prometheus.expect(&world, &[]);
    world.kill("auth-1");
    prometheus.expect(&world, &["Down"]);
    world.resume("auth-1", "--store auth-1");
    prometheus.expect(&world, &[]);
}

#[test]
fn alerts_about_a_missing_authority_and_a_failed_job_fire_and_end() {
    let mut world = ProcessDeployment::start();
    world.create("first", 2, 1);
    // The Prometheus operator copies the token into the settings without trimming it.
    let token = world.run("token create prometheus --role metrics --store agg");
    world.write("anna", &world.run("token create anna --role creator --store agg"));
    let targets = json!([target("quorate", &world.aggregator, &json!({ "credentials": token }))]);
    world.kill("auth-1");
    world.kill("agg");
    world.resume("agg", "--store agg");
    let Some(prometheus) = Prometheus::start(&world, &targets) else { return };
    prometheus.expect(&world, &["AuthorityAway"]);
    world.resume("auth-1", "--store auth-1");
    prometheus.expect(&world, &[]);
    let job = "title = 'alone'\nmax_parties = 3\nquorum = 3\nround_timeout_seconds = 1\nmax_attempts = 1\n[sum]\ndim = 1\nmax_abs = 9\n";
    world.write("job.toml", job);
    world.run("job create job.toml --token anna");
    prometheus.expect(&world, &["JobFailed"]);
    prometheus.expect(&world, &[]);
}

#[test]
fn every_alert_has_a_test_and_names_commands_that_exist() {
    let played = include_str!("../../../helm/quorate/alerts.test.yaml");
    for alert in RULES.split("- alert: ").skip(1) {
        let name = alert.lines().next().unwrap();
        assert!(played.contains(&format!("alertname=\"{name}\"")), "{name} has no test");
        let quoted = alert.split('`').skip(1).step_by(2);
        let commands: Vec<&str> = quoted.filter_map(|code| code.strip_prefix("quorate ")).collect();
        assert!(!commands.is_empty(), "{name} names no command");
        for command in commands {
            let words =
                command.split(' ').take_while(|word| word.bytes().all(|b| b.is_ascii_lowercase()));
            let done = quorate().args(words).arg("--help").output().unwrap();
            let mut flags = command.split(' ').filter(|word| word.starts_with("--"));
            assert!(
                done.status.success() && flags.all(|flag| text(&done.stdout).contains(flag)),
                "{command}"
            );
        }
    }
}
