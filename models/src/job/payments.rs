//! Makes the table `[payments]` of a job from a few settings.

use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    MAX_PAYMENTS, MAX_QUERIED, PART_ROWS, PaymentsJobSpec, QueryLimits, Workload,
};

use super::{JobSpec, ThresholdTable};
use crate::payments::model::{DEPTH, TREES};
use crate::payments::random_forest::Growth;
use crate::payments::reference::plaintext::MOST_ROWS;

/// The default limits on queries, besides the total.
const PER_HOUR: u32 = 100_000;
const PER_ACCOUNT: u32 = 1000;

/// What the creator of a payments training has chosen.
#[derive(Clone, Copy, Debug, Default)]
pub struct PaymentsRequest {
    /// Whether it is the paper's forest, instead of the method by accounts.
    pub is_forest: bool,
    pub trees: Option<u32>,
    pub max_rows: Option<u64>,
    pub max_queries: Option<u64>,
    pub max_account_queries: Option<u32>,
    pub has_noise: bool,
}

/// Returns a training that keeps its forest. The manifest checks the limits of each value.
#[must_use]
pub fn plan_payments(
    network: Name,
    mut banks: Vec<Name>,
    request: PaymentsRequest,
) -> PaymentsJobSpec {
    banks.sort_unstable();
    let narrow = |value: u32| u16::try_from(value).unwrap_or(u16::MAX);
    let own = Growth::standard(0, 0);
    let (trees, depth) = if request.is_forest { (TREES, DEPTH) } else { (own.trees, own.depth) };
    let spec = PaymentsJobSpec {
        network,
        banks,
        class_bits: 2,
        trees: narrow(request.trees.unwrap_or(trees).max(1)),
        depth: narrow(depth),
        part_rows: PART_ROWS,
        rows_per_account: if request.has_noise { MOST_ROWS.get() } else { u32::MAX },
        max_rows: request.max_rows.unwrap_or(MAX_PAYMENTS),
        versions: 1,
        queries: QueryLimits {
            total: request.max_queries.unwrap_or(MAX_QUERIED),
            per_window: PER_HOUR,
            window_ms: 3_600_000,
            per_account: request.max_account_queries.unwrap_or(PER_ACCOUNT),
        },
        strict: false,
    };
    if request.is_forest { spec.keep_forest() } else { spec.count_by_accounts() }
}

/// Returns the scoring job `spec` on the terms of its forest's `training`.
#[must_use]
pub fn plan_scoring(title: &str, training: &Manifest, spec: PaymentsJobSpec) -> JobSpec {
    let parties = u32::try_from(spec.banks.len() + 1).unwrap_or(u32::MAX);
    let threshold = training.threshold.map(|holding| holding.threshold);
    JobSpec {
        quorum: training.quorum,
        k_min: training.k_min,
        colluders: training.colluders,
        threshold: Some(ThresholdTable { holders: None, threshold }),
        ..JobSpec::of_workload(title, parties, Workload::Payments(spec))
    }
}
