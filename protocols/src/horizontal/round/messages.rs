//! The messages of a round, in the order they travel.
//!
//! `RoundOpen` -> `SubmitHeader` -> `Receipt` -> `Freeze` + y -> `PrepareVote` (all m) -> `KeyRequest` ->
//! `FuncKey` (all m) -> `ResultRecord`; or `AbortRequest` -> `AbortCertificate` (all m) -> the next attempt.
//! Threshold jobs make a key before round 0: `KeyCall` -> `KeyPosted` (each participant, step by
//! step); and besides the `FuncKey`, which is then the authority's partial decryption, they take
//! `ShareAsk` -> `Partial` from T holders.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::{Label, Nonce};
use quorate_crypto::threshold::{KeyPost, ReplyBinding};
use serde::{Deserialize, Serialize};

use crate::enrol::{Enrolled, certified};
use crate::job::{Manifest, RosterEntry};
use crate::postcard_body;
use crate::rejection::{Code, Rejection};
pub use crate::wire::message::{Message, WIRE_VERSION};
pub use crate::wire::submission::{BlobRef, Receipt, SUBMIT_HEADER_BYTES, SubmitHeader};
use crate::wire::{Name, Signed};
use crate::workload::Purpose;

/// A purpose's number in a label; never reused.
pub(crate) const fn purpose_id(purpose: Purpose) -> u8 {
    match purpose {
        Purpose::Moments => 1,
        Purpose::Train => 2,
        Purpose::Sum => 3,
        Purpose::Steps => 4,
        Purpose::Counts => 5,
        Purpose::Evaluate => 6,
    }
}

/// The fields a label is the hash of, besides those in the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundFields {
    /// Hash of the manifest.
    pub manifest: Hash,
    /// Round, from 0.
    pub round: u32,
    /// Attempt, from 0.
    pub attempt: u16,
    /// What the sum is for.
    pub purpose: Purpose,
    /// Root of the invited parties.
    pub roster_root: Hash,
    /// Hash of the last opened result record; zero before the first.
    pub previous_result: Hash,
    /// Hash of the model this round starts from.
    pub model: Hash,
    /// d, coordinates.
    pub dim: u64,
    /// Type of the payload.
    pub payload_type: u16,
    /// Id of the job's threshold key; zero where there is none.
    pub key: Hash,
}

impl RoundFields {
    /// The label: SHA-256 of all fields, length-prefixed, with tenant and key epochs.
    #[must_use]
    pub fn label(&self, manifest: &Manifest) -> Label {
        let epochs: Vec<u8> =
            manifest.authorities.iter().flat_map(|a| a.epoch.to_le_bytes()).collect();
        let hash = hash_parts(
            "quorate/label/2",
            &[
                manifest.tenant.as_str().as_bytes(),
                &self.manifest.0,
                &epochs,
                &self.round.to_le_bytes(),
                &self.attempt.to_le_bytes(),
                &[purpose_id(self.purpose)],
                &self.roster_root.0,
                &self.previous_result.0,
                &self.model.0,
                &self.dim.to_le_bytes(),
                &self.payload_type.to_le_bytes(),
                &self.key.0,
            ],
        );
        Label(hash.0)
    }
}

/// A party asks to take part from the next round on; sent again, it is invited again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Join {
    /// The job.
    pub manifest: Hash,
    /// The party's keys.
    pub entry: RosterEntry,
    /// Every authority's certificate of these keys, in manifest order.
    pub certificates: Vec<Signed<Enrolled>>,
}
postcard_body!(Join, "quorate/join/1");

impl Join {
    /// Whether every authority certified these keys for the tenant of this job.
    ///
    /// # Errors
    /// [`Code::UnknownParty`].
    pub(crate) fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        let same = self.manifest == manifest.hash();
        if same && certified(manifest, &self.entry, &self.certificates) {
            return Ok(());
        }
        Err(Rejection::new(
            Code::UnknownParty,
            "joining needs every authority's certificate of these keys; enrol first",
        ))
    }
}

/// A party takes no part in a job, or no longer: it says so with a code and nothing of its data.
///
/// It may join again once the reason is gone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Leave {
    /// The job.
    pub manifest: Hash,
    /// The party's keys.
    pub entry: RosterEntry,
    /// Every authority's certificate of these keys, in manifest order.
    pub certificates: Vec<Signed<Enrolled>>,
    /// Why: [`Code::DataUnfit`], [`Code::BudgetSpent`], [`Code::BelowMinima`], [`Code::LabelReuse`],
    /// [`Code::StateUnreadable`].
    pub code: Code,
    /// When, by the party's clock (milliseconds since 1970): later than any before, so that an old
    /// one sent again by somebody else changes nothing.
    pub at_ms: u64,
}
postcard_body!(Leave, "quorate/leave/1");

impl Leave {
    /// Who leaves, if the party itself says so and every authority certified its keys for this job.
    ///
    /// # Errors
    /// [`Code::Malformed`], [`Code::BadSignature`], [`Code::UnknownParty`].
    pub fn check(signed: &Signed<Self>, manifest: &Manifest) -> Result<Self, Rejection> {
        let claimed = signed.peek()?;
        signed.verify(&claimed.entry.verify)?;
        if claimed.manifest == manifest.hash()
            && certified(manifest, &claimed.entry, &claimed.certificates)
        {
            return Ok(claimed);
        }
        Err(Rejection::new(
            Code::UnknownParty,
            "leaving needs every authority's certificate of these keys; enrol first",
        ))
    }
}

/// A party's values of a round stand behind the sum of an earlier job already: it puts them under no
/// second one, and names that sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlreadySummed {
    /// The label of the open attempt.
    pub label: Label,
    /// The party.
    pub party: Name,
    /// The earlier result, signed by this aggregator.
    pub record: Signed<ResultRecord>,
}
postcard_body!(AlreadySummed, "quorate/summed/1");

/// The aggregator opens an attempt of a round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RoundOpen {
    /// What the label is made of.
    pub fields: RoundFields,
    /// The invited, sorted by name.
    pub roster: Vec<RosterEntry>,
    /// When submissions end, by the aggregator's clock (milliseconds since 1970).
    pub deadline_ms: u64,
    /// All m abort certificates of the attempt before; empty in attempt 0.
    pub tombstones: Vec<Signed<AbortCertificate>>,
}
postcard_body!(RoundOpen, "quorate/round-open/2");

/// What the proof in a reply of a threshold scheme is bound to.
#[must_use]
pub fn reply_binding(label: &Label, party: &Name, nonce: &Nonce) -> ReplyBinding {
    ReplyBinding(hash_parts("quorate/reply/1", &[&label.0, party.as_str().as_bytes(), &nonce.0]).0)
}

/// The set whose sum is to be opened, with every member's own signature.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Freeze {
    /// The attempt.
    pub open: Signed<RoundOpen>,
    /// Members' headers, sorted by party.
    pub members: Vec<Signed<SubmitHeader>>,
    /// Reserved for a log's inclusion proof; empty in this version.
    pub log_proof: Vec<u8>,
}
postcard_body!(Freeze, "quorate/freeze/1");

/// The aggregator asks an authority to bind itself to a frozen set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PrepareRequest {
    /// The frozen set.
    pub freeze: Signed<Freeze>,
    /// One byte per roster entry: 1 for members, 0 for others.
    pub y: Vec<u8>,
}

/// Hash of a y vector.
#[must_use]
pub fn y_hash(y: &[u8]) -> Hash {
    hash_parts("quorate/y/1", &[y])
}

/// An authority will release a key for this set and no other of this round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrepareVote {
    /// The authority.
    pub authority: Name,
    /// The job.
    pub manifest: Hash,
    /// Round.
    pub round: u32,
    /// Attempt.
    pub attempt: u16,
    /// The label.
    pub label: Label,
    /// Hash of the signed freeze record.
    pub freeze: Hash,
    /// Hash of y.
    pub y: Hash,
}
postcard_body!(PrepareVote, "quorate/promise/1");

/// The aggregator asks for the functional key, against all m promises.
///
/// # Security
/// Anyone may send it, and needs nothing of the aggregator's: it decides nothing. The label must have
/// been promised here (A12), which took a frozen set signed by the aggregator and its members, and
/// which is where the budget is charged; and every authority must have signed a promise for that same
/// set (A13), after which the aggregator, too, can only ask for the key. Whoever holds all promises
/// and sends this first gets the key of a sum that was going to be opened, which whoever reaches the
/// services sees in any case. If it comes before an abort certificate that the aggregator asks for because the
/// last promise did not reach it, the round is decided, the abort certificate is refused with
/// [`Code::Released`], and the job ends: whoever holds messages back can end it without this one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyRequest {
    /// The job.
    pub manifest: Hash,
    /// The label.
    pub label: Label,
    /// One per authority, in manifest order.
    pub promises: Vec<Signed<PrepareVote>>,
}

/// A functional key's signed description; its bytes travel apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FuncKey {
    /// The authority.
    pub authority: Name,
    /// The label.
    pub label: Label,
    /// Hash of what was asked: label, freeze record, y.
    pub request: Hash,
    /// The key.
    pub key: BlobRef,
}
postcard_body!(FuncKey, "quorate/func-key/1");

/// Hash of a key request's meaning.
#[must_use]
pub fn request_hash(label: &Label, freeze: &Hash, y: &Hash) -> Hash {
    hash_parts("quorate/key-request/1", &[&label.0, &freeze.0, &y.0])
}

/// The aggregator gives an attempt up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortRequest {
    /// The job.
    pub manifest: Hash,
    /// Round.
    pub round: u32,
    /// Attempt.
    pub attempt: u16,
}
postcard_body!(AbortRequest, "quorate/tombstone-request/1");

/// An authority will never release a key for this attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortCertificate {
    /// The authority.
    pub authority: Name,
    /// The job.
    pub manifest: Hash,
    /// Round.
    pub round: u32,
    /// Attempt.
    pub attempt: u16,
}
postcard_body!(AbortCertificate, "quorate/tombstone/1");

/// What was opened, signed by the aggregator; results form a chain by `previous`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultRecord {
    /// The job.
    pub manifest: Hash,
    /// The label.
    pub label: Label,
    /// Round.
    pub round: u32,
    /// Attempt.
    pub attempt: u16,
    /// Hash of the result record before; zero for the first.
    pub previous: Hash,
    /// Hash of the signed freeze record.
    pub freeze: Hash,
    /// Members of the frozen set.
    pub members: Vec<Name>,
    /// The opened sum as ring words.
    pub sum: BlobRef,
}
postcard_body!(ResultRecord, "quorate/result/1");

/// The aggregator calls for a threshold key among these participants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCall {
    /// The job.
    pub manifest: Hash,
    /// Which call this is, from 0: a call that fails is followed by another without the culprit.
    pub number: u16,
    /// The holders, sorted by name; holder i of the key is at position i - 1.
    pub holders: Vec<RosterEntry>,
    /// The network of a payments job, which holds no share; none in other jobs.
    pub network: Option<RosterEntry>,
}
postcard_body!(KeyCall, "quorate/key-call/2");

/// What one participant of a key posts in one step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPosted {
    /// Hash of the signed call.
    pub call: Hash,
    /// Its name: the authority's or a holder's.
    pub from: Name,
    /// Hash of the signed posts of the steps before, in order: what this one was made from.
    pub seen: Hash,
    /// The scheme's bytes.
    pub post: KeyPost,
}
postcard_body!(KeyPosted, "quorate/key-post/1");

/// A call and the posts made to it so far, sorted by step and number. Complete, it is the job's
/// threshold key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTranscript {
    /// The call.
    pub call: Signed<KeyCall>,
    /// The posts.
    pub posts: Vec<Signed<KeyPosted>>,
}

/// The aggregator asks holders for partial decryptions of a frozen set that the authority promised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareAsk {
    /// The frozen set.
    pub freeze: Signed<Freeze>,
    /// The authority's promise for it. In a masked job none when members are to promise it themselves, then every authority's
    /// [`FuncKey`] in the place of a promise, and those of the members.
    pub promises: Vec<Signed<PrepareVote>>,
    /// Holders asked so far.
    pub asked: Vec<Name>,
}

/// A holder's partial decryption of a frozen set's sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partial {
    /// The holder.
    pub holder: Name,
    /// The label.
    pub label: Label,
    /// Hash of what was asked: label, freeze record, y.
    pub request: Hash,
    /// The scheme's bytes, which travel beside it.
    pub partial: BlobRef,
}
postcard_body!(Partial, "quorate/partial/1");

/// A holder will not give a partial decryption: who asks learns why, and whom it blames.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareRefused {
    /// The holder.
    pub holder: Name,
    /// The label.
    pub label: Label,
    /// Why.
    pub refusal: Rejection,
}
postcard_body!(ShareRefused, "quorate/share-refused/1");
