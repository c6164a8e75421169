//! Implements the error of a file that cannot be read as a table.

use std::io;

use super::column::MAX_CELL;
use crate::error::LearnError;

/// What is wrong with a file, at a line if there is one.
#[derive(Debug)]
pub(super) struct FileFault {
    /// The file within a folder, or nothing.
    pub(super) part: String,
    pub(super) line: Option<u64>,
    pub(super) what: String,
}

impl FileFault {
    pub(super) fn new(what: impl Into<String>) -> Self {
        Self { part: String::new(), line: None, what: what.into() }
    }

    pub(super) fn at(line: u64, what: &str) -> Self {
        Self { line: Some(line), ..Self::new(what) }
    }

    pub(super) fn not_utf8(line: u64) -> Self {
        let what = "is not UTF-8; save the file as \"CSV UTF-8\", or pass its encoding, such as --encoding windows-1252, which \
                    older Excel writes";
        Self::at(line, what)
    }

    pub(super) fn overlong(line: u64, column: &str, text: &str) -> Self {
        let what = format!(
            "has a cell of {} bytes in column {column}, but at most {MAX_CELL} are allowed; shorten it, or drop the column",
            text.len()
        );
        Self::at(line, &what)
    }

    pub(super) fn in_part(self, part: &PartLabel) -> Self {
        Self { part: part.name.clone(), ..self }
    }

    /// Returns the fault without the name of its table.
    pub(super) fn describe(&self) -> String {
        let Self { part, line, what, .. } = self;
        let colon = if part.is_empty() { "" } else { ": " };
        let line = line.map_or_else(String::new, |line| format!("line {line} "));
        format!("{part}{colon}{line}{what}")
    }

    /// In the file or folder `name`.
    pub(super) fn within(self, name: &str) -> LearnError {
        LearnError::Data(format!("{name}: {}", self.describe()))
    }
}

/// What the path of a part says. It is empty for a table in one file.
#[derive(Clone, Debug, Default)]
pub(super) struct PartLabel {
    /// The path within the folder.
    pub name: String,
    /// Names and values of the columns in folders such as `month=2026-06`.
    pub partition: Vec<(String, String)>,
}

/// What a program says that was built without what reads a file.
#[cfg(not(all(feature = "parquet", feature = "workbooks")))]
pub(super) fn without(what: &str, feature: &str) -> FileFault {
    let why = "this program was built without the feature";
    FileFault::new(format!("{why} `{feature}`, which reads {what}; save the table as CSV"))
}

impl From<io::Error> for FileFault {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            // What unpacks a file says so in words of its own.
            io::ErrorKind::InvalidData
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::UnexpectedEof => {
                Self::new("it is cut off or damaged; copy or export it again")
            }
            _ => Self::new(error.to_string()),
        }
    }
}
