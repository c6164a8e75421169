//! Implements a party's cache of the keys with which it verifies totals.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_crypto::tag::TagKey;

/// A party's keys for tags. They live in memory, and only their encrypted shares are stored.
#[derive(Default)]
pub(super) struct TagKeys {
    /// By job; `None` if an authority has no share.
    known: Mutex<HashMap<Hash, Option<Arc<TagKey>>>>,
}

impl TagKeys {
    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<Hash, Option<Arc<TagKey>>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn forget(&self, job: &Hash) {
        self.lock().remove(job);
    }
}
