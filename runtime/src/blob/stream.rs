//! Blobs of any length in the body of one request or response.
//!
//! A *streamed blob* is the leaf list, if there is more than one chunk, followed by all bytes. A *streamed message* puts a
//! header in front, as [`UploadStart`](super::UploadStart) does. Sender and receiver hold a few chunks at a time, or one batch.

use std::collections::VecDeque;
use std::fmt::Display;
use std::future::ready;
use std::pin::pin;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use quorate_crypto::merkle::chunk_count;
use reqwest::Response;
use serde::Deserialize;
use tokio::task::JoinHandle;
use utoipa::IntoParams;

use super::{Blob, BlobError, BlobInfo, BlobReader, BlobWriter, PartialUpload};
use crate::leaf::BatchLimit;
use crate::store::{Blobs, StoreError};

/// The response header that gives the length of a message that is followed by a streamed blob.
pub const MESSAGE_BYTES_HEADER: &str = "quorate-message-bytes";
/// Longest silence in a body.
const STALL: Duration = Duration::from_secs(15);
/// Most chunks that are checked and stored while the next one arrives.
const UNDERWAY: usize = 3;
/// Longest time that a batch waits for its next chunk. On a slow line, chunks are thus stored one by one.
const BATCH_WAIT: Duration = Duration::from_millis(250);

/// The query that asks for a long vector in the same response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct WithChunks {
    /// Whether the service may append all chunks of a long vector to the response, after their hashes.
    #[serde(default)]
    pub chunks: bool,
}

/// A body that is arriving. Its methods fail with [`BlobError::Transport`] if the body ends early or stalls.
///
/// # Security
/// The caller must compare the length in a [`BlobInfo`] with the length that the job fixes, before it passes the info on.
pub struct BlobStream {
    parts: BoxStream<'static, Result<Bytes, String>>,
    /// Bytes that have arrived and were not read yet.
    rest: Bytes,
}

impl BlobStream {
    /// Returns a stream of these parts.
    pub fn new<E: Display + 'static>(
        parts: impl Stream<Item = Result<Bytes, E>> + Send + 'static,
    ) -> Self {
        let parts = parts.map(|part| part.map_err(|error| error.to_string())).boxed();
        Self { parts, rest: Bytes::new() }
    }

    /// Returns a stream of a body that has arrived completely.
    #[must_use]
    pub fn of_bytes(body: Bytes) -> Self {
        Self { parts: stream::empty().boxed(), rest: body }
    }

    /// Returns the body of a response.
    #[must_use]
    pub fn of_response(response: Response) -> Self {
        Self::new(response.bytes_stream().map(|part| part.map_err(reqwest::Error::without_url)))
    }

    /// Returns the length of the message at the start of a response, if a streamed blob follows that message.
    #[must_use]
    pub fn read_message_len(response: &Response) -> Option<usize> {
        response.headers().get(MESSAGE_BYTES_HEADER)?.to_str().ok()?.parse().ok()
    }

    /// Waits for more bytes, and returns whether the body has ended instead.
    async fn is_ended(&mut self) -> Result<bool, BlobError> {
        while self.rest.is_empty() {
            let part = tokio::time::timeout(STALL, self.parts.next()).await;
            match part.map_err(|_| BlobError::Transport("the body has stalled".to_owned()))? {
                Some(part) => self.rest = part.map_err(BlobError::Transport)?,
                None => return Ok(true),
            }
        }
        Ok(false)
    }

    /// Reads the next `len` bytes.
    ///
    /// # Errors
    /// [`BlobError::Transport`].
    pub async fn read(&mut self, len: usize) -> Result<Bytes, BlobError> {
        if self.rest.len() >= len {
            return Ok(self.rest.split_to(len));
        }
        let mut bytes = BytesMut::with_capacity(len);
        while bytes.len() < len {
            if self.is_ended().await? {
                return Err(BlobError::Transport("the body ended before its length".to_owned()));
            }
            let count = self.rest.len().min(len - bytes.len());
            bytes.extend_from_slice(&self.rest.split_to(count));
        }
        Ok(bytes.freeze())
    }

    /// Reads the header of a streamed message, which has at most `max` bytes.
    ///
    /// # Errors
    /// [`BlobError::BadOpening`] for a longer header; [`BlobError::Transport`].
    pub async fn read_header(&mut self, max: usize) -> Result<Bytes, BlobError> {
        let len = self.read(4).await?;
        let len = len.first_chunk::<4>().map(|len| u32::from_le_bytes(*len));
        let len = len.and_then(|len| usize::try_from(len).ok()).filter(|len| *len <= max);
        self.read(len.ok_or(BlobError::BadOpening)?).await
    }

    /// Reads the leaf list of a streamed blob, and checks it against `info`.
    ///
    /// # Errors
    /// As [`Blob::parse`]; [`BlobError::Transport`].
    pub async fn read_leaves(&mut self, info: BlobInfo) -> Result<Blob, BlobError> {
        let leaves = match chunk_count(info.len) {
            1 => Bytes::copy_from_slice(&info.root.0),
            count => self.read(to_usize(count.saturating_mul(32))?).await?,
        };
        Blob::parse(info, info.len, &leaves)
    }

    /// Checks that nothing follows.
    async fn finish(mut self) -> Result<(), BlobError> {
        if self.is_ended().await? { Ok(()) } else { Err(BlobError::BadOpening) }
    }

    /// Stores the chunks that follow the leaf list. The chunks before a failure remain in `upload`. If the caller drops the
    /// future, the chunks of the current batch must be sent again.
    ///
    /// # Errors
    /// As [`PartialUpload::put`]; [`BlobError::BadOpening`] if more bytes follow; [`BlobError::Transport`].
    pub async fn store(mut self, upload: &PartialUpload) -> Result<(), BlobError> {
        let mut chunks = ArrivingChunks::new(upload);
        let mut outcome = self.read_chunks(&mut chunks).await;
        outcome = outcome.and(chunks.flush().await);
        for put in chunks.underway {
            outcome = outcome.and(put.await.map_err(|_| StoreError::Interrupted)?);
        }
        outcome?;
        self.finish().await
    }

    async fn read_chunks(&mut self, chunks: &mut ArrivingChunks<'_>) -> Result<(), BlobError> {
        let blob = chunks.upload.bulk();
        for index in 0..chunk_count(blob.info().len) {
            let mut next = pin!(self.read(blob.chunk_len(index)?));
            let chunk = match tokio::time::timeout(BATCH_WAIT, &mut next).await {
                Ok(chunk) => chunk?,
                Err(_) => {
                    chunks.flush().await?;
                    next.await?
                }
            };
            chunks.batch.push(chunk);
            if chunks.batch.len() >= chunks.limit.chunks() {
                chunks.flush().await?;
            }
        }
        Ok(())
    }

    /// Reads a streamed blob into memory.
    ///
    /// # Errors
    /// [`BlobError::WrongChunk`] if the bytes are not those of `info`; otherwise as [`BlobStream::read_leaves`].
    pub async fn into_memory(
        mut self,
        info: BlobInfo,
        (blobs, namespace): (&Blobs, &str),
    ) -> Result<BlobReader, BlobError> {
        let expected = self.read_leaves(info).await?;
        let bytes = self.read(to_usize(info.len)?).await?;
        self.finish().await?;
        check_leaves(&expected, BlobReader::in_memory(blobs, namespace, bytes).await?)
    }

    /// Reads a streamed blob that must survive a crash. A short blob stays in memory, because the caller stores it in its record.
    /// After a failure, a [download](super::download) fetches only the missing chunks.
    ///
    /// # Errors
    /// As [`BlobStream::into_memory`] and [`BlobStream::store`].
    pub async fn into_stored(
        mut self,
        info: BlobInfo,
        (blobs, namespace): (&Blobs, &str),
    ) -> Result<BlobReader, BlobError> {
        if info.is_short() {
            return self.into_memory(info, (blobs, namespace)).await;
        }
        let upload = PartialUpload::open(blobs, namespace, self.read_leaves(info).await?).await?;
        self.store(&upload).await?;
        upload.complete().ok_or(BlobError::BadAnswer)
    }

    /// Reads a streamed blob that need not survive a crash: see [`BlobWriter::transient`].
    ///
    /// # Errors
    /// As [`BlobStream::into_memory`]; failures of the store.
    pub async fn into_transient(
        mut self,
        info: BlobInfo,
        (blobs, namespace): (&Blobs, &str),
    ) -> Result<BlobReader, BlobError> {
        let expected = self.read_leaves(info).await?;
        let mut writer = BlobWriter::transient(blobs, namespace);
        for index in 0..chunk_count(info.len) {
            let chunk = self.read(expected.chunk_len(index)?).await?;
            writer.push(chunk).await?;
        }
        self.finish().await?;
        check_leaves(&expected, writer.into_reader().await?)
    }
}

/// The chunks of a stream on their way into an upload.
struct ArrivingChunks<'a> {
    upload: &'a PartialUpload,
    /// Chunks that wait to be hashed together.
    batch: Vec<Bytes>,
    /// The index of the batch's first chunk.
    first: u64,
    limit: BatchLimit,
    underway: VecDeque<JoinHandle<Result<(), BlobError>>>,
}

impl<'a> ArrivingChunks<'a> {
    fn new(upload: &'a PartialUpload) -> Self {
        let limit = if upload.has_file() { BatchLimit::reserve() } else { BatchLimit::default() };
        Self { upload, batch: Vec::new(), first: 0, limit, underway: VecDeque::new() }
    }

    /// Starts to store the batch, and waits until there is room for the next one.
    async fn flush(&mut self) -> Result<(), BlobError> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let (upload, first, batch) =
            (self.upload.clone(), self.first, std::mem::take(&mut self.batch));
        self.first += batch.len() as u64;
        // A task outlives this request, so the last chunk is synced even if the sender hangs up.
        let put = async move { upload.put_batch(first, batch).await };
        self.underway.push_back(crate::ports::spawn(put));
        if self.underway.len() * self.limit.chunks() >= UNDERWAY
            && let Some(oldest) = self.underway.pop_front()
        {
            oldest.await.map_err(|_| StoreError::Interrupted)??;
        }
        Ok(())
    }
}

fn check_leaves(expected: &Blob, reader: BlobReader) -> Result<BlobReader, BlobError> {
    let mut pairs = expected.leaves().iter().zip(reader.bulk().leaves());
    match pairs.position(|(expected, found)| expected != found) {
        Some(index) => Err(BlobError::WrongChunk { index: index as u64 }),
        None => Ok(reader),
    }
}

fn to_usize(len: u64) -> Result<usize, BlobError> {
    usize::try_from(len).map_err(|_| BlobError::OutOfRange)
}

/// A body to send: some bytes, followed by a streamed blob.
pub struct StreamedBody {
    /// The value of `Content-Length`.
    pub len: u64,
    /// The parts of the body. A chunk is read when the connection has room for it.
    pub parts: BoxStream<'static, Result<Bytes, BlobError>>,
}

impl StreamedBody {
    /// Returns `start`, followed by the blob of `reader`.
    #[must_use]
    pub fn after(mut start: Vec<u8>, reader: &BlobReader) -> Self {
        let (reader, info) = (reader.clone(), reader.bulk().info());
        if chunk_count(info.len) > 1 {
            start.extend(reader.bulk().leaf_bytes());
        }
        let len = start.len() as u64 + info.len;
        let chunks = stream::iter(0..chunk_count(info.len)).then(move |index| {
            let reader = reader.clone();
            async move { reader.chunk(index).await }
        });
        Self { len, parts: stream::once(ready(Ok(Bytes::from(start)))).chain(chunks).boxed() }
    }
}
