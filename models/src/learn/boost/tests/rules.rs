//! Private rules in the clear: what one row can add, and how a training continues.

use quorate_protocols::internal::{Condition, RULES_EDITION, RuleRound, count_met};
use quorate_protocols::sealed::PrivateStep;
use quorate_protocols::workload::NextSpec;

use super::blurred::{make_rows, make_trees, score_values};
use super::customers::find_cost;
use super::private::{PrivateJob, split_upload, subtract};
use super::*;
use crate::learn::learner::learner;

/// Returns whether a row meets a condition, by the meaning that a split has in a stored tree.
fn meets(condition: &Condition, values: &[u16], bins: &[Option<u32>]) -> bool {
    let candidate = condition.side.split;
    let column = candidate.column as usize;
    let goes_right = |value: u32, missing_left: bool| {
        let split = BoostSplit { column: candidate.column, value, missing_left, first: 0 };
        split.child(values[column].into(), bins[column]) == 1
    };
    goes_right(candidate.value, candidate.missing_left) == condition.side.is_right
        && condition.end.is_none_or(|end| !goes_right(end, false))
}

/// Checks what the first rows of a table add to the round after `state`. Returns the highest cost.
fn check_rows(job: &PrivateJob, spec: &BoostSpec, state: &ModelState, data: &Dataset) -> f64 {
    let boost = trees(state).unwrap();
    let all = job.upload(state, data);
    let mut highest = 0f64;
    for row in 0..6 {
        let others = Vec::from_iter((0..data.rows).filter(|other| *other != row));
        let added = subtract(&all, &job.upload(state, &data.select(&others)));
        highest = highest.max(find_cost(spec, boost, &added));
        if let PrivateStep::Counts | PrivateStep::Validation = spec.find_private_step(boost.round) {
            continue;
        }
        let binned = BinnedRows::new(spec, boost, &data.select(&[row])).unwrap();
        let values = binned.rows().next().unwrap();
        let count_conditions = |tree: usize| {
            let rule = &boost.trees[tree];
            count_met(&rule.nodes[rule.leaf(values, &binned.bins) as usize])
        };
        let is_positive = data.labels[row] == 1;
        let round = RuleRound::new(spec, boost);
        let (scores, sums) = split_upload(spec, boost.round, &added);
        for (search, words) in round
            .tracks
            .iter()
            .flat_map(|track| &track.searches)
            .zip(scores.chunks(spec.count_candidates()))
        {
            for (place, word) in words.iter().enumerate().filter(|(_, word)| **word != 0) {
                let search = search.as_ref().unwrap();
                assert_eq!(count_conditions(search.tree), search.length);
                assert!(meets(&search.candidates[place], values, &binned.bins));
                assert_eq!(*word > 0, is_positive == (search.line.above > 0.0));
            }
        }
        let places = round
            .tracks
            .iter()
            .flat_map(|track| (0..track.leaf_words).map(move |place| (track, place)));
        for ((track, place), word) in places.zip(sums).filter(|(_, word)| **word != 0) {
            let leaf = count_conditions(track.opening.unwrap());
            assert_eq!(place, 2 * leaf + usize::from(is_positive));
            assert!(*word > 0);
        }
    }
    assert!(highest <= 1.0, "round {}: {highest}", boost.round);
    highest
}

fn read_credit_with_gaps() -> (BoostSpec, Dataset) {
    let (plain, mut data) = credit(&credit_table(), 400);
    data.numeric.iter_mut().step_by(7).for_each(|value| *value = f64::NAN);
    (plain.with_rule_defaults(), data)
}

#[test]
fn one_row_moves_only_the_words_of_its_rules_and_costs_at_most_one_round() {
    let (plain, data) = read_credit_with_gaps();
    let shapes = [
        BoostSpec { trees: 9, depth: 3, ..plain.clone() },
        BoostSpec { trees: 7, depth: 3, edition: RULES_EDITION, ..plain.clone() },
        // Such a rate drives the scores to both extremes.
        BoostSpec {
            trees: 15,
            depth: 6,
            learning_rate: 10.0,
            held_out_permille: 300,
            ..plain.clone()
        },
        // Some rows have no claims then. So many bins need two bytes.
        BoostSpec { trees: 1, depth: 3, bins: 400, ..plain },
    ];
    for spec in shapes {
        let job = PrivateJob::new(spec.clone(), 4.0, 0.02);
        let mut costly_rounds = 0;
        job.train(&data, |state| {
            costly_rounds += usize::from(check_rows(&job, &spec, state, &data) > 0.9);
        });
        assert!(costly_rounds > 3, "{costly_rounds}");
    }
}

/// Returns the training that continues from `state`.
fn continue_from(spec: &BoostSpec, state: &ModelState) -> NextSpec {
    let workload = Workload::from(spec.clone());
    let continued = learner(&workload).unwrap().continued(state, None).unwrap();
    NextSpec { workload: continued.workload, first: continued.first, state: continued.state }
}

#[test]
fn a_continuation_keeps_the_rules_and_the_bound_even_if_its_model_is_invented() {
    let (plain, data) = read_credit_with_gaps();
    let spec = BoostSpec { trees: 5, ..plain };
    let state = PrivateJob::new(spec.clone(), 4.0, 0.02).train(&data, |_| {});
    let mut invented = trees(&state).unwrap().clone();
    // The splits of its rules then lie beyond the bins of their columns.
    let (_, columns) = invented.cuts.split_last_mut().unwrap();
    columns
        .iter_mut()
        .zip([0, 1, 2].into_iter().cycle())
        .for_each(|(cuts, len)| cuts.truncate(len));
    for start in [state, ModelState::of_trees(&spec, invented)] {
        let next = continue_from(&spec, &start);
        let Workload::Boost(longer) = next.workload.clone() else { unreachable!() };
        let mut state = next.state.clone();
        let workload = Workload::Next(Box::new(next));
        workload.check().unwrap();
        assert_eq!(workload.rounds(), 13);
        let job = PrivateJob::new(longer.clone(), 4.0, 0.02);
        for round in 0..workload.rounds() {
            check_rows(&job, &longer, &state, &data);
            let sum = OpenedSum { rows: 0, body: job.upload(&state, &data) };
            state = state.advance(&workload, round, &sum).unwrap();
        }
        let rules = trees(&state).unwrap().chosen(&longer);
        assert_eq!(rules.len(), 21);
        assert_eq!(rules[..5], trees(&start).unwrap().trees);
    }
}

#[test]
fn a_starting_model_with_a_false_mark_is_rejected() {
    let (plain, data) = read_credit_with_gaps();
    let spec = BoostSpec { trees: 1, ..plain };
    let state = PrivateJob::new(spec.clone(), 4.0, 0.02).train(&data, |_| {});
    let mut marked = trees(&state).unwrap().clone();
    marked.trees[0].nodes[1].hessian = 5;
    let next = continue_from(&spec, &ModelState::of_trees(&spec, marked));
    assert!(Workload::Next(Box::new(next)).check().is_err());
}

/// Roles of different releases must draw the same candidates and compute the same values.
#[test]
fn the_rules_of_an_edition_never_change() {
    let (plain, data) = read_credit_with_gaps();
    let single = BoostSpec { edition: RULES_EDITION, ..plain.clone() }.with_rule_defaults();
    let train =
        |spec| PrivateJob::new(BoostSpec { trees: 12, ..spec }, 4.0, 0.1).train(&data, |_| {});
    assert_eq!(
        [single, plain].map(|spec| train(spec).hash().to_string()),
        [
            "9aadde292376eaa3da819d37871cd8819d5fc921c3509848ebb5db9c83955fac",
            "4540982ab0fa5348cd614738b38384ef748ed6de4066edca2ea48417e341bbc8"
        ]
    );
}

#[test]
fn rules_find_a_narrow_band_with_intervals() {
    let data = make_rows(30_000, 2, |row| u32::from((0.48..0.54).contains(&row[0])));
    let spec = BoostSpec { trees: 30, ..make_trees(2, None).with_rule_defaults() };
    let state = PrivateJob::new(spec.clone(), 4.0, 1.0).train(&data, |_| {});
    let rules = &trees(&state).unwrap().trees;
    assert!(rules.iter().any(|rule| rule.nodes.len() > 9));
    let scores = score_values(&spec, &state, &[&[0.43, 0.5], &[0.51, 0.5], &[0.59, 0.5]]);
    let is_found = Vec::from_iter(scores.iter().map(|score| *score > 0.5));
    assert_eq!(is_found, [false, true, false], "{scores:?}");
}
