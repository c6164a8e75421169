//! Implements a party's upload in a round of sealed trees.

use std::collections::HashMap;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::slopes::chance;
use quorate_protocols::model::Boost;
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::sealed::{
    Candidate, LOSS_CLIP, REACH_WEIGHT, SKETCH_CELLS, draw_candidates, find_reach_cell, shorten,
};
use quorate_protocols::workload::{BoostSpec, BoostStep, HistogramLayout};

use super::super::super::LearnError;
use super::super::super::error_table::find_error_cell;
use super::super::super::held_out::Bins;
use super::super::super::model::ROW_LOSS;
use super::super::block::{BinnedBlock, count_row_bits};
use super::super::joined::JoinedColumns;
use super::super::plan::NodeRequest;
use super::super::sample::SampleRule;
use super::super::{SCORE_UNIT, find_bins, missing_place};
use super::{Booster, judge_row, to_len};
use crate::cores::sum_on_cores;
use crate::rows::blocks::BlockSource;
use crate::rows::data::real_value;
use crate::rows::roles::{ONE_ROW, round_to_rows, weigh};

/// G, H and the rows of each cell of all columns.
type Histogram = Vec<[i64; 3]>;

fn combine(a: [i64; 3], b: [i64; 3], sign: i64) -> [i64; 3] {
    [a[0] + sign * b[0], a[1] + sign * b[1], a[2] + sign * b[2]]
}

/// Returns the body of a round, given the words of [`Booster::sealed`].
pub(super) fn finish(
    spec: &BoostSpec,
    boost: &Boost,
    mut body: Vec<i64>,
) -> Result<Vec<i64>, LearnError> {
    let sums = to_len(spec.count_histogram_words(boost.round))?;
    let rest = body.split_off(body.len().min(sums + to_len(spec.count_open(boost.round))?));
    let (nodes, open) = body.split_at_mut_checked(sums).ok_or(LearnError::State)?;
    if let BoostStep::Sketch | BoostStep::Cells = spec.step(boost.round).0 {
        let totals =
            open.get_mut(boost.cuts.len() * (SKETCH_CELLS + 1)..).ok_or(LearnError::State)?;
        round_to_rows(totals);
        if let (Some(_), [_, total], [sum]) = (spec.real, totals, rest.as_slice()) {
            *total = shorten(*sum, SLOPE_BITS);
        }
        return Ok(body);
    }
    round_to_rows(open);
    let bits = boost.count_dropped_bits(spec);
    let (rule, dropped) = (spec.split_rule(bits), bits.into());
    let change = nodes.first().copied().filter(|_| spec.compares_loss_in(boost.round));
    for (node, rows) in nodes.chunks_mut(rule.count_node_words(spec.count_candidates())).zip(rest) {
        let (totals, sides) = node.split_at_mut(2);
        totals.iter_mut().for_each(|sum| *sum = shorten(*sum, dropped));
        for side in sides.chunks_exact_mut(rule.count_side_words()) {
            let (sums, left) = side.split_at_mut(2);
            sums.iter_mut().for_each(|sum| *sum = shorten(*sum, dropped));
            left.iter_mut().for_each(|left| *left = rule.pack_rows(*left, rows - *left));
        }
    }
    if let Some(change) = change {
        nodes[0] = spec.shorten_loss(change);
    }
    Ok(body)
}

/// Writes G and H of a node, and so many `side_words` of the left side of each candidate. Returns the node's rows. The
/// candidates of a column are in ascending order.
fn write_node(
    (layout, candidates): (&HistogramLayout, &[Candidate]),
    histogram: &[[i64; 3]],
    words: &mut [i64],
    side_words: usize,
) -> i64 {
    let cells =
        |column: usize| &histogram[layout.columns[column].start..][..layout.columns[column].width];
    let sum =
        |from, cells: &[[i64; 3]]| cells.iter().fold(from, |sum, cell| combine(sum, *cell, 1));
    let all = sum([0; 3], cells(0));
    let (totals, words) = words.split_at_mut(2);
    totals.copy_from_slice(&all[..2]);
    let mut words = words.chunks_exact_mut(side_words);
    for own in candidates.chunk_by(|a, b| a.column == b.column) {
        let (cells, mut below, mut first) = (cells(own[0].column as usize), [0; 3], 0);
        for (candidate, words) in own.iter().zip(&mut words) {
            let value = candidate.value as usize;
            let left = if candidate.is_level {
                combine(all, cells[value], -1)
            } else {
                below = sum(below, &cells[core::mem::replace(&mut first, value)..value]);
                combine(below, cells[cells.len() - 1], candidate.missing_left.into())
            };
            words.iter_mut().zip(left).for_each(|(word, sum)| *word = sum);
        }
    }
    all[2]
}

/// Returns a function that turns the weight of a row into a share of the largest weight of its class.
///
/// # Security
/// The noise of open words hides a row that adds at most 1.
#[expect(clippy::cast_possible_truncation, reason = "a share of a weight")]
fn to_share(spec: &BoostSpec) -> impl Fn((u32, i64)) -> (u32, i64) {
    let bounds = [0, 1].map(|label| spec.schema.most_weight_of(label));
    move |(label, weight)| (label, (weight as f64 / bounds[usize::from(label == 1)]) as i64)
}

impl Booster {
    /// Returns the body of a round before any rounding, and behind it the rows of each node or the sum of the targets.
    pub(super) fn sealed(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        rows: BlockSource<'_>,
    ) -> Result<Vec<i64>, LearnError> {
        let sums = to_len(spec.count_histogram_words(boost.round))?;
        let mut body = vec![0; sums + to_len(spec.count_open(boost.round))?];
        let (mut nodes, open) = body.split_at_mut(sums);
        if let BoostStep::Sketch | BoostStep::Cells = spec.step(boost.round).0 {
            return Ok(
                [nodes, self.count_cells((spec, rows), boost, open.len())?.as_mut_slice()].concat()
            );
        }
        let mut node_rows = Vec::new();
        let layout = self.bin_rows(&spec.with_precision_for(&boost.cuts), boost, rows)?;
        if spec.compares_loss_in(boost.round) {
            let width = spec.split_rule(0).count_node_words(spec.count_candidates());
            let comparison = nodes.split_off_mut(..width);
            comparison.ok_or(LearnError::State)?[0] = self.compare_losses(spec, boost)?;
            node_rows.push(0);
        }
        let sample = rows.find_lots().and_then(|key| SampleRule::new(spec, boost, key));
        node_rows.extend(self.write_nodes((spec, boost), &layout, sample, nodes)?);
        if boost.counts_table(spec) {
            self.score_best(spec, boost)?;
            let table = sum_on_cores(self.validation.iter(), open.len(), |open, block| {
                let rows = block.weigh_labels().map(to_share(spec));
                for (scores, (label, weight)) in
                    block.best_scores.chunks_exact(spec.outputs()).zip(rows)
                {
                    match judge_row(spec, scores, label) {
                        (loss, _) if spec.real.is_some() => open[find_error_cell(loss)] += weight,
                        (_, odds) => Bins::SEALED.tally(open, &odds, (label as usize, weight)),
                    }
                }
            });
            open.copy_from_slice(&table);
        }
        body.extend(node_rows);
        Ok(body)
    }

    /// Counts the rows in the cells of each numeric column, whatever their class, and then the words of the target up to `len`.
    fn count_cells(
        &mut self,
        (spec, rows): (&BoostSpec, BlockSource<'_>),
        boost: &Boost,
        len: usize,
    ) -> Result<Vec<i64>, LearnError> {
        let (of_cells, missing) = (boost.cuts.len() * (SKETCH_CELLS + 1), missing_place(spec));
        // The last word is the sum of the targets.
        self.sum_placed((spec, rows), len + 1, |block, held_out, words| {
            block.visit_numbers(held_out, |number, places, labels| {
                let Some(cuts) = boost.cuts.get(number) else { return };
                let cells = &mut words[number * (SKETCH_CELLS + 1)..];
                for (cell, (_, weight)) in
                    find_bins(cuts, places, (missing, u32::MAX)).into_iter().zip(labels)
                {
                    cells[SKETCH_CELLS.min(cell as usize)] += weight;
                }
            })?;
            for (label, weight) in block.weigh_labels(held_out).map(to_share(spec)) {
                let (cell, factor) = match (spec.real, boost.round) {
                    (None, _) => (label as usize, 1),
                    (_, 0) => (0, 1),
                    _ => (
                        find_reach_cell(boost, real_value(label) / 2.0),
                        REACH_WEIGHT.cast_signed(),
                    ),
                };
                let cell = words[of_cells..len].get_mut(cell);
                cell.into_iter().for_each(|rows| *rows += factor * weight);
                words[len] += weigh(to_fixed(real_value(label)), weight);
            }
            Ok(())
        })
    }

    /// Remembers the scores that the best trees give the validation rows.
    fn score_best(&mut self, spec: &BoostSpec, boost: &Boost) -> Result<(), LearnError> {
        let best = boost.chosen(spec);
        if self.best != Some(best.len()) {
            self.validate((spec, boost), best)?;
            self.validation
                .iter_mut()
                .for_each(|block| block.best_scores.clone_from(&block.scores));
            self.best = Some(best.len());
        }
        Ok(())
    }

    /// Returns by how much the complete trees raise the validation loss of the best trees. One row adds at most [`LOSS_CLIP`].
    fn compare_losses(&mut self, spec: &BoostSpec, boost: &Boost) -> Result<i64, LearnError> {
        self.score_best(spec, boost)?;
        self.validate((spec, boost), boost.grown(spec).0)?;
        let (factor, outputs) = (scale_loss(spec, boost) / ONE_ROW as f64, spec.outputs());
        let change = sum_on_cores(self.validation.iter(), 1, |change, block| {
            for (row, (label, weight)) in block.weigh_labels().enumerate() {
                let loss =
                    |scores: &[i64]| find_loss(spec, &scores[row * outputs..][..outputs], label);
                let own = factor * weight as f64 * (loss(&block.scores) - loss(&block.best_scores));
                change[0] += to_fixed(own.clamp(-LOSS_CLIP, LOSS_CLIP));
            }
        });
        Ok(change[0])
    }

    /// Returns G, H and the rows of each cell of each request. With noisy sums, the rows are 0.
    fn count_with_rows(
        &mut self,
        (spec, boost): (&BoostSpec, &Boost),
        layout: &HistogramLayout,
        requests: &[NodeRequest],
        sample: Option<SampleRule<'_>>,
    ) -> Result<Vec<Histogram>, LearnError> {
        let (exact, bits) = (&*spec.with_precision_for(&boost.cuts), count_row_bits(spec));
        let rows: usize = self.training.iter().map(BinnedBlock::rows).sum();
        // Two words are faster, but the second derivatives of more rows would not fit above the count.
        if bits > 0 && spec.schema.weigh_rows(rows as u64) >= 1 << bits {
            return self.count::<3>((exact, boost), layout, requests, sample);
        }
        let unpack = |[g, both]: [i64; 2]| [g, both >> bits, both & ((1 << bits) - 1)];
        let sums = self.count::<2>((exact, boost), layout, requests, sample)?;
        Ok(sums.into_iter().map(|cells| cells.into_iter().map(unpack).collect()).collect())
    }

    /// Writes the words of the open nodes, and returns their rows.
    ///
    /// # Security
    /// Each tree counts all rows, or all of a padded sample. Counting only the smaller of two siblings would be faster, but the time of the upload would then
    /// show the sizes of this party's nodes.
    fn write_nodes(
        &mut self,
        (spec, boost): (&BoostSpec, &Boost),
        layout: &HistogramLayout,
        sample: Option<SampleRule<'_>>,
        mut body: &mut [i64],
    ) -> Result<Vec<i64>, LearnError> {
        let (trees, requests) = plan_requests(spec, boost, layout);
        let counted = self.count_with_rows((spec, boost), layout, &requests, sample)?;
        let mut cells = vec![[0; 3]; layout.cells];
        let rule = spec.split_rule(0);
        let (mut rows, width) = (Vec::new(), rule.count_node_words(spec.count_candidates()));
        for tree in trees {
            let request = &requests[tree.request];
            for node in 0..request.nodes.len() {
                let histograms = counted[tree.request].chunks(request.count_cells());
                let histograms = histograms.take(request.count_nodes()).enumerate();
                cells.fill([0; 3]);
                for (_, histogram) in
                    histograms.filter(|(at, _)| (at >> tree.bit) % request.nodes.len() == node)
                {
                    for single in request.layout.iter().flat_map(|own| &own.columns) {
                        let cells = cells[layout.columns[single.column].start..].iter_mut();
                        for (cell, sums) in cells.zip(&histogram[single.start..][..single.width]) {
                            *cell = combine(*cell, *sums, 1);
                        }
                    }
                    request.joined.iter().for_each(|joined| joined.spread(histogram, &mut cells));
                }
                let words = body.split_off_mut(..width).ok_or(LearnError::State)?;
                let side_words = rule.count_side_words();
                rows.push(write_node((layout, &tree.candidates), &cells, words, side_words));
            }
        }
        Ok(rows)
    }
}

/// A tree with open nodes.
struct OpenTree {
    candidates: Vec<Candidate>,
    /// The request that counts its nodes.
    request: usize,
    /// Its place among the crossed trees of that request.
    bit: usize,
}

/// Returns the trees with open nodes, and the requests that count these.
///
/// The trees of a bundle have the same slopes. So their roots share one histogram, and the roots' children share one for each
/// combination of sides.
fn plan_requests(
    spec: &BoostSpec,
    boost: &Boost,
    layout: &HistogramLayout,
) -> (Vec<OpenTree>, Vec<NodeRequest>) {
    let open = Vec::from_iter(boost.open_nodes(spec));
    let (mut trees, mut requests, mut shared) = (Vec::new(), Vec::new(), HashMap::new());
    for nodes in open.chunk_by(|a, b| a.0 == b.0) {
        let (tree, nodes) = (nodes[0].0, Vec::from_iter(nodes.iter().map(|(_, node)| *node)));
        let has_one_split = boost.trees.get(tree).is_some_and(|own| own.nodes.len() == 3);
        let can_share = spec.row_share >= 1.0 && (nodes == [0] || nodes == [1, 2] && has_one_split);
        let bundle = u32::try_from(tree / spec.outputs()).map(|own| spec.bundle_start(own)).ok();
        let (key, next) = ((bundle, tree % spec.outputs(), nodes.len()), requests.len());
        let request = if can_share { *shared.entry(key).or_insert(next) } else { next };
        if request == next {
            requests.push(NodeRequest::new(tree, nodes, Some(layout.clone())));
        } else if nodes.len() == 2 {
            requests[request].crossed.push(tree);
        }
        let (candidates, bit) =
            (draw_candidates(spec, boost, tree), requests[request].crossed.len());
        trees.push(OpenTree { candidates, request, bit });
    }
    let has_wide = !layout.columns.iter().all(|own| BinnedColumn::is_narrow(own.width));
    for (number, request) in requests.iter_mut().enumerate() {
        // The roots of a bundle have too many candidates to join columns, so ranges only help with wide ones.
        if let Some(layout) = request.layout.as_mut().filter(|_| request.nodes != [0] || has_wide) {
            let sharing = trees.iter().filter(|tree| tree.request == number);
            let candidates = Vec::from_iter(sharing.flat_map(|tree| &tree.candidates).copied());
            request.joined = JoinedColumns::take(layout, &candidates);
        }
    }
    (trees, requests)
}

/// Returns the factor on weighted losses, because the clip and the noise suit a log loss with the weight 1.
fn scale_loss(spec: &BoostSpec, boost: &Boost) -> f64 {
    let weight = spec.schema.most_weight_of(0).min(spec.schema.most_weight_of(1));
    if spec.real.is_none() {
        return 1.0 / weight;
    }
    // The largest step of the first tree stands for the spread of a number. A score is half of the number.
    let values = boost.trees.iter().take(1).flat_map(|tree| &tree.nodes);
    let largest = values.map(|node| node.leaf.unsigned_abs()).max().unwrap_or(0).max(1);
    let spread = 2.0 * largest as f64 * SCORE_UNIT / spec.learning_rate;
    1.0 / (weight * spread * spread)
}

/// Returns the loss of a row. Every row of the table takes this way twice for each bundle, so two classes have a short one.
fn find_loss(spec: &BoostSpec, scores: &[i64], label: u32) -> f64 {
    match scores {
        [score] if spec.real.is_none() && !spec.weighs_classes() => {
            (-libm::log(chance(score * (2 * i64::from(label) - 1)))).min(ROW_LOSS.clip)
        }
        _ => judge_row(spec, scores, label).0,
    }
}

/// Returns a number from -1 to 1 in the unit of slopes.
#[expect(clippy::cast_possible_truncation, reason = "at most 2^20")]
fn to_fixed(number: f64) -> i64 {
    (number.clamp(-1.0, 1.0) * f64::from(1u32 << SLOPE_BITS)).round_ties_even() as i64
}
