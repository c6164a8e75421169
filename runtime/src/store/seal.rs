//! Secrets at rest: identities, shares of keys, a service's certificate key and the secrets of invitations are
//! sealed under a key that does not lie in the store.

use std::borrow::Cow;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chacha20poly1305::aead::{Aead as _, KeyInit as _, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use hkdf::Hkdf;
use quorate_crypto::secret::Secret;
use rand_core::Rng as _;
use sha2::Sha256;
use zeroize::Zeroizing;

use super::inputs::INPUTS;
use super::{AuditRecord, Store, StoreError, blocking, records};
use crate::clock::{now_ms, os_rng};

/// Kinds of the records that hold secrets.
const SECRETS: [&str; 6] =
    ["identity", "key-secret", "key-share", "tls", "invitation", "operator-token"];
/// How a sealed value begins; no other of these kinds does.
pub(super) const MARK: &[u8] = b"qsealed1";
const NONCE: usize = 24;
/// Bytes by which sealing lengthens a value: mark, nonce and tag.
pub(super) const OVERHEAD: usize = MARK.len() + NONCE + 16;
/// Least length of what a key is made from, in bytes.
const LEAST: usize = 16;

/// The key under which a store's secrets are sealed; clones share it.
#[derive(Clone)]
pub struct StoreKey(Arc<Secret<[u8; 32]>>, FirstSealing);

/// Whether a key seals a store that is not sealed yet.
#[derive(Clone)]
pub enum FirstSealing {
    Always,
    /// Only if this function, which fetches the key once more, gives no other key. It may fail, because a source may work only once.
    IfStable(Arc<dyn Fn() -> Option<StoreKey> + Send + Sync + RefUnwindSafe>),
    Never,
}

impl FirstSealing {
    /// Returns `key` with this rule.
    #[must_use]
    pub fn apply(self, key: StoreKey) -> StoreKey {
        StoreKey(key.0, self)
    }
}

impl StoreKey {
    /// The key that follows from these bytes, without white space at their ends; `None` when they are fewer
    /// than 16.
    ///
    /// # Security
    /// They must be random, such as 32 bytes from a generator: a password is guessed.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.trim_ascii();
        let mut key = Secret::new([0; 32]);
        let derive = Hkdf::<Sha256>::new(Some(b"quorate/store-key/1"), bytes);
        derive.expand(b"", key.expose_mut()).ok()?;
        (bytes.len() >= LEAST).then(|| Self(Arc::new(key), FirstSealing::Always))
    }

    /// Returns the key that consists of these 32 random bytes.
    pub(super) fn of_random(bytes: &Secret<Vec<u8>>) -> Option<Self> {
        Some(Self(
            Arc::new(Secret::new(bytes.expose().as_slice().try_into().ok()?)),
            FirstSealing::Always,
        ))
    }

    /// Returns whether both keys open the same secrets.
    fn is_same(&self, other: &Self) -> bool {
        other.open("", "", &self.seal("", "", &[])).is_some()
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new(self.0.expose().into())
    }

    pub(super) fn seal(&self, kind: &str, key: &str, plain: &[u8]) -> Vec<u8> {
        let mut nonce = [0; NONCE];
        os_rng().fill_bytes(&mut nonce);
        let aad = [kind.as_bytes(), &[0], key.as_bytes()].concat();
        let payload = Payload { msg: plain, aad: &aad };
        let sealed = self.cipher().encrypt(&XNonce::from(nonce), payload);
        let sealed = sealed.unwrap_or_else(|_| unreachable!("a record of less than 256 GiB"));
        [MARK, &nonce, &sealed].concat()
    }

    pub(super) fn open(&self, kind: &str, key: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, sealed) = sealed.strip_prefix(MARK)?.split_first_chunk::<NONCE>()?;
        let aad = [kind.as_bytes(), &[0], key.as_bytes()].concat();
        self.cipher().decrypt(&XNonce::from(*nonce), Payload { msg: sealed, aad: &aad }).ok()
    }
}

impl Store {
    /// Returns the key that seals records and machines of this kind.
    fn key_of(&self, kind: &str) -> Option<&StoreKey> {
        let of_secrets = self.key().filter(|_| SECRETS.contains(&kind));
        of_secrets.or_else(|| self.blobs().key().filter(|_| INPUTS.contains(&kind)))
    }

    /// Returns a value as it is stored.
    pub(super) fn seal_value<'a>(&self, kind: &str, key: &str, value: &'a [u8]) -> Cow<'a, [u8]> {
        self.key_of(kind).map_or(value.into(), |with| with.seal(kind, key, value).into())
    }

    /// Returns a stored value as it was given.
    pub(super) fn open_value(
        &self,
        kind: &str,
        key: &str,
        value: Vec<u8>,
    ) -> Result<Vec<u8>, StoreError> {
        let with = self.key_of(kind);
        if !value.starts_with(MARK) || (with.is_none() && !SECRETS.contains(&kind)) {
            return Ok(value);
        }
        let plain = with.and_then(|with| with.open(kind, key, &value));
        plain.ok_or_else(|| StoreError::Sealed(self.dir().to_owned()))
    }

    /// Applies the key's [`FirstSealing`].
    async fn check_first_sealing(&self) -> Result<(), StoreError> {
        let Some(key) = self.key().filter(|key| !matches!(key.1, FirstSealing::Always)) else {
            return Ok(());
        };
        for kind in SECRETS {
            let stored = records::list_raw(&mut self.db().await?.conn(), kind).await?;
            let stored = Vec::from_iter(stored.into_iter().map(|(_, own)| Zeroizing::new(own)));
            if stored.iter().any(|value| value.starts_with(MARK)) {
                return Ok(());
            }
        }
        let FirstSealing::IfStable(source) = key.1.clone() else {
            tracing::warn!(
                "the store is not sealed, so its key is not used; start its process with the key to seal it"
            );
            self.inner.ignores_key.store(true, Ordering::Relaxed);
            return Ok(());
        };
        match blocking(move || Ok(source())).await? {
            Some(again) if !again.is_same(key) => Err(StoreError::ChangingKey),
            _ => Ok(()),
        }
    }

    /// Seals the secrets that a store without a key has written, and checks that this key opens the others.
    pub(super) async fn seal_all(&self) -> Result<(), StoreError> {
        self.check_first_sealing().await?;
        let mut sealed_now = false;
        for kind in SECRETS {
            let stored = records::list_raw(&mut self.db().await?.conn(), kind).await?;
            for (key, value) in stored {
                let open = !value.starts_with(MARK);
                let value = self.open_value(kind, &key, value)?;
                if open && self.key().is_some() {
                    self.commit(super::Batch::new().put_record(kind, &key, value)).await?;
                    sealed_now = true;
                }
            }
        }
        // What was open lies in the log still.
        if sealed_now { self.scrub().await } else { Ok(()) }
    }

    /// Checks that no other process is connected to a shared store. An embedded store is locked while it is open.
    ///
    /// # Errors
    /// [`StoreError::StillShared`]; failures of the database.
    pub async fn check_alone(&self) -> Result<(), StoreError> {
        #[cfg(feature = "shared")]
        if let Some(shared) = self.shared() {
            shared.check_alone().await?;
        }
        Ok(())
    }

    /// Seals all secrets under `new` in one transaction with an audit event, closes the store, and returns the number of secrets.
    ///
    /// After a crash, the store opens with either the old key or the new one.
    ///
    /// # Errors
    /// [`StoreError::SameKey`]; [`StoreError::StillShared`]; failures of the database.
    /// After [`StoreError::Busy`] the new key is in effect, and the next start erases the old values.
    pub async fn rekey(self, new: &StoreKey) -> Result<usize, StoreError> {
        if self.key().is_some_and(|current| current.is_same(new)) {
            return Err(StoreError::SameKey);
        }
        self.check_alone().await?;
        let (mut batch, mut count) = (super::Batch::new(), 0);
        for kind in SECRETS {
            let stored = records::list_raw(&mut self.db().await?.conn(), kind).await?;
            for (key, value) in stored {
                let plain = Zeroizing::new(self.open_value(kind, &key, value)?);
                batch = batch.put_sealed(kind, &key, new.seal(kind, &key, &plain));
                count += 1;
            }
        }
        let event = AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor: "operator".to_owned(),
            predicate: "store.rekeyed".to_owned(),
            body: serde_json::json!({ "secrets": count }),
        };
        self.commit(batch.fact(event)).await?;
        // The write-ahead log still has the values under the old key.
        self.scrub().await?;
        self.close().await;
        Ok(count)
    }

    /// Whether this store's secrets are sealed.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        self.key().is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::{Batch, StoreOptions};
    use super::*;
    use crate::identity::load_or_create_identity;

    fn with(key: &[u8]) -> StoreOptions {
        StoreOptions { key: StoreKey::from_bytes(key), ..StoreOptions::default() }
    }

    /// Whether the files of a store hold these bytes.
    fn holds(dir: &Path, secret: &[u8]) -> bool {
        let files = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        files.filter(|path| path.is_file()).any(|path| {
            std::fs::read(path).unwrap().windows(secret.len()).any(|window| window == secret)
        })
    }

    #[tokio::test]
    async fn a_key_seals_what_lay_open_and_is_needed_from_then_on() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        let keys = load_or_create_identity(&store, "a").await.unwrap();
        store.commit(Batch::new().put_record("pin", "a", b"open".to_vec())).await.unwrap();
        store.close().await;
        let secret = keys.identity.to_bytes();
        assert!(holds(dir.path(), secret.expose()));
        let store = Store::open_with(dir.path(), &with(&[b'k'; 32])).await.unwrap();
        let again = load_or_create_identity(&store, "a").await.unwrap();
        assert_eq!(again.identity.verify_key(), keys.identity.verify_key());
        assert_eq!(store.get_record("pin", "a").await.unwrap().unwrap(), b"open");
        let new = load_or_create_identity(&store, "b").await.unwrap().identity.to_bytes();
        store.close().await;
        assert!(!holds(dir.path(), secret.expose()) && !holds(dir.path(), new.expose()));
        for other in [StoreOptions::default(), with(&[b'j'; 32])] {
            let refused = Store::open_with(dir.path(), &other).await.err();
            assert!(matches!(refused, Some(StoreError::Sealed(_))));
        }
        assert!(StoreKey::from_bytes(b"  too short \n").is_none());
    }

    #[test]
    fn a_sealed_value_belongs_to_its_place() {
        let key = StoreKey::from_bytes(&[7; 32]).unwrap();
        let sealed = key.seal("identity", "a", b"secret");
        assert_eq!(key.open("identity", "a", &sealed).unwrap(), b"secret");
        assert!(key.open("identity", "b", &sealed).is_none());
        assert!(key.open("tls", "a", &sealed).is_none());
        for at in 0..sealed.len() {
            assert!(key.open("identity", "a", &sealed[..at]).is_none(), "{at}");
        }
    }
}
