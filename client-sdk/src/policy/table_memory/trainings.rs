//! Implements the owner's limit on sealed trainings, each of which leaks more of the same rows.
//!
//! The count follows from the [history](super::history) of the data set, which forgets a job once
//! every authority confirms that it has opened nothing.
//!
//! A sealed job, also with `--from`, counts once for every 3,200 leaves that it may add for each output. Shallow trees count at
//! least once for every 1,000 levels, including their roots.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::decode_own;
use quorate_runtime::internal::has_lost_trainings;

use super::history::{DataSetHistory, HISTORY, list_sealed_jobs};
use super::{MONTHS, TableMemory};
use crate::accountant::BudgetError;
use crate::error::PartyError;
use crate::policy::decision::DecidedBudgets;
use crate::records::MACHINE;
use crate::store::Store;

const RISK: &str = "With each training, a party that invents rows can rebuild more of your rare \
                    rows, and only private jobs bound that";

impl TableMemory {
    /// Rejects a job that counts `own` times, if other jobs have used up the trainings since it was admitted.
    pub(super) async fn check_trainings(&self, own: u64) -> anyhow::Result<()> {
        let Some(budgets) = self.budgets.as_ref().filter(|_| own > 0) else { return Ok(()) };
        let excess = find_excess_trainings(&self.store, budgets, own).await?;
        excess.map_or(Ok(()), |why| Err(PartyError::from(why).into()))
    }
}

/// Returns how many sealed trainings the rows of each month or other data set have been in.
///
/// # Errors
/// Failures of the store.
#[doc(hidden)]
pub async fn count_trainings(store: &Store) -> Result<BTreeMap<String, u64>, BudgetError> {
    let mut counts = BTreeMap::new();
    for (job, held) in list_trainings(store).await? {
        let count = count_job(store, &job).await?;
        held.into_iter().for_each(|name| *counts.entry(name).or_default() += count);
    }
    Ok(counts)
}

/// Returns each sealed job with the months of its table, or else its data set.
async fn list_trainings(store: &Store) -> Result<Vec<(String, BTreeSet<String>)>, BudgetError> {
    let mut all = Vec::new();
    for data_set in store.list_keys(HISTORY, "").await?.iter().filter(|name| !name.is_empty()) {
        for job in list_sealed_jobs(&DataSetHistory::load(store, data_set).await?.tables) {
            let held = match store.get_record(MONTHS, job).await? {
                Some(record) => decode_own(&record)?,
                None => [data_set.clone()].into(),
            };
            all.push((job.to_owned(), held));
        }
    }
    Ok(all)
}

/// Returns why a job that counts `own` times would take rows of the decided `budgets` beyond their
/// limit.
pub(crate) async fn find_excess_trainings(
    store: &Store,
    budgets: &DecidedBudgets,
    own: u64,
) -> Result<Option<Rejection>, BudgetError> {
    let most = budgets.most_trainings;
    for name in &budgets.names {
        if budgets.may_lack_jobs(store, name).await? && has_lost_trainings(store, name).await? {
            let why = format!(
                "this store was restored, so the budget {name} may lack sealed trainings; allow for \
                 them with `quorate party decide --trainings`, and reopen it with `quorate party \
                 budget --data-set {name} --limit EPSILON`"
            );
            return Ok(Some(Rejection::new(Code::BudgetSpent, why)));
        }
    }
    let overlaps = |budget: &str, account: &str| budgets.overlaps(budget, account);
    let worst = find_most_trained(store, &budgets.names, overlaps).await?;
    Ok(worst.filter(|(_, spent)| spent + own > u64::from(most)).map(|(name, spent)| {
        let why = format!(
            "the rows of the budget {name} have been in {spent} sealed trainings, and this job \
             counts as {own}, but the limit is {most}. {RISK}. Ask for fewer trees, or raise \
             the limit with `quorate party decide --sealed --trainings`"
        );
        Rejection::new(Code::BudgetSpent, why)
    }))
}

/// Returns the first of the `names` whose rows have been in the most sealed trainings, and their
/// count. A training counts for a name that `overlaps` one of its months, or else its data set.
async fn find_most_trained<'a>(
    store: &Store,
    names: impl IntoIterator<Item = &'a String>,
    overlaps: impl Fn(&str, &str) -> bool,
) -> Result<Option<(&'a String, u64)>, BudgetError> {
    let mut spent = Vec::from_iter(names.into_iter().map(|name| (name, 0)));
    for (job, held) in list_trainings(store).await? {
        let counts = |name: &str| held.iter().any(|own| overlaps(name, own));
        if spent.iter().any(|(name, _)| counts(name)) {
            let count = count_job(store, &job).await?;
            spent.iter_mut().filter(|own| counts(own.0)).for_each(|own| own.1 += count);
        }
    }
    Ok(spent.into_iter().rev().max_by_key(|(_, spent)| *spent))
}

/// Returns how often an earlier job counts.
async fn count_job(store: &Store, job: &str) -> Result<u64, BudgetError> {
    Ok(match store.load_machine(MACHINE, job).await? {
        Some((_, state)) => {
            PartyJob::from_state(&state)?.manifest().workload.count_sealed_trainings()
        }
        None => 1,
    })
}
