//! What a party reports.

use std::sync::Arc;

use quorate_models::internal::{AccountMatches, Remark, RemarkExtent};
use quorate_protocols::wire::Name;
use serde::Serialize;

use crate::api::{Hex32, JobOutcome};
use crate::judge::compare::{JointAndOwn, JointAndOwnErrors};
use crate::learn::held_out::Evaluation;

/// What a party reports while it works; holds no payload and no secret.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PartyEvent {
    /// Enrolled at all authorities.
    Connected {
        /// This party.
        party: Name,
        /// Epoch of its keys.
        epoch: u32,
    },
    /// A service's clock is over 30 seconds off; deadlines are decided by the aggregator's.
    ClockSkew {
        /// Whose.
        peer: String,
        /// Its clock less ours.
        skew_ms: i64,
    },
    /// A job was joined or taken up again.
    Joined {
        /// The job.
        job: Hex32,
        /// Its title.
        title: String,
        /// Next round.
        round: u32,
        /// Rounds in all.
        rounds: u32,
    },
    /// An attempt that invites this party was checked and entered.
    RoundEntered {
        /// Round.
        round: u32,
        /// Attempt.
        attempt: u16,
    },
    /// The contribution is computed and stored.
    Trained {
        /// Round.
        round: u32,
        /// Time it took.
        ms: u64,
    },
    /// The contribution is encrypted and stored.
    Sealed {
        /// Round.
        round: u32,
        /// Bytes of ciphertext.
        bytes: u64,
        /// Time it took.
        ms: u64,
    },
    /// The rows of a vertical job were compared: of this party's own, those counted last are left out.
    RowsCompared {
        /// Rows that all parties have.
        common: u32,
        /// Rows that not every other party has.
        unmatched: u32,
        /// Rows whose identifier another row of this party has, too.
        repeated: u32,
        /// Rows without an identifier.
        unnamed: u32,
    },
    /// The party's data lose something in this job: values beyond the declared range count as its ends,
    /// unknown texts as "other".
    DataLost {
        /// Column.
        column: String,
        /// Rows.
        rows: usize,
        /// Values beyond the declared range.
        clipped: usize,
        /// Texts that are none of the levels.
        unknown: usize,
        /// Missing values.
        missing: usize,
        /// The same as a sentence, with the first such value.
        detail: String,
    },
    /// Something was left out or assumed when the party's file was read.
    DataNote {
        /// What.
        detail: String,
    },
    /// The other parties were told that this one takes no part.
    Left {
        /// The job.
        job: Hex32,
        /// Code of the reason.
        code: String,
    },
    /// An earlier job has summed the same values: its sum is taken over if the other parties come to
    /// the same result, and nothing is sent.
    Unchanged {
        /// Round.
        round: u32,
        /// The earlier job.
        job: Hex32,
    },
    /// This party's numbers do not fit the job. It takes part and makes the sum void, so that nobody else learns of them.
    VoidsSum {
        /// Round.
        round: u32,
        /// What does not fit.
        why: String,
    },
    /// The ciphertext is uploaded and the aggregator's receipt checked.
    Receipt {
        /// Round.
        round: u32,
        /// Bytes of ciphertext and header.
        bytes: u64,
        /// Time it took.
        ms: u64,
    },
    /// The job's threshold key is complete and checked.
    KeyAccepted {
        /// Its id.
        key: Hex32,
        /// Whether this party holds a share of it.
        holder: bool,
    },
    /// A post of the threshold key was made and stored.
    KeyPosted {
        /// The step.
        step: u16,
        /// Time it took.
        ms: u64,
    },
    /// A partial decryption of a frozen set's sum is computed and stored.
    Shared {
        /// Round.
        round: u32,
        /// Members of the set.
        members: usize,
        /// Bytes of it.
        bytes: u64,
        /// Time it took, downloads included.
        ms: u64,
    },
    /// The round would pass the budget of this party's data: nothing was sent for it.
    BudgetSpent {
        /// Round.
        round: u32,
        /// What it would have come to.
        detail: String,
    },
    /// A round's result was checked and accepted.
    Result {
        /// Round.
        round: u32,
        /// Attempt that was opened.
        attempt: u16,
        /// Members of the sum.
        members: usize,
        /// Whether this party is one.
        included: bool,
        /// Rows behind the sum; absent in rounds that were caught up without their sums.
        rows: Option<u64>,
        /// Mean loss before the round, in rounds of training.
        loss: Option<f64>,
        /// Hash of the model after the round.
        state: Option<Hex32>,
    },
    /// How far the job is, every few seconds.
    Progress {
        /// Rounds accepted here.
        round: u32,
        /// Rounds of the whole job; some trainings end earlier.
        rounds: u32,
        /// Seconds that the rest may take.
        seconds_left: u64,
        /// The same in words.
        detail: String,
    },
    /// Held-out rows of all parties tell how good a model is.
    Evaluated(Evaluation),
    /// What this party gains by the joint model, on its own held-out rows; nobody else is told.
    Compared(JointAndOwn),
    /// A letter of a payments job was handled and its answer stored.
    Handled {
        /// Kind of the message.
        message: String,
        /// Time it took.
        ms: u64,
    },
    /// A model version of a payments job got on, at the network.
    Phase {
        /// Name of the phase.
        phase: String,
        /// Banks that are left out so far.
        lost: Vec<Name>,
    },
    /// A query of a payments job is scored, at the network.
    Scored {
        /// Its number.
        query: u64,
        /// Its payments.
        rows: usize,
        /// Time from its first message to its scores.
        ms: u64,
    },
    /// Something was refused, here or by a peer, and the run goes on.
    Refused {
        /// Stable code.
        code: String,
        /// Why.
        detail: String,
    },
    /// A peer is away; the request will be repeated.
    Waiting {
        /// Why.
        why: String,
    },
    /// A job that this party takes no part in, and looks for another.
    PassedBy {
        /// The job.
        job: Hex32,
        /// Its title.
        title: String,
        /// Why.
        why: String,
    },
    /// The file that was named for the result holds a model, which stays. The result is in another file.
    ModelKept {
        /// The file with the model.
        model: String,
        /// The file with the result.
        result: String,
    },
    /// The job is over.
    Finished {
        /// How.
        outcome: JobOutcome,
        /// Rounds accepted here.
        rounds: u32,
        /// Hash of the final model, or of all results of a job that only sums vectors.
        state: Hex32,
    },
    /// As [`PartyEvent::Compared`], for a target that is a number.
    ComparedErrors(JointAndOwnErrors),
    /// At the end of a payments job, a bank's shares of unknown accounts and wrong names among those requested since its start.
    #[doc(hidden)]
    AccountsMatched(AccountMatches),
}

impl From<&Remark> for PartyEvent {
    fn from(remark: &Remark) -> Self {
        let detail = remark.text.clone();
        match (remark.extent, remark.column.clone()) {
            (Some(RemarkExtent::Values { rows, clipped, unknown, missing }), Some(column)) => {
                Self::DataLost { column, rows, clipped, unknown, missing, detail }
            }
            _ => Self::DataNote { detail },
        }
    }
}

/// Receives [`PartyEvent`]s; called from the run itself, so it returns soon.
pub type Events = Arc<dyn Fn(&PartyEvent) + Send + Sync>;

/// Returns the duration of a step, for its event.
pub(crate) fn elapsed_ms(start: std::time::Instant) -> u64 {
    u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX)
}
