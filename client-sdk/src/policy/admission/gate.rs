//! Loads what a party's store says about a job, sets its price, and applies the rules.

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::merkle::Hash;
use quorate_protocols::fedv;
use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::job::{AcceptancePolicy, Manifest, Protection};
use quorate_protocols::policy::{Charge, MOST_EPSILON, Mechanism, NoiseSpec, OWNER_DELTA, Unit};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::{ChargeTerms, RowBudget, StoredForest};

use super::rules::{self, Approval, Rule, StoredFacts};
use crate::accountant::{Accountant, BudgetError};
use crate::error::PartyError;
use crate::policy::decision::{DecidedBudgets, find_default_budget, is_earlier_job};
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::find_excess_trainings;
use crate::records::SEALED_MODEL;
use crate::store::Store;

/// No useful model costs less.
const LEAST_EPSILON: f64 = 0.1;

/// One row can turn a party's clipped vector around, which moves it by twice the clip.
const PARTY_UNIT_FACTOR: f64 = 4.0;

/// Everything from which a party decides about a job, besides the manifest.
pub(super) struct Gate<'a> {
    pub(crate) party: &'a Name,
    pub(crate) owner: &'a OwnerRules,
    pub(crate) minima: &'a AcceptancePolicy,
    /// As [`StoredFacts::authorities`].
    pub(crate) authorities: usize,
    /// Whether the owner has approved the job.
    pub(crate) is_approved: bool,
    pub(crate) store: &'a Store,
    pub(crate) accountant: &'a Accountant,
}

impl Gate<'_> {
    /// Binds the job to its price, and fails unless the `rules` accept it.
    pub(crate) async fn judge(&self, rules: &[Rule], job: &Manifest) -> Result<(), PartyError> {
        self.owner.to_reading()?;
        if job.account().is_some() {
            self.accountant.bind(job.hash(), self.find_terms(job).await?);
        }
        let mut stored = self.describe_resumed();
        stored.has_joined = self.store.has_machine(&job.hash().to_string()).await?;
        stored.is_new = !stored.has_joined;
        stored.forest = Some(StoredForest::find(self.store, job).await?.map(|found| found.ledger));
        if self.is_earlier(job).await? {
            stored.approval = Approval::BeforePolicy;
        }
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
        StoredFacts {
            party: self.party.clone(),
            minima: self.minima.clone(),
            authorities: self.authorities,
            approval: if self.is_approved { Approval::Given } else { Approval::Missing },
            has_joined: false,
            is_new: false,
            has_unknown_start: false,
            beyond_limit: None,
            forest: None,
        }
    }

    /// Returns whether the party joined the job before its store had the default policy. A decision binds such a job too.
    async fn is_earlier(&self, job: &Manifest) -> Result<bool, PartyError> {
        let is_undecided = self.owner.decision().is_none();
        Ok(is_undecided && is_earlier_job(self.store, &job.hash().to_string()).await?)
    }

    /// Returns which budgets pay for a job, and how much.
    pub(super) async fn find_terms(&self, job: &Manifest) -> Result<ChargeTerms, PartyError> {
        let limit_to = |epsilon| ChargeTerms { default_limit: epsilon, ..ChargeTerms::default() };
        let Some(rows) = self.owner.list_budgets()? else {
            return Ok(limit_to(Some(f64::INFINITY)));
        };
        if self.is_earlier(job).await? {
            return Ok(limit_to(job.workload.has_private_trees().then_some(MOST_EPSILON)));
        }
        let hides_party = job.privacy.noise().is_some_and(|noise| noise.unit == Unit::Party);
        let (budgets, factor) = match job.protection() {
            Protection::Vectors => return Ok(ChargeTerms::default()),
            Protection::Payments => (rows.of_accounts(), None),
            Protection::Private if hides_party => (rows, Some(PARTY_UNIT_FACTOR)),
            // A factor also voids the total that a stored job has set for itself.
            Protection::Private => (rows, Some(1.0)),
            _ => (rows, None),
        };
        let budgets = load_budgets(self.owner, self.store, &budgets).await?;
        Ok(ChargeTerms { factor, budgets, default_limit: None })
    }

    /// Returns why a new job exceeds a limit. Nothing is then spent on a job that cannot finish.
    async fn find_excess(&self, job: &Manifest) -> Result<Option<Rejection>, PartyError> {
        let trainings = job.workload.count_sealed_trainings();
        if trainings > 0 {
            return find_excess_of_trainings(self.owner, self.store, trainings).await;
        }
        let (charge, rounds) = match &job.workload {
            Workload::Vertical(spec) => {
                (fedv::label_charge(job), u32::from(spec.holder == *self.party))
            }
            other => (job.charge(0), other.charges()),
        };
        let Some(mut charge) = charge.filter(|_| rounds > 0) else { return Ok(None) };
        // A job of vectors that has set the total runs until that is spent.
        let has_total = BudgetLimit::of(&charge.noise) != BudgetLimit::SetByOwner;
        if has_total && job.protection() == Protection::Vectors {
            return Ok(None);
        }
        // One round with this noise costs as much as all rounds.
        charge.noise.multiplier /= f64::from(rounds).sqrt();
        find_excess_of_noise(self.accountant, self.store, &charge).await
    }
}

/// Returns the `budgets` with the limit of the owner's policy.
async fn load_budgets(
    owner: &OwnerRules,
    store: &Store,
    budgets: &DecidedBudgets,
) -> Result<Vec<RowBudget>, PartyError> {
    let epsilon = match owner.decision().and_then(|decision| decision.epsilon) {
        Some(epsilon) => epsilon,
        None => find_default_budget(store).await?,
    };
    budgets.load(store, epsilon).await
}

async fn find_excess_of_trainings(
    owner: &OwnerRules,
    store: &Store,
    trainings: u64,
) -> Result<Option<Rejection>, PartyError> {
    let Some(budgets) = owner.list_budgets()? else { return Ok(None) };
    Ok(find_excess_trainings(store, &budgets, trainings).await?)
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

/// Prices the cheapest job of a month as the gate does, and changes nothing. That job is one sealed training if the `owner`
/// allows those, and otherwise has epsilon 0.1.
///
/// # Errors
/// [`PartyError::Refused`] with the code that the job would get; failures of the store.
pub async fn check_month(owner: &OwnerRules, store: &Store) -> Result<(), PartyError> {
    owner.to_reading()?;
    let Some(budgets) = owner.list_budgets()? else { return Ok(()) };
    if owner.consents_to(Protection::Sealed) {
        let excess = find_excess_of_trainings(owner, store, 1).await?;
        return excess.map_or(Ok(()), |why| Err(why.into()));
    }
    let job = Hash([0; 32]);
    let data_set = owner.data_set()?;
    let accountant = Accountant::new(None, Some(data_set.clone()));
    let budgets = load_budgets(owner, store, &budgets).await?;
    accountant.bind(job, ChargeTerms { budgets, ..ChargeTerms::default() });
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
