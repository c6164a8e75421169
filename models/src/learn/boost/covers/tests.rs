//! Tests the reasons and exports of sealed trees.

use std::fmt::Write as _;

use quorate_protocols::workload::{Buckets, ColumnKind, DEFAULT_CODE, Missing, RealTarget};
use serde_json::{Value, json};

use super::super::super::continued::continued;
use super::super::super::plaintext_reference::alone;
use super::super::portable::portable;
use super::super::{BinnedRows, SCORE_UNIT, features};
use super::*;
use crate::export::{DecisionTree, Holds, ModelSums, Test};
use crate::schema_file::inference::infer::{Hints, infer_schema};
use crate::table::Table;

const ROWS: usize = 900;
const CHANNELS: [&str; 3] = ["web", "shop", "phone"];

/// Returns the amount and the channel of a row.
fn make_row(row: usize) -> (Option<f64>, &'static str) {
    ((!row.is_multiple_of(5)).then_some((row * 37 % 1000) as f64), CHANNELS[row % 3])
}

/// Trains sealed trees on a target that depends on both columns, and most on whether the amount is missing. With 0 classes the
/// target is a number.
fn train(classes: usize) -> (ModelFile, Dataset) {
    let mut text = "amount,channel,y\n".to_owned();
    for row in 0..ROWS {
        let (amount, channel) = make_row(row);
        let level = amount.map_or(2, |amount| usize::from(amount > 500.0 && channel == "web"));
        let label = if classes == 2 { level.min(1) } else { level };
        let amount = amount.map(|amount| amount.to_string()).unwrap_or_default();
        writeln!(text, "{amount},{channel},{label}").unwrap();
    }
    let table = Table::parse(text.as_bytes()).unwrap();
    let mut schema = infer_schema(&table, "y", &Hints::default()).unwrap();
    let ColumnKind::Measure { missing, .. } = &mut schema.columns[0].kind else {
        panic!("{schema:?}")
    };
    *missing = Missing::Marked;
    let mut spec = BoostSpec { trees: 8, depth: 3, ..BoostSpec::default_for(schema) }.into_sealed();
    if classes == 0 {
        (spec.schema.classes, spec.real) =
            (Vec::new(), Some(RealTarget { offset: 0.0, scale_log2: 2 }));
    }
    let workload = Workload::Boost(spec);
    let data = Dataset::of_job(&table, &workload, &(0..ROWS).collect::<Vec<_>>()).unwrap().0;
    let state = alone(&workload, &DEFAULT_CODE, &data).unwrap().unnamed();
    let file = json!({
        "format": 1, "job": "00".repeat(32), "title": "", "workload": workload, "code": DEFAULT_CODE, "state": state,
        "history": [], "authorities": [],
    });
    (serde_json::from_value(file).unwrap(), data)
}

fn list_trees(file: &Value) -> &[Value] {
    file["learner"]["gradient_booster"]["model"]["trees"].as_array().unwrap()
}

/// Returns the mean value of a tree of XGBoost for a row of which only the features in the bit set `known` count.
fn expect(tree: &Value, node: usize, row: &[f32], known: usize) -> f64 {
    let number = |key: &str, node: usize| tree[key][node].as_f64().unwrap();
    let index = |key: &str| tree[key][node].as_u64().map(|index| usize::try_from(index).unwrap());
    let (Some(left), Some(right)) = (index("left_children"), index("right_children")) else {
        return number("split_conditions", node);
    };
    let feature = index("split_indices").unwrap();
    if known >> feature & 1 == 0 {
        let weigh = |child| number("sum_hessian", child) * expect(tree, child, row, known);
        return (weigh(left) + weigh(right)) / number("sum_hessian", node);
    }
    let is_left = match f64::from(row[feature]) {
        value if value.is_nan() => index("default_left") == Some(1),
        value => value < number("split_conditions", node),
    };
    expect(tree, if is_left { left } else { right }, row, known)
}

#[test]
fn exports_of_sealed_trees_give_the_scores_of_predict() {
    for classes in [2, 3, 0] {
        let (model, data) = train(classes);
        let (spec, boost) = find_sealed(&model).unwrap();
        let beyond = Buckets::first_place(usize::try_from(Buckets::COUNT).unwrap());
        assert_eq!(boost.cuts[0].last(), Some(&beyond));
        let mut splits =
            boost.trees.iter().flat_map(|tree| &tree.nodes).flat_map(|node| node.split);
        assert!(splits.any(|own| (own.column, own.value as usize) == (0, boost.cuts[0].len())));

        // ONNX, PMML and SQL write this description.
        let portable = portable(spec, &model.state).unwrap();
        let (ModelSums::Trees(sums), Holds::Text(levels)) =
            (&portable.sums, &portable.columns[1].holds)
        else {
            panic!("{portable:?}")
        };
        let descend = |mut tree: &DecisionTree, (amount, channel): (Option<f64>, &str)| loop {
            let split = match tree {
                DecisionTree::Leaf(value) => return *value,
                DecisionTree::Split(split) => split,
            };
            let passes = match split.test {
                Test::Below(edge) => amount.map_or(split.missing_passes, |amount| amount < edge),
                Test::Equals(level) => levels.spellings.contains(&(channel.to_owned(), level)),
            };
            tree = if passes { &split.pass } else { &split.fail };
        };
        let exported = model.export(ExportFormat::Xgboost).unwrap();
        let file: Value = serde_json::from_slice(&exported.content).unwrap();
        let (inputs, unit) = (features(spec, &data), spec.score_unit() * SCORE_UNIT);
        let scores = BinnedRows::new(spec, boost, &data).unwrap().scores(spec, boost);
        for (row, inputs) in inputs.chunks(exported.inputs.len()).enumerate() {
            for (output, (start, trees)) in sums.iter().enumerate() {
                let score = scores[row][output] as f64 * unit;
                let leaves: f64 = trees.iter().map(|tree| descend(tree, make_row(row))).sum();
                assert!((start + leaves - score).abs() < 1e-9, "{classes} classes, row {row}");
                let trees = list_trees(&file).iter().skip(output).step_by(sums.len());
                let leaves: f64 = trees.map(|tree| expect(tree, 0, inputs, usize::MAX)).sum();
                assert!((leaves - score).abs() < 1e-9, "{classes} classes, row {row}");
            }
        }
        for format in [ExportFormat::Onnx, ExportFormat::Pmml, ExportFormat::Sql] {
            assert_eq!(model.export(format).unwrap().inputs.len(), 2);
        }
    }
}

#[test]
fn reasons_are_the_shapley_values_of_the_exported_file() {
    let (model, data) = train(2);
    let covers = OwnCovers::count(&model, &data).unwrap().unwrap();
    let some = data.select(&(0..30).collect::<Vec<_>>());
    let (names, inputs) = model.xgboost_features(&some).unwrap();
    let count = names.len();
    let factorial = |n: usize| (1..=n).product::<usize>() as f64;
    let file = covers.export_xgboost(&model).unwrap();
    let file: Value = serde_json::from_slice(&file.content).unwrap();
    assert!(file["learner"]["attributes"]["quorate_covers"].is_string());
    for tree in list_trees(&file) {
        let leaves = tree["parents"].as_array().unwrap().len().div_ceil(2);
        assert_eq!(tree["sum_hessian"][0], (ROWS + leaves) as f64);
        assert!(tree["loss_changes"].as_array().unwrap().iter().all(|gain| *gain == 0.0));
    }
    for (found, row) in covers.explain(&model, &some).unwrap().rows.iter().zip(inputs.chunks(count))
    {
        let value = |known| -> f64 {
            list_trees(&file).iter().map(|tree| expect(tree, 0, row, known)).sum()
        };
        let values: Vec<f64> = (0..1 << count).map(value).collect();
        let shapley = |feature: usize| -> f64 {
            let sets = (0..values.len()).filter(|set| set >> feature & 1 == 0);
            let add = |set: usize| {
                let size = set.count_ones() as usize;
                let weight = factorial(size) * factorial(count - size - 1) / factorial(count);
                weight * (values[set | 1 << feature] - values[set])
            };
            sets.map(add).sum()
        };
        let expected = (0..count).map(shapley).chain([values[0]]);
        assert!(expected.zip(found).all(|(a, b)| (a - b).abs() < 1e-9), "{found:?}");
    }
}

#[test]
fn a_model_without_covers_gives_no_reasons_and_exports_none() {
    let (model, data) = train(2);
    let fault = Reasons::new(&model, &data).err().unwrap();
    assert_eq!(fault.to_string(), OwnCovers::NO_REASONS);
    let file = model.export(ExportFormat::Xgboost).unwrap();
    let file: Value = serde_json::from_slice(&file.content).unwrap();
    for tree in list_trees(&file) {
        assert!(tree["sum_hessian"].as_array().unwrap().iter().all(|cover| *cover == 0.0));
    }
}

#[test]
fn covers_stay_beside_their_own_model() {
    let (model, data) = train(2);
    let (spec, boost) = find_sealed(&model).unwrap();
    let nodes = || boost.chosen(spec).iter().flat_map(|tree| &tree.nodes);
    assert!(nodes().all(|node| node.hessian == 0));
    let columns: Vec<u32> = nodes().flat_map(|node| node.split).map(|own| own.column).collect();
    let share = columns.iter().filter(|own| **own == 0).count() as f64 / columns.len() as f64;
    assert!(model.importance().unwrap().contains(&("amount".to_owned(), share)));
    assert!(continued(&model, Some(8)).unwrap().is_sealed());

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("model.json");
    std::fs::write(&path, "").unwrap();
    assert_eq!(OwnCovers::read_beside(&path, &model).unwrap(), None);
    let covers = OwnCovers::count(&model, &data).unwrap().unwrap();
    covers.write_beside(&path).unwrap();
    assert_eq!(OwnCovers::read_beside(&path, &model).unwrap(), Some(covers.clone()));
    let (other, _) = train(3);
    assert_eq!(OwnCovers::read_beside(&path, &other).unwrap(), None);
    assert!(covers.export_xgboost(&other).is_err());
    std::fs::write(folder.path().join("model.covers.json"), "{").unwrap();
    assert!(OwnCovers::read_beside(&path, &model).unwrap_err().to_string().contains("delete it"));
}
