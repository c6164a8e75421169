//! `GET /v1/jobs/{job}/tag-keys/{party}`: this authority's share of the key with which parties
//! [verify totals](quorate_protocols::round::totals). Only that party can decrypt the answer.
//!
//! # Security
//! The share also says whether the job requires tags, so that the aggregator cannot pass a job off as one of an early release,
//! whose stored results have none.

use axum::extract::{Path, State};
use quorate_crypto::merkle::Hash;
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::totals::TagKeyShare;
use quorate_protocols::wire::{Name, decode_own};
use quorate_runtime::store::Batch;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::{Authority, SharedAuthority};
use crate::records::TAGGED_JOB;

/// Returns the write that goes with the approval of a new job.
pub(super) fn require_tags(job: &Hash) -> Batch {
    Batch::new().put_record(TAGGED_JOB, &job.to_string(), Vec::new())
}

/// Returns whether every round of a job with this `record` has a tag.
fn has_only_tags(authority: &Authority, record: &[u8]) -> Result<bool, Rejection> {
    if record.is_empty() {
        return Ok(true);
    }
    // Up to 0.9.0, a party that was upgraded or removed during the job may have left untagged rounds.
    let upgraded: Vec<Name> = decode_own(record)?;
    let parties = authority.parties();
    let mut classical = parties.list_classical(authority.driver.epoch());
    Ok(classical.all(|(party, is_over)| is_over && upgraded.contains(party)))
}

pub(crate) async fn share(
    State(authority): State<SharedAuthority>,
    Path((job, party)): Path<(String, String)>,
) -> Answer {
    let (job, party) = (routes::job_id(&job)?, routes::name(&party)?);
    let authority = authority.of(&job).await;
    let record = authority.driver.store().get_record(TAGGED_JOB, &job.to_string()).await?;
    let requires_tags = record.map_or(Ok(false), |record| has_only_tags(&authority, &record))?;
    let (parties, me) = (authority.parties(), &authority.config.name);
    let issue = |machine: &AuthorityJob| {
        check_own_keys(parties.first_epoch, machine.manifest(), me)?;
        let own = (me, authority.driver.identity());
        TagKeyShare::issue(machine.manifest(), own, &*parties, &party, requires_tags)
    };
    routes::packed(&authority.driver.read(&job, issue).await??)
}
