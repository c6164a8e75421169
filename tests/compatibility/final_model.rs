//! Feeds changed bytes to the decoder of signed models, with and without a valid signature.

use quorate_client::api::FinalModel;
use quorate_client::learn::plaintext_reference::alone;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::table::Table;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_protocols::hybrid_alpha::PROTOCOL_ID;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, ModelState, Workload};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

/// Returns a job of the aggregator with this identity, and the job's model.
fn train(identity: &Identity) -> (Manifest, ModelState) {
    let mut text = "amount,late\n".to_owned();
    for row in 0..300u32 {
        let amount = row * 7919 % 1000;
        text += &format!("{amount},{}\n", u8::from(amount + row > 800));
    }
    let table = Table::parse(text.as_bytes()).unwrap();
    let schema = infer_schema(&table, "late", &Hints::default()).unwrap();
    let spec = BoostSpec { trees: 2, depth: 2, ..BoostSpec::default_for(schema) };
    let workload = Workload::Boost(spec.clone());
    let rows: Vec<usize> = (0..table.rows()).collect();
    let data = Dataset::of_job(&table, &workload, &rows).unwrap().0;
    let trained = alone(&workload, &DEFAULT_CODE, &data).unwrap();
    let state = ModelState::of_trees(&spec, trained.boost().unwrap().clone());
    let tenant = Name::new("t").unwrap();
    (Manifest::plain(tenant, identity.verify_key(), Vec::new(), PROTOCOL_ID, workload), state)
}

fn flip_bit(bytes: &[u8], rng: &mut ChaCha8Rng) -> Vec<u8> {
    let mut changed = bytes.to_vec();
    changed[rng.next_u32() as usize % bytes.len()] ^= 1u8 << (rng.next_u32() % 8);
    changed
}

#[test]
fn a_signed_model_is_accepted_only_whole_and_unchanged() {
    let (identity, mut rng) = (Identity::from_bytes(&[7; 64]), ChaCha8Rng::seed_from_u64(1));
    let (manifest, state) = train(&identity);
    let sign =
        |state: &ModelState, by: &Identity| FinalModel::sign(Hash([1; 32]), [300, 290], state, by);
    let signed = sign(&state, &identity);
    let (record, read) = FinalModel::verify(&signed, &manifest).unwrap();
    assert_eq!((record.first_rows, record.last_rows, read.hash()), (300, 290, state.hash()));

    let by_stranger = sign(&state, &Identity::from_bytes(&[8; 64]));
    let longer = [signed.clone(), vec![0]].concat();
    for bytes in [by_stranger, longer, sign(&ModelState::default(), &identity)] {
        assert!(FinalModel::verify(&bytes, &manifest).is_err());
    }
    let encoded = encode(&state);
    for _ in 0..300 {
        let cut = rng.next_u32() as usize % signed.len();
        assert!(FinalModel::verify(&signed[..cut], &manifest).is_err(), "cut at {cut}");
        assert!(FinalModel::verify(&flip_bit(&signed, &mut rng), &manifest).is_err());
        // A lying aggregator signs whatever it likes.
        if let Ok(crafted) = decode_own::<ModelState>(&flip_bit(&encoded, &mut rng)) {
            let verified = FinalModel::verify(&sign(&crafted, &identity), &manifest);
            assert!(verified.is_err() || crafted.is_well_formed(&manifest.workload));
        }
    }
}
