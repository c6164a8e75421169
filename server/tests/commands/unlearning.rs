//! `quorate job unlearn` writes only jobs that the remaining parties can finish.

use serde_json::{Value, json};

use super::{ChildProcess, ProcessDeployment};

/// Creates a job, runs it with the first `banks` banks, and returns its id.
fn run_job(world: &ProcessDeployment, arguments: &str, banks: usize) -> String {
    let job = world.run(&format!("job create {arguments}")).trim().to_owned();
    let start = |bank: usize| {
        let data = world.path(&format!("{bank}.csv"));
        world.spawn(&format!("bank-{bank}"), &data, &["--job", &job])
    };
    let mut running: Vec<ChildProcess> = (0..banks).map(start).collect();
    assert!(running.iter_mut().all(ChildProcess::ends), "{}", world.status(&job));
    job
}

#[test]
fn without_consent_a_regression_gets_noise_and_trees_are_refused() {
    let world = ProcessDeployment::start();
    for bank in 0..4 {
        let row =
            |row: usize| format!("{},{}\n", (row * 7 + bank) % 100, ["no", "no", "yes"][row % 3]);
        let rows: String = (0..300).map(row).collect();
        world.write(&format!("{bank}.csv"), &format!("age,fraud\n{rows}"));
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    let unlearn = |job: &str, flags: &str| -> Value {
        let printed = world.run(&format!("job unlearn {job} --party bank-3 --json {flags}"));
        serde_json::from_str(&printed).unwrap()
    };

    let trees = run_job(&world, "--train s.toml --parties 4 --exact --rounds 1", 4);
    let error = world.fail(&format!("job unlearn {trees} --party bank-3 --out trees.toml"));
    assert!(error.contains("quorate party agree") && error.contains("--retrain exact"), "{error}");
    assert!(!world.path("trees.toml").exists());
    let exact = unlearn(&trees, "--retrain exact --out trees.toml");
    assert_eq!((&exact["consent"], &exact["needs_consent"]), (&json!(false), &json!(true)));

    let regression =
        run_job(&world, "--train s.toml --parties 4 --exact --model logistic --rounds 2", 4);
    let noisy = unlearn(&regression, "--out noisy.toml");
    assert_eq!((&noisy["retrain"], &noisy["needs_consent"]), (&json!("noisy"), &json!(false)));
    let next = run_job(&world, "noisy.toml", 3);
    let model: Value =
        serde_json::from_str(&world.run(&format!("job result {next} --json"))).unwrap();
    assert_eq!(model["history"][0]["members"], json!(["bank-0", "bank-1", "bank-2"]));
    assert_eq!(model["noise"]["unit"], "party");
}
