//! What every protocol machine looks like to a driver.
//!
//! A machine is a pure value: it is loaded, handles one event, and is stored again together with
//! its outputs in one transaction; only then do the outputs leave. A peer's bad message is a
//! [`Output::Reject`] and leaves the state as it was; a [`Bug`] is ours, and the driver keeps the
//! stored state.

use core::fmt;

use quorate_crypto::keys::Identity;
use rand_core::CryptoRng;
use serde::{Deserialize, Serialize};

use crate::encoding::note::NoteFields;
use crate::policy::Charge;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// What a machine may use besides its state: a clock reading, its keys, randomness.
pub struct Context<'a> {
    /// Milliseconds since 1970 by the driver's clock.
    pub now_ms: u64,
    /// This role's keys.
    pub identity: &'a Identity,
    /// Randomness: the operating system's, or seeded in tests.
    pub rng: &'a mut dyn CryptoRng,
}

impl fmt::Debug for Context<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("now_ms", &self.now_ms).finish_non_exhaustive()
    }
}

/// A role that handles a deadline this late was not running in the meantime.
const ASLEEP_MS: u64 = 10_000;

impl Context<'_> {
    /// Whether a wait that was to end at `due_ms` went on while this role was not running. Nobody
    /// could answer then, so such a wait begins anew.
    pub(crate) const fn slept_past(&self, due_ms: u64) -> bool {
        self.now_ms > due_ms.saturating_add(ASLEEP_MS)
    }
}

/// Where a message goes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Peer {
    /// The aggregator.
    Aggregator,
    /// One authority.
    Authority(Name),
    /// One party.
    Party(Name),
}

/// A line of the operator's log: what happened, with no payload and no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEvent {
    /// What happened, such as `round.opened`.
    pub what: String,
    /// Round, where there is one.
    pub round: Option<u32>,
    /// Attempt, where there is one.
    pub attempt: Option<u16>,
    /// Particulars.
    pub note: String,
}

impl AuditEvent {
    /// An audit event of one attempt.
    #[must_use]
    pub fn of(what: &str, round: u32, attempt: u16, note: impl Into<String>) -> Self {
        Self {
            what: what.to_owned(),
            round: Some(round),
            attempt: Some(attempt),
            note: note.into(),
        }
    }

    /// An audit event of the whole job.
    #[must_use]
    pub fn job(what: &str, note: impl Into<String>) -> Self {
        Self { what: what.to_owned(), round: None, attempt: None, note: note.into() }
    }

    /// The event that a party left a job, with its reason if others may know it.
    #[must_use]
    pub fn left(party: &Name, code: Code) -> Self {
        match code.redacted() {
            Code::PartyLeft => Self::job("party.left", party.to_string()),
            code => Self::job("party.left", format!("{party}: {code}: {}", code.reason())),
        }
    }

    /// Returns the party that the event is about.
    #[must_use]
    pub fn party(&self) -> Option<Name> {
        NoteFields::read(&self.what, &self.note).party
    }

    /// Returns the code of the reason for the event.
    #[must_use]
    pub fn code(&self) -> Option<Code> {
        NoteFields::read(&self.what, &self.note).code
    }
}

/// What a machine asks its driver to do, once the new state is stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Output<M, W> {
    /// Send a message; at least once, until an answer was handled.
    Send {
        /// Receiver.
        to: Peer,
        /// The message.
        message: M,
    },
    /// Charge the ledger of the data set in the same transaction, or refuse the whole step.
    Charge(Charge),
    /// Take the charge of an attempt that will never be opened back, in the same transaction.
    Refund(Charge),
    /// Do heavy work outside the machine and hand its result back as an event.
    Work(W),
    /// Append a line to the log.
    Log(AuditEvent),
    /// The event was refused and changed nothing.
    Reject(Rejection),
}

/// Our own mistake: an event that no correct driver sends in this state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("driver error: {0}")]
pub struct Bug(pub String);

/// Ends a transition with the next state and its outputs, or with the state before and the
/// rejection.
pub(crate) fn settled<S, M, W>(
    before: S,
    next: S,
    outcome: Result<Vec<Output<M, W>>, Rejection>,
) -> (S, Vec<Output<M, W>>) {
    match outcome {
        Ok(outputs) => (next, outputs),
        Err(rejection) => {
            let audit_event = AuditEvent::job("refused", rejection.to_string());
            (before, vec![Output::Log(audit_event), Output::Reject(rejection)])
        }
    }
}
