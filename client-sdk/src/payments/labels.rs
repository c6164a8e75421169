//! Gives `quorate-tfhe` a party's channel, ledger and model in a scoring job with a key holder.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_models::internal::{PaymentFile, PaymentRating, PaymentRules, PaymentScore};
use quorate_models::payments::record::Payment;
use quorate_protocols::job::{Outcome, RosterEntry};
use quorate_protocols::pv4fad::aggregator::PaymentsAggregatorJob;
use quorate_protocols::pv4fad::relay::PaymentsMessage;
use quorate_protocols::pv4fad::{Envelope, PaymentsJob};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::{Body, Name, Signed};
use quorate_protocols::workload::{PaymentsJobSpec, Workload};
use quorate_runtime::internal::FOREST_DATA;
use zeroize::Zeroizing;

use super::kept::{RunPlan, require_model, unfit};
use super::limits::{book_accounts, find_excess};
use super::mailbox::Mailbox;
use super::{locate_run, wait_for_key};
use crate::accountant::BudgetError;
use crate::api::{Hex32, MAX_WAIT_MS};
use crate::erasure::{check_not_erased, erase_job};
use crate::error::PartyError;
use crate::horizontal::run::JobRun;
use crate::peers::Peers;
use crate::policy::Policy;
use crate::policy::key_rules::load_rules;

/// What a party finds when it waits.
#[allow(missing_debug_implementations, reason = "letters name accounts")]
pub enum Arrival {
    /// A message, and the party that has signed it.
    Letter(Name, Zeroizing<Vec<u8>>),
    /// Nothing yet.
    Nothing,
    /// The job is over.
    Ended(Outcome),
}

/// A party in a scoring job with a key holder.
///
/// Letters are signed by their sender and encrypted to their recipient. After a restart, the last ones arrive again.
#[allow(missing_debug_implementations, reason = "it holds the party's keys")]
pub struct LabelJob<'a> {
    run: JobRun<'a>,
    spec: PaymentsJobSpec,
    roster: PaymentsAggregatorJob,
    /// The rules of the forest, by which banks and network identify accounts.
    pub rules: PaymentRules,
    handled: u64,
    waiting: VecDeque<(u64, Signed<Envelope>)>,
}

impl<'a> LabelJob<'a> {
    /// Joins a job, and waits until the authority has confirmed all parties' keys.
    pub(crate) async fn join(
        peers: &'a Peers,
        policy: &'a Policy,
        job: Hex32,
    ) -> Result<Self, PartyError> {
        check_not_erased(&peers.store, &job).await?;
        let mut run = JobRun::load_or_join(peers, policy, job).await?;
        let spec = match &run.job.manifest.workload {
            Workload::Payments(spec) if spec.find_key_holder().is_some() => spec.clone(),
            _ => return Err(unfit("the job has no key holder; create it with --key-holder")),
        };
        let (key, _) = wait_for_key(&mut run).await?;
        let rules = load_rules(&peers.store, &run.job.manifest).await?;
        let roster = PaymentsAggregatorJob::new(PaymentsJob::of(&run.job.manifest, &key)?);
        Ok(Self { run, spec, roster, rules, handled: 0, waiting: VecDeque::new() })
    }

    /// Returns the job's parties and limits.
    #[must_use]
    pub const fn spec(&self) -> &PaymentsJobSpec {
        &self.spec
    }

    /// Returns the job's id.
    #[must_use]
    pub fn id(&self) -> Hash {
        self.run.job.hash.into()
    }

    /// Returns how long a party may take to answer.
    #[must_use]
    pub fn patience(&self) -> Duration {
        Duration::from_millis(self.run.job.manifest.deadlines.collect_ms)
    }

    /// Returns a party's public keys.
    ///
    /// # Errors
    /// If the job does not name it, or has begun without it.
    pub fn find_keys(&self, party: &Name) -> Result<&RosterEntry, Rejection> {
        let job = self.roster.job();
        if *party == job.network.party { Ok(&job.network) } else { job.bank(party) }
    }

    /// Signs what the network forwards to others.
    pub fn sign<T: Body>(&self, body: T) -> Signed<T> {
        Signed::sign(body, &self.run.job.peers.keys.identity).signed().clone()
    }

    fn mailbox(&self) -> Mailbox<'a> {
        Mailbox { peers: self.run.job.peers, job: self.id() }
    }

    /// Sends a message, unless the job is over.
    ///
    /// # Errors
    /// If it is too long, or the aggregator stays away.
    pub async fn send(&self, to: &Name, message: &[u8]) -> Result<(), PartyError> {
        let (peers, key) = (self.run.job.peers, &self.find_keys(to)?.exchange);
        let letter =
            Envelope::seal_bytes(self.id(), &peers.keys.identity, &peers.name, key, to, message)?;
        self.mailbox().tell(PaymentsMessage::Letter(letter.signed().clone())).await
    }

    /// Waits for a letter, and confirms those before. It skips what no party of the job has sent to this one.
    ///
    /// # Errors
    /// If the aggregator stays away.
    pub async fn receive(&mut self, wait: Duration) -> Result<Arrival, PartyError> {
        if self.waiting.is_empty() {
            let wait = wait.min(Duration::from_millis(MAX_WAIT_MS));
            let mail = self.mailbox().collect(self.handled, wait).await?;
            if let Some(outcome) = mail.outcome {
                return Ok(Arrival::Ended(outcome));
            }
            self.waiting = mail.letters.into();
        }
        while let Some((number, letter)) = self.waiting.pop_front() {
            self.handled = number;
            let Ok((_, letter)) = self.roster.route(&letter) else { continue };
            if let Ok(message) = letter.open_bytes(&self.run.job.peers.keys.identity) {
                return Ok(Arrival::Letter(letter.from.clone(), message));
            }
        }
        Ok(Arrival::Nothing)
    }

    /// Returns a record of this run. The end of the job erases them.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn load(&self, name: &str) -> Result<Option<Vec<u8>>, PartyError> {
        let key = locate_run(&self.run.job.manifest, name);
        Ok(self.run.job.peers.store.get_record(FOREST_DATA, &key).await?)
    }

    /// Stores a record of this run, and counts a query about each of the `accounts` in the same
    /// transaction. Stores nothing if a limit refuses.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn save(
        &self,
        name: &str,
        value: Vec<u8>,
        accounts: &[String],
    ) -> Result<Result<(), Rejection>, PartyError> {
        let job = &self.run.job;
        let (_turn, booked) = match book_accounts(job, accounts).await {
            Ok(booking) => booking,
            Err(BudgetError::Refused(rejection)) => return Ok(Err(rejection)),
            Err(BudgetError::Store(error)) => return Err(error.into()),
        };
        let key = locate_run(&job.manifest, name);
        Ok(Ok(job.peers.store.commit(booked.put_record(FOREST_DATA, &key, value)).await?))
    }

    /// At the network, returns each new payment's line and rating. A line has a note unless its payment is to be queried.
    ///
    /// # Errors
    /// If the job began with another file, or the store has no model.
    pub async fn plan(
        &self,
        file: &PaymentFile,
    ) -> Result<(Vec<PaymentScore>, Vec<Option<PaymentRating>>), PartyError> {
        let (store, job) = (&self.run.job.peers.store, &self.run.job.manifest);
        let ratings = require_model(store, job).await?.rate(file).map_err(unfit)?;
        Ok((RunPlan::begin(store, job, &self.spec, file).await?.list_lines(file), ratings))
    }

    /// At the network, returns for each payment why a query would now exceed a limit.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn find_excess(
        &self,
        payments: &[&Payment],
    ) -> Result<Vec<Option<String>>, PartyError> {
        let job = &self.run.job;
        Ok(find_excess(&job.peers.store, &job.manifest, self.spec.queries, payments).await?)
    }

    /// At the network, ends the job.
    ///
    /// # Errors
    /// If the aggregator stays away.
    pub async fn close(&self) -> Result<(), PartyError> {
        self.mailbox().close(None).await
    }

    /// Erases this run's records and key share.
    ///
    /// # Errors
    /// [`PartyError::Ended`] unless the job is done; failures of the store.
    pub async fn end(self, outcome: &Outcome) -> Result<(), PartyError> {
        erase_job(&self.run.job.peers.store, self.run.job.hash, outcome.into(), false).await?;
        if *outcome == Outcome::Done { Ok(()) } else { Err(PartyError::Ended(outcome.into())) }
    }
}
