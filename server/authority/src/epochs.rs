//! The epochs of an authority's own keys.

use std::time::Duration;

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::continuity::SignedSuccession;
use quorate_protocols::wire::{decode_own, encode};
use quorate_runtime::clock::now_ms;
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::store::{Batch, Store, StoreError};

use crate::records::{FIRST_EPOCH, SUCCESSIONS};

/// How long jobs can run under earlier keys, in seconds: after that the keys are erased.
const KEPT_S: u64 = 90 * DAY.as_secs();
const DAY: Duration = Duration::from_secs(86_400);

/// The first epoch whose jobs go on: those before were retired by a recovery.
pub(super) async fn first(store: &Store) -> Result<u32, StoreError> {
    let record = store.get_record(FIRST_EPOCH, "").await?;
    let record = record.map(|bytes| bytes.try_into().map_err(|_| StoreError::BadNumber));
    Ok(record.transpose()?.map_or(0, u32::from_le_bytes))
}

/// The write that retires all jobs of epochs before this one.
pub(super) fn retire(batch: Batch, epoch: u32) -> Batch {
    batch.put_record(FIRST_EPOCH, "", epoch.to_le_bytes().to_vec())
}

/// All successions, oldest first.
pub(super) async fn successions(store: &Store) -> Result<Vec<SignedSuccession>, StoreError> {
    let record = store.get_record(SUCCESSIONS, "").await?;
    let read = |bytes: Vec<u8>| decode_own(&bytes).map_err(|_| StoreError::BadNumber);
    Ok(record.map(read).transpose()?.unwrap_or_default())
}

/// The keys that others may still know this authority by, oldest first.
pub(super) async fn keys(store: &Store) -> Result<Vec<VerifyKey>, StoreError> {
    let chain = successions(store).await?;
    let read = |link: &SignedSuccession| link.old().map(|old| old.verify);
    chain.iter().map(|link| read(link).map_err(|_| StoreError::BadNumber)).collect()
}

/// The write that keeps all successions.
pub(super) fn keep(batch: Batch, successions: &[SignedSuccession]) -> Batch {
    batch.put_record(SUCCESSIONS, "", encode(&successions))
}

/// Name of the record of earlier keys, with the time in seconds at which others took their place.
pub(super) fn slot(identity: &str, since_s: u64) -> String {
    format!("{identity}/{since_s}")
}

/// Erases earlier keys when their time has come; never ends. It waits first, so that a start with a wrong clock loses nothing.
pub(super) async fn erase_old(store: &Store, identity: &str) {
    loop {
        tokio::time::sleep(DAY / 24).await;
        if let Err(error) = erase_expired(store, identity).await {
            tracing::warn!(%error, "earlier keys cannot be erased yet");
        }
    }
}

fn is_expired(slot: &str) -> bool {
    let since = slot.split_once('/').and_then(|(_, since)| since.parse::<u64>().ok());
    since.is_none_or(|since| now_ms() / 1000 > since.saturating_add(KEPT_S))
}

async fn erase_expired(store: &Store, identity: &str) -> Result<(), StoreError> {
    for name in store.list_keys("identity", &format!("{identity}/")).await? {
        if is_expired(&name) {
            store.commit(StoredIdentity::erase(Batch::new(), &name)).await?;
            store.scrub().await?;
            tracing::info!("erased keys that were replaced over 90 days ago");
        }
    }
    Ok(())
}

/// Earlier keys under which jobs may still run.
pub(super) async fn earlier(
    store: &Store,
    identity: &str,
) -> Result<Vec<StoredIdentity>, StoreError> {
    let prefix = format!("{identity}/");
    let mut all = Vec::new();
    for name in store.list_keys("identity", &prefix).await? {
        if !is_expired(&name) {
            all.extend(StoredIdentity::load(store, &name).await?);
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_start_neither_uses_nor_erases_expired_keys() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        let slots = [1, now_ms() / 1000].map(|since| slot("a", since));
        for name in &slots {
            store.commit(StoredIdentity::generate(0).put(Batch::new(), name)).await.unwrap();
        }
        assert_eq!(earlier(&store, "a").await.unwrap().len(), 1);
        assert_eq!(store.list_keys("identity", "").await.unwrap(), slots);
        erase_expired(&store, "a").await.unwrap();
        assert_eq!(store.list_keys("identity", "").await.unwrap(), slots[1..]);
    }
}
