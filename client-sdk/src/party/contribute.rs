//! A party's contribution to a round: trained beside the run, stored, encrypted, uploaded.

use std::sync::Arc;
use std::time::Instant;

use quorate_crypto::keys::{KeyBinding, SharedKey};
use quorate_crypto::merkle::Hash;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, Nonce, SumContext};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Output;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::plaintext_bytes;
use quorate_protocols::policy::noise::{NoiseError, noised};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{BlobRef, SubmitHeader, reply_binding};
use quorate_protocols::round::party::{PartyJob, PartyWork, RoundPartyEvent};
use quorate_protocols::stored::Record;
use quorate_protocols::wire::Signed;
use quorate_protocols::workload::Purpose;
use rand_core::CryptoRng;
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use super::calls::CallReply;
use super::reuse_guard::{NUMBERS, Use};
use super::run::{JobRun, elapsed_ms, keep};
use super::{PartyError, PartyEvent};
use crate::blob::{Blob, BlobReader, WipedBytes};
use crate::clock::{noise_rng, now_ms};
use crate::learn::progress::observe;
use crate::numbers::{VectorDigest, plaintext_root};
use crate::pace::Pace;
use crate::store::{Batch, StoreError};
use crate::table_memory::{ChangedRows, TableMemory};
use crate::trainer::LocalTraining;
use crate::values::{Unfit, ValueError, VectorValues, unlimited_root};
use crate::vectors::{
    Cover, bulk_ref, can_encrypt_in_place, encrypt_in_place, make_void, store_plaintext,
    submission_to_bulk, sum_context,
};

/// The trainer: at rest, or at work on a thread of its own.
pub(super) struct TrainerSlot {
    idle: Option<Box<dyn LocalTraining>>,
    task: Option<TrainingTask>,
}

/// The trainer comes back with the plaintext.
type TrainingResult = anyhow::Result<(Box<dyn LocalTraining>, Plaintext)>;

/// A round's plaintext as a trainer leaves it.
pub(super) struct Plaintext {
    bytes: Zeroizing<Vec<u8>>,
    /// The name of the vector in it, if the party has to recognise it.
    numbers: Option<VectorDigest>,
    /// Set if the plaintext voids the sum.
    void: Option<Void>,
}

/// What a void plaintext stands for.
struct Void {
    why: String,
    /// The root of the plaintext in a job with wider limits.
    root: Option<Hash>,
}

impl Plaintext {
    /// Returns the root and the name by which the party recognises what is contributed, whether it fits or not.
    pub(super) fn identify(&self) -> (Hash, Option<VectorDigest>) {
        (self.unlimited_root().unwrap_or_else(|| plaintext_root(&self.bytes)), self.numbers)
    }

    /// Returns the root of what a void plaintext stands for.
    fn unlimited_root(&self) -> Option<Hash> {
        self.void.as_ref()?.root
    }
}

struct TrainingTask {
    round: u32,
    start: Instant,
    thread: JoinHandle<TrainingResult>,
}

/// A round's plaintext.
pub(super) struct RoundPlaintext {
    round: u32,
    start: Instant,
    plaintext: Plaintext,
}

impl TrainerSlot {
    pub(super) fn new(mut trainer: Box<dyn LocalTraining>, memory: Option<TableMemory>) -> Self {
        if let Some(memory) = memory {
            trainer.remember(memory);
        }
        Self { idle: Some(trainer), task: None }
    }

    /// Makes the trainer read its table again, once it is at rest.
    pub(super) async fn forget(&mut self) -> Result<(), PartyError> {
        if self.task.is_some() {
            self.done().await?;
        }
        if let Some(trainer) = &mut self.idle {
            trainer.forget();
        }
        Ok(())
    }

    pub(super) const fn is_under_way(&self) -> bool {
        self.task.is_some()
    }

    /// Compares the final model of a job with the party's own rows, and returns what the owner should read. A failure keeps
    /// nobody from the model.
    pub(super) async fn judge(
        &mut self,
        manifest: &Arc<Manifest>,
        model: &Arc<ModelState>,
    ) -> Vec<PartyEvent> {
        let Some(mut trainer) = self.idle.take() else { return Vec::new() };
        let (manifest, model) = (Arc::clone(manifest), Arc::clone(model));
        let judged = crate::ports::compute(move || {
            let doubts = trainer.doubts(&manifest, &model);
            let compared =
                manifest.workload.holds_out().then(|| trainer.compare(&manifest, &model));
            (doubts, compared.transpose())
        });
        let Ok((doubts, compared)) = judged.await else { return Vec::new() };
        let mut events = Vec::new();
        match doubts {
            Ok(doubts) => {
                events.extend(doubts.into_iter().map(|detail| PartyEvent::DataNote { detail }));
            }
            Err(error) => {
                tracing::warn!(%error, "the labels were not compared with the joint model")
            }
        }
        match compared {
            Ok(Some(Some(compared))) => events.push(PartyEvent::Compared(compared)),
            Ok(Some(None)) => {
                let detail = "too few of our cases were held out to compare the joint model with one of our own rows";
                events.push(PartyEvent::DataNote { detail: detail.to_owned() });
            }
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(%error, "the joint model was not compared with one of our own rows");
            }
        }
        events
    }

    /// The end of the training under way; never, if there is none. Dropped, it goes on.
    pub(super) async fn done(&mut self) -> Result<RoundPlaintext, PartyError> {
        let Some(task) = &mut self.task else {
            return std::future::pending().await;
        };
        let done = (&mut task.thread).await;
        let (round, start) = (task.round, task.start);
        self.task = None;
        let done = done.map_err(|e| PartyError::Training(e.into()))?;
        let (trainer, plaintext) = done.map_err(|error| match error.downcast::<ChangedRows>() {
            Ok(changed) => PartyError::Config(changed.to_string()),
            Err(error) => PartyError::Training(error),
        })?;
        self.idle = Some(trainer);
        Ok(RoundPlaintext { round, start, plaintext })
    }
}

/// The plaintext of a round, with this party's share of the noise where the job has any.
///
/// # Security
/// Numbers that do not fit an exact job of vectors void the sum. A party that stayed away would show to whoever chose the
/// limits what its numbers are.
pub(super) fn plaintext(
    trainer: &mut dyn LocalTraining,
    (job, round): (&Manifest, u32),
    model: &ModelState,
    rng: &mut impl CryptoRng,
) -> anyhow::Result<Plaintext> {
    let is_exact = job.privacy.noise().is_none() && job.workload.vector_len().is_some();
    let error = match numbers(trainer, (job, round), model, rng) {
        Err(error) if is_exact => error,
        made => {
            let mut made = made?;
            job.trim(round, model, &mut made.bytes);
            return Ok(made);
        }
    };
    let (numbers, root) = match error.downcast_ref::<Unfit>() {
        Some(unfit) => (Some(unfit.numbers), unfit.root),
        None if error.is::<ValueError>() || error.is::<NoiseError>() => (None, None),
        None => return Err(error),
    };
    let void = Some(Void { why: error.to_string(), root });
    Ok(Plaintext { bytes: make_void(rng), numbers, void })
}

/// As [`plaintext`], if the numbers fit.
fn numbers(
    trainer: &mut dyn LocalTraining,
    (job, round): (&Manifest, u32),
    model: &ModelState,
    rng: &mut impl CryptoRng,
) -> anyhow::Result<Plaintext> {
    let is_exact = job.privacy.noise().is_none();
    // What a trainer lays out itself has no noise in it.
    if is_exact && let Some(bytes) = trainer.plaintext(job, round, model)? {
        return Ok(Plaintext { bytes, numbers: trainer.numbers(), void: None });
    }
    let mut given = trainer.contribution(job, round, model)?;
    // Weak noise hides no vector that is given twice.
    let is_named = job.workload.vector_len().is_some() && !job.hides_records();
    let numbers = is_named.then(|| {
        trainer.numbers().unwrap_or_else(|| VectorDigest::of(&VectorValues::Integers(&given.body)))
    });
    if let Some(numbers) = numbers.filter(|_| is_exact) {
        if job.workload.layout_words() > 0
            && job.workload.vector_len() == Some(given.body.len() as u64)
        {
            // The layout of a plain vector has the hash 0.
            let layout = vec![0; usize::try_from(job.workload.layout_words())?];
            given = crate::trainer::Contribution {
                rows: given.rows,
                body: [given.body.as_slice(), &layout].concat(),
            };
        }
        let (spec, most) = (job.payload(round)?, job.workload.max_rows());
        let (rows, body) = (given.rows, given.body.as_slice());
        let made = plaintext_bytes(&spec, job.ring, &job.code, most, rows, body);
        let bytes = made.map_err(|error| {
            let root = unlimited_root(job, rows, body);
            Unfit { why: error.into(), numbers, root }
        })?;
        return Ok(Plaintext { bytes: bytes.into(), numbers: Some(numbers), void: None });
    }
    Ok(Plaintext { bytes: noised(job, round, given, rng)?, numbers, void: None })
}

impl JobRun<'_> {
    /// Begins to train for a round, if the trainer is at rest and the round can be paid for. The
    /// noise is drawn with it, once: retries encrypt the stored bytes.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`] when it cannot.
    pub(super) async fn train(
        &mut self,
        training: &mut TrainerSlot,
        round: u32,
    ) -> Result<(), PartyError> {
        if training.idle.is_none() {
            return Ok(());
        }
        if let Some(charge) = self.manifest.charge(round)
            && let Err(error) = self.party.ledgers.check(&self.party.store, &charge).await
        {
            return Err(self.party.unpaid((&self.id, Some(round)), error).await?);
        }
        let Some(mut trainer) = training.idle.take() else {
            return Ok(());
        };
        let start = Instant::now();
        let (manifest, model) = (Arc::clone(&self.manifest), Arc::clone(&self.model));
        let (seed, job) = (self.party.noise_seed.as_ref(), Hash::from(self.job));
        let mut rng = noise_rng(seed, &job, round, self.machine.name());
        let steps = self.report_steps(round);
        let thread = crate::ports::compute(move || {
            let work = || plaintext(trainer.as_mut(), (&manifest, round), &model, &mut rng);
            let made = observe(steps, work)?;
            anyhow::Ok((trainer, made))
        });
        training.task = Some(TrainingTask { round, start, thread });
        Ok(())
    }

    /// Returns a listener that reports how far the computation of a round is, every few seconds.
    fn report_steps(&self, round: u32) -> impl FnMut(usize, usize) + use<> {
        let (events, rounds) = (Arc::clone(&self.party.events), self.manifest.workload.rounds());
        let mut pace = Pace::default();
        pace.look(now_ms(), 0, 1);
        move |done, all| {
            let [done, all] = [done, all].map(|steps| u32::try_from(steps).unwrap_or(u32::MAX));
            if let Some(left) = pace.look(now_ms(), done, all) {
                let detail = format!("round {round}: {done} of {all} models trained, {left}");
                let seconds_left = left.0.as_secs();
                events.say(&PartyEvent::Progress { round, rounds, seconds_left, detail });
            }
        }
    }

    /// Stores a plaintext, if its round still waits for one.
    pub(super) async fn trained(&mut self, trained: RoundPlaintext) -> Result<(), PartyError> {
        let RoundPlaintext { round, start, plaintext } = trained;
        let waits = |output: &_| matches!(output, Output::Work(PartyWork::Train { round: next, .. }) if *next == round);
        if !self.machine.requests().iter().any(waits) {
            return self.take_recomputed(round, plaintext.bytes).await;
        }
        if self.can_recompute() {
            let plaintext = self.hold(plaintext.bytes);
            let event = RoundPartyEvent::Trained { round, plaintext };
            let applied = self.take_trained(event, true, (Batch::new(), start)).await?;
            return applied.map_or(Ok(()), |rejection| Err(rejection.into()));
        }
        let space = self.round_space(round);
        let empty = self.is_empty(round, &plaintext)?;
        let known_as = plaintext.unlimited_root();
        let Plaintext { bytes, numbers, void } = plaintext;
        let (blob, bytes) = store_plaintext(bytes, (self.party.store.blobs(), &space)).await?;
        let event = RoundPartyEvent::Trained { round, plaintext: bulk_ref(&blob) };
        let known_as = known_as.unwrap_or(blob.info().root).to_string();
        let mut records = match self.may_submit(round, (&known_as, numbers), empty).await? {
            Use::Submit(records) => records,
            Use::Name(record) => {
                let job = record.peek()?.manifest.into();
                self.name_earlier(round, record).await?;
                self.party.report(&PartyEvent::Unchanged { round, job });
                return Ok(());
            }
            Use::Refuse(before) => return Err(self.repeated(round, before).await?),
        };
        if let Some(Void { why, .. }) = void {
            // Later attempts look for the numbers by the plaintext that is stored.
            let name = numbers.map_or(known_as, |numbers| numbers.to_string());
            records = records.put_record(NUMBERS, &blob.info().root.to_string(), name.into_bytes());
            self.party.report(&PartyEvent::VoidsSum { round, why });
        }
        if self.manifest.workload.purpose(round) == Some(Purpose::Sum) {
            let submitted = Record::submitted(&blob.info().root);
            self.machine.recall(&self.party.store, &self.id, &[submitted]).await?;
        }
        self.have_at_hand(&blob);
        let bytes = bytes.filter(|_| !self.manifest.makes_keys());
        self.plaintext = bytes.map(|bytes| (bulk_ref(&blob), bytes));
        let rows = keep(&space, &blob).and(records);
        let is_short = blob.whole().is_some() && !self.manifest.makes_keys();
        let applied = match self.take_trained(event, is_short, (rows, start)).await {
            Err(PartyError::Store(StoreError::Exists { .. })) => {
                let why = "another job of this party, at the same time".to_owned();
                return Err(self.repeated(round, why).await?);
            }
            // The budget: what was drawn for this round is not kept.
            Err(error @ PartyError::Refused(_)) => {
                self.erase_plaintext(round, Batch::new()).await?;
                return Err(error);
            }
            applied => applied?,
        };
        applied.map_or(Ok(()), |rejection| Err(rejection.into()))
    }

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

    /// Commits a plaintext, with `rows`. If `seals`, the plaintext is encrypted first: one sync is enough for both, since nothing
    /// of either has left.
    async fn take_trained(
        &mut self,
        event: RoundPartyEvent,
        seals: bool,
        (rows, start): (Batch, Instant),
    ) -> Result<Option<Rejection>, PartyError> {
        let round = self.machine.next_round();
        let mut step = self.ahead(PartyJob::clone(&self.machine), event)?.with_rows(rows);
        let mut done = vec![PartyEvent::Trained { round, ms: elapsed_ms(start) }];
        let seal = step.next.requests().into_iter().find_map(|output| match output {
            Output::Work(PartyWork::Seal { label, nonce, plaintext, .. }) => {
                Some((label, nonce, plaintext))
            }
            _ => None,
        });
        if let Some((label, nonce, plaintext)) = seal
            && seals
            && self.open == Some((label, true))
        {
            let (event, kept, sealed) = self.sealed(round, (label, nonce), &plaintext).await?;
            let sealing = self.ahead(PartyJob::clone(&step.next), event)?;
            step = step.then(sealing.with_rows(kept));
            done.push(sealed);
        }
        let about = (self.id.as_str(), Some(round));
        let taken = self.party.apply(about, &mut self.machine, step).await?;
        if taken.is_ok() {
            done.iter().for_each(|event| self.party.report(event));
        }
        Ok(taken.err())
    }

    /// Erases a round's plaintext, which is its only stored vector, with `also`.
    pub(super) async fn erase_plaintext(&self, round: u32, also: Batch) -> Result<(), PartyError> {
        let batch = self.discard(also, &self.round_space(round))?;
        self.party.store.commit(batch).await?;
        self.erase_garbage().await
    }

    /// Encrypts the stored plaintext under an attempt's label.
    pub(super) async fn seal(
        &mut self,
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &BlobRef,
    ) -> Result<(), PartyError> {
        if let Some(other) = self.given_away(&plaintext.root).await? {
            return Err(self.repeated(round, other).await?);
        }
        let (event, rows, sealed) = self.sealed(round, (label, nonce), plaintext).await?;
        self.apply(event, rows).await?;
        self.party.report(&sealed);
        Ok(())
    }

    /// A plaintext's ciphertext under an attempt's label: the step it is to the machine, what is stored with it, and
    /// what to report.
    async fn sealed(
        &mut self,
        round: u32,
        (label, nonce): (Label, Nonce),
        plaintext: &BlobRef,
    ) -> Result<(RoundPartyEvent, Batch, PartyEvent), PartyError> {
        let start = Instant::now();
        let extension = self.extension().await?;
        let is_extended = extension.is_some();
        self.ciphertext = self.encrypt_held(round, (label, nonce), plaintext, is_extended).await?;
        // Where no key of a single attempt is needed for it, a ciphertext in memory is made again after a restart instead of
        // being stored: see [`JobRun::load_ciphertext`].
        let (ciphertext, rows) = match self.ciphertext.as_ref().map(|held| bulk_ref(held.bulk())) {
            Some(held) => (held, Batch::new()),
            None => {
                let blob = self.encrypt(round, label, nonce, plaintext, is_extended).await?;
                self.have_at_hand(&blob);
                let rows = match blob.whole() {
                    Some(_) if !self.manifest.makes_keys() => Batch::new(),
                    _ => keep(&self.round_space(round), &blob),
                };
                (bulk_ref(&blob), rows)
            }
        };
        let event = match extension {
            Some(extension) => RoundPartyEvent::SealedWith { label, ciphertext, extension },
            None => RoundPartyEvent::Sealed { label, ciphertext },
        };
        let (bytes, ms) = (ciphertext.len, elapsed_ms(start));
        Ok((event, rows, PartyEvent::Sealed { round, bytes, ms }))
    }

    /// Encrypts a plaintext that is still in memory, in place. Returns `None` if the stored plaintext has to be read.
    async fn encrypt_held(
        &mut self,
        round: u32,
        (label, nonce): (Label, Nonce),
        plaintext: &BlobRef,
        is_extended: bool,
    ) -> Result<Option<BlobReader>, PartyError> {
        let held = self.plaintext.take().filter(|(known, _)| known == plaintext);
        let Some((_, bytes)) = held else { return Ok(None) };
        // It may not be stored, and a further attempt needs it.
        self.plaintext =
            self.manifest.trims_vectors().then(|| (*plaintext, WipedBytes(bytes.0.clone())));
        let (scheme, space) = (self.manifest.sum_scheme()?, self.round_space(round));
        let context = self.context(round, label, plaintext)?;
        if !can_encrypt_in_place(scheme, &context, &bytes.0) {
            return Ok(None);
        }
        self.note_counted().await?;
        let (pads, blind) = ((self.shared_keys()?, nonce), self.blind(label, nonce, is_extended));
        let output = (self.party.store.blobs(), space.as_str());
        Ok(Some(encrypt_in_place(scheme, context, pads, bytes, blind, output).await?))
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

    /// Returns the secret that follows a ciphertext. Authorities know the pads and see the hash of what is sent, so the hash must
    /// not follow from the values.
    fn blind(&self, label: Label, nonce: Nonce, is_extended: bool) -> Option<Secret<[u8; 32]>> {
        let identity = &self.party.keys.identity;
        (is_extended && self.manifest.has_blinds())
            .then(|| identity.derive_seed("quorate/blind/1", &[&label.0[..], &nonce.0].concat()))
    }

    async fn encrypt(
        &self,
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &BlobRef,
        is_extended: bool,
    ) -> Result<Blob, PartyError> {
        self.note_counted().await?;
        let (scheme, space) = (self.manifest.sum_scheme()?, self.round_space(round));
        let context = self.context(round, label, plaintext)?;
        let plain = self.reader(&space, plaintext).await?;
        let output = (self.party.store.blobs(), space.as_str());
        let identity = &self.party.keys.identity;
        let cover = if self.manifest.is_threshold() {
            let binding = reply_binding(&label, self.machine.name(), &nonce);
            Cover::PublicKey(identity, binding)
        } else if self.manifest.is_masked() {
            Cover::Masks(self.key_share().await??)
        } else {
            Cover::Pads(self.shared_keys()?, nonce)
        };
        let blind = self.blind(label, nonce, is_extended);
        Ok(submission_to_bulk(scheme, context, cover, &plain, blind, output).await?)
    }

    /// The ciphertext behind a header: in memory, stored, or made again from the same plaintext, label and nonce.
    async fn load_ciphertext(
        &mut self,
        round: u32,
        header: &SubmitHeader,
        is_extended: bool,
    ) -> Result<BlobReader, PartyError> {
        let (space, SubmitHeader { label, nonce, ciphertext, .. }) =
            (self.round_space(round), header);
        let held = self.ciphertext.as_ref();
        if let Some(held) = held.filter(|held| bulk_ref(held.bulk()) == *ciphertext) {
            return Ok(held.clone());
        }
        if let Some(known) = self.find(&space, ciphertext).await? {
            return Ok(known);
        }
        let plaintext = self.machine.plaintext().ok_or(StoreError::BadNumber)?;
        let made = match self.encrypt_held(round, (*label, *nonce), &plaintext, is_extended).await?
        {
            Some(made) => made,
            None => {
                let blob = self.encrypt(round, *label, *nonce, &plaintext, is_extended).await?;
                BlobReader::new(self.party.store.blobs(), &space, blob)
            }
        };
        if bulk_ref(made.bulk()) != *ciphertext {
            return Err(StoreError::Damaged(made.bulk().info().root).into());
        }
        Ok(made)
    }

    /// Keys shared with the authorities, in manifest order.
    fn shared_keys(&self) -> Result<Vec<SharedKey>, Rejection> {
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
            let shared = self.party.keys.identity.shared_key(&authority.exchange, &binding);
            shared.map_err(|e| {
                Rejection::new(Code::BadManifest, format!("authority {}: {e}", authority.name))
            })
        });
        shared.collect()
    }

    /// Uploads the ciphertext and takes the receipt; says whether to try again at once.
    pub(super) async fn submit(
        &mut self,
        header: &Signed<SubmitHeader>,
    ) -> Result<bool, PartyError> {
        let start = Instant::now();
        let fields = header.peek()?;
        let round = self.machine.next_round();
        let reader = self.load_ciphertext(round, &fields, header.is_extended()).await?;
        self.ciphertext = Some(reader.clone());
        if let Some(again) = self.prove_bound(round, header, &reader).await? {
            return Ok(again);
        }
        let receipt = match self.party.upload(&self.job, header, &reader).await? {
            CallReply::Taken(receipt) => receipt,
            CallReply::Later => {
                self.backoff.wait().await;
                return Ok(true);
            }
            // Too late, or not wanted: the next attempt or result will tell.
            CallReply::Refused => {
                self.party.ask_accepted().await?;
                self.party.ask_in(&self.job, &self.manifest).await?;
                return Ok(false);
            }
        };
        self.backoff.reset();
        self.ciphertext = None;
        // By it a result without this party is known to be a lie.
        if let Some(rejection) = self.apply(RoundPartyEvent::Receipt(receipt), Batch::new()).await?
        {
            return Err(rejection.into());
        }
        let bytes = fields.ciphertext.len + header.to_wire().len() as u64;
        self.party.report(&PartyEvent::Receipt { round, bytes, ms: elapsed_ms(start) });
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::job::Privacy;
    use quorate_protocols::payload::Contribution;
    use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
    use quorate_protocols::workload::{AverageSpec, Workload};
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng as _;

    use super::*;
    use crate::sample_jobs::{exact, name};
    use crate::trainer::{CsvTrainer, VectorTrainer};

    /// A trainer that lays out its plaintexts itself.
    struct RawTrainer;

    impl LocalTraining for RawTrainer {
        fn contribution(
            &mut self,
            _: &Manifest,
            _: u32,
            _: &ModelState,
        ) -> anyhow::Result<Contribution> {
            Ok(Contribution { rows: 1, body: vec![7; 64] })
        }

        fn plaintext(
            &mut self,
            _: &Manifest,
            _: u32,
            _: &ModelState,
        ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
            Ok(Some(vec![1, 2, 3].into()))
        }
    }

    /// A job that sums `dim` values.
    fn sums(dim: u64, max_abs: u64) -> Manifest {
        let mut job = exact(Workload::Sum { dim, rounds: 1, max_abs });
        (job.max_parties, job.quorum) = (3, 3);
        job
    }

    fn noise(multiplier: f64) -> Privacy {
        Privacy::Noise(NoiseSpec {
            unit: Unit::Party,
            mechanism: Mechanism::Gaussian,
            multiplier,
            clip: 9.0,
            epsilon: 9.0,
            delta: 1e-6,
            data_set: name("d"),
        })
    }

    #[test]
    fn a_party_recognises_its_numbers_whatever_the_limits_are() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vector.csv");
        std::fs::write(&path, "1,41,0\n").unwrap();
        let trainers = || -> [Box<dyn LocalTraining>; 2] {
            let file = CsvTrainer::new(name("p"), &path);
            [Box::new(file), Box::new(VectorTrainer(|_| Ok(vec![1, 41, 0])))]
        };
        let mut known = Vec::new();
        for most in [500, 41, 40, 1] {
            for mut trainer in trainers() {
                let (job, mut rng) = (sums(3, most), ChaCha20Rng::from_seed([1; 32]));
                let model = ModelState::of_job(&job);
                let made = plaintext(trainer.as_mut(), (&job, 0), &model, &mut rng).unwrap();
                assert_eq!(made.void.is_some(), most < 41);
                known.push(made.identify());
            }
        }
        assert!(known.iter().all(|other| *other == known[0] && other.1.is_some()), "{known:?}");
    }

    /// Noise that hides no record replaces no rule for exact sums.
    #[test]
    fn weak_noise_does_not_keep_a_party_from_recognising_its_numbers() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vector.csv");
        std::fs::write(&path, "1,41,0\n").unwrap();
        let named = |mut job: Manifest, multiplier| {
            job.privacy = noise(multiplier);
            assert_eq!(job.hides_records(), multiplier > 1.0);
            let (model, mut rng) = (ModelState::of_job(&job), ChaCha20Rng::from_seed([1; 32]));
            let mut trainer = CsvTrainer::new(name("p"), &path);
            plaintext(&mut trainer, (&job, 0), &model, &mut rng).unwrap().numbers
        };
        let average = Workload::Average(AverageSpec { dim: 3, rounds: 1, max_rows: 1 });
        let original = Some(VectorDigest::of(&VectorValues::Integers(&[1, 41, 0])));
        assert_eq!(named(sums(3, 500), 0.1), original);
        assert_eq!(named(sums(3, 40), 0.1), original);
        assert_eq!(named(Manifest { workload: average, ..sums(3, 1) }, 0.1), original);
        assert_eq!(named(sums(3, 500), 5.0), None);
    }

    #[test]
    fn no_plaintext_of_a_job_with_noise_lacks_this_partys_share() {
        let mut job = sums(64, 9);
        let model = ModelState::of_job(&job);
        let made = |job: &Manifest, seed| {
            let mut rng = ChaCha20Rng::from_seed([seed; 32]);
            plaintext(&mut RawTrainer, (job, 0), &model, &mut rng).unwrap().bytes
        };
        assert_eq!(*made(&job, 1), [1, 2, 3]);
        job.privacy = noise(5.0);
        let (one, other) = (made(&job, 1), made(&job, 2));
        assert!(one.len() > 64 * 8 && one != other);
    }
}
