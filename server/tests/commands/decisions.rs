//! Tests what `quorate party decide` stores, and how a bank returns after a restore.

use quorate_tests::testbed::Testbed;
use serde_json::{Value, json};

use super::invented_rows::{SEALED, SHORT, TRAIN, check_new, train};
use super::sealed_models::{BANKS, assert_says, create, run_loudly, start_with_default_policy};
use super::tables::run_script;
use super::test_program;

const DECIDE: &str = "party decide --store bank-0";

fn check_private(world: &Testbed, epsilon: u32) -> String {
    check_new(world, &format!("{TRAIN} {SHORT} --epsilon {epsilon}"))
}

#[test]
fn a_decision_binds_every_run_until_its_owner_changes_it() {
    let mut world = start_with_default_policy();
    world.fail("party decide --store typo --withdraw");
    assert_says(&world.fail(&format!("{DECIDE} --sealed")), &["add --schema"]);
    let said = world.run(&format!("{DECIDE} --schema s.toml --private 4"));
    assert_says(&said, &["at most epsilon 4 on a row", "predict fraud from amount, channel"]);
    let stored: Value = serde_json::from_str(&world.run(&format!("{DECIDE} --json"))).unwrap();
    assert_eq!(stored["decision"]["level"], json!({ "private": { "epsilon": 4.0 } }));
    assert_eq!(stored["text"], said.trim());

    let sealed = check_new(&world, &format!("{SEALED} {SHORT}"));
    assert_says(&world.fail(&sealed), &["needs your consent to sealed"]);
    let first = create(&world, &format!("{TRAIN} {SHORT} --epsilon 3"));
    train(&mut world, &first);
    let again = check_private(&world, 3);
    for flags in ["", "--data-set fresh", "--data-set 2031-01"] {
        let refused = world.fail(&format!("{again} {flags}"));
        assert_says(
            &refused,
            &["BUDGET_SPENT", "its limit is 4", "`quorate party decide --private`"],
        );
    }
    assert_says(
        &world.fail("party budget --store bank-0 --limit 9"),
        &["the policy's budget is 4"],
    );
    let small = check_private(&world, 1);
    world.run(&small);

    world.run(&format!("{DECIDE} --private 6"));
    world.run(&again);
    world.run(&format!("{DECIDE} --sealed --trainings 1"));
    world.run(&sealed);
    let long = check_new(&world, &format!("{SEALED} --rounds 201"));
    assert_says(&world.fail(&long), &["counts as 2", "the limit is 1"]);
    assert_says(&world.run(&format!("{DECIDE} --withdraw")), &["the default policy"]);
    assert_says(&world.fail(&sealed), &["needs your consent to sealed"]);
    assert_eq!(world.run("log --store bank-0 --kind decision.changed").lines().count(), 4);
}

#[test]
fn a_bank_that_cannot_prove_its_store_current_returns_with_a_closed_budget() {
    let mut world = start_with_default_policy();
    for name in BANKS {
        world.run(&format!("party decide --store {name} --schema s.toml --private 4"));
    }
    let settings = std::fs::read_to_string(world.path("bank-0.toml")).unwrap();
    world.write("bank-0.toml", &format!("rollback-guard = \"guard\"\n{settings}"));
    let job = create(&world, &format!("{TRAIN} {SHORT} --epsilon 1"));
    train(&mut world, &job);
    let (check, store) = (check_private(&world, 1), "--store bank-0 --rollback-guard guard");
    let reopen = || {
        assert_says(
            &world.fail(&check),
            &["BUDGET_SPENT", "was restored", "`quorate party budget"],
        );
        world.run(&format!("party budget {store} --limit 2"));
        world.run(&check);
    };

    run_script("rm -r guard", world.folder());
    assert_says(&world.fail(&check), &["quorate key rotate"]);
    world.run(&format!("key rotate {store}"));
    reopen();

    run_script(
        "rm -r guard bank-0
        for own in auth-1 auth-2; do quorate invite bank-0 --replace --store $own; done >invitations
        quorate join --store bank-0 --rollback-guard guard <invitations",
        world.folder(),
    );
    world.run(&format!("party decide {store} --schema s.toml --private 4"));
    reopen();
}

#[test]
fn a_trial_shows_what_hiding_whole_customers_costs() {
    let world = Testbed::new(test_program());
    for (bank, name) in BANKS.into_iter().enumerate() {
        let row = |row: usize| {
            let amount = (row * 37 + bank * 11) % 1000;
            format!("{name}-{},{amount},{}\n", row / 5, u8::from(amount > 700))
        };
        let rows = String::from_iter((0..1000).map(row));
        world.write(&format!("{name}.csv"), &format!("card,amount,fraud\n{rows}"));
    }
    let schema = world.run("schema infer --exact bank-0.csv --target fraud --customer card");
    assert_eq!(schema.matches("card").count(), 1);
    assert_says(&schema, &["\ncustomer = \"card\"\n"]);
    let tables = "bank-0.csv bank-1.csv bank-2.csv --target fraud --customer card";
    let said = run_loudly(&world, &format!("train {tables} {SHORT} --epsilon 4"));
    assert_says(&said, &["AP by row"]);
    assert!(!std::fs::read_to_string(world.path("model.json")).unwrap().contains("\"card\""));
}
