//! Boosted trees that one party trains on rows that it holds in full.

use quorate_protocols::model::ModelState;
use quorate_protocols::workload::{
    BoostSpec, Column, DEFAULT_CODE, MIN_TABLE_ROWS, RealTarget, Schema,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::LearnError;
use super::boost::{BinnedRows, contributions, leanings, to_xgboost, trees, xgboost_names};
use super::data::Dataset;
use super::plaintext_reference::alone;

/// A hundred cautious trees of four levels, for two classes or a number.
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
    /// Trains on `data`. `real` is the range of a target that is a number.
    ///
    /// # Errors
    /// [`LearnError::State`] if the rows are of another schema.
    pub fn train(
        schema: Schema,
        real: Option<RealTarget>,
        data: &Dataset,
    ) -> Result<Self, LearnError> {
        // The gains of a number depend on its range, so no minimum suits all of them.
        let gamma = if real.is_some() { 0.0 } else { 1.0 };
        let max_rows = (data.rows as u64).max(MIN_TABLE_ROWS);
        let spec = BoostSpec {
            real,
            depth: 4,
            l2: 10.0,
            gamma,
            max_rows,
            ..BoostSpec::default_for(schema)
        };
        let state = alone(&spec.clone().into(), &DEFAULT_CODE, data)?;
        Ok(Self { spec, state })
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
        to_xgboost(&self.spec, &self.state)
    }
}
