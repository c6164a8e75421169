//! Implements a party's part in an audit with all thresholds: histograms of the attacks' scores.
//!
//! A higher score speaks for a training row. A score depends only on the row and the audited models. The bounds of
//! [`AuditReport`] rely on this, and so does the secrecy of each party's counts.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{AuditedTraining, FullAuditSpec, Workload};
use serde_json::{Value, json};

use super::super::LearnError;
use super::super::learner::{HeldOutParts, Learner, NewLearner, RoundInput};
use super::super::model_file::ModelFile;
use super::report::AuditReport;
use super::{apart, losses};
use crate::rows::data::Dataset;

const BINS: usize = FullAuditSpec::BINS;

/// A party that counts the scores of its own rows.
struct FullAuditLearner(FullAuditSpec);

impl NewLearner for FullAuditSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(FullAuditLearner(self.clone()))
    }
}

impl Learner for FullAuditLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        // Others see how long this takes, so the party also attacks the rows that do not count.
        let idle = turn.data.idle(turn.data.rows, self.0.workload.schema.classes.len());
        core::hint::black_box(count_scores(&self.0, &idle, turn.party)?);
        Ok((turn.data.count() as u64, count_scores(&self.0, &turn.data.counted(), turn.party)?))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        Ok(json!({ "audit": AuditReport::of_histograms(&self.0, &file.state.params)? }))
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        Ok(AuditReport::of_histograms(&self.0, &file.state.params)?.lines())
    }
}

/// Returns what a party adds to the sum, as [`FullAuditSpec`] lays it out.
pub(super) fn count_scores(
    spec: &FullAuditSpec,
    data: &Dataset,
    party: &str,
) -> Result<Vec<i64>, LearnError> {
    let AuditedTraining { workload, code, models, .. } = &*spec.workload.training.0;
    let mut sum = vec![0; usize::try_from(spec.cells()).map_err(|_| LearnError::State)?];
    if data.rows == 0 {
        return Ok(sum);
    }
    let HeldOutParts { seen, held_out, .. } = apart(&spec.workload, data, party)?;
    for (side, rows) in [seen, held_out].iter().enumerate() {
        let fits = models.iter().map(|(_, state)| score_fits(workload, code, state, rows));
        let fits: Vec<Vec<f64>> = fits.collect::<Result<_, _>>()?;
        let (of_models, _) = sum.as_chunks_mut::<{ FullAuditSpec::ATTACKS.len() * 2 * BINS }>();
        for (model, cells) in of_models.iter_mut().enumerate() {
            for (row, fit) in fits[model].iter().enumerate() {
                cells[side * BINS + find_bin(*fit)] += 1;
                if let Some(lead) = compare_fits(*fit, &fits[..model], row) {
                    cells[(2 + side) * BINS + find_bin(lead)] += 1;
                }
            }
        }
    }
    Ok(sum)
}

/// Returns how well a model fits each row, on a logarithmic scale.
pub(super) fn score_fits(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    rows: &Dataset,
) -> Result<Vec<f64>, LearnError> {
    let fit = |loss: f64| match workload.real_target() {
        Some(target) => -libm::log(loss / target.scale() + 1e-9),
        None => -loss,
    };
    Ok(losses(workload, code, state, rows)?.into_iter().map(fit).collect())
}

/// Returns the median lead of a row's `fit` over its fits by other models, or `None` if there is no other model.
pub(super) fn compare_fits(fit: f64, others: &[Vec<f64>], row: usize) -> Option<f64> {
    let mut leads: Vec<f64> = others.iter().map(|fits| fit - fits[row]).collect();
    leads.sort_by(|a, b| b.total_cmp(a));
    leads.get(leads.len() / 2).copied()
}

/// Returns the bin of a score. Bins are 0.004 wide near 0 and 6 % wide far from it, and they cover the scores from -93 to 93.
fn find_bin(score: f64) -> usize {
    let bin = (16.0 * libm::asinh(16.0 * score)).floor() + (BINS / 2) as f64;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "clamped")]
    let bin = bin.clamp(0.0, (BINS - 1) as f64) as usize;
    bin
}
