//! Implements private trees as a workload: their settings, their rounds, and the state that follows
//! from opened words. `docs/spec/private.md` is the specification.
//!
//! A complete tree, of edition 7, takes one round for each level, in which a party uploads the score of each candidate of
//! each node, and a last round for the sums of its leaves. Every node splits. [Rules](super::private_rules)
//! share the settings and the rounds of counts.

use quorate_crypto::search::private::{ROW_BITS, choose_vartime};
use quorate_crypto::search::read_winner;

use super::candidates::draw_sides;
use super::conditions::MOST_CONDITIONS;
use super::kind::TreeKind;
use super::private_validation::VALIDATION_CELLS;
use super::splits::round_leaf;
use super::{
    Boost, BoostNode, BoostSpec, BoostSplit, BoostStep, ModelError, Workload, private_bins,
};

/// The odds below which a positive row has its full weight, and above which a negative row has.
pub const FULL_ODDS: f64 = 0.29;
/// Most levels of a complete tree. The number of a node then fits a byte.
const MOST_DEPTH: u32 = 7;
const DEFAULT_TREES: u32 = 30;
/// The bar of the first root, and its factor for every chosen side above a node.
const BAR: [f64; 2] = [1.6, 2.6];
/// The deviations of the noise that are added to both sums of a leaf, beside `l2`.
const SMOOTHING: f64 = 0.75;

/// What a round of private trees opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrivateStep {
    /// The rows in the cells of each numeric column, and in round 0 the rows of each class.
    Counts,
    /// The winner of each node of this level.
    Splits(u32),
    /// The weights of the negative and the positive rows in each leaf.
    Leaves,
    /// The validation rows by their scores or errors.
    Validation,
}

impl Workload {
    /// Returns whether this workload trains private trees, which are sealed and differentially
    /// private.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_private_trees(&self) -> bool {
        matches!(self.whole(), Self::Boost(spec) if spec.is_private())
    }
}

impl BoostSpec {
    /// Returns whether these are private trees.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_private(&self) -> bool {
        matches!(self.tree_kind(), TreeKind::Private)
    }

    /// Lists a remedy for each setting that private trees cannot have.
    pub(super) fn list_private_remedies(&self) -> impl Iterator<Item = &'static str> {
        let weight = self.schema.find_weight();
        let needs_paired_rules = self.schema.classes.len() != 2
            || weight.is_some_and(|(_, bounds)| bounds.max_positive.is_none())
            || !self.class_weights.is_empty()
            || self.is_monotone();
        let obstacles = [
            (needs_paired_rules && !self.has_paired_rules(), "remove edition"),
            // One row could move the date, and so decide whether other rows count.
            (self.validates_by_date(), "remove validation_date"),
            (self.patience > 0, "remove early stopping"),
            (self.row_share < 1.0, "remove subsample"),
            (!self.sketch, "remove sketch = false"),
            (!self.has_rules() && self.depth > MOST_DEPTH, "lower depth to 7"),
            (self.has_rules() && self.depth as usize > MOST_CONDITIONS, "lower depth to 6"),
        ];
        obstacles.into_iter().filter_map(|(is_found, remedy)| is_found.then_some(remedy))
    }

    /// Returns the log-odds that the weights of the classes add to every score of private trees.
    ///
    /// These are `class_weights` and the bounds of the weight column. The trees grow without them, so a row
    /// still adds at most 1.
    #[doc(hidden)]
    #[must_use]
    pub fn find_sampling_shift(&self) -> f64 {
        libm::log(self.schema.most_weight_of(1) / self.schema.most_weight_of(0)) + self.shift(1)
    }

    /// Returns what a round of private trees opens. Of rules, it describes only the oldest that grows.
    #[doc(hidden)]
    #[must_use]
    pub const fn find_private_step(&self, round: u32) -> PrivateStep {
        match self.step(round).0 {
            BoostStep::Sketch | BoostStep::Cells => PrivateStep::Counts,
            BoostStep::Level(level) if level < self.depth => PrivateStep::Splits(level),
            BoostStep::Level(_) => PrivateStep::Leaves,
            BoostStep::Last => PrivateStep::Validation,
        }
    }

    /// Returns the nodes that a round searches, and its open words.
    pub(super) fn count_private_words(&self, round: u32) -> (u64, u64) {
        match self.find_private_step(round) {
            PrivateStep::Counts => (0, private_bins::count_words(self, round)),
            PrivateStep::Validation if self.opens_validation() => (0, 2 * VALIDATION_CELLS as u64),
            PrivateStep::Validation => (0, 0),
            _ if self.has_rules() => self.count_rule_words(round),
            PrivateStep::Splits(level) => (1 << level, 0),
            PrivateStep::Leaves => (0, 2 << self.depth),
        }
    }
}

impl Boost {
    /// Returns for each open node what a negative row of weight 1 takes from a score, before the
    /// limit of 1.
    ///
    /// A side that has won must become purer in the next level, while the other side begins a new
    /// search. The bars fade with the trees, because later trees correct smaller errors.
    #[doc(hidden)]
    #[must_use]
    pub fn list_bars(&self, spec: &BoostSpec) -> Vec<f64> {
        let bar = |(tree, node): (usize, u32)| {
            let node = self.trees.get(tree).and_then(|own| own.nodes.get(node as usize));
            let wins = node.map_or(0.0, |node| node.hessian as f64);
            let fade = 1.0 - tree as f64 / f64::from(spec.trees.max(DEFAULT_TREES));
            FULL_ODDS * libm::pow(BAR[0] * libm::pow(BAR[1], wins), fade)
        };
        self.open_nodes(spec).map(bar).collect()
    }

    /// Returns the next state of private trees.
    ///
    /// `words` are a result, which ends with the deviation of its open words. For a training without
    /// noise, they are the whole sum.
    pub(super) fn grow_private(&self, spec: &BoostSpec, words: &[i64]) -> Result<Self, ModelError> {
        let ((nodes, open), got) = (spec.count_private_words(self.round), words.len() as u64);
        let candidates = spec.count_candidates();
        if got == nodes * candidates as u64 + open {
            let (scores, sums) = words.split_at(words.len() - usize::try_from(open).unwrap_or(0));
            let winners =
                scores.chunks(candidates).map(|node| choose_vartime(node, &[]).cast_signed());
            let result = winners.chain(sums.iter().copied()).chain([0]);
            return self.grow_private(spec, &Vec::from_iter(result));
        }
        let result = words.split_last().filter(|_| got == nodes + open + 1);
        let (deviation, words) =
            result.ok_or(ModelError::Length { expected: nodes + open + 1, got })?;
        let mut next =
            Self { round: self.round.saturating_add(1), open: Vec::new(), ..self.clone() };
        match spec.find_private_step(self.round) {
            PrivateStep::Counts => private_bins::refine(spec, &mut next, words, *deviation as f64),
            PrivateStep::Validation => {}
            _ if spec.has_rules() => {
                let (winners, sums) = words.split_at(usize::try_from(nodes).unwrap_or(0));
                next.grow_rules(spec, self, winners, sums, *deviation as f64)?;
            }
            PrivateStep::Splits(_) => next.split_private(spec, self, words)?,
            PrivateStep::Leaves => next.fill_private(spec, self, words, *deviation as f64)?,
        }
        next.begin(spec);
        Ok(next)
    }

    /// Splits the nodes that were open `before`. An open node keeps the number of chosen sides
    /// above it in its `hessian`.
    fn split_private(
        &mut self,
        spec: &BoostSpec,
        before: &Self,
        winners: &[i64],
    ) -> Result<(), ModelError> {
        let sides = draw_sides(spec, before);
        for (&(number, node), word) in before.open.iter().zip(winners) {
            let winner = read_winner(sides.len(), word.cast_unsigned()).checked_rem(sides.len());
            let side = winner.and_then(|winner| sides.get(winner)).ok_or(ModelError::NotASum)?;
            let tree = self.trees.get_mut(number as usize).ok_or(ModelError::NotASum)?;
            let first = u32::try_from(tree.nodes.len()).map_err(|_| ModelError::NotASum)?;
            let parent = tree.nodes.get_mut(node as usize).ok_or(ModelError::NotASum)?;
            let (column, value, missing_left) =
                (side.split.column, side.split.value, side.split.missing_left);
            parent.split = Some(BoostSplit { column, value, missing_left, first });
            let wins = core::mem::take(&mut parent.hessian);
            tree.nodes.extend([!side.is_right, side.is_right].map(|has_won| BoostNode {
                hessian: wins + i64::from(has_won),
                ..BoostNode::default()
            }));
            self.open.extend([(number, first), (number, first + 1)]);
        }
        Ok(())
    }

    /// Gives values to the leaves that were open `before`.
    fn fill_private(
        &mut self,
        spec: &BoostSpec,
        before: &Self,
        sums: &[i64],
        deviation: f64,
    ) -> Result<(), ModelError> {
        let unit = f64::from(1u32 << ROW_BITS);
        let smoothing = spec.l2 + SMOOTHING * deviation / unit;
        for (&(number, node), sums) in before.open.iter().zip(sums.as_chunks().0) {
            let [negative, positive] = sums.map(|sum| sum.max(0) as f64 / unit);
            let step = libm::log((positive + smoothing) / (FULL_ODDS * negative + smoothing));
            let tree = self.trees.get_mut(number as usize).ok_or(ModelError::NotASum)?;
            *tree.nodes.get_mut(node as usize).ok_or(ModelError::NotASum)? =
                BoostNode { leaf: round_leaf(spec.scale_step(step)), ..BoostNode::default() };
        }
        Ok(())
    }
}
