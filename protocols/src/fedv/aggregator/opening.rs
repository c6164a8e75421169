//! Batches, from their opening to the gradients that follow from their scores.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

use super::{
    Epoch, FrozenBatch, OpenBatch, VerticalAggregatorJob, VerticalAggregatorOutput, VerticalPhase,
    check_sealed,
};
use crate::fedv::messages::{
    BatchFields, BatchOpen, BatchPurpose, BatchScored, Gradient, ProductAsk, ProductKey, ScoreKey,
};
use crate::fedv::{batch_purpose, batch_rows, spec};
use crate::job::{Outcome, roster_root};
use crate::machine::{AuditEvent, Context, Output};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::{Name, Signed, Verified};

impl VerticalAggregatorJob {
    pub(super) fn bound(&mut self, label: &Label) -> Option<&mut FrozenBatch> {
        match &mut self.phase {
            VerticalPhase::Bound(bound) if bound.batch.label == *label => Some(bound),
            _ => None,
        }
    }

    pub(super) fn score_key(
        &mut self,
        cx: &Context<'_>,
        key: &Signed<ScoreKey>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let verify = self.charter.authority_key(&key.peek()?.authority)?;
        let key = key.verify(&verify)?;
        check_sealed(&key.sealed)?;
        let Some(bound) = self.bound(&key.label) else {
            return Ok(Vec::new());
        };
        if key.freeze != bound.freeze.hash() {
            return Err(Rejection::new(Code::NotFrozen, "a key for another frozen batch")
                .blaming(Culprit::Authority(key.authority.clone())));
        }
        bound.score_keys.entry(key.authority.clone()).or_insert(key);
        self.waiting_since_ms = cx.now_ms;
        Ok(Vec::new())
    }

    /// A message of the label holder.
    pub(super) fn of_holder<T: crate::wire::Body>(
        &self,
        message: &Signed<T>,
    ) -> Result<Verified<T>, Rejection> {
        let holder = &spec(&self.charter.manifest)?.holder;
        message.verify(&self.sender(holder)?)
    }

    pub(super) fn product_ask(
        &mut self,
        ask: &Signed<ProductAsk>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let ask = self.of_holder(ask)?;
        self.charter.authority_key(&ask.authority)?;
        check_sealed(&ask.sealed)?;
        let Some(bound) = self.bound(&ask.label) else {
            return Ok(Vec::new());
        };
        match bound.asks.get(&ask.authority) {
            Some(known) if known.signed() == ask.signed() => Ok(Vec::new()),
            Some(_) => {
                Err(Rejection::new(Code::LabelUsed, "other products of this batch were asked for")
                    .blaming(Culprit::Party(spec(&self.charter.manifest)?.holder.clone())))
            }
            None => {
                bound.asks.insert(ask.authority.clone(), ask);
                Ok(self.requests())
            }
        }
    }

    pub(super) fn product_key(
        &mut self,
        cx: &Context<'_>,
        key: &Signed<ProductKey>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let verify = self.charter.authority_key(&key.peek()?.authority)?;
        let key = key.verify(&verify)?;
        check_sealed(&key.sealed)?;
        let Some(bound) = self.bound(&key.label) else {
            return Ok(Vec::new());
        };
        if bound.asks.get(&key.authority).is_none_or(|ask| ask.hash() != key.ask) {
            return Err(Rejection::new(Code::NotFrozen, "a key for another request")
                .blaming(Culprit::Authority(key.authority.clone())));
        }
        bound.product_keys.entry(key.authority.clone()).or_insert(key);
        self.waiting_since_ms = cx.now_ms;
        Ok(Vec::new())
    }

    pub(super) fn gradient(
        &mut self,
        cx: &Context<'_>,
        gradient: &Signed<Gradient>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let gradient = self.of_holder(gradient)?;
        check_sealed(&gradient.sealed)?;
        let authorities = self.charter.manifest.authorities.len();
        let Some(bound) = self.bound(&gradient.label) else {
            return Ok(Vec::new());
        };
        if !bound.batch.headers.contains_key(&gradient.to) {
            return Err(Rejection::new(
                Code::UnknownParty,
                "the gradient's receiver is not in this batch",
            ));
        }
        if bound.product_keys.len() < authorities {
            return Err(Rejection::new(Code::OutOfOrder, "some product keys are missing"));
        }
        bound.gradients.entry(gradient.to.clone()).or_insert(gradient);
        if bound.gradients.len() < bound.batch.headers.len() {
            return Ok(Vec::new());
        }
        let bound = bound.clone();
        let sealed = bound.sealed();
        for (name, gradient) in bound.gradients {
            if let Some(joined) = self.parties.get_mut(&name) {
                joined.gradient = Some(gradient.signed().clone());
            }
        }
        Ok(self.next_batch(cx, bound.batch, sealed))
    }

    pub(super) fn scored(
        &mut self,
        cx: &Context<'_>,
        scored: &Signed<BatchScored>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let scored = self.of_holder(scored)?;
        let authorities = self.charter.manifest.authorities.len();
        let Some(bound) = self.bound(&scored.label) else {
            return Ok(Vec::new());
        };
        if bound.batch.open.fields.purpose != BatchPurpose::Score
            || bound.score_keys.len() < authorities
        {
            return Err(Rejection::new(Code::OutOfOrder, "the batch is not open"));
        }
        let (batch, sealed) = (bound.batch.clone(), bound.sealed());
        Ok(self.next_batch(cx, batch, sealed))
    }

    /// Opens an attempt of a batch; `before` is the hash of the opening of the batch before.
    pub(super) fn open_batch(
        &mut self,
        cx: &Context<'_>,
        epoch: Epoch,
        counter: u32,
        attempt: u16,
        before: Option<Hash>,
    ) -> Vec<VerticalAggregatorOutput> {
        let Ok(spec) = spec(&self.charter.manifest) else {
            return Vec::new();
        };
        let Some(rows) = batch_rows(&self.charter.manifest, &epoch.open, counter) else {
            return self.end_epoch(cx);
        };
        let purpose = batch_purpose(spec, &epoch.open, counter);
        let fields = BatchFields {
            manifest: self.charter.hash,
            epoch: epoch.open.epoch,
            counter,
            attempt,
            purpose,
            rows,
            roster_root: roster_root(&epoch.open.roster),
            order: epoch.open.order,
            permutation: epoch.permutation(),
            previous: before.unwrap_or_else(|| epoch.open.hash()),
        };
        let label = fields.label(&self.charter.manifest);
        let deadline_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
        let open = Signed::sign(BatchOpen { fields, deadline_ms }, cx.identity);
        let audit_event =
            AuditEvent::of("batch.opened", fields.epoch, attempt, format!("batch {counter}"));
        self.phase =
            VerticalPhase::Collecting(OpenBatch { epoch, open, label, headers: BTreeMap::new() });
        vec![Output::Log(audit_event)]
    }

    /// Goes on after a batch for which `sealed` bytes were passed on.
    pub(super) fn next_batch(
        &mut self,
        cx: &Context<'_>,
        batch: OpenBatch,
        sealed: usize,
    ) -> Vec<VerticalAggregatorOutput> {
        let fields = batch.open.fields;
        self.opened = self.opened.saturating_add(1);
        let mut outputs = vec![Output::Log(AuditEvent::of(
            "batch.done",
            fields.epoch,
            fields.attempt,
            format!("batch {}, {sealed} sealed bytes passed on", fields.counter),
        ))];
        let before = batch.open.hash();
        let next = fields.counter.saturating_add(1);
        let more = batch_rows(&self.charter.manifest, &batch.epoch.open, next).is_some();
        if more && (self.lacks(&batch.epoch) || self.has_returnee(&batch)) {
            // Who left while the batch was opened is not waited for in the next.
            outputs.extend(self.cut_short(cx, &BatchFields { counter: next, ..fields }, &[]));
            return outputs;
        }
        outputs.extend(self.open_batch(cx, batch.epoch, next, 0, Some(before)));
        outputs
    }

    /// Ends an epoch before this batch, since a party is missing: the rows that it has not reached sit it
    /// out. Rows that are only scored are not scored again without the party: the two sums would show its
    /// part.
    pub(super) fn cut_short(
        &mut self,
        cx: &Context<'_>,
        fields: &BatchFields,
        late: &[Name],
    ) -> Vec<VerticalAggregatorOutput> {
        if self.has_trees() {
            return self.change_roster(cx, fields, late);
        }
        let mut outputs = self.leave_out(late);
        if fields.purpose == BatchPurpose::Train {
            outputs.extend(self.end_epoch(cx));
        } else if fields.counter > 0 {
            let why = "rows are left unscored: a party is missing";
            let failed = Rejection::new(self.charter.manifest.floor_code(), why);
            outputs.extend(self.finish(Outcome::Failed(failed)));
        } else {
            self.mix = self.mix.saturating_add(1);
            outputs.extend(self.gather(cx));
        }
        outputs
    }
}
