//! Decides whether authorities know enough of a party's earlier jobs. It uses no store and no network.
//!
//! - An authority that was recovered must still know its jobs. After a retirement, every authority must know the jobs before it.
//! - A job with one authority is known if any authority lists it.
//! - An authority may lack a job if it has an acceptance that is about this job.
//! - If all lack it, that acceptance must be new to the party. The job is then lost for good, and nobody needs to know it.

use std::collections::BTreeSet;

use quorate_protocols::job::AuthorityKey;
use quorate_protocols::wire::Name;
use quorate_runtime::internal::joining::KnownJobs;
use quorate_runtime::internal::{AcceptedLoss, LossScope};
use serde::{Deserialize, Serialize};

/// A job that the party has joined.
#[derive(Clone)]
pub(crate) struct PastJob {
    pub(crate) id: String,
    /// When the party joined it, by its own clock.
    pub(super) joined_ms: u64,
    /// How many of its rounds were opened with the party's uploads.
    pub(crate) rounds: u64,
    /// How many rounds it has uploaded to. The last one may have opened without the party seeing its result.
    pub(crate) uploads: u64,
    /// Empty if the party no longer has the manifest.
    pub(crate) authorities: Vec<AuthorityKey>,
    /// Whether it is a threshold or payments job with one authority, which may have been the only one of several to see it.
    pub(crate) is_lone: bool,
}

impl PastJob {
    fn find_epoch(&self, authority: &Name) -> Option<u32> {
        self.authorities.iter().find(|key| key.name == *authority).map(|key| key.epoch)
    }

    /// Returns whether an acceptance is about this job.
    fn is_within(&self, loss: &AcceptedLoss) -> bool {
        match &loss.scope {
            LossScope::Restore { authority, epoch } if !self.authorities.is_empty() => {
                self.find_epoch(authority).is_some_and(|approved| approved < *epoch)
            }
            _ => self.joined_ms < loss.at_ms,
        }
    }
}

/// What one authority remembers.
pub(super) struct AuthorityMemory {
    pub(crate) name: Name,
    /// Its current epoch, if it was ever recovered.
    pub(super) recovered_epoch: Option<u32>,
    pub(crate) jobs: KnownJobs,
    /// With times by the party's clock.
    pub(crate) accepted: Vec<AcceptedLoss>,
    /// The time before which it has the sums of unlisted jobs, except lone ones.
    pub(super) unlisted_before_ms: Option<u64>,
    /// Whether it may lack any job for now.
    pub(crate) is_undecided: bool,
}

impl AuthorityMemory {
    fn knows(&self, job: &PastJob, rounds: u64) -> bool {
        let is_earlier = |before_ms| !job.is_lone && job.joined_ms < before_ms;
        self.is_undecided
            || match self.jobs.count_rounds(&job.id) {
                Some(released) => released >= rounds,
                None => self.unlisted_before_ms.is_some_and(is_earlier),
            }
    }

    /// Returns whether the authority has taken part in a job, and was not recovered since.
    fn has_witnessed(&self, job: &PastJob) -> bool {
        job.find_epoch(&self.name).is_some() && !self.may_have_lost(job)
    }

    /// Returns whether a recovery may lie between the authority's approval of a job and now.
    fn may_have_lost(&self, job: &PastJob) -> bool {
        job.find_epoch(&self.name).zip(self.recovered_epoch).is_some_and(|(then, now)| then < now)
    }
}

/// A job that an authority should know, and does not.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Forgotten {
    pub(crate) authority: Name,
    pub(crate) job: String,
}

/// What a party keeps from the checks that have passed.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Excuses {
    /// The ids of the acceptances that it has seen.
    used: BTreeSet<u64>,
    /// The jobs that these have excused.
    lost: BTreeSet<String>,
}

impl Excuses {
    /// Checks the `jobs`, and uses up the authorities' acceptances. Every authority must know the `inherited` jobs.
    pub(crate) fn apply(
        &mut self,
        jobs: &[PastJob],
        inherited: &BTreeSet<String>,
        memories: &[AuthorityMemory],
    ) -> Result<(), Forgotten> {
        let accepted = || memories.iter().flat_map(|memory| &memory.accepted);
        let mut lost = Vec::new();
        for job in jobs.iter().filter(|job| !self.lost.contains(&job.id)) {
            let witnesses = memories.iter().filter(|memory| memory.has_witnessed(job));
            let witnessed = witnesses.filter_map(|memory| memory.jobs.count_rounds(&job.id)).max();
            // A witness shows whether the party's last upload may have opened.
            let imported_rounds = job.rounds.max(job.uploads.min(witnessed.unwrap_or(0)));
            let lacks = |memory: &AuthorityMemory| {
                let must_know = job.authorities.len() != 1
                    && (inherited.contains(&job.id) || memory.may_have_lost(job));
                let rounds = if memory.has_witnessed(job) { job.rounds } else { imported_rounds };
                let is_excused = memory.accepted.iter().any(|loss| job.is_within(loss));
                must_know && !memory.knows(job, rounds) && !is_excused
            };
            let mut at_fault = memories.iter().find(|memory| lacks(memory));
            if !memories.iter().any(|memory| memory.knows(job, job.rounds)) {
                lost.push(job.id.clone());
                if !accepted().any(|loss| job.is_within(loss) && !self.used.contains(&loss.id)) {
                    at_fault = at_fault.or(memories.first());
                }
            }
            if let Some(memory) = at_fault {
                return Err(Forgotten { authority: memory.name.clone(), job: job.id.clone() });
            }
        }
        self.lost.extend(lost);
        self.used.extend(accepted().map(|loss| loss.id));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    /// Returns a job with two opened rounds, which these authorities have approved in these epochs.
    fn job(id: &str, joined_ms: u64, authorities: &[(&str, u32)]) -> PastJob {
        let to_key = |(authority, epoch): &(&str, u32)| AuthorityKey {
            name: name(authority),
            epoch: *epoch,
            verify: VerifyKey([0; 32]),
            exchange: ExchangeKey([0; 32]),
        };
        let authorities = Vec::from_iter(authorities.iter().map(to_key));
        PastJob {
            id: id.to_owned(),
            joined_ms,
            rounds: 2,
            uploads: 2,
            is_lone: authorities.len() == 1,
            authorities,
        }
    }

    fn memory(authority: &str, jobs: &[(&str, u64)], accepted: &[AcceptedLoss]) -> AuthorityMemory {
        let rounds = jobs.iter().map(|(job, rounds)| (KnownJobs::hide(job), *rounds)).collect();
        let jobs = KnownJobs { rounds, ..KnownJobs::default() };
        AuthorityMemory {
            name: name(authority),
            recovered_epoch: None,
            jobs,
            accepted: accepted.to_vec(),
            unlisted_before_ms: None,
            is_undecided: false,
        }
    }

    fn waiver(at_ms: u64) -> AcceptedLoss {
        AcceptedLoss { id: at_ms, at_ms, scope: LossScope::Succession }
    }

    fn restore(authority: &str, epoch: u32) -> AcceptedLoss {
        AcceptedLoss {
            scope: LossScope::Restore { authority: name(authority), epoch },
            ..waiver(999)
        }
    }

    /// Returns the authority that a party without earlier checks blames.
    fn blame(job: &PastJob, is_inherited: bool, memories: &[AuthorityMemory]) -> Option<String> {
        let inherited = BTreeSet::from_iter(is_inherited.then(|| job.id.clone()));
        let verdict = Excuses::default().apply(std::slice::from_ref(job), &inherited, memories);
        verdict.err().map(|forgotten| forgotten.authority.to_string())
    }

    #[test]
    fn a_successor_must_know_each_job_up_to_its_last_opened_round() {
        let shared = job("j", 10, &[("a", 0), ("b", 0)]);
        let with =
            |rounds: &[(&str, u64)]| [memory("a", &[("j", 2)], &[]), memory("c", rounds, &[])];
        assert_eq!(blame(&shared, true, &with(&[("j", 2)])), None);
        assert_eq!(blame(&shared, true, &with(&[("j", 1)])).unwrap(), "c");
        assert_eq!(blame(&shared, true, &with(&[])).unwrap(), "c");
        // An authority that is only added replaces nobody.
        assert_eq!(blame(&shared, false, &with(&[])), None);
    }

    #[test]
    fn a_recovered_authority_must_know_its_jobs_unless_its_operator_accepts_their_loss() {
        let shared = job("j", 10, &[("a", 0), ("b", 0)]);
        let with = |accepted: &[AcceptedLoss]| {
            let recovered =
                AuthorityMemory { recovered_epoch: Some(7), ..memory("b", &[], accepted) };
            [memory("a", &[("j", 2)], &[]), recovered]
        };
        assert_eq!(blame(&shared, false, &with(&[])).unwrap(), "b");
        assert_eq!(blame(&shared, false, &with(&[restore("b", 7)])), None);
    }

    #[test]
    fn a_successor_must_know_a_round_that_may_have_opened_without_the_party_seeing_it() {
        let unseen = PastJob { uploads: 3, ..job("j", 10, &[("a", 0), ("b", 0)]) };
        let with =
            |witnessed| [memory("a", &[("j", witnessed)], &[]), memory("c", &[("j", 2)], &[])];
        assert_eq!(blame(&unseen, true, &with(3)).unwrap(), "c");
        assert_eq!(blame(&unseen, true, &with(2)), None);
    }

    #[test]
    fn a_recovery_without_ids_vouches_only_for_earlier_jobs_with_all_authorities() {
        let recovered = [AuthorityMemory { unlisted_before_ms: Some(20), ..memory("a", &[], &[]) }];
        assert_eq!(blame(&job("j", 10, &[("a", 0), ("b", 0)]), true, &recovered), None);
        assert!(blame(&job("j", 20, &[("a", 0), ("b", 0)]), true, &recovered).is_some());
        assert!(blame(&job("j", 10, &[("a", 0)]), true, &recovered).is_some());
    }

    #[test]
    fn a_job_with_one_authority_is_known_if_any_authority_lists_it() {
        let lone = job("j", 10, &[("a", 0)]);
        let with = |rounds: &[(&str, u64)]| [memory("b", &[], &[]), memory("c", rounds, &[])];
        assert_eq!(blame(&lone, true, &with(&[("j", 2)])), None);
        assert_eq!(blame(&lone, true, &with(&[])).unwrap(), "b");
    }

    #[test]
    fn an_acceptance_excuses_only_the_jobs_that_it_is_about() {
        let lone = job("j", 10, &[("a", 5)]);
        let is_excused = |loss| blame(&lone, true, &[memory("b", &[], &[loss])]).is_none();
        assert!(is_excused(waiver(11)) && is_excused(restore("a", 6)));
        assert!(!is_excused(waiver(10)));
        assert!(!is_excused(restore("a", 5)));
        assert!(!is_excused(restore("b", 6)));
    }

    #[test]
    fn an_acceptance_serves_once_and_its_jobs_stay_excused() {
        let jobs = [job("lost", 10, &[("a", 0)]), job("kept", 10, &[("a", 0)])];
        let mut excuses = Excuses::default();
        let mut check = |memories: &[AuthorityMemory]| {
            excuses.apply(&jobs, &BTreeSet::new(), memories).err().map(|forgotten| forgotten.job)
        };
        assert_eq!(
            check(&[memory("a", &[("kept", 2)], &[]), memory("b", &[], &[waiver(20)])]),
            None
        );
        assert_eq!(check(&[memory("c", &[("kept", 2)], &[])]), None);
        assert_eq!(check(&[memory("b", &[], &[waiver(20)])]).unwrap(), "kept");
        assert_eq!(check(&[memory("b", &[], &[waiver(20), waiver(30)])]), None);
    }
}
