//! The parts from which [`Host`](crate::host::Host) writes a step: the context of a transition, audit events, and the stored version.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_long};
use quorate_protocols::machine::{self, Context, Output};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::stored::Stored;
use serde_json::json;

use crate::accountant::{Accountant, BudgetError};
use crate::clock::{now_ms, os_rng};
use crate::store::{AuditRecord, Batch, Store, StoreError};

/// Runs a transition with what a machine may use: the time, the system's randomness, and `identity`.
pub fn in_context<T>(identity: &Identity, transition: impl FnOnce(&mut Context<'_>) -> T) -> T {
    let mut rng = os_rng();
    transition(&mut Context { now_ms: now_ms(), identity, rng: &mut rng })
}

/// The rejection among a machine's outputs, if its event was refused and changed nothing.
#[must_use]
pub fn rejected<S, W>(outputs: &[Output<S, W>]) -> Option<&Rejection> {
    outputs.iter().find_map(|output| match output {
        Output::Reject(rejection) => Some(rejection),
        _ => None,
    })
}

/// A machine's fact as a line of the store's log; `job` is empty for facts of no job.
#[must_use]
pub fn log_line(job: &str, actor: &str, audit_event: &machine::AuditEvent) -> AuditRecord {
    let mut body = json!({ "round": audit_event.round, "attempt": audit_event.attempt, "note": audit_event.note });
    if let Some(party) = audit_event.party() {
        body["party"] = party.as_str().into();
    }
    if let Some(code) = audit_event.code() {
        body["code"] = code.as_str().into();
    }
    let (job, actor) = (job.to_owned(), actor.to_owned());
    AuditRecord { at_ms: now_ms(), job, actor, predicate: audit_event.what.clone(), body }
}

/// Writes the steps of one job.
#[derive(Clone, Copy)]
pub struct Recorder<'a> {
    /// The role's store.
    pub store: &'a Store,
    /// Its ledgers.
    pub ledgers: &'a Accountant,
    /// Who acts, in the log.
    pub actor: &'a str,
    /// The job's id.
    pub job: &'a str,
}

impl Recorder<'_> {
    /// Commits `rows`, the machine's next state among them, with what `outputs` log and charge.
    ///
    /// # Errors
    /// [`BudgetError::Refused`] when a charge would pass a budget; failures of the store. Nothing of the
    /// step is stored then.
    pub async fn commit<S: Sync, W: Sync>(
        &self,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Result<(), BudgetError> {
        let (batch, turn) = self.ledgers.settle(self.store, outputs, rows).await?;
        self.store.commit(self.lines(outputs).fold(batch, Batch::fact)).await?;
        drop(turn);
        Ok(())
    }

    /// Stores what a refused event logs, and nothing else of it.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn log<S, W>(&self, outputs: &[Output<S, W>]) -> Result<(), StoreError> {
        let lines = self.lines(outputs).fold(Batch::new(), Batch::fact);
        if !lines.is_empty() {
            self.store.commit(lines).await?;
        }
        Ok(())
    }

    pub(crate) fn lines<S, W>(
        &self,
        outputs: &[Output<S, W>],
    ) -> impl Iterator<Item = AuditRecord> {
        outputs.iter().filter_map(|output| match output {
            Output::Log(audit_event) => Some(log_line(self.job, self.actor, audit_event)),
            _ => None,
        })
    }
}

/// Returns the hash by which an unchanged state is recognised. It is never stored.
fn hash_state(state: &[u8]) -> Hash {
    hash_long("quorate/machine-state/1", state)
}

/// What a store has of a machine: its version, and the hash of its state.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoredVersion {
    version: u64,
    state: Option<Hash>,
}

impl StoredVersion {
    /// What was loaded.
    #[must_use]
    pub fn loaded(version: u64, state: &[u8]) -> Self {
        Self { version, state: Some(hash_state(state)) }
    }

    /// The version.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Stores a machine's next state, with what `outputs` say and `rows`; a step that leaves nothing to store
    /// takes none.
    ///
    /// # Errors
    /// As [`Recorder::commit`]; what is kept is then as it was.
    pub async fn commit<M: Stored, S: Sync, W: Sync>(
        &mut self,
        recorder: Recorder<'_>,
        kind: &str,
        machine: &mut M,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Result<(), BudgetError> {
        let Some((next, rows)) = self.next((kind, recorder.job), machine, outputs, rows) else {
            return Ok(());
        };
        recorder.commit(outputs, rows).await?;
        *self = next;
        Ok(())
    }

    /// What a store has after a step, and the writes that bring it there; `None` if there are none.
    pub(crate) fn next<M: Stored, S, W>(
        &self,
        (kind, job): (&str, &str),
        machine: &mut M,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Option<(Self, Batch)> {
        let rows = rows.with_archive(job, machine);
        let state = machine.to_state();
        let next = Self { version: self.version + 1, state: Some(hash_state(&state)) };
        let silent =
            outputs.iter().all(|output| matches!(output, Output::Send { .. } | Output::Work(_)));
        if silent && rows.is_empty() && next.state == self.state {
            return None;
        }
        Some((next, rows.put_machine(kind, job, self.version, state)))
    }
}
