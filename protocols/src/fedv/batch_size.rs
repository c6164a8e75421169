//! Implements the size of a linear job's batches from edition 3 on, where `batch` is only the least size.
//!
//! A batch costs the same trips and headers whatever its rows, but the job's creator does not know how many rows are common.
//! So the roles merge batches once they know, and lengthen the step by the same factor (Goyal et al., arXiv 1706.02677,
//! section 2.1). An epoch then moves the weights as far as before, with as much noise.

use crate::job::MAX_AUTHORITIES;
use crate::workload::{MAX_BATCH, VerticalModel, VerticalSpec};

/// Fewest batches of an epoch that merging leaves.
const LEAST_BATCHES: u32 = 8;
/// Most batches that become one. Beyond it, the rows' own bytes outweigh all overhead.
const MOST_MERGED: u32 = 8;

impl VerticalSpec {
    /// Returns the rows of a batch, for so many `labelled` common rows. Batches at least double, or else stay as they are.
    #[doc(hidden)]
    #[must_use]
    pub fn grow_batch(&self, labelled: u32) -> u32 {
        let largest = self.find_largest_batch();
        if !self.needs_target() {
            return largest;
        }
        let batches = labelled.div_ceil(largest.max(1)).max(LEAST_BATCHES);
        let rows = labelled / batches;
        if rows / 2 >= self.batch { rows } else { self.batch }
    }

    /// Returns the learning rate of a batch of so many `rows`.
    pub(super) fn scale_learning_rate(&self, rows: usize) -> f64 {
        let merged = rows as f64 / f64::from(self.batch.max(1));
        self.learning_rate * merged.max(1.0)
    }

    /// Returns the most rows whose messages fit, and whose step cannot overshoot.
    pub(super) fn find_largest_batch(&self) -> u32 {
        // The selection of features counts batches.
        if self.selection > 0.0 {
            return self.batch;
        }
        let is_allowed = |merged: &u32| {
            let rows = self.batch.saturating_mul(*merged);
            rows <= MAX_BATCH && self.fits_batch(rows, MAX_AUTHORITIES) && self.is_stable(*merged)
        };
        let merged = (2..=MOST_MERGED).rev().find(is_allowed).unwrap_or(1);
        self.batch.saturating_mul(merged)
    }

    /// Returns whether steps of so many `merged` batches converge, even if all standardised features are equal.
    ///
    /// Descent with momentum m needs step x curvature < 2 (1 + m) (Polyak 1964).
    fn is_stable(&self, merged: u32) -> bool {
        let loss_curvature = match self.model.loss() {
            VerticalModel::Logistic { .. } => 0.25,
            VerticalModel::Softmax => 0.5,
            _ => 1.0,
        };
        let curvature = loss_curvature * (self.features() + 1) as f64 + self.l2;
        f64::from(merged) * self.learning_rate * curvature < 2.0 * (1.0 + self.momentum)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Name;
    use crate::workload::{Block, Column, ColumnKind, LabelPrivacy, TargetKind};

    /// Returns the job that flags give for three parties with so many columns each.
    fn plan(columns: usize) -> VerticalSpec {
        let make_block = |party: &str| {
            let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
            let make_column = |at| Column { name: format!("{party}{at}"), kind: kind.clone() };
            Block {
                party: Name::new(party).unwrap(),
                columns: (0..columns).map(make_column).collect(),
            }
        };
        VerticalSpec {
            blocks: ["a", "b", "c"].map(make_block).into(),
            holder: Name::new("a").unwrap(),
            target: "y".into(),
            target_kind: TargetKind::Classes(vec!["0".into(), "1".into()]),
            identifiers: vec!["id".into()],
            model: VerticalModel::Logistic { taylor: false },
            l2: 1e-3,
            selection: 0.0,
            epochs: 5,
            batch: 256,
            learning_rate: 0.05,
            momentum: 0.5,
            labels: LabelPrivacy::Visible,
            static_features: true,
            lone_changes: false,
            max_rows: 1 << 20,
        }
    }

    #[test]
    fn batches_grow_with_the_rows_and_leave_few_rows_out() {
        let sizes =
            [0, 256, 4095, 4096, 10_000, 19_200, 1_000_000].map(|rows| plan(6).grow_batch(rows));
        assert_eq!(sizes, [256, 256, 256, 512, 1250, 1920, 2044]);
        assert_eq!(plan(6).scale_learning_rate(2048), 0.4);
        assert_eq!(plan(6).scale_learning_rate(256), 0.05);
    }

    #[test]
    fn batches_grow_only_as_far_as_steps_and_messages_allow() {
        assert_eq!(plan(6).find_largest_batch(), 2048);
        assert_eq!(plan(20).find_largest_batch(), 768);
        assert_eq!(plan(47).find_largest_batch(), 256);
        assert_eq!(VerticalSpec { selection: 0.02, ..plan(6) }.find_largest_batch(), 256);
        assert_eq!(VerticalSpec { batch: 8000, ..plan(6) }.find_largest_batch(), 16_000);
        let classes = TargetKind::Classes((0..64).map(|class| class.to_string()).collect());
        let many_classes = VerticalSpec { target_kind: classes, ..plan(6) };
        assert_eq!(many_classes.find_largest_batch(), 1024);
    }
}
