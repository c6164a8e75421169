//! Derives the protection of a job from its manifest. `SECURITY.md` has the table.

use core::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::manifest::Manifest;
use crate::policy::Unit;
use crate::workload::{LabelPrivacy, Workload};

/// What protects a party's data in a job from the other members.
///
/// Only `Private` needs no word from the job's creator and no consent from each owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Protection {
    /// Differential privacy against all other members together.
    Private,
    /// Differential privacy that rests on the noise of other parties.
    SharedNoise,
    /// Trees whose sums no server sees.
    Sealed,
    /// Results without noise.
    Exact,
    /// Sums and averages of vectors.
    Vectors,
    /// Models over the columns of different parties.
    Vertical,
    /// Models over a network's payments and the banks' accounts.
    Payments,
}

impl Protection {
    /// Returns the protection of a workload. With `is_whole`, each party adds the whole noise and verifies the totals.
    #[doc(hidden)]
    #[must_use]
    pub fn derive(workload: &Workload, has_noise: bool, is_whole: bool) -> Self {
        match workload {
            Workload::Vertical(_) => Self::Vertical,
            Workload::Payments(_) => Self::Payments,
            _ if workload.vector_len().is_some() => Self::Vectors,
            _ if workload.has_private_trees() => Self::Private,
            _ if workload.is_sealed() => Self::Sealed,
            _ if !has_noise => Self::Exact,
            _ if is_whole => Self::Private,
            _ => Self::SharedNoise,
        }
    }

    /// Returns the flag with which an owner consents.
    #[must_use]
    pub const fn flag(self) -> &'static str {
        match self {
            Self::Private => "--private",
            Self::SharedNoise => "--shared-noise",
            Self::Sealed => "--sealed",
            Self::Exact => "--exact",
            Self::Vectors => "--vectors",
            Self::Vertical => "--vertical",
            Self::Payments => "--payments",
        }
    }

    /// Returns what an owner accepts, as a clause.
    #[must_use]
    pub const fn describe_risk(self) -> &'static str {
        match self {
            Self::Private => {
                "all other members together learn no more about a row than epsilon allows"
            }
            Self::SharedNoise => {
                "epsilon holds only if few members collude, and with secagg-plus, elgamal or paillier the \
                 aggregator is trusted for the result"
            }
            Self::Sealed => "a member who invents rows can test a known row and rebuild frauds",
            Self::Exact => "results can show single rows",
            Self::Vectors => {
                "the others see the total, and with secagg-plus, elgamal or paillier the aggregator is \
                 trusted for it"
            }
            Self::Vertical => {
                "the label holder sees scores, which can be nearly a column, and all roles are trusted \
                 to follow the protocol"
            }
            Self::Payments => {
                "the network can learn the flag of an account that it asks about, because nobody can \
                 check that it asks only for alerts"
            }
        }
    }

    /// Returns the flag of a weaker protection together with what it reveals, for a message that advises it.
    #[must_use]
    pub fn advise(self) -> String {
        format!("{}, with which {}", self.flag(), self.describe_risk())
    }
}

impl fmt::Display for Protection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.flag().trim_start_matches('-').replace('-', " "))
    }
}

impl Manifest {
    /// The `version` of a job over tables in which each party adds the whole noise.
    #[doc(hidden)]
    pub const WHOLE_NOISE_VERSION: u16 = 10;

    /// Returns whether the job is marked so that each party adds the whole noise.
    pub(super) fn has_whole_noise(&self) -> bool {
        self.version == Self::WHOLE_NOISE_VERSION
            && self.workload.schema().is_some()
            && self.noise_of_parties().is_some()
    }

    /// Returns how many parties' shares make up the noise on which a round's epsilon rests.
    #[must_use]
    pub fn count_noise_shares(&self) -> u32 {
        if self.has_whole_noise() { 1 } else { self.noise_divisor().max(1) }
    }

    /// Returns the job's protection.
    ///
    /// # Security
    /// A scheme without tags is never private: the aggregator could give each party another model, and so aim later rounds.
    #[must_use]
    pub fn protection(&self) -> Protection {
        let is_whole = self.count_noise_shares() == 1 && self.allows_tags();
        Protection::derive(&self.workload, self.privacy.noise().is_some(), is_whole)
    }

    /// Returns the job's protection, and then `Exact` if it also opens labels, counts or scores without noise.
    #[must_use]
    pub fn list_protections(&self) -> Vec<Protection> {
        let is_also_exact = match &self.workload {
            Workload::Vertical(spec) => spec.needs_target() && spec.labels == LabelPrivacy::Visible,
            Workload::Payments(spec) => {
                let has_exact_counts = !spec.only_scores() && self.privacy.noise().is_none();
                has_exact_counts || self.reveals_payment_scores()
            }
            _ => false,
        };
        let mut protections = vec![self.protection()];
        protections.extend(is_also_exact.then_some(Protection::Exact));
        protections
    }

    /// Returns the job's protection, its epsilon, and what it reveals, in one line.
    #[must_use]
    pub fn describe_protection(&self) -> String {
        let protections = self.list_protections();
        let names = Vec::from_iter(protections.iter().map(Protection::to_string));
        let risks = Vec::from_iter(protections.iter().map(|protection| protection.describe_risk()));
        let is_scoring = matches!(&self.workload, Workload::Vertical(spec) if !spec.needs_target());
        // The creator only declares how much a row adds to a vector.
        let is_declared = self.protection() == Protection::Vectors
            && self.privacy.noise().is_some_and(|noise| noise.unit == Unit::Record);
        let epsilon = match self.epsilon_for_owner().filter(|_| !is_scoring && !is_declared) {
            Some((epsilon, _)) => format!(", with epsilon {}", (epsilon * 100.0).round() / 100.0),
            None => String::new(),
        };
        format!("{}{epsilon}: {}", names.join(" and "), risks.join("; "))
    }
}
