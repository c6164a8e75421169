//! Percentages in an ods file.

use std::collections::HashMap;
use std::io::{BufReader, Cursor};

use bytes::Bytes;
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::Factors;
use crate::table::FileFault;

/// The cells of sheet number `sheet` that are percentages, within its first rows and columns. A text in a CDATA section is
/// a fault, because the reader of cells would take it for empty.
pub(super) fn cells(
    file: &Bytes,
    sheet: usize,
    rows: u32,
    columns: u32,
) -> Option<Result<Factors, FileFault>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(file.clone())).ok()?;
    let content = archive.by_name("content.xml").ok()?;
    let mut reader = Reader::from_reader(BufReader::new(content));
    reader.config_mut().expand_empty_elements = true;
    let value = |element: &BytesStart<'_>, name: &str| {
        let attribute = element.try_get_attribute(name).ok()?;
        attribute.map(|attribute| attribute.value.into_owned())
    };
    let repeated = |element: &BytesStart<'_>, name: &str| {
        value(element, name).and_then(|times| times.parse().ok()).unwrap_or(1u32)
    };
    let (mut cells, mut buffer) = (HashMap::new(), Vec::new());
    let (mut sheets, mut row, mut times, mut column) = (0, 0u32, 1, 0u32);
    loop {
        buffer.clear();
        match reader.read_event_into(&mut buffer).ok()? {
            Event::Start(element) => match element.name().as_ref() {
                "table:table" => sheets += 1,
                "table:table-row" if sheets == sheet + 1 => {
                    times = repeated(&element, "table:number-rows-repeated");
                    column = 0;
                }
                "table:table-cell" | "table:covered-table-cell" if sheets == sheet + 1 => {
                    let end =
                        column.saturating_add(repeated(&element, "table:number-columns-repeated"));
                    if value(&element, "office:value-type").as_deref() == Some("percentage") {
                        let rows = row..row.saturating_add(times).min(rows);
                        let places = rows.flat_map(|row| {
                            (column..end.min(columns)).map(move |column| ((row, column), 100.0))
                        });
                        cells.extend(places);
                    }
                    column = end;
                }
                _ => {}
            },
            Event::End(element) if sheets == sheet + 1 => match element.name().as_ref() {
                "table:table-row" => row = row.saturating_add(times),
                "table:table" => return Some(Ok(cells)),
                _ => {}
            },
            Event::CData(_) if sheets == sheet + 1 => {
                let what = "has a text in a CDATA section; open the file in a spreadsheet program, and save it again";
                return Some(Err(FileFault::at(u64::from(row) + 1, what)));
            }
            Event::Eof => return Some(Ok(cells)),
            _ => {}
        }
    }
}
