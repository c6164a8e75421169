//! The keys of a schema file, and the check of a table's labels against its owner's file.

use std::collections::BTreeMap;

use quorate_protocols::internal::{DescribedColumn, are_ends};
use quorate_protocols::workload::Column;
use serde::Deserialize;

use super::agreement::OPEN;
use super::{PartySchema, SchemaDocument};
use crate::rows::positive::choose_positive;
use crate::table::{DateOrder, Decimal, Formats, LevelIndex, Table, TimeZone, as_word, name_key};
use crate::words::swap_line;

/// Share of positive labels above which a party stops.
const MOST_POSITIVE: f64 = 0.8;
/// Fewer labels can be nearly all positive by chance.
const LEAST_LABELS: usize = 20;

/// A schema file. [`PartySchema`] is released, so new keys belong here.
#[derive(Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields, expecting = "a schema")]
pub(crate) struct SchemaKeys {
    /// Name of the column to predict, if the party has it.
    #[serde(default)]
    target: Option<String>,
    /// Values of the target. Default: `[]`.
    #[serde(default)]
    classes: Vec<String>,
    /// Range of a target that is a number, in your unit, for example `{ min = 0, max = 1000 }`. It replaces `classes`.
    #[serde(default)]
    #[schema(value_type = Option<Object>)]
    target_range: Option<TargetRange>,
    /// The positive class, such as `"fraud"`. Limits: one of two classes.
    #[serde(default)]
    positive: Option<String>,
    /// Confirms that over 80 % of your labels may be positive. Otherwise such a table stops your party. Default: `false`.
    #[serde(default)]
    mostly_positive: bool,
    /// Columns that identify a row, in vertical jobs. Default: `[]`.
    #[serde(default)]
    identifiers: Vec<String>,
    /// Column that tells your customers apart. It is never a feature, and the epsilon of private trees then covers all rows of a
    /// customer.
    #[serde(default)]
    customer: Option<String>,
    /// Keys in that column which stand for no customer, such as the card number of all guests. Epsilon covers each of their
    /// rows by itself. Default: `[]`.
    #[serde(default)]
    placeholders: Vec<String>,
    /// Confirms that a key with a large share of the rows is one customer. Default: `false`.
    #[serde(default)]
    large_customers: bool,
    /// What the file has cost each row or customer, if `quorate schema infer` wrote it with noise. No command depends on it.
    #[serde(default)]
    epsilon: Option<f64>,
    /// Your decimal mark, by which `1.234` is read: `"point"` or `"comma"`. `--decimal` overrides it.
    #[serde(default, deserialize_with = "as_word::deserialize")]
    #[schema(value_type = Option<String>)]
    decimal: Option<Decimal>,
    /// Your order of dates such as `01/02/2026`: `"day-first"` or `"month-first"`. `--dates` overrides it.
    #[serde(default, deserialize_with = "as_word::deserialize")]
    #[schema(value_type = Option<String>)]
    dates: Option<DateOrder>,
    /// Feature columns. A file that only maps the table of a payments job needs none.
    #[serde(default)]
    #[schema(value_type = Vec<Column>)]
    columns: Vec<DescribedColumn>,
    /// Feature columns to leave out of the job, for example `ignore.branch = true`.
    #[serde(default)]
    ignore: BTreeMap<String, bool>,
    /// The job's name for each column that your table names differently, for example `rename.Betrag = "amount"`.
    #[serde(default)]
    rename: BTreeMap<String, String>,
    /// The job's text for each of your texts, by the job's column name, for example `values.sex = { M = "male" }`.
    #[serde(default)]
    values: BTreeMap<String, BTreeMap<String, String>>,
    /// The value of one of your units, by the job's column name: the name of a unit (`units.amount = "EUR"`), a factor
    /// (`0.01`), or both (`"0.01 EUR"`). Limits: not 0.
    #[serde(default)]
    #[schema(value_type = BTreeMap<String, String>)]
    units: BTreeMap<String, Unit>,
    /// The zone of your times that have none, by the job's column name, for example `zones.booked = "Europe/Berlin"`.
    #[serde(default)]
    #[schema(value_type = BTreeMap<String, String>)]
    zones: BTreeMap<String, TimeZone>,
}

/// The ends of a numeric target's range.
#[derive(Deserialize)]
#[serde(try_from = "WrittenRange")]
struct TargetRange([f64; 2]);

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a range such as { min = 0, max = 1000 }")]
struct WrittenRange {
    min: f64,
    max: f64,
}

impl TryFrom<WrittenRange> for TargetRange {
    type Error = String;

    fn try_from(WrittenRange { min, max }: WrittenRange) -> Result<Self, String> {
        are_ends(min, max).then_some(Self([min, max])).ok_or_else(|| {
            format!("min is {min} and max is {max}; write finite numbers, with min below max")
        })
    }
}

/// The value of one of the owner's units.
#[derive(Deserialize)]
#[serde(try_from = "WrittenUnit")]
struct Unit {
    factor: Option<f64>,
    name: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a unit such as \"EUR\", 0.01 or \"0.01 EUR\"")]
enum WrittenUnit {
    Factor(f64),
    Text(String),
}

impl TryFrom<WrittenUnit> for Unit {
    type Error = String;

    fn try_from(written: WrittenUnit) -> Result<Self, String> {
        let text = match &written {
            WrittenUnit::Factor(factor) => return Ok(Self { factor: Some(*factor), name: None }),
            WrittenUnit::Text(text) => text.trim(),
        };
        let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
        let factor = first.parse::<f64>().ok().filter(|factor| factor.is_normal());
        let name = if factor.is_some() { rest.trim() } else { text };
        // A factor such as `0,01` must not pass as part of a name.
        let is_unread = name.starts_with(|c: char| c.is_ascii_digit()) && !name.starts_with("1/");
        if text.is_empty() || is_unread || name.starts_with(OPEN) {
            return Err(format!(
                "{text:?} is not a unit; write a factor other than 0 and a name, as in \"0.01 EUR\""
            ));
        }
        Ok(Self { factor, name: (!name.is_empty()).then(|| name.to_owned()) })
    }
}

impl From<SchemaKeys> for SchemaDocument {
    fn from(keys: SchemaKeys) -> Self {
        let target_range = keys.target_range.map(|range| range.0);
        let units = || keys.units.iter().map(|(column, unit)| (column.clone(), unit));
        let traits = keys.columns.iter().map(|own| (own.0.name.clone(), own.1)).collect();
        let mut file = PartySchema {
            target: keys.target,
            classes: if target_range.is_some() { Vec::new() } else { keys.classes },
            positive: keys.positive.filter(|_| target_range.is_none()),
            identifiers: keys.identifiers,
            columns: keys.columns.into_iter().map(|own| own.0).collect(),
            ignore: keys.ignore,
            rename: keys.rename,
            values: keys.values,
            units: units().filter_map(|(column, unit)| Some((column, unit.factor?))).collect(),
        };
        let unit_names =
            units().filter_map(|(column, unit)| Some((column, unit.name.clone()?))).collect();
        let formats = Formats { decimal: keys.decimal, dates: keys.dates };
        let SchemaKeys { customer, placeholders, large_customers, mostly_positive, zones, .. } =
            keys;
        if let Some(customer) = &customer {
            file.columns.retain(|column| name_key(&column.name) != name_key(customer));
        }
        Self {
            file,
            target_range,
            unit_names,
            zones,
            traits,
            customer,
            placeholders,
            large_customers,
            mostly_positive,
            formats,
            epsilon: keys.epsilon,
        }
    }
}

impl From<SchemaKeys> for PartySchema {
    fn from(keys: SchemaKeys) -> Self {
        SchemaDocument::from(keys).file
    }
}

/// Finds a table whose export has reversed the labels.
///
/// # Security
/// Others see that a party stops, so only its owner's schema file decides, and nothing of a job.
#[derive(Debug)]
pub struct LabelCheck {
    target: String,
    /// The other class, and the positive one.
    classes: [String; 2],
}

impl LabelCheck {
    /// Returns the check that a schema file asks for, or `None` if it has no two classes or sets `mostly_positive`.
    #[must_use]
    pub fn of(schema: &SchemaDocument) -> Option<Self> {
        if schema.mostly_positive {
            return None;
        }
        let file = &schema.file;
        let PartySchema { target, mut classes, .. } = file.adapted();
        let target = target?;
        // `positive` is the owner's text, so it follows a line that swaps the classes. The job's texts keep their meaning.
        if file.has_values(&target) {
            choose_positive(&mut classes, None, &[]).ok()?;
        }
        Some(Self { target, classes: classes.try_into().ok()? })
    }

    /// Returns the job's name of the target.
    #[must_use]
    pub fn target(&self) -> &str {
        &self.target
    }

    /// Returns the rows of the first class, those of the second, and those whose label is neither and not empty.
    #[must_use]
    pub fn split_rows(table: &Table, column: usize, classes: &[String; 2]) -> [Vec<usize>; 3] {
        let (index, mut rows) = (LevelIndex::new(classes), <[Vec<usize>; 3]>::default());
        for (row, cell) in (0..table.rows()).map(|row| (row, table.cell(row, column))) {
            match index.find(cell) {
                Some(label) => rows[usize::from(label == 1)].push(row),
                None if cell.is_missing() => {}
                None => rows[2].push(row),
            }
        }
        rows
    }

    /// Returns why the party stops, if it does. `table` has the job's names and texts.
    #[must_use]
    pub fn find_fault(&self, table: &Table) -> Option<String> {
        let Self { target, classes: [other, class] } = self;
        let column = table.position(target).ok()?;
        let [others, cases, unknown] = Self::split_rows(table, column, &self.classes);
        let (all, positive) = (others.len() + cases.len(), cases.len());
        // Such labels could be most of a class under a new name.
        if unknown.len() > others.len().min(positive) {
            let what = format!(
                "is neither {other:?} nor {class:?}, like {} labels in all, which is more than one of these classes has. Nothing was \
                 sent. Correct the labels, empty those that are not known yet, or map them by a `values` line in your schema file",
                unknown.len()
            );
            return Some(table.at(unknown[0], column, &what).to_string());
        }
        (all >= LEAST_LABELS && positive as f64 > MOST_POSITIVE * all as f64).then(|| {
            format!(
                "column {target}: {positive} of {all} labels are {class:?}, the positive class of your schema file, so they may \
                 be reversed. Nothing was sent. Correct the table, or add to your schema file either `{}` to swap the \
                 classes, or `mostly_positive = true` if the labels are right",
                swap_line(target, class, other)
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_file_decides_whether_labels_are_nearly_all_positive() {
        let stops = |lines: &str, [zeros, ones]: [usize; 2]| {
            let text = format!("target = 't'\nclasses = ['0', '1']\ncolumns = []\n{lines}");
            let rows = format!("x,t\n5,\n{}{}", "5,0\n".repeat(zeros), "5,1\n".repeat(ones));
            let mut table = Table::parse(rows.as_bytes()).unwrap();
            table.adapt(&toml::from_str::<PartySchema>(&text).unwrap().own()).unwrap();
            let check = LabelCheck::of(&toml::from_str(&text).unwrap());
            check.and_then(|check| check.find_fault(&table)).is_some()
        };
        let swap = "values.t = { 1 = '0', 0 = '1' }";
        for (lines, rows, expected) in [
            ("", [19, 81], true),
            ("", [20, 80], false),
            ("", [0, 19], false),
            ("mostly_positive = true", [4, 96], false),
            ("positive = '0'", [4, 96], false),
            ("positive = '0'", [96, 4], true),
            (&format!("positive = '1'\n{swap}"), [4, 96], false),
            (&format!("positive = '0'\n{swap}"), [4, 96], false),
            (&format!("positive = '1'\n{swap}"), [96, 4], true),
        ] {
            assert_eq!(stops(lines, rows), expected, "{lines} {rows:?}");
        }
    }

    #[test]
    fn a_class_under_a_new_name_stops_the_party() {
        let check = LabelCheck { target: "t".into(), classes: ["0".into(), "1".into()] };
        let find = |labels: &str| {
            let rows: String = labels.split(',').map(|label| format!("5,{label}\n")).collect();
            check.find_fault(&Table::parse(format!("x,t\n{rows}").as_bytes()).unwrap())
        };
        assert_eq!([find("0,0,,"), find("0,0,1,open")], [None, None]);
        assert!(
            find("0,0,1,fraud,fraud").unwrap().contains("line 5, column t: \"fraud\" is neither")
        );
    }
}
