//! Implements operations on 512 bits, with each processor's carry-less multiplication or without.

use pulp::cast;

/// Eight words, or four *quarters* of two words. The type of x86 has the alignment of its loads.
#[cfg(target_arch = "x86_64")]
pub(super) type Vector = core::arch::x86_64::__m512i;
#[cfg(not(target_arch = "x86_64"))]
pub(super) type Vector = [u64; 8];

pub(super) const VECTOR_BYTES: usize = size_of::<Vector>();
pub(super) const ZERO: Vector = repeat_word(0);

pub(super) const fn repeat_word(word: u64) -> Vector {
    cast([word; 8])
}

/// A set of instructions that this processor has. All operations take constant time.
pub(super) trait BitOps: Copy {
    /// Compiles `work` for these instructions. All that it calls must be `#[inline(always)]`.
    fn run<R>(self, work: impl FnOnce() -> R) -> R;
    fn xor(self, a: Vector, b: Vector) -> Vector;
    fn and(self, a: Vector, b: Vector) -> Vector;
    /// Shifts each word. All words of `by` must be equal, and below 64.
    fn shift_left(self, a: Vector, by: Vector) -> Vector;
    fn shift_right(self, a: Vector, by: Vector) -> Vector;
    /// Returns, in each quarter, the low word of `a` and then that of `b`.
    fn pair_low(self, a: Vector, b: Vector) -> Vector;
    fn pair_high(self, a: Vector, b: Vector) -> Vector;
}

/// A set of instructions that also multiplies.
pub(super) trait Simd: BitOps {
    /// Returns, in each quarter, the carry-less product of the low words.
    fn multiply_low(self, a: Vector, b: Vector) -> Vector;
    fn multiply_high(self, a: Vector, b: Vector) -> Vector;
}

/// Implements [`BitOps`] for some tokens or [`Simd`] for one, given each operation on one register.
macro_rules! implement {
    (#[$compile:meta] BitOps for $($token:ident)&+, $register:ty, $all:tt) => {
        $(impl BitOps for $token {
            #[inline(always)]
            fn run<R>(self, work: impl FnOnce() -> R) -> R {
                #[$compile]
                fn run<R, F: FnOnce() -> R>(_token: $token, work: F) -> R {
                    work()
                }
                run(self, work)
            }

            implement!(@each #[$compile] $token, $register, $all);
        })+
    };
    (#[$compile:meta] Simd for $token:ident, $register:ty, $all:tt) => {
        impl Simd for $token {
            implement!(@each #[$compile] $token, $register, $all);
        }
    };
    (@each #[$compile:meta] $token:ident, $register:ty, { |$a:ident, $b:ident| $($name:ident: $body:expr,)* }) => {
        $(#[inline(always)]
        fn $name(self, a: Vector, b: Vector) -> Vector {
            #[$compile]
            fn of_register(_token: $token, $a: $register, $b: $register) -> $register {
                $body
            }
            type Registers = [$register; VECTOR_BYTES / size_of::<$register>()];
            let (mut a, b): (Registers, Registers) = (cast(a), cast(b));
            for at in 0..a.len() {
                a[at] = of_register(self, a[at], b[at]);
            }
            cast(a)
        })*
    };
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use core::arch::x86_64::*;

    use archmage::{X64CryptoToken, X64V3CryptoToken, X64V3Token, X64V4Token, X64V4xToken, arcane};

    use super::{BitOps, Simd, VECTOR_BYTES, Vector, cast};

    implement!(#[arcane] BitOps for X64V4Token & X64V4xToken, __m512i, { |a, b|
        xor: _mm512_xor_si512(a, b),
        and: _mm512_and_si512(a, b),
        shift_left: _mm512_sllv_epi64(a, b),
        shift_right: _mm512_srlv_epi64(a, b),
        pair_low: _mm512_unpacklo_epi64(a, b),
        pair_high: _mm512_unpackhi_epi64(a, b),
    });
    implement!(#[arcane] Simd for X64V4xToken, __m512i, { |a, b|
        multiply_low: _mm512_clmulepi64_epi128::<0x00>(a, b),
        multiply_high: _mm512_clmulepi64_epi128::<0x11>(a, b),
    });

    implement!(#[arcane] BitOps for X64V3Token & X64V3CryptoToken, __m256i, { |a, b|
        xor: _mm256_xor_si256(a, b),
        and: _mm256_and_si256(a, b),
        shift_left: _mm256_sllv_epi64(a, b),
        shift_right: _mm256_srlv_epi64(a, b),
        pair_low: _mm256_unpacklo_epi64(a, b),
        pair_high: _mm256_unpackhi_epi64(a, b),
    });
    implement!(#[arcane] Simd for X64V3CryptoToken, __m256i, { |a, b|
        multiply_low: _mm256_clmulepi64_epi128::<0x00>(a, b),
        multiply_high: _mm256_clmulepi64_epi128::<0x11>(a, b),
    });

    implement!(#[arcane] BitOps for X64CryptoToken, __m128i, { |a, b|
        xor: _mm_xor_si128(a, b),
        and: _mm_and_si128(a, b),
        shift_left: _mm_sll_epi64(a, b),
        shift_right: _mm_srl_epi64(a, b),
        pair_low: _mm_unpacklo_epi64(a, b),
        pair_high: _mm_unpackhi_epi64(a, b),
    });
    implement!(#[arcane] Simd for X64CryptoToken, __m128i, { |a, b|
        multiply_low: _mm_clmulepi64_si128::<0x00>(a, b),
        multiply_high: _mm_clmulepi64_si128::<0x11>(a, b),
    });
}

#[cfg(target_arch = "aarch64")]
mod arm {
    use core::arch::aarch64::*;

    use archmage::{NeonAesToken, arcane};

    use super::{BitOps, Simd, VECTOR_BYTES, Vector, cast};

    implement!(#[arcane] BitOps for NeonAesToken, uint64x2_t, { |a, b|
        xor: veorq_u64(a, b),
        and: vandq_u64(a, b),
        shift_left: vshlq_u64(a, cast(b)),
        shift_right: vshlq_u64(a, vnegq_s64(cast(b))),
        pair_low: vzip1q_u64(a, b),
        pair_high: vzip2q_u64(a, b),
    });
    implement!(#[arcane] Simd for NeonAesToken, uint64x2_t, { |a, b|
        multiply_low: cast(vmull_p64(vgetq_lane_u64::<0>(a), vgetq_lane_u64::<0>(b))),
        multiply_high: cast(vmull_p64(vgetq_lane_u64::<1>(a), vgetq_lane_u64::<1>(b))),
    });
}

/// Any processor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Portable;

/// Multiplies without carries, by integer products of every fifth bit, whose carries fall into
/// the gaps (Pornin, "Constant-time crypto", BearSSL).
fn multiply_words(a: u64, b: u64) -> [u64; 2] {
    const FIFTHS: u128 = (u128::MAX / 31) << 2 | 1;
    let [a, b] = [a, b].map(|word| [0, 1, 2, 3, 4].map(|at| u128::from(word) & FIFTHS << at));
    let mut product = 0;
    for at in 0..5 {
        let terms = (0..5).map(|own| a[own].wrapping_mul(b[(5 + at - own) % 5]));
        product |= terms.fold(0, |sum, term| sum ^ term) & FIFTHS << at;
    }
    cast(product)
}

implement!(#[inline] BitOps for Portable, [u64; 2], { |a, b|
    xor: [a[0] ^ b[0], a[1] ^ b[1]],
    and: [a[0] & b[0], a[1] & b[1]],
    shift_left: [a[0] << b[0], a[1] << b[1]],
    shift_right: [a[0] >> b[0], a[1] >> b[1]],
    pair_low: [a[0], b[0]],
    pair_high: [a[1], b[1]],
});
implement!(#[inline] Simd for Portable, [u64; 2], { |a, b|
    multiply_low: multiply_words(a[0], b[0]),
    multiply_high: multiply_words(a[1], b[1]),
});

/// One of the implementations of [`Simd`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Backend {
    #[cfg(target_arch = "x86_64")]
    Avx512(archmage::X64V4xToken),
    #[cfg(target_arch = "x86_64")]
    Avx2(archmage::X64V3CryptoToken),
    #[cfg(target_arch = "x86_64")]
    Sse(archmage::X64CryptoToken),
    #[cfg(target_arch = "aarch64")]
    Neon(archmage::NeonAesToken),
    Portable,
}

impl Backend {
    /// Returns those that this processor can run, the fastest first.
    pub(super) fn list() -> impl Iterator<Item = Self> {
        let all = [
            #[cfg(target_arch = "x86_64")]
            archmage::SimdToken::summon().map(Self::Avx512),
            #[cfg(target_arch = "x86_64")]
            archmage::SimdToken::summon().map(Self::Avx2),
            #[cfg(target_arch = "x86_64")]
            archmage::SimdToken::summon().map(Self::Sse),
            #[cfg(target_arch = "aarch64")]
            archmage::SimdToken::summon().map(Self::Neon),
            Some(Self::Portable),
        ];
        all.into_iter().flatten()
    }

    pub(super) fn best() -> Self {
        Self::list().next().unwrap_or(Self::Portable)
    }
}

/// Evaluates an expression with a [`Backend`]'s implementation of [`Simd`].
macro_rules! with_simd {
    ($backend:expr, |$simd:ident| $body:expr) => {
        match $backend {
            #[cfg(target_arch = "x86_64")]
            Backend::Avx512($simd) => $body,
            #[cfg(target_arch = "x86_64")]
            Backend::Avx2($simd) => $body,
            #[cfg(target_arch = "x86_64")]
            Backend::Sse($simd) => $body,
            #[cfg(target_arch = "aarch64")]
            Backend::Neon($simd) => $body,
            Backend::Portable => {
                let $simd = $crate::search::checked::simd::Portable;
                $body
            }
        }
    };
}
pub(super) use with_simd;

/// Evaluates an expression with the widest [`BitOps`], or else with `$simd`. Many processors have
/// wider registers than they can multiply.
macro_rules! with_widest {
    ($simd:expr, |$wide:ident| $body:expr) => {{
        #[cfg(target_arch = "x86_64")]
        let tokens: (Option<archmage::X64V4Token>, Option<archmage::X64V3Token>) =
            (archmage::SimdToken::summon(), archmage::SimdToken::summon());
        #[cfg(not(target_arch = "x86_64"))]
        let tokens = ();
        match (tokens, $simd) {
            #[cfg(target_arch = "x86_64")]
            ((Some($wide), _), _) => $body,
            #[cfg(target_arch = "x86_64")]
            ((_, Some($wide)), _) => $body,
            (_, $wide) => $body,
        }
    }};
}
pub(super) use with_widest;
