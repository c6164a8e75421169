//! Reads a table from separated text, in one or several parts.

use super::builder::Builder;
use super::folder::TablePart;
use super::rows::{self, MAX_ROW};
use super::{Cell, FileFault, ReadOptions, Reading, Table, number};

/// Reads all rows of all parts.
pub(super) fn read(
    parts: &[TablePart<'_>],
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let mut builder = Builder::new(options);
    for part in parts {
        builder.begin_part(&part.label);
        add_part(part, options, &mut builder).map_err(|fault| fault.in_part(&part.label))?;
    }
    let table = builder.finish(name)?;
    if options.reading == Reading::Whole && is_separated_by_blanks(&table) {
        return Err(FileFault::new(
            "its columns are separated by spaces; save the table as CSV, or separate the columns with single tabs",
        ));
    }
    Ok(table)
}

fn add_part(
    TablePart { source, .. }: &TablePart<'_>,
    options: &ReadOptions,
    builder: &mut Builder<'_>,
) -> Result<(), FileFault> {
    let text = source.text(options.encoding.as_deref())?;
    let mut rows = match options.reading {
        Reading::Whole => rows::separated_utf8(text, MAX_ROW)?,
        Reading::ByRow | Reading::ByCell => rows::separated(text, options)?,
    };
    while let Some(row) = rows.next()? {
        match row {
            Ok(record) if record.is_blank() => {}
            Ok(record) => builder.record(record.line, record.cells().map(Cell::Text))?,
            Err(fault) => builder.leave_out(fault)?,
        }
    }
    if let Some(fault) = rows.find_encoding_fault() {
        builder.note_encoding_fault(fault);
    }
    builder.end_part()
}

/// Reads no more of a part than it takes to find the column names.
pub(super) fn read_columns(
    part: &TablePart<'_>,
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let text = part.source.text(options.encoding.as_deref())?;
    let (mut rows, mut builder) = (rows::separated(text, options)?, Builder::new(options));
    builder.begin_part(&part.label);
    while !builder.knows_names()
        && let Some(row) = rows.next()?
    {
        if let Ok(record) = row
            && !record.is_blank()
        {
            builder.record(record.line, record.cells().map(Cell::Text))?;
        }
    }
    builder.columns(name)
}

/// Whether the only column has as many words in each row as in its name, and one of them is always a number: a text
/// may have two words by itself.
fn is_separated_by_blanks(table: &Table) -> bool {
    let [name] = table.header() else { return false };
    let count = name.split_whitespace().count();
    let looked = table.rows().min(20);
    let words = |row| table.text(row, 0).split_whitespace();
    count > 1
        && looked > 0
        && table.evidence(0).others > 0
        && (0..looked).all(|row| words(row).count() == count)
        && (0..count).any(|at| (0..looked).all(|row| words(row).nth(at).and_then(number).is_some()))
}
