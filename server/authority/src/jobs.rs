//! `POST /v1/jobs`: a manifest to sign off.

use axum::body::Bytes;
use axum::extract::State;
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::fedv;
use quorate_protocols::machine::Context;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityJob};
use quorate_protocols::round::messages::Message;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::store::Batch;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;

/// Rejects a new job that the privacy accounts already list.
///
/// # Security
/// A round that is listed costs nothing again. No job is charged before this authority approves it, so the entry can come from
/// a dishonest service whose charges were imported after a recovery.
pub(super) fn check_uncharged(has_entry: bool) -> Result<(), Rejection> {
    if has_entry {
        let why = "the privacy accounts already list this job, although it is new to this authority; create another job, and \
                   ask the operator to check the source of `quorate authority accounts`";
        return Err(Rejection::new(Code::BudgetSpent, why));
    }
    Ok(())
}

pub(crate) async fn register(State(authority): State<SharedAuthority>, body: Bytes) -> Answer {
    let Message::Register(manifest) = routes::message(&body)? else {
        return Err(routes::wrong_message("register").into());
    };
    let job = manifest.hash();
    if authority.parties().aggregator.is_some_and(|invited| invited != manifest.aggregator) {
        let why =
            "the manifest names a different aggregator from the one that this authority invited";
        return Err(Rejection::new(Code::BadManifest, why).into());
    }
    super::losses::note_aggregator(authority.driver.store()).await?;
    // The aggregator repeats this request to learn whether a job has survived a change of keys.
    check_own_keys(authority.parties().first_epoch, &manifest, &authority.config.name)?;
    if authority.accounts_closed
        && (manifest.charge(0).is_some() || fedv::label_charge(&manifest).is_some())
    {
        let why = format!(
            "the privacy accounts of authority {} are closed because it was recovered or succeeds another; ask its operator to run `quorate \
             authority accounts`",
            authority.config.name
        );
        return Err(Rejection::new(Code::BudgetSpent, why).into());
    }
    authority.check_reviewed(&manifest)?;
    let has_entry = Accountant::has_entry(authority.driver.store(), &job).await?;
    let authority = authority.of(&job).await;
    if manifest.is_vertical() {
        return super::vertical::register(&authority, job, manifest, has_entry).await;
    }
    let forest = super::forests::admit(&authority, &manifest).await?;
    let affordable = super::charges::check_budget(&authority, &manifest).await?;
    let (parties, state) = (authority.parties(), authority.clone());
    let register = move |known: Option<AuthorityJob>, cx: &mut Context<'_>| {
        let config = &state.config;
        if manifest.tenant != config.tenant {
            return Err(
                Rejection::new(Code::BadManifest, "the manifest names another tenant").into()
            );
        }
        let decrypts = manifest.is_threshold() && !manifest.has_key_without(&config.name);
        if decrypts && state.aggregator().is_none() {
            let why = "this authority was started without --aggregator, so it cannot fetch the ciphertexts of a threshold job";
            return Err(Rejection::new(Code::BadManifest, why).into());
        }
        let rows = if known.is_none() { forest? } else { Batch::new() };
        let (next, outputs) = match known {
            Some(job) => job.handle(
                cx,
                &*parties,
                AuthorityEvent::Message(Message::Register(manifest).into()),
            )?,
            None => {
                check_uncharged(has_entry)?;
                manifest.check_new()?;
                config.policy().check(&manifest)?;
                affordable?;
                let epoch = state.driver.epoch();
                AuthorityJob::register(cx, &config.name, epoch, &config.minima, *manifest)?
            }
        };
        Ok((next, outputs, rows))
    };
    routes::reply(authority.driver.create(job, register).await?.answer()?)
}
