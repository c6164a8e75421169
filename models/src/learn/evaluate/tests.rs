use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    BayesSpec, BoostSpec, Column, ColumnKind, DEFAULT_CODE, JobTerms, Missing, ModelSpec, Quantity,
    RealTarget, Schema, TrainSpec, TreeSpec,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::super::metrics::{auc, average_precision};
use super::super::plaintext_reference::alone;
use super::super::tests::toy;
use super::wanted::GroupingRule;
use super::*;
use crate::schema_file::inference::infer::{Hints, infer_schema};
use crate::table::Table;
use crate::words::OTHER;

fn rows(table: &Table, workload: &Workload) -> Dataset {
    let all: Vec<usize> = (0..table.rows()).collect();
    Dataset::of_job(table, workload, &all).unwrap().0
}

fn model_file(workload: Workload, state: quorate_protocols::model::ModelState) -> ModelFile {
    let name = |text| quorate_protocols::wire::Name::new(text).unwrap();
    let key = quorate_crypto::keys::VerifyKey([0; 32]);
    let job = Manifest::plain(name("t"), key, Vec::new(), 3, workload);
    ModelFile::new(&job, state, Vec::new())
}

/// The result of an evaluation whose parties have every third row each.
fn evaluated(workload: &Workload, table: &Table) -> ModelFile {
    workload.check().unwrap();
    let spec = || {
        let Workload::Evaluate(spec) = workload else { panic!("no evaluation") };
        spec
    };
    let data = rows(table, workload);
    let mut body = vec![0; usize::try_from(spec().cells()).unwrap()];
    for party in 0..3 {
        let own: Vec<usize> = (party..data.rows).step_by(3).collect();
        let own = counts(spec(), &data.select(&own)).unwrap();
        body.iter_mut().zip(&own).for_each(|(sum, count)| *sum += count);
    }
    assert_eq!(body, counts(spec(), &data).unwrap());
    let state =
        quorate_protocols::model::ModelState::initial(workload, &DEFAULT_CODE, &Hash([0; 32]));
    let sum = OpenedSum { rows: data.rows as u64, body };
    model_file(workload.clone(), state.advance(workload, 0, &sum).unwrap())
}

/// Every kind of model, as whoever evaluates it sends it, is as good as its scores on the rows in one place.
#[test]
fn the_sum_tells_what_the_pooled_rows_do() {
    let (known, new) = (toy(3000, 2), toy(5000, 2));
    let schema = infer_schema(&known, "the target", &Hints::default()).unwrap();
    let train = |model| {
        Workload::Train(TrainSpec { rounds: 4, ..TrainSpec::default_for(schema.clone(), model) })
    };
    let boost = BoostSpec { trees: 8, ..BoostSpec::default_for(schema.clone()) };
    let models = [
        train(ModelSpec::LOGISTIC),
        train(ModelSpec::Mlp { hidden: 5, l2: 1e-4 }),
        train(ModelSpec::Svm { l2: 1e-3 }),
        Workload::Boost(boost),
        Workload::Tree(TreeSpec { depth: 2, ..TreeSpec::default_for(schema.clone()) }),
        Workload::Bayes(BayesSpec::default_for(schema.clone())),
    ];
    for workload in models {
        let state = alone(&workload, &DEFAULT_CODE, &rows(&known, &workload)).unwrap();
        let model = model_file(workload.clone(), state);
        let by = vec!["group".to_owned()];
        let groups = vec!["group=plain,+".to_owned()];
        let wanted = GroupingRule { by, groups: groups.clone() }.of_model(&model);
        // A column that the model has is not declared again.
        assert!(wanted.is_err());
        let apart = GroupingRule { by: vec!["group".to_owned()], groups: vec!["group".to_owned()] };
        let result = evaluated(&apart.of_model(&model).unwrap(), &new);
        let found = Assessment::new(&result).unwrap();

        let data = rows(&new, &workload);
        let scores = model.scores(&data).unwrap();
        let own: Vec<f64> = scores.iter().map(|scores| scores[1]).collect();
        let truth: Vec<bool> = data.labels.iter().map(|label| *label == 1).collect();
        let name = workload.name();
        let (exact, ours) = (auc(&own, &truth), found.all.auc.unwrap());
        assert!((exact - ours).abs() < 0.002, "{name}: {exact} {ours}");
        let (exact, ours) = (average_precision(&own, &truth), found.all.average_precision.unwrap());
        assert!((exact - ours).abs() < 0.01, "{name}: {exact} {ours}");
        assert_eq!(found.all.rows, 5000);

        // Each slice holds its rows, and each group its decisions.
        let level = |row: usize| data.levels[row * data.levels.len() / data.rows];
        let rows_of =
            |wanted: u32| (0..data.rows).filter(|row| level(*row) == wanted).collect::<Vec<_>>();
        assert_eq!(found.by.len(), found.groups.len());
        let (threshold, mut largest) =
            (if workload.has_margins() { 0.0 } else { 0.5 }, (0, [0.0; 3]));
        let shares = |wanted: u32| {
            let rows = rows_of(wanted);
            let share = |keep: &dyn Fn(usize) -> bool| {
                let kept: Vec<&usize> = rows.iter().filter(|row| keep(**row)).collect();
                kept.iter().filter(|row| own[***row] >= threshold).count() as f64
                    / kept.len() as f64
            };
            [share(&|_| true), share(&|row| truth[row]), share(&|row| !truth[row])]
        };
        for (number, _) in (0..).zip(&found.groups) {
            if rows_of(number).len() > largest.0 {
                largest = (rows_of(number).len(), shares(number));
            }
        }
        for ((slice, group), number) in found.by.iter().zip(&found.groups).zip(0..) {
            let count = rows_of(number).len() as u64;
            assert_eq!(
                (slice.evaluation.rows, group.rows),
                (count, count),
                "{name} {}",
                slice.value
            );
            if count == 0 {
                assert!(group.decided.is_none());
                continue;
            }
            let [decided, caught, alarms] = shares(number);
            let all = largest.1;
            let close = |found: Option<f64>, exact: f64| {
                assert!(
                    exact.is_nan() || (found.unwrap() - exact).abs() < 1e-9,
                    "{name}: {found:?} {exact}"
                );
            };
            close(group.decided, decided);
            close(group.parity, decided - all[0]);
            if group.opportunity.is_some() {
                close(group.opportunity, caught - all[1]);
                close(group.odds, (caught - all[1] + alarms - all[2]) / 2.0);
            }
            close(group.impact, decided / all[0]);
        }
    }
}

#[test]
fn a_column_of_scores_is_judged_whatever_made_it() {
    let mut text = "chance,when,late\n".to_owned();
    let (mut scores, mut truth) = (Vec::new(), Vec::new());
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    for row in 0..4000u32 {
        // Most are far below a thousandth, as where fraud is rare.
        let chance = libm::exp(-12.0 * (f64::from(rng.next_u32()) / f64::from(u32::MAX)));
        let late = f64::from(rng.next_u32()) / f64::from(u32::MAX) < chance;
        text += &format!("{chance:e},2026-0{}-11,{}\n", 1 + row % 3, u8::from(late));
        scores.push(chance);
        truth.push(late);
    }
    let kind = ColumnKind::Numeric { offset: 0.5, scale_log2: -1 };
    let columns = vec![Column { name: "chance".into(), kind }];
    let schema = Schema { columns, target: "late".into(), classes: vec!["0".into(), "1".into()] };
    let by = vec!["when=2026-01..2026-02".to_owned()];
    let workload =
        GroupingRule { by, groups: Vec::new() }.of_scores(schema.clone(), "chance").unwrap();
    let found =
        Assessment::new(&evaluated(&workload, &Table::parse(text.as_bytes()).unwrap())).unwrap();
    assert!((found.all.auc.unwrap() - auc(&scores, &truth)).abs() < 1e-3);
    assert!(
        (found.all.average_precision.unwrap() - average_precision(&scores, &truth)).abs() < 2e-3
    );
    let loss =
        |(chance, late): (&f64, &bool)| -libm::log(if *late { *chance } else { 1.0 - chance });
    let loss = scores.iter().zip(&truth).map(loss).sum::<f64>() / 4000.0;
    assert!((found.all.log_loss.unwrap() - loss).abs() < 1e-3, "{:?} {loss}", found.all.log_loss);
    let slices: Vec<(&str, u64)> =
        found.by.iter().map(|slice| (slice.value.as_str(), slice.evaluation.rows)).collect();
    assert_eq!(slices, [("2026-01", 1334), ("2026-02", 1333), (OTHER, 1333)]);
    assert!(found.changes.is_empty(), "{:?}", found.changes);

    let none = GroupingRule { by: vec!["chance".to_owned()], groups: Vec::new() };
    assert!(none.of_scores(schema.clone(), "chance").is_err());
    assert!(GroupingRule::default().of_scores(schema, "other").is_err());
}

#[test]
fn a_model_of_numbers_is_judged_by_its_errors() {
    let table = |seed: u64| {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let mut draw = || f64::from(rng.next_u32()) / f64::from(u32::MAX);
        let rows = (0..3000).map(|_| {
            let (a, b) = (draw(), draw());
            format!("{a},{b},{}\n", 10.0 * a + 5.0 * b * b + draw())
        });
        Table::parse(format!("a,b,y\n{}", rows.collect::<String>()).as_bytes()).unwrap()
    };
    let kind = ColumnKind::Numeric { offset: 0.5, scale_log2: -1 };
    let columns = ["a", "b"].map(|name| Column { name: name.into(), kind: kind.clone() }).into();
    let schema = Schema { columns, target: "y".into(), classes: Vec::new() };
    let real = Some(RealTarget { offset: 8.0, scale_log2: 4 });
    let workload = Workload::Boost(BoostSpec { trees: 20, real, ..BoostSpec::default_for(schema) });
    let state = alone(&workload, &DEFAULT_CODE, &rows(&table(1), &workload)).unwrap();
    let model = model_file(workload.clone(), state);
    let new = table(2);
    let found =
        Assessment::new(&evaluated(&GroupingRule::default().of_model(&model).unwrap(), &new))
            .unwrap();
    let data = rows(&new, &workload);
    let target = workload.real_target().unwrap();
    let error = |(scores, label): (&Vec<f64>, &u32)| {
        (scores[0] - target.offset - target.scale() * real_value(*label)).powi(2)
    };
    let errors = model.scores(&data).unwrap().iter().zip(&data.labels).map(error).sum::<f64>();
    let exact = (errors / 3000.0).sqrt();
    assert!((found.all.rmse.unwrap() / exact - 1.0).abs() < 0.01, "{:?} {exact}", found.all.rmse);
}

/// Payments of a month: amounts, a channel, and a score that knows something of fraud.
fn month(seed: u64, amounts: f64, fraud: f64) -> Table {
    Table::parse(month_text(seed, amounts, fraud).as_bytes()).unwrap()
}

fn month_text(seed: u64, amounts: f64, fraud: f64) -> String {
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    let mut draw = || (f64::from(rng.next_u32()) + 0.5) / f64::from(u32::MAX);
    let mut text = "amount,channel,score,fraud\n".to_owned();
    for _ in 0..3000 {
        let normal = (-2.0 * libm::log(draw())).sqrt() * libm::cos(core::f64::consts::TAU * draw());
        let amount = 50.0 * libm::exp(normal) * amounts;
        let channel = if draw() < 0.4 { "web" } else { "app" };
        let is_fraud = draw() < fraud;
        let score = 0.5 * draw() + if is_fraud { 0.4 } else { 0.0 };
        text += &format!("{amount},{channel},{score},{}\n", u8::from(is_fraud));
    }
    text
}

/// The same month with other cells in every so many rows.
fn edited(every: usize, edit: &dyn Fn(&mut Vec<String>)) -> Table {
    let text = month_text(5, 1.0, 0.05);
    let lines = text.lines().enumerate().map(|(at, line)| {
        let mut cells: Vec<String> = line.split(',').map(str::to_owned).collect();
        if at > 0 && at % every == 0 {
            edit(&mut cells);
        }
        cells.join(",") + "\n"
    });
    Table::parse(lines.collect::<String>().as_bytes()).unwrap()
}

#[test]
fn what_is_missing_clipped_or_rare_is_never_passed_over() {
    let (of, missing) = (Quantity::Number, Missing::Marked);
    let levels = ["web", "app"].map(str::to_owned).into();
    let schema = Schema {
        columns: vec![
            Column {
                name: "amount".into(),
                kind: ColumnKind::Measure { of, offset: 0.0, scale_log2: 13, missing },
            },
            Column { name: "channel".into(), kind: ColumnKind::Category { levels } },
            Column {
                name: "score".into(),
                kind: ColumnKind::Numeric { offset: 0.5, scale_log2: -1 },
            },
        ],
        target: "fraud".into(),
        classes: vec!["0".into(), "1".into()],
    };
    let workload = GroupingRule::default().of_scores(schema, "score").unwrap();
    let spring = evaluated(&workload, &month(0, 1.0, 0.05));
    let found = |table: &Table| {
        let now = evaluated(&workload, table);
        let losses = super::Findings::new(&now).unwrap().doubts;
        (drift::compare(&spring.clone().into(), &now.clone().into()).unwrap(), losses)
    };
    let (same, losses) = found(&edited(1, &|_| {}));
    assert_eq!((same, losses), (drift::Drift::default(), Vec::new()));
    // One value in 25: too few for the index of the whole distribution.
    for (edit, column, word) in [
        (
            &(|row: &mut Vec<String>| row[0].clear()) as &dyn Fn(&mut Vec<String>),
            "amount",
            "without a value",
        ),
        (&|row: &mut Vec<String>| row[0] = "99999".into(), "amount", "range or beyond"),
        (&|row: &mut Vec<String>| row[1] = "phone".into(), "channel", "does not list"),
        (&|row: &mut Vec<String>| row[1].clear(), "channel", "are empty or"),
    ] {
        let (drift, losses) = found(&edited(25, edit));
        let changed: Vec<&str> = drift.changes.iter().map(|change| change.what.as_str()).collect();
        assert_eq!(changed, [column], "{drift:?}");
        assert!(
            losses.len() == 1 && losses[0].contains(column) && losses[0].contains(word),
            "{losses:?}"
        );
    }
    // Frauds that are not known yet, and rows without a label.
    let (drift, _) = found(&edited(1, &|row| row[3] = "0".into()));
    assert!(
        drift.doubts.iter().any(|doubt| doubt.contains("now: one class has fewer")),
        "{drift:?}"
    );
    let few = month_text(5, 1.0, 0.05).lines().take(900).collect::<Vec<_>>().join("\n");
    let (drift, _) = found(&Table::parse(few.as_bytes()).unwrap());
    assert!(drift.doubts.iter().any(|doubt| doubt.contains("labels are missing")), "{drift:?}");
}

fn check_shifts(seeds: u64) {
    let schema = Schema {
        columns: vec![
            Column {
                name: "amount".into(),
                kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 14 },
            },
            Column {
                name: "channel".into(),
                kind: ColumnKind::Category { levels: vec!["web".into(), "app".into()] },
            },
            Column {
                name: "score".into(),
                kind: ColumnKind::Numeric { offset: 0.5, scale_log2: -1 },
            },
        ],
        target: "fraud".into(),
        classes: vec!["0".into(), "1".into()],
    };
    let workload = GroupingRule::default().of_scores(schema, "score").unwrap();
    let spring = evaluated(&workload, &month(0, 1.0, 0.05));
    let what = |table: Table| -> Vec<String> {
        let changes = drift::between(&spring, &evaluated(&workload, &table)).unwrap();
        changes.into_iter().map(|change| change.what).collect()
    };
    for seed in 1..=seeds {
        assert_eq!(what(month(seed, 1.0, 0.05)), [""; 0], "{seed}");
        assert_eq!(what(month(seed, 1.5, 0.05)), ["amount"], "{seed}");
        assert_eq!(what(month(seed, 1.0, 0.12)), ["fraud"], "{seed}");
    }
}

#[test]
fn a_shifted_month_is_noticed_and_another_sample_is_not() {
    check_shifts(10);
}

#[test]
fn noise_leaves_the_figures_of_many_rows_nearly_as_they_are() {
    let kind = ColumnKind::Numeric { offset: 0.5, scale_log2: -1 };
    let columns = vec![Column { name: "score".into(), kind }];
    let schema = Schema { columns, target: "fraud".into(), classes: vec!["0".into(), "1".into()] };
    let workload = GroupingRule::default().of_scores(schema, "score").unwrap();
    let noisy = workload.clone().settled(&JobTerms { has_noise: true, ..JobTerms::default() });
    let exact = Assessment::new(&evaluated(&workload, &month(1, 1.0, 0.3))).unwrap().all;
    let mut file = evaluated(&noisy, &month(1, 1.0, 0.3));
    // Of a cell the rows and a deviation of 4: sums of 12 draws are nearly normal.
    let mut rng = ChaCha20Rng::seed_from_u64(3);
    let mut draw = || f64::from(rng.next_u32()) / f64::from(u32::MAX) - 0.5;
    for cell in &mut file.state.params {
        #[expect(clippy::cast_possible_truncation, reason = "a few rows")]
        let noise = (4.0 * (0..12).map(|_| draw()).sum::<f64>()).round() as i64;
        *cell += noise;
    }
    file.noise = Some(NoiseSpec {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        multiplier: 4.0 / 2f64.sqrt(),
        clip: 1.0,
        epsilon: 2.0,
        delta: 1e-6,
        data_set: Name::new("d").unwrap(),
    });
    let found = Assessment::new(&file).unwrap().all;
    // Bins are 16 times as wide, too.
    let near = |a: Option<f64>, b: Option<f64>| (a.unwrap() - b.unwrap()).abs() < 0.1;
    assert!(near(found.auc, exact.auc) && near(found.recall, exact.recall), "{found:?} {exact:?}");
    assert!(near(found.average_precision, exact.average_precision), "{found:?} {exact:?}");
    assert!(found.rows.abs_diff(3000) < 150, "{}", found.rows);
}

/// A column of numbers that says which are missing has levels, too, and is no category.
#[test]
fn rows_are_counted_apart_by_the_values_of_a_number_with_gaps() {
    let column = |name: &str, kind| Column { name: name.into(), kind };
    let (of, missing) = (Quantity::Number, Missing::Marked);
    let columns = vec![
        column("score", ColumnKind::Numeric { offset: 0.5, scale_log2: -1 }),
        column("age", ColumnKind::Measure { of, offset: 0.0, scale_log2: 7, missing }),
    ];
    let schema = Schema { columns, target: "late".into(), classes: vec!["0".into(), "1".into()] };
    let mut text = "score,age,late\n".to_owned();
    for row in 0..100 {
        text += &format!("0.{row:02},{},{}\n", ["20", "", "30", "40"][row % 4], row % 2);
    }
    let table = Table::parse(text.as_bytes()).unwrap();
    assert!(
        GroupingRule { by: vec!["age".into()], groups: Vec::new() }
            .of_scores(schema.clone(), "score")
            .is_err()
    );
    let apart = GroupingRule { by: vec!["age=20,30".into()], groups: vec!["age".into()] };
    let found =
        Assessment::new(&evaluated(&apart.of_scores(schema, "score").unwrap(), &table)).unwrap();
    let by = found.by.iter().map(|slice| (slice.value.as_str(), slice.evaluation.rows));
    let groups = found.groups.iter().map(|group| (group.value.as_str(), group.rows));
    // Those without a number are others.
    let ranges = [("..20", 0), ("20..30", 25), ("30..", 50), (OTHER, 25)];
    assert_eq!(
        (by.collect::<Vec<_>>(), groups.collect::<Vec<_>>()),
        (ranges.into(), ranges.into())
    );
}

/// The first evaluation has the held-out rows of the training to be compared with.
#[test]
fn a_model_is_the_baseline_of_its_first_evaluation() {
    let (known, new) = (toy(3000, 2), toy(5000, 2));
    let schema = infer_schema(&known, "the target", &Hints::default()).unwrap();
    let workload = Workload::Boost(BoostSpec { trees: 8, ..BoostSpec::default_for(schema) });
    let state = alone(&workload, &DEFAULT_CODE, &rows(&known, &workload)).unwrap();
    let mut model = model_file(workload, state);
    let result = evaluated(&GroupingRule::default().of_model(&model).unwrap(), &new);
    let same = Assessment::new(&result).unwrap().all;
    let mut changed = |held_out| {
        model.held_out = vec![held_out];
        let found = drift::compare(&model.clone().into(), &result.clone().into()).unwrap();
        found.changes.into_iter().map(|change| change.what).collect::<Vec<_>>()
    };
    assert_eq!(changed(same.clone()), [""; 0]);
    assert_eq!(changed(Evaluation { rows: 3 * same.rows, ..same.clone() }), ["the target"]);
    assert!(same.auc < Some(0.97), "{same}");
    assert_eq!(changed(Evaluation { auc: Some(0.9999), ..same.clone() }), ["AUC"]);

    // Few rows with a third fewer cases: no certain change, but it is named.
    let cases = same.cases().unwrap() as f64 / same.rows as f64;
    let alert = crate::learn::held_out::AlertBin {
        probability: 0.0,
        rows: 150,
        precision: cases * 2.0 / 3.0,
        recall: 1.0,
    };
    model.held_out = vec![Evaluation { rows: 150, alerts: vec![alert], ..same }];
    let found = drift::compare(&model.into(), &result.into()).unwrap();
    assert!(found.doubts.iter().any(|doubt| doubt.contains("probably changed")), "{found:?}");
}

#[test]
fn a_group_is_unequal_only_if_chance_does_not_explain_its_alerts() {
    let kind = ColumnKind::Numeric { offset: 0.5, scale_log2: -1 };
    let columns = vec![Column { name: "score".into(), kind }];
    let schema = Schema { columns, target: "fraud".into(), classes: vec!["0".into(), "1".into()] };
    let rule = GroupingRule { by: Vec::new(), groups: vec!["sex=F,M".to_owned()] };
    let workload = rule.of_scores(schema, "score").unwrap();
    for (women, men, verdict, words) in [
        (5, 3, ImpactVerdict::TooFewToTell, "too few to tell"),
        (4, 4, ImpactVerdict::TooFewToTell, "too few to tell"),
        (2, 0, ImpactVerdict::TooFewToTell, "too few to tell"),
        (8, 0, ImpactVerdict::Unequal, "UNEQUAL"),
        (0, 8, ImpactVerdict::Unequal, "UNEQUAL"),
        (50, 30, ImpactVerdict::Unequal, "UNEQUAL"),
        (300, 300, ImpactVerdict::WithinRule, "interval 0.89 to 1.12"),
    ] {
        let mut text = "score,sex,fraud\n".to_owned();
        for (sex, rows, alerts) in [("F", 600, women), ("M", 601, men)] {
            for row in 0..rows {
                text += &format!("{},{sex},{}\n", if row < alerts { 0.99 } else { 0.001 }, row % 2);
            }
        }
        let file = evaluated(&workload, &Table::parse(text.as_bytes()).unwrap());
        let intervals = list_impact_intervals(&file).unwrap();
        assert!(intervals.len() == 1 && intervals[0].verdict == verdict, "{intervals:?}");
        let lines = file.lines().unwrap().join("\n");
        assert!(lines.contains(words), "{lines}");
        assert_eq!(lines.contains("UNEQUAL"), verdict == ImpactVerdict::Unequal, "{lines}");
        // Noise widens the interval.
        let noisy = groups::list_intervals(&Assessment::new(&file).unwrap().groups, 1e4);
        assert_eq!(noisy[0].verdict, ImpactVerdict::TooFewToTell);
    }
}

mod long {
    use super::*;

    #[test]
    fn a_shifted_month_is_noticed_and_another_sample_is_not() {
        check_shifts(100);
    }
}
