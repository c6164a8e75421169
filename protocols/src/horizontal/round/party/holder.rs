//! A party as participant of the threshold key: its posts, and one partial decryption per round.

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_crypto::threshold::KeyPost;
use serde::{Deserialize, Serialize};

use super::{PartyJob, PartyOutput, PartyPhase, PartyWork};
use crate::checks::{Check, LaterCheck, holds};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer};
use crate::masking::is_released;
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::KeyMember;
use crate::round::keying::{JobKey, Keying, PostWork};
use crate::round::messages::{
    KeyPosted, KeyTranscript, Partial, ShareAsk, ShareRefused, request_hash, y_hash,
};
use crate::round::{STEP_PARTIAL, check_members, check_open, indicator, promises_agree};
use crate::wire::message::Message;
use crate::wire::submission::BlobRef;
use crate::wire::{Signed, Verified};

/// The latest call for a threshold key that this party holds a share of.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct HolderKeyCall {
    keying: Keying,
    number: u32,
    /// Own posts, by step.
    posted: Vec<Verified<KeyPosted>>,
    /// The step whose post is being made.
    making: Option<u16>,
}

/// The one frozen set of a round that this holder answers for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SharedSet {
    round: u32,
    label: Label,
    freeze: Hash,
    request: Hash,
    members: Vec<KeyMember>,
    answer: Option<HolderAnswer>,
    /// The aggregator has the answer.
    taken: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum HolderAnswer {
    Partial(Verified<Partial>),
    Refused(Verified<ShareRefused>),
}

impl PartyJob {
    /// The job's threshold key, once it is complete and checked here.
    #[must_use]
    pub const fn job_key(&self) -> Option<&JobKey> {
        self.key.as_ref()
    }

    /// The id of the threshold key that labels must carry; zero where there is none.
    pub(super) fn key_id(&self) -> Hash {
        self.key.as_ref().map_or(Hash([0; 32]), JobKey::id)
    }

    /// Name of the state as participant of the threshold key, for reports; `None` for others.
    #[must_use]
    pub fn holder_state_name(&self) -> Option<&'static str> {
        match (&self.key, &self.calling, &self.sharing) {
            (_, _, Some(sharing)) if sharing.answer.is_none() => Some("Sharing"),
            (_, _, Some(sharing)) if !sharing.taken => Some("Answered"),
            (_, _, Some(_)) => Some("Taken"),
            (Some(key), _, None) => key.keying().holders().contains(&self.me).then_some("Keyed"),
            (None, Some(calling), None) if calling.making.is_some() => Some("Posting"),
            (None, Some(_), None) => Some("Posted"),
            (None, None, None) => None,
        }
    }

    /// What a participant of the key still has to do.
    pub(super) fn holder_requests(&self) -> Vec<PartyOutput> {
        let mut outputs = self.agreement_requests();
        let is_called = |calling: &&HolderKeyCall| {
            self.key
                .as_ref()
                .is_none_or(|key| key.keying().call().number < calling.number_of_call())
        };
        let open_call = self.calling.as_ref().filter(is_called);
        if let Some(calling) = open_call {
            if let Some(step) = calling.making {
                outputs.push(Output::Work(PartyWork::Post(PostWork {
                    transcript: calling.keying.transcript(),
                    number: calling.number,
                    step,
                })));
            }
            outputs.extend(calling.posted.iter().filter(|p| calling.unseen(p)).map(|posted| {
                Output::Send {
                    to: Peer::Aggregator,
                    message: Message::KeyPost(posted.signed().clone()),
                }
            }));
        }
        if let Some(sharing) = &self.sharing {
            let send = |message| Output::Send { to: Peer::Aggregator, message };
            match &sharing.answer {
                _ if sharing.taken => {}
                None => outputs.push(Output::Work(PartyWork::Share {
                    round: sharing.round,
                    label: sharing.label,
                    members: sharing.members.clone(),
                })),
                Some(HolderAnswer::Partial(partial)) => {
                    outputs.push(send(Message::Partial(partial.signed().clone(), Vec::new())));
                }
                Some(HolderAnswer::Refused(refused)) => {
                    outputs.push(send(Message::ShareRefused(refused.signed().clone())));
                }
            }
        }
        outputs
    }

    /// What was posted to the key so far. A holder posts when its step is open; a complete
    /// transcript is the job's key, for every party, once and for all.
    pub(super) fn key(
        &mut self,
        transcript: &KeyTranscript,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        // Keys for masks are made anew for every attempt.
        if let Some(key) = &self.key
            && (!self.manifest.is_masked()
                || transcript.call.peek()?.number <= key.keying().call().number)
        {
            return Ok(Vec::new());
        }
        let keying = Keying::read(&self.manifest, transcript)?;
        let scheme = self.manifest.key_making()?;
        let Some((step, waits)) = keying.open_step(&self.manifest, scheme) else {
            let key = keying.complete(&self.manifest)?;
            let what = if self.manifest.is_masked() { "mask keys" } else { "threshold key" };
            let audit_event = AuditEvent::job("key.accepted", format!("{what} {}", key.id()));
            self.key = Some(key);
            self.calling = None;
            return Ok(vec![Output::Log(audit_event)]);
        };
        let me = keying.holders().contains(&self.me);
        let Some(number) = keying.number(&self.manifest, &self.me.party).filter(|_| me) else {
            // Whoever posts nothing checks the complete key.
            return Ok(Vec::new());
        };
        let call = keying.call().hash();
        // Only what this party's post is made from, and once: a transcript grows by one post at a time,
        // and the scheme's checks of many posts are slow. A wrong post of the open step keeps nobody
        // from posting: the step must be complete for its sender to be named.
        let checked = self.calling.as_ref().is_some_and(|known| {
            known.keying.call().hash() == call && known.keying.seen(step) == keying.seen(step)
        });
        if !checked {
            keying.check_before(&self.manifest, step)?;
        }
        let mut posted = Vec::new();
        let mut making = None;
        if let Some(known) = &self.calling {
            if known.keying.call().hash() == call {
                // Older posts come again on a bad network: they say nothing new.
                let before = known.keying.transcript().posts;
                let (shown, seen) = (transcript.posts.len(), before.len());
                if shown < seen && transcript.posts.iter().all(|post| before.contains(post)) {
                    return Ok(self.holder_requests());
                }
                posted.clone_from(&known.posted);
                making = known.making;
            } else if keying.call().number <= known.keying.call().number {
                return Err(Rejection::new(
                    Code::OutOfOrder,
                    "a later key call was answered before",
                ));
            }
        }
        let mine = |step: u16| posted.iter().any(|p: &Verified<KeyPosted>| p.post.step == step);
        // What was seen when a post was begun stays what it is made from.
        if let (Some(making), Some(known)) = (making, &self.calling) {
            if known.keying.seen(making) != keying.seen(making) {
                return Err(Rejection::new(
                    Code::BadKey,
                    "the posts differ from those shown earlier",
                )
                .blaming(Culprit::Aggregator));
            }
        } else if waits.contains(&number) && !mine(step) {
            making = Some(step);
        }
        self.calling = Some(HolderKeyCall { keying, number, posted, making });
        Ok(self.holder_requests())
    }

    pub(super) fn posted(
        &mut self,
        cx: &Context<'_>,
        call: Hash,
        step: u16,
        bytes: Vec<u8>,
    ) -> Vec<PartyOutput> {
        let from = self.me.party.clone();
        let Some(calling) = self
            .calling
            .as_mut()
            .filter(|c| c.keying.call().hash() == call && c.making == Some(step))
        else {
            return Vec::new();
        };
        let post = KeyPost { step, from: calling.number, bytes };
        let posted = KeyPosted { call, from, seen: calling.keying.seen(step), post };
        calling.posted.push(Signed::sign(posted, cx.identity));
        calling.making = None;
        self.holder_requests()
    }

    /// The aggregator asks for a partial decryption (H1 to H8). One frozen set per round is answered
    /// for, with the same bytes each time.
    pub(super) fn share(
        &mut self,
        cx: &Context<'_>,
        ask: &ShareAsk,
    ) -> Result<Vec<PartyOutput>, Rejection> {
        let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
        // H1: the aggregator's word for a frozen set of this job.
        let freeze = ask.freeze.verify(&self.manifest.aggregator).map_err(|rejection| {
            Rejection::new(Code::NotFrozen, format!("not a frozen set: {}", rejection.detail))
        })?;
        let hash = freeze.hash();
        if let Some(known) = &mut self.sharing
            && known.freeze == hash
        {
            known.taken = false;
            return Ok(self.holder_requests());
        }
        let checked = check_open(&self.manifest, &freeze.open)?;
        let (open, label) = (checked.open, checked.label);
        let fields = open.fields;
        // H2: under the key this party holds a share of.
        let holder = |key: &JobKey| key.keying().holders().contains(&self.me);
        if !self.key.as_ref().is_some_and(holder) || fields.key != self.key_id() {
            return Err(Rejection::new(Code::BadKey, "no share of this round's key is held here"));
        }
        if self.manifest.is_masked() {
            self.check_masks(&open, &label)?;
        }
        // H3: the next round of the chain, from the same model.
        if fields.round != self.next_round {
            return Err(Rejection::new(Code::OutOfOrder, "the round is not the next one here"));
        }
        if !holds(Check::ModelHash, self.follows_own_model(&fields)) {
            return Err(blame(
                Code::ModelMismatch,
                "the set belongs to a different model than this party's",
            ));
        }
        // H4: signed members, over the floor, with everyone's promise.
        let members = check_members(&self.manifest, &freeze, &open, &label)?;
        let size = u32::try_from(members.len()).unwrap_or(u32::MAX);
        if !holds(Check::Floor, size >= self.manifest.floor()) {
            return Err(blame(
                self.manifest.floor_code(),
                "a set of fewer members than the minimum",
            ));
        }
        let y = y_hash(&indicator(&open.roster, &members));
        let set = (&label, &hash, &y);
        let authorities = ask.promises.len().min(self.manifest.authorities.len());
        let (authorities, agreed) = ask.promises.split_at(authorities);
        // In a masked job members promise a set first, and are then asked again.
        let promises_only = self.manifest.is_masked() && ask.promises.is_empty();
        let agree = match self.manifest.needs_releases() {
            // An abort refunds a vote, and leaves no sum in that authority's history. It cannot undo a release.
            true => {
                promises_only
                    || LaterCheck::AllReleases.holds(is_released(&self.manifest, authorities, set))
            }
            false => promises_agree(&self.manifest, authorities, set),
        };
        if !holds(Check::AllPromises, agree) {
            return Err(Rejection::new(
                Code::BadPromises,
                "a share needs every authority's signature for the frozen set",
            ));
        }
        // H5: one set per round.
        let other = self.sharing.as_ref().is_some_and(|known| known.round == fields.round)
            || self.is_overtaken(&fields, &hash);
        if !holds(Check::OneShare, !other) {
            return Err(blame(
                Code::Difference,
                "this party already answered for another set of this round; two sums would reveal individual parties' values",
            ));
        }
        // H6: a receipt binds the aggregator.
        if let PartyPhase::Sent(sent) = &self.phase
            && sent.receipt.is_some()
            && sent.task.label == label
            && !members.iter().any(|member| member.party == self.me.party)
        {
            return Err(blame(Code::ReceiptBroken, "a receipt was given, yet the set omits us"));
        }
        if promises_only {
            return Ok(self.agree(cx, &fields, set));
        }
        self.check_agreement(agreed, set)?;
        // H8: masks in common may all come off a party whose neighbours are left out of a set. Its own mask must not then.
        let is_member = members.iter().any(|member| member.party == self.me.party);
        let members_only = self.key.as_ref().is_some_and(JobKey::only_members_answer);
        if !holds(Check::MembersOnly, is_member || !members_only) {
            return Err(blame(
                Code::NotFrozen,
                "this party is not in the set, and only its members can unmask it",
            ));
        }
        self.masked = self.manifest.is_masked().then_some((fields.key, label));
        self.sharing = Some(SharedSet {
            round: fields.round,
            label,
            freeze: hash,
            request: request_hash(&label, &hash, &y),
            members,
            answer: None,
            taken: false,
        });
        let mut outputs: Vec<PartyOutput> =
            self.manifest.charge(fields.round).map(Output::Charge).into_iter().collect();
        outputs.push(Output::Log(AuditEvent::of(
            "share.bound",
            fields.round,
            fields.attempt,
            format!("{size} members, freeze {hash}"),
        )));
        outputs.extend(self.holder_requests());
        Ok(outputs)
    }

    pub(super) fn shared(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        outcome: Result<BlobRef, Rejection>,
    ) -> Result<Vec<PartyOutput>, Bug> {
        let holder = self.me.party.clone();
        let Some(sharing) =
            self.sharing.as_mut().filter(|known| known.label == label && known.answer.is_none())
        else {
            return Ok(Vec::new());
        };
        let request = sharing.request;
        let (answer, audit_event) = match outcome {
            Ok(partial) => {
                if self.manifest.step_bytes(sharing.round, STEP_PARTIAL) != Ok(partial.len) {
                    return Err(Bug("the partial decryption has another length".into()));
                }
                let body = Partial { holder, label, request, partial };
                (HolderAnswer::Partial(Signed::sign(body, cx.identity)), "share.given".to_owned())
            }
            Err(rejection) => {
                let audit_event = format!("share refused: {rejection}");
                let body = ShareRefused { holder, label, refusal: rejection };
                (HolderAnswer::Refused(Signed::sign(body, cx.identity)), audit_event)
            }
        };
        sharing.answer = Some(answer);
        let mut outputs = vec![Output::Log(AuditEvent::job("share.answered", audit_event))];
        outputs.extend(self.holder_requests());
        Ok(outputs)
    }

    /// The aggregator has the answer for this label.
    pub(super) fn share_taken(&mut self, label: Label) {
        if let Some(sharing) = self.sharing.as_mut().filter(|known| known.label == label) {
            sharing.taken = true;
        }
        self.agreement_taken(label);
    }
}

impl SharedSet {
    /// Nothing more is sent for it.
    pub(super) const fn give_up(&mut self) {
        self.taken = true;
    }
}

impl HolderKeyCall {
    fn number_of_call(&self) -> u16 {
        self.keying.call().number
    }

    /// Whether the aggregator did not show this post yet.
    fn unseen(&self, posted: &Verified<KeyPosted>) -> bool {
        !self.keying.transcript().posts.contains(posted.signed())
    }
}
