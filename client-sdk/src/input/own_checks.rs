//! What a party checks of its own table before and after a job.
//!
//! Every party stays away if its table lacks a format or an encoding. One with a schema file also stays away if over 80 % of its rows have the declared positive class; the others see only that it
//! is absent. With two classes, it also stops if rows with unknown labels outnumber those of the rarer class.

use quorate_models::internal::{LabelCheck, find_repeating_identifier};
use quorate_protocols::job::Protection;
use quorate_protocols::rejection::Code;

use super::data::DataSource;
use super::trainer::{CsvTrainer, expect_header};
use crate::error::PartyError;
use crate::learn::LearnError;
use crate::policy::owner_rules::OwnerRules;
use crate::table::{Reading, Table, exact_number};
use crate::work::off_thread;

/// Reads a party's table with the job's names, texts and units. `columns` locate the header of a table with unreadable rows.
///
/// # Errors
/// When the table cannot be read, or does not fit the party's schema file.
pub fn read_table<'a>(
    source: &DataSource,
    columns: impl IntoIterator<Item = &'a str>,
) -> Result<Table, LearnError> {
    let DataSource { origin, own, .. } = source;
    let columns: Vec<&str> = columns.into_iter().collect();
    let mut options = source.options.clone().using(columns.iter().copied(), own);
    options.rowless = true;
    let mut table = origin
        .read(&options)
        .or_else(|_| origin.read(&expect_header(origin, &options, Reading::ByRow)?))?;
    table.adapt(&own.for_table(&table))?;
    Ok(table)
}

/// Why a party joins no job with its table.
pub struct TableFault {
    /// The name of the cause, for programs.
    pub cause: &'static str,
    /// What is wrong, and the remedy.
    pub text: String,
}

impl TableFault {
    /// The cause if the table lacks a format or an encoding.
    pub const FORMATS: &str = "formats";
    /// The cause if most of a column has another sign or size than the schema file says.
    pub const OTHER_NUMBERS: &str = "other-numbers";
    /// The cause if an identifier repeats, and no schema file says whether it names the customers.
    pub const REPEATING_IDENTIFIER: &str = "repeating-identifier";

    /// Returns whether the fault keeps the party from a job of any kind.
    #[must_use]
    pub fn binds_every_job(&self) -> bool {
        self.cause != Self::REPEATING_IDENTIFIER
    }
}

/// Returns whether a file has a header. One without holds vectors, which have their own reader.
fn has_header(source: &DataSource) -> bool {
    let is_name = |name: &String| !name.is_empty() && exact_number(name).is_none();
    let columns = || source.origin.columns(&source.options);
    source.origin.file().is_none()
        || source.options.vector.is_empty()
            && columns().is_ok_and(|own| own.header().iter().any(is_name))
}

/// Returns whether a table holds a network's payments or a bank's accounts, in which identifiers repeat by design.
fn is_payments_file(table: &Table) -> bool {
    let has_columns = |names: &[&str]| names.iter().all(|name| table.position(name).is_ok());
    has_columns(&["sender_bank", "receiver_bank", "ordering_account", "beneficiary_account"])
        || has_columns(&["account", "name", "flag"])
}

/// Returns why the party must join no job, by its owner's `rules` alone: the table lacks a format or
/// an encoding, an identifier repeats without a schema file, over a tenth of the rows are of other months, nearly all labels are positive, or many are unknown.
///
/// # Errors
/// When the rules contradict the decision. A job reports a table that cannot be read.
pub async fn find_table_fault(
    mut source: DataSource,
    rules: &OwnerRules,
) -> Result<Option<TableFault>, PartyError> {
    let (reading, labels) =
        (rules.to_reading()?, rules.own_schema().and_then(|own| LabelCheck::of(own)));
    let schema = rules.own_schema().cloned();
    // Such a party does not know its job yet. If it gets one over the table, `TableCheck` stops it.
    let allows_payments = rules.allows_any_job() || rules.consents_to(Protection::Payments);
    let awaits_payments = rules.auto_join && allows_payments;
    reading.apply(&mut source.options, &mut source.own);
    off_thread(move || {
        if !has_header(&source) {
            return None;
        }
        let table = read_table(&source, labels.iter().map(LabelCheck::target)).ok()?;
        if let Err(error) = table.check_formats() {
            return Some(TableFault {
                cause: TableFault::FORMATS,
                text: format!("{error}. Nothing was sent"),
            });
        }
        if schema.is_none()
            && !(awaits_payments && is_payments_file(&table))
            && let Some(text) = describe_repeating_identifier(&table)
        {
            return Some(TableFault { cause: TableFault::REPEATING_IDENTIFIER, text });
        }
        if let Some(fault) = schema.and_then(|own| own.find_other_numbers(&table)) {
            let text =
                format!("{fault}. If the table is right, infer that file again. Nothing was sent");
            return Some(TableFault { cause: TableFault::OTHER_NUMBERS, text });
        }
        let others = table.count_other_months().filter(|(others, _)| 9 * others > table.rows());
        if let Some((_, note)) = others {
            let text = format!(
                "{note}. Nothing was sent. Export only those months, name the last one as the data \
                 set, or change the window with `quorate party decide --window`"
            );
            return Some(TableFault { cause: "other-months", text });
        }
        Some(TableFault { cause: "reversed-labels", text: labels?.find_fault(&table)? })
    })
    .await
}

/// Describes an identifier that repeats in a table without a schema file, and the remedy.
pub(super) fn describe_repeating_identifier(table: &Table) -> Option<String> {
    let found = find_repeating_identifier(table, &[])?;
    Some(format!(
        "{found}. Nothing was sent. Pass your schema file with --schema. Infer it with --customer {0}, so that epsilon \
         covers all rows of a customer, or with --ignore {0}, so that it covers only single rows",
        found.column
    ))
}

/// Returns why none of the rows that `trainer` has read counts in its job.
pub(crate) fn describe_lost_rows(trainer: &CsvTrainer, rules: &OwnerRules) -> Option<String> {
    let none = "no row of this party counts in it, because its table has no row with a label of the job; correct the table";
    let has_no_rows = trainer.has_no_rows(rules.own_schema().map(AsRef::as_ref));
    trainer.lost().or(has_no_rows.then_some(none)).map(str::to_owned)
}

/// Returns a function that adds a column that `trainer` cannot read to a refusal of the differencing guard.
///
/// A faulty export looks like a changed table, and the owner should correct it instead of consenting.
pub(crate) fn blame_unread_column(
    trainer: &CsvTrainer,
) -> impl FnOnce(PartyError) -> PartyError + use<> {
    let unread = trainer.unread_column().map(str::to_owned);
    move |mut error| {
        if let (PartyError::Refused(why), Some(fault)) = (&mut error, unread)
            && why.code == Code::NoCompanions
        {
            why.detail = format!("{}. The change may be this fault: {fault}", why.detail);
        }
        error
    }
}
