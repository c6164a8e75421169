//! Verifies exported logs without a network: the checks E1 to E11 and E14 of `docs/verify.md`.
//!
//! The export of one service has these files. Only the checkpoint and the tiles are required.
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
mod history;
mod jobs;
mod report;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;

pub use bank::BankRecords;
pub use confirmations::ClaimedModel;
pub use report::{
    JobSummary, LogFinding, LogReport, LogSummary, LogVerdict, LoggedAct, ReleasedSetSummary,
    SpentNoise,
};

use super::checks::LogCheck;
use super::note::{CheckpointNote, parse_origin};
use super::policy::LogPolicy;
use crate::job::Manifest;
use crate::json::Hex32;
use history::CheckedLog;

/// The files of one service's export, by their relative paths.
pub type ExportedFiles = BTreeMap<String, Vec<u8>>;

/// Returns the claims of a model file, given the manifest of its job.
type ClaimReader<'a> = &'a dyn Fn(Option<&Manifest>) -> ClaimedModel;

/// Returns the files in a folder of all exports, each with its name inside the folder.
fn list_folder<'a>(
    exports: &'a [ExportedFiles],
    folder: &'a str,
) -> impl Iterator<Item = (&'a str, &'a [u8])> {
    let files = exports.iter().flatten();
    files.filter_map(move |(path, bytes)| Some((path.strip_prefix(folder)?, bytes.as_slice())))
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
    verify_jobs(exports, policy, (job, None), bank)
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
    let read_claims: ClaimReader<'_> = &read_claims;
    verify_jobs(exports, policy, (&job.to_string(), Some(read_claims)), bank)
}

fn verify_jobs(
    exports: &[ExportedFiles],
    policy: &LogPolicy,
    (job, read_claims): (&str, Option<ClaimReader<'_>>),
    bank: Option<&BankRecords>,
) -> LogReport {
    let mut report = LogReport::default();
    let notes: Vec<CheckpointNote> =
        list_folder(exports, "cosigned/").filter_map(|(_, bytes)| parse_note(bytes)).collect();
    let mut logs: Vec<CheckedLog<'_>> = Vec::new();
    for files in exports {
        let Some(mut log) = CheckedLog::read(files, policy, &mut report) else { continue };
        log.compare(policy, &notes, &mut report);
        // A second export of the same service must not hide the first one.
        let is_first = logs.iter().all(|other| other.service != log.service);
        report.want(LogCheck::E14, is_first, || {
            format!("there are several exports of {}; verify one at a time", log.service)
        });
        if is_first {
            log.summarise(job, &mut report);
            logs.push(log);
        }
    }
    for origin in policy.logs.iter().map(|key| key.name()).collect::<BTreeSet<_>>() {
        let service = parse_origin(origin).map(|(_, service)| service);
        let is_exported = logs.iter().any(|log| Some(&log.service) == service.as_ref());
        report.want(LogCheck::E14, is_exported, || {
            format!(
                "the policy names the log {origin}, but there is no valid export of its service"
            )
        });
    }
    let mut ids: BTreeSet<Hash> = logs.iter().flat_map(CheckedLog::list_jobs).collect();
    let packages = list_folder(exports, "jobs/");
    ids.extend(packages.filter_map(|(id, _)| id.parse::<Hex32>().ok().map(Hash::from)));
    ids.extend(policy.jobs.iter().map(|confirmed| confirmed.job));
    ids.retain(|id| id.to_string().starts_with(job));
    report.want(LogCheck::E14, job.is_empty() || !ids.is_empty(), || {
        format!("the exports contain no job whose id begins with {job:?}")
    });
    for id in ids {
        let audit = jobs::JobAudit::new(id, (exports, &logs), policy, &mut report);
        let model = read_claims.map(|read| read(audit.manifest.as_ref()));
        let mut summary = audit.check(model.as_ref(), &mut report);
        if let Some(bank) = bank {
            bank.check(&audit, &mut summary, &mut report);
        }
        report.jobs.push(summary);
    }
    // The aggregator can keep a bank from learning the roster, so that the bank's policy names only the bank itself.
    let has_sets = report.jobs.iter().any(|job| !job.sets.is_empty());
    report.want(LogCheck::E1, !has_sets || policy.cosigners.len() > 1, || {
        "the policy names fewer than two cosigners; take it from a bank that contributed to the job's last round".to_owned()
    });
    report.acts.sort_by_key(|act| act.at_ms);
    report.order_findings();
    report
}
