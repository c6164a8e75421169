//! Implements a party's rows as blocks, which learners load one at a time. The blocks of a large table stay on disk.

use std::borrow::Cow;
use std::sync::OnceLock;

use quorate_protocols::model::ModelState;

use super::LearnError;
use super::data::Dataset;
use super::shards::{RowTask, ShardedRows};
use crate::cores::{on_all_cores, sum_on_cores};
use crate::scratch::{Piece, Scratch};

/// Most rows of a [sample](RowBlocks::sample).
const SAMPLE_ROWS: usize = 1 << 17;

/// Returns the rows of a block with so many columns. In bins, a block fits the second cache of a processor.
pub(super) fn count_block_rows(columns: usize) -> usize {
    ((1 << 19) / columns.max(1)).clamp(1 << 10, 1 << 14)
}

/// The rows of a table as a job reads them.
#[derive(Default)]
pub struct RowBlocks {
    pub(super) scratch: Scratch,
    /// For each column, the little-endian values of each block.
    pub(super) numbers: Vec<Vec<Piece>>,
    pub(super) levels: Vec<Vec<Piece>>,
    pub(super) labels: Vec<Piece>,
    /// Rows of each block.
    pub(super) sizes: Vec<usize>,
    /// Rows that count.
    pub(super) counted: usize,
    /// The rows that each block keeps, unless it keeps all.
    pub(super) kept: Option<Vec<Vec<usize>>>,
    pub(super) joined: OnceLock<Dataset>,
    pub(super) sample: OnceLock<Dataset>,
    /// All rows, if the blocks hold only a sample of them.
    pub(super) sharded: Option<ShardedRows>,
    /// The first date of the validation rows, if the blocks are a shard, whose own dates must not decide.
    pub(super) newest: Option<f64>,
}

impl RowBlocks {
    /// Returns the number of rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.sharded.as_ref().map_or_else(|| self.count_held(), |all| all.rows)
    }

    fn count_held(&self) -> usize {
        self.sizes.iter().sum()
    }

    /// Returns the number of rows that count.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.counted
    }

    /// Returns the words of the round that starts from `state`: those of the shards, or else what `sum` finds in the blocks.
    pub(super) fn sum_round(
        &self,
        state: &ModelState,
        sum: impl FnOnce(BlockSource<'_>) -> Result<Vec<i64>, LearnError>,
    ) -> Result<Vec<i64>, LearnError> {
        match &self.sharded {
            Some(all) => all.sum(RowTask::Round(state.clone())),
            None => sum(BlockSource::Stored(self)),
        }
    }

    /// Keeps only these ascending rows, of which `counted` count.
    pub(super) fn retain(&mut self, rows: &[usize], counted: usize) {
        let kept = deal_rows(rows, &self.sizes);
        self.sizes = kept.iter().map(Vec::len).collect();
        (self.kept, self.counted) = (Some(kept), counted);
    }

    fn load(&self, block: usize) -> Result<Dataset, LearnError> {
        let labels =
            self.interleave(core::slice::from_ref(&self.labels), block, u32::from_le_bytes)?;
        let numeric = self.interleave(&self.numbers, block, f64::from_le_bytes)?;
        let levels = self.interleave(&self.levels, block, u32::from_le_bytes)?;
        let data = Dataset { rows: labels.len(), numeric, levels, labels };
        Ok(match &self.kept {
            Some(kept) => data.select(&kept[block]),
            None => data,
        })
    }

    /// Returns the values of one block, row by row.
    fn interleave<T, const N: usize>(
        &self,
        columns: &[Vec<Piece>],
        block: usize,
        decode: impl Fn([u8; N]) -> T,
    ) -> Result<Vec<T>, LearnError> {
        let pieces = columns.iter().map(|column| self.scratch.load(&column[block]));
        let pieces = pieces.collect::<Result<Vec<_>, _>>().map_err(|source| {
            let path = format!("the table's scratch file in {}", std::env::temp_dir().display());
            LearnError::Io { path, source }
        })?;
        let columns: Vec<&[[u8; N]]> = pieces.iter().map(|bytes| bytes.as_chunks().0).collect();
        let rows = columns.first().map_or(0, |column| column.len());
        let mut values = Vec::with_capacity(rows * columns.len());
        (0..rows).for_each(|row| values.extend(columns.iter().map(|column| decode(column[row]))));
        Ok(values)
    }

    /// Returns every `step`th row.
    pub(crate) fn gather(&self, step: usize) -> Result<Dataset, LearnError> {
        let (mut all, rows, mut start) =
            (Dataset::empty(), self.count_held().div_ceil(step), 0usize);
        all.numeric.reserve_exact(rows * self.numbers.len());
        all.levels.reserve_exact(rows * self.levels.len());
        for (block, size) in self.sizes.iter().enumerate() {
            let mut own = self.load(block)?;
            if step > 1 {
                let first = start.next_multiple_of(step) - start;
                own = own.select(&(first..*size).step_by(step).collect::<Vec<_>>());
            }
            all.append(own);
            start += size;
        }
        Ok(all)
    }

    /// Returns all rows, which then stay in memory.
    pub(super) fn join(&self) -> Result<&Dataset, LearnError> {
        self.remember(&self.joined, 1)
    }

    /// Returns the rows for a party's own comparisons: all of them if they are few or in memory, and otherwise an even sample.
    ///
    /// # Errors
    /// [`LearnError::Io`] if the scratch file cannot be read.
    pub fn sample(&self) -> Result<&Dataset, LearnError> {
        match self.joined.get() {
            Some(all) => Ok(all),
            None => self.remember(&self.sample, self.count_held().div_ceil(SAMPLE_ROWS).max(1)),
        }
    }

    fn remember<'a>(
        &self,
        known: &'a OnceLock<Dataset>,
        step: usize,
    ) -> Result<&'a Dataset, LearnError> {
        match known.get() {
            Some(rows) => Ok(rows),
            None => self.gather(step).map(|rows| known.get_or_init(|| rows)),
        }
    }
}

/// Rows that can be read block by block.
#[derive(Clone, Copy)]
pub(super) enum BlockSource<'a> {
    Whole(&'a Dataset),
    Stored(&'a RowBlocks),
}

impl<'a> BlockSource<'a> {
    /// Returns the rows of each block.
    pub(super) fn list_sizes(self) -> Vec<usize> {
        match self {
            Self::Whole(data) => {
                let size = count_block_rows(data.count_columns());
                (0..data.rows).step_by(size).map(|start| size.min(data.rows - start)).collect()
            }
            Self::Stored(rows) => rows.sizes.clone(),
        }
    }

    /// Returns the first date of the validation rows, if other rows than these have decided it.
    pub(super) const fn find_newest(self) -> Option<f64> {
        match self {
            Self::Whole(_) => None,
            Self::Stored(rows) => rows.newest,
        }
    }

    fn load(self, block: usize) -> Result<Cow<'a, Dataset>, LearnError> {
        let data = match self {
            Self::Whole(data) => data,
            Self::Stored(rows) => return rows.load(block).map(Cow::Owned),
        };
        let size = count_block_rows(data.count_columns());
        let rows = block * size..data.rows.min((block + 1) * size);
        Ok(match rows.len() == data.rows {
            true => Cow::Borrowed(data),
            false => Cow::Owned(data.select(&rows.collect::<Vec<_>>())),
        })
    }

    /// Returns the result of each block, given its number and rows.
    pub(super) fn map<T: Send>(
        self,
        work: impl Fn(usize, &Dataset) -> Result<T, LearnError> + Sync,
    ) -> Result<Vec<T>, LearnError> {
        let blocks = 0..self.list_sizes().len();
        on_all_cores(blocks, |block| work(block, &*self.load(block)?)).into_iter().collect()
    }

    /// Returns the sum of what the blocks add to `len` words.
    pub(super) fn sum(
        self,
        len: usize,
        add: impl Fn(usize, &Dataset, &mut [i64]) -> Result<(), LearnError> + Sync,
    ) -> Result<Vec<i64>, LearnError> {
        let fault = OnceLock::new();
        let sum = sum_on_cores(0..self.list_sizes().len(), len, |words, block| {
            if let Err(error) = self.load(block).and_then(|data| add(block, &data, words)) {
                _ = fault.set(error);
            }
        });
        fault.into_inner().map_or(Ok(sum), Err)
    }
}

impl Dataset {
    fn count_columns(&self) -> usize {
        (self.numeric.len() + self.levels.len()) / self.rows.max(1)
    }

    pub(super) fn append(&mut self, other: Self) {
        self.rows += other.rows;
        self.numeric.extend(other.numeric);
        self.levels.extend(other.levels);
        self.labels.extend(other.labels);
    }
}

/// Splits the words of a round into the row count, which is the last of them, and the rest.
pub(super) fn split_count(mut words: Vec<i64>) -> (u64, Vec<i64>) {
    (words.pop().unwrap_or(0).cast_unsigned(), words)
}

/// Returns the places of some ascending rows within consecutive parts of these sizes.
pub(super) fn deal_rows(mut rows: &[usize], sizes: &[usize]) -> Vec<Vec<usize>> {
    let mut start = 0;
    let deal = |size: &usize| {
        let (first, own);
        (first, start) = (start, start + size);
        (own, rows) = rows.split_at(rows.partition_point(|row| *row < start));
        own.iter().map(|row| row - first).collect()
    };
    sizes.iter().map(deal).collect()
}
