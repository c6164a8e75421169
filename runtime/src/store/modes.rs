//! A store's files belong to its owner alone, whatever a copy or a restore made of their modes.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::Path;

use super::{BLOBS, DATABASE, StoreError};

/// Takes all rights of other users away from the store in `dir`.
///
/// The folder itself stays open, with a warning, where it is not ours to close: because it holds more
/// than the store, or belongs to another user, as the root of a mounted volume may. What it holds of the
/// store is closed all the same.
pub(super) fn close(dir: &Path) -> Result<(), StoreError> {
    let mut alone = true;
    for entry in fs::read_dir(dir).map_err(StoreError::io(dir))? {
        let entry = entry.map_err(StoreError::io(dir))?;
        let (name, path) = (entry.file_name(), entry.path());
        if !is_ours(&name) {
            // Every new volume has this folder.
            alone &= name == "lost+found";
            continue;
        }
        match close_one(&path) {
            Ok(true) => {}
            Ok(false) => return Err(StoreError::Exposed(path)),
            // The database takes its log and index away when its last connection closes, as one of a
            // process that is just ending does.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(StoreError::io(&path)(error)),
        }
    }
    if alone {
        close_one(dir).map_err(StoreError::io(dir))?;
    }
    if is_open(dir).map_err(StoreError::io(dir))? {
        let dir = dir.display();
        tracing::warn!(%dir, "other users can read this folder; use a separate folder for the store");
    }
    Ok(())
}

/// Whether a name in the folder is the store's: beside the database lie its log and index.
fn is_ours(name: &OsStr) -> bool {
    // A service leaves its operator's token and its root there.
    let beside = ["lock", BLOBS, super::MOVED, "operator.token", "root.pem"];
    beside.iter().any(|own| name == *own)
        || quorate_files::is_staged(name)
        || name.as_encoded_bytes().starts_with(DATABASE.as_bytes())
}

/// Closes one file or folder; false if it stays open.
#[cfg(unix)]
fn close_one(path: &Path) -> io::Result<bool> {
    use std::os::unix::fs::PermissionsExt;
    let mut permissions = fs::metadata(path)?.permissions();
    if permissions.mode() & 0o077 == 0 {
        return Ok(true);
    }
    permissions.set_mode(permissions.mode() & !0o077);
    // Some file systems take a mode without an error and do not keep it.
    Ok(fs::set_permissions(path, permissions).is_ok() && !is_open(path)?)
}

#[cfg(unix)]
fn is_open(path: &Path) -> io::Result<bool> {
    use std::os::unix::fs::PermissionsExt;
    Ok(fs::metadata(path)?.permissions().mode() & 0o077 != 0)
}

#[cfg(not(unix))]
fn close_one(_: &Path) -> io::Result<bool> {
    Ok(true)
}

#[cfg(not(unix))]
fn is_open(_: &Path) -> io::Result<bool> {
    Ok(false)
}
