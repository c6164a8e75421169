//! Implements exact trees that one party grows in steps, on bins that it has found before.

use quorate_protocols::model::{Boost, ModelState};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{BoostSpec, Workload};

use super::super::LearnError;
use super::{BinnedRows, Booster, Ensemble, trees};
use crate::rows::blocks::BlockSource;
use crate::rows::data::Dataset;

/// A training of trees with one output.
pub(crate) struct OwnTraining<'a> {
    spec: BoostSpec,
    workload: Workload,
    state: ModelState,
    booster: Option<Booster>,
    rows: &'a Dataset,
}

impl<'a> OwnTraining<'a> {
    /// Begins up to `spec.trees` trees, from the bins and the initial score of a `start` without trees.
    pub(crate) fn new(spec: &BoostSpec, start: &Ensemble, rows: &'a Dataset) -> Self {
        let (fitted, boost) = start.to_boost(spec);
        let spec = BoostSpec { trees: spec.trees, ..fitted };
        let state = ModelState::of_trees(&spec, boost.going_on(&spec, &[]));
        Self { workload: spec.clone().into(), spec, state, booster: None, rows }
    }

    /// Lets each row start from its own score. The trees then learn a label of which the share `inertia` is the
    /// probability of that score.
    pub(crate) fn on_top_of(self, scores: Vec<i64>, inertia: f64) -> Result<Self, LearnError> {
        let booster = Booster::starting_from(&self.spec, self.rows, scores, inertia)?;
        Ok(Self { booster: Some(booster), ..self })
    }

    /// Continues up to so many trees.
    pub(crate) fn grow(&mut self, count: u32) -> Result<(), LearnError> {
        let Self { spec, workload, state, booster, rows } = self;
        for round in trees(state)?.round..spec.first_round(count.min(spec.trees)) {
            let words = Booster::sum(booster, spec, state, BlockSource::Whole(rows))?;
            let (rows, body) = Booster::finish(spec, state, words)?;
            *state = state.advance(workload, round, &OpenedSum { rows, body })?;
        }
        Ok(())
    }

    /// Returns the complete trees.
    pub(crate) fn to_ensemble(&self) -> Result<Ensemble, LearnError> {
        Ok(Ensemble::new(&self.spec, trees(&self.state)?))
    }

    /// Puts other rows into the training's bins.
    pub(crate) fn bin(&self, rows: &Dataset) -> Result<BinnedRows, LearnError> {
        BinnedRows::new(&self.spec, trees(&self.state)?, rows)
    }

    /// Returns what the complete trees from number `first` on add to the scores of such `rows`.
    pub(crate) fn score_from(
        &self,
        first: usize,
        rows: &BinnedRows,
    ) -> Result<Vec<i64>, LearnError> {
        let boost = trees(&self.state)?;
        let new = Boost {
            round: self.spec.growing_rounds(),
            cuts: boost.cuts.clone(),
            trees: boost.chosen(&self.spec).get(first..).unwrap_or_default().to_vec(),
            ..Boost::default()
        };
        Ok(rows.scores(&self.spec, &new).concat())
    }
}
