//! Where a table comes from.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{ReadOptions, Reading, Table};
use crate::error::LearnError;

type Make = dyn Fn(&ReadOptions) -> Result<Table, LearnError> + Send + Sync;

/// Where a table comes from. How it is read is known only once its job is.
#[derive(Clone)]
pub enum TableOrigin {
    /// A file; `-` is standard input.
    File(PathBuf),
    /// A program, which makes it of what it has in memory.
    Program(Arc<Make>),
}

impl TableOrigin {
    /// The table.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn read(&self, options: &ReadOptions) -> Result<Table, LearnError> {
        let mut table = match self {
            Self::File(path) => Table::read_with(path, options),
            Self::Program(make) => make(options),
        }?;
        options.months.iter().try_for_each(|months| table.keep_months(months))?;
        Ok(table)
    }

    /// Returns the names by which a reader finds the header.
    ///
    /// These are the columns of the owner's schema file. Without one, the header is the first line,
    /// so that no row can move it. Only if that is a title or a comment, it is the line that looks
    /// like a header.
    ///
    /// # Errors
    /// As [`Table::read`].
    ///
    /// # Security
    /// If the job's names located the header, a creator could name the columns like the cells of a
    /// row, and learn from the party's joining whether that row exists.
    #[doc(hidden)]
    pub fn find_header(&self, options: &ReadOptions) -> Result<Vec<String>, LearnError> {
        if !options.own_names.is_empty() {
            return Ok(options.own_names.clone());
        }
        let read_names = |is_header_first| {
            let options = ReadOptions { is_header_first, ..options.clone() };
            let columns = self.columns(&options.expecting(Reading::ByCell, []))?;
            Ok(Vec::from_iter(columns.header.into_iter().filter(|name| !name.is_empty())))
        };
        match read_names(true) {
            Ok(names) if names.len() > 1 && !names[0].starts_with("# ") => Ok(names),
            first => read_names(false).or(first),
        }
    }

    /// Its columns without any row.
    ///
    /// # Errors
    /// As [`Table::read`].
    pub fn columns(&self, options: &ReadOptions) -> Result<Table, LearnError> {
        match self {
            Self::File(path) => Table::read_columns(path, options),
            Self::Program(make) => Ok(make(&options.clone().of_columns())?.without_rows()),
        }
    }

    /// The file, if it is one.
    #[must_use]
    pub fn file(&self) -> Option<&Path> {
        match self {
            Self::File(path) => Some(path),
            Self::Program(_) => None,
        }
    }
}

impl From<&Path> for TableOrigin {
    fn from(path: &Path) -> Self {
        Self::File(path.to_owned())
    }
}

impl fmt::Display for TableOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Program(_) => f.write_str("the table"),
        }
    }
}
