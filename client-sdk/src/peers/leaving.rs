//! A party that cannot take part says so, so that nobody waits for it.

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::Leave;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, decode};

use super::{AGGREGATOR, Peers};
use crate::api::Hex32;
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::transport::{Ask, CallError};

/// Passes a run's result on; if it failed for good, the other parties hear of it first.
pub(super) async fn or_leave<T>(
    peers: &Peers,
    job: Hash,
    done: Result<T, PartyError>,
) -> Result<T, PartyError> {
    let job = Hex32::from(job);
    if let Some(code) = done.as_ref().err().and_then(PartyError::parting) {
        // The run's own error is what counts.
        if let Err(error) = leave_job(peers, &job, code).await {
            tracing::debug!(%job, %error, "the aggregator was not told that this party leaves");
        }
    }
    done
}

/// Tells the aggregator, with the patience of one request.
pub(crate) async fn leave_job(peers: &Peers, job: &Hex32, code: Code) -> Result<(), PartyError> {
    let package = Ask::get(format!("{}/package", peers.job_url(job)));
    let package = peers.http.once(AGGREGATOR, &package, MAX_MESSAGE_BYTES).await?;
    let package: JobPackage =
        decode(&package).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?;
    let certificates = peers.certificates_for(&package.manifest)?;
    let (manifest, entry) = (package.manifest.hash(), peers.entry.clone());
    let leave = Leave { manifest, entry, certificates, code, at_ms: now_ms() };
    let leave = leave.signed(&peers.keys.identity).to_wire();
    let ask = Ask::post(format!("{}/parties", peers.job_url(job)), leave);
    match peers.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
        // The job is over.
        Err(error) if error.is(Code::WrongState) => return Ok(()),
        done => done.map(drop)?,
    }
    peers.report(&PartyEvent::Left { job: *job, code: code.as_str().to_owned() });
    Ok(())
}
