//! Implements the histogram of one column: one sum of counts, exact or with noise.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Column, ColumnKind, Facts, JobTerms, MAX_ROWS, MIN_TABLE_ROWS, Schema, Summed, TableSpec,
    Workload, WorkloadDefinition, WorkloadError, default_rows, real, within,
};
use crate::payload::PayloadKind;
use crate::policy::{NoiseSpec, Unit};

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "A histogram of one column, exact or with noise",
    python_class: "Histogram",
    python_method: "histogram",
    examples: &[("histogram", NUMERIC_EXAMPLE), ("histogram-exact", CATEGORY_EXAMPLE)],
    documentation: "
One round counts the rows in each bin. The job needs no schema and no target, so every row counts in exactly one bin. The
last bin holds missing values, unreadable numbers, and texts that are not in `levels`. Edges and levels are public, so
do not derive them from the data. The status of the job and `quorate party --allow-job` use the kind `stats`.

With noise, the unit must be `record`. Both mechanisms are allowed, and `privacy.clip` is not used. The sensitivity
is 1, regardless of the number of bins. A noisy count can be negative. With `exact = true`, the rules for
[exact counts](#exact-counts) apply.
",
};

const NUMERIC_EXAMPLE: &str = r#"# The customers of five banks by age, with noise.
title = "customers by age"
max_parties = 5
quorum = 4

[histogram]
column = "age"
edges = [18, 30, 45, 65] # five bins: below 18, 18 to below 30, and so on

[privacy]
data_set = "customers-2026"
epsilon = 1.0
"#;

const CATEGORY_EXAMPLE: &str = r#"# The exact number of payments of three banks by country.
title = "payments by country"
exact = true # no noise, so each owner must consent
max_parties = 3
quorum = 3

[histogram]
column = "country"
levels = ["de", "fr", "it"] # one more bin counts all other countries
"#;

const MAX_EDGES: u64 = 1024;

/// The table `[histogram]` of a job file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HistogramTable {
    /// Name of the column to count.
    pub column: String,
    /// Edges between the bins of a numeric column. A bin includes its lower edge. The first bin has no lower edge, and the bin
    /// after the last edge has no upper edge. Set either `edges` or `levels`. Default: `[]`. Limits: at most 1,024 increasing
    /// numbers from -10^15 to 10^15.
    #[serde(default)]
    pub edges: Vec<f64>,
    /// Texts of a category. Each text has its own bin. Default: `[]`. Limits: at most 4,096.
    #[serde(default)]
    pub levels: Vec<String>,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
}

/// The settings of a histogram. Manifests store only the table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "HistogramTable", into = "HistogramTable")]
pub struct HistogramSpec {
    table: HistogramTable,
    /// One category whose levels are the bins, and no target.
    schema: Schema,
}

impl From<HistogramTable> for HistogramSpec {
    fn from(table: HistogramTable) -> Self {
        let mut levels = table.levels.clone();
        // This runs before `check`, so a hostile list must not expand into long texts.
        if (1..=MAX_EDGES).contains(&(table.edges.len() as u64)) {
            let edges = || table.edges.iter().map(f64::to_string);
            let lower = [String::new()].into_iter().chain(edges());
            let upper = edges().chain([String::new()]);
            levels = lower.zip(upper).map(|(lower, upper)| format!("{lower}..{upper}")).collect();
        }
        let column = Column { name: table.column.clone(), kind: ColumnKind::Category { levels } };
        let schema = Schema { columns: vec![column], target: String::new(), classes: Vec::new() };
        Self { table, schema }
    }
}

impl From<HistogramSpec> for HistogramTable {
    fn from(spec: HistogramSpec) -> Self {
        spec.table
    }
}

impl From<HistogramTable> for Workload {
    fn from(table: HistogramTable) -> Self {
        HistogramSpec::from(table).into()
    }
}

impl HistogramSpec {
    /// Returns the settings as a job file has them.
    #[must_use]
    pub const fn table(&self) -> &HistogramTable {
        &self.table
    }

    /// Returns the label of each bin, such as `18..30`, except for the last bin, which counts all other rows.
    #[must_use]
    pub fn labels(&self) -> &[String] {
        self.schema.columns.first().map_or(&[], |column| column.kind.levels())
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        Facts { clip: Some(1.0), ..Facts::counts(&self.schema, self.table.max_rows) }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        let HistogramTable { edges, levels, max_rows, .. } = &self.table;
        if edges.is_empty() == levels.is_empty() {
            return Err(WorkloadError::Missing("[histogram] requires either edges or levels"));
        }
        within("the number of edges", edges.len() as u64, 0, MAX_EDGES)?;
        edges.iter().try_for_each(|edge| real("an edge", *edge, -1e15, 1e15))?;
        if !edges.is_sorted_by(|lower, upper| lower < upper) {
            return Err(WorkloadError::Missing("each edge must be larger than the previous edge"));
        }
        within("max_rows", *max_rows, 1, MAX_ROWS)?;
        Schema::check_columns(&self.schema.columns)
    }
}

impl Summed for HistogramSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Counts { cells: self.schema.features() }
    }

    /// A row adds 1 to exactly one count, so its L1 norm and its L2 norm are both 1.
    fn moved_by(&self, _: &NoiseSpec, _: u32) -> f64 {
        1.0
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        (noise.unit == Unit::Party).then_some(TableSpec::HIDES_RECORDS)
    }

    fn tells(&self) -> String {
        format!(
            "the number of rows in each of {} bins of {}",
            self.schema.features(),
            self.table.column
        )
    }

    fn name(&self) -> &'static str {
        "histogram"
    }

    fn settled(&self, _: &JobTerms) -> Option<Workload> {
        let max_rows = self.table.max_rows.max(MIN_TABLE_ROWS);
        Some(HistogramTable { max_rows, ..self.table.clone() }.into())
    }
}
