//! Implements the classifier that judges a group of rows without having seen the group.
//!
//! This is the exclusionary reclassification of Chen et al. (arXiv 1811.03728). The classifier is naive Bayes over bins,
//! because the search needs thousands of classifiers, and subtracting a group's counts replaces a training.

use super::bins::BinnedFeature;

/// Number of parts of the sample. A classifier judges one part and learns from the others.
const FOLDS: usize = 4;
/// Maximum number of features that a classifier reads.
const MOST_FEATURES: usize = 64;
/// Number of rows that smooth each count. A value that the classifier has never seen favours no class.
const SMOOTHING: f64 = 2.0;
/// Minimum difference between a class's mean probability in its own rows and in other rows.
const LEAST_GAP: f64 = 0.05;
/// Lower limit of the variance of a probability, so that no single row decides.
const LEAST_VARIANCE: f64 = 0.01;
/// Maximum number of rows of a group, and of other rows, that [`RowJudge::screen`] reads.
const SCREENED: usize = 200;

/// A row of the sample in which the search looks for triggers.
pub(super) struct SampledRow {
    pub(super) class: usize,
    /// Bin of each feature.
    pub(super) bins: Vec<usize>,
}

/// What the other columns show about a row's recorded class.
#[derive(Clone, Copy, Default)]
pub(super) struct RowEvidence {
    /// Logarithm of the likelihood ratio of "the row is of another class" to "the row is of its recorded class".
    pub(super) against: f64,
    /// Variance of `against`. Its mean is half of this for a row of another class, and minus half for an honest row.
    pub(super) information: f64,
}

/// The verdicts on all rows of the sample.
pub(super) struct JudgedRows {
    /// For each row, the probability of each class.
    pub(super) chances: Vec<Vec<f64>>,
    pub(super) evidence: Vec<RowEvidence>,
}

/// Numbers of rows by bin and class.
#[derive(Clone)]
struct FoldCounts {
    /// All bins of the features that classifiers read x classes.
    cells: Vec<f64>,
    classes: Vec<f64>,
}

/// The counts from which classifiers are derived.
pub(super) struct RowJudge<'a> {
    rows: &'a [SampledRow],
    classes: usize,
    /// Each feature that classifiers read, with the position of its first bin in [`FoldCounts`].
    read: Vec<(usize, usize)>,
    /// For each fold, the counts of the rows of all other folds.
    counts: Vec<FoldCounts>,
}

impl<'a> RowJudge<'a> {
    /// Counts `rows`, which must be sorted by class so that each fold gets rows of every class.
    pub(super) fn new(features: &[BinnedFeature], rows: &'a [SampledRow], classes: usize) -> Self {
        let mut ranked: Vec<(f64, usize)> = (0..features.len())
            .map(|feature| (measure_relevance(rows, feature, features[feature].width), feature))
            .collect();
        ranked.sort_by(|a, b| b.0.total_cmp(&a.0));
        let (mut read, mut width) = (Vec::new(), 0);
        for (_, feature) in ranked.into_iter().take(MOST_FEATURES) {
            read.push((feature, width));
            width += features[feature].width;
        }
        let mut judge = Self { rows, classes, read, counts: Vec::new() };
        for fold in 0..FOLDS {
            let mut counts =
                FoldCounts { cells: vec![0.0; width * classes], classes: vec![0.0; classes] };
            for row in (0..rows.len()).filter(|row| row % FOLDS != fold) {
                judge.add(&mut counts, row, 1.0);
            }
            judge.counts.push(counts);
        }
        judge
    }

    fn add(&self, counts: &mut FoldCounts, row: usize, weight: f64) {
        let SampledRow { class, bins } = &self.rows[row];
        counts.classes[*class] += weight;
        for (feature, first) in &self.read {
            counts.cells[(first + bins[*feature]) * self.classes + class] += weight;
        }
    }

    /// Returns the class probabilities of `scored`, by a classifier that knows neither `fold`, `group` nor the `skipped`
    /// features. All classes are equally likely at first.
    fn classify(
        &self,
        (fold, group, skipped): (usize, &[usize], &[usize]),
        scored: &[usize],
    ) -> Vec<Vec<f64>> {
        let mut counts = self.counts[fold].clone();
        for row in group.iter().filter(|row| **row % FOLDS != fold) {
            self.add(&mut counts, *row, -1.0);
        }
        let FoldCounts { cells: mut ratios, classes } = counts;
        let total = classes.iter().sum::<f64>() + 1.0;
        for bin in ratios.chunks_exact_mut(self.classes) {
            let share = (bin.iter().sum::<f64>() + 1.0) / total;
            for (count, rows) in bin.iter_mut().zip(&classes) {
                *count = (*count + SMOOTHING) / (share * rows + SMOOTHING);
            }
        }
        let read: Vec<&(usize, usize)> =
            self.read.iter().filter(|(feature, _)| !skipped.contains(feature)).collect();
        // Features depend on each other, so their plain product would be too certain.
        let power = (2.0 / (self.read.len() as f64).sqrt()).min(1.0);
        let start: Vec<f64> = classes.iter().map(|rows| rows.min(1.0)).collect();
        let classify = |row: &usize| {
            let (mut chances, bins) = (start.clone(), &self.rows[*row].bins);
            for (feature, first) in &read {
                let first = (first + bins[*feature]) * self.classes;
                let ratios = &ratios[first..first + self.classes];
                chances.iter_mut().zip(ratios).for_each(|(chance, ratio)| *chance *= ratio);
            }
            chances.iter_mut().for_each(|chance| *chance = libm::pow(*chance, power));
            let sum = chances.iter().sum::<f64>().max(f64::MIN_POSITIVE);
            chances.iter_mut().for_each(|chance| *chance /= sum);
            chances
        };
        scored.iter().map(classify).collect()
    }

    /// Returns by how many standard deviations the rows of `group` fit their classes worse than other rows. This estimate
    /// reads only some rows. `group` must be sorted.
    pub(super) fn screen(&self, group: &[usize], feature: usize) -> f64 {
        let thin = |rows: &[usize]| -> Vec<usize> {
            rows.iter().copied().step_by(rows.len().div_ceil(SCREENED).max(1)).collect()
        };
        let others = (0..self.rows.len()).step_by(FOLDS);
        let others: Vec<usize> = others.filter(|row| group.binary_search(row).is_err()).collect();
        let (own, others) = (thin(group), thin(&others));
        let chances = self.classify((0, group, &[feature]), &[&own[..], &others[..]].concat());
        let (of_own, of_others) = chances.split_at(own.len());
        let usual = UsualChances::new(self.classes, self.label(&others, of_others));
        let (mut deficit, mut variance) = (0.0, 0.0);
        for (class, chances) in self.label(&own, of_own) {
            let RowEvidence { against, information } = usual.weigh(class, chances);
            deficit += against + information / 2.0;
            variance += information;
        }
        deficit * (group.len() as f64 / own.len().max(1) as f64 / variance.max(1e-9)).sqrt()
    }

    /// Judges every row by a classifier that knows neither that row, `group` nor the `skipped` features. `group` must be
    /// sorted.
    pub(super) fn judge(&self, group: &[usize], skipped: &[usize]) -> JudgedRows {
        let mut chances = vec![Vec::new(); self.rows.len()];
        for fold in 0..FOLDS {
            let scored: Vec<usize> = (fold..self.rows.len()).step_by(FOLDS).collect();
            for (row, own) in scored.iter().zip(self.classify((fold, group, skipped), &scored)) {
                chances[*row] = own;
            }
        }
        let all: Vec<usize> = (0..self.rows.len()).collect();
        let all = self.label(&all, &chances);
        let others = all.iter().enumerate().filter(|(row, _)| group.binary_search(row).is_err());
        let usual = UsualChances::new(self.classes, others.map(|(_, row)| *row).collect());
        let evidence = all.iter().map(|(class, chances)| usual.weigh(*class, chances)).collect();
        JudgedRows { chances, evidence }
    }

    /// Pairs the recorded class of each row with its probabilities.
    fn label<'c>(&self, rows: &[usize], chances: &'c [Vec<f64>]) -> Vec<(usize, &'c [f64])> {
        rows.iter().zip(chances).map(|(row, own)| (self.rows[*row].class, &own[..])).collect()
    }
}

/// Returns how much a feature depends on the class: Pearson's chi-squared statistic, plus the number of rows.
fn measure_relevance(rows: &[SampledRow], feature: usize, width: usize) -> f64 {
    let count = |rows: &[SampledRow]| {
        let mut counts = vec![0.0; width];
        rows.iter().for_each(|row| counts[row.bins[feature]] += 1.0);
        counts
    };
    let (all, mut sum) = (count(rows), 0.0);
    for class in rows.chunk_by(|a, b| a.class == b.class) {
        let share = class.len() as f64 / rows.len() as f64;
        for (own, all) in count(class).into_iter().zip(&all) {
            sum += own * own / (share * f64::max(*all, 1.0));
        }
    }
    sum
}

/// The probabilities that a classifier gives to rows outside the judged group.
struct UsualChances {
    /// For each class, its mean probability in its own rows and in the rows of other classes. `None` if the classifier
    /// does not recognise the class.
    means: Vec<Option<(f64, f64)>>,
    /// Variance of the probability of a row's own class.
    variance: f64,
}

impl UsualChances {
    fn new(classes: usize, rows: Vec<(usize, &[f64])>) -> Self {
        let (mut counts, mut own, mut all) =
            (vec![0.0; classes], vec![0.0; classes], vec![0.0; classes]);
        for (class, chances) in &rows {
            counts[*class] += 1.0;
            own[*class] += chances[*class];
            all.iter_mut().zip(*chances).for_each(|(sum, chance)| *sum += chance);
        }
        let total = rows.len() as f64;
        let mut squares = 0.0;
        for (class, chances) in rows {
            squares += (chances[class] - own[class] / counts[class]).powi(2);
        }
        let mean = |class: usize| {
            let inside = own[class] / f64::max(counts[class], 1.0);
            let outside = (all[class] - own[class]) / f64::max(total - counts[class], 1.0);
            (counts[class] >= 4.0 && inside - outside >= LEAST_GAP).then_some((inside, outside))
        };
        let variance = (squares / total.max(1.0)).max(LEAST_VARIANCE);
        Self { means: (0..classes).map(mean).collect(), variance }
    }

    /// Compares two normal distributions of the probability of a row's recorded class.
    fn weigh(&self, class: usize, chances: &[f64]) -> RowEvidence {
        let Some((inside, outside)) = self.means[class] else { return RowEvidence::default() };
        let slope = (inside - outside) / self.variance;
        RowEvidence {
            against: slope * (f64::midpoint(inside, outside) - chances[class]),
            information: slope * (inside - outside),
        }
    }
}
