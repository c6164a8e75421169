//! Keeps the authority's ledgers of payments forests, and retires one at its operator's or a bank's request.

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::{ForestId, ForestLedger, ForestRetired};
use quorate_protocols::job::Manifest;
use quorate_protocols::pv4fad::authority::PaymentsAuthorityJob;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{AuthorityJob, Directory as _};
use quorate_protocols::wire::{Name, Signed, decode};
use quorate_protocols::workload::Workload;
use quorate_runtime::accountant::BudgetError;
use quorate_runtime::internal::StoredForest;
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::records::RETIRING_BANK;
use super::{Authority, SharedAuthority};

/// Returns the rejection of a job's queries if a bank has retired its forest.
async fn find_retirement(
    store: &Store,
    job: &Manifest,
    code: Code,
) -> Result<Option<Rejection>, StoreError> {
    let Some(forest) = ForestLedger::identify(job) else { return Ok(None) };
    let bank = store.get_record(RETIRING_BANK, &forest.to_string()).await?;
    Ok(bank.map(|bank| {
        let bank = String::from_utf8_lossy(&bank);
        Rejection::new(code, format!("the forest {forest} is retired by {bank}; train again"))
    }))
}

/// Returns the writes for the approval of a new job, or why its forest does not admit it.
///
/// The authority sees no query of a job with a key holder, so it books that job's whole limit now.
pub(super) async fn admit(
    authority: &Authority,
    job: &Manifest,
) -> Result<Result<Batch, Rejection>, StoreError> {
    let store = authority.driver.store();
    if let Some(retired) = find_retirement(store, job, Code::BelowMinima).await? {
        return Ok(Err(retired));
    }
    let forest = StoredForest::find(store, job).await?;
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
        if let Some(retired) = find_retirement(store, job, Code::BudgetSpent).await? {
            return Err(BudgetError::Refused(retired));
        }
        let forest = StoredForest::require(store, job).await?;
        forest.book_payments(payments).map_err(BudgetError::Refused)
    } else if after.has_released_counts() {
        Ok(StoredForest::open(store, job).await?)
    } else {
        Ok(Batch::new())
    }
}

/// `DELETE /v1/forests/{job}`.
pub(crate) async fn retire(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
) -> Answer<StatusCode> {
    let store = authority.driver.store();
    let Ok([forest]) = <[_; 1]>::try_from(StoredForest::list(store, &job).await?) else {
        let why = "this is not the id of exactly one forest's training; see `quorate job list`. Only a training's first \
                   authority by name keeps its forest";
        return Err(Rejection::new(Code::UnknownJob, why).into());
    };
    store.commit(forest.retire(authority.config.name.as_str())).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /v1/jobs/{job}/retirement`: retires a forest for all banks, because one of them has.
pub(crate) async fn take_notice(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer<StatusCode> {
    let training = routes::job_id(&job)?;
    let notice: Signed<ForestRetired> = decode(&body)?;
    let authority = authority.of(&training).await;
    let bank = notice.peek()?.bank;
    let keys = authority.parties().enrolled(&bank);
    let notice = keys.and_then(|keys| notice.verify(&keys.verify).ok());
    if notice.is_none_or(|notice| notice.training != training) {
        let why = "no enrolled party has signed the retirement of this forest";
        return Err(Rejection::new(Code::BadSignature, why).into());
    }
    loop {
        let retirement = prepare_retirement(&authority, training, &bank).await?;
        match authority.driver.store().commit(retirement).await {
            // A query was booked meanwhile.
            Err(StoreError::Exists { .. }) => {}
            committed => break committed?,
        }
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the writes that retire a forest. If its training has not released the counts yet, the ledger begins as retired.
async fn prepare_retirement(authority: &Authority, training: Hash, bank: &Name) -> Answer<Batch> {
    let clone_manifest = |machine: &AuthorityJob| machine.manifest().clone();
    let manifest = authority.driver.read(&training, clone_manifest).await?;
    let stored = StoredForest::find(authority.driver.store(), &manifest).await?;
    let forest = stored.or_else(|| StoredForest::begin(&manifest)).filter(|forest| {
        let is_kept_here = forest.ledger.find_authority() == Some(&authority.config.name);
        is_kept_here && forest.ledger.training() == training && forest.ledger.has_bank(bank)
    });
    let Some(forest) = forest else {
        let why = format!("this authority keeps no forest of this job of which {bank} is a bank");
        return Err(Rejection::new(Code::UnknownParty, why).into());
    };
    if forest.ledger.is_retired() {
        return Ok(Batch::new());
    }
    let key = ForestId::from(training).to_string();
    Ok(forest.retire(bank.as_str()).put_record(RETIRING_BANK, &key, bank.as_str().into()))
}
