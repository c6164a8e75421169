//! Tests what keeps a member from averaging the noise of sealed trees away, or going around it.

use quorate_tests::testbed::{Testbed, wait_until};

use super::sealed_models::{BANKS, SAFE_SETTING, assert_says, create, run_loudly, start};
use super::tables::run_script;

const LIMITED: &str = "\nrequire-sealed = true\nmax-sealed-trainings = 2\n";
pub(super) const TRAIN: &str = "--train s.toml --parties 3";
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

/// Replaces a setting of the first bank.
pub(super) fn change_setting(world: &Testbed, from: &str, to: &str) {
    let settings = std::fs::read_to_string(world.path("bank-0.toml")).unwrap();
    assert!(settings.contains(from), "{settings}");
    world.write("bank-0.toml", &settings.replace(from, to));
}

fn add_rows(world: &Testbed, name: &str, rows: std::ops::Range<usize>) {
    let table = std::fs::read_to_string(world.path(&format!("{name}.csv"))).unwrap();
    let added: String = rows.map(|row| format!("{}.5,web,no\n", row % 700)).collect();
    world.write(&format!("{name}.csv"), &(table + &added));
}

#[test]
fn a_bank_limits_its_trainings_until_its_table_changes_much() {
    let mut world = start();
    change_setting(&world, SAFE_SETTING, LIMITED);
    let (short, limit) = (format!("{TRAIN} {SHORT}"), "--max-sealed-trainings is 2");

    // The others never come, so this attempt opens nothing.
    let void = create(&world, &short);
    world.start("early", &format!("party --config bank-0.toml --job {void}"));
    wait_until("the bank to join", || world.log("agg").contains("party.joined"));
    world.run(&format!("job cancel {void}"));
    world.exits("early");

    let first = create(&world, &short);
    train(&mut world, &first);
    world.run(&check_new(&world, TRAIN));
    world.run(&check_new(&world, "--from bank-0.json --rounds 500"));
    for flags in [&format!("{TRAIN} --rounds 201"), "--from bank-0.json --rounds 501"] {
        let refused = world.fail(&check_new(&world, flags));
        assert_says(&refused, &["has had 1 sealed", "counts as 2", limit]);
    }
    let second = create(&world, "--from bank-0.json --rounds 2");
    train(&mut world, &second);
    // A job that the bank has finished still returns its model.
    world.run(&format!("party --config bank-0.toml --job {second}"));
    let third = create(&world, &short);
    let refused = world.fail(&format!("party --config bank-0.toml --job {third}"));
    assert_says(&refused, &["BUDGET_SPENT", "has had 2 sealed", limit]);

    let old = std::fs::read_to_string(world.path("bank-0.csv")).unwrap();
    add_rows(&world, "bank-0", 0..100);
    assert_says(&world.fail(&(check_new(&world, &short) + " --seen-alone")), &[limit]);
    world.write("bank-0.csv", &old);
    BANKS.into_iter().for_each(|name| add_rows(&world, name, 0..600));
    let changed = create(&world, &short);
    train(&mut world, &changed);
    world.run(&check_new(&world, &short));

    // A return to the earlier table is no change, and without a limit the bank only warns.
    world.write("bank-0.csv", &old);
    assert_says(&world.fail(&check_new(&world, &short)), &["has had 3 sealed", limit]);
    change_setting(&world, LIMITED, "\n");
    let warning = "set --max-sealed-trainings 10";
    let [few, many] = [1400, 1401].map(|trees| format!("{TRAIN} --rounds {trees}"));
    assert!(!run_loudly(&world, &check_new(&world, &few)).contains(warning));
    let advice = format!(
        "With each training, a party that invents rows can rebuild more of your rare rows, and \
         only private trees (--epsilon) bound that; to slow it, {warning}"
    );
    assert_says(&run_loudly(&world, &check_new(&world, &many)), &["counts as 8", advice.as_str()]);
}

#[test]
fn a_bank_counts_the_trainings_of_each_month_in_its_window() {
    let mut world = start();
    change_setting(&world, SAFE_SETTING, LIMITED);
    let short = format!("{TRAIN} {SHORT}");
    let export = |world: &Testbed, months: &[usize]| {
        for (bank, name) in BANKS.into_iter().enumerate() {
            let row = |month: usize, row: usize| {
                let (day, amount) = (1 + row % 28, (row * 37 + bank * 11) % 1000);
                let fraud = if amount > 700 { "yes" } else { "no" };
                format!("2026-0{month}-{day:02},{amount}.{month},web,{fraud}\n")
            };
            let rows = months.iter().flat_map(|month| (0..400).map(|at| row(*month, at)));
            let table = format!("day,amount,channel,fraud\n{}", String::from_iter(rows));
            world.write(&format!("{name}.csv"), &table);
        }
        format!("--data-set 2026-0{}", months[months.len() - 1])
    };
    let warning = "the rows of 2026-04 have been in 2 sealed trainings";
    for (months, is_warned) in [(&[3, 4][..], false), (&[4, 5], false), (&[4, 5, 6], true)] {
        let (data_set, job) = (export(&world, months), create(&world, &short));
        for name in BANKS {
            world.start(name, &format!("party --config {name}.toml --job {job} {data_set}"));
        }
        BANKS.into_iter().for_each(|name| world.ends(name));
        assert_eq!(world.log("bank-0").contains(warning), is_warned, "{}", world.log("bank-0"));
    }
    let check = |months| {
        let data_set = export(&world, months);
        run_loudly(&world, &format!("{} {data_set}", check_new(&world, &short)))
    };
    assert_says(&check(&[5, 6, 7]), &["the rows of 2026-05 have been in 2", "more than 2"]);
    assert!(!check(&[6, 7]).contains("have been in"));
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
fn noise_lets_no_job_past_the_schema_file_or_into_single_rows() {
    let mut world = start();
    let head = "format = 2\ntitle = 'noisy'\nmax_parties = 3\nquorum = 3";
    let privacy = "privacy = { data_set = 'd', epsilon = 1.0 }";
    let names = "histogram = { column = 'name', levels = ['a'] }";
    world.write("noisy.toml", &format!("{head}\n{privacy}\n{names}"));
    let refused = world.fail(&(check_new(&world, "noisy.toml") + " --schema s.toml"));
    assert_says(&refused, &["requires sealing", "column \"name\""]);

    let privacy = "privacy = { data_set = 'd', epsilon = 1.0, clip = 0.001 }";
    world.write("sum.toml", &format!("{head}\n{privacy}\nsum = {{ dim = 3, max_abs = 1000 }}"));
    world.write("table.csv", "amount,channel,fraud\n1,2,0\n");
    world.write("vectors.csv", "1,2,0\n");
    let (check, refusal) = (check_new(&world, "sum.toml"), "would sum single rows");
    for flags in ["--data table.csv", "--data vectors.csv --schema s.toml"] {
        assert_says(&world.fail(&format!("{check} {flags}")), &[refusal]);
        world.run(&format!("{check} {flags} --allow-job sum"));
    }
    world.run(&format!("{check} --data vectors.csv"));
    world.start("any", "party --config bank-1.toml --data vectors.csv --auto-join");
    wait_until("the sum to be skipped", || world.log("any").contains(refusal));
    let titled = "party --config bank-0.toml --data table.csv --job-title noisy";
    assert_says(&world.fail(titled), &[refusal]);
}

#[test]
fn a_restore_closes_the_count_of_trainings() {
    let mut world = start();
    let short = format!("{TRAIN} {SHORT}");
    let first = create(&world, &short);
    train(&mut world, &first);
    run_script("cp -a bank-0 old; rm bank-?.json", world.folder());
    let second = create(&world, &short);
    train(&mut world, &second);
    run_script("rm -r bank-0; mv old bank-0", world.folder());
    world.run("key rotate --store bank-0");
    let check = check_new(&world, &short);
    assert_says(&world.fail(&check), &["BUDGET_SPENT", "count of sealed trainings"]);
    world.run("party budget --store bank-0 --limit 1");
    world.run(&check);
}
