//! What the network prepares for a job: the rows of its training, and its queries.

use std::collections::BTreeMap;

use quorate_crypto::keys::Identity;
use quorate_models::internal::{ForestSeeds, ForestTraining};
use quorate_protocols::internal::find_test_seed;
use quorate_protocols::pv4fad::forest::{BITS, CLASSES, ONE, PooledRule};
use quorate_protocols::pv4fad::messages::Account;
use quorate_protocols::pv4fad::network::{
    CellAssignment, PaymentLayout, PaymentQuery, PaymentSides, Reaching,
};
use quorate_protocols::pv4fad::{MAX_QUERY_ROWS, PaymentsJob};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::super::PartyError;
use crate::payments::bank_name;
use crate::payments::record::Payment;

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
    let seed = |domain| {
        find_test_seed(domain, "network", 0)
            .unwrap_or_else(|| identity.derive_seed(domain, &job.id().0))
    };
    let mut rng = ChaCha20Rng::from_seed(*seed("quorate/pv-model/1").expose());
    let seeds = ForestSeeds { joint: *seed("quorate/pv-forest/1").expose(), alone: rng.next_u64() };
    Ok((seeds, rng))
}

/// The training payments, as the machine needs them.
pub(super) struct TrainingRows {
    pub(super) payments: Vec<PaymentSides>,
    pub(super) layout: PaymentLayout,
    /// The cell in each tree, payment by payment.
    cells: Vec<u16>,
    trees: usize,
}

impl TrainingRows {
    /// Returns the rows of a `training` on `all`. A scoring job has none.
    pub(super) fn new(
        job: &PaymentsJob,
        identity: &Identity,
        training: Option<&ForestTraining>,
        all: &[Payment],
    ) -> Result<Self, Rejection> {
        let (mut payments, mut cells) = (Vec::new(), Vec::new());
        if let Some(ForestTraining { sample, columns, forest, .. }) = training {
            for row in sample.training.iter().copied() {
                payments.push(find_sides(&all[row])?);
                let label = u16::from(sample.labels[row]);
                let leaves = forest.leaves(columns.row(row));
                cells.extend(leaves.map(|leaf| 2 * u16::try_from(leaf).unwrap_or(0) + label));
            }
        }
        let layout = PaymentLayout::new(job, identity, VERSION, &payments)?;
        Ok(Self { payments, layout, cells, trees: job.trees.into() })
    }
}

impl CellAssignment for TrainingRows {
    fn cell(&self, tree: u16, payment: usize) -> u16 {
        self.cells.get(payment * self.trees + usize::from(tree)).copied().unwrap_or(0)
    }
}

pub(super) fn find_sides(payment: &Payment) -> Result<PaymentSides, Rejection> {
    let account =
        |account: &str, name: &str| Account { account: account.into(), name: name.into() };
    Ok(PaymentSides {
        banks: [bank_name(&payment.sender_bank)?, bank_name(&payment.receiver_bank)?],
        accounts: [
            account(&payment.ordering_account, ""),
            account(&payment.beneficiary_account, &payment.beneficiary_name),
        ],
    })
}

/// Payments between one pair of banks, by their positions.
pub(super) struct PlannedQuery {
    pub(super) banks: [Name; 2],
    pub(super) rows: Vec<usize>,
}

/// Groups payments into queries, whose positions are their numbers.
pub(super) fn group_queries<'a>(
    job: &PaymentsJob,
    payments: impl Iterator<Item = (usize, &'a Payment)>,
) -> Result<Vec<PlannedQuery>, Rejection> {
    let mut pairs: BTreeMap<[Name; 2], Vec<usize>> = BTreeMap::new();
    for (row, payment) in payments {
        pairs.entry(find_sides(payment)?.banks).or_default().push(row);
    }
    let window = usize::try_from(job.queries.per_window).unwrap_or(usize::MAX);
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

/// Returns a payment with its score for each pair of severities, which is that of the greater one.
pub(super) fn tabulate(
    payment: &Payment,
    by_class: [u64; CLASSES],
) -> Result<PaymentQuery, Rejection> {
    let pairs = (0..CLASSES).flat_map(|a| (0..CLASSES).map(move |b| by_class[a.max(b)]));
    let scores = pairs.map(|score| score as f64 / ONE as f64).collect();
    Ok(PaymentQuery { accounts: find_sides(payment)?.accounts, scores })
}
