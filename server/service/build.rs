//! Passes the commit of the sources to the crate as `QUORATE_BUILD_COMMIT`.

use std::env;
use std::path::Path;
use std::process::Command;

/// Folders with the code of the programs, relative to this crate.
const SOURCES: [&str; 17] = [
    "src",
    "../aggregator/src",
    "../authority/src",
    "../src",
    "../../Cargo.lock",
    "../../cli/demo/src",
    "../../cli/launcher/src",
    "../../cli/src",
    "../../client-sdk/src",
    "../../crypto/src",
    "../../lab/src",
    "../../models/kernels/src",
    "../../models/src",
    "../../protocols/src",
    "../../runtime/files/src",
    "../../runtime/pages/src",
    "../../runtime/src",
];

fn git(arguments: &[&str]) -> Option<String> {
    let done = Command::new("git").args(arguments).output().ok()?;
    done.status.success().then(|| String::from_utf8_lossy(&done.stdout).trim().to_owned())
}

/// Returns the commit that is checked out, marked if the code differs from it.
fn checked_out() -> Option<String> {
    // An unpacked archive can lie within the repository of another project.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    let commit = git(&["rev-parse", "--short=8", "HEAD"])?;
    let status = ["--no-optional-locks", "status", "--porcelain", "--"];
    let changes = git(&[&status[..], &SOURCES].concat())?;
    Some(if changes.is_empty() { commit } else { format!("{commit}-modified") })
}

fn main() {
    println!("cargo::rerun-if-env-changed=QUORATE_COMMIT");
    if let Ok(commit) = env::var("QUORATE_COMMIT") {
        return println!("cargo::rustc-env=QUORATE_BUILD_COMMIT={commit}");
    }
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    // An incremental build names no commit, or each edit would compile this crate and the authority again.
    println!("cargo::rerun-if-env-changed=CARGO_INCREMENTAL");
    if !is_release && !env::var("CARGO_INCREMENTAL").is_ok_and(|value| value == "0") {
        return println!("cargo::rustc-env=QUORATE_BUILD_COMMIT=unknown");
    }
    let mut watched = SOURCES.map(str::to_owned).to_vec();
    // A commit that changes no code would otherwise make developers link all tests again.
    if is_release {
        let files = ["HEAD", "logs/HEAD"].iter();
        watched.extend(files.filter_map(|file| git(&["rev-parse", "--git-path", file])));
    }
    for path in watched.iter().filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
    let commit = checked_out();
    println!("cargo::rustc-env=QUORATE_BUILD_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}
