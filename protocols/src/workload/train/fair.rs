//! Averaged models that are trained to treat groups of people alike: Abay et al., "Mitigating Bias in Federated Learning"
//! (arXiv 2012.02447), sections 3.2 and 3.3.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::super::summed::Detail;
use super::{
    Facts, FairBy, Fairness, ModelError, ModelSpec, ModelState, Progress, Summed, TrainSpec,
    WorkloadError, real,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::{NoiseSpec, Unit};

/// Training of a fair model: by averaged weights, or with noise by steps along clipped gradients of records, whose first
/// round then sums the rows of each group and class with noise.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FairSpec {
    /// The training; not by Newton's method.
    pub train: TrainSpec,
    /// What is fair.
    pub fair: Fairness,
}

impl FairSpec {
    /// Where the groups stand among the categories of a row, and how many there are, "other" included.
    #[must_use]
    pub fn groups(&self) -> Option<(usize, u64)> {
        let (place, levels) = self.train.schema.category(&self.fair.column)?;
        Some((place, levels.len() as u64 + 1))
    }

    /// Rows of each group and class that the first sum has.
    fn cells(&self) -> u64 {
        let groups = self.groups().map_or(0, |(_, groups)| groups);
        match self.fair.by {
            FairBy::Weights => groups.saturating_mul(self.train.schema.classes.len() as u64),
            FairBy::Penalty => 0,
        }
    }

    pub(in crate::workload) const fn facts(&self) -> Facts<'_> {
        let detail = match self.fair.by {
            FairBy::Weights => Detail::Counts,
            FairBy::Penalty => Detail::Sums,
        };
        let train = self.train.facts();
        match self.train.steps {
            Some(_) => Facts {
                rounds: self.train.rounds.saturating_add(1),
                begins_with_moments: true,
                detail,
                ..train
            },
            None => Facts { detail, ..train },
        }
    }

    /// Rows of each group and class, as the first sum has told them.
    #[must_use]
    pub fn told(state: &ModelState) -> Option<&[i64]> {
        match &state.progress {
            Progress::Groups(counts) | Progress::FairSteps(counts, _) => Some(counts),
            _ => None,
        }
    }

    /// The state of the training itself.
    #[must_use]
    pub fn of_training(state: &ModelState) -> ModelState {
        let progress = match &state.progress {
            Progress::FairSteps(_, steps) => Progress::Steps(steps.clone()),
            other => other.clone(),
        };
        ModelState { progress, ..state.clone() }
    }

    pub(in crate::workload) fn check(&self) -> Result<(), WorkloadError> {
        self.train.check()?;
        if self.train.is_newton() && self.train.steps.is_none() {
            return Err(WorkloadError::Excluded("fair and Newton's method"));
        }
        // What pulls a row by a penalty depends on all rows of its party, and the change of a party's weights is no sum of rows.
        let of_records = self.train.steps.is_none_or(|steps| steps.unit == Unit::Record);
        if !of_records || self.train.steps.is_some() && self.fair.by == FairBy::Penalty {
            let why = "with steps only rows can be weighted; set fair.by = \"weights\" and steps.unit = \"record\"";
            return Err(WorkloadError::Missing(why));
        }
        if self.groups().is_none() {
            return Err(WorkloadError::Group(self.fair.column.clone()));
        }
        // Parties aim at the groups' gap before a round. Twice this strength would turn it around in each.
        real("fair.strength", self.fair.strength, 0.0, 0.5)?;
        let is_two = self.train.schema.classes.len() == 2;
        let has_chances = !matches!(self.train.model, ModelSpec::Svm { .. });
        if self.fair.by == FairBy::Penalty && !(is_two && has_chances) {
            let why =
                "the penalty requires probabilities of two classes; set fair.by = \"weights\"";
            return Err(WorkloadError::Missing(why));
        }
        Ok(())
    }
}

impl Summed for FairSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        if self.train.steps.is_some() && round == 0 {
            return PayloadKind::Counts { cells: self.cells() };
        }
        match (self.train.payload(round), self.cells()) {
            (PayloadKind::Moments { columns }, cells @ 1..) => {
                PayloadKind::Statistics { sums: columns.saturating_mul(2), cells }
            }
            (PayloadKind::ShortProducts { sums, .. }, cells) => {
                PayloadKind::ShortProducts { sums, cells }
            }
            (other, _) => other,
        }
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        self.train.distinct_rounds()
    }

    fn initial(&self, code: &FixedPoint, job: &Hash) -> ModelState {
        self.train.initial(code, job)
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        match (&state.progress, round) {
            (Progress::Steps(steps), 0) => {
                let progress = Progress::FairSteps(sum.body.clone(), steps.clone());
                return Ok(ModelState { progress, ..state.clone() });
            }
            (Progress::FairSteps(counts, _), 1..) => {
                let next = self.train.next(&Self::of_training(state), round, sum)?;
                let Progress::Steps(steps) = next.progress else {
                    return Err(ModelError::Round(round));
                };
                return Ok(ModelState {
                    progress: Progress::FairSteps(counts.clone(), steps),
                    ..next
                });
            }
            _ if round > 0 || self.cells() == 0 => return self.train.next(state, round, sum),
            _ => {}
        }
        let moments = usize::try_from(2 * self.train.schema.numeric_columns());
        let parts = moments.ok().and_then(|moments| sum.body.split_at_checked(moments));
        let (moments, counts) = parts.ok_or(ModelError::NotASum)?;
        let moments = OpenedSum { rows: sum.rows, body: moments.to_vec() };
        let next = self.train.next(state, round, &moments)?;
        Ok(ModelState { progress: Progress::Groups(counts.to_vec()), ..next })
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        self.train.finished(state)
    }

    fn is_model(&self, state: &ModelState) -> bool {
        self.train.is_model(state)
    }

    /// A row is in one cell of the first sum.
    fn moved_by(&self, noise: &NoiseSpec, round: u32) -> f64 {
        if round == 0 { 1.0 } else { self.train.moved_by(noise, round) }
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        self.train.noise_fault(noise)
    }

    fn tells(&self) -> String {
        match self.fair.by {
            FairBy::Weights => {
                format!("{}; row counts by {} and class", self.train.tells(), self.fair.column)
            }
            FairBy::Penalty => self.train.tells(),
        }
    }

    fn name(&self) -> &'static str {
        self.train.name()
    }
}
