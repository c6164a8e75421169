//! Implements how the owner of a store retires an authority.
//!
//! # Security
//! A new authority knows no spent budget and no earlier sum. So the store remembers its jobs with the retired authority, and
//! [requires every later one to know them](crate::known_jobs). The same holds after an authority's name has passed to another key.

use std::collections::BTreeSet;

use quorate_protocols::continuity::follow;
use quorate_protocols::job::AuthorityKey;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::wire::{Name, decode, encode};
use quorate_runtime::internal::format_time;
use quorate_runtime::internal::joining::{self, InheritanceAnswer, PIN, list_retired};
use serde::{Deserialize, Serialize};

use super::keys::{self, PinnedAuthority};
use super::known_jobs::{REMEDY, list_past_jobs};
use crate::api::{MAX_JSON_BYTES, from_json};
use crate::error::PartyError;
use crate::invitations::ServiceKind;
use crate::machine::log_line;
use crate::store::{Batch, Store, StoreError};
use crate::transport::{Ask, CallError, Transport};

/// Start of the key of a pin with a [`Predecessor`], which ends with its name.
const PREDECESSOR: &str = "predecessor ";

/// What a store keeps of an authority that was retired, or whose name has passed to another key.
#[derive(Serialize, Deserialize)]
struct Predecessor {
    key: Option<AuthorityKey>,
    /// The ids of the party's jobs with all authorities, oldest first, and how many of their rounds were opened with its uploads.
    jobs: Vec<(String, u64)>,
    /// Only version 0.8.0 fills this, and needs it to read the record.
    unused: Vec<(String, u64)>,
}

/// Takes an authority off the list of a party or an aggregator, and forgets its keys. Returns the remaining authorities.
///
/// # Errors
/// [`PartyError::Config`] for an unknown or the last authority; failures of the store.
pub async fn retire_authority(store: &Store, name: &Name) -> Result<Vec<Name>, PartyError> {
    let (listed, mut others) = (joining::services(store).await?, keys::list_pinned(store).await?);
    let authorities = listed.iter().filter(|service| service.kind == ServiceKind::Authority);
    others.extend(authorities.map(|service| service.name.clone()));
    others.sort();
    others.dedup();
    if !others.contains(name) {
        if list_retired(store).await?.contains_key(name) {
            return Ok(others);
        }
        let known = Vec::from_iter(others.iter().map(Name::as_str)).join(", ");
        let why =
            format!("this store has joined no authority {name}; its authorities are: {known}");
        return Err(PartyError::Config(why));
    }
    others.retain(|other| other != name);
    if others.is_empty() {
        let why = format!("{name} is the only authority; add the invitation of its successor");
        return Err(PartyError::Config(why));
    }
    let (retiring, staying): (Vec<_>, Vec<_>) =
        listed.iter().partition(|service| service.name == *name);
    let mut urls = keys::list_urls_of(store, name).await?;
    urls.extend(retiring.into_iter().map(|service| service.url.clone()));
    // A successor may have the same address.
    urls.retain(|url| staying.iter().all(|service| service.url != *url));
    let batch =
        urls.iter().fold(Batch::new(), |batch, url| joining::leave_address(batch, url, name));
    let batch = joining::retire(batch, name).and(remember(store, name).await?);
    let actor = keys::party_of(store).await?;
    let event = AuditEvent::job("service.retired", format!("authority {name}"));
    let event = log_line("", actor.as_ref().map_or("aggregator", Name::as_str), &event);
    store.commit(batch.and(keys::forget(store, name).await?).fact(event)).await?;
    Ok(others)
}

async fn load_predecessor(store: &Store, name: &str) -> Result<Option<Predecessor>, PartyError> {
    let record = store.get_record(PIN, &format!("{PREDECESSOR}{name}")).await?;
    Ok(record.map(|record| decode(&record)).transpose()?)
}

/// Returns whether the store remembers its jobs with a retired authority. Version 0.7.0 kept only their times.
pub(crate) async fn has_predecessor(store: &Store, name: &str) -> Result<bool, PartyError> {
    Ok(load_predecessor(store, name).await?.is_some())
}

/// Returns whether the store has retired an authority, or an authority's name has passed to another key.
pub(crate) async fn has_retired_any(store: &Store) -> Result<bool, StoreError> {
    Ok(!list_retired(store).await?.is_empty()
        || !store.list_keys(PIN, PREDECESSOR).await?.is_empty())
}

/// Returns the jobs that every authority must know because they had a predecessor, or `None` if the store has none.
pub(crate) async fn list_inherited_jobs(
    store: &Store,
) -> Result<Option<BTreeSet<String>>, PartyError> {
    let records = store.list_records(PIN, PREDECESSOR).await?;
    let mut jobs = BTreeSet::new();
    for (_, record) in &records {
        jobs.extend(decode::<Predecessor>(record)?.jobs.into_iter().map(|(job, _)| job));
    }
    Ok((!records.is_empty()).then_some(jobs))
}

/// Returns the write that keeps an authority's key, and the party's jobs with it.
async fn remember(store: &Store, name: &Name) -> Result<Batch, PartyError> {
    let jobs = list_past_jobs(store).await?.into_iter().filter(|job| !job.is_lone);
    let jobs = jobs.map(|job| (job.id, job.rounds)).collect();
    let predecessor =
        Predecessor { key: keys::pinned(store, name).await?, jobs, unused: Vec::new() };
    Ok(Batch::new().put_record(PIN, &format!("{PREDECESSOR}{name}"), encode(&predecessor)))
}

pub(crate) async fn ask_inheritance(
    http: &Transport,
    authority: &PinnedAuthority,
) -> Result<InheritanceAnswer, CallError> {
    let peer = format!("authority {}", authority.key.name);
    let ask = Ask::get(format!("{}/v1/authority", authority.url));
    from_json(&http.insist(&peer, &ask, MAX_JSON_BYTES).await?)
        .map_err(|why| CallError::bad_answer(&peer, &why))
}

/// Rejects an authority that has a known or retired name and an unrelated key, unless it is a successor or was recovered. Returns the
/// write by which the party then asks it for its jobs.
pub(crate) async fn check_name(
    store: &Store,
    http: &Transport,
    authority: &PinnedAuthority,
) -> Result<Batch, PartyError> {
    let (name, pinned) = (&authority.key.name, keys::pinned(store, &authority.key.name).await?);
    if pinned.is_none() && !list_retired(store).await?.contains_key(name) {
        return Ok(Batch::new());
    }
    let retired = load_predecessor(store, name.as_str()).await?.and_then(|own| own.key);
    if let Some(old) = pinned.as_ref().or(retired.as_ref())
        && (*old == authority.key
            || follow(
                &authority.tenant,
                old,
                &keys::successions(http, authority).await?,
                &authority.key,
            )
            .is_ok())
    {
        return Ok(Batch::new());
    }
    let answer = ask_inheritance(http, authority).await?;
    if answer.inheritance.is_none() && !answer.recovered {
        return Err(PartyError::Config(format!(
            "this store has worked with another authority named {name}, whose budgets and sums the new one lacks; ask its \
             operator to run `quorate authority recover` with a backup, or `quorate authority succeed`"
        )));
    }
    if pinned.is_some() { remember(store, name).await } else { Ok(Batch::new()) }
}

/// Rejects an authority that lacks the jobs before a retirement by version 0.7.0, which kept only their times.
pub(crate) async fn check_times(
    store: &Store,
    http: &Transport,
    authorities: &[PinnedAuthority],
) -> Result<(), PartyError> {
    for (gone, groups) in list_retired(store).await? {
        for (group, last_ms) in groups {
            for authority in authorities.iter().filter(|one| !group.contains(&one.key.name)) {
                let known = ask_inheritance(http, authority).await?.inheritance;
                if !known.is_some_and(|known| known.covers(&group, last_ms)) {
                    return Err(PartyError::Config(format!(
                        "authority {} does not know the budgets and sums of this party's jobs with {gone} up to {}; {REMEDY}",
                        authority.key.name,
                        format_time(last_ms / 1000)
                    )));
                }
            }
        }
    }
    Ok(())
}
