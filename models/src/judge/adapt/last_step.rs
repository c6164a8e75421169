//! Implements a bank's last step for two classes: it mixes the joint model with trees of its own rows.
//!
//! In log-odds, the result is (1 − v) × (joint + top / 2) + v × own. `top` are trees that start from the
//! joint model, and v grows with the bank's share of all cases. No contest decides, because the bank's rows
//! show only its own kinds of fraud, and the joint model has seen them.

use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Workload};

use super::bank_rows::BankRows;
use super::own_settings::{choose_settings, find_spec};
use crate::cores::on_all_cores;
use crate::error::LearnError;
use crate::judge::choice::regression::list_losses;
use crate::learn::boost::{Ensemble, trees};
use crate::learn::model_file::leanings;
use crate::learn::plaintext_reference::{LoneTraining, alone};
use crate::rows::data::Dataset;

/// The weight of the own trees of a bank without cases.
const LEAST_WEIGHT: f64 = 0.1;
/// What all cases add to that weight.
const SHARE_WEIGHT: f64 = 0.5;
/// The weight if the cases of all banks are unknown.
const USUAL_WEIGHT: f64 = 0.25;
/// The factor on the trees on top.
const TOP_FACTOR: f64 = 0.5;
const OWN_SEARCH: TreeSearch = TreeSearch { first: 20, step: 20, last: 320 };
const TOP_SEARCH: TreeSearch = TreeSearch { first: 0, step: 10, last: 160 };
/// Steps without a lower loss after which a search ends.
const PATIENCE: u32 = 2;

/// The numbers of trees that the folds try.
#[derive(Clone, Copy)]
struct TreeSearch {
    first: u32,
    step: u32,
    last: u32,
}

/// The numbers of a bank's trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TreeCounts {
    pub(super) own: u32,
    pub(super) top: u32,
}

/// The result of a last step, and the models that it consists of.
pub(crate) struct MixedTrees {
    pub(super) own: Ensemble,
    /// The joint model with the trees on top.
    pub(super) stacked: Ensemble,
    pub(super) mixed: Ensemble,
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
struct Fold {
    workload: Workload,
    /// The trees that the training begins with.
    inherited: u32,
    training: Dataset,
    validation: Dataset,
}

impl LastStep {
    /// `class_rows` are the rows of each class at all banks together.
    pub(crate) fn new(
        shared: &BoostSpec,
        joint: Ensemble,
        class_rows: Option<[u64; 2]>,
        rows: &BankRows,
    ) -> Result<Self, LearnError> {
        let count = rows.data.rows;
        let spec = BoostSpec {
            // With a least gain, a small bank's trees hardly split.
            gamma: 0.0,
            column_share: 0.5,
            min_rows: u32::try_from(count / 40).unwrap_or(u32::MAX).clamp(3, 20),
            ..choose_settings(shared, shared.schema.clone(), count)
        };
        let weigh = |all: [u64; 2]| {
            let rarer = usize::from(all[1] <= all[0]);
            let share = rows.count_all()[rarer] as f64 / all[rarer].max(1) as f64;
            LEAST_WEIGHT + SHARE_WEIGHT * share.min(1.0)
        };
        let joint = joint.cover(&spec, &rows.data)?;
        Ok(Self { spec, joint, weight: class_rows.map_or(USUAL_WEIGHT, weigh) })
    }

    /// Chooses the numbers of trees by cross-validation. Returns `None` if the rows allow no folds.
    pub(crate) fn choose_counts(&self, rows: &BankRows) -> Result<Option<TreeCounts>, LearnError> {
        let Some(folds) = rows.deal_folds() else { return Ok(None) };
        let split = |number: usize| {
            let others = folds.iter().enumerate().filter(|(other, _)| *other != number);
            let others = Vec::from_iter(others.flat_map(|(_, fold)| fold.iter().copied()));
            Fold {
                workload: self.plan_own(OWN_SEARCH.last),
                inherited: 0,
                training: rows.data.select(&others),
                validation: rows.data.select(&folds[number]),
            }
        };
        let mut folds = Vec::from_iter((0..folds.len()).map(split));
        let own = choose_count(&folds, OWN_SEARCH)?;
        for fold in &mut folds {
            // The trees on top need only the bins of the own ones.
            let bins = train(&self.plan_own(1), &fold.training)?;
            fold.workload = self.plan_top(&bins, rows.find_shift(), TOP_SEARCH.last);
            fold.inherited = self.joint.count_trees(&self.spec);
        }
        Ok(Some(TreeCounts { own, top: choose_count(&folds, TOP_SEARCH)? }))
    }

    /// Trains the bank's trees on these rows, and mixes them with the joint model.
    pub(crate) fn train(
        &self,
        rows: &BankRows,
        counts: TreeCounts,
    ) -> Result<MixedTrees, LearnError> {
        let shift = rows.find_shift();
        let own = train(&self.plan_own(counts.own), &rows.data)?.shift(-shift);
        let stacked = match counts.top {
            0 => self.joint.align(&self.spec, &own),
            top => train(&self.plan_top(&own, shift, top), &rows.data)?.shift(-shift),
        };
        let inherited = self.joint.count_trees(&self.spec) as usize;
        let halfway = stacked.clone().scale_from(inherited, TOP_FACTOR);
        let mixed = halfway.mix(&self.spec, &own, self.weight);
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

    fn plan_own(&self, trees: u32) -> Workload {
        BoostSpec { trees, ..self.spec.clone() }.into()
    }

    /// Returns the training of trees on top, on rows whose log-odds a thinning has raised by `shift`.
    fn plan_top(&self, bins: &Ensemble, shift: f64, trees: u32) -> Workload {
        let start = self.joint.align(&self.spec, bins).shift(shift);
        start.to_continuation(&BoostSpec { trees, ..self.spec.clone() })
    }
}

fn train(workload: &Workload, rows: &Dataset) -> Result<Ensemble, LearnError> {
    let state = alone(workload, &DEFAULT_CODE, rows)?;
    Ok(Ensemble::new(find_spec(workload)?, trees(&state)?))
}

impl Fold {
    /// Continues the `training` up to so many new trees, and returns the sum of the validation rows' losses.
    fn measure(&self, training: &mut LoneTraining<'_>, count: u32) -> Result<f64, LearnError> {
        let spec = find_spec(&self.workload)?;
        let wanted = (self.inherited + count) as usize;
        while trees(&training.state)?.chosen(spec).len() < wanted && training.advance()? {}
        let (workload, state) = Ensemble::new(spec, trees(&training.state)?).to_model(spec);
        let scores = leanings(&workload, &DEFAULT_CODE, &state, &self.validation)?;
        Ok(list_losses(&workload, &scores, &self.validation)?.iter().sum())
    }
}

/// Returns the number of trees with the lowest log loss over all folds.
fn choose_count(folds: &[Fold], search: TreeSearch) -> Result<u32, LearnError> {
    let mut trainings = Vec::new();
    for fold in folds {
        trainings.push((fold, LoneTraining::new(&fold.workload, &DEFAULT_CODE, &fold.training)));
    }
    let mut best = search.first;
    let mut lowest = f64::INFINITY;
    for count in (search.first..=search.last).step_by(search.step as usize) {
        let losses = on_all_cores(&mut trainings, |(fold, training)| fold.measure(training, count));
        let loss = losses.into_iter().sum::<Result<f64, _>>()?;
        if loss < lowest {
            best = count;
            lowest = loss;
        } else if count >= best + PATIENCE * search.step {
            break;
        }
    }
    Ok(best)
}
