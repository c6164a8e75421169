//! Sealed trees with noise: what they find, and what one row can add.

use quorate_crypto::keys::Identity;
use quorate_crypto::search::{NoiseLots, SearchRule, SearchShape};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::Label;
use quorate_protocols::internal::{BLURRED_EDITION, CountNoise, SEALED_EDITION};
use quorate_protocols::job::Manifest;
use quorate_protocols::sealed::{TABLE_CELLS, checked::PROTOCOL_ID, open_in_clear};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, Schema};

use super::sealed::{score_rows, seal, thirds};
use super::*;
use crate::learn::plaintext_reference::{ValueSource, replay_sealed, replay_sealed_with};
use crate::rows::data::{real_label, real_value};

/// Returns the default trees for so many numeric columns.
pub(super) fn make_trees(columns: usize, real: Option<RealTarget>) -> BoostSpec {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let column = |number| Column { name: format!("x{number}"), kind: kind.clone() };
    let classes = if real.is_some() { Vec::new() } else { vec!["0".into(), "1".into()] };
    let schema =
        Schema { columns: (0..columns).map(column).collect(), target: "y".into(), classes };
    seal(BoostSpec { real, ..BoostSpec::default_for(schema) }.with_sealed_defaults(), 3)
}

/// Returns rows whose columns are spread evenly from 0 to 1, and are independent of each other.
pub(super) fn make_rows(rows: usize, columns: usize, label: impl Fn(&[f64]) -> u32) -> Dataset {
    let steps = [2.0f64, 3.0, 5.0, 7.0, 11.0, 13.0].map(f64::sqrt);
    let row = |row: usize| steps[..columns].iter().map(move |step| (row as f64 * step).fract());
    let numeric = Vec::from_iter((0..rows).flat_map(row));
    let labels = numeric.chunks(columns).map(label).collect();
    Dataset { rows, numeric, levels: Vec::new(), labels }
}

/// Trains with noise in the nodes, on the bins that a training without any noise finds.
fn train_blurred(spec: &BoostSpec, data: &Dataset) -> ModelState {
    let bins = trained(&BoostSpec { trees: 1, ..spec.clone() }, &thirds(data));
    let rule = spec.split_rule(trees(&bins).unwrap().count_dropped_bits(spec));
    let shape = SearchShape {
        rule: SearchRule::Gain(rule),
        nodes: 60,
        candidates: spec.count_candidates(),
    };
    let draw = |round: u8| {
        let seeds = [round, !round, round + 60].map(|seed| Secret::new([seed; 32]));
        NoiseLots::combine(&seeds.map(|seed| NoiseLots::derive(&seed, &shape, 0)), rule.noise_bits)
    };
    let noise = Vec::from_iter((0..60).map(draw));
    let (workload, tables) = (spec.clone().into(), [("a".to_owned(), data.clone())].into());
    let known = (&bins, ValueSource::Noise(&noise));
    let state = replay_sealed_with(&workload, &DEFAULT_CODE, known, &tables).unwrap();
    if spec.edition == BLURRED_EDITION {
        assert_eq!(replay_sealed(&workload, &DEFAULT_CODE, &state, &tables).unwrap(), state);
    }
    state
}

pub(super) fn score_values(spec: &BoostSpec, state: &ModelState, rows: &[&[f64]]) -> Vec<f64> {
    let (numeric, labels) = (rows.concat(), vec![0; rows.len()]);
    let data = Dataset { rows: rows.len(), numeric, levels: Vec::new(), labels };
    score_rows(spec, state, &data).iter().map(|scores| *scores.last().unwrap()).collect()
}

#[test]
fn trees_find_both_edges_of_a_band_with_one_row_in_a_hundred() {
    let data = make_rows(12_000, 3, |row| u32::from((0.853..0.863).contains(&row[1])));
    let rows = [0.845, 0.858, 0.871].map(|value| [0.5, value, 0.5]);
    let rows = rows.each_ref().map(|row| &row[..]);
    let usual = make_trees(3, None);
    for spec in [BoostSpec { trees: 100, edition: BLURRED_EDITION, ..usual.clone() }, usual] {
        let scores = score_values(&spec, &train_blurred(&spec, &data), &rows);
        assert!(scores[0] < 0.05 && scores[1] > 0.8 && scores[2] < 0.05, "{scores:?}");
    }
}

#[test]
fn a_value_that_training_never_saw_missing_goes_with_most_rows() {
    // Nine rows in ten have one value, so the middle cut is far from the median.
    for (common, is_rare_low) in [(0.0, false), (1.0, true)] {
        let is_rare = |value: f64| if is_rare_low { value < 0.8 } else { value > 0.2 };
        let mut data = make_rows(4000, 1, |row| u32::from(is_rare(row[0])));
        for row in (0..data.rows).filter(|row| row % 10 > 0) {
            (data.numeric[row], data.labels[row]) = (common, 0);
        }
        let spec = BoostSpec { trees: 40, ..make_trees(1, None) };
        let state = train_blurred(&spec, &data);
        let scores = score_values(&spec, &state, &[&[f64::NAN], &[common], &[0.5]]);
        assert!(scores[0] == scores[1] && scores[2] > 0.5, "{scores:?}");
    }
}

#[test]
fn a_range_that_a_code_has_widened_keeps_small_values_apart() {
    let mut data = make_rows(6000, 1, |row| u32::from(row[0] < 0.05));
    let in_range = |days: f64| days / 2f64.powi(34);
    data.numeric.iter_mut().for_each(|value| *value = in_range((*value * 400.0).floor()));
    let spec = BoostSpec { trees: 40, ..make_trees(1, None) };
    let rows: [&[f64]; 2] = [&[in_range(12.0)], &[in_range(30.0)]];
    let state = train_blurred(&spec, &data);
    let scores = score_values(&spec, &state, &rows);
    assert!(scores[0] > 0.8 && scores[1] < 0.05, "{scores:?}");
}

#[test]
fn a_number_is_learnt_in_any_range_and_one_row_pulls_at_most_1() {
    let real = Some(RealTarget { offset: 0.0, scale_log2: 0 });
    for spread in [0.5, 0.001] {
        let mut data = make_rows(4000, 2, |row| real_label(spread * (row[0] + row[1])));
        let spec = BoostSpec { trees: 60, ..make_trees(2, real) };
        let state = train_blurred(&spec, &data);
        let errors = score_rows(&spec, &state, &data).into_iter().zip(&data.labels);
        let error = errors.map(|(own, label)| (own[0] - real_value(*label)).abs()).sum::<f64>();
        assert!(error / 4000.0 < 0.04 * spread, "{error} for {spread}");

        let begun = ModelState::of_trees(&spec, trees(&state).unwrap().going_on(&spec, &[]));
        let mut pull = |value: f64| {
            data.labels[0] = real_label(value);
            Booster::contribution(&mut None, &spec, &begun, &data).unwrap()[0]
        };
        let unit = 1 << (20 - spec.pair_bits);
        assert_eq!(pull(-1.0) - pull(1.0), 2 * unit, "{spread}");
    }
}

#[test]
fn room_without_a_candidate_never_wins() {
    // A flag has one split, and room for eight. No split gains anything here.
    let mut data = make_rows(4000, 2, |row| u32::from(row[1] < 0.5));
    data.numeric = data.numeric.chunks(2).map(|row| row[0].round()).collect();
    let spec = BoostSpec { trees: 40, depth: 1, gamma: 0.0, ..make_trees(1, None) };
    let state = train_blurred(&spec, &data);
    let splitting = state.sealed_trees().iter().filter(|tree| tree.nodes.len() > 1).count();
    assert!(splitting >= 30, "{splitting}");
}

#[test]
fn the_least_gain_of_a_number_keeps_the_unit_of_the_target() {
    let data = make_rows(4000, 1, |row| real_label(if row[0] < 0.5 { 0.0 } else { 0.002 }));
    let real = Some(RealTarget { offset: 0.0, scale_log2: 10 });
    // The best split has the gain 4,000 x 1.024^2.
    for (gamma, nodes) in [(2000.0, 3), (8000.0, 1)] {
        for edition in [SEALED_EDITION, make_trees(1, real).edition] {
            let spec = BoostSpec { trees: 1, depth: 1, gamma, edition, ..make_trees(1, real) };
            let state = trained(&spec, &thirds(&data));
            assert_eq!(trees(&state).unwrap().trees[0].nodes.len(), nodes, "{gamma} in {edition}");
        }
    }
}

#[test]
fn opened_counts_have_the_noise_that_their_readers_assume() {
    let spec = BoostSpec { trees: 1, held_out_permille: 200, ..make_trees(1, None) };
    let data = make_rows(300, 1, |row| (row[0] > 0.5).into());
    let (states, name) = (all_states(&spec, &data), Name::new("t").unwrap());
    let keys = [1, 2, 3].map(|byte| Identity::from_bytes(&[byte; 64]));
    let manifest =
        Manifest::plain(name, keys[0].verify_key(), Vec::new(), PROTOCOL_ID, spec.clone().into());
    let assumed = CountNoise::of(&manifest.workload);
    assert_eq!(assumed, CountNoise { sketch: 144, validation: 16 });
    let last = states.iter().find(|state| trees(state).unwrap().counts_table(&spec)).unwrap();
    for (state, variance) in [(&states[0], assumed.sketch), (last, assumed.validation)] {
        let body = Booster::contribution(&mut None, &spec, state, &data).unwrap();
        let (sum, mut squares) = (OpenedSum { rows: 0, body }, 0);
        for run in 0..50 {
            let round = (trees(state).unwrap().round, Label([run; 32]));
            let opened = open_in_clear(&manifest, round, (state, &sum), keys.each_ref()).unwrap();
            let cells = opened.body.iter().rev().zip(sum.body.iter().rev()).take(TABLE_CELLS);
            squares += cells.map(|(noisy, exact)| (noisy - exact).pow(2)).sum::<i64>();
        }
        let found = squares as f64 / (50 * TABLE_CELLS) as f64;
        assert!((found / variance as f64 - 1.0).abs() < 0.1, "{found} for {variance}");
    }
    let earlier = BoostSpec { edition: SEALED_EDITION, ..spec }.into();
    assert_eq!(CountNoise::of(&earlier), CountNoise { sketch: 72, validation: 8 });
}
