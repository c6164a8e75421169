//! Objects of many chunks: one file each, so that a whole object takes one sync.
//!
//! Each chunk has four bytes behind it, its CRC-32: what a cut write or a failing disk has left is noticed
//! without a second hash over everything.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use quorate_crypto::merkle::{CHUNK_BYTES, Hash};
use rand_core::Rng as _;

use super::{Blobs, StoreError, blocking, open_private, sync_dir};
use crate::clock::os_rng;

const CHECKSUM: usize = 4;
/// Bytes from the start of one chunk to that of the next.
const STRIDE: u64 = (CHUNK_BYTES + CHECKSUM) as u64;

/// The file of a long object; clones share it.
#[derive(Clone)]
pub(crate) struct LongFile(Arc<LongFileState>);

struct LongFileState {
    file: Mutex<File>,
    path: PathBuf,
}

impl Blobs {
    fn long_path(&self, namespace: &str, name: &str) -> Result<PathBuf, StoreError> {
        super::blobs::check(namespace)?;
        let root = self.root().ok_or(StoreError::BadNamespace)?;
        Ok(root.join(namespace).join(format!("{name}.long")))
    }

    /// A file for a long object whose name is not known yet: see [`LongFile::finish`].
    pub(crate) async fn begin_long(&self, namespace: &str) -> Result<LongFile, StoreError> {
        let name = format!("part-{:016x}", os_rng().next_u64());
        self.create(namespace, self.long_path(namespace, &name)?).await
    }

    /// The file of the long object of this name, with what an earlier run wrote to it.
    pub(crate) async fn resume_long(
        &self,
        namespace: &str,
        name: &Hash,
    ) -> Result<LongFile, StoreError> {
        self.create(namespace, self.long_path(namespace, &name.to_string())?).await
    }

    async fn create(&self, namespace: &str, path: PathBuf) -> Result<LongFile, StoreError> {
        self.ensure(namespace).await?;
        blocking(move || Ok(LongFile::of(open_private(&path)?, path))).await
    }

    /// The long object of this name, if it is stored as one file.
    pub(crate) async fn open_long(
        &self,
        namespace: &str,
        name: &Hash,
    ) -> Result<Option<LongFile>, StoreError> {
        if self.root().is_none() {
            return Ok(None);
        }
        let path = self.long_path(namespace, &name.to_string())?;
        blocking(move || match File::open(&path) {
            Ok(file) => Ok(Some(LongFile::of(file, path))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StoreError::Io { path, error }),
        })
        .await
    }
}

impl LongFile {
    fn of(file: File, path: PathBuf) -> Self {
        Self(Arc::new(LongFileState { file: Mutex::new(file), path }))
    }

    /// The long object in this file.
    #[cfg(feature = "shared")]
    pub(super) fn open(path: &std::path::Path) -> Result<Self, StoreError> {
        Ok(Self::of(File::open(path).map_err(StoreError::io(path))?, path.to_owned()))
    }

    /// Chunk `index`, whatever its length, if it is whole; `None` behind the last. Blocks.
    #[cfg(feature = "shared")]
    pub(super) fn next(&self, index: u64) -> Result<Option<Option<Bytes>>, StoreError> {
        let end = self.at(index, |file| file.seek(SeekFrom::End(0)))?;
        let left = end.saturating_sub(index.saturating_mul(STRIDE)).min(STRIDE);
        let Some(len) = usize::try_from(left).ok().and_then(|left| left.checked_sub(CHECKSUM))
        else {
            return Ok(None);
        };
        self.read(index, len).map(Some)
    }

    fn at<T>(
        &self,
        index: u64,
        work: impl FnOnce(&mut File) -> io::Result<T>,
    ) -> Result<T, StoreError> {
        let mut file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        let start = SeekFrom::Start(index.saturating_mul(STRIDE));
        file.seek(start).and_then(|_| work(&mut file)).map_err(StoreError::io(&self.0.path))
    }

    /// Writes chunk `index`, which is not durable before a [`LongFile::sync`]. Blocks.
    pub(crate) fn write(&self, index: u64, chunk: &[u8]) -> Result<(), StoreError> {
        let sum = crc32fast::hash(chunk).to_le_bytes();
        self.at(index, |file| file.write_all(chunk).and_then(|()| file.write_all(&sum)))
    }

    /// Chunk `index` of `len` bytes, unless it is missing or damaged. Blocks.
    pub(crate) fn read(&self, index: u64, len: usize) -> Result<Option<Bytes>, StoreError> {
        let whole = len + CHECKSUM;
        let mut chunk = Vec::with_capacity(whole);
        self.at(index, |file| file.take(whole as u64).read_to_end(&mut chunk))?;
        let Some((bytes, sum)) = chunk.split_last_chunk::<CHECKSUM>() else { return Ok(None) };
        if chunk.len() != whole || crc32fast::hash(bytes).to_le_bytes() != *sum {
            return Ok(None);
        }
        chunk.truncate(len);
        Ok(Some(chunk.into()))
    }

    /// Removes the file's name, so that the file is erased when its last clone is dropped.
    pub(crate) async fn unlink(self) -> Result<Self, StoreError> {
        let path = self.0.path.clone();
        blocking(move || fs::remove_file(&path).map_err(StoreError::io(&path))).await?;
        Ok(self)
    }

    /// Makes durable what was written, and the file's name.
    pub(crate) async fn sync(&self) -> Result<(), StoreError> {
        let this = self.clone();
        blocking(move || this.sync_data().and_then(|()| this.sync_name())).await
    }

    fn sync_data(&self) -> Result<(), StoreError> {
        let file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.sync_data().map_err(StoreError::io(&self.0.path))
    }

    fn sync_name(&self) -> Result<(), StoreError> {
        self.0.path.parent().map_or(Ok(()), sync_dir)
    }

    /// Gives the object its name, and makes all of it durable.
    pub(crate) async fn finish(self, name: Hash) -> Result<(), StoreError> {
        blocking(move || {
            let path = &self.0.path;
            self.sync_data()?;
            fs::rename(path, path.with_file_name(format!("{name}.long")))
                .map_err(StoreError::io(path))?;
            self.sync_name()
        })
        .await
    }
}
