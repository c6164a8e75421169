//! A party's part of boosted trees over the columns of several parties: see `docs/spec/vertical.md`.
//!
//! Label noise with standard deviation sigma drowns a class of fewer than sigma × 2^`depth` rows. Dither, the noise that hides
//! scores, costs most accuracy with a rare class.

mod blend;
mod last;
mod shapley;
mod xgboost;

use std::ops::Range;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::trees::grow::{
    DrawnSplit, DrawnTree, LEAF_ONE, TreeColumn, TreeGrower,
};
use quorate_protocols::fedv::trees::worker::{round_to, scale_labels};
use quorate_protocols::fedv::trees::{OPENED_BITS, leaf_sigma};
use quorate_protocols::job::Manifest;
use quorate_protocols::json::Hex32;
use quorate_protocols::wire::{Name, encode};
use quorate_protocols::workload::{Column, ColumnPart, TargetKind, VerticalSpec};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::part::outputs;
use crate::learn::LearnError;
use crate::learn::local_trees::xgboost_features;
use crate::rows::data::ColumnReader;
use crate::table::Table;
pub use last::{LastModel, LastModelGain, OTHERS};

/// Share of a column's variance from which a score counts as giving the column away.
const REVEALING: f64 = 0.5;
/// Groups of equal size into which rows are sorted by their score.
const SCORE_GROUPS: usize = 32;
/// Fewest rows of such a group, and of a level that is measured.
const MIN_GROUP_ROWS: usize = 20;
/// Most rows on which a party measures what its score reveals.
const MEASURED_ROWS: usize = 20_000;

/// Reads `rows` of a party's columns as its trees take them: numbers in their own unit, and the numbers of levels.
///
/// # Errors
/// [`LearnError::Data`] with line and column if a column is absent or a number is missing.
pub fn read_columns(
    table: &Table,
    columns: &[Column],
    rows: &[usize],
) -> Result<Vec<TreeColumn>, LearnError> {
    let read = |column: &Column| -> Result<TreeColumn, LearnError> {
        let range = match column.kind.parts().next() {
            Some(ColumnPart::Number { offset, scale_log2 }) => {
                Some((offset, 2f64.powi(scale_log2.into())))
            }
            _ => None,
        };
        let mut reader = ColumnReader::new(table, column)?;
        let mut values = Zeroizing::new(Vec::with_capacity(rows.len()));
        for row in rows {
            #[expect(clippy::cast_possible_truncation, reason = "XGBoost compares singles")]
            let value = match (range, reader.read(*row)?) {
                // The only level of a number says that it is missing.
                (Some(_), (_, Some(0))) => f32::NEG_INFINITY,
                (Some((offset, scale)), (number, _)) => {
                    ((offset + scale * number.unwrap_or(0.0)) as f32).clamp(f32::MIN, f32::MAX)
                }
                (None, (_, level)) => level.unwrap_or(0) as f32,
            };
            values.push(value);
        }
        Ok(TreeColumn { is_category: range.is_none(), values })
    };
    columns.iter().map(read).collect()
}

/// Returns a hash of a party's aligned rows. It reveals them to a guess, so key it before you store it.
#[must_use]
pub fn hash_rows(columns: &[TreeColumn], targets: Option<&Targets>) -> Hash {
    let labels = targets.map(scale_labels).unwrap_or_default();
    let first = hash_parts("quorate/tree-labels/1", &[&Zeroizing::new(encode(&*labels))]);
    columns.iter().fold(first, |before, column| {
        hash_parts("quorate/tree-rows/1", &[&before.0, &Zeroizing::new(encode(&*column.values))])
    })
}

/// Returns the columns that a party's `scores` give away, each with the share of its variance that they explain (R^2).
///
/// The guess of a column is its mean among rows with a similar score, or among the other rows with the same uploaded score,
/// whichever explains more. Numbers count by their rank, and a category by its most revealed level. A level can also be
/// guessed from one range of scores, because a rare level fills only a small part of a group of similar scores.
#[must_use]
pub fn find_revealed(
    names: &[Column],
    columns: &[TreeColumn],
    scores: &[i64],
) -> Vec<(String, f64)> {
    let uploaded = scores.iter().take(MEASURED_ROWS).map(|score| round_to(*score, OPENED_BITS));
    find_revealed_by(names, columns, &Vec::from_iter(uploaded))
}

/// As [`find_revealed`], for `scores` that are opened as they are.
pub(super) fn find_revealed_by(
    names: &[Column],
    columns: &[TreeColumn],
    scores: &[i64],
) -> Vec<(String, f64)> {
    let groups = ScoreGroups::new(scores);
    let count = groups.order.len();
    let of_column = |column: &TreeColumn| {
        let values: Vec<f32> = groups.order.iter().map(|row| column.values[*row]).collect();
        // The sort is stable, so the places of each value stay in ascending order.
        let mut places: Vec<usize> = (0..count).collect();
        places.sort_by(|a, b| values[*a].total_cmp(&values[*b]));
        let levels = places.chunk_by(|a, b| values[*a] == values[*b]);
        if column.is_category {
            let common = levels.filter(|level| level.len() >= MIN_GROUP_ROWS);
            let of_level =
                |level: &[usize]| groups.measure_level(level).max(measure_range(level, count));
            return common.map(of_level).fold(0.0, f64::max);
        }
        let (mut ranks, mut below) = (vec![0.0f64; count], 0usize);
        for level in levels {
            for place in level {
                ranks[*place] = (2 * below + level.len()) as f64;
            }
            below += level.len();
        }
        groups.measure(&ranks)
    };
    let measured =
        names.iter().zip(columns).map(|(name, column)| (name.name.clone(), of_column(column)));
    measured.filter(|(_, share)| *share > REVEALING).collect()
}

/// The measured rows, grouped by their uploaded score. A row's *place* is its position in `order`.
struct ScoreGroups {
    /// The rows, sorted by their score.
    order: Vec<usize>,
    /// Number of rows in each group of similar scores but the last.
    size: usize,
    /// For each place, the range of places that have the same score.
    ties: Vec<Range<usize>>,
    /// Number of rows whose score no other row has.
    unique: usize,
}

impl ScoreGroups {
    fn new(scores: &[i64]) -> Self {
        let scores = &scores[..scores.len().min(MEASURED_ROWS)];
        let mut order: Vec<usize> = (0..scores.len()).collect();
        order.sort_by_key(|row| scores[*row]);
        let mut ties: Vec<Range<usize>> = Vec::with_capacity(order.len());
        for rows in order.chunk_by(|a, b| scores[*a] == scores[*b]) {
            let (start, end) = (ties.len(), ties.len() + rows.len());
            ties.resize(end, start..end);
        }
        let size = order.len().div_ceil(SCORE_GROUPS).max(MIN_GROUP_ROWS);
        let unique = ties.iter().filter(|tie| tie.len() == 1).count();
        Self { order, size, ties, unique }
    }

    /// Returns the share of the variance of `values`, one for each place, that similar or equal scores explain.
    fn measure(&self, values: &[f64]) -> f64 {
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        let centred: Vec<f64> = values.iter().map(|value| value - mean).collect();
        let total: f64 = centred.iter().map(|value| value.powi(2)).sum();
        let between = |group: &[f64]| group.iter().sum::<f64>().powi(2) / group.len() as f64;
        let similar: f64 = centred.chunks(self.size).map(between).sum();
        // A row does not count towards its own guess, so a unique score explains nothing.
        let miss = |tie: &[Range<usize>]| {
            let group = &centred[tie[0].clone()];
            let (sum, others) = (group.iter().sum::<f64>(), (group.len() - 1).max(1) as f64);
            group.iter().map(|own| (own - (sum - own) / others).powi(2)).sum::<f64>()
        };
        let missed: f64 = self.ties.chunk_by(|a, b| a == b).map(miss).sum();
        if total > 0.0 { similar.max(total - missed) / total } else { 0.0 }
    }

    /// Returns [`Self::measure`] of values that are 1 at the ascending `places` and 0 elsewhere. Visits only these places.
    fn measure_level(&self, places: &[usize]) -> f64 {
        let (rows, count) = (places.len() as f64, self.order.len());
        let mean = rows / count as f64;
        let total = rows * (1.0 - mean);
        let between = |hits: &[usize]| {
            let first = hits[0] - hits[0] % self.size;
            (hits.len() as f64).powi(2) / self.size.min(count - first) as f64
        };
        let groups = places.chunk_by(|a, b| *a / self.size == *b / self.size);
        let similar = groups.map(between).sum::<f64>() - rows * mean;
        // A row with a unique score is missed by mean^2, or by (1 - mean)^2 if it has the level. Other rows are missed only
        // if their score occurs both with and without the level.
        let miss = |hits: &[usize]| match self.ties[hits[0]].len() {
            1 => 1.0 - 2.0 * mean,
            all => {
                let (with, all) = (hits.len() as f64, all as f64);
                with * (all - with) * all / (all - 1.0).powi(2)
            }
        };
        let ties = places.chunk_by(|a, b| self.ties[*a] == self.ties[*b]);
        let missed = self.unique as f64 * mean.powi(2) + ties.map(miss).sum::<f64>();
        if total > 0.0 { similar.max(total - missed) / total } else { 0.0 }
    }
}

/// Returns the share of a level's variance that the best range of scores explains. The range has as many rows as the level.
///
/// `places` holds the ascending positions of the level's rows among `count` rows, which are sorted by their score.
fn measure_range(places: &[usize], count: usize) -> f64 {
    let rows = places.len();
    let count_inside = |(skipped, first): (usize, &usize)| {
        places.partition_point(|place| *place < first + rows) - skipped
    };
    let inside = places.iter().enumerate().map(count_inside).max().unwrap_or(0);
    let covariance = (inside * count).saturating_sub(rows * rows);
    let variance = (rows * (count - rows)).max(1);
    (covariance as f64 / variance as f64).powi(2)
}

/// Returns the warning about a column that [`find_revealed`] has found.
#[must_use]
pub fn warn_of_revealed((column, share): &(String, f64)) -> String {
    format!(
        "column {column}: your score explains {:.0} % of this column, so the label holder may infer it",
        100.0 * share
    )
}

/// Returns a warning for the label holder if the rarer class has too few rows to stand out from the noise in the leaves.
#[must_use]
pub fn warn_of_rare_class(
    spec: &VerticalSpec,
    targets: &Targets,
    has_label: &[bool],
) -> Option<String> {
    let Targets::Classes(classes) = targets else { return None };
    let rows = |class: u32| {
        classes.iter().zip(has_label).filter(|(own, has)| **has && **own == class).count()
    };
    let (rarer, needed) =
        (rows(0).min(rows(1)), leaf_sigma(spec) * f64::from(1u32 << spec.trees()?.depth));
    ((rarer as f64) < needed).then(|| {
        format!(
            "the rarer class has {rarer} rows, but the label noise hides much of a class with fewer than {needed:.0}; to \
             learn more from the other parties, raise epsilon or lower depth"
        )
    })
}

/// Exact Shapley values of some rows.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TreeReasons {
    pub features: Vec<String>,
    /// For each row the value of each feature, followed by the value that all rows begin with.
    pub rows: Vec<Vec<f64>>,
}

/// What one party keeps of a finished job.
#[derive(Clone, Serialize, Deserialize)]
pub struct TreePart {
    /// The job that grew the trees.
    pub spec: VerticalSpec,
    pub party: Name,
    /// The authorities of that job, sorted by name.
    pub authorities: Vec<Name>,
    pub trees: Vec<DrawnTree>,
    /// The result of [`find_revealed`].
    pub revealed: Vec<(String, f64)>,
    /// The model that scores rows; only at the label holder.
    pub last: Option<LastModel>,
}

impl TreePart {
    fn columns(&self) -> &[Column] {
        self.spec.block(&self.party).map_or(&[], |block| block.columns.as_slice())
    }

    /// Returns the score of `rows` as this party uploads it, in units of 1/256.
    pub(super) fn score(&self, table: &Table, rows: &[usize]) -> Result<Vec<i64>, LearnError> {
        let settings = *self.spec.trees().ok_or(LearnError::State)?;
        let columns = read_columns(table, self.columns(), rows)?;
        let grower = TreeGrower::new(settings, columns, rows.len(), self.trees.clone());
        Ok(grower.scores().iter().map(|score| round_to(*score, OPENED_BITS)).collect())
    }

    /// Returns the name of the party's trees.
    #[must_use]
    pub fn hash(&self) -> Hash {
        hash_parts("quorate/vertical-trees/1", &[&encode(&self.trees)])
    }

    /// Returns what one unit of a leaf is worth in the target's unit, and what this party's scores begin with.
    fn scale(&self) -> (f64, f64) {
        match self.spec.target_kind {
            TargetKind::Classes(_) => (1.0 / LEAF_ONE, 0.0),
            TargetKind::Real { offset, scale } => {
                (8.0 * scale / LEAF_ONE, if self.party == self.spec.holder { offset } else { 0.0 })
            }
        }
    }

    /// Returns the function that finds a split's feature among those of the XGBoost file, in which each level is a feature.
    fn feature_finder(&self) -> impl Fn(&DrawnSplit) -> usize + use<> {
        let widths = self
            .columns()
            .iter()
            .map(|column| column.kind.parts().next().map_or(0, |part| part.features()));
        let firsts: Vec<u64> =
            widths.scan(0, |next, width| Some(core::mem::replace(next, *next + width))).collect();
        move |split| {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "the number of a level"
            )]
            let level = if split.is_level { split.cut as u64 } else { 0 };
            usize::try_from(firsts[split.column as usize] + level).unwrap_or(usize::MAX)
        }
    }

    /// Returns the Shapley values of `rows` of `table`.
    ///
    /// The label holder gets those of its last model, for its own features and for the `others`' summed score. Another party
    /// gets those of its own score.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn explain(
        &self,
        table: &Table,
        rows: &[usize],
        others: &[f64],
    ) -> Result<TreeReasons, LearnError> {
        if let Some(last) = &self.last {
            return last.explain(table, self.columns(), (rows, others));
        }
        let (features, columns) =
            (xgboost_features(self.columns()), read_columns(table, self.columns(), rows)?);
        let (unit, start) = self.scale();
        let mut values = vec![vec![0.0; features.len() + 1]; rows.len()];
        let finder = self.feature_finder();
        for tree in &self.trees {
            shapley::add_tree(tree, &columns, &finder, &mut values);
        }
        for row in &mut values {
            row.iter_mut().for_each(|value| *value *= unit);
            row[features.len()] += start;
        }
        Ok(TreeReasons { features, rows: values })
    }

    /// Returns the party's model file for the job of `manifest`.
    ///
    /// # Errors
    /// [`LearnError::State`] if the last model has no trees.
    pub fn document(&self, manifest: &Manifest) -> Result<Value, LearnError> {
        let names = xgboost_features(self.columns());
        let features: Vec<Value> = names.iter().map(|name| json!({ "name": name })).collect();
        let revealed: Vec<Value> = self
            .revealed
            .iter()
            .map(|(column, share)| json!({ "column": column, "r2": share }))
            .collect();
        Ok(json!({
            "format": 1, "job": Hex32::from(manifest.hash()), "title": manifest.title, "party": self.party,
            "identifiers": self.spec.identifiers, "outputs": outputs(&self.spec), "features": features,
            "revealed": revealed,
            "xgboost": xgboost::write(&self.trees, &names, &self.feature_finder(), self.scale()),
            "last_model": self.last.as_ref().map(LastModel::to_xgboost).transpose()?,
            "gain": self.last.as_ref().and_then(|last| last.gain.as_ref()),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_of_a_level_give_the_same_share_as_a_pass_over_all_rows() {
        // The scores are constant, tied, partly unique and all unique. The last group of similar scores is short.
        for distinct in [1, 7, 150, 250] {
            let scores: Vec<i64> =
                (0..250i64).map(|row| (row % distinct) << (30 - OPENED_BITS)).collect();
            let groups = ScoreGroups::new(&scores);
            let levels: [fn(usize) -> bool; 5] = [
                |row| row % 7 < 2,
                |row| row % 150 < 30,
                |row| row % 150 > 90,
                |row| row > 225,
                |_| true,
            ];
            for has_level in levels {
                let hits: Vec<bool> = groups.order.iter().map(|row| has_level(*row)).collect();
                let places: Vec<usize> = (0..hits.len()).filter(|place| hits[*place]).collect();
                let values: Vec<f64> = hits.iter().map(|hit| f64::from(u8::from(*hit))).collect();
                let (share, expected) = (groups.measure_level(&places), groups.measure(&values));
                assert!(
                    (share - expected).abs() < 1e-9,
                    "{share}, {expected} with {distinct} scores"
                );
            }
        }
    }
}
