//! Tuning in one message: how good each setting is on a party's rows, and what the sum of all parties tells.
//!
//! For each setting, the result also bounds the worst party's loss, without naming that party. The bound is `null` if that loss
//! exceeds twice the loss of guessing; usually that party has too few rows of one class.

use std::borrow::Borrow;
use std::collections::BTreeMap;

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::{factor, solve};
use quorate_protocols::payload::{MOMENT_BITS, OpenedSum};
use quorate_protocols::workload::{LOSS_STEPS, MOST_LOSS, TuneKey, TuneSpec};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use super::LearnError;
use super::learner::{Learner, NewLearner, RoundInput};
use super::metrics::judge;
use super::model_file::ModelFile;
use super::plaintext_reference::alone;
use crate::job::JobSpec;
use crate::progress::report_step;
use crate::rows::data::Dataset;

/// The unit of a loss in the sums.
const UNIT: f64 = (1u64 << (2 * MOMENT_BITS)) as f64 / MOST_LOSS;
/// Points of the design at which the surface is looked at beside those that were tried.
const LOOKED_AT: u32 = 1024;
/// Distances, in widths of a range, over which losses are alike, and shares of their variance that are chance.
const REACHES: [f64; 5] = [0.15, 0.3, 0.6, 1.2, 2.4];
const CHANCES: [f64; 3] = [1e-4, 1e-2, 1e-1];

/// The share of its loss below which another setting is clearly better than the training's own.
const CLEARLY: f64 = 0.98;

/// A party that judges settings.
struct TuneLearner(TuneSpec);

impl NewLearner for TuneSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TuneLearner(self.clone()))
    }
}

impl Learner for TuneLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        Ok((turn.data.count() as u64, losses(&self.0, turn.model.code, turn.data)?))
    }

    /// What was found, and a job of the same parties with the best settings.
    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        let found = Tuning::new(&self.0, &file.state.params)?;
        let best = self.0.with(&found.best).ok_or(LearnError::State)?;
        let parties = file.history.last().map_or(0, |last| last.members.len());
        let parties = u32::try_from(parties).unwrap_or(u32::MAX);
        let next = JobSpec::of_workload(&file.title, parties, best);
        let mut next = JobSpec { quorum: parties, ..next }.naming_positive();
        // The settings were chosen without noise, and do not suit a private training.
        if let Some(trees) = &mut next.boost {
            trees.omit_kind();
            next.sealed = Some(true);
        } else {
            next.exact = Some(true);
        }
        Ok(json!({ "tuning": found, "next_job": next }))
    }

    /// The settings that were tried, the best last.
    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        let found = Tuning::new(&self.0, &file.state.params)?;
        let mut tried: Vec<&Tried> = found.tried.iter().collect();
        tried.sort_by(|a, b| a.loss.total_cmp(&b.loss));
        let line = |own: &Tried| {
            let (worst, setting) = (worst_text(&self.0, own.worst), text(&own.setting));
            format!("log loss {:.4}, {worst}: {setting}", own.loss)
        };
        let mut lines: Vec<String> = tried.into_iter().map(line).collect();
        if self.0.own().is_some() && found.is_first_best() {
            let why =
                "no candidate is clearly better than the job's own settings, so they are kept";
            lines.push(why.to_owned());
        }
        lines.push(format!("best: {}; log loss about {:.4}", text(&found.best), found.expected));
        lines.push("--next FILE.toml writes the job with these settings".to_owned());
        Ok(lines)
    }
}

/// Describes the highest mean loss of any party. Beyond the last step, `worst` is [`MOST_LOSS`], which no party has measured.
fn worst_text(spec: &TuneSpec, worst: f64) -> String {
    if worst < MOST_LOSS {
        format!("at most {worst:.4} at any party")
    } else {
        format!("above {:.4} at one or more parties", step_end(spec, LOSS_STEPS - 1))
    }
}

/// A setting as people read it.
fn text(setting: &BTreeMap<TuneKey, f64>) -> String {
    let value = serde_json::to_value(setting).unwrap_or_default();
    let fields = value.as_object().into_iter().flatten().map(|(name, value)| {
        let value = value.as_f64().unwrap_or_default();
        let decimals = if value.fract() == 0.0 { 0 } else { 4 };
        format!("{name} {value:.decimals$}")
    });
    fields.collect::<Vec<_>>().join(", ")
}

/// What a tuning found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tuning {
    /// Rows of all parties.
    pub rows: u64,
    /// The settings that were tried.
    pub tried: Vec<Tried>,
    /// The best setting: that of the training itself, unless another one that was tried is clearly better. Jobs of released
    /// versions take it where the surface through all losses, and a deviation above it, is lowest.
    pub best: BTreeMap<TuneKey, f64>,
    /// The loss that the surface has there.
    pub expected: f64,
}

/// A setting and how good it is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tried {
    /// The setting.
    pub setting: BTreeMap<TuneKey, f64>,
    /// Mean log loss over the rows of all parties.
    pub loss: f64,
    /// An upper bound on the mean log loss of the party that it suits least. If that loss exceeds the measured range, the
    /// bound is unknown: this field is then [`MOST_LOSS`], and `null` in JSON.
    #[serde(serialize_with = "write_bound", deserialize_with = "read_bound")]
    pub worst: f64,
}

fn write_bound<S: Serializer>(worst: &impl Borrow<f64>, serializer: S) -> Result<S::Ok, S::Error> {
    let worst: f64 = *worst.borrow();
    (worst < MOST_LOSS).then_some(worst).serialize(serializer)
}

fn read_bound<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    Ok(Option::<f64>::deserialize(deserializer)?.unwrap_or(MOST_LOSS))
}

/// The upper end of a step of the losses that are counted by party: twice that of guessing has the last.
fn step_end(spec: &TuneSpec, step: u32) -> f64 {
    let classes = spec.schema().map_or(2, |schema| schema.classes.len());
    2.0 * libm::log(classes as f64) * f64::from(step + 1) / f64::from(LOSS_STEPS)
}

/// What a party adds to the sum: for each setting rows x loss, then the rows; then for each setting the steps that its
/// mean loss is above.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn losses(spec: &TuneSpec, code: &FixedPoint, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    let own = data.counted();
    let count = i64::try_from(own.rows).unwrap_or(i64::MAX);
    let (rows, idle) = (sample(spec, own.rows), sample(spec, data.rows));
    let classes = spec.schema().map_or(1, |schema| schema.classes.len());
    let others = data.idle(idle.len().saturating_sub(rows.len()), classes);
    let (mut sums, mut steps) = (Vec::new(), Vec::new());
    let design = spec.design();
    for (number, setting) in design.iter().enumerate() {
        let mean = cross_validated(spec, code, setting, &own, &rows)?;
        if others.rows > 0 {
            // Others see how long this takes, so a table without rows that count takes as long as one that has them.
            let all: Vec<usize> = (0..others.rows).collect();
            core::hint::black_box(cross_validated(spec, code, setting, &others, &all)?);
        }
        #[expect(clippy::cast_possible_truncation, reason = "at most 2^38")]
        let fixed = (mean * UNIT).round_ties_even() as i64;
        sums.push(fixed.saturating_mul(count));
        report_step(number + 1, design.len());
        let above = |step| i64::from(count > 0 && mean > step_end(spec, step));
        steps.extend((0..LOSS_STEPS).map(above));
    }
    sums.push(count);
    sums.append(&mut steps);
    Ok(sums)
}

/// The rows that settings are judged by, of so many.
fn sample(spec: &TuneSpec, rows: usize) -> Vec<usize> {
    let every = rows.div_ceil(spec.sample as usize).max(1);
    (0..rows).step_by(every).collect()
}

/// The mean log loss of a setting, of models that did not see the rows. If there are too few rows, or no model can be trained
/// on them, it is that of a guess.
fn cross_validated(
    spec: &TuneSpec,
    code: &FixedPoint,
    setting: &BTreeMap<TuneKey, f64>,
    data: &Dataset,
    rows: &[usize],
) -> Result<f64, LearnError> {
    let workload = spec.with(setting).ok_or(LearnError::State)?;
    let (mut all, folds) = (0.0, spec.folds as usize);
    let guess = step_end(spec, LOSS_STEPS / 2 - 1);
    for fold in 0..folds {
        let of = |held_out: bool| {
            let chosen =
                rows.iter().enumerate().filter(|(row, _)| (row % folds == fold) == held_out);
            data.select(&chosen.map(|(_, row)| *row).collect::<Vec<_>>())
        };
        let (train, test) = (of(false), of(true));
        if train.rows < folds || test.rows == 0 {
            return Ok(guess);
        }
        let loss = match alone(&workload, code, &train) {
            Ok(state) => judge(&workload, code, &state, &test)?.log_loss,
            // Such settings are bad, and no mistake of the party.
            Err(LearnError::Diverged(_)) => MOST_LOSS,
            // No content of rows may keep the party from the job.
            Err(LearnError::Model(error)) => {
                tracing::warn!(%error, "cannot evaluate a setting on this party's rows, so it is scored as a guess");
                guess
            }
            Err(error) => return Err(error),
        };
        all += loss.min(MOST_LOSS) * test.rows as f64;
    }
    Ok(all / rows.len().max(1) as f64)
}

impl Tuning {
    /// What an opened sum tells.
    ///
    /// # Errors
    /// [`LearnError::State`] when the sum is of another job.
    pub fn new(spec: &TuneSpec, sum: &[i64]) -> Result<Self, LearnError> {
        let design = spec.design();
        let (losses, rest) = sum.split_at_checked(design.len()).ok_or(LearnError::State)?;
        let (rows, steps) = rest.split_first().ok_or(LearnError::State)?;
        let mut steps = steps.as_chunks::<{ LOSS_STEPS as usize }>().0.iter();
        let tried: Vec<Tried> = design
            .into_iter()
            .zip(losses)
            .map(|(setting, loss)| {
                let above = steps.next().map_or(0, |own| own.iter().filter(|n| **n > 0).count());
                let above = u32::try_from(above).unwrap_or(0);
                let worst = if above == LOSS_STEPS { MOST_LOSS } else { step_end(spec, above) };
                Tried { setting, loss: *loss as f64 / UNIT / (*rows).max(1) as f64, worst }
            })
            .collect();
        let judged = |tried: &Tried| if spec.pessimistic { tried.worst } else { tried.loss };
        if spec.own().is_some() {
            return Ok(Self::beside_own(rows.unsigned_abs(), tried, judged));
        }
        let points: Vec<Vec<f64>> = tried.iter().map(|tried| spec.place(&tried.setting)).collect();
        let surface = LossSurface::new(points, &tried.iter().map(judged).collect::<Vec<_>>());
        let more = TuneSpec { settings: LOOKED_AT, ..spec.clone() }.design();
        let settings = tried.iter().map(|tried| &tried.setting).chain(&more);
        let found = settings.map(|setting| (setting, surface.at(&spec.place(setting))));
        let best = found.min_by(|(_, a), (_, b)| (a.0 + a.1).total_cmp(&(b.0 + b.1)));
        let (best, (expected, _)) = best.ok_or(LearnError::State)?;
        Ok(Self { rows: rows.unsigned_abs(), best: best.clone(), expected, tried })
    }

    /// Checks whether the first setting that was tried is the one to take.
    fn is_first_best(&self) -> bool {
        self.tried.first().is_some_and(|first| first.setting == self.best)
    }

    /// Of settings that were tried, the training's own first, the one to take.
    ///
    /// Every party tried them on a part of its rows. What is best there by a little is a matter of chance, and with the rows
    /// of all parties the training's own settings do as well.
    fn beside_own(rows: u64, tried: Vec<Tried>, judged: impl Fn(&Tried) -> f64) -> Self {
        let own = tried.first().map_or(f64::INFINITY, &judged);
        // One that fails at a party is not taken, however good it is elsewhere.
        let least = tried.iter().map(|one| one.worst).fold(f64::INFINITY, f64::min);
        let is_steady = |one: &&Tried| one.worst <= 1.5 * least;
        let best = tried.iter().filter(is_steady).min_by(|a, b| judged(a).total_cmp(&judged(b)));
        let best = best.filter(|best| judged(best) < CLEARLY * own).or(tried.first());
        let (best, expected) =
            best.map_or_else(Default::default, |best| (best.setting.clone(), judged(best)));
        Self { rows, tried, best, expected }
    }
}

/// A Gaussian process through losses that were measured at some points.
struct LossSurface {
    points: Vec<Vec<f64>>,
    reach: f64,
    /// Cholesky factor of the covariances.
    factor: Vec<f64>,
    /// Their inverse times the losses.
    weights: Vec<f64>,
    middle: f64,
    spread: f64,
}

impl LossSurface {
    /// The process under which the losses are most likely.
    fn new(points: Vec<Vec<f64>>, losses: &[f64]) -> Self {
        let count = losses.len() as f64;
        let middle = losses.iter().sum::<f64>() / count;
        let square = |loss: &f64| (loss - middle) * (loss - middle);
        let spread = (losses.iter().map(square).sum::<f64>() / count).sqrt().max(1e-12);
        let scaled: Vec<f64> = losses.iter().map(|loss| (loss - middle) / spread).collect();
        let width = points.len();
        let (mut best, mut most) = (None, f64::NEG_INFINITY);
        for reach in REACHES {
            for chance in CHANCES {
                let mut matrix: Vec<f64> = points
                    .iter()
                    .flat_map(|a| points.iter().map(move |b| alike(a, b, reach)))
                    .collect();
                matrix.iter_mut().step_by(width + 1).for_each(|own| *own += chance);
                factor(&mut matrix, width);
                let mut weights = scaled.clone();
                solve(&matrix, width, &mut weights);
                let fit: f64 = weights.iter().zip(&scaled).map(|(a, b)| a * b).sum();
                let volume: f64 =
                    matrix.iter().step_by(width + 1).map(|own| 2.0 * libm::log(*own)).sum();
                let likely = -fit - volume;
                if likely > most {
                    (best, most) = (Some((reach, matrix, weights)), likely);
                }
            }
        }
        let (reach, factor, weights) = best.unwrap_or_default();
        Self { points, reach, factor, weights, middle, spread }
    }

    /// The loss at a point, and its standard deviation.
    fn at(&self, point: &[f64]) -> (f64, f64) {
        let near: Vec<f64> = self.points.iter().map(|own| alike(own, point, self.reach)).collect();
        let mean: f64 = near.iter().zip(&self.weights).map(|(a, b)| a * b).sum();
        let mut known = near.clone();
        solve(&self.factor, self.points.len(), &mut known);
        let known: f64 = near.iter().zip(&known).map(|(a, b)| a * b).sum();
        let deviation = (1.0 - known).max(0.0).sqrt();
        (self.middle + self.spread * mean, self.spread * deviation)
    }
}

/// How much two points have in common.
fn alike(a: &[f64], b: &[f64], reach: f64) -> f64 {
    let distance: f64 = a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum();
    libm::exp(-distance / (2.0 * reach * reach))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use quorate_protocols::workload::{
        BoostSpec, DEFAULT_CODE as CODE, ModelSpec, Schema, TrainSpec, Workload,
    };

    use super::*;
    use crate::rows::split::{PartySplit, share_out};
    use crate::schema_file::inference::infer::{Hints, infer_schema};
    use crate::table::Table;

    const BOOST: [(TuneKey, [f64; 2]); 3] = [
        (TuneKey::Trees, [2.0, 12.0]),
        (TuneKey::Depth, [1.0, 3.0]),
        (TuneKey::LearningRate, [0.05, 1.0]),
    ];
    const NETWORK: [(TuneKey, [f64; 2]); 2] =
        [(TuneKey::Hidden, [2.0, 12.0]), (TuneKey::LearningRate, [0.003, 0.3])];

    #[test]
    fn a_loss_beyond_the_last_step_is_not_printed_as_the_maximum_loss() {
        let classes = vec!["0".to_owned(), "1".to_owned()];
        let schema = Schema { columns: Vec::new(), target: "y".to_owned(), classes };
        let training = Workload::Train(TrainSpec::default_for(schema, ModelSpec::LOGISTIC));
        let spec = TuneSpec::of(&training).unwrap();
        assert_eq!(worst_text(&spec, 0.5), "at most 0.5000 at any party");
        assert_eq!(worst_text(&spec, MOST_LOSS), "above 1.3863 at one or more parties");
    }

    #[test]
    fn an_unknown_bound_is_null_in_json() {
        for (worst, written) in [(0.5, json!(0.5)), (MOST_LOSS, Value::Null)] {
            let tried = Tried { setting: BTreeMap::new(), loss: 0.25, worst };
            let value = serde_json::to_value(&tried).unwrap();
            assert_eq!(value.get("worst"), Some(&written));
            assert_eq!(serde_json::from_value::<Tried>(value).unwrap(), tried);
        }
    }

    /// Three parties find a setting that is as good for the rows of all as the best that was tried.
    #[test]
    fn the_best_setting_is_nearly_that_of_all_rows_in_one_place() {
        let (trees, network) = (Some(&BOOST[..]), Some(&NETWORK[..]));
        for (name, target, ranges, few) in [
            ("ionosphere.csv", "good", None, 1),
            ("tricky.csv", "repaid in full?", trees, 1),
            ("landsat.csv.gz", "soil", network, 2),
        ] {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../data");
            let table = Table::read(&folder.join(name)).unwrap();
            let schema = infer_schema(&table, target, &Hints::default()).unwrap();
            let workload = if ranges == trees {
                let spec = BoostSpec::default_for(schema);
                Workload::Boost(BoostSpec { min_rows: 5, bins: 8, ..spec })
            } else {
                let mlp = ModelSpec::Mlp { hidden: 8, l2: 1e-4 };
                let model = if ranges == network { mlp } else { ModelSpec::LOGISTIC };
                Workload::Train(TrainSpec { rounds: 6, ..TrainSpec::default_for(schema, model) })
            };
            let mut spec = TuneSpec { settings: 8, ..TuneSpec::of(&workload).unwrap() };
            spec.ranges = ranges.iter().flat_map(|own| own.iter().copied()).collect();
            assert_eq!(Workload::Tune(spec.clone()).check(), Ok(()));
            let all: Vec<usize> = (0..table.rows()).step_by(few).collect();
            let data = |rows: &[usize]| Dataset::new(&table, spec.schema().unwrap(), rows).unwrap();
            let mut sum: Vec<i64> = Vec::new();
            for rows in share_out(&table, &all, 3, &PartySplit::Even).unwrap() {
                let own = losses(&spec, &CODE, &data(&rows)).unwrap();
                sum.resize(own.len(), 0);
                sum.iter_mut().zip(own).for_each(|(sum, own)| *sum += own);
            }
            let payload = Workload::Tune(spec.clone()).payload(0).unwrap();
            assert_eq!(payload.body_len(), sum.len() as u64);
            let found = Tuning::new(&spec, &sum).unwrap();
            assert_eq!((found.rows, found.tried.len()), (all.len() as u64, 8));
            assert!(found.tried.iter().all(|tried| tried.worst > tried.loss), "{found:?}");

            let pooled = data(&all);
            let rows: Vec<usize> = (0..pooled.rows).collect();
            let loss = |setting| cross_validated(&spec, &CODE, setting, &pooled, &rows).unwrap();
            let least = found.tried.iter().map(|tried| loss(&tried.setting));
            let (least, own) = (least.fold(f64::INFINITY, f64::min), loss(&found.best));
            println!("{name}: {own:.4}, the best of all that were tried {least:.4}");
            assert!(own < 1.02 * least, "{name}: {own} {least} {found:?}");
        }
    }

    #[test]
    fn the_own_settings_are_kept_unless_a_candidate_is_clearly_better() {
        let keeps_own = |loss: f64| {
            let tried = |depth: f64, loss: f64| Tried {
                setting: [(TuneKey::Depth, depth)].into(),
                loss,
                worst: 1.0,
            };
            let all = vec![tried(3.0, 0.5), tried(4.0, loss)];
            Tuning::beside_own(100, all, |one: &Tried| one.loss).is_first_best()
        };
        assert!(keeps_own(0.499) && !keeps_own(0.4));
    }
}
