//! The error of reading, training and scoring.

use quorate_crypto::fixed::CodecError;
use quorate_protocols::model::ModelError;
use quorate_protocols::payload::PayloadError;
use quorate_protocols::workload::WorkloadError;

/// Why loading, training or scoring failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LearnError {
    /// A file could not be read.
    #[error("cannot read {path}: {source}")]
    Io {
        /// The file.
        path: String,
        /// What the system said.
        source: std::io::Error,
    },
    /// The file is not a table.
    #[error("not a readable CSV table: {0}")]
    Csv(#[from] csv::Error),
    /// The table does not fit the schema, or no schema fits the table.
    #[error("{0}")]
    Data(String),
    /// The workload is not one of training, or has no such round.
    #[error("the workload has no round {0} of this kind")]
    Round(u32),
    /// The model state does not belong to the workload.
    #[error("the model state does not fit the workload")]
    State,
    /// Local training left the real numbers: the learning rate is too high for this data.
    #[error("training diverged: parameter {0} is not a finite number")]
    Diverged(usize),
    /// A party named in a frozen set has no data here.
    #[error("no data for party {0:?}")]
    UnknownParty(String),
    /// The workload is out of bounds.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// The sum does not fit.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// A contribution does not fit its payload.
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// An opened sum does not lead to a next state.
    #[error(transparent)]
    Model(#[from] ModelError),
}
