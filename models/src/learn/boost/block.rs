//! Implements a block of a party's rows in their bins, and what it adds to the histograms of a round.

use core::hint::select_unpredictable;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::lookup::try_add_values;
use quorate_kernels::nibbles::try_look_up;
use quorate_kernels::rows::{
    TREES_PER_PASS, add_narrow_trees, find_sloped_rows, mask_places, pack_rows, pad, pair_rows,
};
use quorate_kernels::slopes::{RowSlopes, extend_key};
use quorate_protocols::model::Boost;
use quorate_protocols::payload::pair;
use quorate_protocols::wire::{decode_own, encode};
use quorate_protocols::workload::{BoostSpec, ColumnCells, HistogramLayout};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::descent::Descent;
use super::histogram::SortedRows;
use super::joined::JoinedColumns;
use super::placed::PlacedBlock;
use super::plan::{NodeRequest, PlanStep, PlannedCount, RoundPlan, TreeValues};
use super::sample::SampleRule;
use super::slopes::{compute_slopes, is_seen};
use super::unsorted::{CellPositions, NodeTable};
use super::{find_bins, missing_place};
use crate::rows::data::{NOT_COUNTED, weigh_once};
use crate::rows::roles::{ONE_ROW, weigh};
use crate::scratch::{Piece, Scratch};

/// Returns the bits below a second derivative that count rows, if a cell of sealed trees has two words. Trees with noisy sums
/// count none.
pub(super) const fn count_row_bits(spec: &BoostSpec) -> u32 {
    if spec.tree_kind().has_noisy_sums() { 0 } else { 21 }
}

/// Training rows or validation rows, with what they need not compute again in every round.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct BinnedBlock {
    /// Empty while the columns are `spilled`.
    pub(super) columns: Arc<[BinnedColumn]>,
    #[serde(skip)]
    spilled: Option<(Arc<Scratch>, Arc<Piece>)>,
    pub(super) labels: Vec<u32>,
    /// The weight of each row, or nothing if the schema has no weights.
    weights: Vec<i64>,
    /// Of each row a number by which its slopes are rounded; empty where each is rounded to the nearest one.
    keys: Vec<u64>,
    /// Of each row and output.
    pub(super) scores: Vec<i64>,
    /// The scores that the best sealed trees give validation rows.
    pub(super) best_scores: Vec<i64>,
    /// What each row weighs in the growing private tree, unless that is computed anew in each round.
    #[serde(skip)]
    pub(super) private_weights: Vec<f64>,
    /// What a softened label takes from each row's gradient. Empty if the labels are the true ones.
    #[serde(skip)]
    softening: Vec<i32>,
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

/// The histograms of a request, and the part of them that a table still holds.
pub(super) type RequestSums<const W: usize> = (Vec<[i64; W]>, NodeTable);

/// The rows of a block in one tree.
struct NodeRows<'a, const W: usize> {
    leaves: BinnedColumn,
    /// The histogram of each leaf.
    places: &'a [u32],
    /// A row counts if both keep it.
    masks: [&'a [bool]; 2],
    words: &'a [[i64; W]],
}

impl<const W: usize> NodeRows<'_, W> {
    fn sort(self, histograms: usize) -> SortedRows<W> {
        let Self { leaves, places, masks, words } = self;
        SortedRows::new(leaves, masks, (places, histograms), words)
    }

    /// Returns each row's place among so many `nodes`, or after them, if a [`NodeTable`] has room for these.
    fn list_places(&self, nodes: usize) -> Option<Vec<u8>> {
        let BinnedColumn::Narrow(leaves) = &self.leaves else { return None };
        let spare = u8::try_from(nodes).ok().filter(|_| NodeTable::holds::<W>(nodes + 1))?;
        let places: [u32; 256] = pad(self.places);
        let places = places.map(|place| u8::try_from(place).unwrap_or(spare));
        let mut found = try_look_up(leaves, &places[..self.places.len()])
            .unwrap_or_else(|| leaves.iter().map(|leaf| places[usize::from(*leaf)]).collect());
        mask_places(&mut found, self.masks, spare);
        Some(found)
    }
}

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
                values = find_bins(cuts, &values, missing);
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

    /// Returns so many rows that are only scored.
    pub(super) fn unlabelled(columns: Arc<[BinnedColumn]>, rows: usize, scores: Vec<i64>) -> Self {
        Self { columns, labels: vec![NOT_COUNTED; rows], scores, ..Self::default() }
    }

    /// Starts the rows from these `scores`, and mixes the share `inertia` of each one's probability into its label.
    #[expect(clippy::cast_possible_truncation, reason = "a share of a gradient")]
    pub(super) fn start_from(&mut self, spec: &BoostSpec, scores: &[i64], inertia: f64) {
        self.scores = scores.to_vec();
        // The gradient for the mixed label is the usual one, less that share of the first.
        let first =
            compute_slopes((spec, 1.0), (0, 0), &self.labels, (scores, &self.keys)).concat();
        self.softening = first
            .iter()
            .map(|[gradient, _]| (inertia * f64::from(*gradient)).round() as i32)
            .collect();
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

    /// Moves the columns to a file, if there is one.
    pub(super) fn spill(mut self, file: Option<&Arc<Scratch>>) -> Self {
        if let Some(file) = file {
            let piece = file.store(encode(&core::mem::take(&mut self.columns)));
            self.spilled = Some((Arc::clone(file), Arc::new(piece)));
        }
        self
    }

    /// Does some work that reads the columns.
    pub(super) fn with_columns(&mut self, work: impl FnOnce(&mut Self)) -> Result<(), LearnError> {
        if let Some((file, piece)) = &self.spilled {
            self.columns = decode_own(&file.load(piece)?).map_err(|_| LearnError::State)?;
        }
        work(self);
        if self.spilled.is_some() {
            self.columns = Arc::default();
        }
        Ok(())
    }

    pub(super) const fn is_spilled(&self) -> bool {
        self.spilled.is_some()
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

    /// Adds trees to the scores of so many `outputs`.
    pub(super) fn add_trees(
        &mut self,
        (trees, outputs): (&[TreeValues], usize),
        descents: &BTreeMap<usize, Descent>,
    ) {
        for trees in trees.chunks(TREES_PER_PASS) {
            let leaves = trees.iter().map(|(tree, _)| (*tree, self.find_leaves(&descents[tree])));
            let leaves = leaves.collect();
            add_values(&mut self.scores, (trees, outputs), &leaves);
        }
    }

    /// Takes the steps of a round, and adds the rows to `sums`, which has the histograms of each request. The block's `number`
    /// selects the lots of its sample.
    pub(super) fn add_round<const W: usize>(
        &mut self,
        plan: &RoundPlan<'_>,
        number: usize,
        sums: &mut [RequestSums<W>],
    ) {
        let leaves = self.renew_slopes(plan);
        match &plan.sample {
            Some(rule) => {
                self.gather(plan, rule, number).count_requests(plan, BTreeMap::new(), sums)
            }
            None => self.count_requests(plan, leaves, sums),
        }
        self.slopes.retain(|bundle, _| plan.after.slopes.contains_key(bundle));
    }

    /// Takes the steps of a round. Returns the rows' leaves in those growing trees that the steps have needed.
    fn renew_slopes(&mut self, plan: &RoundPlan<'_>) -> BTreeMap<usize, BinnedColumn> {
        let (spec, outputs) = (plan.spec, plan.spec.outputs());
        let (mut reached, mut leaves) = (Vec::new(), BTreeMap::new());
        for step in &plan.steps {
            match step {
                PlanStep::Reset(base) => self.scores.fill(*base),
                PlanStep::Complete(trees) => self.add_trees((trees, outputs), &plan.descents),
                PlanStep::Begin => reached.clone_from(&self.scores),
                PlanStep::Reach(trees) => {
                    for (tree, _) in trees {
                        leaves
                            .entry(*tree)
                            .or_insert_with(|| self.find_leaves(&plan.descents[tree]));
                    }
                    for trees in trees.chunks(TREES_PER_PASS) {
                        add_values(&mut reached, (trees, outputs), &leaves);
                    }
                }
                PlanStep::Renew { bundle, level } => {
                    let mut own = compute_slopes(
                        (spec, plan.reach),
                        (*bundle, *level),
                        &self.labels,
                        (&reached, &self.keys),
                    );
                    for ([gradient, _], softening) in own.iter_mut().flatten().zip(&self.softening)
                    {
                        *gradient -= softening;
                    }
                    self.slopes.insert(*bundle, own);
                }
            }
        }
        leaves
    }

    /// Returns a sample of the rows, with their weighted slopes in the bundles of a round. These have one output.
    fn gather(&self, plan: &RoundPlan<'_>, rule: &SampleRule<'_>, number: usize) -> Self {
        let bundles = plan.counts.iter().map(|count| plan.spec.bundle_start(count.iteration));
        let slopes = BTreeMap::from_iter(bundles.map(|at| (at, &*self.slopes[&at][0])));
        let sample = rule.draw(number, &self.labels, &Vec::from_iter(slopes.values().copied()));
        let columns = self.columns.iter().map(|column| match column {
            BinnedColumn::Narrow(cells) => BinnedColumn::Narrow(sample.select(cells)),
            BinnedColumn::Wide(cells) => BinnedColumn::Wide(sample.select(cells)),
        });
        let slopes = slopes.into_iter().map(|(bundle, all)| (bundle, vec![sample.weigh(all)]));
        Self {
            columns: columns.collect(),
            labels: sample.select(&self.labels),
            slopes: slopes.collect(),
            ..Self::default()
        }
    }

    /// Adds the rows to the histograms of each request, given their `leaves` in some of the trees.
    fn count_requests<const W: usize>(
        &mut self,
        plan: &RoundPlan<'_>,
        mut leaves: BTreeMap<usize, BinnedColumn>,
        sums: &mut [RequestSums<W>],
    ) {
        let (spec, mut positions) = (plan.spec, CellPositions::default());
        let mut words = BTreeMap::<(u32, usize), RowWords<W>>::new();
        for (PlannedCount { request, iteration, places }, sums) in plan.counts.iter().zip(sums) {
            self.draw_subsample(plan, *iteration);
            let (bundle, output) = (spec.bundle_start(*iteration), request.tree % spec.outputs());
            words.retain(|(own, _), _| *own == bundle);
            let (words, is_entered) = words
                .entry((bundle, output))
                .or_insert_with(|| self.list_words(spec, &self.slopes[&bundle][output]));
            let mut find_leaves = |tree: &usize| {
                leaves.remove(tree).unwrap_or_else(|| self.find_leaves(&plan.descents[tree]))
            };
            let mut leaves = find_leaves(&request.tree);
            if !request.crossed.is_empty() {
                leaves = cross(leaves, request.crossed.iter().map(find_leaves));
            }
            let masks = [&*is_entered, self.samples.get(iteration).unwrap_or(is_entered)];
            let rows = NodeRows { leaves, places, masks: masks.map(Vec::as_slice), words };
            self.count((spec, request), rows, &mut positions, sums);
        }
    }

    /// Adds one word of each row to the histogram of its node, given that node's place in the request.
    pub(super) fn count_words(
        &self,
        (spec, request): (&BoostSpec, &NodeRequest),
        (leaves, words): (BinnedColumn, &[[i64; 1]]),
        sums: &mut RequestSums<1>,
    ) {
        let all = vec![true; words.len()];
        let rows = NodeRows { leaves, places: &request.nodes, masks: [&all; 2], words };
        self.count((spec, request), rows, &mut CellPositions::default(), sums);
    }

    /// Adds some rows to the histograms of a request.
    fn count<const W: usize>(
        &self,
        (spec, request): (&BoostSpec, &NodeRequest),
        rows: NodeRows<'_, W>,
        positions: &mut CellPositions,
        (sums, table): &mut RequestSums<W>,
    ) {
        let (nodes, histograms) = (request.count_nodes(), request.count_histograms(spec));
        let Some(layout) = &request.layout else {
            return rows.sort(histograms).count(|_| 0, (sums, 1));
        };
        let joined = request.joined.iter().map(|own| own.find_cells(&self.columns, self.rows()));
        let mut ranges = Vec::from_iter(request.joined.iter().map(JoinedColumns::locate));
        let (mut narrow, mut wide) = (Vec::new(), Vec::new());
        for own in &layout.columns {
            match &self.columns[own.column] {
                BinnedColumn::Narrow(cells) => {
                    narrow.push(Cow::Borrowed(&cells[..]));
                    ranges.push(own.start..own.start + own.width);
                }
                BinnedColumn::Wide(cells) => wide.push((cells, own.start)),
            }
        }
        // Columns are joined when their turn comes, so that they are still in the first cache.
        let narrow = joined.map(Cow::Owned).chain(narrow);
        // Exact trees count under half of the rows, which sorting picks out.
        if spec.is_sealed()
            && wide.is_empty()
            && let Some(places) = rows.list_places(nodes)
        {
            return table.count((&places, nodes), (narrow, ranges), rows.words, positions);
        }
        let narrow = Vec::from_iter(narrow);
        let narrow = Vec::from_iter(narrow.iter().map(|cells| &**cells).zip(ranges));
        let rows = rows.sort(histograms);
        for (cells, start) in wide {
            rows.count(|row| start + usize::from(cells[row]), (sums, layout.cells));
        }
        rows.count_bytes(&narrow, (sums, layout.cells));
    }

    /// Returns the words of the rows: both slopes in one word or in two, and for sealed trees also the count.
    ///
    /// Most rows of a common class do not enter exact trees, because their slopes are 0 after rounding. A row of weight 0 takes the
    /// same way as the others, so that time does not show it.
    fn list_words<const W: usize>(&self, spec: &BoostSpec, slopes: &[RowSlopes]) -> RowWords<W> {
        let is_sealed = spec.is_sealed();
        let row_bits = if is_sealed { count_row_bits(spec) } else { 0 };
        let is_entered =
            if is_sealed { vec![true; slopes.len()] } else { find_sloped_rows(slopes) };
        if W == 2 && self.weights.is_empty() {
            let mut words = vec![[0; W]; slopes.len()];
            pack_rows(
                words.as_flattened_mut().as_chunks_mut().0,
                slopes,
                &self.labels,
                NOT_COUNTED,
                row_bits,
            );
            return (words, is_entered);
        }
        if W == 1 && self.weights.is_empty() {
            let mut words = vec![[0; W]; slopes.len()];
            pair_rows(words.as_flattened_mut(), slopes, &self.labels, NOT_COUNTED);
            return (words, is_entered);
        }
        let pack = |[g, h]: [i64; 2], once: i64| {
            let all = match W {
                1 => [pair([g, h]), 0, 0],
                2 => [g, h << row_bits | once & i64::from(row_bits > 0), 0],
                _ => [g, h, once],
            };
            core::array::from_fn(|word| all[word])
        };
        let rows = slopes.iter().zip(&self.labels).map(|([g, h], label)| {
            (i64::from(*g), i64::from(*h), i64::from(*label != NOT_COUNTED))
        });
        let words = if self.weights.is_empty() {
            rows.map(|(g, h, once)| pack([g & -once, h & -once], once)).collect()
        } else {
            let rows = rows.zip(&self.weights);
            rows.map(|((g, h, once), by)| pack([weigh(g, *by), weigh(h, *by)], once)).collect()
        };
        (words, is_entered)
    }

    /// Draws the rows that the trees of an iteration use, unless they use all.
    fn draw_subsample(&mut self, plan: &RoundPlan<'_>, iteration: u32) {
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

/// Returns a number for each row whose bits tell if it lies in the right child of a root. The `first` tree gives the lowest bit.
fn cross(first: BinnedColumn, others: impl Iterator<Item = BinnedColumn>) -> BinnedColumn {
    let mut sides = Vec::new();
    for (bit, leaves) in (0..).zip(core::iter::once(first).chain(others)) {
        if let BinnedColumn::Narrow(leaves) = leaves {
            sides.resize(leaves.len(), 0);
            // The children are the nodes 1 and 2.
            sides.iter_mut().zip(leaves).for_each(|(sides, leaf)| *sides |= leaf >> 1 << bit);
        }
    }
    BinnedColumn::Narrow(sides)
}

/// Adds at most [`TREES_PER_PASS`] trees to the scores, given each row's leaf in each tree.
fn add_values(
    scores: &mut [i64],
    (trees, outputs): (&[TreeValues], usize),
    leaves: &BTreeMap<usize, BinnedColumn>,
) {
    let mut narrow = Vec::new();
    for (tree, values) in trees {
        match &leaves[tree] {
            BinnedColumn::Narrow(leaves) if outputs == 1 => {
                if !try_add_values(scores, leaves, values) {
                    narrow.push((leaves, pad(values)));
                }
            }
            leaves => {
                let rows = scores.iter_mut().skip(tree % outputs).step_by(outputs).enumerate();
                rows.for_each(|(row, score)| *score += values[usize::from(leaves.get(row))]);
            }
        }
    }
    add_narrow_trees(scores, &narrow);
}
