//! The rows that a party holds out of the training of weights, and their counts.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::model::ModelState;
use quorate_protocols::workload::{EvaluatedSpec, SCORE_BINS, TrainSpec};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::super::LearnError;
use super::super::held_out::{Bins, choose_by_values};
use super::features::Design;
use super::model::{LossFunction, Net, ROW_LOSS, clipped, decode, probabilities};
use crate::encoding::validation::ValidationRule;
use crate::rows::data::Dataset;

/// Returns the rows that a party trains on and those that it holds out.
#[must_use]
pub fn split(spec: &EvaluatedSpec, party: &str, data: &Dataset) -> (Dataset, Dataset) {
    let chosen = match ValidationRule::of_weights(&spec.train) {
        ValidationRule::ByValues => choose_by_values(data, spec.train.seed, spec.held_out_permille),
        ValidationRule::ByPosition => choose_by_party(spec, party, data),
    };
    let (held_out, training): (Vec<usize>, Vec<usize>) =
        (0..data.rows).partition(|row| chosen[*row]);
    (data.select(&training), data.select(&held_out))
}

/// Returns for each row whether `ValidationRule::ByPosition` holds it out.
///
/// Held out are the rows with the lowest draws, one for each row from the job's seed and the party's
/// name: the declared share, rounded down, but at least one of two rows. So there are never more of them
/// than rows to train on. Rows that do not count are on both sides, as many as if they did.
fn choose_by_party(spec: &EvaluatedSpec, party: &str, data: &Dataset) -> Vec<bool> {
    let held_out = |rows: usize| {
        let share = rows.saturating_mul(usize::from(spec.held_out_permille)) / 1000;
        share.max(1).min(rows.saturating_sub(1))
    };
    let seed = [&spec.train.seed.to_le_bytes()[..], party.as_bytes()];
    let share = spec.held_out_permille;
    let seed = match share % 50 {
        0 => hash_parts("quorate/held-out/1", &seed),
        // Two jobs with nearly the same share would else show the few rows between them.
        _ => hash_parts("quorate/held-out/2", &[seed[0], seed[1], &share.to_le_bytes()]),
    };
    let mut rng = ChaCha20Rng::from_seed(seed.0);
    let (own, idle): (Vec<usize>, Vec<usize>) =
        (0..data.rows).partition(|row| data.is_counted(*row));
    let count = held_out(own.len());
    let mut drawn: Vec<(u64, usize)> = own.into_iter().map(|row| (rng.next_u64(), row)).collect();
    if count > 0 {
        drawn.select_nth_unstable(count);
    }
    let mut chosen = vec![false; data.rows];
    drawn.iter().take(count).for_each(|(_, row)| chosen[*row] = true);
    idle.iter().take(held_out(data.rows) - count).for_each(|row| chosen[*row] = true);
    chosen
}

/// The held-out counts of one party for the model of `state`, as [`EvaluatedSpec`] lays them out.
///
/// Every loss is rounded by itself: the counts of several parties add up to those of their rows in one
/// place.
///
/// # Errors
/// [`LearnError::State`] when `state` is of another workload.
pub fn counts(
    spec: &TrainSpec,
    code: &FixedPoint,
    state: &ModelState,
    held_out: &Dataset,
) -> Result<Vec<i64>, LearnError> {
    let net = Net::new(spec);
    let w = decode(&net, code, state)?;
    let design = Design::new(spec, state, held_out)?;
    let mut scratch = net.scratch();
    let mut words = vec![0; 1 + 2 * SCORE_BINS * net.outputs];
    // The unit of the losses is that of the other sums beside them.
    let unit = if spec.is_newton() { &ROW_LOSS } else { code };
    for index in 0..design.rows {
        let row = design.row(index);
        let weight = i64::from(row.is_counted());
        // Large scores can round a small loss to less than nothing.
        let loss = net.loss(&w, &row, &mut scratch).max(0.0);
        words[0] += weight * clipped(unit, loss);
        let scores = log_odds(&net, net.scores(&w, &row, &mut scratch));
        Bins::HELD_OUT.tally(&mut words[1..], &scores, (row.label, weight));
    }
    Ok(words)
}

/// The log-odds of each output's class against the rest; margins stay what they are.
fn log_odds(net: &Net, scores: &[f64]) -> Vec<f64> {
    match (net.loss, scores) {
        (LossFunction::Hinge, _) | (_, [_]) => scores.to_vec(),
        (LossFunction::Log, _) => {
            probabilities(scores).into_iter().map(|p| libm::log(p / (1.0 - p))).collect()
        }
    }
}
