//! Implements what a party gets from a job of sums.

use std::sync::Arc;

use quorate_protocols::job::Outcome;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;

/// How a run ended.
#[derive(Clone, Debug)]
pub struct Finished {
    /// How the job ended.
    pub outcome: Outcome,
    /// Rounds whose results were accepted.
    pub rounds: u32,
    /// The model after the last of them.
    pub model: Arc<ModelState>,
}

/// An opened sum of plain vectors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SumResult {
    /// Round.
    pub round: u32,
    /// Who is in the sum.
    pub members: Vec<Name>,
    /// The sum.
    pub values: Vec<i64>,
}
