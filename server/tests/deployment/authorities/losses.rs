//! No restore, replacement or addition of an authority lets a second sum reveal one bank.

use quorate_tests::testbed::wait_until;

use super::consortium::{BANKS, Consortium};
use super::{SOME_SCHEMES, assert_says};

const GUARDED: &str = "NO_COMPANIONS";
const COMPLETE: &str = "the review is complete";

/// Asks for each scheme's exact sum without one bank, and requires that it fails for this `reason`.
#[track_caller]
fn assert_refused(all: &mut Consortium, schemes: &[&str], reason: &str) {
    for scheme in schemes {
        assert_says(&all.count(scheme, &BANKS[..3], None).unwrap_err(), reason);
    }
}

/// Restores an authority with the help of one other. Returns whether its review is complete and its accounts are open.
fn restore(all: &mut Consortium, name: &str, source: &str) -> bool {
    all.recover(name);
    complete_restore(all, name, source)
}

fn complete_restore(all: &mut Consortium, name: &str, source: &str) -> bool {
    let source = all.as_at(&[source]);
    let is_complete = all.maintain(name, &format!("review{source}")).contains(COMPLETE);
    let accounts = all.world.attempt(&format!("authority accounts --store {name}{source}"));
    assert_eq!(accounts.status.success(), is_complete, "{accounts:?}");
    all.start(name, "");
    is_complete
}

/// Replaces all authorities with one whose operator accepts the loss of every earlier job.
fn start_anew(all: &mut Consortium, name: &str) {
    all.found(name);
    all.succeed(name, &[]);
    all.world.kill(name);
    let said = all.maintain(name, "review --accept-forgotten-sums");
    assert!(!said.contains(COMPLETE) && !all.maintain(name, "review").contains(COMPLETE), "{said}");
    all.maintain(name, "accounts --in-full agg/operator.token");
    all.start(name, "");
}

/// The changes add up, so that in the end no authority has its sums from a job.
fn change_each_authority(schemes: &[&str]) {
    let mut all = Consortium::deploy();
    all.back_up("auth-1");
    all.back_up("auth-2");
    for scheme in schemes {
        all.count(scheme, &BANKS, None).unwrap();
    }

    // Add one whose name sorts first, and one whose name sorts last.
    for name in ["auth-0", "auth-9"] {
        all.found(name);
        all.change(&[name], &[]);
        assert_refused(&mut all, schemes, GUARDED);
    }

    // An added authority cannot complete a review.
    assert!(!restore(&mut all, "auth-1", "auth-0"));
    assert_refused(&mut all, schemes, "lacks earlier sums");
    all.world.kill("auth-1");
    assert!(complete_restore(&mut all, "auth-1", "auth-2"));
    assert_refused(&mut all, schemes, GUARDED);
    assert!(restore(&mut all, "auth-2", "auth-1"));
    assert_refused(&mut all, schemes, GUARDED);

    // An added authority replaces another only as a successor.
    all.change(&[], &["auth-1", "auth-9"]);
    assert_refused(&mut all, schemes, "authority auth-0 does not know");
    all.succeed("auth-0", &["auth-2"]);
    assert_refused(&mut all, schemes, GUARDED);
    all.found("auth-3");
    all.succeed("auth-3", &["auth-0"]);
    all.change(&["auth-3"], &["auth-2"]);
    assert_refused(&mut all, schemes, GUARDED);

    // Only an acceptance of this very loss lets the sum open.
    start_anew(&mut all, "auth-4");
    all.change(&["auth-4"], &["auth-0", "auth-3"]);
    for scheme in schemes {
        all.count(scheme, &BANKS[..3], None).unwrap();
    }
}

#[test]
fn no_change_of_authorities_opens_a_threshold_sum_without_one_bank() {
    change_each_authority(&SOME_SCHEMES);
}

#[test]
fn an_earlier_acceptance_excuses_no_later_loss() {
    let mut all = Consortium::deploy();
    start_anew(&mut all, "auth-3");
    all.count("elgamal", &BANKS, None).unwrap();
    all.change(&["auth-3"], &["auth-1", "auth-2"]);
    assert_refused(&mut all, &SOME_SCHEMES, "authority auth-3 does not know");
}

#[test]
fn a_source_that_has_lost_sums_itself_completes_no_review() {
    let mut all = Consortium::deploy();
    all.back_up("auth-1");
    all.back_up("auth-2");
    all.count("elgamal", &BANKS, None).unwrap();
    all.recover("auth-2");
    all.maintain("auth-2", "review --keep-parties --accept-forgotten-sums");
    all.maintain("auth-2", "accounts --in-full agg/operator.token");
    all.start("auth-2", "");
    assert!(!restore(&mut all, "auth-1", "auth-2"));
    assert_refused(&mut all, &SOME_SCHEMES, "lacks earlier sums");
}

#[test]
fn a_complete_review_opens_no_accounts_from_an_authority_that_came_later() {
    let mut all = Consortium::deploy();
    all.back_up("auth-1");
    all.count("pad", &BANKS, Some(2.5)).unwrap();
    all.found("auth-3");
    all.change(&["auth-3"], &[]);
    all.recover("auth-1");
    let witness = all.as_at(&["auth-2"]);
    assert_says(&all.maintain("auth-1", &format!("review{witness}")), COMPLETE);
    let newcomer = all.as_at(&["auth-3"]);
    assert_says(
        &all.world.fail(&format!("authority accounts --store auth-1{newcomer}")),
        "--in-full",
    );
    all.maintain("auth-1", &format!("accounts{newcomer} --in-full agg/operator.token"));
    all.start("auth-1", "--max-epsilon 3 --any-data-set");
    assert_says(&all.count("pad", &BANKS, Some(2.5)).unwrap_err(), "BUDGET_SPENT");
}

#[test]
fn a_successor_must_know_a_sum_whose_result_the_parties_have_not_fetched() {
    let mut all = Consortium::deploy();
    let job = "format = 2\ntitle = 'h'\nmax_parties = 4\nquorum = 4\nexact = true\n[histogram]\ncolumn = 'amount'\nedges = [500]\nmax_rows = 1000";
    all.world.write("job.toml", job);
    let job = all.create("job.toml").unwrap();
    // The only round stays open while one party is paused.
    all.join("network", &job, "amounts", "--data-set pad");
    all.await_listed(&job, "joined", "network");
    all.world.signal("network", "-STOP");
    all.found("auth-3");
    all.succeed("auth-3", &["auth-1"]);
    BANKS[..3].iter().for_each(|bank| all.join(bank, &job, "amounts", "--data-set pad"));
    for bank in &BANKS[..3] {
        wait_until("the receipt", || all.world.log(bank).contains("receipt checked"));
        all.world.kill(bank);
    }
    all.world.signal("network", "-CONT");
    all.world.ends("network");
    all.change(&["auth-3"], &["auth-1", "auth-2"]);
    assert_refused(&mut all, &["pad"], "authority auth-3 does not know");
}

mod long {
    #[test]
    fn no_change_of_authorities_opens_a_sum_of_any_scheme_without_one_bank() {
        super::change_each_authority(&super::super::ALL_SCHEMES);
    }
}
