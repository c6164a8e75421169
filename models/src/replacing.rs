//! Implements the one way to write a file: closed to other users, and replaced as a whole.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_protocols::json::Hex32;

const OWNER_ONLY: u32 = 0o600;

/// Writes the result of a job without replacing `file`, and returns where it is: in `file` if there
/// is no such file yet, and otherwise beside it, with the beginning of the job's id in its name.
///
/// # Errors
/// When the file cannot be written.
pub fn write_beside(file: &Path, job: Hex32, content: &[u8]) -> io::Result<PathBuf> {
    let mut place = file.to_owned();
    if file.is_file() {
        let id: String = job.to_string().chars().take(8).collect();
        let mut name = file.file_stem().unwrap_or_default().to_owned();
        name.push(format!("-{id}"));
        if let Some(extension) = file.extension() {
            name.push(".");
            name.push(extension);
        }
        place.set_file_name(name);
    }
    replace_file(&place, content)?;
    Ok(place)
}

/// Returns an empty file to write into, for content that is too large for [`replace_file`]. Only its owner can read a new one.
///
/// # Errors
/// When the file cannot be written.
pub fn create_file(file: &Path) -> io::Result<fs::File> {
    fs::File::options().write(true).create(true).truncate(true).mode(OWNER_ONLY).open(file)
}

/// Writes a file so that readers see either the old content or the new one. Only its owner can read a new file, and a replaced one
/// keeps its mode.
///
/// # Errors
/// When the file cannot be written.
pub fn replace_file(file: &Path, content: &[u8]) -> io::Result<()> {
    // Of a link the file behind it is replaced.
    let file = &fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let before = fs::metadata(file).ok();
    if before.as_ref().is_some_and(|before| !before.is_file()) {
        return fs::write(file, content);
    }
    let mut random = [0; 8];
    getrandom::fill(&mut random).map_err(io::Error::other)?;
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.part", hex::encode(random)));
    let new = file.with_file_name(name);
    let mut options = fs::File::options();
    options.write(true).create_new(true).mode(OWNER_ONLY);
    let written = options.open(&new).and_then(|mut to| {
        if let Some(before) = &before {
            to.set_permissions(before.permissions())?;
        }
        to.write_all(content)?;
        to.sync_all()
    });
    let replaced = written.and_then(|()| fs::rename(&new, file));
    if replaced.is_err() {
        drop(fs::remove_file(&new));
    }
    match (replaced, before) {
        // A folder may take no new file, and a file that is mounted by itself cannot be replaced.
        (Err(error), Some(_)) if is_about_folder(&error) => fs::write(file, content),
        (replaced, _) => replaced,
    }
}

fn is_about_folder(error: &io::Error) -> bool {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy)
}
