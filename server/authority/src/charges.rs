//! `POST /v1/jobs/{job}/charges`: charges a version of a payments training whose key another authority holds.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::merkle::Hash;
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::internal::{ChargeRequest, VersionCharged};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::{AuditEvent, Context, Output};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::accountant::BudgetError;
use quorate_runtime::store::{Batch, StoreError};
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::computation_lock::ComputationLock;
use super::records::CHARGED_VERSION;
use super::{Authority, SharedAuthority};

/// Returns why the budget would refuse the first version of a training with several authorities.
///
/// The banks and the first authority pay earlier than the others, and would otherwise pay for counts that never open.
pub(super) async fn check_budget(
    authority: &Authority,
    job: &Manifest,
) -> Result<Result<(), Rejection>, StoreError> {
    let is_shared_training = job.is_payments() && job.authorities.len() > 1;
    let Some(charge) = job.charge(0).filter(|_| is_shared_training) else { return Ok(Ok(())) };
    match authority.ledgers.check(authority.driver.store(), &charge).await {
        Ok(()) => Ok(Ok(())),
        Err(BudgetError::Refused(rejection)) => Ok(Err(rejection)),
        Err(BudgetError::Store(error)) => Err(error),
    }
}

pub(crate) async fn charge(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let request: ChargeRequest = decode(&body)?;
    let authority = authority.of(&job).await;
    let admit = |machine: &AuthorityJob| request.admit(&authority.config.name, machine);
    let statement = match authority.driver.read(&job, admit).await? {
        Ok(statement) => statement,
        Err(rejection) => {
            authority.driver.log_refusal(&job, &rejection).await?;
            return Err(rejection.into());
        }
    };
    book_once(&authority, job, &statement).await?;
    routes::packed(Signed::sign(statement, authority.driver.identity()).signed())
}

/// Stores the charge of a version, unless it is stored. A version has only one set of counts.
async fn book_once(
    authority: &Authority,
    job: Hash,
    statement: &VersionCharged,
) -> Result<(), Failure> {
    let turn = ComputationLock::of(authority, job);
    let _only_one = turn.lock.lock().await;
    let VersionCharged { version, counts, .. } = *statement;
    let key = format!("{job}/{version}");
    match authority.driver.store().get_record(CHARGED_VERSION, &key).await? {
        Some(charged) if charged == counts.0 => return Ok(()),
        Some(_) => {
            let why = "this authority has charged other counts of the same version";
            let rejection = Rejection::new(Code::Difference, why);
            authority.driver.log_refusal(&job, &rejection).await?;
            return Err(rejection.into());
        }
        None => {}
    }
    let name = authority.config.name.clone();
    let minima = authority.config.minima.clone();
    let first_epoch = authority.parties().first_epoch;
    let book = move |machine: AuthorityJob, _: &mut Context<'_>| {
        check_own_keys(first_epoch, machine.manifest(), &name)?;
        // The operator may have raised them since the job was approved.
        minima.check_running(machine.manifest())?;
        let mut outputs = Vec::from_iter(machine.manifest().charge(version).map(Output::Charge));
        outputs.push(Output::Log(AuditEvent::of("version.charged", version, 0, "")));
        let record = Batch::new().insert_new_record(CHARGED_VERSION, &key, counts.0.to_vec());
        Ok((machine, outputs, record))
    };
    authority.driver.step::<()>(job, book).await.map(drop)
}
