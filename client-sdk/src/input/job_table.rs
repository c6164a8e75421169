//! Implements the one value that owns a party's table in a job over rows.
//!
//! The training, the comparison with the old model and the adaptation all work on what was read here. So a file that changes
//! meanwhile is never judged in another version. Some columns of a Parquet file are decoded only on demand. If that file has changed
//! by then, a column of the job fails, and any other is empty.

use std::sync::Arc;

use anyhow::Context as _;
use quorate_models::internal::{FittedBlocks, Remark, RemarkKind, RemarkLevel, RowBlocks};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;

use super::checks::{
    describe_unknown_classes, doubt_cells, judge_losses, refuse_lost, report_losses,
};
use super::source::{AdaptedTable, DataSource};
use crate::error::PartyError;
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::{ExaminedTable, TableMemory};
use crate::table::Table;

/// What becomes of rows of which a column loses more than their owner wants.
const NONE_COUNTS: &str =
    "no row of this party counts in the job, because too many values are lost";
const COUNTS_AS_BEFORE: &str = "too many values are lost, but all rows count, because leaving them out of an exact sum would \
    show them in the difference to earlier sums";
const EMPTY_AS_BEFORE: &str = "no row of this party counts in the job, because its last exact sum on this data set had none, and \
    the difference would show them; to let them count, consent with --seen-alone";
const ALL_COUNT: &str = "too many values are lost, but all rows count because the job adds noise; to withdraw, \
    leave the job (quorate party leave)";

/// A party's table, as one job has read it.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
pub struct JobTable {
    /// The cells under the job's names, until somebody takes them.
    cells: Option<Table>,
    /// The rows as the job counts them. Those of a large table lie in a scratch file.
    pub(super) rows: Arc<RowBlocks>,
    /// Whether none of them counts.
    pub(super) is_empty: bool,
    /// What the party stores of them before it counts them.
    pub(super) examined: Option<ExaminedTable>,
    /// What was left out or assumed.
    pub(super) remarks: Vec<Remark>,
    pub(super) workload: Workload,
    pub(super) has_noise: bool,
    /// Why the result does not rest on these rows as their owner wants.
    lost: Option<String>,
    /// The fault of the first column that cannot be read at all.
    unread_column: Option<String>,
}

impl JobTable {
    /// Reads the table of `party`, lets `check` reject it, and compares it with the party's `memory`. Rows that do not fit follow
    /// [one rule](crate::rows::fit). Blocks, so it belongs on a thread that may.
    pub(super) fn read(
        source: &DataSource,
        party: &Name,
        job: &Manifest,
        memory: Option<&TableMemory>,
        check: impl FnOnce(&Table) -> Result<(), PartyError>,
    ) -> anyhow::Result<Self> {
        let workload = &job.workload;
        let has_noise = job.privacy.noise().is_some();
        let schema = workload.schema().context("this job does not accept a table of rows")?;
        let AdaptedTable { table, unit_warnings } = source.read_job_rows(schema, has_noise)?;
        check(&table)?;
        if let Some(memory) = memory {
            memory.check_against_copy(&table)?;
        }
        let doubts = if has_noise { doubt_cells(&table, workload) } else { Vec::new() };
        let fitted = FittedBlocks::of_job(&table, job, party.as_str())?;
        let customers = fitted.hash_customers(workload);
        let notes = table.notes().iter().chain(&unit_warnings).chain(&doubts).map(Remark::warning);
        let mut remarks: Vec<Remark> = notes.chain(fitted.remarks).collect();
        let (unknown, all) = fitted.unknown_classes;
        let classes = describe_unknown_classes(schema, unknown, all);
        let why = judge_losses(&fitted.losses, source.most_lost, classes, &mut remarks);
        // One row more could tip the balance, and noise would not hide that all others count for it.
        let is_lost = why.is_some() && !has_noise;
        let examine = |memory| examine(memory, source, &table, customers, job, is_lost);
        let mut examined = memory.map(examine).transpose()?;
        remarks.extend(examined.iter_mut().flat_map(|table| std::mem::take(&mut table.notes)));
        let is_empty = examined.as_ref().map_or(is_lost, ExaminedTable::is_empty);
        // With noise all rows count, so a feature beyond the owner's limit is only a warning.
        let is_fault =
            is_lost || why.is_some() && refuse_lost(&fitted.losses, source.most_lost).is_ok();
        let kind = if is_fault { RemarkKind::ValuesLost } else { RemarkKind::Other };
        let lost = match why {
            Some(why) if is_empty => Some(format!("{NONE_COUNTS}. {why}")),
            Some(why) if has_noise => Some(format!("{ALL_COUNT}. {why}")),
            Some(why) => Some(format!("{COUNTS_AS_BEFORE}. {why}")),
            None => is_empty.then(|| EMPTY_AS_BEFORE.to_owned()),
        };
        // The party takes part all the same, or a creator could probe any column by naming it the weight.
        let lost = lost.or(fitted.role_fault);
        if let Some((name, _)) =
            schema.find_weight().filter(|(name, _)| table.source_position(name).is_err())
        {
            remarks.push(Remark::warning(format!(
                "the table has no column {name}, so every row has the weight 1"
            )));
        }
        remarks.extend(lost.as_ref().map(|text| Remark::new(RemarkLevel::Warning, kind, text)));
        remarks.extend(report_losses(Some(schema), &fitted.losses));
        let rows = match memory {
            Some(memory) => fitted.rows.with_lots(memory.lots.expose()),
            None => fitted.rows,
        };
        Ok(Self {
            cells: Some(table),
            rows: Arc::new(rows),
            is_empty,
            examined,
            remarks,
            workload: workload.clone(),
            has_noise,
            lost: lost.filter(|_| !has_noise),
            unread_column: fitted.unread_column,
        })
    }

    /// Takes the cells, for work after the job. Otherwise they are dropped before its first round.
    pub const fn take_cells(&mut self) -> Option<Table> {
        self.cells.take()
    }

    /// Returns what the job computes.
    #[must_use]
    pub const fn workload(&self) -> &Workload {
        &self.workload
    }

    /// Returns the rows of a sealed job, to count covers on them once it is done.
    pub(crate) fn share_sealed_rows(&self) -> Option<Arc<RowBlocks>> {
        self.workload.is_sealed().then(|| Arc::clone(&self.rows))
    }

    /// Returns why none of the rows counts in the job, or why they count although they lose more values than their owner wants.
    ///
    /// # Security
    /// A creator can name any column as the target, and any values as its classes. With noise, the answer therefore depends on
    /// the cells only if these are the target and the classes of the owner's schema.
    pub(crate) fn describe_lost_rows(&self, rules: &OwnerRules) -> Option<String> {
        let file = rules.own_schema().map(|schema| schema.file.adapted());
        let has_own_labels = file.zip(self.workload.schema()).is_some_and(|(file, job)| {
            file.target.as_ref() == Some(&job.target)
                && file.classes.iter().all(|class| job.classes.contains(class))
        });
        let counted =
            if self.has_noise && !has_own_labels { self.rows.rows() } else { self.rows.count() };
        let none = "no row of this party counts in it, because its table has no row with a label of the job; correct the table";
        self.lost.clone().or_else(|| (counted == 0).then(|| none.to_owned()))
    }

    /// Returns a function that adds an unreadable column to a refusal of the differencing guard.
    ///
    /// A faulty export looks like a changed table, and the owner should correct it instead of consenting.
    pub(crate) fn blame_unread_column(&self) -> impl FnOnce(PartyError) -> PartyError + use<> {
        let unread = self.unread_column.clone();
        move |mut error| {
            if let (PartyError::Refused(why), Some(fault)) = (&mut error, unread)
                && why.code == Code::NoCompanions
            {
                why.detail = format!("{}. The change may be this fault: {fault}", why.detail);
            }
            error
        }
    }
}

/// Compares a table with those that the party gave before.
fn examine(
    memory: &TableMemory,
    source: &DataSource,
    table: &Table,
    customers: u64,
    job: &Manifest,
    is_lost: bool,
) -> anyhow::Result<ExaminedTable> {
    // A job with noise reads each cell on its own, but one file must be one table for all jobs.
    let differs = job.privacy.noise().is_some() && memory.guard.is_some();
    let schema = job.workload.schema().filter(|_| differs);
    let whole =
        schema.and_then(|schema| source.read_job_rows(schema, false).ok()).map(|read| read.table);
    let examined = memory.examine((table, whole.as_ref()), customers, job, is_lost);
    // A column that could not be decoded would look like a change.
    whole.iter().chain([table]).try_for_each(Table::check_decoding)?;
    examined
}
