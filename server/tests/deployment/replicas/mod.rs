//! Several equal aggregators behind one address: they do what one does, and go on without one that dies, and
//! after a database or a bucket that was away.

#[path = "../../../../tests/seeded_trees.rs"]
mod seeded_trees;
mod standby;
mod world;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobSpec, SumTable, TrainTable};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_launcher::job::WatchedRound;
use quorate_protocols::workload::{ModelSpec, TrainSpec};
use quorate_server::demo::data::{LearningSource, PreparedData};
use world::ReplicaWorld;

use crate::test_program;

const BANKS: usize = 5;

fn training(prepared: &PreparedData) -> JobSpec {
    let model = ModelSpec::Logistic { l2: 1e-3 };
    let spec = TrainSpec::default_for(prepared.schema.clone(), model);
    let table = TrainTable {
        schema: spec.schema,
        model,
        rounds: 4,
        local: spec.local,
        steps: None,
        max_rows: 1 << 15,
        seed: 7,
    };
    let banks = u32::try_from(BANKS).unwrap();
    let job = JobSpec { exact: Some(true), ..JobSpec::of_training("replicas", banks, table) };
    JobSpec { quorum: banks, round_timeout_seconds: 120.0, straggler_grace_seconds: 1.0, ..job }
}

/// The hash of the model that five banks train.
async fn trained(mut world: ReplicaWorld, prepared: &PreparedData) -> Result<String> {
    let job = world.create(&training(prepared)).await?;
    let mut banks = Vec::new();
    for bank in &prepared.banks {
        banks.push(world.bank(&bank.name, &bank.file, job));
    }
    let (followed, opened) = world.follow(job, async |_, _| Ok(())).await?;
    ensure!(opened.len() >= 4 && followed.frozen().await?.iter().all(|set| set.members.len() == 5));
    world.end(&banks);
    Ok(followed.state().hash().to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn three_aggregators_make_the_model_of_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let prepared =
        LearningSource::read("credit_default", None, &[])?.prepare(0, BANKS, folder.path())?;
    let one = trained(ReplicaWorld::embedded(test_program()), &prepared).await?;
    let three = trained(ReplicaWorld::start(test_program(), 3, ""), &prepared).await?;
    assert_eq!(one, three);
    Ok(())
}

/// Trains eight sealed trees, and compares them with those in the clear.
async fn sealed_trees(
    world: &mut ReplicaWorld,
    meanwhile: impl AsyncFnMut(&mut ReplicaWorld, &[WatchedRound]) -> Result<()>,
) -> Result<()> {
    let text = include_str!("../../../../data/ionosphere.csv");
    let (header, rows) = text.split_once('\n').context("a header")?;
    world.testbed.write("all.csv", text);
    let schema =
        world.command("schema infer --exact all.csv --target good --ignore id --ignore fold")?;
    world.testbed.write("own.toml", &schema);
    let schema = world.command("schema check own.toml")?;
    let head = "title = 't'\nmax_parties = 3\nquorum = 3\nsealed = true\n[boost]\ntrees = 8";
    world.testbed.write("job.toml", &format!("{head}\n[boost.schema]\n{schema}"));
    let job = world.command("job create job.toml")?;
    let job = job.parse().map_err(anyhow::Error::msg)?;
    let mut files = BTreeMap::new();
    for (place, bank) in ["north", "south", "west"].into_iter().enumerate() {
        let own: Vec<&str> = rows.lines().skip(place).step_by(3).collect();
        let file =
            world.testbed.write(&format!("{bank}.csv"), &[header, &own.join("\n")].join("\n"));
        files.insert(world.bank(bank, &file, job), file);
    }
    let (followed, _) = world.follow(job, meanwhile).await?;
    world.end(&files.keys().cloned().collect::<Vec<_>>());
    let (manifest, mut tables) = (followed.manifest(), BTreeMap::new());
    for (bank, file) in files {
        let table = Table::read(&file)?;
        let rows = Vec::from_iter(0..table.rows());
        tables.insert(bank, Dataset::of_job(&table, &manifest.workload, &rows)?.0);
    }
    quorate_protocols::internal::seed_noise_from(|| {
        Some(std::env::var("QUORATE_TEST_SEED").unwrap_or_else(|_| "1".to_owned()))
    });
    let expected = seeded_trees::train_in_clear(manifest, &tables)?;
    assert_eq!(expected.sealed_trees().len(), 8);
    assert_eq!(followed.state().hash(), expected.hash());
    Ok(())
}

/// Each aggregator dies once, so one of the deaths hits the process that runs the searches.
#[tokio::test(flavor = "multi_thread")]
async fn sealed_trees_are_those_in_the_clear_although_aggregators_die() -> Result<()> {
    let mut world = ReplicaWorld::start_with(test_program(), &["auth-1", "auth-2"], 2, "");
    // The first rounds only count, and the later ones search.
    let (mut killed, mut killed_at) = (0, 3);
    let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
        if killed < 2 && opened.len() > killed_at {
            if killed == 1 {
                world.start_aggregator(0);
            }
            world.kill_aggregator(killed);
            (killed, killed_at) = (killed + 1, opened.len());
        }
        Ok(())
    };
    sealed_trees(&mut world, meanwhile).await?;
    assert_eq!(killed, 2);
    Ok(())
}

/// Sums of long vectors, each of some MiB.
const DIM: usize = 400_000;
const ROUNDS: usize = 4;

async fn sums(
    world: &mut ReplicaWorld,
    meanwhile: impl AsyncFnMut(&mut ReplicaWorld, &[WatchedRound]) -> Result<()>,
) -> Result<()> {
    let table = SumTable { dim: DIM as u64, rounds: u32::try_from(ROUNDS)?, max_abs: 10_000 };
    let job = JobSpec::of_sum("long", 3, table);
    let job =
        JobSpec { quorum: 3, round_timeout_seconds: 120.0, straggler_grace_seconds: 1.0, ..job };
    let job = world.create(&job).await?;
    let value = |bank: usize, round: usize, at: usize| {
        i64::try_from((at * 31 + round * 7 + bank * 1000) % 5000).unwrap()
    };
    let mut banks = Vec::new();
    for bank in 0..3 {
        let round = |round| (0..DIM).map(|at| value(bank, round, at)).collect();
        let name = format!("bank-{bank}");
        let file = world.write_rows(&name, &(0..ROUNDS).map(round).collect::<Vec<Vec<i64>>>());
        banks.push(world.bank(&name, &file, job));
    }
    let (_, opened) = world.follow(job, meanwhile).await?;
    ensure!(opened.len() == ROUNDS, "{} rounds", opened.len());
    for (round, opened) in opened.iter().enumerate() {
        let sum = |at| (0..3).map(|bank| value(bank, round, at)).sum::<i64>();
        ensure!((0..DIM).all(|at| opened.sum.body[at] == sum(at)), "round {round} is not exact");
    }
    world.end(&banks);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_goes_on_without_the_aggregator_that_dies() -> Result<()> {
    let mut world = ReplicaWorld::start(test_program(), 3, "");
    // Each dies once, the one that runs the job among them, while chunks of a round arrive.
    let (mut killed, mut objects, mut died) = (0, 0, None::<Instant>);
    let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
        let count = world.bucket.count();
        if opened.len() > killed.max(1) - 1 && died.is_some() {
            let waited = died.take().map(|at| at.elapsed());
            eprintln!("round {} ended {waited:?} after the death of an aggregator", opened.len());
            world.start_aggregator((killed - 1) % 3);
        }
        if died.is_none() && killed < 3 && opened.len() == killed && count > objects {
            world.kill_aggregator(killed % 3);
            (killed, died) = (killed + 1, Some(Instant::now()));
        }
        objects = count;
        Ok(())
    };
    sums(&mut world, meanwhile).await?;
    assert_eq!(killed, 3);
    Ok(())
}

/// How long database and bucket are away: `QUORATE_OUTAGE_SECONDS`, by default a few.
fn outage() -> Result<Duration> {
    let seconds = std::env::var("QUORATE_OUTAGE_SECONDS").ok().map(|text| text.parse());
    Ok(Duration::from_secs(seconds.transpose()?.unwrap_or(8)))
}

/// Sums go on although something is away for a while in the middle.
async fn sums_without(stop: fn(&mut ReplicaWorld), resume: fn(&mut ReplicaWorld)) -> Result<()> {
    let mut world = ReplicaWorld::start(test_program(), 2, "");
    let mut away = false;
    let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
        if !away && opened.len() == 1 {
            away = true;
            stop(world);
            tokio::time::sleep(outage()?).await;
            resume(world);
        }
        Ok(())
    };
    sums(&mut world, meanwhile).await
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_go_on_once_the_database_is_back() -> Result<()> {
    sums_without(|world| world.postgres.stop(), |world| world.postgres.resume()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_go_on_once_the_bucket_is_back() -> Result<()> {
    sums_without(|world| world.bucket.stop(), |world| world.bucket.resume()).await
}

/// An aggregator's store is moved in the middle of a job, which ends where it lies then.
#[tokio::test(flavor = "multi_thread")]
async fn a_job_goes_on_in_the_store_that_its_own_was_copied_into() -> Result<()> {
    let mut world = ReplicaWorld::embedded(test_program());
    let mut moved = false;
    let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
        if !moved && opened.len() == 2 {
            moved = true;
            world.share()?;
        }
        Ok(())
    };
    sums(&mut world, meanwhile).await
}

/// While the database is away nobody can be recognised, which is no answer for good.
#[tokio::test(flavor = "multi_thread")]
async fn parties_of_a_closed_service_wait_for_its_database() -> Result<()> {
    let mut world = ReplicaWorld::start(test_program(), 2, "--enrolment invited");
    let token = world.command("token create analyst --role creator --store aggregator-0")?;
    world.testbed.write("token", &token);
    let job = "title = 'closed'\nmax_parties = 3\nquorum = 3\nround_timeout_seconds = 120\n\
               [sum]\ndim = 3\nrounds = 30\nmax_abs = 1000\n";
    world.testbed.write("job.toml", job);
    let job = loop {
        match world.command("job --token token create job.toml") {
            Ok(job) => break job,
            Err(error) => ensure!(error.to_string().contains("UNAVAILABLE"), "{error}"),
        }
    };
    let mut banks = Vec::new();
    for bank in 0..3 {
        let name = format!("bank-{bank}");
        let file =
            world.write_rows(&name, &(0..30).map(|at| vec![at, bank, 1]).collect::<Vec<_>>());
        banks.push(world.bank(&name, &file, job.parse().map_err(anyhow::Error::msg)?));
    }
    let opened = |world: &ReplicaWorld| -> Result<u64> {
        let shown = world.command(&format!("job --token token --json show {job}"))?;
        Ok(serde_json::from_str::<serde_json::Value>(&shown)?["opened"].as_u64().unwrap_or(0))
    };
    while opened(&world)? < 2 {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    world.postgres.stop();
    // Longer than a party waits for one answer.
    tokio::time::sleep(Duration::from_secs(25)).await;
    world.postgres.resume();
    world.end(&banks);
    assert_eq!(opened(&world)?, 30);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn all_aggregators_use_the_keys_of_one_rotation() -> Result<()> {
    let mut world = ReplicaWorld::start(test_program(), 2, "");
    let table = SumTable { dim: 3, rounds: 1, max_abs: 10 };
    let job = world.create(&JobSpec::of_sum("unfinished", 3, table)).await?;
    let key = world.rotate()?;
    for aggregator in &world.aggregators {
        let about = reqwest::get(format!("{aggregator}/v1/aggregator")).await?;
        assert_eq!(about.json::<serde_json::Value>().await?["verify"], key);
    }
    assert!(world.command(&format!("job show {job}"))?.contains("cancelled"));
    Ok(())
}
