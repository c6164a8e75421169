//! Boosted trees that one party trains on rows that it holds in full.

use quorate_protocols::model::{ModelState, SCORE_BITS};
use quorate_protocols::workload::{
    BoostSpec, Column, DEFAULT_CODE, MIN_TABLE_ROWS, RealTarget, Schema, Workload,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::LearnError;
use super::boost::xgboost_file::XgboostFile;
use super::boost::{BinnedRows, contributions, convert_to_xgboost, leanings, trees, xgboost_names};
use super::plaintext_reference::{alone, train_alone_until};
use crate::rows::data::Dataset;

/// Fewest columns of which a tree uses only a share.
const SHARED_COLUMNS: usize = 5;

/// The settings of [`LocalTrees`], with the meanings that they have in [`BoostSpec`].
#[derive(Clone, Copy)]
pub(crate) struct TreeShape {
    pub(crate) trees: u32,
    pub(crate) depth: u32,
    pub(crate) learning_rate: f64,
    pub(crate) l2: f64,
    pub(crate) gamma: f64,
    pub(crate) column_share: f64,
}

impl TreeShape {
    /// A hundred cautious trees of four levels.
    pub(crate) const CAUTIOUS: Self =
        Self { trees: 100, depth: 4, learning_rate: 0.1, l2: 10.0, gamma: 1.0, column_share: 1.0 };

    fn to_spec(self, schema: Schema, real: Option<RealTarget>, data: &Dataset) -> BoostSpec {
        let is_narrow = schema.columns.len() < SHARED_COLUMNS;
        BoostSpec {
            real,
            trees: self.trees,
            depth: self.depth,
            learning_rate: self.learning_rate,
            l2: self.l2,
            // The gains of a number depend on its range, so no minimum suits all of them.
            gamma: if real.is_some() { 0.0 } else { self.gamma },
            column_share: if is_narrow { 1.0 } else { self.column_share },
            max_rows: (data.rows as u64).max(MIN_TABLE_ROWS),
            ..BoostSpec::default_for(schema)
        }
    }
}

/// Boosted trees for two classes or a number.
#[derive(Clone, Serialize, Deserialize)]
pub struct LocalTrees {
    spec: BoostSpec,
    state: ModelState,
}

/// Returns the names that the features of `columns` have in XGBoost files.
#[must_use]
pub fn xgboost_features(columns: &[Column]) -> Vec<String> {
    let schema = Schema { columns: columns.to_vec(), target: String::new(), classes: Vec::new() };
    xgboost_names(&BoostSpec::default_for(schema))
}

impl LocalTrees {
    /// Trains a hundred cautious trees of four levels on `data`. `real` is the range of a target that is a number.
    ///
    /// # Errors
    /// [`LearnError::State`] if the rows are of another schema.
    pub fn train(
        schema: Schema,
        real: Option<RealTarget>,
        data: &Dataset,
    ) -> Result<Self, LearnError> {
        Self::train_shape(schema, real, TreeShape::CAUTIOUS, data)
    }

    pub(crate) fn train_shape(
        schema: Schema,
        real: Option<RealTarget>,
        shape: TreeShape,
        data: &Dataset,
    ) -> Result<Self, LearnError> {
        let spec = shape.to_spec(schema, real, data);
        let state = alone(&spec.clone().into(), &DEFAULT_CODE, data)?;
        Ok(Self { spec, state })
    }

    /// Trains `first` trees, and doubles their number for as long as `loss` falls and `shape` allows.
    ///
    /// Returns the best trees, their shape and their loss.
    pub(crate) fn train_while_better(
        schema: Schema,
        real: Option<RealTarget>,
        (shape, first): (TreeShape, u32),
        data: &Dataset,
        loss: impl Fn(&Self) -> Result<f64, LearnError>,
    ) -> Result<(Self, TreeShape, f64), LearnError> {
        let spec = shape.to_spec(schema, real, data);
        let (mut best, mut wanted) = (None::<(Self, TreeShape, f64)>, first.min(shape.trees));
        train_alone_until(&spec.clone().into(), &DEFAULT_CODE, data, |state| {
            if trees(state)?.chosen(&spec).len() < wanted as usize {
                return Ok(false);
            }
            let model = Self { spec: spec.clone(), state: state.clone() };
            let found = loss(&model)?;
            if best.as_ref().is_some_and(|(.., least)| found >= *least) {
                return Ok(true);
            }
            best = Some((model, TreeShape { trees: wanted, ..shape }, found));
            let is_complete = wanted == shape.trees;
            wanted = (2 * wanted).min(shape.trees);
            Ok(is_complete)
        })?;
        best.ok_or(LearnError::State)
    }

    /// Returns each row's log-odds of the second class, or its number.
    pub(crate) fn margins(&self, data: &Dataset) -> Result<Vec<f64>, LearnError> {
        let boost = trees(&self.state)?;
        let scores = BinnedRows::new(&self.spec, boost, data)?.scores(&self.spec, boost);
        let start = self.spec.real.map_or(0.0, |target| target.offset);
        let unit = self.spec.score_unit() / (1u64 << SCORE_BITS) as f64;
        Ok(scores.into_iter().flatten().map(|score| start + unit * score as f64).collect())
    }

    /// Returns each row's probability of the second class, or its number.
    ///
    /// # Errors
    /// As [`LocalTrees::train`].
    pub fn score(&self, data: &Dataset) -> Result<Vec<f64>, LearnError> {
        let boost = trees(&self.state)?;
        let scores = BinnedRows::new(&self.spec, boost, data)?.scores(&self.spec, boost);
        Ok(scores
            .iter()
            .map(|row| leanings(&self.spec, row).last().copied().unwrap_or(f64::NAN))
            .collect())
    }

    /// Returns the names of the features.
    #[must_use]
    pub fn features(&self) -> Vec<String> {
        xgboost_names(&self.spec)
    }

    /// Returns each row's exact Shapley value of each feature, followed by the value that all rows begin with.
    ///
    /// # Errors
    /// As [`LocalTrees::train`].
    pub fn explain(&self, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        Ok(contributions(&self.spec, trees(&self.state)?, data)?.into_iter().flatten().collect())
    }

    /// Returns the model as an XGBoost file.
    ///
    /// # Errors
    /// [`LearnError::State`] if the state has no trees.
    pub fn to_xgboost(&self) -> Result<Value, LearnError> {
        Ok(self.convert_to_xgboost()?.to_json())
    }

    pub(crate) fn convert_to_xgboost(&self) -> Result<XgboostFile, LearnError> {
        convert_to_xgboost(&self.spec, trees(&self.state)?, None)
    }
}

/// Returns the training of a party on its own, with the settings of a joint model.
pub(crate) fn make_own_training(
    workload: &Workload,
    state: &ModelState,
) -> Result<Workload, LearnError> {
    let Workload::Boost(spec) = workload else {
        return Ok(workload
            .train()
            .map_or_else(|| workload.clone(), |spec| Workload::Train(spec.clone())));
    };
    // As many trees as the joint model has, which may have ended early.
    let grown = super::boost::trees(state)?.chosen(spec).len() / spec.outputs();
    let trees = u32::try_from(grown.max(1)).unwrap_or(spec.trees);
    let own = BoostSpec { held_out_permille: 0, patience: 0, trees, ..spec.clone() };
    // A party's own model does not depend on whether the others have chosen an epsilon.
    let own = if own.is_private() { own.into_exact().with_sealed_defaults() } else { own };
    // It needs no sealing, and would search all thresholds.
    Ok(Workload::Boost(if own.is_sealed() { own.into_exact() } else { own }))
}
