//! Implements the list of the jobs that need only a schema.

use quorate_protocols::workload::{BayesSpec, Schema, TableSpec, TreeSpec, Workload};

use super::learner::{JobPreset, TrainingRequest};
use super::{boost, stats, train};

/// The models that need no settings, the usual one first.
pub const USUAL: &[JobPreset] =
    &[train::LOGISTIC, train::SVM, train::MLP, boost::USUAL, ID3, BAYES];

const ID3: JobPreset = JobPreset {
    name: "id3",
    about: "One decision tree from counts (--train)",
    workload: |schema, request| {
        let columns = u32::try_from(schema.columns.len()).unwrap_or(u32::MAX);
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
