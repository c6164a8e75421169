//! Stores an owner's consent to single jobs. These are files beside the store's database, which a running party keeps locked.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::api::Hex32;
use crate::result_file::replace_file;

/// The content of an owner's answer. Earlier versions wrote empty files, which lifted only the limits of one run and no policy.
const CONSENT: &[u8] = b"protection\n";

/// Returns the folder in which a party and its owner leave their words about jobs.
#[must_use]
pub fn locate_consents(store: &Path) -> PathBuf {
    store.join("consent")
}

/// Returns whether the owner has approved a job.
#[must_use]
pub fn is_approved(store: &Path, job: Hex32) -> bool {
    fs::read(locate_consents(store).join(format!("{job}.yes"))).is_ok_and(|word| word == CONSENT)
}

/// Stores that the owner approves a job, or rejects it.
///
/// # Errors
/// If the store's folder cannot be written.
pub fn answer_job(store: &Path, job: Hex32, approves: bool) -> io::Result<()> {
    let folder = locate_consents(store);
    fs::create_dir_all(&folder)?;
    let [answer, opposite] = if approves { ["yes", "no"] } else { ["no", "yes"] };
    match fs::remove_file(folder.join(format!("{job}.{opposite}"))) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => replace_file(&folder.join(format!("{job}.{answer}")), CONSENT),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_approval_of_an_earlier_version_is_no_consent() {
        let (store, job) = (tempfile::tempdir().unwrap(), Hex32([7; 32]));
        let folder = locate_consents(store.path());
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join(format!("{job}.yes")), "").unwrap();
        assert!(!is_approved(store.path(), job));
        for approves in [true, false] {
            answer_job(store.path(), job, approves).unwrap();
            assert_eq!(is_approved(store.path(), job), approves);
        }
    }
}
