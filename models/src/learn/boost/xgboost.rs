//! Boosted trees as XGBoost reads them.

use std::collections::HashSet;

use quorate_protocols::model::{Boost, ModelState};
use quorate_protocols::workload::{BoostSpec, Column, ColumnPart};
use serde_json::{Value, json};

use super::super::LearnError;
use super::super::data::Dataset;
use super::covers::{OwnCovers, add_covers};
use super::portable::{Edges, list_settings};
use super::{SCORE_UNIT, SLOPE_UNIT, gain, leanings, trees, unweighted};

/// Returns the names of the features in the file of [`to_xgboost`].
#[must_use]
pub fn xgboost_names(spec: &BoostSpec) -> Vec<String> {
    accepted(feature_names(spec))
}

/// The names of the features of [`to_xgboost`], which has `_` in them for signs that XGBoost refuses.
#[must_use]
pub fn feature_names(spec: &BoostSpec) -> Vec<String> {
    let of = |column: &Column| match column.kind.parts().next() {
        Some(ColumnPart::Levels(levels)) => {
            let other = core::iter::once("(other)");
            let levels = levels.iter().map(String::as_str).chain(other);
            levels.map(|level| format!("{}={level}", column.name)).collect()
        }
        _ => vec![column.name.clone()],
    };
    spec.schema.inputs().flat_map(of).collect()
}

/// The same with `_` for `[`, `]` and `<`, with which XGBoost writes its splits, and each once.
fn accepted(names: Vec<String>) -> Vec<String> {
    let plain: Vec<String> = names.iter().map(|name| name.replace(['[', ']', '<'], "_")).collect();
    // A name that may stay as it is belongs to its own column.
    let kept = names.iter().zip(&plain).filter(|(name, plain)| name == plain);
    let mut taken: HashSet<String> = kept.map(|(name, _)| name.clone()).collect();
    let mut seen = HashSet::new();
    let once = |(name, plain): (&String, String)| {
        if *name == plain && seen.insert(plain.clone()) || taken.insert(plain.clone()) {
            return plain;
        }
        let mut others = (2u32..).map(|number| format!("{plain} ({number})"));
        others.find(|other| taken.insert(other.clone())).unwrap_or(plain)
    };
    names.iter().zip(plain).map(once).collect()
}

/// The model as XGBoost's own file. Features are the numbers by their names, and `column=level` for each level, 1 or 0;
/// `column=(other)` for a text that is none.
///
/// # Errors
/// [`LearnError::State`] when the state has no trees.
pub fn to_xgboost(spec: &BoostSpec, state: &ModelState) -> Result<Value, LearnError> {
    write_xgboost(spec, trees(state)?, None)
}

/// As [`to_xgboost`], with a party's own covers if it has any.
pub(super) fn write_xgboost(
    spec: &BoostSpec,
    boost: &Boost,
    own: Option<&OwnCovers>,
) -> Result<Value, LearnError> {
    let unit = spec.score_unit() * SCORE_UNIT;
    let (names, mut first) = (xgboost_names(spec), 0);
    // The first feature of each column.
    let firsts: Vec<usize> = spec
        .features()
        .map(|levels| {
            let own = first;
            first += levels.map_or(1, |levels| usize::try_from(levels).unwrap_or(1));
            own
        })
        .collect();
    let edges = Edges::new(spec, &boost.cuts)?;
    let count = names.len().to_string();
    let outputs = spec.outputs();
    let start = match spec.real {
        Some(_) => vec![boost.base],
        None => unweighted(spec, &vec![boost.base; outputs]),
    };
    let mut trees = Vec::new();
    for tree in &*add_covers(spec, boost, own) {
        let (mut left, mut right, mut parents) =
            (Vec::new(), Vec::new(), vec![i32::MAX; tree.nodes.len()]);
        let (mut indices, mut conditions, mut defaults) = (Vec::new(), Vec::new(), Vec::new());
        for (place, node) in (0i32..).zip(&tree.nodes) {
            let Some(split) = node.split else {
                left.push(-1);
                right.push(-1);
                indices.push(0);
                // The first tree has the base: XGBoost would round one of its own.
                let base = if trees.len() < outputs {
                    start.get(trees.len()).copied().unwrap_or(0)
                } else {
                    0
                };
                conditions.push((node.leaf + base) as f64 * unit);
                defaults.push(0);
                continue;
            };
            for child in [split.first, split.first + 1] {
                *parents.get_mut(child as usize).ok_or(LearnError::State)? = place;
            }
            left.push(i32::try_from(split.first).map_err(|_| LearnError::State)?);
            right.push(i32::try_from(split.first + 1).map_err(|_| LearnError::State)?);
            let first = firsts.get(split.column as usize).ok_or(LearnError::State)?;
            match edges.of(&split) {
                Some((edge, missing_left)) => {
                    indices.push(*first);
                    conditions.push(at_least(edge));
                    defaults.push(i32::from(missing_left));
                }
                None => {
                    indices.push(first + split.value as usize);
                    conditions.push(0.5);
                    defaults.push(1);
                }
            }
        }
        let nodes = tree.nodes.len();
        let hessians: Vec<f64> =
            tree.nodes.iter().map(|node| node.hessian as f64 * SLOPE_UNIT).collect();
        let gains: Vec<f64> = tree.nodes.iter().map(|node| gain(spec, tree, node)).collect();
        let weights: Vec<f64> = tree.nodes.iter().map(|node| node.leaf as f64 * unit).collect();
        trees.push(json!({
            "base_weights": weights, "categories": [], "categories_nodes": [], "categories_segments": [],
            "categories_sizes": [], "default_left": defaults, "id": trees.len(), "left_children": left,
            "loss_changes": gains, "parents": parents, "right_children": right,
            "split_conditions": conditions, "split_indices": indices, "split_type": vec![0; nodes],
            "sum_hessian": hessians,
            "tree_param": {
                "num_deleted": "0", "num_feature": count, "num_nodes": nodes.to_string(),
                "size_leaf_vector": "1",
            },
        }));
    }
    let iterations: Vec<usize> = (0..=trees.len()).step_by(outputs).collect();
    let of: Vec<usize> = (0..trees.len()).map(|tree| tree % outputs).collect();
    let objective = match outputs {
        1 if spec.real.is_some() => {
            json!({ "name": "reg:squarederror", "reg_loss_param": { "scale_pos_weight": "1" } })
        }
        1 => json!({ "name": "binary:logistic", "reg_loss_param": { "scale_pos_weight": "1" } }),
        _ => json!({
            "name": "multi:softprob", "softmax_multiclass_param": { "num_class": outputs.to_string() },
        }),
    };
    let classes = if outputs == 1 { 0 } else { outputs };
    let base = match spec.real {
        Some(target) => target.offset,
        None if trees.is_empty() => {
            leanings(spec, &vec![boost.base; outputs]).last().copied().unwrap_or(0.5)
        }
        None => 0.5,
    };
    Ok(json!({
        "learner": {
            "attributes": Value::from_iter(list_settings(spec)), "feature_names": names, "feature_types": vec!["float"; names.len()],
            "gradient_booster": {
                "model": {
                    "gbtree_model_param": { "num_parallel_tree": "1", "num_trees": trees.len().to_string() },
                    "iteration_indptr": iterations, "tree_info": of, "trees": trees,
                },
                "name": "gbtree",
            },
            "learner_model_param": {
                "base_score": base.to_string(), "boost_from_average": "1", "num_class": classes.to_string(),
                "num_feature": count, "num_target": "1",
            },
            "objective": objective,
        },
        "version": [2, 1, 0],
    }))
}

/// Rows as the trees of [`to_xgboost`] take them, in the order of its features: numbers within their ranges, missing ones
/// as NaN where the trees know them and else as the centre, and 1 or 0 for each level.
#[must_use]
pub fn features(spec: &BoostSpec, data: &Dataset) -> Vec<f32> {
    let (mut numeric, mut levels) = (data.numeric.iter(), data.levels.iter());
    let mut found = Vec::new();
    for _ in 0..data.rows {
        for column in &spec.schema.columns {
            let first = found.len();
            for part in column.kind.parts() {
                match part {
                    _ if column.role().is_some() => _ = numeric.next(),
                    ColumnPart::Number { offset, scale_log2 } => {
                        let u = numeric.next().unwrap_or(&0.0);
                        #[expect(clippy::cast_possible_truncation, reason = "meant to be rounded")]
                        found.push((offset + 2f64.powi(scale_log2.into()) * u) as f32);
                    }
                    ColumnPart::Levels(names) => {
                        let own = *levels.next().unwrap_or(&0) as usize;
                        match found.get_mut(first) {
                            // The only level of a number says that it is missing.
                            Some(number) if own == 0 => *number = f32::NAN,
                            Some(_) => {}
                            None => found.extend((0..=names.len()).map(|n| f32::from(n == own))),
                        }
                    }
                }
            }
        }
    }
    found
}

/// The least single that is no less than a number: XGBoost sends what is below it to the left.
fn at_least(x: f64) -> f64 {
    let x = x.clamp(f32::MIN.into(), f32::MAX.into());
    #[expect(clippy::cast_possible_truncation, reason = "meant to be rounded")]
    let single = x as f32;
    f64::from(if f64::from(single) < x { single.next_up() } else { single })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_those_that_xgboost_accepts() {
        let names = ["Income [EUR]", "age=<30", "Income _EUR_", "a=b", "a=b", "a=[x]", "größe"];
        let accepted = accepted(names.map(str::to_owned).to_vec());
        assert_eq!(
            accepted,
            ["Income _EUR_ (2)", "age=_30", "Income _EUR_", "a=b", "a=b (2)", "a=_x_", "größe"]
        );
    }
}
