//! Implements the prime field of order p = 2^192 - 237, without branches on its elements.
//!
//! The field is so large that the squares of 67-bit integers can be added without wrapping, and that a challenge can come
//! from a hash.

use core::iter::Sum;
use core::ops::{Add, Mul, Sub};

use zeroize::DefaultIsZeroes;

/// Bytes of an encoded element.
pub(super) const ELEMENT_BYTES: usize = 24;

/// 2^192 - p.
const FOLD: u64 = 237;

type Limbs = [u64; 3];

/// An integer below p, with the lowest limb first.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct FieldElement(Limbs);

impl DefaultIsZeroes for FieldElement {}

/// Returns the low and the high word of a * b + c + d, which cannot overflow.
#[inline(always)]
#[expect(clippy::cast_possible_truncation, reason = "both halves are returned")]
const fn multiply_add(a: u64, b: u64, c: u64, d: u64) -> (u64, u64) {
    let wide = (a as u128).wrapping_mul(b as u128).wrapping_add(c as u128).wrapping_add(d as u128);
    (wide as u64, (wide >> 64) as u64)
}

/// Returns a + b + `carry` modulo 2^192, and the carry.
#[inline(always)]
const fn add_limbs([a0, a1, a2]: Limbs, [b0, b1, b2]: Limbs, carry: u64) -> (Limbs, u64) {
    let (r0, carry) = multiply_add(a0, 1, b0, carry);
    let (r1, carry) = multiply_add(a1, 1, b1, carry);
    let (r2, carry) = multiply_add(a2, 1, b2, carry);
    ([r0, r1, r2], carry)
}

/// Returns a - b modulo 2^192, and the borrow.
#[inline(always)]
const fn subtract_limbs(a: Limbs, [b0, b1, b2]: Limbs) -> (Limbs, u64) {
    let (difference, carry) = add_limbs(a, [!b0, !b1, !b2], 1);
    (difference, carry ^ 1)
}

/// Reduces `limbs` + `carry` * 2^192, which must be below 2p.
#[inline(always)]
const fn reduce(limbs: Limbs, carry: u64) -> FieldElement {
    let (_, wraps) = add_limbs(limbs, [FOLD, 0, 0], 0);
    FieldElement(add_limbs(limbs, [FOLD & (carry | wraps).wrapping_neg(), 0, 0], 0).0)
}

impl FieldElement {
    pub(super) const ZERO: Self = Self([0; 3]);
    pub(super) const ONE: Self = Self([1, 0, 0]);

    #[expect(clippy::cast_possible_truncation, reason = "both halves are kept")]
    pub(super) const fn new(value: u128) -> Self {
        Self([value as u64, (value >> 64) as u64, 0])
    }

    /// Reduces little-endian bytes. Uniform bytes give an element within 2^-184 of uniform.
    pub(super) fn from_random(bytes: &[u8; ELEMENT_BYTES]) -> Self {
        let mut limbs = [0; 3];
        for (limb, word) in limbs.iter_mut().zip(bytes.as_chunks::<8>().0) {
            *limb = u64::from_le_bytes(*word);
        }
        reduce(limbs, 0)
    }

    /// Decodes an element, or returns `None` if the bytes encode p or more.
    pub(super) fn from_bytes(bytes: &[u8; ELEMENT_BYTES]) -> Option<Self> {
        Some(Self::from_random(bytes)).filter(|element| element.to_bytes() == *bytes)
    }

    pub(super) fn to_bytes(self) -> [u8; ELEMENT_BYTES] {
        let mut bytes = [0; ELEMENT_BYTES];
        for (word, limb) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(self.0) {
            *word = limb.to_le_bytes();
        }
        bytes
    }

    /// Returns the element to the power of p - 2, which is its inverse unless it is 0.
    pub(super) fn invert(self) -> Self {
        let exponent = [u64::MAX, u64::MAX, (FOLD + 2).wrapping_neg()];
        let bits =
            exponent.into_iter().flat_map(|limb| (0..64).rev().map(move |at| limb >> at & 1));
        bits.fold(Self::ONE, |power, bit| power * power * if bit == 1 { self } else { Self::ONE })
    }
}

impl Add for FieldElement {
    type Output = Self;

    #[inline]
    fn add(self, other: Self) -> Self {
        let (sum, carry) = add_limbs(self.0, other.0, 0);
        reduce(sum, carry)
    }
}

/// Adds p to a difference that has borrowed 2^192.
#[inline(always)]
const fn repay((difference, borrow): (Limbs, u64)) -> FieldElement {
    FieldElement(subtract_limbs(difference, [FOLD & borrow.wrapping_neg(), 0, 0]).0)
}

impl Sub for FieldElement {
    type Output = Self;

    #[inline]
    fn sub(self, other: Self) -> Self {
        repay(subtract_limbs(self.0, other.0))
    }
}

/// Returns `limbs` * `factor` + `addend` as four limbs.
#[inline(always)]
const fn scale_add([a0, a1, a2]: Limbs, factor: u64, [c0, c1, c2]: Limbs) -> [u64; 4] {
    let (r0, carry) = multiply_add(a0, factor, c0, 0);
    let (r1, carry) = multiply_add(a1, factor, c1, carry);
    let (r2, carry) = multiply_add(a2, factor, c2, carry);
    [r0, r1, r2, carry]
}

impl Mul for FieldElement {
    type Output = Self;

    #[inline]
    fn mul(self, other: Self) -> Self {
        let [b0, b1, b2] = other.0;
        let [r0, rest @ ..] = scale_add(self.0, b0, [0; 3]);
        let [r1, rest @ ..] = scale_add(self.0, b1, rest);
        let [r2, high @ ..] = scale_add(self.0, b2, rest);
        // 2^192 = 237 modulo p. After the first fold, `top` is at most 237.
        let [low @ .., top] = scale_add(high, FOLD, [r0, r1, r2]);
        let (limbs, carry) = add_limbs(low, [top.wrapping_mul(FOLD), 0, 0], 0);
        reduce(limbs, carry)
    }
}

impl Sum for FieldElement {
    fn sum<I: Iterator<Item = Self>>(elements: I) -> Self {
        elements.fold(Self::ZERO, Add::add)
    }
}
