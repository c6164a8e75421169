//! What a party checks of its own table before and after a job.

use std::mem::discriminant;
use std::path::Path;

use quorate_crypto::merkle::Hash;
use quorate_models::internal::{LabelCheck, find_scaling_fault};
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::{ColumnRole, Schema};

use super::finding::TableFinding;
use super::records::MACHINE;
use super::{
    DataSource, Party, PartyError, PaymentsFinished, VerticalFinished, VerticalTreesFinished,
    off_thread, payments,
};
use crate::api::Hex32;
use crate::learn::LearnError;
use crate::table::{Reading, Table};
use crate::trainer::{CsvTrainer, find_names};

/// Reads a party's table with the job's names, texts and units. `columns` locate the header of a table with unreadable rows.
///
/// # Errors
/// When the table cannot be read, or does not fit the party's schema file.
pub fn read_table<'a>(
    source: &DataSource,
    columns: impl IntoIterator<Item = &'a str>,
) -> Result<Table, LearnError> {
    let DataSource { origin, own, .. } = source;
    let columns: Vec<&str> = columns.into_iter().collect();
    let mut options = source.options.clone().using(columns.iter().copied(), own);
    options.rowless = true;
    let mut table = origin.read(&options).or_else(|_| {
        let names = find_names(origin, &options, own, &columns);
        origin.read(&options.clone().expecting(Reading::ByRow, names.iter().map(String::as_str)))
    })?;
    table.adapt(&own.for_table(&table))?;
    Ok(table)
}

/// Returns why the party must join no job, if nearly all of its labels are positive, or many are unknown, by its own `schema` file.
///
/// # Errors
/// When the schema file cannot be read. A job reports a table that cannot be read.
pub async fn find_reversed_labels(
    source: DataSource,
    schema: &Path,
) -> anyhow::Result<Option<String>> {
    let Some(check) = LabelCheck::read(schema)? else { return Ok(None) };
    let find = move || check.find_fault(&read_table(&source, [check.target()]).ok()?);
    Ok(off_thread(find).await?)
}

/// Implements [`Party::preview`].
///
/// # Errors
/// As [`Party::bring`].
pub async fn inspect_table(
    party: &Party,
    manifest: &Manifest,
    source: DataSource,
) -> anyhow::Result<Vec<TableFinding>> {
    party.inspect(manifest, source).await
}

/// Tells the other parties not to wait for this one. A job that it has begun waits, because its owner can correct the file.
pub async fn decline_job(party: &Party, job: Hex32) {
    if party.joined().await.is_ok_and(|joined| !joined.contains(&job))
        && let Err(error) = party.leave(job.into(), Code::PartyLeft).await
    {
        tracing::debug!(%job, %error, "the aggregator was not told that this party leaves");
    }
}

/// Returns why none of the rows that `trainer` has read counts in its job.
#[must_use]
pub fn describe_lost_rows(trainer: &CsvTrainer) -> Option<String> {
    let none = "no row of this party counts in it, because its table has no row with a label of the job; correct the table";
    trainer.lost().or_else(|| trainer.has_no_rows().then_some(none)).map(str::to_owned)
}

/// Returns a function that adds a column that `trainer` cannot read to a refusal of the differencing guard.
///
/// A faulty export looks like a changed table, and the owner should correct it instead of consenting.
pub fn blame_unread_column(trainer: &CsvTrainer) -> impl FnOnce(PartyError) -> PartyError + use<> {
    let unread = trainer.unread_column().map(str::to_owned);
    move |mut error| {
        if let (PartyError::Refused(why), Some(fault)) = (&mut error, unread)
            && why.code == Code::NoCompanions
        {
            why.detail = format!("{}. The change may be this fault: {fault}", why.detail);
        }
        error
    }
}

/// Checks that a job that is done rests on this party's data. `lost` comes from [`describe_lost_rows`].
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::DataUnfit`] if no row counts, or [`Code::PartyLeft`] if no sum includes this party.
pub async fn check_counted(
    party: &Party,
    job: Hash,
    lost: Option<String>,
) -> Result<(), PartyError> {
    if let Some(lost) = lost {
        return Err(Rejection::new(Code::DataUnfit, format!("the job is done, but {lost}")).into());
    }
    for record in party.results(job).await? {
        if record.peek()?.members.contains(party.name()) {
            return Ok(());
        }
    }
    let why = "the job is done, but none of its sums includes this party's data. Ask for a new job whose quorum is the \
               number of parties";
    Err(Rejection::new(Code::PartyLeft, why).into())
}

/// Checks that a vertical job of trees that is done has this party's scores.
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::PartyLeft`].
pub fn check_scored(finished: &VerticalTreesFinished) -> Result<(), PartyError> {
    check_presence(finished.is_scored, "scores")
}

/// Checks that a linear vertical job that is done has trained on this party's columns.
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::PartyLeft`].
pub fn check_trained(finished: &VerticalFinished) -> Result<(), PartyError> {
    check_presence(finished.outcome != Outcome::Done || finished.batches > 0, "columns")
}

/// Checks that a payments job that is done has used the accounts of this party, if it is a bank.
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::PartyLeft`].
pub async fn check_answered(
    party: &Party,
    job: Hex32,
    finished: &PaymentsFinished,
) -> Result<(), PartyError> {
    let was_present = finished.outcome != Outcome::Done
        || finished.network.is_some()
        || payments::has_answered(&party.inner.store, &job.to_string()).await?;
    check_presence(was_present, "accounts")
}

fn check_presence(was_present: bool, data: &str) -> Result<(), PartyError> {
    let why = format!(
        "the job is done, but without this party's {data}, because it was away; train again"
    );
    if was_present { Ok(()) } else { Err(Rejection::new(Code::PartyLeft, why).into()) }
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

impl Party {
    /// Rejects a job that opens sums, if its weight or date column fits neither the owner's schema file nor earlier jobs.
    ///
    /// # Security
    /// Two jobs with close bounds of the weight, or with similar date columns, would differ in one row. In an evaluation, a party
    /// without the weight counts each row once, so a column that only one party has would single out its whole table.
    pub(super) async fn check_roles(
        &self,
        manifest: &Manifest,
        source: &DataSource,
    ) -> Result<(), PartyError> {
        let (party, is_evaluation) = (&self.inner, manifest.workload.fills_gaps());
        let schema = manifest.workload.schema().filter(|_| is_evaluation || opens_sums(manifest));
        let Some(schema) = schema.filter(|_| !party.is_seen_alone()) else { return Ok(()) };
        for own @ (name, role) in schema.roles().filter(|(_, role)| role.has_values()) {
            let is_weight = matches!(role, ColumnRole::Weight(_));
            let is_declared =
                party.sealing.ask_schema(|file| Some(file.declares_role(schema, own)));
            if is_declared == Some(true)
                || is_evaluation && (!is_weight || lacks_column(source, name).await?)
            {
                continue;
            }
            let (has_trained, has_other) = self.compare_earlier_roles(own).await?;
            let fits = match is_weight {
                true => is_declared.is_none() && (has_trained || !is_evaluation),
                false => party.sealing.ask_schema(|file| file.find_aimed_role(schema)).is_none(),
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
                        "add `{{ name = {name:?}, kind.role = \"validation-date\" }}` to its columns"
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
        for job in self.inner.store.list_machines(MACHINE).await? {
            let Some(earlier) = self.inner.load_job(&job).await? else { continue };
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
    pub(super) async fn check_scaling(
        &self,
        manifest: &Manifest,
        source: &DataSource,
    ) -> Result<(), PartyError> {
        if manifest.workload.scaling().is_none()
            || self.inner.is_seen_alone()
            || self.inner.store.has_machine(&Hex32::from(manifest.hash()).to_string()).await?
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
