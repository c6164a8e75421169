//! Implements a party's state, which all its jobs share. The other files add methods to it.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, RwLock};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::role::Role;
use quorate_protocols::round::messages::{Join, Message};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name};

use super::admission::AdmittedJob;
use super::error::PartyError;
use super::event::PartyEvent;
use super::finished_jobs::FinishedJobs;
use super::log_throttle::LogThrottle;
use super::owner_rules::OwnerRules;
use super::running_jobs::RunningJobs;
use super::tag_keys::TagKeys;
use super::trusted::TrustedAuthorities;
use crate::accountant::{Accountant, BudgetError};
use crate::api::Hex32;
use crate::clock::now_ms;
use crate::host::{Host, RoleStep};
use crate::identity::StoredIdentity;
use crate::machine::{Recorder, log_line, rejected};
use crate::store::{Batch, Store};
use crate::transport::{Ask, Transport};
use crate::vectors::EngineError;

pub(super) const AGGREGATOR: &str = "the aggregator";

/// Clocks further apart than this are reported.
const MAX_SKEW_MS: u64 = 30_000;

/// A future that is compiled in this crate. An `async fn` is compiled again in each crate that
/// awaits it, so the public functions await private ones that return this type.
pub(crate) type Compiled<'a, T> = BoxFuture<'a, Result<T, PartyError>>;

/// A connected party; clones share it.
#[derive(Clone)]
pub struct Party {
    pub(super) inner: Arc<PartyCore>,
}

pub(super) struct PartyCore {
    pub(super) store: Store,
    /// The store's folder.
    pub(super) folder: PathBuf,
    pub(super) http: Transport,
    pub(super) name: Name,
    pub(super) keys: StoredIdentity,
    pub(super) entry: RosterEntry,
    pub(super) tenant: Name,
    pub(super) aggregator_url: String,
    pub(super) aggregator: VerifyKey,
    pub(super) authorities: TrustedAuthorities,
    pub(super) rules: RwLock<Arc<OwnerRules>>,
    pub(super) data_set: Name,
    /// Held while it is noted with whom the data set is counted.
    pub(super) counting: tokio::sync::Mutex<Option<Settled>>,
    /// Held while the history of a data set changes.
    pub(super) table_turn: Arc<tokio::sync::Mutex<()>>,
    /// Held from the booking of a forest's query until its commit.
    pub(super) forest_turn: tokio::sync::Mutex<()>,
    /// Held from the creation of a scorer's job until it counts as running, so that nothing cancels it as a leftover.
    pub(super) scorer_turn: tokio::sync::Mutex<()>,
    pub(super) finished: FinishedJobs,
    pub(super) ledgers: Arc<Accountant>,
    pub(super) noise_seed: Option<[u8; 32]>,
    pub(super) replayable: bool,
    pub(super) events: Arc<LogThrottle>,
    /// Whether the owner has heard what queries reveal. A standing scorer would repeat that with every job.
    pub(super) knows_of_alerts: AtomicBool,
    /// The same for queries that return scores.
    pub(super) knows_of_scores: AtomicBool,
    pub(super) tag_keys: TagKeys,
    pub(super) cosigner: PartyCosigner,
    pub(super) running: RunningJobs,
    /// The job whose package was fetched last, and that package. Joining reads it three times, and
    /// it never changes.
    pub(super) last_package: tokio::sync::Mutex<Option<(Hex32, Bytes)>>,
}

/// The last note that this process has made or found, while it stands.
pub(super) struct Settled {
    pub(super) job: String,
    pub(super) round: u32,
    pub(super) parties: Vec<Name>,
}

/// The state that all jobs of a party share.
#[derive(Default)]
pub(super) struct PartyCosigner {
    /// Held during an exchange, so that two jobs cannot cosign different successors of one
    /// checkpoint.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl PartyCore {
    pub(super) fn report(&self, event: &PartyEvent) {
        self.events.say(event);
    }

    /// Whether the owner agrees that others may learn this party's own figures.
    pub(super) fn is_seen_alone(&self) -> bool {
        self.rules().is_seen_alone()
    }

    pub(super) fn job_url(&self, job: &Hex32) -> String {
        format!("{}/v1/jobs/{job}", self.aggregator_url)
    }

    pub(super) fn recorder<'a>(&'a self, job: &'a str) -> Recorder<'a> {
        let (store, accountant) = (&self.store, &self.ledgers);
        Recorder { store, ledgers: accountant, actor: self.name.as_str(), job }
    }

    /// Handles an event and applies the step together with `rows`.
    pub(super) async fn handle<R: Role>(
        &self,
        about: (&str, Option<u32>),
        host: &mut Host<R>,
        event: R::Event,
        rows: Batch,
    ) -> Result<Result<Vec<Output<Message, R::Work>>, Rejection>, PartyError> {
        let step = host.prepare(&self.keys.identity, event).await;
        let step = step.map_err(|_| EngineError::Interrupted)??;
        self.apply(about, host, step.with_rows(rows)).await
    }

    /// Applies a step of `job` in `round`. If the machine rejected the event, logs and returns the
    /// rejection.
    pub(super) async fn apply<R: Role>(
        &self,
        (job, round): (&str, Option<u32>),
        host: &mut Host<R>,
        step: RoleStep<R>,
    ) -> Result<Result<Vec<Output<Message, R::Work>>, Rejection>, PartyError> {
        let outputs = match host.apply(self.recorder(job), step).await {
            Ok(applied) => applied.outputs,
            Err(error) => return Err(self.unpaid((job, round), error).await?),
        };
        let Some(rejection) = rejected(&outputs).cloned() else { return Ok(Ok(outputs)) };
        self.recorder(job).log(&outputs).await?;
        let (code, detail) = (rejection.code.as_str().to_owned(), rejection.detail.clone());
        self.report(&PartyEvent::Refused { code, detail });
        Ok(Err(rejection))
    }

    /// Why something is not charged; logged and reported when the budget is spent.
    pub(super) async fn unpaid(
        &self,
        (job, round): (&str, Option<u32>),
        error: BudgetError,
    ) -> Result<PartyError, PartyError> {
        let rejection = match error {
            BudgetError::Refused(rejection) => rejection,
            BudgetError::Store(error) => return Err(error.into()),
        };
        let audit_event =
            AuditEvent { round, ..AuditEvent::job("budget.spent", rejection.detail.clone()) };
        let audit_event = log_line(job, self.name.as_str(), &audit_event);
        self.store.commit(Batch::new().fact(audit_event)).await?;
        let (round, detail) = (round.unwrap_or(0), rejection.detail.clone());
        self.report(&PartyEvent::BudgetSpent { round, detail });
        Ok(rejection.into())
    }

    /// Asks to take part before the party's data are read.
    pub(super) async fn enter(&self, job: &AdmittedJob) -> Result<(), PartyError> {
        // The job would wait for a party that enters, and then proves to be behind.
        if !self.finished.contains(&job.id()) && !self.has_finished(&job.id().to_string()).await? {
            self.leave_positions().await?;
        }
        self.ask_in(job).await
    }

    /// Asks to take part, or to be invited from the next attempt on.
    pub(super) async fn ask_in(&self, job: &AdmittedJob) -> Result<(), PartyError> {
        let (manifest, job) = (job.manifest(), &job.id());
        if self.finished.contains(job) {
            return Ok(());
        }
        let certificates = self.certificates_for(manifest)?;
        let join = Join { manifest: manifest.hash(), entry: self.entry.clone(), certificates };
        let join = join.signed(&self.keys.identity).to_wire();
        let key = self.find_tag_key(job, manifest).await?;
        let offer = key.map(|key| format!("?tag_key={}", key.id())).unwrap_or_default();
        let ask = Ask::post(format!("{}/parties{offer}", self.job_url(job)), join);
        match self.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            // The job is over, as the next view will say.
            Err(error) if error.is(Code::WrongState) => Ok(()),
            done => Ok(done.map(drop)?),
        }
    }

    /// `theirs` was read between our clock's `sent` and now.
    pub(super) fn check_clock(&self, peer: &str, sent: u64, theirs: u64) {
        let now = now_ms();
        if theirs.saturating_add(MAX_SKEW_MS) < sent || theirs > now.saturating_add(MAX_SKEW_MS) {
            let skew_ms =
                i64::try_from(theirs).unwrap_or(i64::MAX) - i64::try_from(now).unwrap_or(i64::MAX);
            tracing::warn!(peer, skew_ms, "clocks differ by over 30 seconds");
            self.report(&PartyEvent::ClockSkew { peer: peer.to_owned(), skew_ms });
        }
    }
}

/// Runs a computation on the blocking pool.
pub(super) async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PartyError> {
    let done = crate::ports::compute(work).await;
    done.map_err(|_| EngineError::Interrupted.into())
}
