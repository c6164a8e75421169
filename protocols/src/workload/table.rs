//! The tables of models of counts, decision trees and naive Bayes.
//!
//! They see a table's columns as categories: a numeric column is cut into bins of its declared
//! range, which are equal unless the column has the role `skewed`. So nothing about the data is needed to number the cells.

use serde::{Deserialize, Serialize};

use super::{ColumnPart, MAX_DIM, MAX_ROWS, Schema, WorkloadError, within};
use crate::policy::{Mechanism, NoiseSpec};

/// Most bins of a numeric column.
pub const MAX_BINS: u32 = 256;

/// A table whose columns are all read as categories.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableSpec {
    /// The columns every party must have.
    pub schema: Schema,
    /// Equal bins of a numeric column's declared range.
    pub bins: u32,
    /// Bound on the rows of one party, at most 2^40.
    pub max_rows: u64,
}

impl TableSpec {
    /// Why counts carry no noise for parties.
    pub(super) const HIDES_RECORDS: &str = "counts hide records, not parties";

    pub(super) const fn usual_bins() -> u32 {
        8
    }

    /// Values of each part of each column: bins, or levels and "other".
    pub fn widths(&self) -> impl Iterator<Item = u64> + Clone + '_ {
        self.schema.parts().map(|part| match part {
            ColumnPart::Number { .. } => u64::from(self.bins),
            ColumnPart::Levels(_) => part.features(),
        })
    }

    /// Cells of the counts of one node: values of all columns times classes.
    #[must_use]
    pub fn cells(&self) -> u64 {
        let values: u64 = self.widths().sum();
        values.saturating_mul(self.schema.classes.len() as u64)
    }

    /// What one record adds to counts of a node whose path has split so many columns.
    pub(super) fn sensitivity(&self, noise: &NoiseSpec, split: u32) -> f64 {
        let cells = self.schema.parts().count().saturating_sub(split as usize) as f64;
        match noise.mechanism {
            Mechanism::Gaussian => cells.sqrt(),
            Mechanism::Laplace => cells,
        }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.schema.check()?;
        within("bins", u64::from(self.bins), 2, u64::from(MAX_BINS))?;
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        within("cells", self.cells(), 1, MAX_DIM)
    }
}
