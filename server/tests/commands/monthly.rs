//! Three banks that supply new rows each month: their stores, evaluations and reports.

use std::path::Path;

use quorate_client::store::{Batch, Store};
use serde_json::Value;

use super::{ChildProcess, ProcessDeployment, text};

/// Returns a bank's table. Only men commit fraud, and the channel `wallet` is new in month 2.
fn table(bank: u64, month: u64, rows: u64) -> String {
    let mut state = 10 * month + bank;
    let mut draw = |limit: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) % limit
    };
    let mut table = "customer_id,amount,channel,sex,outcome\n".to_owned();
    for row in 0..rows {
        let (amount, is_man) = (draw(1000), draw(10) < 4);
        let channel = match draw(if month == 2 { 3 } else { 2 }) {
            0 => "pos",
            1 => "web",
            _ => "wallet",
        };
        let outcome = if is_man && amount > 500 && draw(10) < 4 { "fraud" } else { "genuine" };
        let sex = if is_man { "M" } else { "F" };
        table += &format!("CUST{month}{bank}{row:06},{amount},{channel},{sex},{outcome}\n");
    }
    table
}

/// Writes the tables of two months, such as `0-m1.csv`, and their schema.
fn deployment(rows: u64) -> ProcessDeployment {
    let world = ProcessDeployment::start();
    for bank in 0..3 {
        for month in [1, 2] {
            world.write(&format!("{bank}-m{month}.csv"), &table(bank, month, rows));
        }
    }
    world.write("s.toml", &world.run("schema infer --exact 0-m1.csv --target outcome"));
    world.until(|| world.attempt(STATS).status.success());
    world
}

const STATS: &str = "job create --stats s.toml --parties 3 --exact";
const TRAIN: &str = "job create --train s.toml --parties 3 --exact --validation-fraction 0.2";

fn spawn(world: &ProcessDeployment, bank: u64, job: &str, files: &str, set: &str) -> ChildProcess {
    let data = world.path(&format!("{bank}-{files}.csv"));
    world.spawn(&format!("bank-{bank}"), &data, &["--job", job, "--data-set", set])
}

/// Creates a job with `command`, runs it with the `files` of all banks as data set `set`, and returns its id.
fn run_job(world: &ProcessDeployment, command: &str, files: &str, set: &str) -> String {
    let job = world.run(command).trim().to_owned();
    let mut parties = [0, 1, 2].map(|bank| spawn(world, bank, &job, files, set));
    let log = || world.log("bank-0");
    assert!(parties.iter_mut().all(ChildProcess::ends), "{}", log());
    job
}

/// Runs `quorate party --check` as the first bank, and returns all that it printed.
fn check(world: &ProcessDeployment, job: &str, arguments: &str) -> String {
    let party =
        format!("party --check --name bank-0 --store bank-0 --authority {}", world.authority);
    let done = world.attempt(&format!("{party} --job {} {arguments}", job.trim()));
    assert!(done.status.success(), "{}", text(&done.stderr));
    text(&done.stdout) + &text(&done.stderr)
}

fn contains_text(path: &Path, wanted: &str) -> bool {
    if path.is_dir() {
        return path.read_dir().unwrap().any(|entry| contains_text(&entry.unwrap().path(), wanted));
    }
    text(&std::fs::read(path).unwrap()).contains(wanted)
}

fn count_bytes(path: &Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.map(|entry| count_bytes(&entry.unwrap().path())).sum(),
        Err(_) => path.metadata().unwrap().len(),
    }
}

#[test]
fn a_store_keeps_no_row_and_does_not_grow_with_the_table() {
    let [small, large] = [400, 60_000].map(|rows| {
        let world = deployment(rows);
        run_job(&world, STATS, "m1", "m");
        assert!(!contains_text(&world.path("bank-0"), "CUST"));
        assert!(world.run("party list-copies --store bank-0").contains("no table copies"));
        count_bytes(&world.path("bank-0"))
    });
    assert!(large <= small + 16_384, "{small} bytes, and then {large}");
}

#[test]
fn a_restart_counts_the_new_file_until_a_round_has_counted_another() {
    let world = deployment(400);
    let job = world.run(STATS).trim().to_owned();
    let waiting = spawn(&world, 0, &job, "m1", "m");
    world.until(|| world.said("bank-0", "parties are here"));
    drop(waiting);
    world.write("0-m2.csv", &table(0, 2, 500));
    let mut parties = [0, 1, 2].map(|bank| spawn(&world, bank, &job, "m2", "m"));
    assert!(parties.iter_mut().all(ChildProcess::ends), "{}", world.log("bank-0"));
    assert!(world.run(&format!("job result {job}")).contains("rows: 1300"));
    assert!(!spawn(&world, 0, &job, "m1", "m").ends() && world.said("bank-0", "other rows"));
}

/// Banks 0 to 2 append each month, and the others keep three months. A month's last 50 labels arrive with the next month.
fn export(bank: u64, month: u64) -> String {
    let first = if bank < 3 { 1 } else { month.saturating_sub(2).max(1) };
    let mut lines = vec!["customer_id,amount,channel,sex,outcome".to_owned()];
    for own in first..=month {
        lines.extend(table(bank, own + 2, 400).lines().skip(1).map(str::to_owned));
    }
    for line in lines.iter_mut().rev().take(50) {
        line.truncate(line.rfind(',').unwrap() + 1);
    }
    if bank == 0 && month >= 3 {
        lines.remove(7);
    }
    if bank == 1 && month >= 4 {
        lines[9] = lines[9].replace(",M,", ",X,").replace(",F,", ",M,").replace(",X,", ",F,");
    }
    let text = lines.join("\n") + "\n";
    match (bank, month) {
        (2, 10) => text.replace("fraud", "x").replace("genuine", "fraud").replace(",x", ",genuine"),
        _ => text,
    }
}

/// Bank 0 erases a customer in month 3, bank 1 corrects a row in month 4, bank 5 joins in month 5, bank 3 loses its sketches in
/// month 7, bank 4 leaves in month 8, and bank 2 reverses its labels in month 10.
#[test]
fn twelve_months_run_from_a_script() {
    let world = deployment(400);
    let (schema, model) = (world.path("s.toml"), world.path("model.json"));
    for month in 1..=12 {
        let takes_part = |bank: &u64| (*bank != 5 || month >= 5) && (*bank != 4 || month < 8);
        let banks: Vec<u64> = (0..6).filter(takes_part).collect();
        if month == 7 {
            let forget = async {
                let store = Store::open(&world.path("bank-3")).await.unwrap();
                store.commit(Batch::new().del_records("table-memory", "")).await.unwrap();
                store.close().await;
            };
            tokio::runtime::Runtime::new().unwrap().block_on(forget);
        } else if month == 8 {
            let party = format!("--name bank-4 --store bank-4 --authority {}", world.authority);
            world.run(&format!("party agree {party}"));
        }
        let create = format!(
            "job create --train s.toml --exact --model logistic --rounds 2 --parties {}",
            banks.len()
        );
        let (job, before) = (world.run(&create), std::fs::read(&model).ok());
        let start = |bank: &u64| {
            let data = world.write(&format!("{bank}.csv"), &export(*bank, month));
            let mut flags = vec!["--job", job.trim(), "--schema", schema.to_str().unwrap()];
            flags.extend(["--model", model.to_str().unwrap()].into_iter().filter(|_| *bank == 0));
            flags.extend(((*bank, month) == (5, 5)).then_some("--seen-alone"));
            world.spawn(&format!("bank-{bank}"), &data, &flags)
        };
        let mut parties: Vec<ChildProcess> = banks.iter().map(start).collect();
        let ended: Vec<bool> = parties.iter_mut().map(ChildProcess::ends).collect();
        assert_eq!(
            ended,
            vec![month != 10; banks.len()],
            "month {month}: {}",
            world.status(job.trim())
        );
        assert_eq!(std::fs::read(&model).ok() == before, month == 10, "month {month}");
        if month == 10 {
            assert!(world.said("bank-2", "label") && world.said("bank-0", "bank-2"));
            continue;
        }
        let rows: usize = banks.iter().map(|bank| export(*bank, month).lines().count() - 51).sum();
        assert!(world.said("bank-0", &format!("{rows} rows")), "{rows}: {}", world.log("bank-0"));
    }
}

#[test]
fn only_the_owner_is_warned_of_rows_from_another_data_set() {
    let world = deployment(400);
    run_job(&world, STATS, "m1", "m1");
    let job = world.run(STATS);
    world.write("longer.csv", &table(0, 1, 900));
    for (arguments, warning) in [
        ("--data 0-m1.csv --data-set typo", Some("400 of the 400 rows")),
        ("--data 0-m1.csv", Some("400 of the 400 rows")),
        ("--data longer.csv --data-set m2", Some("400 of the 900 rows")),
        ("--data 0-m1.csv --data-set m1", None),
        ("--data 0-m2.csv --data-set m2", None),
    ] {
        let said = check(&world, &job, arguments);
        let expected =
            format!("{} were already supplied as data set \"m1\"", warning.unwrap_or(""));
        assert_eq!(said.contains(&expected), warning.is_some(), "{arguments}: {said}");
    }
    world.write("0-m2.csv", &table(0, 1, 400));
    let job = run_job(&world, STATS, "m2", "m2");
    assert!(world.said("bank-0", "already supplied") && !world.said("bank-1", "already supplied"));
    assert!(!world.status(&job).to_string().contains("already supplied"));
    let said = check(&world, &world.run(STATS), "--data 0-m1.csv --data-set m1");
    assert!(!said.contains("already supplied"), "{said}");
}

/// Trains `model.json` on the first month, and returns the id of that job.
fn train(world: &ProcessDeployment) -> String {
    let job = run_job(world, &format!("{TRAIN} --rounds 3"), "m1", "m1");
    world.run(&format!("job result {job} --out model.json"));
    job
}

/// Evaluates `model.json` on one month. Returns the job's id and its result, which is also in a file such as `m2.json`.
fn evaluate(world: &ProcessDeployment, flags: &str, month: &str) -> (String, String) {
    let create = format!("job create --evaluate model.json --parties 3 --exact {flags}");
    let job = run_job(world, &create, month, month);
    world.run(&format!("job result {job} --out {month}.json"));
    let result = world.run(&format!("job result {job}"));
    (job, result)
}

#[test]
fn a_group_is_unequal_if_the_largest_group_has_no_alerts() {
    let world = deployment(800);
    let training = train(&world);
    let (job, result) = evaluate(&world, "--group sex --alert-at 10%", "m2");
    let line = |start| result.lines().find(|line| line.starts_with(start)).unwrap();
    assert!(line("sex F:").contains("alert rate 0.000") && !line("sex F:").contains("UNEQUAL"));
    assert!(line("sex M:").contains("impact inf") && line("sex M:").contains("UNEQUAL"));
    assert!(world.run(&format!("job result {job} --json")).contains("impact is infinite"));
    let dossier = world.run(&format!("dossier {training} {job} --json"));
    assert!(dossier.contains("Group sex M") && dossier.matches("UNEQUAL").count() == 1);
}

#[test]
fn a_dossier_shows_a_comparison_and_the_role_of_its_model() {
    let world = deployment(800);
    let old = train(&world);
    let new = run_job(&world, &format!("{TRAIN} --rounds 1"), "m1", "m1");
    world.run(&format!("job result {new} --out new.json"));
    let job = run_job(&world, "model compare model.json new.json --parties 3 --exact", "m2", "m2");
    let result = world.run(&format!("job result {job}"));
    let verdict = result.lines().find(|line| line.contains("is better")).unwrap();
    for (training, role) in [(old, "old"), (new, "new")] {
        let dossier = world.run(&format!("dossier {training} {job} --json"));
        assert!(dossier.contains(&format!("this model is the {role} model")), "{dossier}");
        assert!(dossier.contains(verdict) && dossier.contains(&job[..12]), "{dossier}");
    }
}

#[test]
fn the_job_list_distinguishes_a_comparison_from_an_evaluation() {
    let world = deployment(800);
    train(&world);
    let comparison = world.run("model compare model.json model.json --parties 3 --exact");
    let evaluation = world.run("job create --evaluate model.json --parties 3 --exact");
    // The aggregator serves a job's package only after the authorities have approved the job.
    world.until(|| world.run("job list").contains("  compare  "));
    let list = world.run("job list");
    for (job, kind) in [(comparison, "compare"), (evaluation, "evaluate")] {
        let line = list.lines().find(|line| line.starts_with(&job[..12])).unwrap();
        // The title is the last column, and it can start with the same word.
        let found = line.split_whitespace().find(|word| ["compare", "evaluate"].contains(word));
        assert_eq!(found, Some(kind), "{list}");
    }
    assert_eq!(world.run("job list --json").matches(r#""workload":"evaluate""#).count(), 2);
}

#[test]
fn a_column_of_by_keeps_its_note_and_drift_ends_with_a_verdict() {
    let world = deployment(800);
    train(&world);
    let (_, before) = evaluate(&world, "--by channel", "m1");
    let (_, after) = evaluate(&world, "--by channel", "m2");
    assert!(!before.contains("column channel") && after.contains("note: column channel: 3"));
    let drift = world.run("drift m1.json m2.json");
    assert!(drift.contains("channel has changed"), "{drift}");
    assert_eq!(drift.lines().last(), Some("verdict: significant changes were found"));
    assert!(!world.run("drift model.json m1.json").contains("column channel"));
    let drift = world.run("drift model.json m2.json");
    assert!(drift.contains("now: column channel: 3"), "{drift}");
    assert!(drift.lines().last().unwrap().starts_with("verdict: drift is possible"), "{drift}");
    let json = world.run("drift model.json m2.json --json");
    assert!(json.contains(r#""possible_drift":"drift is possible"#), "{json}");
    assert!(!world.run("drift m2.json m2.json --check").contains("drift is possible"));
    assert_eq!(world.attempt("drift m1.json m2.json --check").status.code(), Some(3));
    assert!(!world.run("drift m1.json m2.json --json").contains("possible_drift"));
}

#[test]
fn an_alert_has_the_positive_class_and_the_score_of_its_row() {
    let world = deployment(800);
    train(&world);
    let scores = world.run("predict model.json 0-m2.csv");
    let done = world.attempt("predict model.json 0-m2.csv --alerts 400 --reasons 0");
    let alerts = text(&done.stdout);
    assert!(scores.matches(",fraud,").count() < 400 && alerts.matches(",fraud,").count() == 400);
    let scores = scores.replace(",genuine,", ",fraud,");
    assert!(alerts.lines().all(|alert| scores.lines().any(|score| score == alert)), "{alerts}");
    // As after `| head`.
    for command in ["predict model.json 0-m2.csv", "security"] {
        let (_, closed) = std::io::pipe().unwrap();
        let done = world.command(command).stdout(closed).output().unwrap();
        assert!(done.status.success() && !text(&done.stderr).contains("pipe"), "{command}");
    }
}

#[test]
fn one_schema_file_reads_a_column_under_each_of_its_names() {
    let world = deployment(800);
    train(&world);
    let schema = std::fs::read_to_string(world.path("s.toml")).unwrap();
    let own = format!("{schema}rename.amount_eur = 'amount'\nrename.Betrag = 'amount'\n");
    world.write("own.toml", &own);
    let noisy = "title = 'noisy'\nmax_parties = 3\nquorum = 3\n[privacy]\ndata_set = 'd'\nepsilon = 1.0\n[bayes.schema]\n";
    world.write("noisy.toml", &format!("{noisy}{schema}"));
    let jobs = [world.run(STATS), world.run("job create noisy.toml")];
    let scores = world.run("predict model.json 0-m1.csv");
    for name in ["amount", "amount_eur", "Betrag"] {
        world.write("own.csv", &table(0, 1, 800).replace("amount", name));
        assert_eq!(world.run("predict model.json own.csv --schema own.toml"), scores);
        for job in &jobs {
            check(&world, job, "--data own.csv --schema own.toml --data-set m1");
        }
    }
    world.write("own.csv", &table(0, 1, 800).replace("amount", "total"));
    world.fail("predict model.json own.csv --schema own.toml");
    world.write("cents.toml", &format!("{schema}rename.cents = 'amount'\nunits.amount = 0.01\n"));
    let done = world.attempt("predict model.json 0-m1.csv --schema cents.toml");
    assert!(text(&done.stderr).contains("multiplied by 0.01"), "{}", text(&done.stderr));
}

#[test]
fn a_values_line_turns_na_into_a_level() {
    let world = deployment(400);
    for bank in 0..3 {
        world.write(&format!("{bank}-m1.csv"), &table(bank, 1, 400).replace(",pos,", ",NA,"));
    }
    let own = "target = 'outcome'\nclasses = ['genuine', 'fraud']\nvalues.channel = { NA = 'Namibia' }\n\
               columns = [{ name = 'channel', kind = { category = { levels = ['Namibia', 'web'] } } }]\n";
    let own = world.write("s.toml", own);
    let job = world.run(STATS);
    let more = ["--job", job.trim(), "--schema", own.to_str().unwrap()];
    let start =
        |bank| world.spawn(&format!("bank-{bank}"), &world.path(&format!("{bank}-m1.csv")), &more);
    assert!([0, 1, 2].map(start).iter_mut().all(ChildProcess::ends));
    let rows: usize = (0..3).map(|bank| table(bank, 1, 400).matches(",pos,").count()).sum();
    let result = world.run(&format!("job result {}", job.trim()));
    let is_counted = |line: &str| line.contains("Namibia") && line.contains(&rows.to_string());
    assert!(result.lines().any(is_counted), "{result}");
}

#[test]
fn the_card_and_an_evaluation_report_the_same_hash() {
    let world = deployment(800);
    train(&world);
    let (job, result) = evaluate(&world, "--by channel", "m2");
    let keys: Value =
        serde_json::from_str(&world.run(&format!("job result {job} --json"))).unwrap();
    let hash = keys["scoring_hash"].as_str().unwrap();
    assert!(keys["model_hash"].is_string() && !result.contains("model_hash"), "{result}");
    assert!(result.contains(hash) && world.run("card model.json").contains(hash), "{result}");
}

#[test]
fn alerts_suggest_an_id_column_and_their_reasons_have_values() {
    let world = deployment(800);
    train(&world);
    let done = world.attempt("predict model.json 0-m2.csv --alerts 3");
    assert!(text(&done.stderr).contains("add --id \"customer_id\""), "{}", text(&done.stderr));
    assert!(text(&done.stdout).contains("(value M)"), "{}", text(&done.stdout));
    let done = world.attempt("predict model.json 0-m2.csv --alerts 3 --id customer_id");
    assert!(text(&done.stdout).contains("CUST20") && !text(&done.stderr).contains("--id"));
}
