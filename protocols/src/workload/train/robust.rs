//! Averaged models on which no party has more than a bounded influence.
//!
//! Every party's change of the weights has a bounded norm and counts the same. With groups each group has a sum of its own,
//! and the median of their means counts, so that whatever the parties of some groups send, the others decide. LEGATO (Varma
//! et al., arXiv 2107.12490, section 4) weighs each layer by how steady its changes are; that weight is the same for all
//! parties, so the rule follows from sums alone.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::super::summed::Detail;
use super::robustness::{Robust, RobustBy, trimmed};
use super::{
    Facts, ModelError, ModelSpec, ModelState, Moment, MomentTable, Progress, Summed, TrainSpec,
    WorkloadError, biases, narrow, real, within,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::NoiseSpec;
use crate::workload::{DEFAULT_CODE, Workload};

/// Most groups.
const MAX_GROUPS: u32 = 64;

/// Rounds by which LEGATO judges how steady a layer is.
const LOGGED: usize = 5;

/// Federated averaging with bounded influence: a step is one round for each group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RobustSpec {
    /// The training; without steps, and not by Newton's method.
    pub train: TrainSpec,
    /// The bounds.
    pub robust: Robust,
}

/// What is known in the middle of a step, and of the steps before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gathered {
    /// What each group has said in this step.
    pub groups: Vec<Vec<i64>>,
    /// Of the last steps the change of the weights, and what parties said of the norms of their layers.
    pub log: Vec<(Vec<i64>, Vec<i64>)>,
}

impl RobustSpec {
    pub(in crate::workload) const fn facts(&self) -> Facts<'_> {
        let train = self.train.facts();
        Facts {
            rounds: train.rounds.saturating_mul(self.robust.groups),
            groups: self.robust.groups,
            is_of_all: self.robust.groups > 1,
            needs_every_sum: true,
            detail: Detail::Sums,
            ..train
        }
    }

    pub(in crate::workload) fn check(&self) -> Result<(), WorkloadError> {
        self.train.check()?;
        if self.train.steps.is_some() || self.train.is_newton() {
            return Err(WorkloadError::Excluded("robust and steps or Newton's method"));
        }
        real("robust.clip", self.robust.clip, 1e-3, DEFAULT_CODE.clip)?;
        within("robust.groups", u64::from(self.robust.groups), 1, u64::from(MAX_GROUPS))?;
        let rounds = u64::from(self.facts().rounds);
        within("rounds of all groups", rounds, 1, u64::from(super::MAX_ROUNDS))?;
        match (self.robust.groups, self.robust.by) {
            (2, _) => Err(WorkloadError::Missing(
                "two groups have no median; set robust.groups to 3 or more",
            )),
            (1, RobustBy::TrimmedMean) => Err(WorkloadError::Missing(
                "a trimmed mean requires groups; set robust.groups to 3 or more",
            )),
            (2.., RobustBy::Legato) => Err(WorkloadError::Excluded("LEGATO and groups")),
            _ => Ok(()),
        }
    }

    /// The step to which a round belongs, from 0: each party gives values once in it.
    const fn step(&self, round: u32) -> u32 {
        round / self.robust.groups
    }

    /// Of each parameter its layer: the weights into a layer are one, and its biases another.
    #[must_use]
    pub fn layers(&self) -> Vec<usize> {
        let layers = self.train.layers().into_iter().enumerate();
        let sizes = layers.flat_map(|(layer, (inputs, outputs))| {
            let count = usize::try_from(outputs.saturating_mul(inputs + 1)).unwrap_or(0);
            core::iter::repeat_n(2 * layer, count)
        });
        sizes.zip(biases(&self.train)).map(|(layer, bias)| layer + usize::from(bias)).collect()
    }

    /// What parties say of the norms of their layers: of each the norm and its square, as shares of the clip.
    #[must_use]
    pub fn norms(&self) -> u64 {
        match (self.robust.by, self.train.model) {
            (RobustBy::Legato, ModelSpec::Mlp { .. }) => 8,
            (RobustBy::Legato, _) => 4,
            _ => 0,
        }
    }

    /// The change of the weights that a group's or all parties' sum makes, its norm within the clip: honest ones are.
    fn change(&self, params: &[i64], sum: &OpenedSum) -> Result<Vec<i64>, ModelError> {
        let rows = i128::from(sum.rows);
        let means = sum.body.iter().skip(1).take(params.len());
        let change = means.zip(params).map(|(sum, old)| {
            let mean = super::divide(i128::from(*sum), rows)?;
            narrow(mean - i128::from(*old))
        });
        let change = change.collect::<Result<Vec<i64>, ModelError>>()?;
        Ok(bounded(&change, self.robust.clip))
    }
}

/// The limit on what a party sends in a round of robust training.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct ClippedChange {
    /// Maximum L2 norm of the change of the weights.
    pub clip: f64,
    /// Number of weights.
    pub weights: u64,
    /// Number of words after the weights that hold the norms of the layers.
    pub norms: u64,
}

impl Workload {
    /// Returns the limit on a party's change of the weights, or `None` unless the training is robust.
    #[must_use]
    pub fn clipped_change(&self) -> Option<ClippedChange> {
        let spec = self.robust()?;
        let (clip, weights) = (spec.robust.clip, spec.train.params());
        Some(ClippedChange { clip, weights, norms: spec.norms() })
    }
}

/// A change of weights, shortened to this norm if it is longer.
fn bounded(change: &[i64], clip: f64) -> Vec<i64> {
    let square: f64 = change.iter().map(|value| (*value as f64) * (*value as f64)).sum();
    let most = clip * 2f64.powi(DEFAULT_CODE.frac_bits.into());
    let norm = square.sqrt();
    if norm <= most {
        return change.to_vec();
    }
    #[expect(clippy::cast_possible_truncation, reason = "shorter than before")]
    let shorter = |value: &i64| (*value as f64 * (most / norm)).round_ties_even() as i64;
    change.iter().map(shorter).collect()
}

/// What several groups say, value by value.
fn joined(by: RobustBy, groups: &[Vec<i64>]) -> Vec<i64> {
    let width = groups.iter().map(Vec::len).min().unwrap_or(0);
    let left_out = match by {
        RobustBy::TrimmedMean => trimmed(u32::try_from(groups.len()).unwrap_or(u32::MAX)) as usize,
        // All but the middle one, or the middle two.
        _ => groups.len().saturating_sub(1) / 2,
    };
    let value = |place: usize| {
        let mut all: Vec<i64> =
            groups.iter().filter_map(|group| group.get(place)).copied().collect();
        all.sort_unstable();
        let kept = all.get(left_out..all.len().saturating_sub(left_out)).unwrap_or_default();
        let sum: i128 = kept.iter().copied().map(i128::from).sum();
        i64::try_from(sum.div_euclid(kept.len().max(1) as i128)).unwrap_or(0)
    };
    (0..width).map(value).collect()
}

/// LEGATO's step from the log, whose last entry is the present one.
fn legato(spec: &RobustSpec, log: &[(Vec<i64>, Vec<i64>)]) -> Vec<i64> {
    let Some((now, _)) = log.last() else { return Vec::new() };
    let layers = spec.layers();
    let count = layers.iter().max().map_or(0, |most| most + 1);
    let unit = 2f64.powi(DEFAULT_CODE.frac_bits.into());
    // The deviation of each layer's norms over parties and rounds; the first word counts the parties.
    let deviation = |layer: usize| {
        let total = |place: usize| -> f64 {
            log.iter().filter_map(|(_, norms)| norms.get(place)).map(|norm| *norm as f64).sum()
        };
        let parties = total(0).max(1.0);
        let (mean, square) =
            (total(1 + 2 * layer) / unit / parties, total(2 + 2 * layer) / unit / parties);
        (square - mean * mean).max(0.0).sqrt() + 1e-6
    };
    let steady: Vec<f64> = (0..count).map(|layer| 1.0 / deviation(layer)).collect();
    let most = steady.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
    let step = |(place, layer): (usize, &usize)| {
        let weight = steady.get(*layer).copied().unwrap_or(most) / most;
        let past = log.iter().filter_map(|(change, _)| change.get(place)).map(|c| *c as f64);
        let past = past.sum::<f64>() / log.len() as f64;
        let own = now.get(place).copied().unwrap_or(0) as f64;
        #[expect(clippy::cast_possible_truncation, reason = "within the clip")]
        let step = (weight * own + (1.0 - weight) * past).round_ties_even() as i64;
        step
    };
    layers.iter().enumerate().map(step).collect()
}

/// A moment table as one list of values, and back.
fn flat(table: &MomentTable) -> Vec<i64> {
    let rows = i64::try_from(table.rows).unwrap_or(i64::MAX);
    let columns = table.columns.iter().flat_map(|column| [column.mean, column.std]);
    core::iter::once(rows).chain(columns).collect()
}

fn table(values: &[i64]) -> MomentTable {
    let (rows, columns) = values.split_first().unwrap_or((&0, &[]));
    let columns = columns.as_chunks::<2>().0.iter();
    let columns = columns.map(|[mean, std]| Moment { mean: *mean, std: *std }).collect();
    MomentTable { rows: u64::try_from(*rows).unwrap_or(0), columns }
}

impl Summed for RobustSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        match self.train.payload(self.step(round)) {
            PayloadKind::Weights { params } => {
                PayloadKind::Weights { params: params.saturating_add(self.norms()) }
            }
            other => other,
        }
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        vec![0, self.robust.groups]
    }

    fn initial(&self, code: &FixedPoint, job: &Hash) -> ModelState {
        let progress = Progress::Robust(Gathered::default());
        ModelState { progress, ..self.train.initial(code, job) }
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        let Progress::Robust(known) = &state.progress else { return Err(ModelError::Round(round)) };
        let mut known = known.clone();
        if known.groups.len() != (round % self.robust.groups) as usize {
            return Err(ModelError::Round(round));
        }
        if sum.rows == 0 && self.step(round) > 0 {
            return Err(ModelError::NotASum);
        }
        known.groups.push(match self.step(round) {
            0 => flat(&MomentTable::from_job_sum(sum, self.train.max_rows)?),
            _ => self.change(&state.params, sum)?,
        });
        let is_last = known.groups.len() == self.robust.groups as usize;
        let groups = if is_last { core::mem::take(&mut known.groups) } else { Vec::new() };
        let mut next = state.clone();
        match (is_last, self.step(round)) {
            (false, _) => {}
            (true, 0) => next.moments = Some(table(&joined(self.robust.by, &groups))),
            (true, _) => {
                let mut step = joined(self.robust.by, &groups);
                if self.robust.by == RobustBy::Legato {
                    let norms = sum.body.iter().skip(1 + step.len()).copied();
                    let parties = i64::try_from(sum.rows).unwrap_or(i64::MAX);
                    known.log.push((step, core::iter::once(parties).chain(norms).collect()));
                    known.log.drain(..known.log.len().saturating_sub(LOGGED));
                    step = legato(self, &known.log);
                }
                let most = DEFAULT_CODE.max_int();
                let moved = state.params.iter().zip(step);
                next.params = moved.map(|(old, step)| (old + step).clamp(-most, most)).collect();
            }
        }
        next.progress = Progress::Robust(known);
        Ok(next)
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        self.train.finished(state)
    }

    fn is_model(&self, state: &ModelState) -> bool {
        self.train.is_model(state)
    }

    fn noise_fault(&self, _: &NoiseSpec) -> Option<&'static str> {
        Some(
            "averaged weights carry no noise; use steps with unit = \"party\", which are clipped, too",
        )
    }

    fn tells(&self) -> String {
        match self.robust.groups {
            1 => self.train.tells(),
            groups => format!(
                "{}, separately for each of {groups} groups of parties; up to {} dishonest parties cannot control \
                 the model, but a subtle backdoor is not detected",
                self.train.tells(),
                self.robust.withstands()
            ),
        }
    }

    fn name(&self) -> &'static str {
        self.train.name()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Column, ColumnKind, Schema};
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    fn spec(robust: Robust) -> RobustSpec {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = ["a", "b", "c"].map(|name| Column { name: name.into(), kind: kind.clone() });
        let classes = vec!["0".into(), "1".into()];
        let schema = Schema { columns: columns.into(), target: "t".into(), classes };
        let train = TrainSpec::default_for(schema, ModelSpec::LOGISTIC);
        RobustSpec { train, robust }
    }

    /// The state after a step in which each group's mean change is as given.
    fn after(spec: &RobustSpec, changes: &[[i64; 4]]) -> Vec<i64> {
        let moments = MomentTable { rows: 1, columns: vec![Moment { mean: 0, std: 1 }; 3] };
        let initial = spec.initial(&DEFAULT_CODE, &Hash([0; 32]));
        let mut state = ModelState { moments: Some(moments), ..initial };
        for (round, change) in (spec.robust.groups..).zip(changes) {
            let mut body = vec![0];
            body.extend(state.params.iter().zip(change).map(|(old, change)| old + change));
            body.resize(1 + 4 + usize::try_from(spec.norms()).unwrap(), 0);
            state = spec.next(&state, round, &OpenedSum { rows: 1, body }).unwrap();
        }
        state.params
    }

    /// As many lying groups as the card says move no weight beyond what honest groups said; one more does.
    #[test]
    fn the_median_withstands_what_its_card_says_and_no_more() {
        let unit = 1i64 << DEFAULT_CODE.frac_bits;
        for (groups, by) in [
            (3, RobustBy::Median),
            (5, RobustBy::Median),
            (8, RobustBy::Median),
            (5, RobustBy::TrimmedMean),
            (9, RobustBy::TrimmedMean),
        ] {
            let spec = spec(Robust { by, ..Robust::of_groups(groups) });
            spec.check().unwrap();
            let liars = spec.robust.withstands() as usize;
            let mut broken = 0;
            for seed in 0..1000 {
                let mut rng = ChaCha20Rng::seed_from_u64(seed);
                let mut draw = |most: i64| {
                    let scaled = i128::from(rng.next_u64()) * i128::from(2 * most + 1);
                    i64::try_from(scaled >> 64).unwrap() - most
                };
                let honest = |draw: &mut dyn FnMut(i64) -> i64| [(); 4].map(|()| draw(unit / 10));
                let mut changes: Vec<[i64; 4]> = (0..groups).map(|_| honest(&mut draw)).collect();
                let lie = [unit; 4];
                let bounds = |changes: &[[i64; 4]], place: usize| {
                    let values = changes.iter().map(|change| change[place]);
                    (values.clone().min().unwrap(), values.max().unwrap())
                };
                let (own, told) = (changes[liars..].to_vec(), &mut changes);
                told[..liars].fill(lie);
                let moved = after(&spec, told);
                assert!((0..4).all(|place| {
                    let (least, most) = bounds(&own, place);
                    (least..=most).contains(&moved[place])
                }));
                changes[..=liars].fill(lie);
                let moved = after(&spec, &changes);
                broken += usize::from(moved.iter().any(|value| *value > unit / 10));
            }
            assert_eq!(broken, 1000, "{groups} {by:?}");
        }
    }

    #[test]
    fn a_sum_moves_the_model_by_no_more_than_the_clip() {
        let clip = Robust { clip: 0.5, ..Robust::of_groups(1) };
        let unit = 1i64 << DEFAULT_CODE.frac_bits;
        assert_eq!(after(&spec(clip), &[[30 * unit, 0, 0, 0]]), [unit / 2, 0, 0, 0]);
        assert_eq!(after(&spec(clip), &[[unit / 4, 0, 0, 0]]), [unit / 4, 0, 0, 0]);
    }

    #[test]
    fn legato_leaves_steady_layers_as_they_are() {
        let spec = spec(Robust { by: RobustBy::Legato, ..Robust::of_groups(1) });
        spec.check().unwrap();
        let unit = 1i64 << DEFAULT_CODE.frac_bits;
        // Norms of 8 parties in two rounds, as sums of s and of s^2: those of the weights swing, those of the biases do not.
        let log = [
            (vec![unit, 0, 0, unit], vec![8, 4 * unit, 4 * unit, 4 * unit, 2 * unit]),
            (vec![0, 0, 0, 0], vec![8, 4 * unit, 4 * unit, 4 * unit, 2 * unit]),
        ];
        let step = legato(&spec, &log);
        assert!((step[0] - unit / 2).abs() < 100, "{step:?}");
        assert_eq!(step[3], 0);
    }

    #[test]
    fn settings_that_bound_nothing_are_refused() {
        let with = |groups, by| spec(Robust { by, ..Robust::of_groups(groups) }).check();
        assert!(with(2, RobustBy::Median).is_err() && with(1, RobustBy::TrimmedMean).is_err());
        assert!(with(3, RobustBy::Legato).is_err() && with(1, RobustBy::Median).is_ok());
    }
}
