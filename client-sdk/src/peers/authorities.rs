//! Implements how a party meets its authorities, and follows their keys.

use std::sync::{Arc, PoisonError};

use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::wire::Name;
use quorate_runtime::internal::PositionCounter;

use super::Peers;
use super::keys::{self, PinnedAuthority};
use super::known_jobs::{ClosedHistory, check_known_jobs};
use super::positions::{PositionExchange, reject_behind};
use super::retiring::has_retired_any;
use super::trusted::{Contact, Trusted};
use crate::api::MAX_JSON_BYTES;
use crate::caller::Subject;
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::identity::StoredIdentity;
use crate::records::list_job_ids;
use crate::store::Store;
use crate::transport::{Ask, Transport};
use crate::work::Compiled;

/// What a party needs to meet its authorities.
pub(crate) struct Meeting<'a> {
    pub(crate) store: &'a Store,
    pub(crate) http: &'a Transport,
    pub(crate) party: &'a Name,
    pub(crate) aggregator_url: &'a str,
    /// The aggregator's tenant.
    pub(crate) tenant: &'a Name,
}

/// An authority's time, which was read after the party's `sent_ms`.
pub(super) struct ClockReading {
    pub(crate) peer: String,
    pub(super) sent_ms: u64,
    pub(super) their_ms: u64,
}

/// The result of a [`Meeting`].
pub(crate) struct Enrolment {
    pub(crate) keys: StoredIdentity,
    pub(crate) authorities: Vec<PinnedAuthority>,
    pub(super) contact: Contact,
    pub(super) clocks: Vec<ClockReading>,
}

impl Meeting<'_> {
    /// Pins the authorities at these `urls`, and enrols there.
    pub(super) async fn enrol(&self, urls: &[String]) -> Result<Enrolment, PartyError> {
        let Self { store, http, party, tenant, .. } = *self;
        let mut authorities = Vec::new();
        let mut clocks = Vec::new();
        for url in urls {
            let sent_ms = now_ms();
            let (authority, clock) = keys::meet_authority(store, http, url).await?;
            let name = &authority.key.name;
            if authority.tenant != *tenant {
                let why = format!(
                    "authority {name} serves tenant {}, the aggregator {tenant}",
                    authority.tenant
                );
                return Err(PartyError::Config(why));
            }
            clocks.extend(clock.map(|their_ms| ClockReading {
                peer: name.to_string(),
                sent_ms,
                their_ms,
            }));
            authorities.push(authority);
        }
        let (keys, _) = keys::enrol(store, http, party, &authorities).await?;
        // After a mere recovery, only new jobs wait for the check, so that running jobs and kept models go on.
        if has_retired_any(store).await? {
            check_known_jobs(store, http, self.aggregator_url, &authorities, ClosedHistory::Passes)
                .await?;
        }
        Ok(Enrolment { keys, authorities, contact: Contact::Made, clocks })
    }

    /// Returns the stored enrolment if an authority does not answer, so that the party can still fetch a finished job's results.
    /// Returns `None` if all answer, or if the party has no job or needs new keys.
    pub(crate) async fn recall(&self, urls: &[String]) -> Result<Option<Enrolment>, PartyError> {
        let Self { store, http, party, .. } = *self;
        let needs_keys = store.was_rolled_back().await?
            || StoredIdentity::load(store, &keys::pending(party)).await?.is_some();
        if needs_keys || list_job_ids(store).await?.is_empty() {
            return Ok(None);
        }
        let Some(keys) = StoredIdentity::load(store, party.as_str()).await? else {
            return Ok(None);
        };
        let entry = keys::entry(party, &keys);
        let mut authorities = Vec::new();
        for url in urls {
            let Some(authority) = keys::recall_authority(store, url, &entry).await? else {
                return Ok(None);
            };
            authorities.push(authority);
        }
        if !is_any_away(http, &authorities).await {
            return Ok(None);
        }
        http.connections().identify(Subject::Party(party.clone()), &keys.identity);
        keys::load_hybrid_keys(store, party, &keys).await?;
        Ok(Some(Enrolment { keys, authorities, contact: Contact::Pending, clocks: Vec::new() }))
    }
}

async fn is_any_away(http: &Transport, authorities: &[PinnedAuthority]) -> bool {
    for PinnedAuthority { url, key, .. } in authorities {
        let ask = Ask::get(format!("{url}/v1/authority"));
        let answer = http.once(&format!("authority {}", key.name), &ask, MAX_JSON_BYTES).await;
        if answer.is_err_and(|error| error.is_transient()) {
            return true;
        }
    }
    false
}

/// Waits for the authorities, if one was away when the party connected.
pub(crate) async fn meet_authorities(peers: &Peers) -> Result<(), PartyError> {
    if peers.trusted().contact == Contact::Pending { meet_again(peers).await } else { Ok(()) }
}

/// Follows authorities that got new keys, if the manifest names such.
pub(super) async fn follow_authorities(
    peers: &Peers,
    manifest: &Manifest,
) -> Result<(), PartyError> {
    let trusted = peers.trusted();
    let renewed = |key: &AuthorityKey| {
        !trusted.knows(key) && trusted.authorities.iter().any(|known| known.key.name == key.name)
    };
    if manifest.authorities.iter().any(renewed) { meet_again(peers).await } else { Ok(()) }
}

fn meet_again(peers: &Peers) -> Compiled<'_, ()> {
    Box::pin(async {
        let meeting = Meeting {
            store: &peers.store,
            http: &peers.http,
            party: &peers.name,
            aggregator_url: &peers.aggregator_url,
            tenant: &peers.tenant,
        };
        let urls =
            Vec::from_iter(peers.trusted().authorities.iter().map(|known| known.url.clone()));
        let Enrolment { authorities, contact, clocks, .. } = meeting.enrol(&urls).await?;
        check_clocks(peers, &clocks);
        keys::load_hybrid_keys(&peers.store, &peers.name, &peers.keys).await?;
        let certificates = keys::all_certificates(&peers.store).await?;
        let next = Trusted::new(authorities, certificates, peers.authorities.own.clone(), contact)?;
        *peers.authorities.now.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(next);
        Ok(())
    })
}

pub(super) fn check_clocks(peers: &Peers, clocks: &[ClockReading]) {
    for ClockReading { peer, sent_ms, their_ms } in clocks {
        check_clock(peers, peer, *sent_ms, *their_ms);
    }
}

/// Fails if the authorities have forgotten an earlier job, unless the `new` one only scores payments, which costs nothing.
pub(crate) fn check_memories<'a>(peers: &'a Peers, new: Option<&'a Manifest>) -> Compiled<'a, ()> {
    Box::pin(async move {
        let closed = match new {
            Some(job) if job.scores_payments() => return Ok(()),
            Some(job) if job.needs_companions() => ClosedHistory::Fails,
            _ => ClosedHistory::Passes,
        };
        let authorities = &peers.trusted().authorities;
        check_known_jobs(&peers.store, &peers.http, &peers.aggregator_url, authorities, closed)
            .await
    })
}

/// Clocks further apart than this are reported.
const MAX_SKEW_MS: u64 = 30_000;

/// `theirs` was read between our clock's `sent` and now.
pub(crate) fn check_clock(peers: &Peers, peer: &str, sent: u64, theirs: u64) {
    let now = now_ms();
    if theirs.saturating_add(MAX_SKEW_MS) < sent || theirs > now.saturating_add(MAX_SKEW_MS) {
        let skew_ms =
            i64::try_from(theirs).unwrap_or(i64::MAX) - i64::try_from(now).unwrap_or(i64::MAX);
        tracing::warn!(peer, skew_ms, "clocks differ by over 30 seconds");
        peers.report(&PartyEvent::ClockSkew { peer: peer.to_owned(), skew_ms });
    }
}

/// Fails if an authority has removed this party, knows that its store is an older copy, or has forgotten its jobs.
pub(crate) async fn confirm_membership(peers: &Peers) -> Result<(), PartyError> {
    meet_authorities(peers).await?;
    for authority in peers.trusted().authorities.clone() {
        let ask = Ask::get(format!("{}/v1/budget", authority.url));
        let peer = format!("authority {}", authority.key.name);
        peers.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
        let Peers { name, store, keys, http, .. } = peers;
        let (url, holder) = (&authority.url, &authority.key.name);
        let counter = PositionCounter { store, keys: &keys.identity, holder };
        PositionExchange { party: name, counter, http, url, waits: true }
            .compare(Vec::new())
            .await?;
    }
    reject_behind(&peers.store).await?;
    check_memories(peers, None).await
}
