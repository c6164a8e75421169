//! Scores the rows of a block in a round of private rules, and adds them up.
//!
//! # Security
//! Every row takes the same steps in every search and leaf, with zeros where it has no portion. So the
//! time does not depend on which rules the rows meet.

use core::array::from_fn;
use core::cell::Cell;
use core::hint::select_unpredictable;

use crate::column::BinnedColumn;
use crate::histogram::SPARE_CELLS;
use crate::slopes::{SCORE_BITS, WHOLE, odds_against};

/// The numbers of a [`RuleScores`]: one for each of up to six searches, and two for the [`LEAF`].
pub const LANES: usize = 8;
/// The lane of the negative word that a row adds to its leaf. The positive word follows.
pub const LEAF: usize = 6;
/// The lowest bits of a row's *pattern*, which number its leaf. Each further bit says whether it meets the rule of a search.
pub const LEAF_BITS: u32 = 3;
/// The searches that share one pass over the rows.
pub const SEARCHES_PER_PASS: usize = 4;
/// Room for both classes in each leaf.
pub const LEAF_WORDS: usize = 16;

/// The columns that share the loading of a row. Their cells stay in the first cache.
const GROUP: usize = 5;
/// Log-odds beyond which a weight rounds to 0 anyway. Smaller weights could be denormal, and slow.
const MOST_MARGIN: i64 = 40 << SCORE_BITS;

/// A track's share of a row is a multiple of the reciprocal of this number.
const SHARE_STEPS: f64 = 32768.0;

/// What a row adds to one track of a round.
pub type RuleScores = [i32; LANES];

/// A cell of the histograms of one pass. It never straddles two cache lines.
#[derive(Clone, Copy, Default)]
#[repr(align(32))]
pub struct SearchCell(pub [i64; SEARCHES_PER_PASS]);

/// What the scores of a track depend on, besides the rows.
#[derive(Default)]
pub struct TrackWeights {
    /// The slope of each lane for positive residuals.
    pub above: [f64; LANES],
    /// The same for negative ones.
    pub below: [f64; LANES],
    pub offsets: [f64; LANES],
    /// The class whose residual each lane reads.
    pub outputs: [usize; LANES],
    /// For each pattern, the portion of each lane as a whole number.
    pub portions: Vec<[f64; LANES]>,
    /// For each pattern, the sum of the squares of its claims. It is below 2^19.
    pub squares: Vec<f64>,
}

/// What each row adds to one track, and its pattern there.
#[derive(Default)]
pub struct TrackRows {
    pub scores: Vec<RuleScores>,
    pub patterns: Vec<u16>,
}

/// What the rows of a block bring to all tracks.
#[derive(Clone, Copy)]
pub struct RowResiduals<'a> {
    /// Of each row and output, from -1 to 1.
    pub residuals: &'a [f64],
    /// Of each row, from 0 to 1.
    pub weights: &'a [f64],
    /// The sum of each row's [squares](TrackWeights::squares) over all tracks.
    pub squares: &'a [f64],
}

/// Adds the mark of each row's node to its pattern.
pub fn add_marks(patterns: &mut [u16], nodes: &[u8], marks: &[u16; 256]) {
    for (pattern, node) in patterns.iter_mut().zip(nodes) {
        *pattern += marks[usize::from(*node)];
    }
}

/// Returns the residual of each row of two classes, which both weigh 1 at the score `balance`.
#[inline(never)]
pub fn weigh_two_classes(balance: i64, scores: &[i64], labels: &[u32]) -> Vec<f64> {
    dispatch_weigh_two_classes(balance, scores, labels)
}

#[pulp::with_simd(dispatch_weigh_two_classes = pulp::Arch::new())]
#[inline(always)]
fn weigh_two_classes_with_simd<'a, S: pulp::Simd>(
    _: S,
    balance: i64,
    scores: &'a [i64],
    labels: &'a [u32],
) -> Vec<f64> {
    let mut residuals = vec![0.0; labels.len()];
    for (residual, (score, label)) in residuals.iter_mut().zip(scores.iter().zip(labels)) {
        let above = score.saturating_sub(balance);
        let margin = select_unpredictable(*label == 1, above, above.saturating_neg());
        let weight = odds_against(margin.clamp(0, MOST_MARGIN));
        *residual = select_unpredictable(*label == 1, weight, -weight);
    }
    residuals
}

/// Returns the residual of each row in each class against the others. `starts` are added to each row's scores.
#[inline(never)]
pub fn weigh_classes(starts: &[i64], scores: &[i64], labels: &[u32]) -> Vec<f64> {
    let mut residuals = vec![0.0; scores.len()];
    let rows = residuals.chunks_exact_mut(starts.len()).zip(scores.chunks_exact(starts.len()));
    for ((parts, scores), label) in rows.zip(labels) {
        let scores = scores.iter().zip(starts).map(|(score, start)| score.saturating_add(*start));
        let highest = scores.clone().fold(i64::MIN, i64::max);
        for (part, score) in parts.iter_mut().zip(scores) {
            *part = odds_against(highest.saturating_sub(score).min(MOST_MARGIN));
        }
        let all: f64 = parts.iter().sum();
        for (class, part) in (0..).zip(parts) {
            let odds = *part / (all - *part).max(1e-20);
            *part = select_unpredictable(*label == class, 1.0 / odds, -odds).clamp(-1.0, 1.0);
        }
    }
    residuals
}

/// Returns the factor on a track's portions, rounded down. The squares of a row's factors add up to at most 1.
///
/// # Security
/// Both sums are whole numbers below 2^20. So the root is a whole number of steps, or too far from one to be rounded up to it.
#[inline(always)]
fn find_share(own_squares: f64, all_squares: f64) -> f64 {
    let all_squares = if all_squares > 1.0 { all_squares } else { 1.0 };
    (own_squares * (SHARE_STEPS * SHARE_STEPS) / all_squares).sqrt().floor() / SHARE_STEPS
}

/// Returns what each row adds to a track. No score's magnitude exceeds its portion, and neither does the sum of a leaf's words.
#[inline(never)]
pub fn score_rows(
    track: &TrackWeights,
    rows: RowResiduals<'_>,
    patterns: &[u16],
) -> Vec<RuleScores> {
    dispatch_score_rows(track, rows, patterns)
}

#[pulp::with_simd(dispatch_score_rows = pulp::Arch::new())]
#[inline(always)]
fn score_with_simd<'a, S: pulp::Simd>(
    _: S,
    track: &'a TrackWeights,
    rows: RowResiduals<'a>,
    patterns: &'a [u16],
) -> Vec<RuleScores> {
    let mut shares = Vec::from_iter(patterns.iter().map(|own| track.squares[usize::from(*own)]));
    for (share, all) in shares.iter_mut().zip(rows.squares) {
        *share = find_share(*share, *all);
    }
    let mut scores = vec![[0; LANES]; patterns.len()];
    let outputs = rows.residuals.len() / patterns.len().max(1);
    for (row, (own, pattern)) in scores.iter_mut().zip(patterns).enumerate() {
        let residuals = match outputs {
            1 => [rows.residuals[row]; LANES],
            _ => track.outputs.map(|output| rows.residuals[row * outputs + output]),
        };
        let portions = &track.portions[usize::from(*pattern)];
        *own = score_row(track, &residuals, rows.weights[row], portions, shares[row]);
    }
    scores
}

#[inline(always)]
#[allow(clippy::cast_possible_truncation, reason = "the lowest bits hold the whole number")]
fn score_row(
    track: &TrackWeights,
    residuals: &[f64; LANES],
    weight: f64,
    portions: &[f64; LANES],
    share: f64,
) -> RuleScores {
    let mut scores = [0; LANES];
    for lane in 0..LANES {
        let residual = residuals[lane];
        let slope = select_unpredictable(residual > 0.0, track.above[lane], track.below[lane]);
        let part = residual * slope + track.offsets[lane];
        let part = if part < 1.0 { part } else { 1.0 };
        let part = if part > -1.0 { part } else { -1.0 };
        let portion = (portions[lane] * share).floor();
        scores[lane] = (part * weight * portion + WHOLE).to_bits() as i32;
    }
    // Both words of a numeric target could have been rounded up.
    let portion = (portions[LEAF] * share) as i32;
    scores[LEAF] = scores[LEAF].min(portion - scores[LEAF + 1]);
    scores
}

#[inline(always)]
const fn find_leaf(pattern: u16) -> u16 {
    pattern % (1 << LEAF_BITS)
}

/// Adds each row's two words to those of its leaf.
#[inline(never)]
pub fn add_leaves(rows: &[RuleScores], patterns: &[u16], words: &mut [i64; LEAF_WORDS]) {
    dispatch_add_leaves(rows, patterns, words);
}

#[pulp::with_simd(dispatch_add_leaves = pulp::Arch::new())]
#[inline(always)]
fn add_leaves_with_simd<'a, S: pulp::Simd>(
    _: S,
    rows: &'a [RuleScores],
    patterns: &'a [u16],
    words: &'a mut [i64; LEAF_WORDS],
) {
    const LEAVES: [i32; LEAF_WORDS / 2] = [0, 1, 2, 3, 4, 5, 6, 7];
    // Scores are below 2^24, so their sums over these rows fit half a word.
    for (rows, patterns) in rows.chunks(64).zip(patterns.chunks(64)) {
        let mut sums = [[0i32; LEAF_WORDS / 2]; 2];
        for (row, pattern) in rows.iter().zip(patterns) {
            let own = i32::from(find_leaf(*pattern));
            for (class, sums) in sums.iter_mut().enumerate() {
                for (sum, leaf) in sums.iter_mut().zip(LEAVES) {
                    *sum = sum.wrapping_add(row[LEAF + class] & -i32::from(own == leaf));
                }
            }
        }
        for (place, word) in words.iter_mut().enumerate() {
            *word += i64::from(sums[place % 2][place / 2]);
        }
    }
}

/// Adds the scores in the lanes of one `pass` to each row's cell of each column. A column's cells begin at
/// its place in `starts`, and [`SPARE_CELLS`] follow the last one.
#[inline(never)]
pub fn add_searches(
    rows: &[RuleScores],
    pass: usize,
    columns: &[BinnedColumn],
    starts: &[usize],
    cells: &mut [SearchCell],
) {
    dispatch_add_searches(rows, pass, columns, starts, cells);
}

#[pulp::with_simd(dispatch_add_searches = pulp::Arch::new())]
#[inline(always)]
fn add_searches_with_simd<'a, S: pulp::Simd>(
    _: S,
    rows: &'a [RuleScores],
    pass: usize,
    columns: &'a [BinnedColumn],
    starts: &'a [usize],
    cells: &'a mut [SearchCell],
) {
    let cells = Cell::from_mut(cells).as_slice_of_cells();
    let mut narrow = Vec::new();
    for (column, start) in columns.iter().zip(starts) {
        match column {
            BinnedColumn::Narrow(bins) => {
                narrow.extend(
                    cells[*start..].first_chunk().map(|cells| NarrowColumn { bins, cells }),
                );
            }
            BinnedColumn::Wide(bins) => {
                for (row, bin) in rows.iter().zip(bins) {
                    add_to(&cells[start + usize::from(*bin)], widen(row, pass));
                }
            }
        }
    }
    let (groups, rest) = narrow.as_chunks::<GROUP>();
    for group in groups {
        add_group(rows, pass, group);
    }
    for column in rest.as_chunks::<1>().0 {
        add_group(rows, pass, column);
    }
}

/// A column whose every byte names one of its `cells`, without a bounds check.
struct NarrowColumn<'a> {
    bins: &'a [u8],
    cells: &'a [Cell<SearchCell>; SPARE_CELLS],
}

#[inline(always)]
fn add_group<const N: usize>(rows: &[RuleScores], pass: usize, group: &[NarrowColumn<'_>; N]) {
    let bins: [&[u8]; N] = from_fn(|column| &group[column].bins[..rows.len()]);
    let cells: [_; N] = from_fn(|column| group[column].cells);
    for (number, row) in rows.iter().enumerate() {
        let scores = widen(row, pass);
        for column in 0..N {
            add_to(&cells[column][usize::from(bins[column][number])], scores);
        }
    }
}

#[inline(always)]
fn widen(row: &RuleScores, pass: usize) -> [i64; SEARCHES_PER_PASS] {
    let lanes: [i32; SEARCHES_PER_PASS] = row.as_chunks().0[pass % 2];
    [lanes[0].into(), lanes[1].into(), lanes[2].into(), lanes[3].into()]
}

#[inline(always)]
fn add_to(cell: &Cell<SearchCell>, scores: [i64; SEARCHES_PER_PASS]) {
    cell.set(SearchCell(crate::histogram::add(cell.get().0, scores)));
}

/// Scales down the scores of each customer's rows, until the sums of their magnitudes by place have a
/// Euclidean length of at most `limit`. A place is a search, or a word of a leaf, on any of the `tracks`.
#[expect(clippy::cast_possible_truncation, reason = "the factor is at most 1")]
pub fn clip_customers(tracks: &mut [TrackRows], customers: &[Vec<usize>], limit: u32) {
    const FACTOR_ONE: i64 = 1 << 30;
    for customer in customers {
        let squares: f64 = tracks.iter().map(|track| square_places(track, customer)).sum();
        // The factor is rounded down, and loses more than the errors of the floating-point numbers add.
        let length = squares.sqrt().max(limit.into());
        let factor = (FACTOR_ONE as f64 * f64::from(limit) / length) as i64 - 1;
        for track in &mut *tracks {
            for row in customer {
                for score in &mut track.scores[*row] {
                    // The division rounds towards 0.
                    *score = (i64::from(*score) * factor.max(0) / FACTOR_ONE) as i32;
                }
            }
        }
    }
}

/// Returns the sum of the squares of what some `rows` add to each place of a track.
fn square_places(track: &TrackRows, rows: &[usize]) -> f64 {
    let mut sums = [0i64; LEAF + LEAF_WORDS];
    for row in rows {
        let first_word = 2 * usize::from(find_leaf(track.patterns[*row]));
        for (lane, score) in track.scores[*row].iter().enumerate() {
            sums[if lane < LEAF { lane } else { first_word + lane }] += i64::from(score.abs());
        }
    }
    sums.iter().map(|sum| *sum as f64 * *sum as f64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_the_root_in_whole_numbers() {
        // Claims are even, so their squares are multiples of 4.
        let sums = || (0..2000u32).chain((0..1 << 17).step_by(499)).map(|quarter| 4 * quarter);
        for (own, other) in sums().flat_map(|own| sums().map(move |other| (own, other))) {
            let steps = ((u64::from(own) << 30) / u64::from(own + other).max(1)).isqrt();
            assert_eq!(find_share(own.into(), (own + other).into()) * SHARE_STEPS, steps as f64);
        }
    }
}
