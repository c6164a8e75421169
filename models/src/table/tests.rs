use std::io::Write as _;

use proptest::prelude::*;

use super::*;

#[test]
fn a_table_in_memory_reads_as_its_file_does() {
    let file = Table::parse(b"a,b\n1.5,x\n,7\n").unwrap();
    let cells = [[Cell::Number(1.5), Cell::Text("x")], [Cell::Empty, Cell::Text("7")]];
    let header = || vec!["a".to_owned(), "b".to_owned()];
    let table = Table::of_rows(header(), 2, &ReadOptions::default(), |row| cells[row].to_vec());
    let table = table.unwrap();
    for (row, column) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        assert_eq!(table.text(row, column), file.text(row, column));
    }
    let none = Table::of_rows(header(), 0, &ReadOptions::default(), |_| Vec::new());
    assert!(none.unwrap_err().to_string().contains("no rows"));
}

/// The cells of a table as texts, names first.
fn cells(table: &Table) -> Vec<Vec<String>> {
    let row = |row| (0..table.header().len()).map(|column| table.plain(row, column)).collect();
    [table.header().to_vec()].into_iter().chain((0..table.rows()).map(row)).collect()
}

fn read(bytes: &[u8]) -> Vec<Vec<String>> {
    cells(&Table::parse(bytes).unwrap_or_else(|error| panic!("{error}")))
}

fn refusal(text: &str) -> String {
    Table::parse(text.as_bytes()).unwrap_err().to_string()
}

const CLEAN: &str = "income,region,default\n24295.29,North,0\n500,Süd,1\n10000,North,0\n";

#[test]
fn a_file_saved_in_another_way_is_the_same_table() {
    let clean = read(CLEAN.as_bytes());
    let utf16 =
        |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let tabs = CLEAN.replace(',', "\t");
    let mut gz = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gz.write_all(CLEAN.as_bytes()).unwrap();
    for (what, bytes) in [
        ("a mark", [b"\xef\xbb\xbf", CLEAN.as_bytes()].concat()),
        ("Unicode text", [b"\xff\xfe".to_vec(), utf16(&tabs)].concat()),
        ("gzip", gz.finish().unwrap()),
        ("Windows line ends", CLEAN.replace('\n', "\r\n").into_bytes()),
        ("old line ends", CLEAN.replace('\n', "\r").into_bytes()),
        ("no last line end", CLEAN.trim_end().into()),
        ("semicolons", CLEAN.replace(',', ";").into_bytes()),
        ("a hint", ["sep=;\r\n", &CLEAN.replace(',', ";")].concat().into_bytes()),
        ("a title", ["Customers 2026,,\n,,\n", CLEAN].concat().into_bytes()),
        ("metadata", ["# Exported: 2026-01-05\n# Source: Bank\n", CLEAN].concat().into_bytes()),
        ("groups", ["Values,,\n", CLEAN].concat().into_bytes()),
        ("empty rows", CLEAN.replace("500", "\n   \n,,\n500").into_bytes()),
        ("trailing separators", CLEAN.replace('\n', ",\n").into_bytes()),
        ("rows of separators", [CLEAN, ",,\n,,\n"].concat().into_bytes()),
        ("quotes", CLEAN.replace("North", "\"North\"").into_bytes()),
        ("blanks", CLEAN.replace(',', " , ").into_bytes()),
        (
            "decimal commas",
            b"income;region;default\n\"24.295,29\";North;0\n500;S\xc3\xbcd;1\n10.000,00;North;0\n"
                .to_vec(),
        ),
        (
            "thousands",
            b"income,region,default\n\"24,295.29\",North,0\n500,S\xc3\xbcd,1\n\"10,000\",North,0\n"
                .to_vec(),
        ),
    ] {
        assert_eq!(read(&bytes), clean, "{what}");
    }
}

#[test]
fn lines_are_those_of_an_editor() {
    let text = "title,,\r\n\r\na,b,c\r\n1,\"x\r\ny\",3\r\n\r\n4,z,6\r\n";
    let table = Table::parse(text.as_bytes()).unwrap();
    assert_eq!((table.line(0), table.line(1), table.rows()), (4, 7, 2));
    assert!(table.notes()[0].contains("line 1"));
}

#[test]
fn titles_in_several_cells_are_above_the_names() {
    let rows = "1996.27,0.2,coast,0\n1537.36,0.8,north,1\n";
    for above in [
        "Credit book,third quarter,,\nprepared by,Risk,for the board,\n",
        "Owner,Risk,Rows,\nRows,300,,\n\n",
    ] {
        let table = Table::parse(format!("{above}income,util,region,default\n{rows}").as_bytes());
        let table = table.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((table.header()[0].as_str(), table.rows()), ("income", 2), "{above}");
        assert!(table.notes()[0].contains("line 1 is above the column names"));
    }
    // A name that is missing above rows is no title.
    for rows in ["1996.27,0.2,coast,0\n1,2,north,1\n", "a,b,c,d\ne,f,g,h\n"] {
        let refused = refusal(&format!("income,,region,default\n{rows}"));
        assert!(refused.contains("line 1 has no name for column 2"), "{refused}");
    }
}

#[test]
fn a_name_over_several_lines_is_one_line() {
    let table = Table::parse(b"\"income\n(EUR)\",default\n1,0\n2,1\n").unwrap();
    assert_eq!(table.header(), ["income (EUR)", "default"]);
    assert_eq!(table.position("income\n(EUR)").unwrap(), 0);
}

#[test]
fn what_would_be_lost_is_refused_with_its_line() {
    for (text, what) in [
        ("a,b\n1,2\n3,\"x\n4,5\n6,7\n", "line 3 opens a quotation mark"),
        ("a,b\n1,2\n3\n", "line 3 has 1 cells"),
        ("a,b\n1,2\n3,4,5\n", "line 3 has more cells"),
        ("a,b\n", "no rows below the column names a, b"),
        ("", "it is empty"),
        ("a,,c,d\n1,2,3,4\n", "line 1 has no name for column 2"),
        ("```csv\na,b\n1,2\n```\n", "code fence"),
        ("<html><table>", "web page"),
        ("%PDF-1.7", "PDF"),
    ] {
        let refused = refusal(text);
        assert!(refused.contains(what), "{text:?}: {refused}");
    }
    let mixed = Table::parse(b"a,b\n\xc3\xbc,1\n\xfc,2\n").unwrap_err().to_string();
    assert!(mixed.contains("line 3 is not UTF-8"), "{mixed}");
}

/// Whoever does what a rejection says has a table.
#[test]
fn every_advice_can_be_followed() {
    type Asked = fn(&mut ReadOptions);
    let by_hand: Asked = |_| {};
    let cyrillic = b"a,b\n\xcc\xee\xf1\xea\xe2\xe0,1\n\xd1\xe0\xed\xea\xf2-\xcf\xe5\xf2\xe5\xf0\xe1\xf3\xf0\xe3,2\n\xcd\xe8\xe6\xed\xe8\xe9 \xcd\xee\xe2\xe3\xee\xf0\xee\xe4,3\n".to_vec();
    let latin = b"a,b\n\xc3\xbc,1\n\xfc,2\n".to_vec();
    let text = |text: &str| text.as_bytes().to_vec();
    let follow: [(Vec<u8>, &str, Vec<u8>, Asked); 17] = [
        (text("n\n1.234\n"), "--decimal", text("n\n1.234\n"), |o| o.decimal = Some(Decimal::Point)),
        (text("d\n01/02/2026\n"), "--dates day-first", text("d\n01/02/2026\n"), |o| {
            o.dates = Some(DateOrder::DayFirst);
        }),
        (cyrillic.clone(), "pass its encoding", cyrillic, |o| {
            o.encoding = Some("windows-1251".to_owned());
        }),
        (latin, "save the file as", text("a\nZürich\nKöln\n"), by_hand),
        (
            text("a,b\n1,2\n3,\"x\n4,5\n6,7\n"),
            "close it or delete it",
            text("a,b\n1,2\n3,\"x\"\n4,5\n"),
            by_hand,
        ),
        (text("a,b\n1,2\n3\n"), "delete it", text("a,b\n1,2\n"), by_hand),
        (text("a,b\n1,2\n3,4,5\n"), "in quotation marks", text("a,b\n1,2\n3,\"4,5\"\n"), by_hand),
        (text("a,a\n1,2\n"), "rename one", text("a,b\n1,2\n"), by_hand),
        (text("a,,c,d\n1,2,3,4\n"), "column 2", text("a,b,c,d\n1,2,3,4\n"), by_hand),
        (text("Report\n1,2\n3,4\n"), "add a header line", text("a,b\n1,2\n3,4\n"), by_hand),
        (text("```csv\na,b\n1,2\n```\n"), "delete the lines with ```", text("a,b\n1,2\n"), by_hand),
        (text("a b\nx 1\ny 2\n"), "with single tabs", text("a\tb\nx\t1\ny\t2\n"), by_hand),
        (text("n,m\n1,a\n2,a\n\"5 %\",a\n"), "unit", text("n,m\n1,a\n2,a\n5,a\n"), by_hand),
        (text("n,m\n1,a\n2,a\nabout 3,a\n"), "correct it", text("n,m\n1,a\n2,a\n3,a\n"), by_hand),
        (
            text("n,m\n1,a\n2,a\nabout 3,a\n"),
            "empty the cell",
            text("n,m\n1,a\n2,a\n,a\n"),
            by_hand,
        ),
        (
            text("d,m\n2026-06-01,a\n2026-13-01,a\n"),
            "correct it",
            text("d,m\n2026-06-01,a\n2026-12-01,a\n"),
            by_hand,
        ),
        (text(""), "check that the export is complete", text("a,b\n1,2\n"), by_hand),
    ];
    // What a job asks of the first column: a number, or a date.
    let first = |bytes: &[u8], options: &ReadOptions| {
        let table = Table::parse_with(bytes, options)?;
        table.position(&table.header()[0])?;
        for row in 0..table.rows() {
            match table.header()[0].as_str() {
                "n" => drop(table.numbers(0)?.optional(row)?),
                "d" => drop(table.dates(0)?.get(row)?),
                _ => {}
            }
        }
        Ok::<_, LearnError>(())
    };
    for (refused, advice, followed, asked) in follow {
        let said = first(&refused, &ReadOptions::default()).err().map(|error| error.to_string());
        let said = said.unwrap_or_default();
        assert!(said.contains(advice), "{advice}: {said}");
        let mut options = ReadOptions::default();
        asked(&mut options);
        first(&followed, &options).unwrap_or_else(|error| panic!("{advice}: {error}"));
    }
}

#[test]
fn a_packed_file_that_is_cut_off_is_refused_in_our_words() {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(CLEAN.repeat(50).as_bytes()).unwrap();
    let packed = packed.finish().unwrap();
    let refused = Table::parse(&packed[..packed.len() / 2]).unwrap_err().to_string();
    assert!(refused.contains("cut off or damaged"), "{refused}");
}

#[test]
fn numbers_are_read_or_refused_by_their_column() {
    let table = Table::parse(b"limit,rate\n20.000,0.5\n500,1.25\n").unwrap();
    let refused = table.numbers(0).err().unwrap().to_string();
    assert!(
        refused.contains("line 2, column limit: \"20.000\"") && refused.contains("--decimal"),
        "{refused}"
    );
    let options = ReadOptions { decimal: Some(Decimal::Comma), ..ReadOptions::default() };
    let table = Table::parse_with(b"limit;n\n20.000;1\n500;2\n", &options).unwrap();
    assert_eq!(table.numbers(0).unwrap().must(0).unwrap(), 20_000.0);
    let table = Table::parse(b"x,y\n1,a\nabout 2,b\n,c\n").unwrap();
    let numbers = table.numbers(0).unwrap();
    assert_eq!((numbers.optional(0).unwrap(), numbers.optional(2).unwrap()), (Some(1.0), None));
    assert!(numbers.optional(1).unwrap_err().to_string().contains("line 3, column x: \"about 2\""));
    assert!(numbers.must(2).unwrap_err().to_string().contains("line 4, column x: an empty cell"));
}

#[test]
fn tables_of_r_have_a_column_without_a_name() {
    let table = Table::parse(
        b"\"income\",\"region\",\"note\"\n\"1\",990,\"North\",\n\"2\",1260,\"South\",\n",
    )
    .unwrap();
    assert_eq!(table.header(), ["", "income", "region", "note"]);
    assert_eq!((table.text(1, 1), table.text(1, 2)), ("1260", "South"));
    // Decimal commas without quotation marks look alike.
    assert!(refusal("income,late\n24295,29,2\n15817,6,1\n").contains("no name for column 3"));
}

#[test]
fn totals_below_the_rows_are_left_out_and_a_firm_called_total_is_not() {
    let table = Table::parse(b"firm,sales\nA,1.5\nB,2\nTotal,3.5\n").unwrap();
    assert_eq!(table.rows(), 2);
    assert!(table.notes()[0].contains("line 4"));
    let firm = Table::parse(b"firm,sales\nA,1.5\nB,2\nTotal,9\n").unwrap();
    assert!(firm.rows() == 3 && firm.notes()[0].contains("line 4 looks like a totals line"));
}

#[test]
fn columns_are_found_by_any_spelling_that_is_theirs_alone() {
    let table = Table::parse(b"Credit Limit,a,A\n1,2,3\n").unwrap();
    assert_eq!(table.position("credit_limit").unwrap(), 0);
    assert_eq!((table.position("a").unwrap(), table.position("A").unwrap()), (1, 2));
    assert!(
        table.position("b").unwrap_err().to_string().contains("the columns are Credit Limit, a, A")
    );
}

/// A party looks at the names alone before it joins a job.
#[test]
fn a_file_has_the_same_names_with_and_without_its_rows() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for separator in [";", "\t", "|"] {
        let text =
            ["Empf\u{e4}nger;Alter;Betrag\n", &"J\u{fc}rgen;51,0;12,50\n".repeat(9)].concat();
        let bytes: Vec<u8> = text.replace(';', separator).chars().map(|c| c as u8).collect();
        std::fs::write(file.path(), bytes).unwrap();
        let options = ReadOptions { encoding: Some("windows-1252".into()), ..Default::default() };
        let whole = Table::read_with(file.path(), &options).unwrap();
        assert_eq!(whole.header(), ["Empf\u{e4}nger", "Alter", "Betrag"]);
        assert_eq!(Table::read_columns(file.path(), &options).unwrap().header(), whole.header());
    }
}

#[test]
fn own_names_texts_and_units_become_those_of_the_job() {
    let mut table = Table::parse(b"Betrag,sex\n1250,M\n300,f\n,X\n").unwrap();
    let own: OwnColumns = toml::from_str(
        "rename = { Betrag = \"amount\" }\nvalues.sex = { M = \"male\", F = \"female\" }\nunits = { amount = 0.01 }",
    )
    .unwrap();
    table.adapt(&own).unwrap();
    let amounts = table.numbers(table.position("amount").unwrap()).unwrap();
    assert_eq!((amounts.must(0).unwrap(), amounts.must(1).unwrap()), (12.5, 3.0));
    assert_eq!([0, 1, 2].map(|row| table.text(row, 1)), ["male", "female", "X"]);
    let twice =
        OwnColumns { rename: [("sex".into(), "amount".into())].into(), ..OwnColumns::default() };
    assert!(table.adapt(&twice).unwrap_err().to_string().contains("both called \"amount\""));
}

#[cfg(feature = "workbooks")]
#[test]
fn a_workbook_is_a_table() {
    // A cover sheet; then a title, names, numbers that are no text, dates, percentages and an empty cell.
    let book = include_bytes!("../../testdata/table.xlsx");
    assert_eq!(
        read(book),
        [
            vec!["income", "region", "opened", "rate"],
            vec!["28.125", "North", "2026-06-01", "1.13"],
            vec!["500", "", "2026-06-02", "2.5"],
        ]
    );
}

#[cfg(feature = "parquet")]
#[test]
fn a_parquet_file_is_a_table() {
    let file = include_bytes!("../../testdata/table.parquet");
    assert_eq!(
        read(file),
        [
            vec!["income", "region", "opened"],
            vec!["24295.29", "North", "2026-06-01"],
            vec!["500", "", "2026-06-02"],
        ]
    );
}

/// How a program may write a table.
#[derive(Clone, Debug)]
struct Dialect {
    separator: char,
    end: &'static str,
    comma: bool,
    thousands: bool,
    quoted: bool,
    title: bool,
    utf16: bool,
}

fn dialects() -> impl Strategy<Value = Dialect> {
    let flag = any::<bool>;
    let ends = prop_oneof![Just("\n"), Just("\r\n"), Just("\r")];
    let separators = prop_oneof![Just(','), Just(';'), Just('\t')];
    (separators, ends, flag(), flag(), flag(), flag(), flag()).prop_map(
        |(separator, end, comma, thousands, quoted, title, utf16)| Dialect {
            separator,
            end,
            comma,
            thousands,
            quoted,
            title,
            utf16,
        },
    )
}

impl Dialect {
    fn number(&self, cents: i64) -> String {
        let (units, rest) = (cents.abs() / 100, cents.abs() % 100);
        let mut digits = units.to_string();
        if self.thousands {
            for at in (1..digits.len())
                .rev()
                .filter(|at| (digits.len() - at).is_multiple_of(3))
                .collect::<Vec<_>>()
            {
                digits.insert(at, if self.comma { '.' } else { ',' });
            }
        }
        let sign = if cents < 0 { "-" } else { "" };
        format!("{sign}{digits}{}{rest:02}", if self.comma { ',' } else { '.' })
    }

    fn write(&self, rows: &[(i64, String)]) -> Vec<u8> {
        let cell = |text: &str| {
            let needed = text.contains([self.separator, '"', '\n', '\r']) || text.starts_with(' ');
            if needed || self.quoted {
                format!("\"{}\"", text.replace('"', "\"\""))
            } else {
                text.to_owned()
            }
        };
        let mut lines = Vec::new();
        if self.title {
            lines.push(format!("Report{0}{0}", self.separator));
        }
        lines.push(["amount", "note", "last"].map(cell).join(&self.separator.to_string()));
        for (cents, note) in rows {
            let cells = [cell(&self.number(*cents)), cell(note), cell("x")];
            lines.push(cells.join(&self.separator.to_string()));
        }
        let text = lines.join(self.end) + self.end;
        if self.utf16 {
            return "\u{feff}"
                .encode_utf16()
                .chain(text.encode_utf16())
                .flat_map(u16::to_le_bytes)
                .collect();
        }
        text.into_bytes()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: proptest::test_runner::RngSeed::Fixed(7), ..ProptestConfig::default() })]

    #[test]
    fn any_table_in_any_dialect_reads_back_equal(
        dialect in dialects(),
        rows in prop::collection::vec((-99_999_999i64..99_999_999, "[a-zß-ÿ][a-z,;\"\t ß-ÿ]{0,8}[a-zß-ÿ]"), 2..20),
    ) {
        // Text with a quotation mark inside is quoted by every program.
        let table = Table::parse(&dialect.write(&rows)).unwrap();
        prop_assert_eq!(table.header(), ["amount", "note", "last"]);
        prop_assert_eq!(table.rows(), rows.len());
        let amounts = table.numbers(0).unwrap();
        for (row, (cents, note)) in rows.iter().enumerate() {
            prop_assert_eq!(amounts.must(row).unwrap(), *cents as f64 / 100.0);
            prop_assert_eq!(table.text(row, 1), note.as_str());
        }
    }

    #[test]
    fn no_bytes_make_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        if let Ok(table) = Table::parse(&bytes) {
            (0..table.header().len()).for_each(|column| drop(table.numbers(column)));
        }
    }
}
