//! Adapts a joint model of boosted trees to one party's table, with all its columns. Nothing is sent.
//!
//! With two classes, the [last step](last_step) gives the model. A contest decides only where that rule is not measured: with
//! the party's own columns, where it starts from the rule's model, with more classes, and for a number. The lowest log loss or
//! RMSE wins it.
//!
//! A table without dates and customers is measured on the rows that the joint training held out. Every further column becomes an
//! input, as the party's schema declares it or as inference reads it.

mod bank_model;
pub(crate) mod bank_rows;
mod candidates;
mod doubts;
pub(crate) mod last_step;
#[cfg(test)]
mod last_step_tests;
mod monthly;
#[cfg(test)]
mod monthly_tests;
mod own_settings;
mod report;
#[cfg(test)]
mod tests;

use std::collections::HashSet;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::json::Hex32;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, ColumnPart, ColumnRole, DEFAULT_CODE, Schema, Workload,
};

pub use self::bank_model::BankModel;
use self::bank_rows::BankRows;
use self::candidates::{Measured, Trainer, measure};
use self::last_step::{JointFacts, LastStep, MixedTrees};
pub use self::monthly::{ChosenModel, MonthlyModels};
pub use self::report::AdaptReport;
use self::report::{Reason, Seen};
use super::choice::gain::{PairedScores, Verdict};
use super::choice::later_rows::{OwnSplit, RowKeys};
use super::choice::trial::evaluate;
use crate::error::LearnError;
use crate::learn::adaptation::{Adaptation, Candidate};
use crate::learn::boost::{Ensemble, list_held_out, trees};
use crate::learn::model_document::{ModelDocument, Provenance};
use crate::learn::model_file::{FORMAT, ModelFile, leanings};
use crate::remark::{OmittedColumn, Remark, RemarkKind};
use crate::rows::data::{Dataset, UnusableValues};
use crate::rows::expected::Expectations;
use crate::rows::fit::Fitted;
use crate::rows::units::{SMALL_NUMBERS, is_mostly_lost};
use crate::schema_file::describe::infer_schema_file;
use crate::schema_file::inference::infer::Hints;
use crate::schema_file::{PartySchema, SchemaDocument};
use crate::score::misreading::{TRAINING, find_other_numbers};
use crate::table::words::keep_spellings;
use crate::table::{OwnTable, ReadOptions, Table, TableOrigin, name_key};

/// The share of a table that judges the candidates.
const VALIDATION_PERMILLE: u16 = 300;
/// The fewest training and validation rows. With two classes, each class needs so many.
const LEAST_ROWS: usize = 10;

const SEEN_ROWS: &str = "if the joint model was trained on this table, it has seen validation rows, and the figures favour \
    it; for a fair comparison, give later rows for the validation";

/// Why the last step leaves a joint model as it is.
const NO_FOLDS: &str = "your own trees need three rows of each class, from different customers";

/// The tables of an adaptation, and how to read them.
pub struct AdaptInput {
    /// The labelled rows to train on.
    pub table: TableOrigin,
    /// Labelled rows that the joint model has not seen.
    pub validation: Option<TableOrigin>,
    pub options: ReadOptions,
    /// The schema file that maps the tables to the joint model's columns.
    pub schema: SchemaDocument,
    /// How to infer the party's own columns.
    pub hints: Hints,
    /// Columns to use although they seem to identify people.
    pub kept: Vec<String>,
    /// Whether the result is the party's own trees, whatever the figures are.
    pub keeps_own_trees: bool,
}

/// What an adaptation says while it works.
pub enum AdaptEvent {
    Warning(String),
    Step(&'static str),
}

impl ModelFile {
    /// The `job` of an adapted model. It marks the file for programs that read no [`Provenance`].
    fn adapted_job() -> Hex32 {
        hash_parts("quorate/adapted/1", &[]).into()
    }

    /// Returns whether one party has adapted this model to its own rows.
    #[doc(hidden)]
    #[must_use]
    pub fn is_adapted(&self) -> bool {
        self.job == Self::adapted_job()
    }

    /// Checks that a job may carry this model to the services and the other parties.
    ///
    /// # Errors
    /// [`LearnError::Data`] for an adapted model.
    #[doc(hidden)]
    pub fn check_shareable(&self) -> Result<(), LearnError> {
        let why = "an adapted model describes your own rows and columns, and a job would send it to every party; use the joint \
                   model, or `quorate model evaluate` on your own rows";
        if self.is_adapted() { Err(LearnError::Data(why.to_owned())) } else { Ok(()) }
    }
}

/// Returns the adapted model, and the figures of all candidates.
///
/// # Errors
/// [`LearnError::Data`] if the model is adapted or has no boosted trees, or a table does not fit it. Without two classes, also if the
/// table has too few rows.
pub fn adapt(
    joint: &ModelDocument,
    input: &AdaptInput,
    tell: &mut dyn FnMut(AdaptEvent),
) -> Result<(ModelDocument, AdaptReport), LearnError> {
    if joint.is_adapted() {
        let why = "this model is already adapted, and a second adaptation would dilute what the other banks taught; give the \
                   joint model, which `quorate job result JOB --out FILE` writes";
        return Err(LearnError::Data(why.to_owned()));
    }
    let shared = find_trees(joint)?;
    let mut warn = |text: String| {
        // All numbers are small beside the widened ranges of private rules.
        if !(shared.has_rules() && text.contains(SMALL_NUMBERS)) {
            tell(AdaptEvent::Warning(text));
        }
    };
    let read = |origin, warn: &mut dyn FnMut(String)| {
        let (table, warnings) =
            input.schema.read_table(origin, input.options.clone(), &shared.schema.target, None)?;
        warnings.into_iter().chain(table.notes().iter().cloned()).for_each(warn);
        let expected = (&joint.list_expected(), TRAINING);
        let fault = find_other_numbers(&table, &shared.schema.columns, expected);
        fault.map_or(Ok(table), |fault| Err(LearnError::Data(fault)))
    };
    let table = read(&input.table, &mut warn)?;
    let (own, own_values) = infer_own_columns(&table, &shared.schema, input, &mut warn)?;
    let keys = RowKeys::read(&table, None);
    let mut adapter = Adapter::new(joint, &table, &keys, own, &mut warn)?;
    adapter.own_table.formats = table.find_formats(&[]);
    drop(table);
    let contest = match &input.validation {
        Some(origin) => {
            let later = fit_rows(&read(origin, &mut warn)?, &adapter.spec, &mut warn)?;
            let validation = later.counted().into_owned();
            doubts::check_new_rows(&adapter.all.counted(), &validation)?;
            Contest {
                training: (0..adapter.all.rows)
                    .filter(|row| adapter.all.is_counted(*row))
                    .collect(),
                unseen: Some(validation.clone()).filter(|rows| has_enough(rows, &adapter.spec)),
                validation,
                choice: "given separately".to_owned(),
                seen: Seen::AssumedNot,
            }
        }
        None => adapter.split_rows(&keys)?,
    };
    let mut compared = adapter.compare(joint, &contest, tell)?;
    if input.keeps_own_trees {
        compared.keep_own_trees()?;
    }
    if contest.seen == Seen::Perhaps && compared.report.reason == Reason::LowestLoss {
        tell(AdaptEvent::Warning(SEEN_ROWS.to_owned()));
    }
    let kept = compared.report.kept;
    let measured = compared.found.iter().find(|measured| measured.candidate == kept);
    let ensemble = match measured.filter(|_| contest.seen == Seen::AssumedNot) {
        // It has trained on all rows.
        Some(measured) => measured.ensemble.clone(),
        None => adapter.retrain(&compared, kept, tell)?,
    };
    let mut model = adapter.describe(&ensemble, kept)?;
    for (column, values) in
        own_values.into_iter().filter(|own| adapter.own_columns.contains(&own.0))
    {
        model.provenance.expected.insert(column, values);
    }
    if let Some((rows, measured)) = contest.unseen.zip(measured)
        && shared.schema.classes.len() == 2
        && shared.schema.find_weight().is_none()
    {
        let (workload, state) = measured.ensemble.to_model(&adapter.spec);
        let scores = leanings(&workload, &DEFAULT_CODE, &state, &rows)?;
        model.file.held_out = vec![evaluate(&workload, &scores, &rows)?];
    }
    let report = compared.report;
    doubts::doubt_own_columns(&model, &report)
        .into_iter()
        .for_each(|text| tell(AdaptEvent::Warning(text)));
    Ok((model, report))
}

fn find_trees(joint: &ModelFile) -> Result<&BoostSpec, LearnError> {
    let Workload::Boost(shared) = &joint.workload else {
        let why = "only boosted trees can be adapted; train the joint model with --model boost";
        return Err(LearnError::Data(why.to_owned()));
    };
    Ok(shared)
}

/// The rows on which the candidates train, and those that judge them.
struct Contest {
    /// Places in the party's table, in ascending order.
    training: Vec<usize>,
    validation: Dataset,
    /// How the validation rows were chosen, in words that follow "rows".
    choice: String,
    seen: Seen,
    /// Those of them that the joint model has not seen, if there are enough.
    unseen: Option<Dataset>,
}

impl Contest {
    fn new(rows: &Dataset, split: &OwnSplit, seen: Seen) -> Self {
        Self {
            training: split.training.clone(),
            validation: rows.select(&split.validation),
            choice: split.choice.clone(),
            seen,
            unseen: None,
        }
    }
}

/// The candidates of an adaptation, and the choice among them.
struct Compared {
    /// Empty if the rows are too few to measure any.
    found: Vec<Measured>,
    /// The number of own trees in the last step, if there is one.
    count: Option<u32>,
    /// Whether the candidates have trained on all columns, and compete.
    has_contest: bool,
    report: AdaptReport,
}

impl Compared {
    fn keep_own_trees(&mut self) -> Result<(), LearnError> {
        if self.report.reason == Reason::NoFolds {
            return Err(LearnError::Data(format!("{NO_FOLDS}; give more labelled rows")));
        }
        self.report.kept = Candidate::Own;
        self.report.reason = Reason::Asked;
        Ok(())
    }
}

/// A joint model, and a party's rows with its own columns.
struct Adapter<'a> {
    joint: &'a ModelDocument,
    shared: &'a BoostSpec,
    /// The settings of the party's own trees.
    spec: BoostSpec,
    own_columns: Vec<String>,
    own_table: OwnTable,
    /// All rows of the table, also those without a label.
    all: Dataset,
    /// The rows of the last step, if there are two classes.
    bank_rows: Option<BankRows>,
}

impl<'a> Adapter<'a> {
    fn new(
        joint: &'a ModelDocument,
        table: &Table,
        keys: &RowKeys,
        mut own: Vec<Column>,
        warn: &mut impl FnMut(String),
    ) -> Result<Self, LearnError> {
        own.iter_mut().for_each(keep_spellings);
        let (shared, own_columns) =
            (find_trees(joint)?, own.iter().map(|own| own.name.clone()).collect());
        let schema = Schema {
            columns: [shared.schema.columns.clone(), own].concat(),
            ..shared.schema.clone()
        };
        let spec = own_settings::choose_settings(shared, schema, table.rows());
        let all = fit_rows(table, &spec, warn)?;
        let has_two_classes = shared.schema.classes.len() == 2;
        let bank_rows = has_two_classes.then(|| BankRows::new(&keep_shared(&all, shared), keys));
        let own_table = table.describe_reading(spec.schema.column_names());
        Ok(Self { joint, shared, spec, own_columns, own_table, all, bank_rows })
    }

    fn has_enough(&self, split: &OwnSplit) -> bool {
        [&split.training, &split.validation]
            .iter()
            .all(|rows| has_enough(&self.all.select(rows), &self.spec))
    }

    /// Chooses the validation rows by date or customer. Failing that, it prefers those of the joint training.
    fn split_rows(&self, keys: &RowKeys) -> Result<Contest, LearnError> {
        let Self { shared, all, spec, .. } = self;
        let is_out = list_held_out(shared, &keep_shared(all, shared), keys.groups.as_ref())?;
        let choice =
            if shared.validates_by_date() { "with the newest dates" } else { "drawn at random" };
        let held_out =
            Some(OwnSplit::new(all, |row| is_out[row], choice)).filter(|own| self.has_enough(own));
        let later =
            keys.split(all, &spec.schema, VALIDATION_PERMILLE).filter(|own| self.has_enough(own));
        let split = match (later, held_out) {
            (_, Some(held_out)) if shared.validates_by_date() => held_out,
            (Some(split), _) | (None, Some(split)) => split,
            (None, None) => OwnSplit::draw(all, &spec.schema, VALIDATION_PERMILLE),
        };
        let unseen = Vec::from_iter(split.validation.iter().copied().filter(|row| is_out[*row]));
        let seen = if unseen.len() == split.validation.len() { Seen::No } else { Seen::Perhaps };
        let unseen = Some(all.select(&unseen)).filter(|rows| has_enough(rows, spec));
        Ok(Contest { unseen, ..Contest::new(all, &split, seen) })
    }

    /// Trains and measures the candidates. `joint` stands in for the joint model, and has its columns.
    fn compare(
        &self,
        joint: &ModelFile,
        contest: &Contest,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<Compared, LearnError> {
        let Self { spec, own_columns, .. } = self;
        let training = self.all.select(&contest.training);
        let validation = &contest.validation;
        let shortage = [(&training, "training"), (validation, "validation")]
            .into_iter()
            .find(|(rows, _)| !has_enough(rows, spec));
        let trees = self.cover(joint)?;
        let measure =
            |candidate, ensemble, count| measure(spec, candidate, ensemble, count, validation);
        let conclude = |found: Vec<Measured>, count, has_contest| Compared {
            report: AdaptReport::new(own_columns.clone(), contest, spec, &found),
            found,
            count,
            has_contest,
        };
        let Some(bank_rows) = &self.bank_rows else {
            if let Some((rows, purpose)) = shortage {
                return Err(LearnError::Data(format!(
                    "the {} {purpose} rows are too few, because the comparison needs {LEAST_ROWS}; give more labelled rows, or \
                     use the joint model as it is",
                    rows.rows
                )));
            }
            let mut found = vec![measure(Candidate::Joint, trees.clone(), 0)?];
            found.extend(Trainer { spec, joint: trees }.compare(&training, validation, tell)?);
            return Ok(conclude(found, None, true));
        };

        tell(AdaptEvent::Step("choosing the number of your own trees"));
        let step = self.plan_last_step(self.joint, bank_rows)?;
        let count = step.choose_count(bank_rows)?;
        let has_contest = !own_columns.is_empty() && count.is_some() && shortage.is_none();
        // A small bank's model can still be measured on enough later rows.
        let has_both_classes = [0, 1].iter().all(|class| training.labels.contains(class));
        let mut found = Vec::new();
        if let Some(count) = count.filter(|_| has_both_classes && has_enough(validation, spec)) {
            let rows = bank_rows.keep(|row| contest.training.binary_search(&row).is_ok());
            // Only with separate validation rows is the measured model also the one that is saved.
            let rows = if contest.seen == Seen::AssumedNot { rows } else { rows.thin() };
            let stand_in = self.plan_last_step(joint, bank_rows)?;
            let MixedTrees { own, stacked, mixed } = stand_in.train(&rows, count)?;
            found.push(measure(Candidate::Joint, trees.clone(), 0)?);
            if !has_contest {
                let average = trees.mix(spec, &own, 0.5);
                found.push(measure(Candidate::Own, own, count)?);
                found.push(measure(Candidate::Average, average, count)?);
                found.push(measure(Candidate::Stacked, stacked, count)?);
            } else {
                let trainer = Trainer { spec, joint: mixed.clone() };
                found.extend(trainer.compare(&training, validation, tell)?);
            }
            found.push(measure(Candidate::Mixed, mixed, 2 * count)?);
        }
        if !own_columns.is_empty() && !has_contest {
            tell(AdaptEvent::Warning(format!(
                "your own columns are not used, because the training and the validation rows each need {LEAST_ROWS} of each \
                 class to judge them; give more labelled rows"
            )));
        }
        let mut compared = conclude(found, count, has_contest);
        let report = &mut compared.report;
        report.own_weight = count.map(|_| step.weight);
        if !has_contest {
            report.kept = count.map_or(Candidate::Joint, |_| Candidate::Mixed);
            report.reason = count.map_or(Reason::NoFolds, |_| Reason::Rule);
            let judge = |rival| judge_mixed(&compared.found, rival, validation, spec);
            report.against_own = judge(Candidate::Own);
            report.against_joint = judge(Candidate::Joint).filter(|_| report.unseen);
        }
        Ok(compared)
    }

    /// Returns the trees of a joint model, weighed by the party's rows.
    fn cover(&self, joint: &ModelFile) -> Result<Ensemble, LearnError> {
        Ensemble::new(find_trees(joint)?, trees(&joint.state)?)
            .cover(&self.spec, &self.all.counted())
    }

    fn plan_last_step(&self, joint: &ModelFile, rows: &BankRows) -> Result<LastStep, LearnError> {
        let ensemble = Ensemble::new(find_trees(joint)?, trees(&joint.state)?);
        let spent = joint.noise.as_ref().map(|noise| (noise, joint.count_charges()));
        let facts = JointFacts { class_rows: self.joint.provenance.class_rows, spent };
        Ok(LastStep::new(self.shared, ensemble, facts, rows))
    }

    /// Trains a candidate on all rows, with the numbers of trees that were `compared`.
    fn retrain(
        &self,
        compared: &Compared,
        kept: Candidate,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<Ensemble, LearnError> {
        if kept == Candidate::Joint {
            return self.cover(self.joint);
        }
        tell(AdaptEvent::Step("training on all rows"));
        let start = match self.bank_rows.as_ref().zip(compared.count) {
            Some((rows, count)) => {
                let result = self.plan_last_step(self.joint, rows)?.train(rows, count)?;
                if !compared.has_contest {
                    return Ok(if kept == Candidate::Own { result.own } else { result.mixed });
                }
                result.mixed
            }
            None => self.cover(self.joint)?,
        };
        match compared.found.iter().find(|measured| measured.candidate == kept) {
            Some(best) if kept != Candidate::Mixed => {
                let trainer = Trainer { spec: &self.spec, joint: start };
                trainer.retrain(kept, best.own_trees, &self.all.counted())
            }
            _ => Ok(start),
        }
    }

    /// Returns the trees of a candidate as a model.
    fn describe(&self, ensemble: &Ensemble, kept: Candidate) -> Result<ModelDocument, LearnError> {
        let joint = self.joint;
        let (workload, state) =
            ensemble.to_model(&own_settings::finish_settings(&self.spec, self.shared));
        workload.check()?;
        let file = ModelFile {
            format: FORMAT,
            job: ModelFile::adapted_job(),
            title: format!("not for sharing: {}, adapted", joint.title),
            workload,
            code: joint.code,
            state,
            history: Vec::new(),
            authorities: Vec::new(),
            held_out: Vec::new(),
            noise: None,
        };
        let adapted = Some(Adaptation { job: joint.job, model: joint.hash().into(), kept });
        let provenance = Provenance {
            adapted,
            zoned_times: joint.provenance.zoned_times.clone(),
            expected: joint.list_expected(),
            own_table: Some(self.own_table.clone()).filter(|own| *own != OwnTable::default()),
            ..Provenance::default()
        };
        Ok(ModelDocument { file, provenance })
    }
}

/// Returns how the mixed model compares with a `rival` on the validation `rows`.
fn judge_mixed(
    found: &[Measured],
    rival: Candidate,
    rows: &Dataset,
    spec: &BoostSpec,
) -> Option<Verdict> {
    let find = |candidate| found.iter().find(|measured| measured.candidate == candidate);
    let scores = [find(rival)?.scores.clone(), find(Candidate::Mixed)?.scores.clone()];
    let truths = rows.labels.iter().copied().map(f64::from).collect();
    let weights = spec.schema.find_weight().map(|_| rows.list_weights(&spec.schema).collect());
    Some(PairedScores::new(2, truths, weights, scores).judge()?.verdict)
}

/// Returns rows with only the columns of the `shared` trees, which come first.
fn keep_shared(rows: &Dataset, shared: &BoostSpec) -> Dataset {
    let parts = || shared.schema.columns.iter().flat_map(|column| column.kind.parts());
    let numbers = parts().filter(|part| matches!(part, ColumnPart::Number { .. })).count();
    rows.first_columns(numbers, parts().count() - numbers)
}

/// Returns the inputs that a party's schema file declares, and that its table has but the joint model lacks.
fn list_declared_columns(table: &Table, shared: &Schema, own: &SchemaDocument) -> Vec<Column> {
    let taken = HashSet::<String>::from_iter(shared.column_names().map(|name| name_key(name)));
    let is_own = |column: &Column| {
        column.role().is_none()
            && !taken.contains(&name_key(&column.name))
            && table.source_position(&column.name).is_ok()
    };
    own.file.adapted().columns.into_iter().filter(is_own).collect()
}

/// Returns the inputs that come from columns which the joint model does not read, and the values of all columns.
fn infer_own_columns(
    table: &Table,
    shared: &Schema,
    input: &AdaptInput,
    warn: &mut impl FnMut(String),
) -> Result<(Vec<Column>, Expectations), LearnError> {
    let taken: Vec<usize> =
        shared.column_names().filter_map(|name| table.source_position(name).ok()).collect();
    let is_own = |name: &str| table.source_position(name).is_ok_and(|at| !taken.contains(&at));
    let Hints { categorical, ignored } = &input.hints;
    let mut named = categorical.iter().chain(ignored);
    if let Some(name) = named.find(|name| table.source_position(name).is_ok() && !is_own(name)) {
        return Err(LearnError::Data(format!(
            "the joint model reads column {name}, so it stays as it is; name only your own columns"
        )));
    }
    let mut declared = list_declared_columns(table, shared, &input.schema);
    let source = |name: &String| table.source_position(name).ok();
    declared.retain(|own| {
        categorical.iter().chain(ignored).all(|name| source(name) != source(&own.name))
    });
    // A weight that follows from the class would give the label away.
    let PartySchema { columns: all_declared, .. } = input.schema.file.adapted();
    let is_weight = |name: &String| {
        let mut weights = all_declared
            .iter()
            .filter(|column| matches!(column.role(), Some(ColumnRole::Weight(_))));
        weights.any(|column| source(&column.name) == source(name))
    };
    let is_settled = |name: &&String| {
        is_own(name)
            && (input.schema.excludes(name)
                || is_weight(name)
                || declared.iter().any(|own| source(&own.name) == source(name)))
    };
    for name in table.header().iter().filter(|name| is_own(name) && is_weight(name)) {
        warn(format!(
            "the joint model was trained without weights, so column {name} is not used and every row counts once; for true \
             probabilities, adapt on a table that is not sampled"
        ));
    }
    let ignored = ignored.iter().chain(table.header().iter().filter(is_settled)).cloned().collect();
    let hints = Hints { categorical: categorical.clone(), ignored };
    let (inferred, report) =
        infer_schema_file(table, Some(&shared.target), &[], &hints, &input.kept)?;
    let remarks = report.omitted.iter().map(OmittedColumn::to_remark).chain(report.remarks);
    let matters = |remark: &Remark| {
        remark.kind != RemarkKind::MissingValues && remark.column.as_deref().is_some_and(is_own)
    };
    remarks.filter(matters).for_each(|remark| warn(remark.text));
    let is_empty =
        |kind: &ColumnKind| matches!(kind, ColumnKind::Category { levels } if levels.is_empty());
    let mut expected = inferred.list_expected();
    expected.extend(input.schema.list_expected());
    let columns = inferred.file.columns.into_iter();
    declared.extend(columns.filter(|column| is_own(&column.name) && !is_empty(&column.kind)));
    Ok((declared, expected))
}

/// Returns all rows of a table.
fn fit_rows(
    table: &Table,
    spec: &BoostSpec,
    warn: &mut impl FnMut(String),
) -> Result<Dataset, LearnError> {
    let max_rows = spec.max_rows.max(table.rows() as u64);
    let workload = BoostSpec { max_rows, ..spec.clone() }.into();
    let Fitted { rows, losses, notes } = Fitted::for_owner(table, &workload)?;
    // Trees lose nothing by a few missing or clipped numbers.
    let matters = |loss: &&UnusableValues| {
        is_mostly_lost(Some(&spec.schema), loss)
            || loss.missing == loss.rows
            || (loss.example.is_some() && loss.clipped == 0)
    };
    notes.into_iter().chain(losses.iter().filter(matters).map(ToString::to_string)).for_each(warn);
    Ok(rows)
}

/// Returns the rows of the second of two classes.
fn count_cases(rows: &Dataset, spec: &BoostSpec) -> Option<usize> {
    (spec.schema.classes.len() == 2)
        .then(|| rows.labels.iter().filter(|label| **label == 1).count())
}

fn has_enough(rows: &Dataset, spec: &BoostSpec) -> bool {
    count_cases(rows, spec).map_or(rows.rows, |cases| cases.min(rows.rows - cases)) >= LEAST_ROWS
}
