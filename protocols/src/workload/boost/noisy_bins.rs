//! Implements the bins of sealed trees, from counts that ignore the class and carry noise.
//!
//! Each of three rounds counts the rows in 256 cells of every numeric column. The first cells are a public grid, and later ones are
//! narrow where the previous round found rows. Noise is removed from the cumulative counts, where it is small beside the rows.
//!
//! Trees with noise in their values also keep *landmarks*: the bin of each numeric column's median, and then a numeric target's
//! reach, or whether the rarer class has many rows. [`Boost`] is released and gains no field, so the landmarks follow its cuts.

use super::blur::{REACH_CELLS, choose_reach, has_many_cases};
use super::count_noise::{CountNoise, count_draws};
use super::{Boost, BoostSpec, Buckets, SCORE_BITS, SIDE_BUCKETS};

/// Number of rounds that count cells.
pub(super) const ROUNDS: u32 = 3;
/// Cells of a numeric column. One more word counts its missing values.
pub const SKETCH_CELLS: usize = 256;
/// The last cut of a column with missing values. It lies beyond all values, so it separates the missing ones.
#[expect(clippy::cast_possible_truncation, reason = "1,389 buckets")]
pub(super) const MISSING_CUT: u32 = (Buckets::COUNT as u32) << 16;
/// Places between two cuts, at least. A cut much closer to a value could fall on its other side in single precision.
pub(super) const GRID: u32 = 128;
/// Eighths by which the wanted number of bins may exceed the limit.
const SPARE_STEPS: u32 = 16;
/// New cuts within one cell from which the cell counts as crowded.
const CROWDED: usize = 16;
/// Most that a count can be. Opened words are limited to it, so that no sum of them overflows.
const MOST_COUNT: i64 = 1 << 33;

pub(super) fn count_numbers(spec: &BoostSpec) -> u64 {
    spec.features().filter(Option::is_none).count() as u64
}

/// Returns the words of a round: the counts of each numeric column, and in round 0 the rows of each class. A numeric target has its
/// rows and their sum, and in the last round the cells of its reach.
pub(super) fn count_words(spec: &BoostSpec, round: u32) -> u64 {
    let of_target = match round {
        0 if spec.real.is_some() => 2,
        0 => spec.schema.classes.len(),
        _ if round + 1 == ROUNDS && spec.has_reach() => REACH_CELLS,
        _ => 0,
    };
    count_numbers(spec) * (SKETCH_CELLS as u64 + 1) + of_target as u64
}

/// Returns the cuts of the first round.
pub(super) fn even_grid() -> Vec<u32> {
    divide(&[], &[1], false)
}

/// Returns counts that are not negative and have nearly the same cumulative sums: the mean of the least monotone function above
/// these sums and the greatest one below them.
#[must_use]
pub fn remove_noise(counts: &[i64]) -> Vec<i64> {
    let add = |sum: &mut i64, count: &i64| {
        *sum += (*count).clamp(-MOST_COUNT, MOST_COUNT);
        Some(*sum)
    };
    let mut sums: Vec<i64> = counts.iter().scan(0, add).collect();
    let total = sums.last().map_or(0, |total| (*total).max(0));
    let (mut lower, mut least) = (sums.clone(), total);
    for sum in lower.iter_mut().rev() {
        least = least.min(*sum).max(0);
        *sum = least;
    }
    let (mut greatest, mut before) = (0, 0);
    for (sum, lower) in sums.iter_mut().zip(lower) {
        greatest = greatest.max(*sum).min(total);
        let middle = i64::midpoint(greatest, lower);
        *sum = middle - core::mem::replace(&mut before, middle);
    }
    sums
}

/// Returns cuts that divide the weight of the cells between `cuts` evenly, as if it were even within a cell.
///
/// With `is_fine`, the bucket around the centre keeps all its places, so that small values stay apart in a range that a far-off
/// code has widened.
fn divide(cuts: &[u32], weights: &[i64], is_fine: bool) -> Vec<u32> {
    let (all, cells) = (weights.iter().sum::<i64>(), SKETCH_CELLS.cast_signed() as i64);
    let (mut found, mut start, mut below, mut next) = (Vec::new(), 0, 0, 1);
    for (end, weight) in cuts.iter().copied().chain([MISSING_CUT]).zip(weights) {
        let first = found.len();
        while next < cells && next * all < (below + weight) * cells {
            let within = i128::from(end - start) * i128::from(next * all - below * cells)
                / i128::from(weight * cells);
            let place = start + u32::try_from(within).unwrap_or(0);
            let is_central = is_fine && Buckets::bucket_of(place) == SIDE_BUCKETS as usize;
            found.push(if is_central { place } else { place / GRID * GRID });
            next += 1;
        }
        // Otherwise the rows at either end of a crowded cell would share their next cell with the emptiness beyond it.
        if let Some([low, .., high]) =
            found.get_mut(first..).filter(|own| is_fine && own.len() >= CROWDED)
        {
            (*low, *high) = (start.max(GRID).min(*low), end.min(MISSING_CUT - GRID).max(*high));
        }
        (start, below) = (end, below + weight);
    }
    found.dedup();
    found
}

/// Divides each cell into so many `parts`, where its neighbours show that its rows are spread over it.
fn subdivide(cuts: &[u32], counts: &[i64], parts: u32) -> (Vec<u32>, Vec<i64>) {
    let (mut finer, mut rows) = (Vec::new(), Vec::from_iter(counts.first().copied()));
    for (&[start, end], &[before, own, after]) in cuts.array_windows().zip(counts.array_windows()) {
        let is_spread = own <= 2 * before.min(after) && end - start >= parts * GRID;
        let parts = if is_spread { parts } else { 1 };
        finer.push(start);
        finer.extend((1..parts).map(|part| (start + (end - start) / parts * part) / GRID * GRID));
        let below = |part: u32| own * i64::from(part) / i64::from(parts);
        rows.extend((0..parts).map(|part| below(part + 1) - below(part)));
    }
    finer.extend(cuts.last());
    rows.extend(counts.last().filter(|_| !cuts.is_empty()));
    (finer, rows)
}

/// Returns the cuts between the bins, which are some of the cuts between the cells.
///
/// Bins are narrower towards both ends, where a rare class tends to lie. A value that many rows share counts as little more than a
/// bin, so that it leaves the other bins to the other values.
fn choose(cuts: &[u32], counts: &[i64], bins: u32, least_rows: i64) -> Vec<u32> {
    let rows: i64 = counts.iter().sum();
    let mut most = rows;
    for _ in 0..16 {
        most = (2 * counts.iter().map(|count| most.min(*count)).sum::<i64>() / i64::from(bins))
            .max(least_rows);
    }
    let all = counts.iter().map(|count| most.min(*count)).sum::<i64>() as f64;
    let wanted = |cut: u32| {
        let even = f64::from(cut) / f64::from(bins);
        all * even * even * (3.0 - 2.0 * even)
    };
    let (mut found, mut next, mut weight, mut below, mut at_last_cut) = (Vec::new(), 1, 0, 0, 0);
    for ((cut, count), following) in cuts.iter().zip(counts).zip(counts.iter().skip(1)) {
        (weight, below) = (weight + most.min(*count), below + count);
        let reached = (weight + most.min(*following) / 2) as f64;
        if next < bins
            && reached >= wanted(next)
            && (below - at_last_cut).min(rows - below) >= least_rows
        {
            found.push(*cut);
            at_last_cut = below;
            next = (next + 1..bins).find(|cut| wanted(*cut) > reached).unwrap_or(bins);
        }
    }
    found
}

/// Returns the bin that holds the median, given the `cells` that were counted.
fn find_middle_bin(cuts: &[u32], (cells, counts): (&[u32], &[i64])) -> u32 {
    let (rows, mut below) = (counts.iter().sum::<i64>(), 0);
    let ends = cells.iter().zip(counts).take_while(|(_, count)| {
        below += **count;
        2 * below < rows
    });
    let bin = ends.last().map_or(0, |(start, _)| cuts.partition_point(|cut| cut <= start));
    u32::try_from(bin).unwrap_or(0)
}

/// Returns the score that every row begins with.
fn find_base(spec: &BoostSpec, totals: &[i64], deviation: f64) -> i64 {
    let rows = |count: i64| (count.min(MOST_COUNT) as f64).max(deviation / 2.0);
    let score = match (totals, spec.real) {
        ([count, sum], Some(_)) => (*sum as f64 / rows(*count)).clamp(-1.0, 1.0) / 2.0,
        ([first, second], None) => {
            // Each class is counted in units of its largest weight, so that the same noise hides a row.
            let units = spec.schema.most_weight_of(1) / spec.schema.most_weight_of(0);
            libm::log(units * rows(*second) / rows(*first)) + spec.shift(1)
        }
        _ => 0.0,
    };
    #[expect(clippy::cast_possible_truncation, reason = "a logarithm of a ratio of counts")]
    let fixed = (score * (1u64 << SCORE_BITS) as f64).round_ties_even() as i64;
    fixed
}

/// Sets the cuts and the initial score of `next`, from the open words of the round before it.
pub(super) fn refine(spec: &BoostSpec, next: &mut Boost, words: &[i64]) {
    let draws = count_draws(spec);
    let deviation = CountNoise::of_draws(spec, draws).sketch.isqrt().cast_signed();
    let (counts, totals) = words.split_at(words.len().min(next.cuts.len() * (SKETCH_CELLS + 1)));
    if next.round == 1 {
        next.base = find_base(spec, totals, deviation as f64);
    }
    let (mut landmarks, mut rows) = (Vec::new(), 0);
    for (cuts, counts) in next.cuts.iter_mut().zip(counts.as_chunks::<{ SKETCH_CELLS + 1 }>().0) {
        let [counts @ .., missing] = counts;
        let counts = remove_noise(counts.get(..=cuts.len()).unwrap_or(counts));
        if next.round == ROUNDS {
            let has_missing = *missing >= 3 * deviation;
            let bins = spec.bins - u32::from(has_missing);
            let parts = if spec.is_blurred() { (bins >> SKETCH_CELLS.ilog2()) + 1 } else { 1 };
            let (cells, counts) = subdivide(cuts, &counts, parts);
            // The rows of a bin grow with the deviation, or more noise would pass for rows.
            let least_rows =
                i64::from(spec.min_rows).pow(2).saturating_mul(draws.cast_signed() / 2).isqrt();
            let choose = |bins| choose(&cells, &counts, bins, least_rows);
            // Fine bins are narrower than some cells, and asking for more bins puts the spare ones to use.
            let larger = (1..=SPARE_STEPS).rev().filter(|_| spec.is_blurred());
            let mut finer = larger.map(|step| choose(bins + step * bins / 8));
            *cuts = finer.find(|own| own.len() < bins as usize).unwrap_or_else(|| choose(bins));
            rows = counts.iter().sum::<i64>().saturating_add(*missing);
            landmarks.push(find_middle_bin(cuts, (&cells, &counts)));
            cuts.extend(has_missing.then_some(MISSING_CUT));
        } else if counts.iter().any(|count| *count > 0) {
            // Square roots keep cells in the tails, and beside a value that most rows share.
            let weights: Vec<i64> = counts.iter().map(|count| (count << 8).isqrt()).collect();
            *cuts = divide(cuts, &weights, spec.is_blurred());
        }
    }
    if next.round == ROUNDS && spec.is_blurred() {
        landmarks.push(match spec.has_reach() {
            true => choose_reach(totals, deviation),
            false => has_many_cases(spec, next.base, rows).into(),
        });
        next.cuts.push(landmarks);
    }
}

impl BoostSpec {
    pub(super) const fn has_landmarks(&self) -> bool {
        self.is_blurred() || self.is_private()
    }
}

impl Boost {
    /// Returns the landmarks, once the sketches have found them.
    pub(super) fn read_landmarks(&self, spec: &BoostSpec) -> Option<&[u32]> {
        self.cuts.get(usize::try_from(count_numbers(spec)).ok()?).map(Vec::as_slice)
    }

    /// Returns the cuts of the numeric columns, or `None` if the landmarks do not suit `spec`.
    pub(super) fn read_column_cuts(&self, spec: &BoostSpec) -> Option<&[Vec<u32>]> {
        if !(spec.has_landmarks() && spec.sketch) {
            return Some(&self.cuts);
        }
        let (landmarks, cuts) = self.cuts.split_last()?;
        let marks = if spec.has_rules() { spec.outputs() } else { spec.is_blurred().into() };
        (landmarks.len() == cuts.len() + marks).then_some(cuts)
    }

    /// Returns the landmarks of private rules that follow the medians: whether two classes have few cases, the rows of more
    /// classes, or the bits of a number's deviation.
    pub(super) fn read_target_marks(&self, spec: &BoostSpec) -> &[u32] {
        let medians = usize::try_from(count_numbers(spec)).unwrap_or(usize::MAX);
        self.read_landmarks(spec).and_then(|own| own.get(medians..)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::dp::{DiscreteGaussian, Ratio};
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::workload::{Column, ColumnKind, Schema};

    fn one_column() -> BoostSpec {
        let columns = vec![Column {
            name: "x".into(),
            kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
        }];
        BoostSpec::default_for(Schema {
            columns,
            target: "t".into(),
            classes: vec!["0".into(), "1".into()],
        })
        .into_sealed()
    }

    /// Returns the cuts of a column with these values, after three rounds with the servers' noise.
    fn find_cuts(spec: &BoostSpec, values: &[f64], missing: i64) -> Vec<u32> {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let noise = DiscreteGaussian::new(Ratio::above(144.0, 0).unwrap()).unwrap();
        let mut boost = Boost::new(spec);
        for round in 0..ROUNDS {
            let mut words = vec![0; usize::try_from(count_words(spec, round)).unwrap()];
            for value in values {
                words[boost.cuts[0].partition_point(|cut| *cut <= Buckets::place(*value))] += 1;
            }
            words[SKETCH_CELLS] = missing;
            noise.add_to(&mut rng, &mut words);
            boost.round += 1;
            refine(spec, &mut boost, &words);
        }
        boost.cuts.remove(0)
    }

    fn count_bins(cuts: &[u32], values: &[f64]) -> Vec<usize> {
        let mut rows = vec![0; cuts.len() + 1];
        values.iter().for_each(|value| {
            rows[cuts.partition_point(|cut| *cut <= Buckets::place(*value))] += 1
        });
        rows.into_iter().filter(|rows| *rows > 0).collect()
    }

    #[test]
    fn every_year_has_a_bin_although_the_range_begins_at_0() {
        let years: Vec<f64> = (0..3000).map(|row| f64::from(2015 + row % 10) / 2048.0).collect();
        let cuts = find_cuts(&one_column(), &years, 0);
        assert_eq!(count_bins(&cuts, &years), [300; 10]);
        assert!(cuts.len() < 20 && !cuts.contains(&MISSING_CUT), "{cuts:?}");
    }

    #[test]
    fn a_value_that_most_rows_share_leaves_the_other_bins_to_the_rest() {
        let value = |row: u32| if row.is_multiple_of(20) { f64::from(row) / 1e5 } else { 0.0 };
        let values: Vec<f64> = (0..100_000).map(value).collect();
        let cuts = find_cuts(&one_column(), &values, 100);
        assert!(count_bins(&cuts, &values).len() >= 40 && cuts.len() < 64, "{cuts:?}");
        assert_eq!(cuts.last(), Some(&MISSING_CUT));
    }

    #[test]
    fn a_narrow_table_has_more_bins_than_cells_where_values_are_spread() {
        let spec = one_column().with_sealed_defaults();
        let spread = Vec::from_iter((0..50_000).map(|row| f64::from(row) / 1e5));
        let bins = count_bins(&find_cuts(&spec, &spread, 0), &spread);
        assert!(bins.len() > 750 && bins.iter().all(|rows| *rows < 250), "{bins:?}");
        let ages = Vec::from_iter((0..50_000).map(|row| f64::from(18 + row % 50) / 128.0));
        assert!(find_cuts(&spec, &ages, 0).len() < 100);
    }

    #[test]
    fn any_words_give_ordered_cuts() {
        let mut rng = ChaCha20Rng::seed_from_u64(2);
        for (shift, bins) in (0..64).flat_map(|shift| [(shift, 64), (shift, 1000)]) {
            let spec = BoostSpec { bins, ..one_column() };
            let mut boost = Boost::new(&spec);
            for _ in 0..ROUNDS {
                let words: Vec<i64> =
                    (0..SKETCH_CELLS + 3).map(|_| rng.next_u64().cast_signed() >> shift).collect();
                boost.round += 1;
                refine(&spec, &mut boost, &words);
                assert!(boost.cuts[0].is_sorted_by(|a, b| a < b) && boost.cuts[0].len() < 1000);
            }
            assert!(boost.has_sound(&spec, &[]), "{boost:?}");
        }
    }
}
