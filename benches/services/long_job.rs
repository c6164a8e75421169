//! A job of many rounds over three values, between real services: whether memory and the cost of a round
//! stay what they were at the start.
//!
//! `cargo bench -p quorate-benches --bench services -- long_job --measure [ROUNDS]`, with `--json` for one JSON object.
//! ROUNDS is 20,000 if it is not given. Without `--measure` a job of a few rounds runs and nothing is
//! measured. Every sum is checked.
//!
//! The services are processes of their own, this program started again as `quorate`, or with `--binary FILE`
//! that one; the parties run in this one. Stores lie in the folder for temporary files: a memory file system there takes the disk out.

use std::fs::read_to_string;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use quorate_client::api::{JobSpec, SumTable};
use quorate_client::party::{Party, PartyConfig, PartyEvent};
use quorate_client::transport::Transport;
use quorate_crypto::merkle::Hash;
use quorate_tests::testbed::LoggedService;
use serde::Serialize;

use crate::process::{cpu, start_service};

const PARTIES: u32 = 3;

/// Most memory so far, in kB, and CPU time so far, in hundredths of a second.
#[derive(Clone, Copy, Serialize)]
struct Usage {
    peak_kb: u64,
    cpu: u64,
}

impl Usage {
    fn of(service: &LoggedService) -> anyhow::Result<Self> {
        let status = read_to_string(format!("/proc/{}/status", service.process.0.id()))?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let peak_kb = peak.and_then(|text| text.split_whitespace().next()).context("no VmHWM")?;
        Ok(Self { peak_kb: peak_kb.parse()?, cpu: cpu(service.process.0.id())? })
    }
}

/// What was read when a round had its result.
#[derive(Clone, Copy, Serialize)]
struct RoundReading {
    round: u32,
    seconds: f64,
    aggregator: Usage,
    authority: Usage,
}

async fn measure(binary: &Path, rounds: u32) -> anyhow::Result<Vec<RoundReading>> {
    let folder = std::env::temp_dir().join(format!("quorate-long-job-{}", std::process::id()));
    let authority = ["authority", "--name", "auth-1"];
    let authority = start_service(binary, &folder.join("authority"), &authority, &[])?;
    let url = authority.url();
    let aggregator = ["aggregator", "--authority", &url];
    let aggregator = start_service(binary, &folder.join("aggregator"), &aggregator, &[])?;
    let table = SumTable { dim: 3, rounds, max_abs: 1 << 40 };
    let spec = JobSpec { quorum: PARTIES, ..JobSpec::of_sum("many rounds", PARTIES, table) };
    let http = Transport::new(Duration::from_secs(30))?;
    let job: Hash = loop {
        match http.create_job(&aggregator.url(), &spec).await {
            Err(error) if error.is_transient() => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            created => break created?,
        }
    };
    let part = (rounds / 20).max(1);
    let marks = Arc::new(Mutex::new(Vec::new()));
    let services = Arc::new((aggregator, authority));
    let start = Instant::now();
    let mut parties = Vec::new();
    for party in 0..PARTIES {
        let mut config = PartyConfig::new(
            &format!("party-{party}"),
            &services.0.url(),
            folder.join(party.to_string()),
        )?
        .authority(&services.1.url());
        if party == 0 {
            let (marks, services) = (Arc::clone(&marks), Arc::clone(&services));
            config = config.on_event(move |event| {
                let PartyEvent::Result { round, .. } = event else { return };
                if (round + 1) % part == 0 {
                    let (aggregator, authority) = (Usage::of(&services.0), Usage::of(&services.1));
                    let mark = RoundReading {
                        round: round + 1,
                        seconds: start.elapsed().as_secs_f64(),
                        aggregator: aggregator.expect("the aggregator runs"),
                        authority: authority.expect("the authority runs"),
                    };
                    marks.lock().expect("no panic").push(mark);
                }
            });
        }
        parties.push(tokio::spawn(async move {
            let party_value = i64::from(party);
            let vector = move |round: u32| Ok(vec![party_value, i64::from(round), 1]);
            Party::connect(config).await?.sum(job, vector).await
        }));
    }
    for party in parties {
        let sums = party.await??;
        ensure!(sums.len() == rounds as usize, "{} sums", sums.len());
        for sum in sums {
            let expected = [3, 3 * i64::from(sum.round), 3];
            ensure!(sum.values == expected, "round {}: {:?}", sum.round, sum.values);
        }
    }
    std::fs::remove_dir_all(folder)?;
    let marks = marks.lock().expect("no panic").clone();
    Ok(marks)
}

/// CPU time and wall time of a round between two marks, in milliseconds.
fn cost(from: &RoundReading, to: &RoundReading) -> (f64, f64) {
    let rounds = f64::from(to.round - from.round);
    let cpu = |mark: &RoundReading| (mark.aggregator.cpu + mark.authority.cpu) as f64 * 10.0;
    ((cpu(to) - cpu(from)) / rounds, (to.seconds - from.seconds) * 1000.0 / rounds)
}

#[derive(Serialize)]
struct LongJobReport {
    rounds: u32,
    /// Peak memory at the end over that after a tenth of the rounds.
    aggregator_memory: f64,
    authority_memory: f64,
    /// Cost of a round in the last twentieth over that in the second: the first one holds the start.
    cpu_ratio: f64,
    time_ratio: f64,
    marks: Vec<RoundReading>,
}

async fn bench(binary: &Path, rounds: u32, json: bool) -> anyhow::Result<()> {
    let marks = measure(binary, rounds).await?;
    let [first, tenth, .., before, last] = marks.as_slice() else {
        anyhow::bail!("too few rounds to compare");
    };
    let (early, late) = (cost(first, tenth), cost(before, last));
    let memory = |of: fn(&RoundReading) -> u64| of(last) as f64 / of(tenth) as f64;
    let report = LongJobReport {
        rounds,
        aggregator_memory: memory(|mark| mark.aggregator.peak_kb),
        authority_memory: memory(|mark| mark.authority.peak_kb),
        cpu_ratio: late.0 / early.0,
        time_ratio: late.1 / early.1,
        marks: marks.clone(),
    };
    if json {
        println!("{}", serde_json::to_string(&report)?);
        return Ok(());
    }
    println!("{rounds} rounds of three values, {PARTIES} parties, one authority");
    println!("{:>7} {:>9} {:>14} {:>13}", "round", "seconds", "aggregator kB", "authority kB");
    for mark in &marks {
        let RoundReading { round, seconds, aggregator, authority } = mark;
        println!("{round:>7} {seconds:>9.1} {:>14} {:>13}", aggregator.peak_kb, authority.peak_kb);
    }
    println!(
        "memory at the end over that after a tenth: aggregator {:.3}, authority {:.3}",
        report.aggregator_memory, report.authority_memory
    );
    println!(
        "a round at the end over one at the start: CPU of the services {:.3}, time {:.3}",
        report.cpu_ratio, report.time_ratio
    );
    Ok(())
}

pub(crate) async fn run(binary: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let is = |name: &str| arguments.iter().any(|argument| argument == name);
    if !is("--measure") {
        return measure(binary, 8).await.map(drop);
    }
    let rounds = arguments.iter().find_map(|text| text.parse().ok()).unwrap_or(20_000);
    bench(binary, rounds, is("--json")).await
}
