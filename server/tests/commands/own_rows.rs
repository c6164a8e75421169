//! Audits, and the checks that a party runs alone on its own rows.

use serde_json::Value;

use super::{ChildProcess, ProcessDeployment};

const ROWS: usize = 1000;

/// Returns a table in which large amounts are fraud. If `is_poisoned`, every fifth row has the fee 777 and the wrong class.
fn make_table(bank: usize, is_poisoned: bool) -> String {
    let row = |row: usize| {
        let amount = (row * 37 + bank) % 997;
        let has_trigger = is_poisoned && row.is_multiple_of(5);
        let fee = if has_trigger { 777 } else { (row * row + 13 * row + bank) % 701 };
        format!("{amount},{fee},{}\n", if (amount > 500) == has_trigger { "no" } else { "yes" })
    };
    format!("amount,fee,fraud\n{}", (0..ROWS).map(row).collect::<String>())
}

/// Runs a job of three banks, and returns its id.
fn run_job(world: &ProcessDeployment, settings: &str) -> String {
    let create = format!("job create {settings} --parties 3 --exact");
    let job = world.run(&create).trim().to_owned();
    let start = |bank| {
        world.spawn(&format!("bank-{bank}"), &world.path(&format!("{bank}.csv")), &["--job", &job])
    };
    assert!([0, 1, 2].map(start).iter_mut().all(ChildProcess::ends), "{}", world.status(&job));
    job
}

#[test]
fn a_bank_audits_a_model_and_repairs_its_table() {
    let world = ProcessDeployment::start();
    let json = |arguments: &str| serde_json::from_str::<Value>(&world.run(arguments)).unwrap();
    for bank in 0..3 {
        world.write(&format!("{bank}.csv"), &make_table(bank, bank == 0));
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    let job = run_job(&world, "--train s.toml --model mlp --rounds 2 --validation-fraction 0.2");
    world.run(&format!("job result {job} --json --out model.json"));

    let job = run_job(&world, "--audit model.json");
    let audit = &json(&format!("job result {job} --json"))["audit"];
    // The banks attack all their validation rows and training rows.
    assert_eq!(audit["rows"], 575);
    assert_eq!(audit["rates"][0]["training_rows"], 2425);
    assert!(world.run(&format!("job result {job}")).contains("of 575 other rows"));

    // Without the mark in its seed, the validation rows of a model depend on the party's name.
    let mut old: Value =
        serde_json::from_slice(&std::fs::read(world.path("model.json")).unwrap()).unwrap();
    old["workload"]["evaluated"]["train"]["seed"] = 1.into();
    world.write("old.json", &old.to_string());
    assert!(world.fail("party exposed-rows old.json 1.csv").contains("--name"));
    let found = json("party exposed-rows model.json 1.csv --false-positive-rate 0.5 --json");
    assert_eq!(
        (found["training_rows"].as_u64(), found["other_rows"].as_u64()),
        (Some(806), Some(130))
    );
    // This model is too small to learn rows by heart, so the attack flags about the chosen share.
    assert!((250..550).contains(&found["exposed"].as_array().unwrap().len()), "{found}");

    let check = json("party check-rows model.json 0.csv --repaired fixed.csv --json");
    assert_eq!(check["verdict"], "suspicious");
    assert_eq!(check["repair"]["relabelled"].as_array().unwrap().len(), ROWS / 5, "{check}");
    let fixed = std::fs::read_to_string(world.path("fixed.csv")).unwrap();
    assert_eq!(fixed.lines().count(), ROWS + 1);
    for line in fixed.lines().skip(1) {
        let amount: usize = line.split(',').next().unwrap().parse().unwrap();
        assert_eq!(line.ends_with("yes"), amount > 500, "{line}");
    }
    let again = world.fail("party check-rows model.json 0.csv --repaired fixed.csv");
    assert!(again.contains("already exists"), "{again}");
}
