//! Tests what a store without a decision allows, and how its owner consents to more.

use quorate_runtime::store::folder::records;
use quorate_tests::testbed::{Testbed, wait_until};
use serde_json::Value;

use super::invented_rows::{SEALED, SHORT, TRAIN, check_new, train};
use super::released::{fixture, tar};
use super::sealed_models::{BANKS, assert_says, create, run_loudly, start_with_default_policy};
use super::test_program;

const SUM: &str = "title = 'rows'\nmax_parties = 3\nquorum = 3\n[sum]\ndim = 3\nmax_abs = 1000\n";

#[test]
fn one_job_without_options_is_private_and_spends_the_budget_of_all_rows() {
    let mut world = start_with_default_policy();
    let said = run_loudly(&world, &format!("job create {TRAIN} {SHORT}"));
    assert_says(&said, &["private, with epsilon 4", "--date"]);
    train(&mut world, &said[..64]);
    assert_says(&world.run("card bank-0.json"), &["Protection: private", "epsilon 4.000"]);
    let next = check_new(&world, &format!("{TRAIN} --model bayes --epsilon 0.5"));
    for flags in ["", "--data-set other"] {
        let refused = world.fail(&format!("{next} {flags}"));
        assert_says(&refused, &["BUDGET_SPENT", "its limit is 4", "decide --date"]);
    }
    world.run("party decide --store bank-0 --private 5");
    world.run(&next);
}

#[test]
fn a_weaker_job_waits_for_each_owners_consent() {
    let mut world = start_with_default_policy();
    for (flags, protection) in [
        ("--exact", "exact"),
        ("--sealed", "sealed"),
        ("--model logistic --shared-noise", "shared noise"),
        ("--model id3 --scheme secagg-plus", "shared noise"),
    ] {
        let job = create(&world, &format!("{TRAIN} {flags}"));
        let refused = world.fail(&format!("party --config bank-0.toml --job {job}"));
        let consent = format!("needs your consent to {protection}");
        assert_says(&refused, &[&consent, "quorate party approve", "quorate party decide"]);
        world.run(&format!("job cancel {job}"));
    }
    assert!(!world.log("agg").contains("party.joined"));

    let job = create(&world, &format!("{SEALED} {SHORT}"));
    world.start("bank-0", "party --config bank-0.toml --auto-join");
    wait_until("the job to wait", || world.log("bank-0").contains("quorate party approve"));
    let approval = world.run(&format!("party approve --store bank-0 {job} --yes"));
    assert_says(&approval, &["rebuild frauds"]);
    for name in &BANKS[1..] {
        world.run(&format!("party decide --store {name} --schema s.toml --sealed"));
        world.start(name, &format!("party --config {name}.toml --job {job}"));
    }
    BANKS.into_iter().for_each(|name| world.ends(name));
    // An approval covers one job.
    let next = check_new(&world, &format!("{SEALED} {SHORT}"));
    assert_says(&world.fail(&next), &["needs your consent to sealed"]);
}

#[test]
fn no_sum_reads_a_table_and_none_gets_vectors_that_its_owner_has_not_offered() {
    let mut world = start_with_default_policy();
    world.write("sum.toml", SUM);
    world.write("table.csv", "amount,channel,fraud\n1,2,0\n");
    world.write("vectors.csv", "1,2,0\n");
    let check = check_new(&world, "sum.toml");
    world.write("years.csv", "amount,2025,fraud\n1,2,0\n");
    for table in ["table.csv", "years.csv"] {
        assert_says(
            &world.fail(&format!("{check} --data {table}")),
            &["would send its single rows"],
        );
    }
    world.run(&format!("{check} --data table.csv --columns amount,channel,fraud"));
    world.run(&format!("{check} --data vectors.csv"));

    world.start("any", "party --config bank-1.toml --data vectors.csv --auto-join");
    wait_until("the sum to wait", || world.log("any").contains("consent to vectors"));
    let titled = world.fail("party --config bank-2.toml --data vectors.csv --job-title rows");
    assert_says(&titled, &["consent to vectors"]);
    let prefix = &create(&world, "sum.toml")[..12];
    let guessed =
        world.fail(&format!("party --config bank-2.toml --data vectors.csv --job {prefix}"));
    assert_says(&guessed, &["consent to vectors"]);
    assert!(!world.log("agg").contains("party.joined"));

    world.write("pair.toml", &SUM.replace("quorum = 3", "quorum = 2"));
    let pair = check_new(&world, "pair.toml") + " --data vectors.csv";
    assert_says(&world.fail(&pair), &["--seen-alone"]);
    world.run(&format!("{pair} --seen-alone"));
}

#[test]
fn a_private_job_takes_no_repeating_identifier_and_no_seed() {
    let mut world = start_with_default_policy();
    let check = check_new(&world, &format!("{TRAIN} {SHORT}"));
    world.run(&check);
    let seeded = format!("{check} --insecure-noise-seed {}", "07".repeat(32));
    assert_says(&world.fail(&seeded), &["forbids the insecure flags"]);

    // These columns are also those of a bank's accounts.
    let row = |row: usize| format!("DE{:08},Firm,0,{},web,no\n", row / 10 * 7919, row % 1000);
    let rows = String::from_iter((0..1000).map(row));
    world.write("bank-0.csv", &format!("account,name,flag,amount,channel,fraud\n{rows}"));
    assert_says(&world.fail(&check), &["--customer account", "Nothing was sent"]);
    world.run(&format!("{check} --schema s.toml"));

    // A bank that waits for payments jobs starts with such a file, and stops when it gets the training.
    world.run("party decide --store bank-0 --payments --private 4");
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --auto-join"));
    }
    wait_until("the bank to stop", || world.log("bank-0").contains("--customer account"));
}

/// The store is a party of `format-6` with a limit of 2.5, after its upgrade.
#[tokio::test]
async fn an_upgraded_store_keeps_its_budget_and_its_approved_jobs() -> anyhow::Result<()> {
    let mut folder = Testbed::new(test_program());
    folder.has_default_policy = true;
    tar(&["-xzf", &fixture("6-upgraded")], folder.folder())?;
    folder.run("party budget --store bank --limit 1");
    let policy: Value = serde_json::from_str(&folder.run("party decide --store bank --json"))?;
    assert_says(policy["text"].as_str().unwrap_or_default(), &["at most epsilon 2.5 on a row"]);
    assert_eq!(records(&folder.path("bank"), "earlier-job").await?.len(), 1);
    Ok(())
}
