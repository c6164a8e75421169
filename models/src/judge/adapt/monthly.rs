//! Adapts a month's joint model to a bank, unless the model in use is clearly better.
//!
//! The new joint model has seen the whole export, so no row can judge it. Last month's joint model
//! therefore stands in for it, and the month's own rows measure each way of building a model. The way
//! that is kept is then repeated with the new joint model and all rows.
//!
//! The candidates train on the window's earlier months. In an export of one month, the newest 30 % of the rows judge them.
//!
//! # Security
//! The choice follows the job, and sends nothing. So it spends no budget, and keeps no row from the job.

use super::super::choice::later_rows::{OwnSplit, RowKeys};
use super::super::choice::regression::find_regression;
use super::report::{AdaptReport, CandidateFigures, Seen};
use super::{
    AdaptEvent, Adapter, Compared, Contest, VALIDATION_PERMILLE, find_trees, list_declared_columns,
};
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
    pub joint: &'a ModelDocument,
    /// The joint model of an earlier month.
    pub earlier: Option<&'a ModelFile>,
    pub in_use: Option<&'a ModelFile>,
    /// As [`AdaptInput::keeps_own_trees`](super::AdaptInput::keeps_own_trees).
    pub keeps_own_trees: bool,
}

/// The model that a bank should use.
pub enum ChosenModel {
    Old,
    Joint,
    Adapted(Box<ModelDocument>),
}

/// The candidates of a month, and the rows that have judged them.
pub(super) struct ComparedMonth<'a> {
    pub(super) adapter: Adapter<'a>,
    pub(super) compared: Compared,
    validation: Vec<usize>,
}

impl MonthlyModels<'_> {
    /// Returns the model to use, and the figures of all candidates.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the joint model has no boosted trees. Without two classes, also if the export has too few rows.
    pub fn choose(
        &self,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<(ChosenModel, AdaptReport), LearnError> {
        self.decide(&self.compare(tell)?, tell)
    }

    pub(super) fn compare(
        &self,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<ComparedMonth<'_>, LearnError> {
        let (table, joint, month) = (self.table, self.joint, Month::parse(self.month));
        let schema = &find_trees(joint)?.schema;
        let keys = RowKeys::read(table, month);
        // The party has already reported what the table loses.
        let adapter = Adapter::new(
            joint,
            table,
            &keys,
            list_declared_columns(table, schema, self.schema),
            &mut drop,
        )?;
        let all = &adapter.all;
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
        let (stand_in, seen) = self
            .earlier
            .filter(fits)
            .map_or((&joint.file, Seen::Perhaps), |own| (own, Seen::StandInNot));
        let mut compared = adapter.compare(stand_in, &Contest::new(all, &split, seen), tell)?;
        compared.report.prefer_average(&compared.found);
        if self.keeps_own_trees {
            compared.keep_own_trees()?;
        }
        Ok(ComparedMonth { adapter, compared, validation: split.validation })
    }

    pub(super) fn decide(
        &self,
        month: &ComparedMonth<'_>,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<(ChosenModel, AdaptReport), LearnError> {
        let ComparedMonth { adapter, compared, validation } = month;
        let mut report = compared.report.clone();
        let adapted = match report.kept {
            // The model in use must read the bank's table alike in every month.
            Candidate::Joint if !adapter.own_table.is_mapped() => None,
            kept => Some(adapter.describe(&adapter.retrain(compared, kept, tell)?, kept)?),
        };
        if let Some(old) = self.in_use {
            let measure = || {
                let rows = read_all_rows(self.table, &old.workload)?
                    .select(validation)
                    .counted()
                    .into_owned();
                CandidateFigures::measure(&old.workload, &old.scores(&rows)?, &rows)
            };
            let new = &adapted.as_ref().unwrap_or(self.joint).file;
            // An old model that predicts something else has no claim.
            report.add_old(
                measure().ok().filter(|_| !compared.found.is_empty()),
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
