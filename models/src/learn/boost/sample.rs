//! Implements the secret sample that a round of sealed trees counts in place of all rows, if cases are rare.
//!
//! A row with small slopes is drawn with the probability 1/w, and then counts w times, so every sum stays unbiased (as in
//! Ibragimov and Gusev, "Minimal Variance Sampling in Stochastic Gradient Boosting", NeurIPS 2019).
//!
//! # Security
//! A row's weight depends only on its own slopes, and keeps it within what the noise hides: 1 in G, and 1/4 in H. Whether a job
//! samples follows from its opened counts. The time of an upload shows only how many blocks have overflowed their room.

use chacha20::ChaCha12;
use chacha20::cipher::{KeyIvInit as _, StreamCipher as _};
use quorate_kernels::slopes::{RowSlopes, chance};
use quorate_protocols::model::Boost;
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::workload::BoostSpec;
use zeroize::Zeroizing;

use crate::rows::data::NOT_COUNTED;

/// The largest weight of a drawn row.
const MOST_WEIGHT: u32 = 32;
/// The largest share of the rarer class for which a sample pays.
const MOST_CASES: f64 = 1.0 / 32.0;

/// How the blocks draw their rows in one round.
#[derive(Clone, Copy)]
pub(super) struct SampleRule<'a> {
    key: &'a [u8; 32],
    round: u32,
    /// The share of a block that its sample is padded to.
    room: f64,
}

/// The rows that a block counts, each with its weight. Padding has the weight 0.
pub(super) struct RowSample {
    rows: Vec<u16>,
    weights: Vec<i32>,
}

impl<'a> SampleRule<'a> {
    /// Returns the rule of the round of `boost` under a party's secret `key`, unless all rows count.
    pub(super) fn new(spec: &BoostSpec, boost: &Boost, key: &'a [u8; 32]) -> Option<Self> {
        let cases = chance(-boost.base.saturating_abs());
        // A sample has up to 1/32 of the rows, and five for each case. The room also suits a bank with twice the usual share.
        let room = 1.0 / 16.0 + 6.0 * cases;
        let rule = Self { key, round: boost.round, room };
        (boost.allows_sample(spec) && cases <= MOST_CASES).then_some(rule)
    }

    /// Draws from the rows of the block with this `number`, given their slopes in each growing bundle.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a block has few rows"
    )]
    pub(super) fn draw(
        &self,
        number: usize,
        labels: &[u32],
        bundles: &[&[RowSlopes]],
    ) -> RowSample {
        let mut nonce = [0; 12];
        nonce[..4].copy_from_slice(&self.round.to_le_bytes());
        nonce[4..].copy_from_slice(&(number as u64).to_le_bytes());
        let mut lots = Zeroizing::new(vec![0; 2 * labels.len()]);
        ChaCha12::new(self.key.into(), &nonce.into()).apply_keystream(&mut lots);
        let weights = draw_weights(labels, bundles, lots.as_chunks().0);

        let (mut rows, mut drawn) = (vec![0; labels.len()], 0);
        for (row, weight) in weights.iter().enumerate() {
            rows[drawn] = row as u16;
            drawn += usize::from(*weight > 0);
        }
        let room = (self.room * labels.len() as f64).ceil() as usize;
        // Dropping the excess would let one row displace another.
        let room = if drawn <= room { room } else { labels.len() };
        rows.truncate(drawn);
        // The padding has different rows, because additions to one cell would wait for each other.
        rows.extend(0..(room - drawn) as u16);
        let weigh = |(at, row): (usize, &u16)| weights[usize::from(*row)] * i32::from(at < drawn);
        RowSample { weights: rows.iter().enumerate().map(weigh).collect(), rows }
    }
}

impl RowSample {
    /// Returns the values of these rows.
    pub(super) fn select<T: Copy>(&self, values: &[T]) -> Vec<T> {
        self.rows.iter().map(|row| values[usize::from(*row)]).collect()
    }

    /// Returns the weighted slopes of these rows.
    pub(super) fn weigh(&self, slopes: &[RowSlopes]) -> Vec<RowSlopes> {
        let rows = self.rows.iter().map(|row| slopes[usize::from(*row)]).zip(&self.weights);
        rows.map(|([g, h], weight)| [g * weight, h * weight]).collect()
    }
}

/// Returns the weight of each row, which is 0 unless its lot draws it.
#[pulp::with_simd(draw_weights = pulp::Arch::new())]
#[inline(always)]
fn draw_with_simd<'a, S: pulp::Simd>(
    _: S,
    labels: &'a [u32],
    bundles: &'a [&'a [RowSlopes]],
    lots: &'a [[u8; 2]],
) -> Vec<i32> {
    /// Adding this number leaves a small whole number in the lowest bits. A cast has no vector instruction.
    const WHOLE: f32 = 8_388_608.0;
    const FULL: i32 = 1 << SLOPE_BITS;
    let mut sizes = vec![FULL / MOST_WEIGHT.cast_signed(); labels.len()];
    for slopes in bundles {
        for (size, [g, h]) in sizes.iter_mut().zip(*slopes) {
            *size = (*size).max(g.wrapping_abs()).max(h << 2);
        }
    }
    for (size, (label, lot)) in sizes.iter_mut().zip(labels.iter().zip(lots)) {
        // The quotient is 2^-20 or more below the next whole number, so rounding never reaches that.
        let weight = ((FULL as f32 / *size as f32).floor() + WHOLE).to_bits() & 0xff;
        let is_drawn = u32::from(u16::from_le_bytes(*lot)).wrapping_mul(weight) < 1 << u16::BITS;
        *size = if is_drawn & (*label != NOT_COUNTED) { weight.cast_signed() } else { 0 };
    }
    sizes
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: i32 = 1 << SLOPE_BITS;

    fn make_rule(round: u32) -> SampleRule<'static> {
        SampleRule { key: &[7; 32], round, room: 0.125 }
    }

    #[test]
    fn a_row_has_the_largest_weight_that_the_noise_hides() {
        let slopes = Vec::from_iter((0..=FULL).flat_map(|size| [[-size, 0], [0, size / 4]]));
        let (labels, lots) = (vec![0; slopes.len()], vec![[0; 2]; slopes.len()]);
        let weights = draw_weights(&labels, &[&vec![[1, 1]; slopes.len()], &slopes], &lots);
        for ([g, h], weight) in slopes.into_iter().zip(weights) {
            assert_eq!(weight, (FULL / (-g).max(4 * h).max(1)).min(32), "{g}, {h}");
        }
    }

    #[test]
    fn every_weight_is_unbiased_over_all_lots() {
        let lots = Vec::from_iter((0..=u16::MAX).map(u16::to_le_bytes));
        for weight in 1..=32 {
            let slopes = vec![[FULL / weight, 0]; lots.len()];
            let sum: i32 = draw_weights(&vec![0; lots.len()], &[&slopes], &lots).iter().sum();
            assert!((0..weight).contains(&(sum - (1 << 16))), "{weight}: {sum}");
        }
    }

    #[test]
    fn no_row_changes_what_another_adds_even_if_the_room_overflows() {
        let (labels, mut slopes, mut sizes) =
            (vec![0; 800], vec![[FULL / 100, 0]; 800], Vec::new());
        let list_added = |slopes: &[RowSlopes]| {
            let (sample, mut added) = (make_rule(3).draw(0, &labels, &[slopes]), vec![0; 800]);
            let rows = sample.rows.iter().zip(sample.weigh(slopes));
            rows.for_each(|(row, [g, _])| added[usize::from(*row)] += g);
            (added, sample.rows.len())
        };
        let mut expected = list_added(&slopes).0;
        for row in 0..150 {
            (slopes[row], expected[row]) = ([-FULL, 0], -FULL);
            let (added, size) = list_added(&slopes);
            assert_eq!(added, expected, "{row}");
            sizes.push(size);
        }
        sizes.dedup();
        assert_eq!(sizes, [100, 800]);
    }

    #[test]
    fn each_key_round_and_block_has_lots_of_its_own() {
        let (labels, slopes) = (vec![0; 4000], vec![[0, 0]; 4000]);
        let draw = |rule: SampleRule<'_>, block| rule.draw(block, &labels, &[&slopes]).rows;
        let other_key = SampleRule { key: &[8; 32], ..make_rule(3) };
        let first = draw(make_rule(3), 0);
        assert_eq!(first, draw(make_rule(3), 0));
        for other in [draw(other_key, 0), draw(make_rule(4), 0), draw(make_rule(3), 1)] {
            assert_ne!(first, other);
        }
    }
}
