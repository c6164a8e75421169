//! An aggregator after years: thousands of ended jobs, and banks that wait for the next one. What it takes then, and how
//! long a small round does, at the start and at the end.
//!
//! `cargo bench -p quorate-benches --bench services -- years --measure`, with `--json` for one JSON object, `--jobs N`, `--banks N`
//! and `--seconds N` of waiting. Without `--measure` a few jobs end and nothing is measured.
//!
//! Three aggregators share a store in PostgreSQL and S3. They are processes of their own, this program started again as
//! `quorate`, or with `--binary FILE` that one; the banks ask from this one, as
//! `quorate party --auto-join --keep-running` does.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::party::{Party, PartyConfig};
use quorate_client::transport::{Ask, Transport};
use quorate_tests::testbed::LoggedService;
use serde_json::json;

use crate::process::{after, cpu};
use crate::several::Several;

/// Values of a small round.
const SMALL: u32 = 12;
/// By how many rounds a longer job is longer than the one that it is compared with: what their starts take is the same.
const ROUNDS: u32 = 20;
/// Jobs that are created at a time.
const AT_ONCE: usize = 16;
const DAY: f64 = 86_400.0;

/// Memory that a process has now, in kB.
fn memory(service: &LoggedService) -> anyhow::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", service.process.0.id()))?;
    let held = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let held = held.and_then(|text| text.split_whitespace().next()).context("no VmRSS")?;
    Ok(held.parse()?)
}

/// Bytes of a database.
fn size(database: &str) -> anyhow::Result<u64> {
    let asked = Command::new("psql")
        .args([database, "-Atqc", "SELECT pg_database_size(current_database())"])
        .output()?;
    ensure!(asked.status.success(), "{}", String::from_utf8_lossy(&asked.stderr));
    Ok(String::from_utf8(asked.stdout)?.trim().parse()?)
}

/// Creates a job and ends it.
async fn ended(http: &Transport, url: &str, number: u32) -> anyhow::Result<()> {
    let job = http.create_job(url, &Several::spec(number, 3, 1)).await?;
    http.insist("the aggregator", &Ask::delete(format!("{url}/v1/jobs/{job}")), 1 << 20).await?;
    Ok(())
}

async fn measure(
    binary: &Path,
    (jobs, banks, seconds): (u32, u32, u64),
) -> anyhow::Result<serde_json::Value> {
    let folder = std::env::temp_dir().join(format!("quorate-years-{}", std::process::id()));
    let (world, database) = Several::start(binary, &folder, 3)?;
    let at = (world.url.clone(), world.authority.url());
    let round = async |number: u32| -> anyhow::Result<f64> {
        let short = Several::job(&folder, number, (&at.0, &at.1), (SMALL, 1)).await?;
        let long = Several::job(&folder, number + 1, (&at.0, &at.1), (SMALL, 1 + ROUNDS)).await?;
        Ok(1000.0 * (long - short) / f64::from(ROUNDS))
    };
    // The first one waits until all have met their authority.
    round(1).await?;
    let before = round(3).await?;
    let http = Arc::new(Transport::new(Duration::from_secs(60))?);
    let create = (0..jobs).map(|number| {
        let (http, url) = (Arc::clone(&http), world.url.clone());
        async move { ended(&http, &url, number).await }
    });
    stream::iter(create).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    let mut waiting = Vec::new();
    for bank in 0..banks {
        let name = format!("bank-{bank}");
        let config = PartyConfig::new(&name, &world.url, folder.join(&name))?;
        let party = Party::connect(config.authority(&at.1)).await?;
        waiting.push(tokio::spawn(async move {
            loop {
                let _ = party.running_jobs().await;
                // As a party does that has waited for some minutes.
                tokio::time::sleep(Duration::from_secs(5)).await;
            }
        }));
    }
    // What they asked when they came does not count.
    tokio::time::sleep(Duration::from_secs(seconds.min(10))).await;
    let used =
        || world.aggregators.iter().map(|one| cpu(one.process.0.id())).sum::<anyhow::Result<u64>>();
    let logged = || {
        let logs = (0..3).map(|at| folder.join(format!("{at}.log")));
        logs.map(|log| std::fs::metadata(log).map_or(0, |log| log.len())).sum::<u64>()
    };
    let (cpu_before, log_before) = (used()?, logged());
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    let (waited, log) = (seconds.max(1) as f64, logged() - log_before);
    let percent = (used()? - cpu_before) as f64 / waited / 3.0;
    let memory = world.aggregators.iter().map(memory).collect::<anyhow::Result<Vec<_>>>()?;
    let after = round(5).await?;
    waiting.iter().for_each(tokio::task::JoinHandle::abort);
    let report = json!({
        "jobs": jobs, "banks": banks,
        "percent_of_a_core_each": percent,
        "memory_mb_each": memory.iter().max().map(|kb| kb / 1000),
        "database_mb": size(&database)? / 1_000_000,
        "log_mb_a_day_each": log as f64 / 3e6 * DAY / waited,
        "round_ms_before": before, "round_ms_after": after,
    });
    drop(world);
    std::fs::remove_dir_all(folder)?;
    Ok(report)
}

pub(crate) async fn run(binary: &Path, arguments: &[String]) -> anyhow::Result<()> {
    if !arguments.iter().any(|argument| argument == "--measure") {
        return measure(binary, (20, 2, 1)).await.map(drop);
    }
    let number = |name: &str, usual: u32| -> anyhow::Result<u32> {
        Ok(after(arguments, name).map_or(Ok(usual), |text| text.parse())?)
    };
    let wanted = (number("--jobs", 10_000)?, number("--banks", 200)?);
    let seconds = u64::from(number("--seconds", 60)?);
    let report = measure(binary, (wanted.0, wanted.1, seconds)).await?;
    if arguments.iter().any(|argument| argument == "--json") {
        println!("{report}");
        return Ok(());
    }
    for (what, value) in report.as_object().into_iter().flatten() {
        println!("{what}: {value}");
    }
    Ok(())
}
