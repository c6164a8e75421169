//! The jobs that version 0.8.0 gave to its first authority alone go on, and stay guarded. `make upgrade` runs this.

use quorate_tests::testbed::{text, wait_until};

use super::assert_says;
use super::consortium::{BANKS, Consortium};
use crate::test_program;

const ROUNDS: u32 = 60;

fn deploy_earlier() -> Consortium {
    Consortium::deploy(
        std::env::var_os("QUORATE_EARLIER").expect("`make upgrade` sets QUORATE_EARLIER"),
    )
}

fn upgrade(all: &mut Consortium) {
    all.world.program = test_program().into();
    ["auth-1", "auth-2", "agg"].iter().for_each(|name| all.restart(name, ""));
}

#[test]
#[ignore = "needs an earlier program: make upgrade"]
fn a_threshold_job_and_a_payments_model_of_another_version_go_on() {
    let mut all = deploy_earlier();
    let training = all.train_payments(4.0).unwrap();
    let job = format!(
        "format = 2\ntitle = 't'\nscheme = 'elgamal'\nmodulus_bits = 32\nmax_parties = 3\nquorum = 3\n\
         [sum]\ndim = 2\nmax_abs = 999\nrounds = {ROUNDS}"
    );
    all.world.write("job.toml", &job);
    let job = all.create("job.toml").unwrap();
    for (value, bank) in (1..).zip(&BANKS[..3]) {
        let vectors: String = (0..ROUNDS).map(|round| format!("{value},{round}\n")).collect();
        all.world.write(&format!("{bank}-vectors.csv"), &vectors);
        all.join(bank, &job, "vectors", "");
    }
    wait_until("a first sum", || all.show(&job)["opened"] != 0);
    BANKS[..3].iter().for_each(|bank| all.world.kill(bank));
    assert!(all.show(&job)["outcome"].is_null());

    upgrade(&mut all);
    BANKS[..3].iter().for_each(|bank| all.join(bank, &job, "vectors", ""));
    BANKS[..3].iter().for_each(|bank| all.world.ends(bank));
    let last =
        all.world.run(&format!("job result {job} --round {} --token analyst.token", ROUNDS - 1));
    assert_says(&last, &format!("sum: [6,{}]", 3 * (ROUNDS - 1)));
    all.score_payments(&training).unwrap();

    // Only auth-1 lists these jobs, and that is enough.
    all.found("auth-0");
    all.succeed("auth-0", &["auth-2"]);
    all.change(&["auth-0"], &["auth-2"]);
    all.score_payments(&training).unwrap();
    all.count("elgamal", &BANKS, None).unwrap();
}

#[test]
#[ignore = "needs an earlier program: make upgrade"]
fn a_backup_of_the_first_authority_by_another_version_needs_an_acceptance() {
    let mut all = deploy_earlier();
    all.back_up("auth-1");
    all.back_up("auth-2");
    all.count("elgamal", &BANKS, None).unwrap();
    upgrade(&mut all);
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
#[ignore = "needs an earlier program: make upgrade"]
fn a_recovery_by_another_version_excuses_no_later_loss_of_the_first_authority() {
    let mut all = deploy_earlier();
    all.back_up("auth-2");
    all.count("pad", &BANKS, None).unwrap();
    all.recover("auth-2");
    let source = all.as_at(&["auth-1"]);
    all.maintain("auth-2", &format!("review{source}"));
    all.start("auth-2", "");
    all.count("elgamal", &BANKS, None).unwrap();
    upgrade(&mut all);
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
#[ignore = "needs an earlier program: make upgrade"]
fn a_review_of_the_first_authority_by_another_version_has_accepted_nothing() {
    let mut all = deploy_earlier();
    all.back_up("auth-1");
    all.count("elgamal", &BANKS, None).unwrap();
    all.recover("auth-1");
    let source = all.as_at(&["auth-2"]);
    assert_says(&all.maintain("auth-1", &format!("review{source}")), "the review is complete");
    all.start("auth-1", "");
    upgrade(&mut all);
    let refusal = "authority auth-1 does not know";
    assert_says(&all.count("elgamal", &BANKS[..3], None).unwrap_err(), refusal);
    assert_says(&text(&all.world.attempt("doctor --store bank1").stdout), refusal);
}

#[test]
#[ignore = "needs an earlier program: make upgrade"]
fn a_backup_beside_an_aggregator_of_another_version_needs_an_acceptance() {
    let mut all = deploy_earlier();
    all.world.program = test_program().into();
    all.restart("auth-1", "");
    all.restart("auth-2", "");
    all.back_up("auth-1");
    all.recover("auth-1");
    let source = all.as_at(&["auth-2"]);
    assert_says(&all.maintain("auth-1", &format!("review{source}")), "--accept-forgotten-sums");
}
