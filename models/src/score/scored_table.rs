//! Scores a table, chooses its alerts and explains them, for the program and for Python.

use quorate_protocols::workload::{ColumnPart, Workload};

use super::input_check::InputCheck;
use super::misreading::Misreading;
use super::scoring::read_and_check;
use super::threshold::AlertChoice;
use crate::error::LearnError;
use crate::learn::boost::{Ensemble, OwnCovers};
use crate::learn::model_document::ModelDocument;
use crate::learn::model_file::ModelFile;
use crate::learn::reasons::Reasons;
use crate::rows::data::Dataset;
use crate::rows::units::LEAST_ROWS;
use crate::schema_file::SchemaDocument;
use crate::table::{NOT_A_NUMBER, OwnColumns, ReadOptions, Table, TableOrigin};

/// How far the share of negative values may exceed that of negative bins.
const MOST_RISE: f64 = 0.5;

/// A table to score, and how to read it.
pub struct ScoringInput<'a> {
    pub origin: &'a TableOrigin,
    pub options: ReadOptions,
    /// The owner's schema file.
    pub schema: &'a SchemaDocument,
    /// A further column that the caller reads.
    pub id: Option<&'a str>,
    /// The column with the amount at stake, under the owner's name or the model's.
    pub amount: Option<&'a str>,
    /// Whether the caller reads all columns.
    pub reads_all: bool,
    /// The columns in which an unreadable cell counts as missing, because the caller limits their share.
    pub lenient: &'a [&'a str],
}

/// A table with the scores of a model.
pub struct ScoredTable {
    /// The table with the model's names, texts and units.
    pub table: Table,
    pub data: Dataset,
    /// A value for each row and class.
    pub scores: Vec<Vec<f64>>,
    /// Each score times the size of the row's amount. Debits may be negative.
    pub expected_losses: Option<Vec<f64>>,
    pub check: InputCheck,
}

impl ScoredTable {
    /// Reads a table, and scores all its rows.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the table cannot be read, or does not fit the model.
    pub fn read(model: &ModelDocument, input: ScoringInput<'_>) -> Result<Self, LearnError> {
        let ScoringInput { origin, options, schema: own, id, amount, reads_all, lenient } = input;
        let own = &model.complete_schema(own.clone());
        let schema = model.schema()?;
        if amount.is_some() && schema.classes.len() != 2 {
            return Err(LearnError::Data("an amount needs a target with two classes".to_owned()));
        }
        let used = schema.columns.iter().map(|column| column.name.as_str()).chain(id).chain(amount);
        let (mut table, warnings) =
            own.read_table(origin, options, &schema.target, (!reads_all).then(|| used.collect()))?;
        let rows = read_and_check(&mut table, schema, &OwnColumns::default(), lenient).map_err(|error| {
            LearnError::Data(if error.to_string().ends_with(NOT_A_NUMBER) {
                format!("{error}. To score such cells as missing, allow a share of them (--max-unusable-share 0.01)")
            } else {
                format!("the rows do not fit the model; use --schema to map their column names, values and units: {error}")
            })
        });
        let (data, mut check) = rows?;
        check.warnings.splice(..0, warnings);
        let expected = model.list_expected();
        check.compare(&table, &schema.columns, &expected, own);
        let unsigned = own.list_unsigned();
        let is_unstated = |found: &Misreading| {
            let stated = expected.get(&found.column).and_then(|values| values.sign);
            stated.is_none() && !unsigned.contains(&found.column)
        };
        for found in doubt_signs(model, &data).into_iter().filter(is_unstated) {
            check.warnings.push(found.text.clone());
            // A model that stores its values, but no sign, was trained on both signs.
            check.misreadings.extend(model.provenance.expected.is_empty().then_some(found));
        }
        let mut zoned_times = own.list_zoned_times();
        zoned_times.extend(model.provenance.zoned_times.clone());
        check.warnings.extend(table.compare_clocks(&zoned_times));
        let scores = model.scores(&data)?;
        let weigh = |name| {
            let amounts = table.numbers(table.position(&own.name_in_job(&table, name))?)?;
            let losses =
                scores.iter().enumerate().map(|(row, own)| Ok(amounts.must(row)?.abs() * own[1]));
            losses.collect::<Result<Vec<f64>, LearnError>>()
        };
        let expected_losses = amount.map(weigh).transpose()?;
        Ok(Self { table, data, scores, expected_losses, check })
    }

    /// Returns the probability of a row's last class, or its number.
    #[must_use]
    pub fn score(&self, row: usize) -> f64 {
        self.scores[row].last().copied().unwrap_or(0.0)
    }

    /// Returns the rows that meet all `choices`, the most urgent first.
    ///
    /// # Errors
    /// [`LearnError::Data`] for over two classes, or a precision that the `model` has not measured.
    pub fn choose_alerts(
        &self,
        model: &ModelDocument,
        choices: &[AlertChoice],
    ) -> Result<Vec<usize>, LearnError> {
        if model.schema()?.classes.len() > 2 {
            return Err(LearnError::Data(
                "alerts need a target with two classes, or a number".to_owned(),
            ));
        }
        let rank =
            |row: usize| self.expected_losses.as_ref().map_or(self.score(row), |own| own[row]);
        let mut rows = Vec::from_iter(0..self.scores.len());
        rows.sort_by(|a, b| rank(*b).total_cmp(&rank(*a)));
        for choice in choices {
            match *choice {
                AlertChoice::Count(_) | AlertChoice::Share(_) => {
                    rows.truncate(count_alerts(*choice, self.scores.len()));
                }
                AlertChoice::Score(_) | AlertChoice::Precision(_) => {
                    let least = choice.find_threshold(model.evaluation())?.probability;
                    rows.retain(|row| self.score(*row) >= least);
                }
            }
        }
        Ok(rows)
    }

    /// Returns the reasons of some rows.
    ///
    /// # Errors
    /// As [`Reasons::new`].
    pub fn explain(
        &mut self,
        model: &ModelFile,
        covers: Option<&OwnCovers>,
        rows: &[usize],
    ) -> Result<Reasons, LearnError> {
        // Otherwise each reason would scan its column of timestamps again.
        self.table.add_derived_columns(&model.schema()?.columns);
        Reasons::with_covers(model, covers, &self.data.select(rows))
    }
}

/// Returns how many of so many `rows` are alerts at most.
#[must_use]
pub fn count_alerts(choice: AlertChoice, rows: usize) -> usize {
    match choice {
        AlertChoice::Count(count) => usize::try_from(count).unwrap_or(usize::MAX),
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of a count"
        )]
        AlertChoice::Share(share) => (share * rows as f64).ceil() as usize,
        AlertChoice::Score(_) | AlertChoice::Precision(_) => rows,
    }
}

/// Returns each column that is far more often negative than the bins of boosted trees suggest.
fn doubt_signs(model: &ModelFile, data: &Dataset) -> Vec<Misreading> {
    let (Workload::Boost(spec), Some(boost)) = (&model.workload, model.state.boost()) else {
        return Vec::new();
    };
    let data = data.keep_inputs(&spec.schema);
    let numbers = spec.schema.inputs().filter_map(|column| match column.kind.parts().next()? {
        ColumnPart::Number { offset, .. } => Some((&column.name, offset)),
        ColumnPart::Levels(_) => None,
    });
    let (trees, width) = (Ensemble::new(spec, boost), data.numeric.len() / data.rows.max(1));
    let doubt = |(at, ((name, offset), usual)): (usize, ((&String, f64), f64))| {
        let negative =
            data.numeric.iter().skip(at).step_by(width.max(1)).filter(|u| **u < 0.0).count();
        let is_odd =
            data.rows >= LEAST_ROWS && negative as f64 / data.rows as f64 > usual + MOST_RISE;
        (offset == 0.0 && is_odd).then(|| {
            let text = format!(
                "column {name}: {negative} of {} values are negative, unlike those of the training. If your file uses the \
                 opposite sign, declare it in your schema file (`units`)",
                data.rows
            );
            let share = negative as f64 / data.rows as f64;
            Misreading { column: name.clone(), rows: data.rows, share, text }
        })
    };
    numbers.zip(trees.list_low_shares()).enumerate().filter_map(doubt).collect()
}
