//! Which of two finished models is better on rows that neither has seen: one sum of counts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::evaluate::{FINE_BINS, score_cells};
use super::packed::Packed;
use super::{
    Facts, MAX_DIM, MAX_ROWS, ModelState, Schema, ScoredModel, Summed, Workload,
    WorkloadDefinition, WorkloadError, default_rows, within,
};
use crate::payload::PayloadKind;
use crate::policy::NoiseSpec;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "A comparison of two finished models on the same new rows",
    python_class: "Compare",
    python_method: "compare",
    examples: &[],
    documentation: r"
The sum counts the rows by score and class for each model, in 20 random groups. The table holds packed models, so you do
not write it by hand. The job is exact, so its results can show single rows, and each owner must consent. To create it, run:

```text
quorate job create --evaluate old.json --evaluate new.json --parties 3 --exact
```
",
};

/// Random groups of rows that are counted apart. How far the models' difference varies between groups shows what is chance.
pub const COMPARED_GROUPS: u64 = 20;

/// Two finished models that score the same rows.
///
/// The sum holds, for each of the [`COMPARED_GROUPS`] and in it for each model, the rows by score and class as an
/// [`EvaluateSpec`](super::EvaluateSpec) has them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CompareSpec {
    /// Columns of the old model, followed by the additional columns of the new model.
    pub schema: Schema,
    /// The model in use, in packed form. `quorate model compare` writes this value.
    #[schema(value_type = String)]
    pub old: Packed<ScoredModel>,
    /// The model that may replace the old model, in packed form.
    #[schema(value_type = String)]
    pub new: Packed<ScoredModel>,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
}

impl CompareSpec {
    /// Returns the comparison of two models.
    ///
    /// # Errors
    /// [`WorkloadError`] when a model scores no rows of tables.
    pub fn new(old: ScoredModel, new: ScoredModel) -> Result<Self, WorkloadError> {
        let schema = joined(&old, &new)?;
        let [old, new] = [old, new].map(|model| Packed(Box::new(model)));
        Ok(Self { schema, old, new, max_rows: default_rows() })
    }

    /// Cells of one model in one group.
    #[must_use]
    pub fn score_cells(&self) -> u64 {
        score_cells(&self.schema, self.facts().real, FINE_BINS)
    }

    /// Cells of the sum.
    #[must_use]
    pub fn cells(&self) -> u64 {
        self.score_cells().saturating_mul(2 * COMPARED_GROUPS)
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        let counts = Facts::counts(&self.schema, self.max_rows);
        Facts { real: self.old.0.workload.real_target(), fills_gaps: true, ..counts }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        let (old, new) = (&*self.old.0, &*self.new.0);
        old.check()?;
        new.check()?;
        if joined(old, new)? != self.schema {
            return Err(WorkloadError::Missing("the schema must have the columns of both models"));
        }
        if old.workload.real_target() != new.workload.real_target() {
            let why = "both models must predict the same target, and a numeric target must have the same range";
            return Err(WorkloadError::Missing(why));
        }
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        within("values", self.cells(), 1, MAX_DIM)
    }
}

/// Returns the columns of two models, each column once, with their target and classes.
fn joined(old: &ScoredModel, new: &ScoredModel) -> Result<Schema, WorkloadError> {
    let none = WorkloadError::Missing("a model trained on tables is required");
    let (Some(own), Some(other)) = (old.workload.schema(), new.workload.schema()) else {
        return Err(none);
    };
    if (&own.target, &own.classes) != (&other.target, &other.classes) {
        let why =
            "both models must predict the same column, with the same classes in the same order";
        return Err(WorkloadError::Missing(why));
    }
    let mut schema = own.clone();
    schema
        .columns
        .extend(other.columns.iter().filter(|column| !own.columns.contains(column)).cloned());
    Ok(schema)
}

impl Summed for CompareSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Counts { cells: self.cells() }
    }

    fn looks_at(&self, training: &Workload, model: &ModelState) -> bool {
        let models = [&self.old, &self.new];
        models.iter().any(|own| (&own.0.workload, &own.0.state) == (training, model))
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some("noise would hide the difference of two models")
    }

    fn tells(&self) -> String {
        let what = match self.facts().real {
            Some(_) => "row counts by the prediction error of each of two trained models",
            None => "row counts by class and by the score of each of two trained models",
        };
        format!("{what}, in {COMPARED_GROUPS} random groups")
    }

    fn name(&self) -> &'static str {
        "comparison"
    }
}
