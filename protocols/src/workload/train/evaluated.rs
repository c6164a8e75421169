//! Averaged models that are judged by rows which every party holds out of its training.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::{Facts, MAX_DIM, ModelError, ModelState, Summed, TrainSpec, WorkloadError, within};
use crate::payload::{OpenedSum, PayloadKind, PayloadSpec};
use crate::policy::NoiseSpec;

/// Bins of a model's score. They are equally wide, and the outermost hold what lies beyond
/// +-[`SCORE_LIMIT`].
pub const SCORE_BINS: usize = 256;

/// Score up to which bins tell scores apart: log-odds of a class, or the margin of a support vector
/// machine.
pub const SCORE_LIMIT: f64 = 8.0;

/// Training by averaged weights, with a share of every party's rows held out of it.
///
/// Rounds are those of [`TrainSpec`] without steps, and one more. Every sum of weights also holds the
/// held-out counts of the model that its round starts from; the last sum holds those of the final
/// model alone.
///
/// Held-out counts, of C outputs as in [`ModelSpec`](super::ModelSpec): the sum of the rows' losses,
/// then for each output the rows of other classes by bin of its score, and those of its own class. The
/// one output of two classes is for the second.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EvaluatedSpec {
    /// The training; without steps.
    pub train: TrainSpec,
    /// Rows held out, in thousandths of a party's rows.
    pub held_out_permille: u16,
}

impl EvaluatedSpec {
    pub(in crate::workload) const fn facts(&self) -> Facts<'_> {
        Facts {
            rounds: self.train.rounds.saturating_add(2),
            ends_with_counts: true,
            holds_out: true,
            ..self.train.facts()
        }
    }

    pub(in crate::workload) fn check(&self) -> Result<(), WorkloadError> {
        self.train.check()?;
        if self.train.steps.is_some() {
            return Err(WorkloadError::Excluded("validation_fraction and steps"));
        }
        within("held_out_permille", u64::from(self.held_out_permille), 10, 500)?;
        within("values of a round", PayloadSpec::exact(self.payload(1)).dim(), 1, MAX_DIM)
    }
}

impl Summed for EvaluatedSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        if round == 0 {
            return self.train.payload(round);
        }
        let cells = self.train.outputs().saturating_mul(2 * SCORE_BINS as u64);
        let is_last = round > self.train.rounds;
        if self.train.is_newton() {
            let sums = if is_last { 0 } else { self.train.newton_sums() };
            return PayloadKind::Slopes { sums, held_out: cells };
        }
        let weights = if is_last { 0 } else { self.train.params().saturating_add(1) };
        PayloadKind::HeldOut { weights, cells }
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        vec![0, 1, self.train.rounds.saturating_add(1)]
    }

    fn initial(&self, code: &FixedPoint, job: &Hash) -> ModelState {
        self.train.initial(code, job)
    }

    /// Held-out counts change no model.
    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        if round > self.train.rounds {
            return Ok(state.clone());
        }
        self.train.next(state, round, sum)
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        self.train.finished(state)
    }

    fn is_model(&self, state: &ModelState) -> bool {
        self.train.is_model(state)
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some("weights and validation counts carry no noise; use clipped steps ([train.steps])")
    }

    fn tells(&self) -> String {
        format!("{}; how the models score held-out rows", self.train.tells())
    }

    fn name(&self) -> &'static str {
        self.train.name()
    }
}
