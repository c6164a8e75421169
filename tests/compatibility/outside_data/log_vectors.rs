//! Compares the formats of the verifiable log with public test vectors.
//!
//! The vectors come from transparency-dev/merkle, transparency-dev/tessera and FiloSottile/torchwood. They are not part of this
//! repository, but lie in the folder `tlog` of the outside data.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_protocols::json::Hex32;
use quorate_protocols::tlog::cosigner::{KnownLog, cosign};
use quorate_protocols::tlog::note::{CheckpointNote, NoteKey};
use quorate_protocols::tlog::tiles::{TilePath, decode_bundle, encode_bundle};
use quorate_protocols::tlog::tree::{LogTree, TreeNodes as _, is_consistent, is_included};
use quorate_protocols::wire::Name;
use quorate_tests::find_outside_data;
use serde_json::Value;

fn read(file: &str) -> Vec<u8> {
    std::fs::read(find_outside_data().join("tlog").join(file)).unwrap()
}

/// The exception expects that no tree extends the empty tree. C2SP's `tlog-witness` requires the opposite.
#[test]
#[ignore = "needs QUORATE_OUTSIDE_DATA"]
fn tree_proofs_agree_except_for_the_empty_tree() {
    let cases: Vec<Value> = serde_json::from_slice(&read("proofs.json")).unwrap();
    let hash = |text: &Value| {
        let bytes = STANDARD.decode(text.as_str()?).ok()?;
        // Some vectors have a text in place of a root whose value does not matter.
        if bytes.starts_with(b"don't care") {
            return Some(leaf_hash(&bytes));
        }
        bytes.try_into().ok().map(Hash)
    };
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
    assert_eq!(different, ["consistency/additional/size1-is-zero-and-size2-is-not-zero"]);
}

#[test]
#[ignore = "needs QUORATE_OUTSIDE_DATA"]
fn tiles_and_notes_agree_at_every_size() {
    let text = "example.com/log/testdata+33d7b496+AeHTu4Q3hEIMHNqc6fASMsq3rKNx280NI+oO5xCFkkSx";
    let key: NoteKey = text.parse().unwrap();
    assert_eq!(key.to_string(), text);
    for size in 0..=15 {
        let [bundle, hashes] = ["entries", "0"].map(|level| match size {
            0 => Vec::new(),
            _ => read(&format!("log/tile/{level}/000.p/{size}")),
        });
        let text = String::from_utf8(read(&format!("log/checkpoint.{size}"))).unwrap();
        let note: CheckpointNote = text.parse().unwrap();
        assert_eq!((note.check(&key), note.to_string()), (Some(true), text));
        let entries: Vec<Vec<u8>> =
            decode_bundle(&bundle).unwrap().into_iter().map(<[u8]>::to_vec).collect();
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
#[ignore = "needs QUORATE_OUTSIDE_DATA"]
fn witness_requests_get_the_same_status() {
    let file: Value = serde_json::from_slice(&read("witness-requests.json")).unwrap();
    let log_key = Hash::from(file["log_key_hex"].as_str().unwrap().parse::<Hex32>().unwrap());
    let mut log = KnownLog { keys: vec![VerifyKey(log_key.0)], last: None };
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
