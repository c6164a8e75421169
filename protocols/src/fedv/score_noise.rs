//! Implements the noise that a passive party adds to its scores in training batches.
//!
//! The rows of a batch share their weights, and the weights move between batches. So a label holder that knows a few rows
//! could solve exact scores for each batch's weights, and then for the features of all other rows. The noise is larger than
//! these moves, and averages out of a gradient.
//!
//! # Security
//! This is no differential privacy. It does not stop false gradients, and E epochs average it down to 1 / sqrt(E).
//! `tests/simulation/tests/protocols/vertical/score_noise.rs` measures the attack.

use quorate_crypto::dp::{DiscreteGaussian, DpError, Ratio};
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;

use super::linear::{FEATURE_BITS, WEIGHT_BITS};
use crate::workload::TargetKind;

/// Fractional bits of a score with noise.
const NOISE_BITS: u32 = 16;
/// The low bits of an exact score that the noise does not reach.
const DROPPED_BITS: u32 = FEATURE_BITS + WEIGHT_BITS - NOISE_BITS;

/// Returns the variance at the scale of the noise.
const fn choose_variance(target: &TargetKind) -> Ratio {
    let deviation: u64 = match target {
        // Logits and margins have the same unit.
        TargetKind::Classes(_) => 1,
        // A number gets wider label noise, which moves the weights further between batches.
        TargetKind::Real { .. } => 2,
    };
    Ratio { num: (deviation << NOISE_BITS).pow(2), den: 1 }
}

/// Adds noise to one party's `scores` of the aligned `rows`, which are at scale 2^36, one output after the other.
///
/// `seed` belongs to the party, the job and the epoch. A row's noise depends on nothing else, so neither a retry nor another
/// shuffle gives a second draw. A draw is below 2^9, so 63 parties add less than 2^51 to a sum that is below 2^60.
///
/// # Errors
/// [`DpError`] if the sampler rejects the variance, which is a bug.
pub fn add_score_noise(
    target: &TargetKind,
    seed: &Secret<[u8; 32]>,
    rows: &[u32],
    scores: &mut [i64],
) -> Result<(), DpError> {
    let sampler = DiscreteGaussian::new(choose_variance(target))?;
    for (place, row) in rows.iter().enumerate() {
        let mut rng = ChaCha20Rng::from_seed(*seed.expose());
        rng.set_stream(u64::from(*row));
        for score in scores.iter_mut().skip(place).step_by(rows.len()) {
            // Bits below the noise would be an exact equation in the row's features.
            let rounded = (*score + (1 << (DROPPED_BITS - 1))) >> DROPPED_BITS;
            *score = (rounded + sampler.sample(&mut rng)) << DROPPED_BITS;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fedv::linear::{FEATURE_CLIP, WEIGHT_CLIP};
    use crate::workload::{MAX_BLOCKS, MAX_VERTICAL_FEATURES};

    const ONE: f64 = (1u64 << (FEATURE_BITS + WEIGHT_BITS)) as f64;

    fn add_noise(seed: u8, rows: &[u32], mut scores: Vec<i64>) -> Vec<i64> {
        let classes = TargetKind::Classes(Vec::new());
        add_score_noise(&classes, &Secret::new([seed; 32]), rows, &mut scores).unwrap();
        scores
    }

    #[test]
    fn rows_outputs_and_seeds_get_independent_noise_of_deviation_one() {
        const ROWS: usize = 10_000;
        let rows = Vec::from_iter((0..).take(ROWS));
        let noise = add_noise(1, &rows, vec![0; 2 * ROWS]);
        let of_other_seed = add_noise(2, &rows, vec![0; ROWS]);
        let mean_product = |left: &[i64], right: &[i64]| {
            let products = left.iter().zip(right).map(|(a, b)| *a as f64 * *b as f64);
            products.take(ROWS).sum::<f64>() / ONE / ONE / ROWS as f64
        };
        assert!((mean_product(&noise, &noise) - 1.0).abs() < 0.05);
        for other in [&noise[1..], &noise[ROWS..], &of_other_seed, &vec![1 << 36; ROWS]] {
            assert!(mean_product(&noise, other).abs() < 0.04);
        }
    }

    #[test]
    fn a_row_gets_the_same_noise_in_any_batch() {
        let first = add_noise(1, &[7, 3, 9], vec![0; 6]);
        let second = add_noise(1, &[9, 7], vec![0; 4]);
        assert_eq!(second, [first[2], first[0], first[5], first[3]]);
    }

    #[test]
    fn no_bit_below_the_noise_is_sent() {
        let low_bits = [0, 1, -1, (1 << 19) - 1, -(1 << 19)];
        let sent = low_bits.map(|bits| add_noise(1, &[0], vec![(5 << 36) + bits])[0]);
        assert_eq!(sent, [sent[0]; 5]);
        assert_eq!(sent[0] % (1 << DROPPED_BITS), 0);
    }

    #[test]
    fn the_largest_sum_with_noise_fits_a_word() {
        let exact = (MAX_VERTICAL_FEATURES as f64 * FEATURE_CLIP + 1.0) * WEIGHT_CLIP;
        let noise = MAX_BLOCKS as f64 * 512.0;
        assert!((exact + noise) * ONE < (1u64 << 60) as f64);
        for score in [1 << 60, -(1 << 60)] {
            assert!(add_noise(1, &[0], vec![score])[0].abs_diff(score) < 256 << 36);
        }
    }
}
