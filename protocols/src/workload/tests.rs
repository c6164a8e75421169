//! States that follow from sums, and what workloads say of their rounds.

use super::train::glorot;
use super::*;
use crate::payload::{OpenedSum, PayloadKind};

const CODE: FixedPoint = FixedPoint { frac_bits: 24, clip: 64.0 };
const JOB: Hash = Hash([7; 32]);

fn workload(model: ModelSpec) -> Workload {
    let numeric = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let category = ColumnKind::Category { levels: vec!["a".into(), "<b>, \"c\"".into()] };
    Workload::Train(TrainSpec {
        schema: Schema {
            columns: vec![
                Column { name: "x".into(), kind: numeric },
                Column { name: "y".into(), kind: category },
            ],
            target: "t".into(),
            classes: vec!["0".into(), "1".into()],
        },
        model,
        rounds: 3,
        local: LocalSpec { epochs: 1, batch: 0, learning_rate: 1.0, prox_mu: 0.0 },
        steps: None,
        max_rows: 1000,
        seed: 9,
    })
}

fn logistic() -> Workload {
    workload(ModelSpec::Logistic { l2: 1e-3 })
}

fn moments() -> OpenedSum {
    // q = -3, 1, 1, 5 in units of 2^-19.
    OpenedSum { rows: 4, body: vec![4, 36] }
}

#[test]
fn rounds_purposes_and_payloads_follow_the_workload() {
    let job = logistic();
    assert_eq!(job.check(), Ok(()));
    assert_eq!(job.rounds(), 4);
    assert_eq!(job.purpose(0), Some(Purpose::Moments));
    assert_eq!(job.purpose(3), Some(Purpose::Train));
    assert_eq!(job.purpose(4), None);
    assert_eq!(job.payload(4), None);
    assert_eq!(job.payload(0).unwrap().kind, PayloadKind::Moments { columns: 1 });
    // 1 numeric + 2 levels + other + bias.
    assert_eq!(job.payload(1).unwrap().kind, PayloadKind::Weights { params: 5 });
    assert_eq!(job.payload(1).unwrap().dim(), 11);
    let sum = Workload::Sum { dim: 7, rounds: 2, max_abs: 5 };
    assert_eq!(sum.purpose(1), Some(Purpose::Sum));
    assert_eq!(sum.payload(2), None);
}

#[test]
fn the_manifest_form_round_trips() {
    for job in [logistic(), Workload::Sum { dim: 7, rounds: 2, max_abs: 5 }] {
        let bytes = postcard::to_vec(&job).unwrap();
        assert_eq!(postcard::from_bytes::<Workload>(&bytes).unwrap(), job);
    }
}

#[test]
fn bad_settings_are_refused_by_name() {
    type Spoil = fn(&mut TrainSpec);
    let cases: [(Spoil, &str); 9] = [
        (|s| s.rounds = 0, "rounds"),
        (|s| s.local.learning_rate = f64::NAN, "learning_rate"),
        (|s| s.local.prox_mu = -1.0, "prox_mu"),
        (|s| s.schema.classes.truncate(1), "classes"),
        (|s| s.schema.target = "x".into(), "column \"x\""),
        (|s| s.schema.columns[0].name = "a\nb".into(), "column"),
        (|s| s.model = ModelSpec::Mlp { hidden: 0, l2: 0.0 }, "hidden"),
        (|s| s.model = ModelSpec::Logistic { l2: f64::INFINITY }, "l2"),
        (|s| s.max_rows = 0, "max_rows"),
    ];
    for (spoil, name) in cases {
        let Workload::Train(mut spec) = logistic() else { unreachable!() };
        spoil(&mut spec);
        let error = Workload::Train(spec).check().unwrap_err().to_string();
        assert!(error.contains(name), "{error}");
    }
    assert!(matches!(
        Workload::Sum { dim: 1 << 40, rounds: 1, max_abs: 1 }.check(),
        Err(WorkloadError::Bounds { what: "dim", .. })
    ));
}

#[test]
fn moments_of_a_billion_rows_come_from_short_squares() {
    // Half of the rows are at each end of the first column's range. The second column is constant.
    let (rows, q) = (1i64 << 30, 12_345);
    let sum =
        OpenedSum { rows: 1 << 30, body: vec![0, rows * q, rows << 26, (rows >> 12) * q * q - 3] };
    let found = MomentTable::from_job_sum(&sum, 1 << 29).unwrap().columns;
    assert_eq!((found[0].mean, found[0].std), (0, 1 << TABLE_BITS));
    assert_eq!((found[1].mean, found[1].std), (q << 19, 0));
}

#[test]
fn moments_are_the_nearest_fixed_point_numbers() {
    let table = MomentTable::from_sum(&moments()).unwrap();
    // Mean 1, variance 36 / 4 - 1 = 8.
    let std = (8f64.sqrt() * f64::from(1 << 19)).round();
    assert_eq!(table.columns, [Moment { mean: 1 << 19, std: 1_482_910 }]);
    assert!((std - 1_482_910.0).abs() < 0.5);
    let constant = OpenedSum { rows: 4, body: vec![8, 16] };
    assert_eq!(MomentTable::from_sum(&constant).unwrap().columns[0].std, 0);
    for bad in [
        OpenedSum { rows: 0, body: vec![0, 1] },
        OpenedSum { rows: 4, body: vec![8, 15] },
        OpenedSum { rows: u64::MAX, body: vec![i64::MAX, i64::MAX] },
    ] {
        assert_eq!(MomentTable::from_sum(&bad), Err(ModelError::NotASum));
    }
    // The largest sums a 64-bit ring admits.
    let full = OpenedSum { rows: 1 << 24, body: vec![1 << 43, 1 << 62] };
    assert_eq!(MomentTable::from_sum(&full).unwrap().columns[0].mean, 1 << TABLE_BITS);
}

#[test]
fn a_late_joiner_needs_two_sums_only() {
    let job = logistic();
    let sums = [
        moments(),
        OpenedSum { rows: 2, body: vec![9, 1, 3, 5, -1, -3] },
        OpenedSum { rows: 4, body: vec![9, 6, 2, 10, -6, -2] },
    ];
    let mut state = ModelState::initial(&job, &CODE, &JOB);
    let mut hashes = vec![state.hash()];
    for (round, sum) in (0..).zip(&sums) {
        state = state.advance(&job, round, sum).unwrap();
        hashes.push(state.hash());
        assert_eq!(model_after(&job, &CODE, &JOB, round, &sums[0], sum).unwrap(), state);
    }
    // 6/4, 2/4, 10/4, -6/4, -2/4 with ties to even.
    assert_eq!(state.params, [2, 0, 2, -2, 0]);
    hashes.sort();
    hashes.dedup();
    assert_eq!(hashes.len(), 4);
}

#[test]
fn held_out_counts_come_with_weights_and_once_alone() {
    let Workload::Train(train) = logistic() else { unreachable!() };
    let spec = EvaluatedSpec { train, held_out_permille: 200 };
    let job = Workload::Evaluated(spec.clone());
    assert_eq!((job.check(), job.rounds(), job.needs_every_sum()), (Ok(()), 5, false));
    let purposes = [0, 1, 3, 4, 5].map(|round| job.purpose(round));
    let (moments_of, train_of) = (Some(Purpose::Moments), Some(Purpose::Train));
    assert_eq!(purposes, [moments_of, train_of, train_of, Some(Purpose::Evaluate), None]);
    let cells = 2 * SCORE_BINS;
    let lens = [0, 1, 3, 4].map(|round| job.payload(round).unwrap().body_len());
    assert_eq!(lens, [2, 7 + cells as u64, 7 + cells as u64, 1 + cells as u64]);

    // Counts change no model, and whoever comes late needs the moments and the last weights.
    let sum = |weights: &[i64]| {
        let body = weights.iter().copied().chain(vec![0; 1 + cells]).collect();
        OpenedSum { rows: 4, body }
    };
    let sums =
        [moments(), sum(&[9, 4, 4, 4, 4, 4]), sum(&[9, 8, 8, 8, 8, 8]), sum(&[9; 6]), sum(&[])];
    let mut state = ModelState::initial(&job, &CODE, &JOB);
    for (round, opened) in (0..).zip(&sums) {
        state = state.advance(&job, round, opened).unwrap();
        let last = &sums[usize::try_from(job.model_round(round)).unwrap()];
        assert_eq!(model_after(&job, &CODE, &JOB, round, &sums[0], last).unwrap(), state);
    }
    assert_eq!(state.params, [2; 5]);
    assert!(model_after(&job, &CODE, &JOB, 4, &sums[0], &sums[4]).is_err());

    for permille in [9, 501] {
        let spec = EvaluatedSpec { held_out_permille: permille, ..spec.clone() };
        let error = Workload::Evaluated(spec).check().unwrap_err();
        assert!(matches!(error, WorkloadError::Bounds { what: "held_out_permille", .. }));
    }
    let schema = spec.train.schema.clone();
    let train = TrainSpec::steps_for(schema, ModelSpec::LOGISTIC);
    let error = Workload::Evaluated(EvaluatedSpec { train, ..spec }).check();
    assert!(matches!(error, Err(WorkloadError::Excluded(_))));
}

#[test]
fn sums_of_another_round_are_refused() {
    let job = logistic();
    let initial = ModelState::initial(&job, &CODE, &JOB);
    let weights = OpenedSum { rows: 2, body: vec![0; 6] };
    assert_eq!(initial.advance(&job, 1, &weights), Err(ModelError::Round(1)));
    assert_eq!(initial.advance(&job, 4, &weights), Err(ModelError::Round(4)));
    let expected = ModelError::Length { expected: 2, got: 6 };
    assert_eq!(initial.advance(&job, 0, &weights), Err(expected));
    let none = OpenedSum { rows: 0, body: vec![1; 6] };
    let state = initial.advance(&job, 0, &moments()).unwrap();
    assert_eq!(state.advance(&job, 1, &none), Err(ModelError::NotASum));
}

/// One row more would make a difference that others see, if the job failed.
#[test]
fn a_job_without_rows_at_any_party_keeps_its_model() {
    let job = logistic();
    let initial = ModelState::initial(&job, &CODE, &JOB);
    let state = initial.advance(&job, 0, &OpenedSum { rows: 0, body: vec![0; 2] }).unwrap();
    assert_eq!(state.moments.as_ref().unwrap().columns, [Moment { mean: 0, std: 0 }]);
    assert_eq!(state.advance(&job, 1, &OpenedSum { rows: 0, body: vec![0; 6] }), Ok(state));
}

#[test]
fn hidden_layers_start_seeded_and_bounded() {
    let job = workload(ModelSpec::Mlp { hidden: 3, l2: 0.0 });
    let state = ModelState::initial(&job, &CODE, &JOB);
    assert_eq!(state.params.len(), 3 * 5 + 4);
    let bound = glorot(4 + 3, &CODE);
    assert!(state.params.iter().all(|value| value.abs() <= glorot(4, &CODE)));
    assert!(state.params[..15].iter().all(|value| value.abs() <= bound));
    assert_eq!((state.params[4], state.params[18]), (0, 0));
    assert!(state.params.iter().filter(|value| **value != 0).count() == 15);
    assert_eq!(state, ModelState::initial(&job, &CODE, &JOB));
}

fn grown(depth: u32) -> Workload {
    let Workload::Train(spec) = logistic() else { unreachable!() };
    let mut tree = TreeSpec::default_for(spec.schema);
    (tree.depth, tree.min_rows, tree.table.bins) = (depth, 3, 2);
    Workload::Tree(tree)
}

/// Columns x (2 bins) and y (2 levels, other), classes 0 and 1: y tells more, then x decides.
#[test]
fn a_tree_grows_from_its_counts_alone() {
    let job = grown(2);
    let sums = [
        vec![4, 3, 2, 3, /* y */ 6, 0, 0, 5, 0, 1],
        // Of y = a and y = b; x only, since y is used; the third node is too small.
        vec![4, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 5, 3, 0, 0, 0, 0, 0, 0, 0],
    ]
    .map(|body| OpenedSum { rows: 12, body });
    let initial = ModelState::initial(&job, &CODE, &JOB);
    assert_eq!(job.payload(0).unwrap().body_len(), 10);
    assert_eq!(job.payload(1).unwrap().body_len(), 30);
    let first = initial.advance(&job, 0, &sums[0]).unwrap();
    let Progress::Tree(tree) = &first.progress else { unreachable!() };
    assert_eq!((tree.nodes[0].split, &tree.frontier), (Some((1, 1)), &vec![1, 2]));
    assert_eq!(tree.nodes[0].counts, [6, 6]);
    assert_eq!([0, 1, 2].map(|y| tree.class(&[0, y])), [0, 1, 1]);
    assert_eq!(first.advance(&job, 0, &sums[0]), Err(ModelError::Round(0)));
    let mut body = sums[1].body.clone();
    body.extend([0; 10]);
    let second = OpenedSum { rows: 12, body };
    let last = first.advance(&job, 1, &second).unwrap();
    let Progress::Tree(tree) = &last.progress else { unreachable!() };
    // y = a is pure and stays a leaf; y = b is split by x.
    assert_eq!((tree.nodes[1].split, tree.nodes[2].split), (None, Some((0, 4))));
    assert_eq!([[0, 1], [1, 1], [0, 0], [1, 2]].map(|row| tree.class(&row)), [1, 0, 0, 1]);
    assert!(tree.frontier.is_empty());
    let hashes = [initial.hash(), first.hash(), last.hash()];
    assert!(hashes[0] != hashes[1] && hashes[1] != hashes[2]);
    let all = [sums[0].clone(), second];
    assert_eq!(model_after_all(&job, &CODE, &JOB, &all), Ok(last));
    let one = model_after(&job, &CODE, &JOB, 1, &all[0], &all[1]);
    assert_eq!(one, Err(ModelError::EverySum));
}

#[test]
fn trees_stop_at_their_bounds() {
    let Workload::Tree(mut spec) = grown(2) else { unreachable!() };
    spec.max_frontier = 1;
    let job = Workload::Tree(spec);
    let initial = ModelState::initial(&job, &CODE, &JOB);
    // Noise made some counts negative; the largest child alone goes on.
    let body = vec![1, -4, 9, 2, /* y */ 5, 0, 0, 6, -3, 2];
    let next = initial.advance(&job, 0, &OpenedSum { rows: 0, body }).unwrap();
    let Progress::Tree(tree) = &next.progress else { unreachable!() };
    assert_eq!(tree.nodes[0].split, Some((1, 1)));
    assert_eq!(tree.frontier, [2]);
    let none = OpenedSum { rows: 0, body: vec![-1; 10] };
    let next = initial.advance(&job, 0, &none).unwrap();
    let Progress::Tree(tree) = &next.progress else { unreachable!() };
    assert_eq!((tree.nodes.len(), tree.class(&[0, 0])), (1, 0));
    let short = OpenedSum { rows: 0, body: vec![0; 9] };
    assert!(matches!(initial.advance(&job, 0, &short), Err(ModelError::Length { .. })));
}

#[test]
fn a_step_needs_its_own_rotation_and_survives_an_empty_sum() {
    let Workload::Train(spec) = logistic() else { unreachable!() };
    let job = Workload::Train(TrainSpec::steps_for(spec.schema, ModelSpec::Svm { l2: 0.0 }));
    assert!(job.needs_every_sum());
    let initial = ModelState::initial(&job, &CODE, &JOB);
    let seeds = [
        initial.rotation_seed(0),
        initial.rotation_seed(1),
        ModelState::initial(&job, &CODE, &Hash([8; 32])).rotation_seed(0),
    ];
    assert!(seeds[0] != seeds[1] && seeds[0] != seeds[2]);
    assert_eq!(ModelState::initial(&logistic(), &CODE, &JOB).rotation_seed(0), None);
    // 5 parameters and the count: 8 coordinates.
    let empty = OpenedSum { rows: 0, body: vec![0; 8] };
    let next = initial.advance(&job, 0, &empty).unwrap();
    assert_eq!(next.params, [0; 5]);
    // Whatever is opened, no parameter leaves the code's range.
    let wild = OpenedSum { rows: 0, body: vec![i64::MAX, 0, 0, 0, 0, 0, 0, 0] };
    let next = initial.advance(&job, 0, &wild);
    assert!(next.is_err() || next.unwrap().params.iter().all(|w| w.abs() <= CODE.max_int()));
}
