//! Compares the formats with the public test vectors in `tests/vectors/tlog`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, leaf_hash};
use serde_json::Value;

use crate::tlog::cosigner::{KnownLog, cosign};
use crate::tlog::note::{CheckpointNote, NoteKey};
use crate::tlog::tiles::{TilePath, decode_bundle, encode_bundle};
use crate::tlog::tree::{LogTree, TreeNodes as _, is_consistent, is_included};
use crate::wire::Name;

macro_rules! vector {
    ($($part:literal),*) => {
        include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/vectors/tlog/", $($part),*)).as_slice()
    };
}

#[test]
fn tree_proofs_agree_except_for_one_whose_roots_are_not_hashes() {
    let cases: Vec<Value> = serde_json::from_slice(vector!("proofs.json")).unwrap();
    let hash = |text: &Value| STANDARD.decode(text.as_str()?).ok()?.try_into().ok().map(Hash);
    let is_accepted = |case: &Value| {
        let proof = case["proof"].as_array().into_iter().flatten().map(hash);
        let proof = proof.collect::<Option<Vec<Hash>>>()?;
        let tree = |size: &str, root: &str| case[size].as_u64().zip(hash(&case[root]));
        Some(match case["leafIdx"].as_u64() {
            Some(index) => {
                is_included(hash(&case["leafHash"])?, index, tree("treeSize", "root")?, &proof)
            }
            None => is_consistent(tree("size1", "root1")?, tree("size2", "root2")?, &proof),
        })
    };
    let differs = |case: &&Value| (is_accepted(case) == Some(true)) == case["wantErr"];
    let different: Vec<&str> =
        cases.iter().filter(differs).map(|case| case["case"].as_str().unwrap()).collect();
    assert_eq!(cases.len(), 196);
    assert_eq!(different, ["consistency/additional/sizes-are-equal-one-and-proof-is-empty"]);
}

#[test]
fn tiles_and_notes_agree_at_every_size() {
    macro_rules! sizes {
        ($($size:literal)*) => {
            [$((
                vector!("log/checkpoint.", $size),
                vector!("log/tile/entries/000.p/", $size),
                vector!("log/tile/0/000.p/", $size),
            )),*]
        };
    }
    let text = "example.com/log/testdata+33d7b496+AeHTu4Q3hEIMHNqc6fASMsq3rKNx280NI+oO5xCFkkSx";
    let key: NoteKey = text.parse().unwrap();
    assert_eq!(key.to_string(), text);
    let empty = (vector!("log/checkpoint.0"), &[][..], &[][..]);
    let logs = [empty].into_iter().chain(sizes!(1 2 3 4 5 6 7 8 9 10 11 12 13 14 15));
    for ((text, bundle, hashes), size) in logs.zip(0..) {
        let text = core::str::from_utf8(text).unwrap();
        let note: CheckpointNote = text.parse().unwrap();
        assert_eq!((note.check(&key), note.to_string().as_str()), (Some(true), text));
        let entries: Vec<Vec<u8>> =
            decode_bundle(bundle).unwrap().into_iter().map(<[u8]>::to_vec).collect();
        assert_eq!(encode_bundle(&entries).unwrap(), bundle);
        let tree: LogTree = entries.iter().map(|entry| leaf_hash(entry)).collect();
        assert_eq!(note.checkpoint().tree(), (size, tree.root(size).unwrap()));
        let tiles: Vec<TilePath> = TilePath::list_hashes(size).collect();
        assert_eq!(tiles, Vec::from_iter(TilePath::parse(&format!("tile/0/000.p/{size}"))));
        assert_eq!(
            tiles.first().and_then(|tile| tile.read_hashes(&tree)).unwrap_or_default(),
            hashes
        );
    }
}

#[test]
fn witness_requests_get_the_same_status() {
    let file: Value = serde_json::from_slice(vector!("witness-requests.json")).unwrap();
    let log_key = hex::decode(file["log_key_hex"].as_str().unwrap()).unwrap();
    let mut log = KnownLog { keys: vec![VerifyKey(log_key.try_into().unwrap())], last: None };
    let (identity, name) = (Identity::from_bytes(&[1; 64]), Name::new("bank").unwrap());
    let key = NoteKey::of_party(&name, &name, 0, &identity.verify_key());
    let requests = file["requests"].as_array().unwrap();
    assert_eq!(requests.len(), 9);
    for request in requests {
        let body = request["body"].as_str().unwrap();
        let find = |origin: &str| origin.ends_with("e562").then(|| log.clone());
        let status = match cosign(body, find, (&key, &identity), 1) {
            Ok((note, _)) => {
                assert_eq!(note.check(&key), Some(true));
                log.last = Some(note.checkpoint().clone());
                200
            }
            // The vectors are older than the status 404 for an unknown log.
            Err(error) if error.status() == 404 => 403,
            Err(error) => error.status(),
        };
        assert_eq!(request["status"], status, "{body}");
    }
}
