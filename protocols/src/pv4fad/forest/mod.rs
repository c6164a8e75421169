//! The forest without its cryptography. Its counts are integers, so training under encryption equals it
//! bit for bit.
//!
//! The network draws random trees from public ranges, without data. Every split is on a column of the
//! network; what the banks know is the last split of each tree, below its leaves. Leaf and label of a
//! row are known to the network, the class of a row to the two banks together.
//!
//! # Classes and bits
//! A bank finds one of three severities at its side of a payment (see [`Severity`]). The class of a
//! payment is the greater one of its two sides. Each side is sent as [`BITS`] thermometer bits:
//!
//! | severity | bit 0, at least soft | bit 1, at least hard |
//! |---|---|---|
//! | clean | 0 | 0 |
//! | soft | 1 | 0 |
//! | hard | 1 | 1 |
//!
//! The OR of the two sides, bit by bit, is the thermometer of the greater severity.
//!
//! # Cells
//! For each tree, leaf, label and bit one count is opened: of the payments in that leaf with that label
//! whose bit is 1 ([`PaymentsForest::cell`] is its place). The counts where the bit is 0 are the network's own
//! totals minus these. So a payment adds 1 to at most [`BITS`] cells of each tree, and replacing the
//! severity of one account, which counts in at most K payments, moves the opened counts by at most
//! K sqrt(2 T) in the Euclidean norm, for T trees and two bits ([`PaymentsForest::sensitivity_squared`]).
//!
//! # Source
//! Random decision trees with private leaf counts, as in PV4FAD (arXiv 2310.19304); classes, tables and
//! the shrinking of leaf scores are our own.

pub(crate) mod lifts;
mod pooled;
mod scores;

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};

pub use pooled::{Pool, PooledRule};
pub use scores::{LeafScores, Prior};

/// Bits that a side of a payment is sent as.
pub const BITS: usize = 2;

/// Classes of a payment.
pub const CLASSES: usize = BITS + 1;

/// Values of the label: 0 normal, 1 anomalous.
pub const LABELS: usize = 2;

/// Fractional bits of scores, which are probabilities.
pub const SCORE_BITS: u32 = 32;

/// The score 1.
pub const ONE: u64 = 1 << SCORE_BITS;

/// Fractional bits of the prior's weight.
pub const WEIGHT_BITS: u32 = 8;

/// Most trees.
pub const MAX_TREES: u32 = 1024;
/// Most splits between a root and a leaf.
pub const MAX_DEPTH: u32 = 12;
/// Most columns of the network.
pub const MAX_COLUMNS: usize = 256;
/// Most opened counts.
pub const MAX_CELLS: u64 = 1 << 22;

/// What a bank finds at its side of a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Severity {
    /// Nothing.
    Clean,
    /// A sign that is common among normal payments, too.
    Soft,
    /// A sign that normal payments hardly ever have.
    Hard,
}

impl Severity {
    /// All of them, in order.
    pub const ALL: [Self; CLASSES] = [Self::Clean, Self::Soft, Self::Hard];

    /// Its number, below [`CLASSES`].
    #[must_use]
    pub const fn class(self) -> usize {
        self as usize
    }

    /// Its thermometer bits.
    #[must_use]
    pub const fn bits(self) -> [bool; BITS] {
        [self.class() >= 1, self.class() >= 2]
    }
}

/// Why a forest was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ForestError {
    /// More or fewer trees, levels, columns or cells than allowed.
    #[error("{what} must be within 1 to {most}")]
    Size {
        /// What there are too many or too few of.
        what: &'static str,
        /// The most that is allowed.
        most: u64,
    },
    /// A column that cannot be split: its range has fewer than two values, or no column has a weight.
    #[error("column {0:?} cannot be split")]
    Range(String),
    /// Counts or features whose number does not fit the forest.
    #[error("{0} values where the forest has {1}")]
    Shape(usize, usize),
}

/// A column of the network, as the forest splits it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitRange {
    /// Its name.
    pub name: String,
    /// The least value that is told apart.
    pub low: i32,
    /// The greatest value that is told apart.
    pub high: i32,
    /// How often it is drawn, against the other columns.
    pub weight: u32,
}

/// A forest before it is drawn: public.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForestSpec {
    /// Trees T.
    pub trees: u32,
    /// Splits between the root and a leaf D; a tree has 2^D leaves.
    pub depth: u32,
    /// Columns of the network.
    pub columns: Vec<SplitRange>,
    /// What the structure is drawn from.
    pub seed: [u8; 32],
}

impl ForestSpec {
    /// Whether a forest can be drawn.
    ///
    /// # Errors
    /// [`ForestError::Size`] or [`ForestError::Range`].
    pub fn check(&self) -> Result<(), ForestError> {
        let within = |value: u64, most: u64, what| {
            if (1..=most).contains(&value) { Ok(()) } else { Err(ForestError::Size { what, most }) }
        };
        within(self.trees.into(), MAX_TREES.into(), "trees")?;
        within(self.depth.into(), MAX_DEPTH.into(), "levels")?;
        within(self.columns.len() as u64, MAX_COLUMNS as u64, "columns")?;
        within(self.cells(), MAX_CELLS, "cells")?;
        for column in &self.columns {
            if column.low >= column.high {
                return Err(ForestError::Range(column.name.clone()));
            }
        }
        match self.columns.first() {
            Some(first) if self.columns.iter().all(|column| column.weight == 0) => {
                Err(ForestError::Range(first.name.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Leaves of one tree.
    #[must_use]
    pub const fn leaves(&self) -> u64 {
        1 << self.depth
    }

    /// Counts that training opens: trees x leaves x labels x bits.
    #[must_use]
    pub const fn cells(&self) -> u64 {
        self.trees as u64 * self.leaves() * (LABELS * BITS) as u64
    }
}

/// A split: values above the threshold go to the second child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ForestSplit {
    column: usize,
    threshold: i32,
}

/// A drawn forest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PaymentsForest {
    spec: ForestSpec,
    /// The splits of each tree: the root, then both children of node i at 2 i + 1 and 2 i + 2.
    splits: Vec<ForestSplit>,
}

impl PaymentsForest {
    /// Draws the forest of `spec`: the same on every machine.
    ///
    /// Columns are drawn by weight, thresholds uniformly from what the splits above leave of the
    /// column's range, so no leaf is out of reach by its range alone.
    ///
    /// # Errors
    /// As [`ForestSpec::check`].
    pub fn draw(spec: &ForestSpec) -> Result<Self, ForestError> {
        spec.check()?;
        let mut rng = ChaCha20Rng::from_seed(spec.seed);
        let mut splits = Vec::new();
        for _ in 0..spec.trees {
            let whole: Vec<(i32, i32)> =
                spec.columns.iter().map(|column| (column.low, column.high)).collect();
            // Level by level, with the ranges that are left at each node.
            let mut level = vec![whole];
            for _ in 0..spec.depth {
                let mut below = Vec::with_capacity(2 * level.len());
                for ranges in level {
                    let split = draw_split(spec, &ranges, &mut rng);
                    let mut narrowed = [ranges.clone(), ranges];
                    let [first, second] = &mut narrowed;
                    if let Some((_, high)) = first.get_mut(split.column) {
                        *high = split.threshold;
                    }
                    if let Some((low, _)) = second.get_mut(split.column) {
                        *low = split.threshold.saturating_add(1).min(
                            spec.columns.get(split.column).map_or(i32::MAX, |column| column.high),
                        );
                    }
                    below.extend(narrowed);
                    splits.push(split);
                }
                level = below;
            }
        }
        Ok(Self { spec: spec.clone(), splits })
    }

    /// What it was drawn from.
    #[must_use]
    pub const fn spec(&self) -> &ForestSpec {
        &self.spec
    }

    /// The leaf, below 2^D, of a row with these columns in tree `tree`. A missing column counts as 0;
    /// a tree beyond the last has leaf 0 alone.
    #[must_use]
    pub fn leaf(&self, tree: u32, features: &[i32]) -> u32 {
        let nodes = (1usize << self.spec.depth) - 1;
        let start = (tree as usize).saturating_mul(nodes);
        let Some(splits) = self.splits.get(start..start.saturating_add(nodes)) else { return 0 };
        let mut node = 0;
        while let Some(split) = splits.get(node) {
            let value = features.get(split.column).copied().unwrap_or(0);
            node = 2 * node + 1 + usize::from(value > split.threshold);
        }
        u32::try_from(node - nodes).unwrap_or(0)
    }

    /// The leaf of a row in each tree.
    pub fn leaves<'a>(&'a self, features: &'a [i32]) -> impl Iterator<Item = u32> + 'a {
        (0..self.spec.trees).map(move |tree| self.leaf(tree, features))
    }

    /// The place, below [`ForestSpec::cells`], of the count of `tree`, `leaf`, `label` and `bit`: they
    /// are ordered in this way, `bit` changing fastest.
    #[must_use]
    pub const fn cell(&self, tree: u32, leaf: u32, label: bool, bit: usize) -> usize {
        self.group(tree, leaf, label) * BITS + bit
    }

    /// The place of the total of `tree`, `leaf` and `label`.
    const fn group(&self, tree: u32, leaf: u32, label: bool) -> usize {
        (((tree as usize) << self.spec.depth) + leaf as usize) * LABELS + label as usize
    }

    /// Squared Euclidean distance that the opened counts move by, at most, when the severity of one
    /// account is replaced, which counts in at most `rows` payments: `rows`^2 x bits x trees.
    ///
    /// In each tree all of them may fall into one leaf and label, and move both of its bits.
    #[must_use]
    pub const fn sensitivity_squared(&self, rows: u32) -> u64 {
        (rows as u64).pow(2).saturating_mul(BITS as u64 * self.spec.trees as u64)
    }
}

/// A split of one of the columns that still have two values, by weight; where none has, one that sends
/// everything to its first child.
fn draw_split(spec: &ForestSpec, ranges: &[(i32, i32)], rng: &mut ChaCha20Rng) -> ForestSplit {
    let weight = |column: &SplitRange, (low, high): &(i32, i32)| {
        if low < high { u64::from(column.weight) } else { 0 }
    };
    let weights = || spec.columns.iter().zip(ranges).map(|(column, range)| weight(column, range));
    let mut left = below(rng, weights().sum());
    for (column, weight) in weights().enumerate() {
        if left < weight {
            let (low, high) = ranges.get(column).copied().unwrap_or_default();
            let step = below(rng, high.abs_diff(low).into());
            let threshold = i64::from(low) + i64::try_from(step).unwrap_or(0);
            return ForestSplit { column, threshold: i32::try_from(threshold).unwrap_or(i32::MAX) };
        }
        left -= weight;
    }
    ForestSplit { column: 0, threshold: i32::MAX }
}

/// A number below `bound`, uniform but for a bias below `bound` / 2^64; 0 where there is none.
fn below(rng: &mut ChaCha20Rng, bound: u64) -> u64 {
    let product = u128::from(rng.next_u64()) * u128::from(bound);
    u64::try_from(product >> 64).unwrap_or(0)
}

/// The network's own counts: rows of each tree, leaf and label, whatever their class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Totals(Vec<u64>);

impl Totals {
    /// No rows.
    #[must_use]
    pub fn new(forest: &PaymentsForest) -> Self {
        Self(vec![0; (forest.spec.trees as usize * LABELS) << forest.spec.depth])
    }

    /// Adds a row.
    pub fn add(&mut self, forest: &PaymentsForest, features: &[i32], label: bool) {
        for (tree, leaf) in (0..).zip(forest.leaves(features)) {
            if let Some(total) = self.0.get_mut(forest.group(tree, leaf, label)) {
                *total += 1;
            }
        }
    }
}

/// The counts that training opens, in the order of [`PaymentsForest::cell`]; noise can make them negative.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForestCells(Vec<i64>);

impl ForestCells {
    /// No rows.
    #[must_use]
    pub fn new(forest: &PaymentsForest) -> Self {
        Self(vec![0; forest.cell_count()])
    }

    /// Opened counts.
    ///
    /// # Errors
    /// [`ForestError::Shape`] when there are more or fewer than the forest has cells.
    pub fn opened(forest: &PaymentsForest, counts: Vec<i64>) -> Result<Self, ForestError> {
        let cells = forest.cell_count();
        if counts.len() == cells {
            Ok(Self(counts))
        } else {
            Err(ForestError::Shape(counts.len(), cells))
        }
    }

    /// Adds a row in the clear.
    pub fn add(
        &mut self,
        forest: &PaymentsForest,
        features: &[i32],
        label: bool,
        bits: [bool; BITS],
    ) {
        for (tree, leaf) in (0..).zip(forest.leaves(features)) {
            for (bit, set) in bits.into_iter().enumerate() {
                if let Some(count) = self.0.get_mut(forest.cell(tree, leaf, label, bit)) {
                    *count += i64::from(set);
                }
            }
        }
    }

    /// The counts.
    #[must_use]
    pub fn counts(&self) -> &[i64] {
        &self.0
    }

    /// The counts, to add noise to.
    pub fn counts_mut(&mut self) -> &mut [i64] {
        &mut self.0
    }
}

impl PaymentsForest {
    fn cell_count(&self) -> usize {
        usize::try_from(self.spec.cells()).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn spec(trees: u32, depth: u32) -> ForestSpec {
        let column =
            |name: &str, low, high, weight| SplitRange { name: name.to_owned(), low, high, weight };
        ForestSpec {
            trees,
            depth,
            columns: vec![
                column("amount", 0, 1000, 2),
                column("delay", -3, 3, 1),
                column("same_day", 0, 1, 1),
                column("unused", 0, 9, 0),
            ],
            seed: [7; 32],
        }
    }

    fn rows(count: i32) -> impl Iterator<Item = [i32; 4]> {
        (0..count).map(|i| [i * 397 % 1001, i * 5 % 7 - 3, i % 2, i % 10])
    }

    #[test]
    fn the_or_of_both_sides_is_the_greater_severity() {
        for ordering in Severity::ALL {
            for beneficiary in Severity::ALL {
                let (a, b) = (ordering.bits(), beneficiary.bits());
                assert_eq!([a[0] | b[0], a[1] | b[1]], ordering.max(beneficiary).bits());
            }
        }
        assert_eq!(
            Severity::ALL.map(Severity::bits),
            [[false, false], [true, false], [true, true]]
        );
    }

    #[test]
    fn a_forest_is_drawn_from_its_seed_alone() {
        let forest = PaymentsForest::draw(&spec(4, 3)).unwrap();
        assert_eq!(forest, PaymentsForest::draw(&spec(4, 3)).unwrap());
        let other = PaymentsForest::draw(&ForestSpec { seed: [8; 32], ..spec(4, 3) }).unwrap();
        assert_ne!(forest.splits, other.splits);
        // Recorded: a change would part networks of two versions.
        let first: Vec<(usize, i32)> =
            forest.splits.iter().take(7).map(|split| (split.column, split.threshold)).collect();
        assert_eq!(first, GOLDEN_SPLITS);
        let leaves: Vec<u32> = forest.leaves(&[400, 0, 1, 0]).collect();
        assert_eq!(leaves, GOLDEN_LEAVES);
    }

    const GOLDEN_SPLITS: [(usize, i32); 7] =
        [(0, 439), (0, 393), (0, 699), (1, -1), (2, 0), (0, 448), (2, 0)];
    const GOLDEN_LEAVES: [u32; 4] = [3, 6, 4, 0];

    #[test]
    fn splits_stay_within_what_is_left_of_a_columns_range() {
        let spec = spec(20, 5);
        let forest = PaymentsForest::draw(&spec).unwrap();
        let nodes = (1 << spec.depth) - 1;
        for tree in forest.splits.chunks(nodes) {
            for (node, split) in tree.iter().enumerate() {
                let column = &spec.columns[split.column];
                assert!(column.weight > 0);
                let (mut low, mut high) = (column.low, column.high);
                let mut at = node;
                while at > 0 {
                    let (above, second) = ((at - 1) / 2, at % 2 == 0);
                    if tree[above].column == split.column {
                        let threshold = tree[above].threshold;
                        if second {
                            low = low.max(threshold + 1)
                        } else {
                            high = high.min(threshold)
                        }
                    }
                    at = above;
                }
                assert!((low..high).contains(&split.threshold), "{split:?} in {low}..{high}");
            }
        }
    }

    #[test]
    fn columns_without_two_values_left_end_in_the_first_child() {
        let mut narrow = spec(1, 3);
        narrow.columns = vec![SplitRange { name: "bit".to_owned(), low: 0, high: 1, weight: 1 }];
        let forest = PaymentsForest::draw(&narrow).unwrap();
        assert_eq!([0, 1].map(|value| forest.leaf(0, &[value])), [0, 4]);
        // A missing column counts as 0.
        assert_eq!(forest.leaf(0, &[]), 0);
        assert_eq!(forest.leaf(1, &[1]), 0);
    }

    #[test]
    fn every_row_adds_to_the_cells_of_its_leaves_only() {
        let forest = PaymentsForest::draw(&spec(5, 4)).unwrap();
        let (mut totals, mut cells) = (Totals::new(&forest), ForestCells::new(&forest));
        let (mut expected, mut all) = (vec![0i64; 5 * 16 * 2 * 2], vec![0u64; 5 * 16 * 2]);
        for (i, row) in rows(300).enumerate() {
            let (label, severity) = (i % 9 == 0, Severity::ALL[i % 3]);
            totals.add(&forest, &row, label);
            cells.add(&forest, &row, label, severity.bits());
            for (tree, leaf) in (0..5).zip(forest.leaves(&row)) {
                let place = (tree * 16 + leaf as usize) * 2 + usize::from(label);
                all[place] += 1;
                expected[place * 2] += i64::from(severity >= Severity::Soft);
                expected[place * 2 + 1] += i64::from(severity >= Severity::Hard);
            }
        }
        assert_eq!(cells.counts(), expected);
        assert_eq!(totals.0, all);
        assert_eq!(forest.spec().cells(), 320);
        assert_eq!(forest.cell(4, 15, true, 1), 319);
        assert_eq!(ForestCells::opened(&forest, expected).unwrap(), cells);
        assert_eq!(ForestCells::opened(&forest, vec![0; 319]), Err(ForestError::Shape(319, 320)));
    }

    #[test]
    fn replacing_an_account_moves_the_cells_by_the_sensitivity_at_most() {
        let forest = PaymentsForest::draw(&spec(6, 4)).unwrap();
        let counts = |severity: Severity, same: bool| {
            let mut cells = ForestCells::new(&forest);
            for row in rows(3) {
                let row = if same { [1, 1, 1, 1] } else { row };
                cells.add(&forest, &row, true, severity.bits());
            }
            cells
        };
        let distance = |from, to, same| -> u64 {
            let (a, b) = (counts(from, same), counts(to, same));
            a.0.iter().zip(&b.0).map(|(a, b)| a.abs_diff(*b).pow(2)).sum()
        };
        let bound = forest.sensitivity_squared(3);
        assert_eq!(bound, 9 * 2 * 6);
        // The bound is met where all rows share their leaves.
        assert_eq!(distance(Severity::Clean, Severity::Hard, true), bound);
        for (from, to) in [(Severity::Clean, Severity::Soft), (Severity::Soft, Severity::Hard)] {
            assert_eq!(distance(from, to, true), bound / 2);
            assert!(distance(from, to, false) < bound / 2);
        }
    }

    #[test]
    fn forests_out_of_bounds_are_refused() {
        let size = |what, most| Err(ForestError::Size { what, most });
        assert_eq!(spec(0, 3).check(), size("trees", 1024));
        assert_eq!(spec(1025, 3).check(), size("trees", 1024));
        assert_eq!(spec(1, 0).check(), size("levels", 12));
        assert_eq!(spec(1, 13).check(), size("levels", 12));
        assert_eq!(spec(1024, 12).check(), size("cells", MAX_CELLS));
        assert_eq!(ForestSpec { columns: Vec::new(), ..spec(1, 1) }.check(), size("columns", 256));
        let mut bad = spec(1, 1);
        bad.columns[1].high = -3;
        assert_eq!(bad.check(), Err(ForestError::Range("delay".to_owned())));
        let mut bad = spec(1, 1);
        bad.columns.iter_mut().for_each(|column| column.weight = 0);
        assert_eq!(bad.check(), Err(ForestError::Range("amount".to_owned())));
    }
}
