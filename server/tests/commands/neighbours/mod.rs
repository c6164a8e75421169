//! Tests Quorate with the programs around it: balancers, buckets, poolers, OpenSSL, XGBoost and spreadsheets.

use std::fs::{self, File};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::{ChildProcess, PATIENCE, quorate, text};

mod balancers;
mod certificates;
mod databases;
mod files;
mod sql;
mod storage;

/// Waits until `is_done` returns true.
fn wait_until(what: &str, mut is_done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_done() {
        assert!(start.elapsed() < PATIENCE, "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Returns a loopback port that is free now.
fn find_free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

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
fn run_sql(database: &str, statements: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, statements).unwrap();
    let mut psql = Command::new("psql");
    psql.args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database, "-f"]).arg(file.path());
    let done = psql.output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));
    text(&done.stdout)
}

/// A service whose store is the folder `store`, and whose output goes to a file.
pub(super) struct LoggedService {
    _running: ChildProcess,
    log: PathBuf,
    pub(super) port: u16,
}

impl LoggedService {
    /// Starts `quorate` with these arguments in `dir`.
    pub(super) fn start(dir: &Path, arguments: &str) -> Self {
        Self::try_start(dir, quorate().args(arguments.split(' '))).unwrap()
    }

    /// Starts a service in `dir`, and returns its output if it exits instead of listening.
    fn try_start(dir: &Path, command: &mut Command) -> Result<Self, String> {
        let log = dir.join("service.log");
        let file = File::create(&log).unwrap();
        command.args(["--store", "store"]).current_dir(dir).env_remove("RUST_LOG");
        if !command.get_args().any(|argument| argument == "--listen") {
            command.args(["--listen", "127.0.0.1:0"]);
        }
        let child = command.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();
        let (mut running, mut port) = (ChildProcess(child), None);
        wait_until("the service", || {
            let printed = fs::read_to_string(&log).unwrap();
            let rest = printed.split_once("listening on 127.0.0.1:").map(|(_, rest)| rest);
            port = rest.and_then(|rest| rest.split_once('\n')?.0.parse().ok());
            port.is_some() || running.0.try_wait().unwrap().is_some()
        });
        match port {
            Some(port) => Ok(Self { _running: running, log, port }),
            None => Err(fs::read_to_string(&log).unwrap()),
        }
    }

    /// Waits until the log contains `words`.
    pub(super) fn wait_for_log(&self, words: &str) {
        wait_until(words, || fs::read_to_string(&self.log).unwrap().contains(words));
    }
}
