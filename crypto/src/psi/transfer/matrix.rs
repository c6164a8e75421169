//! Implements the matrices of the extension (Orrù, Orsini and Scholl, CT-RSA 2017): their rows, the code, and the sums of the check.

use std::sync::LazyLock;

use zeroize::Zeroizing;

use super::{Key, read_words, xor};
use crate::fe::keystream::Keystream;
use crate::secret::Secret;
use crate::sum::PadSuite;

/// Bits of a code word. A random code of dimension 128 then has the distance 128, except with a probability of 2^-56.
pub(super) const BITS: usize = 640;
pub(super) const WORD_BYTES: usize = BITS / 8;
/// Rows of a matrix that are in memory together.
pub(super) const PIECE_ROWS: usize = 8192;
/// Sums of the check. A hash chooses them, so that the holder could try many.
const SUMS: usize = 128;
/// Bytes of the sums over the holder's first matrix, and of those over its table.
pub(super) const SUMS_BYTES: usize = SUMS * (WORD_BYTES + 16);

pub(super) type Word = [u64; BITS / 64];

/// Pseudorandom words.
pub(super) struct Stream(Keystream);

impl Stream {
    pub(super) fn new(seed: &Key) -> Self {
        Self(Keystream::new(PadSuite::Aes256Ctr, seed.expose()))
    }

    fn fill(&mut self, words: &mut [u64]) {
        self.0
            .write(pulp::bytemuck::cast_slice_mut(words))
            .unwrap_or_else(|_| unreachable!("a table has far fewer than 2^68 bytes"));
        words.iter_mut().for_each(|word| *word = u64::from_le(*word));
    }

    pub(super) fn draw<const N: usize>(&mut self, rows: usize) -> Zeroizing<Vec<[u64; N]>> {
        let mut drawn = Zeroizing::new(vec![[0; N]; rows]);
        self.fill(drawn.as_flattened_mut());
        drawn
    }
}

/// Returns the code word of a value.
pub(super) fn encode(value: [u64; 2]) -> Word {
    /// The word of each byte at each position.
    static CODE: LazyLock<Vec<[Word; 256]>> = LazyLock::new(|| {
        let basis = Stream::new(&Secret::new(blake3::hash(b"quorate/psi/code/1").into())).draw(128);
        let of_byte = |eight: &[Word], byte: usize| {
            (0..8)
                .filter(|bit| byte >> bit & 1 == 1)
                .fold(Word::default(), |sum, bit| xor(sum, &eight[bit]))
        };
        basis.chunks(8).map(|eight| core::array::from_fn(|byte| of_byte(eight, byte))).collect()
    });
    let bytes = value.map(u64::to_le_bytes);
    let words =
        CODE.iter().zip(bytes.as_flattened()).map(|(words, byte)| &words[usize::from(*byte)]);
    words.fold(Word::default(), xor)
}

#[inline(always)]
pub(super) fn and(mut word: Word, other: &Word) -> Word {
    word.iter_mut().zip(other).for_each(|(limb, other)| *limb &= other);
    word
}

/// The matrix whose column j is the stream of seed j.
pub(super) struct Matrix(Vec<Stream>);

impl Matrix {
    pub(super) fn new(seeds: &[Key]) -> Self {
        Self(seeds.iter().map(Stream::new).collect())
    }

    /// Returns the next rows, whose number is a multiple of 64.
    pub(super) fn draw(&mut self, rows: usize) -> Zeroizing<Vec<Word>> {
        let (mut found, blocks) = (Zeroizing::new(vec![Word::default(); rows]), rows / 64);
        let mut columns = Zeroizing::new(vec![0; 64 * blocks]);
        for (limb, streams) in self.0.chunks_mut(64).enumerate() {
            streams
                .iter_mut()
                .zip(columns.chunks_exact_mut(blocks))
                .for_each(|(stream, column)| stream.fill(column));
            transpose(&mut columns, blocks);
            for (row, word) in found.iter_mut().enumerate() {
                word[limb] = columns[row % 64 * blocks + row / 64];
            }
        }
        found
    }
}

/// Transposes so many squares of 64 bits, whose lines are interleaved (Warren, "Hacker's Delight", section 7-3).
fn transpose(lines: &mut [u64], squares: usize) {
    let mut mask = u64::from(u32::MAX);
    for half in [32, 16, 8, 4, 2, 1] {
        for pair in lines.chunks_exact_mut(2 * half * squares) {
            let (low, high) = pair.split_at_mut(half * squares);
            for (low, high) in low.iter_mut().zip(high) {
                let swapped = (*low >> half ^ *high) & mask;
                (*low, *high) = (*low ^ swapped << half, *high ^ swapped);
            }
        }
        mask ^= mask << (half / 2);
    }
}

/// The sums of the check. Each has a random half of the rows, which the hash of the query selects.
pub(super) struct CheckSums<const N: usize> {
    challenge: Stream,
    /// For each eight sums, the sum of the rows that enter each subset of them.
    subsets: Zeroizing<Vec<[u64; N]>>,
}

impl<const N: usize> CheckSums<N> {
    pub(super) fn new(hash: [u8; 32]) -> Self {
        Self {
            challenge: Stream::new(&Secret::new(hash)),
            subsets: Zeroizing::new(vec![[0; N]; SUMS / 8 * 256]),
        }
    }

    pub(super) fn add(&mut self, rows: &[[u64; N]]) {
        for (row, bits) in rows.iter().zip(self.challenge.draw::<2>(rows.len()).iter()) {
            let bytes = bits.map(u64::to_le_bytes);
            for (subsets, byte) in
                self.subsets.as_chunks_mut::<256>().0.iter_mut().zip(bytes.as_flattened())
            {
                subsets[usize::from(*byte)] = xor(subsets[usize::from(*byte)], row);
            }
        }
    }

    pub(super) fn finish(&self) -> Zeroizing<Vec<[u64; N]>> {
        let sum = |at: usize| {
            let subsets = (0..256).filter(|subset| subset >> (at % 8) & 1 == 1);
            subsets.fold([0; N], |sum, subset| xor(sum, &self.subsets[at / 8 * 256 + subset]))
        };
        Zeroizing::new((0..SUMS).map(sum).collect())
    }
}

/// Returns each sum over the holder's first matrix, with the same sum over its table.
pub(super) fn read_sums(bytes: &[u8]) -> impl Iterator<Item = (Word, [u64; 2])> {
    let (words, values) = bytes.split_at(SUMS * WORD_BYTES);
    let words = words.as_chunks::<WORD_BYTES>().0.iter().map(|word| read_words(word));
    let values = values.as_chunks::<16>().0.iter().map(|value| read_words(value));
    words.zip(values)
}
