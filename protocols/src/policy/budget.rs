//! The ledger of one data set at one releaser or party.
//!
//! What decides about a charge is a small [`BudgetAccount`], however many jobs came before: their cost
//! together, and the tightest of their promises. What one job was charged is a record of its own,
//! [`JobCharges`]. A [`PrivacyBudget`] is both for all jobs at once.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::dp::account::{delta_zcdp, epsilon_gaussian, epsilon_zcdp, is_within_zcdp};
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Mechanism, NoiseSpec, rho_of};
use crate::checks::{Check, holds};
use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// The delta at which an owner's own limit is judged, whatever larger one a job names.
pub const OWNER_DELTA: f64 = 1e-6;

const BY_JOB: &str = "because an earlier job has set its epsilon as the total";
const BY_OWNER: &str = "unless the owner raises the limit (`quorate party budget --limit`, or an authority's --max-epsilon)";

/// The cost of one round of one job, as a machine asks for it. The same charge again costs nothing:
/// a round is opened once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Charge {
    /// The job.
    pub job: Hash,
    /// Its round.
    pub round: u32,
    /// The job's privacy table.
    pub noise: NoiseSpec,
}

/// Most promises that an [`BudgetAccount`] keeps in order.
const MAX_PROMISES: usize = 16;

/// What one job was charged on one data set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JobCharges {
    /// Cost of each round, in units of 2^-40.
    rho: u64,
    /// Distribution of the noise.
    mechanism: Mechanism,
    /// Rounds charged.
    rounds: BTreeSet<u32>,
    /// The epsilon that the job promised for the data set as a whole, and its delta: later jobs must
    /// keep it, too. Infinite where it promised none.
    epsilon: f64,
    delta: f64,
}

impl JobCharges {
    fn new(noise: &NoiseSpec) -> Self {
        Self {
            rho: noise.rho(),
            mechanism: noise.mechanism,
            rounds: BTreeSet::new(),
            epsilon: noise.epsilon,
            delta: noise.delta,
        }
    }

    /// What these rounds cost, whatever is allowed: for an account that must not say too little.
    #[must_use]
    pub fn in_full(noise: &NoiseSpec, rounds: impl IntoIterator<Item = u32>) -> Self {
        Self { rounds: rounds.into_iter().collect(), ..Self::new(noise) }
    }

    /// Returns the charged rounds, or `None` if their cost, mechanism, epsilon or delta differs from that of `noise`.
    pub(crate) fn list_rounds(&self, noise: &NoiseSpec) -> Option<&BTreeSet<u32>> {
        (Self { rounds: BTreeSet::new(), ..*self } == Self::new(noise)).then_some(&self.rounds)
    }

    /// Adds the rounds of another account of the same job.
    pub fn merge(&mut self, other: &Self) {
        self.rho = self.rho.max(other.rho);
        self.rounds.extend(&other.rounds);
    }

    /// Returns whether epsilon and delta are meaningful. A meaningless promise could displace those of other jobs.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.epsilon > 0.0 && self.delta > 0.0 && self.delta < 1.0
    }

    /// Whether nothing is charged, or nothing is left of it.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rounds.is_empty()
    }
}

/// A promised epsilon at its delta, ordered by the rho that it allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct PromisedEpsilon {
    /// The most that may be spent, in units of 2^-40.
    most: u64,
    /// Bits of epsilon and delta: both are positive.
    epsilon: u64,
    delta: u64,
}

impl PromisedEpsilon {
    fn new(epsilon: f64, delta: f64) -> Self {
        // epsilon grows with rho, so the bits of the greatest rho within it are found one by one.
        let bits = core::iter::successors(Some(1u64 << 63), |bit| Some(bit >> 1));
        let most = bits.take_while(|bit| *bit > 0).fold(0, |most, bit| {
            let fits = delta_zcdp(rho_of(u128::from(most | bit)), epsilon) <= delta;
            if fits { most | bit } else { most }
        });
        Self { most, epsilon: epsilon.to_bits(), delta: delta.to_bits() }
    }

    /// epsilon and delta.
    const fn figures(self) -> (f64, f64) {
        (f64::from_bits(self.epsilon), f64::from_bits(self.delta))
    }
}

/// The totals of one data set: all that decides about its next charge, of bounded size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BudgetAccount {
    /// Cost of all charges, in units of 2^-40.
    rho: u128,
    /// Number of charged rounds across all jobs.
    rounds: u64,
    /// Charged jobs whose noise is not Gaussian.
    others: u64,
    /// The tightest promises, each with the number of charged jobs that made it.
    promises: BTreeMap<PromisedEpsilon, u64>,
    /// The tightest promise that found no room among them: every one that is not there is this one or
    /// a looser one.
    beyond: Option<PromisedEpsilon>,
}

impl BudgetAccount {
    /// The account of these jobs.
    #[must_use]
    pub fn of<'a>(jobs: impl IntoIterator<Item = &'a JobCharges>) -> Self {
        let mut account = Self::default();
        for job in jobs.into_iter().filter(|job| !job.is_empty()) {
            let rounds = job.rounds.len() as u64;
            account.rounds = account.rounds.saturating_add(rounds);
            let rho = u128::from(job.rho).saturating_mul(u128::from(rounds));
            account.rho = account.rho.saturating_add(rho);
            account.enter(job);
        }
        account
    }

    /// The promise of a job as it is kept here.
    fn known(&self, job: &JobCharges) -> Option<PromisedEpsilon> {
        let same = |promise: &&PromisedEpsilon| promise.figures() == (job.epsilon, job.delta);
        self.promises.keys().find(same).copied()
    }

    /// A job is charged for the first time.
    fn enter(&mut self, job: &JobCharges) {
        let other = job.mechanism != Mechanism::Gaussian;
        self.others = self.others.saturating_add(u64::from(other));
        if !job.epsilon.is_finite() {
            return;
        }
        let promise =
            self.known(job).unwrap_or_else(|| PromisedEpsilon::new(job.epsilon, job.delta));
        if self.beyond.is_some_and(|beyond| promise >= beyond) {
            return;
        }
        let jobs = self.promises.entry(promise).or_default();
        *jobs = jobs.saturating_add(1);
        if self.promises.len() > MAX_PROMISES {
            self.beyond = self.promises.pop_last().map(|(promise, _)| promise);
        }
    }

    /// Nothing is left of what a job was charged.
    fn leave(&mut self, job: &JobCharges) {
        let other = job.mechanism != Mechanism::Gaussian;
        self.others = self.others.saturating_sub(u64::from(other));
        let Some(promise) = self.known(job) else { return };
        if let Some(jobs) = self.promises.get_mut(&promise) {
            *jobs = jobs.saturating_sub(1);
            if *jobs == 0 {
                self.promises.remove(&promise);
            }
        }
    }

    /// Takes a charge whose cost, with all before it, stays within the epsilon that its job and every
    /// job charged before promised, and within `limit`, the owner's own, at [`OWNER_DELTA`] or the job's
    /// delta if that is less. `job` is what the job was charged before; returned is what it is charged
    /// now, and `None` when the round was charged already, which costs nothing.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`]; the account is then unchanged.
    pub fn charge(
        &mut self,
        job: Option<&JobCharges>,
        charge: &Charge,
        limit: Option<f64>,
    ) -> Result<Option<JobCharges>, Rejection> {
        let noise = &charge.noise;
        let mut job = job.cloned().unwrap_or_else(|| JobCharges::new(noise));
        let mut next = self.clone();
        if job.is_empty() {
            next.enter(&job);
        }
        if !job.rounds.insert(charge.round) {
            return Ok(None);
        }
        next.rho = next.rho.saturating_add(u128::from(job.rho));
        next.rounds = next.rounds.saturating_add(1);
        let rho = rho_of(next.rho);
        // Who keeps the tightest promise keeps all. Those without room are no tighter than `beyond`.
        let tightest = next.promises.keys().next().copied().or(next.beyond);
        let promised = tightest.map(|promise| (promise.figures(), BY_JOB));
        let own = limit.map(|limit| ((limit, noise.delta.min(OWNER_DELTA)), BY_OWNER));
        for ((allowed, delta), source) in promised.into_iter().chain(own) {
            if !holds(Check::Budget, is_within_zcdp(rho, delta, allowed)) {
                let epsilon = epsilon_zcdp(rho, delta);
                return Err(Rejection::new(
                    Code::BudgetSpent,
                    format!(
                        "round {} would bring data set {} to epsilon {epsilon:.4} at delta {delta:e}; \
                         {allowed} is allowed here, {source}",
                        charge.round, noise.data_set
                    ),
                ));
            }
        }
        *self = next;
        Ok(Some(job))
    }

    /// Takes a round's charge back, against the abort certificate of an attempt that will never be opened.
    pub fn refund(&mut self, job: &mut JobCharges, round: u32) {
        if !job.rounds.remove(&round) {
            return;
        }
        self.rho = self.rho.saturating_sub(u128::from(job.rho));
        self.rounds = self.rounds.saturating_sub(1);
        if job.is_empty() {
            self.leave(job);
        }
    }

    /// Whether refunds took away every promise that is kept here while there may be others: made again
    /// with [`BudgetAccount::of`], the account may have more room.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.promises.is_empty() && self.beyond.is_some()
    }

    /// What was spent, at `delta`.
    #[must_use]
    pub fn spent(&self, data_set: Name, delta: f64) -> Spent {
        let rho = rho_of(self.rho);
        Spent {
            data_set,
            rounds: self.rounds,
            rho,
            delta,
            zcdp: epsilon_zcdp(rho, delta),
            exact: (self.others == 0).then(|| epsilon_gaussian(2.0 * rho, delta)),
        }
    }
}

/// All that was ever spent on one data set, job by job, as one releaser or party knows it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PrivacyBudget {
    jobs: BTreeMap<Hash, JobCharges>,
}

/// The privacy budget that a data set has spent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Spent {
    /// The data set.
    pub data_set: Name,
    /// Rounds charged, of all jobs.
    pub rounds: u64,
    /// Total rho of all charged rounds.
    pub rho: f64,
    /// Delta at which the epsilons are stated.
    pub delta: f64,
    /// epsilon by zCDP: the official figure.
    pub zcdp: f64,
    /// epsilon of the exact Gaussian composition; absent when another mechanism was charged.
    pub exact: Option<f64>,
}

impl PrivacyBudget {
    /// Takes a charge as [`BudgetAccount::charge`] does.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`]; the ledger is then unchanged.
    pub fn charge(&mut self, charge: &Charge, limit: Option<f64>) -> Result<(), Rejection> {
        let mut account = BudgetAccount::of(self.jobs.values());
        if let Some(job) = account.charge(self.jobs.get(&charge.job), charge, limit)? {
            self.jobs.insert(charge.job, job);
        }
        Ok(())
    }

    /// Takes a charge back, against the abort certificate of an attempt that will never be opened.
    pub fn refund(&mut self, job: &Hash, round: u32) {
        if let Some(job) = self.jobs.get_mut(job) {
            job.rounds.remove(&round);
        }
    }

    /// What was spent, at `delta`.
    #[must_use]
    pub fn spent(&self, data_set: Name, delta: f64) -> Spent {
        BudgetAccount::of(self.jobs.values()).spent(data_set, delta)
    }

    /// What each job was charged.
    #[must_use]
    pub fn into_jobs(self) -> BTreeMap<Hash, JobCharges> {
        self.jobs
    }
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::policy::Unit;
    use crate::wire::encode;

    /// 40 jobs with promises of their own, at two deltas.
    fn charge(job: u8, round: u32) -> Charge {
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: if job == 7 { Mechanism::Laplace } else { Mechanism::Gaussian },
            multiplier: 15.0,
            clip: 1.0,
            epsilon: 2.0 + f64::from(job) / 10.0,
            delta: if job.is_multiple_of(2) { 1e-6 } else { 1e-9 },
            data_set: Name::new("rows").unwrap(),
        };
        Charge { job: Hash([job; 32]), round, noise }
    }

    #[test]
    fn charges_with_a_meaningless_promise_are_invalid() {
        let valid = JobCharges::in_full(&charge(0, 0).noise, [0]);
        assert!(JobCharges { epsilon: f64::INFINITY, ..valid.clone() }.is_valid());
        for bad in [f64::NAN, -1.0, 0.0] {
            assert!(!JobCharges { epsilon: bad, ..valid.clone() }.is_valid());
            assert!(!JobCharges { delta: bad, ..valid.clone() }.is_valid());
        }
        assert!(!JobCharges { delta: 1.0, ..valid }.is_valid());
    }

    /// Against a plain list of all jobs: whatever is charged and taken back, the same charges are taken,
    /// and the totals are those of the list.
    #[test]
    fn an_account_decides_as_a_list_of_all_jobs_does() {
        let mut rng = ChaCha20Rng::seed_from_u64(3);
        let (mut account, mut jobs) = (BudgetAccount::default(), BTreeMap::<u8, JobCharges>::new());
        let (mut taken, mut refused) = (0, 0);
        for step in 0..300 {
            let (job, round) = (u8::try_from(rng.next_u32() % 40).unwrap(), rng.next_u32() % 3);
            let charge = charge(job, round);
            // Times in which more is taken back, so that whole jobs go.
            if rng.next_u32() % 100 < if step % 100 < 50 { 15 } else { 70 } {
                let before = jobs.get(&job).cloned();
                if let Some(mut charges) = before {
                    account.refund(&mut charges, round);
                    jobs.insert(job, charges);
                }
                continue;
            }
            if account.is_short() {
                account = BudgetAccount::of(jobs.values());
            }
            let known = jobs.get(&job).is_some_and(|known| known.rounds.contains(&round));
            let own = [(charge.noise.epsilon, charge.noise.delta)];
            let charged = jobs.values().filter(|job| !job.is_empty());
            let promised: Vec<_> = charged.map(|job| (job.epsilon, job.delta)).chain(own).collect();
            let rounds: usize = jobs.values().map(|job| job.rounds.len()).sum();
            let rho = rho_of(u128::from(charge.noise.rho()) * (rounds as u128 + 1));
            let at = [1e-6, 1e-9].map(|delta| (epsilon_zcdp(rho, delta), delta));
            let kept = |(epsilon, delta): &(f64, f64)| {
                at.iter().all(|(spent, of)| of != delta || spent <= epsilon)
            };
            let fits = known || promised.iter().all(kept);
            let before = account.clone();
            match account.charge(jobs.get(&job), &charge, None) {
                Ok(charges) => {
                    assert!(fits, "step {step}");
                    assert_eq!(charges.is_none(), known, "step {step}");
                    taken += u32::from(!known);
                    jobs.extend(charges.map(|charges| (job, charges)));
                }
                Err(rejection) => {
                    assert!(!fits, "step {step}");
                    assert_eq!((rejection.code, &account), (Code::BudgetSpent, &before));
                    refused += 1;
                }
            }
            let all = BudgetAccount::of(jobs.values());
            assert_eq!((account.rho, account.rounds), (all.rho, all.rounds), "step {step}");
            assert_eq!(account.others, all.others, "step {step}");
        }
        assert!(taken > 25 && refused > 25, "{taken} {refused}");
    }

    /// Past the promises that it keeps in order it is stricter than need be, and says so; made again from
    /// all jobs it has the room that was given back.
    #[test]
    fn an_account_is_small_and_room_comes_back_whole() {
        let (mut account, mut jobs) = (BudgetAccount::default(), Vec::new());
        for job in (0..40).rev() {
            // One cheap round each: all fit the tightest promise.
            let mut charge = charge(job, 0);
            charge.noise.multiplier = 60.0;
            jobs.push(account.charge(None, &charge, None).unwrap().unwrap());
        }
        assert_eq!(account.promises.len(), MAX_PROMISES);
        assert!(encode(&account).len() < 1000, "{}", encode(&account).len());
        assert_eq!(account, BudgetAccount::of(&jobs));
        // The tightest forty less six go.
        jobs.sort_by_key(|job| PromisedEpsilon::new(job.epsilon, job.delta));
        for job in &mut jobs[..34] {
            account.refund(job, 0);
        }
        assert!(account.is_short());
        let all = BudgetAccount::of(&jobs);
        assert_eq!((all.promises.len(), all.is_short(), all.rounds), (6, false, 6));
        let wide = |mut account: BudgetAccount| {
            let mut charge = charge(39, 1);
            charge.noise.multiplier = 1.28;
            account.charge(None, &charge, None).is_ok()
        };
        assert_eq!((wide(account), wide(all)), (false, true));
    }
}
