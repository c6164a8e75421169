//! Percentages in an xlsb file: <https://learn.microsoft.com/openspecs/office_file_formats/ms-xlsb>.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Cursor, Read as _};

use bytes::Bytes;
use quick_xml::Reader;
use quick_xml::events::Event;
use zip::ZipArchive;

use super::{Factors, KNOWN, factor, word};

type Archive = ZipArchive<Cursor<Bytes>>;

/// The cells of sheet number `sheet` that show a percent sign.
pub(super) fn cells(file: &Bytes, sheet: usize) -> Option<Factors> {
    let mut archive = ZipArchive::new(Cursor::new(file.clone())).ok()?;
    let factors = styles(&mut archive)?;
    let name = path(&mut archive, sheet)?;
    let (mut cells, mut row, mut next) = (HashMap::new(), 0, 0);
    each_record(&mut archive, &name, |kind, record| {
        // Cells begin with their column, unless they stand beside the one before.
        let (column, style) = match kind {
            0 => {
                (row, next) = (long(record, 0)?, 0);
                return Some(());
            }
            1..=11 => (long(record, 0)?, 4),
            12..=18 => (next, 0),
            _ => return Some(()),
        };
        next = column.saturating_add(1);
        // A short number, a number, the result of a formula.
        if matches!(kind, 2 | 5 | 9 | 13 | 16) {
            // The style has three bytes; no workbook has so many.
            let factor = factors.get(usize::from(word(record, style)?));
            cells.extend(factor.copied().flatten().map(|factor| ((row, column), factor)));
        }
        Some(())
    })?;
    Some(cells)
}

/// What each style of cells multiplies numbers by.
fn styles(archive: &mut Archive) -> Option<Vec<Option<f64>>> {
    let (mut formats, mut styles, mut of_cells) = (HashMap::from(KNOWN), Vec::new(), false);
    each_record(archive, "xl/styles.bin", |kind, record| {
        match kind {
            44 => drop(formats.insert(word(record, 0)?, factor(&text(record, 2)?))),
            617 | 618 => of_cells = kind == 617,
            47 if of_cells => styles.push(formats.get(&word(record, 2)?).copied().flatten()),
            _ => {}
        }
        Some(())
    })?;
    Some(styles)
}

/// The part with sheet number `sheet`.
fn path(archive: &mut Archive, sheet: usize) -> Option<String> {
    let mut links = Vec::new();
    each_record(archive, "xl/workbook.bin", |kind, record| {
        // A module of macros has no part of its own.
        if kind == 156 && long(record, 8)? != u32::MAX {
            links.push(text(record, 8)?);
        }
        Some(())
    })?;
    let link = links.into_iter().nth(sheet)?;
    let part = archive.by_name("xl/_rels/workbook.bin.rels").ok()?;
    let (mut reader, mut buffer) = (Reader::from_reader(BufReader::new(part)), Vec::new());
    loop {
        buffer.clear();
        let element = match reader.read_event_into(&mut buffer).ok()? {
            Event::Start(element) | Event::Empty(element) => element,
            Event::Eof => return None,
            _ => continue,
        };
        let value = |name| Some(element.try_get_attribute(name).ok()??.value.into_owned());
        if value("Id").as_deref() == Some(&link) {
            return Some(format!("xl/{}", value("Target")?));
        }
    }
}

/// Hands over the kind and content of each record of a part.
fn each_record(
    archive: &mut Archive,
    part: &str,
    mut take: impl FnMut(u32, &[u8]) -> Option<()>,
) -> Option<()> {
    let mut part = BufReader::new(archive.by_name(part).ok()?);
    let mut record = Vec::new();
    while !part.fill_buf().ok()?.is_empty() {
        let (kind, len) = (number(&mut part, 2)?, number(&mut part, 4)?);
        record.clear();
        part.by_ref().take(len.into()).read_to_end(&mut record).ok()?;
        take(kind, &record)?;
    }
    Some(())
}

/// A number of at most `most` bytes, with seven bits in each.
fn number(part: &mut impl BufRead, most: u32) -> Option<u32> {
    let mut value = 0;
    for at in 0..most {
        let mut byte = [0];
        part.read_exact(&mut byte).ok()?;
        value |= u32::from(byte[0] & 0x7f) << (7 * at);
        if byte[0] < 0x80 {
            break;
        }
    }
    Some(value)
}

fn long(record: &[u8], at: usize) -> Option<u32> {
    record.get(at..)?.first_chunk().map(|long| u32::from_le_bytes(*long))
}

/// A text behind its length.
fn text(record: &[u8], at: usize) -> Option<String> {
    let len = usize::try_from(long(record, at)?).ok()?;
    let letters = record.get(at + 4..)?.get(..len.checked_mul(2)?)?;
    Some(String::from_utf16le_lossy(letters))
}
