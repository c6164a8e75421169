//! The aggregator's side of a vertical job: it orders epochs and batches, and passes on what it cannot
//! read.
//!
//! ```text
//! Registering -> Gathering -> Mixing -> Aligning -> Gathering
//!
//!                Gathering -> Mixing -> Collecting -> Bound -> Collecting ... -> Gathering ... Finished
//!                    ^           |          |  ^
//!                    `-----------'----------'  `--- the same batch again, under a new label
//! ```
//!
//! A batch whose set is frozen is never given up: its keys may have left. One that waits for a party
//! too long is repeated under a new label; after the last attempt the epoch ends, and the next begins
//! without that party. One that says that it takes no part is waited for no longer, and where nobody comes
//! for as long as all attempts take, the job ends.

mod epochs;
mod frame;
mod leaving;
mod opening;
mod status;
mod submissions;
mod transfer;
mod trees;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use serde::{Deserialize, Serialize};

use super::messages::{
    BatchFreeze, BatchOpen, Commit, EpochOpen, Gradient, LeafRelay, ProductAsk, ProductKey, Ready,
    ScoreKey, SeedShare, VerticalMessage, root_of,
};
use super::{ScoreExposure, spec};
use crate::aggregator::{ApprovedManifest, Departures};
use crate::enrol::Enrolled;
use crate::job::{Approval, JobPackage, Manifest, Outcome, RosterEntry};
use crate::machine::{AuditEvent, Bug, Context, Output, settled};
use crate::rejection::{Code, Rejection};
use crate::round::messages::Join;
use crate::stored::Stored;
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, SubmitHeader};
use crate::wire::{Name, Signed, Verified};

/// Most bytes of one sealed message.
const MAX_SEALED: usize = 3 << 20;

/// Work outside the machine: check the label holder's list of common tags, and store it for the parties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommonTags {
    /// The label under which the list was submitted.
    pub label: Label,
    /// The label holder.
    pub holder: Name,
    /// The list.
    pub list: BlobRef,
}

/// An output of this machine.
pub type VerticalAggregatorOutput = Output<Message, CommonTags>;

/// What the aggregator handles.
#[derive(Clone, Debug)]
pub enum VerticalAggregatorEvent {
    /// A message of a party or an authority.
    Message(Box<Message>),
    /// An authority refused a request for good.
    Refused {
        /// Who.
        by: Name,
        /// Its answer.
        refusal: Rejection,
    },
    /// [`CommonTags`] is done: the common tags, or who submitted a list that is none.
    CommonStored {
        /// The label.
        label: Label,
        /// The common tags.
        outcome: Result<BlobRef, Rejection>,
    },
    /// Time passed.
    Wake,
    /// The operator ends the job.
    Cancel,
    /// The job is unsafe to continue.
    Fail(Rejection),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct VerticalMember {
    entry: RosterEntry,
    /// All authorities' of these keys.
    certificates: Vec<Signed<Enrolled>>,
    active: bool,
    ready: Option<Verified<Ready>>,
    /// The features it stored, where a job has them sent once.
    features: Option<Verified<SubmitHeader>>,
    gradient: Option<Signed<Gradient>>,
}

/// An epoch whose order is being mixed, or was.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Epoch {
    open: Verified<EpochOpen>,
    /// Of all parties in the roster.
    certificates: Vec<Signed<Enrolled>>,
    commits: BTreeMap<Name, Verified<Commit>>,
    /// By receiver, then sender.
    shares: BTreeMap<Name, BTreeMap<Name, Verified<SeedShare>>>,
    until_ms: u64,
}

impl Epoch {
    fn committed(&self) -> bool {
        self.commits.len() == self.open.roster.len()
    }

    fn signed_commits(&self) -> Vec<Signed<Commit>> {
        self.commits.values().map(|commit| commit.signed().clone()).collect()
    }

    /// Root over all commitments: what fixes the permutation.
    fn permutation(&self) -> Hash {
        root_of(&self.signed_commits())
    }

    fn complete(&self) -> bool {
        let others = self.open.roster.len().saturating_sub(1);
        self.shares.len() == self.open.roster.len()
            && self.shares.values().all(|shares| shares.len() == others)
    }

    /// Whether a party owes nothing to this epoch's order.
    fn has(&self, party: &Name) -> bool {
        self.commits.contains_key(party)
            && (!self.committed()
                || self.open.roster.iter().filter(|to| to.party != *party).all(|to| {
                    self.shares.get(&to.party).is_some_and(|shares| shares.contains_key(party))
                }))
    }
}

/// A batch that takes submissions, or did.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct OpenBatch {
    epoch: Epoch,
    open: Verified<BatchOpen>,
    label: Label,
    headers: BTreeMap<Name, Verified<SubmitHeader>>,
}

/// A batch whose set is frozen.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct FrozenBatch {
    batch: OpenBatch,
    freeze: Verified<BatchFreeze>,
    score_keys: BTreeMap<Name, Verified<ScoreKey>>,
    asks: BTreeMap<Name, Verified<ProductAsk>>,
    product_keys: BTreeMap<Name, Verified<ProductKey>>,
    gradients: BTreeMap<Name, Verified<Gradient>>,
    /// A tree's relay. It is long and is not stored, because the first authority repeats it after a restart.
    #[serde(skip)]
    relay: Option<Arc<Verified<LeafRelay>>>,
}

impl FrozenBatch {
    /// Bytes of the sealed messages of this batch: keys, requests and gradients.
    fn sealed(&self) -> usize {
        let scores = self.score_keys.values().map(|key| key.sealed.len());
        let asks = self.asks.values().map(|ask| ask.sealed.len());
        let products = self.product_keys.values().map(|key| key.sealed.len());
        let gradients = self.gradients.values().map(|gradient| gradient.sealed.len());
        let relay = self.relay.iter().map(|relay| relay.sealed.len());
        scores.chain(asks).chain(products).chain(gradients).chain(relay).sum()
    }
}

/// An alignment whose group key is mixed.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Aligning {
    epoch: Epoch,
    label: Label,
    headers: BTreeMap<Name, Verified<SubmitHeader>>,
}

/// An alignment that is done.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct FinishedAlignment {
    epoch: Epoch,
    common: BlobRef,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "one per job, and mostly the largest one")]
enum VerticalPhase {
    Registering,
    /// Waiting for parties; when enough were there.
    Gathering(Option<u64>),
    Mixing(Epoch),
    Aligning(Aligning),
    Collecting(OpenBatch),
    Bound(FrozenBatch),
    Finished(Outcome),
}

/// Where a vertical job stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerticalStatus {
    /// Name of the phase.
    pub phase: crate::job::JobPhase,
    /// Epoch, from 0.
    pub epoch: u32,
    /// Batch of the epoch.
    pub batch: u32,
    /// Attempt of the batch.
    pub attempt: u16,
    /// Batches opened so far.
    pub opened: u64,
    /// Batches of the whole job; 0 before its parties have compared their rows.
    pub batches: u32,
    /// Parties that take part.
    pub parties: Vec<Name>,
    /// Parties waited for.
    pub missing: Vec<Name>,
    /// Parties that said that they take no part, with their reasons.
    pub left: Vec<(Name, Code)>,
}

/// One vertical job at the aggregator.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerticalAggregatorJob {
    charter: ApprovedManifest,
    parties: BTreeMap<Name, VerticalMember>,
    aligned: Option<FinishedAlignment>,
    shown: ScoreExposure,
    epoch: u32,
    mix: u16,
    opened: u64,
    phase: VerticalPhase,
    // Since format 1 of stored machines.
    /// Parties that left, by name.
    departures: Departures,
    /// Since when parties are waited for; 0 in a state of format 1.
    waiting_since_ms: u64,
    // Since format 5.
    /// The uploads of an alignment by oblivious transfer. While the group key is mixed, these are the offers.
    transfer: Vec<Verified<SubmitHeader>>,
}

impl Stored for VerticalAggregatorJob {
    const SINCE_1: usize = 3;
    const SINCE_3: usize = 1;
    const SINCE_5: usize = 1;
}

impl VerticalAggregatorJob {
    /// A new job; asks every authority to approve it.
    ///
    /// # Errors
    /// [`Code::BadManifest`].
    pub fn create(
        cx: &Context<'_>,
        manifest: Manifest,
    ) -> Result<(Self, Vec<VerticalAggregatorOutput>), Rejection> {
        let charter = ApprovedManifest::new(cx, manifest)?;
        spec(&charter.manifest)?;
        let mut outputs = vec![Output::Log(charter.created())];
        let job = Self {
            charter,
            parties: BTreeMap::new(),
            aligned: None,
            shown: ScoreExposure::default(),
            epoch: 0,
            mix: 0,
            opened: 0,
            phase: VerticalPhase::Registering,
            departures: Departures::default(),
            waiting_since_ms: cx.now_ms,
            transfer: Vec::new(),
        };
        outputs.extend(job.requests());
        Ok((job, outputs))
    }

    /// The manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.charter.manifest
    }

    /// Every authority's approval, in manifest order; `None` before all are there.
    #[must_use]
    pub fn approvals(&self) -> Option<Vec<Signed<Approval>>> {
        self.charter.approvals()
    }

    /// The manifest with every authority's approval; `None` before all are there.
    #[must_use]
    pub fn package(&self) -> Option<JobPackage> {
        self.charter.package()
    }

    /// Whether a party has ever joined, gone or not.
    #[must_use]
    pub fn has_joined(&self, party: &Name) -> bool {
        self.parties.contains_key(party)
    }

    /// How the job ended, if it did.
    #[must_use]
    pub const fn outcome(&self) -> Option<&Outcome> {
        match &self.phase {
            VerticalPhase::Finished(outcome) => Some(outcome),
            _ => None,
        }
    }

    /// When [`VerticalAggregatorEvent::Wake`] is due.
    #[must_use]
    pub fn deadline_ms(&self) -> Option<u64> {
        match &self.phase {
            VerticalPhase::Gathering(Some(ready)) => {
                Some(ready.saturating_add(self.charter.manifest.deadlines.grace_ms))
            }
            VerticalPhase::Gathering(None) => Some(self.patience_ends_ms()),
            VerticalPhase::Bound(bound) if self.waits_for_holder(bound) => {
                Some(self.receiver_deadline_ms(bound))
            }
            VerticalPhase::Mixing(epoch) => Some(epoch.until_ms),
            // Once all tags are there, nobody is waited for.
            VerticalPhase::Aligning(aligning) => {
                (!self.list_owing(aligning).is_empty()).then_some(aligning.epoch.until_ms)
            }
            VerticalPhase::Collecting(batch) => Some(batch.open.deadline_ms),
            VerticalPhase::Registering | VerticalPhase::Bound(_) | VerticalPhase::Finished(_) => {
                None
            }
        }
    }

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        event: VerticalAggregatorEvent,
    ) -> Result<(Self, Vec<VerticalAggregatorOutput>), Bug> {
        let mut next = self.clone();
        next.renew_waits(cx);
        let outcome = match event {
            VerticalAggregatorEvent::Message(message) => next.message(cx, *message),
            VerticalAggregatorEvent::Refused { by, refusal: rejection } => {
                Ok(next.refused(&by, rejection))
            }
            VerticalAggregatorEvent::CommonStored { label, outcome } => {
                Ok(next.intersected(cx, label, outcome))
            }
            VerticalAggregatorEvent::Wake => next.wake(cx),
            VerticalAggregatorEvent::Cancel => Ok(next.finish(Outcome::Cancelled)),
            VerticalAggregatorEvent::Fail(why) => Ok(next.finish(Outcome::Failed(why))),
        };
        Ok(settled(self, next, outcome))
    }

    fn message(
        &mut self,
        cx: &Context<'_>,
        message: Message,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        match message {
            Message::Approval(approval) => self.approval(cx, &approval),
            Message::Join(join) => self.join(cx, &join),
            Message::Leave(leave) => self.leave(cx, &leave),
            Message::Submit(header) => self.submit(cx, &header),
            Message::Vertical(message) => match message {
                VerticalMessage::Ready(ready) => self.ready(cx, &ready),
                VerticalMessage::Commit(commit) => self.commit(&commit),
                VerticalMessage::SeedShare(share) => self.seed_share(cx, &share),
                VerticalMessage::ScoreKey(key) => self.score_key(cx, &key),
                VerticalMessage::Relay(relay) => self.take_relay(&relay),
                VerticalMessage::ProductAsk(ask) if self.has_trees() => self.leaf_ask(&ask),
                VerticalMessage::Scored(done) if self.has_trees() => self.step_done(cx, &done),
                VerticalMessage::ProductAsk(ask) => self.product_ask(&ask),
                VerticalMessage::ProductKey(key) => self.product_key(cx, &key),
                VerticalMessage::Gradient(gradient) => self.gradient(cx, &gradient),
                VerticalMessage::Scored(scored) => self.scored(cx, &scored),
                VerticalMessage::ScoreAsk(_)
                | VerticalMessage::Leaves(_)
                | VerticalMessage::Unused3
                | VerticalMessage::Unused4 => Err(Rejection::new(
                    Code::WrongState,
                    "an aggregator does not accept this message",
                )),
            },
            _ => Err(Rejection::new(
                Code::WrongState,
                "this job's aggregator does not accept this message",
            )),
        }
    }

    fn finish(&mut self, outcome: Outcome) -> Vec<VerticalAggregatorOutput> {
        if self.outcome().is_some() {
            return Vec::new();
        }
        let note = match &outcome {
            Outcome::Done => "done".to_owned(),
            Outcome::Cancelled => "cancelled".to_owned(),
            Outcome::Failed(rejection) => rejection.to_string(),
        };
        self.phase = VerticalPhase::Finished(outcome);
        self.transfer.clear();
        vec![Output::Log(AuditEvent::job("job.finished", note))]
    }

    fn approval(
        &mut self,
        cx: &Context<'_>,
        approval: &Signed<Approval>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let complete = self.charter.approve(approval)?;
        if !matches!(self.phase, VerticalPhase::Registering) || !complete {
            return Ok(Vec::new());
        }
        let mut outputs = vec![Output::Log(AuditEvent::job("job.approved", "by every authority"))];
        outputs.extend(self.gather(cx));
        Ok(outputs)
    }

    fn join(
        &mut self,
        cx: &Context<'_>,
        join: &Signed<Join>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let claimed = join.peek()?;
        let join = join.verify(&claimed.entry.verify)?;
        if self.outcome().is_some() {
            return Err(Rejection::new(Code::WrongState, "the job is over"));
        }
        join.check(&self.charter.manifest)?;
        let entry = &join.entry;
        if spec(&self.charter.manifest)?.block(&entry.party).is_none() {
            return Err(Rejection::new(
                Code::UnknownParty,
                "the job names no columns of this party",
            ));
        }
        match self.parties.get_mut(&entry.party) {
            Some(known) if known.entry.epoch > entry.epoch => {
                return Err(Rejection::new(Code::LabelReuse, "these keys were rotated away"));
            }
            Some(known) if known.entry == *entry => {
                if core::mem::replace(&mut known.active, true) {
                    return Ok(Vec::new());
                }
            }
            // Authorities take one upload of a party's features for the whole job.
            Some(known) if known.features.is_some() => {
                return Err(Rejection::new(
                    Code::LabelUsed,
                    "this party stored its features under other keys: it can take part in a new job",
                ));
            }
            _ => {
                let joined = VerticalMember {
                    entry: entry.clone(),
                    certificates: join.certificates.clone(),
                    active: true,
                    ready: None,
                    features: None,
                    gradient: None,
                };
                self.parties.insert(entry.party.clone(), joined);
            }
        }
        self.departures.rejoin(&entry.party);
        let note = format!("{} epoch {}", entry.party, entry.epoch);
        let mut outputs = vec![Output::Log(AuditEvent::job("party.joined", note))];
        outputs.extend(self.try_epoch(cx));
        Ok(outputs)
    }

    fn sender(&self, name: &Name) -> Result<VerifyKey, Rejection> {
        let known = self.parties.get(name);
        known
            .map(|joined| joined.entry.verify)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "the sender has not joined"))
    }

    fn refused(&mut self, by: &Name, rejection: Rejection) -> Vec<VerticalAggregatorOutput> {
        // A key that an authority refuses for good will never open this batch, and what another
        // authority released cannot be taken back: the job ends.
        let mut outputs =
            vec![Output::Log(AuditEvent::job("authority.refused", format!("{by}: {rejection}")))];
        outputs.extend(self.finish(Outcome::Failed(rejection)));
        outputs
    }

    fn wake(&mut self, cx: &Context<'_>) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        match &self.phase {
            VerticalPhase::Gathering(_) => {
                let outputs = self.try_epoch(cx);
                // Enough parties are here, or a next phase began.
                match self.phase {
                    VerticalPhase::Gathering(None) => Ok(self.lose_patience(cx)),
                    _ => Ok(outputs),
                }
            }
            VerticalPhase::Bound(bound) if self.waits_for_holder(bound) => {
                Ok(self.give_up_receiver(cx))
            }
            VerticalPhase::Mixing(epoch) if cx.now_ms >= epoch.until_ms => {
                let late: Vec<Name> = epoch
                    .open
                    .roster
                    .iter()
                    .map(|entry| entry.party.clone())
                    .filter(|party| !epoch.has(party))
                    .collect();
                Ok(self.mix_again(cx, &late))
            }
            VerticalPhase::Aligning(aligning) if cx.now_ms >= aligning.epoch.until_ms => {
                let late = self.list_owing(aligning);
                Ok(if late.is_empty() { Vec::new() } else { self.mix_again(cx, &late) })
            }
            VerticalPhase::Collecting(batch) if cx.now_ms >= batch.open.deadline_ms => {
                let batch = batch.clone();
                let fields = batch.open.fields;
                let late: Vec<Name> = self.waited(&batch).cloned().collect();
                let note = format!("batch {}, {} missing", fields.counter, late.len());
                let mut outputs = vec![Output::Log(AuditEvent::of(
                    "batch.burned",
                    fields.epoch,
                    fields.attempt,
                    note,
                ))];
                let next = fields.attempt.saturating_add(1);
                if next < self.charter.manifest.deadlines.max_attempts {
                    let before = Some(fields.previous);
                    outputs.extend(self.open_batch(cx, batch.epoch, fields.counter, next, before));
                    return Ok(outputs);
                }
                outputs.extend(self.cut_short(cx, &fields, &late));
                Ok(outputs)
            }
            _ => Ok(Vec::new()),
        }
    }
}

fn in_roster(roster: &[RosterEntry], party: &Name) -> Result<(), Rejection> {
    if roster.iter().any(|entry| entry.party == *party) {
        Ok(())
    } else {
        Err(Rejection::new(Code::UnknownParty, "not a party of this epoch"))
    }
}

fn check_sealed(sealed: &[u8]) -> Result<(), Rejection> {
    if sealed.len() > MAX_SEALED {
        return Err(Rejection::new(Code::TooLarge, "a sealed message over 3 MiB"));
    }
    Ok(())
}
