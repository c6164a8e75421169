//! Implements a weighted mean of several models of boosted trees, and the choice of their settings on validation rows.
//!
//! No single depth suits both noisy and clean tables, and few validation rows cannot tell similar models apart. So the blend
//! keeps every model that is nearly the best.

use quorate_protocols::workload::{RealTarget, Schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cores::on_all_cores;
use crate::learn::LearnError;
use crate::learn::boost::xgboost_file::XgboostFile;
use crate::learn::local_trees::{LocalTrees, TreeShape};
use crate::rows::data::{Dataset, real_value};

const THOROUGH: TreeShape = TreeShape { trees: 200, column_share: 0.6, ..TreeShape::CAUTIOUS };
/// Candidates for a small table. Each ends early when more trees no longer help.
const SMALL_SHAPES: [TreeShape; 3] = [
    TreeShape { depth: 6, l2: 1.0, gamma: 0.0, ..THOROUGH },
    TreeShape { depth: 4, l2: 5.0, gamma: 0.0, ..THOROUGH },
    TreeShape { depth: 2, ..THOROUGH },
];
/// Candidates for a large table, which take fewer and larger steps to save time. Only the best one is kept.
const LARGE_SHAPES: [TreeShape; 2] = [
    TreeShape { trees: 50, depth: 6, learning_rate: 0.2, ..TreeShape::CAUTIOUS },
    TreeShape { trees: 60, learning_rate: 0.17, ..TreeShape::CAUTIOUS },
];
/// Fewest trees of a candidate for a small table.
const LEAST_TREES: u32 = 25;
/// Factor by which the loss of a kept candidate may exceed the least loss.
const NEARLY_BEST: f64 = 1.025;

/// Models over the same features, whose margins are averaged. A margin is in log-odds, or in the unit of a numeric target.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct TreeBlend {
    /// The weights add up to 1.
    members: Vec<(f64, LocalTrees)>,
    is_number: bool,
}

/// Trains blends for one target.
pub(super) struct BlendTrainer {
    pub(super) schema: Schema,
    /// Range of a target that is a number.
    pub(super) real: Option<RealTarget>,
    /// Whether the whole table is too large for several thorough models.
    pub(super) is_large: bool,
}

impl BlendTrainer {
    /// Returns each row's class as 0 or 1, or its number.
    pub(super) fn read_truth(&self, data: &Dataset) -> Vec<f64> {
        let read = |label: &u32| match self.real {
            Some(range) => range.offset + range.scale() * real_value(*label),
            None => f64::from(*label),
        };
        data.labels.iter().map(read).collect()
    }

    /// Returns the blend of the candidates that are best on the `validation` rows, and their shapes.
    pub(super) fn search(
        &self,
        training: &Dataset,
        validation: &Dataset,
    ) -> Result<(TreeBlend, Vec<TreeShape>), LearnError> {
        if validation.rows == 0 {
            let shapes = vec![TreeShape::CAUTIOUS];
            return Ok((self.blend(vec![(1.0, self.train(&shapes, training)?)]), shapes));
        }
        let (shapes, first, slack) = if self.is_large {
            (LARGE_SHAPES.to_vec(), u32::MAX, 1.0)
        } else {
            (SMALL_SHAPES.to_vec(), LEAST_TREES, NEARLY_BEST)
        };
        let truth = self.read_truth(validation);
        let loss = |trees: &LocalTrees| -> Result<f64, LearnError> {
            let of_row = |(margin, truth): (f64, &f64)| match self.real {
                Some(_) => (margin - truth).powi(2),
                None => margin.max(0.0) + libm::log1p(libm::exp(-margin.abs())) - margin * truth,
            };
            Ok(trees.margins(validation)?.into_iter().zip(&truth).map(of_row).sum())
        };
        let found = on_all_cores(&shapes, |shape| {
            let schema = self.schema.clone();
            LocalTrees::train_while_better(schema, self.real, (*shape, first), training, loss)
        });
        let mut found = found.into_iter().collect::<Result<Vec<_>, _>>()?;
        let least = found.iter().map(|(.., loss)| *loss).fold(f64::INFINITY, f64::min);
        found.retain(|(.., loss)| *loss <= slack * least);
        let weight = 1.0 / found.len() as f64;
        let (members, shapes) =
            found.into_iter().map(|(trees, shape, _)| ((weight, trees), shape)).unzip();
        Ok((TreeBlend { members, is_number: self.real.is_some() }, shapes))
    }

    /// Trains one model of each shape.
    pub(super) fn train(
        &self,
        shapes: &[TreeShape],
        data: &Dataset,
    ) -> Result<Vec<LocalTrees>, LearnError> {
        let models = on_all_cores(shapes, |shape| {
            LocalTrees::train_shape(self.schema.clone(), self.real, *shape, data)
        });
        models.into_iter().collect()
    }

    /// Returns the blend of `groups`. Each group is a weight and the models that share it equally.
    pub(super) fn blend(&self, groups: Vec<(f64, Vec<LocalTrees>)>) -> TreeBlend {
        let mut members = Vec::new();
        for (weight, models) in groups {
            let share = weight / models.len() as f64;
            members.extend(models.into_iter().map(|trees| (share, trees)));
        }
        TreeBlend { members, is_number: self.real.is_some() }
    }
}

impl TreeBlend {
    /// Returns the blend in which this one has `weight`, and `other` has the rest.
    pub(super) fn mix(self, weight: f64, other: Self) -> Self {
        let own = self.members.into_iter().map(|(share, trees)| (weight * share, trees));
        let rest = other.members.into_iter().map(|(share, trees)| ((1.0 - weight) * share, trees));
        Self { members: own.chain(rest).collect(), is_number: self.is_number }
    }

    /// Returns the weighted sum of the `count` values that `find` returns for each member.
    fn average(
        &self,
        count: usize,
        find: impl Fn(&LocalTrees) -> Result<Vec<f64>, LearnError> + Sync,
    ) -> Result<Vec<f64>, LearnError> {
        let mut sums = vec![0.0; count];
        let found = on_all_cores(&self.members, |(_, trees)| find(trees));
        for ((weight, _), values) in self.members.iter().zip(found) {
            sums.iter_mut().zip(values?).for_each(|(sum, value)| *sum += weight * value);
        }
        Ok(sums)
    }

    /// Returns each row's probability of the second class, or its number.
    pub(super) fn score(&self, data: &Dataset) -> Result<Vec<f64>, LearnError> {
        let mut scores = self.average(data.rows, |trees| trees.margins(data))?;
        if !self.is_number {
            scores.iter_mut().for_each(|score| *score = 1.0 / (1.0 + libm::exp(-*score)));
        }
        Ok(scores)
    }

    pub(super) fn features(&self) -> Vec<String> {
        self.members.first().map(|(_, trees)| trees.features()).unwrap_or_default()
    }

    /// Returns each row's exact Shapley value of each feature, followed by the value that all rows begin with.
    pub(super) fn explain(&self, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        let width = self.features().len() + 1;
        let values = self.average(width * data.rows, |trees| Ok(trees.explain(data)?.concat()))?;
        Ok(values.chunks(width).map(<[f64]>::to_vec).collect())
    }

    /// Returns one XGBoost file with the trees of all members, whose files all have the same base score.
    pub(super) fn to_xgboost(&self) -> Result<Value, LearnError> {
        let mut last = None;
        let mut trees = Vec::new();
        for (weight, member) in &self.members {
            let file = last.insert(member.convert_to_xgboost()?);
            for node in file.trees.iter_mut().flatten() {
                node.weight *= weight;
                node.condition *= if node.left.is_none() { *weight } else { 1.0 };
            }
            trees.append(&mut file.trees);
        }
        Ok(XgboostFile { trees, ..last.ok_or(LearnError::State)? }.to_json())
    }
}
