//! Tests that every comparison of a search sees only sums with noise.

use super::*;

const NODES: usize = 4000;

/// Returns what a search on shares opens for many copies of a node.
fn open_copies(rule: SplitRule, node: &[i64], hints: &NodeHints) -> Vec<NodeDecision> {
    let candidates = (node.len() - 2) / 2;
    let shape = gain(rule, 1 + NODES, candidates);
    let words = search(&shape, &node.repeat(1 + NODES), &vec![hints.clone(); 1 + NODES]).0;
    // The first node is spared.
    words[1..].iter().map(|word| rule.read_decision(candidates, *word)).collect()
}

fn find_share(decisions: &[NodeDecision], counts: impl Fn(&NodeDecision) -> bool) -> f64 {
    decisions.iter().filter(|own| counts(own)).count() as f64 / NODES as f64
}

#[test]
fn the_share_that_a_server_lacks_has_the_whole_noise_in_every_word() {
    let lots = draw_lots(&gain(NOISY, 1 + NODES, 2));
    let none = lots[0].clone().without_sum_noise();
    let read = |lots: &[NoiseLots; 3], word: usize| {
        let nodes = NoiseLots::combine(lots, 11);
        Vec::from_iter(nodes[1..].iter().map(|node| node.sums[word] as f64 / UNIT as f64))
    };
    let multiply =
        |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>() / NODES as f64;
    for (word, deviation) in (0..6).zip([4.59, 1.15].into_iter().cycle()) {
        for share in &lots {
            let alone = read(&[share.clone(), none.clone(), none.clone()], word);
            assert!((multiply(&alone, &alone).sqrt() / deviation - 1.0).abs() < 0.06, "{word}");
        }
        let (all, variance) = (read(&lots, word), 3.0 * deviation * deviation);
        assert!((multiply(&all, &all) / variance - 1.0).abs() < 0.08, "{word}");
        assert!(multiply(&all, &read(&lots, (word + 2) % 6)).abs() < 0.06 * variance, "{word}");
    }
}

/// A member can give all candidates the same sum, so that only their largest draw decides.
#[test]
fn the_largest_of_many_draws_varies_nearly_as_much_as_one() {
    let [lots, ..] = draw_lots(&gain(NOISY, 1 + NODES, 1024));
    let find_largest =
        |node: &[i64]| *node[2..].iter().step_by(2).max().unwrap() as f64 / UNIT as f64;
    let largest = Vec::from_iter(lots.sums.chunks(2 + 2 * 1024).skip(1).map(find_largest));
    let mean = largest.iter().sum::<f64>() / NODES as f64;
    let variance = largest.iter().map(|own| (own - mean).powi(2)).sum::<f64>() / NODES as f64;
    assert!(variance.sqrt() > 4.0, "{variance}");
}

/// Each node lies on the edge of one comparison, where an exact search would show a single row.
#[test]
fn one_row_hardly_moves_any_comparison() {
    let any_gain = SplitRule { log_gamma: -2047, ..NOISY };
    let rising = NodeHints { directions: vec![1], ..NodeHints::default() };
    let (none, directed) = (NodeHints::default(), SplitRule { has_directions: true, ..any_gain });
    // A row adds at most 1 to a gradient, and 1/4 to a curvature.
    let (gradient, curvature) = (UNIT, UNIT / 4);
    for (what, rule, hints, node, (word, row)) in [
        ("winner", NOISY, &none, vec![0, 900, 300, 450, 300, 450], (2, gradient)),
        ("gamma", NOISY, &none, vec![0, 900, 36, 450], (2, gradient)),
        ("penalty", any_gain, &none, vec![400, 900, 287, 450], (0, gradient)),
        ("left weight", NOISY, &none, vec![0, 900, 300, 1], (3, curvature)),
        ("right weight", NOISY, &none, vec![0, 900, 300, 899], (1, curvature)),
        ("direction", directed, &rising, vec![0, 900, 0, 450], (2, gradient)),
    ] {
        let mut node = Vec::from_iter(node.into_iter().map(|sum| sum * UNIT));
        let before = find_share(&open_copies(rule, &node, hints), |own| own.winner == Some(0));
        node[word] += row;
        let after = find_share(&open_copies(rule, &node, hints), |own| own.winner == Some(0));
        assert!((0.15..0.85).contains(&before), "{what}: {before}");
        assert!(before != after && (before - after).abs() < 0.07, "{what}: {before}, {after}");
    }
}

#[test]
fn the_noise_that_makes_a_candidate_win_stays_out_of_its_values() {
    let rule = SplitRule { log_gamma: -2047, has_directions: true, ..NOISY };
    // Only noise with one sign can win, and the largest of 12 draws is near 13 rows.
    let hints = NodeHints { directions: vec![1; 12], ..NodeHints::default() };
    let node = [[0, 180 * UNIT].as_slice(), &[0, 90 * UNIT].repeat(12)].concat();
    let opened = open_copies(rule, &node, &hints);
    let rows = Vec::from_iter(opened.iter().map(|own| 100.0 * own.values[1]));
    let [mean, variance] =
        [1, 2].map(|power| rows.iter().map(|own| own.powi(power)).sum::<f64>() / NODES as f64);
    assert!(mean.abs() < 0.4 && (variance.sqrt() - 6.53).abs() < 0.3, "{mean}, {variance}");
}

#[test]
fn stored_noise_may_lack_that_of_the_sums() {
    for (text, sums) in [("[1,2,3]", vec![]), ("[1,2,3,4,5]", vec![4, 5])] {
        let noise: NodeNoise = serde_json::from_str(text).unwrap();
        assert_eq!(noise, NodeNoise { values: [1, 2, 3], sums });
        assert_eq!(serde_json::to_string(&noise).unwrap(), text);
    }
}
