//! Implements the choice of the reader for a file, by its content.

use std::path::Path;

use super::builder::Builder;
use super::column::CellStore;
#[cfg(not(all(feature = "parquet", feature = "workbooks")))]
use super::fault::without;
use super::file_kind::FileKind;
use super::folder::{TablePart, list_parts};
use super::input::TableSource;
#[cfg(feature = "workbooks")]
use super::workbook;
use super::{Cell, FileFault, ReadOptions, Table, file_name, text};
#[cfg(feature = "parquet")]
use super::{arrow_files, batches};
use crate::error::LearnError;

/// Returns the kind of each part. Texts and files with types do not mix, and a workbook has no
/// parts.
fn find_kinds(parts: &[TablePart<'_>], options: &ReadOptions) -> Result<Vec<FileKind>, FileFault> {
    let kind =
        |part: &TablePart<'_>| part.source.kind(options).map_err(|own| own.in_part(&part.label));
    let kinds = parts.iter().map(kind).collect::<Result<Vec<_>, _>>()?;
    let is_text = |at: usize| kinds[at] == FileKind::Text;
    let differs = |at: &usize| {
        is_text(*at) != is_text(0) || [kinds[0], kinds[*at]].contains(&FileKind::Workbook)
    };
    match (1..kinds.len()).find(differs) {
        Some(other) => Err(FileFault::new(format!(
            "{} and {} are not parts of one table, which must all be text or all be Parquet or Feather; name one file",
            parts[0].label.name, parts[other].label.name
        ))),
        None => Ok(kinds),
    }
}

impl Table {
    /// Reads CSV, a workbook, Parquet or Feather, told apart by their content, or a folder of
    /// parts; `-` is standard input.
    ///
    /// # Errors
    /// [`LearnError::Io`], or [`LearnError::Data`] that names the file, the line, what is wrong
    /// there and what to do.
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        Self::read_with(path, &ReadOptions::default())
    }

    /// As [`Table::read`], with what is known about the file.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn read_with(path: &Path, options: &ReadOptions) -> Result<Self, LearnError> {
        let name = file_name(path);
        let io = |source| LearnError::Io { path: path.display().to_string(), source };
        if !path.is_dir() {
            TableSource::File(path.to_owned()).open().map_err(io)?;
        }
        let read = list_parts(path).and_then(|parts| Self::of(&parts, &name, options));
        read.map_err(|fault| fault.within(&name))
    }

    /// Reads the values that the cells of a workbook store, as pandas does: a cell that shows `5 %`
    /// is 0.05. Durations are texts, because they store no unit. Returns `None` if the file is not
    /// a workbook.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn read_stored(path: &Path, options: &ReadOptions) -> Result<Option<Self>, LearnError> {
        let kinds = list_parts(path).and_then(|parts| find_kinds(&parts, options));
        if kinds.map_err(|fault| fault.within(&file_name(path)))? != [FileKind::Workbook] {
            return Ok(None);
        }
        Self::read_with(path, &ReadOptions { is_stored: true, ..options.clone() }).map(Some)
    }

    /// The columns of a file without its rows. Of a text no more is read than it takes to find
    /// them.
    ///
    /// # Errors
    /// As [`Table::read`], but for what is wrong with rows.
    pub fn read_columns(path: &Path, options: &ReadOptions) -> Result<Self, LearnError> {
        let (name, options) = (file_name(path), options.clone().of_columns());
        let columns = || {
            let parts = list_parts(path)?;
            if find_kinds(&parts, &options)?[0] != FileKind::Text {
                return Ok(Self::of(&parts, &name, &options)?.without_rows());
            }
            // Spark writes parts without even a header.
            let mut found = parts.iter().map(|part| text::read_columns(part, &name, &options));
            let first = found.next().unwrap_or_else(|| Err(FileFault::new("it is empty")));
            first.or_else(|fault| found.find_map(Result::ok).ok_or(fault))
        };
        columns().map_err(|fault: FileFault| fault.within(&name))
    }

    /// The same columns without any row.
    #[must_use]
    pub fn without_rows(self) -> Self {
        let stores = self.header.iter().map(|_| CellStore::new(false)).collect();
        Self::new(self.name, self.header, stores, self.options)
    }

    /// Reads the content of a file.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn parse(bytes: &[u8]) -> Result<Self, LearnError> {
        Self::parse_with(bytes, &ReadOptions::default())
    }

    /// As [`Table::parse`], with what is known about the content.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn parse_with(bytes: &[u8], options: &ReadOptions) -> Result<Self, LearnError> {
        let name = "the table";
        Self::of(&[TablePart::whole(TableSource::Bytes(bytes))], name, options)
            .map_err(|fault| fault.within(name))
    }

    /// A table that a program has in memory: `row` gives the cells of each row, from 0.
    ///
    /// # Errors
    /// [`LearnError::Data`] when there is no row, a name occurs twice, or a row has too few or too
    /// many cells.
    pub fn of_rows<'a>(
        header: Vec<String>,
        rows: usize,
        options: &ReadOptions,
        row: impl Fn(usize) -> Vec<Cell<'a>>,
    ) -> Result<Self, LearnError> {
        let name = "the table";
        let build = || {
            let mut builder = Builder::named(options, header)?;
            for number in 0..rows {
                builder.record(number as u64 + 1, row(number).into_iter())?;
            }
            builder.finish(name)
        };
        build().map_err(|fault: FileFault| fault.within(name))
    }

    pub(super) fn of(
        parts: &[TablePart<'_>],
        name: &str,
        options: &ReadOptions,
    ) -> Result<Self, FileFault> {
        let kinds = find_kinds(parts, options)?;
        match kinds[0] {
            FileKind::Text => text::read(parts, name, options),
            #[cfg(feature = "workbooks")]
            FileKind::Workbook => workbook::read(&parts[0].source, name, options),
            #[cfg(not(feature = "workbooks"))]
            FileKind::Workbook => Err(without("workbooks", "workbooks")),
            #[cfg(feature = "parquet")]
            _ => {
                let open = |(TablePart { source, label }, kind): (&TablePart<'_>, FileKind)| {
                    let file = arrow_files::open(source, kind).map_err(|own| own.in_part(label))?;
                    Ok((file, label.clone()))
                };
                let files = parts.iter().zip(kinds).map(open).collect::<Result<_, FileFault>>()?;
                batches::read(files, name, options)
            }
            #[cfg(not(feature = "parquet"))]
            _ => Err(without("Parquet and Feather files", "parquet")),
        }
    }
}
