//! Exact Shapley values of a party's own trees, as XGBoost's `pred_contribs`.
//!
//! The game is that of Lundberg, Erion and Lee (2018), Algorithm 1: an unknown feature goes both ways, by the rows behind
//! each child. A leaf of value v is then a product game. Let z_j be the share of rows that feature j lets through, and let o_j
//! be 1 if the row passes. Owen's formula (1972) gives feature i the value v (o_i - z_i) times the integral from 0 to 1 of the
//! product of z_j (1 - t) + o_j t over all other j.

use quorate_protocols::fedv::trees::grow::{DrawnSplit, DrawnTree, TreeColumn};

/// Points and weights of Gauss and Legendre on the unit interval. They are exact up to degree 7, so for 8 features.
const QUADRATURE: [(f64, f64); 4] = [
    (0.069_431_844_202_973_71, 0.173_927_422_568_726_92),
    (0.330_009_478_207_571_87, 0.326_072_577_431_273_05),
    (0.669_990_521_792_428_1, 0.326_072_577_431_273_05),
    (0.930_568_155_797_026_3, 0.173_927_422_568_726_92),
];

/// The way from the root to a node.
#[derive(Clone, Default)]
struct LeafPath {
    /// Each distinct feature, with the share of rows that it lets through.
    features: Vec<(usize, f64)>,
    /// Each split, whether the way goes right there, and the position of its feature in `features`.
    splits: Vec<(DrawnSplit, bool, usize)>,
}

/// Adds a tree's values to those of each row, at the scale of its leaves. The last value of a row is the mean score.
pub(super) fn add_tree(
    tree: &DrawnTree,
    columns: &[TreeColumn],
    feature: &dyn Fn(&DrawnSplit) -> usize,
    values: &mut [Vec<f64>],
) {
    let mut waiting = vec![(0, LeafPath::default())];
    while let Some((place, path)) = waiting.pop() {
        let node = &tree.nodes[place];
        let Some(split) = node.split else {
            add_leaf(&path, node.value as f64, columns, values);
            continue;
        };
        for goes_right in [false, true] {
            let (child, mut path) = (split.left as usize + usize::from(goes_right), path.clone());
            let known = path.features.iter().position(|(known, _)| *known == feature(&split));
            let position = known.unwrap_or(path.features.len());
            if known.is_none() {
                path.features.push((feature(&split), 1.0));
            }
            path.features[position].1 *= f64::from(tree.nodes[child].rows) / f64::from(node.rows);
            path.splits.push((split, goes_right, position));
            waiting.push((child, path));
        }
    }
}

fn add_leaf(path: &LeafPath, value: f64, columns: &[TreeColumn], values: &mut [Vec<f64>]) {
    let count = path.features.len();
    let mean = value * path.features.iter().map(|(_, share)| share).product::<f64>();
    // The values depend only on which features stop a row, so each such set is computed once.
    let mut known: Vec<Option<Vec<f64>>> = vec![None; 1 << count];
    for (row, values) in values.iter_mut().enumerate() {
        let stops = path.splits.iter().fold(0usize, |stops, (split, goes_right, position)| {
            let is_stopped =
                split.goes_right(columns[split.column as usize].values[row]) != *goes_right;
            stops | (usize::from(is_stopped) << position)
        });
        let passes = |position: usize| f64::from(u8::from((stops >> position) & 1 == 0));
        let of_feature = |own: usize| {
            let product = |t: f64| -> f64 {
                let others = (0..count).filter(|other| *other != own);
                others.map(|other| path.features[other].1 * (1.0 - t) + passes(other) * t).product()
            };
            let integral: f64 = QUADRATURE.iter().map(|(t, weight)| weight * product(*t)).sum();
            value * (passes(own) - path.features[own].1) * integral
        };
        let own = known[stops].get_or_insert_with(|| (0..count).map(of_feature).collect());
        for ((feature, _), own) in path.features.iter().zip(own.iter()) {
            values[*feature] += own;
        }
        if let Some(last) = values.last_mut() {
            *last += mean;
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::fedv::trees::grow::TreeGrower;
    use quorate_protocols::workload::VerticalTrees;
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;

    /// Returns the expected score of row 0 if the columns in the set `known` are known.
    fn expect(tree: &DrawnTree, columns: &[TreeColumn], known: usize, place: usize) -> f64 {
        let node = &tree.nodes[place];
        let Some(split) = node.split else { return node.value as f64 };
        let left = split.left as usize;
        if (known >> split.column) & 1 == 1 {
            let side = usize::from(split.goes_right(columns[split.column as usize].values[0]));
            return expect(tree, columns, known, left + side);
        }
        let weigh =
            |child: usize| f64::from(tree.nodes[child].rows) * expect(tree, columns, known, child);
        (weigh(left) + weigh(left + 1)) / f64::from(node.rows)
    }

    #[test]
    fn values_equal_the_definition_over_all_sets_of_features() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let mut column = |_| {
            let values: Vec<f32> = (0..3000).map(|_| (rng.next_u32() % 1000) as f32).collect();
            TreeColumn { is_category: false, values: values.into() }
        };
        let settings = VerticalTrees { depth: 8, min_rows: 4, ..VerticalTrees::default() };
        let mut grower =
            TreeGrower::new(settings, (0..9).map(&mut column).collect(), 3000, Vec::new());
        let draft = grower.draw(1, (0..3000).collect(), &mut rng);
        let sums: Vec<f64> = (0..256).map(|_| f64::from(rng.next_u32() % 9) - 4.0).collect();
        grower.grow(draft, &sums, 0.0);
        let (tree, columns) = (&grower.trees()[0], grower.columns());
        let mut values = [vec![0.0; 10]];
        add_tree(tree, columns, &|split| split.column as usize, &mut values);
        let factorial = |n: u32| (1..=n).map(f64::from).product::<f64>();
        for (feature, found) in values[0].iter().take(9).enumerate() {
            let gain = |set: usize| {
                let weight =
                    factorial(set.count_ones()) * factorial(8 - set.count_ones()) / factorial(9);
                weight
                    * (expect(tree, columns, set | (1 << feature), 0)
                        - expect(tree, columns, set, 0))
            };
            let defined: f64 =
                (0..512usize).filter(|set| (set >> feature) & 1 == 0).map(gain).sum();
            assert!((found - defined).abs() < 1e-3, "{feature}: {found}, {defined}");
        }
        assert!(values[0].iter().take(9).any(|value| value.abs() > 1e4));
        assert!((values[0].iter().sum::<f64>() - grower.scores()[0] as f64).abs() < 1e-3);
    }
}
