//! Implements the tasks that a party gives to the [shards](crate::table::shards) of its table.
//!
//! A task is a pure function of a shard's rows, and draws no random number. Its answer adds up over the shards. Rounding, noise and
//! caps follow once, at the party, so the result does not depend on how the rows are dealt.

use quorate_protocols::model::ModelState;
use quorate_protocols::workload::Workload;
use serde::{Deserialize, Serialize};

use crate::error::LearnError;
use crate::table::shards::Shards;

/// What a learner asks of each shard.
#[derive(Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "there is one at a time")]
pub(crate) enum ShardTask {
    /// The [summary](super::table_read::ReadSummary) of the rows.
    Summarise(Workload),
    /// The hash of each row under this seed, and whether it counts.
    Hash(Workload, [u8; 32]),
    Count(RowChoice, RowTask),
}

/// Which rows a job counts.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RowChoice {
    pub(crate) workload: Workload,
    /// The rows that each shard keeps, unless all do.
    pub(crate) kept: Option<Vec<Vec<usize>>>,
    /// The first date of the validation rows, if dates choose them.
    pub(crate) newest: Option<f64>,
}

/// A task on the rows of a [`RowChoice`].
#[derive(Serialize, Deserialize)]
pub(crate) enum RowTask {
    /// The validation date of each row that counts.
    Dates,
    /// The words of the round that starts from this state.
    Round(ModelState),
    /// The rows in each leaf of these trees.
    Leaves(ModelState),
}

/// The rows of a job in all shards.
pub(crate) struct ShardedRows {
    pub(super) shards: Shards,
    pub(super) choice: RowChoice,
    pub(super) rows: usize,
}

impl ShardedRows {
    /// Returns the sum of the shards' words.
    pub(crate) fn sum(&self, task: RowTask) -> Result<Vec<i64>, LearnError> {
        let mut sum = Vec::<i64>::new();
        self.shards.run(ShardTask::Count(self.choice.clone(), task), |own: Vec<i64>| {
            sum.resize(own.len(), 0);
            sum.iter_mut().zip(own).for_each(|(sum, own)| *sum = sum.wrapping_add(own));
        })?;
        Ok(sum)
    }

    pub(super) fn list_dates(&self) -> Result<Vec<f64>, LearnError> {
        let mut dates = Vec::new();
        let task = ShardTask::Count(self.choice.clone(), RowTask::Dates);
        self.shards.run(task, |own: Vec<f64>| dates.extend(own))?;
        Ok(dates)
    }
}
