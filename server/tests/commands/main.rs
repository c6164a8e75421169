//! Services, parties and jobs as their users run them: one process each, on free ports of loopback.

use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

use quorate_tests::testbed::{
    ChildProcess, NOISE_SEED, PATIENCE, Testbed, fetch, isolated_command, link_test_program, text,
    wait_until,
};
use serde_json::Value;

mod alignment;
mod audit;
mod bad_models;
mod bound;
mod budget;
mod closed;
mod console;
mod crash;
mod decisions;
mod default_policy;
mod demo;
mod every_model;
mod external;
mod files;
mod glibc;
mod invented_rows;
mod invitations;
mod job_keys;
mod last_step;
mod login;
mod messages;
mod misreadings;
mod month_checks;
mod monthly;
mod monthly_windows;
mod operations;
mod outputs;
mod own_rows;
mod payments;
mod private_trees;
mod protections;
mod proxy;
mod queue;
mod readme;
mod recorded_jobs;
mod reference;
mod released;
mod restores;
mod routes;
mod row_limits;
mod sealed_models;
mod services;
mod small_commands;
mod statuses;
mod stores;
mod switches;
mod tables;
#[cfg(feature = "otlp")]
mod traces;
mod train;
mod trained_models;
mod true_warnings;
mod two_commands;
mod two_party_trees;
mod unlearning;
mod verified_models;
mod verify;
mod vertical;
mod weights;

/// Returns the path of the `quorate` that obeys the test switches.
fn test_program() -> &'static str {
    static PATH: LazyLock<String> =
        LazyLock::new(|| link_test_program(env!("CARGO_BIN_EXE_quorate-test")));
    &PATH
}

fn quorate() -> Command {
    isolated_command(test_program())
}

/// A testbed with the authority `auth-1` and the aggregator `agg`.
struct ProcessDeployment {
    testbed: Testbed,
    aggregator: String,
    authority: String,
}

impl Deref for ProcessDeployment {
    type Target = Testbed;

    fn deref(&self) -> &Testbed {
        &self.testbed
    }
}

impl DerefMut for ProcessDeployment {
    fn deref_mut(&mut self) -> &mut Testbed {
        &mut self.testbed
    }
}

impl ProcessDeployment {
    fn start() -> Self {
        Self::start_with(&[])
    }

    fn start_with(aggregator: &[&str]) -> Self {
        Self::start_as(&[], aggregator)
    }

    /// With further arguments of the authority and the aggregator.
    fn start_as(authority: &[&str], aggregator: &[&str]) -> Self {
        let mut testbed = Testbed::new(test_program());
        let authority = testbed.authority("auth-1").args(authority).serve();
        let aggregator = testbed.aggregator("agg", &[&authority]).args(aggregator).serve();
        testbed.aggregator_url = Some(aggregator.clone());
        Self { testbed, aggregator, authority }
    }

    fn until(&self, is_done: impl FnMut() -> bool) {
        wait_until("the deployment", is_done);
    }

    /// Starts a killed service at its former address, with these further arguments.
    fn resume(&mut self, name: &str, arguments: &str) {
        let service = match name {
            "agg" => self.testbed.aggregator(name, &[&self.authority]).at(&self.aggregator),
            _ => self.testbed.authority(name).at(&self.authority),
        };
        service.with(arguments).serve();
    }

    /// Restarts one of the two services, which from now on needs credentials.
    fn close(&mut self, name: &str) {
        self.testbed.is_open = match name {
            "agg" => |own| own != "agg",
            _ => |own| own == "agg",
        };
        self.kill(name);
        self.resume(name, "");
    }

    fn job(&self, arguments: &[&str]) -> Output {
        let mut command = quorate();
        command.args(["job", "--aggregator", &self.aggregator]).args(arguments).output().unwrap()
    }

    /// A job that sums three values of `quorum` parties, in each of `rounds` rounds.
    fn create(&self, title: &str, quorum: u32, rounds: u32) -> String {
        self.create_sum(title, quorum, &format!("rounds = {rounds}\nmax_abs = 1000\n"))
    }

    /// A job that sums three values of `quorum` parties, with these settings of the sum and tables after it.
    fn create_sum(&self, title: &str, quorum: u32, settings: &str) -> String {
        let job = format!(
            "title = \"{title}\"\nmax_parties = {quorum}\nquorum = {quorum}\n\
             [sum]\ndim = 3\n{settings}"
        );
        self.write("job.toml", &job);
        let id = self.run("job create job.toml");
        assert_eq!(id.len(), 65, "the id alone: {id:?}");
        id.trim().to_owned()
    }

    fn status(&self, job: &str) -> Value {
        serde_json::from_slice(&self.job(&["--json", "show", job]).stdout).unwrap()
    }

    fn party(&self, name: &str, data: &Path, more: &[&str]) -> Command {
        let mut command = quorate();
        command.args(["party", "--name", name, "--aggregator", &self.aggregator]);
        command.args(["--authority", &self.authority]).args(more);
        command.arg("--data").arg(data).arg("--store").arg(self.path(name));
        command
    }

    /// Starts a party that writes into a file of its own.
    fn spawn(&self, name: &str, data: &Path, more: &[&str]) -> ChildProcess {
        self.write(&format!("{name}.log"), "");
        ChildProcess::start(&mut self.party(name, data, more), &self.log_path(name))
    }

    /// Runs a job to its end. Each job over the same data needs its own `seed`, because a party sends no values twice.
    fn finish_noisy_job(&self, job: &str, names: [&str; 3], data: &Path, seed: &str) {
        let parties = names.map(|name| {
            let mut party = self.party(name, data, &["--job", job]);
            ChildProcess::start(
                party.env(NOISE_SEED, seed),
                &self.write(&format!("{name}.log"), ""),
            )
        });
        for (name, mut party) in names.into_iter().zip(parties) {
            assert!(party.ends(), "{}", self.log(name));
        }
    }

    fn said(&self, name: &str, what: &str) -> bool {
        self.log(name).contains(what)
    }
}

#[test]
fn an_address_that_cannot_work_is_refused_with_one_that_can() {
    let dir = tempfile::tempdir().unwrap();
    let (store, data) = (dir.path().join("s"), dir.path().join("d.csv"));
    std::fs::write(&data, "1\n").unwrap();
    let (store, data) = (store.to_str().unwrap(), data.to_str().unwrap());
    let party = ["party", "--name", "p", "--auto-join", "--store", store, "--data", data];
    let good = "http://127.0.0.1:1";
    let bad = "127.0.0.1:1";
    for arguments in [
        [&party[..], &["--aggregator", bad, "--authority", good]].concat(),
        [&party[..], &["--aggregator", good, "--authority", bad]].concat(),
        vec!["job", "--aggregator", bad, "list"],
        vec!["job", "budget", "ab", "--authority", bad],
        vec!["log", "--url", bad],
        vec!["key", "rotate", "--store", store, "--authority", bad],
        vec!["aggregator", "--store", store, "--authority", bad],
        vec!["authority", "--name", "a", "--store", store, "--aggregator", bad],
    ] {
        let done = quorate().args(&arguments).output().unwrap();
        let said = text(&done.stderr);
        assert!(!done.status.success() && said.contains(good), "{arguments:?}: {said}");
    }
}

#[test]
fn a_party_that_cannot_take_part_says_why_and_what_to_do() {
    let world = ProcessDeployment::start();
    let good = world.write("good.csv", "1,2,3\n4,5,6\n");
    // The job can spare those who leave, and never reaches its quorum.
    let keys = "title = 'two rounds'\nmax_parties = 5\nquorum = 3";
    world.write("job.toml", &format!("{keys}\n[sum]\ndim = 3\nrounds = 2\nmax_abs = 1000\n"));
    let job = world.run("job create job.toml").trim().to_owned();
    // Its job by the beginning of the id.
    let short = ["--job", &job[..12]];
    for (file, what) in [("1,2,3\n", "has 1 lines"), ("1,2,3\n4,5\n", "line 2 has 2 values")] {
        let done = world.party("p", &world.write("bad.csv", file), &short).output().unwrap();
        let said = text(&done.stderr);
        assert!(!done.status.success() && said.contains(what), "{said}");
    }
    // That is for its owner alone, and so is a number beyond the limit, which keeps nobody from a job.
    let large = world.spawn("q", &world.write("large.csv", "1,2,3\n4,5,6000\n"), &short);
    world.until(|| world.said("q", "6000 is beyond max_abs"));
    world.until(|| world.said("q", "1 of 3 parties are here: q"));
    let shown = text(&world.job(&["show", &job]).stdout);
    assert!(shown.contains("two rounds") && !shown.contains("does not fit"), "{shown}");
    drop(large);
    let _waits = world.spawn("bank-1", &good, &short);
    world.until(|| world.said("bank-1", "parties are here: bank-1"));
    // The same name from a store that lacks its keys, and then another name from that store.
    let elsewhere = world.path("elsewhere");
    let twin = |name: &str, job: &str| {
        let mut command = quorate();
        command.args(["party", "--name", name, "--job", job, "--aggregator", &world.aggregator]);
        command.args(["--authority", &world.authority, "--data"]).arg(&good);
        text(&command.arg("--store").arg(&elsewhere).output().unwrap().stderr)
    };
    let said = twin("bank-1", &job);
    assert!(said.contains("is taken") && said.contains("--replace"), "{said}");
    let said = twin("bank-2", "ffffffffffffffffffff");
    assert!(said.contains("no job id begins with"), "{said}");
    let done = world.party("bank-1", &good, &short).output().unwrap();
    let said = text(&done.stderr);
    assert!(said.contains("in use by another process") && said.contains("--jobs"), "{said}");
}

#[test]
fn a_budget_is_shown_whatever_the_environment_says() {
    let world = ProcessDeployment::start();
    let data = world.write("d.csv", "1,2,3\n");
    let job = world.create("one", 2, 1);
    let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let mut budget = quorate();
    budget.args(["party", "budget", "--store"]).arg(world.path("a"));
    let done = budget.env("QUORATE_AGGREGATOR", &world.aggregator).output().unwrap();
    assert!(text(&done.stdout).contains("nothing was spent"), "{}", text(&done.stderr));
}

#[test]
fn parties_that_take_any_job_begin_the_one_that_has_enough() {
    let world = ProcessDeployment::start();
    let five = world.create("five", 5, 1);
    let long = world.create("three rounds", 2, 3);
    let three = world.create("three", 3, 1);
    // One line: too few for the job of three rounds.
    let files = ["1,2,3\n", "10,20,30\n", "100,200,300\n"];
    let mut parties: Vec<ChildProcess> = Vec::new();
    for (name, text) in ["a", "b", "c"].into_iter().zip(files) {
        let file = world.write(&format!("{name}.csv"), text);
        parties.push(world.spawn(name, &file, &["--auto-join"]));
        if name == "b" {
            // These two suffice only for the job of three rounds, so one of them tries it.
            world.until(|| ["a", "b"].iter().any(|name| world.said(name, "is skipped")));
        }
    }
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let done = world.status(&three);
    assert_eq!(done["outcome"]["status"], "done");
    assert!(done["ended_ms"].as_u64() >= done["created_ms"].as_u64());
    for job in [&five, &long] {
        assert_eq!(world.status(job)["joined"], Value::Array(Vec::new()));
    }
    let list = world.job(&["--json", "list"]);
    let list: Vec<Value> = serde_json::from_slice(&list.stdout).unwrap();
    let titles: Vec<&str> = list.iter().filter_map(|job| job["title"].as_str()).collect();
    assert_eq!(titles, ["five", "three rounds", "three"], "the oldest first");
    // An ended job is erased when that is meant, and no other.
    let delete = |job: &str, more: &[&str]| {
        let done = world.job(&[&["delete", job], more].concat());
        (done.status.success(), text(&done.stderr))
    };
    assert!(matches!(delete(&five, &["--yes"]), (false, why) if why.contains("job cancel")));
    assert!(matches!(delete(&three, &[]), (false, why) if why.contains("--yes")));
    assert!(delete(&three, &["--yes"]).0);
    let gone = world.job(&["result", &three]);
    assert!(text(&gone.stderr).contains("UNKNOWN_JOB"), "{}", text(&gone.stderr));
    let blobs = world.path("agg/blobs");
    assert!(blobs.is_dir() && !blobs.join(&three).exists());
}

#[test]
fn a_party_takes_part_in_several_jobs_at_a_time() {
    let world = ProcessDeployment::start();
    let long = world.create("long", 2, 5000);
    let rows: String = (0..5000).map(|row| format!("{},{},1\n", row % 1000, row / 1000)).collect();
    let start = |name: &str| {
        let more = ["--auto-join", "--keep-running", "--jobs", "2", "--allow-reuse"];
        world.spawn(name, &world.write(&format!("{name}.csv"), &rows), &more)
    };
    let _parties = ["a", "b"].map(start);
    world.until(|| world.status(&long)["opened"].as_u64() > Some(2));
    let short = world.create("short", 2, 1);
    world.until(|| world.status(&short)["outcome"]["status"] == "done");
    assert!(world.status(&long)["outcome"].is_null());
    for job in [&long, &short] {
        assert!(world.said("a", &format!("{}: round 0", &job[..12])));
    }
}

#[test]
fn a_party_that_stays_takes_the_next_job_and_looks_again_at_a_changed_file() {
    let world = ProcessDeployment::start();
    let first = world.create("first", 2, 1);
    let files = ["a", "b"].map(|name| (name, world.write(&format!("{name}.csv"), "1,2,3\n")));
    let start = |(name, file): &(&str, PathBuf)| {
        world.spawn(name, file, &["--auto-join", "--keep-running"])
    };
    let _parties = files.each_ref().map(start);
    let done = |job: &str| world.status(job)["outcome"]["status"] == "done";
    world.until(|| done(&first));
    // What one exact sum holds enters no other.
    let again = world.create("again", 2, 1);
    world.until(|| files.iter().all(|(name, _)| world.said(name, "has summed the same values")));
    assert!(world.job(&["cancel", &again]).status.success());
    let second = world.create("second", 2, 2);
    world.until(|| files.iter().all(|(name, _)| world.said(name, "has 1 lines")));
    for (_, file) in &files {
        std::fs::write(file, "4,5,6\n7,8,9\n").unwrap();
    }
    world.until(|| done(&second));
}

/// The creator of jobs chooses the limits, and sees who takes part.
#[test]
fn a_party_refuses_a_second_sum_whether_its_numbers_fit_or_not() {
    let world = ProcessDeployment::start();
    let first = world.create("first", 2, 1);
    let files = [("a", "1,41,0\n"), ("b", "1,1,0\n")];
    let start = |(name, text)| {
        world.spawn(
            name,
            &world.write(&format!("{name}.csv"), text),
            &["--auto-join", "--keep-running"],
        )
    };
    let _parties = files.map(start);
    world.until(|| world.status(&first)["outcome"]["status"] == "done");
    for most in [500, 41, 40, 20] {
        let title = format!("at most {most}");
        let job = world.create_sum(&title, 2, &format!("max_abs = {most}\n"));
        world.until(|| {
            let joined = &world.status(&job)["joined"];
            assert_eq!(*joined, Value::Array(Vec::new()), "{title}");
            let log = world.log("a");
            log.lines().any(|line| line.contains(&title) && line.contains("summed the same values"))
        });
        assert!(world.job(&["cancel", &job]).status.success());
    }
}
