//! Buckets that tell numbers apart by their distance from the middle of a column's range, for statistics and for the bins
//! of boosted trees.

use std::sync::LazyLock;

/// Logarithmic buckets on each side of 0. The ends of one are apart by a factor of [`BUCKET_RATIO`], and the
/// outermost one ends at the end of a column's range; what is nearer to 0 than the innermost counts as 0.
pub const SIDE_BUCKETS: u32 = 694;
/// 1.01 / 0.99: the middle of a bucket is within 1 % of all that is in it.
pub const BUCKET_RATIO: f64 = 1.01 / 0.99;
/// Bits that tell the parts of a bucket apart.
const PART_BITS: u32 = 16;

/// Where the buckets begin, and after them the end of the last one.
static EDGES: LazyLock<Vec<f64>> =
    LazyLock::new(|| (0..=2 * SIDE_BUCKETS as usize + 1).map(Buckets::edge).collect());

/// Low bits of a float that do not matter for a guess of its bucket: the rest gives its magnitude to within 1/64.
const GUESS_SHIFT: u32 = 46;
/// The leading bits of 2^-21, which counts as 0.
const LEAST_GUESS: u64 = (1023 - 21) << (52 - GUESS_SHIFT);

/// For the leading bits of each magnitude up to 1, the distance of its bucket from the middle one. Spares a logarithm per value.
static GUESSES: LazyLock<Vec<usize>> = LazyLock::new(|| {
    let magnitudes = LEAST_GUESS..=1f64.to_bits() >> GUESS_SHIFT;
    magnitudes
        .map(|bits| Buckets::of(f64::from_bits(bits << GUESS_SHIFT)) - SIDE_BUCKETS as usize)
        .collect()
});

/// The buckets of u in [-1, 1], and finer places in them.
#[derive(Clone, Copy, Debug)]
pub struct Buckets;

impl Buckets {
    /// Buckets of a number: both sides, and what counts as 0.
    pub const COUNT: u64 = 2 * SIDE_BUCKETS as u64 + 1;

    /// The bucket of u in [-1, 1], from the lowest.
    #[must_use]
    pub fn of(u: f64) -> usize {
        // The outermost is number 0.
        let inwards = -libm::log(u.abs()) / libm::log(BUCKET_RATIO);
        let side = f64::from(SIDE_BUCKETS);
        let from_middle = if inwards < side { side - inwards.max(0.0).floor() } else { 0.0 };
        let place = if u < 0.0 { side - from_middle } else { side + from_middle };
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a whole number from 0 to twice the buckets of a side"
        )]
        (place as usize)
    }

    /// Where a bucket begins: what lies below is in a lower one.
    #[must_use]
    pub fn edge(bucket: usize) -> f64 {
        let from_middle = bucket as f64 - f64::from(SIDE_BUCKETS);
        let side = f64::from(SIDE_BUCKETS);
        if from_middle > 0.0 {
            return libm::pow(BUCKET_RATIO, from_middle - 1.0 - side);
        }
        -libm::pow(BUCKET_RATIO, -from_middle - side)
    }

    /// Where u in [-1, 1] lies on the scale of all numbers: the higher u, the higher its place. A bucket has 2^16 places of
    /// equal width, its number stands above them.
    #[inline]
    #[must_use]
    pub fn place(u: f64) -> u32 {
        let (edges, side) = (EDGES.as_slice(), SIDE_BUCKETS as usize);
        let edge = |bucket: usize| edges.get(bucket).copied().unwrap_or(1.0);
        let magnitude = (u.abs().to_bits() >> GUESS_SHIFT).saturating_sub(LEAST_GUESS);
        let guess = usize::try_from(magnitude).ok().and_then(|bits| GUESSES.get(bits));
        let distance = guess.copied().unwrap_or(if u.is_nan() { 0 } else { side });
        let guess = if u < 0.0 { side - distance } else { side + distance };
        // The guess is the bucket or its neighbour.
        let bucket = (guess + usize::from(u >= edge(guess + 1)))
            .saturating_sub(usize::from(u < edge(guess)))
            .min(2 * side);
        let share = (u - edge(bucket)) / (edge(bucket + 1) - edge(bucket));
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of 2^16, and a float cast saturates"
        )]
        let part = (share * f64::from(1u32 << PART_BITS)) as u32;
        Self::first_place(bucket) | part.min((1 << PART_BITS) - 1)
    }

    /// The first place of a bucket.
    #[must_use]
    pub fn first_place(bucket: usize) -> u32 {
        u32::try_from(bucket).unwrap_or(u32::MAX >> PART_BITS) << PART_BITS
    }

    /// The bucket of a place.
    #[must_use]
    pub const fn bucket_of(place: u32) -> usize {
        (place >> PART_BITS) as usize
    }

    /// The first place of a part of a bucket, of so many equal ones.
    #[must_use]
    pub fn part_place(bucket: usize, part: u32, of: u32) -> u32 {
        let share = (u64::from(part) << PART_BITS) / u64::from(of.max(1));
        Self::first_place(bucket) | u32::try_from(share).unwrap_or(0).min((1 << PART_BITS) - 1)
    }

    /// The least u that lies at a place.
    #[must_use]
    pub fn value_at(place: u32) -> f64 {
        let edge = |bucket: u32| EDGES.get(bucket as usize).copied().unwrap_or(1.0);
        let (bucket, part) = (place >> PART_BITS, place & ((1 << PART_BITS) - 1));
        let share = f64::from(part) / f64::from(1u32 << PART_BITS);
        edge(bucket) + share * (edge(bucket + 1) - edge(bucket))
    }

    /// A value within 1 % of all in a bucket.
    #[must_use]
    pub fn middle(bucket: usize) -> f64 {
        let from_middle = bucket as f64 - f64::from(SIDE_BUCKETS);
        if from_middle == 0.0 {
            return 0.0;
        }
        let inwards = f64::from(SIDE_BUCKETS) - from_middle.abs();
        let outer = libm::pow(BUCKET_RATIO, -inwards);
        (2.0 * outer / (BUCKET_RATIO + 1.0)).copysign(from_middle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_place_lies_between_the_edges_of_its_bucket() {
        let guessed = (LEAST_GUESS..=1f64.to_bits() >> GUESS_SHIFT)
            .map(|bits| f64::from_bits(bits << GUESS_SHIFT));
        let borders = guessed
            .flat_map(|u| [u, -u])
            .chain(EDGES.iter().copied())
            .chain([0.0, 1e-300, 7.0, -7.0]);
        for u in borders.flat_map(|u| [u.next_down(), u, u.next_up()]) {
            let below = EDGES.partition_point(|edge| *edge <= u);
            let expected = below.saturating_sub(1).min(2 * SIDE_BUCKETS as usize);
            assert_eq!(Buckets::bucket_of(Buckets::place(u)), expected, "{u}");
        }
        assert_eq!(Buckets::place(f64::NAN), Buckets::first_place(SIDE_BUCKETS as usize));
    }
}
