//! Verified reading of a stored bulk object.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use quorate_crypto::merkle::{CHUNK_BYTES, root};
use tokio::sync::OnceCell;

use super::{Blob, BlobError, BlobInfo, WHOLE_BYTES};
use crate::leaf::leaf_hashes;
use crate::store::{Blobs, LongFile, StoreError};

/// Reads a bulk object; every chunk is checked each time.
#[derive(Clone)]
pub struct BlobReader {
    blobs: Blobs,
    namespace: String,
    bulk: Arc<Blob>,
    /// The file of a long object; none in stores of versions that kept its chunks apart.
    file: Arc<OnceCell<Option<LongFile>>>,
    /// All bytes of a long object that is in no store.
    memory: Option<Bytes>,
}

impl BlobReader {
    /// A reader of an object whose chunks are in a namespace.
    #[must_use]
    pub fn new(blobs: &Blobs, namespace: &str, blob: impl Into<Arc<Blob>>) -> Self {
        let (blobs, namespace, blob) = (blobs.clone(), namespace.to_owned(), blob.into());
        Self { blobs, namespace, bulk: blob, file: Arc::default(), memory: None }
    }

    /// Returns a reader of bytes that stay in memory. Only a short object can be read again from its record.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`] if there are no bytes.
    pub async fn in_memory(
        blobs: &Blobs,
        namespace: &str,
        bytes: Bytes,
    ) -> Result<Self, BlobError> {
        if bytes.len() <= WHOLE_BYTES {
            return Ok(Self::new(blobs, namespace, Blob::of_shared(bytes)?));
        }
        let shared = bytes.clone();
        let hash = move || leaf_hashes(&shared.chunks(CHUNK_BYTES).collect::<Vec<_>>());
        let leaves = crate::ports::compute(hash).await.map_err(|_| StoreError::Interrupted)?;
        let info = BlobInfo { len: bytes.len() as u64, root: root(&leaves) };
        let blob = Blob { info, leaves, whole: None };
        Ok(Self { memory: Some(bytes), ..Self::new(blobs, namespace, blob) })
    }

    /// Returns this reader with the file of its object, which need not have a name.
    pub(super) fn with_file(self, file: LongFile) -> Self {
        Self { file: Arc::new(OnceCell::new_with(Some(Some(file)))), ..self }
    }

    /// Name and leaves of the object.
    #[must_use]
    pub fn bulk(&self) -> &Blob {
        &self.bulk
    }

    /// Chunk `index`.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`]; [`StoreError::NoChunk`] and others of the store.
    pub async fn chunk(&self, index: u64) -> Result<Bytes, BlobError> {
        let (leaf, len) = (self.bulk.leaf(index)?, self.bulk.chunk_len(index)?);
        if let Some(whole) = self.bulk.whole() {
            return Ok(whole.clone());
        }
        if let Some(memory) = &self.memory {
            let start = usize::try_from(index).map_err(|_| BlobError::OutOfRange)? * CHUNK_BYTES;
            return Ok(memory.slice(start..start + len));
        }
        if let Some(file) = self.file().await? {
            let read = crate::ports::compute(move || file.read(index, len));
            let chunk = read.await.map_err(|_| StoreError::Interrupted)??;
            return Ok(chunk.ok_or(StoreError::Damaged(leaf))?);
        }
        let chunk = self.blobs.get_chunk(&self.namespace, &leaf).await?;
        if chunk.len() != len {
            return Err(StoreError::Damaged(leaf).into());
        }
        Ok(chunk)
    }

    async fn file(&self) -> Result<Option<LongFile>, StoreError> {
        if self.bulk.leaves().len() < 2 {
            return Ok(None);
        }
        let name = self.bulk.info().root;
        let open = || self.blobs.open_long(&self.namespace, &name);
        self.file.get_or_try_init(open).await.cloned()
    }

    /// Bytes `range` of the object, which the caller holds in memory whole.
    ///
    /// # Errors
    ///
    /// As [`BlobReader::chunk`].
    pub async fn read_range(&self, range: Range<u64>) -> Result<Vec<u8>, BlobError> {
        Ok(self.read(range).await?.into())
    }

    /// As [`BlobReader::read_range`]; bytes of one chunk are not copied.
    ///
    /// # Errors
    ///
    /// As [`BlobReader::chunk`].
    pub async fn read(&self, range: Range<u64>) -> Result<Bytes, BlobError> {
        if range.start > range.end || range.end > self.bulk.info().len {
            return Err(BlobError::OutOfRange);
        }
        let size = CHUNK_BYTES as u64;
        let to_usize = |n: u64| usize::try_from(n).map_err(|_| BlobError::OutOfRange);
        if let Some(memory) = &self.memory {
            return Ok(memory.slice(to_usize(range.start)?..to_usize(range.end)?));
        }
        let mut out = Vec::new();
        let mut at = range.start;
        while at < range.end {
            let mut chunk = self.chunk(at / size).await?;
            let start = at - at % size;
            let end = range.end.min(start + chunk.len() as u64);
            if end <= at {
                return Err(BlobError::OutOfRange);
            }
            let part = to_usize(at - start)?..to_usize(end - start)?;
            if (at, end) == (range.start, range.end) {
                chunk.truncate(part.end);
                return Ok(chunk.split_off(part.start));
            }
            if out.is_empty() {
                out.reserve_exact(to_usize(range.end - range.start)?);
            }
            out.extend_from_slice(chunk.get(part).ok_or(BlobError::OutOfRange)?);
            at = end;
        }
        Ok(out.into())
    }
}
