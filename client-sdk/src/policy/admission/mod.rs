//! Decides which jobs a party takes part in. Nothing else judges a job by the owner's rules.
//!
//! [`admit`] decides from the [rules](rules::RULES), the store and the manifest, and only it makes
//! an [`AdmittedJob`]. The rules that need the party's file follow in `input`.

mod gate;
mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use quorate_protocols::job::{JobPackage, Manifest, Protection};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::Join;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::wire::MAX_MESSAGE_BYTES;

use self::gate::Gate;
pub use self::gate::check_month;
use self::rules::RULES;
use super::Policy;
use super::decision::is_approved;
use super::owner_rules::OwnerRules;
use super::table_memory::TableMemory;
use super::tables::review_earlier_jobs;
use crate::api::Hex32;
use crate::error::PartyError;
use crate::peers::authorities::{check_memories, meet_authorities};
use crate::peers::cosigning::leave_positions;
use crate::peers::finished_jobs::only_fetches;
use crate::peers::package::load_package;
use crate::peers::tag_keys::find_tag_key;
use crate::peers::trusted::Trusted;
use crate::peers::{AGGREGATOR, Peers};
use crate::records::has_finished;
use crate::transport::Ask;

/// A job that the owner's rules have accepted.
#[derive(Clone)]
pub(crate) struct AdmittedJob {
    id: Hex32,
    manifest: Arc<Manifest>,
    /// The verified package, unless the manifest came from the store.
    package: Option<Arc<JobPackage>>,
}

impl AdmittedJob {
    pub(crate) const fn id(&self) -> Hex32 {
        self.id
    }

    pub(crate) const fn manifest(&self) -> &Arc<Manifest> {
        &self.manifest
    }

    /// Returns the package of a job that the party has yet to join.
    pub(crate) fn package(&self) -> Result<&JobPackage, Rejection> {
        let missing = || Rejection::new(Code::WrongState, "the party has joined this job already");
        self.package.as_deref().ok_or_else(missing)
    }

    /// Asks to take part before the party's data are read.
    pub(crate) async fn enter(&self, peers: &Peers) -> Result<(), PartyError> {
        // The job would wait for a party that enters, and then proves to be behind.
        if !peers.finished.contains(&self.id)
            && !has_finished(&peers.store, &self.id.to_string()).await?
        {
            leave_positions(peers).await?;
        }
        self.ask_in(peers).await
    }

    /// Asks to take part, or to be invited from the next attempt on.
    pub(crate) async fn ask_in(&self, peers: &Peers) -> Result<(), PartyError> {
        let Self { id: job, manifest, .. } = self;
        if peers.finished.contains(job) {
            return Ok(());
        }
        let certificates = peers.certificates_for(manifest)?;
        let join = Join { manifest: manifest.hash(), entry: peers.entry.clone(), certificates };
        let join = join.signed(&peers.keys.identity).to_wire();
        let key = find_tag_key(peers, job, manifest).await?;
        let offer = key.map(|key| format!("?tag_key={}", key.id())).unwrap_or_default();
        let ask = Ask::post(format!("{}/parties{offer}", peers.job_url(job)), join);
        match peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            // The job is over, as the next view will say.
            Err(error) if error.is(Code::WrongState) => Ok(()),
            done => Ok(done.map(drop)?),
        }
    }
}

impl<'a> Gate<'a> {
    fn of(
        peers: &'a Peers,
        policy: &'a Policy,
        owner: &'a OwnerRules,
        trusted: &'a Trusted,
        job: &Manifest,
    ) -> Self {
        Self {
            party: &peers.name,
            owner,
            minima: &trusted.minima,
            authorities: trusted.authorities.len(),
            is_approved: is_approved(&policy.folder, job.hash().into()),
            store: &peers.store,
            accountant: &policy.ledger.accountant,
        }
    }
}

/// Admits a new or resumed job. Without its `stored` manifest, waits until every authority has
/// approved it.
pub(crate) async fn admit(
    peers: &Peers,
    policy: &Policy,
    id: Hex32,
    stored: Option<&Manifest>,
) -> Result<AdmittedJob, PartyError> {
    if !only_fetches(peers, &id).await? {
        meet_authorities(peers).await?;
    }
    if let Some(manifest) = stored {
        judge_job(peers, policy, manifest).await?;
        return Ok(AdmittedJob { id, manifest: Arc::new(manifest.clone()), package: None });
    }
    let package = load_package(peers, &id).await?;
    // Before anything of the size that it declares is allocated.
    judge_job(peers, policy, &package.manifest).await?;
    package.verify()?;
    if !peers.store.has_machine(&id.to_string()).await? {
        package.manifest.check_new()?;
        check_memories(peers, Some(&package.manifest)).await?;
    }
    let manifest = Arc::new(package.manifest.clone());
    Ok(AdmittedJob { id, manifest, package: Some(Arc::new(package)) })
}

/// Applies all rules to a new or resumed job.
pub(crate) async fn judge_job(
    peers: &Peers,
    policy: &Policy,
    manifest: &Manifest,
) -> Result<(), PartyError> {
    let (owner, trusted) = (policy.rules_for(manifest), peers.trusted());
    if !owner.allows_any_job() && policy.insecure.is_any_set() {
        let why = "the store's policy forbids the insecure flags; remove them";
        return Err(PartyError::Config(why.to_owned()));
    }
    let mut gate = Gate::of(peers, policy, &owner, &trusted, manifest);
    let mut minima;
    if peers.finished.contains(&manifest.hash().into()) {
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
            Box::pin(review_earlier_jobs(peers, policy)).await?;
            Box::pin(gate.judge(RULES, manifest)).await
        }
        verdict => verdict,
    }
}

/// Applies the rules that need no store, as to a job that the party has joined.
pub(crate) fn check_accepted(
    peers: &Peers,
    policy: &Policy,
    manifest: &Manifest,
) -> Result<(), Rejection> {
    let (owner, trusted) = (policy.rules_for(manifest), peers.trusted());
    let stored = Gate::of(peers, policy, &owner, &trusted, manifest).describe_resumed();
    match rules::apply(RULES, &owner, manifest, &stored) {
        Ok(()) => trusted.minima.check(manifest),
        Err(PartyError::Refused(rejection)) => Err(rejection),
        Err(error) => Err(Rejection::new(Code::BelowMinima, error.to_string())),
    }
}

/// Rejects the first contribution of a trainer that has gone around the owner's policy. Such a trainer sends vectors of its
/// own choice, so it needs what they need.
pub(crate) async fn check_trainer(policy: &Policy, machine: &PartyJob) -> Result<(), PartyError> {
    let manifest = machine.manifest();
    let owner = policy.rules_for(manifest);
    let workload = &manifest.workload;
    let has_customers = owner.own_schema().is_some_and(|own| own.find_customer().is_some());
    let lacks_consent = owner.decision().is_some() && !owner.consents_to(Protection::Vectors);
    let needs_reader = workload.schema().is_some()
        && (lacks_consent || workload.has_private_trees() && has_customers);
    if !needs_reader
        || machine.has_opened_sum()
        || TableMemory::has_mark(&policy.store, &manifest.hash().to_string()).await?
    {
        return Ok(());
    }
    let why = "this party limits the use of its rows, but nothing has counted this job; use a \
               TableTrainer, or pass `remember` on to one";
    Err(Rejection::new(Code::BelowMinima, why).into())
}
