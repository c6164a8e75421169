//! Implements the bins and the initial score of private trees.
//!
//! Each of three rounds counts the rows in a few cells of every numeric column, because this noise
//! would drown the many cells of [sealed trees](super::noisy_bins). The next cuts lie at quantiles
//! whose log-odds are evenly spaced, so they are dense in the tails, where rare cases tend to lie. A numeric target
//! is counted like one more column.

use super::noisy_bins::{GRID, MISSING_CUT, ROUNDS, count_numbers, remove_noise};
use super::splits::round_leaf;
use super::{Boost, BoostSpec, Buckets};

/// Cells of a numeric column. One more word counts its missing values.
pub const PRIVATE_CELLS: usize = 33;
/// What a row adds to the count of its class, which must be more precise than a cell.
pub const CLASS_WEIGHT: u32 = 4;
/// The least and the largest log-odds of the outermost cuts.
const TAILS: [f64; 2] = [3.4, 6.5];
/// The most log-odds that a cell counts as when rules space their cuts, after each round. Otherwise a
/// value that many rows share would take most cuts.
const CELL_CAPS: [f64; ROUNDS as usize] = [f64::INFINITY, 1.0, 0.5];
/// Cases times the root of rho / 2 below which no joint model has beaten a bank's own. At epsilon 4,
/// these are about 1,000 cases.
const LEAST_SIGNAL: f64 = 400.0;
/// The deviations of the noise whose rows each tail of a numeric target is clipped by. Noise in a far cell would
/// otherwise decide its moments.
const CLIPPED_DEVIATIONS: f64 = 4.0;
/// The least and the largest share of the rows in such a tail.
const CLIPPED_SHARES: [f64; 2] = [0.002, 0.25];
/// The quantiles from which a numeric target's moments follow.
const QUANTILES: u32 = 500;

/// Returns the rows of the rarer class that a training of so many `rounds` needs.
pub(crate) fn count_needed_cases(multiplier: f64, rounds: u32) -> f64 {
    LEAST_SIGNAL * 2.0 * multiplier / f64::from(rounds).sqrt()
}

/// Returns the numeric columns, and one more for a numeric target.
fn count_columns(spec: &BoostSpec) -> u64 {
    count_numbers(spec) + u64::from(spec.real.is_some())
}

/// Returns the words of a round: the counts of each numeric column, and in round 0 of each class.
pub(super) fn count_words(spec: &BoostSpec, round: u32) -> u64 {
    let classes = if round == 0 { spec.schema.classes.len() as u64 } else { 0 };
    count_columns(spec) * (PRIVATE_CELLS as u64 + 1) + classes
}

impl BoostSpec {
    /// Returns the sum of the squares of what one row adds to the words of a round of counts.
    pub(crate) fn square_counts(&self, round: u32) -> u64 {
        let has_classes = round == 0 && self.real.is_none();
        count_columns(self) + if has_classes { CLASS_WEIGHT.pow(2).into() } else { 0 }
    }
}

/// Returns the cuts of the first round.
pub(super) fn make_grid() -> Vec<u32> {
    let cut = |cell: usize| find_place(&[], &[1.0], cell as f64 / PRIVATE_CELLS as f64);
    (1..PRIVATE_CELLS).map(cut).collect()
}

/// Returns the place below which a weight of `wanted` lies, as if it were even within each cell.
fn find_place(cuts: &[u32], weights: &[f64], mut wanted: f64) -> u32 {
    let mut start = 0;
    for (end, weight) in cuts.iter().copied().chain([MISSING_CUT]).zip(weights) {
        if wanted < *weight {
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a share")]
            let within = (f64::from(end - start) * wanted / weight) as u32;
            start += within;
            break;
        }
        (start, wanted) = (end, wanted - weight);
    }
    (start / GRID * GRID).clamp(GRID, MISSING_CUT - GRID)
}

/// Returns the log-odds of the cuts between so many `bins`, from -`tail` to `tail`. They are evenly
/// spaced, except that a cell of these `weights` counts as at most `cap`.
fn space_capped(weights: &[f64], tail: f64, cap: f64, bins: usize) -> Vec<f64> {
    let all: f64 = weights.iter().sum();
    let mut below = 0.0;
    let mut ends = vec![-tail];
    for weight in weights {
        below += weight;
        ends.push(libm::log(below / (all - below).max(0.0)).clamp(-tail, tail));
    }
    let spans =
        Vec::from_iter(ends.iter().zip(ends.iter().skip(1)).map(|(start, end)| *start..*end));
    let length: f64 = spans.iter().map(|span| (span.end - span.start).min(cap)).sum();
    let find_odds = |cut: usize| {
        let mut rest = length * cut as f64 / (bins - 2).max(1) as f64;
        for span in &spans {
            let width = span.end - span.start;
            if rest < width.min(cap) {
                return span.start + width * rest / width.min(cap);
            }
            rest -= width.min(cap);
        }
        tail
    };
    (0..bins.saturating_sub(1)).map(find_odds).collect()
}

/// Returns the rows of the negative and the positive class, given the words of round 0.
pub(crate) fn read_classes(words: &[i64]) -> [f64; 2] {
    let counts = words.last_chunk().copied().unwrap_or_default();
    counts.map(|count: i64| count.max(0) as f64 / f64::from(CLASS_WEIGHT))
}

/// Returns the initial score and the [marks](Boost::read_target_marks) of classes, given the words of round 0.
fn judge_classes(spec: &BoostSpec, words: &[i64], deviation: f64) -> (i64, Vec<u32>) {
    let least = deviation / f64::from(CLASS_WEIGHT);
    if spec.outputs() > 1 {
        let counts = words.iter().skip(words.len().saturating_sub(spec.outputs()));
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a cast saturates"
        )]
        let count_rows = |count: &i64| (*count as f64 / f64::from(CLASS_WEIGHT)).max(least) as u32;
        return (0, counts.map(count_rows).collect());
    }
    let [negative, positive] = read_classes(words).map(|rows| rows.max(least));
    let base = round_leaf(libm::log(positive / negative) + spec.find_sampling_shift());
    // The deviation is that of three shares' noise.
    let multiplier = deviation / (3.0 * spec.square_counts(0) as f64).sqrt();
    let needed = count_needed_cases(multiplier, spec.growing_rounds());
    (base, vec![(negative.min(positive) < needed).into()])
}

/// Returns the same of a numeric target, given its last `cells` and the `counts` in them.
fn judge_number(cells: &[u32], counts: &[i64], deviation: f64) -> (i64, Vec<u32>) {
    let counts = remove_noise(counts.get(..=cells.len()).unwrap_or(counts));
    let weights = Vec::from_iter(counts.into_iter().map(|rows| rows as f64 + 1e-3));
    let all: f64 = weights.iter().sum();
    let tail = (CLIPPED_DEVIATIONS * deviation / all).clamp(CLIPPED_SHARES[0], CLIPPED_SHARES[1]);
    // The outermost cells reach the ends of the range, however close their rows are to the next cut.
    let (lowest, highest) = (cells.first().unwrap_or(&0), cells.last().unwrap_or(&MISSING_CUT));
    let find_value = |step: u32| {
        let share = ((f64::from(step) + 0.5) / f64::from(QUANTILES)).clamp(tail, 1.0 - tail);
        Buckets::value_at(find_place(cells, &weights, share * all).max(*lowest).min(*highest))
    };
    let values = Vec::from_iter((0..QUANTILES).map(find_value));
    let mean = values.iter().sum::<f64>() / f64::from(QUANTILES);
    let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
    #[expect(clippy::cast_possible_truncation, reason = "an estimate")]
    let spread = (squares / f64::from(QUANTILES)).sqrt() as f32;
    // A score counts halves of the range.
    (round_leaf(mean / 2.0), vec![spread.to_bits()])
}

/// Sets the cuts and the initial score of `next`, from the open words of the round before it.
pub(super) fn refine(spec: &BoostSpec, next: &mut Boost, words: &[i64], deviation: f64) {
    let (deviation, is_last) = (deviation.max(0.5), next.round == ROUNDS);
    let columns = usize::try_from(count_columns(spec)).unwrap_or(0);
    let mut columns =
        Vec::from_iter(words.as_chunks::<{ PRIVATE_CELLS + 1 }>().0.iter().take(columns));
    let target = match spec.real {
        None => (next.round == 1).then(|| judge_classes(spec, words, deviation)),
        Some(_) => {
            let counted = next.cuts.pop_if(|_| is_last).zip(columns.pop_if(|_| is_last));
            counted.map(|(cells, counts)| judge_number(&cells, counts, deviation))
        }
    };
    if let Some((base, marks)) = target {
        next.base = base;
        next.cuts.extend(spec.has_rules().then_some(marks));
    }
    let cap = CELL_CAPS.get(next.round as usize - 1).copied().filter(|_| spec.has_rules());
    // A cell below this count is probably empty.
    let least = if is_last { deviation } else { 2.0 * deviation };
    let weigh =
        |count: &i64| deviation / 20.0 + if *count as f64 > least { *count as f64 } else { 0.0 };
    let mut medians = Vec::new();
    for (cuts, counts) in next.cuts.iter_mut().zip(columns) {
        let [counts @ .., missing] = counts;
        let weights = Vec::from_iter(counts.iter().take(cuts.len() + 1).map(weigh));
        let (cells, all) = (core::mem::take(cuts), weights.iter().sum::<f64>());
        let has_missing = is_last && *missing as f64 >= 3.0 * deviation;
        let bins =
            if is_last { spec.bins as usize - usize::from(has_missing) } else { PRIVATE_CELLS };
        let tail = libm::log(all / (2.0 * deviation)).clamp(TAILS[0], TAILS[1]);
        let space = |cut| tail * (2.0 * cut as f64 - bins as f64) / (bins - 2).max(1) as f64;
        let odds = match cap {
            Some(cap) => space_capped(&weights, tail, cap, bins),
            None => (1..bins).map(space).collect(),
        };
        cuts.extend(
            odds.iter().map(|odds| find_place(&cells, &weights, all / (1.0 + libm::exp(-odds)))),
        );
        cuts.dedup();
        let median = find_place(&cells, &weights, all / 2.0);
        medians.push(u32::try_from(cuts.partition_point(|cut| *cut <= median)).unwrap_or(0));
        cuts.extend(has_missing.then_some(MISSING_CUT));
    }
    if is_last {
        // Rules have kept the marks of their target after the cuts.
        medians.extend(next.cuts.pop_if(|_| spec.has_rules()).into_iter().flatten());
        next.cuts.push(medians);
    }
}
