//! The programs of users ignore the test switches, although they share their libraries with the tests.

use std::process::Command;

use quorate_tests::testbed::{ANY_JOB, NOISE_SEED, Testbed, text};

use super::test_program;

const USERS_PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
const SUM: &str = "title = 't'\nmax_parties = 3\nquorum = 3\n[sum]\ndim = 3\nmax_abs = 1000\n";

struct SumDeployment {
    testbed: Testbed,
    authority: String,
}

impl SumDeployment {
    fn start(program: &str, job: &str) -> Self {
        let mut testbed = Testbed::new(program);
        let authority = testbed.authority("auth-1").serve();
        testbed.aggregator_url = Some(testbed.aggregator("agg", &[&authority]).serve());
        testbed.write("job.toml", job);
        testbed.write("rows.csv", "1,2,3\n");
        Self { testbed, authority }
    }

    /// Returns a party that has this switch.
    fn party(&self, name: &str, flags: &str, (variable, value): (&str, &str)) -> Command {
        let known = format!("--name {name} --store {name} --authority {}", self.authority);
        let mut party = self.testbed.command(&format!("party {known} --data rows.csv {flags}"));
        party.env(variable, value);
        party
    }

    /// Runs the job with three such parties, and returns its sum.
    fn sum(mut self, flags: &str, switch: (&str, &str)) -> String {
        let job = self.testbed.run("job create job.toml");
        let names = ["a", "b", "c"];
        for name in names {
            let mut party = self.party(name, &format!("{flags} --job {job}"), switch);
            self.testbed.start_command(name, &mut party);
        }
        names.into_iter().for_each(|name| self.testbed.ends(name));
        let result = self.testbed.run(&format!("job result {job}"));
        result.lines().find(|line| line.contains("sum: [")).expect(&result).to_owned()
    }
}

#[test]
fn only_the_test_program_repeats_its_noise() {
    let job = format!("{SUM}[privacy]\ndata_set = 'd'\nepsilon = 1.0\nclip = 1000.0\n");
    let sum = |program| SumDeployment::start(program, &job).sum("", (NOISE_SEED, "7"));
    assert_eq!(sum(test_program()), sum(test_program()));
    assert_ne!(sum(USERS_PROGRAM), sum(USERS_PROGRAM));
}

#[test]
fn only_the_test_program_switches_a_check_off() {
    let mutant = ("QUORATE_MUTANT", "Minima");
    let sum = SumDeployment::start(test_program(), SUM).sum("--min-k 4", mutant);
    assert!(sum.contains("sum: [3,6,9]"), "{sum}");

    let world = SumDeployment::start(USERS_PROGRAM, SUM);
    let flags = format!("--min-k 4 --job {}", world.testbed.run("job create job.toml"));
    let done = world.party("a", &flags, mutant).output().unwrap();
    let error = text(&done.stderr);
    assert!(!done.status.success() && error.contains("MANIFEST_BELOW_MINIMA"), "{error}");
}

#[test]
fn only_the_test_program_accepts_a_weak_scheme() {
    let job =
        format!("scheme = 'paillier-512-insecure'\n{SUM}[threshold]\nholders = 3\nthreshold = 3\n");
    SumDeployment::start(test_program(), &job).testbed.run("job create job.toml");
    let error = SumDeployment::start(USERS_PROGRAM, &job).testbed.fail("job create job.toml");
    assert!(error.contains("\"paillier-512-insecure\" is unknown"), "{error}");
}

#[test]
fn only_the_test_program_allows_any_job_by_a_variable() {
    let job = "title = 't'\nmax_parties = 3\nquorum = 3\nexact = true\n[histogram]\ncolumn = 'a'\nedges = [1]\n";
    for (program, is_allowed) in [(test_program(), true), (USERS_PROGRAM, false)] {
        let world = SumDeployment::start(program, job);
        world.testbed.write("rows.csv", "a\n1\n");
        let flags = format!("--check --job {}", world.testbed.run("job create job.toml"));
        let done = world.party("a", &flags, (ANY_JOB, "1")).output().unwrap();
        let said = text(&done.stderr);
        assert_eq!(done.status.success(), is_allowed, "{said}");
        assert_eq!(said.contains("needs your consent to exact"), !is_allowed, "{said}");
    }
}
