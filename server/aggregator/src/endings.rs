//! Tells the first authority of a threshold or payments job that the job has ended, so that it erases its share of the key.

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::JobEnded;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_protocols::wire::{Name, Signed, encode};
use quorate_runtime::backoff::Backoff;
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;

use super::Aggregator;
use super::authorities::MAX_DELAY;
use super::records::END_TOLD;

/// Returns the authority that may hold a share of the job's key.
fn find_holder(machine: &AggregatorJob) -> Option<Name> {
    let manifest = machine.manifest();
    let has_key = manifest.is_threshold() || manifest.is_payments();
    manifest.authorities.first().filter(|_| has_key).map(|authority| authority.name.clone())
}

/// Waits for the end of a job with a shared key, and repeats the notice until the authority has answered.
pub(super) async fn tell_at_end(aggregator: &Aggregator, job: &Hash) -> Result<(), Failure> {
    let mut changed = aggregator.driver.watch(job).await?;
    let is_running =
        |machine: &AggregatorJob| find_holder(machine).is_some() && machine.outcome().is_none();
    while aggregator.driver.read(job, is_running).await? {
        let _ = changed.changed().await;
    }
    let mut backoff = Backoff::up_to(MAX_DELAY);
    while tell(aggregator, job).await?.is_some() {
        backoff.wait().await;
    }
    Ok(())
}

/// Sends the notice for an ended job once, if it is still due. Returns the authority if it has not answered.
pub(super) async fn tell(aggregator: &Aggregator, job: &Hash) -> Result<Option<Name>, Failure> {
    // Nobody makes a key for a job that was not approved.
    let look =
        |machine: &AggregatorJob| find_holder(machine).filter(|_| machine.package().is_some());
    let Some(authority) = aggregator.driver.read(job, look).await? else { return Ok(None) };
    let (store, id) = (aggregator.store(), job.to_string());
    if store.get_record(END_TOLD, &id).await?.is_some() {
        return Ok(None);
    }
    let notice = Signed::sign(JobEnded { manifest: *job }, aggregator.driver.identity());
    match aggregator.authorities.end(&authority, job, encode(notice.signed())).await {
        Ok(Ok(_)) => {}
        Ok(Err(refusal)) => {
            tracing::warn!(%job, %authority, %refusal, "the authority rejected the notice that the job has ended");
        }
        Err(why) => {
            tracing::warn!(%job, %authority, %why, "cannot notify the authority that the job has ended, retrying");
            return Ok(Some(authority));
        }
    }
    store.commit(Batch::new().put_record(END_TOLD, &id, Vec::new())).await?;
    Ok(None)
}
