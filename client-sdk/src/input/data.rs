//! Defines what a party brings to a job of each kind.

use quorate_models::internal::{PaymentFile, Remark};
use quorate_protocols::job::Manifest;
use quorate_protocols::workload::VerticalSpec;

use super::job_table::JobTable;
use super::payments::{NetworkTask, PaymentsPart};
use super::trainer::{TableTrainer, VectorFileTrainer};
use crate::table::Table;

/// What a party brings to a job.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
#[expect(clippy::large_enum_variant, reason = "there is one for each job")]
pub enum PartyData {
    /// Rows to train on.
    Rounds(Box<TableTrainer>),
    /// The vectors of a sum or a mean.
    Vectors(Box<VectorFileTrainer>),
    /// Its columns of a vertical job.
    Columns(Box<VerticalSpec>, Table),
    /// Its part of a payments job.
    Payments(PaymentsPart),
}

/// What a party brings to a job, with what [`PartyData`] has no place for.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
#[allow(clippy::large_enum_variant, reason = "a job has one")]
pub enum JobInput {
    /// Anything else.
    Data(PartyData),
    /// The network's rows in a job of a kept forest.
    Payments(PaymentFile),
}

/// What a party brings to a job, and what its owner should know of it.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
pub struct CheckedInput {
    /// The rows or vectors.
    pub input: JobInput,
    /// What was left out or assumed.
    pub remarks: Vec<Remark>,
}

impl JobInput {
    /// Returns the table of a job over rows.
    pub fn table(&mut self) -> Option<&mut JobTable> {
        match self {
            Self::Data(PartyData::Rounds(trainer)) => trainer.table(),
            _ => None,
        }
    }
}

impl From<JobInput> for PartyData {
    fn from(input: JobInput) -> Self {
        match input {
            JobInput::Data(data) => data,
            JobInput::Payments(file) => {
                let new = Vec::from_iter(file.list_asked().map(|(_, payment)| payment.clone()));
                let (score, mut payments) = (new.len(), file.training);
                payments.extend(new);
                Self::Payments(PaymentsPart::Network(NetworkTask { payments, score }))
            }
        }
    }
}

/// Whether a party reads its data before it joins, and so shows by joining that they fit. A
/// payments job asks the same of every bank, and begins with a key for which the others would wait.
#[must_use]
pub const fn reads_first(manifest: &Manifest) -> bool {
    manifest.is_payments()
}
