//! Checks that the result of a job that is done rests on this party's data.

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::Workload;

use super::Party;
use crate::api::Hex32;
use crate::error::PartyError;
use crate::payments::PaymentsFinished;
use crate::payments::bank::has_answered;
use crate::vertical::VerticalFinished;
use crate::vertical::trees::VerticalTreesFinished;

/// Describes an average that is done before it has read all vectors of a file.
pub(super) fn describe_unread_vectors(workload: &Workload, rounds: u32) -> Option<String> {
    let vectors = workload.rounds();
    (workload.has_reals() && rounds < vectors).then(|| {
        format!(
            "only {rounds} of {vectors} vectors were averaged, because a mean equalled an earlier one. Create a job for the others, \
             with the round's number as a further value"
        )
    })
}

/// Checks that a job that is done rests on this party's data. `lost` says why none of its rows counts.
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
pub(super) fn check_scored(finished: &VerticalTreesFinished) -> Result<(), PartyError> {
    check_presence(finished.is_scored, "scores")
}

/// Checks that a linear vertical job that is done has trained on this party's columns.
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::PartyLeft`].
pub(super) fn check_trained(finished: &VerticalFinished) -> Result<(), PartyError> {
    check_presence(finished.outcome != Outcome::Done || finished.batches > 0, "columns")
}

/// Checks that a payments job that is done has used the accounts of this party, if it is a bank.
///
/// # Errors
/// [`PartyError::Refused`] with [`Code::PartyLeft`].
pub(super) async fn check_answered(
    party: &Party,
    job: Hex32,
    finished: &PaymentsFinished,
) -> Result<(), PartyError> {
    let was_present = finished.outcome != Outcome::Done
        || finished.network.is_some()
        || has_answered(&party.peers.store, &job.to_string()).await?
        // A file may have no payment of this bank.
        || matches!(party.workload(job.into()).await?, Workload::Payments(spec) if spec.only_scores());
    check_presence(was_present, "accounts")
}

fn check_presence(was_present: bool, data: &str) -> Result<(), PartyError> {
    let why = format!(
        "the job is done, but without this party's {data}, because it was away; train again"
    );
    if was_present { Ok(()) } else { Err(Rejection::new(Code::PartyLeft, why).into()) }
}
