//! Which cells of a workbook show percentages: `5 %` on the sheet is 0.05 inside.
//!
//! calamine knows the formats of cells in xlsx only, so those of the others are looked up here.

mod ods;
mod xls;
mod xlsb;

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use calamine::{Data, Range, StyleRange};

use super::FileFault;
use super::column;

/// What the numbers in cells are multiplied by, by row and column.
type Factors = HashMap<(u32, u32), f64>;

/// The formats of numbers that every workbook knows without saying: `0%` and `0.00%`, and their Thai twins.
const KNOWN: [(u16, Option<f64>); 4] =
    [(9, Some(100.0)), (10, Some(100.0)), (67, Some(100.0)), (68, Some(100.0))];

/// Cells that show a percent sign, each with what its number is multiplied by.
#[derive(Default)]
pub(super) struct Percent {
    cells: Factors,
    /// Columns that also have numbers without the sign.
    mixed: HashSet<u32>,
}

/// What a cell shows.
pub(super) enum DisplayedCell {
    /// A number; of a percentage the one before the sign.
    Number(f64),
    /// A text, and a percentage where other cells of the column have no sign.
    Text(String),
}

impl Percent {
    /// The cells of a sheet of an xlsx file.
    pub(super) fn of_styles(styles: &StyleRange, sheet: &Range<Data>) -> Self {
        let format = |place| styles.get(place)?.number_format.as_ref();
        let of = |place| Some((place, factor(&format(place)?.format_code)?));
        Self::new(numbers(sheet).filter_map(|(place, _)| of(place)).collect(), sheet)
    }

    /// Those of sheet number `at` of an xls file.
    pub(super) fn of_xls(file: &Bytes, at: usize, sheet: &Range<Data>) -> Self {
        Self::new(xls::cells(file, at).unwrap_or_default(), sheet)
    }

    /// Those of sheet number `at` of an xlsb file.
    pub(super) fn of_xlsb(file: &Bytes, at: usize, sheet: &Range<Data>) -> Self {
        Self::new(xlsb::cells(file, at).unwrap_or_default(), sheet)
    }

    /// Those of sheet number `at` of an ods file.
    pub(super) fn of_ods(file: &Bytes, at: usize, sheet: &Range<Data>) -> Result<Self, FileFault> {
        let (rows, columns) = sheet.end().map_or((0, 0), |(row, column)| (row + 1, column + 1));
        Ok(Self::new(ods::cells(file, at, rows, columns).transpose()?.unwrap_or_default(), sheet))
    }

    fn new(cells: Factors, sheet: &Range<Data>) -> Self {
        let columns: HashSet<u32> = cells.keys().map(|(_, column)| *column).collect();
        // Nothing is the same in every unit.
        let bare =
            numbers(sheet).filter(|(place, value)| *value != 0.0 && !cells.contains_key(place));
        let mixed = bare.map(|((_, column), _)| column).filter(|column| columns.contains(column));
        let mixed = mixed.collect();
        Self { cells, mixed }
    }

    /// Reads each percentage in the chosen columns as the number before its sign, whatever the other cells show.
    pub(super) fn by_cell(mut self, is_chosen: impl Fn(u32) -> bool) -> Self {
        self.mixed.retain(|column| !is_chosen(*column));
        self
    }

    /// What a cell with the number `value` shows, if that is a percentage. `point` is the mark before a fraction.
    pub(super) fn shown(
        &self,
        place: (u32, u32),
        value: f64,
        point: char,
    ) -> Option<DisplayedCell> {
        let factor = self.cells.get(&place)?;
        // Rounded to the digits that a float has, so that 0.0113 is 1.13.
        let value = format!("{:.13e}", value * factor).parse().unwrap_or(value);
        if !self.mixed.contains(&place.1) {
            return Some(DisplayedCell::Number(value));
        }
        let mut text = column::printed(value);
        // Three digits after the point could be a thousand.
        if text.split_once('.').is_some_and(|(_, rest)| rest.len() == 3) {
            text.push('0');
        }
        Some(DisplayedCell::Text(text.replace('.', &point.to_string()) + "%"))
    }
}

/// The numbers of a sheet with their places.
fn numbers(sheet: &Range<Data>) -> impl Iterator<Item = ((u32, u32), f64)> {
    let (top, left) = sheet.start().unwrap_or((0, 0));
    let rows = (top..).zip(sheet.rows());
    rows.flat_map(move |(row, cells)| {
        (left..).zip(cells).filter_map(move |(column, cell)| Some(((row, column), number(cell)?)))
    })
}

/// The number in a cell.
pub(super) fn number(cell: &Data) -> Option<f64> {
    match cell {
        Data::Float(value) => Some(*value),
        Data::Int(value) => Some(*value as f64),
        _ => None,
    }
}

/// What a number is multiplied by where its format shows it with a percent sign: by nothing where the sign is a text
/// in quotation marks.
fn factor(format: &str) -> Option<f64> {
    let (mut quoted, mut text) = (false, false);
    let mut signs = format.chars();
    while let Some(sign) = signs.next() {
        match sign {
            '"' => quoted = !quoted,
            '%' if quoted => text = true,
            _ if quoted => {}
            '%' => return Some(100.0),
            '\\' => text |= signs.next() == Some('%'),
            // The width of a sign, and one that fills the cell.
            '_' | '*' => drop(signs.next()),
            '[' => drop(signs.find(|sign| *sign == ']')),
            // What follows is for other numbers than positive ones.
            ';' => break,
            _ => {}
        }
    }
    text.then_some(1.0)
}

fn word(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..)?.first_chunk().map(|word| u16::from_le_bytes(*word))
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write as _};

    use super::super::{Cell, ReadOptions, Table};
    use super::*;

    #[test]
    fn a_sign_in_quotation_marks_is_a_text() {
        for (format, times) in [
            ("0%", Some(100.0)),
            ("0.00%;[Red]-0.00%", Some(100.0)),
            ("0.0\"%\"", Some(1.0)),
            ("0.0\\%", Some(1.0)),
            ("General", None),
            ("0_%", None),
            ("0;0%", None),
        ] {
            assert_eq!(factor(format), times, "{format}");
        }
    }

    /// A workbook of Excel 97 with the numbers of a column under its name, each with its style: 1 is `0%`.
    fn xls(cells: &[(f64, u16)]) -> Vec<u8> {
        fn add(stream: &mut Vec<u8>, kind: u16, parts: &[&[u8]]) {
            let content = parts.concat();
            stream.extend(kind.to_le_bytes());
            stream.extend(u16::try_from(content.len()).unwrap().to_le_bytes());
            stream.extend(content);
        }
        let begin = |of: u8| [0, 6, of, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        let mut stream = Vec::new();
        add(&mut stream, 0x0809, &[&begin(5)]);
        add(&mut stream, 0x041e, &[&[164, 0, 4, 0, 0], b"0.0%"]);
        for format in [0u8, 9, 164] {
            add(&mut stream, 0x00e0, &[&[0, 0, format, 0], &[0; 16]]);
        }
        // The place of the sheet is behind this record and the end.
        let start = u32::try_from(stream.len() + 4 + 9 + 4).unwrap();
        add(&mut stream, 0x0085, &[&start.to_le_bytes(), &[0, 0, 1, 0], b"a"]);
        add(&mut stream, 0x000a, &[]);
        add(&mut stream, 0x0809, &[&begin(16)]);
        for (column, name) in [b"k", b"r"].into_iter().enumerate() {
            let column = u8::try_from(column).unwrap();
            add(&mut stream, 0x0204, &[&[0, 0, column, 0, 0, 0, 1, 0, 0], name]);
        }
        for (row, (value, style)) in (1u16..).zip(cells) {
            let place = [row.to_le_bytes(), [0, 0], [0, 0]].concat();
            add(&mut stream, 0x0203, &[&place, &f64::from(row).to_le_bytes()]);
            let place = [row.to_le_bytes(), [1, 0], style.to_le_bytes()].concat();
            add(&mut stream, 0x0203, &[&place, &value.to_le_bytes()]);
        }
        add(&mut stream, 0x000a, &[]);
        let mut book = cfb::CompoundFile::create(Cursor::new(Vec::new())).unwrap();
        book.create_stream("/Workbook").unwrap().write_all(&stream).unwrap();
        book.into_inner().into_inner()
    }

    /// The same as an OpenDocument sheet.
    fn ods(cells: &[(f64, u16)]) -> Vec<u8> {
        ods_with_name("r", cells)
    }

    fn ods_with_name(second_name: &str, cells: &[(f64, u16)]) -> Vec<u8> {
        let cell = |(value, style): &(f64, u16)| {
            let kind = if *style > 0 { "percentage" } else { "float" };
            format!(
                "<table:table-row><table:table-cell office:value-type=\"float\" office:value=\"1\"/>\
                 <table:table-cell office:value-type=\"{kind}\" office:value=\"{value}\"/></table:table-row>"
            )
        };
        let name = |name| {
            format!(
                "<table:table-cell office:value-type=\"string\"><text:p>{name}</text:p></table:table-cell>"
            )
        };
        let rows = cells.iter().map(cell).collect::<String>();
        let content = format!(
            "<office:document-content><office:body><office:spreadsheet><table:table table:name=\"a\">\
             <table:table-row>{}{}</table:table-row>{rows}</table:table></office:spreadsheet></office:body>\
             </office:document-content>",
            name("k"),
            name(second_name)
        );
        archive(&[
            ("mimetype", b"application/vnd.oasis.opendocument.spreadsheet"),
            ("META-INF/manifest.xml", b"<manifest:manifest/>"),
            ("content.xml", content.as_bytes()),
        ])
    }

    /// An archive of parts: their names and contents.
    fn archive(parts: &[(&str, &[u8])]) -> Vec<u8> {
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (name, content) in parts {
            archive.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
            archive.write_all(content).unwrap();
        }
        archive.finish().unwrap().into_inner()
    }

    /// The same in records of Excel's binary workbook, in the second of two sheets.
    fn xlsb(cells: &[(f64, u16)]) -> Vec<u8> {
        fn add(part: &mut Vec<u8>, kind: u16, content: &[&[u8]]) {
            let content = content.concat();
            for mut number in [usize::from(kind), content.len()] {
                while number > 0x7f {
                    part.push(0x80 | number.to_le_bytes()[0]);
                    number >>= 7;
                }
                part.push(number.to_le_bytes()[0]);
            }
            part.extend(content);
        }
        let text = |text: &str| {
            let letters = text.encode_utf16().flat_map(u16::to_le_bytes);
            let len = u32::try_from(text.len()).unwrap().to_le_bytes();
            len.into_iter().chain(letters).collect::<Vec<u8>>()
        };
        let (mut book, mut styles, mut sheet) = (Vec::new(), Vec::new(), Vec::new());
        for (number, link) in [(1u32, "r7"), (2, "r3")] {
            let number = number.to_le_bytes();
            add(&mut book, 156, &[&[0; 4], &number, &text(link), &text(link)]);
        }
        add(&mut book, 144, &[]);
        add(&mut book, 157, &[]);
        add(&mut styles, 615, &[&[1, 0, 0, 0]]);
        add(&mut styles, 44, &[&164u16.to_le_bytes(), &text("0.0%")]);
        // Styles of styles come first, and no cell has them.
        for (begin, formats) in [(626, &[9u8, 9][..]), (617, &[0, 9, 164])] {
            add(&mut styles, begin, &[&[formats.len().to_le_bytes()[0], 0, 0, 0]]);
            for format in formats {
                add(&mut styles, 47, &[&[0, 0, *format, 0], &[0; 12]]);
            }
            add(&mut styles, begin + 1, &[]);
        }
        add(&mut sheet, 148, &[&[0; 16]]);
        add(&mut sheet, 145, &[]);
        add(&mut sheet, 0, &[&[0; 17]]);
        for (column, name) in [(0u8, "k"), (1, "r")] {
            add(&mut sheet, 6, &[&[column, 0, 0, 0, 0, 0, 0, 0], &text(name)]);
        }
        for (row, (value, style)) in (1u32..).zip(cells) {
            add(&mut sheet, 0, &[&row.to_le_bytes(), &[0; 13]]);
            add(&mut sheet, 5, &[&[0; 8], &f64::from(row).to_le_bytes()]);
            // Without its column: that is the next one.
            add(&mut sheet, 16, &[&style.to_le_bytes(), &[0, 0], &value.to_le_bytes()]);
        }
        add(&mut sheet, 146, &[]);
        let links = "<Relationships><Relationship Id=\"r7\" Target=\"worksheets/a.bin\"/>\
            <Relationship Id=\"r3\" Target=\"worksheets/b.bin\"/></Relationships>";
        let mut empty = Vec::new();
        add(&mut empty, 148, &[&[0; 16]]);
        add(&mut empty, 145, &[]);
        add(&mut empty, 146, &[]);
        archive(&[
            ("xl/workbook.bin", &book),
            ("xl/_rels/workbook.bin.rels", links.as_bytes()),
            ("xl/styles.bin", &styles),
            ("xl/worksheets/a.bin", &empty),
            ("xl/worksheets/b.bin", &sheet),
        ])
    }

    #[test]
    fn one_cell_of_an_isolated_column_does_not_change_its_percentages() {
        let options = ReadOptions::default().isolating(["r"]);
        for write in [xls, xlsb, ods] {
            for style in [0, 1] {
                let table =
                    Table::parse_with(&write(&[(0.05, 1), (0.1, style)]), &options).unwrap();
                assert_eq!(table.cell(0, 1), Cell::Number(5.0));
            }
        }
    }

    #[test]
    fn a_text_that_the_reader_of_ods_would_lose_is_refused() {
        let fault = Table::parse(&ods_with_name("<![CDATA[r]]>", &[(0.05, 0)])).unwrap_err();
        assert!(fault.to_string().contains("CDATA"), "{fault}");
    }

    #[test]
    fn a_column_of_percentages_has_one_unit_in_every_workbook() {
        let read = |file: &[u8]| {
            let table = Table::parse(file).unwrap_or_else(|error| panic!("{error}"));
            let numbers = table.numbers(1).map_err(|error| error.to_string())?;
            Ok((0..table.rows()).map(|row| numbers.must(row).unwrap()).collect::<Vec<_>>())
        };
        for write in [xls, xlsb, ods] {
            let all = [(0.0, 0), (0.05, 1), (0.0113, 1), (1.5, 2)];
            assert_eq!(read(&write(&all)), Ok(vec![0.0, 5.0, 1.13, 150.0]));
            assert_eq!(read(&write(&[(0.05, 0), (0.1, 0)])), Ok(vec![0.05, 0.1]));
            let refused: String = read(&write(&[(0.05, 1), (0.01125, 1), (0.1, 0)])).unwrap_err();
            assert!(
                refused.contains(
                    "line 4, column r: \"0.1\" has a different unit than \"5%\" in line 2"
                ),
                "{refused}"
            );
        }
    }
}
