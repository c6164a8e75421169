//! Vectors are recognised by their numbers.
//!
//! Whoever creates a job chooses how numbers are encoded: the ring, fractional bits, whole numbers or reals. So a party
//! knows a vector that it gave before by the numbers themselves, as a keyed sum of them:
//! sum of k_i x_i modulo 2^128 for each block, x_i being the bits of the number as a real. Two vectors share it with
//! negligible chance, since nobody else chooses a party's numbers. It costs a multiplication a number.

use std::sync::OnceLock;

use quorate_crypto::merkle::{CHUNK_BYTES, Hash, hash_parts, leaf_hash, root};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::values::VectorValues;

/// Numbers behind one sum.
pub(crate) const BLOCK: usize = 4096;

/// The name of a vector, whatever its encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VectorDigest(Hash);

impl core::fmt::Display for VectorDigest {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        self.0.fmt(f)
    }
}

/// Names a vector that comes in blocks of [`BLOCK`] numbers, of which the last may be shorter.
#[derive(Default)]
pub(crate) struct Naming {
    sums: Vec<u8>,
    len: u64,
}

impl Naming {
    /// Takes the next block.
    pub(crate) fn add(&mut self, block: &VectorValues<'_>) {
        let sum = match block {
            VectorValues::Integers(values) => keyed(values.iter().map(|value| whole(*value))),
            VectorValues::Singles(values) => {
                keyed(values.iter().map(|value| real(f64::from(*value))))
            }
            VectorValues::Doubles(values) => keyed(values.iter().map(|value| real(*value))),
        };
        self.sums.extend(sum.to_le_bytes());
        self.len += block.len() as u64;
    }

    /// The vector's name.
    pub(crate) fn finish(self) -> VectorDigest {
        VectorDigest(hash_parts("quorate/numbers/1", &[&self.len.to_le_bytes(), &self.sums]))
    }
}

impl VectorDigest {
    /// The name of a whole vector.
    pub fn of(values: &VectorValues<'_>) -> Self {
        let mut naming = Naming::default();
        values.blocks().for_each(|block| naming.add(&block));
        naming.finish()
    }

    /// Returns the name of a line that cannot be read as numbers.
    pub(crate) fn of_texts<'a>(cells: impl Iterator<Item = &'a str>) -> Self {
        let cells: Vec<&[u8]> = cells.map(str::as_bytes).collect();
        Self(hash_parts("quorate/unread-numbers/1", &cells))
    }

    /// Returns whether `len` zeros have this name: two sums over them can show nothing.
    pub fn are_zeros(self, len: u64) -> bool {
        let blocks = usize::try_from(len.div_ceil(BLOCK as u64)).unwrap_or(0);
        let sums = vec![0; blocks.saturating_mul(size_of::<u128>())];
        self == Naming { sums, len }.finish()
    }
}

/// Returns the root by which a store knows a plaintext.
pub fn plaintext_root(bytes: &[u8]) -> Hash {
    let leaves: Vec<Hash> = bytes.chunks(CHUNK_BYTES).map(leaf_hash).collect();
    root(&leaves)
}

fn keyed(numbers: impl Iterator<Item = u64>) -> u128 {
    static KEYS: OnceLock<Vec<u64>> = OnceLock::new();
    let keys = KEYS.get_or_init(|| {
        let mut rng = ChaCha20Rng::from_seed(hash_parts("quorate/numbers-keys/1", &[]).0);
        (0..BLOCK).map(|_| rng.next_u64()).collect()
    });
    numbers
        .zip(keys)
        .fold(0, |sum: u128, (number, key)| sum.wrapping_add(u128::from(number) * u128::from(*key)))
}

/// A real by its bits; 0 has one spelling.
fn real(value: f64) -> u64 {
    (value + 0.0).to_bits()
}

/// A whole number by the bits of the same real, if there is one; else by the nearest and what is missing to it.
fn whole(value: i64) -> u64 {
    let nearest = value as f64;
    #[expect(clippy::cast_possible_truncation, reason = "whole; 2^63 saturates, and is corrected")]
    let missing = value - nearest as i64 - i64::from(nearest >= i64::MAX as f64);
    real(nearest) ^ missing.cast_unsigned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_numbers_have_one_name_in_every_type() {
        let whole: Vec<i64> = (0..10_000).map(|i| (i * 37 % 1001) - 500).collect();
        let singles: Vec<f32> = whole.iter().map(|value| *value as f32).collect();
        let doubles: Vec<f64> = whole.iter().map(|value| *value as f64).collect();
        let name = VectorDigest::of(&VectorValues::Integers(&whole));
        assert_eq!(name, VectorDigest::of(&VectorValues::Singles(&singles)));
        assert_eq!(name, VectorDigest::of(&VectorValues::Doubles(&doubles)));
        assert_eq!(
            VectorDigest::of(&VectorValues::Doubles(&[0.0])),
            VectorDigest::of(&VectorValues::Doubles(&[-0.0]))
        );
        assert!(VectorDigest::of(&VectorValues::Doubles(&[-0.0; 5000])).are_zeros(5000));
        assert!(!name.are_zeros(10_000));
    }

    #[test]
    fn other_numbers_have_other_names() {
        let whole: Vec<i64> = (0..5000).collect();
        let name = VectorDigest::of(&VectorValues::Integers(&whole));
        // One more, one less, exchanged ones, a change that leaves sum and weighted sum as they were.
        type Change<'a> = &'a dyn Fn(&mut Vec<i64>);
        let changes: [Change<'_>; 5] = [
            &|values| values.push(0),
            &|values| values.truncate(4999),
            &|values| values.swap(7, 4999),
            &|values| values[4100] += 1,
            &|values| {
                for (at, change) in [(10, 1), (11, -2), (12, 1)] {
                    values[at] += change;
                }
            },
        ];
        for (at, change) in changes.iter().enumerate() {
            let mut other = whole.clone();
            change(&mut other);
            assert_ne!(name, VectorDigest::of(&VectorValues::Integers(&other)), "{at}");
        }
        let near = [i64::MAX, i64::MAX - 1, i64::MIN, i64::MIN + 1];
        let names: Vec<_> =
            near.iter().map(|v| VectorDigest::of(&VectorValues::Integers(&[*v]))).collect();
        assert!((1..4).all(|at| !names[..at].contains(&names[at])), "{names:?}");
    }
}
