//! The phase of a job, as its status shows it.

use serde::{Deserialize, Serialize};

/// What a job's aggregator is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobPhase {
    /// The authorities have not approved the job yet.
    Registering,
    /// The job waits for parties.
    Gathering,
    /// The parties make a threshold key.
    Keying,
    /// The job waits for the submissions of a round.
    Collecting,
    /// The job waits for the authorities' votes on a set.
    Promising,
    /// The job waits for the keys and shares of a round.
    Releasing,
    /// A sum is being opened.
    Opening,
    /// The authorities abort an attempt.
    Tombstoning,
    /// The job takes over the sum of an earlier job.
    Adopting,
    /// The aggregator forwards the letters of a payments job.
    Carrying,
    /// The parties of a vertical job agree on the secrets of an epoch.
    Mixing,
    /// The parties of a vertical job find their common rows.
    Aligning,
    /// The job has ended.
    Finished,
}

impl JobPhase {
    /// Returns the name that JSON has for the phase.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Registering => "Registering",
            Self::Gathering => "Gathering",
            Self::Keying => "Keying",
            Self::Collecting => "Collecting",
            Self::Promising => "Promising",
            Self::Releasing => "Releasing",
            Self::Opening => "Opening",
            Self::Tombstoning => "Tombstoning",
            Self::Adopting => "Adopting",
            Self::Carrying => "Carrying",
            Self::Mixing => "Mixing",
            Self::Aligning => "Aligning",
            Self::Finished => "Finished",
        }
    }
}

impl core::fmt::Display for JobPhase {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(&self.name().to_lowercase())
    }
}
