//! What the README and `docs/vectors.md` tell a new user to do.

use std::fmt::Write as _;
use std::path::Path;

use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::{ANY_JOB, reserve_ports};

use super::tables::run_script;
use super::two_commands::copy_examples;

const README: &str = include_str!("../../../README.md");
const VECTORS: &str = include_str!("../../../docs/vectors.md");

/// The lines between the first fence of this language and its end.
fn block(page: &'static str, language: &str) -> &'static str {
    let (_, from) = page.split_once(&format!("\n```{language}\n")).expect("a block");
    from.split_once("\n```").expect("its end").0
}

/// Runs a script with the default policy, as a user's program has it.
fn run_as_user(script: &str, folder: &Path) -> (String, String) {
    run_script(&format!("unset {ANY_JOB}\n{script}"), folder)
}

#[test]
fn two_commands_turn_three_tables_into_scores() {
    let folder = tempfile::tempdir().unwrap();
    let (printed, said) = run_as_user(block(README, "sh"), folder.path());
    assert!(!said.contains("warning"), "{said}");
    let model = ModelFile::read(&folder.path().join("model.json")).unwrap();
    assert!(model.workload.has_private_trees());
    let page = std::fs::read_to_string(folder.path().join("model.html")).unwrap();
    let (opening, _) = page.split_once("<details>").unwrap();
    assert!(
        opening.contains("private, with epsilon 4") && opening.contains("did best here"),
        "{opening}"
    );
    // The noise in the schemas changes the figures, and that of the training the first alerts.
    let promised = block(README, "text");
    let read_figures = |text: &str| -> Vec<f64> {
        let banks = text.lines().filter(|line| line.starts_with("bank-"));
        banks
            .flat_map(|line| line.split_whitespace().skip(1))
            .map(|figure| figure.parse().unwrap())
            .collect()
    };
    assert_eq!([promised, &printed].map(|text| read_figures(text).len()), [27; 2], "{printed}");
    for (found, promised) in read_figures(&printed).into_iter().zip(read_figures(promised)) {
        assert!((found - promised).abs() < 0.15, "{printed}");
    }
    // A bank's third figure is its own average precision, and the fourth that of the joint model.
    let gains = read_figures(&printed).chunks(9).filter(|bank| bank[3] > bank[2]).count();
    assert!(
        gains == 3 && said.contains("better for bank-1-may, bank-2-may, bank-3-may, all together."),
        "{printed}{said}"
    );
    for (text, count) in [(promised, 1), (&printed, 3)] {
        let (_, alerts) = text.split_once("\nline,id,class,1,reasons\n").expect(text);
        let is_alert = |line: &&str| line.contains(",1,0.") && line.contains(" (value ");
        assert_eq!(alerts.lines().filter(is_alert).count(), count, "{text}");
    }
}

#[test]
fn a_real_job_sums_what_three_banks_know() {
    let _ports = reserve_ports("guide");
    let world = copy_examples();
    let setup = block(include_str!("../../../docs/training.md"), "sh");
    let script = format!("trap 'kill $servers; wait' EXIT\n{setup}\n{}", block(VECTORS, "sh"));
    let (printed, said) = run_as_user(&script, world.folder());
    assert!(printed.lines().any(|line| line == "sum: [6,30,300]"), "{printed}\n{said}");
}

/// The example of the SDK is compiled with its documentation.
#[test]
fn the_example_of_the_sdk_is_the_documented_one() {
    let source = include_str!("../../../client-sdk/src/party/mod.rs");
    let mut example = String::new();
    for line in block(VECTORS, "rust").lines() {
        writeln!(example, "//! {line}").unwrap();
    }
    assert!(source.contains(&example), "{example}");
}
