//! What a job file says of groups of people.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How a training treats groups of people alike.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Fairness {
    /// Category of the schema whose values are the groups.
    pub column: String,
    /// Method. `weights` reweighs the rows so that group and class are independent. `penalty` penalises decisions that
    /// reveal the group. Limits: `penalty` requires probabilities of two classes and no `steps`.
    pub by: FairBy,
    /// Weight of the penalty that is added to the mean loss. Default: `0.5`. Limits: 0 to 0.5.
    #[serde(default = "usual")]
    pub strength: f64,
}

const fn usual() -> f64 {
    0.5
}

impl Fairness {
    /// By weights of rows, between the values of this column.
    #[must_use]
    pub const fn by_weights(column: String) -> Self {
        Self { column, by: FairBy::Weights, strength: usual() }
    }
}

/// What makes a training fair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FairBy {
    /// Rows count so much that group and class are independent: global reweighing. The first sum has the rows of each group
    /// and class, too.
    Weights,
    /// A penalty on what the model's decisions tell of the group: the prejudice remover. Nothing else is summed.
    Penalty,
}
