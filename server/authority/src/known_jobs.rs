//! Implements `GET /v1/authority/jobs`, by which a party checks that its authorities still know its jobs.

use std::collections::BTreeMap;

use axum::extract::State;
use quorate_protocols::wire::{decode_own, encode};
use quorate_runtime::internal::joining::{KnownJobs, UnlistedJobs};
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;
use super::records::{INHERITED_JOBS, JOB, PAYMENTS_JOB, VERTICAL_JOB};

/// Events that no abort takes back: of a round of sums, an epoch of a vertical job, and a version of a payments model.
const ANSWERED: [&str; 5] =
    ["key.released", "scores.released", "leaves.released", "cells.summed", "version.charged"];

/// Returns the jobs that the authority has taken over.
async fn load_inherited(store: &Store) -> Result<KnownJobs, StoreError> {
    let record = store.get_record(INHERITED_JOBS, "").await?;
    let known = record.map(|record| decode_own(&record).map_err(|_| StoreError::BadNumber));
    Ok(known.transpose()?.unwrap_or_default())
}

/// Returns whether the authority has taken over from one that was recovered.
pub(crate) async fn has_recovered_source(store: &Store) -> Result<bool, StoreError> {
    Ok(load_inherited(store).await?.unlisted == UnlistedJobs::Reviewed)
}

/// Returns the write that takes over the jobs of a `source`. If a successor `is_waived`, parties of 0.8.0 need no others.
pub(crate) async fn inherit(
    store: &Store,
    source: &KnownJobs,
    is_waived: bool,
) -> Result<Batch, StoreError> {
    let mut known = load_inherited(store).await?;
    known.merge(source);
    if is_waived {
        known.unlisted = UnlistedJobs::Waived;
    }
    Ok(Batch::new().put_record(INHERITED_JOBS, "", encode(&known)))
}

/// Returns the jobs that the authority took part in, or has taken over.
pub(crate) async fn collect(store: &Store) -> Result<KnownJobs, StoreError> {
    let mut rounds = BTreeMap::new();
    for kind in [JOB, VERTICAL_JOB, PAYMENTS_JOB] {
        for job in store.list_machines(kind).await? {
            rounds.insert(KnownJobs::hide(&job), store.count_rounds(&job, &ANSWERED).await?);
        }
    }
    let mut known = load_inherited(store).await?;
    known.merge(&KnownJobs { rounds, unlisted: UnlistedJobs::Unknown });
    Ok(known)
}

pub(super) async fn list(State(authority): State<SharedAuthority>) -> Answer {
    let mut known = collect(authority.driver.store()).await?;
    let has_waived = authority.inheritance.as_ref().is_some_and(|known| known.waived_ms > 0);
    if authority.is_history_incomplete {
        known.unlisted = UnlistedJobs::Waived;
    } else if has_waived || authority.parties().first_epoch > 0 {
        known.unlisted = known.unlisted.max(UnlistedJobs::Reviewed);
    }
    routes::packed(&known)
}
