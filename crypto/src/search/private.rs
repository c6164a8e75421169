//! Implements the second rule of a search: the exponential mechanism (McSherry and Talwar, FOCS
//! 2007), as the largest of the scores plus Gumbel noise. `docs/spec/private.md` has the proofs.
//!
//! A node has one word for each candidate, which is its score. Only the winner is opened.

use super::circuit::SPARSITY;
use super::gates::{Bits, Circuit, ONE};
use super::rule::{play_vartime, stages};

/// Bits of the most that one row may add to a score, or subtract from it.
pub const ROW_BITS: u32 = 12;
/// The width of the interval in which one row moves all folded scores, including 1 for the fold and
/// 8 for the rounding of the noise.
pub const SCORE_RANGE: u32 = (1 << ROW_BITS) + 9;

/// Bits of a folded score.
const FOLDED_BITS: u32 = 32;
/// Bits of the ring of scores.
const RING_BITS: u32 = FOLDED_BITS + ROW_BITS + 2;
/// What is added to a score, so that the fold keeps the order of moderately negative scores.
pub(super) const OFFSET: i64 = 1 << 30;
/// The scores at which the fold changes its slope. Audits park scores there.
pub const FOLD_EDGES: [i64; 4] = [
    -OFFSET,
    (1 << FOLDED_BITS) - OFFSET,
    (1 << (RING_BITS - 2)) - OFFSET,
    (1 << (RING_BITS - 1)) - OFFSET,
];

/// The octaves of the exponential variables above 1, and below 1.
pub(super) const OCTAVES: [u32; 2] = [7, 100];
/// With more steps in an octave, the noise would exceed 30 bits.
pub(super) const MOST_STEPS: u32 = 1 << 23;

/// The size of the noise that each share adds to every score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GumbelRule {
    /// The units of a score by which the odds of a candidate double.
    pub(super) steps: u32,
}

impl GumbelRule {
    /// Returns a rule whose Gumbel noise has at least this `scale`, unless that is too large.
    #[must_use]
    pub fn with_scale(scale: f64) -> Option<Self> {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturates")]
        let steps = libm::ceil(scale * core::f64::consts::LN_2) as u32;
        (1..=MOST_STEPS).contains(&steps).then_some(Self { steps })
    }

    /// Returns the scale of the noise, in units of a score.
    #[must_use]
    pub fn scale(self) -> f64 {
        f64::from(self.steps) / core::f64::consts::LN_2
    }

    const fn count_noise_bits(self) -> usize {
        (self.steps * (OCTAVES[0] + OCTAVES[1])).ilog2() as usize + 1
    }
}

/// Returns the number to which noise is added, given the sum of a candidate's words.
///
/// # Security
/// A party can add any offset to a sum, and so put it where one row would wrap it around. The fold
/// rises, stays, falls slowly and stays again. So wherever a sum lies, a step of up to
/// 2^[`ROW_BITS`] raises the result by no more than the step, and lowers it by at most 1.
#[must_use]
pub const fn fold(score: i64) -> u64 {
    let (place, top) = (score.wrapping_add(OFFSET).cast_unsigned(), (1 << FOLDED_BITS) - 1);
    let place = place % (1 << RING_BITS);
    match place >> (RING_BITS - 2) {
        0 if place < top => place,
        0 => top,
        1 => !place >> ROW_BITS & top,
        _ => 0,
    }
}

/// Returns the word that a search opens for a node with these `scores`. Candidates beyond the
/// list of `noise` have none.
///
/// # Security
/// This function needs the scores in the clear. It serves references.
#[must_use]
pub fn choose_vartime(scores: &[i64], noise: &[u64]) -> u64 {
    let noise = noise.iter().chain(core::iter::repeat(&0));
    let keys = scores.iter().zip(noise).map(|(score, noise)| fold(*score) + noise);
    play_vartime(keys).map_or(0, |(.., places)| places)
}

/// Returns the circuit of [`choose_vartime`]. A share's number 0 is the score with the offset, and
/// number 1 is its noise.
pub(super) fn build(rule: GumbelRule, mut c: Circuit, nodes: usize, candidates: usize) -> Circuit {
    let lanes = nodes * candidates;
    let [folded_bits, ring_bits] = [FOLDED_BITS, RING_BITS].map(|bits| bits as usize);
    let (shares, noise) =
        (c.inputs(0, ring_bits, lanes), c.inputs(1, rule.count_noise_bits(), lanes));
    let (shares, noise) = (c.keep_two(&shares, ring_bits), c.keep_two(&noise, folded_bits));
    let place = c.add(&shares[0], &shares[1], SPARSITY);
    let zeros = c.not(&place);
    let rises = c.all(&zeros[folded_bits..]);
    let falls = c.and(zeros[ring_bits - 1], place[ring_bits - 2]);
    let is_top = c.xor_all([place[ring_bits - 1], ONE, rises, falls]);
    let fold_bit = |bit: usize| {
        c.dot([(rises, place[bit]), (falls, zeros[bit + ROW_BITS as usize]), (is_top, ONE)])
    };
    let folded: Bits = (0..folded_bits).map(fold_bit).collect();
    let [sums, carries] = c.compress([&folded, &noise[0], &noise[1]], folded_bits + 1);
    let key = c.add(&sums, &carries, SPARSITY);
    let winner = stages(candidates).fold(vec![key], |entry, stage| c.compete(&entry, stage, nodes));
    c.finish(winner[1..].concat())
}
