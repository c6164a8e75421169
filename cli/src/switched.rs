//! What the first token or invitation of a service on loopback switches: it then admits only those whom it knows.

use std::path::Path;

use quorate_client::api::{Checkup, JobStatus, ListedToken};
use quorate_runtime::invitations::{KnownService, ServiceKind};
use quorate_runtime::service::Service;
use quorate_service::access::OPERATOR_TOKEN;
use quorate_service::commands::client;
use quorate_service::warning;

/// Whether everybody on its machine may use a service: it then lists its tokens to somebody who shows none.
pub(super) async fn is_open(known: &KnownService) -> bool {
    let Ok(stranger) = client::service(&known.url) else { return false };
    stranger.connections().trust(known).is_ok()
        && stranger.json::<Vec<ListedToken>>("/v1/tokens").await.is_ok()
}

/// Whether an authority knows no aggregator.
async fn lacks_aggregator(authority: &Service) -> bool {
    let checkup = authority.json::<Checkup>("/v1/doctor").await;
    checkup.is_ok_and(|found| found.findings.iter().any(|one| one.code == "NO_AGGREGATOR"))
}

/// Tells the operator of a service that was open whom it admits now, and how to go on.
pub(super) async fn say_switched(
    service: &Service,
    known: &KnownService,
    (store, has_given_jobs): (Option<&Path>, bool),
    invites_aggregator: bool,
) {
    if is_open(known).await {
        return;
    }
    let name = &known.name;
    let folder = store.map_or_else(|| "DIR".to_owned(), |store| store.display().to_string());
    match known.kind {
        ServiceKind::Authority => {
            eprintln!(
                "note: until now everybody on its machine could use authority {name}. From now on it admits only parties that are \
                 enrolled or invited, its aggregator, and holders of tokens"
            );
            if invites_aggregator {
                return;
            }
            if lacks_aggregator(service).await {
                warning!(
                    "authority {name} knows no aggregator, so no job can begin. Run `quorate invite --aggregator --store \
                     {folder} >aggregator.line`, stop the aggregator, run `quorate join --store AGGREGATOR_DIR <aggregator.line` there, \
                     and start it again"
                );
            } else {
                eprintln!(
                    "note: the aggregator whose job this authority approved last remains admitted"
                );
            }
        }
        ServiceKind::Aggregator => {
            eprintln!(
                "note: until now everybody on its machine could use aggregator {name}. From now on commands need a token (`--token \
                 FILE`), and parties must be enrolled at its authorities"
            );
            let jobs =
                service.json::<Vec<JobStatus>>("/v1/jobs").await.map_or(0, |jobs| jobs.len());
            if jobs > 0 && !has_given_jobs {
                let token = store.map_or_else(
                    || "an operator's token".to_owned(),
                    |store| format!("`--token {}`", store.join(OPERATOR_TOKEN).display()),
                );
                eprintln!(
                    "note: jobs that were created before, with their results, are available with {token}. To give them to a creator \
                     of jobs, use `quorate token create NAME --role creator --earlier-jobs`"
                );
            }
        }
    }
}
