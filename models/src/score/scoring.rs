//! Rows that a finished model scores, read in the same way for the command line, programs and pipelines.

use quorate_protocols::workload::Schema;

use super::input_check::InputCheck;
use crate::error::LearnError;
use crate::rows::data::{Dataset, UnusableValues};
pub use crate::rows::units::MOST_LOST;
use crate::rows::units::find_reaches;
use crate::table::{OwnColumns, Table};

/// What to do about a column that loses much.
pub const OTHERWISE: &str = "If the file uses different units or values than the job, declare them in a schema \
    file (`units`, `values`)";

/// Rows to be scored, and what their owner should know.
#[derive(Debug)]
pub struct RowsToScore {
    /// The rows, as the model reads them.
    pub data: Dataset,
    /// What of their values the model has no place for, column by column.
    pub losses: Vec<UnusableValues>,
    /// What was assumed, left out or lost, as sentences.
    pub warnings: Vec<String>,
}

impl RowsToScore {
    /// Reads the rows of `table` by the names, texts and units of the model. `own` says what the table calls otherwise. Rows
    /// need no label, so what `own` says of the target counts only if the table has that column.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is absent, or has a text where numbers stand.
    pub fn read(table: &mut Table, schema: &Schema, own: &OwnColumns) -> Result<Self, LearnError> {
        let units = own.warn_of_units(table);
        table.adapt(&own.for_table(table).of_rows(table, &schema.target))?;
        let absent = table.fill_absent_times(&schema.columns);
        let rows: Vec<usize> = (0..table.rows()).collect();
        let (data, losses) = Dataset::to_score(table, schema, &rows)?;
        let InputCheck { losses, warnings, .. } =
            InputCheck::new(table, schema, losses, find_reaches(&data));
        let warnings = [table.notes(), &units, &absent, &warnings].concat();
        Ok(Self { data, losses, warnings })
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{Column, ColumnKind};

    use super::*;

    #[test]
    fn rows_without_a_label_are_scored_with_the_lines_of_their_own_file() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 4 };
        let columns = vec![Column { name: "income".into(), kind }];
        let classes = vec!["0".into(), "1".into()];
        let schema = Schema { columns, target: "fraud".into(), classes };
        let names = [("Betrug", "fraud"), ("Einkommen", "income")];
        let own = OwnColumns {
            rename: names.map(|(own, job)| (own.into(), job.into())).into(),
            values: [("fraud".into(), [("F".into(), "1".into())].into())].into(),
            ..OwnColumns::default()
        };
        let read = |text: &str| {
            let mut table = Table::parse(text.as_bytes()).unwrap();
            RowsToScore::read(&mut table, &schema, &own)
        };
        let labelled = read("Einkommen,Betrug\n8,F\n99,F\n").unwrap();
        let without = read("Einkommen\n8\n99\n").unwrap();
        assert!(labelled.data == without.data && labelled.warnings == without.warnings);
        assert!(without.warnings[0].contains("column income: 1 of 2"), "{:?}", without.warnings);
        assert!(read("Betrug\nF\n").unwrap_err().to_string().contains("Einkommen"));
    }
}
