//! Tests whether a new model is clearly worse than the old one on a party's own rows.
//!
//! The test is paired: it sums the difference of two models' losses over the rows. The old model may have memorised some of these
//! rows, and the party no longer knows which. So the new model must also lose to a *reference* that cannot memorise: small trees
//! that score each row without having seen it.
//!
//! With a few dozen rare rows, the reference is itself poor, and no model loses to it by three standard errors. But two models
//! of one kind memorise alike, so between these it is enough that the new one has lost most of the lead over the reference.
//!
//! A kind of fraud that has vanished from a model hardly moves the loss, so the cases that it has lost are counted too.
//!
//! A case is lost if the old model ranked it within as many alerts as there are cases, and the new one does not, at a tenth of
//! the odds. A sixth is enough if the new odds are below twice those of an average row. For private trees and models of
//! different kinds, the reference must find the case too.
//!
//! - The reference is cross-validated in folds of customers or days. It is skipped if the old model is too small to memorise
//!   rows, and decides alone if the table lacks a column that the old model needs.
//! - Two models are of one kind if both are sealed, or are trees with the same settings. The rule on the lead spares private
//!   trees.
//! - The models are compared on the table, and again on its newest fifth. If the trainings had different settings, the
//!   validation rows are also tested alone, to find overfitting.
//! - The old model also stays if the table has far more positive labels than that model predicts.

use std::collections::HashSet;

use quorate_protocols::workload::{ModelSpec, RealTarget, Workload};
use serde_json::Value;

use super::later_rows::{FOLDS, RowKeys};
use super::reference::score_unseen;
use crate::error::LearnError;
use crate::learn::learner::learner;
use crate::learn::model_file::ModelFile;
use crate::rows::data::{Dataset, real_value};
use crate::rows::table_read::read_all_rows;
use crate::table::Table;

/// Factor by which the new model's loss must exceed the old one's.
const MARGIN: f64 = 1.1;
/// Standard errors by which a difference must exceed zero.
const STANDARD_ERRORS: f64 = 3.0;
/// Loss that is added to these. A standard error knows nothing of the rare cases that a small table happens to lack.
const UNSEEN_LOSS: f64 = 15.0;
/// Share of its predecessor's lead over the reference that a model of the same kind must keep.
const KEPT_LEAD: f64 = 0.4;
/// Loss by which two models of the same kind can differ through two or three rare rows.
const CHANCE_LOSS: f64 = 5.0;
/// Lower probabilities count as this one, so that no single row decides.
const LEAST_PROBABILITY: f64 = 1e-6;
/// Of a larger table, evenly spaced rows are compared.
const MOST_ROWS: usize = 1 << 16;
/// Factors by which the odds of a case must fall for it to be lost: if it is no alert any more, and if it looks like any row.
const LOST_ODDS: [f64; 2] = [10.0, 6.0];
/// Number and share of the cases that a new model may not lose.
const LEAST_LOST: (usize, f64) = (5, 0.01);

/// How a row's scores are judged.
enum Loss {
    Log,
    /// 1 for a wrong class. A support vector machine has no probabilities.
    Error,
    /// The squared distance from these values of the target.
    Squared(Vec<f64>),
}

impl Loss {
    fn choose(models: [(&ModelFile, &Dataset); 2]) -> Self {
        let ranges =
            models.iter().filter_map(|(model, rows)| Some((model.workload.real_target()?, rows)));
        // The wider range clips less.
        if let Some((range, rows)) = ranges.max_by_key(|(range, _)| range.scale_log2) {
            return Self::square(range, rows);
        }
        let mut trainings = models.iter().filter_map(|(model, _)| model.workload.train());
        let has_svm = trainings.any(|spec| matches!(spec.model, ModelSpec::Svm { .. }));
        if has_svm { Self::Error } else { Self::Log }
    }

    fn square(range: &RealTarget, rows: &Dataset) -> Self {
        Self::Squared(
            rows.labels
                .iter()
                .map(|label| range.offset + range.scale() * real_value(*label))
                .collect(),
        )
    }

    const fn name(&self) -> &'static str {
        match self {
            Self::Log => "log loss",
            Self::Error => "error rate",
            Self::Squared(_) => "mean squared error",
        }
    }

    fn measure(&self, scores: &[Vec<f64>], rows: &Dataset) -> Vec<f64> {
        let of_row = |(row, (scores, label)): (usize, (&Vec<f64>, &u32))| {
            let own = scores.get(*label as usize).copied().unwrap_or(0.0);
            match self {
                Self::Log => -libm::log(own.max(LEAST_PROBABILITY)),
                Self::Error => f64::from(scores.iter().filter(|score| **score >= own).count() > 1),
                Self::Squared(values) => (scores[0] - values[row]).powi(2),
            }
        };
        scores.iter().zip(&rows.labels).enumerate().map(of_row).collect()
    }
}

/// Returns the weighted loss of each row under the `scores` of boosted trees.
pub(in crate::judge) fn list_losses(
    workload: &Workload,
    scores: &[Vec<f64>],
    rows: &Dataset,
) -> Result<Vec<f64>, LearnError> {
    let loss = workload.real_target().map_or(Loss::Log, |range| Loss::square(range, rows));
    let weights = Vec::from_iter(rows.list_weights(workload.schema().ok_or(LearnError::State)?));
    Ok(weigh(loss.measure(scores, rows), &weights))
}

/// Returns the losses of rows times their weights, which are scaled to a mean of 1.
fn weigh(losses: Vec<f64>, weights: &[f64]) -> Vec<f64> {
    let mean = weights.iter().sum::<f64>() / weights.len() as f64;
    losses.into_iter().zip(weights).map(|(loss, weight)| loss * weight / mean).collect()
}

/// Returns why `new` must not replace `old`, if it is clearly worse.
///
/// # Errors
/// [`LearnError::Data`] with the reason why the models cannot be compared.
pub fn find_regression(
    table: &Table,
    [old, new]: [&ModelFile; 2],
    party: &str,
) -> Result<Option<String>, LearnError> {
    let [before, now] = [old, new].map(|model| model.workload.real_target().is_some());
    if old.schema()?.target != new.schema()?.target || before != now {
        return Err(LearnError::Data("its model predicts another target".to_owned()));
    }
    let new_rows = read_all_rows(table, &new.workload)?;
    if new_rows.count() < FOLDS {
        return Ok(Some(
            "your table has too few rows with a label to compare the models".to_owned(),
        ));
    }
    let keys = RowKeys::read(table, None);
    let Ok(old_rows) = read_all_rows(table, &old.workload) else {
        return compare_with_reference(new, &new_rows, &keys);
    };
    let later = keys.split(&new_rows, new.schema()?, 200);
    let [old_settings, settings] =
        [old, new].map(|model| serde_json::to_value(&model.workload).map(keep_settings).ok());
    let has_same_settings = old_settings == settings;
    let validation = list_validation_rows(new, &new_rows, party)?;
    let is_same_kind = old.workload.is_sealed() && new.workload.is_sealed()
        || has_same_settings && new.workload.has_boosted_trees();
    // Private trees memorise no rows, and so have no lead over the reference.
    let is_same_kind = is_same_kind && !new.workload.has_private_trees();
    let is_common = |row: &usize| old_rows.is_counted(*row) && new_rows.is_counted(*row);
    let common: Vec<usize> = (0..table.rows()).filter(is_common).collect();
    if common.len() < FOLDS {
        return Err(LearnError::Data("too few rows have a label of both models".to_owned()));
    }
    let rows: Vec<usize> =
        common.iter().copied().step_by(common.len().div_ceil(MOST_ROWS)).collect();
    let (old_rows, new_rows) = (old_rows.select(&rows), new_rows.select(&rows));
    let loss = Loss::choose([(old, &old_rows), (new, &new_rows)]);
    let old_scores = old.scores(&old_rows)?;
    let weights: Vec<f64> = new_rows.list_weights(new.schema()?).collect();
    let of_old = weigh(loss.measure(&old_scores, &old_rows), &weights);
    let new_scores = new.scores(&new_rows)?;
    let of_new = weigh(loss.measure(&new_scores, &new_rows), &weights);
    // A fault in the new job's schema must not weaken the reference.
    let reference = score_unseen(&old.workload, &old_rows, &keys.choose_folds(&rows))?;
    let of_reference = weigh(loss.measure(&reference, &old_rows), &weights);
    // Fitting a weight lowers the summed loss on the training rows by about 1, which leaves a small model little to memorise.
    let memory =
        old.workload.train().map_or(f64::INFINITY, |_| 2.0 * old.state.params.len() as f64);
    let judge = |(places, name): (Vec<usize>, &str)| {
        let count = places.len() as f64;
        let sum = |losses: &[f64]| places.iter().map(|place| losses[*place]).sum::<f64>();
        let unit = if now { sum(&of_new) / count } else { 1.0 };
        let exceeds = |other: &[f64], factor: f64| {
            let gaps = places.iter().map(|place| of_new[*place] - factor * other[*place]);
            is_significant(&gaps.collect::<Vec<_>>(), UNSEEN_LOSS * unit)
        };
        let is_unexplained = sum(&of_new) - sum(&of_old) > memory || exceeds(&of_reference, 1.0);
        let [new, old, reference] = [&of_new, &of_old, &of_reference].map(|losses| sum(losses));
        let has_lost_lead = is_same_kind
            && places.len() == rows.len()
            && new > (MARGIN * old).max(old + CHANCE_LOSS * unit)
            // A few trees lie far behind the reference, and differ by chance in proportion to that.
            && new - old > (1.0 - KEPT_LEAD) * (reference - old).abs();
        (has_lost_lead || exceeds(&of_old, MARGIN) && is_unexplained).then(|| {
            let (new, old) = (new / count, old / count);
            format!(
                "the new model is clearly worse than the old one: its {} on {count} of your {name} is {new:.4} instead of \
                 {old:.4}. Another party may have reversed its labels, changed a unit or invented rows, or the job's \
                 settings may be unsuitable",
                loss.name()
            )
        })
    };
    let all: Vec<usize> = (0..rows.len()).collect();
    let is_held_out = |place: usize| validation.contains(&rows[place]);
    // With equal settings, the validation rows would favour `old`, which may have seen them.
    let held_out =
        all.iter().copied().filter(|place| !has_same_settings && is_held_out(*place)).collect();
    // A weighted table has far more positive rows than a model predicts. Its reversed labels exceed `max_positive`.
    let is_reversed = old.schema()?.classes.len() == 2
        && new.schema()?.find_weight().is_none()
        && has_reversed_labels(&loss, (&old_scores, old_rows.clone()), [&of_old, &of_new]);
    let reversed =
        "your own labels seem reversed: far more are positive than the old model predicts";
    let later = later.and_then(|split| {
        let places = all
            .iter()
            .copied()
            .filter(|place| split.validation.binary_search(&rows[*place]).is_ok());
        judge((places.collect(), &format!("rows {}", split.choice)))
    });
    let worse = later.or(judge((held_out, "validation rows"))).or(judge((all, "rows")));
    let has_cases = matches!(loss, Loss::Log)
        && old.schema()?.classes.len() == 2
        && old_rows.labels == new_rows.labels;
    // The old model may have memorised a case. So the new one must have seen it, and be of the same kind or lose to the reference.
    let is_fair = |place: usize| {
        let is_known = to_odds(&reference[place]) > 2.0 * to_odds(&new_scores[place]);
        !is_held_out(place) && (is_same_kind || is_known)
    };
    let lost = has_cases.then(|| find_lost_cases(&new_rows.labels, &old_scores, &new_scores));
    let lost = lost.map(|lost| Vec::from_iter(lost.into_iter().filter(|place| is_fair(*place))));
    let lost = lost.filter(|lost| {
        let cases = new_rows.labels.iter().filter(|label| **label == 1).count();
        lost.len() >= LEAST_LOST.0 && lost.len() as f64 >= LEAST_LOST.1 * cases as f64
    });
    let lost = lost.map(|lost| {
        format!(
            "the new model clearly misses {} of your cases that the old one caught, such as {}. \
             Another party may have labelled this kind of case falsely",
            lost.len(),
            table.name_line(rows[lost[0]])
        )
    });
    Ok(worse.or(is_reversed.then(|| reversed.to_owned())).or(lost))
}

fn to_odds(scores: &[f64]) -> f64 {
    scores[1] / scores[0].max(LEAST_PROBABILITY)
}

/// Returns the cases that the old model caught, with as many alerts as there are cases, and that the new one misses by far.
fn find_lost_cases(labels: &[u32], old: &[Vec<f64>], new: &[Vec<f64>]) -> Vec<usize> {
    let cases = labels.iter().filter(|label| **label == 1).count();
    let [old, new] = [old, new].map(|scores| Vec::from_iter(scores.iter().map(|own| to_odds(own))));
    let [before, now] = [&old, &new].map(|odds| {
        *odds.clone().select_nth_unstable_by(cases.saturating_sub(1), |a, b| b.total_cmp(a)).1
    });
    let average = cases as f64 / (labels.len() - cases) as f64;
    // A few timid trees are sure of no row. They have lost no particular kind, so their loss judges them.
    if new.iter().all(|odds| *odds < 5.0 * average) {
        return Vec::new();
    }
    let is_lost = |&row: &usize| {
        let mut limits = [now, 2.0 * average].into_iter().zip(LOST_ODDS);
        labels[row] == 1
            && old[row] >= before
            && limits.any(|(least, by)| new[row] < least && by * new[row] <= old[row])
    };
    (0..labels.len()).filter(is_lost).collect()
}

/// Returns why `new` must not replace a model that cannot read the table any more, if it is clearly worse than the reference.
fn compare_with_reference(
    new: &ModelFile,
    rows: &Dataset,
    keys: &RowKeys,
) -> Result<Option<String>, LearnError> {
    let counted = (0..rows.rows).filter(|row| rows.is_counted(*row));
    let places = Vec::from_iter(counted.step_by(rows.count().div_ceil(MOST_ROWS)));
    let (rows, folds) = (rows.select(&places), keys.choose_folds(&places));
    let loss = Loss::choose([(new, &rows); 2]);
    let weights: Vec<f64> = rows.list_weights(new.schema()?).collect();
    let of_new = weigh(loss.measure(&new.scores(&rows)?, &rows), &weights);
    let of_reference =
        weigh(loss.measure(&score_unseen(&new.workload, &rows, &folds)?, &rows), &weights);
    let gaps: Vec<f64> =
        of_new.iter().zip(&of_reference).map(|(new, own)| new - MARGIN * own).collect();
    let mean = |losses: &[f64]| losses.iter().sum::<f64>() / rows.rows as f64;
    let unit = if matches!(loss, Loss::Squared(_)) { mean(&of_new) } else { 1.0 };
    Ok(is_significant(&gaps, UNSEEN_LOSS * unit).then(|| {
        format!(
            "the old model needs a column that your table lacks, and the new one is clearly worse than small trees of your own \
             rows: its {} is {:.4} instead of {:.4}",
            loss.name(),
            mean(&of_new),
            mean(&of_reference)
        )
    }))
}

/// Returns whether this party is the one that has reversed its two classes, in all rows or in the newest. On its rows, the ruined model is the better one.
fn has_reversed_labels(
    loss: &Loss,
    (old_scores, mut rows): (&[Vec<f64>], Dataset),
    [of_old, of_new]: [&[f64]; 2],
) -> bool {
    let positives = rows.labels.iter().filter(|label| **label == 1).count();
    rows.labels.iter_mut().for_each(|label| *label ^= 1);
    let exceeds = |other: &[f64], factor: f64| {
        let gaps = of_old.iter().zip(other).map(|(old, other)| old - factor * other);
        is_significant(&gaps.collect::<Vec<_>>(), UNSEEN_LOSS)
    };
    // If this party's rows have always been mostly positive, both models fit them alike.
    let (fits_opposite, has_changed) =
        (exceeds(&loss.measure(old_scores, &rows), 2.0), exceeds(of_new, MARGIN));
    let expected: f64 = old_scores.iter().filter_map(|scores| scores.get(1)).sum();
    let has_jumped =
        matches!(loss, Loss::Log) && positives as f64 > 3.0 * expected + 0.1 * rows.rows as f64;
    has_changed && (has_jumped || (2 * positives > rows.rows && fits_opposite))
}

/// Returns whether the sum of paired differences is above zero by more than chance and `allowance` explain.
pub(in crate::judge) fn is_significant(gaps: &[f64], allowance: f64) -> bool {
    let sum: f64 = gaps.iter().sum();
    let mean = sum / gaps.len() as f64;
    let squares: f64 = gaps.iter().map(|gap| (gap - mean).powi(2)).sum();
    sum > STANDARD_ERRORS * squares.sqrt() + allowance
}

/// Returns the validation rows of `new`. Only these rows show that new settings overfit.
fn list_validation_rows(
    new: &ModelFile,
    rows: &Dataset,
    party: &str,
) -> Result<HashSet<usize>, LearnError> {
    let Some(learner) = learner(&new.workload) else { return Ok(HashSet::new()) };
    let Some(parts) = learner.apart(&new.state, &rows.counted(), party)? else {
        return Ok(HashSet::new());
    };
    let (held_out, mut content) = (parts.held_out, Vec::new());
    let contents: HashSet<Vec<u8>> =
        (0..held_out.rows).map(|row| held_out.encode_row(row, &mut content).to_vec()).collect();
    Ok((0..rows.rows)
        .filter(|row| contents.contains(rows.encode_row(*row, &mut content)))
        .collect())
}

/// Removes the keys of a workload that change from one month to the next.
fn keep_settings(workload: Value) -> Value {
    const MONTHLY: [&str; 5] = ["schema", "real", "scaling", "seed", "max_rows"];
    let Value::Object(keys) = workload else { return workload };
    let settings = keys.into_iter().filter(|(key, _)| !MONTHLY.contains(&key.as_str()));
    settings.map(|(key, value)| (key, keep_settings(value))).collect()
}
