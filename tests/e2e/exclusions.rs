//! Checks that a training with `prove_bound` outlasts its liars: the companions of each excluded party rest.

use std::fs;

use anyhow::{Context as _, Result};
use quorate_client::PartyError;
use quorate_client::api::{FrozenRound, JobSpec};
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{Robust, RobustBy};

use crate::endings::training;
use crate::harness::{Deployment, PATIENCE, get, name};

/// Trains honestly, but moves one weight by seven times the clip from the round `lies_from` on.
struct LateLiar {
    honest: TableTrainer,
    lies_from: Option<u32>,
}

impl LocalTraining for LateLiar {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        let mut given = self.honest.contribution(job, round, state)?;
        if self.lies_from.is_some_and(|first| round >= first) {
            given.body[1] += 7 << 20;
        }
        Ok(given)
    }
}

/// Returns a job with a round of moments and three rounds of training.
fn robust_job(parties: u32, colluders: u32) -> Result<JobSpec> {
    let robust = Some(Robust { clip: 0.0625, groups: 1, by: RobustBy::Median });
    let spec = JobSpec {
        robust,
        max_parties: parties,
        quorum: 3 + colluders,
        colluders,
        ..training(3, 1.0)?
    };
    Ok(JobSpec { prove_bound: Some(true), ..spec })
}

/// Runs a job on the rows from `first_row` on, and returns the number of parties in each sum.
///
/// `liars` has the number and the first false round of each liar. Only they may leave the job.
async fn count_members(
    world: &Deployment,
    spec: &JobSpec,
    first_row: usize,
    liars: &[(usize, u32)],
) -> Result<Vec<usize>> {
    let dir = tempfile::tempdir()?;
    let (header, rows) =
        include_str!("../../data/ionosphere.csv").split_once('\n').context("a header")?;
    let (job, parties) = (world.create(spec).await?, usize::try_from(spec.max_parties)?);
    let mut running = Vec::new();
    for party in 0..parties {
        let own: Vec<&str> = rows.lines().skip(first_row + party).step_by(parties).collect();
        let path = dir.path().join(format!("{party}.csv"));
        fs::write(&path, format!("{header}\n{}\n", own.join("\n")))?;
        let id = format!("p{party}");
        let lies_from = liars.iter().find(|(liar, _)| *liar == party).map(|(_, round)| *round);
        let trainer = LateLiar { honest: TableTrainer::new(name(&id), path), lies_from };
        let connected = world.party(&id).await?;
        let task = tokio::spawn(async move {
            let finished = connected.run(job, trainer).await;
            connected.close().await;
            finished
        });
        running.push((lies_from.is_some(), task));
    }
    for (is_liar, task) in running {
        match tokio::time::timeout(PATIENCE, task).await?? {
            Err(PartyError::Call(call)) if is_liar && call.is(Code::OutOfBound) => {}
            finished => assert_eq!(finished?.outcome, Outcome::Done),
        }
    }
    let left = world.status(job).await?.left;
    let left: Vec<String> =
        left.iter().map(|left| format!("{} {}", left.party, left.code.as_str())).collect();
    let named: Vec<String> =
        liars.iter().map(|(liar, _)| format!("p{liar} OUT_OF_BOUND")).collect();
    assert_eq!(left, named);
    let url = format!("{}/v1/jobs/{job}/frozen", world.aggregator.url());
    let frozen: Vec<FrozenRound> = get(url).await?.json().await?;
    Ok(frozen.iter().map(|round| round.members.len()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_liar_does_not_end_the_training() -> Result<()> {
    let world = Deployment::one(None).await?;
    let members = count_members(&world, &robust_job(9, 0)?, 0, &[(0, 2), (3, 3)]).await?;
    assert_eq!(members, [9, 9, 6, 3]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn more_companions_rest_if_the_job_allows_for_colluders() -> Result<()> {
    let world = Deployment::one(None).await?;
    assert_eq!(count_members(&world, &robust_job(8, 1)?, 0, &[(0, 2)]).await?, [8, 8, 4, 4]);
    Ok(())
}

/// The first job leaves a group of three. In the second job, the authority therefore names the liar's companions too.
#[tokio::test(flavor = "multi_thread")]
async fn companions_that_are_left_behind_only_rest() -> Result<()> {
    let (world, spec) = (Deployment::one(None).await?, robust_job(6, 0)?);
    for first_row in [0, 1] {
        assert_eq!(count_members(&world, &spec, first_row, &[(0, 2)]).await?, [6, 6, 3, 3]);
    }
    Ok(())
}
