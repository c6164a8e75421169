//! Implements a party's part in an audit with all thresholds: histograms of the attacks' scores.
//!
//! A higher score speaks for a training row. No score depends on whether an attacked row was in the training, except through
//! the audited models. The bounds of [`AuditReport`] rely on this.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{ATTACKS, AuditedTraining, FullAuditSpec, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde_json::{Value, json};

use super::super::LearnError;
use super::super::data::Dataset;
use super::super::learner::{HeldOutParts, Learner, NewLearner, RoundInput};
use super::super::model_file::ModelFile;
use super::super::train::shuffle;
use super::report::AuditReport;
use super::{apart, losses, train_references};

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

/// Returns the generator that chooses a party's rows.
///
/// # Security
/// The job does not enter the seed. Otherwise the difference between two audits could show the few rows that only one attacks.
pub(super) fn seed_draws(party: &str) -> ChaCha20Rng {
    ChaCha20Rng::from_seed(hash_parts("quorate/audit/2", &[party.as_bytes()]).0)
}

/// Returns the numbers below `count` in a random order.
pub(super) fn draw_order(count: usize, rng: &mut ChaCha20Rng) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    shuffle(&mut order, rng);
    order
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
    let HeldOutParts { seen, held_out, own } = apart(&spec.workload, data, party)?;
    let mut rng = seed_draws(party);
    let (members, others) = (draw_order(seen.rows, &mut rng), draw_order(held_out.rows, &mut rng));
    // Attacks with reference models spare a third of the rows, on which these models are trained. Whole thirds keep the
    // totals of all histograms in fixed ratios, so that they reveal no party's number of rows.
    let ratio = usize::from(spec.members_per_other());
    let third = others.len().min(members.len() / ratio) / 3;
    let references = train_references((&own, code), &held_out, &others[2 * third..], &mut rng);
    let sides = [seen.select(&members[..3 * third * ratio]), held_out.select(&others[..3 * third])];
    for (side, rows) in sides.iter().enumerate() {
        let of_references = references.iter().map(|state| score_fits(&own, code, state, rows));
        let of_references: Vec<Vec<f64>> = of_references.collect::<Result<_, _>>()?;
        let of_models = models.iter().map(|(_, state)| score_fits(workload, code, state, rows));
        let of_models: Vec<Vec<f64>> = of_models.collect::<Result<_, _>>()?;
        for (model, cells) in sum.chunks_exact_mut(ATTACKS.len() * 2 * BINS).enumerate() {
            for (row, fit) in of_models[model].iter().enumerate() {
                let early = compare_fits(*fit, &of_models[..model], row);
                // A party that could not train references uses the fit alone, because missing counts would reveal its rows.
                let reference = (row < rows.rows / 3 * 2)
                    .then(|| compare_fits(*fit, &of_references, row).unwrap_or([*fit; 3]));
                for (attack, score) in join_scores(*fit, early, reference).into_iter().enumerate() {
                    if let Some(score) = score {
                        cells[(2 * attack + side) * BINS + find_bin(score)] += 1;
                    }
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

/// Returns the lead of a row's `fit` over its fits by other models: the lead that any of them shows, that most of them show,
/// and that all of them show. Returns `None` if there is no other model.
pub(super) fn compare_fits(fit: f64, others: &[Vec<f64>], row: usize) -> Option<[f64; 3]> {
    let mut leads: Vec<f64> = others.iter().map(|fits| fit - fits[row]).collect();
    leads.sort_by(|a, b| b.total_cmp(a));
    Some([*leads.first()?, leads[leads.len() / 2], *leads.last()?])
}

/// Returns a row's score in each of the [`ATTACKS`] that covers the row. A joined attack flags a row if one of its parts does.
fn join_scores(
    fit: f64,
    early: Option<[f64; 3]>,
    reference: Option<[f64; 3]>,
) -> [Option<f64>; ATTACKS.len()] {
    let joined = |rule: usize| {
        reference.map(|own| early.map_or(own[rule], |early| own[rule].max(early[rule])))
    };
    let most = |leads: Option<[f64; 3]>| leads.map(|leads| leads[1]);
    [Some(fit), most(early), most(reference), joined(0), joined(1), joined(2)]
}

/// Returns the bin of a score. Bins are 0.004 wide near 0 and 6 % wide far from it, and they cover the scores from -93 to 93.
fn find_bin(score: f64) -> usize {
    let bin = (16.0 * libm::asinh(16.0 * score)).floor() + (BINS / 2) as f64;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "clamped")]
    let bin = bin.clamp(0.0, (BINS - 1) as f64) as usize;
    bin
}
