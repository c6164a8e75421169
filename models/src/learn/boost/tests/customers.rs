//! What all rows of one customer can add to a round of private trees.

use quorate_protocols::sealed::{CLASS_WEIGHT, PrivateStep};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::private::{PrivateJob, make_all_editions, split_upload, subtract};
use super::targets::make_other_targets;
use super::*;
use crate::rows::blocks::{BlockSource, RowBlocks};
use crate::rows::fit::FittedBlocks;
use crate::table::ReadOptions;

/// The weight 1, and the width of a row's scores in `docs/spec/private.md`.
const ROW: f64 = 4096.0;
const WIDTH: f64 = ROW + 9.0;
const CUSTOMERS: u32 = 12;

/// Returns the customers and the lines of rows. Customer 0 has about half of them.
fn draw_rows(rng: &mut ChaCha20Rng, rows: u32) -> Vec<(u32, String)> {
    let mut below = |end: u32| rng.next_u32() % end;
    let mut draw = || {
        let customer = below(CUSTOMERS) >> below(7);
        // The rows of some customers are all alike, which adds the most to one word.
        let spread = if customer % 4 == 1 { 1 } else { 1000 };
        let (first, second) = (below(spread), below(spread));
        let second = if below(9) == 0 { String::new() } else { format!("0.{second:03}") };
        let label = ["0", "1", ""][usize::from(first % 7 < 2) + usize::from(below(20) == 0)];
        (customer, format!("card {customer},0.{first:03},{second},{label}\n"))
    };
    (0..rows).map(|_| draw()).collect()
}

fn read<'a>(
    job: &PrivateJob,
    lines: impl Iterator<Item = &'a str>,
    key: Option<&str>,
) -> RowBlocks {
    let options = ReadOptions { customer: key.map(str::to_owned), ..ReadOptions::default() };
    let text = format!("card,x0,x1,y\n{}", String::from_iter(lines));
    let table = Table::parse_with(text.as_bytes(), &options).unwrap();
    FittedBlocks::of_job(&table, &job.manifest, "p").unwrap().rows
}

/// Returns the share of a round's rho that a change of its upload costs, by the proof.
pub(super) fn find_cost(spec: &BoostSpec, boost: &Boost, moved: &[i64]) -> f64 {
    let (scores, sums) = split_upload(spec, boost.round, moved);
    let squares = sums.iter().map(|word| (*word as f64).powi(2)).sum::<f64>();
    if spec.find_private_step(boost.round) == PrivateStep::Counts {
        let target = match spec.real {
            Some(_) => 1.0,
            None if boost.round == 0 => f64::from(CLASS_WEIGHT).powi(2),
            None => 0.0,
        };
        let numbers = spec.features().filter(Option::is_none).count();
        return squares / (numbers as f64 + target);
    }
    // The fold adds 1 to a node's width, and the drawn integers 8.
    let width = |node: &[i64]| match (node.iter().min(), node.iter().max()) {
        (Some(0), Some(0)) => 0.0,
        (low, high) => (high.unwrap().max(&0) - low.unwrap().min(&0) + 9) as f64,
    };
    let nodes = scores.chunks(spec.count_candidates());
    nodes.map(|node| (width(node) / WIDTH).powi(2)).sum::<f64>() + squares / ROW.powi(2)
}

/// Returns the highest cost of any customer, in rounds of counts, of splits and of leaves.
fn find_highest_costs(plain: &BoostSpec, seed: u64, rows: u32, key: Option<&str>) -> [f64; 3] {
    let rng = &mut ChaCha20Rng::seed_from_u64(seed);
    let spec = BoostSpec {
        // Rules then fill all searches of a round, and copy conditions.
        trees: if plain.has_rules() { 9 * plain.count_tracks() } else { 2 },
        depth: [if plain.has_rules() { 6 } else { 7 }, 3, 1][usize::try_from(seed % 3).unwrap()],
        // The higher rate drives the scores to both extremes.
        learning_rate: if seed.is_multiple_of(2) { 0.24 } else { 10.0 },
        held_out_permille: if seed % 4 < 2 { 0 } else { 300 },
        ..plain.clone()
    };
    let (job, rows) = (PrivateJob::new(spec.clone(), 4.0, 0.05), draw_rows(rng, rows));
    let without =
        |gone| read(&job, rows.iter().filter(|row| row.0 != gone).map(|row| row.1.as_str()), key);
    let mut tables = Vec::from_iter((0..=CUSTOMERS).map(|gone| (without(gone), None)));
    let mut highest = [0f64; 3];
    let mut has_trained = [false; CUSTOMERS as usize];
    job.train(&without(CUSTOMERS).gather(1).unwrap(), |state| {
        let mut uploads = Vec::from_iter(tables.iter_mut().map(|(rows, kept)| {
            let words = Booster::sum(kept, &spec, state, BlockSource::Stored(rows)).unwrap();
            Booster::finish(&spec, state, words).unwrap().1
        }));
        let (boost, all) = (trees(state).unwrap(), uploads.pop().unwrap());
        let moves = Vec::from_iter(
            uploads.iter().map(|upload| find_cost(&spec, boost, &subtract(&all, upload))),
        );
        let highest = &mut highest[match spec.find_private_step(boost.round) {
            PrivateStep::Counts => 0,
            PrivateStep::Splits(_) => 1,
            PrivateStep::Leaves => 2,
            // This round costs a customer as much as all others together.
            PrivateStep::Validation => {
                let mut costs = moves.iter().zip(&has_trained);
                return assert!(
                    costs.all(|(cost, has_trained)| *cost <= f64::from(!has_trained)),
                    "{moves:?}"
                );
            }
        }];
        for (cost, has_trained) in moves.into_iter().zip(&mut has_trained) {
            *highest = highest.max(cost);
            *has_trained |= cost > 0.0;
        }
    });
    highest
}

#[test]
fn one_customer_moves_each_round_by_no_more_than_one_row() {
    for spec in make_all_editions(2) {
        // The last table has two blocks.
        for (seed, rows) in (0..12).map(|seed| (seed, 600)).chain([(13, 20_000)]) {
            let costs = find_highest_costs(&spec, seed, rows, Some("card"));
            assert!(costs.iter().all(|cost| (0.9..=1.0).contains(cost)), "{seed}: {costs:?}");
        }
        assert!(find_highest_costs(&spec, 1, 600, None).iter().all(|cost| *cost > 100.0));
    }
}

#[test]
fn that_holds_for_every_target() {
    for spec in make_other_targets(2) {
        for seed in [0, 1, 2] {
            let costs = find_highest_costs(&spec, seed, 600, Some("card"));
            assert!(costs.iter().all(|cost| (0.5..=1.0).contains(cost)), "{seed}: {costs:?}");
        }
    }
}
