//! Fetches the keys with which a party [verifies totals](quorate_protocols::round::totals), and decides what happens without a tag.
//!
//! # Security
//! A party never enters an attempt without a tag. It takes an untagged total, with a warning, only if an authority says that an
//! earlier release has approved the job or that the job's keys are retired, and the owner does not require verification.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_crypto::keys::SharedKey;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce};
use quorate_crypto::tag::{Polynomial, Tag, TagKey};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::totals::{
    TagKeyShare, TaggedSum, announce_key, confirm_model, doubt, vouch,
};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode, encode};
use serde::{Deserialize, Serialize};

use super::admission::check_verifiable;
use super::job::JoinedJob;
use super::records::CONVERGED;
use super::records::{RESULT, result_key};
use super::state::AGGREGATOR;
use super::{PartyCore, PartyError, PartyEvent};
use crate::api::Hex32;
use crate::keys::{HybridKeys, MAX_CERTIFICATE_BYTES, add_hybrid_keys, list_hybrid_keys};
use crate::machine::log_line;
use crate::store::Batch;
use crate::transport::{Ask, CallError};

/// Why a round of a job that allows tags has none.
pub(super) const UNTAGGED: &str =
    "a version before 0.5.0 has opened this total, or the aggregator claims so";
/// Why an adopted result is not verified.
pub(super) const DOUBTED: &str =
    "the job reuses the sum of an earlier job, which no party has verified";

/// Kind of the empty records of the jobs in which this party has verified every total that it used, by job.
pub(super) const VERIFIED: &str = "totals-verified";

/// Kind of the records of [`StoredShares`], by job, until the party has the job's results.
pub(super) const TAG_SHARES: &str = "tag-shares";

/// The authorities' encrypted shares of a job's key. With them, a party verifies the last totals even if an authority is lost.
#[derive(Serialize, Deserialize)]
struct StoredShares {
    shares: Vec<Signed<TagKeyShare>>,
    /// The party needs these to decrypt the shares, and forgets them when it retires an authority.
    hybrid_keys: Vec<HybridKeys>,
}

/// Returns the rejection of an attempt or a total without a tag (P17).
pub(super) fn reject_untagged(round: u32) -> Rejection {
    let why = format!(
        "round {round} has no tag, so its total may be false; create the job again, and if that round is new, report this to \
         the aggregator's operator"
    );
    Rejection::new(Code::CheckSlot, why)
}

impl PartyCore {
    /// Returns a job's key, or `None` if the job can have no tags or an authority has no share.
    pub(super) async fn find_tag_key(
        &self,
        job: &Hex32,
        manifest: &Manifest,
    ) -> Result<Option<Arc<TagKey>>, PartyError> {
        if !manifest.allows_tags() {
            return Ok(None);
        }
        let known = self.tag_keys.lock().get(&Hash::from(*job)).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let shares = match Box::pin(self.fetch_shares(job, manifest)).await {
            // Rotations can make the key unavailable, but no total is left to verify.
            Err(_) if self.has_completed(job, manifest).await? => None,
            shares => shares?,
        };
        let own = (&*self.keys.identity, &self.entry);
        let combine = |shares: &Vec<_>| TagKeyShare::combine(manifest, own, shares);
        let key = shares.as_ref().map(combine).transpose()?.map(Arc::new);
        if let Some(shares) = shares.filter(|_| !self.finished.contains(job)) {
            let hybrid_keys = list_hybrid_keys(&self.store, &self.entry).await?;
            let record = encode(&StoredShares { shares, hybrid_keys });
            self.store
                .commit(Batch::new().put_record(TAG_SHARES, &job.to_string(), record))
                .await?;
        }
        self.tag_keys.lock().insert(Hash::from(*job), key.clone());
        Ok(key)
    }

    async fn has_verified(&self, job: &str) -> Result<bool, PartyError> {
        Ok(self.store.get_record(VERIFIED, job).await?.is_some())
    }

    /// Warns if the stored results rest on an unverified total, or rejects them if the owner requires verification.
    pub(super) async fn check_stored_totals(
        &self,
        job: &str,
        manifest: &Manifest,
    ) -> Result<(), PartyError> {
        check_verifiable(&self.rules(), manifest)?;
        if manifest.allows_tags() && !self.has_verified(job).await? {
            let why = "this job's results rest on a total that the party took without verifying it";
            self.rules().check_unverified(why)?;
            let detail = format!("{why}; compare the result's hash with another party's");
            self.report(&PartyEvent::DataNote { detail });
        }
        Ok(())
    }

    /// Returns whether this party has stored a job's last result.
    pub(super) async fn has_completed(
        &self,
        job: &Hex32,
        manifest: &Manifest,
    ) -> Result<bool, PartyError> {
        let job = job.to_string();
        let last = result_key(&job, manifest.workload.rounds().saturating_sub(1));
        Ok(self.store.get_record(RESULT, &last).await?.is_some()
            || self.store.get_record(CONVERGED, &job).await?.is_some())
    }

    /// Returns the stored shares of a job, unless they are for earlier keys of this party.
    async fn load_shares(
        &self,
        job: &Hex32,
    ) -> Result<Option<Vec<Signed<TagKeyShare>>>, PartyError> {
        let record = self.store.get_record(TAG_SHARES, &job.to_string()).await?;
        let stored: Option<StoredShares> = record.map(|record| decode(&record)).transpose()?;
        let is_current =
            |share: &Signed<TagKeyShare>| share.peek().is_ok_and(|share| share.entry == self.entry);
        let Some(stored) = stored.filter(|stored| stored.shares.iter().all(is_current)) else {
            let why = "an authority of the job is away, and this store lacks its share of the key";
            self.rules().check_unverified(why)?;
            return Ok(None);
        };
        add_hybrid_keys(&self.keys, &stored.hybrid_keys)?;
        Ok(Some(stored.shares))
    }

    /// Returns all shares, or `None` if an authority no longer has the job's keys.
    async fn fetch_shares(
        &self,
        job: &Hex32,
        manifest: &Manifest,
    ) -> Result<Option<Vec<Signed<TagKeyShare>>>, PartyError> {
        if self.finished.contains(job) {
            return self.load_shares(job).await;
        }
        let (trusted, mut shares) = (self.trusted(), Vec::new());
        for authority in &manifest.authorities {
            let known = trusted.authorities.iter().find(|known| known.key.name == authority.name);
            let Some(known) = known else { return Ok(None) };
            let peer = format!("authority {}", authority.name);
            let ask = Ask::get(format!("{}/v1/jobs/{job}/tag-keys/{}", known.url, self.name));
            // A restored authority has forgotten its earlier jobs.
            let is_retired = |error: &CallError| {
                error.is(Code::KeysRetired)
                    || error.is(Code::UnknownJob) && authority.epoch < known.key.epoch
            };
            let answer = match self.http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await {
                Err(error) if is_retired(&error) => {
                    self.rules().check_unverified(&error.to_string())?;
                    return Ok(None);
                }
                answer => answer?,
            };
            let share: Signed<TagKeyShare> =
                decode(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
            // A copy of this store has replaced the keys. A join without the job's key would take the tags from all parties.
            if share.peek().is_ok_and(|own| own.entry.epoch > self.entry.epoch) {
                let (name, authority) = (self.name.clone(), authority.name.clone());
                return Err(PartyError::NameTaken { name, authority });
            }
            shares.push(share);
        }
        Ok(Some(shares))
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

    /// As [`PartyCore::check_stored_totals`], if there is a result.
    pub(super) async fn check_stored_totals(&self) -> Result<(), PartyError> {
        match self.machine.next_round() {
            0 => Ok(()),
            _ => self.party.check_stored_totals(&self.id, &self.manifest).await,
        }
    }

    /// Rejects a total without a tag, unless an earlier release may have opened it.
    pub(super) async fn check_may_lack_tags(&self, round: u32) -> Result<(), PartyError> {
        self.party.rules().check_unverified(UNTAGGED)?;
        if self.requires_tags().await? {
            return Err(reject_untagged(round).into());
        }
        Ok(())
    }

    /// Rejects a further round of a job whose stored results may rest on a total without a tag.
    pub(super) async fn check_rounds_had_tags(&self) -> Result<(), PartyError> {
        let is_first = self.machine.next_round() == 0;
        // If every round had a tag, only a reused sum can be unverified.
        if is_first || self.party.has_verified(&self.id).await? || self.requires_tags().await? {
            return Ok(());
        }
        let why = "an earlier version has run a round of this job without a tag, so its totals may be false; create the job again";
        Err(Rejection::new(Code::CheckSlot, why).into())
    }

    /// Returns whether all authorities say that every round of the job has a tag.
    pub(super) async fn requires_tags(&self) -> Result<bool, PartyError> {
        let Self { party, manifest, .. } = self;
        if self.tag_key.is_none() || self.may_lack_tags.load(Ordering::Relaxed) {
            return Ok(false);
        }
        if let Some(shares) = Box::pin(party.fetch_shares(&self.hash, manifest)).await? {
            TagKeyShare::combine(manifest, (&party.keys.identity, &party.entry), &shares)?;
            if shares.iter().all(|share| share.peek().is_ok_and(|own| own.requires_tags)) {
                return Ok(true);
            }
        }
        self.may_lack_tags.store(true, Ordering::Relaxed);
        Ok(false)
    }

    /// Returns this party's tag for its model, if that model rests only on verified totals.
    pub(super) async fn tag_model(&mut self) -> Result<Option<Tag>, PartyError> {
        let Some(key) = self.tag_key.clone() else { return Ok(None) };
        self.machine.flush(self.party.recorder(&self.id), Batch::new()).await?;
        let is_verified = self.party.has_verified(&self.id).await?;
        let last = self.load_last_result().await?.filter(|_| is_verified);
        Ok(last.map(|last| confirm_model(&key, last, self.machine.state())))
    }

    /// Rejects a signed model that no party has confirmed, unless the job may lack tags. Returns the writes that record which.
    pub(super) async fn check_model_tags(
        &self,
        last: Hash,
        model: Hash,
    ) -> Result<Batch, PartyError> {
        if let Some(key) = &self.tag_key {
            let ask = Ask::get(format!("{}/model/tags", self.party.job_url(&self.hash)));
            let tags = self.party.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
            let expected = confirm_model(key, last, model);
            if tags.as_chunks().0.iter().any(|tag| Tag::from(*tag).ct_eq(expected)) {
                return Ok(Batch::new().put_record(VERIFIED, &self.id, Vec::new()));
            }
        }
        let why = "the aggregator has erased the sums of this job, and no party has confirmed the model that it signed";
        self.party.rules().check_unverified(why)?;
        if self.requires_tags().await? {
            let why =
                format!("{why}; report this to its operator, and get the model from another party");
            return Err(self.log_rejection(Rejection::new(Code::CheckSlot, why)).await?);
        }
        let detail = format!("{why}; compare the result's hash with another party's");
        self.party.report(&PartyEvent::DataNote { detail });
        Ok(self.log_unverified(self.machine.next_round(), why))
    }

    pub(super) fn require_tag_key(&self) -> Result<&Arc<TagKey>, Rejection> {
        let why = "an authority no longer gives this party the job's key; create the job again";
        self.tag_key.as_ref().ok_or_else(|| Rejection::new(Code::BadKey, why))
    }

    /// Returns the polynomial for the tag of a plaintext of `len` bytes, if its attempt is tagged.
    pub(super) fn begin_tag(
        &self,
        (label, nonce): (Label, Nonce),
        len: u64,
        shared: &[SharedKey],
    ) -> Result<Option<Polynomial>, Rejection> {
        let Some((previous, _)) = self.machine.tagged_attempt().filter(|own| own.1 == label) else {
            return Ok(None);
        };
        let key = self.require_tag_key()?;
        let terms = TaggedSum { previous, label, len };
        Ok(Some(terms.begin_tag(&self.manifest, (key, self.machine.name()), (shared, nonce))))
    }

    /// Returns this party's tag for the earlier sum that it names in a tagged attempt.
    pub(super) async fn vouch(&self) -> Result<Option<Tag>, PartyError> {
        let (Some(key), Some((previous, label)), Some(earlier)) =
            (&self.tag_key, self.machine.tagged_attempt(), self.machine.earlier())
        else {
            return Ok(None);
        };
        let tag = vouch(key, (previous, &label), earlier, self.machine.name());
        let is_verified = self.party.has_verified(&earlier.manifest.to_string()).await?;
        Ok(Some(if is_verified { tag } else { tag + doubt(key, &label, earlier) }))
    }

    /// Returns the writes that say that the totals from `round` on are not verified.
    pub(super) fn log_unverified(&self, round: u32, why: &str) -> Batch {
        let event = AuditEvent { round: Some(round), ..AuditEvent::job("result.unverified", why) };
        Batch::new().del_record(VERIFIED, &self.id).fact(log_line(
            &self.id,
            self.party.name.as_str(),
            &event,
        ))
    }
}
