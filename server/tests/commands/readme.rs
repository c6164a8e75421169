//! What the README and `docs/vectors.md` tell a new user to do.

use std::fmt::Write as _;
use std::path::Path;

use quorate_tests::testbed::reserve_ports;

use super::tables::run_script;
use super::two_commands::copy_examples;

const README: &str = include_str!("../../../README.md");
const VECTORS: &str = include_str!("../../../docs/vectors.md");

/// The lines between the first fence of this language and its end.
fn block(page: &'static str, language: &str) -> &'static str {
    let (_, from) = page.split_once(&format!("\n```{language}\n")).expect("a block");
    from.split_once("\n```").expect("its end").0
}

#[test]
fn two_commands_turn_three_tables_into_scores() {
    let folder = tempfile::tempdir().unwrap();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    std::os::unix::fs::symlink(docs, folder.path().join("docs")).unwrap();
    let (printed, said) = run_script(block(README, "sh"), folder.path());
    assert!(!said.contains("warning"), "{said}");
    // The noise in the bins changes the figures, and with them the first alerts.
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
    let (printed, said) = run_script(&script, world.folder());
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
