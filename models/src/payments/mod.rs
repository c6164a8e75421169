//! Payments whose evidence is split between a payment network and its banks.
//!
//! The network sees every payment and knows which ones were anomalous; each bank sees the names and
//! flags of its own accounts, and nobody else's. This module holds what both sides do outside the
//! cryptography: the columns of the two kinds of table, what a bank finds out about one side of a payment,
//! and what the network makes of its payments. Synthetic payments, and the same in the clear, are for
//! demonstrations and tests.

mod account_lifts;
pub(crate) mod account_rows;
pub mod bank;
mod binned;
pub mod civil;
mod exchange;
pub mod features;
pub(crate) mod file;
pub(crate) mod kept_model;
mod mapping;
pub(crate) mod matches;
pub mod model;
pub mod money;
pub mod random_forest;
pub(crate) mod reader;
pub mod record;
pub mod reference;
pub(crate) mod rules;
pub mod synthetic;
#[cfg(test)]
mod tests;
pub(crate) mod training;
#[cfg(test)]
mod training_tests;

pub use random_forest as grove;
pub use reference::{boosted, plaintext as twin, replay};
pub use synthetic::generate;

use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;

/// The party behind a bank's name in payments: the same in small letters.
///
/// # Errors
/// [`Code::Malformed`](quorate_protocols::rejection::Code::Malformed) when that is no party's name.
pub fn bank_name(text: &str) -> Result<Name, Rejection> {
    Name::new(&text.to_lowercase())
}

/// Why payments could not be made or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PaymentsError {
    /// A generator setting outside its domain.
    #[error("{0}")]
    Setting(String),
    /// A file or folder could not be used.
    #[error("cannot use {path}: {source}")]
    Io {
        /// The file or folder.
        path: String,
        /// What the system said.
        source: std::io::Error,
    },
    /// The folder to write to has files already.
    #[error("{0} is not empty; choose another folder")]
    NotEmpty(String),
    /// The file is not a table.
    #[error("{path} is not a readable CSV table: {source}")]
    Csv {
        /// The file.
        path: String,
        /// What is wrong, with the line.
        source: csv::Error,
    },
    /// The file can't be read, or a cell of it is not one of its column.
    #[error(transparent)]
    Table(#[from] crate::learn::LearnError),
    /// A table does not have the columns of its kind.
    #[error(
        "{path} lacks {expected}, and has the columns {found}; map other names in a schema file, as in \
         rename.iban = \"account\""
    )]
    Columns {
        /// The file.
        path: String,
        /// The columns it has.
        found: String,
        /// The columns that it lacks.
        expected: String,
    },
    /// A value is not one of its column.
    #[error("{path}, line {line}: {value:?} is not a {what}")]
    Value {
        /// The file.
        path: String,
        /// Its line, the header being line 1.
        line: u64,
        /// What stands there.
        value: String,
        /// What should stand there.
        what: &'static str,
    },
}
