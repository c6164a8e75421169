//! Implements a party's first contact with its services: it pins their keys, and enrols at every authority.

use std::sync::Arc;
use std::time::Duration;

use quorate_protocols::job::AcceptancePolicy;
use quorate_protocols::wire::Name;
use quorate_runtime::internal::joining::follow_moves;

use super::authorities::{Enrolment, Meeting, check_clocks};
use super::finished_jobs::FinishedJobs;
use super::running_jobs::RunningJobs;
use super::tag_keys::TagKeys;
use super::trusted::{Trusted, TrustedAuthorities};
use super::{Peers, joining, keys};
use crate::address::service_address;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::invitations::KnownService;
use crate::log_throttle::LogThrottle;
use crate::store::Store;
use crate::transport::Transport;

/// Where a party's services are.
pub(crate) struct ServiceAddresses {
    aggregator: String,
    authorities: Vec<String>,
}

/// A party that has yet to meet its services.
pub(crate) struct Visitor {
    pub(crate) name: Name,
    /// The tenant that it expects, if any.
    pub(crate) tenant: Option<Name>,
    pub(crate) patience: Duration,
    pub(crate) minima: AcceptancePolicy,
    pub(crate) events: Arc<LogThrottle>,
}

impl ServiceAddresses {
    pub(crate) fn parse(aggregator: &str, authorities: &[String]) -> Result<Self, PartyError> {
        let parse =
            |text: &str| service_address(text).map_err(|why| PartyError::Config(why.to_string()));
        let aggregator = parse(aggregator)?;
        let authorities = authorities.iter().map(|url| parse(url)).collect::<Result<_, _>>()?;
        Ok(Self { aggregator, authorities })
    }

    /// Returns the addresses to which the store knows that these services have moved, without retired authorities.
    pub(crate) async fn follow_moves(self, store: &Store) -> Result<Self, PartyError> {
        let authorities = follow_moves(store, &self.authorities).await?;
        if authorities.is_empty() {
            let why = "the settings name only retired authorities; remove these addresses";
            return Err(PartyError::Config(why.to_owned()));
        }
        let moved = follow_moves(store, core::slice::from_ref(&self.aggregator)).await?;
        Ok(Self { aggregator: moved.into_iter().next().unwrap_or(self.aggregator), authorities })
    }
}

/// Pins the services and enrols. A party that has had jobs does not wait for an absent authority here.
pub(crate) async fn meet_services(
    store: Store,
    visitor: Visitor,
    addresses: ServiceAddresses,
) -> Result<Peers, PartyError> {
    let Visitor { name, tenant, patience, minima, events } = visitor;
    let ServiceAddresses { aggregator: aggregator_url, authorities: urls } = addresses;
    let throttle = Arc::clone(&events);
    let http = Transport::new(patience)?
        .telling(move |error| throttle.say(&PartyEvent::Waiting { why: error.to_string() }));
    keys::pin_party(&store, &name).await?;
    store.seal_inputs().await?;
    let listed = joining::trust(&store, &http).await?;
    let aggregator = keys::meet_aggregator(&store, &http, &aggregator_url).await?;
    if tenant.is_some_and(|tenant| tenant != aggregator.tenant) {
        let other = format!("the aggregator serves tenant {}", aggregator.tenant);
        return Err(PartyError::Config(other));
    }
    // The party would wait for a lost authority without saying why.
    for KnownService { name, .. } in listed.iter().filter(|entry| urls.contains(&entry.url)) {
        if aggregator.authorities.iter().all(|announced| announced.name != *name) {
            tracing::warn!(
                "the aggregator does not use authority {name}; if the other members confirm that it was replaced, \
                 pass its successor's invitation to `quorate join --retire {name}`"
            );
        }
    }
    let meeting = Meeting {
        store: &store,
        http: &http,
        party: &name,
        aggregator_url: &aggregator_url,
        tenant: &aggregator.tenant,
    };
    let Enrolment { keys, authorities, contact, clocks } = match meeting.recall(&urls).await? {
        Some(stored) => stored,
        None => meeting.enrol(&urls).await?,
    };
    let certificates = keys::all_certificates(&store).await?;
    let trusted = Trusted::new(authorities, certificates, minima.clone(), contact)?;
    let peers = Peers {
        store,
        http,
        entry: keys::entry(&name, &keys),
        name,
        keys,
        tenant: aggregator.tenant,
        aggregator_url,
        aggregator: aggregator.verify.into(),
        events,
        finished: FinishedJobs::default(),
        running: RunningJobs::default(),
        authorities: TrustedAuthorities::new(minima, trusted),
        tag_keys: TagKeys::default(),
        cosigning: tokio::sync::Mutex::default(),
        last_package: tokio::sync::Mutex::default(),
    };
    check_clocks(&peers, &clocks);
    Ok(peers)
}
