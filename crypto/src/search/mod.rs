//! Implements the search for the best split of tree nodes on secret shares: its two rules, their
//! circuits, and the servers that evaluate them. `docs/spec/sealed.md` is the specification.
//!
//! The servers of the [`checked`] search prove their messages to each other.
//!
//! Only Quorate's own crates may use this module; it can change in any release.
#![expect(
    clippy::indexing_slicing,
    reason = "indices come from our own circuit, never from a peer"
)]

pub mod checked;
mod circuit;
mod fractions;
mod gates;
mod gaussian;
mod gumbel;
mod inputs;
mod lanes;
mod noise;
pub mod private;
mod rule;
mod secrets;

#[cfg(test)]
mod tests;

use core::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

pub use gaussian::derive_gaussians;
pub use noise::{MOST_NOISE_BITS, NodeNoise, NoiseLots, SumNoise};
pub use rule::{MOST_DISCOUNT, NodeDecision, NodeHints, SplitRule, log_steps, read_winner};
pub use secrets::{RunSecret, SEAL_BYTES, SecretUse, expand_words};

/// A message or a dealing has the wrong length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a message of the search has the wrong length")]
pub struct MalformedStep;

/// Most nodes and candidates that are searched together. A step then stays below 4 MiB.
const PART_LANES: usize = 1 << 16;

/// How a search chooses among the candidates of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchRule {
    /// By the largest gain.
    Gain(SplitRule),
    /// By the exponential mechanism.
    Private(private::GumbelRule),
}

impl SearchRule {
    /// Returns the number of words of a node with so many candidates.
    #[must_use]
    pub const fn count_node_words(&self, candidates: usize) -> usize {
        match self {
            Self::Gain(rule) => rule.count_node_words(candidates),
            Self::Private(_) => candidates,
        }
    }

    const fn find_sum_noise(&self) -> Option<SumNoise> {
        match self {
            Self::Gain(rule) => rule.sum_noise,
            Self::Private(_) => None,
        }
    }

    /// Returns whether the shares put in lots.
    const fn has_lots(&self) -> bool {
        !matches!(self, Self::Gain(SplitRule { noise_bits: 0, .. }))
    }
}

/// The public parameters of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchShape {
    pub rule: SearchRule,
    pub nodes: usize,
    /// Candidates of each node, at least 1, or 2 for [`SearchRule::Private`].
    pub candidates: usize,
}

impl SearchShape {
    /// Returns the number of words to which each share adds noise.
    const fn count_noisy_words(&self) -> usize {
        match self.rule.find_sum_noise() {
            Some(_) => self.nodes * self.rule.count_node_words(self.candidates),
            None => 0,
        }
    }

    /// Returns the circuit for inputs of three additive shares.
    fn build(&self) -> gates::Circuit {
        let empty = gates::Circuit::new();
        match self.rule {
            SearchRule::Gain(rule) => circuit::build(&rule, empty, self.nodes, self.candidates),
            SearchRule::Private(rule) => private::build(rule, empty, self.nodes, self.candidates),
        }
    }

    /// Returns the circuit of the checked search. The newest few are kept, because shapes recur from round to round.
    fn find_checked_circuit(&self) -> Arc<gates::Circuit> {
        const KEPT: usize = 6;
        static NEWEST: Mutex<Vec<(SearchShape, Arc<gates::Circuit>)>> = Mutex::new(Vec::new());
        let lock = || NEWEST.lock().unwrap_or_else(PoisonError::into_inner);
        let known = lock().extract_if(.., |(shape, _)| shape == self).next();
        let circuit = known.map_or_else(|| Arc::new(self.build()), |(_, circuit)| circuit);
        let mut newest = lock();
        newest.truncate(KEPT - 1);
        newest.insert(0, (*self, Arc::clone(&circuit)));
        circuit
    }

    /// Returns the nodes of a part. The parts run one after another, which bounds messages and memory.
    #[must_use]
    pub fn part(&self, number: u32) -> Option<Range<usize>> {
        let most = (PART_LANES / (self.candidates + 1)).max(1);
        let start = most.checked_mul(number as usize).filter(|start| *start < self.nodes)?;
        Some(start..self.nodes.min(start + most))
    }
}
