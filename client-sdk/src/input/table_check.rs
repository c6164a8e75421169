//! Applies the owner's rules that need the party's file.
//!
//! # Security
//! Only the names of the columns decide before the party enters a job. Rules on rows follow
//! afterwards, so that nobody sees how long the table takes to read.

use std::mem::discriminant;
use std::sync::Arc;

use quorate_models::internal::{
    Expectations, InputCheck, KeyRule, PaymentRules, Remark, find_scaling_fault,
};
use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::text::quote;
use quorate_protocols::workload::{ColumnRole, Schema};

use super::data::{DataSource, JobInput, PartyData};
use super::own_checks::{describe_repeating_identifier, read_table};
use super::trainer::TABLE_AS_VECTORS;
use crate::api::Hex32;
use crate::error::{NoColumn, PartyError};
use crate::finding::TableFinding;
use crate::learn::LearnError;
use crate::peers::Peers;
use crate::policy::Policy;
use crate::policy::key_rules::load_rules;
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::PlannedMonth;
use crate::policy::tables::open_memory;
use crate::ports::compute;
use crate::records::{MACHINE, load_job};
use crate::store::Store;
use crate::table::VectorFile;
use crate::work::off_thread;

/// A party's table on its way into one job, after the check of its columns.
pub(crate) struct TableCheck<'a> {
    peers: &'a Peers,
    policy: &'a Policy,
    owner: Arc<OwnerRules>,
    manifest: &'a Manifest,
    source: DataSource,
}

impl<'a> TableCheck<'a> {
    /// Checks the names of the columns, and reads no row.
    pub(crate) async fn of_columns(
        peers: &'a Peers,
        policy: &'a Policy,
        manifest: &'a Manifest,
        mut source: DataSource,
    ) -> anyhow::Result<Self> {
        let owner = policy.rules_for(manifest);
        owner.to_reading()?.apply(&mut source.options, &mut source.own);
        if manifest.is_payments()
            && load_rules(&peers.store, manifest).await? == PaymentRules::Current
        {
            let mut schema = owner.own_schema().map(|own| (**own).clone()).unwrap_or_default();
            let (file, own) = (&mut schema.file, source.own);
            (file.rename, file.values, file.units) = (own.rename, own.values, own.units);
            let schema = schema.to_payments().map_err(|error| NoColumn(error.to_string()))?;
            (source.options, source.own) =
                (schema.declare_formats(source.options), schema.file.own());
        }
        if manifest.workload.has_private_trees()
            && load_rules(&peers.store, manifest).await? == PaymentRules::Earlier
        {
            source.options = source.options.matching(KeyRule::Earlier);
        }
        reject_table_as_vectors(&owner, manifest, &source).await?;
        source.clone().has_columns(&peers.name, manifest).await?;
        Ok(Self { peers, policy, owner, manifest, source })
    }

    /// Checks the rows, and returns them as the job wants them.
    pub(crate) async fn read_rows(self) -> anyhow::Result<(JobInput, Vec<TableFinding>)> {
        self.check_identifiers().await?;
        self.check_scaling().await?;
        self.check_roles().await?;
        let Self { peers, policy, owner, manifest, source } = self;
        let memory = open_memory(peers, policy, manifest).await?;
        let limit = source.find_limit();
        let mut read = source.read_with(&peers.name, manifest, memory).await?;
        if let (JobInput::Data(PartyData::Columns(_, table)), Some(schema)) =
            (&read.0, owner.own_schema())
        {
            read.1.extend(
                schema
                    .doubt_signs(table)
                    .into_iter()
                    .map(Remark::warning)
                    .map(TableFinding::Remark),
            );
        }
        // A trained model has fixed the columns, so the creator of this job cannot probe the table.
        if let JobInput::Data(PartyData::Columns(spec, table)) = &read.0
            && let Some(block) = spec.block(&peers.name).filter(|_| !spec.needs_target())
        {
            let schema = owner.own_schema().cloned().unwrap_or_default();
            let mut check = InputCheck::of_columns(table, &block.columns)?;
            check.compare(table, &block.columns, &Expectations::new(), &schema);
            check.enforce(|_| limit)?;
        }
        Ok(read)
    }
}

/// Compares a month's table with the stored ones, as its cheapest job would, and changes nothing. Returns a warning if another
/// data set has supplied its rows.
///
/// # Errors
/// [`PartyError::Refused`] with the code that the job would get; an unreadable table; failures of the store.
pub async fn check_month_table(
    owner: &OwnerRules,
    store: &Store,
    mut source: DataSource,
) -> anyhow::Result<Option<Remark>> {
    let month = PlannedMonth {
        name: owner.data_set()?.to_string(),
        reading: owner.to_reading()?,
        has_noise: owner.decision().is_some() && !owner.consents_to(Protection::Sealed),
        is_seen_alone: owner.is_seen_alone(),
    };
    month.reading.apply(&mut source.options, &mut source.own);
    let file = owner.own_schema().map(|schema| schema.file.adapted()).unwrap_or_default();
    let read = move || {
        let columns = file.columns.iter().map(|column| column.name.as_str());
        read_table(&source, columns.chain(file.target.as_deref()))
    };
    month.examine(store, &off_thread(read).await??).await
}

/// Rejects a job that would take the rows of a table for vectors. A table is a file with a header or
/// a schema, unless the owner selects its columns.
///
/// # Security
/// Such a job sends row r in round r. Its noise proves nothing, because with the unit `record` the
/// creator only declares how much a row adds.
pub(crate) async fn reject_table_as_vectors(
    owner: &OwnerRules,
    manifest: &Manifest,
    source: &DataSource,
) -> anyhow::Result<()> {
    let Some(dim) = manifest.workload.vector_len() else { return Ok(()) };
    if !source.options.vector.is_empty() {
        return Ok(());
    }
    let source = source.clone();
    let has_names = move || match source.origin.file() {
        Some(file) => VectorFile::open(file, &source.options, dim)?.has_names(),
        None => Ok(true),
    };
    if owner.schema.is_none() && !compute(has_names).await?? {
        return Ok(());
    }
    Err(NoColumn(TABLE_AS_VECTORS.to_owned()).into())
}

fn opens_sums(job: &Manifest) -> bool {
    job.privacy.noise().is_none() && !job.is_sealed()
}

async fn lacks_column(source: &DataSource, name: &str) -> Result<bool, PartyError> {
    let (source, name) = (source.clone(), name.to_owned());
    let look = move || {
        let mut columns = source.origin.columns(&source.options)?;
        columns.adapt(&source.own.for_table(&columns))?;
        Ok::<_, LearnError>(columns.source_position(&name).is_err())
    };
    off_thread(look).await?.map_err(|error| PartyError::Training(error.into()))
}

impl TableCheck<'_> {
    /// Rejects a job over a table in which an identifier repeats, unless a schema file says whether it names the customers.
    async fn check_identifiers(&self) -> Result<(), PartyError> {
        let Self { owner, manifest, source, .. } = self;
        let is_declared = owner.allows_any_job() || owner.own_schema().is_some();
        if is_declared || manifest.workload.schema().is_none() {
            return Ok(());
        }
        let source = source.clone();
        let find = move || describe_repeating_identifier(&read_table(&source, []).ok()?);
        let fault = off_thread(find).await?;
        fault.map_or(Ok(()), |why| Err(Rejection::new(Code::PartyLeft, why).into()))
    }

    /// Rejects a job that opens sums, if its weight or date column fits neither the owner's schema file nor earlier jobs.
    ///
    /// # Security
    /// Two jobs with close bounds of the weight, or with similar date columns, would differ in one row. In an evaluation, a party
    /// without the weight counts each row once, so a column that only one party has would single out its whole table.
    async fn check_roles(&self) -> Result<(), PartyError> {
        let Self { owner, manifest, source, .. } = self;
        let (file, is_evaluation) = (owner.own_schema(), manifest.workload.fills_gaps());
        let schema = manifest.workload.schema().filter(|_| is_evaluation || opens_sums(manifest));
        let Some(schema) = schema.filter(|_| !owner.is_seen_alone()) else { return Ok(()) };
        for own @ (name, role) in schema.roles().filter(|(_, role)| role.has_values()) {
            let is_weight = matches!(role, ColumnRole::Weight(_));
            let is_declared = file.map(|file| file.declares_role(schema, own));
            if is_declared == Some(true)
                || is_evaluation && (!is_weight || lacks_column(source, name).await?)
            {
                continue;
            }
            let (has_trained, has_other) = self.compare_earlier_roles(own).await?;
            let fits = match is_weight {
                true => is_declared.is_none() && (has_trained || !is_evaluation),
                false => file.and_then(|file| file.find_aimed_role(schema)).is_none(),
            };
            if fits && !has_other {
                continue;
            }
            let (does, remedy) = match is_weight {
                true => (
                    "weighs",
                    format!(
                        "`quorate schema infer --weight {name}`, with at most the job's bounds"
                    ),
                ),
                false => (
                    "holds out",
                    format!(
                        "add `{{ name = {}, kind.role = \"validation-date\" }}` to its columns",
                        quote(name)
                    ),
                ),
            };
            let why = format!(
                "the job {does} rows by the column {name:?}, which could single out this party or one of its rows. If that is \
                 agreed, declare it in your --schema file ({remedy})"
            );
            return Err(Rejection::new(Code::PartyLeft, why).into());
        }
        Ok(())
    }

    /// Returns whether this party has trained with a column in this role, and whether it has opened sums with another one.
    async fn compare_earlier_roles(
        &self,
        own: (&str, &ColumnRole),
    ) -> Result<(bool, bool), PartyError> {
        let (mut has_trained, mut has_other) = (false, false);
        for job in self.peers.store.list_machines(MACHINE).await? {
            let Some(earlier) = load_job(&self.peers.store, &job).await? else { continue };
            let earlier = earlier.manifest();
            let roles = earlier.workload.schema().into_iter().flat_map(Schema::roles);
            for other in roles.filter(|other| discriminant(other.1) == discriminant(own.1)) {
                has_trained |= other == own && !earlier.workload.fills_gaps();
                has_other |= other != own && opens_sums(earlier);
            }
        }
        Ok((has_trained, has_other))
    }

    /// Rejects a new job whose declared scaling can single out rows of this party, unless its owner has consented.
    async fn check_scaling(&self) -> Result<(), PartyError> {
        let Self { owner, manifest, source, .. } = self;
        if manifest.workload.scaling().is_none()
            || owner.is_seen_alone()
            || self.peers.store.has_machine(&Hex32::from(manifest.hash()).to_string()).await?
        {
            return Ok(());
        }
        let (workload, source) = (manifest.workload.clone(), source.clone());
        let find = move || {
            let columns = workload.schema()?.column_names().map(String::as_str);
            find_scaling_fault(&workload, &read_table(&source, columns).ok()?)
        };
        let Some(fault) = off_thread(find).await? else { return Ok(()) };
        let why = format!(
            "{fault}. Such a scaling can reveal single rows, so nothing was sent. Ask for a job with other values (`quorate \
             schema scaling`), or consent with --seen-alone"
        );
        // The other parties see only the code.
        Err(Rejection::new(Code::PartyLeft, why).into())
    }
}
