//! Implements a bank's last step for two classes: it mixes the joint model with trees of its own rows.
//!
//! In log-odds, the result is (1 − v) × (joint + top) + v × own. `top` are trees that start from the joint
//! model. They learn a label that is mostly its probability, so the bank's honest rows cannot erase the frauds that only
//! others have seen. No contest decides, because the bank's rows show only its own kinds of fraud, and the joint
//! model has seen them.

use quorate_crypto::dp::account::{rho_of_sigma, sigma_for_zcdp};
use quorate_protocols::model::SCORE_BITS;
use quorate_protocols::policy::{DEFAULT_EPSILON, NoiseSpec, OWNER_DELTA};
use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE};

use super::bank_rows::BankRows;
use super::own_settings::choose_settings;
use crate::cores::on_all_cores;
use crate::error::LearnError;
use crate::judge::choice::regression::list_losses;
use crate::learn::boost::{self, BinnedRows, Ensemble, OwnTraining};
use crate::learn::model_file::leanings;
use crate::rows::data::Dataset;

/// A bank's share of all cases, if it is unknown.
const USUAL_SHARE: f64 = 0.3;
/// The private rules from which a joint model gets its whole weight.
const TRUSTED_RULES: f64 = 45.0;
/// The joint model's share in the label of the trees on top.
const INERTIA: f64 = 0.7;
const TOP_L2: f64 = 3.0;
/// With one more for the missing values, these are the most bins of a narrow column, which is much faster to count.
const BINS: u32 = 254;
const LEAST_BIN_ROWS: u32 = 3;
/// The folds try the multiples of this number of trees.
const TREE_STEP: u32 = 20;
const MOST_TREES: u32 = 320;
/// Steps without a lower loss after which they stop.
const PATIENCE: u32 = 2;

/// The result of a last step, and the models that it consists of.
pub(crate) struct MixedTrees {
    pub(super) own: Ensemble,
    /// The joint model with the trees on top.
    pub(super) stacked: Ensemble,
    pub(super) mixed: Ensemble,
}

/// What a last step knows of its joint model's training.
#[derive(Clone, Copy)]
pub(crate) struct JointFacts<'a> {
    /// The rows of each class at all banks together.
    pub(crate) class_rows: Option<[u64; 2]>,
    /// The job's noise, and the rounds that it has charged.
    pub(crate) spent: Option<(&'a NoiseSpec, u32)>,
}

impl JointFacts<'_> {
    /// Returns the factor on the weight of a `joint` model. It is below 1 for a few rules from a small epsilon.
    fn measure_trust(self, joint: &Ensemble) -> f64 {
        let Some((noise, charges)) = self.spent else { return 1.0 };
        let rho = f64::from(charges) * rho_of_sigma(noise.multiplier);
        let usual_rho = rho_of_sigma(sigma_for_zcdp(DEFAULT_EPSILON, 1, OWNER_DELTA));
        let length = joint.count_split_trees() as f64 / TRUSTED_RULES;
        length.max(rho / usual_rho).min(1.0).sqrt()
    }

    /// Returns the share of all cases that are among a bank's `rows`.
    fn find_share(self, rows: &BankRows) -> f64 {
        let Some(all) = self.class_rows else { return USUAL_SHARE };
        let rarer = usize::from(all[1] <= all[0]);
        (rows.count_all()[rarer] as f64 / all[rarer].max(1) as f64).min(1.0)
    }
}

/// The last step from one joint model.
pub(crate) struct LastStep {
    /// The settings of the bank's trees, over the joint model's columns.
    spec: BoostSpec,
    joint: Ensemble,
    /// The weight of the own trees.
    pub(super) weight: f64,
}

/// One fold's training, and the rows that judge it.
struct Fold<'a> {
    training: OwnTraining<'a>,
    validation: &'a Dataset,
    binned: BinnedRows,
    /// The scores of these rows so far.
    scores: Vec<i64>,
}

impl LastStep {
    pub(crate) fn new(
        shared: &BoostSpec,
        joint: Ensemble,
        facts: JointFacts<'_>,
        rows: &BankRows,
    ) -> Self {
        let spec = BoostSpec {
            // With a least gain, a small bank's trees hardly split.
            gamma: 0.0,
            column_share: 0.5,
            bins: BINS,
            min_rows: LEAST_BIN_ROWS,
            trees: MOST_TREES,
            ..choose_settings(shared, shared.schema.clone(), rows.data.rows)
        };
        let weight = 1.0 - facts.measure_trust(&joint) * (1.0 - facts.find_share(rows) / 2.0);
        Self { spec, joint, weight }
    }

    /// Chooses the number of trees by the log loss in a cross-validation. Returns `None` if the rows allow no folds.
    pub(crate) fn choose_count(&self, rows: &BankRows) -> Result<Option<u32>, LearnError> {
        let rows = rows.thin();
        let Some(folds) = rows.deal_folds() else { return Ok(None) };
        let split = |number: usize| {
            let others = folds.iter().enumerate().filter(|(other, _)| *other != number);
            let others = Vec::from_iter(others.flat_map(|(_, fold)| fold.iter().copied()));
            [rows.data.select(&others), rows.data.select(&folds[number])]
        };
        let parts = Vec::from_iter((0..folds.len()).map(split));
        let start = Ensemble::find_start(&self.spec, &rows.data)?;
        let mut folds = Vec::new();
        for [training, validation] in &parts {
            let training = OwnTraining::new(&self.spec, &start, training);
            let binned = training.bin(validation)?;
            let scores = vec![start.read_base(); validation.rows];
            folds.push(Fold { training, validation, binned, scores });
        }

        let mut best = TREE_STEP;
        let mut lowest = f64::INFINITY;
        for count in (TREE_STEP..=MOST_TREES).step_by(TREE_STEP as usize) {
            let losses = on_all_cores(&mut folds, |fold| fold.measure(&self.spec, count));
            let loss = losses.into_iter().sum::<Result<f64, _>>()?;
            if loss < lowest {
                best = count;
                lowest = loss;
            } else if count >= best + PATIENCE * TREE_STEP {
                break;
            }
        }
        Ok(Some(best))
    }

    /// Trains so many own trees and trees on top, and mixes them with the joint model.
    pub(crate) fn train(&self, rows: &BankRows, count: u32) -> Result<MixedTrees, LearnError> {
        let Self { spec, joint, weight } = self;
        let joint = joint.clone().cover(spec, &rows.data)?;
        // Thinning has raised the log-odds of these rows.
        let shift = rows.find_shift();
        #[expect(clippy::cast_possible_truncation, reason = "log-odds are small")]
        let raise = (shift * (1u64 << SCORE_BITS) as f64) as i64;
        let joint_scores = joint.score(spec, &rows.data)?.into_iter().map(|score| score + raise);
        let start = Ensemble::find_start(spec, &rows.data)?;
        let top = OwnTraining::new(&BoostSpec { l2: TOP_L2, ..spec.clone() }, &start, &rows.data);
        let top = top.on_top_of(joint_scores.collect(), INERTIA)?;
        let mut trainings = [OwnTraining::new(spec, &start, &rows.data), top];
        let results = on_all_cores(&mut trainings, |training| training.grow(count));
        results.into_iter().collect::<Result<(), _>>()?;

        let [own, top] = trainings;
        let own = own.to_ensemble()?.shift(-shift);
        let stacked = joint.stack(spec, &top.to_ensemble()?);
        let mixed = stacked.mix(spec, &own, *weight);
        Ok(MixedTrees { own, stacked, mixed })
    }

    /// Returns the probabilities that the result of a last step gives some rows.
    pub(crate) fn score(
        &self,
        result: &MixedTrees,
        rows: &Dataset,
    ) -> Result<Vec<Vec<f64>>, LearnError> {
        let (workload, state) = result.mixed.to_model(&self.spec);
        leanings(&workload, &DEFAULT_CODE, &state, rows)
    }
}

impl Fold<'_> {
    /// Grows the next trees, up to `count`, and returns the sum of the validation rows' losses.
    fn measure(&mut self, spec: &BoostSpec, count: u32) -> Result<f64, LearnError> {
        self.training.grow(count)?;
        let added = self.training.score_from((count - TREE_STEP) as usize, &self.binned)?;
        self.scores.iter_mut().zip(added).for_each(|(score, added)| *score += added);
        let chances =
            Vec::from_iter(self.scores.iter().map(|score| boost::leanings(spec, &[*score])));
        Ok(list_losses(&spec.clone().into(), &chances, self.validation)?.iter().sum())
    }
}
