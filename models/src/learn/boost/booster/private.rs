//! Implements a party's upload in a round of private trees.
//!
//! # Security
//! What a row adds depends only on that row and on the opened model, and is at most [`FULL`]
//! whatever the model is. Rounding a sum afterwards keeps both the direction and that bound.

use core::hint::select_unpredictable;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use quorate_crypto::search::private::ROW_BITS;
use quorate_protocols::model::Boost;
use quorate_protocols::sealed::{
    CLASS_WEIGHT, FULL_ODDS, PRIVATE_CELLS, PrivateStep, Side, draw_sides, shorten,
};
use quorate_protocols::workload::{BoostSpec, HistogramLayout};

use super::super::super::LearnError;
use super::super::super::blocks::BlockSource;
use super::super::super::data::weigh_once;
use super::super::block::BinnedBlock;
use super::super::descent::{BinnedColumn, Descent};
use super::super::plan::list_values;
use super::super::{SCORE_UNIT, find_bins, missing_place};
use super::{Booster, to_len};
use crate::cores::{count_workers, fold_on_cores};

/// Bits that a party drops from its sums. Rare cases leave a negative row less than one unit.
const FINE_BITS: u32 = 12;
/// The weight 1.
const FULL: f64 = (1u32 << (ROW_BITS + FINE_BITS)) as f64;

/// Returns the body of a round, given the words of [`Booster::private`].
pub(super) fn finish(spec: &BoostSpec, boost: &Boost, mut words: Vec<i64>) -> Vec<i64> {
    if spec.find_private_step(boost.round) != PrivateStep::Counts {
        words.iter_mut().for_each(|sum| *sum = shorten(*sum, FINE_BITS));
    }
    words
}

#[expect(clippy::cast_possible_truncation, reason = "from 0 to 2^24")]
fn to_units(weight: f64) -> i64 {
    (weight.clamp(0.0, 1.0) * FULL) as i64
}

/// Returns whether each row is positive, and its weight, which is 0 if the row does not count.
fn weigh_rows(block: &BinnedBlock) -> impl Iterator<Item = (bool, f64)> {
    weigh_once(&block.labels).zip(&block.scores).map(|((label, once), score)| {
        // Within these bounds, the exponential function takes the same way for every row.
        let ratio = libm::exp((*score as f64 * SCORE_UNIT).clamp(-40.0, 40.0)) / FULL_ODDS;
        let weight = select_unpredictable(label == 1, 1.0 / ratio, ratio);
        (label == 1, weight.min(1.0) * once as f64)
    })
}

/// Adds the scores of rows to the cells of all columns, in the histogram of each row's node.
fn add_scores(
    block: &BinnedBlock,
    (nodes, bars): (&[usize], &[f64]),
    layout: &HistogramLayout,
    histograms: &mut [i64],
) {
    let score = |((is_positive, weight), node): ((bool, f64), &usize)| {
        let own =
            select_unpredictable(is_positive, to_units(weight), -to_units(bars[*node] * weight));
        (node * layout.cells, own)
    };
    let scores = Vec::from_iter(weigh_rows(block).zip(nodes).map(score));
    for (own, column) in layout.columns.iter().zip(block.columns.iter()) {
        let cells = &mut histograms[own.start..];
        match column {
            BinnedColumn::Narrow(values) => add_column(values, &scores, cells),
            BinnedColumn::Wide(values) => add_column(values, &scores, cells),
        }
    }
}

fn add_column<T: Copy + Into<usize>>(values: &[T], scores: &[(usize, i64)], cells: &mut [i64]) {
    for (value, (first, score)) in values.iter().zip(scores) {
        let cell = &mut cells[first.wrapping_add((*value).into())];
        *cell = cell.wrapping_add(*score);
    }
}

/// Returns the score of each of the `sides` of a node.
fn score_sides(histogram: &[i64], layout: &HistogramLayout, sides: &[Side]) -> Vec<i64> {
    let mut below = vec![0];
    histogram.iter().for_each(|cell| below.push(below[below.len() - 1] + cell));
    let score = |Side { split, is_right, .. }: &Side| {
        let column = layout.columns[split.column as usize];
        let (cut, end) = (column.start + split.value as usize, column.start + column.width);
        // The last cell of a number holds the missing values.
        let last = if split.is_level { cut + 1 } else { end - usize::from(split.missing_left) };
        let right = below[last] - below[cut];
        if *is_right { right } else { below[end] - below[column.start] - right }
    };
    sides.iter().map(score).collect()
}

impl Booster {
    /// Returns the body of a round before any rounding.
    pub(super) fn private(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        rows: BlockSource<'_>,
    ) -> Result<Vec<i64>, LearnError> {
        let (step, open) = (spec.find_private_step(boost.round), spec.count_open(boost.round));
        if step == PrivateStep::Counts {
            return self.count_private_cells((spec, rows), boost, to_len(open)?);
        }
        let layout = self.bin_rows(&spec.with_precision_for(&boost.cuts), boost, rows)?;
        if step == PrivateStep::Leaves {
            return self.sum_nodes(boost, &layout, to_len(open)?, |block, leaves, sums| {
                for ((is_positive, weight), leaf) in weigh_rows(block).zip(leaves) {
                    sums[2 * leaf + usize::from(is_positive)] += to_units(weight);
                }
            });
        }
        let (bars, sides) = (boost.list_bars(spec), draw_sides(spec, boost));
        let add = |block: &BinnedBlock, nodes: &[usize], sums: &mut [i64]| {
            add_scores(block, (nodes, &bars), &layout, sums);
        };
        let histograms = self.sum_nodes(boost, &layout, bars.len() * layout.cells, add)?;
        let nodes = histograms.chunks(layout.cells);
        Ok(nodes.flat_map(|histogram| score_sides(histogram, &layout, &sides)).collect())
    }

    /// Counts the rows in the cells of each numeric column, and then by class up to `len` words.
    fn count_private_cells(
        &mut self,
        (spec, rows): (&BoostSpec, BlockSource<'_>),
        boost: &Boost,
        len: usize,
    ) -> Result<Vec<i64>, LearnError> {
        let (width, missing) = (PRIVATE_CELLS + 1, (missing_place(spec), u32::MAX));
        self.sum_placed((spec, rows), len, |block, held_out, words| {
            let (cells, classes) = words.split_at_mut(boost.cuts.len() * width);
            let labels = block.roles.weighted_labels().zip(held_out);
            for ((label, once), is_held_out) in labels.filter(|_| boost.round == 0) {
                let weight = once * i64::from(!is_held_out) * i64::from(CLASS_WEIGHT);
                classes[usize::from(label == 1)] += weight;
            }
            block.visit_numbers(held_out, |number, places, labels| {
                let found = find_bins(&boost.cuts[number], places, missing);
                for (cell, (_, once)) in found.into_iter().zip(labels) {
                    cells[number * width + PRIVATE_CELLS.min(cell as usize)] += once;
                }
            })
        })
    }

    /// Brings the scores up to date, and returns the sum of what the blocks `add` to `len` words,
    /// given each row's place among the open nodes.
    fn sum_nodes(
        &mut self,
        boost: &Boost,
        layout: &HistogramLayout,
        len: usize,
        add: impl Fn(&BinnedBlock, &[usize], &mut [i64]) + Sync,
    ) -> Result<Vec<i64>, LearnError> {
        let (growing, complete) = boost.trees.split_last().ok_or(LearnError::State)?;
        let new = complete.get(self.progress.trained..).ok_or(LearnError::State)?;
        let describe = |tree| Descent::new(tree, &layout.columns);
        let descents = BTreeMap::from_iter(new.iter().map(describe).enumerate());
        let values = Vec::from_iter(new.iter().map(list_values).enumerate());
        // Every node splits, so the open nodes are the last ones.
        let (descent, first) = (describe(growing), growing.nodes.len() / 2);
        let add_block = |block: &mut BinnedBlock, sums: &mut [i64]| {
            block.add_trees((&values, 1), &descents);
            let leaves = block.find_leaves(&descent);
            let nodes = (0..block.rows()).map(|row| usize::from(leaves.get(row)) - first);
            add(block, &Vec::from_iter(nodes), sums);
        };
        let fault = OnceLock::new();
        let parts = fold_on_cores(
            self.training.iter_mut(),
            count_workers(len),
            || vec![0; len],
            |sums, block| {
                if let Err(error) = block.with_columns(|block| add_block(block, sums)) {
                    _ = fault.set(error);
                }
            },
        );
        fault.into_inner().map_or(Ok(()), Err)?;
        self.progress.trained = complete.len();
        Ok((0..len).map(|word| parts.iter().map(|part| part[word]).sum()).collect())
    }
}
