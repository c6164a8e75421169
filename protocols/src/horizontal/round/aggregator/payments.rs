//! A payments job at the aggregator: its parties gather and make a key, then letters are carried and assignments
//! logged, until the network ends the job or abandons it. See [`pv4fad`](crate::pv4fad).

use super::{AggregatorJob, AggregatorOutput, AggregatorPhase, Outcome};
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::pv4fad::aggregator::PaymentsAggregatorJob;
use crate::pv4fad::relay::PaymentsMessage;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::wire::message::Message;
use crate::workload::Workload;

/// The least silence of a network that ends its job, so that a short timeout survives a restart.
const LEAST_SILENCE_MS: u64 = 20_000;

impl AggregatorJob {
    /// Who carries letters and logs assignments, while the job does.
    #[must_use]
    pub const fn carrier(&self) -> Option<&PaymentsAggregatorJob> {
        match &self.phase {
            AggregatorPhase::Carrying(carrier) => Some(carrier),
            _ => None,
        }
    }

    /// Calls for the key once all parties are here. A scoring job that has enough banks waits one timeout for the others.
    pub(super) fn gather_for_payments(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        if self.key.is_some() {
            return self.carry(cx);
        }
        let manifest = &self.charter.manifest;
        let active = self.parties.values().filter(|joined| joined.active);
        let roster = Vec::from_iter(active.map(|joined| joined.entry.clone()));
        let banks = roster.iter().map(|entry| &entry.party).filter(|party| !self.is_network(party));
        let banks = Vec::from_iter(banks);
        let is_enough = banks.len() < roster.len() && manifest.has_enough_banks(&banks);
        let size = u32::try_from(roster.len()).unwrap_or(u32::MAX);
        // A bank that has missed a call has had its time.
        let late = self.parties.values().filter(|joined| !joined.active && joined.failed_calls > 0);
        let late = late.filter(|joined| !self.departures.is_gone(&joined.entry.party)).count();
        let is_all = roster.len().saturating_add(late) >= self.reachable() as usize;
        let AggregatorPhase::Gathering(gathering) = &mut self.phase else { return Vec::new() };
        if !is_enough {
            gathering.ready_ms = None;
            return self.too_few(cx, size);
        }
        let ready_ms = *gathering.ready_ms.get_or_insert(cx.now_ms);
        if is_all || cx.now_ms >= ready_ms.saturating_add(manifest.deadlines.collect_ms) {
            return self.call_key(cx, roster);
        }
        Vec::new()
    }

    fn is_network(&self, party: &Name) -> bool {
        matches!(&self.charter.manifest.workload, Workload::Payments(spec) if spec.network == *party)
    }

    /// Returns whether a request of `party` now is news that keeps the job from ending as abandoned.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_sign_of(&self, party: &Name, now_ms: u64) -> bool {
        let silence_ms = now_ms.saturating_sub(self.waiting_since_ms);
        self.carrier().is_some()
            && self.is_network(party)
            && silence_ms >= self.most_silence_ms() / 8
    }

    /// Notes that the network is alive.
    #[doc(hidden)]
    #[must_use]
    pub const fn hear_network(mut self, cx: &Context<'_>) -> Self {
        self.waiting_since_ms = cx.now_ms;
        self
    }

    fn most_silence_ms(&self) -> u64 {
        let limits = &self.charter.manifest.deadlines;
        limits.collect_ms.saturating_mul(limits.max_attempts.into()).max(LEAST_SILENCE_MS)
    }

    /// Returns when the job ends, unless its network is heard before.
    pub(super) fn abandonment_ms(&self) -> u64 {
        self.waiting_since_ms.saturating_add(self.most_silence_ms())
    }

    pub(super) fn end_if_abandoned(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        if cx.now_ms < self.abandonment_ms() {
            return Vec::new();
        }
        let seconds = self.most_silence_ms() / 1000;
        let why = format!("the network has been silent for {seconds} s; create the job again");
        self.finish(cx, Outcome::Failed(Rejection::new(Code::PartyLeft, why)))
    }

    /// From now on letters are carried.
    fn carry(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let job = self
            .key
            .as_ref()
            .map(|key| crate::pv4fad::PaymentsJob::of(&self.charter.manifest, key));
        match job {
            Some(Ok(job)) => {
                self.waiting_since_ms = cx.now_ms;
                self.phase = AggregatorPhase::Carrying(PaymentsAggregatorJob::new(job));
                vec![Output::Log(AuditEvent::job("letters.carried", "the key is made"))]
            }
            Some(Err(rejection)) => self.finish(cx, Outcome::Failed(rejection)),
            None => Vec::new(),
        }
    }

    /// What the aggregator itself handles of a payments job.
    pub(super) fn payments(
        &mut self,
        cx: &Context<'_>,
        message: &PaymentsMessage,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let over = self.outcome().is_some();
        let AggregatorPhase::Carrying(carrier) = &mut self.phase else {
            let why = if over { "the job is over" } else { "the job's key is not made yet" };
            return Err(Rejection::new(Code::WrongState, why));
        };
        match message {
            PaymentsMessage::Assigned(assigned) => {
                let (audit_event, logged) = carrier.log(cx, assigned)?;
                let to = Peer::Party(carrier.job().network.party.clone());
                let message = Message::Payments(PaymentsMessage::Logged(logged));
                Ok(vec![Output::Log(audit_event), Output::Send { to, message }])
            }
            PaymentsMessage::Close(close) => {
                let outcome = carrier.close(close)?.map_or(Outcome::Done, Outcome::Failed);
                Ok(self.finish(cx, outcome))
            }
            _ => Err(Rejection::new(Code::WrongState, "no message for an aggregator's machine")),
        }
    }
}
