//! A deployment with invitations, and the steps of `docs/recovery.md`.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::Command;

use quorate_tests::testbed::{Testbed, reserve_ports, text, wait_until};
use serde_json::Value;

use crate::test_program;

pub(super) const BANKS: [&str; 4] = ["bank1", "bank2", "bank3", "network"];
const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/examples");
const UPGRADES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/upgrades.tar.gz");

/// Returns the header and the first `rows` of a file of the payments example.
fn read_example(name: &str, rows: usize) -> String {
    let whole = std::fs::read_to_string(format!("{EXAMPLES}/payments/{name}.csv")).unwrap();
    whole.split_inclusive('\n').take(rows.saturating_add(1)).collect()
}

pub(super) struct Consortium {
    pub(super) world: Testbed,
    /// The address of every service that has run.
    urls: BTreeMap<String, String>,
    /// Makes the names of tokens unique.
    tokens: u32,
    /// Held while a fixture's services use its addresses. Declared last, so that they end first.
    _ports: Option<File>,
}

impl Consortium {
    /// Starts `auth-1`, `auth-2` and the aggregator, and enrols the parties.
    pub(super) fn deploy() -> Self {
        let mut world = Testbed::new(test_program());
        world.is_open = |_| false;
        let mut all = Self { world, urls: BTreeMap::new(), tokens: 0, _ports: None };
        let authorities = ["auth-1", "auth-2"];
        authorities.iter().for_each(|name| all.start(name, ""));
        all.world.run_with("join --store agg", &all.invite("--aggregator", &authorities));
        all.start("agg", "");
        let aggregator = all.world.run("invite --store agg");
        all.world.write("agg.invite", &aggregator);
        all.world.write(
            "analyst.token",
            &all.world.run("token create analyst --role creator --store agg"),
        );
        for name in authorities {
            all.world.run(&format!("join --store {name} agg.invite"));
        }
        for (at, bank) in BANKS.into_iter().enumerate() {
            let invitations = all.invite(bank, &authorities) + &aggregator;
            all.world.run_with(&format!("join --store {bank}"), &invitations);
            let rows: String =
                (0..40).map(|row| format!("{}\n", (row * 37 + at * 101) % 1000)).collect();
            all.world.write(&format!("{bank}-amounts.csv"), &format!("amount\n{rows}"));
            let (training, later) = match bank {
                "network" => (read_example("network", 150), read_example("new", 8)),
                _ => (read_example(bank, usize::MAX), read_example(bank, usize::MAX)),
            };
            all.world.write(&format!("{bank}-payments.csv"), &training);
            all.world.write(&format!("{bank}-later.csv"), &later);
        }
        all
    }

    /// Starts one of the deployments that `make_upgrades.py` has left.
    pub(super) fn upgrade(past: &str) -> Self {
        let ports = reserve_ports(past);
        let mut world = Testbed::new(test_program());
        world.is_open = |_| false;
        let mut unpack = Command::new("tar");
        unpack.args(["-xzf", UPGRADES, "--strip-components=1", past]).current_dir(world.folder());
        assert!(unpack.status().unwrap().success(), "{unpack:?}");
        let addresses = std::fs::read(world.path("addresses.json")).unwrap();
        let urls = serde_json::from_slice(&addresses).unwrap();
        let mut all = Self { world, urls, tokens: 0, _ports: Some(ports) };
        for name in ["auth-1", "auth-2", "agg"] {
            all.start(name, "");
        }
        // Every copy of a store starts with its tokens and jobs suspended.
        all.world.run("token keep --all --store agg");
        all.world.run("store resume --all --store agg");
        all
    }

    fn invite(&self, guest: &str, authorities: &[&str]) -> String {
        authorities
            .iter()
            .map(|name| self.world.run(&format!("invite {guest} --store {name}")))
            .collect()
    }

    /// Starts a service, at its earlier address if it has one.
    pub(super) fn start(&mut self, name: &str, flags: &str) {
        let mut service = if name == "agg" {
            self.world.aggregator(name, &[])
        } else {
            self.world.authority(name)
        };
        if let Some(url) = self.urls.get(name) {
            service = service.at(url);
        }
        let url = service.with(flags).serve();
        self.urls.insert(name.to_owned(), url);
    }

    pub(super) fn restart(&mut self, name: &str, flags: &str) {
        self.world.kill(name);
        self.start(name, flags);
    }

    /// Returns the flags `--as-at` for these authorities.
    pub(super) fn as_at(&mut self, sources: &[&str]) -> String {
        let mut flags = String::new();
        for source in sources {
            self.tokens += 1;
            let token = self
                .world
                .run(&format!("token create o{} --role observer --store {source}", self.tokens));
            self.world.write(&format!("{source}.token"), &token);
            flags += &format!(" --as-at {source}.token");
        }
        flags
    }

    /// Runs `quorate authority ACTION` on a stopped authority, and returns all that it prints.
    pub(super) fn maintain(&self, name: &str, action: &str) -> String {
        self.succeed_with(&format!("authority {action} --store {name}"), "")
    }

    /// Runs a command that must succeed, and returns its output with its warnings.
    pub(super) fn succeed_with(&self, arguments: &str, input: &str) -> String {
        let done = self.world.attempt_with(arguments, input);
        let said = text(&done.stdout) + &text(&done.stderr);
        assert!(done.status.success(), "{arguments}: {said}");
        said
    }

    pub(super) fn back_up(&self, name: &str) {
        if !self.world.path("reader.txt").exists() {
            self.world.write("reader.txt", &self.world.run("backup --make-key reader.key"));
        }
        let reader = std::fs::read_to_string(self.world.path("reader.txt")).unwrap();
        self.world.run(&format!("backup --store {name} --out {name}.age --to {}", reader.trim()));
    }

    /// Loses an authority's store, and recovers it from its backup. It stays stopped.
    pub(super) fn recover(&mut self, name: &str) {
        self.world.kill(name);
        std::fs::remove_dir_all(self.world.path(name)).unwrap();
        self.maintain(name, &format!("recover --backup {name}.age --identity reader.key"));
    }

    /// Starts an empty authority that knows the aggregator.
    pub(super) fn found(&mut self, name: &str) {
        self.start(name, "");
        self.world.run(&format!("join --store {name} agg.invite"));
    }

    /// Makes a running authority a successor, and returns what the command prints.
    pub(super) fn succeed(&mut self, name: &str, sources: &[&str]) -> String {
        let sources = self.as_at(sources);
        self.world.kill(name);
        let said = self.maintain(name, &format!("succeed{sources}"));
        self.start(name, "");
        said
    }

    /// Lets the aggregator and the parties join the `added` authorities, and retire others. Returns what each has printed.
    pub(super) fn change(&mut self, added: &[&str], retired: &[&str]) -> Vec<String> {
        self.world.kill("agg");
        let flags: String = retired.iter().map(|name| format!(" --retire {name}")).collect();
        let guests = BANKS.map(|bank| (bank, bank)).into_iter().chain([("agg", "--aggregator")]);
        let join = |(store, guest)| {
            self.succeed_with(&format!("join --store {store}{flags}"), &self.invite(guest, added))
        };
        let said = guests.map(join).collect();
        self.start("agg", "");
        said
    }

    /// Creates a job, or returns why that fails.
    pub(super) fn create(&self, arguments: &str) -> Result<String, String> {
        let done = self.world.attempt(&format!("job create --token analyst.token {arguments}"));
        if done.status.success() {
            Ok(text(&done.stdout).trim().to_owned())
        } else {
            Err(text(&done.stderr))
        }
    }

    pub(super) fn show(&self, job: &str) -> Value {
        serde_json::from_str(
            &self.world.run(&format!("job --json show {job} --token analyst.token")),
        )
        .unwrap()
    }

    /// Waits until the list under this `key` of a job's status has the `party`.
    pub(super) fn await_listed(&self, job: &str, key: &str, party: &str) {
        wait_until(&format!("{party} to have {key}"), || {
            self.show(job)[key].to_string().contains(party)
        });
    }

    /// Starts a party on its file `NAME-{table}.csv`.
    pub(super) fn join(&mut self, party: &str, job: &str, table: &str, flags: &str) {
        let arguments =
            format!("party --store {party} --data {party}-{table}.csv --job {job} {flags}");
        self.world.start(party, &arguments);
    }

    /// Creates a job, and lets the `parties` take part. Returns its id if it is done, and otherwise all that was said.
    pub(super) fn run(
        &mut self,
        arguments: &str,
        parties: &[&str],
        table: &str,
        flags: &str,
    ) -> Result<String, String> {
        let job = self.create(arguments)?;
        let logged = Vec::from_iter(parties.iter().map(|party| self.read_log(party).len()));
        parties.iter().for_each(|party| self.join(party, &job, table, flags));
        parties.iter().for_each(|party| self.world.exits(party));
        let shown = self.show(&job);
        if shown["outcome"]["status"] == "done" {
            return Ok(job);
        }
        assert_eq!(shown["opened"], 0, "{shown}");
        self.world.attempt(&format!("job cancel {job} --token analyst.token"));
        let logs = parties
            .iter()
            .zip(logged)
            .map(|(party, before)| self.read_log(party).split_off(before));
        Err(format!("{shown}\n{}", logs.collect::<String>()))
    }

    fn read_log(&self, name: &str) -> String {
        std::fs::read_to_string(self.world.log_path(name)).unwrap_or_default()
    }

    /// Runs a histogram. Each scheme has its own data set, so that only its own earlier sums guard it.
    pub(super) fn count(
        &mut self,
        scheme: &str,
        parties: &[&str],
        epsilon: Option<f64>,
    ) -> Result<String, String> {
        let count = parties.len();
        let privacy = epsilon
            .map(|epsilon| format!("[privacy]\ndata_set = '{scheme}'\nepsilon = {epsilon:?}"));
        let job = format!(
            "format = 2\ntitle = 'h'\nmax_parties = {count}\nquorum = {count}\nscheme = '{scheme}'\nmodulus_bits = 32\n\
             exact = {is_exact}\n[histogram]\ncolumn = 'amount'\nedges = [500]\nmax_rows = 1000\n{}",
            privacy.unwrap_or_default(),
            is_exact = epsilon.is_none()
        );
        self.world.write("job.toml", &job);
        self.run("job.toml", parties, "amounts", &format!("--data-set {scheme}"))
    }

    /// Writes the job file of a kept payments model, and returns its name.
    pub(super) fn write_training(&self, epsilon: f64) -> &'static str {
        // Only the test program accepts so few `part_rows`, whose proofs are quick.
        let job = format!(
            "format = 2\ntitle = 'p'\nscheme = 'elgamal'\nmodulus_bits = 32\nmax_parties = 4\nquorum = 3\n\
             [threshold]\nthreshold = 2\n[privacy]\ndata_set = 'accounts'\nepsilon = {epsilon:?}\n\
             [payments]\nnetwork = 'network'\nbanks = ['bank1', 'bank2', 'bank3']\ntrees = 1\ndepth = 1\nversions = 0\n\
             rows_per_account = 2\nmax_rows = 200\npart_rows = 16\n\
             queries = {{ total = 100, per_window = 100, window_ms = 3600000, per_account = 20 }}"
        );
        self.world.write("payments.toml", &job);
        "payments.toml"
    }

    pub(super) fn train_payments(&mut self, epsilon: f64) -> Result<String, String> {
        self.run(self.write_training(epsilon), &BANKS, "payments", "")
    }

    pub(super) fn score_payments(&mut self, training: &str) -> Result<String, String> {
        self.run(&format!("--predict {training}"), &BANKS, "later", "")
    }
}
