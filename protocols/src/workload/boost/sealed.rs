//! Implements sealed trees as a workload: their settings, the length of their rounds, and the state that follows from opened words.
//!
//! A party uploads the sums of every node that is searched, and then the *open words*. A result has one word for each of these
//! nodes, and the open words with the authorities' noise. [`crate::sealed`] gets from the one to the other.

use quorate_crypto::fe::pad::Pad;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::search::{MOST_DISCOUNT, NodeHints, NodeNoise, SplitRule, log_steps};
use quorate_crypto::sum::{Ring, SumScheme as _};

use super::bundles::GainDiscounts;
use super::candidates::{Candidate, draw_candidates};
use super::count_noise::CountNoise;
use super::monotone::{Constraints, to_value};
use super::rules::NOISY_SUMS_EDITION;
use super::splits::{LEAST_ROWS, round_leaf};
use super::{BestTrees, Boost, BoostNode, BoostSpec, BoostSplit, BoostStep};
use super::{ModelError, Splits, Workload, WorkloadError, default_rows, noisy_bins, real, within};
use crate::payload::{OpenedSum, PayloadKind, SLOPE_BITS};
use crate::wire::encode;
use crate::workload::ModelState;

/// Most rows of all parties together. A sum's unit is then 4, which is still below the effect of `l2`.
const MOST_ROWS: u64 = 1 << 32;
/// Most words of a round. The servers hold their shares in memory.
const MOST_WORDS: u64 = 1 << 24;
/// The most leaves of each output with which trees count as sealed for a party.
const MOST_LEAVES: u64 = 1 << 14;

/// The settings outside `[boost]` that decide whether trees can be sealed.
#[derive(Clone, Copy, Debug)]
pub struct SealingTerms {
    /// Whether there are two authorities, and all services support sealed trees.
    pub can_services_seal: bool,
    /// Wire id of the scheme, or `None` for an unknown scheme.
    pub scheme: Option<u16>,
    /// Size of a word.
    pub modulus_bits: u32,
    /// Whether the job has `[privacy]`.
    pub has_noise: bool,
    /// Most parties.
    pub parties: u32,
}

impl SealingTerms {
    /// Returns a remedy for everything that keeps these `trees` from being sealed.
    #[must_use]
    pub fn list_remedies(&self, trees: &BoostSpec) -> Vec<String> {
        let most_rows = trees.count_most_rows(self.parties);
        let rows_remedy = format!("lower max_rows to {most_rows}");
        // A job that names any `splits` gets no private trees.
        let splits_remedy =
            if trees.is_private() { "remove splits" } else { "set splits = \"best\"" };
        let obstacles = [
            (!self.can_services_seal, "use an aggregator with at least two authorities"),
            (self.scheme != Some(Pad.info().id), "use the scheme pad"),
            (self.modulus_bits != Ring::Z64.bits(), "set modulus_bits = 64"),
            (self.has_noise && !trees.is_private(), "remove [privacy]"),
            (!self.has_noise && trees.is_private(), "set an epsilon (--epsilon or [privacy])"),
            (trees.splits != Splits::Best, splits_remedy),
            (trees.max_rows > most_rows, &rows_remedy),
        ];
        let found = obstacles.into_iter().filter(|(is_found, _)| *is_found);
        let private = trees.list_private_remedies().filter(|_| trees.is_private());
        let found = found.map(|(_, remedy)| remedy.to_owned());
        found.chain(private.map(str::to_owned)).collect()
    }
}

/// Cells of the validation table for each output: the other classes by score, then its own class. For a number, the rows by error.
pub const TABLE_CELLS: usize = 64;

/// The most that one row adds to a change of the validation loss.
pub const LOSS_CLIP: f64 = 0.25;

impl Workload {
    /// Returns whether this workload trains sealed trees.
    #[must_use]
    pub const fn is_sealed(&self) -> bool {
        matches!(self.whole(), Self::Boost(spec) if spec.is_sealed())
    }

    /// Returns whether this workload trains boosted trees on the parties' rows, sealed or not.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_boosted_trees(&self) -> bool {
        matches!(self.whole(), Self::Boost(_))
    }

    /// Returns the model from which this workload continues a training.
    #[doc(hidden)]
    #[must_use]
    pub fn find_starting_model(&self) -> Option<&ModelState> {
        match self {
            Self::Next(next) => Some(&next.state),
            _ => None,
        }
    }

    /// Returns the settings of sealed trees, and the number that a round of this job has in the whole training.
    pub(crate) const fn find_sealed(&self, round: u32) -> Option<(&BoostSpec, u32)> {
        match self.whole() {
            Self::Boost(spec) if spec.is_sealed() => Some((spec, self.whole_round(round))),
            _ => None,
        }
    }
}

impl ModelState {
    /// Returns the name of the complete trees of a sealed training. A training that continues from them starts with the same name.
    #[doc(hidden)]
    #[must_use]
    pub fn name_sealed_model(&self, workload: &Workload) -> Option<Hash> {
        let (spec, boost) = (workload.find_sealed(0)?.0, self.boost()?);
        let model = (&spec.schema, &spec.real, &boost.cuts, boost.base, boost.chosen(spec));
        let bytes = boost.find_unit().map_or_else(|| encode(&model), |unit| encode(&(model, unit)));
        // With weights, the same scores mean other odds in the earlier editions.
        let domain = match spec.tree_kind().has_noisy_sums() {
            true => "quorate/sealed-model/2",
            false => "quorate/sealed-model/1",
        };
        Some(hash_parts(domain, &[&bytes]))
    }
}

impl BoostSpec {
    /// Returns whether the servers choose the splits on secret shares, and open no histogram.
    #[must_use]
    pub const fn is_sealed(&self) -> bool {
        self.tree_kind().is_sealed()
    }

    /// Returns sealed trees with the same settings. Trees that are not yet sealed get the latest edition, which needs
    /// services of version 0.7.0.
    #[must_use]
    pub fn into_sealed(self) -> Self {
        let edition = if self.is_sealed() { self.edition } else { NOISY_SUMS_EDITION };
        Self { edition, pair_bits: 0, ..self }
    }

    /// Returns exact trees with the same settings.
    #[must_use]
    pub fn into_exact(self) -> Self {
        let class_weights = self.list_class_weights();
        Self { edition: self.choose_edition(), pair_bits: 0, class_weights, ..self }
    }

    /// Returns sealed trees with the defaults that `docs/performance.md` measures.
    #[must_use]
    pub fn with_sealed_defaults(self) -> Self {
        // The gains of a number depend on its unit, so no minimum suits all of them.
        let gamma = if self.real.is_some() { 0.0 } else { 1.0 };
        // With a larger rate, trees are not bundled, and take four times the rounds.
        let (trees, depth, learning_rate) = (200, 4, 0.1);
        let sealed = self.into_sealed();
        // Without a least gain, the leaves of a number are small, and would consist of noise.
        let l2 = if sealed.has_reach() { 40.0 } else { 10.0 };
        // Above 250 bins, a party needs two bytes for a value. Only a narrow table can afford them.
        let bins = match noisy_bins::count_numbers(&sealed) {
            ..=8 => 1000,
            9..=16 => 500,
            _ => 250,
        };
        let (min_rows, column_share) = (20, 1.0);
        Self { trees, depth, learning_rate, l2, gamma, min_rows, column_share, bins, ..sealed }
    }

    /// Returns the same trees with the defaults of exact trees. They are more cautious than
    /// [`BoostSpec::default_for`], whose trees learn a few hundred cases by heart.
    #[doc(hidden)]
    #[must_use]
    pub fn with_exact_defaults(self) -> Self {
        let Self { trees, depth, learning_rate, min_rows, bins, .. } =
            Self::default_for(self.schema.clone());
        // The gains of a number depend on its unit, so no minimum suits all of them.
        let gamma = if self.real.is_some() { 0.0 } else { 1.0 };
        let l2 = 10.0;
        let column_share = if self.schema.inputs().count() >= 5 { 0.8 } else { 1.0 };
        Self { trees, depth, learning_rate, l2, gamma, min_rows, column_share, bins, ..self }
    }

    /// Returns the largest `max_rows` of sealed trees with so many parties. No real table reaches it.
    #[doc(hidden)]
    #[must_use]
    pub fn count_most_rows(&self, parties: u32) -> u64 {
        MOST_ROWS / self.schema.weigh_rows(parties.into()).max(1)
    }

    /// Returns the trees of a continued training, whose `max_rows` may be too high for more parties. It never falls below the usual limit.
    #[doc(hidden)]
    #[must_use]
    pub fn share_rows(self, parties: u32) -> Self {
        let most = if self.is_sealed() { self.count_most_rows(parties) } else { u64::MAX };
        Self { max_rows: self.max_rows.min(most.max(default_rows())), ..self }
    }

    pub(super) fn check_sealed(&self) -> Result<(), WorkloadError> {
        if self.splits != Splits::Best {
            return Err(WorkloadError::Missing(
                "sealed trees require splits = \"best\"; remove splits",
            ));
        }
        real("l2 of sealed trees", self.l2, 1e-3, 1e6)?;
        within("min_rows of sealed trees", u64::from(self.min_rows), 1, 1 << 20)?;
        within("pair_bits", self.most_dropped_bits().into(), 0, u64::from(SLOPE_BITS) + 3)?;
        within(
            "values of a round of sealed trees",
            self.count_widest_round().max(self.count_open(0)),
            1,
            MOST_WORDS,
        )
    }

    /// Returns why so many parties cannot train these sealed trees, if they cannot.
    pub(crate) fn find_sealed_fault(&self, parties: u32) -> Option<String> {
        let (found, needed) = (self.most_dropped_bits(), self.count_most_dropped_bits(parties));
        (found != needed)
            .then(|| format!("pair_bits is {found}, but these sealed trees require {needed}"))
    }

    /// Returns the setting by which the trees from round `first` on could show single rows, with its remedy.
    pub(crate) fn find_fine_setting(&self, first: u32) -> Option<String> {
        // The gains of a number depend on its unit.
        let least_gamma = if self.real.is_some() { 0.0 } else { 1.0 };
        let max_step = if self.max_step > 0.0 { self.max_step } else { f64::INFINITY };
        let minimums = [
            ("min_rows", f64::from(self.min_rows), 20.0),
            ("gamma", self.gamma, least_gamma),
            ("l2", self.l2, 10.0),
            // Trees that hardly change the gradients, on columns that the creator has chosen, can be subtracted.
            ("learning_rate", self.learning_rate, 0.02),
            ("max_step", max_step, 1.0),
            ("colsample", self.column_share, 0.5),
            // A tree's sample is a public hash of each row, so its root would test guessed rows.
            ("subsample", self.row_share, 1.0),
            // So is the sample of a table above this limit, and it singles out the largest party.
            ("max_rows", self.max_rows as f64, 100_000.0),
        ];
        if let Some((key, value, least)) = minimums.iter().find(|(_, value, least)| value < least) {
            return Some(format!(
                "{key} is {value}, so the trees could show single rows; ask for at least {least}"
            ));
        }
        // The public grid is finest at the centre of a range, which the creator could put on one row.
        if self.learning_rate > 1.0 || !self.class_weights.is_empty() || !self.sketch {
            let remedy =
                "ask for a learning_rate of at most 1, sketch = true, and no class_weights";
            return Some(format!("these settings magnify single rows; {remedy}"));
        }
        let trees = u64::from(self.trees.saturating_sub(self.growing(first).start));
        (trees.saturating_mul(2u64.saturating_pow(self.depth)) > MOST_LEAVES).then(|| {
        format!(
            "{trees} trees of depth {} could show single rows; ask for at most {MOST_LEAVES} leaves in all",
            self.depth
        )
    })
    }

    /// Returns the rule by which the servers choose splits, if parties drop so many bits from their sums.
    #[doc(hidden)]
    #[must_use]
    pub fn split_rule(&self, dropped_bits: u8) -> SplitRule {
        let unit = libm::exp2(f64::from(SLOPE_BITS) - f64::from(dropped_bits));
        #[expect(clippy::cast_possible_truncation, reason = "bounded by `check`")]
        let fixed = |value: f64| (value * unit).round() as i64;
        // The gradients of a number are small if its range is much wider than its spread.
        let (value_bits, value_octaves) = if self.real.is_some() { (6, 16) } else { (5, 6) };
        let sum_noise = self.find_sum_noise(unit);
        // Without counts, H stands for the rows. A row of a rare class adds little to it, so a
        // higher bound would keep a small group of such rows from ever being split off.
        let rows = f64::from(self.min_rows) / if self.real.is_some() { 1.0 } else { 5.0 };
        let least_rows = match sum_noise {
            Some(_) => rows.max(LEAST_ROWS) * self.schema.most_weight_of(1),
            None => LEAST_ROWS,
        };
        SplitRule {
            l2: fixed(self.l2).max(1),
            least_weight: fixed(least_rows * self.most_curvature()).min(1 << 30),
            log_gamma: self.find_log_gamma(dropped_bits, 1.0),
            min_rows: self.min_rows,
            row_bits: (self.bound_parties() * u64::from(self.min_rows)).max(1).ilog2() + 2,
            value_bits,
            value_octaves,
            has_directions: self.is_monotone(),
            noise_bits: self.count_noise_bits(dropped_bits),
            sum_noise,
        }
    }

    /// Returns the logarithm of the least gain, if gradients have the unit `reach`.
    fn find_log_gamma(&self, dropped_bits: u8, reach: f64) -> i64 {
        let unit = libm::exp2(f64::from(SLOPE_BITS) - f64::from(dropped_bits));
        log_steps(self.gamma / (reach * self.score_unit()).powi(2) * unit).clamp(-2047, 2047)
    }

    /// Returns whether a node of `level` has the sums that its parent's split has opened with noise.
    const fn knows_value_at(&self, level: u32) -> bool {
        self.is_blurred() && level > 0 && !self.renews_slopes_at(level)
    }

    /// Returns whether a round asks if the newest trees are better than the best ones. Its first node then holds the change of the
    /// validation loss in place of G.
    #[doc(hidden)]
    #[must_use]
    pub const fn compares_loss_in(&self, round: u32) -> bool {
        self.patience > 0 && self.validates_in(round) && self.growing(round).start > 0
    }

    /// Returns the most nodes that a round of sealed trees searches.
    pub(crate) fn count_searched_nodes(&self, round: u32) -> u64 {
        if self.is_private() {
            return self.count_private_words(round).0;
        }
        let of_tree = |tree| (self.outputs() as u64) << (round - self.first_round(tree));
        self.growing(round).map(of_tree).sum::<u64>() + u64::from(self.compares_loss_in(round))
    }

    /// Returns the words that a party uploads for each searched node.
    pub(super) fn count_searched_words(&self) -> u64 {
        let candidates = self.count_candidates();
        (if self.is_private() {
            candidates
        } else {
            self.split_rule(0).count_node_words(candidates)
        }) as u64
    }

    /// Returns the number of open words of a round of sealed trees. With early stopping, any round can be the last.
    #[doc(hidden)]
    #[must_use]
    pub fn count_open(&self, round: u32) -> u64 {
        let may_be_last = self.patience > 0 || round >= self.growing_rounds();
        match self.step(round).0 {
            _ if self.is_private() => self.count_private_words(round).1,
            BoostStep::Sketch | BoostStep::Cells => noisy_bins::count_words(self, round),
            _ if self.held_out_permille > 0 && may_be_last => (TABLE_CELLS * self.outputs()) as u64,
            _ => 0,
        }
    }

    /// Returns the variance of one draw of noise in the open words of a round.
    pub(crate) fn noise_variance(&self, round: u32, opens_rows: bool) -> u64 {
        let opens_bins = matches!(self.step(round).0, BoostStep::Sketch | BoostStep::Cells);
        let noise = CountNoise::of_draws(self, 1);
        if opens_bins || opens_rows { noise.sketch } else { noise.validation }
    }

    /// Returns the variance of the noise that the searcher and the dealer each add to a round's change of the validation loss, in a
    /// job that begins with round `first`.
    ///
    /// # Security
    /// Common rows hardly move the loss, so exact changes would describe a lone validation row of a rare class. The variance grows with
    /// the bundles, so that all comparisons together tell little more than the first ones, where a wrong stop would cost most.
    pub(crate) fn find_loss_variance(&self, first: u32, round: u32) -> Option<f64> {
        let trees = self.growing(round).start.saturating_sub(self.growing(first).start);
        let bits = self.count_least_dropped_bits();
        let clip = LOSS_CLIP * libm::exp2(f64::from(SLOPE_BITS) - f64::from(bits));
        let variance = clip.max(1.0).powi(2) * f64::from(trees / self.bundle_size() + 3);
        self.compares_loss_in(round).then_some(variance)
    }

    pub(super) fn sealed_payload(&self, round: u32) -> PayloadKind {
        PayloadKind::Sealed {
            sums: self.count_histogram_words(round),
            open: self.count_open(round),
        }
    }

    /// Returns the value of an opened step, with the bound and the learning rate.
    pub(super) fn scale_step(&self, step: f64) -> f64 {
        let bound = if self.max_step > 0.0 { self.max_step } else { f64::INFINITY };
        step.clamp(-bound, bound) * self.learning_rate
    }
}

impl Boost {
    /// Returns whether the next round of sealed trees counts the validation table, which ends the job.
    #[doc(hidden)]
    #[must_use]
    pub fn counts_table(&self, spec: &BoostSpec) -> bool {
        let has_last_comparison = spec.patience > 0 && self.round == spec.growing_rounds();
        spec.opens_validation()
            && !self.trees.is_empty()
            && self.open.is_empty()
            && !has_last_comparison
    }

    /// Returns the open nodes of each growing tree, with the tree's number and level.
    fn list_open_trees(&self, spec: &BoostSpec) -> Vec<(usize, (u32, u32), Vec<u32>)> {
        let open: Vec<_> = self.open_nodes(spec).collect();
        let of_tree = |nodes: &[(usize, u32)]| {
            let number = nodes.first().map_or(0, |(tree, _)| *tree);
            let iteration = u32::try_from(number / spec.outputs()).unwrap_or(u32::MAX);
            let level = self.round.saturating_sub(spec.first_round(iteration));
            (number, (iteration, level), nodes.iter().map(|(_, node)| *node).collect())
        };
        open.chunk_by(|a, b| a.0 == b.0).map(of_tree).collect()
    }

    /// Returns what the aggregator adds to the search of each node of the next round.
    pub(crate) fn list_hints(&self, spec: &BoostSpec) -> Vec<NodeHints> {
        let comparison = spec
            .compares_loss_in(self.round)
            .then(|| NodeHints { is_root: true, ..NodeHints::default() });
        let (mut hints, constraints) =
            (Vec::from_iter(comparison), Constraints::new(spec, &self.cuts));
        // The authorities do not know the reach.
        let [usual, own] = [1.0, self.find_reach(spec)]
            .map(|reach| spec.find_log_gamma(self.count_dropped_bits(spec), reach));
        let gamma_shift = u16::try_from(own - usual).unwrap_or(0);
        let room = if spec.tree_kind().has_noisy_sums() { spec.count_candidates() } else { 0 };
        for (number, (iteration, level), nodes) in self.list_open_trees(spec) {
            let candidates = draw_candidates(spec, self, number);
            let mut discounts = GainDiscounts::new(spec, iteration, level + 1);
            let direction = |own: &Candidate| constraints.find_direction(own.column, own.value);
            let directions: Vec<i8> = candidates.iter().map(direction).collect();
            for node in nodes {
                let mut of_column = |own: &[Candidate]| {
                    let steps = -discounts.draw().map_or(0, log_steps);
                    core::iter::repeat_n(
                        u16::try_from(steps).map_or(MOST_DISCOUNT, |own| own.min(MOST_DISCOUNT)),
                        own.len(),
                    )
                };
                // Each level of a category competes like a column of its own.
                let columns = candidates.chunk_by(|a, b| a.column == b.column && !a.is_level);
                let mut discounts = Vec::from_iter(columns.flat_map(&mut of_column));
                // With noise, the room that no candidate fills could win.
                discounts.resize(discounts.len().max(room), MOST_DISCOUNT);
                hints.push(NodeHints {
                    is_root: node == 0,
                    is_known: spec.knows_value_at(level),
                    gamma_shift,
                    discounts,
                    directions: directions.clone(),
                });
            }
        }
        hints
    }

    /// Returns the result of a search, computed in the clear from the sum of all uploads. Nodes beyond the list of `noise`
    /// have none.
    #[doc(hidden)]
    #[must_use]
    pub fn reveal(&self, spec: &BoostSpec, sum: &[i64], noise: &[NodeNoise]) -> Vec<i64> {
        let rule = spec.split_rule(self.count_dropped_bits(spec));
        let width = rule.count_node_words(spec.count_candidates());
        let size = |words: u64| usize::try_from(words).unwrap_or(0);
        let (nodes, open) =
            sum.split_at(sum.len().saturating_sub(size(spec.count_open(self.round))));
        let (mut noise, none) = (noise.iter(), NodeNoise::default());
        let decide = |(node, hints): (_, NodeHints)| {
            rule.decide_vartime(node, &hints, noise.next().unwrap_or(&none)).cast_signed()
        };
        let mut words: Vec<i64> =
            nodes.chunks_exact(width).zip(self.list_hints(spec)).map(decide).collect();
        words.resize(size(spec.count_searched_nodes(self.round)), 0);
        [words.as_slice(), open].concat()
    }

    /// Returns the next state of sealed trees. `sum` is a result, or for a reference the whole sum.
    pub(super) fn grow_sealed(
        &self,
        spec: &BoostSpec,
        sum: &OpenedSum,
    ) -> Result<Self, ModelError> {
        let (rows, body) = (sum.rows, sum.body.as_slice());
        let (nodes, open) = (spec.count_searched_nodes(self.round), spec.count_open(self.round));
        let got = body.len() as u64;
        if nodes > 0 && got == spec.count_histogram_words(self.round) + open {
            return self.grow_sealed(spec, &OpenedSum { rows, body: self.reveal(spec, body, &[]) });
        } else if got != nodes + open {
            return Err(ModelError::Length { expected: nodes + open, got });
        }
        let mut next = Self { round: self.round.saturating_add(1), ..self.clone() };
        if rows > 0 {
            next.fit_unit(spec, rows);
        }
        if let BoostStep::Sketch | BoostStep::Cells = spec.step(self.round).0 {
            noisy_bins::refine(spec, &mut next, body);
        } else if self.counts_table(spec) {
            // A state that comes back ends the job.
            return Ok(if next.round < spec.rounds() { self.clone() } else { next });
        } else {
            let bits = self.count_dropped_bits(spec);
            let (rule, candidates) = (spec.split_rule(bits), spec.count_candidates());
            // A job without sketches searches its first roots before it knows its rows. If their sums may have overflowed, they stay empty.
            let is_sound = next.count_dropped_bits(spec) <= bits;
            let words = body.iter().map(|word| if is_sound { word.cast_unsigned() } else { 0 });
            let mut decisions = words.map(|word| rule.read_decision(candidates, word));
            if spec.compares_loss_in(self.round) {
                let has_fallen = decisions.next().is_some_and(|change| change.values[0] > 0.0);
                if !next.judge_sealed(spec, self.grown(spec).0.len(), has_fallen) {
                    next.trees = self.grown(spec).0.to_vec();
                    next.open.clear();
                    return Ok(next);
                }
            }
            next.open.clear();
            let mut open = self.list_open_trees(spec).into_iter().peekable();
            let constraints = Constraints::new(spec, &self.cuts);
            for iteration in spec.growing(self.round) {
                let known = next.open.len();
                while let Some((number, place, nodes)) =
                    open.next_if(|(_, (own, _), _)| *own == iteration)
                {
                    let candidates = draw_candidates(spec, self, number);
                    for (node, found) in nodes.into_iter().zip(&mut decisions) {
                        let winner = found.winner.and_then(|winner| candidates.get(winner));
                        next.split_sealed(spec, (number, node), place, (winner, found.values))?;
                        let tree = next.trees.get_mut(number).ok_or(ModelError::NotASum)?;
                        constraints.restrain_children(tree, node);
                    }
                }
                if next.open.len() == known
                    && self.round + 1 < spec.first_round(iteration) + spec.depth
                {
                    next.keep_growing(spec, iteration);
                }
            }
        }
        next.begin(spec);
        Ok(next)
    }

    /// Notes whether the first `trees` are the best so far, and returns whether the training goes on.
    fn judge_sealed(&mut self, spec: &BoostSpec, trees: usize, has_fallen: bool) -> bool {
        let trees = u32::try_from(trees / spec.outputs()).unwrap_or(u32::MAX);
        let best = self.best.filter(|_| !has_fallen).map_or(trees, |best| best.trees);
        self.best = Some(BestTrees { trees: best, loss: 0, rows: 0 });
        trees.saturating_sub(best) < spec.patience
    }

    /// Gives a node its split and its children, as [`SplitRule::make_child`](super::splits::SplitRule::make_child) does.
    fn split_sealed(
        &mut self,
        spec: &BoostSpec,
        (number, node): (usize, u32),
        (iteration, level): (u32, u32),
        (winner, steps): (Option<&Candidate>, [f64; 3]),
    ) -> Result<(), ModelError> {
        let (reach, pace) = (self.find_reach(spec), self.find_pace(spec, iteration));
        let tree = self.trees.get_mut(number).ok_or(ModelError::NotASum)?;
        let first = u32::try_from(tree.nodes.len()).map_err(|_| ModelError::NotASum)?;
        let found = tree.nodes.get_mut(node as usize).ok_or(ModelError::NotASum)?;
        let [mut own, left, right] = steps.map(|step| pace * spec.scale_step(reach * step));
        if spec.knows_value_at(level) {
            own = to_value(core::mem::take(&mut found.hessian));
        }
        if node == 0 {
            found.leaf = round_leaf(own);
        }
        let Some(&Candidate { column, value, missing_left, .. }) = winner else { return Ok(()) };
        found.split = Some(BoostSplit { column, value, missing_left, first });
        let (parent, share) = (to_value(found.leaf), spec.share_of_level(iteration, level + 1));
        let keeps_step = level + 1 < spec.depth && spec.knows_value_at(level + 1);
        let child = |step: f64| BoostNode {
            leaf: round_leaf(parent + share * (step - own)),
            hessian: if keeps_step { round_leaf(step) } else { 0 },
            split: None,
        };
        tree.nodes.extend([left, right].map(child));
        if level + 1 < spec.depth {
            let number = u32::try_from(number).map_err(|_| ModelError::NotASum)?;
            self.open.extend([(number, first), (number, first + 1)]);
        }
        Ok(())
    }
}
