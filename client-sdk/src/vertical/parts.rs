//! Keeps a party's part of a vertical model, and asks for consent before its scores give columns away.

use std::path::Path;

use quorate_models::internal::{LinearEnding, LinearPart, VerticalPart};
use quorate_models::vertical::trees::{TreePart, warn_of_revealed};
use quorate_protocols::fedv::spec;
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_protocols::workload::VerticalSpec;
use quorate_runtime::internal::{KeptKind, KeptModel, StoredForest};

use super::trees::{PART, list_authorities};
use crate::api::Hex32;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::peers::Peers;
use crate::policy::Policy;
use crate::records::WEIGHTS;
use crate::store::{Batch, Store, folder};

const LINEAR_PART: &str = "part/";

/// Returns the key of a finished job's [`LinearPart`] among the weights. Erasing the job's rows keeps it.
fn name_linear_part(job: &Hex32) -> String {
    format!("{LINEAR_PART}{job}")
}

/// As [`name_linear_part`], for the label holder's [`LinearEnding`].
pub(super) fn name_ending(job: &Hex32) -> String {
    format!("last/{job}")
}

/// Returns the vertical models of which a store keeps a part.
async fn list_vertical_models(store: &Store) -> Result<Vec<KeptModel>, PartyError> {
    let mut models = Vec::new();
    let mut add = |job: &str, spec: &VerticalSpec, authorities| {
        let job = job
            .trim_start_matches(LINEAR_PART)
            .parse()
            .ok()
            .filter(|_| spec.find_training().is_none());
        models.extend(job.map(|job| KeptModel { job, kind: KeptKind::Vertical, authorities }));
    };
    // An unreadable part scores nothing, and must not keep the owner from retiring a lost authority.
    for (job, record) in store.list_records(WEIGHTS, LINEAR_PART).await? {
        if let Ok(part) = decode_own::<LinearPart>(&record) {
            add(&job, &part.spec, part.authorities);
        }
    }
    for (job, record) in store.list_records(PART, "").await? {
        if let Ok(part) = decode_own::<TreePart>(&record) {
            add(&job, &part.spec, part.authorities);
        }
    }
    Ok(models)
}

/// Pauses a party whose scores give columns away. It only warns if its owner has consented, or if
/// the job `only_warns`.
///
/// # Security
/// The others see a party that stays away, without the column. Neutral scores would hide even that,
/// but their sum could then be another party's own score.
pub(super) fn check_revealed(
    peers: &Peers,
    policy: &Policy,
    revealed: &[(String, f64)],
    only_warns: bool,
) -> Result<(), PartyError> {
    let warnings = revealed.iter().map(warn_of_revealed);
    if revealed.is_empty() || policy.is_seen_alone() || only_warns {
        warnings.for_each(|detail| peers.report(&PartyEvent::DataNote { detail }));
        return Ok(());
    }
    Err(PartyError::RevealingScores(Vec::from_iter(warnings).join("; ")))
}

fn refuse(why: String) -> PartyError {
    Rejection::new(Code::BadManifest, why).into()
}

/// Rejects a scoring job whose authorities are not those of its `training`.
pub(super) fn check_authorities(
    manifest: &Manifest,
    training: &Hex32,
    before: &[Name],
) -> Result<(), PartyError> {
    // Keys may have been rotated since the training. The store binds each name to one authority's succession of keys.
    let now = list_authorities(manifest);
    if now == before {
        return Ok(());
    }
    let join = |names: &[Name]| Vec::from_iter(names.iter().map(Name::as_str)).join(", ");
    Err(refuse(format!(
        "the job has the authorities {}, but job {training} had {}; score with the training's authorities, or train again",
        join(&now),
        join(before)
    )))
}

/// Stores a party's part of a linear model, unless the job has one already.
///
/// # Security
/// Sums with two versions of one party's weights would differ by a score of that party alone.
pub(super) async fn keep_linear_part(
    peers: &Peers,
    job: &Hex32,
    part: &LinearPart,
) -> Result<(), PartyError> {
    let key = name_linear_part(job);
    if peers.store.get_record(WEIGHTS, &key).await?.is_none() {
        peers.store.commit(Batch::new().put_record(WEIGHTS, &key, encode(part))).await?;
    }
    Ok(())
}

/// Returns this party's part of the linear model with which a job scores rows, if it names one (T9).
pub(super) async fn load_linear_part(
    peers: &Peers,
    manifest: &Manifest,
) -> Result<Option<LinearPart>, PartyError> {
    let now = spec(manifest)?;
    let Some(job) = now.find_training() else { return Ok(None) };
    let Some(record) = peers.store.get_record(WEIGHTS, &name_linear_part(&job)).await? else {
        return Err(refuse(format!(
            "this store has no finished model of job {job}; start the party on the --store that took \
             part until the end, or train again"
        )));
    };
    let part: LinearPart = decode_own(&record)?;
    let mut expected = part.spec.to_scoring(job);
    expected.max_rows = now.max_rows;
    if *now != expected {
        return Err(refuse(format!(
            "the job's settings differ from those of job {job}; create it with `quorate job create \
             --predict`"
        )));
    }
    check_authorities(manifest, &job, &part.authorities)?;
    Ok(Some(part))
}

/// Returns the part of a job's model in the store of a stopped party, which has no store key.
///
/// # Errors
/// Failures of the store, or a store without that part.
pub async fn read_stored_part(dir: &Path, job: &Hex32) -> Result<VerticalPart, PartyError> {
    let find = async |kind, key| find_record(dir, kind, key).await;
    match (find(PART, job.to_string()).await?, find(WEIGHTS, name_linear_part(job)).await?) {
        (Some(record), _) => Ok(VerticalPart::Trees(decode_own(&record)?)),
        (_, Some(record)) => Ok(VerticalPart::Linear(decode_own(&record)?)),
        _ => Err(refuse(format!("a party has not finished job {job}; train again"))),
    }
}

/// As [`read_stored_part`], for the last model of a linear job.
///
/// # Errors
/// Failures of the store.
pub async fn read_stored_ending(
    dir: &Path,
    job: &Hex32,
) -> Result<Option<LinearEnding>, PartyError> {
    let record = find_record(dir, WEIGHTS, name_ending(job)).await?;
    Ok(record.map(|record| decode_own(&record)).transpose()?)
}

async fn find_record(dir: &Path, kind: &str, key: String) -> Result<Option<Vec<u8>>, PartyError> {
    let mut records = folder::records(dir, kind).await?.into_iter();
    Ok(records.find(|record| record.0 == key).map(|record| record.1))
}

/// Returns the models that a party's store keeps for scoring jobs.
///
/// # Errors
/// Failures of the store.
pub async fn list_kept_models(store: &Store) -> Result<Vec<KeptModel>, PartyError> {
    let forests = StoredForest::list(store, "").await?;
    let mut models =
        Vec::from_iter(forests.iter().filter_map(|forest| KeptModel::of_ledger(&forest.ledger)));
    models.extend(list_vertical_models(store).await?);
    Ok(models)
}
