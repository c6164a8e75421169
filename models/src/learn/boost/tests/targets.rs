//! Private rules for more classes, a number, constraints and weights, and their validation rows.

use quorate_protocols::sealed::{PrivateNoise, PrivateStep, VALIDATION_CELLS};
use quorate_protocols::workload::{ColumnRole, WeightBounds};

use super::blurred::{make_rows, make_trees, score_values};
use super::private::PrivateJob;
use super::*;
use crate::learn::held_out::Evaluation;
use crate::rows::data::real_label;

/// Returns the default rules over so many columns for three classes, a number, and two classes with a constraint on `x0`.
pub(super) fn make_other_targets(columns: usize) -> [BoostSpec; 3] {
    let mut classes = make_trees(columns, None);
    classes.schema.classes.push("2".into());
    let number = make_trees(columns, Some(RealTarget { offset: 0.0, scale_log2: 0 }));
    let mut monotone = make_trees(columns, None);
    monotone.schema.add_role("x0", ColumnRole::Increasing);
    [classes, number, monotone].map(BoostSpec::with_rule_defaults)
}

fn train(spec: &BoostSpec, data: &Dataset) -> ModelState {
    let job = PrivateJob::new(spec.clone(), 4.0, 1.0);
    let state = job.train(data, |state| assert!(state.is_well_formed(&job.manifest.workload)));
    assert!(trees(&state).unwrap().open.is_empty());
    state
}

fn predict(spec: &BoostSpec, state: &ModelState, rows: &Dataset) -> Vec<Vec<f64>> {
    let boost = trees(state).unwrap();
    let scores = BinnedRows::new(spec, boost, rows).unwrap().scores(spec, boost);
    scores.iter().map(|scores| leanings(spec, scores)).collect()
}

#[test]
fn three_classes_are_told_apart_and_keep_their_shares() {
    let [spec, ..] = make_other_targets(2);
    assert_eq!((spec.trees, spec.rounds()), (30, 52));
    let data =
        make_rows(12_000, 2, |row| if row[0] < 0.6 { 0 } else { 1 + u32::from(row[1] > 0.7) });
    let chances = predict(&spec, &train(&spec, &data), &data);
    let rows = || chances.iter().zip(&data.labels);
    assert!(rows().filter(|(own, label)| own[**label as usize] > 0.5).count() > 11_600);
    let share = rows().map(|(own, _)| own[2]).sum::<f64>() / 12_000.0;
    assert!((share - 0.12).abs() < 0.02, "{share}");
}

#[test]
fn a_number_is_learned_although_it_fills_a_small_part_of_its_range() {
    let [_, spec, _] = make_other_targets(2);
    let find_value = |row: &[f64]| 0.02 + 0.01 * row[0] - 0.005 * f64::from(row[1] > 0.5);
    let data = make_rows(12_000, 2, |row| real_label(find_value(row)));
    let guesses = predict(&spec, &train(&spec, &data), &data).concat();
    let errors = data.numeric.chunks(2).zip(guesses).map(|(row, guess)| find_value(row) - guess);
    let unexplained = errors.map(|error| error * error).sum::<f64>() / 12_000.0;
    let variance = 0.01f64.powi(2) / 12.0 + 0.0025f64.powi(2);
    assert!(unexplained < 0.1 * variance, "{}", unexplained / variance);
}

#[test]
fn a_constraint_holds_against_the_rows() {
    let [.., spec] = make_other_targets(2);
    let data = make_rows(12_000, 2, |row| u32::from((0.5..0.8).contains(&row[0]) && row[1] > 0.3));
    let state = train(&spec, &data);
    for other in [0.1, 0.6] {
        let rows = Vec::from_iter((0..=100).map(|step| [f64::from(step) / 100.0, other]));
        let scores = score_values(&spec, &state, &Vec::from_iter(rows.iter().map(|row| &row[..])));
        assert!(scores.is_sorted(), "{scores:?}");
        assert_eq!(scores[70] > 0.4, other > 0.3, "{scores:?}");
    }
}

#[test]
fn a_row_counts_as_its_weight() {
    let mut spec = make_trees(1, None).with_rule_defaults();
    spec.schema.add_role("w", ColumnRole::Weight(WeightBounds::new(4.0, None)));
    // Half of the rows are cases. They weigh four times as much as the others above 0.5, and a quarter below.
    let line = |row: u32| {
        let weight = if (row % 2 == 1) == (row / 2 % 100 >= 50) { 4 } else { 1 };
        format!("0.{:02},{weight},{}\n", row / 2 % 100, row % 2)
    };
    let table =
        Table::parse(format!("x0,w,y\n{}", String::from_iter((0..20_000).map(line))).as_bytes());
    let data = crate::internal::read_all_rows(&table.unwrap(), &spec.clone().into()).unwrap();
    let chances = predict(&spec, &train(&spec, &data), &data);
    for (rows, expected) in [(0..90, 0.2), (110..200, 0.8)] {
        let mean = chances[rows].iter().map(|own| own[1]).sum::<f64>() / 90.0;
        assert!((mean - expected).abs() < 0.03, "{mean}");
    }
}

#[test]
fn class_weights_only_shift_the_initial_scores() {
    let [three_classes, _, two_classes] = make_other_targets(2);
    for plain in [two_classes, three_classes] {
        let plain = BoostSpec { trees: 6, ..plain };
        let classes = plain.schema.classes.len();
        let class_weights = [1.0, 8.0, 2.0][..classes].to_vec();
        let weighted = BoostSpec { class_weights, ..plain.clone() };
        let data = make_rows(12_000, 2, |row| {
            u32::from(row[0] > 0.6) + u32::from(classes > 2 && row[1] > 0.7)
        });
        let [expected, found] = [plain, weighted].map(|spec| {
            let state = crate::learn::plaintext_reference::alone(
                &spec.clone().into(),
                &DEFAULT_CODE,
                &data,
            );
            predict(&spec, &state.unwrap(), &data).concat()
        });
        // The candidates depend on the initial score of two classes, so a few rows fall on other sides.
        let gaps = expected.iter().zip(found).map(|(a, b)| (a - b).abs());
        let gap = gaps.sum::<f64>() / expected.len() as f64;
        assert!(gap < 0.01, "{classes} classes: {gap}");
    }
}

#[test]
fn with_few_cases_every_second_rule_stays_empty() {
    let spec = BoostSpec { trees: 10, ..make_trees(1, None).with_rule_defaults() };
    for (rows, grown) in [(1000, [true, false]), (20_000, [true, true])] {
        let state = train(&spec, &make_rows(rows, 1, |row| u32::from(row[0] > 0.8)));
        let rules = trees(&state).unwrap().trees.iter();
        assert_eq!(Vec::from_iter(rules.map(|rule| rule.nodes.len() > 1)), grown.repeat(5));
    }
}

/// Returns the joint figures of a training with validation rows, these rows, and their predictions.
fn validate(plain: BoostSpec, data: &Dataset) -> (Evaluation, Dataset, Vec<Vec<f64>>) {
    let spec = BoostSpec { trees: 12, held_out_permille: 250, ..plain };
    let held_out = split(&spec, data).unwrap().1;
    let job = PrivateJob::new(spec.clone(), 4.0, 1.0);
    let mut estimate = None;
    let state = job.train(data, |state| {
        let round = trees(state).unwrap().round;
        if spec.find_private_step(round) == PrivateStep::Validation {
            let words = job.upload(state, data);
            assert_eq!(words.iter().sum::<i64>(), 4096 * i64::try_from(held_out.rows).unwrap());
            let sum = job.open((0, round), state, words);
            estimate = Evaluation::of_sum(&job.manifest.workload, &DEFAULT_CODE, round, &sum);
        }
    });
    let predictions = predict(&spec, &state, &held_out);
    (estimate.unwrap(), held_out, predictions)
}

#[test]
fn the_validation_of_more_classes_gives_accuracy_and_log_loss() {
    let [spec, ..] = make_other_targets(2);
    let classify =
        |row: &[f64]| u32::from(row[0] > 0.5) * (1 + u32::from((997.0 * row[1]).fract() < 0.3));
    let (estimate, rows, chances) = validate(spec.clone(), &make_rows(16_000, 2, classify));
    let pairs = || chances.iter().zip(&rows.labels).map(|(all, label)| (all, all[*label as usize]));
    let right = pairs().filter(|(all, chance)| all.iter().all(|other| other <= chance)).count();
    let loss = pairs().map(|(_, chance)| -chance.ln()).sum::<f64>() / rows.rows as f64;
    assert!((estimate.accuracy.unwrap() - right as f64 / rows.rows as f64).abs() < 0.01);
    assert!((estimate.log_loss.unwrap() - loss).abs() < 0.04, "{loss} {estimate:?}");
    assert_eq!(estimate.doubt(), None);
    let (few, ..) = validate(spec, &make_rows(1000, 2, classify));
    assert_eq!((few.accuracy, few.log_loss), (None, None));
}

#[test]
fn the_validation_of_a_number_gives_its_trimmed_error() {
    let [_, spec, _] = make_other_targets(2);
    let find_value = |row: &[f64]| 0.1 * row[0] + 0.05 * (997.0 * row[1]).fract();
    let data = make_rows(16_000, 2, |row| real_label(find_value(row)));
    let (estimate, rows, guesses) = validate(spec, &data);
    let errors = rows.numeric.chunks(2).zip(guesses).map(|(row, guess)| find_value(row) - guess[0]);
    let rmse = (errors.map(|error| error * error).sum::<f64>() / rows.rows as f64).sqrt();
    assert!((estimate.trimmed_rmse.unwrap() / rmse - 1.0).abs() < 0.05, "{rmse} {estimate:?}");
}

#[test]
fn the_validation_rows_enter_only_the_last_round_and_give_their_figures() {
    let plain = make_trees(2, None).with_rule_defaults();
    let spec = BoostSpec { trees: 30, held_out_permille: 250, ..plain };
    let data = make_rows(30_000, 2, |row| u32::from((997.0 * row[1]).fract() < row[0].powi(6)));
    let held_out = split(&spec, &data).unwrap().1;
    let job = PrivateJob::new(spec.clone(), 4.0, 1.0);
    let mut estimates = Vec::new();
    let state = job.train(&data, |state| {
        let round = trees(state).unwrap().round;
        let words = job.upload(state, &held_out);
        if spec.find_private_step(round) != PrivateStep::Validation {
            return assert!(words.iter().all(|word| *word == 0), "{round}");
        }
        assert_eq!(words, job.upload(state, &data));
        assert_eq!(
            (words.len(), words.iter().sum::<i64>()),
            (2 * VALIDATION_CELLS, 4096 * i64::try_from(held_out.rows).unwrap())
        );
        let few = job.upload(state, &held_out.select(&Vec::from_iter(0..1000)));
        let results = [words, few].map(|words| job.open((0, round), state, words));
        estimates.extend(results.map(|sum| {
            Evaluation::of_sum(&job.manifest.workload, &DEFAULT_CODE, round, &sum).unwrap()
        }));
    });
    let scores = Vec::from_iter(predict(&spec, &state, &held_out).iter().map(|own| own[1]));
    let cases = Vec::from_iter(held_out.labels.iter().map(|label| *label == 1));
    let truth = crate::learn::metrics::average_precision(&scores, &cases);
    assert!(
        (estimates[0].average_precision.unwrap() - truth).abs() < 0.03,
        "{truth} {estimates:?}"
    );
    assert!(estimates[0].rows.abs_diff(held_out.rows as u64) < 50);
    assert_eq!((estimates[1].average_precision, estimates[1].auc), (None, None));

    // A store that has missed the earlier rounds pays for them now.
    let list_paid = |round| {
        Vec::from_iter(job.manifest.list_upload_charges(round).iter().map(|charge| charge.round))
    };
    assert_eq!(list_paid(5), [5]);
    assert_eq!(list_paid(spec.growing_rounds()), Vec::from_iter(0..spec.growing_rounds()));

    // A continued job has fewer rounds of its own, and so more noise.
    let last = spec.growing_rounds();
    let noise = job.manifest.privacy.noise();
    let find_variance =
        |first| PrivateNoise::of(&spec, noise, first, last).unwrap().variance as f64;
    assert!((find_variance(last - 2) / find_variance(0) - f64::from(last) / 2.0).abs() < 1e-3);
}
