//! Asks the aggregator about its jobs: which there are, what they fix, and which can begin with this party.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::round::messages::AbortCertificate;
use quorate_protocols::round::never_opened;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode};

use super::package::check_package;
use super::{AGGREGATOR, Peers};
use crate::api::{
    Hex32, JobStatus, MAX_JSON_BYTES, MAX_OFFERS, Offer, Offered, PackagesRequest, from_json,
};
use crate::error::PartyError;
use crate::transport::{Ask, CallError};

/// Whether every authority of a job that ended says that this attempt was never opened.
pub(crate) async fn was_never_opened(
    peers: &Peers,
    manifest: &Manifest,
    attempt: (u32, u16),
) -> Result<bool, PartyError> {
    let url = format!("{}/tombstones", peers.job_url(&Hex32::from(manifest.hash())));
    match peers.http.insist(AGGREGATOR, &Ask::get(url), MAX_MESSAGE_BYTES).await {
        Ok(answer) => {
            let abort_certificates: Vec<Signed<AbortCertificate>> =
                decode(&answer).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?;
            Ok(never_opened(manifest, attempt, &abort_certificates))
        }
        // The job is not known there any more, or the aggregator is of the first version.
        Err(CallError::Refused { .. }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Returns the manifests of those `jobs` that are approved and meant for this party.
pub(crate) async fn fetch_manifests(
    peers: &Peers,
    mut jobs: &[Hex32],
) -> Result<BTreeMap<Hex32, Manifest>, PartyError> {
    let (peer, mut manifests) = (AGGREGATOR, BTreeMap::new());
    while !jobs.is_empty() {
        let mut request = PackagesRequest::default();
        request.jobs.extend(jobs.iter().take(MAX_OFFERS));
        let body = serde_json::to_vec(&request)
            .map_err(|error| PartyError::Config(format!("cannot encode a request: {error}")))?;
        let ask = Ask::post(format!("{}/v1/packages", peers.aggregator_url), body);
        let answer = match peers.http.insist(peer, &ask, MAX_MESSAGE_BYTES).await {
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
            if let Ok(package) = check_package(peers, &job, &bytes).await {
                manifests.insert(job, package.manifest);
            }
        }
        // An answer ends when it is full, so the next request begins after its last job.
        let done = if answered == 0 { request.jobs.len() } else { answered };
        jobs = jobs.get(done..).unwrap_or_default();
    }
    Ok(manifests)
}

/// Offers to take part in any one of `jobs`, and returns the one to join now.
pub(crate) async fn offer(peers: &Peers, jobs: &[Hex32]) -> Result<Option<Hex32>, PartyError> {
    let peer = AGGREGATOR;
    let jobs: Vec<Hex32> = jobs.iter().take(MAX_OFFERS).copied().collect();
    let offer = Offer { party: peers.name.clone(), jobs };
    let body = serde_json::to_vec(&offer)
        .map_err(|error| PartyError::Config(format!("cannot offer to join jobs: {error}")))?;
    let ask = Ask::post(format!("{}/v1/offers", peers.aggregator_url), body);
    let answer = peers.http.insist(peer, &ask, MAX_JSON_BYTES).await?;
    let offered: Offered = from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?;
    Ok(offered.job)
}

/// Returns the aggregator's jobs that a `query` selects.
pub(crate) async fn list_jobs(peers: &Peers, query: &str) -> Result<Vec<JobStatus>, PartyError> {
    let peer = "the aggregator";
    let ask = Ask::get(format!("{}/v1/jobs{query}", peers.aggregator_url));
    let answer = peers.http.insist(peer, &ask, MAX_JSON_BYTES).await?;
    Ok(from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?)
}
