//! Verifies exported logs without a network: the checks E1 to E11 and E14 of `docs/verify.md`.
//!
//! The export of one service has these files. Aggregators that share a store export no log and no events.
//!
//! | path | content |
//! |---|---|
//! | `checkpoint`, `tile/…` | the log |
//! | `events` | one [`SaltedEvent`](super::entry::SaltedEvent) on each line, as JSON |
//! | `cosigned/…` | cosigned checkpoints of any service's log |
//! | `jobs/ID` | a job's manifest with approvals |
//! | `sets/HASH` | a signed frozen set |
//! | `accounts` | an authority's privacy accounts |

mod bank;
mod confirmations;
pub(super) mod evidence;
mod history;
mod jobs;
pub(super) mod report;

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;

pub use bank::BankRecords;
pub use confirmations::ClaimedModel;
pub use report::{
    JobSummary, LogFinding, LogReport, LogSummary, LogVerdict, LoggedAct, ReleasedSetSummary,
    SpentNoise,
};

use super::note::CheckpointNote;
use super::policy::LogPolicy;
use crate::job::Manifest;
use evidence::{LogEvidence, PlacedExport};

/// The files of one service's export, by their relative paths.
pub type ExportedFiles = BTreeMap<String, Vec<u8>>;

/// Names exports that come without a place.
fn place(exports: &[ExportedFiles]) -> Vec<PlacedExport<'_>> {
    exports.iter().map(|files| (name_service(files).unwrap_or("export"), files)).collect()
}

fn name_service(files: &ExportedFiles) -> Option<&str> {
    core::str::from_utf8(files.get("checkpoint")?).ok()?.lines().next()?.split('/').nth(2)
}

fn parse_note(bytes: &[u8]) -> Option<CheckpointNote> {
    core::str::from_utf8(bytes).ok()?.parse().ok()
}

/// Verifies the exports of a deployment's services. `job` selects the jobs whose id begins with it, and may be empty.
///
/// # Security
/// The policy and the bank's records must not come from the exports. Nothing in the exports is trusted.
#[must_use]
pub fn verify_logs(
    exports: &[ExportedFiles],
    policy: &LogPolicy,
    job: &str,
    bank: Option<&BankRecords>,
) -> LogReport {
    LogEvidence { bank, ..LogEvidence::new(&place(exports), policy, job) }.verify().report
}

/// Verifies the job of a model file as [`verify_logs`] does, and checks that the file holds the job's last model.
///
/// `read_claims` receives the job's manifest, or `None` if the exports contain no valid one.
#[must_use]
pub fn verify_model(
    exports: &[ExportedFiles],
    policy: &LogPolicy,
    job: Hash,
    read_claims: impl Fn(Option<&Manifest>) -> ClaimedModel,
    bank: Option<&BankRecords>,
) -> LogReport {
    let (exports, job) = (place(exports), job.to_string());
    let evidence = LogEvidence::new(&exports, policy, &job);
    LogEvidence { bank, model: Some(("the model file", &read_claims)), ..evidence }.verify().report
}
