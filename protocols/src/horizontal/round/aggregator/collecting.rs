//! Up to the frozen set: who joins, when an attempt opens, and who is in it.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;

use super::{
    AggregatorJob, AggregatorOutput, AggregatorPhase, Attempt, FrozenAttempt, Gathering, Outcome,
    RoundMember,
};
use crate::checks::{Check, holds};
use crate::job::{RosterEntry, roster_root};
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::keying::JobKey;
use crate::round::messages::{AbortCertificate, Freeze, Join, RoundFields, RoundOpen};
use crate::round::salt::salt_model;
use crate::round::{check_header, model_field};
use crate::wire::message::Message;
use crate::wire::submission::{Receipt, SubmitHeader};
use crate::wire::{Name, Signed, Verified};

impl AggregatorJob {
    pub(super) fn join(
        &mut self,
        cx: &Context<'_>,
        join: &Signed<Join>,
        tag_key: Option<Hash>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let claimed = join.peek()?;
        let join = join.verify(&claimed.entry.verify)?;
        let entry = &join.entry;
        if self.outcome().is_some() {
            return Err(Rejection::new(Code::WrongState, "the job is over"));
        }
        join.check(&self.charter.manifest)?;
        self.check_named(&entry.party)?;
        self.check_not_excluded(&entry.party)?;
        self.offers.note_party(&entry.party, tag_key);
        match self.parties.get(&entry.party) {
            Some(known) if known.entry.epoch > entry.epoch => {
                return Err(Rejection::new(Code::LabelReuse, "these keys were rotated away"));
            }
            None if self.parties.len() >= self.charter.manifest.max_parties as usize => {
                return Err(Rejection::new(Code::BadRoster, "the job is full"));
            }
            Some(known) if known.broke_key => {
                return Err(Rejection::new(
                    Code::BadKey,
                    "this party broke the job's threshold key and is out of the job",
                ));
            }
            Some(known) if known.barred && known.entry == *entry => {
                return Err(Rejection::new(
                    Code::UnknownParty,
                    "an authority has removed this party, or knows other keys for it; finish an interrupted \
                     `quorate key rotate`, or ask the authority's operator for an invitation",
                ));
            }
            Some(known) if known.active && known.entry == *entry => return Ok(Vec::new()),
            _ => {}
        }
        let failed_calls = self.parties.get(&entry.party).map_or(0, |known| known.failed_calls);
        let joined = RoundMember {
            entry: entry.clone(),
            active: true,
            barred: false,
            failed_calls,
            broke_key: false,
        };
        self.parties.insert(entry.party.clone(), joined);
        self.departures.rejoin(&entry.party);
        let mut outputs = vec![Output::Log(AuditEvent::job(
            "party.joined",
            format!("{} epoch {}", entry.party, entry.epoch),
        ))];
        outputs.extend(self.try_open(cx));
        Ok(outputs)
    }

    pub(super) fn gather(
        &mut self,
        cx: &Context<'_>,
        round: u32,
        attempt: u16,
        abort_certificates: Vec<Signed<AbortCertificate>>,
    ) -> Vec<AggregatorOutput> {
        if self.charter.manifest.is_masked() {
            self.key = None;
        }
        self.wait_for_parties(cx, round, attempt, abort_certificates)
    }

    pub(super) fn wait_for_parties(
        &mut self,
        cx: &Context<'_>,
        round: u32,
        attempt: u16,
        abort_certificates: Vec<Signed<AbortCertificate>>,
    ) -> Vec<AggregatorOutput> {
        self.phase = AggregatorPhase::Gathering(Gathering {
            round,
            attempt,
            tombstones: abort_certificates,
            ready_ms: None,
        });
        self.waiting_since_ms = cx.now_ms;
        self.summed.clear();
        self.try_open(cx)
    }

    /// Opens the next attempt if enough parties are there: at once if it is not the first round or
    /// all are, else when the grace after reaching the floor is over.
    pub(super) fn try_open(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Gathering(Gathering { round, attempt, .. }) = &self.phase else {
            return Vec::new();
        };
        if self.charter.manifest.is_payments() {
            return self.gather_for_payments(cx);
        }
        let (round, attempt) = (*round, *attempt);
        let (floor, set, lacks) = (self.floor(), self.set(), self.lacks_groups());
        let active = self.parties.values().filter(|joined| joined.active);
        let active: Vec<Name> = active.map(|joined| joined.entry.party.clone()).collect();
        let companions = self.with_companions(&active);
        // Slow parties may pause only if enough others remain, and the companions of an absent party do not count.
        let available = companions.as_deref().unwrap_or(&active);
        // An attempt that was given up needed them.
        let resting = if attempt == 0 { self.resting(round, available) } else { Vec::new() };
        let is_recalling = self.recall_ends_ms().is_some_and(|end_ms| cx.now_ms < end_ms);
        let is_grouped = self.charter.manifest.workload.is_grouped();
        let is_masked = self.charter.manifest.is_masked();
        // Masks are in common with those who made them.
        let masked: Option<Vec<RosterEntry>> =
            self.key.as_ref().filter(|_| is_masked).map(|key| key.keying().holders().to_vec());
        let AggregatorPhase::Gathering(gathering) = &mut self.phase else {
            return Vec::new();
        };
        let stands = |party: &Name| {
            set.as_ref().is_none_or(|set| set.contains(party))
                && !resting.contains(party)
                && companions.as_ref().is_none_or(|companions| companions.contains(party))
        };
        let invited = self.parties.values().filter(|j| j.active && stands(&j.entry.party));
        let mut roster: Vec<RosterEntry> = invited.map(|j| j.entry.clone()).collect();
        if let Some(masked) = masked {
            if masked.iter().all(|entry| roster.contains(entry)) {
                roster = masked;
            } else {
                self.key = None;
            }
        }
        let size = u32::try_from(roster.len()).unwrap_or(u32::MAX);
        let holders = self.charter.manifest.key_holders();
        if lacks || companions.is_none() || size < floor || (self.key.is_none() && size < holders) {
            gathering.ready_ms = None;
            return self.too_few(cx, size);
        }
        let ready = *gathering.ready_ms.get_or_insert(cx.now_ms);
        if is_recalling {
            return Vec::new();
        }
        let wait_until = ready.saturating_add(self.charter.manifest.deadlines.grace_ms);
        let first = gathering.round == 0 && gathering.attempt == 0;
        let is_all = is_grouped || size >= self.charter.manifest.max_parties;
        let is_called = is_masked && self.key.is_some();
        if first && !is_all && !is_called && cx.now_ms < wait_until {
            return Vec::new();
        }
        if self.charter.manifest.makes_keys() && self.key.is_none() {
            self.masking.attempt = attempt;
            self.masking.tombstones = core::mem::take(&mut gathering.tombstones);
            return self.call_key(cx, roster);
        }
        let (round, attempt) = (gathering.round, gathering.attempt);
        let abort_certificates = core::mem::take(&mut gathering.tombstones);
        let payload = self.charter.manifest.payload(round).ok();
        let Some((payload, purpose)) = payload.zip(self.charter.manifest.workload.purpose(round))
        else {
            return self.finish(cx, Outcome::Done);
        };
        let previous = self.results.last().map_or(Hash([0; 32]), Verified::hash);
        let model = model_field(purpose, self.state, previous);
        if self.opened_models.contains(&(purpose.opens_as(), model)) {
            // The model did not change: training converged, and authorities would refuse.
            let mut outputs =
                vec![Output::Log(AuditEvent::job("job.converged", "the model did not change"))];
            outputs.extend(self.finish(cx, Outcome::Done));
            return outputs;
        }
        let salt = self.offers.salt();
        let tag_key = self.offers.tag_key_for(roster.iter().map(|entry| &entry.party));
        let tag_key = tag_key.filter(|_| self.charter.manifest.allows_tags());
        let model = salt_model(salt, purpose, self.state, previous);
        let fields = RoundFields {
            manifest: self.charter.hash,
            round,
            attempt,
            purpose,
            roster_root: roster_root(&roster),
            previous_result: previous,
            model: self.offers.terms.map_or(model, |terms| terms.bind(model)),
            dim: payload.dim(),
            payload_type: payload.type_id(),
            key: self.key.as_ref().map(JobKey::id).or(tag_key).unwrap_or(Hash([0; 32])),
        };
        let label = fields.label(&self.charter.manifest);
        let deadline_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
        let open = Signed::sign(
            RoundOpen { fields, roster, deadline_ms, tombstones: abort_certificates },
            cx.identity,
        );
        self.phase = AggregatorPhase::Collecting(Attempt {
            open,
            label,
            headers: BTreeMap::new(),
            freeze_ms: deadline_ms,
        });
        vec![Output::Log(AuditEvent::of("round.opened", round, attempt, format!("{size} invited")))]
    }

    /// Whether a submission with this header would be taken now (G1 to G3); asked before its bytes
    /// are spooled, and again when it is complete.
    ///
    /// # Errors
    /// [`Code::Late`], [`Code::UnknownParty`], [`Code::WrongLabel`], [`Code::WrongLength`],
    /// [`Code::Duplicate`], [`Code::BadSignature`].
    pub fn admit(
        &self,
        now_ms: u64,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        let Some(attempt) = self.attempt() else {
            return Err(Rejection::new(Code::Late, "no round is open"));
        };
        let header = check_header(&self.charter.manifest, &attempt.open, &attempt.label, header)?;
        match attempt.headers.get(&header.party) {
            Some(stored) if stored.signed() == header.signed() => return Ok(header),
            Some(_) => {
                return Err(Rejection::new(
                    Code::Duplicate,
                    "this party submitted other bytes before",
                )
                .blaming(Culprit::Party(header.party.clone())));
            }
            None => {}
        }
        let open =
            matches!(self.phase, AggregatorPhase::Collecting(_)) && now_ms <= attempt.freeze_ms;
        if !holds(Check::Late, open) {
            return Err(Rejection::new(Code::Late, "the set is frozen or the deadline passed"));
        }
        Ok(header)
    }

    pub(super) fn submit(
        &mut self,
        cx: &Context<'_>,
        header: &Signed<SubmitHeader>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let header = self.admit(cx.now_ms, header)?;
        let receipt =
            Receipt { label: header.label, party: header.party.clone(), header: header.hash() };
        let receipt = Signed::sign(receipt, cx.identity);
        let mut outputs = vec![Output::Send {
            to: Peer::Party(header.party.clone()),
            message: Message::Receipt(receipt.signed().clone()),
        }];
        let (floor, open_for) = (self.floor(), self.open_for_ms(cx.now_ms));
        let trains = self.attempt().is_some_and(|open| self.trains(open.open.fields.round));
        let is_enough = self.attempt().is_some_and(|open| open.headers.len() + 1 == floor as usize);
        let grace = if is_enough { self.grace_ms(cx.now_ms) } else { 0 };
        let AggregatorPhase::Collecting(attempt) = &mut self.phase else {
            return Ok(outputs);
        };
        let RoundFields { round, attempt: number, .. } = attempt.open.fields;
        let party = header.party.clone();
        if attempt.headers.insert(party.clone(), header).is_some() {
            return Ok(outputs);
        }
        if trains {
            self.paces.took(&party, open_for);
        }
        outputs.push(Output::Log(AuditEvent::of(
            "party.submitted",
            round,
            number,
            party.to_string(),
        )));
        let count = u32::try_from(attempt.headers.len()).unwrap_or(u32::MAX);
        // Exact counts are over one set of parties in all later jobs, too: who is a little late is waited for.
        if count == floor && !self.one_set {
            let grace = cx.now_ms.saturating_add(grace);
            attempt.freeze_ms = attempt.freeze_ms.min(grace);
        }
        outputs.extend(self.settle(cx));
        Ok(outputs)
    }

    /// The time to submit is over, or nobody is left who could: the set is frozen if it is large
    /// enough.
    pub(super) fn freeze_or_give_up(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Collecting(attempt) = &self.phase else {
            return Vec::new();
        };
        let count = u32::try_from(attempt.headers.len()).unwrap_or(u32::MAX);
        let enough = holds(Check::Floor, count >= self.floor());
        if enough && (!self.one_set || attempt.headers.len() == attempt.open.roster.len()) {
            return self.freeze(cx);
        }
        let why = format!("{count} replies, but the minimum is {}{}", self.floor(), self.missing());
        if !self.summed.is_empty() || self.one_set {
            // Those that hold an earlier sum would wait for ever for who is away. And parties know with whom they
            // give exact counts: without some of them the others are asked again.
            let attempt = attempt.clone();
            for entry in &attempt.open.roster {
                let answered = attempt.headers.contains_key(&entry.party)
                    || self.summed.contains_key(&entry.party);
                if let Some(joined) = self.parties.get_mut(&entry.party).filter(|_| !answered) {
                    joined.active = false;
                }
            }
        }
        self.give_up(cx, &why)
    }

    /// Parties of the live attempt whose values are missing, for people.
    pub(super) fn missing(&self) -> String {
        let Some(attempt) = self.attempt() else {
            return String::new();
        };
        let names = attempt.open.roster.iter().map(|entry| &entry.party);
        let missing = names.filter(|party| {
            !attempt.headers.contains_key(*party) && !self.summed.contains_key(*party)
        });
        let missing: Vec<&str> = missing.map(Name::as_str).collect();
        if missing.is_empty() {
            String::new()
        } else {
            format!("; missing: {}", missing.join(", "))
        }
    }

    /// Freezes the set of those that submitted: no way back to collecting.
    pub(super) fn freeze(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Collecting(attempt) = &self.phase else {
            return Vec::new();
        };
        let lens = attempt.headers.values().map(|header| header.ciphertext.len);
        if !self.charter.manifest.are_trimmed_alike(attempt.open.fields.round, lens) {
            // The right length follows from the model, which this machine does not have.
            let sent = attempt.headers.iter();
            let sent: Vec<String> = sent
                .map(|(party, header)| format!("{party} {} bytes", header.ciphertext.len))
                .collect();
            let why = format!(
                "the parties sent vectors of different lengths ({}); let all parties run the same version, and create a new job",
                sent.join(", ")
            );
            return self.finish(cx, Outcome::Failed(Rejection::new(Code::WrongLength, why)));
        }
        let (attempt, open_for) = (attempt.clone(), self.open_for_ms(cx.now_ms));
        // A party that misses the round of means must not miss the start of the training too.
        let trains = self.trains(attempt.open.fields.round.max(1));
        for (name, joined) in &mut self.parties {
            // A party that joined again with new keys meanwhile stays.
            let invited = attempt.open.roster.contains(&joined.entry);
            if invited && !attempt.headers.contains_key(name) {
                if trains {
                    self.paces.missed_round(name, attempt.open.fields.round, open_for);
                }
                joined.active = false;
            }
        }
        let RoundFields { round, attempt: number, .. } = attempt.open.fields;
        let y: Vec<u8> = attempt
            .open
            .roster
            .iter()
            .map(|entry| u8::from(attempt.headers.contains_key(&entry.party)))
            .collect();
        let freeze = Freeze {
            open: attempt.open.signed().clone(),
            members: attempt.headers.values().map(|header| header.signed().clone()).collect(),
            log_proof: Vec::new(),
        };
        let freeze = Signed::sign(freeze, cx.identity);
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "round.frozen",
            round,
            number,
            format!("{} members, freeze {}", attempt.headers.len(), freeze.hash()),
        ))];
        self.masking.agreed.clear();
        self.phase = AggregatorPhase::Promising(FrozenAttempt {
            attempt,
            freeze,
            y,
            promises: BTreeMap::new(),
        });
        outputs.extend(self.requests());
        outputs
    }
}
