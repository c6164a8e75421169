//! Objects of many chunks: one file each, so that a whole object takes one sync.
//!
//! Each chunk has four bytes behind it, its CRC-32: what a cut write or a failing disk has left is noticed
//! without a second hash over everything. A party with a store key [seals](super::inputs) each chunk instead.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use quorate_crypto::merkle::{CHUNK_BYTES, Hash};
use rand_core::Rng as _;

use super::inputs::SEALED_LONG;
use super::seal::OVERHEAD;
use super::{Blobs, StoreError, StoreKey, blocking, open_private, sync_dir};
use crate::clock::os_rng;

const CHECKSUM: usize = 4;

/// The file of a long object; clones share it.
#[derive(Clone)]
pub(crate) struct LongFile(Arc<LongFileState>);

struct LongFileState {
    file: Mutex<File>,
    path: PathBuf,
    key: Option<StoreKey>,
}

impl Blobs {
    fn long_path(&self, namespace: &str, name: &str) -> Result<PathBuf, StoreError> {
        super::blobs::check(namespace)?;
        let root = self.root().ok_or(StoreError::BadNamespace)?;
        let extension = self.key().map_or("long", |_| SEALED_LONG);
        Ok(root.join(namespace).join(format!("{name}.{extension}")))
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
        let key = self.key().cloned();
        blocking(move || Ok(LongFile::of(open_private(&path)?, path, key))).await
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
        let (path, key) = (self.long_path(namespace, &name.to_string())?, self.key().cloned());
        blocking(move || match File::open(&path) {
            Ok(file) => Ok(Some(LongFile::of(file, path, key))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StoreError::Io { path, error }),
        })
        .await
    }
}

impl LongFile {
    fn of(file: File, path: PathBuf, key: Option<StoreKey>) -> Self {
        Self(Arc::new(LongFileState { file: Mutex::new(file), path, key }))
    }

    /// Returns the bytes that the file adds to each chunk.
    fn overhead(&self) -> usize {
        self.0.key.as_ref().map_or(CHECKSUM, |_| OVERHEAD)
    }

    /// Returns the bytes from the start of one chunk to that of the next.
    fn stride(&self) -> u64 {
        (CHUNK_BYTES + self.overhead()) as u64
    }

    /// The unsealed long object in this file.
    pub(super) fn open(path: &std::path::Path) -> Result<Self, StoreError> {
        Ok(Self::of(File::open(path).map_err(StoreError::io(path))?, path.to_owned(), None))
    }

    /// Seals the whole chunks into a file at `path`, and syncs it. Gaps stay gaps. Blocks.
    pub(super) fn copy(&self, path: PathBuf, key: &StoreKey) -> Result<(), StoreError> {
        let sealed = Self::of(open_private(&path)?, path, Some(key.clone()));
        for index in 0.. {
            let Some(chunk) = self.next(index)? else { break };
            chunk.map_or(Ok(()), |chunk| sealed.write(index, &chunk))?;
        }
        sealed.sync_data()
    }

    /// Chunk `index`, whatever its length, if it is whole; `None` behind the last. Blocks.
    pub(super) fn next(&self, index: u64) -> Result<Option<Option<Bytes>>, StoreError> {
        let end = self.at(index, |file| file.seek(SeekFrom::End(0)))?;
        let left = end.saturating_sub(index.saturating_mul(self.stride())).min(self.stride());
        let Some(len) =
            usize::try_from(left).ok().and_then(|left| left.checked_sub(self.overhead()))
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
        let start = SeekFrom::Start(index.saturating_mul(self.stride()));
        file.seek(start).and_then(|_| work(&mut file)).map_err(StoreError::io(&self.0.path))
    }

    /// Writes chunk `index`, which is not durable before a [`LongFile::sync`]. Blocks.
    pub(crate) fn write(&self, index: u64, chunk: &[u8]) -> Result<(), StoreError> {
        if let Some(key) = &self.0.key {
            let sealed = key.seal(SEALED_LONG, &index.to_string(), chunk);
            return self.at(index, |file| file.write_all(&sealed));
        }
        let sum = crc32fast::hash(chunk).to_le_bytes();
        self.at(index, |file| file.write_all(chunk).and_then(|()| file.write_all(&sum)))
    }

    /// Chunk `index` of `len` bytes, unless it is missing or damaged. Blocks.
    pub(crate) fn read(&self, index: u64, len: usize) -> Result<Option<Bytes>, StoreError> {
        let whole = len + self.overhead();
        let mut chunk = Vec::with_capacity(whole);
        self.at(index, |file| file.take(whole as u64).read_to_end(&mut chunk))?;
        if let Some(key) = &self.0.key {
            let opened = key.open(SEALED_LONG, &index.to_string(), &chunk);
            return Ok(opened.filter(|chunk| chunk.len() == len).map(Bytes::from));
        }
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
            let named = path.with_file_name(name.to_string());
            fs::rename(path, named.with_extension(path.extension().unwrap_or_default()))
                .map_err(StoreError::io(path))?;
            self.sync_name()
        })
        .await
    }
}
