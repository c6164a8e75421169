//! Five strict banks that train on a trailing window every month, by the scripts of the manual.

use std::fmt::Write as _;

use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::Testbed;
use serde_json::Value;

use super::sealed_models::{self, assert_says, create};
use super::tables::run_script;

const BANKS: u64 = 5;
const WINDOW: u64 = 3;
const HEADER: &str = "id,date,amount,age,merchant,fraud\n";

/// What the banks decide, and what the analyst adds to each job.
struct Level {
    decision: &'static str,
    job: &'static str,
    /// Flags of the last bank, which runs `quorate month` without the script.
    month: &'static str,
}

const SEALED: Level = Level { decision: "--sealed", job: "--sealed", month: "" };
/// Three such jobs cost epsilon 4.
const PRIVATE: Level = Level { decision: "--private 4", job: "--epsilon 2.18", month: "--adapt" };

/// Returns a bank's payments of one month. A stolen card gives ten frauds on one day.
fn draw_month(bank: u64, month: u64) -> String {
    let mut state = 100 * bank + month;
    let mut draw = |limit: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) % limit
    };
    let season = if month == 12 { 180 } else { 100 + 3 * month };
    let (honest, cards) = ((8 + 3 * (bank % BANKS)) * season, (10 + draw(20)) * season / 100);
    let mut rows = String::new();
    for event in 0..honest + cards {
        let (day, age, is_fraud) = (1 + draw(28), 18 + draw(60), u64::from(event >= honest));
        for row in 0..1 + 9 * is_fraud {
            let cents = (100 + draw(2000)) << (draw(5) + 2 * is_fraud);
            let rarest = 2 << draw(12);
            let (id, merchant) = (format!("p{bank}-{month}-{event}-{row}"), draw(rarest));
            let amount = format!("{}.{:02}", cents / 100, cents % 100);
            writeln!(rows, "{id},2026-{month:02}-{day:02},{amount},{age},m{merchant},{is_fraud}")
                .unwrap();
        }
    }
    rows
}

/// Writes the window that ends with `month`: as one table, or at every second bank as a folder.
fn export(world: &Testbed, bank: u64, month: u64) {
    let months = (month + 1).saturating_sub(WINDOW).max(1)..=month;
    let (rows, place) = (|own| draw_month(bank, own), format!("{bank}/2026-{month:02}"));
    if bank.is_multiple_of(2) {
        world.write(
            &format!("{place}.csv"),
            &format!("{HEADER}{}", String::from_iter(months.map(rows))),
        );
        return;
    }
    std::fs::create_dir(world.path(&place)).unwrap();
    for own in months {
        world.write(&format!("{place}/2026-{own:02}.csv"), &format!("{HEADER}{}", rows(own)));
    }
}

/// Returns the analyst's command as the manual has it, for all five banks and with more flags.
fn read_analyst_command(flags: &str) -> String {
    let (_, rest) = include_str!("../../../docs/changes.md").split_once("/analyst && ").unwrap();
    let (command, _) = rest.split_once(" --parties").unwrap();
    format!("{command} --parties {BANKS} --title $month {flags}")
}

/// Runs one month for each number of trees. Returns the world, and the messages of the months that
/// stopped.
fn run_months(trees: &[u32], level: Option<&Level>) -> (Testbed, Vec<String>) {
    let world = sealed_models::start();
    let (folder, aggregator) = (world.path(""), world.aggregator_url.clone().unwrap());
    let settings = std::fs::read_to_string(world.path("bank-0.toml")).unwrap();
    for bank in 0..BANKS {
        std::fs::create_dir(world.path(&bank.to_string())).unwrap();
        world.write(
            &format!("{bank}/party.toml"),
            &settings.replace("bank-0", &format!("bank-{bank}")),
        );
        world.write("first.csv", &format!("{HEADER}{}", draw_month(bank, 1)));
        world.write(
            &format!("{bank}/schema.toml"),
            &world.run("schema infer --exact first.csv --target fraud"),
        );
        if let Some(Level { decision, .. }) = level {
            world.run(&format!(
                "party decide --store {bank}/bank-{bank} --schema {bank}/schema.toml {decision} \
                 --date date --window {WINDOW}"
            ));
        }
    }
    run_script("quorate schema check ?/schema.toml >schema.toml", &folder);
    world.run(&format!(
        "job cancel {}",
        create(&world, "--train schema.toml --parties 5 --title 2026-01")
    ));
    run_script(
        "mkdir 0/running && touch 0/running/notes.txt 0/2026-01.csv.done 1/2026-12.done",
        &folder,
    );
    let mut stopped = Vec::new();
    for (month, &trees) in (1..).zip(trees) {
        (0..BANKS).for_each(|bank| export(&world, bank, month));
        let script = format!(
            "export QUORATE_AGGREGATOR={aggregator} month=2026-{month:02}; set +e
            for bank in 0 1 2 3 4; do (cd $bank
                quorate month $month --check >log 2>&1 || {{ tail -n 1 log; export ON_CHANGE=train; }}
                if [ $bank = 4 ]; then quorate month $month {} ${{ON_CHANGE:+--accept}}
                else '{}/../docs/examples/monthly.sh' $month; fi >log 2>&1 || tail -n 1 log) &
            done
            ({}) >analyst.log 2>&1 || tail -n 1 analyst.log
            wait",
            level.map_or("", |own| own.month),
            env!("CARGO_MANIFEST_DIR"),
            read_analyst_command(&format!("--rounds {trees} {}", level.map_or(SEALED.job, |own| own.job)))
        );
        stopped.extend(
            run_script(&script, &folder).0.lines().map(|line| format!("month {month}: {line}")),
        );
        let read = |bank| {
            let files = [format!("{bank}/2026-{month:02}.joint.json"), format!("{bank}/live.json")];
            files.iter().find_map(|file| ModelFile::read(&world.path(file)).ok()).unwrap()
        };
        let is_current = |bank| {
            read(bank).title == format!("2026-{month:02}") && read(bank).hash() == read(0).hash()
        };
        assert!((0..BANKS).all(is_current) || !stopped.is_empty());
    }
    assert!(world.path("0/running/notes.txt").exists());
    (world, stopped)
}

#[test]
fn a_window_trains_without_a_person_and_its_noise_is_charged_to_each_month() {
    let (world, stopped) = run_months(&[8, 8], None);
    assert_eq!(stopped, [""; 0]);
    let evaluation = "--evaluate 0/live.json --parties 5 --epsilon 4 --title check --if-missing";
    let job = create(&world, evaluation);
    assert_eq!(create(&world, evaluation), job);
    let party = |bank: u64, job: &str| {
        let aggregator = world.aggregator_url.as_ref().unwrap();
        let data = if bank.is_multiple_of(2) { "2026-02.csv" } else { "2026-02" };
        format!(
            "(cd {bank}; quorate party --config party.toml --aggregator {aggregator} --schema schema.toml --data {data} \
             --data-set 2026-02 --job {job} 2>&1)"
        )
    };
    let parties = String::from_iter((0..BANKS).map(|bank| party(bank, &job) + " &\n"));
    let (said, _) = run_script(&format!("{parties}wait"), &world.path(""));
    assert!(!said.contains("already supplied") && !said.contains("error"), "{said}");
    assert_says(
        &world.run(&format!("job result {job}")),
        &["(95 % range 0.", "counts carry noise"],
    );
    for bank in [0, 1] {
        let budget = world.run(&format!("party budget --store {bank}/bank-{bank} --json"));
        let spent = serde_json::from_str::<Value>(&budget).unwrap()["spent"].clone();
        assert_eq!([&spent[0]["data_set"], &spent[1]["data_set"]], ["2026-01", "2026-02"]);
        assert_eq!(spent[0]["rho"], spent[1]["rho"]);
    }
    world.run("party decide --store 1/bank-1 --private 4.5 --date date --window 2");
    let again = create(&world, "--evaluate 0/live.json --parties 5 --epsilon 4");
    let (said, _) =
        run_script(&format!("! {}", party(1, &format!("{again} --check"))), &world.path(""));
    assert_says(&said, &["BUDGET_SPENT", "the budget 2026-01 from epsilon"]);

    let aggregator = world.aggregator_url.as_ref().unwrap();
    let month = format!("QUORATE_AGGREGATOR={aggregator} quorate month 2026-02 2>&1");
    let script = format!("cd 0; {month}; cp 2026-02.before.json live.json; ! {month}");
    let (said, _) = run_script(&script, &world.path(""));
    assert_says(&said, &["is the model of 2026-02", "is no longer the model of 2026-02"]);
}

#[test]
fn a_private_bank_charges_each_month_of_its_window() {
    let (world, stopped) = run_months(&[2, 2], Some(&PRIVATE));
    assert_eq!(stopped, [""; 0]);
    // Two private trees lose to a bank's own, but only the bank that asks for it gets another model.
    let [joint, chosen] =
        [3, 4].map(|bank| ModelFile::read(&world.path(&format!("{bank}/live.json"))).unwrap());
    assert!(
        chosen.is_adapted() && !joint.is_adapted() && !world.path("3/2026-02.joint.json").exists()
    );
    let said = std::fs::read_to_string(world.path("4/log")).unwrap();
    assert_says(
        &said,
        &["in place of the new one, has not seen (dated from 2026-02-01)", "the model in use"],
    );
    let month = format!(
        "QUORATE_AGGREGATOR={} quorate month 2026-02",
        world.aggregator_url.as_ref().unwrap()
    );
    let script = format!(
        "cd 4; {month}; test ! -e 2026-02.joint.json; {month} --adapt; : >live.json; ! {month} --adapt 2>&1"
    );
    let (said, _) = run_script(&script, &world.path(""));
    assert_says(
        &said,
        &[
            "live.json is the model of 2026-02\n",
            "that of 2026-02 is 2026-02.joint.json",
            "is no longer",
        ],
    );
    let budget = world.run("party budget --store 1/bank-1 --json");
    let spent = serde_json::from_str::<Value>(&budget).unwrap()["spent"].clone();
    let spent = spent.as_array().unwrap().iter();
    let spent =
        spent.map(|own| (own["data_set"].as_str().unwrap(), own["rounds"].as_u64().unwrap()));
    let spent = Vec::from_iter(spent);
    let once = spent[0].1;
    let expected =
        [("2025-11", once), ("2025-12", 2 * once), ("2026-01", 2 * once), ("2026-02", once)];
    assert_eq!(spent, expected);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn twelve_sealed_months_need_no_person() {
    assert_eq!(run_months(&[40; 12], Some(&SEALED)).1, [""; 0]);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn twelve_private_months_need_no_person() {
    assert_eq!(run_months(&[12; 12], Some(&PRIVATE)).1, [""; 0]);
}
