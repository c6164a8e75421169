//! The linear model on binned columns, and the selection of features after a pre-training.

use quorate_models::vertical::fit::held_out;
use quorate_models::vertical::plaintext_reference::JoinedRows;
use quorate_protocols::fedv::linear::{PartyFeatures, Targets};
use quorate_protocols::workload::{AdditiveModel, VerticalModel, VerticalSpec, Workload};
use quorate_simulation::vertical::trees::TreePlan;

use super::{NOISE, read, spec};

#[test]
fn bins_lift_the_linear_model_on_credit_default() {
    let table = read("credit_default.csv.gz");
    let area = |bins| {
        let model = VerticalModel::Additive(AdditiveModel { bins, ..AdditiveModel::default() });
        let spec = spec(&table, "credit_default.csv.gz", "default", model, 2);
        let spec =
            VerticalSpec { epochs: 5, batch: 512, learning_rate: 0.5, momentum: 0.5, ..spec };
        Workload::Vertical(spec.clone()).check().unwrap();
        held_out(&table, &spec, 0, 1).unwrap().0
    };
    let (plain, binned) = (area(0), area(10));
    assert!(
        binned > 0.76 && binned > plain + 0.025,
        "AUC {plain} without bins, {binned} with them"
    );
}

#[test]
fn selection_under_label_noise_keeps_the_useful_columns_and_drops_most_others() {
    const ROWS: u32 = 20_000;
    let plan = TreePlan::generate(1, (3, 10), ROWS);
    let features = |columns: &Vec<(bool, Vec<f32>)>| {
        let values = (0..ROWS as usize)
            .flat_map(|row| columns.iter().map(move |(_, own)| 1.7 * f64::from(own[row])));
        PartyFeatures::new(columns.len(), values)
    };
    let blocks: Vec<PartyFeatures> = plan.columns.iter().map(features).collect();
    // Only the first column of each party matters.
    let class =
        |row: usize| u32::from(plan.columns.iter().map(|own| own[0].1[row]).sum::<f32>() > 0.0);
    let targets = Targets::Classes((0..ROWS as usize).map(class).collect());
    let spec = VerticalSpec {
        model: VerticalModel::Additive(AdditiveModel {
            select_after: 39,
            ..AdditiveModel::default()
        }),
        selection: 2.0,
        epochs: 3,
        batch: 512,
        learning_rate: 0.05,
        momentum: 0.5,
        labels: NOISE,
        ..plan.spec()
    };
    let trained: Vec<u32> = (0..ROWS).collect();
    let models = JoinedRows { spec: &spec, blocks: &blocks, targets: &targets, trained: &trained }
        .simulate(1)
        .unwrap();
    let kept: Vec<Vec<usize>> = models.iter().map(|model| model.kept(&spec)).collect();
    assert!(kept.iter().all(|own| own.first() == Some(&0)), "{kept:?}");
    assert!(kept.iter().map(Vec::len).sum::<usize>() <= 9, "{kept:?}");
    for (model, kept) in models.iter().zip(&kept) {
        assert!(
            model
                .fixed()
                .iter()
                .enumerate()
                .all(|(feature, weight)| kept.contains(&feature) || *weight == 0)
        );
    }
}
