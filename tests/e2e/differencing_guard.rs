//! All exact counts of a job are over one set of parties.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::party::{Finished, Party, PartyError};
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{TableSpec, TreeSpec, Workload};
use tokio::task::JoinHandle;

use crate::clock::{simulate, spawn_role};
use crate::endings::{tables, training};
use crate::harness::{Deployment, PATIENCE, TrainingGate, name, until};

const PARTIES: [&str; 4] = ["p0", "p1", "p2", "p3"];

/// A table for each of four parties.
fn four(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut files = tables(dir)?;
    let text = std::fs::read_to_string(&files[0])?;
    let fewer: Vec<&str> = text.lines().take(60).collect();
    files.push(dir.join("3.csv"));
    std::fs::write(&files[3], fewer.join("\n") + "\n")?;
    Ok(files)
}

/// A trainer that waits at a gate in one round.
struct GatedTrainer(TableTrainer, u32, TrainingGate);

impl LocalTraining for GatedTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        if round == self.1 {
            self.2.pass();
        }
        self.0.contribution(job, round, state)
    }
}

/// An exact tree of two levels whose sets need three parties, with four that run; the last waits in a round.
async fn tree(
    world: &Deployment,
    files: &[PathBuf],
    held: u32,
) -> Result<(Hash, TrainingGate, Vec<JoinHandle<Result<(Party, Finished), PartyError>>>)> {
    let mut schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    schema.columns.truncate(4);
    let table = TableSpec { schema, bins: 4, max_rows: 1000 };
    let spec = TreeSpec { table, depth: 2, max_frontier: 8, min_rows: 2, ignored: 0 };
    let job = JobSpec::of_workload("a tree", 4, Workload::Tree(spec));
    // The first round waits so long for everybody, whatever the grace.
    let round_timeout_seconds = if held == 0 { 6.0 } else { job.round_timeout_seconds };
    let job = JobSpec { quorum: 3, straggler_grace_seconds: 0.3, round_timeout_seconds, ..job };
    let job = world.create(&job).await?;
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    // The round would open without a party that connects after the grace.
    let mut parties = Vec::new();
    for party in PARTIES {
        parties.push(world.party(party).await?);
    }
    parties[3].enter(job).await?;
    for (number, (party, file)) in parties.into_iter().zip(files).enumerate() {
        let round = if number == 3 { held } else { u32::MAX };
        let trainer = GatedTrainer(
            TableTrainer::new(party.name().clone(), file.clone()),
            round,
            gate.clone(),
        );
        running.push(spawn_role(PARTIES[number], async move {
            let finished = party.run(job, trainer).await?;
            Ok((party, finished))
        }));
    }
    Ok((job, gate, running))
}

#[test]
fn a_level_of_an_exact_tree_waits_for_the_parties_of_the_first() -> Result<()> {
    simulate(async {
        let (world, dir) = (Deployment::start().await?, tempfile::tempdir()?);
        let (job, gate, running) = tree(&world, &four(dir.path())?, 1).await?;
        until(async || {
            world.status(job).await.is_ok_and(|s| s.opened == 1 && s.submitted.len() == 3)
        })
        .await?;
        // Long after the grace of those who are late.
        tokio::time::sleep(Duration::from_millis(1500)).await;
        assert_eq!(world.status(job).await?.opened, 1);
        gate.open();
        for task in running {
            let (party, finished) = tokio::time::timeout(PATIENCE, task).await???;
            assert_eq!((finished.outcome, finished.rounds), (Outcome::Done, 2));
            for record in party.results(job).await? {
                assert_eq!(record.peek()?.members.len(), 4);
            }
        }
        Ok(())
    })
}

/// Who is late in the first round is in none: the others know whom they give their counts with.
#[test]
fn without_a_party_the_first_round_is_opened_again() -> Result<()> {
    simulate(async {
        let (world, dir) = (Deployment::start().await?, tempfile::tempdir()?);
        let (job, gate, mut running) = tree(&world, &four(dir.path())?, 0).await?;
        let late = running.pop().context("four run")?;
        for task in running {
            let (party, finished) = tokio::time::timeout(PATIENCE, task).await???;
            assert_eq!((finished.outcome, finished.rounds), (Outcome::Done, 2));
            for record in party.results(job).await? {
                let record = record.peek()?;
                ensure!(record.members == PARTIES[..3].iter().map(|p| name(p)).collect::<Vec<_>>());
                ensure!(record.round > 0 || record.attempt > 0, "the late one was invited first");
            }
        }
        gate.open();
        let (_, finished) = tokio::time::timeout(PATIENCE, late).await???;
        assert_eq!(finished.outcome, Outcome::Done);
        Ok(())
    })
}
