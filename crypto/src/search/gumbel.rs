//! Implements the Gumbel noise of the [exponential mechanism](super::private), with integers only.
//!
//! Minus the logarithm of an exponential variable is a Gumbel variable. The exponential variable
//! comes from comparisons of uniform numbers (von Neumann, "Various techniques used in connection
//! with random digits", 1951). A draw differs from the exact variable by less than 1.1 steps, unless
//! the exponential variable is beyond the [`OCTAVES`], which has a probability below 2^-99.
//!
//! # Security
//! The time of a draw depends on its value, as in [`crate::dp::sample`]. An evaluator draws all
//! noise of a round at once, so its peers see only the sum of these times.

use zeroize::Zeroizing;

use super::private::{GumbelRule, OCTAVES};
use crate::fe::keystream::Keystream;
use crate::secret::Secret;
use crate::sum::PadSuite;

/// Fractional bits of a logarithm.
const LOG_BITS: u32 = 28;
const BLOCK_BYTES: usize = 4096;

/// A stream of Gumbel variables.
pub(super) struct GumbelSampler {
    rule: GumbelRule,
    stream: Keystream,
    block: Zeroizing<[u8; BLOCK_BYTES]>,
    used: usize,
}

/// Returns log2 of a positive number, rounded down. Each squaring gives one fractional bit.
fn find_log(number: u128) -> u64 {
    let mut log = u64::from(number.ilog2());
    let mut mantissa = number << number.leading_zeros() >> 64;
    for _ in 0..LOG_BITS {
        let square = mantissa * mantissa;
        let bit = u8::from(square >> 127 == 1);
        (log, mantissa) = (2 * log + u64::from(bit), square >> (63 + bit));
    }
    log
}

impl GumbelSampler {
    pub(super) fn new(rule: GumbelRule, seed: &Secret<[u8; 32]>) -> Self {
        let stream = Keystream::new(PadSuite::Aes256Ctr, seed.expose());
        Self { rule, stream, block: Zeroizing::new([0; BLOCK_BYTES]), used: BLOCK_BYTES }
    }

    fn draw_uniform(&mut self) -> u128 {
        if self.used == BLOCK_BYTES {
            self.stream
                .write(&mut *self.block)
                .unwrap_or_else(|_| unreachable!("a round uses far fewer than 2^38 bytes"));
            self.used = 0;
        }
        self.used += 16;
        u128::from_le_bytes(self.block.as_chunks().0[self.used / 16 - 1])
    }

    /// Returns a fraction x, if a falling run from it has an odd length. That has probability e^-x.
    fn try_fraction(&mut self) -> Option<u128> {
        let first = self.draw_uniform();
        let (mut last, mut is_odd) = (first, true);
        loop {
            let next = self.draw_uniform();
            if next >= last {
                return is_odd.then_some(first);
            }
            (last, is_odd) = (next, !is_odd);
        }
    }

    /// Returns a Gumbel variable plus a constant, with which it is not negative.
    pub(super) fn draw(&mut self) -> u32 {
        let [above, below] = OCTAVES;
        let mut tries = (0..1u128 << above).map(|whole| Some((whole, self.try_fraction()?)));
        // The variable in fixed point, and the octave at which the noise would be 0.
        let (variable, top) = match tries.find_map(|found| found) {
            Some((0, fraction)) => (fraction.max(1 << (u128::BITS - below)), u128::BITS + above),
            Some((whole, fraction)) => {
                (whole << (u128::BITS - above) | fraction >> above, u128::BITS)
            }
            None => return 0,
        };
        let octaves = (u64::from(top) << LOG_BITS) - find_log(variable);
        u32::try_from((octaves * u64::from(self.rule.steps)) >> LOG_BITS).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_logarithm_is_exact_to_its_last_bit() {
        for number in (0..125).flat_map(|shift| [4u128, 5, 7].map(|odd| (odd << shift) - 1)) {
            let error = (number as f64).log2() * f64::from(1 << LOG_BITS) - find_log(number) as f64;
            assert!((-0.001..1.001).contains(&error), "{number}: {error}");
        }
    }

    #[test]
    fn draws_have_the_distribution_function_of_gumbel() {
        const DRAWS: usize = 200_000;
        let rule = GumbelRule::with_scale(40_000.0).unwrap();
        let mut sampler = GumbelSampler::new(rule, &Secret::new([1; 32]));
        let mut draws = Vec::from_iter((0..DRAWS).map(|_| sampler.draw()));
        draws.sort_unstable();
        for (rank, draw) in draws.into_iter().enumerate() {
            let standard = (f64::from(draw) - f64::from(OCTAVES[0] * rule.steps)) / rule.scale();
            let gap = (-(-standard).exp()).exp() - rank as f64 / DRAWS as f64;
            // Kolmogorov's test at a level of 0.001.
            assert!(gap.abs() < 1.95 / (DRAWS as f64).sqrt(), "{rank}: {gap}");
        }
    }
}
