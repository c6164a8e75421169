//! A dishonest aggregator, which asks for a second set in a round that has opened.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use quorate_client::transport::{Ask, Transport};
use quorate_crypto::merkle::Hash;
use quorate_protocols::round::messages::{Freeze, Message, PrepareRequest};
use quorate_protocols::tlog::entry::{EntryBody, LogEntry};
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::store::AuditEntry;

use super::fleet::{AUTHORITY, Fleet};

/// Returns the request for a vote on the opened set without its last member.
pub(super) async fn shrink_set(fleet: &Fleet<'_>) -> Result<Vec<u8>> {
    let events: Vec<AuditEntry> = serde_json::from_slice(&fleet.get(AUTHORITY, "facts").await?)?;
    let event = events.iter().rfind(|event| event.fact.predicate == "key.promised");
    let receipt = format!("log/receipts/{}", event.context("a vote")?.seq);
    let receipt = fleet.get_json(AUTHORITY, &receipt).await?;
    let entry = LogEntry::parse(&hex::decode(receipt["entry"].as_str().context("an entry")?)?);
    let Some(EntryBody::Step(step)) = entry.map(|entry| entry.body) else { bail!("{receipt}") };
    let set = fleet.get(AUTHORITY, &format!("log/sets/{}", step.freeze)).await?;
    let mut set = decode::<Signed<Freeze>>(&set)?.peek()?;
    set.members.pop();
    let freeze = Signed::sign(set, &fleet.aggregator_keys).signed().clone();
    Ok(Message::PromiseRequest(PrepareRequest { freeze, y: vec![1, 1, 0] }).to_wire())
}

pub(super) async fn gets_vote(fleet: &Fleet<'_>, job: &Hash, request: &[u8]) -> Result<bool> {
    let ask = Ask::post(fleet.locate(AUTHORITY, &format!("jobs/{job}/promises")), request.to_vec());
    Ok(Transport::new(Duration::from_secs(5))?.insist("authority", &ask, 1 << 20).await.is_ok())
}
