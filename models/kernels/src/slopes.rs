//! Computes the gradients and second derivatives of rows with two classes, and rounds slopes.

/// The fractional bits of a slope, as in the protocols.
pub const SLOPE_BITS: u32 = 20;
/// The fractional bits of a score, as in the protocols.
pub const SCORE_BITS: u32 = 32;
const SCORE_UNIT: f64 = 1.0 / (1u64 << SCORE_BITS) as f64;

/// The gradient and the second derivative of one row.
pub type RowSlopes = [i32; 2];

/// Writes the slopes of two classes with the widest vector instructions. All operations are exact or correctly rounded, so every
/// processor finds the same slopes.
#[inline(never)]
pub fn fill_binary_slopes(
    rule: &Rounding,
    weights: [f64; 2],
    labels: &[u32],
    (scores, keys): (&[i64], &[u64]),
    slopes: &mut [RowSlopes],
) {
    dispatch_fill_binary_slopes(rule, weights, labels, (scores, keys), slopes);
}

#[pulp::with_simd(dispatch_fill_binary_slopes = pulp::Arch::new())]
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
pub(crate) const WHOLE: f64 = 6_755_399_441_055_744.0;

/// 1 / n!: the series of e^x, of which so many terms are enough where |x| <= ln 2 / 2.
const SERIES: [f64; 11] = {
    let (mut factors, mut n) = ([1.0; 11], 1);
    while n < factors.len() {
        factors[n] = factors[n - 1] / n as f64;
        n += 1;
    }
    factors
};

/// The probability of the second of two classes, to eleven digits: without a call or a
/// branch, so that processors work out several at a time. Every party finds the same to the bit.
#[inline(always)]
pub fn chance(score: i64) -> f64 {
    1.0 / (1.0 + odds_against(score))
}

/// Returns e^-score, in the way of [`chance`].
#[inline(always)]
pub(crate) fn odds_against(score: i64) -> f64 {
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
    series * scale
}

/// How slopes become whole numbers: to the nearest one, or where they share a word up or down by lot. Their units are
/// then so large that the nearest one would be 0 for most rows of a common class; by lot nothing is lost on average.
///
/// # Security
/// The lot depends only on the tree and on a row's bins and label, so a sum does not depend on which party has the row. Equal rows
/// must share their lot. If a party numbered its copies of a row, the rounding errors would reveal how many copies each party has.
pub struct Rounding {
    /// Of slopes that share a word.
    bits: u8,
    unit: f64,
    tree: u64,
}

impl Rounding {
    /// Slopes share a word unless `pair_bits` is 0. Each `lot` gives other draws.
    pub fn new(pair_bits: u8, lot: u64) -> Self {
        let bits = if pair_bits > 0 { u32::from(pair_bits) } else { SLOPE_BITS };
        Self { bits: pair_bits, unit: f64::from(1u32 << bits), tree: mixed(lot) }
    }

    /// Rounds the slopes of a row, each at most 1.
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "derivatives are at most 1")]
    pub fn round(&self, slopes: [f64; 2], key: u64) -> RowSlopes {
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
#[inline]
pub const fn extend_key(key: u64, value: u32) -> u64 {
    mixed(key ^ value as u64)
}

/// The mixing function of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
#[inline]
const fn mixed(mut number: u64) -> u64 {
    number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
