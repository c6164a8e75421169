//! A party's side: it trains once per round, encrypts once per label, and resends stored bytes.
//!
//! ```text
//! Idle --open--> Training --trained--> Sealing --sealed--> Sent --receipt--> Sent
//!   ^             |  \___ (stored plaintext: a retry skips training) ___/     |
//!   |             `--summed by an earlier job--> Summed                       |
//!   `------------------------------ result ------------------------------------'
//! ```
//!
//! In a threshold job it may also hold a share of the key: see `holder.rs`; in a masked job it unmasks sums: see `masking.rs`.

mod holder;
mod masking;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce};
use serde::{Deserialize, Serialize};

use super::authority::KeyMember;
use super::keying::{JobKey, PostWork};
use super::messages::{
    AlreadySummed, Join, KeyTranscript, ResultRecord, RoundFields, RoundOpen, ShareAsk,
};
use super::salt::{derive_salt, salt_model};
use super::totals::{TAG_KEY_ID, reject_untagged};
use super::{check_open, check_rounds};
use crate::checks::{Check, holds, is_disabled};
use crate::enrol::Enrolled;
use crate::internal::ACCEPTED_RESULT;
use crate::job::{AcceptanceMinimums, JobPackage, Manifest, RosterEntry};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer, settled};
use crate::rejection::{Code, Culprit, Rejection};
use crate::role::{Durability, Role};
use crate::sealed::checked::SearchTerms;
use crate::stored::{Record, Stored};
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, Receipt, SubmitExtension, SubmitHeader};
use crate::wire::{Name, Signed, Verified, decode};
use crate::workload::Purpose;

/// Work outside the machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartyWork {
    /// Compute this round's plaintext and store it durably.
    Train {
        /// Round.
        round: u32,
        /// Hash of the model state to start from.
        state: Hash,
    },
    /// Encrypt a stored plaintext and store the ciphertext durably.
    Seal {
        /// Round.
        round: u32,
        /// The label.
        label: Label,
        /// The nonce.
        nonce: Nonce,
        /// The plaintext.
        plaintext: BlobRef,
    },
    /// Make a post of the threshold key, and store the secret it leaves.
    Post(PostWork),
    /// Fetch the members' replies, check every proof, add them up, and store the partial decryption
    /// of their sum.
    Share {
        /// Round.
        round: u32,
        /// The label.
        label: Label,
        /// The frozen set, in roster order.
        members: Vec<KeyMember>,
    },
}

/// What a party handles.
#[derive(Clone, Debug)]
pub enum RoundPartyEvent {
    /// The aggregator opened an attempt.
    Open(Signed<RoundOpen>),
    /// [`PartyWork::Train`] is done.
    Trained {
        /// Round.
        round: u32,
        /// The plaintext: ring words, check slots included.
        plaintext: BlobRef,
    },
    /// [`PartyWork::Train`] is done, and an earlier job has summed the same values of the same round:
    /// `record` is its result, which this party accepted then.
    Summed {
        /// Round.
        round: u32,
        /// The earlier result.
        record: Signed<ResultRecord>,
    },
    /// The party gives the table of an earlier sum instead of its changed one: see
    /// [`companions`](crate::policy::companions). Only without noise, which must not be drawn twice.
    Retrain {
        /// Round.
        round: u32,
    },
    /// [`PartyWork::Seal`] is done.
    Sealed {
        /// The label.
        label: Label,
        /// The ciphertext.
        ciphertext: BlobRef,
    },
    /// As [`RoundPartyEvent::Sealed`], for an aggregator that accepts headers with an extension: `ciphertext` includes
    /// [`BLIND_BYTES`](crate::wire::submission::BLIND_BYTES) where the job [has them](Manifest::has_blinds).
    SealedWith {
        /// The label.
        label: Label,
        /// The ciphertext and what is behind it.
        ciphertext: BlobRef,
        /// What the header says beside it.
        extension: SubmitExtension,
    },
    /// The aggregator's receipt.
    Receipt(Signed<Receipt>),
    /// A round's result. `state` is the hash of the model state the driver computed from the sum.
    Result {
        /// The aggregator's record.
        record: Signed<ResultRecord>,
        /// Hash of the model state after the round.
        state: Hash,
    },
    /// What was posted to the threshold key so far.
    Key(KeyTranscript),
    /// [`PartyWork::Post`] is done and the secret it left is stored with this event.
    Posted {
        /// Hash of the call.
        call: Hash,
        /// The step.
        step: u16,
        /// The post.
        bytes: Vec<u8>,
    },
    /// The aggregator asks for a partial decryption.
    Share(ShareAsk),
    /// [`PartyWork::Share`] is done: the partial decryption, or which reply is wrong.
    Shared {
        /// The label.
        label: Label,
        /// The scheme's bytes, or the rejection of a reply.
        outcome: Result<BlobRef, Rejection>,
    },
    /// The aggregator has this party's answer to its last [`RoundPartyEvent::Share`].
    ShareTaken {
        /// The label.
        label: Label,
    },
    /// The party's keys were rotated: every open label is burned.
    Rotated(RosterEntry),
}

/// An output of this machine.
pub type PartyOutput = Output<Message, PartyWork>;

/// An attempt this party takes part in, all of whose fields were checked.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PartyAttempt {
    open: Verified<RoundOpen>,
    label: Label,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Sealing {
    task: PartyAttempt,
    nonce: Nonce,
    plaintext: BlobRef,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct SentSubmission {
    task: PartyAttempt,
    header: Verified<SubmitHeader>,
    receipt: Option<Verified<Receipt>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum PartyPhase {
    Idle,
    Training(PartyAttempt),
    Sealing(Sealing),
    Sent(Box<SentSubmission>),
    /// The values stand behind an earlier job's sum: they are not sent again.
    Summed(Box<Repeating>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Repeating {
    task: PartyAttempt,
    said: Verified<AlreadySummed>,
    earlier: ResultRecord,
}

/// One job at one party.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartyJob {
    me: RosterEntry,
    manifest: Manifest,
    hash: Hash,
    /// Hash of the last result record; zero before the first.
    head: Hash,
    next_round: u32,
    state: Hash,
    /// Plaintext of the current round, kept for its retries.
    plaintext: Option<(u32, BlobRef)>,
    /// Roots of all plaintexts ever submitted in this job, if it sums vectors.
    plaintexts: BTreeSet<Hash>,
    /// The one label this party accepted per attempt of the current round.
    labels: BTreeMap<u16, Label>,
    phase: PartyPhase,
    /// The job's threshold key; never replaced.
    key: Option<JobKey>,
    calling: Option<holder::HolderKeyCall>,
    sharing: Option<holder::SharedSet>,
    // Since format 3; see `SINCE_3`.
    /// Who stands behind exact counts.
    behind: Behind,
    /// Whether a sum that holds this party's values was opened for this job.
    opened: bool,
    /// The latest frozen set that this party promised to unmask.
    agreed: Option<masking::PreparedSet>,
    /// The latest key for masks that was used, and its label.
    masked: Option<(Hash, Label)>,
    /// The salt of model hashes. The driver recalls the first result to restore it.
    #[serde(skip)]
    salt: Option<Hash>,
    /// The id of the key for tags. The driver announces it in every run.
    #[serde(skip)]
    tag_key: Option<Hash>,
    /// The terms of the next round of checked trees. The driver announces them before every opening.
    #[serde(skip)]
    terms: Option<SearchTerms>,
}

/// The parties behind the exact counts of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Behind {
    /// Not the same in all rounds: the job has no exact counts, or is older than the promise.
    Any,
    /// Those of the first sum that this party is in.
    First,
    /// These.
    These(Vec<Name>),
}

impl Role for PartyJob {
    type Event = RoundPartyEvent;
    type Work = PartyWork;

    fn handle(
        self,
        cx: &mut Context<'_>,
        event: RoundPartyEvent,
    ) -> Result<(Self, Vec<PartyOutput>), Bug> {
        self.handle(cx, event)
    }

    fn pending(&self) -> Vec<PartyOutput> {
        self.requests()
    }

    /// After a crash, the party fetches openings and results again, and a repeated submission returns the same receipt.
    fn durability(event: &RoundPartyEvent) -> Durability {
        match event {
            RoundPartyEvent::Open(_) => Durability::WithNextStep,
            RoundPartyEvent::Receipt(_) | RoundPartyEvent::Result { .. } => Durability::Soon,
            _ => Durability::Now,
        }
    }

    fn is_heavy(event: &RoundPartyEvent) -> bool {
        matches!(
            event,
            RoundPartyEvent::Key(_)
                | RoundPartyEvent::Posted { .. }
                | RoundPartyEvent::Share(_)
                | RoundPartyEvent::Shared { .. }
        )
    }
}

impl Stored for PartyJob {
    const SINCE_1: usize = 4;
    const SINCE_3: usize = 4;

    fn archive(&mut self) -> Vec<Record> {
        core::mem::take(&mut self.plaintexts).iter().map(Record::submitted).collect()
    }

    fn recall(&mut self, record: &Record) {
        self.plaintexts.extend(record.as_submitted());
        if record.kind == ACCEPTED_RESULT && record.key == Record::result_key(0) {
            self.salt = decode(&record.value).ok().as_ref().map(derive_salt);
        }
        if record.kind == TAG_KEY_ID && self.manifest.allows_tags() {
            self.tag_key = decode(&record.value).ok();
        }
        if record.kind == SearchTerms::RECORD {
            self.terms = decode(&record.value).ok();
        }
    }
}

impl PartyJob {
    /// Joins a job whose manifest meets this party's minimums and is signed off by every authority.
    /// `state` is the hash of the initial model.
    ///
    /// # Errors
    /// [`Code::BelowMinima`], [`Code::BadManifest`], [`Code::BadSignature`].
    pub fn join(
        me: RosterEntry,
        minimums: &AcceptanceMinimums,
        package: &JobPackage,
        state: Hash,
    ) -> Result<Self, Rejection> {
        // The party has checked epsilon, for which it may have a limit of its own.
        minimums.check_running(&package.manifest)?;
        package.verify()?;
        check_rounds(&package.manifest)?;
        let one_set = package.manifest.counts_exactly() || package.manifest.workload.is_grouped();
        Ok(Self {
            me,
            hash: package.manifest.hash(),
            manifest: package.manifest.clone(),
            head: Hash([0; 32]),
            next_round: 0,
            state,
            plaintext: None,
            plaintexts: BTreeSet::new(),
            labels: BTreeMap::new(),
            phase: PartyPhase::Idle,
            key: None,
            calling: None,
            sharing: None,
            behind: if one_set { Behind::First } else { Behind::Any },
            opened: false,
            agreed: None,
            masked: None,
            salt: None,
            tag_key: None,
            terms: None,
        })
    }

    /// The message that asks to be invited.
    #[must_use]
    pub fn join_message(&self, cx: &Context<'_>, certificates: Vec<Signed<Enrolled>>) -> Message {
        let join = Join { manifest: self.hash, entry: self.me.clone(), certificates };
        join.signed(cx.identity)
    }

    /// The manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// This party's keys.
    #[must_use]
    pub const fn me(&self) -> &RosterEntry {
        &self.me
    }

    /// The first round without a result yet.
    #[must_use]
    pub const fn next_round(&self) -> u32 {
        self.next_round
    }

    /// Returns the hash that identifies the job's result. Plain sums have no model, so their hash is that of the last result
    /// record, which covers the job and all its sums.
    #[must_use]
    pub fn result_hash(&self) -> Hash {
        match self.manifest.workload.purpose(0) {
            Some(crate::workload::Purpose::Sum) => self.head,
            _ => self.state,
        }
    }

    /// Hash of the model state after the last result.
    #[must_use]
    pub const fn state(&self) -> Hash {
        self.state
    }

    /// The label of the attempt this party takes part in.
    #[must_use]
    pub fn entered(&self) -> Option<Label> {
        self.attempt().map(|task| task.label)
    }

    fn attempt(&self) -> Option<&PartyAttempt> {
        match &self.phase {
            PartyPhase::Idle => None,
            PartyPhase::Training(task) => Some(task),
            PartyPhase::Sealing(sealing) => Some(&sealing.task),
            PartyPhase::Sent(sent) => Some(&sent.task),
            PartyPhase::Summed(repeating) => Some(&repeating.task),
        }
    }

    /// Returns the hash of the last result and the label of this party's attempt, if that is tagged.
    #[doc(hidden)]
    #[must_use]
    pub fn tagged_attempt(&self) -> Option<(Hash, Label)> {
        let tagged = self.attempt().filter(|task| self.manifest.is_tagged(&task.open.fields));
        tagged.map(|task| (self.head, task.label))
    }

    /// Returns the terms of this party's attempt of checked trees.
    #[doc(hidden)]
    #[must_use]
    pub const fn search_terms(&self) -> Option<SearchTerms> {
        self.terms
    }

    /// Checks that the next result may come without a tag (P16).
    ///
    /// # Errors
    /// [`Code::CheckSlot`] if this party is in a tagged attempt, and the result is of that attempt or names this party.
    #[doc(hidden)]
    pub fn check_untagged(&self, record: &ResultRecord) -> Result<(), Rejection> {
        let is_own = |(_, label)| label == record.label || record.members.contains(&self.me.party);
        if holds(Check::SumTag, !self.tagged_attempt().is_some_and(is_own)) {
            return Ok(());
        }
        Err(reject_untagged(record.round))
    }

    /// Returns whether an attempt is under a key that this party has, or under none if it has no threshold key.
    fn has_key(&self, fields: &RoundFields) -> bool {
        fields.key == self.key_id() || Some(fields.key) == self.tag_key
    }

    /// The open attempt, if it asks for exact counts, and who will stand behind them: all that it invites.
    #[must_use]
    pub fn counts_with(&self) -> Option<(RoundFields, &[RosterEntry])> {
        let is_counting = self.behind != Behind::Any && !self.manifest.workload.is_grouped();
        let task = self.attempt().filter(|_| is_counting)?;
        Some((task.open.fields, &task.open.roster))
    }

    /// Returns whether this job has opened a sum that contains this party's values.
    #[must_use]
    pub const fn has_opened_sum(&self) -> bool {
        self.opened
    }

    /// Whether an earlier job's sum may still be taken over: not once one of this job was opened, and never in a job
    /// with a proved bound or checked trees.
    #[must_use]
    pub const fn takes_over(&self) -> bool {
        !self.opened && !self.manifest.proves_bound() && !self.manifest.is_checked()
    }

    /// Round and attempt that were entered last, if the round has no result yet.
    #[must_use]
    pub fn undecided(&self) -> Option<(u32, u16)> {
        self.labels.keys().next_back().map(|attempt| (self.next_round, *attempt))
    }

    /// The earlier result that this party named in place of its values, while it waits for the others.
    #[must_use]
    pub const fn earlier(&self) -> Option<&ResultRecord> {
        match &self.phase {
            PartyPhase::Summed(repeating) => Some(&repeating.earlier),
            _ => None,
        }
    }

    /// Name of the state, for reports.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        match &self.phase {
            PartyPhase::Idle => "Idle",
            PartyPhase::Training(_) => "Training",
            PartyPhase::Sealing(_) => "Sealing",
            PartyPhase::Sent(sent) if sent.receipt.is_none() => "Sent",
            PartyPhase::Sent(_) => "Acked",
            PartyPhase::Summed(_) => "Summed",
        }
    }

    /// Work or a submission this state still waits for: done after every change and again after a
    /// restart.
    #[must_use]
    pub fn requests(&self) -> Vec<PartyOutput> {
        let mut outputs = self.holder_requests();
        outputs.extend(self.round_requests());
        outputs
    }

    fn round_requests(&self) -> Vec<PartyOutput> {
        match &self.phase {
            PartyPhase::Idle => Vec::new(),
            PartyPhase::Training(task) => vec![Output::Work(PartyWork::Train {
                round: task.open.fields.round,
                state: self.state,
            })],
            // Keys for another attempt were made meanwhile: this one is over.
            PartyPhase::Sealing(sealing) if !self.has_key(&sealing.task.open.fields) => Vec::new(),
            PartyPhase::Sealing(sealing) => vec![Output::Work(PartyWork::Seal {
                round: sealing.task.open.fields.round,
                label: sealing.task.label,
                nonce: sealing.nonce,
                plaintext: sealing.plaintext,
            })],
            PartyPhase::Sent(sent) if sent.receipt.is_none() => vec![Output::Send {
                to: Peer::Aggregator,
                message: Message::Submit(sent.header.signed().clone()),
            }],
            PartyPhase::Sent(_) => Vec::new(),
            // Sent again while it waits: the answer tells when the others' values differ.
            PartyPhase::Summed(repeating) => vec![Output::Send {
                to: Peer::Aggregator,
                message: Message::Summed(repeating.said.signed().clone()),
            }],
        }
    }

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        event: RoundPartyEvent,
    ) -> Result<(Self, Vec<PartyOutput>), Bug> {
        let mut next = self.clone();
        let outcome = match event {
            RoundPartyEvent::Open(open) => next.open(cx, &open),
            RoundPartyEvent::Trained { round, plaintext } => next.trained(cx, round, plaintext),
            RoundPartyEvent::Summed { round, record } => next.summed(cx, round, record),
            RoundPartyEvent::Retrain { round } => Ok(next.retrain(round)),
            RoundPartyEvent::Sealed { label, ciphertext } => {
                return next.sealed(cx, label, ciphertext, None).map(|outputs| (next, outputs));
            }
            RoundPartyEvent::SealedWith { label, ciphertext, extension } => {
                let sealed = next.sealed(cx, label, ciphertext, Some(extension));
                return sealed.map(|outputs| (next, outputs));
            }
            RoundPartyEvent::Receipt(receipt) => next.receipt(&receipt),
            RoundPartyEvent::Result { record, state } => next.result(&record, state),
            RoundPartyEvent::Key(transcript) => next.key(&transcript),
            RoundPartyEvent::Posted { call, step, bytes } => Ok(next.posted(cx, call, step, bytes)),
            RoundPartyEvent::Share(ask) => next.share(cx, &ask),
            RoundPartyEvent::Shared { label, outcome } => {
                return next.shared(cx, label, outcome).map(|outputs| (next, outputs));
            }
            RoundPartyEvent::ShareTaken { label } => {
                next.share_taken(label);
                Ok(Vec::new())
            }
            RoundPartyEvent::Rotated(entry) => {
                return next.rotated(entry).map(|outputs| (next, outputs));
            }
        };
        Ok(settled(self, next, outcome))
    }

    fn open(
        &mut self,
        cx: &mut Context<'_>,
        open: &Signed<RoundOpen>,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        let checked = check_open(&self.manifest, open)?;
        let (open, label) = (checked.open, checked.label);
        let fields = open.fields;
        let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
        // P4
        if !open.roster.contains(&self.me) {
            return Err(Rejection::new(Code::BadRoster, "this party is not invited with its keys"));
        }
        if fields.round != self.next_round {
            return Err(Rejection::new(
                Code::OutOfOrder,
                format!("round {} is open, round {} is next here", fields.round, self.next_round),
            ));
        }
        // P10: an aggregator of before invites whoever is there, and is not to blame.
        // P12: so it is with the group that a party is in.
        let check =
            if self.manifest.workload.is_grouped() { Check::OneGroup } else { Check::OneSet };
        if let Behind::These(set) = &self.behind
            && !holds(check, open.roster.iter().map(|entry| &entry.party).eq(set))
        {
            return Err(Rejection::new(
                Code::BadRoster,
                "the invited parties differ from those of this party's first sum, which the job must keep",
            ));
        }
        // P5
        if !holds(Check::ModelHash, self.follows_own_model(&fields)) {
            return Err(blame(
                Code::ModelMismatch,
                "the model is not the one that follows from the last opened sum",
            ));
        }
        // P9: under a key that this party checked itself.
        if !holds(Check::Label, self.has_key(&fields)) {
            return Err(Rejection::new(
                Code::BadKey,
                "the round is under a key not checked here yet",
            ));
        }
        if self.manifest.is_masked() {
            self.check_masks(&open, &label)?;
        }
        // P7
        match self.labels.get(&fields.attempt) {
            Some(known) if *known == label => return Ok(self.requests()),
            Some(_) if !is_disabled(Check::LabelOnce) => {
                return Err(blame(Code::LabelUsed, "a second label for one attempt"));
            }
            _ => {}
        }
        if self.labels.keys().next_back().is_some_and(|last| fields.attempt < *last) {
            return Err(Rejection::new(Code::OutOfOrder, "a later attempt was opened before"));
        }
        self.labels.insert(fields.attempt, label);
        self.masked = self.manifest.is_masked().then_some((fields.key, label));
        let task = PartyAttempt { open, label };
        // P14: noise that is drawn anew averages out.
        let is_new = |known: &(u32, BlobRef)| known.0 != fields.round;
        self.phase = match self.plaintext {
            Some(known) if !holds(Check::SameValues, is_new(&known)) => {
                PartyPhase::Sealing(Sealing { task, nonce: fresh_nonce(cx), plaintext: known.1 })
            }
            _ => PartyPhase::Training(task),
        };
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "round.entered",
            fields.round,
            fields.attempt,
            format!("{label:?}"),
        ))];
        outputs.extend(self.requests());
        Ok(outputs)
    }

    /// Returns whether a round starts from this party's model and last result.
    fn follows_own_model(&self, fields: &RoundFields) -> bool {
        let hash = |salt| {
            let model = salt_model(salt, fields.purpose, self.state, self.head);
            if self.manifest.is_checked() {
                self.terms.map(|terms| terms.bind(model))
            } else {
                Some(model)
            }
        };
        fields.previous_result == self.head
            && [self.salt, None].map(hash).contains(&Some(fields.model))
    }

    fn trained(
        &mut self,
        cx: &mut Context<'_>,
        round: u32,
        plaintext: BlobRef,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        let PartyPhase::Training(task) = &self.phase else {
            return Ok(Vec::new());
        };
        if task.open.fields.round != round {
            return Ok(Vec::new());
        }
        // P8: no second sum over the same vector, whatever the round. A training goes on with the same
        // weights where a party has nothing new to learn: leaving it out would bend the model, and the
        // sums of its rounds tell hardly more by it (SECURITY.md).
        if self.manifest.workload.purpose(round) == Some(Purpose::Sum) {
            if !holds(Check::LabelOnce, !self.plaintexts.contains(&plaintext.root)) {
                return Err(Rejection::new(
                    Code::LabelReuse,
                    "this plaintext was submitted in an earlier round of the job",
                ));
            }
            self.plaintexts.insert(plaintext.root);
        }
        self.plaintext = Some((round, plaintext));
        self.phase =
            PartyPhase::Sealing(Sealing { task: task.clone(), nonce: fresh_nonce(cx), plaintext });
        // The noise of this round is drawn and stored with the plaintext: from here on it counts.
        let mut outputs: Vec<PartyOutput> =
            self.manifest.list_upload_charges(round).into_iter().map(Output::Charge).collect();
        outputs.extend(self.requests());
        Ok(outputs)
    }

    /// Forgets the plaintext of an attempt that every authority gave up.
    fn retrain(&mut self, round: u32) -> Vec<PartyOutput> {
        let PartyPhase::Sealing(sealing) = &self.phase else { return Vec::new() };
        if sealing.task.open.fields.round == round && self.manifest.privacy.noise().is_none() {
            self.plaintext = None;
            self.phase = PartyPhase::Training(sealing.task.clone());
        }
        self.requests()
    }

    /// The round's values were given to an earlier job: they are named instead of sent.
    fn summed(
        &mut self,
        cx: &Context<'_>,
        round: u32,
        record: Signed<ResultRecord>,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        let PartyPhase::Training(task) = &self.phase else {
            return Ok(Vec::new());
        };
        if task.open.fields.round != round {
            return Ok(Vec::new());
        }
        if !holds(Check::NoGap, self.takes_over()) {
            return Err(Rejection::new(
                Code::LabelReuse,
                "an earlier job's sum is taken over only before the first one of this job is opened, and not with prove_bound",
            ));
        }
        let earlier = record.verify(&self.manifest.aggregator)?;
        let (label, party) = (task.label, self.me.party.clone());
        let said = Signed::sign(AlreadySummed { label, party, record }, cx.identity);
        let repeating = Repeating { task: task.clone(), said, earlier: (*earlier).clone() };
        self.phase = PartyPhase::Summed(Box::new(repeating));
        Ok(self.requests())
    }

    fn sealed(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        ciphertext: BlobRef,
        extension: Option<SubmitExtension>,
    ) -> Result<Vec<PartyOutput>, Bug> {
        let PartyPhase::Sealing(sealing) = &self.phase else {
            return Ok(Vec::new());
        };
        if sealing.task.label != label || !self.has_key(&sealing.task.open.fields) {
            return Ok(Vec::new());
        }
        let round = sealing.task.open.fields.round;
        let full = ciphertext.len + self.manifest.count_trimmed_bytes(round, ciphertext.len);
        if self.manifest.upload_bytes(&sealing.task.open.fields, extension.is_some()) != Ok(full) {
            return Err(Bug("the ciphertext has another length than the job fixes".into()));
        }
        let header = SubmitHeader {
            scheme: self.manifest.scheme,
            manifest: self.hash,
            label,
            party: self.me.party.clone(),
            epoch: self.me.epoch,
            nonce: sealing.nonce,
            ciphertext,
        };
        let header = match extension {
            Some(extension) => Signed::sign_extended(header, extension, cx.identity),
            None => Signed::sign(header, cx.identity),
        };
        self.phase = PartyPhase::Sent(Box::new(SentSubmission {
            task: sealing.task.clone(),
            header,
            receipt: None,
        }));
        Ok(self.requests())
    }

    fn receipt(&mut self, receipt: &Signed<Receipt>) -> Result<Vec<PartyOutput>, Rejection> {
        let receipt = receipt.verify(&self.manifest.aggregator)?;
        let PartyPhase::Sent(sent) = &mut self.phase else {
            return Ok(Vec::new());
        };
        if receipt.label != sent.task.label || receipt.party != self.me.party {
            return Ok(Vec::new());
        }
        if receipt.header != sent.header.hash() {
            return Err(Rejection::new(Code::WrongLabel, "a receipt for another submission")
                .blaming(Culprit::Aggregator));
        }
        sent.receipt = Some(receipt);
        let fields = sent.task.open.fields;
        Ok(vec![Output::Log(AuditEvent::of("receipt.held", fields.round, fields.attempt, ""))])
    }

    fn result(
        &mut self,
        record: &Signed<ResultRecord>,
        state: Hash,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        let record = record.verify(&self.manifest.aggregator)?;
        if record.hash() == self.head {
            return Ok(Vec::new());
        }
        let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
        // Old links come again on a bad network; only a second link in one place is a lie.
        if record.manifest != self.hash || record.round != self.next_round {
            return Err(Rejection::new(
                Code::OutOfOrder,
                "the result is not the next link of the chain",
            ));
        }
        if record.previous != self.head {
            return Err(blame(
                Code::OutOfOrder,
                "the result does not follow this party's last result",
            ));
        }
        // An attempt is known by the one label entered for it, and all before the last one entered
        // were given up by every authority.
        let entered = self.labels.get(&record.attempt);
        if entered.is_some_and(|label| *label != record.label) {
            return Err(blame(Code::WrongLabel, "the sum is of a second label of its attempt"));
        }
        if self.labels.keys().next_back().is_some_and(|last| record.attempt < *last) {
            return Err(blame(Code::Tombstoned, "the sum is of an attempt that was given up"));
        }
        if !record.members.is_sorted_by(|a, b| a < b) {
            return Err(blame(Code::BadRoster, "members are not sorted and distinct"));
        }
        let size = u32::try_from(record.members.len()).unwrap_or(u32::MAX);
        if !holds(Check::Floor, size >= self.manifest.floor()) {
            return Err(blame(
                self.manifest.floor_code(),
                "a sum of fewer members than the minimum",
            ));
        }
        if let PartyPhase::Sent(sent) = &self.phase
            && sent.receipt.is_some()
            && sent.task.label == record.label
            && !record.members.contains(&self.me.party)
        {
            return Err(blame(Code::ReceiptBroken, "a receipt was given, yet the sum omits us"));
        }
        if let PartyPhase::Summed(repeating) = &self.phase
            && repeating.task.label == record.label
            && record.members.contains(&self.me.party)
            && (record.sum != repeating.earlier.sum || record.members != repeating.earlier.members)
        {
            return Err(blame(
                Code::WrongLabel,
                "the sum includes this party, but is not the earlier sum that it named",
            ));
        }
        // P11: a round that this party never entered has no sum that it stands behind.
        let included = record.members.contains(&self.me.party);
        // Of another group's sum this party knows the members alone.
        let is_own = |set: &[Name]| {
            !self.manifest.workload.is_grouped()
                || record.members.iter().any(|member| set.contains(member))
        };
        if let Behind::These(set) = &self.behind
            && is_own(set)
            && !holds(Check::NoGap, entered.is_some() && record.members == *set)
        {
            return Err(Rejection::new(
                Code::OutOfOrder,
                "the result claims exact counts for a round that lacks some parties of the first rounds",
            ));
        }
        if self.behind == Behind::First && entered.is_some() && included {
            self.behind = Behind::These(record.members.clone());
        }
        self.opened |= included
            && matches!(&self.phase, PartyPhase::Sent(sent) if sent.task.label == record.label);
        if record.round == 0 {
            self.salt = Some(derive_salt(record.signed()));
        }
        self.head = record.hash();
        self.next_round = record.round.saturating_add(1);
        self.state = state;
        self.labels = BTreeMap::new();
        self.plaintext = None;
        self.phase = PartyPhase::Idle;
        self.sharing = None;
        self.agreed = None;
        Ok(vec![Output::Log(AuditEvent::of(
            "result.accepted",
            record.round,
            record.attempt,
            format!("{size} members"),
        ))])
    }

    fn rotated(&mut self, entry: RosterEntry) -> Result<Vec<PartyOutput>, Bug> {
        if entry == self.me {
            return Ok(Vec::new());
        }
        if entry.party != self.me.party || entry.epoch <= self.me.epoch {
            return Err(Bug("a rotation keeps the name and raises the epoch".into()));
        }
        let note = format!("epoch {}", entry.epoch);
        self.me = entry;
        // A share belongs to the keys it was sealed to: this party answers for it no more. In a masked job it has new ones in the
        // next attempt, and must not answer twice in a round.
        self.sharing = self.sharing.take().filter(|_| self.manifest.is_masked());
        if let Some(sharing) = &mut self.sharing {
            sharing.give_up();
        }
        self.agreed = None;
        self.calling = None;
        // The labels stay burned: only a later attempt, with the new keys in its roster, is entered.
        self.phase = PartyPhase::Idle;
        Ok(vec![Output::Log(AuditEvent::job("key.rotated", note))])
    }
}

fn fresh_nonce(cx: &mut Context<'_>) -> Nonce {
    let mut nonce = [0; 16];
    cx.rng.fill_bytes(&mut nonce);
    Nonce(nonce)
}

/// Name of a party, for drivers that only hold its job.
impl PartyJob {
    /// The plaintext of the round under way, once it is stored.
    #[must_use]
    pub fn plaintext(&self) -> Option<BlobRef> {
        self.plaintext.map(|(_, plaintext)| plaintext)
    }

    /// This party's id.
    #[must_use]
    pub const fn name(&self) -> &Name {
        &self.me.party
    }
}
