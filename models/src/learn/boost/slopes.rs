//! Implements the gradients and second derivatives of rows, in the whole numbers that parties add up.

use quorate_crypto::merkle::hash_parts;
use quorate_kernels::slopes::{self as kernel, Rounding, RowSlopes, fill_binary_slopes};
use quorate_protocols::model::SCORE_BITS;
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::workload::BoostSpec;

use super::{SCORE_UNIT, probabilities};
use crate::rows::data::{real_value, weigh_once};

const _: () = assert!(kernel::SLOPE_BITS == SLOPE_BITS && kernel::SCORE_BITS == SCORE_BITS);

/// Returns the slopes of all rows for each output, given their scores by row and output. The lots of rows are drawn from their [`keys`](kernel::extend_key).
///
/// The slopes are those of the bundle that begins with tree `iteration`, from `level` on. A number's residual counts in units of
/// `reach`.
pub(super) fn compute_slopes(
    (spec, reach): (&BoostSpec, f64),
    (iteration, level): (u32, u32),
    labels: &[u32],
    (scores, keys): (&[i64], &[u64]),
) -> Vec<Vec<RowSlopes>> {
    let rule =
        Rounding::new(spec.pair_bits, (u64::from(level) << 32 | u64::from(iteration)) ^ spec.seed);
    let weights: Vec<f64> =
        (0..spec.schema.classes.len()).map(|class| spec.weight(class)).collect();
    let of_class = |label: u32, class: usize, chance: f64, factor: f64| {
        let weight = weights.get(label as usize).copied().unwrap_or(1.0);
        let truth = f64::from(u8::from(label as usize == class));
        [chance - truth, factor * chance * (1.0 - chance)].map(|slope| weight * slope)
    };
    let key = |row: usize| keys.get(row).copied().unwrap_or(0);
    let rows = weigh_once(labels).map(|(label, _)| label).enumerate();
    if spec.real.is_some() {
        let of_row = |((row, label), score): (_, &i64)| {
            let slope = (*score as f64 * SCORE_UNIT - real_value(label) / 2.0) / reach;
            rule.round([slope.clamp(-1.0, 1.0), 1.0], key(row))
        };
        return vec![rows.zip(scores).map(of_row).collect()];
    }
    if spec.outputs() == 1 {
        let mut slopes = vec![[0; 2]; scores.len().min(labels.len())];
        let weights = [0, 1].map(|class| weights.get(class).copied().unwrap_or(1.0));
        fill_binary_slopes(&rule, weights, labels, (scores, keys), &mut slopes);
        return vec![slopes];
    }
    let mut slopes = vec![Vec::new(); spec.outputs()];
    for ((row, label), scores) in rows.zip(scores.chunks_exact(spec.outputs())) {
        for (class, (slopes, chance)) in slopes.iter_mut().zip(probabilities(scores)).enumerate() {
            slopes.push(rule.round(of_class(label, class, chance, 2.0), key(row)));
        }
    }
    slopes
}

/// A number from 0 to 1 that is drawn for a row: a matter of its values, not of its party.
pub(super) fn draw(what: &str, seed: &[u8], values: &[u8], label: u32) -> f64 {
    let drawn = hash_parts(what, &[seed, values, &label.to_le_bytes()]);
    let number = drawn.0.first_chunk::<4>().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    f64::from(number) * 2f64.powi(-32)
}

/// Whether a tree sees a row.
pub(super) fn is_seen(spec: &BoostSpec, iteration: u32, row: &[u16], label: u32) -> bool {
    if spec.row_share >= 1.0 {
        return true;
    }
    let values: Vec<u8> = row.iter().flat_map(|value| value.to_le_bytes()).collect();
    let seed = [spec.seed.to_le_bytes(), u64::from(iteration).to_le_bytes()].concat();
    draw("quorate/boost-rows/1", &seed, &values, label) < spec.row_share
}
