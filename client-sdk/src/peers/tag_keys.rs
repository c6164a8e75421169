//! Implements a party's cache of the keys with which it verifies totals.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_crypto::tag::TagKey;
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::totals::TagKeyShare;
use quorate_protocols::wire::{Signed, decode, encode};
use serde::{Deserialize, Serialize};

use super::Peers;
use super::keys::{HybridKeys, MAX_CERTIFICATE_BYTES, add_hybrid_keys, list_hybrid_keys};
use crate::api::Hex32;
use crate::error::PartyError;
use crate::records::{TAG_SHARES, has_completed};
use crate::store::Batch;
use crate::transport::{Ask, CallError};

/// A party's keys for tags. They live in memory, and only their encrypted shares are stored.
#[derive(Default)]
pub(crate) struct TagKeys {
    /// By job; `None` if an authority has no share.
    known: Mutex<HashMap<Hash, Option<Arc<TagKey>>>>,
}

impl TagKeys {
    pub(crate) fn lock(&self) -> MutexGuard<'_, HashMap<Hash, Option<Arc<TagKey>>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn forget(&self, job: &Hash) {
        self.lock().remove(job);
    }
}

/// The authorities' encrypted shares of a job's key. With them, a party verifies the last totals even if an authority is lost.
#[derive(Serialize, Deserialize)]
struct StoredShares {
    shares: Vec<Signed<TagKeyShare>>,
    /// The party needs these to decrypt the shares, and forgets them when it retires an authority.
    hybrid_keys: Vec<HybridKeys>,
}

/// Returns a job's key, or `None` if the job can have no tags or an authority has no share.
pub(crate) async fn find_tag_key(
    peers: &Peers,
    job: &Hex32,
    manifest: &Manifest,
) -> Result<Option<Arc<TagKey>>, PartyError> {
    if !manifest.allows_tags() {
        return Ok(None);
    }
    let known = peers.tag_keys.lock().get(&Hash::from(*job)).cloned();
    if let Some(known) = known {
        return Ok(known);
    }
    let shares = match Box::pin(fetch_shares(peers, job, manifest)).await {
        // Rotations can make the key unavailable, but no total is left to verify.
        Err(_) if has_completed(&peers.store, job, manifest).await? => None,
        shares => shares?,
    };
    let own = (&*peers.keys.identity, &peers.entry);
    let combine = |shares: &Vec<_>| TagKeyShare::combine(manifest, own, shares);
    let key = shares.as_ref().map(combine).transpose()?.map(Arc::new);
    if let Some(shares) = shares.filter(|_| !peers.finished.contains(job)) {
        let hybrid_keys = list_hybrid_keys(&peers.store, &peers.entry).await?;
        let record = encode(&StoredShares { shares, hybrid_keys });
        peers.store.commit(Batch::new().put_record(TAG_SHARES, &job.to_string(), record)).await?;
    }
    peers.tag_keys.lock().insert(Hash::from(*job), key.clone());
    Ok(key)
}

/// Returns the stored shares of a job, unless they are for earlier keys of this party.
async fn load_shares(
    peers: &Peers,
    job: &Hex32,
) -> Result<Option<Vec<Signed<TagKeyShare>>>, PartyError> {
    let record = peers.store.get_record(TAG_SHARES, &job.to_string()).await?;
    let stored: Option<StoredShares> = record.map(|record| decode(&record)).transpose()?;
    let is_current =
        |share: &Signed<TagKeyShare>| share.peek().is_ok_and(|share| share.entry == peers.entry);
    let Some(stored) = stored.filter(|stored| stored.shares.iter().all(is_current)) else {
        return Ok(None);
    };
    add_hybrid_keys(&peers.keys, &stored.hybrid_keys)?;
    Ok(Some(stored.shares))
}

/// Returns all shares. If an authority no longer has the job's keys, they are the stored ones, if any.
async fn fetch_shares(
    peers: &Peers,
    job: &Hex32,
    manifest: &Manifest,
) -> Result<Option<Vec<Signed<TagKeyShare>>>, PartyError> {
    if peers.finished.contains(job) {
        return load_shares(peers, job).await;
    }
    let (trusted, mut shares) = (peers.trusted(), Vec::new());
    for authority in &manifest.authorities {
        let known = trusted.authorities.iter().find(|known| known.key.name == authority.name);
        let Some(known) = known else { return load_shares(peers, job).await };
        let peer = format!("authority {}", authority.name);
        let ask = Ask::get(format!("{}/v1/jobs/{job}/tag-keys/{}", known.url, peers.name));
        // A restored authority has forgotten its earlier jobs.
        let is_retired = |error: &CallError| {
            error.is(Code::KeysRetired)
                || error.is(Code::UnknownJob) && authority.epoch < known.key.epoch
        };
        let answer = match peers.http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await {
            Err(error) if is_retired(&error) => return load_shares(peers, job).await,
            answer => answer?,
        };
        let share: Signed<TagKeyShare> =
            decode(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
        // A copy of this store has replaced the keys. A join without the job's key would take the tags from all parties.
        if share.peek().is_ok_and(|own| own.entry.epoch > peers.entry.epoch) {
            let (name, authority) = (peers.name.clone(), authority.name.clone());
            return Err(PartyError::NameTaken { name, authority });
        }
        shares.push(share);
    }
    Ok(Some(shares))
}
