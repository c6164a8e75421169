//! The portions of a row, and rules as trees.

use super::*;
use crate::workload::boost::candidates::{Candidate, Side};
use crate::workload::boost::conditions::{is_rule, list_conditions};
use crate::workload::boost::{BoostNode, BoostTree};
use crate::workload::summed::Summed as _;
use crate::workload::{Column, ColumnKind, Schema, Workload};

const LENGTH: u32 = SCORE_LENGTH << 12;

fn make_spec(trees: u32, depth: u32) -> BoostSpec {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = vec![Column { name: "x".into(), kind }];
    let schema = Schema { columns, target: "y".into(), classes: vec!["0".into(), "1".into()] };
    BoostSpec { trees, depth, ..BoostSpec::default_for(schema).with_rule_defaults() }
}

#[test]
fn the_default_takes_52_rounds_and_a_round_has_at_most_40_places() {
    let default = make_spec(DEFAULT_RULES, 4);
    assert_eq!((default.rounds(), default.count_private_words(30)), (52, (8, 20)));
    let single = BoostSpec { edition: RULES_EDITION, ..default };
    assert_eq!((single.rounds(), single.count_private_words(50)), (97, (4, 10)));
    assert_eq!(make_spec(20, 6).count_private_words(10), (12, 28));
    assert!(make_spec(20, 7).list_private_remedies().eq(["lower depth to 6"]));
}

#[test]
fn every_rule_of_every_class_is_searched_in_turn_and_opened_once() {
    for (classes, trees, depth) in [(2, 1, 1), (2, 7, 4), (3, 5, 2), (6, 15, 4), (7, 1, 6)] {
        let mut spec = make_spec(trees, depth);
        spec.schema.classes = (0..classes).map(|class| class.to_string()).collect();
        let mut steps = vec![Vec::new(); spec.count_rules() as usize];
        let checked =
            Vec::from_iter(spec.distinct_rounds().into_iter().map(|own| spec.payload(own)));
        for round in 0..spec.rounds() {
            assert!(checked.contains(&spec.payload(round)), "{round}");
            for track in 0..2 {
                spec.list_searching(round, track).for_each(|rule| steps[rule as usize].push(round));
                spec.find_opening(round, track).inspect(|rule| steps[*rule as usize].push(round));
            }
        }
        for (rule, rounds) in (0..).zip(&steps) {
            assert_eq!(*rounds, Vec::from_iter(3 + rule / 2..=3 + rule / 2 + depth));
        }
        assert_eq!(steps.concat().last(), Some(&(spec.rounds() - 1)));
    }
}

#[test]
fn only_the_round_of_the_validation_rows_is_not_charged() {
    let workload = Workload::from(BoostSpec { held_out_permille: 200, ..make_spec(90, 4) });
    assert_eq!((workload.rounds(), workload.charges()), (53, 52));
    assert_eq!(workload.find_uncharged_round(), Some(52));
    assert_eq!(Workload::from(make_spec(90, 4)).find_uncharged_round(), None);
}

#[test]
fn portions_fill_the_length_but_never_exceed_it() {
    for searches in 0..=MOST_CONDITIONS {
        let line = ScoreLine::default();
        let search = |length| RuleSearch { tree: 0, length, line, candidates: vec![] };
        let searches = Vec::from_iter((0..searches).rev().map(search).map(Some));
        for opening in [None, Some(0)] {
            let track = RuleTrack { searches: searches.clone(), opening, leaf_words: 0 };
            for searched in 0..1 << searches.len() {
                for leaf in 0..=MOST_CONDITIONS {
                    let portions = track.divide(LENGTH, searched, leaf);
                    let all = portions.searches.into_iter().chain([portions.leaf]);
                    let squares: u64 = all.map(|portion| u64::from(portion).pow(2)).sum();
                    let has_claims = searched > 0 || opening.is_some();
                    let least = if has_claims { LENGTH - 100 } else { 0 };
                    let most = if has_claims { LENGTH } else { 0 };
                    assert!((u64::from(least).pow(2)..=u64::from(most).pow(2)).contains(&squares));
                    assert!(portions.squares < 1 << 19);
                }
            }
        }
    }
}

#[test]
fn pooling_joins_only_the_leaves_that_violate_a_constraint() {
    let share = |_, [negative, positive]: [f64; 2]| positive / (negative + positive);
    let sums = [[6, 4], [7, 3], [9, 1], [1, 9]];
    assert_eq!(pool_leaves(&sums, &[0, 0, 1], share), [0.4, 0.3, 0.1, 0.9]);
    assert_eq!(pool_leaves(&sums, &[1, 0, 0], share), [0.25, 0.3, 0.25, 0.9]);
    assert_eq!(
        pool_leaves(&sums, &[0, -1, -1], share),
        [0.4, 13.0 / 30.0, 13.0 / 30.0, 13.0 / 30.0]
    );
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
