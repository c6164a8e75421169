//! Suspends the credentials in a store that was restored from a copy, because the copy does not know of later revocations.
//!
//! Parties and services keep their keys. An aggregator's jobs are suspended in the same commit. If its
//! authorities then prove that it has only moved, its tokens and jobs return without a review.

use std::collections::BTreeSet;

use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::caller::Subject;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{PendingExchange, is_declared_restored, skip_lost_positions};
use quorate_runtime::invitations::ServiceKind;
use quorate_runtime::store::{AuditRecord, Batch, NewStoreLocation, Store, StoreError};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{AccessGuard, Invitations, Principal, SECRET, oidc, tokens};
use crate::http::problem::Answer;
use crate::records::{ROUNDS_JOB, SUSPENDED_JOB, VERTICAL_JOB};

/// The operator's next step while tokens are suspended.
pub(super) const REMEDY: &str = "review `quorate token list --store DIR`, run `quorate token keep NAME... --store DIR` for the \
    tokens that were not revoked after the copy was made, and revoke the others";

/// Records the store's location. If the store was restored, the same commit suspends all tokens, ends unused invitations,
/// revokes the tokens of the login provider, and erases the secrets of the operator and of console sessions.
pub(super) async fn suspend_credentials(
    store: &Store,
    kind: ServiceKind,
    service: &Name,
) -> anyhow::Result<()> {
    while let Some(location) = store.check_location().await? {
        record_location(store, location, kind, service).await?;
        // On a shared store, another process may have been first, and may have known less than this one.
        if !store.is_shared() {
            break;
        }
    }
    Ok(())
}

async fn record_location(
    store: &Store,
    location: NewStoreLocation,
    kind: ServiceKind,
    service: &Name,
) -> anyhow::Result<()> {
    let mut batch = location.record;
    if location.is_restored {
        let (suspend, tokens) = tokens::suspend_all(store).await?;
        let ended = Invitations::end_all(store).await;
        let (end, invited) = ended.map_err(|problem| anyhow::anyhow!("{}", problem.detail()))?;
        batch = batch.and(suspend).and(end).and(oidc::revoke_all_logins());
        batch = batch.del_records(SECRET, "").fact(AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor: service.to_string(),
            predicate: "store.restored".to_owned(),
            body: json!({ "suspended_tokens": tokens, "ended_invitations": invited }),
        });
        tracing::warn!(
            suspended_tokens = tokens.len(),
            ended_invitations = invited.len(),
            "the store was restored or copied, so it may lack later revocations; {REMEDY}"
        );
        if kind == ServiceKind::Authority {
            tracing::warn!(
                "if this copy is older than the authority's last run, it could release a second key for a round; then stop \
                 the authority and run `quorate authority recover --store DIR`"
            );
        } else {
            batch = batch.and(suspend_jobs(store).await?);
            tracing::warn!(
                "the store may also lack later cancellations; `quorate doctor` lists the jobs that wait for `quorate store resume`"
            );
        }
    }
    match store.commit(batch).await {
        // Another process on a shared store was first.
        Err(StoreError::Exists { .. }) => Ok(()),
        done => Ok(done?),
    }
}

/// The tokens and jobs that only the latest change of location has suspended.
#[derive(Serialize, Deserialize)]
struct MoveSuspensions {
    tokens: Vec<Name>,
    jobs: Vec<String>,
}

/// Returns the writes that suspend all jobs, and that let the authorities decide about a possible move.
async fn suspend_jobs(store: &Store) -> anyhow::Result<Batch> {
    let earlier = BTreeSet::from_iter(store.list_keys(SUSPENDED_JOB, "").await?);
    let mut jobs = store.list_machines(ROUNDS_JOB).await?;
    jobs.extend(store.list_machines(VERTICAL_JOB).await?);
    jobs.retain(|job| !earlier.contains(job));
    let suspend = |batch: Batch, job: &String| batch.put_record(SUSPENDED_JOB, job, Vec::new());
    let batch = jobs.iter().fold(Batch::new(), suspend);
    if store.is_shared() || is_declared_restored(store).await? {
        // A copy that announced a position of the original would make the original behind.
        return Ok(batch.and(skip_lost_positions()).and(PendingExchange::Announcement.end()));
    }
    let valid = tokens::load(store).await?.into_values().filter(|token| !token.is_suspended);
    let tokens = valid.map(|token| token.name).collect();
    Ok(batch.and(PendingExchange::Move.begin(encode(&MoveSuspensions { tokens, jobs }))))
}

impl AccessGuard {
    /// Ends the suspensions of a pending move. Every authority must have returned a position that the
    /// store contains.
    pub async fn confirm_move(&self) -> Answer<()> {
        let Some(record) = PendingExchange::Move.read(&self.store).await? else { return Ok(()) };
        let MoveSuspensions { tokens, jobs } = decode_own(&record)?;
        let by = Principal::Peer(Subject::Aggregator);
        for name in tokens {
            match self.keep_token(name.as_str(), &by).await {
                // The operator has revoked it meanwhile.
                Err(problem) if problem.code() == "NOT_FOUND" => {}
                done => done?,
            }
        }
        let resume = |batch: Batch, job: &String| batch.del_record(SUSPENDED_JOB, job);
        self.store.commit(jobs.iter().fold(PendingExchange::Move.end(), resume)).await?;
        tracing::info!(
            "the store has all positions of the authorities, so this move needs no review"
        );
        Ok(())
    }
}
