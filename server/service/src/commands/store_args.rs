//! The flags that protect a store: the key that seals its secrets, and its rollback guard.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use clap::Args;
use quorate_runtime::internal::{FirstSealing, lacks_guard};
use quorate_runtime::store::{StoreKey, StoreOptions};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// The credential of a systemd unit (`LoadCredential=`) that is the key where no other is given.
const CREDENTIAL: &str = "quorate-store-key";
/// Longest key read, in bytes.
const MAX_KEY_BYTES: usize = 4096;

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
    #[arg(long = "rollback-guard", alias = "witness", value_name = "DIR")]
    witness: Option<PathBuf>,
}

impl StoreArgs {
    /// Returns the options of the store, after reading the key or running its command.
    pub fn options(&self) -> anyhow::Result<StoreOptions> {
        Ok(StoreOptions {
            key: self.key()?,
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
            eprintln!(
                "warning: the store has no rollback guard yet; start its process with --rollback-guard"
            );
            options.witness = None;
        }
        Ok(options)
    }

    fn key(&self) -> anyhow::Result<Option<StoreKey>> {
        let (from, bytes) = match (&self.store_key, &self.key_command) {
            (Some(file), _) => (format!("--store-key {}", file.display()), read(file)?),
            (None, Some(command)) => {
                let (flag, command) = ("--key-command", command.clone());
                let fetch = move || key_from(flag, &printed(flag, &command)?);
                let key = fetch()?;
                return Ok(Some(FirstSealing::IfStable(Arc::new(move || fetch().ok())).apply(key)));
            }
            (None, None) => {
                let folder = std::env::var_os("CREDENTIALS_DIRECTORY");
                let file = folder.map(|folder| PathBuf::from(folder).join(CREDENTIAL));
                match file.filter(|file| file.is_file()) {
                    Some(file) => (format!("the credential {CREDENTIAL}"), read(&file)?),
                    None => return Ok(None),
                }
            }
        };
        key_from(&from, &bytes).map(Some)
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

fn key_from(source: &str, bytes: &[u8]) -> anyhow::Result<StoreKey> {
    StoreKey::from_bytes(bytes).with_context(|| {
        format!("{source} provides fewer than 16 bytes; generate a key with `openssl rand -hex 32`")
    })
}

fn read(file: &PathBuf) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    // One allocation: what a growing buffer leaves behind is not zeroized.
    let mut bytes = Zeroizing::new(Vec::with_capacity(MAX_KEY_BYTES + 1));
    let read =
        File::open(file).and_then(|f| f.take(MAX_KEY_BYTES as u64 + 1).read_to_end(&mut bytes));
    read.with_context(|| format!("cannot read the store key {}", file.display()))?;
    if bytes.len() > MAX_KEY_BYTES {
        bail!(
            "{} is longer than {MAX_KEY_BYTES} bytes, so it is not a key; create one with `openssl rand -hex 32`",
            file.display()
        );
    }
    Ok(bytes)
}

fn printed(flag: &str, command: &str) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let run = |program: &str, arguments: &[&str]| {
        Command::new(program).args(arguments).stdin(Stdio::null()).stderr(Stdio::inherit()).output()
    };
    let done = match run("sh", &["-c", command]) {
        // The container image has no shell.
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let words = command.split_whitespace().collect::<Vec<_>>();
            let why = || {
                format!(
                    "there is no `sh`, so {flag} must be the path of a program and its arguments, without quotes"
                )
            };
            let (program, arguments) = words.split_first().with_context(why)?;
            run(program, arguments).with_context(why)?
        }
        done => done.with_context(|| format!("{flag} cannot be run"))?,
    };
    let bytes = Zeroizing::new(done.stdout);
    if !done.status.success() {
        bail!(
            "{flag} failed with {}; the command must print the key and exit with status 0",
            done.status
        );
    }
    Ok(bytes)
}
