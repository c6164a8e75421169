//! Sealed trees whose parties count a secret sample.

use quorate_protocols::internal::BLURRED_EDITION;
use quorate_protocols::workload::{Column, ColumnKind, ColumnRole, WeightBounds};

use super::blurred::{make_rows, make_trees};
use super::sample::SampleRule;
use super::*;
use crate::rows::blocks::BlockSource;
use crate::rows::table_read::TableRead;

const ROWS: usize = 3000;

/// Returns rows of which one in a hundred is a case.
fn make_rare_cases() -> Dataset {
    make_rows(ROWS, 2, |row| u32::from(row[0] > 0.9 && row[1] > 0.9))
}

/// Returns the state after so many rounds, as if each row stood so many `times` in the table.
fn train_until(spec: &BoostSpec, data: &Dataset, times: i64, rounds: u32) -> ModelState {
    let (workload, mut kept) = (Workload::Boost(spec.clone()), None);
    let mut state = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]));
    for round in 0..rounds {
        let words = Booster::sum(&mut kept, spec, &state, BlockSource::Whole(data)).unwrap();
        let (rows, body) =
            Booster::finish(spec, &state, words.iter().map(|word| word * times).collect()).unwrap();
        state = state
            .advance(&workload, round, &OpenedSum { rows: if round == 0 { rows } else { 0 }, body })
            .unwrap();
    }
    state
}

/// Returns the sums of a round before any rounding, with the lots of a `key`.
fn add_sample(spec: &BoostSpec, state: &ModelState, data: &Dataset, key: Option<u8>) -> Vec<i64> {
    let line = |(row, label): (&[f64], &u32)| format!("{},{},{label}\n", row[0], row[1]);
    let text = "x0,x1,y\n".to_owned()
        + &String::from_iter(data.numeric.chunks(2).zip(&data.labels).map(line));
    let rows =
        TableRead::new(&crate::table::Table::parse(text.as_bytes()).unwrap(), &spec.clone().into())
            .unwrap()
            .rows;
    let rows = key.into_iter().fold(rows, |rows, key| rows.with_lots(&[key; 32]));
    let mut words = Booster::sum(&mut None, spec, state, BlockSource::Stored(&rows)).unwrap();
    words.truncate(spec.count_histogram_words(trees(state).unwrap().round).try_into().unwrap());
    words
}

#[test]
fn only_the_opened_counts_decide_whether_a_job_samples() {
    let (usual, rare) = (make_trees(2, None), make_rare_cases());
    let common = make_rows(ROWS, 2, |row| u32::from(row[0] > 0.9));
    let samples = |spec: &BoostSpec, state: &ModelState| {
        SampleRule::new(spec, trees(state).unwrap(), &[0; 32]).is_some()
    };
    let large = train_until(&usual, &rare, 200, 3);
    assert!(samples(&usual, &large));
    assert!(!samples(&usual, &train_until(&usual, &rare, 50, 3)));
    assert!(!samples(&usual, &train_until(&usual, &common, 200, 3)));
    let mut weighted = usual.clone();
    let kind = ColumnKind::Role(ColumnRole::Weight(WeightBounds::new(1.0, None)));
    weighted.schema.columns.push(Column { name: "w".into(), kind });
    for spec in [
        weighted,
        BoostSpec { edition: BLURRED_EDITION, ..usual.clone() },
        BoostSpec { class_weights: vec![1.0, 2.0], ..usual },
    ] {
        assert!(!samples(&spec, &large), "{spec:?}");
    }
}

#[test]
fn one_row_moves_no_sum_of_a_sample_by_more_than_the_noise_assumes() {
    let (spec, data) = (make_trees(2, None), make_rare_cases());
    let state = train_until(&spec, &data, 200, 9);
    let before = add_sample(&spec, &state, &data, Some(1));
    assert_eq!(before, add_sample(&spec, &state, &data, Some(1)));
    let mut largest = [0; 2];
    for (row, label) in [[0.95, 0.95], [0.95, 0.2], [0.89, 0.95], [0.1, 0.1]]
        .into_iter()
        .flat_map(|row| [(row, 0), (row, 1)])
    {
        let mut more = data.clone();
        more.append(Dataset {
            rows: 1,
            numeric: row.into(),
            levels: Vec::new(),
            labels: vec![label],
        });
        // G and H alternate.
        for (at, (before, after)) in
            before.iter().zip(add_sample(&spec, &state, &more, Some(1))).enumerate()
        {
            largest[at % 2] = largest[at % 2].max(before.abs_diff(after));
        }
    }
    let [g, h] = largest;
    assert!((1 << 19..=1 << 20).contains(&g) && (1..=1 << 18).contains(&h), "{largest:?}");
}

#[test]
fn samples_scatter_around_the_sums_of_all_rows() {
    const KEYS: u8 = 40;
    let (spec, data) = (make_trees(2, None), make_rare_cases());
    let state = train_until(&spec, &data, 200, 9);
    let exact = add_sample(&spec, &state, &data, None);
    let errors = |key| {
        Vec::from_iter(
            add_sample(&spec, &state, &data, Some(key))
                .iter()
                .zip(&exact)
                .map(|(found, exact)| (found - exact) as f64),
        )
    };
    let errors = Vec::from_iter((0..KEYS).map(errors));
    let single: f64 = errors.iter().flatten().map(|error| error * error).sum();
    let of_mean: f64 =
        (0..exact.len()).map(|at| errors.iter().map(|all| all[at]).sum::<f64>().powi(2)).sum();
    // Without a bias, the squares of independent errors add up. With nothing but a bias, the ratio would be 40.
    assert!(single > 0.0 && of_mean < 3.0 * single, "{of_mean} against {single}");
}
