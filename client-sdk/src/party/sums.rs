//! How a party receives opened sums, and the signed model that replaces them once the aggregator has erased them.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use quorate_crypto::merkle::Hash;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{BlobRef, ResultRecord};
use quorate_protocols::round::party::{PartyJob, RoundPartyEvent};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode, encode};

use super::run::{AGGREGATOR, BULK, JobRun, RESULT, sum_space};
use super::{PartyError, PartyEvent};
use crate::api::{FinalModel, MAX_FINAL_MODEL_BYTES, ViewQuery};
use crate::blob::{BlobError, BlobReader, BlobStream, DAMAGED_ATTEMPTS, Transfer, download};
use crate::host::RoleStep;
use crate::machine::rejected;
use crate::store::Batch;
use crate::transport::{Ask, CallError};
use crate::vectors::{bulk_info, store_job_state};

/// Kind of the records of jobs whose model this party took from the aggregator, by job.
pub(super) const SIGNED_MODEL: &str = "signed-model";

/// A long sum that follows a view in the same response and was not read yet.
#[derive(Default)]
pub(super) struct ArrivingSum(Mutex<Option<(BlobRef, BlobStream)>>);

impl ArrivingSum {
    pub(super) const fn new(sum: BlobRef, stream: BlobStream) -> Self {
        Self(Mutex::new(Some((sum, stream))))
    }

    fn take(&self, sum: &BlobRef) -> Option<BlobStream> {
        let mut arriving = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        arriving.take_if(|(known, _)| *known == *sum).map(|(_, stream)| stream)
    }
}

impl JobRun<'_> {
    /// Returns a round's sum. An interrupted or damaged download resumes.
    pub(super) async fn fetch_sum(
        &self,
        round: u32,
        sum: &BlobRef,
    ) -> Result<BlobReader, PartyError> {
        let width = self.manifest.ring.word_bytes() as u64;
        let full = sum.len + self.manifest.count_trimmed_bytes(round, sum.len);
        if Some(full) != self.manifest.payload(round)?.dim().checked_mul(width) {
            let why = "the result's sum does not have the length that the job requires";
            return Err(Rejection::new(Code::WrongLength, why).into());
        }
        let url = format!("{}/results/{round}", self.party.job_url(&self.job));
        let (client, blobs) = (self.party.http.connections(), self.party.store.blobs());
        let space = sum_space(&self.id, round);
        if let Some(known) = self.recent.iter().find(|blob| blob.info() == bulk_info(sum)) {
            return Ok(BlobReader::new(blobs, &space, known.clone()));
        }
        if let Some(stream) = self.arriving.take(sum) {
            match self.receive_sum(stream, sum, &space).await {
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
                    if !error.is_transient() || start.elapsed() > self.party.http.patience() {
                        return Err(error.into());
                    }
                    self.party.report(&PartyEvent::Waiting { why: error.to_string() });
                }
            }
        }
    }

    /// Tells the aggregator that this party has stored the last result, so that the aggregator can erase the sums.
    pub(super) async fn confirm_results(&mut self) -> Result<(), PartyError> {
        if !self.manifest.workload.erases_sums() {
            return Ok(());
        }
        let next = self.machine.next_round();
        // A cancelled job ends without a new result, possibly between two stored models.
        if self.stored_model < next {
            let batch = self.store_model(Batch::new(), next, &self.model).await?;
            let step = RoleStep::empty(PartyJob::clone(&self.machine)).with_rows(batch);
            self.machine.apply(self.party.recorder(&self.id), step.urgent()).await?;
            self.stored_model = next;
            self.erase_garbage().await?;
        }
        let (results, holder) = (next as usize, Some(self.party.name.clone()));
        let query = ViewQuery { results, open: None, key: self.key, holder, wait_ms: 0 };
        let ask = Ask::view_with_sum(format!("{}/view", self.party.job_url(&self.job)), query);
        // Without this confirmation the aggregator erases the sums a few minutes later.
        if let Err(error) = self.party.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            tracing::debug!(%error, "the end of the job was not confirmed");
        }
        Ok(())
    }

    /// Writes the model before round `next`, and adds the rows that put it in the place of the last stored model.
    pub(super) async fn store_model(
        &self,
        batch: Batch,
        next: u32,
        model: &Arc<ModelState>,
    ) -> Result<Batch, PartyError> {
        let space = self.model_space(next);
        let spaces = (self.id.as_str(), space.as_str());
        let (blob, trees) =
            store_job_state(&self.party.store, spaces, &self.manifest, model).await?;
        let batch = self.discard(batch, &self.model_space(self.stored_model))?;
        Ok(batch.and(trees).put_record(BULK, &space, blob.to_record()))
    }

    /// Reads the sum that follows a view. Only sums of vectors are stored: any other sum lives on in the model.
    async fn receive_sum(
        &self,
        stream: BlobStream,
        sum: &BlobRef,
        space: &str,
    ) -> Result<BlobReader, BlobError> {
        let blobs = self.party.store.blobs();
        if self.manifest.workload.vector_len().is_none() {
            return stream.into_memory(bulk_info(sum), (blobs, space)).await;
        }
        stream.into_stored(bulk_info(sum), (blobs, space)).await
    }

    /// Recovers from `error` if the job has ended and its sums are erased: checks the remaining result records, and stores the
    /// model that the aggregator has signed. Otherwise returns `error`.
    ///
    /// # Security
    /// The same commit closes the job for good, so this party never computes anything from its rows and that model for others.
    pub(super) async fn take_signed_model(&mut self, error: PartyError) -> Result<(), PartyError> {
        // A download that the erasure interrupts finds a chunk missing.
        let is_gone =
            matches!(&error, PartyError::Call(CallError::Refused { status: 404 | 410, .. }));
        if !is_gone || !self.manifest.workload.erases_sums() || self.has_signed_model {
            return Err(error);
        }
        let ask = Ask::get(format!("{}/model", self.party.job_url(&self.job)));
        let mut attempt = 1;
        let (signed, model) = loop {
            let bytes = match self.party.http.insist(AGGREGATOR, &ask, MAX_FINAL_MODEL_BYTES).await
            {
                Err(CallError::Refused { .. }) => return Err(error),
                bytes => bytes?,
            };
            match FinalModel::verify(&bytes, &self.manifest) {
                Err(_) if attempt < DAMAGED_ATTEMPTS => attempt += 1,
                verified => break verified?,
            }
        };
        let (step, head) = self.link_remaining(signed.result, model.hash()).await?;
        // A party that has all results has computed the hash of this model itself.
        if head != signed.result
            || step.next.state() != model.hash()
            || !model.continues(&self.model)
        {
            let why = "the signed model does not continue the results that this party has checked";
            return Err(Rejection::new(Code::OutOfOrder, why).into());
        }
        let (model, next) = (Arc::new(model), step.next.next_round());
        let mut batch = self.store_model(Batch::new(), next, &model).await?;
        for round in self.stored_model..next {
            batch = self.discard(batch, &self.round_space(round))?;
            batch = self.discard(batch, &sum_space(&self.id, round))?;
            if self.manifest.makes_keys() {
                batch = self.discard(batch, &self.share_space(round))?;
            }
        }
        let step = step.with_rows(batch.put_record(SIGNED_MODEL, &self.id, Vec::new()));
        self.machine.apply(self.party.recorder(&self.id), step.urgent()).await?;
        (self.model, self.stored_model, self.has_signed_model) = (model, next, true);
        let detail = "the job has ended and its sums are erased, so this party took the model that the aggregator signed \
                      instead of recomputing it";
        self.party.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        self.erase_garbage().await
    }

    /// Checks all result records that this party lacks, without their sums. `state` is the hash of the model after the record
    /// `last`. Returns the step and the hash of the newest record.
    async fn link_remaining(
        &mut self,
        last: Hash,
        state: Hash,
    ) -> Result<(RoleStep<PartyJob>, Hash), PartyError> {
        let mut step = RoleStep::empty(PartyJob::clone(&self.machine));
        let mut head = Hash([0; 32]);
        // A record that is not written yet is not the last one, because the sum of a later round was missed.
        if let Some(round) = self.machine.next_round().checked_sub(1)
            && let Some(record) =
                self.party.store.get_record(RESULT, &self.result_key(round)).await?
        {
            let record: Signed<ResultRecord> = decode(&record)?;
            head = record.verify(&self.manifest.aggregator)?.hash();
        }
        while head != last {
            let round = step.next.next_round();
            let view = self.view(round, None, 0).await?;
            for record in view.results {
                let fields = record.verify(&self.manifest.aggregator)?;
                head = fields.hash();
                let row = encode(&record);
                let row = Batch::new().put_record(RESULT, &self.result_key(fields.round), row);
                let state = if head == last { state } else { Hash([0; 32]) };
                let event = RoundPartyEvent::Result { record, state };
                let linked = self.ahead(PartyJob::clone(&step.next), event)?;
                if let Some(rejection) = rejected(&linked.outputs) {
                    self.party.recorder(&self.id).log(&linked.outputs).await?;
                    return Err(rejection.clone().into());
                }
                step = step.then(linked.with_rows(row));
            }
            if step.next.next_round() == round {
                break;
            }
        }
        Ok((step, head))
    }
}
