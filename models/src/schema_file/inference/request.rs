//! Implements `quorate schema infer` for the program and for Python: the owner's flags, and the choice between noise and none.

use quorate_protocols::workload::Column;
use rand_chacha::ChaCha20Rng;

use super::histogram::draw_rng;
use super::identifiers::repeats::find_repeating_identifier;
use super::infer::{Hints, SENT_LEVEL_ROWS};
use super::noisy::{NoisySchema, infer_with_noise, list_counted_rows};
use super::review::{check_guesses, list_doubts};
use crate::error::LearnError;
use crate::remark::{InferenceReport, Remark};
use crate::schema_file::describe::infer_schema_file;
use crate::schema_file::{PartySchema, SchemaDocument};
use crate::table::{Formats, ReadOptions, Reading, Table, TableOrigin};

/// What an owner says of its table.
#[derive(Clone, Debug, Default, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchemaRequest {
    /// The column to predict.
    pub target: Option<String>,
    /// The columns that identify a row in a vertical job.
    pub identifiers: Vec<String>,
    /// The positive class.
    pub positive: Option<String>,
    /// The column with the number of rows for which each row stands.
    pub weight: Option<String>,
    /// The column that tells customers apart.
    pub customer: Option<String>,
    /// The keys in that column which stand for no customer.
    pub placeholders: Vec<String>,
    /// Whether a key with a large share of the rows is one customer.
    pub large_customers: bool,
    /// The columns that hold codes.
    pub categorical: Vec<String>,
    /// The columns that hold amounts or counts.
    pub numeric: Vec<String>,
    /// The columns to omit.
    pub ignore: Vec<String>,
    /// The columns to keep, although they seem to identify somebody.
    pub keep: Vec<String>,
    /// Whether to add no noise. One row can then decide a range or a kind.
    pub exact: bool,
}

/// A schema file, and what its owner should know.
#[derive(Debug)]
#[non_exhaustive]
pub struct InferredFile {
    /// The file.
    pub document: SchemaDocument,
    /// Its omissions may be sent with the file. Its remarks use the rows, so only the owner may see them.
    pub report: InferenceReport,
    /// Whether a party needs the file to use the table, because an identifier repeats in it.
    pub has_repeating_identifier: bool,
}

impl SchemaRequest {
    pub(super) const fn is_vertical(&self) -> bool {
        !self.identifiers.is_empty()
    }

    pub(super) fn to_hints(&self) -> Hints {
        let ignored = self.ignore.iter().chain(&self.weight).chain(&self.customer);
        Hints { categorical: self.categorical.clone(), ignored: ignored.cloned().collect() }
    }

    /// Reads a table and infers its schema file.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the remedy, if the table would be misread, is too small for the noise, or repeats an identifier
    /// that no flag explains.
    pub fn infer(
        &self,
        origin: &TableOrigin,
        options: ReadOptions,
    ) -> Result<InferredFile, LearnError> {
        self.infer_with_rng(origin, options, draw_rng)
    }

    pub(super) fn infer_with_rng(
        &self,
        origin: &TableOrigin,
        options: ReadOptions,
        draw_rng: impl FnOnce(&str) -> Result<ChaCha20Rng, LearnError>,
    ) -> Result<InferredFile, LearnError> {
        let target = self.target.as_deref();
        let options =
            PartySchema::prepare_reading(options, target, &self.identifiers, &self.to_hints());
        let mut options = options.keeping(self.customer.as_slice());
        let table = self.read(origin, &options)?;
        let exact = self.infer_exactly(&table)?;
        if self.exact {
            return Ok(exact);
        }
        self.reject_repeating_identifier(&table)?;
        let formats = self.choose_formats(&table, exact.document.formats)?;
        formats.complete(&mut options);
        let header = table.header().to_vec();
        let notes = Vec::from_iter(table.notes().iter().map(Remark::warning));
        drop(table);

        // The first reading lets a row decide how others are read, so it serves only the owner's checks and the formats.
        let names = header.iter().map(String::as_str).filter(|name| !name.is_empty());
        let table = self.read(origin, &options.expecting(Reading::ByCell, names))?;
        let noisy = infer_with_noise(&table, self, &mut draw_rng(table.name())?)?;
        check_guesses(&table, &exact, &noisy, self)?;
        let remarks = [notes, list_doubts(&table, &exact, &noisy)].concat();
        let NoisySchema { mut document, omitted, .. } = noisy;
        document.file.identifiers.clone_from(&self.identifiers);
        document.formats = formats;
        self.declare_customers(&mut document, &table)?;
        Ok(InferredFile { document, report: InferenceReport { omitted, remarks }, ..exact })
    }

    fn read(&self, origin: &TableOrigin, options: &ReadOptions) -> Result<Table, LearnError> {
        let mut table = origin.read(options)?;
        table.check_encoding()?;
        table.declare_numeric(&self.numeric, &self.categorical)?;
        Ok(table)
    }

    fn infer_exactly(&self, table: &Table) -> Result<InferredFile, LearnError> {
        let target = self.target.as_deref();
        let (mut document, mut report) =
            infer_schema_file(table, target, &self.identifiers, &self.to_hints(), &self.keep)?;
        // With noise, the positive class may be one that the table lacks.
        let is_named = self.exact || document.file.classes.len() == 2;
        if let Some(positive) = self.positive.as_ref().filter(|_| is_named) {
            document.file = document.file.finding(positive)?;
        }
        if let Some(name) = &self.weight {
            document.declare_weight(table, name)?;
        }
        self.declare_customers(&mut document, table)?;
        document.check_customers(table)?;
        report.remarks.splice(..0, table.notes().iter().map(Remark::warning));
        let has_repeating_identifier =
            !self.is_vertical() && find_repeating_identifier(table, &[]).is_some();
        Ok(InferredFile { document, report, has_repeating_identifier })
    }

    fn declare_customers(
        &self,
        document: &mut SchemaDocument,
        table: &Table,
    ) -> Result<(), LearnError> {
        document.placeholders.clone_from(&self.placeholders);
        document.large_customers = self.large_customers;
        self.customer.iter().try_for_each(|name| document.declare_customer(table, name))
    }

    fn reject_repeating_identifier(&self, table: &Table) -> Result<(), LearnError> {
        if self.is_vertical() || self.customer.is_some() {
            return Ok(());
        }
        let settled = [&self.ignore, &self.keep, &self.numeric].into_iter().flatten();
        let settled = Vec::from_iter(settled.chain(&self.target).chain(&self.weight).cloned());
        let Some(found) = find_repeating_identifier(table, &settled) else { return Ok(()) };
        Err(LearnError::Data(format!(
            "{found}. Add --customer {0}, so that epsilon covers all rows of a customer, or --ignore {0}, so that it covers \
             only single rows",
            found.column
        )))
    }

    /// Returns the declared formats, and those of the `shown` ones that many rows use.
    ///
    /// # Security
    /// Formats count as public, but the one fraction in a table of whole numbers should not add a line to the file.
    fn choose_formats(&self, table: &Table, shown: Formats) -> Result<Formats, LearnError> {
        let rows = list_counted_rows(table, self)?;
        let is_usual = |uses: fn(&Table, usize) -> bool| {
            rows.iter().filter(|row| uses(table, **row)).nth(SENT_LEVEL_ROWS - 1).is_some()
        };
        let decimal = shown.decimal.filter(|_| is_usual(Table::has_marked_number));
        let dates = shown.dates.filter(|_| is_usual(Table::has_ordered_date));
        Ok(Formats::of(table.options()).or(Formats { decimal, dates }))
    }
}

impl InferredFile {
    /// Returns what the file shows of its table.
    #[must_use]
    pub fn describe_disclosure(&self) -> String {
        let Some(epsilon) = self.document.epsilon else {
            return "This file has no noise: one row can decide a range or a kind, and one customer can add a level."
                .to_owned();
        };
        let unit = if self.document.customer.is_some() { "customer" } else { "row" };
        format!(
            "This file has noise, and costs each {unit} epsilon {epsilon}. Every further file that you send costs that again. \
             Only the columns' names and formats have no noise."
        )
    }

    pub(super) fn find_column(&self, name: &str) -> Option<&Column> {
        self.document.file.columns.iter().find(|column| column.name == name)
    }
}
