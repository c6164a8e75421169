//! Copies of the tables that a party gave, so that a small change of a table never shows in the difference of two sums.
//!
//! Two exact sums over nearly the same table show the rows that changed. So the party keeps a copy of each table that it gave,
//! with a version. If a table differs from a copy in few rows, the party gives the copy again, and the change waits until there
//! is more. [`companions`](quorate_protocols::policy::companions) says what the authorities check.
//!
//! # Security
//! The copies lie in the party's store in the clear, as plaintexts do. A row that has left the file, such as that of a customer
//! who demanded erasure, leaves the copy in the first job 30 days after the party noticed it. The copy then loses many other rows, too.
//! Older copies, and copies of other data sets, can keep the row until the owner calls [`erase_copies`].

mod agreed;
mod erasure;
mod overlap;
mod pinned;
mod trained;

use std::ops::Range;
use std::sync::Arc;

use quorate_crypto::merkle::{Hash, chunk_count};
use quorate_protocols::wire::submission::SubmitExtension;
use quorate_protocols::wire::{decode_own, encode};
use serde::{Deserialize, Serialize};

use crate::accountant::BudgetError;
use crate::blob::{Blob, BlobReader, BlobWriter};
use crate::clock::now_ms;
use crate::payments::civil::format_time;
use crate::store::{Batch, Store};
use crate::table::{ComparisonStep, CopyComparison, Difference, Table, TableCopyDecoder};
pub use erasure::{
    CopyErasureReceipt, CopySelection, CustomerSelector, SearchedTableCopy, StoredTableCopy,
    erase_copies, list_copies, search_copies,
};
pub(crate) use pinned::{ChangedRows, PINNED};
pub(crate) use trained::TableUse;

/// Kind of the records with the versions of a data set, by its name.
pub(crate) const TABLES: &str = "tables";
/// Kind of the records with what a job was given, by its id. A job without one runs by the rules of an earlier version.
pub(crate) const GIVEN: &str = "table-of";
/// Kind of the records with the number of rows of a copy, by its place. Copies of earlier versions have none.
const COPY_ROWS: &str = "table-rows";
/// Namespace of the blobs of all copies.
const COPY_SPACE: &str = "tables";

/// Rows that a table must differ in from every earlier version to be given as a new one. Of a smaller table all must differ.
const LEAST_ROWS: usize = 300;
/// Versions of a data set whose copies are kept, besides those of running jobs.
const KEPT: usize = 12;
/// The longest time that a row stays in a copy after it has left the file, in milliseconds: 30 days.
const ERASED_WITHIN_MS: u64 = 30 * 86_400_000;
/// From then on a copy without the row is offered: after 20 days.
const ERASED_FROM_MS: u64 = 20 * 86_400_000;

/// A table as it was given.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct TableVersion {
    number: u32,
    /// Columns of the copy.
    columns: usize,
    /// Hash of the copy.
    hash: Hash,
    /// Record of the copy.
    copy: Vec<u8>,
    given_ms: u64,
    /// Since when rows of it are missing in the file; 0 if none are.
    missing_since_ms: u64,
    /// Whether it was made to erase rows: then earlier copies go as soon as a job has it.
    erases: bool,
}

/// What a store has of a data set.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Versions {
    /// Oldest first.
    all: Vec<TableVersion>,
    /// Places of copies that are still to be erased.
    garbage: Vec<String>,
    /// The next version's number. None serves twice.
    next: u32,
}

/// What a job gets of a data set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GivenTable {
    id: [u8; 16],
    /// Known once the table was read.
    version: Option<u32>,
    /// Whether the version was made for this job, which may then ask for an earlier one.
    is_new: bool,
}

/// The tables of a data set that a party gave, for one job.
#[derive(Clone)]
pub struct TableMemory {
    pub(crate) store: Store,
    pub(crate) turn: Arc<tokio::sync::Mutex<()>>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) data_set: String,
    pub(crate) id: [u8; 16],
    pub(crate) job: String,
    /// The latest version that an authority knows, if this store has none.
    pub(crate) known: Option<u32>,
    /// Whether the owner agrees that a change may show.
    pub(crate) seen_alone: bool,
    /// What the job does with the table.
    pub(crate) use_of: TableUse,
    /// Whether the owner only asks which table the job would get. Then nothing is stored.
    pub(crate) is_preview: bool,
}

/// A table as a job gets it, and what its owner should know.
type Remembered = (Table, Option<String>);

/// An earlier version that differs in few rows.
struct NearVersion {
    at: usize,
    difference: Difference,
    /// Whether the table has columns that the copy lacks.
    is_wider: bool,
    /// Rows that the table has fewer than the copy.
    deleted: usize,
}

/// What the owner of a new table is told beforehand.
const MAY_WAIT: &str = "this table differs from those that the party gave before. It counts if at least two other parties bring \
    changed tables, too. Otherwise the job gets the table that was given last, unless you agree with --seen-alone";

/// What the owner is told if the store has lost its copies.
const NO_COPIES: &str = "this party took part in earlier sums, but its store has no copy of those tables, for example after a new \
    installation or `quorate party erase-copies`. So this table counts as a changed one, and needs two other parties with changed tables. If it is the same \
    table as in your last job, there is no change to show, and you can add --seen-alone for this job. That flag also lets the \
    others continue without this party, which reveals its figures";

impl NearVersion {
    /// Explains that the job gets the old `copy`, when deleted rows stop counting, and how to stop them at once.
    fn describe_wait(&self, copy: &TableVersion, memory: &TableMemory) -> String {
        let (rows, now) = (self.difference.rows, now_ms());
        let mut text = format!(
            "{rows} rows of the table have changed, but this job does not use the changes. It gets the table that you supplied \
             at {}, because the others could work out so small a change from two results.",
            format_time(copy.given_ms / 1000)
        );
        let is_due = copy.missing_since_ms != 0
            && now.saturating_sub(copy.missing_since_ms) >= ERASED_FROM_MS;
        if is_due && self.difference.removed > 0 {
            text = format!(
                "{rows} rows of the table have changed. This job may get the earlier table, or one without the deleted rows."
            );
        } else if self.deleted > 0 {
            text +=
                &format!(" So the job still counts {} rows that you have deleted.", self.deleted);
        }
        text += &format!(
            " The change counts as soon as three parties have {LEAST_ROWS} changed rows each."
        );
        if self.difference.removed > 0 {
            // The period starts with the first job that misses the rows, and a check is not a job.
            let (since, condition) = match copy.missing_since_ms {
                0 => (now, " if you take part in a job today"),
                since => (since, ""),
            };
            text += &format!(
                " Otherwise new jobs stop using deleted or replaced rows at {}{condition}. After that, this party needs two other \
                 changed tables or your consent to take part. From {}, it first offers a table without these rows and without \
                 {LEAST_ROWS} others.",
                format_time((since + ERASED_WITHIN_MS) / 1000),
                format_time((since + ERASED_FROM_MS) / 1000)
            );
        }
        // A job keeps the table that it has read.
        let job = if memory.is_preview { memory.job.as_str() } else { "NEXT_JOB" };
        text += &format!(
            " To let the change count at once, run `quorate party --job {job} --data-set {} --seen-alone` with your usual \
             flags. The others can then learn these rows, in all columns. They may also continue without this party, which \
             reveals its figures",
            memory.data_set
        );
        if self.difference.removed > 0 {
            text += ". After that job, erase a customer's stored copies with `quorate party erase-copies --store DIR \
                     --containing COLUMN=VALUE`";
        }
        text
    }
}

fn days_since(ms: u64) -> u64 {
    now_ms().saturating_sub(ms) / 86_400_000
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

    /// Whether the job may ask for an earlier version instead.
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

impl TableMemory {
    /// Returns what the job gets in place of `table`, and what its owner should know: the table itself, or the copy of an
    /// earlier version that differs in few rows. Blocks, so it belongs on a thread that may.
    ///
    /// # Errors
    /// Failures of the store.
    pub(crate) fn remember(&self, table: Table) -> anyhow::Result<(Table, Vec<String>)> {
        self.runtime.block_on(async {
            if self.store.get_record(erasure::ABANDONED, &self.job).await?.is_some() {
                // Another table must not enter the job under the version number of the erased one.
                anyhow::bail!(
                    "this party cannot continue the job, because `quorate party erase-copies` erased its table; create a new job"
                );
            }
            let overlap = self.warn_of_overlap(&table).await;
            let (table, note) = if self.is_preview {
                self.preview(table).await?
            } else {
                self.settle(table).await?
            };
            let warning = self.warn_of_training(&table).await?;
            Ok((table, note.into_iter().chain(overlap).chain(warning).collect()))
        })
    }

    /// Returns what [`TableMemory::settle`] would give the job, as far as this party decides it.
    async fn preview(&self, table: Table) -> anyhow::Result<Remembered> {
        let known = self.versions().await?;
        Ok(match self.nearest(&known.all, &table, table.hash_copy()).await? {
            _ if self.seen_alone => (table, None),
            Some(near) if near.difference.rows == 0 => (table, None),
            Some(near) => {
                let note = near.describe_wait(&known.all[near.at], self);
                (self.read_instead(&known.all[near.at], table).await?, Some(note))
            }
            None if known.all.is_empty() => (table, self.known.map(|_| NO_COPIES.to_owned())),
            None => (table, Some(MAY_WAIT.to_owned())),
        })
    }

    async fn settle(&self, table: Table) -> anyhow::Result<Remembered> {
        let _turn = self.turn.lock().await;
        let given = self.given().await?;
        if given.is_read() && given.id != self.id {
            return Err(ChangedRows::DataSet(self.data_set.clone()).into());
        }
        // An earlier run may have stored a changed table that this run does not give. No later job may get that table.
        if !self.seen_alone || !given.is_read() {
            self.release_agreed(false).await?;
        }
        let mut known = self.versions().await?;
        let hash = table.hash_copy();
        // After a restart, or if the job has asked for an earlier version.
        let of_job = |version: &&TableVersion| Some(version.number) == given.version;
        if let Some(version) = known.all.iter().find(of_job) {
            let agreed = self.agreed().await?;
            let version = agreed.as_ref().unwrap_or(version);
            let table = if version.hash == hash {
                table
            } else {
                self.read_instead(version, table).await?
            };
            return Ok((table, None));
        }
        if let Some(at) = known.all.iter().rposition(|version| version.erases) {
            // A running job keeps its table to the end.
            let in_use = self.in_use().await?;
            let is_old = |version: &TableVersion| !in_use.contains(&version.number);
            let old = known.all.extract_if(..at, |version| is_old(version));
            known.garbage.extend(old.map(|version| self.space(&version)));
        }
        let next = known.next.max(self.known.map_or(0, |latest| latest + 1));
        let (number, remembered) = match self.nearest(&known.all, &table, hash).await? {
            Some(near) if near.difference.rows == 0 => {
                if near.is_wider {
                    let wider = self.read(&known.all[near.at], &table).await?;
                    self.replace(&mut known, near.at, &wider).await?;
                }
                // Learners choose validation rows by position, so two sums over the same rows in another order would reveal rows.
                let version = &known.all[near.at];
                let table = match version.hash == hash {
                    true => table,
                    false => self.read_instead(version, table).await?,
                };
                (version.number, (table, None))
            }
            Some(near) if !self.seen_alone => {
                let version = &mut known.all[near.at];
                let (now, removed) = (now_ms(), near.difference.removed);
                let (number, days) = (version.number, days_since(version.given_ms));
                match (removed, version.missing_since_ms) {
                    (0, _) => version.missing_since_ms = 0,
                    (_, 0) => version.missing_since_ms = now,
                    _ => {}
                }
                let is_due = now.saturating_sub(version.missing_since_ms) >= ERASED_FROM_MS;
                let (copy, table) = match removed > 0 && is_due {
                    true => (self.read(version, &table).await?, Some(table)),
                    false => (self.read_instead(version, table).await?, None),
                };
                if near.is_wider {
                    self.replace(&mut known, near.at, &copy).await?;
                }
                if let Some(table) = table {
                    let left = copy.without_removed(&table, LEAST_ROWS);
                    known.all.push(self.keep(next, &left, true).await?);
                    let note = format!(
                        "{removed} rows have left the table. This job gets the table of {days} days ago without them and \
                         without {LEAST_ROWS} others, which hide them"
                    );
                    (next, (left, Some(note)))
                } else {
                    let note = near.describe_wait(&known.all[near.at], self);
                    (number, (copy, Some(note)))
                }
            }
            Some(near) => {
                let (deleted, number) = (near.deleted, known.all[near.at].number);
                let note = (deleted > 0).then(|| format!("{deleted} rows that you have deleted do not count in this job. The others may learn them from the results, as you agreed"));
                // The copy may outlast the changed table, and must then know every column that this job has shown.
                if near.is_wider {
                    let wider = self.read(&known.all[near.at], &table).await?;
                    self.replace(&mut known, near.at, &wider).await?;
                }
                self.keep_agreed(number, &table).await?;
                (number, (table, note))
            }
            None => {
                let has_lost = known.all.is_empty() && self.known.is_some() && !self.seen_alone;
                known.all.push(self.keep_hashed(next, (&table, hash), false).await?);
                (next, (table, has_lost.then(|| NO_COPIES.to_owned())))
            }
        };
        let is_new = number == next && next > 0;
        known.next = next.max(number + 1);
        self.forget_surplus(&mut known, number).await?;
        self.store(known, GivenTable { id: self.id, version: Some(number), is_new }).await?;
        Ok(remembered)
    }

    /// Gives the job the version before the one that was made for it. Returns whether there is one.
    ///
    /// # Errors
    /// Failures of the store.
    pub(crate) async fn give_earlier(&self) -> anyhow::Result<bool> {
        let _turn = self.turn.lock().await;
        let (mut known, given) = (self.versions().await?, self.given().await?);
        let at = known.all.iter().position(|version| Some(version.number) == given.version);
        let earlier = at.and_then(|at| Some((at, known.all.get(at.checked_sub(1)?)?)));
        let Some((at, before)) = earlier.filter(|_| given.is_new) else { return Ok(false) };
        let missing_ms = now_ms().saturating_sub(before.missing_since_ms);
        if before.missing_since_ms != 0 && missing_ms >= ERASED_WITHIN_MS {
            return Ok(false);
        }
        let (number, before) = (known.all[at].number, before.number);
        if self.in_use().await?.iter().filter(|used| **used == number).count() < 2 {
            let removed = known.all.remove(at);
            known.garbage.push(self.space(&removed));
        }
        self.store(known, GivenTable { version: Some(before), is_new: false, ..given }).await?;
        Ok(true)
    }

    async fn versions(&self) -> anyhow::Result<Versions> {
        let record = self.store.get_record(TABLES, &self.data_set).await?;
        Ok(record.map(|record| decode_own(&record)).transpose()?.unwrap_or_default())
    }

    async fn given(&self) -> anyhow::Result<GivenTable> {
        let given = GivenTable::load(&self.store, &self.job).await?;
        Ok(given.unwrap_or_else(|| GivenTable::of(self.id)))
    }

    /// Stores the versions together with the table that this job gets.
    async fn store(&self, known: Versions, given: GivenTable) -> anyhow::Result<()> {
        let batch = self.note_training(given.version).put_record(GIVEN, &self.job, encode(&given));
        self.store_versions(known, batch).await
    }

    /// Stores the versions together with `batch`, and then erases the copies that no job needs.
    async fn store_versions(&self, mut known: Versions, batch: Batch) -> anyhow::Result<()> {
        let write =
            |known: &Versions| Batch::new().put_record(TABLES, &self.data_set, encode(known));
        self.store.commit(write(&known).and(batch)).await?;
        if known.garbage.is_empty() {
            return Ok(());
        }
        let mut erased = Batch::new();
        for space in std::mem::take(&mut known.garbage) {
            self.store.blobs().delete_namespace(&space).await?;
            erased = erased.del_record(COPY_ROWS, &space);
        }
        let trainings = trained::forget_trainings(&self.store, &self.data_set, &known).await?;
        Ok(self.store.commit(write(&known).and(erased).and(trainings)).await?)
    }

    /// Versions that running jobs have.
    async fn in_use(&self) -> anyhow::Result<Vec<u32>> {
        let records = self.store.list_records(GIVEN, "").await?;
        let given = records.iter().filter_map(|(_, record)| decode_own::<GivenTable>(record).ok());
        Ok(given.filter(|given| given.id == self.id).filter_map(|given| given.version).collect())
    }

    /// Gives up the oldest copies that no running job has.
    async fn forget_surplus(&self, known: &mut Versions, number: u32) -> anyhow::Result<()> {
        let surplus = known.all.len().saturating_sub(KEPT);
        if surplus == 0 {
            return Ok(());
        }
        let in_use = self.in_use().await?;
        let is_needed =
            |version: &TableVersion| version.number == number || in_use.contains(&version.number);
        let old = known.all.iter().take(surplus).filter(|version| !is_needed(version));
        let old: Vec<(u32, String)> =
            old.map(|version| (version.number, self.space(version))).collect();
        known.all.retain(|version| !old.iter().any(|(number, _)| *number == version.number));
        known.garbage.extend(old.into_iter().map(|(_, space)| space));
        Ok(())
    }

    /// The earlier version that differs least, if it differs in few rows.
    async fn nearest(
        &self,
        versions: &[TableVersion],
        table: &Table,
        hash: Hash,
    ) -> anyhow::Result<Option<NearVersion>> {
        let least = LEAST_ROWS.min(table.rows()).max(1);
        let mut nearest = None::<NearVersion>;
        for (at, version) in versions.iter().enumerate().rev() {
            let most = nearest.as_ref().map_or(least, |near| near.difference.rows);
            // A comparison reads the whole copy. Tables differ in at least as many rows as their sizes do.
            if self.rows_of(version).await?.is_some_and(|rows| rows.abs_diff(table.rows()) >= least)
            {
                continue;
            }
            let (difference, rows) = match version.hash == hash {
                true => (Difference { rows: 0, removed: 0 }, table.rows()),
                false => self.compare(version, table).await?,
            };
            if difference.rows < most {
                let is_wider = version.hash != hash && !self.has_columns(version, table).await?;
                let deleted = rows.saturating_sub(table.rows());
                nearest = Some(NearVersion { at, difference, is_wider, deleted });
            }
            if difference.rows == 0 {
                break;
            }
        }
        Ok(nearest)
    }

    /// Returns the number of rows of a version's copy, if it was recorded.
    async fn rows_of(&self, version: &TableVersion) -> anyhow::Result<Option<usize>> {
        let record = self.store.get_record(COPY_ROWS, &self.space(version)).await?;
        Ok(record.map(|record| decode_own(&record)).transpose()?)
    }

    /// Returns a reader for the copy of a version, and the numbers of its chunks.
    fn open(&self, version: &TableVersion) -> anyhow::Result<(BlobReader, Range<u64>)> {
        let blob = Blob::from_record(&version.copy)?;
        let chunks = 0..chunk_count(blob.info().len);
        Ok((BlobReader::new(self.store.blobs(), &self.space(version), blob), chunks))
    }

    /// Returns whether the copy of a version has all columns of `table`, by their names.
    async fn has_columns(&self, version: &TableVersion, table: &Table) -> anyhow::Result<bool> {
        let mut decoder = TableCopyDecoder::default();
        decoder.push(&self.open(version)?.0.chunk(0).await?);
        Ok(decoder.has_columns_of(table))
    }

    /// Returns how `table` differs from the copy of a version, and the number of rows in that copy.
    async fn compare(
        &self,
        version: &TableVersion,
        table: &Table,
    ) -> anyhow::Result<(Difference, usize)> {
        let ((reader, chunks), mut comparison) = (self.open(version)?, CopyComparison::new(table));
        loop {
            for index in chunks.clone() {
                comparison.push(&reader.chunk(index).await?);
            }
            match comparison.end_pass()? {
                ComparisonStep::Repeat => {}
                ComparisonStep::Done(difference, rows) => return Ok((difference, rows)),
                ComparisonStep::NeedsWholeCopy => {
                    let copy = self.read(version, table).await?;
                    return Ok((copy.difference(table), copy.rows()));
                }
            }
        }
    }

    /// Reads the copy of a version, and adds the columns that `table` has gained since.
    async fn read(&self, version: &TableVersion, table: &Table) -> anyhow::Result<Table> {
        let ((reader, chunks), mut decoder) = (self.open(version)?, TableCopyDecoder::default());
        for index in chunks {
            decoder.push(&reader.chunk(index).await?);
        }
        let mut copy = decoder.finish(table.options())?;
        copy.complete(table);
        Ok(copy)
    }

    /// Returns what [`TableMemory::read`] returns, but frees `table` first unless the copy needs its columns.
    async fn read_instead(&self, version: &TableVersion, table: Table) -> anyhow::Result<Table> {
        let ((reader, chunks), mut decoder) = (self.open(version)?, TableCopyDecoder::default());
        let (options, mut table) = (table.options().clone(), Some(table));
        for index in chunks {
            decoder.push(&reader.chunk(index).await?);
            table = table.filter(|table| !decoder.has_columns_of(table));
        }
        let mut copy = decoder.finish(&options)?;
        if let Some(table) = &table {
            copy.complete(table);
        }
        Ok(copy)
    }

    async fn keep(&self, number: u32, copy: &Table, erases: bool) -> anyhow::Result<TableVersion> {
        self.keep_hashed(number, (copy, copy.hash_copy()), erases).await
    }

    async fn keep_hashed(
        &self,
        number: u32,
        (copy, hash): (&Table, Hash),
        erases: bool,
    ) -> anyhow::Result<TableVersion> {
        let (columns, rows) = (copy.header().len(), copy.rows());
        let version = TableVersion {
            number,
            columns,
            hash,
            copy: Vec::new(),
            given_ms: now_ms(),
            missing_since_ms: 0,
            erases,
        };
        let mut writer = BlobWriter::for_record(self.store.blobs(), &self.space(&version));
        for part in copy.encode_copy() {
            writer.write(&part).await?;
        }
        self.store
            .commit(Batch::new().put_record(COPY_ROWS, &self.space(&version), encode(&rows)))
            .await?;
        Ok(TableVersion { copy: writer.finish().await?.to_record(), ..version })
    }

    /// Replaces the copy of a version by one with more columns.
    async fn replace(&self, known: &mut Versions, at: usize, copy: &Table) -> anyhow::Result<()> {
        let Some(old) = known.all.get(at).cloned() else { return Ok(()) };
        let new = self.keep(old.number, copy, old.erases).await?;
        if new.hash != old.hash {
            known.garbage.push(self.space(&old));
        }
        let (given_ms, missing_since_ms) = (old.given_ms, old.missing_since_ms);
        known.all[at] = TableVersion { given_ms, missing_since_ms, ..new };
        Ok(())
    }

    /// Where the copy of a version lies.
    fn space(&self, version: &TableVersion) -> String {
        copy_space(&self.data_set, version)
    }
}

/// Returns the namespace of the blobs of a copy.
fn copy_space(data_set: &str, version: &TableVersion) -> String {
    let hash = version.hash.to_string();
    format!("{COPY_SPACE}/{data_set}-{}-{}", version.number, hash.get(..16).unwrap_or(&hash))
}
