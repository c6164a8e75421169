//! Jobs as people write them and read about them: job files, and the status of a job.
//!
//! Inside Quorate, every entrance reads a `JobDraft` and resolves it once to a `Job`, which becomes
//! a request or a manifest. [`JobFile`] and [`JobSpec`] are the types for programs.

mod bound;
mod current_format;
mod defaults;
pub(crate) mod draft;
mod file;
pub(crate) mod general_keys;
mod keys;
pub(crate) mod payments;
#[cfg(test)]
mod reference_tests;
mod renamed_keys;
pub(crate) mod resolve;
pub(crate) mod resolved;
mod scaling;
mod sealing;
mod skew;
pub(crate) mod spec;
mod status;
mod tables;
#[cfg(test)]
mod tests;
pub(crate) mod trees_draft;
mod vertical;
mod waits;

pub use file::{JobFile, NewerKeys};
pub use keys::{JobFileKey, KeyCatalog, job_examples};
pub use quorate_protocols::internal::{BudgetQuery, GivenDataSet};
use quorate_protocols::json::Hex32;
pub use renamed_keys::RENAMED_KEYS;
pub use spec::JobSpec;
pub use status::{EarlierModel, JobCompanions, JobOutcome, JobStatus, LeftParty, ThresholdStatus};
pub use tables::{CreateQuery, JobsQuery, PrivacyTable, ThresholdTable};
