//! Schema files as released versions offered them: without the key `positive`.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_protocols::workload::{Column, Schema};
use serde::{Deserialize, Serialize};

use super::inference::infer::{Hints, LeftOut};
use super::{AgreedSchema, Conflict, PartySchema, agree_on};
use crate::error::LearnError;
use crate::rows::positive::choose_positive;
use crate::table::{OwnColumns, Table};

/// A [`PartySchema`] without `positive`: of two classes the last is the one to find. Its methods are those of that type.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "PartySchema", into = "PartySchema")]
pub struct SchemaFile {
    pub target: Option<String>,
    pub classes: Vec<String>,
    pub identifiers: Vec<String>,
    pub columns: Vec<Column>,
    pub ignore: BTreeMap<String, bool>,
    pub rename: BTreeMap<String, String>,
    pub values: BTreeMap<String, BTreeMap<String, String>>,
    pub units: BTreeMap<String, f64>,
}

impl From<PartySchema> for SchemaFile {
    fn from(file: PartySchema) -> Self {
        let PartySchema {
            target,
            mut classes,
            positive,
            identifiers,
            columns,
            ignore,
            rename,
            values,
            units,
        } = file;
        // A name that is none of the classes leaves their order.
        let _ = choose_positive(&mut classes, positive.as_deref(), &[]);
        Self { target, classes, identifiers, columns, ignore, rename, values, units }
    }
}

impl From<SchemaFile> for PartySchema {
    fn from(file: SchemaFile) -> Self {
        let SchemaFile { target, classes, identifiers, columns, ignore, rename, values, units } =
            file;
        let positive = classes.last().filter(|_| classes.len() == 2).cloned();
        Self { target, classes, positive, identifiers, columns, ignore, rename, values, units }
    }
}

impl From<Schema> for SchemaFile {
    fn from(schema: Schema) -> Self {
        PartySchema::from(schema).into()
    }
}

impl SchemaFile {
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        PartySchema::read(path).map(Self::from)
    }

    pub fn infer(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        let (file, left_out, notes) = PartySchema::infer(table, target, identifiers, hints)?;
        Ok((file.into(), left_out, notes))
    }

    #[must_use]
    pub fn own(&self) -> OwnColumns {
        PartySchema::from(self.clone()).own()
    }

    #[must_use]
    pub fn adapted(&self) -> Self {
        PartySchema::from(self.clone()).adapted().into()
    }

    #[must_use]
    pub fn text(&self, about: &[String]) -> String {
        PartySchema::from(self.clone()).text(about)
    }
}

/// As [`agree_on`].
///
/// # Errors
/// As [`agree_on`].
pub fn agree(files: &[(String, SchemaFile)]) -> Result<AgreedSchema, Vec<Conflict>> {
    let files: Vec<_> =
        files.iter().map(|(name, file)| (name.clone(), file.clone().into())).collect();
    agree_on(&files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_class_to_find_survives_the_released_type() {
        for (line, wanted) in
            [("", "fraud"), ("positive = \"ok\"", "ok"), ("positive = \"fraud\"", "fraud")]
        {
            let text =
                format!("target = \"t\"\nclasses = [\"fraud\", \"ok\"]\n{line}\ncolumns = []");
            let file: SchemaFile = toml::from_str(&text).unwrap();
            let again: SchemaFile = toml::from_str(&file.text(&[])).unwrap();
            assert_eq!(again, file);
            let agreed = agree(&[("a".to_owned(), file.clone()), ("b".to_owned(), again)]).unwrap();
            assert_eq!(agreed.schema.positive(), Some(wanted));
        }
    }
}
