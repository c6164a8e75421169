//! Turns a party's table into the vector of each round.

use std::sync::Arc;

use quorate_models::internal::{RowBlocks, contribute_blocks};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;

use super::job_table::JobTable;
use super::source::DataSource;
use super::trainer::{Contribution, LocalTraining};
use crate::learn::learner::{Learner, Model, RoundInput, contribute};
use crate::policy::table_memory::TableMemory;
use crate::rows::data::Dataset;

/// Contributes the rows of a table to a job that trains, evaluates or counts.
///
/// The table has the schema's columns and the target, in any order and beside others. Unless it comes from
/// [`Party::bring`](crate::Party::bring), it is read when the first round asks for it.
pub struct TableTrainer {
    party: Name,
    source: DataSource,
    /// The tables that its party gave before.
    memory: Option<TableMemory>,
    table: Option<JobTable>,
    /// What learns from the rows, and need not compute everything again in each round.
    learner: Option<Box<dyn Learner>>,
}

impl TableTrainer {
    /// Returns a trainer of `party`, whose name enters the seed of its shuffles.
    #[must_use]
    pub fn new(party: Name, source: impl Into<DataSource>) -> Self {
        Self { party, source: source.into(), memory: None, table: None, learner: None }
    }

    /// Returns a trainer on a `table` that was read from `source` with this `memory`.
    pub(super) fn of_table(
        party: Name,
        source: DataSource,
        memory: Option<TableMemory>,
        table: JobTable,
    ) -> Self {
        Self { party, source, memory, table: Some(table), learner: None }
    }

    /// Returns the table, once it is read.
    #[doc(hidden)]
    pub const fn table(&mut self) -> Option<&mut JobTable> {
        self.table.as_mut()
    }

    /// Returns the table as a job sees it, and reads it if that is still to do.
    fn open(&mut self, job: &Manifest) -> anyhow::Result<&mut JobTable> {
        let has_noise = job.privacy.noise().is_some();
        let known = self
            .table
            .take()
            .filter(|table| table.workload == job.workload && table.has_noise == has_noise);
        let mut table = match known {
            Some(table) => table,
            None => {
                self.learner = None;
                JobTable::read(&self.source, &self.party, job, self.memory.as_ref(), |_| Ok(()))?
            }
        };
        drop(table.take_cells());
        Ok(self.table.insert(table))
    }
}

impl LocalTraining for TableTrainer {
    fn remember(&mut self, memory: TableMemory) {
        if self.memory.as_ref().is_none_or(|known| known.job != memory.job) {
            self.source = self.source.clone().under(&memory.reading);
            self.memory = Some(memory);
            self.table = None;
        }
    }

    fn share_rows(&mut self, job: &Manifest) -> anyhow::Result<Option<Arc<RowBlocks>>> {
        Ok(Some(Arc::clone(&self.open(job)?.rows)))
    }

    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> anyhow::Result<Contribution> {
        let table = self.open(job)?;
        let examined = table.examined.take();
        let blocks = Arc::clone(&table.rows);
        let is_empty = table.is_empty;
        if let Some((memory, examined)) = self.memory.as_ref().zip(examined) {
            memory.commit(examined)?;
        }
        let model = Model { code: &job.code, state };
        let turn = RoundInput { model, data: &Dataset::empty(), party: self.party.as_str(), round };
        let counted = contribute_blocks(&mut self.learner, &job.workload, &turn, &blocks);
        // Rows that do not count are worked on all the same, because a quick answer would show that there are none.
        let (rows, body) =
            if is_empty { contribute(&mut None, &job.workload, &turn)? } else { counted? };
        Ok(Contribution { rows, body })
    }
}
