//! Decides what the owner allows, and remembers what the party has given.
//!
//! | question | answered by |
//! |---|---|
//! | What has the owner decided? | [`decision`] stores it, and [`owner_rules`] adds the flags of one run |
//! | Does the party refuse a job? | [`admission`] |
//! | Where is the budget charged? | [`ledger`] |
//! | Would a sum show a change of the table? | [`tables`] and [`table_memory`]; for jobs of old versions, [`differencing_guard`] |
//! | Were these numbers given before? | [`reuse_guard`] |

pub(crate) mod admission;
pub(crate) mod decision;
pub(crate) mod differencing_guard;
pub(crate) mod key_rules;
pub(crate) mod leak_warnings;
pub(crate) mod ledger;
pub(crate) mod owner_rules;
pub(crate) mod reuse_guard;
pub mod table_memory;
pub(crate) mod tables;

use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;

use self::decision::{PolicyChange, describe_policy, find_default_budget};
use self::differencing_guard::Settled;
use self::leak_warnings::LeakWarnings;
use self::ledger::Ledger;
use self::owner_rules::OwnerRules;
use crate::error::PartyError;
use crate::peers::Peers;
use crate::schema_file::SchemaDocument;
use crate::store::Store;

/// Settings that give a party's secrets away, for demonstrations and tests.
#[derive(Clone, Copy)]
pub(crate) struct InsecureSettings {
    pub(crate) noise_seed: Option<[u8; 32]>,
    pub(crate) replayable: bool,
}

/// The owner's rules at a running party, and the state that its jobs share under them.
pub(crate) struct Policy {
    pub(crate) store: Store,
    /// The store's folder, which holds the approvals of single jobs.
    pub(crate) folder: PathBuf,
    pub(crate) ledger: Ledger,
    pub(crate) insecure: InsecureSettings,
    pub(crate) leaks: LeakWarnings,
    rules: RwLock<Arc<OwnerRules>>,
    data_set: Name,
    /// Held while it is noted with whom the data set is counted.
    counting: tokio::sync::Mutex<Option<Settled>>,
    /// Held while the history of a data set changes.
    table_turn: Arc<tokio::sync::Mutex<()>>,
}

impl InsecureSettings {
    const fn is_any_set(self) -> bool {
        self.noise_seed.is_some() || self.replayable
    }
}

impl Policy {
    pub(crate) async fn open(
        peers: &Peers,
        folder: PathBuf,
        rules: OwnerRules,
        insecure: InsecureSettings,
    ) -> Result<Self, PartyError> {
        Ok(Self {
            store: peers.store.clone(),
            folder,
            ledger: Ledger::open(peers, &rules).await?,
            insecure,
            leaks: LeakWarnings::default(),
            data_set: rules.data_set()?,
            rules: RwLock::new(Arc::new(rules)),
            counting: tokio::sync::Mutex::default(),
            table_turn: Arc::default(),
        })
    }

    pub(crate) fn rules(&self) -> Arc<OwnerRules> {
        Arc::clone(&self.rules.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the rules with the schema file of one job, if it has its own.
    pub(crate) fn rules_with_schema(&self, job: &Hash) -> Arc<OwnerRules> {
        let mut rules = self.rules();
        if let Some(schema) = rules.job_schemas.get(job).cloned() {
            Arc::make_mut(&mut rules).schema = Some(schema);
        }
        rules
    }

    /// Returns the rules by which the party judges a job.
    pub(crate) fn rules_for(&self, job: &Manifest) -> Arc<OwnerRules> {
        self.rules_with_schema(&job.hash()).narrow_to(job)
    }

    /// Returns whether the owner agrees that others may learn this party's own figures.
    pub(crate) fn is_seen_alone(&self) -> bool {
        self.rules().is_seen_alone()
    }

    pub(crate) fn edit_rules(&self, edit: impl FnOnce(&mut OwnerRules)) {
        edit(Arc::make_mut(&mut self.rules.write().unwrap_or_else(PoisonError::into_inner)));
    }

    /// Sets the owner's schema file for one job, or withdraws it.
    pub(crate) fn pin_job_schema(&self, job: Hash, schema: Option<SchemaDocument>) {
        self.edit_rules(|rules| {
            rules.job_schemas.remove(&job);
            rules.job_schemas.extend(schema.map(|schema| (job, Arc::new(schema))));
        });
    }

    /// Changes the store's policy, and returns it in words.
    pub(crate) async fn decide(&self, change: &PolicyChange) -> anyhow::Result<String> {
        anyhow::ensure!(
            !self.insecure.is_any_set() || change.insecure_any_job,
            "this party runs with insecure settings; connect without them, and then decide"
        );
        let decision = change.apply(&self.store).await?;
        let text = describe_policy(decision.as_ref(), find_default_budget(&self.store).await?)?;
        let changed = OwnerRules::clone(&self.rules()).under(decision)?;
        self.edit_rules(|rules| *rules = changed);
        Ok(text)
    }
}
