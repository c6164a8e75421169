//! Hosts, services and commands.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

/// Far above what any step takes; only a hang meets it.
const PATIENCE: Duration = Duration::from_secs(90);
/// Set for the process that runs in the namespace.
const INSIDE: &str = "QUORATE_TEST_NETWORK";
/// The hosts, whose last byte of the address is their place in this list.
pub(crate) const HOSTS: [&str; 7] =
    ["auth-1", "auth-2", "agg", "bank-1", "bank-2", "bank-3", "bank-4"];

/// Runs `body` in a network of its own, where every host has an address; `test` is the path of the test.
pub(crate) fn alone(test: &str, body: impl FnOnce(HostWorld)) {
    if std::env::var_os(INSIDE).is_some() {
        let world = HostWorld::new();
        world.name_hosts();
        return body(world);
    }
    let own = ["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child"];
    let done = Command::new("unshare")
        .args(own)
        .arg(std::env::current_exe().unwrap())
        .args([test, "--exact", "--nocapture", "--include-ignored"])
        .env(INSIDE, "1")
        .env("RUST_BACKTRACE", "0")
        .output()
        .expect("unshare of util-linux");
    let (printed, said) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success() && printed.contains("1 passed"), "{printed}\n{said}");
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The folders of all hosts, and what runs on them.
pub(crate) struct HostWorld {
    dir: tempfile::TempDir,
    running: BTreeMap<String, Child>,
    /// What is started from now on.
    pub(crate) program: PathBuf,
}

impl Drop for HostWorld {
    fn drop(&mut self) {
        for (name, child) in &mut self.running {
            let _ = child.kill();
            let _ = child.wait();
            if std::thread::panicking() {
                let log = fs::read_to_string(self.dir.path().join(format!("{name}.log")));
                eprintln!("--- {name}\n{}", log.unwrap_or_default());
            }
        }
    }
}

impl HostWorld {
    fn new() -> Self {
        let program = env!("CARGO_BIN_EXE_quorate").into();
        Self { dir: tempfile::tempdir().unwrap(), running: BTreeMap::new(), program }
    }

    fn name_hosts(&self) {
        let tool = |line: &str| {
            let mut words = line.split(' ');
            let done = Command::new(words.next().unwrap()).args(words).output().unwrap();
            assert!(done.status.success(), "{line}: {}", text(&done.stderr));
        };
        tool("ip link set lo up");
        // `faketime` names what it shares by process, and every namespace has the same ones.
        tool("mount -t tmpfs none /dev/shm");
        let mut hosts = "127.0.0.1 localhost\n".to_owned();
        for (at, host) in HOSTS.iter().enumerate() {
            tool(&format!("ip address add 10.77.0.{}/32 dev lo", at + 1));
            hosts.push_str(&format!("10.77.0.{} {host}.example\n", at + 1));
        }
        let file = self.write("hosts", &hosts);
        tool(&format!("mount --bind {} /etc/hosts", file.display()));
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> PathBuf {
        fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    pub(crate) fn log(&self, name: &str) -> String {
        fs::read_to_string(self.path(&format!("{name}.log"))).unwrap_or_default()
    }

    /// `quorate` with these arguments, perhaps with a clock of its own.
    fn command(&self, clock: Option<&str>, arguments: &str) -> Command {
        let mut command = match clock {
            Some(off) => {
                let mut command = Command::new("faketime");
                // Waiting goes on at the usual pace.
                command
                    .args(["-f", off])
                    .arg(&self.program)
                    .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
                command
            }
            None => Command::new(&self.program),
        };
        command.args(arguments.split_whitespace()).current_dir(self.dir.path());
        command.env_remove("QUORATE_AGGREGATOR").env_remove("QUORATE_TOKEN");
        command
    }

    /// Starts something that goes on; what it says goes into a log.
    pub(crate) fn start(&mut self, name: &str, arguments: &str) {
        self.start_at(None, name, arguments);
    }

    pub(crate) fn start_at(&mut self, clock: Option<&str>, name: &str, arguments: &str) {
        let log = File::options().create(true).append(true).open(self.path(&format!("{name}.log")));
        let log = log.unwrap();
        let mut command = self.command(clock, arguments);
        command.stdout(log.try_clone().unwrap()).stderr(log).stdin(Stdio::null());
        // A group of its own: a program with another clock runs under `faketime`.
        command.process_group(0);
        let before = self.running.insert(name.to_owned(), command.spawn().unwrap());
        assert!(before.is_none(), "{name} runs already");
    }

    /// Starts a service and waits until it takes requests.
    pub(crate) fn serve(&mut self, name: &str, arguments: &str) {
        self.serve_at(None, name, arguments);
    }

    pub(crate) fn serve_at(&mut self, clock: Option<&str>, name: &str, arguments: &str) {
        let before = self.log(name).len();
        self.start_at(clock, name, arguments);
        self.until("a service", |world| {
            let log = world.log(name);
            let ended = world.running.get_mut(name).unwrap().try_wait().unwrap();
            assert!(ended.is_none(), "{log}");
            log[before..].contains("listening on ")
        });
    }

    /// Kills what was started under this name.
    pub(crate) fn kill(&mut self, name: &str) {
        self.signal(name, "-KILL");
        self.running.remove(name).unwrap().wait().unwrap();
    }

    /// Lets what was started under this name stand still, or go on.
    pub(crate) fn signal(&self, name: &str, signal: &str) {
        let group = format!("-{}", self.running[name].id());
        assert!(Command::new("kill").args([signal, "--", &group]).status().unwrap().success());
    }

    /// Runs another program in this network to its end.
    pub(crate) fn tool(&self, line: &str) -> Output {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(self.dir.path()).stdin(Stdio::null()).output().unwrap()
    }

    /// Waits until what was started under this name ends well.
    pub(crate) fn ends(&mut self, name: &str) {
        self.until(&format!("the end of {name}"), |world| {
            world.running.get_mut(name).unwrap().try_wait().unwrap().is_some()
        });
        let status = self.running.remove(name).unwrap().wait().unwrap();
        assert!(status.success(), "{name}: {}", self.log(name));
    }

    pub(crate) fn until(&mut self, what: &str, mut done: impl FnMut(&mut Self) -> bool) {
        let start = Instant::now();
        while !done(self) {
            assert!(start.elapsed() < PATIENCE, "waited in vain: {what}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Runs a command to its end.
    pub(crate) fn run(&self, arguments: &str, input: &str) -> Output {
        use std::io::Write as _;
        let mut command = self.command(None, arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap()
    }

    /// What a command prints that does its work.
    pub(crate) fn ok(&self, arguments: &str) -> String {
        self.given(arguments, "")
    }

    /// The same for one that reads its standard input.
    pub(crate) fn given(&self, arguments: &str, input: &str) -> String {
        let done = self.run(arguments, input);
        assert!(done.status.success(), "{arguments}: {}", text(&done.stderr));
        text(&done.stdout)
    }

    /// What a command says that cannot do its work.
    pub(crate) fn refused(&self, arguments: &str, input: &str) -> String {
        let done = self.run(arguments, input);
        assert!(!done.status.success(), "{arguments}: {}", text(&done.stdout));
        text(&done.stdout) + &text(&done.stderr)
    }

    /// Two authorities and an aggregator that know each other by lines, and a creator's token for jobs.
    pub(crate) fn deploy(&mut self) {
        for name in ["auth-1", "auth-2"] {
            self.serve(name, &authority(name));
        }
        for name in ["auth-1", "auth-2"] {
            let line = self.ok(&format!("invite --aggregator --store {name}"));
            self.given("join --store agg", &line);
        }
        self.serve("agg", AGGREGATOR);
        let line = self.ok("invite --store agg");
        for name in ["auth-1", "auth-2"] {
            self.given(&format!("join --store {name}"), &line);
        }
        let token = self.ok("token create analyst --role creator --store agg");
        self.write("analyst.token", &token);
    }

    /// The lines with which a party joins.
    pub(crate) fn lines(&self, party: &str, more: &str) -> String {
        let invite = |of: &str| self.ok(&format!("invite {party} --store {of} {more}"));
        self.ok("invite --store agg") + &invite("auth-1") + &invite("auth-2")
    }

    /// Invites a party and lets it join.
    pub(crate) fn admit(&self, party: &str, more: &str) {
        self.given(&format!("join --store {party}"), &self.lines(party, more));
    }

    /// Ends what was started under this name, however it goes.
    pub(crate) fn stop(&mut self, name: &str) {
        let running = self.running.get_mut(name).unwrap();
        if running.try_wait().unwrap().is_none() {
            self.kill(name);
        } else {
            self.running.remove(name);
        }
    }

    /// Writes a root, and a certificate under it for this host that ends in so many days, as an operator's own
    /// authority would.
    pub(crate) fn certify(&self, host: &str, days: i64) {
        use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
        let (root, key) = (self.path("root.pem"), self.path("root.key"));
        let mut params = CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, "Test root");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        if !root.exists() {
            let own = KeyPair::generate().unwrap();
            fs::write(&root, params.self_signed(&own).unwrap().pem()).unwrap();
            fs::write(&key, own.serialize_pem()).unwrap();
        }
        let own = KeyPair::from_pem(&fs::read_to_string(&key).unwrap()).unwrap();
        let issuer = Issuer::new(params, own);
        let mut params = CertificateParams::new(vec![host.to_owned()]).unwrap();
        let now = time::OffsetDateTime::now_utc();
        params.not_before = now - time::Duration::days(60);
        params.not_after = now + time::Duration::days(days);
        let key = KeyPair::generate().unwrap();
        let cert = params.signed_by(&key, &issuer).unwrap().pem();
        self.write("cert.pem", &(cert + &fs::read_to_string(&root).unwrap()));
        self.write("key.pem", &key.serialize_pem());
    }

    /// A command on jobs, with the creator's token.
    pub(crate) fn job(&self, arguments: &str) -> String {
        self.ok(&format!("job --token analyst.token {arguments}"))
    }

    /// Creates a job from the text of its file.
    pub(crate) fn create(&mut self, job: &str) -> String {
        self.write("job.toml", job);
        let mut id = String::new();
        // The aggregator may not have met its authorities yet.
        self.until("a job", |world| {
            let done = world.run("job --token analyst.token create job.toml", "");
            id = text(&done.stdout).trim().to_owned();
            if !done.status.success() {
                eprintln!("{}", text(&done.stderr));
            }
            done.status.success()
        });
        id
    }

    pub(crate) fn status(&self, job: &str) -> Value {
        serde_json::from_str(&self.job(&format!("--json show {job}"))).unwrap()
    }

    /// Starts a party whose vector in round r is (value, 10, r).
    pub(crate) fn contribute(&mut self, party: &str, job: &str, value: u32, rounds: u32) {
        let rows: String = (0..rounds).map(|round| format!("{value},10,{round}\n")).collect();
        self.write(&format!("{party}.csv"), &rows);
        self.start(party, &format!("party --store {party} --data {party}.csv --job {job}"));
    }
}

/// The file of a job that sums vectors of three numbers.
pub(crate) fn sum(title: &str, parties: u32, quorum: u32, rounds: u32) -> String {
    format!(
        "title = \"{title}\"\nmax_parties = {parties}\nquorum = {quorum}\ngrace_seconds = 2\n\
         [sum]\ndim = 3\nrounds = {rounds}\nmax_abs = 1000\n"
    )
}

/// Arguments of an authority on its host.
pub(crate) fn authority(name: &str) -> String {
    format!(
        "authority --name {name} --store {name} --listen {name}.example:7101 --witness witness-{name} \
         --any-data-set"
    )
}

/// Arguments of the aggregator on its host.
pub(crate) const AGGREGATOR: &str = "aggregator --store agg --listen agg.example:7100";
