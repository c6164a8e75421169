//! Runs one job at one party.
//!
//! [`Host`] stores every step before anything leaves. What the state still
//! waits for, [`PartyJob::requests`] says. Each turn asks the aggregator for news, takes the key,
//! results, openings and questions to holders, and then does one piece of work, so that none of them
//! is missed for long. Training runs beside the turns: a holder answers meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::job::Outcome;
use quorate_protocols::machine::Output;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::keying::JobKey;
use quorate_protocols::round::messages::Message;
use quorate_protocols::round::party::{PartyJob, PartyOutput, PartyWork, RoundPartyEvent};
use tokio::sync::watch;
use tokio::time::timeout;

use super::contribute::Contributor;
use super::holder::KeyHolder;
use super::job::JoinedJob;
use super::outcome::{Finished, SumResult};
use super::recomputing::HeldVectors;
use super::sums::AcceptedResults;
use super::training::TrainerSlot;
use crate::api::{Hex32, JobStatus, MAX_WAIT_MS, PartyView};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::input::trainer::LocalTraining;
use crate::peers::Peers;
use crate::peers::running_jobs::take_part;
use crate::policy::Policy;
use crate::policy::admission::admit;
use crate::policy::key_rules::mark_current;
use crate::policy::table_memory::TableMemory;
use crate::policy::tables::{forget_given_table, mark_guarded, open_memory};
use crate::records::{MACHINE, TAG_SHARES, remember_sealed_model};
use crate::store::Batch;
use crate::transport::CallError;
use crate::work::Compiled;

/// How long a party works before it looks for news again.
const FRESH: Duration = Duration::from_millis(500);
/// How long a contribution is waited for before that.
const QUICK: Duration = Duration::from_millis(50);
/// The same for the histograms of exact trees, whose round cannot end without this party. A request for news that the finished
/// contribution interrupts closes its connection, and the upload then waits for a new one.
const QUICK_TREES: Duration = Duration::from_secs(2);

/// A job at a party. Each part owns its state, and works on the joined job.
pub(crate) struct JobRun<'a> {
    pub(crate) job: JoinedJob<'a>,
    pub(super) results: AcceptedResults,
    contributor: Contributor,
    holder: KeyHolder,
}

impl<'a> JobRun<'a> {
    /// Takes up a stored job, or joins it.
    pub(crate) fn load_or_join(
        peers: &'a Peers,
        policy: &'a Policy,
        job: Hex32,
    ) -> Compiled<'a, Self> {
        Box::pin(Self::open(peers, policy, job))
    }

    async fn open(peers: &'a Peers, policy: &'a Policy, job: Hex32) -> Result<Self, PartyError> {
        let id = job.to_string();
        let stored = Host::<PartyJob>::load(&peers.store, MACHINE, &id).await?;
        let job =
            admit(peers, policy, job, stored.as_ref().map(|machine| machine.manifest())).await?;
        let machine = match stored {
            Some(machine) => machine,
            None => {
                let (package, manifest) = (job.package()?, job.manifest());
                let initial = ModelState::of_job(manifest);
                let entry = peers.entry.clone();
                let machine =
                    PartyJob::join(entry, &peers.trusted().minima, package, initial.hash())?;
                let (recorder, said) = (policy.ledger.recorder(&id), [] as [PartyOutput; 0]);
                let guard =
                    mark_guarded(peers, policy, manifest).await?.and(mark_current(manifest));
                Host::create(recorder, MACHINE, machine, &said, guard).await?
            }
        };
        let mut job = JoinedJob::new(peers, policy, job, machine).await?;
        let results = AcceptedResults::load(&mut job).await?;
        job.erase_garbage().await?;
        if *job.machine.me() != peers.entry {
            let forgotten = job.forget_key(Batch::new()).await?;
            job.apply(RoundPartyEvent::Rotated(peers.entry.clone()), forgotten).await?;
            if job.manifest.makes_keys() {
                peers.store.scrub().await?;
            }
        }
        policy.leaks.warn(peers, &job.manifest);
        peers.report(&PartyEvent::Joined {
            job: job.hash,
            title: job.manifest.title.clone(),
            round: job.machine.next_round(),
            rounds: job.manifest.workload.rounds(),
        });
        Ok(Self { job, results, contributor: Contributor::default(), holder: KeyHolder::default() })
    }

    /// Takes part until the job ends.
    ///
    /// Without optimisation, each `await` here keeps about 30 kB of stack during all deeper calls. So longer
    /// steps have their own functions, or a party would overflow the 2 MiB of a thread.
    pub(crate) async fn until_end(
        &mut self,
        trainer: Box<dyn LocalTraining>,
    ) -> Result<Finished, PartyError> {
        let (mut training, memory) = self.prepare(trainer).await?;
        let (mut known, mut busy, mut seen) = (None, true, Instant::now());
        let quick = if self.job.manifest.trims_vectors() { QUICK_TREES } else { QUICK };
        loop {
            // What is quickly made needs no look at the job meanwhile.
            if training.is_under_way()
                && let Ok(done) = timeout(quick, training.done()).await
            {
                self.contributor.trained(&mut self.job, done?).await?;
                busy = self.work_on(&mut training, known.map(Label::from), seen).await?;
                continue;
            }
            let wait_ms = if busy { 0 } else { MAX_WAIT_MS };
            let next = self.job.machine.next_round();
            let view = tokio::select! {
                biased;
                done = training.done() => {
                    self.contributor.trained(&mut self.job, done?).await?;
                    busy = true;
                    continue;
                }
                view = self.results.view(&mut self.job, next, known, wait_ms) => view,
            };
            let view = match view {
                Ok(view) => view,
                Err(error) => return Err(self.explain(error).await),
            };
            seen = Instant::now();
            let has_results = !view.results.is_empty();
            let view = match self.results.take_results(&mut self.job, view).await {
                Ok(view) => view,
                Err(error) => {
                    Box::pin(self.results.take_signed_model(&mut self.job, error)).await?;
                    busy = true;
                    continue;
                }
            };
            if has_results {
                self.contributor.held = HeldVectors::default();
            }
            if let Some(outcome) = view.outcome {
                return self.finish(outcome, training, memory.as_ref()).await;
            }
            if self.job.peers.finished.contains(&self.job.hash) {
                busy = has_results;
                continue;
            }
            known = self.take_view(view, memory.as_ref()).await?;
            busy = self.work_on(&mut training, known.map(Label::from), seen).await?;
        }
    }

    /// Checks what is stored of the job, and asks to be invited.
    async fn prepare(
        &mut self,
        trainer: Box<dyn LocalTraining>,
    ) -> Result<(TrainerSlot, Option<TableMemory>), PartyError> {
        self.job.load_tag_key().await?;
        self.job.check_stored_totals().await?;
        self.job.admitted.ask_in(self.job.peers).await?;
        let memory = open_memory(self.job.peers, self.job.policy, &self.job.manifest).await?;
        let mut training = TrainerSlot::new(trainer, memory.clone());
        if memory.as_ref().is_some_and(|memory| memory.is_resumed) {
            training.check_rows(&self.job.manifest).await?;
        }
        Ok((training, memory))
    }

    /// Takes the key, the opening and the question of a running job. Returns the open label.
    async fn take_view(
        &mut self,
        view: PartyView,
        memory: Option<&TableMemory>,
    ) -> Result<Option<Hex32>, PartyError> {
        if self.results.has_signed_model {
            let why = "the aggregator continues a job whose final model it has signed";
            return Err(Rejection::new(Code::WrongState, why).into());
        }
        if let Some(transcript) = view.key {
            self.job.take_key(transcript).await?;
        }
        let known = match &view.open {
            Some(open) => Some(
                self.contributor
                    .take_open(&mut self.job, (open, &self.results.model))
                    .await?
                    .into(),
            ),
            None => {
                self.contributor.close();
                None
            }
        };
        let is_retry = self.job.machine.undecided().is_some_and(|(_, attempt)| attempt > 0);
        if let Some(memory) = memory.filter(|_| is_retry) {
            self.job.check_change(memory).await?;
        }
        if let Some(ask) = view.share {
            self.holder.take_share(&mut self.job, ask).await?;
        }
        // Whoever missed an attempt is not invited to the next, until it asks again.
        if !self.contributor.is_invited() && self.job.machine.earlier().is_none() {
            self.job.check_left_out().await?;
            self.job.admitted.ask_in(self.job.peers).await?;
        }
        Ok(known)
    }

    /// Checks how the job ended, erases what it no longer needs, and reports the end.
    async fn finish(
        &mut self,
        outcome: Outcome,
        training: TrainerSlot,
        memory: Option<&TableMemory>,
    ) -> Result<Finished, PartyError> {
        if outcome == Outcome::Done {
            Box::pin(self.results.check_done(&mut self.job)).await?;
        }
        // A job can fail because this party's owner has not agreed to be seen alone.
        if outcome != Outcome::Cancelled {
            if let Some(memory) = memory {
                self.job.check_change(memory).await?;
            }
            self.job.check_left_out().await?;
        }
        let rounds = self.job.machine.next_round();
        self.job.warn_of_same_table(&outcome);
        self.sweep().await?;
        self.results.confirm_results(&mut self.job).await?;
        if outcome == Outcome::Done {
            remember_sealed_model(&self.job.peers.store, &self.job.manifest, &self.results.model)
                .await?;
            if self.job.manifest.workload.holds_out() {
                let why = "training a model on our own rows alone, for comparison".to_owned();
                self.job.peers.report(&PartyEvent::Waiting { why });
            }
            let judged = training.judge(&self.job, &self.results.model).await;
            judged.iter().for_each(|event| self.job.peers.report(event));
        }
        self.job.peers.report(&PartyEvent::Finished {
            outcome: (&outcome).into(),
            rounds,
            state: self.job.machine.result_hash().into(),
        });
        Ok(Finished { outcome, rounds, model: Arc::clone(&self.results.model) })
    }

    /// Returns how the job ended in place of a rejection: a job that ended before this party joined shows it no view.
    async fn explain(&self, error: PartyError) -> PartyError {
        if matches!(&error, PartyError::Call(CallError::Refused { problem, .. }) if problem.code == "FORBIDDEN")
            && let Ok(JobStatus { outcome: Some(outcome), .. }) =
                self.job.peers.status(&self.job.hash).await
        {
            return PartyError::Ended(outcome);
        }
        error
    }

    /// Does what the state waits for, until nothing is left or it is time for news; says whether there may be
    /// more.
    async fn work_on(
        &mut self,
        training: &mut TrainerSlot,
        open: Option<Label>,
        seen: Instant,
    ) -> Result<bool, PartyError> {
        while self.work(training, open).await? {
            if seen.elapsed() > FRESH {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Does one piece of what the state waits for, a holder's part first; says whether there may be
    /// more. What a round asks of a party waits until its attempt is open here.
    async fn work(
        &mut self,
        training: &mut TrainerSlot,
        open: Option<Label>,
    ) -> Result<bool, PartyError> {
        let entered = open.is_some_and(|label| self.contributor.has_entered(label));
        for output in self.job.machine.requests() {
            let more = match output {
                Output::Work(PartyWork::Post(work)) => {
                    self.holder.post(&mut self.job, work).await?
                }
                Output::Work(PartyWork::Share { round, label, members }) => {
                    self.job.share(round, label, &members).await?
                }
                Output::Work(PartyWork::Train { round, .. }) if entered => {
                    training.train(&self.job, &self.results.model, round).await?;
                    false
                }
                Output::Work(PartyWork::Seal { .. })
                | Output::Send { message: Message::Submit(_), .. }
                    if entered
                        && self.contributor.held.lacks_plaintext(&self.job, &output).await? =>
                {
                    training
                        .train(&self.job, &self.results.model, self.job.machine.next_round())
                        .await?;
                    false
                }
                Output::Work(PartyWork::Seal { round, label, nonce, plaintext }) if entered => {
                    self.contributor.seal(&mut self.job, round, label, nonce, &plaintext).await?;
                    true
                }
                Output::Send { message: Message::Submit(header), .. } if entered => {
                    self.contributor.submit(&mut self.job, &header, &self.results.model).await?
                }
                Output::Send { message, .. } => self.send(message).await?,
                _ => false,
            };
            if more {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Sends any message but an upload; says whether there may be more.
    async fn send(&mut self, message: Message) -> Result<bool, PartyError> {
        match message {
            Message::KeyPost(_) => self.job.send_key_post(&message).await,
            Message::Partial(partial, _) => self.job.send_partial(partial).await,
            Message::ShareRefused(refused) => self.job.send_share_refused(refused).await,
            Message::Promise(promise) => self.job.send_promise(promise).await,
            Message::Summed(_) => self.job.send_summed(&message).await,
            _ => Ok(false),
        }
    }

    /// Erases what belongs to the round under way, and the share of the key, when the job is over.
    async fn sweep(&mut self) -> Result<(), PartyError> {
        let round = self.job.machine.next_round();
        let mut batch =
            self.job.forget_key(Batch::new()).await?.and(forget_given_table(&self.job.id));
        batch = batch.del_record(TAG_SHARES, &self.job.id);
        for space in [self.job.round_space(round), self.job.share_space(round)] {
            batch = self.job.discard(batch, &space)?;
        }
        self.job.machine.flush(self.job.policy.ledger.recorder(&self.job.id), batch).await?;
        // Short plaintexts, and a share of the key, lie in the log still.
        match self.job.peers.store.scrub().await {
            Err(error) if !self.job.manifest.makes_keys() => {
                tracing::warn!(%error, "the data that this job erased is still in the store's write-ahead log");
            }
            done => done?,
        }
        self.job.erase_garbage().await
    }

    /// Takes part in the making of the job's key until it is made; with the job's end, if it is over.
    pub(crate) async fn until_key(&mut self) -> Result<(JobKey, Option<Outcome>), PartyError> {
        let mut busy = true;
        self.job.admitted.ask_in(self.job.peers).await?;
        loop {
            let wait_ms = if busy { 0 } else { MAX_WAIT_MS };
            let view = self.results.view(&mut self.job, 0, None, wait_ms).await?;
            if let Some(transcript) = view.key {
                self.job.take_key(transcript).await?;
            }
            match (self.job.machine.job_key(), view.outcome) {
                (Some(key), outcome) => return Ok((key.clone(), outcome)),
                (None, Some(outcome)) => return Err(PartyError::Ended((&outcome).into())),
                (None, None) => {}
            }
            // Whoever was late is not called again until it asks.
            self.job.admitted.ask_in(self.job.peers).await?;
            busy = self.work_on_key().await?;
        }
    }

    /// One piece of this party's part of the key; says whether there may be more.
    async fn work_on_key(&mut self) -> Result<bool, PartyError> {
        for output in self.job.machine.requests() {
            let more = match output {
                Output::Work(PartyWork::Post(work)) => {
                    self.holder.post(&mut self.job, work).await?
                }
                Output::Send { message: message @ Message::KeyPost(_), .. } => {
                    self.job.send_key_post(&message).await?
                }
                _ => false,
            };
            if more {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Takes part in a job until it ends. `told` hears how many rounds' results are stored.
pub(crate) fn run_rounds<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    trainer: Box<dyn LocalTraining>,
    told: Option<watch::Sender<u32>>,
) -> Compiled<'a, Finished> {
    take_part(peers, job, policy.rules().require_cosigned, async move {
        let mut run = JobRun::load_or_join(peers, policy, job.into()).await?;
        run.results.told = told;
        run.until_end(trainer).await
    })
}

/// Takes part in a job of plain sums until it is done, and returns them.
pub(crate) fn run_sums<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    trainer: Box<dyn LocalTraining>,
) -> Compiled<'a, Vec<SumResult>> {
    take_part(peers, job, policy.rules().require_cosigned, async move {
        let mut run = JobRun::load_or_join(peers, policy, job.into()).await?;
        let finished = run.until_end(trainer).await?;
        if finished.outcome != Outcome::Done {
            return Err(PartyError::Ended((&finished.outcome).into()));
        }
        run.job.sums().await
    })
}
