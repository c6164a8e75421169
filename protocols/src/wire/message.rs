//! The envelope of all control messages.

use quorate_crypto::keys::Identity;
use serde::{Deserialize, Serialize};

use super::submission::{Receipt, SubmitHeader};
use super::{Signed, decode, encode};
use crate::fedv::messages::VerticalMessage;
use crate::job::{Approval, Manifest};
use crate::pv4fad::relay::PaymentsMessage;
use crate::rejection::{Code, Rejection};
use crate::round::messages::{
    AbortCertificate, AbortRequest, AlreadySummed, FuncKey, Join, KeyPosted, KeyRequest,
    KeyTranscript, Leave, Partial, PrepareRequest, PrepareVote, ResultRecord, RoundOpen,
    ShareRefused,
};

/// Every control message of the protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Aggregator to authority: register a job.
    Register(Box<Manifest>),
    /// Authority to aggregator.
    Approval(Signed<Approval>),
    /// Party to aggregator.
    Join(Signed<Join>),
    /// Aggregator to party.
    RoundOpen(Signed<RoundOpen>),
    /// Party to aggregator, once the ciphertext is there.
    Submit(Signed<SubmitHeader>),
    /// Aggregator to party.
    Receipt(Signed<Receipt>),
    /// Aggregator to authority.
    PromiseRequest(PrepareRequest),
    /// Authority to aggregator.
    Promise(Signed<PrepareVote>),
    /// Aggregator to authority.
    KeyRequest(KeyRequest),
    /// Authority to aggregator.
    FuncKey(Signed<FuncKey>),
    /// Aggregator to authority.
    TombstoneRequest(Signed<AbortRequest>),
    /// Authority to aggregator.
    Tombstone(Signed<AbortCertificate>),
    /// Aggregator to party.
    Result(Signed<ResultRecord>),
    /// Anyone: the request was refused.
    Refused(Rejection),
    /// Aggregator to authority: what was posted to the threshold key so far.
    KeyAsk(Box<KeyTranscript>),
    /// Authority or holder to aggregator.
    KeyPost(Signed<KeyPosted>),
    /// Holder to aggregator, with the scheme's bytes; the driver keeps them and hands the machine
    /// the signed part alone.
    Partial(Signed<Partial>, Vec<u8>),
    /// Holder to aggregator.
    ShareRefused(Signed<ShareRefused>),
    /// A message that only vertical jobs have.
    Vertical(VerticalMessage),
    /// A message that only payments jobs have.
    Payments(PaymentsMessage),
    /// Party to aggregator.
    Leave(Signed<Leave>),
    /// Party to aggregator, in place of a submission.
    Summed(Signed<AlreadySummed>),
}

/// Number of this set of messages on the wire, whatever the protocol of the job.
pub const WIRE_ID: u16 = 1;
/// Version byte in front of every control message.
pub const WIRE_VERSION: u8 = 1;

impl Message {
    /// Version, protocol id and message.
    #[must_use]
    pub fn to_wire(&self) -> Vec<u8> {
        let mut out = vec![WIRE_VERSION];
        out.extend_from_slice(&WIRE_ID.to_le_bytes());
        out.extend_from_slice(&encode(self));
        out
    }

    /// Reads what [`Message::to_wire`] wrote.
    ///
    /// # Errors
    /// [`Code::UnsupportedVersion`], [`Code::Malformed`], [`Code::TooLarge`].
    pub fn from_wire(bytes: &[u8]) -> Result<Self, Rejection> {
        let Some((head, body)) = bytes.split_first_chunk::<3>() else {
            return Err(Rejection::new(Code::Malformed, "empty message"));
        };
        let [version, low, high] = *head;
        if version != WIRE_VERSION || u16::from_le_bytes([low, high]) != WIRE_ID {
            return Err(Rejection::new(
                Code::UnsupportedVersion,
                "unknown wire version or protocol",
            ));
        }
        decode(body)
    }
}

impl Join {
    /// The message that a party sends.
    #[must_use]
    pub fn signed(self, identity: &Identity) -> Message {
        Message::Join(Signed::sign(self, identity).signed().clone())
    }
}

impl Leave {
    /// The message that a party sends.
    #[must_use]
    pub fn signed(self, identity: &Identity) -> Message {
        Message::Leave(Signed::sign(self, identity).signed().clone())
    }
}
