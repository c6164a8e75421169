//! Who stood behind each opened sum, and what it cost.

use quorate_protocols::wire::Name;
use quorate_protocols::workload::Purpose;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The frozen set of contributors to an opened round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FrozenRound {
    /// Round.
    pub round: u32,
    /// The attempt that was opened.
    pub attempt: u16,
    /// Purpose of the sum.
    pub purpose: Purpose,
    /// Members, sorted.
    pub members: Vec<Name>,
}

/// Milliseconds an opened round spent in each phase, by the aggregator's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PhaseMillis {
    /// From the start of the round to the last submission.
    pub collect: u64,
    /// Waiting for stragglers, and freezing the set.
    pub freeze: u64,
    /// Until all prepare votes arrived. If a single authority releases its key at once, until the sum is open.
    pub promise: u64,
    /// Until all functional keys arrived.
    pub key: u64,
    /// Opening the sum.
    pub open: u64,
}

/// The cost of an opened round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RoundReport {
    /// Round.
    pub round: u32,
    /// The attempt that was opened.
    pub attempt: u16,
    /// Members, sorted.
    pub members: Vec<Name>,
    /// Bytes of ciphertext and headers that parties sent. For sealed trees it is an upper bound.
    pub bytes_up: u64,
    /// Bytes of opened sums that parties fetch, one copy per member.
    pub bytes_down: u64,
    /// Time by phase.
    pub ms: PhaseMillis,
}
