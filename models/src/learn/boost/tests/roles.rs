//! Row weights, and validation by date.

use quorate_protocols::internal::BLURRED_EDITION;
use quorate_protocols::wire::{decode, encode};
use quorate_protocols::workload::{
    BayesSpec, Column, ColumnRole, EvaluateSpec, Schema, ScoredModel, WeightBounds,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::sealed::seal;
use super::*;
use crate::encoding::validation::seed_validation_by_values;
use crate::learn::evaluate::counts;
use crate::rows::fit::FittedBlocks;
use crate::rows::roles::find_aimed_role;
use crate::score::threshold::AlertChoice;

/// Returns small trees on the column `x`, with the weight column `w` if it has a bound.
fn make_spec(most: Option<f64>) -> BoostSpec {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 5 };
    let (columns, classes) =
        (vec![Column { name: "x".into(), kind }], vec!["0".into(), "1".into()]);
    let mut schema = Schema { columns, target: "y".into(), classes };
    if let Some(most) = most {
        schema.add_role("w", ColumnRole::Weight(WeightBounds::new(most, Some(1.0))));
    }
    let defaults = BoostSpec::default_for(schema);
    BoostSpec {
        trees: 12,
        depth: 3,
        learning_rate: 0.4,
        seed: seed_validation_by_values(1),
        ..defaults
    }
}

/// Returns sealed trees of the last edition in which a negative row counts with its whole weight.
fn seal_with_weights(spec: BoostSpec, parties: u32) -> BoostSpec {
    seal(BoostSpec { edition: BLURRED_EDITION, ..spec }, parties)
}

fn parse(rows: &str) -> Table {
    Table::parse(format!("x,w,y\n{rows}").as_bytes()).unwrap()
}

fn read(spec: &BoostSpec, rows: &str) -> Dataset {
    crate::internal::read_all_rows(&parse(rows), &Workload::Boost(spec.clone())).unwrap()
}

#[test]
fn an_owners_own_work_stops_at_a_weight_or_a_target_beyond_the_model() {
    let real = quorate_protocols::workload::RealTarget { offset: 0.0, scale_log2: 0 };
    let mut spec = super::blurred::make_trees(1, Some(real));
    spec.schema.add_role("w", ColumnRole::Weight(WeightBounds::new(4.0, None)));
    let fit = |rows: &str| {
        let table = Table::parse(format!("x0,w,y\n0.1,1,0.5\n0.2,4,0.5\n{rows}").as_bytes());
        let fitted = crate::rows::fit::Fitted::for_owner(&table.unwrap(), &spec.clone().into());
        fitted.map(|fitted| fitted.notes.concat()).map_err(|error| error.to_string())
    };
    assert!(!fit("").unwrap().contains("RMSE"));
    assert!(fit("0.3,5,0.5\n").unwrap_err().contains("is above the largest weight 4"));
    assert!(fit("0.3,1,50\n").unwrap().contains("the RMSE counts 1 values of y at the end"));
    assert!(fit(&"0.3,1,50\n".repeat(3)).unwrap_err().contains("3 of 5 values are beyond"));
}

fn find_role_fault(table: &Table, workload: &Workload) -> Option<String> {
    let job = crate::sample_jobs::exact(workload.clone());
    FittedBlocks::of_job(table, &job, "p").unwrap().role_fault
}

fn score(spec: &BoostSpec, state: &ModelState, values: impl Iterator<Item = f64>) -> Vec<f64> {
    let text: String = values.map(|x| format!("{x}\n")).collect();
    let table = Table::parse(format!("x\n{text}").as_bytes()).unwrap();
    let all: Vec<usize> = (0..table.rows()).collect();
    let (data, boost) =
        (Dataset::to_score(&table, &spec.schema, &all).unwrap().0, trees(state).unwrap());
    let scores = BinnedRows::new(spec, boost, &data).unwrap().scores(spec, boost);
    scores.iter().map(|scores| leanings(spec, scores)[1]).collect()
}

#[test]
fn a_weighted_row_trains_validates_and_evaluates_like_its_copies() {
    let (mut light, mut copies) = (String::new(), String::new());
    for (x, number) in (0..20).flat_map(|x| (0..60).map(move |number| (x, number))) {
        let (weight, label) = if number < 2 * x { (1, 1) } else { (3, 0) };
        light += &format!("{x},{weight},{label}\n");
        copies += &format!("{x},1,{label}\n").repeat(weight);
    }
    light += "7,0,1\n";
    for is_sealed in [false, true] {
        let found = [(Some(3.0), 1 << 20, &light), (None, 3 << 20, &copies)].map(
            |(most, max_rows, rows)| {
                let spec =
                    BoostSpec { max_rows, held_out_permille: 300, patience: 4, ..make_spec(most) };
                // Bins count each row once, so only a public grid is the same for both tables.
                let spec = if is_sealed {
                    seal_with_weights(BoostSpec { sketch: false, ..spec }, 1)
                } else {
                    spec
                };
                let data = read(&spec, rows);
                let (state, told) = course(&spec, core::slice::from_ref(&data), None);
                let model = ScoredModel::new(&Workload::Boost(spec.clone()), DEFAULT_CODE, &state);
                let evaluation =
                    EvaluateSpec { drift: false, ..EvaluateSpec::of_model(model).unwrap() };
                // A sealed table of weighted rows is estimated.
                let told = if is_sealed { Vec::new() } else { told };
                (
                    score(&spec, &state, (0..20).map(f64::from)),
                    told,
                    counts(&evaluation, &data).unwrap(),
                )
            },
        );
        assert!(found[0].0[0] < 0.1 && found[0].0[19] > 0.2, "{:?}", found[0].0);
        assert_eq!(found[0], found[1], "sealed: {is_sealed}");
    }
}

#[test]
fn one_honest_row_in_twenty_keeps_the_mean_score_and_the_precision() {
    let (mut rng, risk) = (ChaCha20Rng::seed_from_u64(1), |x: f64| 0.9 * (x / 32.0).powi(8));
    let mut draw = || f64::from(rng.next_u32()) / f64::from(u32::MAX);
    let sample = |_| match (32.0 * draw(), draw(), draw()) {
        (x, chance, _) if chance < risk(x) => Some(format!("{x},1,1\n")),
        (x, _, lot) => (lot < 0.05).then(|| format!("{x},20,0\n")),
    };
    let rows: String = (0..100_000).filter_map(sample).collect();
    // Fewer sealed trees give wide ranges of x one score, and no threshold has the precision.
    let exact = BoostSpec { held_out_permille: 400, trees: 40, ..make_spec(Some(20.0)) };
    let (data, grid) = (read(&exact, &rows), (0..1000).map(|step| 0.032 * f64::from(step)));
    for spec in [seal(exact.clone(), 1), seal_with_weights(exact.clone(), 1), exact] {
        let (state, told) = course(&spec, core::slice::from_ref(&data), None);
        let threshold = AlertChoice::Precision(0.5).find_threshold(told.last()).unwrap();
        let scores = score(&spec, &state, grid.clone());
        let is_alert = |(_, score): &(f64, &f64)| **score >= threshold.probability;
        let alerts: Vec<f64> =
            grid.clone().zip(&scores).filter(is_alert).map(|(x, _)| risk(x)).collect();
        let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len() as f64;
        let ratios =
            [mean(&scores) / 0.1, mean(&alerts) / 0.5, threshold.precision / mean(&alerts)];
        assert!(ratios.iter().all(|ratio| (ratio - 1.0).abs() < 0.1), "{ratios:?}");
    }
}

#[test]
fn a_bad_weight_is_named_with_its_line_and_its_row_does_not_count() {
    let spec = make_spec(Some(20.0));
    let workload = Workload::Boost(spec.clone());
    for (row, words) in [
        ("2,-1,0", "\"-1\" is not a weight"),
        ("2,,0", "an empty cell is not a weight"),
        ("2,21,0", "\"21\" is above the largest weight 20; correct it, or raise `max` "),
        ("2,2,1", "\"2\" is above the largest weight 1; correct it, or raise `max_positive`"),
    ] {
        let rows = format!("1,19.5,0\n{row}\n3,0.5,1\n4,,\n");
        let (table, data) = (parse(&rows), read(&spec, &rows));
        assert_eq!(data.list_weights(&spec.schema).collect::<Vec<_>>(), [19.5, 0.0, 0.5, 0.0]);
        assert_eq!(data.count_weighted(&spec.schema), 21);
        let strict = Dataset::of_job(&table, &workload, &[0, 1, 2]).unwrap_err().to_string();
        for fault in [find_role_fault(&table, &workload).unwrap(), strict] {
            assert!(fault.contains(&format!("line 3, column w: {words}")), "{fault}");
        }
    }
}

/// With the larger bound, the count of a cell needs a word of its own.
#[test]
fn sealed_sums_do_not_depend_on_how_a_party_packs_them() {
    let write = |row: u32| match row % 20 > 9 + row % 7 {
        true => format!("{},1,1\n", row % 20),
        false => format!("{},2.5,0\n", row % 20),
    };
    let rows: String = (0..1200).map(write).collect();
    let [light, heavy] = [(4.0, 1 << 20), (2048.0, 1 << 11)].map(|(most, max_rows)| {
        seal_with_weights(
            BoostSpec { max_rows, trees: 2, sketch: false, ..make_spec(Some(most)) },
            1,
        )
    });
    let data = read(&light, &rows);
    for state in all_states(&light, &data).iter().take(3) {
        let [one, other] = [&light, &heavy]
            .map(|spec| Booster::contribution(&mut None, spec, state, &data).unwrap());
        assert!(one == other && one.iter().any(|word| *word != 0));
    }
}

#[test]
fn a_heavy_negative_row_adds_no_more_than_the_noise_hides() {
    let spec = seal(BoostSpec { sketch: false, ..make_spec(Some(1000.0)) }, 3);
    // With this score, a negative row is wholly misjudged.
    let first = ModelState::initial(&spec.clone().into(), &DEFAULT_CODE, &Hash([0; 32]));
    let state =
        ModelState::of_trees(&spec, Boost { base: 20 << 32, ..trees(&first).unwrap().clone() });
    let upload =
        Booster::contribution(&mut None, &spec, &state, &read(&spec, "1,1000,0\n")).unwrap();
    let rule = spec.split_rule(trees(&state).unwrap().count_dropped_bits(&spec));
    assert_eq!((upload[0], rule.sum_noise.unwrap().gradient_step), (256, 576));
    let exact = spec.clone().into_exact();
    assert_eq!((exact.shift(1), spec.shift(1)), (libm::log(1000.0), libm::log(1000.0)));
    // So a party must not take its model for one in which these rows have their whole weight.
    let name = |edition| state.name_sealed_model(&BoostSpec { edition, ..spec.clone() }.into());
    assert_ne!(name(spec.edition), name(BLURRED_EDITION));
}

#[test]
fn sums_and_noise_are_sized_by_the_largest_weight() {
    let (plain, weighted) = (make_spec(None), make_spec(Some(15.5)));
    assert_eq!(Workload::Boost(weighted.clone()).max_rows(), 16 << 20);
    let moved = |spec: &BoostSpec| spec.sensitivity(Mechanism::Gaussian);
    assert_eq!(moved(&weighted), 16.0 * moved(&plain));
    assert_eq!(seal_with_weights(weighted.clone(), 3).pair_bits, seal(plain, 3).pair_bits + 4);
    // The classes of a sealed job are counted in units of their bounds.
    let (spec, rows) = (seal(weighted, 3), "1,15.5,0\n2,15.5,0\n3,1,1\n");
    let state = ModelState::initial(&Workload::Boost(spec.clone()), &DEFAULT_CODE, &Hash([0; 32]));
    let words = Booster::contribution(&mut None, &spec, &state, &read(&spec, rows)).unwrap();
    assert_eq!((words.iter().sum::<i64>(), words.last_chunk()), (6, Some(&[2, 1])));
}

#[test]
fn the_newest_rows_are_held_out_unless_ties_leave_too_few() {
    let mut spec = BoostSpec { held_out_permille: 200, ..make_spec(None) };
    spec.schema.add_role("w", ColumnRole::ValidationDate);
    let write = |date: fn(u32) -> String| -> String {
        (0..20).rev().map(|row| format!("{row},{},{}\n", date(row), row % 2)).collect()
    };
    let newest = |rows: &str| -> Vec<f64> {
        let held_out = split(&spec, &read(&spec, rows)).unwrap().1;
        held_out.numeric.iter().step_by(2).map(|x| 32.0 * x).collect()
    };
    let top = [19.0, 18.0, 17.0, 16.0, 15.0];
    assert_eq!(newest(&write(|row| format!("2026-05-{:02}", 1 + row / 5))), top);
    assert_eq!(newest(&write(|row| format!("2026-05-01 10:{row:02}:00"))), top[..4]);
    assert_eq!(
        newest(&write(|row| if row < 19 { row.to_string() } else { String::new() })),
        top[1..]
    );
    let lone = write(|row| (row / 19).to_string());
    assert!(newest(&lone).is_empty());
    let fault = find_role_fault(&parse(&lone), &Workload::Boost(spec)).unwrap();
    assert!(fault.contains("column w has too few different dates"), "{fault}");
}

#[test]
fn roles_are_in_the_manifest_and_no_job_ignores_one() {
    let (spec, weight) = (make_spec(Some(20.0)), ColumnRole::Weight(WeightBounds::new(2.0, None)));
    let with = |name: &str, role| {
        let mut spec = spec.clone();
        spec.schema.add_role(name, role);
        spec
    };
    let monotone = with("x", ColumnRole::Decreasing);
    assert_eq!(monotone.list_directions(), [-1]);
    assert_eq!(decode::<BoostSpec>(&encode(&monotone)).unwrap(), monotone);
    for (workload, words) in [
        (with("v", weight).into(), "\"v\" repeats or contradicts"),
        (with("y", ColumnRole::ValidationDate).into(), "other than the target"),
        (with("w", ColumnRole::Increasing).into(), "name a numeric column"),
        (with("d", ColumnRole::ValidationDate).into(), "requires validation rows"),
        (make_spec(Some(2001.0)).into(), "max of the weight"),
        (Workload::Bayes(BayesSpec::default_for(spec.schema.clone())), "only [boost] supports"),
    ] {
        let fault = Workload::check(&workload).unwrap_err().to_string();
        assert!(fault.contains(words), "{fault}");
    }
}

#[test]
fn only_the_owner_chooses_the_weight_and_the_date_of_a_sealed_job() {
    let mut own = make_spec(Some(5.0)).schema;
    own.columns.push(Column { name: "day".into(), kind: ColumnKind::Weekday });
    let (weight, date) =
        (ColumnRole::Weight(WeightBounds::new(20.0, None)), ColumnRole::ValidationDate);
    for (name, role, is_aimed) in [
        ("w", weight, false),
        ("w", ColumnRole::Weight(WeightBounds::new(4.9, None)), true),
        ("x", weight, true),
        ("day", date, false),
        ("x", date, true),
        ("w", date, true),
    ] {
        let mut job = make_spec(None).schema;
        job.add_role(name, role);
        assert_eq!(find_aimed_role(&own, &job).is_some(), is_aimed, "{name}: {role}");
    }
}
