//! Prepares the sums that the authorities compare with earlier ones: what this party says of its tables, and what they remember.

use std::sync::Arc;

use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma};
use quorate_protocols::job::Manifest;
use quorate_protocols::policy::companions::{Consent, DataSet};
use quorate_protocols::policy::{MOST_EPSILON, OWNER_DELTA};
use quorate_protocols::wire::{Name, Signed, encode};
use quorate_runtime::internal::find_restore_time;

use super::Policy;
use super::decision::DEFAULT_DATA_SET;
use super::table_memory::{
    ABANDONED, DataSetHistory, GIVEN, GivenTable, HISTORY, TABLES, TableMemory, VersionGuard,
    derive_data_set_id,
};
use crate::accountant::Accountant;
use crate::api::{GivenDataSet, MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::peers::Peers;
use crate::peers::authorities::meet_authorities;
use crate::peers::discovery::was_never_opened;
use crate::records::{MACHINE, load_job};
use crate::store::{Batch, Store};
use crate::transport::{Ask, CallError};

/// Returns the id of this party's data set.
async fn data_set_id(peers: &Peers, policy: &Policy) -> Result<[u8; 16], PartyError> {
    Ok(derive_data_set_id(&peers.store, &peers.name, policy.data_set.as_str()).await?)
}

/// Whether the authorities compare a job's tables with those of earlier sums. Jobs that this party joined with an earlier
/// version end by its rules.
pub(super) async fn is_guarded(store: &Store, manifest: &Manifest) -> Result<bool, PartyError> {
    let job = manifest.hash().to_string();
    if !manifest.needs_companions() {
        return Ok(false);
    }
    if store.has_machine(&job).await? {
        return Ok(store.get_record(GIVEN, &job).await?.is_some());
    }
    Ok(true)
}

/// Returns whether the store remembers a table of this data set.
async fn has_history(policy: &Policy) -> Result<bool, PartyError> {
    let name = policy.data_set.as_str();
    let records = policy.store.get_records(&[(HISTORY, name), (TABLES, name)]).await?;
    Ok(records.iter().any(Option::is_some))
}

/// The write that marks a job as guarded when this party joins it.
pub(crate) async fn mark_guarded(
    peers: &Peers,
    policy: &Policy,
    manifest: &Manifest,
) -> Result<Batch, PartyError> {
    let job = manifest.hash().to_string();
    let known = peers.store.get_record(GIVEN, &job).await?;
    if known.is_some() || !is_guarded(&peers.store, manifest).await? {
        return Ok(Batch::new());
    }
    let given = GivenTable::of(data_set_id(peers, policy).await?);
    Ok(Batch::new().put_record(GIVEN, &job, encode(&given)))
}

/// The memory of this party's tables, for a job over tables.
pub(crate) async fn open_memory(
    peers: &Peers,
    policy: &Policy,
    manifest: &Manifest,
) -> Result<Option<TableMemory>, PartyError> {
    if manifest.workload.schema().is_none() {
        return Ok(None);
    }
    let (job, rules) = (manifest.hash().to_string(), policy.rules_for(manifest));
    let is_resumed = TableMemory::has_mark(&peers.store, &job).await?;
    let is_read = GivenTable::load(&peers.store, &job).await?.is_some_and(GivenTable::is_read);
    // A job that has opened a sum without a version continues without one.
    let is_settled = is_resumed
        || is_read
        || load_job(&peers.store, &job).await?.is_some_and(|machine| machine.has_opened_sum());
    let guard = match is_guarded(&peers.store, manifest).await? && !is_settled {
        true => Some(prepare_guard(peers, policy, manifest, &job).await?),
        false => None,
    };
    Ok(Some(TableMemory {
        store: peers.store.clone(),
        accountant: Arc::clone(&policy.ledger.accountant),
        turn: Arc::clone(&policy.table_turn),
        runtime: tokio::runtime::Handle::current(),
        data_set: policy.data_set.to_string(),
        id: data_set_id(peers, policy).await?,
        lots: Arc::new(peers.keys.identity.derive_seed("quorate/row-lots/1", job.as_bytes())),
        job,
        seen_alone: rules.is_seen_alone(),
        reading: rules.to_reading()?,
        budgets: rules.list_budgets()?,
        is_resumed,
        guard,
    }))
}

/// Collects what decides about the version of a job's table.
async fn prepare_guard(
    peers: &Peers,
    policy: &Policy,
    manifest: &Manifest,
    job: &str,
) -> Result<VersionGuard, PartyError> {
    review_earlier_jobs(peers, policy).await?;
    // This store may be new, or an older copy.
    let mut next = latest_known(peers, policy).await?.map_or(0, |latest| latest.saturating_add(1));
    let hides_records = hides_records_in_total(policy, manifest).await?;
    let (mut has_earlier_tables, restored) = (next > 0, find_restore_time(&peers.store).await?);
    if next == 1 && !has_history(policy).await? {
        for other in peers.store.list_machines(MACHINE).await? {
            let Some(machine) = load_job(&peers.store, &other).await? else { continue };
            let earlier = machine.manifest();
            if earlier.workload.vector_len().is_some() {
                // An exact average has version 0, too, but is no table.
                has_earlier_tables &= !earlier.needs_companions();
            } else if hides_records && other != job && restored.is_none() {
                // Until 0.4.0, jobs with such noise all had version 0 and left no copy.
                next = 0;
            }
        }
    }
    Ok(VersionGuard {
        next,
        has_earlier_tables: has_earlier_tables && next > 0,
        restored_ms: restored.flatten().filter(|_| next > 0).unwrap_or(0),
        hides_records,
    })
}

/// Returns whether the noise of a job hides a record, together with what the data set has spent.
///
/// # Security
/// With a delta of its own, a creator could make the guard treat a private job as exact, and learn whose table has changed.
async fn hides_records_in_total(policy: &Policy, manifest: &Manifest) -> Result<bool, PartyError> {
    let Some(noise) = manifest.privacy.noise().filter(|_| manifest.hides_records()) else {
        return Ok(false);
    };
    let all = Accountant::spent(&policy.store, noise.delta).await?;
    let is_own = |name: &Name| *name == policy.data_set || name.as_str() == DEFAULT_DATA_SET;
    let spent: f64 = all.iter().filter(|own| is_own(&own.data_set)).map(|own| own.rho).sum();
    let own = f64::from(manifest.workload.charges()) * rho_of_sigma(noise.multiplier);
    Ok(spent <= 0.0 || epsilon_zcdp(spent + own, OWNER_DELTA) <= MOST_EPSILON)
}

/// Notes which earlier jobs have shown their tables, and forgets the tables that every authority says were never opened.
pub(super) async fn review_earlier_jobs(peers: &Peers, policy: &Policy) -> Result<(), PartyError> {
    let name = policy.data_set.as_str();
    for job in DataSetHistory::load(&peers.store, name).await?.list_unshown() {
        let Some(machine) = load_job(&peers.store, &job).await? else { continue };
        let is_void = match machine.undecided().filter(|_| !machine.has_opened_sum()) {
            Some(attempt) => was_never_opened(peers, machine.manifest(), attempt).await?,
            None => false,
        };
        let _turn = policy.table_turn.lock().await;
        let mut history = DataSetHistory::load(&peers.store, name).await?;
        let batch = if is_void {
            // A lying aggregator could open a further attempt of that job.
            history.forget(&job).put_record(ABANDONED, &job, Vec::new())
        } else if machine.has_opened_sum() {
            history.show(&job);
            Batch::new()
        } else {
            continue;
        };
        peers.store.commit(batch.and(history.write())).await?;
    }
    Ok(())
}

/// The latest version of this data set that authorities have seen.
async fn latest_known(peers: &Peers, policy: &Policy) -> Result<Option<u32>, PartyError> {
    let (id, mut latest) = (hex::encode(data_set_id(peers, policy).await?), None);
    for authority in peers.trusted().authorities.clone() {
        let peer = format!("authority {}", authority.key.name);
        let ask = Ask::get(format!("{}/v1/parties/{}/data-sets", authority.url, peers.name));
        let answer = peers.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
        let sets: Vec<GivenDataSet> =
            from_json(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
        let version = sets.iter().find(|set| set.id == id).map(|set| set.version);
        latest = latest.max(version);
    }
    Ok(latest)
}

/// Tells every authority whether the owner agrees that others may learn this party's own figures.
pub(crate) async fn send_consent(
    peers: &Peers,
    policy: &Policy,
    seen_alone: bool,
) -> Result<(), PartyError> {
    let data = DataSet { party: peers.name.clone(), id: data_set_id(peers, policy).await? };
    let consent = Consent { tenant: peers.tenant.clone(), data, seen_alone, at_ms: now_ms() };
    let consent = encode(Signed::sign(consent, &peers.keys.identity).signed());
    meet_authorities(peers).await?;
    for authority in peers.trusted().authorities.clone() {
        let peer = format!("authority {}", authority.key.name);
        let ask = Ask::post(format!("{}/v1/consents", authority.url), consent.clone());
        peers.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
    }
    Ok(())
}

/// The write that forgets what an ended job was given.
pub(crate) fn forget_given_table(job: &str) -> Batch {
    Batch::new().del_record(GIVEN, job).del_record("table-pinned", job)
}
