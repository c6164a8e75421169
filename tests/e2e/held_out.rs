//! Jobs that tell how good their model is, on rows that every party holds out of its training.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{Evaluation, FrozenRound, JobOutcome, JobSpec};
use quorate_client::learn::plaintext_reference::{FrozenSet, plain_sum, replay};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::JobPackage;
use quorate_protocols::model::ModelState;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::decode;

use crate::endings::{PARTIES, ended, tables, train, training};
use crate::harness::{Deployment, get};

/// What a process that has only the tables and the recorded sets finds: every evaluation, and the model.
async fn repeated(
    world: &Deployment,
    job: Hash,
    tables: &[PathBuf],
) -> Result<(Vec<Evaluation>, Hash)> {
    let base = format!("{}/v1/jobs/{job}", world.aggregator.url());
    let frozen: Vec<FrozenRound> = get(format!("{base}/frozen")).await?.json().await?;
    let package = get(format!("{base}/package")).await?.bytes().await?;
    let manifest = decode::<JobPackage>(&package)?.manifest;
    let (workload, code) = (&manifest.workload, &manifest.code);
    let schema = workload.schema().context("a table")?;
    let mut datasets = BTreeMap::new();
    for (party, table) in PARTIES.iter().zip(tables) {
        let table = Table::read(table)?;
        let rows: Vec<usize> = (0..table.rows()).collect();
        datasets.insert((*party).to_owned(), Dataset::new(&table, schema, &rows)?);
    }
    let set = |set: FrozenRound| FrozenSet {
        round: set.round,
        attempt: set.attempt.into(),
        members: set.members.iter().map(ToString::to_string).collect(),
    };
    let sets: Vec<FrozenSet> = frozen.into_iter().map(set).collect();
    let mut state = ModelState::of_job(&manifest);
    let mut evaluations = Vec::new();
    for set in &sets {
        let sum = plain_sum(workload, code, &state, set, &datasets)?;
        evaluations.extend(Evaluation::of_sum(workload, code, set.round, &sum));
        state = state.advance(workload, set.round, &sum)?;
    }
    assert_eq!(replay(workload, code, &job, &sets, &datasets)?, state);
    Ok((evaluations, state.hash()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_training_tells_how_good_every_model_is_as_training_in_the_clear_does() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let tables = tables(dir.path())?;
    let spec = JobSpec { validation_fraction: Some(0.3), ..training(3, 1.0)? };
    let job = world.create(&spec).await?;
    let (outcome, rounds, model) = ended(train(&world, job, &tables).await?).await?;
    // Means, three rounds of weights, and the counts of the final model.
    assert_eq!((outcome, rounds), (Outcome::Done, 5));
    let (mut expected, repeated_model) = repeated(&world, job, &tables).await?;
    assert_eq!(model, repeated_model);
    let status = world.status(job).await?;
    assert_eq!((&status.outcome, status.opened), (&Some(JobOutcome::Done), 5));
    let best = expected.iter().filter_map(|known| known.log_loss).min_by(f64::total_cmp);
    let (last, older) = expected.split_last_mut().context("no evaluation")?;
    for evaluation in older {
        evaluation.calibration.clear();
        // Thresholds are chosen for the last model or the best one.
        if evaluation.log_loss != best {
            evaluation.alerts = evaluation.coarse_alerts();
        }
    }
    assert_eq!(last.round, 3);
    ensure!(last.auc > Some(0.8) && last.calibration.len() > 3, "{last:?}");
    assert_eq!(status.held_out, expected);

    // Who comes when all is over takes two sums of weights less, and has the same model.
    let late = world.party("p3").await?;
    let late = late.run(job, quorate_client::trainer::VectorTrainer(|_| Ok(Vec::new()))).await?;
    assert_eq!((late.rounds, late.model.hash()), (5, model));

    // A model that comes to rest ends its job, and is as good as it was.
    let spec = JobSpec { validation_fraction: Some(0.3), ..training(60, 1.0)? };
    let job = world.create(&spec).await?;
    let (outcome, rounds, model) = ended(train(&world, job, &tables).await?).await?;
    ensure!(outcome == Outcome::Done && (5..60).contains(&rounds), "{rounds} rounds");
    let (expected, repeated_model) = repeated(&world, job, &tables).await?;
    assert_eq!(model, repeated_model);
    let status = world.status(job).await?;
    let last = status.held_out.last().context("no evaluation")?;
    let before = expected.last().context("no evaluation")?;
    assert_eq!(*last, Evaluation { round: rounds - 1, ..before.clone() });
    assert_eq!(status.held_out.len(), expected.len() + 1);
    Ok(())
}
