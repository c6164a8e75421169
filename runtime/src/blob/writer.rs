//! Building a bulk object from a stream of bytes.

use bytes::{Bytes, BytesMut};
use quorate_crypto::merkle::{CHUNK_BYTES, Hash, root};
use tokio::task::JoinSet;

use super::{Blob, BlobError, BlobInfo, BlobReader, WHOLE_BYTES};
use crate::leaf::{BatchLimit, leaf_hash, leaf_hashes};
use crate::store::{Blobs, LongFile, StoreError};

/// Cuts a stream of bytes into chunks and stores each; holds one batch of chunks in memory, or a few on their way into a bucket.
pub struct BlobWriter {
    blobs: Blobs,
    namespace: String,
    /// Whether a short object goes into the record that will name it.
    in_record: bool,
    /// Whether the object need not survive a crash.
    is_transient: bool,
    buffer: BytesMut,
    /// A chunk that waits for what follows it.
    last: Bytes,
    /// Chunks for the file that wait to be hashed together.
    batch: Vec<Bytes>,
    batch_limit: BatchLimit,
    leaves: Vec<Hash>,
    len: u64,
    /// Where the chunks are, once there is more than one.
    file: Option<LongFile>,
    /// Chunks on their way into a bucket, where each is an object of its own.
    underway: JoinSet<Result<(), StoreError>>,
}

/// Most chunks on their way into a bucket: one alone would wait for the network most of the time.
const UNDERWAY: usize = 8;

impl BlobWriter {
    /// A writer of a new object into a namespace.
    #[must_use]
    pub fn new(blobs: &Blobs, namespace: &str) -> Self {
        Self {
            blobs: blobs.clone(),
            namespace: namespace.to_owned(),
            in_record: false,
            is_transient: false,
            buffer: BytesMut::new(),
            last: Bytes::new(),
            batch: Vec::new(),
            batch_limit: BatchLimit::default(),
            leaves: Vec::new(),
            len: 0,
            file: None,
            underway: JoinSet::new(),
        }
    }

    /// A writer of an object that is read by its [record](Blob::to_record) alone: a short one lies there, and
    /// is durable once the record is committed.
    #[must_use]
    pub fn for_record(blobs: &Blobs, namespace: &str) -> Self {
        Self { in_record: true, ..Self::new(blobs, namespace) }
    }

    /// Returns a writer of an object that lives as long as [its reader](BlobWriter::into_reader). In a folder, the object is a file
    /// without a name, which costs no sync and which a crash erases. In a bucket, the caller erases the namespace.
    #[must_use]
    pub fn transient(blobs: &Blobs, namespace: &str) -> Self {
        Self { is_transient: true, ..Self::for_record(blobs, namespace) }
    }

    /// Appends bytes.
    ///
    /// # Errors
    ///
    /// Failures of the store.
    pub async fn write(&mut self, mut bytes: &[u8]) -> Result<(), BlobError> {
        while !bytes.is_empty() {
            self.release().await?;
            if self.buffer.is_empty() {
                self.buffer.reserve(bytes.len().min(CHUNK_BYTES));
            }
            let (now, later) = bytes.split_at(bytes.len().min(CHUNK_BYTES - self.buffer.len()));
            self.buffer.extend_from_slice(now);
            if self.buffer.len() == CHUNK_BYTES {
                self.last = self.buffer.split().freeze();
            }
            bytes = later;
        }
        Ok(())
    }

    /// Appends bytes without a copy, where they are a chunk of their own: a full one, or the last.
    ///
    /// # Errors
    ///
    /// Failures of the store.
    pub async fn push(&mut self, bytes: impl Into<Bytes>) -> Result<(), BlobError> {
        let bytes = bytes.into();
        self.release().await?;
        if !self.buffer.is_empty() || bytes.len() > CHUNK_BYTES {
            return self.write(&bytes).await;
        }
        self.last = bytes;
        Ok(())
    }

    /// Lets go of the chunk that waited for what follows it: alone it would have been an object of one chunk.
    async fn release(&mut self) -> Result<(), BlobError> {
        let last = std::mem::take(&mut self.last);
        match last.len() {
            0 => Ok(()),
            CHUNK_BYTES => self.append(last).await,
            _ => {
                self.buffer = last.as_ref().into();
                Ok(())
            }
        }
    }

    /// Stores the last chunk and names the object, which is on the disk when this returns, unless it lies in
    /// its record.
    ///
    /// # Errors
    ///
    /// Failures of the store.
    pub async fn finish(mut self) -> Result<Blob, BlobError> {
        self.complete().await
    }

    /// As [`BlobWriter::finish`], and returns a reader of the object.
    ///
    /// # Errors
    ///
    /// Failures of the store.
    pub async fn into_reader(mut self) -> Result<BlobReader, BlobError> {
        let blob = self.complete().await?;
        let reader = BlobReader::new(&self.blobs, &self.namespace, blob);
        Ok(match self.file {
            Some(file) => reader.with_file(file),
            None => reader,
        })
    }

    async fn complete(&mut self) -> Result<Blob, BlobError> {
        if self.last.is_empty() {
            self.last = self.buffer.split().freeze();
        }
        let last = std::mem::take(&mut self.last);
        if self.len == 0 {
            return self.one(last).await;
        }
        self.append(last).await?;
        self.write_batch().await?;
        let info = BlobInfo { len: self.len, root: root(&self.leaves) };
        if let Some(file) = self.file.take_if(|_| !self.is_transient) {
            file.finish(info.root).await?;
        }
        while let Some(stored) = self.underway.join_next().await {
            stored.map_err(|_| StoreError::Interrupted)??;
        }
        Ok(Blob { info, leaves: std::mem::take(&mut self.leaves), whole: None })
    }

    /// An object of at most one chunk.
    async fn one(&self, chunk: Bytes) -> Result<Blob, BlobError> {
        let len = chunk.len() as u64;
        if self.in_record && (1..=WHOLE_BYTES).contains(&chunk.len()) {
            return Blob::of_shared(chunk);
        }
        let mut leaves = Vec::new();
        if len > 0 {
            let leaf = hash_chunk(chunk.clone()).await?;
            self.blobs.put_chunk(&self.namespace, &leaf, chunk).await?;
            leaves.push(leaf);
        }
        Ok(Blob { info: BlobInfo { len, root: root(&leaves) }, leaves, whole: None })
    }

    /// Stores the next chunk of a long object.
    async fn append(&mut self, chunk: Bytes) -> Result<(), BlobError> {
        if self.blobs.root().is_none() {
            return self.send(chunk).await;
        }
        if self.len == 0 {
            self.batch_limit = BatchLimit::reserve();
        }
        self.len += chunk.len() as u64;
        self.batch.push(chunk);
        if self.batch.len() >= self.batch_limit.chunks() {
            self.write_batch().await?;
        }
        Ok(())
    }

    /// Hashes the waiting chunks, and writes them to the file.
    async fn write_batch(&mut self) -> Result<(), BlobError> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let file = match &self.file {
            Some(file) => file.clone(),
            None if self.is_transient => {
                // The folder of the job exists already, so no further folder has to be created and synced.
                let top = self.namespace.split('/').next().unwrap_or_default();
                self.blobs.begin_long(top).await?.unlink().await?
            }
            None => self.blobs.begin_long(&self.namespace).await?,
        };
        self.file = Some(file.clone());
        let (first, chunks) = (self.leaves.len() as u64, std::mem::take(&mut self.batch));
        let work = move || {
            let written =
                (first..).zip(&chunks).try_for_each(|(index, chunk)| file.write(index, chunk));
            written.map(|()| leaf_hashes(&chunks))
        };
        let leaves = crate::ports::compute(work).await.map_err(|_| StoreError::Interrupted)??;
        self.leaves.extend(leaves);
        Ok(())
    }
}

impl BlobWriter {
    /// Sends the next chunk to a bucket.
    async fn send(&mut self, chunk: Bytes) -> Result<(), BlobError> {
        while self.underway.len() >= UNDERWAY {
            let stored = self.underway.join_next().await.unwrap_or(Ok(Ok(())));
            stored.map_err(|_| StoreError::Interrupted)??;
        }
        self.len += chunk.len() as u64;
        let leaf = hash_chunk(chunk.clone()).await?;
        self.leaves.push(leaf);
        let (blobs, namespace) = (self.blobs.clone(), self.namespace.clone());
        let put = async move { blobs.put_chunk(&namespace, &leaf, chunk).await };
        self.underway.spawn(crate::ports::in_process(put));
        Ok(())
    }
}

/// Hashes on the blocking pool: a chunk takes half a millisecond or more.
pub(super) async fn hash_chunk(chunk: Bytes) -> Result<Hash, StoreError> {
    crate::ports::compute(move || leaf_hash(&chunk)).await.map_err(|_| StoreError::Interrupted)
}
