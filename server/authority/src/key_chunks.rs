//! Copies the chunks of stored functional keys into the database, where a standby finds them. The files of
//! such an authority are only a cache.

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_runtime::blob::{Blob, BlobError, BlobReader};
use quorate_runtime::store::{Batch, Store};
use quorate_service::routes;

use crate::keys::{namespace, record_key};
use crate::records::{KEY_CHUNK, RELEASED_KEY};

fn chunk_key(job: &Hash, label: &Label, leaf: &Hash) -> String {
    format!("{}/{leaf}", record_key(job, label))
}

/// Copies a key from its files into records, unless it is short enough for its own record.
pub(crate) async fn save(
    store: &Store,
    (job, label): (&Hash, &Label),
    key: &Blob,
) -> Result<(), BlobError> {
    if key.whole().is_some() {
        return Ok(());
    }
    let reader = BlobReader::new(store.blobs(), &namespace(job, label), key.clone());
    for (index, leaf) in (0..).zip(key.leaves()) {
        let chunk = reader.chunk(index).await?.to_vec();
        store
            .commit(Batch::new().put_record(KEY_CHUNK, &chunk_key(job, label, leaf), chunk))
            .await?;
    }
    Ok(())
}

/// Writes the files of a key that another process has saved.
pub(crate) async fn restore(
    store: &Store,
    (job, label): (&Hash, &Label),
    key: &Blob,
) -> Result<(), BlobError> {
    let space = namespace(job, label);
    // The last chunk is written last.
    let Some(last) = (key.leaves().len() as u64).checked_sub(1) else { return Ok(()) };
    if BlobReader::new(store.blobs(), &space, key.clone()).chunk(last).await.is_ok() {
        return Ok(());
    }
    for leaf in key.leaves() {
        let chunk = store.require_record(KEY_CHUNK, &chunk_key(job, label, leaf)).await?;
        store.blobs().put_chunk(&space, leaf, chunk.into()).await?;
    }
    Ok(())
}

/// Prepares an authority's embedded store for its move into PostgreSQL, which copies only rows.
///
/// # Errors
/// Failures of the store.
pub async fn prepare_move(store: &Store) -> anyhow::Result<()> {
    for (record, value) in store.list_records(RELEASED_KEY, "").await? {
        let Some((job, label)) = record.split_once('/') else { continue };
        let (job, label) = (routes::job_id(job)?, routes::label_id(label)?);
        save(store, (&job, &label), &Blob::from_record(&value)?).await?;
    }
    Ok(())
}
