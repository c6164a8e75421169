//! What a party puts into a sum of clipped vectors: gradients of its records, or the change of the
//! weights by its own training.

use core::cell::Cell;

use quorate_crypto::dp::HadamardRotation;
use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::ModelState;
use quorate_protocols::policy::Unit;
use quorate_protocols::workload::{StepSpec, TrainSpec};

use super::super::LearnError;
use super::features::Design;
use super::local::trained;
use super::model::{Net, decode};
use crate::rows::data::Dataset;

/// Fractional bits of a clipped value. Each is rounded towards 0, so that no norm grows, and sums are
/// exact in any order.
const CLIPPED_BITS: i32 = 30;

/// The rows and rotated body that `party` contributes to round `round`.
///
/// A function of the arguments; `party` enters the seed of local shuffles only. A vector that is not finite counts as
/// zeros.
///
/// # Errors
/// [`LearnError::State`] when `state` is of another workload.
pub fn step_contribution(
    (spec, steps): (&TrainSpec, &StepSpec),
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
    party: &str,
    round: u32,
) -> Result<(u64, Vec<i64>), LearnError> {
    let design = Design::new(spec, state, data)?;
    step_of((&design, &[]), (spec, steps, &Cell::new(false)), (code, state), (party, round))
}

/// The same of a party whose rows count by their shares, each at most 1; fully where there are none. Sets `diverged` if the
/// party's own training did.
pub(super) fn step_of(
    (design, shares): (&Design, &[f64]),
    (spec, steps, diverged): (&TrainSpec, &StepSpec, &Cell<bool>),
    (code, state): (&FixedPoint, &ModelState),
    (party, round): (&str, u32),
) -> Result<(u64, Vec<i64>), LearnError> {
    let seed = state.rotation_seed(round).ok_or(LearnError::State)?;
    let net = Net::new(spec);
    let shared = decode(&net, code, state)?;
    let mut sum = ClippedSum::new(steps.clip, net.params());
    match steps.unit {
        Unit::Record => {
            let (mut scratch, mut gradient) = (net.scratch(), vec![0.0; net.params()]);
            for index in 0..design.rows {
                gradient.fill(0.0);
                let row = design.row(index);
                net.add_gradient(&shared, &row, &mut scratch, &mut gradient);
                let share = shares.get(index).copied().unwrap_or(1.0);
                sum.add(&gradient, if row.is_counted() { share } else { 0.0 });
            }
        }
        Unit::Party => {
            let own = trained(spec, &net, design, &shared, party, round);
            diverged.set(own.iter().any(|value| !value.is_finite()));
            let change: Vec<f64> = shared.iter().zip(&own).map(|(old, new)| old - new).collect();
            sum.add(&change, 1.0);
        }
    }
    let (units, values) = sum.finish();
    let rotation = HadamardRotation::new(seed, values.len() as u64);
    let mut body = rotation.encode(&values, steps.shift());
    if body.len() != rotation.padded() {
        return Err(LearnError::State);
    }
    // Beyond this bound with negligible probability over the seed. It does not depend on the rows that
    // are there: a bound that moves with one row would move the clamped values further than the norm.
    let bound = match steps.unit {
        Unit::Record => spec.max_rows,
        Unit::Party => 1,
    };
    let most = i64::try_from(steps.unit_bound().saturating_mul(bound)).unwrap_or(i64::MAX);
    body.iter_mut().for_each(|value| *value = (*value).clamp(-most, most));
    Ok((units.min(bound), body))
}

/// The exact sum of clipped vectors.
struct ClippedSum {
    /// Bound on a vector's norm, without what counts it.
    limit: f64,
    /// What counts a vector.
    one: f64,
    units: u64,
    count: i64,
    values: Vec<i64>,
}

impl ClippedSum {
    fn new(clip: f64, params: usize) -> Self {
        let share = f64::from(StepSpec::COUNT_SHARE);
        // The last factor makes room for what rounding does to the norm.
        let limit = clip * (1.0 - 1.0 / (share * share)).sqrt() * (1.0 - 2f64.powi(-40));
        Self { limit, one: clip / share, units: 0, count: 0, values: vec![0; params] }
    }

    /// Adds a share, at most 1, of a vector and of what counts it. A vector without a share is none, and one whose norm is
    /// not finite counts as zeros.
    fn add(&mut self, vector: &[f64], share: f64) {
        let mut square = 0.0;
        for value in vector {
            square += value * value;
        }
        let norm = f64::sqrt(square);
        let factor = match norm.is_finite() {
            true => share * if norm > self.limit { self.limit / norm } else { 1.0 },
            false => 0.0,
        };
        for (sum, value) in self.values.iter_mut().zip(vector) {
            *sum += fixed(value * factor);
        }
        self.count += fixed(share * self.one);
        self.units += u64::from(share > 0.0);
    }

    /// Number of vectors; their sum with the count behind it.
    fn finish(self) -> (u64, Vec<f64>) {
        let unit = 2f64.powi(-CLIPPED_BITS);
        let values =
            self.values.into_iter().chain([self.count]).map(|sum| sum as f64 * unit).collect();
        (self.units, values)
    }
}

/// A clipped value in units of 2^-[`CLIPPED_BITS`], rounded towards 0; 0 for none.
fn fixed(value: f64) -> i64 {
    #[expect(clippy::cast_possible_truncation, reason = "clips are at most 100")]
    let units = (value * 2f64.powi(CLIPPED_BITS)) as i64;
    units
}
