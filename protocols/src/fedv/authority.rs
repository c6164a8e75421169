//! The authority's side of a vertical job: one score key and one product key per batch.

mod trees;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::fe::product::{ProductContext, StoredFeatures};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{KeyedNonce, Label, SchemeError};
use serde::{Deserialize, Serialize};

use super::messages::{
    BatchFields, BatchFreeze, BatchPurpose, ProductAsk, ProductKey, ScoreKey, VerticalMessage,
};
use super::{
    ScoreExposure, authority_pair, check_batch, check_epoch, check_members, check_stored,
    epoch_charge, open_words, passive, seal, seal_info, shape_of, spec, tree_spec, word_bytes,
};
use crate::checks::{Check, holds};
use crate::continuity::check_own_keys;
use crate::job::{AcceptanceMinimums, Approval, Manifest};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer, settled};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::Directory;
use crate::round::encapsulation::check_suite;
use crate::stored::Stored;
use crate::wire::message::Message;
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};

/// The last batch for which a score key left.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Issued {
    freeze: Verified<BatchFreeze>,
    epoch: Verified<super::messages::EpochOpen>,
    open: Verified<super::messages::BatchOpen>,
    label: Label,
    members: Vec<Verified<SubmitHeader>>,
    /// The members' stored features, where features are sent once.
    features: Vec<Verified<SubmitHeader>>,
    ask: Option<Verified<ProductAsk>>,
}

/// This machine has no work outside itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoWork {}

/// An output of this machine.
pub type VerticalAuthorityOutput = Output<Message, NoWork>;

/// What earlier releases counted of a party. It is stored, and no longer used.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Evaluations {
    batches: BTreeMap<u32, Hash>,
    identifiers: u64,
}

/// One vertical job at one authority.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerticalAuthorityJob {
    me: Name,
    manifest: Manifest,
    approval: Verified<Approval>,
    issued: Option<Issued>,
    shown: ScoreExposure,
    /// Passive parties that had columns in the last batch they were in. In a job of trees, the parties that own a tree.
    with_columns: BTreeSet<Name>,
    /// The features that each party stored: one upload for the whole job. In a job of trees, the hash of the last request
    /// that was answered for each party.
    stored: BTreeMap<Name, Hash>,
    evaluations: BTreeMap<Name, Evaluations>,
    // Since format 6; see `SINCE_5`.
    /// In a job of trees without label noise, the number of trees that were answered for each owner (T7).
    exact_trees: BTreeMap<Name, u32>,
}

impl Stored for VerticalAuthorityJob {
    const SINCE_1: usize = 1;
    const SINCE_3: usize = 1;
    const SINCE_5: usize = 1;
}

impl VerticalAuthorityJob {
    /// Checks a manifest and signs it off (V2).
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
    ) -> Result<(Self, Vec<VerticalAuthorityOutput>), Rejection> {
        let approval = Approval::of(cx, me, epoch, minimums, &manifest)?;
        spec(&manifest)?;
        let outputs = vec![
            Output::Log(AuditEvent::job("job.approved", manifest.title.clone())),
            reply(Message::Approval(approval.signed().clone())),
        ];
        let job = Self {
            me: me.clone(),
            manifest,
            approval,
            issued: None,
            shown: ScoreExposure::default(),
            with_columns: BTreeSet::new(),
            stored: BTreeMap::new(),
            evaluations: BTreeMap::new(),
            exact_trees: BTreeMap::new(),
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

    /// Handles a message of the aggregator.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        directory: &dyn Directory,
        message: Message,
    ) -> Result<(Self, Vec<VerticalAuthorityOutput>), Bug> {
        let mut next = self.clone();
        if let Err(retired) = check_own_keys(directory.first_epoch(), &self.manifest, &self.me) {
            return Ok(settled(self, next, Err(retired)));
        }
        let has_trees = tree_spec(&self.manifest).is_ok();
        let outcome = match message {
            Message::Register(manifest) if *manifest == self.manifest => {
                Ok(vec![reply(Message::Approval(self.approval.signed().clone()))])
            }
            Message::Vertical(VerticalMessage::Leaves(request)) => {
                next.tree_key(cx, directory, &request.freeze, Some(&request))
            }
            Message::Vertical(VerticalMessage::ScoreAsk(freeze)) if has_trees => {
                next.tree_key(cx, directory, &freeze, None)
            }
            Message::Vertical(VerticalMessage::ScoreAsk(freeze)) => {
                next.score_key(cx, directory, &freeze)
            }
            Message::Vertical(VerticalMessage::ProductAsk(ask)) if !has_trees => {
                next.product_key(cx, &ask)
            }
            _ => Err(Rejection::new(
                Code::WrongState,
                "an authority of a vertical job takes score and product requests",
            )),
        };
        Ok(settled(self, next, outcome))
    }

    /// Checks a frozen batch: V1 and V3 to V5.
    fn check_freeze(
        &self,
        cx: &Context<'_>,
        directory: &dyn Directory,
        freeze: &Signed<BatchFreeze>,
    ) -> Result<Issued, Rejection> {
        // V1, V3, V4
        let freeze = freeze.verify(&self.manifest.aggregator).map_err(|rejection| {
            Rejection::new(Code::NotFrozen, format!("not a frozen batch: {}", rejection.detail))
        })?;
        let epoch = check_epoch(&self.manifest, &freeze.epoch)?;
        let (open, label) = check_batch(&self.manifest, &epoch, &freeze.open)?;
        for entry in &epoch.roster {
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
        // V5
        let members = check_members(&self.manifest, &epoch, (&open.fields, &label), &freeze)?;
        let features = check_stored(&self.manifest, &epoch, &freeze)?;
        Ok(Issued { freeze, epoch, open, label, members, features, ask: None })
    }

    fn score_key(
        &mut self,
        cx: &Context<'_>,
        directory: &dyn Directory,
        freeze: &Signed<BatchFreeze>,
    ) -> Result<Vec<VerticalAuthorityOutput>, Rejection> {
        if let Some(issued) = self.issued.as_ref().filter(|i| i.freeze.signed() == freeze) {
            return Ok(vec![reply(Message::Vertical(VerticalMessage::ScoreKey(
                self.make_score_key(cx, issued)?,
            )))]);
        }
        let Issued { freeze, epoch, open, label, members, features, .. } =
            self.check_freeze(cx, directory, freeze)?;
        for header in &features {
            if self.stored.get(&header.party).is_some_and(|known| *known != header.hash()) {
                return Err(Rejection::new(Code::LabelUsed, "other features were used before")
                    .blaming(Culprit::Party(header.party.clone())));
            }
        }
        // T9. Only `inherit` gives a job that trains nothing an exposure.
        if spec(&self.manifest)?.scores_linearly() && self.shown == ScoreExposure::default() {
            return Err(Rejection::new(Code::BadManifest, "the job's training is unknown here"));
        }
        // V6
        let later = self
            .issued
            .as_ref()
            .is_none_or(|issued| open.fields.position() > issued.open.fields.position());
        if !holds(Check::OneOpening, later) {
            return Err(Rejection::new(
                Code::LabelUsed,
                "a key of this batch, or of a later one, was released",
            )
            .blaming(Culprit::Aggregator));
        }
        let shown = self.shown.with(&self.manifest, &epoch.roster)?;
        let with_columns = self.with_columns(&open.fields, &members)?;
        shown.check_columns(&self.manifest, &with_columns)?;
        shown.check_organisations(&self.manifest, directory, &epoch.roster, &with_columns)?;
        let before = match open.fields.counter.checked_sub(1) {
            None => Some(epoch.hash()),
            Some(before) => self
                .issued
                .as_ref()
                .filter(|issued| issued.open.fields.position() == (epoch.epoch, before))
                .map(|issued| issued.open.hash()),
        };
        if before != Some(open.fields.previous) {
            return Err(Rejection::new(
                Code::OutOfOrder,
                "the batch does not follow the last one here",
            ));
        }
        let audit_event = AuditEvent::of(
            "scores.released",
            open.fields.epoch,
            open.fields.attempt,
            format!("batch {} of {} parties", open.fields.counter, members.len()),
        );
        let issued = Issued { freeze, epoch, open, label, members, features, ask: None };
        let key = self.make_score_key(cx, &issued)?;
        let stored = issued.features.iter();
        self.stored.extend(stored.map(|header| (header.party.clone(), header.hash())));
        let charge = epoch_charge(&self.manifest, &issued.open.fields);
        self.issued = Some(issued);
        self.shown = shown;
        self.with_columns = with_columns;
        let mut outputs = vec![Output::Log(audit_event)];
        outputs.extend(charge.map(Output::Charge));
        outputs.push(reply(Message::Vertical(VerticalMessage::ScoreKey(key))));
        Ok(outputs)
    }

    /// Passive parties with columns, as far as their last uploads say, once these members' are known.
    fn with_columns(
        &self,
        fields: &BatchFields,
        members: &[Verified<SubmitHeader>],
    ) -> Result<BTreeSet<Name>, Rejection> {
        let spec = spec(&self.manifest)?;
        let mut with_columns = self.with_columns.clone();
        for header in members {
            let shape = shape_of(spec, fields, &header.party, header.ciphertext.len)?;
            if shape.columns > 0 {
                with_columns.insert(header.party.clone());
            } else {
                with_columns.remove(&header.party);
            }
        }
        Ok(with_columns)
    }

    /// The keys shared with the members of a batch, in order.
    fn pairs(
        &self,
        cx: &Context<'_>,
        issued: &Issued,
    ) -> Result<Vec<quorate_crypto::keys::SharedKey>, Rejection> {
        let spec = spec(&self.manifest)?;
        passive(spec, &issued.epoch.roster)
            .map(|entry| {
                let own = (&self.me, cx.identity.exchange_key());
                authority_pair(cx.identity, &entry.exchange, &self.manifest, own, entry)
                    .map_err(|e| Rejection::new(Code::BadRoster, e.to_string()))
            })
            .collect()
    }

    fn context(&self, label: Label) -> ProductContext {
        ProductContext { label, suite: self.manifest.suite }
    }

    fn seal_to_holder(
        &self,
        cx: &Context<'_>,
        issued: &Issued,
        kind: &str,
        words: &[u64],
    ) -> Result<Vec<u8>, Rejection> {
        let holder = &spec(&self.manifest)?.holder;
        let entry = issued.epoch.roster.iter().find(|entry| entry.party == *holder);
        let entry = entry.ok_or_else(|| Rejection::new(Code::BadRoster, "no label holder"))?;
        let info = seal_info(kind, &issued.label.0, &self.me, holder);
        seal(cx.identity, &entry.exchange, &info, &word_bytes(words))
    }

    fn make_score_key(
        &self,
        cx: &Context<'_>,
        issued: &Issued,
    ) -> Result<Signed<ScoreKey>, Rejection> {
        let pairs = self.pairs(cx, issued)?;
        let keyed: Vec<KeyedNonce<'_>> = pairs
            .iter()
            .zip(&issued.members)
            .map(|(key, header)| KeyedNonce { key, nonce: header.nonce })
            .collect();
        let outputs = spec(&self.manifest)?.outputs();
        let scores = (issued.open.fields.rows as usize).saturating_mul(outputs);
        let key = self.context(issued.label).score_key(&keyed, scores).map_err(scheme)?;
        let sealed = self.seal_to_holder(cx, issued, "score-key", &key)?;
        let (authority, freeze) = (self.me.clone(), issued.freeze.hash());
        let key = ScoreKey { authority, label: issued.label, freeze, sealed };
        Ok(Signed::sign(key, cx.identity).signed().clone())
    }

    fn product_key(
        &mut self,
        cx: &Context<'_>,
        ask: &Signed<ProductAsk>,
    ) -> Result<Vec<VerticalAuthorityOutput>, Rejection> {
        let claimed = ask.peek()?;
        let issued =
            self.issued.as_ref().filter(|issued| issued.label == claimed.label).ok_or_else(
                || Rejection::new(Code::NotFrozen, "no score key was released under this label"),
            )?;
        if issued.open.fields.purpose != BatchPurpose::Train {
            return Err(Rejection::new(Code::WrongState, "the rows of this batch are only scored"));
        }
        // V7
        let spec = spec(&self.manifest)?;
        let holder = issued.epoch.roster.iter().find(|entry| entry.party == spec.holder);
        let holder = holder.ok_or_else(|| Rejection::new(Code::BadRoster, "no label holder"))?;
        let ask = ask.verify(&holder.verify)?;
        if ask.authority != self.me {
            return Err(Rejection::new(Code::WrongLabel, "a request to another authority"));
        }
        // V8
        let first = issued.ask.as_ref().is_none_or(|known| known.signed() == ask.signed());
        if !holds(Check::OneShare, first) {
            return Err(Rejection::new(
                Code::LabelUsed,
                "other products of this batch were asked for",
            )
            .blaming(Culprit::Party(spec.holder.clone())));
        }
        let blame = |rejection: Rejection| rejection.blaming(Culprit::Party(spec.holder.clone()));
        let info = seal_info("product-ask", &issued.label.0, &spec.holder, &self.me);
        let fields = &issued.open.fields;
        let scores = (fields.rows as usize).saturating_mul(spec.outputs());
        let named = if spec.static_features { fields.rows as usize } else { 0 };
        let count = scores.saturating_mul(issued.members.len()).saturating_add(named);
        let words = open_words((cx.identity, &holder.exchange), &info, &ask.sealed, count)
            .map_err(blame)?;
        let (rows, vectors) = words.split_at_checked(named).unwrap_or_default();
        let rows = batch_rows_of(rows, issued.epoch.rows).map_err(blame)?;
        let pairs = self.pairs(cx, issued)?;
        let mut answer = zeroize::Zeroizing::new(Vec::new());
        let members = issued.members.iter().zip(&pairs).zip(vectors.chunks(scores.max(1)));
        for (index, ((header, key), vectors)) in members.enumerate() {
            let shape = shape_of(spec, fields, &header.party, header.ciphertext.len)?;
            let keyed = KeyedNonce { key, nonce: header.nonce };
            let context = self.context(issued.label);
            let own = match issued.features.get(index) {
                None => context.product_key(&keyed, &shape, vectors),
                Some(features) => {
                    let stored = StoredFeatures {
                        label: features.label,
                        keyed: KeyedNonce { key, nonce: features.nonce },
                        rows: issued.epoch.rows as usize,
                        batch: &rows,
                    };
                    context.stored_product_key(&keyed, &stored, &shape, vectors)
                }
            };
            answer.extend_from_slice(&own.map_err(scheme)?);
        }
        let sealed = self.seal_to_holder(cx, issued, "product-key", &answer)?;
        let key =
            ProductKey { authority: self.me.clone(), label: issued.label, ask: ask.hash(), sealed };
        let key = Signed::sign(key, cx.identity).signed().clone();
        let audit_event = AuditEvent::of(
            "products.released",
            fields.epoch,
            fields.attempt,
            format!("batch {}", fields.counter),
        );
        if let Some(issued) = &mut self.issued {
            issued.ask = Some(ask);
        }
        Ok(vec![
            Output::Log(audit_event),
            reply(Message::Vertical(VerticalMessage::ProductKey(key))),
        ])
    }
}

/// The rows that the label holder names, each once and all of the `count` aligned ones.
fn batch_rows_of(words: &[u64], count: u32) -> Result<Vec<u32>, Rejection> {
    let within = |row: &u64| u32::try_from(*row).ok().filter(|row| *row < count);
    // In the order of the vectors.
    let rows: Option<Vec<u32>> = words.iter().map(within).collect();
    let distinct = |rows: &Vec<u32>| rows.iter().collect::<BTreeSet<_>>().len() == rows.len();
    rows.filter(distinct).ok_or_else(|| {
        Rejection::new(Code::Malformed, "the rows of the batch are not distinct rows")
    })
}

fn scheme(error: SchemeError) -> Rejection {
    Rejection::new(Code::Malformed, error.to_string())
}

const fn reply(message: Message) -> VerticalAuthorityOutput {
    Output::Send { to: Peer::Aggregator, message }
}
