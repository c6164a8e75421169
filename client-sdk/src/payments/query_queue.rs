//! Implements the queue in which a scorer's queries wait for a standing job.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_protocols::pv4fad::network::PaymentQuery;
use quorate_protocols::wire::Name;
use tokio::sync::watch;

/// What a caller knows of its query.
#[derive(Clone)]
pub(super) enum Answer {
    /// No job has looked at it.
    Queued,
    /// It waits for this role.
    Awaits(String),
    /// The opened entry of each payment's table.
    Scored(Vec<f64>),
    /// Why it gets no scores.
    Failed(String),
}

/// Payments between one pair of banks, for which a caller waits.
pub(super) struct QueuedQuery {
    pub(super) banks: [Name; 2],
    pub(super) rows: Vec<PaymentQuery>,
    /// The accounts that the forest's ledger counts.
    pub(super) accounts: Vec<String>,
    /// Closed once the caller has given up.
    pub(super) answer: watch::Sender<Answer>,
}

/// The queries that no job has taken. They outlast a job that fails.
#[derive(Default)]
pub(super) struct QueryQueue {
    queries: Mutex<VecDeque<QueuedQuery>>,
    arrivals: watch::Sender<()>,
    /// Why the newest job has ended or not begun, until another serves.
    fault: Mutex<Option<String>>,
}

impl QueryQueue {
    /// Locks the queue, and drops the queries whose callers have given up, so that they spend no limit.
    fn lock(&self) -> MutexGuard<'_, VecDeque<QueuedQuery>> {
        let mut queries = self.queries.lock().unwrap_or_else(PoisonError::into_inner);
        queries.retain(|query| !query.answer.is_closed());
        queries
    }

    pub(super) fn add(&self, queries: Vec<QueuedQuery>) {
        self.lock().extend(queries);
        self.arrivals.send_replace(());
    }

    /// Removes the oldest query that `can_begin`.
    pub(super) fn take(&self, can_begin: impl Fn(&QueuedQuery) -> bool) -> Option<QueuedQuery> {
        let mut queries = self.lock();
        let place = queries.iter().position(can_begin)?;
        queries.remove(place)
    }

    pub(super) fn watch_arrivals(&self) -> watch::Receiver<()> {
        self.arrivals.subscribe()
    }

    pub(super) fn set_fault(&self, fault: Option<String>) {
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = fault;
    }

    /// Says what a query waits for that no job has looked at.
    pub(super) fn explain_wait(&self) -> String {
        match &*self.fault.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(fault) => format!("a new scoring job ({fault})"),
            None => "the aggregator".to_owned(),
        }
    }
}
