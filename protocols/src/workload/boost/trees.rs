//! Boosted trees from opened sums. Scores are sums of whole numbers, so everybody grows the same trees.

use quorate_crypto::merkle::hash_parts;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};

use super::bundles::GainDiscounts;
use super::conditions::is_rule;
use super::monotone::Constraints;
use super::rules::{Binning, Splitting, TreeRules};
use super::splits::{GradientSums, SplitRule};
use super::{BoostSpec, BoostStep, Buckets, HistogramLayout, ModelError, Splits};
use crate::payload::OpenedSum;

/// Fractional bits of leaves and scores.
pub const SCORE_BITS: u32 = 32;

/// Most that a leaf of a model that comes from outside may add: 1024.
const MOST_LEAF: u64 = 1 << (SCORE_BITS + 10);

/// The node in [`Boost::open`] of a staggered tree that has nothing left to split. Such a tree counts as growing until its last
/// round has passed, so that trees are completed in a fixed order.
const NO_NODE: u32 = u32::MAX;

/// Trees, and what the next round opens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boost {
    /// Rounds opened so far.
    pub round: u32,
    /// Of each number, where its bins but the first one begin: [places](Buckets::place), in the first
    /// [edition](BoostSpec::edition) buckets. Between the two sketches the cells that the second one counts; empty before
    /// the first. From edition 6 on, sealed trees add one list: the bin of each number's median, and facts about the target.
    pub cuts: Vec<Vec<u32>>,
    /// The score that every row begins with, where a sketch tells of the target.
    pub base: i64,
    /// For each class in turn, the trees; the last ones may still grow.
    pub trees: Vec<BoostTree>,
    /// Nodes whose sums the next round opens: the output or, if trees are staggered, the tree; and the node in its tree. See
    /// [`Self::open_nodes`].
    pub open: Vec<(u32, u32)>,
    /// Sums of their parents, node by node, from which those of their siblings follow. Roots have none, and neither
    /// do nodes whose siblings are open too. Sealed trees open no sums.
    pub parents: Vec<i64>,
    /// The trees that are best on held-out rows so far.
    pub best: Option<BestTrees>,
}

/// How good the first trees of each output are on held-out rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BestTrees {
    /// Trees of each output.
    pub trees: u32,
    /// Sum of the losses, as it was opened.
    pub loss: i64,
    /// Held-out rows.
    pub rows: i64,
}

/// A tree: the root first, children side by side.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoostTree {
    /// Its nodes.
    pub nodes: Vec<BoostNode>,
}

/// A node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoostNode {
    /// What a row adds to its score here, in units of 2^-[`SCORE_BITS`].
    pub leaf: i64,
    /// Sum of second derivatives, as it was opened. An inner node of a bundled tree has the sum over its children. Sealed
    /// trees have 0, except that a node which is still to be split may keep its opened value here. Private rules count the
    /// conditions that the node's rows meet.
    pub hessian: i64,
    /// How it goes on, unless it is a leaf.
    pub split: Option<BoostSplit>,
}

/// Where rows go from a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoostSplit {
    /// The column, from 0.
    pub column: u32,
    /// Of a number, the first bin that goes right; of a category, the value that does.
    pub value: u32,
    /// Whether a missing number goes left.
    pub missing_left: bool,
    /// Its left child; the right one follows.
    pub first: u32,
}

impl BoostSplit {
    /// The child of a row with this value, of a number with so many bins or of a category.
    #[must_use]
    pub const fn child(&self, value: u32, bins: Option<u32>) -> u32 {
        let right = match bins {
            Some(bins) if value >= bins => !self.missing_left,
            Some(_) => value >= self.value,
            None => value == self.value,
        };
        self.first + right as u32
    }
}

impl BoostTree {
    /// The node that a row ends in, from its values of all columns; `bins` says of each which are numbers, and of
    /// how many bins.
    #[must_use]
    pub fn leaf(&self, values: &[u16], bins: &[Option<u32>]) -> u32 {
        self.leaf_from(0, values, bins)
    }

    /// As [`Self::leaf`], from a node on the way of the row.
    #[must_use]
    pub fn leaf_from(&self, mut at: u32, values: &[u16], bins: &[Option<u32>]) -> u32 {
        while let Some(split) = self.nodes.get(at as usize).and_then(|node| node.split) {
            let column = split.column as usize;
            let value = values.get(column).copied().unwrap_or(0);
            at = split.child(u32::from(value), bins.get(column).copied().flatten());
        }
        at
    }

    /// Sets the `hessian` of every inner node to the sum over its children, as Shapley values require.
    #[doc(hidden)]
    pub fn add_up_hessians(&mut self) {
        for place in (0..self.nodes.len()).rev() {
            let Some(split) = self.nodes.get(place).and_then(|node| node.split) else { continue };
            let children = self.nodes.iter().skip(split.first as usize).take(2);
            let sum = children.fold(0i64, |sum, child| sum.saturating_add(child.hessian));
            if let Some(node) = self.nodes.get_mut(place) {
                node.hessian = sum;
            }
        }
    }
}

impl Boost {
    /// The state before the first round.
    pub(super) fn new(spec: &BoostSpec) -> Self {
        let mut first = Self::default();
        if !spec.sketch {
            let numbers = spec.features().filter(Option::is_none).count();
            let mut cuts = spec.even_cuts();
            if TreeRules::of(spec).binning != Binning::Coarse {
                cuts.iter_mut().for_each(|cut| *cut = Buckets::first_place(*cut as usize));
            }
            first.cuts = vec![cuts; numbers];
            first.begin(spec);
        } else if spec.is_sealed() {
            let grid = match spec.is_private() {
                true => super::private_bins::make_grid(),
                false => super::noisy_bins::even_grid(),
            };
            let has_target = spec.is_private() && spec.real.is_some();
            let numbers = spec.features().filter(Option::is_none).count();
            first.cuts = vec![grid; numbers + usize::from(has_target)];
        }
        first
    }

    /// The next state, from the opened sums of a round. Where held-out rows show that training is over, it is this one:
    /// a state that comes back ends a job.
    pub(super) fn grow(&self, spec: &BoostSpec, sum: &OpenedSum) -> Result<Self, ModelError> {
        if spec.is_private() {
            return self.grow_private(spec, &sum.body);
        } else if spec.is_sealed() {
            return self.grow_sealed(spec, sum);
        }
        let mut next = Self {
            round: self.round.saturating_add(1),
            cuts: self.cuts.clone(),
            trees: self.trees.clone(),
            open: self.open.clone(),
            parents: Vec::new(),
            ..*self
        };
        let held_out = usize::try_from(spec.held_out_cells()).map_err(|_| ModelError::NotASum)?;
        let step = spec.step(self.round).0;
        let slopes = match step {
            BoostStep::Sketch if TreeRules::of(spec).binning == Binning::Fine => {
                next.cuts = super::bins::cells(spec, &sum.body)?;
                next.base = base(spec, &sum.body);
                return Ok(next);
            }
            BoostStep::Sketch => {
                next.cuts = cuts(spec, &sum.body)?;
                next.base = base(spec, &sum.body);
                next.begin(spec);
                return Ok(next);
            }
            BoostStep::Cells => {
                next.cuts = super::bins::chosen(spec, &self.cuts, &sum.body)?;
                next.begin(spec);
                return Ok(next);
            }
            _ if spec.validates_in(self.round) => {
                let slopes = sum.body.len().checked_sub(held_out + 1).ok_or(ModelError::NotASum)?;
                let (slopes, told) = sum.body.split_at(slopes);
                if !next.judge(spec, count_iterations(spec, self.grown(spec).0), told) {
                    return Ok(self.stopped(spec));
                }
                slopes
            }
            _ => &sum.body,
        };
        match (step, spec.splits) {
            (BoostStep::Level(_), Splits::Best) => {
                next.split(&spec.with_precision_for(&self.cuts), self, slopes)?
            }
            (BoostStep::Level(_), Splits::Random) => next.fill(spec, slopes)?,
            _ => {}
        }
        if next.round == spec.first_round(count_iterations(spec, &next.trees)) {
            next.begin(spec);
        }
        Ok(next)
    }

    /// Returns the state that ends a training early. Staggered trees that are half grown are dropped first, which takes one
    /// more round. So the last state holds no histograms, and every role stores it.
    fn stopped(&self, spec: &BoostSpec) -> Self {
        if !spec.is_staggered() || self.open.is_empty() {
            return self.clone();
        }
        let (cuts, trees) = (self.cuts.clone(), self.grown(spec).0.to_vec());
        let (open, parents) = (Vec::new(), Vec::new());
        Self { round: self.round.saturating_add(1), cuts, trees, open, parents, ..*self }
    }

    /// Returns the nodes whose sums the next round opens, in the order of the sums: the tree, and the node in that tree.
    pub fn open_nodes(&self, spec: &BoostSpec) -> impl Iterator<Item = (usize, u32)> + use<'_> {
        let first = self.first_open_tree(spec);
        let nodes = self.open.iter().filter(|(_, node)| *node != NO_NODE);
        nodes.map(move |(tree, node)| (first + *tree as usize, *node))
    }

    /// Returns the number of words that the histograms of the [open nodes](Self::open_nodes) take.
    pub(crate) fn count_open_words(&self, spec: &BoostSpec) -> u64 {
        if spec.has_rules() {
            return spec.count_histogram_words(self.round);
        } else if spec.is_sealed() {
            let nodes =
                self.open_nodes(spec).count() + usize::from(spec.compares_loss_in(self.round));
            return nodes as u64 * spec.count_searched_words();
        }
        let spec = &*spec.with_precision_for(&self.cuts);
        let iterations: Vec<usize> =
            self.open_nodes(spec).map(|(tree, _)| tree / spec.outputs()).collect();
        let count_words = |nodes: &[usize]| {
            let iteration = nodes.first().and_then(|first| u32::try_from(*first).ok());
            let layout = HistogramLayout::new(spec, &self.cuts, iteration.unwrap_or(0));
            (nodes.len() * layout.cells * spec.pair_words()) as u64
        };
        iterations.chunk_by(PartialEq::eq).map(count_words).sum()
    }

    /// Returns the tree that has number 0 in [`Self::open`].
    fn first_open_tree(&self, spec: &BoostSpec) -> usize {
        if spec.is_staggered() { 0 } else { self.trees.len().saturating_sub(spec.outputs()) }
    }

    /// Notes what held-out rows tell of the first `trees` of each output, and says whether training goes on.
    fn judge(&mut self, spec: &BoostSpec, trees: u32, told: &[i64]) -> bool {
        let Some((loss, cells)) = told.split_first() else { return true };
        // Every output counts every row.
        let rows = cells.iter().sum::<i64>() / i64::try_from(spec.outputs()).unwrap_or(1);
        let found = BestTrees { trees, loss: *loss, rows };
        let times = |a: i64, b: i64| i128::from(a) * i128::from(b);
        match self.best {
            Some(best)
                if rows > 0 && times(found.loss, best.rows) >= times(best.loss, found.rows) =>
            {
                spec.patience == 0 || trees - best.trees < spec.patience
            }
            _ => {
                self.best = Some(found);
                true
            }
        }
    }

    /// Splits the open nodes of `before`, and their siblings, where the loss falls most.
    fn split(
        &mut self,
        spec: &BoostSpec,
        before: &Self,
        mut body: &[i64],
    ) -> Result<(), ModelError> {
        let (first, outputs) = (before.first_open_tree(spec), spec.outputs());
        let iteration_of = |(tree, _): &(u32, u32)| (first + *tree as usize) / outputs;
        let (mut parents, mut rest) = (before.parents.as_slice(), Vec::new());
        self.open.clear();
        self.parents.reserve(before.parents.len());
        for opened in before.open.chunk_by(|a, b| iteration_of(a) == iteration_of(b)) {
            let Some(head) = opened.first() else { continue };
            let iteration = u32::try_from(iteration_of(head)).map_err(|_| ModelError::NotASum)?;
            let rule = SplitRule::new(spec, &self.cuts, iteration);
            let level = self.round.saturating_sub(spec.first_round(iteration));
            let is_last = level >= spec.depth;
            let mut discounts = GainDiscounts::new(spec, iteration, level);
            let share = spec.share_of_level(iteration, level);
            let has_new_slopes = spec.renews_slopes_at(level.saturating_sub(1));
            let known = self.open.len();
            for (number, node) in opened.iter().copied().filter(|(_, node)| *node != NO_NODE) {
                let own = body.split_off(..rule.words()).ok_or(ModelError::NotASum)?;
                let tree =
                    self.trees.get_mut(first + number as usize).ok_or(ModelError::NotASum)?;
                let mut both = vec![(node, own, rule.all(own))];
                if node > 0 && !has_new_slopes {
                    let parent = parents.split_off(..rule.words()).ok_or(ModelError::NotASum)?;
                    rest.clear();
                    rest.extend(parent.iter().zip(own).map(|(all, own)| all.wrapping_sub(*own)));
                    // In jobs with noise a party may come or go between two levels, and these are then not the sums of the
                    // sibling's rows: it stays a leaf.
                    let (other, all) =
                        (if node % 2 == 1 { node + 1 } else { node - 1 }, rule.all(&rest));
                    let expected =
                        tree.nodes.get(other as usize).ok_or(ModelError::NotASum)?.hessian;
                    if all.1.wrapping_sub(expected).wrapping_abs() <= expected / 4 {
                        both.insert(usize::from(other > node), (other, &rest, all));
                    }
                }
                for (node, histogram, all) in both {
                    let child = u32::try_from(tree.nodes.len()).map_err(|_| ModelError::NotASum)?;
                    let range = rule.constraints.find_range(tree, node);
                    let found = tree.nodes.get_mut(node as usize).ok_or(ModelError::NotASum)?;
                    if node == 0 {
                        *found = rule.node(all);
                    }
                    let parent = (found.leaf, all);
                    let steps = rule.limit_steps(share, parent, range);
                    let Some((split, sides)) = rule.best(histogram, (all, steps), &mut discounts)
                    else {
                        continue;
                    };
                    found.split = Some(BoostSplit { first: child, ..split });
                    // Of the child with less behind it the sums cost the parties less.
                    let right = TreeRules::of(spec).splitting == Splitting::Bounded
                        && sides[1].1 < sides[0].1;
                    tree.nodes.extend(sides.map(|side| rule.make_child(share, parent, side)));
                    rule.constraints.restrain_children(tree, node);
                    if !is_last && spec.renews_slopes_at(level) {
                        self.open.extend([(number, child), (number, child + 1)]);
                    } else if !is_last {
                        self.open.push((number, child + u32::from(right)));
                        self.parents.extend_from_slice(histogram);
                    }
                }
            }
            if has_new_slopes {
                let trees = self.trees.iter_mut().skip(iteration as usize * outputs);
                trees.take(outputs).for_each(BoostTree::add_up_hessians);
            }
            if spec.is_staggered() && !is_last && self.open.len() == known {
                self.open.push((head.0, NO_NODE));
            }
        }
        Ok(())
    }

    /// Gives the nodes of drawn trees their values, from the sums of their leaves.
    fn fill(&mut self, spec: &BoostSpec, body: &[i64]) -> Result<(), ModelError> {
        let rule = SplitRule::new(spec, &self.cuts, 0);
        let first_tree = self.trees.len().saturating_sub(spec.outputs());
        let growing = self.trees.get_mut(first_tree..).ok_or(ModelError::NotASum)?;
        let leaves = body.chunks_exact(spec.pair_words() << spec.depth);
        for (tree, leaves) in growing.iter_mut().zip(leaves) {
            // From the lowest level up.
            let cells = leaves.chunks_exact(spec.pair_words());
            let mut levels: Vec<Vec<_>> =
                vec![cells.map(|cell| GradientSums::read(spec, cell)).collect()];
            while let Some(last) = levels.last().filter(|last| last.len() > 1) {
                let next = last.as_chunks::<2>().0.iter().map(|[left, right]| left.and(*right));
                levels.push(next.collect());
            }
            for (node, sums) in tree.nodes.iter_mut().zip(levels.iter().rev().flatten()) {
                *node = BoostNode { split: node.split, ..rule.node(*sums) };
            }
            (0..1 << spec.depth).for_each(|node| rule.constraints.restrain_children(tree, node));
        }
        self.open.clear();
        Ok(())
    }

    /// Keeps a staggered tree of each output among the growing trees, although it has nothing left to split.
    pub(super) fn keep_growing(&mut self, spec: &BoostSpec, iteration: u32) {
        self.open.push((
            iteration.saturating_mul(u32::try_from(spec.outputs()).unwrap_or(u32::MAX)),
            NO_NODE,
        ));
    }

    /// Begins the trees that the schedule has added in this round.
    pub(super) fn begin(&mut self, spec: &BoostSpec) {
        for tree in count_iterations(spec, &self.trees)..spec.growing(self.round).end {
            self.begin_tree(spec, tree);
        }
    }

    /// Begins tree number `grown` of each output.
    fn begin_tree(&mut self, spec: &BoostSpec, grown: u32) {
        for output in 0..u32::try_from(spec.outputs()).unwrap_or(u32::MAX) {
            let (tree, open) = match spec.splits {
                Splits::Best => (BoostTree { nodes: vec![BoostNode::default()] }, 0..1),
                Splits::Random => drawn(spec, &self.cuts, grown, output),
            };
            let number = if spec.is_staggered() {
                u32::try_from(self.trees.len()).unwrap_or(u32::MAX)
            } else {
                output
            };
            self.trees.push(tree);
            self.open.extend(open.map(|node| (number, node)));
        }
    }

    /// The first trees as the beginning of a longer training, whose settings are `spec`.
    #[must_use]
    pub fn going_on(&self, spec: &BoostSpec, trees: &[BoostTree]) -> Self {
        let grown = count_iterations(spec, trees);
        let (cuts, base, trees) = (self.cuts.clone(), self.base, trees.to_vec());
        let mut next =
            Self { round: spec.first_round(grown), cuts, base, trees, ..Self::default() };
        if spec.is_sealed() {
            next.set_unit(self.find_unit());
        }
        next.begin(spec);
        next
    }

    /// Whether these are trees in the middle of this training, between two trees: whoever sends them, every row ends in a
    /// leaf.
    pub(crate) fn fits(&self, spec: &BoostSpec) -> bool {
        // Each new tree has only its root open.
        let grown = self.trees.len().checked_sub(self.open.len()).filter(|_| !self.open.is_empty());
        let grown = grown.and_then(|grown| self.trees.get(..grown));
        grown.is_some_and(|grown| {
            self.has_sound(spec, grown)
                && *self == self.going_on(spec, grown)
                && spec.splits == Splits::Best
        })
    }

    /// The trees by which rows are scored, and nothing else.
    pub(super) fn finished(&self, spec: &BoostSpec) -> Self {
        let (cuts, base, trees) = (self.cuts.clone(), self.base, self.chosen(spec).to_vec());
        Self { round: spec.growing_rounds(), cuts, base, trees, ..Self::default() }
    }

    /// Whether these trees are [well formed](Self::are_well_formed), keep the monotone constraints, and have values
    /// small enough to train on from.
    pub(super) fn has_sound(&self, spec: &BoostSpec, trees: &[BoostTree]) -> bool {
        let is_sane = |node: &BoostNode| node.leaf.unsigned_abs() <= MOST_LEAF && node.hessian >= 0;
        self.are_well_formed(spec, trees)
            && trees.iter().flat_map(|tree| &tree.nodes).all(is_sane)
            && self.keeps_constraints(spec, trees)
    }

    /// Returns whether these trees keep the monotone constraints of `spec`.
    pub(crate) fn keeps_constraints(&self, spec: &BoostSpec, trees: &[BoostTree]) -> bool {
        let constraints = Constraints::new(spec, &self.cuts);
        trees.iter().all(|tree| constraints.are_kept_by(tree))
    }

    /// Whether these trees are of this training's columns, and every row ends in a leaf of each.
    pub(super) fn are_well_formed(&self, spec: &BoostSpec, trees: &[BoostTree]) -> bool {
        let columns: Vec<Option<u64>> = spec.features().collect();
        // As they grow: children side by side, in the order of their parents, and no deeper than the job allows.
        let is_tree = |tree: &BoostTree| {
            let (mut next, mut depths) = (1, vec![0]);
            for (place, node) in tree.nodes.iter().enumerate() {
                let Some(depth) = depths.get(place).copied() else { return false };
                let Some(split) = node.split else { continue };
                let width = columns.get(split.column as usize).map(|levels| match levels {
                    Some(levels) => *levels,
                    None => u64::from(spec.bins) + 1,
                });
                let known = width.is_some_and(|width| u64::from(split.value) < width);
                if !known || split.first != next || depth >= spec.count_split_levels() {
                    return false;
                }
                depths.extend([depth + 1; 2]);
                next += 2;
            }
            next as usize == tree.nodes.len()
        };
        let are_levels = spec.list_are_levels();
        let has_shape = |tree| !spec.has_rules() || is_rule(tree, &are_levels, spec.depth);
        let numbers = columns.iter().filter(|levels| levels.is_none()).count();
        let are_bins = |cuts: &Vec<u32>| cuts.len() < spec.bins as usize && cuts.is_sorted();
        let cuts = self.read_column_cuts(spec);
        let cuts = cuts.is_some_and(|cuts| cuts.len() == numbers && cuts.iter().all(are_bins));
        cuts && self.base.unsigned_abs() <= MOST_LEAF
            && trees.len().is_multiple_of(spec.outputs())
            && trees.iter().all(is_tree)
            && trees.iter().all(has_shape)
    }

    /// Trees that grow no more, and those that do.
    #[must_use]
    pub fn grown(&self, spec: &BoostSpec) -> (&[BoostTree], &[BoostTree]) {
        if spec.is_staggered() {
            let oldest =
                self.open.first().map(|(tree, _)| *tree as usize / spec.outputs() * spec.outputs());
            return self.trees.split_at(oldest.unwrap_or(usize::MAX).min(self.trees.len()));
        }
        let growing = if self.round < spec.growing_rounds() { spec.outputs() } else { 0 };
        self.trees.split_at(self.trees.len().saturating_sub(growing))
    }

    /// The trees by which rows are scored: all that are grown, or those that were best on held-out rows, where these
    /// end the training.
    #[must_use]
    pub fn chosen(&self, spec: &BoostSpec) -> &[BoostTree] {
        let grown = self.grown(spec).0;
        let best = self.best.filter(|_| spec.patience > 0);
        let count = best.map_or(grown.len(), |best| best.trees as usize * spec.outputs());
        grown.get(..count).unwrap_or(grown)
    }
}

/// Returns the number of trees of each output.
fn count_iterations(spec: &BoostSpec, trees: &[BoostTree]) -> u32 {
    u32::try_from(trees.len() / spec.outputs()).unwrap_or(u32::MAX)
}

/// A tree whose splits are drawn, and its leaves.
///
/// Below a split of a constrained column, all nodes split that column. Otherwise the bounds would clip the effects of other
/// columns in opposite directions on the two sides, and so add a slope that no later tree may undo.
fn drawn(
    spec: &BoostSpec,
    cuts: &[Vec<u32>],
    tree: u32,
    output: u32,
) -> (BoostTree, core::ops::Range<u32>) {
    let numbers = [tree.to_le_bytes(), output.to_le_bytes()].concat();
    let mut rng = seeded("quorate/boost-splits/1", spec, &numbers);
    let (constraints, mut cuts) = (Constraints::new(spec, cuts), cuts.iter().map(Vec::len));
    // Of each column that the tree may split, what values split it.
    let columns: Vec<(u32, u64, bool)> = (0..)
        .zip(spec.features())
        .zip(tree_columns(spec, tree))
        .filter_map(|((column, levels), used)| {
            let (values, number) = match levels {
                Some(levels) => (levels, false),
                None => (cuts.next().unwrap_or(0) as u64, true),
            };
            (used && values > 0).then_some((column, values, number))
        })
        .collect();
    let leaves = 1u32 << spec.depth;
    let mut nodes = vec![BoostNode::default(); 2 * leaves as usize - 1];
    let mut chosen: Vec<&(u32, u64, bool)> = Vec::new();
    for (place, node) in (0..leaves - 1).zip(&mut nodes) {
        let own = columns.get(usize::try_from(below(&mut rng, columns.len() as u64)).unwrap_or(0));
        let parent = place.checked_sub(1).and_then(|before| chosen.get(before as usize / 2));
        let kept = parent.filter(|(column, ..)| constraints.find_direction(*column, 1) != 0);
        let Some(own @ (column, values, number)) = kept.copied().or(own) else { break };
        chosen.push(own);
        let value = u32::try_from(below(&mut rng, *values)).unwrap_or(0) + u32::from(*number);
        let missing_left = *number && below(&mut rng, 2) == 0;
        let first = 2 * place + 1;
        node.split = Some(BoostSplit { column: *column, value, missing_left, first });
    }
    (BoostTree { nodes }, leaves - 1..2 * leaves - 1)
}

/// Random numbers that all parties draw alike.
pub(super) fn seeded(what: &str, spec: &BoostSpec, of: &[u8]) -> ChaCha20Rng {
    ChaCha20Rng::from_seed(hash_parts(what, &[&spec.seed.to_le_bytes(), of]).0)
}

/// A number below another one, nearly uniform: it is a share of 2^64.
pub(super) fn below(rng: &mut ChaCha20Rng, end: u64) -> u64 {
    let product = u128::from(rng.next_u64()) * u128::from(end);
    u64::try_from(product >> 64).unwrap_or(0)
}

/// Which columns a tree may split.
pub fn tree_columns(spec: &BoostSpec, tree: u32) -> Vec<bool> {
    let count = spec.features().count();
    let mut chosen = vec![true; spec.columns_of_tree().min(count)];
    if chosen.len() == count {
        return chosen;
    }
    chosen.resize(count, false);
    let mut rng = seeded("quorate/boost-columns/1", spec, &tree.to_le_bytes());
    for last in (1..count).rev() {
        chosen.swap(last, usize::try_from(below(&mut rng, last as u64 + 1)).unwrap_or(last));
    }
    chosen
}

/// What every score begins with, from what a sketch tells of the target: the log-odds of the second of two classes, or
/// half the mean of a number.
fn base(spec: &BoostSpec, body: &[i64]) -> i64 {
    let cells = usize::try_from(spec.target_cells()).unwrap_or(0);
    let told = body.len().checked_sub(cells).and_then(|start| body.get(start..));
    let found = match (told.unwrap_or_default(), spec.real) {
        (counts, Some(_)) => {
            let (mut rows, mut sum) = (0, 0.0);
            for (bucket, count) in counts.iter().enumerate() {
                rows += count;
                sum += *count as f64 * Buckets::middle(bucket);
            }
            sum / rows.max(1) as f64 / 2.0
        }
        ([first, second], None) if *first.min(second) > 0 => {
            libm::log(*second as f64 / *first as f64) + spec.shift(1)
        }
        _ => 0.0,
    };
    #[expect(clippy::cast_possible_truncation, reason = "of 63-bit numbers at most 44")]
    let fixed = (found * 2f64.powi(SCORE_BITS.cast_signed())).round_ties_even() as i64;
    fixed
}

/// The bins of each number: as many rows in each as the sketch allows, and no fewer than the least.
fn cuts(spec: &BoostSpec, body: &[i64]) -> Result<Vec<Vec<u32>>, ModelError> {
    let buckets = usize::try_from(Buckets::COUNT).map_err(|_| ModelError::NotASum)?;
    let numbers = spec.features().filter(Option::is_none).count();
    let of_number = |counts: &[i64]| {
        let counts = counts.get(..buckets).unwrap_or_default();
        let all: i64 = counts.iter().sum();
        let least = (all / i64::from(spec.bins)).max(i64::from(spec.min_rows));
        let (mut cuts, mut below, mut seen) = (Vec::new(), 0, 0);
        for (bucket, rows) in (0u32..).zip(counts) {
            // A bin ends before the bucket that would take it past its share.
            if below >= least && *rows > 0 && all - seen >= i64::from(spec.min_rows) {
                if cuts.len() + 1 == spec.bins as usize {
                    break;
                }
                cuts.push(bucket);
                below = 0;
            }
            below += rows;
            seen += rows;
        }
        cuts
    };
    Ok(body.chunks_exact(buckets + 1).take(numbers).map(of_number).collect())
}
