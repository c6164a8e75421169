//! Runs all checks on the evidence of a deployment, or of some of its jobs.

use std::collections::BTreeSet;

use quorate_crypto::merkle::Hash;

use super::history::CheckedLog;
use super::jobs::JobAudit;
use super::report::LogAudit;
use super::{BankRecords, ClaimedModel, ExportedFiles, parse_note};
use crate::job::Manifest;
use crate::json::Hex32;
use crate::tlog::checks::LogCheck::{E1, E14};
use crate::tlog::note::CheckpointNote;
use crate::tlog::policy::LogPolicy;

/// Returns the claims of a model file, given the manifest of its job.
type ClaimReader<'a> = &'a dyn Fn(Option<&Manifest>) -> ClaimedModel;

/// An export, after the folder, file or address by which findings name it.
pub type PlacedExport<'a> = (&'a str, &'a ExportedFiles);

/// All that an auditor has.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct LogEvidence<'a> {
    pub exports: &'a [PlacedExport<'a>],
    pub policy: &'a LogPolicy,
    /// The beginning of the selected jobs' ids. If it is empty, the logs must be complete as a whole.
    pub job: &'a str,
    /// The name of a model file, and its claims.
    pub model: Option<(&'a str, ClaimReader<'a>)>,
    pub bank: Option<&'a BankRecords>,
}

impl<'a> LogEvidence<'a> {
    #[must_use]
    pub const fn new(exports: &'a [PlacedExport<'a>], policy: &'a LogPolicy, job: &'a str) -> Self {
        Self { exports, policy, job, model: None, bank: None }
    }

    /// Returns the files in a folder of all exports, each with its export's place and its path.
    fn list_folder(&self, folder: &'a str) -> impl Iterator<Item = (&'a str, &'a str, &'a [u8])> {
        self.exports.iter().flat_map(move |(place, files)| {
            let inside = files.iter().filter(move |(path, _)| path.starts_with(folder));
            inside.map(move |(path, bytes)| (*place, path.as_str(), bytes.as_slice()))
        })
    }

    /// Returns every copy of a file, each with its export's place.
    pub(super) fn list_copies(&self, path: &str) -> Vec<(&'a str, &'a [u8])> {
        let find = |(place, files): &PlacedExport<'a>| Some((*place, files.get(path)?.as_slice()));
        self.exports.iter().filter_map(find).collect()
    }

    fn read_logs(&self, report: &mut LogAudit) -> Vec<CheckedLog<'a>> {
        // Two exports of one log can prove a fork.
        let notes = self.list_folder("cosigned/").chain(self.list_folder("checkpoint"));
        let notes: Vec<CheckpointNote> =
            notes.filter_map(|(.., bytes)| parse_note(bytes)).collect();
        let mut logs: Vec<CheckedLog<'a>> = Vec::new();
        for export in self.exports {
            let Some(mut log) = CheckedLog::read(*export, self.policy, report) else { continue };
            log.compare(self.policy, &notes, report);
            // A second export of the same service must not hide the first one.
            let is_first = logs.iter().all(|other| other.service != log.service);
            report.want(E14, is_first, || {
                format!("there are several exports of {}; verify one at a time", log.service)
            });
            if is_first {
                log.summarise(self.job, report);
                logs.push(log);
            }
        }
        logs
    }

    /// Records every service in the policy whose log is not among `logs`.
    pub(super) fn want_all_exports(&self, logs: &[CheckedLog<'_>], report: &mut LogAudit) {
        for key in &self.policy.logs {
            want_export(key.name(), logs, report);
        }
    }

    /// Names the damaged cosignatures. Any party can upload one, so they matter only if a quorum is missing.
    fn inspect_cosignatures(&self, report: &mut LogAudit) {
        for (place, path, bytes) in self.list_folder("cosigned/") {
            let is_intact = parse_note(bytes).is_some_and(|note| {
                let mut keys = self.policy.cosigners.values().chain(&self.policy.logs);
                keys.all(|key| note.check(key) != Some(false))
            });
            report.inspect(E1, is_intact, || format!("{place}/{path} has no valid signatures"));
        }
    }

    /// Verifies the evidence.
    ///
    /// # Security
    /// The policy and the bank's records must not come from the exports. Nothing in the exports is trusted.
    #[must_use]
    pub fn verify(&self) -> LogAudit {
        let Self { policy, job, .. } = *self;
        let mut report = LogAudit::default();
        let logs = self.read_logs(&mut report);
        if job.is_empty() {
            self.want_all_exports(&logs, &mut report);
            logs.iter().for_each(|log| log.want_whole(&mut report));
        }
        let mut ids: BTreeSet<Hash> = logs.iter().flat_map(CheckedLog::list_jobs).collect();
        let packages =
            self.list_folder("jobs/").filter_map(|(_, path, _)| path.strip_prefix("jobs/"));
        ids.extend(packages.filter_map(|id| id.parse::<Hex32>().ok().map(Hash::from)));
        ids.extend(policy.jobs.iter().chain(&policy.sets).map(|confirmed| confirmed.job));
        ids.retain(|id| id.to_string().starts_with(job));
        report.want(E14, job.is_empty() || !ids.is_empty(), || {
            format!("the exports contain no job whose id begins with {job:?}")
        });
        for id in ids {
            let audit = JobAudit::new(id, (*self, &logs), &mut report);
            let model = self.model.map(|(file, read)| (file, read(audit.manifest.as_ref())));
            let mut summary = audit.check(model.as_ref(), &mut report);
            if let Some(bank) = self.bank {
                bank.check(&audit, &mut summary, &mut report);
            }
            report.report.jobs.push(summary);
        }
        if report.report.findings.iter().any(|finding| finding.check == E1) {
            self.inspect_cosignatures(&mut report);
        }
        // The aggregator can keep a bank from learning the roster, so that the bank's policy names only the bank itself.
        let has_sets = report.report.jobs.iter().any(|job| !job.sets.is_empty());
        report.want(E1, !has_sets || policy.cosigners.len() > 1, || {
            "the policy names fewer than two cosigners; take it from a bank that contributed to the job's last round".to_owned()
        });
        report.report.acts.sort_by_key(|act| act.at_ms);
        report.order_findings();
        report
    }
}

/// Returns the log of the service that has or had this origin, and records a finding if there is none.
pub(super) fn want_export<'a, 'b>(
    origin: &str,
    logs: &'a [CheckedLog<'b>],
    report: &mut LogAudit,
) -> Option<&'a CheckedLog<'b>> {
    let log = logs.iter().find(|log| log.is_own(origin));
    report.want(E14, log.is_some(), || {
        format!("the policy names the log {origin}, but there is no valid export of its service")
    });
    log
}
