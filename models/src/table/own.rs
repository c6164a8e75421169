//! How a party's own names, levels and units become those of a job.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::column::CellStore;
use super::words::{meaning, name_key};
use super::{Cell, Table, shown};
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

impl Table {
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
            let texts: BTreeMap<String, &str> =
                texts.iter().map(|(own, theirs)| (meaning(own), theirs.as_str())).collect();
            let mut store = if self.columns[position].is_isolated {
                CellStore::by_cell(self.options.fixed_decimal())
            } else {
                self.columns[position].store.emptied()
            };
            for row in 0..self.rows {
                match self.cell(row, position) {
                    Cell::Empty => store.push(texts.get("").unwrap_or(&"")),
                    cell => match texts.get(&meaning(&shown(cell))) {
                        Some(text) => store.push(text),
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
        Ok(())
    }
}
