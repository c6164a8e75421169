//! Implements a party's rows as blocks, which learners load one at a time. The blocks of a large table stay on disk.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::OnceLock;

use quorate_protocols::model::ModelState;
use zeroize::Zeroizing;

use super::customers::Customers;
use super::data::Dataset;
use super::shards::{RowTask, ShardedRows};
use crate::cores::{on_all_cores, sum_on_cores};
use crate::error::LearnError;
use crate::scratch::{Piece, Scratch};

/// Rows that are scored to learn how many cases a joint model expects.
pub(crate) const MOST_SCORED: usize = 20_000;

/// Most rows of a [sample](RowBlocks::sample).
const SAMPLE_ROWS: usize = 1 << 17;

/// Returns the rows of a block with so many columns. In bins, a block fits the second cache of a processor.
pub(crate) fn count_block_rows(columns: usize) -> usize {
    ((1 << 19) / columns.max(1)).clamp(1 << 10, 1 << 14)
}

/// The rows of a table as a job reads them.
#[derive(Default)]
pub struct RowBlocks {
    pub(crate) scratch: Scratch,
    /// For each column, the little-endian values of each block.
    pub(crate) numbers: Vec<Vec<Piece>>,
    pub(crate) levels: Vec<Vec<Piece>>,
    pub(crate) labels: Vec<Piece>,
    /// Rows of each block.
    pub(crate) sizes: Vec<usize>,
    /// Rows that count.
    pub(crate) counted: usize,
    /// The rows that each block keeps, unless it keeps all.
    pub(crate) kept: Option<Vec<Vec<usize>>>,
    pub(crate) joined: OnceLock<Dataset>,
    pub(crate) sample: OnceLock<Dataset>,
    /// All rows, if the blocks hold only a sample of them.
    pub(crate) sharded: Option<ShardedRows>,
    /// The first date of the validation rows. That of a shard follows from the whole table.
    pub(crate) newest: Option<f64>,
    /// The rows by customer, if private trees hide whole customers.
    pub(crate) customers: Option<Customers>,
    /// The secret from which sealed trees draw their samples. Without it, all rows count.
    pub(crate) lots: Option<Zeroizing<[u8; 32]>>,
}

impl RowBlocks {
    /// Returns the number of rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.sharded.as_ref().map_or_else(|| self.count_held(), |all| all.rows)
    }

    /// Lets sealed trees count samples of these rows. The `secret` must belong to one job, and be the same after a restart.
    #[doc(hidden)]
    #[must_use]
    pub fn with_lots(self, secret: &[u8; 32]) -> Self {
        Self { lots: Some(Zeroizing::new(*secret)), ..self }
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
    pub(crate) fn sum_round(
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

    /// Returns the values of one column in every `step`th row of a block, from row `first` on.
    fn read<T, const N: usize>(
        &self,
        (column, block): (&[Piece], usize),
        (first, step): (usize, usize),
        decode: impl Fn([u8; N]) -> T,
    ) -> Result<Vec<T>, LearnError> {
        let bytes = self.scratch.load(&column[block])?;
        let values: &[[u8; N]] = bytes.as_chunks().0;
        Ok(match (&self.kept, step) {
            (None, 1) => values.iter().copied().map(decode).collect(),
            (None, _) => values.iter().skip(first).step_by(step).copied().map(decode).collect(),
            (Some(kept), _) => kept[block]
                .iter()
                .skip(first)
                .step_by(step)
                .map(|row| decode(values[*row]))
                .collect(),
        })
    }

    /// As [`Self::read`], for all columns.
    fn load(&self, block: usize, rows: (usize, usize)) -> Result<Dataset, LearnError> {
        let labels = self.read((&self.labels, block), rows, u32::from_le_bytes)?;
        let numbers =
            self.numbers.iter().map(|own| self.read((own, block), rows, f64::from_le_bytes));
        let levels =
            self.levels.iter().map(|own| self.read((own, block), rows, u32::from_le_bytes));
        Ok(Dataset {
            rows: labels.len(),
            numeric: interleave(numbers)?,
            levels: interleave(levels)?,
            labels,
        })
    }

    /// Returns every `step`th row.
    pub(crate) fn gather(&self, step: usize) -> Result<Dataset, LearnError> {
        let (mut all, rows, mut start) =
            (Dataset::empty(), self.count_held().div_ceil(step), 0usize);
        all.numeric.reserve_exact(rows * self.numbers.len());
        all.levels.reserve_exact(rows * self.levels.len());
        for (block, size) in self.sizes.iter().enumerate() {
            all.append(self.load(block, (start.next_multiple_of(step) - start, step))?);
            start += size;
        }
        Ok(all)
    }

    /// Returns all rows, which then stay in memory.
    pub(crate) fn join(&self) -> Result<&Dataset, LearnError> {
        self.remember(&self.joined, 1)
    }

    /// Returns the rows for a party's own comparisons: all of them if they are few or in memory, and otherwise an even sample.
    ///
    /// # Errors
    /// [`LearnError::Io`] if the scratch file cannot be read.
    pub fn sample(&self) -> Result<&Dataset, LearnError> {
        match self.joined.get() {
            Some(all) => Ok(all),
            None => self.remember(&self.sample, self.find_sample_step()),
        }
    }

    /// Returns the distance between the rows of the [sample](Self::sample).
    pub(crate) fn find_sample_step(&self) -> usize {
        if self.joined.get().is_some() { 1 } else { self.count_held().div_ceil(SAMPLE_ROWS).max(1) }
    }

    /// As [`RowBlocks::sample`], but reads only the rows that a check of labels needs.
    #[doc(hidden)]
    pub fn thin_out(&self) -> Result<Cow<'_, Dataset>, LearnError> {
        if let Some(rows) = self.joined.get().or(self.sample.get()) {
            return Ok(Cow::Borrowed(rows));
        }
        let wanted = (MOST_SCORED * self.rows() / self.counted.max(1)).clamp(1, SAMPLE_ROWS);
        self.gather(self.count_held().div_ceil(wanted).max(1)).map(Cow::Owned)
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
pub(crate) enum BlockSource<'a> {
    Whole(&'a Dataset),
    Stored(&'a RowBlocks),
}

impl<'a> BlockSource<'a> {
    /// Returns the rows of each block.
    pub(crate) fn list_sizes(self) -> Vec<usize> {
        match self {
            Self::Whole(data) => {
                let size = count_block_rows(data.count_columns());
                (0..data.rows).step_by(size).map(|start| size.min(data.rows - start)).collect()
            }
            Self::Stored(rows) => rows.sizes.clone(),
        }
    }

    pub(crate) const fn is_on_disk(self) -> bool {
        matches!(self, Self::Stored(rows) if rows.scratch.has_file())
    }

    /// Returns the first date of the validation rows, if it is known.
    pub(crate) const fn find_newest(self) -> Option<f64> {
        match self {
            Self::Whole(_) => None,
            Self::Stored(rows) => rows.newest,
        }
    }

    pub(crate) const fn find_customers(self) -> Option<&'a Customers> {
        match self {
            Self::Whole(_) => None,
            Self::Stored(rows) => rows.customers.as_ref(),
        }
    }

    pub(crate) fn find_lots(self) -> Option<&'a [u8; 32]> {
        match self {
            Self::Whole(_) => None,
            Self::Stored(rows) => rows.lots.as_deref(),
        }
    }

    /// Returns the result of each block.
    pub(crate) fn map<T: Send>(
        self,
        work: impl Fn(BlockView<'a>) -> Result<T, LearnError> + Sync,
    ) -> Result<Vec<T>, LearnError> {
        let blocks = 0..self.list_sizes().len();
        on_all_cores(blocks, |number| work(BlockView { source: self, number }))
            .into_iter()
            .collect()
    }

    /// Returns the sum of what the blocks add to `len` words.
    pub(crate) fn sum(
        self,
        len: usize,
        add: impl Fn(BlockView<'a>, &mut [i64]) -> Result<(), LearnError> + Sync,
    ) -> Result<Vec<i64>, LearnError> {
        let fault = OnceLock::new();
        let sum = sum_on_cores(0..self.list_sizes().len(), len, |words, number| {
            if let Err(error) = add(BlockView { source: self, number }, words) {
                _ = fault.set(error);
            }
        });
        fault.into_inner().map_or(Ok(sum), Err)
    }
}

/// One block, which can be read as a whole or by columns. A column fits the cache of a processor.
#[derive(Clone, Copy)]
pub(crate) struct BlockView<'a> {
    source: BlockSource<'a>,
    pub(crate) number: usize,
}

impl<'a> BlockView<'a> {
    fn find_rows(self, data: &Dataset) -> Range<usize> {
        let size = count_block_rows(data.count_columns());
        self.number * size..data.rows.min((self.number + 1) * size)
    }

    pub(crate) fn load(self) -> Result<Cow<'a, Dataset>, LearnError> {
        Ok(match self.source {
            BlockSource::Stored(rows) => Cow::Owned(rows.load(self.number, (0, 1))?),
            BlockSource::Whole(data) if self.find_rows(data).len() == data.rows => {
                Cow::Borrowed(data)
            }
            BlockSource::Whole(data) => {
                Cow::Owned(data.select(&self.find_rows(data).collect::<Vec<_>>()))
            }
        })
    }

    /// Returns whether a row has so many numbers and levels.
    pub(crate) const fn has_shape(self, numbers: usize, levels: usize) -> bool {
        match self.source {
            BlockSource::Stored(rows) => {
                rows.numbers.len() == numbers && rows.levels.len() == levels
            }
            BlockSource::Whole(data) => {
                data.numeric.len() == numbers * data.rows && data.levels.len() == levels * data.rows
            }
        }
    }

    /// Returns the value at one place of each row, among the `values` of all rows of `data`.
    fn pick<T: Copy>(self, data: &Dataset, values: &[T], place: usize) -> Vec<T> {
        let width = values.len() / data.rows;
        self.find_rows(data).map(|row| values[row * width + place]).collect()
    }

    pub(crate) fn read_numbers(self, place: usize) -> Result<Vec<f64>, LearnError> {
        match self.source {
            BlockSource::Stored(rows) => {
                rows.read((&rows.numbers[place], self.number), (0, 1), f64::from_le_bytes)
            }
            BlockSource::Whole(data) => Ok(self.pick(data, &data.numeric, place)),
        }
    }

    pub(crate) fn read_levels(self, place: usize) -> Result<Vec<u32>, LearnError> {
        match self.source {
            BlockSource::Stored(rows) => {
                rows.read((&rows.levels[place], self.number), (0, 1), u32::from_le_bytes)
            }
            BlockSource::Whole(data) => Ok(self.pick(data, &data.levels, place)),
        }
    }

    /// Returns the rows with only their labels and the numbers at these places.
    pub(crate) fn read_labelled(self, numbers: &[usize]) -> Result<Dataset, LearnError> {
        let labels = match self.source {
            BlockSource::Stored(rows) => {
                rows.read((&rows.labels, self.number), (0, 1), u32::from_le_bytes)?
            }
            BlockSource::Whole(data) => self.pick(data, &data.labels, 0),
        };
        let numeric = interleave(numbers.iter().map(|place| self.read_numbers(*place)))?;
        Ok(Dataset { rows: labels.len(), numeric, levels: Vec::new(), labels })
    }
}

/// Returns the values of these columns, row by row.
fn interleave<T: Copy>(
    columns: impl Iterator<Item = Result<Vec<T>, LearnError>>,
) -> Result<Vec<T>, LearnError> {
    let columns = columns.collect::<Result<Vec<_>, _>>()?;
    let rows = columns.first().map_or(0, Vec::len);
    let mut values = Vec::with_capacity(rows * columns.len());
    (0..rows).for_each(|row| values.extend(columns.iter().map(|column| column[row])));
    Ok(values)
}

impl Dataset {
    fn count_columns(&self) -> usize {
        (self.numeric.len() + self.levels.len()) / self.rows.max(1)
    }

    pub(crate) fn append(&mut self, other: Self) {
        self.rows += other.rows;
        self.numeric.extend(other.numeric);
        self.levels.extend(other.levels);
        self.labels.extend(other.labels);
    }
}

/// Splits the words of a round into the row count, which is the last of them, and the rest.
pub(crate) fn split_count(mut words: Vec<i64>) -> (u64, Vec<i64>) {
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
