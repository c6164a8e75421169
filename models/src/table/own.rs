//! How a party's own names, levels and units become those of a job.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::column::CellStore;
use super::words::{find_twin_spellings, identify_level, meaning, name_key};
use super::{Cell, Formats, Table, TimePart, TimeZone};
use crate::error::LearnError;

/// What a party's file calls otherwise than the job; it lies in the party's own schema file, and the data stay
/// untouched.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OwnColumns {
    /// Own column names, each with the job's: `rename = { Betrag = "amount" }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rename: BTreeMap<String, String>,
    /// By the job's column name, own texts with the job's: `values.sex = { M = "male" }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, BTreeMap<String, String>>,
    /// By the job's column name, what one of the own units is in the job's: `units = { amount = 0.01 }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub units: BTreeMap<String, f64>,
}

impl OwnColumns {
    /// What the party's table calls a column of the job.
    pub fn name_in_table<'a>(&'a self, column: &'a str) -> &'a str {
        let key = name_key(column);
        let own = self.rename.iter().find(|(_, job)| name_key(job) == key);
        own.map_or(column, |(own, _)| own)
    }
}

impl OwnColumns {
    /// Adds the lines of `others` about the columns for which these rules have none.
    pub(crate) fn complete(&mut self, others: &Self) {
        let has = |names: &mut dyn Iterator<Item = &String>, name: &str| {
            names.map(|own| name_key(own)).any(|key| key == name_key(name))
        };
        for (own, job) in &others.rename {
            if !has(&mut self.rename.keys(), own) && !has(&mut self.rename.values(), job) {
                self.rename.insert(own.clone(), job.clone());
            }
        }
        for (column, texts) in &others.values {
            if !has(&mut self.values.keys(), column) {
                self.values.insert(column.clone(), texts.clone());
            }
        }
        for (column, unit) in &others.units {
            if !has(&mut self.units.keys(), column) {
                self.units.insert(column.clone(), *unit);
            }
        }
    }

    /// Returns the factor of a job's column, unless it is 1.
    pub(crate) fn find_unit(&self, column: &str) -> Option<f64> {
        find_line(&self.units, column).copied().filter(|unit| *unit != 1.0)
    }

    /// Returns the own texts of a job's column, each with the job's.
    pub(crate) fn find_values(&self, column: &str) -> Option<&BTreeMap<String, String>> {
        find_line(&self.values, column)
    }

    /// Without what is said of the target, if the rows have no such column: they have no label yet.
    pub(crate) fn of_rows(&self, table: &Table, target: &str) -> Self {
        let mut own = self.clone();
        let is_there = |name: &str| table.position(name).is_ok();
        if !is_there(self.name_in_table(target)) && !is_there(target) {
            let key = name_key(target);
            own.rename.retain(|_, job| name_key(job) != key);
            own.values.retain(|column, _| name_key(column) != key);
            own.units.retain(|column, _| name_key(column) != key);
        }
        own
    }
}

/// The texts of one `values` line, each with the job's.
pub(crate) struct TextMap<'a> {
    by_key: BTreeMap<String, &'a String>,
    /// Whether the line lists two spellings of one fraction. Otherwise fractions match by value, as stored models expect.
    pub(crate) keeps_spellings: bool,
}

impl<'a> TextMap<'a> {
    pub(crate) fn new(line: &'a BTreeMap<String, String>) -> Self {
        let keeps_spellings = !find_twin_spellings(line.keys()).is_empty();
        let mut map = Self { by_key: BTreeMap::new(), keeps_spellings };
        map.by_key = line.iter().map(|(text, job_text)| (map.identify(text), job_text)).collect();
        map
    }

    fn identify(&self, text: &str) -> String {
        if self.keeps_spellings { identify_level(text) } else { meaning(text) }
    }

    pub(crate) fn find(&self, text: &str) -> Option<&'a String> {
        self.by_key.get(&self.identify(text)).copied()
    }
}

fn find_line<'a, T>(lines: &'a BTreeMap<String, T>, column: &str) -> Option<&'a T> {
    let key = name_key(column);
    lines.iter().find(|(name, _)| name_key(name) == key).map(|(_, line)| line)
}

/// How an owner's table is read. An adapted model keeps it, so that it reads that table without the schema file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OwnTable {
    #[serde(flatten)]
    pub(crate) columns: OwnColumns,
    #[serde(flatten)]
    pub(crate) formats: Formats,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) zones: BTreeMap<String, TimeZone>,
}

impl OwnTable {
    /// Returns whether the table differs from a job's in more than its formats.
    pub(crate) fn is_mapped(&self) -> bool {
        self.columns != OwnColumns::default() || !self.zones.is_empty()
    }

    /// Returns the zone of the times from which a job's column is derived.
    pub(crate) fn find_zone(&self, column: &str) -> Option<TimeZone> {
        find_line(&self.zones, TimePart::split(column)?.0).copied()
    }
}

impl Table {
    /// Returns the options with which the table was read.
    pub const fn options(&self) -> &super::ReadOptions {
        &self.options
    }

    /// Returns how this table was read, as far as that concerns a job's `columns`.
    pub(crate) fn describe_reading<'a>(
        &self,
        columns: impl Iterator<Item = &'a String>,
    ) -> OwnTable {
        let positions =
            BTreeSet::from_iter(columns.filter_map(|name| self.source_position(name).ok()));
        let is_read = |name: &str| self.position(name).is_ok_and(|at| positions.contains(&at));
        let mut columns = self.applied.clone();
        columns.rename.retain(|_, job| is_read(job));
        columns.values.retain(|job, _| is_read(job));
        columns.units.retain(|job, _| is_read(job));
        let find_zone = |at: &usize| Some((self.header[*at].clone(), self.find_zone(*at)?));
        let zones = positions.iter().filter_map(find_zone).collect();
        OwnTable { columns, formats: Formats::of(&self.options), zones }
    }

    /// The table with the names, texts and units of a job.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a rule is about no column, or a name would then stand twice.
    pub fn adapt(&mut self, own: &OwnColumns) -> Result<(), LearnError> {
        self.shards.iter_mut().for_each(|shards| shards.adapt(own));
        let places =
            own.rename.keys().map(|name| self.position(name)).collect::<Result<Vec<_>, _>>()?;
        for (place, name) in places.into_iter().zip(own.rename.values()) {
            self.header[place].clone_from(name);
        }
        if !own.rename.is_empty() {
            self.forget_columns();
        }
        if let Some(name) = own.rename.values().find(|name| self.is_repeated(name)) {
            let before = self.header.iter().position(|other| other == name).unwrap_or(0);
            let at = self.header.iter().rposition(|other| other == name).unwrap_or(0);
            return Err(LearnError::Data(format!(
                "{}: columns {} and {} are both called {name:?} after renaming; correct the `rename` line",
                self.name,
                before + 1,
                at + 1
            )));
        }
        for (name, texts) in &own.values {
            let position = self.position(name)?;
            let texts = TextMap::new(texts);
            let mut store = if self.columns[position].is_isolated {
                CellStore::by_cell(self.options.fixed_decimal())
            } else {
                self.columns[position].store.emptied()
            };
            for row in 0..self.rows {
                match self.cell(row, position) {
                    Cell::Empty => store.push(texts.find("").map_or("", String::as_str)),
                    cell => match texts.find(&self.spell(row, position)) {
                        Some(text) => store.push(text),
                        None if self.columns[position].store.has_final_zeros(row) => {
                            store.push(&self.spell(row, position));
                        }
                        // As a text, the number 2.125 could be read as a thousand.
                        None => store.push_cell(cell),
                    },
                }
            }
            let column = &mut self.columns[position];
            column.store = store.into();
            column.forget();
            self.common_decimal.take();
        }
        for (name, unit) in &own.units {
            if !(unit.is_finite() && *unit != 0.0) {
                return Err(LearnError::Data(format!(
                    "the unit of {name} is {unit}; it must be a finite number other than 0"
                )));
            }
            let position = self.position(name)?;
            self.columns[position].unit = *unit;
        }
        self.applied.complete(own);
        Ok(())
    }
}
