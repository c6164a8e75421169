//! Fetches the keys with which a party [verifies totals](quorate_protocols::round::totals), and decides what happens without a tag.
//!
//! # Security
//! The aggregator can claim that a party or service is too old for tags. So a party never uses an unverified total in silence: it
//! warns and logs, or leaves if its owner requires verification.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce};
use quorate_crypto::tag::{Polynomial, Tag, TagKey};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::totals::{TagKeyShare, TaggedSum, announce_key, vouch};
use quorate_protocols::wire::{Signed, decode};

use super::job::JoinedJob;
use super::{Party, PartyCore, PartyError};
use crate::api::Hex32;
use crate::keys::MAX_CERTIFICATE_BYTES;
use crate::machine::log_line;
use crate::store::Batch;
use crate::transport::{Ask, CallError};

/// Why a round of a job that allows tags has none.
pub(super) const UNTAGGED: &str =
    "a party or service runs a version before 0.5.0, or the aggregator claims so";

/// A party's keys for tags. They live in memory, because the authorities give the same shares again.
#[derive(Default)]
pub(super) struct TagKeys {
    is_required: AtomicBool,
    /// By job; `None` if an authority has refused its share.
    known: Mutex<HashMap<Hash, Option<Arc<TagKey>>>>,
}

impl TagKeys {
    fn lock(&self) -> MutexGuard<'_, HashMap<Hash, Option<Arc<TagKey>>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn forget(&self, job: &Hash) {
        self.lock().remove(job);
    }

    /// Rejects going on without verification, if the owner requires it.
    pub(super) fn check_optional(&self, why: &str) -> Result<(), Rejection> {
        if !self.is_required.load(Ordering::Relaxed) {
            return Ok(());
        }
        let why = format!("this party requires verified totals (--require-verified), but {why}");
        Err(Rejection::new(Code::BelowMinima, why))
    }

    /// Rejects a job whose totals can have no tags, if the owner requires them.
    pub(super) fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        if manifest.allows_tags() {
            return Ok(());
        }
        self.check_optional("only sums under pad, rlwe or ddh-mcfe have them, and no sealed, vertical or payments job")
    }
}

impl Party {
    /// Sets whether this party leaves a job with [`Code::BelowMinima`] instead of using a total that it cannot verify.
    ///
    /// By default the party warns if a total of `pad`, `rlwe` or `ddh-mcfe` has no tag. It always rejects a total with a wrong tag.
    pub fn require_verified(&self, is_required: bool) {
        self.inner.tag_keys.is_required.store(is_required, Ordering::Relaxed);
    }
}

impl PartyCore {
    /// Returns a job's key, or `None` if the job can have no tags or an authority refuses its share.
    pub(super) async fn find_tag_key(
        &self,
        job: &Hex32,
        manifest: &Manifest,
    ) -> Result<Option<Arc<TagKey>>, PartyError> {
        self.tag_keys.check(manifest)?;
        if !manifest.allows_tags() {
            return Ok(None);
        }
        let known = self.tag_keys.lock().get(&Hash::from(*job)).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let key = Box::pin(self.fetch_tag_key(job, manifest)).await?.map(Arc::new);
        self.tag_keys.lock().insert(Hash::from(*job), key.clone());
        Ok(key)
    }

    async fn fetch_tag_key(
        &self,
        job: &Hex32,
        manifest: &Manifest,
    ) -> Result<Option<TagKey>, PartyError> {
        let (trusted, mut shares) = (self.trusted(), Vec::new());
        for authority in &manifest.authorities {
            let known = trusted.authorities.iter().find(|known| known.key.name == authority.name);
            let Some(known) = known else { return Ok(None) };
            let peer = format!("authority {}", authority.name);
            let ask = Ask::get(format!("{}/v1/jobs/{job}/tag-keys/{}", known.url, self.name));
            match self.http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await {
                // An earlier version has no such route. With any other reason, the job's rounds report it too.
                Err(error @ CallError::Refused { .. }) => {
                    self.tag_keys.check_optional(&error.to_string())?;
                    return Ok(None);
                }
                answer => {
                    shares.push(decode(&answer?).map_err(|e| CallError::bad_answer(&peer, &e))?);
                }
            }
        }
        // Keys that a copy of this store has replaced get the aggregator's rejection, which names the remedy.
        let is_replaced = |share: &Signed<TagKeyShare>| {
            share.peek().is_ok_and(|own| own.entry.epoch > self.entry.epoch)
        };
        if shares.iter().any(is_replaced) {
            return Ok(None);
        }
        Ok(Some(TagKeyShare::combine(manifest, (&self.keys.identity, &self.entry), &shares)?))
    }
}

impl JoinedJob<'_> {
    /// Fetches the job's key, so that the party can enter tagged attempts.
    pub(super) async fn load_tag_key(&mut self) -> Result<(), PartyError> {
        self.tag_key = self.party.find_tag_key(&self.hash, &self.manifest).await?;
        if let Some(key) = &self.tag_key {
            self.machine.announce(&announce_key(key));
        }
        Ok(())
    }

    /// Returns the polynomial for the tag of a plaintext of `len` bytes, if its attempt is tagged.
    pub(super) fn begin_tag(
        &self,
        round: u32,
        (label, nonce): (Label, Nonce),
        len: u64,
    ) -> Result<Option<Polynomial>, Rejection> {
        if self.machine.tagged_label() != Some(label) {
            return Ok(None);
        }
        let key = self.tag_key.as_ref().ok_or_else(|| {
            let why = "an authority no longer gives this party the job's key; create the job again";
            Rejection::new(Code::BadKey, why)
        })?;
        let (terms, shared) = (TaggedSum { round, label, len }, self.shared_keys()?);
        Ok(Some(terms.begin_tag(&self.manifest, (key, self.machine.name()), (&shared, nonce))))
    }

    /// Returns this party's tag for the earlier sum that it names in a tagged attempt.
    pub(super) fn vouch(&self) -> Option<Tag> {
        let (key, label) = (self.tag_key.as_ref()?, self.machine.tagged_label()?);
        let attempt = (self.machine.next_round(), &label);
        Some(vouch(key, attempt, self.machine.earlier()?, self.machine.name()))
    }

    /// Returns the audit event that says that the totals from `round` on are not verified.
    pub(super) fn log_unverified(&self, round: u32, why: &str) -> Batch {
        let event = AuditEvent { round: Some(round), ..AuditEvent::job("result.unverified", why) };
        Batch::new().fact(log_line(&self.id, self.party.name.as_str(), &event))
    }
}
