//! Implements how a job names the linear vertical model with which it scores rows.
//!
//! `VerticalSpec` can gain no field. Such a job has `epochs = 0`, at which earlier versions stop, and
//! its `target`, which it does not read, is the id of the training.

use crate::json::Hex32;
use crate::workload::{VerticalModel, VerticalSpec, VerticalTrees};

impl VerticalSpec {
    /// Returns the training whose model this job uses, if it only scores rows.
    #[doc(hidden)]
    #[must_use]
    pub fn find_training(&self) -> Option<Hex32> {
        match self.trees() {
            Some(trees) => trees.trees_of,
            None => self.target.parse().ok().filter(|_| self.epochs == 0),
        }
    }

    /// Returns the job that scores rows with the model that this job has trained as `training`.
    #[doc(hidden)]
    #[must_use]
    pub fn to_scoring(&self, training: Hex32) -> Self {
        let spec = self.clone();
        match self.trees() {
            Some(trees) => {
                let trees = VerticalTrees { trees_of: Some(training), ..*trees };
                Self { model: VerticalModel::Boost(trees), ..spec }
            }
            None => {
                Self { epochs: 0, target: training.to_string(), static_features: false, ..spec }
            }
        }
    }

    /// Returns whether the job scores rows with an earlier linear model.
    pub(crate) fn scores_linearly(&self) -> bool {
        self.trees().is_none() && self.find_training().is_some()
    }

    /// Returns the fewest common rows with a label that a linear job needs.
    #[doc(hidden)]
    #[must_use]
    pub fn count_needed_labels(&self) -> u32 {
        if self.scores_linearly() { 0 } else { self.batch }
    }
}
