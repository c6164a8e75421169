//! Keeps a scorer supplied with a standing job: it opens the next one while the last still serves.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_models::internal::ListedRows;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use super::KeyedJob;
use super::kept::unfit;
use super::network::NetworkRun;
use super::plan::TrainingRows;
use super::presence::keep_alive;
use super::query_queue::QueryQueue;
use super::standing_job::{Shift, StandingJob};
use crate::api::{Hex32, JobCreated, JobOutcome, JobSpec, JobStatus};
use crate::erasure::erase_job;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::peers::Peers;
use crate::peers::running_jobs::{erase_ended_jobs, take_part};
use crate::policy::Policy;
use crate::service::Service;
use crate::transport::CallError;

/// The longest time for which a job serves before its successor is created. Banks read their flags once for each job.
const LONGEST_SHIFT: Duration = Duration::from_secs(300);
/// The shortest one, while a bank is absent.
const SHORTEST_SHIFT: Duration = Duration::from_secs(5);
/// The pauses after a job that has not begun: because a service was away, or for another reason.
const SHORT_PAUSE: Duration = Duration::from_secs(1);
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// How long a closing scorer waits for its jobs to end. The next scorer cancels the rest.
const LAST_WAIT: Duration = Duration::from_secs(15);
/// The number of the serving job once the scorer closes.
const CLOSED: u64 = u64::MAX;

/// Hears whether the first job has begun.
pub(super) type FirstJob = oneshot::Sender<Result<(), PartyError>>;

/// The standing jobs of one scorer.
pub(super) struct ScorerJobs {
    peers: Arc<Peers>,
    policy: Arc<Policy>,
    creator: Service,
    spec: JobSpec,
    queue: Arc<QueryQueue>,
    /// The number of the job that takes new queries, from 1.
    serving: watch::Sender<u64>,
    state: Mutex<ScorerState>,
}

struct ScorerState {
    first_job: Option<FirstJob>,
    /// Since when every job has lacked a bank.
    incomplete_since: Option<Instant>,
    /// The jobs whose payments and keys may still be in the store.
    unerased: BTreeSet<Hex32>,
}

impl ScorerJobs {
    pub(super) fn new(
        peers: Arc<Peers>,
        policy: Arc<Policy>,
        creator: Service,
        spec: JobSpec,
        queue: Arc<QueryQueue>,
        first_job: FirstJob,
    ) -> Self {
        let state = ScorerState {
            first_job: Some(first_job),
            incomplete_since: None,
            unerased: BTreeSet::new(),
        };
        Self {
            peers,
            policy,
            creator,
            spec,
            queue,
            serving: watch::Sender::new(0),
            state: state.into(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, ScorerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one job after another, until the sender of `closed` is dropped.
    pub(super) async fn run(self, mut closed: oneshot::Receiver<()>) {
        let mut jobs = FuturesUnordered::new();
        'jobs: for number in 1..CLOSED {
            let (successor, mut is_due) = oneshot::channel();
            let serving = self.serving.subscribe();
            let due_at = Instant::now();
            jobs.push(self.attempt(Shift { due_at, successor: Some(successor), number, serving }));
            loop {
                tokio::select! {
                    biased;
                    _ = &mut closed => break 'jobs,
                    _ = &mut is_due => break,
                    _ = jobs.next() => {}
                }
            }
        }
        self.serving.send_replace(CLOSED);
        let _ = timeout(LAST_WAIT, jobs.collect::<()>()).await;
        self.erase_stopped().await;
    }

    /// Runs one job. Its `shift` asks for a successor at the latest when this returns.
    async fn attempt(&self, mut shift: Shift) {
        let number = shift.number;
        let mut serving = self.serving.subscribe();
        let is_closed = async {
            let has_begun = serving.wait_for(|serving| *serving >= number).await;
            if has_begun.is_ok_and(|serving| *serving != CLOSED) {
                std::future::pending().await
            }
        };
        let ended = tokio::select! {
            biased;
            () = is_closed => None,
            ended = self.create_and_serve(&mut shift) => Some(ended),
        };
        let error = match ended {
            Some(Ok(())) if *self.serving.borrow() > number => return,
            Some(Ok(())) => {
                return self.queue.set_fault(Some(
                    "the banks have not joined it; they need --jobs 2".to_owned(),
                ));
            }
            Some(Err(error)) => error,
            // The banks must not wait for a job that had not begun.
            None => {
                // If this fails, the next scorer cancels them.
                let _ = self.cancel_leftovers().await;
                return;
            }
        };
        self.erase_stopped().await;
        // A failed job would occupy the banks until the aggregator takes it for abandoned.
        let _ = self.cancel_leftovers().await;
        let first_job = self.lock().first_job.take();
        if let Some(first_job) = first_job {
            let _ = first_job.send(Err(error));
            return drop(self.serving.subscribe().wait_for(|serving| *serving == CLOSED).await);
        }
        let serving = *self.serving.borrow();
        if serving > number {
            return;
        }
        let fault = match &error {
            PartyError::Call(CallError::Unreachable { peer, why, .. })
                if self.creator.url("") == *peer =>
            {
                format!("the aggregator cannot be reached: {why}")
            }
            error => error.to_string(),
        };
        let why = format!("the scorer needs a new job: {fault}");
        self.queue.set_fault(Some(fault));
        self.peers.report(&PartyEvent::Waiting { why });
        if serving < number {
            let is_away = matches!(&error, PartyError::Call(error) if error.is_transient());
            let mut serving = self.serving.subscribe();
            tokio::select! {
                () = sleep(if is_away { SHORT_PAUSE } else { LONG_PAUSE }) => {}
                _ = serving.changed() => {}
            }
        }
    }

    /// Erases the jobs that have stopped without their own erasure, even if the aggregator is away. No job is ever resumed.
    async fn erase_stopped(&self) {
        let peers = &*self.peers;
        let mut stopped = self.lock().unerased.clone();
        stopped.retain(|job| !peers.running.lock().contains(job));
        for job in stopped {
            match erase_job(&peers.store, job, JobOutcome::Cancelled, false).await {
                Ok(()) => drop(self.lock().unerased.remove(&job)),
                Err(error) => tracing::warn!(%job, %error, "cannot erase a scorer's job yet"),
            }
        }
    }

    /// Cancels this forest's standing jobs that this process does not run, such as those from before a crash.
    async fn cancel_leftovers(&self) -> Result<(), PartyError> {
        let peers = &*self.peers;
        let turn = peers.running.creation.lock().await;
        let jobs: Vec<JobStatus> = self.creator.json("/v1/jobs?running=true").await?;
        let mut has_cancelled = false;
        for job in jobs.iter().filter(|job| job.title == self.spec.title && job.outcome.is_none()) {
            if peers.running.lock().contains(&job.job) {
                continue;
            }
            match self.creator.delete_only(&format!("/v1/jobs/{}", job.job)).await {
                Err(error) if error.is_transient() => return Err(error.into()),
                // The job may have ended meanwhile, or be another creator's.
                answer => has_cancelled |= answer.is_ok(),
            }
        }
        drop(turn);
        if has_cancelled {
            erase_ended_jobs(peers).await;
        }
        Ok(())
    }

    async fn create_and_serve(&self, shift: &mut Shift) -> Result<(), PartyError> {
        self.cancel_leftovers().await?;
        let request = serde_json::to_vec(&self.spec).map_err(unfit)?;
        let turn = self.peers.running.creation.lock().await;
        let JobCreated { job } = self.creator.post("/v1/jobs", request).await?;
        let _running = self.peers.running.add(job);
        drop(turn);
        self.lock().unerased.insert(job);
        take_part(
            &self.peers,
            job.into(),
            self.policy.rules().require_cosigned,
            self.serve(job, shift),
        )
        .await
    }

    async fn serve(&self, id: Hex32, shift: &mut Shift) -> Result<(), PartyError> {
        let peers = &*self.peers;
        let KeyedJob { run, spec, job, keys, .. } =
            KeyedJob::join(peers, &self.policy, id.into(), true).await?;
        let rows = Arc::new(TrainingRows::new(&job, &peers.keys.identity, ListedRows::default())?);
        let network = NetworkRun::open(&run.job, job, keys, rows).await?;
        let mailbox = network.role.mailbox();
        let is_complete = !spec.banks.iter().any(|bank| network.lacks(bank));
        shift.due_at = Instant::now() + self.begin_shift(shift.number, is_complete);
        let mut standing = StandingJob::new(network, &self.queue);
        keep_alive(&run.job, standing.serve(shift)).await?;
        drop(standing);
        // After a crash between these steps, the next scorer cancels the job. In the other order, its payments would stay.
        erase_job(&peers.store, id, JobOutcome::Done, false).await?;
        self.lock().unerased.remove(&id);
        mailbox.close(None).await
    }

    /// Lets a job take the new queries, and returns for how long.
    ///
    /// An absent bank can only return with a new job. So it gets its next chance after as long as it has been away.
    fn begin_shift(&self, number: u64, is_complete: bool) -> Duration {
        self.queue.set_fault(None);
        self.serving.send_modify(|serving| *serving = number.max(*serving));
        let mut state = self.lock();
        if let Some(first_job) = state.first_job.take() {
            let _ = first_job.send(Ok(()));
        }
        if is_complete {
            state.incomplete_since = None;
            return LONGEST_SHIFT;
        }
        let absence = state.incomplete_since.get_or_insert_with(Instant::now).elapsed();
        absence.clamp(SHORTEST_SHIFT, LONGEST_SHIFT)
    }
}
