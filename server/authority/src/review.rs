//! Implements the review after a recovery. A backup lacks all later sums, removals of parties and replacements of keys, so
//! the authority rejects the jobs that depend on them until its operator has decided.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use axum::extract::State;
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::{Manifest, RosterEntry};
use quorate_protocols::policy::companions::CompanionHistory;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::Directory as _;
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::api::{Finding, ListedParty};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::joining::{Inheritance, KnownJobs};
use quorate_runtime::store::{AuditRecord, Batch, Store, StoreError};
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::companions::{self, DifferencingGuard};
use super::losses::{HistoryGap, KnownLosses, LossSource};
use super::members::Members;
use super::records::{HISTORY_INCOMPLETE, INVITED_AGGREGATOR, NAME, SUCCESSOR, TENANT};
use super::{Authority, SharedAuthority, epochs, known_jobs, recovery};

const REMEDY: &str = "stop the authority and run `quorate authority review --store DIR`";

/// The state with which one authority helps another one after a recovery.
#[derive(Serialize, Deserialize)]
pub(crate) struct AuthorityHistory {
    name: Name,
    tenant: Name,
    /// The current keys of the parties that are not removed.
    parties: Vec<RosterEntry>,
    aggregator: Option<VerifyKey>,
    sums: CompanionHistory,
}

/// An operator's decisions in a review.
#[derive(Default)]
pub(crate) struct ReviewDecisions {
    /// Other authorities to compare with.
    pub others: Vec<AuthorityHistory>,
    /// The parties of those authorities, with their organisations.
    pub(crate) listed: Vec<ListedParty>,
    /// The jobs that those authorities know.
    pub(crate) jobs: KnownJobs,
    /// The sums that they lack.
    pub(crate) losses: Vec<LossSource>,
    /// Whose jobs they know, by time. Empty unless their budgets are taken over, too.
    pub(crate) inheritance: Inheritance,
    /// Parties that were removed, or whose keys have changed.
    pub remove: Vec<Name>,
    /// Whether the keys of all other parties are still valid.
    pub(crate) keeps_parties: bool,
    /// Whether the history may stay incomplete.
    pub(crate) accepts_forgotten_sums: bool,
    /// Parties that the sums of the other authorities may leave without companions.
    pub(crate) accept_exposed: Vec<Name>,
}

/// The result of a review.
pub(crate) struct ReviewOutcome {
    /// The parties that this review has removed.
    pub removed: Vec<Name>,
    /// Whether this review has removed the aggregator.
    pub(crate) is_aggregator_removed: bool,
    /// The aggregator's key, if no other authority has confirmed it.
    pub(crate) unchecked_aggregator: Option<VerifyKey>,
    /// The parties that still need a decision.
    pub(crate) unconfirmed: Vec<RosterEntry>,
    /// Why the history still needs a decision.
    pub(crate) shortfall: Option<&'static str>,
    /// Whether an operator has accepted a loss of sums, now or earlier.
    pub(crate) may_lack_sums: bool,
}

pub(super) async fn is_history_incomplete(store: &Store) -> Result<bool, StoreError> {
    Ok(store.get_record(HISTORY_INCOMPLETE, "").await?.is_some())
}

/// Returns what the authority has taken over, if it succeeds another.
pub(crate) async fn load_inheritance(store: &Store) -> anyhow::Result<Option<Inheritance>> {
    let record = store.get_record(NAME, SUCCESSOR).await?;
    Ok(record.map(|record| decode_own(&record)).transpose()?)
}

/// Fails unless `--as-at` names another authority of this store's tenant.
pub(crate) async fn check_source(store: &Store, name: &Name, tenant: &Name) -> anyhow::Result<()> {
    let is_same_tenant =
        store.get_record(NAME, TENANT).await?.is_none_or(|own| own == tenant.as_str().as_bytes());
    ensure!(
        recovery::name_of(store).await?.as_ref() != Some(name) && is_same_tenant,
        "--as-at names authority {name} of tenant {tenant}; it must name another authority of the same tenant"
    );
    Ok(())
}

/// Applies an operator's decisions to the store of a stopped authority, in one commit.
pub(crate) async fn review(
    store: &Store,
    decisions: &ReviewDecisions,
) -> anyhow::Result<ReviewOutcome> {
    let ReviewDecisions {
        others,
        listed,
        jobs,
        losses: sources,
        inheritance,
        remove,
        keeps_parties,
        accepts_forgotten_sums,
        accept_exposed,
    } = decisions;
    let name = recovery::name_of(store).await?.context("this is not an authority's store")?;
    for other in others {
        check_source(store, &other.name, &other.tenant).await?;
    }
    let members = Members::load(store, 0).await?;
    for party in remove {
        ensure!(
            members.keys_of(party).is_some(),
            "no party {party} is enrolled here, so nothing was changed; correct --remove"
        );
    }
    let gap = HistoryGap::load(store).await?;
    let (mut batch, mut kept, mut removed) = (Batch::new(), Vec::new(), Vec::new());
    let mut unconfirmed = Vec::new();
    for entry in members.names().filter_map(|party| members.keys_of(party)) {
        let (party, is_open) = (&entry.party, members.is_unconfirmed(&entry.party));
        // Newer keys are not taken over, because a dishonest authority could then speak for the party here.
        let doubter = others.iter().find(|other| !other.parties.contains(entry));
        if is_open && doubter.is_some() || remove.contains(party) {
            batch = members.put_review(batch, party, false);
            removed.push(party.clone());
        } else if is_open && (*keeps_parties || !others.is_empty()) {
            batch = members.put_review(batch, party, true);
            kept.push(party.clone());
        } else if is_open {
            unconfirmed.push(entry.clone());
        } else if let Some(other) = doubter.filter(|_| members.unconfirmed().next().is_none()) {
            bail!(
                "nothing was changed, because {party} is confirmed here, but {} does not accept its keys; add --remove {party}",
                other.name
            );
        }
    }
    batch = listed.iter().fold(batch, |batch, party| members.put_expected(batch, party));
    let mut aggregators = others.iter().filter_map(|other| other.aggregator);
    let is_aggregator_removed =
        members.aggregator.is_some_and(|own| aggregators.any(|theirs| theirs != own));
    if is_aggregator_removed {
        batch = batch.del_record(INVITED_AGGREGATOR, "");
    }
    let mut losses = KnownLosses::load(store).await?;
    // The parties can know of lost jobs that the gap does not show, so an acceptance counts even without a shortfall.
    let is_accepted = gap.is_some() && *accepts_forgotten_sums;
    let shortfall = gap.filter(|_| !is_accepted).and_then(|gap| gap.find_shortfall(&name, sources));
    if is_accepted || !others.is_empty() {
        let own = DifferencingGuard::open(store).await?.ledger();
        let mut sums = CompanionHistory::clone(&own);
        others.iter().for_each(|other| sums.merge(&other.sums));
        let exposed = own.find_exposed(&sums, |party| members.organisation(party));
        let exposed = exposed.iter().map(|data| &data.party);
        let names: BTreeSet<&str> =
            exposed.filter(|party| !accept_exposed.contains(party)).map(Name::as_str).collect();
        ensure!(
            names.is_empty(),
            "nothing was changed, because the history from --as-at leaves these parties without companions, so later sums \
             could reveal their figures: {}; ask each owner whether it agreed to be seen alone, and if so add \
             --accept-exposed NAME; otherwise the other authority may be dishonest, so do not use its history",
            Vec::from_iter(names).join(", ")
        );
        if is_accepted {
            sums.withdraw_consents();
        }
        batch = batch.and(companions::write(&sums));
        // Without a gap, the budgets do not follow, so the authority must not claim to know the others' jobs.
        if let Some(gap) = gap {
            losses.import(store, sources).await?;
            if is_accepted {
                losses.accept(&gap, &name, epochs::first(store).await?);
            }
            let is_waived = is_accepted && gap.is_succession;
            batch = batch
                .and(losses.write())
                .and(known_jobs::inherit(store, jobs, is_waived).await?)
                .and(update_inheritance(store, inheritance, is_accepted).await?)
                .and(companions::write_review_time(now_ms()));
            batch = match shortfall {
                Some(_) => batch.and(gap.write()),
                None => batch.del_record(HISTORY_INCOMPLETE, ""),
            };
            if shortfall.is_none() && !is_accepted && recovery::accounts_closed(store).await? {
                batch = batch.and(gap.leave_to_accounts());
            }
        }
    }
    if !batch.is_empty() {
        let compared: Vec<&Name> = others.iter().map(|other| &other.name).collect();
        let body = json!({
            "compared_with": compared, "kept": kept, "removed": removed,
            "aggregator_removed": is_aggregator_removed, "forgotten_sums_accepted": is_accepted,
            "exposed_accepted": accept_exposed,
        });
        let event = AuditRecord { body, ..recovery::fact(&name, "recovery.reviewed", 0) };
        store.commit(batch.fact(event)).await?;
    }
    let unchecked_aggregator =
        members.aggregator.filter(|_| others.iter().all(|other| other.aggregator.is_none()));
    Ok(ReviewOutcome {
        removed,
        unchecked_aggregator,
        is_aggregator_removed,
        unconfirmed,
        shortfall,
        may_lack_sums: losses.may_lack_sums(),
    })
}

/// Returns the write that updates a successor's times. Parties that retired an authority with version 0.7.0 go by them.
async fn update_inheritance(
    store: &Store,
    imported: &Inheritance,
    is_waived: bool,
) -> anyhow::Result<Batch> {
    let Some(mut known) = load_inheritance(store).await? else { return Ok(Batch::new()) };
    known.merge(imported);
    if is_waived {
        known.waived_ms = now_ms();
    }
    Ok(Batch::new().put_record(NAME, SUCCESSOR, encode(&known)))
}

impl Authority {
    /// Rejects a job that depends on something that the backup may lack.
    pub(super) fn check_reviewed(&self, manifest: &Manifest) -> Result<(), Rejection> {
        let (name, members) = (&self.config.name, self.parties());
        if self.is_history_incomplete && manifest.needs_companions() {
            let why = format!(
                "authority {name} was recovered or succeeds another, and lacks earlier sums, so this job could expose a party; its \
                 operator must {REMEDY}"
            );
            return Err(Rejection::new(Code::NoCompanions, why));
        }
        // An authority with older keys rejects outdated keys of parties. If it was recovered as well, it applies this rule
        // itself, so two recovered authorities never rely on each other.
        let has_older_authority = manifest
            .authorities
            .iter()
            .any(|key| key.name != *name && key.epoch < members.first_epoch);
        if members.unconfirmed().next().is_some() && !has_older_authority {
            return Err(self.reject_unconfirmed());
        }
        Ok(())
    }

    /// Returns the rejection of a request that relies on keys from the backup.
    pub(super) fn reject_unconfirmed(&self) -> Rejection {
        let why = format!(
            "authority {} was recovered and may list keys of parties that are no longer valid; its operator must {REMEDY}",
            self.config.name
        );
        Rejection::new(Code::WrongState, why)
    }

    /// Returns a finding for each decision that is still open.
    pub(super) fn review_findings(&self) -> Vec<Finding> {
        let members = self.parties();
        let names: Vec<&str> = members.unconfirmed().map(Name::as_str).collect();
        let parties = (!names.is_empty()).then(|| {
            let what = format!(
                "these parties may have been removed, or their keys replaced, after the backup: {}",
                names.join(", ")
            );
            Finding::problem("PARTIES_UNCONFIRMED", &what, REMEDY)
        });
        let history = self.is_history_incomplete.then(|| {
            let what = "the sums since the backup, or before the succession, are unknown, so jobs over tables are rejected";
            Finding::problem("HISTORY_INCOMPLETE", what, REMEDY)
        });
        parties.into_iter().chain(history).collect()
    }
}

/// `GET /v1/history`: returns the parties and the history of sums, for another authority that was recovered.
pub(super) async fn history(State(authority): State<SharedAuthority>) -> Answer {
    let (members, config) = (authority.parties(), &authority.config);
    if authority.is_history_incomplete || members.unconfirmed().next().is_some() {
        let why = format!(
            "authority {} was recovered too, and its own review is not complete; its operator must {REMEDY}. If every \
             authority was recovered, one of them omits --as-at and accepts the loss",
            config.name
        );
        return Err(Rejection::new(Code::WrongState, why).into());
    }
    routes::packed(&AuthorityHistory {
        name: config.name.clone(),
        tenant: config.tenant.clone(),
        parties: members.names().filter_map(|party| members.enrolled(party)).collect(),
        aggregator: members.aggregator,
        sums: CompanionHistory::clone(&authority.companions.ledger()),
    })
}

#[cfg(test)]
mod tests {
    use quorate_protocols::policy::companions::{Consent, DataSet, Tables};
    use quorate_runtime::internal::LossReport;

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn data_set(bank: u32) -> DataSet {
        DataSet { party: name(&format!("bank-{bank}")), id: [0; 16] }
    }

    /// Returns a history with one sum over the first `count` banks.
    fn sum_of(count: u32) -> CompanionHistory {
        let tables: Tables = (1..=count).map(|bank| (data_set(bank), 0)).collect();
        let mut sums = CompanionHistory::default();
        sums.open(&tables);
        sums
    }

    /// Returns the store of a recovered authority that knows a sum over five banks.
    async fn open_recovered() -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        DifferencingGuard::open(&store).await.unwrap();
        let batch = companions::write(&sum_of(5))
            .put_record(NAME, "", b"auth-1".to_vec())
            .and(HistoryGap::OF_SUCCESSOR.write());
        store.commit(batch).await.unwrap();
        (dir, store)
    }

    fn compare_with(sums: CompanionHistory) -> ReviewDecisions {
        let (tenant, parties) = (name("default"), Vec::new());
        let other =
            AuthorityHistory { name: name("auth-2"), tenant, parties, aggregator: None, sums };
        let source = LossSource { name: name("auth-2"), report: LossReport::default() };
        ReviewDecisions { others: vec![other], losses: vec![source], ..ReviewDecisions::default() }
    }

    #[tokio::test]
    async fn a_review_exposes_only_parties_that_the_operator_names() {
        let (_dir, store) = open_recovered().await;
        let mut decisions = compare_with(sum_of(3));
        decisions.accept_exposed.push(name("bank-4"));
        let error = review(&store, &decisions).await.err().unwrap().to_string();
        assert!(error.contains("figures: bank-5;"), "{error}");
        assert!(is_history_incomplete(&store).await.unwrap());
        assert_eq!(*DifferencingGuard::open(&store).await.unwrap().ledger(), sum_of(5));
        decisions.accept_exposed.push(name("bank-5"));
        assert_eq!(review(&store, &decisions).await.unwrap().shortfall, None);
        assert!(!is_history_incomplete(&store).await.unwrap());
    }

    #[tokio::test]
    async fn a_second_review_does_not_overlook_a_removal() {
        let (_dir, store) = open_recovered().await;
        let keys = quorate_runtime::identity::StoredIdentity::generate(0).identity;
        let entry = RosterEntry {
            party: name("bank-1"),
            epoch: 0,
            verify: keys.verify_key(),
            exchange: keys.exchange_key(),
        };
        let record = quorate_protocols::wire::encode(&entry);
        store
            .commit(Batch::new().put_record(crate::records::PARTY, "bank-1", record))
            .await
            .unwrap();
        let mut decisions = compare_with(sum_of(5));
        let error = review(&store, &decisions).await.err().unwrap().to_string();
        assert!(error.ends_with("--remove bank-1"), "{error}");
        decisions.remove.push(name("bank-1"));
        assert_eq!(review(&store, &decisions).await.unwrap().removed, decisions.remove);
    }

    #[tokio::test]
    async fn a_review_learns_the_organisation_of_a_later_party_without_admitting_it() {
        let ((_dir, store), mut decisions) = (open_recovered().await, compare_with(sum_of(5)));
        let (party, organisation, verify) =
            (name("branch"), name("bank-1"), VerifyKey([0; 32]).into());
        decisions.listed.push(ListedParty {
            party,
            organisation,
            epoch: 0,
            verify,
            enrolled_ms: None,
            removed: false,
        });
        review(&store, &decisions).await.unwrap();
        let members = Members::load(&store, 0).await.unwrap();
        assert_eq!(
            (members.organisation(&name("branch")), members.names().count()),
            (name("bank-1"), 0)
        );
    }

    #[tokio::test]
    async fn a_consent_from_before_the_review_cannot_be_replayed() {
        let forgetting =
            ReviewDecisions { accepts_forgotten_sums: true, ..ReviewDecisions::default() };
        for decisions in [forgetting, compare_with(sum_of(5))] {
            let (_dir, store) = open_recovered().await;
            let (tenant, at_ms) = (name("default"), now_ms() - 1000);
            let old = Consent { tenant, data: data_set(5), seen_alone: true, at_ms };
            review(&store, &decisions).await.unwrap();
            let guard = DifferencingGuard::open(&store).await.unwrap();
            assert_eq!(guard.check_fresh(&old).unwrap_err().code, Code::WrongState);
            assert!(guard.check_fresh(&Consent { seen_alone: false, ..old.clone() }).is_ok());
            assert!(guard.check_fresh(&Consent { at_ms: now_ms() + 1000, ..old }).is_ok());
        }
    }
}
