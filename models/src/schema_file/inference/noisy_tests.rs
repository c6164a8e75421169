//! Tests schemas with noise, and the jobs that are made of them.

use std::sync::Arc;

use quorate_protocols::workload::{ColumnKind, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;

use super::histogram::Mechanism;
use super::identifiers::repeats::find_repeating_identifier;
use super::request::{InferredFile, SchemaRequest};
use crate::error::LearnError;
use crate::job::spec::JobSpec;
use crate::schema_file::SchemaDocument;
use crate::score::input_check::InputCheck;
use crate::table::schema_cells::SchemaCell;
use crate::table::{ReadOptions, Reading, Table, TableOrigin};

fn write_table(header: &str, rows: usize, row: impl Fn(usize) -> String) -> String {
    format!("{header}\n{}", String::from_iter((0..rows).map(|number| row(number) + "\n")))
}

fn predict_fraud() -> SchemaRequest {
    SchemaRequest { target: Some("fraud".into()), ..SchemaRequest::default() }
}

fn infer(text: &str, request: &SchemaRequest, seed: u64) -> Result<InferredFile, LearnError> {
    let text = text.to_owned();
    let parse = move |options: &ReadOptions| Table::parse_with(text.as_bytes(), options);
    let origin = TableOrigin::Program(Arc::new(parse));
    request
        .infer_with_rng(&origin, ReadOptions::default(), |_| Ok(ChaCha20Rng::seed_from_u64(seed)))
}

fn write_file(text: &str, request: &SchemaRequest) -> String {
    infer(text, request, 1).unwrap().document.text(&[])
}

fn refuse(text: &str, request: &SchemaRequest) -> String {
    infer(text, request, 1).unwrap_err().to_string()
}

/// Returns 2,000 payments of as many cards, with ten frauds.
fn write_payments() -> String {
    write_table("card,amount,town,fraud", 2000, |row| {
        let (amount, town) = ([20, 48, 100, 44][row % 4], ["Bonn", "Kiel"][row % 2]);
        format!("c{row},{amount},{town},{}", u8::from(row % 200 == 0))
    })
}

#[test]
fn the_threshold_is_81_rows_with_10_columns_and_144_with_30() {
    let least_rows = [10, 30].map(|columns| Mechanism::new(columns).unwrap().least_rows);
    assert_eq!(least_rows, [81, 144]);
}

#[test]
fn kept_counts_have_the_stated_deviation_and_lone_cells_are_dropped() {
    let mechanism = Mechanism::new(4).unwrap();
    let frequent = (0..800).flat_map(|power| std::iter::repeat_n(SchemaCell::Positive(power), 150));
    let lone = (0..800).map(SchemaCell::Negative);
    let kept = mechanism.release(frequent.chain(lone), &mut ChaCha20Rng::seed_from_u64(1));
    assert_eq!(kept.0.len(), 800);
    let squares: f64 = kept.0.values().map(|rows| (*rows as f64 - 150.0).powi(2)).sum();
    let deviation = (squares / 800.0).sqrt();
    assert!((deviation - 9.4).abs() < 0.7, "{deviation}");
}

#[test]
fn no_row_or_customer_shows_in_the_file() {
    let request = SchemaRequest { customer: Some("card".into()), ..predict_fraud() };
    let expected = r#"target = "fraud"
classes = ["0", "1"]
positive = "1"  # the class to find
customer = "card"
epsilon = 1
columns = [
  { name = "amount", kind = { numeric = { min = 0, max = 512 } }, typical = 50 },
  { name = "town", kind = { category = { levels = ["Bonn", "Kiel"] } }, gaps = 0 },
]
"#;
    for more in [
        String::new(),
        "x,150000,Bonn,0\n".to_owned(),
        "x,-7.25,BONN,2\n".to_owned(),
        "x,,,\n".to_owned(),
        "x,007,13/02/2026,0\n".to_owned(),
        "x,-90000.5,Vaduz,0\n".repeat(100),
    ] {
        for seed in 0..3 {
            let file = infer(&(write_payments() + &more), &request, seed).unwrap();
            // The median of the noisy counts is close to 45, so the noise decides how it is rounded.
            let text = file.document.text(&[]).replace("typical = 40", "typical = 50");
            assert_eq!(text, expected, "{more:.30}");
            assert_eq!(file.report.omitted, []);
        }
    }
    let exact = SchemaRequest { exact: true, ..request };
    assert!(
        write_file(&(write_payments() + &"x,9,Vaduz,0\n".repeat(20)), &exact).contains("Vaduz")
    );
}

#[test]
fn every_kind_follows_from_kept_cells_names_or_flags() {
    let header = "id,order_id,debit,income,refund,mcc,note,booked,day,call_duration,new,w,fraud";
    let text = write_table(header, 3000, |row| {
        let income = if row % 20 < 3 { "" } else { "\"900,5\"" };
        let refund = if row % 100 == 0 { row } else { 0 };
        let mcc = [5411, 5812][row % 2];
        let times = format!("2026-06-01 {:02}:30,2026-06-01,3:29", row % 24);
        let (new, label) = (["TRUE", "FALSE"][row % 2], ["20,no", "1,yes"][usize::from(row < 30)]);
        format!("{row},{row},-4,{income},{refund},{mcc},n{row}x,{times},{new},{label}")
    });
    let request = SchemaRequest { weight: Some("w".into()), ..predict_fraud() };
    let file = infer(&text, &request, 1).unwrap();
    let expected = r#"target = "fraud"
classes = ["no", "yes"]
positive = "yes"  # the class to find
decimal = "comma"
epsilon = 1
columns = [
  { name = "debit", kind = { numeric = { min = -15, max = 0 } }, typical = 4 },
  { name = "income", kind = { measure = { of = "number", min = 0, max = 4096, missing = "marked" } }, typical = 1000, gaps = 0.2 },
  { name = "refund", kind = { measure = { of = "number", missing = "marked" } }, gaps = 0 },
  { name = "mcc", kind = { category = { levels = ["5411", "5812"] } }, gaps = 0 },
  { name = "note", kind = { category = { levels = [] } }, gaps = 0 },
  { name = "booked.hour", kind = { numeric = { min = 0, max = 23 } }, clock = "local" },
  { name = "booked.weekday", kind = { numeric = { min = 0, max = 6 } }, clock = "local" },
  { name = "call_duration.seconds", kind = { numeric = { min = 0, max = 1024 } }, typical = 300 },
  { name = "new", kind = { category = { levels = ["false", "true"] } }, gaps = 0 },
  { name = "w", kind = { role = { weight = { max = 20.0, max_positive = 1.0 } } } },
]
"#;
    assert_eq!(file.document.text(&[]), expected);
    assert_eq!(SchemaDocument::parse(expected, "file").unwrap().text(&[]), expected);
    let omitted = Vec::from_iter(file.report.omitted.iter().map(|own| own.column.as_str()));
    assert_eq!(omitted, ["id", "order_id", "day"]);
}

#[test]
fn small_numbers_beside_a_text_are_levels() {
    let text =
        write_table("children,fraud", 800, |row| format!("{},0", ["1", "2", "3", "more"][row % 4]));
    let document = infer(&text, &predict_fraud(), 1).unwrap().document;
    assert_eq!(document.file.columns[0].kind.levels(), ["1", "2", "3", "4", "more"]);
}

#[test]
fn a_rare_class_is_implied_or_named_and_a_numeric_target_is_declared() {
    let list_classes = |usual: &str, positive: Option<&str>| {
        let text =
            write_table("x,fraud", 500, |row| format!("5,{}", if row < 3 { "bad" } else { usual }));
        let request = SchemaRequest { positive: positive.map(str::to_owned), ..predict_fraud() };
        infer(&text, &request, 1).unwrap().document.file.classes.join(" ")
    };
    assert_eq!(list_classes("FALSE", None), "false true");
    assert_eq!(list_classes("fine", None), "fine");
    assert_eq!(list_classes("fine", Some("bad")), "fine bad");
    let amounts = write_table("x,fraud", 500, |row| format!("5,{}", row % 2 * (600 + row / 2)));
    assert!(refuse(&amounts, &predict_fraud()).contains("add --numeric fraud"));
    let request = SchemaRequest { numeric: vec!["fraud".into()], ..predict_fraud() };
    assert_eq!(infer(&amounts, &request, 1).unwrap().document.target_range, Some([0.0, 4096.0]));
}

#[test]
fn a_table_that_keeps_too_little_names_the_remedies() {
    let tiny = write_table("x,fraud", 12, |row| format!("{},{}", row % 5, row % 2));
    let why = refuse(&tiny, &predict_fraud());
    assert!(
        why.contains("by hand") && why.contains("--exact") && why.contains("--schema"),
        "{why}"
    );
    let notes = write_table("x,note,fraud", 300, |row| format!("5,n{},0", row % 30));
    assert!(refuse(&notes, &predict_fraud()).ends_with("add --categorical note or --ignore note"));
}

#[test]
fn a_repeating_identifier_needs_a_flag() {
    let text = write_payments() + "c7,20,Bonn,0\n";
    let why = refuse(&text, &predict_fraud());
    assert!(why.contains("2001 rows have 2000 different values. Add --customer card"), "{why}");
    for request in [
        SchemaRequest { customer: Some("card".into()), ..predict_fraud() },
        SchemaRequest { ignore: vec!["card".into()], ..predict_fraud() },
        SchemaRequest { exact: true, ..predict_fraud() },
    ] {
        assert!(infer(&text, &request, 1).unwrap().has_repeating_identifier);
    }
    let unique = Table::parse(write_payments().as_bytes()).unwrap();
    assert_eq!(find_repeating_identifier(&unique, &[]), None);
}

#[test]
fn a_small_table_never_contradicts_its_own_file() {
    // Most numbers are negative, but only the positive ones crowd into a cell.
    let text = write_table("x,fraud", 400, |row| match row % 5 {
        0 | 1 => "100,0".to_owned(),
        _ => format!("-{}.5,0", 1 << (row % 23)),
    });
    let table = Table::parse(text.as_bytes()).unwrap();
    for seed in 0..10 {
        let document = infer(&text, &predict_fraud(), seed).unwrap().document;
        assert_eq!(document.find_other_numbers(&table), None);
        assert_eq!(document.doubt_signs(&table), [""; 0]);
    }
}

const COLUMNS: &str = r#"target = "fraud"
classes = ["0", "1"]
columns = [
  { name = "amount", kind = { numeric = { min = 0, max = 512 } } },
  { name = "year", kind = { numeric = { min = 2000, max = 2032 } } },
  { name = "t.hour", kind = { numeric = { min = 0, max = 23 } } },
  { name = "refund", kind = { measure = { of = "number", missing = "marked" } } },
]"#;

fn resolve(keys: &str) -> Result<crate::job::resolved::Job, String> {
    let text = format!("title = 't'\nmax_parties = 3\n{keys}\n[boost.schema]\n{COLUMNS}");
    JobSpec::read(&text).unwrap().resolve(2).map_err(|why| why.detail)
}

#[test]
fn private_rules_widen_their_ranges_and_other_models_ask_for_missing_ones() {
    let job = resolve("").unwrap();
    let list_ranges = |workload: &Workload| {
        let range = |kind: &ColumnKind| match *kind {
            ColumnKind::Numeric { offset, scale_log2 }
            | ColumnKind::Measure { offset, scale_log2, .. } => (offset, scale_log2),
            _ => unreachable!(),
        };
        Vec::from_iter(workload.schema().unwrap().columns.iter().map(|own| range(&own.kind)))
    };
    assert_eq!(list_ranges(job.workload()), [(0.0, 13), (0.0, 15), (12.0, 4), (0.0, 12)]);
    let own = SchemaDocument::parse(COLUMNS, "file").unwrap();
    assert_eq!(own.find_aim(job.workload()), None);
    for keys in ["sealed = true", "exact = true"] {
        assert!(resolve(keys).unwrap_err().starts_with("the schema has no range for"), "{keys}");
    }
}

#[test]
fn a_scorer_judges_private_rules_by_the_range_of_the_schema() {
    let mut job = resolve("").unwrap();
    let expected = job.take_expected().unwrap();
    let columns = &job.workload().schema().unwrap().columns[..1];
    let check = |amount: u32| {
        let text = write_table("amount,y", 100, |_| format!("{amount},0"));
        let table = Table::parse(text.as_bytes()).unwrap();
        let mut check = InputCheck::of_columns(&table, columns).unwrap();
        check.compare(&table, columns, &expected, &SchemaDocument::default());
        (check.enforce(|_| None).is_ok(), check.warnings.len())
    };
    assert_eq!([50, 512, 513].map(check), [(true, 0), (true, 0), (false, 1)]);
}

#[test]
fn a_party_without_a_range_takes_that_of_the_others() {
    let open = SchemaDocument::parse(COLUMNS, "a").unwrap();
    let ranged = COLUMNS.replace("of = \"number\",", "of = \"number\", min = 0, max = 64,");
    let ranged = SchemaDocument::parse(&ranged, "b").unwrap();
    let join = |other: &SchemaDocument| {
        let check =
            SchemaDocument::join(&[("a".into(), open.clone()), ("b".into(), other.clone())]);
        assert_eq!(check.warnings, [""; 0]);
        check.agreed.unwrap().file.columns[3].clone()
    };
    assert_eq!(join(&ranged), ranged.file.columns[3]);
    assert_eq!(join(&open), open.file.columns[3]);
}

#[test]
fn under_noise_a_row_of_totals_is_left_out_by_its_own_cells() {
    let options = ReadOptions::default().expecting(Reading::ByCell, ["firm", "town", "sales"]);
    let count_rows = |row: &str| {
        let text = format!("firm,town,sales\nA,Ulm,1\n{row}\nB,Ulm,2\n");
        Table::parse_with(text.as_bytes(), &options).unwrap().rows()
    };
    assert_eq!(["Total,,3", "SUMME:,,9", "Total,Ulm,3", "Totem,,3"].map(count_rows), [2, 2, 3, 3]);
}
