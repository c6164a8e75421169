//! Tables that are written with the rows that were read.

use std::path::Path;

use anyhow::Context as _;
use quorate_client::internal::create_file;
use quorate_client::table::{Decimal, Table, spreadsheet_text};

/// The cells of a row as they were written, numbers in their shortest form.
pub(super) fn texts(table: &Table, row: usize) -> Vec<String> {
    (0..table.header().len()).map(|column| table.text(row, column).to_owned()).collect()
}

/// A number as the table writes its own, so that all of it is read in one way.
pub(super) fn number(table: &Table, value: f64) -> String {
    let text = value.to_string();
    match table.decimal() {
        Decimal::Point => text,
        Decimal::Comma => text.replace('.', ","),
    }
}

/// Writes a table whose texts stay texts in a spreadsheet. This program reads the same cells from it again.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn write(
    file: &Path,
    header: Vec<String>,
    rows: impl Iterator<Item = Vec<String>>,
) -> anyhow::Result<()> {
    let writing = || format!("cannot write {}", file.display());
    let mut writer = csv::Writer::from_writer(create_file(file).with_context(writing)?);
    for row in std::iter::once(header).chain(rows) {
        writer
            .write_record(row.iter().map(|cell| spreadsheet_text(cell).into_owned()))
            .with_context(writing)?;
    }
    writer.flush().with_context(writing)
}
