//! The programs need at most glibc 2.34, so that they run on Red Hat Enterprise Linux 9.
#![cfg(target_env = "gnu")]

use std::path::Path;
use std::process::Command;

use super::text;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

#[test]
fn the_programs_need_no_symbol_that_red_hat_9_lacks() {
    // `cargo test -p quorate-server` does not build the authority, whose code `quorate` contains.
    let authority = Path::new(PROGRAM).with_file_name("quorate-authority");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/glibc.sh");
    let mut check = Command::new(script);
    let done = check.arg(PROGRAM).args(authority.is_file().then_some(&authority)).output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));
}
