//! Boosted trees on pooled payments: the other pooled reference.

use quorate_protocols::workload::{Column, ColumnKind, Schema};

use crate::learn::LearnError;
use crate::learn::local_trees::{LocalTrees, TreeShape};
use crate::payments::binned::{BINS, BinnedColumn};
use crate::payments::features::FeatureMatrix;
use crate::rows::data::Dataset;

/// Anomalies are rare, so a leaf with a few of them must count.
const SHAPE: TreeShape = TreeShape { l2: 1.0, gamma: 0.0, ..TreeShape::CAUTIOUS };

/// Log-odds of all rows by boosted trees grown on `training`. They are all 0 if no trees can be trained.
#[must_use]
pub fn scores(columns: &FeatureMatrix, labels: &[bool], training: &[usize]) -> Vec<f64> {
    train_and_score(columns, labels, training).unwrap_or_else(|_| vec![0.0; columns.rows()])
}

fn train_and_score(
    columns: &FeatureMatrix,
    labels: &[bool],
    training: &[usize],
) -> Result<Vec<f64>, LearnError> {
    // Amounts span many orders of magnitude, so the trees get their ranks.
    let binned = BinnedColumn::all(columns, training);
    let rank =
        |column: &BinnedColumn, row: usize| 2.0 * f64::from(column.bins[row]) / BINS as f64 - 1.0;
    let ranks = |row| binned.iter().map(move |column| rank(column, row));
    let data = Dataset {
        rows: columns.rows(),
        numeric: (0..columns.rows()).flat_map(ranks).collect(),
        levels: Vec::new(),
        labels: labels.iter().map(|label| u32::from(*label)).collect(),
    };
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let names = columns.ranges.iter().map(|range| range.name.clone());
    let schema = Schema {
        columns: names.map(|name| Column { name, kind: kind.clone() }).collect(),
        target: "anomalous".into(),
        classes: vec!["no".into(), "yes".into()],
    };
    LocalTrees::train_shape(schema, None, SHAPE, &data.select(training))?.margins(&data)
}

#[cfg(test)]
mod tests {
    use quorate_protocols::pv4fad::forest::SplitRange;

    use super::*;

    #[test]
    fn boosting_finds_what_two_columns_tell_together() {
        let range = |name: &str| SplitRange { name: name.to_owned(), low: 0, high: 100, weight: 1 };
        let rows = 4000;
        let first: Vec<i32> = (0..rows).map(|row| row * 37 % 101).collect();
        let second: Vec<i32> = (0..rows).map(|row| row * 53 % 89).collect();
        let both = first.iter().zip(&second);
        let labels: Vec<bool> = both.map(|(a, b)| (*a > 60) ^ (*b > 30)).collect();
        let columns =
            FeatureMatrix::default().with(range("first"), &first).with(range("second"), &second);
        let training: Vec<usize> = (0..2000).collect();
        let scores = scores(&columns, &labels, &training);
        let right = scores.iter().zip(&labels).skip(2000);
        let right = right.filter(|(score, label)| (**score > 0.0) == **label).count();
        assert!(right > 1960, "{right} of 2000");
    }
}
