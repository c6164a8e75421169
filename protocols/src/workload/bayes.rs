//! Naive Bayes, from one round of counts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Facts, ModelState, Schema, Summed, TableSpec, Workload, WorkloadDefinition, WorkloadError,
    default_rows,
};
use crate::payload::PayloadKind;
use crate::policy::{NoiseSpec, Unit};

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "Naive Bayes",
    python_class: "Bayes",
    python_method: "fit",
    examples: &[example!("bayes")],
    documentation: r"
One round counts the rows by class and by the value of each column.

With `[privacy]`, the unit must be `record`. Both mechanisms are allowed, and `privacy.clip` is not used.
",
};

/// Naive Bayes: for each column, each value and each class, the rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BayesSpec {
    /// Columns and bins.
    pub table: TableSpec,
    /// Rows added to every cell before its logarithm is taken.
    pub smoothing: u32,
}

/// Table `[bayes]` of a job: naive Bayes, which is one sum of counts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BayesTable {
    /// Columns that every party must have.
    pub schema: Schema,
    /// Number of equal bins in the declared range of a numeric column. Default: `8`. Limits: 2 to 256.
    #[serde(default = "TableSpec::usual_bins")]
    pub bins: u32,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
    /// Number of rows that are added to every count before its logarithm is computed. Default: `1`.
    #[serde(default = "smoothing")]
    pub smoothing: u32,
}

const fn smoothing() -> u32 {
    1
}

impl From<BayesTable> for Workload {
    fn from(BayesTable { schema, bins, max_rows, smoothing }: BayesTable) -> Self {
        Self::Bayes(BayesSpec { table: TableSpec { schema, bins, max_rows }, smoothing })
    }
}

impl From<BayesSpec> for BayesTable {
    fn from(spec: BayesSpec) -> Self {
        let TableSpec { schema, bins, max_rows } = spec.table;
        Self { schema, bins, max_rows, smoothing: spec.smoothing }
    }
}

impl BayesSpec {
    /// Eight bins, and one row more in every cell.
    #[must_use]
    pub const fn default_for(schema: Schema) -> Self {
        Self { table: TableSpec { schema, bins: 8, max_rows: 10_000 }, smoothing: 1 }
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        Facts { clip: Some(1.0), ..Facts::counts(&self.table.schema, self.table.max_rows) }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.table.check()
    }
}

impl Summed for BayesSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Counts { cells: self.table.cells() }
    }

    fn is_model(&self, state: &ModelState) -> bool {
        state.params.len() as u64 == self.table.cells()
    }

    fn moved_by(&self, noise: &NoiseSpec, _: u32) -> f64 {
        self.table.sensitivity(noise, 0)
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        (noise.unit == Unit::Party).then_some(TableSpec::HIDES_RECORDS)
    }

    fn tells(&self) -> String {
        "row counts by class and by the value of each column".to_owned()
    }

    fn name(&self) -> &'static str {
        "naive Bayes"
    }
}
