//! Runs a test in a process of its own, whose noise has a seed and whose clock the test controls.
//!
//! On the real clock, no deadline of a job may pass (see `Deployment::create`). A test that needs
//! one runs in the simulated world of `tests/replay`, where time passes only while all roles wait.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use quorate_client::ports::world::{self, WorldPlan};
use quorate_tests::testbed::{NOISE_SEED, isolated_command, text};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::libc;

/// Set in the process of a single test.
const ALONE: &str = "QUORATE_TEST_ALONE";

fn is_alone() -> bool {
    std::env::var_os(ALONE).is_some()
}

/// Runs the calling test again, in a new process.
fn restart_alone() -> Result<()> {
    let thread = std::thread::current();
    let test = thread.name().context("the test's thread has no name")?;
    let mut command = isolated_command(std::env::current_exe()?);
    // In a simulated world, all roles share one stack.
    command.env(ALONE, "1").env("RUST_MIN_STACK", (64 << 20).to_string());
    let done = command.args(["--exact", test, "--include-ignored"]).output()?;
    let printed = text(&done.stdout) + &text(&done.stderr);
    ensure!(done.status.success() && printed.contains(" 1 passed"), "{printed}");
    Ok(())
}

/// Runs a test over real sockets, with seeded noise.
pub(crate) fn run_alone(test: impl Future<Output = Result<()>>) -> Result<()> {
    if is_alone() { Runtime::new()?.block_on(test) } else { restart_alone() }
}

/// Moves the clock within [`run_alone`]. A party's memory of tables cannot be simulated.
pub(crate) fn skip(time: Duration) {
    assert!(is_alone(), "other tests share this clock");
    libc::SKIPPED_SECONDS.fetch_add(time.as_secs().cast_signed(), Ordering::SeqCst);
}

/// Runs a test on the simulated clock. Its keys and all delays follow from the seed.
pub(crate) fn simulate(test: impl Future<Output = Result<()>>) -> Result<()> {
    if !is_alone() {
        return restart_alone();
    }
    let seed = std::env::var(NOISE_SEED)?.parse()?;
    libc::seed(seed);
    let plan =
        WorldPlan { seed, latency_us: 3000, computations_read: true, ..WorldPlan::default() };
    let runtime = Builder::new_current_thread().enable_all().start_paused(true).build()?;
    let done = runtime.block_on(async {
        world::begin(plan);
        test.await
    });
    drop(runtime);
    let log = world::end();
    let lines = Vec::from_iter(log.lines());
    println!("{}", lines[lines.len().saturating_sub(40)..].join("\n"));
    done
}

/// Spawns a service or a party. In a simulated world, it is a process.
pub(crate) fn spawn_role<T: Send + 'static>(
    name: &str,
    role: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    if world::is_running() {
        world::spawn_in(world::add_process(name), role)
    } else {
        tokio::spawn(role)
    }
}

/// Lets the calling trainer take so much simulated time.
pub(crate) fn take_time(time: Duration) {
    world::delay_computation(Box::pin(tokio::time::sleep(time)));
}
