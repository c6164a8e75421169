//! Reads what a party stored about the services' logs, for an auditor. The party may be running, and its store needs no key.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::{
    format_confirmation, format_during, format_reused, format_totals, select_log_keys,
};
use quorate_protocols::job::RosterEntry;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::tlog::note::{CheckpointNote, LogCheckpoint, NoteKey};
use quorate_protocols::tlog::policy::{ConfirmedJob, format_policy};
use quorate_protocols::tlog::verify::BankRecords;
use quorate_protocols::wire::{Name, Signed, decode, decode_own};
use serde::{Deserialize, Serialize};

use crate::accountant::JOB_CHARGES;
use crate::api::Hex32;
use crate::error::PartyError;
use crate::records::{MACHINE, RESULT, SIGNED_MODEL, VERIFIED, result_key};
use crate::store::{StoreError, folder};

/// Kind of the records with the last cosigned checkpoint of each log, by origin.
pub(super) const CHECKPOINT: &str = "log-checkpoint";
/// Kind of the empty records whose keys are the keys that signed a log.
pub(super) const LOG_KEY: &str = "log-key";
/// Kind of the records with a [`CosignerRoster`], by job.
pub(super) const ROSTER: &str = "log-roster";
/// Kind of the records with the last checkpoint of each log that was cosigned during a job, by job and origin.
pub(super) const DURING: &str = "log-during";
/// Kind of the empty records of the jobs whose aggregator showed no log, by job.
pub(super) const UNLOGGED: &str = "log-unlogged";
/// The number of audit events that are read at once.
const PAGE: u32 = 10_000;

/// The parties that cosign during a job.
#[derive(Serialize, Deserialize)]
pub(super) struct CosignerRoster {
    /// The time of the party's last exchange in this job.
    pub(crate) at_ms: u64,
    pub(crate) tenant: Name,
    /// The owner of the store.
    pub(crate) party: Name,
    pub(crate) colluders: u32,
    /// The invited parties if all authorities confirmed them, or else only the owner.
    pub(crate) roster: Vec<RosterEntry>,
}

/// Returns the roster of the newest job whose id begins with `job`. A confirmed roster comes before any other.
async fn read_roster(dir: &Path, job: &str) -> Result<CosignerRoster, PartyError> {
    let mut rosters = Vec::new();
    if folder::is_embedded(dir) {
        for (id, record) in folder::records(dir, ROSTER).await? {
            if id.starts_with(job) {
                rosters.push(decode_own::<CosignerRoster>(&record)?);
            }
        }
    }
    rosters.into_iter().max_by_key(|own| (own.roster.len() > 1, own.at_ms)).ok_or_else(|| {
        let which = if job.is_empty() { "any job".to_owned() } else { format!("job {job}") };
        PartyError::Config(format!(
            "{} is not the store of a party that cosigned a log in {which}; give the store of a party that finished the job",
            dir.display()
        ))
    })
}

/// Returns the lines that confirm the results which the party accepted in each job whose id begins with `job`.
async fn read_confirmed(dir: &Path, job: &str, wants_models: bool) -> Result<String, PartyError> {
    // The party may be running. The records are read after the machines, so that they cover the machines' results.
    let states = folder::machine_states(dir, MACHINE).await?;
    let results: BTreeMap<String, Vec<u8>> =
        folder::records(dir, RESULT).await?.into_iter().collect();
    let taken: BTreeSet<String> =
        folder::records(dir, SIGNED_MODEL).await?.into_iter().map(|(id, _)| id).collect();
    let unlogged: BTreeSet<String> =
        folder::records(dir, UNLOGGED).await?.into_iter().map(|(id, _)| id).collect();
    let verified: BTreeSet<String> =
        folder::records(dir, VERIFIED).await?.into_iter().map(|(id, _)| id).collect();
    // A set with several results was reused.
    let mut uses = BTreeMap::<Hash, u32>::new();
    for record in results.values().filter(|_| !unlogged.is_empty()) {
        *uses.entry(decode::<Signed<ResultRecord>>(record)?.peek()?.freeze).or_default() += 1;
    }
    let mut lines = String::new();
    for machine in states.iter().filter_map(|state| PartyJob::from_state(state).ok()) {
        let mut confirmed = ConfirmedJob::new(machine.manifest().hash(), machine.name().clone());
        let id = confirmed.job.to_string();
        if !id.starts_with(job) {
            continue;
        }
        let records =
            (0..machine.next_round()).map_while(|round| results.get(&result_key(&id, round)));
        let accepted = records
            .map(|record| decode(record))
            .collect::<Result<Vec<Signed<ResultRecord>>, _>>()?;
        // The party cannot vouch for a model that it took from the aggregator.
        let has_computed = accepted.len() == machine.next_round() as usize && !taken.contains(&id);
        confirmed.model = (wants_models && has_computed).then_some(machine.state());
        if let Some(last) = accepted.last() {
            lines += &format_confirmation(confirmed, &accepted, !unlogged.contains(&id))?;
            lines += &format_totals(machine.name(), last, verified.contains(&id))?;
        }
        for result in accepted.iter().filter(|_| unlogged.contains(&id)) {
            let result = result.peek()?;
            lines.extend((uses.get(&result.freeze) > Some(&1)).then(|| format_reused(&result)));
        }
    }
    Ok(lines)
}

/// Returns the policy file of the party whose store is in `dir`.
///
/// The policy confirms the results of the jobs whose ids begin with `job`, which may be empty. The quorum is that of the newest
/// of these jobs. If `wants_models` is true, the policy also has the hash of each job's last model.
///
/// # Errors
/// [`PartyError::Config`] if the party cosigned nothing in such a job; failures of the store.
pub async fn read_log_policy(
    dir: &Path,
    job: &str,
    wants_models: bool,
) -> Result<String, PartyError> {
    let CosignerRoster { tenant, colluders, roster, .. } = read_roster(dir, job).await?;
    let (mut keys, mut seen) = (Vec::<NoteKey>::new(), Vec::<CheckpointNote>::new());
    for (key, _) in folder::records(dir, LOG_KEY).await? {
        keys.push(key.parse()?);
    }
    for (_, note) in folder::records(dir, CHECKPOINT).await? {
        seen.push(String::from_utf8_lossy(&note).parse()?);
    }
    let keys = select_log_keys(keys, &seen);
    let seen: Vec<LogCheckpoint> = seen.iter().map(|note| note.checkpoint().clone()).collect();
    let mut policy = format_policy((&keys, &seen), &tenant, (&roster, colluders));
    policy += &read_confirmed(dir, job, wants_models).await?;
    for (key, note) in folder::records(dir, DURING).await? {
        if let Some((id, _)) = key.split_once('/').filter(|(id, _)| id.starts_with(job)) {
            policy += &format_during(id, &LogCheckpoint::parse(&String::from_utf8_lossy(&note))?);
        }
    }
    Ok(policy)
}

fn parse_job(id: Option<&str>) -> Result<Hash, StoreError> {
    id.and_then(|id| id.parse::<Hex32>().ok()).map(Hash::from).ok_or(StoreError::BadNumber)
}

/// Returns the receipts and charges of the party whose store is in `dir`.
///
/// # Errors
/// [`PartyError::Config`] if the party never cosigned a log; failures of the store.
pub async fn read_bank_records(dir: &Path) -> Result<BankRecords, PartyError> {
    let party = read_roster(dir, "").await?.party;
    let mut bank = BankRecords { party, receipts: BTreeMap::new(), charges: BTreeMap::new() };
    for (key, record) in folder::records(dir, JOB_CHARGES).await? {
        bank.charges.insert(parse_job(key.rsplit('/').next())?, decode_own(&record)?);
    }
    let mut after = 0;
    loop {
        let page = folder::audit_events(dir, after, PAGE).await?;
        let Some(last) = page.last() else { return Ok(bank) };
        after = last.seq;
        for event in page.iter().map(|event| &event.fact) {
            let round = event.body["round"].as_u64().and_then(|round| u32::try_from(round).ok());
            let attempt =
                event.body["attempt"].as_u64().and_then(|number| u16::try_from(number).ok());
            if let Some(held) = round.zip(attempt).filter(|_| event.predicate == "receipt.held") {
                bank.receipts.entry(parse_job(Some(&event.job))?).or_default().insert(held);
            }
        }
    }
}
