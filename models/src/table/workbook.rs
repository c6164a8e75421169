//! Workbooks of spreadsheets: xlsx, xls, xlsb and ods.

use std::collections::{BTreeSet, HashSet};
use std::io::{Cursor, Read as _};

use bytes::Bytes;
use calamine::{
    Data, DataType as _, Ods, OdsError, Range, Reader as _, Sheets, Xls, XlsError, Xlsb, XlsbError,
    Xlsx, XlsxError,
};

use super::builder::{Builder, HEAD};
use super::column::Cell;
use super::durations::{Durations, Time};
use super::file_kind::FileKind;
use super::folder::TablePart;
use super::input::TableSource;
use super::numbers::Decimal;
use super::packed::{Allowance, TEXT_RATIO};
use super::percent::{DisplayedCell, Percent};
use super::{FileFault, ReadOptions, Reading, Table, folded, percent};

/// Bytes of the largest workbook that is read: it is held in memory, unpacked.
const MAX_BYTES: u64 = 512 << 20;
/// Most lines of a cover.
const COVER: usize = 32;

type WorkbookSheets = Sheets<Cursor<Bytes>>;

/// Reads the first sheet that has a table.
pub(super) fn read(
    source: &TableSource<'_>,
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let mut bytes = Vec::new();
    source.open()?.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(FileFault::new("the workbook is over 512 MiB; save the sheet as CSV"));
    }
    if let Ok(archive) = zip::ZipArchive::new(Cursor::new(&bytes)) {
        let unpacked = archive.decompressed_size().unwrap_or(0).try_into().unwrap_or(u64::MAX);
        Allowance::new(bytes.len() as u64, TEXT_RATIO).spend(unpacked)?;
    }
    let file = Bytes::from(with_one_time(bytes));
    let unopened = match open(&file) {
        Ok(book) => return of_book(book, &file, name, options),
        Err(unopened) => unopened,
    };
    // An archive may hold the table itself, and that only: one in another is none.
    let Some(packed) = only_file(&file).filter(|_| !unopened.locked) else {
        return Err(unopened.into());
    };
    let packed = packed?;
    let source = TableSource::Bytes(&packed);
    if source.kind(options)? != FileKind::Workbook {
        return Table::of(&[TablePart::whole(source)], name, options);
    }
    let file = Bytes::from(with_one_time(packed));
    of_book(open(&file)?, &file, name, options)
}

fn of_book(
    mut book: WorkbookSheets,
    file: &Bytes,
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let mut builder = Builder::new(options);
    let names = book.sheet_names();
    let found = match &options.sheet {
        Some(asked) => Some(asked_for(&mut book, &names, asked)?),
        None => match with_names(&mut book, &names, options)? {
            Some(sheet) => Some(sheet),
            None => chosen(&mut book, &names)?,
        },
    };
    let Some((at, sheet)) = found else { return builder.finish(name) };
    let mut called = name.to_owned();
    if let (Some(title), [_, _, ..]) = (names.get(at), names.as_slice()) {
        if options.sheet.is_none() {
            builder.note(format!(
                "reading sheet {title:?} ({} of {}); use --sheet to choose another",
                at + 1,
                names.len()
            ));
        }
        called = format!("{name}, sheet {title:?}");
    }
    let durations = match &book {
        Sheets::Ods(_) => Durations::read_ods(file, at, &sheet),
        _ => Durations::default(),
    };
    let shares = match &mut book {
        _ if options.is_stored => Percent::default(),
        Sheets::Xls(_) => Percent::of_xls(file, at, &sheet),
        Sheets::Xlsb(_) => Percent::of_xlsb(file, at, &sheet),
        Sheets::Ods(_) => Percent::of_ods(file, at, &sheet)?,
        book => {
            let title = names.get(at).map_or("", String::as_str);
            let styles = book.worksheet_style(title).map_err(|_| damaged(title))?;
            Percent::of_styles(&styles, &sheet)
        }
    };
    let point = if options.decimal == Some(Decimal::Comma) { ',' } else { '.' };
    let (top, left) = sheet.start().unwrap_or((0, 0));
    let is_isolated = |column: u32| {
        let lines = sheet.rows().filter(|row| !row.iter().all(is_blank)).take(HEAD);
        let cells = lines.filter_map(|row| row.get(column.saturating_sub(left) as usize));
        cells.filter_map(text).any(|name| options.isolates(&name))
    };
    let shares = shares.by_cell(|column| options.reading == Reading::ByCell || is_isolated(column));
    let mut duration_columns = BTreeSet::new();
    for (number, row) in (top..).zip(sheet.rows()) {
        if row.iter().all(is_blank) {
            continue;
        }
        let shown = |(column, cell): (u32, &Data)| {
            match durations.read((number, column), cell) {
                Some(Time::Hours(hours)) if options.is_stored => {
                    return Some(DisplayedCell::Text(format!("{hours} hours")));
                }
                Some(Time::Hours(hours)) => {
                    duration_columns.insert(column);
                    return Some(DisplayedCell::Number(hours));
                }
                Some(Time::OfDay(time)) => return text(&time).map(DisplayedCell::Text),
                None => {}
            }
            let value = percent::number(cell);
            let share = value.and_then(|value| shares.shown((number, column), value, point));
            share.or_else(|| match cell {
                Data::Float(value) => Some(DisplayedCell::Number(*value)),
                cell => text(cell).map(DisplayedCell::Text),
            })
        };
        let shown: Vec<Option<DisplayedCell>> = (left..).zip(row).map(shown).collect();
        let cells = shown.iter().map(|shown| match shown {
            Some(DisplayedCell::Number(value)) => Cell::Number(*value),
            Some(DisplayedCell::Text(text)) => Cell::Text(text.trim()),
            None => Cell::Empty,
        });
        builder.record(u64::from(number) + 1, cells)?;
    }
    for column in duration_columns {
        builder.note(format!("the durations in column {} are read as hours", column + 1));
    }
    builder.finish(&called)
}

fn damaged(sheet: &str) -> FileFault {
    FileFault::new(format!(
        "sheet {sheet:?} is damaged or too large; open the workbook and save the sheet as CSV"
    ))
}

/// The only file of an archive; nothing for what is no archive.
///
/// # Errors
/// It has no file or several, or a large one.
fn only_file(file: &Bytes) -> Option<Result<Vec<u8>, FileFault>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(file.clone())).ok()?;
    // macOS adds files of its own.
    let is_own = |name: &String| {
        let last = name.rsplit('/').next().unwrap_or_default();
        !last.is_empty() && !last.starts_with('.') && !name.starts_with("__MACOSX/")
    };
    let names: Vec<String> =
        archive.file_names().flatten().map(Into::into).filter(is_own).collect();
    let mut unpacked = || {
        let [name] = names.as_slice() else {
            return Err(FileFault::new(format!(
                "it is an archive of {} files, not a workbook; unpack it and pass the file with the table, or save the sheet as \
                 CSV",
                names.len()
            )));
        };
        let damaged = |_| FileFault::new("the archive cannot be unpacked here; unpack it yourself");
        let mut content = Vec::new();
        archive.by_name(name).map_err(damaged)?.take(MAX_BYTES + 1).read_to_end(&mut content)?;
        if content.len() as u64 > MAX_BYTES {
            return Err(FileFault::new("the archive holds over 512 MiB; unpack it"));
        }
        Ok(content)
    };
    Some(unpacked())
}

/// The sheet of this name or number, and its place.
fn asked_for(
    book: &mut WorkbookSheets,
    names: &[String],
    asked: &str,
) -> Result<(usize, Range<Data>), FileFault> {
    let alike = |name: &String| folded(name) == folded(asked);
    let number = || asked.parse().ok().and_then(|number: usize| number.checked_sub(1));
    let at = names.iter().position(|name| name == asked).or_else(|| names.iter().position(alike));
    let at = at.or_else(number).filter(|at| *at < names.len());
    let Some((at, name)) = at.and_then(|at| Some((at, names.get(at)?))) else {
        return Err(FileFault::new(format!(
            "no sheet {asked:?}; the sheets are {}",
            super::list_names(names)
        )));
    };
    Ok((at, book.worksheet_range(name).map_err(|_| damaged(name))?))
}

/// Opens a workbook of any kind.
fn open(file: &Bytes) -> Result<WorkbookSheets, Unopened> {
    let start = || Cursor::new(file.clone());
    let mut locked = false;
    match Xls::new(start()) {
        Ok(book) => return Ok(Sheets::Xls(book)),
        Err(error) => locked |= matches!(error, XlsError::Password),
    }
    match Xlsx::new(start()) {
        Ok(book) => return Ok(Sheets::Xlsx(book)),
        Err(error) => locked |= matches!(error, XlsxError::Password),
    }
    match Xlsb::new(start()) {
        Ok(book) => return Ok(Sheets::Xlsb(book)),
        Err(error) => locked |= matches!(error, XlsbError::Password),
    }
    match Ods::new(start()) {
        Ok(book) => return Ok(Sheets::Ods(book)),
        Err(error) => locked |= matches!(error, OdsError::Password),
    }
    Err(Unopened { locked })
}

/// A file in which no workbook can be read.
struct Unopened {
    /// Whether it is one with a password.
    locked: bool,
}

impl From<Unopened> for FileFault {
    fn from(unopened: Unopened) -> Self {
        Self::new(if unopened.locked {
            "the workbook is protected by a password; save it without one, or save the sheet as CSV"
        } else {
            "it is damaged or is not a workbook; save the sheet as CSV"
        })
    }
}

/// The file with one time for each part. An archive has it in two places, and some programs write another one in the
/// second, which spreadsheets do not mind and calamine does.
fn with_one_time(mut file: Vec<u8>) -> Vec<u8> {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(&file)) else { return file };
    let parts = archive.len();
    let time = |part| {
        let part = archive.by_index_raw(part).ok()?;
        let (time, date) = part.last_modified().map(|time| (time.timepart(), time.datepart()))?;
        let start = usize::try_from(part.header_start()).ok()?;
        Some((start, u32::from(date) << 16 | u32::from(time)))
    };
    let times: Vec<(usize, u32)> = (0..parts).filter_map(time).collect();
    for (start, time) in times {
        let part = file.get_mut(start..).filter(|part| part.starts_with(b"PK\x03\x04"));
        if let Some(own) = part.and_then(|part| part.get_mut(10..14)) {
            own.copy_from_slice(&time.to_le_bytes());
        }
    }
    file
}

/// The first sheet with a line that has all expected column names, and its place.
fn with_names(
    book: &mut WorkbookSheets,
    names: &[String],
    options: &ReadOptions,
) -> Result<Option<(usize, Range<Data>)>, FileFault> {
    if options.expected.is_empty() {
        return Ok(None);
    }
    for (at, name) in names.iter().enumerate() {
        let sheet = book.worksheet_range(name).map_err(|_| damaged(name))?;
        let lines = sheet.rows().filter(|row| !row.iter().all(is_blank)).take(HEAD);
        let mut found = lines.map(|row| options.expected_in(row.iter().filter_map(text)));
        if found.any(|found| found == options.expected.len()) {
            return Ok(Some((at, sheet)));
        }
    }
    Ok(None)
}

/// The first sheet with a table, and its place. A cover has one column, or a few lines that are no rows before a larger
/// sheet that has some; where there is nothing else, it is the table.
fn chosen(
    book: &mut WorkbookSheets,
    names: &[String],
) -> Result<Option<(usize, Range<Data>)>, FileFault> {
    let mut cover: Option<(usize, Range<Data>)> = None;
    for (at, name) in names.iter().enumerate() {
        let sheet = book.worksheet_range(name).map_err(|_| damaged(name))?;
        let (height, width) = sheet.get_size();
        let before = cover.as_ref().map_or((0, 0), |(_, cover)| cover.get_size());
        let is_table = height > 1 && width > 1;
        if is_table && before.1 > 1 {
            if has_rows(&sheet) && height > before.0 && width >= before.1 {
                return Ok(Some((at, sheet)));
            }
        } else if is_table {
            if height > COVER || has_rows(&sheet) {
                return Ok(Some((at, sheet)));
            }
            cover = Some((at, sheet));
        } else if height > 0 && cover.is_none() {
            cover = Some((at, sheet));
        }
    }
    Ok(cover)
}

/// Whether some column has numbers in most of its cells, or a text twice, as rows of a table do.
fn has_rows(sheet: &Range<Data>) -> bool {
    let (_, width) = sheet.get_size();
    (0..width).any(|column| {
        let cells = sheet.rows().skip(1).filter_map(|row| row.get(column));
        let (mut numbers, mut filled, mut texts) = (0usize, 0usize, HashSet::new());
        for cell in cells.filter(|cell| !is_blank(cell)) {
            filled += 1;
            numbers += usize::from(percent::number(cell).is_some());
            if let Data::String(text) = cell
                && !texts.insert(text.trim())
            {
                return true;
            }
        }
        numbers * 2 > filled
    })
}

fn is_blank(cell: &Data) -> bool {
    match cell {
        Data::Empty => true,
        Data::String(text) => text.trim().is_empty(),
        _ => false,
    }
}

/// What a cell that is no number shows; dates as `2026-06-01`, with the time if there is one.
fn text(cell: &Data) -> Option<String> {
    match cell {
        Data::Empty | Data::Float(_) => None,
        // A time without a date is stored as a part of day 0.
        Data::DateTime(days) if (0.0..1.0).contains(&days.as_f64()) => {
            Some(cell.as_datetime()?.format("%H:%M:%S%.f").to_string())
        }
        Data::DateTime(_) | Data::DateTimeIso(_) => {
            // An ods file has days without a time.
            let time = cell.as_datetime().or_else(|| Some(cell.as_date()?.into()))?;
            let whole_day = time.time() == chrono::NaiveTime::MIN;
            let form = if whole_day { "%Y-%m-%d" } else { "%Y-%m-%d %H:%M:%S%.f" };
            Some(time.format(form).to_string())
        }
        other => Some(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;
    use std::io::Write as _;

    use super::*;

    /// An xlsx file of sheets, each with its rows; cells are between commas.
    fn xlsx(sheets: &[(&str, &str)]) -> Vec<u8> {
        const MAIN: &str = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
        const OFFICE: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        const PACKAGE: &str = "http://schemas.openxmlformats.org/package/2006/relationships";
        let (mut parts, mut list, mut links) = (Vec::new(), String::new(), String::new());
        for (number, (name, rows)) in (1..).zip(sheets) {
            let mut data = String::new();
            for row in rows.lines() {
                data += "<row>";
                for cell in row.split(',') {
                    let _ = match cell.parse::<f64>() {
                        Ok(value) => write!(data, "<c><v>{value}</v></c>"),
                        Err(_) if cell.is_empty() => write!(data, "<c/>"),
                        Err(_) => write!(data, "<c t=\"inlineStr\"><is><t>{cell}</t></is></c>"),
                    };
                }
                data += "</row>";
            }
            let sheet =
                format!("<worksheet xmlns=\"{MAIN}\"><sheetData>{data}</sheetData></worksheet>");
            parts.push((format!("xl/worksheets/sheet{number}.xml"), sheet));
            let _ =
                write!(list, "<sheet name=\"{name}\" sheetId=\"{number}\" r:id=\"r{number}\"/>");
            let _ = write!(
                links,
                "<Relationship Id=\"r{number}\" Type=\"{OFFICE}/worksheet\" Target=\"worksheets/sheet{number}.xml\"/>"
            );
        }
        let book = format!(
            "<workbook xmlns=\"{MAIN}\" xmlns:r=\"{OFFICE}\"><sheets>{list}</sheets></workbook>"
        );
        let root = format!(
            "<Relationship Id=\"r1\" Type=\"{OFFICE}/officeDocument\" Target=\"xl/workbook.xml\"/>"
        );
        let all = |links| format!("<Relationships xmlns=\"{PACKAGE}\">{links}</Relationships>");
        parts.push(("_rels/.rels".to_owned(), all(root)));
        parts.push(("xl/_rels/workbook.xml.rels".to_owned(), all(links)));
        parts.push(("xl/workbook.xml".to_owned(), book));
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (name, text) in parts {
            archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            archive.write_all(text.as_bytes()).unwrap();
        }
        archive.finish().unwrap().into_inner()
    }

    const DATA: &str =
        "income,region,default\n990.5,north,0\n1260,south,1\n1500,north,0\n700,south,1";

    #[test]
    fn a_cover_is_passed_over_and_a_small_table_is_not() {
        let read = |first: &str, second: &str| {
            let table = Table::parse(&xlsx(&[("A", first), ("B", second)]));
            table.unwrap_or_else(|error| panic!("{error}")).header()[0].clone()
        };
        for cover in ["Report", "Report,Owner\nCredit book,Risk\nconfidential,x"] {
            assert_eq!(read(cover, DATA), "income", "{cover}");
        }
        assert_eq!(read("region,late\nnorth,yes\nnorth,no", DATA), "region");
        assert_eq!(read("region,late\nnorth,yes", "code,name\n1,a"), "region");
        let none = Table::parse(&xlsx(&[("A", "Report"), ("B", DATA)])).unwrap();
        let refused = none.position("late").unwrap_err().to_string();
        assert!(refused.contains("sheet \"B\": no column \"late\""), "{refused}");
    }

    #[test]
    fn a_sheet_is_chosen_by_its_name_or_number() {
        let file = xlsx(&[("March", DATA), ("April 26", "region,late\nnorth,yes\nsouth,no")]);
        let read = |sheet: &str| {
            let options = ReadOptions { sheet: Some(sheet.to_owned()), ..ReadOptions::default() };
            let table = Table::parse_with(&file, &options).map_err(|error| error.to_string())?;
            Ok::<_, String>(table.header()[0].clone())
        };
        for (sheet, first) in [("March", "income"), ("april 26", "region"), ("2", "region")] {
            assert_eq!(read(sheet).unwrap(), first, "{sheet}");
        }
        for sheet in ["May", "0", "3"] {
            assert!(read(sheet).unwrap_err().contains("the sheets are March, April 26"), "{sheet}");
        }
    }

    #[test]
    fn an_archive_with_one_table_is_that_table() {
        let packed = |files: &[(&str, &[u8])]| {
            let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
            for (name, content) in files {
                archive.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
                archive.write_all(content).unwrap();
            }
            Table::parse(&archive.finish().unwrap().into_inner()).map(|table| table.rows())
        };
        let (csv, book) = (DATA.as_bytes(), xlsx(&[("A", DATA)]));
        let junk: [(&str, &[u8]); 2] = [("__MACOSX/._a.csv", b"x"), ("export/.DS_Store", b"x")];
        assert_eq!(packed(&[("export/a.csv", csv), junk[0], junk[1]]).unwrap(), 4);
        assert_eq!(packed(&[("a.xlsx", &book)]).unwrap(), 4);
        let refused = packed(&[("a.csv", csv), ("b.csv", csv)]).unwrap_err().to_string();
        assert!(refused.contains("archive of 2 files, not a workbook; unpack it"), "{refused}");
        // One in another could hold itself.
        let mut inner = zip::ZipWriter::new(Cursor::new(Vec::new()));
        inner.start_file("a.csv", zip::write::SimpleFileOptions::default()).unwrap();
        let inner = inner.finish().unwrap().into_inner();
        assert!(packed(&[("a.zip", &inner)]).is_err());
    }

    #[test]
    fn times_of_parts_may_differ() {
        let mut file = xlsx(&[("A", DATA)]);
        let starts: Vec<usize> = memchr::memmem::find_iter(&file, b"PK\x03\x04").collect();
        starts.into_iter().for_each(|start| file[start + 10] ^= 1);
        assert_eq!(Table::parse(&file).unwrap().rows(), 4);
    }

    #[test]
    fn what_is_no_open_workbook_is_refused_in_our_words() {
        let mut locked = cfb::CompoundFile::create(Cursor::new(Vec::new())).unwrap();
        locked.create_stream("/EncryptedPackage").unwrap().write_all(b"x").unwrap();
        let locked = locked.into_inner().into_inner();
        let mut cut = xlsx(&[("A", DATA)]);
        cut.truncate(700);
        for (file, what) in
            [(locked, "protected by a password"), (cut, "damaged or is not a workbook")]
        {
            let refused = Table::parse(&file).unwrap_err().to_string();
            assert!(refused.contains(what), "{refused}");
        }
    }
}
