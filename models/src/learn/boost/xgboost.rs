//! Boosted trees as XGBoost reads them.
//!
//! `[`, `]` and `<` in names become `_`, a level is a feature such as `channel=web`, and a missing value is NaN. An export with
//! a party's covers says so in its attribute `quorate_covers`. In Python, `Model(model.document)` is the model without covers.

use std::collections::HashSet;

use quorate_protocols::model::{Boost, ModelState};
use quorate_protocols::workload::{BoostSpec, Column, ColumnPart};
use serde_json::Value;

use super::super::LearnError;
use super::covers::{OwnCovers, add_covers};
use super::portable::{Edges, list_settings};
use super::xgboost_file::{XgboostFile, XgboostNode};
use super::{SCORE_UNIT, SLOPE_UNIT, gain, leanings, trees, unweighted};
use crate::rows::data::Dataset;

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
    Ok(convert_to_xgboost(spec, trees(state)?, None)?.to_json())
}

/// As [`to_xgboost`], with a party's own covers if it has any.
pub(crate) fn convert_to_xgboost(
    spec: &BoostSpec,
    boost: &Boost,
    own: Option<&OwnCovers>,
) -> Result<XgboostFile, LearnError> {
    let unit = spec.score_unit() * SCORE_UNIT;
    let (firsts, _) = locate_features(spec);
    let edges = Edges::new(spec, &boost.cuts)?;
    let outputs = spec.outputs();
    let start = match spec.real {
        Some(_) => vec![boost.base],
        None => unweighted(spec, &vec![boost.base; outputs]),
    };
    let mut trees = Vec::new();
    for tree in &*add_covers(spec, boost, own) {
        // The first trees have the base: XGBoost would round one of its own.
        let base = start.get(trees.len()).copied().unwrap_or(0);
        let mut nodes = Vec::new();
        for node in &tree.nodes {
            let mut written = XgboostNode {
                left: node.split.map(|split| split.first),
                feature: 0,
                condition: (node.leaf + base) as f64 * unit,
                is_missing_left: false,
                weight: node.leaf as f64 * unit,
                gain: gain(spec, tree, node),
                cover: node.hessian as f64 * SLOPE_UNIT,
            };
            if let Some(split) = node.split {
                tree.nodes.get(split.first as usize + 1).ok_or(LearnError::State)?;
                let first = *firsts.get(split.column as usize).ok_or(LearnError::State)?;
                (written.feature, written.condition, written.is_missing_left) =
                    match edges.of(&split) {
                        Some((edge, is_missing_left)) => (first, at_least(edge), is_missing_left),
                        None => (first + split.value as usize, 0.5, true),
                    };
            }
            nodes.push(written);
        }
        trees.push(nodes);
    }
    let base_score = match spec.real {
        Some(target) => target.offset,
        None if trees.is_empty() => {
            leanings(spec, &vec![boost.base; outputs]).last().copied().unwrap_or(0.5)
        }
        None => 0.5,
    };
    Ok(XgboostFile {
        trees,
        features: xgboost_names(spec),
        outputs,
        is_regression: spec.real.is_some(),
        base_score,
        attributes: Value::from_iter(list_settings(spec)),
    })
}

/// Returns the first feature of each column, and the number of all features.
pub(super) fn locate_features(spec: &BoostSpec) -> (Vec<usize>, usize) {
    let mut firsts = Vec::new();
    let mut count = 0;
    for levels in spec.features() {
        firsts.push(count);
        count += usize::try_from(levels.unwrap_or(1)).unwrap_or(1);
    }
    (firsts, count)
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
pub(super) fn at_least(x: f64) -> f64 {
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
