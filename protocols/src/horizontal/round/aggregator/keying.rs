//! Keys that parties make together, a threshold key once before round 0, those for masks before every attempt: a call, posts
//! step by step, and another call without whoever broke it.

use super::{AggregatorJob, AggregatorOutput, AggregatorPhase, KeyingPhase, Outcome};
use crate::job::RosterEntry;
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::keying::{JobKey, Keying};
use crate::round::messages::{AbortCertificate, KeyCall, KeyPosted, KeyTranscript, RoundFields};
use crate::wire::message::Message;
use crate::wire::{Name, Signed};
use crate::workload::Workload;

/// Calls for masks that one party may miss.
const PATIENCE: u16 = 3;

impl AggregatorJob {
    /// The job's threshold key, once it is made.
    #[must_use]
    pub const fn job_key(&self) -> Option<&JobKey> {
        self.key.as_ref()
    }

    /// The key that is made, or is under way.
    fn keying(&self) -> Option<&Keying> {
        match (&self.key, &self.phase) {
            (Some(key), _) => Some(key.keying()),
            (None, AggregatorPhase::Keying(phase)) => Some(&phase.keying),
            (None, _) => None,
        }
    }

    /// What parties are shown of the key: posts so far, or the complete key.
    #[must_use]
    pub fn key_transcript(&self) -> Option<KeyTranscript> {
        let keying = self.keying()?;
        Some(match self.charter.manifest.key_making() {
            // All parties take part and wait for the last of them: each post by itself would go out to everyone.
            Ok(scheme) if self.charter.manifest.is_masked() => keying.complete_steps(scheme),
            _ => keying.transcript(),
        })
    }

    /// Where masks are made by many: what the parties see of it. A post or a promise that changes nothing of this is sent again
    /// after a crash, and need not be stored by itself.
    #[must_use]
    pub fn shown_of_masks(&self) -> Option<(crate::job::JobPhase, (u16, usize))> {
        let is_long = self.keying()?.only_members_answer();
        is_long.then_some((self.job_phase(), self.key_progress()?))
    }

    /// The number of the call and of the posts of [`key_transcript`](Self::key_transcript): no other one has the same.
    #[must_use]
    pub fn key_progress(&self) -> Option<(u16, usize)> {
        let keying = self.keying()?;
        let posts = match self.charter.manifest.key_making() {
            Ok(scheme) if self.charter.manifest.is_masked() => keying.complete_posts(scheme),
            _ => keying.post_count(),
        };
        Some((keying.call().number, posts))
    }

    /// Calls for a key among N of `roster`: those by whom the fewest calls failed, and of those the
    /// first by name. The signed call names them, and the log says by whom each call failed.
    pub(super) fn call_key(
        &mut self,
        cx: &Context<'_>,
        roster: Vec<RosterEntry>,
    ) -> Vec<AggregatorOutput> {
        let number = self.key_calls;
        // Keys for masks are made anew for every attempt.
        let rounds = if self.charter.manifest.is_masked() { self.result_count() + 1 } else { 1 };
        let most = u32::from(self.charter.manifest.deadlines.max_attempts).saturating_mul(rounds);
        if u32::from(number) >= most {
            let why = format!("no threshold key was made in {number} calls");
            return self.finish(cx, Outcome::Failed(Rejection::new(Code::QuorumLost, why)));
        }
        let count = self.charter.manifest.threshold.map_or(0, |spec| spec.holders as usize);
        let mut holders = roster;
        if self.charter.manifest.is_masked() {
            self.pass_over(&mut holders);
        }
        let network = match &self.charter.manifest.workload {
            Workload::Payments(spec) => holders
                .iter()
                .position(|entry| entry.party == spec.network)
                .map(|place| holders.swap_remove(place)),
            _ => None,
        };
        let failed = |name: &Name| self.parties.get(name).map_or(0, |joined| joined.failed_calls);
        holders.sort_by_cached_key(|holder| (failed(&holder.party), holder.party.clone()));
        holders.truncate(count);
        holders.sort_unstable_by(|a, b| a.party.cmp(&b.party));
        let names: Vec<&str> = holders.iter().map(|holder| holder.party.as_str()).collect();
        let audit_event =
            AuditEvent::job("key.called", format!("call {number}: {}", names.join(", ")));
        let call = Signed::sign(
            KeyCall { manifest: self.charter.hash, number, holders, network },
            cx.identity,
        );
        match Keying::new(&self.charter.manifest, call.signed()) {
            Ok(keying) => {
                self.key_calls = number.saturating_add(1);
                let until_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
                self.phase = AggregatorPhase::Keying(KeyingPhase { keying, until_ms });
                let mut outputs = vec![Output::Log(audit_event)];
                outputs.extend(self.requests());
                outputs
            }
            Err(rejection) => self.finish(cx, Outcome::Failed(rejection)),
        }
    }

    /// Takes a participant's post. When a step is complete its posts are checked; a culprit is left
    /// out of the next call.
    pub(super) fn key_post(
        &mut self,
        cx: &Context<'_>,
        post: &Signed<KeyPosted>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let AggregatorPhase::Keying(phase) = &mut self.phase else {
            // Late, or repeated after the key was complete.
            return Ok(Vec::new());
        };
        let scheme = self.charter.manifest.key_making()?;
        let open = |keying: &Keying| keying.open_step(&self.charter.manifest, scheme);
        let before = open(&phase.keying).map(|(step, _)| step);
        let is_confirmed =
            |keying: &Keying| keying.list_unconfirmed(&self.charter.manifest).is_empty();
        let was_confirmed = is_confirmed(&phase.keying);
        if !phase.keying.push(&self.charter.manifest, post)? {
            return Ok(Vec::new());
        }
        let after = open(&phase.keying).map(|(step, _)| step);
        let said = post.peek()?;
        let mut outputs = vec![Output::Log(AuditEvent::job(
            "key.posted",
            format!("{} step {}", said.from, said.post.step),
        ))];
        // The confirmations share the number of the first step, whose time starts only after them.
        if after == before && is_confirmed(&phase.keying) == was_confirmed {
            return Ok(outputs);
        }
        phase.until_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
        let keying = phase.keying.clone();
        let checked = match after {
            Some(_) => keying.check(&self.charter.manifest).map(|()| None),
            None => keying.complete(&self.charter.manifest).map(Some),
        };
        match checked {
            Ok(None) => outputs.extend(self.requests()),
            Ok(Some(key)) => {
                let note = format!("threshold key {}", key.id());
                outputs.push(Output::Log(AuditEvent::job("key.made", note)));
                self.key = Some(key);
                let (round, attempt, abort_certificates) = self.called_for();
                outputs.extend(self.wait_for_parties(cx, round, attempt, abort_certificates));
            }
            Err(rejection) => outputs.extend(self.key_fault(cx, &rejection)),
        }
        Ok(outputs)
    }

    /// A participant broke the key: it is named, and left out of the next call.
    fn key_fault(&mut self, cx: &Context<'_>, rejection: &Rejection) -> Vec<AggregatorOutput> {
        let mut outputs = vec![Output::Log(AuditEvent::job("key.broken", rejection.to_string()))];
        let named: Vec<Name> = rejection
            .culprits
            .iter()
            .filter_map(|culprit| match culprit {
                Culprit::Party(name) => Some(name.clone()),
                Culprit::Authority(_) | Culprit::Aggregator => None,
            })
            .collect();
        if named.is_empty() {
            // The authority's own post, which no other can replace.
            outputs.extend(self.finish(cx, Outcome::Failed(rejection.clone())));
            return outputs;
        }
        if let AggregatorPhase::Keying(phase) = &self.phase {
            let holders = phase.keying.holders().to_vec();
            self.failed_call(&named);
            self.bar(&holders, &named);
            for name in &named {
                if let Some(joined) = self.parties.get_mut(name) {
                    joined.broke_key = true;
                }
            }
        }
        outputs.extend(self.call_again(cx));
        outputs
    }

    /// What the key that is being made is for: round, attempt, and the abort certificates of the attempt before.
    fn called_for(&mut self) -> (u32, u16, Vec<Signed<AbortCertificate>>) {
        let abort_certificates = core::mem::take(&mut self.masking.tombstones);
        (self.result_count(), self.masking.attempt, abort_certificates)
    }

    /// Goes back to where a key is called for.
    pub(super) fn call_again(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let (round, attempt, abort_certificates) = self.called_for();
        self.gather(cx, round, attempt, abort_certificates)
    }

    /// Leaves out those by whom several calls for masks failed, as long as the others are enough.
    fn pass_over(&self, roster: &mut Vec<RosterEntry>) {
        let wanted = self.wanted() as usize;
        let is_late = |entry: &RosterEntry| {
            self.parties.get(&entry.party).is_some_and(|joined| joined.failed_calls >= PATIENCE)
        };
        let late = roster.iter().filter(|entry| is_late(entry)).count();
        if roster.len().saturating_sub(late) >= wanted {
            roster.retain(|entry| !is_late(entry));
        }
    }

    /// Members of a masked job that have not promised their set in time are left out until they join again.
    pub(super) fn leave_out_silent(&mut self) -> Option<AggregatorOutput> {
        let AggregatorPhase::Promising(frozen) = &self.phase else { return None };
        let agreed = &self.masking.agreed;
        if !self.charter.manifest.is_masked() || agreed.len() >= self.openers() {
            return None;
        }
        let RoundFields { round, attempt, .. } = frozen.attempt.open.fields;
        let silent = frozen.attempt.open.roster.iter().map(|entry| &entry.party);
        let silent: Vec<Name> =
            silent.filter(|name| !agreed.contains_key(*name)).cloned().collect();
        for name in &silent {
            if let Some(joined) = self.parties.get_mut(name) {
                joined.active = false;
            }
        }
        self.failed_call(&silent);
        let names: Vec<&str> = silent.iter().map(Name::as_str).collect();
        Some(Output::Log(AuditEvent::of("set.silent", round, attempt, names.join(", "))))
    }

    /// T.
    pub(super) fn openers(&self) -> usize {
        self.charter.manifest.threshold.map_or(0, |spec| spec.threshold as usize)
    }

    /// Counts a failed call against those by whom it failed.
    pub(super) fn failed_call(&mut self, by: &[Name]) {
        for name in by {
            if let Some(joined) = self.parties.get_mut(name) {
                joined.failed_calls = joined.failed_calls.saturating_add(1);
            }
        }
    }

    /// Holders that did not post in time are left out until they join again, and are then the last to
    /// be called.
    pub(super) fn key_late(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Keying(phase) = &self.phase else {
            return Vec::new();
        };
        if self.key_deadline(phase).is_none_or(|at| cx.now_ms < at) {
            return Vec::new();
        }
        let Ok(scheme) = self.charter.manifest.key_making() else {
            return Vec::new();
        };
        let missing = phase.keying.missing(&self.charter.manifest, scheme);
        let mut late = phase.keying.holders().to_vec();
        late.retain(|holder| missing.contains(&Culprit::Party(holder.party.clone())));
        for entry in &late {
            if let Some(joined) = self.parties.get_mut(&entry.party)
                && joined.entry == *entry
            {
                joined.active = false;
            }
        }
        let late: Vec<Name> = late.into_iter().map(|holder| holder.party).collect();
        self.failed_call(&late);
        let names: Vec<&str> = late.iter().map(Name::as_str).collect();
        let note = format!("no post of {}", names.join(", "));
        let mut outputs = vec![Output::Log(AuditEvent::job("key.late", note))];
        outputs.extend(self.call_again(cx));
        outputs
    }

    /// When holders are late. The authority's step has no end: nobody can replace it, and a dealer
    /// takes its time.
    pub(super) fn key_deadline(&self, phase: &KeyingPhase) -> Option<u64> {
        let scheme = self.charter.manifest.key_making().ok()?;
        let missing = phase.keying.missing(&self.charter.manifest, scheme);
        let holder = |culprit: &Culprit| matches!(culprit, Culprit::Party(_));
        missing.iter().any(holder).then_some(phase.until_ms)
    }

    pub(super) fn key_requests(&self, phase: &KeyingPhase) -> Vec<AggregatorOutput> {
        let Ok(scheme) = self.charter.manifest.key_making() else {
            return Vec::new();
        };
        let missing = phase.keying.missing(&self.charter.manifest, scheme);
        let ask = |culprit: Culprit| match culprit {
            Culprit::Authority(name) => Some(Output::Send {
                to: Peer::Authority(name),
                message: Message::KeyAsk(Box::new(phase.keying.transcript())),
            }),
            Culprit::Party(_) | Culprit::Aggregator => None,
        };
        missing.into_iter().filter_map(ask).collect()
    }
}
