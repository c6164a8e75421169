//! Statistics of a table that all parties have a part of, in one sum.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Buckets, ColumnPart, Facts, MAX_DIM, MAX_ROWS, Schema, Summed, Workload, WorkloadDefinition,
    WorkloadError, default_rows, within,
};
use crate::payload::{MANY_ROWS, PayloadKind};
use crate::policy::NoiseSpec;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "Row counts, means, standard deviations, correlations and quantiles of tables",
    python_class: "Stats",
    python_method: "stats",
    examples: &[example!("stats")],
    documentation: r"
One sum describes the tables of all parties together. It gives the number of rows, the mean and standard deviation of
each numeric column, correlations, and quantiles within 1 %. It also counts the rows of each level, and of each
combination that `by` names. To create the job without a file, run `quorate job create --stats SCHEMA.toml --parties N
--by country,fraud`. `quorate job result` prints the statistics.

Counts are exact, so a combination with few rows reveals those rows. Do not request finer groups than all parties may
know. The accuracy of quantiles is relative to the centre of a column's declared range, so use 0 as the centre for
amounts. A column with missing values has no correlations.

`[privacy]` is rejected. For counts with noise, use [`[histogram]`](#histogram), `[bayes]`, or a `[sum]` of your own counts.
",
};

/// Most groups of columns whose rows are counted together.
const MAX_GROUPS: usize = 64;

/// Rows, means, deviations, correlations, quantiles and counts of a table.
///
/// The sum holds, in this order: of each number u the sum; of each pair of numbers i <= j the sum of the products;
/// of each number its buckets, from the lowest; of each category its levels and "other"; the classes; of each
/// group the combinations of its columns' values, of which the last column's changes fastest.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StatsSpec {
    /// Columns that every party must have. The target counts as a category.
    pub schema: Schema,
    /// Groups of categories, by column name. The job counts the rows of each combination of values in a group. Default:
    /// `[]`. Limits: at most 64 groups of 1 to 8 categories.
    #[serde(default)]
    pub by: Vec<Vec<String>>,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40; less than 2^37 for all parties
    /// together.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
}

impl StatsSpec {
    /// As [`Buckets::COUNT`].
    #[must_use]
    pub const fn buckets() -> u64 {
        Buckets::COUNT
    }

    /// As [`Buckets::of`].
    #[must_use]
    pub fn bucket(u: f64) -> usize {
        Buckets::of(u)
    }

    /// As [`Buckets::edge`].
    #[must_use]
    pub fn edge(bucket: usize) -> f64 {
        Buckets::edge(bucket)
    }

    /// As [`Buckets::middle`].
    #[must_use]
    pub fn middle(bucket: usize) -> f64 {
        Buckets::middle(bucket)
    }

    /// Sums of numbers and of products of two.
    #[must_use]
    pub fn sums(&self) -> u64 {
        let numbers = self.schema.numeric_columns();
        numbers.saturating_add(numbers.saturating_mul(numbers + 1) / 2)
    }

    /// Values of a category by its name, "other" included; those of the target are its classes. `None` for any
    /// other column.
    #[must_use]
    pub fn width(&self, name: &str) -> Option<u64> {
        if name == self.schema.target {
            return Some(self.schema.classes.len() as u64);
        }
        self.schema.category(name).map(|(_, levels)| levels.len() as u64 + 1)
    }

    /// Counts of rows.
    #[must_use]
    pub fn cells(&self) -> u64 {
        let of_parts = self.schema.parts().map(|part| match part {
            ColumnPart::Number { .. } => Buckets::COUNT,
            ColumnPart::Levels(_) => part.features(),
        });
        let of_groups = self.by.iter().map(|names| {
            names.iter().fold(1u64, |all, name| all.saturating_mul(self.width(name).unwrap_or(0)))
        });
        let classes = self.schema.classes.len() as u64;
        of_parts.chain(of_groups).fold(classes, u64::saturating_add)
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        Facts::counts(&self.schema, self.max_rows)
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.schema.check()?;
        within("groups", self.by.len() as u64, 0, MAX_GROUPS as u64)?;
        for names in &self.by {
            within("columns of a group", names.len() as u64, 1, 8)?;
            super::distinct("column of a group", names.iter())?;
            if let Some(name) = names.iter().find(|name| self.width(name).is_none()) {
                return Err(WorkloadError::Group(name.clone()));
            }
        }
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        within("values", self.sums().saturating_add(self.cells()), 1, MAX_DIM)
    }
}

impl Workload {
    /// Returns the number of cells that one row increments, or `None` unless the job computes statistics.
    pub(crate) fn count_statistics_of_row(&self) -> Option<usize> {
        let Self::Stats(spec) = self else { return None };
        Some(spec.schema.parts().count() + 1 + spec.by.len())
    }
}

impl Summed for StatsSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        let (sums, cells) = (self.sums(), self.cells());
        match self.max_rows {
            MANY_ROWS.. => PayloadKind::ShortProducts { sums, cells },
            _ => PayloadKind::Statistics { sums, cells },
        }
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some("the sums of products in [stats] would need too much noise, so use [histogram]")
    }

    fn tells(&self) -> String {
        let of_all = "row counts, means, standard deviations, correlations and quantiles; the row count of each \
            category value";
        let groups: Vec<String> = self.by.iter().map(|names| names.join(" x ")).collect();
        match groups.as_slice() {
            [] => of_all.to_owned(),
            groups => format!("{of_all}, and of each combination of {}", groups.join("; ")),
        }
    }

    fn name(&self) -> &'static str {
        "statistics"
    }
}
