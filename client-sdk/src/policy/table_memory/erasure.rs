//! Lists and erases the table copies that releases until 0.4.0 have left in the store of a stopped party.
//!
//! # Security
//! Erasure keeps the sketch of each copy, so the differencing guard still compares new tables with it. Erasure does not reach backups, or blocks that the file system or the device keeps.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use quorate_models::internal::{RowSelection, identify};
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::wire::{Name, decode_own, encode};
use serde::Serialize;

use super::copies::{
    AGREED, COPY_ROWS, COPY_SPACE, TABLES, TableVersion, Versions, copy_space, migrate, read_copy,
};
use super::{ABANDONED, GIVEN, GivenTable, derive_data_set_id};
use crate::clock::now_ms;
use crate::machine::log_line;
use crate::store::{Batch, Store, StoreError};
use crate::table::{Cell, ReadOptions};

/// A copy of a table in a party's store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StoredTableCopy {
    /// Name of its data set.
    pub data_set: String,
    /// Version number within the data set.
    pub version: u32,
    /// Number of rows. Earlier Quorate versions did not record it.
    pub rows: Option<usize>,
    /// Number of columns.
    pub columns: usize,
    /// Time at which the party first supplied the table, in milliseconds since 1970.
    pub supplied_ms: u64,
    /// Ids of the jobs that use the copy, and whose end the party has not seen.
    pub unfinished_jobs: Vec<String>,
}

/// The copies that [`erase_copies`] erases. By default these are all copies.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct CopySelection {
    /// The only data set whose copies are erased.
    pub data_set: Option<Name>,
    /// Whether the latest copy of each data set is kept.
    pub keeps_latest: bool,
    /// Whether copies are erased even if unfinished jobs use them. The party cannot continue those jobs.
    pub abandons_jobs: bool,
    /// The customer whose rows a copy must contain to be erased. Copies without that column are kept.
    pub containing: Option<CustomerSelector>,
}

/// The value that identifies a customer's rows, parsed from `COLUMN=VALUE`.
#[derive(Clone, Debug)]
pub struct CustomerSelector {
    column: String,
    value: String,
}

impl std::str::FromStr for CustomerSelector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('=').map(|(column, value)| (column.trim(), value.trim())) {
            Some((column, value)) if !column.is_empty() && !value.is_empty() => {
                Ok(Self { column: column.to_owned(), value: value.to_owned() })
            }
            _ => Err("expected COLUMN=VALUE, such as customer_id=K7000267".to_owned()),
        }
    }
}

impl CustomerSelector {
    /// Counts the customer's rows in a copy. Returns `None` if the copy lacks the column.
    async fn count_rows(
        &self,
        store: &Store,
        data_set: &str,
        copy: &TableVersion,
    ) -> anyhow::Result<Option<usize>> {
        let table = read_copy(store, (data_set, copy), &ReadOptions::default()).await?;
        let Ok(column) = table.position(&self.column) else { return Ok(None) };
        // A copy stores plain numbers without their spelling.
        let (number, key) = (self.value.parse::<f64>().ok(), identify(&self.value));
        let is_match = |row: &usize| match table.cell(*row, column) {
            Cell::Text(text) => {
                text.trim().eq_ignore_ascii_case(&self.value)
                    || !key.is_empty() && identify(text) == key
            }
            Cell::Number(own) => number.is_some_and(|number| number.total_cmp(&own).is_eq()),
            Cell::Empty => false,
        };
        Ok(Some((0..table.rows()).filter(is_match).count()))
    }
}

/// The result of searching one copy for a customer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SearchedTableCopy {
    /// The copy that was searched.
    #[serde(flatten)]
    pub copy: StoredTableCopy,
    /// Number of the customer's rows, or `None` if the copy lacks the column and so may still hold such rows.
    pub matching_rows: Option<usize>,
}

/// The receipt of an erasure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CopyErasureReceipt {
    /// Name of the party.
    pub party: Name,
    /// Time of the erasure, in milliseconds since 1970.
    pub at_ms: u64,
    /// The copies that were erased.
    pub erased: Vec<StoredTableCopy>,
    /// The copies that are still in the store, of all data sets.
    pub remaining: Vec<StoredTableCopy>,
}

/// The records of one data set.
struct DataSetCopies {
    name: String,
    known: Versions,
    /// Changed tables that the owner agreed to show, by job.
    agreed: Vec<(String, TableVersion)>,
    /// Version that each unfinished job uses.
    jobs: Vec<(String, u32)>,
    /// Number of rows of each copy, by its namespace. It can name copies that a crash left without a version.
    rows: BTreeMap<String, usize>,
}

impl DataSetCopies {
    /// Loads all data sets of the store.
    async fn load_all(store: &Store, party: &Name) -> anyhow::Result<Vec<Self>> {
        let mut rows = BTreeMap::<String, BTreeMap<String, usize>>::new();
        for (space, record) in store.list_records(COPY_ROWS, "").await? {
            let name = space.split_once('/').and_then(|(_, rest)| rest.rsplitn(3, '-').nth(2));
            let name = name.unwrap_or_default().to_owned();
            rows.entry(name).or_default().insert(space, decode_own(&record)?);
        }
        let mut names: BTreeSet<String> = store.list_keys(TABLES, "").await?.into_iter().collect();
        names.extend(rows.keys().cloned());
        let abandoned = store.list_keys(ABANDONED, "").await?;
        let mut given = BTreeMap::<String, GivenTable>::new();
        for (job, record) in store.list_records(GIVEN, "").await? {
            given.insert(job, decode_own(&record)?);
        }
        let mut agreed = Vec::<(String, TableVersion)>::new();
        for (job, record) in store.list_records(AGREED, "").await? {
            agreed.push((job, decode_own(&record)?));
        }
        let mut all = Vec::new();
        for name in names {
            let id = derive_data_set_id(store, party, &name).await?;
            let record = store.get_record(TABLES, &name).await?;
            let known = record.map(|record| decode_own(&record)).transpose()?.unwrap_or_default();
            let rows = rows.remove(&name).unwrap_or_default();
            let is_own = |(job, copy): &(String, TableVersion)| {
                given.get(job).is_none_or(|given| given.id == id)
                    && rows.contains_key(&copy_space(&name, copy))
            };
            let own = agreed.extract_if(.., |entry| is_own(entry)).collect();
            let jobs = given.iter().filter(|(job, of)| of.id == id && !abandoned.contains(job));
            let jobs = jobs.filter_map(|(job, of)| Some((job.clone(), of.version?))).collect();
            all.push(Self { name, known, agreed: own, jobs, rows });
        }
        Ok(all)
    }

    fn describe(&self, copy: &TableVersion) -> StoredTableCopy {
        let jobs = self.jobs.iter().filter(|(_, version)| *version == copy.number);
        StoredTableCopy {
            data_set: self.name.clone(),
            version: copy.number,
            rows: self.rows.get(&copy_space(&self.name, copy)).copied(),
            columns: copy.columns,
            supplied_ms: copy.given_ms,
            unfinished_jobs: jobs.map(|(job, _)| job.clone()).collect(),
        }
    }

    fn copies(&self) -> impl Iterator<Item = &TableVersion> {
        self.known.all.iter().chain(self.agreed.iter().map(|(_, copy)| copy))
    }

    /// Moves the copies to the garbage in memory. Returns them, and the writes that store this change.
    ///
    /// The copies in the `spared` namespaces are kept.
    fn discard(
        &mut self,
        keeps_latest: bool,
        spared: &BTreeSet<String>,
    ) -> (Vec<StoredTableCopy>, Batch) {
        let latest = self.known.all.last().map(|copy| copy.number).filter(|_| keeps_latest);
        let name = self.name.clone();
        let is_kept = |copy: &TableVersion| {
            Some(copy.number) == latest || spared.contains(&copy_space(&name, copy))
        };
        let mut spaces: BTreeSet<String> = self.rows.keys().cloned().collect();
        spaces.extend(self.copies().map(|copy| copy_space(&self.name, copy)));
        spaces.extend(std::mem::take(&mut self.known.garbage));
        let erased = self.copies().filter(|copy| !is_kept(copy));
        let erased = erased.map(|copy| self.describe(copy)).collect();
        let mut batch = Batch::new();
        for (job, _) in self.agreed.extract_if(.., |(_, copy)| !is_kept(copy)) {
            batch = batch.del_record(AGREED, &job);
        }
        self.known.all.retain(is_kept);
        for copy in self.copies() {
            spaces.remove(&copy_space(&self.name, copy));
        }
        self.known.garbage = spaces.into_iter().collect();
        (erased, batch.put_record(TABLES, &self.name, encode(&self.known)))
    }

    /// Deletes the blobs of the discarded copies, and the records about those copies.
    async fn delete_garbage(&mut self, store: &Store) -> anyhow::Result<()> {
        let mut batch = Batch::new().del_records("trained-with", &format!("{}/", self.name));
        for space in std::mem::take(&mut self.known.garbage) {
            match store.blobs().delete_namespace(&space).await {
                // Some data set names are not valid in a namespace, so no blob was stored under them.
                Ok(()) | Err(StoreError::BadNamespace) => {}
                Err(error) => return Err(error.into()),
            }
            batch = batch.del_record(COPY_ROWS, &space);
        }
        Ok(store.commit(batch.put_record(TABLES, &self.name, encode(&self.known))).await?)
    }
}

/// Lists the table copies in the store of `party`, by data set.
///
/// # Errors
/// Failures of the store.
pub async fn list_copies(store: &Store, party: &Name) -> anyhow::Result<Vec<StoredTableCopy>> {
    let all = DataSetCopies::load_all(store, party).await?;
    Ok(all.iter().flat_map(|set| set.copies().map(|copy| set.describe(copy))).collect())
}

/// Searches every table copy in the store of `party` for a customer.
///
/// # Errors
/// Failures of the store, or a column that no copy has.
pub async fn search_copies(
    store: &Store,
    party: &Name,
    customer: &CustomerSelector,
) -> anyhow::Result<Vec<SearchedTableCopy>> {
    let sets = DataSetCopies::load_all(store, party).await?;
    Ok(search_sets(store, &sets, customer).await?.into_iter().map(|(_, found)| found).collect())
}

/// Returns the namespace and the search result of each copy in `sets`.
async fn search_sets(
    store: &Store,
    sets: &[DataSetCopies],
    customer: &CustomerSelector,
) -> anyhow::Result<Vec<(String, SearchedTableCopy)>> {
    let mut all = Vec::new();
    for set in sets {
        let copies: Vec<&TableVersion> = set.copies().collect();
        for copy in copies {
            let matching_rows = customer.count_rows(store, &set.name, copy).await?;
            let found = SearchedTableCopy { copy: set.describe(copy), matching_rows };
            all.push((copy_space(&set.name, copy), found));
        }
    }
    if !all.is_empty() && all.iter().all(|(_, found)| found.matching_rows.is_none()) {
        bail!(
            "no stored copy has a column {:?}; check its spelling, or use the job's name if your schema file renames it",
            customer.column
        );
    }
    Ok(all)
}

/// Erases table copies from the blobs, the database and its log, and records an audit event. The party must not be running.
///
/// If the call is interrupted, repeat it to complete the erasure.
///
/// # Errors
/// Failures of the store. Nothing is erased if the data set is unknown, or if an unfinished job uses a selected copy.
pub async fn erase_copies(
    store: &Store,
    party: &Name,
    selection: &CopySelection,
) -> anyhow::Result<CopyErasureReceipt> {
    let mut sets = DataSetCopies::load_all(store, party).await?;
    if let Some(name) = &selection.data_set {
        sets.retain(|set| set.name == name.as_str());
        if sets.is_empty() {
            bail!("the store has no data set {name}; `quorate party list-copies` lists its copies");
        }
    }
    // A damaged copy must not keep its owner from erasing it.
    if let Err(error) = migrate(store, &RowSelection::default()).await {
        tracing::warn!(%error, "a copy yields no sketch, so the data set's next table counts as changed");
    }
    let mut spared = BTreeSet::new();
    if let Some(customer) = &selection.containing {
        for (space, found) in search_sets(store, &sets, customer).await? {
            if found.matching_rows.unwrap_or(0) == 0 {
                spared.insert(space);
            }
        }
    }
    let (mut erased, mut batch) = (Vec::new(), Batch::new());
    for set in &mut sets {
        let (copies, writes) = set.discard(selection.keeps_latest, &spared);
        erased.extend(copies);
        batch = batch.and(writes);
    }
    for copy in &erased {
        let StoredTableCopy { data_set, version, unfinished_jobs, .. } = copy;
        for job in unfinished_jobs {
            if !selection.abandons_jobs {
                bail!(
                    "nothing was erased, because the unfinished job {job} uses version {version} of data set {data_set}; \
                     run the party until that job ends, or add --abandon-jobs"
                );
            }
            batch = batch.put_record(ABANDONED, job, Vec::new());
        }
    }
    if !erased.is_empty() {
        let names = erased.iter().map(|copy| format!("{} version {}", copy.data_set, copy.version));
        let event = AuditEvent::job("copies.erased", names.collect::<Vec<_>>().join(", "));
        batch = batch.fact(log_line("", party.as_str(), &event));
    }
    store.commit(batch).await?;
    for set in &mut sets {
        set.delete_garbage(store).await?;
    }
    let remaining = list_copies(store, party).await?;
    if remaining.is_empty() {
        // A crash can leave a partly written copy that no record names.
        store.blobs().delete_namespace(COPY_SPACE).await?;
    }
    store.scrub().await?;
    Ok(CopyErasureReceipt { party: party.clone(), at_ms: now_ms(), erased, remaining })
}
