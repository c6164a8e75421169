//! Caches each authority's list of parties, and notices when a list is out of date.
//!
//! Every response of an authority about a job carries [`REVOCATIONS_HEADER`], and no sum is decrypted without such a response
//! from every authority. A changed value marks the list as outdated before the response is handled. No party is admitted on an
//! outdated list, so a revoked key gets no sum for which its authority released a key after the revocation.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::http::{HeaderMap, HeaderValue};
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_runtime::clock::os_rng;
use quorate_runtime::store::{Batch, StoreError};
use quorate_service::access::{NO_REVOCATIONS, REVOCATIONS_HEADER};
use rand_core::Rng as _;

use super::AuthorityClients;
use crate::records::REVOCATION_NOTICE;

/// The shortest time between two readings that an unknown caller can cause.
const REST: Duration = Duration::from_secs(1);

/// The cached lists, by the address of the authority.
#[derive(Default)]
pub(super) struct PartyLists {
    lists: Mutex<HashMap<String, CachedPartyList>>,
    /// Held during a reading, so that an older list never replaces a newer one.
    reading: tokio::sync::Mutex<()>,
}

/// One authority's list.
#[derive(Default)]
struct CachedPartyList {
    /// The keys of the parties that are not removed.
    keys: HashMap<Name, VerifyKey>,
    removed: HashSet<Name>,
    /// The start of the latest reading, of the latest successful one, and of the latest failed one.
    tried: Option<Instant>,
    read: Option<Instant>,
    failed: Option<Instant>,
    /// The moment at which the latest revocation was noticed.
    outdated: Option<Instant>,
    /// The latest value of [`REVOCATIONS_HEADER`].
    revocations: Option<HeaderValue>,
    /// The latest record of the kind [`REVOCATION_NOTICE`].
    notice: Vec<u8>,
}

impl PartyLists {
    fn with<T>(&self, url: &str, change: impl FnOnce(&mut CachedPartyList) -> T) -> T {
        let mut lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        change(lists.entry(url.to_owned()).or_default())
    }
}

fn reject_unread(url: &str) -> Rejection {
    let why =
        format!("the current list of parties has not been fetched from the authority at {url} yet");
    Rejection::new(Code::Unavailable, why)
}

impl AuthorityClients {
    /// Marks an authority's list as outdated if its response reports a revocation. The caller must not use the response if
    /// this function fails.
    pub(super) async fn note_revocations(
        &self,
        url: &str,
        headers: &HeaderMap,
    ) -> Result<(), StoreError> {
        let reported = headers.get(REVOCATIONS_HEADER);
        let has_changed = self.lists.with(url, |list| {
            let has_changed = match (reported, &list.revocations) {
                (Some(reported), Some(known)) => reported != known,
                (Some(reported), None) => reported != NO_REVOCATIONS,
                // A proxy has answered.
                (None, _) => false,
            };
            if has_changed {
                list.outdated = Some(Instant::now());
            }
            has_changed
        });
        if !has_changed {
            return Ok(());
        }
        if self.store.is_shared() {
            // A random value never repeats, in whichever order the processes write.
            let mut notice = vec![0; 16];
            os_rng().fill_bytes(&mut notice);
            self.store.commit(Batch::new().put_record(REVOCATION_NOTICE, url, notice)).await?;
        }
        self.lists.with(url, |list| list.revocations = reported.cloned());
        Ok(())
    }

    /// Marks the lists as outdated for which another process on a shared store has noted a revocation.
    pub(crate) async fn load_revocations(&self) -> Result<(), StoreError> {
        if !self.store.is_shared() {
            return Ok(());
        }
        for (url, notice) in self.store.list_records(REVOCATION_NOTICE, "").await? {
            self.lists.with(&url, |list| {
                if list.notice != notice {
                    (list.notice, list.outdated) = (notice, Some(Instant::now()));
                }
            });
        }
        Ok(())
    }

    /// Reads the lists of all authorities as they are now.
    ///
    /// # Errors
    /// [`Code::Unavailable`] if an authority does not answer.
    pub(crate) async fn refresh_parties(&self) -> Result<(), Rejection> {
        let now = Instant::now();
        for url in &self.urls {
            self.read_since(url, now).await?;
        }
        Ok(())
    }

    /// Returns the key of a party that every authority knows and none has removed. The lists are read `again` if the caller
    /// suspects a new key, and if the party is unknown.
    pub(crate) async fn party(
        &self,
        party: &Name,
        again: bool,
    ) -> Result<Option<VerifyKey>, Rejection> {
        for url in &self.urls {
            let outdated =
                |list: &mut CachedPartyList| list.outdated.filter(|at| list.read < Some(*at));
            if let Some(since) = self.lists.with(url, outdated) {
                self.read_since(url, since).await?;
            }
        }
        if again || self.find_key(party).ok().flatten().is_none() {
            for url in &self.urls {
                self.list(url).await;
            }
            // A party gives up if it is called unknown, so a list that may lack it must not decide.
            let is_stale = |url: &&String| self.lists.with(url, |list| list.failed > list.read);
            if let Some(url) = self.urls.iter().find(is_stale)
                && self.find_remover(party).is_none()
            {
                return Err(reject_unread(url));
            }
        }
        self.find_key(party)
    }

    /// Returns an authority whose cached list says that it has removed a party.
    pub(crate) fn find_remover(&self, party: &Name) -> Option<Name> {
        let mut all = self.all().ok()?.into_iter();
        let found = all.find(|own| self.lists.with(&own.url, |list| list.removed.contains(party)));
        found.map(|authority| authority.info.name)
    }

    fn find_key(&self, party: &Name) -> Result<Option<VerifyKey>, Rejection> {
        let mut key = None;
        for url in &self.urls {
            let found =
                self.lists.with(url, |list| list.read.map(|_| list.keys.get(party).copied()));
            let found = found.ok_or_else(|| reject_unread(url))?;
            if found.is_none() || (key.is_some() && key != found) {
                return Ok(None);
            }
            key = found;
        }
        Ok(key)
    }

    /// Reads an authority's list at most once in [`REST`], because any caller can cause this reading.
    pub(super) async fn list(&self, url: &str) {
        let wanted = Instant::now();
        if let Some(tried) = self.lists.with(url, |list| list.tried) {
            tokio::time::sleep(REST.saturating_sub(tried.elapsed())).await;
        }
        let _reading = self.lists.reading.lock().await;
        if self.lists.with(url, |list| list.tried < Some(wanted)) {
            self.read_list(url).await;
        }
    }

    /// Ensures that the cached list was read at or after `since`. All callers that wait share one reading.
    async fn read_since(&self, url: &str, since: Instant) -> Result<(), Rejection> {
        let wanted = Instant::now();
        let _reading = self.lists.reading.lock().await;
        if self.lists.with(url, |list| list.read < Some(since) && list.failed < Some(wanted)) {
            self.read_list(url).await;
        }
        let is_current = self.lists.with(url, |list| list.read >= Some(since));
        if is_current { Ok(()) } else { Err(reject_unread(url)) }
    }

    /// Reads an authority's list. The caller holds `reading`.
    async fn read_list(&self, url: &str) {
        let begun = Some(Instant::now());
        self.lists.with(url, |list| list.tried = begun);
        match self.fetch_parties(url).await {
            Ok(listed) => {
                let (removed, current): (Vec<_>, Vec<_>) =
                    listed.into_iter().partition(|one| one.removed);
                let removed = removed.into_iter().map(|one| one.party).collect();
                let keys = current
                    .into_iter()
                    .map(|one| (one.party, VerifyKey::from(one.verify)))
                    .collect();
                self.lists.with(url, |list| {
                    (list.keys, list.removed, list.read) = (keys, removed, begun)
                });
            }
            Err(error) => {
                tracing::warn!(url, "the parties of an authority cannot be read: {error:#}");
                self.lists.with(url, |list| list.failed = begun);
            }
        }
    }
}
