//! Tests that a table is read alike under its formats, whatever reads it, or is refused before that.

use super::*;
use crate::table::{CellValue, Reading};

fn parse(text: &str, formats: Formats, reading: Reading) -> Table {
    let mut options = ReadOptions::default().expecting(reading, []);
    formats.complete(&mut options);
    Table::parse_with(text.as_bytes(), &options).unwrap()
}

fn check(text: &str, formats: Formats) -> Result<(), String> {
    parse(text, formats, Reading::Whole).check_formats().map_err(|error| error.to_string())
}

const COMMA: Formats = Formats { decimal: Some(Decimal::Comma), dates: None };
const POINT: Formats = Formats { decimal: Some(Decimal::Point), dates: None };
const DAY_FIRST: Formats = Formats { decimal: None, dates: Some(DateOrder::DayFirst) };

#[test]
fn the_whole_table_shows_the_formats_that_its_cells_need() {
    for (text, expected) in [
        ("a;b\n2.400;1,5\n950;2\n", COMMA),
        ("a;b\n2.400;1\n9.5;2\n", POINT),
        // Only the first column needs a mark.
        ("a;b\n48.137;1,5\n48.14;2,25\n", POINT),
        ("a;b\n1.5;1,5\n", Formats::default()),
        ("a;b\n01/02/2026;1\n13/02/2026;2\n", DAY_FIRST),
        ("a;b\n2026-02-01;1\n", Formats::default()),
    ] {
        let found = parse(text, Formats::default(), Reading::Whole).find_formats(&[]);
        assert_eq!(found, expected, "{text}");
        assert_eq!(check(text, found), Ok(()), "{text}");
    }
}

#[test]
fn a_table_that_lacks_a_format_or_contradicts_one_is_refused() {
    let none = Formats::default();
    for (text, formats, cell, remedy) in [
        ("a;b\n950;1,5\n2.400;2\n", none, "line 3, column a: \"2.400\"", "--decimal"),
        ("a;b\n950;1\n2.400;2\n", none, "line 3, column a: \"2.400\"", "--decimal"),
        ("a;b\n1;13/02/2026\n2;01/02/2026\n", none, "line 3, column b", "--dates"),
        ("a;b\n1,234.50;1\n1,234;2\n", COMMA, "line 3, column a", "`decimal`"),
        ("a;b\n12.5;1\n1.234;2\n", COMMA, "line 3, column a", "`decimal`"),
        ("a;b\n1;02/13/2026\n", DAY_FIRST, "line 2, column b", "`dates`"),
    ] {
        let fault = check(text, formats).unwrap_err();
        assert!(fault.contains(cell) && fault.contains(remedy), "{text}: {fault}");
    }
}

#[test]
fn a_cell_that_shows_its_mark_is_read_by_it_under_either_declaration() {
    for (formats, reading) in [POINT, COMMA]
        .into_iter()
        .flat_map(|formats| [Reading::Whole, Reading::ByCell].map(|reading| (formats, reading)))
    {
        let table = parse("a;b\n12,5;1\n1,234.50;2\n1.234,50;3\n", formats, reading);
        let numbers = table.numbers(0).unwrap();
        assert_eq!(
            [0, 1, 2].map(|row| numbers.get(row)),
            [12.5, 1234.5, 1234.5].map(CellValue::Number)
        );
    }
}

#[test]
fn bytes_that_are_not_utf8_name_their_line_and_the_flag() {
    // Code page 850, in which older tools write `Köln`.
    let bytes = b"town;fee\nBonn;1\nK\x94ln;2\n";
    let by_cell = ReadOptions::default().expecting(Reading::ByCell, ["town"]);
    let table = Table::parse_with(bytes, &by_cell).unwrap();
    assert_eq!(table.rows(), 2);
    for fault in [Table::parse(bytes).unwrap_err(), table.check_formats().unwrap_err()] {
        let fault = fault.to_string();
        assert!(
            fault.contains("line 3 is not UTF-8") && fault.contains("--encoding windows-1252"),
            "{fault}"
        );
    }
}

#[test]
fn the_byte_order_mark_wins_over_the_flag_and_nothing_is_guessed() {
    let read = |bytes: &[u8], encoding: Option<&str>| {
        let options =
            ReadOptions { encoding: encoding.map(str::to_owned), ..ReadOptions::default() };
        let table = Table::parse_with(bytes, &options).map_err(|error| error.to_string())?;
        Ok::<_, String>(table.text(0, 0).to_owned())
    };
    let text = "town,fee\nKöln,1\n";
    let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for (bytes, encoding) in [
        (format!("\u{feff}{text}").into_bytes(), Some("windows-1252")),
        ([&[0xff, 0xfe], utf16.as_slice()].concat(), None),
        (utf16.clone(), Some("utf-16le")),
        (b"town,fee\nK\xf6ln,1\n".to_vec(), Some("windows-1252")),
    ] {
        assert_eq!(read(&bytes, encoding).as_deref(), Ok("Köln"), "{encoding:?}");
    }
    assert!(read(&utf16, None).unwrap_err().contains("--encoding utf-16le"));
    assert!(read(b"town,fee\n\x82,1\n", Some("shift_jis")).unwrap_err().contains("line 2"));
}
