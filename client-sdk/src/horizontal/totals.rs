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
use quorate_protocols::round::totals::{TaggedSum, announce_key, confirm_model, doubt, vouch};
use quorate_protocols::wire::MAX_MESSAGE_BYTES;

use super::job::JoinedJob;
use crate::api::Hex32;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::machine::log_line;
use crate::peers::tag_keys::find_tag_key;
use crate::peers::{AGGREGATOR, Peers};
use crate::records::{VERIFIED, has_completed};
use crate::store::Batch;
use crate::transport::Ask;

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

async fn has_verified(peers: &Peers, job: &str) -> Result<bool, PartyError> {
    Ok(peers.store.get_record(VERIFIED, job).await?.is_some())
}

/// Rejects stored results that rest on an unverified total. Those of a finished job stay readable, with a warning.
pub(super) async fn check_stored_totals(
    peers: &Peers,
    manifest: &Manifest,
) -> Result<(), PartyError> {
    let job = Hex32::from(manifest.hash());
    if !manifest.allows_tags() || has_verified(peers, &job.to_string()).await? {
        return Ok(());
    }
    let why = "this job's results rest on a total that an earlier version took without a tag";
    if !has_completed(&peers.store, &job, manifest).await? {
        let why = format!("{why}, so they may be false; create the job again");
        return Err(Rejection::new(Code::CheckSlot, why).into());
    }
    let detail = format!("{why}; compare the result's hash with another party's");
    peers.report(&PartyEvent::DataNote { detail });
    Ok(())
}

impl JoinedJob<'_> {
    /// Fetches the job's key, so that the party can enter tagged attempts.
    pub(super) async fn load_tag_key(&mut self) -> Result<(), PartyError> {
        self.tag_key = find_tag_key(self.peers, &self.hash, &self.manifest).await?;
        if let Some(key) = &self.tag_key {
            self.machine.announce(&announce_key(key));
        }
        Ok(())
    }

    /// As [`Peers::check_stored_totals`], if there is a result.
    pub(super) async fn check_stored_totals(&self) -> Result<(), PartyError> {
        match self.machine.next_round() {
            0 => Ok(()),
            _ => check_stored_totals(self.peers, &self.manifest).await,
        }
    }

    /// Returns this party's tag for its model, if that model rests only on verified totals.
    pub(super) async fn tag_model(&mut self) -> Result<Option<Tag>, PartyError> {
        let Some(key) = self.tag_key.clone() else { return Ok(None) };
        self.machine.flush(self.policy.ledger.recorder(&self.id), Batch::new()).await?;
        let is_verified = has_verified(self.peers, &self.id).await?;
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
            let ask = Ask::get(format!("{}/model/tags", self.peers.job_url(&self.hash)));
            let tags = self.peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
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
        self.peers.report(&PartyEvent::DataNote { detail });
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
        let is_verified = has_verified(self.peers, &earlier.manifest.to_string()).await?;
        Ok(Some(if is_verified { tag } else { tag + doubt(key, &label, earlier) }))
    }

    /// Returns the writes that say that the totals from `round` on are not verified.
    fn log_unverified(&self, round: u32, why: &str) -> Batch {
        let event = AuditEvent { round: Some(round), ..AuditEvent::job("result.unverified", why) };
        Batch::new().del_record(VERIFIED, &self.id).fact(log_line(
            &self.id,
            self.peers.name.as_str(),
            &event,
        ))
    }
}
