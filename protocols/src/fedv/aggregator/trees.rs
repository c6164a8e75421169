//! The aggregator in a job of [trees](crate::fedv::trees): it passes on the owner's requests, and outlasts absent parties.

use std::sync::Arc;

use quorate_crypto::sum::Label;

use super::{
    FrozenBatch, OpenBatch, VerticalAggregatorJob, VerticalAggregatorOutput, VerticalPhase,
    check_sealed, in_roster,
};
use crate::fedv::messages::{
    BatchFields, BatchPurpose, BatchScored, LeafRelay, LeafRequest, ProductAsk, ScoreKey,
    VerticalMessage,
};
use crate::fedv::trees::{receiver, step};
use crate::fedv::{spec, tree_spec};
use crate::job::Outcome;
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::message::Message;
use crate::wire::submission::BlobRef;
use crate::wire::{Body, Name, Signed, Verified};

impl VerticalAggregatorJob {
    pub(super) fn has_trees(&self) -> bool {
        tree_spec(&self.charter.manifest).is_ok()
    }

    /// Returns whether a batch opens the leaves of a tree.
    pub(super) fn is_tree(&self, batch: &OpenBatch) -> bool {
        self.has_trees() && batch.open.fields.purpose == BatchPurpose::Train
    }

    /// Returns the party that opens a batch.
    pub(super) fn receiver<'a>(&'a self, batch: &'a OpenBatch) -> Option<&'a Name> {
        let spec = spec(&self.charter.manifest).ok()?;
        Some(receiver(spec, &batch.epoch.open.roster, &batch.open.fields))
    }

    fn frozen(&self, label: &Label) -> Option<&FrozenBatch> {
        match &self.phase {
            VerticalPhase::Bound(bound) if self.has_trees() && bound.batch.label == *label => {
                Some(bound)
            }
            _ => None,
        }
    }

    /// Returns the uploads of a frozen batch of a job of trees. Its receiver downloads their sum.
    #[must_use]
    pub fn uploads(&self, label: &Label) -> Option<Vec<(Name, BlobRef)>> {
        let headers = self.frozen(label)?.batch.headers.values();
        Some(headers.map(|header| (header.party.clone(), header.ciphertext)).collect())
    }

    /// Returns the keys that the receiver of a batch needs, once all of them are there.
    pub(super) fn receiver_keys<'a>(
        &self,
        bound: &'a FrozenBatch,
    ) -> Option<Vec<&'a Verified<ScoreKey>>> {
        let authorities = &self.charter.manifest.authorities;
        // For a tree, only the last authority sends a key.
        let first =
            if self.is_tree(&bound.batch) { authorities.len().saturating_sub(1) } else { 0 };
        let senders = authorities.iter().skip(first);
        senders.map(|authority| bound.score_keys.get(&authority.name)).collect()
    }

    fn of_receiver<T: Body>(
        &self,
        bound: &FrozenBatch,
        message: &Signed<T>,
    ) -> Result<(Name, Verified<T>), Rejection> {
        let name = self.receiver(&bound.batch);
        let entry = bound.batch.epoch.open.roster.iter().find(|entry| Some(&entry.party) == name);
        let entry =
            entry.ok_or_else(|| Rejection::new(Code::BadRoster, "the batch has no receiver"))?;
        Ok((entry.party.clone(), message.verify(&entry.verify)?))
    }

    pub(super) fn leaf_ask(
        &mut self,
        ask: &Signed<ProductAsk>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let label = ask.peek()?.label;
        let Some(bound) = self.frozen(&label).filter(|bound| self.is_tree(&bound.batch)) else {
            return Ok(Vec::new());
        };
        let (owner, ask) = self.of_receiver(bound, ask)?;
        self.charter.authority_key(&ask.authority)?;
        check_sealed(&ask.sealed)?;
        if bound.asks.get(&ask.authority).is_some_and(|known| known.signed() != ask.signed()) {
            return Err(Rejection::new(
                Code::LabelUsed,
                "other leaves of this tree were requested",
            )
            .blaming(Culprit::Party(owner)));
        }
        if let Some(bound) = self.bound(&label) {
            bound.asks.insert(ask.authority.clone(), ask);
        }
        Ok(self.requests())
    }

    /// Keeps the first authority's relay for the request to the second one.
    pub(super) fn take_relay(
        &mut self,
        relay: &Signed<LeafRelay>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let ([first, _], true) = (self.charter.manifest.authorities.as_slice(), self.has_trees())
        else {
            return Err(Rejection::new(Code::WrongState, "this job has no relays"));
        };
        let (relay, sender) = (relay.verify(&first.verify)?, first.name.clone());
        check_sealed(&relay.sealed)?;
        let Some(bound) = self.bound(&relay.label) else { return Ok(Vec::new()) };
        if relay.freeze != bound.freeze.hash() {
            return Err(Rejection::new(Code::NotFrozen, "the relay is for another frozen batch")
                .blaming(Culprit::Authority(sender)));
        }
        bound.relay.get_or_insert_with(|| Arc::new(relay));
        Ok(Vec::new())
    }

    /// Returns the request to the next authority of a tree, once the owner has asked that authority.
    pub(super) fn leaf_request(&self, bound: &FrozenBatch) -> Option<VerticalAggregatorOutput> {
        if self.receiver_keys(bound).is_some() {
            return None;
        }
        let to = &self.charter.manifest.authorities.get(usize::from(bound.relay.is_some()))?.name;
        let ask = bound.asks.get(to)?;
        let request = LeafRequest {
            freeze: bound.freeze.signed().clone(),
            ask: ask.signed().clone(),
            relay: bound.relay.as_ref().map(|relay| relay.signed().clone()),
        };
        let message = Message::Vertical(VerticalMessage::Leaves(Box::new(request)));
        Some(Output::Send { to: Peer::Authority(to.clone()), message })
    }

    /// Continues after the receiver has opened a batch.
    pub(super) fn step_done(
        &mut self,
        cx: &Context<'_>,
        done: &Signed<BatchScored>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let Some(bound) = self.frozen(&done.peek()?.label) else { return Ok(Vec::new()) };
        self.of_receiver(bound, done)?;
        if self.receiver_keys(bound).is_none() {
            return Err(Rejection::new(Code::OutOfOrder, "the batch is not open"));
        }
        let (batch, sealed) = (bound.batch.clone(), bound.sealed());
        Ok(self.next_batch(cx, batch, sealed))
    }

    /// Returns whether a party has come back that the next tree could include.
    pub(super) fn has_returnee(&self, batch: &OpenBatch) -> bool {
        let epoch = &batch.epoch.open;
        self.is_tree(batch)
            && self.parties.iter().any(|(name, member)| {
                let has_rows = member
                    .ready
                    .as_ref()
                    .is_some_and(|own| (own.rows, own.order) == (epoch.rows, epoch.order));
                member.active && has_rows && in_roster(&epoch.roster, name).is_err()
            })
    }

    /// Ends an epoch before the step of `fields`, with which the next epoch begins.
    pub(super) fn change_roster(
        &mut self,
        cx: &Context<'_>,
        fields: &BatchFields,
        late: &[Name],
    ) -> Vec<VerticalAggregatorOutput> {
        if fields.counter == 0 {
            return self.mix_again(cx, late);
        }
        let mut outputs = self.leave_out(late);
        // The last model needs the scores of the same parties for all rows.
        if tree_spec(&self.charter.manifest).is_ok_and(|trees| step(fields) > trees.count()) {
            let why = "rows are left unscored: a party is missing";
            let failed = Rejection::new(self.charter.manifest.floor_code(), why);
            outputs.extend(self.finish(Outcome::Failed(failed)));
            return outputs;
        }
        (self.epoch, self.mix) = (step(fields), 0);
        outputs.extend(self.gather(cx));
        outputs
    }

    /// Returns the owner of a tree that the job can do without. It cannot do without the label holder.
    fn passive_owner<'a>(&'a self, bound: &'a FrozenBatch) -> Option<&'a Name> {
        let holder = &spec(&self.charter.manifest).ok()?.holder;
        self.receiver(&bound.batch).filter(|owner| *owner != holder)
    }

    /// Returns when the wait for the receiver of a frozen batch ends.
    pub(super) fn receiver_deadline_ms(&self, bound: &FrozenBatch) -> u64 {
        match self.passive_owner(bound) {
            Some(owner) if self.departures.is_gone(owner) => self.waiting_since_ms,
            _ => self.patience_ends_ms(),
        }
    }

    /// Handles the end of that wait. A key may have been released, so the tree is skipped and not repeated.
    pub(super) fn give_up_receiver(&mut self, cx: &Context<'_>) -> Vec<VerticalAggregatorOutput> {
        let VerticalPhase::Bound(bound) = &self.phase else { return Vec::new() };
        let Some(owner) = self.passive_owner(bound).cloned() else { return self.lose_patience(cx) };
        if cx.now_ms < self.receiver_deadline_ms(bound) {
            return Vec::new();
        }
        let fields = bound.batch.open.fields;
        let note = format!("batch {}, 1 missing", fields.counter);
        let mut outputs =
            vec![Output::Log(AuditEvent::of("batch.burned", fields.epoch, fields.attempt, note))];
        let next = BatchFields { counter: fields.counter.saturating_add(1), ..fields };
        outputs.extend(self.change_roster(cx, &next, &[owner]));
        outputs
    }
}
