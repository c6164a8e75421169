//! Reads what a party stored about the services' logs, for an auditor. The party may be running, and its store needs no key.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::tlog::note::{LogCheckpoint, NoteKey};
use quorate_protocols::tlog::policy::format_policy;
use quorate_protocols::tlog::verify::BankRecords;
use quorate_protocols::wire::{Name, decode, decode_own};
use serde::{Deserialize, Serialize};

use super::PartyError;
use super::run::RESULT;
use crate::accountant::JOB_CHARGES;
use crate::api::Hex32;
use crate::store::{StoreError, folder};

/// Kind of the records with the last cosigned checkpoint of each log, by origin.
pub(super) const CHECKPOINT: &str = "log-checkpoint";
/// Kind of the empty records whose keys are the keys that signed a log.
pub(super) const LOG_KEY: &str = "log-key";
/// Kind of the records with a [`CosignerRoster`], by job.
pub(super) const ROSTER: &str = "log-roster";
/// The number of audit events that are read at once.
const PAGE: u32 = 10_000;

/// The parties that cosign during a job.
#[derive(Serialize, Deserialize)]
pub(super) struct CosignerRoster {
    /// The time of the party's last exchange in this job.
    pub(super) at_ms: u64,
    pub(super) tenant: Name,
    /// The owner of the store.
    pub(super) party: Name,
    pub(super) colluders: u32,
    /// The invited parties if all authorities confirmed them, or else only the owner.
    pub(super) roster: Vec<RosterEntry>,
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

/// Returns the policy file of the party whose store is in `dir`.
///
/// The quorum is that of the newest job whose id begins with `job`, which may be empty.
///
/// # Errors
/// [`PartyError::Config`] if the party cosigned nothing in such a job; failures of the store.
pub async fn read_log_policy(dir: &Path, job: &str) -> Result<String, PartyError> {
    let CosignerRoster { tenant, colluders, roster, .. } = read_roster(dir, job).await?;
    let (mut keys, mut seen) = (Vec::<NoteKey>::new(), Vec::new());
    for (key, _) in folder::records(dir, LOG_KEY).await? {
        keys.push(key.parse()?);
    }
    for (_, note) in folder::records(dir, CHECKPOINT).await? {
        seen.push(LogCheckpoint::parse(&String::from_utf8_lossy(&note))?);
    }
    Ok(format_policy((&keys, &seen), &tenant, (&roster, colluders)))
}

fn parse_job(id: Option<&str>) -> Result<Hash, StoreError> {
    id.and_then(|id| id.parse::<Hex32>().ok()).map(Hash::from).ok_or(StoreError::BadNumber)
}

/// Returns the receipts, results and charges of the party whose store is in `dir`.
///
/// # Errors
/// [`PartyError::Config`] if the party never cosigned a log; failures of the store.
pub async fn read_bank_records(dir: &Path) -> Result<BankRecords, PartyError> {
    let party = read_roster(dir, "").await?.party;
    let (receipts, results, charges) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    let mut bank = BankRecords { party, receipts, results, charges };
    for (key, record) in folder::records(dir, RESULT).await? {
        bank.results.entry(parse_job(key.split('/').next())?).or_default().push(decode(&record)?);
    }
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
