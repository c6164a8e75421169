//! Whether a model gives away who was in its training: membership inference at the parties, and one sum of how often it was
//! right.

use quorate_crypto::fixed::FixedPoint;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::next::begun;
use super::packed::Packed;
use super::{
    ColumnPart, Facts, MAX_DIM, MAX_ROUNDS, MAX_ROWS, ModelState, Schema, Summed, Workload,
    WorkloadDefinition, WorkloadError, default_rows, real, within,
};
use crate::payload::PayloadKind;
use crate::policy::NoiseSpec;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "A test of whether a model reveals which rows it was trained on",
    python_class: "Audit",
    python_method: "audit",
    examples: &[],
    documentation: r"
Every party attacks the training with rows that were used in it and rows that were not. The attacks use the final model
alone, and together with earlier models. The table holds
packed models, so you do not write it by hand. The job is exact, so its results can show single rows, and each owner must
consent. To create it, run:

```text
quorate job create --audit model.json --parties 3 --exact
```

The table `[audit]` is the same audit.
",
};

/// Shares of the rows that were in no training at which attacks take one for a member, in thousandths.
pub const FALSE_ALARMS: [u32; 9] = [1, 2, 5, 10, 20, 50, 100, 200, 500];

/// Ways to tell members from others: single attacks, and those that join them.
pub const ATTACKS: [&str; 6] =
    ["loss", "early model", "reference model", "any", "most", "all instances"];

/// Most passes of a training over its rows: parties train references by the same settings.
const MAX_PASSES: u64 = 100_000;

/// Most models of one audit.
const MAX_MODELS: u64 = 16;

/// Attacks on a training by rows that were in it and rows that were not.
///
/// Every party attacks as many rows that were in the training as others, so that a guess is right for half of them. The sum
/// holds the rows of either kind. Then, for each model, each of the [attacks](ATTACKS) and each of the [`FALSE_ALARMS`], how
/// many members and how many others the attack took for members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditSpec {
    /// Columns of the training, followed by the column `member`.
    pub schema: Schema,
    /// The training and its models in packed form. `quorate job create --audit MODEL.json` writes this value.
    #[schema(value_type = String)]
    pub training: Packed<AuditedTraining>,
    /// Name of a category whose first level marks the rows that were used in training. Without it, the attacks compare
    /// the training rows with the validation rows.
    #[serde(default)]
    pub member: Option<String>,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
}

/// A training whose models are audited.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditedTraining {
    /// The training.
    #[serde(with = "begun")]
    pub workload: Workload,
    /// The code of its real numbers.
    pub code: FixedPoint,
    /// Models after rounds of it, the earliest first.
    pub models: Vec<(u32, ModelState)>,
    /// The epsilon that its noise claims to hold to, and the delta.
    pub claimed: Option<(f64, f64)>,
}

impl AuditedTraining {
    /// A training and its states after some rounds.
    #[must_use]
    pub fn new(workload: &Workload, code: FixedPoint, states: &[(u32, &ModelState)]) -> Self {
        let workload = workload.scorer();
        let models = states.iter().map(|(round, state)| (*round, workload.finished(state)));
        Self { models: models.collect(), workload, code, claimed: None }
    }
}

impl AuditSpec {
    /// Cells of the sum.
    #[must_use]
    pub const fn cells(&self) -> u64 {
        let tests = (ATTACKS.len() * FALSE_ALARMS.len()) as u64;
        1 + self.training.0.models.len() as u64 * tests * 2
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        let real = self.training.0.workload.real_target();
        Facts { real, ..Facts::counts(&self.schema, self.max_rows) }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        let AuditedTraining { workload, code, models, claimed } = &*self.training.0;
        workload.check()?;
        code.check().map_err(|_| WorkloadError::Real("code"))?;
        let passes = workload.train().map_or(u64::from(workload.rounds()), |train| train.passes());
        within("passes over the rows, which parties repeat,", passes, 0, MAX_PASSES)?;
        within("models", models.len() as u64, 1, MAX_MODELS)?;
        let in_order = models.is_sorted_by(|(one, _), (other, _)| one < other);
        if !in_order || !models.iter().all(|(_, state)| workload.is_model(state)) {
            return Err(WorkloadError::Missing(
                "the models do not fit the training, or are in the wrong order",
            ));
        }
        within("rounds", u64::from(models.last().map_or(0, |last| last.0)), 0, MAX_ROUNDS.into())?;
        if let Some((epsilon, delta)) = claimed {
            real("epsilon", *epsilon, 0.0, f64::MAX)?;
            real("delta", *delta, 0.0, 1.0)?;
        }
        let own = workload
            .schema()
            .ok_or(WorkloadError::Missing("a model trained on tables is required"))?;
        let added = self.schema.columns.strip_prefix(own.columns.as_slice());
        let fits = match (&self.member, added) {
            (None, Some([])) => workload.holds_out(),
            (Some(member), Some([column])) => {
                let mut parts = column.kind.parts();
                column.name == *member
                    && matches!((parts.next(), parts.next()), (Some(ColumnPart::Levels(_)), None))
            }
            _ => false,
        };
        if !fits || (&own.target, &own.classes) != (&self.schema.target, &self.schema.classes) {
            let why = "the schema must have the columns of the training, and the column `member` unless the training had validation rows";
            return Err(WorkloadError::Missing(why));
        }
        match self.facts().real {
            Some(_) => self.schema.check_real()?,
            None => self.schema.check()?,
        }
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        within("values", self.cells(), 1, MAX_DIM)
    }
}

impl Summed for AuditSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Counts { cells: self.cells() }
    }

    fn looks_at(&self, training: &Workload, model: &ModelState) -> bool {
        let AuditedTraining { workload, models, .. } = &*self.training.0;
        workload == training && models.iter().any(|(_, own)| own == model)
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some(
            "an audit requires exact counts, because one row moves the thresholds of all other rows",
        )
    }

    fn tells(&self) -> String {
        "how many training rows and other rows the parties use for the audit; how many rows of each kind an \
         attack on the models classifies as training rows. Each party sets its own thresholds, so models that the job's \
         creator has crafted can reveal figures of a single party"
            .to_owned()
    }

    fn name(&self) -> &'static str {
        "audit"
    }
}

/// An audit whose sum holds the attacks' scores as histograms, so that every threshold can be tried afterwards.
///
/// For each model and each of the [`FullAuditSpec::ATTACKS`], the sum holds [`FullAuditSpec::BINS`] counts of training rows,
/// and then as many counts of other rows.
///
/// # Security
/// The job's creator chooses the models and `member`. Every row must therefore count, and its bin must depend only on the row
/// and the models. A score, threshold or sample that a party derives from its table would split the sum by party.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FullAuditSpec {
    /// The models, and which rows were in their training.
    pub workload: AuditSpec,
}

impl FullAuditSpec {
    /// Number of bins of one histogram.
    pub const BINS: usize = 256;

    /// The attacks whose score is the same function of a row at every party.
    pub const ATTACKS: [&'static str; 2] = [ATTACKS[0], ATTACKS[1]];

    /// Returns the number of values of the sum.
    #[must_use]
    pub const fn cells(&self) -> u64 {
        (self.workload.training.0.models.len() * Self::ATTACKS.len() * 2 * Self::BINS) as u64
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        self.workload.facts()
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.workload.check()?;
        within("values", self.cells(), 1, MAX_DIM)
    }
}

impl Summed for FullAuditSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        PayloadKind::Counts { cells: self.cells() }
    }

    fn looks_at(&self, training: &Workload, model: &ModelState) -> bool {
        self.workload.looks_at(training, model)
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some("an audit requires exact counts, because its bounds on epsilon do not allow for noise")
    }

    fn tells(&self) -> String {
        "counts of training rows and of other rows by how well each model fits the row, alone and compared with earlier \
         models. As in an evaluation, a count can describe a single row"
            .to_owned()
    }

    fn name(&self) -> &'static str {
        self.workload.name()
    }
}
