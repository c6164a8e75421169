//! Small changes of a table that the owner has agreed to show in one job.
//!
//! Such a change gets no version of its own. A new version would come after all later tables and separate the other parties'
//! tables from their companions. It could also pass for a companion of other changes, although it hides nothing.
//!
//! The changed table is stored for that job only. It replaces the version's copy once a sum has shown the change.
//!
//! # Security
//! A changed table that lacks columns of the copy never replaces it, because later changes in those columns would go unnoticed.
//! The missing columns cannot be taken from the copy either: rows without an id can be mismatched, which would show other rows.

use quorate_protocols::wire::{decode_own, encode};

use super::{TableMemory, TableVersion};
use crate::store::Batch;
use crate::table::Table;

/// Kind of the records with the changed table of a job, by the job's id.
pub(super) const AGREED: &str = "table-agreed";

impl TableMemory {
    /// Stores `table` as this job's variant of version `number`.
    pub(super) async fn keep_agreed(&self, number: u32, table: &Table) -> anyhow::Result<()> {
        let changed = self.keep(number, table, false).await?;
        Ok(self.store.commit(Batch::new().put_record(AGREED, &self.job, encode(&changed))).await?)
    }

    /// Returns this job's changed table, if it has one.
    pub(super) async fn agreed(&self) -> anyhow::Result<Option<TableVersion>> {
        let record = self.store.get_record(AGREED, &self.job).await?;
        Ok(record.map(|record| decode_own(&record)).transpose()?)
    }

    /// Ends the job's use of its changed table. Later jobs get that table only if this job `has_shown` the change.
    pub(crate) async fn end_job(&self, has_shown: bool) -> anyhow::Result<()> {
        let _turn = self.turn.lock().await;
        self.release_agreed(has_shown && self.seen_alone).await
    }

    /// Removes this job's changed table, which replaces the version's copy if the job `has_shown` it. The caller holds the turn.
    ///
    /// # Security
    /// A run that gives any other table must call this first. So while the record exists, all plaintexts come from its table.
    pub(super) async fn release_agreed(&self, has_shown: bool) -> anyhow::Result<()> {
        let Some(changed) = self.agreed().await? else { return Ok(()) };
        let mut known = self.versions().await?;
        // Another running job must keep its table to the end.
        let jobs = self.in_use().await?.iter().filter(|used| **used == changed.number).count();
        let old = known.all.iter_mut().find(|version| version.number == changed.number);
        // The copy has all columns of the changed table, so equal counts mean equal columns.
        let unused = match old.filter(|old| has_shown && jobs < 2 && old.columns == changed.columns)
        {
            Some(old) => {
                let new = TableVersion { given_ms: old.given_ms, erases: old.erases, ..changed };
                std::mem::replace(old, new)
            }
            None => changed,
        };
        // Equal tables share one copy.
        let mut needed = known.all.clone();
        for (job, record) in self.store.list_records(AGREED, "").await? {
            needed.extend(
                (job != self.job).then(|| decode_own::<TableVersion>(&record)).transpose()?,
            );
        }
        if needed
            .iter()
            .all(|version| (version.number, version.hash) != (unused.number, unused.hash))
        {
            known.garbage.push(self.space(&unused));
        }
        self.store_versions(known, Batch::new().del_record(AGREED, &self.job)).await
    }
}
