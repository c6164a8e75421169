use std::path::Path;

use quorate_protocols::tlog::cosigner::{KnownLog, cosign};
use quorate_protocols::tlog::note::NoteKey;

use super::*;

fn keys(seed: u8) -> Arc<Identity> {
    Arc::new(Identity::from_bytes(&[seed; 64]))
}

async fn open(dir: &Path, (current, earlier): (u8, &[u8])) -> Arc<ServiceLog> {
    let (store, name) = (Store::open(dir).await.unwrap(), Name::new("auth").unwrap());
    let earlier = earlier.iter().copied().map(keys).collect();
    ServiceLog::open(&store, (&name, &name), keys(current), earlier).await.unwrap()
}

async fn append(log: &ServiceLog, predicate: &str, count: u64) {
    let event = |at_ms| {
        let (job, actor, predicate) = (String::new(), "auth".to_owned(), predicate.to_owned());
        AuditRecord { at_ms, job, actor, predicate, body: json!({}) }
    };
    log.store.commit((0..count).map(event).fold(Batch::new(), Batch::fact)).await.unwrap();
}

async fn close(log: Arc<ServiceLog>) {
    log.store.clone().close().await;
}

/// Cosigns as a party that pinned key 1, and remembers the checkpoint.
async fn follow(log: &ServiceLog, known: &mut BTreeMap<String, String>) -> LogCheckpoint {
    let notes: Vec<String> = known.values().cloned().collect();
    let (update, _) = log.update((&notes, &[]), None).await.unwrap();
    let (party, name) = (keys(9), Name::new("bank").unwrap());
    let key = NoteKey::of_party(&name, &name, 0, &party.verify_key());
    let find = |origin: &str| {
        let last = known.get(origin).map(|note| LogCheckpoint::parse(note).unwrap());
        Some(KnownLog { keys: vec![keys(1).verify_key()], last })
    };
    let (note, _) = cosign(&update.request, find, (&key, &party), 1).unwrap();
    known.insert(note.checkpoint().origin.clone(), note.to_string());
    note.checkpoint().clone()
}

#[tokio::test]
async fn proofs_and_tiles_equal_those_of_the_whole_tree() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut known) = (open(dir.path(), (1, &[])).await, BTreeMap::new());
    for count in [254, 1, 1, 255, 700] {
        append(&log, "refused", count).await;
        follow(&log, &mut known).await;
        // The other tiles must come from the store again.
        log.tree.lock().await.tiles.retain(|_, tile| tile.size() < TILE_WIDTH);
    }
    let entries = log.store.read_entries(0..2000).await.unwrap();
    let whole: LogTree = entries.iter().map(|entry| leaf_hash(entry)).collect();
    assert_eq!(Some(log.checkpoint().await.unwrap().checkpoint().root), whole.root(1212));
    for event in [1, 256, 257, 1024, 1212] {
        assert!(log.prove(event).await.unwrap().is_valid(), "{event}");
    }
    for tile in TilePath::list_hashes(1212).chain(TilePath::list_hashes(300)) {
        assert_eq!(log.read_tile(&tile.to_string()).await.ok(), tile.read_hashes(&whole), "{tile}");
    }
    for path in ["tile/0/004", "tile/entries/004.p/189", "tile/1/000.p/5", "tile/7/x999/999"] {
        assert_eq!(log.read_tile(path).await.unwrap_err().code(), "NOT_FOUND", "{path}");
    }
    assert!(log.prove(0).await.is_err() && log.prove(1213).await.is_err());
}

#[tokio::test]
async fn a_crash_before_the_checkpoint_and_a_rotation_keep_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut known) = (open(dir.path(), (1, &[])).await, BTreeMap::new());
    let first = follow(&log, &mut known).await;
    append(&log, "refused", 3).await;
    close(log).await;
    let log = open(dir.path(), (2, &[1])).await;
    let second = follow(&log, &mut known).await;
    assert_eq!((&second.origin, second.size), (&first.origin, 4));
    assert!(log.checkpoint().await.unwrap().find_signer(&[keys(2).verify_key()]).is_some());
}

#[tokio::test]
async fn a_restore_starts_one_new_log_that_a_party_cosigns() {
    for is_declared in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let (original, copy) = (dir.path().join("original"), dir.path().join("copy"));
        let (log, mut known) = (open(&original, (1, &[])).await, BTreeMap::new());
        quorate_client::store::folder::copy(&original, &copy).await.unwrap();
        append(&log, "refused", 2).await;
        let lost = follow(&log, &mut known).await;

        // The copy reaches the same size with other entries, which would be a fork under the old origin.
        let mut log = open(&copy, (1, &[])).await;
        append(&log, if is_declared { "store.restored" } else { "refused" }, 2).await;
        close(log).await;
        log = open(&copy, (1, &[])).await;
        let restarted = follow(&log, &mut known).await;
        assert_ne!(restarted.origin, lost.origin);
        let lost_size = if is_declared { 0 } else { 3 };
        let start = LogStart::new(&restarted.origin, Some(&lost.origin), lost_size);
        let entry = LogEntry::parse(&log.prove(4).await.unwrap().entry).unwrap();
        assert_eq!(entry.body, EntryBody::Begun(start));

        close(log).await;
        assert_eq!(follow(&*open(&copy, (1, &[])).await, &mut known).await, restarted);
    }
}

#[tokio::test]
async fn a_forged_checkpoint_does_not_restart_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path(), (1, &[])).await;
    let before = log.checkpoint().await.unwrap();
    let later = LogCheckpoint { size: u64::MAX, ..before.checkpoint().clone() };
    let forged = [CheckpointNote::sign(later, [&*keys(9)]).to_string()];
    let (update, _) = log.update((&forged, &forged), None).await.unwrap();
    assert!(update.cosigned.is_empty());
    assert_eq!(log.checkpoint().await.unwrap(), before);
}
