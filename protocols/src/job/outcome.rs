//! How a job ends.

use serde::{Deserialize, Serialize};

use crate::rejection::Rejection;

/// How a job ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Every round was opened.
    Done,
    /// The operator ended it.
    Cancelled,
    /// It cannot go on.
    Failed(Rejection),
}
