//! Implements the rule that chooses a node's split, in the clear. The circuit computes the same word.
//!
//! Let a = HL + l2, b = H - HL + l2, T = a + b and D = GL T - G a. XGBoost's gain (Chen and Guestrin, KDD 2016, equation 7) is
//! (D^2 / (a b) - G^2 l2 / (H + l2)) / T. So the best candidate has the largest score 2 lg D - lg a - lg b. The right child's
//! value exceeds the left one's by D / (a b), so a monotone constraint is a test of D's sign.
//!
//! With [`SumNoise`], the choice sees only sums with noise, and a larger l2.

use super::noise::{NodeNoise, SumNoise};

/// Steps of a logarithm in one octave.
pub(super) const OCTAVE: i64 = 64;
/// Low bits of a logarithm that a value drops, so that values differ by a quarter of an octave.
pub(super) const DROPPED_BITS: u32 = 4;
/// Bits of a curvature in the circuit.
pub(super) const CURVATURE_BITS: usize = 31;
/// Largest discount of a score.
pub const MOST_DISCOUNT: u16 = 1023;

/// The settings of the rule. Sums and settings have the same unit, in which |G|, |GL| and T stay below 2^31.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SplitRule {
    /// At least 1.
    pub l2: i64,
    /// Least H of each side, to within the precision of the logarithm of H + l2.
    pub least_weight: i64,
    /// The [logarithm](log_steps) of the least gain, from -2047 to 2047.
    pub log_gamma: i64,
    /// Least rows of each side, at least 1. With `sum_noise`, the search has no rows.
    pub min_rows: u32,
    /// Bits of a side's rows, at most 32. `min_rows` of all parties together stay below the highest bit.
    pub row_bits: u32,
    /// Bits of a value without its sign, 5 or 6.
    pub value_bits: u32,
    /// Values below 2^-this count as 0. At most 16.
    pub value_octaves: i64,
    /// Whether [`NodeHints::directions`] count.
    pub has_directions: bool,
    /// Bits of each uniform number in a value's noise, whose deviation is 0.82 x 2^this. With 0, values have no noise, and
    /// [`NodeHints::is_known`] and [`NodeHints::gamma_shift`] must be unset.
    pub noise_bits: u32,
    /// The noise in the sums that the choice compares. It requires `noise_bits`.
    pub sum_noise: Option<SumNoise>,
}

/// What the aggregator adds to the search of one node.
#[derive(Clone, Debug, Default)]
pub struct NodeHints {
    /// A root's value is opened even if the root does not split.
    pub is_root: bool,
    /// Whether the node's value was opened with its parent's split. A second opening would halve the variance of its noise.
    pub is_known: bool,
    /// What is added to [`SplitRule::log_gamma`], which must stay within its limits.
    pub gamma_shift: u16,
    /// What each candidate's score loses in the tournament, at most [`MOST_DISCOUNT`]. Missing entries are 0.
    pub discounts: Vec<u16>,
    /// For each candidate 1 if the right child must have the larger value, -1 if the left one must, or 0. Missing entries are 0.
    pub directions: Vec<i8>,
}

/// All that is opened of a node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct NodeDecision {
    /// The winning candidate. A cheating role can make it any number.
    pub winner: Option<usize>,
    /// -G / (H + l2) of the node, of its left child and of its right child.
    pub values: [f64; 3],
}

/// Returns 64 log2 x, rounded.
#[must_use]
#[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
pub fn log_steps(x: f64) -> i64 {
    (libm::log2(x) * OCTAVE as f64).round() as i64
}

/// Returns the fraction of a logarithm, given the six bits after the leading one.
pub(super) fn fraction(mantissa: usize) -> i64 {
    static TABLE: std::sync::LazyLock<[i64; 64]> = std::sync::LazyLock::new(|| {
        core::array::from_fn(|bits| log_steps(1.0 + (bits as f64 + 0.5) / 64.0).min(OCTAVE - 1))
    });
    TABLE[mantissa]
}

/// Returns |x|, or |x| - 1 for a negative x, which costs a circuit no gate.
const fn magnitude(x: i128) -> u128 {
    (x ^ (x >> 127)).cast_unsigned()
}

/// Returns about 64 log2 |x|.
pub(super) fn lg(x: impl Into<i128>) -> i64 {
    let x = magnitude(x.into()).max(1);
    let mantissa = (x << x.leading_zeros() >> 121) & 63;
    OCTAVE * i64::from(x.ilog2()) + fraction(mantissa as usize)
}

/// Returns the logarithm of a curvature. Noise can make it negative, which counts as a huge one.
fn lg_curvature(curvature: i64) -> i64 {
    lg(curvature & ((1 << CURVATURE_BITS) - 1))
}

/// One stage of the tournament: entry `k` of the next stage is the first best of the entries `k + j stride`.
#[derive(Clone, Copy)]
pub(super) struct Stage {
    pub(super) stride: usize,
    pub(super) members: usize,
}

impl Stage {
    /// Returns the number of bits that name a member.
    pub(super) const fn digit_bits(self) -> u32 {
        self.members.next_power_of_two().ilog2()
    }
}

/// Returns the stages of a tournament. The first and widest stage has groups of 4, which need fewer comparisons than groups of 8.
pub(super) fn stages(candidates: usize) -> impl Iterator<Item = Stage> {
    let (mut entries, mut radix) = (candidates, 4);
    core::iter::from_fn(move || {
        let stride = (entries > 1).then(|| entries.div_ceil(core::mem::replace(&mut radix, 8)))?;
        Some(Stage { stride, members: core::mem::replace(&mut entries, stride).div_ceil(stride) })
    })
}

/// Returns the key and the number of a tournament's winner, and its place in each stage.
pub(super) fn play_vartime<K: Copy + Ord>(
    keys: impl Iterator<Item = K>,
) -> Option<(K, usize, u64)> {
    let mut entries = Vec::from_iter(keys.enumerate().map(|(number, key)| (key, number, 0u64)));
    let mut shift = 0;
    for stage in stages(entries.len()) {
        for group in 0..stage.stride {
            let members = (0u64..).zip(entries[group..].iter().step_by(stage.stride));
            let best = members.min_by_key(|(_, (key, ..))| core::cmp::Reverse(*key));
            if let Some((place, &(key, number, places))) = best {
                entries[group] = (key, number, places | place << shift);
            }
        }
        entries.truncate(stage.stride);
        shift += stage.digit_bits();
    }
    entries.first().copied()
}

/// Returns the candidate with these `places` in the stages. A cheating role can make it any number.
#[must_use]
pub fn read_winner(candidates: usize, mut places: u64) -> usize {
    let mut winner = 0;
    for stage in stages(candidates) {
        let place = places & ((1 << stage.digit_bits()) - 1);
        winner += usize::try_from(place).unwrap_or(0) * stage.stride;
        places >>= stage.digit_bits();
    }
    winner
}

impl SplitRule {
    /// Returns the words of a candidate: GL, HL and, without noise, its [rows](Self::pack_rows).
    #[must_use]
    pub const fn count_side_words(&self) -> usize {
        if self.sum_noise.is_some() { 2 } else { 3 }
    }

    /// Returns the words of a node: G and H, and then those of each candidate.
    #[must_use]
    pub const fn count_node_words(&self, candidates: usize) -> usize {
        2 + self.count_side_words() * candidates
    }

    /// Returns the l2 of the choice.
    pub(super) fn choice_l2(&self) -> i64 {
        self.l2 + self.sum_noise.map_or(0, |noise| noise.extra_l2)
    }

    /// Returns a party's word for the rows on both sides of a candidate. Counts above `min_rows` would change no decision.
    #[must_use]
    pub fn pack_rows(&self, left: i64, right: i64) -> i64 {
        let most = i64::from(self.min_rows);
        left.min(most) + (right.min(most) << self.row_bits)
    }

    /// Returns what sets the highest bit of each side that has enough rows.
    pub(super) fn row_offset(&self) -> i64 {
        let offset = (1 << (self.row_bits - 1)) - i64::from(self.min_rows);
        offset + (offset << self.row_bits)
    }

    fn encode_value(&self, gradient: i64, curvature: i64) -> u64 {
        let steps = lg(gradient) - lg_curvature(curvature) + OCTAVE * self.value_octaves;
        if steps < 0 || magnitude(gradient.into()) == 0 {
            return 0;
        }
        let size = (steps.cast_unsigned() >> DROPPED_BITS).min((1 << self.value_bits) - 1);
        size | u64::from(gradient < 0) << self.value_bits
    }

    fn decode_value(&self, code: u64) -> f64 {
        let size = code & ((1 << self.value_bits) - 1);
        let octaves = (size as f64 + 0.5) * f64::from(1 << DROPPED_BITS) / OCTAVE as f64;
        let sign = if code >> self.value_bits & 1 == 1 { 1.0 } else { -1.0 };
        if size == 0 { 0.0 } else { sign * libm::exp2(octaves - self.value_octaves as f64) }
    }

    /// Returns the word that a search opens for a node with these [sums](Self::count_node_words).
    ///
    /// From its lowest bit, the word holds whether the node splits, the three values, and the winner's place in each stage.
    ///
    /// # Security
    /// This function needs the sums in the clear. It serves references and a party's own models.
    #[must_use]
    pub fn decide_vartime(&self, exact: &[i64], hints: &NodeHints, noise: &NodeNoise) -> u64 {
        let mut node = exact.to_vec();
        node.iter_mut().zip(&noise.sums).for_each(|(sum, noise)| *sum += noise);
        let Some((&[g, h], sides)) = node.split_first_chunk() else { return 0 };
        let (l2, side_words) = (self.choice_l2(), self.count_side_words());
        let (log_gamma, total) = (self.log_gamma + i64::from(hints.gamma_shift), h + 2 * l2);
        let bar = (2 * lg(g) + lg(l2) - lg_curvature(h + l2)).max(log_gamma + lg_curvature(total));
        let least = lg(self.least_weight + l2);
        let key = |(number, side): (usize, &[i64])| {
            let (gl, a) = (side[0], side[1] + l2);
            let apart = i128::from(gl) * i128::from(total) - i128::from(g) * i128::from(a);
            let (log_a, log_b) = (lg_curvature(a), lg_curvature(total - a));
            let score = 2 * lg(apart) - log_a - log_b;
            let has_rows = side.get(2).is_none_or(|rows| {
                let rows = rows.wrapping_add(self.row_offset());
                (rows >> (self.row_bits - 1)) & (rows >> (2 * self.row_bits - 1)) & 1 == 1
            });
            let forbidden = if apart < 0 { 1 } else { -1 };
            let is_allowed =
                !self.has_directions || hints.directions.get(number) != Some(&forbidden);
            let is_valid = has_rows && is_allowed && log_a.min(log_b) >= least && score > bar;
            let discount = hints.discounts.get(number).copied().unwrap_or(0);
            is_valid.then(|| score - i64::from(discount))
        };
        let (is_shown, fresh) = (hints.is_root || !hints.is_known, noise.values);
        let own = if is_shown { self.encode_value(exact[0] + fresh[0], h + self.l2) } else { 0 };
        let keys = sides.chunks_exact(side_words).enumerate().map(key);
        let Some((Some(_), winner, places)) = play_vartime(keys) else {
            return if hints.is_root { own << 1 } else { 0 };
        };
        // The noise that has made GL win is biased, so the values begin with the exact sum again.
        let first = self.count_node_words(winner);
        let (gl, hl) = (exact[first], node[first + 1]);
        let sides = [(gl + fresh[1], hl), (exact[0] - gl + fresh[2], h - hl)];
        let sides = sides.map(|(g, h)| self.encode_value(g, h + self.l2));
        let width = self.value_bits + 1;
        1 | (own | sides[0] << width | sides[1] << (2 * width) | places << (3 * width)) << 1
    }

    /// Reads an opened word. Every word has a meaning, so that no job fails on bits that a cheating role has steered.
    #[must_use]
    pub fn read_decision(&self, candidates: usize, word: u64) -> NodeDecision {
        let width = self.value_bits + 1;
        let values = [0, 1, 2].map(|number| self.decode_value(word >> (1 + number * width)));
        let winner = read_winner(candidates, word >> (1 + 3 * width));
        NodeDecision { winner: (word & 1 == 1).then_some(winner), values }
    }
}
