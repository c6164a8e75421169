//! Estimates the rows of two classes by score from counts with noise, and gives a range for their
//! average precision.
//!
//! Noise in the many empty bins looks like false alerts at the top, so the raw counts give far too
//! low a precision. The estimate assumes that neighbouring bins have similar sizes, and that the
//! odds of a case tend to rise with the score. Metropolis' algorithm (Journal of Chemical Physics,
//! 1953) samples the counts that fit these assumptions and the noise.

use crate::draw::RandomDraws;

/// The widest range of an average precision that is worth a figure.
pub(super) const WIDEST_RANGE: f64 = 0.3;
/// Sweeps over all bins before the first sample, and sweeps that give a sample.
const SWEEPS: [usize; 2] = [300, 1200];
/// Mean and deviation of the rise in log-odds from a bin to the next. Calibrated scores have 0.5.
const RISE: [f64; 2] = [0.45, 0.35];
/// The logarithm of the rows in a bin that is as good as empty.
const EMPTY: f64 = -4.0;
/// Bins beyond the outermost clear count that may still hold rows.
const MARGIN: usize = 4;
/// So few clear bins, as from a model of few trees, show nothing of the order within them.
const FEW_BINS: usize = 6;

/// What the counts of a noisy evaluation most likely were.
pub(super) struct ScoreEstimate {
    /// The rows of the other class by bin, and then those of the positive class.
    pub(super) cells: Vec<i64>,
    pub(super) average_precision: f64,
    /// The 95 % range of the average precision of the same rows without noise and bins.
    pub(super) range: [f64; 2],
}

/// The logarithms of a bin's rows and of its odds.
type Bin = [f64; 2];

fn count_rows([size, odds]: Bin) -> [f64; 2] {
    let (rows, odds) = (libm::exp(size), libm::exp(odds));
    [rows / (1.0 + odds), rows * odds / (1.0 + odds)]
}

/// Returns the negative logarithm of the prior density of two neighbouring bins.
fn weigh_step(lower: Bin, upper: Bin) -> f64 {
    (upper[0] - lower[0]).abs() + ((upper[1] - lower[1] - RISE[0]) / RISE[1]).powi(2) / 2.0
}

/// Returns the average precision if so many neighbouring bins count as one, from bin `skipped` on.
pub(crate) fn measure_precision(bins: &[[f64; 2]], width: usize, skipped: usize) -> f64 {
    let (lowest, rest) = bins.split_at(skipped.min(bins.len()));
    let (mut area, mut cases, mut rows) = (0.0, 0.0, 0.0);
    for group in rest.chunks(width).rev().chain([lowest]).filter(|group| !group.is_empty()) {
        let [others, own] = [0, 1].map(|class| group.iter().map(|bin| bin[class]).sum::<f64>());
        // The integral of the precision over the group, in which cases are spread evenly.
        let share = own / (others + own);
        let lead = if rows > 0.0 { libm::log1p((others + own) / rows) } else { 0.0 };
        area += share * (own + (cases - share * rows) * lead);
        (cases, rows) = (cases + own, rows + others + own);
    }
    area / cases
}

/// Returns the average precision that the `bins` may have lost with the order of their rows.
fn measure_lost_order(bins: &[[f64; 2]], clear_bins: usize) -> f64 {
    let binned = measure_precision(bins, 1, 0);
    if clear_bins <= FEW_BINS {
        let cases_first = bins.iter().flat_map(|[others, own]| [[*others, 0.0], [0.0, *own]]);
        return measure_precision(&Vec::from_iter(cases_first), 1, 0) - binned;
    }
    // Bins of twice the width lose about four times as much.
    let coarse = f64::midpoint(measure_precision(bins, 2, 0), measure_precision(bins, 2, 1));
    (binned - coarse).max(0.0)
}

/// Returns the estimate for `cells` with noise of this `deviation`, unless noise is all they show.
pub(super) fn estimate_scores(cells: &[i64], deviation: f64) -> Option<ScoreEstimate> {
    let (others, own) = cells.split_at(cells.len() / 2);
    let seen = Vec::from_iter(others.iter().zip(own).map(|(a, b)| [*a as f64, *b as f64]));
    let is_clear = |bin: &[f64; 2]| bin[0].max(bin[1]) > 3.0 * deviation;
    let first = seen.iter().position(is_clear)?.saturating_sub(MARGIN);
    let seen = &seen[first..seen.len().min(seen.iter().rposition(is_clear)? + MARGIN + 1)];

    let samples = sample_rows(seen, deviation);
    let mut mean = vec![[0.0; 2]; seen.len()];
    for (sum, bin) in samples.iter().flat_map(|sample| sample.iter().enumerate()) {
        mean[sum] = [0, 1].map(|class| mean[sum][class] + bin[class] / samples.len() as f64);
    }
    let mut found = Vec::from_iter(samples.iter().map(|rows| measure_precision(rows, 1, 0)));
    found.sort_by(f64::total_cmp);
    let [low, middle, high] = [1, 20, 39].map(|part| found[found.len() * part / 40]);
    let lost = measure_lost_order(&mean, seen.iter().filter(|bin| is_clear(bin)).count());
    // The order of the cases within their bins is chance.
    let chance = 0.5 / mean.iter().map(|bin| bin[1]).sum::<f64>().sqrt();

    let mut cells = vec![0; cells.len()];
    for (class, cells) in cells.chunks_mut(own.len()).enumerate() {
        // Rounding the running sum keeps the fractions of many cells.
        let mut sum = 0.0f64;
        for (cell, bin) in cells[first..].iter_mut().zip(&mean) {
            let before = sum.round();
            sum += bin[class];
            #[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
            let rows = (sum.round() - before) as i64;
            *cell = rows;
        }
    }
    let range = [low - chance, high + lost + chance].map(|end| end.clamp(0.0, 1.0));
    Some(ScoreEstimate { cells, average_precision: (middle + lost / 3.0).min(1.0), range })
}

/// Returns samples of the rows in each bin. The seed is fixed, so every reader gets the same figures.
fn sample_rows(seen: &[[f64; 2]], deviation: f64) -> Vec<Vec<[f64; 2]>> {
    let misfit = |bin: Bin, seen: [f64; 2]| {
        let rows = count_rows(bin);
        ((rows[0] - seen[0]).powi(2) + (rows[1] - seen[1]).powi(2)) / (2.0 * deviation * deviation)
    };
    let start = |[others, own]: [f64; 2]| {
        let [others, own] = [others, own].map(|rows| rows.max(deviation / 4.0));
        [libm::log(others + own), libm::log(own / others)]
    };
    let mut bins = Vec::from_iter(seen.iter().copied().map(start));
    let mut misfits = Vec::from_iter(bins.iter().zip(seen).map(|(bin, seen)| misfit(*bin, *seen)));
    let (mut draws, mut samples) = (RandomDraws::new(0, "noisy scores", 0), Vec::new());
    for sweep in 0..SWEEPS[0] + SWEEPS[1] {
        for (at, part) in (0..bins.len()).flat_map(|at| [(at, 0), (at, 1)]) {
            let prior = |bin: Bin| {
                at.checked_sub(1).map_or(0.0, |lower| weigh_step(bins[lower], bin))
                    + bins.get(at + 1).map_or(0.0, |upper| weigh_step(bin, *upper))
            };
            // A large count allows only small steps.
            let [others, own] = seen[at];
            let rows = if part == 0 { others + own } else { others.min(own) };
            let reach = 3.0 * deviation / rows.max([1.0, 3.0][part] * deviation);
            let mut moved = bins[at];
            moved[part] += draws.uniform(-reach, reach);
            let own_misfit = misfit(moved, seen[at]);
            let rise = own_misfit + prior(moved) - misfits[at] - prior(bins[at]);
            if moved[0] > EMPTY && (rise < 0.0 || draws.chance(libm::exp(-rise))) {
                (bins[at], misfits[at]) = (moved, own_misfit);
            }
        }
        if sweep >= SWEEPS[0] && sweep % 4 == 0 {
            samples.push(bins.iter().copied().map(count_rows).collect());
        }
    }
    samples
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The noise of five parties at epsilon 4.
    const DEVIATION: f64 = 6.71;

    /// Returns the noisy counts of rows with so many cases, and their true average precision.
    ///
    /// Seeds differ in how well the scores separate the classes, and in how well they are calibrated. A `spread`
    /// below 1 moves the scores together.
    fn evaluate(cases: usize, spread: f64, seed: u64) -> (Vec<i64>, f64) {
        let mut draws = RandomDraws::new(seed, "evaluation", cases as u64);
        let (gap, shift) = (draws.uniform(1.0, 4.0), draws.uniform(-2.0, 2.0));
        let (slope, hidden) = (spread * gap * draws.uniform(0.5, 1.5), draws.uniform(0.0, 0.3));
        let mut rows = Vec::from_iter((0..30 * cases).map(|row| {
            let stands_out = row < cases && !draws.chance(hidden);
            let mean = if stands_out { gap / 2.0 } else { -gap / 2.0 };
            (slope * draws.normal(mean, 1.0) + shift - 3.4, row < cases)
        }));
        let mut cells = [0.0; 128].map(|_| draws.normal(0.0, DEVIATION));
        for (score, is_case) in &rows {
            let bin = (0..64u8).rfind(|bin| f64::from(*bin) <= 2.0 * (score + 16.0)).unwrap_or(0);
            cells[64 * usize::from(*is_case) + usize::from(bin)] += 1.0;
        }
        rows.sort_by(|a, b| b.0.total_cmp(&a.0));
        let places = (1..).zip(&rows).filter(|(_, row)| row.1).map(|(place, _)| f64::from(place));
        let sum: f64 = (1..).zip(places).map(|(found, place)| f64::from(found) / place).sum();
        #[expect(clippy::cast_possible_truncation, reason = "a count")]
        let cells = cells.map(|rows| rows.round() as i64);
        (cells.into(), sum / cases as f64)
    }

    fn check_ranges(sizes: &[(usize, f64)], seeds: u32) {
        for &(cases, most_width) in sizes {
            let (mut held, mut bias, mut widths) = (0, 0.0, Vec::new());
            for seed in 0..seeds {
                let (cells, truth) = evaluate(cases, 1.0, seed.into());
                let ScoreEstimate { average_precision, range: [low, high], .. } =
                    estimate_scores(&cells, DEVIATION).unwrap();
                held += u32::from((low..=high).contains(&truth) && high - low <= WIDEST_RANGE);
                bias += (average_precision - truth) / f64::from(seeds);
                widths.push(high - low);
            }
            widths.sort_by(f64::total_cmp);
            let width = widths[widths.len() / 2];
            let figures = format!("{cases} cases: {held} held, bias {bias}, width {width}");
            println!("{figures}");
            assert!(
                100 * held >= 85 * seeds && bias.abs() < 0.02 && width <= most_width,
                "{figures}"
            );
        }
    }

    #[test]
    fn the_range_holds_the_true_average_precision_and_the_figure_has_no_bias() {
        check_ranges(&[(5000, 0.1)], 20);
    }

    #[test]
    fn the_range_holds_for_scores_that_lie_close_together() {
        for (spread, seed) in [0.02, 0.05, 0.1].into_iter().cycle().zip(0..12) {
            let (cells, truth) = evaluate(1000, spread, seed);
            let [low, high] = estimate_scores(&cells, DEVIATION).unwrap().range;
            assert!((low..=high).contains(&truth), "seed {seed}: {truth} beyond {low} to {high}");
        }
    }

    #[test]
    fn noise_alone_and_extreme_counts_give_no_wrong_figure() {
        assert!(estimate_scores(&[3; 128], DEVIATION).is_none());
        for count in [i64::MAX, 1 << 40] {
            let found = estimate_scores(&[count; 128], DEVIATION).unwrap();
            assert!((found.average_precision - 0.5).abs() < 0.01, "{}", found.average_precision);
        }
    }

    mod long {
        use super::*;

        #[test]
        fn the_range_holds_the_true_average_precision_and_the_figure_has_no_bias() {
            check_ranges(&[(500, 0.25), (5000, 0.1)], 100);
        }
    }
}
