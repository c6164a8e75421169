//! Parameter sets, and how the values of a sum are laid out in polynomials.

use core::ops::Range;
use std::sync::OnceLock;

use super::ntt::{Transform, tables};
use crate::sum::{SchemeError, SumShape};

/// Most coordinates: a message is held as a whole.
const MAX_DIM: u64 = 1 << 32;
/// Most parties: the sum of their secrets fits 16 bits.
const MAX_PARTIES: u32 = 1 << 14;

/// A ring Z_q[X] / (X^N + 1) in which ciphertexts lie. Security: `scripts/lattice.py`.
pub(super) struct Set {
    /// N.
    pub(super) length: usize,
    /// q is their product.
    primes: &'static [u64],
    /// log2 q, rounded up.
    bits: u32,
    /// Bytes of one residue on the wire.
    pub(super) width: usize,
    transforms: OnceLock<Vec<Transform>>,
}

impl Set {
    const fn new(length: usize, bits: u32, primes: &'static [u64]) -> Self {
        let [first, ..] = primes else { unreachable!() };
        let width = (u64::BITS - first.leading_zeros()).div_ceil(8) as usize;
        Self { length, primes, bits, width, transforms: OnceLock::new() }
    }

    pub(super) fn transforms(&'static self) -> &'static [Transform] {
        tables(&self.transforms, self.primes, self.length)
    }
}

/// R2048, R4096 and R8192.
static SETS: [Set; 3] = [
    Set::new(2048, 54, &[134_176_769, 134_111_233]),
    Set::new(4096, 109, &[137_438_822_401, 68_719_403_009, 68_719_230_977]),
    Set::new(
        8192,
        218,
        &[
            17_592_186_028_033,
            17_592_185_438_209,
            17_592_184_717_313,
            8_796_092_858_369,
            8_796_092_792_833,
        ],
    ),
];

/// The most that the errors of `parties` parties add up to: 9.5 standard deviations, which one of 10^7 coefficients
/// exceeds with a probability below 2^-40.
pub(super) const fn most_error(parties: u32) -> u64 {
    // (9.5 sigma)^2 = 3696.64
    (3697 * parties as u64).isqrt() + 1
}

/// How the values of one sum are laid out.
///
/// A block is one polynomial in each of the set's residue fields. Its coefficient i holds the values i, N + i, 2N + i and so
/// on of the block, `width` bits each, the first one lowest.
#[derive(Clone, Copy)]
pub(super) struct RlweLayout {
    pub(super) set: &'static Set,
    /// b, the bits of one party's value.
    pub(super) bits: u32,
    /// Bits that a sum takes.
    pub(super) width: u32,
    /// Values in a coefficient.
    pub(super) slots: u32,
    dim: u64,
}

impl RlweLayout {
    /// The layout with the shortest ciphertexts.
    pub(super) fn new(shape: &SumShape) -> Result<Self, SchemeError> {
        if shape.dim > MAX_DIM {
            return Err(SchemeError::Shape("more coordinates than one message holds"));
        }
        if !(1..=shape.ring.bits()).contains(&shape.bits) {
            return Err(SchemeError::Shape(
                "values need at least one bit and at most those of the ring",
            ));
        }
        if shape.parties > MAX_PARTIES {
            return Err(SchemeError::Shape("more parties than a functional key holds"));
        }
        let width = shape.bits + shape.parties.next_power_of_two().trailing_zeros();
        let layouts = SETS.iter().filter_map(|set| {
            // T (E + 1) < q / 2, where T = 2^(slots width) and E bounds the summed errors: every sum is exact. A wrong key gives
            // uniform errors, and one of 32 that cannot be is enough for some of N to show it.
            let most = most_error(shape.parties);
            let noise = u64::BITS - (most + most / 32 + 1).leading_zeros();
            let slots = set.bits.checked_sub(noise + 1)? / width;
            let layout = Self { set, bits: shape.bits, width, slots, dim: shape.dim };
            (slots > 0).then_some(layout)
        });
        layouts
            .min_by_key(Self::ciphertext_bytes)
            .ok_or(SchemeError::Shape("the sum is too wide for rlwe; use fewer parties or bits"))
    }

    /// Bits of all values of a coefficient: T = 2^`value_bits`.
    pub(super) const fn value_bits(&self) -> u32 {
        self.slots * self.width
    }

    /// Coordinates of a block.
    pub(super) const fn block(&self) -> u64 {
        self.set.length as u64 * self.slots as u64
    }

    pub(super) const fn blocks(&self) -> u64 {
        self.dim.div_ceil(self.block())
    }

    /// Bytes of a block of ciphertext.
    pub(super) const fn block_bytes(&self) -> usize {
        self.set.length * self.set.primes.len() * self.set.width
    }

    pub(super) fn ciphertext_bytes(&self) -> usize {
        usize::try_from(self.blocks()).unwrap_or(usize::MAX).saturating_mul(self.block_bytes())
    }

    /// The blocks that hold coordinates of `range`.
    pub(super) const fn blocks_of(&self, range: &Range<u64>) -> Range<u64> {
        range.start / self.block()..range.end.div_ceil(self.block())
    }

    /// The coordinates of `range` that lie in a slot of a block: counted from the start of `range`, and the first of the
    /// coefficients that hold them.
    pub(super) fn part(&self, block: u64, slot: u32, range: &Range<u64>) -> (Range<usize>, usize) {
        let first = block * self.block() + u64::from(slot) * self.set.length as u64;
        let end = range.end.min(first + self.set.length as u64);
        let start = range.start.max(first).min(end);
        let at = |coordinate: u64| usize::try_from(coordinate).unwrap_or(usize::MAX);
        let of = if start < end { start - range.start..end - range.start } else { 0..0 };
        (at(of.start)..at(of.end), at(start.saturating_sub(first)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sum::Ring;

    #[test]
    fn as_many_bits_fit_as_the_bound_on_errors_leaves() {
        let room = |set: &Set, parties| {
            let most = most_error(parties);
            set.bits - 1 - (u64::BITS - (most + most / 32 + 1).leading_zeros())
        };
        let of = |parties| SETS.each_ref().map(|set| room(set, parties));
        assert_eq!(of(10), [45, 100, 209]);
        assert_eq!(of(100), [43, 98, 207]);
        assert_eq!(of(10_000), [40, 95, 204]);
    }

    #[test]
    fn long_vectors_take_the_set_with_the_shortest_ciphertexts() {
        let shape =
            |dim, parties, bits| SumShape { ring: Ring::Z64, dim, parties, authorities: 1, bits };
        let layout = RlweLayout::new(&shape(1_000_000, 10, 24)).unwrap();
        assert_eq!((layout.set.length, layout.slots), (8192, 7));
        let values = 3_000_000.0;
        assert!((layout.ciphertext_bytes() as f64) < 1.6 * values);
        assert_eq!(RlweLayout::new(&shape(100, 10, 24)).unwrap().set.length, 2048);
        // The widest sum there is.
        assert_eq!(RlweLayout::new(&shape(1, 1 << 14, 64)).unwrap().width, 78);
        assert!(RlweLayout::new(&shape(1, 10, 0)).is_err());
    }
}
