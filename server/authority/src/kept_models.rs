//! `GET /v1/authority/models`: the kept models that the retirement of an authority would end.

use std::collections::BTreeSet;

use axum::extract::State;
use quorate_protocols::fedv::authority::VerticalAuthorityJob;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_runtime::internal::{KeptModel, StoredForest};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;
use super::records::{CHARGED_VERSION, VERTICAL_JOB};
use super::recovery::manifests;

pub(super) async fn list(State(authority): State<SharedAuthority>) -> Answer {
    let store = authority.driver.store();
    let mut models = BTreeSet::new();
    for forest in StoredForest::list(store, "").await? {
        models.extend(KeptModel::of_ledger(&forest.ledger));
    }
    // Another authority keeps the ledgers of these trainings.
    for key in store.list_keys(CHARGED_VERSION, "").await? {
        let job = routes::job_id(key.split('/').next().unwrap_or_default())?;
        let describe = |machine: &AuthorityJob| KeptModel::of_training(machine.manifest());
        models.extend(authority.clone().of(&job).await.driver.read(&job, describe).await?);
    }
    let vertical = manifests(store, VERTICAL_JOB, VerticalAuthorityJob::manifest).await;
    let vertical = vertical.map_err(|error| Problem::internal(&error))?;
    models.extend(vertical.iter().filter_map(KeptModel::of_training));
    routes::packed(&models)
}
