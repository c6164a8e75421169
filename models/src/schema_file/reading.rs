//! Reads a table by its owner's schema file, for every command that runs without a job.

use std::collections::BTreeSet;

use super::{PartySchema, SchemaDocument};
use crate::error::LearnError;
use crate::rows::data::UnusableValues;
use crate::table::sketch::RowSelection;
use crate::table::{CellValue, ReadOptions, Table, TableOrigin, name_key};
use crate::words::key;

/// Share of negative values that a range from 0 tolerates, as for refunds.
const MOST_NEGATIVE: f64 = 0.1;

impl RowSelection {
    /// Returns the selection of a party's own schema file, if that names a target.
    #[must_use]
    pub fn of_own(schema: &PartySchema) -> Option<Self> {
        let PartySchema { target, classes, columns, .. } = schema.adapted();
        Some(Self::new(target?, classes, &columns))
    }
}

impl SchemaDocument {
    /// Returns a table with the job's names, texts, units and zones, and warnings beyond its
    /// [notes](Table::notes). It need not have the `target`. Unless all columns are needed, `used` names them.
    ///
    /// # Errors
    /// When the table cannot be read, or lacks a column that this file maps.
    #[doc(hidden)]
    pub fn read_table(
        &self,
        origin: &TableOrigin,
        options: ReadOptions,
        target: &str,
        used: Option<Vec<&str>>,
    ) -> Result<(Table, Vec<String>), LearnError> {
        let (own, mut options) =
            (self.file.own(), self.declare_columns(self.declare_formats(options)));
        if let Some(used) = used {
            options = options.using(used, &own);
        }
        let mut table = origin.read(&options)?;
        let mut warnings = own.warn_of_units(&table);
        table.adapt(&own.for_table(&table).of_rows(&table, target))?;
        warnings.extend(self.doubt_signs(&table));
        Ok((table, warnings))
    }

    /// Returns the job's name for a column, which may already have it.
    #[doc(hidden)]
    #[must_use]
    pub fn name_in_job(&self, table: &Table, column: &str) -> String {
        let renamed = self.file.map_names()(column);
        if table.position(column).is_ok() { column.to_owned() } else { renamed }
    }

    /// Returns whether the file excludes a column from all models. `column` is the job's name.
    pub(crate) fn excludes(&self, column: &str) -> bool {
        let ignored =
            self.file.ignore.iter().filter(|(_, is_out)| **is_out).map(|(name, _)| name.clone());
        let mut excluded = ignored.chain(self.find_customer());
        excluded.any(|name| name_key(&name) == name_key(column))
    }

    /// Returns the job's names of the inputs whose range begins at 0.
    pub(crate) fn list_unsigned(&self) -> BTreeSet<String> {
        let inputs = self.adapt_inputs().into_iter();
        inputs.filter(|(_, traits)| traits.starts_at_0).map(|(column, _)| column.name).collect()
    }

    /// Returns the columns whose range begins at 0, but which have many negative values.
    ///
    /// A job's range is symmetric, so it would take these values without a word.
    pub(crate) fn count_negative(&self, table: &Table) -> Vec<UnusableValues> {
        let count = |column: String| {
            let numbers = table.numbers(table.position(&column).ok()?).ok()?;
            let is_negative = |row: &usize| matches!(numbers.get(*row), CellValue::Number(..0.0));
            let (rows, clipped) = (table.rows(), (0..table.rows()).filter(is_negative).count());
            let loss = UnusableValues { column, rows, clipped, ..UnusableValues::default() };
            (loss.share() > MOST_NEGATIVE).then_some(loss)
        };
        self.list_unsigned().into_iter().filter_map(count).collect()
    }

    /// Returns a sentence for each column whose sign contradicts this file. `table` has the job's names.
    #[doc(hidden)]
    #[must_use]
    pub fn doubt_signs(&self, table: &Table) -> Vec<String> {
        let describe = |UnusableValues { column, rows, clipped, .. }| {
            format!(
                "column {column}: {clipped} of {rows} values are negative, but the schema file says min = 0. If the table \
                 writes them with the opposite sign, add `units.{} = -1` to that file",
                key(&column)
            )
        };
        self.count_negative(table).into_iter().map(describe).collect()
    }
}
