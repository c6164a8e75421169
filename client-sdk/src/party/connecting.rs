//! Implements how a party opens its store, pins the services and enrols.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, RwLock};

use quorate_models::internal::Remark;
use quorate_runtime::internal::joining::follow_moves;
use quorate_runtime::internal::open_accountant;

use super::authorities::{Enrolment, Meeting};
use super::config::PartyConfig;
use super::error::PartyError;
use super::event::PartyEvent;
use super::finished_jobs::FinishedJobs;
use super::log_throttle::LogThrottle;
use super::owner_rules::OwnerRules;
use super::running_jobs::RunningJobs;
use super::state::{Compiled, Party, PartyCore, PartyCosigner};
use super::tag_keys::TagKeys;
use super::trusted::{Trusted, TrustedAuthorities};
use crate::address::service_address;
use crate::decision::{Decision, upgrade_policy};
use crate::invitations::KnownService;
use crate::store::StoreOptions;
use crate::transport::Transport;
use crate::{joining, keys};

/// Everything with which a party connects, whatever the entrance.
#[allow(missing_debug_implementations, reason = "the options hold the store's key")]
pub struct PartySettings {
    /// The party, its services and its store's folder. `rules` replaces the rules in it.
    pub services: PartyConfig,
    /// The key and the rollback guard of the store.
    pub store: StoreOptions,
    /// The owner's flags. The store adds its decision.
    pub rules: OwnerRules,
    /// Takes the remarks with their kinds, in place of the released event, which has none.
    pub remarks: Option<fn(&Remark)>,
}

impl Party {
    /// Opens the store, loads or makes keys, pins the services, and enrols at every authority. A party
    /// that has had jobs waits for an absent authority only before it takes part in one.
    ///
    /// # Errors
    /// [`StoreError::Locked`](crate::store::StoreError::Locked) when another process uses the
    /// store; [`PartyError::ChangedPin`], [`PartyError::Call`], [`PartyError::Config`].
    pub async fn connect(config: PartyConfig) -> Result<Self, PartyError> {
        Self::connect_with(config, &StoreOptions::default()).await
    }

    /// As [`Party::connect`], with a key for the store's secrets and a witness. A store that is
    /// older than its witness knows it begins new keys at all authorities, because it no longer
    /// knows what it gave away.
    ///
    /// # Errors
    /// As [`Party::connect`].
    pub async fn connect_with(config: PartyConfig, how: &StoreOptions) -> Result<Self, PartyError> {
        let rules = OwnerRules::of(&config);
        PartySettings { services: config, store: how.clone(), rules, remarks: None }.connect().await
    }
}

impl PartySettings {
    /// Implements [`Party::connect_with`].
    ///
    /// # Errors
    /// As [`Party::connect`].
    pub fn connect(self) -> Compiled<'static, Party> {
        Box::pin(self.open_and_enrol())
    }

    async fn open_and_enrol(self) -> Result<Party, PartyError> {
        let Self { services: config, store: how, rules, remarks } = self;
        if config.authorities.is_empty() {
            return Err(PartyError::Config("name at least one authority".to_owned()));
        }
        let data_set = rules.data_set()?;
        if config.noise_seed.is_some() {
            tracing::warn!(
                "the noise comes from a given seed, so it hides nothing from anyone who knows the seed"
            );
        }
        if config.replayable {
            tracing::warn!(
                "the data for replaying a vertical job is kept, and can undo the label noise"
            );
        }
        let address =
            |text: &str| service_address(text).map_err(|why| PartyError::Config(why.to_string()));
        let aggregator_url = address(&config.aggregator)?;
        let urls =
            config.authorities.iter().map(|url| address(url)).collect::<Result<Vec<_>, _>>()?;
        let store = joining::open(&config.store, &how).await?;
        let urls = follow_moves(&store, &urls).await?;
        if urls.is_empty() {
            let why = "the settings name only retired authorities; remove these addresses";
            return Err(PartyError::Config(why.to_owned()));
        }
        let moved = follow_moves(&store, core::slice::from_ref(&aggregator_url)).await?;
        let aggregator_url = moved.into_iter().next().unwrap_or(aggregator_url);
        upgrade_policy(&store).await?;
        let rules = rules.under(Decision::load(&store).await?)?;
        let events = Arc::new(LogThrottle::new(config.events, remarks));
        let throttle = Arc::clone(&events);
        let http = Transport::new(config.patience)?
            .telling(move |error| throttle.say(&PartyEvent::Waiting { why: error.to_string() }));
        keys::pin_party(&store, &config.name).await?;
        store.seal_inputs().await?;
        let listed = joining::trust(&store, &http).await?;
        let aggregator = keys::meet_aggregator(&store, &http, &aggregator_url).await?;
        if config.tenant.as_ref().is_some_and(|tenant| *tenant != aggregator.tenant) {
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
            party: &config.name,
            aggregator_url: &aggregator_url,
            tenant: &aggregator.tenant,
        };
        let Enrolment { keys, authorities, contact, clocks } = match meeting.recall(&urls).await? {
            Some(stored) => stored,
            None => meeting.enrol(&urls).await?,
        };
        let certificates = keys::all_certificates(&store).await?;
        let (policy, account) = (rules.to_policy(), Some(data_set.clone()));
        let ledgers = open_accountant(&store, None, account, policy.require_noise).await?;
        let trusted = Trusted::new(authorities, certificates, policy.clone(), contact)?;
        let inner = PartyCore {
            store,
            folder: config.store,
            http,
            entry: keys::entry(&config.name, &keys),
            name: config.name,
            keys,
            tenant: aggregator.tenant,
            aggregator_url,
            aggregator: aggregator.verify.into(),
            authorities: TrustedAuthorities::new(policy, trusted),
            rules: RwLock::new(Arc::new(rules)),
            ledgers: Arc::new(ledgers.requiring_terms()),
            data_set,
            counting: tokio::sync::Mutex::default(),
            table_turn: Arc::default(),
            forest_turn: tokio::sync::Mutex::default(),
            finished: FinishedJobs::default(),
            noise_seed: config.noise_seed,
            replayable: config.replayable,
            events,
            scorer_turn: tokio::sync::Mutex::default(),
            knows_of_alerts: AtomicBool::new(false),
            knows_of_scores: AtomicBool::new(false),
            tag_keys: TagKeys::default(),
            cosigner: PartyCosigner::default(),
            running: RunningJobs::default(),
            last_package: tokio::sync::Mutex::default(),
        };
        inner.check_clocks(&clocks);
        inner.report(&PartyEvent::Connected { party: inner.name.clone(), epoch: inner.keys.epoch });
        inner.erase_ended_jobs().await;
        Ok(Party { inner: Arc::new(inner) })
    }
}
