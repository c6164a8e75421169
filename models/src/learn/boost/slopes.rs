//! Implements the gradients and second derivatives of rows, in the whole numbers that parties add up.

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::workload::BoostSpec;

use super::super::data::{real_value, weigh_once};
use super::{SCORE_UNIT, probabilities};

/// The gradient and the second derivative of one row.
pub(super) type RowSlopes = [i32; 2];

/// Returns the slopes of all rows for each output, given their scores by row and output. The lots of rows are drawn from their [`keys`](extend_key).
///
/// The slopes are those of the bundle that begins with tree `iteration`, from `level` on. A number's residual counts in units of
/// `reach`.
pub(super) fn compute_slopes(
    (spec, reach): (&BoostSpec, f64),
    (iteration, level): (u32, u32),
    labels: &[u32],
    (scores, keys): (&[i64], &[u64]),
) -> Vec<Vec<RowSlopes>> {
    let rule = Rounding::new(spec, u64::from(level) << 32 | u64::from(iteration));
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

/// Writes the slopes of two classes with the widest vector instructions. All operations are exact or correctly rounded, so every
/// processor finds the same slopes.
#[pulp::with_simd(fill_binary_slopes = pulp::Arch::new())]
#[inline(always)]
fn fill_with_simd<'a, S: pulp::Simd>(
    _: S,
    rule: &'a Rounding,
    weights: [f64; 2],
    labels: &'a [u32],
    (scores, keys): (&'a [i64], &'a [u64]),
    slopes: &'a mut [RowSlopes],
) {
    let rows = slopes.iter_mut().zip(scores.iter().zip(labels));
    if rule.bits == 0 {
        // With a constant, the loop has no branch.
        let rule = Rounding { bits: 0, ..*rule };
        for (slopes, (score, label)) in rows {
            *slopes = rule.round(derive_binary(*score, *label, weights), 0);
        }
    } else {
        for ((slopes, (score, label)), key) in rows.zip(keys) {
            *slopes = rule.round(derive_binary(*score, *label, weights), *key);
        }
    }
}

/// Returns the gradient and the second derivative of a row's loss with two classes.
#[inline(always)]
fn derive_binary(score: i64, label: u32, weights: [f64; 2]) -> [f64; 2] {
    let (truth, weight) = if label == 1 { (1.0, weights[1]) } else { (0.0, weights[0]) };
    let chance = chance(score);
    [weight * (chance - truth), weight * (chance * (1.0 - chance))]
}

/// Adding this number rounds half to even, and leaves the whole number in the lowest bits.
const WHOLE: f64 = 6_755_399_441_055_744.0;

/// 1 / n!: the series of e^x, of which so many terms are enough where |x| <= ln 2 / 2.
const SERIES: [f64; 11] = {
    let (mut factors, mut n) = ([1.0; 11], 1);
    while n < factors.len() {
        factors[n] = factors[n - 1] / n as f64;
        n += 1;
    }
    factors
};

/// The probability of the second of two classes, as [`positive`](super::positive) to eleven digits: without a call or a
/// branch, so that processors work out several at a time. Every party finds the same to the bit.
#[inline(always)]
pub(super) fn chance(score: i64) -> f64 {
    const LN_2: [f64; 2] = [0.693_147_180_369_123_8, 1.908_214_929_270_587_7e-10];
    let power = (-(score as f64) * SCORE_UNIT).clamp(-700.0, 700.0);
    let shifted = power * core::f64::consts::LOG2_E + WHOLE;
    let whole = shifted - WHOLE;
    let rest = power - whole * LN_2[0] - whole * LN_2[1];
    let mut series = 0.0;
    for factor in SERIES.iter().rev() {
        series = series * rest + factor;
    }
    let scale = f64::from_bits((shifted.to_bits().wrapping_add(1023)) << 52);
    1.0 / (1.0 + series * scale)
}

/// How slopes become whole numbers: to the nearest one, or where they [share a word](quorate_protocols::payload::pair) up or down by lot. Their units are
/// then so large that the nearest one would be 0 for most rows of a common class; by lot nothing is lost on average.
///
/// # Security
/// The lot depends only on the tree and on a row's bins and label, so a sum does not depend on which party has the row. Equal rows
/// must share their lot. If a party numbered its copies of a row, the rounding errors would reveal how many copies each party has.
struct Rounding {
    /// Of slopes that share a word.
    bits: u8,
    unit: f64,
    tree: u64,
}

impl Rounding {
    fn new(spec: &BoostSpec, lot: u64) -> Self {
        let bits = if spec.pair_bits > 0 { u32::from(spec.pair_bits) } else { SLOPE_BITS };
        let (unit, tree) = (f64::from(1u32 << bits), mixed(lot ^ spec.seed));
        Self { bits: spec.pair_bits, unit, tree }
    }

    /// Rounds the slopes of a row, each at most 1.
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "derivatives are at most 1")]
    fn round(&self, slopes: [f64; 2], key: u64) -> RowSlopes {
        let scaled = [slopes[0] * self.unit, slopes[1] * self.unit];
        // A cast would saturate, which has no vector instruction.
        let nearest = |slope: f64| ((slope + WHOLE).to_bits() as u32).cast_signed();
        if self.bits == 0 {
            return [nearest(scaled[0]), nearest(scaled[1])];
        }
        let drawn = mixed(key ^ self.tree);
        let lot = |bits: u64| f64::from(bits as u32) / (1u64 << 32) as f64;
        // This offset costs low bits, as it does at released parties.
        let above = f64::from(1 << SLOPE_BITS);
        let down = |sum: f64| {
            let whole = nearest(sum + above);
            whole - i32::from(f64::from(whole) > sum + above) - (1 << SLOPE_BITS)
        };
        [down(scaled[0] + lot(drawn >> 32)), down(scaled[1] + lot(drawn))]
    }
}

/// Returns the key of a row with one more value. A key begins with 0, and takes the label and then each bin or level.
pub(super) const fn extend_key(key: u64, value: u32) -> u64 {
    mixed(key ^ value as u64)
}

/// The mixing function of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
const fn mixed(mut number: u64) -> u64 {
    number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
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
