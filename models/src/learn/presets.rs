//! Implements the list of the jobs that need only a schema.

use quorate_protocols::policy::Unit;
use quorate_protocols::workload::{
    BayesSpec, ModelSpec, Schema, StepSpec, TableSpec, TrainSpec, TreeSpec, Workload,
};

use super::learner::{JobPreset, TrainingRequest};
use super::{boost, stats, train};

/// The models that need no settings, the usual one first.
pub const USUAL: &[JobPreset] =
    &[train::LOGISTIC, train::SVM, train::MLP, boost::USUAL, ID3, BAYES];

const ID3: JobPreset = JobPreset {
    name: "id3",
    about: "One decision tree from counts (--train)",
    workload: |schema, request| {
        let columns = u32::try_from(schema.inputs().count()).unwrap_or(u32::MAX);
        let (depth, table) =
            (request.rounds.unwrap_or(columns.min(3)), count_rows(schema, request));
        Workload::Tree(TreeSpec { table, depth, max_frontier: 64, min_rows: 200, ignored: 0 })
    },
};

const BAYES: JobPreset = JobPreset {
    name: "bayes",
    about: "Naive Bayes from one sum of counts (--train)",
    workload: |schema, request| {
        Workload::Bayes(BayesSpec { table: count_rows(schema, request), smoothing: 1 })
    },
};

fn count_rows(schema: Schema, request: &TrainingRequest) -> TableSpec {
    TableSpec { schema, bins: 8, max_rows: train::most_rows(request.parties) }
}

/// What needs no model.
pub const STATISTICS: JobPreset = stats::USUAL;

/// The steps of a logistic regression with noise. Those of `TrainSpec::steps_for` leave the AUC on
/// `adult` 0.02 lower.
const LOGISTIC_ROUNDS: u32 = 60;
const LOGISTIC_STEPS: StepSpec =
    StepSpec { unit: Unit::Record, clip: 2.0, learning_rate: 2.0, momentum: 0.9 };

/// Makes a linear model or a network train by clipped steps, which can carry noise. Returns false for any other workload.
pub fn use_clipped_steps(workload: &mut Workload, rounds: Option<u32>) -> bool {
    let Workload::Train(spec) = workload else { return false };
    let mut steps = TrainSpec::steps_for(spec.schema.clone(), spec.model);
    if let ModelSpec::Logistic { l2 } = &mut steps.model {
        (*l2, steps.rounds, steps.steps) = (1e-4, LOGISTIC_ROUNDS, Some(LOGISTIC_STEPS));
    }
    *spec = TrainSpec { rounds: rounds.unwrap_or(steps.rounds), max_rows: spec.max_rows, ..steps };
    true
}
