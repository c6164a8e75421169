//! A bulk object that is arriving.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use quorate_crypto::merkle::Hash;
use tokio::sync::OnceCell;

use super::writer::hash_chunk;
use super::{Blob, BlobError, BlobReader};
use crate::leaf::{leaf_hash, leaf_hashes};
use crate::store::{Blobs, LongFile, StoreError};

/// Collects the chunks of an object in any order; clones share the progress.
///
/// The caller stores [`Blob::to_record`] before the first chunk and opens the partial upload again from it
/// after a restart: which chunks have arrived is read off the disk.
#[derive(Clone)]
pub struct PartialUpload {
    blobs: Blobs,
    namespace: String,
    bulk: Arc<Blob>,
    /// Where the chunks of a long object go.
    file: Arc<OnceCell<LongFile>>,
    progress: Arc<Mutex<UploadProgress>>,
}

struct UploadProgress {
    /// One flag per chunk that was written.
    present: Vec<bool>,
    /// Whether all of them are on the disk.
    durable: bool,
}

impl UploadProgress {
    fn is_full(&self) -> bool {
        self.present.iter().all(|there| *there)
    }
}

impl PartialUpload {
    /// Opens the partial upload of an object in a namespace.
    ///
    /// # Errors
    ///
    /// Failures of the store.
    pub async fn open(
        blobs: &Blobs,
        namespace: &str,
        blob: impl Into<Arc<Blob>>,
    ) -> Result<Self, BlobError> {
        let blob = blob.into();
        let mut present = vec![false; blob.leaves().len()];
        let mut file = OnceCell::new();
        if blob.whole().is_some() {
            present = vec![true];
        } else if blobs.root().is_none() {
            let there = blobs.chunks(namespace).await?;
            present = blob.leaves().iter().map(|leaf| there.contains(leaf)).collect();
        } else if let [leaf] = blob.leaves() {
            let there = blobs.has_chunk(namespace, leaf, blob.chunk_len(0)?).await?;
            present = vec![there];
            if there {
                blobs.sync_namespace(namespace).await?;
            }
        } else if let Some(known) = blobs.open_long(namespace, &blob.info().root).await? {
            present = arrived(&known, &blob).await?;
            known.sync().await?;
            // It was opened for reading alone.
            if present.contains(&false) {
                let again = blobs.resume_long(namespace, &blob.info().root).await?;
                file = OnceCell::new_with(Some(again));
            }
        }
        Ok(Self::with(blobs, namespace, blob, (file, present)))
    }

    fn with(
        blobs: &Blobs,
        namespace: &str,
        blob: Arc<Blob>,
        (file, present): (OnceCell<LongFile>, Vec<bool>),
    ) -> Self {
        let durable = !present.contains(&false);
        let progress = Arc::new(Mutex::new(UploadProgress { present, durable }));
        let (blobs, namespace) = (blobs.clone(), namespace.to_owned());
        Self { blobs, namespace, bulk: blob, file: Arc::new(file), progress }
    }

    /// A partial upload that takes chunks without a look at those that are there: for one of several processes that
    /// receive them. Only [`PartialUpload::open`] then tells whether all have arrived.
    #[must_use]
    pub fn unseen(blobs: &Blobs, namespace: &str, blob: impl Into<Arc<Blob>>) -> Self {
        let blob = blob.into();
        let present = vec![blob.whole().is_some(); blob.leaves().len()];
        Self::with(blobs, namespace, blob, (OnceCell::new(), present))
    }

    /// Name and leaves of the object.
    #[must_use]
    pub fn bulk(&self) -> &Blob {
        &self.bulk
    }

    /// Stores chunk `index` after checking length and hash; a chunk that is there is accepted
    /// again without a look at it. With the last chunk the whole object is on the disk when this returns; an
    /// object that is not complete may lose chunks with the power.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`], [`BlobError::ChunkLength`], [`BlobError::WrongChunk`], failures
    /// of the store.
    pub async fn put(&self, index: u64, chunk: Bytes) -> Result<(), BlobError> {
        self.put_hashed(index, chunk, None).await
    }

    /// As [`PartialUpload::put`] for chunk `first` and its successors, which are hashed together.
    pub(super) async fn put_batch(&self, first: u64, chunks: Vec<Bytes>) -> Result<(), BlobError> {
        if let [chunk] = chunks.as_slice() {
            return self.put(first, chunk.clone()).await;
        }
        let hashed = crate::ports::compute(move || (leaf_hashes(&chunks), chunks));
        let (hashes, chunks) = hashed.await.map_err(|_| StoreError::Interrupted)?;
        for (index, (chunk, hash)) in (first..).zip(chunks.into_iter().zip(hashes)) {
            self.put_hashed(index, chunk, Some(hash)).await?;
        }
        Ok(())
    }

    /// Returns whether the chunks go into one file.
    pub(super) fn has_file(&self) -> bool {
        self.bulk.leaves().len() > 1 && self.blobs.root().is_some()
    }

    /// As [`PartialUpload::put`]. `hash` is the chunk's hash, if this process has computed it already.
    async fn put_hashed(
        &self,
        index: u64,
        chunk: Bytes,
        hash: Option<Hash>,
    ) -> Result<(), BlobError> {
        let (expected, leaf) = (self.bulk.chunk_len(index)?, self.bulk.leaf(index)?);
        if chunk.len() != expected {
            let (found, expected) = (chunk.len() as u64, expected as u64);
            return Err(BlobError::ChunkLength { index, found, expected });
        }
        if self.has(index) {
            return Ok(());
        }
        if !self.has_file() {
            if hash_chunk(chunk.clone()).await? != leaf {
                return Err(BlobError::WrongChunk { index });
            }
            self.blobs.put_chunk(&self.namespace, &leaf, chunk).await?;
            let mut progress = self.lock();
            let places = self.bulk.leaves().iter().zip(&mut progress.present);
            places.filter(|(at, _)| **at == leaf).for_each(|(_, there)| *there = true);
            progress.durable = progress.is_full();
            return Ok(());
        }
        let name = self.bulk.info().root;
        let make = || self.blobs.resume_long(&self.namespace, &name);
        let file = self.file.get_or_try_init(make).await?.clone();
        let places: Vec<u64> =
            (0..).zip(self.bulk.leaves()).filter(|(_, l)| **l == leaf).map(|(i, _)| i).collect();
        let (to, written) = (file.clone(), places.clone());
        let write = crate::ports::compute(move || {
            if hash.unwrap_or_else(|| leaf_hash(&chunk)) != leaf {
                return Err(BlobError::WrongChunk { index });
            }
            Ok(written.into_iter().try_for_each(|place| to.write(place, &chunk))?)
        });
        write.await.map_err(|_| StoreError::Interrupted)??;
        let full = {
            let mut progress = self.lock();
            for place in places {
                if let Some(there) =
                    usize::try_from(place).ok().and_then(|i| progress.present.get_mut(i))
                {
                    *there = true;
                }
            }
            progress.is_full() && !progress.durable
        };
        if full {
            file.sync().await?;
            self.lock().durable = true;
        }
        Ok(())
    }

    /// Whether chunk `index` has arrived.
    #[must_use]
    pub fn has(&self, index: u64) -> bool {
        usize::try_from(index).ok().and_then(|i| self.lock().present.get(i).copied()) == Some(true)
    }

    /// The first `limit` half-open ranges of chunks that have not arrived.
    #[must_use]
    pub fn missing(&self, limit: usize) -> Vec<(u64, u64)> {
        let progress = self.lock();
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        for (index, _) in (0u64..).zip(&progress.present).filter(|(_, there)| !**there) {
            if let Some((_, end)) = ranges.last_mut().filter(|(_, end)| *end == index) {
                *end += 1;
            } else if ranges.len() < limit {
                ranges.push((index, index + 1));
            } else {
                break;
            }
        }
        ranges
    }

    /// A reader, once every chunk has arrived and is on the disk.
    #[must_use]
    pub fn complete(&self) -> Option<BlobReader> {
        let reader = || BlobReader::new(&self.blobs, &self.namespace, Arc::clone(&self.bulk));
        self.lock().durable.then(reader)
    }

    fn lock(&self) -> MutexGuard<'_, UploadProgress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Which chunks an earlier run has written whole.
async fn arrived(file: &LongFile, blob: &Arc<Blob>) -> Result<Vec<bool>, BlobError> {
    let (file, blob) = (file.clone(), Arc::clone(blob));
    let count = blob.leaves().len() as u64;
    let look = move |index| Ok(file.read(index, blob.chunk_len(index)?)?.is_some());
    let all = crate::ports::compute(move || (0..count).map(look).collect());
    all.await.map_err(|_| StoreError::Interrupted)?
}
