//! What the network prepares for a job: the rows of its training, and its queries.

use std::collections::BTreeMap;

use quorate_crypto::keys::Identity;
use quorate_models::internal::{ForestSeeds, ListedRows, find_sides};
use quorate_models::payments::record::Payment;
use quorate_protocols::pv4fad::forest::{BITS, CLASSES, ONE, PooledRule};
use quorate_protocols::pv4fad::network::{PaymentLayout, PaymentQuery, Reaching};
use quorate_protocols::pv4fad::{MAX_QUERY_ROWS, PaymentsJob, QueryAnswer};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::QueryLimits;
use rand_chacha::ChaCha20Rng;

use crate::error::PartyError;

/// The model version that a run trains.
pub(super) const VERSION: u32 = 0;

/// Returns the seeds of the network's forests, and the generator of its other choices. They follow
/// from its keys and the job, so that they are the same after a restart.
pub(super) fn draw_seeds(
    job: &PaymentsJob,
    identity: &Identity,
) -> Result<(ForestSeeds, ChaCha20Rng), PartyError> {
    if usize::from(job.class_bits) != BITS {
        return Err(PartyError::Config(format!("this build's forest has {BITS} class bits")));
    }
    Ok(ForestSeeds::draw(|domain| identity.derive_seed(domain, &job.id().0)))
}

/// The rows of a training, as the machine needs them. A scoring job has none.
pub(super) struct TrainingRows {
    pub(super) listed: ListedRows,
    pub(super) layout: PaymentLayout,
}

impl TrainingRows {
    pub(super) fn new(
        job: &PaymentsJob,
        identity: &Identity,
        listed: ListedRows,
    ) -> Result<Self, Rejection> {
        Ok(Self { layout: PaymentLayout::new(job, identity, VERSION, &listed.sides)?, listed })
    }
}

/// Payments between one pair of banks, by their positions.
pub(super) struct PlannedQuery {
    pub(super) banks: [Name; 2],
    pub(super) rows: Vec<usize>,
}

/// Groups payments into queries, whose positions are their numbers.
pub(super) fn group_queries<'a>(
    limits: QueryLimits,
    payments: impl Iterator<Item = (usize, &'a Payment)>,
) -> Result<Vec<PlannedQuery>, Rejection> {
    let mut pairs: BTreeMap<[Name; 2], Vec<usize>> = BTreeMap::new();
    for (row, payment) in payments {
        pairs.entry(find_sides(payment)?.banks).or_default().push(row);
    }
    let window = usize::try_from(limits.per_window).unwrap_or(usize::MAX);
    let most = MAX_QUERY_ROWS.min(window).max(1);
    let queries = pairs.iter().flat_map(|(banks, rows)| {
        rows.chunks(most).map(|rows| PlannedQuery { banks: banks.clone(), rows: rows.to_vec() })
    });
    Ok(queries.collect())
}

/// The payments of a query, as the job scores them.
pub(super) enum QueryRows {
    Open(Vec<PaymentQuery>),
    Strict(Vec<Reaching>, PooledRule),
}

/// Returns a payment with its `answer` for each pair of severities. No other function fills a table.
pub(super) fn tabulate(
    payment: &Payment,
    by_pair: [u64; CLASSES * CLASSES],
    answer: QueryAnswer,
) -> Result<PaymentQuery, Rejection> {
    let scores = by_pair.map(|score| answer.to_entry(score as f64 / ONE as f64)).to_vec();
    Ok(PaymentQuery { accounts: find_sides(payment)?.accounts, scores })
}
