//! Implements the scores of the forest's leaves, from exact or from noisy counts.

use serde::{Deserialize, Serialize};

use super::lifts::{ClassShares, LabelCounts, lift_score};
use super::{
    BITS, CLASSES, ForestCells, LABELS, ONE, PaymentsForest, SCORE_BITS, Totals, WEIGHT_BITS,
};

/// Rows of one leaf, by class: anomalous and normal, each at least 0.
type ByClass = [(u64, u64); CLASSES];

/// From the opened counts of thermometer bits to the rows of each class, clipped at 0.
fn by_class(totals: &[u64], bits: &[i64]) -> ByClass {
    let of = |label: usize, class: usize| -> u64 {
        let total = totals.get(label).and_then(|total| i64::try_from(*total).ok()).unwrap_or(0);
        // Rows of at least a class: all for class 0, none beyond the last.
        let at_least = |class: usize| match class.checked_sub(1) {
            None => total,
            Some(bit) if bit < BITS => bits.get(label * BITS + bit).copied().unwrap_or(0),
            Some(_) => 0,
        };
        let rows = at_least(class).saturating_sub(at_least(class + 1));
        u64::try_from(rows).unwrap_or(0).min(total.unsigned_abs())
    };
    std::array::from_fn(|class| (of(1, class), of(0, class)))
}

/// (n1 + w p) / (n1 + n0 + w) with [`SCORE_BITS`] fractional bits, rounded down, for w with
/// [`WEIGHT_BITS`] of them; p where nothing counts.
fn shrunk(rows: (u64, u64), weight: u64, prior: u64) -> u64 {
    let (anomalous, normal) = (u128::from(rows.0), u128::from(rows.1));
    let weight = u128::from(weight);
    let numerator = (anomalous << (WEIGHT_BITS + SCORE_BITS)) + weight * u128::from(prior);
    let denominator = ((anomalous + normal) << WEIGHT_BITS) + weight;
    let score = numerator.checked_div(denominator).unwrap_or(u128::from(prior));
    u64::try_from(score).unwrap_or(ONE)
}

/// What a node's own rows are weighed against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prior {
    /// Rows that what is known without the node counts for, in units of 2^-[`WEIGHT_BITS`] rows.
    pub weight: u64,
    /// Variance of the noise in every opened count, in squared rows; 0 where counts are exact.
    pub variance: u64,
}

impl Prior {
    /// A prior of `rows` rows where opened counts have noise of deviation `sigma`; its variance is rounded
    /// up.
    #[must_use]
    pub fn new(rows: u32, sigma: Option<f64>) -> Self {
        let sigma = sigma.unwrap_or(0.0);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a cast of floats saturates, and a square is not negative"
        )]
        let variance = libm::ceil(sigma * sigma) as u64;
        Self { weight: u64::from(rows) << WEIGHT_BITS, variance }
    }
}

/// The score of each tree, leaf and class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafScores(Vec<[u64; CLASSES]>);

impl LeafScores {
    /// Scores of the leaves, from what training opened.
    ///
    /// With exact counts, a node's score for a class is its share of anomalous rows, shrunk as `prior` says
    /// towards the score of the node above. With noise, only the share of all rows is found that way,
    /// because the network knows it exactly, and each class multiplies its odds by a lift.
    #[must_use]
    pub fn new(
        forest: &PaymentsForest,
        totals: &Totals,
        cells: &ForestCells,
        prior: Prior,
    ) -> Self {
        let leaves = 1usize << forest.spec.depth;
        let trees = totals.0.chunks_exact(LABELS * leaves);
        let trees = trees.zip(cells.0.chunks_exact(LABELS * BITS * leaves));
        let trees = Vec::from_iter(trees.map(|(totals, bits)| list_levels(totals, bits)));
        let roots = Vec::from_iter(trees.iter().filter_map(|levels| levels.first()?.first()));
        let rate = roots.first().map_or(0, |root| shrunk(root.all(), 0, 0));
        let scores = trees.iter().flat_map(|levels| match prior.variance {
            0 => {
                let classes = |node: &NodeCounts, mut scores: [u64; CLASSES]| {
                    let each = scores.iter_mut().zip(by_class(&node.rows, &node.bits));
                    each.for_each(|(score, rows)| *score = shrunk(rows, prior.weight, *score));
                    scores
                };
                let base = roots.first().map(|root| classes(root, [rate; CLASSES]));
                descend(levels, base.unwrap_or_default(), classes)
            }
            variance => {
                let base = ClassShares::estimate(pool_roots(&roots, variance));
                let below = |node: &NodeCounts, (rate, shares): (u64, ClassShares)| {
                    (shrunk(node.all(), prior.weight, rate), shares.refine(node.by_label(variance)))
                };
                let lifted = |(rate, shares): (u64, ClassShares)| {
                    shares.list_lifts().map(|lift| lift_score(rate, lift))
                };
                descend(levels, (rate, base), below).into_iter().map(lifted).collect()
            }
        });
        Self(scores.collect())
    }

    /// The mean over the trees of the scores of a row's leaves, for each class of the row: all that
    /// inference needs, and what the banks pick from under encryption.
    #[must_use]
    pub fn of(&self, forest: &PaymentsForest, features: &[i32]) -> [u64; CLASSES] {
        let mut sums = [0u64; CLASSES];
        for (tree, leaf) in (0usize..).zip(forest.leaves(features)) {
            let place = (tree << forest.spec.depth) + leaf as usize;
            if let Some(scores) = self.0.get(place) {
                sums.iter_mut().zip(scores).for_each(|(sum, score)| *sum += score);
            }
        }
        sums.map(|sum| sum / u64::from(forest.spec.trees.max(1)))
    }
}

/// The sums over the leaves below a node.
#[derive(Clone, Copy, Default)]
struct NodeCounts {
    rows: [u64; LABELS],
    bits: [i64; LABELS * BITS],
    /// Each leaf's counts times its rows, and the square of its rows.
    weighted: [f64; LABELS * BITS],
    squares: [f64; LABELS],
}

impl NodeCounts {
    fn of_leaf(rows: [u64; LABELS], bits: [i64; LABELS * BITS]) -> Self {
        let mut weighted = bits.map(|count| count as f64);
        for (counts, rows) in weighted.chunks_mut(BITS).zip(rows) {
            counts.iter_mut().for_each(|count| *count *= rows as f64);
        }
        Self { rows, bits, weighted, squares: rows.map(|rows| rows as f64 * rows as f64) }
    }

    fn plus(mut self, other: &Self) -> Self {
        self.rows.iter_mut().zip(other.rows).for_each(|(a, b)| *a = a.saturating_add(b));
        self.bits.iter_mut().zip(other.bits).for_each(|(a, b)| *a = a.saturating_add(b));
        let sums = self.weighted.iter_mut().chain(&mut self.squares);
        sums.zip(other.weighted.iter().chain(&other.squares)).for_each(|(a, b)| *a += b);
        self
    }

    /// Returns the anomalous and the normal rows.
    const fn all(&self) -> (u64, u64) {
        (self.rows[1], self.rows[0])
    }

    /// Estimates the counts of each label, where one opened count has noise of this `variance`.
    ///
    /// Every leaf has the same noise, so a plain sum would be mostly that of nearly empty leaves. The least-squares
    /// estimate of a share that all leaves have in common weighs them by their rows instead.
    fn by_label(&self, variance: u64) -> [LabelCounts; LABELS] {
        let mut labels = [LabelCounts::default(); LABELS];
        let own = self.rows.iter().zip(self.weighted.as_chunks::<BITS>().0).zip(self.squares);
        for (label, ((rows, weighted), squares)) in labels.iter_mut().zip(own) {
            let rows = *rows as f64;
            let scale = rows / squares.max(1.0);
            let bits = weighted.map(|sum| sum * scale);
            *label = LabelCounts { rows, bits, variance: variance as f64 * rows * scale };
        }
        labels
    }
}

/// Returns a tree's nodes, level by level from the root.
fn list_levels(totals: &[u64], bits: &[i64]) -> Vec<Vec<NodeCounts>> {
    let leaves = totals.as_chunks().0.iter().zip(bits.as_chunks().0);
    let leaves = Vec::from_iter(leaves.map(|(rows, bits)| NodeCounts::of_leaf(*rows, *bits)));
    let above = |level: &Vec<NodeCounts>| {
        let pairs = level.as_chunks::<2>().0.iter();
        (level.len() > 1).then(|| pairs.map(|[first, second]| first.plus(second)).collect())
    };
    let mut levels = Vec::from_iter(core::iter::successors(Some(leaves), above));
    levels.reverse();
    levels
}

/// Returns a value for each leaf. Each node's follows from that of the node above, and the root's from `base`.
fn descend<T: Copy>(
    levels: &[Vec<NodeCounts>],
    base: T,
    below: impl Fn(&NodeCounts, T) -> T,
) -> Vec<T> {
    levels.iter().fold(vec![base], |above, level| {
        let parents = above.into_iter().flat_map(|parent| [parent; 2]);
        level.iter().zip(parents).map(|(node, parent)| below(node, parent)).collect()
    })
}

/// Returns the counts of all rows. Every root counts them with noise of its own, so this is the roots' mean, weighted by precision.
fn pool_roots(roots: &[&NodeCounts], variance: u64) -> [LabelCounts; LABELS] {
    let (mut pooled, mut weights) = ([LabelCounts::default(); LABELS], [0.0; LABELS]);
    for root in roots {
        for ((mean, all), own) in pooled.iter_mut().zip(&mut weights).zip(root.by_label(variance)) {
            let weight = own.variance.max(1.0).recip();
            *all += weight;
            mean.bits
                .iter_mut()
                .zip(own.bits)
                .for_each(|(mean, own)| *mean += (own - *mean) * weight / *all);
            (mean.rows, mean.variance) = (own.rows, all.recip());
        }
    }
    pooled
}

#[cfg(test)]
mod tests {
    use super::super::tests::spec;
    use super::super::{Severity, SplitRange};
    use super::*;

    #[test]
    fn rows_of_a_class_are_differences_of_thermometer_counts_clipped_at_zero() {
        // Normal: 100 rows, 7 soft or hard, 2 hard. Anomalous: 5 rows, 4 and 3.
        assert_eq!(by_class(&[100, 5], &[7, 2, 4, 3]), [(1, 93), (1, 5), (3, 2)]);
        // Noise: below zero, and beyond the total.
        assert_eq!(by_class(&[100, 5], &[-3, 2, 9, -1]), [(0, 100), (5, 0), (0, 2)]);
        assert_eq!(by_class(&[0, 0], &[i64::MAX, i64::MIN, i64::MIN, i64::MAX]), [(0, 0); 3]);
    }

    #[test]
    fn shares_are_shrunk_towards_the_prior() {
        let one = 1u64 << WEIGHT_BITS;
        assert_eq!(shrunk((3, 1), 0, 0), 3 * ONE / 4);
        assert_eq!(shrunk((3, 1), 4 * one, ONE / 2), 5 * ONE / 8);
        assert_eq!(shrunk((0, 0), 4 * one, ONE / 3), ONE / 3);
        assert_eq!(shrunk((0, 0), 0, ONE / 3), ONE / 3);
        assert_eq!(shrunk((1, 0), one / 2, 0), ONE * 2 / 3);
    }

    #[test]
    fn scores_are_means_over_trees_of_shrunk_shares() {
        // One column of two values: every tree splits it in the same way.
        let mut narrow = spec(3, 1);
        narrow.columns = vec![SplitRange { name: "bit".to_owned(), low: 0, high: 1, weight: 1 }];
        let forest = PaymentsForest::draw(&narrow).unwrap();
        let (mut totals, mut cells) = (Totals::new(&forest), ForestCells::new(&forest));
        let mut add = |value, label, severity: Severity, times| {
            for _ in 0..times {
                totals.add(&forest, &[value], label);
                cells.add(&forest, &[value], label, severity.bits());
            }
        };
        add(0, false, Severity::Clean, 90);
        add(0, true, Severity::Clean, 2);
        add(1, false, Severity::Clean, 6);
        add(1, true, Severity::Hard, 2);
        let weight = 2u64 << WEIGHT_BITS;
        let prior = Prior { weight, variance: 0 };
        let scores = LeafScores::new(&forest, &totals, &cells, prior);
        let shrink =
            |anomalous: u64, normal: u64, prior| shrunk((anomalous, normal), weight, prior);
        let base = 4 * ONE / 100;
        // The class over all trees, then the root, then the leaf.
        let clean = shrink(2, 96, shrink(2, 96, base));
        let soft = shrink(0, 0, base);
        let hard = shrink(2, 0, shrink(2, 0, base));
        let first = [shrink(2, 90, clean), soft, hard];
        let second = [shrink(0, 6, clean), soft, shrink(2, 0, hard)];
        assert_eq!(scores.of(&forest, &[0]), first);
        assert_eq!(scores.of(&forest, &[1]), second);

        // Whatever was opened, a score is a probability.
        for extreme in [i64::MIN, i64::MAX] {
            for variance in [0, 1, u64::MAX] {
                let cells =
                    ForestCells::opened(&forest, vec![extreme; cells.counts().len()]).unwrap();
                let prior = Prior { weight, variance };
                let scores = LeafScores::new(&forest, &totals, &cells, prior);
                let legal = |bit| scores.of(&forest, &[bit]).iter().all(|score| *score <= ONE);
                assert!([0, 1].into_iter().all(legal));
            }
        }
    }

    #[test]
    fn noisy_counts_change_a_score_only_where_they_are_beyond_their_noise() {
        let mut narrow = spec(2, 1);
        narrow.columns = vec![SplitRange { name: "bit".to_owned(), low: 0, high: 1, weight: 1 }];
        let forest = PaymentsForest::draw(&narrow).unwrap();
        let mut totals = Totals::new(&forest);
        (0..10_000).for_each(|row| totals.add(&forest, &[row % 2], row < 1000));
        let score = |tree: [i64; 8], sigma| {
            let cells = ForestCells::opened(&forest, [tree, tree].concat()).unwrap();
            let scores = LeafScores::new(&forest, &totals, &cells, Prior::new(1, sigma));
            [0, 1].map(|bit| scores.of(&forest, &[bit]))
        };
        let alone = score([0; 8], None)[0][0];
        assert_eq!(score([9, -12, 14, 11, -20, 3, -8, 9], Some(10.0)), [[alone; CLASSES]; 2]);
        // 400 anomalous rows of the first leaf are hard.
        let [first, second] = score([9, -12, 414, 411, -20, 3, -8, 9], Some(10.0));
        assert!(first[2] > ONE / 100 * 95 && first[0] < alone / 3, "{first:?}");
        assert!(second[2] < first[2] && second[0] > first[0], "{second:?}");
        assert_eq!([first[1], second[1]], [alone; 2]);
        assert_eq!(Prior::new(1, Some(2.5)), Prior { weight: 1 << WEIGHT_BITS, variance: 7 });
    }
}
