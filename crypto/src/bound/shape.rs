//! Describes the statement that a party proves: a limit for each segment of its vector.

use crate::fe::MAX_AUTHORITIES;
use crate::merkle::{Hash, hash_parts};
use crate::sum::{PadSuite, Ring};

/// Number of rows of a sketch.
pub const SKETCH_ROWS: usize = 16;
/// Number of buckets in each row.
pub const SKETCH_BUCKETS: usize = 128;
/// Length of the longest segment that is checked exactly. A sketch would not be shorter.
pub const EXACT_WORDS: u64 = (SKETCH_ROWS * SKETCH_BUCKETS) as u64;

const MAX_SEGMENTS: usize = 128;
/// With this many values and four authorities, a proof still has less than 4 MiB.
const MAX_VALUES: usize = 40_960;
/// The keystream of a sketch has 16 bytes for each word, and ChaCha20 ends after 2^38 bytes.
const MAX_SEGMENT_WORDS: u64 = 1 << 30;
/// Bits of the ring that a sketched norm must leave free, so that a long vector does not wrap around to a short sketch.
const SPARE_BITS: u32 = 17;

/// Why a bound cannot be proved or checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BoundError {
    /// The statement has an unsupported number of segments, words or authorities.
    #[error(
        "a proof covers 1 to 128 segments of 1 to 2^30 words, at most 40,960 words exactly, and 1 to 4 authorities"
    )]
    Shape,
    /// A limit is too close to the modulus.
    #[error("the bound is {limit}, but this modulus allows at most {most}")]
    Limit {
        /// The limit that was asked for.
        limit: u64,
        /// The largest supported limit.
        most: u64,
    },
    /// A vector, a proof or an answer has the wrong length, or contains an invalid field element.
    #[error("the bytes do not have the length or the encoding that the bound specifies")]
    Malformed,
}

/// Consecutive words of a vector, with their limit. Words count as signed integers, after the centre is subtracted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BoundSegment {
    /// Words with a limited L2 norm.
    Norm {
        /// Number of words.
        words: u64,
        /// The norm that always passes. Above [`EXACT_WORDS`], a norm of up to twice this value may pass too.
        most: u64,
    },
    /// One word from 0 to `most`.
    Count {
        /// The largest value.
        most: u64,
    },
}

impl BoundSegment {
    /// Returns exactly checked segments that pass for all `words` words with a magnitude of at most `most` each.
    ///
    /// The words are split into as few segments as the ring allows.
    #[must_use]
    pub fn cover(ring: Ring, words: u64, most: u64) -> Vec<Self> {
        let root = (1u64 << (ring.bits() - 2)) / most.max(1);
        let step = root.saturating_mul(root).clamp(1, EXACT_WORDS);
        let segment = |index: u64| {
            let words = step.min(words - index * step);
            let square = u128::from(most).pow(2).saturating_mul(words.into());
            let norm = square.isqrt() + u128::from(square.isqrt().pow(2) < square);
            Self::Norm { words, most: u64::try_from(norm).unwrap_or(u64::MAX) }
        };
        // One segment too many is enough for the shape to reject them.
        (0..words.div_ceil(step)).take(MAX_SEGMENTS + 1).map(segment).collect()
    }

    /// Returns the number of words.
    #[must_use]
    pub const fn words(self) -> u64 {
        match self {
            Self::Norm { words, .. } => words,
            Self::Count { .. } => 1,
        }
    }

    pub(super) const fn is_sketched(self) -> bool {
        self.words() > EXACT_WORDS
    }

    /// Returns the number of values that stand for the words in the proof.
    pub(super) fn values(self) -> usize {
        usize::try_from(self.words().min(EXACT_WORDS)).unwrap_or(0)
    }

    /// Returns `(slope, limit)` such that the values s pass if the sum of s * (s - `slope`) is at most `limit`.
    pub(super) const fn inequality(self) -> (u64, u128) {
        match self {
            // Each row has the squared norm as its expectation. The factor 2 lies between the squares of B and 2B.
            Self::Norm { most, .. } if self.is_sketched() => {
                (0, 2 * SKETCH_ROWS as u128 * most as u128 * most as u128)
            }
            Self::Norm { most, .. } => (0, most as u128 * most as u128),
            Self::Count { most } => (most, 0),
        }
    }

    /// Returns the number of bits of the largest difference between both sides of the inequality.
    pub(super) const fn slack_bits(self) -> usize {
        let (slope, limit) = self.inequality();
        (u128::BITS - (limit + slope as u128 * slope as u128 / 4).leading_zeros()) as usize
    }
}

/// The public statement of a proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundShape {
    pub(super) ring: Ring,
    pub(super) suite: PadSuite,
    pub(super) authorities: u32,
    pub(super) segments: Vec<BoundSegment>,
}

impl BoundShape {
    /// Creates the statement for a vector that consists of `segments`, under one pad for each authority.
    ///
    /// # Errors
    /// [`BoundError::Shape`], [`BoundError::Limit`].
    pub fn new(
        ring: Ring,
        suite: PadSuite,
        authorities: u32,
        segments: Vec<BoundSegment>,
    ) -> Result<Self, BoundError> {
        if !(1..=MAX_AUTHORITIES).contains(&authorities)
            || !(1..=MAX_SEGMENTS).contains(&segments.len())
            || !segments.iter().all(|segment| (1..=MAX_SEGMENT_WORDS).contains(&segment.words()))
            || segments.iter().map(|segment| segment.values()).sum::<usize>() > MAX_VALUES
        {
            return Err(BoundError::Shape);
        }
        for segment in &segments {
            let (BoundSegment::Norm { most: limit, .. } | BoundSegment::Count { most: limit }) =
                *segment;
            let most = 1 << (ring.bits() - if segment.is_sketched() { SPARE_BITS } else { 2 });
            if limit > most {
                return Err(BoundError::Limit { limit, most });
            }
        }
        Ok(Self { ring, suite, authorities, segments })
    }

    /// Returns the segments, in the order of the vector.
    #[must_use]
    pub fn segments(&self) -> &[BoundSegment] {
        &self.segments
    }

    /// Returns the number of bytes of the vector.
    #[must_use]
    pub fn vector_bytes(&self) -> u64 {
        let words: u64 = self.segments.iter().map(|segment| segment.words()).sum();
        words * self.ring.word_bytes() as u64
    }

    /// Returns a hash of the whole statement.
    #[must_use]
    pub fn hash(&self) -> Hash {
        let head = [self.ring.bits(), self.suite.number().into(), self.authorities].map(u64::from);
        let segments = self.segments.iter().flat_map(|segment| match *segment {
            BoundSegment::Norm { words, most } => [words, most],
            BoundSegment::Count { most } => [0, most],
        });
        let bytes: Vec<u8> = head.into_iter().chain(segments).flat_map(u64::to_le_bytes).collect();
        hash_parts("quorate/bound-shape/1", &[&bytes])
    }

    pub(super) fn values(&self) -> usize {
        self.segments.iter().map(|segment| segment.values()).sum()
    }

    /// Returns the number of bits of a carry, which is at most the number of authorities.
    pub(super) const fn carry_bits(&self) -> usize {
        (u32::BITS - self.authorities.leading_zeros()) as usize
    }

    /// Returns the number of bits in the witness: all carries, then all slacks.
    pub(super) fn witness_bits(&self) -> usize {
        let slacks: usize = self.segments.iter().map(|segment| segment.slack_bits()).sum();
        self.values() * self.carry_bits() + slacks
    }
}
