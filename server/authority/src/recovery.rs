//! What outlives an authority's jobs and keys, and how it begins anew with that: after a loss from a backup or
//! from an older copy of its store, and when its keys are replaced.
//!
//! Exchange keys, shares and jobs are in no backup: with the aggregator's disk they would open every
//! ciphertext.

use std::path::Path;

use anyhow::{Context as _, bail};
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::Hash;
use quorate_protocols::continuity::{SignedSuccession, Succession};
use quorate_protocols::fedv;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::policy::{BudgetAccount, JobCharges};
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::stored::Stored;
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_runtime::accountant::Books;
use quorate_runtime::clock::now_ms;
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::internal::{
    BUDGET_LIMIT, BackupContents, find_orphaned_token, has_terms, joining, note_first_location,
};
use quorate_runtime::invitations::{InvitationLine, ServiceKind};
use quorate_runtime::store::{AuditRecord, Batch, DATABASE, Store, folder};
use quorate_service::access;
use quorate_service::http::tls;
use serde::{Deserialize, Serialize};
use serde_json::json;
use zeroize::{Zeroize as _, Zeroizing};

use super::losses::{HistoryGap, KnownLosses, LoneJobs, is_aggregator_upgraded};
use super::records::{
    CLOSED_ACCOUNTS, COMPANIONS, ENCAPSULATION, HISTORY_INCOMPLETE, IDENTITY, INHERITED_JOBS,
    INVITED_AGGREGATOR, KEY_SECRET, LAST_BACKUP, LOSSES, MEMBER, NAME, PARTY, SUCCESSIONS,
    SUCCESSOR, TAGGING_AGGREGATOR, TENANT,
};
use super::review::load_inheritance;
use super::{epochs, known_jobs, members};

/// How a backup begins, before it is encrypted.
const FORMAT: &[u8] = b"quorate-backup-1\n";
/// Kinds of the records that outlive jobs and keys. Invitations and tokens do not: one that was used or revoked
/// since would count again.
const LASTING: [&str; 16] = [
    NAME,
    INHERITED_JOBS,
    LOSSES,
    // In a backup, the gap that a recovery from it will have.
    HISTORY_INCOMPLETE,
    BUDGET_LIMIT,
    PARTY,
    COMPANIONS,
    MEMBER,
    // Their names show which parties must stay hybrid.
    ENCAPSULATION,
    INVITED_AGGREGATOR,
    TAGGING_AGGREGATOR,
    SUCCESSIONS,
    joining::SERVICE,
    access::CLOSED,
    access::HOSTS,
    tls::KIND,
];

/// All that lasts. It holds the signature key and that of the certificates.
#[derive(Serialize, Deserialize)]
struct Lasting {
    key: AuthorityKey,
    signing: [u8; 32],
    records: Vec<(String, String, Vec<u8>)>,
    books: Books,
    /// What jobs that may go on cost at most.
    running: Books,
}

impl Drop for Lasting {
    fn drop(&mut self) {
        self.signing.zeroize();
        self.records.iter_mut().for_each(|(.., value)| value.zeroize());
    }
}

/// The most that the jobs of an aggregator may have cost.
#[derive(Default, Serialize, Deserialize)]
pub struct AggregatorCharges {
    /// All rounds of all jobs, including erased jobs.
    pub books: Books,
    /// Jobs that an earlier version erased without keeping their cost.
    pub unknown: Vec<Hash>,
    /// Whether the store comes from a copy, so that whole jobs may be missing.
    pub is_restored: bool,
}

/// What a job costs at most, and on which data set.
pub fn most_charged(manifest: &Manifest) -> Option<(Name, JobCharges)> {
    let (charge, rounds) = match fedv::label_charge(manifest) {
        Some(charge) => (charge, 1),
        None => (manifest.charge(0)?, manifest.workload.charges()),
    };
    Some((charge.noise.data_set.clone(), JobCharges::in_full(&charge.noise, 0..rounds)))
}

pub(crate) async fn manifests<M: Stored>(
    store: &Store,
    kind: &str,
    manifest: impl Fn(&M) -> &Manifest,
) -> anyhow::Result<Vec<Manifest>> {
    let mut all = Vec::new();
    for id in store.list_machines(kind).await? {
        let Some((_, state)) = store.load_machine(kind, &id).await? else { continue };
        let machine = M::from_state(&state).with_context(|| format!("job {id}"))?;
        all.push(manifest(&machine).clone());
    }
    Ok(all)
}

impl Lasting {
    fn signer(&self) -> Identity {
        let mut secret = Zeroizing::new([0; 64]);
        secret.split_at_mut(32).0.copy_from_slice(&self.signing);
        Identity::from_bytes(&secret)
    }

    fn describe(&self, delta: f64) -> BackupContents {
        let (name, key) = (self.key.name.as_str(), self.signer().verify_key());
        let list = |wanted| self.records.iter().filter(move |(kind, ..)| kind == wanted);
        let is_removed = |party: &String| {
            list(MEMBER).any(|(_, own, details)| own == party && members::was_removed(details))
        };
        let parties = list(PARTY).map(|(_, party, _)| party).filter(|party| !is_removed(party));
        let spent = self.books.0.iter().map(|(data_set, jobs)| {
            let account = BudgetAccount::of(jobs.values());
            (data_set.to_string(), account.spent(data_set.clone(), delta).zcdp)
        });
        let (parties, spent) = (parties.cloned().collect(), spent.collect());
        BackupContents { parties, spent, ..BackupContents::new("authority", name, key) }
    }

    /// Reads a store that was current at `at_ms`.
    async fn of(store: &Store, at_ms: u64) -> anyhow::Result<Self> {
        let name = name_of(store).await?.context("this is not an authority's store")?;
        let keys = StoredIdentity::load(store, IDENTITY).await?.context("it has no keys")?;
        let (mut signing, secret) = ([0; 32], keys.identity.to_bytes());
        signing.copy_from_slice(secret.expose().split_at(32).0);
        let key = public(&name, &keys);
        let jobs = manifests(store, super::JOB, AuthorityJob::manifest).await?;
        // The jobs are read before the history of sums, so that the list names no round which the history lacks.
        let derived = [
            (INHERITED_JOBS, encode(&known_jobs::collect(store).await?)),
            (LOSSES, encode(&KnownLosses::load_for_backup(store).await?)),
            (HISTORY_INCOMPLETE, encode(&foresee_gap(store, &jobs, at_ms).await?)),
        ];
        let mut records = Vec::new();
        for kind in LASTING {
            let mut of_kind = store.list_records(kind, "").await?;
            if let Some((_, value)) = derived.iter().find(|(of, _)| *of == kind) {
                of_kind.retain(|(key, _)| !key.is_empty());
                of_kind.push((String::new(), value.clone()));
            }
            if kind == ENCAPSULATION {
                // With the signature key, a quantum computer would open them.
                of_kind.iter_mut().for_each(|(_, value)| value.clear());
            }
            records.extend(of_kind.into_iter().map(|(key, value)| (kind.to_owned(), key, value)));
        }
        let mut running = closed(store).await?.unwrap_or_default();
        let vertical = fedv::authority::VerticalAuthorityJob::manifest;
        let vertical = manifests(store, "vertical-authority-job", vertical).await?;
        for manifest in jobs.iter().chain(&vertical) {
            if let Some((data_set, charges)) = most_charged(manifest) {
                running.add(&data_set, manifest.hash(), &charges);
            }
        }
        Ok(Self { key, signing, records, books: Books::read(store).await?, running })
    }
}

/// Returns the gap that a store with these `jobs` has if it is restored to its state at `at_ms`.
async fn foresee_gap(store: &Store, jobs: &[Manifest], at_ms: u64) -> anyhow::Result<HistoryGap> {
    let mut lone_jobs =
        if is_aggregator_upgraded(store).await? { LoneJobs::None } else { LoneJobs::IfFirst };
    for job in jobs.iter().filter(|job| job.authorities.len() == 1 && !job.scores_payments()) {
        // A job opens nothing once this authority has erased its part of the key.
        if !store.list_keys(KEY_SECRET, &format!("{}/", job.hash())).await?.is_empty() {
            lone_jobs = LoneJobs::Running;
        }
    }
    let earlier = HistoryGap::load(store).await?;
    Ok(HistoryGap {
        backup_ms: earlier.and_then(|gap| gap.backup_ms).or(Some(at_ms)),
        lone_jobs: earlier.map_or(lone_jobs, |gap| gap.lone_jobs.max(lone_jobs)),
        is_succession: earlier.is_some_and(|gap| gap.is_succession),
    })
}

fn public(name: &Name, keys: &StoredIdentity) -> AuthorityKey {
    let (verify, exchange) = (keys.identity.verify_key(), keys.identity.exchange_key());
    AuthorityKey { name: name.clone(), epoch: keys.epoch, verify, exchange }
}

/// The authority that a store belongs to.
pub(crate) async fn name_of(store: &Store) -> anyhow::Result<Option<Name>> {
    let name = store.get_record(NAME, "").await?;
    Ok(name.map(|name| Name::new(&String::from_utf8_lossy(&name))).transpose()?)
}

/// Returns whether the embedded store in `dir` is an authority's, without opening it.
///
/// # Errors
/// Failures of the store.
#[doc(hidden)]
pub async fn is_of_authority(dir: &Path) -> anyhow::Result<bool> {
    Ok(!folder::records(dir, NAME).await?.is_empty())
}

/// Rejects a folder without a store if its files may be somebody else's, because the caller will erase them.
pub(crate) fn check_free_folder(dir: &Path) -> anyhow::Result<()> {
    let token =
        find_orphaned_token(dir).map(std::fs::read_to_string).transpose()?.map(Zeroizing::new);
    let is_foreign = match token.and_then(|text| text.parse::<InvitationLine>().ok()) {
        Some(token) => token.service().kind != ServiceKind::Authority,
        None if has_terms(dir) || dir.join(DATABASE).exists() => false,
        None => dir.join("blobs").read_dir().is_ok_and(|mut files| files.next().is_some()),
    };
    if is_foreign {
        bail!("{} has files that are not an authority's; choose a new --store", dir.display());
    }
    Ok(())
}

async fn closed(store: &Store) -> anyhow::Result<Option<Books>> {
    let record = store.get_record(CLOSED_ACCOUNTS, "").await?;
    Ok(record.map(|record| decode_own(&record)).transpose()?)
}

/// Whether jobs with noise wait until the accounts were compared.
pub(crate) async fn accounts_closed(store: &Store) -> anyhow::Result<bool> {
    Ok(closed(store).await?.is_some())
}

/// What a backup holds, in the clear.
pub(super) async fn backup(store: &Store) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let lasting = Zeroizing::new(encode(&Lasting::of(store, now_ms()).await?));
    // One allocation of the whole length: a growing one leaves secrets behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(FORMAT.len() + lasting.len()));
    bytes.extend_from_slice(FORMAT);
    bytes.extend_from_slice(&lasting);
    Ok(bytes)
}

fn decode_backup(bytes: &[u8]) -> anyhow::Result<Lasting> {
    let lasting = bytes.strip_prefix(FORMAT).map(decode_own::<Lasting>);
    Ok(lasting.context("this is not an authority's backup")??)
}

/// Returns the public key of whoever made a backup.
///
/// # Security
/// Anybody can encrypt a file to the backup key. But a backup holds the secret half of the returned key, and `age` detects
/// changes, so it proves its origin as a signature would.
pub(crate) fn identify_backup(bytes: &[u8]) -> anyhow::Result<VerifyKey> {
    Ok(decode_backup(bytes)?.signer().verify_key())
}

/// Returns what a recovery from a decrypted backup would bring back, or `None` if it is no authority's. Budgets are at `delta`.
///
/// # Errors
/// A damaged backup.
#[doc(hidden)]
pub fn describe_backup(bytes: &[u8], delta: f64) -> anyhow::Result<Option<BackupContents>> {
    bytes.starts_with(FORMAT).then(|| Ok(decode_backup(bytes)?.describe(delta))).transpose()
}

/// As [`describe_backup`], for the copy of a store.
///
/// # Errors
/// Failures of the store.
#[doc(hidden)]
pub async fn describe_store(store: &Store, delta: f64) -> anyhow::Result<BackupContents> {
    Ok(Lasting::of(store, now_ms()).await?.describe(delta))
}

/// An authority's name and the epoch of its new keys.
#[derive(Clone, Debug)]
pub struct Renewed {
    /// Its name.
    pub name: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Whether jobs with noise wait until the accounts are compared.
    pub accounts_closed: bool,
    /// How many parties are enrolled.
    pub parties: usize,
}

/// An epoch by the clock: a backup that is older than these keys cannot come to it again.
fn next_epoch(before: u32) -> u32 {
    let now = u32::try_from(now_ms() / 1000).unwrap_or(u32::MAX);
    now.max(before.saturating_add(1))
}

/// The tenant of an authority, from the record of it; stores of the first format have none.
fn tenant_of(known: Option<&[u8]>, given: Option<Name>) -> anyhow::Result<Name> {
    let known = known.map(|name| Name::new(&String::from_utf8_lossy(name))).transpose()?;
    match (known, given) {
        (Some(known), Some(given)) if known != given => {
            bail!("this authority serves tenant {known}, not {given}")
        }
        (Some(tenant), _) | (None, Some(tenant)) => Ok(tenant),
        (None, None) => Ok(Name::new("default")?),
    }
}

fn succession(
    tenant: Name,
    (old, signing): (AuthorityKey, &Identity),
    new: &StoredIdentity,
) -> SignedSuccession {
    let new_key = public(&old.name, new);
    SignedSuccession::new(Succession { tenant, old, new: new_key }, signing, &new.identity)
}

pub(super) fn fact(name: &Name, predicate: &str, epoch: u32) -> AuditRecord {
    let (actor, predicate) = (name.to_string(), predicate.to_owned());
    AuditRecord {
        at_ms: now_ms(),
        job: String::new(),
        actor,
        predicate,
        body: json!({ "epoch": epoch }),
    }
}

/// Begins new keys with what lasts of a store, or of a backup for a fresh one; jobs and secrets of before are
/// erased.
///
/// # Errors
/// A store that belongs to nobody without a backup, or to somebody with one; a backup that is none; failures
/// of the store, which is then as before.
///
/// # Security
/// No job that was signed off before goes on, so nobody can have a round of it promised twice.
pub async fn recover(
    store: &Store,
    backup: Option<&[u8]>,
    tenant: Option<Name>,
) -> anyhow::Result<Renewed> {
    let lasting = match backup {
        None => {
            let newest = store.facts_before(u64::MAX, 1).await?;
            Lasting::of(store, newest.first().map_or(0, |entry| entry.fact.at_ms)).await?
        }
        Some(bytes) => {
            if let Some(name) = name_of(store).await? {
                bail!(
                    "this store already belongs to authority {name}; omit --backup to recover from the store's contents, or \
                     restore the backup into a fresh --store"
                );
            }
            if !store.list_keys("identity", "").await?.is_empty() {
                bail!(
                    "this store belongs to a party or an aggregator; restore the backup into a fresh --store"
                );
            }
            let lasting = decode_backup(bytes)?;
            if let Some((kind, ..)) =
                lasting.records.iter().find(|(kind, ..)| !LASTING.contains(&kind.as_str()))
            {
                bail!("this backup contains {kind:?}, which an authority never writes to a backup");
            }
            lasting
        }
    };
    let mut batch = Batch::new().del_all().and(access::revoke_all_logins());
    for (kind, key, value) in &lasting.records {
        batch = batch.put_record(kind, key, value.clone());
    }
    let record = |kind: &str, key: &str| {
        let mut of_kind = lasting.records.iter().filter(|(of, ..)| of == kind);
        of_kind.find(|(_, of, _)| of == key).map(|(.., value)| value.as_slice())
    };
    for (_, party, _) in lasting.records.iter().filter(|(kind, ..)| kind == PARTY) {
        batch = members::put_unconfirmed(batch, &Name::new(party)?, record(MEMBER, party))?;
    }
    if record(HISTORY_INCOMPLETE, "").is_none() {
        // An earlier version wrote the backup.
        batch = batch.put_record(HISTORY_INCOMPLETE, "", Vec::new());
    }
    let tenant = tenant_of(record(NAME, TENANT), tenant)?;
    let chain = record(SUCCESSIONS, "").map(decode_own).transpose()?;
    let mut chain: Vec<SignedSuccession> = chain.unwrap_or_default();
    let old = lasting.signer();
    let new = StoredIdentity::generate(next_epoch(lasting.key.epoch));
    let name = lasting.key.name.clone();
    chain.push(succession(tenant, (lasting.key.clone(), &old), &new));
    batch = epochs::keep(epochs::retire(new.put(batch, IDENTITY), new.epoch), &chain);
    batch = lasting.books.write(batch).put_record(CLOSED_ACCOUNTS, "", encode(&lasting.running));
    let reason = match backup {
        Some(_) => {
            "recovered from a backup; the log starts again, and all earlier events are missing"
        }
        None => {
            "recovered from a copy of the store; the log starts again, and events after that copy are missing"
        }
    };
    let restart =
        AuditRecord { body: json!({ "reason": reason }), ..fact(&name, "log.restarted", 0) };
    batch = batch.renewed().fact(restart).fact(fact(&name, "authority.recovered", new.epoch));
    store.commit(batch).await?;
    note_first_location(store).await?;
    store.blobs().delete_all().await?;
    store.scrub().await?;
    Ok(Renewed {
        parties: count_parties(store).await?,
        name,
        epoch: new.epoch,
        accounts_closed: true,
    })
}

/// Makes an authority the successor of another. It then lacks what a recovered one lacks, so its accounts and its history are
/// closed in the same way.
pub(crate) async fn become_successor(store: &Store) -> anyhow::Result<()> {
    let name = name_of(store).await?.context("this is not an authority's store")?;
    let running = closed(store).await?.unwrap_or_default();
    let known = load_inheritance(store).await?.unwrap_or_default();
    let gap = HistoryGap::load(store).await?.unwrap_or(HistoryGap::OF_SUCCESSOR);
    let batch = HistoryGap { is_succession: true, ..gap }.write();
    let batch = batch.and(KnownLosses::load(store).await?.write());
    let batch = batch.put_record(NAME, SUCCESSOR, encode(&known));
    let event = AuditRecord { body: json!({}), ..fact(&name, "authority.took-over", 0) };
    Ok(store.commit(batch.put_record(CLOSED_ACCOUNTS, "", encode(&running)).fact(event)).await?)
}

/// Replaces the keys by new ones; jobs under way end under the old ones.
///
/// # Errors
/// A store of nobody, failures of the store.
pub async fn rotate(store: &Store, tenant: Option<Name>) -> anyhow::Result<Renewed> {
    let name = name_of(store).await?.context("this is not an authority's store")?;
    let old = StoredIdentity::load(store, IDENTITY).await?.context("it has no keys")?;
    let tenant = tenant_of(store.get_record(NAME, TENANT).await?.as_deref(), tenant)?;
    let new = StoredIdentity::generate(next_epoch(old.epoch));
    let mut chain = epochs::successions(store).await?;
    chain.push(succession(tenant, (public(&name, &old), &old.identity), &new));
    // Its epoch is the time in seconds, or later, and never the same.
    let batch = old.put(Batch::new(), &epochs::slot(IDENTITY, new.epoch.into()));
    let batch = epochs::keep(new.put(batch, IDENTITY), &chain);
    // Parties cannot follow an authority that is recovered from an earlier backup, so that backup no longer counts.
    let batch = batch.del_record(LAST_BACKUP, "");
    store.commit(batch.fact(fact(&name, "authority.rotated", new.epoch))).await?;
    let (parties, accounts_closed) = (count_parties(store).await?, accounts_closed(store).await?);
    Ok(Renewed { name, epoch: new.epoch, accounts_closed, parties })
}

/// Erases the root of the authority's own certificates, so that the next start creates a new one. Unused invitations end,
/// because they name the old root and a stolen store contains their secrets. Tokens are suspended, because the thief of
/// the root could capture them.
pub(crate) async fn replace_tls_root(store: &Store) -> anyhow::Result<()> {
    let name = name_of(store).await?.context("this is not an authority's store")?;
    let ended = access::Invitations::end_all(store).await;
    let (batch, invited) = ended.map_err(|problem| anyhow::anyhow!("{}", problem.detail()))?;
    let (suspend, tokens) = access::suspend_tokens(store).await?;
    let body = json!({ "ended_invitations": invited, "suspended_tokens": tokens });
    let event = AuditRecord { body, ..fact(&name, "tls.replaced", 0) };
    let batch = batch.and(suspend).and(access::revoke_all_logins());
    store.commit(batch.del_records(tls::KIND, "").fact(event)).await?;
    Ok(store.scrub().await?)
}

/// Returns the `jobs` of which the accounts know nothing, not even that they were running.
pub(crate) async fn find_uncharged(store: &Store, jobs: &[Hash]) -> anyhow::Result<Vec<Hash>> {
    let mut books = Books::read(store).await?;
    books.merge(&closed(store).await?.unwrap_or_default());
    Ok(jobs.iter().filter(|job| !books.knows(job)).copied().collect())
}

fn list_charges(books: &Books) -> impl Iterator<Item = (&Hash, &JobCharges)> {
    books.0.values().flatten()
}

pub(crate) async fn count_parties(store: &Store) -> anyhow::Result<usize> {
    Ok(store.list_keys(PARTY, "").await?.len())
}

/// Opens the accounts after a recovery, with the charges that other authorities know: nothing is opened
/// without all of them, so theirs are whole. A running job that none of `others` knows is charged in full, and
/// so is one of `created` that neither they nor these accounts know.
///
/// # Errors
/// Accounts that are open, charges with a meaningless epsilon or delta, failures of the store.
pub async fn open_accounts(store: &Store, others: &[Books], created: &Books) -> anyhow::Result<()> {
    let Some(mut running) = closed(store).await? else {
        bail!(
            "the privacy accounts of this authority are already open; this command is needed only after `quorate authority \
             recover` or `succeed`"
        )
    };
    for (job, charges) in others.iter().chain([created]).flat_map(list_charges) {
        if !charges.is_valid() {
            bail!(
                "the imported charges of job {job} have an invalid epsilon or delta, so the accounts stay closed; use another source"
            );
        }
    }
    let mut books = Books::read(store).await?;
    for (data_set, jobs) in &created.0 {
        for (job, charges) in jobs.iter().filter(|(job, _)| !books.knows(job)) {
            running.add(data_set, *job, charges);
        }
    }
    others.iter().for_each(|other| books.merge(other));
    for (data_set, jobs) in &running.0 {
        for (job, charges) in jobs {
            if !others.iter().any(|other| other.knows(job)) {
                books.add(data_set, *job, charges);
            }
        }
    }
    let name = name_of(store).await?.context("this is not an authority's store")?;
    let compared = json!({ "compared_with": others.len() });
    let audit_event = AuditRecord { body: compared, ..fact(&name, "accounts.opened", 0) };
    store
        .commit(books.write(Batch::new()).del_records(CLOSED_ACCOUNTS, "").fact(audit_event))
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_backup_names_hybrid_parties_without_their_encapsulations() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        let batch = Batch::new().put_record(NAME, "", b"a".to_vec()).put_record(
            ENCAPSULATION,
            "bank/0/0",
            vec![7; 64],
        );
        store.commit(StoredIdentity::generate(0).put(batch, IDENTITY)).await.unwrap();
        let lasting = decode_backup(&backup(&store).await.unwrap()).unwrap();
        assert_eq!(
            lasting.records[4..],
            [(ENCAPSULATION.to_owned(), "bank/0/0".to_owned(), Vec::new())]
        );
    }
}
