//! Model states in a store. Trees that grow no more are records of their own, written once.

use std::collections::VecDeque;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::{decode_own, encode};

use super::{EngineError, state_from_bulk, state_to_bulk};
use crate::blob::{Blob, BlobError, BlobReader};
use crate::store::{Batch, Store};

/// Kind of the records with trees that grow no more, by job and number.
const TREE: &str = "tree";
/// States that are kept in memory.
const RECENT: usize = 16;

/// The newest state of a job, and the root of what is stored of it, which names all of it.
type NewestState = (String, Hash, Arc<ModelState>);

/// The last states.
static STATES: LazyLock<Mutex<VecDeque<NewestState>>> = LazyLock::new(Mutex::default);

/// Keeps a state that would take long to read: one of many trees.
fn remember(job: &str, root: Hash, state: &Arc<ModelState>) {
    if state.sealed_trees().is_empty() {
        return;
    }
    let mut recent = STATES.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|(known, ..)| known != job);
    recent.push_front((job.to_owned(), root, Arc::clone(state)));
    recent.truncate(RECENT);
}

fn key(job: &str, tree: usize) -> String {
    format!("{job}/{tree:08}")
}

/// Stores the state of a job that followed `before`, which is stored, and returns its object and further writes for the
/// commit that names it.
///
/// # Errors
/// Failures of the store.
pub async fn store_state(
    store: &Store,
    (job, namespace): (&str, &str),
    state: &Arc<ModelState>,
    before: &ModelState,
) -> Result<(Blob, Batch), EngineError> {
    store_from(store, (job, namespace), state, before.sealed_trees().len()).await
}

/// As [`store_state`], with every tree that the store lacks, however many states before this one were not stored.
///
/// # Errors
/// Failures of the store.
pub async fn store_job_state(
    store: &Store,
    (job, namespace): (&str, &str),
    manifest: &Manifest,
    state: &Arc<ModelState>,
) -> Result<(Blob, Batch), EngineError> {
    let mut stored = state.sealed_trees().len();
    // Trees are stored in order. The trees that a training starts from are in its manifest.
    while stored > 0 && store.get_record(TREE, &key(job, stored - 1)).await?.is_none() {
        stored -= 1;
    }
    if stored == 0 && !state.sealed_trees().is_empty() {
        stored = ModelState::of_job(manifest).sealed_trees().len();
    }
    store_from(store, (job, namespace), state, stored).await
}

/// Stores a state whose first `stored` trees need no record.
async fn store_from(
    store: &Store,
    (job, namespace): (&str, &str),
    state: &Arc<ModelState>,
    stored: usize,
) -> Result<(Blob, Batch), EngineError> {
    let trees = state.sealed_trees().iter().enumerate().skip(stored);
    let batch = trees.fold(Batch::new(), |batch, (number, tree)| {
        batch.put_record(TREE, &key(job, number), encode(tree))
    });
    let output = (store.blobs(), namespace);
    let blob = match state.sealed_trees() {
        [] => state_to_bulk(state, output).await?,
        _ => state_to_bulk(&state.without_sealed(), output).await?,
    };
    remember(job, blob.info().root, state);
    Ok((blob, batch))
}

/// Reads what [`store_state`] has stored.
///
/// # Errors
/// Failures of the store; [`BlobError::BadAnswer`] when the object is no model state.
pub async fn load_state(
    store: &Store,
    job: &str,
    manifest: &Manifest,
    reader: &BlobReader,
) -> Result<Arc<ModelState>, EngineError> {
    let root = reader.bulk().info().root;
    let known = {
        let recent = STATES.lock().unwrap_or_else(PoisonError::into_inner);
        recent.iter().find(|(_, known, _)| *known == root).map(|(.., state)| Arc::clone(state))
    };
    if let Some(known) = known {
        return Ok(known);
    }
    let mut state = state_from_bulk(reader).await?;
    if let Some(sealed) = state.lacks_sealed() {
        // Of a training that goes on, the first ones stand in its manifest.
        let mut trees = ModelState::of_job(manifest).sealed_trees().to_vec();
        for (_, record) in store.list_records(TREE, &format!("{job}/")).await? {
            trees.push(decode_own(&record).map_err(|_| BlobError::BadAnswer)?);
        }
        if trees.len() < sealed {
            return Err(BlobError::BadAnswer.into());
        }
        trees.truncate(sealed);
        state = state.with_sealed(trees);
    }
    let state = Arc::new(state);
    remember(job, root, &state);
    Ok(state)
}

/// The write that erases the trees of a job.
pub fn forget_trees(job: &str) -> Batch {
    Batch::new().del_records(TREE, &format!("{job}/"))
}
