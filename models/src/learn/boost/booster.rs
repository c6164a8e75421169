//! What the rows of a party add to the sums of a round.

mod private;
mod rules;
mod sealed;

use core::mem::take;
use std::sync::{Arc, OnceLock};

use quorate_kernels::histogram::{SPARE_CELLS, add};
use quorate_protocols::model::{Boost, BoostTree, ModelState};
use quorate_protocols::payload::LOSS_BITS;
use quorate_protocols::workload::{BoostSpec, BoostStep, HistogramLayout, Splits};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::super::held_out::Bins;
use super::super::model::ROW_LOSS;
use super::block::{BinnedBlock, RequestSums, list_all_cells};
use super::descent::Descent;
use super::placed::{KnownPlaces, PlacedBlock, choose_held_out};
use super::plan::{BlockProgress, NodeRequest, RoundPlan, list_values};
use super::sample::SampleRule;
use super::unsorted::NodeTable;
use super::{SCORE_UNIT, leanings, trees};
use crate::cores::{count_workers, fold_on_cores, on_all_cores, sum_on_cores};
use crate::rows::blocks::{BlockSource, RowBlocks, split_count};
use crate::rows::data::{Dataset, real_value};
use crate::rows::roles::{round_to_rows, weigh};
use crate::scratch::Scratch;

/// Blocks of a large table whose bins stay in memory, at about half a megabyte each. Every round reads and decrypts the others.
const RESIDENT_BLOCKS: usize = if cfg!(test) { 1 } else { 64 };

/// A party in the middle of a training: what it need not compute again in every round.
#[derive(Default, Serialize, Deserialize)]
pub struct Booster {
    /// The last round that the party has computed.
    round: u32,
    /// Rows of each block of the table.
    sizes: Vec<usize>,
    /// The row count of a contribution.
    counted: u64,
    /// Of each row of each block whether no tree sees it, until the bins are known.
    held_out: Vec<Vec<bool>>,
    /// The places of the numbers, until the bins are known.
    #[serde(skip)]
    places: KnownPlaces,
    is_binned: bool,
    training: Vec<BinnedBlock>,
    validation: Vec<BinnedBlock>,
    progress: BlockProgress,
    /// Number of trees that are in the scores of the validation rows.
    validated: usize,
    /// Number of the best sealed trees, once the validation rows have their scores.
    best: Option<usize>,
    /// The score that each row starts from, and the inertia of its label, until the bins are known.
    #[serde(skip)]
    start: Option<(Vec<i64>, f64)>,
}

impl Booster {
    /// What the rows of `data` add to a round; `kept` is what the rounds before left.
    ///
    /// # Errors
    /// [`LearnError::State`] when state or data are of another job.
    pub fn contribution(
        kept: &mut Option<Self>,
        spec: &BoostSpec,
        state: &ModelState,
        data: &Dataset,
    ) -> Result<Vec<i64>, LearnError> {
        let words = Self::sum(kept, spec, state, BlockSource::Whole(data))?;
        Ok(Self::finish(spec, state, words)?.1)
    }

    /// Returns a booster for [trees on top](super::OwnTraining::on_top_of) of the `scores` of these rows.
    pub(super) fn starting_from(
        spec: &BoostSpec,
        data: &Dataset,
        scores: Vec<i64>,
        inertia: f64,
    ) -> Result<Self, LearnError> {
        let rows = BlockSource::Whole(data);
        let held_out = choose_held_out(spec, rows)?;
        Ok(Self {
            sizes: rows.list_sizes(),
            held_out,
            start: Some((scores, inertia)),
            ..Self::default()
        })
    }

    /// Returns blocks without values, if the round that starts from `state` needs only what this booster keeps.
    pub(in super::super) fn stand_in_for_rows(&self, state: &ModelState) -> Option<RowBlocks> {
        let is_enough = self.is_binned && self.round <= state.boost()?.round;
        is_enough.then(|| RowBlocks { sizes: self.sizes.clone(), ..RowBlocks::default() })
    }

    /// Returns the row count and the body of a round, given the words of [`Booster::sum`].
    pub(super) fn finish(
        spec: &BoostSpec,
        state: &ModelState,
        words: Vec<i64>,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        let (boost, (counted, mut body)) = (trees(state)?, split_count(words));
        let weights = match spec.step(boost.round).0 {
            // No noise covers the row count of private trees.
            _ if spec.is_private() => return Ok((0, private::finish(spec, boost, body))),
            _ if spec.is_sealed() => return Ok((counted, sealed::finish(spec, boost, body)?)),
            BoostStep::Sketch => spec.target_cells(),
            BoostStep::Level(_) | BoostStep::Last if spec.validates_in(boost.round) => {
                spec.held_out_cells()
            }
            _ => 0,
        };
        let first = body.len().checked_sub(to_len(weights)?).ok_or(LearnError::State)?;
        round_to_rows(&mut body[first..]);
        Ok((counted, body))
    }

    /// Returns the words of a round before any rounding, and the row count. They add up over the shards of a table.
    pub(in super::super) fn sum(
        kept: &mut Option<Self>,
        spec: &BoostSpec,
        state: &ModelState,
        rows: BlockSource<'_>,
    ) -> Result<Vec<i64>, LearnError> {
        let (boost, sizes) = (trees(state)?, rows.list_sizes());
        let step = spec.step(boost.round).0;
        let known = kept.take().filter(|known| {
            known.round <= boost.round && known.sizes == sizes && step != BoostStep::Sketch
        });
        let mut own = match known {
            Some(known) => known,
            None => Self { sizes, held_out: choose_held_out(spec, rows)?, ..Self::default() },
        };
        own.round = boost.round;
        let mut words = match step {
            _ if spec.is_private() => own.private(spec, boost, rows),
            _ if spec.is_sealed() => own.sealed(spec, boost, rows),
            BoostStep::Sketch => own.sketch(spec, rows),
            BoostStep::Cells => {
                let len =
                    boost.cuts.len() * spec.sketched_classes() * spec.cells_of_number() as usize;
                own.sum_placed((spec, rows), len, |block, held_out, cells| {
                    block.add_cells((boost, held_out), cells)
                })
            }
            BoostStep::Level(_) | BoostStep::Last => own.sums(spec, boost, rows),
        }?;
        words.push(kept.insert(own).counted.cast_signed());
        Ok(words)
    }

    /// Returns the sum of what the blocks add to `len` words before their bins are known.
    fn sum_placed(
        &mut self,
        (spec, rows): (&BoostSpec, BlockSource<'_>),
        len: usize,
        add: impl Fn(&PlacedBlock<'_>, &[bool], &mut [i64]) -> Result<(), LearnError> + Sync,
    ) -> Result<Vec<i64>, LearnError> {
        self.places.prepare(spec, rows);
        let words = rows.sum(len + 1, |block, words| {
            let placed = PlacedBlock::new(spec, block, &self.places)?;
            words[len] += placed.count_rows().cast_signed();
            add(&placed, &self.held_out[block.number], &mut words[..len])
        })?;
        let (counted, words) = split_count(words);
        self.counted = counted;
        Ok(words)
    }

    fn sketch(&mut self, spec: &BoostSpec, rows: BlockSource<'_>) -> Result<Vec<i64>, LearnError> {
        let len = to_len(spec.sketch_cells())?;
        let of_target = len - to_len(spec.target_cells())?;
        self.sum_placed((spec, rows), len, |block, held_out, words| {
            let (cells, targets) = words.split_at_mut(of_target);
            block.add_sketch(held_out, cells, targets)
        })
    }

    /// Returns the histograms of a round after the sketches, and the counts of the validation rows.
    fn sums(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        rows: BlockSource<'_>,
    ) -> Result<Vec<i64>, LearnError> {
        let words = to_len(spec.count_histogram_words(boost.round))?;
        let spec = &*spec.with_precision_for(&boost.cuts);
        let all = self.bin_rows(spec, boost, rows)?;
        // The exact size: growing would copy the longest vector of the party.
        let mut body = vec![0; words + 2 + to_len(spec.held_out_cells())?];
        body.truncate(words);
        match spec.pair_words() {
            1 => self.write_histograms::<1>((spec, boost), &all, body.as_chunks_mut().0)?,
            _ => self.write_histograms::<2>((spec, boost), &all, body.as_chunks_mut().0)?,
        }
        if spec.validates_in(boost.round) {
            self.validate((spec, boost), boost.grown(spec).0)?;
            body.extend(self.told(spec)?);
        }
        Ok(body)
    }

    /// Puts the rows into their bins, unless an earlier round has. Returns the cells of all columns.
    fn bin_rows(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        rows: BlockSource<'_>,
    ) -> Result<HistogramLayout, LearnError> {
        let layout = list_all_cells(spec, boost);
        if core::mem::replace(&mut self.is_binned, true) {
            return Ok(layout);
        }
        let (held_out, places) = (take(&mut self.held_out), take(&mut self.places));
        let file = rows.is_on_disk().then(|| Arc::new(Scratch::on_disk()));
        let blocks = rows.map(|block| {
            let placed = PlacedBlock::new(spec, block, &places)?;
            let held_out = &held_out[block.number];
            let both = BinnedBlock::new(&placed, boost, &layout.columns)?;
            let file = file.as_ref().filter(|_| block.number >= RESIDENT_BLOCKS);
            let kept = |side: bool| held_out.iter().map(move |own| *own == side);
            let [training, validation] = if spec.held_out_permille == 0 {
                [Some(both.spill(file)), None]
            } else if spec.is_sealed() {
                let both = both.spill(file);
                // Both sides work on all rows, or the time of an upload would show how many are validation rows.
                [false, true].map(|side| Some(both.mask(kept(side))))
            } else {
                [false, true].map(|side| Some(both.select(kept(side)).spill(file)))
            };
            let [training, validation] =
                [training, validation].map(|own| own.filter(|own| own.rows() > 0));
            Ok((training, validation, placed.count_rows()))
        })?;
        self.counted = blocks.iter().map(|(.., counted)| counted).sum();
        for (training, validation, _) in blocks {
            self.training.extend(training);
            self.validation.extend(validation);
        }
        if let Some((scores, inertia)) = self.start.take() {
            let mut rest = scores.as_slice();
            for block in &mut self.training {
                let scores = rest.split_off(..block.rows()).ok_or(LearnError::State)?;
                block.start_from(spec, scores, inertia);
            }
        }
        Ok(layout)
    }

    /// Brings the scores of the validation rows to these trees, which must continue the trees before.
    fn validate(
        &mut self,
        (spec, boost): (&BoostSpec, &Boost),
        trees: &[BoostTree],
    ) -> Result<(), LearnError> {
        let new = trees.get(self.validated..).ok_or(LearnError::State)?;
        let layout = list_all_cells(spec, boost);
        let descents = new.iter().map(|tree| Descent::new(tree, &layout.columns));
        let descents = descents.enumerate().collect();
        let new = Vec::from_iter(new.iter().map(list_values).enumerate());
        let add_trees =
            |block: &mut BinnedBlock| block.add_trees((&new, spec.outputs()), &descents);
        self.validated = trees.len();
        on_all_cores(&mut self.validation, |block| block.with_columns(add_trees))
            .into_iter()
            .collect()
    }

    /// Returns the histograms of each request. `all` has the cells of all columns.
    fn count<const W: usize>(
        &mut self,
        (spec, boost): (&BoostSpec, &Boost),
        all: &HistogramLayout,
        requests: &[NodeRequest],
        sample: Option<SampleRule<'_>>,
    ) -> Result<Vec<Vec<[i64; W]>>, LearnError> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        let plan = RoundPlan::new((spec, boost), &all.columns, &self.progress, requests, sample)?;
        let blocks = self.training.iter_mut().enumerate();
        let sums = count_blocks((spec, requests), blocks, |number, block, sums| {
            block.add_round(&plan, number, sums);
        })?;
        self.progress = plan.after;
        Ok(sums)
    }

    /// Writes the histograms of the open nodes to `body`; of drawn trees, the sum of each leaf.
    fn write_histograms<const W: usize>(
        &mut self,
        (spec, boost): (&BoostSpec, &Boost),
        all: &HistogramLayout,
        mut body: &mut [[i64; W]],
    ) -> Result<(), LearnError> {
        let open: Vec<(usize, u32)> = boost.open_nodes(spec).collect();
        // The roots of a bundle have the same rows and slopes, so each output's is counted once, with all columns.
        let (mut requests, mut shared_roots, mut sources) =
            (Vec::new(), vec![None; spec.outputs()], Vec::new());
        for nodes in open.chunk_by(|a, b| a.0 == b.0) {
            let (tree, nodes) = (nodes[0].0, nodes.iter().map(|(_, node)| *node).collect());
            let iteration = u32::try_from(tree / spec.outputs()).map_err(|_| LearnError::State)?;
            let layout = (spec.splits == Splits::Best)
                .then(|| HistogramLayout::new(spec, &boost.cuts, iteration));
            if spec.is_bundled()
                && spec.row_share >= 1.0
                && spec.first_round(iteration) == boost.round
            {
                let request = shared_roots[tree % spec.outputs()].get_or_insert_with(|| {
                    requests.push(NodeRequest::new(tree, nodes, Some(all.clone())));
                    requests.len() - 1
                });
                sources.push((*request, layout));
            } else {
                sources.push((requests.len(), None));
                requests.push(NodeRequest::new(tree, nodes, layout));
            }
        }
        let mut sums = self.count::<W>((spec, boost), all, &requests, None)?;
        for (request, part) in sources {
            let own = match part {
                None => take(&mut sums[request]),
                Some(part) => {
                    let cells = part
                        .columns
                        .iter()
                        .map(|own| &sums[request][all.columns[own.column].start..][..own.width]);
                    cells.collect::<Vec<_>>().concat()
                }
            };
            body.split_off_mut(..own.len()).ok_or(LearnError::State)?.copy_from_slice(&own);
        }
        Ok(())
    }

    /// The losses of held-out rows, and the rows by class and score.
    fn told(&self, spec: &BoostSpec) -> Result<Vec<i64>, LearnError> {
        let len = 1 + to_len(spec.held_out_cells())?;
        Ok(sum_on_cores(self.validation.iter(), len, |words, block| {
            let (losses, cells) = words.split_at_mut(1);
            for (scores, (label, weight)) in
                block.scores.chunks_exact(spec.outputs()).zip(block.weigh_labels())
            {
                let (loss, odds) = judge_row(spec, scores, label);
                match cells.first_mut() {
                    Some(rows) if spec.real.is_some() => *rows += weight,
                    _ => Bins::HELD_OUT.tally(cells, &odds, (label as usize, weight)),
                }
                #[expect(clippy::cast_possible_truncation, reason = "at most 16")]
                let fixed = (loss * f64::from(1u32 << LOSS_BITS)).round_ties_even() as i64;
                losses[0] += weigh(fixed, weight);
            }
        }))
    }
}

/// Returns the histograms of each request, to which all cores `add` the blocks. Each block comes with a value of its own.
fn count_blocks<'a, T: Send, const W: usize>(
    (spec, requests): (&BoostSpec, &[NodeRequest]),
    blocks: impl ExactSizeIterator<Item = (T, &'a mut BinnedBlock)> + Send,
    add_block: impl Fn(T, &mut BinnedBlock, &mut [RequestSums<W>]) + Sync,
) -> Result<Vec<Vec<[i64; W]>>, LearnError> {
    let cells = || requests.iter().map(|own| own.count_histograms(spec) * own.count_cells());
    let start = |cells| (vec![[0; W]; cells + SPARE_CELLS], NodeTable::default());
    let fault = OnceLock::new();
    let parts = fold_on_cores(
        blocks,
        count_workers(W * cells().sum::<usize>()),
        || Vec::from_iter(cells().map(start)),
        |sums, (value, block)| {
            if let Err(error) = block.with_columns(|block| add_block(value, block, sums)) {
                _ = fault.set(error);
            }
        },
    );
    fault.into_inner().map_or(Ok(()), Err)?;
    let merge = |mut all: Vec<Vec<[i64; W]>>, own: Vec<Vec<[i64; W]>>| {
        for (all, own) in all.iter_mut().zip(own) {
            all.iter_mut().zip(own).for_each(|(all, own)| *all = add(*all, own));
        }
        all
    };
    let gather = |((mut sums, table), request): (RequestSums<W>, &NodeRequest)| {
        table.add_to(&mut sums, request.count_cells());
        sums
    };
    let parts = parts.into_iter().map(|own| own.into_iter().zip(requests).map(gather).collect());
    let mut sums = parts.reduce(merge).unwrap_or_default();
    sums.iter_mut().zip(cells()).for_each(|(sums, cells)| sums.truncate(cells));
    Ok(sums)
}

fn to_len(words: u64) -> Result<usize, LearnError> {
    usize::try_from(words).map_err(|_| LearnError::State)
}

/// Returns the loss of a row with these scores and, unless the target is a number, the log-odds of each output.
fn judge_row(spec: &BoostSpec, scores: &[i64], label: u32) -> (f64, Vec<f64>) {
    if spec.real.is_some() {
        let score = scores.first().map_or(0.0, |score| *score as f64 * SCORE_UNIT);
        let miss = 2.0 * score - real_value(label);
        return ((miss * miss).min(ROW_LOSS.clip), Vec::new());
    }
    let chances = leanings(spec, scores);
    let odds = match (scores, chances.as_slice()) {
        ([score], _) if !spec.weighs_classes() => vec![*score as f64 * SCORE_UNIT],
        ([_], [other, own]) => vec![libm::log(own / other)],
        _ => chances.iter().map(|p| libm::log(p / (1.0 - p))).collect(),
    };
    let loss = -libm::log(chances.get(label as usize).copied().unwrap_or(0.0));
    (loss.min(ROW_LOSS.clip), odds)
}
