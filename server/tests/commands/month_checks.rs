//! Tests that the checks of a month agree with its run, and that no slip renews a budget.

use quorate_tests::testbed::{Testbed, text, wait_until};
use serde_json::{Value, json};

use super::invented_rows::{SHORT, TRAIN, train};
use super::sealed_models::{BANKS, assert_says, create, start};
use super::tables::run_script;
use super::two_commands::read;

/// Trains, and removes the models, so that no later one is compared with them.
fn train_anew(world: &mut Testbed, job: &str) {
    train(world, job);
    run_script("rm bank-?.json", world.folder());
}

/// Gives the first bank a month's folder, and returns the flags that follow the month's name.
fn prepare_month(world: &Testbed, name: &str) -> String {
    let dated = format!("sed '1s/$/,day/; 2,$s/$/,{name}-15/' bank-0.csv >{name}.csv");
    run_script(&format!("cp s.toml schema.toml; {dated}"), world.folder());
    format!("month {name} --any-dates --accept --deadline 60s")
}

#[test]
fn the_check_of_a_month_and_the_doctor_refuse_what_the_month_refuses() {
    let mut world = start();
    let store = "--store bank-0";
    let trees = format!("{TRAIN} {SHORT}");
    let first = create(&world, &format!("{trees} --epsilon 2"));
    let second = create(&world, &format!("{trees} --sealed"));
    for job in [first, second] {
        train_anew(&mut world, &job);
    }
    let budget: Value =
        serde_json::from_str(&world.run(&format!("party budget {store} --json"))).unwrap();
    assert_eq!(budget["sealed_trainings"], json!({ "default": 1 }));

    let decide =
        |level: &str| format!("quorate party decide {store} --schema s.toml --date day {level}");
    let restore = format!(
        "mv bank-0 original; cp -a original bank-0; rm -rf guard; quorate key rotate {store} --rollback-guard guard"
    );
    let guarded = format!("quorate key rotate {store} --rollback-guard guard");
    let cases = [
        (decide("--sealed --trainings 1"), "--sealed", "the limit is 1"),
        (decide("--private 2"), "--epsilon 1", "its limit is 2"),
        (
            format!(
                "{}; for month in 2026-03 $(date -u +%Y-%m); do quorate party budget {store} --data-set $month --limit 0; done",
                decide("--private 9")
            ),
            "--epsilon 1",
            "its limit is 0",
        ),
        (format!("{}; {guarded}; {restore}", decide("--sealed")), "--sealed", "was restored"),
    ];
    for (at, (script, flags, cause)) in cases.into_iter().enumerate() {
        let (name, guard) =
            (format!("2026-0{}", at + 1), if at == 3 { "--rollback-guard guard" } else { "" });
        let month = prepare_month(&world, &name);
        if at == 0 {
            world.run(&format!("{month} --check -- --config bank-0.toml"));
        }
        run_script(&script, world.folder());
        create(&world, &format!("{trees} --title {name} {flags}"));
        for command in [
            format!("{month} --check -- --config bank-0.toml {guard}"),
            format!("{month} -- --config bank-0.toml {guard}"),
            format!("doctor {store} {guard}"),
        ] {
            let done = world.attempt(&command);
            assert!(!done.status.success(), "{command}");
            assert_says(&(text(&done.stdout) + &text(&done.stderr)), &["BUDGET_SPENT", cause]);
        }
    }
}

#[test]
fn the_check_of_a_month_compares_the_export_with_the_stored_tables() {
    let mut world = start();
    let trees = format!("{TRAIN} {SHORT}");
    let job = create(&world, &format!("{trees} --sealed"));
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job} --data-set 2026-01"));
    }
    BANKS.into_iter().for_each(|name| world.ends(name));
    world.run(&format!("{} --check -- --config bank-0.toml", prepare_month(&world, "2026-01")));
    world.run("party budget --store bank-0 --data-set 2026-03 --limit 0.05");
    let cases = [
        ("2026-02", "--sealed", "already supplied as data set \"2026-01\""),
        ("2026-03", "--epsilon 1", "its limit is 0.05"),
    ];
    for (name, job_flags, cause) in cases {
        let month = prepare_month(&world, name);
        if name == "2026-03" {
            world.run("party decide --store bank-0 --schema s.toml --date day");
        }
        create(&world, &format!("{trees} --title {name} {job_flags}"));
        let codes = ["--check", ""].map(|check| {
            let done = world.attempt(&format!("{month} {check} -- --config bank-0.toml"));
            let said = text(&done.stderr);
            assert_says(&said, &[cause]);
            (done.status.code(), said.contains("BUDGET_SPENT"))
        });
        assert_eq!(codes, [(Some(1), name != "2026-02"); 2], "{name}");
    }
}

#[test]
fn a_month_installs_a_finished_model_although_an_authority_is_lost() {
    let mut world = start();
    let job = create(&world, &format!("{TRAIN} --model bayes --epsilon 3 --title 2026-01"));
    let month = prepare_month(&world, "2026-01");
    let wait_for = |world: &Testbed, start: &str, end: &str| {
        let is_shown = |line: &str| line.starts_with(start) && line.contains(end);
        wait_until(start, || world.run(&format!("job show {job}")).lines().any(is_shown));
    };
    let join = |name: &str| format!("party --config {name}.toml --job {job}");
    // The job has one round. Pausing two banks in turn fixes the order of the events.
    world.start("bank-2", &join("bank-2"));
    wait_for(&world, "joined", "bank-2");
    world.signal("bank-2", "-STOP");
    world.start("bank-0", &format!("{} -- --config bank-0.toml", month.replace("60s", "0")));
    world.start("bank-1", &join("bank-1"));
    wait_for(&world, "submitted", "bank-0");
    world.signal("bank-0", "-STOP");
    world.signal("bank-2", "-CONT");
    world.ends("bank-1");
    world.kill("auth-2");
    world.signal("bank-0", "-CONT");
    world.ends("bank-0");
    let [installed, expected] = ["live.json", "bank-1.json"]
        .map(|file| serde_json::from_str::<Value>(&read(&world, file)).unwrap());
    assert_eq!(installed["title"], "2026-01");
    assert_eq!(installed["job"], expected["job"]);
}

#[test]
fn everything_that_we_ship_schedules_in_utc() {
    let timers = [
        include_str!("../../deb/quorate-backup@.timer"),
        include_str!("../../deb/quorate-month@.timer"),
    ];
    for timer in timers {
        let schedule = timer.lines().find(|line| line.starts_with("OnCalendar="));
        assert!(schedule.unwrap().ends_with(" UTC"), "{timer}");
    }
    assert_says(include_str!("../../helm/quorate/values.yaml"), &["\n  timeZone: UTC\n"]);
}

#[test]
fn no_other_date_renews_a_budget_and_rows_dated_ahead_pay() {
    let mut world = start();
    for name in BANKS {
        let table = read(&world, &format!("{name}.csv"));
        let (header, rows) = table.split_once('\n').unwrap();
        let rows = rows.replace('\n', ",2026-05-29,2099-06-02\n");
        world.write(&format!("{name}.csv"), &format!("{header},booked,due\n{rows}"));
    }
    let decide =
        |flags: &str| format!("party decide --store bank-0 --schema s.toml --private 4 {flags}");
    let job = create(&world, &format!("{TRAIN} {SHORT} --epsilon 1"));
    train_anew(&mut world, &job);
    let decided: Value = serde_json::from_str(&world.run(&decide("--date due --json"))).unwrap();
    assert_eq!(decided["decision"]["months"]["since"], "2099-06");

    // No job has paid by the first column yet.
    world.run(&decide("--date booked --dates day-first"));
    let job = create(&world, &format!("{TRAIN} {SHORT} --epsilon 1 --title 2026-05"));
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job} --data-set 2026-05"));
    }
    BANKS.into_iter().for_each(|name| world.ends(name));
    for _ in ["decided", "withdrawn"] {
        for flags in ["--date due", "--date booked --dates month-first"] {
            assert_says(&world.fail(&decide(flags)), &["keep --date booked"]);
        }
        world.run("party decide --store bank-0 --withdraw");
    }
    world.run(&decide("--date booked --dates day-first --window 2"));
}
