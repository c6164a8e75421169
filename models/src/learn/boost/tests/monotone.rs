//! Monotone constraints hold for every way to grow trees, and whatever a round opens.

use quorate_protocols::workload::{Column, ColumnRole, Quantity, Schema};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::sealed::{score_rows, seal, thirds};
use super::*;
use crate::export::ExportFormat;

fn uniform(rng: &mut ChaCha20Rng) -> f64 {
    f64::from(rng.next_u32()) / f64::from(u32::MAX) * 2.0 - 1.0
}

/// Returns trees on `up`, `down` and `free`, and rows whose target often moves against the names. `up` is often missing.
fn draw_table(rows: usize, is_real: bool) -> (BoostSpec, Dataset) {
    let (mut rng, mut csv) = (ChaCha20Rng::seed_from_u64(1), "up,down,free,y\n".to_owned());
    for _ in 0..rows {
        let [up, down, free, gap, noise] = [(); 5].map(|()| uniform(&mut rng));
        let wave = up + libm::sin(6.0 * up) + free * (1.0 + 2.0 * down) - down + noise;
        let (up, y) = if gap > 0.7 { (String::new(), wave - 4.0) } else { (up.to_string(), wave) };
        let y = if is_real { y / 8.0 } else { f64::from(y > 0.0) };
        csv += &format!("{up},{down},{free},{y}\n");
    }
    let column = |(name, missing): (&str, _)| Column {
        name: name.into(),
        kind: ColumnKind::Measure { of: Quantity::Number, offset: 0.0, scale_log2: 0, missing },
    };
    let columns = [("up", Missing::Marked), ("down", Missing::Centre), ("free", Missing::Centre)];
    let classes = if is_real { Vec::new() } else { vec!["0".into(), "1".into()] };
    let schema = Schema { columns: columns.map(column).into(), target: "y".into(), classes };
    let real = is_real.then_some(RealTarget { offset: 0.0, scale_log2: 1 });
    let spec = BoostSpec { real, trees: 12, depth: 4, bins: 16, ..BoostSpec::default_for(schema) };
    let (table, all) = (Table::parse(csv.as_bytes()).unwrap(), Vec::from_iter(0..rows));
    let data = Dataset::of_job(&table, &Workload::Boost(spec.clone()), &all).unwrap().0;
    (spec, data)
}

fn constrain(mut spec: BoostSpec) -> BoostSpec {
    spec.schema.add_role("up", ColumnRole::Increasing);
    spec.schema.add_role("down", ColumnRole::Decreasing);
    spec
}

fn list_kinds(plain: &BoostSpec) -> Vec<BoostSpec> {
    let mut kinds: Vec<_> = (1..=4).map(|edition| BoostSpec { edition, ..plain.clone() }).collect();
    kinds.push(BoostSpec { splits: Splits::Random, sketch: false, trees: 40, ..plain.clone() });
    let sealed = |learning_rate| seal(BoostSpec { learning_rate, ..plain.clone() }, 3);
    kinds.extend([0.1, 0.5].map(sealed));
    kinds
}

/// Counts the violations among all pairs of rows that differ by one bin of `up` or `down`. Other values can be missing.
fn count_violations(spec: &BoostSpec, state: &ModelState) -> usize {
    let (boost, missing) = (trees(state).unwrap(), u16::try_from(spec.bins).unwrap());
    let mut rows = BinnedRows::new(spec, boost, &Dataset::empty()).unwrap();
    let count_bins = |column: usize| {
        let cuts = boost.cuts[column].iter().filter(|cut| **cut < missing_place(spec));
        u16::try_from(cuts.count() + 1).unwrap()
    };
    let values = |column| (0..count_bins(column)).chain([missing]);
    for (up, down) in values(0).flat_map(|up| values(1).map(move |down| (up, down))) {
        for free in values(2) {
            if up + 1 < count_bins(0) {
                rows.values.extend([up, down, free, up + 1, down, free]);
            }
            if down + 1 < count_bins(1) {
                rows.values.extend([up, down + 1, free, up, down, free]);
            }
        }
    }
    rows.scores(spec, boost).chunks(2).filter(|pair| pair[0] > pair[1]).count()
}

#[test]
fn no_pair_of_rows_violates_a_constraint_and_the_trees_learn() {
    for is_real in [false, true] {
        let (plain, data) = draw_table(900, is_real);
        let truth = |label: &u32| match is_real {
            true => 2.0 * crate::rows::data::real_value(*label),
            false => f64::from(*label),
        };
        let truth: Vec<f64> = data.labels.iter().map(truth).collect();
        let mean = truth.iter().sum::<f64>() / 900.0;
        let spread: f64 = truth.iter().map(|own| (own - mean).powi(2)).sum();
        for free in list_kinds(&plain) {
            let spec = constrain(free.clone());
            let [(explained_free, violations), (explained, none)] = [&free, &spec].map(|spec| {
                let state = trained(spec, &thirds(&data));
                let scores = score_rows(spec, &state, &data);
                let errors = scores.iter().zip(&truth).map(|(own, y)| own[own.len() - 1] - y);
                let error: f64 = errors.map(|error| error * error).sum();
                (1.0 - error / spread, count_violations(spec, &state))
            });
            assert!(violations > 0 && none == 0, "{violations}, {none}: {spec:?}");
            // Only the free trees can follow the wave. No drawn split separates the missing values alone.
            let share = if spec.splits == Splits::Random { 0.45 } else { 0.6 };
            assert!(explained > share * explained_free, "{explained}, {explained_free}: {spec:?}");
        }
    }
}

/// Noise and a cheating role can make a round open anything.
#[test]
fn no_opened_words_break_a_constraint() {
    let (plain, data) = draw_table(300, false);
    for (seed, spec) in (0..).zip(list_kinds(&constrain(plain))) {
        let (workload, mut rng) = (Workload::Boost(spec.clone()), ChaCha20Rng::seed_from_u64(seed));
        let (mut state, mut kept) =
            (ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32])), None);
        for round in 0..spec.rounds() {
            let mut body = Booster::contribution(&mut kept, &spec, &state, &data).unwrap();
            if round >= spec.first_round(0) && spec.is_sealed() {
                let word = |_| (rng.next_u64() >> 40 | 1).cast_signed();
                let width = spec.split_rule(0).count_node_words(spec.count_candidates());
                body = (0..body.len() / width).map(word).collect();
            } else if round >= spec.first_round(0) {
                let noise = |word: &mut i64| *word += rng.next_u64().cast_signed() >> 39;
                body.iter_mut().step_by(2).for_each(noise);
            }
            state = state.advance(&workload, round, &OpenedSum { rows: 300, body }).unwrap();
        }
        assert!(trees(&state).unwrap().trees.iter().any(|tree| tree.nodes.len() > 7), "{spec:?}");
        assert_eq!(count_violations(&spec, &state), 0, "{spec:?}");
    }
}

#[test]
fn a_training_continues_only_from_trees_that_keep_its_constraints() {
    let (plain, data) = draw_table(600, false);
    for free in [BoostSpec { edition: 4, ..plain.clone() }, seal(plain, 3)] {
        let long = constrain(free.clone());
        let continue_from = |short: BoostSpec| {
            let first = trained(&BoostSpec { trees: 8, ..short }, &thirds(&data));
            let begun = trees(&first).unwrap().going_on(&long, first.sealed_trees());
            let (first, state) = (long.first_round(8), ModelState::of_trees(&long, begun));
            let next = NextSpec { workload: long.clone().into(), first, state };
            Workload::Next(Box::new(next)).check().map_err(|error| error.to_string())
        };
        assert_eq!(continue_from(long.clone()), Ok(()));
        assert!(continue_from(free).unwrap_err().contains("monotone"));
    }
}

#[test]
fn xgboost_takes_a_column_that_other_formats_cannot_express() {
    let (mut spec, data) = draw_table(100, false);
    let state = trained(&spec, &[data]);
    let levels = ["18..30", "old"].map(String::from).into();
    spec.schema.columns.push(Column { name: "age".into(), kind: ColumnKind::Category { levels } });
    let model = ModelFile::new(&crate::sample_jobs::exact(spec.into()), state, Vec::new());
    let refusal = model.export(ExportFormat::Sql).unwrap_err().to_string();
    assert!(refusal.contains("\"age\"") && refusal.contains("as xgboost"), "{refusal}");
    assert_eq!(model.export(ExportFormat::Xgboost).unwrap().inputs[3].name, "age=18..30");
}
