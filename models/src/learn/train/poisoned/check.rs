//! Implements the whole check of a table: both searches, and what they cannot judge.

use core::fmt;

use quorate_protocols::workload::{ColumnPart, Schema};
use serde::Serialize;

use super::super::super::LearnError;
use super::super::super::metrics::auc;
use super::super::super::model_file::ModelFile;
use super::bins::{BinnedFeature, LEAST_GROUP};
use super::trigger::find_triggers;
use super::{ClusteredRows, LEAST_CLASS, Suspicion, cluster_rows, sample_classes};
use crate::rows::data::Dataset;

/// If a trigger needs a larger share of a class to be found, the check cannot judge that class.
const JUDGED_SHARE: f64 = 1.0 / 3.0;
/// Minimum number of rows of each class for an AUC.
const LEAST_CASES: usize = 20;
/// AUC below which rows contradict a model.
const CONTRARY: f64 = 0.4;

/// The result of checking a table for poisoned rows.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RowCheck {
    /// Number of checked rows.
    pub rows: usize,
    /// The result in one word.
    pub verdict: RowVerdict,
    /// Groups of rows that may be poisoned. No row is in two groups.
    pub suspicious: Vec<Suspicion>,
    /// What the check cannot judge.
    pub limits: Vec<CheckLimit>,
    /// Share of a judged class below which a trigger can go unnoticed. `None` if no class could be judged.
    pub least_share: Option<f64>,
}

/// The summary of a [`RowCheck`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RowVerdict {
    /// The check names rows.
    Suspicious,
    /// The check names no row, but it could not judge everything.
    Inconclusive,
    /// The check judged all classes, and names no row.
    NothingFound,
}

/// Something that the check cannot judge.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "reason", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CheckLimit {
    /// These classes have too few rows for a trigger to show, given how well the columns predict them.
    TooFewRows {
        /// Names of the classes.
        classes: Vec<String>,
    },
    /// In these classes, the check cannot find wrong labels that have no trigger.
    UncertainLabels {
        /// Names of the recorded classes.
        classes: Vec<String>,
    },
    /// A pattern in these columns acts like a trigger, but honest rows could explain it.
    UncertainPattern {
        /// Names of the pattern's columns.
        columns: Vec<String>,
    },
    /// The search ended while it was still finding triggers.
    TooManyTriggers,
    /// Most rows have the class that the model does not expect.
    ContradictsModel {
        /// The model's AUC on the rows.
        auc: f64,
    },
}

impl fmt::Display for CheckLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooFewRows { classes } => write!(
                f,
                "cannot judge the classes {classes:?}, because they or the other classes have too few rows for what \
                 the columns reveal about them; check a larger table"
            ),
            Self::UncertainLabels { classes } => write!(
                f,
                "cannot judge whether the classes {classes:?} have wrong labels without a trigger, because the network \
                 does not recognise the rows of the other classes reliably; compare a sample with its source"
            ),
            Self::UncertainPattern { columns } => write!(
                f,
                "cannot judge a pattern in {}: its rows look like another class, but they are too few or too many for a \
                 verdict; review the frequent values of these columns",
                columns.join(", ")
            ),
            Self::TooManyTriggers => {
                f.write_str("the table may have further triggers; repair it and check it again")
            }
            Self::ContradictsModel { auc } => write!(
                f,
                "the classes of these rows contradict the model (AUC {auc:.2}); check whether the table swaps the classes"
            ),
        }
    }
}

/// Looks for rows with a trigger and for groups of rows with wrong labels.
///
/// # Errors
/// [`LearnError::Data`] if the model has no classes, and [`LearnError::State`] if the rows are of another job.
pub fn check_rows(model: &ModelFile, data: &Dataset) -> Result<RowCheck, LearnError> {
    let schema = model.schema()?;
    if schema.classes.len() < 2 {
        return Err(LearnError::Data(
            "checking rows requires a model with classes, but this model predicts a number".into(),
        ));
    }
    check_labels(schema, data)?;
    let mut check = join_searches(schema, data, cluster_rows(model, data)?)?;
    if let Some(auc) = measure_contradiction(model, data)? {
        check.limits.insert(0, CheckLimit::ContradictsModel { auc });
        if check.suspicious.is_empty() {
            check.verdict = RowVerdict::Inconclusive;
        }
    }
    Ok(check)
}

/// Checks that every row has one of the schema's classes.
pub(super) fn check_labels(schema: &Schema, data: &Dataset) -> Result<(), LearnError> {
    let is_class = |label: &u32| (*label as usize) < schema.classes.len();
    let fits = data.labels.len() == data.rows && data.labels.iter().all(is_class);
    if fits { Ok(()) } else { Err(LearnError::State) }
}

/// Searches for triggers, and adds the clustered groups that this search does not explain.
pub(super) fn join_searches(
    schema: &Schema,
    data: &Dataset,
    clustered: ClusteredRows,
) -> Result<RowCheck, LearnError> {
    let classes = schema.classes.len();
    let sample = sample_classes(data, classes);
    let features = bin_features(schema, data, &sample)?;
    let search = find_triggers(&features, (&data.labels, classes), sample);
    let mut sizes = vec![0usize; classes];
    data.labels.iter().for_each(|label| sizes[*label as usize] += 1);
    let name_class = |class: usize| schema.classes[class].clone();
    let name_columns = |columns: &[usize]| -> Vec<String> {
        columns.iter().map(|column| schema.columns[*column].name.clone()).collect()
    };
    let (mut suspicious, mut is_named) = (Vec::new(), vec![false; data.rows]);
    for found in search.found {
        found.rows.iter().for_each(|row| is_named[*row] = true);
        suspicious.push(Suspicion {
            class: name_class(found.class),
            like: found.like.map(name_class),
            columns: name_columns(&found.columns),
            rows: found.rows,
            of: sizes[found.class],
        });
    }
    for mut found in clustered.found {
        let all = found.rows.len();
        found.rows.retain(|row| !is_named[*row]);
        // A cluster around the rows of a trigger holds some honest rows, too.
        if found.rows.len() * 2 > all {
            suspicious.push(found);
        }
    }

    let present = (0..classes).filter(|class| sizes[*class] > 0);
    let (judged, unjudged): (Vec<usize>, Vec<usize>) = present.partition(|class| {
        // A trigger shows only in rows that resemble another class of the table.
        let has_others = data.rows - sizes[*class] >= LEAST_GROUP;
        has_others && sizes[*class] >= LEAST_CLASS && search.least_shares[*class] <= JUDGED_SHARE
    });
    let least_share = judged.iter().map(|class| search.least_shares[*class]).reduce(f64::max);
    // A wrong label shows only if the network recognises the row's true class.
    let is_uncertain = |class: &usize| clustered.known.iter().all(|known| known == class);
    let uncertain: Vec<String> = judged.into_iter().filter(is_uncertain).map(name_class).collect();
    let mut limits = Vec::new();
    if !unjudged.is_empty() || data.rows == 0 {
        let classes = unjudged.into_iter().map(name_class).collect();
        limits.push(CheckLimit::TooFewRows { classes });
    }
    if !uncertain.is_empty() {
        limits.push(CheckLimit::UncertainLabels { classes: uncertain });
    }
    for columns in &search.undecided {
        limits.push(CheckLimit::UncertainPattern { columns: name_columns(columns) });
    }
    if !search.is_complete {
        limits.push(CheckLimit::TooManyTriggers);
    }
    let verdict = match (suspicious.is_empty(), limits.is_empty()) {
        (false, _) => RowVerdict::Suspicious,
        (true, false) => RowVerdict::Inconclusive,
        (true, true) => RowVerdict::NothingFound,
    };
    Ok(RowCheck { rows: data.rows, verdict, suspicious, limits, least_share })
}

/// Returns the position in the schema of the column of each number of a row, and of each level.
pub(super) fn list_parts(schema: &Schema) -> [Vec<usize>; 2] {
    let (mut numbers, mut levels) = (Vec::new(), Vec::new());
    for (place, column) in schema.columns.iter().enumerate() {
        for part in column.kind.parts() {
            match part {
                ColumnPart::Number { .. } => numbers.push(place),
                ColumnPart::Levels(_) => levels.push(place),
            }
        }
    }
    [numbers, levels]
}

fn bin_features(
    schema: &Schema,
    data: &Dataset,
    sample: &[usize],
) -> Result<Vec<BinnedFeature>, LearnError> {
    let [numbers, levels] = list_parts(schema);
    if data.numeric.len() != numbers.len() * data.rows
        || data.levels.len() != levels.len() * data.rows
    {
        return Err(LearnError::State);
    }
    let mut features = Vec::new();
    for (place, column) in numbers.iter().enumerate() {
        let values = data.numeric.iter().skip(place).step_by(numbers.len());
        features.push(BinnedFeature::of_numbers(*column, &values.copied().collect::<Vec<_>>()));
    }
    for (place, column) in levels.iter().enumerate() {
        let values = data.levels.iter().skip(place).step_by(levels.len());
        let values: Vec<f64> = values.copied().map(f64::from).collect();
        features.push(BinnedFeature::of_levels(*column, &values, sample));
    }
    Ok(features)
}

/// Returns the AUC of the model on rows of two classes, if most of them have the class that the model does not expect.
fn measure_contradiction(model: &ModelFile, data: &Dataset) -> Result<Option<f64>, LearnError> {
    let positive: Vec<bool> = data.labels.iter().map(|label| *label == 1).collect();
    let cases = positive.iter().filter(|is_case| **is_case).count();
    if model.schema()?.classes.len() != 2 || cases.min(positive.len() - cases) < LEAST_CASES {
        return Ok(None);
    }
    let chances = model.scores(data)?;
    let scores: Vec<f64> = chances.iter().filter_map(|own| own.last().copied()).collect();
    let area = auc(&scores, &positive);
    Ok((area < CONTRARY).then_some(area))
}
