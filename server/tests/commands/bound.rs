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
