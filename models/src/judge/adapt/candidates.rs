//! Trains the candidates of an adaptation, and measures them on the validation rows.

use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Workload};

use super::super::choice::regression::list_losses;
use super::own_settings::{TREE_COUNTS, find_spec};
use super::report::CandidateFigures;
use super::{AdaptEvent, Candidate};
use crate::error::LearnError;
use crate::learn::boost::{Ensemble, trees};
use crate::learn::model_file::leanings;
use crate::learn::plaintext_reference::{alone, train_alone_until};
use crate::rows::data::Dataset;

/// A candidate that has been trained and measured.
pub(super) struct Measured {
    pub(super) candidate: Candidate,
    pub(super) ensemble: Ensemble,
    /// The trees of each output that the party has trained.
    pub(super) own_trees: u32,
    pub(super) figures: CandidateFigures,
    /// The loss of each validation row.
    pub(super) losses: Vec<f64>,
    pub(super) scores: Vec<Vec<f64>>,
}

/// Trains the candidates of a contest.
pub(super) struct Trainer<'a> {
    pub(super) spec: &'a BoostSpec,
    /// The joint model, or with two classes the result of the last step.
    pub(super) joint: Ensemble,
}

impl Trainer<'_> {
    /// Returns the own trees, the average and the trees on top.
    pub(super) fn compare(
        &self,
        training: &Dataset,
        validation: &Dataset,
        tell: &mut dyn FnMut(AdaptEvent),
    ) -> Result<[Measured; 3], LearnError> {
        tell(AdaptEvent::Step("training your own trees"));
        let own = self.grow(Candidate::Own, &self.spec.clone().into(), 0, training, validation)?;
        let average = self.joint.mix(self.spec, &own.ensemble, 0.5);
        let average = measure(self.spec, Candidate::Average, average, own.own_trees, validation)?;
        tell(AdaptEvent::Step("training your own trees on top of the joint model"));
        let joint = self.joint.align(self.spec, &own.ensemble);
        let stacked = self.grow(
            Candidate::Stacked,
            &joint.to_continuation(self.spec),
            joint.count_trees(self.spec),
            training,
            validation,
        )?;
        Ok([own, average, stacked])
    }

    /// Trains a candidate with so many own trees on other rows.
    pub(super) fn retrain(
        &self,
        kept: Candidate,
        own_trees: u32,
        rows: &Dataset,
    ) -> Result<Ensemble, LearnError> {
        let train = |workload: Workload| {
            let state = alone(&workload, &DEFAULT_CODE, rows)?;
            Ok::<_, LearnError>(Ensemble::new(find_spec(&workload)?, trees(&state)?))
        };
        let spec = BoostSpec { trees: own_trees, ..self.spec.clone() };
        // Trees on top need only the bins of the own model.
        let trees = if kept == Candidate::Stacked { 1 } else { own_trees };
        let own = train(BoostSpec { trees, ..spec.clone() }.into())?;
        match kept {
            Candidate::Joint | Candidate::Old | Candidate::Mixed => {
                Ok(self.joint.align(&spec, &own))
            }
            Candidate::Own => Ok(own),
            Candidate::Average => Ok(self.joint.mix(&spec, &own, 0.5)),
            Candidate::Stacked => train(self.joint.align(&spec, &own).to_continuation(&spec)),
        }
    }

    /// Runs a training that begins with so many `inherited` trees, for as long as the validation loss falls.
    fn grow(
        &self,
        candidate: Candidate,
        workload: &Workload,
        inherited: u32,
        rows: &Dataset,
        validation: &Dataset,
    ) -> Result<Measured, LearnError> {
        let (spec, mut best, mut counts) =
            (find_spec(workload)?, None::<Measured>, TREE_COUNTS.as_slice());
        train_alone_until(workload, &DEFAULT_CODE, rows, |state| {
            let (boost, [count, later @ ..]) = (trees(state)?, counts) else { return Ok(true) };
            if boost.chosen(spec).len() < (inherited + count) as usize * spec.outputs() {
                return Ok(false);
            }
            let found =
                measure(self.spec, candidate, Ensemble::new(spec, boost), *count, validation)?;
            if best.as_ref().is_some_and(|best| best.figures.loss() <= found.figures.loss()) {
                return Ok(true);
            }
            (best, counts) = (Some(found), later);
            Ok(false)
        })?;
        best.ok_or(LearnError::State)
    }
}

/// Scores the validation `rows` with a candidate.
pub(super) fn measure(
    spec: &BoostSpec,
    candidate: Candidate,
    ensemble: Ensemble,
    own_trees: u32,
    rows: &Dataset,
) -> Result<Measured, LearnError> {
    let (workload, state) = ensemble.to_model(spec);
    let scores = leanings(&workload, &DEFAULT_CODE, &state, rows)?;
    Ok(Measured {
        candidate,
        ensemble,
        own_trees,
        figures: CandidateFigures::measure(&workload, &scores, rows)?,
        losses: list_losses(&workload, &scores, rows)?,
        scores,
    })
}
