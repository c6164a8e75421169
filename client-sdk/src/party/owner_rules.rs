//! Defines the rules of a party's owner as one value, and the setters that edit it.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AcceptanceMinimums, AcceptancePolicy};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::WorkloadKind;

use super::{DEFAULT_DATA_SET, Party, PartyConfig, PartyCore, PartyError};
use crate::decision::{DEFAULT_TRAININGS, DecidedBudgets, Decision, Level, OwnReading};
use crate::schema_file::SchemaDocument;

/// Everything that decides which jobs a party accepts. The fields are the flags of one run, and the
/// methods add the stored [`Decision`], which no flag loosens.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct OwnerRules {
    /// As [`PartyConfig::minima`].
    pub minima: AcceptanceMinimums,
    /// As [`PartyConfig::max_epsilon`].
    pub max_epsilon: Option<f64>,
    /// As [`PartyConfig::data_set`].
    pub data_set: Option<Name>,
    /// As [`PartyConfig::allow_repeated_plaintexts`].
    pub allow_reuse: bool,
    /// As [`Party::set_seen_alone`].
    pub seen_alone: bool,
    /// As [`Party::require_sealed`].
    pub require_sealed: bool,
    /// As [`Party::limit_sealed_trainings`].
    pub max_sealed_trainings: Option<u32>,
    /// As [`Party::require_verified`].
    pub require_verified: bool,
    /// As [`Party::require_cosigned`].
    pub require_cosigned: bool,
    /// Whether the flags of the level sealed hold while the store has no decision.
    pub sealed_until_decided: bool,
    /// Whether the party takes jobs that its owner has not named.
    pub auto_join: bool,
    /// The kinds of jobs for which the owner says that the file holds vectors.
    pub vector_kinds: Vec<WorkloadKind>,
    /// The most payments that a model trained with this bank may score. The default is 2^20.
    pub max_queries: Option<u64>,
    /// The party that may decrypt labels. Only `quorate-tfhe` names one.
    pub key_holder: Option<Name>,
    /// The owner's schema file.
    pub schema: Option<Arc<SchemaDocument>>,
    /// Schema files for single jobs.
    job_schemas: BTreeMap<Hash, Arc<SchemaDocument>>,
    /// The store's decision, and its schema.
    decided: Option<(Decision, Arc<SchemaDocument>)>,
}

impl OwnerRules {
    /// Returns the rules that a released configuration holds.
    pub(super) fn of(config: &PartyConfig) -> Self {
        Self {
            minima: config.minima.clone(),
            max_epsilon: config.max_epsilon,
            data_set: config.data_set.clone(),
            allow_reuse: config.allow_repeated_plaintexts,
            ..Self::default()
        }
    }

    /// Returns the same flags under a store's decision.
    ///
    /// # Errors
    /// [`PartyError::Config`] if its schema cannot be read.
    pub fn under(self, decision: Option<Decision>) -> Result<Self, PartyError> {
        let parse = |own: Decision| own.parse_schema().map(|schema| (own, Arc::new(schema)));
        Ok(Self { decided: decision.map(parse).transpose()?, ..self })
    }

    /// Returns the store's decision.
    #[must_use]
    pub fn decision(&self) -> Option<&Decision> {
        self.decided.as_ref().map(|(decision, _)| decision)
    }

    pub(super) fn level(&self) -> Option<Level> {
        let sealed = Level::Sealed { trainings: DEFAULT_TRAININGS };
        self.decision().map(|own| own.level).or(self.sealed_until_decided.then_some(sealed))
    }

    /// Returns the decided schema, or else the owner's file.
    #[must_use]
    pub fn own_schema(&self) -> Option<&Arc<SchemaDocument>> {
        self.decided.as_ref().map(|(_, schema)| schema).or(self.schema.as_ref())
    }

    pub(super) fn data_set(&self) -> Result<Name, Rejection> {
        self.data_set.clone().map_or_else(|| Name::new(DEFAULT_DATA_SET), Ok)
    }

    pub(super) fn requires_sealing(&self) -> bool {
        self.require_sealed || self.level().is_some()
    }

    pub(super) fn requires_noise(&self) -> bool {
        let is_private = matches!(self.level(), Some(Level::Private { .. }));
        self.minima.require_noise || self.max_epsilon.is_some() || is_private
    }

    /// Returns whether a job pays for the noise that holds against all other parties.
    pub(super) fn counts_own_noise(&self) -> bool {
        self.decided.is_some() || (self.requires_sealing() && self.max_epsilon.is_some())
    }

    pub(super) fn most_trainings(&self) -> Option<u32> {
        self.level().map(Level::trainings).into_iter().chain(self.max_sealed_trainings).min()
    }

    pub(super) const fn is_seen_alone(&self) -> bool {
        self.allow_reuse || self.seen_alone
    }

    pub(super) fn to_policy(&self) -> AcceptancePolicy {
        let minima =
            AcceptanceMinimums { require_noise: self.requires_noise(), ..self.minima.clone() };
        AcceptancePolicy::with_limit(minima, self.max_epsilon)
    }

    /// Rejects going on without verification for this reason, if the owner requires it.
    pub(super) fn check_unverified(&self, why: &str) -> Result<(), Rejection> {
        let source = match self.level() {
            _ if self.require_verified => "--require-verified",
            Some(_) => "`quorate party decide`",
            None => return Ok(()),
        };
        let why = format!("this party requires verified totals ({source}), but {why}");
        Err(Rejection::new(Code::BelowMinima, why))
    }

    /// Returns the budgets on which this run draws, if the store has a decision.
    pub(super) fn list_budgets(&self) -> Result<Option<DecidedBudgets>, PartyError> {
        let data_set = self.data_set()?;
        self.decision().map(|decision| decision.list_budgets(&data_set)).transpose()
    }

    /// Returns how the party reads its table.
    ///
    /// # Errors
    /// [`PartyError::Config`] if the flags contradict the decision.
    pub(super) fn to_reading(&self) -> Result<OwnReading, PartyError> {
        let Some((decision, schema)) = &self.decided else {
            return Ok(OwnReading { schema: self.schema.clone(), ..OwnReading::default() });
        };
        if self.schema.as_ref().is_some_and(|own| own != schema) {
            let why = "the schema file differs from the one in the store's decision; to use it, run \
                       `quorate party decide --store DIR --schema FILE`";
            return Err(PartyError::Config(why.to_owned()));
        }
        let months = decision.find_months(&self.data_set()?)?;
        Ok(OwnReading { schema: Some(Arc::clone(schema)), is_decided: true, months })
    }
}

impl PartyCore {
    pub(super) fn rules(&self) -> Arc<OwnerRules> {
        Arc::clone(&self.rules.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the rules with the schema file of one job, if it has its own.
    pub(super) fn rules_for(&self, job: &Hash) -> Arc<OwnerRules> {
        let mut rules = self.rules();
        if let Some(schema) = rules.job_schemas.get(job).cloned() {
            Arc::make_mut(&mut rules).schema = Some(schema);
        }
        rules
    }
}

/// Returns the rules by which `party` judges a job.
#[must_use]
pub fn find_rules(party: &Party, job: &Hash) -> Arc<OwnerRules> {
    party.inner.rules_for(job)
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

    /// Says whether the owner agrees that others may learn this party's own figures, down to single
    /// rows: as one of two parties behind exact counts, as the only new party, or as the only one
    /// whose table has changed. Without agreement, which is the default, this party takes no part
    /// in such sums.
    pub fn set_seen_alone(&self, agreed: bool) {
        self.edit_rules(|rules| rules.seen_alone = agreed);
    }

    /// Sets whether this party leaves a job with [`Code::LogUnseen`] if a quorum of the parties
    /// does not cosign the services' logs.
    ///
    /// By default the party only warns about a missing proof. It always leaves with
    /// [`Code::LogForked`] if a log contradicts itself.
    pub fn require_cosigned(&self, is_required: bool) {
        self.edit_rules(|rules| rules.require_cosigned = is_required);
    }

    /// Sets whether this party leaves a job with [`Code::BelowMinima`] instead of using a total that it cannot verify.
    ///
    /// By default the party accepts a total of `pad`, `rlwe` or `ddh-mcfe` without a tag, with a warning, while an authority says
    /// that some role may be too old for tags, and likewise sealed trees of edition 5. It always rejects a total with a wrong tag,
    /// and checked trees without both authorities' signatures.
    pub fn require_verified(&self, is_required: bool) {
        self.edit_rules(|rules| rules.require_verified = is_required);
    }

    /// Sets whether this party rejects every job over its table that neither is sealed nor has noise that hides records.
    ///
    /// The rejection has [`Code::BelowMinima`], and also ends this party's part in a job that it resumes. Off by default, unless
    /// `quorate party decide` has stored a decision, which no setter loosens.
    pub fn require_sealed(&self, is_required: bool) {
        self.edit_rules(|rules| rules.require_sealed = is_required);
    }

    /// Limits the sealed trainings between two large changes of this party's table. Each one leaks more to a party that
    /// invents rows, and no number is safe. A training counts once for every 3,200 leaves.
    ///
    /// Beyond the limit, the party leaves a job with [`Code::BudgetSpent`]. With any limit, it also rejects new trainings of
    /// edition 5, whose values have no noise, and a trainer that does not pass [`remember`](crate::LocalTraining::remember) on to
    /// a [`CsvTrainer`](crate::CsvTrainer). Without a limit, the default, the party warns from the eleventh training on.
    pub fn limit_sealed_trainings(&self, most: Option<u32>) {
        self.edit_rules(|rules| rules.max_sealed_trainings = most);
    }

    /// Lets jobs of these kinds read this party's table as vectors, although the party requires sealing.
    #[doc(hidden)]
    pub fn allow_vectors(&self, kinds: Vec<WorkloadKind>) {
        self.edit_rules(|rules| rules.vector_kinds = kinds);
    }

    /// Sets the owner's schema file. The differencing guard judges the rows that have a label by it, and all jobs must keep to it
    /// while this party requires sealing.
    ///
    /// # Security
    /// A creator that chooses the target can choose a class that only one row has.
    #[doc(hidden)]
    pub fn pin_own_schema(&self, schema: SchemaDocument) {
        self.edit_rules(|rules| rules.schema = Some(Arc::new(schema)));
    }
}
