//! Tests the way from tables to scores of later rows, for each protocol and without a job file.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_tests::testbed::{Testbed, text, wait_for_unlock};
use serde_json::Value;

use super::sealed_models::{assert_says, create, run_loudly};
use super::test_program;
use super::trained_models::{EARLIER_REPORT, VERTICAL_LINEAR, VERTICAL_TREES};

const FIRMS: [&str; 3] = ["lender", "bureau", "network"];
const LATER: &str = "network-june.csv lender-june.csv bureau-june.csv";

pub(super) fn copy_examples() -> Testbed {
    let world = Testbed::new(test_program());
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples").read_dir().unwrap()
    {
        let entry = entry.unwrap();
        let is_table = entry.path().extension().is_some_and(|ending| ending == "csv");
        if is_table || entry.file_name() == "loans.schema" {
            std::fs::copy(entry.path(), world.folder().join(entry.file_name())).unwrap();
        }
    }
    world
}

/// Returns the arguments of a protocol's command in the README's table, as a shell expands them.
pub(super) fn read_command(protocol: &str) -> String {
    let start = format!("| [{protocol}]");
    let row = include_str!("../../../README.md").lines().find(|line| line.starts_with(&start));
    let command = row.unwrap().split('`').nth(1).unwrap().strip_prefix("quorate ").unwrap();
    command
        .replace("loans-?.csv", "loans-1.csv loans-2.csv loans-3.csv")
        .replace("{lender,bureau,network}.csv", "lender.csv bureau.csv network.csv")
}

pub(super) fn read(world: &Testbed, file: &str) -> String {
    std::fs::read_to_string(world.path(file)).unwrap()
}

pub(super) fn list_cells(text: &str) -> Vec<Vec<&str>> {
    text.lines().skip(1).map(|line| line.split(',').collect()).collect()
}

#[test]
fn hybrid_alpha_and_the_truex_hybrid_win_their_example_and_score_rows() {
    for protocol in ["HybridAlpha", "The Truex hybrid"] {
        let world = copy_examples();
        let said = run_loudly(&world, &read_command(protocol));
        assert_says(&said, &["is better for loans-1, loans-2, loans-3, all together."]);
        assert!(!said.contains("warning"), "{said}");
        let model: Value = serde_json::from_str(&read(&world, "model.json")).unwrap();
        assert!(model["noise"].is_object(), "{protocol}");
        let (scores, rows) =
            (world.run("predict model.json loans-1.csv"), read(&world, "loans-1.csv"));
        let mut by_label = [(0.0, 0.0); 2];
        for (score, row) in list_cells(&scores).iter().zip(list_cells(&rows)) {
            let (sum, count) = &mut by_label[usize::from(row[7] == "1")];
            (*sum, *count) = (*sum + score[3].parse::<f64>().unwrap(), *count + 1.0);
        }
        let [honest, fraud] = by_label;
        assert_eq!(honest.1 + fraud.1, 1200.0);
        assert!(fraud.0 / fraud.1 > honest.0 / honest.1, "{protocol}: {by_label:?}");
    }
}

#[test]
fn both_vertical_models_give_every_later_row_a_score_or_a_reason() {
    for (trained, has_trees) in [(&VERTICAL_TREES, true), (&VERTICAL_LINEAR, false)] {
        let world = trained.copy_folder();
        let summary: Value = serde_json::from_str(&trained.stdout).unwrap();
        let [own, joint] = ["own", "joint"]
            .map(|model| summary["banks"][0]["comparison"][model]["auc"].as_f64().unwrap());
        assert!(joint > own + 0.1, "{summary}");
        assert_eq!(summary["all_banks"]["verdict"], "better");

        let new = read(&world, "lender-june.csv");
        world.write("lender-june.csv", &format!("{new}c2500,119,5\n,50,50\nstranger,50,50\n"));
        let scores = world.run(&format!("predict model.json {LATER}"));
        assert_eq!(
            scores.lines().next(),
            Some(if has_trees { "line,id,1,note" } else { "line,id,1,note,linear" })
        );
        let lines = list_cells(&scores);
        assert_eq!(lines.len(), 43);
        assert!(
            lines.iter().all(|line| !line[2].is_empty()
                && (has_trees || line[4].is_empty() != line[3].is_empty()))
        );
        assert!(lines[40][3].is_empty() && lines[40][2] != lines[0][2], "{scores}");
        let notes = ["the row has no identifier", "bureau lacks this identifier"];
        assert_eq!([lines[41][3], lines[42][3]], notes.map(|note| format!("alone: {note}")));
        let mut ranked = lines.clone();
        ranked.sort_by(|a, b| b[2].parse::<f64>().unwrap().total_cmp(&a[2].parse().unwrap()));
        let alerts = world.run(&format!("predict model.json {LATER} --alerts 5"));
        assert_eq!(list_cells(&alerts), ranked[..5]);
        assert_says(&world.fail("predict model.json lender-june.csv"), &["each of its 3 parties"]);
    }
}

#[test]
fn a_model_without_a_report_warns_of_the_earlier_one_and_keeps_it() {
    assert_says(&VERTICAL_LINEAR.stderr, &["model.html does not describe the new model"]);
    assert_eq!(read(&VERTICAL_LINEAR.copy_folder(), "model.html"), EARLIER_REPORT);
}

#[test]
fn an_error_names_its_cause_once() {
    let world = copy_examples();
    // The first error quotes its cause, and the second only returns it.
    for command in ["predict lost.json new.csv", "train lost.json --target fraud"] {
        assert_eq!(
            text(&world.attempt(command).stderr),
            "error: cannot read lost.json: No such file or directory (os error 2)\n"
        );
    }
}

#[test]
fn leading_zeros_match_and_equal_columns_need_the_names_of_their_files() {
    let world = copy_examples();
    for name in FIRMS {
        let table = read(&world, &format!("{name}.csv")).replace("\nc", "\n00");
        let table = table.replace("cash_share,monthly_spend", "late_payments,open_loans");
        // So few rows fill one batch.
        let lines = table.lines().take(600).map(|line| format!("{line}\n"));
        world.write(&format!("{name}.csv"), &String::from_iter(lines));
    }
    assert_says(&run_loudly(&world, &(read_command("FedV") + " --rounds 1")), &["is trained on 4"]);
    let score = |files: &str| format!("predict model.json lender.csv {files}");
    assert_eq!(
        world.run(&score("bureau.csv network.csv")),
        world.run(&score("network.csv bureau.csv"))
    );
    world.write("other.csv", &read(&world, "bureau.csv"));
    assert_says(&world.fail(&score("network.csv other.csv")), &["several tables have the columns"]);
}

/// Starts one authority and an aggregator, at the `known` addresses if there are any.
pub(super) fn serve(world: &mut Testbed, known: Option<[String; 2]>) -> [String; 2] {
    let address = |at: usize| {
        known.as_ref().map_or("127.0.0.1:0", |urls| urls[at].trim_start_matches("http://"))
    };
    let authority = world.authority("auth").at(address(0)).serve();
    let aggregator = world.aggregator("agg", &[&authority]).at(address(1)).serve();
    world.aggregator_url = Some(aggregator.clone());
    [authority, aggregator]
}

fn infer_schemas(world: &Testbed) {
    for name in FIRMS {
        let target = if name == "lender" { "--target bad" } else { "" };
        let schema = world.run(&format!("schema infer {name}.csv --identifier id {target}"));
        world.write(&format!("{name}.toml"), &schema);
    }
}

#[test]
fn a_scoring_job_repeats_the_scores_of_its_training_after_a_restart_and_a_late_consent() {
    // The penalty makes the weights tiny, which hides no column.
    for model in ["logistic --rounds 2 --l2 100 --learning-rate 0.01", "boost --rounds 7"] {
        let mut world = copy_examples();
        // A party with one column gives it away, and the lender has a second row of one applicant.
        for name in FIRMS {
            let (past, new) =
                (read(&world, &format!("{name}.csv")), read(&world, &format!("{name}-june.csv")));
            let new = if name == "lender" { format!("{new}c2500,119,5\n") } else { new };
            let cells = |line: &str| match name {
                "lender" if line.matches(',').count() == 2 => format!("{line},\n"),
                "bureau" => format!("{}\n", line.rsplit_once(',').unwrap().0),
                _ => format!("{line}\n"),
            };
            let all = past.lines().take(901).chain(new.lines().skip(1));
            world.write(&format!("{name}.csv"), &String::from_iter(all.map(cells)));
            world.write(&format!("{name}-june.csv"), &new);
        }
        infer_schemas(&world);
        let urls = serve(&mut world, None);
        let take_part = |name: &str, job: &str, ending: &str, more: &str| {
            let own = format!("--name {name} --store {name} --data {name}{ending}.csv {more}");
            let scores = if name == "lender" { "--scores scores.csv" } else { "" };
            format!("party {own} --job {job} --authority {} {scores}", urls[0])
        };
        let run_job = |world: &mut Testbed, job: &str, ending: &str| {
            world.start("lender", &take_part("lender", job, ending, ""));
            world.start("network", &take_part("network", job, ending, "--seen-alone"));
            let first = world.attempt(&take_part("bureau", job, ending, ""));
            let said = text(&first.stdout) + &text(&first.stderr);
            assert_says(&said, &["column late_payments: your score explains"]);
            assert_eq!(first.status.code(), Some(3), "{model}");
            world.run(&take_part("bureau", job, ending, "--seen-alone"));
            ["lender", "network"].into_iter().for_each(|name| world.ends(name));
            let scores = read(world, "scores.csv");
            assert!(scores.lines().next().unwrap().ends_with(",(others)"), "{scores}");
            let rows = Vec::from_iter(
                list_cells(&scores).iter().map(|cells| cells[0].parse::<u32>().unwrap()),
            );
            assert!(
                rows.is_sorted() && (rows.len() == 41) == model.starts_with("logistic"),
                "{scores}"
            );
            let scores = list_cells(&scores)
                .into_iter()
                .map(|cells| (cells[2].to_owned(), cells[1].to_owned()));
            let mut all = BTreeMap::<String, Vec<String>>::new();
            scores.for_each(|(id, score)| all.entry(id).or_default().push(score));
            (all, world.run("party budget --store lender --json"))
        };
        let training = create(
            &world,
            &format!("--vertical lender.toml bureau.toml network.toml --model {model}"),
        );
        let trained = run_job(&mut world, &training, "");
        assert!(trained.0.len() > 30 && trained.0["c2500"].len() == 2, "{trained:?}");
        assert_says(&world.log("lender"), &["of 41 rows without a label have no joint score"]);

        world.kill_all();
        ["auth", "agg"].iter().for_each(|store| wait_for_unlock(&world.path(store)));
        serve(&mut world, Some(urls.clone()));
        let scoring = create(&world, &format!("--predict {}", &training[..12]));
        assert_eq!(run_job(&mut world, &scoring, "-june"), trained, "{model}");
    }
}

#[test]
fn following_the_advice_of_an_error_once_gives_a_job() {
    let mut world = copy_examples();
    infer_schemas(&world);
    world.write("s.toml", &world.run("schema infer bank-1-may.csv --target fraud"));
    serve(&mut world, None);
    let (rows, two) = ("--train s.toml --parties 3", "--vertical lender.toml bureau.toml");
    let three = format!("{two} network.toml");
    for (job, wrong, advice, right) in [
        (rows, "--scheme elgamal --model boost", "use --model id3", "--scheme elgamal --model id3"),
        (
            rows,
            "--model svm --epsilon 2 --validation-fraction 0.2",
            "remove --validation-fraction",
            "--model svm --epsilon 2",
        ),
        (
            rows,
            "--model mlp --epsilon 2 --tune",
            "remove --tune",
            "--model mlp --epsilon 2 --l2 0.1",
        ),
        (
            rows,
            "--model logistic --scheme elgamal --groups 3",
            "remove --groups",
            "--model logistic --scheme elgamal",
        ),
        (
            rows,
            "--model bayes --depth 2 --epsilon 1",
            "remove the flag",
            "--model bayes --epsilon 1",
        ),
        (
            &three,
            "--scheme elgamal --epsilon 2",
            "remove --scheme",
            "--epsilon 2 --learning-rate 0.1",
        ),
        (&three, "--model boost --depth 3 --gamma 1", "remove the flag", "--model boost --depth 3"),
        (&three, "--model mlp", "only --model logistic, svm or boost", "--model svm"),
        (two, "", "add --model boost and --lone-scores", "--model boost --lone-scores"),
    ] {
        assert_says(&world.fail(&format!("job create {job} {wrong}")), &[advice]);
        run_loudly(&world, &format!("job create {job} {right}"));
    }
    let train = "train lender.csv bureau.csv network.csv --target bad";
    assert_says(&world.fail(train), &["only lender.csv has", "--identifier"]);
}

#[test]
fn a_scheme_in_python_is_a_row_of_the_matrix() {
    let world = Testbed::new(test_program());
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/examples/own_scheme.py");
    let sizes = "--schemes shake-pad --parties 2 --dims 10 --bits 16";
    let matrix = world.run(&format!("bench matrix --also {program} {sizes} --json"));
    let row = &serde_json::from_str::<Value>(&matrix).unwrap()["rows"][0];
    assert_eq!((&row["scheme"], &row["figures"]["exact"]), (&"shake-pad".into(), &true.into()));
}
