//! The jobs that version 0.8.0 gave to its first authority alone go on, and stay guarded.
//!
//! `server/tests/released/make_upgrades.py` tells the past of each deployment.

use std::collections::BTreeMap;

use quorate_tests::testbed::text;

use super::assert_says;
use super::consortium::{BANKS, Consortium};

const ROUNDS: u32 = 60;

#[test]
fn a_threshold_job_and_a_payments_model_of_0_8_0_go_on() {
    let mut all = Consortium::upgrade("running");
    let jobs = std::fs::read(all.world.path("jobs.json")).unwrap();
    let jobs: BTreeMap<String, String> = serde_json::from_slice(&jobs).unwrap();
    let job = &jobs["sum"];
    let training = &jobs["payments"];
    assert!(all.show(job)["outcome"].is_null());
    BANKS[..3].iter().for_each(|bank| all.join(bank, job, "vectors", ""));
    BANKS[..3].iter().for_each(|bank| all.world.ends(bank));
    let last =
        all.world.run(&format!("job result {job} --round {} --token analyst.token", ROUNDS - 1));
    assert_says(&last, &format!("sum: [6,{}]", 3 * (ROUNDS - 1)));
    all.score_payments(training).unwrap();

    // Only auth-1 lists these jobs, and that is enough.
    all.found("auth-0");
    all.succeed("auth-0", &["auth-2"]);
    all.change(&["auth-0"], &["auth-2"]);
    all.score_payments(training).unwrap();
    all.count("elgamal", &BANKS, None).unwrap();
}

#[test]
fn a_backup_of_the_first_authority_by_0_8_0_needs_an_acceptance() {
    let mut all = Consortium::upgrade("backed-up");
    let review = |all: &mut Consortium, name: &str, source: &str, flags: &str| {
        let source = all.as_at(&[source]);
        let said = all.maintain(name, &format!("review{source} {flags}"));
        all.start(name, "");
        said
    };
    all.recover("auth-2");
    assert_says(&review(&mut all, "auth-2", "auth-1", ""), "the review is complete");
    all.recover("auth-1");
    let said = review(&mut all, "auth-1", "auth-2", "");
    assert!(said.contains("--accept-forgotten-sums") && !said.contains("complete"), "{said}");
    assert_says(&all.count("elgamal", &BANKS[..3], None).unwrap_err(), "lacks earlier sums");
    all.world.kill("auth-1");
    assert_says(&review(&mut all, "auth-1", "auth-2", "--accept-forgotten-sums"), "may lack sums");
    all.count("pad", &BANKS, None).unwrap();
}

#[test]
fn a_recovery_by_0_8_0_excuses_no_later_loss_of_the_first_authority() {
    let mut all = Consortium::upgrade("second-recovered");
    all.change(&[], &["auth-1"]);
    assert_says(
        &all.count("elgamal", &BANKS[..3], None).unwrap_err(),
        "authority auth-2 does not know",
    );

    all.succeed("auth-2", &[]);
    all.world.kill("auth-2");
    all.maintain("auth-2", "review --accept-forgotten-sums");
    all.start("auth-2", "");
    all.count("elgamal", &BANKS[..3], None).unwrap();
    assert_says(&all.count("pad", &BANKS[..3], None).unwrap_err(), "NO_COMPANIONS");
}

#[test]
fn a_review_of_the_first_authority_by_0_8_0_has_accepted_nothing() {
    let mut all = Consortium::upgrade("first-recovered");
    let refusal = "authority auth-1 does not know";
    assert_says(&all.count("elgamal", &BANKS[..3], None).unwrap_err(), refusal);
    assert_says(&text(&all.world.attempt("doctor --store bank1").stdout), refusal);
}

#[test]
fn a_backup_beside_an_aggregator_of_0_8_0_needs_an_acceptance() {
    let mut all = Consortium::upgrade("half-upgraded");
    all.recover("auth-1");
    let source = all.as_at(&["auth-2"]);
    assert_says(&all.maintain("auth-1", &format!("review{source}")), "--accept-forgotten-sums");
}
