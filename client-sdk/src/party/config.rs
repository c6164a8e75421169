//! How a party connects, and what it accepts.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::wire::Name;

use crate::error::PartyError;
use crate::event::{Events, PartyEvent};
use crate::invitations::ServiceKind;
use crate::peers::joining::{JoinedDeployment, known};
use crate::store::StoreOptions;

/// How a party connects.
#[derive(Clone)]
pub struct PartyConfig {
    /// Its id.
    pub name: Name,
    /// Tenant it expects; the aggregator's when absent.
    pub tenant: Option<Name>,
    /// Address of the aggregator.
    pub aggregator: String,
    /// Addresses of the authorities it enrols at; a job must use all of them and no other.
    pub authorities: Vec<String>,
    /// Folder of its store.
    pub store: PathBuf,
    /// What it accepts at least. An empty list of accepted authorities stands for those it enrols
    /// at.
    pub minima: AcceptanceMinimums,
    /// Whether a plaintext that was given to one job may enter a sum of another.
    ///
    /// # Security
    /// Two such sums, of members that differ in this party, give its plaintext by subtraction.
    pub allow_repeated_plaintexts: bool,
    /// The name of the party's data, such as a month. The differencing guard compares only tables of one data set, and jobs
    /// over vectors or payments pay from its budget.
    pub data_set: Option<Name>,
    /// Draws this party's noise from a seed instead of the system's randomness, so that another
    /// process can repeat the sums. Demonstrations and tests only.
    ///
    /// # Security
    /// Whoever knows the seed takes this party's share of the noise off every sum.
    pub noise_seed: Option<[u8; 32]>,
    /// Keeps what another process needs to repeat a vertical job in the clear:
    /// [`VerticalFinished::replay`](super::VerticalFinished::replay). Demonstrations and tests only.
    ///
    /// # Security
    /// Whoever has it knows this party's first weights, which rows shared a batch and, of the label
    /// holder, the noise on its labels.
    pub replayable: bool,
    /// How long an unreachable peer is tried again.
    pub patience: Duration,
    /// Where progress is reported.
    pub events: Events,
}

impl PartyConfig {
    /// Default minimums, ten minutes of patience, no reports, no authorities yet.
    ///
    /// # Errors
    /// [`PartyError::Refused`] when `name` is no name.
    pub fn new(
        name: &str,
        aggregator: &str,
        store: impl Into<PathBuf>,
    ) -> Result<Self, PartyError> {
        Ok(Self {
            name: Name::new(name)?,
            tenant: None,
            aggregator: aggregator.to_owned(),
            authorities: Vec::new(),
            store: store.into(),
            minima: AcceptanceMinimums::default(),
            allow_repeated_plaintexts: false,
            data_set: None,
            noise_seed: None,
            replayable: false,
            patience: Duration::from_secs(600),
            events: Arc::new(|_| {}),
        })
    }

    /// The party of a store that has joined its services by their lines.
    ///
    /// # Errors
    /// [`PartyError::Config`] when it has joined none; failures of the store.
    pub async fn joined(store: impl Into<PathBuf>, how: &StoreOptions) -> Result<Self, PartyError> {
        let dir = store.into();
        let JoinedDeployment { name, services } = known(&dir, how).await?;
        let missing = |what: &str| {
            let dir = dir.display();
            let why = format!(
                "{dir} has joined no {what}; ask its operator for an invitation (`quorate invite`) and pass it to `quorate \
                 join --store {dir}`. A party that has lost its store needs `quorate invite NAME --replace` from each authority"
            );
            PartyError::Config(why)
        };
        let of = |kind: ServiceKind| services.iter().filter(move |of| of.kind == kind);
        let name = name.ok_or_else(|| missing("authority"))?;
        let aggregator = of(ServiceKind::Aggregator).next_back();
        let aggregator = aggregator.ok_or_else(|| missing("aggregator"))?.url.clone();
        let authorities = of(ServiceKind::Authority).map(|of| of.url.clone()).collect();
        Ok(Self { authorities, ..Self::new(name.as_str(), &aggregator, dir.clone())? })
    }

    /// Adds an authority.
    #[must_use]
    pub fn authority(mut self, url: &str) -> Self {
        self.authorities.push(url.to_owned());
        self
    }

    /// Reports progress to `events`.
    #[must_use]
    pub fn on_event(mut self, events: impl Fn(&PartyEvent) + Send + Sync + 'static) -> Self {
        self.events = Arc::new(events);
        self
    }
}
