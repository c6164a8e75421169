//! The flags that protect a store: the key that seals its secrets, and its rollback guard.

use std::path::{Path, PathBuf};

use crate::warning;
use anyhow::bail;
use clap::Args;
use quorate_runtime::internal::key_source::{key_from, load_store_key, printed, read};
use quorate_runtime::internal::{FirstSealing, lacks_guard};
use quorate_runtime::store::{StoreKey, StoreOptions};
use sha2::{Digest as _, Sha256};

/// The key and the rollback guard of a store.
#[derive(Clone, Debug, Default, Args)]
pub struct StoreArgs {
    /// File with the key that seals the store's secrets and a party's inputs, for example from `openssl rand -hex 32`. A sealed
    /// store opens only with this key. The default is the systemd credential `quorate-store-key`, if it exists.
    #[arg(long, value_name = "FILE", conflicts_with = "key_command")]
    store_key: Option<PathBuf>,
    /// Shell command that prints the store key, for example from a key management service.
    #[arg(long, value_name = "COMMAND")]
    key_command: Option<String>,
    /// Folder on another volume than the store's, which notices an older copy of the store and two running
    /// copies. Once used, the store opens with it alone.
    #[arg(long = "rollback-guard", value_name = "DIR")]
    witness: Option<PathBuf>,
}

impl StoreArgs {
    /// Returns the options of the store, after reading the key or running its command.
    pub fn options(&self) -> anyhow::Result<StoreOptions> {
        Ok(StoreOptions {
            key: load_store_key(self.store_key.as_deref(), self.key_command.as_deref())?,
            witness: self.witness.clone(),
            ..StoreOptions::default()
        })
    }

    /// As [`Self::options`], with a key that does not seal the store. A mistyped key would lock its process out.
    pub fn options_to_read(&self) -> anyhow::Result<StoreOptions> {
        let options = self.options()?;
        Ok(StoreOptions { key: options.key.map(|key| FirstSealing::Never.apply(key)), ..options })
    }

    /// As [`Self::options_to_read`], for a command that writes the store in `dir` but must not give it its first guard.
    pub async fn options_as_stored(&self, dir: &Path) -> anyhow::Result<StoreOptions> {
        let mut options = self.options_to_read()?;
        if options.witness.is_some() && lacks_guard(dir).await {
            warning!(
                "the store has no rollback guard yet; start its process with --rollback-guard"
            );
            options.witness = None;
        }
        Ok(options)
    }
}

/// The source of a store's next key.
#[derive(Clone, Debug, Args)]
#[group(required = true, multiple = false)]
pub struct NewKeyArgs {
    /// File with the new key, such as `openssl rand -hex 32` makes.
    #[arg(long, value_name = "FILE")]
    new_key: Option<PathBuf>,
    /// Shell command that prints the new key, the same one every time, such as that of a key management service.
    #[arg(long, value_name = "COMMAND")]
    new_key_command: Option<String>,
}

impl NewKeyArgs {
    /// Reads the file or runs the command, twice: a store under a key that nobody can get again is lost.
    pub fn key(&self) -> anyhow::Result<StoreKey> {
        let fetch = || match (&self.new_key, &self.new_key_command) {
            (Some(file), _) => Ok((format!("--new-key {}", file.display()), read(file)?)),
            (None, Some(command)) => {
                Ok(("--new-key-command".to_owned(), printed("--new-key-command", command)?))
            }
            (None, None) => bail!("the new key is missing; give --new-key or --new-key-command"),
        };
        let ((source, bytes), (_, again)) = (fetch()?, fetch()?);
        if Sha256::digest(&*bytes) != Sha256::digest(&*again) {
            bail!(
                "{source} returns a different key when it is read again, so the store could never be opened; save the key \
                 first: openssl rand -hex 32 > new.key"
            );
        }
        key_from(&source, &bytes)
    }
}
