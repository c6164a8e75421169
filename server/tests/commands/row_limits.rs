//! Tables with more rows than a job allows.

use serde_json::{Value, json};

use super::{ChildProcess, ProcessDeployment, text};

/// Writes a table for each of three banks, and their schema.
fn deployment(rows: [usize; 3]) -> ProcessDeployment {
    let world = ProcessDeployment::start();
    for (bank, rows) in rows.into_iter().enumerate() {
        let row =
            |row: usize| format!("{},{}\n", (row * 7 + bank) % 1000, ["no", "no", "yes"][row % 3]);
        world.write(
            &format!("{bank}.csv"),
            &format!("amount,fraud\n{}", (0..rows).map(row).collect::<String>()),
        );
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    world.until(|| world.attempt("job create --stats s.toml --exact --parties 3").status.success());
    world
}

/// Runs a job, and returns its result as text and as JSON.
fn result(world: &ProcessDeployment, settings: &str) -> (String, Value) {
    let job = world.run(&format!("job create {settings} --parties 3 --exact"));
    let job = job.trim();
    let start = |bank| {
        let own = world.path(&format!("{bank}.json"));
        world.spawn(
            &format!("bank-{bank}"),
            &world.path(&format!("{bank}.csv")),
            &["--job", job, "--model", own.to_str().unwrap()],
        )
    };
    assert!([0, 1, 2].map(start).iter_mut().all(ChildProcess::ends), "{}", world.status(job));
    let json = world.run(&format!("job result {job} --json --out model.json"));
    (world.run(&format!("job result {job}")), serde_json::from_str(&json).unwrap())
}

#[test]
fn statistics_count_more_than_a_million_rows_of_a_bank_by_default() {
    let (shown, json) = result(&deployment([1_100_000, 900, 800]), "--stats s.toml");
    assert_eq!(json["statistics"]["rows"], 1_101_700);
    assert!(json["row_limit"]["cut"] == "no" && !shown.contains("--max-rows"), "{shown}");
}

#[test]
fn statistics_and_regressions_accept_200_million_rows() {
    let world = deployment([900, 800, 700]);
    for (job, key) in [
        ("--stats s.toml --prove-bound", "statistics"),
        ("--train s.toml --model logistic", "params"),
    ] {
        let [few, many] = [1_000_000, 200_000_000]
            .map(|rows| result(&world, &format!("{job} --max-rows {rows}")).1);
        assert!(!few[key].is_null(), "{few}");
        assert_alike(&few[key], &many[key]);
    }
}

/// Asserts that two values differ at most in the last digits of their numbers.
fn assert_alike(one: &Value, other: &Value) {
    match (one, other) {
        (Value::Number(a), Value::Number(b)) => {
            assert!((a.as_f64().unwrap() - b.as_f64().unwrap()).abs() < 1e-5, "{a} {b}");
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            a.iter().zip(b).for_each(|(a, b)| assert_alike(a, b));
        }
        (Value::Object(a), _) => a.iter().for_each(|(key, a)| assert_alike(a, &other[key])),
        _ => assert_eq!(one, other),
    }
}

#[test]
fn a_result_reports_that_every_table_was_sampled() {
    let world = deployment([3000, 2500, 1500]);
    let (shown, json) = result(&world, "--stats s.toml --max-rows 1000");
    assert_eq!(
        json["row_limit"],
        json!({ "max_rows": 1000, "sampled_rows": 512, "cut": "likely" })
    );
    let at_party = std::fs::read(world.path("0.json")).unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&at_party).unwrap()["row_limit"], json["row_limit"]);
    assert!(shown.contains("rows: 1536") && shown.contains("only a part of the rows"), "{shown}");
}

#[test]
fn a_result_does_not_reveal_whether_one_table_was_sampled() {
    let [cut, whole] = [3000, 512].map(|rows| {
        let (shown, json) = result(&deployment([rows, 300, 200]), "--stats s.toml --max-rows 1000");
        assert_eq!(json["statistics"]["rows"], 1012);
        (shown.lines().last().unwrap().to_owned(), json["row_limit"].clone())
    });
    assert_eq!(cut, whole);
    assert!(cut.1["cut"] == "possible" && cut.0.contains("--max-rows"), "{cut:?}");
}

#[test]
fn the_limit_applies_to_trainings_and_to_jobs_about_their_models() {
    for model in ["logistic", "boost"] {
        let world = deployment([3000, 2500, 1500]);
        let settings = format!(
            "--train s.toml --model {model} --rounds 2 --validation-fraction 0.3 --max-rows 1200"
        );
        let (shown, json) = result(&world, &settings);
        assert!(
            json["row_limit"]["cut"] != "no" && shown.contains("more than 1200 rows"),
            "{shown}"
        );
        for file in ["model.json", "0.json"] {
            let card = world.run(&format!("card {file}"));
            assert!(card.contains("Row limit: a table with more than 1200 rows"), "{card}");
        }
        for job in [
            "--evaluate model.json --evaluate model.json",
            "--audit model.json",
            "--train s.toml --tune",
        ] {
            world.run(&format!("job create {job} --parties 3 --exact --max-rows 2000000"));
        }
        let (_, json) = result(&world, "--from model.json --rounds 1 --max-rows 2000000");
        assert_eq!(
            json["row_limit"],
            json!({ "max_rows": 2_000_000, "sampled_rows": 1 << 20, "cut": "no" })
        );
        assert!(!world.run("card model.json").contains("Row limit"));
        let (_, json) = result(&world, "--evaluate model.json --max-rows 50000");
        assert_eq!(json["row_limit"]["max_rows"], 50_000);
        let (_, json) = result(&world, "--evaluate model.json");
        assert_eq!(json["row_limit"]["max_rows"], (1u64 << 32) / 3);
    }
}

#[test]
fn the_creator_hears_only_of_a_limit_that_a_table_can_reach() {
    let world = deployment([900, 800, 700]);
    for (parties, note) in [("3", None), ("3 --model logistic", Some(1 << 20))] {
        let created =
            world.attempt(&format!("job create --train s.toml --exact --parties {parties}"));
        let said = text(&created.stderr);
        let rows = said.split_once("tables of up to ").and_then(|(_, rest)| rest.split_once(' '));
        assert_eq!(rows.map(|(rows, _)| rows.parse::<u64>().unwrap()), note, "{said}");
    }
}

#[test]
fn a_limit_beyond_the_sums_is_rejected_with_the_largest_one() {
    let world = deployment([100; 3]);
    let create = "job create --stats s.toml --exact --parties 11";
    let said = world.fail(&format!("{create} --max-rows 20000000000"));
    assert!(said.contains("at most 12494450315"), "{said}");
    for rows in [3_050_402, 5_000_000, 12_494_450_315u64] {
        world.run(&format!("{create} --max-rows {rows}"));
    }
    assert!(text(&world.attempt(create).stderr).contains("up to 3050402 rows"));
}

/// The party skips the comparison with a copy whose size differs by 300 rows. It must not skip it for 299.
#[test]
fn a_grown_table_counts_from_300_new_rows_on() {
    let world = deployment([1000; 3]);
    let append = |added: usize| {
        for bank in 0..3 {
            let name = format!("{bank}.csv");
            let table = std::fs::read_to_string(world.folder().join(&name)).unwrap();
            world.write(&name, &(table + &"17,no\n".repeat(added)));
        }
    };
    let rows = || result(&world, "--stats s.toml").1["statistics"]["rows"].as_u64().unwrap();
    assert_eq!([rows(), rows()], [3000, 3000]);
    append(299);
    let job = world.run("job create --stats s.toml --exact --parties 3");
    let start = |bank| {
        world.spawn(
            &format!("bank-{bank}"),
            &world.path(&format!("{bank}.csv")),
            &["--job", job.trim()],
        )
    };
    assert_eq!([0, 1, 2].map(start).map(|mut party| party.ends()), [false; 3]);
    assert_eq!(world.status(job.trim())["outcome"]["code"], "NO_COMPANIONS");
    append(1);
    assert_eq!(rows(), 3900);
}

#[test]
fn a_party_with_a_renamed_column_can_correct_its_file_and_join() {
    let world = deployment([100; 3]);
    let job = world.run("job create --stats s.toml --exact --parties 3");
    let more = ["--job", job.trim()];
    assert!(!world.spawn("bank-0", &world.write("renamed.csv", "sum,fraud\n1,no\n"), &more).ends());
    assert!(world.said("bank-0", "rename.NAME = \"amount\""));
    let start =
        |bank| world.spawn(&format!("bank-{bank}"), &world.path(&format!("{bank}.csv")), &more);
    assert!(
        [0, 1, 2].map(start).iter_mut().all(ChildProcess::ends),
        "{}",
        world.status(job.trim())
    );
}

#[test]
fn a_tuning_lists_the_best_setting_first() {
    let (shown, _) =
        result(&deployment([300; 3]), "--train s.toml --model boost --rounds 2 --tune");
    let loss = |line: &str| line.strip_prefix("log loss ")?.split_once(',')?.0.parse().ok();
    let losses: Vec<f64> = shown.lines().filter_map(loss).collect();
    assert!(losses.is_sorted() && losses.first() < losses.last(), "{shown}");
}
