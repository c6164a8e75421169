//! Implements robust training in which the job declares how features are scaled.
//!
//! No norm bound stops false means and variances, with which one party could ruin the model. This workload has no round of
//! moments: its round r is round r + 1 of the [`RobustSpec`], and its initial state holds the declared values. Released parties
//! cannot decode this variant of [`Workload`], so they never join such a job.

use std::collections::BTreeMap;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::robust::RobustSpec;
use super::{
    Facts, JobTerms, ModelError, ModelState, Moment, MomentTable, Schema, Summed, Workload,
    WorkloadError,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::NoiseSpec;
use crate::workload::{ColumnPart, TABLE_BITS};

/// Half the width of a column's range, in the unit of a [`Moment`].
const HALF_RANGE: i64 = 1 << TABLE_BITS;

/// A deviation differs from half the width of its column's range by a factor of at most 2 to this power, so it fits a [`Moment`].
const DEVIATION_BITS: u32 = 24;

/// The declared mean and standard deviation of a numeric column, in the column's own unit.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ColumnScaling {
    /// Number that is subtracted from each value.
    pub mean: f64,
    /// Number by which the difference is divided.
    pub deviation: f64,
}

/// A robust training without groups that scales its features by declared values.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScaledSpec {
    /// Settings of the training.
    pub workload: RobustSpec,
    /// One entry for each numeric column, by name.
    pub scaling: BTreeMap<String, ColumnScaling>,
}

/// Returns the name of each numeric column, the centre of its range, and half the width of its range.
fn list_ranges(schema: &Schema) -> impl Iterator<Item = (&String, f64, f64)> {
    schema.columns.iter().filter_map(|column| match column.kind.parts().next()? {
        ColumnPart::Number { offset, scale_log2 } => {
            Some((&column.name, offset, 2f64.powi(scale_log2.into())))
        }
        ColumnPart::Levels(_) => None,
    })
}

impl MomentTable {
    /// Returns these moments as the job key `scaling`, rounded to a power of two between 1/8 and 1/4 of each deviation.
    ///
    /// A column that is almost constant gets half the width of its range as its deviation, because other tables may vary in it.
    #[must_use]
    pub fn draft_scaling(&self, schema: &Schema) -> BTreeMap<String, ColumnScaling> {
        let mut scaling = BTreeMap::new();
        for ((name, centre, half), moment) in list_ranges(schema).zip(&self.columns) {
            let is_constant = moment.std < HALF_RANGE >> DEVIATION_BITS;
            let deviation = if is_constant { HALF_RANGE } else { moment.std };
            let step = (1i64 << (deviation.ilog2() - 2)) as f64;
            let round = |value: i64| (value as f64 / step).round() * step / HALF_RANGE as f64;
            let (mean, deviation) = (centre + round(moment.mean) * half, round(deviation) * half);
            scaling.insert(name.clone(), ColumnScaling { mean, deviation });
        }
        scaling
    }
}

impl ScaledSpec {
    pub(in crate::workload) const fn facts(&self) -> Facts<'_> {
        let whole = self.workload.facts();
        // Only the round of moments would count a party's rows.
        Facts { rounds: whole.rounds.saturating_sub(1), before: 1, counts_party: true, ..whole }
    }

    pub(in crate::workload) fn check(&self) -> Result<(), WorkloadError> {
        if self.workload.robust.groups > 1 {
            return Err(WorkloadError::Missing(
                "a job with groups uses the median of their means and deviations; remove scaling or robust.groups",
            ));
        }
        self.workload.check()?;
        let fail =
            |column: &String, fault| Err(WorkloadError::Scaling { column: column.clone(), fault });
        let ranges: BTreeMap<&String, (f64, f64)> = list_ranges(&self.workload.train.schema)
            .map(|(name, centre, half)| (name, (centre, half)))
            .collect();
        if let Some(name) = self.scaling.keys().find(|name| !ranges.contains_key(name)) {
            let fault = "is not a numeric column of the schema; correct the name, or remove it, because categories are not scaled";
            return fail(name, fault.to_owned());
        }
        for (name, (centre, half)) in ranges {
            let Some(&ColumnScaling { mean, deviation }) = self.scaling.get(name) else {
                let fault = "is missing; add its mean and deviation, which `quorate schema scaling` computes from a table";
                return fail(name, fault.to_owned());
            };
            let factor = f64::from(1u32 << DEVIATION_BITS);
            for (key, value, least, most) in [
                ("mean", mean, centre - half, centre + half),
                ("deviation", deviation, half / factor, half * factor),
            ] {
                // NaN is in no range.
                if !(least..=most).contains(&value) {
                    let fault = format!(
                        "has the {key} {value:?}; set a value from {least:?} to {most:?}, or change the column's range"
                    );
                    return fail(name, fault);
                }
            }
        }
        Ok(())
    }
}

impl Summed for ScaledSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        self.workload.payload(round.saturating_add(1))
    }

    fn initial(&self, code: &FixedPoint, job: &Hash) -> ModelState {
        #[expect(clippy::cast_possible_truncation, reason = "`check` limits it to 2^62")]
        let fixed = |value: f64| (value * HALF_RANGE as f64).round_ties_even() as i64;
        let columns =
            list_ranges(&self.workload.train.schema).filter_map(|(name, centre, half)| {
                let own = self.scaling.get(name)?;
                Some(Moment {
                    mean: fixed((own.mean - centre) / half),
                    std: fixed(own.deviation / half),
                })
            });
        let moments = Some(MomentTable { rows: 0, columns: columns.collect() });
        ModelState { moments, ..self.workload.initial(code, job) }
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        self.workload.next(state, round.saturating_add(1), sum)
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        self.workload.finished(state)
    }

    fn is_model(&self, state: &ModelState) -> bool {
        self.workload.is_model(state)
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        self.workload.noise_fault(noise)
    }

    fn tells(&self) -> String {
        "the mean weights of each round of training".to_owned()
    }

    fn name(&self) -> &'static str {
        self.workload.name()
    }

    fn settled(&self, _: &JobTerms) -> Option<Workload> {
        let mut spec = self.clone();
        spec.workload.train = spec.workload.train.completed(false);
        Some(Workload::Scaled(spec))
    }
}

impl Workload {
    /// Returns the means and deviations that the job declares, or `None` if it declares none.
    #[must_use]
    pub const fn scaling(&self) -> Option<&BTreeMap<String, ColumnScaling>> {
        match self {
            Self::Scaled(spec) => Some(&spec.scaling),
            _ => None,
        }
    }

    /// Returns the same workload without the job key `scaling`.
    #[must_use]
    pub fn without_scaling(&self) -> Self {
        match self {
            Self::Scaled(spec) => Self::Robust(spec.workload.clone()),
            other => other.clone(),
        }
    }
}
