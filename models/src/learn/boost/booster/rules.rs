//! Implements a party's upload in a round of private rules, after the bins.
//!
//! # Security
//! What a row adds depends only on that row and on the opened model. Over all searches and leaves
//! together, it has a Euclidean length of at most [`CUSTOMER_LENGTH`], whatever the model is. If the
//! rows have [`Customers`], the same holds for all rows of one.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_kernels::column::BinnedColumn;
use quorate_kernels::histogram::{SPARE_CELLS, add};
use quorate_kernels::rows::pad;
use quorate_kernels::rules::{
    LANES, LEAF, LEAF_BITS, LEAF_WORDS, RowResiduals, SEARCHES_PER_PASS, SearchCell, TrackRows,
    TrackWeights, add_leaves, add_marks, add_searches, clip_customers, score_rows, weigh_classes,
    weigh_two_classes,
};
use quorate_protocols::internal::{RuleRound, RuleTarget, RuleTrack, ScoreLine, count_met};
use quorate_protocols::model::{Boost, BoostNode};
use quorate_protocols::workload::{BoostSpec, HistogramLayout};

use super::super::SCORE_UNIT;
use super::super::block::BinnedBlock;
use super::super::descent::Descent;
use super::super::plan::{TreeValues, list_values};
use super::Booster;
use super::private::{CUSTOMER_LENGTH, list_row_weights, score_candidates};
use crate::cores::{count_workers, fold_on_cores, on_all_cores};
use crate::error::LearnError;
use crate::rows::customers::Customers;
use crate::rows::data::{real_value, weigh_once};

/// A growing rule, and what each of its nodes adds to a row's pattern.
struct MarkedRule {
    descent: Descent,
    marks: [u16; 256],
}

/// The growing rules of one track.
struct TrackScorer {
    growing: Vec<MarkedRule>,
    weights: TrackWeights,
}

/// Scores the rows of blocks.
struct RowScorer<'a> {
    spec: &'a BoostSpec,
    target: &'a RuleTarget,
    /// The complete rules that the rows' scores lack.
    new_rules: Vec<TreeValues>,
    descents: BTreeMap<usize, Descent>,
    /// The [busy](is_busy) tracks.
    tracks: Vec<TrackScorer>,
}

/// Returns whether any rule grows on a track. That is public, so the others need no work.
fn is_busy(track: &RuleTrack) -> bool {
    track.opening.is_some() || track.searches.iter().any(Option::is_some)
}

impl TrackScorer {
    fn new(
        spec: &BoostSpec,
        boost: &Boost,
        layout: &HistogramLayout,
        track: &RuleTrack,
        leaf_lines: &[ScoreLine; 2],
    ) -> Result<Self, LearnError> {
        let mark = |tree: usize, find_mark: &dyn Fn(&BoostNode) -> usize| {
            let rule = boost.trees.get(tree).ok_or(LearnError::State)?;
            let marks = rule.nodes.iter().map(|node| u16::try_from(find_mark(node)).unwrap_or(0));
            let descent = Descent::new(rule, &layout.columns);
            Ok(MarkedRule { descent, marks: pad(&Vec::from_iter(marks)) })
        };
        let mut weights = TrackWeights::default();
        let mut fill_lane = |lane: usize, tree: usize, line: &ScoreLine| {
            weights.above[lane] = line.above;
            weights.below[lane] = line.below;
            weights.offsets[lane] = line.offset;
            weights.outputs[lane] = tree % spec.outputs();
        };
        let mut growing = Vec::new();
        for (lane, search) in track.searches.iter().enumerate() {
            let Some(search) = search else { continue };
            fill_lane(lane, search.tree, &search.line);
            let bit = 1 << LEAF_BITS << lane;
            growing.push(mark(search.tree, &|node| {
                bit * usize::from(count_met(node) == search.length)
            }));
        }
        if let Some(tree) = track.opening {
            (LEAF..).zip(leaf_lines).for_each(|(lane, line)| fill_lane(lane, tree, line));
            growing.push(mark(tree, &count_met));
        }
        for pattern in 0..1 << LEAF_BITS << track.searches.len() {
            let portions =
                track.divide(CUSTOMER_LENGTH, pattern >> LEAF_BITS, pattern % (1 << LEAF_BITS));
            let mut lanes = [f64::from(portions.leaf); LANES];
            lanes[..LEAF].copy_from_slice(&portions.searches.map(f64::from));
            weights.portions.push(lanes);
            weights.squares.push(portions.squares as f64);
        }
        Ok(Self { growing: growing.into_iter().collect::<Result<_, LearnError>>()?, weights })
    }

    fn find_patterns(&self, block: &BinnedBlock) -> Vec<u16> {
        let mut patterns = vec![0; block.rows()];
        for rule in &self.growing {
            // A rule has at most 25 nodes.
            if let BinnedColumn::Narrow(nodes) = block.find_leaves(&rule.descent) {
                add_marks(&mut patterns, &nodes, &rule.marks);
            }
        }
        patterns
    }
}

impl<'a> RowScorer<'a> {
    /// The rows' scores hold the first `trained` rules.
    fn new(
        spec: &'a BoostSpec,
        boost: &Boost,
        round: &'a RuleRound,
        layout: &HistogramLayout,
        trained: usize,
    ) -> Result<Self, LearnError> {
        let new_rules = boost.trees.get(trained..round.complete).ok_or(LearnError::State)?;
        let descents = new_rules.iter().map(|tree| Descent::new(tree, &layout.columns));
        let busy = round.tracks.iter().filter(|track| is_busy(track));
        let tracks =
            busy.map(|track| TrackScorer::new(spec, boost, layout, track, &round.leaf_lines));
        Ok(Self {
            spec,
            target: &round.target,
            new_rules: (trained..).zip(new_rules.iter().map(list_values)).collect(),
            descents: (trained..).zip(descents).collect(),
            tracks: tracks.collect::<Result<_, _>>()?,
        })
    }

    fn find_residuals(&self, BinnedBlock { scores, labels, .. }: &BinnedBlock) -> Vec<f64> {
        match self.target {
            RuleTarget::TwoClasses { balance } => weigh_two_classes(*balance, scores, labels),
            RuleTarget::Classes { starts } => weigh_classes(starts, scores, labels),
            RuleTarget::Number { deviation } => {
                let find_residual = |((label, _), score): ((u32, i64), &i64)| {
                    let error = real_value(label) - 2.0 * SCORE_UNIT * *score as f64;
                    (error / deviation).clamp(-1.0, 1.0)
                };
                weigh_once(labels).zip(scores).map(find_residual).collect()
            }
        }
    }

    /// Brings the block's scores up to date, and returns what its rows add to each track.
    fn score(&self, block: &mut BinnedBlock) -> Vec<TrackRows> {
        block.add_trees((&self.new_rules, self.spec.outputs()), &self.descents);
        let patterns = Vec::from_iter(self.tracks.iter().map(|track| track.find_patterns(block)));
        let mut squares = vec![0.0; block.rows()];
        for (track, patterns) in self.tracks.iter().zip(&patterns) {
            for (sum, pattern) in squares.iter_mut().zip(patterns) {
                *sum += track.weights.squares[usize::from(*pattern)];
            }
        }
        let residuals = self.find_residuals(block);
        let weights = list_row_weights(self.spec, &block.labels, block.weigh_labels());
        let rows = RowResiduals { residuals: &residuals, weights: &weights, squares: &squares };
        let score_track = |(track, patterns): (&TrackScorer, Vec<u16>)| TrackRows {
            scores: score_rows(&track.weights, rows, &patterns),
            patterns,
        };
        self.tracks.iter().zip(patterns).map(score_track).collect()
    }
}

/// What some blocks add to one track.
struct TrackSums {
    /// The histograms of each pass over the rows.
    passes: Vec<Vec<SearchCell>>,
    leaves: [i64; LEAF_WORDS],
}

impl TrackSums {
    fn new(track: &RuleTrack, cells: usize) -> Self {
        let passes = track.searches.len().div_ceil(SEARCHES_PER_PASS);
        let passes = vec![vec![SearchCell::default(); cells + SPARE_CELLS]; passes];
        Self { passes, leaves: [0; LEAF_WORDS] }
    }

    /// Adds a block, whose rows are these of a `track`.
    fn add_block(
        &mut self,
        block: &BinnedBlock,
        track: &TrackRows,
        rows: Range<usize>,
        starts: &[usize],
    ) {
        let scores = &track.scores[rows.clone()];
        add_leaves(scores, &track.patterns[rows], &mut self.leaves);
        for (pass, cells) in self.passes.iter_mut().enumerate() {
            add_searches(scores, pass, &block.columns, starts, cells);
        }
    }

    fn merge(&mut self, other: &Self) {
        let cells = self.passes.iter_mut().flatten().zip(other.passes.iter().flatten());
        cells.for_each(|(sum, cell)| sum.0 = add(sum.0, cell.0));
        self.leaves = add(self.leaves, other.leaves);
    }

    /// Returns the scores of the candidates of all searches of a `track`.
    fn score_searches(
        &self,
        track: &RuleTrack,
        layout: &HistogramLayout,
        candidates: usize,
    ) -> Vec<i64> {
        let mut words = Vec::new();
        for (lane, search) in track.searches.iter().enumerate() {
            let cells = &self.passes[lane / SEARCHES_PER_PASS][..layout.cells];
            let histogram = cells.iter().map(|cell| cell.0[lane % SEARCHES_PER_PASS]);
            words.extend(match search {
                Some(search) => {
                    score_candidates(histogram, layout, search.candidates.iter().copied())
                }
                None => vec![0; candidates],
            });
        }
        words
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
        let mut end = 0;
        let blocks = self.training.iter_mut().map(|block| {
            end += block.rows();
            (end - block.rows()..end, block)
        });
        let starts = Vec::from_iter(layout.columns.iter().map(|column| column.start));
        let new_sums =
            || Vec::from_iter(round.tracks.iter().map(|own| TrackSums::new(own, layout.cells)));
        let searches: usize = round.tracks.iter().map(|track| track.searches.len()).sum();
        let workers = count_workers(searches.next_multiple_of(SEARCHES_PER_PASS) * layout.cells);
        let parts = fold_on_cores(
            blocks,
            workers,
            || (new_sums(), Ok(())),
            |(sums, fault), (rows, block)| {
                let counted = block.with_columns(|block| {
                    let scored;
                    let (tracks, rows) = match &clipped {
                        Some(all) => (all, rows),
                        None => {
                            scored = scorer.score(block);
                            (&scored, 0..block.rows())
                        }
                    };
                    let busy =
                        sums.iter_mut().zip(&round.tracks).filter(|(_, track)| is_busy(track));
                    for ((sums, _), track) in busy.zip(tracks) {
                        sums.add_block(block, track, rows.clone(), &starts);
                    }
                });
                if counted.is_err() {
                    *fault = counted;
                }
            },
        );
        let mut sums = new_sums();
        for (part, fault) in parts {
            fault?;
            sums.iter_mut().zip(&part).for_each(|(sums, own)| sums.merge(own));
        }
        self.progress.trained = round.complete;

        let tracks = || sums.iter().zip(&round.tracks);
        let candidates = spec.count_candidates();
        let searches =
            tracks().flat_map(|(sums, track)| sums.score_searches(track, layout, candidates));
        let leaves =
            tracks().flat_map(|(sums, track)| sums.leaves.into_iter().take(track.leaf_words));
        Ok(searches.chain(leaves).collect())
    }

    /// Returns the clipped scores of all rows. A customer's rows can be in any blocks, so this takes a
    /// pass of its own.
    fn clip_rules(
        &mut self,
        scorer: &RowScorer<'_>,
        customers: &Customers,
    ) -> Result<Vec<TrackRows>, LearnError> {
        let score = |block: &mut BinnedBlock| {
            let mut tracks = Vec::new();
            block.with_columns(|block| tracks = scorer.score(block)).map(|()| tracks)
        };
        let mut all = Vec::from_iter(scorer.tracks.iter().map(|_| TrackRows::default()));
        for tracks in on_all_cores(&mut self.training, score) {
            for (all, own) in all.iter_mut().zip(tracks?) {
                all.scores.extend(own.scores);
                all.patterns.extend(own.patterns);
            }
        }
        clip_customers(&mut all, customers.list_rows(), CUSTOMER_LENGTH);
        Ok(all)
    }
}
