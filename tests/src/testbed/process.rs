//! Child processes that end with their test.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::wait_until;

/// A process that is killed when this value is dropped.
#[derive(Debug)]
pub struct ChildProcess(pub Child);

impl ChildProcess {
    /// Starts `command`, and appends both of its outputs to the file `log`.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let log = File::options().create(true).append(true).open(log).unwrap();
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        Self(command.spawn().unwrap())
    }

    /// Waits for the process to exit, and returns whether it succeeded.
    pub fn ends(&mut self) -> bool {
        wait_until("a process to exit", || self.has_exited());
        self.0.wait().unwrap().success()
    }

    pub fn has_exited(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }

    /// Sends a signal such as `-STOP` to the process, or to its whole group if it leads one.
    pub fn signal(&self, signal: &str) {
        let send = |target: String| {
            let mut kill = Command::new("kill");
            kill.args([signal, "--", &target]).stderr(Stdio::null()).status().unwrap().success()
        };
        let id = self.0.id();
        assert!(send(format!("-{id}")) || send(id.to_string()), "cannot signal process {id}");
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A service that accepts connections, and whose output goes to a file.
#[derive(Debug)]
pub struct LoggedService {
    pub process: ChildProcess,
    pub address: SocketAddr,
    log: PathBuf,
    /// Length of the log before this start.
    log_start: usize,
}

impl LoggedService {
    /// Starts a service and waits until it listens. Selects a free port unless the command has `--listen` or `--config`.
    ///
    /// Returns the service's output if it exits instead.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        if !command.get_args().any(|word| word == "--listen" || word == "--config") {
            command.args(["--listen", "127.0.0.1:0"]);
        }
        let log_start = read_log(log, 0).len();
        let (mut process, mut address) = (ChildProcess::start(command, log), None);
        wait_until("a service to listen", || {
            let has_exited = process.has_exited();
            address = find_address(&read_log(log, log_start));
            address.is_some() || has_exited
        });
        let address = address.ok_or_else(|| read_log(log, log_start))?;
        Ok(Self { process, address, log: log.to_owned(), log_start })
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns what the service has printed since this start.
    pub fn log(&self) -> String {
        read_log(&self.log, self.log_start)
    }

    /// Waits until the service has printed `words`.
    pub fn wait_for_log(&self, words: &str) {
        wait_until(words, || self.log().contains(words));
    }
}

/// Returns a log from the byte `start` on, or nothing if the file does not exist yet.
pub(super) fn read_log(log: &Path, start: usize) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    super::text(bytes.get(start..).unwrap_or_default())
}

/// Returns the address of the documented line `listening on ADDRESS`, once that line is complete.
pub fn find_address(log: &str) -> Option<SocketAddr> {
    let mut lines = log.split_inclusive('\n');
    lines.find_map(|line| line.strip_prefix("listening on ")?.strip_suffix('\n')?.parse().ok())
}
