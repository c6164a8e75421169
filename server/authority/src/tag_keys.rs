//! `GET /v1/jobs/{job}/tag-keys/{party}`: this authority's share of the key with which parties
//! [verify totals](quorate_protocols::round::totals). Only that party can decrypt the answer.
//!
//! # Security
//! The share also says whether the job requires tags, so that the aggregator cannot claim that some role is too old for them. It
//! does if the aggregator had announced tags by the job's approval, and every party has had hybrid keys from then on.

use axum::extract::{Path, State};
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::job::Manifest;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::totals::{CAN_TAG, TagKeyShare};
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::store::Batch;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::{Authority, SharedAuthority};
use crate::records::{TAGGED_JOB, TAGGING_AGGREGATOR};

/// Returns the writes that go with the approval of a new job, whose request had this `query`.
pub(super) async fn note_job(
    authority: &Authority,
    manifest: &Manifest,
    query: Option<&str>,
) -> Answer<Batch> {
    let (store, aggregator) = (authority.driver.store(), hex::encode(manifest.aggregator.0));
    if query != Some(CAN_TAG) && store.get_record(TAGGING_AGGREGATOR, &aggregator).await?.is_none()
    {
        return Ok(Batch::new());
    }
    let parties = authority.parties();
    let classical = parties.list_classical(authority.driver.epoch());
    let upgraded: Vec<&Name> =
        classical.filter_map(|(party, is_over)| is_over.then_some(party)).collect();
    let batch = Batch::new().put_record(TAGGING_AGGREGATOR, &aggregator, Vec::new());
    Ok(batch.put_record(TAGGED_JOB, &manifest.hash().to_string(), encode(&upgraded)))
}

pub(crate) async fn share(
    State(authority): State<SharedAuthority>,
    Path((job, party)): Path<(String, String)>,
) -> Answer {
    let (job, party) = (routes::job_id(&job)?, routes::name(&party)?);
    let authority = authority.of(&job).await;
    let record = authority.driver.store().get_record(TAGGED_JOB, &job.to_string()).await?;
    let upgraded = record.as_deref().map(decode_own::<Vec<Name>>).transpose()?;
    let (parties, me) = (authority.parties(), &authority.config.name);
    // A party that was upgraded or removed during the job may have left untagged rounds, which late parties must accept.
    let requires_tags = upgraded.is_some_and(|upgraded| {
        let mut classical = parties.list_classical(authority.driver.epoch());
        classical.all(|(party, is_over)| is_over && upgraded.contains(party))
    });
    let issue = |machine: &AuthorityJob| {
        check_own_keys(parties.first_epoch, machine.manifest(), me)?;
        let own = (me, authority.driver.identity());
        TagKeyShare::issue(machine.manifest(), own, &*parties, &party, requires_tags)
    };
    routes::packed(&authority.driver.read(&job, issue).await??)
}
