//! Chooses a bank's model for a month among the old, the joint, the adapted and its own.
//!
//! The new joint model has seen the whole export, so no row can judge it. Last month's joint model
//! therefore stands in for it, and the month's own rows judge each way of building a model. The chosen
//! way is then repeated with the new joint model and all rows.
//!
//! The candidates train on the window's earlier months. In an export of one month, the newest 30 % of the rows judge them.
//!
//! # Security
//! The choice follows the job, and sends nothing. So it spends no budget, and keeps no row from the job.

use super::super::choice::later_rows::{OwnSplit, RowKeys};
use super::super::choice::regression::find_regression;
use super::candidates::Measured;
use super::report::{AdaptReport, CandidateFigures, Seen};
use super::{AdaptEvent, Adapter, Contest, VALIDATION_PERMILLE, find_trees, list_declared_columns};
use crate::error::LearnError;
use crate::learn::adaptation::Candidate;
use crate::learn::model_document::ModelDocument;
use crate::learn::model_file::ModelFile;
use crate::rows::table_read::read_all_rows;
use crate::schema_file::SchemaDocument;
use crate::table::Table;
use crate::table::window::Month;

/// What a bank has after a month's job.
pub struct MonthlyModels<'a> {
    pub month: &'a str,
    /// The export, with the job's names, texts and units.
    pub table: &'a Table,
    /// The owner's schema file. Only its columns become inputs, because another column may give the label away.
    pub schema: &'a SchemaDocument,
    pub joint: &'a ModelFile,
    /// The joint model of an earlier month.
    pub earlier: Option<&'a ModelFile>,
    pub in_use: Option<&'a ModelFile>,
}

/// The model that a bank should use.
pub enum ChosenModel {
    Old,
    Joint,
    Adapted(Box<ModelDocument>),
}

/// The candidates of a month, and the rows that have judged them.
pub(super) struct Compared<'a> {
    pub(super) adapter: Adapter<'a>,
    pub(super) found: [Measured; 4],
    report: AdaptReport,
    validation: Vec<usize>,
}

impl MonthlyModels<'_> {
    /// Returns the model to use, and the figures of all candidates.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the joint model has no boosted trees, or the export has too few cases.
    pub fn choose(
        &self,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<(ChosenModel, AdaptReport), LearnError> {
        self.decide(&self.compare(tell)?, tell)
    }

    pub(super) fn compare(
        &self,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<Compared<'_>, LearnError> {
        let (table, joint, month) = (self.table, self.joint, Month::parse(self.month));
        let schema = &find_trees(joint)?.schema;
        // The party has already reported what the table loses.
        let adapter = Adapter::new(
            joint,
            table,
            list_declared_columns(table, schema, self.schema),
            &mut drop,
        )?;
        let (keys, all) = (RowKeys::read(table, month), &adapter.all);
        let first = month.and_then(Month::find_first_day);
        let whole_month = first.and_then(|day| keys.split_at(all, schema, day.into()));
        // A few stray rows are no window.
        let whole_month = whole_month.filter(|own| 3 * own.training.len() > own.validation.len());
        let splits = whole_month.into_iter().chain(keys.split(all, schema, VALIDATION_PERMILLE));
        let split = splits.into_iter().find(|own| adapter.has_enough(own));
        let split =
            split.unwrap_or_else(|| OwnSplit::draw(all, &adapter.spec.schema, VALIDATION_PERMILLE));
        let is_new = first.is_some_and(|day| keys.begin_from(&split.validation, day.into()));
        let fits = |earlier: &&ModelFile| {
            is_new && find_trees(earlier).is_ok_and(|own| own.schema == *schema)
        };
        let (stand_in, seen) =
            self.earlier.filter(fits).map_or((joint, Seen::Perhaps), |own| (own, Seen::StandInNot));
        let (found, mut report) =
            adapter.compare(stand_in, &Contest::new(all, &split, seen), tell)?;
        report.prefer_average(&found);
        Ok(Compared { adapter, found, report, validation: split.validation })
    }

    pub(super) fn decide(
        &self,
        compared: &Compared<'_>,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<(ChosenModel, AdaptReport), LearnError> {
        let Compared { adapter, found, report, validation } = compared;
        let mut report = report.clone();
        let adapted = (report.kept != Candidate::Joint)
            .then(|| adapter.finish(found, report.kept, true, tell));
        let adapted = adapted.transpose()?;
        if let Some(old) = self.in_use {
            let measure = || {
                let rows = read_all_rows(self.table, &old.workload)?
                    .select(validation)
                    .counted()
                    .into_owned();
                CandidateFigures::measure(&old.workload, &old.scores(&rows)?, &rows)
            };
            let new = adapted.as_ref().map_or(self.joint, |own| &own.file);
            // An old model that predicts something else has no claim.
            report.add_old(
                measure().ok(),
                find_regression(self.table, [old, new], "").ok().flatten(),
            );
        }
        let chosen = match (report.kept, adapted) {
            (Candidate::Old, _) => ChosenModel::Old,
            (_, None) => ChosenModel::Joint,
            (_, Some(model)) => ChosenModel::Adapted(Box::new(model)),
        };
        Ok((chosen, report))
    }
}
