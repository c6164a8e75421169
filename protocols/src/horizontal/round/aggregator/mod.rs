//! The aggregator's side: one attempt after another until each round is opened once.
//!
//! ```text
//! Registering -> Gathering -> Collecting -> Promising -> Releasing -> Opening -> Gathering ... Finished
//!                 |  ^   ^         |            |             ^         |
//!                 v  |   `--- Tombstoning <-----'             `---------' a bad share
//!               Keying                          (no way back from Releasing)
//! ```
//!
//! A threshold job makes its key once, before round 0, and a masked job its keys before every attempt. In the words of the paper's job, Registering
//! is CREATED, Keying leads to KEYED, Collecting is OPEN, Promising is FROZEN, Releasing and Opening
//! are DECRYPTING; FROZEN never goes back to OPEN for one query but against the authority's abort certificate.

mod bound;
mod closing;
mod collecting;
mod companions;
mod earlier;
mod frame;
mod inviting;
mod keying;
mod leaving;
mod opening;
mod payments;
mod requests;
mod sharing;
mod status;

use inviting::Paces;

#[doc(hidden)]
pub use crate::job::Outcome;
pub use status::{Holding, RoundStatus};

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use serde::{Deserialize, Serialize};

use super::check_rounds;
use super::keying::{JobKey, Keying};
use super::messages::{
    AbortCertificate, AbortRequest, Freeze, FuncKey, Join, Partial, PrepareVote, ResultRecord,
    RoundFields, RoundOpen,
};
use super::offers::{JOIN_OFFERS, JoinOffers};
use crate::aggregator::{ApprovedManifest, Departures};
use crate::job::{Approval, Manifest, RosterEntry};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer, settled};
use crate::masking::Masking;
use crate::model::ModelState;
use crate::pv4fad;
use crate::rejection::{Code, Rejection};
use crate::sealed::checked::SearchTerms;
use crate::stored::{Record, Stored};
use crate::tlog::entry::{LoggedStep, StepKind};
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, SubmitHeader};
use crate::wire::{Name, Signed, Verified};
use crate::workload::Purpose;
use closing::Closing;
use companions::Companionship;

/// Work outside the machine: add the ciphertexts, subtract the keys, store the sum, and compute the
/// model that follows from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenSum {
    /// Round.
    pub round: u32,
    /// The label.
    pub label: Label,
    /// Ciphertexts by party, in roster order.
    pub ciphertexts: Vec<(Name, BlobRef)>,
    /// Functional keys by authority, in manifest order.
    pub keys: Vec<(Name, BlobRef)>,
    /// Partial decryptions by holder; in threshold jobs only.
    pub partials: Vec<(Name, BlobRef)>,
    /// The result of an earlier job over the same values and parties, whose sum is taken instead of
    /// opening a second one; all lists are then empty.
    pub earlier: Option<Signed<ResultRecord>>,
}

/// A sum as the driver opened it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenedSumRef {
    /// The sum's ring words.
    pub sum: BlobRef,
    /// Hash of the model state after this round.
    pub state: Hash,
}

/// What the aggregator handles.
#[derive(Clone, Debug)]
pub enum AggregatorEvent {
    /// A message of a party or an authority.
    Message {
        /// Who sent it, as the transport knows.
        from: Peer,
        /// The message.
        message: Box<Message>,
    },
    /// An authority refused a request for good.
    Refused {
        /// Who.
        by: Name,
        /// What it was asked.
        request: Box<Message>,
        /// Its answer.
        refusal: Rejection,
    },
    /// Time passed.
    Wake,
    /// [`OpenSum`] is done: the sum, or why it is no legal sum.
    Opened {
        /// Its label.
        label: Label,
        /// The sum, or the rejection of its check slots or range.
        outcome: Result<OpenedSumRef, Rejection>,
    },
    /// The operator ends the job.
    Cancel,
    /// The job is unsafe to continue.
    Fail(Rejection),
}

/// An output of this machine.
pub type AggregatorOutput = Output<Message, OpenSum>;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct RoundMember {
    entry: RosterEntry,
    /// Invited to the next attempt: a party that missed a round is not, until it joins again.
    active: bool,
    /// An authority no longer knows these keys: only others may join under this name.
    barred: bool,
    /// Calls for a threshold key that failed by this party. Kept whatever keys it joins with, so that
    /// it is called after those by whom fewer failed.
    failed_calls: u16,
    /// It signed a post that broke the threshold key: it is out of the job, whatever keys it has.
    broke_key: bool,
}

/// Waiting for enough parties to open an attempt.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Gathering {
    round: u32,
    attempt: u16,
    tombstones: Vec<Signed<AbortCertificate>>,
    /// When the floor was first reached.
    ready_ms: Option<u64>,
}

/// A threshold key in the making.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct KeyingPhase {
    keying: Keying,
    /// When holders that did not post are left out.
    until_ms: u64,
}

/// An attempt that takes submissions.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Attempt {
    open: Verified<RoundOpen>,
    label: Label,
    headers: BTreeMap<Name, Verified<SubmitHeader>>,
    /// When it is frozen, if not all submit before.
    freeze_ms: u64,
}

/// An attempt whose set is frozen.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct FrozenAttempt {
    attempt: Attempt,
    freeze: Verified<Freeze>,
    y: Vec<u8>,
    promises: BTreeMap<Name, Verified<PrepareVote>>,
}

/// A frozen attempt that every authority promised: it will be opened or nothing ever will be.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PreparedAttempt {
    frozen: FrozenAttempt,
    keys: BTreeMap<Name, Verified<FuncKey>>,
    shares: PartialDecryptions,
}

/// Partial decryptions of a threshold job's round.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct PartialDecryptions {
    /// Answers not found wrong.
    partials: BTreeMap<Name, Verified<Partial>>,
    /// Holders asked so far.
    asked: BTreeSet<Name>,
    /// Holders whose answer was wrong, or who refused.
    bad: BTreeSet<Name>,
    /// When further holders are asked.
    more_ms: u64,
    /// When the round is lost.
    end_ms: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct GivingUp {
    round: u32,
    attempt: u16,
    request: Verified<AbortRequest>,
    tombstones: BTreeMap<Name, Verified<AbortCertificate>>,
    /// Why no further attempt can do better, if none can: the job then ends.
    hopeless: Option<Rejection>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum AggregatorPhase {
    Registering,
    Gathering(Gathering),
    Keying(KeyingPhase),
    Collecting(Attempt),
    Promising(FrozenAttempt),
    Releasing(PreparedAttempt),
    Opening(PreparedAttempt),
    Tombstoning(GivingUp),
    Finished(Outcome),
    /// A payments job whose key is made: letters are carried.
    Carrying(pv4fad::aggregator::PaymentsAggregatorJob),
    /// Every party's values stand behind an earlier job's sum, which is taken over.
    Adopting(Attempt, Verified<ResultRecord>),
}

/// One job at the aggregator.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AggregatorJob {
    charter: ApprovedManifest,
    parties: BTreeMap<Name, RoundMember>,
    results: Vec<Verified<ResultRecord>>,
    opened_models: BTreeSet<(Purpose, Hash)>,
    state: Hash,
    key: Option<JobKey>,
    /// Calls for a threshold key so far.
    key_calls: u16,
    phase: AggregatorPhase,
    // Since format 2; see `SINCE_1`.
    /// Parties that left, some of which are back.
    departures: Departures,
    /// When the wait for enough parties began, or a payments job last heard its network; 0 if that is not known.
    waiting_since_ms: u64,
    /// Parties of the open attempt whose values an earlier job has summed, with its result.
    summed: BTreeMap<Name, Signed<ResultRecord>>,
    /// Results before those in `results`, kept by the driver.
    stored_results: u32,
    /// The attempt in which the job ended.
    closing: Option<Closing>,
    // Since format 3; see `SINCE_3`.
    /// Whether all who are invited stand behind every sum, in all rounds the same.
    one_set: bool,
    /// Of a masked job.
    masking: Masking,
    // Since format 6; see `SINCE_5`.
    /// What keeps sums from singling out a party.
    companionship: Companionship,
    /// How long parties take.
    #[serde(skip)]
    paces: Paces,
    #[serde(skip)]
    offers: JoinOffers,
}

impl Stored for AggregatorJob {
    const SINCE_1: usize = 12;
    const SINCE_3: usize = 7;
    const SINCE_5: usize = 3;
    const LOADED_RECORD: Option<&'static str> = Some(JOIN_OFFERS);

    fn archive(&mut self) -> Vec<Record> {
        let models = core::mem::take(&mut self.opened_models).into_iter();
        let mut records: Vec<Record> =
            models.map(|(purpose, model)| Record::opened_model(purpose, &model)).collect();
        records.extend(self.offers.archive());
        // The newest stays: the next label names it.
        let old = self.results.len().saturating_sub(1);
        records.extend(self.results.drain(..old).map(|result| Record::result(&result)));
        self.stored_results =
            self.stored_results.saturating_add(u32::try_from(old).unwrap_or(u32::MAX));
        records
    }

    fn recall(&mut self, record: &Record) {
        self.opened_models.extend(record.as_opened_model());
        self.offers.recall(record);
    }

    fn describe_step(&self, step: LoggedStep) -> Option<LoggedStep> {
        match (step.kind, &self.phase) {
            (StepKind::Frozen, AggregatorPhase::Promising(frozen)) => {
                let (label, freeze) = (frozen.attempt.label, frozen.freeze.hash());
                Some(LoggedStep { label, freeze, ..step })
            }
            (StepKind::Result, _) => {
                let result = self.results.iter().find(|result| result.round == step.round)?;
                let (label, freeze) = (result.label, result.freeze);
                Some(LoggedStep { label, freeze, ..step }.with_result(&result.hash()))
            }
            _ => None,
        }
    }
}

impl AggregatorJob {
    /// A new job; asks every authority to approve it. `state` is the hash of the initial model.
    ///
    /// # Errors
    /// [`Code::BadManifest`].
    pub fn create(
        cx: &Context<'_>,
        manifest: Manifest,
        state: Hash,
    ) -> Result<(Self, Vec<AggregatorOutput>), Rejection> {
        let charter = ApprovedManifest::new(cx, manifest)?;
        check_rounds(&charter.manifest)?;
        let mut outputs = vec![Output::Log(charter.created())];
        let (manifest, mut offers) = (&charter.manifest, JoinOffers::default());
        let terms = manifest
            .is_checked()
            .then(|| SearchTerms::of(manifest, 0, &ModelState::of_job(manifest)));
        terms.flatten().inspect(|terms| offers.recall(&terms.announce()));
        let job = Self {
            one_set: charter.manifest.counts_exactly() || charter.manifest.workload.is_grouped(),
            charter,
            parties: BTreeMap::new(),
            results: Vec::new(),
            opened_models: BTreeSet::new(),
            state,
            key: None,
            key_calls: 0,
            phase: AggregatorPhase::Registering,
            departures: Departures::default(),
            waiting_since_ms: cx.now_ms,
            summed: BTreeMap::new(),
            stored_results: 0,
            closing: None,
            masking: Masking::default(),
            companionship: Companionship::default(),
            paces: Paces::default(),
            offers,
        };
        outputs.extend(job.requests());
        Ok((job, outputs))
    }

    /// The manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.charter.manifest
    }

    /// The parties that the next sum is of, where others cannot take their place: those behind the exact counts that were
    /// opened, or a group.
    fn set(&self) -> Option<Vec<Name>> {
        if self.charter.manifest.workload.is_grouped() {
            return self.group(self.result_count()).filter(|_| !self.lacks_groups());
        }
        let first = self.results.last().filter(|_| self.one_set);
        first.map(|result| result.members.clone())
    }

    /// Fewer replies open nothing.
    fn floor(&self) -> u32 {
        let floor = self.charter.manifest.floor();
        self.set().map_or(floor, |set| u32::try_from(set.len()).unwrap_or(u32::MAX))
    }

    const fn attempt(&self) -> Option<&Attempt> {
        match &self.phase {
            AggregatorPhase::Collecting(attempt) | AggregatorPhase::Adopting(attempt, _) => {
                Some(attempt)
            }
            AggregatorPhase::Promising(frozen) => Some(&frozen.attempt),
            AggregatorPhase::Releasing(bound) | AggregatorPhase::Opening(bound) => {
                Some(&bound.frozen.attempt)
            }
            _ => None,
        }
    }

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        event: AggregatorEvent,
    ) -> Result<(Self, Vec<AggregatorOutput>), Bug> {
        let mut next = self.clone();
        next.renew_waits(cx);
        let outcome = match event {
            AggregatorEvent::Message { message, .. } => next.message(cx, *message),
            AggregatorEvent::Refused { by, request, refusal: rejection } => {
                Ok(next.refused(cx, &by, &request, &rejection))
            }
            AggregatorEvent::Wake => next.wake(cx),
            AggregatorEvent::Opened { label, outcome } => {
                return next.opened(cx, label, outcome).map(|o| (next, o));
            }
            AggregatorEvent::Cancel => Ok(next.finish(cx, Outcome::Cancelled)),
            AggregatorEvent::Fail(why) => Ok(next.finish(cx, Outcome::Failed(why))),
        };
        Ok(settled(self, next, outcome))
    }

    /// Handles the [`Message::Join`] of a party that has named its key for tags beside it.
    #[doc(hidden)]
    #[must_use]
    pub fn join_with_tag_key(
        self,
        cx: &Context<'_>,
        join: &Signed<Join>,
        tag_key: Option<Hash>,
    ) -> (Self, Vec<AggregatorOutput>) {
        let mut next = self.clone();
        next.renew_waits(cx);
        let outcome = next.join(cx, join, tag_key);
        settled(self, next, outcome)
    }

    fn message(
        &mut self,
        cx: &Context<'_>,
        message: Message,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        match message {
            Message::Join(join) => self.join(cx, &join, None),
            Message::Submit(header) => self.submit(cx, &header),
            Message::Approval(approval) => self.approval(cx, &approval),
            Message::Promise(promise) => self.promise(cx, &promise),
            Message::FuncKey(key) => self.func_key(cx, &key),
            Message::Tombstone(abort_certificate) => self.tombstone(cx, &abort_certificate),
            Message::KeyPost(post) => self.key_post(cx, &post),
            Message::Partial(partial, _) => self.partial(&partial),
            Message::ShareRefused(refused) => self.share_refused(cx, &refused),
            Message::Payments(message) => self.payments(cx, &message),
            Message::Leave(leave) => self.leave(cx, &leave),
            Message::Summed(summed) => self.summed(cx, &summed),
            _ => {
                Err(Rejection::new(Code::WrongState, "an aggregator does not accept this message"))
            }
        }
    }

    fn approval(
        &mut self,
        cx: &Context<'_>,
        approval: &Signed<Approval>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let complete = self.charter.approve(approval)?;
        if !matches!(self.phase, AggregatorPhase::Registering) || !complete {
            return Ok(Vec::new());
        }
        let mut outputs = vec![Output::Log(AuditEvent::job("job.approved", "by every authority"))];
        outputs.extend(self.gather(cx, 0, 0, Vec::new()));
        Ok(outputs)
    }

    fn wake(&mut self, cx: &Context<'_>) -> Result<Vec<AggregatorOutput>, Rejection> {
        match &self.phase {
            AggregatorPhase::Gathering(_) => Ok(self.try_open(cx)),
            AggregatorPhase::Collecting(attempt) if cx.now_ms >= attempt.freeze_ms => {
                Ok(self.freeze_or_give_up(cx))
            }
            // The key may have left with a promise that was lost: only the authority's answer ends the attempt.
            AggregatorPhase::Promising(_) if self.charter.manifest.has_one_key() => Ok(Vec::new()),
            AggregatorPhase::Promising(frozen) => {
                let end = frozen.attempt.open.deadline_ms;
                if cx.now_ms >= end.saturating_add(self.charter.manifest.deadlines.key_ms) {
                    let mut outputs: Vec<_> = self.leave_out_silent().into_iter().collect();
                    outputs.extend(self.give_up(cx, "not everyone voted for the set in time"));
                    return Ok(outputs);
                }
                Ok(Vec::new())
            }
            AggregatorPhase::Keying(_) => Ok(self.key_late(cx)),
            AggregatorPhase::Carrying(_) => Ok(self.end_if_abandoned(cx)),
            AggregatorPhase::Releasing(_) => Ok(self.shares_late(cx)),
            _ => Ok(Vec::new()),
        }
    }

    fn give_up(&mut self, cx: &Context<'_>, why: &str) -> Vec<AggregatorOutput> {
        let Some(attempt) = self.attempt() else {
            return Vec::new();
        };
        let RoundFields { round, attempt: number, .. } = attempt.open.fields;
        let attempts = number.saturating_add(1);
        if attempts >= self.charter.manifest.deadlines.max_attempts {
            let why = format!("round {round} was given up after {attempts} attempts: {why}");
            let why = Rejection::new(self.charter.manifest.floor_code(), why);
            return self.finish(cx, Outcome::Failed(why));
        }
        let request = AbortRequest { manifest: self.charter.hash, round, attempt: number };
        let request = Signed::sign(request, cx.identity);
        let mut outputs = vec![Output::Log(AuditEvent::of("attempt.given-up", round, number, why))];
        self.phase = AggregatorPhase::Tombstoning(GivingUp {
            round,
            attempt: number,
            request,
            tombstones: BTreeMap::new(),
            hopeless: None,
        });
        outputs.extend(self.requests());
        outputs
    }

    fn tombstone(
        &mut self,
        cx: &Context<'_>,
        abort_certificate: &Signed<AbortCertificate>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let claimed = abort_certificate.peek()?;
        let key = self.charter.authority_key(&claimed.authority)?;
        let abort_certificate = abort_certificate.verify(&key)?;
        let AggregatorPhase::Tombstoning(giving_up) = &mut self.phase else {
            self.closed(abort_certificate);
            return Ok(Vec::new());
        };
        if abort_certificate.manifest != self.charter.hash
            || abort_certificate.round != giving_up.round
            || abort_certificate.attempt != giving_up.attempt
        {
            return Ok(Vec::new());
        }
        giving_up.tombstones.insert(abort_certificate.authority.clone(), abort_certificate);
        if giving_up.tombstones.len() < self.charter.manifest.authorities.len() {
            return Ok(Vec::new());
        }
        // Only a state of the first format has a reason here: a job that cannot go on ends at once.
        if let Some(rejection) = giving_up.hopeless.take() {
            return Ok(self.finish(cx, Outcome::Failed(rejection)));
        }
        let (round, attempt) = (giving_up.round, giving_up.attempt);
        let abort_certificates =
            giving_up.tombstones.values().map(|t| t.signed().clone()).collect();
        let next = attempt.saturating_add(1);
        if next >= self.charter.manifest.deadlines.max_attempts {
            let why = Rejection::new(
                self.charter.manifest.floor_code(),
                format!("round {round} was given up after {next} attempts"),
            );
            return Ok(self.finish(cx, Outcome::Failed(why)));
        }
        Ok(self.gather(cx, round, next, abort_certificates))
    }

    /// An authority refuses for good. What another attempt may cure gives the attempt up, all else ends the
    /// job with the authority's reason; rejections that may pass are the driver's to repeat and never come here.
    fn refused(
        &mut self,
        cx: &Context<'_>,
        by: &Name,
        request: &Message,
        rejection: &Rejection,
    ) -> Vec<AggregatorOutput> {
        let current = self.requests().iter().any(|output| match output {
            Output::Send { to: Peer::Authority(name), message } => {
                name == by && message.to_wire() == request.to_wire()
            }
            _ => false,
        });
        // An authority withdraws its approval by a recovery, whichever phase the job is in.
        let is_withdrawn = rejection.code == Code::KeysRetired
            && matches!(request, Message::Register(_))
            && self.charter.manifest.authority(by).is_some()
            && self.outcome().is_none();
        if !current && !is_withdrawn {
            return Vec::new();
        }
        if self.outcome().is_some() {
            // It released its key, or has never heard of the job.
            self.not_closed(by);
            return Vec::new();
        }
        let why = format!("{by} refuses: {rejection}");
        let cause = || Rejection { detail: why.clone(), ..rejection.clone() };
        if let AggregatorPhase::Keying(keying) = &self.phase
            && !rejection.concerns.is_empty()
        {
            let holders = keying.keying.holders().to_vec();
            self.failed_call(&rejection.concerns);
            self.bar(&holders, &rejection.concerns);
            return self.call_again(cx);
        }
        if let AggregatorPhase::Promising(frozen) = &self.phase {
            let end = frozen.attempt.open.deadline_ms;
            let over = cx.now_ms >= end.saturating_add(self.charter.manifest.deadlines.key_ms);
            match rejection.code {
                // Someone's keys changed at an authority: whoever it names is out until it joins with a
                // later epoch, or every further attempt would be refused as well.
                Code::UnknownParty if !rejection.concerns.is_empty() => {
                    let roster = frozen.attempt.open.roster.clone();
                    self.bar(&roster, &rejection.concerns);
                }
                // An authority counts organisations, and this role names: with others there may be enough.
                Code::BelowFloor | Code::SetTooSmall => {}
                Code::NoCompanions => return self.lacks_companions(cx, rejection.clone()),
                // Overtaken by time, or by its own abort certificate: the next attempt may do better.
                Code::Expired if over => {}
                Code::Tombstoned | Code::RateLimited | Code::Unavailable => {}
                // By our clock the label's time is not over, so it will be over in every attempt.
                Code::Expired => {
                    let why = format!("{why}. Correct the clocks of {by} and of this aggregator");
                    return self.finish(cx, Outcome::Failed(Rejection::new(Code::Expired, why)));
                }
                _ => return self.finish(cx, Outcome::Failed(cause())),
            }
            return self.give_up(cx, &why);
        }
        self.finish(cx, Outcome::Failed(cause()))
    }

    /// Leaves out those of `named` that are still known by their entry in `roster`.
    fn bar(&mut self, roster: &[RosterEntry], named: &[Name]) {
        for entry in roster.iter().filter(|entry| named.contains(&entry.party)) {
            if let Some(joined) = self.parties.get_mut(&entry.party)
                && joined.entry == *entry
            {
                joined.active = false;
                joined.barred = true;
            }
        }
    }

    /// When this state wants to be woken, if time alone changes it.
    #[must_use]
    pub fn deadline_ms(&self) -> Option<u64> {
        let limits = &self.charter.manifest.deadlines;
        match &self.phase {
            AggregatorPhase::Gathering(gathering) => Some(match gathering.ready_ms {
                Some(ready) if self.charter.manifest.is_payments() => {
                    ready.saturating_add(limits.collect_ms)
                }
                Some(ready) => {
                    self.recall_ends_ms().unwrap_or_else(|| ready.saturating_add(limits.grace_ms))
                }
                None => self.patience_ends_ms(gathering.attempt),
            }),
            AggregatorPhase::Collecting(attempt) => Some(attempt.freeze_ms),
            AggregatorPhase::Promising(_) if self.charter.manifest.has_one_key() => None,
            AggregatorPhase::Promising(frozen) => {
                Some(frozen.attempt.open.deadline_ms.saturating_add(limits.key_ms))
            }
            AggregatorPhase::Keying(keying) => self.key_deadline(keying),
            AggregatorPhase::Carrying(_) => Some(self.abandonment_ms()),
            AggregatorPhase::Releasing(bound) => self.share_deadline(bound),
            _ => None,
        }
    }
}
