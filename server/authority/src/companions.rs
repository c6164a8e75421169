//! The [differencing guard](quorate_protocols::policy::companions) over the sums of all jobs, and its routes.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, PoisonError, RwLock};

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::GivenDataSet;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::policy::companions::{
    CompanionHistory, Consent, DataSet, Tables, tables_of,
};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::{AuthorityJob, Directory};
use quorate_protocols::round::messages::Freeze;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::{Name, Signed, decode, decode_own, encode};
use quorate_runtime::store::{Batch, Store};
use quorate_service::driver::{Failure, parse_hash};
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::members::Members;
use super::records::{COMPANIONS, FREEZE};
use super::{JOB, SharedAuthority};

/// Key of the record with the jobs that are older than the guard.
const EARLIER: &str = "earlier-jobs";
/// Key of the record with the time of the last review after a recovery, in milliseconds since 1970.
const REVIEWED: &str = "reviewed-at";

/// The ledger of an authority, for all of its jobs.
pub(super) struct DifferencingGuard {
    store: Store,
    /// As last stored.
    ledger: RwLock<Arc<CompanionHistory>>,
    /// Held from the check of a sum until the ledger that includes the sum is stored.
    turn: tokio::sync::Mutex<()>,
    /// Jobs that were signed off before the guard began: they end by the rules of before.
    earlier: BTreeSet<Hash>,
    /// Time of the last review after a recovery, or 0. Withdrawals before that time may be missing.
    reviewed_ms: u64,
}

/// Who is enrolled, with what was opened over their tables.
pub(super) struct EnrolledMembers {
    members: Arc<Members>,
    companions: Option<CompanionHistory>,
}

impl Directory for EnrolledMembers {
    fn enrolled(&self, party: &Name) -> Option<RosterEntry> {
        self.members.enrolled(party)
    }

    fn organisation(&self, party: &Name) -> Name {
        self.members.organisation(party)
    }

    fn first_epoch(&self) -> u32 {
        self.members.first_epoch
    }

    fn was_hybrid(&self, party: &RosterEntry, own_epoch: u32) -> bool {
        self.members.was_hybrid(party, own_epoch)
    }

    fn companions(&self) -> Option<&CompanionHistory> {
        self.companions.as_ref()
    }
}

/// What a step does with a frozen set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SetStage {
    /// Promises it. It counts until the attempt is given up.
    Promised,
    /// Promises it and releases its key at once.
    Released,
}

impl DifferencingGuard {
    pub(super) async fn open(store: &Store) -> anyhow::Result<Self> {
        let (ledger, earlier) = match store.get_record(COMPANIONS, "").await? {
            Some(ledger) => {
                let earlier = store.get_record(COMPANIONS, EARLIER).await?.unwrap_or_default();
                (decode_own(&ledger)?, decode_own(&earlier)?)
            }
            None => begin(store).await?,
        };
        let reviewed = store.get_record(COMPANIONS, REVIEWED).await?;
        let reviewed_ms = reviewed.map(|record| decode_own::<u64>(&record)).transpose()?;
        Ok(Self {
            store: store.clone(),
            ledger: RwLock::new(Arc::new(ledger)),
            turn: tokio::sync::Mutex::default(),
            earlier,
            reviewed_ms: reviewed_ms.unwrap_or(0),
        })
    }

    /// Rejects a consent from before the review after a recovery, because its owner may have withdrawn it since.
    pub(super) fn check_fresh(&self, consent: &Consent) -> Result<(), Rejection> {
        if consent.seen_alone && consent.at_ms < self.reviewed_ms {
            let why = "the consent is dated before this authority's recovery was reviewed; check the party's clock, and run \
                       `quorate party agree` again";
            return Err(Rejection::new(Code::WrongState, why));
        }
        Ok(())
    }

    pub(super) fn ledger(&self) -> Arc<CompanionHistory> {
        Arc::clone(&self.ledger.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reads the ledger again: a step that changes it may have failed.
    async fn refresh(&self) -> Result<(), Failure> {
        let record = self.store.get_record(COMPANIONS, "").await?;
        if let Some(ledger) = record.and_then(|record| decode_own(&record).ok()) {
            *self.ledger.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(ledger);
        }
        Ok(())
    }
}

pub(super) fn write(ledger: &CompanionHistory) -> Batch {
    Batch::new().put_record(COMPANIONS, "", encode(ledger))
}

/// Returns the write that makes the authority reject consents dated before `at_ms`.
pub(super) fn write_review_time(at_ms: u64) -> Batch {
    Batch::new().put_record(COMPANIONS, REVIEWED, encode(&at_ms))
}

/// Begins the guard of a store, with the sums that its jobs have opened so far.
async fn begin(store: &Store) -> anyhow::Result<(CompanionHistory, BTreeSet<Hash>)> {
    let (mut jobs, mut released) = (BTreeSet::new(), BTreeMap::new());
    for id in store.list_machines(JOB).await? {
        let (Some(job), Some((_, state))) = (parse_hash(&id), store.load_machine(JOB, &id).await?)
        else {
            continue;
        };
        jobs.insert(job);
        // A state that cannot be read makes its own job fail, and no other.
        if let Ok(machine) = AuthorityJob::from_state(&state)
            && machine.manifest().needs_companions()
            && let Some(round) = machine.released_round()
        {
            released.insert(job, round);
        }
    }
    // Of several attempts of a round only the last one can be opened.
    let mut opened: BTreeMap<(Hash, u32), (u16, Tables)> = BTreeMap::new();
    for key in if released.is_empty() { Vec::new() } else { store.list_keys(FREEZE, "").await? } {
        let Some(record) = store.get_record(FREEZE, &key).await? else { continue };
        let freeze = decode::<Signed<Freeze>>(&record)?.peek()?;
        let fields = freeze.open.peek()?.fields;
        if released.get(&fields.manifest).is_none_or(|last| fields.round > *last) {
            continue;
        }
        let known = opened.entry((fields.manifest, fields.round)).or_default();
        if fields.attempt >= known.0 {
            *known = (fields.attempt, tables_of(&freeze)?.0);
        }
    }
    let mut ledger = CompanionHistory::default();
    opened.values().for_each(|(_, tables)| ledger.open(tables));
    let batch = write(&ledger).put_record(COMPANIONS, EARLIER, encode(&jobs));
    store.commit(batch).await?;
    Ok((ledger, jobs))
}

impl super::Authority {
    /// Runs a step that binds this authority to a frozen set, once the set singles out no party. `step` gets the directory to
    /// judge by, and the write that belongs to its own.
    pub(super) async fn guarded<T, F>(
        self: &SharedAuthority,
        job: Hash,
        freeze: &Signed<Freeze>,
        stage: SetStage,
        step: impl FnOnce(EnrolledMembers, Batch) -> F + Send + 'static,
    ) -> Result<T, Failure>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Failure>> + Send,
    {
        let members = self.parties();
        let needs = |machine: &AuthorityJob| machine.manifest().needs_companions();
        let tables = match self.driver.read(&job, needs).await? {
            true => Some(tables_of(&freeze.peek()?)?),
            false => None,
        };
        // Most sums are over the tables of earlier ones.
        let known = self.companions.ledger();
        let tables = tables.filter(|(tables, agreed)| !known.is_settled(tables, agreed));
        let (Some((tables, agreed)), round) = (tables, freeze.peek()?.open.peek()?.fields.round)
        else {
            return step(EnrolledMembers { members, companions: None }, Batch::new()).await;
        };
        let authority = SharedAuthority::clone(self);
        // A task of its own: the turn has to last until the step is stored, whether its caller waits or not.
        let task = quorate_runtime::ports::spawn(async move {
            let guard = &authority.companions;
            let _turn = guard.turn.lock().await;
            let ledger = guard.ledger();
            let mut next = CompanionHistory::clone(&ledger);
            next.hear(&tables, &agreed);
            match stage {
                SetStage::Promised => next.promise(job, round, tables),
                SetStage::Released => next.open(&tables),
            }
            let is_earlier = guard.earlier.contains(&job);
            let companions = (!is_earlier).then(|| CompanionHistory::clone(&ledger));
            let done = step(EnrolledMembers { members, companions }, write(&next)).await;
            guard.refresh().await?;
            done
        });
        task.await.map_err(|_| Failure::Interrupted)?
    }

    /// Runs a step that may decide about a promised set. `step` gets what the ledger becomes if the key of a round is released,
    /// and if its attempt is given up.
    pub(super) async fn deciding<T, F>(
        self: &SharedAuthority,
        job: Hash,
        step: impl FnOnce(Decision) -> F + Send + 'static,
    ) -> Result<T, Failure>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Failure>> + Send,
    {
        if !self.companions.ledger().has_promised(&job) {
            return step(Decision { job, ledger: None }).await;
        }
        self.deciding_in_turn(job, step).await
    }

    /// As [`Self::deciding`], after any promise that is being stored. An abort can overtake the answer to its promise, whose sum
    /// would then stay in the ledger for good.
    pub(super) async fn deciding_in_turn<T, F>(
        self: &SharedAuthority,
        job: Hash,
        step: impl FnOnce(Decision) -> F + Send + 'static,
    ) -> Result<T, Failure>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Failure>> + Send,
    {
        let authority = SharedAuthority::clone(self);
        let task = quorate_runtime::ports::spawn(async move {
            let guard = &authority.companions;
            let _turn = guard.turn.lock().await;
            let done = step(Decision { job, ledger: Some(guard.ledger()) }).await;
            guard.refresh().await?;
            done
        });
        task.await.map_err(|_| Failure::Interrupted)?
    }
}

/// What a step that decides about a promised set has to store.
pub(super) struct Decision {
    job: Hash,
    ledger: Option<Arc<CompanionHistory>>,
}

impl Decision {
    /// Returns the write that belongs to the step from `before` to `after`.
    pub(super) fn between(&self, before: &AuthorityJob, after: &AuthorityJob) -> Batch {
        let (Some(ledger), Some(round)) = (&self.ledger, before.promised_round()) else {
            return Batch::new();
        };
        if after.promised_round() == Some(round) {
            return Batch::new();
        }
        let mut ledger = CompanionHistory::clone(ledger);
        let is_changed = if after.released_round() == Some(round) {
            ledger.release(self.job, round)
        } else {
            ledger.abort(self.job, round)
        };
        if is_changed { write(&ledger) } else { Batch::new() }
    }
}

/// `GET /v1/parties/{party}/data-sets`: what a party that lost its store needs to continue.
pub(super) async fn data_sets(
    State(authority): State<SharedAuthority>,
    Path(party): Path<String>,
) -> Answer<Json<Vec<GivenDataSet>>> {
    let (party, ledger) = (routes::name(&party)?, authority.companions.ledger());
    let given = ledger.latest(&party).into_iter().map(|(id, version)| {
        let seen_alone = ledger.has_agreed(&DataSet { party: party.clone(), id });
        GivenDataSet { id: hex::encode(id), version, seen_alone }
    });
    Ok(Json(given.collect()))
}

/// `POST /v1/consents`: the decision of a data set's owner, signed by the party.
pub(super) async fn consent(
    State(authority): State<SharedAuthority>,
    body: Bytes,
) -> Answer<StatusCode> {
    let signed: Signed<Consent> = decode(&body)?;
    let party = signed.peek()?.data.party;
    let members = authority.parties();
    // A party that was removed may still decide about the figures that it gave.
    let entry = members.keys_of(&party).ok_or_else(|| {
        Rejection::new(Code::UnknownParty, format!("no party {party} is enrolled here"))
    })?;
    let consent = signed.verify(&entry.verify)?;
    if consent.tenant != authority.config.tenant {
        return Err(Rejection::new(Code::Malformed, "the consent is for another tenant").into());
    }
    // The keys may have been stolen and replaced after the backup.
    if consent.seen_alone && members.is_unconfirmed(&party) {
        if members.is_removed(&party) {
            let why = format!(
                "the keys of {party} are not valid since this authority was recovered; ask its operator for an invitation"
            );
            return Err(Rejection::new(Code::UnknownParty, why).into());
        }
        return Err(authority.reject_unconfirmed().into());
    }
    // Until the review, the ledger may lack the withdrawal of this consent.
    if consent.seen_alone && authority.is_history_incomplete {
        let why = "this authority was recovered and may lack withdrawals of consents; ask its operator to run `quorate authority \
                   review`, and then agree again";
        return Err(Rejection::new(Code::WrongState, why).into());
    }
    let guard = &authority.companions;
    guard.check_fresh(&consent)?;
    let _turn = guard.turn.lock().await;
    let mut ledger = CompanionHistory::clone(&guard.ledger());
    if ledger.decide(&consent) {
        let what = if consent.seen_alone { "consent.given" } else { "consent.withdrawn" };
        let audit_event = authority.fact(what, serde_json::json!({ "party": party }));
        authority.driver.store().commit(write(&ledger).fact(audit_event)).await?;
        guard.refresh().await?;
    }
    Ok(StatusCode::NO_CONTENT)
}
