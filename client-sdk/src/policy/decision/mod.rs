//! Implements a store's policy: a budget, the owner's consents, and perhaps a schema. A store that holds none has the default one.
//!
//! With monthly budgets, a job charges each month of its window, whether that has rows or not.

mod approvals;
mod change;
mod description;
mod stored;
mod upgrade;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use quorate_models::internal::{MonthFilter, is_month};
use quorate_protocols::job::Protection;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::policy::OWNER_DELTA;
use quorate_protocols::wire::Name;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{RowBudget, find_restore_time, format_time, list_limits};
use serde::{Deserialize, Serialize};

pub use self::approvals::{answer_job, is_approved, locate_consents};
pub use self::change::PolicyChange;
pub use self::description::{describe_policy, divide_epsilon};
use self::stored::StoredDecision;
pub(crate) use self::upgrade::is_earlier_job;
pub use self::upgrade::{find_default_budget, peek_default_budget, upgrade_policy};
use crate::accountant::Accountant;
use crate::error::PartyError;
use crate::machine::log_line;
use crate::records::{DATED_ANEW, list_job_ids};
use crate::schema_file::SchemaDocument;
use crate::store::{Batch, Store, StoreError, folder};
use crate::table::DateOrder;

/// The account of a party that keeps one for all its data.
pub const DEFAULT_DATA_SET: &str = "default";
/// Kind of the record of a [`Decision`], in JSON.
const DECISION: &str = "decision";
/// Kind of the record with the newest [`MonthlyBudgets`] and the number of jobs before them, in JSON. A withdrawal leaves it.
const DATED_BY: &str = "dated-by";
/// Kind of the records with the last month of the rows that jobs have counted ahead of their dates, by column.
const DATED_AHEAD: &str = "dated-ahead";
/// The sealed trainings that a row may be in, unless the owner names a number.
const DEFAULT_TRAININGS: u32 = 10;

/// How the rows of each month get their own budget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MonthlyBudgets {
    /// The table's column that dates a row.
    pub column: String,
    /// The order of day and month in ambiguous dates.
    pub order: Option<DateOrder>,
    /// The months that a job counts.
    pub window: u8,
    /// The last month whose rows may have been in jobs that were charged to no month.
    pub since: String,
}

/// A store's policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredDecision", into = "StoredDecision")]
pub struct Decision {
    /// The most that all jobs together spend on a row. Absent if the store allows any job.
    pub epsilon: Option<f64>,
    /// The protections that the owner allows besides private.
    pub consents: BTreeSet<Protection>,
    /// The most sealed trainings of a row.
    pub trainings: u32,
    /// The text of the schema file.
    pub schema: Option<String>,
    /// Absent if all rows share one budget.
    pub months: Option<MonthlyBudgets>,
}

/// Returns the month of a time, such as `2026-06`.
#[must_use]
pub fn name_month(at_ms: u64) -> String {
    format_time(at_ms / 1000).chars().take(7).collect()
}

impl Decision {
    /// Returns the policy that allows only private jobs, up to a total of `epsilon`.
    #[must_use]
    pub const fn private(epsilon: f64) -> Self {
        Self {
            epsilon: Some(epsilon),
            consents: BTreeSet::new(),
            trainings: DEFAULT_TRAININGS,
            schema: None,
            months: None,
        }
    }

    /// Returns the policy of a temporary store.
    pub(crate) fn any_job() -> Self {
        Self { epsilon: None, ..Self::private(0.0) }
    }

    /// Returns whether every protection is allowed, without a budget.
    #[must_use]
    pub const fn allows_any_job(&self) -> bool {
        self.epsilon.is_none()
    }

    fn decode(record: &[u8]) -> Result<Self, PartyError> {
        serde_json::from_slice(record).map_err(|error| {
            let why = format!("cannot read the store's policy ({error}); upgrade this program");
            PartyError::Config(why)
        })
    }

    pub(crate) async fn load(store: &Store) -> Result<Option<Self>, PartyError> {
        store.get_record(DECISION, "").await?.as_deref().map(Self::decode).transpose()
    }

    /// Returns the decision of the store in `dir`, which may be in use or absent. Changes nothing.
    ///
    /// # Errors
    /// Failures of the store, or a decision of a later version.
    pub async fn peek(dir: &Path) -> Result<Option<Self>, PartyError> {
        // A party that was killed while it created its store has left no table.
        let records = match folder::is_embedded(dir) {
            true => folder::records(dir, DECISION).await.unwrap_or_default(),
            false => Vec::new(),
        };
        records.first().map(|(_, record)| Self::decode(record)).transpose()
    }

    /// Replaces the decision of a store, with an audit event that has the `summary`. Moves `since` to the last month whose rows have
    /// been in a job.
    ///
    /// # Errors
    /// [`PartyError::Config`] if rows that have paid would move to other months; failures of the store.
    async fn replace(
        store: &Store,
        mut decision: Option<&mut Self>,
        has_sealed_trainings: bool,
        summary: impl FnOnce(Option<&Self>) -> String,
    ) -> Result<(), PartyError> {
        let (record, jobs) =
            (store.get_record(DATED_BY, "").await?, list_job_ids(store).await?.len());
        let mut dated: Option<(MonthlyBudgets, usize)> = match record {
            Some(record) => serde_json::from_slice(&record).map_err(|_| StoreError::BadNumber)?,
            None => Self::load(store).await?.and_then(|own| own.months).map(|months| (months, 0)),
        };
        let mut change = Batch::new();
        if let Some(new) = decision.as_mut().and_then(|own| own.months.as_mut()) {
            // A restored store has forgotten its later jobs, so it counts as having paid.
            let is_restored = find_restore_time(store).await?.is_some();
            let is_same = |old: &MonthlyBudgets| {
                old.column == new.column && old.order.is_none_or(|own| Some(own) == new.order)
            };
            let has_spent = has_sealed_trainings
                || Accountant::spent(store, OWNER_DELTA).await?.iter().any(|own| own.rho > 0.0);
            let jobs_before = match &dated {
                Some((old, before)) if is_same(old) => *before,
                Some((MonthlyBudgets { column, .. }, before))
                    if is_restored || (has_spent && *before < jobs) =>
                {
                    return Err(PartyError::Config(format!(
                        "this store's rows {} paid by the dates in the column {column}, and other dates or another order \
                         would give them a second budget; keep --date {column} and its --dates, and export the dates under \
                         that name",
                        if is_restored { "may have" } else { "have" }
                    )));
                }
                Some(_) => {
                    change = change.put_record(DATED_ANEW, "", jobs.to_string().into_bytes());
                    jobs
                }
                None => jobs,
            };
            let ahead = store
                .get_record(DATED_AHEAD, &new.column.to_lowercase())
                .await?
                .unwrap_or_default();
            new.since = String::from_utf8_lossy(&ahead).into_owned().max(new.since.clone());
            dated = Some((new.clone(), jobs_before));
        }
        let unwritable = |_| StoreError::BadNumber;
        let mut write = match &decision {
            Some(own) => {
                Batch::new().put_record(DECISION, "", serde_json::to_vec(own).map_err(unwritable)?)
            }
            None => Batch::new().del_record(DECISION, ""),
        };
        if dated.is_some() {
            write = write.put_record(DATED_BY, "", serde_json::to_vec(&dated).map_err(unwritable)?);
        }
        let event = AuditEvent::job("decision.changed", summary(decision.as_deref()));
        Ok(store.commit(write.and(change).fact(log_line("", "owner", &event))).await?)
    }

    /// Returns the schema.
    ///
    /// # Errors
    /// [`PartyError::Config`] if the text is no schema file.
    pub fn parse_schema(&self) -> Result<Option<SchemaDocument>, PartyError> {
        let parsed =
            self.schema.as_ref().map(|text| SchemaDocument::parse(text, "the decided schema"));
        parsed.transpose().map_err(|error| PartyError::Config(error.to_string()))
    }

    /// Returns the months whose rows a run on `data_set` counts, if rows have monthly budgets.
    pub(crate) fn find_months(&self, data_set: &Name) -> Result<Option<MonthFilter>, PartyError> {
        let Some(MonthlyBudgets { column, order, window, .. }) = &self.months else {
            return Ok(None);
        };
        let months = MonthFilter::new(column, *order, data_set.as_str(), *window);
        months.map(Some).ok_or_else(|| {
            PartyError::Config(format!(
                "this party's rows have a budget for each month, but the data set is {data_set}; \
                 name the table's last month, as in --data-set 2026-06"
            ))
        })
    }

    /// Returns the budgets on which a run on `data_set` draws.
    pub(crate) fn list_budgets(&self, data_set: &Name) -> Result<DecidedBudgets, PartyError> {
        let months = self.find_months(data_set)?.map(|months| months.list_months());
        Ok(DecidedBudgets {
            names: months.unwrap_or_else(|| vec![DEFAULT_DATA_SET.to_owned()]),
            since: self.months.as_ref().map(|months| months.since.clone()),
            data_set: data_set.to_string(),
            most_trainings: self.trainings,
            is_of_rows: true,
        })
    }
}

/// Returns the writes that note those of the last `months` of a table's columns which have not begun.
pub(crate) async fn note_later_months(
    store: &Store,
    months: Vec<(String, String)>,
) -> Result<Batch, StoreError> {
    let (mut batch, now) = (Batch::new(), name_month(now_ms()));
    for (column, month) in months.into_iter().filter(|(_, month)| *month > now) {
        let column = column.to_lowercase();
        let known = store.get_record(DATED_AHEAD, &column).await?.unwrap_or_default();
        batch = batch.put_record(DATED_AHEAD, &column, known.max(month.into_bytes()));
    }
    Ok(batch)
}

/// The budgets of the rows that a run counts: one for each month, or one for all rows.
#[derive(Clone, Debug)]
pub(crate) struct DecidedBudgets {
    pub(crate) names: Vec<String>,
    /// As in [`MonthlyBudgets`].
    since: Option<String>,
    /// The run's data set. A limit that the owner has set for it binds too.
    data_set: String,
    /// The most sealed trainings of a row.
    pub(crate) most_trainings: u32,
    /// Whether the other accounts may have paid for the same data.
    is_of_rows: bool,
}

/// Returns whether a month has begun after the `earlier` one. Rows that are dated in the future may be
/// of any age.
fn has_begun_after(month: &str, earlier: &str) -> bool {
    month > earlier && *month <= *name_month(now_ms())
}

impl DecidedBudgets {
    /// Returns the budget that pays for payments and accounts: that of the run's data set.
    pub(crate) fn of_accounts(self) -> Self {
        Self { names: vec![self.data_set.clone()], since: None, is_of_rows: false, ..self }
    }

    /// Returns whether a job that was booked under `account` may have counted rows of `budget`.
    pub(crate) fn overlaps(&self, budget: &str, account: &str) -> bool {
        let is_undated = |since: &str| !is_month(account) && !has_begun_after(budget, since);
        account == budget || self.is_of_rows && self.since.as_deref().is_none_or(is_undated)
    }

    /// Returns whether a restore may have lost jobs on the rows of a budget. Later months had none.
    pub(crate) async fn may_lack_jobs(
        &self,
        store: &Store,
        budget: &str,
    ) -> Result<bool, StoreError> {
        let is_later = |at_ms| self.since.is_some() && has_begun_after(budget, &name_month(at_ms));
        let Some(restored_ms) = find_restore_time(store).await? else { return Ok(false) };
        let has_doubtful_column =
            store.get_record(DATED_ANEW, "").await?.is_some_and(|jobs| jobs.is_empty());
        Ok(has_doubtful_column || !restored_ms.is_some_and(is_later))
    }

    /// Returns each budget with the lower of `epsilon` and its own limit.
    pub(crate) async fn load(
        &self,
        store: &Store,
        epsilon: f64,
    ) -> Result<Vec<RowBudget>, PartyError> {
        let limits = list_limits(store).await?;
        let spent = Accountant::spent(store, OWNER_DELTA).await?;
        let mut closed = Vec::new();
        for name in &self.names {
            let is_reopened = limits.get(name).is_some_and(|limit| *limit > 0.0);
            if !is_reopened && self.may_lack_jobs(store, name).await? {
                closed.push(name.as_str());
            }
        }
        let is_restored = find_restore_time(store).await?.is_some();
        let mut budgets = Vec::new();
        for name in &self.names {
            let names = [name].into_iter().chain(self.since.is_none().then_some(&self.data_set));
            let set_limits = names.filter_map(|own| Some((own, *limits.get(own)?)));
            // A restore has set the limits to 0, and the owner reopens only the budget's own.
            let set_limits =
                set_limits.filter(|(own, limit)| *own == name || *limit > 0.0 || !is_restored);
            let lowest =
                set_limits.min_by(|a, b| a.1.total_cmp(&b.1)).filter(|own| own.1 < epsilon);
            let limited = lowest.map_or(name, |own| own.0);
            let set = format!("`quorate party budget --data-set {limited} --limit`");
            let (limit, remedy) = match lowest {
                _ if closed.contains(&name.as_str()) => {
                    let remedy = format!(
                        "this store was restored, and may lack what jobs have spent of {}. Take \
                         that off each limit, and reopen each budget, as with {set}",
                        closed.join(", ")
                    );
                    (0.0, remedy)
                }
                Some((_, own)) => (own, format!("ask for a lower epsilon, or raise it with {set}")),
                None if self.is_of_rows && self.since.is_none() => {
                    let remedy = "ask for a lower epsilon, give each month's rows their own budget with `quorate party \
                                  decide --date COLUMN`, or raise it with `quorate party decide --private`";
                    (epsilon, remedy.to_owned())
                }
                None => {
                    let remedy = "ask for a lower epsilon, or raise it with `quorate party decide --private`";
                    (epsilon, remedy.to_owned())
                }
            };
            let others = spent.iter().filter(|own| own.data_set.as_str() != name);
            let others = others.filter(|own| self.overlaps(name, own.data_set.as_str()));
            let carried = others.map(|own| own.rho).sum();
            budgets.push(RowBudget { name: Name::new(name)?, limit, carried, remedy });
        }
        Ok(budgets)
    }
}

/// How the owner's rules make a party read its table, whatever a job or a flag says.
#[derive(Clone, Default)]
pub(crate) struct OwnReading {
    pub(crate) schema: Option<Arc<SchemaDocument>>,
    /// Whether the schema also renames and converts the columns, because it is the decided one.
    pub(crate) is_decided: bool,
    pub(crate) months: Option<MonthFilter>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::positions::close_store;

    async fn decide(store: &Store, column: &str) -> Result<(), PartyError> {
        let months = MonthlyBudgets {
            column: column.to_owned(),
            order: None,
            window: 1,
            since: "2020-01".to_owned(),
        };
        let mut decision = Decision { months: Some(months), ..Decision::private(4.0) };
        Decision::replace(store, Some(&mut decision), false, |_| String::new()).await
    }

    /// Returns a store that was restored in January 2020, after its owner had named these `columns` in turn.
    async fn restore(folder: &Path, columns: &[&str]) -> Store {
        let store = Store::open(folder).await.unwrap();
        for column in columns {
            decide(&store, column).await.unwrap();
        }
        let closed = close_store(&store, &Name::new("bank").unwrap(), "").await.unwrap();
        let restored_ms = quorate_protocols::wire::encode(&1_579_000_000_000_u64);
        store.commit(closed.put_record("lost-charges", "", restored_ms)).await.unwrap();
        store
    }

    async fn is_later_month_closed(store: &Store) -> bool {
        let usual = Decision::private(4.0).list_budgets(&Name::new("default").unwrap()).unwrap();
        let budgets = DecidedBudgets { since: Some("2020-01".to_owned()), ..usual };
        budgets.may_lack_jobs(store, "2020-03").await.unwrap()
    }

    #[tokio::test]
    async fn a_restored_store_counts_as_having_paid_by_its_column() {
        let folder = tempfile::tempdir().unwrap();
        let store = restore(folder.path(), &["booked"]).await;
        let refusal = decide(&store, "due").await.unwrap_err().to_string();
        assert!(refusal.contains("may have paid by the dates in the column booked"), "{refusal}");
        decide(&store, "booked").await.unwrap();
        assert!(!is_later_month_closed(&store).await);
    }

    #[tokio::test]
    async fn a_column_that_changed_before_the_copy_knew_itself_opens_no_later_month() {
        let folder = tempfile::tempdir().unwrap();
        assert!(is_later_month_closed(&restore(folder.path(), &["booked", "due"]).await).await);
    }
}
