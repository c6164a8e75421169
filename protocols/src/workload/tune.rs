//! The best settings of a training, from one sum.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::boost::rules::{Splitting, TreeRules};
use super::summed::{Detail, Facts, JobTerms, Summed};
use super::{
    BoostSpec, ModelSpec, Schema, TrainSpec, Workload, WorkloadDefinition, WorkloadError, real,
    within,
};
use crate::payload::PayloadKind;
use crate::policy::NoiseSpec;

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "The best settings for a training",
    python_class: "Tune",
    python_method: "tune",
    examples: &[example!("tune")],
    documentation: r"
The job finds settings for a classifier before you train it. Every party tries the same settings by cross-validation on
its own rows. One sum gives the loss of each setting over all rows. The training's own settings are also tried, and they
are kept unless others are clearly better. The sum does not reveal the loss of any single party. At least three parties
must contribute. The job is exact, so its results can show single rows, and each owner must consent.

To create the job without a file, run `quorate job create --train SCHEMA.toml --parties N --tune --exact`. Then `quorate job
result JOB --next FILE.toml` writes a job file for the training with the best settings.
",
};

/// Most settings that are tried.
const MAX_SETTINGS: u32 = 1024;
/// Most folds of a cross-validation.
const MAX_FOLDS: u32 = 20;
/// Steps of the losses that are counted by party.
pub const LOSS_STEPS: u32 = 32;
/// Most that the loss of one row counts.
pub const MOST_LOSS: f64 = 16.0;
/// Bits of a number of the design.
const DESIGN_BITS: u32 = 32;

/// Tuning in one message: every party judges the same settings by cross-validation on its own rows, and the sums of
/// rows x loss tell how good each is for all.
///
/// FLoRA (2112.08524) with a design that is fixed beforehand, so that losses of parties can be summed. The sum holds
/// for each setting the loss of all rows, and the rows; then for each setting the parties whose mean loss is above each
/// of [`LOSS_STEPS`] steps, which tell how bad it is for the party that it suits least.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TuneSpec {
    /// The training to tune, if it averages weights. Set either `train` or `boost`.
    #[serde(default)]
    pub train: Option<TrainSpec>,
    /// The training to tune, if it grows boosted trees.
    #[serde(default)]
    pub boost: Option<BoostSpec>,
    /// Lowest and highest value of each setting, such as `depth = [2, 6]`. Both trainings have `l2` and
    /// `learning_rate`. `train` also has `rounds` and `hidden`. `boost` also has `trees`, `depth` and `min_rows`.
    /// Default: ranges that suit the model. Limits: above 0.
    #[serde(default)]
    pub ranges: BTreeMap<TuneKey, [f64; 2]>,
    /// Number of settings to try. Default: `32`. Limits: 4 to 1,024.
    #[serde(default = "TuneSpec::default_settings")]
    pub settings: u32,
    /// Number of folds in each party's cross-validation. Default: `3`. Limits: 2 to 20.
    #[serde(default = "TuneSpec::default_folds")]
    pub folds: u32,
    /// Maximum number of rows that a party uses. Default: `10000`. Limits: at least 100.
    #[serde(default = "TuneSpec::default_sample")]
    pub sample: u32,
    /// Whether to choose the setting with the best result for the party that it suits least. Default: `false`.
    #[serde(default)]
    pub pessimistic: bool,
}

/// A setting that can be tuned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TuneKey {
    /// Weight of the penalty.
    L2,
    /// Step size, or share of each tree that counts.
    LearningRate,
    /// Rounds of training.
    Rounds,
    /// Units of the hidden layer.
    Hidden,
    /// Trees.
    Trees,
    /// Levels of a tree.
    Depth,
    /// Least rows behind a leaf.
    MinRows,
}

impl TuneKey {
    /// Whether equal steps are equal ratios.
    const fn is_logarithmic(self) -> bool {
        !matches!(self, Self::Depth)
    }

    const fn is_whole(self) -> bool {
        !matches!(self, Self::L2 | Self::LearningRate)
    }
}

impl TuneSpec {
    /// Returns the default of `settings`.
    #[must_use]
    pub const fn default_settings() -> u32 {
        32
    }

    /// Returns the default of `folds`.
    #[must_use]
    pub const fn default_folds() -> u32 {
        3
    }

    /// Returns the default of `sample`.
    #[must_use]
    pub const fn default_sample() -> u32 {
        10_000
    }

    /// Looks for the best settings of this training.
    #[must_use]
    pub fn of(workload: &Workload) -> Option<Self> {
        let (train, boost) = match workload {
            Workload::Train(spec) => (Some(spec.clone()), None),
            Workload::Boost(spec) => (None, Some(spec.clone())),
            _ => return None,
        };
        Some(Self {
            train,
            boost,
            ranges: BTreeMap::new(),
            settings: Self::default_settings(),
            folds: Self::default_folds(),
            sample: Self::default_sample(),
            pessimistic: false,
        })
    }

    /// The columns.
    #[must_use]
    pub const fn schema(&self) -> Option<&Schema> {
        match (&self.train, &self.boost) {
            (Some(spec), _) => Some(&spec.schema),
            (_, Some(spec)) => Some(&spec.schema),
            _ => None,
        }
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        let all = match (&self.train, &self.boost) {
            (Some(spec), _) => Facts::counts(&spec.schema, spec.max_rows),
            (_, Some(spec)) => Facts::counts(&spec.schema, spec.max_rows),
            _ => Facts::VECTORS,
        };
        Facts { detail: Detail::FewRows, is_of_all: true, ..all }
    }

    /// What is tuned, with its range.
    #[must_use]
    pub fn searched(&self) -> BTreeMap<TuneKey, [f64; 2]> {
        if !self.ranges.is_empty() {
            return self.ranges.clone();
        }
        let usual: &[(TuneKey, [f64; 2])] = match &self.train {
            None => &[
                (TuneKey::LearningRate, [0.03, 0.5]),
                (TuneKey::Trees, [20.0, 200.0]),
                (TuneKey::Depth, [2.0, 6.0]),
                (TuneKey::L2, [0.1, 30.0]),
            ],
            Some(TrainSpec { model: ModelSpec::Mlp { .. }, .. }) => &[
                (TuneKey::L2, [1e-6, 1e-1]),
                (TuneKey::LearningRate, [0.003, 0.3]),
                (TuneKey::Hidden, [4.0, 64.0]),
            ],
            Some(_) => &[(TuneKey::L2, [1e-6, 1.0])],
        };
        usual.iter().copied().collect()
    }

    /// The settings that the training has by itself, where they are the first that is tried: jobs of released versions did
    /// not try them.
    #[must_use]
    pub fn own(&self) -> Option<BTreeMap<TuneKey, f64>> {
        let of = |key: &TuneKey| match (&self.train, &self.boost, key) {
            (Some(spec), _, TuneKey::L2) if spec.is_newton() => Some(spec.l2()),
            (None, Some(spec), _) if TreeRules::of(spec).splitting == Splitting::Bounded => {
                Some(match key {
                    TuneKey::L2 => spec.l2,
                    TuneKey::LearningRate => spec.learning_rate,
                    TuneKey::Trees => spec.trees.into(),
                    TuneKey::Depth => spec.depth.into(),
                    TuneKey::MinRows => spec.min_rows.into(),
                    TuneKey::Rounds | TuneKey::Hidden => return None,
                })
            }
            _ => None,
        };
        self.searched().keys().map(|key| Some((*key, of(key)?))).collect()
    }

    /// The settings that are tried: [those of the training](Self::own), then points of Sobol's sequence in the ranges, whole
    /// where they must be.
    #[must_use]
    pub fn design(&self) -> Vec<BTreeMap<TuneKey, f64>> {
        let searched = self.searched();
        let of_point = |point: Vec<u32>| {
            let value = |((key, range), place): ((&TuneKey, &[f64; 2]), u32)| {
                (
                    *key,
                    between(*key, *range, f64::from(place) / 2f64.powi(DESIGN_BITS.cast_signed())),
                )
            };
            searched.iter().zip(point).map(value).collect()
        };
        let mut design: Vec<_> =
            sobol(searched.len(), self.settings).into_iter().map(of_point).collect();
        if let (Some(own), Some(first)) = (self.own(), design.first_mut()) {
            *first = own;
        }
        design
    }

    /// Where a setting lies in the ranges, from 0 to 1 in each.
    #[must_use]
    pub fn place(&self, setting: &BTreeMap<TuneKey, f64>) -> Vec<f64> {
        let of = |(key, [low, high]): (TuneKey, [f64; 2])| {
            let value = setting.get(&key).copied().unwrap_or(low);
            let along = |x: f64| if key.is_logarithmic() { libm::log(x.max(1e-9)) } else { x };
            (along(value) - along(low)) / (along(high) - along(low)).max(1e-12)
        };
        self.searched().into_iter().map(of).collect()
    }

    /// The training with these settings.
    #[must_use]
    pub fn with(&self, setting: &BTreeMap<TuneKey, f64>) -> Option<Workload> {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "whole and in a checked range"
        )]
        let whole = |value: f64| value as u32;
        if let Some(mut spec) = self.train.clone() {
            for (key, value) in setting {
                match (key, &mut spec.model) {
                    (TuneKey::L2, ModelSpec::Logistic { l2 })
                    | (TuneKey::L2, ModelSpec::Mlp { l2, .. })
                    | (TuneKey::L2, ModelSpec::Svm { l2 }) => *l2 = *value,
                    (TuneKey::Hidden, ModelSpec::Mlp { hidden, .. }) => *hidden = whole(*value),
                    (TuneKey::LearningRate, _) => spec.local.learning_rate = *value,
                    (TuneKey::Rounds, _) => spec.rounds = whole(*value),
                    _ => return None,
                }
            }
            return Some(Workload::Train(spec));
        }
        let mut spec = self.boost.clone()?;
        for (key, value) in setting {
            match key {
                TuneKey::L2 => spec.l2 = *value,
                TuneKey::LearningRate => spec.learning_rate = *value,
                TuneKey::Trees => spec.trees = whole(*value),
                TuneKey::Depth => spec.depth = whole(*value),
                TuneKey::MinRows => spec.min_rows = whole(*value),
                TuneKey::Rounds | TuneKey::Hidden => return None,
            }
        }
        Some(Workload::Boost(spec))
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        match (&self.train, &self.boost) {
            (Some(spec), None) if spec.steps.is_none() => {}
            (None, Some(spec)) if spec.is_sealed() => {
                return Err(WorkloadError::Missing(
                    "[tune] cannot train sealed trees; remove edition",
                ));
            }
            (None, Some(spec)) if spec.real.is_none() => {}
            _ => {
                return Err(WorkloadError::Missing(
                    "[tune] requires a classifier in either [tune.train], without steps, or [tune.boost]",
                ));
            }
        }
        within("settings", u64::from(self.settings), 4, u64::from(MAX_SETTINGS))?;
        within("folds", u64::from(self.folds), 2, u64::from(MAX_FOLDS))?;
        within("sample", u64::from(self.sample), 100, u64::from(u32::MAX))?;
        let searched = self.searched();
        within("ranges", searched.len() as u64, 1, DIRECTIONS.len() as u64 + 1)?;
        for [low, high] in searched.values() {
            real("a range", *low, 1e-9, *high)?;
        }
        if let Some(own) = self.own() {
            self.with(&own)
                .ok_or(WorkloadError::Missing("the training has settings of another model"))?
                .check()?;
        }
        // The corners, where whole numbers and products are largest and smallest.
        for end in [|range: &[f64; 2]| range[0], |range: &[f64; 2]| range[1]] {
            let corner = searched.iter().map(|(key, range)| (*key, end(range))).collect();
            let workload = self.with(&corner);
            workload
                .ok_or(WorkloadError::Missing(
                    "ranges has a setting that this model does not have",
                ))?
                .check()?;
        }
        Ok(())
    }
}

impl Workload {
    /// A job that looks for the best settings of this training; `None` where there are none to look for.
    #[must_use]
    pub fn tuning(&self) -> Option<Self> {
        TuneSpec::of(self).map(Self::Tune)
    }
}

impl Summed for TuneSpec {
    fn payload(&self, _: u32) -> PayloadKind {
        let settings = u64::from(self.settings);
        PayloadKind::Statistics { sums: settings + 1, cells: settings * u64::from(LOSS_STEPS) }
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some("noise would hide the losses that a tuning compares")
    }

    fn tells(&self) -> String {
        format!("how well each of {} training configurations performs", self.settings)
    }

    fn name(&self) -> &'static str {
        "settings of a training"
    }

    fn settled(&self, terms: &JobTerms) -> Option<Workload> {
        let mut spec = self.clone();
        let trees = |boost| BoostSpec { pair_bits: 0, ..boost }.with_current_edition();
        spec.boost = spec.boost.map(trees);
        spec.train = spec.train.map(|train| train.completed(terms.allows_newton));
        Some(Workload::Tune(spec))
    }
}

/// The value at a share of a range.
fn between(key: TuneKey, [low, high]: [f64; 2], share: f64) -> f64 {
    let value = if key.is_logarithmic() {
        libm::exp(libm::log(low) + share * (libm::log(high) - libm::log(low)))
    } else if key.is_whole() {
        // Every number has the same share.
        (low + share * (high - low + 1.0)).floor()
    } else {
        low + share * (high - low)
    };
    let value = if key.is_whole() { value.round() } else { value };
    value.clamp(low, high)
}

/// Of each dimension but the first a primitive polynomial: its degree, its inner coefficients, and the first direction
/// numbers (Joe and Kuo 2008, new-joe-kuo-6).
const DIRECTIONS: [(u32, u32, &[u32]); 6] = [
    (1, 0, &[1]),
    (2, 1, &[1, 3]),
    (3, 1, &[1, 3, 1]),
    (3, 2, &[1, 1, 1]),
    (4, 1, &[1, 1, 3, 3]),
    (4, 4, &[1, 3, 5, 13]),
];

/// Points of Sobol's sequence in Gray-code order, without the first, which is 0.
fn sobol(dimensions: usize, points: u32) -> Vec<Vec<u32>> {
    let first: Vec<u32> = (1..=DESIGN_BITS).map(|bit| 1 << (DESIGN_BITS - bit)).collect();
    let others = DIRECTIONS.iter().map(|(degree, inner, start)| {
        let mut numbers: Vec<u32> =
            (1..).zip(*start).map(|(bit, m)| m << (DESIGN_BITS - bit)).collect();
        let degree = *degree as usize;
        while let Some(from) = numbers.len().checked_sub(degree).filter(|_| numbers.len() < 32) {
            let last = numbers.get(from..).unwrap_or_default();
            let oldest = last.first().copied().unwrap_or(0);
            let mut next = oldest ^ (oldest >> degree);
            for (place, number) in last.iter().skip(1).enumerate() {
                // Of the newest number comes the lowest coefficient.
                if inner >> place & 1 == 1 {
                    next ^= number;
                }
            }
            numbers.push(next);
        }
        numbers
    });
    let directions: Vec<Vec<u32>> = [first].into_iter().chain(others).take(dimensions).collect();
    let mut point = vec![0; dimensions];
    (0..points)
        .map(|index| {
            let bit = index.trailing_ones() as usize;
            for (value, numbers) in point.iter_mut().zip(&directions) {
                *value ^= numbers.get(bit).copied().unwrap_or(0);
            }
            point.clone()
        })
        .collect()
}
