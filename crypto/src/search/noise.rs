//! Implements the noise in the values that a search opens.
//!
//! Each share puts in random *lots*, and the circuit adds up their XORs. A server's two shares
//! thus say nothing about the noise, and cannot make it smaller. The sum of eight uniform numbers
//! is close to a Gaussian (Irwin, Biometrika 1927), and needs only adders.

use zeroize::Zeroizing;

use super::fractions::FractionStream;
use super::gumbel::find_gumbel;
use super::private::GumbelRule;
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

/// One share's lots for the nodes of a part.
#[derive(Clone, Default)]
pub struct NoiseLots {
    bytes: Zeroizing<Vec<u8>>,
    /// Lots of a node, each of four bytes.
    width: usize,
}

impl NoiseLots {
    /// Derives the lots of so many `nodes`. Those of the first `spared` nodes are 0, so that these
    /// get no noise if all shares spare them.
    #[must_use]
    pub fn derive(seed: &Secret<[u8; 32]>, nodes: usize, spared: usize) -> Self {
        let width = TERMS * VALUES;
        let mut bytes = Zeroizing::new(vec![0; 4 * nodes * width]);
        Keystream::new(PadSuite::Aes256Ctr, seed.expose())
            .write(&mut bytes[4 * spared.min(nodes) * width..])
            .unwrap_or_else(|_| unreachable!("a round has far fewer than 2^31 nodes"));
        Self { bytes, width }
    }

    /// Derives the Gumbel noise of each candidate of so many `nodes`.
    #[must_use]
    pub fn derive_gumbels(
        seed: &Secret<[u8; 32]>,
        rule: GumbelRule,
        (nodes, candidates): (usize, usize),
    ) -> Self {
        let mut stream = FractionStream::new(seed);
        let mut bytes = Zeroizing::new(vec![0; 4 * nodes * candidates]);
        bytes.as_chunks_mut().0.fill_with(|| find_gumbel(rule, stream.draw()).to_le_bytes());
        Self { bytes, width: candidates }
    }

    pub(super) fn count_nodes(&self) -> usize {
        self.bytes.len().checked_div(4 * self.width).unwrap_or(0)
    }

    pub(super) fn get(&self, node: usize, lot: usize) -> u32 {
        u32::from_le_bytes(self.bytes.as_chunks().0[node * self.width + lot])
    }

    /// Returns the sum of all shares' Gumbel noise, node by node. Only a reference has all shares.
    #[must_use]
    pub fn add_gumbels(all: &[Self; 3]) -> Vec<u64> {
        let sum = |lot| all.iter().map(|own| u64::from(own.get(0, lot))).sum();
        (0..all[0].bytes.len() / 4).map(sum).collect()
    }

    /// Returns the noise of each node that the lots of all shares give, if a uniform number has so
    /// many `bits`.
    #[must_use]
    pub fn combine(all: &[Self; 3], bits: u32) -> Vec<NodeNoise> {
        let of_value = |node, value| {
            let term = |term| {
                let lot = all.iter().fold(0, |lot, own| lot ^ own.get(node, value * TERMS + term));
                (i64::from(lot) % (1 << bits)) * if term % 2 == 0 { 1 } else { -1 }
            };
            (0..TERMS).map(term).sum()
        };
        let nodes = 0..all[0].count_nodes();
        nodes.map(|node| core::array::from_fn(|value| of_value(node, value))).collect()
    }
}
