//! Implements tables whose rows lie in shards on other machines, such as the executors of Spark.
//!
//! The party holds only a sample, for its warnings. It sends [tasks](crate::rows::shards) to the shards and adds their answers.
//! Cells are read by the [fixed rules](super::fixed), or a row's meaning would depend on the other rows of its shard.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_protocols::wire::{decode_own, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::month_filter::MonthFilter;
use super::{DateOrder, Decimal, OwnColumns, ReadOptions, Reading, Table, TableOrigin, TimeZone};
use crate::error::LearnError;

/// Receives the answer of one shard.
pub type AnswerVisitor<'a> = dyn FnMut(&[u8]) -> Result<(), LearnError> + 'a;

/// The machines that hold the shards of a table.
pub trait ShardRunner: Send + Sync {
    /// Lets each shard [answer](crate::internal::answer_request) a request, and visits each answer once, in a fixed order.
    ///
    /// # Security
    /// The rows of a shard must never change, or the difference of two rounds would show a row.
    fn run(&self, request: &[u8], visit: &mut AnswerVisitor<'_>) -> Result<(), LearnError>;
}

/// How a shard is read: the owner's [`ReadOptions`] and [`OwnColumns`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct ShardReading {
    decimal: Option<Decimal>,
    dates: Option<DateOrder>,
    texts: Vec<String>,
    used: Option<BTreeSet<String>>,
    zones: Vec<(String, TimeZone)>,
    months: Option<MonthFilter>,
    rename: BTreeMap<String, String>,
    values: BTreeMap<String, BTreeMap<String, String>>,
    units: BTreeMap<String, f64>,
}

impl ShardReading {
    pub(crate) fn read(self, shard: &TableOrigin) -> Result<Table, LearnError> {
        let Self { decimal, dates, texts, used, zones, months, rename, values, units } = self;
        let options = ReadOptions { decimal, dates, texts, used, zones, ..ReadOptions::default() };
        let options = ReadOptions { reading: Reading::ByCell, rowless: true, months, ..options };
        let mut table = shard.read(&options.deferring())?;
        table.adapt(&OwnColumns { rename, values, units })?;
        // Messages count the lines within the shard.
        table.name = "a part of the table".to_owned();
        Ok(table)
    }
}

/// What a party asks of each shard: its sketch, or a task of a learner.
#[derive(Serialize, Deserialize)]
pub(crate) enum ShardRequest<S, T> {
    Sketch(S),
    Task(T),
}

/// The shards of a table, as one job reads them.
#[derive(Clone)]
pub(crate) struct Shards {
    runner: Arc<dyn ShardRunner>,
    reading: ShardReading,
}

impl Shards {
    pub(super) fn adapt(&mut self, own: &OwnColumns) {
        let (OwnColumns { rename, values, units }, reading) = (own.clone(), &mut self.reading);
        (reading.rename, reading.values, reading.units) = (rename, values, units);
    }

    /// Visits the answer of each shard to a task.
    pub(crate) fn run<T: DeserializeOwned>(
        &self,
        task: impl Serialize,
        visit: impl FnMut(T),
    ) -> Result<(), LearnError> {
        self.ask(&ShardRequest::<(), _>::Task(task), visit)
    }

    pub(super) fn ask<T: DeserializeOwned>(
        &self,
        request: &ShardRequest<impl Serialize, impl Serialize>,
        mut visit: impl FnMut(T),
    ) -> Result<(), LearnError> {
        let mut decode =
            |answer: &[u8]| decode_own(answer).map(&mut visit).map_err(|_| LearnError::State);
        self.runner.run(&encode(&(&self.reading, request)), &mut decode)
    }
}

impl Table {
    /// Returns the shards of which this table is a sample.
    pub(crate) const fn shards(&self) -> Option<&Shards> {
        self.shards.as_ref()
    }
}

/// Returns the origin of a table in shards, given an even `sample` of its rows. Only the jobs that
/// [`check_sharded`](crate::internal::check_sharded) accepts may read it.
pub fn wrap_shards(sample: TableOrigin, runner: Arc<dyn ShardRunner>) -> TableOrigin {
    TableOrigin::Program(Arc::new(move |options| {
        let table = sample.read(&ReadOptions { reading: Reading::ByCell, ..options.clone() })?;
        let ReadOptions { decimal, dates, texts, used, zones, months, .. } = options.clone();
        let reading =
            ShardReading { decimal, dates, texts, used, zones, months, ..ShardReading::default() };
        Ok(Table { shards: Some(Shards { runner: Arc::clone(&runner), reading }), ..table })
    }))
}
