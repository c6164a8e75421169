//! Rows that a finished model scores, read in the same way for the command line, programs and pipelines.

use quorate_protocols::workload::Schema;

use super::input_check::InputCheck;
use crate::error::LearnError;
use crate::rows::data::{Dataset, UnusableValues};
use crate::rows::expected::Expectations;
pub use crate::rows::units::MOST_LOST;
use crate::rows::units::find_reaches;
use crate::schema_file::SchemaDocument;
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
    /// [`LearnError::Data`] when a column is absent, has a text where numbers stand, or is mostly out of range or empty.
    pub fn read(table: &mut Table, schema: &Schema, own: &OwnColumns) -> Result<Self, LearnError> {
        let (data, mut check) = read_and_check(table, schema, own, &[])?;
        check.compare(table, &schema.columns, &Expectations::new(), &SchemaDocument::default());
        check.enforce(|_| None)?;
        Ok(Self { data, losses: check.losses, warnings: check.warnings })
    }
}

/// Implements [`RowsToScore::read`]. An unreadable cell of the `lenient` columns counts as missing.
pub(super) fn read_and_check(
    table: &mut Table,
    schema: &Schema,
    mapping: &OwnColumns,
    lenient: &[&str],
) -> Result<(Dataset, InputCheck), LearnError> {
    let units = mapping.warn_of_units(table);
    table.adapt(&mapping.for_table(table).of_rows(table, &schema.target))?;
    let absent = table.fill_absent_times(&schema.columns);
    let read = Dataset::to_score_leniently(table, schema, lenient)?;
    let mut check = InputCheck::new(table, schema, read.losses, find_reaches(&read.data));
    check.warnings = [table.notes(), &units, &absent, &check.warnings].concat();
    check.broken_cells = read.unreadable;
    Ok((read.data, check))
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity};

    use super::*;

    /// Returns a schema whose `amount` had no gaps in the training, unlike its `age`.
    fn make_schema() -> Schema {
        let amount = ColumnKind::Numeric { offset: 0.0, scale_log2: 7 };
        let age = ColumnKind::Measure {
            of: Quantity::Number,
            offset: 0.0,
            scale_log2: 7,
            missing: Missing::Marked,
        };
        let columns = vec![
            Column { name: "amount".into(), kind: amount },
            Column { name: "age".into(), kind: age },
        ];
        Schema { columns, target: "fraud".into(), classes: vec!["0".into(), "1".into()] }
    }

    fn check(rows: &str, lenient: &[&str]) -> Result<InputCheck, LearnError> {
        let mut table = Table::parse(format!("amount,age\n{rows}").as_bytes()).unwrap();
        Ok(read_and_check(&mut table, &make_schema(), &OwnColumns::default(), lenient)?.1)
    }

    #[test]
    fn unreadable_cells_and_new_gaps_are_broken_but_known_gaps_are_not() {
        let rows = "5,30\n,33\nopen,\n7,old\n8,41\n9,42\n";
        let mut found = check(rows, &["amount", "age"]).unwrap();
        let table = Table::parse(format!("amount,age\n{rows}").as_bytes()).unwrap();
        found.compare(&table, &make_schema().columns, &[].into(), &Default::default());
        assert_eq!(found.broken_cells, [("amount".to_owned(), 2), ("age".to_owned(), 1)].into());
        assert!(check(rows, &["amount"]).unwrap_err().to_string().contains("old"));
    }

    #[test]
    fn only_many_equal_numbers_give_a_warning() {
        let warn = |rows: String| check(&rows, &[]).unwrap().warnings;
        let zeros = "0,30\n0,31\n";
        assert_eq!(warn(zeros.repeat(149)), [""; 0]);
        assert_eq!(warn(zeros.repeat(150) + "20,30\n"), [""; 0]);
        assert_eq!(
            warn(zeros.repeat(150)),
            [
                "all 300 rows have the same number in amount. If it varied in the training, the scores are wrong; correct the export"
            ]
        );
    }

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
