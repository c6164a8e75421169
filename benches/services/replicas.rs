//! Twenty jobs at once at three aggregators that share a store, beside one alone, each held to the same small
//! part of a core: how much faster three are.
//!
//! `cargo bench -p quorate-benches --bench services -- replicas --measure`, with `--json` for one JSON object, `--jobs N`,
//! and `--share PERCENT` of a core for each. Without `--measure` two jobs run and nothing is measured. Every sum
//! is checked. Authority, parties, PostgreSQL and the S3 server are held to nothing.
//!
//! The services are processes of their own, this program started again as `quorate`, or with `--binary FILE`
//! that one; the parties run in this one.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_tests::testbed::LoggedService;
use rustix::process::{Pid, Signal, kill_process};

use crate::process::{after, cpu};
use crate::several::Several;

const DIM: u32 = 20_000;
const ROUNDS: u32 = 3;

/// Holds a service to a part of a core for as long as this value lives: it stands still whenever it had more.
struct Leash(Arc<AtomicBool>, Option<JoinHandle<()>>);

impl Drop for Leash {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
        self.1.take().map(JoinHandle::join);
    }
}

impl Leash {
    fn of(service: &LoggedService, share: f64) -> Self {
        let (over, id) = (Arc::new(AtomicBool::new(false)), service.process.0.id());
        let ended = Arc::clone(&over);
        let leash = std::thread::spawn(move || {
            let Some(pid) = i32::try_from(id).ok().and_then(Pid::from_raw) else { return };
            let used = || Duration::from_millis(10 * cpu(id).unwrap_or_default());
            let (begun, before) = (Instant::now(), used());
            while !over.load(Ordering::Relaxed) {
                let had_more = used().saturating_sub(before) > begun.elapsed().mul_f64(share);
                let _ = kill_process(pid, if had_more { Signal::STOP } else { Signal::CONT });
                std::thread::sleep(Duration::from_millis(5));
            }
            let _ = kill_process(pid, Signal::CONT);
        });
        Self(ended, Some(leash))
    }
}

/// How long so many jobs take at so many aggregators, each held to `share` of a core.
async fn jobs(binary: &Path, count: usize, jobs: u32, share: Option<f64>) -> anyhow::Result<f64> {
    let folder = std::env::temp_dir().join(format!("quorate-replicas-{}", std::process::id()));
    let (several, _) = Several::start(binary, &folder, count)?;
    let (url, at) = (several.url.clone(), several.authority.url());
    // The first one waits until all have met their authority.
    Several::job(&folder, 0, (&url, &at), (DIM, ROUNDS)).await?;
    let hold = |share| several.aggregators.iter().map(|one| Leash::of(one, share)).collect();
    let leashes: Vec<Leash> = share.map(hold).unwrap_or_default();
    let begun = Instant::now();
    let running = (1..=jobs).map(|number| {
        let (folder, url, authority) = (folder.clone(), url.clone(), at.clone());
        tokio::spawn(async move {
            Several::job(&folder, number, (&url, &authority), (DIM, ROUNDS)).await
        })
    });
    for one in running.collect::<Vec<_>>() {
        one.await??;
    }
    let seconds = begun.elapsed().as_secs_f64();
    drop(leashes);
    drop(several);
    std::fs::remove_dir_all(folder)?;
    Ok(seconds)
}

pub(crate) async fn run(binary: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let is = |name: &str| arguments.iter().any(|argument| argument == name);
    if !is("--measure") {
        return jobs(binary, 2, 2, None).await.map(drop);
    }
    let number = after(arguments, "--jobs").map_or(Ok(20), |text| text.parse())?;
    let percent: f64 = after(arguments, "--share").map_or(Ok(10.0), |text| text.parse())?;
    let one = jobs(binary, 1, number, Some(percent / 100.0)).await?;
    let three = jobs(binary, 3, number, Some(percent / 100.0)).await?;
    if is("--json") {
        let report = serde_json::json!({
            "jobs": number, "percent_of_a_core": percent, "one_s": one, "three_s": three, "ratio": one / three,
        });
        println!("{report}");
        return Ok(());
    }
    println!(
        "{number} jobs of three parties, {ROUNDS} rounds of {DIM} values, {percent} % of a core each"
    );
    println!("one aggregator {one:.1} s, three {three:.1} s: {:.2} times as fast", one / three);
    Ok(())
}
