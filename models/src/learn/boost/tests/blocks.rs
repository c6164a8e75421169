//! Tests of tables with several blocks of rows.

use super::sealed::seal;
use super::*;
use crate::rows::blocks::BlockSource;
use crate::rows::table_read::TableRead;

/// Beyond 255 nodes, rows descend one by one.
#[test]
fn blocks_add_up_to_the_histograms_of_deep_trees() {
    let (plain, mut data) = credit(&credit_table(), 17_000);
    // Labels that no column explains keep every node splitting.
    data.labels = (0..17_000u32).map(|row| row.wrapping_mul(0x9e37_79b9) >> 31).collect();
    let spec = BoostSpec { trees: 2, depth: 11, bins: 4, min_rows: 1, l2: 0.01, ..plain };
    let states = all_states(&spec, &data);
    let state = &states[states.len() - 2];
    let boost = trees(state).unwrap();
    assert_eq!(BlockSource::Whole(&data).list_sizes(), [16_384, 616]);
    assert!(boost.trees[1].nodes.len() > 300, "{}", boost.trees[1].nodes.len());
    let found = Booster::contribution(&mut None, &spec, state, &data).unwrap();
    assert!(found == reference_histograms(&spec, boost, &data));
}

#[test]
fn stored_blocks_and_reversed_rows_give_the_same_sums() {
    let table = credit_table();
    let (plain, data) = credit(&table, table.rows());
    let seed = crate::encoding::validation::seed_validation_by_values(1);
    let exact = BoostSpec { trees: 5, depth: 2, edition: 4, held_out_permille: 200, seed, ..plain };
    let reversed = data.select(&(0..data.rows).rev().collect::<Vec<_>>());
    for spec in [seal(exact.clone(), 3), exact] {
        let workload = Workload::Boost(spec.clone());
        // Rows on disk also keep their places from round to round.
        let stored =
            [TableRead::new, TableRead::on_disk].map(|read| read(&table, &workload).unwrap().rows);
        let states = match spec.is_sealed() {
            true => vec![ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]))],
            false => all_states(&spec, &reversed),
        };
        let (mut kept, mut other) = ([None, None], None);
        for state in states.iter().take(spec.rounds() as usize) {
            let expected = Booster::contribution(&mut other, &spec, state, &reversed).unwrap();
            for (kept, stored) in kept.iter_mut().zip(&stored) {
                let found = Booster::sum(kept, &spec, state, BlockSource::Stored(stored));
                let found = Booster::finish(&spec, state, found.unwrap());
                assert!(found.unwrap() == (data.rows as u64, expected.clone()));
            }
        }
    }
}
