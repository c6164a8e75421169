//! Decides which jobs a party takes part in. Nothing else judges a job by the owner's rules.
//!
//! [`admit`] decides from the [rules](rules::RULES), the store and the manifest, and only it makes
//! an [`AdmittedJob`]. The rules that need the party's file follow in [`table`].

mod gate;
mod rules;
pub(super) mod table;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use quorate_protocols::job::{JobPackage, Manifest, Protection};
use quorate_protocols::rejection::{Code, Rejection};

use self::gate::Gate;
pub use self::gate::check_month;
use self::rules::RULES;
pub use self::table::check_month_table;
use super::job::JoinedJob;
use super::owner_rules::OwnerRules;
use super::package::load_package;
use super::trusted::Trusted;
use super::{Party, PartyCore, PartyError};
use crate::api::Hex32;
use crate::decision::is_approved;
use crate::table_memory::TableMemory;

/// A job that the owner's rules have accepted.
#[derive(Clone)]
pub(super) struct AdmittedJob {
    id: Hex32,
    manifest: Arc<Manifest>,
    /// The verified package, unless the manifest came from the store.
    package: Option<Arc<JobPackage>>,
}

impl AdmittedJob {
    pub(super) const fn id(&self) -> Hex32 {
        self.id
    }

    pub(super) const fn manifest(&self) -> &Arc<Manifest> {
        &self.manifest
    }

    /// Returns the package of a job that the party has yet to join.
    pub(super) fn package(&self) -> Result<&JobPackage, Rejection> {
        let missing = || Rejection::new(Code::WrongState, "the party has joined this job already");
        self.package.as_deref().ok_or_else(missing)
    }
}

impl<'a> Gate<'a> {
    fn of(
        party: &'a PartyCore,
        owner: &'a OwnerRules,
        trusted: &'a Trusted,
        job: &Manifest,
    ) -> Self {
        Self {
            party: &party.name,
            owner,
            minima: &trusted.minima,
            authorities: trusted.authorities.len(),
            is_approved: is_approved(&party.folder, job.hash().into()),
            store: &party.store,
            accountant: &party.ledgers,
        }
    }
}

/// Admits a new or resumed job. Without its `stored` manifest, waits until every authority has
/// approved it.
pub(super) async fn admit(
    party: &PartyCore,
    id: Hex32,
    stored: Option<&Manifest>,
) -> Result<AdmittedJob, PartyError> {
    if !party.only_fetches(&id).await? {
        party.meet_authorities().await?;
    }
    if let Some(manifest) = stored {
        judge(party, manifest).await?;
        return Ok(AdmittedJob { id, manifest: Arc::new(manifest.clone()), package: None });
    }
    let package = load_package(party, &id).await?;
    // Before anything of the size that it declares is allocated.
    judge(party, &package.manifest).await?;
    package.verify()?;
    if !party.store.has_machine(&id.to_string()).await? {
        package.manifest.check_new()?;
        party.check_memories(Some(&package.manifest)).await?;
    }
    let manifest = Arc::new(package.manifest.clone());
    Ok(AdmittedJob { id, manifest, package: Some(Arc::new(package)) })
}

async fn judge(party: &PartyCore, manifest: &Manifest) -> Result<(), PartyError> {
    let (owner, trusted) = (party.rules_for(manifest), party.trusted());
    if !owner.allows_any_job() && (party.noise_seed.is_some() || party.replayable) {
        let why = "the store's policy forbids the insecure flags; remove them";
        return Err(PartyError::Config(why.to_owned()));
    }
    let mut gate = Gate::of(party, &owner, &trusted, manifest);
    let mut minima;
    if party.finished.contains(&manifest.hash().into()) {
        minima = trusted.minima.clone();
        // The party has accepted the job's authorities when it joined, and sends them nothing more.
        minima.minima.accepted.clear();
        gate = Gate { minima: &minima, authorities: 0, ..gate };
    }
    match Box::pin(gate.judge(RULES, manifest)).await {
        // An earlier training is free if it has opened nothing, which only the authorities know.
        Err(PartyError::Refused(why))
            if why.code == Code::BudgetSpent && manifest.workload.count_sealed_trainings() > 0 =>
        {
            Box::pin(party.review_earlier_jobs()).await?;
            Box::pin(gate.judge(RULES, manifest)).await
        }
        verdict => verdict,
    }
}

impl Party {
    /// Whether this party may take part in a job: its policy allows it, it is above its minimums and, where it names its
    /// parties, names this one.
    ///
    /// # Errors
    /// [`Code::BelowMinima`], [`Code::UnknownParty`].
    pub fn accepts(&self, manifest: &Manifest) -> Result<(), Rejection> {
        let (owner, trusted) = (self.inner.rules_for(manifest), self.inner.trusted());
        let stored = Gate::of(&self.inner, &owner, &trusted, manifest).describe_resumed();
        match rules::apply(RULES, &owner, manifest, &stored) {
            Ok(()) => trusted.minima.check(manifest),
            Err(PartyError::Refused(rejection)) => Err(rejection),
            Err(error) => Err(Rejection::new(Code::BelowMinima, error.to_string())),
        }
    }

    /// Whether this party may join a job, or resume one that it has joined. Beyond what the party
    /// [accepts](Party::accepts), a new job must fit its budgets, and name neither people nor
    /// accounts.
    ///
    /// # Errors
    /// Those of [`Party::accepts`]; [`PartyError::NoConsent`], [`Code::BudgetSpent`], [`Code::BadManifest`]; failures of the
    /// store.
    pub async fn may_join(&self, manifest: &Manifest) -> Result<(), PartyError> {
        judge(&self.inner, manifest).await
    }
}

impl JoinedJob<'_> {
    /// Rejects the first contribution of a trainer that has gone around the owner's policy. Such a trainer sends vectors of its
    /// own choice, so it needs what they need.
    pub(super) async fn check_trainer(&self) -> Result<(), PartyError> {
        let (owner, store) = (self.party.rules_for(&self.manifest), &self.party.store);
        let workload = &self.manifest.workload;
        let has_customers = owner.own_schema().is_some_and(|own| own.find_customer().is_some());
        let lacks_consent = owner.decision().is_some() && !owner.consents_to(Protection::Vectors);
        let needs_reader = workload.schema().is_some()
            && (lacks_consent || workload.has_private_trees() && has_customers);
        if !needs_reader
            || self.machine.has_opened_sum()
            || TableMemory::has_mark(store, &self.id).await?
        {
            return Ok(());
        }
        let why = "this party limits the use of its rows, but nothing has counted this job; use a \
                   CsvTrainer, or pass `remember` on to one";
        Err(Rejection::new(Code::BelowMinima, why).into())
    }
}
