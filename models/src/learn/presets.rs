//! Implements the list of the jobs that need only a schema.

use super::learner::JobPreset;
use super::{boost, stats, train};

/// The models that need no settings, the usual one first.
pub const USUAL: &[JobPreset] = &[train::LOGISTIC, train::SVM, train::MLP, boost::USUAL];

/// What needs no model.
pub const STATISTICS: JobPreset = stats::USUAL;
