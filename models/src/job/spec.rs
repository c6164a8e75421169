//! Defines a job as its author writes it, in a file, in flags, in Python or in a request.

use std::collections::BTreeMap;

use quorate_protocols::json::JobRequest;
// The list of workloads names the types of their tables.
use quorate_protocols::workload::*;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::defaults;
use super::packed::pack_workload;
use super::tables::{PrivacyTable, ThresholdTable};
use super::trees_draft::{TreesDraft, TuneDraft};
use crate::rows::expected::Expectations;

/// Defines [`JobSpec`] with the listed workload tables.
macro_rules! define_spec {
    ($($key:ident: $table:ty,)*) => {
        /// A job as its author writes it, in TOML or JSON. It has exactly one workload table.
        ///
        /// The aggregator chooses the defaults that depend on other keys or on its authorities.
        // The struct is flat because `#[serde(flatten)]` loses the lines of errors.
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
        #[serde(deny_unknown_fields, expecting = "the keys of a job")]
        pub struct JobSpec {
            /// Title that people see. Limits: at most 200 bytes, no control characters.
            pub title: String,
            /// Encryption scheme. Default: `"pad"`. Limits: `"pad"`, `"rlwe"`, `"secagg-plus"`,
            /// `"ddh-mcfe"`, `"elgamal"` or `"paillier"`.
            #[serde(default = "defaults::scheme")]
            pub scheme: String,
            /// Cipher that generates the pads. Default: `"aes-256-ctr"`. Limits: `"aes-256-ctr"` or
            /// `"chacha20"`.
            #[serde(default = "defaults::pad_cipher")]
            pub pad_cipher: String,
            /// Size of a word of the sum, in bits. The job is rejected if a sum could overflow. Default:
            /// `64`. Limits: 32 or 64.
            #[serde(default = "defaults::modulus_bits")]
            pub modulus_bits: u32,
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
            #[serde(default = "defaults::round_timeout_seconds")]
            pub round_timeout_seconds: f64,
            /// Time to wait for more parties after the minimum number of contributors has submitted, in
            /// seconds. Default: `5.0`. Limits: at most 30 days.
            #[serde(default = "defaults::straggler_grace_seconds")]
            pub straggler_grace_seconds: f64,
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
            pub validation_fraction: Option<f64>,
            /// Trains a model that treats groups of people alike, for example
            /// `{ column = "sex", by = "weights" }`. Limits: only with `[train]`; not with
            /// `validation_fraction`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub fair: Option<Fairness>,
            /// Limits the influence of parties that lie, for example `{ groups = 5 }`. Limits: only with
            /// `[train]`; not with `steps`, `validation_fraction` or `fair`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub robust: Option<Robust>,
            /// Differential privacy. Default: epsilon 4, unless the job is sealed or exact, or sums vectors.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub privacy: Option<PrivacyTable>,
            /// Key holders of a threshold scheme. Limits: only with the schemes `"elgamal"` and
            /// `"paillier"`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub threshold: Option<ThresholdTable>,
            /// Version of the file format. Default: 2. Limits: 2.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub format: Option<u32>,
            /// Whether boosted trees are sealed instead of private. No server sees their sums, but a member who invents rows
            /// can rebuild frauds. Each owner must consent. Default: false. Limits: only with `[boost]`, best splits, the
            /// scheme `pad`, 64 bits, and at least two authorities.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub sealed: Option<bool>,
            /// Whether the job has no noise, so that its results can show single rows. Each owner must consent. Default:
            /// false. Limits: not with `sealed` or `shared_noise`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub exact: Option<bool>,
            /// Whether each party adds only a share of the noise, so that epsilon holds only if at most `colluders` members
            /// collude. Each owner must consent. Default: true with `secagg-plus`, `elgamal` and `paillier`, and for vectors.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub shared_noise: Option<bool>,
            /// The positive class, such as `"fraud"`, to which alerts, precision and recall refer. You can
            /// also set it in the schema. Default: chosen by name, otherwise the last class. Limits: one of
            /// two classes.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub positive: Option<String>,
            /// Whether the parties match the arrays and columns of their vectors by name. Python parties then sort them by
            /// name. Without noise, different names or shapes are an error, and a party that submits a file counts as one flat
            /// array. Default: false in a job file, true in the Python classes. Limits: only with `[sum]` and `[average]`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub match_names: Option<bool>,
            /// Whether each party must prove that its vector is within the job's bound, such as `robust.clip`. A party that
            /// sends more than twice the bound is excluded and named. Default: true with the scheme `pad` and `robust` without
            /// groups, otherwise false. Limits: only with the scheme `pad`, and with `robust`, Gaussian noise for the unit
            /// `party`, `[stats]`, or exact counts.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub prove_bound: Option<bool>,
            /// Public `mean` and `deviation` of each numeric column, in the column's unit, such as `{ age = { mean = 40,
            /// deviation = 12 } }`. Dates count as days since 1970-01-01. The training then has no round for means and
            /// variances, in which one party could ruin the model. `quorate schema scaling` prints the values for a table.
            /// Limits: only with `robust` without groups; all numeric columns and no others; `mean` within the column's range;
            /// `deviation` from 2^-24 to 2^24 times half the width of that range.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub scaling: Option<BTreeMap<String, ColumnScaling>>,
            /// Numeric columns with which the score of boosted trees must not fall (1) or rise (-1), such as `{ amount = 1, age
            /// = -1 }`. Limits: only with `[boost]` or `[tune.boost]`, and two classes or a numeric target.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub monotone: Option<BTreeMap<String, i8>>,
            /// Column of dates, timestamps or rising numbers. Each party validates on its newest rows instead of random ones.
            /// The column need not be in the schema. Limits: only with `[boost]` or `[tune.boost]`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub validation_date: Option<String>,
            /// Version of the rules of a vertical job. With 2, identifiers follow the [current
            /// rule](data.md#matching-identifiers), and a linear model with one output ends in the label holder's stacked
            /// model. With 3, the batches of a linear model also grow with the rows, and trees try every column first. With 4,
            /// blanks in an identifier do not count. 5 is 4 with batches that keep their size. Default: 5 if the job sets
            /// `batch`, otherwise 4. Limits: 1 to 5; only with `[vertical]`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub vertical_edition: Option<u8>,
            /// The `sign`, `gaps` and `typical` of each column, such as `{ amount = { sign = "positive" } }`. The model stores them, and
            /// [every scorer](models.md#broken-input) compares them. Default: those of the schema, or of the model that the job continues.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[schema(value_type = Option<Object>)]
            pub expected: Option<Expectations>,
            /// A workload in packed form, instead of a workload table.
            /// `quorate job create --from MODEL.json` writes it to continue a training, and `--audit`
            /// writes it to audit a model. Limits: at most 4 MiB.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub next: Option<String>,
            $(
                /// A workload table.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                #[schema(value_type = Option<Object>)]
                pub $key: Option<$table>,
            )*
        }

        impl JobSpec {
            /// Takes all workloads out, except one in `next`.
            pub(super) fn take_workloads(&mut self) -> impl Iterator<Item = Workload> + use<> {
                [$(self.$key.take().map(Workload::from),)*].into_iter().flatten()
            }
        }
    };
}

/// Collects the tables of all workloads. Those with boosted trees must show which keys are omitted.
macro_rules! collect_tables {
    ([$($done:tt)*]) => { define_spec! { $($done)* } };
    ([$($done:tt)*] boost $table:ty, $($rest:tt)*) => { collect_tables! { [$($done)* boost: TreesDraft,] $($rest)* } };
    ([$($done:tt)*] tune $table:ty, $($rest:tt)*) => { collect_tables! { [$($done)* tune: TuneDraft,] $($rest)* } };
    ([$($done:tt)*] $key:ident $table:ty, $($rest:tt)*) => { collect_tables! { [$($done)* $key: $table,] $($rest)* } };
    ($(
        $variant:ident($spec:ty) is $kind:ident, $input:ident
        $(in $key:ident($table:ty))? $(mod $module:ident($module_table:ty))?;
    )*) => {
        collect_tables! { [sum: SumSpec,] $($($key $table,)? $($module $module_table,)?)* }
    };
}

quorate_protocols::list_workloads!(collect_tables);

impl JobRequest for JobSpec {}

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
                spec.validation_fraction = Some(f64::from(held_out_permille) / 1000.0);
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
                spec.validation_fraction = Some(f64::from(trees.held_out_permille) / 1000.0);
            }
            Workload::Payments(_) => (spec.scheme, spec.modulus_bits) = ("elgamal".to_owned(), 32),
            // A round waits a day for a party that is away.
            Workload::Average(_) => spec.round_timeout_seconds = 86_400.0,
            _ => {}
        }
        spec.with_table(workload)
    }

    /// Returns the job with a workload in its table, or in `next` if it has none here.
    fn with_table(mut self, workload: Workload) -> Self {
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
            Workload::Boost(boost) => self.boost = Some(boost.into()),
            Workload::Tune(tune) => self.tune = Some(tune.into()),
            Workload::Evaluate(evaluate) => self.evaluate = Some(evaluate),
            Workload::Audit(audit) => self.audit = Some(audit),
            Workload::Compare(compare) => self.compare = Some(compare),
            other => self.next = Some(pack_workload(&other)),
        }
        self
    }

    /// Defaults, a floor of two, and no workload.
    fn bare(title: &str, parties: u32) -> Self {
        Self {
            title: title.to_owned(),
            scheme: defaults::scheme(),
            pad_cipher: defaults::pad_cipher(),
            modulus_bits: defaults::modulus_bits(),
            frac_bits: defaults::frac_bits(),
            clip: defaults::clip(),
            max_parties: parties,
            quorum: defaults::k_min(),
            k_min: defaults::k_min(),
            round_timeout_seconds: defaults::round_timeout_seconds(),
            straggler_grace_seconds: defaults::straggler_grace_seconds(),
            key_seconds: defaults::key_seconds(),
            max_attempts: defaults::max_attempts(),
            ..Self::default()
        }
    }
}
