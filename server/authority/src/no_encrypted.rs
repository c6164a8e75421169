//! What stands for encrypted files in a program without the feature `backup`.

use std::io;
use std::path::Path;

use quorate_service::commands::lacks;
use zeroize::Zeroizing;

fn lack() -> anyhow::Error {
    lacks("a backup", "backup")
}

pub(crate) fn check_recipient(_text: &str) -> Result<(), String> {
    Err(lack().to_string())
}

pub(crate) fn seal(
    _recipients: &[String],
    _write: &dyn Fn(&mut dyn io::Write) -> io::Result<()>,
) -> io::Result<Vec<u8>> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, lack().to_string()))
}

pub fn new_key() -> anyhow::Result<(String, Zeroizing<String>)> {
    Err(lack())
}

pub fn open(_file: &Path, _identity: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    Err(lack())
}
