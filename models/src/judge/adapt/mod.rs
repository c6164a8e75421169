//! Adapts a joint model of boosted trees to one party's table, with all its columns. Nothing is sent.
//!
//! Log loss decides between the candidates, or RMSE for a numeric target. A table without dates and customers is judged on the
//! rows that the joint training held out. Every further column becomes an input, as the party's schema declares it or as
//! inference reads it.

mod candidates;
mod doubts;
mod monthly;
#[cfg(test)]
mod monthly_tests;
mod report;
#[cfg(test)]
mod tests;

use std::collections::HashSet;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::json::Hex32;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, ColumnPart, DEFAULT_CODE, Schema, Workload,
};

use self::candidates::{Measured, Trainer};
pub use self::monthly::{ChosenModel, MonthlyModels};
pub use self::report::AdaptReport;
use self::report::Seen;
use super::choice::later_rows::{OwnSplit, RowKeys};
use super::choice::trial::evaluate;
use crate::error::LearnError;
use crate::learn::adaptation::{Adaptation, Candidate};
use crate::learn::boost::{Ensemble, list_held_out, trees};
use crate::learn::model_document::{ModelDocument, Provenance};
use crate::learn::model_file::{FORMAT, ModelFile, leanings};
use crate::remark::{OmittedColumn, Remark, RemarkKind};
use crate::rows::data::{Dataset, UnusableValues};
use crate::rows::fit::Fitted;
use crate::rows::units::is_mostly_lost;
use crate::schema_file::SchemaDocument;
use crate::schema_file::describe::infer_schema_file;
use crate::schema_file::inference::infer::Hints;
use crate::table::{ReadOptions, Table, TableOrigin, name_key};

/// The share of a table that judges the candidates.
const VALIDATION_PERMILLE: u16 = 300;
/// The fewest training and validation rows. With two classes, each class needs so many.
const LEAST_ROWS: usize = 10;

const SEEN_ROWS: &str = "if the joint model was trained on this table, it has seen validation rows, and the figures favour \
    it; for a fair comparison, give later rows for the validation";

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

/// Returns the best of the candidates as a model, and the figures of all.
///
/// # Errors
/// [`LearnError::Data`] if the model has no boosted trees, or a table does not fit it or has too few rows.
pub fn adapt(
    joint: &ModelFile,
    input: &AdaptInput,
    tell: &mut dyn FnMut(AdaptEvent),
) -> Result<(ModelDocument, AdaptReport), LearnError> {
    let shared = find_trees(joint)?;
    let mut warn = |text| tell(AdaptEvent::Warning(text));
    let read = |origin, warn: &mut dyn FnMut(String)| {
        let (table, warnings) =
            input.schema.read_table(origin, input.options.clone(), &shared.schema.target, None)?;
        warnings.into_iter().chain(table.notes().iter().cloned()).for_each(warn);
        Ok::<_, LearnError>(table)
    };
    let table = read(&input.table, &mut warn)?;
    let own = infer_own_columns(&table, &shared.schema, input, &mut warn)?;
    let adapter = Adapter::new(joint, &table, own, &mut warn)?;
    let keys = RowKeys::read(&table, None);
    drop(table);
    let contest = match &input.validation {
        Some(origin) => {
            let later = fit_rows(&read(origin, &mut warn)?, &adapter.spec, &mut warn)?;
            let (training, validation) =
                (adapter.all.counted().into_owned(), later.counted().into_owned());
            doubts::check_new_rows(&training, &validation)?;
            let unseen = Some(validation.clone());
            Contest {
                training,
                validation,
                choice: "given separately".to_owned(),
                seen: Seen::AssumedNot,
                unseen,
            }
        }
        None => adapter.split_rows(&keys)?,
    };
    if contest.seen == Seen::Perhaps {
        warn(SEEN_ROWS.to_owned());
    }
    let (found, report) = adapter.compare(joint, &contest, tell)?;
    let mut model = adapter.finish(&found, report.kept, contest.seen != Seen::AssumedNot, tell)?;
    if let Some(rows) = contest
        .unseen
        .filter(|_| shared.schema.classes.len() == 2 && shared.schema.find_weight().is_none())
    {
        let (workload, state) = found[report.kept as usize].ensemble.to_model(&adapter.spec);
        let scores = leanings(&workload, &DEFAULT_CODE, &state, &rows)?;
        model.file.held_out = vec![evaluate(&workload, &scores, &rows)?];
    }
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
    training: Dataset,
    validation: Dataset,
    /// How the validation rows were chosen, in words that follow "rows".
    choice: String,
    seen: Seen,
    /// Those of them that the joint model has not seen, if there are enough.
    unseen: Option<Dataset>,
}

impl Contest {
    fn new(rows: &Dataset, split: &OwnSplit, seen: Seen) -> Self {
        let (training, validation) = (rows.select(&split.training), rows.select(&split.validation));
        Self { training, validation, choice: split.choice.clone(), seen, unseen: None }
    }
}

/// A joint model, and a party's rows with its own columns.
struct Adapter<'a> {
    joint: &'a ModelFile,
    shared: &'a BoostSpec,
    /// The settings of the party's own trees.
    spec: BoostSpec,
    own_columns: Vec<String>,
    /// All rows of the table, also those without a label.
    all: Dataset,
}

impl<'a> Adapter<'a> {
    fn new(
        joint: &'a ModelFile,
        table: &Table,
        own: Vec<Column>,
        warn: &mut impl FnMut(String),
    ) -> Result<Self, LearnError> {
        let (shared, own_columns) =
            (find_trees(joint)?, own.iter().map(|own| own.name.clone()).collect());
        let schema = Schema {
            columns: [shared.schema.columns.clone(), own].concat(),
            ..shared.schema.clone()
        };
        let spec = candidates::choose_settings(shared, schema, table.rows());
        Ok(Self { joint, shared, all: fit_rows(table, &spec, warn)?, spec, own_columns })
    }

    fn has_enough(&self, split: &OwnSplit) -> bool {
        [&split.training, &split.validation]
            .iter()
            .all(|rows| has_enough(&self.all.select(rows), &self.spec))
    }

    /// Chooses the validation rows by date or customer. Failing that, it prefers those of the joint training.
    fn split_rows(&self, keys: &RowKeys) -> Result<Contest, LearnError> {
        let Self { shared, all, spec, .. } = self;
        let parts = || shared.schema.columns.iter().flat_map(|column| column.kind.parts());
        let numbers = parts().filter(|part| matches!(part, ColumnPart::Number { .. })).count();
        let is_out = list_held_out(shared, &all.first_columns(numbers, parts().count() - numbers))?;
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
    ) -> Result<([Measured; 4], AdaptReport), LearnError> {
        for (rows, purpose) in
            [(&contest.training, "training"), (&contest.validation, "validation")]
        {
            if !has_enough(rows, &self.spec) {
                let cases = count_cases(rows, &self.spec)
                    .map_or(String::new(), |cases| format!(" with {cases} cases"));
                return Err(LearnError::Data(format!(
                    "the {} {purpose} rows{cases} are too few, because each class needs {LEAST_ROWS}; give more labelled rows, or \
                     use the joint model as it is",
                    rows.rows
                )));
            }
        }
        let found =
            self.make_trainer(joint)?.compare(&contest.training, &contest.validation, tell)?;
        let report = AdaptReport::new(self.own_columns.clone(), contest, &self.spec, &found);
        Ok((found, report))
    }

    fn make_trainer(&self, joint: &ModelFile) -> Result<Trainer<'_>, LearnError> {
        let trees = Ensemble::new(find_trees(joint)?, trees(&joint.state)?);
        Ok(Trainer { spec: &self.spec, joint: trees.cover(&self.spec, &self.all.counted())? })
    }

    /// Returns a candidate as a model: as it was measured, or trained again on all rows.
    fn finish(
        &self,
        found: &[Measured; 4],
        kept: Candidate,
        trains_again: bool,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<ModelDocument, LearnError> {
        let (joint, best) = (self.joint, &found[kept as usize]);
        let (workload, state) = if trains_again && kept != Candidate::Joint {
            tell(AdaptEvent::Step("training the best one again on all rows"));
            self.make_trainer(joint)?.retrain(kept, best.own_trees, &self.all.counted())?
        } else {
            best.ensemble.clone()
        }
        .to_model(&candidates::finish_settings(&self.spec, self.shared));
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
        Ok(ModelDocument { file, provenance: Provenance { adapted, ..Provenance::default() } })
    }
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

/// Returns the inputs that come from columns which the joint model does not read.
fn infer_own_columns(
    table: &Table,
    shared: &Schema,
    input: &AdaptInput,
    warn: &mut impl FnMut(String),
) -> Result<Vec<Column>, LearnError> {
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
    let is_settled = |name: &&String| {
        is_own(name)
            && (input.schema.excludes(name)
                || declared.iter().any(|own| source(&own.name) == source(name)))
    };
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
    let columns = inferred.file.columns.into_iter();
    declared.extend(columns.filter(|column| is_own(&column.name) && !is_empty(&column.kind)));
    Ok(declared)
}

/// Returns all rows of a table.
fn fit_rows(
    table: &Table,
    spec: &BoostSpec,
    warn: &mut impl FnMut(String),
) -> Result<Dataset, LearnError> {
    let max_rows = spec.max_rows.max(table.rows() as u64);
    let workload = BoostSpec { max_rows, ..spec.clone() }.into();
    let Fitted { rows, losses, notes } = Fitted::new(table, &workload, "")?;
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
