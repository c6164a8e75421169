//! Drives the network's machine in a scoring job whose queries arrive while it runs (`docs/spec/payments.md`, "Standing jobs").

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_protocols::pv4fad::relay::RelayDelivery;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::Name;
use rand_core::Rng as _;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, sleep_until};

use super::network::{NetworkRun, describe_absence, describe_refusal};
use super::plan::QueryRows;
use super::query_queue::{Answer, QueryQueue, QueuedQuery};
use super::stored_role::{AGAIN, SendOutcome};
use crate::api::MAX_WAIT_MS;
use crate::clock::{now_ms, os_rng};
use crate::error::PartyError;
use crate::store::Batch;

/// The queries under way between one pair of banks. A silent bank thus holds up no other pair, and gets few letters.
const QUERIES_PER_PAIR: usize = 4;
/// The queries, or the payments, after which a job needs a successor. Every message rewrites a role's state, which grows with both.
const DUE_QUERIES: u64 = 1000;
const DUE_PAYMENTS: usize = 30_000;
/// A job without a successor ends at so many times that load. A silent bank's box at the aggregator then still has room.
const OVERRUN: u8 = 3;
/// A job ends this long after it is due, even without a successor. Its flags are stale, and it may hold the successor's place at the banks.
const GRACE: Duration = Duration::from_secs(60);
/// How long a replaced job waits for the next letter about its last queries.
const LAST_WAIT: Duration = Duration::from_secs(10);

/// A query under way.
struct Flight {
    banks: [Name; 2],
    answer: watch::Sender<Answer>,
}

/// How a job and the succession of jobs signal each other.
pub(super) struct Shift {
    /// When the job needs a successor at the latest.
    pub(super) due_at: Instant,
    /// Dropped to ask for the successor.
    pub(super) successor: Option<oneshot::Sender<()>>,
    /// The job's own number.
    pub(super) number: u64,
    /// The number of the job that takes new queries.
    pub(super) serving: watch::Receiver<u64>,
}

pub(super) struct StandingJob<'a> {
    run: NetworkRun<'a>,
    queue: &'a QueryQueue,
    flights: BTreeMap<u64, Flight>,
    queries: u64,
    payments: usize,
    /// The authority's last refusal, if it holds for all queries.
    ban: Option<Ban>,
}

/// Further queries would only show accounts to the banks, and spend their limits.
struct Ban {
    note: String,
    until_ms: u64,
}

impl<'a> StandingJob<'a> {
    pub(super) fn new(mut run: NetworkRun<'a>, queue: &'a QueryQueue) -> Self {
        run.is_standing = true;
        Self { run, queue, flights: BTreeMap::new(), queries: 0, payments: 0, ban: None }
    }

    /// Serves until another job has taken over, or this one is overdue, and the last callers have their answers.
    ///
    /// # Errors
    /// [`PartyError::Ended`] if the job ends before.
    pub(super) async fn serve(&mut self, shift: &mut Shift) -> Result<(), PartyError> {
        let mut arrivals = self.queue.watch_arrivals();
        let wait = Duration::from_millis(MAX_WAIT_MS);
        // Dropping this request for each new query would cost a connection.
        let mut letters = self.run.role.listen(wait);
        let mut last_letter = Instant::now();
        loop {
            let is_overdue = self.has_taken(OVERRUN) || Instant::now() > shift.due_at + GRACE;
            let is_replaced = *shift.serving.borrow_and_update() != shift.number || is_overdue;
            if !is_replaced {
                self.ask_queued().await?;
                last_letter = Instant::now();
            }
            let is_sent = matches!(self.run.role.send().await?, SendOutcome::All);
            self.tell_waits(is_sent);
            if self.has_taken(1) {
                shift.successor = None;
            }
            let has_callers = self.flights.values().any(|flight| !flight.answer.is_closed());
            if is_replaced && (!has_callers || last_letter.elapsed() > LAST_WAIT) {
                return Ok(());
            }
            tokio::select! {
                biased;
                delivery = &mut letters => {
                    let delivery = delivery?;
                    if !delivery.letters.is_empty() {
                        last_letter = Instant::now();
                    }
                    self.handle(delivery).await?;
                    letters = self.run.role.listen(wait);
                }
                _ = arrivals.changed(), if !is_replaced => {}
                _ = shift.serving.changed(), if !is_replaced => {}
                () = sleep_until(shift.due_at), if shift.successor.is_some() => shift.successor = None,
                () = sleep(AGAIN), if is_replaced || !is_sent => {}
            }
        }
    }

    /// Returns whether the job has taken so many times the load at which it needs a successor.
    fn has_taken(&self, times: u8) -> bool {
        self.queries >= DUE_QUERIES * u64::from(times)
            || self.payments >= DUE_PAYMENTS * usize::from(times)
    }

    /// Returns whether a query's pair of banks has room for it, and otherwise tells its caller why not.
    fn has_room(&self, query: &QueuedQuery) -> bool {
        let mut earlier = self.flights.values().filter(|flight| flight.banks == query.banks);
        let Some(last) = earlier.nth(QUERIES_PER_PAIR - 1) else { return true };
        query.answer.send_replace(last.answer.borrow().clone());
        false
    }

    async fn ask_queued(&mut self) -> Result<(), PartyError> {
        while !self.has_taken(OVERRUN)
            && let Some(query) = self.queue.take(|query| self.has_room(query))
        {
            let QueuedQuery { banks, rows, accounts, answer } = query;
            if let Some(bank) = banks.iter().find(|bank| self.run.lacks(bank)) {
                answer.send_replace(Answer::Failed(describe_absence(bank)));
                continue;
            }
            if let Some(ban) = self.ban.as_ref().filter(|ban| now_ms() < ban.until_ms) {
                answer.send_replace(Answer::Failed(ban.note.clone()));
                continue;
            }
            // The gaps between consecutive numbers would show a bank how many payments the others have.
            let number = os_rng().next_u64();
            self.queries += 1;
            self.payments += rows.len();
            match self.run.ask(number, banks.clone(), QueryRows::Open(rows), &accounts).await? {
                Ok(()) => drop(self.flights.insert(number, Flight { banks, answer })),
                Err(rejection) => drop(answer.send_replace(Answer::Failed(rejection.detail))),
            }
        }
        Ok(())
    }

    async fn handle(&mut self, delivery: RelayDelivery) -> Result<(), PartyError> {
        if let Some(outcome) = &delivery.outcome {
            return Err(PartyError::Ended(outcome.into()));
        }
        for (number, letter) in &delivery.letters {
            if let Some(message) = self.run.role.read(*number, letter).await? {
                self.run.take(message, Some(*number), Batch::new()).await?;
                let is_of_authority =
                    letter.peek()?.from == self.run.machine().job().authority.name;
                self.land(is_of_authority);
            }
        }
        self.run.machine().failure().map_or(Ok(()), |rejection| Err(rejection.clone().into()))
    }

    /// Answers the callers whose queries are scored or refused. A payment cannot wait, so no refused query is asked again.
    fn land(&mut self, is_of_authority: bool) {
        let machine = self.run.machine();
        let window_ms = machine.job().queries.window_ms.max(1);
        let mut refusals = self.flights.keys().filter_map(|number| machine.query_refusal(*number));
        if let Some(rejection) = refusals.next().filter(|_| is_of_authority) {
            let until_ms = match rejection.code {
                Code::BudgetSpent => u64::MAX,
                Code::RateLimited => (now_ms() / window_ms + 1).saturating_mul(window_ms),
                _ => 0,
            };
            self.ban = Some(Ban { note: describe_refusal(rejection), until_ms });
        }
        self.flights.retain(|number, flight| {
            let answer = match (machine.scores(*number), machine.query_refusal(*number)) {
                (Some(scores), _) => Answer::Scored(scores.to_vec()),
                (None, Some(rejection)) => Answer::Failed(describe_refusal(rejection)),
                (None, None) => return true,
            };
            flight.answer.send_replace(answer);
            false
        });
    }

    /// Tells each caller what its query waits for, in case it gives up.
    fn tell_waits(&self, is_sent: bool) {
        let machine = self.run.machine();
        for (number, flight) in &self.flights {
            let role = match machine.query_waits_for(*number) {
                _ if !is_sent => "the aggregator".to_owned(),
                Some(bank) => bank.to_string(),
                None if machine.is_released(*number) => "the banks that decrypt".to_owned(),
                None => "the authority".to_owned(),
            };
            flight.answer.send_replace(Answer::Awaits(role));
        }
    }
}
