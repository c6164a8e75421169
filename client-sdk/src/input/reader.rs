//! Leads a party's table into one job: first its names, and once the party has entered, its rows.

use std::sync::Arc;

use quorate_models::internal::{KeyRule, PaymentRules, Remark};
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{VerticalSpec, Workload};

use super::checks::{
    check_scored_columns, reject_aimed_scaling, reject_repeating_identifier,
    reject_table_as_vectors,
};
use super::columns::check_columns;
use super::data::{CheckedInput, JobInput, PartyData};
use super::job_table::JobTable;
use super::payments::read_payments;
use super::roles::check_roles;
use super::source::{AdaptedTable, DataSource};
use super::trainer::{TableTrainer, VectorFileTrainer};
use crate::error::{NoColumn, PartyError};
use crate::peers::Peers;
use crate::policy::Policy;
use crate::policy::key_rules::{choose_key_rule, load_rules};
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::TableMemory;
use crate::policy::tables::open_memory;
use crate::ports::compute;
use crate::schema_file::SchemaDocument;
use crate::table::Table;

/// A party's table on its way into one job.
pub(crate) struct JobReader {
    source: DataSource,
    party: Name,
    job: Manifest,
    /// Absent if a program reads the table without a party.
    owner: Option<Arc<OwnerRules>>,
    memory: Option<TableMemory>,
    /// Whether the party has yet to join the job.
    is_new: bool,
}

impl JobReader {
    /// Returns a reader that knows neither the owner's rules nor earlier tables.
    pub(super) fn new(source: DataSource, party: &Name, job: &Manifest) -> Self {
        Self {
            source,
            party: party.clone(),
            job: job.clone(),
            owner: None,
            memory: None,
            is_new: true,
        }
    }

    /// Applies the owner's rules to `source`, and checks the names of its columns. Reads no row, and sends nothing.
    pub(crate) async fn open(
        policy: &Policy,
        party: &Name,
        job: &Manifest,
        source: DataSource,
    ) -> anyhow::Result<Self> {
        let owner = policy.rules_for(job);
        let mut source = source.under(&owner.to_reading()?);
        if job.is_payments() && load_rules(&policy.store, job).await? == PaymentRules::Current {
            let mut schema =
                owner.own_schema().map(|schema| SchemaDocument::clone(schema)).unwrap_or_default();
            schema.file.rename.clone_from(&source.own.rename);
            schema.file.values.clone_from(&source.own.values);
            schema.file.units.clone_from(&source.own.units);
            let schema = schema.to_payments().map_err(|error| NoColumn(error.to_string()))?;
            source = source.with_schema(&schema);
        }
        if job.workload.has_private_trees()
            && load_rules(&policy.store, job).await? == PaymentRules::Earlier
        {
            source.options = source.options.matching(KeyRule::Earlier);
        }
        reject_table_as_vectors(&owner, job, &source).await?;
        source.clone().has_columns(party, job).await?;
        Ok(Self { owner: Some(owner), ..Self::new(source, party, job) })
    }

    /// Checks the job's weights and dates, and loads what the party and its authorities remember of its earlier tables.
    pub(crate) async fn recall(
        mut self,
        peers: &Peers,
        policy: &Policy,
    ) -> Result<Self, PartyError> {
        let job = &self.job;
        check_roles(&policy.store, &policy.rules_for(job), job, &self.source).await?;
        self.is_new = !policy.store.has_machine(&job.hash().to_string()).await?;
        self.memory = open_memory(peers, policy, job).await?;
        Ok(self)
    }

    /// Reads and checks the rows, and returns them as the job wants them.
    pub(crate) async fn read_rows(self) -> anyhow::Result<CheckedInput> {
        // Large files take their time, and a signal must not wait for it.
        compute(move || match &self.job.workload {
            Workload::Payments(spec) => read_payments(&self.source, spec, &self.party),
            Workload::Vertical(spec) => self.read_columns(spec),
            workload if workload.vector_len().is_some() => self.read_vectors(),
            _ => self.read_table(),
        })
        .await?
    }

    fn read_table(self) -> anyhow::Result<CheckedInput> {
        let Self { source, party, job, owner, memory, is_new } = self;
        let check = |table: &Table| {
            let Some(owner) = &owner else { return Ok(()) };
            reject_repeating_identifier(owner, table)?;
            if is_new { reject_aimed_scaling(owner, &job.workload, table) } else { Ok(()) }
        };
        let mut table = JobTable::read(&source, &party, &job, memory.as_ref(), check)?;
        let remarks = std::mem::take(&mut table.remarks);
        let trainer = TableTrainer::of_table(party, source, memory, table);
        Ok(CheckedInput { input: JobInput::Data(PartyData::Rounds(Box::new(trainer))), remarks })
    }

    fn read_vectors(self) -> anyhow::Result<CheckedInput> {
        let mut trainer = VectorFileTrainer::new(self.source);
        let remarks = trainer.check(&self.job)?.into_iter().map(Remark::warning).collect();
        Ok(CheckedInput { input: JobInput::Data(PartyData::Vectors(Box::new(trainer))), remarks })
    }

    fn read_columns(&self, spec: &VerticalSpec) -> anyhow::Result<CheckedInput> {
        let Self { source, party, job, owner, .. } = self;
        let AdaptedTable { mut table, unit_warnings } = source.read_vertical(spec, party)?;
        table.match_keys(choose_key_rule(job));
        let mut remarks = check_columns(source, &table, spec, party)?;
        remarks.extend(unit_warnings.into_iter().map(Remark::warning));
        if let Some(owner) = owner {
            let signs = owner.own_schema().map(|schema| schema.doubt_signs(&table));
            remarks.extend(signs.into_iter().flatten().map(Remark::warning));
            if let Some(block) = spec.block(party).filter(|_| !spec.needs_target()) {
                check_scored_columns(owner, &block.columns, &table, source.find_limit())?;
            }
        }
        let input = JobInput::Data(PartyData::Columns(Box::new(spec.clone()), table));
        Ok(CheckedInput { input, remarks })
    }
}
