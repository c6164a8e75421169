//! Warns a party's owner about rows that the party already supplied under another data set name.
//!
//! The differencing guard compares only tables of one data set, so a new or mistyped name turns it off for those rows.
//!
//! # Security
//! Only the owner sees the warning. The party takes part whatever the comparison finds, and even if the comparison fails.

use quorate_protocols::wire::decode_own;

use super::{TABLES, TableMemory, TableVersion, Versions};
use crate::table::{Table, TableCopyDecoder};

impl TableMemory {
    /// Returns a warning if many rows of `table` are in an earlier copy of another data set.
    pub(super) async fn warn_of_overlap(&self, table: &Table) -> Option<String> {
        let found = self.find_overlap(table).await;
        let found = found.inspect_err(
            |error| tracing::warn!(%error, "cannot compare the table with other data sets"),
        );
        let (rows, other) = found.ok()??;
        Some(format!(
            "{rows} of the {} rows were already supplied as data set {other:?}, but this job uses data set {:?}. The \
             differencing guard does not compare data sets, so subtracting two results can reveal your rows. If the name is a \
             mistake, use --data-set {other}. The store's copy of {other:?} also keeps rows that you have deleted since; see \
             `quorate party erase-copies`",
            table.rows(),
            self.data_set
        ))
    }

    /// Returns the largest number of rows that `table` shares with another data set, and the name of that data set.
    async fn find_overlap(&self, table: &Table) -> anyhow::Result<Option<(usize, String)>> {
        let mut names = self.store.list_keys(TABLES, "").await?;
        names.retain(|name| *name != self.data_set);
        if names.is_empty() || table.rows() == 0 {
            return Ok(None);
        }
        let (own, hash) = (self.versions().await?, table.hash_copy());
        let supplied_ms = own.all.iter().find(|own| own.hash == hash).map(|own| own.given_ms);
        let mut most: Option<(usize, String)> = None;
        for data_set in names {
            let Some(record) = self.store.get_record(TABLES, &data_set).await? else { continue };
            let mut copies = decode_own::<Versions>(&record)?.all;
            // The name under which the rows came first is the right one.
            copies.retain(|copy| supplied_ms.is_none_or(|ms| copy.given_ms < ms));
            let other = Self { data_set, ..self.clone() };
            let rows = match copies.last() {
                _ if copies.iter().any(|copy| copy.hash == hash) => table.rows(),
                // Reading a copy of every data set takes long, so only a new table is compared row by row.
                Some(latest) if supplied_ms.is_none() => other.count_shared(latest, table).await?,
                _ => 0,
            };
            if rows > most.as_ref().map_or(0, |(rows, _)| *rows) {
                most = Some((rows, other.data_set));
            }
        }
        Ok(most)
    }

    /// Counts the rows of `table` that the copy of `version` has too. Returns 0 if the tables share few rows or few columns.
    async fn count_shared(&self, version: &TableVersion, table: &Table) -> anyhow::Result<usize> {
        let ((reader, chunks), mut decoder) = (self.open(version)?, TableCopyDecoder::default());
        for index in chunks {
            decoder.push(&reader.chunk(index).await?);
        }
        let copy = decoder.finish(table.options())?;
        let common = copy.count_shared_columns(table);
        let is_comparable = 2 * common > copy.header().len().min(table.header().len());
        Ok(if is_comparable { copy.count_shared_rows(table) } else { 0 })
    }
}
