//! A job seen from outside: created and followed over the aggregator's HTTP interface, its model
//! recomputed from the opened sums.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use quorate_client::api::{
    AggregatorInfo, FrozenRound, Hex32, JobCreated, JobSpec, JobStatus, MAX_JSON_BYTES, PartyView,
    RoundReport,
};
use quorate_client::blob::{Blob, BlobInfo};
use quorate_client::service::Service;
use quorate_client::transport::CallError;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::leaf_hash;
use quorate_protocols::job::{JobPackage, Manifest};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{OpenedSum, read_sum};
use quorate_protocols::policy::Spent;
use quorate_protocols::round::messages::{ResultRecord, RoundOpen};
use quorate_protocols::sealed::checked::check_certificate;
use quorate_protocols::sealed::read_result;
use quorate_protocols::wire::{Signed, Verified};
use serde::de::DeserializeOwned;

/// Longest time until an aggregator has met its authorities.
const READY: Duration = Duration::from_secs(30);

/// Longest time until every authority approved a job.
const APPROVAL: Duration = Duration::from_secs(30);

/// Largest vector that is fetched, in bytes: models, not bulk.
const MAX_SUM_BYTES: u64 = 1 << 30;

/// An aggregator.
#[derive(Clone, Debug)]
pub struct AggregatorClient {
    service: Service,
}

/// One opened round.
#[derive(Clone, Debug)]
pub struct WatchedRound {
    /// The aggregator's record of it.
    pub record: Verified<ResultRecord>,
    /// What was opened.
    pub sum: OpenedSum,
    /// The model after it.
    pub state: ModelState,
}

/// A job that is followed round by round.
#[derive(Clone, Debug)]
pub struct Followed {
    aggregator: AggregatorClient,
    key: VerifyKey,
    job: Hex32,
    manifest: Manifest,
    state: ModelState,
    opened: usize,
    open: Option<Verified<RoundOpen>>,
}

impl From<Service> for AggregatorClient {
    fn from(service: Service) -> Self {
        Self { service }
    }
}

impl AggregatorClient {
    /// The aggregator at this base URL.
    ///
    /// # Errors
    /// When no HTTP client can be made.
    pub fn at(base: &str) -> anyhow::Result<Self> {
        Ok(Self { service: Service::at(base)? })
    }

    /// Creates a job, once the aggregator is ready, and returns its id.
    ///
    /// # Errors
    /// When the aggregator refuses, with its reason, cannot be reached, or is not ready in time.
    pub async fn create(&self, spec: &JobSpec) -> anyhow::Result<Hex32> {
        self.wait_until_ready().await?;
        let created = self.service.post("/v1/jobs", serde_json::to_vec(spec)?).await;
        let created: JobCreated = created.context("the job was not created")?;
        Ok(created.job)
    }

    /// Waits until the aggregator has met its authorities.
    ///
    /// # Errors
    /// When that takes too long.
    pub async fn wait_until_ready(&self) -> anyhow::Result<()> {
        let give_up = Instant::now() + READY;
        while let Err(error) = self.service.bytes("/readyz", MAX_JSON_BYTES).await {
            if Instant::now() > give_up {
                return Err(anyhow::Error::new(error).context("the aggregator is not ready"));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    /// Follows a job, once every authority approved it.
    ///
    /// # Errors
    /// When the job is unknown, not approved in time, or its package does not verify.
    pub async fn follow(&self, job: Hex32) -> anyhow::Result<Followed> {
        let info: AggregatorInfo = self.service.json("/v1/aggregator").await?;
        let give_up = Instant::now() + APPROVAL;
        let package = loop {
            match self.service.packed::<JobPackage>(&format!("/v1/jobs/{job}/package")).await {
                Ok(package) => break package,
                Err(CallError::Refused { status: 409, .. }) if Instant::now() < give_up => {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                Err(error) => {
                    return Err(anyhow::Error::new(error).context("the job was not approved"));
                }
            }
        };
        package.verify()?;
        let manifest = package.manifest;
        ensure!(
            manifest.hash().0 == job.0,
            "the aggregator returned the manifest of a different job"
        );
        let state = ModelState::of_job(&manifest);
        let key = info.verify.into();
        let aggregator = self.clone();
        Ok(Followed { aggregator, key, job, manifest, state, opened: 0, open: None })
    }

    /// What was spent on each data set, where the service at this address is an authority.
    ///
    /// # Errors
    /// When it refuses or cannot be reached.
    pub async fn spent(&self, delta: f64) -> anyhow::Result<Vec<Spent>> {
        Ok(self.service.json(&format!("/v1/budget?delta={delta:e}")).await?)
    }
}

impl Followed {
    /// The job's id.
    #[must_use]
    pub const fn id(&self) -> Hex32 {
        self.job
    }

    /// The job's manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The model after the last round that was followed.
    #[must_use]
    pub const fn state(&self) -> &ModelState {
        &self.state
    }

    /// The attempt that took submissions at the last call of [`Followed::opened`].
    #[must_use]
    pub fn open_round(&self) -> Option<&RoundOpen> {
        self.open.as_deref()
    }

    /// Where the job stands.
    ///
    /// # Errors
    /// When the aggregator refuses or cannot be reached.
    pub async fn status(&self) -> anyhow::Result<JobStatus> {
        self.json("").await
    }

    /// Who stands behind each opened round.
    ///
    /// # Errors
    /// As [`Followed::status`].
    pub async fn frozen(&self) -> anyhow::Result<Vec<FrozenRound>> {
        self.json("/frozen").await
    }

    /// What each opened round cost.
    ///
    /// # Errors
    /// As [`Followed::status`].
    pub async fn report(&self) -> anyhow::Result<Vec<RoundReport>> {
        self.json("/report").await
    }

    /// The rounds opened since the last call, each checked against its signed record.
    ///
    /// # Errors
    /// As [`Followed::status`], and when a sum is not the one that was signed or no legal one.
    pub async fn opened(&mut self) -> anyhow::Result<Vec<WatchedRound>> {
        let query = format!("/view?results={}&wait_ms=0", self.opened);
        let view: PartyView = self.aggregator.service.packed(&self.path(&query)).await?;
        self.open = view.open.map(|open| open.verify(&self.key)).transpose()?;
        let mut rounds = Vec::new();
        for signed in &view.results {
            match self.next(signed).await {
                Ok(round) => rounds.push(round),
                // What was read counts already; the rest comes with the next call.
                Err(_) if !rounds.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        Ok(rounds)
    }

    async fn next(&mut self, signed: &Signed<ResultRecord>) -> anyhow::Result<WatchedRound> {
        let record = signed.verify(&self.key)?;
        let round = record.round;
        ensure!(
            usize::try_from(round).is_ok_and(|r| r == self.opened),
            "a round is missing from the aggregator's results"
        );
        let bytes = self.sum(&record).await?;
        let manifest = &self.manifest;
        let sum = if manifest.is_sealed() {
            check_certificate(manifest, &record, &bytes)?;
            read_result(manifest, round, &bytes)?
        } else {
            read_sum(
                &manifest.payload(round)?,
                manifest.ring,
                &manifest.code,
                manifest.workload.max_rows(),
                record.members.len() as u64,
                &bytes,
            )?
        };
        self.state = self.state.advance(&manifest.workload, round, &sum)?;
        self.opened += 1;
        Ok(WatchedRound { record, sum, state: self.state.clone() })
    }

    /// The bytes of an opened sum.
    async fn sum(&self, record: &ResultRecord) -> anyhow::Result<Vec<u8>> {
        let info = BlobInfo { len: record.sum.len, root: record.sum.root };
        ensure!(info.len <= MAX_SUM_BYTES, "the sum is too large to download ({} bytes)", info.len);
        let path = self.path(&format!("/results/{}", record.round));
        let service = &self.aggregator.service;
        let leaves = service.bytes(&format!("{path}/leaves"), MAX_JSON_BYTES).await?;
        let blob = Blob::parse(info, info.len, &leaves)?;
        let mut bytes = Vec::new();
        for (index, leaf) in (0..).zip(blob.leaves()) {
            let chunk = format!("{path}/chunks/{index}");
            let chunk = service.bytes(&chunk, blob.chunk_len(index)?).await?;
            ensure!(
                leaf_hash(&chunk) == *leaf,
                "chunk {index} of a sum does not match its signed hash"
            );
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }

    fn path(&self, path: &str) -> String {
        format!("/v1/jobs/{}{path}", self.job)
    }

    async fn json<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        Ok(self.aggregator.service.json(&self.path(path)).await?)
    }
}

/// Whether the aggregator may answer otherwise later: it was not reached, or is not ready.
#[must_use]
pub fn is_passing(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| cause.downcast_ref().is_some_and(CallError::is_transient))
}
