//! What parties, services and `quorate verify` need of the logs besides the released interface.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;

use super::note::{self, CheckpointNote, LogCheckpoint, NoteKey};
use super::policy::{self, ConfirmedJob};
pub use super::verify::evidence::{LogEvidence, PlacedExport};
pub use super::verify::report::LogAudit;
use crate::rejection::Rejection;
use crate::round::messages::ResultRecord;
use crate::wire::{Name, Signed};

/// Returns a cosignature that also names the job during which the party saw no other log of the checkpoint's service.
#[must_use]
pub fn cosign_for_job(
    checkpoint: &LogCheckpoint,
    job: &Hash,
    cosigner: (&NoteKey, &Identity),
    time_s: u64,
) -> CheckpointNote {
    note::cosign_for_job(checkpoint, job, cosigner, time_s)
}

/// Returns the job that a note from [`cosign_for_job`] names.
#[must_use]
pub fn find_cosigned_job(note: &CheckpointNote) -> Option<Hash> {
    note.job()
}

/// Keeps each public key once, under the origin that was cosigned last.
#[must_use]
pub fn select_log_keys(keys: Vec<NoteKey>, cosigned: &[CheckpointNote]) -> Vec<NoteKey> {
    policy::select_log_keys(keys, cosigned)
}

/// Returns a policy's line for a checkpoint that was cosigned during a job.
#[must_use]
pub fn format_during(job: &str, checkpoint: &LogCheckpoint) -> String {
    format!("#during {job} {}\n", policy::format_checkpoint(checkpoint))
}

/// Returns a policy's line for a result whose set may have been released in another job.
#[must_use]
pub fn format_reused(result: &ResultRecord) -> String {
    let ResultRecord { manifest, round, attempt, label, freeze, .. } = result;
    format!("#reused {manifest} {round} {attempt} {} {freeze}\n", Hash(label.0))
}

/// Returns a policy's line that adds `results` to an empty confirmation. `is_logged` says whether the aggregator kept a log.
///
/// # Errors
/// A rejection if a record cannot be decoded.
pub fn format_confirmation(
    mut confirmed: ConfirmedJob,
    results: &[Signed<ResultRecord>],
    is_logged: bool,
) -> Result<String, Rejection> {
    for result in results {
        if is_logged { confirmed.push(result) } else { confirmed.push_step(result, |step| step) }?;
    }
    let line = confirmed.to_string();
    Ok(if is_logged { line } else { line.replacen("#job", "#sets", 1) })
}

/// Returns a policy's line for the last result that a party accepted in a job.
///
/// # Errors
/// A rejection if the record cannot be decoded.
pub fn format_totals(
    party: &Name,
    last: &Signed<ResultRecord>,
    is_verified: bool,
) -> Result<String, Rejection> {
    let ResultRecord { manifest, round, .. } = last.peek()?;
    let verified = if is_verified { "verified" } else { "unverified" };
    Ok(format!("#totals {manifest} {party} {round} {} {verified}\n", last.hash()))
}
