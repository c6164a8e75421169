//! The tables `[privacy]` and `[threshold]` of a job, and queries.

use quorate_crypto::threshold::MAX_HOLDERS;
use quorate_protocols::internal::delta;
use quorate_protocols::job::ThresholdSpec;
use quorate_protocols::json::Hex32;
use quorate_protocols::policy::{DEFAULT_EPSILON, Mechanism, NoiseSpec, Unit};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Table `[privacy]` of a [`JobSpec`](super::JobSpec): differential privacy of all sums of the job.
///
/// ```toml
/// [privacy]
/// data_set = "hospital-2026" # the ledgers keep account under this name
/// epsilon = 2.0              # what this job may spend
/// delta = 1e-6
/// clip = 1.0                 # norm to which the contribution of one unit is clipped
/// # noise_multiplier = 4.0   # without it: the least with which all rounds fit epsilon
/// ```
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PrivacyTable {
    /// What the noise hides: one row (`record`), or all data of one `party`. Default: `"record"`.
    #[serde(default = "record")]
    pub unit: Unit,
    /// Distribution of the noise. Default: `"gaussian"`.
    #[serde(default = "gaussian")]
    pub mechanism: Mechanism,
    /// Standard deviation of Gaussian noise, or scale of Laplace noise, in units of the sensitivity. Default: the
    /// smallest value with which all rounds fit `epsilon`. Limits: 0.001 to 10^9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noise_multiplier: Option<f64>,
    /// Epsilon that this job may spend. Default: `4.0`. Limits: 10^-6 to 10^6.
    #[serde(default = "epsilon")]
    pub epsilon: f64,
    /// Delta that belongs to this epsilon. Default: `1e-6`. Limits: 10^-12 to 10^-3.
    #[serde(default = "delta")]
    pub delta: f64,
    /// Norm to which the contribution of one unit is clipped, in the unit of the values. Default: depends on the
    /// workload. Limits: 10^-9 to 10^12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clip: Option<f64>,
    /// Name under which the authorities and key holders track the privacy budget. Default: `"default"`.
    #[serde(default = "data_set")]
    pub data_set: Name,
}

impl Default for PrivacyTable {
    fn default() -> Self {
        Self {
            unit: record(),
            mechanism: gaussian(),
            noise_multiplier: None,
            epsilon: epsilon(),
            delta: delta(),
            clip: None,
            data_set: data_set(),
        }
    }
}

/// Table `[threshold]` of a [`JobSpec`](super::JobSpec) with a threshold scheme.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ThresholdTable {
    /// Number of parties that hold a share of the key (N). They are the first by name among the parties that have
    /// joined. Default: the minimum number of contributors, at most 64; in `[payments]` the number of banks. Limits: at
    /// most 64 and at most `max_parties`; in `[payments]` all banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holders: Option<u32>,
    /// Number of key holders that decrypt a sum together with the authority (T). Default: more than half of the
    /// holders, and more than `colluders`. Limits: above `colluders`, at most `holders`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<u32>,
}

const fn epsilon() -> f64 {
    DEFAULT_EPSILON
}

#[expect(clippy::expect_used, reason = "the text is constant")]
fn data_set() -> Name {
    Name::new("default").expect("a valid name")
}

const fn record() -> Unit {
    Unit::Record
}

const fn gaussian() -> Mechanism {
    Mechanism::Gaussian
}

impl PrivacyTable {
    /// The manifest's table, of a job with this workload.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the setting that is wrong.
    pub(super) fn into_noise(
        self,
        workload: &Workload,
        frac_bits: u8,
    ) -> Result<NoiseSpec, Rejection> {
        let bad = |why: String| Rejection::new(Code::BadManifest, format!("[privacy]: {why}"));
        let rounds = workload.charges();
        let clip = self.clip.or(workload.clip()).ok_or_else(|| {
            bad("clip is missing; set it to the norm to which one unit's contribution is clipped".to_owned())
        })?;
        // The values of means are summed in fixed point.
        let scale = if workload.has_reals() { 2f64.powi(i32::from(frac_bits)) } else { 1.0 };
        let mut noise = NoiseSpec {
            unit: self.unit,
            mechanism: self.mechanism,
            multiplier: self.noise_multiplier.unwrap_or(1.0),
            clip: clip * scale,
            epsilon: self.epsilon,
            delta: self.delta,
            data_set: self.data_set,
        };
        if let Some(fault) = noise.fault() {
            return Err(bad(fault.to_owned()));
        }
        if self.noise_multiplier.is_none() {
            noise.multiplier = least_multiplier(&noise, rounds).ok_or_else(|| {
                bad(format!(
                    "no noise level achieves epsilon {} over {rounds} rounds at delta {:e}; raise epsilon or use fewer rounds",
                    noise.epsilon, noise.delta
                ))
            })?;
        }
        Ok(noise)
    }
}

/// The least noise multiplier, to a relative 10^-12, with which `rounds` rounds stay within epsilon.
fn least_multiplier(noise: &NoiseSpec, rounds: u32) -> Option<f64> {
    let fits = |multiplier: f64| {
        let noise = NoiseSpec { multiplier, ..noise.clone() };
        noise.epsilon_of(rounds) <= noise.epsilon
    };
    // The range that a manifest allows.
    let (mut low, mut high) = (1e-3f64, 1e9f64);
    if !fits(high) {
        return None;
    }
    if fits(low) {
        return Some(low);
    }
    while high / low > 1.0 + 1e-12 {
        let middle = libm::sqrt(low * high);
        if middle <= low || middle >= high {
            break;
        }
        if fits(middle) { high = middle } else { low = middle }
    }
    Some(high)
}

impl ThresholdTable {
    /// N and T, of a job with this floor and number of colluders.
    pub(super) fn into_spec(self, floor: u32, colluders: u32) -> ThresholdSpec {
        let holders = self.holders.unwrap_or_else(|| floor.min(MAX_HOLDERS));
        let majority = (holders / 2).max(colluders).saturating_add(1);
        ThresholdSpec { holders, threshold: self.threshold.unwrap_or(majority) }
    }
}

/// The query of `GET /v1/jobs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct JobsQuery {
    /// Whether to leave out the jobs that have ended.
    #[serde(default)]
    pub running: bool,
}

/// The query of `POST /v1/jobs`, for a training that continues from an earlier model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct CreateQuery {
    /// The job that trained the earlier model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_job: Option<Hex32>,
    /// Its name there: `model_hash` in the model's file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_model: Option<Hex32>,
}
