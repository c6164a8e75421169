//! Charges the party's budget. A step of a machine and the charges that it asks for are one commit, before anything is sent.
//!
//! The [gate](super::admission) sets each job's price, and the [`Accountant`] keeps the sums.

use std::sync::Arc;

use quorate_crypto::keys::Identity;
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::policy::Charge;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::role::Role;
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::Name;
use quorate_runtime::internal::open_accountant;

use super::owner_rules::OwnerRules;
use crate::accountant::{Accountant, BudgetError};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::{Host, RoleStep};
use crate::log_throttle::LogThrottle;
use crate::machine::{Recorder, log_line, rejected};
use crate::peers::Peers;
use crate::store::{Batch, Store};
use crate::vectors::EngineError;

/// A party's accounts, and the way by which its machines' steps reach the store.
pub(crate) struct Ledger {
    pub(crate) accountant: Arc<Accountant>,
    /// Held from the booking of a forest's query until its commit.
    pub(crate) forest_turn: tokio::sync::Mutex<()>,
    store: Store,
    name: Name,
    identity: Arc<Identity>,
    events: Arc<LogThrottle>,
}

impl Ledger {
    pub(crate) async fn open(peers: &Peers, rules: &OwnerRules) -> Result<Self, PartyError> {
        let requires_noise = rules.to_policy().require_noise;
        let accountant =
            open_accountant(&peers.store, None, Some(rules.data_set()?), requires_noise).await?;
        Ok(Self {
            accountant: Arc::new(accountant.requiring_terms()),
            forest_turn: tokio::sync::Mutex::default(),
            store: peers.store.clone(),
            name: peers.name.clone(),
            identity: Arc::clone(&peers.keys.identity),
            events: Arc::clone(&peers.events),
        })
    }

    /// Fails unless the budget has room for a `charge` of a job, in a round or as a whole. Charges nothing.
    pub(crate) async fn require_room(
        &self,
        about: (&str, Option<u32>),
        charge: &Charge,
    ) -> Result<(), PartyError> {
        match self.accountant.check(&self.store, charge).await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.unpaid(about, error).await?),
        }
    }

    /// Returns what commits the steps of a job, with their charges.
    pub(crate) fn recorder<'a>(&'a self, job: &'a str) -> Recorder<'a> {
        Recorder { store: &self.store, ledgers: &self.accountant, actor: self.name.as_str(), job }
    }

    /// Handles an event and applies the step together with `rows`.
    pub(crate) async fn handle<R: Role>(
        &self,
        about: (&str, Option<u32>),
        host: &mut Host<R>,
        event: R::Event,
        rows: Batch,
    ) -> Result<Result<Vec<Output<Message, R::Work>>, Rejection>, PartyError> {
        let step = host.prepare(&self.identity, event).await;
        let step = step.map_err(|_| EngineError::Interrupted)??;
        self.apply(about, host, step.with_rows(rows)).await
    }

    /// Applies a step of `job` in `round`. If the machine rejected the event, logs and returns the
    /// rejection.
    pub(crate) async fn apply<R: Role>(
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
        self.events.say(&PartyEvent::Refused { code, detail });
        Ok(Err(rejection))
    }

    /// Why something is not charged; logged and reported when the budget is spent.
    async fn unpaid(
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
        self.events.say(&PartyEvent::BudgetSpent { round, detail });
        Ok(rejection.into())
    }
}
