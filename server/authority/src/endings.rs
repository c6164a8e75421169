//! `POST /v1/jobs/{job}/end`: erases this authority's share of the key of a threshold or payments job that has ended.

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::JobEnded;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::records::JOB_ENDED;
use super::{Authority, SharedAuthority, key_posts, partial, payments};

pub(crate) async fn end(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer<StatusCode> {
    let (job, notice) = (routes::job_id(&job)?, decode::<Signed<JobEnded>>(&body)?);
    let authority = authority.of(&job).await;
    let look = |machine: &AuthorityJob| {
        let manifest = machine.manifest();
        (manifest.aggregator, manifest.is_payments() && machine.job_key().is_some())
    };
    let (signer, has_letters) = authority.driver.read(&job, look).await?;
    // The aggregator may have replaced its key since it created the job.
    let signers = [Some(signer), authority.parties().aggregator];
    let is_signed = |key| notice.verify(&key).is_ok_and(|notice| notice.manifest == job);
    if !signers.into_iter().flatten().any(is_signed) {
        let rejection =
            Rejection::new(Code::BadSignature, "the aggregator has not signed the end of this job");
        authority.driver.log_refusal(&job, &rejection).await?;
        return Err(rejection.into());
    }
    // A task of its own, so that a caller who goes away cannot release the job's lock in the middle of a write.
    let task = quorate_runtime::ports::spawn(async move {
        let ended = Batch::new().put_record(JOB_ENDED, &job.to_string(), Vec::new());
        authority.driver.store().commit(ended).await?;
        if has_letters {
            payments::end(&authority, job, None).await?;
        }
        erase_if_ended(&authority, &job).await?;
        Ok(StatusCode::NO_CONTENT)
    });
    task.await.map_err(|_| Failure::Interrupted)?
}

/// Erases a job's key share and fetched ciphertexts if its end is recorded. A key generation calls this after it has stored its
/// secret, because it can outlast the job.
pub(super) async fn erase_if_ended(authority: &Authority, job: &Hash) -> Result<(), Failure> {
    let store = authority.driver.store();
    if store.get_record(JOB_ENDED, &job.to_string()).await?.is_none() {
        return Ok(());
    }
    let batch = key_posts::erase(authority, job, Batch::new()).await?;
    if !batch.is_empty() {
        store.commit(batch).await?;
    }
    partial::forget(authority, job).await?;
    Ok(store.scrub().await?)
}
