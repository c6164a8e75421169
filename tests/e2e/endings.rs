//! Jobs that end, with their real reason: models that are done, tables that are trained on again, parties
//! that cannot take part, and parties that never come.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::api::{JobOutcome, JobSpec, JobStatus};
use quorate_client::party::{Finished, PartyError};
use quorate_client::store::{Batch, Store, StoreError};
use quorate_client::trainer::TableTrainer;
use quorate_crypto::merkle::Hash;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::ModelSpec;
use tokio::task::JoinHandle;

use crate::clock::{simulate, take_time};
use crate::harness::{Deployment, PATIENCE, all_equal, check_exact, name, spec, until};

pub(crate) const PARTIES: [&str; 3] = ["p0", "p1", "p2"];

/// The manual's training job with other numbers of rounds and another step size, and so strongly held back
/// that its model comes to rest soon.
pub(crate) fn training(rounds: u32, learning_rate: f64) -> Result<JobSpec> {
    let mut spec: JobSpec = toml::from_str(include_str!("../../docs/examples/train.toml"))?;
    let train = spec.train.as_mut().context("the example trains")?;
    (train.rounds, train.local.learning_rate) = (rounds, learning_rate);
    train.model = ModelSpec::Logistic { l2: 0.1 };
    Ok(spec)
}

/// The manual's table, cut among three parties.
pub(crate) fn tables(dir: &Path) -> Result<Vec<PathBuf>> {
    let text = include_str!("../../data/ionosphere.csv");
    let (header, rows) = text.split_once('\n').context("a header")?;
    let cut = |party: usize| {
        let own: Vec<&str> = rows.lines().skip(party).step_by(PARTIES.len()).collect();
        let path = dir.join(format!("{party}.csv"));
        fs::write(&path, format!("{header}\n{}\n", own.join("\n")))?;
        Ok(path)
    };
    (0..PARTIES.len()).map(cut).collect()
}

/// Reverses the order of the rows in a table's file.
pub(crate) fn reverse_rows(file: &Path) -> Result<()> {
    let text = fs::read_to_string(file)?;
    let mut lines: Vec<&str> = text.lines().collect();
    lines[1..].reverse();
    Ok(fs::write(file, lines.join("\n"))?)
}

pub(crate) type TrainingTasks = Vec<JoinHandle<Result<Finished, PartyError>>>;

pub(crate) async fn train(
    world: &Deployment,
    job: Hash,
    tables: &[PathBuf],
) -> Result<TrainingTasks> {
    let mut running = Vec::new();
    for (party, table) in PARTIES.iter().zip(tables) {
        let connected = world.party(party).await?;
        let trainer = TableTrainer::new(name(party), table.clone());
        running.push(tokio::spawn(async move { connected.run(job, trainer).await }));
    }
    Ok(running)
}

/// All parties' ends, which are the same.
pub(crate) async fn ended(running: TrainingTasks) -> Result<(Outcome, u32, Hash)> {
    let mut all = Vec::new();
    for task in running {
        let Finished { outcome, rounds, model } = tokio::time::timeout(PATIENCE, task).await???;
        all.push((outcome, rounds, model.hash()));
    }
    ensure!(all.windows(2).all(|pair| pair[0] == pair[1]), "the parties' ends differ: {all:?}");
    all.pop().context("no party")
}

async fn over(world: &Deployment, job: Hash) -> Result<JobStatus> {
    until(async || world.status(job).await.is_ok_and(|status| status.outcome.is_some())).await?;
    world.status(job).await
}

fn failure(status: &JobStatus) -> Result<(String, String)> {
    match &status.outcome {
        Some(JobOutcome::Failed { code, detail }) => Ok((code.clone(), detail.clone())),
        other => bail!("{other:?}"),
    }
}

/// How many facts of a job say `what`, at one service.
async fn facts_of(url: &str, job: Hash, what: &str) -> Result<usize> {
    let facts = crate::harness::facts(url).await?;
    let of = |audit_event: &&serde_json::Value| {
        audit_event["job"] == job.to_string() && audit_event["predicate"] == what
    };
    Ok(facts.iter().filter(of).count())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_training_ends_when_the_model_is_done_and_may_be_repeated() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let tables = tables(dir.path())?;
    let first = world.create(&training(60, 1.0)?).await?;
    let (outcome, rounds, model) = ended(train(&world, first, &tables).await?).await?;
    assert_eq!(outcome, Outcome::Done);
    ensure!((5..60).contains(&rounds), "{rounds} rounds");
    // Until then every bank stood behind every sum, although the weights of some had come to rest.
    let status = world.status(first).await?;
    ensure!(status.opened == rounds && status.attempt == 0, "{status:?}");

    // The same again is the same model: the authorities know that no table is in other company.
    let second = world.create(&training(60, 1.0)?).await?;
    let again = ended(train(&world, second, &tables).await?).await?;
    assert_eq!(again, (Outcome::Done, rounds, model));
    let authority = world.authorities[0].url();
    assert_eq!(facts_of(&authority, second, "key.promised").await?, rounds as usize);

    let third = world.create(&training(3, 0.5)?).await?;
    let other = ended(train(&world, third, &tables).await?).await?;
    assert_eq!((&other.0, other.1), (&Outcome::Done, 4));
    assert_ne!(other.2, model);

    // One party has some rows less. Their part in the model must not show, so the party stops.
    let text = fs::read_to_string(&tables[0])?;
    let shorter: Vec<&str> = text.lines().take(90).collect();
    fs::write(&tables[0], shorter.join("\n") + "\n")?;
    let fourth = world.create(&training(3, 0.5)?).await?;
    ensure!(ended(train(&world, fourth, &tables).await?).await.is_err());
    assert_eq!(failure(&over(&world, fourth).await?)?.0, "NO_COMPANIONS");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_a_job_that_opened_nothing_may_be_given_to_the_next() -> Result<()> {
    let world = Deployment::start().await?;
    let first = world.create(&spec(3, 3, 4, 2)).await?;
    let mut running = Vec::new();
    for party in &PARTIES[..2] {
        running.push(world.sum(party, first, 4, |_| Ok(())).await?);
    }
    let submitted = async || world.status(first).await.is_ok_and(|s| s.joined.len() == 2);
    until(submitted).await?;
    // The third one's data do not fit: the job ends, and says so.
    let third = world.sum("p2", first, 4, |_| bail!("no such column")).await?;
    assert!(matches!(third.await?, Err(PartyError::Training(_))));
    let status = over(&world, first).await?;
    let (code, detail) = failure(&status)?;
    // What is wrong with its data is its own business.
    assert_eq!(code, "PARTY_LEFT");
    ensure!(detail.contains("p2 left: it takes no part"), "{detail}");
    assert_eq!(status.left.len(), 1);
    for task in running {
        assert!(matches!(task.await?, Err(PartyError::Ended(_))));
    }
    let second = world.create(&spec(3, 3, 4, 2)).await?;
    let mut running = Vec::new();
    for party in PARTIES {
        running.push(world.sum(party, second, 4, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 2, 4, 3)
}

#[test]
fn values_that_another_job_took_over_are_not_given_to_a_later_attempt() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let job = world.create(&JobSpec { round_timeout_seconds: 2.0, ..spec(3, 3, 4, 1) }).await?;
        let mut running = Vec::new();
        for party in &PARTIES[..2] {
            running.push(world.sum(party, job, 4, |_| Ok(())).await?);
        }
        let late = |_| {
            take_time(Duration::from_millis(1500));
            Ok(())
        };
        running.push(world.sum("p2", job, 4, late).await?);
        until(async || world.status(job).await.is_ok_and(|status| status.submitted.len() == 2))
            .await?;
        for task in &running {
            task.abort();
        }
        for task in running {
            let _ = task.await;
        }
        // An aggregator that lies about abort certificates gets the values into another job, and then goes on with this one.
        let folder = world.config("p0")?.store;
        // An aborted run may hold it for a moment.
        let store = loop {
            match Store::open(&folder).await {
                Err(StoreError::Locked(_)) => tokio::time::sleep(Duration::from_millis(20)).await,
                opened => break opened?,
            }
        };
        let given = store.list_records("plaintext", "").await?;
        assert_eq!(given.len(), 2, "by its bytes and by its numbers");
        let other = format!("{}/0", Hash([7; 32])).into_bytes();
        let taken = |batch: Batch, (name, _): &(String, Vec<u8>)| {
            batch.put_record("plaintext", name, other.clone())
        };
        store.commit(given.iter().fold(Batch::new(), taken)).await?;
        store.close().await;
        // What was sealed for the first attempt is sent again; the next attempt gets nothing.
        let again = world.sum("p0", job, 4, |_| Ok(())).await?;
        let ended = tokio::time::timeout(PATIENCE, again).await??;
        ensure!(matches!(ended, Err(PartyError::Repeated { round: 0, .. })), "{ended:?}");
        assert_eq!(world.status(job).await?.opened, 0);
        Ok(())
    })
}

#[test]
fn a_job_whose_parties_never_come_ends_and_says_who_is_there() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let spec = JobSpec { round_timeout_seconds: 4.0, max_attempts: 2, ..spec(3, 3, 4, 1) };
        let job = world.create(&spec).await?;
        let lone = world.sum("p0", job, 4, |_| Ok(())).await?;
        let (code, detail) = failure(&over(&world, job).await?)?;
        assert_eq!(code, "BELOW_FLOOR");
        ensure!(detail.starts_with("1 of the 3 parties needed are here"), "{detail}");
        ensure!(detail.ends_with(": p0"), "{detail}");
        assert!(matches!(lone.await?, Err(PartyError::Ended(_))));
        Ok(())
    })
}
