//! Implements the tasks that a party gives to the [shards](crate::table::shards) of its table.
//!
//! A task is a pure function of a shard's rows, and draws no random number. Its answer adds up over the shards. Rounding, noise and
//! caps follow once, at the party, so the result does not depend on how the rows are dealt.

use quorate_protocols::model::ModelState;
use quorate_protocols::wire::{decode_own, encode};
use quorate_protocols::workload::Workload;
use serde::{Deserialize, Serialize};

use super::blocks::{BlockSource, RowBlocks};
use super::boost::{Booster, count_leaf_rows, numbers_equal_rows, trees};
use super::roles::list_dates;
use super::table_read::TableRead;
use super::{LearnError, evaluate, fit, stats};
use crate::table::TableOrigin;
use crate::table::shards::{ShardReading, Shards};
use crate::table::sketch::SketchRequest;

/// What a party asks of each shard.
#[derive(Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "there is one at a time")]
pub(crate) enum ShardTask {
    Sketch(SketchRequest),
    /// The [summary](super::table_read::ReadSummary) of the rows.
    Summarise(Workload),
    /// The hash of each row under this seed, and whether it counts.
    Hash(Workload, [u8; 32]),
    Count(RowChoice, RowTask),
}

/// Which rows a job counts.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RowChoice {
    pub(super) workload: Workload,
    /// The rows that each shard keeps, unless all do.
    pub(super) kept: Option<Vec<Vec<usize>>>,
    /// The first date of the validation rows, if dates choose them.
    pub(super) newest: Option<f64>,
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
pub(super) struct ShardedRows {
    pub(super) shards: Shards,
    pub(super) choice: RowChoice,
    pub(super) rows: usize,
}

impl ShardedRows {
    /// Returns the sum of the shards' words.
    pub(super) fn sum(&self, task: RowTask) -> Result<Vec<i64>, LearnError> {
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

/// Checks that the rounds of a job are sums over rows.
///
/// # Errors
/// [`LearnError::Data`] with the remedy.
pub fn check_sharded(workload: &Workload) -> Result<(), LearnError> {
    let why = match workload.whole() {
        Workload::Boost(spec) if numbers_equal_rows(spec) => {
            "this job chooses its validation rows by the rules of an earlier version; create it with format = 2"
        }
        Workload::Boost(_) | Workload::Stats(_) | Workload::Evaluate(_) => return Ok(()),
        _ => {
            "only boosted trees, statistics and evaluations run on Spark; pass `frame.toArrow()`, or `frame.sample(0.01).toArrow()`"
        }
    };
    Err(LearnError::Data(why.to_owned()))
}

/// Returns the answer of shard `number` to a request, and a new memo if there is one.
///
/// The `memo` of an earlier answer spares most rounds of trees the call of `load`, and changes no answer.
///
/// # Errors
/// Those of `load` and of reading the rows.
pub fn answer_request(
    request: &[u8],
    (number, memo): (usize, Option<&[u8]>),
    load: impl FnOnce() -> Result<TableOrigin, LearnError>,
) -> Result<(Vec<u8>, Option<Vec<u8>>), LearnError> {
    let (reading, task): (ShardReading, ShardTask) =
        decode_own(request).map_err(|_| LearnError::State)?;
    let table = || reading.read(&load()?);
    let answer = match task {
        ShardTask::Sketch(request) => {
            let table = table()?;
            let answer = encode(&request.answer(&table));
            table.check_decoding().map(|()| answer)?
        }
        ShardTask::Summarise(workload) => {
            encode(&TableRead::in_memory(&table()?, &workload)?.summary)
        }
        ShardTask::Hash(workload, seed) => {
            encode(&fit::hash_rows(&TableRead::in_memory(&table()?, &workload)?, &seed)?)
        }
        ShardTask::Count(RowChoice { workload, kept, newest }, task) => {
            let rows = || {
                let mut read = TableRead::in_memory(&table()?, &workload)?;
                if let Some(kept) = &kept {
                    read.retain(kept.get(number).ok_or(LearnError::State)?);
                }
                read.rows.newest = newest;
                Ok(read)
            };
            return count(&workload, task, memo, rows);
        }
    };
    Ok((answer, None))
}

fn count(
    workload: &Workload,
    task: RowTask,
    memo: Option<&[u8]>,
    read: impl FnOnce() -> Result<TableRead, LearnError>,
) -> Result<(Vec<u8>, Option<Vec<u8>>), LearnError> {
    let words = match (workload.whole(), task) {
        (Workload::Boost(spec), RowTask::Dates) => {
            return Ok((encode(&list_dates(&read()?.roles, &spec.schema)), None));
        }
        (Workload::Boost(spec), RowTask::Round(state)) => {
            let mut booster: Option<Booster> = memo.and_then(|memo| decode_own(memo).ok());
            let binned = booster.as_ref().and_then(|own| own.stand_in_for_rows(&state));
            let rows: RowBlocks = binned.map_or_else(|| read().map(|own| own.rows), Ok)?;
            let words = Booster::sum(&mut booster, spec, &state, BlockSource::Stored(&rows))?;
            return Ok((encode(&words), booster.map(|own| encode(&own))));
        }
        (Workload::Boost(spec), RowTask::Leaves(state)) => {
            count_leaf_rows(spec, trees(&state)?, BlockSource::Stored(&read()?.rows))?
        }
        (Workload::Stats(spec), RowTask::Round(_)) => {
            stats::sum_blocks(spec, BlockSource::Stored(&read()?.rows))?
        }
        (Workload::Evaluate(spec), RowTask::Round(_)) => {
            evaluate::sum_blocks(spec, BlockSource::Stored(&read()?.rows))?
        }
        _ => return Err(LearnError::State),
    };
    Ok((encode(&words), None))
}

#[cfg(test)]
mod tests;
