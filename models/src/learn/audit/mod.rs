//! Membership inference as a tool: whether models tell the rows that they were trained on from others.
//!
//! A row that a model fits better than rows like it is likely to have been in its training. How much better is measured
//! against the model alone, against its own state some rounds earlier, and against models that the party trains on rows that
//! were in no training. Two instances of one attack find other rows, so their answers are joined as in "Membership Inference
//! Attacks as Privacy Tools: Reliability, Disparity and Ensemble" (arXiv 2506.13972), section 5: instances first, by any, most
//! or all of them, then attacks, by any.
//!
//! A party's own models and thresholds mark its share of a sum. [`wanted_in_full`] therefore uses only the audited models, and
//! [`find_exposed_rows`] keeps the attack with reference models local.

mod bound;
mod exposed;
mod full;
mod report;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::wire::encode;
use quorate_protocols::workload::{
    ATTACKS, AuditSpec, AuditedTraining, Column, ColumnKind, FALSE_ALARMS, FullAuditSpec, Packed,
    Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde_json::{Value, json};

use super::LearnError;
use super::learner::{HeldOutParts, Learner, Model, NewLearner, RoundInput, learner};
use super::model_file::ModelFile;
use super::plaintext_reference::alone;
use super::train::shuffle;
use crate::progress::report_step;
use crate::rows::data::{Dataset, real_value};

pub use exposed::{ExposedRow, ExposedRows, ExposureRequest, find_exposed_rows};
pub use report::{AuditedModel, MembershipAttack, PrivacyAudit};

use report::AuditReport;

/// Models that a party trains on rows that were in no training, to know how hard a row is.
const REFERENCES: usize = 6;

/// With fewer rows none is trained.
const LEAST_TRAINED: usize = 20;

/// A party that attacks the models of a training with its own rows.
struct AuditLearner(AuditSpec);

impl NewLearner for AuditSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(AuditLearner(self.clone()))
    }
}

impl Learner for AuditLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        Ok((turn.data.count() as u64, counts(&self.0, turn.data, turn.party)?))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        Ok(json!({ "audit": AuditReport::of_fixed_thresholds(&self.0, &file.state.params)? }))
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        Ok(AuditReport::of_fixed_thresholds(&self.0, &file.state.params)?.lines())
    }
}

/// An audit of models of one training, the earliest first; `member` says which rows were in it, as `COLUMN=VALUE`.
///
/// # Errors
/// [`LearnError::Data`] when the models are not of one training, or nothing says which rows were in it.
pub fn wanted(files: &[ModelFile], member: Option<&str>) -> Result<Workload, LearnError> {
    plan(files, member).map(Workload::Audit)
}

/// Returns an audit like [`wanted`] that attacks all rows, tries all thresholds and trains no reference models.
///
/// # Errors
/// As [`wanted`].
pub fn wanted_in_full(files: &[ModelFile], member: Option<&str>) -> Result<Workload, LearnError> {
    plan(files, member).map(|workload| FullAuditSpec { workload }.into())
}

fn plan(files: &[ModelFile], member: Option<&str>) -> Result<AuditSpec, LearnError> {
    let last = files.last().ok_or(LearnError::State)?;
    last.check_shareable()?;
    if files.iter().any(|file| file.job != last.job) {
        return Err(LearnError::Data(
            "the earlier models come from a different training job".to_owned(),
        ));
    }
    let round = |file: &ModelFile| file.history.last().map_or(0, |last| last.round);
    let states: Vec<(u32, &ModelState)> =
        files.iter().map(|file| (round(file), &file.state)).collect();
    let mut training = AuditedTraining::new(&last.workload, last.code, &states);
    training.claimed =
        last.noise.as_ref().map(|noise| (noise.epsilon_of(last.count_charges()), noise.delta));
    let mut schema = last.schema()?.clone();
    let member = match member.map(|text| text.split_once('=')) {
        None if last.workload.holds_out() => None,
        Some(Some((name, value))) => {
            let (name, levels) = (name.trim().to_owned(), vec![value.trim().to_owned()]);
            schema
                .columns
                .push(Column { name: name.clone(), kind: ColumnKind::Category { levels } });
            Some(name)
        }
        _ => {
            let why = "name the column and value that mark the training rows, as in `--member trained=yes`; you may \
                       omit `--member` only if the training had validation rows (`validation_fraction`)";
            return Err(LearnError::Data(why.to_owned()));
        }
    };
    let max_rows = last.workload.max_table_rows();
    let training = Packed(Box::new(training));
    let spec = AuditSpec { schema, training, member, max_rows };
    Workload::Audit(spec.clone()).check()?;
    Ok(spec)
}

/// Returns whether the column `member`, which is the last category, marks a row as a training row.
fn is_marked(data: &Dataset, row: usize) -> bool {
    let categories = data.levels.len() / data.rows.max(1);
    data.levels.get((row + 1) * categories - 1) == Some(&0)
}

/// Rows that were in a training, and others, for a training of the same kind.
fn apart(spec: &AuditSpec, data: &Dataset, party: &str) -> Result<HeldOutParts, LearnError> {
    let AuditedTraining { workload, models, .. } = &*spec.training.0;
    let Some(_) = &spec.member else {
        let (_, state) = models.last().ok_or(LearnError::State)?;
        let learner = learner(workload).ok_or(LearnError::State)?;
        return learner.apart(state, data, party)?.ok_or(LearnError::State);
    };
    let categories = data.levels.len() / data.rows.max(1);
    let (seen, others): (Vec<usize>, Vec<usize>) =
        (0..data.rows).partition(|row| is_marked(data, *row));
    let numbers = data.numeric.len() / data.rows.max(1);
    let rows = data.first_columns(numbers, categories.saturating_sub(1));
    Ok(HeldOutParts {
        seen: rows.select(&seen),
        held_out: rows.select(&others),
        own: workload.clone(),
    })
}

/// What a party adds to the sum, as [`AuditSpec`] lays it out.
///
/// # Errors
/// [`LearnError::State`] when `data` is of another schema.
pub fn counts(spec: &AuditSpec, data: &Dataset, party: &str) -> Result<Vec<i64>, LearnError> {
    // Others see how long this takes, so rows that do not count are attacked as well, and nobody hears of it.
    core::hint::black_box(attack(spec, &data.idle(data.rows, spec.schema.classes.len()), party)?);
    attack(spec, &data.counted(), party)
}

fn attack(spec: &AuditSpec, data: &Dataset, party: &str) -> Result<Vec<i64>, LearnError> {
    let AuditedTraining { workload, code, models, .. } = &*spec.training.0;
    let mut sum = vec![0; usize::try_from(spec.cells()).map_err(|_| LearnError::State)?];
    if data.rows == 0 {
        return Ok(sum);
    }
    let HeldOutParts { seen, held_out, own } = apart(spec, data, party)?;

    // A third of the others trains references, one adjusts the attacks, and one is attacked like the members.
    let seed = hash_parts("quorate/audit/1", &[&encode(spec), party.as_bytes()]);
    let mut rng = ChaCha20Rng::from_seed(seed.0);
    let mut order: Vec<usize> = (0..held_out.rows).collect();
    shuffle(&mut order, &mut rng);
    let (trained, rest) = order.split_at(order.len() / 3);
    let (adjusted, attacked) = rest.split_at(rest.len() / 2);
    // As many of either kind at every party: a guess is right for half of them, whatever share was held out where.
    let mut members: Vec<usize> = (0..seen.rows).collect();
    shuffle(&mut members, &mut rng);
    let rows = attacked.len().min(members.len());
    let sides = [
        seen.select(&members[..rows]),
        held_out.select(&attacked[..rows]),
        held_out.select(adjusted),
    ];
    let losses =
        |(workload, state): (&Workload, &ModelState)| -> Result<Vec<Vec<f64>>, LearnError> {
            sides.iter().map(|rows| losses(workload, code, state, rows)).collect()
        };

    let references = train_references((&own, code), &held_out, trained, &mut rng);
    let references: Vec<_> =
        references.iter().map(|state| losses((&own, state))).collect::<Result<_, _>>()?;
    let of_models: Vec<_> =
        models.iter().map(|(_, state)| losses((workload, state))).collect::<Result<_, _>>()?;

    sum[0] = i64::try_from(rows).unwrap_or(i64::MAX);
    let tests = ATTACKS.len() * FALSE_ALARMS.len();
    for ((number, target), cells) in
        of_models.iter().enumerate().zip(sum[1..].chunks_exact_mut(2 * tests))
    {
        let beside = |others: &[Vec<Vec<f64>>]| -> Vec<Instance> {
            others.iter().map(|other| Instance::new(target, Some(other))).collect()
        };
        let early = of_models.get(..number).unwrap_or_default();
        let attacks = [vec![Instance::new(target, None)], beside(early), beside(&references)];
        for side in 0..2 {
            for row in 0..rows {
                for (attack, strictest) in joined(&attacks, side, row).into_iter().enumerate() {
                    let own =
                        cells.iter_mut().skip(2 * attack * FALSE_ALARMS.len() + side).step_by(2);
                    own.take(FALSE_ALARMS.len()).skip(strictest).for_each(|cell| *cell += 1);
                }
            }
        }
    }
    Ok(sum)
}

/// Trains the reference models, each on half of the rows `trained` of `held_out`.
fn train_references(
    (workload, code): (&Workload, &FixedPoint),
    held_out: &Dataset,
    trained: &[usize],
    rng: &mut ChaCha20Rng,
) -> Vec<ModelState> {
    let mut references = Vec::new();
    if trained.len() >= LEAST_TRAINED {
        for number in 0..REFERENCES {
            let mut own_rows = trained.to_vec();
            shuffle(&mut own_rows, rng);
            own_rows.truncate(trained.len().div_ceil(2));
            // Few rows may not do for a training: then this instance knows nothing.
            references.extend(alone(workload, code, &held_out.select(&own_rows)).ok());
            report_step(number + 1, REFERENCES);
        }
    }
    references
}

/// An attack with one choice of what losses are measured against.
struct Instance {
    /// For members and for others, of each row the first of the [`FALSE_ALARMS`] at which it is taken for a member.
    strictest: [Vec<usize>; 2],
}

impl Instance {
    /// From the losses on all sides; the last one adjusts.
    fn new(target: &[Vec<f64>], beside: Option<&Vec<Vec<f64>>>) -> Self {
        let signal = |side: usize| -> Vec<f64> {
            let own = target.get(side).into_iter().flatten();
            match beside.and_then(|other| other.get(side)) {
                Some(other) => own.zip(other).map(|(own, other)| other - own).collect(),
                None => own.map(|own| -own).collect(),
            }
        };
        let mut adjusted = signal(2);
        adjusted.sort_by(|a, b| b.total_cmp(a));
        let threshold = |permille: &u32| {
            let place = adjusted.len() * *permille as usize / 1000;
            adjusted.get(place).copied().unwrap_or(f64::INFINITY)
        };
        let thresholds: Vec<f64> = FALSE_ALARMS.iter().map(threshold).collect();
        let strictest = |side| {
            let of_row = |signal: f64| thresholds.iter().position(|threshold| signal > *threshold);
            signal(side).into_iter().map(|own| of_row(own).unwrap_or(thresholds.len())).collect()
        };
        Self { strictest: [strictest(0), strictest(1)] }
    }
}

/// For each of the [`ATTACKS`] the first of the [`FALSE_ALARMS`] at which a row is taken for a member.
fn joined(attacks: &[Vec<Instance>; 3], side: usize, row: usize) -> [usize; ATTACKS.len()] {
    let never = FALSE_ALARMS.len();
    let [mut single, mut any, mut most, mut all] = [[never; 3]; 4];
    for (place, instances) in attacks.iter().enumerate() {
        let mut own: Vec<usize> =
            instances.iter().filter_map(|one| one.strictest[side].get(row).copied()).collect();
        own.sort_unstable();
        let at = |place: usize| own.get(place).copied().unwrap_or(never);
        (any[place], most[place]) = (at(0), at(own.len() / 2));
        (all[place], single[place]) = (at(own.len().saturating_sub(1)), most[place]);
    }
    let first = |levels: [usize; 3]| levels.into_iter().min().unwrap_or(never);
    let [loss, early, reference] = single;
    [loss, early, reference, first(any), first(most), first(all)]
}

/// How badly a model fits each row.
fn losses(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    rows: &Dataset,
) -> Result<Vec<f64>, LearnError> {
    let learner = learner(workload).ok_or(LearnError::State)?;
    let loss = |(scores, label): (&Vec<f64>, &u32)| {
        if let Some(target) = workload.real_target() {
            let truth = target.offset + target.scale() * real_value(*label);
            return scores.first().map_or(0.0, |score| (score - truth).abs());
        }
        let own = scores.get(*label as usize).copied().unwrap_or(0.0);
        if workload.has_margins() {
            return -own;
        }
        // Log-odds tell rows apart whose loss is nearly nothing.
        let others = scores.iter().enumerate().filter(|(class, _)| *class != *label as usize);
        let others: f64 = others.map(|(_, chance)| chance).sum();
        libm::log(others.max(f64::MIN_POSITIVE) / own.max(f64::MIN_POSITIVE))
    };
    let mut all = Vec::with_capacity(rows.rows);
    for rows in rows.batches() {
        let scores = learner.scores(Model { code, state }, &rows)?;
        all.extend(scores.iter().zip(&rows.labels).map(loss));
    }
    Ok(all)
}

#[cfg(test)]
mod tests;
