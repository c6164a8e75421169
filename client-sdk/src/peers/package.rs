//! Implements how a party fetches and checks a job's package.

use bytes::Bytes;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AuthorityKey, JobPackage};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, decode};

use super::Peers;
use super::authorities::follow_authorities;
use super::finished_jobs::only_fetches;
use crate::api::Hex32;
use crate::backoff::Backoff;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::transport::{Ask, CallError};

/// Fetches a job's package, waiting until every authority approved.
pub(crate) async fn load_package(peers: &Peers, job: &Hex32) -> Result<JobPackage, PartyError> {
    let known = peers.last_package.lock().await.clone();
    if let Some((_, answer)) = known.filter(|(known, _)| known == job) {
        // The party's keys and pins can have changed since.
        return check_package(peers, job, &answer).await;
    }
    let peer = "the aggregator";
    let ask = Ask::get(format!("{}/package", peers.job_url(job)));
    let mut backoff = Backoff::new();
    let answer: Bytes = loop {
        match peers.http.insist(peer, &ask, MAX_MESSAGE_BYTES).await {
            Err(error) if error.is(Code::WrongState) => {
                peers.report(&PartyEvent::Waiting { why: error.to_string() });
                backoff.wait().await;
            }
            done => break done?,
        }
    };
    let package = check_package(peers, job, &answer).await?;
    // A package with a false approval must not keep the party from fetching the true one.
    if package.verify().is_ok() {
        *peers.last_package.lock().await = Some((*job, answer));
    }
    Ok(package)
}

/// Decodes a package, and checks that it belongs to `job` and to this party's services.
pub(super) async fn check_package(
    peers: &Peers,
    job: &Hex32,
    answer: &[u8],
) -> Result<JobPackage, PartyError> {
    let peer = "the aggregator";
    let package: JobPackage = decode(answer).map_err(|e| CallError::bad_answer(peer, &e))?;
    let manifest = &package.manifest;
    let refuse = |why: &str| Err(Rejection::new(Code::BadManifest, why).into());
    if manifest.hash() != Hash::from(*job) {
        return refuse("the manifest belongs to another job");
    }
    // A party that joined a job before the aggregator replaced its key must still learn how the job
    // ended.
    let is_in = peers.store.has_machine(&job.to_string()).await?;
    if manifest.tenant != peers.tenant || (manifest.aggregator != peers.aggregator && !is_in) {
        return refuse("the manifest names another tenant or aggregator than this party's");
    }
    if is_in && only_fetches(peers, job).await? {
        return Ok(package);
    }
    follow_authorities(peers, manifest).await?;
    let trusted = peers.trusted();
    let counts = |key: &AuthorityKey| trusted.is_current(key) || (is_in && trusted.knows(key));
    if let Some(key) = manifest.authorities.iter().find(|key| !counts(key)) {
        let why = format!(
            "the manifest names an authority at which this party is not enrolled, or a key that the authority has \
             replaced since: {}. Only an invitation from its own operator (`quorate join`) adds an authority; otherwise \
             check --authority, or create the job again",
            key.name
        );
        return Err(Rejection::new(Code::BelowMinima, why).into());
    }
    Ok(package)
}
