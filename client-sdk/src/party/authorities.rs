//! Implements how a party meets its authorities, and follows their keys.

use std::sync::{Arc, PoisonError};

use quorate_protocols::enrol::Enrolled;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::wire::{Name, Signed};

use super::trusted::{Contact, Trusted};
use super::{Compiled, PartyCore, PartyError};
use crate::api::MAX_JSON_BYTES;
use crate::caller::Subject;
use crate::clock::now_ms;
use crate::identity::StoredIdentity;
use crate::keys::{self, PinnedAuthority};
use crate::known_jobs::{ClosedHistory, check_known_jobs};
use crate::retiring::{has_retired_any, list_job_ids};
use crate::store::Store;
use crate::transport::{Ask, Transport};

/// What a party needs to meet its authorities.
pub(super) struct Meeting<'a> {
    pub(super) store: &'a Store,
    pub(super) http: &'a Transport,
    pub(super) party: &'a Name,
    pub(super) aggregator_url: &'a str,
    /// The aggregator's tenant.
    pub(super) tenant: &'a Name,
}

/// An authority's time, which was read after the party's `sent_ms`.
pub(super) struct ClockReading {
    pub(super) peer: String,
    pub(super) sent_ms: u64,
    pub(super) their_ms: u64,
}

/// The result of a [`Meeting`].
pub(super) struct Enrolment {
    pub(super) keys: StoredIdentity,
    pub(super) authorities: Vec<PinnedAuthority>,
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
    pub(super) async fn recall(&self, urls: &[String]) -> Result<Option<Enrolment>, PartyError> {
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

impl PartyCore {
    pub(super) fn trusted(&self) -> Arc<Trusted> {
        Arc::clone(&self.authorities.now.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Every authority's certificate of this party's keys, in manifest order.
    pub(super) fn certificates_for(
        &self,
        manifest: &Manifest,
    ) -> Result<Vec<Signed<Enrolled>>, PartyError> {
        let trusted = self.trusted();
        let certificates = manifest.authorities.iter().map(|authority| {
            trusted.certificate(authority).cloned().ok_or_else(|| {
                PartyError::Config(format!("not enrolled at authority {}", authority.name))
            })
        });
        certificates.collect()
    }

    /// Waits for the authorities, if one was away when the party connected.
    pub(super) async fn meet_authorities(&self) -> Result<(), PartyError> {
        if self.trusted().contact == Contact::Pending { self.meet_again().await } else { Ok(()) }
    }

    /// Follows authorities that got new keys, if the manifest names such.
    pub(super) async fn follow_authorities(&self, manifest: &Manifest) -> Result<(), PartyError> {
        let trusted = self.trusted();
        let renewed = |key: &AuthorityKey| {
            !trusted.knows(key)
                && trusted.authorities.iter().any(|known| known.key.name == key.name)
        };
        if manifest.authorities.iter().any(renewed) { self.meet_again().await } else { Ok(()) }
    }

    fn meet_again(&self) -> Compiled<'_, ()> {
        Box::pin(async {
            let meeting = Meeting {
                store: &self.store,
                http: &self.http,
                party: &self.name,
                aggregator_url: &self.aggregator_url,
                tenant: &self.tenant,
            };
            let urls =
                Vec::from_iter(self.trusted().authorities.iter().map(|known| known.url.clone()));
            let Enrolment { authorities, contact, clocks, .. } = meeting.enrol(&urls).await?;
            self.check_clocks(&clocks);
            keys::load_hybrid_keys(&self.store, &self.name, &self.keys).await?;
            let certificates = keys::all_certificates(&self.store).await?;
            let next =
                Trusted::new(authorities, certificates, self.authorities.own.clone(), contact)?;
            *self.authorities.now.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(next);
            Ok(())
        })
    }

    pub(super) fn check_clocks(&self, clocks: &[ClockReading]) {
        for ClockReading { peer, sent_ms, their_ms } in clocks {
            self.check_clock(peer, *sent_ms, *their_ms);
        }
    }

    /// Fails if the authorities have forgotten an earlier job, unless the `new` one only scores payments, which costs nothing.
    pub(super) fn check_memories<'a>(&'a self, new: Option<&'a Manifest>) -> Compiled<'a, ()> {
        Box::pin(async move {
            let closed = match new {
                Some(job) if job.scores_payments() => return Ok(()),
                Some(job) if job.needs_companions() => ClosedHistory::Fails,
                _ => ClosedHistory::Passes,
            };
            let authorities = &self.trusted().authorities;
            check_known_jobs(&self.store, &self.http, &self.aggregator_url, authorities, closed)
                .await
        })
    }
}
