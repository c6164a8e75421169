//! Implements the numbers that a share of the nodes' words puts into a circuit.

use super::circuit::{BONUS_BITS, Number};
use super::lanes::{Wiped, transpose};
use super::noise::{NoiseLots, TERMS, VALUES};
use super::rule::{MOST_DISCOUNT, NodeHints, SplitRule};
use super::{SearchRule, SearchShape, private};

impl SearchShape {
    /// Returns the length of all nodes' encoded hints.
    #[must_use]
    pub const fn count_hint_bytes(&self) -> usize {
        match self.rule {
            SearchRule::Gain(_) => 2 * self.nodes * (1 + self.candidates),
            SearchRule::Private(_) => 0,
        }
    }

    /// Returns the hints as the circuit reads them: two bytes for each node, and then two for each
    /// of its candidates. Missing hints are the default.
    #[must_use]
    pub fn encode_hints(&self, hints: &[NodeHints]) -> Vec<u8> {
        let (mut bytes, none) = (vec![0; self.count_hint_bytes()], NodeHints::default());
        let nodes = bytes.as_chunks_mut::<2>().0.chunks_mut(1 + self.candidates);
        for (node, own) in nodes.zip(hints.iter().chain(core::iter::repeat(&none))) {
            let flags = u16::from(own.is_root) | u16::from(own.is_known) << 1;
            node[0] = (flags | own.gamma_shift << 2).to_le_bytes();
            for (number, candidate) in node[1..].iter_mut().enumerate() {
                let discount = own.discounts.get(number).copied().unwrap_or(0);
                let [rises, falls] = [1, -1]
                    .map(|direction| u16::from(own.directions.get(number) == Some(&direction)));
                let bonus = MOST_DISCOUNT.saturating_sub(discount);
                *candidate = (bonus | (rises | falls << 1) << BONUS_BITS).to_le_bytes();
            }
        }
        bytes
    }
}

/// One additive share of the words of a part's nodes.
pub(super) struct NodeWords<'a> {
    pub(super) shape: SearchShape,
    pub(super) words: &'a [u64],
    /// What this share adds to each word before the choice, or nothing.
    pub(super) noise: &'a [i64],
    /// Whether this share takes the public numbers.
    pub(super) is_lead: bool,
    /// The encoded hints, if this share takes them.
    pub(super) hints: &'a [u8],
}

impl NodeWords<'_> {
    /// Returns this share of a `word` plus a public number.
    const fn add_public(&self, word: u64, public: i64) -> u64 {
        if self.is_lead { word.wrapping_add_signed(public) } else { word }
    }

    /// Returns the node and the candidate of a lane.
    #[expect(clippy::cast_possible_truncation, reason = "a part has at most 2^16 lanes")]
    const fn locate(&self, lane: usize) -> (usize, usize) {
        // Dividing 64 bits takes several times as long on some processors.
        let (lane, nodes) = (lane as u32, self.shape.nodes as u32);
        ((lane % nodes) as usize, (lane / nodes) as usize)
    }

    const fn place_of_node(&self, node: usize) -> usize {
        node * self.shape.rule.count_node_words(self.shape.candidates)
    }

    const fn place_of_candidate(&self, lane: usize) -> usize {
        let (node, candidate) = self.locate(lane);
        self.place_of_node(node) + self.shape.rule.count_node_words(candidate)
    }

    /// Returns a word with its noise.
    fn read(&self, place: usize) -> u64 {
        self.words[place].wrapping_add_signed(self.noise.get(place).copied().unwrap_or(0))
    }

    fn of_node(&self, node: usize, at: usize) -> u64 {
        self.read(self.place_of_node(node) + at)
    }

    fn of_candidate(&self, lane: usize, at: usize) -> u64 {
        self.read(self.place_of_candidate(lane) + at)
    }

    fn read_hint(&self, node: usize, at: usize) -> u64 {
        let hint = self.hints.as_chunks().0.get(node * (1 + self.shape.candidates) + at);
        hint.map_or(0, |hint| u16::from_le_bytes(*hint).into())
    }

    /// Returns G and T.
    pub(super) fn find_node_factors(&self, rule: &SplitRule, node: usize) -> [u64; 2] {
        [self.of_node(node, 0), self.add_public(self.of_node(node, 1), 2 * rule.choice_l2())]
    }

    /// Returns GL and a.
    pub(super) fn find_lane_factors(&self, rule: &SplitRule, lane: usize) -> [u64; 2] {
        [self.of_candidate(lane, 0), self.add_public(self.of_candidate(lane, 1), rule.choice_l2())]
    }

    /// Returns the planes of each of the circuit's numbers, given this share of each lane's D.
    pub(super) fn slice(&self, apart: impl Fn(usize) -> u64, lots: &NoiseLots) -> Vec<Wiped> {
        let SearchShape { rule, nodes, candidates } = self.shape;
        let lanes = nodes * candidates;
        let SearchRule::Gain(rule) = rule else {
            let score = |(node, candidate)| self.words[node * candidates + candidate];
            let noise = |(node, candidate)| lots.get(node, candidate).into();
            return vec![
                transpose(lanes, |lane| self.add_public(score(self.locate(lane)), private::OFFSET)),
                transpose(lanes, |lane| noise(self.locate(lane))),
            ];
        };
        let plus_l2 = |word| self.add_public(word, rule.choice_l2());
        let right =
            |lane| self.of_node(self.locate(lane).0, 1).wrapping_sub(self.of_candidate(lane, 1));
        let slice = |number| match number {
            Number::Gradient => transpose(nodes, |node| self.of_node(node, 0)),
            Number::Curvature => transpose(nodes, |node| plus_l2(self.of_node(node, 1))),
            Number::Total => transpose(nodes, |node| self.find_node_factors(&rule, node)[1]),
            Number::NodeHints => transpose(nodes, |node| self.read_hint(node, 0)),
            Number::Apart => transpose(lanes, &apart),
            Number::LeftCurvature => transpose(lanes, |lane| plus_l2(self.of_candidate(lane, 1))),
            Number::RightCurvature => transpose(lanes, |lane| plus_l2(right(lane))),
            Number::ExactGradient => transpose(nodes, |node| self.words[self.place_of_node(node)]),
            Number::LeftGradient => {
                transpose(lanes, |lane| self.words[self.place_of_candidate(lane)])
            }
            Number::Rows if rule.sum_noise.is_some() => Wiped::default(),
            Number::Rows => transpose(lanes, |lane| {
                self.add_public(self.of_candidate(lane, 2), rule.row_offset())
            }),
            Number::Hints if self.hints.is_empty() => Wiped::default(),
            Number::Hints => transpose(lanes, |lane| {
                let (node, candidate) = self.locate(lane);
                self.read_hint(node, 1 + candidate)
            }),
        };
        let of_term = |term| {
            let lot = |(node, value)| lots.get(node, value * TERMS + term).into();
            transpose(VALUES * nodes, |lane| lot(self.locate(lane)))
        };
        let terms = if rule.noise_bits > 0 { TERMS } else { 0 };
        Number::ALL.into_iter().map(slice).chain((0..terms).map(of_term)).collect()
    }
}
