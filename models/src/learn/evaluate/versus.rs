//! Which of two models is better on the same rows, and whether that is more than chance.
//!
//! Every party deals its rows into random groups. The difference of the two models without each group in turn tells how far it
//! varies by chance: the delete-a-group jackknife (Kott, "The Delete-a-Group Jackknife", Journal of Official Statistics, 2001).
//! Both models score the same rows, so what makes rows hard for both cancels out. In simulations with two equally good models the
//! difference counts as more than chance in 1 to 6 % of the jobs.

use std::fmt;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    COMPARED_GROUPS, ColumnPart, ColumnRole, CompareSpec, EvaluateSpec, FINE_BINS, Schema,
    ScoredModel, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::LearnError;
use super::super::held_out::{Bins, Evaluation};
use super::super::learner::{Learner, NewLearner, RoundInput};
use super::super::model_file::{ModelFile, hash_scored_model};
use super::super::train::shuffle;
use super::{Assessment, counts};
use crate::rows::data::Dataset;
use crate::words::{figure, printable};

/// The 97.5 % quantile of Student's t distribution with one degree of freedom less than there are groups.
const STUDENT: f64 = 2.093;

/// A party whose rows are scored by two models.
struct CompareLearner(CompareSpec);

impl NewLearner for CompareSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(CompareLearner(self.clone()))
    }
}

impl Learner for CompareLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        let rows = turn.data.count_weighted(&self.0.schema);
        Ok((rows, compared_counts(&self.0, turn.data, turn.party)?))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        Ok(json!({
            "comparison": ModelComparison::new(file)?,
            "old_scoring_hash": hash_scored_model(&self.0.old.0).to_string(),
            "new_scoring_hash": hash_scored_model(&self.0.new.0).to_string(),
        }))
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        let positive = file.schema()?.positive();
        let positive = positive.map(|class| format!("the positive class: {}", printable(class)));
        Ok(positive.into_iter().chain(ModelComparison::new(file)?.lines()).collect())
    }
}

/// One of two models.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ComparedModel {
    /// The model that is in use.
    Old,
    /// The model that may replace it.
    New,
}

/// How two models do on the same rows of all parties.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ModelComparison {
    /// The better model; none if the difference may be chance.
    pub better: Option<ComparedModel>,
    /// The figure that decides which model is better; none if the rows are too few.
    pub decided_by: Option<String>,
    /// The figures of both models.
    pub figures: Vec<ComparedFigure>,
    /// The old model on all rows.
    pub old: Evaluation,
    /// The new model on all rows.
    pub new: Evaluation,
}

/// A figure of two models on the same rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ComparedFigure {
    /// Its name, as evaluations have it.
    pub name: String,
    /// Of the old model.
    pub old: f64,
    /// Of the new model.
    pub new: f64,
    /// The ends of the 95 % confidence interval of the difference, new less old.
    pub interval: [f64; 2],
    /// The better model by this figure; none if the difference may be chance.
    pub better: Option<ComparedModel>,
}

/// The figures by which models are compared, the one that decides first: its name, its value, and whether more is better.
type Figure = (&'static str, fn(&Evaluation) -> Option<f64>, bool);

const FIGURES: [Figure; 5] = [
    ("average_precision", |found| found.average_precision, true),
    ("rmse", |found| found.rmse, false),
    ("log_loss", |found| found.log_loss, false),
    ("auc", |found| found.auc, true),
    ("recall", |found| found.recall, true),
];

impl ModelComparison {
    /// Returns what a comparison has opened.
    ///
    /// # Errors
    /// [`LearnError::State`] when the file is of another job.
    pub fn new(file: &ModelFile) -> Result<Self, LearnError> {
        let Workload::Compare(spec) = &file.workload else { return Err(LearnError::State) };
        Self::of_counts(spec, &file.state.params)
    }

    /// Returns whether a job compares two models.
    #[must_use]
    pub const fn is_comparison(workload: &Workload) -> bool {
        matches!(workload, Workload::Compare(_))
    }

    /// Returns whether `model` is the new one of the two models that a job compares, or `None` for another kind of job.
    #[must_use]
    pub fn is_new_model(workload: &Workload, model: &ModelFile) -> Option<bool> {
        let Workload::Compare(spec) = workload else { return None };
        let only_new = Workload::Compare(CompareSpec { old: spec.new.clone(), ..spec.clone() });
        Some(only_new.looks_at(&model.workload, &model.state))
    }

    fn of_counts(spec: &CompareSpec, cells: &[i64]) -> Result<Self, LearnError> {
        let size = usize::try_from(spec.score_cells()).map_err(|_| LearnError::State)?;
        if cells.len() as u64 != spec.cells() {
            return Err(LearnError::State);
        }
        let groups: Vec<&[i64]> = cells.chunks_exact(2 * size).collect();
        let mut all = vec![0; 2 * size];
        groups.iter().for_each(|own| all.iter_mut().zip(*own).for_each(|(sum, rows)| *sum += rows));
        let judged = |cells: &[i64]| {
            let (old, new) = cells.split_at(size);
            [(old, &spec.old), (new, &spec.new)].map(|(cells, model)| {
                let workload = &model.0.workload;
                match workload.real_target() {
                    Some(target) => Evaluation::of_errors(cells, target),
                    None => {
                        Evaluation::of_rows(Bins::wide(FINE_BINS), cells, workload.has_margins())
                    }
                }
            })
        };
        let without = |group: &&[i64]| {
            let rest: Vec<i64> = all.iter().zip(*group).map(|(sum, rows)| sum - rows).collect();
            judged(&rest)
        };
        let (rest, [old, new]) = (groups.iter().map(without).collect::<Vec<_>>(), judged(&all));
        let compared = FIGURES.iter().filter_map(|(name, value, more_is_better)| {
            let (before, after) = (value(&old)?, value(&new)?);
            let difference = |[old, new]: &[Evaluation; 2]| Some(value(new)? - value(old)?);
            let differences: Vec<f64> = rest.iter().map(difference).collect::<Option<_>>()?;
            let count = differences.len() as f64;
            let mean = differences.iter().sum::<f64>() / count;
            let squares: f64 = differences.iter().map(|own| (own - mean) * (own - mean)).sum();
            let reach = STUDENT * (squares * (count - 1.0) / count).sqrt();
            let interval = [after - before - reach, after - before + reach];
            let better = match (interval, more_is_better) {
                ([low, _], true) if low > 0.0 => Some(ComparedModel::New),
                ([_, high], false) if high < 0.0 => Some(ComparedModel::New),
                ([_, high], true) if high < 0.0 => Some(ComparedModel::Old),
                ([low, _], false) if low > 0.0 => Some(ComparedModel::Old),
                _ => None,
            };
            Some(ComparedFigure {
                name: (*name).to_owned(),
                old: before,
                new: after,
                interval,
                better,
            })
        });
        let figures: Vec<ComparedFigure> = compared.collect();
        let first = figures.first();
        let (better, decided_by) =
            (first.and_then(|first| first.better), first.map(|first| first.name.clone()));
        Ok(Self { better, decided_by, figures, old, new })
    }

    /// Returns the result for people: the better model first, then each figure.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let rows = self.old.rows;
        let Some(first) = self.figures.first() else {
            return vec![format!("{rows} rows are too few to compare the models")];
        };
        let by = words(&first.name);
        let verdict = match self.better {
            Some(ComparedModel::New) => format!("the new model is better, measured by {by}"),
            Some(ComparedModel::Old) => format!("the old model is better, measured by {by}"),
            None => format!("neither model is better: the difference in {by} may be due to chance"),
        };
        let of_figure = |own: &ComparedFigure| {
            let ComparedFigure { name, old, new, interval: [low, high], .. } = own;
            format!(
                "{}: {} old, {} new; difference {} (95 % interval from {} to {})",
                words(name),
                figure(*old),
                figure(*new),
                signed(new - old),
                signed(*low),
                signed(*high)
            )
        };
        [format!("{verdict}, on {rows} rows")]
            .into_iter()
            .chain(self.figures.iter().map(of_figure))
            .collect()
    }
}

/// Returns the job that compares two models.
///
/// # Errors
/// [`LearnError`] when one of them scores no rows, or when they predict different columns or classes.
pub fn compared(old: &ModelFile, new: &ModelFile) -> Result<Workload, LearnError> {
    let [old, new] = [old, new].map(|own| ScoredModel::new(&own.workload, own.code, &own.state));
    let workload = Workload::Compare(CompareSpec::new(old, new)?);
    workload.check()?;
    Ok(workload)
}

/// The better of two models that two evaluations have judged, perhaps on different rows.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BetterEvaluated {
    /// The model with the better figure; none if the figures are equal.
    pub model: Option<ComparedModel>,
    /// The name of the figure.
    pub decided_by: String,
    /// The figure in the earlier evaluation.
    pub old: f64,
    /// The figure in the later evaluation.
    pub new: f64,
}

impl fmt::Display for BetterEvaluated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (by, old, new) = (words(&self.decided_by), figure(self.old), figure(self.new));
        match self.model {
            Some(ComparedModel::Old) => write!(f, "the first model did better on its rows")?,
            Some(ComparedModel::New) => write!(f, "the second model did better on its rows")?,
            None => write!(f, "both models did equally well")?,
        }
        write!(
            f,
            ": {by} is {old} for the first and {new} for the second. If the rows differ, this does not show which \
             model is better. To score both models on the same rows, run `quorate model compare`"
        )
    }
}

/// Returns which model is better by two evaluations, or `None` if they judge the same model or too few rows.
///
/// # Errors
/// [`LearnError::State`] when a file is of another job.
pub fn better_evaluated(
    before: &ModelFile,
    after: &ModelFile,
) -> Result<Option<BetterEvaluated>, LearnError> {
    let judged = |file: &ModelFile| match &file.workload {
        Workload::Evaluate(spec) => Ok((spec.model.clone(), spec.score.clone())),
        _ => Err(LearnError::State),
    };
    if judged(before)? == judged(after)? {
        return Ok(None);
    }
    let (old, new) = (Assessment::new(before)?.all, Assessment::new(after)?.all);
    Ok(FIGURES.iter().find_map(|(name, value, more_is_better)| {
        let (old, new) = (value(&old)?, value(&new)?);
        let model = match (new - old, more_is_better) {
            (0.0, _) => None,
            (difference, more) if (difference > 0.0) == *more => Some(ComparedModel::New),
            _ => Some(ComparedModel::Old),
        };
        Some(BetterEvaluated { model, decided_by: (*name).to_owned(), old, new })
    }))
}

/// Returns a figure's name for people.
fn words(name: &str) -> &str {
    match name {
        "average_precision" => "average precision",
        "rmse" => "root mean squared error",
        "log_loss" => "log loss",
        "auc" => "AUC",
        "recall" => "recall, with as many alerts as there are cases",
        other => other,
    }
}

fn signed(value: f64) -> String {
    let text = figure(value);
    if value > 0.0 { format!("+{text}") } else { text }
}

/// Returns what the rows of a party add to the sum, as [`CompareSpec`] lays it out.
fn compared_counts(
    spec: &CompareSpec,
    data: &Dataset,
    party: &str,
) -> Result<Vec<i64>, LearnError> {
    let models = [&spec.old, &spec.new].map(|model| {
        let mut evaluation =
            EvaluateSpec { drift: false, ..EvaluateSpec::of_model(ScoredModel::clone(&model.0))? };
        // Both models are judged with the same weights.
        if let Some((name, bounds)) = spec.schema.find_weight() {
            evaluation.schema.add_role(name, ColumnRole::Weight(bounds));
        }
        let rows = columns_of(&spec.schema, &evaluation.schema, data)?;
        Ok::<_, LearnError>((evaluation, rows))
    });
    let [old, new] = models;
    let models = [old?, new?];
    let mut cells = Vec::with_capacity(usize::try_from(spec.cells()).unwrap_or(0));
    for group in dealt(data, party) {
        for (evaluation, rows) in &models {
            cells.extend(counts(evaluation, &rows.select(&group))?);
        }
    }
    Ok(cells)
}

/// Deals rows into groups at random, those of each class evenly.
fn dealt(data: &Dataset, party: &str) -> Vec<Vec<usize>> {
    let mut rng = ChaCha20Rng::from_seed(hash_parts("quorate/compare/1", &[party.as_bytes()]).0);
    let mut order: Vec<usize> = (0..data.rows).collect();
    shuffle(&mut order, &mut rng);
    order.sort_by_key(|row| data.labels.get(*row));
    // Parties with few rows begin with different groups.
    let mut groups = vec![Vec::new(); usize::try_from(COMPARED_GROUPS).unwrap_or(1)];
    let mut places: Vec<usize> = (0..groups.len()).collect();
    shuffle(&mut places, &mut rng);
    for (row, place) in order.into_iter().zip(places.into_iter().cycle()) {
        groups[place].push(row);
    }
    groups
}

/// Returns the rows with the columns of one model, from those that have the columns of both.
fn columns_of(all: &Schema, own: &Schema, data: &Dataset) -> Result<Dataset, LearnError> {
    let (mut numbers, mut levels) = (Vec::new(), Vec::new());
    for column in &own.columns {
        let place =
            all.columns.iter().position(|known| known == column).ok_or(LearnError::State)?;
        let before = all.columns.iter().take(place).flat_map(|known| known.kind.parts());
        let is_number = |part: &ColumnPart<'_>| matches!(part, ColumnPart::Number { .. });
        let (before_numbers, before_levels): (Vec<_>, Vec<_>) = before.partition(is_number);
        let (of_numbers, of_levels): (Vec<_>, Vec<_>) = column.kind.parts().partition(is_number);
        numbers.extend((before_numbers.len()..).take(of_numbers.len()));
        levels.extend((before_levels.len()..).take(of_levels.len()));
    }
    Ok(data.with_columns(&numbers, &levels))
}

#[cfg(test)]
mod tests {
    use quorate_protocols::model::ModelState;
    use quorate_protocols::workload::{BayesSpec, Column, ColumnKind, DEFAULT_CODE};
    use rand_core::Rng as _;

    use super::*;

    /// A model that scores rows by one of the columns, by counts of its values in each class.
    fn model(column: &str, levels: usize) -> ScoredModel {
        let levels: Vec<String> = (0..levels).map(|level| format!("v{level}")).collect();
        let columns = vec![Column {
            name: column.into(),
            kind: ColumnKind::Category { levels: levels.clone() },
        }];
        let schema = Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] };
        let workload = Workload::Bayes(BayesSpec::default_for(schema));
        let counts = (0..=levels.len()).flat_map(|level| {
            let level = i64::try_from(level).unwrap();
            [500 - 20 * level, 20 + 15 * level]
        });
        let state = ModelState { params: counts.collect(), ..ModelState::default() };
        ScoredModel::new(&workload, DEFAULT_CODE, &state)
    }

    /// Rows with a signal that both columns show, the second one with so much more of it.
    fn rows(rng: &mut ChaCha20Rng, count: usize, more: f64) -> Dataset {
        let mut uniform = || rng.next_u64() as f64 / u64::MAX as f64;
        let (mut levels, mut labels) = (Vec::new(), Vec::new());
        for row in 0..count {
            let label = u32::from(row % 12 == 0);
            let base = 6.0 * f64::from(label) + 8.0 * uniform();
            for own in [0.0, more] {
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "from 0 to 19"
                )]
                levels.push((base + own * f64::from(label) + 4.0 * uniform()).min(19.0) as u32);
            }
            labels.push(label);
        }
        Dataset { rows: count, numeric: Vec::new(), levels, labels }
    }

    #[test]
    fn equally_good_models_seldom_differ_and_a_better_one_is_named() {
        let spec = CompareSpec::new(model("a", 20), model("b", 20)).unwrap();
        let mut rng = ChaCha20Rng::from_seed([3; 32]);
        let mut compare = |more: f64| {
            let mut sum = vec![0; usize::try_from(spec.cells()).unwrap()];
            for party in ["p", "q", "r"] {
                let own = compared_counts(&spec, &rows(&mut rng, 400, more), party).unwrap();
                sum.iter_mut().zip(own).for_each(|(sum, own)| *sum += own);
            }
            let found = ModelComparison::of_counts(&spec, &sum).unwrap();
            assert_eq!(
                (found.old.rows, found.decided_by.as_deref()),
                (1200, Some("average_precision"))
            );
            found
        };
        let wrong = (0..200).filter(|_| compare(0.0).better.is_some()).count();
        assert!((1..=20).contains(&wrong), "{wrong} of 200");
        let found = compare(3.0);
        assert_eq!(found.better, Some(ComparedModel::New), "{found:?}");
        assert!(found.lines()[0].starts_with("the new model is better"));
        assert_eq!(compare(-3.0).better, Some(ComparedModel::Old));
    }

    #[test]
    fn models_read_their_own_columns() {
        // The same column with other levels, and one that only the second model has.
        let (old, mut new) = (model("a", 3), model("a", 5));
        if let Workload::Bayes(spec) = &mut new.workload {
            let more = Column { name: "b".into(), kind: ColumnKind::Weekday };
            spec.table.schema.columns.insert(0, more);
        }
        new.state.params = vec![5; 2 * (8 + 6)];
        let spec = CompareSpec::new(old, new).unwrap();
        assert_eq!(spec.schema.columns.len(), 3);
        let data = Dataset { rows: 1, numeric: Vec::new(), levels: vec![1, 7, 4], labels: vec![1] };
        let own = spec.new.0.workload.schema().unwrap();
        assert_eq!(columns_of(&spec.schema, own, &data).unwrap().levels, [7, 4]);
    }
}
