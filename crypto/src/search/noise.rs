//! Implements the noise in the values that a search opens.
//!
//! Each evaluator puts in random *lots*, and the circuit adds up their XORs. One evaluator's lots
//! thus say nothing about the noise, and cannot make it smaller. The sum of eight uniform numbers
//! is close to a Gaussian (Irwin, Biometrika 1927), and needs only adders.

use zeroize::Zeroizing;

use crate::fe::keystream::Keystream;
use crate::secret::Secret;
use crate::sum::PadSuite;

/// Uniform numbers in the noise of one value. Every second one is subtracted.
pub(super) const TERMS: usize = 8;
/// Values of a node: its own, its left child's and its right child's.
pub(super) const VALUES: usize = 3;
/// Most bits of a uniform number, with which a sum and its noise stay below 2^31.
pub const MOST_NOISE_BITS: u32 = 27;

/// What is added to G of a node, of its left child and of its right child.
pub type NodeNoise = [i64; VALUES];

/// One evaluator's lots for all nodes of a search.
#[derive(Clone, Default)]
pub struct NoiseLots(Zeroizing<Vec<u8>>);

impl NoiseLots {
    const NODE_BYTES: usize = 4 * TERMS * VALUES;

    /// Derives the lots of so many `nodes`. Those of the first `spared` nodes are 0, so that these
    /// get no noise if both evaluators spare them.
    #[must_use]
    pub fn derive(seed: &Secret<[u8; 32]>, nodes: usize, spared: usize) -> Self {
        let mut bytes = Zeroizing::new(vec![0; nodes * Self::NODE_BYTES]);
        Keystream::new(PadSuite::Aes256Ctr, seed.expose())
            .write(&mut bytes[spared.min(nodes) * Self::NODE_BYTES..])
            .unwrap_or_else(|_| unreachable!("a round has far fewer than 2^31 nodes"));
        Self(bytes)
    }

    pub(super) fn count_nodes(&self) -> usize {
        self.0.len() / Self::NODE_BYTES
    }

    pub(super) fn select(&self, nodes: core::ops::Range<usize>) -> Self {
        let bytes = self.0.get(nodes.start * Self::NODE_BYTES..nodes.end * Self::NODE_BYTES);
        Self(Zeroizing::new(bytes.unwrap_or_default().to_vec()))
    }

    pub(super) fn get(&self, node: usize, value: usize, term: usize) -> u32 {
        u32::from_le_bytes(self.0.as_chunks().0[(node * VALUES + value) * TERMS + term])
    }

    /// Returns the noise of each node that these lots and the peer's give, if a uniform number has
    /// so many `bits`. Only a reference has both.
    #[must_use]
    pub fn combine(&self, peer: &Self, bits: u32) -> Vec<NodeNoise> {
        let of_value = |node, value| {
            let term = |term| {
                let lot = self.get(node, value, term) ^ peer.get(node, value, term);
                (i64::from(lot) % (1 << bits)) * if term % 2 == 0 { 1 } else { -1 }
            };
            (0..TERMS).map(term).sum()
        };
        let nodes = 0..self.count_nodes().min(peer.count_nodes());
        nodes.map(|node| core::array::from_fn(|value| of_value(node, value))).collect()
    }
}
