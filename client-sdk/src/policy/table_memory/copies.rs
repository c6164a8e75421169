//! Reads the table copies that parties stored until 0.4.0. Each yields a sketch.

use quorate_crypto::merkle::{Hash, chunk_count};
use quorate_models::internal::{RowSelection, TableChange, TableSketch};
use quorate_protocols::wire::decode_own;
use serde::{Deserialize, Serialize};

use super::history::{DataSetHistory, HISTORY, Sketches, load_key};
use super::{ABANDONED, GivenTable, TableMemory};
use crate::blob::{Blob, BlobReader};
use crate::store::{Batch, Store};
use crate::table::{ReadOptions, Table, TableCopyDecoder};

/// Kind of the records with the copies of a data set, by its name.
pub(crate) const TABLES: &str = "tables";
/// Kind of the records with the changed table that a job got with its owner's consent, by the job's id.
pub(super) const AGREED: &str = "table-agreed";
/// Kind of the records with the number of rows of a copy, by its place.
pub(super) const COPY_ROWS: &str = "table-rows";
/// Namespace of the blobs of all copies.
pub(super) const COPY_SPACE: &str = "tables";

/// A table as it was given.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct TableVersion {
    pub(super) number: u32,
    pub(super) columns: usize,
    hash: Hash,
    /// Record of the copy.
    copy: Vec<u8>,
    pub(super) given_ms: u64,
    missing_since_ms: u64,
    erases: bool,
}

/// The copies of a data set.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Versions {
    /// Oldest first.
    pub(super) all: Vec<TableVersion>,
    /// Places of copies that are still to be erased.
    pub(super) garbage: Vec<String>,
    /// The next version's number.
    next: u32,
}

/// Returns the namespace of the blobs of a copy.
pub(super) fn copy_space(data_set: &str, version: &TableVersion) -> String {
    let hash = version.hash.to_string();
    format!("{COPY_SPACE}/{data_set}-{}-{}", version.number, hash.get(..16).unwrap_or(&hash))
}

pub(super) async fn read_copy(
    store: &Store,
    (data_set, version): (&str, &TableVersion),
    options: &ReadOptions,
) -> anyhow::Result<Table> {
    let blob = Blob::from_record(&version.copy)?;
    let chunks = chunk_count(blob.info().len);
    let reader = BlobReader::new(store.blobs(), &copy_space(data_set, version), blob);
    let mut decoder = TableCopyDecoder::default();
    for index in 0..chunks {
        decoder.push(&reader.chunk(index).await?);
    }
    Ok(decoder.finish(options)?)
}

/// Gives each data set that has copies but no history the sketches of these copies, of all rows and of `selection`.
pub(super) async fn migrate(store: &Store, selection: &RowSelection) -> anyhow::Result<()> {
    let mut selections = vec![selection.clone(), RowSelection::default()];
    selections.dedup();
    for (name, record) in store.list_records(TABLES, "").await? {
        if store.get_record(HISTORY, &name).await?.is_some() {
            continue;
        }
        let (known, key) = (decode_own::<Versions>(&record)?, load_key(store).await?);
        let (mut history, mut batch) =
            (DataSetHistory::starting_at(&name, known.next), Batch::new());
        for version in &known.all {
            let table = read_copy(store, (&name, version), &ReadOptions::default()).await?;
            let sketches = Sketches(TableSketch::of_table(&table, &key, &selections));
            batch = batch.and(history.add_copy(version.number, version.given_ms, &sketches));
        }
        store.commit(batch.and(history.write())).await?;
    }
    Ok(())
}

impl TableMemory {
    /// Rejects a `table` with other rows than the copy that this job began with. Blocks, so it belongs on a thread that may.
    ///
    /// # Security
    /// Two sums of one job over different rows would reveal the change.
    ///
    /// # Errors
    /// Other rows, a copy that its owner has erased, or failures of the store.
    pub(crate) fn check_against_copy(&self, table: &Table) -> anyhow::Result<()> {
        self.runtime.block_on(async {
            let given = GivenTable::load(&self.store, &self.job).await?;
            let (Some(number), Some(record)) = (
                given.filter(|given| given.id == self.id).and_then(|given| given.version),
                self.store.get_record(TABLES, &self.data_set).await?,
            ) else {
                return Ok(());
            };
            if self.store.get_record(ABANDONED, &self.job).await?.is_some() {
                anyhow::bail!(
                    "this party cannot continue the job, because `quorate party erase-copies` erased its table; create a new job"
                );
            }
            let history = DataSetHistory::load(&self.store, &self.data_set).await?;
            if history.tables.iter().flat_map(|own| &own.uses).any(|used| used.job == self.job) {
                return Ok(());
            }
            let agreed = self.store.get_record(AGREED, &self.job).await?.filter(|_| self.seen_alone);
            let agreed: Option<TableVersion> = agreed.map(|own| decode_own(&own)).transpose()?;
            let mut versions = decode_own::<Versions>(&record)?.all.into_iter();
            let Some(version) = agreed.or_else(|| versions.find(|own| own.number == number)) else {
                return Ok(());
            };
            let copy = read_copy(&self.store, (&self.data_set, &version), table.options()).await?;
            let sketch = |own| TableSketch::of_table(own, &[0; 16], &[RowSelection::default()]).remove(0).1;
            anyhow::ensure!(
                sketch(&copy).compare(&sketch(table)) <= TableChange::Columns,
                "an earlier version of Quorate began this job with other rows, and two sums would reveal the change; create a new job"
            );
            Ok(())
        })
    }
}
