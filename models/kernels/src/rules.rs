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

/// The numbers of a [`RuleScores`]: one for each of up to six searches, [`LEAF`] and [`PLACE`].
pub const LANES: usize = 8;
/// The lane of the score that a row adds to its leaf.
pub const LEAF: usize = 6;
/// The lane that names the leaf and the class.
pub const PLACE: usize = 7;
/// The searches that share one pass over the rows.
pub const SEARCHES_PER_PASS: usize = 4;
/// Room for both classes in each leaf.
pub const LEAF_WORDS: usize = 16;

/// The columns that share the loading of a row. Their cells stay in the first cache.
const GROUP: usize = 5;
/// Log-odds beyond which a weight rounds to 0 anyway. Smaller weights could be denormal, and slow.
const MOST_MARGIN: i64 = 40 << SCORE_BITS;

/// What a row adds to a round.
pub type RuleScores = [i32; LANES];

/// A cell of the histograms of one pass. It never straddles two cache lines.
#[derive(Clone, Copy, Default)]
#[repr(align(32))]
pub struct SearchCell(pub [i64; SEARCHES_PER_PASS]);

/// What the scores of a round depend on, besides the rows.
pub struct RuleWeights {
    /// The score at which both classes have the weight 1.
    pub balance: i64,
    /// The factor on the weight of a negative row in each lane, before the limit of 1.
    pub bars: [f64; LANES],
    /// For each pattern, the portion of each lane as a whole number, and the leaf's first word.
    pub portions: Vec<[f64; LANES]>,
}

/// Adds the mark of each row's node to its pattern.
pub fn add_marks(patterns: &mut [u16], nodes: &[u8], marks: &[u16; 256]) {
    for (pattern, node) in patterns.iter_mut().zip(nodes) {
        *pattern += marks[usize::from(*node)];
    }
}

/// Returns what each row adds. No score's magnitude exceeds its portion, and a label other than 0
/// and 1 adds nothing.
#[inline(never)]
pub fn score_rows(
    rule: &RuleWeights,
    scores: &[i64],
    labels: &[u32],
    patterns: &[u16],
) -> Vec<RuleScores> {
    dispatch_score_rows(rule, scores, labels, patterns)
}

#[pulp::with_simd(dispatch_score_rows = pulp::Arch::new())]
#[inline(always)]
#[allow(clippy::cast_possible_truncation, reason = "the lowest bits hold the whole number")]
fn score_with_simd<'a, S: pulp::Simd>(
    _: S,
    rule: &'a RuleWeights,
    scores: &'a [i64],
    labels: &'a [u32],
    patterns: &'a [u16],
) -> Vec<RuleScores> {
    let mut weights = vec![0.0; labels.len()];
    for (weight, (score, label)) in weights.iter_mut().zip(scores.iter().zip(labels)) {
        let above = score.saturating_sub(rule.balance);
        let margin = select_unpredictable(*label == 1, above, above.saturating_neg());
        let full = odds_against(margin.clamp(0, MOST_MARGIN));
        *weight = select_unpredictable(*label <= 1, full, 0.0);
    }
    let bars = [rule.bars, [1.0; LANES]];
    let signs = [from_fn(|lane| if lane < LEAF { -1.0 } else { 1.0 }), [1.0; LANES]];
    let mut rows = vec![[0; LANES]; labels.len()];
    for (row, (weight, (label, pattern))) in
        rows.iter_mut().zip(weights.iter().zip(labels.iter().zip(patterns)))
    {
        let class = usize::from(*label == 1);
        let portions = &rule.portions[usize::from(*pattern)];
        for lane in 0..LANES {
            let share = weight * bars[class][lane];
            let share = if share < 1.0 { share } else { 1.0 };
            let score = share * portions[lane] * signs[class][lane];
            row[lane] = (score + WHOLE).to_bits() as i32;
        }
        row[PLACE] = (portions[PLACE] + WHOLE).to_bits() as i32 + i32::from(*label == 1);
    }
    rows
}

/// Adds each row's score to the word of its leaf and class.
#[inline(never)]
pub fn add_leaves(rows: &[RuleScores], words: &mut [i64; LEAF_WORDS]) {
    dispatch_add_leaves(rows, words);
}

#[pulp::with_simd(dispatch_add_leaves = pulp::Arch::new())]
#[inline(always)]
fn add_leaves_with_simd<'a, S: pulp::Simd>(
    _: S,
    rows: &'a [RuleScores],
    words: &'a mut [i64; LEAF_WORDS],
) {
    let places: [i32; LEAF_WORDS] = from_fn(|place| i32::try_from(place).unwrap_or(0));
    // Scores are below 2^24, so their sums over these rows fit half a word.
    for rows in rows.chunks(64) {
        let mut sums = [0i32; LEAF_WORDS];
        for row in rows {
            for (sum, place) in sums.iter_mut().zip(places) {
                *sum = sum.wrapping_add(row[LEAF] & -i32::from(row[PLACE] == place));
            }
        }
        words.iter_mut().zip(sums).for_each(|(word, sum)| *word += i64::from(sum));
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
/// Euclidean length of at most `limit`. A place is a search, or a class in a leaf.
#[expect(clippy::cast_possible_truncation, reason = "the factor is at most 1")]
#[expect(clippy::cast_sign_loss, reason = "a place is not negative")]
pub fn clip_customers(rows: &mut [RuleScores], customers: &[Vec<usize>], limit: u32) {
    const FACTOR_ONE: i64 = 1 << 30;
    for customer in customers {
        let mut sums = [0i64; LEAF + LEAF_WORDS];
        for row in customer.iter().map(|row| &rows[*row]) {
            sums.iter_mut()
                .zip(&row[..LEAF])
                .for_each(|(sum, score)| *sum += i64::from(score.abs()));
            sums[LEAF + row[PLACE] as usize % LEAF_WORDS] += i64::from(row[LEAF]);
        }
        let squares: f64 = sums.iter().map(|sum| *sum as f64 * *sum as f64).sum();
        // The factor is rounded down, and loses more than the errors of the floating-point numbers add.
        let length = squares.sqrt().max(limit.into());
        let factor = (FACTOR_ONE as f64 * f64::from(limit) / length) as i64 - 1;
        for row in customer {
            for score in &mut rows[*row][..=LEAF] {
                // The division rounds towards 0.
                *score = (i64::from(*score) * factor.max(0) / FACTOR_ONE) as i32;
            }
        }
    }
}
