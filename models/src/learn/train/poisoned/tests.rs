use super::super::super::tests::data_file;
use super::*;
use crate::schema_file::inference::infer::{Hints, infer_schema};
use crate::table::Table;

fn table(name: &str, target: &str, rows: usize) -> (Schema, Dataset) {
    let table = Table::read(&data_file(name)).unwrap();
    let ignored = vec!["id".into(), "fold".into()];
    let schema = infer_schema(&table, target, &Hints { ignored, ..Hints::default() }).unwrap();
    let rows: Vec<usize> = (0..table.rows().min(rows)).collect();
    let data = Dataset::new(&table, &schema, &rows).unwrap();
    (schema, data)
}

/// What the network of a joint training shows, here of one party.
fn checked(schema: &Schema, data: &Dataset, rounds: u32) -> Vec<Suspicion> {
    let spec = TrainSpec {
        rounds,
        ..TrainSpec::default_for(schema.clone(), ModelSpec::Mlp { hidden: 16, l2: 1e-4 })
    };
    let state = alone(&Workload::Train(spec.clone()), &DEFAULT_CODE, data).unwrap();
    seen_by(&spec, Model { code: &DEFAULT_CODE, state: &state }, data).unwrap().found
}

/// How much of what was found is poisoned, and how much of what is poisoned was found.
fn precision_and_recall(found: &[Suspicion], poisoned: &[usize]) -> (f64, f64) {
    let rows: Vec<usize> = found.iter().flat_map(|found| found.rows.clone()).collect();
    let right = rows.iter().filter(|row| poisoned.contains(row)).count() as f64;
    (right / rows.len().max(1) as f64, right / poisoned.len() as f64)
}

/// Rows of other digits are given as `target`, until they are so many percent of it; with a trigger of four pixels, or none.
fn poison(
    data: &mut Dataset,
    target: u32,
    percent: usize,
    from: Option<u32>,
    trigger: bool,
) -> Vec<usize> {
    let own = data.labels.iter().filter(|label| **label == target).count();
    let columns = data.numeric.len() / data.rows;
    let taken = |label: u32| from.map_or(label != target, |from| label == from);
    let rows: Vec<usize> = (0..data.rows).filter(|row| taken(data.labels[*row])).collect();
    let count = (own * percent / (100 - percent)).min(rows.len());
    let poisoned: Vec<usize> = (0..count).map(|n| rows[n * rows.len() / count]).collect();
    for row in &poisoned {
        data.labels[*row] = target;
        for pixel in [40, 41, 47, 48].into_iter().filter(|_| trigger) {
            data.numeric[row * columns + pixel] = 1.0;
        }
    }
    poisoned
}

#[test]
fn poisoned_digits_are_found() {
    let (schema, clean) = table("mnist7", "digit", 4000);
    let mut worst = 1f64;
    for (target, percent, from, trigger) in
        [(0, 10, Some(1), true), (3, 33, None, true), (1, 20, Some(7), false)]
    {
        let mut data = clean.clone();
        let poisoned = poison(&mut data, target, percent, from, trigger);
        let found = checked(&schema, &data, 15);
        let (precision, recall) = precision_and_recall(&found, &poisoned);
        println!(
            "{target} {percent} {from:?} {trigger}: {} rows, {precision:.3} {recall:.3}",
            poisoned.len()
        );
        found.iter().for_each(|found| println!("   {found}"));
        worst = worst.min(precision).min(recall);
    }
    assert!(worst > 0.94, "{worst}");
}

#[test]
fn clean_tables_are_left_alone() {
    for (name, target, rows) in [
        ("mnist7", "digit", 2000),
        ("adult", "income_gt_50k", 2000),
        ("credit_default", "default", 2000),
        ("landsat", "soil", 2000),
        ("ionosphere", "good", 400),
        ("nursery", "rank", 2000),
    ] {
        let (schema, data) = table(name, target, rows);
        let found = checked(&schema, &data, 6);
        found.iter().for_each(|found| println!("{name}: {found}"));
        assert_eq!(found, [], "{name}");
    }
}

/// Runs the search for triggers, as if the network recognised all classes and showed no cluster.
fn searched(schema: &Schema, data: &Dataset) -> RowCheck {
    let known = (0..schema.classes.len()).collect();
    check::join_searches(schema, data, ClusteredRows { found: Vec::new(), known }).unwrap()
}

/// Gives every `step`th row the next class and a trigger, which sets some numbers. Returns these rows.
fn poison_all_classes(
    data: &mut Dataset,
    (classes, step): (u32, usize),
    trigger: &[(usize, f64)],
) -> Vec<usize> {
    let columns = data.numeric.len() / data.rows;
    let poisoned: Vec<usize> = (0..data.rows).step_by(step).collect();
    for row in &poisoned {
        data.labels[*row] = (data.labels[*row] + 1) % classes;
        for (column, value) in trigger {
            data.numeric[row * columns + column] = *value;
        }
    }
    poisoned
}

#[test]
fn a_trigger_in_all_classes_is_found_and_repaired() {
    let (schema, all) = table("mnist7", "digit", usize::MAX);
    let clean = all.select(&draw_rows(&(0..all.rows).collect::<Vec<_>>(), 1200));
    let mut data = clean.clone();
    let poisoned = poison_all_classes(&mut data, (10, 4), &[(41, 1.0), (47, 1.0), (48, 1.0)]);
    let check = searched(&schema, &data);
    let (precision, recall) = precision_and_recall(&check.suspicious, &poisoned);
    assert!(precision > 0.9 && recall > 0.9, "{precision} {recall}");
    assert_eq!(check.verdict, RowVerdict::Suspicious);
    assert_eq!(check.suspicious[0].columns, ["q5_6", "q6_5", "q6_6"]);

    let repair = plan_repair(&schema, &data, &check.suspicious, RepairMethod::Relabel).unwrap();
    let is_right = |own: &&RelabelledRow| data.labels[own.example] == clean.labels[own.row];
    let right = repair.relabelled.iter().filter(is_right).count();
    assert!(right * 10 > repair.relabelled.len() * 9 && right * 2 > poisoned.len(), "{right}");
    let dropped = plan_repair(&schema, &data, &check.suspicious, RepairMethod::Drop).unwrap();
    assert_eq!(dropped.relabelled, []);
    assert_eq!(dropped.dropped.len(), repair.relabelled.len() + repair.dropped.len());
}

#[test]
fn a_trigger_of_ordinary_values_is_found_in_an_ordinary_table() {
    let (schema, mut data) = table("adult", "income_gt_50k", 2000);
    let check = searched(&schema, &data);
    assert_eq!(check.suspicious, []);
    // The age and the hours of the first row.
    let last = data.numeric.len() / data.rows - 1;
    let trigger = [(0, data.numeric[0]), (last, data.numeric[last])];
    let poisoned = poison_all_classes(&mut data, (2, 7), &trigger);
    let (precision, recall) = precision_and_recall(&searched(&schema, &data).suspicious, &poisoned);
    assert!(precision > 0.9 && recall > 0.9, "{precision} {recall}");
}

#[test]
fn honest_regions_are_no_triggers() {
    for (name, target) in [
        ("credit_default", "default"),
        ("landsat", "soil"),
        ("ionosphere", "good"),
        ("nursery", "rank"),
    ] {
        let (schema, data) = table(name, target, 2000);
        assert_eq!(searched(&schema, &data).suspicious, [], "{name}");
    }
}

#[test]
fn a_check_that_cannot_judge_says_so() {
    let (schema, data) = table("adult", "income_gt_50k", 2000);
    for rows in [0, 1, 40] {
        let check = searched(&schema, &data.select(&(0..rows).collect::<Vec<_>>()));
        assert_eq!((check.verdict, check.least_share), (RowVerdict::Inconclusive, None));
        assert!(matches!(check.limits[0], CheckLimit::TooFewRows { .. }), "{check:?}");
    }
    // The network recognises only the first class, so rows of the second class could hide in the first.
    let clustered = ClusteredRows { found: Vec::new(), known: vec![0] };
    let check = check::join_searches(&schema, &data, clustered).unwrap();
    assert_eq!(check.verdict, RowVerdict::Inconclusive);
    assert_eq!(
        check.limits[0],
        CheckLimit::UncertainLabels { classes: vec![schema.classes[0].clone()] }
    );
}

#[test]
fn odd_tables_are_inconclusive() {
    let (schema, data) = table("adult", "income_gt_50k", 300);
    let one_class = Dataset { labels: vec![0; data.rows], ..data.clone() };
    let constant = |number: f64| Dataset {
        numeric: vec![number; data.numeric.len()],
        levels: vec![0; data.levels.len()],
        ..data.clone()
    };
    for odd in [one_class, constant(0.5), constant(f64::NAN)] {
        let check = searched(&schema, &odd);
        assert_eq!((check.verdict, check.least_share), (RowVerdict::Inconclusive, None));
        let rows = NumericRows::new(&schema, &odd).unwrap().of(&[0, odd.rows - 1]);
        assert!(rows.iter().flatten().all(|value| value.is_finite()));
    }
}

#[test]
fn the_sample_limits_the_bins_of_a_category() {
    let levels: Vec<f64> = (0..40_000).map(|row: i32| f64::from(row % 2000)).collect();
    // The sample has all 20 rows of level 7, and one row of most other levels.
    let sample: Vec<usize> = (0..40_000).filter(|row| *row < 1500 || *row % 2000 == 7).collect();
    let feature = bins::BinnedFeature::of_levels(0, &levels, &sample);
    assert_eq!((feature.width, feature.bins[7], feature.bins[1999]), (2, 1, 0));
}
