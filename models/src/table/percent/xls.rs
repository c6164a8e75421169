//! Percentages in an xls file: <https://learn.microsoft.com/openspecs/office_file_formats/ms-xls>.

use std::collections::HashMap;
use std::io::{Cursor, Read as _};

use bytes::Bytes;

use super::{Factors, KNOWN, factor, word};

const BEGIN: u16 = 0x0809;
const END: u16 = 0x000a;

/// The cells of sheet number `sheet` that show a percent sign.
pub(super) fn cells(file: &Bytes, sheet: usize) -> Option<Factors> {
    let mut book = cfb::CompoundFile::open(Cursor::new(file.clone())).ok()?;
    let mut stream = Vec::new();
    let name = if book.is_stream("/Workbook") { "/Workbook" } else { "/Book" };
    book.open_stream(name).ok()?.read_to_end(&mut stream).ok()?;
    // The formats by their numbers, those of the cells' styles, and where the sheets begin.
    let mut formats = HashMap::from(KNOWN);
    let (mut styles, mut sheets, mut wide) = (Vec::new(), Vec::new(), true);
    for (kind, record) in records(&stream).take_while(|(kind, _)| *kind != END) {
        match kind {
            BEGIN => wide = word(record, 0)? >= 0x0600,
            0x041e => {
                // Behind the length of the text; since Excel 97 with a byte that says whether letters have two.
                let text = record.get(if wide { 5 } else { 3 }..).unwrap_or_default();
                let letters = text.iter().filter(|byte| **byte != 0).map(|byte| char::from(*byte));
                formats.insert(word(record, 0)?, factor(&letters.collect::<String>()));
            }
            0x00e0 => styles.push(word(record, 2)?),
            0x0085 => {
                sheets.push(u32::from(word(record, 0)?) | u32::from(word(record, 2)?) << 16);
            }
            _ => {}
        }
    }
    let factors: Vec<Option<f64>> =
        styles.iter().map(|format| formats.get(format).copied().flatten()).collect();
    let start = usize::try_from(*sheets.get(sheet)?).ok()?;
    let (mut cells, mut depth) = (HashMap::new(), 0u32);
    for (kind, record) in records(stream.get(start..)?) {
        let (row, column) = (word(record, 0).unwrap_or(0), word(record, 2).unwrap_or(0));
        let mut cell = |column: usize, style: Option<u16>| {
            let factor = style.and_then(|style| *factors.get(usize::from(style))?);
            if let (Some(factor), Ok(column)) = (factor, u32::try_from(column)) {
                cells.insert((u32::from(row), column), factor);
            }
        };
        match kind {
            BEGIN => depth += 1,
            END if depth <= 1 => break,
            END => depth -= 1,
            // A chart has cells of its own.
            _ if depth > 1 => {}
            // A number, a short one, the result of a formula.
            0x0203 | 0x027e | 0x0006 => cell(column.into(), word(record, 4)),
            // Several short ones side by side, and the last column.
            0x00bd => {
                let several = record.get(4..record.len().saturating_sub(2)).unwrap_or_default();
                for (at, one) in several.as_chunks::<6>().0.iter().enumerate() {
                    cell(usize::from(column) + at, word(one, 0));
                }
            }
            _ => {}
        }
    }
    Some(cells)
}

/// The records of a stream: their kind and content.
fn records(mut stream: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    core::iter::from_fn(move || {
        let (kind, len) = (word(stream, 0)?, word(stream, 2)?);
        let record = stream.get(4..4 + usize::from(len))?;
        stream = stream.get(4 + record.len()..)?;
        Some((kind, record))
    })
}
