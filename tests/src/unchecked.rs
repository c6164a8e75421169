//! Checks that need a tool which is not here.

use std::path::Path;
use std::process::Command;

/// Notes what a test cannot check and why, for the last lines of `make test`.
///
/// # Panics
/// In CI, where every tool has to be there.
pub fn unchecked(what: &str, why: &str) {
    assert!(note("--unchecked", what, why), "{what} must be tested in CI: {why}");
}

/// As [`unchecked`], for data that the project may not contain. A bare checkout passes CI without it.
pub fn report_absent(what: &str, why: &str) {
    assert!(note("--absent", what, why), "cannot run scripts/step.sh");
}

fn note(kind: &str, what: &str, why: &str) -> bool {
    eprintln!("not tested: {what}: {why}");
    let step = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/step.sh");
    Command::new(step).args([kind, what, why]).status().is_ok_and(|noted| noted.success())
}
