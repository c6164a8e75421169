//! Tests files that XGBoost, pandas and LibreOffice wrote. `data/make.py` makes them.

use std::path::{Path, PathBuf};

use quorate_client::table::{OwnColumns, ReadOptions, Table};

use super::{quorate, text};

fn locate(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data").join(name)
}

fn read_column(table: &Table, name: &str) -> Vec<f64> {
    let numbers = table.numbers(table.position(name).unwrap()).unwrap();
    (0..table.rows()).map(|row| numbers.must(row).unwrap()).collect()
}

/// Scores `rows`, and returns the table that the command wrote and its notes.
fn predict(model: &str, rows: &Path, flags: &[&str]) -> (Table, String) {
    let out = tempfile::NamedTempFile::new().unwrap();
    let mut command = quorate();
    command.arg("predict").arg(locate(&format!("{model}.json"))).arg(rows).args(flags);
    let done = command.args(["--add", "score", "--out"]).arg(out.path()).output().unwrap();
    assert!(done.status.success(), "{model}: {}", text(&done.stderr));
    (Table::read(out.path()).unwrap(), text(&done.stderr))
}

/// Returns the largest difference between the scores in `table` and those that XGBoost computed.
fn compare(table: &Table, expected: &str) -> f64 {
    let expected = std::fs::read_to_string(locate(&format!("{expected}.txt"))).unwrap();
    let expected: Vec<f64> = expected.lines().map(|line| line.parse().unwrap()).collect();
    let scores = read_column(table, "score");
    assert_eq!(scores.len(), expected.len());
    scores.iter().zip(expected).map(|(ours, theirs)| (ours - theirs).abs()).fold(0.0, f64::max)
}

#[test]
fn scores_equal_those_of_the_xgboost_interface_that_saved_the_model() {
    for model in ["dart-2", "dart-3", "softmax", "stopped", "stopped-booster"] {
        let (table, _) = predict(model, &locate("rows.csv"), &[]);
        assert!(compare(&table, model) < 1e-6, "{model}");
    }
}

#[test]
fn a_flag_chooses_the_trees_after_early_stopping() {
    for (model, trees, other) in
        [("stopped", "all", "stopped-booster"), ("stopped-booster", "best", "stopped")]
    {
        let (table, notes) = predict(model, &locate("rows.csv"), &[]);
        assert!(compare(&table, other) > 0.01 && notes.contains(&format!("--trees {trees}")));
        let (table, _) = predict(model, &locate("rows.csv"), &["--trees", trees]);
        assert!(compare(&table, other) < 1e-6, "{model}");
    }
}

#[test]
fn xgboost_receives_the_stored_values_of_every_format() {
    for name in ["rows.xlsx", "rows.xls", "rows.ods", "rows.parquet"] {
        let (table, _) = predict("dart-3", &locate(name), &[]);
        assert!(compare(&table, "dart-3") < 1e-6, "{name}");
        // A job must read the same numbers from the scored copy as from the original.
        let original = Table::read(&locate(name)).unwrap();
        assert_eq!(read_column(&table, "share"), read_column(&original, "share"), "{name}");
    }
}

#[test]
fn percent_signs_in_text_cause_a_warning() {
    let rows = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&rows, "amount,share,north\n12.5,5%,True\n20,90%,False\n").unwrap();
    let (_, notes) = predict("dart-3", rows.path(), &[]);
    assert!(notes.contains("column share has percent signs"), "{notes}");
}

#[test]
fn durations_are_hours_and_times_of_day_are_not() {
    for name in ["hours.xlsx", "hours.xls", "hours.ods"] {
        let table = Table::read(&locate(name)).unwrap();
        assert_eq!(read_column(&table, "lasted"), [36.0, 0.5, 0.0, 100.25], "{name}");
        assert_eq!(table.text(1, 1), "10:30:00", "{name}");
        assert_eq!(table.notes(), ["the durations in column 1 are read as hours"], "{name}");
    }
    let table = Table::read(&locate("hours.parquet")).unwrap();
    assert_eq!(read_column(&table, "lasted")[1], 1.8e9);
    assert_eq!(read_column(&table, "lasted.seconds"), [129_600.0, 1800.0, 0.0, 360_900.0]);
    let options = ReadOptions::default().using(["lasted"], &OwnColumns::default());
    let table = Table::read_with(&locate("hours.parquet"), &options).unwrap();
    assert!(table.notes()[0].contains("lasted are read as microseconds"), "{:?}", table.notes());
}
