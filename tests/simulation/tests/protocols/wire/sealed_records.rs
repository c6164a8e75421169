//! Pins the bytes of the records of sealed jobs, which a later version must still read.

use quorate_crypto::merkle::Hash;
use quorate_protocols::sealed::OpenedSearch;
use quorate_protocols::wire::{decode_own, encode};
use quorate_protocols::workload::{
    Boost, BoostNode, BoostSpec, BoostSplit, BoostTree, ModelState, Schema, Workload,
};

#[test]
fn a_stored_opened_search_is_read_and_written_unchanged() {
    let stored = [&[0xac, 0x02][..], &[7; 32], &[8, 1, 2, 3, 4, 5, 6, 7, 8]].concat();
    let opened = OpenedSearch { round: 300, run: Hash([7; 32]), halves: (1..=8).collect() };
    assert_eq!(decode_own::<OpenedSearch>(&stored).unwrap(), opened);
    assert_eq!(encode(&opened), stored);
}

/// The name is the key of a party's record `sealed-model`. With another name, the party would refuse to continue its own model.
#[test]
fn the_name_of_a_sealed_model_stays_the_same() {
    let schema = "target = 'late'\nclasses = ['no', 'yes']\n\
                  columns = [{ name = 'age', kind = { numeric = { offset = 50.0, scale_log2 = 6 } } }]";
    let schema: Schema = toml::from_str(schema).unwrap();
    let spec = BoostSpec { trees: 1, depth: 1, edition: 6, ..BoostSpec::default_for(schema) };
    let split = Some(BoostSplit { column: 0, value: 1, missing_left: true, first: 1 });
    let node = |leaf, split| BoostNode { leaf, hessian: 0, split };
    let trees = vec![BoostTree { nodes: vec![node(0, split), node(-5, None), node(9, None)] }];
    let boost = Boost { round: 9, cuts: vec![vec![3, 8]], base: -2, trees, ..Boost::default() };
    assert_eq!(boost.chosen(&spec).len(), 1);
    let name = ModelState::of_trees(&spec, boost).name_sealed_model(&Workload::Boost(spec));
    assert_eq!(
        name.unwrap().to_string(),
        "860571f633fcdbc1243769c5e4be1e7d76c864d76e013a1307af2c14147f63d0"
    );
}
