//! Implements sums and means of vectors whose parts have names, such as the arrays of a model.
//!
//! Every party sorts the parts by name. Released parties would send them unsorted and corrupt the result. They cannot decode
//! these variants of [`Workload`], so they never join such a job.
//!
//! Without noise, the vector is followed by the bits of a hash of its names and shapes, each multiplied by the party's rows. A
//! plain vector has the hash 0. If all hashes are equal, the sum of each bit is 0 or the total of the rows.

use serde::{Deserialize, Serialize};

use super::{
    AverageSpec, Facts, JobTerms, MAX_DIM, ModelError, ModelState, SumSpec, Summed, Workload,
    WorkloadError, within,
};
use crate::payload::{OpenedSum, PayloadKind, PayloadSpec};
use crate::policy::NoiseSpec;

/// A sum or an average in which the parties match the parts of their vectors by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ByName<T> {
    /// Settings of the sum or the average.
    pub workload: T,
    /// Whether the parties compare their names and shapes. Noise would hide the result of the comparison.
    pub compares_layouts: bool,
}

impl<T> ByName<T> {
    /// Returns the settings of an exact job.
    pub const fn new(workload: T) -> Self {
        Self { workload, compares_layouts: true }
    }

    const fn layout_words(&self) -> u64 {
        if self.compares_layouts { u32::BITS as u64 } else { 0 }
    }
}

macro_rules! delegate {
    ($($spec:ty),*) => {$(
        impl ByName<$spec> {
            pub(super) const fn facts(&self) -> Facts<'_> {
                self.workload.facts()
            }

            pub(super) fn check(&self) -> Result<(), WorkloadError> {
                self.workload.check()?;
                within("values of a round", PayloadSpec::exact(self.payload(0)).dim(), 1, MAX_DIM)
            }
        }
    )*};
}

delegate!(SumSpec, AverageSpec);

impl<T: Summed + Copy> Summed for ByName<T>
where
    Workload: From<Self>,
{
    fn payload(&self, round: u32) -> PayloadKind {
        let mut kind = self.workload.payload(round);
        if let PayloadKind::Vector { len, .. } | PayloadKind::Means { len } = &mut kind {
            *len = len.saturating_add(self.layout_words());
        }
        kind
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        self.workload.next(state, round, sum)
    }

    fn moved_by(&self, noise: &NoiseSpec, round: u32) -> f64 {
        self.workload.moved_by(noise, round)
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        let fault =
            self.compares_layouts.then_some("a job with noise cannot compare names and shapes");
        fault.or_else(|| self.workload.noise_fault(noise))
    }

    fn tells(&self) -> String {
        self.workload.tells()
    }

    fn settled(&self, terms: &JobTerms) -> Option<Workload> {
        Some(Self { compares_layouts: !terms.has_noise, ..*self }.into())
    }
}

impl Workload {
    /// Returns whether the parties sort the parts of their vectors by name.
    #[must_use]
    pub const fn matches_names(&self) -> bool {
        matches!(self, Self::SumByName(_) | Self::AverageByName(_))
    }

    /// Returns the number of words after the values of a vector that hold the hash of its names and shapes.
    #[must_use]
    pub const fn layout_words(&self) -> u64 {
        match self {
            Self::SumByName(spec) => spec.layout_words(),
            Self::AverageByName(spec) => spec.layout_words(),
            _ => 0,
        }
    }

    /// Returns the maximum absolute value of a party's value, or `None` unless the workload sums integer vectors.
    #[must_use]
    pub const fn max_abs(&self) -> Option<u64> {
        match self {
            Self::Sum { max_abs, .. } => Some(*max_abs),
            Self::SumByName(spec) => Some(spec.workload.max_abs),
            _ => None,
        }
    }
}
