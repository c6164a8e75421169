//! Boosted trees: what they say of rows, and in [`Booster`] what a party's rows add to the sums.
//!
//! Monotone constraints work as in XGBoost: the search skips splits in the wrong direction, and bounds the leaves on both sides
//! of allowed splits. With `missing = "marked"`, the score of a missing value is unconstrained. With `splits = "random"`,
//! constraints can cost more accuracy: nodes below a constrained split can split only that column, and missing values get the
//! bounds of the numbers in their branch.
//!
//! Trees that grow together correct the same errors and can overshoot, so a `learning_rate` above 0.1 takes more rounds.

mod block;
mod booster;
mod covers;
mod descent;
mod ensemble;
mod foreign;
mod histogram;
mod joined;
mod learner;
mod own_export;
mod own_training;
mod placed;
mod plan;
mod portable;
mod sample;
mod shapley;
mod slopes;
mod unsorted;
mod xgboost;
pub(crate) mod xgboost_file;

use core::hint::select_unpredictable;
use std::collections::BTreeMap;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::lookup::find_bins;
use quorate_protocols::internal::{Binning, TreeRules};
use quorate_protocols::model::{Boost, BoostNode, BoostTree, ModelState, SCORE_BITS};
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::workload::{BoostSpec, Buckets, ColumnKind, ColumnPart, Missing, Workload};

pub use booster::Booster;
#[doc(hidden)]
pub use covers::OwnCovers;
pub(super) use covers::count_leaf_rows;
pub(crate) use ensemble::Ensemble;
pub use foreign::XgboostFile;
pub(super) use learner::USUAL;
#[doc(hidden)]
pub use learner::with_real_target;
pub(crate) use own_training::OwnTraining;
pub use placed::split;
pub(crate) use placed::{choose_held_out, list_held_out};
pub use shapley::contributions;
pub(crate) use xgboost::convert_to_xgboost;
pub use xgboost::{feature_names, features, to_xgboost, xgboost_names};

use self::block::{BinnedBlock, list_all_cells};
use self::descent::Descent;
use super::LearnError;
use super::model_file::ModelFile;
use crate::rows::blocks::{BlockSource, count_block_rows};
use crate::rows::data::Dataset;

/// 2^-[`SLOPE_BITS`]: the unit of gradients and second derivatives.
const SLOPE_UNIT: f64 = 1.0 / (1u64 << SLOPE_BITS) as f64;

/// 2^-[`SCORE_BITS`]: the unit of scores.
const SCORE_UNIT: f64 = 1.0 / (1u64 << SCORE_BITS) as f64;

/// Returns exact trees with the default settings.
pub(crate) fn plan_exact_trees(
    schema: quorate_protocols::workload::Schema,
) -> quorate_protocols::workload::Workload {
    BoostSpec::default_for(schema).with_exact_defaults().into()
}

/// The trees of a state.
///
/// # Errors
/// [`LearnError::State`] when it has none.
pub fn trees(state: &ModelState) -> Result<&Boost, LearnError> {
    state.boost().ok_or(LearnError::State)
}

/// Where a missing number stands.
#[inline]
fn missing_place(spec: &BoostSpec) -> u32 {
    let bucket = usize::try_from(Buckets::COUNT).unwrap_or(usize::MAX);
    match TreeRules::of(spec).binning {
        Binning::Coarse => u32::try_from(bucket).unwrap_or(0),
        _ => Buckets::first_place(bucket),
    }
}

/// Returns where u lies: its [place](Buckets::place), with coarse bins its bucket, and for NaN
/// the [`missing_place`].
#[inline(always)]
fn place(spec: &BoostSpec, u: f64) -> u32 {
    // The maximum of NaN and -1 is -1.
    let place = match TreeRules::of(spec).binning {
        Binning::Coarse => u32::try_from(Buckets::of(u.max(-1.0))).unwrap_or(u32::MAX),
        _ => Buckets::place(u.max(-1.0)),
    };
    select_unpredictable(u.is_nan(), missing_place(spec), place)
}

/// Returns the [`places`] of each row.
fn rows_of<'a>(spec: &BoostSpec, places: &'a [u32]) -> core::slice::ChunksExact<'a, u32> {
    places.chunks_exact(spec.features().count().max(1))
}

/// Returns where each value lies, row by row: the [place] of a number, beyond the last for a missing one.
///
/// # Security
/// Here and in the bins, a missing number takes the same steps as any other, or the time would show how many a party has.
fn places(spec: &BoostSpec, data: &Dataset) -> Result<Vec<u32>, LearnError> {
    let place = |u: f64, is_marked: bool| place(spec, select_unpredictable(is_marked, f64::NAN, u));
    let (sources, numbers, levels) = list_sources(spec);
    if data.numeric.len() != numbers * data.rows || data.levels.len() != levels * data.rows {
        return Err(LearnError::State);
    }
    let mut found = Vec::with_capacity(sources.len() * data.rows);
    for row in 0..data.rows {
        let (numeric, level) = (&data.numeric[row * numbers..], &data.levels[row * levels..]);
        found.extend(sources.iter().map(|source| match *source {
            ValueSource::Marked(at, mark) => place(numeric[at], level[mark] == 0),
            ValueSource::Number(at) => place(numeric[at], false),
            ValueSource::Level(at) => level[at],
        }));
    }
    Ok(found)
}

/// Where a row of a [`Dataset`] has the value of a column that trees split.
enum ValueSource {
    Number(usize),
    /// A number, and the level that is 0 if it is missing.
    Marked(usize, usize),
    Level(usize),
}

/// Returns the source of each column, and the numbers and levels of a row.
fn list_sources(spec: &BoostSpec) -> (Vec<ValueSource>, usize, usize) {
    let (mut sources, mut numbers, mut levels) = (Vec::new(), 0, 0);
    for column in &spec.schema.columns {
        sources.extend(column.kind.parts().next().and_then(|part| match (&column.kind, part) {
            (ColumnKind::Role(_), _) => None,
            (ColumnKind::Measure { missing: Missing::Marked, .. }, _) => {
                Some(ValueSource::Marked(numbers, levels))
            }
            (_, ColumnPart::Number { .. }) => Some(ValueSource::Number(numbers)),
            (_, ColumnPart::Levels(_)) => Some(ValueSource::Level(levels)),
        }));
        column.kind.parts().for_each(|part| match part {
            ColumnPart::Number { .. } => numbers += 1,
            ColumnPart::Levels(_) => levels += 1,
        });
    }
    (sources, numbers, levels)
}

/// Rows as the trees see them.
#[derive(Default)]
pub struct BinnedRows {
    columns: usize,
    /// n x columns: bin or level.
    values: Vec<u16>,
    /// Of each column its bins, if it is a number.
    bins: Vec<Option<u32>>,
}

impl BinnedRows {
    /// The rows of `data` in the bins of `boost`.
    ///
    /// # Errors
    /// [`LearnError::State`] when they are of another schema.
    pub fn new(spec: &BoostSpec, boost: &Boost, data: &Dataset) -> Result<Self, LearnError> {
        let (sources, numbers, levels) = list_sources(spec);
        if data.numeric.len() != numbers * data.rows || data.levels.len() != levels * data.rows {
            return Err(LearnError::State);
        }
        let bins = Vec::from_iter(spec.features().map(|own| own.is_none().then_some(spec.bins)));
        let (columns, missing) = (bins.len(), (missing_place(spec), spec.bins));
        let blocks = BlockSource::Whole(data).map(|block| {
            let (mut values, mut cuts) = (Vec::new(), boost.cuts.iter());
            for (column, (source, bins)) in sources.iter().zip(&bins).enumerate() {
                let mut cells = placed::read_places(spec, block, source)?;
                if bins.is_some() {
                    cells = find_bins(cuts.next().ok_or(LearnError::State)?, &cells, missing);
                }
                values.resize(cells.len() * columns, 0);
                for (row, cell) in values.chunks_exact_mut(columns).zip(cells) {
                    row[column] = u16::try_from(cell).map_err(|_| LearnError::State)?;
                }
            }
            Ok(values)
        })?;
        Ok(Self { columns, values: blocks.concat(), bins })
    }

    fn rows(&self) -> impl ExactSizeIterator<Item = &[u16]> {
        self.values.chunks_exact(self.columns.max(1))
    }

    /// Of each row a score for each output, in units of 2^-[`SCORE_BITS`].
    #[must_use]
    pub fn scores(&self, spec: &BoostSpec, boost: &Boost) -> Vec<Vec<i64>> {
        let outputs = spec.outputs();
        let values = Vec::from_iter(boost.chosen(spec).iter().map(plan::list_values).enumerate());
        let mut scores = Vec::with_capacity(self.rows().len());
        self.visit_blocks(spec, boost, |mut block, descents| {
            block.add_trees((&values, outputs), descents);
            scores.extend(block.scores.chunks_exact(outputs).map(<[i64]>::to_vec));
        });
        scores
    }

    /// Returns for each node of each tree the sum of the `weights` of the rows that end there.
    fn weigh_leaves(&self, spec: &BoostSpec, boost: &Boost, weights: &[i64]) -> Vec<Vec<i64>> {
        let trees = boost.chosen(spec).iter();
        let mut sums = Vec::from_iter(trees.map(|tree| vec![0; tree.nodes.len()]));
        let mut first = 0;
        self.visit_blocks(spec, boost, |block, descents| {
            for (sums, descent) in sums.iter_mut().zip(descents.values()) {
                let leaves = block.find_leaves(descent);
                for (row, weight) in weights[first..][..block.rows()].iter().enumerate() {
                    sums[usize::from(leaves.get(row))] += weight;
                }
            }
            first += block.rows();
        });
        sums
    }

    /// Visits each block of these rows, with its initial scores and the way through each tree.
    fn visit_blocks(
        &self,
        spec: &BoostSpec,
        boost: &Boost,
        mut visit: impl FnMut(BinnedBlock, &BTreeMap<usize, Descent>),
    ) {
        let width = self.columns.max(1);
        let mut columns = list_all_cells(spec, boost).columns;
        columns.truncate(self.columns);
        let descents = boost.chosen(spec).iter().map(|tree| Descent::new(tree, &columns));
        let descents = BTreeMap::from_iter(descents.enumerate());
        for rows in self.values.chunks(count_block_rows(width) * width) {
            let cells = columns.iter().map(|column| {
                let cells = rows.chunks_exact(width).map(|row| u32::from(row[column.column]));
                BinnedColumn::new(&Vec::from_iter(cells), column.width)
            });
            let base = vec![boost.base; rows.len() / width * spec.outputs()];
            visit(BinnedBlock::unlabelled(cells.collect(), rows.len() / width, base), &descents);
        }
    }
}

/// What a row's scores say: the probabilities of the classes, or the value of a target that is a number.
#[must_use]
pub fn leanings(spec: &BoostSpec, scores: &[i64]) -> Vec<f64> {
    match (spec.real, scores) {
        (Some(target), [score]) => {
            vec![target.offset + spec.score_unit() * (*score as f64 * SCORE_UNIT)]
        }
        _ if !spec.weighs_classes() => probabilities(scores),
        _ => probabilities(&unweighted(spec, scores)),
    }
}

/// Scores of rows as they are, from those of a training in which some classes counted more.
fn unweighted(spec: &BoostSpec, scores: &[i64]) -> Vec<i64> {
    let first = usize::from(spec.outputs() == 1);
    #[expect(clippy::cast_possible_truncation, reason = "logarithms of checked weights")]
    let shift = |class| (spec.shift(class) / SCORE_UNIT) as i64;
    scores.iter().enumerate().map(|(output, score)| score - shift(output + first)).collect()
}

/// The probability of the second of two classes.
fn positive(score: i64) -> f64 {
    1.0 / (1.0 + libm::exp(-(score as f64 * SCORE_UNIT)))
}

/// Probabilities of the classes, from a row's scores.
fn probabilities(scores: &[i64]) -> Vec<f64> {
    if let [score] = scores {
        let positive = positive(*score);
        return vec![1.0 - positive, positive];
    }
    let most = scores.iter().copied().max().unwrap_or(0);
    let parts: Vec<f64> =
        scores.iter().map(|score| libm::exp((score - most) as f64 * SCORE_UNIT)).collect();
    let all: f64 = parts.iter().sum();
    parts.into_iter().map(|part| part / all).collect()
}

/// By how much the split of a node made the loss smaller, as XGBoost counts it: twice. Sealed trees do not reveal it.
fn gain(spec: &BoostSpec, tree: &BoostTree, node: &BoostNode) -> f64 {
    if spec.is_sealed() {
        return 0.0;
    }
    // A leaf's value is its weight -G / (H + l2), of which the learning rate counts.
    let worth = |node: Option<&BoostNode>| {
        let Some(node) = node else { return 0.0 };
        let weight = node.leaf as f64 * SCORE_UNIT / spec.learning_rate;
        weight * weight * (node.hessian as f64 * SLOPE_UNIT + spec.l2)
    };
    let Some(split) = node.split else { return 0.0 };
    let [left, right] = [split.first, split.first + 1].map(|place| tree.nodes.get(place as usize));
    let unit = spec.score_unit();
    unit * unit * (worth(left) + worth(right) - worth(Some(node))).max(0.0)
}

/// Columns by their share of what all splits gained, the most important first. In sealed trees every split counts 1.
///
/// # Errors
/// [`LearnError::State`] when the state has no trees.
pub fn importance(spec: &BoostSpec, state: &ModelState) -> Result<Vec<(String, f64)>, LearnError> {
    let mut gains: Vec<(String, f64)> =
        spec.schema.inputs().map(|column| (column.name.clone(), 0.0)).collect();
    for tree in trees(state)?.chosen(spec) {
        for node in &tree.nodes {
            let column = node.split.and_then(|split| gains.get_mut(split.column as usize));
            if let Some((_, sum)) = column {
                *sum += if spec.is_sealed() { 1.0 } else { gain(spec, tree, node) };
            }
        }
    }
    let all: f64 = gains.iter().map(|(_, gain)| gain).sum();
    gains.iter_mut().for_each(|(_, gain)| *gain /= all.max(f64::MIN_POSITIVE));
    gains.sort_by(|a, b| b.1.total_cmp(&a.1));
    Ok(gains)
}

/// Returns the share of cases among a model's training rows, and the number of training rows per validation row.
///
/// Only boosted trees for two classes store this share, as their initial score. A continued training keeps the initial
/// score of the earlier model, so its share is unknown.
pub(super) fn find_training_share(model: &ModelFile) -> Option<(f64, f64)> {
    let Workload::Boost(spec) = &model.workload else { return None };
    let base = trees(&model.state).ok()?.base;
    let held_out = f64::from(spec.held_out_permille);
    let is_known = base != 0
        && held_out > 0.0
        && spec.real.is_none()
        && spec.outputs() == 1
        && model.workload.continued().is_none();
    if !is_known {
        return None;
    }
    Some((*leanings(spec, &[base]).last()?, (1000.0 - held_out) / held_out))
}

#[cfg(test)]
mod tests;
