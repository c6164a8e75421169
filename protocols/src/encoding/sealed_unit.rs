//! Implements where sealed trees keep the unit of their sums: in two fields that only exact trees
//! need.

use crate::workload::{Boost, BoostSpec};

impl BoostSpec {
    /// Returns the most low bits that a party drops from the sums of sealed trees.
    pub(crate) const fn most_dropped_bits(&self) -> u8 {
        self.pair_bits
    }

    /// Returns sealed trees whose parties drop at most so many low bits.
    pub(crate) fn with_most_dropped_bits(self, bits: u8) -> Self {
        Self { pair_bits: bits, ..self }
    }
}

impl Boost {
    /// Returns the low bits that parties drop, if the rows need more than the fewest.
    pub(crate) const fn find_unit(&self) -> Option<i64> {
        if let [bits] = self.parents.as_slice() { Some(*bits) } else { None }
    }

    /// Returns whether the state holds histograms of exact trees. These have more than one word.
    pub(crate) const fn holds_histograms(&self) -> bool {
        self.parents.len() > 1
    }

    /// Stores the answer of [`Self::find_unit`], and drops any histograms.
    pub(crate) fn set_unit(&mut self, bits: Option<i64>) {
        self.parents = Vec::from_iter(bits);
    }
}
