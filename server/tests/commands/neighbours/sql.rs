//! Tests exported models in PostgreSQL.

use std::fs;

use quorate_client::table::Table;
use quorate_tests::Postgres;
use serde_json::json;

use super::{run, run_sql};

#[test]
fn exported_scores_depend_neither_on_the_date_style_nor_on_the_scale_of_codes() {
    let (dir, database) = (tempfile::tempdir().unwrap(), Postgres::common());
    let dir = dir.path();
    let columns = json!([
        { "name": "day", "kind": "weekday" },
        { "name": "code", "kind": { "category": { "levels": ["0", "1", "-2.5", "10"] } } },
        { "name": "due", "kind": { "category": { "levels": ["2026-01-02", "2026-02-01"] } } },
    ]);
    let schema = json!({ "columns": columns, "target": "y", "classes": ["0", "1"] });
    let counts: Vec<u32> = (1..=32).map(|at| at * at % 37).collect();
    let model = json!({
        "format": 1, "job": "00".repeat(32), "title": "t", "history": [], "authorities": ["a"],
        "workload": { "bayes": { "table": { "schema": schema, "bins": 5, "max_rows": 1000 }, "smoothing": 1 } },
        "code": { "frac_bits": 24, "clip": 64.0 },
        "state": { "moments": null, "params": counts, "progress": "None" },
    });
    fs::write(dir.join("model.json"), model.to_string()).unwrap();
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
