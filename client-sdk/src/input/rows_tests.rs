//! What a row can change: in a job with noise no other row, and in no job whether its party takes part.

use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use quorate_models::internal::RemarkKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{BayesSpec, ColumnKind, Missing, Quantity, TableSpec, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::job_table::JobTable;
use super::source::DataSource;
use super::trainer::{LocalTraining as _, TableTrainer};
use crate::sample_jobs::{counts, exact, name, noised, texts};
use crate::schema_file::infer::{Hints, infer_schema};
use crate::score::scoring::OTHERWISE;
use crate::table::{Cell, ReadOptions, Table, TableOrigin};

fn workload(columns: impl IntoIterator<Item = (&'static str, ColumnKind)>) -> Workload {
    counts(columns, "late", 1 << 20)
}

fn amount() -> (&'static str, ColumnKind) {
    ("amount", ColumnKind::Numeric { offset: 0.0, scale_log2: 12 })
}

fn since() -> (&'static str, ColumnKind) {
    let (of, missing) = (Quantity::Days, Missing::Centre);
    ("since", ColumnKind::Measure { of, offset: 0.0, scale_log2: 15, missing })
}

fn of_all_kinds() -> Workload {
    let (of, missing) = (Quantity::Number, Missing::Marked);
    let towns = texts(&["Köln", "München", "12.5", "7", "a, b"]);
    workload([
        amount(),
        ("rate", ColumnKind::Measure { of, offset: 0.0, scale_log2: 12, missing }),
        ("town", ColumnKind::Category { levels: towns }),
        since(),
        ("month", ColumnKind::Month { levels: texts(&["2026-01", "2026-02", "2026-06"]) }),
    ])
}

fn read(source: &DataSource, job: &Manifest) -> JobTable {
    JobTable::read(source, &name("p"), job, None, |_| Ok(()))
        .unwrap_or_else(|error| panic!("{error:#}"))
}

/// How often each row counts, as the job sees it.
fn counted(origin: TableOrigin, job: &Manifest) -> HashMap<(Vec<u64>, Vec<u32>, u32), i32> {
    let table = read(&origin.into(), job);
    let data = table.rows.sample().unwrap();
    let mut counts = HashMap::new();
    for row in 0..data.rows {
        let row = data.select(&[row]);
        let numbers = row.numeric.iter().map(|value| value.to_bits()).collect();
        *counts.entry((numbers, row.levels, row.labels[0])).or_insert(0) += 1;
    }
    counts
}

/// How many rows one table has and the other lacks.
fn difference(one: &TableOrigin, other: &TableOrigin, job: &Manifest) -> u32 {
    let (mut counts, other) = (counted(one.clone(), job), counted(other.clone(), job));
    for (row, count) in other {
        *counts.entry(row).or_insert(0) -= count;
    }
    counts.values().map(|count| count.unsigned_abs()).sum()
}

struct TableWriter(ChaCha20Rng);

impl TableWriter {
    fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.0.next_u64() % end as u64).unwrap()
    }

    fn one<'a>(&mut self, of: &[&'a [u8]]) -> &'a [u8] {
        of[self.below(of.len())]
    }

    /// Cells as exports have them: each column in one format that this table chose by `format`.
    fn usual(&mut self, format: usize) -> Vec<Vec<u8>> {
        let (units, cents) = (self.below(5000), self.below(1000));
        let (day, month) = (self.below(12) + 1, self.below(12) + 1);
        let number = |at: usize| match (format >> at) % 8 {
            0 => format!("{units}"),
            1 => format!("{units}.{cents:03}"),
            2 => format!("{units},{:02}", cents / 10),
            3 => format!("{}.{cents:03}", units % 10),
            4 => format!("{} %", units % 100),
            5 => format!("€ {units}.50"),
            6 if units % 8 == 0 => "n/a".to_owned(),
            _ => format!("{}", units % 9),
        };
        let date = |at: usize| match (format >> at) % 4 {
            0 => format!("2026-{month:02}-{day:02}"),
            1 => format!("{day:02}/{month:02}/2026"),
            2 => format!("{day}.{month}.2026"),
            _ => format!("2026{month:02}{day:02}"),
        };
        let mut cells = vec![number(0).into_bytes(), number(3).into_bytes()];
        let towns: [&[u8]; 6] =
            ["Köln".as_bytes(), "München".as_bytes(), b"a, b", b"two\nlines", b"12.50", b"7"];
        cells.push(self.one(&towns).to_vec());
        cells.extend([date(6).into_bytes(), date(8).into_bytes()]);
        cells.push(self.one(&[b"no", b"yes"]).to_vec());
        cells
    }

    /// A cell that may change how its column is read, with bytes that no program should write.
    fn odd(&mut self, column: usize) -> Vec<u8> {
        const NUMBERS: &[u8] =
            b"7 %|12,5|12.5|1.234|20,000|1.234,5|1,234.5|$ 5|(3)|-|about 5|1e3|007|-0";
        const DATES: &[u8] =
            b"25/06/2026|06/25/2026|01/02/2026|2026-02-30|0000-00-00|0.000000|20260601";
        const TEXTS: &[u8] =
            b"F\xfcrth|\xff\xfe\x00|\x00\x00\x00\x00|\"x|x\"|\"||n/a|Total|12345678901234567";
        let kind = match column {
            _ if self.below(4) == 0 => TEXTS,
            0 | 1 => NUMBERS,
            3 | 4 => DATES,
            _ => TEXTS,
        };
        let cells: Vec<&[u8]> = kind.split(|byte| *byte == b'|').collect();
        // Now and then one that is too long.
        if self.below(30) == 0 { vec![b'7'; 40_000] } else { self.one(&cells).to_vec() }
    }

    /// A cell as a program writes it.
    fn quoted(cell: &[u8], separator: u8) -> Vec<u8> {
        if !cell.iter().any(|byte| [separator, b'"', b'\n'].contains(byte)) {
            return cell.to_vec();
        }
        let mut quoted = vec![b'"'];
        cell.iter().for_each(|byte| {
            quoted.extend(if *byte == b'"' { &b"\"\""[..] } else { core::slice::from_ref(byte) })
        });
        quoted.push(b'"');
        quoted
    }
}

/// A file with these bytes.
fn text(bytes: impl Into<Vec<u8>>) -> TableOrigin {
    let bytes = bytes.into();
    TableOrigin::Program(Arc::new(move |options| Table::parse_with(&bytes, options)))
}

/// A cell of a program, which may hold the same number as one or as a text.
fn cell(text: &str) -> Cell<'_> {
    match text.parse::<f64>() {
        Ok(value) if text.len().is_multiple_of(2) => Cell::Number(value),
        _ => Cell::Text(text),
    }
}

/// The same cells as a program has them in memory.
fn frame(rows: Vec<Vec<Vec<u8>>>) -> TableOrigin {
    let rows: Vec<Vec<String>> = rows
        .iter()
        .map(|row| row.iter().map(|cell| String::from_utf8_lossy(cell).into_owned()).collect())
        .collect();
    TableOrigin::Program(Arc::new(move |options| {
        let names = ["amount", "rate", "town", "since", "month", "late"].map(str::to_owned);
        let row = |row: usize| rows[row].iter().map(|text| cell(text)).collect();
        Table::of_rows(names.into(), rows.len(), options, row)
    }))
}

#[test]
fn a_row_more_changes_no_other_row() {
    let (noised, exact) = (noised(of_all_kinds()), exact(of_all_kinds()));
    // Where formats follow from whole columns, a row changes others: so these tables have what the rules are for.
    let (mut dependent, mut rows_read) = (0, 0);
    for seed in 0..50 {
        let mut writer = TableWriter(ChaCha20Rng::seed_from_u64(seed));
        let (format, separator) = (writer.below(1 << 12), writer.one(&[b",", b";", b"\t"])[0]);
        // Half of the tables are clean.
        let (odd_cells, in_latin) = (writer.below(24).saturating_sub(12), writer.below(4) == 0);
        let rows: Vec<Vec<Vec<u8>>> = (0..writer.below(150))
            .map(|_| {
                let mut row = writer.usual(format);
                if writer.below(100) < odd_cells {
                    let at = writer.below(row.len());
                    row[at] = writer.odd(at).into_iter().filter(|byte| *byte != b'"').collect();
                }
                row
            })
            .collect();
        let at = writer.below(rows.len() + 1);
        let mut more = writer.usual(format);
        for _ in 0..writer.below(6) {
            let place = writer.below(more.len());
            more[place] = writer.odd(place);
        }
        let mut with = rows.clone();
        with.insert(at, more.clone());
        let far = difference(&frame(rows.clone()), &frame(with), &noised);
        assert!(far <= 1, "seed {seed}: {far} rows of a frame differ");

        // As text, a row may be cut off or too long, and its quotation marks open.
        match writer.below(8) {
            0 => more.truncate(writer.below(6)),
            1 => more.push(writer.odd(6)),
            _ => {}
        }
        let is_written = writer.below(2) == 0;
        let line = |row: &Vec<Vec<u8>>, is_written: bool| {
            let cell = |cell: &Vec<u8>| match is_written {
                true => TableWriter::quoted(cell, separator),
                false => cell.clone(),
            };
            [row.iter().map(cell).collect::<Vec<_>>().join(&separator), b"\n".to_vec()].concat()
        };
        let mut lines = vec![line(
            &["amount", "rate", "town", "since", "month", "late"].map(Vec::from).into(),
            true,
        )];
        lines.extend(rows.iter().map(|row| line(row, true)));
        if in_latin {
            for line in &mut lines {
                *line =
                    encoding_rs::WINDOWS_1252.encode(&String::from_utf8_lossy(line)).0.into_owned();
            }
        }
        let without = lines.concat();
        lines.insert(at + 1, line(&more, is_written));
        let (without, with) = (text(without), text(lines.concat()));
        dependent += u32::from(difference(&without, &with, &exact) > 1);
        rows_read += counted(without.clone(), &noised).values().sum::<i32>();
        let far = difference(&without, &with, &noised);
        let added = String::from_utf8_lossy(&lines[at + 1]).chars().take(200).collect::<String>();
        assert!(far <= 1, "seed {seed}: {far} rows differ by the line {added:?}");
    }
    assert!(dependent > 0 && rows_read > 1000, "{dependent} tables, {rows_read} rows");
}

#[test]
fn a_clean_file_counts_alike_with_noise_and_without() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../data");
    for (name, target) in [("ionosphere.csv", "good"), ("tricky.csv", "repaid in full?")] {
        let origin = TableOrigin::File(folder.join(name));
        let table = origin.read(&ReadOptions::default()).unwrap();
        let schema = infer_schema(&table, target, &Hints::default()).unwrap();
        let table = TableSpec { schema, bins: 2, max_rows: 1 << 20 };
        let workload = Workload::Bayes(BayesSpec { table, smoothing: 1 });
        let (exact, noised) = (exact(workload.clone()), noised(workload));
        assert!(counted(origin.clone(), &exact).len() > 100, "{name}");
        assert_eq!(counted(origin.clone(), &exact), counted(origin, &noised), "{name}");
    }
}

/// What a trainer tells the owner of `text`, and how many rows it contributes.
fn told(text_of_file: &str, job: &Manifest, most_lost: f64) -> (String, u64) {
    let source = DataSource { most_lost, ..text(text_of_file).into() };
    let remarks = read(&source, job).remarks;
    let notes = Vec::from_iter(
        remarks.iter().filter(|remark| remark.extent.is_none()).map(|remark| remark.text.as_str()),
    );
    let contribution = TableTrainer::new(name("p"), source)
        .contribution(job, 0, &ModelState::of_job(job))
        .unwrap();
    (notes.join("\n"), contribution.rows)
}

#[test]
fn a_party_that_loses_too_much_takes_part_without_rows() {
    let file = "amount,late\n5000,no\n6000,yes\n7000,no\n1,no\n";
    let job = exact(workload([amount()]));
    let warning = format!("column amount: more than half of the values are lost. {OTHERWISE}");
    assert_eq!(told(file, &job, 0.8), (warning, 4));
    let (notes, rows) = told(file, &job, 0.5);
    assert!(
        rows == 0
            && notes.contains("no row of this party counts")
            && notes.contains("--max-unusable-share 0.75"),
        "{notes}"
    );
    let (notes, rows) = told("amount,late\n1,True\n2,False\n3,no\n", &job, 0.5);
    let what = "column late: 2 of 3 values do not match any of the classes no, yes";
    assert!(rows == 0 && notes.contains(what) && notes.contains("`values`"), "{notes}");
    // With noise one row must not decide about all others.
    let (notes, rows) = told(file, &noised(workload([amount()])), 0.5);
    assert!(rows == 4 && notes.contains("all rows count"), "{notes}");
}

#[test]
fn a_row_that_cannot_be_read_keeps_no_party_from_a_job() {
    for (row, what) in [
        ("3", "line 3 has 1 cells"),
        ("3,no,4", "line 3 has more cells"),
        ("\"3,no", "line 3 opens a quotation mark"),
    ] {
        let file = format!("amount,late\n1,no\n{row}\n2,yes\n");
        for job in [exact(workload([amount()])), noised(workload([amount()]))] {
            let (notes, rows) = told(&file, &job, 1.0);
            assert!(rows == 2 && notes.contains(what), "{row}: {rows} rows, {notes}");
        }
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.csv");
        fs::write(&path, file).unwrap();
        let columns = Table::read_columns(&path, &ReadOptions::default()).unwrap();
        assert_eq!(columns.header(), ["amount", "late"], "{row}");
    }
}

#[test]
fn an_owner_hears_what_a_job_with_noise_needs_to_be_told() {
    for (column, cells, advice) in [
        (amount(), ["10.000", "12,5"], Some("--decimal comma")),
        (amount(), ["10.000", "500"], Some("--decimal comma")),
        (amount(), ["5 %", "0.05"], Some("convert the column to one unit")),
        (since(), ["01/02/2026", "25/02/2026"], Some("--dates day-first")),
        (amount(), ["1,000", "12.5"], None),
        (amount(), ["1.125", "12.5"], None),
        (since(), ["2026-02-01", "25.2.2026"], None),
    ] {
        let file = format!("{},late\n\"{}\",no\n\"{}\",yes\n", column.0, cells[0], cells[1]);
        let (notes, _) = told(&file, &noised(workload([column])), 1.0);
        assert_eq!(notes.contains("because the job adds noise"), advice.is_some(), "{notes}");
        assert!(notes.contains(advice.unwrap_or_default()), "{notes}");
    }
}

/// A party joins before its rows are read, so only the names of the columns may decide whether it does.
#[tokio::test]
async fn no_row_decides_whether_a_party_joins_a_job_with_noise() {
    let (name, job) = (Name::new("p").unwrap(), noised(workload([amount()])));
    for (rows, has_names) in [
        ("1,no\n", true),
        ("1,no,2,3,4\n", true),
        ("a;b;c;d;e\n1;2;3;4;5\n", true),
        ("1,no\namount,rate,town,late\n", true),
        ("1,no\n", false),
    ] {
        let names = if has_names { "amount,late" } else { "amount,delay" };
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.csv");
        fs::write(&path, format!("{names}\n{rows}")).unwrap();
        let joins = DataSource::from(TableOrigin::File(path)).has_columns(&name, &job).await;
        assert_eq!(joins.is_ok(), has_names, "{rows}: {joins:?}");
    }
}

#[tokio::test]
async fn no_job_makes_a_row_the_header() {
    let (name, folder) = (Name::new("p").unwrap(), tempfile::tempdir().unwrap());
    let probe = counts([("Anna", amount().1)], "Bern", 100);
    let schema = "target = 'town'\nclasses = ['Bern', 'Chur']\n\
                  columns = [{ name = 'name', kind.category.levels = ['Eva'] }]";
    let schema = crate::schema_file::SchemaDocument::parse(schema, "schema").unwrap();
    let declared = schema.declare_columns(ReadOptions::default());
    for (job, options) in
        [(noised(probe.clone()), ReadOptions::default()), (exact(probe), declared)]
    {
        for first in ["name,town\n", "Customers in June\n\nname,town\n", "Eva,Chur\nname,town\n"] {
            let path = folder.path().join("a.csv");
            fs::write(&path, format!("{first}Eva,Chur\nAnna,Bern\nUrs,Chur\n")).unwrap();
            let source = DataSource { options: options.clone(), ..TableOrigin::File(path).into() };
            assert!(source.has_columns(&name, &job).await.is_err(), "{first}");
        }
    }
}

#[test]
fn every_cause_of_lost_rows_has_the_same_kind() {
    let jobs = [exact(workload([amount()])), noised(workload([amount()]))];
    let clipped = "amount,late\n5000,no\n1,yes\n2,no\n3,no\n";
    let unknown = "amount,late\n1,True\n2,False\n3,no\n";
    for (file, most_lost, expected) in [
        (clipped, 1.0, [false, false]),
        (clipped, 0.1, [true, false]),
        (unknown, 1.0, [true, true]),
        (unknown, 0.5, [true, true]),
    ] {
        let is_lost = |job| {
            let source = DataSource { most_lost, ..text(file).into() };
            read(&source, job).remarks.iter().any(|remark| remark.kind == RemarkKind::ValuesLost)
        };
        assert_eq!(jobs.each_ref().map(is_lost), expected, "{most_lost}: {file}");
    }
}
