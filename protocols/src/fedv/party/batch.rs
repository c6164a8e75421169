//! One batch: encrypted, opened, and the weights moved.

use quorate_crypto::sum::{Label, Nonce};

use super::{
    BatchStep, FeatureUpload, VerticalPartyJob, VerticalPartyOutput, Working, log_first_batch,
};
use crate::checks::{Check, holds};
use crate::fedv::messages::{
    BatchOpen, BatchPurpose, BatchScored, Gradient, ProductAsk, VerticalPartyView, root_of,
};
use crate::fedv::{check_batch, check_members, check_stored, epoch_charge, spec};
use crate::machine::{Context, Output};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::Signed;
use crate::wire::submission::{BlobRef, SubmitHeader};

impl VerticalPartyJob {
    /// V11: the next batch of the epoch, or another attempt of it.
    pub(super) fn batch(
        &mut self,
        cx: &mut Context<'_>,
        batch: &Signed<BatchOpen>,
    ) -> Result<(), Rejection> {
        let holder = self.is_holder();
        let manifest = self.package.manifest.clone();
        let Some(current) = &mut self.epoch else {
            return Ok(());
        };
        if current.mixed.shares.is_empty()
            || self.working.as_ref().is_some_and(|working| working.open.signed() == batch)
        {
            return Ok(());
        }
        let (open, label) = check_batch(&manifest, &current.open, batch)?;
        let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
        let fields = open.fields;
        if fields.permutation != root_of(&current.mixed.commits) {
            return Err(blame(
                Code::WrongLabel,
                "the batch is of another order than the one mixed",
            ));
        }
        if fields.counter < current.counter {
            // A late look.
            return Ok(());
        }
        if let Some(working) = &self.working {
            let before = working.open.fields;
            if fields.position() == before.position() {
                if fields.attempt < before.attempt {
                    return Ok(());
                }
                if working.step.is_released() || fields.attempt == before.attempt {
                    return Err(blame(
                        Code::LabelUsed,
                        "a batch is not opened again once its keys were released",
                    ));
                }
            } else {
                let over = match working.step {
                    // This party's own work comes first.
                    BatchStep::Applying { .. } | BatchStep::Combining { .. } => return Ok(()),
                    // Nothing comes back for rows that are only scored.
                    BatchStep::Submitted { .. } => before.purpose == BatchPurpose::Score,
                    BatchStep::Answered { .. } | BatchStep::Scored { .. } => true,
                    _ => false,
                };
                if !over {
                    return Err(blame(Code::OutOfOrder, "the batch before is not finished here"));
                }
                current.counter = before.counter.saturating_add(1);
                current.previous = working.open.hash();
                self.done = self.done.saturating_add(1);
            }
        }
        if !holds(
            Check::OneOpening,
            fields.counter == current.counter && fields.previous == current.previous,
        ) {
            return Err(blame(Code::OutOfOrder, "not the next batch of the epoch"));
        }
        // V12: the nonce is drawn once and stored before anything is encrypted under it.
        let step = if holder {
            BatchStep::Waiting
        } else {
            let mut nonce = Nonce([0; 16]);
            cx.rng.fill_bytes(&mut nonce.0);
            BatchStep::Sealing { nonce }
        };
        self.working = Some(Working { open, label, step });
        Ok(())
    }

    pub(super) fn encrypted(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        ciphertext: BlobRef,
    ) -> Vec<VerticalPartyOutput> {
        let manifest = self.manifest().hash();
        let (party, epoch) = (self.me.clone(), self.entry.epoch);
        let scheme = self.manifest().scheme;
        if label == self.features_label() {
            if let Some(FeatureUpload { nonce, header: header @ None, .. }) = &mut self.stored {
                let nonce = *nonce;
                let made =
                    SubmitHeader { scheme, manifest, label, party, epoch, nonce, ciphertext };
                *header = Some(Signed::sign(made, cx.identity).signed().clone());
            }
            return self.stored_requests();
        }
        let Some(working) = self.working.as_mut().filter(|working| working.label == label) else {
            return Vec::new();
        };
        let BatchStep::Sealing { nonce } = working.step else {
            return Vec::new();
        };
        let header = SubmitHeader { scheme, manifest, label, party, epoch, nonce, ciphertext };
        let header = Signed::sign(header, cx.identity).signed().clone();
        working.step = BatchStep::Submitted { header, nonce, received: false };
        self.requests()
    }

    pub(super) fn take_gradient(&mut self, gradient: &Signed<Gradient>) -> Result<(), Rejection> {
        let Some(working) = &mut self.working else {
            return Ok(());
        };
        let BatchStep::Submitted { nonce, .. } = working.step else {
            return Ok(());
        };
        // Final scores have no noise, so the weights must stay those for which the party has agreed to send them.
        if working.open.fields.purpose == BatchPurpose::Score {
            return Ok(());
        }
        let claimed = gradient.peek()?;
        // An older one stays in view until the next comes.
        if claimed.label != working.label || claimed.to != self.me {
            return Ok(());
        }
        let holder = &spec(&self.package.manifest)?.holder;
        let roster = self.epoch.as_ref().map_or(&[][..], |current| &current.open.roster);
        let entry = roster.iter().find(|entry| entry.party == *holder);
        let entry = entry.ok_or_else(|| Rejection::new(Code::UnknownParty, "no label holder"))?;
        gradient.verify(&entry.verify)?;
        self.shown = self.shown.with(&self.package.manifest, roster)?;
        working.step = BatchStep::Applying { nonce, gradient: gradient.clone() };
        Ok(())
    }

    pub(super) fn applied(&mut self, label: Label) -> Vec<VerticalPartyOutput> {
        let Some(working) = self.working.as_ref().filter(|working| working.label == label) else {
            return Vec::new();
        };
        if !matches!(working.step, BatchStep::Applying { .. }) {
            return Vec::new();
        }
        if let Some(current) = &mut self.epoch {
            current.counter = working.open.fields.counter.saturating_add(1);
            current.previous = working.open.hash();
        }
        let fields = working.open.fields;
        self.working = None;
        self.done = self.done.saturating_add(1);
        log_first_batch("batch.applied", &fields)
    }

    /// The label holder takes the keys of the frozen batch, and charges the noise on its labels before
    /// anything is computed from them.
    pub(super) fn keys(
        &mut self,
        view: &VerticalPartyView,
    ) -> Result<Option<VerticalPartyOutput>, Rejection> {
        if !self.is_holder() {
            return Ok(None);
        }
        let authorities = self.manifest().authorities.len();
        let manifest = &self.package.manifest;
        let (Some(current), Some(working)) = (&self.epoch, &mut self.working) else {
            return Ok(None);
        };
        if view.batch.as_ref() != Some(working.open.signed()) {
            return Ok(None);
        }
        match (&working.step, &view.freeze) {
            (BatchStep::Waiting, Some(freeze)) if view.score_keys.len() == authorities => {
                let checked = freeze.verify(&manifest.aggregator)?;
                let same = checked.epoch == *current.open.signed()
                    && checked.open == *working.open.signed();
                if !same {
                    return Err(Rejection::new(Code::WrongLabel, "another batch was frozen")
                        .blaming(Culprit::Aggregator));
                }
                let expected = (&working.open.fields, &working.label);
                check_members(manifest, &current.open, expected, &checked)?;
                check_stored(manifest, &current.open, &checked)?;
                for (authority, key) in manifest.authorities.iter().zip(&view.score_keys) {
                    let key = key.verify(&authority.verify)?;
                    let right = key.authority == authority.name
                        && key.label == working.label
                        && key.freeze == checked.hash();
                    if !right {
                        return Err(Rejection::new(Code::NotFrozen, "a key for another batch"));
                    }
                }
                let (freeze, keys) = (freeze.clone(), view.score_keys.clone());
                working.step = BatchStep::Opening { freeze, keys };
                return Ok(epoch_charge(manifest, &working.open.fields).map(Output::Charge));
            }
            (BatchStep::Asked { freeze, keys, asks }, _)
                if view.product_keys.len() == authorities =>
            {
                let answers = manifest.authorities.iter().zip(&view.product_keys).zip(asks);
                for ((authority, key), ask) in answers {
                    let key = key.verify(&authority.verify)?;
                    let right = key.authority == authority.name
                        && key.label == working.label
                        && key.ask == ask.hash();
                    if !right {
                        return Err(Rejection::new(Code::NotFrozen, "a key for another request"));
                    }
                }
                working.step = BatchStep::Combining {
                    freeze: freeze.clone(),
                    keys: keys.clone(),
                    products: view.product_keys.clone(),
                };
            }
            _ => {}
        }
        Ok(None)
    }

    pub(super) fn opened(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        asks: Vec<ProductAsk>,
    ) -> Vec<VerticalPartyOutput> {
        let Some(working) = self.working.as_mut().filter(|working| working.label == label) else {
            return Vec::new();
        };
        let BatchStep::Opening { freeze, keys } = &working.step else {
            return Vec::new();
        };
        let (freeze, keys) = (freeze.clone(), keys.clone());
        working.step = match working.open.fields.purpose {
            BatchPurpose::Train => {
                let sign = |ask: ProductAsk| Signed::sign(ask, cx.identity).signed().clone();
                BatchStep::Asked { freeze, keys, asks: asks.into_iter().map(sign).collect() }
            }
            BatchPurpose::Score => {
                let scored = Signed::sign(BatchScored { label }, cx.identity).signed().clone();
                BatchStep::Scored { scored }
            }
        };
        self.requests()
    }

    pub(super) fn combined(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        gradients: Vec<Gradient>,
    ) -> Vec<VerticalPartyOutput> {
        let Some(working) = self.working.as_mut().filter(|working| working.label == label) else {
            return Vec::new();
        };
        if !matches!(working.step, BatchStep::Combining { .. }) {
            return Vec::new();
        }
        let sign = |gradient: Gradient| Signed::sign(gradient, cx.identity).signed().clone();
        working.step = BatchStep::Answered { gradients: gradients.into_iter().map(sign).collect() };
        let mut outputs = log_first_batch("batch.answered", &working.open.fields);
        outputs.extend(self.requests());
        outputs
    }
}
