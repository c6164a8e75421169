//! Pairs the database of a shared store with its bucket, so that no process uses the database with other vectors.
//!
//! A record holds a random id, and the bucket holds a marker object that is named after the id. The marker moves with a
//! copy of the bucket, so the bucket's address can change.

use std::collections::HashSet;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::ObjectStoreExt as _;
use object_store::path::Path as ObjectPath;
use rand_core::Rng as _;

use super::blobs::{PROBED, is_absent, short};
use super::shared::is_outage;
use super::{Blobs, Store, StoreError};
use crate::clock::os_rng;

/// Kind of the record with the id, a space, and the address at which the marker was created.
const MARKER: &str = "bucket-marker";
/// Folder of the markers in a bucket.
const MARKERS: &str = "stores";

/// The state of the check that a bucket belongs to the database.
#[derive(Default)]
pub(super) struct Pairing {
    /// The bucket's address, as this process was given it.
    url: String,
    /// The value of the record [`MARKER`], once the database has one.
    expected: OnceLock<String>,
    is_confirmed: AtomicBool,
}

impl Pairing {
    pub(super) fn new(url: String) -> Self {
        Self { url, ..Self::default() }
    }
}

fn locate_folder(id: &str) -> ObjectPath {
    ObjectPath::from(MARKERS).join(id)
}

fn locate_marker(id: &str) -> ObjectPath {
    locate_folder(id).join("marker")
}

impl Blobs {
    /// Fails if the database names a marker that the bucket lacks.
    pub(super) async fn check_marker(&self) -> Result<(), StoreError> {
        let Pairing { url, expected, is_confirmed } = self.pairing();
        let Some(expected) = expected.get().filter(|_| !is_confirmed.load(Ordering::Relaxed))
        else {
            return Ok(());
        };
        let (id, first) = expected.split_once(' ').unwrap_or((expected, ""));
        let marker = locate_marker(id);
        match self.files().get(&marker).await {
            Ok(_) => {
                is_confirmed.store(true, Ordering::Relaxed);
                Ok(())
            }
            Err(error) if is_absent(&error) => Err(StoreError::WrongBucket {
                given: url.clone(),
                first: first.to_owned(),
                marker: marker.to_string(),
            }),
            Err(error) => Err(error.into()),
        }
    }
}

impl Store {
    /// Checks the bucket when the store opens. During an outage, the first write or probe does that instead.
    pub(super) async fn pair_at_start(&self, is_reachable: bool) -> Result<(), StoreError> {
        self.load_marker().await?;
        if !is_reachable {
            return Ok(());
        }
        match self.pair().await {
            Err(StoreError::Blob(error)) if is_outage(&error) => Ok(()),
            Err(StoreError::Interrupted) => Ok(()),
            done => done,
        }
    }

    /// Checks that the bucket belongs to the database, and pairs the two if the database has no bucket yet.
    pub(super) async fn pair(&self) -> Result<(), StoreError> {
        let pair = async {
            if !self.load_marker().await? && self.is_bucket_plausible().await? {
                self.create_marker().await?;
            }
            self.blobs().check_marker().await
        };
        tokio::time::timeout(PROBED, pair).await.map_err(|_| StoreError::Interrupted)?
    }

    /// Reads the record of the marker, and returns whether there is one.
    async fn load_marker(&self) -> Result<bool, StoreError> {
        let expected = &self.blobs().pairing().expected;
        if expected.get().is_none()
            && let Some(record) = self.get_record(MARKER, "").await?
        {
            expected.get_or_init(|| String::from_utf8_lossy(&record).into_owned());
        }
        Ok(expected.get().is_some())
    }

    /// Returns whether the database has no jobs, or the bucket holds vectors of one of them.
    ///
    /// A store of an earlier version has jobs but no marker. Without this check, one start with a wrong address would
    /// lock out all processes with the right one.
    async fn is_bucket_plausible(&self) -> Result<bool, StoreError> {
        let jobs = self.list_shared_jobs().await?;
        if jobs.is_empty() {
            return Ok(true);
        }
        let listed = self.blobs().files().list_with_delimiter(None).await?;
        let folders: HashSet<&str> =
            listed.common_prefixes.iter().filter_map(ObjectPath::filename).collect();
        Ok(jobs.iter().any(|job| folders.contains(short(job).as_str())))
    }

    /// Returns the ids of all state machines in a shared store.
    pub(super) async fn list_shared_jobs(&self) -> Result<Vec<String>, StoreError> {
        let Some(shared) = self.shared() else { return Ok(Vec::new()) };
        Ok(sqlx::query_scalar("SELECT DISTINCT id FROM machines").fetch_all(&shared.rows).await?)
    }

    async fn create_marker(&self) -> Result<(), StoreError> {
        let blobs = self.blobs();
        let id = format!("{:016x}", os_rng().next_u64());
        // The object comes first, so that a crash leaves no record without its marker.
        blobs.files().put(&locate_marker(&id), Bytes::from_static(b"quorate").into()).await?;
        let own = format!("{id} {}", blobs.pairing().url).into_bytes();
        let first = self.first_record(MARKER, "", own.clone()).await?;
        blobs.pairing().expected.get_or_init(|| String::from_utf8_lossy(&first).into_owned());
        if first != own {
            blobs.delete_objects(Some(&locate_folder(&id))).await?;
        }
        Ok(())
    }
}
