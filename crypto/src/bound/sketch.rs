//! Implements the count sketch: a random linear map that shortens a vector and nearly preserves its norm.
//!
//! Source: Charikar, Chen and Farach-Colton, *Finding Frequent Items in Data Streams* (ICALP 2002), section 3. In each row,
//! a word is added to one random bucket with a random sign. All sums are taken in the ring, so the sketch of a ciphertext is
//! the sketch of its plaintext plus the sketches of its pads.

use zeroize::Zeroizing;

use super::shape::{BoundError, BoundSegment, BoundShape, SKETCH_BUCKETS, SKETCH_ROWS};
use crate::fe::keystream::{BLOCK_BYTES, Keystream};
use crate::merkle::Hash;
use crate::sum::Ring;

/// Number of words that are sketched at a time.
const BLOCK_WORDS: usize = BLOCK_BYTES / SKETCH_ROWS;

/// The sums of one row: first the words with a positive sign, then those with a negative sign. One byte selects a sum.
type SignedBuckets = [u64; 2 * SKETCH_BUCKETS];

/// The ring words that stand for a vector: the words of its short segments, and the buckets of its long segments.
pub struct VectorSketch(pub(super) Zeroizing<Vec<u64>>);

/// Computes the sketch of a vector that arrives in pieces.
///
/// # Security
/// Memory addresses depend only on the public seed.
pub struct Sketcher {
    ring: Ring,
    /// The incomplete segments, the last one first.
    segments: Vec<BoundSegment>,
    /// Number of words of the current segment that have arrived.
    absorbed: u64,
    centre: std::vec::IntoIter<i64>,
    choices: Keystream,
    rows: Zeroizing<Vec<SignedBuckets>>,
    values: Zeroizing<Vec<u64>>,
}

impl Sketcher {
    /// Begins the sketch of a vector minus `centre`, which continues with zeros.
    #[must_use]
    pub fn new(shape: &BoundShape, seed: &Hash, centre: Vec<i64>) -> Self {
        Self {
            ring: shape.ring,
            segments: shape.segments.iter().rev().copied().collect(),
            absorbed: 0,
            centre: centre.into_iter(),
            choices: Keystream::new(shape.suite, &seed.0),
            rows: Zeroizing::new(vec![[0; 2 * SKETCH_BUCKETS]; SKETCH_ROWS]),
            values: Zeroizing::new(Vec::with_capacity(shape.values())),
        }
    }

    /// Adds the next little-endian ring words.
    ///
    /// # Errors
    /// [`BoundError::Malformed`] if `bytes` ends within a word or after the vector.
    pub fn absorb(&mut self, mut bytes: &[u8]) -> Result<(), BoundError> {
        let width = self.ring.word_bytes();
        if !bytes.len().is_multiple_of(width) {
            return Err(BoundError::Malformed);
        }
        let mut words = Zeroizing::new(Vec::with_capacity(BLOCK_WORDS));
        while !bytes.is_empty() {
            let segment = *self.segments.last().ok_or(BoundError::Malformed)?;
            let missing = usize::try_from(segment.words() - self.absorbed).unwrap_or(usize::MAX);
            let (block, rest) = bytes.split_at(bytes.len().min(missing.min(BLOCK_WORDS) * width));
            bytes = rest;
            words.clear();
            match self.ring {
                Ring::Z32 => {
                    let narrow = block.as_chunks::<4>().0.iter();
                    words.extend(narrow.map(|word| u64::from(u32::from_le_bytes(*word))));
                }
                Ring::Z64 => {
                    words.extend(block.as_chunks::<8>().0.iter().copied().map(u64::from_le_bytes));
                }
            }
            for (word, centre) in words.iter_mut().zip(&mut self.centre) {
                *word = word.wrapping_sub(centre.cast_unsigned());
            }
            if segment.is_sketched() {
                self.scatter(&words)?;
            } else {
                self.values.extend_from_slice(&words);
            }
            self.absorbed += words.len() as u64;
            if self.absorbed == segment.words() {
                self.end_segment(segment);
            }
        }
        Ok(())
    }

    fn scatter(&mut self, words: &[u64]) -> Result<(), BoundError> {
        let mut choices = [0; BLOCK_BYTES];
        let choices = choices.get_mut(..words.len() * SKETCH_ROWS).ok_or(BoundError::Malformed)?;
        self.choices.write(choices).map_err(|_| BoundError::Malformed)?;
        let rows = self.rows.first_chunk_mut::<SKETCH_ROWS>().ok_or(BoundError::Malformed)?;
        for (word, choices) in words.iter().zip(choices.as_chunks::<SKETCH_ROWS>().0) {
            for (row, choice) in rows.iter_mut().zip(choices) {
                if let Some(sum) = row.get_mut(usize::from(*choice)) {
                    *sum = sum.wrapping_add(*word);
                }
            }
        }
        Ok(())
    }

    fn end_segment(&mut self, segment: BoundSegment) {
        if segment.is_sketched() {
            for row in self.rows.iter_mut() {
                let (positive, negative) = row.split_at(SKETCH_BUCKETS);
                let buckets = positive.iter().zip(negative);
                self.values.extend(buckets.map(|(plus, minus)| plus.wrapping_sub(*minus)));
                row.fill(0);
            }
        }
        self.segments.pop();
        self.absorbed = 0;
    }

    /// Returns the sketch.
    ///
    /// # Errors
    /// [`BoundError::Malformed`] if words are missing.
    pub fn finish(mut self) -> Result<VectorSketch, BoundError> {
        if !self.segments.is_empty() {
            return Err(BoundError::Malformed);
        }
        let mask = u64::MAX >> (u64::BITS - self.ring.bits());
        self.values.iter_mut().for_each(|value| *value &= mask);
        Ok(VectorSketch(self.values))
    }
}

/// Returns the sketch of a pad, whose keystream must be at its start.
///
/// # Errors
/// [`BoundError::Malformed`] if the keystream ends before the vector.
pub fn sketch_pad(
    shape: &BoundShape,
    seed: &Hash,
    mut pad: Keystream,
) -> Result<VectorSketch, BoundError> {
    let mut sketcher = Sketcher::new(shape, seed, Vec::new());
    let mut block = Zeroizing::new(vec![0; 8 * BLOCK_BYTES]);
    let mut missing = shape.vector_bytes();
    while missing > 0 {
        block.truncate(usize::try_from(missing).unwrap_or(usize::MAX));
        pad.write(&mut block).map_err(|_| BoundError::Malformed)?;
        sketcher.absorb(&block)?;
        missing -= block.len() as u64;
    }
    sketcher.finish()
}
