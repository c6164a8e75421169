//! Keeps the Merkle tree over a service's audit events, signs its checkpoints, and proves its entries.
//!
//! The store writes each entry with its event, and the tree catches up when somebody asks.
//! A checkpoint therefore covers only durable entries, and a crash cannot produce two checkpoints of the same size.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode};
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_protocols::checks::{Check, holds};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::tlog::cosigner::{AddCheckpoint, MAX_KNOWN_LOGS};
use quorate_protocols::tlog::entry::{EntryBody, LogEntry, LogStart};
use quorate_protocols::tlog::exchange::{AGGREGATOR_LOG, LogUpdate, ProvedCosignature};
use quorate_protocols::tlog::note::{
    CheckpointNote, GAP_SUFFIX, LogCheckpoint, has_gap, origin_prefix,
};
use quorate_protocols::tlog::receipt::EntryProof;
use quorate_protocols::tlog::tiles::{TILE_HEIGHT, TILE_WIDTH, TilePath, encode_bundle};
use quorate_protocols::tlog::tree::{LogTree, TreeNodes};
use quorate_protocols::wire::Name;
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::store::{AuditRecord, Batch, Store, StoreError};
use rand_core::Rng as _;
use serde_json::json;
use tokio::sync::{Mutex, MutexGuard, watch};

use super::redaction;
use crate::access::{AccessGuard, POSITION_HEADER};
use crate::http::Problem;

/// The action of the event that starts a log.
const BEGUN: &str = "log.begun";
/// The action after which a store may lack entries that it has signed.
const RESTORED: &str = "store.restored";
/// The action of an authority's recovery.
const RECOVERED: &str = "log.restarted";
/// Kind of the record that keeps a rolled-back authority from starting. A recovery erases it.
const ROLLBACK: &str = "log-rollback";
/// The reason why a rolled-back authority does not run.
const AUTHORITY_LOST: &str = "a peer holds a checkpoint that this authority signed and its store has lost, so the authority \
    could release a second key for a round; run `quorate authority recover --store DIR`";
/// The number of rows that one query reads. Other users of the store wait for at most one query.
const PAGE: u32 = 1024;
/// The number of the lowest tiles that stay in memory.
const CACHED_TILES: usize = 64;

/// Why a shared store has no log.
pub const NO_LOG: &str = "aggregators that share a PostgreSQL store keep no verifiable log; jobs are proved by the \
    logs of the authorities";

/// The log of one service.
pub struct ServiceLog {
    store: Store,
    name: Name,
    /// The beginning of this service's origins.
    prefix: String,
    keys: Arc<Identity>,
    /// The keys from before a rotation. They sign too, for parties that have not followed the rotation yet.
    earlier: Vec<Arc<Identity>>,
    tree: Mutex<CachedTree>,
    /// A checkpoint that proves that the store was rolled back. The service stops once there is one.
    lost: watch::Sender<Option<LogCheckpoint>>,
    /// The last header whose checkpoint has passed.
    presented: Mutex<Vec<u8>>,
}

/// The upper levels of the tree, and some of its lowest tiles. The last tile is always among them.
#[derive(Default)]
struct CachedTree {
    size: u64,
    /// The tree over the roots of the full tiles.
    upper: LogTree,
    tiles: BTreeMap<u64, LogTree>,
    /// The index of the entry that started the current log.
    start: u64,
    /// The size of the checkpoint that parties receive.
    shown: u64,
    /// The newest checkpoint, and the value of `start` when it was signed.
    signed: Option<(u64, CheckpointNote)>,
}

impl TreeNodes for CachedTree {
    fn node(&self, level: u32, index: u64) -> Option<Hash> {
        if level >= TILE_HEIGHT {
            return self.upper.node(level - TILE_HEIGHT, index);
        }
        let width = TILE_WIDTH >> level;
        self.tiles.get(&(index / width))?.node(level, index % width)
    }
}

impl CachedTree {
    fn push(&mut self, entry: &[u8]) {
        match LogEntry::parse(entry).map(|own| own.body) {
            Some(EntryBody::Begun(_)) => {
                (self.start, self.shown) = (self.size, self.size + 1);
            }
            Some(EntryBody::Step(_)) => self.shown = self.size + 1,
            _ => {}
        }
        let tile = self.tiles.entry(self.size / TILE_WIDTH).or_default();
        tile.push(leaf_hash(entry));
        self.size += 1;
        if let Some(root) = tile.node(TILE_HEIGHT, 0) {
            self.upper.push(root);
            self.make_room();
        }
    }

    fn make_room(&mut self) {
        while self.tiles.len() >= CACHED_TILES {
            self.tiles.pop_first();
        }
    }

    /// Loads the tiles that end at these sizes. A proof between two sizes needs no other tile.
    async fn load(&mut self, store: &Store, sizes: [u64; 2]) -> Result<(), StoreError> {
        self.make_room();
        for index in sizes.map(|size| size.saturating_sub(1)) {
            let tile = index / TILE_WIDTH;
            if index < self.size && !self.tiles.contains_key(&tile) {
                let entries =
                    store.read_entries(tile * TILE_WIDTH..(tile + 1) * TILE_WIDTH).await?;
                self.tiles.insert(tile, entries.iter().map(|entry| leaf_hash(entry)).collect());
            }
        }
        Ok(())
    }
}

fn reject_rolled_back() -> Problem {
    Rejection::new(Code::StoreRolledBack, "the service stops, because its store is an older copy")
        .into()
}

fn not_found(what: &str) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", format!("the log has no such {what}"))
}

impl ServiceLog {
    /// Fails if a peer has proved that an authority's store is an older copy.
    pub async fn reject_behind(store: &Store) -> Result<(), StoreError> {
        if store.get_record(ROLLBACK, "").await?.is_some() {
            return Err(StoreError::RolledBack(store.dir().to_owned(), AUTHORITY_LOST.to_owned()));
        }
        Ok(())
    }

    /// Opens the log of a service. The log gets a new origin on first use, and after a restore or a recovery.
    ///
    /// # Errors
    /// [`StoreError::RolledBack`] if an authority has [stopped](Self::stop_after_rollback) and was not recovered.
    ///
    /// # Security
    /// A restored store will append other entries than the original did. Under the old origin, that would be a fork.
    pub async fn open(
        store: &Store,
        (tenant, name): (&Name, &Name),
        keys: Arc<Identity>,
        earlier: Vec<Arc<Identity>>,
    ) -> Result<Arc<Self>, StoreError> {
        let (prefix, tree) = (origin_prefix(tenant, name), Mutex::default());
        let (name, lost) = (name.clone(), watch::Sender::new(None));
        let log = Self {
            store: store.clone(),
            name,
            prefix,
            keys,
            earlier,
            tree,
            lost,
            presented: Mutex::default(),
        };
        Self::reject_behind(store).await?;
        store.enable_log().await?;
        if !store.has_log() {
            tracing::info!("{NO_LOG}");
            return Ok(Arc::new(log));
        }
        let mut stated = 0;
        loop {
            let page = redaction::logged(store.list_unentered(PAGE).await?);
            if page.is_empty() {
                break;
            }
            stated += page.len();
            store.commit(page.into_iter().fold(Batch::new(), Batch::enter_stated)).await?;
            tracing::info!(
                events = stated,
                "added earlier audit events to the verifiable log, marked as stated"
            );
        }
        let begun = log.find_last("", BEGUN).await?;
        let previous = match begun {
            Some(seq) => Some(log.read_origin(seq - 1).await?),
            None => None,
        };
        let is_recovered = log.find_last("", RECOVERED).await? > begun;
        let is_restored = log.find_last("", RESTORED).await? > begun;
        let is_own = previous.as_ref().is_some_and(|origin| origin.starts_with(&log.prefix));
        if is_recovered || is_restored || !is_own {
            store.commit(log.begin(previous.as_deref(), 0, is_recovered)).await?;
        }
        Ok(Arc::new(log))
    }

    /// Returns the number of the newest audit event with this job and action.
    async fn find_last(&self, job: &str, action: &str) -> Result<Option<u64>, StoreError> {
        Ok(self.store.find_entries(job, action, 1).await?.pop().map(|(seq, _)| seq))
    }

    /// Returns the number of the event that approved a job, or 0 if the job has a result in `round`, whose steps come later.
    pub async fn find_approval(&self, job: &str, round: Option<u32>) -> Result<u64, Problem> {
        self.require()?;
        if round.is_some() {
            return Ok(0);
        }
        Ok(self.find_last(job, "job.approved").await?.unwrap_or(0))
    }

    /// Waits until a party proves that the store was rolled back. Then records that, closes the store, and returns the error
    /// with which the service must stop.
    ///
    /// The next start of an aggregator is that of a restored store. An authority does not start until it is recovered.
    pub async fn stop_after_rollback(&self) -> anyhow::Error {
        let mut changes = self.lost.subscribe();
        let lost = changes.wait_for(Option::is_some).await.ok().and_then(|lost| (*lost).clone());
        let Some(lost) = lost else { return std::future::pending().await };
        let batch = self.begin(Some(&lost.origin), lost.size, true);
        let (batch, why) = match self.is_aggregator() {
            true => (
                batch.mark_restored(),
                "a party holds a checkpoint that this aggregator signed and its store has lost; start the aggregator again, \
                 and review the suspended tokens and jobs with `quorate doctor --store DIR`",
            ),
            false => (batch.put_record(ROLLBACK, "", Vec::new()), AUTHORITY_LOST),
        };
        let stored = self.store.commit(batch).await;
        tracing::error!(origin = %lost.origin, signed = lost.size, "the store is an older copy");
        // Requests that are under way can then store nothing, so no further key leaves.
        self.store.clone().close().await;
        match stored {
            Ok(()) => anyhow::anyhow!("{}: {why}", Code::StoreRolledBack),
            Err(error) => {
                let why = format!(
                    "a party holds a checkpoint that the store has lost, and recording that failed ({error})"
                );
                StoreError::RolledBack(self.store.dir().to_owned(), why).into()
            }
        }
    }

    fn is_aggregator(&self) -> bool {
        self.name.as_str() == AGGREGATOR_LOG
    }

    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the keys that sign now.
    pub fn keys(&self) -> &Identity {
        &self.keys
    }

    fn list_keys(&self) -> impl Iterator<Item = &Identity> {
        std::iter::once(&self.keys).chain(&self.earlier).map(|keys| &**keys)
    }

    /// Returns the write that starts a new origin. The origin admits a gap if `has_lost` is true or the previous origin admits one.
    fn begin(&self, previous: Option<&str>, lost_size: u64, has_lost: bool) -> Batch {
        let suffix = if has_lost || previous.is_some_and(has_gap) { GAP_SUFFIX } else { "" };
        let origin = format!("{}{:016x}{suffix}", self.prefix, os_rng().next_u64());
        let event = AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor: self.name.to_string(),
            predicate: BEGUN.to_owned(),
            body: json!({ "origin": origin, "previous": previous }),
        };
        let start = LogStart::new(&origin, previous, lost_size);
        Batch::new().begin_log(event, start)
    }

    async fn read_origin(&self, index: u64) -> Result<String, StoreError> {
        let event = self.store.facts_since(index, 1).await?.pop();
        let origin = event.and_then(|event| event.fact.body["origin"].as_str().map(str::to_owned));
        origin.ok_or_else(|| StoreError::missing("log origin", index + 1))
    }

    /// Fails if the store keeps no log.
    pub fn require(&self) -> Result<(), Problem> {
        match self.store.has_log() {
            true => Ok(()),
            false => Err(Problem::new(StatusCode::NOT_FOUND, "NO_LOG", NO_LOG)),
        }
    }

    /// Adds all new entries to the tree, and signs its root.
    async fn catch_up(&self, tree: &mut CachedTree) -> Result<CheckpointNote, StoreError> {
        loop {
            let entries = self.store.read_entries(tree.size..tree.size + u64::from(PAGE)).await?;
            entries.iter().for_each(|entry| tree.push(entry));
            if entries.len() < PAGE as usize {
                break;
            }
        }
        let origin = match &tree.signed {
            Some((_, note)) if note.checkpoint().size == tree.size => return Ok(note.clone()),
            Some((start, note)) if *start == tree.start => note.checkpoint().origin.clone(),
            _ => self.read_origin(tree.start).await?,
        };
        let root =
            tree.root(tree.size).ok_or_else(|| StoreError::missing("log root", tree.size))?;
        let note =
            CheckpointNote::sign(LogCheckpoint { origin, size: tree.size, root }, self.list_keys());
        tree.signed = Some((tree.start, note.clone()));
        Ok(note)
    }

    async fn lock(&self) -> Result<(MutexGuard<'_, CachedTree>, CheckpointNote), Problem> {
        self.require()?;
        let mut tree = self.tree.lock().await;
        if self.lost.borrow().is_some() {
            return Err(reject_rolled_back());
        }
        let note = self.catch_up(&mut tree).await?;
        Ok((tree, note))
    }

    /// Returns the newest checkpoint.
    pub async fn checkpoint(&self) -> Result<CheckpointNote, Problem> {
        Ok(self.lock().await?.1)
    }

    /// Returns the bytes of a tile.
    pub(crate) async fn read_tile(&self, path: &str) -> Result<Vec<u8>, Problem> {
        let (mut tree, _) = self.lock().await?;
        let tile = TilePath::parse(path).ok_or_else(|| not_found("tile"))?;
        let bytes = match tile.level {
            None if tile.positions().end > tree.size => None,
            None => encode_bundle(&self.store.read_entries(tile.positions()).await?),
            Some(level) => {
                if level == 0 {
                    tree.load(&self.store, [tile.positions().start + 1; 2]).await?;
                }
                tile.read_hashes(&*tree)
            }
        };
        bytes.ok_or_else(|| not_found("tile"))
    }

    async fn prove_under(
        &self,
        tree: &mut CachedTree,
        note: CheckpointNote,
        event: u64,
    ) -> Result<EntryProof, Problem> {
        let size = note.checkpoint().size;
        let index = event.checked_sub(1).filter(|index| *index < size);
        let index = index.ok_or_else(|| not_found("event"))?;
        tree.load(&self.store, [event, size]).await?;
        let entry = self.store.read_entries(index..event).await?.pop();
        let found = entry.zip(tree.prove_inclusion(index, size));
        let (entry, proof) = found.ok_or_else(|| StoreError::missing("log entry", event))?;
        Ok(EntryProof { entry, index, proof, note })
    }

    /// Proves that the entry of an audit event is in the log: under the first of `notes` that covers it, or else under the
    /// newest checkpoint.
    pub(crate) async fn prove(
        &self,
        event: u64,
        notes: Vec<CheckpointNote>,
    ) -> Result<EntryProof, Problem> {
        let (mut tree, newest) = self.lock().await?;
        for note in notes {
            let LogCheckpoint { size, root, .. } = *note.checkpoint();
            tree.load(&self.store, [size; 2]).await?;
            if (event..=tree.size).contains(&size) && tree.root(size) == Some(root) {
                return self.prove_under(&mut tree, note, event).await;
            }
        }
        self.prove_under(&mut tree, newest, event).await
    }

    /// Compares a party's checkpoints with the log `origin`. Returns the largest size from which the party needs a proof, and
    /// the size of a checkpoint that the service signed and the log does not extend.
    ///
    /// # Security
    /// Only a key that still signs can prove a loss, so a key that was replaced after a theft cannot stop the service.
    async fn compare(
        &self,
        tree: &mut CachedTree,
        origin: &str,
        known: &[String],
    ) -> Result<(u64, Option<u64>), Problem> {
        let keys: Vec<VerifyKey> = self.list_keys().map(Identity::verify_key).collect();
        let own: Vec<CheckpointNote> = known
            .iter()
            .filter(|text| text.starts_with(&self.prefix))
            .take(MAX_KNOWN_LOGS)
            .filter_map(|text| text.parse().ok())
            .collect();
        let (mut old, mut lost) = (0, None);
        for note in &own {
            let seen = note.checkpoint();
            tree.load(&self.store, [seen.size; 2]).await?;
            if seen.size <= tree.size && tree.root(seen.size) == Some(seen.root) {
                if seen.origin == origin || !has_gap(origin) {
                    old = old.max(seen.size);
                }
            } else if !holds(Check::Witness, note.find_signer(&keys).is_none()) {
                // An aggregator with a new origin has already handled its restore. An authority must be recovered even then,
                // and the recovery gives it new keys.
                if seen.origin == origin || !self.is_aggregator() {
                    self.lost.send_replace(Some(seen.clone()));
                    return Err(reject_rolled_back());
                }
                lost = Some(seen.size);
            }
        }
        Ok((old, lost))
    }

    /// Returns the newest checkpoint if the store contains the `known` ones. Otherwise the service stops.
    pub async fn check_known(&self, known: &[String]) -> Result<CheckpointNote, Problem> {
        let (mut tree, newest) = self.lock().await?;
        self.compare(&mut tree, &newest.checkpoint().origin, known).await?;
        Ok(newest)
    }

    /// As [`Self::check_known`], for the checkpoint that the aggregator presents. The same one is checked once.
    pub async fn check_presented(
        &self,
        guard: &AccessGuard,
        headers: &HeaderMap,
    ) -> Result<(), Problem> {
        let Some(header) = headers.get(POSITION_HEADER) else { return Ok(()) };
        let is_new = *self.presented.lock().await != header.as_bytes();
        if is_new && guard.is_aggregator(headers).await {
            let note = hex::decode(header).ok().and_then(|note| String::from_utf8(note).ok());
            self.check_known(note.as_slice()).await?;
            *self.presented.lock().await = header.as_bytes().to_vec();
        }
        Ok(())
    }

    /// Returns a checkpoint for a party that cosigned the `known` ones, and a proof for the step in the audit event `event`.
    ///
    /// # Security
    /// The checkpoint ends with the newest step of a round, or with the event `approval`. If it had the log's current size, a
    /// party could poll it and learn when the parties of other jobs submit, which depends on their numbers of rows.
    pub async fn update(
        &self,
        (known, cosigned): (&[String], &[String]),
        approval: u64,
        event: Option<u64>,
    ) -> Result<(LogUpdate, Option<EntryProof>), Problem> {
        let (mut tree, newest) = self.lock().await?;
        let mut origin = newest.checkpoint().origin.clone();
        let (mut old, lost) = self.compare(&mut tree, &origin, known).await?;
        if let Some(size) = lost.filter(|_| !has_gap(&origin)) {
            // Parties cosign a log that has lost entries only if its origin admits that.
            self.store.commit(self.begin(Some(&origin), size, true)).await?;
            let restarted = self.catch_up(&mut tree).await?;
            (origin, old) = (restarted.checkpoint().origin.clone(), 0);
        }
        tree.shown = tree.shown.max(approval.min(tree.size));
        let size = tree.shown.max(old);
        tree.load(&self.store, [old, size]).await?;
        let found = tree.root(size).zip(tree.prove_consistency(old, size));
        let (root, proof) = found.ok_or_else(|| StoreError::missing("log root", size))?;
        let note = CheckpointNote::sign(LogCheckpoint { origin, size, root }, self.list_keys());
        let request = AddCheckpoint { old, proof, note: &note }.to_string();
        let mut update = LogUpdate { request, release: None, cosigned: Vec::new() };
        for text in cosigned {
            let Ok(earlier) = LogCheckpoint::parse(text) else { continue };
            tree.load(&self.store, [earlier.size, size]).await?;
            if let Some(proof) = tree.prove_consistency(earlier.size, size) {
                let proof = proof.into_iter().map(Into::into).collect();
                update.cosigned.push(ProvedCosignature { note: text.clone(), proof });
            }
        }
        let proof = match event {
            Some(event) => Some(self.prove_under(&mut tree, note, event).await?),
            None => None,
        };
        Ok((update, proof))
    }
}

#[cfg(test)]
mod tests;
