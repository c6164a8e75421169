//! Authorities, one aggregator and the parties of several jobs, as processes with given folders and ports.

use std::fmt::Write as _;
use std::fs::write;

use anyhow::{Context as _, Result};
use quorate_client::api::Hex32;
use quorate_crypto::sum::Label;
use quorate_protocols::round::messages::{KeyRequest, Message};
use quorate_runtime::ports;
use quorate_tests::testbed::{Testbed, wait_until};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const AGGREGATOR: &str = "127.0.0.1:24710";
/// The name, store and address of each authority.
const AUTHORITIES: [[&str; 3]; 2] =
    [["auth-1", "authority", "127.0.0.1:24711"], ["auth-2", "dealer", "127.0.0.1:24712"]];
/// Rounds of the sums.
const ROUNDS: u32 = 40;
/// Values of a sum.
const DIM: i64 = 4;

/// A job of the fleet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FleetJob {
    pub(crate) kind: String,
    pub(crate) id: String,
    /// Rounds opened when the fleet was stopped.
    pub(crate) opened: u64,
    /// Each party's name, its file, and its own options.
    parties: Vec<(String, String, Vec<String>)>,
    /// What the last round of a plain sum adds up to.
    pub(crate) last_sum: Option<Vec<i64>>,
}

/// A testbed whose services listen at the addresses that the fixtures have pinned.
pub(crate) struct ReleasedFleet(pub(crate) Testbed);

impl ReleasedFleet {
    pub(crate) fn new(binary: &str) -> Self {
        let mut testbed = Testbed::new(binary);
        testbed.aggregator_url = Some(format!("http://{AGGREGATOR}"));
        testbed.has_default_policy = true;
        Self(testbed)
    }

    /// Returns the first authority, and the second if it has a folder.
    fn list_authorities(&self) -> &'static [[&'static str; 3]] {
        &AUTHORITIES[..=usize::from(self.0.path("dealer").exists())]
    }

    /// Starts the services and waits until they are ready.
    pub(crate) fn services(&mut self) {
        let mut urls = Vec::new();
        for [name, store, address] in self.list_authorities() {
            let own = format!("--store {store} --aggregator http://{AGGREGATOR} --any-data-set");
            urls.push(self.0.authority(name).at(address).with(&own).serve());
        }
        let urls: Vec<&str> = urls.iter().map(String::as_str).collect();
        self.0.aggregator("aggregator", &urls).at(AGGREGATOR).serve();
        wait_until("the services", || get(&format!("http://{AGGREGATOR}/readyz")).is_ok());
    }

    pub(super) fn command(&self, arguments: &[&str]) -> String {
        self.0.run(&arguments.join(" ")).trim().to_owned()
    }

    /// Starts the parties of a job.
    pub(crate) fn parties(&mut self, job: &FleetJob) {
        let flag = |[.., address]: &[&str; 3]| format!("--authority http://{address}");
        let authorities = Vec::from_iter(self.list_authorities().iter().map(flag)).join(" ");
        for (name, file, options) in &job.parties {
            let (id, mut options) = (&job.id, options.join(" "));
            if job.kind == "vertical" {
                // The final scores of so few columns reveal them.
                options += " --seen-alone";
            }
            let arguments = format!(
                "party --name {name} --store party-{name} --data {file} --job {id} \
                 --aggregator http://{AGGREGATOR} {authorities} {options}"
            );
            self.0.start(name, &arguments);
        }
    }

    fn status(job: &FleetJob) -> Result<Value> {
        get(&format!("http://{AGGREGATOR}/v1/jobs/{}", job.id))
    }

    /// Rounds opened so far, and whether the job is over.
    pub(crate) fn progress(&self, job: &FleetJob) -> Result<(u64, bool)> {
        let status = Self::status(job)?;
        Ok((status["opened"].as_u64().context("no rounds")?, !status["outcome"].is_null()))
    }

    /// Waits until a job has done some of its work.
    pub(crate) fn under_way(&self, job: &FleetJob) -> Result<()> {
        until("every job is under way", || {
            let status = Self::status(job)?;
            let phase = status["phase"].as_str().unwrap_or_default();
            Ok(status["opened"].as_u64() > Some(1) || phase == "Carrying")
        })
    }

    pub(crate) fn wait_for_outcome(&self, job: &FleetJob) -> Result<Value> {
        let mut outcome = Value::Null;
        until("the job ends", || {
            outcome = Self::status(job)?["outcome"].take();
            Ok(!outcome.is_null())
        })?;
        Ok(outcome)
    }

    /// Returns a job's outcome once its parties have ended too.
    pub(crate) fn ended(&mut self, job: &FleetJob) -> Result<Value> {
        let outcome = self.wait_for_outcome(job)?;
        for (name, ..) in &job.parties {
            self.0.ends(name);
        }
        Ok(outcome)
    }

    pub(crate) fn last_sum(&self, job: &FleetJob) -> Result<Vec<i64>> {
        let result: Value =
            serde_json::from_str(&self.command(&["job", "--json", "result", &job.id]))?;
        Ok(serde_json::from_value(result["sum"].clone())?)
    }

    fn create_sum(&self, kind: &str, toml: &str) -> Result<FleetJob> {
        let mut parties = Vec::new();
        for party in 0..3 {
            let file = format!("{kind}-{party}.csv");
            let line = |round: u32| {
                let values = (0..DIM).map(|at| value(party, round, at).to_string());
                values.collect::<Vec<_>>().join(",") + "\n"
            };
            write(self.0.path(&file), (0..ROUNDS).map(line).collect::<String>())?;
            parties.push((format!("{kind}-{party}"), file, Vec::new()));
        }
        let last = (0..DIM).map(|at| (0..3).map(|party| value(party, ROUNDS - 1, at)).sum());
        self.job(kind, toml, parties, (kind == "sum").then(|| last.collect()))
    }

    /// Creates a sum and sealed trees, which need both authorities.
    pub(crate) fn create_sealed(&self) -> Result<Vec<FleetJob>> {
        let (_, schema) = TRAINING.split_once("[train.schema]").context("a schema")?;
        let mut parties = self.tables()?.0;
        parties.iter_mut().for_each(|(.., options)| options.push("--data-set=2026-06".to_owned()));
        write(self.0.path("schema.toml"), schema)?;
        self.0.run(
            "party decide --store party-training-0 --schema schema.toml --sealed --date month \
             --window 2",
        );
        let trees = self.job("sealed", &format!("{SEALED}{schema}"), parties, None)?;
        Ok(vec![self.create_sum("sum", SUM)?, trees])
    }

    /// Writes the parties' files and creates one job of each kind that one authority can serve.
    pub(crate) fn create(&self) -> Result<Vec<FleetJob>> {
        let mut jobs = vec![self.create_sum("sum", SUM)?, self.create_sum("threshold", THRESHOLD)?];
        let (rows, columns) = self.tables()?;
        jobs.push(self.job("training", TRAINING, rows, None)?);
        jobs.push(self.job("vertical", VERTICAL, columns, None)?);
        let generate = ["data", "payments", "--rows", "2000", "--banks", "3", "--out", "payments"];
        self.command(&generate);
        let scores = ["--scores", "scores.csv", "--score-rows", "10"].map(str::to_owned);
        let mut parties =
            vec![("network".to_owned(), "payments/network.csv".to_owned(), scores.to_vec())];
        let mut banks: Vec<String> = Vec::new();
        for entry in std::fs::read_dir(self.0.path("payments"))? {
            let file = entry?.file_name().to_string_lossy().into_owned();
            if let Some(bank) = file.strip_suffix(".csv").filter(|name| name.starts_with("bank")) {
                banks.push(bank.to_owned());
            }
        }
        banks.sort();
        for bank in &banks {
            let name = payments_name(bank);
            parties.push((name, format!("payments/{bank}.csv"), Vec::new()));
        }
        let names: Vec<String> =
            banks.iter().map(|bank| format!("{:?}", payments_name(bank))).collect();
        let toml = PAYMENTS.replace("BANKS", &names.join(", "));
        jobs.push(self.job("payments", &toml, parties, None)?);
        Ok(jobs)
    }

    fn job(
        &self,
        kind: &str,
        toml: &str,
        parties: Vec<(String, String, Vec<String>)>,
        last_sum: Option<Vec<i64>>,
    ) -> Result<FleetJob> {
        write(self.0.path("job.toml"), toml)?;
        let id = self.command(&["job", "create", "job.toml"]);
        Ok(FleetJob { kind: kind.to_owned(), id, opened: 0, parties, last_sum })
    }

    /// One table, cut by rows for training and by columns for the vertical job.
    #[expect(clippy::type_complexity, reason = "the parties of two jobs")]
    fn tables(
        &self,
    ) -> Result<(Vec<(String, String, Vec<String>)>, Vec<(String, String, Vec<String>)>)> {
        let (mut rows, mut columns) = (Vec::new(), Vec::new());
        for party in 0..3 {
            let mut own_rows = "a,b,c,d,e,f,y,month\n".to_owned();
            let names = ["id,a,b,y\n", "id,c,d\n", "id,e,f\n"];
            let mut own_columns = names[party].to_owned();
            for row in 0..240_usize {
                // A fixed sequence of numbers in [-1, 1] is all that the models need.
                let x: Vec<f64> =
                    (0..6).map(|column| ((row * 7 + column * 3) as f64 * 0.7).sin()).collect();
                let y = u8::from(x[0] + x[2] - x[4] + ((row * 5) as f64).cos() * 0.5 > 0.0);
                if row % 3 == party {
                    let x: Vec<String> = x.iter().map(|x| format!("{x:.4}")).collect();
                    writeln!(own_rows, "{},{y},2026-0{}", x.join(","), 5 + row % 2)?;
                }
                let (left, right) = (x[2 * party], x[2 * party + 1]);
                let label = match party {
                    0 if row < 220 => format!(",{y}"),
                    0 => ",".to_owned(),
                    _ => String::new(),
                };
                writeln!(own_columns, "c{row},{left:.4},{right:.4}{label}")?;
            }
            let (by_rows, by_columns) =
                (format!("training-{party}.csv"), format!("vertical-{party}.csv"));
            write(self.0.path(&by_rows), own_rows)?;
            write(self.0.path(&by_columns), own_columns)?;
            rows.push((format!("training-{party}"), by_rows, Vec::new()));
            columns.push((format!("vertical-{party}"), by_columns, Vec::new()));
        }
        Ok((rows, columns))
    }
}

/// A party's value: another one in each round, since vectors may not repeat.
fn value(party: i64, round: u32, at: i64) -> i64 {
    (party * 131 + i64::from(round) * 17 + at * 7) % 997 - 400
}

/// Returns the sum of the parties' values in a round.
pub(crate) fn add_values(round: u64) -> Vec<i64> {
    let round = u32::try_from(round).unwrap();
    (0..DIM).map(|at| (0..3).map(|party| value(party, round, at)).sum()).collect()
}

fn until(what: &str, mut is_done: impl FnMut() -> Result<bool>) -> Result<()> {
    let mut last = Ok(false);
    wait_until(what, || {
        last = is_done();
        !matches!(last, Ok(false))
    });
    last.map(drop)
}

/// Returns what the first authority answers to a request for a key of the job.
pub(crate) fn ask_for_key(job: &FleetJob) -> Result<String> {
    let manifest = job.id.parse::<Hex32>().map_err(anyhow::Error::msg)?.into();
    let request = KeyRequest { manifest, label: Label([0; 32]), promises: Vec::new() };
    let [[.., address], _] = AUTHORITIES;
    let post = reqwest::Client::new().post(format!("http://{address}/v1/jobs/{}/keys", job.id));
    let post = post.body(Message::KeyRequest(request).to_wire());
    tokio::runtime::Runtime::new()?.block_on(async { Ok(ports::send(post).await?.text().await?) })
}

/// The JSON at an address, by a client that the services know nothing of.
fn get(url: &str) -> Result<Value> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        // Tests poll with this, and reading the system's certificates costs more than the request.
        let client = reqwest::Client::builder().no_proxy().tls_certs_only([]).build()?;
        let answer = client.get(url).send().await?.error_for_status()?.text().await?;
        Ok(serde_json::from_str(&answer).unwrap_or(Value::Null))
    })
}

const SUM: &str = r#"
title = "sum"
max_parties = 3
quorum = 3
[sum]
dim = 4
rounds = 40
max_abs = 1000
"#;

const THRESHOLD: &str = r#"
title = "threshold"
scheme = "elgamal"
modulus_bits = 32
max_parties = 3
quorum = 3
[threshold]
threshold = 2
[privacy]
data_set = "visits"
epsilon = 400.0
clip = 2000.0
[sum]
dim = 4
rounds = 40
max_abs = 1000
"#;

pub(super) const TRAINING: &str = r#"
title = "training"
max_parties = 3
quorum = 3
k_min = 3
[train]
rounds = 40
max_rows = 1000
seed = 1
[train.model.logistic]
l2 = 1e-3
[train.local]
epochs = 2
batch = 16
learning_rate = 0.5
prox_mu = 0.03
[train.schema]
target = "y"
classes = ["0", "1"]
columns = [
  { name = "a", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "b", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "c", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "d", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "e", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "f", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
]
"#;

const SEALED: &str = r#"
format = 2
title = "sealed"
max_parties = 3
quorum = 3
sealed = true
[boost]
trees = 96
depth = 3
[boost.schema]"#;

const VERTICAL: &str = r#"
title = "vertical"
max_parties = 3
quorum = 2
[vertical]
holder = "vertical-0"
target = "y"
target_kind = { classes = ["0", "1"] }
identifiers = ["id"]
model = { logistic = { taylor = false } }
epochs = 40
batch = 40
learning_rate = 0.5
momentum = 0.5
labels = { noise = { epsilon = 8.0, delta = 1e-5 } }
max_rows = 1000
[[vertical.blocks]]
party = "vertical-0"
columns = [
  { name = "a", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "b", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
]
[[vertical.blocks]]
party = "vertical-1"
columns = [
  { name = "c", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "d", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
]
[[vertical.blocks]]
party = "vertical-2"
columns = [
  { name = "e", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
  { name = "f", kind = { numeric = { offset = 0.0, scale_log2 = 0 } } },
]
"#;

/// The name by which payments know the bank whose accounts are in the file `bank-01`.
fn payments_name(file: &str) -> String {
    file.replace('-', "")
}

const PAYMENTS: &str = r#"
title = "payments"
scheme = "elgamal"
modulus_bits = 32
max_parties = 4
quorum = 3
[threshold]
threshold = 2
[privacy]
data_set = "accounts"
epsilon = 4.0
[payments]
network = "network"
banks = [BANKS]
trees = 5
depth = 3
rows_per_account = 2
max_rows = 100000
queries = { total = 10000, per_window = 5000, window_ms = 3600000, per_account = 1000 }
"#;
