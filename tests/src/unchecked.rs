//! Checks that need a tool or data which may not be here.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Notes what a test cannot check and why, for the last lines of `make test`.
///
/// # Panics
/// In CI, where every tool has to be there.
pub fn unchecked(what: &str, why: &str) {
    eprintln!("not tested: {what}: {why}");
    let step = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/step.sh");
    let noted = Command::new(step).args(["--unchecked", what, why]).status();
    assert!(noted.is_ok_and(|noted| noted.success()), "{what} must be tested in CI: {why}");
}

/// Returns the folder of public data that the project may not contain. Its tests are ignored, and lie in a module `outside_data`.
///
/// # Panics
/// If `QUORATE_OUTSIDE_DATA` is not set.
pub fn find_outside_data() -> PathBuf {
    std::env::var_os("QUORATE_OUTSIDE_DATA").expect("QUORATE_OUTSIDE_DATA names no folder").into()
}
