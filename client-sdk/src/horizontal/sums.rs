//! How a party checks results, receives their sums, and takes the signed model that replaces them once the aggregator has erased them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use quorate_crypto::merkle::Hash;
use quorate_crypto::tag::Tag;
use quorate_models::internal::{Remark, RemarkKind};
use quorate_protocols::machine::Output;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{BlobRef, ResultRecord};
use quorate_protocols::round::party::{PartyJob, PartyOutput, RoundPartyEvent};
use quorate_protocols::round::totals::{SumCheck, TAGS_FIRST};
use quorate_protocols::sealed::checked::check_certificate;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode, decode_first, encode};
use quorate_protocols::workload::Purpose;
use tokio::sync::watch;

use super::job::JoinedJob;
use super::outcome::SumResult;
use super::totals::{reject_doubted, reject_untagged};
use crate::api::{
    FinalModel, Hex32, MAX_FINAL_MODEL_BYTES, MAX_VIEW_RESULTS, PartyView, ViewQuery,
};
use crate::blob::{Blob, BlobError, BlobReader, BlobStream, DAMAGED_ATTEMPTS, Transfer, download};
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::RoleStep;
use crate::machine::rejected;
use crate::pace::Pace;
use crate::peers::AGGREGATOR;
use crate::peers::authorities::check_clock;
use crate::records::{
    BULK, CONVERGED, GARBAGE, RESULT, SIGNED_MODEL, VERIFIED, has_completed, kept, list_results,
    sum_space,
};
use crate::store::Batch;
use crate::transport::{Ask, CallError};
use crate::vectors::{self, bulk_info, load_state, store_job_state};

/// A long sum that follows a view in the same response and was not read yet.
#[derive(Default)]
struct ArrivingSum(Mutex<Option<(BlobRef, BlobStream)>>);

impl ArrivingSum {
    const fn new(sum: BlobRef, stream: BlobStream) -> Self {
        Self(Mutex::new(Some((sum, stream))))
    }

    fn take(&self, sum: &BlobRef) -> Option<BlobStream> {
        let mut arriving = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        arriving.take_if(|(known, _)| *known == *sum).map(|(_, stream)| stream)
    }
}

/// Results accepted in memory, to be committed once the model after the last of them is known.
struct Ahead {
    step: RoleStep<PartyJob>,
    model: Arc<ModelState>,
    events: Vec<PartyEvent>,
    few_cases: Option<Remark>,
    stands_still: bool,
    /// Whether a sum was skipped. The members of the later ones have verified it.
    has_skipped: bool,
    /// Whether a sum after a skipped one was empty, so that the model depends on the skipped one after all.
    needs_skipped: bool,
}

/// The results that a party has accepted, and the model that follows from them.
pub(super) struct AcceptedResults {
    pub(super) model: Arc<ModelState>,
    /// The round whose model is the last that is stored; see [`ModelState::is_due`].
    stored_model: u32,
    /// Whether the model is the aggregator's signed one, which closes the job for this party.
    pub(super) has_signed_model: bool,
    arriving: ArrivingSum,
    /// The tags of the results that are not accepted yet, by round.
    tags: BTreeMap<u32, Tag>,
    /// Whether the last result of this run has left the model as it was.
    stands_still: bool,
    /// Whether this run has checked a sum that is not adopted. No adopted sum, which may be unverified, can follow it.
    has_own_sum: bool,
    never_skips: bool,
    /// Hears how many rounds' results are stored.
    pub(super) told: Option<watch::Sender<u32>>,
    pace: Pace,
}

impl AcceptedResults {
    /// Loads the newest model of a job.
    pub(super) async fn load(job: &mut JoinedJob<'_>) -> Result<Self, PartyError> {
        let mut results = Self {
            model: Arc::new(ModelState::of_job(&job.manifest)),
            stored_model: 0,
            has_signed_model: job.peers.store.get_record(SIGNED_MODEL, &job.id).await?.is_some(),
            arriving: ArrivingSum::default(),
            tags: BTreeMap::new(),
            stands_still: false,
            has_own_sum: false,
            never_skips: false,
            told: None,
            pace: Pace::default(),
        };
        if let Err(error) = results.load_model(job).await {
            Box::pin(results.take_signed_model(job, error)).await?;
        }
        Ok(results)
    }

    /// Takes up the last stored model, and goes on from it with the sums that were opened since.
    async fn load_model(&mut self, job: &JoinedJob<'_>) -> Result<(), PartyError> {
        let (store, next) = (&job.peers.store, job.machine.next_round());
        if next == 0 {
            return Ok(());
        }
        let models = format!("{}/model-", job.id);
        let keys = store.list_keys(BULK, &models).await?;
        let rounds = keys.iter().filter_map(|key| key.strip_prefix(&models)?.parse::<u32>().ok());
        if let Some(stored) = rounds.filter(|round| *round <= next).max() {
            let space = job.model_space(stored);
            let reader = kept(&job.peers.store, &space, &space).await?;
            self.model = load_state(store, &job.id, &job.manifest, &reader).await?;
            self.stored_model = stored;
        }
        for round in self.stored_model..next {
            let record = store.require_record(RESULT, &job.result_key(round)).await?;
            let record: Signed<ResultRecord> = decode(&record)?;
            let fields = record.verify(&job.manifest.aggregator)?;
            let sum = self.fetch_sum(job, round, &fields.sum).await?;
            let members = fields.members.len();
            let step = vectors::advance(&job.manifest, &self.model, round, members, &sum).await?;
            self.model = step.state;
        }
        Ok(())
    }

    /// News beyond `results` results and the attempt `open`.
    pub(super) async fn view(
        &mut self,
        job: &mut JoinedJob<'_>,
        results: u32,
        open: Option<Hex32>,
        wait_ms: u64,
    ) -> Result<PartyView, PartyError> {
        let results = usize::try_from(results).unwrap_or(usize::MAX);
        let me = job.machine.name();
        let holder = job.manifest.makes_keys().then(|| me.clone());
        let query = ViewQuery { results, open, key: job.key, holder, wait_ms };
        let with_tags = if job.tag_key.is_some() { "?tags=true" } else { "" };
        let url = format!("{}/view{with_tags}", job.peers.job_url(&job.hash));
        let ask = Ask::view_with_sum(url, query);
        let (ask, sent) = (ask.with_chunks(), now_ms());
        self.arriving = ArrivingSum::default();
        let (answer, long_sum) =
            job.peers.http.insist_streamed(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
        let bad = |error: &Rejection| CallError::bad_answer(AGGREGATOR, error);
        let (tags, rest) = match answer.strip_prefix(&[TAGS_FIRST]) {
            Some(rest) => decode_first::<Vec<Option<Tag>>>(rest).map_err(|e| bad(&e))?,
            None => (Vec::new(), &answer[..]),
        };
        let (view, sum) = decode_first::<PartyView>(rest).map_err(|e| bad(&e))?;
        for (record, tag) in view.results.iter().zip(tags) {
            let round = record.peek().map_err(|e| bad(&e))?.round;
            self.tags.extend(tag.map(|tag| (round, tag)));
        }
        check_clock(job.peers, AGGREGATOR, sent, view.now_ms);
        if let Some(last) = view.results.last().filter(|_| !sum.is_empty()) {
            let of = last.peek().map_err(|e| bad(&e))?.sum;
            // A damaged sum is left out here, and downloaded when it is needed.
            if let Ok(blob) = Blob::parse_shared(bulk_info(&of), answer.slice_ref(sum)) {
                job.have_at_hand(&blob);
            }
        }
        if let Some((last, stream)) = view.results.last().zip(long_sum) {
            self.arriving = ArrivingSum::new(last.peek().map_err(|e| bad(&e))?.sum, stream);
        }
        Ok(view)
    }

    /// Takes the results of `view`, fetching the pages after it, and returns the last page.
    ///
    /// A party that was away skips the sums between the moments and the newest, where the model
    /// follows from the two alone; the whole chain of records is checked in any case.
    pub(super) async fn take_results(
        &mut self,
        job: &mut JoinedJob<'_>,
        mut view: PartyView,
    ) -> Result<PartyView, PartyError> {
        if view.results.is_empty() {
            return Ok(view);
        }
        // A complete job may be open without its key for tags.
        let lacks_key = job.tag_key.is_none() && job.manifest.allows_tags();
        if lacks_key && has_completed(&job.peers.store, &job.hash, &job.manifest).await? {
            let why = "the aggregator continues a job that has ended; report this to its operator";
            return Err(Rejection::new(Code::OutOfOrder, why).into());
        }
        let before = job.machine.next_round();
        let named = job.machine.earlier().map(|earlier| earlier.manifest);
        let mut ahead = Ahead {
            step: RoleStep::empty(PartyJob::clone(&job.machine)),
            model: Arc::clone(&self.model),
            events: Vec::new(),
            few_cases: None,
            stands_still: false,
            has_skipped: false,
            needs_skipped: false,
        };
        let mut held: Option<Signed<ResultRecord>> = None;
        loop {
            let page = core::mem::take(&mut view.results);
            let full = page.len() >= MAX_VIEW_RESULTS;
            for record in page {
                if let Some(earlier) = held.replace(record) {
                    ahead = self.link(job, ahead, earlier, false).await?;
                }
            }
            if !full {
                break;
            }
            // The one held back is not linked yet.
            let next = ahead.step.next.next_round().saturating_add(1);
            view = self.view(job, next, None, 0).await?;
        }
        if let Some(newest) = held {
            ahead = self.link(job, ahead, newest, true).await?;
        }
        if ahead.needs_skipped {
            self.never_skips = true;
            let view = self.view(job, before, None, 0).await?;
            return Box::pin(self.take_results(job, view)).await;
        }
        let (next, mut batch) = (ahead.step.next.next_round(), Batch::new());
        for round in before..next {
            batch = job.discard(batch, &job.round_space(round))?;
            if job.manifest.makes_keys() {
                batch = job.discard(batch, &job.share_space(round))?;
            }
        }
        let mut stored_model = self.stored_model;
        if ahead.model.is_due(&self.model) {
            batch = self.store_model(job, batch, next, &ahead.model).await?;
            stored_model = next;
        }
        let mut step = ahead.step.with_rows(job.forget_masks(batch));
        let has_garbage = step.rows.puts(GARBAGE);
        let trains = job.manifest.workload.purpose(before) != Some(Purpose::Sum);
        // The caller receives the results, or files are erased, as soon as this function returns.
        if view.outcome.is_some()
            || named.is_some()
            || !trains
            || self.told.is_some()
            || has_garbage
        {
            step = step.urgent();
        }
        job.machine.apply(job.policy.ledger.recorder(&job.id), step).await?;
        (self.model, self.stored_model) = (ahead.model, stored_model);
        self.tags = BTreeMap::new();
        self.stands_still = ahead.stands_still;
        job.recent.clear();
        if let Some(told) = &self.told {
            told.send_replace(job.machine.next_round());
        }
        if let Some(remark) = ahead.few_cases {
            job.peers.events.say_remark(&remark);
        }
        for event in &ahead.events {
            job.peers.report(event);
        }
        let rounds = job.manifest.workload.rounds();
        if let Some(left) = self.pace.look(now_ms(), next, rounds) {
            let detail = format!("{next} of {rounds} rounds, {left}");
            let seconds_left = left.0.as_secs();
            job.peers.report(&PartyEvent::Progress { round: next, rounds, seconds_left, detail });
        }
        if has_garbage {
            job.erase_garbage().await?;
        }
        // The round went on with other values than those that an earlier job has summed.
        if let Some(earlier) = named
            && matches!(ahead.events.first(), Some(PartyEvent::Result { included: false, .. }))
        {
            return Err(job.repeated(before, earlier.to_string()).await?);
        }
        Ok(view)
    }

    /// Checks one result and appends it to what lies ahead; `newest` if no later one is known.
    async fn link(
        &mut self,
        job: &JoinedJob<'_>,
        mut ahead: Ahead,
        record: Signed<ResultRecord>,
        newest: bool,
    ) -> Result<Ahead, PartyError> {
        let fields = record.verify(&job.manifest.aggregator)?;
        // The record is checked before its sum is fetched.
        let mut accepted = job.accept(&ahead.step.next, &record, Hash([0; 32])).await?;
        let round = fields.round;
        let (members, purpose) = (fields.members.len(), job.manifest.workload.purpose(round));
        let (mut advanced, mut batch) = (None, Batch::new());
        let workload = &job.manifest.workload;
        if round == 0 && (job.tag_key.is_some() || job.manifest.is_checked()) {
            batch = batch.put_record(VERIFIED, &job.id, Vec::new());
        }
        // The newest model follows from the moments and the last sum that changed it.
        let passed_over = purpose == Some(Purpose::Train)
            && !newest
            && !self.never_skips
            && (self.has_own_sum || !job.manifest.allows_tags())
            && !workload.needs_every_sum()
            && !job.manifest.is_checked()
            && workload.model_round(round.saturating_add(1)) != round;
        ahead.has_skipped |= passed_over;
        if !passed_over {
            let (manifest, model) = (&job.manifest, &ahead.model);
            let tag = self.begin_check(job, &ahead.step.next, &fields).await?;
            let is_own = tag.as_ref().is_some_and(|tag| !tag.is_adopted());
            let sum = self.fetch_sum(job, round, &fields.sum).await?;
            if manifest.is_checked()
                && let Err(rejection) =
                    check_certificate(manifest, &fields, &sum.read(0..fields.sum.len).await?)
            {
                return Err(job.log_rejection(rejection).await?);
            }
            if round == 0 && workload.has_private_trees() {
                let text = vectors::warn_of_few_cases(manifest, &sum).await;
                ahead.few_cases =
                    text.map(|text| Remark { kind: RemarkKind::FewCases, ..Remark::warning(text) });
            }
            let step = vectors::verify_and_advance(manifest, model, round, members, (&sum, tag));
            let step = match step.await {
                Ok(step) => step,
                Err(error) => return Err(job.log_rejection(error.into_refusal()?).await?),
            };
            accepted = job.accept(&ahead.step.next, &record, step.hash).await?;
            self.has_own_sum |= is_own;
            ahead.needs_skipped |= ahead.has_skipped && step.rows == 0;
            ahead.stands_still = step.hash == ahead.step.next.state();
            ahead.model = Arc::clone(&step.state);
            let key = job.sum_space(round);
            // The sums of vectors are the party's results; those of a model live on in it.
            batch = match purpose {
                Some(Purpose::Sum) => batch.put_record(BULK, &key, sum.bulk().to_record()),
                // The model file gets the rows of each class.
                _ if round == 0 && manifest.opens_class_rows() => {
                    batch.put_record(BULK, &key, sum.bulk().to_record())
                }
                // The last means are read from their sum.
                _ if workload.has_reals() => {
                    let batch = batch.put_record(BULK, &key, sum.bulk().to_record());
                    match round.checked_sub(1) {
                        Some(before) => job.discard(batch, &job.sum_space(before))?,
                        None => batch,
                    }
                }
                // A short one was never stored.
                _ if sum.bulk().whole().is_some() => batch,
                _ => job.discard(batch, &key)?,
            };
            advanced = Some(step);
        }
        let batch = batch.put_record(RESULT, &job.result_key(round), encode(&record));
        ahead.step = ahead.step.then(accepted.with_rows(batch));
        ahead.events.push(PartyEvent::Result {
            round,
            attempt: fields.attempt,
            members,
            included: fields.members.contains(&job.peers.name),
            // Sealed trees open the rows only once, and with noise.
            rows: advanced.as_ref().map(|step| step.rows).filter(|_| !job.manifest.is_sealed()),
            loss: advanced.as_ref().and_then(|step| step.loss),
            state: advanced.as_ref().map(|step| step.hash.into()),
        });
        let evaluation = advanced.and_then(|step| step.evaluation);
        ahead.events.extend(evaluation.map(PartyEvent::Evaluated));
        Ok(ahead)
    }

    /// Begins the check of a result against its tag. Returns `None` if it can have none, or has a certificate instead.
    async fn begin_check(
        &self,
        job: &JoinedJob<'_>,
        machine: &PartyJob,
        record: &ResultRecord,
    ) -> Result<Option<SumCheck>, PartyError> {
        if job.manifest.is_checked() || !job.manifest.allows_tags() {
            return Ok(None);
        }
        let key = job.require_tag_key()?;
        let Some(tag) = self.tags.get(&record.round) else {
            machine.check_untagged(record)?;
            return Err(reject_untagged(record.round).into());
        };
        let check = SumCheck::new(&job.manifest, key, record, *tag);
        if check.is_doubted() { Err(reject_doubted().into()) } else { Ok(Some(check)) }
    }

    /// Rejects the claim that the job is done, unless all rounds have results or the model has come back (P18).
    pub(super) async fn check_done(&mut self, job: &mut JoinedJob<'_>) -> Result<(), PartyError> {
        if self.model.hash() != job.machine.state() {
            let why = "this party's model is not the one that follows from its results; do not use it, and create the job again";
            return Err(Rejection::new(Code::ModelMismatch, why).into());
        }
        let (next, rounds) = (job.machine.next_round(), job.manifest.workload.rounds());
        if next >= rounds || job.peers.store.get_record(CONVERGED, &job.id).await?.is_some() {
            return Ok(());
        }
        if !self.has_converged(job).await? {
            let why = format!(
                "the aggregator calls the job done after {next} of {rounds} rounds, although it has not converged; report this to \
                 its operator"
            );
            return Err(Rejection::new(Code::OutOfOrder, why).into());
        }
        let batch = Batch::new().put_record(CONVERGED, &job.id, Vec::new());
        job.machine.flush(job.policy.ledger.recorder(&job.id), batch).await?;
        Ok(())
    }

    /// Returns whether an earlier round with the next round's purpose began with the same model, so that authorities would
    /// release no further key (A10).
    async fn has_converged(&mut self, job: &mut JoinedJob<'_>) -> Result<bool, PartyError> {
        let (manifest, next) = (Arc::clone(&job.manifest), job.machine.next_round());
        let purpose = |round| manifest.workload.purpose(round).map(Purpose::opens_as);
        if next == 0 || purpose(next) == Some(Purpose::Sum) {
            return Ok(false);
        }
        if self.stands_still && purpose(next - 1) == purpose(next) {
            return Ok(true);
        }
        // Boosted trees count the rounds that changed them, and their sums may be erased.
        if let Some(boost) = self.model.boost() {
            return Ok(boost.round < manifest.workload.whole_round(next));
        }
        // After a restart, skipped sums or a longer cycle, the party computes the earlier models again.
        job.machine.flush(job.policy.ledger.recorder(&job.id), Batch::new()).await?;
        let (mut model, mut round) = (Arc::new(ModelState::of_job(&manifest)), 0);
        while purpose(round) != purpose(next) || model.hash() != job.machine.state() {
            if round + 1 == next {
                return Ok(false);
            }
            if (round as usize).is_multiple_of(MAX_VIEW_RESULTS) {
                // The view brings the tags.
                self.view(job, round, None, 0).await?;
            }
            let record = job.peers.store.require_record(RESULT, &job.result_key(round)).await?;
            let fields = decode::<Signed<ResultRecord>>(&record)?.peek()?;
            let tag = self.begin_check(job, &job.machine, &fields).await?;
            let (sum, members) =
                (self.fetch_sum(job, round, &fields.sum).await?, fields.members.len());
            model = vectors::verify_and_advance(&manifest, &model, round, members, (&sum, tag))
                .await?
                .state;
            job.peers.store.blobs().delete_namespace(&job.sum_space(round)).await?;
            round += 1;
        }
        Ok(true)
    }

    /// Returns a round's sum. An interrupted or damaged download resumes.
    async fn fetch_sum(
        &self,
        job: &JoinedJob<'_>,
        round: u32,
        sum: &BlobRef,
    ) -> Result<BlobReader, PartyError> {
        if !job.manifest.fits_result(round, sum.len)? {
            let why = "the result's sum does not have the length that the job requires";
            return Err(Rejection::new(Code::WrongLength, why).into());
        }
        let url = format!("{}/results/{round}", job.peers.job_url(&job.hash));
        let (client, blobs) = (job.peers.http.connections(), job.peers.store.blobs());
        let space = sum_space(&job.id, round);
        if let Some(known) = job.recent.iter().find(|blob| blob.info() == bulk_info(sum)) {
            return Ok(BlobReader::new(blobs, &space, known.clone()));
        }
        if let Some(stream) = self.arriving.take(sum) {
            match receive_sum(job, stream, sum, &space).await {
                Err(BlobError::Transport(why)) => tracing::debug!(round, why, "resuming a sum"),
                Err(error) if error.is_peer_fault() => {
                    tracing::debug!(round, %error, "fetching a damaged sum again");
                }
                received => return Ok(received?),
            }
        }
        let start = Instant::now();
        loop {
            let how = Transfer::default();
            match download(client, &url, &bulk_info(sum), blobs, &space, &how).await {
                Ok(reader) => return Ok(reader),
                Err(error) => {
                    let error = CallError::of_bulk(AGGREGATOR, error)?;
                    if !error.is_transient() || start.elapsed() > job.peers.http.patience() {
                        return Err(error.into());
                    }
                    job.peers.report(&PartyEvent::Waiting { why: error.to_string() });
                }
            }
        }
    }

    /// Tells the aggregator that this party has stored the last result, so that the aggregator can erase the sums.
    pub(super) async fn confirm_results(
        &mut self,
        job: &mut JoinedJob<'_>,
    ) -> Result<(), PartyError> {
        if !job.manifest.workload.erases_sums() {
            return Ok(());
        }
        let next = job.machine.next_round();
        // A cancelled job ends without a new result, possibly between two stored models.
        if self.stored_model < next {
            let batch = self.store_model(job, Batch::new(), next, &self.model).await?;
            let step = RoleStep::empty(PartyJob::clone(&job.machine)).with_rows(batch);
            job.machine.apply(job.policy.ledger.recorder(&job.id), step.urgent()).await?;
            self.stored_model = next;
            job.erase_garbage().await?;
        }
        let (results, holder) = (next as usize, Some(job.peers.name.clone()));
        let query = ViewQuery { results, open: None, key: job.key, holder, wait_ms: 0 };
        let tag =
            job.tag_model().await?.map(|tag| format!("?model_tag={}", hex::encode(tag.to_bytes())));
        let url = format!("{}/view{}", job.peers.job_url(&job.hash), tag.unwrap_or_default());
        let ask = Ask::view_with_sum(url, query);
        // The confirmation of any other party lets the aggregator erase the sums a few minutes later.
        if let Err(error) = job.peers.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            tracing::debug!(%error, "the end of the job was not confirmed");
        }
        Ok(())
    }

    /// Writes the model before round `next`, and adds the rows that put it in the place of the last stored model.
    async fn store_model(
        &self,
        job: &JoinedJob<'_>,
        batch: Batch,
        next: u32,
        model: &Arc<ModelState>,
    ) -> Result<Batch, PartyError> {
        let space = job.model_space(next);
        let spaces = (job.id.as_str(), space.as_str());
        let (blob, trees) = store_job_state(&job.peers.store, spaces, &job.manifest, model).await?;
        let batch = job.discard(batch, &job.model_space(self.stored_model))?;
        Ok(batch.and(trees).put_record(BULK, &space, blob.to_record()))
    }

    /// Recovers from `error` if the job has ended and its sums are erased: checks the remaining result records, and stores the
    /// model that the aggregator has signed and another party has confirmed. Otherwise returns `error`.
    ///
    /// # Security
    /// The same commit closes the job for good, so this party never computes anything from its rows and that model for others.
    pub(super) async fn take_signed_model(
        &mut self,
        job: &mut JoinedJob<'_>,
        error: PartyError,
    ) -> Result<(), PartyError> {
        // A download that the erasure interrupts finds a chunk missing.
        let is_gone =
            matches!(&error, PartyError::Call(CallError::Refused { status: 404 | 410, .. }));
        if !is_gone || !job.manifest.workload.erases_sums() || self.has_signed_model {
            return Err(error);
        }
        // After a restart, this is the first step that needs the key.
        job.load_tag_key().await?;
        let ask = Ask::get(format!("{}/model", job.peers.job_url(&job.hash)));
        let mut attempt = 1;
        let (signed, model) = loop {
            let bytes = match job.peers.http.insist(AGGREGATOR, &ask, MAX_FINAL_MODEL_BYTES).await {
                Err(CallError::Refused { .. }) => return Err(error),
                bytes => bytes?,
            };
            match FinalModel::verify(&bytes, &job.manifest) {
                Err(_) if attempt < DAMAGED_ATTEMPTS => attempt += 1,
                verified => break verified?,
            }
        };
        let (step, head) = self.link_remaining(job, signed.result, model.hash()).await?;
        // A party that has all results has computed the hash of this model itself.
        if head != signed.result
            || step.next.state() != model.hash()
            || !model.continues(&self.model)
        {
            let why = "the signed model does not continue the results that this party has checked";
            return Err(Rejection::new(Code::OutOfOrder, why).into());
        }
        let (model, next) = (Arc::new(model), step.next.next_round());
        let verdict = match next == job.machine.next_round() {
            true => Batch::new(),
            false => job.check_model_tags(head, model.hash()).await?,
        };
        let mut batch = self.store_model(job, verdict, next, &model).await?;
        for round in self.stored_model..next {
            batch = job.discard(batch, &job.round_space(round))?;
            batch = job.discard(batch, &sum_space(&job.id, round))?;
            if job.manifest.makes_keys() {
                batch = job.discard(batch, &job.share_space(round))?;
            }
        }
        let step = step.with_rows(batch.put_record(SIGNED_MODEL, &job.id, Vec::new()));
        job.machine.apply(job.policy.ledger.recorder(&job.id), step.urgent()).await?;
        (self.model, self.stored_model, self.has_signed_model) = (model, next, true);
        job.erase_garbage().await
    }

    /// Checks all result records that this party lacks, without their sums. `state` is the hash of the model after the record
    /// `last`. Returns the step and the hash of the newest record.
    async fn link_remaining(
        &mut self,
        job: &mut JoinedJob<'_>,
        last: Hash,
        state: Hash,
    ) -> Result<(RoleStep<PartyJob>, Hash), PartyError> {
        let mut step = RoleStep::empty(PartyJob::clone(&job.machine));
        // A record that is not written yet is not the last one, because the sum of a later round was missed.
        let mut head = job.load_last_result().await?.unwrap_or(Hash([0; 32]));
        while head != last {
            let round = step.next.next_round();
            let view = self.view(job, round, None, 0).await?;
            for record in view.results {
                let fields = record.verify(&job.manifest.aggregator)?;
                head = fields.hash();
                let row = encode(&record);
                let row = Batch::new().put_record(RESULT, &job.result_key(fields.round), row);
                let state = if head == last { state } else { Hash([0; 32]) };
                let linked = job.accept(&step.next, &record, state).await?;
                step = step.then(linked.with_rows(row));
            }
            if step.next.next_round() == round {
                break;
            }
        }
        Ok((step, head))
    }
}

/// Reads the sum that follows a view. Only sums of vectors are stored: any other sum lives on in the model.
async fn receive_sum(
    job: &JoinedJob<'_>,
    stream: BlobStream,
    sum: &BlobRef,
    space: &str,
) -> Result<BlobReader, BlobError> {
    let blobs = job.peers.store.blobs();
    if job.manifest.workload.vector_len().is_none() {
        return stream.into_memory(bulk_info(sum), (blobs, space)).await;
    }
    stream.into_stored(bulk_info(sum), (blobs, space)).await
}

impl JoinedJob<'_> {
    /// Returns the hash of the last accepted result, if its record is written.
    pub(super) async fn load_last_result(&self) -> Result<Option<Hash>, PartyError> {
        let Some(round) = self.machine.next_round().checked_sub(1) else { return Ok(None) };
        let record = self.peers.store.get_record(RESULT, &self.result_key(round)).await?;
        let Some(record) = record else { return Ok(None) };
        Ok(Some(decode::<Signed<ResultRecord>>(&record)?.verify(&self.manifest.aggregator)?.hash()))
    }

    /// Logs a rejection that no machine has made, and returns it as an error.
    pub(super) async fn log_rejection(
        &self,
        rejection: Rejection,
    ) -> Result<PartyError, PartyError> {
        let refused: [PartyOutput; 1] = [Output::Reject(rejection.clone())];
        self.policy.ledger.recorder(&self.id).log(&refused).await?;
        Ok(rejection.into())
    }

    /// Returns the step in which `machine` takes its next result, after which the model has the hash `state`.
    async fn accept(
        &self,
        machine: &PartyJob,
        record: &Signed<ResultRecord>,
        state: Hash,
    ) -> Result<RoleStep<PartyJob>, PartyError> {
        let event = RoundPartyEvent::Result { record: record.clone(), state };
        let mut step = self.ahead(machine.clone(), event)?;
        // The machine ignores a repeated result, but its sum would change the model again.
        if step.next.next_round() == machine.next_round() && rejected(&step.outputs).is_none() {
            let why = "the aggregator has sent a result twice; report this to its operator";
            step.outputs.push(Output::Reject(Rejection::new(Code::OutOfOrder, why)));
        }
        if let Some(rejection) = rejected(&step.outputs) {
            self.policy.ledger.recorder(&self.id).log(&step.outputs).await?;
            return Err(rejection.clone().into());
        }
        Ok(step)
    }

    /// All sums of a job of plain vectors.
    pub(crate) async fn sums(&self) -> Result<Vec<SumResult>, PartyError> {
        let mut sums = Vec::new();
        for record in list_results(&self.peers.store, &self.hash).await? {
            let fields = record.verify(&self.manifest.aggregator)?;
            let round = fields.round;
            if self.manifest.workload.purpose(round) != Some(Purpose::Sum) {
                continue;
            }
            let space = self.sum_space(round);
            let reader = kept(&self.peers.store, &space, &space).await?;
            let members = fields.members.len();
            let opened = vectors::read_sum(&self.manifest, round, members, &reader).await?;
            let members = fields.members.clone();
            sums.push(SumResult { round, members, values: opened.body });
        }
        Ok(sums)
    }
}
