//! The shipped services and parties in a simulated world: what they do follows from a seed, crashes included.
//!
//! Each world has a process of its own, because tokio draws the order in which `select!` looks at its branches from a counter
//! of the process. To see the log of one world: `QUORATE_WORLD=SEED[:PROCESS:POINT[:MUTANT]] cargo test --workspace --test replay
//! -- --exact one_world --nocapture`. Point 2n - 1 is before the process's transaction n, and point 2n is after it.
//!
//! The code under test must spawn tasks, compute on other threads and send requests through `runtime/src/ports`.

mod libc;
mod payments;
#[path = "../protection.rs"]
mod protection;
mod restores;
mod sealed;
mod sums;
#[path = "../switches.rs"]
mod switches;
mod vertical;

use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, Result, ensure};
use quorate_client::ports::world::WorldPlan;
use quorate_protocols::checks::{Check, disable};
use quorate_tests::testbed::NOISE_SEED;

/// Names the world that this process runs.
const WORLD: &str = "QUORATE_WORLD";
/// Worlds among which a mutant is looked for before more are made.
const AT_ONCE: usize = 12;
/// Worlds that run side by side.
const AT_A_TIME: usize = 2;

/// The mutant that reports transactions before they are written.
const EARLY: &str = "early";
/// The mutant in which no role compares a position with its store.
const BLIND: &str = "blind";
/// Audit events of steps whose event is sent only once. Each names the mutant in which that step waits for the next write.
const SENT_ONCE: [&str; 2] = ["party.left", "job.cancelled"];

/// A world: its seed, the process that crashes and when, and its flags.
#[derive(Clone, Debug, PartialEq)]
struct ReplayWorld {
    seed: u64,
    crash: Option<(String, u64)>,
    /// [`EARLY`], [`BLIND`] or one of [`SENT_ONCE`].
    mutant: Option<&'static str>,
    kind: WorldKind,
}

/// What happens in a world.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WorldKind {
    /// Parties sum vectors under a key of the authority.
    Sums,
    /// `threshold`: they sum them under a key that they share with it.
    Threshold,
    /// `vertical`: they train a model on columns of the same rows.
    Vertical,
    /// `payments`: a network and three banks train a forest and score payments.
    Payments,
    /// `sealed`: they train sealed trees, with a second authority.
    Sealed,
    /// `once`: a party leaves the job and its creator cancels it. Both say so only once.
    EndsEarly,
    /// `restores`: one role returns to a copy of its store.
    Restores,
}

impl ReplayWorld {
    const fn new(seed: u64) -> Self {
        Self { seed, crash: None, mutant: None, kind: WorldKind::Sums }
    }

    /// One in which some process crashes at some transaction, both by the seed.
    fn with_crash(seed: u64) -> Self {
        let process = sums::PROCESSES[usize::try_from(seed % 5).unwrap_or(0)];
        Self { crash: Some((process.to_owned(), 1 + seed / 5 % 60)), ..Self::new(seed) }
    }

    fn name(&self) -> String {
        let crash = self.crash.as_ref().map_or(String::new(), |(who, at)| format!(":{who}:{at}"));
        let mutant = self.mutant.map_or(String::new(), |mutant| format!(":{mutant}"));
        let kind = match self.kind {
            WorldKind::Sums => "",
            WorldKind::Threshold => ":threshold",
            WorldKind::Vertical => ":vertical",
            WorldKind::Payments => ":payments",
            WorldKind::Sealed => ":sealed",
            WorldKind::EndsEarly => ":once",
            WorldKind::Restores => ":restores",
        };
        format!("{}{crash}{mutant}{kind}", self.seed)
    }

    fn read(name: &str) -> Result<Self> {
        let parts: Vec<&str> = name.split(':').collect();
        let number =
            |at: usize| Ok::<u64, anyhow::Error>(parts.get(at).context("a number")?.parse()?);
        let crash = match parts.get(1) {
            Some(process) => Some(((*process).to_owned(), number(2)?)),
            None => None,
        };
        let kind = match parts.last() {
            Some(&"threshold") => WorldKind::Threshold,
            Some(&"vertical") => WorldKind::Vertical,
            Some(&"payments") => WorldKind::Payments,
            Some(&"sealed") => WorldKind::Sealed,
            Some(&"once") => WorldKind::EndsEarly,
            Some(&"restores") => WorldKind::Restores,
            _ => WorldKind::Sums,
        };
        let mutant = SENT_ONCE.into_iter().chain([EARLY, BLIND]).find(|name| parts.contains(name));
        Ok(Self { seed: number(0)?, crash, mutant, kind })
    }

    fn plan(self) -> WorldPlan {
        let Self { seed, crash, mutant, kind } = self;
        let loss = if seed.is_multiple_of(3) { 15 } else { 0 };
        WorldPlan {
            seed,
            latency_us: 3000,
            loss,
            crash,
            reports_early: mutant == Some(EARLY),
            deferred_event: mutant.filter(|name| SENT_ONCE.contains(name)),
            computations_read: matches!(
                kind,
                WorldKind::Payments | WorldKind::Sealed | WorldKind::Restores
            ),
        }
    }

    /// Runs the world in a process of its own, and returns its log. The last line says how it ended.
    fn log(&self) -> Result<String> {
        let arguments = ["--exact", "one_world", "--nocapture"];
        let mut program = Command::new(std::env::current_exe()?);
        if matches!(self.kind, WorldKind::Sealed) {
            // The trees in the clear need the servers' noise.
            program.env(NOISE_SEED, "1");
        }
        let ran = program.args(arguments).env(WORLD, self.name()).output()?;
        let log = String::from_utf8(ran.stdout)?;
        let begin = log.find("\nworld ").with_context(|| format!("no log of {}", self.name()))?;
        let end = log.find("\nended: ").and_then(|end| Some(end + 1 + log[end + 1..].find('\n')?));
        Ok(log[begin + 1..end.context("no end")?].to_owned())
    }
}

fn is_good(log: &str) -> bool {
    log.ends_with("ended: well")
}

/// Looks at many worlds, some at a time, and returns what `look` found.
fn look_at<T: Send>(
    worlds: impl IntoIterator<Item = ReplayWorld>,
    look: impl Fn(&ReplayWorld) -> Result<Option<T>> + Sync,
) -> Result<Vec<T>> {
    let worlds: Vec<ReplayWorld> = worlds.into_iter().collect();
    let next = AtomicU64::new(0);
    let some = || {
        let mut found = Vec::new();
        while let Some(world) = worlds.get(usize::try_from(next.fetch_add(1, Ordering::Relaxed))?) {
            found.extend(look(world).with_context(|| world.name())?);
        }
        anyhow::Ok(found)
    };
    std::thread::scope(|scope| {
        let running: Vec<_> = (0..AT_A_TIME).map(|_| scope.spawn(some)).collect();
        let mut found = Vec::new();
        for one in running {
            found.extend(one.join().map_err(|_| anyhow::anyhow!("a thread panicked"))??);
        }
        Ok(found)
    })
}

fn seeds(usual: u64) -> u64 {
    let asked = std::env::var("QUORATE_SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    asked.map_or(usual, |seeds: u64| (seeds / 100).max(1))
}

/// Not a test: the world that another test asks for.
#[test]
fn one_world() -> Result<()> {
    let Ok(name) = std::env::var(WORLD) else { return Ok(()) };
    let world = ReplayWorld::read(&name)?;
    let kind = world.kind;
    if world.mutant == Some(BLIND) {
        disable(Some(Check::Witness));
    }
    // All processes run on one thread, without optimisation.
    let thread = std::thread::Builder::new().stack_size(64 << 20);
    let ran = thread.spawn(move || sums::run(world.plan(), kind))?.join();
    let (log, ended) = ran.map_err(|_| anyhow::anyhow!("the world panicked"))?;
    let ended = ended.map_or_else(|error| format!("{error:#}"), |()| "well".to_owned());
    println!("\nworld {name}\n{log}ended: {ended}\n");
    Ok(())
}

fn run_twice(crashes: u64) -> Result<()> {
    let worlds =
        (0..4).map(ReplayWorld::new).chain((10..10 + crashes).map(ReplayWorld::with_crash));
    let worlds = worlds.chain([with_threshold(20), vertical(21), payments(22), payments(24)]);
    look_at(worlds, |world| {
        let (one, other) = (world.log()?, world.log()?);
        let differs = one.lines().zip(other.lines()).position(|(one, other)| one != other);
        if let Some(line) = differs.or((one.len() != other.len()).then_some(0)) {
            let of = |log: &str| {
                log.lines().skip(line.saturating_sub(2)).take(4).collect::<Vec<_>>().join("\n")
            };
            anyhow::bail!("line {line}:\n{}\ninstead of\n{}", of(&other), of(&one));
        }
        Ok(None::<()>)
    })?;
    Ok(())
}

#[test]
fn a_seed_gives_the_same_log_twice() -> Result<()> {
    run_twice(2)
}

fn crash_during_sums(count: u64, least_crashes: usize) -> Result<()> {
    let worlds = (100..100 + count).flat_map(|seed| {
        [ReplayWorld::with_crash(seed), with_threshold(seed), vertical(seed), payments(seed)]
    });
    let crashes = look_at(worlds, |world| {
        let log = world.log()?;
        ensure!(is_good(&log), "{}", log.lines().last().unwrap_or_default());
        Ok(log.contains("CRASH").then_some(()))
    })?;
    ensure!(crashes.len() >= least_crashes, "{} crashes", crashes.len());
    Ok(())
}

#[test]
fn sums_are_exact_whoever_crashes() -> Result<()> {
    crash_during_sums(5, 4)
}

fn crash_during_trees(count: u64, least_crashes: usize) -> Result<()> {
    let world = |seed: u64| {
        let process =
            ["authority", "aggregator", sums::DEALER, "p0"][usize::try_from(seed % 4).unwrap_or(0)];
        // The seeds begin after the transactions of starting and enrolling.
        let crash = Some((process.to_owned(), 18 + seed / 4 * 3 % 40));
        ReplayWorld { crash, kind: WorldKind::Sealed, ..ReplayWorld::new(seed) }
    };
    let crashes = look_at((0..count).map(world), |world| {
        let log = world.log()?;
        ensure!(is_good(&log), "{}", log.lines().last().unwrap_or_default());
        Ok(log.contains("CRASH").then_some(()))
    })?;
    ensure!(crashes.len() >= least_crashes, "{} crashes", crashes.len());
    Ok(())
}

#[test]
fn sealed_trees_are_those_in_the_clear_whoever_crashes() -> Result<()> {
    crash_during_trees(4, 2)
}

/// Under a threshold key more happens before the sums.
fn with_threshold(seed: u64) -> ReplayWorld {
    ReplayWorld { kind: WorldKind::Threshold, ..ReplayWorld::with_crash(seed) }
}

fn vertical(seed: u64) -> ReplayWorld {
    ReplayWorld { kind: WorldKind::Vertical, ..ReplayWorld::with_crash(seed) }
}

fn payments(seed: u64) -> ReplayWorld {
    ReplayWorld { kind: WorldKind::Payments, ..ReplayWorld::with_crash(seed) }
}

/// Worlds in which the aggregator crashes while a party leaves the job and its creator cancels it.
fn ending_early(seed: u64) -> ReplayWorld {
    let crash = Some(("aggregator".to_owned(), 1 + seed % 40));
    ReplayWorld { crash, kind: WorldKind::EndsEarly, ..ReplayWorld::new(seed) }
}

#[test]
fn what_is_said_only_once_survives_a_crash() -> Result<()> {
    look_at((0..seeds(20)).map(ending_early), |world| {
        let log = world.log()?;
        ensure!(is_good(&log), "{}", log.lines().last().unwrap_or_default());
        Ok(None::<()>)
    })?;
    Ok(())
}

/// The simulation finds drivers that send messages before the state behind them is durable.
fn find_early_messages(worlds: &[fn(u64) -> ReplayWorld]) -> Result<()> {
    let found = worlds.iter().map(|world| find_mutant(EARLY, world));
    let found = found.collect::<Result<Vec<_>>>()?;
    println!("found by {found:?}");
    Ok(())
}

#[test]
fn messages_that_leave_too_early_are_found() -> Result<()> {
    find_early_messages(&[ReplayWorld::with_crash])
}

#[test]
fn a_deferred_step_whose_event_is_sent_only_once_is_found() -> Result<()> {
    for mutant in SENT_ONCE {
        println!("found by {}", find_mutant(mutant, ending_early).context(mutant)?);
    }
    Ok(())
}

fn with_restore(seed: u64) -> ReplayWorld {
    // The history itself stops its role, and no transaction has the point 0.
    let crash = Some((restores::History::draw(seed).role.to_owned(), 0));
    ReplayWorld { crash, kind: WorldKind::Restores, ..ReplayWorld::new(seed) }
}

fn play_restores(histories: u64) -> Result<()> {
    // Seeds 38 and 39 kill a party after its upload. Seed 228 loses the request by which the
    // aggregator learns of a new party, and the last two copy a party during its job.
    look_at((0..histories).chain([38, 39, 228, 903, 1182]).map(with_restore), |world| {
        let log = world.log()?;
        ensure!(is_good(&log), "{}", log.lines().last().unwrap_or_default());
        Ok(None::<()>)
    })?;
    Ok(())
}

#[test]
fn no_restore_gives_anything_back_and_no_move_stops_a_role() -> Result<()> {
    play_restores(restores::EACH_STAKE)
}

#[test]
fn without_positions_each_role_acts_on_a_snapshot() -> Result<()> {
    let worlds = (0..restores::EACH_STAKE)
        .map(|seed| ReplayWorld { mutant: Some(BLIND), ..with_restore(seed) });
    look_at(worlds, |world| {
        let log = world.log()?;
        ensure!(log.ends_with(restores::ACTED), "{}", log.lines().last().unwrap_or_default());
        Ok(None::<()>)
    })?;
    Ok(())
}

/// Returns the name of a world that fails only with `mutant`, and in the same way twice.
fn find_mutant(mutant: &'static str, world: impl Fn(u64) -> ReplayWorld) -> Result<String> {
    for first in (100..2100).step_by(AT_ONCE) {
        let worlds = (first..first + AT_ONCE as u64)
            .map(|seed| ReplayWorld { mutant: Some(mutant), ..world(seed) });
        let found = look_at(worlds, |world| {
            let log = world.log()?;
            if is_good(&log) {
                return Ok(None);
            }
            ensure!(
                is_good(&ReplayWorld { mutant: None, ..world.clone() }.log()?),
                "it fails without the mutant, too"
            );
            // The seed replays it.
            Ok((log == world.log()?).then(|| world.name()))
        })?;
        if let Some(name) = found.into_iter().next() {
            return Ok(name);
        }
    }
    anyhow::bail!("2000 seeds do not find the mutant")
}

mod long {
    use super::*;

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn a_seed_gives_the_same_log_twice() -> Result<()> {
        run_twice(seeds(8))
    }

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn sums_are_exact_whoever_crashes() -> Result<()> {
        crash_during_sums(seeds(14), 11)
    }

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn sealed_trees_are_those_in_the_clear_whoever_crashes() -> Result<()> {
        crash_during_trees(seeds(20), 10)
    }

    #[test]
    fn no_restore_gives_anything_back_and_no_move_stops_a_role() -> Result<()> {
        play_restores(2 * seeds(16))
    }

    #[test]
    fn messages_that_leave_too_early_are_found() -> Result<()> {
        find_early_messages(&[with_threshold, vertical, payments, ending_early])
    }
}
