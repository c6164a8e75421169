//! Calls to the aggregator's routes for vertical jobs.

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::fedv::messages::VerticalPartyView;
use quorate_protocols::round::messages::{Message, SubmitHeader};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed, decode, encode};

use crate::api::{Hex32, VerticalQuery, VerticalView};
use crate::blob::BlobReader;
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::peers::authorities::check_clock;
use crate::peers::{AGGREGATOR, CallReply, Peers};
use crate::transport::{Ask, CallError};

pub(super) async fn look(
    peers: &Peers,
    job: &Hex32,
    seen: Option<Hex32>,
    wait_ms: u64,
) -> Result<VerticalView, PartyError> {
    let query = VerticalQuery { party: peers.name.clone(), seen, wait_ms };
    let ask = Ask::vertical_view(format!("{}/vertical/view", peers.job_url(job)), query);
    let sent = now_ms();
    let answer = peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
    let view: VerticalView = decode(&answer).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?;
    check_clock(peers, AGGREGATOR, sent, view.now_ms);
    Ok(view)
}

pub(super) fn mark(view: &VerticalPartyView) -> Hex32 {
    hash_parts("view", &[&encode(view)]).into()
}

/// Sends a message to the aggregator; says whether it was taken. One that was refused is overtaken by what the next look
/// shows.
pub(super) async fn tell(
    peers: &Peers,
    job: &Hex32,
    message: &Message,
) -> Result<bool, PartyError> {
    let reply = peers.insist(job, "vertical/messages", message.to_wire()).await?;
    Ok(matches!(reply, CallReply::Taken(_)))
}

/// Uploads an object under a signed header; says whether the aggregator has it.
pub(super) async fn submit(
    peers: &Peers,
    job: &Hex32,
    header: &Signed<SubmitHeader>,
    object: &BlobReader,
) -> Result<bool, PartyError> {
    let CallReply::Taken(receipt) = peers.upload(job, header, object).await? else {
        return Ok(false);
    };
    let receipt = receipt.verify(&peers.aggregator)?;
    Ok(receipt.label == header.peek()?.label && receipt.header == header.hash())
}
