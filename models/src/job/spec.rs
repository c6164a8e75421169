//! Job files.

use quorate_protocols::workload::{
    AuditSpec, AverageSpec, BayesTable, BoostSpec, EvaluateSpec, EvaluatedSpec, FairSpec, Fairness,
    PaymentsJobSpec, Robust, RobustSpec, StatsSpec, SumSpec, TrainSpec, TreeTable, TuneSpec,
    VerticalSpec, Workload,
};
use serde::Serialize;
use utoipa::ToSchema;

use super::defaults;
use super::tables::{PrivacyTable, ThresholdTable};
use crate::legacy::carried::pack_workload;

/// A job as its author writes it, in TOML or JSON. It has exactly one workload table.
///
/// The fields keep their released names, which are also the keys in serialized JSON. A job file can
/// use the standard names in [`RENAMED_KEYS`](super::RENAMED_KEYS) instead.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JobSpec {
    /// Title that people see. Limits: at most 200 bytes, no control characters.
    pub title: String,
    /// Encryption scheme. Default: `"pad"`. Limits: `"pad"`, `"rlwe"`, `"secagg-plus"`,
    /// `"ddh-mcfe"`, `"elgamal"` or `"paillier"`.
    #[serde(default = "defaults::scheme")]
    pub scheme: String,
    /// Cipher that generates the pads. Default: `"aes-256-ctr"`. Limits: `"aes-256-ctr"` or
    /// `"chacha20"`.
    #[serde(default = "defaults::suite")]
    pub suite: String,
    /// Size of a word of the sum, in bits. The job is rejected if a sum could overflow. Default:
    /// `64`. Limits: 32 or 64.
    #[serde(default = "defaults::ring")]
    pub ring: u32,
    /// Number of fractional bits in the fixed-point encoding of real numbers. Default: `24`.
    /// Limits: 0 to 40.
    #[serde(default = "defaults::frac_bits")]
    pub frac_bits: u8,
    /// Maximum absolute value of a real number. Larger numbers are clipped, but in an exact
    /// `[average]` they void the sum. Default: `64.0`. Limits: above 0; `clip` x 2^`frac_bits` from
    /// 1 to below 2^62.
    #[serde(default = "defaults::clip")]
    pub clip: f64,
    /// Maximum number of parties in a round. Limits: at most 1,024.
    pub max_parties: u32,
    /// Number of parties that must submit in a round. Default: all parties in `[average]`,
    /// `[boost]`, `[tune]` and with `robust.groups`, otherwise required. Limits: at most
    /// `max_parties`.
    #[serde(default)]
    pub quorum: u32,
    /// Minimum number of honest parties in every decrypted sum. Default: `2`. Limits: at least 2.
    #[serde(default = "defaults::k_min")]
    pub k_min: u32,
    /// Number of parties that may collude (c). Default: `0`.
    #[serde(default)]
    pub colluders: u32,
    /// Time that parties have to compute and submit in a round, in seconds. Default: `600.0`.
    /// Limits: above 0, at most 30 days.
    #[serde(default = "defaults::collect_seconds")]
    pub collect_seconds: f64,
    /// Time to wait for more parties after the minimum number of contributors has submitted, in
    /// seconds. Default: `5.0`. Limits: at most 30 days.
    #[serde(default = "defaults::grace_seconds")]
    pub grace_seconds: f64,
    /// Time after a round's deadline during which the authorities still approve its decryption, in
    /// seconds. Default: `600.0`. Limits: above 0, at most 30 days.
    #[serde(default = "defaults::key_seconds")]
    pub key_seconds: f64,
    /// Number of attempts at a round before the job fails. The job also waits this many times
    /// `round_timeout_seconds` for enough parties. Default: `8`. Limits: 1 to 65,535.
    #[serde(default = "defaults::max_attempts")]
    pub max_attempts: u16,
    /// Fraction of its rows that every party excludes from training to measure the model's quality.
    /// It is rounded to thousandths. Limits: 0.01 to 0.5; only with `[boost]`, or `[train]` without
    /// `steps`; with `[privacy]`, only for private trees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_out: Option<f64>,
    /// Trains a model that treats groups of people alike, for example
    /// `{ column = "sex", by = "weights" }`. Limits: only with `[train]`; not with
    /// `validation_fraction`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fair: Option<Fairness>,
    /// Limits the influence of parties that lie, for example `{ groups = 5 }`. Limits: only with
    /// `[train]`; not with `steps`, `validation_fraction` or `fair`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub robust: Option<Robust>,
    /// Differential privacy. Without this table, the sums are exact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub privacy: Option<PrivacyTable>,
    /// Key holders of a threshold scheme. Limits: only with the schemes `"elgamal"` and
    /// `"paillier"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<ThresholdTable>,
    /// Sums of integer vectors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum: Option<SumSpec>,
    /// Training of a model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub train: Option<TrainSpec>,
    /// A decision tree.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tree: Option<TreeTable>,
    /// Naive Bayes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bayes: Option<BayesTable>,
    /// A linear model over columns that different parties hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vertical: Option<VerticalSpec>,
    /// A forest that a payment network trains with its banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentsJobSpec>,
    /// Weighted means of real vectors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub average: Option<AverageSpec>,
    /// Statistics of a table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stats: Option<StatsSpec>,
    /// Boosted trees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boost: Option<BoostSpec>,
    /// The best settings of a training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tune: Option<TuneSpec>,
    /// How a finished model does on other rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evaluate: Option<EvaluateSpec>,
    /// Whether models give away who was in their training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<AuditSpec>,
    /// A workload in packed form, instead of a workload table.
    /// `quorate job create --from MODEL.json` writes it to continue a training, and `--audit`
    /// writes it to audit a model. Limits: at most 4 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl JobSpec {
    /// A job that sums one vector of `dim` integers of magnitude at most `max_abs`.
    #[must_use]
    pub fn of_sum(title: &str, parties: u32, table: SumSpec) -> Self {
        Self { sum: Some(table), ..Self::bare(title, parties) }
    }

    /// A job that trains a model.
    #[must_use]
    pub fn of_training(title: &str, parties: u32, table: TrainSpec) -> Self {
        Self { train: Some(table), ..Self::bare(title, parties) }
    }

    /// A job that averages real vectors of all parties, and waits a day for one that is away.
    #[must_use]
    pub fn of_average(title: &str, parties: u32, table: AverageSpec) -> Self {
        Self::of_workload(title, parties, table.into())
    }

    /// A job of any workload with defaults and a floor of two.
    #[must_use]
    pub fn of_workload(title: &str, parties: u32, workload: Workload) -> Self {
        let mut spec = Self::bare(title, parties);
        if workload.is_newton() || workload.is_of_all() {
            spec.quorum = parties;
        }
        let workload = match workload {
            Workload::Evaluated(EvaluatedSpec { train, held_out_permille }) => {
                spec.held_out = Some(f64::from(held_out_permille) / 1000.0);
                train.into()
            }
            Workload::Fair(FairSpec { train, fair }) => {
                spec.fair = Some(fair);
                train.into()
            }
            Workload::Robust(RobustSpec { train, robust }) => {
                spec.robust = Some(robust);
                train.into()
            }
            other => other,
        };
        match &workload {
            Workload::Boost(trees) if trees.held_out_permille > 0 => {
                spec.held_out = Some(f64::from(trees.held_out_permille) / 1000.0);
            }
            Workload::Payments(_) => (spec.scheme, spec.ring) = ("elgamal".to_owned(), 32),
            // A round waits a day for a party that is away.
            Workload::Average(_) => spec.collect_seconds = 86_400.0,
            _ => {}
        }
        spec.with_table(workload)
    }

    /// Returns the job with a workload in its table, or in `next` if it has none here.
    pub(crate) fn with_table(mut self, workload: Workload) -> Self {
        match workload {
            Workload::Sum { dim, rounds, max_abs } => {
                self.sum = Some(SumSpec { dim, rounds, max_abs })
            }
            Workload::Train(train) => self.train = Some(train),
            Workload::Tree(tree) => self.tree = Some(tree.into()),
            Workload::Bayes(bayes) => self.bayes = Some(bayes.into()),
            Workload::Vertical(vertical) => self.vertical = Some(vertical),
            Workload::Payments(payments) => self.payments = Some(payments),
            Workload::Average(average) => self.average = Some(average),
            Workload::Stats(stats) => self.stats = Some(stats),
            Workload::Boost(boost) => self.boost = Some(boost),
            Workload::Tune(tune) => self.tune = Some(tune),
            Workload::Evaluate(evaluate) => self.evaluate = Some(evaluate),
            Workload::Audit(audit) => self.audit = Some(audit),
            other => self.next = Some(pack_workload(&other)),
        }
        self
    }

    /// Defaults, a floor of two, and no workload.
    pub(crate) fn bare(title: &str, parties: u32) -> Self {
        Self {
            title: title.to_owned(),
            scheme: defaults::scheme(),
            suite: defaults::suite(),
            ring: defaults::ring(),
            frac_bits: defaults::frac_bits(),
            clip: defaults::clip(),
            max_parties: parties,
            quorum: defaults::k_min(),
            k_min: defaults::k_min(),
            colluders: 0,
            collect_seconds: defaults::collect_seconds(),
            grace_seconds: defaults::grace_seconds(),
            key_seconds: defaults::key_seconds(),
            max_attempts: defaults::max_attempts(),
            held_out: None,
            fair: None,
            robust: None,
            privacy: None,
            threshold: None,
            sum: None,
            train: None,
            tree: None,
            bayes: None,
            vertical: None,
            payments: None,
            average: None,
            stats: None,
            boost: None,
            tune: None,
            evaluate: None,
            audit: None,
            next: None,
        }
    }
}
