//! Models trained by averaging weights, or by steps along sums of clipped vectors.

mod evaluated;
mod fair;
mod fairness;
mod newton;
mod robust;
mod robustness;
mod scaled;
mod steps;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use evaluated::{EvaluatedSpec, SCORE_BINS, SCORE_LIMIT};
pub use fair::FairSpec;
pub use fairness::{FairBy, Fairness};
pub use newton::{Newton, factor, reaches, solve};
pub use robust::{Gathered, RobustSpec};
pub use robustness::{Robust, RobustBy};
pub use scaled::{ColumnScaling, ScaledSpec};
pub use steps::{MAX_CLIP, MAX_STEP_ROWS, MIN_CLIP, StepSpec, Steps, rotation_seed};

use steps::biases;

use super::state::{Moment, divide, is_empty, narrow, nearest_sqrt};
use super::summed::{Detail, Facts, JobTerms, Summed};
use super::{
    MAX_DIM, MAX_HIDDEN, MAX_ROUNDS, MAX_ROWS, ModelError, ModelState, MomentTable, Progress,
    Purpose, Schema, Workload, WorkloadDefinition, WorkloadError, default_rows, real, within,
};
use crate::payload::{OpenedSum, PayloadKind, PayloadSpec};
use crate::policy::{Mechanism, NoiseSpec, Unit};

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "Logistic regression, a linear support vector machine or a small neural network",
    python_class: "Train",
    python_method: "fit",
    examples: &[example!("train"), example!("steps")],
    documentation: r"
To create the job without a file, run `quorate job create --train SCHEMA.toml --parties N --model logistic`.

Without `local`, a logistic regression with up to 400 parameters uses Newton's method. This requires at least three
parties, and all of them must contribute to every sum. The parties sum the gradients and second derivatives of the loss.
The job ends after about ten rounds, with the same weights as a regression on the pooled rows. Its penalty is `l2` plus
one over the number of rows. The second derivatives reveal how often the levels of any two columns occur together, so
the rules for [exact counts](#exact-counts) apply. In all other cases, each party trains locally and the job averages
the weights.

`[privacy]` requires `steps`, because averaged weights carry no noise. The unit must equal `steps.unit`, and the
mechanism must be `gaussian`. `privacy.clip` must equal `steps.clip`, which is its default.
",
};

/// Table `[train]` of a job: training of a model on tabular data.
///
/// Federated averaging: round 0 opens the moments, rounds 1 to `rounds` open weights, or for [Newton's
/// method](TrainSpec::is_newton) slopes and second derivatives. With [`TrainSpec::steps`]: `rounds` sums of clipped
/// vectors; there is no moments round, the features are the declared ranges' u as it stands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = TrainTable)]
pub struct TrainSpec {
    /// Columns that every party must have.
    pub schema: Schema,
    /// Model to train. Choose exactly one.
    pub model: ModelSpec,
    /// Maximum number of training rounds, after one round for the shared means and variances. With `steps`, it is the
    /// number of steps, and there is no other round. Default: 50 with Newton's method, otherwise 15. Limits: 1 to
    /// 99,999.
    #[serde(default)]
    pub rounds: u32,
    /// How a party trains on its rows in one round. It is unused if `steps.unit` is
    /// `"record"`. Default: Newton's method if possible, otherwise settings that suit the model.
    #[serde(default = "LocalSpec::newton")]
    pub local: LocalSpec,
    /// Trains by steps along sums of clipped vectors instead of averaging weights. `[privacy]` requires it.
    #[serde(default)]
    pub steps: Option<StepSpec>,
    /// Maximum number of rows of one party. Default: `1048576`. Limits: 1,000 to 2^40; with `steps` at most 2^25.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
    /// Seed of the initial weights and of every shuffle. Default: `0`.
    #[serde(default)]
    pub seed: u64,
}

/// The model trained.
///
/// With C outputs (1 for two classes, otherwise one per class) and F features, the parameters are,
/// in this order:
/// - logistic and svm: C rows of F weights and a bias;
/// - mlp: H rows of F weights and a bias, then C rows of H weights and a bias.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ModelSpec {
    /// Logistic regression, or softmax regression for more than two classes.
    Logistic {
        /// Weight of the penalty (half the squared norm of the weights, without biases) that is added to the mean loss.
        /// Limits: 0 to 10^6.
        l2: f64,
    },
    /// Neural network with one hidden layer of rectified units.
    Mlp {
        /// Number of units in the hidden layer. Limits: 1 to 16,384.
        hidden: u32,
        /// Weight of the penalty (half the squared norm of the weights, without biases) that is added to the mean loss.
        /// Limits: 0 to 10^6.
        l2: f64,
    },
    /// Linear support vector machine with the hinge loss, one against the rest for more than two classes.
    Svm {
        /// Weight of the penalty (half the squared norm of the weights, without biases) that is added to the mean loss.
        /// Limits: 0 to 10^6.
        l2: f64,
    },
}

impl ModelSpec {
    /// Logistic regression with the penalty of the pooled reference.
    pub const LOGISTIC: Self = Self::Logistic { l2: 1e-3 };
}

/// What a party does with its rows in one round.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LocalSpec {
    /// Number of passes over the rows. With 0, logistic regression uses Newton's method. Limits: 0 to 10,000.
    pub epochs: u32,
    /// Number of rows in one step. With 0, each step uses all rows.
    pub batch: u32,
    /// Step size. Limits: above 0, at most 1,000.
    pub learning_rate: f64,
    /// Weight of the FedProx penalty (half the squared distance from the shared weights). With 0, the job uses plain
    /// federated averaging. Limits: 0 to 10^6.
    pub prox_mu: f64,
}

impl LocalSpec {
    /// No training of a party by itself: Newton's method.
    pub const NEWTON: Self = Self { epochs: 0, batch: 0, learning_rate: 1.0, prox_mu: 0.0 };

    const fn newton() -> Self {
        Self::NEWTON
    }
}

/// Most parameters of a regression by Newton's method: their second derivatives are 80,000 values.
const MAX_NEWTON: u64 = 400;
/// Rounds after which Newton's method ends anyway; it takes some ten.
const NEWTON_ROUNDS: u32 = 50;

impl TrainSpec {
    /// Whether the job sums slopes and second derivatives, which are exact counts of a kind: where weights are 0, they tell
    /// how the levels of any two columns meet.
    #[must_use]
    pub const fn is_newton(&self) -> bool {
        self.local.epochs == 0
    }

    /// Whether the model can be trained by Newton's method.
    #[must_use]
    pub fn allows_newton(&self) -> bool {
        matches!(self.model, ModelSpec::Logistic { .. })
            && self.steps.is_none()
            && self.params() <= MAX_NEWTON
    }

    /// The settings that suit a job of so many parties, who all stand behind every sum: logistic regression takes Newton's
    /// method, which ends by itself.
    #[must_use]
    pub fn of_all(schema: Schema, model: ModelSpec, parties: u32) -> Self {
        let spec = Self::default_for(schema, model);
        if parties < 3 || !spec.allows_newton() {
            return spec;
        }
        let model = ModelSpec::Logistic { l2: 0.0 };
        Self { local: LocalSpec::NEWTON, rounds: NEWTON_ROUNDS, model, ..spec }
    }

    /// With the settings that suit the model in place of what is left open: rounds of 0, and a [`LocalSpec::NEWTON`] where
    /// that cannot be.
    #[must_use]
    pub fn completed(self, allows_newton: bool) -> Self {
        let usual = Self::default_for(self.schema.clone(), self.model);
        let is_newton = self.is_newton() && allows_newton && self.allows_newton();
        let local = if self.is_newton() && !is_newton { usual.local } else { self.local };
        let rounds = match (self.rounds, is_newton) {
            (0, true) => NEWTON_ROUNDS,
            (0, false) => usual.rounds,
            (rounds, _) => rounds,
        };
        Self { local, rounds, ..self }
    }

    /// Sums of a round of Newton's method: the loss, slopes, and second derivatives.
    #[must_use]
    pub fn newton_sums(&self) -> u64 {
        let params = self.params();
        1 + params + params.saturating_mul(params + 1) / 2
    }

    /// The settings that were found to suit tables of a hundred to a hundred thousand rows.
    ///
    /// Logistic models take three accelerated steps over all rows per round with a weak proximal
    /// term, which keeps parties of a few dozen rows from running off; with very many features,
    /// and for hidden layers, mini-batches instead.
    #[must_use]
    pub fn default_for(schema: Schema, model: ModelSpec) -> Self {
        let full = LocalSpec { epochs: 3, batch: 0, learning_rate: 1.0, prox_mu: 0.03 };
        let wide = LocalSpec { epochs: 2, batch: 32, learning_rate: 0.002, prox_mu: 0.0 };
        let deep = LocalSpec { epochs: 2, batch: 32, learning_rate: 0.02, prox_mu: 0.0 };
        let local = match model {
            ModelSpec::Logistic { .. } if schema.features() <= 400 => full,
            ModelSpec::Mlp { .. } | ModelSpec::Svm { .. } if schema.features() <= 400 => deep,
            ModelSpec::Logistic { .. } | ModelSpec::Mlp { .. } | ModelSpec::Svm { .. } => wide,
        };
        Self { schema, model, rounds: 15, local, steps: None, max_rows: 100_000, seed: 1 }
    }

    /// The settings that were found to suit steps along clipped gradients of records, with noise.
    #[must_use]
    pub fn steps_for(schema: Schema, model: ModelSpec) -> Self {
        let (clip, learning_rate, momentum) = match model {
            ModelSpec::Logistic { .. } => (1.0, 4.0, 0.5),
            ModelSpec::Svm { .. } => (1.0, 2.0, 0.8),
            ModelSpec::Mlp { .. } => (0.5, 10.0, 0.8),
        };
        let steps = StepSpec { unit: Unit::Record, clip, learning_rate, momentum };
        let spec = Self::default_for(schema, model);
        Self { rounds: 30, steps: Some(steps), ..spec }
    }

    /// Outputs C: one for two classes, otherwise one per class.
    #[must_use]
    pub fn outputs(&self) -> u64 {
        if self.schema.classes.len() <= 2 { 1 } else { self.schema.classes.len() as u64 }
    }

    /// Inputs and outputs of every layer; each output has a weight per input, then a bias.
    #[must_use]
    pub fn layers(&self) -> Vec<(u64, u64)> {
        let features = self.schema.features();
        match self.model {
            ModelSpec::Logistic { .. } | ModelSpec::Svm { .. } => vec![(features, self.outputs())],
            ModelSpec::Mlp { hidden, .. } => {
                let hidden = u64::from(hidden);
                vec![(features, hidden), (hidden, self.outputs())]
            }
        }
    }

    /// Parameters of the model, laid out as [`ModelSpec`] says.
    #[must_use]
    pub fn params(&self) -> u64 {
        self.layers().iter().fold(0, |sum: u64, (inputs, outputs)| {
            sum.saturating_add(outputs.saturating_mul(inputs.saturating_add(1)))
        })
    }

    /// What a round after the moments opens, or a step.
    fn opened(&self) -> PayloadKind {
        let params = self.params();
        match &self.steps {
            Some(steps) => {
                PayloadKind::Rotated { values: params.saturating_add(1), unit: steps.unit_bound() }
            }
            None if self.is_newton() => {
                PayloadKind::Slopes { sums: self.newton_sums(), held_out: 0 }
            }
            None => PayloadKind::Weights { params },
        }
    }

    /// Passes over the rows of a party, at most.
    pub(super) const fn passes(&self) -> u64 {
        let epochs = match self.steps {
            Some(StepSpec { unit: Unit::Record, .. }) => 1,
            _ if self.local.epochs == 0 => 1,
            _ => self.local.epochs,
        };
        self.rounds as u64 * epochs as u64
    }

    /// Weight of the penalty.
    #[must_use]
    pub const fn l2(&self) -> f64 {
        match self.model {
            ModelSpec::Logistic { l2 } | ModelSpec::Mlp { l2, .. } | ModelSpec::Svm { l2 } => l2,
        }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.schema.check()?;
        if let ModelSpec::Mlp { hidden, .. } = self.model {
            within("hidden", u64::from(hidden), 1, u64::from(MAX_HIDDEN))?;
        }
        within("rounds", u64::from(self.rounds), 1, u64::from(MAX_ROUNDS - 1))?;
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        if self.is_newton() && !self.allows_newton() {
            return Err(WorkloadError::Missing(
                "local.epochs is 0, for Newton's method, which trains logistic regression of up to 400 parameters: let \
                 parties train for 1 epoch or more",
            ));
        }
        within("local.epochs", u64::from(self.local.epochs), 0, 10_000)?;
        real("l2", self.l2(), 0.0, 1e6)?;
        real("local.learning_rate", self.local.learning_rate, f64::MIN_POSITIVE, 1e3)?;
        real("local.prox_mu", self.local.prox_mu, 0.0, 1e6)?;
        if let Some(steps) = &self.steps {
            steps.check()?;
            within("max_rows", self.max_rows, 1, MAX_STEP_ROWS)?;
        }
        within("parameters", PayloadSpec::exact(self.opened()).dim(), 1, MAX_DIM)
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        let all = Facts {
            purpose: Purpose::Train,
            schema: Some(&self.schema),
            max_rows: self.max_rows,
            ..Facts::VECTORS
        };
        match &self.steps {
            Some(steps) => Facts {
                rounds: self.rounds,
                purpose: Purpose::Steps,
                counts_party: matches!(steps.unit, Unit::Party),
                needs_every_sum: true,
                clip: Some(steps.clip),
                ..all
            },
            None => Facts {
                rounds: self.rounds.saturating_add(1),
                begins_with_moments: true,
                needs_every_sum: self.is_newton(),
                detail: if self.is_newton() { Detail::SameRows } else { Detail::Sums },
                ..all
            },
        }
    }

    /// The state after a round of averaged weights, or after a step of Newton's method.
    fn averaged(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        let moments = state.moments.as_ref().ok_or(ModelError::Round(round))?;
        if is_empty(sum) {
            return Ok(state.clone());
        }
        if sum.rows == 0 {
            return Err(ModelError::NotASum);
        }
        if self.is_newton() {
            let last = match &state.progress {
                Progress::Newton(last) => Some(last),
                _ => None,
            };
            let next = newton::step(self, moments, (&state.params, last), sum)?;
            return Ok(match next {
                Some((params, last)) => {
                    ModelState { params, progress: Progress::Newton(last), ..state.clone() }
                }
                None => state.clone(),
            });
        }
        let params = sum
            .body
            .iter()
            .skip(1)
            .take(state.params.len())
            .map(|word| divide(i128::from(*word), i128::from(sum.rows)).and_then(narrow))
            .collect::<Result<_, _>>()?;
        Ok(ModelState { params, ..state.clone() })
    }
}

impl Summed for TrainSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        match &self.steps {
            None if round == 0 && self.max_rows >= crate::payload::MANY_ROWS => {
                PayloadKind::ShortProducts { sums: 2 * self.schema.numeric_columns(), cells: 0 }
            }
            None if round == 0 => PayloadKind::Moments { columns: self.schema.numeric_columns() },
            _ => self.opened(),
        }
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        vec![0, 1]
    }

    /// Zeros, and for a hidden layer uniform weights from the seed.
    fn initial(&self, code: &FixedPoint, job: &Hash) -> ModelState {
        let params = initial_params(self, code);
        let steps = self.steps.map(|_| Progress::Steps(Steps::new(*job, code, params.len())));
        ModelState { moments: None, params, progress: steps.unwrap_or_default() }
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        let Some(steps) = &self.steps else {
            if round > 0 {
                return self.averaged(state, round, sum);
            }
            let moments = Some(MomentTable::from_job_sum(sum, self.max_rows)?);
            return Ok(ModelState { moments, ..state.clone() });
        };
        let (Progress::Steps(before), Some(seed)) = (&state.progress, state.rotation_seed(round))
        else {
            return Err(ModelError::Round(round));
        };
        let (after, params) = before.step((self, steps), &state.params, seed, &sum.body)?;
        Ok(ModelState { moments: None, params, progress: Progress::Steps(after) })
    }

    fn moved_by(&self, _: &NoiseSpec, _: u32) -> f64 {
        self.steps.map_or(f64::INFINITY, |steps| steps.sensitivity(self.params()))
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        ModelState { progress: Progress::None, ..state.clone() }
    }

    fn is_model(&self, state: &ModelState) -> bool {
        let moments = match &state.moments {
            // Steps standardise by the declared ranges.
            None => self.steps.is_some(),
            Some(moments) => {
                self.steps.is_none()
                    && moments.columns.len() as u64 == self.schema.numeric_columns()
                    && moments.columns.iter().all(|column| column.std >= 0)
            }
        };
        moments && state.params.len() as u64 == self.params()
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        match &self.steps {
            None => Some("averaged weights carry no noise; use clipped steps ([train.steps])"),
            Some(steps) if steps.unit != noise.unit => Some(
                "the steps clip another unit than the noise hides; set steps.unit to privacy.unit",
            ),
            Some(steps) if steps.clip != noise.clip => {
                Some("clip must be the same for the steps and the noise")
            }
            Some(_) if noise.mechanism == Mechanism::Laplace => {
                Some("steps are clipped by their L2 norm, so their noise must be Gaussian")
            }
            Some(_) => None,
        }
    }

    fn tells(&self) -> String {
        if self.steps.is_some() {
            return format!("{} sums of clipped gradients, and the resulting model", self.rounds);
        }
        let then = if self.is_newton() {
            "then the gradients and second derivatives of a regression, which show how often the values of any \
             two columns occur together"
        } else {
            "then the mean weights of each round of training"
        };
        format!("means and variances of the numeric columns; {then}")
    }

    fn name(&self) -> &'static str {
        match self.model {
            ModelSpec::Logistic { .. } => "logistic regression",
            ModelSpec::Mlp { .. } => "neural network with one hidden layer",
            ModelSpec::Svm { .. } => "linear support vector machine",
        }
    }

    fn held_out_fault(&self) -> Option<&'static str> {
        self.steps.map(|_| "remove it or `steps`")
    }

    fn settled(&self, terms: &JobTerms) -> Option<Workload> {
        let is_plain = terms.fair.is_none() && terms.robust.is_none();
        let train = self.clone().completed(terms.allows_newton && is_plain);
        Some(match (terms.held_out_permille, &terms.fair, terms.robust) {
            (None, None, None) => Workload::Train(train),
            (None, Some(fair), None) => Workload::Fair(FairSpec { train, fair: fair.clone() }),
            (None, None, Some(robust)) => Workload::Robust(RobustSpec { train, robust }),
            // What is asked for beside is refused, since nothing here holds it.
            (None, Some(_), Some(_)) => Workload::Train(train),
            (Some(held_out_permille), ..) => {
                Workload::Evaluated(EvaluatedSpec { train, held_out_permille })
            }
        })
    }
}

/// Initial parameters: biases 0, weights of a hidden layer uniform in +-sqrt(6 / (in + out)).
fn initial_params(spec: &TrainSpec, code: &FixedPoint) -> Vec<i64> {
    let total = usize::try_from(spec.params()).unwrap_or(0);
    let layers = spec.layers();
    if layers.len() < 2 {
        return vec![0; total];
    }
    let mut seed = [0; 32];
    let (head, _) = seed.split_at_mut(8);
    head.copy_from_slice(&spec.seed.to_le_bytes());
    let mut rng = ChaCha20Rng::from_seed(seed);
    let mut params = Vec::with_capacity(total);
    for (inputs, outputs) in layers {
        let bound = glorot(inputs.saturating_add(outputs), code);
        for _ in 0..outputs {
            // Multiply and shift: the bias below 2^-20 of an interval does not matter here.
            params.extend((0..inputs).map(|_| {
                let draw = i128::from(rng.next_u64()) * (2 * i128::from(bound) + 1);
                i64::try_from((draw >> 64) - i128::from(bound)).unwrap_or(0)
            }));
            params.push(0);
        }
    }
    params
}

/// round(sqrt(6 / fans) x 2^f), in integers.
pub(super) fn glorot(fans: u64, code: &FixedPoint) -> i64 {
    let scaled = (6i128 << (2 * u32::from(code.frac_bits.min(40)))) / i128::from(fans.max(1));
    i64::try_from(nearest_sqrt(scaled)).unwrap_or(0)
}
