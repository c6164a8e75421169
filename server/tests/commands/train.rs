//! `quorate train`: its results, its errors, and that it leaves nothing behind.

use std::process::Stdio;

use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::NOISE_SEED;

use super::*;

const TABLES: &str = "a.csv b.csv c.csv";

/// A folder with three tables, and with `tmp` for the command's temporary files.
struct TrainingFolder(Testbed);

impl TrainingFolder {
    fn new() -> Self {
        let testbed = Testbed::new(test_program());
        std::fs::create_dir(testbed.path("tmp")).unwrap();
        let folder = Self(testbed);
        for (bank, name) in ["a", "b", "c"].into_iter().enumerate() {
            folder.write_table(name, "amount", |row| {
                let (amount, channel) = ((row * 7919 + bank * 331) % 1000, ["app", "web"][row % 2]);
                format!("{amount},{channel},{}", u8::from(amount >= 700))
            });
        }
        folder
    }

    /// Writes 600 rows. `cells` returns the amount, the channel and the label.
    fn write_table(&self, name: &str, amount: &str, cells: impl Fn(usize) -> String) {
        let line = |row| format!("{name}-{row},{},{}\n", 18 + row % 61, cells(row));
        let rows: String = (0..600).map(line).collect();
        self.0.write(&format!("{name}.csv"), &format!("id,age,{amount},channel,fraud\n{rows}"));
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = self.0.command(&format!("train {arguments}"));
        // The roles must not use the deployment of the user.
        command
            .env("QUORATE_DATABASE", "postgres://127.0.0.1:1/real")
            .env("QUORATE_TOKEN", "real.token");
        command.env("TMPDIR", self.0.path("tmp"));
        command
    }

    /// Returns the standard output and standard error of a run with this exit status.
    fn run(&self, arguments: &str, status: i32) -> (String, String) {
        let done = self.command(arguments).output().unwrap();
        let (printed, said) = (text(&done.stdout), text(&done.stderr));
        assert_eq!(done.status.code(), Some(status), "{printed}\n{said}");
        assert_eq!((self.count_processes(), self.count_folders()), (0, 0), "{said}");
        (printed, said)
    }

    fn train(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{arguments} --json"), 0).0).unwrap()
    }

    fn count_processes(&self) -> usize {
        let own = self.0.path("tmp").display().to_string();
        let lines = std::fs::read_dir("/proc")
            .unwrap()
            .filter_map(|entry| std::fs::read(entry.ok()?.path().join("cmdline")).ok());
        lines.filter(|line| text(line).contains(&own)).count()
    }

    fn count_folders(&self) -> usize {
        self.0.path("tmp").read_dir().unwrap().count()
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path(name)).unwrap()
    }

    /// Returns the rows in the leaves of the first tree.
    fn count_covered_rows(&self) -> u64 {
        let covers: Value = serde_json::from_str(&self.read("model.covers.json")).unwrap();
        covers["leaf_rows"][0].as_array().unwrap().iter().filter_map(Value::as_u64).sum()
    }
}

fn list_names(summary: &Value) -> Vec<&str> {
    summary["banks"].as_array().unwrap().iter().map(|bank| bank["name"].as_str().unwrap()).collect()
}

#[test]
fn the_model_uses_all_rows_and_a_second_training_compares_it() {
    let folder = TrainingFolder::new();
    let (printed, said) =
        folder.run(&format!("{TABLES} --target fraud --sealed --rounds 4 --ignore age --json"), 0);
    assert_eq!(said.matches("protects nothing").count(), 1, "{said}");
    assert_eq!(said.matches("column id is left out").count(), 1, "{said}");
    let summary: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(
        (list_names(&summary), &summary["second_training"]),
        (vec!["a", "b", "c"], &true.into())
    );
    let page = folder.read("model.html");
    for bank in summary["banks"].as_array().unwrap() {
        for model in ["own", "joint"] {
            let auc = bank["comparison"][model]["auc"].as_f64().unwrap();
            assert!(auc > 0.9 && page.contains(&format!("<td>{auc:.3}</td>")), "{summary}");
        }
    }
    let model = ModelFile::read(&folder.0.path("model.json")).unwrap();
    assert!(model.workload.is_sealed() && !model.workload.holds_out());
    assert_eq!(
        model.schema().unwrap().column_names().collect::<Vec<_>>(),
        ["amount", "channel", "fraud"]
    );
    assert_eq!(folder.count_covered_rows(), 1800);
}

#[test]
fn dated_tables_are_judged_on_their_newest_rows_and_noise_does_not_rank() {
    let folder = TrainingFolder::new();
    for (bank, name) in ["a", "b", "c"].into_iter().enumerate() {
        let line = |row: usize| {
            let (amount, noise) = ((row * 7919 + bank * 331) % 1000, row * row * 31 % 97);
            format!(
                "{name}{row},2026-05-{:02},{amount},{noise},{}\n",
                1 + row / 40,
                u8::from(amount >= 800)
            )
        };
        folder.0.write(
            &format!("{name}.csv"),
            &format!("id,day,amount,noise,fraud\n{}", String::from_iter((0..1200).map(line))),
        );
    }
    let (printed, said) = folder.run(&format!("{TABLES} --target fraud --rounds 8 --epsilon 3"), 0);
    assert_eq!(printed.lines().count(), 6, "{printed}");
    let place = |words| said.find(words).unwrap_or_else(|| panic!("{words}: {said}"));
    let order =
        ["plan: 3 banks train 8 private rules", "rows of the rarer class", "training the model"]
            .map(place);
    assert!(said.contains("warning: column amount: it alone gives fraud away"), "{said}");
    assert!(order.is_sorted() && said.matches("warning").count() == 2, "{said}");
    let page = folder.read("model.html");
    for words in
        ["These are the rows dated from 2026-05-25.", "In average precision, the joint model is"]
    {
        assert!(said.contains(words) && page.contains(words), "{said}");
    }
    let (_, ranking) = page.split_once("share of the contributions").unwrap();
    assert!(page.contains("Calibration") && ranking.find("amount") < ranking.find("noise"));
    assert!(!folder.0.run("card model.json").contains("| noise | 0."));
    assert!(folder.0.run("model evaluate model.json a.csv").contains("on these rows: amount"));
}

#[test]
fn two_trainings_give_equal_trees_only_with_the_same_seed() {
    let folder = TrainingFolder::new();
    let train = |seed: Option<&str>| {
        let flags = "--target fraud --sealed --rounds 2 --depth 2 --validation-fraction 0.3";
        let mut command = folder.command(&format!("{TABLES} {flags}"));
        command.env_remove(NOISE_SEED).envs(seed.map(|seed| (NOISE_SEED, seed)));
        let done = command.output().unwrap();
        assert!(done.status.success(), "{}", text(&done.stderr));
        ModelFile::read(&folder.0.path("model.json")).unwrap().state.boost().unwrap().trees.clone()
    };
    let seeded = train(Some("7"));
    assert_eq!(seeded, train(Some("7")));
    assert_ne!(seeded, train(Some("8")));
    assert_ne!(train(None), train(None));
}

#[test]
fn one_table_is_split_and_two_tables_are_two_banks() {
    let folder = TrainingFolder::new();
    let flags = "--target fraud --rounds 2 --validation-fraction 0.3";
    let summary = folder.train(&format!("a.csv --sealed {flags}"));
    assert_eq!(list_names(&summary), ["part-1", "part-2", "part-3"]);
    assert_eq!((folder.count_covered_rows(), &summary["second_training"]), (600, &false.into()));
    let summary = folder.train(&format!("a.csv b.csv --model logistic --exact {flags}"));
    assert_eq!(list_names(&summary), ["a", "b"]);
}

#[test]
fn a_bank_with_its_own_format_needs_the_suggested_lines() {
    let folder = TrainingFolder::new();
    folder.write_table("c", "Betrag", |row| {
        let amount = row * 7919 % 1000;
        format!("{},{},{}", amount * 100, ["A", "W"][row % 2], u8::from(amount >= 700))
    });
    let (_, said) = folder.run(&format!("{TABLES} --target fraud --sealed"), 1);
    let lines = [
        "rename.Betrag = \"amount\"",
        "units.amount = 0.01",
        "values.channel = { A = \"app\", W = \"web\" }",
    ];
    for line in lines {
        assert!(said.contains(&format!("add to c.toml: {line}")), "{line}: {said}");
    }
    assert!(said.contains("pass each with --schema"), "{said}");
    for (name, lines) in [("a", &[][..]), ("b", &[]), ("c", &lines)] {
        let inferred = folder.0.run(&format!("schema infer --exact {name}.csv --target fraud"));
        folder.0.write(&format!("{name}.toml"), &(inferred + &lines.join("\n")));
    }
    let schemas = "--schema a.toml --schema b.toml --schema c.toml";
    let summary =
        folder.train(&format!("{TABLES} {schemas} --sealed --rounds 4 --validation-fraction 0.2"));
    assert!(summary["banks"][2]["comparison"]["joint"]["auc"].as_f64().unwrap() > 0.9, "{summary}");
}

#[test]
fn an_error_names_the_file_and_keeps_the_old_model() {
    let folder = TrainingFolder::new();
    folder.0.write("model.json", "old");
    folder.0.write("a.toml", &folder.0.run("schema infer --exact a.csv --target fraud"));
    folder.write_table("other", "sum", |row| format!("{row},app,{}", row % 2));
    folder.write_table("reversed", "amount", |row| {
        format!("{row},{},{}", ["app", "web"][row % 2], u8::from(row < 550))
    });
    for (arguments, error) in [
        ("a.csv lost.csv --target fraud", "cannot read lost.csv"),
        ("a.csv ./a.csv --target fraud", "./a.csv is given twice"),
        ("a.csv b.csv --target fraud --out b.csv", "b.csv is an input"),
        ("a.csv b.csv --target fraud --out lost/model.json", "cannot write lost/model.json"),
        ("a.csv b.csv c.csv --target label", "a.csv: no column \"label\""),
        ("a.csv --target age --schema a.toml", "the target of a.toml is not \"age\""),
        (
            "a.csv b.csv reversed.csv --target fraud --sealed",
            "reversed.csv: column fraud: 550 of 600 labels",
        ),
        ("a.csv --schema a.toml --exact --depth 99", "depth is 99"),
        ("a.csv b.csv --target fraud --sealed", "sealed and exact trees need three banks"),
        // This one fails in its party, while the others wait.
        ("a.csv other.csv c.csv --schema a.toml", "other.csv: no column \"amount\""),
    ] {
        let (_, said) = folder.run(arguments, 1);
        assert!(said.contains(&format!("error: {error}")), "{arguments}: {said}");
    }
    assert_eq!(folder.read("model.json"), "old");
}

#[test]
fn no_role_survives_a_signal() {
    for (signal, folders) in [("INT", 0), ("KILL", 1)] {
        let folder = TrainingFolder::new();
        let mut command =
            folder.command(&format!("{TABLES} --target fraud --sealed --rounds 1000"));
        let mut training = command.stderr(Stdio::null()).spawn().unwrap();
        wait_until("three services and three parties", || folder.count_processes() == 6);
        assert!(
            Command::new("kill")
                .args(["-s", signal, &training.id().to_string()])
                .status()
                .unwrap()
                .success()
        );
        assert!(!training.wait().unwrap().success());
        wait_until("the end of all roles", || folder.count_processes() == 0);
        assert_eq!(
            (folder.count_folders(), folder.0.path("model.json").exists()),
            (folders, false)
        );
    }
}

#[test]
fn a_numeric_target_is_compared_by_its_error() {
    let folder = TrainingFolder::new();
    let flags =
        "--target amount --sealed --rounds 20 --learning-rate 0.2 --validation-fraction 0.2";
    let summary = folder.train(&format!("{TABLES} {flags}"));
    for model in ["own_rmse", "joint_rmse"] {
        // The label splits the amounts at 700, which leaves a deviation of 176 instead of 289.
        let error = summary["banks"][0]["comparison"][model].as_f64().unwrap();
        assert!((140.0..220.0).contains(&error), "{summary}");
    }
}

#[test]
fn a_folder_of_parts_is_one_table() {
    let folder = TrainingFolder::new();
    std::fs::create_dir(folder.0.path("parts")).unwrap();
    for name in TABLES.split(' ') {
        folder.0.write(&format!("parts/{name}"), &folder.read(name));
    }
    for (arguments, why) in [
        ("parts --out parts/model.json", "would become a part of a table"),
        ("parts parts/a.csv b.csv", "shares files with another table"),
    ] {
        let (_, said) = folder.run(&format!("{arguments} --target fraud"), 1);
        assert!(said.contains(why), "{said}");
    }
    let summary = folder.train("parts --target fraud --sealed --rounds 2");
    assert_eq!(list_names(&summary), ["part-1", "part-2", "part-3"]);
    assert_eq!(folder.count_covered_rows(), 1800);
}
