//! Job files.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::schemes;
use quorate_crypto::sum::{Family, PadSuite, Ring};
use quorate_protocols::job::{AuthorityKey, Deadlines, MANIFEST_VERSION, Manifest, Privacy};
use quorate_protocols::masking;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{self, Name};
use quorate_protocols::workload::{
    AuditSpec, AverageSpec, BayesTable, BoostSpec, DEFAULT_CODE, EvaluateSpec, EvaluatedSpec,
    FairSpec, Fairness, JobTerms, PaymentsJobSpec, Robust, RobustSpec, StatsSpec, SumSpec,
    TrainSpec, TreeTable, TuneSpec, VerticalSpec, WORKLOAD_TABLES, Workload, WorkloadTable,
};
use serde::{Deserialize, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema as _, ToSchema};

use super::{PrivacyTable, ThresholdTable, defaults};
use crate::learn::identifiers::refuse_identifiers;

/// A job as its author writes it, in TOML or JSON. It has exactly one workload table.
///
/// The fields keep their released names, which are also the keys in serialized JSON. A job file can use the standard
/// names in [`RENAMED_KEYS`](super::RENAMED_KEYS) instead.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, remote = "Self")]
pub struct JobSpec {
    /// Title that people see. Limits: at most 200 bytes, no control characters.
    pub title: String,
    /// Encryption scheme. Default: `"pad"`. Limits: `"pad"`, `"rlwe"`, `"secagg-plus"`, `"ddh-mcfe"`, `"elgamal"` or
    /// `"paillier"`.
    #[serde(default = "defaults::scheme")]
    pub scheme: String,
    /// Cipher that generates the pads. Default: `"aes-256-ctr"`. Limits: `"aes-256-ctr"` or `"chacha20"`.
    #[serde(default = "defaults::suite")]
    pub suite: String,
    /// Size of a word of the sum, in bits. The job is rejected if a sum could overflow. Default: `64`. Limits: 32 or
    /// 64.
    #[serde(default = "defaults::ring")]
    pub ring: u32,
    /// Number of fractional bits in the fixed-point encoding of real numbers. Default: `24`. Limits: 0 to 40.
    #[serde(default = "defaults::frac_bits")]
    pub frac_bits: u8,
    /// Maximum absolute value of a real number. Larger numbers are clipped, but in an exact `[average]` they void the
    /// sum. Default: `64.0`. Limits: above 0; `clip` x 2^`frac_bits` from 1 to below 2^62.
    #[serde(default = "defaults::clip")]
    pub clip: f64,
    /// Maximum number of parties in a round. Limits: at most 1,024.
    pub max_parties: u32,
    /// Number of parties that must submit in a round. Default: all parties in `[average]`, `[boost]`, `[tune]` and with
    /// `robust.groups`, otherwise required. Limits: at most `max_parties`.
    #[serde(default)]
    pub quorum: u32,
    /// Minimum number of honest parties in every decrypted sum. Default: `2`. Limits: at least 2.
    #[serde(default = "defaults::k_min")]
    pub k_min: u32,
    /// Number of parties that may collude (c). Default: `0`.
    #[serde(default)]
    pub colluders: u32,
    /// Time that parties have to compute and submit in a round, in seconds. Default: `600.0`. Limits: above 0, at most
    /// 30 days.
    #[serde(default = "defaults::collect_seconds")]
    pub collect_seconds: f64,
    /// Time to wait for more parties after the minimum number of contributors has submitted, in seconds. Default:
    /// `5.0`. Limits: at most 30 days.
    #[serde(default = "defaults::grace_seconds")]
    pub grace_seconds: f64,
    /// Time after a round's deadline during which the authorities still approve its decryption, in seconds. Default:
    /// `600.0`. Limits: above 0, at most 30 days.
    #[serde(default = "defaults::key_seconds")]
    pub key_seconds: f64,
    /// Number of attempts at a round before the job fails. The job also waits this many times `round_timeout_seconds`
    /// for enough parties. Default: `8`. Limits: 1 to 65,535.
    #[serde(default = "defaults::max_attempts")]
    pub max_attempts: u16,
    /// Fraction of its rows that every party excludes from training to measure the model's quality. It is rounded to
    /// thousandths. Limits: 0.01 to 0.5; only with `[boost]`, or `[train]` without `steps`; not with `[privacy]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_out: Option<f64>,
    /// Trains a model that treats groups of people alike, for example `{ column = "sex", by = "weights" }`. Limits:
    /// only with `[train]`; not with `validation_fraction`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fair: Option<Fairness>,
    /// Limits the influence of parties that lie, for example `{ groups = 5 }`. Limits: only with `[train]`; not with
    /// `steps`, `validation_fraction` or `fair`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub robust: Option<Robust>,
    /// Differential privacy. Without this table, the sums are exact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub privacy: Option<PrivacyTable>,
    /// Key holders of a threshold scheme. Limits: only with the schemes `"elgamal"` and `"paillier"`.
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
    /// A workload in packed form, instead of a workload table. `quorate job create --from MODEL.json` writes it to
    /// continue a training, and `--audit` writes it to audit a model. Limits: at most 4 MiB.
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
        match workload {
            Workload::Sum { dim, rounds, max_abs } => {
                spec.sum = Some(SumSpec { dim, rounds, max_abs });
            }
            Workload::Train(train) => spec.train = Some(train),
            Workload::Evaluated(EvaluatedSpec { train, held_out_permille }) => {
                spec.held_out = Some(f64::from(held_out_permille) / 1000.0);
                spec.train = Some(train);
            }
            Workload::Fair(FairSpec { train, fair }) => {
                (spec.train, spec.fair) = (Some(train), Some(fair));
            }
            Workload::Robust(RobustSpec { train, robust }) => {
                (spec.train, spec.robust) = (Some(train), Some(robust));
            }
            Workload::Tree(tree) => spec.tree = Some(tree.into()),
            Workload::Bayes(bayes) => spec.bayes = Some(bayes.into()),
            Workload::Stats(stats) => spec.stats = Some(stats),
            Workload::Boost(boost) => {
                let share = f64::from(boost.held_out_permille) / 1000.0;
                spec.held_out = Some(share).filter(|share| *share > 0.0);
                spec.boost = Some(boost);
            }
            Workload::Tune(tune) => spec.tune = Some(tune),
            Workload::Evaluate(evaluate) => spec.evaluate = Some(evaluate),
            Workload::Audit(audit) => spec.audit = Some(audit),
            Workload::Vertical(vertical) => spec.vertical = Some(vertical),
            Workload::Payments(payments) => {
                (spec.scheme, spec.ring) = ("elgamal".to_owned(), 32);
                spec.payments = Some(payments);
            }
            Workload::Average(average) => {
                // A party that is away for a day is waited for.
                (spec.collect_seconds, spec.average) = (86_400.0, Some(average));
            }
            other => spec.next = Some(packed(&other)),
        }
        spec
    }

    /// Defaults, a floor of two, and no workload.
    fn bare(title: &str, parties: u32) -> Self {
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

    /// The manifest of a new job of these authorities, in any order; `salt` is fresh randomness.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the setting that is wrong.
    pub fn into_manifest(
        mut self,
        tenant: Name,
        aggregator: VerifyKey,
        mut authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        let bad = |why: String| Rejection::new(Code::BadManifest, why);
        let workload = self.take_workload()?;
        refuse_identifiers(&workload)?;
        let quorum = match self.quorum {
            0 if workload.is_of_all() || self.robust.is_some_and(|own| own.groups > 1) => {
                self.max_parties
            }
            0 => {
                return Err(bad(
                    "quorum is missing; set it to the number of parties that must submit"
                        .to_owned(),
                ));
            }
            quorum => quorum,
        };
        // Exact sums of second derivatives are of all parties, and of three or more.
        let allows_newton = quorum == self.max_parties
            && self.max_parties > self.colluders.saturating_add(2)
            && self.privacy.is_none()
            && (FixedPoint { frac_bits: self.frac_bits, clip: self.clip }) == DEFAULT_CODE;
        let held_out_permille = self.held_out_permille(&workload)?;
        let has_noise = self.privacy.is_some();
        let fair = self.fair.clone();
        let (parties, robust) = (self.max_parties, self.robust);
        let terms = JobTerms { parties, held_out_permille, has_noise, allows_newton, fair, robust };
        let workload = workload.settled(&terms);
        if self.robust.is_some() && !workload.is_robust() {
            let why = "robust requires averaged weights; use [train] without steps, validation_fraction and fair";
            return Err(bad(why.to_owned()));
        }
        if self.fair.is_some() && !workload.is_fair() {
            let why = "fair requires averaged weights; use [train] without validation_fraction, and measure the model with [evaluate]";
            return Err(bad(why.to_owned()));
        }
        let served = || schemes::all().iter().filter(|scheme| scheme.info().served);
        let proves_bound = self.scheme == BOUNDED_SCHEME;
        let name = if proves_bound { "pad" } else { self.scheme.as_str() };
        let named = schemes::by_name(name).filter(|scheme| {
            let info = scheme.info();
            info.served || (cfg!(feature = "testkit") && info.family == Family::Threshold)
        });
        let scheme = named.ok_or_else(|| {
            let known: Vec<&str> = served().map(|scheme| scheme.info().name).collect();
            bad(format!("scheme {:?} is unknown; choose one of: {}", self.scheme, known.join(", ")))
        })?;
        let suite = match self.suite.as_str() {
            "aes-256-ctr" => PadSuite::Aes256Ctr,
            "chacha20" => PadSuite::ChaCha20,
            other => {
                return Err(bad(format!(
                    "pad_cipher {other:?} is unknown; choose aes-256-ctr or chacha20"
                )));
            }
        };
        let ring = match self.ring {
            32 => Ring::Z32,
            64 => Ring::Z64,
            other => return Err(bad(format!("modulus_bits is {other}; it must be 32 or 64"))),
        };
        authorities.sort_by(|a, b| a.name.cmp(&b.name));
        let info = scheme.info();
        let openers = (info.family == Family::PairwiseMasking)
            .then(|| masking::openers(self.max_parties, self.colluders));
        // So many have to unmask a sum, whatever the quorum.
        let quorum = quorum.max(openers.map_or(0, |spec| spec.threshold));
        let (protocol, threshold) = match (info.family, self.threshold) {
            (Family::Threshold, table) => {
                if let [_, _, ..] = authorities.as_slice() {
                    return Err(bad(format!(
                        "scheme {} supports only one authority, but this aggregator uses {}; create the job on an aggregator \
                         with one authority",
                        info.name,
                        authorities.len()
                    )));
                }
                let floor = quorum.max(self.k_min.saturating_add(self.colluders));
                let mut table = table.unwrap_or_default();
                let protocol = match &workload {
                    Workload::Payments(spec) => {
                        // Every bank holds a share.
                        let banks = u32::try_from(spec.banks.len()).unwrap_or(u32::MAX);
                        table.holders = table.holders.or(Some(banks));
                        quorate_protocols::pv4fad::PROTOCOL_ID
                    }
                    _ => quorate_protocols::threshold::PROTOCOL_ID,
                };
                (protocol, Some(table.into_spec(floor, self.colluders)))
            }
            (Family::PairwiseMasking, None) => (masking::PROTOCOL_ID, openers),
            (_, Some(_)) => {
                let schemes = served().filter(|scheme| scheme.info().family == Family::Threshold);
                let names: Vec<&str> = schemes.map(|scheme| scheme.info().name).collect();
                return Err(bad(format!(
                    "[threshold]: scheme {} has no key holders; remove the table or choose one of: {}",
                    info.name,
                    names.join(", ")
                )));
            }
            (_, None) if proves_bound => (quorate_protocols::proved_bound::PROTOCOL_ID, None),
            (_, None) if matches!(workload, Workload::Vertical(_)) => {
                (quorate_protocols::fedv::PROTOCOL_ID, None)
            }
            (_, None) => (quorate_protocols::hybrid_alpha::PROTOCOL_ID, None),
        };
        let privacy = match self.privacy {
            Some(table) => Privacy::Noise(table.into_noise(&workload, self.frac_bits)?),
            None => Privacy::None,
        };
        let mut manifest = Manifest {
            version: MANIFEST_VERSION,
            tenant,
            title: self.title,
            salt,
            aggregator,
            authorities,
            protocol,
            scheme: info.id,
            suite,
            ring,
            code: FixedPoint { frac_bits: self.frac_bits, clip: self.clip },
            max_parties: self.max_parties,
            quorum,
            k_min: self.k_min,
            colluders: self.colluders,
            threshold,
            privacy,
            verified_sum: false,
            deadlines: Deadlines {
                collect_ms: millis("round_timeout_seconds", self.collect_seconds)?,
                grace_ms: millis("straggler_grace_seconds", self.grace_seconds)?,
                key_ms: millis("key_seconds", self.key_seconds)?,
                max_attempts: self.max_attempts,
            },
            workload,
        };
        // With two parties behind exact counts each would learn the rows of the other.
        let least = self.colluders.saturating_add(3);
        if manifest.shows_lone_party() && self.max_parties >= least {
            manifest.quorum = least;
        }
        manifest.check_new()?;
        Ok(manifest)
    }
}

impl JobSpec {
    /// Rejects a job whose schema names people or accounts, so that the schema need not be sent to find out.
    ///
    /// # Errors
    /// [`Code::BadManifest`], as [`refuse_identifiers`] has it. [`JobSpec::into_manifest`] reports all other faults.
    pub fn check_values(&self) -> Result<(), Rejection> {
        self.clone().take_workload().map_or(Ok(()), |workload| refuse_identifiers(&workload))
    }

    /// Takes the workload out, of which there is one.
    fn take_workload(&mut self) -> Result<Workload, Rejection> {
        let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
        let next = match &self.next {
            None => None,
            Some(packed) => {
                let bytes = URL_SAFE_NO_PAD.decode(packed).ok();
                match bytes.and_then(|bytes| wire::decode::<Workload>(&bytes).ok()) {
                    Some(next)
                        if next.continued().is_some()
                            || next.matches_names()
                            || next.scaling().is_some()
                            || matches!(next, Workload::FullAudit(_))
                            || has_newer_table(&next) =>
                    {
                        Some(next)
                    }
                    _ => {
                        return bad(
                            "next is not a packed workload that this version supports, or it exceeds 4 MiB; create it with `quorate job create --from MODEL.json`",
                        );
                    }
                }
            }
        };
        let tables = [
            self.sum.take().map(Workload::from),
            self.train.take().map(Workload::from),
            self.tree.take().map(Workload::from),
            self.bayes.take().map(Workload::from),
            self.vertical.take().map(Workload::Vertical),
            self.payments.take().map(Workload::Payments),
            self.average.take().map(Workload::from),
            self.stats.take().map(Workload::from),
            self.boost.take().map(Workload::from),
            self.tune.take().map(Workload::from),
            self.evaluate.take().map(Workload::from),
            self.audit.take().map(Workload::from),
            next,
        ];
        let mut workloads = tables.into_iter().flatten();
        match (workloads.next(), workloads.next()) {
            (Some(workload), None) => Ok(workload),
            _ => bad(&one_workload_required()),
        }
    }

    /// The share of rows that is held out, in thousandths.
    fn held_out_permille(&self, workload: &Workload) -> Result<Option<u16>, Rejection> {
        let Some(share) = self.held_out else { return Ok(None) };
        let cure = match workload.held_out_fault() {
            Some(cure) => cure,
            None if self.privacy.is_some() => "remove it or [privacy]",
            None if !(0.01..=0.5).contains(&share) => "choose a share from 0.01 to 0.5",
            None => {
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "from 10 to 500"
                )]
                return Ok(Some((share * 1000.0).round() as u16));
            }
        };
        let why = "validation_fraction requires averaged weights or boosted trees, without noise";
        Err(Rejection::new(Code::BadManifest, format!("{why}; {cure}")))
    }
}

/// The value of `scheme` that stands for `pad` with `prove_bound`. Aggregators from before that key reject it.
pub(super) const BOUNDED_SCHEME: &str = "pad-bounded";

/// Names of the fields of [`JobSpec`].
pub(super) static SPEC_FIELDS: LazyLock<Vec<String>> = LazyLock::new(|| match JobSpec::schema() {
    RefOr::T(Schema::Object(spec)) => spec.properties.into_keys().collect(),
    _ => Vec::new(),
});

/// Returns the workload tables that have no field in [`JobSpec`]. A [`JobSpec`] carries such a workload in `next`.
pub(super) fn newer_tables() -> impl Iterator<Item = &'static WorkloadTable> {
    WORKLOAD_TABLES.iter().filter(|table| !SPEC_FIELDS.iter().any(|field| field == table.key))
}

pub(super) fn has_newer_table(workload: &Workload) -> bool {
    newer_tables().any(|table| workload.table_key() == Some(table.key))
}

/// Returns the message for a job with no workload or with several.
pub(super) fn one_workload_required() -> String {
    let keys: Vec<&str> = WORKLOAD_TABLES.iter().map(|table| table.key).collect();
    format!("a job must have exactly one of [{}]", keys.join("], ["))
}

/// Returns a workload in packed form, for `next`.
pub(super) fn packed(workload: &Workload) -> String {
    URL_SAFE_NO_PAD.encode(wire::encode(workload))
}

/// Seconds, with fractions, as whole milliseconds; the manifest's own check bounds them.
fn millis(what: &str, seconds: f64) -> Result<u64, Rejection> {
    let ms = (seconds * 1000.0).round();
    if !(0.0..1e12).contains(&ms) {
        return Err(Rejection::new(
            Code::BadManifest,
            format!("{what} is {seconds}; it must be from 0 to 30 days"),
        ));
    }
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "whole, not negative and below 10^12"
    )]
    Ok(ms as u64)
}
