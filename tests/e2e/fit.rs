//! What stands in a party's file is its owner's business: others see the same of it whatever that is, and rows that do not
//! fit a job follow its rule.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::learn::stats;
use quorate_client::party::{DataSource, Finished, Party, PartyConfig, PartyData};
use quorate_client::rows::fit::Fitted;
use quorate_client::table::{ReadOptions, Table, TableOrigin};
use quorate_crypto::merkle::Hash;
use quorate_protocols::workload::{StatsSpec, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use crate::harness::{Deployment, PATIENCE, unlocked};

/// Requests by service: first line and body.
type RecordedRequests = BTreeSet<(usize, String, Vec<u8>)>;

/// What a party sends up to its first submission, which does not arrive.
#[derive(Clone, Default)]
struct Tap {
    said: Arc<Mutex<RecordedRequests>>,
    submits: Arc<Notify>,
}

impl Tap {
    /// Another address of `service`, on which requests are noted.
    async fn before(&self, number: usize, service: SocketAddr) -> Result<String> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let tap = self.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let tap = tap.clone();
                tokio::spawn(async move { tap.pass(number, client, service).await });
            }
        });
        Ok(url)
    }

    async fn pass(&self, number: usize, client: TcpStream, service: SocketAddr) -> Result<()> {
        let server = TcpStream::connect(service).await?;
        let ((mut asks, mut back), (mut answers, mut on)) =
            (client.into_split(), server.into_split());
        tokio::spawn(async move { tokio::io::copy(&mut answers, &mut back).await });
        let mut kept = Vec::new();
        loop {
            while let Some((line, length, whole)) = request(&kept) {
                if line.contains("/submissions/") {
                    self.submits.notify_one();
                    return Ok(());
                }
                let mut bytes: Vec<u8> = kept.drain(..whole).collect();
                // Every run starts from the same copy of the store, so the authority must refuse this request, as it does
                // for a foreign host.
                if line.starts_with("post /v1/positions") {
                    let host = bytes
                        .windows(7)
                        .position(|window| window == b"host: 1")
                        .context("no host")?;
                    bytes[host + "host: ".len()] = b'x';
                }
                let body = bytes[whole - length..].to_vec();
                let told = told(&line).map(|line| (number, line, body));
                self.said.lock().unwrap_or_else(PoisonError::into_inner).extend(told);
                on.write_all(&bytes).await?;
            }
            if asks.read_buf(&mut kept).await? == 0 {
                return Ok(());
            }
        }
    }

    fn take(&self) -> RecordedRequests {
        std::mem::take(&mut self.said.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The first line of a request, the length of its body and of all of it, once it is whole.
fn request(bytes: &[u8]) -> Option<(String, usize, usize)> {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
    let head = String::from_utf8_lossy(&bytes[..end]).to_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length:"));
    let length = length.map_or(0, |length| length.trim().parse().unwrap());
    let line = head.lines().next().unwrap_or_default().to_owned();
    // An upload is known by its first line.
    (bytes.len() >= end + length || line.contains("/submissions/")).then_some((
        line,
        length,
        end + length,
    ))
}

/// What a request tells, without how long a look may last. How often a party looks is a matter of time.
fn told(line: &str) -> Option<String> {
    let (path, query) = line.split_once('?').unwrap_or((line, ""));
    let query: Vec<&str> = query.split('&').filter(|part| part.starts_with("results")).collect();
    let is_look = path.starts_with("get") && !path.contains("/view") && !path.contains("/package");
    (!is_look).then(|| format!("{path}?{}", query.join("&")))
}

/// A cell as files have them, whatever the column is said to hold.
fn cell(rng: &mut ChaCha20Rng) -> &'static str {
    const CELLS: [&str; 22] = [
        "",
        "0",
        "7",
        "12",
        "-3.5",
        "0.25",
        "1e9",
        "20.000",
        "5 %",
        "€ 12",
        "$ 3",
        "n/a",
        "-",
        "abc",
        "no",
        "yes",
        "flu",
        "n",
        "s",
        "01/02/2026",
        "2026-06-01",
        "x y",
    ];
    CELLS[usize::try_from(rng.next_u64() % CELLS.len() as u64).unwrap()]
}

/// A table of any length. Its columns hold anything, or one kind of cells each.
fn table(rng: &mut ChaCha20Rng, header: &str) -> String {
    let columns = header.split(',').count();
    let usual: Vec<&str> = (0..columns).map(|_| cell(rng)).collect();
    // Some have more rows than a job takes.
    let rows = rng.next_u64() % 60 * if rng.next_u64().is_multiple_of(4) { 50 } else { 1 };
    let wild = rng.next_u64() % 3;
    let mut text = format!("{header}\n");
    for _ in 0..rows {
        let cells = usual.iter().map(|usual| match rng.next_u64() % 4 < wild {
            true => cell(rng),
            false => usual,
        });
        // A line without any text is none.
        let _ = writeln!(text, "{},k", cells.collect::<Vec<_>>().join(","));
        // One that cannot be read is left out.
        if rng.next_u64() % 10 < wild {
            let odd = ["n", "n,1,,no,k,7", "\"n,1,,no,k", "n,\"1\n\"2,,no,k"];
            let _ = writeln!(text, "{}", odd[usize::try_from(rng.next_u64() % 4).unwrap()]);
        }
    }
    text.replacen('\n', ",key\n", 1)
}

const SCHEMA: &str = r#"schema = { target = "ill", classes = ["no", "yes"], columns = [
  { name = "region", kind = { category = { levels = ["n", "s"] } } },
  { name = "income", kind = { numeric = { offset = 0.0, scale_log2 = 3 } } },
  { name = "since", kind = { measure = { of = "days", offset = 0.0, scale_log2 = 15, missing = "marked" } } } ] }
"#;
const HEADER: &str = "region,income,since,ill";
const PRIVATE: &str = "[privacy]\ndata_set = \"d\"\nepsilon = 1000.0\nnoise_multiplier = 3.0\n";

/// Jobs of all kinds over tables.
fn jobs() -> Vec<String> {
    let tables = [
        format!("[tree]\ndepth = 2\nmax_rows = 1000\n{SCHEMA}"),
        format!("[tree]\ndepth = 2\nmax_rows = 1000\n{SCHEMA}{PRIVATE}"),
        format!("[bayes]\nmax_rows = 1000\n{SCHEMA}"),
        format!("[bayes]\nmax_rows = 1000\n{SCHEMA}{PRIVATE}"),
        format!("[stats]\nmax_rows = 1000\nby = [[\"region\", \"ill\"]]\n{SCHEMA}"),
        format!("[boost]\ntrees = 1\nmax_rows = 1000\n{SCHEMA}"),
        format!(
            "[train]\nrounds = 2\nmax_rows = 1000\nmodel = {{ logistic = {{ l2 = 0.1 }} }}\n\
             local = {{ epochs = 1, batch = 0, learning_rate = 1.0, prox_mu = 0.0 }}\n{SCHEMA}"
        ),
    ];
    tables
        .into_iter()
        .map(|table| format!("title = 't'\nmax_parties = 3\nquorum = 3\n{table}"))
        .collect()
}

/// As `quorate party` takes part.
async fn take_part(party: Party, job: Hash, file: &Path, most_lost: f64) -> Result<Finished> {
    let mut source = DataSource::from(TableOrigin::from(file));
    source.most_lost = most_lost;
    match party.bring(job, source).await? {
        PartyData::Rounds(trainer) => Ok(party.run(job, *trainer).await?),
        _ => anyhow::bail!("a job over rows"),
    }
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        match entry.file_type()?.is_dir() {
            true => copy(&entry.path(), &to)?,
            false => drop(std::fs::copy(entry.path(), to)?),
        }
    }
    Ok(())
}

/// Two tables with the same names of columns, and everything else equal: what leaves the party before its first
/// submission has the same bytes. It has the same keys each time, and how often it looks for news is not counted.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_that_a_party_sends_before_its_first_values_depends_on_its_rows() -> Result<()> {
    let world = Deployment::start().await?;
    let (dir, tap) = (tempfile::tempdir()?, Tap::default());
    let mut config = world.config("p0")?;
    config.aggregator = tap.before(0, world.aggregator.addr()).await?;
    for (number, authority) in world.authorities.iter().enumerate() {
        config.authorities[number] = tap.before(number + 1, authority.addr()).await?;
    }
    let first = config.store.clone();
    world.connect(config.clone()).await?.close().await;
    let mut others = Vec::new();
    for other in ["p1", "p2"] {
        // They give the same rows to every job.
        let config = PartyConfig { allow_repeated_plaintexts: true, ..world.config(other)? };
        others.push(world.connect(config).await?);
    }
    let file = dir.path().join("others.csv");
    let rows = ["n,1,2026-01-01,no", "s,2,2026-01-02,yes", "n,3,,no"].join("\n");
    std::fs::write(&file, format!("{HEADER}\n{rows}\n"))?;
    for (number, job) in jobs().iter().enumerate() {
        let spec: JobSpec = toml::from_str(job).with_context(|| job.clone())?;
        let job = world.create(&spec).await?;
        let running: Vec<JoinHandle<_>> = others
            .iter()
            .map(|party| {
                let (party, file) = (party.clone(), file.clone());
                tokio::spawn(async move { take_part(party, job, &file, 1.0).await })
            })
            .collect();
        let mut known: Option<(RecordedRequests, String)> = None;
        // In the first run the round is not open yet.
        for run in 0..4u64 {
            let mut rng = ChaCha20Rng::seed_from_u64(number as u64 * 100 + run);
            let (text, file) = (table(&mut rng, HEADER), dir.path().join("own.csv"));
            std::fs::write(&file, &text)?;
            config.store = dir.path().join(format!("{number}-{run}"));
            copy(&first, &config.store)?;
            tap.take();
            let party = world.connect(config.clone()).await?;
            // Whether that is too much for its owner, others do not see either.
            let own = tokio::spawn(async move { take_part(party, job, &file, 0.1).await });
            tokio::time::timeout(PATIENCE, tap.submits.notified())
                .await
                .with_context(|| format!("job {number} without values of {text}"))?;
            own.abort();
            let _ = own.await;
            unlocked(&config.store).await?;
            let said = tap.take();
            ensure!(said.len() >= 3, "{said:?}");
            match &known {
                Some((before, other)) if run > 1 => {
                    let differ: Vec<_> = before.symmetric_difference(&said).collect();
                    ensure!(
                        differ.is_empty(),
                        "job {number}: {differ:?} tells {other} from {text}"
                    );
                }
                _ => known = Some((said, text)),
            }
        }
        running.iter().for_each(JoinHandle::abort);
        let status = world.status(job).await?;
        ensure!(status.left.is_empty() && status.outcome.is_none(), "{status:?}");
    }
    Ok(())
}

/// The sum is that of the rows that the rule takes, and nobody left.
#[tokio::test(flavor = "multi_thread")]
async fn rows_that_do_not_fit_follow_the_rule_and_the_job_ends_well() -> Result<()> {
    let (world, dir) = (Deployment::start().await?, tempfile::tempdir()?);
    let job = format!("title = 't'\nmax_parties = 3\nquorum = 3\n[stats]\nmax_rows = 4\n{SCHEMA}");
    let spec: JobSpec = toml::from_str(&job)?;
    // So few rows count as a thousand.
    let stats = StatsSpec { max_rows: 1000, ..spec.stats.clone().context("statistics")? };
    let job = world.create(&spec).await?;
    let tables = [
        // An unknown class, a number beyond its range, an unknown level, a text in place of a number.
        "n,1,2026-01-01,no\ns,1000,,yes\nx,2,,no\nn,3,,flu\ns,abc,,no\n".to_owned(),
        // More rows than are taken.
        (0..1006).map(|row| format!("n,{},,no\n", f64::from(row) / 256.0)).collect(),
        // None.
        String::new(),
    ];
    let (mut running, mut sum, mut rows) = (Vec::new(), Vec::new(), Vec::new());
    for (number, table) in tables.iter().enumerate() {
        let (name, file) = (format!("p{number}"), dir.path().join(format!("{number}.csv")));
        std::fs::write(&file, format!("{HEADER}\n{table}"))?;
        let mut options = ReadOptions::default();
        options.rowless = true;
        let table = Table::read_with(&file, &options)?;
        let own = Fitted::new(&table, &Workload::Stats(stats.clone()), &name)?;
        rows.push(own.rows.count());
        let own = stats::sums(&stats, &own.rows)?;
        sum.resize(own.len(), 0);
        sum.iter_mut().zip(own).for_each(|(sum, own): (&mut i64, i64)| *sum += own);
        let party = world.party(&name).await?;
        running.push(tokio::spawn(async move { take_part(party, job, &file, 1.0).await }));
    }
    assert_eq!(rows, [4, 512, 0]);
    for task in running {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        ensure!(finished.rounds == 1 && finished.model.params == sum);
    }
    ensure!(world.status(job).await?.left.is_empty());
    Ok(())
}
