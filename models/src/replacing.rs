//! Writes results into files that are closed to other users.

use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_files::{OWNER_ONLY, replace_file};
use quorate_protocols::json::Hex32;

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
