//! Writes models as files that other scoring systems read: ONNX, PMML and SQL.
//!
//! Each kind of model describes itself once as a [`PortableModel`]: arithmetic on the columns of a table as they are. Each
//! format writes that description, so a new kind of model needs no code per format.
//!
//! An export matches `WEB` and `Web` to the level `web`, but not `wEb`, and booleans in any usual spelling. `01`, `1.00` and
//! `+1` match the level `1`: ONNX and PMML accept leading zeros up to 16 digits, trailing zeros up to 8 decimals, or up to four
//! zeros of each kind together. A missing value is `NULL` in SQL.
//!
//! The key `quorate_weight` records the weight column, and `quorate_monotone` the constraints, such as `{"amount":1}`. They are
//! in ONNX's metadata, the extensions of PMML's header, XGBoost's attributes, and a SQL comment.

mod columns;
mod onnx;
pub(crate) mod own_table;
mod pmml;
mod sql;

use std::str::FromStr;

use serde::Serialize;

use crate::error::LearnError;
use crate::table::TimePart;
use crate::table::usual_spellings::TextLevels;
pub(super) use columns::{edge_where, portable_columns};

/// A format that other systems read models in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// JSON of XGBoost, for boosted trees.
    Xgboost,
    /// ONNX, whose inputs are the columns of a table.
    Onnx,
    /// PMML 4.4.
    Pmml,
    /// A SQL expression.
    Sql,
}

impl FromStr for ExportFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "xgboost" => Ok(Self::Xgboost),
            "onnx" => Ok(Self::Onnx),
            "pmml" => Ok(Self::Pmml),
            "sql" => Ok(Self::Sql),
            _ => Err("the formats are xgboost, onnx, pmml and sql".to_owned()),
        }
    }
}

/// A model in another system's format, and how to use it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportedModel {
    /// The file.
    pub content: Vec<u8>,
    /// What the file reads, in its order.
    pub inputs: Vec<ExpectedInput>,
    /// What the file computes, as a sentence.
    pub output: String,
}

/// What an exported model expects in one of its inputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExpectedInput {
    /// The name of the input.
    pub name: String,
    /// The type of its values.
    pub holds: String,
    /// How a missing value is written.
    pub missing: String,
}

/// A trained model as arithmetic on the columns of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct PortableModel {
    /// Name of the column that is predicted.
    pub(super) target: String,
    /// Its classes; none if it is a number.
    pub(super) classes: Vec<String>,
    /// The columns that the model reads.
    pub(super) columns: Vec<RawColumn>,
    /// What is computed of the columns first.
    pub(super) inputs: Vec<ModelInput>,
    /// How the inputs become one sum, or for more than two classes one for each class.
    pub(super) sums: ModelSums,
    /// How the sums become scores.
    pub(super) link: LinkFunction,
    /// Settings of the training that the file records as metadata, by their keys.
    pub(super) settings: Vec<(&'static str, String)>,
}

/// A column as a table has it.
#[derive(Clone, Debug, PartialEq)]
pub struct RawColumn {
    pub(super) name: String,
    pub(super) holds: Holds,
    /// The declared zone of the times from which it is derived.
    pub(super) zone: Option<String>,
}

impl RawColumn {
    /// Returns `holds`, followed by the way to compute the column if it is derived. Exported models derive no columns.
    fn explain(&self, holds: &str) -> String {
        match TimePart::describe_input(&self.name, self.zone.as_deref()) {
            Some(how) if self.holds == Holds::Number => format!("{holds}; {how}"),
            _ => holds.to_owned(),
        }
    }
}

/// What a column holds.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Holds {
    Number,
    /// A date, of which the days since 1970-01-01 count.
    Date,
    /// A text, of which the number of its level counts.
    Text(TextLevels),
}

/// A number that is computed of one column.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ModelInput {
    /// Place of the column.
    pub(super) column: usize,
    pub(super) kind: InputKind,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum InputKind {
    /// The number, the days of a date or the level of a text. A number or date may be missing.
    Value,
    /// 0 for a missing number, 1 for all others.
    IsPresent,
    /// The day of the week of a date, from 0 for Monday; 7 for a missing date.
    Weekday,
    /// The level of the first range that has the number. The upper end of a range is outside.
    Ranges { ranges: Vec<(f64, f64, u32)>, missing: u32, other: u32 },
    /// The number within its range, less `middle`, times `factor`.
    Scaled { low: f64, high: f64, middle: f64, factor: f64, missing: f64 },
}

impl InputKind {
    /// Returns how many levels the input has, or `None` for a number.
    pub(super) fn levels(&self, column: &RawColumn) -> Option<u32> {
        match (self, &column.holds) {
            (Self::Value, Holds::Text(levels)) => Some(levels.other + 1),
            (Self::Value | Self::Scaled { .. }, _) => None,
            (Self::IsPresent, _) => Some(2),
            (Self::Weekday, _) => Some(8),
            (Self::Ranges { other, .. }, _) => Some(other + 1),
        }
    }
}

/// How inputs become sums.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ModelSums {
    /// For each sum its first summand and the trees whose leaves are added.
    Trees(Vec<(f64, Vec<DecisionTree>)>),
    /// Weighted sums of the inputs; with two layers the first one's sums are cut at 0 and weighted again.
    Layers { hidden: Option<Vec<Vec<f64>>>, output: Vec<Vec<f64>> },
}

/// A tree of decisions.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DecisionTree {
    Leaf(f64),
    Split(Box<TreeDecision>),
}

/// A decision of a tree.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct TreeDecision {
    pub(super) input: usize,
    pub(super) test: Test,
    /// Whether a missing number passes the test.
    pub(super) missing_passes: bool,
    pub(super) pass: DecisionTree,
    pub(super) fail: DecisionTree,
}

/// What an input is tested for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Test {
    Below(f64),
    Equals(u32),
}

/// How sums become scores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkFunction {
    /// The sums are the scores: a number, or shares of classes.
    None,
    /// The sums are the margins of a support vector machine.
    Margins,
    /// The logistic function of the only sum is the probability of the second class.
    Logistic,
    /// The exponentials of the sums, divided by their sum, are the probabilities of the classes.
    Softmax,
}

impl LinkFunction {
    pub(super) fn describe_scores(self, target: &str, classes: &[String]) -> String {
        let what = if self == Self::Margins { "margin" } else { "probability" };
        match classes {
            [] => format!("the value of {target:?}"),
            [_, positive] => format!("the {what} of {positive:?} in {target:?}"),
            classes => {
                let classes: Vec<String> =
                    classes.iter().map(|class| format!("{class:?}")).collect();
                format!("for {target:?} the {what} of each class: {}", classes.join(", "))
            }
        }
    }
}

impl DecisionTree {
    /// Returns the tree that gives each value of an input the leaf or subtree at its place. `edges` are where each value but
    /// the first begins; a missing number has the value `missing`.
    pub(super) fn lookup(input: usize, edges: &[f64], missing: usize, values: &[Self]) -> Self {
        match values {
            [] => Self::Leaf(0.0),
            [only] => only.clone(),
            _ => {
                let half = values.len() / 2;
                let (below, above) = values.split_at(half);
                let (first, rest) = edges.split_at((half - 1).min(edges.len()));
                let (edge, rest) = rest.split_first().unwrap_or((&f64::MAX, &[]));
                Self::Split(Box::new(TreeDecision {
                    input,
                    test: Test::Below(*edge),
                    missing_passes: missing < half,
                    pass: Self::lookup(input, first, missing, below),
                    fail: Self::lookup(input, rest, missing.saturating_sub(half), above),
                }))
            }
        }
    }
}

impl PortableModel {
    /// Returns the model as a file of a format that reads the columns of a table.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the format cannot express the model, with the formats that can.
    pub fn write(&self, format: ExportFormat) -> Result<ExportedModel, LearnError> {
        let (content, missing) = match format {
            ExportFormat::Onnx => (onnx::write(self), ["NaN", "an empty text"]),
            ExportFormat::Pmml => (pmml::write(self)?.into_bytes(), ["a missing value"; 2]),
            ExportFormat::Sql => (sql::write(self)?.into_bytes(), ["NULL"; 2]),
            ExportFormat::Xgboost => {
                return Err(LearnError::Data(
                    "XGBoost's format supports only boosted trees; this model can be exported as onnx, pmml or sql".to_owned(),
                ));
            }
        };
        let input = |column: &RawColumn| {
            let (holds, missing) = match (&column.holds, format) {
                (Holds::Number, ExportFormat::Onnx) => ("number (double)", missing[0]),
                (Holds::Number, _) => ("number", missing[0]),
                (Holds::Date, ExportFormat::Onnx) => ("date as a text, 2026-06-01", missing[1]),
                (Holds::Date, _) => ("date, 2026-06-01", missing[1]),
                (Holds::Text(_), _) => ("text", missing[1]),
            };
            let (holds, missing) = (column.explain(holds), missing.to_owned());
            ExpectedInput { name: column.name.clone(), holds, missing }
        };
        let inputs = self.columns.iter().map(input).collect();
        Ok(ExportedModel { content, inputs, output: self.output() })
    }

    /// Returns what the scores are.
    fn output(&self) -> String {
        self.link.describe_scores(&self.target, &self.classes)
    }

    /// Returns a beginning of names that no column's name has, whatever the case of its letters.
    fn free_prefix(&self) -> String {
        let names: Vec<String> =
            self.columns.iter().map(|column| column.name.to_lowercase()).collect();
        let mut prefix = "q_".to_owned();
        while names.iter().any(|name| name.starts_with(&prefix)) {
            prefix.push('_');
        }
        prefix
    }
}

#[cfg(test)]
mod tests;
