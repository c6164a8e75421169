//! Partial decryptions of a frozen set: T holders are asked first, others step in for whoever is late
//! or wrong.

use quorate_crypto::merkle::Hash;

use super::{
    AggregatorJob, AggregatorOutput, AggregatorPhase, FrozenAttempt, Outcome, PartialDecryptions,
    PreparedAttempt,
};
use crate::job::Deadlines;
use crate::machine::{AuditEvent, Context, Output};
use crate::masking::proofs;
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::STEP_PARTIAL;
use crate::round::keying::JobKey;
use crate::round::messages::{
    Partial, PrepareVote, RoundFields, ShareAsk, ShareRefused, request_hash, y_hash,
};
use crate::wire::submission::BlobRef;
use crate::wire::{Name, Signed};

impl PartialDecryptions {
    /// Holders have their time from now on.
    pub(super) fn wait(&mut self, cx: &Context<'_>, limits: &Deadlines) {
        self.more_ms = cx.now_ms.saturating_add(limits.grace_ms.max(1));
        self.end_ms = cx.now_ms.saturating_add(limits.collect_ms).saturating_add(limits.key_ms);
    }
}

impl AggregatorJob {
    /// What holders are asked now, if anything.
    #[must_use]
    pub fn share_ask(&self) -> Option<ShareAsk> {
        let key = self.key.as_ref()?;
        let bound = match &self.phase {
            AggregatorPhase::Releasing(bound) if self.asks_holders(bound) => bound,
            AggregatorPhase::Promising(frozen) if self.charter.manifest.is_masked() => {
                return Some(ShareAsk {
                    freeze: frozen.freeze.signed().clone(),
                    promises: Vec::new(),
                    asked: key.keying().holders().iter().map(|h| h.party.clone()).collect(),
                });
            }
            _ => return None,
        };
        let promises = if self.charter.manifest.needs_releases() {
            proofs(bound.keys.values(), self.masking.agreed.values())
        } else {
            bound.frozen.promises.values().map(|promise| promise.signed().clone()).collect()
        };
        Some(ShareAsk {
            freeze: bound.frozen.freeze.signed().clone(),
            promises,
            asked: bound.shares.asked.iter().cloned().collect(),
        })
    }

    /// Returns whether the holders would answer now (H4).
    fn asks_holders(&self, bound: &PreparedAttempt) -> bool {
        let manifest = &self.charter.manifest;
        !manifest.needs_releases() || bound.keys.len() == manifest.authorities.len()
    }

    /// Whether this holder's answer to the share ask of `label` is still wanted.
    #[must_use]
    pub fn wants_share(&self, holder: &Name) -> bool {
        let bound = match &self.phase {
            AggregatorPhase::Releasing(bound) if self.asks_holders(bound) => bound,
            AggregatorPhase::Promising(_) if self.charter.manifest.is_masked() => {
                return !self.masking.agreed.contains_key(holder)
                    && self.holder_key(holder).is_ok();
            }
            _ => return false,
        };
        bound.shares.asked.contains(holder)
            && !bound.shares.partials.contains_key(holder)
            && !bound.shares.bad.contains(holder)
    }

    /// A member promises the frozen set before any share of a mask leaves.
    pub(super) fn agreement(
        &mut self,
        cx: &Context<'_>,
        promise: &Signed<PrepareVote>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let name = promise.peek()?.authority;
        let promise = promise.verify(&self.holder_key(&name)?)?;
        let AggregatorPhase::Promising(frozen) = &self.phase else {
            return Ok(Vec::new());
        };
        if promise.label != frozen.attempt.label {
            return Ok(Vec::new());
        }
        if promise.freeze != frozen.freeze.hash() || promise.y != y_hash(&frozen.y) {
            return Err(Rejection::new(Code::BadPromises, "a prepare vote for another set")
                .blaming(Culprit::Party(name)));
        }
        let RoundFields { round, attempt, .. } = frozen.attempt.open.fields;
        if self.masking.agreed.insert(name.clone(), promise).is_some() {
            return Ok(Vec::new());
        }
        let mut outputs =
            vec![Output::Log(AuditEvent::of("set.agreed", round, attempt, name.to_string()))];
        outputs.extend(self.promised(cx));
        Ok(outputs)
    }

    /// Those who may be asked about a set: all holders, or its members alone.
    fn holders_for<'a>(&'a self, frozen: &'a FrozenAttempt) -> impl Iterator<Item = &'a Name> {
        let members_only = self.key.as_ref().is_some_and(JobKey::only_members_answer);
        let holders = self.key.iter().flat_map(|key| key.keying().holders());
        holders
            .map(|holder| &holder.party)
            .filter(move |name| !members_only || frozen.attempt.headers.contains_key(*name))
    }

    /// The holders in the order in which they are asked: members of the set first, since they are
    /// known to be there, and before them those that promised it.
    fn holders_in_order(&self, frozen: &FrozenAttempt) -> Vec<Name> {
        let mut names: Vec<Name> = self.holders_for(frozen).cloned().collect();
        let is_there = |name: &Name| {
            (self.masking.agreed.contains_key(name), frozen.attempt.headers.contains_key(name))
        };
        names.sort_by_key(|name| core::cmp::Reverse(is_there(name)));
        names
    }

    pub(super) fn first_shares(
        &self,
        cx: &Context<'_>,
        frozen: &FrozenAttempt,
    ) -> PartialDecryptions {
        let Some(spec) = self.charter.manifest.threshold else {
            return PartialDecryptions::default();
        };
        let asked = self.holders_in_order(frozen).into_iter().take(spec.threshold as usize);
        let mut shares =
            PartialDecryptions { asked: asked.collect(), ..PartialDecryptions::default() };
        shares.wait(cx, &self.charter.manifest.deadlines);
        shares
    }

    /// Whether the answers that are here open the sum. Those of T holders do, unless too few of them have shares of one party's
    /// masks.
    pub(super) fn has_enough(&self, bound: &PreparedAttempt) -> bool {
        let partials = &bound.shares.partials;
        let is_enough = |key: &JobKey| key.is_enough(partials.keys());
        partials.len() >= self.openers() && self.key.as_ref().is_none_or(is_enough)
    }

    /// The partial decryptions that open the sum: T, and where that may be too few all.
    pub(super) fn chosen_partials(&self, bound: &PreparedAttempt) -> Vec<(Name, BlobRef)> {
        let takes_all = self.key.as_ref().is_some_and(JobKey::only_members_answer);
        let needed = if takes_all { usize::MAX } else { self.openers() };
        let partials = bound.shares.partials.iter().take(needed);
        partials.map(|(name, partial)| (name.clone(), partial.partial)).collect()
    }

    fn holder_key(&self, name: &Name) -> Result<quorate_crypto::keys::VerifyKey, Rejection> {
        let holders = self.key.as_ref().map(|key| key.keying().holders()).unwrap_or_default();
        let holder = holders.iter().find(|holder| holder.party == *name);
        holder
            .map(|holder| holder.verify)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "no holder of this job's key"))
    }

    /// Whether a partial decryption would be taken now; asked before its bytes are stored.
    ///
    /// # Errors
    /// [`Code::UnknownParty`], [`Code::BadSignature`], [`Code::WrongState`], [`Code::WrongLabel`],
    /// [`Code::WrongLength`], [`Code::Duplicate`].
    pub fn admit_partial(&self, partial: &Signed<Partial>) -> Result<Partial, Rejection> {
        let claimed = partial.peek()?;
        let verified = partial.verify(&self.holder_key(&claimed.holder)?)?;
        let (AggregatorPhase::Releasing(bound) | AggregatorPhase::Opening(bound)) = &self.phase
        else {
            return Err(Rejection::new(Code::WrongState, "no round waits for shares"));
        };
        let attempt = &bound.frozen.attempt;
        if verified.label != attempt.label {
            return Err(Rejection::new(Code::WrongLabel, "the share is for another label"));
        }
        let blame = |code, why: &str| {
            Rejection::new(code, why).blaming(Culprit::Party(claimed.holder.clone()))
        };
        let request =
            request_hash(&attempt.label, &bound.frozen.freeze.hash(), &y_hash(&bound.frozen.y));
        if verified.request != request {
            return Err(blame(Code::Difference, "a share for another set of this round"));
        }
        let expected = self.charter.manifest.step_bytes(attempt.open.fields.round, STEP_PARTIAL)?;
        if verified.partial.len != expected {
            return Err(blame(Code::WrongLength, "a share has another length than the job fixes"));
        }
        if let Some(known) = bound.shares.partials.get(&claimed.holder)
            && known.signed() != partial
        {
            return Err(blame(Code::Duplicate, "a second share of one sum"));
        }
        if bound.shares.bad.contains(&claimed.holder) {
            return Err(Rejection::new(Code::WrongState, "this holder was passed over"));
        }
        Ok(claimed)
    }

    pub(super) fn partial(
        &mut self,
        partial: &Signed<Partial>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let said = self.admit_partial(partial)?;
        let verified = partial.verify(&self.holder_key(&said.holder)?)?;
        let AggregatorPhase::Releasing(bound) = &mut self.phase else {
            // Enough shares are being opened already.
            return Ok(Vec::new());
        };
        let RoundFields { round, attempt, .. } = bound.frozen.attempt.open.fields;
        if bound.shares.partials.insert(said.holder.clone(), verified).is_some() {
            return Ok(Vec::new());
        }
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "share.held",
            round,
            attempt,
            said.holder.to_string(),
        ))];
        outputs.extend(self.try_opening());
        Ok(outputs)
    }

    /// A holder will not answer: it is passed over.
    pub(super) fn share_refused(
        &mut self,
        cx: &Context<'_>,
        refused: &Signed<ShareRefused>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let claimed = refused.peek()?;
        let refused = refused.verify(&self.holder_key(&claimed.holder)?)?;
        let AggregatorPhase::Releasing(bound) = &mut self.phase else {
            return Ok(Vec::new());
        };
        if refused.label != bound.frozen.attempt.label
            || !bound.shares.bad.insert(refused.holder.clone())
        {
            return Ok(Vec::new());
        }
        let RoundFields { round, attempt, .. } = bound.frozen.attempt.open.fields;
        bound.shares.partials.remove(&refused.holder);
        let note = format!("{}: {}", refused.holder, refused.refusal);
        let mut outputs = vec![Output::Log(AuditEvent::of("share.refused", round, attempt, note))];
        outputs.extend(self.ask_more(cx));
        Ok(outputs)
    }

    /// A share was found wrong while the sum was opened: its holder is named and another steps in.
    pub(super) fn bad_share(
        &mut self,
        cx: &Context<'_>,
        mut bound: PreparedAttempt,
        holder: &Name,
        rejection: &Rejection,
    ) -> Vec<AggregatorOutput> {
        let RoundFields { round, attempt, .. } = bound.frozen.attempt.open.fields;
        bound.shares.partials.remove(holder);
        bound.shares.bad.insert(holder.clone());
        self.phase = AggregatorPhase::Releasing(bound);
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "share.bad",
            round,
            attempt,
            format!("{holder}: {rejection}"),
        ))];
        outputs.extend(self.ask_more(cx));
        // Others may have answered already.
        outputs.extend(self.try_opening());
        outputs
    }

    /// Asks as many further holders as answers are missing; without any left the round is lost.
    fn ask_more(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Releasing(bound) = &self.phase else {
            return Vec::new();
        };
        let order = self.holders_in_order(&bound.frozen);
        let needed = self.openers();
        let answers = bound.shares.partials.len();
        let missing =
            if self.has_enough(bound) { 0 } else { needed.saturating_sub(answers).max(1) };
        let usable = order.len().saturating_sub(bound.shares.bad.len());
        if usable < needed {
            let culprits = bound.shares.bad.iter().cloned().collect::<Vec<_>>();
            let mut why =
                Rejection::new(Code::QuorumLost, "too few holders are left to open the sum");
            why.concerns = culprits;
            return self.finish(cx, Outcome::Failed(why));
        }
        let grace_ms = self.charter.manifest.deadlines.grace_ms.max(1);
        let AggregatorPhase::Releasing(bound) = &mut self.phase else {
            return Vec::new();
        };
        let shares = &mut bound.shares;
        let fresh: Vec<Name> =
            order.into_iter().filter(|name| !shares.asked.contains(name)).take(missing).collect();
        shares.more_ms = cx.now_ms.saturating_add(grace_ms);
        let RoundFields { round, attempt, .. } = bound.frozen.attempt.open.fields;
        let names: Vec<String> = fresh.iter().map(Name::to_string).collect();
        shares.asked.extend(fresh);
        if names.is_empty() {
            return Vec::new();
        }
        vec![Output::Log(AuditEvent::of("share.stepping-in", round, attempt, names.join(", ")))]
    }

    /// Time passed while shares are missing.
    pub(super) fn shares_late(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Releasing(bound) = &self.phase else {
            return Vec::new();
        };
        if self.has_enough(bound) || !self.asks_holders(bound) {
            return Vec::new();
        }
        if cx.now_ms >= bound.shares.end_ms {
            let mut why = Rejection::new(Code::QuorumLost, "too few holders answered in time");
            let silent = |name: &&Name| !bound.shares.partials.contains_key(*name);
            why.concerns = bound.shares.asked.iter().filter(silent).cloned().collect();
            return self.finish(cx, Outcome::Failed(why));
        }
        if cx.now_ms >= bound.shares.more_ms { self.ask_more(cx) } else { Vec::new() }
    }

    /// When further holders are asked, or the round is lost.
    pub(super) fn share_deadline(&self, bound: &PreparedAttempt) -> Option<u64> {
        let shares = &bound.shares;
        if self.has_enough(bound) || !self.asks_holders(bound) {
            return None;
        }
        if shares.asked.len() < self.holders_for(&bound.frozen).count() {
            Some(shares.more_ms.min(shares.end_ms))
        } else {
            Some(shares.end_ms)
        }
    }

    /// The id of the job's threshold key; zero where there is none.
    #[must_use]
    pub fn key_id(&self) -> Hash {
        self.key.as_ref().map_or(Hash([0; 32]), JobKey::id)
    }
}
