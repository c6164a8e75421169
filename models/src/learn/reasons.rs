//! Why a row has its score: how much each feature moved it.

use super::LearnError;
use super::boost::OwnCovers;
use super::learner::learner;
use super::model_file::ModelFile;
use crate::rows::data::Dataset;
use crate::table::Table;

/// Rows by which columns are ranked.
pub(crate) const RANKED_ROWS: usize = 400;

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

    /// As [`Reasons::new`], relative to a party's own rows if it has `covers`.
    pub(crate) fn with_covers(
        model: &ModelFile,
        covers: Option<&OwnCovers>,
        data: &Dataset,
    ) -> Result<Self, LearnError> {
        covers.map_or_else(|| Self::new(model, data), |covers| covers.explain(model, data))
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

    /// Returns what each column, with all its levels, adds to a row's score.
    fn sum_columns(&self, row: usize) -> Vec<(&str, f64)> {
        let (mut columns, mut category): (Vec<(&str, f64)>, _) = (Vec::new(), None);
        let moved = self.rows.get(row).map_or(&[][..], Vec::as_slice);
        // Names and levels may hold `=`, but the last level of each column is known.
        for (name, value) in self.features.iter().zip(moved).rev() {
            let has_level = |column: &&str| {
                name.strip_prefix(*column).is_some_and(|rest| rest.starts_with('='))
            };
            category = name.strip_suffix("=(other)").or(category.filter(has_level));
            let column = category.unwrap_or(name);
            match columns.last_mut().filter(|(own, _)| *own == column) {
                Some((_, sum)) => *sum += value,
                None => columns.push((column, *value)),
            }
        }
        columns.reverse();
        columns
    }

    fn describe(&self, row: usize, count: usize, suffix: impl Fn(&str) -> String) -> String {
        let mut columns = self.sum_columns(row);
        columns.sort_by(|a, b| b.1.abs().total_cmp(&a.1.abs()));
        let shown = columns.iter().take(count).filter(|(_, value)| value.abs() >= 0.005);
        let shown = shown.map(|&(column, value)| format!("{column} {value:+.2}{}", suffix(column)));
        shown.collect::<Vec<_>>().join("; ")
    }
}

/// Returns a few of the rows that count. Of two classes, each gets half of the places.
pub(crate) fn sample_ranked_rows(data: &Dataset, is_binary: bool, most: usize) -> Dataset {
    let counted = (0..data.rows).filter(|row| data.is_counted(*row));
    let groups: (Vec<usize>, Vec<usize>) =
        counted.partition(|row| is_binary && data.labels[*row] == 1);
    let thin = |rows: Vec<usize>| {
        let step = rows.len().div_ceil(most.div_ceil(2)).max(1);
        rows.into_iter().step_by(step)
    };
    data.select(&Vec::from_iter(thin(groups.0).chain(thin(groups.1))))
}

/// Returns each column's share of the contributions to the scores of labelled rows, the largest first.
/// A model without reasons has none. The shares describe these rows, so they belong in no shared file.
#[doc(hidden)]
#[must_use]
pub fn rank_columns(
    model: &ModelFile,
    covers: Option<&OwnCovers>,
    data: &Dataset,
) -> Vec<(String, f64)> {
    let is_binary = model.schema().is_ok_and(|schema| schema.classes.len() == 2);
    let sample = sample_ranked_rows(data, is_binary, RANKED_ROWS);
    let Ok(reasons) = Reasons::with_covers(model, covers, &sample) else { return Vec::new() };
    let rows = Vec::from_iter((0..reasons.rows.len()).map(|row| reasons.sum_columns(row)));
    let spread = |(at, (name, _)): (usize, &(&str, f64))| {
        // A contribution that all rows get tells none of them apart.
        let mean = rows.iter().map(|row| row[at].1).sum::<f64>() / rows.len() as f64;
        ((*name).to_owned(), rows.iter().map(|row| (row[at].1 - mean).abs()).sum::<f64>())
    };
    let mut shares = Vec::from_iter(rows.first().into_iter().flatten().enumerate().map(spread));
    let all: f64 = shares.iter().map(|(_, share)| share).sum();
    shares.iter_mut().for_each(|(_, share)| *share /= all.max(f64::MIN_POSITIVE));
    shares.sort_by(|a, b| b.1.total_cmp(&a.1));
    shares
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
    fn a_reason_keeps_the_whole_name_of_its_column() {
        let features = ["x>=200", "x>=50", "a=b=c=d", "a=b=(other)", "a=1", "a=(other)"]
            .map(str::to_owned)
            .into();
        let reasons = Reasons { features, rows: vec![vec![4.0, 3.0, 1.5, 0.5, 0.75, 0.25, 9.0]] };
        assert_eq!(reasons.text(0, 9), "x>=200 +4.00; x>=50 +3.00; a=b +2.00; a +1.00");
    }

    #[test]
    fn a_reason_shows_the_value_in_its_own_row() {
        let table = Table::parse(b"amount,entry\n7,chip\n516.9,\n").unwrap();
        let features = ["amount", "entry=chip", "entry=(other)"].map(str::to_owned).into();
        let reasons = Reasons { features, rows: vec![vec![1.5, -0.25, 0.0, 0.0]] };
        assert_eq!(reasons.text(0, 2), "amount +1.50; entry -0.25");
        let text = reasons.describe_with_values(0, 2, &table, 1);
        assert_eq!(text, "amount +1.50 (value 516.9); entry -0.25 (no value)");
    }
}
