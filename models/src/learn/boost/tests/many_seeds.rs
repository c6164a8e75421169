//! Checks under many draws of the servers' noise what tests of real jobs see under one seed.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::hash_parts;
use quorate_crypto::sum::Label;
use quorate_protocols::job::Manifest;
use quorate_protocols::sealed::{checked::PROTOCOL_ID, open_in_clear};
use quorate_protocols::wire::Name;

use super::blurred::{make_rows, make_trees, score_values};
use super::sealed::{score_rows, seal};
use super::*;
use crate::learn::metrics::{auc, average_precision};
use crate::rows::data::{real_label, real_value};

/// Trains sealed trees in the clear, with all the noise of real servers. Also returns the
/// validation that they open.
fn train_with_noise(spec: &BoostSpec, data: &Dataset, seed: u8) -> (ModelState, Vec<Evaluation>) {
    let keys = [1, 2, 3].map(|byte| Identity::from_bytes(&[byte; 64]));
    let (tenant, workload) = (Name::new("t").unwrap(), Workload::from(spec.clone()));
    let manifest =
        Manifest::plain(tenant, keys[0].verify_key(), Vec::new(), PROTOCOL_ID, workload.clone());
    let (mut state, mut kept, mut told) = (ModelState::of_job(&manifest), None, Vec::new());
    for round in 0..spec.rounds() {
        let body = Booster::contribution(&mut kept, spec, &state, data).unwrap();
        let sum = OpenedSum { rows: data.rows as u64, body };
        let label = Label(hash_parts("label", &[&[seed], &round.to_le_bytes()]).0);
        let opened =
            open_in_clear(&manifest, (round, label), (&state, &sum), keys.each_ref()).unwrap();
        told.extend(Evaluation::of_sum(&workload, &DEFAULT_CODE, round, &opened));
        let next = state.advance(&workload, round, &opened).unwrap();
        if next == state {
            break;
        }
        state = next;
    }
    (state, told)
}

/// Returns a `metric` of a model's scores for two classes.
fn measure(
    metric: fn(&[f64], &[bool]) -> f64,
    spec: &BoostSpec,
    state: &ModelState,
    data: &Dataset,
) -> f64 {
    let scores = Vec::from_iter(score_rows(spec, state, data).iter().map(|row| row[1]));
    metric(&scores, &Vec::from_iter(data.labels.iter().map(|label| *label == 1)))
}

fn check_few_trees(seeds: u8) {
    let classes = make_rows(1800, 2, |row| u32::from(row[0] > 0.7));
    let numbers = make_rows(3300, 1, |row| real_label(if row[0] > 0.85 { 0.85 } else { 0.44 }));
    let real = Some(RealTarget { offset: 0.0, scale_log2: 0 });
    for seed in 0..seeds {
        let spec = BoostSpec { trees: 4, ..make_trees(2, None) };
        let area = measure(auc, &spec, &train_with_noise(&spec, &classes, seed).0, &classes);
        assert!(area > 0.9, "seed {seed}: {area}");
        let spec = BoostSpec { trees: 4, ..make_trees(1, real) };
        let state = train_with_noise(&spec, &numbers, seed).0;
        let values = score_values(&spec, &state, &[&[0.95], &[0.4]]);
        assert!(values[0] > 0.55 && values[1] < 0.49, "seed {seed}: {values:?}");
    }
}

/// Returns the true and the reported RMSE under each seed, in deviations of the target.
fn measure_errors_of_amounts(edition: u8, seeds: u8) -> Vec<[f64; 2]> {
    let (plain, data) = amounts(&credit_table(), 6000);
    let spec = BoostSpec {
        trees: 100,
        depth: 3,
        learning_rate: 0.9,
        patience: 2,
        held_out_permille: 200,
        edition,
        ..plain.with_sealed_defaults()
    };
    let spec = seal(spec, 3);
    let scale = spec.real.unwrap().scale();
    let truth = Vec::from_iter(data.labels.iter().map(|label| scale * real_value(*label)));
    let rows = truth.len() as f64;
    let find_rmse = |guesses: Vec<f64>| {
        let squares = guesses.iter().zip(&truth).map(|(guess, value)| (guess - value).powi(2));
        (squares.sum::<f64>() / rows).sqrt()
    };
    let deviation = find_rmse(vec![truth.iter().sum::<f64>() / rows; truth.len()]);
    let of_seed = |seed| {
        let (state, told) = train_with_noise(&spec, &data, seed);
        let error = find_rmse(score_rows(&spec, &state, &data).concat());
        [error, told[0].trimmed_rmse.unwrap()].map(|error| error / deviation)
    };
    (0..seeds).map(of_seed).collect()
}

/// Counts the true and the reported errors that reach a `bound`.
fn count_high(errors: &[[f64; 2]], bound: f64) -> [usize; 2] {
    [0, 1].map(|kind| errors.iter().filter(|own| own[kind] >= bound).count())
}

fn check_gain_of_the_readme(seeds: u8) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
    let read = |bank, month| Table::read(&folder.join(format!("bank-{bank}-{month}.csv"))).unwrap();
    let hints = Hints { ignored: vec!["id".into(), "date".into()], ..Hints::default() };
    let schema = infer_schema(&read(1, "may"), "fraud", &hints).unwrap();
    let spec = seal(BoostSpec::default_for(schema).with_sealed_defaults(), 3);
    let load = |bank, month| {
        let table = read(bank, month);
        Dataset::of_job(&table, &spec.clone().into(), &Vec::from_iter(0..table.rows())).unwrap().0
    };
    let [may, june] = ["may", "june"].map(|month| [1, 2, 3].map(|bank| load(bank, month)));
    let judge = |state: &ModelState, rows| measure(average_precision, &spec, state, rows) / 3.0;
    let alone = may.chunks(1).zip(&june).map(|(may, june)| judge(&trained(&spec, may), june));
    let alone: f64 = alone.sum();
    let [mut pooled, second, third] = may;
    pooled.append(second);
    pooled.append(third);
    for seed in 0..seeds {
        let state = train_with_noise(&spec, &pooled, seed).0;
        let joint: f64 = june.iter().map(|rows| judge(&state, rows)).sum();
        assert!(joint > alone, "seed {seed}: {joint} against {alone}");
    }
}

#[test]
fn four_trees_find_a_plain_rule() {
    check_few_trees(3);
}

#[test]
fn the_true_and_the_reported_error_of_amounts_are_small() {
    assert_eq!(count_high(&measure_errors_of_amounts(8, 1), 0.4), [0, 0]);
}

#[test]
fn the_banks_of_the_readme_gain_on_next_months_rows() {
    check_gain_of_the_readme(1);
}

mod long {
    #[test]
    fn four_trees_find_a_plain_rule() {
        super::check_few_trees(100);
    }

    #[test]
    fn the_true_and_the_reported_error_of_amounts_are_small() {
        // The report has noise of its own: seed 23 gives 0.43 for a true error of 0.31.
        assert_eq!(super::count_high(&super::measure_errors_of_amounts(6, 24), 0.4), [0, 1]);
        // Noise in the splits costs these few large steps some accuracy.
        let errors = super::measure_errors_of_amounts(8, 24);
        assert_eq!(
            [0.4, 0.5].map(|bound| super::count_high(&errors, bound)),
            [[9, 0], [0, 0]],
            "{errors:?}"
        );
    }

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn the_banks_of_the_readme_gain_on_next_months_rows() {
        super::check_gain_of_the_readme(30);
    }
}
