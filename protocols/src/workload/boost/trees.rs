//! Boosted trees from opened sums. Scores are sums of whole numbers; the choice of splits uses only +, -, x and /,
//! in an order fixed by the sums, so everybody grows the same trees.

use quorate_crypto::merkle::hash_parts;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};

use super::{BoostSpec, BoostStep, Buckets, ModelError, Splits};
use crate::payload::{OpenedSum, SLOPE_BITS, pair, unpair};

/// Fractional bits of leaves and scores.
pub const SCORE_BITS: u32 = 32;

/// Rows that stand behind a leaf for sure.
const LEAST_ROWS: f64 = 4.0;

/// Most that a leaf of a model that comes from outside may add: 1024.
const MOST_LEAF: u64 = 1 << (SCORE_BITS + 10);

/// 2^[`SLOPE_BITS`]: the unit of the sums.
const UNIT: f64 = (1u64 << SLOPE_BITS) as f64;

/// Trees, and what the next round opens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boost {
    /// Rounds opened so far.
    pub round: u32,
    /// Of each number, where its bins but the first one begin: [places](Buckets::place), in the first
    /// [edition](BoostSpec::edition) buckets. Between the two sketches the cells that the second one counts; empty before
    /// the first.
    pub cuts: Vec<Vec<u32>>,
    /// The score that every row begins with, where a sketch tells of the target.
    pub base: i64,
    /// For each class in turn, the trees; the last ones may still grow.
    pub trees: Vec<BoostTree>,
    /// Nodes whose sums the next round opens: the output, and the node in its tree.
    pub open: Vec<(u32, u32)>,
    /// Sums of their parents, node by node, from which those of their siblings follow; empty for roots.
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
    /// Sum of second derivatives, as it was opened.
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
}

/// Sums of gradients and second derivatives.
#[derive(Clone, Copy, Default)]
struct GradientSums(i64, i64);

impl GradientSums {
    const fn less(self, other: Self) -> Self {
        Self(self.0.wrapping_sub(other.0), self.1.wrapping_sub(other.1))
    }

    const fn and(self, other: Self) -> Self {
        Self(self.0.wrapping_add(other.0), self.1.wrapping_add(other.1))
    }
}

/// The words of sums, in the units of [`SLOPE_BITS`] whatever those of the words are.
fn pairs(spec: &BoostSpec, words: &[i64]) -> Vec<GradientSums> {
    if spec.pair_bits == 0 {
        return words.as_chunks::<2>().0.iter().map(|[g, h]| GradientSums(*g, *h)).collect();
    }
    let shift = SLOPE_BITS - u32::from(spec.pair_bits);
    let of_word = |word: &i64| {
        let [g, h] = unpair(*word);
        GradientSums(g << shift, h << shift)
    };
    words.iter().map(of_word).collect()
}

/// The opposite.
fn words(spec: &BoostSpec, pairs: &[GradientSums]) -> Vec<i64> {
    if spec.pair_bits == 0 {
        return pairs.iter().flat_map(|GradientSums(g, h)| [*g, *h]).collect();
    }
    let shift = SLOPE_BITS - u32::from(spec.pair_bits);
    pairs.iter().map(|GradientSums(g, h)| pair([g >> shift, h >> shift])).collect()
}

/// What goes left by the splits of a column, and what each gains. Gradients and second derivatives lie apart, and all are worked
/// out before one is chosen: so processors do several at a time.
#[derive(Default)]
struct Sides {
    first: Vec<i64>,
    second: Vec<i64>,
    gains: Vec<f64>,
}

impl Sides {
    fn set(&mut self, left: impl Iterator<Item = GradientSums>) {
        self.first.clear();
        self.second.clear();
        for GradientSums(g, h) in left {
            self.first.push(g);
            self.second.push(h);
        }
    }

    /// Of each bin the sums of those below it.
    fn set_below(&mut self, bins: &[GradientSums]) {
        let sum = |sums: &mut Vec<i64>, of: fn(&GradientSums) -> i64| {
            sums.clear();
            sums.extend(bins.iter().scan(0i64, |below, bin| {
                let own = *below;
                *below = below.wrapping_add(of(bin));
                Some(own)
            }));
        };
        sum(&mut self.first, |pair| pair.0);
        sum(&mut self.second, |pair| pair.1);
    }

    fn at(&self, split: usize) -> Option<(GradientSums, f64)> {
        let (g, h) = (self.first.get(split)?, self.second.get(split)?);
        Some((GradientSums(*g, *h), *self.gains.get(split)?))
    }

    fn iter(&self) -> impl Iterator<Item = (GradientSums, f64)> {
        let sums = self.first.iter().zip(&self.second);
        sums.zip(&self.gains).map(|((g, h), gain)| (GradientSums(*g, *h), *gain))
    }
}

/// How nodes are judged.
struct SplitRule<'a> {
    spec: &'a BoostSpec,
    /// Least sum of second derivatives that so many rows stand behind for sure.
    least: i64,
    /// Whether the tree may split each column.
    columns: Vec<bool>,
}

impl<'a> SplitRule<'a> {
    fn new(spec: &'a BoostSpec, tree: u32) -> Self {
        let least = match spec.edition {
            1 => f64::from(spec.min_rows) * spec.most_curvature(),
            // Fewer rows would drown in noise.
            _ if !spec.sketch => f64::from(spec.min_rows) * spec.most_curvature(),
            // As XGBoost's `min_child_weight`: of a rare class few rows weigh little, and are told from the rest all the
            // same.
            _ => LEAST_ROWS * spec.most_curvature(),
        };
        #[expect(clippy::cast_possible_truncation, reason = "bounded by `check`")]
        let least = (least * UNIT) as i64;
        Self { spec, least, columns: tree_columns(spec, tree) }
    }

    /// The step of a leaf before the learning rate, in sums as they are: -G / (H + l2), within its bound.
    fn step(&self, g: f64, h: f64) -> f64 {
        let free = -g / (h + self.spec.l2).max(1e-9);
        match self.spec.max_step {
            bound if bound > 0.0 && self.spec.edition > 1 => free.clamp(-bound, bound),
            _ => free,
        }
    }

    /// By how much twice the loss falls with the step of a leaf: G^2 / (H + l2), if it is not bounded.
    fn worth(&self, GradientSums(g, h): GradientSums) -> f64 {
        let (g, h) = (g as f64 / UNIT, h as f64 / UNIT);
        let all = (h + self.spec.l2).max(1e-9);
        if self.spec.edition == 1 || self.spec.max_step == 0.0 {
            return g * g / all;
        }
        let step = self.step(g, h);
        -(2.0 * g * step + all * step * step)
    }

    fn node(&self, GradientSums(g, h): GradientSums) -> BoostNode {
        let (first, second) = (g as f64 / UNIT, h as f64 / UNIT);
        // As XGBoost: few rows have no weight. Noise can leave less than none.
        let weight = if h < self.least || h <= 0 {
            0.0
        } else {
            self.step(first, second) * self.spec.learning_rate
        };
        // XGBoost keeps leaves in single precision.
        #[expect(
            clippy::cast_possible_truncation,
            reason = "meant to be rounded, and a float cast saturates"
        )]
        let leaf = (f64::from(weight as f32) * 2f64.powi(SCORE_BITS.cast_signed())) as i64;
        BoostNode { leaf, hessian: h, split: None }
    }

    /// The sums of a node. Every column has all its rows once; noise is less in their mean.
    fn all(&self, cells: &[GradientSums]) -> GradientSums {
        let (mut rest, mut sums, mut columns) = (cells, GradientSums::default(), 0);
        for (width, used) in self.spec.widths().zip(&self.columns) {
            let width = usize::try_from(width).unwrap_or(usize::MAX).min(rest.len());
            let (own, after) = rest.split_at(width);
            rest = after;
            if *used {
                columns += 1;
                sums = own.iter().fold(sums, |sums, one| sums.and(*one));
            }
        }
        let mean = |sum: i64| sum / columns.max(1);
        GradientSums(mean(sums.0), mean(sums.1))
    }

    /// By how much the loss falls with each of some splits of a node.
    fn judge(&self, left: &mut Sides, all: GradientSums, before: f64) {
        let Sides { first, second, gains } = left;
        gains.clear();
        gains.extend(first.iter().zip(second).map(|(g, h)| {
            let left = GradientSums(*g, *h);
            self.worth(left) + self.worth(all.less(left)) - before
        }));
    }

    /// The best split of a node, with the sums of both sides; of equal ones the first.
    fn best(
        &self,
        cuts: &[Vec<u32>],
        cells: &[GradientSums],
        all: GradientSums,
    ) -> Option<(BoostSplit, [GradientSums; 2])> {
        let before = self.worth(all);
        let (mut best, mut most) = (None, self.spec.gamma / self.spec.score_unit().powi(2));
        let mut consider =
            |column: usize, value: usize, missing_left: bool, left: GradientSums, gain: f64| {
                let right = all.less(left);
                if gain > most && left.1 >= self.least && right.1 >= self.least {
                    let number = |place: usize| u32::try_from(place).unwrap_or(u32::MAX);
                    let (column, value) = (number(column), number(value));
                    let split = BoostSplit { column, value, missing_left, first: 0 };
                    (best, most) = (Some((split, [left, right])), gain);
                }
            };
        // What goes left by each split of a column.
        let mut left = Sides::default();
        let mut with_missing = Sides::default();
        let (mut rest, mut cuts) = (cells, cuts.iter());
        for ((column, levels), used) in self.spec.features().enumerate().zip(&self.columns) {
            let width = levels.unwrap_or(u64::from(self.spec.bins) + 1);
            let (own, after) = rest.split_at_checked(usize::try_from(width).ok()?)?;
            rest = after;
            let cuts = if levels.is_none() { cuts.next().map_or(0, Vec::len) } else { 0 };
            if !used {
                continue;
            }
            if levels.is_some() {
                left.set(own.iter().map(|sums| all.less(*sums)));
                self.judge(&mut left, all, before);
                let splits = left.iter().enumerate();
                splits.for_each(|(value, (left, gain))| consider(column, value, false, left, gain));
                continue;
            }
            let Some((missing, bins)) = own.split_last() else { continue };
            // The last split tells missing values from all others; bins beyond it are empty.
            left.set_below(bins.get(..cuts + 2).unwrap_or(bins));
            self.judge(&mut left, all, before);
            if missing.1 != 0 {
                with_missing.set(left.iter().map(|(left, _)| left.and(*missing)));
                self.judge(&mut with_missing, all, before);
            }
            // Where no value was missing so far, a later one goes the way of most rows.
            let is_full = self.spec.edition > 1 && missing.1 == 0;
            for (value, (left, gain)) in left.iter().enumerate().skip(1) {
                consider(column, value, is_full && left.1 > all.1 / 2, left, gain);
                if missing.1 != 0
                    && let Some((left, gain)) = with_missing.at(value)
                {
                    consider(column, value, true, left, gain);
                }
            }
        }
        best
    }
}

impl Boost {
    /// The state before the first round.
    pub(super) fn new(spec: &BoostSpec) -> Self {
        let mut first = Self::default();
        if !spec.sketch {
            let numbers = spec.features().filter(Option::is_none).count();
            let mut cuts = spec.even_cuts();
            if spec.edition > 1 {
                cuts.iter_mut().for_each(|cut| *cut = Buckets::first_place(*cut as usize));
            }
            first.cuts = vec![cuts; numbers];
            first.begin(spec);
        }
        first
    }

    /// The next state, from the opened sums of a round. Where held-out rows show that training is over, it is this one:
    /// a state that comes back ends a job.
    pub(super) fn grow(&self, spec: &BoostSpec, sum: &OpenedSum) -> Result<Self, ModelError> {
        let mut next = Self {
            round: self.round.saturating_add(1),
            cuts: self.cuts.clone(),
            trees: self.trees.clone(),
            open: self.open.clone(),
            parents: Vec::new(),
            ..*self
        };
        let held_out = usize::try_from(spec.held_out_cells()).map_err(|_| ModelError::NotASum)?;
        let (step, grown) = spec.step(self.round);
        let slopes = match step {
            BoostStep::Sketch if spec.edition > 1 => {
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
            BoostStep::Level(0) | BoostStep::Last if held_out > 0 => {
                let slopes = sum.body.len().checked_sub(held_out + 1).ok_or(ModelError::NotASum)?;
                let (slopes, told) = sum.body.split_at(slopes);
                if !next.judge(spec, grown, told) {
                    return Ok(self.clone());
                }
                slopes
            }
            _ => &sum.body,
        };
        match (step, spec.splits) {
            (BoostStep::Level(level), Splits::Best) => {
                next.split(spec, (grown, level), slopes, &self.parents)?;
            }
            (BoostStep::Level(_), Splits::Random) => next.fill(spec, slopes)?,
            _ => {}
        }
        Ok(next)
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

    /// Splits the nodes of a level where the loss falls most.
    fn split(
        &mut self,
        spec: &BoostSpec,
        (grown, level): (u32, u32),
        body: &[i64],
        parents: &[i64],
    ) -> Result<(), ModelError> {
        let cells = usize::try_from(spec.cells()).map_err(|_| ModelError::NotASum)?;
        let rule = SplitRule::new(spec, grown);
        let first_tree = self.trees.len().saturating_sub(spec.outputs());
        let width = spec.pair_words() * cells;
        let opened = core::mem::take(&mut self.open);
        let mut above = parents.chunks_exact(width);
        for ((output, node), own) in opened.iter().zip(body.chunks_exact(width)) {
            let own = pairs(spec, own);
            let tree =
                self.trees.get_mut(first_tree + *output as usize).ok_or(ModelError::NotASum)?;
            let sibling = above.next().and_then(|parent| {
                let mut rest = pairs(spec, parent);
                rest.iter_mut().zip(&own).for_each(|(all, own)| *all = all.less(*own));
                // In jobs with noise a party may come or go between two levels, and these are then not the sums of the
                // sibling's rows: it stays a leaf.
                let other = if node % 2 == 1 { node + 1 } else { node - 1 };
                let known = tree.nodes.get(other as usize)?.hessian;
                let close = (rule.all(&rest).1 - known).abs() <= known / 4;
                close.then_some((other, rest))
            });
            let mut both: Vec<_> = [(*node, own)].into_iter().chain(sibling).collect();
            both.sort_by_key(|(node, _)| *node);
            for (node, sums) in both {
                let all = rule.all(&sums);
                let number = u32::try_from(tree.nodes.len()).map_err(|_| ModelError::NotASum)?;
                let found = tree.nodes.get_mut(node as usize).ok_or(ModelError::NotASum)?;
                if node == 0 {
                    *found = rule.node(all);
                }
                let Some((split, sides)) = rule.best(&self.cuts, &sums, all) else { continue };
                found.split = Some(BoostSplit { first: number, ..split });
                // Of the child with less behind it the sums cost the parties less.
                let right = spec.edition > 1 && sides[1].1 < sides[0].1;
                tree.nodes.extend(sides.map(|side| rule.node(side)));
                if level + 1 < spec.depth {
                    self.open.push((*output, number + u32::from(right)));
                    self.parents.extend(words(spec, &sums));
                }
            }
        }
        if level + 1 == spec.depth {
            self.begin(spec);
        }
        Ok(())
    }

    /// Gives the nodes of drawn trees their values, from the sums of their leaves.
    fn fill(&mut self, spec: &BoostSpec, body: &[i64]) -> Result<(), ModelError> {
        let rule = SplitRule::new(spec, 0);
        let first_tree = self.trees.len().saturating_sub(spec.outputs());
        let growing = self.trees.get_mut(first_tree..).ok_or(ModelError::NotASum)?;
        let leaves = body.chunks_exact(spec.pair_words() << spec.depth);
        for (tree, leaves) in growing.iter_mut().zip(leaves) {
            // From the lowest level up.
            let mut levels = vec![pairs(spec, leaves)];
            while let Some(last) = levels.last().filter(|last| last.len() > 1) {
                let next = last.as_chunks::<2>().0.iter().map(|[left, right]| left.and(*right));
                levels.push(next.collect());
            }
            for (node, sums) in tree.nodes.iter_mut().zip(levels.iter().rev().flatten()) {
                *node = BoostNode { split: node.split, ..rule.node(*sums) };
            }
        }
        self.begin(spec);
        Ok(())
    }

    /// Begins the next trees, unless all are grown.
    fn begin(&mut self, spec: &BoostSpec) {
        (self.open, self.parents) = (Vec::new(), Vec::new());
        let grown = u32::try_from(self.trees.len() / spec.outputs()).unwrap_or(u32::MAX);
        if grown >= spec.trees {
            return;
        }
        for output in 0..u32::try_from(spec.outputs()).unwrap_or(u32::MAX) {
            let (tree, open) = match spec.splits {
                Splits::Best => (BoostTree { nodes: vec![BoostNode::default()] }, 0..1),
                Splits::Random => drawn(spec, &self.cuts, grown, output),
            };
            self.trees.push(tree);
            self.open.extend(open.map(|node| (output, node)));
        }
    }

    /// The first trees as the beginning of a longer training, whose settings are `spec`.
    #[must_use]
    pub fn going_on(&self, spec: &BoostSpec, trees: &[BoostTree]) -> Self {
        let grown = u32::try_from(trees.len() / spec.outputs()).unwrap_or(u32::MAX);
        let (cuts, base, trees) = (self.cuts.clone(), self.base, trees.to_vec());
        let mut next =
            Self { round: spec.first_round(grown), cuts, base, trees, ..Self::default() };
        next.begin(spec);
        next
    }

    /// Whether these are trees in the middle of this training, between two trees: whoever sends them, every row ends in a
    /// leaf.
    pub(crate) fn fits(&self, spec: &BoostSpec) -> bool {
        let all = self.trees.len();
        let grown = all.checked_sub(spec.outputs()).and_then(|grown| self.trees.get(..grown));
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

    /// Whether these trees are of this training's columns, and every row ends in a leaf of each.
    pub(super) fn has_sound(&self, spec: &BoostSpec, trees: &[BoostTree]) -> bool {
        let columns: Vec<Option<u64>> = spec.features().collect();
        // As they grow: children side by side, in the order of their parents, and no deeper than the job allows.
        let is_tree = |tree: &BoostTree| {
            let (mut next, mut depths) = (1, vec![0]);
            for (place, node) in tree.nodes.iter().enumerate() {
                let Some(depth) = depths.get(place).copied() else { return false };
                let sane = node.leaf.unsigned_abs() <= MOST_LEAF && node.hessian >= 0;
                let Some(split) = node.split else { if sane { continue } else { return false } };
                let width = columns.get(split.column as usize).map(|levels| match levels {
                    Some(levels) => *levels,
                    None => u64::from(spec.bins) + 1,
                });
                let known = width.is_some_and(|width| u64::from(split.value) < width);
                if !sane || !known || split.first != next || depth >= spec.depth {
                    return false;
                }
                depths.extend([depth + 1; 2]);
                next += 2;
            }
            next as usize == tree.nodes.len()
        };
        let numbers = columns.iter().filter(|levels| levels.is_none()).count();
        let cuts = self.cuts.len() == numbers
            && self.cuts.iter().all(|cuts| cuts.len() < spec.bins as usize && cuts.is_sorted());
        cuts && self.base.unsigned_abs() <= MOST_LEAF
            && trees.len().is_multiple_of(spec.outputs())
            && trees.iter().all(is_tree)
    }

    /// Trees that grow no more, and those that do.
    #[must_use]
    pub fn grown(&self, spec: &BoostSpec) -> (&[BoostTree], &[BoostTree]) {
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

/// A tree whose splits are drawn, and its leaves.
fn drawn(
    spec: &BoostSpec,
    cuts: &[Vec<u32>],
    tree: u32,
    output: u32,
) -> (BoostTree, core::ops::Range<u32>) {
    let numbers = [tree.to_le_bytes(), output.to_le_bytes()].concat();
    let mut rng = seeded("quorate/boost-splits/1", spec, &numbers);
    let mut cuts = cuts.iter().map(Vec::len);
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
    for (place, node) in (0..leaves - 1).zip(&mut nodes) {
        let Some((column, values, number)) =
            columns.get(usize::try_from(below(&mut rng, columns.len() as u64)).unwrap_or(0))
        else {
            break;
        };
        let value = u32::try_from(below(&mut rng, *values)).unwrap_or(0) + u32::from(*number);
        let missing_left = *number && below(&mut rng, 2) == 0;
        let first = 2 * place + 1;
        node.split = Some(BoostSplit { column: *column, value, missing_left, first });
    }
    (BoostTree { nodes }, leaves - 1..2 * leaves - 1)
}

/// Random numbers that all parties draw alike.
fn seeded(what: &str, spec: &BoostSpec, of: &[u8]) -> ChaCha20Rng {
    ChaCha20Rng::from_seed(hash_parts(what, &[&spec.seed.to_le_bytes(), of]).0)
}

/// A number below another one, nearly uniform: it is a share of 2^64.
fn below(rng: &mut ChaCha20Rng, end: u64) -> u64 {
    let product = u128::from(rng.next_u64()) * u128::from(end);
    u64::try_from(product >> 64).unwrap_or(0)
}

/// Which columns a tree may split; the sums of others are 0.
pub fn tree_columns(spec: &BoostSpec, tree: u32) -> Vec<bool> {
    let count = spec.features().count();
    let mut chosen = vec![true; spec.columns_of_tree().min(count)];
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
