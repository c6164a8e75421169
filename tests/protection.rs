//! Names protections and gives consents, for tests of other subjects.

use quorate_client::{JobSpec, Party, PartyError, PolicyChange};

/// Names the protection that a job's keys describe: without `privacy` it is sealed if it can be and otherwise exact, and with
/// it, parties share the noise unless it trains private trees.
#[allow(dead_code, reason = "not every program that includes this file creates such jobs")]
pub(crate) fn name_protection(job: &JobSpec, authorities: usize) -> JobSpec {
    let is_named = job.sealed.or(job.exact).or(job.shared_noise).is_some();
    let has_own_rules = job.sum.is_some() || job.average.is_some() || job.vertical.is_some();
    if is_named || has_own_rules {
        return job.clone();
    }
    let [strongest, other] = match job.privacy {
        Some(_) => [job.clone(), JobSpec { shared_noise: Some(true), ..job.clone() }],
        None => [
            JobSpec { sealed: Some(true), ..job.clone() },
            JobSpec { exact: Some(true), ..job.clone() },
        ],
    };
    if job.has_trees() && strongest.clone().resolve(authorities).is_ok() {
        strongest
    } else {
        other
    }
}

/// Lets a party join any job, without a budget.
pub(crate) async fn allow_any_job(party: Party) -> Result<Party, PartyError> {
    let change = PolicyChange { insecure_any_job: true, ..PolicyChange::default() };
    match party.decide(&change).await {
        Ok(_) => Ok(party),
        Err(error) => {
            Err(error.downcast().unwrap_or_else(|error| PartyError::Config(format!("{error:#}"))))
        }
    }
}
