//! Logistic regression by Newton's method: parties sum gradients and second derivatives of the loss at the shared weights,
//! and from the sums everybody computes the same step. Some ten rounds end where a regression on all rows in one place
//! would, however rare a class is and however the parties' rows differ.
//!
//! The sum holds, in units of 2^-[`SLOPE_BITS`]: the loss, for each parameter its slope, and for each pair of parameters
//! i <= j the second derivative. Features are divided by [their reach](reaches), so that no row adds more than 1.

use serde::{Deserialize, Serialize};

use super::{ModelError, MomentTable, TrainSpec};
use crate::payload::{LOSS_BITS, OpenedSum, SLOPE_BITS};
use crate::workload::{ColumnPart, DEFAULT_CODE, TABLE_BITS};

/// 2^[`SLOPE_BITS`]: the unit of the sums.
const UNIT: f64 = (1u64 << SLOPE_BITS) as f64;

/// Training is over once no weight changes by more.
const STANDS_STILL: f64 = 1e-5;

/// The weights before the last step, to which a step that went too far returns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Newton {
    /// Those weights.
    pub before: Vec<i64>,
    /// Bits of their loss, the penalty included.
    pub loss: u64,
}

/// The most that each feature can be, standardised, as a power of two; 1 for the bias, the last.
#[must_use]
pub fn reaches(spec: &TrainSpec, moments: &MomentTable) -> Vec<f64> {
    let unit = 2f64.powi(-TABLE_BITS.cast_signed());
    let (mut numbers, mut found) = (moments.columns.iter(), Vec::new());
    for part in spec.schema.parts() {
        match part {
            ColumnPart::Number { .. } => {
                let most = numbers.next().filter(|moment| moment.std > 0).map_or(1.0, |moment| {
                    (1.0 + (moment.mean as f64 * unit).abs()) / (moment.std as f64 * unit)
                });
                found.push(
                    (0..64).map(|power| 2f64.powi(power)).find(|x| *x >= most).unwrap_or(1.0),
                );
            }
            ColumnPart::Levels(_) => found.extend((0..part.features()).map(|_| 1.0)),
        }
    }
    found.push(1.0);
    found
}

/// The next weights, from the sum of a round; `None` where they stand still.
pub(super) fn step(
    spec: &TrainSpec,
    moments: &MomentTable,
    (params, last): (&[i64], Option<&Newton>),
    sum: &OpenedSum,
) -> Result<Option<(Vec<i64>, Newton)>, ModelError> {
    if sum.rows == 0 {
        return Err(ModelError::NotASum);
    }
    let (code, rows) = (DEFAULT_CODE, sum.rows as f64);
    let w: Vec<f64> = params.iter().map(|value| code.decode(*value)).collect();
    let reaches: Vec<f64> = reaches(spec, moments);
    let inputs = reaches.len();
    // As one more row would pull the weights: a penalty that needs no choice.
    let l2 = spec.l2() + 1.0 / rows;
    let is_bias = |place: usize| (place + 1).is_multiple_of(inputs);
    let penalised = |place: usize| if is_bias(place) { 0.0 } else { l2 };
    let (loss, rest) = sum.body.split_first().ok_or(ModelError::NotASum)?;
    let mut all = *loss as f64 / f64::from(1u32 << LOSS_BITS) / rows;
    for (place, w) in w.iter().enumerate() {
        all += penalised(place) * w * w / 2.0;
    }
    if let Some(last) = last
        && all > f64::from_bits(last.loss)
    {
        // Half as far. Between neighbours there is nothing left to find.
        let pairs = params.iter().zip(&last.before);
        let half: Vec<i64> = pairs.map(|(now, before)| before + (now - before) / 2).collect();
        return Ok((!stands_still(&half, &last.before)).then(|| (half, last.clone())));
    }
    let width = w.len();
    let (slopes, mut curves) = rest.split_at_checked(width).ok_or(ModelError::NotASum)?;
    let reach = |place: usize| reaches.get(place % inputs).copied().unwrap_or(1.0);
    let mut matrix = vec![0.0; width * width];
    for (row, upper) in matrix.chunks_exact_mut(width).enumerate() {
        let (own, after) = curves.split_at_checked(width - row).ok_or(ModelError::NotASum)?;
        curves = after;
        for (column, (value, sum)) in (row..).zip(upper.iter_mut().skip(row).zip(own)) {
            *value = *sum as f64 / UNIT / rows * reach(row) * reach(column);
            if row == column {
                // The last terms keep columns that depend on one another apart, whatever rounding made of their sums.
                let rounding = reach(row) * reach(row) * width as f64 / UNIT / rows;
                *value += penalised(row) + 1e-9 + rounding;
            }
        }
    }
    // The lower half is what is factored.
    for row in 0..width {
        for column in 0..row {
            let above = matrix.get(column * width + row).copied().unwrap_or(0.0);
            if let Some(value) = matrix.get_mut(row * width + column) {
                *value = above;
            }
        }
    }
    let mut step: Vec<f64> = slopes
        .iter()
        .zip(&w)
        .enumerate()
        .map(|(place, (sum, w))| *sum as f64 / UNIT / rows * reach(place) + penalised(place) * w)
        .collect();
    factor(&mut matrix, width);
    solve(&matrix, width, &mut step);
    // Of several classes all biases may rise together without a difference: only rounding moves them there.
    let outputs = width / inputs;
    if outputs > 1 {
        let common = step.iter().skip(inputs - 1).step_by(inputs).sum::<f64>() / outputs as f64;
        step.iter_mut().skip(inputs - 1).step_by(inputs).for_each(|bias| *bias -= common);
    }
    let most = code.max_int();
    let moved = |(w, step): (&f64, &f64)| {
        let next = (w - step) * f64::from(1u32 << code.frac_bits);
        #[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
        let next = next.round_ties_even() as i64;
        next.clamp(-most, most)
    };
    let next: Vec<i64> = w.iter().zip(&step).map(moved).collect();
    if step.iter().any(|step| !step.is_finite()) {
        return Err(ModelError::NotASum);
    }
    let newton = Newton { before: params.to_vec(), loss: all.to_bits() };
    Ok((!stands_still(&next, params)).then_some((next, newton)))
}

fn stands_still(next: &[i64], before: &[i64]) -> bool {
    let near = |(a, b): (&i64, &i64)| DEFAULT_CODE.decode((a - b).abs()) <= STANDS_STILL;
    next.iter().zip(before).all(near)
}

/// Cholesky in place, lower triangle, row by row; a matrix that is not positive is made so.
pub fn factor(matrix: &mut [f64], width: usize) {
    for i in 0..width {
        let (above, rest) = matrix.split_at_mut(i * width);
        for j in 0..=i {
            let (done, rest) = rest.split_at_mut(j);
            let Some(value) = rest.first_mut() else { return };
            let mut sum = *value;
            match above.get(j * width..).and_then(|row| row.split_at_checked(j)) {
                Some((row, [own, ..])) if j < i => {
                    done.iter().zip(row).for_each(|(a, b)| sum -= a * b);
                    *value = sum / own;
                }
                _ => {
                    done.iter().for_each(|a| sum -= a * a);
                    *value = sum.max(1e-12).sqrt();
                }
            }
        }
    }
}

/// Solves L L' x = b in place.
pub fn solve(factor: &[f64], width: usize, b: &mut [f64]) {
    for (i, row) in factor.chunks_exact(width.max(1)).enumerate() {
        let (before, rest) = b.split_at_mut(i);
        if let (Some(value), Some(own)) = (rest.first_mut(), row.get(i)) {
            row.iter().zip(before).for_each(|(l, b)| *value -= l * *b);
            *value /= own;
        }
    }
    for i in (0..width).rev() {
        let (rest, after) = b.split_at_mut(i + 1);
        let column = factor.iter().skip(i * width + i).step_by(width.max(1));
        if let (Some(value), Some(own)) = (rest.last_mut(), column.clone().next()) {
            column.skip(1).zip(after).for_each(|(l, b)| *value -= l * *b);
            *value /= own;
        }
    }
}
