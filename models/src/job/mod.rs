//! Jobs as people write them and read about them: job files, and the status of a job.
//!
//! Every entrance writes a [`JobSpec`]. The aggregator resolves it once to a `Job`, which becomes a manifest.

mod bound;
mod conventions;
mod defaults;
mod draft;
mod keys;
mod packed;
pub(crate) mod payments;
mod protecting;
#[cfg(test)]
mod reference_tests;
pub(crate) mod resolve;
pub(crate) mod resolved;
mod scaling;
mod skew;
pub(crate) mod spec;
mod status;
mod stored_keys;
mod tables;
#[cfg(test)]
mod tests;
pub(crate) mod trees_draft;
mod vertical;
mod waits;

pub use keys::{JobFileKey, JobSchema, KeyCatalog, job_examples};
pub use quorate_protocols::internal::{BudgetQuery, GivenDataSet};
use quorate_protocols::json::Hex32;
pub use spec::JobSpec;
pub use status::{EarlierModel, JobCompanions, JobOutcome, JobStatus, LeftParty, ThresholdStatus};
pub use stored_keys::name_job_key;
pub use tables::{CreateQuery, JobsQuery, PrivacyTable, ThresholdTable};
