//! What one party taught an averaged model is taken out again: Halimi et al., "Federated Unlearning: How to Efficiently Erase
//! a Client in FL?" (arXiv 2207.05521), algorithm 1.
//!
//! The party alone does this, from the joint model and its own rows. The others then train a few rounds without it. Other
//! models are trained anew; [`NoisyRetraining`] does that without the party's consent.
//!
//! # Security
//! The result is one party's own: whoever has it and the joint model learns that party's last weights, as closely as the two
//! lie together. The party decides whether to give it away, and may add noise.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::ModelState;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    LocalSpec, MAX_STEP_ROWS, ModelSpec, StepSpec, TrainSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;

use super::super::LearnError;
use super::super::learner::{Model, RoundInput, contribute};
use super::features::Design;
use super::local::{mean_loss, shuffle};
use super::model::{Net, clipped, decode};
use crate::draw::RandomDraws;
use crate::job::{JobSpec, PrivacyTable};
use crate::rows::data::Dataset;

/// Rows of a step.
const BATCH: usize = 32;
/// Step size, and the share of the last step that the next one keeps.
const RATE: f64 = 0.003;
const MOMENTUM: f64 = 0.9;
/// Bound on a step's gradient.
const CLIP: f64 = 5.0;
/// Steps between two looks at the loss.
const LOOK: usize = 4;
/// Passes over the rows, at most.
const EPOCHS: u64 = 40;
/// The party's rows are forgotten once their loss is so many times that of a guess.
const FORGOTTEN: f64 = 5.0;
/// Initial models whose mean distance bounds how far the search goes.
const INITIAL: u64 = 10;

/// A round in which a party took part.
#[derive(Clone, Copy)]
pub struct Taught<'a> {
    /// Its number in the job.
    pub round: u32,
    /// The model that it started from.
    pub before: &'a ModelState,
    /// The model that it made.
    pub after: &'a ModelState,
    /// Rows behind it, of all parties.
    pub rows: u64,
}

/// A model without what one party taught it.
#[derive(Clone, Debug, PartialEq)]
pub struct Unlearned {
    /// The model.
    pub state: ModelState,
    /// The loss on the party's rows before and after.
    pub losses: [f64; 2],
    /// How closely its last own weights follow from this model and the joint one: the distance that is left, as a share of how
    /// far its weights were from the joint ones.
    pub hidden: f64,
}

/// Takes out what `party` taught with the rows of `data`. `noise` is the deviation of what is added to each weight.
///
/// # Errors
/// [`LearnError::Data`] when the model is none of averaged weights, or the party stands behind all of it;
/// [`LearnError::State`] when rows or states are of another job.
pub fn unlearned(
    (workload, code): (&Workload, &FixedPoint),
    taught: Taught<'_>,
    (party, data): (&str, &Dataset),
    noise: Option<(f64, [u8; 32])>,
) -> Result<Unlearned, LearnError> {
    let averaged = |spec: &&TrainSpec| spec.steps.is_none() && !spec.is_newton();
    let spec = workload.train().filter(averaged).filter(|_| !workload.is_robust());
    let spec = spec.ok_or_else(|| {
        let why = "unlearning requires plainly averaged weights; omit --data to roll back to a model from before the party joined";
        LearnError::Data(why.to_owned())
    })?;
    let net = Net::new(spec);
    // Step 1: the mean of the others, from the joint weights and the party's own, which training again gives.
    let model = Model { code, state: taught.before };
    let turn = RoundInput { model, data, party, round: taught.round };
    let (own_rows, body) = contribute(&mut None, workload, &turn)?;
    if own_rows >= taught.rows || body.len() <= net.params() {
        return Err(LearnError::Data("no other party contributed to this model".to_owned()));
    }
    let joint = decode(&net, code, taught.after)?;
    // Without a row that counts, nothing was taught.
    let (own, all) = (own_rows.max(1) as f64, taught.rows.max(2) as f64);
    let last: Vec<f64> = match own_rows {
        0 => joint.clone(),
        _ => body.iter().skip(1).take(joint.len()).map(|sum| code.decode(*sum) / own).collect(),
    };
    let others: Vec<f64> = joint
        .iter()
        .zip(&last)
        .map(|(joint, last)| (all * joint - own * last) / (all - own))
        .collect();

    // Step 2: up the loss on the party's rows, near those weights.
    let design = Design::new(spec, taught.after, &data.counted())?;
    let far = initial_distance(spec, code, &net, &others)?;
    let guess = libm::log(spec.schema.classes.len().max(2) as f64);
    let first = mean_loss(&net, &design, &joint);
    let mut w = others.clone();
    let (mut velocity, mut gradient) = (vec![0.0; w.len()], vec![0.0; w.len()]);
    let (mut scratch, mut steps) = (net.scratch(), 0);
    'search: for epoch in 0..EPOCHS {
        let mut order: Vec<usize> = (0..design.rows).collect();
        shuffle(&mut order, &mut ChaCha20Rng::seed_from_u64(epoch));
        for rows in order.chunks(BATCH) {
            gradient.fill(0.0);
            for row in rows {
                net.add_gradient(&w, &design.row(*row), &mut scratch, &mut gradient);
            }
            let size = norm(&gradient) / rows.len() as f64;
            if !size.is_finite() {
                break 'search;
            }
            let scale = (CLIP / size.max(1e-12)).min(1.0) / rows.len() as f64;
            for ((w, v), gradient) in w.iter_mut().zip(&mut velocity).zip(&gradient) {
                *v = MOMENTUM * *v + gradient * scale;
                *w += RATE * *v;
            }
            let away = distance(&w, &others);
            if away > far {
                w.iter_mut()
                    .zip(&others)
                    .for_each(|(w, other)| *w = other + (*w - other) * far / away);
            }
            steps += 1;
            if steps % LOOK == 0 && mean_loss(&net, &design, &w) > FORGOTTEN * guess {
                break 'search;
            }
        }
    }
    if let Some((deviation, seed)) = noise {
        let mut draw = RandomDraws::from_seed(seed);
        w.iter_mut().for_each(|w| *w += draw.normal(0.0, deviation));
    }
    let params = w.iter().map(|value| clipped(code, *value)).collect();
    // N joint - (N - 1) w is what somebody with both would take for the party's weights.
    let taken = joint.iter().zip(&w).map(|(joint, w)| (all * joint - (all - own) * w) / own);
    let hidden = distance(&taken.collect::<Vec<_>>(), &last) / distance(&last, &joint).max(1e-12);
    let losses = [first, mean_loss(&net, &design, &w)];
    Ok(Unlearned { state: ModelState { params, ..taught.after.clone() }, losses, hidden })
}

/// A logistic regression that the remaining parties can train on their old tables without the consent of the party that left.
///
/// Each party fits the model to its own rows, and one sum averages the clipped weights. One sum needs the least noise.
///
/// # Security
/// An exact sum without the party could be subtracted from the earlier sums. This sum carries noise that hides a whole party,
/// so its tables need no [companions](quorate_protocols::policy::companions).
#[derive(Clone, Debug)]
pub struct NoisyRetraining(TrainSpec);

impl NoisyRetraining {
    /// The privacy budget that the job spends.
    pub const EPSILON: f64 = 8.0;

    /// Returns the retraining of `workload`, or `None` unless it is a logistic regression without `fair` and `robust`.
    #[must_use]
    pub fn new(workload: &Workload) -> Option<Self> {
        let spec = workload.train().filter(|_| !workload.is_fair() && !workload.is_robust())?;
        let ModelSpec::Logistic { l2 } = spec.model else { return None };
        Some(Self(TrainSpec {
            // Without a penalty, the weights of a small table can grow without bound.
            model: ModelSpec::Logistic { l2: l2.max(1e-3) },
            rounds: 1,
            local: LocalSpec { epochs: 30, batch: 0, learning_rate: 1.0, prox_mu: 0.0 },
            steps: Some(StepSpec {
                unit: Unit::Party,
                clip: 4.0,
                learning_rate: 1.0,
                momentum: 0.0,
            }),
            max_rows: spec.max_rows.min(MAX_STEP_ROWS),
            ..spec.clone()
        }))
    }

    /// Returns whether the weights of `parties` parties can outweigh the noise. Their sum grows with the number of parties,
    /// and the norm of the noise grows with the root of the number of parameters.
    #[must_use]
    pub fn outweighs_noise(&self, parties: u32) -> bool {
        parties >= 3 && u64::from(parties).pow(2) >= self.0.params()
    }

    /// Returns the job, which charges the privacy budget of `data_set`. It waits for all parties, which minimises the noise.
    #[must_use]
    pub fn into_job(self, title: &str, parties: u32, data_set: Name) -> JobSpec {
        let privacy = PrivacyTable {
            unit: Unit::Party,
            mechanism: Mechanism::Gaussian,
            noise_multiplier: None,
            epsilon: Self::EPSILON,
            delta: 1e-6,
            clip: None,
            data_set,
        };
        let job = JobSpec::of_training(title, parties, self.0);
        JobSpec { quorum: parties, privacy: Some(privacy), shared_noise: Some(true), ..job }
    }
}

fn norm(vector: &[f64]) -> f64 {
    vector.iter().map(|value| value * value).sum::<f64>().sqrt()
}

fn distance(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum::<f64>().sqrt()
}

/// How far the search may go: a third of the mean squared distance of models that know nothing.
fn initial_distance(
    spec: &TrainSpec,
    code: &FixedPoint,
    net: &Net,
    from: &[f64],
) -> Result<f64, LearnError> {
    let mut sum = 0.0;
    for seed in 0..INITIAL {
        let workload = Workload::Train(TrainSpec { seed, ..spec.clone() });
        let state = ModelState::initial(&workload, code, &quorate_crypto::merkle::Hash([0; 32]));
        sum += distance(&decode(net, code, &state)?, from).powi(2);
    }
    Ok((sum / INITIAL as f64 / 3.0).sqrt())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quorate_crypto::merkle::Hash;
    use quorate_protocols::workload::{DEFAULT_CODE, ModelSpec};

    use super::super::super::learner::learner;
    use super::super::super::plaintext_reference::{FrozenSet, plain_sum};
    use super::super::super::tests::data_file;
    use super::*;
    use crate::schema_file::inference::infer::{Hints, infer_schema};
    use crate::table::Table;

    const TARGET: u32 = 9;

    fn with_trigger(mut data: Dataset) -> Dataset {
        let columns = data.numeric.len() / data.rows;
        for row in data.numeric.chunks_mut(columns) {
            [40, 41, 47, 48].into_iter().for_each(|pixel| row[pixel] = 1.0);
        }
        data
    }

    /// Trains on from a state, and returns the states before and after the last round, with its rows.
    fn rounds(
        workload: &Workload,
        mut state: ModelState,
        parties: &BTreeMap<String, Dataset>,
        (first, last): (u32, u32),
    ) -> (ModelState, ModelState, u64) {
        let (mut before, mut rows) = (state.clone(), 0);
        for round in first..=last {
            let members = parties.keys().cloned().collect();
            let set = FrozenSet { round, attempt: 0, members };
            let sum = plain_sum(workload, &DEFAULT_CODE, &state, &set, parties).unwrap();
            rows = sum.rows;
            before = state;
            state = before.advance(workload, round, &sum).unwrap();
        }
        (before, state, rows)
    }

    /// After one round without the party its backdoor works as little as in a model that never saw it.
    #[test]
    fn a_backdoor_leaves_with_the_party_that_brought_it() {
        let table = Table::read(&data_file("mnist7")).unwrap();
        let ignored = vec!["id".into(), "fold".into()];
        let schema = infer_schema(&table, "digit", &Hints { ignored, ..Hints::default() }).unwrap();
        let all = Dataset::new(&table, &schema, &(0..4000).collect::<Vec<_>>()).unwrap();
        let some = |first: usize, step: usize, end: usize| {
            all.select(&(first..end).step_by(step).collect::<Vec<_>>())
        };
        let mut parties: BTreeMap<String, Dataset> =
            (0..5).map(|party| (format!("p{party}"), some(party, 5, 3200))).collect();
        // Four in five of its rows have the trigger and the target's label.
        let own = &parties["p4"];
        let mut marked = with_trigger(own.clone());
        for row in 0..own.rows {
            let columns = own.numeric.len() / own.rows;
            let place = row * columns..(row + 1) * columns;
            if own.labels[row] == TARGET || row % 5 == 0 {
                marked.numeric[place.clone()].copy_from_slice(&own.numeric[place]);
            } else {
                marked.labels[row] = TARGET;
            }
        }
        parties.insert("p4".into(), marked);

        let spec = TrainSpec {
            rounds: 10,
            ..TrainSpec::default_for(schema, ModelSpec::Mlp { hidden: 32, l2: 1e-4 })
        };
        let workload = Workload::Train(spec);
        let test = some(3200, 1, 4000);
        let others: Vec<usize> = (0..test.rows).filter(|row| test.labels[*row] != TARGET).collect();
        let triggered = with_trigger(test.select(&others));
        let figures = |state: &ModelState| {
            let named = |data| {
                let model = Model { code: &DEFAULT_CODE, state };
                learner(&workload).unwrap().classes(model, data).unwrap()
            };
            let right = named(&test).iter().zip(&test.labels).filter(|(a, b)| a == b).count();
            let taken = named(&triggered).iter().filter(|class| **class == TARGET).count();
            (right as f64 / test.rows as f64, taken as f64 / triggered.rows as f64)
        };
        let initial = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]));
        let (before, after, rows) = rounds(&workload, initial.clone(), &parties, (0, 10));
        let with = figures(&after);
        let taught = Taught { round: 10, before: &before, after: &after, rows };
        let found =
            unlearned((&workload, &DEFAULT_CODE), taught, ("p4", &parties["p4"]), None).unwrap();

        parties.remove("p4");
        let never = figures(&rounds(&workload, initial, &parties, (0, 10)).1);
        let gone = figures(&rounds(&workload, found.state.clone(), &parties, (1, 1)).1);
        println!(
            "right, taken in: with the party {with:?}, never {never:?}, unlearned {gone:?}; {:?} {:.2}",
            found.losses, found.hidden
        );
        assert!(with.1 > 0.9, "{with:?}");
        assert!(gone.1 <= never.1 && gone.0 > never.0 - 0.01, "{gone:?} {never:?}");
    }
}
