//! Runs one job at one party.
//!
//! [`Host`] stores every step before anything leaves. What the state still
//! waits for, [`PartyJob::requests`] says. Each turn asks the aggregator for news, takes the key,
//! results, openings and questions to holders, and then does one piece of work, so that none of them
//! is missed for long. Training runs beside the turns: a holder answers meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::machine::{Bug, Output};
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{BlobRef, Message, ResultRecord, RoundOpen};
use quorate_protocols::round::party::{PartyJob, PartyOutput, PartyWork, RoundPartyEvent};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode, decode_first, encode};
use quorate_protocols::workload::Purpose;
use tokio::sync::watch;
use tokio::time::timeout;

use super::calls::CallReply;
use super::contribute::TrainerSlot;
use super::sums::{ArrivingSum, SIGNED_MODEL};
use super::tables;
use super::{Finished, PartyCore, PartyError, PartyEvent, SumResult, fetch_package};
use crate::api::{Hex32, JobStatus, MAX_VIEW_RESULTS, MAX_WAIT_MS, PartyView, ViewQuery, key_mark};
use crate::backoff::Backoff;
use crate::blob::{Blob, BlobReader, Transfer, WipedBytes};
use crate::clock::now_ms;
use crate::host::{Host, RoleStep};
use crate::machine::{in_context, rejected};
use crate::pace::Pace;
use crate::store::{Batch, StoreError};
use crate::table_memory::GivenTable;
use crate::trainer::LocalTraining;
use crate::transport::{Ask, CallError};
use crate::vectors::{self, bulk_info, load_state};

pub(super) const MACHINE: &str = "party";
/// Leaf lists of stored vectors, by namespace and root.
pub(super) const BULK: &str = "bulk";
/// Accepted result records, by job and round.
pub(super) const RESULT: &str = "result";
/// Namespaces to erase, written in the commit that makes them garbage.
pub(super) const GARBAGE: &str = "garbage";

/// How long a party works before it looks for news again.
const FRESH: Duration = Duration::from_millis(500);
/// How long a contribution is waited for before that.
const QUICK: Duration = Duration::from_millis(50);
/// The same for the histograms of exact trees, whose round cannot end without this party. A request for news that the finished
/// contribution interrupts closes its connection, and the upload then waits for a new one.
const QUICK_TREES: Duration = Duration::from_secs(2);

pub(super) const AGGREGATOR: &str = "the aggregator";

/// Few attempts per request: between them the run looks whether the attempt is still open.
pub(super) fn quick() -> Transfer {
    Transfer { attempts: 3, ..Transfer::default() }
}

/// A job this party has joined.
pub(super) struct JobRun<'a> {
    pub(super) party: &'a PartyCore,
    pub(super) job: Hex32,
    pub(super) id: String,
    pub(super) manifest: Arc<Manifest>,
    pub(super) machine: Host<PartyJob>,
    pub(super) model: Arc<ModelState>,
    /// The round whose model is the last that is stored; see [`ModelState::is_due`].
    pub(super) stored_model: u32,
    /// Whether the model is the aggregator's signed one, which closes the job for this party.
    pub(super) has_signed_model: bool,
    /// The open attempt as last handled: its label, and whether it was entered.
    pub(super) open: Option<(Label, bool)>,
    /// The threshold key's posts as last handled.
    pub(super) key: Option<Hex32>,
    /// The question to holders that was refused here: hash of its frozen set.
    pub(super) refused_ask: Option<Hash>,
    /// Call and step of the threshold key for which no post could be made.
    pub(super) no_post: Option<(Hash, u16)>,
    pub(super) backoff: Backoff,
    /// The last vectors that were stored.
    pub(super) recent: Vec<Blob>,
    /// The plaintext of this round, if it is not stored, or if it is long and was not encrypted yet.
    pub(super) plaintext: Option<(BlobRef, WipedBytes)>,
    /// The ciphertext that waits for its receipt.
    pub(super) ciphertext: Option<BlobReader>,
    pub(super) arriving: ArrivingSum,
    /// The table that a job gets whose sums the authorities compare with earlier ones.
    pub(super) given: Option<GivenTable>,
    /// Hears how many rounds' results are stored.
    pub(super) told: Option<watch::Sender<u32>>,
    pace: Pace,
}

/// Results accepted in memory, to be committed once the model after the last of them is known.
struct Ahead {
    step: RoleStep<PartyJob>,
    model: Arc<ModelState>,
    events: Vec<PartyEvent>,
}

impl<'a> JobRun<'a> {
    /// Takes up a stored job, or joins it.
    pub(super) async fn load_or_join(party: &'a PartyCore, job: Hex32) -> Result<Self, PartyError> {
        let id = job.to_string();
        let mut run = match Host::<PartyJob>::load(&party.store, MACHINE, &id).await? {
            Some(machine) => {
                party.trusted().minima.check_running(machine.manifest())?;
                Self::with(party, job, machine)
            }
            None => {
                let package = fetch_package(party, &job).await?;
                // Before anything of the size it declares is allocated.
                party.trusted().minima.check(&package.manifest)?;
                package.verify()?;
                package.manifest.check_new()?;
                let manifest = &package.manifest;
                let initial = ModelState::of_job(manifest);
                let entry = party.entry.clone();
                let machine =
                    PartyJob::join(entry, &party.trusted().minima, &package, initial.hash())?;
                let (recorder, said) = (party.recorder(&id), [] as [PartyOutput; 0]);
                let guard = party.guard(manifest).await?;
                let create = Host::create(recorder, MACHINE, machine, &said, guard);
                Self::with(party, job, create.await?)
            }
        };
        run.given = party.given_table(&run.id).await?;
        run.has_signed_model = party.store.get_record(SIGNED_MODEL, &run.id).await?.is_some();
        if let Err(error) = run.load_model().await {
            Box::pin(run.take_signed_model(error)).await?;
        }
        run.erase_garbage().await?;
        if *run.machine.me() != party.entry {
            let forgotten = run.forget_key(Batch::new()).await?;
            run.apply(RoundPartyEvent::Rotated(party.entry.clone()), forgotten).await?;
            if run.manifest.makes_keys() {
                party.store.scrub().await?;
            }
        }
        party.report(&PartyEvent::Joined {
            job,
            title: run.manifest.title.clone(),
            round: run.machine.next_round(),
            rounds: run.manifest.workload.rounds(),
        });
        Ok(run)
    }

    fn with(party: &'a PartyCore, job: Hex32, machine: Host<PartyJob>) -> Self {
        let manifest = Arc::new(machine.manifest().clone());
        let model = Arc::new(ModelState::of_job(&manifest));
        let key = machine.job_key().map(|key| key_mark(&key.keying().transcript()));
        Self {
            party,
            job,
            id: job.to_string(),
            manifest,
            machine,
            model,
            stored_model: 0,
            has_signed_model: false,
            open: None,
            key,
            refused_ask: None,
            no_post: None,
            backoff: Backoff::new(),
            recent: Vec::new(),
            plaintext: None,
            ciphertext: None,
            arriving: ArrivingSum::default(),
            given: None,
            told: None,
            pace: Pace::default(),
        }
    }

    /// Takes part until the job ends.
    pub(super) async fn until_end(
        &mut self,
        trainer: Box<dyn LocalTraining>,
    ) -> Result<Finished, PartyError> {
        self.party.ask_in(&self.job, &self.manifest).await?;
        let memory = self.party.memory(&self.manifest).await?;
        let mut training = TrainerSlot::new(trainer, memory.clone());
        let (mut known, mut busy, mut seen) = (None, true, Instant::now());
        let quick = if self.manifest.trims_vectors() { QUICK_TREES } else { QUICK };
        loop {
            // What is quickly made needs no look at the job meanwhile.
            if training.is_under_way()
                && let Ok(done) = timeout(quick, training.done()).await
            {
                self.trained(done?).await?;
                busy = self.work_on(&mut training, known.map(Label::from), seen).await?;
                continue;
            }
            let wait_ms = if busy { 0 } else { MAX_WAIT_MS };
            let view = tokio::select! {
                biased;
                done = training.done() => {
                    self.trained(done?).await?;
                    busy = true;
                    continue;
                }
                view = self.view(self.machine.next_round(), known, wait_ms) => view,
            };
            let view = match view {
                Ok(view) => view,
                Err(error) => return Err(self.explain(error).await),
            };
            seen = Instant::now();
            let view = match self.take_results(view).await {
                Ok(view) => view,
                Err(error) => {
                    Box::pin(self.take_signed_model(error)).await?;
                    busy = true;
                    continue;
                }
            };
            if let Some(outcome) = view.outcome {
                // A job can fail because this party's owner has not agreed to be seen alone.
                if outcome != Outcome::Cancelled {
                    self.check_left_out().await?;
                }
                let rounds = self.machine.next_round();
                if let Some(memory) = &memory {
                    let has_shown = self.machine.has_opened_sum();
                    memory.end_job(has_shown).await.map_err(PartyError::Training)?;
                }
                self.sweep().await?;
                self.confirm_results().await?;
                if outcome == Outcome::Done {
                    if self.manifest.workload.holds_out() {
                        let why =
                            "training a model on our own rows alone, for comparison".to_owned();
                        self.party.report(&PartyEvent::Waiting { why });
                    }
                    let judged = training.judge(&self.manifest, &self.model).await;
                    judged.iter().for_each(|event| self.party.report(event));
                }
                self.party.report(&PartyEvent::Finished {
                    outcome: (&outcome).into(),
                    rounds,
                    state: self.machine.result_hash().into(),
                });
                return Ok(Finished { outcome, rounds, model: Arc::clone(&self.model) });
            }
            if self.has_signed_model {
                let why = "the aggregator continues a job whose final model it has signed";
                return Err(Rejection::new(Code::WrongState, why).into());
            }
            if let Some(transcript) = view.key {
                self.take_key(transcript).await?;
            }
            known = match &view.open {
                Some(open) => Some(self.take_open(open).await?.into()),
                None => {
                    self.open = None;
                    None
                }
            };
            if let Some(memory) = &memory {
                self.give_earlier_table(memory, &mut training).await?;
            }
            if let Some(ask) = view.share {
                self.take_share(ask).await?;
            }
            // Whoever missed an attempt is not invited to the next, until it asks again.
            let invited = self.open.is_some_and(|(_, entered)| entered);
            if !invited && self.machine.earlier().is_none() {
                self.check_left_out().await?;
                self.party.ask_in(&self.job, &self.manifest).await?;
            }
            busy = self.work_on(&mut training, known.map(Label::from), seen).await?;
        }
    }

    /// Returns how the job ended in place of a rejection: a job that ended before this party joined shows it no view.
    async fn explain(&self, error: PartyError) -> PartyError {
        if matches!(&error, PartyError::Call(CallError::Refused { problem, .. }) if problem.code == "FORBIDDEN")
            && let Ok(JobStatus { outcome: Some(outcome), .. }) = self.party.status(&self.job).await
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

    /// News beyond `results` results and the attempt `open`.
    pub(super) async fn view(
        &mut self,
        results: u32,
        open: Option<Hex32>,
        wait_ms: u64,
    ) -> Result<PartyView, PartyError> {
        let results = usize::try_from(results).unwrap_or(usize::MAX);
        let me = self.machine.name();
        let holder = self.manifest.makes_keys().then(|| me.clone());
        let query = ViewQuery { results, open, key: self.key, holder, wait_ms };
        let ask = Ask::view_with_sum(format!("{}/view", self.party.job_url(&self.job)), query);
        let (ask, sent) = (ask.with_chunks(), now_ms());
        self.arriving = ArrivingSum::default();
        let (answer, long_sum) =
            self.party.http.insist_streamed(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
        let bad = |error: &Rejection| CallError::bad_answer(AGGREGATOR, error);
        let (view, sum) = decode_first::<PartyView>(&answer).map_err(|e| bad(&e))?;
        self.party.check_clock(AGGREGATOR, sent, view.now_ms);
        if let Some(last) = view.results.last().filter(|_| !sum.is_empty()) {
            let of = last.peek().map_err(|e| bad(&e))?.sum;
            // A damaged sum is left out here, and downloaded when it is needed.
            if let Ok(blob) = Blob::parse_shared(bulk_info(&of), answer.slice_ref(sum)) {
                self.have_at_hand(&blob);
            }
        }
        if let Some((last, stream)) = view.results.last().zip(long_sum) {
            self.arriving = ArrivingSum::new(last.peek().map_err(|e| bad(&e))?.sum, stream);
        }
        Ok(view)
    }

    /// Handles an event in memory.
    pub(super) fn ahead(
        &self,
        machine: PartyJob,
        event: RoundPartyEvent,
    ) -> Result<RoleStep<PartyJob>, Bug> {
        in_context(&self.party.keys.identity, |cx| RoleStep::handle(machine, cx, event))
    }

    /// Handles an event and stores the step together with `also`. Returns the rejection if the machine rejects the event.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`] if a charge exceeds the privacy budget. Nothing of the step is stored then.
    pub(super) async fn apply(
        &mut self,
        event: RoundPartyEvent,
        also: Batch,
    ) -> Result<Option<Rejection>, PartyError> {
        let about = (self.id.as_str(), Some(self.machine.next_round()));
        Ok(self.party.handle(about, &mut self.machine, event, also).await?.err())
    }

    /// Takes the results of `view`, fetching the pages after it, and returns the last page.
    ///
    /// A party that was away skips the sums between the moments and the newest, where the model
    /// follows from the two alone; the whole chain of records is checked in any case.
    async fn take_results(&mut self, mut view: PartyView) -> Result<PartyView, PartyError> {
        if view.results.is_empty() {
            return Ok(view);
        }
        let before = self.machine.next_round();
        let named = self.machine.earlier().map(|earlier| earlier.manifest);
        let mut ahead = Ahead {
            step: RoleStep::empty(PartyJob::clone(&self.machine)),
            model: Arc::clone(&self.model),
            events: Vec::new(),
        };
        let mut held: Option<Signed<ResultRecord>> = None;
        loop {
            let page = core::mem::take(&mut view.results);
            let full = page.len() >= MAX_VIEW_RESULTS;
            for record in page {
                if let Some(earlier) = held.replace(record) {
                    ahead = self.link(ahead, earlier, false).await?;
                }
            }
            if !full {
                break;
            }
            // The one held back is not linked yet.
            let next = ahead.step.next.next_round().saturating_add(1);
            view = self.view(next, None, 0).await?;
        }
        if let Some(newest) = held {
            ahead = self.link(ahead, newest, true).await?;
        }
        let (next, mut batch) = (ahead.step.next.next_round(), Batch::new());
        for round in before..next {
            batch = self.discard(batch, &self.round_space(round))?;
            if self.manifest.makes_keys() {
                batch = self.discard(batch, &self.share_space(round))?;
            }
        }
        let mut stored_model = self.stored_model;
        if ahead.model.is_due(&self.model) {
            batch = self.store_model(batch, next, &ahead.model).await?;
            stored_model = next;
        }
        let mut step = ahead.step.with_rows(self.forget_masks(batch));
        let has_garbage = step.rows.puts(GARBAGE);
        let trains = self.manifest.workload.purpose(before) != Some(Purpose::Sum);
        // The caller receives the results, or files are erased, as soon as this function returns.
        if view.outcome.is_some()
            || named.is_some()
            || !trains
            || self.told.is_some()
            || has_garbage
        {
            step = step.urgent();
        }
        self.machine.apply(self.party.recorder(&self.id), step).await?;
        (self.model, self.stored_model) = (ahead.model, stored_model);
        self.recent.clear();
        (self.plaintext, self.ciphertext) = (None, None);
        if let Some(told) = &self.told {
            told.send_replace(self.machine.next_round());
        }
        for event in &ahead.events {
            self.party.report(event);
        }
        let rounds = self.manifest.workload.rounds();
        if let Some(left) = self.pace.look(now_ms(), next, rounds) {
            let detail = format!("{next} of {rounds} rounds, {left}");
            let seconds_left = left.0.as_secs();
            self.party.report(&PartyEvent::Progress { round: next, rounds, seconds_left, detail });
        }
        if has_garbage {
            self.erase_garbage().await?;
        }
        // The round went on with other values than those that an earlier job has summed.
        if let Some(job) = named
            && matches!(ahead.events.first(), Some(PartyEvent::Result { included: false, .. }))
        {
            return Err(self.repeated(before, job.to_string()).await?);
        }
        Ok(view)
    }

    /// Checks one result and appends it to what lies ahead; `newest` if no later one is known.
    async fn link(
        &self,
        mut ahead: Ahead,
        record: Signed<ResultRecord>,
        newest: bool,
    ) -> Result<Ahead, PartyError> {
        let fields = record.verify(&self.manifest.aggregator)?;
        let event = |state| RoundPartyEvent::Result { record: record.clone(), state };
        // The record is checked before its sum is fetched.
        let mut accepted = self.ahead(PartyJob::clone(&ahead.step.next), event(Hash([0; 32])))?;
        if let Some(rejection) = rejected(&accepted.outputs) {
            self.party.recorder(&self.id).log(&accepted.outputs).await?;
            return Err(rejection.clone().into());
        }
        let round = fields.round;
        let (members, purpose) = (fields.members.len(), self.manifest.workload.purpose(round));
        let (mut advanced, mut batch) = (None, Batch::new());
        let workload = &self.manifest.workload;
        // The newest model follows from the moments and the last sum that changed it.
        let passed_over = purpose == Some(Purpose::Train)
            && !newest
            && !workload.needs_every_sum()
            && workload.model_round(round.saturating_add(1)) != round;
        if !passed_over {
            let sum = self.fetch_sum(round, &fields.sum).await?;
            let (manifest, model) = (&self.manifest, &ahead.model);
            let step = vectors::advance(manifest, model, round, members, &sum).await;
            let step = match step {
                Ok(step) => step,
                Err(error) => return Err(error.into_refusal()?.into()),
            };
            accepted = self.ahead(PartyJob::clone(&ahead.step.next), event(step.hash))?;
            ahead.model = Arc::clone(&step.state);
            let key = self.sum_space(round);
            // The sums of vectors are the party's results; those of a model live on in it.
            batch = match purpose {
                Some(Purpose::Sum) => batch.put_record(BULK, &key, sum.bulk().to_record()),
                // The last means are read from their sum.
                _ if workload.has_reals() => {
                    let batch = batch.put_record(BULK, &key, sum.bulk().to_record());
                    match round.checked_sub(1) {
                        Some(before) => self.discard(batch, &self.sum_space(before))?,
                        None => batch,
                    }
                }
                // A short one was never stored.
                _ if sum.bulk().whole().is_some() => batch,
                _ => self.discard(batch, &key)?,
            };
            advanced = Some(step);
        }
        let batch = batch.put_record(RESULT, &self.result_key(round), encode(&record));
        ahead.step = ahead.step.then(accepted.with_rows(batch));
        ahead.events.push(PartyEvent::Result {
            round,
            attempt: fields.attempt,
            members,
            included: fields.members.contains(&self.party.name),
            rows: advanced.as_ref().map(|step| step.rows),
            loss: advanced.as_ref().and_then(|step| step.loss),
            state: advanced.as_ref().map(|step| step.hash.into()),
        });
        let evaluation = advanced.and_then(|step| step.evaluation);
        ahead.events.extend(evaluation.map(PartyEvent::Evaluated));
        Ok(ahead)
    }

    /// Looks at an opening and returns its label. Each is handled once: an attempt that does not
    /// invite this party is left alone until the next.
    async fn take_open(&mut self, open: &Signed<RoundOpen>) -> Result<Label, PartyError> {
        let opening = open.verify(&self.manifest.aggregator)?;
        let fields = opening.fields;
        let label = fields.label(&self.manifest);
        if self.open.is_some_and(|(known, _)| known == label) {
            return Ok(label);
        }
        // A round of another group, or one that does without this party.
        if !opening.roster.iter().any(|entry| entry.party == *self.machine.name()) {
            self.forget_counted(&opening).await?;
            self.open = Some((label, false));
            return Ok(label);
        }
        let rejection = self.apply(RoundPartyEvent::Open(open.clone()), Batch::new()).await?;
        self.forget_counted(&open.peek()?).await?;
        self.open = Some((label, rejection.is_none()));
        match rejection {
            None => {
                self.check_counted().await?;
                let (round, attempt) = (fields.round, fields.attempt);
                self.party.report(&PartyEvent::RoundEntered { round, attempt });
            }
            // The aggregator's own signature stands under a lie.
            Some(rejection) if !rejection.culprits.is_empty() => return Err(rejection.into()),
            Some(_) => {}
        }
        Ok(label)
    }

    /// Does one piece of what the state waits for, a holder's part first; says whether there may be
    /// more. What a round asks of a party waits until its attempt is open here.
    async fn work(
        &mut self,
        training: &mut TrainerSlot,
        open: Option<Label>,
    ) -> Result<bool, PartyError> {
        let entered = self.open.is_some_and(|(label, entered)| entered && Some(label) == open);
        for output in self.machine.requests() {
            let more = match output {
                Output::Work(PartyWork::Post(work)) => self.post(work).await?,
                Output::Work(PartyWork::Share { round, label, members }) => {
                    self.share(round, label, &members).await?
                }
                Output::Work(PartyWork::Train { round, .. }) if entered => {
                    self.train(training, round).await?;
                    false
                }
                Output::Work(PartyWork::Seal { .. })
                | Output::Send { message: Message::Submit(_), .. }
                    if entered && self.lacks_plaintext(&output).await? =>
                {
                    self.train(training, self.machine.next_round()).await?;
                    false
                }
                Output::Work(PartyWork::Seal { round, label, nonce, plaintext }) if entered => {
                    self.seal(round, label, nonce, &plaintext).await?;
                    true
                }
                Output::Send { message, .. } => match message {
                    Message::KeyPost(_) => self.send_key_post(&message).await?,
                    Message::Partial(partial, _) => self.send_partial(partial).await?,
                    Message::ShareRefused(refused) => self.send_share_refused(refused).await?,
                    Message::Promise(promise) => self.send_promise(promise).await?,
                    Message::Submit(header) if entered => self.submit(&header).await?,
                    Message::Summed(_) => self.send_summed(&message).await?,
                    _ => false,
                },
                _ => false,
            };
            if more {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Sends one message to a route of this job, once; after a failure it waits a while.
    pub(super) async fn tell(
        &mut self,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let reply = self.party.tell(&self.job, route, message).await?;
        match &reply {
            CallReply::Taken(_) => self.backoff.reset(),
            CallReply::Refused => {}
            CallReply::Later => self.backoff.wait().await,
        }
        Ok(reply)
    }

    /// All sums of a job of plain vectors.
    pub(super) async fn sums(&self) -> Result<Vec<SumResult>, PartyError> {
        let mut sums = Vec::new();
        for record in records(self.party, &self.job).await? {
            let fields = record.verify(&self.manifest.aggregator)?;
            let round = fields.round;
            if self.manifest.workload.purpose(round) != Some(Purpose::Sum) {
                continue;
            }
            let reader = self.stored(&self.sum_space(round), &self.sum_space(round)).await?;
            let members = fields.members.len();
            let opened = vectors::read_sum(&self.manifest, round, members, &reader).await?;
            let members = fields.members.clone();
            sums.push(SumResult { round, members, values: opened.body });
        }
        Ok(sums)
    }

    /// Takes up the last stored model, and goes on from it with the sums that were opened since.
    async fn load_model(&mut self) -> Result<(), PartyError> {
        let (store, next) = (&self.party.store, self.machine.next_round());
        if next == 0 {
            return Ok(());
        }
        let models = format!("{}/model-", self.id);
        let keys = store.list_keys(BULK, &models).await?;
        let rounds = keys.iter().filter_map(|key| key.strip_prefix(&models)?.parse::<u32>().ok());
        if let Some(stored) = rounds.filter(|round| *round <= next).max() {
            let space = self.model_space(stored);
            let reader = self.stored(&space, &space).await?;
            self.model = load_state(store, &self.id, &self.manifest, &reader).await?;
            self.stored_model = stored;
        }
        for round in self.stored_model..next {
            let record = store.get_record(RESULT, &self.result_key(round)).await?;
            let record: Signed<ResultRecord> = decode(&record.ok_or(StoreError::BadNumber)?)?;
            let fields = record.verify(&self.manifest.aggregator)?;
            let sum = self.fetch_sum(round, &fields.sum).await?;
            let members = fields.members.len();
            let step = vectors::advance(&self.manifest, &self.model, round, members, &sum).await?;
            self.model = step.state;
        }
        Ok(())
    }

    /// Key of the record of a round's result.
    pub(super) fn result_key(&self, round: u32) -> String {
        format!("{}/{round:010}", self.id)
    }

    /// A stored vector of this round.
    pub(super) async fn reader(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<BlobReader, PartyError> {
        Ok(self.find(space, vector).await?.ok_or(StoreError::BadNumber)?)
    }

    /// As [`JobRun::reader`], if there is such a vector.
    pub(super) async fn find(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<Option<BlobReader>, PartyError> {
        let store = &self.party.store;
        let recent = self.recent.iter().find(|blob| blob.info().root == vector.root).cloned();
        let blob = match recent {
            Some(recent) => Some(recent),
            None => {
                let record = store.get_record(BULK, &format!("{space}/{}", vector.root)).await?;
                record.map(|record| Blob::from_record(&record)).transpose()?
            }
        };
        Ok(blob.map(|blob| BlobReader::new(store.blobs(), space, blob)))
    }

    async fn stored(&self, space: &str, key: &str) -> Result<BlobReader, PartyError> {
        kept(self.party, space, key).await
    }

    /// Plaintext and ciphertexts of a round.
    pub(super) fn round_space(&self, round: u32) -> String {
        format!("{}/round-{round}", self.id)
    }

    /// Replies and this holder's partial decryption of it.
    pub(super) fn share_space(&self, round: u32) -> String {
        format!("{}/share-{round}", self.id)
    }

    /// Its opened sum.
    fn sum_space(&self, round: u32) -> String {
        sum_space(&self.id, round)
    }

    /// The model before it.
    pub(super) fn model_space(&self, round: u32) -> String {
        format!("{}/model-{round}", self.id)
    }

    /// Erases what belongs to the round under way, and the share of the key, when the job is over.
    async fn sweep(&mut self) -> Result<(), PartyError> {
        let round = self.machine.next_round();
        let mut batch = self.forget_key(Batch::new()).await?.and(tables::ended(&self.id));
        for space in [self.round_space(round), self.share_space(round)] {
            batch = self.discard(batch, &space)?;
        }
        self.machine.flush(self.party.recorder(&self.id), batch).await?;
        // Short plaintexts, and a share of the key, lie in the log still.
        match self.party.store.scrub().await {
            Err(error) if !self.manifest.makes_keys() => {
                tracing::warn!(%error, "the data that this job erased is still in the store's write-ahead log");
            }
            done => done?,
        }
        self.erase_garbage().await
    }

    /// The writes that erase the vectors of a namespace: here those that lie in records, and once they are
    /// committed its files.
    pub(super) fn discard(&self, batch: Batch, space: &str) -> Result<Batch, PartyError> {
        if self.party.store.blobs().has_namespace(space)? {
            return Ok(batch.put_record(GARBAGE, space, Vec::new()));
        }
        Ok(batch.del_record(BULK, space).del_records(BULK, &format!("{space}/")))
    }

    /// Erases what the last commits made garbage; what a crash leaves is erased by the next start.
    pub(super) async fn erase_garbage(&self) -> Result<(), PartyError> {
        let (store, mut batch) = (&self.party.store, Batch::new());
        for space in store.list_keys(GARBAGE, &format!("{}/", self.id)).await? {
            store.blobs().delete_namespace(&space).await?;
            let rows = batch.del_record(GARBAGE, &space).del_record(BULK, &space);
            batch = rows.del_records(BULK, &format!("{space}/"));
        }
        if batch.is_empty() { Ok(()) } else { Ok(store.commit(batch).await?) }
    }
}

/// The opened sum of a round.
pub(super) fn sum_space(job: &str, round: u32) -> String {
    format!("{job}/sum-{round}")
}

/// The vector whose leaf list is stored under `key`.
pub(super) async fn kept(
    party: &PartyCore,
    space: &str,
    key: &str,
) -> Result<BlobReader, PartyError> {
    let record = party.store.get_record(BULK, key).await?;
    let blob = Blob::from_record(&record.ok_or(StoreError::BadNumber)?)?;
    Ok(BlobReader::new(party.store.blobs(), space, blob))
}

/// The write that keeps a vector's leaf list.
pub(super) fn keep(space: &str, blob: &Blob) -> Batch {
    Batch::new().put_record(BULK, &format!("{space}/{}", blob.info().root), blob.to_record())
}

impl JobRun<'_> {
    /// Holds in memory what the next step reads.
    pub(super) fn have_at_hand(&mut self, blob: &Blob) {
        self.recent.truncate(1);
        self.recent.insert(0, blob.clone());
    }
}

pub(super) fn elapsed_ms(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// The accepted result records of a job, oldest first.
pub(super) async fn records(
    party: &PartyCore,
    job: &Hex32,
) -> Result<Vec<Signed<ResultRecord>>, PartyError> {
    let records = party.store.list_records(RESULT, &format!("{job}/")).await?;
    records.iter().map(|(_, bytes)| Ok(decode(bytes)?)).collect()
}
