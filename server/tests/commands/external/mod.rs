//! Tests Quorate with the programs around it: Prometheus, balancers, databases, buckets, poolers, an HSM and OpenSSL.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use quorate_tests::testbed::{LoggedService, find_free_port, wait_until};

use super::{ChildProcess, quorate, text};

mod alerts;
mod balancers;
mod certificates;
#[cfg(feature = "shared")]
mod databases;
mod key_service;
#[cfg(feature = "shared")]
mod sql;
#[cfg(feature = "shared")]
mod storage;

/// Starts a program, and waits until it accepts connections on `port`.
fn start_listener(command: &mut Command, port: u16) -> ChildProcess {
    let child = command.stdin(Stdio::null()).spawn();
    let mut running = ChildProcess(child.expect("`scripts/setup.sh tests` installs this program"));
    wait_until("a listener", || {
        assert!(running.0.try_wait().unwrap().is_none(), "{command:?} has exited");
        TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    running
}

/// Runs `quorate` in `dir`, and returns its standard output, or both outputs if it fails.
fn run(dir: &Path, arguments: &str) -> Result<String, String> {
    let done = quorate().args(arguments.split(' ')).current_dir(dir).output().unwrap();
    let printed = text(&done.stdout);
    if done.status.success() { Ok(printed) } else { Err(printed + &text(&done.stderr)) }
}

/// Runs statements in PostgreSQL, and returns the rows that they print.
pub(crate) fn run_sql(database: &str, statements: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, statements).unwrap();
    let mut psql = Command::new("psql");
    psql.args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database, "-f"]).arg(file.path());
    let done = psql.output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));
    text(&done.stdout)
}

/// Starts a service with these arguments in `dir`. Its store is the folder `store`.
pub(super) fn start_service(dir: &Path, arguments: &str) -> LoggedService {
    try_start_service(dir, quorate().args(arguments.split(' '))).unwrap()
}

/// Starts a service in `dir`, and returns its output if it exits instead of listening.
fn try_start_service(dir: &Path, command: &mut Command) -> Result<LoggedService, String> {
    command.args(["--store", "store"]).current_dir(dir);
    LoggedService::start(command, &dir.join("service.log"))
}
