//! Implements a party's upload in a round of private trees.
//!
//! # Security
//! What a row adds depends only on that row and on the opened model, and is at most [`FULL`]
//! whatever the model is. Rounding a sum afterwards keeps both the direction and that bound. If the
//! rows have [`Customers`], the same holds for all rows of one.

use core::hint::select_unpredictable;
use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_crypto::search::private::ROW_BITS;
use quorate_kernels::column::BinnedColumn;
use quorate_protocols::internal::{Condition, SCORE_LENGTH};
use quorate_protocols::model::Boost;
use quorate_protocols::sealed::{
    CLASS_WEIGHT, FULL_ODDS, PRIVATE_CELLS, PrivateStep, Side, VALIDATION_CELLS, draw_sides,
    shorten,
};
use quorate_protocols::workload::{BoostSpec, Buckets, HistogramLayout};

use super::super::super::LearnError;
use super::super::block::BinnedBlock;
use super::super::descent::Descent;
use super::super::plan::{NodeRequest, list_values};
use super::super::{SCORE_UNIT, find_bins, missing_place};
use super::{Booster, count_blocks, to_len};
use crate::cores::on_all_cores;
use crate::learn::private_validation::find_word;
use crate::rows::blocks::BlockSource;
use crate::rows::customers::{Customers, RowScore};
use crate::rows::data::{real_value, weigh_once};
use crate::rows::roles::ONE_ROW;

/// Bits that a party drops from its sums. Rare cases leave a negative row less than one unit.
pub(super) const FINE_BITS: u32 = 12;
/// The weight 1.
const FULL: f64 = (1u32 << (ROW_BITS + FINE_BITS)) as f64;
/// The longest vector of a customer's scores. It is below [`FULL`], because each node or leaf that a
/// customer reaches adds its own rounding.
pub(super) const CUSTOMER_LENGTH: u32 = SCORE_LENGTH << FINE_BITS;

/// Returns the body of a round, given the words of [`Booster::private`].
pub(super) fn finish(spec: &BoostSpec, boost: &Boost, mut words: Vec<i64>) -> Vec<i64> {
    let fine_words = match spec.find_private_step(boost.round) {
        PrivateStep::Counts => count_class_words(spec, boost),
        _ => words.len(),
    };
    words.iter_mut().rev().take(fine_words).for_each(|sum| *sum = shorten(*sum, FINE_BITS));
    words
}

/// Returns the words that end a round of counts.
const fn count_class_words(spec: &BoostSpec, boost: &Boost) -> usize {
    if boost.round == 0 { spec.schema.classes.len() } else { 0 }
}

/// Returns what each row counts, from 0 to 1: from edition 10 on, its weight over the bound of its class.
pub(super) fn list_row_weights(
    spec: &BoostSpec,
    labels: &[u32],
    weights: impl Iterator<Item = (u32, i64)>,
) -> Vec<f64> {
    if !spec.has_paired_rules() || spec.schema.find_weight().is_none() {
        return weigh_once(labels).map(|(_, once)| once as f64).collect();
    }
    let bounds = [0, 1].map(|label| spec.schema.most_weight_of(label) * ONE_ROW as f64);
    let divide = |(label, weight): (u32, i64)| weight as f64 / bounds[usize::from(label == 1)];
    weights.map(divide).map(|share| share.clamp(0.0, 1.0)).collect()
}

#[expect(clippy::cast_possible_truncation, reason = "from 0 to 2^24")]
fn to_units(weight: f64) -> i64 {
    (weight.clamp(0.0, 1.0) * FULL) as i64
}

/// Returns the weight of each row in the growing tree. `shift` is the part of a score that training ignores.
fn weigh_rows(block: &BinnedBlock, shift: f64) -> Vec<f64> {
    let weigh = |((label, once), score): ((u32, i64), &i64)| {
        // Within these bounds, the exponential function takes the same way for every row.
        let odds = libm::exp((*score as f64 * SCORE_UNIT - shift).clamp(-40.0, 40.0));
        let ratio = odds / FULL_ODDS;
        select_unpredictable(label == 1, 1.0 / ratio, ratio).min(1.0) * once as f64
    };
    weigh_once(&block.labels).zip(&block.scores).map(weigh).collect()
}

/// Returns what each row adds, given its place among the open nodes. `bars` are those of the nodes,
/// or `None` in the round of the leaves.
fn score_rows(
    block: &BinnedBlock,
    nodes: impl Iterator<Item = usize>,
    bars: Option<&[f64]>,
) -> Vec<RowScore> {
    let score = |((label, weight), node): ((&u32, &f64), usize)| {
        let is_positive = *label == 1;
        let Some(bars) = bars else {
            let place = 2 * node + usize::from(is_positive);
            return RowScore { place, units: to_units(*weight) };
        };
        let (bar, sign) = select_unpredictable(is_positive, (1.0, 1), (bars[node], -1));
        RowScore { place: node, units: sign * to_units(bar * weight) }
    };
    block.labels.iter().zip(&block.private_weights).zip(nodes).map(score).collect()
}

/// Returns the score of each candidate of a search.
pub(super) fn score_candidates(
    histogram: impl Iterator<Item = i64>,
    layout: &HistogramLayout,
    candidates: impl Iterator<Item = Condition>,
) -> Vec<i64> {
    let mut below = vec![0];
    histogram.for_each(|cell| below.push(below[below.len() - 1] + cell));
    let score = |Condition { side, end: interval_end, .. }: Condition| {
        let Side { split, is_right, .. } = side;
        let column = layout.columns[split.column as usize];
        let (cut, end) = (column.start + split.value as usize, column.start + column.width);
        // The last cell of a number holds the missing values.
        let last = if split.is_level { cut + 1 } else { end - usize::from(split.missing_left) };
        let last = interval_end.map_or(last, |bin| column.start + bin as usize);
        let right = below[last] - below[cut];
        if is_right { right } else { below[end] - below[column.start] - right }
    };
    candidates.map(score).collect()
}

/// What decides the score of each row in a round of splits or leaves.
struct TreeRound<'a> {
    boost: &'a Boost,
    layout: &'a HistogramLayout,
    bars: Option<&'a [f64]>,
    shift: f64,
    customers: Option<&'a Customers>,
}

/// Returns for each row of each block whether a round of counts leaves it out, so that one row of
/// each customer is left.
fn choose_uncounted(
    customers: &Customers,
    rows: BlockSource<'_>,
    held_out: &[Vec<bool>],
) -> Result<Vec<Vec<bool>>, LearnError> {
    let labels = rows.map(|block| Ok(block.read_labelled(&[])?.labels))?.concat();
    let each = weigh_once(&labels).zip(held_out.iter().flatten());
    let mut counts = Vec::from_iter(each.map(|((_, once), is_out)| once == 1 && !is_out));
    customers.keep_one_row(&mut counts);
    let mut is_out = counts.into_iter().map(|counts| !counts);
    Ok(held_out.iter().map(|block| is_out.by_ref().take(block.len()).collect()).collect())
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
        if step == PrivateStep::Validation {
            return self.count_validation_cells(spec, boost, rows.find_customers());
        } else if spec.has_rules() {
            return self.sum_rules(spec, boost, &layout, rows.find_customers());
        }
        let (shift, customers) = (spec.find_sampling_shift(), rows.find_customers());
        let mut round = TreeRound { boost, layout: &layout, bars: None, shift, customers };
        if step == PrivateStep::Leaves {
            return self.sum_nodes(spec, &round, to_len(open)?);
        }
        let (bars, sides) = (boost.list_bars(spec), draw_sides(spec, boost));
        round.bars = Some(&bars);
        let histograms = self.sum_nodes(spec, &round, bars.len())?;
        let nodes = histograms.chunks(layout.cells);
        let score = |histogram: &[i64]| {
            let candidates = sides.iter().copied().map(Condition::from);
            score_candidates(histogram.iter().copied(), &layout, candidates)
        };
        Ok(nodes.flat_map(score).collect())
    }

    /// Counts the rows in the cells of each numeric column and of a numeric target, and then by class.
    fn count_private_cells(
        &mut self,
        (spec, rows): (&BoostSpec, BlockSource<'_>),
        boost: &Boost,
        len: usize,
    ) -> Result<Vec<i64>, LearnError> {
        let (width, missing) = (PRIVATE_CELLS + 1, (missing_place(spec), u32::MAX));
        let choose = |customers| choose_uncounted(customers, rows, &self.held_out);
        let uncounted = rows.find_customers().map(choose).transpose()?;
        self.sum_placed((spec, rows), len, |block, held_out, words| {
            let held_out = uncounted.as_ref().map_or(held_out, |all| &all[block.number()]);
            let (cells, classes) = words.split_at_mut(len - count_class_words(spec, boost));
            let labels = &block.roles.labels;
            let weights =
                list_row_weights(spec, labels, block.roles.weigh_labels(&block.role_schema));
            for (((label, _), weight), is_held_out) in weigh_once(labels).zip(weights).zip(held_out)
            {
                let Some(word) = classes.get_mut(label as usize) else { continue };
                let units = (to_units(weight) * i64::from(CLASS_WEIGHT)) >> ROW_BITS;
                *word += units * i64::from(!is_held_out);
            }
            if spec.real.is_some() {
                let number = cells.len() / width - 1;
                let values = Vec::from_iter(weigh_once(labels).map(|(label, _)| real_value(label)));
                let found = find_bins(&boost.cuts[number], &Buckets::place_all(&values), missing);
                for (cell, ((_, once), is_held_out)) in
                    found.into_iter().zip(weigh_once(labels).zip(held_out))
                {
                    cells[number * width + PRIVATE_CELLS.min(cell as usize)] +=
                        once * i64::from(!is_held_out);
                }
            }
            block.visit_numbers(held_out, |number, places, labels| {
                let found = find_bins(&boost.cuts[number], places, missing);
                for (cell, (_, once)) in found.into_iter().zip(labels) {
                    cells[number * width + PRIVATE_CELLS.min(cell as usize)] += once;
                }
            })
        })
    }

    /// Counts the validation rows by their scores or errors, with one row of each customer.
    fn count_validation_cells(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        customers: Option<&Customers>,
    ) -> Result<Vec<i64>, LearnError> {
        self.validate((spec, boost), &boost.trees)?;
        let labels = self.validation.iter().flat_map(|block| weigh_once(&block.labels));
        let mut counts = Vec::from_iter(labels.map(|(_, once)| once == 1));
        customers.inspect(|customers| customers.keep_one_row(&mut counts));
        let mut counts = counts.into_iter();
        let mut words = vec![0; 2 * VALIDATION_CELLS];
        for block in &self.validation {
            let weights = list_row_weights(spec, &block.labels, block.weigh_labels());
            let rows = weigh_once(&block.labels).zip(block.scores.chunks_exact(spec.outputs()));
            for ((((label, _), scores), weight), counts) in rows.zip(weights).zip(&mut counts) {
                words[find_word(spec, boost, scores, label)] +=
                    to_units(weight) * i64::from(counts);
            }
        }
        Ok(words)
    }

    /// Brings the scores up to date, and returns what the rows add to so many `places`: a histogram
    /// of each in a round of splits, and otherwise a word.
    fn sum_nodes(
        &mut self,
        spec: &BoostSpec,
        round: &TreeRound<'_>,
        places: usize,
    ) -> Result<Vec<i64>, LearnError> {
        let TreeRound { boost, layout, bars, shift, customers } = *round;
        let (growing, complete) = boost.trees.split_last().ok_or(LearnError::State)?;
        let new = complete.get(self.progress.trained..).ok_or(LearnError::State)?;
        let describe = |tree| Descent::new(tree, &layout.columns);
        let descents = BTreeMap::from_iter(new.iter().map(describe).enumerate());
        let values = Vec::from_iter(new.iter().map(list_values).enumerate());
        // Every node splits, so the open nodes are the last ones.
        let (descent, first) = (describe(growing), growing.nodes.len() / 2);
        let score = |block: &mut BinnedBlock| {
            block.add_trees((&values, 1), &descents);
            if !values.is_empty() || block.private_weights.is_empty() {
                block.private_weights = weigh_rows(block, shift);
            }
            let leaves = block.find_leaves(&descent);
            let nodes = (0..block.rows()).map(|row| usize::from(leaves.get(row)) - first);
            let scores = score_rows(block, nodes, bars);
            // The memory of a large table must not grow with these.
            if block.is_spilled() {
                block.private_weights = Vec::new();
            }
            scores
        };
        // A customer's rows can be in any blocks, so clipping takes a pass of its own.
        let mut clipped = Vec::new();
        if let Some(customers) = customers {
            let score = |block: &mut BinnedBlock| {
                let mut scores = Vec::new();
                block.with_columns(|block| scores = score(block)).map(|()| scores)
            };
            for scores in on_all_cores(&mut self.training, score) {
                clipped.extend(scores?);
            }
            customers.clip(&mut clipped, CUSTOMER_LENGTH);
        }
        let mut rest = clipped.as_slice();
        let blocks = self.training.iter_mut().map(|block| (rest.split_off(..block.rows()), block));
        let nodes = Vec::from_iter((0..).take(places));
        let request = [NodeRequest::new(complete.len(), nodes, bars.map(|_| layout.clone()))];
        let sums = count_blocks((spec, &request), blocks, |clipped, block, sums| {
            let scores = clipped.map_or_else(|| Cow::Owned(score(block)), Cow::Borrowed);
            if bars.is_none() {
                return scores.iter().for_each(|own| sums[0].0[own.place][0] += own.units);
            }
            let nodes = Vec::from_iter(scores.iter().map(|own| own.place.try_into().unwrap_or(0)));
            let words = Vec::from_iter(scores.iter().map(|own| [own.units]));
            let rows = (BinnedColumn::new(&nodes, places), &*words);
            block.count_words((spec, &request[0]), rows, &mut sums[0]);
        })?;
        self.progress.trained = complete.len();
        let mut sums = sums.concat().into_flattened();
        sums.truncate(places * request[0].count_cells());
        Ok(sums)
    }
}
