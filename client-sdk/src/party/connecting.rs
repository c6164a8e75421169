//! Implements how a party opens its store, and gets its peers and its policy.

use std::sync::Arc;

use quorate_models::internal::Remark;

use super::Party;
use super::config::PartyConfig;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::log_throttle::LogThrottle;
use crate::peers::joining;
use crate::peers::meeting::{ServiceAddresses, Visitor, meet_services};
use crate::peers::running_jobs::erase_ended_jobs;
use crate::policy::decision::{Decision, upgrade_policy};
use crate::policy::owner_rules::OwnerRules;
use crate::policy::{InsecureSettings, Policy};
use crate::store::StoreOptions;
use crate::work::Compiled;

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
        rules.data_set()?;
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
        let addresses = ServiceAddresses::parse(&config.aggregator, &config.authorities)?;
        let store = joining::open(&config.store, &how).await?;
        let addresses = addresses.follow_moves(&store).await?;
        upgrade_policy(&store).await?;
        let rules = rules.under(Decision::load(&store).await?)?;
        let visitor = Visitor {
            name: config.name,
            tenant: config.tenant,
            patience: config.patience,
            minima: rules.to_policy(),
            events: Arc::new(LogThrottle::new(config.events, remarks)),
        };
        let peers = meet_services(store, visitor, addresses).await?;
        let insecure =
            InsecureSettings { noise_seed: config.noise_seed, replayable: config.replayable };
        let policy = Policy::open(&peers, config.store, rules, insecure).await?;
        peers.report(&PartyEvent::Connected { party: peers.name.clone(), epoch: peers.keys.epoch });
        erase_ended_jobs(&peers).await;
        Ok(Party { peers: Arc::new(peers), policy: Arc::new(policy) })
    }
}
