//! Keeps which sums an authority may lack, and which losses an operator has accepted. Serves `GET /v1/authority/losses`.
//!
//! A recovery or a succession opens a [`HistoryGap`]. It closes when another authority knows its sums, or when the operator
//! accepts their loss.
//!
//! # Security
//! An acceptance is about the jobs before it. Parties check that, so it excuses no later loss.

use axum::extract::State;
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{AcceptedLoss, LossReport, LossScope};
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use serde::{Deserialize, Serialize};

use super::members::Members;
use super::records::{
    ACCOUNTS_GAP, CLOSED_ACCOUNTS, HISTORY_INCOMPLETE, LOSSES, UPGRADED_AGGREGATOR,
};
use super::review::load_inheritance;
use super::{SharedAuthority, epochs, recovery};

/// Whether jobs that only this authority knew may have opened sums after a backup. Version 0.8.0 gave its threshold and
/// payments jobs to the first authority alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum LoneJobs {
    None,
    /// The authority or the aggregator ran an earlier version at the time of the backup.
    IfFirst,
    /// Such a job was running.
    Running,
}

/// The sums that the history may lack, until the operator has decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HistoryGap {
    /// The time of the backup, if the authority was restored.
    pub(crate) backup_ms: Option<u64>,
    pub(crate) lone_jobs: LoneJobs,
    /// Whether it also lacks the jobs of a predecessor.
    pub(crate) is_succession: bool,
}

/// Another authority of the deployment, with its losses by this authority's clock.
pub(crate) struct LossSource {
    pub(crate) name: Name,
    pub(crate) report: LossReport,
}

impl HistoryGap {
    /// The gap of a successor that was never restored.
    pub(crate) const OF_SUCCESSOR: Self =
        Self { backup_ms: None, lone_jobs: LoneJobs::None, is_succession: true };

    pub(crate) async fn load(store: &Store) -> anyhow::Result<Option<Self>> {
        let Some(record) = store.get_record(HISTORY_INCOMPLETE, "").await? else { return Ok(None) };
        if !record.is_empty() {
            return Ok(Some(decode_own(&record)?));
        }
        // Earlier versions left the record empty.
        let is_succession = load_inheritance(store).await?.is_some();
        if is_succession && epochs::first(store).await? == 0 {
            return Ok(Some(Self::OF_SUCCESSOR));
        }
        // The backup is at least as new as its parties.
        let newest_ms = list_enrolment_times(store).await?.into_iter().max().unwrap_or(0);
        Ok(Some(Self { backup_ms: Some(newest_ms), lone_jobs: LoneJobs::IfFirst, is_succession }))
    }

    pub(crate) fn write(self) -> Batch {
        Batch::new().put_record(HISTORY_INCOMPLETE, "", encode(&self))
    }

    /// Returns the write that keeps the gap for the accounts, which are opened separately and perhaps from other sources.
    pub(crate) fn leave_to_accounts(self) -> Batch {
        Batch::new().put_record(CLOSED_ACCOUNTS, ACCOUNTS_GAP, encode(&self))
    }

    /// Returns the gap in the closed accounts, unless the operator has accepted its loss.
    pub(crate) async fn load_of_accounts(store: &Store) -> anyhow::Result<Option<Self>> {
        match store.get_record(CLOSED_ACCOUNTS, ACCOUNTS_GAP).await? {
            Some(record) => Ok(Some(decode_own(&record)?)),
            None => Self::load(store).await,
        }
    }

    /// Returns why the `sources` do not fill the gap of the authority `me`.
    pub(crate) fn find_shortfall(&self, me: &Name, sources: &[LossSource]) -> Option<&'static str> {
        let is_first = sources.iter().all(|source| source.name > *me);
        let reaches_back =
            |backup_ms| sources.iter().any(|source| source.report.knows_since_ms <= backup_ms);
        match self.lone_jobs {
            _ if sources.is_empty() => Some("no other authority has supplied the missing sums"),
            LoneJobs::IfFirst if is_first => Some(
                "the backup is from before the upgrade to 0.9.0, when only this authority knew the threshold and payments jobs",
            ),
            LoneJobs::Running => {
                Some("a job that only this authority knew was running at the time of the backup")
            }
            _ if self.backup_ms.is_none_or(reaches_back) => None,
            _ => Some(
                "every authority of --as-at has joined, or has lost sums, after the time in the backup",
            ),
        }
    }
}

/// What is left of the gaps that have closed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct KnownLosses {
    /// The time from which the authority has every sum. `None` means since its first party enrolled.
    knows_since_ms: Option<u64>,
    /// As [`LossReport::unlisted_before_ms`].
    unlisted_before_ms: Option<u64>,
    accepted: Vec<AcceptedLoss>,
}

impl KnownLosses {
    pub(crate) async fn load(store: &Store) -> anyhow::Result<Self> {
        match store.get_record(LOSSES, "").await? {
            Some(record) => Ok(decode_own(&record)?),
            None => Self::reconstruct(store).await,
        }
    }

    /// Derives the losses of a store that only earlier versions have used.
    async fn reconstruct(store: &Store) -> anyhow::Result<Self> {
        let mut losses = Self::default();
        if store.get_record(HISTORY_INCOMPLETE, "").await?.is_some() {
            return Ok(losses);
        }
        let epoch = epochs::first(store).await?;
        if let Some(authority) = recovery::name_of(store).await?.filter(|_| epoch > 0) {
            // An epoch is the time of its keys, in whole seconds.
            let at_ms = (u64::from(epoch) + 1) * 1000;
            if has_only_compared(store).await? {
                losses.unlisted_before_ms = Some(at_ms);
            } else {
                let scope = LossScope::Restore { authority, epoch };
                losses.accepted.push(AcceptedLoss { id: at_ms, at_ms, scope });
            }
        }
        let Some(inheritance) = load_inheritance(store).await? else { return Ok(losses) };
        losses.knows_since_ms = Some(inheritance.waived_ms);
        if inheritance.waived_ms > 0 {
            let at_ms = inheritance.waived_ms;
            losses.accepted.push(AcceptedLoss { id: at_ms, at_ms, scope: LossScope::Succession });
        }
        if super::known_jobs::has_recovered_source(store).await? {
            let imported_ms = inheritance.sources.into_values().max();
            losses.unlisted_before_ms = losses.unlisted_before_ms.max(imported_ms);
        }
        Ok(losses)
    }

    /// Stores what [`Self::load`] has derived, so that it is not derived from a later state.
    pub(crate) async fn fix(store: &Store) -> anyhow::Result<()> {
        if store.get_record(LOSSES, "").await?.is_none() {
            store.commit(Self::reconstruct(store).await?.write()).await?;
        }
        Ok(())
    }

    /// As [`Self::load`], with a start that no longer depends on the audit log.
    pub(crate) async fn load_for_backup(store: &Store) -> anyhow::Result<Self> {
        let losses = Self::load(store).await?;
        Ok(Self { knows_since_ms: losses.find_start(store).await?, ..losses })
    }

    pub(crate) fn write(&self) -> Batch {
        Batch::new().put_record(LOSSES, "", encode(self))
    }

    /// Returns the time from which the authority has every sum, unless it has had no party yet.
    async fn find_start(&self, store: &Store) -> anyhow::Result<Option<u64>> {
        if self.knows_since_ms.is_some() {
            return Ok(self.knows_since_ms);
        }
        // A rotation renews a party's time of enrolment, and a recovery restarts the log.
        let logged_ms = store.fact_ms("", "party.enrolled").await?;
        Ok(list_enrolment_times(store).await?.into_iter().chain(logged_ms).min())
    }

    /// Takes over the losses of the `sources`, whose histories the authority has imported.
    pub(crate) async fn import(
        &mut self,
        store: &Store,
        sources: &[LossSource],
    ) -> anyhow::Result<()> {
        let starts = sources.iter().map(|source| source.report.knows_since_ms);
        self.knows_since_ms = starts.chain(self.find_start(store).await?).min();
        let unlisted = sources.iter().filter_map(|source| source.report.unlisted_before_ms);
        self.unlisted_before_ms = self.unlisted_before_ms.max(unlisted.max());
        for loss in sources.iter().flat_map(|source| &source.report.accepted) {
            if !self.accepted.iter().any(|known| known.id == loss.id && known.scope == loss.scope) {
                self.accepted.push(loss.clone());
            }
        }
        Ok(())
    }

    /// Records that the operator accepts the loss of what is in a `gap`. `epoch` is that of the newest recovery.
    pub(crate) fn accept(&mut self, gap: &HistoryGap, me: &Name, epoch: u32) {
        let at_ms = now_ms();
        let scope = match gap.is_succession {
            true => LossScope::Succession,
            false => LossScope::Restore { authority: me.clone(), epoch },
        };
        self.accepted.push(AcceptedLoss { id: at_ms, at_ms, scope });
        self.knows_since_ms = Some(at_ms);
    }

    /// Returns whether the history may lack sums, because an operator has accepted their loss.
    pub(crate) fn may_lack_sums(&self) -> bool {
        !self.accepted.is_empty()
    }
}

/// Returns whether this store has served an aggregator that names all authorities in every job. An old backup has not.
pub(crate) async fn is_aggregator_upgraded(store: &Store) -> Result<bool, StoreError> {
    Ok(store.get_record(LOSSES, UPGRADED_AGGREGATOR).await?.is_some())
}

/// Notes that the aggregator names all authorities in every job, as every one with this wire version does.
pub(super) async fn note_aggregator(store: &Store) -> Result<(), StoreError> {
    if is_aggregator_upgraded(store).await? {
        return Ok(());
    }
    store.commit(Batch::new().put_record(LOSSES, UPGRADED_AGGREGATOR, Vec::new())).await
}

/// Returns whether the review of the last recovery took the sums from another authority, and nobody accepted a loss.
async fn has_only_compared(store: &Store) -> anyhow::Result<bool> {
    const PAGE: u32 = 10_000;
    let mut has_compared = false;
    let mut after = 0;
    while let page @ [.., newest] = store.job_facts_since("", after, PAGE).await?.as_slice() {
        after = newest.seq;
        for review in page.iter().filter(|entry| entry.fact.predicate == "recovery.reviewed") {
            if review.fact.body["forgotten_sums_accepted"] == true {
                return Ok(false);
            }
            has_compared |= !review.fact.body["compared_with"][0].is_null();
        }
    }
    Ok(has_compared)
}

/// Returns when each party last enrolled keys. The first format kept no time, so its parties have 0.
async fn list_enrolment_times(store: &Store) -> anyhow::Result<Vec<u64>> {
    let parties = Members::load(store, 0).await?.listed();
    Ok(parties.iter().map(|party| party.enrolled_ms.unwrap_or(0)).collect())
}

pub(super) async fn report(State(authority): State<SharedAuthority>) -> Answer {
    let store = authority.driver.store();
    let losses = KnownLosses::load(store).await.map_err(|error| Problem::internal(&error))?;
    let start = losses.find_start(store).await.map_err(|error| Problem::internal(&error))?;
    let now_ms = now_ms();
    routes::packed(&LossReport {
        now_ms,
        is_closed: authority.is_history_incomplete,
        knows_since_ms: start.unwrap_or(now_ms),
        unlisted_before_ms: losses.unlisted_before_ms,
        accepted: losses.accepted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_closes_only_if_a_source_can_know_all_its_sums() {
        let name = |text: &str| Name::new(text).unwrap();
        let is_filled = |lone_jobs, sources: &[(&str, u64)]| {
            let gap = HistoryGap { backup_ms: Some(100), lone_jobs, is_succession: false };
            let describe = |(source, knows_since_ms): &(&str, u64)| LossSource {
                name: name(source),
                report: LossReport { knows_since_ms: *knows_since_ms, ..LossReport::default() },
            };
            let sources = Vec::from_iter(sources.iter().map(describe));
            gap.find_shortfall(&name("auth-2"), &sources).is_none()
        };
        assert!(is_filled(LoneJobs::None, &[("auth-3", 100)]));
        assert!(!is_filled(LoneJobs::None, &[]));
        assert!(!is_filled(LoneJobs::None, &[("auth-1", 101)]));
        assert!(is_filled(LoneJobs::None, &[("auth-1", 101), ("auth-3", 0)]));
        assert!(is_filled(LoneJobs::IfFirst, &[("auth-1", 0), ("auth-3", 0)]));
        assert!(!is_filled(LoneJobs::IfFirst, &[("auth-3", 0)]));
        assert!(!is_filled(LoneJobs::Running, &[("auth-1", 0)]));
    }
}
