//! Trees that XGBoost has trained, read from its JSON files.
//!
//! Such trees get booleans as 1 and 0, and a spreadsheet's `5 %` as the stored 0.05.

use std::path::Path;

use serde::Deserialize;
use serde_json::Value;

use super::super::LearnError;
use crate::table::{self, Table};

/// Most classes of a model.
const MOST_CLASSES: usize = 4096;

/// A model of XGBoost that scores rows of numbers.
#[derive(Clone, Debug)]
pub struct XgboostFile {
    /// The column of each feature.
    features: Vec<String>,
    objective: Objective,
    /// Of each output what a score begins with.
    base: Vec<f32>,
    /// The trees, each with the output that it adds to.
    trees: Vec<(usize, XgboostTree)>,
    /// The factor of each tree's leaves: 1 unless the model was trained with dropout (DART).
    weights: Vec<f32>,
    /// The number of trees up to and including the best iteration.
    best_trees: usize,
    /// Whether the scores leave out the trees after the best iteration.
    stops_at_best: bool,
    /// The iteration after which it was best, from 0, where its training looked.
    pub best_iteration: Option<usize>,
}

/// What a sum of leaves stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Objective {
    /// The log-odds of the second of two classes.
    Logistic,
    /// A number.
    Number,
    /// The logarithm of a class's probability, but for a constant.
    Classes,
}

#[derive(Deserialize)]
struct XgboostDocument {
    learner: XgboostLearner,
}

#[derive(Deserialize)]
struct XgboostLearner {
    #[serde(default)]
    attributes: Attributes,
    #[serde(default)]
    feature_names: Vec<String>,
    gradient_booster: XgboostBooster,
    learner_model_param: Params,
    objective: Named,
}

#[derive(Default, Deserialize)]
struct Attributes {
    #[serde(default)]
    best_iteration: String,
    /// Present if an estimator for scikit-learn, such as `XGBClassifier`, saved the model.
    scikit_learn: Option<Value>,
}

#[derive(Deserialize)]
struct XgboostBooster {
    name: String,
    #[serde(default)]
    model: Value,
    /// The trees of a booster `dart`.
    gbtree: Option<Box<Self>>,
    /// The factors of those trees.
    weight_drop: Option<Vec<f32>>,
}

#[derive(Deserialize)]
struct Params {
    base_score: String,
    #[serde(default)]
    num_class: String,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

#[derive(Deserialize)]
struct XgboostForest {
    tree_info: Vec<usize>,
    trees: Vec<XgboostTree>,
    /// The factors of the trees after dropout. XGBoost 3.4 writes them here, and calls the booster `gbtree`.
    weight_drop: Option<Vec<f32>>,
    /// The index of the first tree of each iteration, followed by the number of trees.
    iteration_indptr: Option<Vec<usize>>,
    #[serde(default)]
    gbtree_model_param: Value,
}

impl XgboostForest {
    /// Returns the number of trees in the first `iterations` iterations, or `None` if the file does not record it.
    fn count_trees(&self, iterations: usize, outputs: usize) -> Option<usize> {
        let count = match &self.iteration_indptr {
            Some(starts) => *starts.get(iterations)?,
            None => {
                let parallel = self.gbtree_model_param.get("num_parallel_tree")?.as_str()?;
                iterations.checked_mul(outputs)?.checked_mul(parallel.parse().ok()?)?
            }
        };
        (count <= self.trees.len()).then_some(count)
    }
}

/// A tree as the file has it: an entry for each node, the root first.
#[derive(Clone, Debug, Deserialize)]
struct XgboostTree {
    /// -1 for a leaf.
    left_children: Vec<i64>,
    right_children: Vec<i64>,
    split_indices: Vec<usize>,
    /// What lies below goes left; of a leaf what it adds.
    split_conditions: Vec<f32>,
    default_left: Vec<Flag>,
    /// 1 where a split names categories.
    #[serde(default)]
    split_type: Vec<u8>,
    #[serde(default)]
    tree_param: Value,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(untagged)]
enum Flag {
    Word(bool),
    Number(u8),
}

impl Flag {
    const fn is_set(self) -> bool {
        matches!(self, Self::Word(true) | Self::Number(1))
    }
}

impl XgboostTree {
    /// Whether every row ends in a leaf.
    fn is_sound(&self, features: usize) -> bool {
        let nodes = self.left_children.len();
        let same = [self.right_children.len(), self.split_indices.len(), self.default_left.len()];
        if self.split_conditions.len() != nodes || same.iter().any(|len| *len != nodes) {
            return false;
        }
        let (mut seen, mut open) = (vec![false; nodes], vec![0]);
        while let Some(node) = open.pop() {
            match seen.get_mut(node) {
                Some(seen) if !*seen => *seen = true,
                _ => return false,
            }
            let children = [self.left_children[node], self.right_children[node]];
            if children == [-1, -1] {
                continue;
            }
            if self.split_indices[node] >= features {
                return false;
            }
            for child in children {
                let Ok(child) = usize::try_from(child) else { return false };
                open.push(child);
            }
        }
        true
    }

    /// What it adds to the score of a row. Only for trees that [are sound](Self::is_sound).
    fn leaf(&self, row: &[f32]) -> f32 {
        let mut node = 0;
        while let Ok(left) = usize::try_from(self.left_children[node]) {
            let value = row[self.split_indices[node]];
            let goes_left = match value.is_nan() {
                true => self.default_left[node].is_set(),
                false => value < self.split_conditions[node],
            };
            node = if goes_left {
                left
            } else {
                usize::try_from(self.right_children[node]).unwrap_or(left)
            };
        }
        self.split_conditions[node]
    }
}

fn wrong(file: &Path, what: &str) -> LearnError {
    LearnError::Data(format!("{}: {what}", file.display()))
}

impl XgboostFile {
    /// Reads a file, if it is one of XGBoost.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] when it is of XGBoost and has no trees that can be read here.
    pub fn read(file: &Path) -> Result<Option<Self>, LearnError> {
        let bytes = std::fs::read(file)
            .map_err(|source| LearnError::Io { path: file.display().to_string(), source })?;
        // Its binary JSON begins with an object that has a key of a counted length.
        if bytes.starts_with(b"{L") || bytes.starts_with(b"{i") {
            return Err(wrong(
                file,
                "is in XGBoost's binary format; save the model as \"model.json\"",
            ));
        }
        let Ok(keys) = serde_json::from_slice::<Value>(&bytes) else { return Ok(None) };
        if keys.get("learner").is_none() {
            return Ok(None);
        }
        let found: XgboostDocument = serde_json::from_value(keys)
            .map_err(|error| wrong(file, &format!("is not a supported XGBoost model ({error})")))?;
        Self::new(found.learner).map(Some).map_err(|why| wrong(file, &why))
    }

    fn new(learner: XgboostLearner) -> Result<Self, String> {
        let XgboostLearner {
            attributes,
            feature_names: features,
            gradient_booster,
            learner_model_param,
            objective,
        } = learner;
        let XgboostBooster { name, model, gbtree, weight_drop } = gradient_booster;
        let model = match (name.as_str(), gbtree) {
            ("gbtree", _) => model,
            ("dart", Some(inner)) if weight_drop.is_some() => inner.model,
            _ => return Err(format!("has the booster {name:?}; expected \"gbtree\" or \"dart\"")),
        };
        if features.is_empty() {
            return Err("has no column names; train it on a data frame, or set feature_names before you save it".into());
        }
        let objective = match objective.name.as_str() {
            "binary:logistic" | "reg:logistic" => Objective::Logistic,
            "reg:squarederror" => Objective::Number,
            "multi:softprob" | "multi:softmax" => Objective::Classes,
            other => return Err(format!("has the objective {other:?}, which is not supported")),
        };
        let classes = learner_model_param.num_class.parse().unwrap_or(0);
        let outputs = if objective == Objective::Classes { classes } else { 1 };
        // One number, or in later versions one for each output.
        let text = learner_model_param.base_score.trim_matches(['[', ']']);
        let parsed: Result<Vec<f32>, _> = text.split(',').map(|one| one.trim().parse()).collect();
        let mut base =
            parsed.map_err(|_| format!("has the base_score {text:?}, which is not a number"))?;
        if outputs > MOST_CLASSES {
            return Err(format!("has {outputs} classes; at most {MOST_CLASSES} are supported"));
        }
        if let ([one], true) = (base.as_slice(), outputs > 1) {
            base = vec![*one; outputs];
        }
        if objective == Objective::Logistic {
            base.iter_mut().for_each(|chance| *chance = (*chance / (1.0 - *chance)).ln());
        }
        let forest: XgboostForest = serde_json::from_value(model)
            .map_err(|error| format!("has trees in an unsupported format ({error})"))?;
        if forest.trees.iter().any(|tree| tree.split_type.contains(&1)) {
            return Err(
                "splits by categories, which is not supported; train it with one 0/1 column for each level".into()
            );
        }
        let is_vector = |tree: &XgboostTree| {
            let size = tree.tree_param.get("size_leaf_vector").and_then(Value::as_str);
            !matches!(size, None | Some("0" | "1"))
        };
        if forest.trees.iter().any(is_vector) {
            return Err("has leaves with several values, which are not supported; train one model for each output".into());
        }
        let best_iteration: Option<usize> = attributes.best_iteration.parse().ok();
        let best_trees =
            best_iteration.and_then(|best| forest.count_trees(best.checked_add(1)?, outputs));
        // A model that was cut to fewer iterations can still name the best one of its training.
        let best_iteration = best_iteration.filter(|_| best_trees.is_some());
        let count = forest.trees.len();
        let weights = weight_drop.or(forest.weight_drop).filter(|weights| !weights.is_empty());
        let weights = weights.unwrap_or_else(|| vec![1.0; count]);
        if weights.len() != count || forest.tree_info.len() != count {
            return Err(format!(
                "is damaged: it has {count} trees, but {} entries in tree_info and {} weights",
                forest.tree_info.len(),
                weights.len()
            ));
        }
        let trees: Vec<(usize, XgboostTree)> =
            forest.tree_info.into_iter().zip(forest.trees).collect();
        let sound = |(output, tree): &(usize, XgboostTree)| {
            *output < outputs && tree.is_sound(features.len())
        };
        if base.len() != outputs || !trees.iter().all(sound) {
            return Err("is damaged: some rows would not reach a leaf".into());
        }
        Ok(Self {
            features,
            objective,
            base,
            trees,
            weights,
            best_trees: best_trees.unwrap_or(count),
            stops_at_best: attributes.scikit_learn.is_some(),
            best_iteration,
        })
    }

    /// Returns whether the scores leave out the trees after the best iteration.
    ///
    /// By default the scores follow the interface that saved the model. After early stopping, `XGBClassifier.predict` and
    /// `XGBRegressor.predict` leave those trees out, but `Booster.predict` uses them.
    #[must_use]
    pub const fn stops_at_best(&self) -> bool {
        self.stops_at_best
    }

    /// Sets whether the scores leave out the trees after the best iteration.
    pub const fn set_stop_at_best(&mut self, stops: bool) {
        self.stops_at_best = stops;
    }

    /// Returns the features whose cells are texts with a percent sign. The model receives `5 %` as 5.
    #[must_use]
    pub fn find_percent_texts(&self, table: &Table) -> Vec<&str> {
        let has_sign =
            |name: &&str| table.position(name).is_ok_and(|at| table.evidence(at).has_percent());
        self.features.iter().map(String::as_str).filter(has_sign).collect()
    }

    /// Of each row the probability of each class, of two that of the second one; or the number that is predicted.
    ///
    /// `true` and `false` count as 1 and 0. Read a workbook with [`Table::read_stored`], because XGBoost was trained on
    /// the values that its cells store.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is missing, or has a text where numbers stand.
    pub fn scores(&self, table: &Table) -> Result<Vec<Vec<f64>>, LearnError> {
        let columns = self.features.iter().map(|name| table.numbers(table.position(name)?));
        let columns = columns.collect::<Result<Vec<_>, LearnError>>()?;
        let mut values = vec![0f32; columns.len()];
        let mut found = Vec::with_capacity(table.rows());
        let used = if self.stops_at_best { self.best_trees } else { self.trees.len() };
        for row in 0..table.rows() {
            for (value, column) in values.iter_mut().zip(&columns) {
                let number = match column.get(row).or_truth() {
                    table::CellValue::Number(number) => Some(number),
                    _ => column.optional(row)?,
                };
                #[expect(clippy::cast_possible_truncation, reason = "XGBoost takes singles")]
                let single = number.map_or(f32::NAN, |value| value as f32);
                *value = single;
            }
            let mut sums = self.base.clone();
            for ((output, tree), weight) in self.trees.iter().zip(&self.weights).take(used) {
                sums[*output] += weight * tree.leaf(&values);
            }
            found.push(self.told(&sums));
        }
        Ok(found)
    }

    fn told(&self, sums: &[f32]) -> Vec<f64> {
        let sums = sums.iter().copied().map(f64::from);
        match self.objective {
            Objective::Number => sums.collect(),
            Objective::Logistic => sums.map(|sum| 1.0 / (1.0 + libm::exp(-sum))).collect(),
            Objective::Classes => {
                let most = sums.clone().fold(f64::MIN, f64::max);
                let parts: Vec<f64> = sums.map(|sum| libm::exp(sum - most)).collect();
                let all: f64 = parts.iter().sum();
                parts.into_iter().map(|part| part / all).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(tree: &str, more: &str) -> Result<Option<XgboostFile>, LearnError> {
        let text = format!(
            r#"{{"learner":{{"feature_names":["a","b"],"gradient_booster":{{"name":"gbtree","model":{{"tree_info":[0],
            "trees":[{tree}]}}}},"learner_model_param":{{"base_score":"[5E-1]","num_class":"0"}},
            "objective":{{"name":"binary:logistic"}}{more}}}}}"#
        );
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("model.json");
        std::fs::write(&path, text).unwrap();
        XgboostFile::read(&path)
    }

    const TREE: &str = r#"{"left_children":[1,-1,-1],"right_children":[2,-1,-1],"split_indices":[1,0,0],
        "split_conditions":[2.5,-1.0,1.0],"default_left":[1,0,0],"split_type":[0,0,0]}"#;

    #[test]
    fn rows_take_the_way_that_xgboost_sends_them() {
        let model = file(TREE, "").unwrap().unwrap();
        let table = Table::parse(b"b,a,c\n2.4,1,x\n2.5,1,y\n,1,z\n").unwrap();
        let (less, more) = (1.0 / (1.0 + 1f64.exp()), 1.0 / (1.0 + (-1f64).exp()));
        for (found, exact) in model.scores(&table).unwrap().iter().zip([less, more, less]) {
            assert!((found[0] - exact).abs() < 1e-12, "{found:?}");
        }
        let other = Table::parse(b"b,c\n1,2\n3,4\n").unwrap();
        assert!(model.scores(&other).unwrap_err().to_string().contains("\"a\""));
    }

    #[test]
    fn trees_without_an_end_are_refused() {
        for (from, to) in
            [("[1,-1,-1]", "[0,-1,-1]"), ("[1,-1,-1]", "[2,-1,-1]"), ("[2,-1,-1]", "[9,-1,-1]")]
        {
            assert!(file(&TREE.replacen(from, to, 1), "").is_err(), "{from} {to}");
        }
        assert!(file(&TREE.replace("\"split_indices\":[1", "\"split_indices\":[2"), "").is_err());
        assert!(
            file(&TREE.replace("[0,0,0]", "[1,0,0]"), "")
                .unwrap_err()
                .to_string()
                .contains("categories")
        );
    }
}
