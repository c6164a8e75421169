//! Lists every check of a party's table, by the moment at which it runs.
//!
//! | moment | check | if it fails |
//! |---|---|---|
//! | before any request, on the rows | [`OWN_CHECKS`] | the party joins no job |
//! | before entering a job, on the names | [`reject_table_as_vectors`], [`check_names`] | the job waits for a corrected file |
//! | after entering, on the names | [`check_roles`](super::roles::check_roles) | the party leaves |
//! | after entering, on the rows | [`reject_repeating_identifier`], [`reject_aimed_scaling`] | the party leaves |
//! | the same | [the table's memory](crate::table_memory) | the party leaves, or the job waits for the earlier file |
//! | the same | [`judge_losses`] | without noise, no row counts |
//! | the same, in a vertical job | [`check_columns`](super::columns::check_columns), [`check_scored_columns`] | the party leaves |
//! | the same | [`report_losses`], [`doubt_cells`] | a warning |
//!
//! `quorate month` first compares its export with earlier months, by the table in `quorate_models::judge::month`.
//!
//! # Security
//! Once a party has contacted a service, only the names of its columns decide whether it enters a job. So nobody sees how long its
//! rows take to read. The exceptions read rows between two requests: a party of a payments job, a search for exact sums of vectors, a
//! party that keeps running, and `quorate month`, which looks for rows of other data sets.

use anyhow::Context as _;
use quorate_models::internal::{
    Expectations, InputCheck, LabelCheck, Remark, RemarkKind, RemarkLevel,
    find_repeating_identifier, find_scaling_fault, is_mostly_lost,
};
use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::text::quote;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, Schema, Workload};

use super::columns::{hides_labels, vertical_names};
use super::source::{DataSource, expect_header};
use super::vector_file::TABLE_AS_VECTORS;
use crate::error::{NoColumn, PartyError};
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::PlannedMonth;
use crate::ports::compute;
use crate::rows::data::UnusableValues;
use crate::score::scoring::{MOST_LOST, OTHERWISE};
use crate::store::Store;
use crate::table::{Reading, Table, VectorFile, exact_number};
use crate::work::off_thread;

type OwnCheck = fn(&Table, &OwnerRules) -> Option<String>;

/// The checks that need only the owner's rules, in their order.
const OWN_CHECKS: [(RemarkKind, OwnCheck); 5] = [
    (RemarkKind::Formats, find_missing_format),
    (RemarkKind::RepeatingIdentifier, find_undeclared_identifier),
    (RemarkKind::OtherNumbers, find_other_numbers),
    (RemarkKind::OtherMonths, find_other_months),
    (RemarkKind::ReversedLabels, find_reversed_labels),
];

/// Returns why the party must join no job, by its owner's `rules` alone.
///
/// # Errors
/// When the rules contradict the decision. A job reports a table that cannot be read.
pub async fn find_table_fault(
    source: DataSource,
    rules: &OwnerRules,
) -> Result<Option<Remark>, PartyError> {
    let source = source.under(&rules.to_reading()?);
    let rules = rules.clone();
    off_thread(move || {
        if !has_header(&source) {
            return None;
        }
        let labels = rules.own_schema().and_then(|schema| LabelCheck::of(schema));
        let table = source.read_table(labels.iter().map(LabelCheck::target)).ok()?;
        let run = |(kind, check): (RemarkKind, OwnCheck)| {
            Some(Remark::new(RemarkLevel::Fault, kind, check(&table, &rules)?))
        };
        OWN_CHECKS.into_iter().find_map(run)
    })
    .await
}

/// Returns whether a `fault` of [`find_table_fault`] keeps the party from a job of any kind. Vertical and payments jobs have their
/// own rules for identifiers.
#[must_use]
pub fn binds_every_job(fault: &Remark) -> bool {
    fault.kind != RemarkKind::RepeatingIdentifier
}

/// Returns whether a file has a header. One without holds vectors, which have their own reader.
fn has_header(source: &DataSource) -> bool {
    let is_name = |name: &String| !name.is_empty() && exact_number(name).is_none();
    let columns = || source.origin.columns(&source.options);
    source.origin.file().is_none()
        || source.options.vector.is_empty()
            && columns().is_ok_and(|own| own.header().iter().any(is_name))
}

fn find_missing_format(table: &Table, _: &OwnerRules) -> Option<String> {
    table.check_formats().err().map(|error| format!("{error}. Nothing was sent"))
}

fn find_undeclared_identifier(table: &Table, rules: &OwnerRules) -> Option<String> {
    // Such a party does not know its job yet. If it gets one over the table, `reject_repeating_identifier` stops it.
    let allows_payments = rules.allows_any_job() || rules.consents_to(Protection::Payments);
    let awaits_payments = rules.auto_join && allows_payments && is_payments_file(table);
    if rules.own_schema().is_some() || awaits_payments {
        return None;
    }
    describe_repeating_identifier(table)
}

/// Returns whether a table holds a network's payments or a bank's accounts, in which identifiers repeat by design.
fn is_payments_file(table: &Table) -> bool {
    let has_columns = |names: &[&str]| names.iter().all(|name| table.position(name).is_ok());
    has_columns(&["sender_bank", "receiver_bank", "ordering_account", "beneficiary_account"])
        || has_columns(&["account", "name", "flag"])
}

/// Describes an identifier that repeats in a table without a schema file, and the remedy.
fn describe_repeating_identifier(table: &Table) -> Option<String> {
    let found = find_repeating_identifier(table, &[])?;
    Some(format!(
        "{found}. Nothing was sent. Pass your schema file with --schema. Infer it with --customer {0}, so that epsilon \
         covers all rows of a customer, or with --ignore {0}, so that it covers only single rows",
        found.column
    ))
}

fn find_other_numbers(table: &Table, rules: &OwnerRules) -> Option<String> {
    let fault = rules.own_schema()?.find_other_numbers(table)?;
    Some(format!("{fault}. If the table is right, infer that file again. Nothing was sent"))
}

/// Describes a table of which over a tenth is outside the window.
fn find_other_months(table: &Table, _: &OwnerRules) -> Option<String> {
    let (_, note) = table.count_other_months().filter(|(others, _)| 9 * others > table.rows())?;
    Some(format!(
        "{note}. Nothing was sent. Export only those months, name the last one as the data set, or change the window with \
         `quorate party decide --window`"
    ))
}

/// Describes a table in which over 80 % of the rows have the declared positive class, or in which unknown labels outnumber the
/// rarer of two classes.
fn find_reversed_labels(table: &Table, rules: &OwnerRules) -> Option<String> {
    LabelCheck::of(rules.own_schema()?)?.find_fault(table)
}

/// Compares a month's table with the stored ones, as its cheapest job would, and changes nothing. Returns a warning if another
/// data set has supplied its rows.
///
/// # Errors
/// [`PartyError::Refused`] with the code that the job would get; an unreadable table; failures of the store.
pub async fn check_month_table(
    owner: &OwnerRules,
    store: &Store,
    source: DataSource,
) -> anyhow::Result<Option<Remark>> {
    let month = PlannedMonth {
        name: owner.data_set()?.to_string(),
        reading: owner.to_reading()?,
        has_noise: owner.decision().is_some() && !owner.consents_to(Protection::Sealed),
        is_seen_alone: owner.is_seen_alone(),
    };
    let source = source.under(&month.reading);
    let file = owner.own_schema().map(|schema| schema.file.adapted()).unwrap_or_default();
    let read = move || {
        let columns = file.columns.iter().map(|column| column.name.as_str());
        source.read_table(columns.chain(file.target.as_deref()))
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

/// Fails if the table lacks a column that the job asks of the party `name`.
pub(super) fn check_names(
    source: &DataSource,
    name: &Name,
    manifest: &Manifest,
) -> anyhow::Result<()> {
    let workload = &manifest.workload;
    if let (Some(dim), Some(file)) = (workload.vector_len(), source.origin.file()) {
        let width = VectorFile::open(file, &source.options, dim)?.width()?;
        if let Some(width) = width.filter(|width| *width != dim) {
            let why =
                format!("{}: line 1 has {width} values, and the job takes {dim}", source.origin);
            return Err(NoColumn(why).into());
        }
    }
    let names: Vec<&String> = match (workload, workload.schema()) {
        (_, Some(_)) => workload.list_required_columns(),
        (Workload::Vertical(spec), _) => {
            spec.block(name)
                .with_context(|| format!("the job names no columns of {name}: check --name"))?;
            vertical_names(spec, name).collect()
        }
        _ => return Ok(()),
    };
    let has_noise = match workload {
        Workload::Vertical(spec) => hides_labels(spec, name),
        _ => manifest.privacy.noise().is_some(),
    };
    let (mut options, mut names) = (source.options.clone(), names);
    if has_noise {
        // As the rows are read later.
        options = expect_header(&source.origin, &options, Reading::ByCell)?;
    }
    let mut columns = source.origin.columns(&options)?;
    if let Some(months) = options.months() {
        columns.position(months.column()).map_err(|error| {
            NoColumn(format!("{error}. `quorate party decide --date` names the column of dates"))
        })?;
    }
    columns.adapt(&source.own.for_table(&columns))?;
    let customer = options.customer().map(str::to_owned);
    names.extend(customer.as_ref().filter(|_| workload.has_private_trees()));
    for name in names {
        columns.source_position(name).map_err(|error| {
            NoColumn(format!(
                "{error}. If yours has another name, add to your schema file: rename.NAME = {}",
                quote(name)
            ))
        })?;
    }
    Ok(())
}

/// Rejects a table in which an identifier repeats, unless a schema file says whether it names the customers.
pub(super) fn reject_repeating_identifier(
    owner: &OwnerRules,
    table: &Table,
) -> Result<(), PartyError> {
    let is_declared = owner.allows_any_job() || owner.own_schema().is_some();
    let fault = if is_declared { None } else { describe_repeating_identifier(table) };
    fault.map_or(Ok(()), |why| Err(Rejection::new(Code::PartyLeft, why).into()))
}

/// Rejects a new job whose declared scaling can single out rows of this party, unless its owner has consented.
pub(super) fn reject_aimed_scaling(
    owner: &OwnerRules,
    workload: &Workload,
    table: &Table,
) -> Result<(), PartyError> {
    let fault = if owner.is_seen_alone() { None } else { find_scaling_fault(workload, table) };
    let Some(fault) = fault else { return Ok(()) };
    let why = format!(
        "{fault}. Such a scaling can reveal single rows, so nothing was sent. Ask for a job with other values (`quorate \
         schema scaling`), or consent with --seen-alone"
    );
    // The other parties see only the code.
    Err(Rejection::new(Code::PartyLeft, why).into())
}

/// Applies a scorer's checks to the `columns` of a vertical job that only scores.
///
/// # Security
/// A trained model has fixed the columns, so the creator of this job cannot probe the table.
pub(super) fn check_scored_columns(
    owner: &OwnerRules,
    columns: &[Column],
    table: &Table,
    limit: Option<f64>,
) -> anyhow::Result<()> {
    let schema = owner.own_schema().cloned().unwrap_or_default();
    let mut check = InputCheck::of_columns(table, columns)?;
    check.compare(table, columns, &Expectations::new(), &schema);
    check.enforce(|_| limit)?;
    Ok(())
}

/// Returns why the rows should not count, if a column loses more than the owner wants.
/// `classes` are the share of the rows whose target is no class, and what to say about it.
pub(super) fn judge_losses(
    losses: &[UnusableValues],
    most_lost: f64,
    classes: Option<(f64, Remark)>,
    remarks: &mut Vec<Remark>,
) -> Option<String> {
    let classes_beyond =
        |most| Some(classes.as_ref().filter(|(share, _)| *share > most)?.1.clone());
    let lost = refuse_lost(losses, most_lost).err().map(|why| why.to_string());
    let why = lost.or_else(|| Some(classes_beyond(most_lost)?.text));
    remarks.extend(classes_beyond(MOST_LOST).filter(|_| why.is_none()));
    why
}

/// Returns the share of the rows whose target is no class of the job, and what to tell their owner.
pub(super) fn describe_unknown_classes(
    schema: &Schema,
    unknown: usize,
    rows: usize,
) -> Option<(f64, Remark)> {
    let classes = schema.classes.join(", ");
    let what = format!(
        "{unknown} of {rows} values do not match any of the classes {classes}. {OTHERWISE}"
    );
    let remark = Remark::of_column(RemarkKind::ValuesLost, &schema.target, &what);
    (unknown > 0).then_some((unknown as f64 / rows as f64, remark))
}

/// Refuses a file that loses more of a column than `most`.
pub(super) fn refuse_lost(losses: &[UnusableValues], most: f64) -> anyhow::Result<()> {
    let Some(loss) = losses.iter().find(|loss| loss.share() > most) else { return Ok(()) };
    anyhow::bail!(
        "{loss}. {OTHERWISE}, or continue anyway (--max-unusable-share {:.2})",
        (loss.share() * 100.0).ceil() / 100.0
    );
}

/// Returns the losses of each column, and a likely reason for each column that loses most values.
pub(super) fn report_losses(
    schema: Option<&Schema>,
    losses: &[UnusableValues],
) -> impl Iterator<Item = Remark> {
    let much = losses.iter().filter(move |loss| is_mostly_lost(schema, loss)).map(|loss| {
        let what = format!("more than half of the values are lost. {OTHERWISE}");
        Remark::of_column(RemarkKind::ValuesLost, &loss.column, &what)
    });
    losses.iter().map(UnusableValues::to_remark).chain(much)
}

/// Returns what the owner of a table should declare before a job with noise.
pub(super) fn doubt_cells(table: &Table, workload: &Workload) -> Vec<String> {
    let Some(schema) = workload.schema() else { return Vec::new() };
    let target = workload.real_target().map(|real| Column {
        name: schema.target.clone(),
        kind: ColumnKind::Numeric { offset: real.offset, scale_log2: real.scale_log2 },
    });
    schema.columns.iter().chain(&target).filter_map(|column| table.doubt(column)).collect()
}
