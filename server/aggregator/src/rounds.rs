//! Jobs of rounds: functional keys are fetched, sums opened, letters of payments jobs forwarded.

use std::sync::Arc;

use quorate_client::api::JobStatus;
use quorate_client::vectors::bulk_info;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::machine::Peer;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::{AggregatorEvent, AggregatorJob, OpenSum};
use quorate_protocols::round::messages::FuncKey;
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::submission::SubmitHeader;
use quorate_protocols::wire::{Name, Signed};
use quorate_runtime::blob::{BlobReader, BlobStream, Transfer, download};
use quorate_runtime::store::Batch;
use quorate_service::driver::{Driver, Failure};
use quorate_service::http::Problem;

use super::bounds::check_upload;
use super::frame::ServedMachine;
use super::submissions::{SubmissionPlace, check_reply};
use super::{Aggregator, endings, key_space, opening, payments, sum_erasure, tags};
use crate::records::FUNCTIONAL_KEY;

impl ServedMachine for AggregatorJob {
    fn driver(aggregator: &Aggregator) -> &Arc<Driver<Self>> {
        &aggregator.driver
    }

    fn status(&self, job: Hash) -> JobStatus {
        let mut status = JobStatus::new(job, self.manifest(), &self.status());
        let awaited = self.awaited();
        // A round may be of one group, or do without some.
        if let Some(open) = self.open_round() {
            status.missing.retain(|name| open.roster.iter().any(|entry| entry.party == *name));
        }
        if let Some(more) = u32::try_from(awaited.len()).ok().filter(|more| *more > 0) {
            let here = u32::try_from(status.joined.len()).unwrap_or(u32::MAX);
            status.needed = status.needed.max(here.saturating_add(more));
            status.missing = awaited;
        }
        status
    }

    fn missing(&self) -> usize {
        let invited = self.open_round().map_or(0, |open| open.roster.len());
        invited.saturating_sub(self.status().submitted.len())
    }

    async fn find_danger(
        aggregator: &Aggregator,
        job: &Hash,
    ) -> Result<Option<Rejection>, Failure> {
        let look = |machine: &Self| {
            let manifest = machine.manifest();
            let attempt = machine.live_attempt().map(|(open, _)| open.fields);
            let is_untagged = attempt.is_some_and(|fields| !manifest.is_tagged(&fields));
            (manifest.clone(), is_untagged, machine.result_count())
        };
        let (manifest, is_untagged, opened) = aggregator.driver.read(job, look).await?;
        if let Err(why) = manifest.check_runnable() {
            return Ok(Some(why));
        }
        // Every round of checked trees has had a tag.
        if !manifest.allows_tags() || manifest.is_checked() {
            return Ok(None);
        }
        let lacks_tags =
            is_untagged || tags::count_tagged(aggregator.store(), job).await? < opened as usize;
        let why = "an earlier version has run a round of this job without a tag, so the parties cannot verify its totals; \
                   create the job again";
        Ok(lacks_tags.then(|| Rejection::new(Code::BadManifest, why)))
    }

    async fn pursue(aggregator: &Aggregator, job: Hash, work: OpenSum) {
        opening::open(aggregator, job, work).await;
    }

    async fn at_once(aggregator: &Aggregator, job: Hash, to: &Name, request: &Message) -> bool {
        let look = |machine: &Self| {
            let ((_, label), len) = (machine.live_attempt()?, machine.key_bytes()?);
            let manifest = machine.manifest();
            (!manifest.makes_keys() && len > 0).then_some((label, len, manifest.has_one_key()))
        };
        let Ok(Some((label, len, has_one_key))) = aggregator.driver.read(&job, look).await else {
            return false;
        };
        let done = match request {
            Message::PromiseRequest(_) if has_one_key => {
                vote_and_open(aggregator, job, to, request, (label, len)).await
            }
            Message::KeyRequest(_) if !has_one_key => {
                receive_key(aggregator, job, to, request).await
            }
            _ => return false,
        };
        match done {
            Ok(()) => true,
            Err(error) => {
                // Step by step, the authority says why.
                tracing::debug!(%job, authority = %to, error = format!("{error:#}"), "the combined request failed, falling back to separate requests");
                false
            }
        }
    }

    async fn rows(
        aggregator: &Aggregator,
        job: Hash,
        from: &Name,
        answer: &Message,
    ) -> anyhow::Result<Batch> {
        match answer {
            Message::FuncKey(key) => fetch_key(aggregator, job, from, key, None).await,
            _ => Ok(Batch::new()),
        }
    }

    async fn check(
        aggregator: &Aggregator,
        at: &SubmissionPlace,
        header: &Signed<SubmitHeader>,
        submission: &BlobReader,
    ) -> Result<(), Problem> {
        let look =
            |machine: &Self| (machine.manifest().proves_bound(), machine.manifest().is_threshold());
        match aggregator.driver.read(&at.0, look).await? {
            (true, _) => check_upload(aggregator, &at.0, header, submission).await,
            (_, true) => check_reply(aggregator, header, submission, at).await,
            _ => Ok(()),
        }
    }

    async fn keep_outcome(aggregator: &Aggregator, job: &Hash) {
        if let Err(error) = sum_erasure::sign_model(aggregator, job).await {
            tracing::warn!(%job, error = format!("{error:#}"), "cannot sign the model, so the sums are kept");
        }
    }

    async fn beside(aggregator: &Aggregator, job: &Hash) -> Result<(), Failure> {
        payments::forward(aggregator, job).await?;
        endings::tell_at_end(aggregator, job).await
    }
}

/// Requests the vote and the key of a job's only authority together, and decrypts the sum.
async fn vote_and_open(
    aggregator: &Aggregator,
    job: Hash,
    to: &Name,
    request: &Message,
    (label, len): (Label, u64),
) -> anyhow::Result<()> {
    let space = key_space(&job, &label);
    let (answers, key) = aggregator.authorities.release(to, &job, request, (len, &space)).await?;
    opening::open_with(aggregator, job, answers.map(|answer| wrap_answer(to, answer)), key).await
}

/// Requests the key of one of several authorities together with its bytes, and stores both.
async fn receive_key(
    aggregator: &Aggregator,
    job: Hash,
    to: &Name,
    request: &Message,
) -> anyhow::Result<()> {
    let (answer, appended) = aggregator.authorities.request_key(to, &job, request).await?;
    let Message::FuncKey(key) = &answer else { anyhow::bail!("no functional key") };
    let rows = fetch_key(aggregator, job, to, key, appended).await?;
    anyhow::ensure!(!rows.is_empty(), "the key has a wrong signature, label or length");
    aggregator.driver.handle(job, vec![wrap_answer(to, answer)], rows).await?;
    Ok(())
}

fn wrap_answer(authority: &Name, answer: Message) -> AggregatorEvent {
    AggregatorEvent::Message { from: Peer::Authority(authority.clone()), message: answer.into() }
}

/// Reads a functional key from `appended`, or else downloads it. Skips a key with a wrong signature or length, which the machine
/// then rejects.
async fn fetch_key(
    aggregator: &Aggregator,
    job: Hash,
    from: &Name,
    signed: &Signed<FuncKey>,
    appended: Option<BlobStream>,
) -> anyhow::Result<Batch> {
    let look = |machine: &AggregatorJob| {
        let ((_, live), expected) = (machine.live_attempt()?, machine.key_bytes_of(from)?);
        let key = signed.verify(&machine.manifest().authority(from)?.verify).ok()?;
        (key.label == live && key.key.len == expected).then_some((live, key.key))
    };
    let Some((label, reference)) = aggregator.driver.read(&job, look).await? else {
        return Ok(Batch::new());
    };
    let url = aggregator.authorities.url(from).unwrap_or_default();
    let base = format!("{url}/v1/jobs/{job}/keys/{label:?}");
    let blobs = aggregator.driver.store().blobs();
    let http = aggregator.authorities.http();
    let info = bulk_info(&reference);
    let space = key_space(&job, &label);
    let reader = match appended {
        Some(stream) => stream.into_stored(info, (blobs, &space)).await?,
        None => download(http, &base, &info, blobs, &space, &Transfer::default()).await?,
    };
    let record = reader.bulk().to_record();
    Ok(Batch::new().put_record(FUNCTIONAL_KEY, &record_key(&job, &label, from), record))
}

/// Key of the record of a functional key or a partial decryption.
pub(super) fn record_key(job: &Hash, label: &Label, from: &Name) -> String {
    format!("{job}/{label:?}/{from}")
}
