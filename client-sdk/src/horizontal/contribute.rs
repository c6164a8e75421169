//! A party's contribution to a round: stored, encrypted, uploaded.

use std::sync::Arc;
use std::time::Instant;

use quorate_crypto::keys::{KeyBinding, SharedKey};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, Nonce, SumContext};
use quorate_crypto::tag::{TAG_BYTES, Tag};
use quorate_protocols::machine::Output;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{BlobRef, RoundOpen, SubmitHeader, reply_binding};
use quorate_protocols::round::party::{PartyJob, PartyWork, RoundPartyEvent};
use quorate_protocols::sealed::checked::SearchTerms;
use quorate_protocols::stored::Record;
use quorate_protocols::wire::Signed;
use quorate_protocols::wire::submission::BLIND_BYTES;
use quorate_protocols::workload::Purpose;

use super::job::JoinedJob;
use super::recomputing::HeldVectors;
use super::totals::reject_untagged;
use super::training::{Plaintext, RoundPlaintext, Void};
use crate::blob::{BRIEF_BYTES, Blob, BlobReader, WipedBytes};
use crate::error::PartyError;
use crate::event::{PartyEvent, elapsed_ms};
use crate::peers::CallReply;
use crate::peers::cosigning::leave_positions;
use crate::policy::admission::check_trainer;
use crate::policy::reuse_guard::{NUMBERS, Use};
use crate::records::keep;
use crate::store::{Batch, StoreError};
use crate::vectors::{
    Cover, bulk_ref, can_encrypt_in_place, encrypt_in_place, store_plaintext, submission_to_bulk,
    sum_context, tag_plaintext, working,
};

/// A party's part in the attempt that is open.
#[derive(Default)]
pub(super) struct Contributor {
    /// The open attempt as last handled: its label, and whether it was entered.
    open: Option<(Label, bool)>,
    has_left_position: bool,
    pub(super) held: HeldVectors,
}

impl Contributor {
    /// Returns whether the party has entered the attempt that is open.
    pub(super) fn is_invited(&self) -> bool {
        self.open.is_some_and(|(_, entered)| entered)
    }

    /// Returns whether the party has entered the attempt with this label.
    pub(super) fn has_entered(&self, label: Label) -> bool {
        self.open == Some((label, true))
    }

    /// Notes that no attempt is open.
    pub(super) const fn close(&mut self) {
        self.open = None;
    }

    /// Looks at an opening and returns its label. Each is handled once: an attempt that does not
    /// invite this party is left alone until the next.
    pub(super) async fn take_open(
        &mut self,
        job: &mut JoinedJob<'_>,
        (open, model): (&Signed<RoundOpen>, &ModelState),
    ) -> Result<Label, PartyError> {
        let opening = open.verify(&job.manifest.aggregator)?;
        let fields = opening.fields;
        let label = fields.label(&job.manifest);
        if self.open.is_some_and(|(known, _)| known == label) {
            return Ok(label);
        }
        // A round of another group, or one that does without this party.
        if !opening.roster.iter().any(|entry| entry.party == *job.machine.name()) {
            if let Some(guard) = job.find_differencing_guard() {
                guard.forget_counted(&opening).await?;
            }
            self.open = Some((label, false));
            return Ok(label);
        }
        job.manifest.check_runnable()?;
        if let Some(terms) = SearchTerms::of(&job.manifest, job.machine.next_round(), model) {
            job.machine.announce(&terms.announce());
        } else if job.manifest.allows_tags() && !job.manifest.is_tagged(&fields) {
            return Err(reject_untagged(fields.round).into());
        }
        let rejection = job.apply(RoundPartyEvent::Open(open.clone()), Batch::new()).await?;
        if let Some(guard) = job.find_differencing_guard() {
            guard.forget_counted(&open.peek()?).await?;
        }
        self.open = Some((label, rejection.is_none()));
        match rejection {
            None => {
                if let Some(guard) = job.find_differencing_guard() {
                    guard.check_counted().await?;
                }
                let (round, attempt) = (fields.round, fields.attempt);
                job.peers.report(&PartyEvent::RoundEntered { round, attempt });
            }
            // The aggregator's own signature stands under a lie.
            Some(rejection) if !rejection.culprits.is_empty() => return Err(rejection.into()),
            Some(_) => {}
        }
        Ok(label)
    }

    /// Stores a plaintext, if its round still waits for one.
    pub(super) async fn trained(
        &mut self,
        job: &mut JoinedJob<'_>,
        trained: RoundPlaintext,
    ) -> Result<(), PartyError> {
        let RoundPlaintext { round, start, plaintext } = trained;
        let waits = |output: &_| matches!(output, Output::Work(PartyWork::Train { round: next, .. }) if *next == round);
        if !job.machine.requests().iter().any(waits) {
            return self.held.take_recomputed(job, round, plaintext.bytes).await;
        }
        check_trainer(job.policy, &job.machine).await?;
        if job.can_recompute() {
            let plaintext = self.held.hold(plaintext.bytes);
            let event = RoundPartyEvent::Trained { round, plaintext };
            let applied = self.take_trained(job, event, true, (Batch::new(), start)).await?;
            return applied.map_or(Ok(()), |rejection| Err(rejection.into()));
        }
        let space = job.round_space(round);
        let empty = job.is_empty(round, &plaintext)?;
        let known_as = plaintext.unlimited_root();
        let Plaintext { bytes, numbers, void, .. } = plaintext;
        let (blob, bytes) = store_plaintext(bytes, (job.peers.store.blobs(), &space)).await?;
        let event = RoundPartyEvent::Trained { round, plaintext: bulk_ref(&blob) };
        let known_as = known_as.unwrap_or(blob.info().root).to_string();
        let mut records =
            match job.reuse_guard().may_submit(round, (&known_as, numbers), empty).await? {
                Use::Submit(records) => records,
                Use::Name(record) => {
                    let earlier = record.peek()?.manifest.into();
                    job.name_earlier(round, record).await?;
                    job.peers.report(&PartyEvent::Unchanged { round, job: earlier });
                    return Ok(());
                }
                Use::Refuse(before) => return Err(job.repeated(round, before).await?),
            };
        if let Some(Void { why, .. }) = void {
            // Later attempts look for the numbers by the plaintext that is stored.
            let name = numbers.map_or(known_as, |numbers| numbers.to_string());
            records = records.put_record(NUMBERS, &blob.info().root.to_string(), name.into_bytes());
            job.peers.report(&PartyEvent::VoidsSum { round, why });
        }
        if job.manifest.workload.purpose(round) == Some(Purpose::Sum) {
            let submitted = Record::submitted(&blob.info().root);
            job.machine.recall(&job.peers.store, &job.id, &[submitted]).await?;
        }
        job.have_at_hand(&blob);
        let bytes = bytes.filter(|_| !job.manifest.makes_keys());
        self.held.plaintext = bytes.map(|bytes| (bulk_ref(&blob), bytes));
        let rows = keep(&space, &blob).and(records);
        let is_short = blob.whole().is_some() && !job.manifest.makes_keys();
        let applied = match self.take_trained(job, event, is_short, (rows, start)).await {
            Err(PartyError::Store(StoreError::Exists { .. })) => {
                let why = "another job of this party, at the same time".to_owned();
                return Err(job.repeated(round, why).await?);
            }
            // The budget: what was drawn for this round is not kept.
            Err(error @ PartyError::Refused(_)) => {
                job.erase_plaintext(round, Batch::new()).await?;
                return Err(error);
            }
            applied => applied?,
        };
        applied.map_or(Ok(()), |rejection| Err(rejection.into()))
    }

    /// Commits a plaintext, with `rows`. If `seals`, the plaintext is encrypted first: one sync is enough for both, since nothing
    /// of either has left.
    async fn take_trained(
        &mut self,
        job: &mut JoinedJob<'_>,
        event: RoundPartyEvent,
        seals: bool,
        (rows, start): (Batch, Instant),
    ) -> Result<Option<Rejection>, PartyError> {
        let round = job.machine.next_round();
        let mut step = job.ahead(PartyJob::clone(&job.machine), event)?.with_rows(rows);
        let mut done = vec![PartyEvent::Trained { round, ms: elapsed_ms(start) }];
        let seal = step.next.requests().into_iter().find_map(|output| match output {
            Output::Work(PartyWork::Seal { label, nonce, plaintext, .. }) => {
                Some((label, nonce, plaintext))
            }
            _ => None,
        });
        if let Some((label, nonce, plaintext)) = seal
            && seals
            && self.has_entered(label)
        {
            let (event, kept, sealed) = self.sealed(job, round, (label, nonce), &plaintext).await?;
            let sealing = job.ahead(PartyJob::clone(&step.next), event)?;
            step = step.then(sealing.with_rows(kept));
            done.push(sealed);
        }
        let about = (job.id.as_str(), Some(round));
        let taken = job.policy.ledger.apply(about, &mut job.machine, step).await?;
        if taken.is_ok() {
            done.iter().for_each(|event| job.peers.report(event));
        }
        Ok(taken.err())
    }

    /// Encrypts the stored plaintext under an attempt's label.
    pub(super) async fn seal(
        &mut self,
        job: &mut JoinedJob<'_>,
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &BlobRef,
    ) -> Result<(), PartyError> {
        if let Some(other) = job.reuse_guard().given_away(&plaintext.root).await? {
            return Err(job.repeated(round, other).await?);
        }
        let (event, rows, sealed) = self.sealed(job, round, (label, nonce), plaintext).await?;
        job.apply(event, rows).await?;
        job.peers.report(&sealed);
        Ok(())
    }

    /// A plaintext's ciphertext under an attempt's label: the step it is to the machine, what is stored with it, and
    /// what to report.
    async fn sealed(
        &mut self,
        job: &mut JoinedJob<'_>,
        round: u32,
        (label, nonce): (Label, Nonce),
        plaintext: &BlobRef,
    ) -> Result<(RoundPartyEvent, Batch, PartyEvent), PartyError> {
        let start = Instant::now();
        let extension = job.extension().await?;
        self.held.ciphertext =
            self.encrypt_held(job, round, (label, nonce), plaintext, true).await?;
        // Where no key of a single attempt is needed for it, a ciphertext in memory is made again after a restart instead of
        // being stored: see [`Contributor::load_ciphertext`].
        let (ciphertext, rows) =
            match self.held.ciphertext.as_ref().map(|held| bulk_ref(held.bulk())) {
                Some(held) => (held, Batch::new()),
                None => {
                    let blob = job.encrypt(round, label, nonce, plaintext, true).await?;
                    job.have_at_hand(&blob);
                    let rows = match blob.whole() {
                        Some(_) if !job.manifest.makes_keys() => Batch::new(),
                        _ => keep(&job.round_space(round), &blob),
                    };
                    (bulk_ref(&blob), rows)
                }
            };
        let event = RoundPartyEvent::SealedWith { label, ciphertext, extension };
        let (bytes, ms) = (ciphertext.len, elapsed_ms(start));
        Ok((event, rows, PartyEvent::Sealed { round, bytes, ms }))
    }

    /// Encrypts a plaintext that is still in memory, in place. Returns `None` if the stored plaintext has to be read.
    async fn encrypt_held(
        &mut self,
        job: &JoinedJob<'_>,
        round: u32,
        (label, nonce): (Label, Nonce),
        plaintext: &BlobRef,
        is_extended: bool,
    ) -> Result<Option<BlobReader>, PartyError> {
        let held = self.held.plaintext.take().filter(|(known, _)| known == plaintext);
        let mut bytes = match held {
            Some((_, bytes)) => bytes,
            // Its tags are written into the plaintext.
            None if job.manifest.is_checked() => {
                let stored = job.reader(&job.round_space(round), plaintext).await?;
                WipedBytes(stored.read_range(0..plaintext.len).await?)
            }
            None => return Ok(None),
        };
        // It may not be stored, and a further attempt needs it.
        self.held.plaintext =
            job.manifest.trims_vectors().then(|| (*plaintext, WipedBytes(bytes.0.clone())));
        let (scheme, space) = (job.manifest.sum_scheme()?, job.round_space(round));
        let context = job.context(round, label, plaintext)?;
        if !can_encrypt_in_place(scheme, &context, &bytes.0) {
            return Ok(None);
        }
        if let Some(guard) = job.find_differencing_guard() {
            guard.note_counted().await?;
        }
        let (shared, mut tag) = (job.shared_keys()?, None);
        if let Some(terms) = job.machine.search_terms() {
            let (manifest, key) = (Arc::clone(&job.manifest), Arc::clone(job.require_tag_key()?));
            bytes = working(bytes.0.len() <= BRIEF_BYTES, move || {
                terms.write_tags((&manifest, round, label), &key, &mut bytes.0).map(|()| bytes)
            })
            .await??;
        } else if let Some(mut polynomial) =
            job.begin_tag((label, nonce), plaintext.len, &shared)?
        {
            (tag, bytes) = working(bytes.0.len() <= BRIEF_BYTES, move || {
                polynomial.absorb(&bytes.0);
                (Some(polynomial.finish()), bytes)
            })
            .await?;
        }
        let (pads, trailer) = ((shared, nonce), job.make_trailer((label, nonce), is_extended, tag));
        let output = (job.peers.store.blobs(), space.as_str());
        Ok(Some(encrypt_in_place(scheme, context, pads, bytes, trailer, output).await?))
    }

    /// The ciphertext behind a header: in memory, stored, or made again from the same plaintext, label and nonce.
    async fn load_ciphertext(
        &mut self,
        job: &JoinedJob<'_>,
        round: u32,
        header: &SubmitHeader,
        is_extended: bool,
    ) -> Result<BlobReader, PartyError> {
        let (space, SubmitHeader { label, nonce, ciphertext, .. }) =
            (job.round_space(round), header);
        let held = self.held.ciphertext.as_ref();
        if let Some(held) = held.filter(|held| bulk_ref(held.bulk()) == *ciphertext) {
            return Ok(held.clone());
        }
        if let Some(known) = job.find(&space, ciphertext).await? {
            return Ok(known);
        }
        let plaintext =
            job.machine.plaintext().ok_or_else(|| StoreError::missing("plaintext", &space))?;
        let made =
            match self.encrypt_held(job, round, (*label, *nonce), &plaintext, is_extended).await? {
                Some(made) => made,
                None => {
                    let blob = job.encrypt(round, *label, *nonce, &plaintext, is_extended).await?;
                    BlobReader::new(job.peers.store.blobs(), &space, blob)
                }
            };
        if bulk_ref(made.bulk()) != *ciphertext {
            return Err(StoreError::Damaged(made.bulk().info().root).into());
        }
        Ok(made)
    }

    /// Uploads the ciphertext and takes the receipt; says whether to try again at once.
    pub(super) async fn submit(
        &mut self,
        job: &mut JoinedJob<'_>,
        header: &Signed<SubmitHeader>,
        model: &ModelState,
    ) -> Result<bool, PartyError> {
        // The store now holds the vector and its charge, and the host may die before any result.
        if !self.has_left_position {
            leave_positions(job.peers).await?;
            self.has_left_position = true;
        }
        let start = Instant::now();
        let fields = header.peek()?;
        let round = job.machine.next_round();
        let reader = self.load_ciphertext(job, round, &fields, header.is_extended()).await?;
        self.held.ciphertext = Some(reader.clone());
        if let Some(again) = job.prove_bound(round, header, &reader, model).await? {
            return Ok(again);
        }
        let receipt = match job.peers.upload(&job.hash, header, &reader).await? {
            CallReply::Taken(receipt) => receipt,
            CallReply::Later => {
                job.backoff.wait().await;
                return Ok(true);
            }
            // Too late, or not wanted: the next attempt or result will tell.
            CallReply::Refused => {
                job.admitted.ask_in(job.peers).await?;
                return Ok(false);
            }
        };
        job.backoff.reset();
        self.held.ciphertext = None;
        // By it a result without this party is known to be a lie.
        if let Some(rejection) = job.apply(RoundPartyEvent::Receipt(receipt), Batch::new()).await? {
            return Err(rejection.into());
        }
        let bytes = fields.ciphertext.len + header.to_wire().len() as u64;
        job.peers.report(&PartyEvent::Receipt { round, bytes, ms: elapsed_ms(start) });
        Ok(false)
    }
}

impl JoinedJob<'_> {
    /// Returns whether a plaintext has only zeros, which two sums cannot show. A vector is judged by its numbers, because the
    /// creator of a job chooses which of them are rounded to 0.
    fn is_empty(&self, round: u32, plaintext: &Plaintext) -> Result<bool, PartyError> {
        if let (Some(numbers), Some(len)) = (plaintext.numbers, self.manifest.workload.vector_len())
        {
            return Ok(numbers.are_zeros(len));
        }
        let payload = self.manifest.payload(round)?;
        let head = payload.head_words().saturating_mul(self.manifest.ring.word_bytes() as u64);
        let body = usize::try_from(head).ok().and_then(|head| plaintext.bytes.get(head..));
        Ok(payload.noise == 0 && body.is_some_and(|body| body.iter().all(|byte| *byte == 0)))
    }

    /// Returns the context in which a plaintext is encrypted.
    fn context(
        &self,
        round: u32,
        label: Label,
        plaintext: &BlobRef,
    ) -> Result<SumContext, Rejection> {
        let context = sum_context(&self.manifest, self.machine.job_key(), round, label)?;
        Ok(SumContext { shape: self.manifest.trimmed_shape(round, plaintext.len)?, ..context })
    }

    /// Returns the blind and the tag that follow a ciphertext. Authorities know the pads and see the hash of what is sent, so the
    /// hash must not follow from the values.
    fn make_trailer(
        &self,
        (label, nonce): (Label, Nonce),
        is_extended: bool,
        tag: Option<Tag>,
    ) -> Secret<Vec<u8>> {
        let mut trailer = Secret::new(Vec::with_capacity(BLIND_BYTES + TAG_BYTES));
        if is_extended && self.manifest.has_blinds() {
            let terms = [&label.0[..], &nonce.0].concat();
            let blind = self.peers.keys.identity.derive_seed("quorate/blind/1", &terms);
            trailer.expose_mut().extend(blind.expose());
        }
        trailer.expose_mut().extend(tag.into_iter().flat_map(Tag::to_bytes));
        trailer
    }

    async fn encrypt(
        &self,
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &BlobRef,
        is_extended: bool,
    ) -> Result<Blob, PartyError> {
        if let Some(guard) = self.find_differencing_guard() {
            guard.note_counted().await?;
        }
        let (scheme, space) = (self.manifest.sum_scheme()?, self.round_space(round));
        let context = self.context(round, label, plaintext)?;
        let plain = self.reader(&space, plaintext).await?;
        let output = (self.peers.store.blobs(), space.as_str());
        let identity = &self.peers.keys.identity;
        let mut tag = None;
        let cover = if self.manifest.is_threshold() {
            let binding = reply_binding(&label, self.machine.name(), &nonce);
            Cover::PublicKey(identity, binding)
        } else if self.manifest.is_masked() {
            Cover::Masks(self.key_share().await??)
        } else {
            let shared = self.shared_keys()?;
            if let Some(polynomial) = self.begin_tag((label, nonce), plaintext.len, &shared)? {
                tag = Some(tag_plaintext(polynomial, &plain).await?);
            }
            Cover::Pads(shared, nonce)
        };
        let trailer = self.make_trailer((label, nonce), is_extended, tag);
        Ok(submission_to_bulk(scheme, context, cover, &plain, trailer, output).await?)
    }

    /// Keys shared with the authorities, in manifest order.
    pub(super) fn shared_keys(&self) -> Result<Vec<SharedKey>, Rejection> {
        let me = self.machine.me();
        let shared = self.manifest.authorities.iter().map(|authority| {
            let binding = KeyBinding {
                tenant: self.manifest.tenant.as_str(),
                authority: authority.name.as_str(),
                party: me.party.as_str(),
                authority_key: authority.exchange,
                party_key: me.exchange,
                epoch: me.epoch,
            };
            let shared = self.peers.keys.identity.shared_key(&authority.exchange, &binding);
            shared.map_err(|e| {
                Rejection::new(Code::BadManifest, format!("authority {}: {e}", authority.name))
            })
        });
        shared.collect()
    }
}
