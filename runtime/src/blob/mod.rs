//! Long vectors as verified chunks: writing, reading, resumable upload and download.
//!
//! A *bulk object* is a byte string cut into chunks of 1 MiB. Its name is its length and the tree
//! hash over the chunks; the leaf hashes in between let every chunk be checked on its own, in any
//! order.
//!
//! Where an object lies follows from its length. One of at most [`WHOLE_BYTES`] is part of the record that
//! names it, so that storing it takes no step of its own; one of a single chunk lies in
//! [`Blobs`](crate::store::Blobs) under its leaf hash; a longer one is one file there. What has arrived of an
//! interrupted transfer is read off the disk, and no progress has to be recorded.

mod client;
mod partial_upload;
mod reader;
mod stream;
mod writer;

use bytes::Bytes;
use quorate_crypto::merkle::{CHUNK_BYTES, Hash, chunk_count, root};
use serde::{Deserialize, Serialize};

use crate::leaf::leaf_hash;
use crate::store::StoreError;

pub use client::{
    DAMAGED_ATTEMPTS, MAX_ANSWER_BYTES, MissingChunks, Transfer, UploadStart, download, upload,
};
pub use partial_upload::PartialUpload;
pub use reader::BlobReader;
pub use stream::{BlobStream, MESSAGE_BYTES_HEADER, StreamedBody, WithChunks};
pub use writer::BlobWriter;

/// Most bytes of an object that lies in the record that names it: one chunk. Beside a file of its own, with two syncs more,
/// a megabyte in the database costs less.
pub const WHOLE_BYTES: usize = CHUNK_BYTES;
/// Most bytes that are worked on at once, since the way to another thread would take longer.
pub const BRIEF_BYTES: usize = 64 << 10;

/// Why a bulk object was refused or could not be moved.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BlobError {
    /// The declared length is not the one the protocol expects; nothing was allocated for it.
    #[error("declared length {declared}, expected {expected}")]
    WrongLength {
        /// Bytes declared by the peer.
        declared: u64,
        /// Bytes the protocol expects.
        expected: u64,
    },
    /// The leaf list is not 32 bytes per chunk.
    #[error("the leaf list does not fit the declared length")]
    LeafCount,
    /// The leaf list does not hash to the root.
    #[error("the leaf list does not hash to the root")]
    WrongRoot,
    /// There is no such chunk, or no such range of bytes.
    #[error("out of range")]
    OutOfRange,
    /// A chunk is shorter or longer than its place allows.
    #[error("chunk {index} has {found} bytes, expected {expected}")]
    ChunkLength {
        /// Which chunk.
        index: u64,
        /// Bytes that came.
        found: u64,
        /// Bytes its place holds.
        expected: u64,
    },
    /// A chunk does not hash to its leaf.
    #[error("chunk {index} does not match its leaf")]
    WrongChunk {
        /// Which chunk.
        index: u64,
    },
    /// The message that opens an upload is malformed.
    #[error("malformed opening of an upload")]
    BadOpening,
    /// The peer refused, for good.
    #[error("refused with status {status}")]
    Refused {
        /// HTTP status.
        status: u16,
        /// The start of the body, usually a problem document.
        body: Vec<u8>,
    },
    /// The peer could not be reached, or kept failing, until the attempts ran out.
    #[error("transfer failed: {0}")]
    Transport(String),
    /// The peer answered with something that is not an answer.
    #[error("malformed answer")]
    BadAnswer,
    /// The local store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl BlobError {
    /// The stable code of this error on the wire.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::WrongLength { .. } => "BULK_WRONG_LENGTH",
            Self::LeafCount => "BULK_LEAF_COUNT",
            Self::WrongRoot => "BULK_WRONG_ROOT",
            Self::OutOfRange => "BULK_OUT_OF_RANGE",
            Self::ChunkLength { .. } => "BULK_CHUNK_LENGTH",
            Self::WrongChunk { .. } => "BULK_WRONG_CHUNK",
            Self::BadOpening => "BULK_BAD_OPENING",
            Self::Refused { .. } => "BULK_REFUSED",
            Self::Transport(_) => "BULK_TRANSPORT",
            Self::BadAnswer => "BULK_BAD_ANSWER",
            Self::Store(StoreError::NoChunk(_)) => "BULK_NO_CHUNK",
            Self::Store(_) => "STORE_FAILED",
        }
    }

    /// The peer's own code, where it refused with a problem document.
    #[must_use]
    pub fn refusal_code(&self) -> Option<String> {
        let Self::Refused { body, .. } = self else { return None };
        let document: serde_json::Value = serde_json::from_slice(body).ok()?;
        document.get("code")?.as_str().map(str::to_owned)
    }

    /// Whether the peer's bytes are at fault, rather than this side or the network.
    #[must_use]
    pub const fn is_peer_fault(&self) -> bool {
        match self {
            Self::WrongLength { .. }
            | Self::LeafCount
            | Self::WrongRoot
            | Self::OutOfRange
            | Self::ChunkLength { .. }
            | Self::WrongChunk { .. }
            | Self::BadOpening
            | Self::BadAnswer => true,
            Self::Refused { .. } | Self::Transport(_) | Self::Store(_) => false,
        }
    }
}

/// Bytes that are wiped when they are dropped, with one fill instead of a write for each byte. The vector's spare capacity must
/// hold no secret.
pub struct WipedBytes(pub Vec<u8>);

impl AsRef<[u8]> for WipedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for WipedBytes {
    fn drop(&mut self) {
        zeroize::zeroize_bytes(&mut self.0);
    }
}

/// The name of a bulk object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BlobInfo {
    /// Bytes in all.
    pub len: u64,
    /// Tree hash over its chunks.
    pub root: Hash,
}

impl BlobInfo {
    /// Whether the object lies in the record that names it, and travels in one request.
    #[must_use]
    pub const fn is_short(&self) -> bool {
        0 < self.len && self.len <= WHOLE_BYTES as u64
    }
}

/// A bulk object's name with its leaf hashes, which are known to hash to the root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blob {
    info: BlobInfo,
    leaves: Vec<Hash>,
    /// All bytes of a short object that lies in its record.
    whole: Option<Bytes>,
}

impl Blob {
    /// Checks a peer's leaf list (32 bytes per chunk) against the name, and the declared length
    /// against the one the protocol expects, before anything is allocated.
    ///
    /// # Errors
    ///
    /// [`BlobError::WrongLength`], [`BlobError::LeafCount`], [`BlobError::WrongRoot`].
    pub fn parse(info: BlobInfo, expected_len: u64, leaves: &[u8]) -> Result<Self, BlobError> {
        if info.len != expected_len {
            return Err(BlobError::WrongLength { declared: info.len, expected: expected_len });
        }
        let (hashes, rest) = leaves.as_chunks::<32>();
        if !rest.is_empty() || hashes.len() as u64 != chunk_count(info.len) {
            return Err(BlobError::LeafCount);
        }
        let leaves: Vec<Hash> = hashes.iter().copied().map(Hash).collect();
        // A short last chunk cannot equal a full one. A sender who says so wants the arrival of the
        // one to count for the other.
        if let Some((last, full)) = leaves.split_last()
            && !info.len.is_multiple_of(CHUNK_BYTES as u64)
            && full.contains(last)
        {
            return Err(BlobError::LeafCount);
        }
        if root(&leaves) != info.root {
            return Err(BlobError::WrongRoot);
        }
        Ok(Self { info, leaves, whole: None })
    }

    /// A short object with its bytes, which its record will hold.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`] for none or more than [`WHOLE_BYTES`].
    pub fn of_whole(bytes: &[u8]) -> Result<Self, BlobError> {
        if bytes.len() > WHOLE_BYTES {
            return Err(BlobError::OutOfRange);
        }
        // Some are plaintexts of a party.
        Self::of_shared(Bytes::from_owner(WipedBytes(bytes.to_vec())))
    }

    /// As [`Blob::of_whole`], without a copy. If the bytes are secret, their owner wipes them.
    fn of_shared(bytes: Bytes) -> Result<Self, BlobError> {
        if !(1..=WHOLE_BYTES).contains(&bytes.len()) {
            return Err(BlobError::OutOfRange);
        }
        let (len, leaf) = (bytes.len() as u64, leaf_hash(&bytes));
        Ok(Self { info: BlobInfo { len, root: leaf }, leaves: vec![leaf], whole: Some(bytes) })
    }

    /// The short object of this name, from bytes that a peer sent.
    ///
    /// # Errors
    ///
    /// [`BlobError::ChunkLength`], [`BlobError::WrongChunk`], [`BlobError::OutOfRange`].
    pub fn parse_whole(info: BlobInfo, bytes: &[u8]) -> Result<Self, BlobError> {
        check_whole_len(info, bytes)?;
        Self::parse_shared(info, Bytes::from_owner(WipedBytes(bytes.to_vec())))
    }

    /// As [`Blob::parse_whole`], without a copy. If the bytes are secret, their owner wipes them.
    ///
    /// # Errors
    ///
    /// As [`Blob::parse_whole`].
    pub fn parse_shared(info: BlobInfo, bytes: Bytes) -> Result<Self, BlobError> {
        check_whole_len(info, &bytes)?;
        let blob = Self::of_shared(bytes)?;
        if blob.info == info { Ok(blob) } else { Err(BlobError::WrongChunk { index: 0 }) }
    }

    /// The bytes of an object that lies in its record.
    #[must_use]
    pub const fn whole(&self) -> Option<&Bytes> {
        self.whole.as_ref()
    }

    /// Length and root.
    #[must_use]
    pub const fn info(&self) -> BlobInfo {
        self.info
    }

    /// One hash per chunk.
    #[must_use]
    pub fn leaves(&self) -> &[Hash] {
        &self.leaves
    }

    /// The leaf list as it goes over the wire: 32 bytes per chunk.
    #[must_use]
    pub fn leaf_bytes(&self) -> Vec<u8> {
        self.leaves.iter().flat_map(|leaf| leaf.0).collect()
    }

    /// Bytes of chunk `index`.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`].
    pub fn chunk_len(&self, index: u64) -> Result<usize, BlobError> {
        let size = CHUNK_BYTES as u64;
        let start = index.checked_mul(size).filter(|start| *start < self.info.len);
        let left = self.info.len - start.ok_or(BlobError::OutOfRange)?;
        usize::try_from(left.min(size)).map_err(|_| BlobError::OutOfRange)
    }

    /// Hash of chunk `index`.
    ///
    /// # Errors
    ///
    /// [`BlobError::OutOfRange`].
    pub fn leaf(&self, index: u64) -> Result<Hash, BlobError> {
        let index = usize::try_from(index).map_err(|_| BlobError::OutOfRange)?;
        self.leaves.get(index).copied().ok_or(BlobError::OutOfRange)
    }

    /// The value to store as a record: length in 8 bytes, root, leaves, and the bytes of a short object.
    #[must_use]
    pub fn to_record(&self) -> Vec<u8> {
        self.append_record(Vec::new())
    }

    /// Returns `record`, followed by [`Blob::to_record`].
    #[must_use]
    pub fn append_record(&self, mut record: Vec<u8>) -> Vec<u8> {
        let whole = self.whole.as_deref().unwrap_or_default();
        record.reserve_exact(40 + 32 * self.leaves.len() + whole.len());
        record.extend(self.info.len.to_le_bytes());
        record.extend(self.info.root.0);
        record.extend(self.leaf_bytes());
        record.extend(whole);
        record
    }

    /// Reads [`Blob::to_record`].
    ///
    /// # Errors
    ///
    /// [`BlobError::LeafCount`], [`BlobError::WrongRoot`], [`BlobError::WrongChunk`].
    pub fn from_record(record: &[u8]) -> Result<Self, BlobError> {
        let (len, rest) = record.split_first_chunk::<8>().ok_or(BlobError::LeafCount)?;
        let (hash, leaves) = rest.split_first_chunk::<32>().ok_or(BlobError::LeafCount)?;
        let len = u64::from_le_bytes(*len);
        let info = BlobInfo { len, root: Hash(*hash) };
        // An object of one chunk has one leaf, which is its root.
        match leaves.strip_prefix(&info.root.0) {
            Some(whole) if !whole.is_empty() && whole.len() as u64 == len => {
                Self::parse_whole(info, whole)
            }
            _ => Self::parse(info, len, leaves),
        }
    }
}

/// Checks that `bytes` have the length of the short object `info`.
fn check_whole_len(info: BlobInfo, bytes: &[u8]) -> Result<(), BlobError> {
    let (found, expected) = (bytes.len() as u64, info.len);
    if found != expected {
        return Err(BlobError::ChunkLength { index: 0, found, expected });
    }
    if info.is_short() { Ok(()) } else { Err(BlobError::OutOfRange) }
}

#[cfg(test)]
mod tests;
