//! Where a table comes from.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{ReadOptions, Table};
use crate::learn::LearnError;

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
        match self {
            Self::File(path) => Table::read_with(path, options),
            Self::Program(make) => make(options),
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
