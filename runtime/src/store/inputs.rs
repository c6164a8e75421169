//! Seals a party's inputs at rest: the records and machines that follow from its rows, and all its blob files.
//!
//! They are sealed under a random key, which is a secret of the store. A change of the store key thus stays one transaction.
//!
//! # Security
//! Names and lengths stay readable. A vector's name is its hash, against which a thief can test guesses.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use quorate_crypto::secret::Secret;
use rand_core::Rng as _;

use super::db::on;
use super::seal::MARK;
use super::{
    Batch, LongFile, Store, StoreError, StoreKey, blocking, folder, open_private, sync_dir,
};
use crate::clock::os_rng;

/// Kinds of the records and machines that follow from a party's rows.
pub(super) const INPUTS: [&str; 20] = [
    "bulk",
    "forest-data",
    "payments-kept",
    "payments-out",
    "payments-piece",
    "table-memory",
    "table-rows",
    "table-sketch",
    "tables",
    "vertical-ciphertext",
    "vertical-features",
    "vertical-orders",
    "vertical-party",
    "vertical-rows",
    "vertical-scores",
    "vertical-tree-part",
    "vertical-tree-scores",
    "vertical-trees",
    "vertical-trees-party",
    "vertical-weights",
];
/// The record with the key of the inputs. Earlier versions know its kind as a secret, so they include it when they rekey.
const KEY: (&str, &str) = ("key-secret", "inputs");
/// Extension of a sealed chunk's file.
pub(super) const SEALED_CHUNK: &str = "sealed-chunk";
/// Extension of a sealed long object's file.
pub(super) const SEALED_LONG: &str = "sealed-long";

impl Store {
    /// Seals a party's inputs from now on, including those that are stored already. Does nothing without a store key.
    #[doc(hidden)]
    pub async fn seal_inputs(&self) -> Result<(), StoreError> {
        if !self.is_sealed() || self.blobs().key().is_some() {
            return Ok(());
        }
        let mut key = vec![0; 32];
        os_rng().fill_bytes(&mut key);
        self.commit(Batch::new().insert_new_record(KEY.0, KEY.1, key)).await?;
        self.open_inputs().await
    }

    /// Loads the key of the inputs, if the store has one, and seals what a crash or an earlier version has left open.
    pub(super) async fn open_inputs(&self) -> Result<(), StoreError> {
        let Some(key) = self.get_record(KEY.0, KEY.1).await? else { return Ok(()) };
        let key = StoreKey::of_random(&Secret::new(key)).ok_or(StoreError::BadNumber)?;
        self.blobs().set_key(key.clone());
        let mut has_changed = false;
        for kind in INPUTS {
            let sql = "SELECT key FROM records WHERE kind = $1 AND substr(value, 1, 8) != $2";
            for name in self.list_unsealed(sql, kind).await? {
                let value = self.require_record(kind, &name).await?;
                self.commit(Batch::new().put_record(kind, &name, value)).await?;
                has_changed = true;
            }
            let sql = "SELECT id FROM machines WHERE kind = $1 AND substr(state, 1, 8) != $2";
            for id in self.list_unsealed(sql, kind).await? {
                let Some((version, state)) = self.load_machine(kind, &id).await? else { continue };
                self.commit(Batch::new().put_machine(kind, &id, version, state)).await?;
                has_changed = true;
            }
        }
        if let Some(root) = self.blobs().root().map(Path::to_owned) {
            blocking(move || seal_files(&root, &key)).await?;
        }
        if has_changed { self.scrub().await } else { Ok(()) }
    }

    async fn list_unsealed(
        &self,
        sql: &'static str,
        kind: &str,
    ) -> Result<Vec<String>, StoreError> {
        Ok(on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(kind).bind(MARK).fetch_all(db).await?
        }))
    }
}

/// Replaces each unsealed file. The original goes last, so the next start repeats an interrupted replacement.
fn seal_files(root: &Path, key: &StoreKey) -> Result<(), StoreError> {
    let mut files: Vec<PathBuf> = Vec::new();
    folder::walk(root, &mut |path| {
        files.push(path.to_owned());
        Ok(())
    })?;
    for path in files {
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("chunk") => {
                let chunk = Secret::new(fs::read(&path).map_err(StoreError::io(&path))?);
                let sealed = key.seal(SEALED_CHUNK, "", chunk.expose());
                let target = path.with_extension(SEALED_CHUNK);
                let mut file = open_private(&target)?;
                let written = file.write_all(&sealed).and_then(|()| file.sync_all());
                written.map_err(StoreError::io(&target))?;
            }
            Some("long") => LongFile::open(&path)?.copy(path.with_extension(SEALED_LONG), key)?,
            _ => continue,
        }
        let dir = path.parent().unwrap_or(root);
        sync_dir(dir)?;
        fs::remove_file(&path).map_err(StoreError::io(&path))?;
        sync_dir(dir)?;
    }
    Ok(())
}
