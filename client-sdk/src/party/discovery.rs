//! A party that looks for work: what jobs ask of it, and which of them can begin with it.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name, decode};
use quorate_protocols::workload::Purpose;

use super::reuse_guard::PLAINTEXT;
use super::state::AGGREGATOR;
use super::training::plaintext;
use super::{Party, PartyError, PartyEvent, check_package, load_package, records, vertical};
use crate::api::{
    Hex32, JobStatus, MAX_JSON_BYTES, MAX_OFFERS, Offer, Offered, PackagesRequest, from_json,
};
use crate::clock::os_rng;
use crate::store::StoreError;
use crate::trainer::{LocalTraining, VectorTrainer};
use crate::transport::{Ask, CallError};

/// The machines of a party's jobs: of rounds, of vertical linear models, and of vertical trees.
pub(crate) const JOB_MACHINES: [&str; 3] =
    [records::MACHINE, vertical::MACHINE, vertical::trees::TREE_MACHINE];

impl Party {
    /// This party's name.
    #[must_use]
    pub fn name(&self) -> &Name {
        &self.inner.name
    }

    /// What a job fixes, once every authority has approved it.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Refused`] when the manifest is not one for this party.
    pub async fn manifest(&self, job: Hash) -> Result<Manifest, PartyError> {
        Ok(load_package(&self.inner, &job.into()).await?.manifest)
    }

    /// Returns the manifests of several jobs, with one request for up to [`MAX_OFFERS`] jobs.
    ///
    /// A job is missing if it is unknown, not approved or not for this party; [`Party::manifest`] returns the reason.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn manifests(
        &self,
        mut jobs: &[Hex32],
    ) -> Result<BTreeMap<Hex32, Manifest>, PartyError> {
        let (peer, mut manifests) = (AGGREGATOR, BTreeMap::new());
        while !jobs.is_empty() {
            let mut request = PackagesRequest::default();
            request.jobs.extend(jobs.iter().take(MAX_OFFERS));
            let body = serde_json::to_vec(&request)
                .map_err(|error| PartyError::Config(format!("cannot encode a request: {error}")))?;
            let ask = Ask::post(format!("{}/v1/packages", self.inner.aggregator_url), body);
            let answer = match self.inner.http.insist(peer, &ask, MAX_MESSAGE_BYTES).await {
                Err(CallError::Refused { .. }) => break,
                answer => answer?,
            };
            let packages: Vec<(Hash, Vec<u8>)> =
                decode(&answer).map_err(|e| CallError::bad_answer(peer, &e))?;
            let mut answered = 0;
            for (job, bytes) in packages {
                let job = Hex32::from(job);
                let Some(place) = request.jobs.iter().position(|asked| *asked == job) else {
                    continue;
                };
                answered = answered.max(place + 1);
                if let Ok(package) = check_package(&self.inner, &job, &bytes).await {
                    manifests.insert(job, package.manifest);
                }
            }
            // An answer ends when it is full, so the next request begins after its last job.
            let done = if answered == 0 { request.jobs.len() } else { answered };
            jobs = jobs.get(done..).unwrap_or_default();
        }
        Ok(manifests)
    }

    /// Where a job stands.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn status(&self, job: Hash) -> Result<JobStatus, PartyError> {
        self.inner.status(&job.into()).await
    }

    /// Jobs that this party's store has joined, ended ones among them.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn joined(&self) -> Result<Vec<Hex32>, PartyError> {
        let mut jobs = Vec::new();
        for kind in JOB_MACHINES {
            jobs.extend(self.inner.store.list_machines(kind).await?);
        }
        Ok(jobs.iter().filter_map(|job| job.parse().ok()).collect())
    }

    /// The job whose sums already hold these values, which a job of plain sums would sum again in `round`:
    /// this party would have to leave it.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn summed_before(
        &self,
        manifest: &Manifest,
        round: u32,
        mut values: Contribution,
    ) -> Result<Option<Hex32>, PartyError> {
        let mut trainer = VectorTrainer(move |_| Ok(core::mem::take(&mut values.body)));
        self.find_earlier_sum(manifest, round, &mut trainer).await
    }

    /// As [`Party::summed_before`], of the vector that `trainer` would contribute, whether it fits the job or not.
    ///
    /// # Errors
    /// [`PartyError::Training`] if there is no vector; failures of the store.
    pub async fn find_earlier_sum(
        &self,
        manifest: &Manifest,
        round: u32,
        trainer: &mut dyn LocalTraining,
    ) -> Result<Option<Hex32>, PartyError> {
        let sums = manifest.workload.purpose(round) == Some(Purpose::Sum);
        // Weaker noise hides no vector that is given twice.
        if !sums || manifest.hides_records() || self.inner.rules().allow_reuse {
            return Ok(None);
        }
        let model = ModelState::of_job(manifest);
        let made = plaintext(trainer, (manifest, round), &model, &mut os_rng());
        let (root, numbers) = made.map_err(PartyError::Training)?.identify();
        let store = &self.inner.store;
        let mut before = None;
        // An earlier version knew a vector by its bytes.
        for name in numbers.iter().map(ToString::to_string).chain([root.to_string()]) {
            if before.is_none() {
                before = store.get_record(PLAINTEXT, &name).await?;
            }
        }
        let Some(before) = before else { return Ok(None) };
        let before = String::from_utf8(before).map_err(|_| StoreError::BadNumber)?;
        // The record may name the round after the job.
        let before = before.split('/').next().unwrap_or_default();
        // What was never opened may be given again, as the run finds out.
        let opened = !store.list_keys(records::RESULT, &format!("{before}/")).await?.is_empty();
        let other = before != manifest.hash().to_string();
        Ok(before.parse().ok().filter(|_| opened && other))
    }

    /// Offers to take part in any one of `jobs`, oldest first, and returns the one to join now: it has
    /// enough parties with this one. To be asked again every second or so while there is none.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn offer(&self, jobs: &[Hex32]) -> Result<Option<Hex32>, PartyError> {
        let peer = AGGREGATOR;
        let jobs: Vec<Hex32> = jobs.iter().take(MAX_OFFERS).copied().collect();
        let offer = Offer { party: self.inner.name.clone(), jobs };
        let body = serde_json::to_vec(&offer)
            .map_err(|error| PartyError::Config(format!("cannot offer to join jobs: {error}")))?;
        let ask = Ask::post(format!("{}/v1/offers", self.inner.aggregator_url), body);
        let answer = self.inner.http.insist(peer, &ask, MAX_JSON_BYTES).await?;
        let offered: Offered = from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?;
        Ok(offered.job)
    }

    /// Reports an event beside those of this party's runs, to the same receiver.
    pub fn report(&self, event: &PartyEvent) {
        self.inner.report(event);
    }
}
