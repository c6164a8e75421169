//! Tests of numeric targets, declared units and zones, and large categories, from a table to the joint schema.

use quorate_protocols::workload::{MAX_LEVELS, RealTarget};

use super::document::keeps_values_apart;
use super::*;
use crate::internal::{OmissionCause, RemarkKind, infer_schema_file};
use crate::learn::boost::with_real_target;
use crate::learn::learner::{TrainingRequest, USUAL};
use crate::rows::data::Dataset;
use crate::table::{Cell, LevelIndex};

fn parse(header: &str, rows: usize, row: impl Fn(usize) -> String) -> Table {
    let rows: String = (0..rows).map(|at| row(at) + "\n").collect();
    Table::parse(format!("{header}\n{rows}").as_bytes()).unwrap()
}

/// Returns the text of the schema file of a table with the target `y`, and the notes for its owner.
fn infer(table: &Table) -> (String, String) {
    let found = SchemaDocument::infer(table, Some("y"), &[], &Hints::default(), &[]);
    let (document, _, notes) = found.unwrap();
    (document.text(&[]), notes.join("\n"))
}

fn read(text: &str) -> SchemaDocument {
    toml::from_str(text).unwrap()
}

fn join(texts: &[&str]) -> SchemaCheck {
    let files = ('a'..).zip(texts).map(|(name, text)| (name.to_string(), read(text)));
    SchemaDocument::join(&files.collect::<Vec<_>>())
}

fn amounts(amount: impl Fn(usize) -> usize) -> String {
    infer(&parse("amount,y", 100, |row| format!("{},{}", amount(row), row % 2))).0
}

#[test]
fn ranges_are_written_as_their_ends_and_old_files_keep_their_ranges() {
    let text = amounts(|row| 10 + row % 50);
    let line = "{ name = \"amount\", kind = { numeric = { min = 0, max = 64 } }, typical = 40 },";
    assert!(text.contains(line), "{text}");
    assert_eq!(read(&text).text(&[]), text);
    for (offset, scale_log2) in [(0.0, 6), (512.0, 9), (60.0, 6), (0.1, -70), (0.0, -900)] {
        let old = text.replace(
            "min = 0, max = 64",
            &format!("offset = {offset:?}, scale_log2 = {scale_log2}"),
        );
        let joint = read(&join(&[&old, &old]).agreed.unwrap().text(&[]));
        assert_eq!(joint.file.columns[0].kind, ColumnKind::Numeric { offset, scale_log2 });
    }
}

#[test]
fn a_unit_that_is_wrong_by_ten_is_doubted_and_a_long_tail_is_not() {
    let (usual, tens) = (amounts(|row| 10 + row % 50), amounts(|row| 100 + row % 50 * 10));
    let tail = amounts(|row| if row < 3 { 900_000 } else { 10 + row % 50 });
    let check = join(&[&usual, &tail, &tens]);
    let warning = "c: column amount: its numbers are typically 400 in this file, but 40 in the other files, so its unit may \
                   differ\n  if so, add to c.toml: units.amount = 0.1  # or 1, if it is the same unit";
    assert!(check.agreed.is_ok());
    assert_eq!(check.warnings, [warning]);
    assert!(join(&[&usual, &tail, &(tens + "units.amount = 0.1")]).warnings.is_empty());
}

#[test]
fn declared_units_must_agree_and_all_conflicts_come_at_once() {
    let with = |unit: &str| amounts(|row| 10 + row % 50) + &format!("units.amount = {unit:?}");
    let joint = join(&[&with("EUR"), &with("0.5 eur")]).agreed.unwrap();
    assert!(joint.text(&[]).ends_with("]\nunits.amount = \"EUR\"\n"));
    assert_eq!(read(&with("0.5 eur")).file.own().units["amount"], 0.5);
    let odd = with("SEK").replace("\"0\"", "\"2\"");
    let conflicts = join(&[&odd, &with("EUR"), &with("EUR")]).agreed.unwrap_err();
    let found: Vec<_> = conflicts.iter().map(|own| (&*own.column, &*own.parties[0])).collect();
    assert_eq!(found, [("y", "a"), ("amount", "a")]);
    for unit in ["... EUR", "0,01 EUR", "0 EUR", ""] {
        assert!(toml::from_str::<SchemaDocument>(&with(unit)).is_err(), "{unit}");
    }
}

#[test]
fn times_without_a_zone_are_doubted_until_their_zone_is_declared() {
    let with = |zone: &str| {
        infer(&parse("at,y", 48, |row| format!("2026-03-01T{:02}:10{zone},{}", row % 24, row % 2)))
            .0
    };
    let (local, zoned) = (with(""), with("Z"));
    let declared = format!("{local}zones.at = 'Europe/Berlin'\nrename.Zeit = 'at'");
    for (other, warnings) in [(&local, 0), (&zoned, 1), (&declared, 1)] {
        let found = join(&[&local, other]).warnings;
        assert_eq!(found.len(), warnings);
        assert!(found.iter().all(|warning| warning.contains("add to a.toml: zones.at = ")));
    }
    assert!(join(&[&declared, &zoned]).warnings.is_empty());
    assert!(toml::from_str::<SchemaDocument>(&declared.replace("Europe/Berlin", "...")).is_err());

    // Winter, summer, an hour that occurs twice, and a time with its own zone.
    let rows = "Zeit\n2026-01-05 00:30\n2026-07-06 12:00\n2026-10-25 02:30\n2026-07-06 12:00Z\n";
    let own = read(&declared);
    let options = own.declare_formats(ReadOptions::default());
    let mut table = Table::parse_with(rows.as_bytes(), &options).unwrap();
    table.adapt(&own.file.own()).unwrap();
    let data =
        Dataset::to_score(&table, &own.file.to_schema().unwrap().0, &[0, 1, 2, 3]).unwrap().0;
    let times = data.numeric.chunks(2).map(|u| (12.0 + 16.0 * u[0], 3.0 + 4.0 * u[1]));
    assert_eq!(Vec::from_iter(times), [(23.0, 6.0), (10.0, 0.0), (0.0, 6.0), (12.0, 0.0)]);
}

#[test]
fn a_column_with_both_orders_of_day_and_month_is_refused() {
    let table = Table::parse(b"at,y\n13/06/2026,0\n06/07/2026,1\n06/14/2026,0\n").unwrap();
    let error = table.dates(0).err().unwrap().to_string();
    let what = "line 4, column at: \"06/14/2026\" has another order of day and month than \"13/06/2026\" in line 2";
    assert!(error.contains(what), "{error}");
}

#[test]
fn classes_1_and_2_are_mapped_in_full_and_never_to_one_class() {
    let with = |no: usize| {
        infer(&parse("x,y", 60, |row| format!("{},{}", row % 7, no + usize::from(row < 9)))).0
    };
    let (usual, odd) = (with(0), with(1));
    for line in ["", "values.y = { 2 = '1' }"] {
        let conflicts = join(&[&(odd.clone() + line), &usual, &usual]).agreed.unwrap_err();
        assert_eq!((conflicts.len(), &*conflicts[0].parties[0]), (1, "a"));
        assert!(conflicts[0].line.starts_with("values.y = { 1 = \"...\", 2 = \"...\" }"));
    }
    let check = join(&[&(odd + "values.y = { 1 = '0', 2 = '1' }"), &usual, &usual]);
    assert!(check.warnings.is_empty());
    assert_eq!(check.agreed.unwrap().file.classes, ["0", "1"]);
}

#[test]
fn rows_without_a_label_are_ordinary() {
    let label = |row: usize| ["0", "1", "", "-", "NULL"][row % 5];
    let (text, notes) = infer(&parse("x,y", 60, |row| format!("{},{}", row % 7, label(row))));
    assert_eq!(read(&text).file.classes, ["0", "1"]);
    assert_eq!(notes, "36 of 60 rows have no y yet and are not used for training");
}

#[test]
fn thousands_of_levels_are_kept_and_every_dropped_one_is_counted() {
    let table = parse("merchant_id,x,y", 4019, |row| {
        format!("{},1.5,{}", if row < 4000 { row % 200 } else { 777 }, row % 2)
    });
    let (large, notes) = infer(&table);
    assert_eq!(read(&large).file.columns[0].kind.levels().len(), 200);
    assert!(!large.contains("777") && notes.contains("1 of its 201 values, in 19 of 4019 rows"));
    // A bank without any frequent merchant does not cost the others the column.
    let (small, _) =
        infer(&parse("merchant_id,x,y", 60, |row| format!("{},1.5,{}", row / 2, row % 2)));
    assert!(small.contains("levels = []") && read(&small).file.adapted().columns.len() == 1);
    assert_eq!(join(&[&small, &large]).agreed.unwrap().file, read(&large).file);

    let region = |from: usize| {
        let levels: Vec<String> = (from..from + 3000).map(|level| format!("p{level}")).collect();
        small.replace("levels = []", &format!("levels = {levels:?}"))
    };
    let check = join(&[&region(1000), &region(3900)]);
    let joint = check.agreed.unwrap().file;
    let levels = joint.columns[0].kind.levels();
    let count = |first: char| levels.iter().filter(|level| level[1..].starts_with(first)).count();
    assert_eq!((levels.len(), count('1'), count('3'), count('4')), (MAX_LEVELS, 1000, 148, 1000));
    assert!(matches!(&check.warnings[..], [only] if only.contains("so 1804 that the fewest")));
}

#[test]
fn a_numeric_target_has_a_range_that_a_sealed_job_must_keep() {
    let with = |step: usize| {
        let price = |row: usize| if row == 5 { String::new() } else { (row * step).to_string() };
        infer(&parse("x,y", 100, |row| format!("{},{}", row % 7, price(row)))).0
    };
    let (small, large) = (with(10), with(30));
    assert!(small.starts_with("target = \"y\"\ntarget_range = { min = 0, max = 1024 }\ncolumns"));
    let joint = read(&join(&[&small, &large]).agreed.unwrap().text(&[]));
    assert_eq!(joint.real_target(), Some(RealTarget { offset: 2048.0, scale_log2: 11 }));
    assert_eq!(join(&[&small, &amounts(|row| row % 7)]).agreed.unwrap_err()[0].column, "y");

    let plan = |model: &str, real| {
        let request = TrainingRequest { parties: 3, of_all: true, rounds: None, by: Vec::new() };
        let preset = USUAL.iter().find(|preset| preset.name == model).unwrap();
        with_real_target((preset.workload)(joint.file.to_schema().unwrap().0, &request), real)
    };
    assert!(plan("logistic", joint.real_target()).is_err());
    let job = plan("boost", joint.real_target()).unwrap();
    job.check().unwrap();
    assert_eq!(read(&large).find_aim(&job), None);
    for (offset, scale_log2) in [(2960.0, 2), (2048.0, 12), (2049.0, 11)] {
        let crafted = plan("boost", Some(RealTarget { offset, scale_log2 })).unwrap();
        assert!(read(&large).find_aim(&crafted).unwrap().contains("range of \"y\" differs"));
    }
    // The line in the refusal settles it, also in another unit.
    let own = format!("{small}units.y = 0.03");
    let why = read(&own).find_aim(&job).unwrap();
    let line = why.split('`').nth(1).unwrap();
    let settled = own.replace("target_range = { min = 0, max = 1024 }", line);
    assert_eq!(read(&settled).find_aim(&job), None);
}

#[test]
fn a_target_with_few_whole_numbers_has_classes() {
    let table = parse("x,y", 260, |row| format!("{},{}", row % 7, row % 26));
    assert_eq!(read(&infer(&table).0).file.classes.len(), 26);
    let table = parse("x,y", 260, |row| format!("{},{}.5", row % 7, row % 26));
    assert!(read(&infer(&table).0).real_target().is_some());
    let hints = Hints { categorical: vec!["y".to_owned()], ..Hints::default() };
    let document = SchemaDocument::infer(&table, Some("y"), &[], &hints, &[]).unwrap().0;
    assert_eq!((document.real_target(), document.file.classes.len()), (None, 26));
}

#[test]
fn levels_count_only_if_rows_reach_them() {
    let category = |levels: &str| ColumnKind::Category {
        levels: levels.split(' ').map(str::to_owned).collect(),
    };
    let junk: String = (1..MAX_LEVELS).map(|level| format!(" x{level}")).collect();
    let own = category("app atm pos web");
    for (job, is_apart) in [
        ("APP atm pos", true),
        ("app ATM Atm POS Pos", false),
        ("app APP atm pos web", false),
        (&format!("app{junk}"), false),
    ] {
        assert_eq!(keeps_values_apart(&category(job), &own), is_apart);
    }
}

#[test]
fn a_level_holds_a_number_and_its_text_alike() {
    let index = LevelIndex::new(&["2".to_owned(), "\u{ff13}".to_owned()]);
    assert_eq!([Cell::Number(3.0), Cell::Text("3")].map(|cell| index.find(cell)), [Some(1); 2]);
}

#[test]
fn inference_reports_the_kind_and_the_column_of_each_remark() {
    let line = |row: usize| {
        let age = if row == 0 { String::new() } else { (20 + row % 7).to_string() };
        format!("{row},,{age},t{},{}\n", row % 10, row % 2)
    };
    let text = format!("id,gap,age,town,y\n{}", (0..60).map(line).collect::<String>());
    let table = Table::parse(text.as_bytes()).unwrap();
    let (_, report) = infer_schema_file(&table, Some("y"), &[], &Hints::default(), &[]).unwrap();
    let omitted: Vec<_> = report.omitted.iter().map(|out| (&*out.column, out.cause)).collect();
    assert_eq!(omitted, [("id", OmissionCause::RowKey), ("gap", OmissionCause::Empty)]);
    let kinds: Vec<_> =
        report.remarks.iter().map(|one| (one.column.as_deref(), one.kind)).collect();
    assert_eq!(
        kinds,
        [(Some("age"), RemarkKind::MissingValues), (Some("town"), RemarkKind::NoLevels)]
    );
    assert_eq!(report.omitted[1].to_remark().text, "column gap is left out: it is empty");
}

#[test]
fn a_values_line_matches_fractions_by_value_unless_the_file_lists_two_spellings() {
    let read = |levels: &[&str]| {
        let levels = Vec::from_iter(levels.iter().map(|level| (*level).to_owned()));
        let mut file: PartySchema =
            toml::from_str("columns = []\nvalues.town = { \"1.5\" = \"Bonn\" }").unwrap();
        file.columns.push(Column { name: "town".into(), kind: ColumnKind::Category { levels } });
        let mut table = Table::parse(b"town,n\n1.5,1\n1.50,2\n2.5,3\n").unwrap();
        table.adapt(&file.own()).unwrap();
        let cells = [0, 1, 2].map(|row| table.spell(row, 0).to_string());
        (cells, file.adapted().columns[0].kind.levels().to_vec())
    };
    for listed in ["1.5", "1.50"] {
        let (cells, levels) = read(&[listed, "2.5"]);
        assert_eq!(cells, ["Bonn", "Bonn", "2.5"]);
        assert_eq!(levels, ["2.5", "Bonn"]);
    }
    let (cells, levels) = read(&["1.5", "1.50", "2.5"]);
    assert_eq!(cells, ["Bonn", "1.50", "2.5"]);
    assert_eq!(levels, ["1.50", "2.5", "Bonn"]);
}
