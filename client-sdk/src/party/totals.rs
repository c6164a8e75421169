//! Fetches the keys with which a party [verifies totals](quorate_protocols::round::totals).
//!
//! # Security
//! A party never enters an attempt without a tag, and never computes on a total that could have one and is not verified.

use std::sync::Arc;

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

/// Returns the rejection of a sum from an earlier job that none of its parties has verified.
pub(super) fn reject_doubted() -> Rejection {
    let why = "the job reuses the sum of an earlier job, which no party has verified, so it may be false; let a party fetch \
               that job's result, or contribute other rows";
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

    /// Rejects stored results that rest on an unverified total. Those of a finished job stay readable, with a warning.
    pub(super) async fn check_stored_totals(&self, manifest: &Manifest) -> Result<(), PartyError> {
        let job = Hex32::from(manifest.hash());
        if !manifest.allows_tags() || self.has_verified(&job.to_string()).await? {
            return Ok(());
        }
        let why = "this job's results rest on a total that an earlier version took without a tag";
        if !self.has_completed(&job, manifest).await? {
            let why = format!("{why}, so they may be false; create the job again");
            return Err(Rejection::new(Code::CheckSlot, why).into());
        }
        let detail = format!("{why}; compare the result's hash with another party's");
        self.report(&PartyEvent::DataNote { detail });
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
            return Ok(None);
        };
        add_hybrid_keys(&self.keys, &stored.hybrid_keys)?;
        Ok(Some(stored.shares))
    }

    /// Returns all shares. If an authority no longer has the job's keys, they are the stored ones, if any.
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
            let Some(known) = known else { return self.load_shares(job).await };
            let peer = format!("authority {}", authority.name);
            let ask = Ask::get(format!("{}/v1/jobs/{job}/tag-keys/{}", known.url, self.name));
            // A restored authority has forgotten its earlier jobs.
            let is_retired = |error: &CallError| {
                error.is(Code::KeysRetired)
                    || error.is(Code::UnknownJob) && authority.epoch < known.key.epoch
            };
            let answer = match self.http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await {
                Err(error) if is_retired(&error) => return self.load_shares(job).await,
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
            _ => self.party.check_stored_totals(&self.manifest).await,
        }
    }

    /// Returns this party's tag for its model, if that model rests only on verified totals.
    pub(super) async fn tag_model(&mut self) -> Result<Option<Tag>, PartyError> {
        let Some(key) = self.tag_key.clone() else { return Ok(None) };
        self.machine.flush(self.party.recorder(&self.id), Batch::new()).await?;
        let is_verified = self.party.has_verified(&self.id).await?;
        let last = self.load_last_result().await?.filter(|_| is_verified);
        Ok(last.map(|last| confirm_model(&key, last, self.machine.state())))
    }

    /// Rejects a signed model that no party has confirmed, unless the scheme has no tags. Returns the writes that record which.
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
        if self.manifest.allows_tags() {
            let why =
                format!("{why}; report this to its operator, and get the model from another party");
            return Err(self.log_rejection(Rejection::new(Code::CheckSlot, why)).await?);
        }
        let detail = format!("{why}; compare the result's hash with another party's");
        self.party.report(&PartyEvent::DataNote { detail });
        Ok(self.log_unverified(self.machine.next_round(), why))
    }

    pub(super) fn require_tag_key(&self) -> Result<&Arc<TagKey>, Rejection> {
        let why = "an authority no longer gives this party the key with which it verifies this job's totals; create the job again, or get its result from another party";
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
    fn log_unverified(&self, round: u32, why: &str) -> Batch {
        let event = AuditEvent { round: Some(round), ..AuditEvent::job("result.unverified", why) };
        Batch::new().del_record(VERIFIED, &self.id).fact(log_line(
            &self.id,
            self.party.name.as_str(),
            &event,
        ))
    }
}
