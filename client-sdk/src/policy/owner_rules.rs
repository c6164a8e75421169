//! Defines the rules of a party's owner as one value: the store's policy, and the flags of one run.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::is_any_job_allowed;
use quorate_protocols::job::{AcceptanceMinimums, AcceptancePolicy, Manifest, Protection};
use quorate_protocols::policy::DEFAULT_EPSILON;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;

use super::decision::{DEFAULT_DATA_SET, DecidedBudgets, Decision, OwnReading, PolicyChange};
use super::table_memory::count_trainings;
use crate::error::PartyError;
use crate::schema_file::SchemaDocument;
use crate::store::Store;

/// Everything that decides which jobs a party accepts. The fields are the flags of one run, and the
/// methods add the store's policy, which no flag loosens.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct OwnerRules {
    /// As [`PartyConfig::minima`](crate::PartyConfig::minima).
    pub minima: AcceptanceMinimums,
    /// As [`PartyConfig::data_set`](crate::PartyConfig::data_set).
    pub data_set: Option<Name>,
    /// As [`PartyConfig::allow_repeated_plaintexts`](crate::PartyConfig::allow_repeated_plaintexts).
    pub allow_reuse: bool,
    /// As [`Party::set_seen_alone`](crate::Party::set_seen_alone).
    pub seen_alone: bool,
    /// As [`Party::require_cosigned`](crate::Party::require_cosigned).
    pub require_cosigned: bool,
    /// Whether the party takes jobs that its owner has not named.
    pub auto_join: bool,
    /// The most payments that a model trained with this bank may score. The default is 2^20.
    pub max_queries: Option<u64>,
    /// The party that may decrypt labels. Only `quorate-tfhe` names one.
    pub key_holder: Option<Name>,
    /// The owner's schema file.
    pub schema: Option<Arc<SchemaDocument>>,
    /// Schema files for single jobs.
    pub(super) job_schemas: BTreeMap<Hash, Arc<SchemaDocument>>,
    /// The policy that the owner has stored.
    decision: Option<Decision>,
    decided_schema: Option<Arc<SchemaDocument>>,
}

impl OwnerRules {
    /// Returns the same flags under the policy that a store holds, or under the default one.
    ///
    /// # Errors
    /// [`PartyError::Config`] if its schema cannot be read.
    pub fn under(self, decision: Option<Decision>) -> Result<Self, PartyError> {
        let decision = decision.or_else(|| is_any_job_allowed().then(Decision::any_job));
        let schema = decision.as_ref().map(Decision::parse_schema).transpose()?.flatten();
        Ok(Self { decision, decided_schema: schema.map(Arc::new), ..self })
    }

    /// Returns the policy that the owner has stored, unless it allows any job.
    #[must_use]
    pub fn decision(&self) -> Option<&Decision> {
        self.decision.as_ref().filter(|decision| !decision.allows_any_job())
    }

    /// Returns whether the store has nothing to protect, as those of `quorate train`.
    #[must_use]
    pub fn allows_any_job(&self) -> bool {
        self.decision.as_ref().is_some_and(Decision::allows_any_job)
    }

    /// Returns whether the owner has stored a standing consent to this protection.
    pub(crate) fn consents_to(&self, protection: Protection) -> bool {
        self.decision().is_some_and(|decision| decision.consents.contains(&protection))
    }

    /// Returns the protections of a job that the policy does not allow.
    pub(super) fn list_missing_consents(&self, job: &Manifest) -> Vec<Protection> {
        let reads_table = job.workload.schema().is_some();
        let is_allowed = |protection: &Protection| match (protection, &self.decision) {
            (Protection::Private, _) => true,
            // Whoever names a job of vectors asks for their sum.
            (Protection::Vectors, None) => !self.auto_join,
            (_, None) => false,
            (_, Some(decision)) if decision.allows_any_job() => true,
            (Protection::Exact, Some(decision)) if reads_table && decision.schema.is_none() => {
                false
            }
            (_, Some(decision)) => decision.consents.contains(protection),
        };
        job.list_protections().into_iter().filter(|protection| !is_allowed(protection)).collect()
    }

    /// Returns the decided schema, or else the owner's file.
    #[must_use]
    pub fn own_schema(&self) -> Option<&Arc<SchemaDocument>> {
        self.decided_schema.as_ref().or(self.schema.as_ref())
    }

    pub(crate) fn data_set(&self) -> Result<Name, Rejection> {
        self.data_set.clone().map_or_else(|| Name::new(DEFAULT_DATA_SET), Ok)
    }

    pub(crate) const fn is_seen_alone(&self) -> bool {
        self.allow_reuse || self.seen_alone
    }

    pub(crate) fn to_policy(&self) -> AcceptancePolicy {
        self.minima.clone().into()
    }

    /// Returns the budgets of the rows that this run counts, unless the store has none.
    pub(super) fn list_budgets(&self) -> Result<Option<DecidedBudgets>, PartyError> {
        if self.allows_any_job() {
            return Ok(None);
        }
        let usual = Decision::private(DEFAULT_EPSILON);
        self.decision().unwrap_or(&usual).list_budgets(&self.data_set()?).map(Some)
    }

    /// Returns the rules without what the policy says about the table, if a job reads vectors, payments or accounts.
    pub(super) fn narrow_to(mut self: Arc<Self>, job: &Manifest) -> Arc<Self> {
        let reads_other_file =
            matches!(job.protection(), Protection::Vectors | Protection::Payments);
        if reads_other_file && self.decision.is_some() {
            let rules = Arc::make_mut(&mut self);
            rules.decision.iter_mut().for_each(|decision| decision.months = None);
            rules.decided_schema.take_if(|schema| schema.file.target.is_some());
        }
        self
    }

    /// Returns how the party reads its table.
    ///
    /// # Errors
    /// [`PartyError::Config`] if the flags contradict the policy.
    pub(crate) fn to_reading(&self) -> Result<OwnReading, PartyError> {
        if let (Some(own), Some(decided)) = (&self.schema, &self.decided_schema)
            && own != decided
        {
            let why = "the schema file differs from the one in the store's policy; to use it, run \
                       `quorate party decide --store DIR --schema FILE`";
            return Err(PartyError::Config(why.to_owned()));
        }
        let data_set = self.data_set()?;
        let months = self.decision().map(|decision| decision.find_months(&data_set));
        Ok(OwnReading {
            schema: self.own_schema().cloned(),
            is_decided: self.decided_schema.is_some(),
            months: months.transpose()?.flatten(),
        })
    }
}

impl PolicyChange {
    /// Changes the policy of a store, with an audit event, and returns it.
    ///
    /// # Errors
    /// If the settings contradict each other or what the rows have paid; failures of the store.
    #[doc(hidden)]
    pub async fn apply(&self, store: &Store) -> anyhow::Result<Option<Decision>> {
        let has_sealed_trainings = !count_trainings(store).await?.is_empty();
        self.write(store, has_sealed_trainings).await
    }
}
