//! Tests exported models, and runs their SQL in PostgreSQL.

use std::fs;
use std::path::Path;

use quorate_client::schema_file::infer::{Hints, infer};
use quorate_client::table::Table;
use quorate_tests::Postgres;
use serde_json::{Value, json};

use super::{run, run_sql};

/// Writes `model.json`, a naive Bayes model with this number of parameters.
fn write_model(dir: &Path, columns: &Value, parameters: u32) {
    let schema = json!({ "columns": columns, "target": "y", "classes": ["0", "1"] });
    let counts: Vec<u32> = (1..=parameters).map(|at| at * at % 37).collect();
    let model = json!({
        "format": 1, "job": "00".repeat(32), "title": "t", "history": [], "authorities": ["a"],
        "workload": { "bayes": { "table": { "schema": schema, "bins": 5, "max_rows": 1000 }, "smoothing": 1 } },
        "code": { "frac_bits": 24, "clip": 64.0 },
        "state": { "moments": null, "params": counts, "progress": "None" },
    });
    fs::write(dir.join("model.json"), model.to_string()).unwrap();
}

/// Exports `model.json`, and returns the file.
fn export(dir: &Path, format: &str) -> Vec<u8> {
    run(dir, &format!("model export model.json --format {format} --out model.{format}")).unwrap();
    fs::read(dir.join(format!("model.{format}"))).unwrap()
}

/// Returns the scores that the exported SQL computes for these texts in the column `x`.
fn score_texts(dir: &Path, texts: &[&str]) -> Vec<String> {
    let score = String::from_utf8(export(dir, "sql")).unwrap();
    let values = texts.join("'), ('");
    let statements = format!(
        "CREATE TEMP TABLE bank (x text); INSERT INTO bank VALUES ('{values}'); SELECT {score} FROM bank;"
    );
    run_sql(&Postgres::common(), &statements).lines().map(str::to_owned).collect()
}

/// Returns whether `key` is among the `strings` of an attribute, which is field 9 of ONNX's `AttributeProto`.
fn has_onnx_key(file: &[u8], key: &str) -> bool {
    let field = [&[9 << 3 | 2, u8::try_from(key.len()).unwrap()], key.as_bytes()].concat();
    file.windows(field.len()).any(|bytes| bytes == field)
}

#[test]
fn exports_accept_the_spellings_of_codes_that_a_schema_shortens() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, levels) = (dir.path(), ["0", "1", "1.1", "-0.5"]);
    write_model(dir, &json!([{ "name": "x", "kind": { "category": { "levels": levels } } }]), 10);
    let (onnx, pmml) = (export(dir, "onnx"), String::from_utf8(export(dir, "pmml")).unwrap());
    let padded = ["000", "01", "01.10", "-.50", "+0", "0000000001", "1.100", "-00.5"];
    for text in padded {
        assert!(has_onnx_key(&onnx, text), "{text}");
        assert!(pmml.contains(&format!("<text>{text}</text>")), "{text}");
    }
    let others = ["other", "10", "1.1.0", "+-1", "1-1", "-", "+.", "1e0"];
    let scores = score_texts(dir, &[&levels[..], &padded, &others].concat());
    let (known, rest) = scores.split_at(levels.len());
    let (found, unknown) = rest.split_at(padded.len());
    assert_eq!(found, [known, known].concat());
    assert!(unknown.iter().all(|score| *score == unknown[0] && !known.contains(score)));
}

#[test]
fn inference_reports_a_spelling_that_exports_do_not_accept() {
    let rows = "web,01,0\nweb,02,1\nWEB,01,0\nweb.,02,1\nshop,01,0\n";
    let table = Table::parse(format!("channel,code,y\n{rows}").as_bytes()).unwrap();
    let hints = Hints { categorical: vec!["code".to_owned()], ..Hints::default() };
    let notes = infer(&table, "y", &hints).unwrap().notes;
    assert!(
        matches!(&notes[..], [note] if note.contains("\"web.\" counts as \"web\"")),
        "{notes:?}"
    );
}

#[test]
fn exported_sql_treats_every_spelling_of_nan_as_missing() {
    let dir = tempfile::tempdir().unwrap();
    let measure = json!({ "of": "number", "offset": 0.0, "scale_log2": 0, "missing": "centre" });
    let category = json!({ "category": { "levels": ["", "1", "2", "3"] } });
    for kind in [json!({ "measure": measure }), category] {
        write_model(dir.path(), &json!([{ "name": "x", "kind": kind }]), 10);
        let scores = score_texts(dir.path(), &["9", "", "NaN", "-nan"]);
        assert!(scores[1..].iter().all(|score| *score == scores[1] && *score != scores[0]));
    }
}

#[test]
fn exported_onnx_knows_the_first_and_the_last_year() {
    let dir = tempfile::tempdir().unwrap();
    write_model(dir.path(), &json!([{ "name": "x", "kind": "weekday" }]), 16);
    let onnx = export(dir.path(), "onnx");
    assert!(["0001", "0999", "2026", "9999"].iter().all(|year| has_onnx_key(&onnx, year)));
}

#[test]
fn exported_scores_depend_neither_on_the_date_style_nor_on_the_scale_of_codes() {
    let (dir, database) = (tempfile::tempdir().unwrap(), Postgres::common());
    let dir = dir.path();
    let columns = json!([
        { "name": "day", "kind": "weekday" },
        { "name": "code", "kind": { "category": { "levels": ["0", "1", "-2.5", "10"] } } },
        { "name": "due", "kind": { "category": { "levels": ["2026-01-02", "2026-02-01"] } } },
    ]);
    write_model(dir, &columns, 32);
    let rows = [
        "2026-01-02,0,2026-01-02",
        "2026-02-01,1,2026-02-01",
        "2026-03-31,-2.5,2026-03-31",
        "1969-12-31,10,2026-01-02",
        "2024-02-29,100,2026-02-01",
    ];
    fs::write(dir.join("rows.csv"), format!("day,code,due\n{}\n", rows.join("\n"))).unwrap();
    run(dir, "predict model.json rows.csv --add score --out scores.csv").unwrap();
    run(dir, "model export model.json --format sql --out model.sql").unwrap();
    let table = Table::read(&dir.join("scores.csv")).unwrap();
    let expected = table.numbers(table.position("score").unwrap()).unwrap();
    let score = fs::read_to_string(dir.join("model.sql")).unwrap();
    let values = rows.map(|row| format!("('{}')", row.replace(',', "','"))).join(",");
    for style in
        ["ISO", "German", "German, MDY", "SQL, DMY", "SQL, MDY", "Postgres, DMY", "Postgres, MDY"]
    {
        for (day, code) in
            [("date", "numeric(6,2)"), ("timestamptz", "numeric(20,8)"), ("text", "text")]
        {
            let statements = format!(
                "SET DateStyle = '{style}'; CREATE TEMP TABLE bank (day {day}, code {code}, due date);
                 INSERT INTO bank VALUES {values}; SELECT {score} FROM bank;"
            );
            let printed = run_sql(&database, &statements);
            assert_eq!(printed.lines().count(), rows.len());
            for (row, found) in printed.lines().enumerate() {
                let difference = found.parse::<f64>().unwrap() - expected.must(row).unwrap();
                assert!(difference.abs() < 1e-5, "{style}, {day}, {code}: row {row}");
            }
        }
    }
}
