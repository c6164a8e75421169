//! Loads what a party's store says about a job, sets its price, and applies the rules.

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::merkle::Hash;
use quorate_models::internal::is_month;
use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::job::{AcceptancePolicy, Manifest};
use quorate_protocols::policy::{Charge, MOST_EPSILON, Mechanism, NoiseSpec, OWNER_DELTA, Unit};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::{ChargeTerms, RowBudget, StoredForest, foresee_limit, list_limits};

use super::rules::{self, Rule, StoredFacts, find_own_noise_factor};
use crate::accountant::{Accountant, BudgetError};
use crate::party::owner_rules::OwnerRules;
use crate::party::records::SEALED_MODEL;
use crate::party::{DEFAULT_DATA_SET, PartyError};
use crate::store::Store;
use crate::table_memory::{find_excess_trainings, find_lost_trainings};

/// No useful model costs less.
const LEAST_EPSILON: f64 = 0.1;

/// Everything from which a party decides about a job, besides the manifest.
pub(super) struct Gate<'a> {
    pub(super) party: &'a Name,
    pub(super) owner: &'a OwnerRules,
    pub(super) minima: &'a AcceptancePolicy,
    /// As [`StoredFacts::authorities`].
    pub(super) authorities: usize,
    pub(super) store: &'a Store,
    pub(super) accountant: &'a Accountant,
}

impl Gate<'_> {
    /// Binds the job to its price, and fails unless the `rules` accept it.
    pub(super) async fn judge(&self, rules: &[Rule], job: &Manifest) -> Result<(), PartyError> {
        self.owner.to_reading()?;
        self.accountant.bind(job.hash(), self.find_terms(job).await?);
        let mut stored = self.describe_resumed();
        stored.has_joined = self.store.has_machine(&job.hash().to_string()).await?;
        stored.is_new = !stored.has_joined;
        stored.forest = Some(StoredForest::find(self.store, job).await?.map(|found| found.ledger));
        if stored.is_new {
            let start = job.workload.find_starting_model();
            if let Some(name) = start.and_then(|model| model.name_sealed_model(&job.workload)) {
                let known = self.store.get_record(SEALED_MODEL, &name.to_string()).await?;
                stored.has_unknown_start = known.is_none();
            }
            stored.beyond_limit = self.find_excess(job).await?;
        }
        rules::apply(rules, self.owner, job, &stored)
    }

    /// Returns the facts of a job that the party has joined, which need no store.
    pub(super) fn describe_resumed(&self) -> StoredFacts {
        let (party, minima) = (self.party.clone(), self.minima.clone());
        StoredFacts {
            party,
            minima,
            authorities: self.authorities,
            has_joined: false,
            is_new: false,
            has_unknown_start: false,
            beyond_limit: None,
            forest: None,
        }
    }

    /// Returns which budgets pay for a job, and how much.
    pub(super) async fn find_terms(&self, job: &Manifest) -> Result<ChargeTerms, PartyError> {
        let owner = self.owner;
        if job.privacy.noise().is_none() {
            return Ok(ChargeTerms::default());
        }
        // A stored job may have set the total itself, but only at a party without such rules.
        let is_strict = owner.requires_sealing() || owner.requires_noise();
        let is_bound = job.workload.has_private_trees() || (is_strict && job.hides_records());
        let factor = find_own_noise_factor(job).filter(|_| owner.counts_own_noise());
        Ok(ChargeTerms { factor, ..load_terms(owner, self.store, is_bound).await? })
    }

    /// Returns why a new job exceeds a limit. Nothing is then spent on a job that cannot finish.
    pub(super) async fn find_excess(
        &self,
        job: &Manifest,
    ) -> Result<Option<Rejection>, PartyError> {
        let (owner, trainings) = (self.owner, job.workload.count_sealed_trainings());
        if trainings > 0 && owner.decision().is_some() {
            return find_excess_of_trainings(owner, self.store, trainings).await;
        }
        let rounds = match &job.workload {
            Workload::Payments(spec) => u32::from(spec.has_kept_forest()),
            other => other.rounds(),
        };
        let Some(mut charge) = job.charge(0).filter(|_| rounds > 0) else { return Ok(None) };
        // Any other job that has set the total runs until that is spent.
        if BudgetLimit::of(&charge.noise) != BudgetLimit::SetByOwner && !owner.counts_own_noise() {
            return Ok(None);
        }
        // One round with this noise costs as much as all rounds.
        charge.noise.multiplier /= f64::from(rounds).sqrt();
        find_excess_of_noise(self.accountant, self.store, &charge).await
    }
}

/// Returns the budgets that pay for a job with noise. If the job `is_bound`, it cannot set their limit itself.
async fn load_terms(
    owner: &OwnerRules,
    store: &Store,
    is_bound: bool,
) -> Result<ChargeTerms, PartyError> {
    let mut terms =
        ChargeTerms { budgets: load_budgets(owner, store).await?, ..ChargeTerms::default() };
    if !terms.budgets.is_empty() {
        return Ok(terms);
    }
    terms.default_limit = is_bound.then_some(MOST_EPSILON);
    if is_month(owner.data_set()?.as_str()) {
        let usual = list_limits(store).await?.get(DEFAULT_DATA_SET).copied();
        terms.default_limit = usual.map(|limit| limit.min(MOST_EPSILON)).or(terms.default_limit);
    }
    Ok(terms)
}

/// Returns the budgets of the owner's decision that a run draws on.
async fn load_budgets(owner: &OwnerRules, store: &Store) -> Result<Vec<RowBudget>, PartyError> {
    let Some((budgets, level)) = owner.list_budgets()?.zip(owner.level()) else {
        return Ok(Vec::new());
    };
    budgets.load(store, level.epsilon().min(owner.max_epsilon.unwrap_or(MOST_EPSILON))).await
}

async fn find_excess_of_trainings(
    owner: &OwnerRules,
    store: &Store,
    trainings: u64,
) -> Result<Option<Rejection>, PartyError> {
    let Some((budgets, most)) = owner.list_budgets()?.zip(owner.most_trainings()) else {
        return Ok(None);
    };
    Ok(find_excess_trainings(store, &budgets, trainings, most).await?)
}

async fn find_excess_of_noise(
    accountant: &Accountant,
    store: &Store,
    charge: &Charge,
) -> Result<Option<Rejection>, PartyError> {
    match accountant.check(store, charge).await {
        Ok(()) => Ok(None),
        Err(BudgetError::Refused(rejection)) => Ok(Some(rejection)),
        Err(BudgetError::Store(error)) => Err(error.into()),
    }
}

/// Prices the cheapest job of a month as the gate does, and changes nothing. That job is one sealed training, or has
/// epsilon 0.1 if the `owner` requires noise.
///
/// # Errors
/// [`PartyError::Refused`] with the code that the job would get; failures of the store.
pub async fn check_month(owner: &OwnerRules, store: &Store) -> Result<(), PartyError> {
    owner.to_reading()?;
    let data_set = owner.data_set()?;
    if !owner.requires_noise() {
        let excess = match owner.decision() {
            Some(_) => find_excess_of_trainings(owner, store, 1).await?,
            None => find_lost_trainings(store, data_set.as_str(), owner.most_trainings()).await?,
        };
        return excess.map_or(Ok(()), |why| Err(why.into()));
    }
    let limit = match owner.decision() {
        Some(_) => None,
        None => foresee_limit(store, owner.max_epsilon, &data_set).await?,
    };
    let job = Hash([0; 32]);
    let accountant = Accountant::new(limit, Some(data_set.clone()));
    accountant.bind(job, load_terms(owner, store, true).await?);
    let noise = NoiseSpec {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        multiplier: sigma_for_zcdp(LEAST_EPSILON, 1, OWNER_DELTA),
        clip: 1.0,
        epsilon: BudgetLimit::SetByOwner.encode(),
        delta: OWNER_DELTA,
        data_set,
    };
    let excess = find_excess_of_noise(&accountant, store, &Charge { job, round: 0, noise }).await?;
    excess.map_or(Ok(()), |why| Err(why.into()))
}
