//! The standard names of job keys as flags, and a workload that has no command-line code of its own.

use serde_json::{Value, json};

use super::{ChildProcess, ProcessDeployment};

/// Creates an exact job, runs it with three banks, and returns its id and its result.
pub(super) fn run_job(world: &ProcessDeployment, arguments: &str) -> (String, Value) {
    for bank in 0..3 {
        let row =
            |row: usize| format!("{},{}\n", (row * 7 + bank) % 100, ["no", "no", "yes"][row % 3]);
        world.write(
            &format!("{bank}.csv"),
            &format!("age,fraud\n{}", (0..300).map(row).collect::<String>()),
        );
    }
    world.write("s.toml", &world.run("schema infer --exact 0.csv --target fraud"));
    let job = world.run(&format!("job create {arguments} --exact")).trim().to_owned();
    let start = |bank| {
        let data = world.path(&format!("{bank}.csv"));
        world.spawn(&format!("bank-{bank}"), &data, &["--job", &job])
    };
    assert!([0, 1, 2].map(start).iter_mut().all(ChildProcess::ends), "{}", world.status(&job));
    let result = world.run(&format!("job result {job} --json --out model.json"));
    (job, serde_json::from_str(&result).unwrap())
}

#[test]
fn flags_set_the_standard_keys_and_written_files_use_them() {
    let world = ProcessDeployment::start();
    let flags = "--subsample 0.5 --colsample 1 --validation-fraction 0.2 --pad-cipher chacha20";
    let (job, result) = run_job(&world, &format!("--train s.toml --parties 3 --rounds 1 {flags}"));
    let trees = &result["workload"]["boost"];
    assert_eq!((&trees["row_share"], &trees["held_out_permille"]), (&json!(0.5), &json!(200)));
    world.run(&format!("job unlearn {job} --party bank-0 --retrain exact --out again.toml"));
    let written = std::fs::read_to_string(world.path("again.toml")).unwrap();
    assert!(written.contains("\nsubsample = 0.5\n"), "{written}");
    for (flag, key) in [
        ("--modulus-bits 16", "modulus_bits"),
        ("--pad-cipher rc4", "pad_cipher"),
        ("--round-timeout-seconds=-1", "round_timeout_seconds"),
        ("--straggler-grace-seconds=-1", "straggler_grace_seconds"),
        ("--colsample 2", "colsample is 2, but the allowed range is 0.01 to 1"),
        ("--learning-rate 20", "learning_rate is 20, but the allowed range is 1e-6 to 10"),
        ("--validation-fraction 0.9", "validation_fraction"),
    ] {
        let error = world.fail(&format!("job create --train s.toml --parties 3 --exact {flag}"));
        assert!(error.contains(key), "{flag}: {error}");
    }
    let error = world.fail("job create --audit model.json --member trained --parties 3 --exact");
    assert!(error.contains("`validation_fraction`"), "{error}");
}

#[test]
fn a_histogram_has_a_result_and_a_card() {
    let world = ProcessDeployment::start();
    world.write(
        "h.toml",
        "title = 'ages'\nmax_parties = 3\nquorum = 3\n[histogram]\ncolumn = 'age'\nedges = [25]",
    );
    let (job, result) = run_job(&world, "h.toml");
    assert_eq!(result["histogram"]["counts"], json!([225, 675, 0]));
    let shown = world.run(&format!("job result {job}"));
    assert!(
        shown.lines().any(|line| line.starts_with("25..") && line.ends_with(" 675")),
        "{shown}"
    );
    let error = world.fail(&format!("job result {job} --round 9"));
    assert!(error.contains(&format!("choose a round from 0 to {}", result["round"])), "{error}");
    let card = world.run("card model.json");
    assert!(card.contains("Kind: histogram") && !card.contains("Predicts"), "{card}");
}

#[test]
fn an_early_stop_and_flags_without_effect_are_reported() {
    let world = ProcessDeployment::start();
    let schema = "target = \"fraud\"\nclasses = [\"no\", \"yes\"]\n\
                  columns = [{ name = \"age\", kind = { numeric = { offset = 50.0, scale_log2 = 6 } } }]";
    let head = "title = \"t\"\nmax_parties = 3\nquorum = 3\nvalidation_fraction = 0.3";
    world.write(
        "job.toml",
        &format!("{head}\n[boost]\ntrees = 90\npatience = 2\n[boost.schema]\n{schema}"),
    );
    let (job, _) = run_job(&world, "job.toml");
    let watched = world.run(&format!("job watch {job}"));
    assert!(watched.contains("training stopped early"), "{watched}");
    let dossier = world.run(&format!("dossier {job} --json"));
    assert!(dossier.contains("Trees in the model"), "{dossier}");
    for (job, flag) in [
        ("--from model.json --model logistic", "--model"),
        ("--from model.json --validation-fraction 0.2", "--validation-fraction"),
        ("--evaluate model.json --parties 3 --rounds 2", "--rounds"),
    ] {
        let said = super::text(&world.attempt(&format!("job create {job} --exact")).stderr);
        assert!(said.contains(&format!("warning: {flag} has no effect")), "{said}");
    }
}
