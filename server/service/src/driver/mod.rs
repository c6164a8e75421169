//! Keeps the [`Host`] of every job of one kind in a service, and adds what a service needs: a lock for each job, notifications of
//! changes, metrics, and a throttled log of rejections.

mod follow;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use axum::http::StatusCode;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_protocols::json::Hex32;
use quorate_protocols::machine::{AuditEvent, Bug, Context, Output, Peer};
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::role::Role;
use quorate_protocols::round::messages::Message;
use quorate_protocols::stored::{Record, Stored};
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::{Accountant, BudgetError};
use quorate_runtime::clock::now_ms;
use quorate_runtime::host::{AppliedStep, Host, HostStep, RoleStep};
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::machine::{Recorder, in_context, rejected};
use quorate_runtime::store::{AuditRecord, Batch, Store, StoreError};
use serde_json::json;
use tokio::sync::watch;

use crate::audit_log::redaction;
use crate::http::Problem;
use crate::rejection_throttle::{Log, RejectionThrottle};
use crate::traces;
pub use follow::TICK;

/// Why a step did not happen; the stored state is as before.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The peer's message was refused.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// Our own mistake.
    #[error(transparent)]
    Bug(#[from] Bug),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A stored machine that this build cannot read.
    #[error("the stored state of job {0} is not readable by this version")]
    Unreadable(Hash),
    /// The step was interrupted by shutdown.
    #[error("interrupted")]
    Interrupted,
}

impl Failure {
    /// Whether the job is not, or no longer, in the store.
    #[must_use]
    pub fn is_unknown_job(&self) -> bool {
        matches!(self, Self::Refused(rejection) if rejection.code == Code::UnknownJob)
    }
}

impl From<BudgetError> for Failure {
    fn from(error: BudgetError) -> Self {
        match error {
            BudgetError::Refused(rejection) => rejection.into(),
            BudgetError::Store(error) => error.into(),
        }
    }
}

impl From<Rejection> for Problem {
    fn from(rejection: Rejection) -> Self {
        let status = StatusCode::from_u16(rejection.code.status())
            .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut problem = Self::new(status, rejection.code.as_str(), rejection.detail);
        if !rejection.concerns.is_empty() {
            problem = problem.with("concerns", serde_json::json!(rejection.concerns));
        }
        if rejection.culprits.is_empty() {
            problem
        } else {
            let culprits: Vec<String> = rejection.culprits.iter().map(culprit_text).collect();
            problem.with("culprits", culprits)
        }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(rejection) => rejection.into(),
            // A lost race for the row or a full disk: the same request may succeed later.
            other => {
                tracing::error!(cause = %other, "step failed");
                Rejection::new(Code::Unavailable, "the service could not store its state").into()
            }
        }
    }
}

/// A culprit as it travels: `party:NAME`, `authority:NAME` or `aggregator`.
#[must_use]
pub fn culprit_text(culprit: &Culprit) -> String {
    match culprit {
        Culprit::Party(name) => format!("party:{name}"),
        Culprit::Authority(name) => format!("authority:{name}"),
        Culprit::Aggregator => "aggregator".to_owned(),
    }
}

/// What one step sent out, after its state was stored.
#[derive(Debug)]
pub struct Done<W> {
    /// Messages, in order.
    pub sends: Vec<(Peer, Message)>,
    /// Work for the blocking pool.
    pub work: Vec<W>,
}

impl<W> Done<W> {
    /// The message that answers a request.
    ///
    /// # Errors
    /// [`Failure::Bug`] when the machine gave none.
    pub fn answer(&self) -> Result<&Message, Failure> {
        let message = self.sends.first().map(|(_, message)| message);
        message.ok_or_else(|| Bug("the state machine returned no response".into()).into())
    }
}

/// What a transition of machine `M` gives: the next state, its outputs, and rows to store with them.
pub type Transition<M, W> = Result<(M, Vec<Output<Message, W>>, Batch), Failure>;

/// One job: its machine, loaded on first use, behind a lock, and a signal of changes.
struct JobSlot<M> {
    loaded: tokio::sync::Mutex<Option<Host<M>>>,
    changed: watch::Sender<()>,
}

/// All machines of one kind in one store.
pub struct Driver<M> {
    store: Store,
    keys: StoredIdentity,
    kind: &'static str,
    actor: Name,
    slots: Mutex<HashMap<Hash, Arc<JobSlot<M>>>>,
    refusals: Mutex<RejectionThrottle>,
    ledgers: Arc<Accountant>,
    /// What is said of a job that is not known.
    unknown: Rejection,
}

impl<M: Stored + Send + 'static> Driver<M> {
    /// A driver of machines stored under `kind`; facts name `actor`.
    #[must_use]
    pub fn new(store: Store, keys: StoredIdentity, kind: &'static str, actor: Name) -> Self {
        let (slots, refusals) = (Mutex::default(), Mutex::default());
        let (accountant, unknown) = (Arc::default(), unknown_job());
        Self { store, keys, kind, actor, slots, refusals, ledgers: accountant, unknown }
    }

    /// The same with an owner's own limits on what data sets may spend: one value for all drivers of a
    /// store, so that two charges of one data set wait for each other.
    #[must_use]
    pub fn with_ledgers(mut self, accountant: Arc<Accountant>) -> Self {
        self.ledgers = accountant;
        self
    }

    /// The same with another answer about jobs that are not known.
    #[must_use]
    #[doc(hidden)]
    pub fn with_unknown(self, rejection: Option<Rejection>) -> Self {
        Self { unknown: rejection.unwrap_or(self.unknown), ..self }
    }

    /// The store.
    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// This role's keys.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.keys.identity
    }

    /// The same, for a task.
    #[must_use]
    pub fn shared_identity(&self) -> Arc<Identity> {
        Arc::clone(&self.keys.identity)
    }

    /// Epoch of those keys.
    #[must_use]
    pub const fn epoch(&self) -> u32 {
        self.keys.epoch
    }

    /// Ids of all stored jobs.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn jobs(&self) -> Result<Vec<Hash>, StoreError> {
        let ids = self.store.list_machines(self.kind).await?;
        Ok(ids.iter().filter_map(|id| parse_hash(id)).collect())
    }

    /// Reads from the stored machine of a job.
    ///
    /// # Errors
    /// [`Code::UnknownJob`], failures of the store.
    pub async fn read<T>(&self, job: &Hash, read: impl FnOnce(&M) -> T) -> Result<T, Failure> {
        let slot = self.known(job).await?;
        let mut loaded = slot.loaded.lock().await;
        self.load(job, &mut loaded).await?;
        loaded.as_deref().map(read).ok_or_else(|| self.unknown.clone().into())
    }

    /// Signals every change of a job's machine.
    ///
    /// # Errors
    /// [`Code::UnknownJob`], failures of the store.
    pub async fn watch(&self, job: &Hash) -> Result<watch::Receiver<()>, Failure> {
        Ok(self.known(job).await?.changed.subscribe())
    }

    /// Runs one transition of a stored machine and returns once its state is durable. A caller that
    /// goes away does not interrupt it.
    ///
    /// # Errors
    /// [`Failure`]; rejections have been logged as facts.
    pub async fn step<W: Send + Sync + 'static>(
        self: &Arc<Self>,
        job: Hash,
        transition: impl FnOnce(M, &mut Context<'_>) -> Transition<M, W> + Send + 'static,
    ) -> Result<Done<W>, Failure> {
        self.step_about(job, Vec::new(), transition).await
    }

    /// As [`Driver::step`], with those of `records` put back into the machine that its job has: what it
    /// handed over for keeping, and the event is about.
    ///
    /// # Errors
    /// As [`Driver::step`].
    pub async fn step_about<W: Send + Sync + 'static>(
        self: &Arc<Self>,
        job: Hash,
        records: Vec<Record>,
        transition: impl FnOnce(M, &mut Context<'_>) -> Transition<M, W> + Send + 'static,
    ) -> Result<Done<W>, Failure> {
        let (slot, unknown) = (self.asked_for(&job).await?, self.unknown.clone());
        let step = |machine: Option<M>, cx: &mut Context<'_>| {
            durable(transition(machine.ok_or(unknown)?, cx))
        };
        self.run(job, slot, records, step).await
    }

    /// Makes a machine, or steps the one that is there.
    ///
    /// # Errors
    /// As [`Driver::step`].
    pub async fn create<W: Send + Sync + 'static>(
        self: &Arc<Self>,
        job: Hash,
        transition: impl FnOnce(Option<M>, &mut Context<'_>) -> Transition<M, W> + Send + 'static,
    ) -> Result<Done<W>, Failure> {
        let slot = self.slot(&job);
        let transition =
            |machine: Option<M>, cx: &mut Context<'_>| durable(transition(machine, cx));
        let done = self.run(job, slot, Vec::new(), transition).await;
        if done.is_err() && self.store.load_machine(self.kind, &job.to_string()).await?.is_none() {
            self.lock_slots().remove(&job);
        }
        done
    }

    async fn run<W: Send + Sync + 'static>(
        self: &Arc<Self>,
        job: Hash,
        slot: Arc<JobSlot<M>>,
        records: Vec<Record>,
        transition: impl FnOnce(Option<M>, &mut Context<'_>) -> Result<HostStep<M, Message, W>, Failure>
        + Send
        + 'static,
    ) -> Result<Done<W>, Failure> {
        let driver = Arc::clone(self);
        // A task of its own: an HTTP handler is dropped when its peer hangs up.
        let task = quorate_runtime::ports::spawn(async move {
            let Self { store, ledgers: accountant, kind, actor, .. } = &*driver;
            let (mut host, id) = (slot.loaded.lock().await, job.to_string());
            // Other processes step the same machine: each waits instead of working in vain.
            let turn = store.turn(&format!("{kind}/{job}")).await?;
            driver.load(&job, &mut host).await?;
            if let Some(host) = host.as_mut() {
                host.recall(store, &id, &records).await?;
            }
            let begun = SystemTime::now();
            let transition = |machine| {
                in_context(driver.identity(), |cx| transition(machine, cx)).map(for_service)
            };
            let recorder = Recorder { store, ledgers: accountant, actor: actor.as_str(), job: &id };
            let applied = Host::advance(&mut host, recorder, kind, transition).await;
            let applied = applied.and_then(|applied| match rejected(&applied.outputs) {
                Some(rejection) => Err(Failure::Refused(rejection.clone())),
                None => Ok(applied),
            });
            turn.end().await;
            drop(host);
            if let Err(Failure::Refused(rejection)) = &applied {
                driver.log_refusal(&job, rejection).await?;
            }
            let AppliedStep { outputs, is_deferred } = applied?;
            if !is_deferred {
                slot.changed.send_replace(());
            }
            Ok(release(&job, begun, outputs))
        });
        task.await.map_err(|_| Failure::Interrupted)?
    }

    /// Logs a rejection as an audit event, before it is answered. Anybody can cause one, so of many alike
    /// the first are stored and the rest are counted.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn log_refusal(&self, job: &Hash, rejection: &Rejection) -> Result<(), StoreError> {
        let code = rejection.code.as_str();
        metrics::counter!("quorate_refusals_total", "code" => code).increment(1);
        tracing::warn!(%job, code, detail = rejection.detail, "refused");
        let at_ms = now_ms();
        let audit_event = |job: &Hash, predicate: &str, body| AuditRecord {
            at_ms,
            job: job.to_string(),
            actor: self.actor.to_string(),
            predicate: predicate.to_owned(),
            body,
        };
        let log = {
            let mut refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner);
            refusals.log(at_ms, *job, rejection.code)
        };
        let Log { stored, suppressed } = log;
        let mut batch = Batch::new();
        for (job, code, count) in suppressed {
            let body = json!({ "code": code.as_str(), "count": count });
            batch = batch.fact(audit_event(&job, "refused.suppressed", body));
        }
        if stored {
            let culprits: Vec<String> = rejection.culprits.iter().map(culprit_text).collect();
            let body = json!({ "code": code, "note": rejection.detail, "culprits": culprits });
            batch = batch.fact(audit_event(job, "refused", body));
        }
        if !batch.is_empty() {
            self.store.commit(batch).await?;
        }
        Ok(())
    }

    async fn load(&self, job: &Hash, host: &mut Option<Host<M>>) -> Result<(), Failure> {
        let id = job.to_string();
        if let Some(known) = host
            && !known.is_stale(&self.store, &id).await?
        {
            return Ok(());
        }
        *host = Host::load(&self.store, self.kind, &id).await.map_err(|error| match error {
            BudgetError::Refused(_) => Failure::Unreadable(*job),
            BudgetError::Store(error) => error.into(),
        })?;
        Ok(())
    }

    /// The slot of a job that exists: a request for an unknown one must leave nothing behind.
    async fn known(&self, job: &Hash) -> Result<Arc<JobSlot<M>>, Failure> {
        if let Some(slot) = self.lock_slots().get(job) {
            return Ok(Arc::clone(slot));
        }
        if self.store.load_machine(self.kind, &job.to_string()).await?.is_none() {
            return Err(self.unknown.clone().into());
        }
        Ok(self.slot(job))
    }

    /// As [`Driver::known`]; a message for an unknown job is logged.
    async fn asked_for(&self, job: &Hash) -> Result<Arc<JobSlot<M>>, Failure> {
        let known = self.known(job).await;
        if let Err(Failure::Refused(rejection)) = &known {
            self.log_refusal(job, rejection).await?;
        }
        known
    }

    /// Lets go of a job that is erased from the store.
    pub fn forget(&self, job: &Hash) {
        self.lock_slots().remove(job);
    }

    fn slot(&self, job: &Hash) -> Arc<JobSlot<M>> {
        let fresh = || {
            Arc::new(JobSlot {
                loaded: tokio::sync::Mutex::default(),
                changed: watch::Sender::new(()),
            })
        };
        Arc::clone(self.lock_slots().entry(*job).or_insert_with(fresh))
    }

    fn lock_slots(&self) -> std::sync::MutexGuard<'_, HashMap<Hash, Arc<JobSlot<M>>>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<R: Role> Driver<R> {
    /// Handles events as one step, all or none, and stores `rows` with it. A caller that goes away does not interrupt the step.
    #[doc(hidden)]
    pub async fn handle(
        self: &Arc<Self>,
        job: Hash,
        events: Vec<R::Event>,
        rows: Batch,
    ) -> Result<Done<R::Work>, Failure> {
        let (slot, unknown) = (self.asked_for(&job).await?, self.unknown.clone());
        let records = events.iter().flat_map(R::records).collect();
        let step = |machine: Option<R>, cx: &mut Context<'_>| {
            Ok(RoleStep::handle_all(machine.ok_or(unknown)?, cx, events)?.with_rows(rows))
        };
        self.run(job, slot, records, step).await
    }
}

fn durable<M, W>(transition: Transition<M, W>) -> Result<HostStep<M, Message, W>, Failure> {
    transition.map(|(next, outputs, rows)| HostStep::new(next, outputs, rows))
}

/// Redacts the step's audit events. A step with work must not wait, because only a write wakes the task that does the work.
fn for_service<M, W>(mut step: HostStep<M, Message, W>) -> HostStep<M, Message, W> {
    let mut has_work = false;
    for output in &mut step.outputs {
        match output {
            Output::Log(audit_event) => redaction::note(audit_event),
            Output::Work(_) => has_work = true,
            _ => {}
        }
    }
    if has_work { step.urgent() } else { step }
}

/// Reports the audit events of an applied step, and returns its messages and work.
fn release<W>(job: &Hash, begun: SystemTime, outputs: Vec<Output<Message, W>>) -> Done<W> {
    let facts = outputs.iter().filter_map(|output| match output {
        Output::Log(audit_event) => Some(audit_event),
        _ => None,
    });
    traces::step(job, begun, facts);
    let mut done = Done { sends: Vec::new(), work: Vec::new() };
    for output in outputs {
        match output {
            Output::Send { to, message } => done.sends.push((to, message)),
            Output::Work(work) => done.work.push(work),
            Output::Log(AuditEvent { what, round, attempt, note }) => {
                metrics::counter!("quorate_facts_total", "what" => what.clone()).increment(1);
                tracing::info!(%job, what, round, attempt, note, "fact");
            }
            Output::Charge(_) | Output::Refund(_) | Output::Reject(_) => {}
        }
    }
    done
}

fn unknown_job() -> Rejection {
    Rejection::new(Code::UnknownJob, "this service has no job with this id")
}

/// 64 lower-case hexadecimal digits as a hash.
#[must_use]
pub fn parse_hash(text: &str) -> Option<Hash> {
    text.parse::<Hex32>().ok().map(Hash::from)
}
