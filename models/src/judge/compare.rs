//! What a party gains by a joint model: how it does on the party's own held-out rows, beside one that the party trains on
//! its own rows alone. Only the party learns of it.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::workload::{FINE_BINS, RealTarget, Schema, Workload, WorkloadKind};
use serde::{Deserialize, Serialize};

use super::choice::gain::{GainFigures, PairedScores};
use super::choice::later_rows::OwnSplit;
use crate::error::LearnError;
use crate::learn::boost::choose_held_out;
use crate::learn::held_out::{Bins, Evaluation};
use crate::learn::learner::{HeldOutParts, learner};
use crate::learn::local_trees::make_own_training;
use crate::learn::metrics::{Metrics, average_precision, weigh_log_loss};
use crate::learn::model_file::leanings;
use crate::learn::plaintext_reference::alone;
use crate::rows::blocks::{BlockSource, MOST_SCORED, RowBlocks};
use crate::rows::data::{Dataset, real_value};
use crate::rows::roles::ONE_ROW;
use crate::words::figure;

/// Fewer held-out rows, or of two classes fewer of one, tell nothing.
pub(crate) const LEAST_ROWS: usize = 10;

/// Times the odds of a case in a party's own rows from which the odds that the joint model expects are doubtful.
const MOST_TIMES_OWN: f64 = 5.0;

/// Expected share of cases below which the parties' rates just differ. A party with swapped classes adds its share of the rows.
const LEAST_SWAPPED_SHARE: f64 = 0.05;

/// How good a model is on some rows.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ModelQuality {
    /// Area under the curve of precision over recall, for the second of two classes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub average_precision: Option<f64>,
    /// Share of the rows of that class among as many rows with the highest scores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recall: Option<f64>,
    /// Area under the ROC curve.
    pub auc: f64,
    /// Mean log loss.
    pub log_loss: f64,
}

/// A joint model beside a party's own.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct JointAndOwn {
    /// Held-out rows of the party.
    pub rows: usize,
    /// Rows of the second of two classes among them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positives: Option<usize>,
    /// The joint model.
    pub joint: ModelQuality,
    /// One that the party trained by the same settings on its own rows.
    pub own: ModelQuality,
}

impl JointAndOwn {
    /// Whether the joint model puts rows in a better order than the party's own.
    #[must_use]
    pub fn gains(&self) -> bool {
        match (self.joint.average_precision, self.own.average_precision) {
            (Some(joint), Some(own)) => joint > own,
            _ => self.joint.auc > self.own.auc,
        }
    }
}

/// Compares the model of `state` with one that is trained on the rows of `party` alone; `None` where the job holds no rows
/// out, or too few of this party.
///
/// # Errors
/// [`LearnError`] when state or rows are of another job.
pub fn compare(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
    party: &str,
) -> Result<Option<JointAndOwn>, LearnError> {
    let learner = learner(workload).filter(|_| workload.real_target().is_none());
    let Some(learner) = learner else { return Ok(None) };
    let parts = learner.apart(state, &data.counted(), party)?;
    Ok(match measure_held_out(workload, code, state, parts)? {
        Some(GainFigures::Classes(figures)) => Some(figures),
        _ => None,
    })
}

/// As [`compare`], for any target, on a sample of the `rows` that a job has read.
///
/// # Errors
/// As [`compare`].
#[doc(hidden)]
pub fn compare_blocks(
    job: &Manifest,
    state: &ModelState,
    rows: &RowBlocks,
    party: &str,
) -> Result<Option<GainFigures>, LearnError> {
    let Manifest { workload, code, .. } = job;
    let Some(learner) = learner(workload).filter(|_| workload.holds_out()) else { return Ok(None) };
    let sample = rows.sample()?;
    let parts = match workload.whole() {
        // The sample does not know its customers.
        Workload::Boost(spec) if rows.customers.is_some() => {
            let is_out = choose_held_out(spec, BlockSource::Stored(rows))?.concat();
            let split = OwnSplit::new(sample, |row| is_out[row * rows.find_sample_step()], "");
            Some(HeldOutParts {
                seen: sample.select(&split.training),
                held_out: sample.select(&split.validation),
                own: make_own_training(workload.whole(), state)?,
            })
        }
        _ => learner.apart(state, &sample.counted(), party)?,
    };
    measure_held_out(workload, code, state, parts)
}

/// Returns the figures of both models on the rows that a job has held out, if there are enough.
fn measure_held_out(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    parts: Option<HeldOutParts>,
) -> Result<Option<GainFigures>, LearnError> {
    let Some(parts) = parts.filter(|parts| parts.seen.rows >= LEAST_ROWS) else { return Ok(None) };
    let scores = pair_scores(workload, code, state, &parts)?;
    Ok(scores.list_figures().filter(|_| scores.has_enough()))
}

/// Trains a party's own model on the rows that it has seen, and scores the others with both models.
pub(super) fn pair_scores(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    HeldOutParts { seen, held_out, own }: &HeldOutParts,
) -> Result<PairedScores, LearnError> {
    let schema = workload.schema().ok_or(LearnError::State)?;
    let scores = [
        leanings(own, code, &alone(own, code, seen)?, held_out)?,
        leanings(workload, code, state, held_out)?,
    ];
    let weights = schema.find_weight().map(|_| held_out.list_weights(schema).collect());
    let (real, labels) = (workload.real_target(), held_out.labels.iter());
    let truth = |label: &u32| {
        real.map_or(f64::from(*label), |real| real.offset + real.scale() * real_value(*label))
    };
    let classes = if real.is_some() { 0 } else { schema.classes.len() };
    Ok(PairedScores::new(classes, labels.map(truth).collect(), weights, scores))
}

/// The errors of a joint model of a number, and of a party's own, on the party's validation rows.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct JointAndOwnErrors {
    /// Validation rows of the party.
    pub rows: usize,
    /// Root mean squared error of the joint model.
    pub joint_rmse: f64,
    /// Root mean squared error of a model that the party trained by the same settings on its own rows.
    pub own_rmse: f64,
}

/// Returns the root of the weighted mean squared error of these `scores`.
pub(super) fn measure_rmse(
    scores: &[Vec<f64>],
    (rows, schema): (&Dataset, &Schema),
    target: &RealTarget,
) -> f64 {
    let truths = rows.labels.iter().zip(rows.list_weights(schema));
    let (mut squares, mut total) = (0.0, 0.0);
    for (score, (label, weight)) in scores.iter().flatten().zip(truths) {
        let error = score - target.offset - target.scale() * real_value(*label);
        (squares, total) = (squares + weight * error * error, total + weight);
    }
    f64::sqrt(squares / total)
}

/// Returns a doubt about the labels of other parties, if the joint model of `state` expects far more cases among the rows of
/// `data` than there are. One party that swaps its two classes has this effect on the model of all.
///
/// # Errors
/// [`LearnError`] when state or rows are of another job.
pub fn doubt_joint_labels(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
) -> Result<Option<String>, LearnError> {
    use WorkloadKind::{Bayes, Boost, Train, Tree};
    let has_model = matches!(workload.whole().into(), Train | Tree | Bayes | Boost);
    let binary = workload.schema().filter(|schema| schema.classes.len() == 2);
    let Some(schema) = binary.filter(|_| has_model) else { return Ok(None) };
    let data = &*data.counted();
    let step = data.rows.div_ceil(MOST_SCORED).max(1);
    let data = data.select(&(0..data.rows).step_by(step).collect::<Vec<_>>());
    let cases = data.labels.iter().filter(|label| **label == 1).count();
    if cases < LEAST_ROWS || data.rows - cases < LEAST_ROWS {
        return Ok(None);
    }
    let chances = leanings(workload, code, state, &data)?;
    let rows = data.rows as f64;
    let expected = chances.iter().filter_map(|own| own.get(1)).sum::<f64>() / rows;
    let own = cases as f64 / rows;
    let odds = |share: f64| share / (1.0 - share).max(f64::EPSILON);
    let is_doubtful = expected > LEAST_SWAPPED_SHARE && odds(expected) > MOST_TIMES_OWN * odds(own);
    Ok(is_doubtful.then(|| {
        let (target, class) = (&schema.target, &schema.classes[1]);
        format!(
            "column {target}: {} % of our rows are of class {class:?}, and the joint model expects {} %. The parties' rates \
             may differ, or another party may have swapped the two classes in its table, which makes the model wrong for everybody. Only \
             that party's log shows the fault. Ask every party to search its log for {target:?}, then train again",
            figure(100.0 * own),
            figure(100.0 * expected)
        )
    }))
}

impl ModelQuality {
    /// Returns the figures of rows with these `chances`.
    pub(super) fn measure(chances: &[Vec<f64>], (rows, schema): (&Dataset, &Schema)) -> Self {
        let weights = schema.find_weight().map(|_| Vec::from_iter(rows.list_weights(schema)));
        Self::weigh(chances, &rows.labels, weights.as_ref(), schema.classes.len() == 2)
    }

    /// As [`ModelQuality::measure`]. With `weights` and more than two classes, the AUC is unweighted.
    pub(super) fn weigh(
        chances: &[Vec<f64>],
        labels: &[u32],
        weights: Option<&Vec<f64>>,
        is_binary: bool,
    ) -> Self {
        let classes = Vec::from_iter(labels.iter().map(|label| *label as usize));
        let plain = Self::of(chances, &classes, is_binary);
        let Some(weights) = weights else { return plain };
        let log_loss = weigh_log_loss(chances, &classes, weights.iter().copied());
        #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
        let units = weights.iter().map(|weight| (weight * ONE_ROW as f64) as i64);
        let Evaluation { average_precision, recall, auc, .. } =
            Bins::wide(FINE_BINS).evaluate(chances, labels.iter().copied().zip(units));
        Self { average_precision, recall, auc: auc.unwrap_or(plain.auc), log_loss }
    }

    pub(crate) fn of(chances: &[Vec<f64>], labels: &[usize], is_binary: bool) -> Self {
        let Metrics { auc, log_loss, .. } = Metrics::of_chances(chances, labels);
        if !is_binary {
            return Self { average_precision: None, recall: None, auc, log_loss };
        }
        let scores: Vec<f64> =
            chances.iter().map(|own| own.get(1).copied().unwrap_or(0.0)).collect();
        let positive: Vec<bool> = labels.iter().map(|label| *label == 1).collect();
        let mut order: Vec<(f64, bool)> = scores.iter().copied().zip(positive.clone()).collect();
        order.sort_by(|a, b| b.0.total_cmp(&a.0));
        let wanted = positive.iter().filter(|is| **is).count();
        let found = order.iter().take(wanted).filter(|(_, is)| *is).count();
        Self {
            average_precision: Some(average_precision(&scores, &positive)),
            recall: Some(found as f64 / wanted.max(1) as f64),
            auc,
            log_loss,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE};

    use super::*;
    use crate::schema_file::inference::infer::{Hints, infer_schema};
    use crate::table::Table;

    /// A bank's rows, of which a share of 4 % are cases; `swapped` writes the classes the other way round.
    fn rows(bank: u32, swapped: bool) -> String {
        let row = |row: u32| {
            let amount = (row * 7919 + bank * 104_729) % 1000;
            format!("{amount},{}\n", u8::from((amount >= 960) != swapped))
        };
        (0..600).map(row).collect()
    }

    #[test]
    fn every_party_hears_that_another_one_may_have_swapped_its_classes() {
        let parse = |rows: &str| Table::parse(format!("amount,fraud\n{rows}").as_bytes()).unwrap();
        let own = parse(&rows(0, false));
        let schema = infer_schema(&own, "fraud", &Hints::default()).unwrap();
        let spec = BoostSpec { trees: 5, depth: 2, ..BoostSpec::default_for(schema) };
        let workload = Workload::Boost(spec);
        let read = |table: &Table| {
            let all: Vec<usize> = (0..table.rows()).collect();
            Dataset::of_job(table, &workload, &all).unwrap().0
        };
        let own = read(&own);
        for swapped in [false, true] {
            let all = parse(&[rows(0, false), rows(1, false), rows(2, swapped)].concat());
            let state = alone(&workload, &DEFAULT_CODE, &read(&all)).unwrap();
            let doubt = doubt_joint_labels(&workload, &DEFAULT_CODE, &state, &own).unwrap();
            assert_eq!(doubt.is_some(), swapped, "{doubt:?}");
        }
    }
}
