//! The proof of the bound: its default, the model's file, the card, and the job that `job unlearn` writes.

use serde_json::json;

use super::ProcessDeployment;
use super::job_keys::run_job;

#[test]
fn the_model_its_card_and_its_retraining_show_whether_the_bound_was_proved() {
    for (flag, is_proved, words) in
        [("", true, "contribution: proved"), (" --prove-bound=false", false, ": not proved")]
    {
        let world = ProcessDeployment::start();
        let (job, result) =
            run_job(&world, &format!("--train s.toml --parties 3 --rounds 1 --groups 1{flag}"));
        assert_eq!(result["bound_proved"], json!(is_proved));
        let card = world.run("card model.json");
        assert!(card.contains(words), "{card}");
        world.run(&format!("job unlearn {job} --party bank-0 --retrain exact --out next.toml"));
        let written = std::fs::read_to_string(world.path("next.toml")).unwrap();
        assert!(written.contains(&format!("prove_bound = {is_proved}\n")), "{written}");
    }
}

#[test]
fn a_job_with_a_drafted_scaling_has_no_round_of_moments_and_its_retraining_keeps_the_key() {
    let world = ProcessDeployment::start();
    let job = "title = 't'\nmax_parties = 3\nquorum = 3\nrobust = {}\n[train]\nrounds = 2\nmodel.logistic.l2 = 0.0\n";
    let schema = "target = 'fraud'\nclasses = ['no', 'yes']\n\
                  columns = [{ name = 'age', kind.numeric = { offset = 50.0, scale_log2 = 6 } }]\n";
    world.write("ages.toml", schema);
    world.write("ages.csv", "age\n25\n77\n");
    let scaling = world.run("schema scaling ages.csv --schema ages.toml");
    assert_eq!(scaling.trim(), "[scaling]\n\"age\" = { mean = 50.0, deviation = 28.0 }");
    world.write("summed.toml", &format!("{job}[train.schema]\n{schema}"));
    world.write("declared.toml", &format!("{job}[train.schema]\n{schema}{scaling}"));
    let (job, result) = run_job(&world, "declared.toml");
    assert_eq!(result["bound_proved"], json!(true));
    assert_eq!(result["row_limit"]["cut"], json!("possible"));
    let card = world.run("card model.json");
    assert!(card.contains("Opened sums: 2\n- Means and variances: declared"), "{card}");
    world.run(&format!("job unlearn {job} --party bank-0 --retrain exact --out next.toml"));
    let written = std::fs::read_to_string(world.path("next.toml")).unwrap();
    assert!(written.contains("[scaling.age]\nmean = 50.0\ndeviation = 28.0\n"), "{written}");
    for (file, is_warned) in [("summed.toml", true), ("next.toml", false)] {
        let output = world.attempt(&format!("job create {file} --exact"));
        let notes = super::text(&output.stderr);
        assert!(output.status.success(), "{notes}");
        assert_eq!(notes.contains("the key `scaling`"), is_warned, "{notes}");
    }
}

#[test]
fn the_card_of_a_continued_model_shows_that_its_scaling_was_declared() {
    let world = ProcessDeployment::start();
    world.write(
        "declared.toml",
        "title = 't'\nmax_parties = 3\nquorum = 3\nrobust = {}\nprove_bound = false\n\
         scaling.age = { mean = 50.0, deviation = 28.0 }\n[train]\nrounds = 2\nmodel.logistic.l2 = 0.0\n\
         [train.schema]\ntarget = 'fraud'\nclasses = ['no', 'yes']\n\
         columns = [{ name = 'age', kind.numeric = { offset = 50.0, scale_log2 = 6 } }]\n",
    );
    run_job(&world, "declared.toml");
    run_job(&world, "--from model.json --rounds 1 --parties 3");
    let card = world.run("card model.json");
    assert!(card.contains("- Means and variances: declared in an earlier job\n"), "{card}");
    assert!(!card.contains("Rows used for means"), "{card}");
}
