//! Proves that a request for a backup comes from somebody who can write to the service's store.
//!
//! The address of a connection cannot prove that. A proxy or tunnel on the service's machine makes every caller look
//! local, and nginx adds no header by default.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use sha2::{Digest as _, Sha256};

/// An empty file in the store's folder whose name approves one list of recipients. Dropping the value removes the file.
pub struct BackupApproval(PathBuf);

impl BackupApproval {
    /// Approves backups for `recipients`. Prints a note if the folder is not writable.
    pub fn create(store: &Path, recipients: &[String]) -> Self {
        let path = locate(store, recipients);
        if let Err(error) = File::create(&path) {
            eprintln!(
                "note: cannot write to {} ({error}), so the service accepts only the keys in its settings",
                store.display()
            );
        }
        Self(path)
    }

    /// Returns whether backups for exactly these recipients are approved.
    pub(super) fn exists(store: &Path, recipients: &[String]) -> bool {
        locate(store, recipients).is_file()
    }
}

impl Drop for BackupApproval {
    fn drop(&mut self) {
        // A file that is left behind approves only keys that the operator chose.
        drop(fs::remove_file(&self.0));
    }
}

fn locate(store: &Path, recipients: &[String]) -> PathBuf {
    let mut hash = Sha256::new();
    recipients.iter().for_each(|recipient| hash.update(Sha256::digest(recipient)));
    store.join(format!("backup-{}.approved", hex::encode(hash.finalize())))
}
