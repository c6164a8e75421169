//! What parties upload: tags, stored features, ciphertexts of a batch.

use std::collections::BTreeMap;

use super::{FrozenBatch, VerticalAggregatorJob, VerticalAggregatorOutput, VerticalPhase};
use crate::checks::{Check, holds};
use crate::fedv::messages::{BatchFields, BatchFreeze};
use crate::fedv::{check_features, check_header, passive, spec};
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::message::Message;
use crate::wire::submission::{Receipt, SubmitHeader};
use crate::wire::{Signed, Verified};

impl VerticalAggregatorJob {
    /// Whether a submission with this header would be taken now.
    ///
    /// # Errors
    /// [`Code::Late`], [`Code::UnknownParty`], [`Code::WrongLabel`], [`Code::WrongLength`],
    /// [`Code::Duplicate`], [`Code::BadSignature`].
    pub fn admit(
        &self,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        if let Some(label) = self.features_label()
            && header.peek()?.label == label
        {
            return self.admit_features(header);
        }
        if let Some(verdict) = self.admit_transfer(header) {
            return verdict;
        }
        let (batch, open) = match &self.phase {
            VerticalPhase::Collecting(batch) => (batch, true),
            VerticalPhase::Bound(bound) => (&bound.batch, false),
            _ => return Err(Rejection::new(Code::Late, "no batch is open")),
        };
        let expected = (&batch.open.fields, &batch.label);
        let header = check_header(&self.charter.manifest, &batch.epoch.open, expected, header)?;
        match batch.headers.get(&header.party) {
            Some(stored) if stored.signed() == header.signed() => Ok(header),
            Some(_) => {
                Err(Rejection::new(Code::Duplicate, "this party submitted other bytes before")
                    .blaming(Culprit::Party(header.party.clone())))
            }
            None if !holds(Check::Late, open) => {
                Err(Rejection::new(Code::Late, "the batch is frozen"))
            }
            None => Ok(header),
        }
    }

    pub(super) fn admit_features(
        &self,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        let claimed = header.peek()?;
        let known = self.parties.get(&claimed.party);
        let rows = known.and_then(|joined| Some((joined, joined.ready.as_ref()?)));
        let (joined, ready) = rows.filter(|_| self.outcome().is_none()).ok_or_else(|| {
            Rejection::new(
                Code::UnknownParty,
                "a party must join and align its rows before it sends features",
            )
        })?;
        let rows = (ready.rows, &ready.order);
        let header = check_features(&self.charter.manifest, rows, &joined.entry, header)?;
        match &joined.features {
            Some(stored) if stored.signed() != header.signed() => {
                Err(Rejection::new(Code::Duplicate, "this party stored other features before")
                    .blaming(Culprit::Party(header.party.clone())))
            }
            _ => Ok(header),
        }
    }

    pub(super) fn submit(
        &mut self,
        cx: &Context<'_>,
        header: &Signed<SubmitHeader>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let header = self.admit(header)?;
        let receipt =
            Receipt { label: header.label, party: header.party.clone(), header: header.hash() };
        let receipt = Signed::sign(receipt, cx.identity);
        let mut outputs = vec![Output::Send {
            to: Peer::Party(header.party.clone()),
            message: Message::Receipt(receipt.signed().clone()),
        }];
        if self.features_label() == Some(header.label) {
            let note = format!("{}, {} bytes", header.party, header.ciphertext.len);
            outputs.push(Output::Log(AuditEvent::job("features.stored", note)));
            if let Some(joined) = self.parties.get_mut(&header.party) {
                joined.features = Some(header);
            }
            outputs.extend(self.try_epoch(cx));
            return Ok(outputs);
        }
        if self.list_transfer_labels().contains(&header.label) {
            self.take_transfer(cx.now_ms, header);
            outputs.extend(self.requests().into_iter().filter(|_| self.aligned.is_none()));
            return Ok(outputs);
        }
        let known = match &self.phase {
            VerticalPhase::Collecting(batch) => {
                Some((batch.open.fields, batch.headers.contains_key(&header.party)))
            }
            VerticalPhase::Bound(bound) => Some((bound.batch.open.fields, true)),
            _ => None,
        };
        if let Some((BatchFields { epoch, counter, attempt, .. }, known)) = known {
            let what = if known { "party.repeated" } else { "party.submitted" };
            let note =
                format!("batch {counter}, {}, {} bytes", header.party, header.ciphertext.len);
            outputs.push(Output::Log(AuditEvent::of(what, epoch, attempt, note)));
        }
        let VerticalPhase::Collecting(batch) = &mut self.phase else {
            return Ok(outputs);
        };
        batch.headers.insert(header.party.clone(), header);
        let expected = passive(spec(&self.charter.manifest)?, &batch.epoch.open.roster).count();
        if batch.headers.len() < expected {
            return Ok(outputs);
        }
        let batch = batch.clone();
        // A tree opens no row.
        if !self.is_tree(&batch) {
            self.shown = self.shown.with(&self.charter.manifest, &batch.epoch.open.roster)?;
        }
        let freeze = BatchFreeze {
            epoch: batch.epoch.open.signed().clone(),
            open: batch.open.signed().clone(),
            members: batch.headers.values().map(|header| header.signed().clone()).collect(),
            features: batch
                .headers
                .keys()
                .filter_map(|name| self.parties.get(name)?.features.as_ref())
                .map(|header| header.signed().clone())
                .collect(),
        };
        let fields = batch.open.fields;
        self.waiting_since_ms = cx.now_ms;
        let freeze = Signed::sign(freeze, cx.identity);
        outputs.push(Output::Log(AuditEvent::of(
            "batch.frozen",
            fields.epoch,
            fields.attempt,
            format!("batch {}, freeze {}", fields.counter, freeze.hash()),
        )));
        self.phase = VerticalPhase::Bound(FrozenBatch {
            batch,
            freeze,
            score_keys: BTreeMap::new(),
            asks: BTreeMap::new(),
            product_keys: BTreeMap::new(),
            gradients: BTreeMap::new(),
            relay: None,
        });
        outputs.extend(self.requests());
        Ok(outputs)
    }
}
