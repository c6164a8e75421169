//! Implements a block of a party's rows in their bins, and what it adds to the histograms of a round.

use core::hint::select_unpredictable;
use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_protocols::model::Boost;
use quorate_protocols::payload::pair;
use quorate_protocols::workload::{BoostSpec, ColumnCells, HistogramLayout};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::super::data::{NOT_COUNTED, weigh_once};
use super::super::roles::{ONE_ROW, weigh};
use super::descent::{BinnedColumn, Descent};
use super::histogram::SortedRows;
use super::placed::PlacedBlock;
use super::plan::{NodeRequest, PlanStep, RoundPlan};
use super::slopes::{RowSlopes, compute_slopes, extend_key, is_seen};
use super::{find_bin, missing_place};

/// Bits below a second derivative that count rows, if a cell of sealed trees has two words.
pub(super) const ROW_BITS: u32 = 21;

/// Training rows or validation rows, with what they need not compute again in every round.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct BinnedBlock {
    columns: Arc<[BinnedColumn]>,
    labels: Vec<u32>,
    /// The weight of each row, or nothing if the schema has no weights.
    weights: Vec<i64>,
    /// Of each row a number by which its slopes are rounded; empty where each is rounded to the nearest one.
    keys: Vec<u64>,
    /// Of each row and output.
    pub(super) scores: Vec<i64>,
    /// The scores that the best sealed trees give validation rows.
    pub(super) best_scores: Vec<i64>,
    /// The slopes of growing bundles, for each output.
    slopes: BTreeMap<u32, Vec<Vec<RowSlopes>>>,
    /// For growing iterations that use a sample, whether each row is in it.
    samples: BTreeMap<u32, Vec<bool>>,
}

/// Returns the cells of all columns.
pub(super) fn list_all_cells(spec: &BoostSpec, boost: &Boost) -> HistogramLayout {
    HistogramLayout::new(&BoostSpec { column_share: 1.0, ..spec.clone() }, &boost.cuts, 0)
}

/// The words of each row for one output of a bundle, and whether the row enters the histograms.
type RowWords<const W: usize> = (Vec<[i64; W]>, Vec<bool>);

impl BinnedBlock {
    /// Puts the rows into the bins of `boost`. `columns` are the cells of all columns.
    pub(super) fn new(
        rows: &PlacedBlock<'_>,
        boost: &Boost,
        columns: &[ColumnCells],
    ) -> Result<Self, LearnError> {
        let (spec, labels, mut cuts) = (rows.spec, rows.roles.labels.clone(), boost.cuts.iter());
        let mut keys = if spec.pair_bits == 0 {
            Vec::new()
        } else {
            labels.iter().map(|label| extend_key(0, *label)).collect()
        };
        let bin = |own: &ColumnCells| {
            let mut values = rows.read_places(own.column)?;
            if own.bins.is_some() {
                let (cuts, missing) =
                    (cuts.next().ok_or(LearnError::State)?, (missing_place(spec), spec.bins));
                values.iter_mut().for_each(|value| *value = find_bin(cuts, *value, missing));
            }
            keys.iter_mut().zip(&values).for_each(|(key, value)| *key = extend_key(*key, *value));
            Ok(BinnedColumn::new(&values, own.width))
        };
        let columns = columns.iter().map(bin).collect::<Result<_, LearnError>>()?;
        let weights = match spec.schema.find_weight() {
            Some(_) => {
                rows.roles.weigh_labels(&rows.role_schema).map(|(_, weight)| weight).collect()
            }
            None => Vec::new(),
        };
        Ok(Self {
            columns,
            scores: vec![boost.base; labels.len() * spec.outputs()],
            labels,
            weights,
            keys,
            ..Self::default()
        })
    }

    /// Returns the rows that are `kept`, of a block that no round has used.
    pub(super) fn select(&self, kept: impl Iterator<Item = bool>) -> Self {
        fn select<T: Copy>(all: &[T], rows: &[usize]) -> Vec<T> {
            if all.is_empty() { Vec::new() } else { rows.iter().map(|row| all[*row]).collect() }
        }
        let rows = Vec::from_iter(kept.enumerate().filter(|row| row.1).map(|row| row.0));
        let columns = self.columns.iter().map(|column| match column {
            BinnedColumn::Narrow(cells) => BinnedColumn::Narrow(select(cells, &rows)),
            BinnedColumn::Wide(cells) => BinnedColumn::Wide(select(cells, &rows)),
        });
        Self {
            columns: columns.collect(),
            labels: select(&self.labels, &rows),
            weights: select(&self.weights, &rows),
            keys: select(&self.keys, &rows),
            scores: self.scores[..self.scores.len() / self.rows().max(1) * rows.len()].to_vec(),
            ..Self::default()
        }
    }

    /// Returns the same rows, of which only those that are `kept` count.
    pub(super) fn mask(&self, kept: impl Iterator<Item = bool>) -> Self {
        let mut masked = self.clone();
        let mut weights = masked.weights.iter_mut();
        for (label, is_kept) in masked.labels.iter_mut().zip(kept) {
            *label = select_unpredictable(is_kept, *label, NOT_COUNTED);
            weights.next().into_iter().for_each(|weight| *weight *= i64::from(is_kept));
        }
        masked
    }

    pub(super) const fn rows(&self) -> usize {
        self.labels.len()
    }

    /// Returns the label of each row, and its weight in units of [`ONE_ROW`].
    pub(super) fn weigh_labels(&self) -> impl Iterator<Item = (u32, i64)> {
        let rows = weigh_once(&self.labels).enumerate();
        rows.map(|(row, (label, once))| {
            (label, self.weights.get(row).map_or(once * ONE_ROW, |own| *own))
        })
    }

    pub(super) fn find_leaves(&self, descent: &Descent) -> BinnedColumn {
        descent.find_leaves(&self.columns, self.rows())
    }

    /// Adds tree number `tree` among those of all outputs to the scores, given the value of each node.
    pub(super) fn add_tree(
        &mut self,
        (tree, outputs): (usize, usize),
        descent: &Descent,
        values: &[i64],
    ) {
        let leaves = self.find_leaves(descent);
        add_values(&mut self.scores, (tree, outputs), &leaves, values);
    }

    /// Takes the steps of a round, and adds the rows to `sums`, which has the histograms of each request.
    pub(super) fn add_round<const W: usize>(
        &mut self,
        plan: &RoundPlan<'_>,
        sums: &mut [Vec<[i64; W]>],
    ) {
        let (spec, outputs) = (plan.spec, plan.spec.outputs());
        let (mut reached, mut leaves) = (Vec::new(), BTreeMap::<usize, BinnedColumn>::new());
        let mut words = BTreeMap::<(u32, usize), RowWords<W>>::new();
        for step in &plan.steps {
            match step {
                PlanStep::Reset(base) => self.scores.fill(*base),
                PlanStep::Complete(tree, values) => {
                    self.add_tree((*tree, outputs), &plan.descents[tree], values);
                }
                PlanStep::Begin => reached.clone_from(&self.scores),
                PlanStep::Reach(tree, values) => {
                    let leaves = leaves
                        .entry(*tree)
                        .or_insert_with(|| self.find_leaves(&plan.descents[tree]));
                    add_values(&mut reached, (*tree, outputs), leaves, values);
                }
                PlanStep::Renew { bundle, level } => {
                    let own = compute_slopes(
                        spec,
                        (*bundle, *level),
                        &self.labels,
                        (&reached, &self.keys),
                    );
                    self.slopes.insert(*bundle, own);
                }
                PlanStep::Count { number, request, iteration, places } => {
                    self.draw_sample(plan, *iteration);
                    let (bundle, output) = (spec.bundle_start(*iteration), request.tree % outputs);
                    words.retain(|(own, _), _| *own == bundle);
                    let (words, is_entered) = words
                        .entry((bundle, output))
                        .or_insert_with(|| self.list_words(spec, &self.slopes[&bundle][output]));
                    let leaves = leaves
                        .remove(&request.tree)
                        .unwrap_or_else(|| self.find_leaves(&plan.descents[&request.tree]));
                    let masks = [&*is_entered, self.samples.get(iteration).unwrap_or(is_entered)];
                    let nodes = (places.as_slice(), request.count_histograms(spec));
                    let rows = match leaves {
                        BinnedColumn::Narrow(leaves) => {
                            SortedRows::new(leaves, masks.map(Vec::as_slice), nodes, words)
                        }
                        BinnedColumn::Wide(leaves) => {
                            SortedRows::new(leaves, masks.map(Vec::as_slice), nodes, words)
                        }
                    };
                    self.count(request, &rows, &mut sums[*number]);
                }
            }
        }
        self.slopes.retain(|bundle, _| plan.after.slopes.contains_key(bundle));
    }

    /// Adds some rows to the histograms of a request.
    fn count<const W: usize>(
        &self,
        request: &NodeRequest,
        rows: &SortedRows<W>,
        sums: &mut [[i64; W]],
    ) {
        let Some(layout) = &request.layout else { return rows.count(|_| 0, (sums, 1)) };
        let joined = request.joined.iter();
        let joined: Vec<_> =
            joined.map(|own| (own.find_cells(&self.columns, self.rows()), own.start)).collect();
        let mut narrow: Vec<_> = joined.iter().map(|(cells, start)| (&cells[..], *start)).collect();
        for own in &layout.columns {
            match &self.columns[own.column] {
                BinnedColumn::Narrow(cells) => narrow.push((cells, own.start)),
                BinnedColumn::Wide(cells) => {
                    rows.count(|row| own.start + usize::from(cells[row]), (sums, layout.cells));
                }
            }
        }
        rows.count_bytes(&narrow, (sums, layout.cells));
    }

    /// Returns the words of the rows: both slopes in one word or in two, and for sealed trees also the count.
    ///
    /// Most rows of a common class do not enter exact trees, because their slopes are 0 after rounding. A row of weight 0 takes the
    /// same way as the others, so that time does not show it.
    fn list_words<const W: usize>(&self, spec: &BoostSpec, slopes: &[RowSlopes]) -> RowWords<W> {
        let is_sealed = spec.is_sealed();
        let rows = slopes.iter().zip(self.weigh_labels()).zip(weigh_once(&self.labels));
        let words = rows.map(|(([g, h], (_, weight)), (_, once))| {
            let (g, h) = (weigh((*g).into(), weight), weigh((*h).into(), weight));
            let all = match W {
                1 => [pair([g, h]), 0, 0],
                2 if is_sealed => [g, h << ROW_BITS | once, 0],
                _ => [g, h, once],
            };
            core::array::from_fn(|word| all[word])
        });
        (words.collect(), slopes.iter().map(|own| is_sealed | (*own != [0, 0])).collect())
    }

    /// Draws the rows that the trees of an iteration use, unless they use all.
    fn draw_sample(&mut self, plan: &RoundPlan<'_>, iteration: u32) {
        let spec = plan.spec;
        if spec.row_share >= 1.0 || self.samples.contains_key(&iteration) {
            return;
        }
        let (missing, mut values) = (u16::try_from(spec.bins).unwrap_or(u16::MAX), Vec::new());
        let is_sampled = |(row, (label, _))| {
            values.clear();
            values.extend(self.columns.iter().zip(plan.columns).map(|(column, own)| {
                let cell = column.get(row);
                if own.bins.is_some() && usize::from(cell) == own.width - 1 {
                    missing
                } else {
                    cell
                }
            }));
            is_seen(spec, iteration, &values, label)
        };
        let sample = weigh_once(&self.labels).enumerate().map(is_sampled).collect();
        self.samples.retain(|own, _| own + spec.trees_at_a_time() > iteration);
        self.samples.insert(iteration, sample);
    }
}

fn add_values(
    scores: &mut [i64],
    (tree, outputs): (usize, usize),
    leaves: &BinnedColumn,
    values: &[i64],
) {
    if let (1, BinnedColumn::Narrow(leaves)) = (outputs, leaves) {
        // Every byte is an index within these bounds.
        let mut padded = [0; 256];
        padded[..values.len()].copy_from_slice(values);
        return scores
            .iter_mut()
            .zip(leaves)
            .for_each(|(score, leaf)| *score += padded[usize::from(*leaf)]);
    }
    let rows = scores.iter_mut().skip(tree % outputs).step_by(outputs).enumerate();
    rows.for_each(|(row, score)| *score += values[usize::from(leaves.get(row))]);
}
