//! Starts services, parties and commands for tests and benches.
//!
//! [`Testbed`] runs the program `quorate` in a folder, as its users do. `in_process` runs a service inside the test's own
//! process, so that the test can use the SDK's types and a simulated clock. Failures panic.

#[cfg(feature = "in-process")]
pub mod in_process;
mod process;
mod service;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

pub use process::{ChildProcess, LoggedService, find_address};
pub use service::ServiceBuilder;

/// Far longer than any step takes, so that only a hang reaches it.
pub const PATIENCE: Duration = Duration::from_secs(300);

/// Fixes the noise of a test program.
pub const NOISE_SEED: &str = "QUORATE_NOISE_SEED";

/// Gives the stores of a test program that have no policy that of a temporary store.
pub const ANY_JOB: &str = "QUORATE_ANY_JOB";

/// Gives `quorate-test` the names of the installed programs, in a folder beside it. Returns the path of that `quorate`.
pub fn link_test_program(built: &str) -> String {
    let folder = Path::new(built).with_file_name("test-programs");
    std::fs::create_dir_all(&folder).unwrap();
    for name in ["quorate", "quorate-authority"] {
        if let Err(error) = std::os::unix::fs::symlink("../quorate-test", folder.join(name)) {
            assert_eq!(error.kind(), ErrorKind::AlreadyExists, "{}: {error}", folder.display());
        }
    }
    folder.join("quorate").display().to_string()
}

/// Waits until `is_done` returns true.
pub fn wait_until(what: &str, mut is_done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_done() {
        assert!(start.elapsed() < PATIENCE, "timed out waiting for {what}");
        // Many checks start a process, which takes the cores from the work that they wait for.
        let pause = start.elapsed() / 8;
        std::thread::sleep(pause.clamp(Duration::from_millis(25), Duration::from_millis(500)));
    }
}

/// Waits until nobody holds the lock of the store in `dir`.
///
/// A lock can outlive its store for a moment: each process that any test starts holds a copy until it runs its program.
pub fn wait_for_unlock(dir: &Path) {
    let Ok(lock) = File::open(dir.join("lock")) else { return };
    wait_until("a store to be unlocked", || lock.try_lock().is_ok());
    // Closing the file would leave the lock to such copies.
    lock.unlock().unwrap();
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Sends a request to a service on loopback, and returns the body of the answer.
pub fn fetch(base: &str, method: &str, path: &str, body: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(base.trim_start_matches("http://"))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let headers = format!("host: localhost\r\ncontent-length: {}", body.len());
    write!(stream, "{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{body}")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer.split_once("\r\n\r\n").unwrap_or_default().1.to_owned())
}

/// Waits until no other test, in any process, uses the fixed ports with this name. Dropping the
/// file frees them.
pub fn reserve_ports(name: &str) -> File {
    let path = std::env::temp_dir().join(format!("quorate-ports-{name}.lock"));
    // Another user's file can be locked, but not written.
    let lock = File::open(&path).or_else(|_| File::create(&path)).unwrap();
    lock.lock().unwrap();
    lock
}

/// Returns a loopback port that is free now.
pub fn find_free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

/// Returns a command that ignores the developer's own aggregator, token, proxy and log level. Its
/// noise follows from `QUORATE_TEST_SEED`, which is 1 by default. Its stores without a policy allow any job, unless
/// [`ANY_JOB`] is removed.
pub fn isolated_command(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new(program.as_ref());
    let own = "QUORATE_AGGREGATOR QUORATE_TOKEN RUST_LOG HTTPS_PROXY https_proxy NO_PROXY no_proxy";
    for name in own.split(' ') {
        command.env_remove(name);
    }
    command.env(NOISE_SEED, std::env::var_os("QUORATE_TEST_SEED").unwrap_or_else(|| "1".into()));
    command.env(ANY_JOB, "1");
    command
}

/// A temporary folder, and the named processes that run in it. Each process logs to `NAME.log`.
///
/// Arguments are passed as one string, separated by spaces. If a test panics, the testbed prints the end of every log.
#[derive(Debug)]
pub struct Testbed {
    /// The program for all later commands.
    pub program: PathBuf,
    /// The URL that later commands use by default.
    pub aggregator_url: Option<String>,
    /// Says by its name whether a service admits everybody. By default all do.
    pub is_open: fn(&str) -> bool,
    /// Whether stores without a policy have the default one, as in a user's program. Otherwise they allow any job.
    pub has_default_policy: bool,
    is_seeded: bool,
    // Declared before the folder, so that the processes end before it is removed.
    running: BTreeMap<String, ChildProcess>,
    dir: tempfile::TempDir,
}

impl Testbed {
    pub fn new(program: impl Into<PathBuf>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self {
            program: program.into(),
            aggregator_url: None,
            is_open: |_| true,
            has_default_policy: false,
            is_seeded: true,
            running: BTreeMap::new(),
            dir,
        }
    }

    /// Returns a testbed whose noise is secret, as in a user's program.
    pub fn with_secret_noise(program: impl Into<PathBuf>) -> Self {
        let mut testbed = Self::new(program);
        testbed.is_seeded = false;
        testbed
    }

    pub fn folder(&self) -> &Path {
        self.dir.path()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder().join(name)
    }

    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        std::fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    pub fn log_path(&self, name: &str) -> PathBuf {
        self.path(&format!("{name}.log"))
    }

    pub fn log(&self, name: &str) -> String {
        process::read_log(&self.log_path(name), 0)
    }

    /// Returns the program for a command of `quorate`, and its arguments. As in the packages, `quorate-authority` runs the
    /// authority if it stands beside `quorate`. The demos and the manual's examples test `quorate authority`.
    pub fn choose_program<'a>(&self, arguments: &'a str) -> (PathBuf, &'a str) {
        let own = self.program.with_file_name("quorate-authority");
        match arguments.strip_prefix("authority ") {
            Some(rest) if own.is_file() => (own, rest),
            _ => (self.program.clone(), arguments),
        }
    }

    pub fn command(&self, arguments: &str) -> Command {
        let (program, arguments) = self.choose_program(arguments);
        let mut command = isolated_command(program);
        command.args(arguments.split_whitespace()).current_dir(self.folder());
        command.envs(self.aggregator_url.iter().map(|url| ("QUORATE_AGGREGATOR", url)));
        if self.has_default_policy {
            command.env_remove(ANY_JOB);
        }
        if !self.is_seeded {
            command.env_remove(NOISE_SEED);
        }
        command
    }

    /// Runs a command that may fail.
    pub fn attempt(&self, arguments: &str) -> Output {
        self.attempt_with(arguments, "")
    }

    /// Runs a command that may fail, with `input` as its standard input.
    pub fn attempt_with(&self, arguments: &str, input: &str) -> Output {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap()
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub fn run(&self, arguments: &str) -> String {
        self.run_with(arguments, "")
    }

    pub fn run_with(&self, arguments: &str, input: &str) -> String {
        let done = self.attempt_with(arguments, input);
        assert!(done.status.success(), "{arguments}: {}", text(&done.stderr));
        text(&done.stdout)
    }

    /// Runs a command that must fail, and returns both of its outputs.
    pub fn fail(&self, arguments: &str) -> String {
        self.fail_with(arguments, "")
    }

    pub fn fail_with(&self, arguments: &str, input: &str) -> String {
        let done = self.attempt_with(arguments, input);
        assert!(!done.status.success(), "{arguments}: {}", text(&done.stdout));
        text(&done.stdout) + &text(&done.stderr)
    }

    /// Starts a process in the background.
    pub fn start(&mut self, name: &str, arguments: &str) {
        self.start_command(name, &mut self.command(arguments));
    }

    pub fn start_command(&mut self, name: &str, command: &mut Command) {
        self.add(name, ChildProcess::start(command, &self.log_path(name)));
    }

    /// Starts a service, waits until it listens, and returns its URL.
    pub fn serve(&mut self, name: &str, arguments: &str) -> String {
        self.serve_command(name, &mut self.command(arguments))
    }

    pub fn serve_command(&mut self, name: &str, command: &mut Command) -> String {
        let service = LoggedService::start(command, &self.log_path(name));
        let service = service.unwrap_or_else(|log| panic!("{name} did not start:\n{log}"));
        let url = service.url();
        self.add(name, service.process);
        url
    }

    fn add(&mut self, name: &str, process: ChildProcess) {
        assert!(self.running.insert(name.to_owned(), process).is_none(), "{name} already runs");
    }

    /// Sends a signal such as `-STOP` to a process.
    pub fn signal(&self, name: &str, signal: &str) {
        self.running[name].signal(signal);
    }

    pub fn find_pid(&self, name: &str) -> u32 {
        self.running[name].0.id()
    }

    /// Kills a process unless it has already exited.
    pub fn kill(&mut self, name: &str) {
        let mut process = self.running.remove(name).unwrap();
        if !process.has_exited() {
            process.signal("-KILL");
        }
    }

    /// Kills all processes at the same moment, like a loss of all machines.
    pub fn kill_all(&mut self) {
        for process in self.running.values_mut() {
            let _ = process.0.kill();
        }
        self.running.clear();
    }

    /// Waits for a process to exit, with any status.
    pub fn exits(&mut self, name: &str) {
        self.running.remove(name).unwrap().ends();
    }

    /// Waits for a process to exit. It must succeed.
    pub fn ends(&mut self, name: &str) {
        assert!(self.running.remove(name).unwrap().ends(), "{name}: {}", self.log(name));
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        for name in self.running.keys().filter(|_| std::thread::panicking()) {
            let log = self.log(name);
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("--- {name}\n{}", lines[lines.len().saturating_sub(30)..].join("\n"));
        }
    }
}
