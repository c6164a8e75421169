//! The columns of a table.

use std::borrow::Cow;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::openapi::{self, RefOr};
use utoipa::{PartialSchema, ToSchema};

use super::{ColumnRole, MAX_COLUMNS, MAX_LEVELS, WorkloadError, distinct, real, within};

/// The columns of a table, in the order of the features.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Schema {
    /// Feature columns, found by name in a party's file.
    pub columns: Vec<Column>,
    /// Name of the target column. It is empty in workloads that have [no target](Schema::has_target).
    pub target: String,
    /// Values of the target; with two, the second is the positive class.
    pub classes: Vec<String>,
}

/// The columns of a table, in the order of the features.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct WrittenSchema {
    /// Feature columns. A party finds them in its file by name. Limits: 1 to 16,384.
    columns: Vec<Column>,
    /// Name of the column to predict.
    target: String,
    /// Values of the target. Limits: 2 to 4,096.
    classes: Vec<String>,
    /// The positive class, to which alerts, precision and recall refer. Default: chosen by name, otherwise the last
    /// class. Limits: one of two classes.
    #[serde(default)]
    positive: Option<String>,
}

impl PartialSchema for Schema {
    fn schema() -> RefOr<openapi::Schema> {
        WrittenSchema::schema()
    }
}

impl ToSchema for Schema {
    fn schemas(schemas: &mut Vec<(String, RefOr<openapi::Schema>)>) {
        WrittenSchema::schemas(schemas);
    }
}

/// Manifests hold a schema without `positive`: the order of the classes says it.
#[derive(Deserialize)]
struct EncodedSchema {
    columns: Vec<Column>,
    target: String,
    classes: Vec<String>,
}

impl<'de> Deserialize<'de> for Schema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            let EncodedSchema { columns, target, classes } =
                Deserialize::deserialize(deserializer)?;
            return Ok(Self { columns, target, classes });
        }
        let WrittenSchema { columns, target, mut classes, positive } =
            Deserialize::deserialize(deserializer)?;
        if let Some(positive) = positive {
            match classes.as_mut_slice() {
                [_, last] if *last == positive => {}
                [first, last] if *first == positive => core::mem::swap(first, last),
                _ => return Err(D::Error::custom("positive must name one of exactly two classes")),
            }
        }
        Ok(Self { columns, target, classes })
    }
}

/// One feature column.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Column {
    /// Name of the column in the header of the parties' files.
    pub name: String,
    /// How the values become features. Choose exactly one kind.
    pub kind: ColumnKind,
}

/// How a column's values become features.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", rename_all = "kebab-case")]
pub enum ColumnKind {
    /// A number x, used as (x - `offset`) / 2^`scale_log2` and clipped to the range from -1 to 1.
    Numeric {
        /// Centre of the declared range.
        offset: f64,
        /// Half the width of the declared range, as a power of two. Limits: -900 to 900.
        scale_log2: i16,
    },
    /// A text. Each level is a feature that is 1 or 0. One more feature, "other", covers all remaining texts.
    Category {
        /// Known texts.
        levels: Vec<String>,
    },
    /// A number or a date that may be missing. It is used like `numeric`.
    Measure {
        /// Content of the column: a number, or a date as days since 1970-01-01.
        of: Quantity,
        /// Centre of the declared range.
        offset: f64,
        /// Half the width of the declared range, as a power of two. Limits: -900 to 900.
        scale_log2: i16,
        /// Treatment of a missing value.
        missing: Missing,
    },
    /// The day of the week of a date. Each day is a feature, and so is a missing date.
    Weekday,
    /// The month of a date, used like a category.
    Month {
        /// Known months, written as `"2026-05"`. Limits: 1 to 4,096.
        levels: Vec<String>,
    },
    /// No input, but a setting of the training that names this column.
    Role(ColumnRole),
    /// A category in which fractions match as they are written, so that `1.1` and `1.10` stay apart.
    Codes {
        /// Known texts.
        levels: Vec<String>,
    },
}

/// What a [`ColumnKind::Measure`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Quantity {
    /// A number.
    Number,
    /// A date, as the days since 1970-01-01.
    Days,
}

/// What a missing value becomes, the same at every party.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Missing {
    /// Nothing: a party with one is refused.
    Refused,
    /// The centre of the declared range.
    Centre,
    /// The centre, and a category of two levels says whether it was missing: two features more.
    Marked,
}

/// The range of a target that is a number y, used as u = (y - offset) / 2^scale_log2 clipped to [-1, 1].
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct RealTarget {
    /// Centre of the range. Limits: -10^15 to 10^15.
    pub offset: f64,
    /// Half the width of the range, as a power of two. The target lies within `offset` +- 2^`scale_log2`. Limits: -100
    /// to 100.
    pub scale_log2: i16,
}

impl RealTarget {
    /// Half the width of the range.
    #[must_use]
    pub fn scale(&self) -> f64 {
        2f64.powi(self.scale_log2.into())
    }
}

/// What one column gives a model: a number, a category, or one of each.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnPart<'a> {
    /// A number in a declared range.
    Number {
        /// Centre of the range.
        offset: f64,
        /// Half width of the range, as a power of two.
        scale_log2: i16,
    },
    /// One of these levels, or none of them.
    Levels(Cow<'a, [String]>),
}

/// The level of a missing value in the category that [`Missing::Marked`] adds.
pub const MISSING_LEVEL: &str = "(missing)";

const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

impl ColumnPart<'_> {
    /// One feature for a number; one for each level and one for none of them.
    #[must_use]
    pub fn features(&self) -> u64 {
        match self {
            Self::Number { .. } => 1,
            Self::Levels(levels) => levels.len() as u64 + 1,
        }
    }
}

impl ColumnKind {
    /// The texts that it names; none for a number or a day of the week.
    #[must_use]
    pub const fn levels(&self) -> &[String] {
        match self {
            Self::Category { levels } | Self::Codes { levels } | Self::Month { levels } => {
                levels.as_slice()
            }
            Self::Numeric { .. } | Self::Measure { .. } | Self::Weekday | Self::Role(_) => &[],
        }
    }

    /// What the column gives a model, in the order of the features.
    pub fn parts(&self) -> impl Iterator<Item = ColumnPart<'_>> + Clone {
        let (number, levels) = match self {
            Self::Numeric { offset, scale_log2 } => (Some((*offset, *scale_log2)), None),
            Self::Category { levels } | Self::Codes { levels } | Self::Month { levels } => {
                (None, Some(Cow::Borrowed(levels.as_slice())))
            }
            Self::Measure { offset, scale_log2, missing, .. } => {
                let marked = *missing == Missing::Marked;
                let levels = marked.then(|| Cow::Owned(vec![MISSING_LEVEL.to_owned()]));
                (Some((*offset, *scale_log2)), levels)
            }
            Self::Weekday => (None, Some(Cow::Owned(WEEKDAYS.map(str::to_owned).to_vec()))),
            // Rows carry the values of a role among their numbers, unscaled.
            Self::Role(role) => (role.has_values().then_some((0.0, 0)), None),
        };
        let number = number.map(|(offset, scale_log2)| ColumnPart::Number { offset, scale_log2 });
        number.into_iter().chain(levels.map(ColumnPart::Levels))
    }
}

impl Schema {
    /// Returns whether the rows have a target. Without a target, every row counts.
    #[must_use]
    pub const fn has_target(&self) -> bool {
        !self.target.is_empty()
    }

    /// Returns the names of the columns that a party must have, with the target last.
    pub fn column_names(&self) -> impl Iterator<Item = &String> {
        let target = self.has_target().then_some(&self.target);
        let is_read = |column: &&Column| match column.role() {
            Some(_) => self.inputs().all(|input| input.name != column.name),
            None => true,
        };
        self.columns.iter().filter(is_read).map(|column| &column.name).chain(target)
    }

    /// Returns the class to find, the last of two; `None` unless there are two.
    #[must_use]
    pub fn positive(&self) -> Option<&str> {
        match self.classes.as_slice() {
            [_, positive] => Some(positive),
            _ => None,
        }
    }

    /// What all columns give a model, in the order of the features.
    pub fn parts(&self) -> impl Iterator<Item = ColumnPart<'_>> + Clone {
        self.columns.iter().flat_map(|column| column.kind.parts())
    }

    /// Features F: one per numeric column, levels + 1 per category.
    #[must_use]
    pub fn features(&self) -> u64 {
        Self::features_of(&self.columns)
    }

    /// Features of some columns.
    #[must_use]
    pub fn features_of(columns: &[Column]) -> u64 {
        columns.iter().flat_map(|column| column.kind.parts()).map(|part| part.features()).sum()
    }

    /// The category of this name: its place among the levels of a row, and the texts that it knows; "other" comes after
    /// them. A number has none, though another column may be a category of the same values.
    #[must_use]
    pub fn category(&self, name: &str) -> Option<(usize, Cow<'_, [String]>)> {
        let mut place = 0;
        for column in &self.columns {
            match column.kind.parts().next() {
                Some(ColumnPart::Levels(levels)) if column.name == name => {
                    return Some((place, levels));
                }
                _ => {}
            }
            place +=
                column.kind.parts().filter(|part| matches!(part, ColumnPart::Levels(_))).count();
        }
        None
    }

    /// Number of numeric columns.
    #[must_use]
    pub fn numeric_columns(&self) -> u64 {
        self.parts().filter(|part| matches!(part, ColumnPart::Number { .. })).count() as u64
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        within("classes", self.classes.len() as u64, 2, MAX_LEVELS as u64)?;
        self.check_names()
    }

    /// As [`Schema::check`], for a target that is a number.
    pub(super) fn check_real(&self) -> Result<(), WorkloadError> {
        within("classes", self.classes.len() as u64, 0, 0)?;
        self.check_names()
    }

    fn check_names(&self) -> Result<(), WorkloadError> {
        within("columns", self.inputs().count() as u64, 1, MAX_COLUMNS as u64)?;
        let names = self.inputs().map(|column| &column.name).chain([&self.target]);
        distinct("column", names)?;
        distinct("class", self.classes.iter())?;
        if self.target.is_empty() || self.columns.iter().any(|column| column.name.is_empty()) {
            return Err(WorkloadError::Name("column"));
        }
        Self::check_columns(&self.columns)
    }

    /// Refuses columns without a name, with one name twice, or with a range or levels out of bounds.
    pub(super) fn check_columns(columns: &[Column]) -> Result<(), WorkloadError> {
        let inputs = columns.iter().filter(|column| column.role().is_none());
        distinct("column", inputs.map(|column| &column.name))?;
        if columns.iter().any(|column| column.name.is_empty()) {
            return Err(WorkloadError::Name("column"));
        }
        for column in columns {
            match &column.kind {
                ColumnKind::Numeric { offset, scale_log2 }
                | ColumnKind::Measure { offset, scale_log2, .. } => {
                    real("offset", *offset, f64::MIN, f64::MAX)?;
                    real("scale_log2", f64::from(*scale_log2), -900.0, 900.0)?;
                }
                ColumnKind::Category { levels }
                | ColumnKind::Codes { levels }
                | ColumnKind::Month { levels } => {
                    within("levels", levels.len() as u64, 1, MAX_LEVELS as u64)?;
                    distinct("level", levels.iter())?;
                }
                ColumnKind::Weekday => {}
                ColumnKind::Role(_) => distinct("column", [&column.name].into_iter())?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{decode, encode};

    #[test]
    fn a_written_schema_may_name_the_class_to_find() {
        let read = |positive: &str| {
            let classes = "\"classes\":[\"fraud\",\"ok\"]";
            serde_json::from_str::<Schema>(&format!(
                "{{\"columns\":[],\"target\":\"t\",{classes}{positive}}}"
            ))
        };
        assert_eq!(read("").unwrap().positive(), Some("ok"));
        let schema = read(",\"positive\":\"fraud\"").unwrap();
        assert_eq!(schema.positive(), Some("fraud"));
        assert!(read(",\"positive\":\"late\"").is_err() && read(",\"colour\":1").is_err());
        assert_eq!(decode::<Schema>(&encode(&schema)).unwrap(), schema);
    }
}
