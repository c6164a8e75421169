//! Checks the columns by which a job weighs rows or holds them out, against the owner's schema file and earlier jobs.

use std::mem::discriminant;

use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::text::quote;
use quorate_protocols::workload::{ColumnRole, Schema};

use super::source::DataSource;
use crate::error::PartyError;
use crate::learn::LearnError;
use crate::policy::owner_rules::OwnerRules;
use crate::records::{MACHINE, load_job};
use crate::store::Store;
use crate::work::off_thread;

/// Rejects a job that opens sums, if its weight or date column fits neither the owner's schema file nor earlier jobs.
///
/// # Security
/// Two jobs with close bounds of the weight, or with similar date columns, would differ in one row. In an evaluation, a party
/// without the weight counts each row once, so a column that only one party has would single out its whole table.
pub(super) async fn check_roles(
    store: &Store,
    owner: &OwnerRules,
    manifest: &Manifest,
    source: &DataSource,
) -> Result<(), PartyError> {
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
        let (has_trained, has_other) = compare_earlier_roles(store, own).await?;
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
                format!("`quorate schema infer --weight {name}`, with at most the job's bounds"),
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
    store: &Store,
    own: (&str, &ColumnRole),
) -> Result<(bool, bool), PartyError> {
    let (mut has_trained, mut has_other) = (false, false);
    for job in store.list_machines(MACHINE).await? {
        let Some(earlier) = load_job(store, &job).await? else { continue };
        let earlier = earlier.manifest();
        let roles = earlier.workload.schema().into_iter().flat_map(Schema::roles);
        for other in roles.filter(|other| discriminant(other.1) == discriminant(own.1)) {
            has_trained |= other == own && !earlier.workload.fills_gaps();
            has_other |= other != own && opens_sums(earlier);
        }
    }
    Ok((has_trained, has_other))
}

fn opens_sums(job: &Manifest) -> bool {
    job.privacy.noise().is_none() && !job.is_sealed()
}

async fn lacks_column(source: &DataSource, name: &str) -> Result<bool, PartyError> {
    let (source, name) = (source.clone(), name.to_owned());
    let look = move || {
        Ok::<_, LearnError>(source.read_columns(&source.options)?.source_position(&name).is_err())
    };
    off_thread(look).await?.map_err(|error| PartyError::Training(error.into()))
}
