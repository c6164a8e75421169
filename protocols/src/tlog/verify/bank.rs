//! Compares the logs with the records in a bank's own store (E9, E10).

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;

use super::LogVerdict;
use super::jobs::{JobAudit, list_charged};
use super::report::{JobSummary, LogAudit};
use crate::policy::JobCharges;
use crate::tlog::checks::LogCheck::{E9, E10};
use crate::tlog::entry::StepKind;
use crate::wire::Name;

/// What a bank stored about its jobs, besides the results that its policy confirms.
#[derive(Clone, Debug)]
pub struct BankRecords {
    pub party: Name,
    /// The rounds and attempts in which the aggregator confirmed the bank's submission, by job.
    pub receipts: BTreeMap<Hash, BTreeSet<(u32, u16)>>,
    /// The bank's own privacy accounts, by job.
    pub charges: BTreeMap<Hash, JobCharges>,
}

impl BankRecords {
    pub(super) fn check(&self, audit: &JobAudit<'_>, job: &mut JobSummary, report: &mut LogAudit) {
        let (name, party) = (&audit.name, &self.party);
        let receipts = self.receipts.get(&audit.job).cloned().unwrap_or_default();
        let (mut unused, mut rounds) = (receipts.clone(), BTreeSet::new());
        let informed = audit.list_informed_freezes();
        for set in &job.sets {
            let (round, has_receipt) = (set.round, receipts.contains(&(set.round, set.attempt)));
            unused.remove(&(round, set.attempt));
            let Some(members) = &set.members else { continue };
            let is_member = members.contains(party);
            // A restored aggregator has forgotten the uploads for which it gave receipts.
            let omission = match informed.contains(&(round, set.attempt)) {
                true => LogVerdict::Contradiction,
                false => LogVerdict::Incomplete,
            };
            report.expect((E9, omission), is_member || !has_receipt, || {
                format!(
                    "{name}, round {round}: {party} holds a receipt, but the released set omits it"
                )
            });
            report.require(E9, !is_member || rounds.insert(round), || {
                format!("{name}, round {round}: {party} is in two released sets")
            });
        }
        // A release can be older than the log or newer than the export. Only an abort shows that a submission entered no sum.
        let aborted: BTreeSet<_> = audit
            .list_steps(StepKind::Tombstone)
            .map(|(.., step)| (step.round, step.attempt))
            .collect();
        job.unused_submissions = unused.intersection(&aborted).copied().collect();
        rounds.retain(|round| audit.is_charged(*round));
        if let Some(noise) = &audit.manifest.as_ref().and_then(|manifest| manifest.charged_noise())
            && !rounds.is_empty()
        {
            let booked = list_charged(self.charges.get(&audit.job), noise);
            // Nobody has signed the accounts, and a restored store lacks later charges.
            report.want(E10, booked.is_some_and(|booked| rounds.is_subset(&booked)), || {
                format!("{name}: the accounts of {party} do not charge its released rounds as the manifest specifies")
            });
        }
    }
}
