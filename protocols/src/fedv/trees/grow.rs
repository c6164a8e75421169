//! Draws a tree on a party's own columns without a label, and sets its leaves from noised sums.
//!
//! An owner alternates between two kinds of tree. `docs/spec/vertical.md` gives the values of their leaves.
//!
//! A *general tree* splits every node that is above the maximum depth and has 2 x `min_rows` labelled rows. It takes the first
//! of four random tries that leaves `min_rows` rows on each side. A try draws a column, half of the time uniformly and otherwise
//! by importance. It cuts a number at the quantile 1 / (1 + e^-x), with x uniform within 2 of zero, or within 5 in every second
//! general tree, so that cuts also reach the tails. Missing numbers go left. It cuts a category at the level of a random row.
//!
//! A *single-column tree* cuts one number into at most 12 leaves, or one category into at most 9. It doubles the learning rate,
//! up to 1.
//!
//! From edition 3 on, an owner begins with *surveys*, because random draws seldom hit the few useful columns of a wide table.
//! A survey cuts off both tails of a few columns in turn, or two levels of a category. A tail is one leaf, so it gets the
//! noise only once. A single-column tree then triples the learning rate, and takes the column with the largest *promise*: the
//! gain that its latest survey or single-column tree has left. General trees draw by the square of the importance. With more
//! than 10 columns, fewer than half of both kinds of draws are uniform.
//!
//! A split whose sides have `n_a` and `n_b` rows and the noised sums `G_a` and `G_b` adds
//! `n_a n_b / (n_a + n_b) * ((G_a / n_a - G_b / n_b)^2 - v)` to its column's *importance*, where `v` is the variance of the noise
//! in that difference. Importance decays with each tree. It depends only on opened sums, so it costs no privacy budget.

use core::ops::{Range, RangeInclusive};
use std::collections::BTreeMap;

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::workload::VerticalTrees;

/// Fractional bits of scores and leaf values.
pub const LEAF_BITS: u32 = 30;
/// The score 1.
pub const LEAF_ONE: f64 = (1u64 << LEAF_BITS) as f64;

/// Attempts to split a node.
const TRIES: usize = 4;
/// Rows of a node from which a quantile is taken. Aligned rows are in a pseudorandom order.
const SAMPLE: usize = 2048;
/// Leaves of a tree that cuts a single number.
const NUMBER_LEAVES: u32 = 12;
/// Leaves of a tree that cuts a single category. A path then has at most 8 distinct features.
const LEVEL_LEAVES: u32 = 9;
/// Largest log-odds of a cut's quantile. The trees that cut several columns use these values in turn.
const REACHES: [f64; 2] = [2.0, 5.0];
/// Factor on the learning rate of a tree that cuts a single column.
const SINGLE_RATE: f64 = 2.0;
/// Share of a column's importance that remains after each of the party's trees.
const DECAY: f64 = 0.95;
/// Assumed variance of the true mean residual of a leaf. A leaf shrinks where the noise outweighs it.
const LEAF_VARIANCE: f64 = 0.01;

/// Columns of one survey. A party with few trees takes more, up to the 8 that a path may have.
const SURVEYED_COLUMNS: RangeInclusive<usize> = 4..=8;
/// Share of a node's rows that a survey cuts off.
const TAIL: f64 = 1.0 / NUMBER_LEAVES as f64;
/// Factor on the learning rate of a tree that cuts a single column, after surveys.
const SURVEYED_SINGLE_RATE: f64 = 3.0;
/// Least share of the draws that ignore the importance, after surveys.
const LEAST_UNIFORM_SHARE: f64 = 0.1;
/// Most columns among which half of the draws ignore the importance, after surveys.
const NARROW_COLUMNS: f64 = 10.0;

/// How an owner finds its useful columns.
#[derive(Clone, Copy)]
pub(super) enum ColumnSearch<'a> {
    /// By random draws alone.
    Random,
    /// By surveys in up to half of the owner's `turns`, which follow its `earlier` trees.
    ///
    /// The columns' order follows from the secret `seed`, so that the last authority cannot tell whose leaves it counts.
    Surveys { earlier: usize, turns: usize, seed: &'a [u8; 32] },
}

/// The columns that a tree may cut.
enum TreePlan {
    Mean,
    General { reach: f64, draw: ColumnDraw },
    Single { column: usize, rate_factor: f64 },
    Survey { columns: Vec<usize> },
}

/// How a general tree draws the column of a split.
#[derive(Clone, Copy)]
struct ColumnDraw {
    /// Probability of ignoring the importance.
    uniform_share: f64,
    squares_importance: bool,
}

impl ColumnDraw {
    const RANDOM: Self = Self { uniform_share: 0.5, squares_importance: false };
}

/// A node that waits for its split.
struct OpenNode<'a> {
    place: usize,
    rows: &'a mut [u32],
    /// Number of leaves that it may still have.
    budget: u32,
    /// Number of a survey's cuts that its ancestors have tried.
    tried: usize,
}

/// One column of a party, over the aligned rows.
pub struct TreeColumn {
    /// Whether the values are the numbers of levels.
    pub is_category: bool,
    /// One value per row. A missing number is negative infinity.
    pub values: Zeroizing<Vec<f32>>,
}

/// The question that an inner node asks.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct DrawnSplit {
    pub column: u32,
    /// Whether the level `cut` goes right. Otherwise the numbers from `cut` on go right.
    pub is_level: bool,
    pub cut: f32,
    /// Position of the left child. The right child follows it.
    pub left: u32,
}

impl DrawnSplit {
    #[must_use]
    pub fn goes_right(&self, value: f32) -> bool {
        if self.is_level { value == self.cut } else { value >= self.cut }
    }
}

/// A node of a [`DrawnTree`].
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct DrawnNode {
    pub split: Option<DrawnSplit>,
    /// Number of the tree's labelled rows in this node.
    pub rows: u32,
    /// Value of a leaf, at scale 2^30.
    pub value: i64,
    /// Importance that the split earned.
    pub gain: f64,
}

/// A tree of one party. Children come after their parent.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct DrawnTree {
    pub nodes: Vec<DrawnNode>,
}

impl DrawnTree {
    /// Returns the position of a row's leaf.
    #[must_use]
    pub fn find_leaf(&self, columns: &[TreeColumn], row: usize) -> usize {
        let mut place = 0;
        while let Some(split) = self.nodes.get(place).and_then(|node| node.split.as_ref()) {
            let value = columns.get(split.column as usize).and_then(|own| own.values.get(row));
            place = split.left as usize + usize::from(value.is_some_and(|x| split.goes_right(*x)));
        }
        place
    }
}

/// A tree that waits for the sums of its leaves.
pub struct TreeDraft {
    tree: DrawnTree,
    /// Random name of each leaf, by the position of its node.
    names: Vec<u8>,
    /// Learning rate, or `None` for the first tree of a job, which holds the mean.
    rate: Option<f64>,
    /// Name of the leaf of each aligned row.
    pub leaves: Zeroizing<Vec<u8>>,
}

/// A party's trees so far, and what they score.
pub struct TreeGrower {
    settings: VerticalTrees,
    columns: Vec<TreeColumn>,
    importance: Vec<f64>,
    trees: Vec<DrawnTree>,
    scores: Zeroizing<Vec<i64>>,
}

impl TreeGrower {
    /// Continues from `trees`, over `rows` aligned rows.
    #[must_use]
    pub fn new(
        settings: VerticalTrees,
        columns: Vec<TreeColumn>,
        rows: usize,
        trees: Vec<DrawnTree>,
    ) -> Self {
        let (importance, scores) = (vec![0.0; columns.len()], Zeroizing::new(vec![0; rows]));
        let mut grower = Self { settings, columns, importance, trees: Vec::new(), scores };
        for tree in trees {
            for (row, score) in grower.scores.iter_mut().enumerate() {
                *score += tree
                    .nodes
                    .get(tree.find_leaf(&grower.columns, row))
                    .map_or(0, |leaf| leaf.value);
            }
            grower.remember(tree);
        }
        grower
    }

    #[must_use]
    pub fn columns(&self) -> &[TreeColumn] {
        &self.columns
    }

    #[must_use]
    pub fn trees(&self) -> &[DrawnTree] {
        &self.trees
    }

    /// Returns the party's own score of each aligned row, at scale 2^30.
    #[must_use]
    pub fn scores(&self) -> &[i64] {
        &self.scores
    }

    /// Draws the job's tree `number` on `rows`, which must be ascending.
    #[must_use]
    pub fn draw(&self, number: u32, rows: Vec<u32>, rng: &mut ChaCha20Rng) -> TreeDraft {
        self.draw_by(ColumnSearch::Random, number, rows, rng)
    }

    fn plan_tree(&self, search: ColumnSearch<'_>, number: u32, rng: &mut ChaCha20Rng) -> TreePlan {
        let turn = self.trees.len();
        let width = self.columns.len();
        if number == 0 || width == 0 {
            return TreePlan::Mean;
        }
        let is_single = turn % 2 == 1;
        let reach = if turn / 2 % 2 == 1 { REACHES[1] } else { REACHES[0] };
        let ColumnSearch::Surveys { earlier, turns, seed } = search else {
            let draw = ColumnDraw::RANDOM;
            return match is_single {
                true => TreePlan::Single {
                    column: self.draw_column(draw, rng),
                    rate_factor: SINGLE_RATE,
                },
                false => TreePlan::General { reach, draw },
            };
        };

        let most_surveys = (turns / 2).max(1);
        let each =
            width.div_ceil(most_surveys).clamp(*SURVEYED_COLUMNS.start(), *SURVEYED_COLUMNS.end());
        // Each column takes two leaves.
        let each = each.min(((1 << self.settings.depth) - 1) / 2).max(1);
        let surveys = earlier..earlier + width.div_ceil(each).min(most_surveys);
        if surveys.contains(&turn) {
            let mut order = Vec::from_iter(0..width);
            shuffle(&mut order, &mut ChaCha20Rng::from_seed(*seed));
            let columns = order.into_iter().skip((turn - earlier) * each).take(each).collect();
            return TreePlan::Survey { columns };
        }
        let mut uniform_share = ColumnDraw::RANDOM.uniform_share;
        // Columns that no survey has reached are found only by chance.
        if surveys.len() * each >= width {
            let share = uniform_share * NARROW_COLUMNS / width as f64;
            uniform_share = share.clamp(LEAST_UNIFORM_SHARE, uniform_share);
        }
        if !is_single {
            let draw = ColumnDraw { uniform_share, squares_importance: true };
            return TreePlan::General { reach, draw };
        }
        let column = match uniform(rng) < uniform_share {
            true => below(rng, width),
            false => self.find_promising_column(&surveys),
        };
        TreePlan::Single { column, rate_factor: SURVEYED_SINGLE_RATE }
    }

    /// Returns the column with the largest promise. The trees of the turns in `surveys` are surveys.
    fn find_promising_column(&self, surveys: &Range<usize>) -> usize {
        let mut promises = vec![0.0; self.columns.len()];
        for (turn, tree) in self.trees.iter().enumerate() {
            let rate_factor = match turn {
                _ if surveys.contains(&turn) => 1.0,
                _ if turn % 2 == 1 => SURVEYED_SINGLE_RATE,
                _ => continue,
            };
            let unfitted = 1.0 - self.scale_rate(rate_factor);
            let mut gains = BTreeMap::<u32, Vec<f64>>::new();
            for node in &tree.nodes {
                if let Some(split) = node.split {
                    gains.entry(split.column).or_default().push(node.gain);
                }
            }
            for (column, mut gains) in gains {
                // A survey has two splits of a column, and further ones would mostly add chance.
                gains.sort_by(|a, b| b.total_cmp(a));
                if let Some(promise) = promises.get_mut(column as usize) {
                    *promise = gains.iter().take(2).sum::<f64>() * unfitted * unfitted;
                }
            }
        }
        let best = promises.iter().enumerate().max_by(|(_, a), (_, b)| a.total_cmp(b));
        best.map_or(0, |(column, _)| column)
    }

    fn scale_rate(&self, factor: f64) -> f64 {
        (factor * self.settings.learning_rate).min(1.0)
    }

    /// As [`TreeGrower::draw`], with the `search` of the job's edition.
    pub(super) fn draw_by(
        &self,
        search: ColumnSearch<'_>,
        number: u32,
        mut rows: Vec<u32>,
        rng: &mut ChaCha20Rng,
    ) -> TreeDraft {
        let most = 1u32 << self.settings.depth;
        let plan = self.plan_tree(search, number, rng);
        let budget = match &plan {
            TreePlan::Mean => 1,
            TreePlan::Single { column, .. } => match self.columns.get(*column) {
                Some(column) if column.is_category => most.min(LEVEL_LEAVES),
                _ => most.min(NUMBER_LEAVES),
            },
            TreePlan::General { .. } | TreePlan::Survey { .. } => most,
        };
        let mut nodes = vec![DrawnNode::default()];
        let (mut values, mut spare) = (Zeroizing::new(Vec::with_capacity(rows.len())), Vec::new());
        let mut waiting = vec![OpenNode { place: 0, rows: &mut rows, budget, tried: 0 }];
        // The position of each row's leaf, or 0 where it is not known.
        let mut places = Zeroizing::new(vec![0u16; self.scores.len()]);
        while let Some(OpenNode { place, rows, budget, mut tried }) = waiting.pop() {
            let left = count(nodes.len());
            let tries = match &plan {
                _ if budget <= 1 || rows.len() / 2 < self.settings.min_rows as usize => 0,
                TreePlan::Survey { columns } => (2 * columns.len()).saturating_sub(tried),
                _ => TRIES,
            };
            let split = (0..tries).find_map(|_| {
                let (column, quantile) = match &plan {
                    TreePlan::Mean => return None,
                    TreePlan::Single { column, .. } => {
                        (*column, f64::from(budget / 2) / f64::from(budget))
                    }
                    TreePlan::General { reach, draw } => (
                        self.draw_column(*draw, rng),
                        1.0 / (1.0 + libm::exp(reach * (2.0 * uniform(rng) - 1.0))),
                    ),
                    TreePlan::Survey { columns } => {
                        let column = *columns.get(tried / 2)?;
                        // With few rows, the usual tail would be too small for a leaf.
                        let least = 1.25 * f64::from(self.settings.min_rows) / rows.len() as f64;
                        let tail = least.clamp(TAIL, 0.5);
                        let quantile = if tried % 2 == 0 { tail } else { 1.0 - tail };
                        tried += 1;
                        (column, quantile)
                    }
                };
                let own = self.columns.get(column)?;
                let read = |row: &u32| own.values.get(*row as usize).copied();
                values.clear();
                values.extend(rows.iter().map(|row| read(row).unwrap_or(f32::NEG_INFINITY)));
                let cut = self.find_cut(&values, own.is_category, quantile, rng)?;
                Some(DrawnSplit { column: count(column), is_level: own.is_category, cut, left })
            });
            if let Some(node) = nodes.get_mut(place) {
                *node = DrawnNode { split, rows: count(rows.len()), ..DrawnNode::default() };
            }
            let Some(split) = split else {
                for row in rows.iter() {
                    if let Some(own) = places.get_mut(*row as usize) {
                        *own = u16::try_from(place).unwrap_or(0);
                    }
                }
                continue;
            };
            let (all, middle) = (rows.len(), partition(&split, rows, &values, &mut spare));
            let share = match plan {
                TreePlan::Single { .. } if split.is_level => budget - 1,
                TreePlan::Single { .. } => {
                    count((budget as usize * middle + all / 2) / all).clamp(1, budget - 1)
                }
                // A side with less than a quarter of the rows is a tail, and stays a leaf.
                TreePlan::Survey { .. } if middle * 4 < all => 1,
                TreePlan::Survey { .. } if (all - middle) * 4 < all => budget - 1,
                _ => budget / 2,
            };
            let (first, second) = rows.split_at_mut(middle);
            waiting.extend([
                OpenNode { place: nodes.len(), rows: first, budget: share, tried },
                OpenNode { place: nodes.len() + 1, rows: second, budget: budget - share, tried },
            ]);
            nodes.extend([DrawnNode::default(); 2]);
        }
        let mut free: Vec<u8> = (0..=u8::MAX).take(most as usize).collect();
        shuffle(&mut free, rng);
        let name =
            |node: &DrawnNode| if node.split.is_none() { free.pop().unwrap_or(0) } else { 0 };
        let names: Vec<u8> = nodes.iter().map(name).collect();
        let tree = DrawnTree { nodes };
        let leaf = |(row, place): (usize, &u16)| {
            let place =
                if *place == 0 { tree.find_leaf(&self.columns, row) } else { usize::from(*place) };
            names.get(place).copied().unwrap_or(0)
        };
        let leaves = Zeroizing::new(places.iter().enumerate().map(leaf).collect());
        let factor = match plan {
            TreePlan::Single { rate_factor, .. } => rate_factor,
            _ => 1.0,
        };
        let rate = (number > 0).then_some(self.scale_rate(factor));
        TreeDraft { tree, names, rate, leaves }
    }

    /// Draws a column, uniformly or by importance.
    fn draw_column(&self, draw: ColumnDraw, rng: &mut ChaCha20Rng) -> usize {
        let weigh = |importance: &f64| {
            let weight = importance.max(0.0);
            if draw.squares_importance { weight * weight } else { weight }
        };
        let total: f64 = self.importance.iter().map(weigh).sum();
        if total <= 0.0 || uniform(rng) < draw.uniform_share {
            return below(rng, self.columns.len());
        }
        let mut rest = uniform(rng) * total;
        let is_reached = |importance: &f64| {
            rest -= weigh(importance);
            rest < 0.0
        };
        self.importance.iter().position(is_reached).unwrap_or(0)
    }

    /// Returns a cut near a quantile of a node's `values`, or the level of a random row, if both sides have enough rows.
    fn find_cut(
        &self,
        values: &[f32],
        is_category: bool,
        quantile: f64,
        rng: &mut ChaCha20Rng,
    ) -> Option<f32> {
        let (rows, least) = (values.len(), self.settings.min_rows as usize);
        let fits = |side: usize| side >= least && rows - side >= least;
        if is_category {
            let level = *values.get(below(rng, rows))?;
            return fits(values.iter().filter(|value| **value == level).count()).then_some(level);
        }
        let mut sample = Zeroizing::new(values.get(..SAMPLE).unwrap_or(values).to_vec());
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of a length"
        )]
        let place = ((quantile * sample.len() as f64) as usize).min(sample.len().checked_sub(1)?);
        let pivot = *sample.select_nth_unstable_by(place, f32::total_cmp).1;
        let less = values.iter().filter(|value| **value < pivot).count();
        let more = values.iter().filter(|value| **value > pivot).count();
        // Rows that equal the pivot go to the side that keeps the split closer to the quantile.
        let miss = |side: usize| (side as f64 - quantile * rows as f64).abs();
        let sides =
            [(less, false), (rows - more, true)].into_iter().filter(|(side, _)| fits(*side));
        let (_, is_pivot_left) = sides.min_by(|a, b| miss(a.0).total_cmp(&miss(b.0)))?;
        if !is_pivot_left {
            return Some(pivot);
        }
        let larger = values.iter().map(|value| if *value > pivot { *value } else { f32::MAX });
        Some(larger.fold(f32::MAX, |next, value| if value < next { value } else { next }))
    }

    /// Sets the leaves from the `sums` of their residuals, by leaf name, and adds the tree. `sigma` is the standard
    /// deviation of the noise in one sum.
    pub fn grow(&mut self, draft: TreeDraft, sums: &[f64], sigma: f64) {
        let TreeDraft { mut tree, names, rate, leaves } = draft;
        let mut values = [0i64; 256];
        // Each entry is a node's sum, its rows, and the variance of the noise in the sum.
        let mut totals = vec![[0.0f64; 3]; tree.nodes.len()];
        for (place, (node, name)) in tree.nodes.iter_mut().zip(&names).enumerate().rev() {
            let (rows, name) = (f64::from(node.rows.max(1)), usize::from(*name));
            let total = if let Some(split) = node.split {
                let child = |side: u32| {
                    totals.get((split.left + side) as usize).copied().unwrap_or_default()
                };
                let ([sum_a, a, noise_a], [sum_b, b, noise_b]) = (child(0), child(1));
                let (gap, noise) = (sum_a / a - sum_b / b, noise_a / (a * a) + noise_b / (b * b));
                node.gain = a * b / (a + b) * (gap * gap - noise);
                [sum_a + sum_b, rows, noise_a + noise_b]
            } else {
                let sum = sums.get(name).copied().unwrap_or(0.0);
                let divisor = damp_rows(&self.settings, sigma, rows);
                let value = rate.map_or(sum / rows, |rate| rate * sum / divisor);
                #[expect(clippy::cast_possible_truncation, reason = "at most 2^30")]
                let value = (value.clamp(-1.0, 1.0) * LEAF_ONE).round_ties_even() as i64;
                node.value = value;
                if let Some(own) = values.get_mut(name) {
                    *own = value;
                }
                [sum, rows, sigma * sigma]
            };
            if let Some(own) = totals.get_mut(place) {
                *own = total;
            }
        }
        for (score, leaf) in self.scores.iter_mut().zip(leaves.iter()) {
            *score += values.get(usize::from(*leaf)).copied().unwrap_or(0);
        }
        self.remember(tree);
    }

    fn remember(&mut self, tree: DrawnTree) {
        self.importance.iter_mut().for_each(|own| *own *= DECAY);
        for node in &tree.nodes {
            if let Some(own) =
                node.split.and_then(|split| self.importance.get_mut(split.column as usize))
            {
                *own += node.gain;
            }
        }
        self.trees.push(tree);
    }
}

/// Moves the rows that go left to the front, keeps the order on both sides, and returns their number.
///
/// `values` holds each of these rows' value in the split's column.
fn partition(split: &DrawnSplit, rows: &mut [u32], values: &[f32], spare: &mut Vec<u32>) -> usize {
    spare.resize(spare.len().max(rows.len()), 0);
    let (mut left, mut right) = (0, 0);
    for (place, value) in values.iter().enumerate() {
        let row = rows.get(place).copied().unwrap_or(0);
        let goes_right = split.goes_right(*value);
        // Both places are written, because a branch on the side would be unpredictable.
        if let (Some(first), Some(second)) = (rows.get_mut(left), spare.get_mut(right)) {
            (*first, *second) = (row, row);
        }
        left += usize::from(!goes_right);
        right += usize::from(goes_right);
    }
    rows.iter_mut().skip(left).zip(spare.iter()).for_each(|(row, moved)| *row = *moved);
    left
}

/// Returns the divisor of the sum of a leaf with `rows` rows. It exceeds `rows`, so that the leaf shrinks.
fn damp_rows(settings: &VerticalTrees, sigma: f64, rows: f64) -> f64 {
    rows + (settings.l2 + sigma * sigma / (LEAF_VARIANCE * rows))
}

/// Returns how many leaves a node of `rows` rows gets in a typical drawn tree. A leaf counts as far as it is not shrunk.
///
/// Two fixed cuts replace the random one.
fn count_leaves(trees: &VerticalTrees, sigma: f64, rows: f64, (levels, reach): (u32, f64)) -> f64 {
    let sides = [0.25, 0.75].map(|x| rows / (1.0 + libm::exp(reach * x)));
    let cuts = sides.iter().filter(|side| levels > 0 && **side >= f64::from(trees.min_rows));
    let below = |rows: f64| count_leaves(trees, sigma, rows, (levels - 1, reach));
    let counts: Vec<f64> = cuts.map(|side| below(*side) + below(rows - side)).collect();
    if counts.is_empty() {
        return rows / damp_rows(trees, sigma, rows);
    }
    counts.iter().sum::<f64>() / counts.len() as f64
}

/// Estimates the degrees of freedom of an average tree on `rows` rows: its leaves, weighted by shrinkage and learning rate.
///
/// `sigma` is the standard deviation of the noise in a leaf's sum.
#[must_use]
pub fn estimate_tree_fit(trees: &VerticalTrees, sigma: f64, rows: f64) -> f64 {
    let drawn = REACHES.map(|reach| count_leaves(trees, sigma, rows, (trees.depth, reach)));
    let most = f64::from((1u32 << trees.depth).min(NUMBER_LEAVES));
    let quantiles = (rows / f64::from(trees.min_rows)).clamp(1.0, most);
    let single = quantiles * count_leaves(trees, sigma, rows / quantiles, (0, 0.0));
    // Every second tree cuts a single column.
    trees.learning_rate * ((drawn[0] + drawn[1]) / 4.0 + SINGLE_RATE * single / 2.0)
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn uniform(rng: &mut ChaCha20Rng) -> f64 {
    f64::from(rng.next_u32()) / 4_294_967_296.0
}

/// Returns a uniform number below `bound`, by Lemire's multiplication with rejection.
fn below(rng: &mut ChaCha20Rng, bound: usize) -> usize {
    let bound = u64::from(count(bound).max(1));
    loop {
        let product = u64::from(rng.next_u32()) * bound;
        let low = product & u64::from(u32::MAX);
        if low >= bound || low >= (1 << 32) % bound {
            return usize::try_from(product >> 32).unwrap_or(0);
        }
    }
}

/// Shuffles by the method of Fisher and Yates.
pub(super) fn shuffle<T>(items: &mut [T], rng: &mut ChaCha20Rng) {
    for last in (1..items.len()).rev() {
        items.swap(last, below(rng, last + 1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_gets_the_leaf_to_which_the_splits_lead() {
        const ROWS: usize = 3000;
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let draw_values = |(levels, is_category): (usize, bool)| {
            let values: Vec<f32> = (0..ROWS).map(|_| below(&mut rng, levels) as f32).collect();
            TreeColumn { is_category, values: Zeroizing::new(values) }
        };
        let columns = Vec::from([(100_000, false), (5, false), (4, true)].map(draw_values));
        let mut grower = TreeGrower::new(VerticalTrees::default(), columns, ROWS, Vec::new());
        for number in 0..12 {
            // Every third row is not one of the tree's.
            let rows: Vec<u32> = (0..count(ROWS)).filter(|row| row % 3 > 0).collect();
            let draft = grower.draw(number, rows, &mut rng);
            assert!(number % 2 == 1 || (draft.tree.nodes.len() > 1) == (number > 0));
            let mut sizes = vec![0u32; draft.tree.nodes.len()];
            for (row, name) in draft.leaves.iter().enumerate() {
                let place = draft.tree.find_leaf(grower.columns(), row);
                assert_eq!(*name, draft.names[place]);
                sizes[place] += u32::from(row % 3 > 0);
            }
            for (node, size) in draft.tree.nodes.iter().zip(sizes) {
                assert!(node.split.is_some() || (node.rows == size && size >= 20));
            }
            grower.grow(draft, &[], 0.0);
        }
    }

    /// Lets a party with 40 columns grow 24 trees on labels that follow the upper tail of the last column.
    fn grow_wide(restarts: bool) -> Vec<DrawnTree> {
        const ROWS: usize = 4000;
        let make_grower = |trees| {
            let mut rng = ChaCha20Rng::seed_from_u64(1);
            let draw_column = |_| {
                let values: Vec<f32> = (0..ROWS).map(|_| below(&mut rng, 1000) as f32).collect();
                TreeColumn { is_category: false, values: Zeroizing::new(values) }
            };
            TreeGrower::new(
                VerticalTrees::default(),
                (0..40).map(draw_column).collect(),
                ROWS,
                trees,
            )
        };
        let mut grower = make_grower(Vec::new());
        let mut rng = ChaCha20Rng::seed_from_u64(2);
        for number in 1..=24 {
            let search = ColumnSearch::Surveys { earlier: 0, turns: 24, seed: &[7; 32] };
            let draft = grower.draw_by(search, number, (0..count(ROWS)).collect(), &mut rng);
            let mut sums = [0.0; 64];
            for (row, leaf) in draft.leaves.iter().enumerate() {
                let label = f64::from(grower.columns[39].values[row] > 900.0);
                sums[usize::from(*leaf)] += label - 0.1 - grower.scores[row] as f64 / LEAF_ONE;
            }
            grower.grow(draft, &sums, 0.0);
            if restarts && number == 14 {
                grower = make_grower(grower.trees);
            }
        }
        grower.trees
    }

    fn list_columns(tree: &DrawnTree) -> Vec<u32> {
        tree.nodes.iter().filter_map(|node| Some(node.split?.column)).collect()
    }

    #[test]
    fn surveys_try_every_column_and_the_next_single_column_tree_takes_the_useful_one() {
        let trees = grow_wide(false);
        let mut surveyed = Vec::from_iter(trees[..10].iter().flat_map(list_columns));
        assert!(!surveyed.is_sorted());
        surveyed.sort_unstable();
        assert_eq!(surveyed, Vec::from_iter((0..40).flat_map(|column| [column; 2])));
        assert_eq!(list_columns(&trees[11]), [39; 11]);
    }

    #[test]
    fn a_restarted_party_goes_on_with_the_same_trees() {
        assert!(grow_wide(true) == grow_wide(false));
    }
}
