//! The host of a state machine: it loads the state, applies steps and writes them.
//!
//! Every role stores its machine through [`Host`], which enforces one rule. **Outputs are released only after the state that
//! justifies them is durable.** A step may wait for a later write only if all of the following hold:
//!
//! - the [`Role`] declares that the sender repeats the event;
//! - the step sends nothing and charges nothing;
//! - the step makes nothing new [visible](Role::visible) to other roles;
//! - no other process uses the store.
//!
//! One transaction holds the next state, its audit events, its charges to the privacy budget, and the rows of the step.

use std::ops::Deref;
use std::sync::Arc;

use quorate_crypto::keys::Identity;
use quorate_protocols::machine::{Bug, Context, Output};
use quorate_protocols::role::{Durability, Role};
use quorate_protocols::stored::{Record, Stored};
use quorate_protocols::tlog::entry::{LoggedStep, StepKind};
use quorate_protocols::wire::message::Message;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::task::JoinError;

use crate::accountant::BudgetError;
use crate::machine::{Recorder, StoredVersion, in_context, rejected};
use crate::store::{AuditRecord, Batch, Soon, Store, StoreError};

/// The result of one or more events, before it is stored.
pub struct HostStep<M, S, W> {
    /// The state after the events. It is boxed because every future that passes a step on would otherwise hold a copy.
    pub next: Box<M>,
    /// The outputs of the events, in order.
    pub outputs: Vec<Output<S, W>>,
    /// The records that are written in the same transaction.
    pub rows: Batch,
    durability: Durability,
}

/// A step of the machine of role `R`.
pub type RoleStep<R> = HostStep<R, Message, <R as Role>::Work>;

impl<M, S, W> HostStep<M, S, W> {
    /// Creates a step that is written before its outputs are released.
    pub fn new(next: M, outputs: Vec<Output<S, W>>, rows: Batch) -> Self {
        Self { next: Box::new(next), outputs, rows, durability: Durability::Now }
    }

    /// Adds records to the step's transaction.
    #[must_use]
    pub fn with_rows(self, rows: Batch) -> Self {
        Self { rows: self.rows.and(rows), ..self }
    }

    /// Requires the step to be written at once, because the caller acts on it.
    #[must_use]
    pub fn urgent(self) -> Self {
        Self { durability: Durability::Now, ..self }
    }

    /// Appends a step that started from this step's next state.
    #[must_use]
    pub fn then(mut self, later: Self) -> Self {
        self.outputs.extend(later.outputs);
        Self {
            next: later.next,
            outputs: self.outputs,
            rows: self.rows.and(later.rows),
            durability: self.durability.min(later.durability),
        }
    }

    /// Returns when the step has to be written.
    fn due(&self, store: &Store) -> Durability {
        #[cfg(feature = "simulation")]
        for output in &self.outputs {
            if matches!(output, Output::Log(event) if crate::ports::world::is_deferred(&event.what))
            {
                return Durability::WithNextStep;
            }
        }
        let is_local = |output: &Output<S, W>| matches!(output, Output::Log(_) | Output::Work(_));
        if store.is_shared() || !self.outputs.iter().all(is_local) {
            return Durability::Now;
        }
        // Readers of the store must find the rows.
        if self.rows.is_empty() { self.durability } else { self.durability.min(Durability::Soon) }
    }
}

impl<R: Role> RoleStep<R> {
    /// Creates a step without events, to which others can be [appended](Self::then).
    pub fn empty(machine: R) -> Self {
        let (outputs, rows) = (Vec::new(), Batch::new());
        Self { next: Box::new(machine), outputs, rows, durability: Durability::WithNextStep }
    }

    /// Handles one event in memory.
    pub fn handle(machine: R, cx: &mut Context<'_>, event: R::Event) -> Result<Self, Bug> {
        let declared = R::durability(&event);
        let before = (declared != Durability::Now).then(|| machine.visible()).flatten();
        let (next, outputs) = machine.handle(cx, event)?;
        let shows_nothing_new = before.is_some_and(|before| {
            next.visible().is_some_and(|after| after.iter().all(|item| before.contains(item)))
        });
        let durability = if shows_nothing_new { declared } else { Durability::Now };
        Ok(Self { next: Box::new(next), outputs, rows: Batch::new(), durability })
    }

    /// Handles several events in memory. If the machine rejects one of them, none has any effect.
    pub fn handle_all(
        machine: R,
        cx: &mut Context<'_>,
        events: Vec<R::Event>,
    ) -> Result<Self, Bug> {
        let before = (events.len() > 1).then(|| machine.clone());
        let mut step = Self::empty(machine);
        for event in events {
            let later = Self::handle(*step.next, cx, event)?;
            if rejected(&later.outputs).is_some() {
                return Ok(Self::new(before.unwrap_or(*later.next), later.outputs, Batch::new()));
            }
            step.outputs.extend(later.outputs);
            step.durability = step.durability.min(later.durability);
            step.next = later.next;
        }
        Ok(step)
    }
}

/// The outputs of a step that the host has applied. They may be released.
pub struct AppliedStep<S, W> {
    /// The outputs. If one is a rejection, nothing was stored.
    pub outputs: Vec<Output<S, W>>,
    /// Whether the step waits for a later write. Other roles then have nothing new to see.
    pub is_deferred: bool,
}

/// Returns the steps of rounds that `outputs` report, for the entries of a service's verifiable log.
fn list_steps<M: Stored, S, W>(next: &M, outputs: &[Output<S, W>]) -> Vec<LoggedStep> {
    let describe = |output: &Output<S, W>| {
        let Output::Log(event) = output else { return None };
        let kind = StepKind::of_action(&event.what)?;
        let step = next.describe_step(LoggedStep::new(kind, event.round?, event.attempt?))?;
        // The amount is the one that the accountant books in the same transaction.
        let booked = outputs.iter().find_map(|output| match (kind, output) {
            (StepKind::Promise, Output::Charge(charge))
            | (StepKind::Tombstone, Output::Refund(charge)) => Some(charge.noise.rho()),
            _ => None,
        });
        Some(booked.map_or(step, |rho| step.with_rho(rho)))
    };
    outputs.iter().filter_map(describe).collect()
}

/// Writes the successive states of one machine.
pub(crate) struct StateWriter {
    kind: &'static str,
    kept: StoredVersion,
    /// The audit events of steps that wait for the next write.
    held: Vec<AuditRecord>,
    /// The steps of rounds that the held events report.
    held_steps: Vec<LoggedStep>,
    /// The outcome of the last write, if it was queued.
    queued: Option<Soon>,
}

impl StateWriter {
    const fn new(kind: &'static str, kept: StoredVersion) -> Self {
        Self { kind, kept, held: Vec::new(), held_steps: Vec::new(), queued: None }
    }

    async fn apply<M: Stored, S: Sync, W: Sync>(
        &mut self,
        recorder: Recorder<'_>,
        step: HostStep<M, S, W>,
    ) -> Result<(Box<M>, AppliedStep<S, W>), BudgetError> {
        let due = step.due(recorder.store);
        let HostStep { mut next, outputs, rows, .. } = step;
        let steps =
            if recorder.store.has_log() { list_steps(&*next, &outputs) } else { Vec::new() };
        let rows = rows.with_steps(steps.iter().copied());
        match due {
            _ if rejected(&outputs).is_some() => {}
            Durability::Now => self.commit(recorder, &mut *next, &outputs, rows).await?,
            Durability::Soon => self.queue(recorder, &mut *next, &outputs, rows)?,
            Durability::WithNextStep => {
                self.held_steps.extend(steps);
                self.hold(recorder, &outputs);
            }
        }
        Ok((next, AppliedStep { outputs, is_deferred: due != Durability::Now }))
    }

    pub(crate) async fn commit<M: Stored, S: Sync, W: Sync>(
        &mut self,
        recorder: Recorder<'_>,
        next: &mut M,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Result<(), BudgetError> {
        self.check_queued()?;
        let held = Batch::new().with_steps(self.held_steps.iter().copied());
        let rows = self.held.iter().cloned().fold(held, Batch::fact).and(rows);
        let version = self.kept.version();
        self.kept.commit(recorder, self.kind, next, outputs, rows).await?;
        self.held.clear();
        self.held_steps.clear();
        // A step that changes nothing writes nothing, but its outputs may still depend on the queued step.
        if self.queued.is_some() && self.kept.version() == version {
            recorder.store.write_waiting().await;
        }
        Ok(self.wait_for_queued().await?)
    }

    pub(crate) fn queue<M: Stored, S, W>(
        &mut self,
        recorder: Recorder<'_>,
        next: &mut M,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Result<(), StoreError> {
        self.check_queued()?;
        let rows = self.take_held().and(rows);
        if let Some((kept, rows)) = self.kept.next((self.kind, recorder.job), next, outputs, rows) {
            let rows = recorder.lines(outputs).fold(rows, Batch::fact);
            self.queued = Some(recorder.store.commit_soon(rows));
            self.kept = kept;
        }
        Ok(())
    }

    pub(crate) fn hold<S, W>(&mut self, recorder: Recorder<'_>, outputs: &[Output<S, W>]) {
        self.held.extend(recorder.lines(outputs));
    }

    pub(crate) fn take_held(&mut self) -> Batch {
        let held = Batch::new().with_steps(std::mem::take(&mut self.held_steps));
        std::mem::take(&mut self.held).into_iter().fold(held, Batch::fact)
    }

    pub(crate) async fn wait_for_queued(&mut self) -> Result<(), StoreError> {
        match self.queued.take() {
            Some(queued) => queued.await.map_err(|_| StoreError::Interrupted)?,
            None => Ok(()),
        }
    }

    /// Fails if the queued write has failed.
    fn check_queued(&mut self) -> Result<(), StoreError> {
        let written = match self.queued.as_mut().map(Soon::try_recv) {
            None | Some(Err(TryRecvError::Empty)) => return Ok(()),
            Some(Err(TryRecvError::Closed)) => Err(StoreError::Interrupted),
            Some(Ok(written)) => written,
        };
        self.queued = None;
        written
    }
}

/// The machine of one job, together with its place in a store. It dereferences to the newest state.
pub struct Host<M> {
    pub(crate) writer: StateWriter,
    pub(crate) machine: M,
}

impl<M> Deref for Host<M> {
    type Target = M;

    fn deref(&self) -> &M {
        &self.machine
    }
}

impl<M: Stored> Host<M> {
    /// Stores a job's new machine together with its first outputs and `rows`.
    ///
    /// # Errors
    /// [`StoreError::Conflict`] if the job already has a machine of this kind; otherwise as [`Host::apply`].
    pub async fn create<S: Sync, W: Sync>(
        recorder: Recorder<'_>,
        kind: &'static str,
        mut machine: M,
        outputs: &[Output<S, W>],
        rows: Batch,
    ) -> Result<Self, BudgetError> {
        let mut writer = StateWriter::new(kind, StoredVersion::default());
        writer.commit(recorder, &mut machine, outputs, rows).await?;
        Ok(Self { writer, machine })
    }

    /// Loads the job's machine of this kind, or returns `None` if the job has none.
    ///
    /// # Errors
    /// [`BudgetError::Refused`] if the state cannot be read; failures of the store.
    pub async fn load(
        store: &Store,
        kind: &'static str,
        job: &str,
    ) -> Result<Option<Self>, BudgetError> {
        let Some((version, state)) = store.load_machine(kind, job).await? else {
            return Ok(None);
        };
        let writer = StateWriter::new(kind, StoredVersion::loaded(version, &state));
        let mut machine = M::from_state(&state)?;
        if let Some(kind) = M::LOADED_RECORD
            && let Some(value) = store.job_record(job, kind, "").await?
        {
            machine.recall(&Record { kind, key: String::new(), value });
        }
        Ok(Some(Self { writer, machine }))
    }

    /// Returns whether another process has stored a newer state.
    pub async fn is_stale(&mut self, store: &Store, job: &str) -> Result<bool, StoreError> {
        let (kind, version) = (self.writer.kind, self.writer.kept.version());
        Ok(store.is_shared() && store.machine_version(kind, job).await? != version)
    }

    /// Gives the machine a record that the store does not have.
    #[doc(hidden)]
    pub fn announce(&mut self, record: &Record) {
        self.machine.recall(record);
    }

    /// Puts the archived `records` that the job has back into the machine.
    pub async fn recall(
        &mut self,
        store: &Store,
        job: &str,
        records: &[Record],
    ) -> Result<(), StoreError> {
        store.recall(job, records, &mut self.machine).await
    }

    /// Applies a step that was computed from a copy of the current state.
    ///
    /// # Errors
    /// [`BudgetError::Refused`] if a charge exceeds the privacy budget; failures of the store. The state then stays as it was.
    pub async fn apply<S: Sync, W: Sync>(
        &mut self,
        recorder: Recorder<'_>,
        step: HostStep<M, S, W>,
    ) -> Result<AppliedStep<S, W>, BudgetError> {
        let (next, applied) = self.writer.apply(recorder, step).await?;
        if rejected(&applied.outputs).is_none() {
            self.machine = *next;
        }
        Ok(applied)
    }

    /// Applies `transition` to the state in `slot` without copying it. An empty slot stands for a new job.
    ///
    /// # Errors
    /// Those of `transition` and of [`Host::apply`]. The slot is then empty, and the caller must load the state again.
    pub async fn advance<S: Sync, W: Sync, E: From<BudgetError>>(
        slot: &mut Option<Self>,
        recorder: Recorder<'_>,
        kind: &'static str,
        transition: impl FnOnce(Option<M>) -> Result<HostStep<M, S, W>, E>,
    ) -> Result<AppliedStep<S, W>, E> {
        let (mut writer, machine) = match slot.take() {
            Some(Self { writer, machine }) => (writer, Some(machine)),
            None => (StateWriter::new(kind, StoredVersion::default()), None),
        };
        let step = transition(machine)?;
        let (machine, applied) = writer.apply(recorder, step).await?;
        *slot = Some(Self { writer, machine: *machine });
        Ok(applied)
    }

    /// Writes all steps that still wait, together with `rows`.
    pub async fn flush(&mut self, recorder: Recorder<'_>, rows: Batch) -> Result<(), BudgetError> {
        let outputs: [Output<(), ()>; 0] = [];
        self.writer.commit(recorder, &mut self.machine, &outputs, rows).await
    }
}

impl<R: Role> Host<R> {
    /// Handles an event on a copy of the current state, on another thread if the event is heavy. Nothing is stored.
    ///
    /// # Errors
    /// A [`JoinError`] if the process is shutting down.
    pub async fn prepare(
        &self,
        identity: &Arc<Identity>,
        event: R::Event,
    ) -> Result<Result<RoleStep<R>, Bug>, JoinError> {
        let (machine, identity) = (self.machine.clone(), Arc::clone(identity));
        let is_heavy = R::is_heavy(&event);
        let handle = move || in_context(&identity, |cx| RoleStep::handle(machine, cx, event));
        if is_heavy { crate::ports::compute(handle).await } else { Ok(handle()) }
    }
}

#[cfg(test)]
mod tests;
