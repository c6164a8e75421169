//! The letters between the three roles. Their bytes are the messages of [`wire`](crate::wire).

use quorate_client::internal::LabelJob;
use quorate_crypto::merkle::Hash;
use quorate_protocols::postcard_body;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::{Name, Signed, encode};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// The most labels that one key decrypts, each of which can be a bit of the key.
pub(super) const LABELS_PER_KEY: usize = 128;
const _: () = assert!(7 * LABELS_PER_KEY as u64 <= crate::parameters::KEY_BITS);
/// Why a payment beyond the job's total gets no label.
pub(super) const LIMIT_REACHED: &str = "the job has reached its --max-rows";

/// The key holder's word that it has made this key for one query of a job.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct KeyOffer {
    pub(super) job: Hash,
    pub(super) query: [u8; 16],
    pub(super) public: ByteBuf,
}
postcard_body!(KeyOffer, "quorate/tfhe-key-offer/1");

/// A message about one query.
#[derive(Serialize, Deserialize)]
pub(super) struct Letter {
    pub(super) query: [u8; 16],
    pub(super) content: Content,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Content {
    /// Network to key holder.
    WantKey,
    /// Key holder to network: the bytes of the evaluation key from an offset.
    KeyPart(u64, ByteBuf),
    /// Key holder to network, after the parts.
    Key(Signed<KeyOffer>),
    /// Network to bank.
    FlagAsk(Signed<KeyOffer>, ByteBuf),
    /// Bank to network.
    Flags(ByteBuf),
    /// Network to key holder.
    OpenAsk(ByteBuf),
    /// Key holder to network.
    Opened(ByteBuf),
    /// To the network, instead of an answer.
    Refused(Rejection),
}

pub(super) async fn send(
    job: &LabelJob<'_>,
    to: &Name,
    query: [u8; 16],
    content: Content,
) -> anyhow::Result<()> {
    Ok(job.send(to, &encode(&Letter { query, content })).await?)
}
