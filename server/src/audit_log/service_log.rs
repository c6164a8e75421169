//! Keeps the Merkle tree over a service's audit events, signs its checkpoints, and proves its entries.
//!
//! No step of a job calls this module. The store writes each entry with its event, and the tree catches up when somebody asks.
//! A checkpoint therefore covers only durable entries, and a crash cannot produce two checkpoints of the same size.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use quorate_client::clock::{now_ms, os_rng};
use quorate_client::store::{AuditRecord, Batch, Store, StoreError};
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_protocols::tlog::cosigner::AddCheckpoint;
use quorate_protocols::tlog::entry::{EntryBody, LogEntry, LogStart};
use quorate_protocols::tlog::exchange::{LogUpdate, MAX_KNOWN_LOGS, ProvedCosignature};
use quorate_protocols::tlog::note::{CheckpointNote, LogCheckpoint, origin_prefix};
use quorate_protocols::tlog::receipt::EntryProof;
use quorate_protocols::tlog::tiles::{TILE_HEIGHT, TILE_WIDTH, TilePath, encode_bundle};
use quorate_protocols::tlog::tree::{LogTree, TreeNodes};
use quorate_protocols::wire::Name;
use rand_core::Rng as _;
use serde_json::json;
use tokio::sync::{Mutex, MutexGuard};

use super::redaction;
use crate::http::Problem;

/// The action of the event that starts a log.
const BEGUN: &str = "log.begun";
/// The actions after which a store may lack entries that it has signed.
const RESTORES: [&str; 2] = ["store.restored", "log.restarted"];
/// The number of rows that one query reads. Other users of the store wait for at most one query.
const PAGE: u32 = 1024;
/// The number of the lowest tiles that stay in memory.
const CACHED_TILES: usize = 64;

/// Why a shared store has no log.
pub(crate) const NO_LOG: &str = "aggregators that share a PostgreSQL store keep no verifiable log; export the logs of the \
    authorities instead";

/// The log of one service.
pub(crate) struct ServiceLog {
    store: Store,
    name: Name,
    /// The beginning of this service's origins.
    prefix: String,
    keys: Arc<Identity>,
    /// The keys from before a rotation. They sign too, for parties that have not followed the rotation yet.
    earlier: Vec<Arc<Identity>>,
    tree: Mutex<CachedTree>,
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
        if LogEntry::parse(entry).is_some_and(|own| matches!(own.body, EntryBody::Begun(_))) {
            self.start = self.size;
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

    /// Loads the tile of an entry. A proof about that entry needs no other tile, except for the last one.
    async fn load(&mut self, store: &Store, index: u64) -> Result<(), StoreError> {
        let tile = index / TILE_WIDTH;
        if index < self.size && !self.tiles.contains_key(&tile) {
            let entries = store.read_entries(tile * TILE_WIDTH..(tile + 1) * TILE_WIDTH).await?;
            self.make_room();
            self.tiles.insert(tile, entries.iter().map(|entry| leaf_hash(entry)).collect());
        }
        Ok(())
    }
}

fn not_found(what: &str) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", format!("the log has no such {what}"))
}

impl ServiceLog {
    /// Opens the log of a service. The log gets a new origin on first use, and after a restore or a recovery.
    ///
    /// # Security
    /// A restored store will append other entries than the original did. Under the old origin, that would be a fork.
    pub(crate) async fn open(
        store: &Store,
        (tenant, name): (&Name, &Name),
        keys: Arc<Identity>,
        earlier: Vec<Arc<Identity>>,
    ) -> Result<Arc<Self>, StoreError> {
        let (prefix, tree) = (origin_prefix(tenant, name), Mutex::default());
        let log = Self { store: store.clone(), name: name.clone(), prefix, keys, earlier, tree };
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
            tracing::info!(events = stated, "entered earlier audit events into the log, as stated");
        }
        let mut restored = None;
        for action in RESTORES {
            restored =
                restored.max(store.find_entries("", action, 1).await?.pop().map(|(seq, _)| seq));
        }
        match store.find_entries("", BEGUN, 1).await?.pop() {
            None => log.begin(None, 0).await?,
            Some((seq, _)) => {
                let origin = log.read_origin(seq - 1).await?;
                if restored > Some(seq) || !origin.starts_with(&log.prefix) {
                    log.begin(Some(&origin), 0).await?;
                }
            }
        }
        Ok(Arc::new(log))
    }

    pub(crate) const fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the keys that sign now.
    pub(crate) fn keys(&self) -> &Identity {
        &self.keys
    }

    fn list_keys(&self) -> impl Iterator<Item = &Identity> {
        std::iter::once(&self.keys).chain(&self.earlier).map(|keys| &**keys)
    }

    async fn begin(&self, previous: Option<&str>, lost_size: u64) -> Result<(), StoreError> {
        let origin = format!("{}{:016x}", self.prefix, os_rng().next_u64());
        let event = AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor: self.name.to_string(),
            predicate: BEGUN.to_owned(),
            body: json!({ "origin": origin, "previous": previous }),
        };
        let start = LogStart::new(&origin, previous, lost_size);
        self.store.commit(Batch::new().begin_log(event, start)).await
    }

    async fn read_origin(&self, index: u64) -> Result<String, StoreError> {
        let event = self.store.facts_since(index, 1).await?.pop();
        let origin = event.and_then(|event| event.fact.body["origin"].as_str().map(str::to_owned));
        origin.ok_or(StoreError::BadNumber)
    }

    /// Fails if the store keeps no log.
    pub(crate) fn require(&self) -> Result<(), Problem> {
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
        let root = tree.root(tree.size).ok_or(StoreError::BadNumber)?;
        let note =
            CheckpointNote::sign(LogCheckpoint { origin, size: tree.size, root }, self.list_keys());
        tree.signed = Some((tree.start, note.clone()));
        Ok(note)
    }

    async fn lock(&self) -> Result<(MutexGuard<'_, CachedTree>, CheckpointNote), Problem> {
        self.require()?;
        let mut tree = self.tree.lock().await;
        let note = self.catch_up(&mut tree).await?;
        Ok((tree, note))
    }

    /// Returns the newest checkpoint.
    pub(crate) async fn checkpoint(&self) -> Result<CheckpointNote, Problem> {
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
                    tree.load(&self.store, tile.positions().start).await?;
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
        let index = event.checked_sub(1).filter(|index| *index < tree.size);
        let index = index.ok_or_else(|| not_found("event"))?;
        tree.load(&self.store, index).await?;
        let entry = self.store.read_entries(index..event).await?.pop();
        let found = entry.zip(tree.prove_inclusion(index, tree.size));
        let (entry, proof) = found.ok_or(StoreError::BadNumber)?;
        Ok(EntryProof { entry, index, proof, note })
    }

    /// Proves that the entry of an audit event is in the log.
    pub(crate) async fn prove(&self, event: u64) -> Result<EntryProof, Problem> {
        let (mut tree, note) = self.lock().await?;
        self.prove_under(&mut tree, note, event).await
    }

    /// Returns the newest checkpoint for a party that cosigned the `known` ones, and a proof for the audit event `event`.
    ///
    /// If a known checkpoint shows that this store has lost entries, the log gets a new origin first. So a party never sees an
    /// honest service contradict itself.
    pub(crate) async fn update(
        &self,
        (known, cosigned): (&[String], &[String]),
        event: Option<u64>,
    ) -> Result<(LogUpdate, Option<EntryProof>), Problem> {
        let (mut tree, mut note) = self.lock().await?;
        let (origin, mut old) = (note.checkpoint().origin.clone(), 0);
        let mut known = known.iter().take(MAX_KNOWN_LOGS).filter(|text| text.starts_with(&origin));
        let last = known.next().and_then(|text| text.parse::<CheckpointNote>().ok());
        if let Some(last) = last.filter(|last| last.checkpoint().origin == origin) {
            let (size, root) = last.checkpoint().tree();
            tree.load(&self.store, size.saturating_sub(1)).await?;
            let keys: Vec<VerifyKey> = self.list_keys().map(Identity::verify_key).collect();
            if size <= tree.size && tree.root(size) == Some(root) {
                old = size;
            } else if last.find_signer(&keys).is_some() {
                tracing::error!(
                    signed = size,
                    stored = tree.size,
                    "a party holds a checkpoint that this store has lost, so the store is an older copy; stop the service, and \
                     run `quorate authority recover` at an authority or `quorate store restored` at an aggregator"
                );
                self.begin(Some(&origin), size).await?;
                note = self.catch_up(&mut tree).await?;
            }
        }
        let proof = tree.prove_consistency(old, tree.size).ok_or(StoreError::BadNumber)?;
        let request = AddCheckpoint { old, proof, note: &note }.to_string();
        let mut update = LogUpdate { request, release: None, cosigned: Vec::new() };
        for text in cosigned {
            let Ok(earlier) = LogCheckpoint::parse(text) else { continue };
            tree.load(&self.store, earlier.size.saturating_sub(1)).await?;
            if let Some(proof) = tree.prove_consistency(earlier.size, tree.size) {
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
