//! Passes on the uploads of the alignment by oblivious transfer.

use std::collections::BTreeSet;

use quorate_crypto::sum::Label;

use super::{Aligning, Epoch, VerticalAggregatorJob, VerticalPhase};
use crate::fedv::transfer::{TransferPlan, TransferStep};
use crate::rejection::{Code, Rejection};
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};

impl VerticalAggregatorJob {
    /// Returns the headers of the uploads of an alignment by oblivious transfer, until the label holder has its rows.
    #[doc(hidden)]
    #[must_use]
    pub fn list_transfer(&self) -> Vec<Signed<SubmitHeader>> {
        self.transfer.iter().map(|header| header.signed().clone()).collect()
    }

    /// Returns whether an earlier release has left the job in the middle of its alignment through the authorities.
    #[must_use]
    pub fn aligns_through_authorities(&self) -> bool {
        matches!(self.phase, VerticalPhase::Aligning(_)) && self.transfer.is_empty()
    }

    /// Returns the plan of the attempt that takes offers, or that runs.
    fn plan_transfer(&self) -> Option<TransferPlan> {
        let Epoch { open, commits, .. } = match (&self.phase, &self.aligned) {
            (VerticalPhase::Mixing(epoch), None) => epoch,
            _ if self.transfer.is_empty() => return None,
            (VerticalPhase::Aligning(aligning), _) => &aligning.epoch,
            (_, aligned) => &aligned.as_ref()?.epoch,
        };
        TransferPlan::new(&self.charter.manifest, open, commits.values().map(|commit| &**commit))
            .ok()
    }

    pub(super) fn find_transfer(
        &self,
        (label, party): (Label, &Name),
    ) -> Option<&Verified<SubmitHeader>> {
        self.transfer.iter().find(|header| header.label == label && header.party == *party)
    }

    pub(super) fn list_transfer_labels(&self) -> Vec<Label> {
        let Some(plan) = self.plan_transfer() else { return Vec::new() };
        let mut labels = Vec::from_iter(
            plan.list_stages().into_iter().flatten().map(|step| plan.locate(step).0),
        );
        labels.dedup();
        labels
    }

    /// Returns the verdict on a header that claims to be a step of the alignment, and `None` for any other.
    pub(super) fn admit_transfer(
        &self,
        header: &Signed<SubmitHeader>,
    ) -> Option<Result<Verified<SubmitHeader>, Rejection>> {
        let plan = self.plan_transfer()?;
        let step = plan.find_step(&header.peek().ok()?)?;
        let is_open = match step {
            TransferStep::Offer(_) => {
                matches!(self.phase, VerticalPhase::Mixing(_)) && self.aligned.is_none()
            }
            _ => matches!(self.phase, VerticalPhase::Aligning(_)),
        };
        Some(plan.check(step, header).and_then(
            |header| match self.find_transfer(plan.locate(step)) {
                Some(known) if known.signed() == header.signed() => Ok(header),
                Some(_) => Err(Rejection::new(
                    Code::Duplicate,
                    "this party has sent other bytes in this step of the alignment",
                )),
                None if is_open => Ok(header),
                None => Err(Rejection::new(Code::Late, "this step of the alignment is not open")),
            },
        ))
    }

    /// Keeps an admitted header. Each step gives the next one its time anew.
    pub(super) fn take_transfer(&mut self, now_ms: u64, header: Verified<SubmitHeader>) {
        if self.find_transfer((header.label, &header.party)).is_some() {
            return;
        }
        if let VerticalPhase::Aligning(aligning) = &mut self.phase {
            aligning.epoch.until_ms =
                now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
            if header.label == aligning.label {
                aligning.headers.insert(header.party.clone(), header.clone());
            }
        }
        self.transfer.push(header);
    }

    /// Returns the parties that an alignment waits for.
    pub(super) fn list_owing(&self, aligning: &Aligning) -> Vec<Name> {
        let Some(plan) = self.plan_transfer() else {
            return aligning.epoch.open.roster.iter().map(|entry| entry.party.clone()).collect();
        };
        let owing = plan.list_stages().map(|steps| {
            let places = steps.into_iter().map(|step| plan.locate(step));
            let missing = places.filter(|place| self.find_transfer(*place).is_none());
            BTreeSet::from_iter(missing.map(|(_, party)| party.clone()))
        });
        owing.into_iter().find(|parties| !parties.is_empty()).into_iter().flatten().collect()
    }
}
