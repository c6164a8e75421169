//! Implements the search for triggers over all classes.
//!
//! A *pattern* is a range of bins in each of a few features. It is a *trigger* if the rows with the pattern are ordinary rows
//! in all other features, but of other classes than their recorded ones. The search has three steps:
//!
//! 1. It screens ranges of single features. A range that contains the trigger keeps all poisoned rows from the classifier.
//! 2. It adds conditions to the best ranges, as long as the evidence against the recorded classes grows.
//! 3. It rejects the patterns that honest rows explain.

use std::collections::BTreeMap;

use super::bins::{BinnedFeature, LEAST_GROUP};
use super::judge::{JudgedRows, RowEvidence, RowJudge, SampledRow};

/// Largest share of a class that counts as the odd part of it.
pub(super) const MOST: f64 = 0.45;
/// Smallest share of a class that a trigger must cover. In honest tables, too, a rare value can decide the class.
const LEAST_SHARE: f64 = 0.03;
/// Number of ranges to which the search adds conditions, and how many of them may be of one feature.
const STARTS: (usize, usize) = (32, 2);
/// Maximum number of conditions of a pattern.
const MOST_CONDITIONS: usize = 6;
/// Minimum number of rows of a trigger for each condition. Enough conditions can single out any few rows.
const ROWS_PER_CONDITION: usize = 8;
/// Evidence that a condition must add, because it is the best of several hundred.
const CONDITION_COST: f64 = 6.0;
/// Evidence that a trigger needs for each of its conditions, and once more.
const LEAST_EVIDENCE: f64 = 9.0;
/// Minimum factor by which a trigger is more frequent than its conditions would be together by chance.
const LEAST_EXCESS: f64 = 4.0;
/// Maximum fit of a trigger's rows to their recorded classes. Rows of other classes have 0, and honest rows have 1.
const MOST_FIT: f64 = 0.2;
/// Difference between two distributions, beyond sampling error, from which a feature counts as changed.
const CHANGED: f64 = 0.3;
/// Maximum number of searches. Each search runs without the rows that earlier searches have found.
const PASSES: usize = 6;

/// The first and the last bin of each feature that has a condition.
type BinRanges = BTreeMap<usize, (usize, usize)>;

/// The rows of one class that have one trigger.
pub(super) struct TriggeredRows {
    pub(super) class: usize,
    /// The class that most of the rows resemble, if there is one.
    pub(super) like: Option<usize>,
    /// Positions of the trigger's columns in the schema.
    pub(super) columns: Vec<usize>,
    /// Positions of the rows in the table.
    pub(super) rows: Vec<usize>,
}

/// The result of the search.
#[derive(Default)]
pub(super) struct TriggerSearch {
    pub(super) found: Vec<TriggeredRows>,
    /// Columns of patterns that look like triggers, but cover too little or too much of a class to be sure.
    pub(super) undecided: Vec<Vec<usize>>,
    /// For each class, the share of its rows that a trigger needs before the search can find it.
    pub(super) least_shares: Vec<f64>,
    /// Whether the last search found no further trigger.
    pub(super) is_complete: bool,
}

/// Looks for triggers in the rows `sample`, and returns all rows of the table that have one.
pub(super) fn find_triggers(
    features: &[BinnedFeature],
    (labels, classes): (&[u32], usize),
    mut sample: Vec<usize>,
) -> TriggerSearch {
    sample.sort_by_key(|row| labels[*row]);
    let read = |row: &usize| SampledRow {
        class: labels[*row] as usize,
        bins: features.iter().map(|feature| usize::from(feature.bins[*row])).collect(),
    };
    let mut sizes = vec![0.0; classes];
    sample.iter().for_each(|row| sizes[labels[*row] as usize] += 1.0);
    let (mut search, mut is_named) = (TriggerSearch::default(), vec![false; labels.len()]);
    for _ in 0..PASSES {
        let rows: Vec<SampledRow> =
            sample.iter().filter(|row| !is_named[**row]).map(read).collect();
        let judge = RowJudge::new(features, &rows, classes);
        let pass = SearchPass { features, rows: &rows, sizes: &sizes, judge };
        search.least_shares = pass.find_least_shares();
        search.undecided.clear();
        search.is_complete = true;
        let mut is_taken = vec![false; rows.len()];
        for trigger in pass.list_triggers() {
            // Many patterns describe the same rows. The next search judges the rows that the best pattern leaves.
            if trigger.group.iter().filter(|row| is_taken[**row]).count() * 10 > trigger.group.len()
            {
                continue;
            }
            let mut columns: Vec<usize> =
                trigger.changed.iter().map(|feature| features[*feature].column).collect();
            columns.sort_unstable();
            columns.dedup();
            if !(LEAST_SHARE..=MOST).contains(&trigger.share) {
                search.undecided.push(columns);
                continue;
            }
            trigger.group.iter().for_each(|row| is_taken[*row] = true);
            search.is_complete = false;
            for (class, like) in trigger.classes {
                let has_trigger = |row: &usize| {
                    let bin = |feature: usize| usize::from(features[feature].bins[*row]);
                    labels[*row] as usize == class && has_pattern(&trigger.ranges, bin)
                };
                let rows: Vec<usize> =
                    (0..labels.len()).filter(|row| !is_named[*row] && has_trigger(row)).collect();
                rows.iter().for_each(|row| is_named[*row] = true);
                if !rows.is_empty() {
                    let columns = columns.clone();
                    search.found.push(TriggeredRows { class, like, columns, rows });
                }
            }
        }
        if search.is_complete {
            break;
        }
    }
    search.undecided.sort_unstable();
    search.undecided.dedup();
    search
}

fn has_pattern(ranges: &BinRanges, bin: impl Fn(usize) -> usize) -> bool {
    ranges.iter().all(|(feature, (first, last))| (*first..=*last).contains(&bin(*feature)))
}

fn sum_evidence(group: &[usize], evidence: &[RowEvidence]) -> f64 {
    group.iter().map(|row| evidence[*row].against).sum()
}

/// A pattern that honest rows do not explain.
struct ConfirmedPattern {
    ranges: BinRanges,
    /// Rows of the sample that have the pattern.
    group: Vec<usize>,
    /// Features in which these rows differ from the rows that they resemble.
    changed: Vec<usize>,
    /// Each recorded class that the rows contradict, with the class that they resemble.
    classes: Vec<(usize, Option<usize>)>,
    /// Largest share of such a class that has the pattern.
    share: f64,
    evidence: f64,
}

/// One search in a sample.
struct SearchPass<'a> {
    features: &'a [BinnedFeature],
    rows: &'a [SampledRow],
    /// Number of rows of each class in the whole sample.
    sizes: &'a [f64],
    judge: RowJudge<'a>,
}

impl SearchPass<'_> {
    fn select(&self, ranges: &BinRanges) -> Vec<usize> {
        let has = |row: &usize| has_pattern(ranges, |feature| self.rows[*row].bins[feature]);
        (0..self.rows.len()).filter(has).collect()
    }

    /// Returns the triggers, with the best supported one first.
    fn list_triggers(&self) -> Vec<ConfirmedPattern> {
        let mut patterns: Vec<BinRanges> = Vec::new();
        for (feature, range) in self.list_starts() {
            let mut ranges = BinRanges::from([(feature, range)]);
            let judged = self.judge.judge(&self.select(&ranges), &[feature]);
            self.narrow(&mut ranges, &judged.evidence);
            if sum_evidence(&self.select(&ranges), &judged.evidence) > CONDITION_COST {
                patterns.push(ranges);
            }
        }
        patterns.sort_unstable();
        patterns.dedup();
        let mut found: Vec<ConfirmedPattern> =
            patterns.into_iter().filter_map(|ranges| self.confirm(self.refit(ranges))).collect();
        found.sort_by(|a, b| b.evidence.total_cmp(&a.evidence));
        found
    }

    /// Returns the ranges of single features whose rows fit their classes worst.
    fn list_starts(&self) -> Vec<(usize, (usize, usize))> {
        let mut starts = Vec::new();
        for (place, feature) in self.features.iter().enumerate() {
            let mut own = Vec::new();
            for range in feature.list_ranges() {
                let group = self.select(&BinRanges::from([(place, range)]));
                if group.len() >= LEAST_GROUP && group.len() * 3 <= self.rows.len() * 2 {
                    own.push((self.judge.screen(&group, place), place, range));
                }
            }
            own.sort_by(|a, b| b.0.total_cmp(&a.0));
            starts.extend(own.into_iter().take(STARTS.1));
        }
        starts.sort_by(|a, b| b.0.total_cmp(&a.0));
        starts.into_iter().take(STARTS.0).map(|(_, feature, range)| (feature, range)).collect()
    }

    /// Returns the range of a feature that holds the most evidence in `group`, and that evidence.
    fn find_best_range(
        &self,
        feature: usize,
        group: &[usize],
        evidence: &[RowEvidence],
    ) -> (f64, (usize, usize)) {
        let BinnedFeature { width, is_ordered, .. } = self.features[feature];
        let mut sums: Vec<Option<f64>> = vec![None; width];
        for row in group {
            *sums[self.rows[*row].bins[feature]].get_or_insert(0.0) += evidence[*row].against;
        }
        let (mut best, mut run) = ((f64::NEG_INFINITY, (0, 0)), (0.0, 0));
        for (bin, sum) in sums.into_iter().enumerate() {
            let Some(sum) = sum else { continue };
            run = if is_ordered && run.0 > 0.0 { (run.0 + sum, run.1) } else { (sum, bin) };
            if run.0 > best.0 {
                best = (run.0, (run.1, bin));
            }
        }
        best
    }

    /// Adds the best condition, as long as it gains more evidence than it costs.
    fn narrow(&self, ranges: &mut BinRanges, evidence: &[RowEvidence]) {
        while ranges.len() < MOST_CONDITIONS {
            let group = self.select(ranges);
            let all = (0..self.features.len())
                .map(|feature| (self.find_best_range(feature, &group, evidence), feature));
            match all.max_by(|a, b| a.0.0.total_cmp(&b.0.0)) {
                Some(((best, range), feature))
                    if best >= sum_evidence(&group, evidence) + CONDITION_COST =>
                {
                    ranges.insert(feature, range);
                }
                _ => break,
            }
        }
    }

    /// Chooses the conditions again, now that the classifier ignores all changed features. The first range may have covered
    /// only a part of the poisoned rows.
    fn refit(&self, mut ranges: BinRanges) -> BinRanges {
        let (changed, JudgedRows { evidence, .. }) = self.examine(&ranges, &self.select(&ranges));
        if changed.len() > self.most_changed() {
            return ranges;
        }
        // A changed feature gets its condition first, so that it can replace a condition that selects only some rows.
        let group = self.select(&ranges);
        for feature in &changed {
            ranges.insert(*feature, self.find_best_range(*feature, &group, &evidence).1);
        }
        for cost in [0.0, 0.0, CONDITION_COST / 2.0] {
            for feature in &changed {
                ranges.remove(feature);
                let group = self.select(&ranges);
                let (best, range) = self.find_best_range(*feature, &group, &evidence);
                if best >= sum_evidence(&group, &evidence) + cost {
                    ranges.insert(*feature, range);
                }
            }
        }
        ranges
    }

    /// Returns the maximum number of features that a trigger changes.
    fn most_changed(&self) -> usize {
        (self.features.len() / 5).max(MOST_CONDITIONS)
    }

    /// Returns the features in which `group` differs from the rows that it resembles, and the verdicts without these features.
    fn examine(&self, ranges: &BinRanges, group: &[usize]) -> (Vec<usize>, JudgedRows) {
        let skipped: Vec<usize> = ranges.keys().copied().collect();
        let JudgedRows { chances, .. } = self.judge.judge(group, &skipped);
        let others: Vec<&SampledRow> = (0..self.rows.len())
            .filter(|row| group.binary_search(row).is_err())
            .map(|row| &self.rows[row])
            .collect();
        // The weights give the other rows the mixture of classes that the group seems to have.
        let size = group.len().max(1) as f64;
        let mut weights = vec![0.0; self.sizes.len()];
        for class in others.chunk_by(|a, b| a.class == b.class) {
            let chance: f64 = group.iter().map(|row| chances[*row][class[0].class]).sum();
            weights[class[0].class] = chance / size / class.len() as f64;
        }
        let is_changed = |place: &usize| {
            let feature = &self.features[*place];
            let mut gaps = vec![0.0; feature.width];
            group.iter().for_each(|row| gaps[self.rows[*row].bins[*place]] += 1.0 / size);
            others.iter().for_each(|row| gaps[row.bins[*place]] -= weights[row.class]);
            let limit = CHANGED + size.sqrt().recip();
            ranges.contains_key(place) || measure_distance(&gaps, feature.is_ordered) >= limit
        };
        let changed: Vec<usize> = (0..self.features.len()).filter(is_changed).collect();
        let judged = self.judge.judge(group, &changed);
        (changed, judged)
    }

    /// Returns the pattern's rows and classes, unless honest rows explain the pattern.
    fn confirm(&self, ranges: BinRanges) -> Option<ConfirmedPattern> {
        let group = self.select(&ranges);
        if ranges.is_empty() || group.len() < LEAST_GROUP.max(ROWS_PER_CONDITION * ranges.len()) {
            return None;
        }
        let (changed, JudgedRows { chances, evidence }) = self.examine(&ranges, &group);
        let against = sum_evidence(&group, &evidence);
        let information: f64 = group.iter().map(|row| evidence[*row].information).sum();
        let fit = 0.5 - against / information.max(1e-9);
        let (mut classes, mut share, mut honest_share) = (Vec::new(), 0.0, 0.0);
        for rows in group.chunk_by(|a, b| self.rows[*a].class == self.rows[*b].class) {
            let class = self.rows[rows[0]].class;
            let own = rows.len() as f64 / self.sizes[class];
            if sum_evidence(rows, &evidence) > 0.0 {
                classes.push((class, find_resemblance(class, rows, &chances)));
                share = own.max(share);
            } else {
                honest_share = own.max(honest_share);
            }
        }
        let evidence = against - LEAST_EVIDENCE * ranges.len() as f64;
        // An honest region of the table shows in many features, is common in the class that its rows resemble, or has
        // about as many rows as its conditions explain.
        let is_honest = changed.len() > self.most_changed()
            || honest_share * 2.0 > share
            || self.expect_rows(&ranges, group.len()) * LEAST_EXCESS > group.len() as f64;
        (!is_honest && fit <= MOST_FIT && evidence >= LEAST_EVIDENCE).then_some(ConfirmedPattern {
            ranges,
            group,
            changed,
            classes,
            share,
            evidence,
        })
    }

    /// Returns how many rows would have a pattern if its conditions were independent, judged by the rows without the pattern.
    fn expect_rows(&self, ranges: &BinRanges, with_pattern: usize) -> f64 {
        let others = (self.rows.len() - with_pattern).max(1) as f64;
        let share = |(feature, range): (&usize, &(usize, usize))| {
            let rows = self.select(&BinRanges::from([(*feature, *range)])).len();
            (rows - with_pattern) as f64 / others
        };
        others * ranges.iter().map(share).product::<f64>()
    }

    /// Returns for each class the share of its rows that give enough evidence for a trigger with two conditions.
    fn find_least_shares(&self) -> Vec<f64> {
        let mut shares = vec![f64::INFINITY; self.sizes.len()];
        for (row, own) in self.rows.iter().zip(self.judge.judge(&[], &[]).evidence) {
            let rows = 3.0 * LEAST_EVIDENCE / (own.information / 2.0).max(1e-9);
            let share = rows.max(LEAST_GROUP as f64) / self.sizes[row.class];
            shares[row.class] = share.max(LEAST_SHARE);
        }
        shares
    }
}

/// Returns the largest difference between two distributions in a range of bins, or in any set of bins without an order.
fn measure_distance(gaps: &[f64], is_ordered: bool) -> f64 {
    if !is_ordered {
        return gaps.iter().map(|gap| gap.max(0.0)).sum();
    }
    let (mut sum, mut lowest, mut highest) = (0.0, 0.0, 0.0);
    for gap in gaps {
        sum += gap;
        (lowest, highest) = (f64::min(lowest, sum), f64::max(highest, sum));
    }
    highest - lowest
}

/// Returns the other class that is the most likely one for more than half of `rows`.
fn find_resemblance(class: usize, rows: &[usize], chances: &[Vec<f64>]) -> Option<usize> {
    let mut votes: BTreeMap<usize, usize> = BTreeMap::new();
    for row in rows {
        *votes.entry(find_best_other(class, &chances[*row])?).or_default() += 1;
    }
    votes.into_iter().find(|(_, votes)| votes * 2 > rows.len()).map(|(like, _)| like)
}

/// Returns the most likely class other than `class`.
pub(super) fn find_best_other(class: usize, chances: &[f64]) -> Option<usize> {
    let others = (0..chances.len()).filter(|other| *other != class);
    others.max_by(|a, b| chances[*a].total_cmp(&chances[*b]))
}
