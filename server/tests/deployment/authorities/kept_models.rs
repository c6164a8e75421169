//! Maintenance names the models that it ends, and a bank keeps a model that it has paid for.

use super::assert_says;
use super::consortium::{BANKS, Consortium};

#[test]
fn a_payments_model_scores_until_its_own_authority_is_retired_and_everybody_is_warned() {
    let mut all = Consortium::deploy();
    let training = all.train_payments(4.0).unwrap();
    let warning =
        format!("payments model of job {training:.12} stops scoring once auth-1 is retired");
    // The successor's name sorts first, but it has no tally.
    all.found("auth-0");
    for source in ["auth-2", "auth-1"] {
        assert_says(&all.succeed("auth-0", &[source]), &warning);
    }
    let said = all.change(&["auth-0"], &["auth-2"]).concat();
    assert!(!said.contains("stops scoring"), "{said}");
    all.score_payments(&training).unwrap();
    all.change(&[], &["auth-1"]).iter().for_each(|said| assert_says(said, &warning));
    assert_says(&all.score_payments(&training).unwrap_err(), "scores only with authority auth-1");
    // The scoring job, which only auth-1 knew, does not count as lost.
    all.count("elgamal", &BANKS, None).unwrap();
}

#[test]
fn one_banks_retirement_ends_all_scores_once_the_authority_has_its_notice() {
    let mut all = Consortium::deploy();
    let training = all.train_payments(4.0).unwrap();
    let retire = format!("model retire {training} --store bank3");
    all.world.kill("auth-1");
    let said = all.succeed_with(&retire, "");
    assert_says(&said, "repeat this command");
    assert!(!said.contains("scores no further payment"), "{said}");
    all.start("auth-1", "");
    let running = all.create(&format!("--predict {training}")).unwrap();
    for _ in 0..2 {
        assert_says(&all.world.run(&retire), "scores no further payment");
    }
    assert_says(&all.score_payments(&training).unwrap_err(), "is retired by bank3");
    // A job that was approved before the notice goes on without that bank.
    all.join("network", &running, "later", "--scores scores.csv");
    BANKS[..3].iter().for_each(|bank| all.join(bank, &running, "later", ""));
    BANKS.iter().for_each(|party| all.world.exits(party));
    let scores = std::fs::read_to_string(all.world.path("scores.csv")).unwrap();
    assert_says(&scores, "is retired by bank3");
    assert!(!all.world.log("auth-1").contains("query.released"));
}

#[test]
fn a_restarted_bank_gets_its_verified_result_although_an_authority_is_lost_or_retired() {
    let mut all = Consortium::deploy();
    let job = "format = 2\ntitle = 'h'\nmax_parties = 3\nquorum = 3\n[histogram]\ncolumn = 'amount'\nedges = [500]\n\
               [privacy]\ndata_set = 'd'\nepsilon = 1.0";
    all.world.write("job.toml", job);
    let job = all.create("job.toml").unwrap();
    // The only round stays open while bank3 is paused.
    all.join("bank3", &job, "amounts", "");
    all.await_listed(&job, "joined", "bank3");
    all.world.signal("bank3", "-STOP");
    BANKS[..2].iter().for_each(|bank| all.join(bank, &job, "amounts", ""));
    for bank in &BANKS[..2] {
        all.await_listed(&job, "submitted", bank);
        all.world.kill(bank);
    }
    all.world.signal("bank3", "-CONT");
    all.world.ends("bank3");
    all.world.kill("auth-2");
    all.succeed_with("join --store bank2 --retire auth-2", "");
    let find_result = |all: &Consortium, bank: &str| {
        let log = all.world.log(bank);
        log.lines().find(|line| line.starts_with("done after 1 rounds")).unwrap().to_owned()
    };
    for bank in &BANKS[..2] {
        all.join(bank, &job, "amounts", "");
        all.world.ends(bank);
        assert_eq!(find_result(&all, bank), find_result(&all, "bank3"));
    }
}
