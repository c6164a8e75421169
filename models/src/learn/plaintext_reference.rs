//! The plaintext twin: the same training with plain sums, to check a federated run bit for bit.
//!
//! It gets what an auditor gets, the manifest's workload, the data and the recorded frozen sets,
//! trains again, and never reads an update or an opened sum.

use std::collections::BTreeMap;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::NodeNoise;
use quorate_protocols::model::{Boost, ModelError, ModelState};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{BoostSpec, Workload};

use super::LearnError;
use super::learner::{Learner, Model, RoundInput, contribute};
use crate::rows::data::Dataset;

/// The frozen set of one opened attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FrozenSet {
    /// Round.
    pub round: u32,
    /// The attempt that was opened; recorded for the reader, the model does not depend on it.
    pub attempt: u32,
    /// Names of the members.
    pub members: Vec<String>,
}

/// Retrains over the recorded sets and returns the final state.
///
/// # Errors
/// [`LearnError`] when a set is of an unknown party or out of order, or training fails.
pub fn replay(
    workload: &Workload,
    code: &FixedPoint,
    job: &Hash,
    frozen_sets: &[FrozenSet],
    datasets: &BTreeMap<String, Dataset>,
) -> Result<ModelState, LearnError> {
    let mut state = ModelState::initial(workload, code, job);
    let mut kept = Learners::new();
    for (expected, set) in (0..).zip(frozen_sets) {
        if set.round != expected {
            return Err(LearnError::Round(set.round));
        }
        let sum = summed(workload, code, &state, set, datasets, &mut kept)?;
        state = state.advance(workload, set.round, &sum)?;
    }
    Ok(state)
}

/// Retrains sealed trees in the clear over all `datasets`, and returns the final state.
///
/// The bins, the initial score and the choice of the best trees carry the servers' noise, so they come from the job's `model`.
/// In edition 6, so do the values of the nodes, and only the splits are found again.
///
/// # Errors
/// [`LearnError::State`] unless workload and model are boosted trees that are not private, and otherwise as [`replay`].
/// [`LearnError::Data`] for edition 8, of which nothing can be found again without the servers' secret noise.
pub fn replay_sealed(
    workload: &Workload,
    code: &FixedPoint,
    model: &ModelState,
    datasets: &BTreeMap<String, Dataset>,
) -> Result<ModelState, LearnError> {
    replay_sealed_with(workload, code, (model, ValueSource::Model), datasets)
}

/// Where a reference of sealed trees takes the values of their nodes from.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub enum ValueSource<'a> {
    /// The job's model, if they carry noise.
    Model,
    /// The sums, with this noise for each round and node. Rounds beyond the list have none.
    Noise(&'a [Vec<NodeNoise>]),
}

/// Gives the nodes of growing trees the values that they have in a `model`.
fn adopt_values(spec: &BoostSpec, state: &Boost, model: &Boost) -> ModelState {
    let searched = spec.growing(state.round.saturating_sub(1)).end as usize * spec.outputs();
    let mut state = state.clone();
    for (tree, known) in state.trees.iter_mut().zip(&model.trees).take(searched) {
        tree.nodes.iter_mut().zip(&known.nodes).for_each(|(node, known)| node.leaf = known.leaf);
    }
    ModelState::of_trees(spec, state)
}

/// As [`replay_sealed`], with a choice of the `values`.
///
/// # Errors
/// As [`replay_sealed`].
#[doc(hidden)]
pub fn replay_sealed_with(
    workload: &Workload,
    code: &FixedPoint,
    (model, values): (&ModelState, ValueSource<'_>),
    datasets: &BTreeMap<String, Dataset>,
) -> Result<ModelState, LearnError> {
    let (Workload::Boost(spec), Some(known)) = (workload.whole(), model.boost()) else {
        return Err(LearnError::State);
    };
    if spec.is_private() {
        return Err(LearnError::State);
    }
    if spec.tree_kind().has_noisy_sums() && matches!(values, ValueSource::Model) {
        let why = "the splits of these trees carry the servers' secret noise, so no reference finds them again; \
                   check the job with `quorate verify`";
        return Err(LearnError::Data(why.to_owned()));
    }
    let (mut state, first) = match workload {
        Workload::Next(next) => (next.state.clone(), 0),
        _ => (ModelState::of_trees(spec, known.going_on(spec, &[])), spec.first_round(0)),
    };
    let mut kept = Learners::new();
    for round in first..workload.rounds() {
        let set = FrozenSet { round, attempt: 0, members: datasets.keys().cloned().collect() };
        let mut sum = summed(workload, code, &state, &set, datasets, &mut kept)?;
        // Only the first round opens the rows.
        sum.rows *= u64::from(round == 0);
        let boost = state.boost().ok_or(LearnError::State)?;
        if let Some(change) = sum.body.first_mut().filter(|_| spec.compares_loss_in(boost.round)) {
            let l2 = spec.split_rule(boost.count_dropped_bits(spec)).l2;
            *change = -l2.max(2) * i64::from(boost.grown(spec).0.len() <= known.chosen(spec).len());
        }
        if let ValueSource::Noise(rounds) = values
            && let Some(noise) = rounds.get(round as usize)
        {
            sum.body = boost.reveal(spec, &sum.body, noise);
        }
        let mut next = state.advance(workload, round, &sum)?;
        if matches!(values, ValueSource::Model) && spec.is_blurred() {
            next = adopt_values(spec, next.boost().ok_or(LearnError::State)?, known);
        }
        if core::mem::replace(&mut state, next) == state {
            break;
        }
    }
    Ok(state)
}

/// Retrains over all `datasets`, and returns the final state. `open` turns the sum of each round
/// into its result, as the servers of private trees do.
///
/// # Errors
/// Those of `open`, and otherwise as [`replay`].
#[doc(hidden)]
pub fn replay_opened<E: From<LearnError>>(
    workload: &Workload,
    code: &FixedPoint,
    datasets: &BTreeMap<String, Dataset>,
    rounds: u32,
    mut open: impl FnMut(u32, &ModelState, OpenedSum) -> Result<OpenedSum, E>,
) -> Result<ModelState, E> {
    let (mut state, mut kept) =
        (ModelState::initial(workload, code, &Hash([0; 32])), Learners::new());
    for round in 0..rounds {
        let set = FrozenSet { round, attempt: 0, members: datasets.keys().cloned().collect() };
        let sum = summed(workload, code, &state, &set, datasets, &mut kept)?;
        let result = open(round, &state, sum)?;
        state = state.advance(workload, round, &result).map_err(LearnError::from)?;
    }
    Ok(state)
}

/// Trains as a job of one party would, and returns the final state.
///
/// # Errors
/// [`LearnError::Diverged`] when a number is no longer finite, otherwise [`LearnError`] when state or rows do not fit.
pub fn alone(
    workload: &Workload,
    code: &FixedPoint,
    data: &Dataset,
) -> Result<ModelState, LearnError> {
    train_alone_until(workload, code, data, |_| Ok(false))
}

/// Trains like [`alone`], but ends after the first round whose state `is_done` accepts.
pub(crate) fn train_alone_until(
    workload: &Workload,
    code: &FixedPoint,
    data: &Dataset,
    mut is_done: impl FnMut(&ModelState) -> Result<bool, LearnError>,
) -> Result<ModelState, LearnError> {
    let mut training = LoneTraining::new(workload, code, data);
    while training.advance()? && !is_done(&training.state)? {}
    Ok(training.state)
}

/// The training of one party on its own, a round at a time.
struct LoneTraining<'a> {
    workload: &'a Workload,
    code: &'a FixedPoint,
    data: &'a Dataset,
    learner: Option<Box<dyn Learner>>,
    round: u32,
    state: ModelState,
}

impl<'a> LoneTraining<'a> {
    fn new(workload: &'a Workload, code: &'a FixedPoint, data: &'a Dataset) -> Self {
        let state = ModelState::initial(workload, code, &Hash([0; 32]));
        Self { workload, code, data, learner: None, round: 0, state }
    }

    /// Runs the next round. Returns `false` if the training has ended instead.
    fn advance(&mut self) -> Result<bool, LearnError> {
        let Self { workload, code, data, round, .. } = *self;
        if round == workload.rounds() {
            return Ok(false);
        }
        let turn = RoundInput { model: Model { code, state: &self.state }, data, party: "", round };
        let (rows, body) = contribute(&mut self.learner, workload, &turn)?;
        if self.learner.as_ref().is_some_and(|learner| learner.has_failed()) {
            return Err(LearnError::Diverged(0));
        }
        let next = self.state.advance(workload, round, &OpenedSum { rows, body })?;
        // A model that comes back ends a job.
        let has_changed = next != self.state;
        self.round = if has_changed { round + 1 } else { workload.rounds() };
        self.state = next;
        Ok(has_changed)
    }
}

/// What parties keep between rounds, by name.
pub(super) type Learners = BTreeMap<String, Option<Box<dyn Learner>>>;

/// The sum of the members' contributions, in plain 128-bit integers.
///
/// # Errors
/// [`LearnError`] when a member is unknown or training fails.
pub fn plain_sum(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    set: &FrozenSet,
    datasets: &BTreeMap<String, Dataset>,
) -> Result<OpenedSum, LearnError> {
    summed(workload, code, state, set, datasets, &mut Learners::new())
}

fn summed(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    set: &FrozenSet,
    datasets: &BTreeMap<String, Dataset>,
    kept: &mut Learners,
) -> Result<OpenedSum, LearnError> {
    let mut rows = 0u64;
    let mut body: Vec<i128> = Vec::new();
    for member in &set.members {
        let data = datasets.get(member).ok_or_else(|| LearnError::UnknownParty(member.clone()))?;
        let kept = kept.entry(member.clone()).or_default();
        let turn =
            RoundInput { model: Model { code, state }, data, party: member, round: set.round };
        let (count, values) = contribute(kept, workload, &turn)?;
        rows += count;
        body.resize(values.len(), 0);
        body.iter_mut().zip(&values).for_each(|(sum, value)| *sum += i128::from(*value));
    }
    let body = body
        .into_iter()
        .map(|sum| i64::try_from(sum).map_err(|_| ModelError::NotASum))
        .collect::<Result<_, _>>()?;
    Ok(OpenedSum { rows, body })
}
