//! A testbed in which every host has its own address, and can have its own clock.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Output, Stdio};

pub(crate) use quorate_tests::testbed::text;
use quorate_tests::testbed::{Testbed, isolated_command, wait_for_unlock, wait_until};
use serde_json::Value;

/// Set for the process that runs in the namespace.
const INSIDE: &str = "QUORATE_TEST_NETWORK";
/// The hosts, whose last byte of the address is their place in this list.
pub(crate) const HOSTS: [&str; 7] =
    ["auth-1", "auth-2", "agg", "bank-1", "bank-2", "bank-3", "bank-4"];

/// Runs `body` in a network of its own, where every host has an address; `test` is the path of the test in `network`.
pub(crate) fn alone(test: &str, body: impl FnOnce(HostWorld)) {
    if std::env::var_os(INSIDE).is_some() {
        let world = HostWorld(Testbed::new(crate::test_program()));
        world.name_hosts();
        return body(world);
    }
    let own = ["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child"];
    let done = Command::new("unshare")
        .args(own)
        .arg(std::env::current_exe().unwrap())
        .args([&format!("network::{test}"), "--exact", "--nocapture", "--include-ignored"])
        .env(INSIDE, "1")
        .env("RUST_BACKTRACE", "0")
        .output()
        .expect("unshare of util-linux");
    let (printed, said) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success() && printed.contains("1 passed"), "{printed}\n{said}");
}

/// The folders of all hosts, and the processes that run on them.
pub(crate) struct HostWorld(Testbed);

impl Deref for HostWorld {
    type Target = Testbed;

    fn deref(&self) -> &Testbed {
        &self.0
    }
}

impl DerefMut for HostWorld {
    fn deref_mut(&mut self) -> &mut Testbed {
        &mut self.0
    }
}

impl HostWorld {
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

    /// Returns a command whose clock is off by an offset such as `+2h`, if one is given.
    fn command_at(&self, clock: Option<&str>, arguments: &str) -> Command {
        let Some(offset) = clock else { return self.command(arguments) };
        let mut command = isolated_command("faketime");
        let (program, arguments) = self.choose_program(arguments);
        command.args(["-f", offset]).arg(program).args(arguments.split_whitespace());
        // Timeouts keep their usual pace.
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").current_dir(self.folder());
        // Signals go to the group, because the program is a child of `faketime`.
        command.process_group(0);
        command
    }

    pub(crate) fn start_at(&mut self, clock: Option<&str>, name: &str, arguments: &str) {
        let mut command = self.command_at(clock, arguments);
        self.start_command(name, &mut command);
    }

    pub(crate) fn serve_at(&mut self, clock: Option<&str>, name: &str, arguments: &str) {
        let mut command = self.command_at(clock, arguments);
        self.serve_command(name, &mut command);
    }

    /// Kills a process, and waits for the store of the same name. A program under `faketime` can exit later than `faketime`.
    pub(crate) fn kill(&mut self, name: &str) {
        self.0.kill(name);
        wait_for_unlock(&self.path(name));
    }

    /// Runs another program in this network.
    pub(crate) fn tool(&self, line: &str) -> Output {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(self.folder()).stdin(Stdio::null()).output().unwrap()
    }

    pub(crate) fn until(&mut self, what: &str, mut is_done: impl FnMut(&mut Self) -> bool) {
        wait_until(what, || is_done(self));
    }

    /// Two authorities and an aggregator that know each other by lines, and a creator's token for jobs.
    pub(crate) fn deploy(&mut self) {
        for name in ["auth-1", "auth-2"] {
            self.serve(name, &authority(name));
        }
        for name in ["auth-1", "auth-2"] {
            let line = self.run(&format!("invite --aggregator --store {name}"));
            self.run_with("join --store agg", &line);
        }
        self.serve("agg", AGGREGATOR);
        let line = self.run("invite --store agg");
        for name in ["auth-1", "auth-2"] {
            self.run_with(&format!("join --store {name}"), &line);
        }
        let token = self.run("token create analyst --role creator --store agg");
        self.write("analyst.token", &token);
    }

    /// The lines with which a party joins.
    pub(crate) fn lines(&self, party: &str, more: &str) -> String {
        let invite = |of: &str| self.run(&format!("invite {party} --store {of} {more}"));
        self.run("invite --store agg") + &invite("auth-1") + &invite("auth-2")
    }

    /// Invites a party and lets it join.
    pub(crate) fn admit(&self, party: &str, more: &str) {
        self.run_with(&format!("join --store {party}"), &self.lines(party, more));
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
        self.run(&format!("job --token analyst.token {arguments}"))
    }

    /// Creates a job from the text of its file.
    pub(crate) fn create(&mut self, job: &str) -> String {
        self.write("job.toml", job);
        let mut id = String::new();
        // The aggregator may not have met its authorities yet.
        self.until("a job", |world| {
            let done = world.attempt("job --token analyst.token create job.toml");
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
        "title = \"{title}\"\nmax_parties = {parties}\nquorum = {quorum}\nstraggler_grace_seconds = 2\n\
         [sum]\ndim = 3\nrounds = {rounds}\nmax_abs = 1000\n"
    )
}

/// Arguments of an authority on its host.
pub(crate) fn authority(name: &str) -> String {
    format!(
        "authority --name {name} --store {name} --listen {name}.example:7101 --rollback-guard witness-{name} \
         --any-data-set"
    )
}

/// Arguments of the aggregator on its host.
pub(crate) const AGGREGATOR: &str = "aggregator --store agg --listen agg.example:7100";
