//! From the frozen set to the result: promises, functional keys, the opened sum.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

use super::{
    AggregatorJob, AggregatorOutput, AggregatorPhase, Attempt, OpenedSumRef, Outcome,
    PreparedAttempt,
};
use crate::machine::{AuditEvent, Bug, Context, Output};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::messages::{
    FuncKey, PrepareVote, ResultRecord, RoundFields, request_hash, y_hash,
};
use crate::round::model_field;
use crate::round::salt::salt_model;
use crate::sealed::checked::OpenedLabel;
use crate::wire::{Name, Signed};
use crate::workload::Purpose;

impl AggregatorJob {
    pub(super) fn promise(
        &mut self,
        cx: &Context<'_>,
        promise: &Signed<PrepareVote>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let claimed = promise.peek()?;
        let is_party = self.charter.manifest.authority(&claimed.authority).is_none();
        if self.charter.manifest.is_masked() && is_party {
            return self.agreement(cx, promise);
        }
        let key = self.charter.authority_key(&claimed.authority)?;
        let promise = promise.verify(&key)?;
        let AggregatorPhase::Promising(frozen) = &mut self.phase else {
            return Ok(Vec::new());
        };
        if promise.label != frozen.attempt.label {
            return Ok(Vec::new());
        }
        if promise.freeze != frozen.freeze.hash() || promise.y != y_hash(&frozen.y) {
            return Err(Rejection::new(Code::BadPromises, "a prepare vote for another set")
                .blaming(Culprit::Authority(promise.authority.clone())));
        }
        frozen.promises.insert(promise.authority.clone(), promise);
        Ok(self.promised(cx))
    }

    /// Goes on once every authority has promised the frozen set and, where masks hide it, T members.
    pub(super) fn promised(&mut self, cx: &Context<'_>) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Promising(frozen) = &self.phase else {
            return Vec::new();
        };
        let manifest = &self.charter.manifest;
        let members = if manifest.is_masked() { self.openers() } else { 0 };
        if frozen.promises.len() < manifest.authorities.len() || self.masking.agreed.len() < members
        {
            return Vec::new();
        }
        let frozen = frozen.clone();
        let RoundFields { round, attempt, .. } = frozen.attempt.open.fields;
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "round.promised",
            round,
            attempt,
            "by every authority",
        ))];
        let shares = self.first_shares(cx, &frozen);
        self.phase =
            AggregatorPhase::Releasing(PreparedAttempt { frozen, keys: BTreeMap::new(), shares });
        outputs.extend(self.requests());
        outputs
    }

    pub(super) fn func_key(
        &mut self,
        cx: &Context<'_>,
        key: &Signed<FuncKey>,
    ) -> Result<Vec<AggregatorOutput>, Rejection> {
        let claimed = key.peek()?;
        let verify = self.charter.authority_key(&claimed.authority)?;
        let key = key.verify(&verify)?;
        let key_bytes = self.key_bytes_of(&claimed.authority);
        let AggregatorPhase::Releasing(bound) = &mut self.phase else {
            return Ok(Vec::new());
        };
        let attempt = &bound.frozen.attempt;
        if key.label != attempt.label {
            return Ok(Vec::new());
        }
        let expected =
            request_hash(&key.label, &bound.frozen.freeze.hash(), &y_hash(&bound.frozen.y));
        if key.request != expected || Some(key.key.len) != key_bytes {
            return Err(Rejection::new(Code::BadPromises, "a functional key for another request")
                .blaming(Culprit::Authority(key.authority.clone())));
        }
        bound.keys.insert(key.authority.clone(), key);
        if self.charter.manifest.needs_releases() {
            // Holders are asked from now on.
            bound.shares.wait(cx, &self.charter.manifest.deadlines);
        }
        Ok(self.try_opening())
    }

    /// Opens the sum once every authority's key is there and, in threshold jobs, T holders' partial
    /// decryptions.
    pub(super) fn try_opening(&mut self) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Releasing(bound) = &self.phase else {
            return Vec::new();
        };
        if bound.keys.len() < self.charter.manifest.authorities.len() || !self.has_enough(bound) {
            return Vec::new();
        }
        let fields = bound.frozen.attempt.open.fields;
        self.phase = AggregatorPhase::Opening(bound.clone());
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "round.keys",
            fields.round,
            fields.attempt,
            "all keys are here",
        ))];
        outputs.extend(self.requests());
        outputs
    }

    pub(super) fn opened(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        outcome: Result<OpenedSumRef, Rejection>,
    ) -> Result<Vec<AggregatorOutput>, Bug> {
        let AggregatorPhase::Opening(bound) = &self.phase else {
            // An earlier job's sum, work that was repeated after a restart, or whose job was cancelled.
            return Ok(self.adopted(cx, label, outcome));
        };
        let attempt = &bound.frozen.attempt;
        if attempt.label != label {
            return Ok(Vec::new());
        }
        let fields = attempt.open.fields;
        // A wrong partial decryption opens nothing: another holder steps in.
        if let Err(rejection) = &outcome
            && rejection.code == Code::BadShare
            && let [Culprit::Party(holder)] = rejection.culprits.as_slice()
        {
            let bound = bound.clone();
            return Ok(self.bad_share(cx, bound, holder, rejection));
        }
        self.opened_models.insert(self.name_opened(&fields));
        let opened = match outcome {
            Ok(opened) => opened,
            Err(rejection) => {
                // The round, once opened, is never opened again. Bytes that are no element of the
                // scheme name their signer; of a garbage pad, value or key nothing signed tells who
                // sent it, so all members and authorities are suspects. Other failures point to nobody.
                let mut why = rejection;
                if why.culprits.is_empty() && matches!(why.code, Code::CheckSlot | Code::Overflow) {
                    let suspects: Vec<&str> =
                        attempt.headers.keys().chain(bound.keys.keys()).map(Name::as_str).collect();
                    why.detail = format!("{}; suspects: {}", why.detail, suspects.join(", "));
                }
                let mut outputs = vec![Output::Log(AuditEvent::of(
                    "round.discarded",
                    fields.round,
                    fields.attempt,
                    why.detail.clone(),
                ))];
                outputs.extend(self.finish(cx, Outcome::Failed(why)));
                return Ok(outputs);
            }
        };
        let (freeze, members) =
            (bound.frozen.freeze.hash(), attempt.headers.keys().cloned().collect());
        let attempt = attempt.clone();
        Ok(self.conclude(cx, &attempt, freeze, members, &opened))
    }

    /// Returns what the label of the live attempt of checked trees is made of.
    #[doc(hidden)]
    #[must_use]
    pub fn open_label(&self) -> Option<OpenedLabel> {
        let (fields, terms) = (self.attempt()?.open.fields, self.offers.terms?);
        let salt = |salt| salt_model(salt, fields.purpose, self.state, fields.previous_result);
        let model = self
            .offers
            .list_salts()
            .map(salt)
            .into_iter()
            .find(|own| terms.bind(*own) == fields.model)?;
        Some(OpenedLabel { fields, model, terms })
    }

    /// Names a round's model by its plain hash, because a job may stop salting it.
    fn name_opened(&self, fields: &RoundFields) -> (Purpose, Hash) {
        (fields.purpose.opens_as(), model_field(fields.purpose, self.state, fields.previous_result))
    }

    /// Signs the result of a round and goes on to the next.
    pub(super) fn conclude(
        &mut self,
        cx: &Context<'_>,
        attempt: &Attempt,
        freeze: Hash,
        members: Vec<Name>,
        opened: &OpenedSumRef,
    ) -> Vec<AggregatorOutput> {
        let fields = attempt.open.fields;
        self.opened_models.insert(self.name_opened(&fields));
        let record = ResultRecord {
            manifest: self.charter.hash,
            label: attempt.label,
            round: fields.round,
            attempt: fields.attempt,
            previous: fields.previous_result,
            freeze,
            members,
            sum: opened.sum,
        };
        let members = record.members.len();
        let record = Signed::sign(record, cx.identity);
        if fields.round == 0 {
            self.offers.note_first_result(record.signed());
        }
        self.results.push(record);
        self.state = opened.state;
        // Not the sum's hash: of a few small numbers it tells them.
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "round.result",
            fields.round,
            fields.attempt,
            format!("{members} members"),
        ))];
        let next = fields.round.saturating_add(1);
        if next >= self.charter.manifest.workload.rounds() {
            outputs.extend(self.finish(cx, Outcome::Done));
        } else {
            outputs.extend(self.gather(cx, next, 0, Vec::new()));
        }
        outputs
    }
}
