//! Implements the checks W19 and W20: a kept forest's terms and limits hold across all its jobs.

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::QueryLimits;
use crate::encoding::kept_forest::{ForestId, PaymentsKind};
use crate::job::Manifest;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::workload::Workload;

/// What every job of a forest repeats. Parties and authorities count by name, so that keys can rotate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ForestTerms {
    network: Name,
    banks: Vec<Name>,
    /// Only the authority with the tally, because scoring jobs name no other.
    authorities: Vec<Name>,
    class_bits: u16,
    quorum: u32,
    k_min: u32,
    colluders: u32,
    threshold: u32,
    queries: QueryLimits,
}

impl ForestTerms {
    fn of(manifest: &Manifest) -> Option<Self> {
        let Workload::Payments(spec) = &manifest.workload else { return None };
        let banks = spec.banks.iter().filter(|bank| Some(*bank) != spec.find_key_holder());
        Some(Self {
            network: spec.network.clone(),
            banks: banks.cloned().collect(),
            authorities: Vec::from_iter(manifest.authorities.first().map(|key| key.name.clone())),
            class_bits: spec.class_bits,
            quorum: manifest.quorum,
            k_min: manifest.k_min,
            colluders: manifest.colluders,
            threshold: manifest.threshold?.threshold,
            queries: spec.queries,
        })
    }
}

/// A bank's notice to the authority that it has retired a forest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForestRetired {
    /// The forest's training.
    pub training: Hash,
    /// The bank that signs.
    pub bank: Name,
}
crate::postcard_body!(ForestRetired, "quorate/pv-retired/1");

/// One role's record of a kept forest. The count of each account is stored beside it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForestLedger {
    training: Hash,
    terms: ForestTerms,
    has_noise: bool,
    is_retired: bool,
    /// The sides of payments so far: two for each payment at the network and the authority.
    sides: u64,
    window: u64,
    in_window: u64,
}

impl ForestLedger {
    /// Returns the forest that a job keeps or uses.
    #[must_use]
    pub fn identify(manifest: &Manifest) -> Option<ForestId> {
        let Workload::Payments(spec) = &manifest.workload else { return None };
        match spec.kind() {
            PaymentsKind::Once => None,
            PaymentsKind::Training => Some(manifest.hash().into()),
            PaymentsKind::Scoring(forest) => Some(forest),
        }
    }

    /// Returns an empty ledger, if the job trains a forest that it keeps.
    #[must_use]
    pub fn open(manifest: &Manifest) -> Option<Self> {
        Self::identify(manifest).filter(|_| !manifest.scores_payments())?;
        Some(Self {
            training: manifest.hash(),
            terms: ForestTerms::of(manifest)?,
            has_noise: manifest.privacy.noise().is_some(),
            is_retired: false,
            sides: 0,
            window: 0,
            in_window: 0,
        })
    }

    /// W19: checks a job against the `ledger` that a role has of its forest.
    ///
    /// # Errors
    /// [`Code::BelowMinima`] with the reason.
    pub fn admit(
        ledger: Option<&Self>,
        manifest: &Manifest,
        requires_noise: bool,
    ) -> Result<(), Rejection> {
        let Some(forest) = Self::identify(manifest) else { return Ok(()) };
        let why = match ledger {
            None if !manifest.scores_payments() => return Ok(()),
            None => "was not trained with this store; use that of its training, or train again",
            Some(ledger) if ledger.is_retired => "is retired; train again",
            Some(ledger) if !ledger.has_terms_of(manifest) => {
                "has other parties, thresholds or limits; use `quorate job create --predict`"
            }
            Some(ledger) if requires_noise && !ledger.has_noise => {
                "was trained without noise, which is required here; train again without --exact"
            }
            Some(_) => return Ok(()),
        };
        Err(Rejection::new(Code::BelowMinima, format!("the forest {forest} {why}")))
    }

    fn has_terms_of(&self, manifest: &Manifest) -> bool {
        let (Workload::Payments(spec), Some(mut terms)) =
            (&manifest.workload, ForestTerms::of(manifest))
        else {
            return false;
        };
        // Such a job's total is the part of the forest's that it reserves.
        if spec.find_key_holder().is_some() {
            terms.queries.total = self.terms.queries.total;
        }
        terms == self.terms && (spec.only_scores() || manifest.hash() == self.training)
    }

    /// Returns the id of the forest's training.
    #[must_use]
    pub const fn training(&self) -> Hash {
        self.training
    }

    /// Returns the authority that keeps the forest's tally.
    #[must_use]
    pub fn find_authority(&self) -> Option<&Name> {
        self.terms.authorities.first()
    }

    /// Returns whether a party is one of the forest's banks.
    #[must_use]
    pub fn has_bank(&self, party: &Name) -> bool {
        self.terms.banks.contains(party)
    }

    /// Returns whether this role has retired the forest.
    #[must_use]
    pub const fn is_retired(&self) -> bool {
        self.is_retired
    }

    /// Returns the limits of the forest's whole life.
    #[must_use]
    pub const fn limits(&self) -> QueryLimits {
        self.terms.queries
    }

    /// Returns how many more payments the network may query.
    #[must_use]
    pub const fn count_payments_left(&self) -> u64 {
        self.terms.queries.total.saturating_sub(self.sides / 2)
    }

    /// Ends all queries for good, and returns whether any were still allowed.
    pub const fn retire(&mut self) -> bool {
        !core::mem::replace(&mut self.is_retired, true)
    }

    /// W20 at a party: adds `sides` selections, after which the busiest of their accounts has been
    /// queried `most` times.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`].
    pub fn book_sides(&mut self, sides: u64, most: u32) -> Result<(), Rejection> {
        let sides = self.sides.saturating_add(sides);
        let why = if self.is_retired {
            "the forest is retired"
        } else if sides > self.terms.queries.total.saturating_mul(2) {
            "the forest has reached its limit of queried payments"
        } else if most > self.terms.queries.per_account {
            "an account has reached the forest's query limit"
        } else {
            self.sides = sides;
            return Ok(());
        };
        Err(Rejection::new(Code::BudgetSpent, why))
    }

    /// W20 at the authority: adds `payments` that may be decrypted.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`], or [`Code::RateLimited`] until the next window.
    pub fn book_payments(&mut self, payments: u64, now_ms: u64) -> Result<(), Rejection> {
        let (mut next, limits) = (self.clone(), self.terms.queries);
        next.book_sides(payments.saturating_mul(2), 0)?;
        let window = now_ms.checked_div(limits.window_ms).unwrap_or(0);
        // A clock that goes back opens no new window.
        if window > next.window {
            (next.window, next.in_window) = (window, 0);
        }
        next.in_window = next.in_window.saturating_add(payments);
        if next.in_window > u64::from(limits.per_window) {
            return Err(Rejection::new(Code::RateLimited, "ask again in the next window"));
        }
        *self = next;
        Ok(())
    }
}
