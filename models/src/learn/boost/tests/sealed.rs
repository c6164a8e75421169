//! Sealed trees in the clear: what parties upload, and what follows from the rule.

use std::collections::BTreeMap;

use quorate_protocols::internal::BLURRED_EDITION;
use quorate_protocols::sealed::draw_candidates;

use super::*;
use crate::learn::metrics::Metrics;
use crate::learn::plaintext_reference::{ValueSource, replay_sealed, replay_sealed_with};
use crate::rows::blocks::BlockSource;

pub(super) fn seal(spec: BoostSpec, parties: u32) -> BoostSpec {
    let terms = JobTerms { parties, ..JobTerms::default() };
    let Workload::Boost(spec) = Workload::Boost(spec.into_sealed()).settled(&terms) else {
        unreachable!()
    };
    spec
}

/// Returns sealed trees of the latest edition, and of the one with exact splits.
fn seal_both(spec: BoostSpec) -> [BoostSpec; 2] {
    [seal(spec.clone(), 3), seal(BoostSpec { edition: BLURRED_EDITION, ..spec }, 3)]
}

/// Trains again on the thirds of `data`, with the bins of a `model` and without noise.
fn replay(workload: &Workload, model: &ModelState, data: &Dataset) -> ModelState {
    let tables = ["a", "b", "c"].map(String::from).into_iter().zip(thirds(data)).collect();
    let known = (model, ValueSource::Noise(&[]));
    let state = replay_sealed_with(workload, &DEFAULT_CODE, known, &tables).unwrap();
    let audited = replay_sealed(workload, &DEFAULT_CODE, &state, &tables).ok();
    let can_be_audited = !workload.tree_kind().unwrap().has_noisy_sums();
    assert_eq!(audited.as_ref(), can_be_audited.then_some(&state));
    state
}

pub(super) fn thirds(data: &Dataset) -> Vec<Dataset> {
    cut(data, &Vec::from_iter(0..data.rows), &[data.rows / 3, data.rows / 2, data.rows])
}

pub(super) fn score_rows(spec: &BoostSpec, state: &ModelState, data: &Dataset) -> Vec<Vec<f64>> {
    crate::learn::model_file::leanings(&Workload::Boost(spec.clone()), &DEFAULT_CODE, state, data)
        .unwrap()
}

#[test]
fn a_party_uploads_the_sums_of_its_rows_on_each_side() {
    let (plain, mut data) = credit(&credit_table(), 1500);
    data.numeric.iter_mut().step_by(11).for_each(|value| *value = f64::NAN);
    // Each tree waits for the one before it, so its slopes follow from complete trees.
    let plain = BoostSpec { learning_rate: 0.5, trees: 2, column_share: 0.7, ..plain };
    // With 300 bins, some columns take two bytes.
    for (bins, held_out_permille) in [(32, 0), (32, 200), (300, 200)] {
        for spec in seal_both(BoostSpec { bins, held_out_permille, ..plain.clone() }) {
            check_uploads(&spec, &data);
        }
    }
}

fn check_uploads(spec: &BoostSpec, all: &Dataset) {
    let data = split(spec, all).unwrap().0;
    let (rule, mut checked) = (spec.split_rule(spec.pair_bits), 0);
    let (width, side) = (rule.count_node_words(spec.count_candidates()), rule.count_side_words());
    let states = all_states(spec, all);
    for state in &states[3..states.len() - 1] {
        let boost = trees(state).unwrap();
        let body = Booster::contribution(&mut None, spec, state, all).unwrap();
        let rows = BinnedRows::new(spec, boost, &data).unwrap();
        for ((number, node), words) in boost.open_nodes(spec).zip(body.chunks(width)) {
            let inside = rows
                .rows()
                .zip(&data.labels)
                .filter(|(row, _)| boost.trees[number].leaf(row, &rows.bins) == node);
            let slopes = |(row, label): (_, &u32)| {
                let mut score = [boost.base];
                rows.add(&boost.trees[..number], row, &mut score);
                let chance = chance(score[0]);
                (
                    row,
                    [chance - f64::from(*label), chance * (1.0 - chance)]
                        .map(|slope| (slope * 1_048_576.0).round_ties_even()),
                )
            };
            let inside: Vec<_> = inside.map(slopes).collect();
            let add = |counts: &dyn Fn(&[u16]) -> bool| {
                let own = || inside.iter().filter(|(row, _)| counts(row));
                #[expect(clippy::cast_possible_truncation, reason = "a small sum")]
                let sum = |word: usize| {
                    (own().map(|(_, slopes)| slopes[word]).sum::<f64>() / 4096.0 + 0.5).floor()
                        as i64
                };
                [sum(0), sum(1), i64::try_from(own().count()).unwrap()]
            };
            let all = add(&|_| true);
            let mut expected = all[..2].to_vec();
            for own in draw_candidates(spec, boost, number) {
                let split = BoostSplit {
                    column: own.column,
                    value: own.value,
                    missing_left: own.missing_left,
                    first: 0,
                };
                let column = own.column as usize;
                let [g, h, left] =
                    add(&|row| split.child(row[column].into(), rows.bins[column]) == 0);
                expected.extend(&[g, h, rule.pack_rows(left, all[2] - left)][..side]);
            }
            while expected.len() < width {
                expected.extend(&[0, 0, rule.pack_rows(0, all[2])][..side]);
            }
            assert_eq!(words, expected, "tree {number}, node {node}");
            checked += 1;
        }
    }
    assert!(checked >= 10, "{checked}");
}

#[test]
fn leaves_have_their_least_rows_and_no_sums_and_the_trees_learn() {
    let (plain, data) = credit(&credit_table(), 3000);
    let limit =
        |max_rows| seal_both(BoostSpec { trees: 24, min_rows: 60, max_rows, ..plain.clone() });
    for spec in [1 << 20, (1 << 31) / 3 - 100].into_iter().flat_map(limit) {
        let state = trained(&spec, &thirds(&data));
        let boost = trees(&state).unwrap();
        let rows = BinnedRows::new(&spec, boost, &data).unwrap();
        assert!(state.is_well_formed(&Workload::Boost(spec.clone())) && boost.trees.len() == 24);
        // Later editions count no rows, and the next test has their rule.
        let least = if spec.edition == BLURRED_EDITION { 60 } else { 0 };
        for tree in &boost.trees {
            let mut counts = vec![0; tree.nodes.len()];
            rows.rows().for_each(|row| counts[tree.leaf(row, &rows.bins) as usize] += 1);
            assert!(
                tree.nodes.iter().zip(counts).all(
                    |(node, rows)| node.hessian == 0 && (node.split.is_some() || rows >= least)
                )
            );
        }
        let labels: Vec<usize> = data.labels.iter().map(|label| *label as usize).collect();
        let auc = Metrics::of_chances(&score_rows(&spec, &state, &data), &labels).auc;
        assert!(auc > 0.75, "{auc} with {spec:?}");
    }
}

#[test]
fn without_counts_min_rows_bounds_the_second_derivatives_of_a_leaf() {
    let (classes, number) = (credit(&credit_table(), 3000), amounts(&credit_table(), 3000));
    // The test is exact to a 64th of H + 205, and a row adds at most 1/4 or 1 to H.
    for ((plain, data), least) in [(classes, 46), (number, 292)] {
        let spec = seal(BoostSpec { trees: 8, min_rows: 300, ..plain }, 3);
        let state = trained(&spec, &thirds(&data));
        let boost = trees(&state).unwrap();
        let rows = BinnedRows::new(&spec, boost, &data).unwrap();
        for tree in &boost.trees {
            let mut counts = BTreeMap::new();
            rows.rows().for_each(|row| *counts.entry(tree.leaf(row, &rows.bins)).or_insert(0) += 1);
            assert_eq!(counts.len(), tree.nodes.len().div_ceil(2));
            assert!(counts.len() > 1 && counts.values().all(|rows| *rows >= least), "{counts:?}");
        }
    }
}

/// Trains from `state` on, as if each row stood so many `times` in the table.
fn train_repeated(
    spec: &BoostSpec,
    mut state: ModelState,
    data: &Dataset,
    times: i64,
) -> ModelState {
    let (workload, mut kept) = (Workload::Boost(spec.clone()), None);
    let first = trees(&state).unwrap().round;
    for round in first..spec.rounds() {
        let words = Booster::sum(&mut kept, spec, &state, BlockSource::Whole(data)).unwrap();
        let words = words.iter().map(|word| word * times).collect();
        let (rows, body) = Booster::finish(spec, &state, words).unwrap();
        let sums = &body[..usize::try_from(spec.count_histogram_words(round)).unwrap()];
        assert!(round == first || sums.iter().all(|sum| sum.abs() <= 1 << 30));
        let rows = if round == first { rows } else { 0 };
        state = state.advance(&workload, round, &OpenedSum { rows, body }).unwrap();
        assert!(!state.is_passing());
    }
    state
}

#[test]
fn the_unit_of_the_sums_follows_the_rows_and_not_their_limit() {
    let (plain, data) = credit(&credit_table(), 1000);
    let usual = BoostSpec { trees: 8, patience: 8, held_out_permille: 200, ..plain };
    let wide = seal(BoostSpec { max_rows: usual.count_most_rows(3), ..usual.clone() }, 3);
    let train = |spec: &BoostSpec, times| {
        let state = ModelState::initial(&spec.clone().into(), &DEFAULT_CODE, &Hash([0; 32]));
        train_repeated(spec, state, &data, times)
    };
    assert_eq!(
        [2, 4].map(|banks| wide.clone().share_rows(banks).max_rows),
        [wide.max_rows, 1 << 30]
    );
    let small = train(&wide, 1);
    assert_eq!(small, train(&seal(usual, 3), 1));
    let longer = BoostSpec { trees: 16, ..wide.clone() };
    let list_splitting = |model: &ModelState, times| {
        let begun = trees(model).unwrap().going_on(&longer, model.sealed_trees());
        let state = train_repeated(&longer, ModelState::of_trees(&longer, begun), &data, times);
        Vec::from_iter(state.sealed_trees().iter().map(|tree| tree.nodes.len() > 1))
    };
    for (times, bits) in [(100_000, 17), (4_000_000, 22)] {
        let large = train(&wide, times);
        assert_eq!(trees(&large).unwrap().count_dropped_bits(&wide), bits);
        assert_eq!(list_splitting(&large, times), [true; 16]);
        assert_eq!(list_splitting(&small, times)[8..], [[false; 4], [true; 4]].concat());
        let finest = Boost { parents: Vec::new(), ..trees(&large).unwrap().clone() };
        assert_ne!(ModelState::of_trees(&wide, finest).hash(), large.hash());
    }
}

#[test]
fn several_classes_and_a_number_are_learnt() {
    let table = credit_table();
    let (mut spec, mut data) = credit(&table, 1500);
    spec.schema.classes = ["a", "b", "c"].map(String::from).into();
    let numbers = data.numeric.len() / data.rows;
    let mut first: Vec<f64> = data.numeric.iter().copied().step_by(numbers).collect();
    let values = first.clone();
    first.sort_by(f64::total_cmp);
    data.labels = values
        .iter()
        .map(|value| u32::from(*value > first[500]) + u32::from(*value > first[1000]))
        .collect();
    let spec = seal(BoostSpec { trees: 12, ..spec }, 3);
    let chances = score_rows(&spec, &trained(&spec, &thirds(&data)), &data);
    let right =
        chances.iter().zip(&data.labels).filter(|(own, label)| own[**label as usize] > 0.5).count();
    assert!(right > 1400, "{right} of 1500");

    let (spec, data) = amounts(&table, 3000);
    let spec = seal(BoostSpec { trees: 40, held_out_permille: 300, ..spec }, 3);
    let (state, told) = course(&spec, &thirds(&data), None);
    let held_out = split(&spec, &data).unwrap().1;
    let truth: Vec<f64> = held_out
        .labels
        .iter()
        .map(|label| 1_048_576.0 * crate::rows::data::real_value(*label))
        .collect();
    let error = |scores: Vec<f64>| {
        (scores.iter().zip(&truth).map(|(a, b)| (a - b).powi(2)).sum::<f64>() / truth.len() as f64)
            .sqrt()
    };
    let found = error(score_rows(&spec, &state, &held_out).concat());
    let mean = error(vec![truth.iter().sum::<f64>() / truth.len() as f64; truth.len()]);
    assert!(found < 0.5 * mean, "{found} against {mean}");
    let [told] = &told[..] else { panic!("{told:?}") };
    let count = |own: &Dataset| split(&spec, own).unwrap().1.rows as u64;
    assert_eq!(told.rows, thirds(&data).iter().map(count).sum::<u64>());
    assert!(told.rmse.is_none() && told.to_string().contains("without the largest errors"));
    assert!((0.3..1.2).contains(&(told.trimmed_rmse.unwrap() / found)), "{told:?} for {found}");
}

#[test]
fn early_stopping_keeps_the_best_trees_and_opens_one_table() {
    let (plain, data) = credit(&credit_table(), 1500);
    for (learning_rate, trees, patience, is_stopped) in
        [(0.1, 200, 8, true), (0.6, 40, 2, true), (0.02, 8, 4, false)]
    {
        let spec = seal(
            BoostSpec {
                learning_rate,
                trees,
                patience,
                held_out_permille: 300,
                l2: 1.0,
                ..plain.clone()
            },
            3,
        );
        let (state, told) = course(&spec, &thirds(&data), None);
        let (boost, workload) = (super::trees(&state).unwrap(), Workload::Boost(spec.clone()));
        let (kept, grown) = (boost.chosen(&spec).len(), boost.trees.len());
        assert_eq!(
            grown - kept,
            if is_stopped { patience as usize } else { 0 },
            "{kept} of {grown}"
        );
        assert!(
            kept > 0 && (grown < trees as usize) == is_stopped && state.is_well_formed(&workload)
        );
        assert_eq!(replay(&workload, &state, &data), state);
        let held_out = split(&spec, &data).unwrap().1;
        let labels: Vec<usize> = held_out.labels.iter().map(|label| *label as usize).collect();
        let exact = Metrics::of_chances(&score_rows(&spec, &state, &held_out), &labels).auc;
        let [told] = &told[..] else { panic!("{told:?}") };
        assert_eq!(told.rows, held_out.rows as u64);
        assert!(!is_stopped || (told.auc.unwrap() - exact).abs() < 0.04, "{told:?} for {exact}");
    }
}

#[test]
fn a_number_changes_the_loss_by_more_than_the_noise() {
    let (plain, data) = amounts(&credit_table(), 1500);
    let spec = seal(BoostSpec { trees: 8, patience: 8, held_out_permille: 300, ..plain }, 3);
    let unit = f64::from(1 << (20 - spec.pair_bits));
    let (states, rows) = (all_states(&spec, &data), split(&spec, &data).unwrap().1.rows as f64);
    let mut comparisons =
        states.iter().filter(|own| spec.compares_loss_in(trees(own).unwrap().round));
    let state = comparisons.nth(1).unwrap();
    let change = Booster::contribution(&mut None, &spec, state, &data).unwrap()[0] as f64 / unit;
    // The noise of this comparison has a deviation of 0.8.
    assert!((-rows / 4.0..-4.0).contains(&change), "{change}");
}

#[test]
fn a_continued_training_equals_a_longer_one() {
    let (plain, data) = credit(&credit_table(), 1500);
    for short in seal_both(BoostSpec { trees: 8, ..plain }) {
        let (first, long) = (trained(&short, &thirds(&data)), BoostSpec { trees: 16, ..short });
        let state = ModelState::of_trees(
            &long,
            trees(&first).unwrap().going_on(&long, first.sealed_trees()),
        );
        let next = Workload::Next(Box::new(NextSpec {
            workload: long.clone().into(),
            first: long.first_round(8),
            state,
        }));
        next.check().unwrap();
        assert_eq!(replay(&next, &first, &data), trained(&long, &thirds(&data)));
    }
}

#[test]
fn the_open_counts_ignore_the_class() {
    let (plain, data) = credit(&credit_table(), 600);
    let (spec, mut reversed) = (seal(plain, 3), data.select(&Vec::from_iter(0..data.rows)));
    reversed.labels.reverse();
    for state in &all_states(&spec, &data)[..3] {
        let [own, other] = [&data, &reversed]
            .map(|data| Booster::contribution(&mut None, &spec, state, data).unwrap());
        assert_eq!(own, other);
    }
}

#[test]
fn trees_find_the_few_risky_levels_among_a_thousand() {
    use quorate_protocols::workload::{Column, ColumnKind, Schema};

    let levels = (0..1000).map(|level| format!("m{level}")).collect();
    let columns = vec![Column { name: "merchant".into(), kind: ColumnKind::Category { levels } }];
    let schema = Schema { columns, target: "y".into(), classes: vec!["0".into(), "1".into()] };
    let risky = [3, 250, 499, 700, 998];
    let levels: Vec<u32> = (0..25_000).map(|row| row % 1000).collect();
    // Every other merchant has 2 frauds among its 25 payments.
    let label = |(row, level)| u32::from(row < 2000 || risky.contains(level));
    let labels = levels.iter().enumerate().map(label).collect();
    let data = Dataset { rows: levels.len(), numeric: Vec::new(), levels, labels };
    let plain = BoostSpec::default_for(schema).with_sealed_defaults();
    let sealed = seal(BoostSpec { trees: 60, ..plain }, 3);
    assert_eq!(sealed.count_candidates(), 125);
    for spec in [BoostSpec { trees: 12, ..sealed.clone().into_exact() }, sealed] {
        let state = trained(&spec, &thirds(&data));
        let scores = score_rows(&spec, &state, &data.select(&Vec::from_iter(0..1000)));
        let found = (0..).zip(scores).filter(|(_, chances)| chances[1] > 0.15);
        assert_eq!(Vec::from_iter(found.map(|(level, _): (u32, _)| level)), risky);
    }
}
