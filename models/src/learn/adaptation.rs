//! The record in a model file of how a bank has adapted a joint model.

use std::fmt;

use quorate_protocols::json::Hex32;
use serde::{Deserialize, Serialize};

/// Where an adapted model comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Adaptation {
    /// The job that trained the joint model.
    pub job: Hex32,
    /// The hash of the joint model.
    pub model: Hex32,
    /// The candidate that the file holds.
    pub kept: Candidate,
}

/// A way to use a joint model beside a party's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Candidate {
    /// The joint model as it is.
    Joint,
    /// Trees on the party's own table.
    Own,
    /// The mean of these two, in log-odds.
    Average,
    /// Own trees that start from the joint model's log-odds.
    Stacked,
    /// The model that is in use.
    Old,
    /// The mix of the joint model, trees on top and the party's own trees, by a fixed rule.
    Mixed,
}

impl fmt::Display for Candidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Joint => "the joint model",
            Self::Own => "your own trees",
            Self::Average => "the average of both",
            Self::Stacked => "your trees on top of the joint model",
            Self::Old => "the model in use",
            Self::Mixed => "the joint model mixed with your trees",
        })
    }
}
