//! Training under every fault equals plain training on the joined rows.

use std::collections::BTreeSet;

use quorate_protocols::fedv::linear::{label_sensitivity, label_sigma};
use quorate_protocols::fedv::messages::BatchPurpose;
use quorate_protocols::fedv::{ScoreExposure, label_charge, spec};
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::policy::OWNER_DELTA;
use quorate_protocols::rejection::{Code, Culprit};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::{Name, decode, encode};
use quorate_protocols::workload::{LabelPrivacy, VerticalModel, VerticalSpec, Workload};
use quorate_simulation::vertical::{
    FaultRates, RunPlan, job, outcome_without, refusal_of_other_rows, refusal_of_rotated_keys,
    refusals_of_other_keys, run, takes_gradient,
};

fn plan(model: VerticalModel, classes: usize, features: &[usize]) -> RunPlan {
    RunPlan {
        model,
        classes,
        features: features.to_vec(),
        rows: (50, 7),
        epochs: 3,
        batch: 16,
        authorities: 2,
        labels: LabelPrivacy::Visible,
        static_features: false,
        lone_changes: true,
        given: None,
        selection: 0.0,
        faults: FaultRates::NONE,
    }
}

const NOISE: LabelPrivacy = LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 };

/// Every model, with 2, 3 and 5 passive parties: weights and scores are those of plain training on the
/// joined rows, to the bit, with label noise and without.
#[test]
fn training_equals_the_plain_twin_to_the_bit() {
    let cases = [
        (VerticalModel::Linear, 0, vec![2, 3, 4]),
        (VerticalModel::Logistic { taylor: false }, 2, vec![1, 4, 2, 3]),
        (VerticalModel::Logistic { taylor: true }, 2, vec![0, 2, 2]),
        (VerticalModel::Logistic { taylor: false }, 3, vec![2, 1, 3]),
        (VerticalModel::Svm, 2, vec![3, 1, 2, 3, 4, 1]),
        (VerticalModel::Svm, 4, vec![1, 2, 2]),
    ];
    for (seed, (model, classes, features)) in (0u64..).zip(cases) {
        for labels in [LabelPrivacy::Visible, NOISE] {
            let plan = RunPlan { labels, ..plan(model, classes, &features) };
            let report = run(seed, plan.clone());
            assert_eq!(report.outcome, Outcome::Done, "{plan:?}");
            assert_eq!(report.weights, report.twin, "{plan:?}");
            assert_eq!(report.scores.0, report.scores.1, "{plan:?}");
            let outputs = if classes > 2 { classes } else { 1 };
            assert_eq!(report.scores.0.len(), 7 * outputs);
            // 50 rows are three batches of 16 in each epoch, 7 rows are one more.
            assert_eq!(report.epochs, [0, 1, 2].map(|epoch| (epoch, features.len(), 3)));
            assert_eq!((report.opened, report.burned), (10, 0));
        }
    }
}

/// Under loss, repetition, reordering, crashes and absent parties: still the twin's weights; no batch
/// under two labels, no request answered twice (asserted in the run).
#[test]
fn faults_change_nothing_but_the_time() {
    let count = std::env::var("QUORATE_VERTICAL_SEEDS").map_or(12, |text| text.parse().unwrap());
    let (mut burned, mut short, mut done) = (0, 0, 0);
    for seed in 0..count {
        let labels = if seed % 2 == 0 { NOISE } else { LabelPrivacy::Visible };
        let model = VerticalModel::Logistic { taylor: seed % 3 == 0 };
        let base = plan(model, 2, &[1, 2, 3, 1]);
        let report = run(seed, RunPlan { labels, faults: FaultRates::ALL, ..base });
        assert_eq!(report.weights, report.twin, "seed {seed}");
        burned += report.burned;
        short += u32::from(report.epochs.iter().any(|(_, parties, _)| *parties < 4));
        match report.outcome {
            Outcome::Done => {
                done += 1;
                assert_eq!(report.scores.0, report.scores.1, "seed {seed}");
            }
            Outcome::Failed(rejection) => {
                assert_eq!(rejection.code, Code::BelowFloor, "seed {seed}")
            }
            Outcome::Cancelled => panic!("seed {seed}"),
        }
    }
    // The faults are there at all: batches were repeated, epochs ran without a party.
    assert!(burned > 0 && short > 0 && done > count / 3, "{burned} {short} {done}");
}

/// Without lone changes a job waits for who is missing: with three passive parties all its epochs are over
/// the same ones.
#[test]
fn epochs_do_not_differ_in_a_lone_party() {
    let base = RunPlan { lone_changes: false, ..plan(VerticalModel::Svm, 2, &[1, 2, 2, 2]) };
    let mut burned = 0;
    for seed in 0..6 {
        let report = run(seed, RunPlan { faults: FaultRates::ALL, ..base.clone() });
        assert_eq!(report.weights, report.twin, "seed {seed}");
        let parties: BTreeSet<usize> = report.epochs.iter().map(|epoch| epoch.1).collect();
        assert!(parties.len() <= 1, "seed {seed}: {:?}", report.epochs);
        burned += report.burned;
    }
    assert!(burned > 0);
}

/// Sums over rosters whose combinations would single out fewer than k_min + c parties are refused.
#[test]
fn combinations_of_epochs_show_no_lone_party() {
    let base = plan(VerticalModel::Svm, 2, &[1, 1, 1, 1, 1, 1, 1]);
    let (manifest, parties) = job(1, RunPlan { lone_changes: false, ..base.clone() });
    let roster = |members: &[usize]| -> Vec<_> {
        [0].iter().chain(members).map(|i: &usize| parties[*i].clone()).collect()
    };
    let pair = |rosters: &[&[usize]]| {
        rosters
            .iter()
            .try_fold(ScoreExposure::default(), |shown, own| shown.with(&manifest, &roster(own)))
    };
    // The same again; two more; two others; two of four and the other two.
    for allowed in [
        &[&[1, 2][..], &[1, 2]][..],
        &[&[1, 2], &[1, 2, 3, 4]],
        &[&[1, 2], &[3, 4]],
        &[&[1, 2, 3, 4], &[1, 2], &[3, 4, 5, 6], &[1, 2, 5, 6]],
    ] {
        assert!(pair(allowed).is_ok(), "{allowed:?}");
    }
    // One more; one less; one exchanged. Of the last three no two differ in a lone party, and together
    // they show each one.
    for refused in [
        &[&[1, 2][..], &[1, 2, 3]][..],
        &[&[1, 2, 3], &[1, 2]],
        &[&[1, 2], &[1, 3]],
        &[&[1, 2, 3, 4], &[1, 2], &[3, 4, 5, 6], &[1, 3, 5, 6]],
        &[&[1, 2], &[1, 2, 3, 4], &[1, 3]],
    ] {
        let rejection = pair(refused).unwrap_err();
        assert_eq!(rejection.code, Code::BelowFloor, "{refused:?}");
        assert_eq!(rejection.culprits, [Culprit::Aggregator]);
    }
    let (manifest, _) = job(1, base);
    let lone = ScoreExposure::default().with(&manifest, &roster(&[1, 2])).unwrap();
    assert!(lone.with(&manifest, &roster(&[1, 2, 3])).is_ok());
}

/// Parties without columns hide nobody: the sets that sums tell of count those that have some.
#[test]
fn parties_without_columns_hide_nobody() {
    let base = plan(VerticalModel::Svm, 2, &[1, 1, 1, 1, 1]);
    let (manifest, parties) = job(1, RunPlan { lone_changes: false, ..base.clone() });
    let roster = |members: &[usize]| -> Vec<_> {
        [0].iter().chain(members).map(|i: &usize| parties[*i].clone()).collect()
    };
    let names = |members: &[usize]| -> BTreeSet<Name> {
        members.iter().map(|i| parties[*i].party.clone()).collect()
    };
    let all = ScoreExposure::default().with(&manifest, &roster(&[1, 2, 3, 4])).unwrap();
    // All four were in, 2 has no columns left: three stand behind the scores.
    assert_eq!(all.check_columns(&manifest, &names(&[1, 3, 4])), Ok(()));
    // One alone; nobody at all, whose scores are zero.
    let rejection = all.check_columns(&manifest, &names(&[3])).unwrap_err();
    assert_eq!((rejection.code, rejection.culprits), (Code::BelowFloor, Vec::new()));
    assert_eq!(all.check_columns(&manifest, &names(&[])), Ok(()));
    // Then an epoch, or the rows to be scored, over 1 and 2 alone, or over the two others: what differs is 1.
    for later in [&[1, 2][..], &[3, 4]] {
        let shown = all.with(&manifest, &roster(later)).unwrap();
        assert!(shown.check_columns(&manifest, &names(&[1, 3, 4])).is_err(), "{later:?}");
        assert_eq!(shown.check_columns(&manifest, &names(&[1, 2, 3, 4])), Ok(()));
    }
    let (manifest, _) = job(1, base);
    assert_eq!(all.check_columns(&manifest, &names(&[3])), Ok(()));
}

/// Features that were sent once give the same weights, with and without faults.
#[test]
fn stored_features_train_the_same_model() {
    let base = plan(VerticalModel::Logistic { taylor: false }, 3, &[2, 1, 3]);
    for (seed, faults) in
        [(1, FaultRates::NONE), (2, FaultRates::ALL), (3, FaultRates::ALL), (4, FaultRates::ALL)]
    {
        let plan = RunPlan { static_features: true, labels: NOISE, faults, ..base.clone() };
        let report = run(seed, plan);
        assert_eq!(report.weights, report.twin, "seed {seed}");
        if seed == 1 {
            assert_eq!(report.outcome, Outcome::Done);
            assert_eq!(report.scores.0, report.scores.1);
            assert_eq!((report.opened, report.burned), (10, 0));
        }
    }
}

/// What is sealed and covered for others is for keys that authorities certified, not for those that an
/// aggregator makes up.
#[test]
fn parties_check_whose_keys_they_use() {
    for rejection in refusals_of_other_keys(1, plan(VerticalModel::Svm, 2, &[2, 1, 3])) {
        assert_eq!(rejection.code, Code::BadRoster, "{rejection}");
        assert_eq!(rejection.culprits, [Culprit::Aggregator]);
        assert!(rejection.detail.contains("certified"), "{rejection}");
    }
}

/// Stored features serve the whole job: their owner does not come back to it with other keys, and does with
/// those it had.
#[test]
fn stored_features_bind_a_party_to_its_keys() {
    let base = plan(VerticalModel::Svm, 2, &[2, 1, 3]);
    let rejection = refusal_of_rotated_keys(1, RunPlan { static_features: true, ..base });
    assert_eq!(rejection.code, Code::LabelUsed, "{rejection}");
}

/// A feature that explains nothing is dropped and sent no more; the weights stay the twin's.
#[test]
fn feature_selection_drops_columns() {
    let base = plan(VerticalModel::Logistic { taylor: false }, 2, &[2, 4, 4]);
    let report = run(3, RunPlan { epochs: 20, rows: (64, 4), selection: 0.06, ..base });
    assert_eq!(report.weights, report.twin);
    let kept: usize = report.kept.iter().sum();
    assert!((1..10).contains(&kept), "{:?}", report.kept);
}

/// However strong the selection, every passive party keeps a column behind the scores.
#[test]
fn feature_selection_leaves_no_party_alone_behind_a_score() {
    let base = plan(VerticalModel::Logistic { taylor: false }, 2, &[2, 4, 4]);
    let strong = RunPlan { epochs: 40, rows: (64, 4), selection: 0.2, ..base };
    let report = run(3, RunPlan { lone_changes: false, ..strong.clone() });
    assert_eq!(report.outcome, Outcome::Done);
    assert!(report.kept.iter().skip(1).all(|kept| *kept > 0), "{:?}", report.kept);
    assert_eq!(report.weights, report.twin);
    // If lone scores are allowed, a party drops all its columns.
    let report = run(3, strong);
    assert_eq!(report.outcome, Outcome::Done);
    assert!(report.kept.iter().skip(1).filter(|kept| **kept > 0).count() < 2, "{:?}", report.kept);
}

/// A label holder cannot give one party other rows to train on: a batch would then mix rows, and
/// differences of such sums show one party's part.
#[test]
fn the_rows_to_train_on_are_bound_for_the_job() {
    let rejection = refusal_of_other_rows(5, plan(VerticalModel::Svm, 2, &[1, 2, 2]));
    assert_eq!(rejection.code, Code::Malformed);
    assert_eq!(rejection.culprits, [Culprit::Party(Name::new("party-0").unwrap())]);
}

/// Otherwise the label holder could choose the weights behind scores that have no noise, after the party has checked them.
#[test]
fn no_gradient_moves_the_weights_between_final_scores() {
    let base = plan(VerticalModel::Svm, 2, &[1, 2, 2]);
    assert!(takes_gradient(1, base.clone(), BatchPurpose::Train));
    assert!(!takes_gradient(1, base, BatchPurpose::Score));
}

/// Every authority and the label holder charge the whole job once; visible labels cost nothing.
#[test]
fn label_noise_is_charged_once_by_who_releases_and_who_owns() {
    let base = plan(VerticalModel::Svm, 2, &[1, 2, 2]);
    assert_eq!(run(1, base.clone()).charges, BTreeSet::new());
    for (seed, faults) in [(1, FaultRates::NONE), (2, FaultRates::ALL)] {
        let report = run(seed, RunPlan { labels: NOISE, faults, ..base.clone() });
        let by: Vec<(&str, u32)> =
            report.charges.iter().map(|(by, _, round)| (by.as_str(), *round)).collect();
        assert_eq!(by, [("authority-0", 0), ("authority-1", 0), ("party-0", 0)], "seed {seed}");
    }
}

/// The charge of a whole job is what its epochs cost together: each has every label in one batch.
#[test]
fn a_job_costs_what_its_epochs_cost() {
    for epochs in [1, 7, 200] {
        let (manifest, _) =
            job(1, RunPlan { labels: NOISE, epochs, ..plan(VerticalModel::Svm, 2, &[1, 1, 1]) });
        let spec = spec(&manifest).unwrap();
        let charge = label_charge(&manifest).unwrap();
        let multiplier = label_sigma(spec).unwrap() / label_sensitivity(spec);
        let rho = f64::from(epochs) / (2.0 * multiplier * multiplier);
        assert!((charge.noise.rho() as f64 / 2f64.powi(40) / rho - 1.0).abs() < 1e-6);
        assert!((charge.noise.epsilon_of(1) - 4.0).abs() < 1e-6);
        assert_eq!(charge.noise.data_set.as_str(), "labels.party-0");
    }
}

#[test]
fn a_job_fits_a_budget_of_exactly_its_epsilon() {
    for epsilon in [0.01, 0.1, 0.5, 1.0, 2.0, 3.0, 4.0, 8.0, 10.0] {
        let labels = LabelPrivacy::Noise { epsilon, delta: OWNER_DELTA };
        let (manifest, _) = job(1, RunPlan { labels, ..plan(VerticalModel::Svm, 2, &[1, 1, 1]) });
        let cost = label_charge(&manifest).unwrap().noise.epsilon_of(1);
        assert!(cost <= epsilon && cost > epsilon - 1e-8, "{cost} instead of {epsilon}");
    }
}

#[test]
fn a_job_file_has_the_defaults_of_flags() {
    let (manifest, _) = job(1, plan(VerticalModel::Svm, 2, &[1, 1, 1]));
    let read = |keys: &str| {
        let mut table = toml::Table::try_from(spec(&manifest).unwrap()).unwrap();
        table.remove("labels");
        table.remove("static_features");
        table.extend(keys.parse::<toml::Table>().unwrap());
        table.try_into::<VerticalSpec>().unwrap()
    };
    assert_eq!(read("").labels, LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-6 });
    assert!(read("epochs = 2").static_features);
    for keys in ["epochs = 1", "epochs = 0", "selection = 0.02", "static_features = false"] {
        assert!(!read(keys).static_features, "{keys}");
    }
    for written in [read(""), read("static_features = false")] {
        assert_eq!(decode::<VerticalSpec>(&encode(&written)).unwrap(), written);
    }
}

/// Noise that no sampler draws is refused with the manifest, not in the middle of the job.
#[test]
fn label_noise_that_cannot_be_drawn_is_refused_at_once() {
    let wide = LabelPrivacy::Noise { epsilon: 1e-3, delta: 1e-12 };
    let (mut manifest, _) = job(1, plan(VerticalModel::Linear, 0, &[1, 1, 1]));
    assert_eq!(manifest.check(), Ok(()));
    let Workload::Vertical(spec) = &mut manifest.workload else { panic!("a vertical job") };
    (spec.labels, spec.epochs) = (wide, 10_000);
    let rejection = manifest.check().unwrap_err();
    assert_eq!(rejection.code, Code::BadManifest);
    assert!(rejection.detail.contains("raise epsilon"), "{rejection}");
    let Workload::Vertical(spec) = &mut manifest.workload else { panic!("a vertical job") };
    spec.labels = NOISE;
    assert_eq!(manifest.check(), Ok(()));
}

/// Minimums take label noise for noise, and the account of labels for a data set.
#[test]
fn minima_count_label_noise() {
    let base = plan(VerticalModel::Svm, 2, &[1, 1, 1]);
    let (visible, _) = job(1, base.clone());
    let (noised, _) = job(1, RunPlan { labels: NOISE, ..base });
    let noise = AcceptanceMinimums { require_noise: true, ..AcceptanceMinimums::default() };
    assert_eq!(noise.check(&noised), Ok(()));
    assert_eq!(noise.check(&visible).unwrap_err().code, Code::BelowMinima);
    let of = |names: &[&str]| AcceptanceMinimums {
        data_sets: names.iter().map(|name| Name::new(name).unwrap()).collect(),
        ..noise.clone()
    };
    assert_eq!(of(&["rows", "labels.party-0"]).check(&noised), Ok(()));
    let rejection = of(&["rows"]).check(&noised).unwrap_err();
    assert!(rejection.detail.contains("labels.party-0"), "{rejection}");
}

/// A job ends at once, with the leaver's name and reason, when it cannot go on without it; otherwise it is
/// finished without it.
#[test]
fn a_job_ends_at_once_without_whom_it_needs() {
    let base = plan(VerticalModel::Svm, 2, &[1, 2, 2, 2]);
    let ends = |seed, plan: &RunPlan, leaving: &[(usize, u64, Code)]| {
        let (outcome, status, took) = outcome_without(seed, plan.clone(), leaving);
        let left = status.left.iter().map(|(party, code)| (party.to_string(), *code)).collect();
        (outcome, left, took)
    };
    for (seed, opened) in (0u64..).zip([0, 0, 0, 1, 2, 4, 5]) {
        // One of three passive parties: epochs may differ in one.
        let left = vec![("party-2".to_owned(), Code::DataUnfit)];
        let (outcome, gone, _) = ends(seed, &base, &[(2, opened, Code::DataUnfit)]);
        assert_eq!((outcome, &gone), (Outcome::Done, &left), "seed {seed}");
        // The label holder; two of three; one of three where epochs may not differ in one.
        let lone = RunPlan { lone_changes: opened == 0, ..base.clone() };
        for (plan, leaving) in [
            (&base, vec![(0, opened, Code::BudgetSpent)]),
            (&base, vec![(1, opened, Code::DataUnfit), (3, opened, Code::DataUnfit)]),
            (&lone, vec![(1, opened.max(1), Code::DataUnfit)]),
        ] {
            if plan.lone_changes && leaving.len() == 1 && leaving[0].0 == 1 {
                continue;
            }
            let (outcome, gone, took) = ends(seed, plan, &leaving);
            let Outcome::Failed(rejection) = outcome else { panic!("{outcome:?}") };
            assert_eq!(rejection.code, leaving[0].2.redacted(), "seed {seed}: {rejection}");
            for (party, _, code) in &leaving {
                let said = format!("party-{party} left: {}", code.redacted().reason());
                assert!(rejection.detail.contains(&said), "{rejection}");
            }
            assert_eq!(gone.len(), leaving.len());
            // Nobody was waited for.
            assert!(took < 2_000, "seed {seed}: {took} ms");
        }
    }
}
