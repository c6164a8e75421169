//! Files encrypted by `age`: backups.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read as _, Write};
use std::path::Path;

use age::secrecy::ExposeSecret as _;
use age::{Decryptor, Encryptor, Identity, IdentityFile, Recipient};
use anyhow::{Context as _, bail};
use zeroize::Zeroizing;

/// Longest file read, in bytes.
const MAX_BYTES: u64 = 256 << 20;

/// # Errors
/// A text that is no public key of `age`.
pub(crate) fn check_recipient(text: &str) -> Result<(), String> {
    recipient(text).map(drop)
}

/// Encrypts what `write` writes, for everybody in `recipients`.
///
/// # Errors
/// [`ErrorKind::InvalidInput`] for recipients that are none, or that do not go together.
pub(crate) fn seal(
    recipients: &[String],
    write: &dyn Fn(&mut dyn Write) -> io::Result<()>,
) -> io::Result<Vec<u8>> {
    let refuse = |why: String| io::Error::new(ErrorKind::InvalidInput, why);
    let recipients = recipients.iter().map(|text| recipient(text)).collect::<Result<Vec<_>, _>>();
    let recipients = recipients.map_err(refuse)?;
    let encryptor = Encryptor::with_recipients(recipients.iter().map(AsRef::as_ref));
    let encryptor = encryptor.map_err(|error| refuse(error.to_string()))?;
    let mut sealed = Vec::new();
    let mut output = encryptor.wrap_output(&mut sealed)?;
    write(&mut output)?;
    output.finish()?;
    Ok(sealed)
}

fn recipient(text: &str) -> Result<Box<dyn Recipient>, String> {
    let text = text.trim();
    if let Ok(known) = text.parse::<age::pq::Recipient>() {
        return Ok(Box::new(known));
    }
    // Most keys of today are of this kind: whoever has one decides.
    #[expect(deprecated, reason = "not safe against quantum computers, as its owner was told")]
    let known = text.parse::<age::x25519::Recipient>();
    // Not the text itself, which may be a secret key that was given by mistake.
    let known =
        known.map_err(|_| "expected an age public key, which begins with age1".to_owned())?;
    Ok(Box::new(known))
}

/// A new key: the public half, and the secret one.
pub fn new_key() -> anyhow::Result<(String, Zeroizing<String>)> {
    let key = age::pq::Identity::generate();
    let secret = Zeroizing::new(key.to_string().expose_secret().to_owned());
    Ok((key.to_public().to_string(), secret))
}

/// What is in `file`, for whoever has the secret key in `identity`.
///
/// # Errors
/// Which of the two files is wrong, and how.
pub fn open(file: &Path, identity: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let of_file = || file.display().to_string();
    let keys = IdentityFile::from_file(identity.display().to_string())
        .and_then(|keys| keys.into_identities().map_err(io::Error::other))
        .with_context(|| format!("--identity {}", identity.display()))?;
    let sealed = File::open(file).with_context(of_file)?;
    let length = sealed.metadata().with_context(of_file)?.len();
    if length > MAX_BYTES {
        bail!("{} is longer than {MAX_BYTES} bytes, so it is not a backup", file.display());
    }
    let sealed = Decryptor::new_buffered(BufReader::new(sealed))
        .with_context(|| format!("{} is not a backup from `quorate backup`", file.display()))?;
    let mut plain = sealed
        .decrypt(keys.iter().map(|key| key.as_ref() as &dyn Identity))
        .with_context(|| format!("{} cannot be read with this --identity", file.display()))?;
    // The plain text is shorter than the file, and a buffer that grows leaves secrets behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(usize::try_from(length)? + 1));
    plain.read_to_end(&mut bytes).with_context(|| format!("{} is damaged", file.display()))?;
    Ok(bytes)
}
