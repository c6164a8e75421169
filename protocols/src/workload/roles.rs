//! Implements the settings that name a column: row weights, monotone constraints and validation by date for boosted trees, and
//! the bins of a skewed number for models of counts.
//!
//! Each setting is an entry of the job's schema with the kind [`ColumnKind::Role`], and a further setting is a further
//! [`ColumnRole`]. So the manifest covers them, jobs without them keep their bytes, and they follow the schema into model files,
//! tunings, continued trainings and evaluations. Earlier versions cannot decode the kind, and reject the job.
//!
//! A role is no input of the model. [`BoostSplit::column`](super::BoostSplit::column) counts the [`Schema::inputs`], and the code
//! that chooses splits and leaves, exact or sealed, finds the constraint of that column in [`BoostSpec::list_directions`](super::BoostSpec::list_directions).
//!
//! A row of weight w counts like w rows in gradients, in the initial score and in validation. Bins and `min_rows` count it once.

use core::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Column, ColumnKind, ColumnPart, Schema, Workload, WorkloadError, real};

/// What a column does in a training, apart from being an input. Only `skewed` belongs to ID3 and naive Bayes, and all others
/// to boosted trees.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub enum ColumnRole {
    /// The column holds the number of rows for which each row stands.
    Weight(WeightBounds),
    /// Each party validates on its rows with the latest dates, or the largest numbers, in this column.
    ValidationDate,
    /// The score never falls if only the input of this name rises.
    Increasing,
    /// The score never rises if only the input of this name rises.
    Decreasing,
    /// The bins of the input of this name widen with the distance from 0.
    Skewed(SkewedBins),
}

/// Bins of equal width in asinh(x / `knee`). They are about equal up to the knee, and then grow by equal factors.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[doc(hidden)]
pub struct SkewedBins {
    /// Magnitude from which the bins grow, in the column's unit. Limits: 2^-40 to 1 times half the column's range.
    pub knee: f64,
    /// The numbers that get bins. Others count as 0. Default: `positive`.
    #[serde(default)]
    pub signs: BinnedSigns,
}

/// The sides of 0 on which a skewed number has bins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum BinnedSigns {
    /// From 0 up.
    #[default]
    Positive,
    /// From 0 down.
    Negative,
    /// Half of the bins on each side.
    Both,
}

impl SkewedBins {
    /// The least knee, as a share of half the range.
    pub const LEAST_KNEE: f64 = 1.0 / (1u64 << 40) as f64;

    /// Returns these bins.
    #[must_use]
    pub const fn new(knee: f64, signs: BinnedSigns) -> Self {
        Self { knee, signs }
    }
}

/// The largest weights. Sums and noise are sized by them, so tight bounds give better results.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct WeightBounds {
    /// Largest weight of a row. Limits: 1 to 2,000.
    pub max: f64,
    /// Largest weight of a row of the positive class. Default: `max`. Limits: 1 to `max`.
    #[serde(default)]
    pub max_positive: Option<f64>,
}

impl WeightBounds {
    /// The largest bound. A weighted gradient then fits 31 bits.
    pub const MOST: f64 = 2000.0;

    /// Returns these bounds.
    #[must_use]
    pub const fn new(max: f64, max_positive: Option<f64>) -> Self {
        Self { max, max_positive }
    }
}

impl ColumnRole {
    /// Returns whether each row has a value for this role.
    #[must_use]
    pub const fn has_values(&self) -> bool {
        matches!(self, Self::Weight(_) | Self::ValidationDate)
    }
}

impl fmt::Display for ColumnRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Weight(bounds) => write!(f, "the weight of a row, from 0 to {}", bounds.max),
            Self::ValidationDate => f.write_str("the newest rows by it are the validation rows"),
            Self::Increasing => f.write_str("the score never falls as it rises"),
            Self::Decreasing => f.write_str("the score never rises as it rises"),
            Self::Skewed(bins) => write!(f, "its bins widen from {} on", bins.knee),
        }
    }
}

impl Column {
    /// Returns the role of this entry, or `None` for an input of the model.
    #[must_use]
    pub const fn role(&self) -> Option<&ColumnRole> {
        match &self.kind {
            ColumnKind::Role(role) => Some(role),
            _ => None,
        }
    }

    fn is_number(&self) -> bool {
        matches!(self.kind.parts().next(), Some(ColumnPart::Number { .. }))
    }
}

impl Schema {
    /// Returns the columns from which a model computes its scores.
    pub fn inputs(&self) -> impl Iterator<Item = &Column> + Clone {
        self.columns.iter().filter(|column| column.role().is_none())
    }

    /// Returns the name of each column with a role, and the role.
    pub fn roles(&self) -> impl Iterator<Item = (&str, &ColumnRole)> + Clone {
        self.columns.iter().filter_map(|column| Some((column.name.as_str(), column.role()?)))
    }

    /// Gives a role to the column of this name, unless the column has it already.
    pub fn add_role(&mut self, name: &str, role: ColumnRole) {
        if !self.roles().any(|own| own == (name, &role)) {
            self.columns.push(Column { name: name.to_owned(), kind: ColumnKind::Role(role) });
        }
    }

    /// Returns the name and the bounds of the weight column. A comparison of two models takes that of the new one, which is last.
    #[must_use]
    pub const fn find_weight(&self) -> Option<(&str, WeightBounds)> {
        let mut columns = self.columns.as_slice();
        while let [earlier @ .., column] = columns {
            if let Some(ColumnRole::Weight(bounds)) = column.role() {
                return Some((column.name.as_str(), *bounds));
            }
            columns = earlier;
        }
        None
    }

    /// Returns the largest weight of any row, which is 1 without a weight column.
    #[must_use]
    pub const fn most_weight(&self) -> f64 {
        match self.find_weight() {
            Some((_, bounds)) => bounds.max,
            None => 1.0,
        }
    }

    /// Returns the largest weight of a row with this label.
    #[must_use]
    pub fn most_weight_of(&self, label: usize) -> f64 {
        let is_positive = label == 1 && self.classes.len() == 2;
        let own = self.find_weight().and_then(|(_, bounds)| bounds.max_positive);
        own.filter(|_| is_positive).unwrap_or_else(|| self.most_weight())
    }

    /// Returns the most rows for which so many weighted rows can stand.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
    pub const fn weigh_rows(&self, rows: u64) -> u64 {
        rows.saturating_mul(self.most_weight().ceil() as u64)
    }

    pub(super) fn check_roles(&self) -> Result<(), WorkloadError> {
        let mut earlier = std::collections::BTreeSet::new();
        for (name, role) in self.roles() {
            let input = self.inputs().find(|column| column.name == name);
            let fault = |why| Err(WorkloadError::Role(name.to_owned(), why));
            // A schema has one weight column and one date column, and an input has one direction.
            let key = match role {
                ColumnRole::Weight(_) => ("weight", ""),
                ColumnRole::ValidationDate => ("date", ""),
                ColumnRole::Increasing | ColumnRole::Decreasing => ("monotone", name),
                ColumnRole::Skewed(_) => ("bins", name),
            };
            if !earlier.insert(key) {
                return fault("repeats or contradicts an earlier role; remove one of them");
            }
            match role {
                _ if name.is_empty() || name == self.target => {
                    return fault("cannot have a role; name a column other than the target");
                }
                ColumnRole::Weight(_) if input.is_some() => {
                    return fault("cannot be both the weight and an input; remove the input");
                }
                ColumnRole::Weight(WeightBounds { max, max_positive }) => {
                    real("max of the weight", *max, 1.0, WeightBounds::MOST)?;
                    real("max_positive of the weight", max_positive.unwrap_or(*max), 1.0, *max)?;
                }
                ColumnRole::ValidationDate => {}
                ColumnRole::Skewed(bins) => match input.and_then(|input| input.kind.parts().next())
                {
                    Some(ColumnPart::Number { offset: 0.0, scale_log2 }) => {
                        let half = libm::ldexp(1.0, scale_log2.into());
                        real("knee", bins.knee, half * SkewedBins::LEAST_KNEE, half)?;
                    }
                    _ => {
                        return fault(
                            "cannot be skewed; name a numeric column whose range is centred on 0",
                        );
                    }
                },
                _ if !input.is_some_and(Column::is_number) => {
                    return fault("cannot be monotone; name a numeric column of the schema");
                }
                _ if self.classes.len() > 2 => {
                    return fault(
                        "cannot be monotone, because the target has more than two classes",
                    );
                }
                ColumnRole::Increasing | ColumnRole::Decreasing => {}
            }
        }
        Ok(())
    }
}

impl Workload {
    /// Returns whether a party must have this column of the schema. A finished model is also judged on rows without weights and dates.
    #[doc(hidden)]
    #[must_use]
    pub const fn requires(&self, column: &Column) -> bool {
        column.role().is_none() || !self.fills_gaps()
    }

    /// Returns the names of the columns that a party must have, with the target last.
    #[doc(hidden)]
    #[must_use]
    pub fn list_required_columns(&self) -> Vec<&String> {
        let Some(schema) = self.schema() else { return Vec::new() };
        let is_optional = |name: &String| {
            schema.roles().any(|(own, _)| own == name)
                && schema.inputs().all(|own| own.name != *name)
        };
        schema.column_names().filter(|name| !(self.fills_gaps() && is_optional(name))).collect()
    }

    /// Rejects a role that this workload would ignore.
    pub(super) fn check_use_of_roles(&self) -> Result<(), WorkloadError> {
        let columns: Vec<&Column> = match self.whole() {
            Self::Evaluate(_) | Self::Compare(_) => return Ok(()),
            Self::Audit(_) | Self::FullAudit(_) => return Ok(()),
            Self::Vertical(spec) => spec.blocks.iter().flat_map(|block| &block.columns).collect(),
            _ => self.schema().iter().flat_map(|schema| &schema.columns).collect(),
        };
        let counts = matches!(self.whole(), Self::Tree(_) | Self::Bayes(_));
        let boosts = match self.whole() {
            Self::Boost(_) => true,
            Self::Tune(spec) => spec.boost.is_some(),
            _ => false,
        };
        for column in columns {
            let why = match column.role() {
                Some(ColumnRole::Skewed(_)) if !counts => {
                    "has the role skewed, which only [tree] and [bayes] support; remove the role"
                }
                None | Some(ColumnRole::Skewed(_)) => continue,
                Some(_) if boosts => continue,
                Some(_) => {
                    "has a role, such as the weight, that only [boost] supports; train boosted trees, or remove the role"
                }
            };
            return Err(WorkloadError::Role(column.name.clone(), why));
        }
        Ok(())
    }
}
