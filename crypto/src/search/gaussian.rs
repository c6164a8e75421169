//! Implements the discrete Gaussian noise in the counts that a search opens, with integers only.
//!
//! A uniform candidate x is accepted with probability exp(-x^2 / (2 variance)). That is computed to
//! within 2^-112, so a draw is within a statistical distance of 2^-107 of a discrete Gaussian
//! with at least that variance.
//!
//! # Security
//! The aggregator can repeat a request and time the answers, which rules out the exact samplers of
//! [`crate::dp`]. Here, every accepted candidate takes the same steps, and the rejected ones are
//! independent of it. So the time varies, but says nothing about the noise.

use core::num::NonZeroU64;

use zeroize::Zeroizing;

use super::fractions::{FractionStream, multiply};
use crate::secret::Secret;

/// Fractional bits of an exponent.
const EXPONENT_BITS: u32 = 120;
/// The candidates cover at least so many deviations, beyond which lies a mass below 2^-140.
const DEVIATIONS: u128 = 14;
/// How often an exponent is halved, so that the [`SERIES`] converges.
const HALVINGS: u32 = 13;
/// The inverse factorials.
const SERIES: [u128; 15] = {
    let (mut terms, mut at) = ([u128::MAX; 15], 1);
    while at < terms.len() {
        terms[at] = terms[at - 1] / at as u128;
        at += 1;
    }
    terms
};

/// Returns exp(-`exponent`) as a fraction, for an exponent below 129.
fn find_density(exponent: u128) -> u128 {
    let small = exponent >> (EXPONENT_BITS + HALVINGS - u128::BITS);
    let root = SERIES.iter().rfold(0, |rest, term| term - multiply(small, rest));
    (0..HALVINGS).fold(root, |root, _| multiply(root, root))
}

/// Derives so many `draws` of the discrete Gaussian.
#[must_use]
pub fn derive_gaussians(
    seed: &Secret<[u8; 32]>,
    variance: NonZeroU64,
    draws: usize,
) -> Zeroizing<Vec<i64>> {
    let (mut stream, variance) = (FractionStream::new(seed), u128::from(variance.get()));
    let rate = (1 << EXPONENT_BITS) / (2 * variance);
    // These include the sign.
    let bits = (DEVIATIONS * DEVIATIONS * variance).isqrt().ilog2() + 2;
    let draw = |_| loop {
        let candidate = ((stream.draw() >> 64) as u64).cast_signed() >> (u64::BITS - bits);
        let (square, coin) = (i128::from(candidate).pow(2).cast_unsigned(), stream.draw());
        let (exponent, overflow) = square.carrying_mul(rate, 0);
        // Since exp(-y) is below 2^-y, the coin's leading bits reject most candidates.
        let is_possible =
            overflow == 0 && exponent >> EXPONENT_BITS <= u128::from(coin.leading_zeros());
        if is_possible && coin < find_density(exponent) {
            break candidate;
        }
    };
    Zeroizing::new((0..draws).map(draw).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRAWS: usize = 100_000;

    fn draw(variance: u64) -> Zeroizing<Vec<i64>> {
        derive_gaussians(&Secret::new([2; 32]), variance.try_into().unwrap(), DRAWS)
    }

    /// The values come from Python's `decimal`, at 70 digits.
    #[test]
    fn the_density_has_112_right_bits() {
        for (quarters, exact) in [
            (0, u128::MAX),
            (2, 0x9b45_97e3_7cb0_4ff3_d675_a355_30cd_d767),
            (4, 0x5e2d_58d8_b3bc_df1a_bade_c782_9054_f90d),
            (29, 0x2e_8abf_c647_f5fa_a775_7476_9ee9_1700),
            (160, 0x4e_5e49_266c_6890_a552),
            (320, 0x17fd),
            (515, 0),
        ] {
            let error = find_density(quarters << (EXPONENT_BITS - 2)).abs_diff(exact);
            assert!(error < 1 << 16, "{quarters}: {error}");
        }
    }

    #[test]
    fn each_value_has_its_probability() {
        for variance in [1, 2, 21] {
            let weigh = |value: i64| (-(value * value) as f64 / (2 * variance) as f64).exp();
            let (draws, total) = (draw(variance), (-70..=70).map(weigh).sum::<f64>());
            for value in -70..=70 {
                let count = draws.iter().filter(|own| **own == value).count() as f64;
                let expected = DRAWS as f64 * weigh(value) / total;
                assert!(
                    (count - expected).abs() < 4.0 * expected.sqrt() + 1.0,
                    "{variance}: {value}"
                );
            }
        }
    }

    #[test]
    fn wide_noise_has_the_moments_of_a_gaussian() {
        for variance in [144, 1 << 40, u64::MAX] {
            let (draws, deviation) = (draw(variance), (variance as f64).sqrt());
            for (power, expected, spread) in [(1, 0.0, 1.0), (2, 1.0, 2.0), (4, 3.0, 96.0)] {
                let sum: f64 = draws.iter().map(|own| (*own as f64 / deviation).powi(power)).sum();
                let gap = (sum / DRAWS as f64 - expected).abs();
                assert!(gap < 4.0 * (spread / DRAWS as f64).sqrt(), "{variance}: {power}");
            }
        }
    }
}
