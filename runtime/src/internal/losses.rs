//! What an authority says about the sums and charges that it lacks.

use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};

/// An operator's acceptance that jobs are forgotten.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedLoss {
    /// Stays the same when another authority takes the acceptance over.
    pub id: u64,
    /// When it was accepted, by the clock of whoever holds this value, in milliseconds since 1970.
    pub at_ms: u64,
    /// Which jobs it is about.
    pub scope: LossScope,
}

/// The jobs whose loss an operator has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossScope {
    /// Those that a restored authority had approved with its earlier keys.
    Restore {
        /// The authority.
        authority: Name,
        /// The epoch of the keys that it got in the recovery.
        epoch: u32,
    },
    /// All that began before the acceptance, which a successor had no source for.
    Succession,
}

/// The answer of `GET /v1/authority/losses`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LossReport {
    /// The authority's clock.
    pub now_ms: u64,
    /// Whether it rejects jobs over tables, because its operator has yet to decide about missing sums.
    pub is_closed: bool,
    /// The time from which it has every sum of the deployment. Until its first party enrols, that is now.
    pub knows_since_ms: u64,
    /// The time before which it has the sums of jobs with all authorities, but perhaps not their ids. Version 0.8.0 kept none in a
    /// recovery.
    pub unlisted_before_ms: Option<u64>,
    /// Its operator's acceptances, and those of its sources.
    pub accepted: Vec<AcceptedLoss>,
}

impl LossReport {
    /// Returns whether a party has ever enrolled at the authority.
    #[must_use]
    pub const fn has_had_parties(&self) -> bool {
        self.knows_since_ms < self.now_ms
    }

    /// Converts the times to a clock that shows `now_ms`, so that no two clocks need agree.
    #[must_use]
    pub fn to_clock(mut self, now_ms: u64) -> Self {
        let their_now_ms = self.now_ms;
        let convert = |at_ms: u64| now_ms.saturating_sub(their_now_ms.saturating_sub(at_ms));
        // The time 0 means "always" on every clock.
        if self.knows_since_ms > 0 {
            self.knows_since_ms = convert(self.knows_since_ms);
        }
        self.unlisted_before_ms = self.unlisted_before_ms.map(convert);
        for loss in &mut self.accepted {
            loss.at_ms = convert(loss.at_ms);
        }
        Self { now_ms, ..self }
    }
}
