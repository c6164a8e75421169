//! Defines where a party's table comes from, and how it gets the job's names, formats and units.

use std::path::PathBuf;

use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Schema, VerticalSpec};

use super::checks::check_names;
use super::columns::{hides_labels, vertical_names};
use super::data::{CheckedInput, PartyData};
use super::reader::JobReader;
use crate::event::PartyEvent;
use crate::learn::LearnError;
use crate::policy::decision::OwnReading;
use crate::ports::compute;
use crate::schema_file::SchemaDocument;
use crate::table::{OwnColumns, ReadOptions, Reading, Table, TableOrigin};

/// A party's table, and how it is to be read.
#[derive(Clone)]
pub struct DataSource {
    /// Where it comes from.
    pub origin: TableOrigin,
    /// What is known about it.
    pub options: ReadOptions,
    /// What it calls otherwise than the job.
    pub own: OwnColumns,
    /// The largest share of a column's values that may be beyond the job's range or none of its
    /// levels. With more, no row counts in a job without noise, and a vertical party leaves. The default
    /// is infinite, which in a job that only scores means a scorer's default limits.
    pub most_lost: f64,
    /// Rows behind each vector of a job of means.
    pub weight: u64,
    /// Payments to score at most.
    pub score: usize,
}

impl From<TableOrigin> for DataSource {
    fn from(origin: TableOrigin) -> Self {
        Self {
            origin,
            options: ReadOptions::default(),
            own: OwnColumns::default(),
            most_lost: f64::INFINITY,
            weight: 1,
            score: usize::MAX,
        }
    }
}

impl From<PathBuf> for DataSource {
    fn from(file: PathBuf) -> Self {
        TableOrigin::File(file).into()
    }
}

/// A table with the job's names, texts and units.
pub(super) struct AdaptedTable {
    pub(super) table: Table,
    /// Warnings about the owner's units, which only the table as it was written can show.
    pub(super) unit_warnings: Vec<String>,
}

impl DataSource {
    /// Returns the same table with the formats, zones, names, texts and units of the owner's `schema`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_schema(self, schema: &SchemaDocument) -> Self {
        Self { options: schema.declare_formats(self.options), own: schema.file.own(), ..self }
    }

    /// As [`DataSource::with_schema`], with the columns that locate the header, and the customers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_whole_schema(self, schema: &SchemaDocument) -> Self {
        let mut source = self.with_schema(schema);
        source.options = schema.declare_columns(source.options);
        source
    }

    /// Returns the same table as the owner's rules make a party read it.
    pub(crate) fn under(mut self, reading: &OwnReading) -> Self {
        self.options = self.options.keeping_months(reading.months.clone());
        let Some(schema) = &reading.schema else { return self };
        self.options = schema.declare_columns(self.options);
        if reading.is_decided { self.with_schema(schema) } else { self }
    }

    /// Returns the share of unusable values that the owner has set, if any.
    pub(crate) fn find_limit(&self) -> Option<f64> {
        Some(self.most_lost).filter(|share| share.is_finite())
    }

    /// Returns the table's columns under the job's names, without a row.
    pub(super) fn read_columns(&self, options: &ReadOptions) -> Result<Table, LearnError> {
        Ok(self.adapt(self.origin.columns(options)?)?.table)
    }

    /// Reads the rows for work on the party's own machine. `columns` are decoded at once.
    ///
    /// # Errors
    /// When the table cannot be read, or does not fit the party's schema file.
    #[doc(hidden)]
    pub fn read_table<'a>(
        &self,
        columns: impl IntoIterator<Item = &'a str>,
    ) -> Result<Table, LearnError> {
        let options = self.choose_columns(columns);
        let table = self
            .origin
            .read(&options)
            .or_else(|_| self.read_below_header(&options, Reading::ByRow))?;
        Ok(self.adapt(table)?.table)
    }

    /// Reads the rows by the rules of a job over this `schema`. A row that cannot be read is left out: the other parties would see
    /// it if this one left because of a row.
    pub(super) fn read_job_rows(
        &self,
        schema: &Schema,
        has_noise: bool,
    ) -> Result<AdaptedTable, LearnError> {
        let options = self.choose_columns(schema.column_names().map(String::as_str)).deferring();
        if has_noise {
            return self.adapt(self.read_below_header(&options, Reading::ByCell)?);
        }
        let has_names = |table: &Table| {
            let names = self.own.for_table(table);
            schema
                .column_names()
                .all(|name| table.source_position(&names.supplied_name(name)).is_ok())
        };
        let table = self.origin.read(&options).or_else(|refused| {
            self.read_below_header(&options, Reading::ByRow).ok().filter(has_names).ok_or(refused)
        });
        self.adapt(table?)
    }

    /// Reads the rows of the party `name` in a vertical job.
    ///
    /// # Security
    /// With label noise, one label must not change how any other cell is read. So the header determines the separator and the
    /// sheet, and the target is isolated before the first row is parsed.
    pub(super) fn read_vertical(
        &self,
        spec: &VerticalSpec,
        name: &Name,
    ) -> Result<AdaptedTable, LearnError> {
        // Identifiers are compared as texts, whatever they look like.
        let mut options = self
            .choose_columns(vertical_names(spec, name).map(String::as_str))
            .keeping(&spec.identifiers);
        if hides_labels(spec, name) {
            options = expect_header(&self.origin, &options, Reading::ByRow)?;
            let renames = if self.own.rename.is_empty() {
                OwnColumns::default()
            } else {
                self.own.for_table(&self.origin.columns(&options)?)
            };
            options = options.isolating([renames.name_in_table(&spec.target)]);
        }
        self.adapt(self.origin.read(&options)?)
    }

    /// Returns whether the table has the columns that a job asks of the party `name`. Reads no rows.
    ///
    /// # Errors
    /// The column that is missing, or why there are none.
    pub async fn has_columns(self, name: &Name, manifest: &Manifest) -> anyhow::Result<()> {
        let name = name.clone();
        let manifest = manifest.clone();
        compute(move || check_names(&self, &name, &manifest)).await?
    }

    /// Returns the table as the job of `manifest` wants it of the party `name`, and what its owner should know.
    ///
    /// # Errors
    /// A missing column, or a file that cannot be read.
    pub async fn read(
        self,
        name: &Name,
        manifest: &Manifest,
    ) -> anyhow::Result<(PartyData, Vec<PartyEvent>)> {
        let reader = JobReader::new(self, name, manifest);
        let CheckedInput { input, remarks } = reader.read_rows().await?;
        Ok((input.into(), remarks.iter().map(PartyEvent::from).collect()))
    }

    fn choose_columns<'a>(&self, columns: impl IntoIterator<Item = &'a str>) -> ReadOptions {
        let mut options = self.options.clone().using(columns, &self.own);
        options.rowless = true;
        options
    }

    fn read_below_header(
        &self,
        options: &ReadOptions,
        reading: Reading,
    ) -> Result<Table, LearnError> {
        self.origin.read(&expect_header(&self.origin, options, reading)?)
    }

    fn adapt(&self, mut table: Table) -> Result<AdaptedTable, LearnError> {
        let unit_warnings = self.own.warn_of_units(&table);
        table.adapt(&self.own.for_table(&table))?;
        Ok(AdaptedTable { table, unit_warnings })
    }
}

/// Returns `options` that read the rows below [the header](TableOrigin::find_header).
///
/// # Errors
/// When the table has no header.
pub fn expect_header(
    origin: &TableOrigin,
    options: &ReadOptions,
    reading: Reading,
) -> Result<ReadOptions, LearnError> {
    let names = origin.find_header(options)?;
    Ok(options.clone().expecting(reading, names.iter().map(String::as_str)))
}
