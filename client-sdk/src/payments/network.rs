//! Drives the network's machine: it trains one model version with its banks, asks its queries, and ends the job.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_models::payments::model::result_hash;
use quorate_protocols::machine::{Context, Output};
use quorate_protocols::pv4fad::messages::RelayedMessage;
use quorate_protocols::pv4fad::network::{NetworkJob, NetworkTools, VersionPhase};
use quorate_protocols::pv4fad::{JobTools, PaymentsJob, QueryAnswer};
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::Name;
use quorate_runtime::kept::JobBlobs;

use super::charges::require_charges;
use super::limits::book_accounts;
use super::plan::{PlannedQuery, QueryRows, TrainingRows, VERSION};
use super::presence::report_while;
use super::stored_role::{Committed, PaymentsOutput, SendOutcome, StoredRole};
use super::{NetworkFinished, PreparedJobKey};
use crate::accountant::BudgetError;
use crate::api::MAX_WAIT_MS;
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::event::{PartyEvent, elapsed_ms};
use crate::horizontal::job::JoinedJob;
use crate::machine::in_context;
use crate::pace::Pace;
use crate::records::NETWORK;
use crate::store::Batch;
use crate::work::{Compiled, off_thread};

/// Queries under way at a time.
const QUERIES: usize = 8;

/// Makes something of the payments of a query.
type OfQuery<'a, T> = &'a (dyn Fn(&PlannedQuery) -> T + Sync);

/// The queries of a run.
struct Questions<'a> {
    planned: &'a [PlannedQuery],
    rows: OfQuery<'a, Result<QueryRows, Rejection>>,
    /// The accounts that a kept forest's ledger counts.
    accounts: Option<OfQuery<'a, Vec<String>>>,
}

/// A query under way.
struct Flight {
    since: Instant,
    /// When it is asked again, if it was refused for now.
    again: Option<Instant>,
}

/// One run of the network.
pub(super) struct NetworkRun<'a> {
    joined: &'a JoinedJob<'a>,
    pub(super) role: StoredRole<'a, NetworkJob>,
    rows: Arc<TrainingRows>,
    keys: Arc<PreparedJobKey>,
    job: PaymentsJob,
    /// How long a bank may take.
    patience: Duration,
    /// When a letter came last.
    last: Instant,
    phase: VersionPhase,
    pace: Pace,
    flying: BTreeMap<u64, Flight>,
    /// Queries that will not be answered, and why.
    failed: BTreeMap<u64, String>,
    outcome: Option<Outcome>,
    /// Whether queries arrive while the job runs, and cannot wait for a silent bank to be left out.
    pub(super) is_standing: bool,
}

fn world<'a>(
    rows: &'a TrainingRows,
    keys: &'a PreparedJobKey,
    kept: &'a JobBlobs,
) -> NetworkTools<'a> {
    NetworkTools {
        world: JobTools { key: &keys.choice, values: keys.values.as_ref(), blobs: kept },
        payments: &rows.listed.sides,
        layout: &rows.layout,
        cells: &rows.listed,
    }
}

pub(super) fn describe_absence(party: &Name) -> String {
    format!("{party} did not answer in time")
}

pub(super) fn describe_refusal(rejection: &Rejection) -> String {
    format!("the query was refused: {}", rejection.detail)
}

impl<'a> NetworkRun<'a> {
    /// Takes up the stored machine, or starts one.
    pub(super) async fn open(
        joined: &'a JoinedJob<'a>,
        job: PaymentsJob,
        keys: Arc<PreparedJobKey>,
        rows: Arc<TrainingRows>,
    ) -> Result<Self, PartyError> {
        let (peers, kept) = (joined.peers, JobBlobs::new(&joined.peers.store, &joined.id));
        let fresh = || {
            let world = world(&rows, &keys, &kept);
            let start = |cx: &mut Context<'_>| NetworkJob::start(cx, &world, job.clone(), VERSION);
            Ok(in_context(&peers.keys.identity, start)?)
        };
        let role =
            StoredRole::open(peers, joined.policy, (NETWORK, &joined.id), job.clone(), fresh)
                .await?;
        Ok(Self {
            joined,
            role,
            rows,
            keys,
            job,
            patience: Duration::from_millis(joined.manifest.deadlines.collect_ms),
            last: Instant::now(),
            phase: VersionPhase::Setup,
            pace: Pace::default(),
            flying: BTreeMap::new(),
            failed: BTreeMap::new(),
            outcome: None,
            is_standing: false,
        })
    }

    pub(super) const fn machine(&self) -> &NetworkJob {
        self.role.machine()
    }

    /// Returns whether the key was made without a bank, or the bank was left out since.
    pub(super) fn lacks(&self, bank: &Name) -> bool {
        self.machine().lost().contains(bank) || self.job.bank(bank).is_err()
    }

    /// Trains, and returns whether each training payment counts. `None` if the job ends before.
    pub(super) async fn train(&mut self) -> Result<Option<Vec<bool>>, PartyError> {
        self.advance().await?;
        report_while(self.joined.peers, "training with the banks", self.drive(None)).await?;
        if self.outcome.is_some() {
            return Ok(None);
        }
        let counted = self.step(|machine, _, world| {
            (0..world.payments.len()).map(|row| machine.counts_payment(world, row)).collect()
        });
        Ok(Some(counted.await?))
    }

    /// Asks all `planned` queries, and ends the job.
    pub(super) async fn score(
        &mut self,
        planned: &[PlannedQuery],
        rows: OfQuery<'_, Result<QueryRows, Rejection>>,
        accounts: Option<OfQuery<'_, Vec<String>>>,
    ) -> Result<(), PartyError> {
        (self.pace, self.last) = (Pace::default(), Instant::now());
        let questions = Questions { planned, rows, accounts };
        report_while(self.joined.peers, "scoring", self.drive(Some(&questions))).await?;
        if self.outcome.is_none() {
            self.role.mailbox().close(None).await?;
            self.outcome = Some(Outcome::Done);
        }
        Ok(())
    }

    /// Handles letters until the version is trained and all `questions` are settled, or the job ends.
    async fn drive(&mut self, questions: Option<&Questions<'_>>) -> Result<(), PartyError> {
        let count = questions.map_or(0, |questions| questions.planned.len() as u64);
        loop {
            // Before anything is sent: what it asks is not to wait for a letter.
            if let Some(questions) = questions {
                self.serve(questions).await?;
            }
            let mut sent = self.role.send().await?;
            while let SendOutcome::Answer(message, also) = sent {
                self.take(*message, None, also).await?;
                sent = self.role.send().await?;
            }
            if let Some(rejection) = self.machine().failure().cloned() {
                self.role.mailbox().close(Some(rejection.clone())).await?;
                return Err(rejection.into());
            }
            let is_trained =
                matches!(self.machine().phase(), VersionPhase::Trained | VersionPhase::Serving);
            if is_trained && (0..count).all(|query| self.is_settled(query)) {
                return Ok(());
            }
            self.report_progress(questions);
            let mail = self.role.collect(self.wait(), &sent).await?;
            if mail.outcome.is_some() {
                self.outcome = mail.outcome;
                return Ok(());
            }
            for (number, letter) in &mail.letters {
                let start = Instant::now();
                if let Some(message) = self.role.read(*number, letter).await? {
                    let name = message.name().to_owned();
                    self.take(message, Some(*number), Batch::new()).await?;
                    let ms = elapsed_ms(start);
                    self.role.peers.report(&PartyEvent::Handled { message: name, ms });
                }
                // What the network itself takes is nobody's delay.
                self.last = Instant::now();
            }
            if mail.letters.is_empty() {
                self.look_at_clock(count).await?;
            }
        }
    }

    fn is_settled(&self, query: u64) -> bool {
        self.failed.contains_key(&query) || self.machine().scores(query).is_some()
    }

    fn report_progress(&mut self, questions: Option<&Questions<'_>>) {
        let (what, [done, all]) = match questions {
            None => {
                ("parts of the banks' flags", self.machine().count_flag_parts(&self.rows.layout))
            }
            Some(questions) => {
                let (mut done, mut all) = (0, 0);
                for (query, planned) in (0..).zip(questions.planned) {
                    let rows = u32::try_from(planned.rows.len()).unwrap_or(0);
                    done += if self.is_settled(query) { rows } else { 0 };
                    all += rows;
                }
                ("payments", [done, all])
            }
        };
        let Some(left) = self.pace.look(now_ms(), done, all) else { return };
        let (detail, seconds_left) = (format!("{done} of {all} {what}, {left}"), left.0.as_secs());
        self.role.peers.report(&PartyEvent::Progress { round: 0, rounds: 1, seconds_left, detail });
    }

    /// How long to wait for a letter.
    fn wait(&self) -> Duration {
        let mut wait = Duration::from_millis(MAX_WAIT_MS);
        let now = Instant::now();
        let again = self.flying.values().filter_map(|flight| flight.again);
        for at in again.chain([self.last + self.patience]) {
            wait = wait.min(at.saturating_duration_since(now));
        }
        wait.max(Duration::from_millis(20))
    }

    /// Runs one step of the machine on the blocking pool.
    async fn step<T: Send + 'static>(
        &self,
        step: impl FnOnce(NetworkJob, &mut Context<'_>, &NetworkTools<'_>) -> T + Send + 'static,
    ) -> Result<T, PartyError> {
        let (rows, keys) = (Arc::clone(&self.rows), Arc::clone(&self.keys));
        let (kept, machine) = (self.role.kept.clone(), self.role.machine().clone());
        let identity = Arc::clone(&self.role.peers.keys.identity);
        off_thread(move || {
            in_context(&identity, |cx| step(machine, cx, &world(&rows, &keys, &kept)))
        })
        .await
    }

    /// Handles a message and goes on as far as that leads. A bank whose own bytes are wrong is left
    /// out while that is possible.
    pub(super) async fn take(
        &mut self,
        message: RelayedMessage,
        letter: Option<u64>,
        also: Batch,
    ) -> Result<(), PartyError> {
        // The banks would refuse too, but only the network can end the job with the reason.
        if let Err(rejection) = require_charges(self.joined, &self.job, &message).await? {
            self.role.mailbox().close(Some(rejection.clone())).await?;
            return Err(rejection.into());
        }
        let is_release = matches!(message, RelayedMessage::Released(..));
        let stepped = self.step(move |machine, cx, world| machine.handle(cx, world, &message));
        let (next, said) = stepped.await??;
        let culprits: Vec<Name> = said.iter().flat_map(culprits).collect();
        self.commit(next, said, letter, also).await?;
        for bank in culprits {
            self.lose(&bank).await?;
        }
        if self.is_standing && is_release {
            let stepped = self.step(|machine, _, world| machine.ask_own_banks(world));
            let (next, said) = stepped.await??;
            self.commit(next, said, None, Batch::new()).await?;
        }
        self.advance().await
    }

    /// Boxed, because an unoptimised build copies this large future onto the stack of every caller.
    fn commit(
        &mut self,
        next: NetworkJob,
        said: Vec<PaymentsOutput>,
        letter: Option<u64>,
        also: Batch,
    ) -> Compiled<'_, ()> {
        Box::pin(async move {
            match self.role.commit(next, said, letter, also).await? {
                Committed::Done => Ok(()),
                // The network's machine charges nothing.
                Committed::Spent(rejection) => Err(rejection.into()),
            }
        })
    }

    async fn lose(&mut self, bank: &Name) -> Result<(), PartyError> {
        if self.lacks(bank) {
            return Ok(());
        }
        let (next, said) = self.machine().clone().lose(bank)?;
        self.commit(next, said, None, Batch::new()).await
    }

    async fn advance(&mut self) -> Result<(), PartyError> {
        loop {
            let (next, said) = self.step(NetworkJob::advance).await?;
            if said.is_empty() {
                break;
            }
            self.commit(next, said, None, Batch::new()).await?;
        }
        let phase = self.role.machine().phase();
        if phase != self.phase {
            self.phase = phase;
            self.last = Instant::now();
            let lost = self.role.machine().lost().iter().cloned().collect();
            let phase = format!("{phase:?}").to_lowercase();
            // A scoring job begins as trained.
            let is_news = !self.rows.listed.sides.is_empty() || self.phase != VersionPhase::Trained;
            if is_news && !self.is_standing {
                self.role.peers.report(&PartyEvent::Phase { phase, lost });
            }
        }
        Ok(())
    }

    /// Asks the next queries and looks at those under way.
    async fn serve(&mut self, questions: &Questions<'_>) -> Result<(), PartyError> {
        self.land();
        for (query, planned) in (0..).zip(questions.planned) {
            if self.is_settled(query) || self.flying.contains_key(&query) {
                continue;
            }
            if self.flying.len() >= QUERIES {
                break;
            }
            if let Some(bank) = planned.banks.iter().find(|bank| self.lacks(bank)) {
                self.failed.insert(query, describe_absence(bank));
                continue;
            }
            if let Some(rejection) = self.machine().query_refusal(query)
                && !matches!(rejection.code, Code::RateLimited | Code::Unavailable)
            {
                self.failed.insert(query, describe_refusal(rejection));
                continue;
            }
            // What a query from before a restart waits for was stored then.
            if !self.machine().has_asked(query) {
                let rows = (questions.rows)(planned)?;
                let accounts = questions.accounts.map(|list| list(planned)).unwrap_or_default();
                if let Err(rejection) =
                    self.ask(query, planned.banks.clone(), rows, &accounts).await?
                {
                    self.failed.insert(query, rejection.detail);
                    continue;
                }
            }
            self.flying.insert(query, Flight { since: Instant::now(), again: None });
        }
        Ok(())
    }

    /// Stores a query together with its count in the ledger, unless that refuses.
    pub(super) async fn ask(
        &mut self,
        query: u64,
        banks: [Name; 2],
        asked: QueryRows,
        accounts: &[String],
    ) -> Result<Result<(), Rejection>, PartyError> {
        let stepped = self.step(move |machine, cx, world| match asked {
            QueryRows::Open(rows) => machine.query(cx, world, query, banks.each_ref(), rows),
            QueryRows::Strict(rows, rule) => {
                machine.query_pooled(cx, world, query, banks.each_ref(), rows, rule)
            }
        });
        let (next, said) = stepped.await??;
        let (_turn, booked) = match book_accounts(self.joined, accounts).await {
            Ok(booking) => booking,
            Err(BudgetError::Refused(rejection)) => return Ok(Err(rejection)),
            Err(BudgetError::Store(error)) => return Err(error.into()),
        };
        self.commit(next, said, None, booked).await.map(Ok)
    }

    /// Takes scored and refused queries off the list.
    fn land(&mut self) {
        let machine = self.role.machine();
        let (mut done, mut failed) = (Vec::new(), Vec::new());
        let window_ms = self.job.queries.window_ms.max(1);
        for (query, flight) in &mut self.flying {
            if let Some(scores) = machine.scores(*query) {
                done.push((*query, scores.len(), elapsed_ms(flight.since)));
            } else if let Some(rejection) = machine.query_refusal(*query) {
                match rejection.code {
                    Code::RateLimited => {
                        let wait = window_ms - now_ms() % window_ms;
                        if flight.again.is_none() {
                            let why = format!(
                                "the limit of queries in one window is reached, and the next one begins in {} s",
                                wait.div_ceil(1000)
                            );
                            self.role.peers.report(&PartyEvent::Waiting { why });
                        }
                        flight.again.get_or_insert(Instant::now() + Duration::from_millis(wait));
                    }
                    Code::Unavailable => {
                        flight.again.get_or_insert(Instant::now() + Duration::from_secs(1));
                    }
                    _ => failed.push((*query, rejection.clone())),
                }
            }
        }
        for (query, rows, ms) in done {
            self.flying.remove(&query);
            self.role.peers.report(&PartyEvent::Scored { query, rows, ms });
        }
        for (query, rejection) in failed {
            self.flying.remove(&query);
            self.failed.insert(query, describe_refusal(&rejection));
            let (code, detail) = (rejection.code.as_str().to_owned(), rejection.detail);
            self.role.peers.report(&PartyEvent::Refused { code, detail });
        }
    }

    /// Asks again what was refused for now; leaves out banks that took too long.
    async fn look_at_clock(&mut self, queries: u64) -> Result<(), PartyError> {
        let now = Instant::now();
        let due = |flight: &Flight| flight.again.is_some_and(|at| at <= now);
        let again: Vec<u64> =
            self.flying.iter().filter(|(_, f)| due(f)).map(|(query, _)| *query).collect();
        for query in again {
            let stepped = self.step(move |machine, cx, _| machine.query_again(cx, query)).await?;
            self.commit(stepped.0, stepped.1, None, Batch::new()).await?;
            if let Some(flight) = self.flying.get_mut(&query) {
                flight.again = None;
                self.last = now;
            }
        }
        if self.last.elapsed() < self.patience {
            return Ok(());
        }
        let mut late = self.step(|machine, _, world| machine.waits_for(world)).await?;
        for query in self.flying.keys() {
            late.extend(self.role.machine().query_waits_for(*query));
        }
        for bank in late {
            self.lose(&bank).await?;
        }
        // What a lost bank was to answer is not scored.
        let lost = self.role.machine().lost().clone();
        let machine = self.role.machine();
        let is_hopeless =
            self.job.banks.len().saturating_sub(lost.len()) < self.job.threshold as usize;
        for query in (0..queries).filter(|query| machine.scores(*query).is_none()) {
            let why = match machine.query_waits_for(query).filter(|bank| lost.contains(bank)) {
                Some(bank) => describe_absence(&bank),
                None if is_hopeless => "too few banks are left to decrypt".to_owned(),
                None => continue,
            };
            self.flying.remove(&query);
            self.failed.entry(query).or_insert(why);
        }
        self.last = now;
        self.advance().await
    }

    /// Returns why a query has no scores.
    pub(super) fn explain(&self, query: u64) -> Option<&str> {
        let failure = self.failed.get(&query).map_or("the job ended first", String::as_str);
        self.machine().scores(query).is_none().then_some(failure)
    }

    /// Reports the end, and returns what the run leaves. The caller adds the network's own scores.
    pub(super) async fn finish(
        &self,
        queries: &[PlannedQuery],
        answer: QueryAnswer,
    ) -> Result<(Outcome, NetworkFinished), PartyError> {
        let outcome = self.outcome.clone().unwrap_or(Outcome::Cancelled);
        let (mut scores, mut unscored) = (Vec::new(), Vec::new());
        for (query, PlannedQuery { rows, .. }) in (0..).zip(queries) {
            match self.machine().scores(query) {
                Some(opened) => scores.extend(rows.iter().copied().zip(opened.iter().copied())),
                None => unscored.extend(rows),
            }
        }
        scores.sort_unstable_by_key(|(row, _)| *row);
        unscored.sort_unstable();
        let counts = self.machine().counts().unwrap_or_default().to_vec();
        self.role.peers.report(&PartyEvent::Finished {
            outcome: (&outcome).into(),
            rounds: VERSION + 1,
            state: result_hash(&counts, &scores).into(),
        });
        // Evidence and ciphertexts have served; the machine keeps counts and scores.
        self.role.peers.store.commit(self.role.erase(Batch::new())).await?;
        let alone = Vec::new();
        Ok((outcome, NetworkFinished { counts, answer, scores, alone, unscored, replay: None }))
    }
}

/// Banks whose own bytes were refused.
fn culprits(output: &PaymentsOutput) -> Vec<Name> {
    let Output::Reject(rejection) = output else { return Vec::new() };
    let party = |culprit: &Culprit| match culprit {
        Culprit::Party(name) => Some(name.clone()),
        _ => None,
    };
    rejection.culprits.iter().filter_map(party).collect()
}
