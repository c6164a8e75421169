//! What a party remembers of the tables that it gave, so that a small change never shows in the difference of two sums.
//!
//! The party numbers the versions of each data set, and marks a version as small if it differs in few rows from an earlier one. The
//! authorities [check](quorate_protocols::policy::companions) these numbers. A job counts the rows that it is given, or the party
//! stops: the store keeps sketches, and no rows.
//!
//! A job without noise may lower `max_rows` without consent if the new limit is at least 10,000 and well above the table's
//! size. A party warns if it is given an older table than its last job used.
//!
//! # Security
//! Others see a party's version numbers, and whether it stops. Both depend on the file and the owner's schema file, or else the data
//! set's first exact job, but not on what a job asks about the values.

mod copies;
mod erasure;
mod forecast;
mod history;
mod trainings;
mod warnings;

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_crypto::merkle::hash_parts;
use quorate_crypto::secret::Secret;
use quorate_models::internal::{OtherMonths, Remark, RowSelection, TableSketch, depends_on_order};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::submission::SubmitExtension;
use quorate_protocols::wire::{Name, decode_own, encode};
use serde::{Deserialize, Serialize};

use self::history::{Sketches, TableUse, Verdict};
use self::warnings::warn_of_overlap;
use super::decision::{DEFAULT_DATA_SET, DecidedBudgets, OwnReading, note_later_months};
use crate::accountant::{Accountant, BudgetError};
use crate::error::PartyError;
use crate::records::COUNTED;
use crate::store::{Batch, Store, StoreError};
use crate::table::Table;

pub(crate) use copies::TABLES;
pub use erasure::{
    CopyErasureReceipt, CopySelection, CustomerSelector, SearchedTableCopy, StoredTableCopy,
    erase_copies, list_copies, search_copies,
};
pub(crate) use forecast::PlannedMonth;
pub(crate) use history::{DataSetHistory, HISTORY};
#[doc(hidden)]
pub use trainings::count_trainings;
pub(crate) use trainings::find_excess_trainings;

/// Kind of the records with what a running job was given, by its id. A job without one runs by the rules of an earlier version.
pub(crate) const GIVEN: &str = "table-of";
/// Kind of the records with the mark of a job's rows, by its id; kept for good.
const MARK: &str = "table-mark";
/// Kind of the records with the months of a sealed training's table, by the job's id. A job without
/// one counts for the month of its data set.
const MONTHS: &str = "training-months";
/// Kind of the records that mark a job for which the party must encrypt nothing more, by its id.
pub(crate) const ABANDONED: &str = "table-erased";

/// What the owner can do if a changed table would show in a sum.
pub(crate) const CHOICES: &str = "Wait until three parties have each added or removed 300 rows with a label, give the earlier \
    file, ask for a job with noise if the change is small, or let the others learn the changed rows (--seen-alone)";

/// The party was started with other rows or flags than before in this job. It stays in the job, so that its owner can correct them.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChangedRows {
    #[error(
        "this job began with another data set than `{0}`; start the party with the same --data-set as before, or create a new job"
    )]
    DataSet(String),
    #[error(
        "this job has already counted other rows than those that the party is given now; start the party with the same file, \
         schema and flags as before, such as --max-unusable-share, or create a new job"
    )]
    Counted,
    #[error(
        "this job has a changed table that needs your consent; start the party with --seen-alone as before, or create a new job"
    )]
    Consent,
    #[error(
        "another job has decided meanwhile whether this table counts (--max-unusable-share); start the party again"
    )]
    Overtaken,
}

/// What the headers of a job say of a party's table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GivenTable {
    id: [u8; 16],
    /// Known once the party has counted the table.
    version: Option<u32>,
    /// Whether the version is a change that no sum had shown.
    is_new: bool,
}

/// The rows that a job has counted.
#[derive(Serialize, Deserialize)]
struct JobMark {
    data_set: String,
    /// Hash of the rows.
    rows: u64,
    /// Whether too many values were unusable, and whether no row counts therefore.
    is_lost: bool,
    is_empty: bool,
    /// Whether the table has the version number of another table, which takes the owner's consent.
    needs_consent: bool,
}

/// The tables of a data set that a party gave, for one job.
#[derive(Clone)]
pub struct TableMemory {
    pub(crate) store: Store,
    pub(crate) accountant: Arc<Accountant>,
    pub(crate) turn: Arc<tokio::sync::Mutex<()>>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) data_set: String,
    pub(crate) id: [u8; 16],
    pub(crate) job: String,
    /// The secret from which the job draws samples of the rows.
    pub(crate) lots: Arc<Secret<[u8; 32]>>,
    /// Whether the owner agrees that a change may show.
    pub(crate) seen_alone: bool,
    /// How the owner wants the table read.
    pub(crate) reading: OwnReading,
    /// The budgets of the rows, unless the store allows any job.
    pub(crate) budgets: Option<DecidedBudgets>,
    /// Whether the job has counted rows before.
    pub(crate) is_resumed: bool,
    /// Absent if the authorities compare no versions in this job, or the job has its version.
    pub(crate) guard: Option<VersionGuard>,
}

/// What decides about the version of a job's table, besides the rows.
#[derive(Clone, Copy)]
pub(crate) struct VersionGuard {
    /// The lowest version number that no authority knows.
    pub(crate) next: u32,
    /// Whether a lower version stands for a table, and not only for this party's averages.
    pub(crate) has_earlier_tables: bool,
    /// When the store was restored, or 0. It may have forgotten variants of the tables from before.
    pub(crate) restored_ms: u64,
    /// Whether the job's noise hides a record, together with all earlier jobs on the data set.
    pub(crate) hides_records: bool,
}

/// A table that a job may count.
pub(crate) struct ExaminedTable {
    sketches: Sketches,
    used: TableUse,
    mark: JobMark,
    /// How often the job counts as a sealed training.
    trainings: u64,
    /// The months that the table holds, if its data set names one.
    months: BTreeSet<String>,
    /// The last month of each column of dates, if the job pays for no month by its dates.
    last_months: Vec<(String, String)>,
    /// What the owner should know.
    pub(crate) notes: Vec<Remark>,
}

impl ExaminedTable {
    /// Returns whether no row may count.
    pub(crate) const fn is_empty(&self) -> bool {
        self.mark.is_empty
    }
}

impl GivenTable {
    /// That of a data set whose table is not read yet.
    pub(crate) fn of(id: [u8; 16]) -> Self {
        Self { id, ..Self::default() }
    }

    /// What a job was given, if its tables are compared.
    pub(crate) async fn load(store: &Store, job: &str) -> Result<Option<Self>, BudgetError> {
        let record = store.get_record(GIVEN, job).await?;
        Ok(record.map(|record| decode_own(&record)).transpose()?)
    }

    /// Whether the version is a change that needs companions.
    pub(crate) const fn is_new(self) -> bool {
        self.is_new
    }

    /// Whether the table was read, so that its version is known.
    pub(crate) const fn is_read(self) -> bool {
        self.version.is_some()
    }

    /// What a submission says of it.
    pub(crate) fn extension(self, seen_alone: bool) -> SubmitExtension {
        SubmitExtension { data_set: self.id, version: self.version.unwrap_or(0), seen_alone }
    }
}

/// Returns the months of a table beside its `data_set`: the decision's window, or else those that the rows show.
fn find_other_months(reading: &OwnReading, table: &Table, data_set: &str) -> OtherMonths {
    let Some(months) = &reading.months else { return OtherMonths::find(table, data_set) };
    let names = months.list_months().into_iter().filter(|month| month != data_set);
    OtherMonths { names: names.collect(), is_window: true }
}

/// Returns the error with which a party leaves a job whose sums would show its change.
pub(crate) fn refuse(why: String) -> PartyError {
    Rejection::new(Code::NoCompanions, why).into()
}

impl TableMemory {
    /// Returns whether a job has counted rows of this party.
    pub(crate) async fn has_mark(store: &Store, job: &str) -> Result<bool, BudgetError> {
        Ok(store.get_record(MARK, job).await?.is_some())
    }

    /// Checks that a vertical job, which stores the positions of its rows, gets the same table in every run.
    ///
    /// # Errors
    /// [`PartyError::Config`] for another table; failures of the store.
    pub(crate) async fn pin_columns(
        store: &Store,
        job: &str,
        table: &Table,
    ) -> Result<(), PartyError> {
        let key = history::load_key(store).await.map_err(PartyError::Training)?;
        let sketches = TableSketch::of_table(table, &key, &[RowSelection::default()]);
        let now = encode(&sketches.first().map(|(_, sketch)| sketch.order()));
        match store.get_record(MARK, job).await? {
            None => Ok(store.commit(Batch::new().put_record(MARK, job, now)).await?),
            Some(before) if before == now => Ok(()),
            Some(_) => Err(PartyError::Config(ChangedRows::Counted.to_string())),
        }
    }

    /// Compares `table` with the job's earlier rounds, and with the data set's earlier tables as an exact job reads it, which is
    /// `whole` if that differs. It `is_lost` if more of its values are
    /// unusable than its owner wants. Stores nothing of it. Blocks, so it belongs on a thread that may.
    ///
    /// # Security
    /// The mark covers the hash of the `customers`. With other customers, a restarted party would count training
    /// rows in the validation.
    ///
    /// # Errors
    /// [`ChangedRows`], a [`PartyError`] if the party must leave the job, failures of the store.
    pub(crate) fn examine(
        &self,
        (table, whole): (&Table, Option<&Table>),
        customers: u64,
        job: &Manifest,
        is_lost: bool,
    ) -> anyhow::Result<ExaminedTable> {
        let others = self.charge_window(table, job)?;
        let months = others.list_all(&self.data_set);
        let is_paid = job.privacy.noise().is_some() || job.is_sealed();
        let is_undated = is_paid && self.reading.months.is_none();
        let last_months = if is_undated { table.list_last_months() } else { Vec::new() };
        // A job that opens no exact sum may count the rows of a trailing window again.
        let window = if others.is_window { others.names } else { BTreeSet::new() };
        self.runtime.block_on(async {
            let _turn = self.turn.lock().await;
            let (workload, key) = (&job.workload, history::load_key(&self.store).await?);
            let is_exact = self.guard.is_some_and(|guard| !guard.hides_records);
            let (asked, own) = (RowSelection::of(workload), self.find_own_selection());
            let own = own.as_ref();
            copies::migrate(&self.store, own.unwrap_or(&asked)).await?;
            let history = DataSetHistory::load(&self.store, &self.data_set).await?;
            let selection = history.choose_selection(&asked, own, is_exact);
            let sketch =
                |table, selections: &[_]| Sketches(TableSketch::of_table(table, &key, selections));
            let sketches = match self.guard {
                Some(_) => sketch(whole.unwrap_or(table), &history.list_selections(&selection)),
                None => Sketches::default(),
            };
            let counted = (whole.is_some() || sketches.find(&asked).is_none())
                .then(|| sketch(table, std::slice::from_ref(&asked)));
            let own = counted.as_ref().unwrap_or(&sketches).find(&asked);
            let own = own.context("the table lacks the job's target")?;
            let order = depends_on_order(workload).then(|| own.order());
            let mut mark = JobMark {
                data_set: self.data_set.clone(),
                rows: order.unwrap_or(own.mark()) ^ customers,
                is_lost,
                is_empty: is_lost,
                needs_consent: false,
            };
            let mut used = TableUse::new(job, selection, order, is_exact);
            let (mut notes, trainings) = (Vec::new(), workload.count_sealed_trainings());
            if let Some(before) = self.check_mark(&mark).await? {
                mark = before;
            } else if self.guard.is_some() {
                // Whether values are unusable depends on the job. Two exact sums with and without this table would show it.
                if used.lacks_noise && !self.seen_alone {
                    mark.is_empty = history.was_empty().unwrap_or(is_lost);
                }
                used.is_empty = mark.is_empty;
                let (verdict, earlier) = self.judge(&history, &sketches, &used).await?;
                notes = self.warn(job, &history, &earlier, &sketches, &used, verdict);
                // The name under which the rows came first is the right one.
                if verdict == Verdict::Large {
                    notes.extend(
                        warn_of_overlap(
                            &self.store,
                            &self.data_set,
                            &sketches,
                            &used,
                            &window,
                            is_paid,
                        )
                        .await?,
                    );
                }
                self.check_trainings(trainings).await?;
            }
            Ok(ExaminedTable { sketches, used, mark, trainings, months, last_months, notes })
        })
    }

    /// Returns the rows that have a label by the owner's schema file.
    fn find_own_selection(&self) -> Option<RowSelection> {
        RowSelection::of_own(&self.reading.schema.as_ref()?.file)
    }

    /// Makes a job with noise charge every month that its table holds. Returns the other months,
    /// unless the job opens exact sums.
    fn charge_window(&self, table: &Table, job: &Manifest) -> anyhow::Result<OtherMonths> {
        if job.privacy.noise().is_none() && !job.is_sealed() {
            return Ok(OtherMonths::default());
        }
        let others = find_other_months(&self.reading, table, &self.data_set);
        // This matters only to a job that pays by its data set, and not from the budgets of a policy.
        if self.reading.months.is_none()
            && job.privacy.noise().is_some()
            && !others.names.is_empty()
        {
            let months = others.names.iter().map(|name| Name::new(name));
            self.accountant.widen(job.hash(), months.collect::<Result<_, _>>()?);
        }
        Ok(others)
    }

    /// Returns the mark of the rows that the job has counted, if it has any. They must be the rows of `now`.
    async fn check_mark(&self, now: &JobMark) -> anyhow::Result<Option<JobMark>> {
        let given = GivenTable::load(&self.store, &self.job).await?;
        let record = self.store.get_record(MARK, &self.job).await?;
        let before: Option<JobMark> = record.map(|own| decode_own(&own)).transpose()?;
        let is_renamed = before.as_ref().is_some_and(|before| before.data_set != now.data_set);
        if is_renamed || given.is_some_and(|given| given.is_read() && given.id != self.id) {
            return Err(ChangedRows::DataSet(self.data_set.clone()).into());
        }
        let Some(before) = before else { return Ok(None) };
        if (before.rows, before.is_lost) != (now.rows, now.is_lost) {
            return Err(ChangedRows::Counted.into());
        }
        if before.needs_consent && !self.seen_alone && given.is_some() {
            return Err(ChangedRows::Consent.into());
        }
        Ok(Some(before))
    }

    /// Returns how a table relates to the earlier ones, and their sketches.
    async fn judge(
        &self,
        history: &DataSetHistory,
        sketches: &Sketches,
        used: &TableUse,
    ) -> anyhow::Result<(Verdict, Vec<Sketches>)> {
        if !self.seen_alone {
            let own = self.find_own_selection();
            history.check_selection(sketches, used, own.as_ref()).map_err(refuse)?;
        }
        let earlier = history.load_sketches(&self.store).await?;
        let restored_ms = self.guard.map_or(0, |guard| guard.restored_ms);
        let verdict = history.judge(&earlier, sketches, used, self.seen_alone, restored_ms);
        Ok((verdict, earlier))
    }

    /// Binds the job to an examined table, before the party counts it. Blocks, so it belongs on a thread that may.
    ///
    /// # Errors
    /// As [`TableMemory::examine`].
    pub(crate) fn commit(&self, table: ExaminedTable) -> anyhow::Result<()> {
        let ExaminedTable { sketches, used, mut mark, trainings, months, last_months, .. } = table;
        self.runtime.block_on(async {
            let _turn = self.turn.lock().await;
            if self.check_mark(&mark).await?.is_some() {
                return Ok(());
            }
            let mut batch = Batch::new();
            if let Some(guard) = self.guard {
                // Another job may have added a version since the table was examined.
                let mut history = DataSetHistory::load(&self.store, &self.data_set).await?;
                let was_empty =
                    history.was_empty().filter(|_| used.lacks_noise && !self.seen_alone);
                if was_empty.is_some_and(|was_empty| was_empty != used.is_empty) {
                    return Err(ChangedRows::Overtaken.into());
                }
                let (verdict, earlier) = self.judge(&history, &sketches, &used).await?;
                self.check_trainings(trainings).await?;
                let (known, writes) = history.add(verdict, guard.next, (earlier, sketches), used);
                let is_new = known.version > 0 && !known.is_shown();
                let given = GivenTable { id: self.id, version: Some(known.version), is_new };
                mark.needs_consent = known.lacks_consent();
                batch = writes.and(history.write()).put_record(GIVEN, &self.job, encode(&given));
                if trainings > 0 && months.len() > 1 {
                    batch = batch.put_record(MONTHS, &self.job, encode(&months));
                }
            }
            batch = batch.and(note_later_months(&self.store, last_months).await?);
            Ok(self.store.commit(batch.put_record(MARK, &self.job, encode(&mark))).await?)
        })
    }

    /// Forgets the job's table, which no sum has shown or can show.
    ///
    /// # Errors
    /// Failures of the store.
    pub(crate) async fn withdraw(&self) -> Result<(), BudgetError> {
        let _turn = self.turn.lock().await;
        let mut history = DataSetHistory::load(&self.store, &self.data_set).await?;
        let batch = history.forget(&self.job).and(history.write()).del_record(MARK, &self.job);
        let batch = batch.del_record(MONTHS, &self.job);
        let given = encode(&GivenTable::of(self.id));
        Ok(self.store.commit(batch.put_record(GIVEN, &self.job, given)).await?)
    }
}

/// Returns the id of the data set `name`. It follows from the name, so that a party that lost its store finds its versions.
pub(crate) async fn derive_data_set_id(
    store: &Store,
    party: &Name,
    name: &str,
) -> Result<[u8; 16], StoreError> {
    // Notes of an earlier version are about sums in which it had no id.
    let is_only = name == DEFAULT_DATA_SET
        || !store.list_keys(COUNTED, &format!("{name}/")).await?.is_empty();
    let hash = hash_parts("quorate/data-set/1", &[party.as_str().as_bytes(), name.as_bytes()]);
    let id = hash.0.first_chunk().copied().unwrap_or_default();
    Ok(if is_only { [0; 16] } else { id })
}
