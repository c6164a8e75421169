//! What a party does with its rows in a job of one workload, and what the model says of rows.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{Schema, Workload};
use serde_json::Value;

use super::LearnError;
use super::metrics::{Metrics, strongest};
use super::model_file::ModelFile;
pub use super::presets::{STATISTICS, USUAL};
use super::reasons::Reasons;
use crate::export::{ExportFormat, ExportedModel, PortableModel};
use crate::rows::blocks::RowBlocks;
use crate::rows::data::Dataset;

/// A model at some point of its training.
#[derive(Clone, Copy)]
pub struct Model<'a> {
    /// Code of its real numbers.
    pub code: &'a FixedPoint,
    /// Its state.
    pub state: &'a ModelState,
}

/// What a party has before a round.
#[derive(Clone, Copy)]
pub struct RoundInput<'a> {
    /// The model that the round starts from.
    pub model: Model<'a>,
    /// The party's rows.
    pub data: &'a Dataset,
    /// Its name, which enters the seeds of its shuffles.
    pub party: &'a str,
    /// The round of the whole training.
    pub round: u32,
}

/// What of a party's rows a training sees, and the same training on these alone.
pub struct HeldOutParts {
    /// The rows that it sees.
    pub seen: Dataset,
    /// Those that are held out.
    pub held_out: Dataset,
    /// A training by the same settings that holds none out.
    pub own: Workload,
}

/// A training that goes on from a model.
pub struct Continued {
    /// The whole training.
    pub workload: Workload,
    /// How many of its rounds the model has behind it.
    pub first: u32,
    /// The model.
    pub state: ModelState,
}

/// One workload at a party. It may keep from round to round what need not be computed again: one learner sees the rows
/// of one party.
pub trait Learner: Send {
    /// The rows behind what the party adds to a round, and the exact body.
    ///
    /// # Errors
    /// [`LearnError`] when state or rows are of another job.
    ///
    /// # Security
    /// Others see that a party leaves a job, and when a contribution comes. So no content of rows is an error: what cannot be
    /// computed of them has a neutral value, such as the shared weights. And rows that [do not count](crate::rows::data::NOT_COUNTED)
    /// take as much time as others.
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError>;

    /// As [`Learner::contribution`], for `rows` in place of those of `turn`. A learner whose sums add up over blocks need not load
    /// them together.
    #[doc(hidden)]
    fn add_blocks(
        &mut self,
        turn: &RoundInput<'_>,
        rows: &RowBlocks,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        self.contribution(&RoundInput { data: rows.join()?, ..*turn })
    }

    /// Returns whether the last contribution has a neutral value, since the training on these rows failed.
    ///
    /// # Security
    /// Only the party itself may know.
    fn has_failed(&self) -> bool {
        false
    }

    /// Of each row a value for each class: its probability, or for a support vector machine its decision value; the
    /// number, where the target is one.
    ///
    /// # Errors
    /// [`LearnError::State`] when the workload makes no model of rows, or the state is of another one.
    fn scores(&self, _model: Model<'_>, _data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        Err(LearnError::State)
    }

    /// The class of each row.
    ///
    /// # Errors
    /// As [`Learner::scores`].
    fn classes(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<u32>, LearnError> {
        Ok(self.scores(model, data)?.iter().map(|scores| strongest(scores)).collect())
    }

    /// How good the model is on rows with classes.
    ///
    /// # Errors
    /// As [`Learner::scores`].
    fn metrics(&self, model: Model<'_>, data: &Dataset) -> Result<Metrics, LearnError> {
        let labels: Vec<usize> = data.labels.iter().map(|label| *label as usize).collect();
        Ok(Metrics::of_chances(&self.scores(model, data)?, &labels))
    }

    /// Returns the model as arithmetic on the columns of a table.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the workload makes no model of rows, or when other systems cannot read a column.
    fn portable(&self, _model: Model<'_>) -> Result<PortableModel, LearnError> {
        Err(no_model())
    }

    /// Returns the model as a file that other systems read.
    ///
    /// # Errors
    /// As [`Learner::portable`], and [`LearnError::Data`] when the format cannot express the model.
    fn export(&self, model: Model<'_>, format: ExportFormat) -> Result<ExportedModel, LearnError> {
        self.portable(model)?.write(format)
    }

    /// Returns the features of a file that [`Learner::export`] makes for XGBoost, and their values row by row.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the model has no such features.
    fn xgboost_features(&self, _data: &Dataset) -> Result<(Vec<String>, Vec<f32>), LearnError> {
        let why = "only boosted trees have features for XGBoost; export the model as onnx, pmml or sql, which read rows as they are";
        Err(LearnError::Data(why.to_owned()))
    }

    /// How much each feature moved the scores of rows.
    ///
    /// # Errors
    /// [`LearnError::Data`] for models that do not tell.
    fn reasons(&self, _model: Model<'_>, _data: &Dataset) -> Result<Reasons, LearnError> {
        Err(no_reasons())
    }

    /// Columns by their share in the model, the most important first; none where it does not tell.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state is of another workload.
    fn importance(&self, _state: &ModelState) -> Result<Vec<(String, f64)>, LearnError> {
        Ok(Vec::new())
    }

    /// What the readers of a model's file want to know beside its state, as keys and values; `sum` is the last opened one.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state is of another workload.
    fn describe(&self, file: &ModelFile, sum: Option<&OpenedSum>) -> Result<Value, LearnError>;

    /// The same for people, where keys and values would be hard to read.
    ///
    /// # Errors
    /// As [`Learner::describe`].
    fn lines(&self, _file: &ModelFile) -> Result<Vec<String>, LearnError> {
        Ok(Vec::new())
    }

    /// The round that made the model by which rows are scored, where it is not the last.
    fn chosen_round(&self, _state: &ModelState) -> Option<u32> {
        None
    }

    /// The party's rows as the training of this model saw them; `None` where it held none out.
    ///
    /// # Errors
    /// [`LearnError::State`] when rows or state are of another job.
    fn apart(
        &self,
        _state: &ModelState,
        _data: &Dataset,
        _party: &str,
    ) -> Result<Option<HeldOutParts>, LearnError> {
        Ok(None)
    }

    /// The training that goes on from a model, for so many rounds or trees more.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the reason, where there is nothing to go on from.
    fn continued(&self, _state: &ModelState, _more: Option<u32>) -> Result<Continued, LearnError> {
        Err(nothing_to_go_on_from(
            "training can continue only from trained weights or boosted trees",
        ))
    }
}

pub(super) fn no_model() -> LearnError {
    LearnError::Data("this job result is not a model that can score rows".to_owned())
}

pub(super) fn no_reasons() -> LearnError {
    LearnError::Data("only boosted trees and linear models can explain a row's score".to_owned())
}

pub(super) fn nothing_to_go_on_from(why: &str) -> LearnError {
    LearnError::Data(format!("{why}; train a new model from its schema (--train)"))
}

/// The settings of a workload whose parties read rows of a table.
pub(super) trait NewLearner {
    /// Returns a learner for one party.
    fn new_learner(&self) -> Box<dyn Learner>;
}

/// Expands to the learner of a workload that reads rows, and to `None` for other workloads.
macro_rules! learner_of {
    (Next, rows, $spec:ident) => {
        learner(&$spec.workload)
    };
    ($variant:ident, rows, $spec:ident) => {
        Some($spec.new_learner())
    };
    ($variant:ident, $input:ident, $spec:ident) => {{
        let _ = $spec;
        None
    }};
}

macro_rules! define_learner {
    ($(
        $variant:ident($spec:ty) is $kind:ident, $input:ident
        $(in $key:ident($table:ty))? $(mod $module:ident($module_table:ty))?;
    )*) => {
        /// Returns the learner of a workload, or `None` unless all parties have tables with the same columns.
        #[must_use]
        pub fn learner(workload: &Workload) -> Option<Box<dyn Learner>> {
            match workload {
                Workload::Sum { .. } => None,
                $(Workload::$variant(spec) => learner_of!($variant, $input, spec),)*
            }
        }
    };
}

quorate_protocols::list_workloads!(define_learner);

/// What a party adds to a round of a job; `kept` is its learner from the rounds before, if there were any.
///
/// # Errors
/// [`LearnError::Round`] when the job has no such round, or none of this kind; otherwise as [`Learner::contribution`].
pub fn contribute(
    kept: &mut Option<Box<dyn Learner>>,
    workload: &Workload,
    turn: &RoundInput<'_>,
) -> Result<(u64, Vec<i64>), LearnError> {
    let learner = resume_learner(kept, workload, turn.round)?;
    learner.contribution(&RoundInput { round: workload.whole_round(turn.round), ..*turn })
}

/// As [`contribute`], for `rows` in place of those of `turn`.
#[doc(hidden)]
pub fn contribute_blocks(
    kept: &mut Option<Box<dyn Learner>>,
    workload: &Workload,
    turn: &RoundInput<'_>,
    rows: &RowBlocks,
) -> Result<(u64, Vec<i64>), LearnError> {
    let learner = resume_learner(kept, workload, turn.round)?;
    learner.add_blocks(&RoundInput { round: workload.whole_round(turn.round), ..*turn }, rows)
}

fn resume_learner<'a>(
    kept: &'a mut Option<Box<dyn Learner>>,
    workload: &Workload,
    round: u32,
) -> Result<&'a mut Box<dyn Learner>, LearnError> {
    let none = || LearnError::Round(round);
    workload.purpose(round).ok_or_else(none)?;
    Ok(match kept {
        Some(known) => known,
        None => kept.insert(learner(workload).ok_or_else(none)?),
    })
}

/// What a job is to be like that is made from a schema.
#[derive(Clone, Debug)]
pub struct TrainingRequest {
    /// Parties of the job.
    pub parties: u32,
    /// Whether every round waits for all of them.
    pub of_all: bool,
    /// Rounds of training, or trees; those that suit the model, if it is left open.
    pub rounds: Option<u32>,
    /// Groups of categories whose combinations are counted, by the names of the columns.
    pub by: Vec<Vec<String>>,
}

/// A model that is trained on tables with a schema, without further settings.
#[derive(Clone, Copy, Debug)]
pub struct JobPreset {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it is.
    pub about: &'static str,
    /// The training.
    pub workload: fn(Schema, &TrainingRequest) -> Workload,
}
