use std::path::Path;

use quorate_protocols::tlog::cosigner::{KnownLog, cosign};
use quorate_protocols::tlog::note::NoteKey;

use super::*;

fn keys(seed: u8) -> Arc<Identity> {
    Arc::new(Identity::from_bytes(&[seed; 64]))
}

async fn try_open(
    dir: &Path,
    name: &str,
    (current, earlier): (u8, &[u8]),
) -> Result<Arc<ServiceLog>, StoreError> {
    let (store, name) = (Store::open(dir).await.unwrap(), Name::new(name).unwrap());
    let earlier = earlier.iter().copied().map(keys).collect();
    ServiceLog::open(&store, (&name, &name), keys(current), earlier).await
}

async fn open(dir: &Path, seeds: (u8, &[u8])) -> Arc<ServiceLog> {
    try_open(dir, AGGREGATOR_LOG, seeds).await.unwrap()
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
    let (update, _) = log.update((&notes, &[]), u64::MAX, None).await.unwrap();
    let (party, name) = (keys(9), Name::new("bank").unwrap());
    let key = NoteKey::of_party(&name, &name, 0, &party.verify_key());
    let notes: Vec<CheckpointNote> = notes.iter().map(|note| note.parse().unwrap()).collect();
    let pinned = vec![keys(1).verify_key()];
    let find = |origin: &str| KnownLog::recall((&update.request, origin), &notes, pinned);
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
        assert!(log.prove(event, Vec::new()).await.unwrap().is_valid(), "{event}");
    }
    for tile in TilePath::list_hashes(1212).chain(TilePath::list_hashes(300)) {
        assert_eq!(log.read_tile(&tile.to_string()).await.ok(), tile.read_hashes(&whole), "{tile}");
    }
    for path in ["tile/0/004", "tile/entries/004.p/189", "tile/1/000.p/5", "tile/7/x999/999"] {
        assert_eq!(log.read_tile(path).await.unwrap_err().code(), "NOT_FOUND", "{path}");
    }
    assert!(log.prove(0, Vec::new()).await.is_err() && log.prove(1213, Vec::new()).await.is_err());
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

/// Lets a party cosign a log, and opens an older copy that has reached the same size with events of this `action`.
async fn roll_back(
    dir: &Path,
    name: &str,
    action: &str,
) -> (Arc<ServiceLog>, BTreeMap<String, String>) {
    let (original, copy) = (dir.join("original"), dir.join("copy"));
    let (log, mut known) = (try_open(&original, name, (1, &[])).await.unwrap(), BTreeMap::new());
    quorate_runtime::store::folder::copy(&original, &copy).await.unwrap();
    append(&log, "refused", 2).await;
    follow(&log, &mut known).await;
    let log = try_open(&copy, name, (1, &[])).await.unwrap();
    append(&log, action, 2).await;
    close(log).await;
    (try_open(&copy, name, (1, &[])).await.unwrap(), known)
}

#[tokio::test]
async fn a_declared_restore_admits_its_gap_once_and_continues() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut known) = roll_back(dir.path(), AGGREGATOR_LOG, RESTORED).await;
    let restarted = follow(&log, &mut known).await;
    assert!(has_gap(&restarted.origin), "{restarted:?}");
    close(log).await;
    let log = open(&dir.path().join("copy"), (1, &[])).await;
    assert_eq!(follow(&log, &mut known).await, restarted);
}

#[tokio::test]
async fn a_move_that_lost_nothing_has_no_gap() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut known) = (try_open(dir.path(), "auth", (1, &[])).await.unwrap(), BTreeMap::new());
    let first = follow(&log, &mut known).await;
    append(&log, RESTORED, 1).await;
    close(log).await;
    let log = try_open(dir.path(), "auth", (1, &[])).await.unwrap();
    let second = follow(&log, &mut known).await;
    assert!(second.origin != first.origin && !has_gap(&second.origin), "{second:?}");
}

#[tokio::test]
async fn a_lost_checkpoint_stops_the_service() {
    for (name, action) in [(AGGREGATOR_LOG, "refused"), ("auth", "refused"), ("auth", RESTORED)] {
        let dir = tempfile::tempdir().unwrap();
        let (log, known) = roll_back(dir.path(), name, action).await;
        let notes: Vec<String> = known.into_values().collect();
        let rejected = log.update((&notes, &[]), 0, None).await.unwrap_err();
        assert_eq!(rejected.code(), "STORE_ROLLED_BACK");
        assert!(log.checkpoint().await.is_err());
        assert!(log.stop_after_rollback().await.to_string().contains("STORE_ROLLED_BACK"));
        drop(log);
        match try_open(&dir.path().join("copy"), name, (1, &[])).await {
            Ok(log) => {
                assert_eq!(name, AGGREGATOR_LOG);
                assert!(log.store.check_location().await.unwrap().unwrap().is_restored);
            }
            Err(error) => assert!(name == "auth" && error.to_string().contains(AUTHORITY_LOST)),
        }
    }
}

#[tokio::test]
async fn neither_a_replaced_key_nor_an_honest_checkpoint_stops_the_service() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path(), (1, &[])).await;
    let stolen = log.checkpoint().await.unwrap();
    close(log).await;
    let log = open(dir.path(), (2, &[])).await;
    let early = log.checkpoint().await.unwrap();
    append(&log, "refused", 2).await;
    let before = log.checkpoint().await.unwrap();
    let later = LogCheckpoint { size: u64::MAX, ..before.checkpoint().clone() };
    let forged = CheckpointNote::sign(later, [&*keys(1)]);
    for note in [&stolen, &early, &before, &forged] {
        let notes = [note.to_string()];
        log.update((&notes, &notes), 0, None).await.unwrap();
    }
    assert_eq!(log.checkpoint().await.unwrap(), before);
}

#[tokio::test]
async fn a_party_cannot_watch_events_arrive() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path(), (1, &[])).await;
    let (before, _) = log.update((&[], &[]), 0, None).await.unwrap();
    append(&log, "party.submitted", 1).await;
    assert_eq!(log.update((&[], &[]), 0, None).await.unwrap().0, before);
}

#[tokio::test]
async fn the_second_move_of_one_copy_stops_an_authority() {
    let dir = tempfile::tempdir().unwrap();
    let [first, second] = ["first", "second"].map(|name| dir.path().join(name));
    let log = try_open(&first, "auth", (1, &[])).await.unwrap();
    append(&log, RESTORED, 1).await;
    quorate_runtime::store::folder::copy(&first, &second).await.unwrap();
    close(log).await;
    let mut known = BTreeMap::new();
    follow(&try_open(&first, "auth", (1, &[])).await.unwrap(), &mut known).await;
    let (log, notes) =
        (try_open(&second, "auth", (1, &[])).await.unwrap(), Vec::from_iter(known.into_values()));
    assert_eq!(log.update((&notes, &[]), 0, None).await.unwrap_err().code(), "STORE_ROLLED_BACK");
}
