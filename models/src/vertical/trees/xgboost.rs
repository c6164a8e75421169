//! Writes one party's trees as an XGBoost file, with cuts in the columns' own units.

use quorate_protocols::fedv::trees::grow::{DrawnNode, DrawnSplit, DrawnTree};
use serde_json::{Value, json};

/// Returns the file. A leaf is worth `unit` times its value, and every score begins with `start`.
pub(super) fn write(
    trees: &[DrawnTree],
    names: &[String],
    feature: &dyn Fn(&DrawnSplit) -> usize,
    (unit, start): (f64, f64),
) -> Value {
    let count = names.len().to_string();
    let write_tree = |(id, tree): (usize, &DrawnTree)| {
        let each = |value: &dyn Fn(&DrawnNode) -> Value| -> Vec<Value> {
            tree.nodes.iter().map(value).collect()
        };
        let child = |side: i64| {
            each(&|node| node.split.map_or(-1, |split| i64::from(split.left) + side).into())
        };
        let mut parents = vec![i32::MAX; tree.nodes.len()];
        for (place, split) in
            (0..).zip(&tree.nodes).filter_map(|(place, node)| Some((place, node.split?)))
        {
            parents[split.left as usize..][..2].fill(place);
        }
        let conditions = each(&|node| match node.split {
            Some(split) if split.is_level => 0.5.into(),
            Some(split) => f64::from(split.cut).into(),
            None => (node.value as f64 * unit).into(),
        });
        let weights = each(&|node| (node.value as f64 * unit).into());
        let gains = each(&|node| node.gain.max(0.0).into());
        let indices = each(&|node| node.split.as_ref().map_or(0, feature).into());
        let rows = each(&|node| f64::from(node.rows).into());
        let nodes = tree.nodes.len();
        json!({
            "base_weights": weights, "categories": [], "categories_nodes": [], "categories_segments": [],
            "categories_sizes": [], "default_left": vec![1; nodes], "id": id, "left_children": child(0),
            "loss_changes": gains, "parents": parents, "right_children": child(1), "split_conditions": conditions,
            "split_indices": indices, "split_type": vec![0; nodes], "sum_hessian": rows,
            "tree_param": {
                "num_deleted": "0", "num_feature": count, "num_nodes": nodes.to_string(), "size_leaf_vector": "1",
            },
        })
    };
    let written: Vec<Value> = trees.iter().enumerate().map(write_tree).collect();
    let iterations: Vec<usize> = (0..=trees.len()).collect();
    json!({
        "learner": {
            "attributes": {}, "feature_names": names, "feature_types": vec!["float"; names.len()],
            "gradient_booster": {
                "model": {
                    "gbtree_model_param": { "num_parallel_tree": "1", "num_trees": trees.len().to_string() },
                    "iteration_indptr": iterations, "tree_info": vec![0; trees.len()], "trees": written,
                },
                "name": "gbtree",
            },
            "learner_model_param": {
                "base_score": start.to_string(), "boost_from_average": "1", "num_class": "0",
                "num_feature": count, "num_target": "1",
            },
            "objective": { "name": "reg:squarederror", "reg_loss_param": { "scale_pos_weight": "1" } },
        },
        "version": [2, 1, 0],
    })
}
