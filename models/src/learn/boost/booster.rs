//! What the rows of a party add to the sums of a round.

use core::ops::Range;
use std::collections::HashMap;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::model::{Boost, BoostTree, ModelState, tree_columns};
use quorate_protocols::payload::{LOSS_BITS, SLOPE_BITS, pair};
use quorate_protocols::workload::{BoostSpec, BoostStep, Buckets, Splits};

use super::super::LearnError;
use super::super::data::{Dataset, real_value};
use super::super::held_out::Bins;
use super::super::model::ROW_LOSS;
use super::{BinnedRows, SCORE_UNIT, leanings, missing_place, places, probabilities, trees};

/// 2^-[`SLOPE_BITS`]: the unit of gradients and second derivatives.
pub(super) const SLOPE_UNIT: f64 = 1.0 / (1u64 << SLOPE_BITS) as f64;

/// Rows whose values are fetched together.
const AT_A_TIME: usize = 64;

/// A party in the middle of a training: what it need not compute again in every round.
pub struct Booster {
    /// Of each row where its values lie, until their bins are known.
    places: Vec<Vec<u32>>,
    binned: BinnedRows,
    /// Of each row whether no tree sees it.
    held_out: Vec<bool>,
    /// Trees that are in the scores.
    grown: usize,
    /// Of each row and output.
    scores: Vec<i64>,
    /// Of each row and output the gradient and the second derivative, in the words of the sums.
    slopes: Vec<i64>,
    /// Of each row a number by which its slopes are rounded; empty where each is rounded to the nearest one.
    keys: Vec<u64>,
    /// Of each output where the rows stand in the growing tree.
    standing: Vec<NodeRowOrder>,
}

/// The rows that a growing tree sees, those of each node together: so the sums of one node at a time are in reach.
#[derive(Clone, Default)]
struct NodeRowOrder {
    rows: Vec<u32>,
    /// Each node and where its rows end. They begin where those of the node before end.
    nodes: Vec<(u32, usize)>,
    /// Room for rows on their way.
    spare: Vec<u32>,
}

impl NodeRowOrder {
    /// All rows at the root.
    fn begin(&mut self, rows: impl Iterator<Item = u32>) {
        self.rows.clear();
        self.rows.extend(rows);
        self.nodes.clear();
        self.nodes.push((0, self.rows.len()));
    }

    /// Lets the rows go down a tree that has grown since.
    fn follow(&mut self, tree: &BoostTree, binned: &BinnedRows) {
        let (mut start, mut ahead) = (0, Vec::new());
        for (node, end) in core::mem::take(&mut self.nodes) {
            ahead.push((node, start, end));
            start = end;
            while let Some((node, start, end)) = ahead.pop() {
                let Some(split) = tree.nodes.get(node as usize).and_then(|node| node.split) else {
                    self.nodes.push((node, end));
                    continue;
                };
                let column = split.column as usize;
                let bins = binned.bins.get(column).copied().flatten();
                let goes_left = |row: u32| {
                    let value = binned.values.get(row as usize * binned.columns + column);
                    split.child(value.copied().unwrap_or(0).into(), bins) == split.first
                };
                let middle = start + self.part(start..end, goes_left);
                ahead.push((split.first + 1, middle, end));
                ahead.push((split.first, start, middle));
            }
        }
    }

    /// Puts those of some rows that go left before the others, in the order in which they stand, and returns their number.
    fn part(&mut self, of: Range<usize>, goes_left: impl Fn(u32) -> bool) -> usize {
        let Some(rows) = self.rows.get_mut(of) else { return 0 };
        self.spare.resize(rows.len().max(self.spare.len()), 0);
        let (mut left, mut right) = (0, 0);
        let mut sides = [false; AT_A_TIME];
        for start in (0..rows.len()).step_by(AT_A_TIME) {
            let end = rows.len().min(start + AT_A_TIME);
            sides.iter_mut().zip(&rows[start..end]).for_each(|(side, row)| *side = goes_left(*row));
            // Both places are written and one is kept: nobody can foresee which way a row goes.
            for (at, is_left) in (start..end).zip(sides) {
                let row = rows[at];
                rows[left] = row;
                self.spare[right] = row;
                left += usize::from(is_left);
                right += usize::from(!is_left);
            }
        }
        rows[left..].copy_from_slice(&self.spare[..right]);
        left
    }

    /// Each node with its rows.
    fn nodes(&self) -> impl Iterator<Item = (u32, &[u32])> {
        let starts = core::iter::once(0).chain(self.nodes.iter().map(|(_, end)| *end));
        let nodes = self.nodes.iter().zip(starts);
        nodes.map(|((node, end), start)| (*node, self.rows.get(start..*end).unwrap_or_default()))
    }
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
        let boost = trees(state)?;
        let (step, iteration) = spec.step(boost.round);
        let grown = boost.grown(spec).0.len();
        let known = kept.take().filter(|known| {
            known.grown <= grown && known.held_out.len() == data.rows && step != BoostStep::Sketch
        });
        let mut own = match known {
            Some(known) => known,
            None => Self::new(spec, data)?,
        };
        if let BoostStep::Sketch | BoostStep::Cells = step {
            let body = match step {
                BoostStep::Sketch => own.sketch(spec, data),
                _ => own.cells(spec, boost, data),
            };
            *kept = Some(own);
            return body;
        }
        if !own.places.is_empty() {
            own.binned = BinnedRows::of(spec, boost, core::mem::take(&mut own.places))?;
            own.scores = vec![boost.base; spec.outputs() * data.rows];
            own.keys = if spec.pair_bits == 0 { Vec::new() } else { keys(&own.binned, data) };
        }
        if own.grown != grown || own.slopes.is_empty() {
            own.advance(spec, (boost, iteration), data);
        }
        let mut body = match step {
            BoostStep::Level(level) => own.sums(spec, boost, (level, iteration))?,
            _ => Vec::new(),
        };
        if spec.held_out_permille > 0 && matches!(step, BoostStep::Level(0) | BoostStep::Last) {
            body.extend(own.told(spec, data)?);
        }
        *kept = Some(own);
        Ok(body)
    }

    fn new(spec: &BoostSpec, data: &Dataset) -> Result<Self, LearnError> {
        let places = places(spec, data)?;
        Ok(Self {
            held_out: held_out(spec, &places, &data.labels),
            places,
            binned: BinnedRows::default(),
            grown: 0,
            scores: Vec::new(),
            slopes: Vec::new(),
            keys: Vec::new(),
            standing: vec![NodeRowOrder::default(); spec.outputs()],
        })
    }

    /// The rows that trees see, each with its label and what it counts.
    fn seen<'a>(&'a self, data: &'a Dataset) -> impl Iterator<Item = (&'a Vec<u32>, (u32, i64))> {
        let rows = self.places.iter().zip(data.weighted_labels()).zip(&self.held_out);
        rows.filter(|(_, held_out)| !**held_out).map(|(row, _)| row)
    }

    /// Adds the trees that have grown since, and computes the slopes of the loss there.
    fn advance(&mut self, spec: &BoostSpec, (boost, iteration): (&Boost, u32), data: &Dataset) {
        let (grown, outputs) = (boost.grown(spec).0, spec.outputs());
        let new = grown.get(self.grown..).unwrap_or_default();
        // Where a row stands in the trees that grew until now is known; else it begins at the root.
        let mut known = Vec::new();
        if new.len() == outputs {
            known.resize(self.scores.len(), 0);
            for (output, standing) in self.standing.iter().enumerate() {
                for (node, rows) in standing.nodes() {
                    rows.iter().for_each(|row| known[*row as usize * outputs + output] = node);
                }
            }
        }
        self.binned.add(new, &known, (&mut self.scores, outputs));
        self.grown = grown.len();
        let rule = Rounding::new(spec, iteration);
        self.slopes.clear();
        let nothing = vec![0; outputs * spec.pair_words()];
        let weights: Vec<f64> =
            (0..spec.schema.classes.len()).map(|class| spec.weight(class)).collect();
        let keys = self.keys.iter().copied().chain(core::iter::repeat(0));
        let chances: Vec<f64> = match outputs {
            1 if spec.real.is_none() => self.scores.iter().map(|score| chance(*score)).collect(),
            _ => Vec::new(),
        };
        let rows = self.binned.rows().zip(self.scores.chunks_exact(outputs));
        let rows = rows.zip(data.weighted_labels()).zip(&self.held_out).zip(keys).enumerate();
        // Rows that do not count go the same way as others, with slopes of 0.
        let mut idle: Vec<Vec<u32>> = vec![Vec::new(); outputs];
        for (number, ((((row, scores), (label, counts)), held_out), key)) in rows {
            if *held_out || !is_seen(spec, iteration, row, label) {
                self.slopes.extend(&nothing);
                continue;
            }
            let start = self.slopes.len();
            if spec.real.is_some() {
                let score = scores.first().map_or(0.0, |score| *score as f64 * SCORE_UNIT);
                let slope = (score - real_value(label) / 2.0).clamp(-1.0, 1.0);
                rule.put([slope, 1.0], key, &mut self.slopes);
            } else {
                let weight = weights.get(label as usize).copied().unwrap_or(1.0);
                let mut put = |class: usize, chance: f64, factor: f64| {
                    let truth = f64::from(u8::from(label as usize == class));
                    let slopes = [chance - truth, factor * chance * (1.0 - chance)];
                    rule.put(slopes.map(|slope| weight * slope), key, &mut self.slopes);
                };
                match chances.get(number) {
                    Some(chance) => put(1, *chance, 1.0),
                    None => {
                        let chances = probabilities(scores).into_iter().enumerate();
                        chances.for_each(|(class, chance)| put(class, chance, 2.0));
                    }
                }
            }
            if counts == 0 {
                let own = self.slopes[start..].chunks_exact_mut(spec.pair_words());
                for (slopes, idle) in own.zip(&mut idle) {
                    if slopes.iter().any(|word| *word != 0) {
                        idle.push(u32::try_from(number).unwrap_or(u32::MAX));
                        slopes.fill(0);
                    }
                }
            }
        }
        let words = spec.pair_words();
        for (output, standing) in self.standing.iter_mut().enumerate() {
            let slopes = self.slopes.chunks_exact(words).skip(output).step_by(outputs);
            let seen = (0..).zip(slopes).filter(|(_, slopes)| slopes.iter().any(|word| *word != 0));
            standing.begin(seen.map(|(row, _)| row).chain(idle[output].iter().copied()));
        }
    }

    /// Sums by node, column and value of the nodes that the round opens; or by leaf alone.
    fn sums(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        step: (u32, u32),
    ) -> Result<Vec<i64>, LearnError> {
        match spec.pair_words() {
            1 => self.sums_of::<1>(spec, boost, step),
            _ => self.sums_of::<2>(spec, boost, step),
        }
    }

    /// The same, of slopes that take `W` words.
    fn sums_of<const W: usize>(
        &mut self,
        spec: &BoostSpec,
        boost: &Boost,
        (level, iteration): (u32, u32),
    ) -> Result<Vec<i64>, LearnError> {
        let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
        let (cells, outputs) = (size(spec.cells())?, spec.outputs());
        let mut body = vec![[0i64; W]; size(spec.opened_nodes(level))? * cells];
        // The columns that the tree may split, and where their cells begin.
        let starts = spec.widths().scan(0, |start, width| {
            let own = *start;
            *start += u32::try_from(width).unwrap_or(u32::MAX);
            Some(own)
        });
        let (columns, starts): (Vec<usize>, Vec<u32>) = starts
            .enumerate()
            .zip(tree_columns(spec, iteration))
            .filter_map(|(column, used)| used.then_some(column))
            .unzip();
        let every = columns.len() == self.binned.columns;
        // Of one row where its values are counted: all are found before the first is, which takes the least time.
        let mut places = match spec.splits {
            Splits::Random => vec![0],
            Splits::Best => vec![0; columns.len()],
        };
        let slopes = self.slopes.as_chunks::<W>().0;
        let (binned, standing) = (&self.binned, self.standing.iter_mut());
        for (output, (tree, standing)) in boost.grown(spec).1.iter().zip(standing).enumerate() {
            standing.follow(tree, binned);
            for (node, rows) in standing.nodes() {
                let opened = |(of, open): &(u32, u32)| *of as usize == output && *open == node;
                let Some(position) = boost.open.iter().position(opened) else { continue };
                let own = &mut body[position * cells..][..cells];
                for rows in rows.chunks(AT_A_TIME) {
                    // All at once the values take far less time to come than one row after the other.
                    let ends = rows.iter().map(|row| {
                        let values = binned.row(*row);
                        [values.first(), values.last()].into_iter().flatten().fold(0, |a, b| a ^ b)
                    });
                    core::hint::black_box(ends.fold(0, |a, b| a ^ b));
                    for row in rows {
                        let values = binned.row(*row);
                        let found = places.iter_mut().zip(&starts);
                        match spec.splits {
                            Splits::Random => {}
                            Splits::Best if every => {
                                found.zip(values).for_each(|((place, start), value)| {
                                    *place = start + u32::from(*value);
                                });
                            }
                            Splits::Best => {
                                found.zip(&columns).for_each(|((place, start), column)| {
                                    *place = start + u32::from(values[*column]);
                                });
                            }
                        }
                        let slopes = slopes[*row as usize * outputs + output];
                        for place in &places {
                            let sums = own[*place as usize].iter_mut();
                            sums.zip(slopes).for_each(|(sum, slope)| *sum += slope);
                        }
                    }
                }
            }
        }
        Ok(body.into_flattened())
    }

    /// The losses of held-out rows, and the rows by class and score.
    fn told(&self, spec: &BoostSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
        let cells = usize::try_from(spec.held_out_cells()).map_err(|_| LearnError::State)?;
        let (mut losses, mut cells) = (0, vec![0; cells]);
        let scores = self.scores.chunks_exact(spec.outputs());
        let rows = scores.zip(data.weighted_labels()).zip(&self.held_out);
        for ((scores, (label, weight)), _) in rows.filter(|(_, held_out)| **held_out) {
            let loss = if spec.real.is_some() {
                if let Some(rows) = cells.first_mut() {
                    *rows += weight;
                }
                let score = scores.first().map_or(0.0, |score| *score as f64 * SCORE_UNIT);
                let miss = 2.0 * score - real_value(label);
                miss * miss
            } else {
                let chances = leanings(spec, scores);
                let odds: Vec<f64> = match (scores, chances.as_slice()) {
                    ([score], _) if spec.class_weights.is_empty() => {
                        vec![*score as f64 * SCORE_UNIT]
                    }
                    ([_], [other, own]) => vec![libm::log(own / other)],
                    _ => chances.iter().map(|p| libm::log(p / (1.0 - p))).collect(),
                };
                Bins::HELD_OUT.tally(&mut cells, &odds, (label as usize, weight));
                -libm::log(chances.get(label as usize).copied().unwrap_or(0.0))
            };
            #[expect(clippy::cast_possible_truncation, reason = "at most 16")]
            let fixed =
                (loss.min(ROW_LOSS.clip) * f64::from(1u32 << LOSS_BITS)).round_ties_even() as i64;
            losses += weight * fixed;
        }
        cells.insert(0, losses);
        Ok(cells)
    }
}

/// 1 / n!: the series of e^x, of which so many terms are enough where |x| <= ln 2 / 2.
const SERIES: [f64; 11] = {
    let (mut factors, mut n) = ([1.0; 11], 1);
    while n < factors.len() {
        factors[n] = factors[n - 1] / n as f64;
        n += 1;
    }
    factors
};

/// The probability of the second of two classes, as [`positive`](super::positive) to eleven digits: without a call or a
/// branch, so that processors work out several at a time. Every party finds the same to the bit.
pub(super) fn chance(score: i64) -> f64 {
    // Adding it leaves a whole number in the lowest bits.
    const WHOLE: f64 = 6_755_399_441_055_744.0;
    const LN_2: [f64; 2] = [0.693_147_180_369_123_8, 1.908_214_929_270_587_7e-10];
    let power = (-(score as f64) * SCORE_UNIT).clamp(-700.0, 700.0);
    let shifted = power * core::f64::consts::LOG2_E + WHOLE;
    let whole = shifted - WHOLE;
    let rest = power - whole * LN_2[0] - whole * LN_2[1];
    let series = SERIES.iter().rev().fold(0.0, |sum, factor| sum * rest + factor);
    let scale = f64::from_bits((shifted.to_bits().wrapping_add(1023)) << 52);
    1.0 / (1.0 + series * scale)
}

/// How slopes become whole numbers: to the nearest one, or where they [share a word](pair) up or down by lot. Their units are
/// then so large that the nearest one would be 0 for most rows of a common class; by lot nothing is lost on average.
///
/// The lot is a matter of the tree and of a row's values, not of its place, so that it makes no difference which party has the
/// row; of equal rows of a party each has its own.
struct Rounding {
    /// Of slopes that share a word.
    bits: u8,
    unit: f64,
    tree: u64,
}

impl Rounding {
    fn new(spec: &BoostSpec, iteration: u32) -> Self {
        let bits = if spec.pair_bits > 0 { u32::from(spec.pair_bits) } else { SLOPE_BITS };
        let (unit, tree) = (f64::from(1u32 << bits), mixed(u64::from(iteration) ^ spec.seed));
        Self { bits: spec.pair_bits, unit, tree }
    }

    /// Adds the words of a row's slopes, each at most 1.
    #[expect(clippy::cast_possible_truncation, reason = "derivatives are at most 1")]
    fn put(&self, slopes: [f64; 2], key: u64, words: &mut Vec<i64>) {
        let scaled = slopes.map(|slope| slope * self.unit);
        if self.bits == 0 {
            return words.extend(scaled.map(|slope| slope.round_ties_even() as i64));
        }
        let drawn = mixed(key ^ self.tree);
        let lots = [drawn >> 32, drawn & 0xffff_ffff].map(|lot| lot as f64 * 2f64.powi(-32));
        // Above 0 a cast rounds down, without a call for every row.
        let above = (1 << SLOPE_BITS) as f64;
        let down = |sum: f64| (sum + above) as i64 - (1 << SLOPE_BITS);
        let [first, second] = [scaled[0] + lots[0], scaled[1] + lots[1]].map(down);
        words.push(pair([first, second]));
    }
}

/// What the lots of rows are drawn from.
fn keys(binned: &BinnedRows, data: &Dataset) -> Vec<u64> {
    let mut alike: HashMap<u64, u64> = HashMap::new();
    let key = |(row, label): (&[u16], &u32)| {
        let first = mixed(u64::from(*label));
        let values = row.iter().fold(first, |key, value| mixed(key ^ u64::from(*value)));
        let before = alike.entry(values).or_default();
        *before += 1;
        values.wrapping_mul(*before)
    };
    binned.rows().zip(&data.labels).map(key).collect()
}

/// The mixing function of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
const fn mixed(mut number: u64) -> u64 {
    number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

/// A number from 0 to 1 that is drawn for a row: a matter of its values, not of its party.
fn draw(what: &str, seed: &[u8], values: &[u8], label: u32) -> f64 {
    let drawn = hash_parts(what, &[seed, values, &label.to_le_bytes()]);
    let number = drawn.0.first_chunk::<4>().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    f64::from(number) * 2f64.powi(-32)
}

/// Whether a tree sees a row.
fn is_seen(spec: &BoostSpec, iteration: u32, row: &[u16], label: u32) -> bool {
    if spec.row_share >= 1.0 {
        return true;
    }
    let values: Vec<u8> = row.iter().flat_map(|value| value.to_le_bytes()).collect();
    let seed = [spec.seed.to_le_bytes(), u64::from(iteration).to_le_bytes()].concat();
    draw("quorate/boost-rows/1", &seed, &values, label) < spec.row_share
}

/// Of each row whether no tree sees it; rows are given by their buckets, which are known before the bins. Of equal rows
/// of a party each is drawn by itself: no kind of row leaves the training as a whole.
fn held_out(spec: &BoostSpec, rows: &[Vec<u32>], labels: &[u32]) -> Vec<bool> {
    let (share, seed) = (f64::from(spec.held_out_permille) / 1000.0, spec.seed.to_le_bytes());
    if spec.held_out_permille == 0 {
        return vec![false; rows.len()];
    }
    let mut alike: HashMap<(&[u32], u32), u32> = HashMap::new();
    let mut found = Vec::with_capacity(rows.len());
    for (row, label) in rows.iter().zip(labels) {
        let before = alike.entry((row, *label)).or_default();
        *before += 1;
        let values = row.iter().chain([&*before]).flat_map(|value| value.to_le_bytes());
        let values: Vec<u8> = values.collect();
        found.push(draw("quorate/boost-held-out/1", &seed, &values, *label) < share);
    }
    found
}

/// The rows that trees see, and those that are held out.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn split(spec: &BoostSpec, data: &Dataset) -> Result<(Dataset, Dataset), LearnError> {
    let is_out = held_out(spec, &places(spec, data)?, &data.labels);
    let (out, seen): (Vec<usize>, Vec<usize>) = (0..data.rows).partition(|row| is_out[*row]);
    Ok((data.select(&seen), data.select(&out)))
}

impl Booster {
    /// Rows by cell of each number and sketched class; missing numbers are in none.
    fn cells(
        &self,
        spec: &BoostSpec,
        boost: &Boost,
        data: &Dataset,
    ) -> Result<Vec<i64>, LearnError> {
        let (width, missing) = (spec.cells_of_number() as usize, missing_place(spec));
        let mut cells = vec![0i64; boost.cuts.len() * spec.sketched_classes() * width];
        let numbers: Vec<bool> = spec.features().map(|levels| levels.is_none()).collect();
        for (row, (label, weight)) in self.seen(data) {
            let class = label as usize % spec.sketched_classes();
            let own = row.iter().zip(&numbers).filter(|(_, number)| **number);
            for (number, ((place, _), cuts)) in own.zip(&boost.cuts).enumerate() {
                let cell = cuts.partition_point(|cut| cut <= place);
                let cell = (number * spec.sketched_classes() + class) * width + cell;
                if *place != missing
                    && let Some(cell) = cells.get_mut(cell)
                {
                    *cell += weight;
                }
            }
        }
        Ok(cells)
    }

    /// Rows by bucket of each number and sketched class, and by class; of a target that is a number by its bucket.
    fn sketch(&self, spec: &BoostSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
        let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
        let width = size(Buckets::COUNT + 1)?;
        let numbers: Vec<bool> = spec.features().map(|levels| levels.is_none()).collect();
        let mut cells = vec![0i64; size(spec.sketch_cells())?];
        let of_target = cells.len() - size(spec.target_cells())?;
        let classes = spec.sketched_classes();
        let bucket = |place: &u32| {
            if spec.edition > 1 { Buckets::bucket_of(*place) } else { *place as usize }
        };
        for (row, (label, weight)) in self.seen(data) {
            let own = row.iter().zip(&numbers).filter(|(_, number)| **number);
            for (number, (place, _)) in own.enumerate() {
                let part = number * classes + label as usize % classes;
                if let Some(cell) = cells.get_mut(part * width + bucket(place)) {
                    *cell += weight;
                }
            }
            let target = match spec.real {
                Some(_) => Buckets::of(real_value(label)),
                None => label as usize,
            };
            if let Some(cell) = cells.get_mut(of_target + target) {
                *cell += weight;
            }
        }
        Ok(cells)
    }
}
