//! SHA-256 (FIPS 180-4, section 6.2.2) of sixteen leaves at once, one in each 32-bit lane of an AVX-512 register.
//!
//! No branch and no address depends on the bytes of a leaf. All functions are inlined into one call of [`V4::vectorize`], which
//! enables the instructions. A closure would be compiled without them.

#![expect(clippy::indexing_slicing, reason = "`hash_leaves` checks all lengths first")]

use core::arch::x86_64::__m512i;

use pulp::x86::V4;
use pulp::{NullaryFnOnce, cast};
use zeroize::Zeroizing;

use super::{Hash, LANES};

/// The initial hash value (section 5.3.3).
#[rustfmt::skip]
const INITIAL: [u32; 8] = [
    0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19,
];

/// The round constants (section 4.2.2).
#[rustfmt::skip]
const ROUND_CONSTANTS: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// Truth tables of `vpternlogd`: the exclusive or of three words, and the functions Ch and Maj (section 4.1.2).
const XOR: i32 = 0x96;
const CHOOSE: i32 = 0xca;
const MAJORITY: i32 = 0xe8;

/// Bytes of a leaf in its first block, after the prefix 0x00.
const FIRST_BYTES: usize = 63;

/// Returns the hashes of up to [`LANES`] leaves, or `None` if the processor or the lengths do not fit.
pub(super) fn hash_leaves(leaves: &[&[u8]]) -> Option<Vec<Hash>> {
    let (simd, len) = (V4::try_new()?, leaves.first()?.len());
    if leaves.len() > LANES || len < FIRST_BYTES || leaves.iter().any(|leaf| leaf.len() != len) {
        return None;
    }
    // Only the first block and the padded end (section 5.1.1) are copied.
    let (mut first, mut last) =
        (Zeroizing::new([[0; 64]; LANES]), Zeroizing::new([[0; 128]; LANES]));
    let mut middle: [&[[u8; 64]]; LANES] = [&[]; LANES];
    let padded_len = ((len - FIRST_BYTES) % 64 + 9).next_multiple_of(64);
    // Spare lanes repeat a leaf.
    for (lane, leaf) in leaves.iter().cycle().take(LANES).enumerate() {
        let (blocks, rest) = leaf[FIRST_BYTES..].as_chunks();
        first[lane][1..].copy_from_slice(&leaf[..FIRST_BYTES]);
        middle[lane] = blocks;
        last[lane][..rest.len()].copy_from_slice(rest);
        last[lane][rest.len()] = 0x80;
        last[lane][padded_len - 8..padded_len]
            .copy_from_slice(&((len as u64 + 1) * 8).to_be_bytes());
    }
    let first = first.each_ref().map(core::slice::from_ref);
    let last = last.each_ref().map(|bytes| bytes[..padded_len].as_chunks().0);
    let mut state = INITIAL.map(|word| [word; LANES]);
    for blocks in [first, middle, last] {
        state = simd.vectorize(LaneBlocks { simd, state, blocks });
    }
    Some(
        (0..leaves.len())
            .map(|lane| Hash(cast(state.map(|word| word[lane].to_be_bytes()))))
            .collect(),
    )
}

/// A state, and the same number of further blocks for each lane. Calling it returns the next state.
struct LaneBlocks<'a> {
    simd: V4,
    state: [[u32; LANES]; 8],
    blocks: [&'a [[u8; 64]]; LANES],
}

impl NullaryFnOnce for LaneBlocks<'_> {
    type Output = [[u32; LANES]; 8];

    #[inline(always)]
    fn call(self) -> Self::Output {
        let mut state = cast(self.state);
        for index in 0..self.blocks[0].len() {
            compress(self.simd, &mut state, load_words(self.simd, &self.blocks, index));
        }
        cast(state)
    }
}

/// Returns the sixteen words of block `index`. Register t holds word t of every lane.
#[inline(always)]
fn load_words(simd: V4, blocks: &[&[[u8; 64]]; LANES], index: usize) -> [__m512i; 16] {
    let big_endian = cast([[3_u8, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12]; 4]);
    let low = cast([0_u32, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23]);
    let high = cast([8_u32, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31]);
    let mut rows = [simd.avx512f._mm512_setzero_si512(); 16];
    for (row, blocks) in rows.iter_mut().zip(blocks) {
        *row = simd.avx512bw._mm512_shuffle_epi8(cast(blocks[index]), big_endian);
    }
    // Four perfect shuffles transpose a matrix of 2^4 rows and 2^4 columns.
    for _ in 0..4 {
        let old = rows;
        for at in 0..8 {
            rows[2 * at] = simd.avx512f._mm512_permutex2var_epi32(old[at], low, old[at + 8]);
            rows[2 * at + 1] = simd.avx512f._mm512_permutex2var_epi32(old[at], high, old[at + 8]);
        }
    }
    rows
}

#[inline(always)]
fn add(simd: V4, one: __m512i, other: __m512i) -> __m512i {
    simd.avx512f._mm512_add_epi32(one, other)
}

/// Returns the capital sigma of section 4.1.2: the exclusive or of three rotations.
#[inline(always)]
fn big_sigma<const A: i32, const B: i32, const C: i32>(simd: V4, x: __m512i) -> __m512i {
    let ops = simd.avx512f;
    let (a, b) = (ops._mm512_ror_epi32::<A>(x), ops._mm512_ror_epi32::<B>(x));
    ops._mm512_ternarylogic_epi32::<XOR>(a, b, ops._mm512_ror_epi32::<C>(x))
}

/// Returns the small sigma of section 4.1.2: the exclusive or of two rotations and a shift.
#[inline(always)]
fn small_sigma<const A: i32, const B: i32, const C: u32>(simd: V4, x: __m512i) -> __m512i {
    let ops = simd.avx512f;
    let (a, b) = (ops._mm512_ror_epi32::<A>(x), ops._mm512_ror_epi32::<B>(x));
    ops._mm512_ternarylogic_epi32::<XOR>(a, b, ops._mm512_srli_epi32::<C>(x))
}

/// Applies steps 1 to 4 of section 6.2.2 to one block, with its variable names. `w` holds the last sixteen words of the schedule.
#[inline(always)]
fn compress(simd: V4, state: &mut [__m512i; 8], mut w: [__m512i; 16]) {
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = *state;
    for (quarter, constants) in ROUND_CONSTANTS.as_chunks::<16>().0.iter().enumerate() {
        // Constant indices keep the schedule in registers.
        macro_rules! rounds {
            ($($t:literal)*) => {$(
                let t: usize = $t;
                if quarter > 0 {
                    let s0 = small_sigma::<7, 18, 3>(simd, w[(t + 1) % 16]);
                    let s1 = small_sigma::<17, 19, 10>(simd, w[(t + 14) % 16]);
                    w[t] = add(simd, add(simd, w[t], w[(t + 9) % 16]), add(simd, s0, s1));
                }
                let input = add(simd, h, add(simd, w[t], cast([constants[t]; LANES])));
                let choice = simd.avx512f._mm512_ternarylogic_epi32::<CHOOSE>(e, f, g);
                let majority = simd.avx512f._mm512_ternarylogic_epi32::<MAJORITY>(a, b, c);
                let t1 = add(simd, add(simd, input, choice), big_sigma::<6, 11, 25>(simd, e));
                let t2 = add(simd, big_sigma::<2, 13, 22>(simd, a), majority);
                (h, g, f, e, d, c, b, a) = (g, f, e, add(simd, d, t1), c, b, a, add(simd, t1, t2));
            )*};
        }
        rounds!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
    for (word, working) in state.iter_mut().zip([a, b, c, d, e, f, g, h]) {
        *word = add(simd, *word, working);
    }
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::merkle::leaf_hash;

    #[test]
    fn every_lane_agrees_with_sha2_at_every_padding() {
        let mut bytes = vec![0; LANES * 400];
        ChaCha20Rng::seed_from_u64(1).fill_bytes(&mut bytes);
        for len in FIRST_BYTES..400 {
            for count in 1..=LANES {
                let leaves: Vec<&[u8]> = bytes.chunks(len).take(count).collect();
                let expected =
                    V4::try_new().map(|_| leaves.iter().map(|leaf| leaf_hash(leaf)).collect());
                assert_eq!(hash_leaves(&leaves), expected, "{count} leaves of {len} bytes");
            }
        }
    }

    #[test]
    fn leaves_that_do_not_fit_the_lanes_are_declined() {
        let leaf: &[u8] = &[7; 100];
        for leaves in [&[][..], &[leaf; LANES + 1], &[leaf, &leaf[1..]], &[&leaf[..62]]] {
            assert_eq!(hash_leaves(leaves), None);
        }
    }
}
