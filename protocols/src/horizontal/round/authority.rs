//! The authority's side: it promises one frozen set per round, then releases one functional key.
//!
//! ```text
//! attempt:  unseen --promise request--> Promised --all m promises--> Released
//!             \______ tombstone ______/  |
//!              `--> Tombstoned <---------'         (Released refuses a tombstone)
//! ```

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::keys::{ExchangeKey, Identity, KeyBinding, SharedKey};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce, SumShape};
use quorate_crypto::threshold::{AUTHORITY, KeyPost};
use serde::{Deserialize, Serialize};

use super::encapsulation::check_suite;
use super::keying::{JobKey, Keying, PostWork};
use super::messages::{
    AbortCertificate, AbortRequest, FuncKey, KeyCall, KeyPosted, KeyRequest, KeyTranscript,
    PrepareRequest, PrepareVote, request_hash, y_hash,
};
use super::{check_members, check_open, check_rounds, indicator, promises_agree};
use crate::checks::{Check, holds};
use crate::continuity::check_own_keys;
use crate::job::{AcceptanceMinimums, Approval, Manifest, RosterEntry};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer, settled};
use crate::policy::companions::{CompanionHistory, tables_of};
use crate::rejection::{Code, Culprit, Rejection};
use crate::stored::{Record, Stored};
use crate::tlog::entry::{LoggedStep, StepKind};
use crate::wire::message::Message;
use crate::wire::submission::BlobRef;
use crate::wire::{Name, Signed, Verified};
use crate::workload::Purpose;

/// How far the aggregator's clock may be ahead of this authority's, in milliseconds.
pub const CLOCK_SKEW_MS: u64 = 60_000;

/// Who is enrolled at this authority.
pub trait Directory {
    /// The keys of the current epoch of `party`.
    fn enrolled(&self, party: &Name) -> Option<RosterEntry>;

    /// The organisation behind a party: the floors count organisations, since one of them can have any
    /// number of names.
    fn organisation(&self, party: &Name) -> Name {
        party.clone()
    }

    /// The first epoch of this authority's own keys whose jobs go on: those before it were retired by a
    /// recovery.
    fn first_epoch(&self) -> u32 {
        0
    }

    /// What was opened over the same tables by all jobs; `None` where the sums of jobs are not compared.
    fn companions(&self) -> Option<&CompanionHistory> {
        None
    }

    /// Returns whether a party has sent an encapsulation for these epochs of its own and of this authority, or for earlier ones.
    #[doc(hidden)]
    fn was_hybrid(&self, _party: &RosterEntry, _own_epoch: u32) -> bool {
        false
    }
}

/// The organisations behind `parties`.
pub(crate) fn organisations<'a>(
    directory: &dyn Directory,
    parties: impl IntoIterator<Item = &'a Name>,
) -> BTreeSet<Name> {
    parties.into_iter().map(|party| directory.organisation(party)).collect()
}

impl Directory for BTreeMap<Name, RosterEntry> {
    fn enrolled(&self, party: &Name) -> Option<RosterEntry> {
        self.get(party).cloned()
    }
}

/// One member whose pad enters a functional key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyMember {
    /// The party.
    pub party: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Its exchange key.
    pub exchange: ExchangeKey,
    /// Nonce of its submission.
    pub nonce: Nonce,
    /// Its ciphertext, which a participant of a threshold key reads.
    pub ciphertext: BlobRef,
}

/// Work outside the machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorityWork {
    /// Compute the functional key, or the authority's partial decryption, and store its bytes.
    Key(ComputeKey),
    /// Make a post of the threshold key, and store the secret it leaves.
    Post(PostWork),
}

/// What a functional key is computed from. In a threshold job it is the first authority's partial
/// decryption: every reply is fetched, its proof is checked, and only then are they added up. The other
/// authorities' keys are empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComputeKey {
    /// Round.
    pub round: u32,
    /// The label.
    pub label: Label,
    /// Members in roster order.
    pub members: Vec<KeyMember>,
}

impl ComputeKey {
    /// Returns the shape of the sum that the key opens.
    ///
    /// # Errors
    /// As [`Manifest::shape`].
    pub fn shape(&self, manifest: &Manifest) -> Result<SumShape, Rejection> {
        manifest.trimmed_shape(self.round, self.submitted_bytes())
    }

    /// Returns whether the sum of the tags' pads follows the key.
    #[doc(hidden)]
    #[must_use]
    pub fn is_tagged(&self, manifest: &Manifest) -> bool {
        manifest.ends_in_tag(self.round, self.submitted_bytes())
    }

    pub(crate) fn submitted_bytes(&self) -> u64 {
        submitted_bytes(&self.members)
    }

    /// Returns the keys that an authority shares with the members, each with its submission's nonce.
    ///
    /// # Errors
    /// [`Code::KeysRetired`] if the authority has other keys than the manifest.
    #[doc(hidden)]
    pub fn shared_keys(
        &self,
        manifest: &Manifest,
        (me, identity): (&Name, &Identity),
    ) -> Result<Vec<(SharedKey, Nonce)>, Rejection> {
        let authority_key = identity.exchange_key();
        // Once the keys of an old epoch are erased, the current keys would give a released label a second, different key.
        if manifest.authority(me).is_none_or(|own| own.exchange != authority_key) {
            let why = "this authority has erased the keys with which it approved the job; create the job again";
            return Err(Rejection::new(Code::KeysRetired, why));
        }
        let derive = |member: &KeyMember| {
            let binding = KeyBinding {
                tenant: manifest.tenant.as_str(),
                authority: me.as_str(),
                party: member.party.as_str(),
                authority_key,
                party_key: member.exchange,
                epoch: member.epoch,
            };
            let key = identity.shared_key(&member.exchange, &binding);
            key.map(|key| (key, member.nonce)).map_err(|error| {
                Rejection::new(Code::BadRoster, format!("{}: {error}", member.party))
            })
        };
        self.members.iter().map(derive).collect()
    }
}

/// Returns the length of one member's submission. All members of a frozen set have left out the same words.
fn submitted_bytes(members: &[KeyMember]) -> u64 {
    members.first().map_or(0, |member| member.ciphertext.len)
}

/// What an authority handles.
#[derive(Clone, Debug)]
pub enum AuthorityEvent {
    /// A message of the aggregator.
    Message(Box<Message>),
    /// [`AuthorityWork::Post`] is done and the secret it left is stored with this event.
    Posted {
        /// Hash of the call.
        call: Hash,
        /// The step.
        step: u16,
        /// The post.
        bytes: Vec<u8>,
    },
    /// [`ComputeKey`] is done and the key's bytes are durable.
    KeyReady {
        /// Its label.
        label: Label,
        /// The key.
        key: BlobRef,
    },
}

/// An output of this machine.
pub type AuthorityOutput = Output<Message, AuthorityWork>;

/// A frozen set this authority is bound to.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct VotedSet {
    attempt: u16,
    label: Label,
    purpose: Purpose,
    model: Hash,
    freeze: Hash,
    y: Hash,
    members: Vec<KeyMember>,
    promise: Verified<PrepareVote>,
}

/// A set whose functional key may leave; there is no way back.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct ReleasedSet {
    promised: VotedSet,
    key: Option<Verified<FuncKey>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "one per round, and most end as the larger one")]
enum LiveAttempt {
    Promised(VotedSet),
    Released(ReleasedSet),
}

impl LiveAttempt {
    const fn promised(&self) -> &VotedSet {
        match self {
            Self::Promised(promised) => promised,
            Self::Released(released) => &released.promised,
        }
    }
}

/// All this authority ever decided about one round.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RoundHistory {
    live: Option<LiveAttempt>,
    tombstones: BTreeMap<u16, Verified<AbortCertificate>>,
}

/// One job at one authority.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AuthorityJob {
    me: Name,
    manifest: Manifest,
    approval: Verified<Approval>,
    rounds: BTreeMap<u32, RoundHistory>,
    opened_models: BTreeSet<(Purpose, Hash)>,
    keying: Option<AuthorityKeyCall>,
    // Since format 3; see `SINCE_3`.
    /// Whether all who are invited stand behind every sum, in all rounds the same. Jobs of before did not promise it.
    one_set: bool,
}

impl Stored for AuthorityJob {
    const SINCE_1: usize = 1;
    const SINCE_3: usize = 1;

    fn archive(&mut self) -> Vec<Record> {
        let models = core::mem::take(&mut self.opened_models).into_iter();
        models.map(|(purpose, model)| Record::opened_model(purpose, &model)).collect()
    }

    fn recall(&mut self, record: &Record) {
        self.opened_models.extend(record.as_opened_model());
    }

    fn describe_step(&self, step: LoggedStep) -> Option<LoggedStep> {
        if step.kind == StepKind::Tombstone {
            return Some(step);
        }
        let voted = self.rounds.get(&step.round)?.live.as_ref()?.promised();
        Some(LoggedStep { label: voted.label, freeze: voted.freeze, ..step })
    }
}

/// The latest call for a threshold key that this authority took part in.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct AuthorityKeyCall {
    /// Complete once this authority, which posts last, has posted.
    keying: Keying,
    posted: Option<Verified<KeyPosted>>,
    key: Option<JobKey>,
}

impl AuthorityJob {
    /// Checks a manifest and signs it off (A2).
    ///
    /// # Errors
    /// [`Code::BadManifest`], [`Code::BelowMinima`], or [`Code::UnknownJob`] when this authority's
    /// current keys are not in the manifest.
    pub fn register(
        cx: &Context<'_>,
        me: &Name,
        epoch: u32,
        minimums: &AcceptanceMinimums,
        manifest: Manifest,
    ) -> Result<(Self, Vec<AuthorityOutput>), Rejection> {
        check_rounds(&manifest)?;
        let approval = Approval::of(cx, me, epoch, minimums, &manifest)?;
        let outputs = vec![
            Output::Log(AuditEvent::job("job.approved", manifest.title.clone())),
            reply(Message::Approval(approval.signed().clone())),
        ];
        let job = Self {
            me: me.clone(),
            one_set: manifest.counts_exactly(),
            manifest,
            approval,
            rounds: BTreeMap::new(),
            opened_models: BTreeSet::new(),
            keying: None,
        };
        Ok((job, outputs))
    }

    /// The approved manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The stored approval.
    #[must_use]
    pub const fn approval(&self) -> &Verified<Approval> {
        &self.approval
    }

    /// The job's threshold key, once it is complete.
    #[must_use]
    pub fn job_key(&self) -> Option<&JobKey> {
        self.keying.as_ref().and_then(|calling| calling.key.as_ref())
    }

    /// The round whose frozen set is promised, while its key is not released.
    #[must_use]
    pub fn promised_round(&self) -> Option<u32> {
        let is_promised =
            |ledger: &RoundHistory| matches!(ledger.live, Some(LiveAttempt::Promised(_)));
        self.rounds.iter().find(|(_, ledger)| is_promised(ledger)).map(|(round, _)| *round)
    }

    /// The last round whose key was released.
    #[must_use]
    pub fn released_round(&self) -> Option<u32> {
        let is_released =
            |ledger: &RoundHistory| matches!(ledger.live, Some(LiveAttempt::Released(_)));
        self.rounds.iter().rfind(|(_, ledger)| is_released(ledger)).map(|(round, _)| *round)
    }

    /// Returns the newest set whose key was released.
    pub(crate) fn newest_release(&self) -> Option<ComputeKey> {
        let round = self.released_round()?;
        let set = self.rounds.get(&round)?.live.as_ref()?.promised();
        Some(ComputeKey { round, label: set.label, members: set.members.clone() })
    }

    /// The released functional key of a label, if any.
    #[must_use]
    pub fn func_key(&self, label: &Label) -> Option<&FuncKey> {
        self.rounds.values().find_map(|ledger| match &ledger.live {
            Some(LiveAttempt::Released(released)) if released.promised.label == *label => {
                released.key.as_deref()
            }
            _ => None,
        })
    }

    /// Names of the states of all attempts, for reports.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        match self.rounds.values().next_back() {
            None => match &self.keying {
                None => "Approved",
                Some(_) if self.manifest.has_key_without(&self.me) => "Keyed",
                Some(calling) if calling.key.is_none() => "Keying",
                Some(_) => "Keyed",
            },
            Some(ledger) => match &ledger.live {
                None => "Tombstoned",
                Some(LiveAttempt::Promised(_)) => "Promised",
                Some(LiveAttempt::Released(released)) if released.key.is_none() => "Releasing",
                Some(LiveAttempt::Released(_)) => "Released",
            },
        }
    }

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        directory: &dyn Directory,
        event: AuthorityEvent,
    ) -> Result<(Self, Vec<AuthorityOutput>), Bug> {
        let mut next = self.clone();
        if matches!(event, AuthorityEvent::Message(_))
            && let Err(retired) = check_own_keys(directory.first_epoch(), &self.manifest, &self.me)
        {
            return Ok(settled(self, next, Err(retired)));
        }
        let outcome = match event {
            AuthorityEvent::Message(message) => match *message {
                Message::Register(manifest) if *manifest == self.manifest => {
                    Ok(vec![reply(Message::Approval(self.approval.signed().clone()))])
                }
                Message::KeyAsk(transcript) => next.key_ask(cx, directory, &transcript),
                Message::PromiseRequest(request) => next.promise(cx, directory, &request),
                Message::KeyRequest(request) => next.release(&request),
                Message::TombstoneRequest(request) => next.tombstone(cx, &request),
                _ => Err(Rejection::new(
                    Code::WrongState,
                    "an authority accepts only prepare, key and abort requests",
                )),
            },
            AuthorityEvent::Posted { call, step, bytes } => {
                return next.posted(cx, call, step, bytes).map(|o| (next, o));
            }
            AuthorityEvent::KeyReady { label, key } => {
                return next.key_ready(cx, label, key).map(|o| (next, o));
            }
        };
        Ok(settled(self, next, outcome))
    }

    /// Takes part in a call for a threshold key: all holders are enrolled here, all posts before this
    /// authority's own are there and right (K1 to K5). A later call replaces an earlier one until the
    /// first set is promised under its key.
    fn key_ask(
        &mut self,
        cx: &Context<'_>,
        directory: &dyn Directory,
        transcript: &KeyTranscript,
    ) -> Result<Vec<AuthorityOutput>, Rejection> {
        let keying = Keying::read(&self.manifest, transcript)?;
        let call = keying.call().hash();
        if let Some(known) = &self.keying {
            if known.keying.call().hash() == call {
                return Ok(match &known.posted {
                    Some(posted) => vec![reply(Message::KeyPost(posted.signed().clone()))],
                    None => self.post_work(),
                });
            }
            let later = keying.call().number > known.keying.call().number;
            if !later || !(self.rounds.is_empty() || self.manifest.is_masked()) {
                return Err(Rejection::new(Code::WrongState, "this job's key is already made"));
            }
        }
        for entry in keying.holders().iter().chain(&keying.call().network) {
            let known = directory.enrolled(&entry.party).is_some_and(|known| known == *entry);
            if !holds(Check::Enrolled, known) {
                return Err(Rejection::new(
                    Code::UnknownParty,
                    format!("{} is not enrolled here with these keys", entry.party),
                )
                .concerning(entry.party.clone()));
            }
        }
        // One organisation with several shares of the key would count as several colluders. The network of
        // a payments job comes first, since no other can take its place.
        let mut behind = BTreeSet::new();
        for entry in keying.call().network.iter().chain(keying.holders()) {
            let organisation = directory.organisation(&entry.party);
            if !holds(Check::Floor, !behind.contains(&organisation)) {
                let why = format!(
                    "{} belongs to {organisation}, as does another participant; each must belong to a different organisation",
                    entry.party
                );
                return Err(
                    Rejection::new(self.manifest.floor_code(), why).concerning(entry.party.clone())
                );
            }
            behind.insert(organisation);
        }
        let scheme = self.manifest.key_making()?;
        let me = keying.number(&self.manifest, &self.me);
        let open = keying.open_step(&self.manifest, scheme);
        let Some(me) = me.filter(|me| open.is_some_and(|(_, awaited)| awaited.contains(me))) else {
            return Err(Rejection::new(Code::OutOfOrder, "the holders have not all posted yet"));
        };
        if self.manifest.has_key_without(&self.me) {
            return Ok(self.confirm_call(cx, keying, me));
        }
        keying.check(&self.manifest)?;
        self.keying = Some(AuthorityKeyCall { keying, posted: None, key: None });
        Ok(self.post_work())
    }

    /// Signs the empty post of an authority that holds no part of the key.
    fn confirm_call(
        &mut self,
        cx: &Context<'_>,
        keying: Keying,
        from: u32,
    ) -> Vec<AuthorityOutput> {
        let confirmation = KeyPosted {
            call: keying.call().hash(),
            from: self.me.clone(),
            seen: keying.seen(0),
            post: KeyPost { step: 0, from, bytes: Vec::new() },
        };
        let confirmation = Signed::sign(confirmation, cx.identity);
        let event = AuditEvent::job("key.confirmed", format!("call {}", keying.call().number));
        let answer = reply(Message::KeyPost(confirmation.signed().clone()));
        self.keying = Some(AuthorityKeyCall { keying, posted: Some(confirmation), key: None });
        vec![Output::Log(event), answer]
    }

    /// Returns the newest key call that this authority has answered.
    pub(crate) fn find_key_call(&self) -> Option<&KeyCall> {
        self.keying.as_ref().map(|calling| &**calling.keying.call())
    }

    /// The post this authority still has to make.
    fn post_work(&self) -> Vec<AuthorityOutput> {
        let Some(calling) = &self.keying else {
            return Vec::new();
        };
        let scheme = self.manifest.key_making().ok();
        let step = scheme.and_then(|scheme| calling.keying.open_step(&self.manifest, scheme));
        let number = calling.keying.number(&self.manifest, &self.me).unwrap_or(AUTHORITY);
        let work = step.map(|(step, _)| PostWork {
            transcript: calling.keying.transcript(),
            number,
            step,
        });
        work.map(|work| Output::Work(AuthorityWork::Post(work))).into_iter().collect()
    }

    fn posted(
        &mut self,
        cx: &Context<'_>,
        call: Hash,
        step: u16,
        bytes: Vec<u8>,
    ) -> Result<Vec<AuthorityOutput>, Bug> {
        let me = self.me.clone();
        let Some(calling) = self.keying.as_mut().filter(|c| c.keying.call().hash() == call) else {
            // Overtaken by a later call.
            return Ok(Vec::new());
        };
        if let Some(posted) = &calling.posted {
            return Ok(vec![reply(Message::KeyPost(posted.signed().clone()))]);
        }
        let from = calling.keying.number(&self.manifest, &me).unwrap_or(AUTHORITY);
        let post = KeyPost { step, from, bytes };
        let posted = KeyPosted { call, from: me, seen: calling.keying.seen(step), post };
        let posted = Signed::sign(posted, cx.identity);
        let wrong = |rejection| Bug(format!("this authority's own post: {rejection}"));
        calling.keying.push(&self.manifest, posted.signed()).map_err(wrong)?;
        let audit_event = if self.manifest.is_masked() {
            AuditEvent::job("masks.agreed", format!("call {}", calling.keying.call().number))
        } else {
            let key = calling.keying.clone().complete(&self.manifest).map_err(wrong)?;
            let audit_event = AuditEvent::job("key.made", format!("threshold key {}", key.id()));
            calling.key = Some(key);
            audit_event
        };
        let message = reply(Message::KeyPost(posted.signed().clone()));
        calling.posted = Some(posted);
        Ok(vec![Output::Log(audit_event), message])
    }

    fn promise(
        &mut self,
        cx: &Context<'_>,
        directory: &dyn Directory,
        request: &PrepareRequest,
    ) -> Result<Vec<AuthorityOutput>, Rejection> {
        // A1, A3, A4: the frozen set is the aggregator's word, and its opening is well-formed.
        let freeze = request.freeze.verify(&self.manifest.aggregator).map_err(|rejection| {
            Rejection::new(Code::NotFrozen, format!("not a frozen set: {}", rejection.detail))
        })?;
        // The same request gets the same bytes, whatever has changed since: enrolments, the clock.
        let (freeze_hash, y) = (freeze.hash(), y_hash(&request.y));
        let known = self.rounds.values().filter_map(|ledger| ledger.live.as_ref());
        if let Some(known) = known
            .map(LiveAttempt::promised)
            .find(|known| known.freeze == freeze_hash && known.y == y)
        {
            return Ok(vec![reply(Message::Promise(known.promise.signed().clone()))]);
        }
        let checked = check_open(&self.manifest, &freeze.open)?;
        let (open, label) = (checked.open, checked.label);
        let fields = open.fields;
        let key = self.job_key().map_or(Hash([0; 32]), JobKey::id);
        // Parties alone know the keys for masks and for tags, and of the authorities only the first knows a threshold key.
        let is_unknown_here = self.manifest.is_masked()
            || self.manifest.allows_tags()
            || self.manifest.has_key_without(&self.me);
        if !holds(Check::Label, fields.key == key || is_unknown_here) {
            return Err(Rejection::new(Code::BadKey, "the round is under another threshold key"));
        }
        // A request that was overtaken by its own abort certificate is late, not a lie.
        let given_up = self
            .rounds
            .get(&fields.round)
            .is_some_and(|ledger| ledger.tombstones.contains_key(&fields.attempt));
        if given_up {
            return Err(Rejection::new(Code::Tombstoned, "this attempt was given up"));
        }
        for entry in &open.roster {
            let known = directory.enrolled(&entry.party).is_some_and(|known| known == *entry);
            if !holds(Check::Enrolled, known) {
                return Err(Rejection::new(
                    Code::UnknownParty,
                    format!("{} is not enrolled here with these keys", entry.party),
                )
                .concerning(entry.party.clone()));
            }
            check_suite(&self.manifest, (&self.me, cx.identity), directory, entry)?;
        }
        let members = check_members(&self.manifest, &freeze, &open, &label)?;
        // A6
        let size = u32::try_from(members.len()).unwrap_or(u32::MAX);
        if !holds(Check::Floor, size >= self.manifest.floor()) {
            return Err(Rejection::new(
                self.manifest.floor_code(),
                format!("{size} members, but the minimum is {}", self.manifest.floor()),
            )
            .blaming(Culprit::Aggregator));
        }
        // The aggregator cannot know who is behind the names, and is not to blame.
        let behind = organisations(directory, members.iter().map(|member| &member.party)).len();
        if !holds(Check::Floor, behind as u64 >= u64::from(self.manifest.floor())) {
            let floor = self.manifest.floor();
            let why =
                format!("{size} parties of {behind} organisations, but the minimum is {floor}");
            return Err(Rejection::new(self.manifest.floor_code(), why));
        }
        // A7
        if !holds(Check::Indicator, indicator(&open.roster, &members) == request.y) {
            return Err(Rejection::new(Code::BadY, "y is not the indicator of the frozen set"));
        }
        let ledger = self.rounds.get(&fields.round);
        // A9: an honest aggregator freezes one set per attempt, and asks for the abort certificate of an
        // attempt before it opens the next.
        let bound = ledger.is_some_and(|ledger| ledger.live.is_some());
        if !holds(Check::OneOpening, !bound) {
            return Err(Rejection::new(
                self.manifest.second_set_code(),
                "this round is already bound to another frozen set",
            )
            .blaming(Culprit::Aggregator));
        }
        // Nobody is blamed: a request that was answered long ago may come again.
        if !holds(Check::OneOpening, !self.is_decided(fields.round)) {
            return Err(Rejection::new(self.manifest.second_set_code(), "this round is decided"));
        }
        let own_tombstone = fields
            .attempt
            .checked_sub(1)
            .is_none_or(|before| ledger.is_some_and(|l| l.tombstones.contains_key(&before)));
        if !holds(Check::Tombstones, own_tombstone) {
            return Err(Rejection::new(
                Code::MissingTombstones,
                "the previous attempt was never aborted here",
            ));
        }
        // A8
        if !self.is_next(fields.round) {
            return Err(Rejection::new(Code::OutOfOrder, "the previous round was not opened here"));
        }
        // A14: an aggregator of before freezes a set without who is late, and is not to blame.
        let stands = self.is_one_set(fields.round, &members)
            && (!(self.one_set || self.manifest.workload.is_grouped())
                || members.len() == open.roster.len());
        if !holds(Check::OneSet, stands) {
            let why =
                "exact counts require all invited parties, and the same parties in every round";
            return Err(Rejection::new(self.manifest.floor_code(), why));
        }
        // A15
        if self.manifest.needs_companions()
            && let Some(ledger) = directory.companions()
        {
            let (tables, agreed) = tables_of(&freeze)?;
            let organisation = |party: &Name| directory.organisation(party);
            let asked =
                ledger.check((&self.manifest, fields.round), (&tables, &agreed), organisation);
            if !holds(Check::Companions, asked.is_ok()) {
                asked?;
            }
        }
        // A10
        let seen = self.opened_models.contains(&(fields.purpose.opens_as(), fields.model));
        if !holds(Check::ModelOnce, !seen) {
            return Err(Rejection::new(Code::LabelUsed, "a sum over this model was opened before")
                .blaming(Culprit::Aggregator));
        }
        // A11
        let end = open.deadline_ms.saturating_add(self.manifest.deadlines.key_ms);
        if cx.now_ms > end {
            return Err(Rejection::new(Code::Expired, "the label has expired"));
        }
        // The deadline is the aggregator's own word: one further away than the manifest allows would
        // make a label that never expires.
        let latest = cx.now_ms.saturating_add(self.manifest.deadlines.collect_ms);
        if open.deadline_ms > latest.saturating_add(CLOCK_SKEW_MS) {
            return Err(Rejection::new(
                Code::Expired,
                "the deadline lies further ahead than the manifest allows; check the clocks",
            ));
        }
        let promise = PrepareVote {
            authority: self.me.clone(),
            manifest: fields.manifest,
            round: fields.round,
            attempt: fields.attempt,
            label,
            freeze: freeze_hash,
            y,
        };
        let promise = Signed::sign(promise, cx.identity);
        let mut outputs = Vec::new();
        outputs.extend(self.manifest.charge(fields.round).map(Output::Charge));
        outputs.extend([
            Output::Log(AuditEvent::of(
                "key.promised",
                fields.round,
                fields.attempt,
                format!("{label:?} for {size} members, freeze {freeze_hash}"),
            )),
            reply(Message::Promise(promise.signed().clone())),
        ]);
        self.ledger_of(fields.round).live = Some(LiveAttempt::Promised(VotedSet {
            attempt: fields.attempt,
            label,
            purpose: fields.purpose,
            model: fields.model,
            freeze: freeze_hash,
            y,
            members,
            promise,
        }));
        Ok(outputs)
    }

    /// Whether exact counts go on over the parties of the round before. Its members are known until this one is
    /// released, and no round after the first sum is passed over: so all sums have one set.
    fn is_one_set(&self, round: u32, members: &[KeyMember]) -> bool {
        let before = round.checked_sub(1).and_then(|before| self.rounds.get(&before));
        let before = before.and_then(|ledger| ledger.live.as_ref()).map(LiveAttempt::promised);
        let parties = |members: &[KeyMember]| -> Vec<Name> {
            members.iter().map(|member| member.party.clone()).collect()
        };
        let promised = self.one_set || self.manifest.has_one_set();
        !promised
            || before.is_none_or(|known| {
                known.members.is_empty() || parties(&known.members) == parties(members)
            })
    }

    /// Whether a round may be the next one: those before it were opened here. A training's round
    /// whose sum was taken from an earlier job is passed over, and is then never opened; after the first sum
    /// of this job there is none, or an aggregator could announce a round that nobody entered.
    fn is_next(&self, round: u32) -> bool {
        let Some(before) = round.checked_sub(1) else {
            return true;
        };
        let passed_over = self.manifest.workload.purpose(before) != Some(Purpose::Sum)
            && self.manifest.privacy.noise().is_none();
        let released =
            |ledger: &RoundHistory| matches!(ledger.live, Some(LiveAttempt::Released(_)));
        let undecided =
            |ledger: &RoundHistory| matches!(ledger.live, Some(LiveAttempt::Promised(_)));
        let mut earlier = self.rounds.range(..round).map(|(_, ledger)| ledger);
        match self.rounds.get(&before) {
            Some(ledger) if released(ledger) => true,
            // Of groups some may have the sum of an earlier job: each party knows its own group's.
            _ if self.manifest.workload.groups() < 2
                && !holds(Check::NoGap, !earlier.clone().any(released)) =>
            {
                false
            }
            _ => passed_over && !earlier.any(undecided),
        }
    }

    /// Whether a later round was entered: this authority has voted for no set for this one any more.
    fn is_decided(&self, round: u32) -> bool {
        self.rounds.last_key_value().is_some_and(|(last, _)| round < *last)
    }

    /// The ledger of the round that is entered now. Of the rounds before, an answer of the last can still
    /// be asked for; what was decided about others is forgotten.
    fn ledger_of(&mut self, round: u32) -> &mut RoundHistory {
        self.rounds.retain(|known, _| known.saturating_add(1) >= round);
        self.rounds.entry(round).or_default()
    }

    fn release(&mut self, request: &KeyRequest) -> Result<Vec<AuthorityOutput>, Rejection> {
        // A12
        let found = self.rounds.iter_mut().find_map(|(round, ledger)| {
            let matches = ledger.live.as_ref().is_some_and(|l| l.promised().label == request.label);
            matches.then_some((*round, ledger))
        });
        let Some((round, ledger)) = found else {
            return Err(Rejection::new(
                Code::NotFrozen,
                "this authority has voted for no set under this label",
            ));
        };
        let promised = match &ledger.live {
            Some(LiveAttempt::Released(released)) => {
                return Ok(match &released.key {
                    Some(key) => vec![reply(Message::FuncKey(key.signed().clone()))],
                    None => vec![work(round, &released.promised)],
                });
            }
            Some(LiveAttempt::Promised(promised)) => promised.clone(),
            None => {
                return Err(Rejection::new(Code::NotFrozen, "this authority has voted for no set"));
            }
        };
        // A13
        let agree = promises_agree(
            &self.manifest,
            &request.promises,
            (&promised.label, &promised.freeze, &promised.y),
        );
        if !holds(Check::AllPromises, agree) {
            return Err(Rejection::new(
                Code::BadPromises,
                "a key needs every authority's prepare vote for the same frozen set",
            ));
        }
        self.opened_models.insert((promised.purpose.opens_as(), promised.model));
        let outputs = vec![
            Output::Log(AuditEvent::of(
                "key.released",
                round,
                promised.attempt,
                format!("{:?} for {} members", promised.label, promised.members.len()),
            )),
            work(round, &promised),
        ];
        ledger.live = Some(LiveAttempt::Released(ReleasedSet { promised, key: None }));
        // Only the answer of an older round can still be asked for; its members are not needed.
        for (_, old) in self.rounds.range_mut(..round) {
            if let Some(LiveAttempt::Released(released)) = &mut old.live
                && released.key.is_some()
            {
                released.promised.members = Vec::new();
            }
        }
        Ok(outputs)
    }

    fn key_ready(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        key: BlobRef,
    ) -> Result<Vec<AuthorityOutput>, Bug> {
        let me = self.me.clone();
        let found = self.rounds.iter_mut().find_map(|(round, ledger)| match &mut ledger.live {
            Some(LiveAttempt::Released(released)) if released.promised.label == label => {
                Some((*round, released))
            }
            _ => None,
        });
        let Some((round, released)) = found else {
            return Err(Bug("a key was computed for a label that was not released".into()));
        };
        let submitted = submitted_bytes(&released.promised.members);
        let expected = self.manifest.key_bytes_of(&me, round, submitted).unwrap_or(0);
        if key.len != expected {
            return Err(Bug(format!("a key of {} bytes, {expected} expected", key.len)));
        }
        let promised = &released.promised;
        let answer = FuncKey {
            authority: me,
            label,
            request: request_hash(&label, &promised.freeze, &promised.y),
            key,
        };
        let answer = match &released.key {
            Some(stored) if **stored == answer => stored.clone(),
            Some(_) => return Err(Bug("a functional key was computed with other bytes".into())),
            None => Signed::sign(answer, cx.identity),
        };
        let message = reply(Message::FuncKey(answer.signed().clone()));
        released.key = Some(answer);
        Ok(vec![message])
    }

    fn tombstone(
        &mut self,
        cx: &Context<'_>,
        request: &Signed<AbortRequest>,
    ) -> Result<Vec<AuthorityOutput>, Rejection> {
        let request = request.verify(&self.manifest.aggregator)?;
        if request.manifest != self.approval.manifest
            || self.manifest.workload.purpose(request.round).is_none()
            || request.attempt >= self.manifest.deadlines.max_attempts
        {
            return Err(Rejection::new(Code::UnknownRound, "the job has no such attempt"));
        }
        let known = self.rounds.get(&request.round);
        if known.is_none() && self.is_decided(request.round) {
            return Err(Rejection::new(Code::Released, "this round is decided"));
        }
        // Attempts follow one another, so that a ledger never holds more than was lived through.
        let before = request.attempt.checked_sub(1);
        let reached = self.is_next(request.round)
            && before.is_none_or(|before| {
                self.rounds.get(&request.round).is_some_and(|l| l.tombstones.contains_key(&before))
            });
        if !reached {
            return Err(Rejection::new(
                Code::OutOfOrder,
                "the previous attempt is still undecided",
            ));
        }
        let (charge, me) = (self.manifest.charge(request.round), self.me.clone());
        let ledger = self.ledger_of(request.round);
        // The same request gets the same bytes, also when a later attempt was released since.
        if let Some(stored) = ledger.tombstones.get(&request.attempt) {
            return Ok(vec![reply(Message::Tombstone(stored.signed().clone()))]);
        }
        let mut outputs = Vec::new();
        match &ledger.live {
            // A key that left cannot be taken back, so neither this attempt nor a later one of its
            // round is given up: whoever asks learns that the round is decided.
            Some(LiveAttempt::Released(_)) => {
                return Err(Rejection::new(Code::Released, "the key of this round was released"));
            }
            Some(LiveAttempt::Promised(promised)) if promised.attempt == request.attempt => {
                ledger.live = None;
                outputs.extend(charge.map(Output::Refund));
            }
            _ => {}
        }
        let stored = ledger.tombstones.entry(request.attempt).or_insert_with(|| {
            Signed::sign(
                AbortCertificate {
                    authority: me,
                    manifest: request.manifest,
                    round: request.round,
                    attempt: request.attempt,
                },
                cx.identity,
            )
        });
        let message = reply(Message::Tombstone(stored.signed().clone()));
        outputs.push(Output::Log(AuditEvent::of(
            "key.tombstoned",
            request.round,
            request.attempt,
            "",
        )));
        outputs.push(message);
        Ok(outputs)
    }
}

const fn reply(message: Message) -> AuthorityOutput {
    Output::Send { to: Peer::Aggregator, message }
}

fn work(round: u32, promised: &VotedSet) -> AuthorityOutput {
    let (label, members) = (promised.label, promised.members.clone());
    Output::Work(AuthorityWork::Key(ComputeKey { round, label, members }))
}
