//! Implements verified totals: the job's key, the [tags](quorate_crypto::tag) on uploads and functional keys, and the check of a sum.
//!
//! Each authority gives the enrolled parties one share of the job's key. An attempt is *tagged* if its label names that key. A tag
//! then follows each upload, and the sum of the tags' pads follows each functional key. [Checked trees](crate::sealed::checked) use
//! the same shares for tags of their own, and the authorities sign their results.
//!
//! Only Quorate's own crates may use this module; it can change in any release.
//!
//! # Security
//! Forging a sum takes the key, which an enrolled party or all authorities together have. The opened tag follows from the sum, the
//! members and the key, so it tells nothing more.

use quorate_crypto::keys::{Identity, SharedKey};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, Nonce};
use quorate_crypto::tag::{Polynomial, TAG_BYTES, Tag, TagKey, cover_share, derive_pad};
use serde::{Deserialize, Serialize};

use super::STEP_SUBMIT;
use super::authority::Directory;
use super::bound::derive_shared_key;
use super::encapsulation::check_suite;
use super::messages::{ResultRecord, RoundFields};
use crate::checks::{Check, holds};
use crate::job::{AuthorityKey, Manifest, RosterEntry};
use crate::postcard_body;
use crate::rejection::{Code, Rejection};
use crate::stored::Record;
use crate::wire::submission::BLIND_BYTES;
use crate::wire::{Name, Signed, encode};
use crate::{hybrid_alpha, proved_bound};

/// Kind of the record that tells a party's machine the id of its key. It is never stored.
pub(super) const TAG_KEY_ID: &str = "tag-key-id";

/// The first byte of a response that has the tags of its results before the view. No view begins with it.
pub const TAGS_FIRST: u8 = 0;

#[doc(hidden)]
impl Manifest {
    /// Returns whether the parties can verify this job's results. Sealed trees of edition 5 open no sum, and other protocols have
    /// no pads of authorities that could hide a party's tag.
    #[must_use]
    pub const fn allows_tags(&self) -> bool {
        self.appends_tags() || self.is_checked()
    }

    /// Returns whether a polynomial's value follows the vectors of a tagged attempt.
    const fn appends_tags(&self) -> bool {
        matches!(self.protocol, hybrid_alpha::PROTOCOL_ID | proved_bound::PROTOCOL_ID)
    }

    /// Returns whether an attempt is tagged.
    #[must_use]
    pub fn is_tagged(&self, fields: &RoundFields) -> bool {
        self.allows_tags() && fields.key != Hash([0; 32])
    }

    /// Returns whether an accepted upload of `len` bytes ends in a tag. Stored frozen sets keep only this trace of a tagged attempt.
    #[must_use]
    pub fn ends_in_tag(&self, round: u32, len: u64) -> bool {
        let has_tag = |ciphertext| {
            let full = len.saturating_add(self.count_trimmed_bytes(round, len));
            full.saturating_sub(ciphertext) % BLIND_BYTES as u64 == TAG_BYTES as u64
        };
        self.appends_tags() && self.step_bytes(round, STEP_SUBMIT).is_ok_and(has_tag)
    }

    /// Returns the length of an upload to this attempt, before it is trimmed.
    pub(super) fn upload_bytes(
        &self,
        fields: &RoundFields,
        is_extended: bool,
    ) -> Result<u64, Rejection> {
        let tag = if self.appends_tags() && self.is_tagged(fields) { TAG_BYTES as u64 } else { 0 };
        Ok(self.submission_bytes(fields.round, is_extended)?.saturating_add(tag))
    }
}

/// Returns the record that a party's machine must recall before it enters a tagged attempt.
#[must_use]
pub fn announce_key(key: &TagKey) -> Record {
    Record { kind: TAG_KEY_ID, key: String::new(), value: key.id().0.to_vec() }
}

/// An authority's share of a job's key, encrypted for one party.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TagKeyShare {
    pub job: Hash,
    pub entry: RosterEntry,
    /// The share's hash, which shows the party that it has decrypted with the right key.
    pub commitment: Hash,
    pub covered: [u8; 32],
    /// Nothing reads this field. Stored shares have it.
    pub requires_tags: bool,
}
postcard_body!(TagKeyShare, "quorate/tag-key-share/1");

/// Returns an authority's share of a job's key.
pub(crate) fn derive_share(authority: &Identity, job: &Hash) -> Secret<[u8; 32]> {
    authority.derive_seed("quorate/tag-share/1", &job.0)
}

fn commit(share: &Secret<[u8; 32]>) -> Hash {
    hash_parts("quorate/tag-share-hash/1", &[share.expose()])
}

impl TagKeyShare {
    /// Returns an authority's share for an enrolled party. It follows from the authority's keys, so nothing is stored.
    ///
    /// # Errors
    /// [`Code::UnknownParty`]; [`Code::KeysRetired`] if the manifest names other keys of this authority.
    pub fn issue(
        manifest: &Manifest,
        (me, identity): (&Name, &Identity),
        directory: &dyn Directory,
        party: &Name,
    ) -> Result<Signed<Self>, Rejection> {
        let own = manifest.authority(me).filter(|own| own.exchange == identity.exchange_key());
        let own = own.ok_or_else(|| {
            let why = "this authority has erased the keys with which it approved the job; create the job again";
            Rejection::new(Code::KeysRetired, why)
        })?;
        let entry = directory.enrolled(party).ok_or_else(|| {
            Rejection::new(Code::UnknownParty, format!("{party} is not enrolled here"))
        })?;
        check_suite(manifest, (me, identity), directory, &entry)?;
        let (job, key) = (manifest.hash(), derive_shared_key(manifest, identity, own, &entry)?);
        let share = derive_share(identity, &job);
        let covered = *cover_share(&key, &job, share.expose()).expose();
        let body = Self { job, entry, commitment: commit(&share), covered, requires_tags: true };
        Ok(Signed::sign(body, identity).signed().clone())
    }

    /// Returns the job's key, given every authority's share in the manifest's order (P15).
    ///
    /// # Errors
    /// [`Code::BadKey`] for a share that is missing, not signed by its authority, or not for this job and these keys.
    pub fn combine(
        manifest: &Manifest,
        (identity, entry): (&Identity, &RosterEntry),
        shares: &[Signed<Self>],
    ) -> Result<TagKey, Rejection> {
        let (job, mut opened) = (manifest.hash(), Vec::with_capacity(manifest.authorities.len()));
        let open = |authority: &AuthorityKey, signed: &Signed<Self>| {
            let body = signed.peek().ok().filter(|body| body.job == job && body.entry == *entry)?;
            let key = derive_shared_key(manifest, identity, authority, entry).ok()?;
            let share = cover_share(&key, &job, &body.covered);
            let is_signed = holds(Check::JobKeyCertified, signed.verify(&authority.verify).is_ok());
            (is_signed && commit(&share) == body.commitment).then_some(share)
        };
        for (place, authority) in manifest.authorities.iter().enumerate() {
            let share = shares.get(place).and_then(|signed| open(authority, signed));
            opened.push(share.ok_or_else(|| {
                let why = format!(
                    "the share of the job's key does not come from {}, or is not for this party's keys; report this to that \
                     authority's operator",
                    authority.name
                );
                Rejection::new(Code::BadKey, why)
            })?);
        }
        Ok(match opened.first_chunk().filter(|_| manifest.is_checked()) {
            Some(both) => TagKey::of_search(both),
            None => TagKey::combine(&opened),
        })
    }
}

/// The terms of one sum that its tags depend on.
#[derive(Clone, Copy, Debug)]
pub struct TaggedSum {
    /// The hash of the result before. A party that has missed the round cannot check the label, so this fixes the round, and
    /// the members of all results whose sums it skips.
    pub previous: Hash,
    pub label: Label,
    /// Bytes of each plaintext and of the sum.
    pub len: u64,
}

impl TaggedSum {
    fn derive(&self, key: &TagKey, domain: &str, party: &str) -> Tag {
        let len = self.len.to_le_bytes();
        key.derive(&hash_parts(domain, &[&self.previous.0, &self.label.0, &len, party.as_bytes()]))
    }

    fn mask(&self, key: &TagKey, party: &Name) -> Tag {
        self.derive(key, "quorate/tag-mask/1", party.as_str())
    }

    fn begin(&self, manifest: &Manifest, key: &TagKey, offset: Tag) -> Polynomial {
        Polynomial::new(
            self.derive(key, "quorate/tag-point/1", ""),
            offset,
            manifest.ring,
            self.len,
        )
    }

    /// Returns the polynomial whose value on a party's plaintext follows its upload.
    #[must_use]
    pub fn begin_tag(
        &self,
        manifest: &Manifest,
        (key, party): (&TagKey, &Name),
        (shared, nonce): (&[SharedKey], Nonce),
    ) -> Polynomial {
        let pads: Tag = shared.iter().map(|shared| derive_pad(shared, &self.label, &nonce)).sum();
        self.begin(manifest, key, self.mask(key, party) + pads)
    }
}

/// Returns the bytes that follow an authority's functional key in a tagged attempt.
#[must_use]
pub fn add_pads(label: &Label, members: &[(SharedKey, Nonce)]) -> Tag {
    members.iter().map(|(key, nonce)| derive_pad(key, label, nonce)).sum()
}

/// Returns the tag with which a party names the sum of an `earlier` job instead of uploading. The tags of all members add up to
/// the tag of the adopted result.
#[must_use]
pub fn vouch(
    key: &TagKey,
    (previous, label): (Hash, &Label),
    earlier: &ResultRecord,
    party: &Name,
) -> Tag {
    let sum = hash_parts("quorate/adopted-sum/1", &[&encode(&(&earlier.members, &earlier.sum))]);
    let parts: [&[u8]; 4] = [&previous.0, &label.0, &sum.0, party.as_str().as_bytes()];
    key.derive(&hash_parts("quorate/tag-adoption/1", &parts))
}

/// Returns what a party adds to its [`vouch`] if it has not verified the earlier sum.
///
/// # Security
/// Only a party that vouches both with and without it reveals this offset, and that party has verified the sum.
#[must_use]
pub fn doubt(key: &TagKey, label: &Label, earlier: &ResultRecord) -> Tag {
    key.derive(&hash_parts(
        "quorate/tag-doubt/1",
        &[&label.0, &encode(&(&earlier.members, &earlier.sum))],
    ))
}

/// Returns the tag with which a party confirms that `model` follows from verified totals, up to the result `last`.
#[must_use]
pub fn confirm_model(key: &TagKey, last: Hash, model: Hash) -> Tag {
    key.derive(&hash_parts("quorate/tag-model/1", &[&last.0, &model.0]))
}

/// A party's check of one result against its tag (P16).
pub struct SumCheck {
    polynomial: Polynomial,
    tag: Tag,
    is_adopted: bool,
    is_doubted: bool,
    round: u32,
}

impl SumCheck {
    /// Begins the check of a record that the party's machine accepts, and that therefore has members.
    #[must_use]
    pub fn new(manifest: &Manifest, key: &TagKey, record: &ResultRecord, tag: Tag) -> Self {
        let ResultRecord { round, previous, label, members, .. } = record;
        let terms = TaggedSum { previous: *previous, label: *label, len: record.sum.len };
        let masks = members.iter().map(|party| terms.mask(key, party)).sum();
        let mut vouched: Tag =
            members.iter().map(|party| vouch(key, (*previous, label), record, party)).sum();
        let (offset, mut is_adopted) = (doubt(key, label, record), vouched.ct_eq(tag));
        for _ in members {
            vouched = vouched + offset;
            is_adopted |= vouched.ct_eq(tag);
        }
        let is_doubted = vouched.ct_eq(tag);
        Self {
            polynomial: terms.begin(manifest, key, masks),
            tag,
            is_adopted,
            is_doubted,
            round: *round,
        }
    }

    /// Returns whether the result adopts the sum of an earlier job.
    #[must_use]
    pub const fn is_adopted(&self) -> bool {
        self.is_adopted
    }

    /// Returns whether the result adopts a sum that none of its members has verified.
    #[must_use]
    pub const fn is_doubted(&self) -> bool {
        self.is_doubted
    }

    /// Takes the next bytes of the sum that the record names.
    pub fn absorb(&mut self, bytes: &[u8]) {
        self.polynomial.absorb(bytes);
    }

    /// Ends the check.
    ///
    /// # Errors
    /// [`Code::CheckSlot`] if the sum is false. A party's wrong tag has the same effect, so nobody is blamed.
    pub fn finish(self) -> Result<(), Rejection> {
        if holds(Check::SumTag, self.is_adopted || self.polynomial.finish().ct_eq(self.tag)) {
            return Ok(());
        }
        let why = format!(
            "the total of round {} does not match its tag: the aggregator has changed it, or a role has sent a wrong tag. Do not \
             use this job's result, and report this to the aggregator's operator",
            self.round
        );
        Err(Rejection::new(Code::CheckSlot, why))
    }
}

/// Returns the rejection of a result that lacks its tag, although this party has entered a tagged attempt.
pub(super) fn reject_untagged(round: u32) -> Rejection {
    let why = format!(
        "the aggregator has left out the tag of round {round}, so its total may be false; report this to its operator"
    );
    Rejection::new(Code::CheckSlot, why)
}
