//! Defines what the verification of exported logs found.

use core::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::json::Hex32;
use crate::tlog::checks::LogCheck;
use crate::wire::Name;

/// The outcome of a verification. A later variant outweighs an earlier one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogVerdict {
    #[default]
    Proved,
    /// The evidence is missing or damaged.
    Incomplete,
    /// Signed statements contradict each other or the policy.
    Contradiction,
}

/// A check that did not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogFinding {
    pub check: LogCheck,
    pub verdict: LogVerdict,
    pub detail: String,
}

/// One service's log.
#[derive(Clone, Debug, Serialize)]
pub struct LogSummary {
    pub service: Name,
    pub origin: String,
    pub entries: u64,
    /// The time of the last entry, by the service's clock. The export shows nothing that happened later.
    pub last_at_ms: u64,
    /// The number of entries, from the start, that a quorum cosigned. Only the service signed the later ones.
    pub cosigned: u64,
    /// The number of entries that each cosigner cosigned.
    pub cosigners: BTreeMap<String, u64>,
    /// The first and the last number of each run of events that were stored without a log.
    pub stated: Vec<[u64; 2]>,
    /// The number of entries whose audit event is not in the export.
    pub unopened: u64,
}

/// A set of parties for which an authority released a key.
#[derive(Clone, Debug, Serialize)]
pub struct ReleasedSetSummary {
    pub round: u32,
    pub attempt: u16,
    /// The hash of the signed set.
    pub set: Hex32,
    /// The members, if the export contains the signed set.
    pub members: Option<Vec<Name>>,
    /// The members that signed with a key that no policy lists. Only the services state whose key it is.
    pub unlisted: Vec<Name>,
    /// Whether the aggregator logged a result for this set.
    pub has_result: bool,
    /// The number of the audit event that proves the release or the result, for each service.
    pub events: BTreeMap<Name, u64>,
}

/// The privacy budget that a job spent.
#[derive(Clone, Debug, Serialize)]
pub struct SpentNoise {
    pub data_set: Name,
    /// The number of rounds that were charged and not refunded.
    pub rounds: u32,
    pub epsilon: f64,
    pub delta: f64,
}

/// One job.
#[derive(Clone, Debug, Serialize)]
pub struct JobSummary {
    pub job: Hex32,
    /// The title, if the export contains the manifest.
    pub title: Option<String>,
    /// Whether the job is a vertical or a payments job. The entries of such a job name no sets and no charges.
    pub is_unchecked: bool,
    /// Whether the job continues an earlier model, whose contributors are listed under the earlier job.
    pub is_continued: bool,
    /// The number of results for which each party signed a submission in this job.
    pub parties: BTreeMap<Name, u32>,
    /// The parties whose policies confirm all logged results.
    pub confirmed_by: BTreeSet<Name>,
    /// Whether the model file holds the job's last model, if there is a file.
    pub has_model: Option<bool>,
    pub sets: Vec<ReleasedSetSummary>,
    /// The number of released sets that have no result.
    pub other_sets: usize,
    /// The rounds whose result repeats the sum of an earlier job, without a new key.
    pub reused_rounds: Vec<u32>,
    /// The members of those earlier sums. Only the aggregator states that they agreed to the reuse.
    pub reused_parties: BTreeSet<Name>,
    /// The rounds and attempts that an authority aborted.
    pub aborted: Vec<(u32, u16)>,
    /// Whether the manifest asks for noise.
    pub has_noise: Option<bool>,
    pub noise: Option<SpentNoise>,
    /// The rounds and attempts in which the bank submitted a ciphertext that entered no released set.
    pub unused_submissions: Vec<(u32, u16)>,
}

/// An audit event that belongs to no job, or that a person caused. The service states its content.
#[derive(Clone, Debug, Serialize)]
pub struct LoggedAct {
    pub service: Name,
    /// The number of the audit event.
    pub event: u64,
    pub at_ms: u64,
    pub action: String,
    /// The token or login that caused the event, or else the service.
    pub by: String,
    pub details: serde_json::Value,
    /// Whether a quorum cosigned the entry, and the entry is as old as the event.
    pub is_cosigned: bool,
}

/// All that a verification found.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LogReport {
    pub verdict: LogVerdict,
    pub findings: Vec<LogFinding>,
    pub logs: Vec<LogSummary>,
    pub jobs: Vec<JobSummary>,
    pub acts: Vec<LoggedAct>,
}

/// A report, and which of its findings are about damaged files. Programs match on [`LogVerdict`], so it gains no variant.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct LogAudit {
    pub report: LogReport,
    /// The details of those findings.
    damaged: BTreeSet<String>,
    /// The confirming parties that verified all totals that they used, by job. [`JobSummary`] can gain no field.
    pub verified_by: BTreeMap<Hex32, BTreeSet<Name>>,
}

impl From<LogReport> for LogAudit {
    fn from(report: LogReport) -> Self {
        Self { report, ..Self::default() }
    }
}

impl LogAudit {
    /// Returns whether a file is damaged, and nothing proves a contradiction.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        self.report.verdict == LogVerdict::Incomplete && !self.damaged.is_empty()
    }

    /// Returns the word for the verdict of a finding, or else of the whole report.
    #[must_use]
    pub fn name_verdict(&self, finding: Option<&LogFinding>) -> &'static str {
        let is_damaged =
            finding.map_or(self.is_damaged(), |own| self.damaged.contains(&own.detail));
        match finding.map_or(self.report.verdict, |own| own.verdict) {
            LogVerdict::Proved => "proved",
            LogVerdict::Incomplete if is_damaged => "damaged",
            LogVerdict::Incomplete => "incomplete",
            LogVerdict::Contradiction => "contradiction",
        }
    }

    /// Drops repeated findings, and puts the gravest first.
    pub(super) fn order_findings(&mut self) {
        let mut seen = BTreeSet::new();
        let (findings, damaged) = (&mut self.report.findings, &self.damaged);
        findings.retain(|own| seen.insert((own.check, own.verdict, own.detail.clone())));
        findings
            .sort_by_key(|own| (Reverse((own.verdict, damaged.contains(&own.detail))), own.check));
    }

    /// Records a finding unless `condition` holds. Returns whether the check passed.
    pub(super) fn expect(
        &mut self,
        (check, verdict): (LogCheck, LogVerdict),
        condition: bool,
        describe: impl FnOnce() -> String,
    ) -> bool {
        let has_passed = check.holds(condition);
        if !has_passed {
            self.report.verdict = self.report.verdict.max(verdict);
            self.report.findings.push(LogFinding { check, verdict, detail: describe() });
        }
        has_passed
    }

    /// Records a damaged file unless `condition` holds. Anybody could have changed the file, so it proves no contradiction.
    pub(super) fn inspect(
        &mut self,
        check: LogCheck,
        condition: bool,
        describe: impl FnOnce() -> String,
    ) -> bool {
        let is_intact = self.want(check, condition, describe);
        let finding = self.report.findings.last().filter(|_| !is_intact);
        self.damaged.extend(finding.map(|own| own.detail.clone()));
        is_intact
    }

    /// Records a contradiction unless `condition` holds. Only signed statements and the policy may decide `condition`.
    pub(super) fn require(
        &mut self,
        check: LogCheck,
        condition: bool,
        describe: impl FnOnce() -> String,
    ) -> bool {
        self.expect((check, LogVerdict::Contradiction), condition, describe)
    }

    /// Records missing evidence unless `condition` holds.
    pub(super) fn want(
        &mut self,
        check: LogCheck,
        condition: bool,
        describe: impl FnOnce() -> String,
    ) -> bool {
        self.expect((check, LogVerdict::Incomplete), condition, describe)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_finding_is_reported_once() {
        let mut report = LogAudit::default();
        for detail in ["a", "b", "a"] {
            report.want(LogCheck::E3, false, || detail.to_owned());
        }
        report.require(LogCheck::E14, false, || "c".to_owned());
        report.inspect(LogCheck::E11, false, || "d".to_owned());
        report.order_findings();
        let details: Vec<&str> =
            report.report.findings.iter().map(|own| own.detail.as_str()).collect();
        assert_eq!(details, ["c", "d", "a", "b"]);
    }
}
