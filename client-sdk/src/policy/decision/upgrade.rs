//! Gives a store from before the default policy its budget, and approves the jobs that it has joined. Runs once for each store.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_protocols::policy::{DEFAULT_EPSILON, MOST_EPSILON};
use quorate_protocols::wire::{decode_own, encode};
use quorate_runtime::internal::{find_restore_time, list_limits};

use super::DECISION;
use crate::error::PartyError;
use crate::records::list_job_ids;
use crate::store::{Batch, Store, StoreError, folder};

/// Kind of the record with the budget of the default policy. A store that has it is upgraded.
const DEFAULT_BUDGET: &str = "default-budget";
/// Kind of the empty records of the jobs that a store without a policy had joined before its upgrade, by job.
const EARLIER_JOB: &str = "earlier-job";

/// Returns the lowest of the `limits` that an owner has set. A restore sets them all to 0, until the owner reopens them.
///
/// A high limit may be that of vectors, and must not lift the limit of 10 that the rows had.
fn choose_budget(limits: BTreeMap<String, f64>, is_restored: bool) -> f64 {
    let own = limits.into_values().filter(|limit| *limit > 0.0 || !is_restored);
    own.reduce(f64::min).unwrap_or(DEFAULT_EPSILON).min(MOST_EPSILON)
}

/// Returns the budget that the rows have while the store has no policy. Changes nothing.
///
/// # Errors
/// Failures of the store.
pub async fn find_default_budget(store: &Store) -> Result<f64, PartyError> {
    if let Some(record) = store.get_record(DEFAULT_BUDGET, "").await? {
        return Ok(decode_own(&record)?);
    }
    let is_restored = find_restore_time(store).await?.is_some();
    Ok(choose_budget(list_limits(store).await?, is_restored))
}

/// As [`find_default_budget`] for the store in `dir`, which may be in use. `None` until the store is upgraded.
pub async fn peek_default_budget(dir: &Path) -> Option<f64> {
    let records = folder::records(dir, DEFAULT_BUDGET).await.ok()?;
    decode_own(&records.first()?.1).ok()
}

/// Upgrades a store, unless that is done. Call it before anything changes a policy or a limit.
///
/// # Errors
/// Failures of the store.
pub async fn upgrade_policy(store: &Store) -> Result<(), PartyError> {
    if store.get_record(DEFAULT_BUDGET, "").await?.is_some() {
        return Ok(());
    }
    let budget = find_default_budget(store).await?;
    let mut batch = Batch::new().put_record(DEFAULT_BUDGET, "", encode(&budget));
    // A stored policy still stops what it stopped.
    if store.get_record(DECISION, "").await?.is_none() {
        for job in list_job_ids(store).await? {
            batch = batch.put_record(EARLIER_JOB, &job, Vec::new());
        }
    }
    Ok(store.commit(batch).await?)
}

/// Returns whether the upgrade has approved a job.
pub(crate) async fn is_earlier_job(store: &Store, job: &str) -> Result<bool, StoreError> {
    Ok(store.get_record(EARLIER_JOB, job).await?.is_some())
}

#[cfg(test)]
mod tests {
    use quorate_protocols::wire::Name;
    use quorate_runtime::internal::{close_limits, fix_limit};

    use super::*;

    #[tokio::test]
    async fn the_lowest_stored_limit_becomes_the_budget_once() {
        for (limits, is_restored, expected) in [
            (&[][..], false, 4.0),
            (&[8.0, 2.5], false, 2.5),
            (&[20.0], false, 10.0),
            (&[0.0, 3.0], false, 0.0),
            (&[8.0], true, 4.0),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let store = Store::open(folder.path()).await.unwrap();
            let set_limit = async |name: &str, limit| {
                fix_limit(&store, &Name::new(name).unwrap(), limit).await.unwrap();
            };
            for (name, limit) in ["a", "b"].into_iter().zip(limits) {
                set_limit(name, *limit).await;
            }
            if is_restored {
                close_limits(&store).await.unwrap();
            }
            upgrade_policy(&store).await.unwrap();
            for name in ["a", "b"] {
                set_limit(name, 100.0).await;
            }
            upgrade_policy(&store).await.unwrap();
            assert_eq!(find_default_budget(&store).await.unwrap(), expected, "{limits:?}");
        }
    }
}
