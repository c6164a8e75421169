//! Implements the one way to replace a file, so that readers see either the old content or the new one. Only Quorate's own crates
//! may use it.

#![forbid(unsafe_code)]

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use tempfile::NamedTempFile;

/// The mode of a file that only its owner can read.
pub const OWNER_ONLY: u32 = 0o600;
/// The mode of a file that the user's umask alone restricts.
pub const BY_UMASK: u32 = 0o666;
const STAGED_PREFIX: &str = ".quorate-staged-";

/// The next version of a file. If it is dropped, the file stays as it is.
#[derive(Debug)]
pub struct StagedFile<'a> {
    target: &'a Path,
    staged: NamedTempFile,
}

impl<'a> StagedFile<'a> {
    /// Creates an empty file with this `mode` in the folder of `target`.
    ///
    /// # Errors
    /// When the folder takes no new file.
    pub fn beside(target: &'a Path, mode: u32) -> io::Result<Self> {
        let create =
            |path: &Path| fs::File::options().write(true).create_new(true).mode(mode).open(path);
        let folder = target.parent().unwrap_or(target);
        let staged = tempfile::Builder::new().prefix(STAGED_PREFIX).make_in(folder, create)?;
        Ok(Self { target, staged })
    }

    /// Writes `content` to the disk, and gives it the target's name.
    ///
    /// # Errors
    /// When the file cannot be written or renamed.
    pub fn commit(mut self, content: &[u8]) -> io::Result<()> {
        self.staged.as_file_mut().write_all(content)?;
        self.staged.as_file().sync_all()?;
        // This path is absolute.
        let folder = self.staged.path().parent().map(fs::File::open);
        self.staged.persist(self.target)?;
        if let Some(Ok(folder)) = folder {
            // A drop folder cannot be opened, and some file systems sync no folder. A caller that depends on it syncs again.
            let _ = folder.sync_all();
        }
        Ok(())
    }
}

/// Returns whether this is the name of a [`StagedFile`], which a crash can leave behind.
#[must_use]
pub fn is_staged(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(STAGED_PREFIX.as_bytes())
}

/// Replaces an output that the user has named. Only its owner can read a new file, and a replaced one keeps its mode. A file that
/// cannot be replaced is overwritten in place.
///
/// # Errors
/// When the file cannot be written.
pub fn replace_file(file: &Path, content: &[u8]) -> io::Result<()> {
    // Of a link the file behind it is replaced.
    let file = &fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let Ok(before) = fs::metadata(file) else {
        return StagedFile::beside(file, OWNER_ONLY)?.commit(content);
    };
    if !before.is_file() {
        return fs::write(file, content);
    }
    let replaced = StagedFile::beside(file, OWNER_ONLY).and_then(|new| {
        new.staged.as_file().set_permissions(before.permissions())?;
        new.commit(content)
    });
    match replaced {
        // A folder may take no new file, and a file that is mounted by itself cannot be replaced.
        Err(error) if is_about_folder(&error) => fs::write(file, content),
        replaced => replaced,
    }
}

fn is_about_folder(error: &io::Error) -> bool {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy)
}
