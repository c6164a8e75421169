//! Parties that take no part, waits that are over, and jobs that cannot go on for want of parties.

use super::{AggregatorJob, AggregatorOutput, AggregatorPhase, Outcome};
use crate::machine::{AuditEvent, Context, Output};
use crate::rejection::{Code, Rejection};
use crate::round::messages::Leave;
use crate::wire::{Name, Signed};
use crate::workload::Workload;

impl AggregatorJob {
    /// A party takes no part, or no longer.
    pub(super) fn leave(
        &mut self,
        cx: &Context<'_>,
        leave: &Signed<Leave>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        if self.outcome().is_some() {
            return Err(Rejection::new(Code::WrongState, "the job is over"));
        }
        let leave = Leave::check(leave, &self.charter.manifest)?;
        let name = &leave.entry.party;
        self.check_named(name)?;
        if self.parties.get(name).is_some_and(|known| known.entry.epoch > leave.entry.epoch) {
            return Err(Rejection::new(Code::LabelReuse, "these keys were rotated away"));
        }
        let last_ms = self.departures.last_ms(name);
        if last_ms.is_some_and(|last_ms| last_ms >= leave.at_ms) {
            return Ok(Vec::new());
        }
        if last_ms.is_none() && self.departures.len() >= self.charter.manifest.max_parties as usize
        {
            return Err(Rejection::new(
                Code::BadRoster,
                "the number of parties that left the job has reached max_parties",
            ));
        }
        Ok(self.depart(cx, core::slice::from_ref(name), leave.code, leave.at_ms))
    }

    /// Notes that `names` left with `code`, and draws the consequences.
    pub(super) fn depart(
        &mut self,
        cx: &Context<'_>,
        names: &[Name],
        code: Code,
        at_ms: u64,
    ) -> Vec<AggregatorOutput> {
        let mut outputs = Vec::new();
        for name in names {
            self.companionship.forget_change(name);
            self.departures.leave(name, code, at_ms);
            if let Some(joined) = self.parties.get_mut(name) {
                joined.active = false;
            }
            outputs.push(Output::Log(AuditEvent::left(name, code)));
        }
        match &self.phase {
            AggregatorPhase::Registering | AggregatorPhase::Gathering(_) => {
                outputs.extend(self.try_open(cx))
            }
            AggregatorPhase::Keying(phase) => {
                let holders = phase.keying.holders();
                if holders.iter().any(|holder| names.contains(&holder.party)) {
                    self.failed_call(names);
                    outputs.extend(self.call_again(cx));
                }
            }
            AggregatorPhase::Collecting(_) => outputs.extend(self.settle(cx)),
            AggregatorPhase::Carrying(_) if self.reachable() < self.wanted() => {
                outputs.extend(self.finish(cx, Outcome::Failed(self.out_of_reach())));
            }
            // What is frozen is opened without asking a party again; the next round will see.
            _ => {}
        }
        outputs
    }

    /// Refuses parties that a job with named parties does not name.
    pub(super) fn check_named(&self, party: &Name) -> Result<(), Rejection> {
        match &self.charter.manifest.workload {
            Workload::Payments(spec) if !spec.names(party) => {
                Err(Rejection::new(Code::UnknownParty, "the job names no such party"))
            }
            _ => Ok(()),
        }
    }

    /// Parties needed to go on.
    pub(super) fn wanted(&self) -> u32 {
        if self.lacks_groups() {
            return self.charter.manifest.max_parties;
        }
        let floor = self.floor();
        let openers = self.charter.manifest.threshold.map_or(0, |spec| spec.threshold);
        let holders = self.charter.manifest.key_holders();
        match (self.charter.manifest.is_payments(), &self.key) {
            (true, _) if self.charter.manifest.scores_payments() => {
                self.charter.manifest.count_scoring_parties()
            }
            (true, None) => self.charter.manifest.max_parties,
            // The network, and banks behind every opened sum.
            (true, Some(_)) => floor.max(openers).saturating_add(1),
            (false, None) => floor.max(holders),
            (false, Some(_)) => floor,
        }
    }

    /// The most parties that can still take part: those that joined and did not leave, and whoever
    /// else there is room for.
    pub(super) fn reachable(&self) -> u32 {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        if let Workload::Payments(spec) = &self.charter.manifest.workload
            && spec
                .find_key_holder()
                .into_iter()
                .chain([&spec.network])
                .any(|party| self.departures.is_gone(party))
        {
            return 0;
        }
        if let Some(set) = self.set() {
            return count(set.iter().filter(|party| !self.departures.is_gone(party)).count());
        }
        let joined =
            count(self.parties.keys().filter(|party| !self.departures.is_gone(party)).count());
        joined.max(
            self.charter.manifest.max_parties.saturating_sub(count(self.departures.gone().count())),
        )
    }

    /// Why the job ends for want of parties: the leavers' own reason, if they have one in common.
    pub(super) fn out_of_reach(&self) -> Rejection {
        let (wanted, able) = (self.wanted(), self.reachable());
        self.departures.end(|left| {
            format!("{wanted} parties are needed, and {able} can still take part; {left}")
        })
    }

    /// When a wait for parties is given up: as many times as a round has attempts left, the time to
    /// submit.
    pub(super) fn patience_ends_ms(&self, attempt: u16) -> u64 {
        let limits = &self.charter.manifest.deadlines;
        let times = u64::from(limits.max_attempts.saturating_sub(attempt).max(1));
        self.waiting_since_ms.saturating_add(limits.collect_ms.saturating_mul(times))
    }

    /// Gives parties their time anew after this service was stopped past its end. A state of the first
    /// format does not say since when it waits, and looks the same.
    pub(super) fn renew_waits(&mut self, cx: &Context<'_>) {
        let limits = &self.charter.manifest.deadlines;
        let abandonment_ms = self.abandonment_ms();
        match &mut self.phase {
            AggregatorPhase::Gathering(gathering) => {
                let attempt = gathering.attempt;
                if cx.slept_past(self.patience_ends_ms(attempt)) {
                    self.waiting_since_ms = cx.now_ms;
                }
            }
            AggregatorPhase::Carrying(_) if cx.slept_past(abandonment_ms) => {
                self.waiting_since_ms = cx.now_ms;
            }
            AggregatorPhase::Keying(keying) if cx.slept_past(keying.until_ms) => {
                keying.until_ms = cx.now_ms.saturating_add(limits.collect_ms);
            }
            AggregatorPhase::Releasing(bound) if cx.slept_past(bound.shares.end_ms) => {
                bound.shares.wait(cx, limits);
            }
            _ => {}
        }
    }

    /// Fewer parties are here than are needed: the job waits, unless that is hopeless or has lasted.
    pub(super) fn too_few(&mut self, cx: &Context<'_>, here: u32) -> Vec<AggregatorOutput> {
        if self.reachable() < self.wanted() {
            return self.finish(cx, Outcome::Failed(self.out_of_reach()));
        }
        let missed = self.missed_companions();
        if let Some(missed) = &missed
            && missed.concerns.iter().any(|party| self.departures.is_gone(party))
        {
            return self.finish(cx, Outcome::Failed(missed.clone()));
        }
        let attempt = match &self.phase {
            AggregatorPhase::Gathering(gathering) => gathering.attempt,
            _ => return Vec::new(),
        };
        if cx.now_ms < self.patience_ends_ms(attempt) {
            return Vec::new();
        }
        if let Some(missed) = missed {
            return self.finish(cx, Outcome::Failed(missed));
        }
        let names: Vec<&str> =
            self.parties.iter().filter(|(_, j)| j.active).map(|(name, _)| name.as_str()).collect();
        let names = if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
        let waited = cx.now_ms.saturating_sub(self.waiting_since_ms) / 1000;
        let why = format!(
            "{here} of the {} parties needed are here after {waited} s: {names}",
            self.wanted()
        );
        self.finish(cx, Outcome::Failed(Rejection::new(self.charter.manifest.floor_code(), why)))
    }
}
