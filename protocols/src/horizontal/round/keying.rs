//! The job's threshold key: a call, signed posts step by step, and the checks everyone makes of them.

use core::fmt;

use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_crypto::masking::{is_enough, only_members_answer};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::ContributorRole;
use quorate_crypto::threshold::{AUTHORITY, KeyMaking, KeyPost, KeySetup};
use serde::{Deserialize, Serialize};

use super::messages::{KeyCall, KeyPosted, KeyTranscript};
use crate::checks::{Check, holds, is_disabled};
use crate::job::{AuthorityKey, Manifest, RosterEntry};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::{Name, Signed, Verified, encode};
use crate::workload::Workload;

/// A call and posts, every signature and rule of which was checked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Keying {
    call: Verified<KeyCall>,
    /// Sorted by step and number.
    posts: Vec<Verified<KeyPosted>>,
    /// The last answer of [`Keying::seen`], with the step and the number of posts before it: all posts of a step want the same.
    #[serde(skip)]
    last_seen: Option<(u16, usize, Hash)>,
}

/// A complete threshold key of a job.
#[derive(Clone, Serialize, Deserialize)]
pub struct JobKey {
    keying: Keying,
    id: Hash,
    public: Vec<u8>,
}

impl fmt::Debug for JobKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobKey").field("id", &self.id).finish_non_exhaustive()
    }
}

/// One more post to be made, outside the machine: with fresh randomness, and the secret it leaves
/// stored in the same transaction as the event that brings the bytes back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostWork {
    /// What was posted before.
    pub transcript: KeyTranscript,
    /// This participant's number.
    pub number: u32,
    /// The step.
    pub step: u16,
}

impl Keying {
    /// A call nobody answered yet. K1: signed by the aggregator for this job, holders as many as the
    /// manifest says, distinct and sorted; in a payments job its network and enough of its banks.
    ///
    /// # Errors
    /// [`Code::BadSignature`], [`Code::UnknownJob`], [`Code::BadKey`].
    pub fn new(manifest: &Manifest, call: &Signed<KeyCall>) -> Result<Self, Rejection> {
        let call = call.verify(&manifest.aggregator)?;
        if call.manifest != manifest.hash() {
            return Err(Rejection::new(Code::UnknownJob, "the key call belongs to another job"));
        }
        let Some(spec) = &manifest.threshold else {
            return Err(Rejection::new(Code::WrongState, "this job has no threshold key"));
        };
        let sorted = call.holders.is_sorted_by(|a, b| a.party < b.party);
        let called = call.holders.iter().chain(&call.network);
        let mut keys: Vec<_> = called.map(|entry| entry.verify).collect();
        let count = keys.len();
        keys.sort_unstable();
        keys.dedup();
        let named = match &manifest.workload {
            Workload::Payments(spec) => {
                call.network.as_ref().is_some_and(|entry| entry.party == spec.network)
                    && manifest.has_enough_banks(&Vec::from_iter(
                        call.holders.iter().map(|entry| &entry.party),
                    ))
            }
            _ => call.network.is_none(),
        };
        // Masks, and the key of a scoring job, are made by all who are there.
        let least = match manifest.is_masked() {
            true => manifest.floor(),
            false if manifest.scores_payments() => spec.threshold,
            false => spec.holders,
        };
        let size = least as usize..=spec.holders as usize;
        if !size.contains(&call.holders.len()) || !sorted || keys.len() != count || !named {
            return Err(Rejection::new(
                Code::BadKey,
                "the key call's holders do not match the job",
            )
            .blaming(Culprit::Aggregator));
        }
        Ok(Self { call, posts: Vec::new(), last_seen: None })
    }

    /// Checks a call with posts.
    ///
    /// # Errors
    /// As [`Keying::new`] and [`Keying::push`].
    pub fn read(manifest: &Manifest, transcript: &KeyTranscript) -> Result<Self, Rejection> {
        let mut keying = Self::new(manifest, &transcript.call)?;
        // The confirmations come before all steps, but their numbers sort them behind the first one.
        let (confirmations, steps): (Vec<_>, Vec<_>) = transcript
            .posts
            .iter()
            .partition(|post| post.peek().is_ok_and(|posted| is_confirmation(manifest, &posted)));
        for post in confirmations.into_iter().chain(steps) {
            keying.push(manifest, post)?;
        }
        Ok(keying)
    }

    /// The call.
    #[must_use]
    pub const fn call(&self) -> &Verified<KeyCall> {
        &self.call
    }

    /// The holders, in the order of their numbers.
    #[must_use]
    pub fn holders(&self) -> &[RosterEntry] {
        &self.call.holders
    }

    /// Whether a frozen set is opened by holders that are members of it, and no others: see
    /// [`only_members_answer`].
    #[must_use]
    pub fn only_members_answer(&self) -> bool {
        only_members_answer(u32::try_from(self.holders().len()).unwrap_or(u32::MAX))
    }

    /// All that was said so far.
    #[must_use]
    pub fn transcript(&self) -> KeyTranscript {
        KeyTranscript {
            call: self.call.signed().clone(),
            posts: self.posts.iter().map(|post| post.signed().clone()).collect(),
        }
    }

    /// What was said in the steps that are complete.
    #[must_use]
    pub fn complete_steps(&self, scheme: &(impl KeyMaking + ?Sized)) -> KeyTranscript {
        let posts = self.posts.iter().take(self.complete_posts(scheme));
        KeyTranscript {
            call: self.call.signed().clone(),
            posts: posts.map(|post| post.signed().clone()).collect(),
        }
    }

    /// How many posts the complete steps have.
    pub(crate) fn complete_posts(&self, scheme: &(impl KeyMaking + ?Sized)) -> usize {
        // Posts are taken for the open step alone: all steps before the last one are complete.
        let Some(step) = self.posts.last().map(|post| post.post.step) else { return 0 };
        let before = self.posts.partition_point(|post| post.post.step < step);
        let is_complete = match scheme.steps().get(usize::from(step)).map(|step| step.by) {
            Some(ContributorRole::Decryptor) => self.posts.len() - before == self.holders().len(),
            _ => self.post(step, AUTHORITY).is_ok(),
        };
        if is_complete { self.posts.len() } else { before }
    }

    /// How many posts there are.
    pub(crate) const fn post_count(&self) -> usize {
        self.posts.len()
    }

    /// The number of a participant.
    #[must_use]
    pub fn number(&self, manifest: &Manifest, name: &Name) -> Option<u32> {
        let mut authorities = authorities(manifest);
        if let Some((number, _)) = authorities.find(|(_, authority)| authority.name == *name) {
            return Some(number);
        }
        self.holder(name)
    }

    fn holder(&self, name: &Name) -> Option<u32> {
        // Sorted: see K1.
        let position = self.call.holders.binary_search_by(|h| h.party.cmp(name)).ok()?;
        u32::try_from(position).ok()?.checked_add(1)
    }

    /// The culprit behind a participant's number.
    fn culprit(&self, manifest: &Manifest, number: u32) -> Culprit {
        let holder = number.checked_sub(1).and_then(|i| self.call.holders.get(i as usize));
        let authority = authorities(manifest).find(|(known, _)| *known == number);
        match (holder, authority) {
            (Some(holder), _) => Culprit::Party(holder.party.clone()),
            (None, Some((_, authority))) => Culprit::Authority(authority.name.clone()),
            (None, None) => Culprit::Aggregator,
        }
    }

    fn verify_key(&self, manifest: &Manifest, number: u32) -> Option<VerifyKey> {
        let holder = number.checked_sub(1).and_then(|i| self.call.holders.get(i as usize));
        let authority = || authorities(manifest).find(|(known, _)| *known == number);
        holder.map(|holder| holder.verify).or_else(|| authority().map(|(_, key)| key.verify))
    }

    /// Numbers that post in a step.
    fn posters(&self, role: ContributorRole) -> Vec<u32> {
        match role {
            ContributorRole::Authority => vec![AUTHORITY],
            ContributorRole::Decryptor => (1..).take(self.call.holders.len()).collect(),
            ContributorRole::Party => Vec::new(),
        }
    }

    /// The step that is not complete yet and the numbers it still waits for; `None` when all are
    /// there.
    #[must_use]
    pub fn waits_for(&self, scheme: &(impl KeyMaking + ?Sized)) -> Option<(u16, Vec<u32>)> {
        (0u16..).zip(scheme.steps()).find_map(|(step, kind)| {
            let start = self.posts.partition_point(|post| post.post.step < step);
            let there = self.posts.iter().skip(start).take_while(|post| post.post.step == step);
            let mut there = there.map(|post| post.post.from).peekable();
            // Both are sorted.
            let mut missing = self.posters(kind.by);
            missing.retain(|number| there.next_if_eq(number).is_none());
            (!missing.is_empty()).then_some((step, missing))
        })
    }

    /// Where a post stands, or would.
    fn post(&self, step: u16, from: u32) -> Result<usize, usize> {
        self.posts.binary_search_by_key(&(step, from), |p| (p.post.step, p.post.from))
    }

    /// The same, after the authorities that have yet to confirm the call.
    #[must_use]
    pub fn open_step(
        &self,
        manifest: &Manifest,
        scheme: &(impl KeyMaking + ?Sized),
    ) -> Option<(u16, Vec<u32>)> {
        let silent = self.list_unconfirmed(manifest);
        if silent.is_empty() { self.waits_for(scheme) } else { Some((0, silent)) }
    }

    /// Returns the authorities that hold no part of the key, and have not confirmed its participants yet (K6).
    pub(crate) fn list_unconfirmed(&self, manifest: &Manifest) -> Vec<u32> {
        authorities(manifest)
            .filter(|(_, key)| manifest.is_masked() || manifest.has_key_without(&key.name))
            .map(|(number, _)| number)
            .filter(|number| self.post(0, *number).is_err())
            .collect()
    }

    /// Names of the participants that the next step waits for.
    #[must_use]
    pub fn missing(&self, manifest: &Manifest, scheme: &(impl KeyMaking + ?Sized)) -> Vec<Culprit> {
        let waits =
            self.open_step(manifest, scheme).map(|(_, numbers)| numbers).unwrap_or_default();
        waits.into_iter().map(|number| self.culprit(manifest, number)).collect()
    }

    /// Hash of the posts before `step`.
    #[must_use]
    pub fn seen(&self, step: u16) -> Hash {
        let before: Vec<Hash> =
            self.posts.iter().filter(|p| p.post.step < step).map(Verified::hash).collect();
        hash_parts("quorate/key-seen/1", &[&self.call.hash().0, &encode(&before)])
    }

    /// As [`Keying::seen`], hashed anew only for another step or after more posts before it.
    fn seen_once(&mut self, step: u16) -> Hash {
        let before = self.posts.partition_point(|post| post.post.step < step);
        match self.last_seen {
            Some((known, posts, seen)) if (known, posts) == (step, before) => seen,
            _ => {
                let seen = self.seen(step);
                self.last_seen = Some((step, before, seen));
                seen
            }
        }
    }

    /// Takes a post. K2: signed by the participant it names; K3: of this call, for the step that is
    /// open, made from the same posts as seen here; K4: one per participant and step.
    ///
    /// Says whether it was new.
    ///
    /// # Errors
    /// [`Code::UnknownParty`], [`Code::BadSignature`], [`Code::BadKey`], [`Code::Duplicate`],
    /// [`Code::OutOfOrder`].
    pub fn push(
        &mut self,
        manifest: &Manifest,
        post: &Signed<KeyPosted>,
    ) -> Result<bool, Rejection> {
        let claimed = post.peek()?;
        let number = self
            .number(manifest, &claimed.from)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "not a participant of this key"))?;
        let key = self
            .verify_key(manifest, number)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "not a participant of this key"))?;
        let post = post.verify(&key)?;
        let seen = self.seen_once(post.post.step);
        let blame =
            |code, why: &str| Rejection::new(code, why).blaming(self.culprit(manifest, number));
        if post.call != self.call.hash() {
            return Err(Rejection::new(Code::OutOfOrder, "the post answers another call"));
        }
        if post.post.from != number {
            return Err(blame(Code::BadKey, "the post carries another participant's number"));
        }
        let place = match self.post(post.post.step, number) {
            Ok(known) if self.posts.get(known).map(Verified::signed) == Some(post.signed()) => {
                return Ok(false);
            }
            Ok(_) => return Err(blame(Code::Duplicate, "a second post in one step")),
            Err(place) => place,
        };
        let scheme = manifest.key_making()?;
        let open = self.open_step(manifest, scheme);
        if !open.is_some_and(|(step, who)| step == post.post.step && who.contains(&number)) {
            return Err(Rejection::new(Code::OutOfOrder, "this step of the key is not open"));
        }
        if !holds(Check::KeyPosts, post.seen == seen) {
            return Err(Rejection::new(
                Code::BadKey,
                "the post was made from other posts than those seen here",
            ));
        }
        self.posts.insert(place, post);
        Ok(true)
    }

    /// Returns the posts without the confirmations, which a threshold scheme does not know.
    fn scheme_posts(&self, manifest: &Manifest) -> Vec<KeyPost> {
        let posts = self.posts.iter().filter(|posted| !is_confirmation(manifest, posted));
        posts.map(|posted| posted.post.clone()).collect()
    }

    /// Runs `with` on the setup of this call.
    pub fn with_setup<T>(
        &self,
        manifest: &Manifest,
        with: impl FnOnce(&KeySetup<'_>, &[KeyPost]) -> T,
    ) -> T {
        let holders: Vec<ExchangeKey> = self.call.holders.iter().map(|h| h.exchange).collect();
        let setup = KeySetup {
            context: self.call.hash().0,
            authority: manifest.authorities.first().map_or(ExchangeKey([0; 32]), |a| a.exchange),
            holders: &holders,
            threshold: manifest.openers_of_key(holders.len()),
        };
        with(&setup, &self.scheme_posts(manifest))
    }

    /// Checks what the posts say (K5).
    ///
    /// # Errors
    /// [`Code::BadKey`] with the culprit.
    pub fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        self.check_before(manifest, u16::MAX)
    }

    /// Checks what the posts of the steps before `step` say (K5).
    ///
    /// # Errors
    /// As [`Keying::check`].
    pub fn check_before(&self, manifest: &Manifest, step: u16) -> Result<(), Rejection> {
        let scheme = manifest.key_making()?;
        let checked = self.with_setup(manifest, |setup, posts| {
            let before = posts.partition_point(|post| post.step < step);
            scheme.check_posts(setup, posts.get(..before).unwrap_or_default())
        });
        match checked {
            Err(fault) if !is_disabled(Check::KeyPosts) => {
                Err(Rejection::new(Code::BadKey, fault.why)
                    .blaming(self.culprit(manifest, fault.from)))
            }
            _ => Ok(()),
        }
    }

    /// The key, once every post is there.
    ///
    /// # Errors
    /// [`Code::BadKey`] with the culprit, also when a post is missing.
    pub fn complete(self, manifest: &Manifest) -> Result<JobKey, Rejection> {
        self.check(manifest)?;
        let scheme = manifest.key_making()?;
        let public = self
            .with_setup(manifest, |setup, posts| scheme.public(setup, posts))
            .map_err(|fault| {
                Rejection::new(Code::BadKey, fault.why).blaming(self.culprit(manifest, fault.from))
            })?;
        let id = hash_parts("quorate/job-key/1", &[&self.seen(u16::MAX).0, &public]);
        Ok(JobKey { keying: self, id, public })
    }
}

/// Returns whether a post is that of an authority without a part of the threshold key.
fn is_confirmation(manifest: &Manifest, posted: &KeyPosted) -> bool {
    manifest.authority(&posted.from).is_some() && manifest.has_key_without(&posted.from)
}

/// The authorities with their numbers as participants of a key: the first is [`AUTHORITY`], others count down from the end.
fn authorities(manifest: &Manifest) -> impl Iterator<Item = (u32, &AuthorityKey)> {
    core::iter::once(AUTHORITY).chain((0..=u32::MAX).rev()).zip(&manifest.authorities)
}

impl JobKey {
    /// Checks a complete transcript.
    ///
    /// # Errors
    /// As [`Keying::read`] and [`Keying::complete`].
    pub fn read(manifest: &Manifest, transcript: &KeyTranscript) -> Result<Self, Rejection> {
        Keying::read(manifest, transcript)?.complete(manifest)
    }

    /// The id that labels bind.
    #[must_use]
    pub const fn id(&self) -> Hash {
        self.id
    }

    /// The public key's bytes.
    #[must_use]
    pub fn public(&self) -> &[u8] {
        &self.public
    }

    /// How it was made.
    #[must_use]
    pub const fn keying(&self) -> &Keying {
        &self.keying
    }

    /// The number of a holder.
    #[must_use]
    pub fn holder(&self, name: &Name) -> Option<u32> {
        self.keying.holder(name)
    }

    /// See [`Keying::only_members_answer`].
    #[must_use]
    pub fn only_members_answer(&self) -> bool {
        self.keying.only_members_answer()
    }

    /// Whether the answers of these holders, at least T, open a sum.
    pub(crate) fn is_enough<'a>(&self, answered: impl Iterator<Item = &'a Name>) -> bool {
        let numbers = || answered.filter_map(|name| self.holder(name)).collect::<Vec<u32>>();
        !self.only_members_answer() || is_enough(&self.public, &numbers())
    }
}
