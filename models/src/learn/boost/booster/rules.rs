//! Implements a party's upload in a round of private rules, after the bins.
//!
//! # Security
//! What a row adds depends only on that row and on the opened model. Over all searches and leaves
//! together, it has a Euclidean length of at most [`CUSTOMER_LENGTH`], whatever the model is. If the
//! rows have [`Customers`], the same holds for all rows of one.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::histogram::{SPARE_CELLS, add};
use quorate_kernels::rows::pad;
use quorate_kernels::rules::{
    LANES, LEAF, LEAF_WORDS, PLACE, RuleScores, RuleWeights, SEARCHES_PER_PASS, SearchCell,
    add_leaves, add_marks, add_searches, clip_customers, score_rows,
};
use quorate_protocols::internal::{MOST_CONDITIONS, RuleRound, count_met};
use quorate_protocols::model::{Boost, BoostNode};
use quorate_protocols::workload::{BoostSpec, HistogramLayout};

use super::super::SCORE_UNIT;
use super::super::block::BinnedBlock;
use super::super::descent::Descent;
use super::super::plan::{TreeValues, list_values};
use super::private::{CUSTOMER_LENGTH, score_candidates};
use super::{Booster, to_len};
use crate::cores::{count_workers, fold_on_cores, on_all_cores};
use crate::error::LearnError;
use crate::rows::customers::Customers;

/// A growing rule, and what each of its nodes adds to a row's pattern.
struct MarkedRule {
    descent: Descent,
    marks: [u16; 256],
}

/// Scores the rows of blocks.
///
/// A row's *pattern* has a bit for each search whose rule it meets so far, and above these the number of
/// its leaf in the opening rule.
struct RowScorer {
    /// The complete rules that the rows' scores lack.
    new_rules: Vec<TreeValues>,
    descents: BTreeMap<usize, Descent>,
    growing: Vec<MarkedRule>,
    weights: RuleWeights,
}

impl RowScorer {
    /// The rows' scores hold the first `trained` rules.
    fn new(
        spec: &BoostSpec,
        boost: &Boost,
        round: &RuleRound,
        layout: &HistogramLayout,
        trained: usize,
    ) -> Result<Self, LearnError> {
        let new_rules = boost.grown(spec).0.get(trained..).ok_or(LearnError::State)?;
        let describe = |tree| Descent::new(tree, &layout.columns);
        let mark = |tree: usize, find_mark: &dyn Fn(&BoostNode) -> usize| {
            let rule = boost.trees.get(tree).ok_or(LearnError::State)?;
            let marks = rule.nodes.iter().map(|node| u16::try_from(find_mark(node)).unwrap_or(0));
            Ok(MarkedRule { descent: describe(rule), marks: pad(&Vec::from_iter(marks)) })
        };
        let bits = round.searches.len();
        let mut growing = Vec::new();
        let mut bars = [1.0; LANES];
        for (lane, search) in round.searches.iter().enumerate() {
            let Some(search) = search else { continue };
            bars[lane] = search.bar;
            let find_bit = |node: &_| usize::from(count_met(node) == search.length) << lane;
            growing.push(mark(search.tree, &find_bit));
        }
        growing.extend(round.opening.map(|tree| mark(tree, &|node| count_met(node) << bits)));

        let divide = |pattern: usize| {
            let leaf = pattern >> bits;
            let portions = round.divide(CUSTOMER_LENGTH, pattern - (leaf << bits), leaf);
            let mut lanes = [0.0; LANES];
            lanes[..LEAF].copy_from_slice(&portions.searches.map(f64::from));
            lanes[LEAF] = portions.leaf.into();
            lanes[PLACE] = 2.0 * leaf as f64;
            lanes
        };
        let portions = (0..(MOST_CONDITIONS + 1) << bits).map(divide).collect();
        let balance = libm::log(round.full_odds) + spec.find_sampling_shift();
        #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
        let balance = (balance / SCORE_UNIT) as i64;
        Ok(Self {
            new_rules: new_rules.iter().map(list_values).enumerate().collect(),
            descents: new_rules.iter().map(describe).enumerate().collect(),
            growing: growing.into_iter().collect::<Result<_, LearnError>>()?,
            weights: RuleWeights { balance, bars, portions },
        })
    }

    /// Brings the block's scores up to date, and returns what its rows add to the round.
    fn score(&self, block: &mut BinnedBlock) -> Vec<RuleScores> {
        block.add_trees((&self.new_rules, 1), &self.descents);
        let mut patterns = vec![0; block.rows()];
        for rule in &self.growing {
            // A rule has at most 25 nodes.
            if let BinnedColumn::Narrow(nodes) = block.find_leaves(&rule.descent) {
                add_marks(&mut patterns, &nodes, &rule.marks);
            }
        }
        score_rows(&self.weights, &block.scores, &block.labels, &patterns)
    }
}

/// What the blocks of one thread add to a round.
struct RoundSums {
    /// The histograms of each pass over the rows.
    passes: Vec<Vec<SearchCell>>,
    leaves: [i64; LEAF_WORDS],
    fault: Option<LearnError>,
}

impl RoundSums {
    fn new(passes: usize, cells: usize) -> Self {
        let passes = vec![vec![SearchCell::default(); cells + SPARE_CELLS]; passes];
        Self { passes, leaves: [0; LEAF_WORDS], fault: None }
    }

    fn add_block(&mut self, block: &BinnedBlock, scores: &[RuleScores], starts: &[usize]) {
        add_leaves(scores, &mut self.leaves);
        for (pass, cells) in self.passes.iter_mut().enumerate() {
            add_searches(scores, pass, &block.columns, starts, cells);
        }
    }

    fn merge(mut self, other: Self) -> Self {
        let cells = self.passes.iter_mut().flatten().zip(other.passes.iter().flatten());
        cells.for_each(|(sum, cell)| sum.0 = add(sum.0, cell.0));
        self.leaves = add(self.leaves, other.leaves);
        self.fault = self.fault.or(other.fault);
        self
    }
}

impl Booster {
    /// Returns the scores of each search's candidates and the sums of the leaves, before any rounding.
    pub(super) fn sum_rules(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        layout: &HistogramLayout,
        customers: Option<&Customers>,
    ) -> Result<Vec<i64>, LearnError> {
        let round = RuleRound::new(spec, boost);
        let scorer = RowScorer::new(spec, boost, &round, layout, self.progress.trained)?;
        let clipped = customers.map(|customers| self.clip_rules(&scorer, customers)).transpose()?;
        let mut rest = clipped.as_deref().unwrap_or_default();
        let blocks = self.training.iter_mut().map(|block| (rest.split_off(..block.rows()), block));
        let starts = Vec::from_iter(layout.columns.iter().map(|column| column.start));
        let passes = round.searches.len().div_ceil(SEARCHES_PER_PASS);
        let start = || RoundSums::new(passes, layout.cells);
        let workers = count_workers(passes * SEARCHES_PER_PASS * layout.cells);
        let parts = fold_on_cores(blocks, workers, start, |sums, (clipped, block)| {
            let counted = block.with_columns(|block| {
                let scores = clipped.map_or_else(|| Cow::Owned(scorer.score(block)), Cow::Borrowed);
                sums.add_block(block, &scores, &starts);
            });
            sums.fault = sums.fault.take().or(counted.err());
        });
        let sums = parts.into_iter().reduce(RoundSums::merge).unwrap_or_else(start);
        sums.fault.map_or(Ok(()), Err)?;
        self.progress.trained += scorer.new_rules.len();

        let mut words = Vec::new();
        for (lane, search) in round.searches.iter().enumerate() {
            let cells = &sums.passes[lane / SEARCHES_PER_PASS][..layout.cells];
            let histogram = cells.iter().map(|cell| cell.0[lane % SEARCHES_PER_PASS]);
            words.extend(match search {
                Some(search) => {
                    score_candidates(histogram, layout, search.candidates.iter().copied())
                }
                None => vec![0; spec.count_candidates()],
            });
        }
        words.extend(sums.leaves.iter().take(to_len(spec.count_open(boost.round))?));
        Ok(words)
    }

    /// Returns the clipped scores of all rows. A customer's rows can be in any blocks, so this takes a
    /// pass of its own.
    fn clip_rules(
        &mut self,
        scorer: &RowScorer,
        customers: &Customers,
    ) -> Result<Vec<RuleScores>, LearnError> {
        let score = |block: &mut BinnedBlock| {
            let mut scores = Vec::new();
            block.with_columns(|block| scores = scorer.score(block)).map(|()| scores)
        };
        let mut all = Vec::new();
        for scores in on_all_cores(&mut self.training, score) {
            all.extend(scores?);
        }
        clip_customers(&mut all, customers.list_rows(), CUSTOMER_LENGTH);
        Ok(all)
    }
}
