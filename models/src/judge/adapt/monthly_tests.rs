//! Measures the monthly choice on generated payments with stolen cards.

use super::*;
use crate::judge::month::generated::{Training, draw_month, infer, name_month, tabulate};
use crate::learn::metrics::average_precision;
use crate::rows::table_read::read_all_rows;

fn measure(model: &ModelFile, table: &Table) -> f64 {
    let rows = read_all_rows(table, &model.workload).unwrap();
    let scores = Vec::from_iter(model.scores(&rows).unwrap().iter().map(|own| own[1]));
    average_precision(&scores, &Vec::from_iter(rows.labels.iter().map(|label| *label == 1)))
}

/// Runs some months of three banks, whose window has `seed` + 1 months. Returns for each bank and month the average precision
/// in the following month: of the chosen model, of the first joint model, and of each fixed candidate.
fn run_months(seed: u64, months: u64, training: Training) -> Vec<[f64; 6]> {
    let banks = [0, 1, 2].map(|bank| 3 * seed + bank);
    let schema = infer(&tabulate(&draw_month(banks[0], 0)));
    let (mut found, mut joints, mut in_use) =
        (Vec::new(), Vec::<ModelFile>::new(), [None, None, None]);
    for month in 0..months {
        let window = |bank| {
            Vec::from_iter(
                (month.saturating_sub(seed)..=month).flat_map(|own| draw_month(bank, own)),
            )
        };
        let tables = banks.map(|bank| tabulate(&window(bank)));
        let joint =
            &ModelDocument::from(training.run(&schema, &tables.each_ref(), 100 * seed + month));
        for ((bank, table), in_use) in banks.into_iter().zip(&tables).zip(&mut in_use) {
            let (name, next) = (name_month(month), tabulate(&draw_month(bank, month + 1)));
            let old = in_use.take();
            let models = MonthlyModels {
                month: &name,
                table,
                schema: &schema,
                joint,
                earlier: joints.last(),
                in_use: old.as_ref(),
                keeps_own_trees: false,
            };
            let month = models.compare(&mut drop).unwrap();
            let (chosen, report) = models.decide(&month, &mut drop).unwrap();
            let chosen = match chosen {
                ChosenModel::Old => old.clone().unwrap(),
                ChosenModel::Joint => joint.file.clone(),
                ChosenModel::Adapted(model) => model.file,
            };
            let adapter = &month.adapter;
            let rows = adapter.bank_rows.as_ref().unwrap();
            let step = adapter.plan_last_step(joint, rows).unwrap();
            let parts = step.train(rows, month.compared.count.unwrap()).unwrap();
            let average = adapter.cover(joint).unwrap().mix(&adapter.spec, &parts.own, 0.5);
            let [own, average, stacked] = [parts.own, average, parts.stacked]
                .map(|trees| measure(&adapter.describe(&trees, Candidate::Own).unwrap(), &next));
            let [used, first, joint] = [&chosen, joints.first().unwrap_or(joint), joint]
                .map(|model| measure(model, &next));
            if report.kept != Candidate::Mixed {
                println!("{:?} instead of the mix: {:+.3}", report.kept, used - average);
            }
            found.push([used, first, joint, own, average, stacked]);
            *in_use = Some(chosen);
        }
        joints.push(joint.file.clone());
    }
    found
}

/// Returns the mean average precision of the chosen models, and those of the fixed choices.
fn compare_choices(
    seeds: std::ops::Range<u64>,
    months: u64,
    training: Training,
) -> (f64, [f64; 5]) {
    let found = Vec::from_iter(seeds.flat_map(|seed| run_months(seed, months, training)));
    let mean = |at: usize| found.iter().map(|own| own[at]).sum::<f64>() / found.len() as f64;
    let (chosen, fixed) = (mean(0), [1, 2, 3, 4, 5].map(mean));
    println!(
        "epsilon {:?}, {} bank-months: chosen {chosen:.3}; old, joint, own, average, stacked {fixed:.3?}",
        training.epsilon,
        found.len()
    );
    (chosen, fixed)
}

#[test]
fn a_bank_leaves_private_trees_that_lose_to_its_own() {
    let (chosen, [_, joint, own, ..]) =
        compare_choices(1..2, 2, Training { epsilon: Some(0.5), trees: Some(4) });
    assert!(chosen > joint + 0.02 && chosen > own - 0.02);
}

fn check_twelve_months(epsilon: Option<f64>) {
    let (chosen, fixed) = compare_choices(0..3, 12, Training { epsilon, trees: None });
    assert!(fixed.iter().all(|fixed| chosen >= fixed - 0.02) && chosen >= fixed[3] - 0.003);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn twelve_months_of_sealed_trees_are_near_the_best_fixed_choice() {
    check_twelve_months(None);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn twelve_months_of_private_trees_are_near_the_best_fixed_choice() {
    check_twelve_months(Some(4.0));
}
