//! Tests what keeps a member from averaging the noise of sealed trees away, or going around it.

use quorate_tests::testbed::{Testbed, wait_until};

use super::sealed_models::{BANKS, assert_says, create, start, start_with_consent};
use super::tables::run_script;

const LIMIT: &str = "party decide --store bank-0 --sealed --trainings 2";
pub(super) const TRAIN: &str = "--train s.toml --parties 3";
pub(super) const SEALED: &str = "--train s.toml --parties 3 --sealed";
/// One round of trees, which has few leaves.
pub(super) const SHORT: &str = "--rounds 2 --depth 1";

pub(super) fn train(world: &mut Testbed, job: &str) {
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job}"));
    }
    BANKS.into_iter().for_each(|name| world.ends(name));
}

/// Returns the command by which the first bank checks a new job.
pub(super) fn check_new(world: &Testbed, flags: &str) -> String {
    format!("party --config bank-0.toml --check --job {}", create(world, flags))
}

fn add_rows(world: &Testbed, name: &str, rows: std::ops::Range<usize>) {
    let table = std::fs::read_to_string(world.path(&format!("{name}.csv"))).unwrap();
    let added: String = rows.map(|row| format!("{}.5,web,no\n", row % 700)).collect();
    world.write(&format!("{name}.csv"), &(table + &added));
}

#[test]
fn a_bank_limits_its_trainings_however_its_table_changes() {
    let mut world = start_with_consent();
    world.run(LIMIT);
    let (short, limit) = (format!("{SEALED} {SHORT}"), "the limit is 2");

    // The others never come, so this attempt opens nothing.
    let void = create(&world, &short);
    world.start("early", &format!("party --config bank-0.toml --job {void}"));
    wait_until("the bank to join", || world.log("agg").contains("party.joined"));
    world.run(&format!("job cancel {void}"));
    world.exits("early");

    let first = create(&world, &short);
    train(&mut world, &first);
    world.run(&check_new(&world, SEALED));
    world.run(&check_new(&world, "--from bank-0.json --sealed --rounds 500"));
    for flags in [&format!("{SEALED} --rounds 201"), "--from bank-0.json --sealed --rounds 501"] {
        let refused = world.fail(&check_new(&world, flags));
        assert_says(&refused, &["have been in 1 sealed", "counts as 2", limit]);
    }
    let second = create(&world, "--from bank-0.json --sealed --rounds 2");
    train(&mut world, &second);
    // A job that the bank has finished still returns its model.
    world.run(&format!("party --config bank-0.toml --job {second}"));
    let third = create(&world, &short);
    let refused = world.fail(&format!("party --config bank-0.toml --job {third}"));
    assert_says(&refused, &["BUDGET_SPENT", "have been in 2 sealed", limit, "only private jobs"]);

    add_rows(&world, "bank-0", 0..600);
    assert_says(&world.fail(&check_new(&world, &short)), &[limit]);
    world.run("party decide --store bank-0 --sealed --trainings 3");
    world.run(&check_new(&world, &short));
}

#[test]
fn a_bank_counts_the_trainings_of_each_month_in_its_window() {
    let mut world = start_with_consent();
    world.run(&format!("{LIMIT} --date day --window 2"));
    let short = format!("{SEALED} {SHORT}");
    let export = |world: &Testbed, last: usize| {
        for (bank, name) in BANKS.into_iter().enumerate() {
            let row = |month: usize, row: usize| {
                let (day, amount) = (1 + row % 28, (row * 37 + bank * 11) % 1000);
                let fraud = if amount > 700 { "yes" } else { "no" };
                format!("2026-0{month}-{day:02},{amount}.{month},web,{fraud}\n")
            };
            let rows = (last - 1..=last).flat_map(|month| (0..400).map(move |at| row(month, at)));
            let table = format!("day,amount,channel,fraud\n{}", String::from_iter(rows));
            world.write(&format!("{name}.csv"), &table);
        }
        format!("--data-set 2026-0{last}")
    };
    for last in [4, 5] {
        let (data_set, job) = (export(&world, last), create(&world, &short));
        for name in BANKS {
            world.start(name, &format!("party --config {name}.toml --job {job} {data_set}"));
        }
        BANKS.into_iter().for_each(|name| world.ends(name));
    }
    let check = |last| format!("{} {}", check_new(&world, &short), export(&world, last));
    assert_says(&world.fail(&check(5)), &["the budget 2026-04 have been in 2 sealed trainings"]);
    world.run(&check(6));
}

#[test]
fn no_job_file_gets_trees_of_a_retired_edition() {
    let world = start();
    let schema = std::fs::read_to_string(world.path("s.toml")).unwrap();
    let head = "title = 'old'\nmax_parties = 3\nquorum = 3";
    for edition in [1, 5, 6] {
        world.write(
            "j.toml",
            &format!("{head}\n[boost]\nedition = {edition}\n[boost.schema]\n{schema}"),
        );
        let why = format!("trees of edition {edition} are no longer trained; remove edition");
        assert_says(&world.fail("job create j.toml"), &[&why]);
    }
}

#[test]
fn noise_lets_no_job_past_the_decided_schema() {
    let world = start_with_consent();
    let head = "title = 'noisy'\nmax_parties = 3\nquorum = 3\nprivacy = { epsilon = 1.0 }";
    world
        .write("noisy.toml", &format!("{head}\nhistogram = {{ column = 'name', levels = ['a'] }}"));
    let refused = world.fail(&check_new(&world, "noisy.toml"));
    assert_says(&refused, &["keeps jobs to its schema", "column \"name\""]);
}

#[test]
fn a_restore_closes_the_count_of_trainings() {
    let mut world = start_with_consent();
    let short = format!("{SEALED} {SHORT}");
    let first = create(&world, &short);
    train(&mut world, &first);
    run_script("cp -a bank-0 old; rm bank-?.json", world.folder());
    let second = create(&world, &short);
    train(&mut world, &second);
    run_script("rm -r bank-0; mv old bank-0", world.folder());
    world.run("key rotate --store bank-0");
    let check = check_new(&world, &short);
    assert_says(&world.fail(&check), &["BUDGET_SPENT", "may lack sealed trainings"]);
    world.run("party budget --store bank-0 --limit 1");
    world.run(&check);
}
