//! The list of the services that a role has joined by invitation, and what it remembers of earlier entries.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::wire::{Name, decode, encode};
use serde::{Deserialize, Serialize};

use crate::invitations::{KnownService, ServiceKind};
use crate::store::{Batch, Store, StoreError, folder};

/// Kind of the records of services that lines named, by what they are and their name.
pub const SERVICE: &str = "service";
/// Kind of the records with what a store has pinned of its peers.
pub const PIN: &str = "pin";
/// Start of the key of a pin that names the service which has left an address.
const FORMER: &str = "former ";
/// Start of the key of a pin that marks a retired authority.
const RETIRED: &str = "retired ";

/// For each group of authorities, when a party last contributed to one of their jobs, in milliseconds since 1970. Only
/// retirements by version 0.7.0 have entries.
pub type LastContributions = BTreeMap<Vec<Name>, u64>;
/// For each retired authority, the groups that it belonged to.
pub type RetiredAuthorities = BTreeMap<Name, LastContributions>;

/// What a successor knows of the time before it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Inheritance {
    /// The time up to which it knows the jobs of each authority, in milliseconds since 1970.
    pub sources: BTreeMap<Name, u64>,
    /// The time up to which it needs no source: its history is closed, or its operator has accepted the loss.
    pub waived_ms: u64,
}

/// The part of `GET /v1/authority` that tells whose jobs an authority knows.
#[derive(Debug, Deserialize)]
pub struct InheritanceAnswer {
    /// The authority, which knows its own jobs.
    pub name: Name,
    /// Empty unless it is a successor.
    #[serde(default)]
    pub inheritance: Option<Inheritance>,
    /// Whether it was recovered from a backup or a copy.
    #[serde(default)]
    pub recovered: bool,
}

/// What an authority says of the jobs that it does not list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UnlistedJobs {
    /// It does not know them.
    #[default]
    Unknown,
    /// Those before its first listed job were lost in a recovery, which has a review of its own.
    Reviewed,
    /// Its history is closed, or its operator has accepted the loss.
    Waived,
}

/// The jobs that an authority took part in, or has taken over.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KnownJobs {
    /// The number of rounds that it has released in each job, by a hash of its id, so that no party learns another's.
    pub rounds: BTreeMap<Hash, u64>,
    /// What holds for all other jobs. Only parties of 0.8.0 go by it.
    pub unlisted: UnlistedJobs,
}

impl KnownJobs {
    /// Returns the key of a job in [`Self::rounds`].
    #[must_use]
    pub fn hide(job: &str) -> Hash {
        hash_parts("quorate/known-job/1", &[job.as_bytes()])
    }

    /// Adds what a `source` knows. Its operator cannot waive later jobs for another authority.
    pub fn merge(&mut self, source: &Self) {
        for (job, round) in &source.rounds {
            let known = self.rounds.entry(*job).or_default();
            *known = (*known).max(*round);
        }
        self.unlisted = self.unlisted.max(source.unlisted.min(UnlistedJobs::Reviewed));
    }

    /// Returns how many rounds of a job the authority has released, if it lists the job.
    #[must_use]
    pub fn count_rounds(&self, job: &str) -> Option<u64> {
        self.rounds.get(&Self::hide(job)).copied()
    }
}

impl Inheritance {
    /// Adds what `other` knows.
    pub fn merge(&mut self, other: &Self) {
        for (name, until_ms) in &other.sources {
            let known = self.sources.entry(name.clone()).or_default();
            *known = (*known).max(*until_ms);
        }
        self.waived_ms = self.waived_ms.max(other.waived_ms);
    }

    /// Returns whether it covers a job of these `authorities` that went on until `last_ms`.
    #[must_use]
    pub fn covers(&self, authorities: &[Name], last_ms: u64) -> bool {
        let times = authorities.iter().filter_map(|name| self.sources.get(name));
        times.chain([&self.waived_ms]).any(|until_ms| *until_ms > last_ms)
    }
}

fn decode_services(records: &[(String, Vec<u8>)]) -> Result<Vec<KnownService>, StoreError> {
    let mut all = records
        .iter()
        .map(|(_, record)| decode(record).map_err(|_| StoreError::BadNumber))
        .collect::<Result<Vec<KnownService>, _>>()?;
    all.sort_by(|a, b| (a.kind, &a.name).cmp(&(b.kind, &b.name)));
    Ok(all)
}

/// The services that the lines in a store named, the aggregator last.
///
/// # Errors
/// Failures of the store.
pub async fn services(store: &Store) -> Result<Vec<KnownService>, StoreError> {
    decode_services(&store.list_records(SERVICE, "").await?)
}

/// As [`services`], for a store that another process may have open.
///
/// # Errors
/// Failures of the database.
pub async fn peek_services(dir: &Path) -> Result<Vec<KnownService>, StoreError> {
    decode_services(&folder::records(dir, SERVICE).await?)
}

/// The write that keeps what is known of a service.
pub fn keep(batch: Batch, service: &KnownService) -> Batch {
    let key = format!("{} {}", service.kind.as_str(), service.name);
    let batch = batch.del_record(PIN, &format!("{FORMER}{}", service.url));
    let batch = batch.del_record(PIN, &format!("{RETIRED}{}", service.name));
    batch.put_record(SERVICE, &key, encode(service))
}

/// The write that notes that the service `name` is no longer at `url`.
pub fn leave_address(batch: Batch, url: &str, name: &Name) -> Batch {
    batch.put_record(PIN, &format!("{FORMER}{url}"), encode(name))
}

/// The write that takes an authority off the list.
pub fn retire(batch: Batch, name: &Name) -> Batch {
    let batch = batch.del_record(SERVICE, &format!("authority {name}"));
    batch.put_record(PIN, &format!("{RETIRED}{name}"), encode(&LastContributions::new()))
}

/// Returns the authorities that the store's owner has retired.
///
/// # Errors
/// Failures of the store.
pub async fn list_retired(store: &Store) -> Result<RetiredAuthorities, StoreError> {
    let parse = |(key, record): (String, Vec<u8>)| {
        Name::new(key.strip_prefix(RETIRED)?).ok().zip(decode(&record).ok())
    };
    let records = store.list_records(PIN, RETIRED).await?.into_iter();
    records.map(|record| parse(record).ok_or(StoreError::BadNumber)).collect()
}

/// Returns each address that a service has left, with its new one. A retired authority has none.
///
/// # Errors
/// Failures of the store.
pub async fn list_moves(store: &Store) -> Result<BTreeMap<String, Option<String>>, StoreError> {
    let listed = services(store).await?;
    let parse = |(key, record): (String, Vec<u8>)| {
        let name: Name = decode(&record).ok()?;
        let now = listed.iter().find(|service| service.name == name);
        Some((key.strip_prefix(FORMER)?.to_owned(), now.map(|service| service.url.clone())))
    };
    let records = store.list_records(PIN, FORMER).await?.into_iter();
    records.map(|record| parse(record).ok_or(StoreError::BadNumber)).collect()
}

/// Returns the addresses from flags or settings as the list has them now, so that no script undoes a move or a retirement.
///
/// # Errors
/// Failures of the store.
pub async fn follow_moves(store: &Store, urls: &[String]) -> Result<Vec<String>, StoreError> {
    let (moves, mut current) = (list_moves(store).await?, Vec::<String>::new());
    let mut added = Vec::new();
    for url in urls {
        let Some(moved) = moves.get(url) else {
            current.push(url.clone());
            continue;
        };
        tracing::warn!(
            "the service at {url} has moved or is retired; remove this address from the settings"
        );
        // Without the successor, fewer authorities would protect the owner than it has chosen.
        let listed = services(store).await?.into_iter();
        let authorities =
            listed.filter(|own| own.kind == ServiceKind::Authority).map(|own| own.url);
        added.extend(moved.clone().map_or_else(|| authorities.collect(), |moved| vec![moved]));
    }
    for url in added {
        if !current.contains(&url) {
            current.push(url);
        }
    }
    Ok(current)
}

#[cfg(test)]
mod tests {
    use super::{Inheritance, Name};

    #[test]
    fn only_a_later_import_from_a_witness_covers_a_job() {
        let name = |text: &str| Name::new(text).unwrap();
        let import =
            |source, at_ms| Inheritance { sources: [(name(source), at_ms)].into(), waived_ms: 0 };
        let (job, mut known) = ([name("a"), name("b")], Inheritance::default());
        assert!(!known.covers(&job, 0));
        for (more, is_covered) in [
            (import("a", 9), false),
            (import("c", 99), false),
            (import("a", 11), true),
            (import("a", 1), true),
        ] {
            known.merge(&more);
            assert_eq!(known.covers(&job, 10), is_covered, "{more:?}");
        }
        let waived = Inheritance { waived_ms: 11, ..Inheritance::default() };
        assert!(waived.covers(&job, 10) && !waived.covers(&job, 12));
    }
}
