//! Buckets that tell numbers apart by their distance from the middle of a column's range, for statistics and for the bins
//! of boosted trees.

use core::hint::select_unpredictable;
use std::sync::LazyLock;

/// Logarithmic buckets on each side of 0. The ends of one are apart by a factor of [`BUCKET_RATIO`], and the
/// outermost one ends at the end of a column's range; what is nearer to 0 than the innermost counts as 0.
pub const SIDE_BUCKETS: u32 = 694;
/// 1.01 / 0.99: the middle of a bucket is within 1 % of all that is in it.
pub const BUCKET_RATIO: f64 = 1.01 / 0.99;
/// Bits that tell the parts of a bucket apart.
const PART_BITS: u32 = 16;

/// Entries of a table. With a power of two, an index needs no check.
const TABLE: usize = 2048;
type Edges = [[f64; 2]; TABLE];
type Guesses = [u16; TABLE];

#[inline(always)]
fn look_up<T: Copy + Default>(table: &[T; TABLE], index: u64) -> T {
    usize::try_from(index % TABLE as u64)
        .ok()
        .and_then(|at| table.get(at))
        .copied()
        .unwrap_or_default()
}

/// Where each bucket begins and ends. Beyond the last one, both are 1.
static EDGES: LazyLock<Edges> = LazyLock::new(|| {
    core::array::from_fn(|bucket| [bucket, bucket + 1].map(|own| Buckets::edge(own).min(1.0)))
});

/// Low bits of a float that do not matter for a guess of its bucket: the rest gives its magnitude to within 1/64.
const GUESS_SHIFT: u32 = 46;
/// A magnitude that counts as 0, and its leading bits.
const LEAST_MAGNITUDE: f64 = 1.0 / (1 << 21) as f64;
const LEAST_GUESS: u64 = LEAST_MAGNITUDE.to_bits() >> GUESS_SHIFT;

/// For the leading bits of each magnitude up to 1, the distance of its bucket from the middle one. Spares a logarithm per value.
static GUESSES: LazyLock<Guesses> = LazyLock::new(|| {
    core::array::from_fn(|bits| {
        let bucket = Buckets::of(f64::from_bits((LEAST_GUESS + bits as u64) << GUESS_SHIFT));
        u16::try_from(bucket - SIDE_BUCKETS as usize).unwrap_or(0)
    })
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
    #[must_use]
    pub fn place(u: f64) -> u32 {
        Self::place_within(u, Self::find_bucket(u, &EDGES, &GUESSES), &EDGES)
    }

    /// Returns the place of each number. A processor overlaps more rows of two short loops than of one long loop.
    #[doc(hidden)]
    #[must_use]
    pub fn place_all(numbers: &[f64]) -> Vec<u32> {
        let (edges, guesses) = (&*EDGES, &*GUESSES);
        let mut found =
            Vec::from_iter(numbers.iter().map(|u| Self::find_bucket(*u, edges, guesses)));
        for (own, u) in found.iter_mut().zip(numbers) {
            *own = Self::place_within(*u, *own, edges);
        }
        found
    }

    #[inline(always)]
    fn find_bucket(u: f64, edges: &Edges, guesses: &Guesses) -> u32 {
        // NaN takes the way of 0.
        let magnitude = select_unpredictable(u.abs() > LEAST_MAGNITUDE, u.abs(), LEAST_MAGNITUDE);
        let bits = select_unpredictable(magnitude < 1.0, magnitude, 1.0).to_bits() >> GUESS_SHIFT;
        let distance = u32::from(look_up(guesses, bits - LEAST_GUESS));
        let guess = select_unpredictable(u < 0.0, SIDE_BUCKETS - distance, SIDE_BUCKETS + distance);
        // The guess is the bucket or its neighbour.
        let [start, end] = look_up(edges, guess.into());
        (guess + u32::from(u >= end)).saturating_sub(u32::from(u < start)).min(2 * SIDE_BUCKETS)
    }

    #[inline(always)]
    fn place_within(u: f64, bucket: u32, edges: &Edges) -> u32 {
        let [start, end] = look_up(edges, bucket.into());
        let share = (u - start) / (end - start);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of 2^16, and a float cast saturates"
        )]
        let part = (share * f64::from(1u32 << PART_BITS)) as u16;
        bucket << PART_BITS | u32::from(part)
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
        let (bucket, part) = (place >> PART_BITS, place & ((1 << PART_BITS) - 1));
        let share = f64::from(part) / f64::from(1u32 << PART_BITS);
        let [start, end] = EDGES.get(bucket as usize).copied().unwrap_or([1.0; 2]);
        start + share * (end - start)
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
        let edges = Vec::from_iter((0..=2 * SIDE_BUCKETS as usize + 1).map(Buckets::edge));
        let guessed = (LEAST_GUESS..=1f64.to_bits() >> GUESS_SHIFT)
            .map(|bits| f64::from_bits(bits << GUESS_SHIFT));
        let borders = guessed
            .flat_map(|u| [u, -u])
            .chain(edges.iter().copied())
            .chain([0.0, 1e-300, 7.0, -7.0]);
        for u in borders.flat_map(|u| [u.next_down(), u, u.next_up()]) {
            let below = edges.partition_point(|edge| *edge <= u);
            let expected = below.saturating_sub(1).min(2 * SIDE_BUCKETS as usize);
            assert_eq!(Buckets::bucket_of(Buckets::place(u)), expected, "{u}");
            assert_eq!(Buckets::place_all(&[u]), [Buckets::place(u)]);
        }
        assert_eq!(Buckets::place(f64::NAN), Buckets::first_place(SIDE_BUCKETS as usize));
    }
}
