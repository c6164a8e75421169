//! Implements the splits that a sealed tree may choose from. Each tree draws a few for each column, because the search costs the
//! servers the same for every candidate.
//!
//! With noise in the values, half of the numeric candidates lie near the splits of earlier trees, which are public anyway. So
//! the trees home in on a sharp threshold, and a column that matters gets more candidates than a useless one.

use std::collections::BTreeSet;

use rand_chacha::ChaCha20Rng;

use super::noisy_bins::MISSING_CUT;
use super::trees::{below, seeded};
use super::{Boost, BoostSpec, BoostSplit, BoostTree, Buckets, tree_columns};
use crate::wire::encode;

/// Candidates of a numeric column.
const THRESHOLDS: u64 = 8;
/// Most candidates of a category with few values.
const LEVELS: u64 = 16;
/// Values of a category with many values for each of its candidates.
const VALUES_PER_LEVEL: u64 = 8;
/// Most candidates of any category.
const MOST_LEVELS: u64 = 128;
/// Most candidates of a node. A wider table has fewer for each column.
const MOST_CANDIDATES: u64 = 1024;

/// Candidates of each side in a column of private trees, unless the table is wide.
const SIDE_CANDIDATES: usize = 21;

/// A split that a sealed tree may choose, with the meanings of [`BoostSplit`](super::BoostSplit).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Candidate {
    pub column: u32,
    pub value: u32,
    pub missing_left: bool,
    /// Whether the column is a category.
    pub is_level: bool,
}

/// A candidate of private trees: a split, and the side of it that is to hold the positive rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Side {
    pub split: Candidate,
    pub is_right: bool,
}

/// Returns the number of candidates that a category with so many values may have.
fn allow_levels(values: u64) -> u64 {
    (values / VALUES_PER_LEVEL).clamp(LEVELS, MOST_LEVELS)
}

impl BoostSpec {
    /// Returns the number of candidates that each node of sealed trees has room for.
    #[doc(hidden)]
    #[must_use]
    pub fn count_candidates(&self) -> usize {
        if self.is_private() {
            return 2 * self.count_side_candidates() * self.columns_of_tree();
        }
        let of_column = |levels: Option<u64>| {
            levels.map_or(THRESHOLDS, |levels| levels.min(allow_levels(levels)))
        };
        let (all, columns) = (self.features().map(of_column).sum::<u64>(), self.features().count());
        let share = (all * self.columns_of_tree() as u64).div_ceil(columns.max(1) as u64);
        usize::try_from(share.clamp(1, MOST_CANDIDATES)).unwrap_or(1)
    }

    fn count_side_candidates(&self) -> usize {
        let room = MOST_CANDIDATES / self.columns_of_tree() as u64;
        usize::try_from(room).unwrap_or(1).clamp(1, SIDE_CANDIDATES)
    }
}

/// The splits that one column allows.
struct ColumnSplits {
    column: u32,
    is_level: bool,
    /// Values at which the column can be split.
    values: u64,
    /// Whether a split at each value can send missing numbers to either side.
    has_missing: bool,
    /// Otherwise they go where this bin goes.
    usual_bin: u32,
    /// Number of splits that the tree draws.
    drawn: u64,
    /// The numbers of the splits that lie near earlier ones.
    near: BTreeSet<u64>,
}

impl ColumnSplits {
    const fn count(&self) -> u64 {
        self.values * (1 + self.has_missing as u64)
    }

    /// Draws one split from each of [`Self::drawn`] equal ranges, and adds those that are [near](Self::near).
    fn draw(&self, rng: &mut ChaCha20Rng) -> impl Iterator<Item = Candidate> {
        let mut splits = self.near.clone();
        splits.extend((0..self.drawn).map(|range| {
            let [start, end] = [range, range + 1].map(|at| at * self.count() / self.drawn);
            start + below(rng, end - start)
        }));
        splits.into_iter().map(|split| self.make_candidate(split))
    }

    fn make_candidate(&self, split: u64) -> Candidate {
        let value = u32::try_from(split >> u8::from(self.has_missing)).unwrap_or(0);
        let is_left = if self.has_missing { split % 2 == 1 } else { self.usual_bin <= value };
        Candidate {
            column: self.column,
            value: value + u32::from(!self.is_level),
            missing_left: !self.is_level && is_left,
            is_level: self.is_level,
        }
    }

    /// Returns whether the column has more thresholds than the tree draws.
    fn has_more(&self) -> bool {
        !self.is_level && self.drawn < self.count()
    }

    /// Draws a split near an `earlier` one. Each octave of distances is about as likely as the next.
    fn draw_near(&self, earlier: BoostSplit, rng: &mut ChaCha20Rng) -> Option<u64> {
        let sides = 1 + u64::from(self.has_missing);
        let from = u64::from(earlier.value.checked_sub(1)?) * sides
            + u64::from(self.has_missing && earlier.missing_left);
        let most = 1 << below(rng, (self.count() / 4).max(2).ilog2().into());
        (from + below(rng, 2 * most + 1)).checked_sub(most).filter(|split| *split < self.count())
    }

    /// Chooses among many levels, of which a draw would offer each too rarely for the trees to learn it.
    ///
    /// Up to half are the levels that the latest `complete` trees split on, which are public. The others are a window that moves
    /// over all levels from a random one on.
    fn choose_levels(
        &self,
        (complete, iteration): (&[BoostTree], u32),
        rng: &mut ChaCha20Rng,
    ) -> impl Iterator<Item = Candidate> {
        let splits =
            complete.iter().rev().flat_map(|tree| &tree.nodes).filter_map(|node| node.split);
        let winners = splits.filter(|split| split.column == self.column).map(|split| split.value);
        let first =
            below(rng, self.values) + u64::from(iteration) * (allow_levels(self.values) / 2);
        let window =
            (first..first + self.values).filter_map(|at| (at % self.values).try_into().ok());
        let mut levels = BTreeSet::new();
        let mut fill = |values: &mut dyn Iterator<Item = u32>, count: u64| {
            while (levels.len() as u64) < count
                && let Some(value) = values.next()
            {
                levels.insert(value);
            }
        };
        fill(&mut winners.filter(|value| u64::from(*value) < self.values), self.drawn / 2);
        fill(&mut window.into_iter(), self.drawn);
        let column = self.column;
        levels.into_iter().map(move |value| Candidate {
            column,
            value,
            missing_left: false,
            is_level: true,
        })
    }
}

/// Draws a split of a tree. Each level is half as likely as the one above it, because deep splits are more often chance.
fn draw_split(tree: &BoostTree, rng: &mut ChaCha20Rng) -> Option<BoostSplit> {
    let mut split = tree.nodes.first()?.split?;
    while below(rng, 2) == 0 {
        let child = split.first as usize + usize::from(below(rng, 2) == 0);
        let Some(deeper) = tree.nodes.get(child)?.split else { break };
        split = deeper;
    }
    Some(split)
}

/// Moves up to half of each numeric column's candidates near the splits of the `complete` trees.
fn focus(columns: &mut [ColumnSplits], complete: &[BoostTree], rng: &mut ChaCha20Rng) {
    // Every second tree may separate the missing values from all others.
    for own in columns.iter_mut().filter(|own| own.has_missing && own.has_more() && own.drawn > 1) {
        if below(rng, 2) == 0 {
            own.near.insert(own.count() - 2);
            own.drawn -= 1;
        }
    }
    let spare = |own: &ColumnSplits| if own.has_more() { own.drawn / 2 } else { 0 };
    let (room, mut moved) = (columns.iter().map(spare).sum::<u64>(), 0);
    for _ in 0..2 * room {
        let tree = usize::try_from(below(rng, complete.len() as u64)).unwrap_or(0);
        let earlier = complete.get(tree).and_then(|tree| draw_split(tree, rng));
        if let Some(earlier) = earlier.filter(|_| moved < room)
            && let Ok(place) = columns.binary_search_by_key(&earlier.column, |own| own.column)
            && let Some(own) = columns.get_mut(place).filter(|own| own.has_more())
            && let Some(split) = own.draw_near(earlier, rng)
        {
            moved += u64::from(own.near.insert(split));
        }
    }
    // The columns give up the same share, rounded up.
    for own in columns {
        own.drawn -= (spare(own) * moved).div_ceil(room.max(1));
    }
}

/// Returns the splits of each column that tree number `iteration` of each output may use.
fn list_columns(spec: &BoostSpec, boost: &Boost, iteration: u32) -> Vec<ColumnSplits> {
    let (mut cuts, mut columns) = (boost.cuts.iter(), Vec::new());
    let mut middles = boost.read_landmarks(spec).unwrap_or_default().iter().copied();
    for ((column, levels), is_used) in (0..).zip(spec.features()).zip(tree_columns(spec, iteration))
    {
        let own = if levels.is_some() { &[] } else { cuts.next().map_or(&[][..], Vec::as_slice) };
        let (values, has_missing) =
            (levels.unwrap_or(own.len() as u64), own.last() == Some(&MISSING_CUT));
        let is_level = levels.is_some();
        // Without a sketch, the centre of the range stands for the median.
        let centre = || own.partition_point(|cut| *cut <= Buckets::place(0.0)).try_into().ok();
        let middle = (!is_level && spec.has_landmarks()).then(|| middles.next().or_else(centre));
        let (usual_bin, drawn, near) = (middle.flatten().unwrap_or(0), 0, BTreeSet::new());
        let splits = ColumnSplits { column, is_level, values, has_missing, usual_bin, drawn, near };
        columns.extend(is_used.then_some(splits));
    }
    columns
}

/// Returns the candidates of all nodes in the next round of private trees.
///
/// Every column has the same number of them, and repeats its splits if it has fewer. So the
/// exponential mechanism favours no column for its many values.
#[must_use]
pub fn draw_sides(spec: &BoostSpec, boost: &Boost) -> Vec<Side> {
    let mut rng = seeded("quorate/boost-sides/1", spec, &encode(&(boost.round, boost.base)));
    SideDraw::new(spec, boost).draw(&mut rng)
}

/// The splits from which a round of private trees draws its sides.
pub(super) struct SideDraw {
    columns: Vec<ColumnSplits>,
    /// The candidates of each side in a column.
    ranges: u64,
}

impl SideDraw {
    pub(super) fn new(spec: &BoostSpec, boost: &Boost) -> Self {
        let columns = list_columns(spec, boost, spec.growing(boost.round).start);
        Self { columns, ranges: spec.count_side_candidates() as u64 }
    }

    pub(super) fn draw(&self, rng: &mut ChaCha20Rng) -> Vec<Side> {
        let mut sides = Vec::new();
        for own in &self.columns {
            for (range, is_right) in
                (0..self.ranges).flat_map(|range| [(range, false), (range, true)])
            {
                let split = (range * own.count() + below(rng, own.count())) / self.ranges;
                sides.push(Side { split: own.make_candidate(split), is_right });
            }
        }
        sides
    }
}

/// Returns the candidates of a tree, by its number among all trees. Room that a column with few values leaves goes to the others.
///
/// # Security
/// The cuts carry the authorities' noise and enter the seed, so the creator of a job with a sketch cannot choose the candidates.
#[must_use]
pub fn draw_candidates(spec: &BoostSpec, boost: &Boost, tree: usize) -> Vec<Candidate> {
    let iteration = u32::try_from(tree / spec.outputs()).unwrap_or(u32::MAX);
    // Finer cuts would take longer to hash than the candidates take to draw.
    let add_up = |cuts: &Vec<u32>| vec![cuts.iter().copied().fold(0, u32::wrapping_add)];
    let sums = spec.is_blurred().then(|| Vec::from_iter(boost.cuts.iter().map(add_up)));
    let noise = sums.as_ref().unwrap_or(&boost.cuts);
    let mut rng = seeded("quorate/boost-candidates/1", spec, &encode(&(tree as u64, noise)));
    let mut columns = list_columns(spec, boost, iteration);
    let all: u64 = columns.iter().map(ColumnSplits::count).sum();
    let mut room = all.min(spec.count_candidates() as u64);
    // The columns take turns from a random one on, so that none is left out of every tree.
    let mut turn = usize::try_from(below(&mut rng, columns.len() as u64)).unwrap_or(0);
    while room > 0 {
        turn = (turn + 1) % columns.len();
        if let Some(own) = columns.get_mut(turn) {
            let more = (own.count() - own.drawn).min(room).min(if own.is_level {
                allow_levels(own.values).div_ceil(THRESHOLDS)
            } else {
                1
            });
            (own.drawn, room) = (own.drawn + more, room - more);
        }
    }
    let mut candidates = Vec::new();
    let complete = spec.growing(spec.first_round(iteration)).start as usize * spec.outputs();
    let complete = boost.trees.get(..complete).unwrap_or_default();
    if spec.is_blurred() {
        focus(&mut columns, complete, &mut rng);
    }
    for own in &columns {
        if own.is_level && allow_levels(own.values) > LEVELS {
            let seed = encode(&(own.column, noise));
            let mut rng = seeded("quorate/boost-levels/1", spec, &seed);
            candidates.extend(own.choose_levels((complete, iteration), &mut rng));
        } else {
            candidates.extend(own.draw(&mut rng));
        }
    }
    candidates
}
