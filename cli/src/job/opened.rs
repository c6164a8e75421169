//! What a job opened, checked: its manifest by the signatures of its authorities, each sum by the chain of the aggregator's
//! signed records, and the model by computing it anew or by the aggregator's signature.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use quorate_client::api::{
    Evaluation, FinalModel, JobCompanions, JobOutcome, JobStatus, MAX_FINAL_MODEL_BYTES, PartyView,
};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::{ModelFile, OpenedRound};
use quorate_client::vectors::{bulk_info, read_sum};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{JobPackage, Manifest};
use quorate_protocols::model::{ModelState, model_after};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::sealed::checked::check_certificate;
use quorate_protocols::text::listed;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Verified};
use quorate_runtime::blob::{BlobReader, Transfer, download};
use quorate_runtime::service::Service;
use quorate_runtime::store::Blobs;
use quorate_runtime::transport::CallError;

/// Most earlier trainings that are followed.
pub(crate) const MOST_EARLIER: usize = 100;

/// A folder for downloads that is removed with this value.
struct DownloadFolder(PathBuf);

impl Drop for DownloadFolder {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, "cannot remove the download folder");
        }
    }
}

/// A job whose manifest and records are checked.
pub(crate) struct OpenedJob<'a> {
    client: &'a Service,
    status: &'a JobStatus,
    /// The manifest, signed off by all of its authorities.
    pub(crate) manifest: Arc<Manifest>,
    /// The record of each opened sum, signed by the aggregator and linked to the one before.
    pub(crate) chain: Vec<Verified<ResultRecord>>,
    /// The model after the last round, if the aggregator has signed it.
    signed: Option<(FinalModel, ModelState)>,
    /// Whether the aggregator has erased the sums, so that nothing can be computed anew.
    pub(crate) is_erased: bool,
    blobs: Blobs,
    _scratch: DownloadFolder,
}

impl<'a> OpenedJob<'a> {
    /// Asks the aggregator for a job that opens sums to it.
    ///
    /// # Errors
    /// When the job opens none, or a signature or a hash is wrong.
    pub(crate) async fn ask(client: &'a Service, status: &'a JobStatus) -> anyhow::Result<Self> {
        let package: JobPackage =
            client.packed(&format!("/v1/jobs/{}/package", status.job)).await?;
        package.verify()?;
        let manifest = Arc::new(package.manifest);
        if manifest.is_vertical() {
            bail!(
                "a vertical job has no result at the aggregator; each party keeps its weights (`quorate party \
                 --model FILE.json`), and the label holder writes the scores (`--scores FILE.csv`)"
            );
        }
        if manifest.is_payments() {
            bail!(
                "a payments job has no result at the aggregator; the network writes the scores and the model \
                 (`quorate party --scores FILE.csv --model FILE.json`)"
            );
        }
        ensure!(
            manifest.hash() == Hash::from(status.job),
            "the aggregator sent another job's manifest"
        );
        let chain = chain(client, &manifest).await?;
        let scratch = DownloadFolder(std::env::temp_dir().join(format!("quorate-{}", uuid()?)));
        let blobs = Blobs::open(scratch.0.clone()).await?;
        if let Some(outcome) = status.outcome.as_ref().filter(|_| chain.is_empty()) {
            bail!("no round was opened: the job {}", super::outcome_text(outcome));
        }
        ensure!(!chain.is_empty(), "no round was opened yet; `quorate job watch` follows the job");
        let (mut signed, mut is_erased) = (None, false);
        if manifest.workload.erases_sums() && status.outcome.is_some() {
            signed = fetch_signed_model(client, &manifest, &chain).await?;
            is_erased = signed.is_some() && are_sums_erased(client, &manifest).await?;
        }
        Ok(Self { client, status, manifest, chain, signed, is_erased, blobs, _scratch: scratch })
    }

    /// The last opened round.
    pub(crate) fn last(&self) -> u32 {
        u32::try_from(self.chain.len().saturating_sub(1)).unwrap_or(u32::MAX)
    }

    /// The record of a round.
    pub(super) fn record(&self, round: u32) -> anyhow::Result<&Verified<ResultRecord>> {
        let found = usize::try_from(round).ok().and_then(|index| self.chain.get(index));
        let last = self.last();
        found.with_context(|| match self.is_erased {
            true => format!(
                "round {round} is not opened, and the job's sums were erased; omit --round to get the model after round {last}"
            ),
            false => format!("round {round} is not opened; choose a round from 0 to {last}"),
        })
    }

    /// Downloads the opened sum of a round.
    pub(super) async fn sum(&self, round: u32) -> anyhow::Result<BlobReader> {
        let record = self.record(round)?;
        ensure!(
            !self.is_erased,
            "the sum of round {round} was erased after the job ended; only the model after round {} remains, which \
             `quorate job result` returns without --round",
            self.last()
        );
        let base = self.client.url(&format!("/v1/jobs/{}/results/{round}", self.manifest.hash()));
        let (info, space) = (bulk_info(&record.sum), format!("round{round}"));
        let (connections, transfer) = (self.client.connections(), Transfer::default());
        Ok(download(connections, &base, &info, &self.blobs, &space, &transfer).await?)
    }

    /// The same, read.
    pub(crate) async fn fetch(&self, round: u32) -> anyhow::Result<OpenedSum> {
        let reader = self.sum(round).await?;
        let record = self.record(round)?;
        if self.manifest.is_checked() {
            check_certificate(&self.manifest, record, &reader.read(0..record.sum.len).await?)?;
        }
        Ok(read_sum(&self.manifest, round, record.members.len(), &reader).await?)
    }

    /// How good a model of this job is on held-out rows, and whether that was computed anew from the opened sum that tells it.
    pub(crate) async fn evaluation(
        &self,
        model: &ModelDocument,
    ) -> anyhow::Result<Option<(Evaluation, bool)>> {
        let Some(known) = model.evaluation() else { return Ok(None) };
        let (round, manifest) = (known.round.saturating_add(1), &self.manifest);
        if round <= self.last() && !self.is_erased {
            let sum = self.fetch(round).await?;
            let found = Evaluation::of_sum(&manifest.workload, &manifest.code, round, &sum);
            if let Some(found) = found {
                return Ok(Some((found, true)));
            }
        }
        Ok(Some((known.clone(), false)))
    }

    /// Returns the number of rows behind the first sum.
    pub(crate) async fn count_first_rows(&self) -> anyhow::Result<u64> {
        match &self.signed {
            Some((signed, _)) if self.is_erased => Ok(signed.first_rows),
            _ => Ok(self.fetch(0).await?.rows),
        }
    }

    /// Returns the model after a round if the aggregator has signed it, with the signed record.
    pub(super) async fn signed_model(&self, round: u32) -> Option<(ModelDocument, FinalModel)> {
        let (signed, state) = self.signed.as_ref().filter(|_| round == self.last())?;
        Some((self.describe(round, state.clone()).await, *signed))
    }

    /// The model after a round, computed anew from the opened sums, and the sum of that round. If the sums are erased, returns
    /// the signed model and a sum without values.
    pub(crate) async fn model(&self, round: u32) -> anyhow::Result<(ModelDocument, OpenedSum)> {
        ensure!(
            self.manifest.workload.vector_len().is_none(),
            "job {job:.12} is a [sum] or [average] of the parties' own vectors, so Quorate knows no model for this kind of job; \
             `quorate job result {job:.12}` shows its parties and its noise",
            job = self.status.job.to_string()
        );
        if self.is_erased
            && let Some((model, signed)) = self.signed_model(round).await
        {
            return Ok((model, OpenedSum { rows: signed.last_rows, body: Vec::new() }));
        }
        let (manifest, workload) = (&self.manifest, &self.manifest.workload);
        let sum = self.fetch(round).await?;
        let state = if workload.needs_every_sum() {
            let mut state = ModelState::of_job(manifest);
            for earlier in 0..round {
                state = state.advance(workload, earlier, &self.fetch(earlier).await?)?;
            }
            state.advance(workload, round, &sum)?
        } else {
            // Often one sum is all three.
            let other = async |wanted| {
                if wanted == round { Ok(sum.clone()) } else { self.fetch(wanted).await }
            };
            let (moments, last) = (other(0).await?, other(workload.model_round(round)).await?);
            model_after(workload, &manifest.code, &manifest.hash(), round, &moments, &last)?
        };
        if let Some((_, signed)) = self.signed.as_ref().filter(|_| round == self.last()) {
            ensure!(
                *signed == state,
                "the aggregator has signed a model that does not follow from the opened sums; do not use it"
            );
        }
        Ok((self.describe(round, state).await, sum))
    }

    async fn describe(&self, round: u32, state: ModelState) -> ModelDocument {
        let manifest = &self.manifest;
        let history = self.chain.iter().map(|record| OpenedRound::from(&**record));
        let history = history.take_while(|opened| opened.round <= round).collect();
        let mut model = ModelDocument::new(ModelFile::new(manifest, state, history), manifest);
        model.add_status(self.status, companions(self.client, self.status).await);
        // The model is whole without these counts.
        if manifest.opens_class_rows()
            && let Ok(first) = self.fetch(0).await
        {
            model.provenance.class_rows = manifest.read_class_rows(&first);
        }
        model
    }
}

/// Returns the signed model of an ended job, or `None` if the aggregator has signed none yet.
async fn fetch_signed_model(
    client: &Service,
    manifest: &Manifest,
    chain: &[Verified<ResultRecord>],
) -> anyhow::Result<Option<(FinalModel, ModelState)>> {
    let path = format!("/v1/jobs/{}/model", manifest.hash());
    let bytes = match client.bytes(&path, MAX_FINAL_MODEL_BYTES).await {
        Err(error) if error.is(Code::UnknownRound) => return Ok(None),
        bytes => bytes?,
    };
    let (signed, state) = FinalModel::verify(&bytes, manifest)?;
    ensure!(
        chain.last().map(Verified::hash) == Some(signed.result),
        "the signed model does not follow the last result of this job"
    );
    Ok(Some((signed, state)))
}

async fn are_sums_erased(client: &Service, manifest: &Manifest) -> anyhow::Result<bool> {
    let path = format!("/v1/jobs/{}/results/0/leaves", manifest.hash());
    match client.bytes(&path, MAX_MESSAGE_BYTES).await {
        Ok(_) => Ok(false),
        Err(CallError::Refused { status: 410, .. }) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Asks what a job takes from earlier jobs.
pub(super) async fn companions(client: &Service, job: &JobStatus) -> JobCompanions {
    client.json(&format!("/v1/jobs/{}/companions", job.job)).await.unwrap_or_default()
}

/// Returns why a job has no final result of the rows that its parties gave.
pub(crate) async fn find_shortfall(client: &Service, job: &JobStatus) -> Option<String> {
    match &job.outcome {
        None if job.opened < job.rounds => return Some("the job is still running".to_owned()),
        None | Some(JobOutcome::Done) => {}
        Some(outcome) => return Some(format!("the job {}", super::outcome_text(outcome))),
    }
    let JobCompanions { waiting_changes: mut stale, absent_parties, .. } =
        companions(client, job).await;
    stale.retain(|party| !absent_parties.contains(party));
    (!stale.is_empty()).then(|| {
        format!(
            "the job is done, but it lacks the new rows of {}, whose older version of Quorate gave an earlier table; upgrade \
             them and run the job again",
            listed(&stale)
        )
    })
}

fn uuid() -> anyhow::Result<String> {
    let mut random = [0; 8];
    getrandom::fill(&mut random).context("no randomness")?;
    Ok(hex::encode(random))
}

/// All result records, each signed by the aggregator and linked to the one before.
async fn chain(
    client: &Service,
    manifest: &Manifest,
) -> anyhow::Result<Vec<Verified<ResultRecord>>> {
    let mut chain: Vec<Verified<ResultRecord>> = Vec::new();
    loop {
        let path = format!("/v1/jobs/{}/view?results={}", manifest.hash(), chain.len());
        let view: PartyView = client.packed(&path).await?;
        if view.results.is_empty() {
            return Ok(chain);
        }
        for signed in view.results {
            let record = signed.verify(&manifest.aggregator)?;
            let before = chain.last().map_or(Hash([0; 32]), Verified::hash);
            ensure!(
                record.previous == before && record.manifest == manifest.hash(),
                "round {} is not the next link of the result chain",
                record.round
            );
            chain.push(record);
        }
    }
}
