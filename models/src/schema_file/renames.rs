//! Selects the `rename` lines of a schema file that apply to one table.
//!
//! A party keeps one schema file while its exports change. An older file may therefore still have the job's name for a column.

use crate::table::{OwnColumns, Table, name_key};

impl OwnColumns {
    /// Returns these rules without the renamings that `table` does not need.
    ///
    /// A renaming is not needed if the table lacks its column but has the job's column, under the job's name or through
    /// another renaming. The result depends only on the column names.
    #[must_use]
    pub fn for_table(&self, table: &Table) -> Self {
        let has = |name: &str| table.position(name).is_ok();
        let is_renamed = |name: &str| self.rename.keys().any(|own| name_key(own) == name_key(name));
        let is_supplied = |column: &str| {
            let mut lines = self.rename.iter();
            (has(column) && !is_renamed(column))
                || lines.any(|(own, job)| name_key(job) == name_key(column) && has(own))
        };
        let mut needed = self.clone();
        needed.rename.retain(|own, job| has(own) || !is_supplied(job));
        needed
    }

    /// Warns about each `units` line that may have been written for a column that `table` does not have.
    #[must_use]
    pub fn warn_of_units(&self, table: &Table) -> Vec<String> {
        if self.units.is_empty() {
            return Vec::new();
        }
        let needed = self.for_table(table);
        let skipped = self.rename.iter().filter(|(own, _)| !needed.rename.contains_key(*own));
        let warnings = skipped.filter_map(|(own, job)| {
            let (_, unit) = self.units.iter().find(|(name, _)| name_key(name) == name_key(job))?;
            let used = needed.name_in_table(job);
            Some(format!(
                "the table has no column {own:?}, so {used:?} is read instead and multiplied by {unit} (`units`). If that \
                 column has another unit, use a separate schema file for this table"
            ))
        });
        warnings.collect()
    }
}
