//! `POST /v1/jobs/{job}/vertical`: identifiers to evaluate for a party, scores and products to open for
//! the label holder of a vertical job.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::merkle::Hash;
use quorate_protocols::fedv::authority::{NoWork, VerticalAuthorityJob};
use quorate_protocols::fedv::messages::VerticalMessage;
use quorate_protocols::fedv::{label_charge, spec};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Context;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::Message;
use quorate_runtime::accountant::BudgetError;
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;

pub(super) async fn ask(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let message = routes::message(&body)?;
    let (parties, state) = (authority.parties(), authority.clone());
    // What a score key began may be finished; nothing else begins under other minimums.
    let finishes = matches!(message, Message::Vertical(VerticalMessage::ProductAsk(_)));
    let done = authority
        .vertical
        .step::<NoWork>(job, move |machine, cx| {
            if !finishes {
                // The operator may have raised them since the job was signed off.
                state.config.minima.check_running(machine.manifest())?;
            }
            let (next, outputs) = machine.handle(cx, &*parties, message)?;
            Ok((next, outputs, Batch::new()))
        })
        .await?;
    routes::reply(done.answer()?)
}

/// Returns the job that `manifest` scores rows with, if this authority knows it.
///
/// The two need no common commit: what trees pass on never changes once their scores are open, and a linear model scores
/// only with all its parties.
async fn find_training(
    authority: &SharedAuthority,
    manifest: &Manifest,
) -> Result<Option<VerticalAuthorityJob>, Failure> {
    let Some(id) = spec(manifest).ok().and_then(|spec| spec.find_training()) else {
        return Ok(None);
    };
    let id = Hash(id.0);
    let keeper = authority.clone().of(&id).await;
    match keeper.vertical.read(&id, VerticalAuthorityJob::clone).await {
        Err(failure) if failure.is_unknown_job() => Ok(None),
        found => found.map(Some),
    }
}

/// Signs off a vertical job.
pub(super) async fn register(
    authority: &SharedAuthority,
    job: Hash,
    manifest: Box<Manifest>,
    has_account_entry: bool,
) -> Answer {
    // A job whose label noise finds no room is refused at once, not after its rows are aligned.
    if let Some(charge) = label_charge(&manifest) {
        match authority.ledgers.check(authority.vertical.store(), &charge).await {
            Ok(()) => {}
            Err(BudgetError::Refused(rejection)) => {
                authority.vertical.log_refusal(&job, &rejection).await?;
                return Err(rejection.into());
            }
            Err(BudgetError::Store(error)) => return Err(Failure::from(error).into()),
        }
    }
    let training = find_training(authority, &manifest).await?;
    let (parties, state) = (authority.parties(), authority.clone());
    let register = move |known: Option<VerticalAuthorityJob>, cx: &mut Context<'_>| {
        let config = &state.config;
        if manifest.tenant != config.tenant {
            return Err(
                Rejection::new(Code::BadManifest, "the manifest names another tenant").into()
            );
        }
        let (next, outputs) = match known {
            Some(job) => job.handle(cx, &*parties, Message::Register(manifest))?,
            None => {
                super::jobs::check_uncharged(has_account_entry)?;
                manifest.check_new()?;
                config.policy().check(&manifest)?;
                let epoch = state.vertical.epoch();
                let (mut job, outputs) = VerticalAuthorityJob::register(
                    cx,
                    &config.name,
                    epoch,
                    &config.minima,
                    *manifest,
                )?;
                job.inherit(training.as_ref())?;
                (job, outputs)
            }
        };
        Ok((next, outputs, Batch::new()))
    };
    routes::reply(authority.vertical.create::<NoWork>(job, register).await?.answer()?)
}
