//! Implements `POST /v1/log/updates`, which the aggregator calls for a party, and reads an authority's evidence for an export.

use std::path::Path;

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::JobPackage;
use quorate_protocols::json::from_json;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::messages::Freeze;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::tlog::entry::StepKind;
use quorate_protocols::tlog::exchange::{LogUpdate, ProvedRelease, RelayedQuery};
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::store::{Store, StoreError, folder};
use quorate_service::http::problem::Answer;

use super::records::FREEZE;
use super::{JOB, SharedAuthority};

/// The number of a job's newest releases among which a party's round is found.
const RECENT_RELEASES: u32 = 32;

/// Returns the number of the event that released the key of a round, and the hash of the released set.
async fn find_release(
    store: &Store,
    query: &RelayedQuery,
) -> Result<Option<(u64, Hash)>, StoreError> {
    let Some(round) = query.round else { return Ok(None) };
    let (job, action) = (query.job.to_string(), StepKind::Release.action());
    let releases = store.find_entries(&job, action, RECENT_RELEASES).await?;
    let mut steps = releases.into_iter().filter_map(|(seq, entry)| Some((seq, entry.step()?)));
    Ok(steps.find(|(_, step)| step.round == round).map(|(seq, step)| (seq, step.freeze)))
}

pub(super) async fn update(
    State(authority): State<SharedAuthority>,
    body: Bytes,
) -> Answer<Json<LogUpdate>> {
    let (query, log): (RelayedQuery, _) = (from_json(&body)?, &authority.log);
    let release = find_release(log.store(), &query).await?;
    let checkpoints = (query.known.as_slice(), query.cosigned.as_slice());
    let approval = log.find_approval(&query.job.to_string(), query.round).await?;
    let (mut update, proof) =
        log.update(checkpoints, approval, release.map(|(seq, _)| seq)).await?;
    if let Some(((_, set), proof)) = release.zip(proof) {
        let record = log.store().get_record(FREEZE, &set.to_string()).await?.unwrap_or_default();
        // Parties have seen the opening, but not the headers of the other members.
        let set = decode::<Signed<Freeze>>(&record).and_then(|set| set.peek());
        let opening = set.map(|set| hex::encode(set.open.body())).unwrap_or_default();
        update.release = Some(ProvedRelease { proof: proof.to_string(), opening });
    }
    Ok(Json(update))
}

/// Returns the manifests in the store in `dir`, each with this authority's approval.
pub async fn read_packages(dir: &Path) -> anyhow::Result<Vec<JobPackage>> {
    let mut packages = Vec::new();
    for state in folder::machine_states(dir, JOB).await? {
        let job = AuthorityJob::from_state(&state)?;
        let approvals = vec![job.approval().signed().clone()];
        packages.push(JobPackage { manifest: job.manifest().clone(), approvals });
    }
    Ok(packages)
}

/// Returns the signed sets in the store in `dir`, by their hashes.
///
/// # Security
/// A set contains the hash of its round's model, from which a very small model can be guessed. So no route serves sets.
pub async fn read_sets(dir: &Path) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    folder::records(dir, FREEZE).await
}
