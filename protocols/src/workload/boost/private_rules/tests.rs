//! The portions of a row, and rules as trees.

use super::*;
use crate::workload::boost::candidates::{Candidate, Side};
use crate::workload::boost::conditions::{is_rule, list_conditions};
use crate::workload::boost::{BoostNode, BoostTree};
use crate::workload::{Column, ColumnKind, Schema};

const LENGTH: u32 = SCORE_LENGTH << 12;

fn make_spec(trees: u32, depth: u32) -> BoostSpec {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = vec![Column { name: "x".into(), kind }];
    let schema = Schema { columns, target: "y".into(), classes: vec!["0".into(), "1".into()] };
    BoostSpec { trees, depth, ..BoostSpec::default_for(schema).with_rule_defaults() }
}

#[test]
fn the_default_takes_97_rounds_and_a_round_has_at_most_20_places() {
    let default = make_spec(DEFAULT_RULES, 4);
    assert_eq!(default.rounds(), 97);
    assert_eq!(default.count_private_words(50), (4, 10));
    assert_eq!(make_spec(20, 6).count_private_words(15), (6, 14));
    assert!(make_spec(20, 7).list_private_remedies().eq(["lower depth to 6"]));
}

#[test]
fn portions_fill_the_length_but_never_exceed_it() {
    for searches in 0..=MOST_CONDITIONS {
        let search = |length| RuleSearch { tree: 0, node: 0, length, bar: 1.0, candidates: vec![] };
        let searches = Vec::from_iter((0..searches).rev().map(search).map(Some));
        for opening in [None, Some(0)] {
            let round = RuleRound { searches: searches.clone(), opening, full_odds: 1.0 };
            for searched in 0..1 << searches.len() {
                for leaf in 0..=MOST_CONDITIONS {
                    let portions = round.divide(LENGTH, searched, leaf);
                    let all = portions.searches.into_iter().chain([portions.leaf]);
                    let squares: u64 = all.map(|portion| u64::from(portion).pow(2)).sum();
                    let has_claims = searched > 0 || opening.is_some();
                    let least = if has_claims { LENGTH - 100 } else { 0 };
                    let most = if has_claims { LENGTH } else { 0 };
                    assert!((u64::from(least).pow(2)..=u64::from(most).pow(2)).contains(&squares));
                }
            }
        }
    }
}

#[test]
fn a_rule_keeps_its_conditions_and_no_changed_mark_passes() {
    let level = Candidate { column: 1, value: 2, missing_left: false, is_level: true };
    let conditions = [
        Condition::between(0, 3, 7, 10).unwrap(),
        Side { split: level, is_right: false }.into(),
        Condition::between(0, 0, 5, 10).unwrap(),
        Condition::between(0, 4, 10, 10).unwrap(),
    ];
    let are_levels = [false, true];
    let mut tree = BoostTree { nodes: vec![BoostNode::default()] };
    conditions.iter().try_fold(0, |node, condition| condition.append_to(&mut tree, node)).unwrap();
    assert_eq!(list_conditions(&tree, &are_levels), conditions);
    assert!(is_rule(&tree, &are_levels, 4) && !is_rule(&tree, &are_levels, 3));

    // Bin 10 holds the missing values.
    let count = |bin, level| {
        let leaf = tree.leaf(&[bin, level], &[Some(10), None]);
        count_met(&tree.nodes[leaf as usize])
    };
    assert_eq!([2, 3, 4, 5, 7, 10].map(|bin| count(bin, 0)), [0, 3, 4, 2, 0, 0]);
    assert_eq!(count(4, 2), 1);

    for node in 0..tree.nodes.len() {
        let mut changed = tree.clone();
        changed.nodes[node].hessian += 2;
        assert!(!is_rule(&changed, &are_levels, 6), "{node}");
    }
}
