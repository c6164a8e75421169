//! What a model remembers of its schema file beyond the ranges, so that a scorer can recognise a broken export.

use std::collections::BTreeMap;

use quorate_protocols::internal::{ColumnTraits, Sign};
use serde::{Deserialize, Serialize};

/// The values that a column had in the training. Each key has the meaning that it has in a schema file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedValues {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sign: Option<Sign>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gaps: Option<f64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) typical: Option<f64>,
    /// The larger bound of the schema's range, if the job has widened that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bound: Option<f64>,
}

/// The expected values, by the job's name of their column.
pub type Expectations = BTreeMap<String, ExpectedValues>;

impl ExpectedValues {
    /// Returns these values, completed by the `others`.
    pub(crate) fn or(self, others: Self) -> Self {
        Self {
            sign: self.sign.or(others.sign),
            gaps: self.gaps.or(others.gaps),
            typical: self.typical.or(others.typical),
            bound: self.bound.or(others.bound),
        }
    }
}

/// Returns what the traits of some columns state.
pub(crate) fn list_expected(columns: impl Iterator<Item = (String, ColumnTraits)>) -> Expectations {
    let describe = |traits: ColumnTraits| ExpectedValues {
        sign: traits.find_sign(),
        gaps: traits.gaps,
        typical: traits.typical,
        bound: None,
    };
    let all = columns.map(|(name, traits)| (name, describe(traits)));
    all.filter(|(_, values)| *values != ExpectedValues::default()).collect()
}
