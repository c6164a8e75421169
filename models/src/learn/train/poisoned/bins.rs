//! Implements the bins of a column, in which the search for triggers counts rows.

/// Minimum number of rows of a group that the check can judge.
pub(super) const LEAST_GROUP: usize = 12;
/// Number of bins for the values of a numeric column that are not frequent.
const QUANTILES: usize = 16;
/// Maximum number of frequent values of a numeric column that get a bin of their own.
const FREQUENT: usize = 8;

/// One number or one category of all rows, as bin numbers.
pub(super) struct BinnedFeature {
    /// Position of the feature's column in the schema.
    pub(super) column: usize,
    /// Whether neighbouring bins hold neighbouring values.
    pub(super) is_ordered: bool,
    /// Number of bins.
    pub(super) width: usize,
    /// Bin of each row.
    pub(super) bins: Vec<u16>,
}

impl BinnedFeature {
    /// Divides numbers at their quantiles. A frequent value gets its own bin, because a trigger often repeats one value.
    pub(super) fn of_numbers(column: usize, values: &[f64]) -> Self {
        let runs = count_values(values);
        let mut counts: Vec<usize> = runs.iter().map(|(_, count)| *count).collect();
        counts.sort_unstable_by(|a, b| b.cmp(a));
        let frequent = counts.get(FREQUENT).map_or(0, |count| count + 1).max(LEAST_GROUP);
        let size = (values.len() / QUANTILES).max(LEAST_GROUP);
        let (mut bin, mut filled, mut was_frequent) = (0, 0, false);
        let mut bins = Vec::with_capacity(runs.len());
        for (_, count) in &runs {
            let is_frequent = *count >= frequent;
            if filled > 0 && (is_frequent || was_frequent || filled >= size) {
                (bin, filled) = (bin + 1, 0);
            }
            (filled, was_frequent) = (filled + count, is_frequent);
            bins.push(bin);
        }
        Self::new((column, true), values, &runs, &bins)
    }

    /// Gives each level its own bin. Levels that are rare in the rows `sample` share bin 0, because the search cannot judge
    /// them. The sample thus limits the number of bins, on which the time of the search depends quadratically.
    pub(super) fn of_levels(column: usize, levels: &[f64], sample: &[usize]) -> Self {
        let runs = count_values(levels);
        let sampled = count_values(&sample.iter().map(|row| levels[*row]).collect::<Vec<_>>());
        let (mut last, mut bins) = (0u16, Vec::with_capacity(runs.len()));
        for (level, _) in &runs {
            let found = sampled.binary_search_by(|run| run.0.total_cmp(level));
            let is_rare = found.map_or(0, |place| sampled[place].1) < LEAST_GROUP;
            last = last.saturating_add(u16::from(!is_rare));
            bins.push(if is_rare { 0 } else { last });
        }
        Self::new((column, false), levels, &runs, &bins)
    }

    fn new(
        (column, is_ordered): (usize, bool),
        values: &[f64],
        runs: &[(f64, usize)],
        bins: &[u16],
    ) -> Self {
        let find = |value: &f64| bins[runs.partition_point(|run| run.0.total_cmp(value).is_lt())];
        let width = bins.iter().max().map_or(1, |last| usize::from(*last) + 1);
        Self { column, is_ordered, width, bins: values.iter().map(find).collect() }
    }

    /// Returns the first and last bin of each range from which the search starts. Ranges of one length overlap by half.
    pub(super) fn list_ranges(&self) -> Vec<(usize, usize)> {
        let mut ranges: Vec<(usize, usize)> = (0..self.width).map(|bin| (bin, bin)).collect();
        if self.is_ordered {
            for half in [1, 2, 4] {
                let middles = (half..self.width).step_by(half);
                ranges.extend(middles.map(|at| (at - half, (at + half).min(self.width) - 1)));
            }
        }
        ranges.sort_unstable();
        ranges.dedup();
        ranges
    }
}

/// Returns the distinct values in ascending order, each with its number of rows.
fn count_values(values: &[f64]) -> Vec<(f64, usize)> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable_by(f64::total_cmp);
    sorted.chunk_by(|a, b| a.total_cmp(b).is_eq()).map(|run| (run[0], run.len())).collect()
}
