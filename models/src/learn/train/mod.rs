//! Models with weights: logistic regression, support vector machines and networks with one hidden layer, trained by
//! averaged weights, by Newton's method, or by steps along clipped vectors.

pub mod fair;
pub mod features;
pub mod held_out;
mod local;
pub mod model;
pub mod newton;
pub mod poisoned;
pub mod pooled;
mod portable;
mod robust;
pub mod steps;
pub mod unlearn;

use core::cell::Cell;

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::{ModelState, Moment, Progress, TABLE_BITS};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    ColumnPart, EvaluatedSpec, FairBy, FairSpec, ModelSpec, Purpose, RobustSpec, ScaledSpec,
    Schema, TrainSpec, Workload,
};
use serde_json::{Map, Value, json};

use super::LearnError;
use super::learner::{
    Continued, HeldOutParts, JobPreset, Learner, Model, NewLearner, RoundInput, TrainingRequest,
    contribute, no_reasons, nothing_to_go_on_from,
};
use super::metrics::Metrics;
use super::model_file::ModelFile;
use super::reasons::Reasons;
use crate::export::PortableModel;
use crate::rows::data::Dataset;
use features::{Design, feature_names, sum_moments};
use model::{Net, decode};
use steps::step_of;

use local::Updated;
pub(super) use local::shuffle;
pub use local::{LocalUpdate, Proximal, mean_loss, minimise, train_local};

/// Weights are taken over to so many fractional bits less: a party whose rows are those of before then sums values that it
/// never summed.
const ROUNDED_BITS: u32 = 12;

/// Rows of one party that a job without a file allows.
const MOST_ROWS: u64 = 1 << 20;

/// The rows and exact body that `party` contributes to round `round` of a job with a model.
///
/// # Errors
/// [`LearnError::Round`] when the round is not one of training, otherwise as [`train_local`].
pub fn contribution(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
    party: &str,
    round: u32,
) -> Result<(u64, Vec<i64>), LearnError> {
    let turn = RoundInput { model: Model { code, state }, data, party, round };
    contribute(&mut None, workload, &turn)
}

/// A party in the training of weights.
struct TrainLearner {
    /// 0 thousandths where no rows are held out.
    spec: EvaluatedSpec,
    /// The rows that are trained on, and those that are held out.
    parts: Option<(Dataset, Dataset)>,
    /// What makes it fair.
    fair: Option<FairSpec>,
    /// What bounds the party's influence.
    robust: Option<RobustSpec>,
    /// Whether the last training diverged.
    diverged: Cell<bool>,
}

impl TrainLearner {
    pub(super) const fn new(train: TrainSpec) -> Self {
        Self::holding_out(EvaluatedSpec { train, held_out_permille: 0 })
    }

    pub(super) const fn holding_out(spec: EvaluatedSpec) -> Self {
        Self { spec, parts: None, fair: None, robust: None, diverged: Cell::new(false) }
    }

    pub(super) fn fair(fair: FairSpec) -> Self {
        Self { fair: Some(fair.clone()), ..Self::new(fair.train) }
    }

    pub(super) fn robust(robust: RobustSpec) -> Self {
        Self { robust: Some(robust.clone()), ..Self::new(robust.train) }
    }

    /// What a party adds to the moments, or to averaged weights.
    fn averaged(&self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        let (spec, Model { code, state }) = (&self.spec.train, turn.model);
        let rows = turn.data.count() as u64;
        if turn.round == 0 {
            let mut body = sum_moments(&spec.schema, turn.data, spec.max_rows);
            if let Some(fair) = self.fair.as_ref().filter(|own| own.fair.by == FairBy::Weights) {
                body.extend(fair::counts(fair, turn.data)?);
            }
            return Ok((rows, body));
        }
        if spec.is_newton() {
            return Ok((rows, newton::sums(spec, code, state, turn.data)?));
        }
        let fair = self.fair.as_ref();
        let Updated { update, diverged } =
            local::update(spec, fair, (code, state), turn.data, (turn.party, turn.round))?;
        self.diverged.set(diverged.is_some());
        Ok((update.rows, update.into_body()))
    }

    /// What the party adds to a round.
    fn given(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        let (spec, RoundInput { model: Model { code, state }, data, party, round }) =
            (&self.spec.train, *turn);
        if let Some(robust) = &self.robust {
            return robust::contribution(robust, turn, &self.diverged);
        }
        match (&spec.steps, &self.fair) {
            (Some(_), Some(fair)) if round == 0 => {
                return Ok((data.count() as u64, fair::counts(fair, data)?));
            }
            (Some(steps), fair) => {
                let design = Design::new(spec, state, data)?;
                let shares =
                    fair.as_ref().map(|fair| fair::shares(fair, state, data)).transpose()?;
                let of = (spec, steps, &self.diverged);
                let training = FairSpec::of_training(state);
                let rows = (&design, shares.as_deref().unwrap_or_default());
                return step_of(rows, of, (code, &training), (party, round));
            }
            (None, _) => {}
        }
        if self.spec.held_out_permille == 0 {
            return self.averaged(turn);
        }
        let (training, held_out) =
            self.parts.take().unwrap_or_else(|| held_out::split(&self.spec, party, data));
        let counts = || held_out::counts(spec, code, state, &held_out);
        let found = if round > spec.rounds {
            counts().map(|counts| (held_out.count() as u64, counts))
        } else {
            self.averaged(&RoundInput { data: &training, ..*turn }).and_then(|(rows, mut body)| {
                if round > 0 {
                    body.extend(counts()?);
                }
                Ok((rows, body))
            })
        };
        self.parts = Some((training, held_out));
        found
    }
}

/// Warns the owner of the rows, and no other party, that a training on them diverged.
fn warn_of_divergence(round: u32) {
    tracing::warn!(
        round,
        "training diverged on this party's rows, so the party sends the shared weights unchanged; other parties cannot see this. \
         Ask for a job with a smaller learning_rate"
    );
}

impl NewLearner for TrainSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TrainLearner::new(self.clone()))
    }
}

impl NewLearner for EvaluatedSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TrainLearner::holding_out(self.clone()))
    }
}

impl NewLearner for FairSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TrainLearner::fair(self.clone()))
    }
}

impl NewLearner for RobustSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TrainLearner::robust(self.clone()))
    }
}

impl NewLearner for ScaledSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        self.workload.new_learner()
    }
}

impl Learner for TrainLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        self.diverged.set(false);
        let given = self.given(turn);
        if self.diverged.get() {
            warn_of_divergence(turn.round);
        }
        given
    }

    fn has_failed(&self) -> bool {
        self.diverged.get()
    }

    fn scores(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        let spec = &self.spec.train;
        let net = Net::new(spec);
        let w = decode(&net, model.code, model.state)?;
        let design = Design::new(spec, model.state, data)?;
        let mut scratch = net.scratch();
        let mut of = |row| net.leanings(net.scores(&w, &design.row(row), &mut scratch));
        Ok((0..design.rows).map(&mut of).collect())
    }

    fn portable(&self, model: Model<'_>) -> Result<PortableModel, LearnError> {
        portable::portable(&self.spec.train, model.code, model.state)
    }

    fn metrics(&self, model: Model<'_>, data: &Dataset) -> Result<Metrics, LearnError> {
        evaluate(&self.spec.train, model.code, model.state, data)
    }

    /// Weight times standardised value, a level beside the mean of its column's levels.
    fn reasons(&self, model: Model<'_>, data: &Dataset) -> Result<Reasons, LearnError> {
        let spec = &self.spec.train;
        if matches!(spec.model, ModelSpec::Mlp { .. }) {
            return Err(no_reasons());
        }
        let net = Net::new(spec);
        let w = decode(&net, model.code, model.state)?;
        let design = Design::new(spec, model.state, data)?;
        let mut scratch = net.scratch();
        let (mut rows, mut first) = (Vec::with_capacity(design.rows), 0);
        let mut categories = Vec::new();
        for part in spec.schema.parts() {
            let width = usize::try_from(part.features()).unwrap_or(0);
            if matches!(part, ColumnPart::Levels(_)) {
                categories.push(first..first + width);
            }
            first += width;
        }
        for index in 0..design.rows {
            let row = design.row(index);
            let scores = net.scores(&w, &row, &mut scratch);
            let best = (0..scores.len()).max_by(|a, b| scores[*a].total_cmp(&scores[*b]));
            let own = &w[best.unwrap_or(0) * (net.features + 1)..][..=net.features];
            let mut moved = vec![0.0; net.features + 1];
            row.dense_features.iter().zip(row.dense).for_each(|(j, x)| moved[*j] = own[*j] * x);
            moved[net.features] = own[net.features];
            for (feature, category) in row.ones.iter().zip(&categories) {
                let levels = &own[category.clone()];
                let mean = levels.iter().sum::<f64>() / levels.len() as f64;
                moved[*feature] = own[*feature] - mean;
                moved[net.features] += mean;
            }
            rows.push(moved);
        }
        Ok(Reasons { features: feature_names(&spec.schema), rows })
    }

    /// The parameters as numbers, the weights with the names of their columns, and what the last sum tells.
    fn describe(&self, file: &ModelFile, sum: Option<&OpenedSum>) -> Result<Value, LearnError> {
        let (state, code) = (&file.state, &file.code);
        let round = file.history.last().map(|last| last.round);
        let params: Vec<f64> = state.params.iter().map(|value| code.decode(*value)).collect();
        let averaged = round.and_then(|round| file.workload.purpose(round)) == Some(Purpose::Train);
        let loss =
            sum.filter(|_| averaged).and_then(|sum| file.workload.loss_before_round(sum, code));
        // In units of each column's scale: u = (x - offset) / 2^scale_log2.
        let scale = 2f64.powi(-TABLE_BITS.cast_signed());
        let moments = state.moments.as_ref().map(|table| {
            let column =
                |m: &Moment| json!({ "mean": m.mean as f64 * scale, "std": m.std as f64 * scale });
            let columns: Vec<Value> = table.columns.iter().map(column).collect();
            json!({ "rows": table.rows, "unit": "scaled column", "columns": columns })
        });
        let mut all = Map::from_iter([
            ("rows".to_owned(), json!(sum.map(|sum| sum.rows))),
            ("loss_before_round".to_owned(), json!(loss)),
            ("moments".to_owned(), json!(moments)),
            ("params".to_owned(), json!(params)),
        ]);
        if state.moments.is_some()
            && let Value::Object(named) = pooled::export_model_json(state, &self.spec.train, code)?
        {
            all.extend(named);
        }
        Ok(Value::Object(all))
    }

    fn apart(
        &self,
        _: &ModelState,
        data: &Dataset,
        party: &str,
    ) -> Result<Option<HeldOutParts>, LearnError> {
        if self.spec.held_out_permille == 0 {
            return Ok(None);
        }
        let (seen, held_out) = held_out::split(&self.spec, party, data);
        Ok(Some(HeldOutParts { seen, held_out, own: Workload::Train(self.spec.train.clone()) }))
    }

    /// For as many rounds as before, if it is left open.
    fn continued(&self, state: &ModelState, more: Option<u32>) -> Result<Continued, LearnError> {
        let mut spec = self.spec.clone();
        if spec.train.steps.is_some() {
            return Err(nothing_to_go_on_from(
                "cannot continue training a model that was trained with `steps`",
            ));
        }
        spec.train.rounds = more.unwrap_or(spec.train.rounds);
        let workload = match spec.held_out_permille {
            0 => Workload::Train(spec.train),
            _ => Workload::Evaluated(spec),
        };
        let unit = 1i64 << ROUNDED_BITS;
        let rounded = |value: &i64| (value + unit / 2).div_euclid(unit) * unit;
        let params = state.params.iter().map(rounded).collect();
        let state = ModelState { params, progress: Progress::None, ..state.clone() };
        Ok(Continued { workload, first: 1, state })
    }
}

/// Scores the model of `state` on `data`.
///
/// # Errors
/// [`LearnError::State`] when the state does not fit the workload.
pub fn evaluate(
    spec: &TrainSpec,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
) -> Result<Metrics, LearnError> {
    let net = Net::new(spec);
    let w = decode(&net, code, state)?;
    Ok(score(&net, &Design::new(spec, state, data)?, &w))
}

/// Scores parameters `w` on the rows of `design`.
#[must_use]
pub fn score(net: &Net, design: &Design, w: &[f64]) -> Metrics {
    let mut scratch = net.scratch();
    let (mut chances, mut losses) = (Vec::with_capacity(design.rows), 0.0);
    for index in 0..design.rows {
        let row = design.row(index);
        chances.push(net.leanings(net.scores(w, &row, &mut scratch)));
        losses += net.loss(w, &row, &mut scratch);
    }
    Metrics::new(&chances, &design.labels, losses)
}

pub(super) const LOGISTIC: JobPreset = JobPreset {
    name: "logistic",
    about: "Logistic regression; for more than two classes softmax",
    workload: |schema, request| usual(schema, ModelSpec::LOGISTIC, request),
};

pub(super) const SVM: JobPreset = JobPreset {
    name: "svm",
    about: "A linear support vector machine",
    workload: |schema, request| usual(schema, ModelSpec::Svm { l2: 1e-3 }, request),
};

pub(super) const MLP: JobPreset = JobPreset {
    name: "mlp",
    about: "A neural network with one hidden layer (--train)",
    workload: |schema, request| usual(schema, ModelSpec::Mlp { hidden: 16, l2: 1e-4 }, request),
};

fn usual(schema: Schema, model: ModelSpec, request: &TrainingRequest) -> Workload {
    let mut spec = match request.of_all {
        true => TrainSpec::of_all(schema, model, request.parties),
        false => TrainSpec::default_for(schema, model),
    };
    spec.rounds = request.rounds.unwrap_or(spec.rounds);
    spec.max_rows = most_rows(request.parties);
    Workload::Train(spec)
}

/// Rows of one party, of so many: sums of squares have room for 2^25 rows in all.
#[must_use]
pub fn most_rows(parties: u32) -> u64 {
    // All rows together must stay below 2^25.
    let parties = u64::from(parties.max(1));
    let room = ((1 << 25) / parties.next_power_of_two()).min(((1 << 25) - 1) / parties);
    MOST_ROWS.min(room.max(1))
}
