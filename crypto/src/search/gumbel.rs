//! Implements the Gumbel noise of the [exponential mechanism](super::private), with integers only.
//!
//! If u is uniform, then -ln(1 - u) is an exponential variable, and minus its logarithm is a Gumbel
//! variable. A draw lies less than 1.3 below the exact variable, and less than 0.3 above it. The
//! exceptions are u < 2^-100 and 1 - u < 2^-105, which have a probability below 2^-99.
//!
//! # Security
//! Every draw takes the same steps, because the aggregator can repeat a request and time the answers.

use subtle::Choice;

use super::fractions::multiply;
use super::private::{GumbelRule, OCTAVES};

/// Bits to which the exponential variable and its logarithm are computed.
const LOG_BITS: u32 = 28;
/// With so many leading zeros in u, two terms of the series of -ln(1 - u) suffice.
const SMALL_BITS: u32 = LOG_BITS / 2;
/// Fractional bits of log2(1 - u), which has up to [`SMALL_BITS`] leading zeros.
const INNER_BITS: u32 = LOG_BITS + SMALL_BITS;
/// ln 2, in units of 2^-64.
const LN_2: u128 = 0xb172_17f7_d1cf_79ab;

/// Returns log2 of a positive number, rounded down to so many fractional `bits`. Each squaring gives one.
fn find_log(number: u128, bits: u32) -> u64 {
    let mut log = u64::from(number.ilog2());
    let mut mantissa = (number << number.leading_zeros() >> 64) as u64;
    for _ in 0..bits {
        let square = (u128::from(mantissa).pow(2) >> 64) as u64;
        let bit = square >> 63;
        (log, mantissa) = (2 * log + bit, square << (1 - bit));
    }
    log
}

/// Returns the Gumbel variable of a `uniform` fraction, plus a constant with which it is not negative.
pub(super) fn find_gumbel(rule: GumbelRule, uniform: u128) -> u32 {
    let [above, below] = OCTAVES;
    let uniform = uniform.clamp(1 << (u128::BITS - below), u128::MAX - 1);
    // The exponential variable has 128 fractional bits if it is small, and otherwise `above` fewer.
    let small = uniform.wrapping_add(multiply(uniform, uniform) / 2);
    let large = (u64::from(u128::BITS) << INNER_BITS) - find_log(!uniform, INNER_BITS);
    let large = (u128::from(large) * LN_2) << (u64::BITS - above - INNER_BITS);
    // `Choice` keeps the compiler from branching on this bit.
    let is_small = Choice::from(u8::from(uniform >> (u128::BITS - SMALL_BITS) == 0)).unwrap_u8();
    let variable = large ^ ((large ^ small) & u128::from(is_small).wrapping_neg());
    let top = u128::BITS + above * u32::from(is_small);
    let octaves = (u64::from(top) << LOG_BITS) - find_log(variable, LOG_BITS);
    u32::try_from((octaves * u64::from(rule.steps)) >> LOG_BITS).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::super::fractions::FractionStream;
    use super::super::private::MOST_STEPS;
    use super::*;
    use crate::secret::Secret;

    #[test]
    fn the_logarithm_is_exact_to_its_last_bit() {
        for number in (0..125).flat_map(|shift| [4u128, 5, 7].map(|odd| (odd << shift) - 1)) {
            let exact = (number as f64).log2() * f64::from(1 << LOG_BITS);
            let error = exact - find_log(number, LOG_BITS) as f64;
            assert!((-0.001..1.001).contains(&error), "{number}: {error}");
        }
    }

    #[test]
    fn a_draw_is_close_to_the_exact_variable_far_into_both_tails() {
        let (rule, mut stream) =
            (GumbelRule { steps: MOST_STEPS }, FractionStream::new(&Secret::new([3; 32])));
        let check = |uniform: u128, exponential: f64| {
            let exact = (f64::from(OCTAVES[0]) - exponential.log2()) * f64::from(rule.steps);
            let error = f64::from(find_gumbel(rule, uniform)) - exact;
            assert!((-1.3..0.3).contains(&error), "{uniform}: {error}");
        };
        for zeros in (1..105).cycle().take(20_000) {
            let end = (stream.draw() | 1 << 127) >> zeros;
            // The exact variable can lie anywhere between two fractions.
            for exact in [end, end + 1].map(|end| end as f64 / 2f64.powi(128)) {
                check(!end, -exact.ln());
                if zeros < OCTAVES[1] {
                    check(end, -(-exact).ln_1p());
                }
            }
        }
        assert_eq!(find_gumbel(rule, 0), (OCTAVES[0] + OCTAVES[1]) * rule.steps);
        assert!(find_gumbel(rule, u128::MAX) < rule.steps);
    }

    #[test]
    fn draws_have_the_distribution_function_of_gumbel() {
        const DRAWS: usize = 200_000;
        let rule = GumbelRule::with_scale(40_000.0).unwrap();
        let mut stream = FractionStream::new(&Secret::new([1; 32]));
        let mut draws = Vec::from_iter((0..DRAWS).map(|_| find_gumbel(rule, stream.draw())));
        draws.sort_unstable();
        for (rank, draw) in draws.into_iter().enumerate() {
            let standard = (f64::from(draw) - f64::from(OCTAVES[0] * rule.steps)) / rule.scale();
            let gap = (-(-standard).exp()).exp() - rank as f64 / DRAWS as f64;
            // Kolmogorov's test at a level of 0.001.
            assert!(gap.abs() < 1.95 / (DRAWS as f64).sqrt(), "{rank}: {gap}");
        }
    }
}
