//! Why a row has its score: how much each feature moved it.

use super::LearnError;
use super::data::Dataset;
use super::learner::learner;
use super::model_file::ModelFile;
use crate::table::Table;

/// How much features moved the scores of some rows, in log-odds; where the target is a number in its unit.
pub struct Reasons {
    /// The features: `column`, or `column=level`.
    pub features: Vec<String>,
    /// Of each row a value for each feature, and last what every score begins with. Their sum is the score of the second of
    /// two classes, and of several classes that of the likeliest.
    pub rows: Vec<Vec<f64>>,
}

impl Reasons {
    /// For boosted trees exact Shapley values, those of XGBoost's `pred_contribs`; for linear models weight times
    /// standardised value, a level beside the mean of its column's levels.
    ///
    /// # Errors
    /// [`LearnError::Data`] for models that have no such values, [`LearnError::State`] when the rows are of another schema.
    pub fn new(model: &ModelFile, data: &Dataset) -> Result<Self, LearnError> {
        let learner = learner(&model.workload).ok_or(LearnError::State)?;
        learner.reasons(model.now(), data)
    }

    /// The `count` columns that moved a row's score most, as text; levels of one column count together.
    #[must_use]
    pub fn text(&self, row: usize, count: usize) -> String {
        self.describe(row, count, |_| String::new())
    }

    /// Returns [`Reasons::text`] with the value of each column. `table_row` is the position of the same row in `table`.
    #[must_use]
    pub fn describe_with_values(
        &self,
        row: usize,
        count: usize,
        table: &Table,
        table_row: usize,
    ) -> String {
        self.describe(row, count, |column| match table.describe_value(column, table_row) {
            Some(value) if value.is_empty() => " (no value)".to_owned(),
            Some(value) => format!(" (value {value})"),
            None => String::new(),
        })
    }

    fn describe(&self, row: usize, count: usize, suffix: impl Fn(&str) -> String) -> String {
        let mut columns: Vec<(&str, f64)> = Vec::new();
        let moved = self.rows.get(row).into_iter().flatten();
        for (name, value) in self.features.iter().zip(moved) {
            let column = name.split_once('=').map_or(name.as_str(), |(column, _)| column);
            match columns.iter_mut().find(|(own, _)| *own == column) {
                Some((_, sum)) => *sum += value,
                None => columns.push((column, *value)),
            }
        }
        columns.sort_by(|a, b| b.1.abs().total_cmp(&a.1.abs()));
        let shown = columns.iter().take(count).filter(|(_, value)| value.abs() >= 0.005);
        let shown = shown.map(|&(column, value)| format!("{column} {value:+.2}{}", suffix(column)));
        shown.collect::<Vec<_>>().join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_shows_a_derived_value() {
        let table = Table::parse(b"at,y\n2026-03-01 10:30 CET,1\n").unwrap();
        let reasons = Reasons { features: vec!["at.hour".to_owned()], rows: vec![vec![1.5, 0.0]] };
        assert_eq!(reasons.describe_with_values(0, 1, &table, 0), "at.hour +1.50 (value 9)");
    }

    #[test]
    fn a_reason_shows_the_value_in_its_own_row() {
        let table = Table::parse(b"amount,entry\n7,chip\n516.9,\n").unwrap();
        let features = ["amount", "entry=chip"].map(str::to_owned).into();
        let reasons = Reasons { features, rows: vec![vec![1.5, -0.25, 0.0]] };
        assert_eq!(reasons.text(0, 2), "amount +1.50; entry -0.25");
        let text = reasons.describe_with_values(0, 2, &table, 1);
        assert_eq!(text, "amount +1.50 (value 516.9); entry -0.25 (no value)");
    }
}
