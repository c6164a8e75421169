//! Infers and merges schemas. `inference` infers one from a table, and `agreement` merges those of the parties.
//!
//! Each party writes a schema file from its own table, by default with noise, and sends it to whoever
//! creates the job. Where files contradict each other, [`agree_on`] says which line settles it in which file.
//! That line stays with the party, whose data are read by it.

pub(crate) mod agreement;
mod customer;
pub(crate) mod describe;
pub(crate) mod document;
pub(crate) mod inference;
pub(crate) mod keys;
pub(crate) mod ranges;
pub(crate) mod reading;
mod renames;
mod scales;
mod target;
mod weight;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use quorate_protocols::internal::{self, LONGEST_LINE, OPEN_SCALE, decode_text, power_above};
use quorate_protocols::workload::{Column, ColumnKind, MAX_LEVELS, Schema};
use serde::{Deserialize, Serialize};

use crate::error::LearnError;
use crate::remark::InferenceReport;
use crate::rows::positive::{PositiveClass, choose_positive};
use crate::schema_file::inference::infer::{
    Hints, INFERRED_LEVELS, LeftOut, infer_sent_columns, infer_sent_schema, into_released,
};
use crate::table::{
    OwnColumns, ReadOptions, Reading, Table, TextMap, TimePart, find_twin_spellings, name_key,
    one_line,
};
pub use agreement::{SchemaCheck, agree_on};
pub use document::SchemaDocument;
pub use inference::request::{InferredFile, SchemaRequest};
pub use inference::{identifiers, infer};
use keys::SchemaKeys;

/// What a party tells of its columns; as a TOML file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(from = "SchemaKeys", deny_unknown_fields)]
pub struct PartySchema {
    /// Name of the column to predict, if the party has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Values of the target. Default: `[]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub classes: Vec<String>,
    /// The positive class, such as `"fraud"`. Limits: one of two classes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positive: Option<String>,
    /// Columns that identify a row, in vertical jobs. Default: `[]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identifiers: Vec<String>,
    /// Feature columns.
    pub columns: Vec<Column>,
    /// Feature columns to leave out of the job, for example `ignore.branch = true`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ignore: BTreeMap<String, bool>,
    /// The job's name for each column that your table names differently, for example `rename.Betrag = "amount"`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rename: BTreeMap<String, String>,
    /// The job's text for each of your texts, by the job's column name, for example `values.sex = { M = "male" }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, BTreeMap<String, String>>,
    /// The value of one of your units in the job's unit, by the job's column name, for example `units.amount = 0.01`.
    /// Limits: not 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub units: BTreeMap<String, f64>,
}

/// What keeps files from one schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Conflict {
    /// The column.
    pub column: String,
    /// The parties that differ from the others.
    pub parties: Vec<String>,
    /// How.
    pub what: String,
    /// What settles it: a line for the files of these parties.
    pub line: String,
}

/// A schema that several files agree on.
#[derive(Clone, Debug, PartialEq)]
pub struct AgreedSchema {
    /// The schema.
    pub schema: Schema,
    /// What their owners may want to look at, as sentences.
    pub notes: Vec<String>,
}

/// The text of a file that people write, as their editor has saved it: in UTF-8 or, with a mark at its start, in UTF-16.
///
/// # Errors
/// Failures of the file system, and what is in another encoding.
pub fn read_text(path: &Path) -> io::Result<String> {
    const MAX_BYTES: u64 = 8 << 20;
    let mut bytes = Vec::new();
    io::Read::read_to_end(
        &mut io::Read::take(std::fs::File::open(path)?, MAX_BYTES + 1),
        &mut bytes,
    )?;
    if bytes.len() as u64 > MAX_BYTES {
        let why = "it is larger than 8 MiB, the limit for job and schema files; check that it is the right file";
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    decode_text(&bytes).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

/// Returns the error unchanged if it is short. Otherwise returns its position and both ends of its message, because TOML
/// errors quote lines, keys and values of any length.
#[must_use]
pub fn shorten_toml_error(error: toml::de::Error) -> toml::de::Error {
    let short = internal::shorten_toml_error(&error.to_string(), error.message());
    short.map_or(error, serde::de::Error::custom)
}

impl SchemaKeys {
    fn parse(text: &str, shown: &str) -> Result<Self, LearnError> {
        let unfit = |why: &str| LearnError::Data(format!("{shown} is not a schema file: {why}"));
        let keys = toml::from_str(text).map_err(|error| {
            // It shows the line, which can be a whole model.
            let short = |line: &str| line.chars().take(LONGEST_LINE).collect::<String>();
            let why: Vec<String> =
                shorten_toml_error(error).to_string().lines().map(short).collect();
            unfit(&why.join("\n"))
        })?;
        let written: toml::Table = toml::from_str(text).unwrap_or_default();
        if ["columns", "rename", "values", "units", "zones", "decimal", "dates"]
            .iter()
            .any(|key| written.contains_key(*key))
        {
            return Ok(keys);
        }
        Err(unfit("it has no columns; write one with `quorate schema infer`"))
    }
}

impl PartySchema {
    /// Reads a file.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] with the line that is wrong.
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        Ok(SchemaDocument::read(path)?.file)
    }

    /// Returns the options with which to read a table for [`PartySchema::infer`].
    ///
    /// # Security
    /// A schema with identifiers is for vertical jobs, in which no label may decide a feature's public range. A numeric
    /// target has no classes and is passed as an ignored column, so ignored columns are isolated too.
    #[must_use]
    pub fn prepare_reading(
        options: ReadOptions,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
    ) -> ReadOptions {
        // Read as numbers, `1` and `01` would merge unnoticed.
        let options = options.keeping(&hints.categorical);
        if identifiers.is_empty() {
            return options.keeping(&Vec::from_iter(target.map(str::to_owned)));
        }
        let ignored = hints.ignored.iter().map(String::as_str);
        let options = options.keeping(identifiers).isolating(ignored.chain(target));
        if target.is_none() {
            return options;
        }
        options.expecting(Reading::ByRow, identifiers.iter().map(String::as_str).chain(target))
    }

    /// Returns the exact schema of a table, the columns that are no features, and notes for its owner. Without a
    /// `target` there are no classes.
    ///
    /// # Security
    /// The schema has no noise, so one row can decide a range or a kind. [`SchemaRequest::infer`] adds noise.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming the column.
    pub fn infer(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        Self::infer_keeping(table, target, identifiers, hints, &[])
    }

    /// As [`PartySchema::infer`], with columns to keep though they look as if they identified people or accounts.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming the column.
    pub fn infer_keeping(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
        kept: &[String],
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        let (file, report) = Self::infer_with_report(table, target, identifiers, hints, kept)?;
        let (left_out, notes) = into_released(report);
        Ok((file, left_out, notes))
    }

    fn infer_with_report(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
        kept: &[String],
    ) -> Result<(Self, InferenceReport), LearnError> {
        for name in identifiers {
            table.position(name)?;
        }
        let hints = Hints {
            ignored: hints.ignored.iter().chain(identifiers).cloned().collect(),
            ..hints.clone()
        };
        let identifiers = identifiers.to_vec();
        let Some(target) = target else {
            let most_levels = if identifiers.is_empty() { MAX_LEVELS } else { INFERRED_LEVELS };
            let (columns, report) = infer_sent_columns(table, None, &hints, kept, most_levels)?;
            return Ok((Self { identifiers, columns, ..Self::default() }, report));
        };
        // Vertical jobs score the rows without a label.
        let gaps = !identifiers.is_empty();
        let (schema, report) = infer_sent_schema(table, target, &hints, gaps, kept)?;
        Ok((Self { identifiers, ..Self::from(schema) }, report))
    }

    /// The file with another class to find than the default.
    ///
    /// # Errors
    /// [`LearnError::Data`] when it is none of two classes.
    pub fn finding(mut self, positive: &str) -> Result<Self, LearnError> {
        let found = choose_positive(&mut self.classes, Some(positive), &[])?;
        self.positive = found.map(|found| found.class);
        Ok(self)
    }

    /// What the party's data call otherwise than the job.
    #[must_use]
    pub fn own(&self) -> OwnColumns {
        let complete = |column: &String| (column.clone(), self.complete_values(column));
        let values = self.values.keys().map(complete).collect();
        OwnColumns { rename: self.rename.clone(), values, units: self.units.clone() }
    }

    /// Returns the `values` line of a job's column. Listed levels that only their spelling keeps apart stay as they are.
    fn complete_values(&self, column: &str) -> BTreeMap<String, String> {
        let key = name_key(column);
        let Some((_, line)) = self.values.iter().find(|(name, _)| name_key(name) == key) else {
            return BTreeMap::new();
        };
        let renamed = self.map_names();
        let listed = self.columns.iter().filter(|listed| name_key(&renamed(&listed.name)) == key);
        let levels = listed.flat_map(|listed| listed.kind.levels());
        let mut line = line.clone();
        for level in find_twin_spellings(levels) {
            line.entry(level.clone()).or_insert_with(|| level.clone());
        }
        line
    }

    /// Returns the schema of a job on tables that fit this file, and which of two classes the job looks for.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the file has no target, or `positive` names none of two classes.
    pub fn to_schema(&self) -> Result<(Schema, Option<PositiveClass>), LearnError> {
        let Self { target, mut classes, columns, .. } = self.adapted();
        let target = target.ok_or_else(|| {
            LearnError::Data("the schema has no target: infer it with --target COLUMN".to_owned())
        })?;
        let positive =
            choose_positive(&mut classes, self.positive_in_job(&target).as_deref(), &[])?;
        Ok((Schema { columns, target, classes }, positive))
    }

    /// The class that the file names as the one to find, as the job writes it.
    fn positive_in_job(&self, target: &str) -> Option<String> {
        let named = self.positive.as_ref()?;
        self.in_job(target, std::slice::from_ref(named)).pop()
    }

    /// The texts of a column as the job writes them.
    fn in_job(&self, column: &str, texts: &[String]) -> Vec<String> {
        let line = self.complete_values(column);
        let job_texts = TextMap::new(&line);
        let mut seen = BTreeSet::new();
        let texts = texts.iter().map(|text| job_texts.find(text).unwrap_or(text));
        texts.filter(|text| seen.insert(*text)).cloned().collect()
    }

    /// Returns the function that gives the job's name for one of the party's.
    fn map_names(&self) -> impl Fn(&str) -> String {
        let rename: BTreeMap<String, &String> =
            self.rename.iter().map(|(own, job)| (name_key(own), job)).collect();
        // A job takes no name over several lines.
        move |name| {
            one_line(rename.get(&name_key(name)).map_or(name, |job| job.as_str())).into_owned()
        }
    }

    /// Returns each column that is not ignored: the party's name for it, and the column with the job's name, levels and unit.
    fn adapt_columns(&self) -> impl Iterator<Item = (&str, Column)> {
        let renamed = self.map_names();
        let ignored: BTreeSet<String> =
            self.ignore.iter().filter(|(_, out)| **out).map(|(name, _)| name_key(name)).collect();
        self.columns.iter().filter_map(move |column| {
            let mut name = renamed(&column.name);
            // A derived column follows the lines about its source.
            if let Some((source, part)) = TimePart::split_inferred(column) {
                let source = renamed(source);
                if ignored.contains(&name_key(&source)) {
                    return None;
                }
                if !self.rename.keys().any(|own| name_key(own) == name_key(&column.name)) {
                    name = part.name(&source);
                }
            }
            if ignored.contains(&name_key(&name)) {
                return None;
            }
            let kind = match &column.kind {
                ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
                    let mut levels = self.in_job(&name, levels);
                    levels.sort();
                    ColumnKind::Category { levels }
                }
                kind => scaled(kind, self.unit(&name).unwrap_or(1.0)),
            };
            Some((column.name.as_str(), Column { name, kind }))
        })
    }

    /// The schema of the file alone, under the names and levels of the job. It lacks the categories that list no level.
    #[must_use]
    pub fn adapted(&self) -> Self {
        let renamed = self.map_names();
        let columns = self.adapt_columns().map(|(_, column)| column);
        let columns = columns.filter(|column| !lacks_levels(&column.kind)).collect();
        let target = self.target.as_deref().map(&renamed);
        let (mut classes, mut positive) = (Vec::new(), None);
        if let Some(target) = &target {
            classes = self.in_job(target, &self.classes);
            positive = self.positive_in_job(target);
            if let Ok(Some(found)) = choose_positive(&mut classes, positive.as_deref(), &[]) {
                positive = Some(found.class);
            }
        }
        let identifiers = self.identifiers.iter().map(|name| renamed(name)).collect();
        Self { target, classes, positive, identifiers, columns, ..Self::default() }
    }

    /// Whether the file says what the texts of a column are in the job.
    fn has_values(&self, name: &str) -> bool {
        let key = name_key(name);
        self.values.keys().any(|column| name_key(column) == key)
    }

    fn unit(&self, name: &str) -> Option<f64> {
        let key = name_key(name);
        self.units.iter().find(|(column, _)| name_key(column) == key).map(|(_, unit)| *unit)
    }

    /// The file as people read it, one column a line; `about` stands above it.
    #[must_use]
    pub fn text(&self, about: &[String]) -> String {
        SchemaDocument::from(self.clone()).text(about)
    }
}

const fn lacks_levels(kind: &ColumnKind) -> bool {
    matches!(kind, ColumnKind::Category { levels } if levels.is_empty())
}

impl From<Schema> for PartySchema {
    fn from(schema: Schema) -> Self {
        let Schema { columns, target, classes } = schema;
        let positive = classes.last().filter(|_| classes.len() == 2).cloned();
        Self { target: Some(target), classes, positive, columns, ..Self::default() }
    }
}

/// A number's kind in units that are `unit` of the job's.
fn scaled(kind: &ColumnKind, unit: f64) -> ColumnKind {
    let mut kind = kind.clone();
    if let ColumnKind::Numeric { offset, scale_log2 }
    | ColumnKind::Measure { offset, scale_log2, .. } = &mut kind
        && unit != 1.0
        && *scale_log2 != OPEN_SCALE
    {
        let reach = 2f64.powi(i32::from(*scale_log2)) * unit.abs();
        (*offset, *scale_log2) = (*offset * unit, power_above(reach));
    }
    kind
}

#[cfg(test)]
mod document_tests;
#[cfg(test)]
mod tests;
