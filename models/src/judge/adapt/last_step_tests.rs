//! The rule of the last step, small and large banks, and the tutorial's gain.

use quorate_protocols::workload::DEFAULT_CODE;

use super::tests::{adapt_to, payments, read, score, train_joint};
use super::*;
use crate::invented_banks::{InventedTable, invent_tables};
use crate::judge::month::generated::{Training, infer};

/// Returns payments with only the joint model's columns.
fn draw_shared(seed: u64, rows: usize) -> String {
    let text = payments(seed, rows);
    text.lines().map(|line| format!("{}\n", line.split_once(',').unwrap().1)).collect()
}

fn to_log_odds(chance: f64) -> f64 {
    libm::log(chance / (1.0 - chance))
}

fn plan(joint: &ModelFile, text: &str, class_rows: Option<[u64; 2]>) -> (LastStep, BankRows) {
    let shared = find_trees(joint).unwrap();
    let rows = BankRows::new(&read(text, &joint.workload), &RowKeys::default());
    let ensemble = Ensemble::new(shared, trees(&joint.state).unwrap());
    (LastStep::new(shared, ensemble, JointFacts { class_rows, spent: None }, &rows), rows)
}

#[test]
fn the_mix_follows_the_rule_and_the_share_of_the_cases() {
    let joint = train_joint(|spec| spec);
    let text = draw_shared(3, 1000);
    let cases = text.lines().filter(|line| line.ends_with(",1")).count() as u64;
    for (class_rows, weight) in [
        (None, 0.15),
        (Some([100_000, 5 * cases]), 0.1),
        // Noise can leave the total below the bank's own count.
        (Some([100_000, 0]), 0.5),
        (Some([2 * (1000 - cases), 100_000]), 0.25),
    ] {
        assert!((plan(&joint, &text, class_rows).0.weight - weight).abs() < 1e-12);
    }

    let (step, rows) = plan(&joint, &text, Some([100_000, 5 * cases]));
    let result = step.train(&rows, 20).unwrap();
    let shared = find_trees(&joint).unwrap();
    let spec = own_settings::choose_settings(shared, shared.schema.clone(), 1000);
    let later = draw_shared(4, 200);
    let list_odds = |ensemble: &Ensemble| {
        let (workload, state) = ensemble.to_model(&spec);
        let chances = leanings(&workload, &DEFAULT_CODE, &state, &read(&later, &workload)).unwrap();
        Vec::from_iter(chances.iter().map(|classes| to_log_odds(classes[1])))
    };
    let [alone, stacked, mixed] = [&result.own, &result.stacked, &result.mixed].map(list_odds);
    for row in 0..mixed.len() {
        assert!((mixed[row] - (0.9 * stacked[row] + 0.1 * alone[row])).abs() < 1e-6);
    }
}

#[test]
fn honest_rows_lower_the_joint_probabilities_only_to_seven_tenths() {
    let joint = train_joint(|spec| spec);
    let text = draw_shared(3, 3000);
    let lines = text.lines().enumerate();
    let hide = |(row, line): (usize, &str)| match line.strip_suffix(",1").filter(|_| row > 100) {
        Some(cells) => format!("{cells},0\n"),
        None => format!("{line}\n"),
    };
    let (step, rows) = plan(&joint, &String::from_iter(lines.map(hide)), None);
    let mut result = step.train(&rows, 100).unwrap();
    result.mixed = result.stacked.clone();
    let kept: f64 = step.score(&result, &rows.data).unwrap().iter().map(|own| own[1]).sum();
    let share = kept / score(&joint, &text).iter().sum::<f64>();
    assert!((0.69..0.74).contains(&share), "{share}");
}

#[test]
fn a_few_rules_from_a_small_epsilon_weigh_less() {
    let [may, _] = &invent_tables(1)[..2] else { unreachable!() };
    let table = Table::parse(may.text.as_bytes()).unwrap();
    for (epsilon, trust) in [(1.0, 1.0 / 3.0), (4.0, 1.0)] {
        // With so few cases, five of these rules grow.
        let training = Training { epsilon: Some(epsilon), trees: Some(10) };
        let joint = ModelDocument::from(training.run(&infer(&table), &[&table], 1));
        let weight = adapt_to(&joint, may.text.clone(), None).0.unwrap().1.own_weight.unwrap();
        assert!((weight - (1.0 - trust * 0.85)).abs() < 1e-3, "{epsilon}: {weight}");
    }
}

#[test]
fn no_bank_is_too_small() {
    let joint = ModelDocument::from(train_joint(|spec| spec));
    let text = draw_shared(3, 400);
    for (cases, kept) in [(0, Candidate::Joint), (2, Candidate::Joint), (3, Candidate::Mixed)] {
        let frauds = text.lines().filter(|line| line.ends_with(",1")).take(cases);
        let lines = text.lines().filter(|line| !line.ends_with(",1")).take(30).chain(frauds);
        let table: String = lines.map(|line| format!("{line}\n")).collect();
        let (_, measured) = adapt_to(&joint, table.clone(), Some(draw_shared(4, 400))).0.unwrap();
        assert_eq!(measured.against_own.is_some(), kept == Candidate::Mixed);
        let (model, report) = adapt_to(&joint, table, None).0.unwrap();
        assert_eq!(report.kept, kept);
        assert_eq!(score(&model, &text) == score(&joint, &text), kept == Candidate::Joint);
        assert_eq!(report.to_string().contains(NO_FOLDS), kept == Candidate::Joint);
    }
}

#[test]
fn folds_keep_each_customer_and_share_the_cases() {
    let lines = (0..300).map(|row| format!("c{},{row},{}\n", row / 2, u8::from(row / 2 % 10 == 0)));
    let text = format!("card,x,y\n{}", String::from_iter(lines));
    let options = ReadOptions { customer: Some("card".into()), ..ReadOptions::default() };
    let keys = RowKeys::read(&Table::parse_with(text.as_bytes(), &options).unwrap(), None);
    let labels = Vec::from_iter((0..300).map(|row| u32::from(row / 2 % 10 == 0)));
    let all = Dataset { rows: 300, labels: labels.clone(), ..Dataset::empty() };
    for fold in BankRows::new(&all, &keys).deal_folds().unwrap() {
        assert_eq!(fold.len(), 100);
        assert_eq!(fold.iter().filter(|row| labels[**row] == 1).count(), 10);
        assert!(fold.iter().all(|row| fold.contains(&(row ^ 1))));
    }
}

#[test]
fn a_thinned_bank_keeps_its_cases_and_its_calibration() {
    let joint = train_joint(|spec| spec);
    let text = draw_shared(3, 50_000);
    let cases = text.lines().filter(|line| line.ends_with(",1")).count();
    let (step, rows) = plan(&joint, &text, Some([1, 1]));
    assert!(rows.data.rows < 17_000 && rows.find_shift() > 1.0);
    assert_eq!(rows.count_all()[1], cases as u64);
    let result = step.train(&rows, 40).unwrap();
    let scores = step.score(&result, &read(&text, &joint.workload)).unwrap();
    let expected: f64 = scores.iter().map(|classes| classes[1]).sum();
    assert!((expected / cases as f64 - 1.0).abs() < 0.1, "{expected} {cases}");
}

#[test]
fn every_bank_of_the_tutorial_beats_its_own_trees_in_june() {
    let tables = invent_tables(1);
    let (banks, _) = tables.as_chunks();
    let parse = |text: &str| Table::parse(text.as_bytes()).unwrap();
    let may = Vec::from_iter(banks.iter().map(|[may, _]| parse(&may.text)));
    let training = Training { epsilon: Some(4.0), trees: None };
    let mut joint = ModelDocument::from(training.run(&infer(&may[0]), &Vec::from_iter(&may), 1));
    let count = |class_rows: fn(&InventedTable) -> usize| {
        banks.iter().map(|[may, _]| class_rows(may) as u64).sum()
    };
    joint.provenance.class_rows =
        Some([count(|may| may.rows - may.frauds), count(|may| may.frauds)]);
    assert!(find_trees(&joint).unwrap().has_rules());
    for [may, june] in banks {
        let (outcome, _) = adapt_to(&joint, may.text.clone(), Some(june.text.clone()));
        let (_, report) = outcome.unwrap();
        assert_eq!(report.kept, Candidate::Mixed, "{report}");
        assert_eq!(report.against_own, Some(Verdict::Better), "{report}");
    }
}
