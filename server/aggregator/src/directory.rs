//! Whom the aggregator knows: parties by the lists of its authorities, authorities by their pinned keys, and
//! the creators of jobs.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use quorate_client::api::{Finding, NewLine};
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::Name;
use quorate_runtime::caller::Subject;
use quorate_runtime::invitations::InvitationLine;
use quorate_runtime::store::Batch;
use quorate_service::access::{Principal, PrincipalDirectory, reject_removed};
use quorate_service::driver::{Failure, parse_hash};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;

use super::kinds::MachineKind;
use super::{Aggregator, SharedAggregator, jobs};
use crate::records::JOB_OWNER;

/// The write that says whose job this is.
pub(super) fn own(batch: Batch, job: &Hash, principal: &Principal) -> Batch {
    match principal {
        Principal::Holder { name, .. } => {
            batch.put_record(JOB_OWNER, &job.to_string(), name.as_bytes().into())
        }
        _ => batch,
    }
}

impl PrincipalDirectory for Aggregator {
    fn key<'a>(
        &'a self,
        subject: &'a Subject,
        again: bool,
    ) -> BoxFuture<'a, Result<Option<VerifyKey>, Problem>> {
        Box::pin(async move {
            Ok(match subject {
                Subject::Party(party) => {
                    let key = self.authorities.party(party, again).await?;
                    if key.is_none()
                        && let Some(authority) = self.authorities.find_remover(party)
                    {
                        return Err(reject_removed(party, &authority));
                    }
                    key
                }
                Subject::Authority(name) => self.authorities.key(name),
                Subject::Aggregator => None,
            })
        })
    }

    fn load_revocations(&self) -> BoxFuture<'_, Result<(), Problem>> {
        Box::pin(async { Ok(self.authorities.load_revocations().await?) })
    }

    fn owner<'a>(&'a self, job: &'a str) -> BoxFuture<'a, Result<Option<String>, Problem>> {
        Box::pin(async move {
            let owner = self.store().get_record(JOB_OWNER, job).await.map_err(Failure::from)?;
            Ok(owner.and_then(|owner| String::from_utf8(owner).ok()))
        })
    }

    fn is_unowned<'a>(&'a self, job: &'a str) -> BoxFuture<'a, Result<bool, Problem>> {
        Box::pin(async move {
            let Some(id) = parse_hash(job) else { return Ok(false) };
            match self.of(&id).await {
                Err(error) if error.is_unknown_job() => Ok(false),
                found => {
                    found?;
                    Ok(self.owner(job).await?.is_none())
                }
            }
        })
    }

    fn give_unowned<'a>(&'a self, token: &'a Name) -> BoxFuture<'a, Result<Batch, Problem>> {
        Box::pin(async move {
            let mut batch = Batch::new();
            for kind in MachineKind::ALL {
                for job in kind.list(self).await? {
                    let job = job.to_string();
                    if self.owner(&job).await?.is_none() {
                        batch = batch.put_record(JOB_OWNER, &job, token.as_str().into());
                    }
                }
            }
            Ok(batch)
        })
    }

    fn has_joined<'a>(
        &'a self,
        job: &'a str,
        party: &'a Name,
    ) -> BoxFuture<'a, Result<bool, Problem>> {
        Box::pin(async move {
            let Some(job) = parse_hash(job) else { return Ok(false) };
            match self.of(&job).await?.has_joined(self, &job, party).await {
                Err(Failure::Refused(_)) => Ok(false),
                joined => Ok(joined?),
            }
        })
    }

    fn findings(&self) -> BoxFuture<'_, Result<Vec<Finding>, Problem>> {
        Box::pin(async {
            let mut all = [self.authorities.findings().await, self.forgotten.findings()].concat();
            all.extend(self.find_suspended().await?);
            all.extend(self.find_shared_files().await?);
            all.extend(super::results::find_damaged(self.store()).await);
            Ok(all)
        })
    }

    fn measure(&self) -> BoxFuture<'_, Result<(), Problem>> {
        self.authorities.measure_clocks();
        Box::pin(async { Ok(jobs::measure(self).await?) })
    }
}

/// `POST /v1/invitations`: the line by which parties and authorities know this aggregator. It is no secret.
pub(super) async fn invite(
    State(aggregator): State<SharedAggregator>,
) -> Answer<(StatusCode, Json<Vec<NewLine>>)> {
    let guard = &aggregator.guard;
    let line = InvitationLine::Address(guard.describe_service().await).to_text().to_string();
    Ok((StatusCode::CREATED, Json(vec![NewLine { name: None, line }])))
}
