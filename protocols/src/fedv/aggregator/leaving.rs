//! Parties that take no part, waits that are over, and jobs that cannot go on for want of parties.

use std::collections::BTreeSet;

use super::{
    Aligning, Epoch, FrozenBatch, VerticalAggregatorJob, VerticalAggregatorOutput, VerticalPhase,
};
use crate::fedv::{passive_floor, spec};
use crate::job::Outcome;
use crate::machine::{AuditEvent, Context, Output};
use crate::rejection::{Code, Rejection};
use crate::round::messages::Leave;
use crate::wire::{Name, Signed};
use crate::workload::VerticalSpec;

impl VerticalAggregatorJob {
    /// A party takes no part, or no longer.
    pub(super) fn leave(
        &mut self,
        cx: &Context<'_>,
        leave: &Signed<Leave>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        if self.outcome().is_some() {
            return Err(Rejection::new(Code::WrongState, "the job is over"));
        }
        let Leave { entry, code, at_ms, .. } = Leave::check(leave, &self.charter.manifest)?;
        let name = entry.party;
        if spec(&self.charter.manifest)?.block(&name).is_none() {
            return Err(Rejection::new(
                Code::UnknownParty,
                "the job names no columns of this party",
            ));
        }
        if self.parties.get(&name).is_some_and(|known| known.entry.epoch > entry.epoch) {
            return Err(Rejection::new(Code::LabelReuse, "these keys were rotated away"));
        }
        if self.departures.last_ms(&name).is_some_and(|last_ms| last_ms >= at_ms) {
            return Ok(Vec::new());
        }
        self.departures.leave(&name, code, at_ms);
        if let Some(joined) = self.parties.get_mut(&name) {
            joined.active = false;
        }
        let mut outputs = vec![Output::Log(AuditEvent::left(&name, code))];
        if let Some(rejection) = self.out_of_reach() {
            outputs.extend(self.finish(Outcome::Failed(rejection)));
            return Ok(outputs);
        }
        outputs.extend(match &self.phase {
            VerticalPhase::Gathering(_) => self.try_epoch(cx),
            VerticalPhase::Mixing(epoch) if self.lacks(epoch) => self.mix_again(cx, &[]),
            VerticalPhase::Aligning(aligning) if self.lacks(&aligning.epoch) => {
                self.mix_again(cx, &[])
            }
            VerticalPhase::Collecting(batch) if self.lacks(&batch.epoch) => {
                let fields = batch.open.fields;
                // Nothing of the epoch is open yet: it begins again.
                match fields.counter {
                    0 => self.mix_again(cx, &[]),
                    _ => self.cut_short(cx, &fields, &[]),
                }
            }
            // What is frozen is opened without asking a passive party again.
            _ => Vec::new(),
        });
        Ok(outputs)
    }

    /// Whether a party of this epoch left.
    pub(super) fn lacks(&self, epoch: &Epoch) -> bool {
        epoch.open.roster.iter().any(|entry| self.departures.is_gone(&entry.party))
    }

    /// Why the job ends for want of parties, if it does: the leavers' own reason, if they have one in
    /// common.
    fn out_of_reach(&self) -> Option<Rejection> {
        let spec = spec(&self.charter.manifest).ok()?;
        // Only who aligned its rows can take part afterwards.
        let counts = |party: &Name| {
            self.aligned.as_ref().is_none_or(|aligned| {
                aligned.epoch.open.roster.iter().any(|entry| entry.party == *party)
            })
        };
        let able = |party: &&Name| counts(party) && !self.departures.is_gone(party);
        let able: BTreeSet<Name> =
            spec.passive().map(|block| &block.party).filter(able).cloned().collect();
        let number = able.len();
        if !self.departures.is_gone(&spec.holder) && self.can_open_over(able) {
            return None;
        }
        Some(self.departures.end(|left| {
            format!("{left}; {}, and {number} others can still take part", self.needs(spec))
        }))
    }

    /// Whether an epoch may be opened over these passive parties, or over those of them that were in one.
    fn can_open_over(&self, parties: BTreeSet<Name>) -> bool {
        let known = parties.iter().filter(|party| self.shown.has(party)).cloned().collect();
        [parties, known].into_iter().any(|parties: BTreeSet<Name>| {
            u32::try_from(parties.len()).unwrap_or(u32::MAX)
                >= passive_floor(&self.charter.manifest)
                && self.shown.over(&self.charter.manifest, parties).is_ok()
        })
    }

    fn needs(&self, spec: &VerticalSpec) -> String {
        format!(
            "the job needs its label holder {} and {} others",
            spec.holder,
            passive_floor(&self.charter.manifest)
        )
    }

    /// Waits for parties from now on.
    pub(super) fn gather(&mut self, cx: &Context<'_>) -> Vec<VerticalAggregatorOutput> {
        self.phase = VerticalPhase::Gathering(None);
        self.waiting_since_ms = cx.now_ms;
        self.try_epoch(cx)
    }

    /// When a wait for parties is given up: as many times as an epoch may still be mixed, the time for a
    /// batch.
    pub(super) fn patience_ends_ms(&self) -> u64 {
        let limits = &self.charter.manifest.deadlines;
        let times = u64::from(limits.max_attempts.saturating_sub(self.mix).max(1));
        self.waiting_since_ms.saturating_add(limits.collect_ms.saturating_mul(times))
    }

    /// Whether a frozen batch waits for its receiver, not for an authority.
    pub(super) fn waits_for_holder(&self, bound: &FrozenBatch) -> bool {
        let authorities = self.charter.manifest.authorities.len();
        if self.is_tree(&bound.batch) {
            return bound.asks.len() < authorities || self.receiver_keys(bound).is_some();
        }
        bound.score_keys.len() == authorities && bound.product_keys.len() == bound.asks.len()
    }

    /// Gives parties their time anew after this service was stopped past its end. A state of the first
    /// format does not say since when it waits, and looks the same.
    pub(super) fn renew_waits(&mut self, cx: &Context<'_>) {
        if cx.slept_past(self.patience_ends_ms()) {
            self.waiting_since_ms = cx.now_ms;
        }
        if let VerticalPhase::Mixing(epoch) | VerticalPhase::Aligning(Aligning { epoch, .. }) =
            &mut self.phase
            && cx.slept_past(epoch.until_ms)
        {
            epoch.until_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
        }
    }

    /// Ends a job that has waited long enough: parties do not come, or the label holder does not answer.
    pub(super) fn lose_patience(&mut self, cx: &Context<'_>) -> Vec<VerticalAggregatorOutput> {
        let Ok(spec) = spec(&self.charter.manifest) else { return Vec::new() };
        if cx.now_ms < self.patience_ends_ms() {
            return Vec::new();
        }
        let list = |names: Vec<Name>| -> String {
            let names: Vec<&str> = names.iter().map(Name::as_str).collect();
            if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
        };
        let mut status = self.status();
        status.parties.retain(|party| !status.missing.contains(party));
        let seconds = cx.now_ms.saturating_sub(self.waiting_since_ms) / 1000;
        let why = format!(
            "waited {seconds} s for {}; here: {}; {}",
            list(status.missing),
            list(status.parties),
            self.needs(spec)
        );
        self.finish(Outcome::Failed(Rejection::new(self.charter.manifest.floor_code(), why)))
    }
}
