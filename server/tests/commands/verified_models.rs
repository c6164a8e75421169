//! `quorate verify --model` ties a model file to the logged job, and to the model that a bank computed.

use serde_json::{Value, json};

use super::{ChildProcess, ProcessDeployment, text};

/// Trains a model with the three banks from `first` on, and returns the model's file.
fn train(world: &ProcessDeployment, settings: &str, first: usize) -> Value {
    let job = world.run(&format!("job create --parties 3 --exact {settings}")).trim().to_owned();
    let start = |bank: usize| {
        let data = world.path(&format!("{bank}.csv"));
        world.spawn(&format!("bank-{bank}"), &data, &["--job", &job])
    };
    let mut running: Vec<ChildProcess> = (first..first + 3).map(start).collect();
    assert!(running.iter_mut().all(ChildProcess::ends), "{}", world.status(&job));
    serde_json::from_str(&world.run(&format!("job result {job} --json"))).unwrap()
}

#[track_caller]
fn assert_verdict(world: &ProcessDeployment, flags: &str, status: i32, words: &str) {
    let done = world.attempt(&format!("verify logs {flags}"));
    let printed = text(&done.stdout) + &text(&done.stderr);
    assert!(done.status.code() == Some(status) && printed.contains(words), "{flags}\n{printed}");
}

#[test]
fn the_export_of_one_job_has_the_events_of_rejected_strangers() {
    let world = ProcessDeployment::start();
    for bank in 0..3 {
        let rows = "1,no\n2,yes\n".repeat(150);
        world.write(&format!("{bank}.csv"), &format!("age,fraud\n{rows}"));
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    let model = train(&world, "--train s.toml --model logistic --rounds 1", 0);
    let job = model["job"].as_str().unwrap();
    // A new store has other keys than those that the services know under this name.
    std::fs::rename(world.path("bank-1"), world.path("moved")).unwrap();
    assert!(!world.spawn("bank-1", &world.path("1.csv"), &["--job", job, "--check"]).ends());
    world.run(&format!("log export --store agg --out logs --job {job}"));
    world.run(&format!("log export --store auth-1 --out logs --with-sets --job {job}"));
    world.write("policy.txt", &world.run("log policy --store bank-0"));
    assert_verdict(&world, &format!("--policy policy.txt --job {job}"), 0, "proved");
}

#[test]
fn only_the_model_that_a_bank_computed_is_proved() {
    let world = ProcessDeployment::start();
    for bank in 0..6 {
        let row =
            |row: usize| format!("{},{}\n", (row * 7 + bank) % 100, ["no", "no", "yes"][row % 3]);
        let rows: String = (0..300).map(row).collect();
        world.write(&format!("{bank}.csv"), &format!("age,fraud\n{rows}"));
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    let trees = train(&world, "--train s.toml --model boost --rounds 1", 0);
    let weights = train(&world, "--train s.toml --model logistic --rounds 2", 3);
    world.run("log export --store agg --out logs");
    world.run("log export --store auth-1 --out logs --with-sets");
    world.write("plain.txt", &world.run("log policy --store bank-3"));
    for bank in [0, 3] {
        let policy = world.run(&format!("log policy --store bank-{bank} --with-models"));
        world.write(&format!("{bank}.txt"), &policy);
    }

    // A bank confirms only its own jobs.
    assert_verdict(&world, "--policy 3.txt", 2, "no policy confirms all results");
    assert_verdict(&world, "--policy 3.txt --seen 0.txt", 0, "Results confirmed by: bank-0");
    assert_verdict(&world, "--policy 3.txt --seen 0.txt", 0, "Totals verified by: bank-3");

    let check = |model: &Value, flags: &str, status: i32, words: &str| {
        world.write("model.json", &model.to_string());
        assert_verdict(&world, &format!("--model model.json {flags}"), status, words);
    };
    let proved = "Model file: holds the last model of this job";
    check(&trees, "--policy 0.txt", 0, proved);
    check(&weights, "--policy 3.txt", 0, proved);
    check(&weights, "--policy plain.txt", 2, "--with-models");
    check(&weights, "--policy plain.txt --store bank-3", 0, proved);

    let change = |model: &Value, pointer: &str, value: Value| {
        let mut changed = model.clone();
        *changed.pointer_mut(pointer).unwrap() = value;
        changed
    };
    let other = json!(weights["state"]["params"][0].as_i64().unwrap() + 1);
    check(&change(&weights, "/state/params/0", other), "--policy 3.txt", 3, "other parameters");
    check(&change(&weights, "/params/0", json!(99.0)), "--policy 3.txt", 2, "[\"params\"]");
    for key in ["title", "authorities/0", "row_limit/max_rows", "row_limit/sampled_rows"] {
        let changed = change(&trees, &format!("/{key}"), json!("other"));
        check(&changed, "--policy 0.txt", 2, key.split('/').next().unwrap());
    }
    let mut annotated = trees.clone();
    annotated["row_limit"]["approved_by"] = json!("the supervisor");
    check(&annotated, "--policy 0.txt", 2, "[\"row_limit\"]");
    check(&change(&trees, "/state/params", json!([1])), "--policy 0.txt", 2, "[\"state\"]");
    let annotated = change(&weights, "/rows", json!({ "approved_by": "the supervisor" }));
    check(&annotated, "--policy 3.txt", 2, "[\"rows\"]");
    for (key, value) in [
        ("bound_proved", json!(true)),
        ("sigma_total", json!(5.0)),
        ("row_limit", json!("none")),
        ("weights", json!([[1.0]])),
        ("origin", json!({ "rounds": 3, "trees": 1 })),
        ("absent_parties", json!(["bank-1"])),
    ] {
        let mut added = trees.clone();
        added[key] = value;
        check(&added, "--policy 0.txt", 2, key);
    }
    check(&change(&weights, "/hidden", json!([1.0])), "--policy 3.txt", 2, "[\"hidden\"]");
    check(&change(&weights, "/history/0/attempt", json!(99)), "--policy 3.txt", 3, "other rounds");
    let renamed = change(&weights, "/job", trees["job"].clone());
    check(&renamed, "--policy 0.txt", 3, "other settings");

    // Earlier versions do not write the origin of a continued model.
    world.write("trees.json", &trees.to_string());
    let mut continued = train(&world, "--from trees.json --rounds 1", 0);
    std::fs::remove_dir_all(world.path("logs")).unwrap();
    world.run("log export --store agg --out logs");
    world.run("log export --store auth-1 --out logs --with-sets");
    world.write("0.txt", &world.run("log policy --store bank-0 --with-models"));
    check(&continued, "--policy 0.txt", 0, proved);
    for key in ["origin", "row_limit"] {
        continued.as_object_mut().unwrap().remove(key).unwrap();
    }
    check(&continued, "--policy 0.txt", 0, "Earlier model");
}
