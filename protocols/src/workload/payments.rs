//! What a job of a payment network and its banks fixes about its forest and its queries.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{WorkloadDefinition, WorkloadError, real, within};
use crate::pv4fad::QueryAnswer;
use crate::pv4fad::forest::MAX_TREES;
use crate::wire::Name;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "A fraud forest that a payment network trains with its banks",
    python_class: "Payments",
    python_method: "payments",
    examples: &[example!("payments")],
    documentation: r#"
The job uses the PV4FAD protocol. Set `scheme = "elgamal"` and `modulus_bits = 32`, and set `max_parties` to the number
of banks plus one. `round_timeout_seconds` is the time that the network waits for a bank in each phase.

With `[privacy]`, the unit must be `record`, which here means one account. The mechanism must be `gaussian`, and
`privacy.clip` is not used.

A query returns one bit, the alert. With `exact = true`, it returns the score, which shows the severities of both accounts.

[Payments jobs](columns.md#payments-jobs) lists the columns of the files. `quorate data payments --out DIR` writes samples.

| `flag` | meaning | severity |
|---|---|---|
| 0 | none | clean |
| 1 | address changed | soft |
| 2 | recently opened | soft |
| 3 | dormant | soft |
| 4 | mismatch reported | soft |
| 5 | monitored | soft |
| 6 | suspended | hard |
| 7 | closed | hard |

A name that does not match and an unknown account also have the severity soft.
"#,
};

/// Most class bits of a side.
pub const MAX_CLASS_BITS: u16 = 7;
/// Most splits between a root and a leaf, so that a tree's cells have numbers of 16 bits.
const MAX_LEVELS: u16 = 12;
/// Most payments of one model version.
pub const MAX_PAYMENTS: u64 = 1 << 24;
/// Most payments that all queries of a job have together: the authority keeps the id of each.
pub const MAX_QUERIED: u64 = 1 << 20;
/// Most payments that all jobs of a kept forest query together.
const MAX_LIFETIME_QUERIED: u64 = 1 << 40;
/// Rows of one part of a join list: lists are padded to whole parts.
pub const PART_ROWS: u16 = 1024;

/// How often the network may ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QueryLimits {
    /// Maximum number of payments that are scored in the whole job, or in a kept forest's life. Limits: at most 2^20; a
    /// kept forest may have 2^40 if its banks agree (`quorate party --max-queries`).
    pub total: u64,
    /// Maximum number of payments that are scored in one window.
    pub per_window: u32,
    /// Length of a window, in milliseconds. Limits: at least 1.
    pub window_ms: u64,
    /// Maximum number of queries about one account at its bank.
    pub per_account: u32,
}

/// Table `[payments]` of a job: a forest that a payment network trains with its banks.
///
/// Floor, colluders, noise and holders are the job's own settings: every bank holds a share of the key,
/// and `max_parties` is the number of banks and the network.
///
/// ```toml
/// [payments]
/// network = "network"
/// banks = ["bank01", "bank02", "bank03"]
/// trees = 50
/// depth = 6
/// rows_per_account = 2
/// max_rows = 1000000
/// queries = { total = 100000, per_window = 5000, window_ms = 3600000, per_account = 1000 }
/// ```
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(remote = "Self", deny_unknown_fields)]
#[schema(as = PvSpec)]
pub struct PaymentsJobSpec {
    /// Name of the payment network.
    pub network: Name,
    /// Names of the banks. Each bank holds a share of the key, in this order. Limits: sorted, at most 64.
    pub banks: Vec<Name>,
    /// Number of severities of an account in addition to "clean". Default: `2`. Limits: 1 to 7; `quorate party`
    /// requires 2.
    #[serde(default = "class_bits")]
    pub class_bits: u16,
    /// Number of trees in the forest. Limits: 1 to 1,130; `trees` x 2^(`depth` + 1) x `class_bits` at most 60,000.
    pub trees: u16,
    /// Number of splits between a root and a leaf. Limits: 1 to 12.
    pub depth: u16,
    /// Number of rows in one part of a join list. Default: `1024`. Limits: 1,024; smaller values are for tests.
    #[serde(default = "part_rows")]
    pub part_rows: u16,
    /// Maximum number of payments of one account that count in training, as sender and receiver together (K). 0 selects
    /// the method by accounts, in which `trees` and `depth` shape the network's own forest. Limits: 0 only with `versions = 0`.
    pub rows_per_account: u32,
    /// Maximum number of payments that one model version is trained on. Limits: 1 to 2^24.
    pub max_rows: u64,
    /// Maximum number of model versions. `quorate party` trains one, on the first 21 days. With 0, it trains on all
    /// labelled payments instead, scores the others, and keeps the forest for `quorate job create --predict`.
    /// Default: `1`. Limits: at most 1 without noise; not 0 with `strict`.
    #[serde(default = "versions")]
    pub versions: u32,
    /// Limits on the queries of the network.
    pub queries: QueryLimits,
    /// Whether the leaf tables stay encrypted. A query then reveals pooled counts of one class, and so a score. Default: `false`.
    /// Limits: only with `exact = true`; `max_rows` x `trees`, plus all noise, at most 2^31.
    #[serde(default)]
    pub strict: bool,
    /// Probability from which a payment is an alert. A query returns only that bit. Default: `0.2`, or scores with
    /// `exact = true`. Limits: 10^-6 to 1 - 10^-6; not with `exact = true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert_at: Option<f64>,
}

const fn class_bits() -> u16 {
    2
}

const fn part_rows() -> u16 {
    PART_ROWS
}

const fn versions() -> u32 {
    1
}

impl PaymentsJobSpec {
    /// Cells of a tree: a leaf with a label each.
    #[must_use]
    pub const fn cells(&self) -> u16 {
        2u16.saturating_mul(1u16.unbounded_shl(self.depth as u32))
    }

    /// Whether the job names this party.
    #[must_use]
    pub fn names(&self, party: &Name) -> bool {
        *party == self.network || self.banks.contains(party)
    }

    /// Returns what a query opens, in a job without a key holder.
    #[must_use]
    pub fn answer(&self) -> QueryAnswer {
        self.alert_at.map_or(QueryAnswer::Score, QueryAnswer::AlertAt)
    }

    pub(super) fn tells(&self) -> String {
        let answers = match self.alert_at {
            Some(threshold) => format!("whether the scores of payments reach {threshold}"),
            None if self.find_key_holder().is_some() => "labels of payments".to_owned(),
            None => "scores of payments".to_owned(),
        };
        if self.only_scores() {
            return format!("{answers}, within the limits of an earlier training");
        }
        let later = if self.has_kept_forest() { ", also in later jobs" } else { "" };
        if self.is_by_accounts() {
            return format!("counts of flagged payers and payees, and {answers}{later}");
        }
        format!(
            "row counts by severity in the leaves of {} trees, and {answers}{later}",
            self.trees
        )
    }

    /// Refuses anything out of bounds, so that later code need not check again.
    ///
    /// # Errors
    /// [`WorkloadError`] naming the first offending setting.
    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        let distinct: BTreeSet<&Name> = self.banks.iter().chain([&self.network]).collect();
        if distinct.len() != self.banks.len().saturating_add(1)
            || !self.banks.is_sorted_by(|a, b| a < b)
        {
            return Err(WorkloadError::Parties(
                "banks must be distinct, sorted by name, and none of them the network",
            ));
        }
        within("class_bits", self.class_bits.into(), 1, MAX_CLASS_BITS.into())?;
        if self.strict && self.has_kept_forest() {
            return Err(WorkloadError::Parties(
                "a strict forest ends with its job's key, so it cannot be kept; remove versions",
            ));
        }
        if let Some(threshold) = self.alert_at {
            real("alert_at", threshold, 1e-6, 1.0 - 1e-6)?;
            if self.strict || self.find_key_holder().is_some() {
                return Err(WorkloadError::Parties(
                    "a strict job opens counts, and a key holder opens the labels of `quorate-tfhe network \
                     --threshold`; remove alert_at",
                ));
            }
        }
        if self.only_scores() {
            within("depth", self.depth.into(), 0, self.banks.len() as u64)?;
        } else {
            let most_trees = if self.is_by_accounts() { MAX_TREES } else { u16::MAX.into() };
            within("trees", self.trees.into(), 1, most_trees.into())?;
            within("depth", self.depth.into(), 1, MAX_LEVELS.into())?;
            let least_rows = (!self.is_by_accounts()).into();
            within("rows_per_account", self.rows_per_account.into(), least_rows, u32::MAX.into())?;
            within("max_rows", self.max_rows, 1, MAX_PAYMENTS)?;
        }
        within("part_rows", self.part_rows.into(), 1, PART_ROWS.into())?;
        let most = if self.has_kept_forest() { MAX_LIFETIME_QUERIED } else { MAX_QUERIED };
        within("queries.total", self.queries.total, 0, most)?;
        within("queries.window_ms", self.queries.window_ms, 1, u64::MAX)
    }
}
