//! Reads the key that seals a store, from a file, a command or a credential of systemd.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use zeroize::Zeroizing;

use super::StoreKey;
use super::seal::FirstSealing;

/// The credential of a systemd unit (`LoadCredential=`) that is the key where no other is given.
const CREDENTIAL: &str = "quorate-store-key";
/// Longest key read, in bytes.
const MAX_KEY_BYTES: usize = 4096;

/// Returns the key in a `file`, or that a `command` prints, or else the credential if there is one.
///
/// # Errors
/// If the source cannot be read, or holds no key.
pub fn load_store_key(
    file: Option<&Path>,
    command: Option<&str>,
) -> anyhow::Result<Option<StoreKey>> {
    let (from, bytes) = match (file, command) {
        (Some(file), _) => (format!("--store-key {}", file.display()), read(file)?),
        (None, Some(command)) => {
            let (flag, command) = ("--key-command", command.to_owned());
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

/// Returns the key that the `bytes` of a `source` make.
///
/// # Errors
/// If they are too few.
pub fn key_from(source: &str, bytes: &[u8]) -> anyhow::Result<StoreKey> {
    StoreKey::from_bytes(bytes).with_context(|| {
        format!("{source} provides fewer than 16 bytes; generate a key with `openssl rand -hex 32`")
    })
}

/// Returns the content of a key file.
///
/// # Errors
/// If it cannot be read, or is too long.
pub fn read(file: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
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

/// Returns what the `command` of a `flag` prints.
///
/// # Errors
/// If it fails.
pub fn printed(flag: &str, command: &str) -> anyhow::Result<Zeroizing<Vec<u8>>> {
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
