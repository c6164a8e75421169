//! What a job file says of parties that may lie.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How much one party can move a model.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Robust {
    /// Maximum L2 norm of the change that one party makes in a round. The services enforce it only with `prove_bound`.
    /// Default: `3.0`. Limits: 0.001 to 64.
    #[serde(default = "usual_clip")]
    pub clip: f64,
    /// Number of groups of parties that are summed separately. With 1, there are no groups. Default: `1`. Limits: 1, or
    /// at least 3.
    #[serde(default = "one_group")]
    pub groups: u32,
    /// How the means of the groups are combined. Without groups, `median` is the plain mean. `legato` gives less weight
    /// to layers whose changes are unsteady. Default: `"median"`. Limits: `trimmed-mean` requires groups; `legato`
    /// requires no groups, and at least `colluders` + 4 parties.
    #[serde(default)]
    pub by: RobustBy,
}

/// What honest parties change in the first round is shorter, by the usual settings on several tables.
const fn usual_clip() -> f64 {
    3.0
}

const fn one_group() -> u32 {
    1
}

/// What becomes of the means of parties or groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RobustBy {
    /// The median of the groups; without groups the mean itself.
    #[default]
    Median,
    /// The mean without a quarter of the groups at each end, and at least one.
    TrimmedMean,
    /// LEGATO: layers whose changes are not steady count less, and their past more. Without groups.
    Legato,
}

impl Robust {
    /// With so many groups.
    #[must_use]
    pub const fn of_groups(groups: u32) -> Self {
        Self { clip: usual_clip(), groups, by: RobustBy::Median }
    }

    /// Lying parties that cannot decide where the model goes, whatever they send: each can spoil one group.
    #[must_use]
    pub const fn withstands(&self) -> u32 {
        match self.by {
            RobustBy::Median => self.groups.saturating_sub(1) / 2,
            RobustBy::TrimmedMean => trimmed(self.groups),
            RobustBy::Legato => 0,
        }
    }
}

/// Groups that are left out at each end.
pub(super) const fn trimmed(groups: u32) -> u32 {
    match groups {
        0..3 => 0,
        3..8 => 1,
        more => more / 4,
    }
}
