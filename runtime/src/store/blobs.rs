//! Chunks of vectors: files named by their hash, grouped in namespaces that are erased whole.

use std::collections::HashSet;
use std::error::Error;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::local::LocalFileSystem;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectStore, ObjectStoreExt as _};
use quorate_crypto::merkle::{CHUNK_BYTES, Hash};
use tokio::sync::Mutex;

use super::inputs::SEALED_CHUNK;
#[cfg(feature = "shared")]
use super::pairing::Pairing;
use super::seal::OVERHEAD;
use super::{StoreError, StoreKey, blocking, make_dir, sync_dir};
use crate::clock::now_ms;
use crate::leaf::leaf_hash;

/// Longest time for a first look at a bucket.
#[cfg(feature = "shared")]
pub(super) const PROBED: Duration = Duration::from_secs(8);
/// Most namespaces that are remembered as created.
const MAX_DURABLE: usize = 256;

/// A folder or bucket of immutable chunks of at most [`CHUNK_BYTES`]; clones share it.
///
/// A namespace is a path such as `job7/round3`, of `/`-separated parts of letters, digits, `-`
/// and `_`: one per job at the top, so that a job is erased with one call.
#[derive(Clone)]
pub struct Blobs {
    inner: Arc<BlobBackend>,
}

struct BlobBackend {
    files: Box<dyn ObjectStore>,
    /// `None` for a bucket.
    folder: Option<Folder>,
    /// `None` for a folder.
    fallback: Option<DeleteFallback>,
    /// The key of a party's [inputs](super::inputs).
    key: OnceLock<StoreKey>,
    #[cfg(feature = "shared")]
    pairing: Pairing,
    /// The last answer of [`Blobs::find_outage`].
    outage: Mutex<Option<OutageCheck>>,
}

struct OutageCheck {
    at_ms: u64,
    cause: Option<String>,
}

impl BlobBackend {
    fn local(files: Box<dyn ObjectStore>, folder: Option<Folder>) -> Self {
        Self {
            files,
            folder,
            fallback: None,
            key: OnceLock::new(),
            #[cfg(feature = "shared")]
            pairing: Pairing::default(),
            outage: Mutex::default(),
        }
    }
}

/// Two clients of the same bucket.
#[cfg(feature = "shared")]
pub(super) struct BucketClients {
    pub(super) files: Box<dyn ObjectStore>,
    /// The client that deletes with `DeleteObject` instead of `DeleteObjects`.
    pub(super) one_by_one: Box<dyn ObjectStore>,
    pub(super) url: String,
}

/// The way to delete on servers without `DeleteObjects`, such as Google Cloud Storage.
#[cfg_attr(not(feature = "shared"), allow(dead_code))]
struct DeleteFallback {
    one_by_one: Box<dyn ObjectStore>,
    /// Whether the fallback has succeeded after a batch failed.
    is_needed: AtomicBool,
}

struct Folder {
    root: PathBuf,
    /// Namespaces whose folders are known to be on the disk.
    durable: Mutex<HashSet<String>>,
}

impl Blobs {
    /// Opens the chunk store in `root`, creating the folder if needed.
    ///
    /// # Errors
    ///
    /// Failures of the file system.
    pub async fn open(root: PathBuf) -> Result<Self, StoreError> {
        #[cfg(feature = "simulation")]
        if let Some(files) = crate::ports::world::blobs(&root) {
            let inner = BlobBackend::local(Box::new(files), None);
            return Ok(Self { inner: Arc::new(inner) });
        }
        let path = root.clone();
        blocking(move || make_dir(&path)).await?;
        // `with_fsync` syncs the staged file before and the folder after its rename.
        let files = Box::new(LocalFileSystem::new_with_prefix(&root)?.with_fsync(true));
        let folder = Some(Folder { root, durable: Mutex::default() });
        Ok(Self { inner: Arc::new(BlobBackend::local(files, folder)) })
    }

    /// Chunks in a bucket that other processes use as well.
    #[cfg(feature = "shared")]
    pub(super) fn in_bucket(BucketClients { files, one_by_one, url }: BucketClients) -> Self {
        let fallback = Some(DeleteFallback { one_by_one, is_needed: AtomicBool::new(false) });
        let pairing = Pairing::new(url);
        let key = OnceLock::new();
        let outage = Mutex::default();
        Self {
            inner: Arc::new(BlobBackend { files, folder: None, fallback, key, pairing, outage }),
        }
    }

    #[cfg(feature = "shared")]
    pub(super) fn pairing(&self) -> &Pairing {
        &self.inner.pairing
    }

    #[cfg(feature = "shared")]
    pub(super) fn files(&self) -> &dyn ObjectStore {
        &*self.inner.files
    }

    /// Checks that a bucket writes, reads, lists and deletes. Returns false during an outage, because the bucket may
    /// come back.
    #[cfg(feature = "shared")]
    pub(super) async fn look(&self, url: &str) -> Result<bool, StoreError> {
        match tokio::time::timeout(PROBED, self.try_operations(url)).await {
            Ok(Err(StoreError::Blob(error))) if super::shared::is_outage(&error) => {
                tracing::warn!(%error, url, "the bucket cannot be used now");
                Ok(false)
            }
            Ok(Err(StoreError::Blob(error))) => {
                Err(StoreError::NoBucket(url.to_owned(), super::s3_client::describe_error(&error)))
            }
            Ok(done) => done.map(|()| true),
            Err(_) => {
                tracing::warn!(url, "the bucket does not answer");
                Ok(false)
            }
        }
    }

    /// Stores one object and erases it in the same way as the objects of a job.
    #[cfg(feature = "shared")]
    async fn try_operations(&self, url: &str) -> Result<(), StoreError> {
        use rand_core::Rng as _;
        // Processes that start at the same time must not erase each other's object.
        let folder = ObjectPath::from(format!("probe/{:016x}", crate::clock::os_rng().next_u64()));
        let (files, probe) = (&self.inner.files, folder.clone().join("probe"));
        let written = Bytes::from_static(b"quorate");
        let stored = files.put(&probe, written.clone().into()).await?;
        if files.get(&probe).await?.bytes().await? != written {
            let why = "it returned different bytes from those that were written";
            return Err(StoreError::NoBucket(url.to_owned(), why.to_owned()));
        }
        files.list_with_delimiter(Some(&folder)).await?;
        let undeletable = |why: String| Err(StoreError::Undeletable(url.to_owned(), why));
        match self.delete_with_fallback(Some(&folder)).await {
            Err(error) if super::shared::is_outage(&error) => return Err(error.into()),
            Err(error) => return undeletable(error.to_string()),
            Ok(()) => {}
        }
        match files.get(&probe).await {
            Err(error) if is_absent(&error) => {}
            Err(error) => return Err(error.into()),
            Ok(_) => return undeletable("a deleted object is still there".to_owned()),
        }
        // A bucket whose versioning is suspended calls the version "null".
        if stored.version.is_some_and(|version| version != "null") {
            tracing::warn!(
                url,
                "the bucket keeps old versions of erased objects; turn versioning off, or let old versions expire \
                 after a day"
            );
        }
        Ok(())
    }

    /// Writes a few bytes to a bucket, as every vector has to.
    #[cfg(feature = "shared")]
    pub(super) async fn probe(&self) -> Result<(), StoreError> {
        let (probe, few) = (ObjectPath::from("probe/health"), Bytes::from_static(b"quorate"));
        let written = tokio::time::timeout(PROBED, self.inner.files.put(&probe, few.into())).await;
        let late = |_| object_store::Error::Generic {
            store: "S3",
            source: "a write has timed out".into(),
        };
        written.map_err(late)??;
        Ok(())
    }

    /// Returns why the bucket cannot be read, if the chunks are in one. The cause names no address, so any caller may see it.
    #[doc(hidden)]
    pub async fn find_outage(&self) -> Option<String> {
        /// Callers poll, and each look is a request to the bucket.
        const KEPT_MS: u64 = 5000;
        /// The client's own retries end before this.
        const PATIENCE: Duration = Duration::from_secs(4);
        self.inner.fallback.as_ref()?;
        let mut last = self.inner.outage.lock().await;
        if let Some(check) = last.as_ref().filter(|check| now_ms() < check.at_ms + KEPT_MS) {
            return check.cause.clone();
        }
        let probe = ObjectPath::from("probe/health");
        let cause = match tokio::time::timeout(PATIENCE, self.inner.files.get(&probe)).await {
            Ok(Err(error)) if !is_absent(&error) => {
                tracing::warn!(%error, "the bucket cannot be used now");
                let causes =
                    std::iter::successors(Some(&error as &dyn Error), |last| (*last).source());
                let of_system = causes.filter_map(|cause| cause.downcast_ref::<io::Error>()).last();
                Some(of_system.map_or("it answers with an error".to_owned(), ToString::to_string))
            }
            Ok(_) => None,
            Err(_) => Some("it does not answer".to_owned()),
        };
        *last = Some(OutageCheck { at_ms: now_ms(), cause: cause.clone() });
        cause
    }

    pub(super) fn key(&self) -> Option<&StoreKey> {
        self.inner.key.get()
    }

    pub(super) fn set_key(&self, key: StoreKey) {
        let _ = self.inner.key.set(key);
    }

    /// Returns the length of the file of a chunk of `len` bytes.
    fn stored_len(&self, len: usize) -> u64 {
        (len + self.key().map_or(0, |_| OVERHEAD)) as u64
    }

    /// Returns the last parts of the namespaces directly below `parent`, which is empty for the top. A bucket lists none.
    #[doc(hidden)]
    pub async fn list_namespaces(&self, parent: &str) -> Result<Vec<String>, StoreError> {
        if !parent.is_empty() {
            check(parent)?;
        }
        let Some(dir) = self.root().map(|root| root.join(parent)) else { return Ok(Vec::new()) };
        blocking(move || match fs::read_dir(&dir) {
            Ok(entries) => {
                let names =
                    entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
                Ok(names.filter(|name| check(name).is_ok()).collect())
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(StoreError::Io { path: dir, error }),
        })
        .await
    }

    /// The folder; `None` for a bucket, where every chunk is an object of its own.
    pub(crate) fn root(&self) -> Option<&Path> {
        self.inner.folder.as_ref().map(|folder| folder.root.as_path())
    }

    /// Hashes of the chunks of a namespace in a bucket.
    pub(crate) async fn chunks(&self, namespace: &str) -> Result<HashSet<Hash>, StoreError> {
        check(namespace)?;
        let listed = self.inner.files.list_with_delimiter(Some(&self.path(namespace))).await?;
        let name = |path: &ObjectPath| {
            let name = URL_SAFE_NO_PAD.decode(path.filename()?.strip_suffix(".chunk")?).ok()?;
            name.try_into().ok().map(Hash)
        };
        Ok(listed.objects.iter().filter_map(|one| name(&one.location)).collect())
    }

    /// Stores a chunk under its leaf hash and returns when it would survive a loss of power.
    ///
    /// The caller has computed or checked the hash. A chunk already there is written again, since
    /// the one seen may still be on its way to the disk.
    ///
    /// # Errors
    ///
    /// [`StoreError::BadNamespace`], failures of the file system.
    pub async fn put_chunk(
        &self,
        namespace: &str,
        hash: &Hash,
        bytes: Bytes,
    ) -> Result<(), StoreError> {
        let path = self.chunk_path(namespace, hash)?;
        #[cfg(feature = "shared")]
        self.check_marker().await?;
        self.ensure(namespace).await?;
        let bytes = match self.key().cloned() {
            Some(key) => blocking(move || Ok(key.seal(SEALED_CHUNK, "", &bytes).into())).await?,
            None => bytes,
        };
        self.inner.files.put(&path, bytes.into()).await?;
        Ok(())
    }

    /// Reads a chunk and checks it against its hash.
    ///
    /// # Errors
    ///
    /// [`StoreError::NoChunk`], [`StoreError::Damaged`], failures of the file system.
    pub async fn get_chunk(&self, namespace: &str, hash: &Hash) -> Result<Bytes, StoreError> {
        let path = self.chunk_path(namespace, hash)?;
        let found = match self.inner.files.get(&path).await {
            Err(error) if is_absent(&error) => return Err(StoreError::NoChunk(*hash)),
            other => other?,
        };
        if found.meta.size > self.stored_len(CHUNK_BYTES) {
            return Err(StoreError::Damaged(*hash));
        }
        let (bytes, hash, key) = (found.bytes().await?, *hash, self.key().cloned());
        blocking(move || {
            let bytes = match key {
                Some(key) => key.open(SEALED_CHUNK, "", &bytes).map(Bytes::from),
                None => Some(bytes),
            };
            bytes.filter(|bytes| leaf_hash(bytes) == hash).ok_or(StoreError::Damaged(hash))
        })
        .await
    }

    /// Whether a chunk of `len` bytes is there. It may not be durable yet: see
    /// [`Blobs::sync_namespace`].
    ///
    /// # Errors
    ///
    /// [`StoreError::BadNamespace`], failures of the file system.
    pub async fn has_chunk(
        &self,
        namespace: &str,
        hash: &Hash,
        len: usize,
    ) -> Result<bool, StoreError> {
        let (files, path) = (&self.inner.files, self.chunk_path(namespace, hash)?);
        let found = match files.head(&path).await {
            Err(error @ object_store::Error::NotFound { .. }) if !is_absent(&error) => {
                files.get(&path).await.map(|found| found.meta)
            }
            found => found,
        };
        match found {
            Ok(found) => Ok(found.size == self.stored_len(len)),
            Err(error) if is_absent(&error) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Makes every chunk that is visible in a namespace durable.
    ///
    /// A process killed between the rename of a chunk and the sync of its folder leaves a chunk
    /// that is visible after the restart and gone after a later loss of power.
    ///
    /// # Errors
    ///
    /// [`StoreError::BadNamespace`], failures of the file system.
    pub async fn sync_namespace(&self, namespace: &str) -> Result<(), StoreError> {
        check(namespace)?;
        let Some(root) = self.root() else { return Ok(()) };
        let dir = root.join(namespace);
        blocking(move || if dir.exists() { sync_dir(&dir) } else { Ok(()) }).await
    }

    /// Whether anything was ever stored in a namespace that was not erased since; a bucket may always have
    /// something.
    ///
    /// # Errors
    ///
    /// [`StoreError::BadNamespace`], failures of the file system.
    pub fn has_namespace(&self, namespace: &str) -> Result<bool, StoreError> {
        check(namespace)?;
        let Some(root) = self.root() else { return Ok(true) };
        // One look at a folder takes less time than the way to another thread.
        let dir = root.join(namespace);
        dir.try_exists().map_err(StoreError::io(&dir))
    }

    /// Erases a namespace and those below it; no error if there is none.
    ///
    /// # Errors
    ///
    /// [`StoreError::BadNamespace`], failures of the file system.
    pub async fn delete_namespace(&self, namespace: &str) -> Result<(), StoreError> {
        check(namespace)?;
        let Some(folder) = &self.inner.folder else {
            return self.delete_objects(Some(&self.path(namespace))).await;
        };
        let mut durable = folder.durable.lock().await;
        durable.retain(|known| {
            known
                .strip_prefix(namespace)
                .is_none_or(|rest| !rest.is_empty() && !rest.starts_with('/'))
        });
        if !self.has_namespace(namespace)? {
            return Ok(());
        }
        let dir = folder.root.join(namespace);
        blocking(move || match fs::remove_dir_all(&dir) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(StoreError::Io { path: dir, error })
            }
            Err(_) => Ok(()),
            Ok(()) => dir.parent().map_or(Ok(()), sync_dir),
        })
        .await
    }

    pub(super) async fn delete_objects(
        &self,
        under: Option<&ObjectPath>,
    ) -> Result<(), StoreError> {
        #[cfg(feature = "shared")]
        self.check_marker().await?;
        let deleted = self.delete_with_fallback(under).await;
        if let Err(error @ object_store::Error::PermissionDenied { .. }) = &deleted {
            tracing::error!(%error, "the bucket does not erase objects; grant s3:DeleteObject and s3:ListBucket");
        }
        Ok(deleted?)
    }

    /// Deletes objects in batches, or one by one if the server rejects a batch.
    async fn delete_with_fallback(&self, under: Option<&ObjectPath>) -> object_store::Result<()> {
        let BlobBackend { files, fallback, .. } = &*self.inner;
        let Some(fallback) = fallback else { return delete_listed(&**files, under).await };
        if !fallback.is_needed.load(Ordering::Relaxed) {
            // "Not found" counts as a failure too: it may refer to the batch operation instead of an object.
            let listed = files.list(under).map_ok(|one| one.location).boxed();
            match files.delete_stream(listed).try_for_each(|_| std::future::ready(Ok(()))).await {
                Ok(()) => return Ok(()),
                Err(error) => tracing::debug!(%error, "batch deletion failed; deleting one by one"),
            }
        }
        delete_listed(&*fallback.one_by_one, under).await?;
        fallback.is_needed.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Erases all namespaces.
    ///
    /// # Errors
    /// Failures of the file system.
    pub async fn delete_all(&self) -> Result<(), StoreError> {
        let Some(root) = self.root().map(Path::to_owned) else {
            return self.delete_objects(None).await;
        };
        let names = blocking(move || {
            let entries = fs::read_dir(&root).map_err(StoreError::io(&root))?;
            Ok(entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect())
        });
        let names: Vec<String> = names.await?;
        for name in names {
            self.delete_namespace(&name).await?;
        }
        Ok(())
    }

    /// Creates a namespace's folder durably, once: two first chunks written at the same time must
    /// not return before the folder's own name is on the disk.
    pub(super) async fn ensure(&self, namespace: &str) -> Result<(), StoreError> {
        let Some(folder) = &self.inner.folder else { return Ok(()) };
        let mut durable = folder.durable.lock().await;
        if durable.contains(namespace) {
            return Ok(());
        }
        let (root, name) = (folder.root.clone(), namespace.to_owned());
        blocking(move || {
            make_dir(&root.join(&name))?;
            // An earlier run may have been killed between creating a folder and syncing its parent.
            let mut dir = root;
            sync_dir(&dir)?;
            for part in name.split('/') {
                dir.push(part);
                sync_dir(&dir)?;
            }
            Ok(())
        })
        .await?;
        // Every round has namespaces of its own, and to create one again is cheap.
        if durable.len() >= MAX_DURABLE {
            durable.clear();
        }
        durable.insert(namespace.to_owned());
        Ok(())
    }
}

/// Returns whether an error proves that an object does not exist.
///
/// A proxy without a route also answers 404, so a bucket must name the code `NoSuchKey`. The response to `HEAD` has no body
/// and therefore proves nothing.
pub(super) fn is_absent(error: &object_store::Error) -> bool {
    let object_store::Error::NotFound { source, .. } = error else { return false };
    let text = source.to_string();
    !text.contains("status code: 404") || text.contains("NoSuchKey")
}

/// Deletes all objects under a prefix. Objects that are already gone are not an error.
async fn delete_listed(
    files: &dyn ObjectStore,
    under: Option<&ObjectPath>,
) -> object_store::Result<()> {
    let listed = files.list(under).map_ok(|one| one.location).boxed();
    let mut done = files.delete_stream(listed);
    while let Some(one) = done.next().await {
        match one {
            Err(error) if !is_absent(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

pub(super) fn check(namespace: &str) -> Result<(), StoreError> {
    let good = |part: &str| {
        (1..=128).contains(&part.len())
            && part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    if namespace.len() <= 512 && namespace.split('/').all(good) {
        Ok(())
    } else {
        Err(StoreError::BadNamespace)
    }
}

/// A part of a key in a bucket: what is long in hexadecimal digits is shorter in base64, since not every server
/// takes long keys. No part of a namespace ends so.
pub(super) fn short(part: &str) -> String {
    let digits = part.len() >= 24 && !part.bytes().any(|byte| byte.is_ascii_uppercase());
    match hex::decode(part) {
        Ok(bytes) if digits => URL_SAFE_NO_PAD.encode(bytes) + ".",
        _ => part.to_owned(),
    }
}

impl Blobs {
    /// Where the chunks of a namespace are, which was checked.
    fn path(&self, namespace: &str) -> ObjectPath {
        match self.inner.folder {
            Some(_) => namespace.into(),
            None => namespace.split('/').map(short).collect::<Vec<_>>().join("/").into(),
        }
    }

    // `ab/cd/HASH` is a chunk of the namespace `ab/cd`; a hash could also name a nested namespace, so
    // chunks carry a suffix that no namespace part can have.
    fn chunk_path(&self, namespace: &str, hash: &Hash) -> Result<ObjectPath, StoreError> {
        check(namespace)?;
        let name = match self.inner.folder {
            Some(_) if self.key().is_some() => format!("{hash}.{SEALED_CHUNK}"),
            Some(_) => format!("{hash}.chunk"),
            None => URL_SAFE_NO_PAD.encode(hash.0) + ".chunk",
        };
        Ok(self.path(namespace).join(name))
    }
}
