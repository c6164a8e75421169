//! Keeps the authority's ledgers of payments forests, and serves `DELETE /v1/forests/{job}`.

use axum::extract::{Path, State};
use axum::http::StatusCode;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::Manifest;
use quorate_protocols::pv4fad::authority::PaymentsAuthorityJob;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::Workload;
use quorate_runtime::accountant::BudgetError;
use quorate_runtime::internal::StoredForest;
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::http::problem::Answer;

use super::{Authority, SharedAuthority};

/// Returns the writes for the approval of a new job, or why its forest does not admit it.
///
/// The authority sees no query of a job with a key holder, so it books that job's whole limit now.
pub(super) async fn admit(
    authority: &Authority,
    job: &Manifest,
) -> Result<Result<Batch, Rejection>, StoreError> {
    let forest = StoredForest::find(authority.driver.store(), job).await?;
    let ledger = forest.as_ref().map(|forest| &forest.ledger);
    let admitted = ForestLedger::admit(ledger, job, authority.config.policy().require_noise);
    Ok(admitted.and_then(|()| match (forest, &job.workload) {
        (Some(forest), Workload::Payments(spec)) if spec.find_key_holder().is_some() => {
            forest.book_payments(spec.queries.total)
        }
        _ => Ok(Batch::new()),
    }))
}

/// Returns the writes for the step of a job from `before` to `after`.
///
/// # Security
/// The ledger opens only with the release of the counts. Otherwise each abandoned training would give
/// the network fresh limits, and cost no budget.
pub(super) async fn book(
    store: &Store,
    job: &Manifest,
    before: &PaymentsAuthorityJob,
    after: &PaymentsAuthorityJob,
) -> Result<Batch, BudgetError> {
    let payments = after.count_queried().saturating_sub(before.count_queried());
    if ForestLedger::identify(job).is_none() {
        Ok(Batch::new())
    } else if payments > 0 {
        let forest = StoredForest::require(store, job).await?;
        forest.book_payments(payments).map_err(BudgetError::Refused)
    } else if after.has_released_counts() {
        Ok(StoredForest::open(store, job).await?)
    } else {
        Ok(Batch::new())
    }
}

pub(crate) async fn retire(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
) -> Answer<StatusCode> {
    let store = authority.driver.store();
    let Ok([forest]) = <[_; 1]>::try_from(StoredForest::list(store, &job).await?) else {
        let why = "this is not the id of exactly one forest's training; see `quorate job list`";
        return Err(Rejection::new(Code::UnknownJob, why).into());
    };
    store.commit(forest.retire(authority.config.name.as_str())).await?;
    Ok(StatusCode::NO_CONTENT)
}
