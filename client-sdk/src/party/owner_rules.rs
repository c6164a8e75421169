//! Defines the rules of a party's owner as one value: the store's policy, and the flags of one run.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::is_any_job_allowed;
use quorate_protocols::job::{AcceptanceMinimums, AcceptancePolicy, Manifest, Protection};
use quorate_protocols::policy::DEFAULT_EPSILON;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;

use super::{DEFAULT_DATA_SET, Party, PartyConfig, PartyCore, PartyError};
use crate::decision::{
    DecidedBudgets, Decision, OwnReading, PolicyChange, answer_job, describe_policy,
    find_default_budget,
};
use crate::schema_file::SchemaDocument;
use crate::store::Store;
use crate::table_memory::count_trainings;

/// Everything that decides which jobs a party accepts. The fields are the flags of one run, and the
/// methods add the store's policy, which no flag loosens.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct OwnerRules {
    /// As [`PartyConfig::minima`].
    pub minima: AcceptanceMinimums,
    /// As [`PartyConfig::data_set`].
    pub data_set: Option<Name>,
    /// As [`PartyConfig::allow_repeated_plaintexts`].
    pub allow_reuse: bool,
    /// As [`Party::set_seen_alone`].
    pub seen_alone: bool,
    /// As [`Party::require_cosigned`].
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
    job_schemas: BTreeMap<Hash, Arc<SchemaDocument>>,
    /// The policy that the owner has stored.
    decision: Option<Decision>,
    decided_schema: Option<Arc<SchemaDocument>>,
}

impl OwnerRules {
    /// Returns the rules that a released configuration holds.
    pub(super) fn of(config: &PartyConfig) -> Self {
        Self {
            minima: config.minima.clone(),
            data_set: config.data_set.clone(),
            allow_reuse: config.allow_repeated_plaintexts,
            ..Self::default()
        }
    }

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
    pub(super) fn consents_to(&self, protection: Protection) -> bool {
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

    pub(super) fn data_set(&self) -> Result<Name, Rejection> {
        self.data_set.clone().map_or_else(|| Name::new(DEFAULT_DATA_SET), Ok)
    }

    pub(super) const fn is_seen_alone(&self) -> bool {
        self.allow_reuse || self.seen_alone
    }

    pub(super) fn to_policy(&self) -> AcceptancePolicy {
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
    pub(super) fn to_reading(&self) -> Result<OwnReading, PartyError> {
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

impl PartyCore {
    pub(super) fn rules(&self) -> Arc<OwnerRules> {
        Arc::clone(&self.rules.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the rules with the schema file of one job, if it has its own.
    fn rules_with_schema(&self, job: &Hash) -> Arc<OwnerRules> {
        let mut rules = self.rules();
        if let Some(schema) = rules.job_schemas.get(job).cloned() {
            Arc::make_mut(&mut rules).schema = Some(schema);
        }
        rules
    }

    /// Returns the rules by which the party judges a job.
    pub(super) fn rules_for(&self, job: &Manifest) -> Arc<OwnerRules> {
        self.rules_with_schema(&job.hash()).narrow_to(job)
    }
}

/// Returns the rules by which `party` reads its table for a job.
#[must_use]
pub fn find_rules(party: &Party, job: &Hash) -> Arc<OwnerRules> {
    party.inner.rules_with_schema(job)
}

/// Sets the owner's schema file for one job, or withdraws it.
pub fn pin_job_schema(party: &Party, job: Hash, schema: Option<SchemaDocument>) {
    party.edit_rules(|rules| {
        rules.job_schemas.remove(&job);
        rules.job_schemas.extend(schema.map(|schema| (job, Arc::new(schema))));
    });
}

impl Party {
    fn edit_rules(&self, edit: impl FnOnce(&mut OwnerRules)) {
        edit(Arc::make_mut(&mut self.inner.rules.write().unwrap_or_else(PoisonError::into_inner)));
    }

    /// Changes the policy of this party's store, as `quorate party decide` does, and returns it in words. It binds the jobs
    /// that the party joins or resumes from now on.
    ///
    /// # Errors
    /// If the settings contradict each other or what the rows have paid; failures of the store.
    pub async fn decide(&self, change: &PolicyChange) -> anyhow::Result<String> {
        let PartyCore { store, noise_seed, replayable, .. } = &*self.inner;
        let is_insecure = noise_seed.is_some() || *replayable;
        anyhow::ensure!(
            !is_insecure || change.insecure_any_job,
            "this party runs with insecure settings; connect without them, and then decide"
        );
        let decision = change.apply(store).await?;
        let text = describe_policy(decision.as_ref(), find_default_budget(store).await?)?;
        let rules = OwnerRules::clone(&self.inner.rules()).under(decision)?;
        self.edit_rules(|own| *own = rules);
        Ok(text)
    }

    /// Consents to one job whose protection the policy does not allow, as `quorate party approve` does.
    /// [`Manifest::describe_protection`] says what the job reveals.
    ///
    /// # Errors
    /// If the store's folder cannot be written.
    pub fn approve(&self, job: Hash) -> std::io::Result<()> {
        answer_job(&self.inner.folder, job.into(), true)
    }

    /// Says whether the owner agrees that others may learn this party's own figures, down to single
    /// rows: as one of two parties behind an exact sum, as the only new party, or as the only one
    /// whose table has changed. Without agreement, which is the default, this party takes no part
    /// in such sums.
    pub fn set_seen_alone(&self, agreed: bool) {
        self.edit_rules(|rules| rules.seen_alone = agreed);
    }

    /// Sets whether this party leaves a job with [`Code::LogUnseen`](quorate_protocols::rejection::Code::LogUnseen) if a quorum
    /// of the parties does not cosign the services' logs.
    ///
    /// By default the party only warns about a missing proof. It always leaves if a log contradicts itself.
    pub fn require_cosigned(&self, is_required: bool) {
        self.edit_rules(|rules| rules.require_cosigned = is_required);
    }

    /// Sets the owner's schema file. It names the customers, and the differencing guard judges the rows that have a label by it.
    ///
    /// # Security
    /// A creator that chooses the target can choose a class that only one row has.
    #[doc(hidden)]
    pub fn pin_own_schema(&self, schema: SchemaDocument) {
        self.edit_rules(|rules| rules.schema = Some(Arc::new(schema)));
    }
}
