//! Answers the [tasks](crate::rows::shards) of a party, on the machine that holds a shard.

use quorate_protocols::wire::{decode_own, encode};
use quorate_protocols::workload::Workload;

use super::boost::{Booster, count_leaf_rows, trees};
use super::{LearnError, evaluate, stats};
use crate::rows::blocks::{BlockSource, RowBlocks};
use crate::rows::fit;
use crate::rows::roles::list_dates;
use crate::rows::shards::{RowChoice, RowTask, ShardTask};
use crate::rows::table_read::TableRead;
use crate::table::TableOrigin;
use crate::table::shards::{ShardReading, ShardRequest};
use crate::table::sketch::SketchRequest;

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
    let (reading, request): (ShardReading, ShardRequest<SketchRequest, ShardTask>) =
        decode_own(request).map_err(|_| LearnError::State)?;
    let table = || reading.read(&load()?);
    let task = match request {
        ShardRequest::Task(task) => task,
        ShardRequest::Sketch(request) => {
            let table = table()?;
            let answer = encode(&request.answer(&table));
            return table.check_decoding().map(|()| (answer, None));
        }
    };
    let answer = match task {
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
