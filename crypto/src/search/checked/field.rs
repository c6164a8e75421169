//! Implements GF(2^128) modulo X^128 + X^7 + X^2 + X + 1. A vector holds four elements, and a
//! `u128` one. Addition is XOR.

use pulp::cast;

use super::simd::{BitOps, Simd, Vector, ZERO, repeat_word};

/// X^128, reduced.
const REMAINDER: Vector = repeat_word(0x87);

pub(super) const fn repeat(element: u128) -> Vector {
    cast([element; 4])
}

pub(super) const fn split(vector: Vector) -> [u128; 4] {
    cast(vector)
}

pub(super) const fn add_quarters(vector: Vector) -> u128 {
    let [a, b, c, d] = split(vector);
    a ^ b ^ c ^ d
}

/// Elements with the sums of their two words, which Karatsuba's method needs.
#[derive(Clone, Copy)]
pub(super) struct Factor(pub(super) [Vector; 2]);

impl Factor {
    #[inline(always)]
    pub(super) fn new<S: BitOps>(simd: S, elements: Vector) -> Self {
        Self([elements, simd.xor(elements, simd.pair_high(elements, elements))])
    }
}

/// Sums of products, before their reduction.
#[derive(Clone, Copy)]
pub(super) struct Products([Vector; 3]);

impl Products {
    pub(super) const NONE: Self = Self([ZERO; 3]);

    #[inline(always)]
    pub(super) fn add<S: Simd>(&mut self, simd: S, a: Vector, b: &Factor) {
        self.add_factors(simd, &Factor::new(simd, a), b);
    }

    #[inline(always)]
    pub(super) fn add_factors<S: Simd>(&mut self, simd: S, Factor(a): &Factor, Factor(b): &Factor) {
        let [low, middle, high] = self.0;
        self.0 = [
            simd.xor(low, simd.multiply_low(a[0], b[0])),
            simd.xor(middle, simd.multiply_low(a[1], b[1])),
            simd.xor(high, simd.multiply_high(a[0], b[0])),
        ];
    }

    #[inline(always)]
    pub(super) fn reduce<S: Simd>(self, simd: S) -> Vector {
        let [low, middle, high] = self.0;
        let middle = simd.xor(middle, simd.xor(low, high));
        shift_into(simd, low, shift_into(simd, middle, high))
    }
}

/// Returns low + high X^64.
#[inline(always)]
fn shift_into<S: Simd>(simd: S, low: Vector, high: Vector) -> Vector {
    simd.xor(simd.xor(low, simd.pair_low(ZERO, high)), simd.multiply_high(high, REMAINDER))
}

#[inline(always)]
pub(super) fn multiply_vectors<S: Simd>(simd: S, a: Vector, b: &Factor) -> Vector {
    let mut product = Products::NONE;
    product.add(simd, a, b);
    product.reduce(simd)
}

#[inline(never)]
pub(super) fn multiply<S: Simd>(simd: S, a: u128, b: u128) -> u128 {
    simd.run(
        #[inline(always)]
        || split(multiply_vectors(simd, repeat(a), &Factor::new(simd, repeat(b))))[0],
    )
}

/// Returns each entry's weight in the multilinear extension at `point`, whose coordinate k belongs
/// to bit k of the entry's number.
pub(super) fn weigh_entries<S: Simd>(simd: S, point: &[u128]) -> Vec<u128> {
    let mut weights = vec![1];
    for coordinate in point {
        for at in 0..weights.len() {
            let high = multiply(simd, weights[at], *coordinate);
            weights[at] ^= high;
            weights.push(high);
        }
    }
    weights
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::super::simd::{Backend, with_simd};
    use super::*;

    #[test]
    fn every_backend_multiplies_as_shifting_and_adding_does() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let mut draw = || u128::from(rng.next_u64()) << 64 | u128::from(rng.next_u64());
        let random = Vec::from_iter((0..200).map(|_| [draw(), draw()]));
        for [a, b] in random.into_iter().chain([[u128::MAX; 2], [1 << 127; 2], [0, 5], [1, 7]]) {
            let double = |sum: u128| sum << 1 ^ ((sum >> 127) * 0x87);
            let expected = (0..128).rev().fold(0, |sum, bit| double(sum) ^ (a * (b >> bit & 1)));
            for backend in Backend::list() {
                let product = with_simd!(backend, |simd| multiply(simd, a, b));
                assert_eq!(product, expected, "{backend:?}");
            }
        }
    }
}
