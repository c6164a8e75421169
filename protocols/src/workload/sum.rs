//! Sums of integer vectors that the parties' own programs make.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Facts, MAX_DIM, MAX_ROUNDS, ModelError, ModelState, Summed, Workload, WorkloadDefinition,
    WorkloadError, one, within,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::NoiseSpec;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "Sums of integer vectors",
    python_class: "Sum",
    python_method: "sum",
    examples: &[example!("sum"), example!("private"), example!("threshold")],
    documentation: r"
Each round sums one vector from each party.

With `[privacy]`, both units and both mechanisms are allowed, and `privacy.clip` is required. With the unit `record`,
you declare that one record adds at most this norm. With the unit `party`, a longer vector is shortened to this norm.
",
};

/// Table `[sum]` of a job: sums of integer vectors, one a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SumTable)]
pub struct SumSpec {
    /// Number of values in a vector. Limits: 1 to 2^27.
    pub dim: u64,
    /// Number of sums. Default: `1`. Limits: 1 to 100,000.
    #[serde(default = "one")]
    pub rounds: u32,
    /// Maximum absolute value of one party's value. With noise, a larger value counts as this limit. Without noise, it
    /// voids the sum. Limits: 1 to 2^63 - 1.
    pub max_abs: u64,
}

impl From<SumSpec> for Workload {
    fn from(SumSpec { dim, rounds, max_abs }: SumSpec) -> Self {
        Self::Sum { dim, rounds, max_abs }
    }
}

impl SumSpec {
    pub(super) const fn facts(self) -> Facts<'static> {
        Facts { rounds: self.rounds, vector: Some(self.dim), max_rows: 1, ..Facts::VECTORS }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        within("dim", self.dim, 1, MAX_DIM)?;
        within("rounds", u64::from(self.rounds), 1, u64::from(MAX_ROUNDS))?;
        within("max_abs", self.max_abs, 1, i64::MAX.unsigned_abs())
    }
}

impl Summed for SumSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Vector { len: self.dim, max_abs: self.max_abs }
    }

    fn next(&self, state: &ModelState, _: u32, _: &OpenedSum) -> Result<ModelState, ModelError> {
        Ok(state.clone())
    }

    fn moved_by(&self, noise: &NoiseSpec, _: u32) -> f64 {
        noise.clip
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        None
    }

    fn tells(&self) -> String {
        format!("{} sums of all parties' vectors of {} whole numbers", self.rounds, self.dim)
    }
}
