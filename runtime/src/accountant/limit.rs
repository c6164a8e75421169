//! Implements the limit that an owner sets once for a privacy budget, and that the store remembers.

use std::collections::BTreeMap;

use quorate_protocols::wire::{Name, decode_own, encode};
use serde::{Deserialize, Serialize};

use super::Accountant;
use crate::clock::now_ms;
use crate::store::{Batch, Store, StoreError};

/// Kind of the records of limits, by data set.
pub const BUDGET_LIMIT: &str = "budget-limit";
/// Kind of the record of a party that was rolled back, with the time if that is known. A data set without a limit then has [`CLOSED`].
const LOST_CHARGES: &str = "lost-charges";
/// Key of a second, empty record, which closes the counts of sealed trainings. Followed by a slash and a data set,
/// it reopens one count.
const TRAININGS: &str = "trainings";
const CLOSED: BudgetLimit = BudgetLimit { epsilon: 0.0, is_fixed: true };
/// Key of an authority's limit, which binds each data set.
const EACH_DATA_SET: &str = "each";

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct BudgetLimit {
    pub(super) epsilon: f64,
    /// Whether [`fix_limit`] set it. A flag that is left in a script must not undo that.
    is_fixed: bool,
}

impl BudgetLimit {
    fn parse(bytes: &[u8]) -> Result<Self, StoreError> {
        decode_own(bytes).map_err(|_| StoreError::BadNumber)
    }

    async fn write(self, store: &Store, key: &str) -> Result<(), StoreError> {
        store.commit(Batch::new().put_record(BUDGET_LIMIT, key, encode(&self))).await?;
        Ok(())
    }
}

/// Returns the remembered limit of a data set, which is closed after a rollback until its owner sets one.
pub(super) async fn read_limit(
    store: &Store,
    key: &str,
) -> Result<Option<BudgetLimit>, StoreError> {
    let record = store.get_record(BUDGET_LIMIT, key).await?;
    let mut limit = record.as_deref().map(BudgetLimit::parse).transpose()?;
    if limit.is_none() && store.get_record(LOST_CHARGES, "").await?.is_some() {
        limit.insert(CLOSED).write(store, key).await?;
    }
    Ok(limit)
}

/// Returns the accountant of a party's `data_set`, or of an authority, with the remembered limit. `max_epsilon` replaces that limit,
/// but only lowers a fixed one.
///
/// # Errors
/// Failures of the store.
pub async fn open_accountant(
    store: &Store,
    max_epsilon: Option<f64>,
    data_set: Option<Name>,
    requires_noise: bool,
) -> Result<Accountant, StoreError> {
    let key = data_set.as_ref().map_or(EACH_DATA_SET, Name::as_str);
    let known = read_limit(store, key).await?;
    let limit = apply_flag(key, known, max_epsilon);
    if let Some(limit) = limit.filter(|limit| Some(*limit) != known) {
        limit.write(store, key).await?;
    }
    Ok(Accountant { requires_noise, ..Accountant::new(limit.map(|own| own.epsilon), data_set) })
}

fn apply_flag(
    key: &str,
    known: Option<BudgetLimit>,
    max_epsilon: Option<f64>,
) -> Option<BudgetLimit> {
    let Some(flag) = max_epsilon else { return known };
    match known {
        Some(BudgetLimit { epsilon, is_fixed: true }) if flag > epsilon => {
            tracing::warn!(
                "--max-epsilon is {flag}, but the limit of data set {key} stays {epsilon}; raise it with `quorate party budget --limit`"
            );
            known
        }
        _ => {
            Some(BudgetLimit { epsilon: flag, is_fixed: known.is_some_and(|known| known.is_fixed) })
        }
    }
}

/// Sets the limit of a party's data set, so that only this function can raise it.
///
/// # Errors
/// Failures of the store.
pub async fn fix_limit(store: &Store, data_set: &Name, epsilon: f64) -> Result<(), StoreError> {
    BudgetLimit { epsilon, is_fixed: true }.write(store, data_set.as_str()).await?;
    if has_lost_trainings(store, data_set.as_str()).await? {
        let key = format!("{TRAININGS}/{data_set}");
        store.commit(Batch::new().put_record(LOST_CHARGES, &key, Vec::new())).await?;
    }
    Ok(())
}

/// Returns whether a party may have lost sealed trainings that its owner has not allowed for.
///
/// # Errors
/// Failures of the store.
pub async fn has_lost_trainings(store: &Store, data_set: &str) -> Result<bool, StoreError> {
    let keys = store.list_keys(LOST_CHARGES, TRAININGS).await?;
    Ok(!keys.is_empty() && !keys.contains(&format!("{TRAININGS}/{data_set}")))
}

/// Returns when a party's limits were last closed, in milliseconds. Earlier versions kept no time.
///
/// # Errors
/// Failures of the store.
pub async fn find_restore_time(store: &Store) -> Result<Option<Option<u64>>, StoreError> {
    Ok(store.get_record(LOST_CHARGES, "").await?.map(|record| decode_own(&record).ok()))
}

/// Sets a party's limits to 0 after a rollback, which may have lost charges.
///
/// # Errors
/// Failures of the store.
pub async fn close_limits(store: &Store) -> Result<(), StoreError> {
    let (limits_before, mut closed) =
        (list_limits(store).await?, Batch::new().del_records(LOST_CHARGES, ""));
    for data_set in limits_before.keys() {
        closed = closed.put_record(BUDGET_LIMIT, data_set, encode(&CLOSED));
    }
    let closed = closed.put_record(LOST_CHARGES, "", encode(&now_ms()));
    store.commit(closed.put_record(LOST_CHARGES, TRAININGS, Vec::new())).await?;
    tracing::warn!(
        ?limits_before,
        "this store may have forgotten jobs, so its budgets are closed and its tables count as changed; check `quorate party \
         decide`, and set a limit that allows for those jobs with `quorate party budget --limit`"
    );
    Ok(())
}

/// Returns the limits in a party's store, by data set.
///
/// # Errors
/// Failures of the store.
pub async fn list_limits(store: &Store) -> Result<BTreeMap<String, f64>, StoreError> {
    let records = store.list_records(BUDGET_LIMIT, "").await?.into_iter();
    records.map(|(name, bytes)| Ok((name, BudgetLimit::parse(&bytes)?.epsilon))).collect()
}
